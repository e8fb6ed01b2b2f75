"""Committed offsets that have vanished: whether they expired or were deleted, and what people are told."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.choices import StartFrom
from sluice.api.duration import milliseconds
from sluice.api.group import ConsumerGroupSpec
from sluice.api.group_snapshots import SnapshotSchedule, SnapshotsStatus
from sluice.api.objects import ConsumerGroup
from sluice.plan.group.snapshot import OffsetMetadata, Positions, RewoundOffsets, Snapshot
from sluice.plan.group.snapshot_schedule import SAVE_INTERVAL, partitions_hash
from sluice.plan.group.start_positions import KnownTopics, partitions_of
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.text import describe_partitions, name_items
from sluice.plan.times import describe_duration, format_time

Topics = Mapping[str, TopicDescription]


@dataclass(frozen=True)
class OffsetLoss:
    """The part of a snapshot that its group no longer has.

    Attributes:
        positions: offsets in topics that are still the same.
        recreated: the previous ids of topics that were created again, by name; their offsets mean nothing now.
    """

    positions: Positions
    recreated: Mapping[str, str]


@dataclass(frozen=True, kw_only=True)
class OffsetFinding:
    """The result of comparing a group that lacks offsets with its newest snapshot.

    Attributes:
        positions: number of offsets that the group had.
        absent_at: the time, if the group didn't exist.
        message: what has vanished, and what Sluice did; empty if nothing has.
        restored: offsets that were committed again.
        lost: offsets that can't be committed now. Later snapshots have them, too.
        metadata: the metadata of ``restored`` or ``lost``.
        recreated: as in `OffsetLoss`.
        outdated: the snapshot has offsets that must never be restored, so a newer one is due.
        deleted_in: the ids of the snapshot's topics by name, if somebody has deleted the group's offsets.
    """

    positions: int = 0
    absent_at: datetime | None = None
    message: str = ""
    restored: Positions = field(default_factory=dict)
    lost: Positions = field(default_factory=dict)
    recreated: Mapping[str, str] = field(default_factory=dict)
    outdated: bool = False
    deleted_in: Mapping[str, str] = field(default_factory=dict)
    metadata: OffsetMetadata = field(default_factory=dict)


NO_FINDING: Final = OffsetFinding()
_MARGIN: Final = 0.9
"""Share of the retention within which offsets count as deleted: clocks differ, and members are read in turns."""


def with_finding(status: SnapshotsStatus, finding: OffsetFinding, now: datetime, *, committed: bool) -> SnapshotsStatus:
    """Record in the snapshots' status the message of a loss of offsets, and when an absent group was created again."""
    if finding.absent_at is not None and committed:
        status = status.model_copy(update={"active_at": finding.absent_at.replace(microsecond=0)})
    if finding.message and (finding.restored or not (status.last_loss or "").endswith(finding.message)):
        status = status.model_copy(update={"last_loss": f"{format_time(now)}: {finding.message}"})
    return status


def add_previous_topic_ids(history: KnownTopics, finding: OffsetFinding | None) -> KnownTopics:
    """Add to a group's known topics those of its snapshot whose offsets aren't restored: its status may be lost."""
    if finding is None:
        return history
    topic_ids = {**finding.deleted_in, **finding.recreated, **history.topic_ids}
    return replace(history, topic_ids=topic_ids, is_deleted=bool(finding.deleted_in))


def with_rewinds(snapshot: Snapshot, rewinds: Iterable[RewoundOffsets]) -> Snapshot:
    """A copy of an offset snapshot, with the offsets to which Rewinds have moved its group since it was taken.

    Restoring the copy therefore undoes no Rewind. Offsets in topics with another id than the snapshot's are ignored.
    """
    taken_at = datetime.fromisoformat(snapshot.taken_at)
    positions = dict(snapshot.positions)
    metadata = dict(snapshot.metadata)
    later_rewinds = [rewind for rewind in rewinds if rewind.group == snapshot.group and rewind.at >= taken_at]
    for rewind in sorted(later_rewinds, key=lambda rewind: rewind.at):
        moved = {
            place: offset
            for place, offset in rewind.positions.items()
            if rewind.topic_ids.get(place.topic) == snapshot.topic_ids.get(place.topic)
        }
        positions |= moved
        # Metadata belongs to its offset, so a moved partition has the Rewind's metadata or none.
        metadata = {place: text for place, text in metadata.items() if place not in moved}
        metadata |= {place: text for place, text in rewind.metadata.items() if place in moved}
    if positions == snapshot.positions:
        return snapshot
    return replace(snapshot, positions=positions, rewound=True, metadata=metadata)


def protected_topics(snapshot: Snapshot, listed: Collection[str], committed: Positions) -> list[str]:
    """The topics in which offsets are restored: the listed ones, and all if the group has lost all its offsets.

    Otherwise offsets in other topics may expire, since the group may have stopped consuming them.
    """
    topics = set(listed)
    if not committed:
        topics.update(snapshot.topic_ids)
    return sorted(topics)


def is_snapshot_overdue(snapshot: Snapshot, schedule: SnapshotSchedule | None, now: datetime) -> bool:
    """Whether snapshots may be missing after this one, so that it may lack many commits."""
    interval = SAVE_INTERVAL if schedule is None else timedelta(milliseconds=milliseconds(schedule.every))
    return now - datetime.fromisoformat(snapshot.taken_at) > 2 * interval


def loss_since(snapshot: Snapshot, listed: Collection[str], committed: Positions, topics: Topics) -> OffsetLoss:
    """The snapshot's offsets that the group no longer has, in the topics where Sluice restores offsets."""
    names = protected_topics(snapshot, listed, committed)
    missing = [p for p in partitions_of(names, topics) if p in snapshot.positions and p not in committed]
    previous = {place.topic: snapshot.topic_ids.get(place.topic, "") for place in missing}
    recreated = {name: id_ for name, id_ in previous.items() if id_ != topics[name].id}
    positions = {place: snapshot.positions[place] for place in missing if place.topic not in recreated}
    return OffsetLoss(positions, recreated)


def were_offsets_deleted(committed: Positions, active_at: datetime, retention: timedelta, now: datetime) -> bool:
    """Whether all offsets of a group have vanished before Kafka could let them expire. In doubt they have expired."""
    return not committed and timedelta(0) <= now - active_at < retention * _MARGIN


def vanished_topics(group: ConsumerGroup, history: KnownTopics, committed: Positions, topics: Topics) -> list[str]:
    """Topics in which a group has lost offsets, though they are the same topics.

    Beside other offsets, a missing one may never have been committed. Only the hash in the status shows that it was.
    """
    same = [name for name in group.spec.topics if name in topics and history.topic_ids.get(name) == topics[name].id]
    missing = set(partitions_of(same, topics)).difference(committed)
    lost = set(same) - {place.topic for place in committed}
    status = group.status.snapshots
    if missing and status is not None and status.partitions_hash == partitions_hash([*committed, *missing]):
        lost = {place.topic for place in missing}
    return [name for name in same if name in lost]


def list_topics_without_start(
    group: ConsumerGroup, history: KnownTopics, committed: Positions, topics: Topics
) -> list[str]:
    """Topics in which a start position would take the place of offsets that Sluice can't restore.

    A person can ask for it by deleting the group. The offsets of share groups never expire, so they were deleted too.
    """
    return [] if history.is_deleted or group.spec.is_share else vanished_topics(group, history, committed, topics)


def has_new_start_time(group: ConsumerGroup) -> bool:
    """Whether a person has just set the start time, which also applies where offsets have vanished."""
    is_edited = group.generation != group.status.observed_generation  # earlier releases didn't record the time
    return is_edited and group.spec.start_position.time not in (None, group.status.observed_start_time)


def needs_loss_notice(spec: ConsumerGroupSpec, status: SnapshotsStatus | None, *, can_commit: bool) -> bool:
    """Whether to report vanished offsets that the newest snapshot lacks.

    Snapshots also lack them after a loss that was reported, for as long as the group gets no new offsets.
    """
    gets_start = can_commit and spec.start_position.from_ is not StartFrom.CLIENT
    return gets_start or status is None or status.last_loss is None


def describe_restored_offsets(
    snapshot: Snapshot, lost: Positions, hidden: Sequence[str], unsaved: Sequence[str], now: datetime
) -> str:
    """The message about offsets that are committed again.

    ``hidden``: topics that Sluice may not describe. ``unsaved``: those whose lost offsets aren't in the snapshot.
    """
    age = describe_duration(now - datetime.fromisoformat(snapshot.taken_at))
    left_out = (
        (f". Offsets in {name_items('topic', hidden)} can't be restored, because Sluice isn't allowed to describe them")
        if hidden
        else ""
    )
    left_out += (
        f". Offsets in {name_items('topic', unsaved)} can't be restored, because they aren't in the snapshot"
        if unsaved
        else ""
    )
    left_out += "".join(f". Also, {warning.text}" for warning in snapshot.warn_of_metadata())
    source = f"snapshot {snapshot.name}{' and later offsets' if snapshot.rewound else ''}"
    return (
        f"offsets in {describe_partitions(sorted(lost))} have expired or were deleted, so Sluice is restoring them"
        f" from {source if snapshot.name else 'its last check'}. These offsets are {age} old, so the group will"
        f" reprocess any records that it consumed since then{left_out}"
    )


def describe_failed_restore(snapshot: Snapshot, lost: Positions, why: str) -> str:
    """The message about offsets that can't be committed again now."""
    return (
        f"offsets in {describe_partitions(sorted(lost))} have expired or were deleted, and Sluice can't restore them:"
        f" {why}. Consumers that start in these partitions use their auto.offset.reset. Stop the consumers, and rewind"
        f" the group to {_describe_goal(snapshot)}"
    )


def describe_deleted_group(snapshot: Snapshot, active_at: datetime, retention: timedelta) -> str:
    """The message about a group that somebody deleted."""
    return (
        f"someone deleted the offsets of group {snapshot.group}. They can't have expired, because the group was in use"
        f" after {format_time(active_at)}, and Kafka keeps offsets for {describe_duration(retention)}. The group"
        f" starts like a new group. To get its offsets back, rewind it to {_describe_goal(snapshot)}"
    )


def _describe_goal(snapshot: Snapshot) -> str:
    return f"snapshot:{snapshot.name}" if snapshot.name else "the time at which it stopped reading"


def describe_unsaved_offsets(names: Sequence[str], *, is_share: bool) -> str:
    """The message about vanished offsets of which Sluice has no copy."""
    if is_share:
        return f"the group's offsets in {name_items('topic', names)} were deleted, so it starts there like a new group"
    return (
        f"the group's offsets in {name_items('topic', names)} have expired or were deleted, and Sluice has no copy of"
        " them, so the consumers' auto.offset.reset determines where they continue. To choose where, set"
        " spec.startPosition to from: Time, with the time at which the consumers stopped reading"
    )


def describe_damaged_snapshots(names: Sequence[str], topic: str) -> str:
    """The message about records that have the keys of a group's snapshots, and other values."""
    return (
        f"Sluice can't read {name_items('snapshot', names)}, because another client has written to topic {topic}."
        " Sluice uses the group's other snapshots instead. Allow only Sluice to write to this topic"
    )
