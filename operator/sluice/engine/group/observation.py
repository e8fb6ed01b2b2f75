"""Scans a cluster's consumer groups: reads their committed offsets, commits start positions, and measures lag."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Final, NamedTuple

from sluice.api.objects import ConsumerGroup, Key
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.engine.group.group_offsets import GroupOffsets
from sluice.engine.group.lag_meter import LagMeter
from sluice.engine.group.lost_offsets import OffsetProtection, ProtectionResult, UnstartedGroups
from sluice.engine.group.out_of_range_offsets import check_positions
from sluice.engine.group.recommit_restored_topic_offsets import WindowOffsets
from sluice.engine.group.scan_cache import ScanCache
from sluice.engine.group.start_positions import GroupStarts
from sluice.engine.group.step_interface import GroupScan, ObservedGroup
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.kafka_clients import kafka_id
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, ResultsByKey
from sluice.plan.group.lag import Lag, Lags, PartitionEnds, assess_group_lag, count_uncommitted
from sluice.plan.group.lost_offsets import OffsetFinding
from sluice.plan.group.members import DEAD
from sluice.plan.group.repartition_lag import correct_repartition_lags, list_repartition_topics
from sluice.plan.group.restored_starts import add_restored_topics, may_skip_restored_records
from sluice.plan.group.start_positions import group_id, partitions_of, read_started_topics
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.read_only import is_read_only

REGULAR_AFTER_SECONDS: Final = 10.0
"""Seconds after which an unchanged group's scan counts as periodic. An earlier one was caused by an event."""
REGULAR_FROM: Final = 200
"""Number of groups from which a scan of unchanged groups always counts as periodic, as after a resync."""
ABSENT_SECONDS: Final = 60.0
"""Time after which a group that is in no scan no longer counts as one of its cluster's."""

Committed = Mapping[TopicPartition, int]


class _LastScan(NamedTuple):
    """The last scan of a group: its object, the time, and in how many partitions it had a committed offset."""

    group: ConsumerGroup
    at: float
    positions: int
    repartitions: tuple[str, ...]


@dataclass(kw_only=True)
class _ClusterScanState:
    """Knowledge of one Kafka that lasts from scan to scan."""

    cluster_id: str
    meter: LagMeter
    since: float
    assigned_at: dict[Key, Committed] = field(default_factory=dict)
    """For partitions without a committed offset: their end when a member was first assigned them."""
    surroundings: ScanCache = field(default_factory=ScanCache)
    offsets: GroupOffsets = field(default_factory=GroupOffsets)
    last_scans: dict[Key, _LastScan] = field(default_factory=dict)


@dataclass(kw_only=True)
class _GroupPass:
    """One scan of a cluster's groups. ``committed`` are their offsets, as they were read at ``now``."""

    scan: GroupScan
    memory: _ClusterScanState
    groups: Sequence[ConsumerGroup]
    now: datetime
    committed: ResultsByKey[str, dict[TopicPartition, int]]
    errors: dict[Key, Exception]

    @property
    def watched_seconds(self) -> float:
        """For how long this operator has been scanning the cluster."""
        return self.now.timestamp() - self.memory.since

    def list_readable(self) -> list[ConsumerGroup]:
        """The groups that have had no error so far."""
        return [group for group in self.groups if group.key not in self.errors]

    def add_kafka_errors(self) -> None:
        """Add the errors with which Kafka has since answered for topics or offsets. A group keeps its first error."""
        self.errors = _find_errors(self.groups, self.memory.surroundings, self.committed) | self.errors


@dataclass(frozen=True)
class _MeasuredLags:
    """The lag of the ``groups`` in their own topics and in their repartition topics, by the groups' keys."""

    groups: Sequence[ConsumerGroup]
    positions: Mapping[Key, Committed]
    ends: dict[TopicPartition, PartitionEnds]
    lags: Mapping[Key, Lags]
    repartition_lags: Mapping[Key, Lags]


class GroupScanner:
    """Reads offsets, topics and members of consumer groups, commits start positions, and measures lag."""

    def __init__(self, context: Context, protection: OffsetProtection) -> None:
        self._context = context
        self._protection = protection
        self._window_offsets = WindowOffsets(context)
        self._memories: dict[Key, _ClusterScanState] = {}

    def forget(self, key: Key) -> None:
        """Drop the cached state of a group that is no longer scanned."""
        self._window_offsets.forget(key)
        for cluster, memory in list(self._memories.items()):
            memory.assigned_at.pop(key, None)
            if (last := memory.last_scans.pop(key, None)) is not None:
                memory.surroundings.forget((), [group_id(last.group)])
                memory.offsets.forget(group_id(last.group))
            if not memory.last_scans:
                del self._memories[cluster]

    async def observe(self, scan: GroupScan) -> Mapping[Key, Exception]:
        """Read the groups' offsets, restore lost ones, commit start positions, and measure lag.

        The results are stored in ``scan`` for the later steps, and groups with an error are removed from it. Return the
        errors by group.
        """
        groups = scan.resources
        cluster_id = await kafka_id(scan.cluster, scan.admin)
        memory = self._recall_state(scan.cluster.key, cluster_id)
        known = memory.surroundings

        now = self._context.clock()
        committed = await memory.offsets.read(scan.admin, groups)
        regular = await _read_surroundings(scan.admin, memory, groups, committed.found, now.timestamp())
        current = _GroupPass(
            scan=scan,
            memory=memory,
            groups=groups,
            now=now,
            committed=committed,
            errors=_find_errors(groups, known, committed),
        )
        # Saved offsets take precedence over start positions: first those of deletion windows, then snapshots.
        current.errors |= await self._window_offsets.restore(
            scan.cluster, scan.admin, current.list_readable(), known, committed.found
        )

        starts = GroupStarts(self._context, scan.admin, scan.cluster, cluster_id, known.topics)
        unstarted = await self._describe_unstarted(current)
        # Note now which groups don't exist in Kafka, because a commit creates them.
        dead = {group.key for group in unstarted.groups if known.memberships.get(group_id(group)) == DEAD}
        protected = await self._protection.protect(unstarted, groups)
        current.errors |= protected.errors
        committed.found |= protected.committed(unstarted)
        await self._commit_starts(current, starts, unstarted, protected)

        _forget_unscanned(current)
        measured = await _measure_lags(current, regular=regular)
        scan.observed = {
            group.key: _describe_group(current, measured, group, protected.findings.get(group.key), group.key in dead)
            async for group in iterate_cooperatively(measured.groups)
            if group.key not in current.errors
        }
        scan.cluster_id = cluster_id
        scan.read_only = is_read_only(scan.cluster)
        scan.now = current.now
        scan.topics = dict(known.topics)
        scan.ends = measured.ends
        scan.withheld = starts.withheld
        scan.resources = current.list_readable()
        return current.errors | await check_positions(self._context, scan, current.watched_seconds)

    def _recall_state(self, cluster: Key, cluster_id: str) -> _ClusterScanState:
        memory = self._memories.get(cluster)
        if memory is None or memory.cluster_id != cluster_id:
            memory = _ClusterScanState(
                cluster_id=cluster_id, meter=LagMeter(self._context), since=self._context.clock().timestamp()
            )
            self._memories[cluster] = memory
        return memory

    async def _describe_unstarted(self, current: _GroupPass) -> UnstartedGroups:
        """The groups that have no committed offset in some partition, with the topics that they have read before."""
        scan = current.scan
        cluster_id = current.memory.cluster_id
        known = current.memory.surroundings
        committed = current.committed.found
        groups = _find_unstarted(current.list_readable(), known, committed)
        history = {group.key: read_started_topics(group, scan.cluster, cluster_id, known.topics) for group in groups}

        # The start of these groups depends on whether their topics were restored from an archive.
        first_seen = [group for group in groups if may_skip_restored_records(group, history[group.key])]
        current.errors |= await self._read_restored(scan, first_seen)
        groups = [group for group in groups if group.key not in current.errors]
        for group in groups:
            offsets = committed[group_id(group)]
            history[group.key] = add_restored_topics(history[group.key], group, known.topics, offsets, scan.restored)
        read_only = is_read_only(scan.cluster)
        return UnstartedGroups(
            admin=scan.admin,
            cluster=scan.cluster,
            cluster_id=cluster_id,
            read_only=read_only,
            known=known,
            groups=groups,
            committed=committed,
            history=history,
        )

    async def _commit_starts(
        self, current: _GroupPass, starts: GroupStarts, unstarted: UnstartedGroups, protected: ProtectionResult
    ) -> None:
        """Commit start positions. If that has changed any offsets, read the offsets of all groups again."""
        admin = current.scan.admin
        known = current.memory.surroundings
        before = current.committed.found
        groups = protected.to_start(unstarted)
        after = await starts.commit(groups, before, protected.history(unstarted), known)
        current.errors |= {key: answer for key, answer in after.items() if isinstance(answer, Exception)}

        moved = [
            group for group in groups if group.key not in current.errors and after[group.key] != before[group_id(group)]
        ]
        if not moved:
            return
        for group in moved:
            self._protection.note_start(group.key)
        # A first commit creates the group.
        await known.read(admin, (), [group_id(group) for group in moved], current.now.timestamp())
        current.now = self._context.clock()  # the commits may have taken long, and the other groups have moved on
        current.committed = await current.memory.offsets.read(admin, current.groups)
        current.add_kafka_errors()

    async def _read_restored(self, scan: GroupScan, groups: Sequence[ConsumerGroup]) -> dict[Key, Exception]:
        """Read the restored topics, which only these groups need. Returns their errors if that fails."""
        if groups:
            try:
                scan.restored = await self._context.restores.read(scan.cluster.key)
            except (KafkaError, WaitingError) as error:
                return {group.key: error for group in groups}
        return {}


async def _read_repartitions(
    admin: KafkaAdmin, known: ScanCache, groups: Sequence[ConsumerGroup], positions: Mapping[Key, Committed]
) -> dict[Key, tuple[str, ...]]:
    """Find each group's repartition topics, and describe the new ones."""
    found = {
        group.key: list_repartition_topics(
            group_id(group), group.spec.topics, positions[group.key], known.memberships.get(group_id(group))
        )
        async for group in iterate_cooperatively(groups)
    }
    names = {name for of_group in found.values() for name in of_group}
    await known.read_topics(admin, names.difference(known.topics, known.topic_errors))
    return found


def _split_off_repartitions(
    lags: dict[TopicPartition, Lag],
    names: Sequence[str],
    committed: Committed,
    ends: Mapping[TopicPartition, PartitionEnds],
    known: ScanCache,
) -> Lags:
    """Remove the partitions of these repartition topics from a group's ``lags``, and return their lag."""
    measured = {place: lags.pop(place) for place in list(lags) if place.topic in names}
    return correct_repartition_lags(measured, committed, ends, known.topic_errors.keys() & names)


def _own_lags(
    memory: _ClusterScanState,
    group: ConsumerGroup,
    measured: Lags,
    committed: Committed,
    ends: Mapping[TopicPartition, PartitionEnds],
) -> Lags:
    """Correct a group's measured lag for partitions without a committed offset, and for share groups."""
    membership = memory.surroundings.memberships.get(group_id(group))
    before = memory.assigned_at.pop(group.key, {})
    lags, assigned_at = count_uncommitted(group.spec, measured, committed, before, ends, membership)
    if assigned_at:
        memory.assigned_at[group.key] = assigned_at
    return memory.offsets.lags(group, lags)


async def _read_surroundings(
    admin: KafkaAdmin,
    memory: _ClusterScanState,
    groups: Sequence[ConsumerGroup],
    committed: Mapping[str, Committed],
    now: float,
) -> bool:
    """Refresh the cached topics and members of the groups, and return whether this is a periodic scan.

    Changed groups are read immediately. A group is regular if it hasn't changed and its periodic scan is due. If any
    group is regular, the cache drops unused entries, and refreshes its oldest part.
    """

    def is_regular(group: ConsumerGroup) -> bool:
        last = memory.last_scans.get(group.key)
        return (
            last is not None
            and (last.group.uid, last.group.generation) == (group.uid, group.generation)
            and last.group.annotations == group.annotations
            and (now - last.at >= REGULAR_AFTER_SECONDS or len(groups) >= REGULAR_FROM)
            # Offsets vanish with their topic. One that was created again must be known before a start is committed.
            and len(committed.get(group_id(group), ())) >= last.positions
        )

    cache = memory.surroundings
    changed = [group for group in groups if not is_regular(group)]
    has_regular = len(changed) < len(groups)
    if has_regular:
        scanned_groups = [last.group for last in memory.last_scans.values()]
        topics = _list_measured_topics(memory, scanned_groups)
        group_ids = {group_id(group) for group in scanned_groups}
        unused_topics = (cache.topics.keys() | cache.topic_errors.keys()) - topics
        unused_groups = cache.memberships.keys() - group_ids
        cache.forget(unused_topics, unused_groups)
        await cache.take_turn(admin, topics, group_ids, now)
    if changed:
        await cache.read(admin, _list_measured_topics(memory, changed), [group_id(group) for group in changed], now)
    return has_regular


def _list_measured_topics(memory: _ClusterScanState, groups: Sequence[ConsumerGroup]) -> set[str]:
    """The groups' own topics, and the repartition topics that their last scans found."""
    scans = (memory.last_scans[group.key] for group in groups if group.key in memory.last_scans)
    return _topics_of(groups).union(name for last in scans for name in last.repartitions)


def _topics_of(groups: Sequence[ConsumerGroup]) -> set[str]:
    return {name for group in groups for name in group.spec.topics}


def _forget_unscanned(current: _GroupPass) -> None:
    """Forget the last scans of groups that have an error, or that haven't been in any scan for a long time."""
    last_scans = current.memory.last_scans
    absent = last_scans.keys() - {group.key for group in current.groups}
    long_absent = {key for key in absent if current.now.timestamp() - last_scans[key].at > ABSENT_SECONDS}
    for key in {*current.errors, *long_absent}:
        last_scans.pop(key, None)


async def _measure_lags(current: _GroupPass, *, regular: bool) -> _MeasuredLags:
    """Measure the lag of the groups that have had no error, in their own topics and in their repartition topics.

    The scan is also recorded in ``memory.last_scans``. ``regular`` is whether this is a periodic scan.
    """
    admin = current.scan.admin
    memory = current.memory
    known = memory.surroundings
    groups = current.list_readable()
    positions = {group.key: current.committed.found[group_id(group)] for group in groups}
    repartitions = await _read_repartitions(admin, known, groups, positions)
    for group in groups:
        key = group.key
        memory.last_scans[key] = _LastScan(group, current.now.timestamp(), len(positions[key]), repartitions[key])

    # Without a committed offset, a partition's lag counts from where it was when it was assigned to a member.
    counted_from = {
        key: {**memory.assigned_at[key], **offsets} for key, offsets in positions.items() if key in memory.assigned_at
    }
    topics = {group.key: (*group.spec.topics, *repartitions[group.key]) for group in groups}
    # The meter discards unused data only if it is given all groups of the cluster.
    whole = len(groups) == len(memory.last_scans)
    ends, lags = await memory.meter.measure(
        admin, known, topics, positions | counted_from, current.now, regular=regular, whole=whole
    )

    repartition_lags = {}
    for key, names in repartitions.items():
        if names:
            repartition_lags[key] = _split_off_repartitions(lags[key], names, positions[key], ends, known)
    current.add_kafka_errors()
    return _MeasuredLags(groups, positions, ends, lags, repartition_lags)


def _describe_group(
    current: _GroupPass, measured: _MeasuredLags, group: ConsumerGroup, finding: OffsetFinding | None, was_dead: bool
) -> ObservedGroup:
    """Combine what the scan has found about one group.

    ``finding`` is the result of the comparison with its newest snapshot, if there was one. ``was_dead`` is whether the
    group didn't exist in Kafka before this scan committed offsets for it.
    """
    memory = current.memory
    positions = measured.positions[group.key]
    lags = _own_lags(memory, group, measured.lags[group.key], positions, measured.ends)
    repartition_lags = measured.repartition_lags.get(group.key, {})
    verdict = assess_group_lag(group, {**lags, **repartition_lags}, memory.surroundings.topics, current.watched_seconds)
    membership = memory.surroundings.memberships.get(group_id(group))
    return ObservedGroup(
        group=group,
        id=group_id(group),
        committed=positions,
        lags=lags,
        verdict=verdict,
        membership=membership,
        finding=finding,
        absent=was_dead or membership is DEAD,
        repartition_lags=repartition_lags,
        metadata=memory.offsets.get_metadata(group, positions),
    )


def _find_errors(
    groups: Sequence[ConsumerGroup], cache: ScanCache, committed: ResultsByKey[str, dict[TopicPartition, int]]
) -> dict[Key, Exception]:
    """The first error of each group whose topics or offsets Kafka didn't return."""
    if not cache.topic_errors and not committed.errors:
        return {}
    errors: dict[Key, Exception] = {}
    for group in groups:
        failed_topics = [name for name in group.spec.topics if name in cache.topic_errors]
        if failed_topics:
            errors[group.key] = cache.topic_errors[failed_topics[0]]
        elif group_id(group) in committed.errors:
            errors[group.key] = committed.errors[group_id(group)]
    return errors


def _find_unstarted(
    groups: Sequence[ConsumerGroup], cache: ScanCache, committed: Mapping[str, Committed]
) -> list[ConsumerGroup]:
    """Groups that lack a committed offset in a partition."""
    places = {name: frozenset(partitions_of([name], cache.topics)) for name in _topics_of(groups)}
    return [
        group
        for group in groups
        if not all(committed[group_id(group)].keys() >= places[name] for name in group.spec.topics)
    ]
