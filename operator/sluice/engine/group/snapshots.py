"""The step that takes snapshots, on a schedule and on request, and removes old ones."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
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
from sluice.plan.group.snapshot import Positions, Snapshot, SnapshotCause, is_of_consumer_group, snapshot_time
from sluice.plan.kafka_types import SHARE, TopicDescription
from sluice.plan.records.commit_metadata import carry_metadata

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


@dataclass
class _GroupWork:
    """One group in a scan: its status so far, the snapshots that are due, and the reason why none is taken."""

    observed: ObservedGroup
    status: SnapshotsStatus | None
    causes: list[SnapshotCause] = field(default_factory=list)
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
        self._idle: dict[Key, Positions] = {}
        """Offsets that groups without members had in the last scan."""
        self._warned: dict[Key, str] = {}
        """Reasons of lasting troubles that have had their Event. A killed operator may have written only the status."""

    def wants(self, group: ConsumerGroup) -> bool:
        """Whether the group has offset snapshots, a schedule, or a request for one."""
        return schedule.uses_snapshots(group)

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
            works.append(_GroupWork(observed, status, trouble=_find_obstacle(scan, observed)))
        await self._refresh_names(scan, [work for work in works if work.trouble is None])

        for work in works:
            # If a group without members was moved back, restoring its newest snapshot would undo that move.
            work.moved_back = schedule.has_moved_back(self._idle.get(work.observed.key, {}), work.observed.committed)
            if work.status is None:
                continue
            finding = work.observed.finding
            if finding is not None:
                work.status = with_finding(work.status, finding, scan.now, committed=bool(work.observed.committed))
            if work.trouble is None:
                _plan(scan, work, work.status)
        if due := [work for work in works if work.causes]:
            await self._take(scan, due)
        for work in works:
            self._note_idle(work)
            self._warn_of_trouble(work)
            self._measure_newest(work)
        return {work.observed.key: _report(work) for work in works}

    def _measure_newest(self, work: _GroupWork) -> None:
        metrics = self._context.metrics
        kept = work.status.kept if work.status is not None else []
        newest = next(filter(is_of_consumer_group, reversed(kept)), None)
        times = {} if newest is None else {metric_labels(work.observed): snapshot_time(newest).timestamp()}
        metrics.replace(work.observed.key, metrics.group_last_snapshot, times)

    def _warn_of_trouble(self, work: _GroupWork) -> None:
        group = work.observed.group
        trouble = work.trouble
        if trouble is None:
            self._warned.pop(group.key, None)
            return
        previous = find_condition(group, ConditionType.SNAPSHOTS_TAKEN)
        if previous is None or previous.status != "False" or self._warned.get(group.key) != trouble.reason:
            self._warned[group.key] = trouble.reason
            self._context.events.publish(group, "Warning", trouble.reason, trouble.message)

    def _note_idle(self, work: _GroupWork) -> None:
        observed = work.observed
        if observed.group.spec.snapshots is None or (observed.membership is not None and not observed.membership.empty):
            self._idle.pop(observed.key, None)
        elif not work.moved_back:
            self._idle[observed.key] = observed.committed

    async def _refresh_names(self, scan: GroupScan, works: Sequence[_GroupWork]) -> None:
        """Replace the snapshot names in statuses that may be stale by the names that Kafka has."""
        doubtful = [work for work in works if self._listings.is_doubtful(work.observed.group, scan.cluster_id)]
        try:
            await self._listings.read(scan.admin, scan.cluster_id, [work.observed.group for work in doubtful])
        except KafkaError as error:
            _fail(doubtful, error)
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
                if work.status is None:
                    continue
                ids = _topic_ids(scan, work, topics)
                if ids is not None:
                    taken[work.observed.key] = _TakenSnapshots(*_make_snapshots(scan, work, work.status, ids))
            if taken:
                await self._store(scan, taken)
        except KafkaError as error:
            # The write may have succeeded nevertheless, so the lists of snapshots have to be read again.
            for key in taken:
                self._listings.mark_doubtful(key)
            _fail(works, error)
            return

        for work in works:
            key = work.observed.key
            if key not in taken:
                continue
            work.status = taken[key].status
            work.moved_back = False
            # While offsets are still lost, each scan compares the group with its newest snapshot, so that is cached.
            has_lost_offsets = (work.observed.finding or NO_FINDING).lost
            self._protection.remember(key, taken[key].new[-1] if has_lost_offsets else None)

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


def _plan(scan: GroupScan, work: _GroupWork, status: SnapshotsStatus) -> None:
    """Add the reasons for which a snapshot is due to ``work.causes``, and note the group's activity in its status.

    A scheduled snapshot is also due early if the newest one has offsets that must not be restored.
    """
    observed = work.observed
    finding = work.observed.finding
    snapshot_schedule = observed.group.spec.snapshots
    if snapshot_schedule is not None:
        outdated = finding is not None and finding.outdated
        if outdated or work.moved_back or schedule.periods_behind(snapshot_schedule, status.kept, scan.now) != 0:
            work.causes.append(SnapshotCause.SCHEDULE)
    if schedule.open_snapshot_request(observed.group, status) is not None:
        work.causes.append(SnapshotCause.MANUAL)
    if snapshot_schedule is None:
        return

    lacks_offsets = not observed.lags.keys() <= observed.committed.keys()
    if lacks_offsets and (finding is None or len(observed.committed) < finding.positions):
        work.causes.clear()  # they vanished during this scan: the next one compares them with the newest snapshot
    if work.causes or status.active_at is None:
        members = observed.membership is not None and not observed.membership.empty
        work.status = schedule.with_activity(status, observed.committed, members=members)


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


def _make_snapshots(
    scan: GroupScan, work: _GroupWork, status: SnapshotsStatus, ids: Mapping[str, str]
) -> tuple[list[Snapshot], list[str], SnapshotsStatus]:
    """A group's new snapshots, the names of those to remove, and its status afterwards."""
    observed = work.observed
    finding = work.observed.finding or NO_FINDING
    new = []
    # Lost offsets that couldn't be restored yet are carried over, so that a later scan can still restore them.
    positions = {**finding.lost, **observed.committed}
    positions.pop(MARK, None)
    metadata = carry_metadata(finding.metadata, {**finding.lost, **finding.restored}, positions)
    metadata |= carry_metadata(observed.metadata, observed.committed, positions)
    for cause in work.causes:
        snapshot = schedule.new_snapshot(observed.id, cause, scan.now, positions, ids, status)
        new.append(replace(snapshot, metadata=metadata))
        status = schedule.with_newest(status, new[-1])
        if cause is SnapshotCause.MANUAL:
            request = schedule.open_snapshot_request(observed.group, status)
            status = status.model_copy(update={"request": request, "requested": new[-1].name})
    # The message about a loss names the snapshot before it, which therefore stays for now.
    old = [] if finding.outdated else schedule.surplus_snapshots(status.kept, observed.group.spec.snapshots)
    return new, old, status.model_copy(update={"kept": [name for name in status.kept if name not in old]})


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
    if work.trouble is not None:
        own.append(work.trouble)
    elif scheduled:
        own.append(_TAKEN)
    if finding is not None and finding.lost:
        own.append(make_condition(ConditionType.OFFSETS_KEPT, False, Reason.OFFSETS_LOST, finding.message))
    elif scheduled and work.trouble is None:
        own.append(_KEPT)
    return StepReport({"snapshots": work.status}, own)
