"""The snapshot that a Rewind or a replay means, by name or by time, and the reasons to refuse it."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta

from sluice.api.duration import in_short, milliseconds
from sluice.api.group_snapshots import GroupSnapshotAt
from sluice.plan.group.snapshot import Snapshot, is_in_history, is_of_consumer_group
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.text import describe_partitions, format_count
from sluice.plan.times import describe_duration, format_rfc3339, to_utc
from sluice.plan.warnings.warning_codes import WarningCode, warning_sentence

Reference = str | GroupSnapshotAt
"""A snapshot's name, or a group and a time."""


@dataclass(frozen=True)
class NoSnapshot:
    """The refusal of a reference that leads to no snapshot."""

    why: str


Snapshots = Mapping[Reference, Snapshot | NoSnapshot]


def refuse_unknown_snapshot(name: str) -> NoSnapshot:
    """The refusal for a snapshot name that doesn't exist in the namespace, with the remedy."""
    return NoSnapshot(
        f"snapshot {name} doesn't exist in this namespace, or is damaged: use a name that kubectl sluice group"
        " snapshots lists, or the name in status.rewind.snapshot of a Rewind"
    )


def find_snapshot_by_time(
    wanted: GroupSnapshotAt, candidates: Iterable[Snapshot], now: datetime
) -> Snapshot | NoSnapshot:
    """The group's newest snapshot at or before the time. A later one would skip what the group has read since."""
    time = to_utc(wanted.time)
    if time > now:
        return NoSnapshot(f"snapshotAt.time ({format_rfc3339(time)}) is in the future: set an earlier time")
    # A deletion window's snapshot has one topic only.
    own = sorted((s for s in candidates if s.group == wanted.group and is_in_history(s.name)), key=_taken)
    if not own:
        return NoSnapshot(
            f"group {wanted.group} has no snapshot in this namespace. Snapshots belong to the namespace of the group's"
            " ConsumerGroup: create the ReplayJob there, or use a record timestamp (time) instead"
        )
    earlier = [snapshot for snapshot in own if _taken(snapshot) <= time]
    if not earlier:
        return NoSnapshot(
            f"the oldest snapshot of group {wanted.group} is {own[0].name}, which was taken"
            f" {describe_duration(_taken(own[0]) - time)} after {format_rfc3339(time)}: specify that snapshot by name,"
            " or use a record timestamp (time) instead"
        )
    distance = time - _taken(earlier[-1])
    if distance / timedelta(milliseconds=1) > milliseconds(wanted.within):
        return NoSnapshot(
            f"the last snapshot of group {wanted.group} before {format_rfc3339(time)} is {earlier[-1].name}, which was"
            f" taken {describe_duration(distance)} earlier, but snapshotAt.within allows only"
            f" {in_short(milliseconds(wanted.within))}: specify that snapshot by name, or increase snapshotAt.within"
        )
    return earlier[-1]


@warning_sentence(WarningCode.SNAPSHOT_CHOSEN)
def describe_chosen_snapshot(snapshot: Snapshot, time: datetime) -> str:
    """The sentence of a plan that says which snapshot stands for a time, and how far it is from it."""
    distance = to_utc(time) - _taken(snapshot)
    sentence = (
        f"snapshot {snapshot.name} is used for the offsets of group {snapshot.group} at"
        f" {format_rfc3339(to_utc(time))}: it was taken"
        f" {f'{describe_duration(distance)} earlier' if distance else 'at that time'}"
    )
    return (
        f"{sentence}; in partitions where a Rewind moved the group between the snapshot and that time, the Rewind's"
        " offsets are used instead"
        if snapshot.rewound
        else sentence
    )


def requires_all_records(reference: Reference) -> bool:
    """Whether a replay is refused if records after the snapshot were deleted. A Rewind's own snapshot only warns."""
    return not isinstance(reference, str) or is_of_consumer_group(reference)


def explain_deleted_records(snapshot: Snapshot, starts: Mapping[TopicPartition, int], field: str) -> str | None:
    """The refusal for partitions that begin after the snapshot's offset; ``field`` has the confirmation."""
    gone = sorted(place for place, start in starts.items() if snapshot.positions[place] < start)
    if not gone:
        return None
    offsets = sum(starts[place] - snapshot.positions[place] for place in gone)
    return (
        f"Kafka has deleted records that come after the offsets in snapshot {snapshot.name}"
        f" ({format_count(offsets, 'offset')} in {describe_partitions(gone)}): choose a later snapshot, or set"
        f" {field}: Skip to start at the first remaining records"
    )


def _taken(snapshot: Snapshot) -> datetime:
    return datetime.fromisoformat(snapshot.taken_at)
