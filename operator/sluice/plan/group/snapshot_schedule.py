"""The schedule of a group's snapshots, the removal of old ones, and their record in the status."""

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final

from sluice.api.duration import milliseconds
from sluice.api.group_snapshots import SNAPSHOT_ANNOTATION, SnapshotSchedule, SnapshotsStatus
from sluice.api.objects import ConsumerGroup
from sluice.plan.group.snapshot import (
    Positions,
    Snapshot,
    SnapshotCause,
    make_snapshot_name,
    snapshot_cause,
    snapshot_time,
)
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.times import format_time

LEAD: Final = timedelta(seconds=30)
"""A period's snapshot is due two scans early, so that the one for 14:00 has no offset that was committed later."""
MANUAL_KEPT: Final = 20
NONE_OF_SHARE_GROUPS: Final = (
    "Sluice can't take snapshots of a share group, because share groups have no committed offsets"
)
_REQUEST_LENGTH: Final = 200
SAVE_INTERVAL: Final = timedelta(days=1)
"""Time between the automatic snapshots of a running group, whose offsets don't expire."""
_IDLE_SAVE_INTERVAL: Final = timedelta(hours=1)
"""Likewise for a group that commits without members, as Flink does."""


def asks_for_snapshots(group: ConsumerGroup) -> bool:
    """Whether a group has a schedule of snapshots, or has requested one."""
    return group.spec.snapshots is not None or bool(group.annotations.get(SNAPSHOT_ANNOTATION))


def recorded_snapshots(group: ConsumerGroup, cluster_id: str) -> SnapshotsStatus | None:
    """The status of a group's snapshots, unless it is about another Kafka."""
    status = group.status.snapshots
    return status if status is not None and status.cluster_id == cluster_id else None


def open_snapshot_request(group: ConsumerGroup, status: SnapshotsStatus) -> str | None:
    """The value of the annotation that requests a manual snapshot; None if there is none, or it was served."""
    value = group.annotations.get(SNAPSHOT_ANNOTATION, "")[:_REQUEST_LENGTH]
    return value if value and value != status.request else None


def periods_behind(schedule: SnapshotSchedule, kept: Sequence[str], now: datetime) -> int | None:
    """Periods since the last scheduled snapshot, negative if the clock was set back; None if there is none."""
    last = next((name for name in reversed(kept) if snapshot_cause(name) is SnapshotCause.SCHEDULE), None)
    if last is None:
        return None
    seconds = milliseconds(schedule.every) / 1000
    return int((now + LEAD).timestamp() // seconds - (snapshot_time(last) + LEAD).timestamp() // seconds)


def is_save_due(status: SnapshotsStatus, positions: Positions, now: datetime, *, idle: bool, stopped: bool) -> bool:
    """Whether a group without a schedule needs an automatic snapshot. ``stopped``: it has just become ``idle``."""
    if not status.kept:
        return bool(positions)
    if offsets_hash(positions) == status.offsets_hash:
        return False
    is_old = abs(now - snapshot_time(status.kept[-1])) >= (_IDLE_SAVE_INTERVAL if idle else SAVE_INTERVAL)
    return stopped or is_old or partitions_hash(positions) != status.partitions_hash


def has_moved_back(before: Positions, committed: Positions) -> bool:
    """Whether any committed offset is lower than it was ``before``."""
    return any(committed.get(place, offset) < offset for place, offset in before.items())


def new_snapshot(
    group: str,
    cause: SnapshotCause,
    now: datetime,
    positions: Positions,
    topic_ids: Mapping[str, str],
    status: SnapshotsStatus,
) -> Snapshot:
    """Build an offset snapshot with an unused name. A topic that doesn't exist gets an empty id."""
    time = now
    while make_snapshot_name(group, time, cause) in status.kept:
        time += timedelta(seconds=1)
    ids = {topic: topic_ids.get(topic, "") for topic in sorted({place.topic for place in positions})}
    active_at = None if status.active_at is None else format_time(status.active_at)
    return Snapshot(
        name=make_snapshot_name(group, time, cause),
        group=group,
        taken_at=format_time(time),
        topic_ids=ids,
        positions=positions,
        active_at=active_at,
    )


def with_newest(status: SnapshotsStatus, snapshot: Snapshot) -> SnapshotsStatus:
    """The status with this snapshot as the newest."""
    kept = [*(name for name in status.kept if name != snapshot.name), snapshot.name]
    hashes = {"partitions_hash": partitions_hash(snapshot.positions), "offsets_hash": offsets_hash(snapshot.positions)}
    return status.model_copy(update={"kept": kept, **hashes})


def with_listed_snapshots(status: SnapshotsStatus, names: Sequence[str], newest: Snapshot | None) -> SnapshotsStatus:
    """Replace the snapshot names in a group's status by the ``names`` that Kafka has."""
    if not names and not status.kept:
        return status  # it may have the hash of partitions whose offsets couldn't be stored
    listed = status.model_copy(update={"kept": list(names), "partitions_hash": None, "offsets_hash": None})
    if newest is None:
        return listed
    active_at = status.active_at or (datetime.fromisoformat(newest.active_at) if newest.active_at else None)
    return with_newest(listed, newest).model_copy(update={"active_at": active_at})


def surplus_snapshots(status: SnapshotsStatus, schedule: SnapshotSchedule | None) -> list[str]:
    """The snapshots to remove. Manual ones are counted apart, and without a schedule the scheduled ones stay."""
    manual = [name for name in status.kept if snapshot_cause(name) is SnapshotCause.MANUAL]
    scheduled = [name for name in status.kept if snapshot_cause(name) is SnapshotCause.SCHEDULE]
    automatic = [name for name in status.kept[:-1] if snapshot_cause(name) is SnapshotCause.AUTOMATIC]
    # Stopping the consumers for a Rewind causes a snapshot, which must not replace the one from before a loss.
    surplus = manual[:-MANUAL_KEPT] + (automatic[:-MANUAL_KEPT] if status.last_loss else automatic)
    if schedule is not None:
        surplus += scheduled[: -schedule.keep]
    return surplus


def with_activity(status: SnapshotsStatus, active_at: datetime | None) -> SnapshotsStatus:
    """The status with this ``active_at``, unless it has a later one."""
    return status.model_copy(update={"active_at": max(filter(None, (active_at, status.active_at)), default=None)})


def partitions_hash(places: Iterable[TopicPartition]) -> str:
    """A short hash of a set of partitions, by which the status shows whether a group has lost offsets."""
    return _hash(f"{place.topic}/{place.partition}" for place in places)


def offsets_hash(positions: Positions) -> str:
    """A short hash of committed offsets, by which the status shows whether a group has committed since."""
    return _hash(f"{place.topic}/{place.partition}={offset}" for place, offset in positions.items())


def _hash(lines: Iterable[str]) -> str:
    return hashlib.sha256("\n".join(sorted(lines)).encode()).hexdigest()[:12]
