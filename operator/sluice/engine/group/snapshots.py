"""The step that saves the offsets of all groups, takes snapshots on a schedule and on request, and removes old ones."""

import logging
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from sluice.api.base import Condition, ConditionType
from sluice.api.capabilities import Capability
from sluice.api.group_snapshots import SNAPSHOT_ANNOTATION, SnapshotsStatus
from sluice.api.objects import ConsumerGroup, Key, find_condition
from sluice.api.reasons import Reason
from sluice.engine.group.lag_reporting import metric_labels
from sluice.engine.group.lost_offsets import OffsetProtection
from sluice.engine.group.step_interface import GroupScan, GroupStep, ObservedGroup
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.steps import DepartureReason, Reports, StepReport
from sluice.journal.group_snapshots import TOPIC, SnapshotTopic
from sluice.journal.internal_topic import protect_internal_topics
from sluice.journal.rewind_positions import MARK
from sluice.kafka.errors import KafkaError, KafkaRefusedError, ResultsByKey
from sluice.kafka.feature_support import require_support
from sluice.plan.group import snapshot_schedule as schedule
from sluice.plan.group.lost_offsets import NO_FINDING, describe_damaged_snapshots, with_finding
from sluice.plan.group.seen_offsets import SeenOffsets, find_active_time
from sluice.plan.group.snapshot import Positions, Snapshot, SnapshotCause, is_in_history, snapshot_time
from sluice.plan.kafka_types import SHARE, TopicDescription
from sluice.plan.records.commit_metadata import carry_metadata

logger = logging.getLogger(__name__)

_TAKEN: Final = make_condition(ConditionType.SNAPSHOTS_TAKEN, True, Reason.READY)
_KEPT: Final = make_condition(ConditionType.OFFSETS_KEPT, True, Reason.KEPT)
_READ_ONLY: Final = make_condition(
    ConditionType.SNAPSHOTS_TAKEN,
    False,
    Reason.READ_ONLY,
    "Sluice can't take snapshots, because it stores them in Kafka and the MessagingCluster has spec.external.readOnly:"
    " true",
)
_SHARED: Final = make_condition(
    ConditionType.SNAPSHOTS_TAKEN,
    False,
    Reason.INVALID_SPEC,
    f"{schedule.NONE_OF_SHARE_GROUPS}: remove spec.snapshots, or the annotation {SNAPSHOT_ANNOTATION}",
)
_RETRY_AFTER: Final = timedelta(minutes=10)
"""Time for which no automatic snapshot is tried after Kafka has refused one."""


@dataclass(kw_only=True)
class _GroupWork:
    """One group in a scan: its status so far, the snapshots that are due, and the reason why none is taken."""

    observed: ObservedGroup
    status: SnapshotsStatus | None
    causes: list[SnapshotCause] = field(default_factory=list)
    seen: SeenOffsets | None = None
    """The offsets to save; None if some vanished during this scan, so that the next one has to restore them first."""
    trouble: Condition | None = None
    moved_back: bool = False
    """The idle group was rewound, and no snapshot has its new offsets yet: a restore would undo that."""


class _TakenSnapshots(NamedTuple):
    """A group's new snapshots, the names of those that they push out, and its status once both are stored."""

    new: list[Snapshot]
    expired: list[str]
    status: SnapshotsStatus


class SnapshotStep(GroupStep):
    """Takes snapshots of committed offsets. A scan in which no snapshot is due sends no request."""

    fields = ("snapshots",)
    conditions = (ConditionType.SNAPSHOTS_TAKEN, ConditionType.OFFSETS_KEPT)
    unguarded = ("no snapshots are taken", "expired offsets aren't restored")

    def __init__(self, context: Context, protection: OffsetProtection) -> None:
        super().__init__(context)
        self._protection = protection
        self._listings = protection.listings
        self._protected: dict[Key, str] = context.index.make_cluster_cache()
        """Each cluster's Kafka, by its id, in which only Sluice may write to the topic."""
        self._refused_at: dict[Key, datetime] = context.index.make_cluster_cache()
        self._idle: dict[Key, Positions] = {}
        """Offsets that groups without members had in the last scan."""
        self._warned: dict[Key, str] = {}
        """Reasons of lasting troubles that have had their Event. A killed operator may have written only the status."""

    def wants(self, group: ConsumerGroup) -> bool:
        """Whether the group has committed offsets, or asks for snapshots although it has none."""
        return not group.spec.is_share or schedule.asks_for_snapshots(group)

    async def leave(self, key: Key, group: ConsumerGroup | None, why: DepartureReason) -> None:
        """Forget the group. Its snapshots stay in Kafka."""
        self._protection.forget(key)
        self._idle.pop(key, None)
        self._warned.pop(key, None)
        self._context.metrics.group_last_snapshot.forget(key)

    async def run(self, scan: GroupScan) -> Reports:
        """Take each group's due offset snapshots, remove surplus ones, and report the result."""
        works = []
        for observed in scan.groups:
            status = schedule.recorded_snapshots(observed.group, scan.cluster_id)
            seen = self._note_seen(scan, observed)
            works.append(
                _GroupWork(observed=observed, status=status, seen=seen, trouble=_find_obstacle(scan, observed))
            )
        refused_at = self._refused_at.get(scan.cluster.key)
        is_refused = refused_at is not None and scan.now - refused_at < _RETRY_AFTER
        possible = [work for work in works if work.trouble is None and (_asks(work) or not is_refused)]
        await self._refresh_names(scan, possible)

        for work in works:
            # If a group without members was moved back, restoring its newest snapshot would undo that move.
            work.moved_back = schedule.has_moved_back(self._idle.get(work.observed.key, {}), work.observed.committed)
            finding = work.observed.finding
            if work.status is not None and finding is not None:
                work.status = with_finding(work.status, finding, scan.now, committed=bool(work.observed.committed))
        for work in possible:
            _plan(scan, work, was_idle=work.observed.key in self._idle)
        if due := [work for work in works if work.causes]:
            await self._take(scan, due)
        for work in works:
            if scan.cluster.key in self._refused_at:
                _note_partitions(scan, work)
            self._note_idle(work)
            self._warn_of_trouble(work)
            self._measure_newest(work)
        return {work.observed.key: _report(work) for work in works}

    def _note_seen(self, scan: GroupScan, observed: ObservedGroup) -> SeenOffsets | None:
        """Remember and return a group's offsets, unless some have vanished since the scan looked for lost ones."""
        committed = observed.committed
        lacks_offsets = not observed.lags.keys() <= committed.keys()
        if lacks_offsets and (observed.finding is None or len(committed) < observed.finding.positions):
            return None
        finding = observed.finding or NO_FINDING
        # Lost offsets that couldn't be restored yet are carried over, so that a later scan can still restore them.
        positions = {**finding.lost, **committed}
        positions.pop(MARK, None)
        metadata = carry_metadata(finding.metadata, {**finding.lost, **finding.restored}, positions)
        before = self._protection.get_seen(observed.group, scan.cluster_id)
        active_at = find_active_time(before, positions, members=not _is_idle(observed) and not finding.lost)
        ids = {name: scan.topics[name].id for name in observed.group.spec.topics if name in scan.topics}
        # Topics are read after offsets, so the offsets may be from before a topic got its new id.
        previous_ids = observed.group.status.topic_ids if before else {}
        seen = SeenOffsets(
            cluster_id=scan.cluster_id,
            group=observed.id,
            at=scan.now,
            topic_ids={name: id_ for name, id_ in ids.items() if previous_ids.get(name, id_) == id_},
            positions=positions,
            metadata=metadata | carry_metadata(observed.metadata, committed, positions),
            active_at=finding.absent_at.replace(microsecond=0) if finding.absent_at and committed else active_at,
            is_final=_is_idle(observed) and not finding.lost,
        )
        if not scan.read_only:
            self._protection.seen[observed.key] = seen
        return seen

    def _measure_newest(self, work: _GroupWork) -> None:
        metrics = self._context.metrics
        kept = work.status.kept if work.status is not None else []
        newest = next(filter(is_in_history, reversed(kept)), None)
        times = {} if newest is None else {metric_labels(work.observed): snapshot_time(newest).timestamp()}
        metrics.replace(work.observed.key, metrics.group_last_snapshot, times)

    def _warn_of_trouble(self, work: _GroupWork) -> None:
        group = work.observed.group
        trouble = work.trouble
        if trouble is None or not _asks(work):
            self._warned.pop(group.key, None)
            return
        previous = find_condition(group, ConditionType.SNAPSHOTS_TAKEN)
        if previous is None or previous.status != "False" or self._warned.get(group.key) != trouble.reason:
            self._warned[group.key] = trouble.reason
            self._context.events.publish(group, "Warning", trouble.reason, trouble.message)

    def _note_idle(self, work: _GroupWork) -> None:
        observed = work.observed
        if not _is_idle(observed):
            self._idle.pop(observed.key, None)
        elif not work.moved_back:
            self._idle[observed.key] = observed.committed

    async def _refresh_names(self, scan: GroupScan, works: Sequence[_GroupWork]) -> None:
        """Replace the snapshot names in statuses that may be stale by the names that Kafka has."""
        doubtful = [work for work in works if self._listings.is_doubtful(work.observed.group, scan.cluster_id)]
        try:
            await self._listings.read(scan.admin, scan.cluster_id, [work.observed.group for work in doubtful])
        except KafkaError as error:
            self._fail_together(scan, doubtful, error)
        for work in works:
            listing = self._listings.take(work.observed.key, scan.cluster_id)
            if listing is not None:
                status = work.status or SnapshotsStatus(cluster_id=scan.cluster_id)
                work.status = schedule.with_listed_snapshots(status, listing.names, listing.newest)
                if listing.damaged:
                    message = describe_damaged_snapshots(listing.damaged, TOPIC)
                    self._context.events.publish(work.observed.group, "Warning", "SnapshotDamaged", message)

    async def _take(self, scan: GroupScan, works: Sequence[_GroupWork]) -> None:
        """Take the due snapshots of these groups with shared requests, and update each entry of ``works`` in place.

        A status lists a snapshot only after Kafka has acknowledged it. An error is recorded as the groups' ``trouble``.
        """
        # `MARK` is an offset that Rewinds commit for their own bookkeeping, so snapshots leave it out.
        names = {place.topic for work in works for place in work.observed.committed} - {MARK.topic}
        taken: dict[Key, _TakenSnapshots] = {}
        try:
            topics = await scan.admin.each_topic(sorted(names))
            await require_support(scan.admin, Capability.SNAPSHOTS, topics.found.values())
            for work in works:
                ids = _topic_ids(scan, work, topics)
                if work.status is not None and work.seen is not None and ids is not None:
                    taken[work.observed.key] = _make_snapshots(work, work.status, replace(work.seen, topic_ids=ids))
            if taken:
                await self._store(scan, taken)
        except KafkaError as error:
            # The write may have succeeded nevertheless, so the lists of snapshots have to be read again.
            for key in taken:
                self._listings.mark_doubtful(key)
            self._fail_together(scan, works, error)
            return
        self._refused_at.pop(scan.cluster.key, None)

        for work in works:
            key = work.observed.key
            if key not in taken:
                continue
            work.status = taken[key].status
            work.moved_back = False
            # While offsets are still lost, each scan compares the group with its newest snapshot, so that is cached.
            has_lost_offsets = (work.observed.finding or NO_FINDING).lost
            self._protection.remember(key, taken[key].new[-1] if has_lost_offsets else None)

    def _fail_together(self, scan: GroupScan, works: Sequence[_GroupWork], error: KafkaError) -> None:
        """Record a shared request's error. Groups that didn't ask for snapshots leave the report to their cluster."""
        _fail(works, error)
        if all(map(_asks, works)):
            return
        message = (
            f"Sluice can't store the offsets of ConsumerGroups in topic {TOPIC}, so it can't restore offsets that"
            f" expire while the operator isn't running: {error.message}"
        )
        logger.warning("%s: %s", scan.cluster.key, message)
        if isinstance(error, KafkaRefusedError):
            if scan.cluster.key not in self._refused_at:
                self._context.events.publish(scan.cluster, "Warning", error.reason, message)
            self._refused_at[scan.cluster.key] = scan.now

    async def _store(self, scan: GroupScan, taken: Mapping[Key, _TakenSnapshots]) -> None:
        await self._protect_topic(scan)
        new = []
        expired = []
        for key, snapshots in taken.items():
            new += [(key.namespace, snapshot) for snapshot in snapshots.new]
            expired += [(key.namespace, name) for name in snapshots.expired]
        await SnapshotTopic(scan.admin, self._context.fence).write(new, expired)

    async def _protect_topic(self, scan: GroupScan) -> None:
        if scan.cluster.spec.external is None and self._protected.get(scan.cluster.key) != scan.cluster_id:
            await protect_internal_topics(scan.admin, [TOPIC])
            self._protected[scan.cluster.key] = scan.cluster_id


def _find_obstacle(scan: GroupScan, observed: ObservedGroup) -> Condition | None:
    if observed.group.spec.is_share or (observed.membership is not None and observed.membership.protocol == SHARE):
        return _SHARED
    return _READ_ONLY if scan.read_only else None


def _asks(work: _GroupWork) -> bool:
    return schedule.asks_for_snapshots(work.observed.group)


def _is_idle(observed: ObservedGroup) -> bool:
    return observed.membership is None or observed.membership.empty


def _plan(scan: GroupScan, work: _GroupWork, *, was_idle: bool) -> None:
    """Add the reasons for which a snapshot is due to ``work.causes``, and note the group's activity in its status.

    A snapshot is due early if the newest one has offsets that must not be restored.
    """
    status = work.status
    if work.trouble is not None or status is None or work.seen is None:
        return
    group = work.observed.group
    idle = _is_idle(work.observed)
    stopped = idle and not was_idle
    is_early = work.moved_back or (work.observed.finding or NO_FINDING).outdated
    if group.spec.snapshots is not None:
        if is_early or schedule.periods_behind(group.spec.snapshots, status.kept, scan.now) != 0:
            work.causes.append(SnapshotCause.SCHEDULE)
    elif is_early or schedule.is_save_due(status, work.seen.positions, scan.now, idle=idle, stopped=stopped):
        work.causes.append(SnapshotCause.AUTOMATIC)
    if schedule.open_snapshot_request(group, status) is not None:
        work.causes.append(SnapshotCause.MANUAL)
    if work.causes or (status.active_at is None and work.seen.active_at is not None):
        work.status = schedule.with_activity(status, work.seen.active_at)


def _note_partitions(scan: GroupScan, work: _GroupWork) -> None:
    """Record that a group without snapshots has all its offsets, so that the next operator notices if one expires."""
    observed = work.observed
    status = work.status or SnapshotsStatus(cluster_id=scan.cluster_id)
    if not status.kept and work.seen is not None and observed.lags.keys() <= observed.committed.keys():
        work.status = status.model_copy(update={"partitions_hash": schedule.partitions_hash(work.seen.positions)})


def _topic_ids(scan: GroupScan, work: _GroupWork, topics: ResultsByKey[str, TopicDescription]) -> dict[str, str] | None:
    """Ids of the topics of a group's offsets; None if one is unknown, or has changed around the offsets' read."""
    names = {place.topic for place in work.observed.committed}
    if failed := sorted(names & topics.errors.keys()):
        _fail([work], topics.errors[failed[0]])
        return None
    ids = {name: topics.found[name].id for name in names if name in topics.found}
    if any(name in scan.topics and scan.topics[name].id != ids.get(name) for name in names):
        return None
    return {name: scan.topics[name].id for name in work.observed.group.spec.topics if name in scan.topics} | ids


def _make_snapshots(work: _GroupWork, status: SnapshotsStatus, seen: SeenOffsets) -> _TakenSnapshots:
    """A group's new snapshots, the names of those to remove, and its status afterwards."""
    observed = work.observed
    finding = work.observed.finding or NO_FINDING
    new = []
    for cause in work.causes:
        snapshot = schedule.new_snapshot(observed.id, cause, seen.at, seen.positions, seen.topic_ids, status)
        new.append(replace(snapshot, metadata=seen.metadata))
        status = schedule.with_newest(status, new[-1])
        if cause is SnapshotCause.MANUAL:
            request = schedule.open_snapshot_request(observed.group, status)
            status = status.model_copy(update={"request": request, "requested": new[-1].name})
    # The message about a loss names the snapshot before it, which therefore stays for now.
    old = [] if finding.outdated else schedule.surplus_snapshots(status, observed.group.spec.snapshots)
    kept = [name for name in status.kept if name not in old]
    return _TakenSnapshots(new, old, status.model_copy(update={"kept": kept}))


def _fail(works: Sequence[_GroupWork], error: KafkaError) -> None:
    reason = error.reason if isinstance(error, KafkaRefusedError) else Reason.KAFKA_UNREACHABLE
    message = f"Sluice can't read or store snapshots in topic {TOPIC} and will retry: {error.message}"
    trouble = make_condition(ConditionType.SNAPSHOTS_TAKEN, False, reason, message)
    for work in works:
        work.trouble = trouble


def _report(work: _GroupWork) -> StepReport:
    finding = work.observed.finding
    scheduled = work.observed.group.spec.snapshots is not None
    own = []
    if work.trouble is not None and _asks(work):
        own.append(work.trouble)
    elif scheduled:
        own.append(_TAKEN)
    if finding is not None and finding.lost:
        own.append(make_condition(ConditionType.OFFSETS_KEPT, False, Reason.OFFSETS_LOST, finding.message))
    elif scheduled and work.trouble is None:
        own.append(_KEPT)
    return StepReport({"snapshots": work.status}, own)
