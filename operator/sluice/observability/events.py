"""Kubernetes Events (events.k8s.io/v1) about Sluice's objects: deduplicated and limited in rate."""

import asyncio
import hashlib
import logging
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Any, Final, Literal, Protocol

from cachetools import FIFOCache, LRUCache

from sluice.api.base import API_VERSION
from sluice.api.objects import Resource
from sluice.api.reasons import Reason
from sluice.plan.times import format_micro_time

_LOG = logging.getLogger(__name__)
_REPEAT_AFTER: Final = 600.0
"""Seconds within which the same Event about the same object isn't written again."""
_BURST: Final = 25
_BURST_OF_CLUSTER: Final = 250
"""A MessagingCluster has Events about each of its nodes."""
_REFILL: Final = 300.0
"""Seconds after which one more Event may follow a burst, as in client-go's recorder. Each type and reason of an object
has its own limit, so that routine Events don't crowd out a warning."""
_REMEMBERED: Final = 4096
_MESSAGE_LIMIT: Final = 1024
"""Bytes: Kubernetes refuses Events with longer notes."""
_WRITES_AT_ONCE: Final = 8
"""Without a limit, a burst of Events would occupy every connection to the API server, and delay the Lease's renewal."""
_MOST_WAITING: Final = 10_000
"""The limit of the backlog, which would otherwise grow for as long as the API server doesn't respond."""


class ObjectCreator(Protocol):
    """The part of a Kubernetes client that writing Events needs."""

    async def create(self, body: Mapping[str, Any]) -> dict[str, Any]:
        """Create an object."""
        ...


class Events:
    """Writes Kubernetes Events in the background. A failed write is only logged."""

    def __init__(self, kube: ObjectCreator, *, instance: str, monotonic: Callable[[], float] | None = None) -> None:
        self._kube = kube
        self._instance = instance
        self._monotonic = monotonic or (lambda: asyncio.get_running_loop().time())
        self._sent: FIFOCache[tuple[str, str, str], float] = FIFOCache(_REMEMBERED)
        self._tokens: LRUCache[tuple[str, str, str], tuple[float, float]] = LRUCache(_REMEMBERED)
        self._tasks: set[asyncio.Task[None]] = set()
        self._writing = asyncio.Semaphore(_WRITES_AT_ONCE)

    def publish(
        self,
        resource: Resource[Any, Any],
        type_: Literal["Normal", "Warning"],
        reason: Reason | str,
        message: str,
        *,
        action: str = "Reconcile",
    ) -> bool:
        """Publish an Event about an object; False if it repeats a recent one, or exceeds a limit."""
        now = self._monotonic()
        reason_text = reason.value if isinstance(reason, Reason) else reason
        event_key = (resource.uid, reason_text, message)
        if now - self._sent.get(event_key, float("-inf")) < _REPEAT_AFTER:
            return False
        if len(self._tasks) >= _MOST_WAITING:
            _LOG.warning("Event %s about %s not written: too many Events are waiting", reason_text, resource.name)
            return False
        burst = _BURST_OF_CLUSTER if resource.key.kind == "MessagingCluster" else _BURST
        if not self._take_token((resource.uid, type_, reason_text), burst, now):
            return False
        self._sent[event_key] = now
        body = self._body(resource, type_, reason_text, message, action)
        task = asyncio.get_running_loop().create_task(self._write(body))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return True

    async def flush(self) -> None:
        """Wait until everything published is written."""
        # gather doesn't yield for finished tasks, so the callback that removes one from the set would never run.
        while running := [task for task in self._tasks if not task.done()]:
            await asyncio.gather(*running, return_exceptions=True)

    async def stop(self, seconds: float) -> None:
        """Write the waiting Events for at most this long, and drop the rest."""
        try:
            async with asyncio.timeout(seconds):
                await self.flush()
        except TimeoutError:
            _LOG.warning("some Events were not written within %g s, and are dropped as the operator stops", seconds)

    def _take_token(self, series: tuple[str, str, str], burst: int, now: float) -> bool:
        tokens, since = self._tokens.get(series, (float(burst), now))
        tokens = min(float(burst), tokens + (now - since) / _REFILL)
        allowed = tokens >= 1.0
        self._tokens[series] = (tokens - 1.0 if allowed else tokens, now)
        return allowed

    def _body(self, resource: Resource[Any, Any], type_: str, reason: str, message: str, action: str) -> dict[str, Any]:
        time = datetime.now(UTC)
        digest = hashlib.sha256(f"{resource.uid}{reason}{message}{time.isoformat()}".encode()).hexdigest()[:16]
        return {
            "apiVersion": "events.k8s.io/v1",
            "kind": "Event",
            "metadata": {"name": f"{resource.name[:200]}.{digest}", "namespace": resource.namespace},
            "type": type_,
            "reason": reason,
            "note": message.encode()[:_MESSAGE_LIMIT].decode(errors="ignore"),
            "action": action,
            "eventTime": format_micro_time(time),
            "reportingController": "sluice.dev/operator",
            "reportingInstance": self._instance[:128],
            "regarding": {
                "apiVersion": API_VERSION,
                "kind": resource.key.kind,
                "namespace": resource.namespace,
                "name": resource.name,
                "uid": resource.uid,
            },
        }

    async def _write(self, body: dict[str, Any]) -> None:
        try:
            async with self._writing:
                await self._kube.create(body)
        except Exception as error:  # noqa: BLE001 - a lost Event must not stop the work that it reports
            _LOG.warning("Event %s about %s not written: %s", body["reason"], body["regarding"]["name"], error)
