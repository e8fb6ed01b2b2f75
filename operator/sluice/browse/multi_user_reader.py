"""Queries Kafka with the credentials of as many Users as a view needs, and notes what their ACLs leave out."""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Mapping
from typing import TYPE_CHECKING, Any

from sluice.browse.session import KafkaSession, is_denied
from sluice.kafka.errors import KafkaError
from sluice.plan.browse import missing_permission_notes
from sluice.plan.browse.user_acls import KafkaPermission
from sluice.plan.text import name_items

if TYPE_CHECKING:
    from sluice.kafka.admin.client import KafkaAdmin
    from sluice.plan.browse.user_combination import UserCombination


class CombinedReader:
    """Reads with a session, and with the other Users in its pool.

    Attributes:
        is_automatic: whether Sluice chooses the Users, since the person has named no credentials.
        failures: notes on Users that got no answer while others did.
    """

    def __init__(self, session: KafkaSession) -> None:
        self._session = session
        self._pool = session.pool
        self.is_automatic = self._pool is not None and self._pool.named is None
        self._asked: dict[KafkaSession, None] = {}
        self._combinations: dict[KafkaPermission, UserCombination] = {}
        self._denials: dict[KafkaPermission, list[str]] = {}
        self._limits: dict[KafkaPermission, str] = {}
        self.failures: list[str] = []

    @property
    def identity(self) -> str:
        """The credentials that have asked Kafka: ``User shop/a``, or ``Users shop/a, shop/b``."""
        users = sorted(f"{session.user.namespace}/{session.user.name}" for session in self._asked if session.user)
        return name_items("User", users) if users else self._session.identity

    async def ask[T](
        self,
        permission: KafkaPermission,
        names: Collection[str] | None,
        read: Callable[[KafkaAdmin, Any], Awaitable[T]],
        preferred: Collection[KafkaSession] = (),
    ) -> dict[KafkaSession, T]:
        """Call ``read`` for the Users that have the permission, each with its part of ``names``, or else with None.

        ``permission`` has all names that the view is about, and decides which Users are combined.

        Raises:
            KafkaError: every call has failed.
        """
        if names is not None and not names:
            return {}
        shares = {self._session: None if names is None else sorted(names)}
        if self._pool is not None:
            shares, self._combinations[permission] = await self._pool.share_out(permission, names, preferred)
        return await self.ask_each(shares, read)

    async def ask_each[T](
        self, shares: Mapping[KafkaSession, Any], read: Callable[[KafkaAdmin, Any], Awaitable[T]]
    ) -> dict[KafkaSession, T]:
        """Call ``read`` for each session with its share. Raises a `KafkaError` only if every call fails."""
        errors: dict[KafkaSession, KafkaError] = {}
        answers: dict[KafkaSession, T] = {}

        async def attempt(session: KafkaSession) -> None:
            try:
                answers[session] = await read(session.admin, shares[session])
            except KafkaError as error:
                errors[session] = error

        await asyncio.gather(*map(attempt, shares))
        if errors and not answers:
            raise next(iter(errors.values()))
        self._asked |= dict.fromkeys(answers)
        for session, error in errors.items():
            if not is_denied(error):
                self.failures.append(
                    f"the output is missing the data that only {session.identity} can see: "
                    f"{session.describe_error(error)}"
                )
        return {session: answers[session] for session in shares if session in answers}

    def note_denial(self, permission: KafkaPermission, effect: str) -> None:
        """Record that Kafka has refused a permission. ``effect`` is a clause that says what the view lacks for that."""
        if effect not in self._denials.setdefault(permission, []):
            self._denials[permission].append(effect)

    def note_limit(self, permission: KafkaPermission, shown: str) -> None:
        """Record that the view has only the ``shown`` things on which Users have a permission, unless that is all."""
        if not self.sees_all(permission):
            self._limits[permission] = shown

    def sees_all(self, permission: KafkaPermission) -> bool:
        """Whether the Users that were asked certainly have this permission on all of its names."""
        return permission in self._combinations and self._combinations[permission].sees_all

    def is_cut(self, permission: KafkaPermission) -> bool:
        """Whether there were too many Users with this permission to ask them all."""
        return permission in self._combinations and self._combinations[permission].left_out > 0

    async def explain_first_denial(self) -> str | None:
        """The error of a command that can show nothing without the first permission that was refused, if one was."""
        if (permission := next(iter(self._denials), None)) is None:
            return None
        cause, advice = await self._describe_denial(permission, [])
        if self._pool is not None and await self._pool.is_standby():
            return f"{cause}. {missing_permission_notes.USE_PRIMARY}"
        obstacles = await self._list_obstacles([permission])
        acls = "that user's ACLs" if self._pool is None else "the ACLs of a User"
        return ". ".join([cause, advice or f"Add that permission to {acls}", *obstacles])

    async def list_notes(self) -> list[str]:
        """Return the notes that explain what failures and missing permissions leave out of the view, and what to do."""
        if self._denials and self._pool is not None and await self._pool.is_standby():
            return [*self.failures, missing_permission_notes.USE_PRIMARY]
        notes = [f"this view covers only {shown} that {self.identity} may describe" for shown in self._limits.values()]
        needs_permissions = False
        for permission, effects in self._denials.items():
            cause, advice = await self._describe_denial(permission, effects)
            notes.append(f"{cause}. {advice}" if advice else cause)
            needs_permissions |= advice is None
        lacking = [*self._limits, *self._denials]
        notes += await self._list_obstacles(lacking)
        if left_out := max(map(self._count_left_out, lacking), default=0):
            notes.append(missing_permission_notes.describe_left_out_users(left_out))
        elif needs_permissions and self._pool is None:
            notes.append(missing_permission_notes.ADD_PERMISSIONS_IN_KAFKA)
        elif needs_permissions:
            notes.append(missing_permission_notes.ADD_PERMISSIONS)
        return [*self.failures, *notes]

    def _count_left_out(self, permission: KafkaPermission) -> int:
        """The Users for which there was no place when this operation was asked for, on these names or on more."""
        alike = (permission.operation, permission.resource)
        counts = (
            combination.left_out
            for of, combination in self._combinations.items()
            if (of.operation, of.resource) == alike
        )
        return max(counts, default=0)

    async def _describe_denial(self, permission: KafkaPermission, effects: list[str]) -> tuple[str, str | None]:
        """The cause with its effects, and the User to name instead, if the person has named one."""
        if self.is_automatic:
            return missing_permission_notes.describe_denial(
                None, permission, effects, is_cut=self._count_left_out(permission) > 0
            ), None
        advice = None if self._pool is None else await self._pool.recommend(permission)
        return missing_permission_notes.describe_denial(self._session.identity, permission, effects), advice

    async def _list_obstacles(self, permissions: list[KafkaPermission]) -> list[str]:
        if self._pool is None or not self.is_automatic:
            return []
        obstacles = sorted(
            {obstacle for permission in permissions for obstacle in await self._pool.list_obstacles(permission)}
        )
        return [missing_permission_notes.describe_obstacles(obstacles)] if obstacles else []
