"""A person's connection to one Kafka, with the credentials of one User."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.brokers import BrokerConnections

if TYPE_CHECKING:
    from sluice.api.objects import Key
    from sluice.kafka.admin.client import KafkaAdmin


class BrowseError(Exception):
    """Something can't be shown. The text names the cause and the remedy."""


class KafkaSession:
    """Clients of one Kafka. They connect when they are first used.

    Attributes:
        identity: whose credentials these are, for messages: ``User shop/auditor``, or ``the user in client.json``.
        cluster: the MessagingCluster; None if a file has the credentials, and no cluster was named.
    """

    def __init__(self, settings: ConnectionSettings, identity: str, cluster: Key | None = None) -> None:
        self.settings = settings
        self.identity = identity
        self.cluster = cluster
        self._admin: KafkaAdmin | None = None

    @property
    def admin(self) -> KafkaAdmin:
        """The client for metadata, offsets and groups. A search starts sooner without importing it."""
        if self._admin is None:
            from sluice.kafka.admin.client import KafkaAdmin

            self._admin = KafkaAdmin(self.settings)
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

    async def close(self) -> None:
        """End the admin client's connections."""
        if self._admin is not None:
            await self._admin.close()
