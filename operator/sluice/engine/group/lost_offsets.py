"""Restores expired group offsets from the last scan or from snapshots, before start positions are committed."""

import logging
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.group import Notice
from sluice.api.objects import Cluster, ConsumerGroup, Key
from sluice.api.reasons import Reason
from sluice.engine.group.at_most_once import find_undecided, require_decision
from sluice.engine.group.offset_notices import publish_notice, record_notice
from sluice.engine.group.scan_cache import ScanCache
from sluice.engine.group.snapshot_listings import ListingCache
from sluice.engine.group.start_positions import ACTIVE
from sluice.engine.runtime.bulk import collect_errors, confirm_unchanged
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_at_most_once_topics
from sluice.journal.ledger import Ledger
from sluice.journal.rewind_ledger import RewindLedger
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import NOT_OFFERED, KafkaError, KafkaRefusedError, name_cluster_in_errors
from sluice.plan.group import lost_offsets
from sluice.plan.group.at_most_once import describe_exception
from sluice.plan.group.lost_offsets import (
    OffsetFinding,
    OffsetLoss,
    add_previous_topic_ids,
    loss_since,
    protected_topics,
    vanished_topics,
    were_offsets_deleted,
)
from sluice.plan.group.members import DEAD
from sluice.plan.group.offset_notices import new_notice
from sluice.plan.group.seen_offsets import SeenOffsets, list_uncertain, with_seen
from sluice.plan.group.snapshot import Positions, RewoundOffsets, Snapshot
from sluice.plan.group.snapshot_schedule import partitions_hash, recorded_snapshots
from sluice.plan.group.start_positions import KnownTopics, group_id
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.records.commit_metadata import carry_metadata

logger = logging.getLogger(__name__)

_RETENTION: Final = "offsets.retention.minutes"
_NO_START_YET: Final = (
    "the group's offsets may have expired, so Sluice won't commit a start position until it can read the group's"
    " snapshots"
)


@dataclass(frozen=True, kw_only=True)
class UnstartedGroups:
    """The groups of one cluster that lack a committed offset in a partition, and what a scan knows of them."""

    admin: KafkaAdmin
    cluster: Cluster
    cluster_id: str
    read_only: bool
    known: ScanCache
    groups: Sequence[ConsumerGroup]
    committed: Mapping[str, Positions]
    history: Mapping[Key, KnownTopics]


@dataclass(frozen=True)
class _SavedLoss:
    """Offsets that a group has lost, and that its newest snapshot contains.

    Attributes:
        positions: the lost offsets, as the snapshot has them.
        unsaved_topics: topics in which the group has also lost offsets, before any snapshot contained them.
    """

    group: ConsumerGroup
    snapshot: Snapshot
    positions: Positions
    unsaved_topics: list[str]
    noticed_at: datetime


@dataclass
class ProtectionResult:
    """Vanished and restored offsets by group. Groups in ``errors`` get no start position, and aren't scanned."""

    findings: dict[Key, OffsetFinding] = field(default_factory=dict)
    errors: dict[Key, Exception] = field(default_factory=dict)

    def to_start(self, scan: UnstartedGroups) -> list[ConsumerGroup]:
        """The groups that may get start positions. One whose last member has just left is restored first."""
        waiting = {key for key, finding in self.findings.items() if finding.lost and not scan.read_only}
        return [group for group in scan.groups if group.key not in self.errors and group.key not in waiting]

    def history(self, scan: UnstartedGroups) -> dict[Key, KnownTopics]:
        """The topics in which each group has had offsets before, from its status and its newest snapshot."""
        return {key: add_previous_topic_ids(history, self.findings.get(key)) for key, history in scan.history.items()}

    def committed(self, scan: UnstartedGroups) -> dict[str, dict[TopicPartition, int]]:
        """The offsets of the groups that were restored, by group id."""
        return {
            group_id(group): {**scan.committed[group_id(group)], **finding.restored}
            for group in scan.groups
            if (finding := self.findings.get(group.key)) is not None and finding.restored
        }


class OffsetProtection:
    """Restores a group's expired offsets from its newest snapshot, and reports offsets that can't be restored."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self.listings = ListingCache(context)
        self._newest: dict[Key, Snapshot] = {}
        """Newest snapshots of groups that still differ from them, so that no scan reads them again."""
        self._notified: dict[Key, str] = {}
        self.seen: dict[Key, SeenOffsets] = {}

    def get_seen(self, group: ConsumerGroup, cluster_id: str) -> SeenOffsets | None:
        """The group's offsets in its last scan, unless that was of another Kafka or group id."""
        seen = self.seen.get(group.key)
        return seen if seen is not None and (seen.cluster_id, seen.group) == (cluster_id, group_id(group)) else None

    def remember(self, key: Key, snapshot: Snapshot | None) -> None:
        """Cache a group's newest snapshot; None drops it, for a group that has all the snapshot's offsets."""
        self._newest.pop(key, None)
        if snapshot is not None:
            self._newest[key] = snapshot

    def note_start(self, key: Key) -> None:
        """Record that a group has got start positions, so that its next loss of offsets is reported again."""
        self._notified.pop(key, None)

    def forget(self, key: Key) -> None:
        """Drop the cached snapshots and notices of a group that is no longer scanned."""
        self._newest.pop(key, None)
        self._notified.pop(key, None)
        self.seen.pop(key, None)
        self.listings.forget(key)

    async def protect(self, scan: UnstartedGroups, everybody: Sequence[ConsumerGroup]) -> ProtectionResult:
        """Restore the expired offsets of groups from their snapshots, and report the offsets that can't be restored.

        ``scan.groups`` are only the groups without a committed offset in some partition, whereas ``everybody`` also
        includes the groups that have all their offsets. The result has findings and errors by group.
        """
        self._forget_complete_groups(scan, everybody)

        result = ProtectionResult()
        newest = await self._read_newest(scan, [group for group in scan.groups if not group.spec.is_share], result)
        await _read_other_topics(scan, newest)
        losses = self._compare_with_snapshots(scan, newest, result)

        # If a group has no offsets left at all, Kafka's offset retention shows whether they can have expired, or
        # whether somebody deleted them on purpose.
        with_loss = [group for group in scan.groups if _has_lost_offsets(scan, group, losses.get(group.key))]
        is_any_group_empty = any(
            losses[group.key].positions and not scan.committed[group_id(group)] for group in with_loss
        )
        retention = await _read_retention(scan.admin) if is_any_group_empty else None

        async def handle_loss(group: ConsumerGroup) -> None:
            key = group.key
            result.findings[key] = await self._handle_loss(
                scan, group, newest.get(key), losses[key], result.findings[key], retention
            )

        result.errors |= await collect_errors(with_loss, handle_loss)
        return result

    def _forget_complete_groups(self, scan: UnstartedGroups, everybody: Sequence[ConsumerGroup]) -> None:
        """Drop the cached snapshot and the last notice of each group that has all its offsets again."""
        if not self._notified and not self._newest:
            return
        lacking_offsets = {group.key for group in scan.groups}
        for key in {group.key for group in everybody} - lacking_offsets:
            self._notified.pop(key, None)
            self._newest.pop(key, None)

    def _compare_with_snapshots(
        self, scan: UnstartedGroups, newest: Mapping[Key, Snapshot], result: ProtectionResult
    ) -> dict[Key, OffsetLoss]:
        """The offsets in each group's ``newest`` snapshot that it no longer has, except for groups with an error.

        Each group also gets an initial finding in ``result``.
        """
        losses: dict[Key, OffsetLoss] = {}
        for group in scan.groups:
            name = group_id(group)
            committed = scan.committed[name]
            absent = not committed and scan.known.memberships.get(name) == DEAD
            result.findings[group.key] = OffsetFinding(
                positions=len(committed), absent_at=self._context.clock() if absent else None
            )
            if group.key in result.errors:
                continue
            snapshot = newest.get(group.key)
            losses[group.key] = OffsetLoss({}, {})
            if snapshot is not None:
                losses[group.key] = loss_since(snapshot, group.spec.topics, committed, scan.known.topics)
        return losses

    async def _read_newest(
        self, scan: UnstartedGroups, groups: Sequence[ConsumerGroup], result: ProtectionResult
    ) -> dict[Key, Snapshot]:
        """The groups' last known offsets, from snapshots, the last scan and Rewinds. Errors go into ``result``."""
        newest, unread = self._recall_newest(scan, groups)
        stored = await self._read_stored(scan, unread, result)
        newest |= stored
        due = []
        for group in groups:
            key = group.key
            if key not in result.errors and (seen := self.get_seen(group, scan.cluster_id)) is not None:
                newest[key] = with_seen(newest.get(key), seen)
            if key in stored or (key in newest and _is_restorable(scan, group, newest[key])):
                due.append(key)
        try:
            with name_cluster_in_errors(_NO_START_YET):
                rewinds = await self._read_rewinds(scan.admin, [newest[key] for key in due]) if due else []
        except KafkaError as error:
            result.errors |= dict.fromkeys(due, error)
            return newest
        newest |= {key: lost_offsets.with_rewinds(newest[key], rewinds) for key in due}
        self._newest |= {key: newest[key] for key in stored}
        return newest

    async def _read_stored(
        self, scan: UnstartedGroups, groups: Sequence[ConsumerGroup], result: ProtectionResult
    ) -> dict[Key, Snapshot]:
        try:
            with name_cluster_in_errors(_NO_START_YET):
                listings = await self.listings.read(scan.admin, scan.cluster_id, groups)
        except KafkaError as error:
            for group in groups:
                # Where Sluice may not even read the topic, a group without a record of snapshots has none.
                needs_them = recorded_snapshots(group, scan.cluster_id) and not self.get_seen(group, scan.cluster_id)
                if needs_them or not isinstance(error, KafkaRefusedError):
                    result.errors[group.key] = error
            return {}
        return {key: listing.newest for key, listing in listings.items() if listing.newest is not None}

    def _recall_newest(
        self, scan: UnstartedGroups, groups: Sequence[ConsumerGroup]
    ) -> tuple[dict[Key, Snapshot], list[ConsumerGroup]]:
        """Return the cached snapshots that can be used, and the groups whose snapshots have to be read from Kafka.

        A group is in neither if it has no snapshot, or still has offsets in the same partitions as its newest one.
        """
        usable: dict[Key, Snapshot] = {}
        unread = []
        for group in groups:
            status = recorded_snapshots(group, scan.cluster_id)
            cached = self._newest.get(group.key)
            if status is None:
                if not scan.read_only:
                    unread.append(group)
            elif not status.kept or _matches_newest(scan, group):
                self._newest.pop(group.key, None)
            elif cached is not None and cached.name == status.kept[-1] and not _is_restorable(scan, group, cached):
                usable[group.key] = cached
            else:
                unread.append(group)
        return usable, unread

    async def _read_rewinds(self, admin: KafkaAdmin, since: list[Snapshot]) -> list[RewoundOffsets]:
        try:
            return await RewindLedger(Ledger(admin, self._context.fence)).read_rewinds(since)
        except KafkaRefusedError as error:
            if error.code not in ("TOPIC_AUTHORIZATION_FAILED", NOT_OFFERED):
                raise
            return []  # no Rewind runs without the ledger

    async def _handle_loss(
        self,
        scan: UnstartedGroups,
        group: ConsumerGroup,
        snapshot: Snapshot | None,
        loss: OffsetLoss,
        finding: OffsetFinding,
        retention: timedelta | None,
    ) -> OffsetFinding:
        """Restore a group's lost offsets from its snapshot, or report why not, and return the completed ``finding``.

        ``loss`` is what the group lacks compared with ``snapshot``, which is its newest one. ``retention`` is the time
        for which Kafka keeps offsets, or None if it is unknown or wasn't needed.
        """
        now = self._context.clock()
        if loss.recreated:
            # The snapshot's offsets in topics that were created again must never be restored, so a newer one is due.
            finding = replace(finding, recreated=loss.recreated, outdated=True)

        # These topics lost their offsets before a snapshot contained them, so they can only be reported.
        unsaved_topics = _list_unsaved(scan, group, loss)
        if snapshot is None or not loss.positions:
            if unsaved_topics:
                message = lost_offsets.describe_unsaved_offsets(unsaved_topics, is_share=group.spec.is_share)
                finding = replace(finding, message=message)
                await self._notify_loss(scan, group, Reason.OFFSETS_LOST, finding.message)
            return finding

        # Offsets that vanished sooner than Kafka lets them expire were deleted on purpose, and aren't restored.
        active_at = _active_at(group, scan.cluster_id, snapshot)
        committed = scan.committed[group_id(group)]
        if active_at and retention and were_offsets_deleted(committed, active_at, retention, now):
            message = lost_offsets.describe_deleted_group(snapshot, active_at, retention)
            await self._notify_loss(scan, group, Reason.GROUP_DELETED, message)
            return replace(finding, message=message, outdated=True, deleted_in=snapshot.topic_ids)

        saved_loss = _SavedLoss(group, snapshot, loss.positions, unsaved_topics, now)
        return await self._restore_and_report(scan, saved_loss, finding)

    async def _restore_and_report(
        self, scan: UnstartedGroups, loss: _SavedLoss, finding: OffsetFinding
    ) -> OffsetFinding:
        """Commit the lost offsets that need no decision, report the result, and return ``finding`` with it."""
        group, snapshot = loss.group, loss.snapshot
        undecided = []
        if _can_commit(scan, group):
            uncertain = list_uncertain(loss.positions, self.get_seen(group, scan.cluster_id), loss.noticed_at)
            undecided = await find_undecided(self._context, scan.cluster, scan.admin, uncertain)
        offsets = {place: loss.positions[place] for place in loss.positions.keys() - undecided}
        if not offsets:
            require_decision(group_id(group), undecided, snapshot.name)
        finding = replace(finding, metadata=carry_metadata(snapshot.metadata, snapshot.positions, loss.positions))

        message, notice = _describe_restore(scan, loss, offsets)
        why_failed = await self._restore(scan, loss, offsets, notice)
        if why_failed is not None:
            message = lost_offsets.describe_failed_restore(snapshot, loss.positions, why_failed)
            await self._notify_loss(scan, group, Reason.OFFSETS_LOST, message)
            # The message recommends a snapshot, so one is due that has the Rewinds' offsets.
            return replace(finding, message=message, lost=loss.positions, outdated=finding.outdated or snapshot.rewound)
        publish_notice(self._context, group, notice)
        require_decision(group_id(group), undecided, snapshot.name)
        return replace(finding, message=message, restored=offsets)

    async def _restore(self, scan: UnstartedGroups, loss: _SavedLoss, offsets: Positions, notice: Notice) -> str | None:
        """Commit these of the lost ``offsets``; returns why that isn't possible now.

        Raises:
            KafkaError, ChangedError: the next scan has to try again.
        """
        admin = scan.admin
        group = loss.group
        snapshot = loss.snapshot
        lost = loss.positions
        name = group_id(group)
        has_members_reason = "the group has members"
        if scan.read_only:
            return "the cluster is read-only"
        membership = scan.known.memberships.get(name)
        if membership is not None and not membership.empty:
            return has_members_reason
        if changed := (await confirm_unchanged(self._context, [group])).get(group.key):
            raise changed
        await record_notice(self._context, group, notice)
        self._notified.pop(group.key, None)
        # Since the scan, a short job may have committed, or a topic may have been created again.
        committed = (await admin.each_group_offsets({name: None})).all()[name]
        names = sorted({place.topic for place in lost})
        await scan.known.read_topics(admin, names)
        if loss_since(snapshot, group.spec.topics, committed, scan.known.topics).positions != lost:
            raise ChangedError(str(group.key))
        # In a Kafka without topic ids, only an offset beyond the end shows that a topic was created again.
        ends = await admin.latest_offsets([place for place in lost if not snapshot.topic_ids.get(place.topic)])
        if any(end < lost[place] for place, end in ends.items()):
            self.seen.pop(group.key, None)
            raise ChangedError(str(group.key))
        try:
            await admin.alter_group_offsets(name, offsets, carry_metadata(snapshot.metadata, lost, offsets))
        except KafkaRefusedError as error:
            if error.code in ACTIVE:
                return has_members_reason
            raise
        return None

    async def _notify_loss(self, scan: UnstartedGroups, group: ConsumerGroup, reason: Reason, message: str) -> None:
        message += describe_exception(find_at_most_once_topics(self._context, scan.cluster, group.spec.topics))
        if self._notified.get(group.key) != message:
            notice = new_notice(reason, message, self._context.clock(), loss=True)
            await record_notice(self._context, group, notice)
            self._notified[group.key] = message
            publish_notice(self._context, group, notice)


def _describe_restore(scan: UnstartedGroups, loss: _SavedLoss, restored: Positions) -> tuple[str, Notice]:
    """The message and the notice for restored offsets."""
    name, snapshot, now = group_id(loss.group), loss.snapshot, loss.noticed_at
    # Offsets in topics that Kafka refuses to describe can't be restored.
    undescribed = sorted(scan.known.topic_errors.keys() & protected_topics(snapshot, (), scan.committed[name]))
    message = lost_offsets.describe_restored_offsets(snapshot, restored, undescribed, loss.unsaved_topics, now)
    is_overdue = lost_offsets.is_snapshot_overdue(snapshot, loss.group.spec.snapshots, now)
    is_loss = is_overdue or bool(undescribed or loss.unsaved_topics)
    return message, new_notice(Reason.OFFSETS_RESTORED, message, now, loss=is_loss)


async def _read_other_topics(scan: UnstartedGroups, newest: Mapping[Key, Snapshot]) -> None:
    """Read the topics outside of ``spec.topics`` in which offsets may have to be restored."""
    names: set[str] = set()
    for group in scan.groups:
        snapshot = newest.get(group.key)
        if snapshot is not None:
            names |= {*protected_topics(snapshot, (), scan.committed[group_id(group)])} - {*group.spec.topics}
    await scan.known.read_topics(scan.admin, names)


def _has_lost_offsets(scan: UnstartedGroups, group: ConsumerGroup, loss: OffsetLoss | None) -> bool:
    return loss is not None and bool(loss.positions or loss.recreated or _list_unsaved(scan, group, loss))


def _list_unsaved(scan: UnstartedGroups, group: ConsumerGroup, loss: OffsetLoss) -> list[str]:
    """Topics whose offsets have vanished before a snapshot had them, unless that was reported already."""
    saved = {place.topic for place in loss.positions}
    status = recorded_snapshots(group, scan.cluster_id)
    if not lost_offsets.needs_loss_notice(group.spec, status, can_commit=_can_commit(scan, group)):
        return []
    vanished = vanished_topics(group, scan.history[group.key], scan.committed[group_id(group)], scan.known.topics)
    return [name for name in vanished if name not in saved]


def _can_commit(scan: UnstartedGroups, group: ConsumerGroup) -> bool:
    membership = scan.known.memberships.get(group_id(group))
    return not scan.read_only and (membership is None or membership.empty)


def _matches_newest(scan: UnstartedGroups, group: ConsumerGroup) -> bool:
    """Whether the group has offsets in the same partitions as its newest snapshot."""
    status = recorded_snapshots(group, scan.cluster_id)
    return status is not None and status.partitions_hash == partitions_hash(scan.committed[group_id(group)])


def _is_restorable(scan: UnstartedGroups, group: ConsumerGroup, snapshot: Snapshot) -> bool:
    """Whether offsets are about to be restored. A snapshot from memory may lack a Rewind, so it is read again then."""
    committed = scan.committed[group_id(group)]
    return _can_commit(scan, group) and bool(
        loss_since(snapshot, group.spec.topics, committed, scan.known.topics).positions
    )


def _active_at(group: ConsumerGroup, cluster_id: str, snapshot: Snapshot) -> datetime | None:
    status = recorded_snapshots(group, cluster_id)
    times = [
        status.active_at if status else None,
        datetime.fromisoformat(snapshot.active_at) if snapshot.active_at else None,
    ]
    return max(filter(None, times), default=None)


async def _read_retention(admin: KafkaAdmin) -> timedelta | None:
    """The shortest time for which a broker keeps offsets; None if the brokers don't all tell."""
    try:
        configs = await admin.describe_broker_configs(await admin.broker_ids())
    except KafkaError as error:
        logger.info("%s is unknown, so Sluice assumes that missing offsets have expired: %s", _RETENTION, error)
        return None
    minutes = [int(config[_RETENTION].value or 0) if _RETENTION in config else 0 for config in configs.values()]
    return timedelta(minutes=min(minutes, default=0)) or None
