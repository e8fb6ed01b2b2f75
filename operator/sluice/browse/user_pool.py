"""A pool of Kafka sessions for one cluster, with a session for each User that the person may use.

Each session is opened when it is first needed.
"""

import asyncio
from collections.abc import Collection
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass
from typing import Final

from sluice.api.objects import Key, ready_condition
from sluice.browse.cluster_and_topic_lookup import describe_similar_topics
from sluice.browse.credentials import UserCredentials, open_session_as
from sluice.browse.external_credentials import External, read_external, read_external_credentials
from sluice.browse.session import BrowseError, KafkaSession, NoUserError
from sluice.browse.user_directory import UserDirectory, read_user_directory
from sluice.kafka.errors import KafkaError, KafkaUnreachableError
from sluice.kube.client import Kube
from sluice.plan.browse.missing_permission_notes import recommend_users
from sluice.plan.browse.user_acls import KafkaPermission, UserAcls, read_user_acls
from sluice.plan.browse.user_choice import (
    KafkaAction,
    KafkaNeed,
    cover_need,
    describe_missing_credentials,
    describe_missing_user,
    describe_unready_users,
    rank_users,
)
from sluice.plan.browse.user_combination import UserCombination, assign_names, combine_users

DIRECTORY_SECONDS: Final = 30.0
"""Age at which the Users are listed again, so that a live view follows their changes."""
_IDLE_SECONDS: Final = 300.0
_ATTEMPTS: Final = 3
"""Choices that are tried in turn while Users fail to connect."""

Shares = dict[KafkaSession, list[str] | None]
"""The names to ask each session about; None for all that it sees."""


@dataclass
class _OpenSession:
    session: KafkaSession
    closing: AsyncExitStack
    used_at: float


class UserPool:
    """Gives out the sessions that have a permission. If the person has named a User, that is the only one."""

    def __init__(self, kube: Kube, namespace: str, cluster: Key) -> None:
        self._kube = kube
        self._namespace = namespace
        self._cluster = cluster
        self._clock = asyncio.get_running_loop().time
        self._directory: UserDirectory | None = None
        self._listed_at = 0.0
        self._open: dict[str, _OpenSession] = {}
        self._first = ""
        """The User of the session that the command got."""
        self._choosing = asyncio.Lock()
        self._anonymous = AsyncExitStack()
        self.named: UserAcls | None = None

    async def open_best(self, need: KafkaNeed) -> KafkaSession:
        """The session of the best User for the need, or of the next one if that User can't connect.

        If there are no Users, and an external cluster needs no credentials, a session for reading uses none.
        """
        directory = await self._read_directory()
        failures = []
        ranked = [user.name for user in rank_users(directory.users, need)]
        for name in ranked:
            for credentials in await directory.read_secrets([name]):
                try:
                    self._first = name
                    return await self._open_session(credentials)
                except BrowseError as error:
                    directory.note_connections({name: error})
                    failures.append(error)
            if len(failures) == _ATTEMPTS:
                break
        if failures:
            raise failures[0]
        external = await self._read_external()
        is_open = external is not None and "authentication" not in external
        # Sluice is the anonymous user there too, and nobody should write as Sluice without having chosen to.
        if is_open and not directory.users and need.action != KafkaAction.WRITE:
            anonymous = await read_external_credentials(self._kube, self._cluster, None)
            return await self._anonymous.enter_async_context(open_session_as(self._kube, anonymous))
        raise await self._explain_no_user(directory, need, ranked, external)

    async def _explain_no_user(
        self, directory: UserDirectory, need: KafkaNeed, ranked: list[str], external: External | None
    ) -> NoUserError:
        """The error for a need that no User with readable credentials meets. ``ranked`` are the Users that fit it."""
        if directory.is_hidden:
            obstacles = ["you don't have permission to list the Users there"]
        else:
            obstacles = directory.list_obstacles(ranked)
        may_name_user = True
        if external is not None and (external.get("readOnly") or not directory.users):
            why = describe_missing_credentials(self._namespace, self._cluster, need, obstacles, external)
            may_name_user = False
        elif directory.is_any_unready(ranked):
            why = describe_unready_users(self._namespace, str(self._cluster), need, obstacles)
        else:
            why = describe_missing_user(self._namespace, str(self._cluster), need, obstacles)
        typo = need.topic and await describe_similar_topics(self._kube, self._namespace, self._cluster, need.topic)
        return NoUserError(f"{typo} Otherwise, {why}" if typo else why, may_name_user=may_name_user)

    async def _read_external(self) -> External | None:
        """The cluster's ``spec.external``, if it is known to have one. The person may not be allowed to read it."""
        with suppress(NoUserError):
            return await read_external(self._kube, self._cluster)
        return None

    async def open_named(self, credentials: UserCredentials, need: KafkaNeed) -> KafkaSession:
        """The session of the User that the person named. Kafka decides whether it has the permission, not its spec."""
        self.named = read_user_acls(credentials.body, ready_condition(credentials.body))
        self._first = credentials.user.name
        session = await self._open_session(credentials)
        if need.topic is not None and not cover_need(self.named, need).certain:
            advice = await self.recommend(need.permission) or "Add that permission to its ACLs"
            session.expected_denial = f"{session.identity} is missing the permission {need.permission}. {advice}"
        return session

    async def share_out(
        self, permission: KafkaPermission, names: Collection[str] | None, preferred: Collection[KafkaSession] = ()
    ) -> tuple[Shares, UserCombination]:
        """Divide names among connected sessions that have the permission on them, starting with the ``preferred`` ones.

        ``names`` are topics or groups, and None stands for all that a session sees. A name on which no User has the
        permission goes to some session, since Kafka may have ACLs that no spec shows. If a User can't connect, the
        names are divided again without it. The result includes the Users that were chosen for the permission.

        Raises:
            KafkaError: no User can connect.
        """
        if self.named is not None:
            session = self._open[self._first].session
            shares: Shares = {session: None if names is None else sorted(names)}
            return shares, combine_users([self.named], permission)
        async with self._choosing:
            await self._close_idle_sessions()
            directory = await self._read_directory()
            failures: list[BrowseError | KafkaError] = []
            preferred_users = {session.user.name for session in preferred if session.user}
            for attempt in range(_ATTEMPTS + 1):
                combination = await directory.combine(permission)
                usable = [user for user in directory.users if user.name not in directory.obstacles]
                users = [user for user in usable if user.name in preferred_users]
                users += combination.users
                if attempt == _ATTEMPTS:  # the last attempt opens no further sessions
                    users = [user for user in users if user.name in self._open]
                names_by_user = self._divide(users, permission, names, usable)
                if not names_by_user:
                    break
                errors = await self._connect_all(directory, names_by_user)
                if not errors:
                    return {self._open[user].session: part for user, part in names_by_user.items()}, combination
                failures += errors
            self._directory = None  # the next reading tries all Users again
        if failures and isinstance(failures[0], KafkaError):
            raise failures[0]
        raise KafkaUnreachableError(str(failures[0]) if failures else "none of the Users can be used any more")

    def _divide(
        self, users: list[UserAcls], permission: KafkaPermission, names: Collection[str] | None, usable: list[UserAcls]
    ) -> dict[str, list[str] | None]:
        """Divide the topic or group ``names`` among ``users`` by their permissions, and return the parts by User name.

        If ``names`` is None, each User gets None, which means everything that it sees. Without any ``users``, one of
        the ``usable`` ones that is already connected is used. The result is empty if there is none.
        """
        # Asking a User that was left out would show more only by chance, until a new User is opened in its place.
        chosen = [user.name for user in users]
        candidates = chosen or [user.name for user in usable if user.name in self._open]
        if not candidates:
            return {}
        connected = [name for name in candidates if name in self._open]
        fallback_user = connected[0] if connected else candidates[0]
        if names is None:
            return dict.fromkeys(chosen or [fallback_user])
        parts = assign_names(users, permission, names)
        if None in parts:  # the names on which no User has the permission
            parts[fallback_user] = [*parts.get(fallback_user, ()), *parts[None]]
        return {name: part for name, part in parts.items() if name is not None}

    async def _connect_all(self, directory: UserDirectory, users: Collection[str]) -> list[BrowseError | KafkaError]:
        """Connect as these Users, and return the errors. The directory notes them for the next choice of Users."""
        errors = await asyncio.gather(*(self._connect(directory, name) for name in users))
        directory.note_connections(dict(zip(users, errors, strict=True)))
        return [error for error in errors if error]

    async def _connect(self, directory: UserDirectory, name: str) -> BrowseError | KafkaError | None:
        """Open a User's session if necessary, and see that Kafka accepts it. Returns the error if it doesn't."""
        try:
            if name not in self._open:
                for credentials in await directory.read_secrets([name]):
                    await self._open_session(credentials)
            if name not in self._open:
                return NoUserError(directory.obstacles[name])
            self._open[name].used_at = self._clock()
            await self._open[name].session.admin.broker_ids()
        except (BrowseError, KafkaError) as error:
            return error
        return None

    async def recommend(self, permission: KafkaPermission) -> str | None:
        """Advice that names a usable User with a permission that the named User lacks; None if there is none."""
        directory = await self._read_directory()
        if self._open[self._first].session.user == Key("User", self._namespace, self._first):
            directory.obstacles[self._first] = f"{self._first} is missing the permission"
        return recommend_users(self._namespace, (await directory.combine(permission)).users, permission)

    async def list_obstacles(self, permission: KafkaPermission) -> list[str]:
        """The reasons that the Users which would add to the usable ones can't be used."""
        directory = await self._read_directory()
        usable = (await directory.combine(permission)).users
        unusable = [user for user in directory.users if user.name in directory.obstacles]
        return directory.list_obstacles(user.name for user in combine_users([*usable, *unusable], permission).users)

    async def is_standby(self) -> bool:
        """Whether the cluster is a standby, where no change to a User gives access."""
        return (await self._read_directory()).is_standby

    async def aclose(self) -> None:
        """Close all sessions."""
        opened = self._open
        self._open = {}
        await asyncio.gather(*(entry.closing.aclose() for entry in opened.values()), self._anonymous.aclose())

    async def _read_directory(self) -> UserDirectory:
        if self._directory is None or self._clock() - self._listed_at > DIRECTORY_SECONDS:
            self._directory = await read_user_directory(self._kube, self._namespace, self._cluster)
            self._listed_at = self._clock()
        return self._directory

    async def _open_session(self, credentials: UserCredentials) -> KafkaSession:
        closing = AsyncExitStack()
        session = await closing.enter_async_context(open_session_as(self._kube, credentials))
        session.pool = self
        self._open[credentials.user.name] = _OpenSession(session, closing, self._clock())
        return session

    async def _close_idle_sessions(self) -> None:
        """Keep a view that stays live for days from collecting the sessions of all Users that it has ever asked."""
        for name, entry in list(self._open.items()):
            if name != self._first and self._clock() - entry.used_at > _IDLE_SECONDS:
                await self._open.pop(name).closing.aclose()
