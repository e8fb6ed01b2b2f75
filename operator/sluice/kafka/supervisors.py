"""Requests to the supervisor, the first process in a broker's container: list and delete stray folders.

Kafka has no request for either. broker_image/README.md describes the other end.
"""

import json
from collections.abc import Sequence
from typing import Any, Final, Protocol

import aiohttp

from sluice.http_requests import MIB, HttpFailure, HttpRequestError, ResponseTooLargeError, send_request
from sluice.kafka.records.batch import HEADER_BYTES
from sluice.kafka.settings import ConnectionSettings
from sluice.manifests.names import SUPERVISOR_PORT
from sluice.plan.replicas.stray_folders import StrayBatch, StrayEvidence, StrayFolder

_CONNECT_SECONDS: Final = 3.0
_SECONDS: Final = 20.0
"""The supervisor begins deletions for five seconds, and the last one may be of a large folder."""
_MAX_BYTES: Final = 32 * MIB
"""Enough for some 80,000 folders."""
_QUOTED: Final = 400
"""Characters of an error that are passed on."""


class SupervisorError(Exception):
    """A request to a supervisor failed. The text says why, and stays the same while the cause does."""


class NoSupervisorError(SupervisorError):
    """Nothing listens at the supervisor's port, as with a broker image that isn't Sluice's."""


class SupervisorUnreachableError(SupervisorError):
    """There is no connection to the supervisor's pod."""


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
                    name=str(folder["name"]),
                    topic=str(folder["topic"]),
                    partition=int(folder["partition"]),
                    topic_id=str(folder["topicId"]),
                    size_bytes=int(folder["bytes"]),
                    evidence=_read_evidence(folder),
                )
                for folder in answer
            ]
        except (KeyError, TypeError, ValueError) as error:
            raise SupervisorError("its response isn't a list of directories") from error

    async def delete_stray_folders(self, host: str, settings: ConnectionSettings, names: Sequence[str]) -> list[str]:
        """As `Supervisors.delete_stray_folders`."""
        return [str(name) for name in await self._request(host, settings, "stray-folders/delete", names)]

    async def _request(
        self, host: str, settings: ConnectionSettings, path: str, names: Sequence[str] | None = None
    ) -> list[Any]:
        method, url = "GET" if names is None else "POST", f"https://{self.address(host)}/{path}"
        timeout = aiohttp.ClientTimeout(total=_SECONDS, connect=_CONNECT_SECONDS)
        try:
            async with aiohttp.ClientSession(timeout=timeout) as session:
                status, _, body = await send_request(
                    session, method, url, limit=_MAX_BYTES, environment={}, tls=settings.ssl_context(), json=names
                )
        except HttpRequestError as error:
            raise _explain(error) from error
        except ResponseTooLargeError as error:
            raise SupervisorError(f"its response is larger than {error.limit}") from error
        if status != 200:
            raise SupervisorError(body.decode(errors="replace").strip()[:_QUOTED])
        try:
            answer = json.loads(body)
        except ValueError as error:
            raise SupervisorError("its response isn't JSON") from error
        if not isinstance(answer, list):
            raise SupervisorError("its response isn't a list")
        return answer


def _read_evidence(folder: dict[str, Any]) -> StrayEvidence:
    """Read a folder's evidence. An image in ``spec.image`` may leave out any of it."""
    deleted = folder.get("topicDeleted") is True
    if (batch := folder.get("lastBatch")) is None:
        return StrayEvidence(None, deleted)
    header = bytes.fromhex(batch["header"])
    if len(header) != HEADER_BYTES:  # a shorter one would match other batches
        raise ValueError("not the header of a batch")
    newest = folder.get("maxTimestamp")
    if newest is not None and (type(newest) is not int or newest < 0):
        raise ValueError("not a timestamp")
    return StrayEvidence(StrayBatch(int(batch["lastOffset"]), int(batch["bytes"]), header), deleted, newest)


def _explain(error: HttpRequestError) -> SupervisorError:
    """The library's own texts have addresses, which would change the status at each attempt."""
    port = f"port {SUPERVISOR_PORT} of its pod"
    if error.failure is HttpFailure.CERTIFICATE:
        return SupervisorError(f"the certificate at {port} isn't trusted")
    if error.failure is HttpFailure.PORT_CLOSED:
        return NoSupervisorError(
            f"nothing is listening on {port}. Only Sluice's broker image has this port, so check spec.image"
        )
    if error.failure in (HttpFailure.UNREACHABLE, HttpFailure.CONNECT_TIMEOUT, HttpFailure.TLS):
        return SupervisorUnreachableError(
            f"{port} can't be reached. Check that the pod is running, and that NetworkPolicies allow the connection"
        )
    if error.failure is HttpFailure.TIMEOUT:
        return SupervisorError(f"its supervisor didn't respond within {_SECONDS:g} s")
    return SupervisorError(
        f"{port} closed the connection. Check the broker's log to see whether it rejected the operator"
    )
