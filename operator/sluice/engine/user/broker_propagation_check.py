"""Asks each broker what it knows of a User's ACLs and logins: brokers follow controllers with a delay."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Collection
from functools import partial
from typing import Final

from sluice.api.objects import User
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.plan.kafka_types import AclBinding, Broker
from sluice.plan.user.acl_and_quota_changes import ObservedUser, principal, user_name
from sluice.plan.user.external_rotation import logins_in_status
from sluice.plan.user.login_names import LoginUse, is_login_of, use_principal, uses_in
from sluice.plan.user.old_login_removal import Reports

logger = logging.getLogger(__name__)

ACL_SECONDS: Final = 10.0
"""Longest wait for a new ACL to reach all brokers."""
_PAUSE: Final = 0.05

ANSWER_SECONDS: Final = 3.0
"""Time that a broker has for an answer."""


class AclPropagation:
    """Waits for new ACLs to reach all brokers of a cluster. Concurrent callers share one wait, for the newest ACL."""

    def __init__(self, admin: KafkaAdmin) -> None:
        self._admin = admin
        self._asking = asyncio.Lock()
        self._created = 0
        self._confirmed = 0
        self._last: AclBinding | None = None

    async def wait(self, acl: AclBinding) -> None:
        """Return when every broker has an ACL that was just created, or after `ACL_SECONDS`."""
        # Calls are numbered. A wait for the newest ACL also covers all earlier calls, which can then return
        # immediately.
        self._created += 1
        own_number = self._created
        self._last = acl
        async with self._asking:
            if self._confirmed >= own_number:
                return
            newest_number = self._created
            newest_acl = self._last
            try:
                async with asyncio.timeout(ACL_SECONDS):
                    nodes = await self._admin.broker_ids()
                    await asyncio.gather(*(self._wait_for_broker(newest_acl, node) for node in nodes))
            except (TimeoutError, KafkaError) as error:
                logger.info(
                    "some brokers may not have received the ACLs of %s yet: %s",
                    newest_acl.principal,
                    str(error) or "no answer",
                )
            self._confirmed = newest_number

    async def _wait_for_broker(self, binding: AclBinding, node: int) -> None:
        while binding not in await self._admin.describe_acls(binding.principal, node=node):  # noqa: ASYNC110
            await asyncio.sleep(_PAUSE)  # Kafka has no watch for this


async def explain_late_acls(admin: KafkaAdmin, user: User, observed: ObservedUser, *, settled: bool) -> str | None:
    """A warning if some broker doesn't have the User's current ACLs yet; otherwise None.

    ``settled``: all brokers agreed before, so they are asked only after an unconfirmed change.
    """
    name = user_name(user)
    changed = {acl_user for acl_user in admin.unconfirmed if is_login_of(name, acl_user.removeprefix("User:"))}
    if observed.acls is None or (settled and not changed):
        return None
    why = await admin.explain_late_brokers({*changed, *map(principal, {name, *logins_in_status(user)})})
    return why and f"{why}, so a broker may wrongly allow or refuse this User's requests. Sluice will check again soon"


class LoginBrokers:
    """Asks each broker about logins, during one reconciliation. A broker that times out isn't asked again."""

    def __init__(self, admin: KafkaAdmin) -> None:
        self._admin = admin
        self._brokers: tuple[Broker, ...] | None = None
        self._listing = asyncio.Lock()
        self._late: set[int] = set()

    async def read_reports(self, user: str) -> Reports:
        """Ask each registered broker when it last saw each of a user's logins."""
        return await self.read_uses(use_principal(user))

    async def read_uses(self, asked: str) -> Reports:
        """Ask each registered broker for the pseudo-principal that reports the use of logins or of an open listener."""
        brokers = await self._list_brokers()
        answers = await asyncio.gather(*(self._ask(broker, partial(self._read_uses, asked)) for broker in brokers))
        return {broker.id: answer or {} for broker, answer in zip(brokers, answers, strict=True)}

    async def wait_for_login(self, user: str, login: str, *, alone: bool, password: bool) -> list[int]:
        """Wait until all brokers accept a login (``alone``: and no other one). Returns the ids of late brokers."""

        async def accepts(node: int) -> bool:
            return _accepts(await self._read_uses(use_principal(user), node), login, alone=alone) and (
                not password or bool(await self._admin.describe_passwords([login], node=node))
            )

        return await self.wait_for_all(accepts)

    async def wait_for_all(self, is_true_on: Callable[[int], Awaitable[bool]]) -> list[int]:
        """Poll each unfenced broker until ``is_true_on(broker_id)``. Returns the ids of those that time out."""

        async def caught_up(node: int) -> bool:
            while not await is_true_on(node):  # noqa: ASYNC110 - Kafka has no watch for this
                await asyncio.sleep(_PAUSE)
            return True

        serving = [broker for broker in await self._list_brokers() if not broker.fenced]
        answers = await asyncio.gather(*(self._ask(broker, caught_up) for broker in serving))
        return [broker.id for broker, answer in zip(serving, answers, strict=True) if not answer]

    async def _list_brokers(self) -> tuple[Broker, ...]:
        async with self._listing:
            if self._brokers is None:
                self._brokers = (await self._admin.describe_cluster()).brokers
            return self._brokers

    async def _read_uses(self, asked: str, node: int) -> dict[str, LoginUse]:
        return uses_in(await self._admin.describe_acls(asked, node=node))

    async def _ask[T](self, broker: Broker, question: Callable[[int], Awaitable[T]]) -> T | None:
        if broker.fenced or broker.id in self._late:
            return None
        try:
            async with asyncio.timeout(ANSWER_SECONDS):
                return await question(broker.id)
        except (TimeoutError, KafkaError) as error:
            logger.info(
                "broker %d doesn't report the state of its logins: %s", broker.id, str(error) or "the request timed out"
            )
            self._late.add(broker.id)
            return None


def _accepts(valid: Collection[str], login: str, *, alone: bool) -> bool:
    return login in valid and not (alone and len(valid) > 1)
