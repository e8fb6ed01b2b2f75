"""The Users of one namespace and cluster at one time, and which of them the person can use."""

import asyncio
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import batched
from typing import Final

from sluice.api.base import API_VERSION
from sluice.api.body import Body, spec_of
from sluice.api.objects import Key, clusters_of, ready_condition
from sluice.api.reasons import Reason
from sluice.browse.credentials import UserCredentials, read_user_secret
from sluice.browse.session import NoRouteError, NoUserError
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from sluice.plan.browse.user_acls import KafkaPermission, read_user_acls
from sluice.plan.browse.user_combination import UserCombination, combine_users

_SECRETS_AT_ONCE: Final = 10
_Listener = tuple[str | None, str]
"""The listener that a User names, and its authentication, which decides if it names none."""


class UserDirectory:
    """Reads a User's Secret only when that User is chosen.

    Attributes:
        users: all Users of the cluster in the namespace.
        obstacles: for each User that is known to be unusable, the reason.
        is_hidden: whether the person may not list the Users.
        is_standby: whether the Users report that their cluster is a standby.
    """

    def __init__(self, kube: Kube, bodies: Sequence[Body], *, is_external: bool, is_hidden: bool = False) -> None:
        self._kube = kube
        self.is_hidden = is_hidden
        self._bodies = {body["metadata"]["name"]: body for body in bodies}
        self._credentials: dict[str, UserCredentials] = {}
        self._working: set[_Listener] = set()
        self._failures = Counter[_Listener]()
        self.users = [read_user_acls(body, ready_condition(body), is_external=is_external) for body in bodies]
        self.is_standby = any(ready_condition(body).get("reason") == Reason.STANDBY for body in bodies)
        self.obstacles = {name: f"{name} {why}" for name, body in self._bodies.items() if (why := _find_obstacle(body))}

    async def read_secrets(self, names: Sequence[str]) -> list[UserCredentials]:
        """The credentials of those of these Users that the person can use."""

        async def read(name: str) -> None:
            try:
                self._credentials[name] = await read_user_secret(self._kube, self._bodies[name])
            except NoUserError:
                self.obstacles[name] = f"{name} has no Secret that you may read"

        unread = [name for name in names if name not in self._credentials and name not in self.obstacles]
        for some in batched(unread, _SECRETS_AT_ONCE, strict=False):
            await asyncio.gather(*map(read, some))
        return [self._credentials[name] for name in names if name not in self.obstacles]

    async def combine(self, permission: KafkaPermission) -> UserCombination:
        """The usable Users to ask for something that needs this permission."""
        while True:
            combination = combine_users(self.users, permission, self.obstacles)
            if len(await self.read_secrets(combination.relied_on)) == len(combination.relied_on):
                return combination

    def note_connections(self, errors: Mapping[str, Exception | None]) -> None:
        """Record which Users have connected, and which couldn't.

        One failure may be due to a User's credentials. If a listener has failed twice and never worked, its other
        Users aren't tried, since each attempt can take many seconds.
        """
        for name, error in errors.items():
            listener = _identify_listener(self._bodies[name])
            if error is None:
                self._working.add(listener)
            else:
                self.obstacles.setdefault(name, f"{name} can't connect to Kafka")
                self._failures[listener] += 2 if isinstance(error, NoRouteError) else 1
        lost = {listener for listener, count in self._failures.items() if count > 1} - self._working
        if not lost:
            return
        for name, body in self._bodies.items():
            if _identify_listener(body) in lost:
                self.obstacles.setdefault(name, f"{name} has a listener that can't be reached from here")

    def is_any_unready(self, names: Iterable[str]) -> bool:
        """Whether one of these Users could be used if it were ready."""
        bodies = (self._bodies[name] for name in names)
        return any(_is_unready(body) and _find_lasting_obstacle(body) is None for body in bodies)

    def list_obstacles(self, names: Iterable[str]) -> list[str]:
        """The reasons that some of these Users can't be used."""
        return [self.obstacles[name] for name in names if name in self.obstacles]


async def read_user_directory(kube: Kube, namespace: str, cluster: Key) -> UserDirectory:
    """List the Users. The directory is empty if the person may not."""
    try:
        bodies = [body for body in await kube.list(API_VERSION, "User", namespace) if cluster in clusters_of(body)]
    except ForbiddenError as error:
        if error.code == 401:
            raise
        return UserDirectory(kube, (), is_external=False, is_hidden=True)
    is_external = False
    if not all(body["spec"].get("acls") for body in bodies):  # it matters only for Users without ACLs
        with suppress(ForbiddenError):  # then such a User has to be named
            is_external = "external" in spec_of(await kube.get(API_VERSION, *cluster) or {})
    return UserDirectory(kube, bodies, is_external=is_external)


def _find_obstacle(user: Body) -> str | None:
    return "isn't Ready" if _is_unready(user) else _find_lasting_obstacle(user)


def _is_unready(user: Body) -> bool:
    ready = ready_condition(user)
    # A User whose ACLs reach beyond its tenant's prefixes keeps its credentials, and its permissions within them.
    return ready.get("status") != "True" and ready.get("reason") != Reason.OUTSIDE_TENANT


def _find_lasting_obstacle(user: Body) -> str | None:
    if "deletionTimestamp" in user["metadata"]:
        return "is being deleted"
    if (kind := user["spec"].get("authentication")) in ("ServiceAccount", "OIDC", "External"):
        return f"uses {kind} authentication, which requires a client configuration file"
    if kind == "None":
        return "has no credentials, so it requires a client configuration file"
    return None


def _identify_listener(user: Body) -> _Listener:
    return user["spec"].get("listener"), user["spec"].get("authentication", "TLS")
