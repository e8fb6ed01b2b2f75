"""The HTTP connections to the API server, and the headers for impersonation.

Connections are kept open between bursts of requests, and new connections are opened one after the other.
"""

import asyncio
from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import quote

import aiohttp
from aiohttp.client_proto import ResponseHandler
from aiohttp.client_reqrep import ConnectionKey
from kubernetes.aio.client.configuration import Configuration
from kubernetes.aio.client.rest import RESTClientObject

from sluice.tls_trust import accept_older_certificates

KEPT_SECONDS: Final = 60.0
"""Idle timeout of a connection: less than the 90 s after which the API server closes it."""
APART_SECONDS: Final = 0.01
"""Seconds between two new connections. A TLS handshake takes milliseconds of CPU: several at once hold up the rest."""


class TimeSlots:
    """Hands out time slots at least ``apart`` seconds apart, to space out new connections."""

    def __init__(self, apart: float) -> None:
        self._apart = apart
        self._free = 0.0

    def wait(self, now: float) -> float:
        """Reserve the next free slot, and return the seconds to wait for it."""
        turn = max(now, self._free)
        self._free = turn + self._apart
        return turn - now


class KubeConnections(RESTClientObject):  # type: ignore[misc]  # it has no types
    """The Kubernetes client's HTTP layer, with long keep-alive and with pauses between new connections."""

    def __init__(self, configuration: Configuration, *, is_paced: bool = True) -> None:
        super().__init__(configuration)
        accept_older_certificates(self.ssl_context)
        self._slots = TimeSlots(APART_SECONDS if is_paced else 0.0)
        self._connector = _Connector(limit=self.maxsize, ssl=self.ssl_context, keepalive_timeout=KEPT_SECONDS)
        hooks = aiohttp.TraceConfig()
        hooks.on_connection_create_start.append(self._wait_for_slot)
        configuration.client_session_kwargs = {
            "connector": self._connector,
            "trace_configs": [hooks],
            # The configuration specifies the proxy. aiohttp would find one in the environment, by other rules.
            "trust_env": False,
        }

    async def close(self) -> None:
        """Close all connections. The library doesn't close a connector that it was given."""
        await super().close()
        await self._connector.close()

    async def _wait_for_slot(self, *_: object) -> None:
        """Delay a new connection until its time slot. aiohttp awaits this hook before it connects."""
        if wait := self._slots.wait(asyncio.get_running_loop().time()):
            await asyncio.sleep(wait)


class _Connector(aiohttp.TCPConnector):
    def _release(self, key: ConnectionKey, protocol: ResponseHandler, *, should_close: bool = False) -> None:
        """Put a connection that has become free at the front of the pool, so that the next request uses it again.

        aiohttp uses the pool's connections in turn, and has no setting for the order. All connections that a burst of
        requests has opened would stay in use, and none would ever reach the idle timeout.
        """
        super()._release(key, protocol, should_close=should_close)
        idle = self._conns.get(key)
        if idle and idle[-1][0] is protocol:
            idle.rotate()


def impersonation_headers(user: Mapping[str, Any]) -> list[tuple[str, str]]:
    """The ``Impersonate-*`` headers for a kubeconfig user's ``as``, ``as-uid``, ``as-groups`` and ``as-user-extra``."""
    headers = []
    if user.get("as"):
        headers.append(("Impersonate-User", user["as"]))
    if user.get("as-uid"):
        headers.append(("Impersonate-Uid", user["as-uid"]))
    headers += [("Impersonate-Group", group) for group in user.get("as-groups") or ()]
    for key, values in (user.get("as-user-extra") or {}).items():
        headers += [(f"Impersonate-Extra-{quote(key.lower(), safe='')}", value) for value in values]
    return headers
