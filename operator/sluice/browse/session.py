"""A command's connection to one Kafka cluster with the credentials of one User, and the errors of browsing."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Final

from sluice.api.reasons import Reason
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.brokers import BrokerConnections

if TYPE_CHECKING:
    from sluice.api.objects import Key
    from sluice.browse.user_pool import UserPool
    from sluice.kafka.admin.client import KafkaAdmin
    from sluice.kafka.wire.connection import Connection

_SPARE_SECONDS: Final = 1.0


class BrowseError(Exception):
    """Something can't be shown. The text names the cause and the remedy."""


class InvalidRangeError(BrowseError):
    """The person has specified a range or a partition that is invalid, which is a mistake in the command."""


class NoUserError(BrowseError):
    """The person can use no credentials that have the permissions."""

    def __init__(self, cause: str, *, may_name_user: bool = False) -> None:
        super().__init__(f"{cause}, or specify one with --user [NAMESPACE/]NAME" if may_name_user else cause)


class NoRouteError(BrowseError):
    """The brokers can't be reached from here, neither directly nor through the API server."""


def is_denied(error: KafkaError) -> bool:
    """Whether Kafka has refused for lack of an ACL."""
    return (error.code or "").endswith("_AUTHORIZATION_FAILED")


class KafkaSession:
    """Clients of one Kafka. They connect when they are first used.

    Attributes:
        identity: whose credentials these are, for messages: ``User shop/auditor``, or ``the user in client.json``.
        cluster: the MessagingCluster; None if a file has the credentials, and no cluster was named.
        user: the User; None if the credentials don't belong to one.
        pool: the person's other Users; None if the credentials don't belong to a User.
        expected_denial: the message for Kafka's refusal, if the User's ACLs don't cover the command's topic.
    """

    def __init__(
        self, settings: ConnectionSettings, identity: str, cluster: Key | None = None, user: Key | None = None
    ) -> None:
        self.user = user
        self._settings = settings
        self.identity = identity
        self.cluster = cluster
        self.pool: UserPool | None = None
        self.expected_denial: str | None = None
        self._admin: KafkaAdmin | None = None
        self._refusal: str | None = None
        self._spare: Connection | None = None

    @property
    def settings(self) -> ConnectionSettings:
        """The settings for a new connection. Raises `KafkaRefusedError` after `withdraw`."""
        if self._refusal is not None:
            raise KafkaRefusedError(Reason.KAFKA_REFUSED, self._refusal)
        return self._settings

    @settings.setter
    def settings(self, settings: ConnectionSettings) -> None:
        self._settings = settings
        self._refusal = None
        if self._admin is not None:
            self._admin.settings = settings

    def withdraw(self, reason: str) -> None:
        """Refuse further use of the credentials, until there are new settings."""
        self._refusal = reason

    @property
    def admin(self) -> KafkaAdmin:
        """The client for metadata, offsets and groups. A search starts sooner without importing it."""
        settings = self.settings
        if self._admin is None:
            from sluice.kafka.admin.client import KafkaAdmin

            self._admin = KafkaAdmin(settings)
        return self._admin

    @asynccontextmanager
    async def open_brokers(self) -> AsyncIterator[BrokerConnections]:
        """Connections for records, which only this block uses."""
        brokers = BrokerConnections(lambda: self.settings, "Kafka")
        try:
            await brokers.start()
            yield brokers
        finally:
            brokers.close()

    def keep_spare(self, connection: Connection) -> None:
        """Keep the connection that has tested the route for a moment, since a login by port-forward is slow."""
        self._close_spare()
        self._spare = connection
        asyncio.get_running_loop().call_later(_SPARE_SECONDS, self._close_spare)

    def take_spare(self) -> Connection | None:
        """The kept connection, if it is still open. Use it only briefly, because it never gets renewed credentials."""
        spare, self._spare = self._spare, None
        return None if spare is None or spare.closed else spare

    def _close_spare(self) -> None:
        if spare := self.take_spare():
            spare.close()

    def advise_acl(self, acl: str) -> str:
        """The solution to a missing ACL, such as ``Write``. Without a User, there may be no other User to choose."""
        return f"{'give that user' if self.user is None else 'choose a User with'} an ACL for {acl}"

    def describe_error(self, error: KafkaError) -> str:
        """The error as a message for the person: Kafka's refusals are about this session's user, not the operator."""
        if error.code == "TOPIC_AUTHORIZATION_FAILED" and self.expected_denial is not None:
            return self.expected_denial
        if not is_denied(error) or error.request is None:
            return error.message
        return (
            f"{self.identity} doesn't have permission for this request ({error.request}). Add the permission to its "
            "ACLs"
        )

    async def close(self) -> None:
        """End the admin client's connections, and the spare one."""
        self._close_spare()
        if self._admin is not None:
            await self._admin.close()
