"""kafka-python's connections over a `BrokerRoute`."""

import asyncio
from typing import Any

from kafka.errors import KafkaConnectionError
from kafka.future import Future
from kafka.net.transport import KafkaSSLTransport, KafkaTCPTransport

from sluice.kafka.admin.connection_manager import ConnectionManager
from sluice.kafka.errors import KafkaError
from sluice.kafka.settings import BrokerRoute, ConnectionSettings


class RoutedManager(ConnectionManager):
    """A connection manager that gets its sockets from a route, which runs in the event loop that created this."""

    def __init__(self, route: BrokerRoute, settings: ConnectionSettings, **config: Any) -> None:
        super().__init__(**config)
        self._route, self._settings = route, settings
        self._event_loop = asyncio.get_running_loop()

    async def _build_transport(self, node: Any, timeout_at: float | None = None) -> Any:
        """Connect and encrypt, in the manager's thread."""
        opened = Future()
        asyncio.run_coroutine_threadsafe(self._open(node.host, node.port, opened), self._event_loop)
        sock = await opened
        if self.ssl_enabled:
            transport = KafkaSSLTransport(self.network, sock, host=node.host, ssl_context=self.config["ssl_context"])
        else:
            transport = KafkaTCPTransport(self.network, sock, host=node.host)
        try:
            await transport.handshake()
        except OSError as error:
            transport.close()
            raise KafkaConnectionError(f"{node.host}:{node.port}: {error}; the broker may be restarting") from error
        return transport

    async def _open(self, host: str, port: int, opened: Any) -> None:
        """Open a socket over the route, and complete kafka-python's future ``opened`` with the socket or the failure.

        This runs in the asyncio event loop, so `call_soon` passes the result to the manager's thread.
        """
        try:
            async with asyncio.timeout(self.config["socket_connection_setup_timeout_max_ms"] / 1000):
                sock = await self._route(host, port, self._settings)
        except (OSError, KafkaError) as error:
            if not self.closed:
                self.call_soon(opened.failure, KafkaConnectionError(f"{host}:{port}: {str(error) or 'no answer'}"))
        else:
            if self.closed:
                sock.close()
            else:
                self.call_soon(opened.success, sock)
