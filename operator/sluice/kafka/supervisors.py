"""Requests to the supervisor, the first process in a broker's container: list and delete stray folders.

Kafka has no request for either. broker_image/README.md describes the other end.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any, Final, Protocol

import aiohttp

from sluice.kafka.settings import ConnectionSettings
from sluice.manifests.names import SUPERVISOR_PORT
from sluice.plan.replicas.stray_folders import StrayFolder

_CONNECT_SECONDS: Final = 3.0
_SECONDS: Final = 20.0
"""The supervisor begins deletions for five seconds, and the last one may be of a large folder."""
_MAX_BYTES: Final = 16 * 2**20
"""Enough for some 80,000 folders."""
_QUOTED: Final = 400
"""Characters of an error that are passed on."""


class SupervisorError(Exception):
    """A request to a supervisor failed. The text says why, and stays the same while the cause does."""


class NoSupervisorError(SupervisorError):
    """Nothing listens at the supervisor's port, as with the broker image of an earlier release."""


class Supervisors(Protocol):
    """The supervisors of brokers, by their pods' host names. ``settings`` has the operator's certificate."""

    async def list_stray_folders(self, host: str, settings: ConnectionSettings) -> list[StrayFolder]:
        """The stray folders on a broker's disk; raises `SupervisorError`."""
        ...

    async def delete_stray_folders(self, host: str, settings: ConnectionSettings, names: Sequence[str]) -> list[str]:
        """Delete as many of these folders as a few seconds allow, and return their names; raises `SupervisorError`."""
        ...


class SupervisorClient:
    """Asks supervisors over HTTPS, with the certificates of the brokers' internal listener."""

    def address(self, host: str) -> str:
        """Host and port of a broker's supervisor."""
        return f"{host}:{SUPERVISOR_PORT}"

    async def list_stray_folders(self, host: str, settings: ConnectionSettings) -> list[StrayFolder]:
        """As `Supervisors.list_stray_folders`."""
        answer = await self._request(host, settings, "stray-folders")
        try:
            return [
                StrayFolder(
                    str(folder["name"]),
                    str(folder["topic"]),
                    int(folder["partition"]),
                    str(folder["topicId"]),
                    int(folder["bytes"]),
                )
                for folder in answer
            ]
        except (KeyError, TypeError, ValueError) as error:
            raise SupervisorError("its answer isn't a list of folders") from error

    async def delete_stray_folders(self, host: str, settings: ConnectionSettings, names: Sequence[str]) -> list[str]:
        """As `Supervisors.delete_stray_folders`."""
        return [str(name) for name in await self._request(host, settings, "stray-folders/delete", names)]

    async def _request(
        self, host: str, settings: ConnectionSettings, path: str, names: Sequence[str] | None = None
    ) -> list[Any]:
        method, url = "GET" if names is None else "POST", f"https://{self.address(host)}/{path}"
        timeout = aiohttp.ClientTimeout(total=_SECONDS, connect=_CONNECT_SECONDS)
        body = bytearray()
        try:
            async with (
                aiohttp.ClientSession(timeout=timeout) as session,
                session.request(method, url, json=names, ssl=settings.ssl_context(), allow_redirects=False) as response,
            ):
                async for piece in response.content.iter_any():
                    body += piece
                    if len(body) > _MAX_BYTES:
                        raise SupervisorError(f"its answer has more than {_MAX_BYTES // 2**20} MiB")
        except (aiohttp.ClientError, OSError) as error:
            raise _explain(error) from error
        if response.status != 200:
            raise SupervisorError(body.decode(errors="replace").strip()[:_QUOTED])
        try:
            answer = json.loads(body)
        except ValueError as error:
            raise SupervisorError("its answer isn't JSON") from error
        if not isinstance(answer, list):
            raise SupervisorError("its answer isn't a list")
        return answer


def _explain(error: Exception) -> SupervisorError:
    """The library's own texts have addresses, which would change the status at each attempt."""
    port = f"port {SUPERVISOR_PORT} of its pod"
    if isinstance(error, aiohttp.ClientConnectorCertificateError):
        return SupervisorError(f"the certificate at {port} isn't trusted")
    if isinstance(error, aiohttp.ClientConnectorError) and isinstance(error.os_error, ConnectionRefusedError):
        return NoSupervisorError(
            f"nothing listens at {port}. Broker images before Sluice 0.4.0 lack this port: to restart the nodes with"
            " the present image, run kubectl sluice upgrade roll"
        )
    if isinstance(error, aiohttp.ClientConnectorError | aiohttp.ConnectionTimeoutError):
        return SupervisorError(f"{port} can't be reached. Check that the pod runs, and that NetworkPolicies allow it")
    if isinstance(error, TimeoutError):
        return SupervisorError(f"its supervisor didn't answer within {_SECONDS:g} s")
    return SupervisorError(f"{port} closed the connection. The broker's log says if it refused the operator")
