"""Reads the metrics of brokers that run but aren't ready, to see whether they are recovering their logs."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.body import labels_of
from sluice.api.objects import Key
from sluice.api.upgrade import Upgrade
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.index import Index
from sluice.manifests import labels, names
from sluice.observability.http_pages import FetchError
from sluice.plan.cluster.nodes.kafka_container_status import is_serving, kafka_status
from sluice.plan.cluster.pods.log_recovery import LogRecovery, RecoveryProgress, track_recovery

ReadRecovery = Callable[[str], Awaitable[LogRecovery | None]]
"""As `sluice.observability.node_metrics.read_log_recovery`."""

_READ_AGAIN: Final = timedelta(seconds=5)
_READ_AGAIN_IN_RECOVERY: Final = timedelta(seconds=30)
"""Longer, since each new number of remaining logs is written into the cluster's status."""


@dataclass(frozen=True)
class _RecoveryReading:
    at: datetime
    progress: RecoveryProgress


class RecoveryWatches:
    """Remembers the progress of each broker's pod until the pod is ready, or gone."""

    def __init__(self, index: Index, clock: Callable[[], datetime], read: ReadRecovery) -> None:
        self._clock = clock
        self._read = read
        self._readings: dict[Key, dict[str, _RecoveryReading]] = index.make_cluster_cache()
        """By the uid of the pod."""

    async def observe(self, objects: ClusterObjects) -> dict[str, RecoveryProgress]:
        """The progress of each broker whose process runs but isn't ready, by the node's name."""
        cluster = objects.cluster
        unready = _find_unready_broker_pods(objects)
        uids = {name: pod["metadata"]["uid"] for name, pod in unready.items()}
        known = self._readings.get(cluster.key, {})
        readings = {uid: known[uid] for uid in uids.values() if uid in known}
        self._readings[cluster.key] = readings
        running = [name for name, pod in unready.items() if _is_starting(pod)]
        deadline = timedelta(seconds=(cluster.spec.upgrade or Upgrade()).progress_deadline_seconds)

        async def update(name: str) -> None:
            host = names.node_host(cluster.name, cluster.namespace, name)
            readings[uids[name]] = await self._read_if_due(host, readings.get(uids[name]), deadline)

        await asyncio.gather(*map(update, running))
        return {name: readings[uids[name]].progress for name in running}

    async def _read_if_due(self, host: str, last: _RecoveryReading | None, deadline: timedelta) -> _RecoveryReading:
        """Read a broker's recovery metrics, unless the ``last`` reading is recent enough to return instead.

        ``deadline`` is the upgrade's progress deadline, within which the broker is read at least three times.
        """
        if last is not None:
            interval = _READ_AGAIN_IN_RECOVERY if last.progress.recovering else _READ_AGAIN
            if self._clock() - last.at < min(interval, deadline / 3):
                return last
        report = None
        error = ""
        try:
            report = await self._read(f"{host}:{names.METRICS_PORT}")
        except FetchError as failure:
            error = str(failure)
        now = self._clock()
        return _RecoveryReading(now, track_recovery(last.progress if last else None, report, now, deadline, error))


def _find_unready_broker_pods(objects: ClusterObjects) -> dict[str, Mapping[str, Any]]:
    """The pods of brokers that aren't serving and aren't being deleted, by the node's name."""
    unready: dict[str, Mapping[str, Any]] = {}
    for stateful_set in objects.all("StatefulSet"):
        if labels.BROKER not in labels_of(stateful_set):
            continue
        name = stateful_set["metadata"]["name"]
        pod = objects.get("Pod", names.pod(name))
        if pod is not None and not is_serving(pod) and "deletionTimestamp" not in pod["metadata"]:
            unready[name] = pod
    return unready


def _is_starting(pod: Mapping[str, Any]) -> bool:
    """Whether Kafka's container runs and isn't ready. On a machine that is out of reach, it still counts as ready."""
    container = kafka_status(pod)
    return "running" in (container.get("state") or {}) and not container.get("ready")
