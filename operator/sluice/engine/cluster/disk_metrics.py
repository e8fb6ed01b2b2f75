"""Disk metrics that brokers report: the lag of replicas, and the time until a disk is full."""

import logging
from collections import deque
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.objects import Cluster, Key
from sluice.api.reasons import Reason
from sluice.api.storage_status import BrokerStorage, Room
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaUnreachableError
from sluice.observability.metrics import Labels
from sluice.plan.cluster.storage.disk_forecast import (
    WINDOW,
    DiskSample,
    assess_disk,
    may_need_no_warning,
    warn_of_full_disk,
)
from sluice.plan.cluster.storage.volume_limits import find_pool
from sluice.plan.cluster.upgrade.lag_trend import CatchUpTrend
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas.follower_lag import (
    LaggingReplica,
    find_lagging_replicas,
    largest_lags,
    logs_to_compare,
    total_lags,
)
from sluice.plan.standby.started import is_being_filled

_LOG = logging.getLogger(__name__)

AGAIN: Final = timedelta(seconds=20)
"""The shortest time between measurements: a rolling restart reconciles every few seconds, and each asks all brokers."""


@dataclass(frozen=True)
class _Measurement:
    at: datetime
    serving: frozenset[int]
    storage: Sequence[BrokerStorage]


class DiskMonitor:
    """Disks of the brokers of each cluster that Sluice runs. What was measured is remembered for some hours."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._latest: dict[Key, _Measurement] = {}
        self._entries: dict[Key, dict[int, BrokerStorage]] = {}
        """Each broker's last entry. The status lacks it while the broker is away, and a warning must outlast that."""
        self._room: dict[Key, dict[int, deque[DiskSample]]] = {}
        self._trends: dict[Key, CatchUpTrend] = context.index.make_cluster_cache()

    async def measure(
        self,
        cluster: Cluster,
        snapshot: KafkaSnapshot,
        serving: Collection[int],
        *,
        is_moving: bool = False,
        claims: Mapping[int, int] | None = None,
    ) -> Sequence[BrokerStorage]:
        """Measure brokers' disks and follower lag for the metrics, unless that was done a moment ago.

        Args:
            is_moving: Sluice is moving replicas. A small move can begin and end between two measurements.
            claims: the size of each broker's PersistentVolumeClaim.

        Returns:
            The entries of the brokers that have answered. A changed entry of a filling disk also causes an Event.

        Raises:
            KafkaUnreachableError: no broker answers.
        """
        now = self._context.clock()
        metrics = self._context.metrics
        last = self._latest.get(cluster.key)
        # A failed reconciliation removes the metrics.
        is_exported = metrics.has(cluster.key, metrics.disk_size)
        if last is not None and now - last.at < AGAIN and last.serving == set(serving) and is_exported:
            return last.storage

        log_dirs = await snapshot.admin.describe_volumes()
        topics = await snapshot.topics()
        # A broker that has just failed to answer isn't waited for again.
        lagging = find_lagging_replicas(topics.values(), {log_dir.broker for log_dir in log_dirs})
        lags = await self._measure_lag(cluster, snapshot, lagging, now)

        # These brokers may be receiving copies of existing data, in addition to new records.
        copying = serving if is_moving or is_being_filled(cluster) else {replica.broker for replica in lagging}
        samples = [
            (log_dir.broker, DiskSample(now, log_dir.volume_bytes, log_dir.free_bytes, log_dir.broker in copying))
            for log_dir in log_dirs
            if log_dir.volume_bytes is not None and log_dir.free_bytes is not None
        ]
        storage = await self._assess_disks(cluster, snapshot, samples, claims or {})

        metrics.replace(cluster.key, metrics.follower_lag, lags)
        self._export_disks(cluster, samples)
        self._latest[cluster.key] = _Measurement(now, frozenset(serving), storage)
        return storage

    async def _measure_lag(
        self, cluster: Cluster, snapshot: KafkaSnapshot, lagging: Sequence[LaggingReplica], now: datetime
    ) -> dict[Labels, float]:
        """Return the largest lag of each broker in each topic for the metric, and add the total lags to the trend."""
        ends = await _read_log_ends(cluster, snapshot, lagging)
        lags: dict[Labels, float] = {
            (cluster.namespace, cluster.name, str(broker), topic): float(lag)
            for (broker, topic), lag in largest_lags(lagging, ends).items()
        }
        trend = self._trends.get(cluster.key, CatchUpTrend())
        self._trends[cluster.key] = trend.add(total_lags(lagging, ends), now)
        return lags

    async def _assess_disks(
        self,
        cluster: Cluster,
        snapshot: KafkaSnapshot,
        samples: Sequence[tuple[int, DiskSample]],
        claims: Mapping[int, int],
    ) -> list[BrokerStorage]:
        """Remember the ``samples``, each with its broker's id, and return these brokers' new entries in the status."""
        # Removed brokers are forgotten: each new pool has new ids.
        node_ids = {node.id for node in cluster.status.nodes}
        history = self._room.get(cluster.key, {})
        self._room[cluster.key] = {broker: earlier for broker, earlier in history.items() if broker in node_ids}

        previous_entries = self._entries.get(cluster.key, {}) | {disk.broker: disk for disk in cluster.status.storage}
        new_entries: dict[int, BrokerStorage] = {}
        for broker, sample in samples:
            before = previous_entries.get(broker)
            new_entries[broker] = await self._assess(cluster, snapshot, broker, sample, before, claims.get(broker))

        all_entries = previous_entries | new_entries
        self._entries[cluster.key] = {broker: entry for broker, entry in all_entries.items() if broker in node_ids}
        return [new_entries[broker] for broker in sorted(new_entries)]

    def _export_disks(self, cluster: Cluster, samples: Sequence[tuple[int, DiskSample]]) -> None:
        size: dict[Labels, float] = {}
        free: dict[Labels, float] = {}
        for broker, sample in samples:
            labels = (cluster.namespace, cluster.name, str(broker))
            size[labels] = float(sample.size)
            free[labels] = float(sample.free)
        metrics = self._context.metrics
        metrics.replace(cluster.key, metrics.disk_size, size)
        metrics.replace(cluster.key, metrics.disk_free, free)

    async def _assess(
        self,
        cluster: Cluster,
        snapshot: KafkaSnapshot,
        broker: int,
        sample: DiskSample,
        before: BrokerStorage | None,
        claimed: int | None,
    ) -> BrokerStorage:
        """Add a sample of a broker's disk, and return the disk's new entry in the status.

        ``before`` is the previous entry, and ``claimed`` is the size of the PersistentVolumeClaim. Listing the sizes of
        the replicas is costly, so that is done only if they could show that a warning is unnecessary.
        """
        samples = self._remember(cluster.key, broker, sample)
        after = assess_disk(broker, samples, before, claimed=claimed)
        if after.room is not Room.ENOUGH and may_need_no_warning(sample, claimed, before):
            stored = await _measure_replicas(snapshot, broker)
            after = assess_disk(broker, samples, before, claimed=claimed, stored=stored)
        if after != before and after.room is not Room.ENOUGH:
            self._report_filling_disk(cluster, broker, after)
        return after

    def _report_filling_disk(self, cluster: Cluster, broker: int, disk: BrokerStorage) -> None:
        pool = find_pool(cluster.spec, cluster.status, broker)
        grow_to = pool.storage.grow_to if pool else None
        is_routine = grow_to is not None and not disk.shared and disk.room is Room.FILLING
        message = warn_of_full_disk(disk, grow_to, has_pool=pool is not None)
        self._context.events.publish(cluster, "Normal" if is_routine else "Warning", Reason.DISK_FILLING, message)

    def recall(self, key: Key) -> Mapping[int, Sequence[DiskSample]]:
        """The remembered measurements of a cluster's disks by broker id, the oldest first."""
        return self._room.get(key, {})

    def find_gaining(self, key: Key) -> frozenset[int]:
        """Ids of a cluster's brokers whose lag is falling."""
        return self._trends.get(key, CatchUpTrend()).gaining

    def _remember(self, key: Key, broker: int, measured: DiskSample) -> Sequence[DiskSample]:
        known = self._room.setdefault(key, {}).setdefault(broker, deque())
        known.append(measured)
        while measured.at - known[0].at > WINDOW:
            known.popleft()
        return known

    def clear_metrics(self, key: Key) -> None:
        """Remove the disk metrics of a cluster that can't be asked, so that stale values don't look current."""
        self._latest.pop(key, None)
        metrics = self._context.metrics
        for gauge in (metrics.follower_lag, metrics.disk_size, metrics.disk_free):
            metrics.replace(key, gauge, {})

    def forget(self, key: Key) -> None:
        """Drop the metrics and measurements of a deleted cluster."""
        self.clear_metrics(key)
        self._context.metrics.replace(key, self._context.metrics.disk_growth_left, {})
        self._room.pop(key, None)
        self._entries.pop(key, None)


async def _measure_replicas(snapshot: KafkaSnapshot, broker: int) -> int | None:
    """The bytes of a broker's replicas, which are costly to list; None if the broker doesn't respond."""
    log_dirs = [log_dir for log_dir in await snapshot.log_dirs() if log_dir.broker == broker]
    if not log_dirs:
        return None
    return sum(replica.size_bytes for log_dir in log_dirs for replica in log_dir.replicas)


async def _read_log_ends(
    cluster: Cluster, snapshot: KafkaSnapshot, lagging: Sequence[LaggingReplica]
) -> Mapping[int, Mapping[TopicPartition, int]]:
    """The log end offsets of lagging replicas and of their leaders, by broker."""
    ends = {}
    # One broker at a time: when a zone comes back, all requests and answers together would be too large.
    for broker, partitions in logs_to_compare(lagging).items():
        try:
            ends[broker] = await snapshot.admin.log_end_offsets(broker, partitions)
        except KafkaUnreachableError as error:
            _LOG.info("%s: can't read the replication lag on broker %d: %s", cluster.key, broker, error.message)
    return ends
