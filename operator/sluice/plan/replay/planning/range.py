"""Resolves the range in a replay's spec to the requested start and end in each partition."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.duration import milliseconds
from sluice.api.group_snapshots import GroupSnapshotAt
from sluice.api.replay_range import End, From, Range, RangeOverride, Start
from sluice.api.replay_source import Source
from sluice.plan.group.snapshot import Snapshot
from sluice.plan.group.snapshot_choice import (
    NoSnapshot,
    Reference,
    Snapshots,
    describe_chosen_snapshot,
    explain_deleted_records,
    refuse_unknown_snapshot,
    requires_all_records,
)
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.text import format_count
from sluice.plan.times import FIRST_TIME, to_utc
from sluice.plan.warnings.warning_codes import ReplayWarning

_BOUNDS: Final = ("from_", "to")


@dataclass(frozen=True)
class AskedBounds:
    """The requested start and end in one partition: each an offset, a time, or unset for the partition's edge."""

    from_offset: int | None = None
    from_time: datetime | None = None
    to_offset: int | None = None
    to_time: datetime | None = None
    waiting: bool = False
    """Whether ``from_offset`` is where earlier Redrives have stopped."""


def partition_numbers(chosen: Range, source: TopicDescription) -> list[int]:
    """The partitions that a range names; all of the source's if it names none."""
    return sorted(set(chosen.partitions)) or [partition.id for partition in source.partitions]


def has_waiting_start(chosen: Range) -> bool:
    """Whether any partition starts at its first waiting dead letter."""
    return any(bound.at is From.WAITING for bound in _list_bounds(chosen))


def starts_at_waiting(chosen: Range, number: int) -> bool:
    """Whether this partition starts at its first waiting dead letter."""
    return _bounds_of(chosen, number)[0].at is From.WAITING


def range_snapshots(chosen: Range) -> list[Reference]:
    """The consumer group snapshots that a range uses as bounds."""
    return list(dict.fromkeys(ref for bound in _list_bounds(chosen) if (ref := _reference(bound)) is not None))


def describe_time_snapshots(chosen: Range, known: Snapshots) -> list[ReplayWarning]:
    """For each bound given as ``snapshotAt``, a sentence that names the group snapshot chosen for it."""
    return [
        describe_chosen_snapshot(_require_snapshot(ref, known), ref.time)
        for ref in range_snapshots(chosen)
        if not isinstance(ref, str)
    ]


def explain_deleted_start(chosen: Range, topic: str, earliest: Mapping[int, int], known: Snapshots) -> str | None:
    """The reason to refuse a range that starts at a snapshot whose records Kafka has deleted, or None.

    ``earliest`` has the first remaining offset of each partition, and ``known`` has the consumer group snapshots.
    """
    for reference in filter(requires_all_records, range_snapshots(chosen)):
        starts = {}
        for number, first in earliest.items():
            place, (start, end) = TopicPartition(topic, number), _bounds_of(chosen, number)
            if _reference(start) == reference:
                last = _offset(end, place, known)
                # Records that were deleted beyond the end of the range don't matter.
                starts[place] = first if last is None else min(first, last)
        if why := explain_deleted_records(_require_snapshot(reference, known), starts, "spec.source.onExpired"):
            return why
    return None


def resolve_range(chosen: Range, place: TopicPartition, now: datetime, known: Snapshots) -> AskedBounds:
    """The requested range of one partition; ``ago`` becomes a time here, relative to the time of the plan."""
    start, end = _bounds_of(chosen, place.partition)
    return AskedBounds(
        from_offset=_offset(start, place, known),
        from_time=None if (since := _time(start, now)) is None or since <= FIRST_TIME else since,
        to_offset=_offset(end, place, known),
        to_time=_time(end, now),
    )


def describe_inverted_range(chosen: Range) -> str | None:
    """The error for a partition whose override sets one bound so that its range ends before it starts, or None.

    The CRD already compares the two bounds of one override, and those of the range.
    """
    for override in chosen.overrides:
        if problem := _find_inverted_field(*_bounds_of(chosen, override.partition)):
            return (
                f"the range of partition {override.partition} ends before it starts, because its override sets "
                f"only one of from.{problem} and to.{problem}: set both in spec.source.range.overrides"
            )
    return None


def describe_inverted_topic(source: Source) -> str | None:
    """The error for an entry of ``source.topics`` that sets one bound so that its range ends before it starts."""
    for entry in source.topics or ():
        chosen = entry.within(source.range)
        if problem := _find_inverted_field(chosen.from_, chosen.to):
            return (
                f"the range of topic {entry.topic} ends before it starts, because its entry sets only one of "
                f"from.{problem} and to.{problem}: set both in spec.source.topics"
            )
    return None


def explain_refused_range(
    chosen: Range, source: TopicDescription, known: Snapshots, *, snapshot_remedy: str | None = None
) -> str | None:
    """The reason to refuse the range, or None. ``snapshot_remedy`` replaces the advice for an unusable snapshot."""
    wanted = partition_numbers(chosen, source)
    field = "spec.source.range"
    if (problem := describe_inverted_range(chosen)) is not None:
        return problem
    if missing := [number for number in wanted if number >= len(source.partitions)]:
        return (
            f"topic {source.name} has {format_count(len(source.partitions), 'partition')}, so there is no partition"
            f" {', '.join(map(str, missing[:5]))}: correct {field}.partitions"
        )
    if strange := sorted({override.partition for override in chosen.overrides} - set(wanted)):
        return f"partition {strange[0]} isn't replayed, so it can't have an override: correct {field}.overrides"
    problem = _explain_unusable_snapshot(chosen, source, known, snapshot_remedy)
    return problem or _explain_missing_offset(chosen, source, known, snapshot_remedy)


def _explain_unusable_snapshot(
    chosen: Range, source: TopicDescription, known: Snapshots, remedy: str | None
) -> str | None:
    """The refusal of a range that refers to a snapshot that doesn't exist, or that is of a previous topic."""
    remedy = remedy or "set a different start or end in spec.source.range"
    for reference in range_snapshots(chosen):
        snapshot = known.get(reference) or refuse_unknown_snapshot(str(reference))
        if isinstance(snapshot, NoSnapshot):
            return snapshot.why
        if snapshot.topic_ids.get(source.name, source.id) != source.id:
            return (
                f"topic {source.name} was deleted and created again, or restored from an archive, after snapshot "
                f"{snapshot.name} was taken, so the snapshot's offsets now refer to different records: {remedy}"
            )
    return None


def _explain_missing_offset(
    chosen: Range, source: TopicDescription, known: Snapshots, remedy: str | None
) -> str | None:
    """The refusal of a range that starts or ends at a snapshot that has no offset for one of the partitions."""
    field = "spec.source.range"
    remedy = remedy or f"leave the partition out of {field}.partitions, or set its range in {field}.overrides"
    for number in partition_numbers(chosen, source):
        for bound in _bounds_of(chosen, number):
            reference = _reference(bound)
            if not reference:
                continue
            snapshot = _require_snapshot(reference, known)
            if TopicPartition(source.name, number) not in snapshot.positions:
                return (
                    f"group {snapshot.group} had no committed offset in partition {number} of {source.name} when "
                    f"snapshot {snapshot.name} was taken: {remedy}"
                )
    return None


def normalize_range(chosen: Range) -> Range:
    """A canonical form of a range, so that different spellings give the same hash. Relative times stay relative."""
    return chosen.model_copy(
        update={
            "from_": _normalize_bound(chosen.from_),
            "to": _normalize_bound(chosen.to),
            "partitions": sorted(set(chosen.partitions)),
            "overrides": sorted(map(_normalize_override, chosen.overrides), key=lambda override: override.partition),
            "read_to_end": True if chosen.read_to_end and _ends_by_time(chosen) else None,
        }
    )


def _ends_by_time(chosen: Range) -> bool:
    ends = [chosen.to, *(override.to for override in chosen.overrides)]
    return any(end is not None and (end.time is not None or end.ago is not None) for end in ends)


def _bounds_of(chosen: Range, number: int) -> tuple[Start, End]:
    own = next((override for override in chosen.overrides if override.partition == number), None)
    if own is None:
        return chosen.from_, chosen.to
    return own.from_ or chosen.from_, own.to or chosen.to


def _length(bound: Start | End) -> int | None:
    return milliseconds(bound.ago) if bound.ago is not None else None


def _find_inverted_field(start: Start, end: End) -> str | None:
    return (
        _name_if_inverted(start.offset, end.offset, "offset")
        or _name_if_inverted(start.time, end.time, "time")
        or _name_if_inverted(_length(end), _length(start), "ago")
    )


def _name_if_inverted[Comparable: (int, datetime)](
    first: Comparable | None, last: Comparable | None, field: str
) -> str | None:
    return field if first is not None and last is not None and first > last else None


def _list_bounds(chosen: Range) -> Iterable[Start | End]:
    yield from (chosen.from_, chosen.to)
    yield from (bound for override in chosen.overrides for bound in (override.from_, override.to) if bound is not None)


def _reference(bound: Start | End) -> Reference | None:
    return bound.snapshot or bound.snapshot_at


def _require_snapshot(reference: Reference, known: Snapshots) -> Snapshot:
    snapshot = known[reference]
    if isinstance(snapshot, NoSnapshot):
        raise LookupError(f"{snapshot.why}: the range is refused before it is used")
    return snapshot


def _offset(bound: Start | End, place: TopicPartition, known: Snapshots) -> int | None:
    if (reference := _reference(bound)) is not None:
        return _require_snapshot(reference, known).positions[place]
    return bound.offset


def _time(bound: Start | End, now: datetime) -> datetime | None:
    if bound.ago is not None:
        try:
            return max(FIRST_TIME, now - timedelta(milliseconds=milliseconds(bound.ago)))
        except OverflowError:
            return FIRST_TIME
    return bound.time


def _normalize_bound(bound: Start | End) -> Start | End:
    changes: dict[str, Any] = {}
    if bound.time is not None:
        changes["time"] = to_utc(bound.time)
    if bound.ago is not None:
        changes["ago"] = f"{milliseconds(bound.ago)}ms"
    if (at := bound.snapshot_at) is not None:
        changes["snapshot_at"] = GroupSnapshotAt(group=at.group, time=to_utc(at.time))
    return bound.model_copy(update=changes)


def _normalize_override(override: RangeOverride) -> RangeOverride:
    bounds = {name: bound for name in _BOUNDS if (bound := getattr(override, name)) is not None}
    return override.model_copy(update={name: _normalize_bound(bound) for name, bound in bounds.items()})


def has_own_times(chosen: Range, each: Sequence[AskedBounds]) -> bool:
    """Whether the plan must store time bounds for each partition, instead of one pair for all."""
    differ = len({(asked.from_time, asked.to_time) for asked in each}) > 1
    return differ or (bool(chosen.overrides) and any(asked.from_time or asked.to_time for asked in each))
