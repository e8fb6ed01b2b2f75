"""Samples the nodes' counters and the clients' offsets, before an upgrade's canary restarts and during its soaks.

The samples end with the process. The upgrade's status keeps what they have shown before the canary, and the next
operator samples a running soak again.
"""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from sluice.api.objects import Cluster, Key
from sluice.api.replay_rewind import RESERVED_GROUPS
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.upgrade.measurements import ReadNode
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.replays_and_groups import list_replay_targets
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaUnreachableError
from sluice.manifests import names
from sluice.manifests.node import Node
from sluice.observability.http_pages import FetchError
from sluice.plan.cluster.upgrade import client_samples
from sluice.plan.cluster.upgrade.client_samples import ClientSample, WatchedOffset
from sluice.plan.cluster.upgrade.load_analysis import LoadCounters
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.standby.started import is_being_filled

_OUTDATED_SECONDS: Final = 300
"""If no sample was needed for so long, as while the restart gate was closed, the sampling begins again."""
_READ_SECONDS: Final = 8
"""The time for reading the offsets. A broker that hangs must not hold up the reconciliation that would roll it back."""
_CHOOSE_SECONDS: Final = 20
"""The same for choosing the offsets, which lists all replicas and groups of a large cluster."""


class _SampledPeriod(NamedTuple):
    """A soak, or the time before an upgrade's canary. ``since`` is the start of the soak or of the upgrade."""

    since: str
    is_soak: bool


@dataclass
class _SampleSeries:
    """The samples of one period. ``offsets`` are those that they contain; None until they are chosen."""

    period: _SampledPeriod
    offsets: Collection[WatchedOffset] | None
    samples: Sequence[ClientSample] = field(default=())


class ClientSampler:
    """Takes and remembers the samples of each cluster that is being upgraded."""

    def __init__(self, context: Context, read: ReadNode) -> None:
        self._context = context
        self._read = read
        self._series: dict[Key, _SampleSeries] = context.index.make_cluster_cache()

    def drop_samples(self, key: Key) -> None:
        """Release a cluster's samples, because its upgrade doesn't need them any more."""
        self._series.pop(key, None)

    def drop_outdated_baseline(self, key: Key) -> None:
        """Release the samples from before the canary if their sampling has been interrupted for minutes."""
        series = self._series.get(key)
        if series is None or series.period.is_soak or not series.samples:
            return
        if self._context.clock().timestamp() - series.samples[-1].at > _OUTDATED_SECONDS:
            self.drop_samples(key)

    async def sample_baseline(
        self, key: Key, nodes: Sequence[Node], snapshot: KafkaSnapshot, upgrade: str, client_seconds: int
    ) -> Sequence[ClientSample]:
        """The samples before the canary of the ``upgrade`` restarts. If ``client_seconds`` is 0, only of the nodes."""
        period = _SampledPeriod(upgrade, is_soak=False)
        series = self._series.get(key)
        if series is None or series.period != period:
            series = self._series[key] = _SampleSeries(period, None if client_seconds else ())
        if series.offsets:
            series.offsets = self._drop_workers_topics(key, series.offsets)
        return await self._add_sample(series, nodes, snapshot, client_seconds)

    def _drop_workers_topics(self, key: Key, offsets: Collection[WatchedOffset]) -> list[WatchedOffset]:
        """Leave out the topics that a replay or a restore is filling, because they fall silent when it finishes."""
        cluster: Cluster | None = get_readable(self._context, key)
        if cluster is None or is_being_filled(cluster):
            return []
        targets = list_replay_targets(self._context, cluster)
        return [offset for offset in offsets if offset.place.topic not in targets]

    async def sample_soak(
        self,
        key: Key,
        nodes: Sequence[Node],
        snapshot: KafkaSnapshot,
        since: str,
        offsets: Collection[WatchedOffset],
        seconds: int,
    ) -> Sequence[ClientSample]:
        """The samples of ``offsets`` in the soak of ``seconds`` whose clock runs ``since`` that time."""
        period = _SampledPeriod(since, is_soak=True)
        series = self._series.get(key)
        if series is None or series.period != period:
            series = self._series[key] = _SampleSeries(period, offsets)
        return await self._add_sample(series, nodes, snapshot, min(seconds, client_samples.ENOUGH_SAMPLED_SECONDS))

    async def _add_sample(
        self, series: _SampleSeries, nodes: Sequence[Node], snapshot: KafkaSnapshot, seconds: int
    ) -> Sequence[ClientSample]:
        if client_samples.is_sample_due(series.samples, seconds, self._context.clock().timestamp()):
            counters, sample = await asyncio.gather(self._read_nodes(nodes), self._read_offsets(series, snapshot))
            samples = [*series.samples, replace(sample, nodes=counters)]
            series.samples = client_samples.select_latest(samples, client_samples.LONGEST_JUDGED_SECONDS)
        return series.samples

    async def _read_nodes(self, nodes: Sequence[Node]) -> dict[int, LoadCounters]:
        """The counters of the nodes that respond. The analysis reports those that are missing."""

        async def read(node: Node) -> LoadCounters | None:
            try:
                return await self._read(f"{node.host}:{names.METRICS_PORT}", node.is_broker, self._context.clock)
            except FetchError:
                return None

        readings = await asyncio.gather(*map(read, nodes))
        return {node.id: reading for node, reading in zip(nodes, readings, strict=True) if reading is not None}

    async def _read_offsets(self, series: _SampleSeries, snapshot: KafkaSnapshot) -> ClientSample:
        at = self._context.clock().timestamp()
        try:
            if series.offsets is None:
                series.offsets = await _wait_at_most(_CHOOSE_SECONDS, _choose_offsets(snapshot))
                at = self._context.clock().timestamp()
            return await _wait_at_most(_READ_SECONDS, _sample_offsets(snapshot, series.offsets, at))
        except KafkaError as error:
            return ClientSample(at=at, error=error.message)


async def _wait_at_most[T](seconds: float, requests: Awaitable[T]) -> T:
    try:
        async with asyncio.timeout(seconds):
            return await requests
    except TimeoutError as error:
        raise KafkaUnreachableError(f"a broker didn't respond within {seconds} s") from error


async def _choose_offsets(snapshot: KafkaSnapshot) -> list[WatchedOffset]:
    """Choose a bounded number of end offsets and committed offsets."""
    topics = await snapshot.topics()
    sizes: Counter[str] = Counter()
    if len(topics) > client_samples.MOST_TOPICS:
        for log_dir in await snapshot.log_dirs():
            for replica in log_dir.replicas:
                sizes[replica.topic] += replica.size_bytes
    places = client_samples.choose_partitions(client_samples.choose_topics(topics.values(), sizes))
    if not places:
        return []
    committed = await snapshot.admin.each_group_offsets(dict.fromkeys(await _choose_groups(snapshot.admin)))
    return [*map(WatchedOffset, places), *client_samples.choose_commits(committed.found, frozenset(places))]


async def _choose_groups(admin: KafkaAdmin) -> list[str]:
    """The clients' groups that are sampled. If there are too many, those with the most members are chosen."""
    groups = sorted(name for name in await admin.list_groups() if not name.startswith(RESERVED_GROUPS))
    if len(groups) > client_samples.MOST_GROUPS:
        described = (await admin.each_group(groups)).found
        groups.sort(key=lambda name: -described[name].members if name in described else 0)
    return groups[: client_samples.MOST_GROUPS]


async def _sample_offsets(snapshot: KafkaSnapshot, watched: Collection[WatchedOffset], at: float) -> ClientSample:
    """Read the ``watched`` offsets, and the end offsets of all their partitions."""
    if not watched:
        return ClientSample(at=at)
    admin = snapshot.admin
    topics = await snapshot.topics()
    places = sorted({offset.place for offset in watched})
    by_group: dict[str, list[TopicPartition]] = {}
    for offset in watched:
        if offset.group:
            by_group.setdefault(offset.group, []).append(offset.place)
    ends, commits = await asyncio.gather(admin.each_latest_offset(places, topics), admin.each_group_offsets(by_group))
    # A deleted topic's partitions have no leader. Without any other offset, the cluster would seem to be idle.
    failures = [error for error in ends.errors.values() if error.code != "LEADER_NOT_AVAILABLE"]
    if failures and not ends.found:
        raise failures[0]
    offsets = {WatchedOffset(place): end for place, end in ends.found.items()}
    for group, committed in commits.found.items():
        offsets |= {WatchedOffset(place, group): offset for place, offset in committed.items() if place in ends.found}
    leaders: Mapping[TopicPartition, int] = {
        place: leader
        for leader, led in (await admin.partitions_by_leader(list(ends.found), topics)).items()
        for place in led
    }
    coordinators = await admin.each_coordinator(list(commits.found))
    return ClientSample(at=at, offsets=offsets, leaders=leaders, coordinators=coordinators.found)
