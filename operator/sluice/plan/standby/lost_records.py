"""The partitions in which the primary has lost records, and whose copies the standby therefore keeps.

After such a loss, the primary uses the same offsets for other records. None of its later offsets, neither a log's start
nor a group's, means anything for the copy. So the standby stores what it needs of the last restore point before the
loss, which may expire long before somebody decides between the copy and the primary.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from sluice.plan.archive.commits import GapCause, PartitionId, RestorePoint
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.restore.frozen_plan import WORKERS_GROUPS
from sluice.plan.restore.progress import Positions
from sluice.plan.standby.needed_input import NeededStarts
from sluice.plan.standby.record import PrimaryLoss, SavedOffset, StandbyRecord, StandbyTopic
from sluice.plan.text import describe_partitions, name_items
from sluice.plan.times import format_ms

PRIMARY_LOSS: Final = "the primary has lost records, for example in an unclean leader election"
_WAYS_OUT: Final = (
    "Such a partition gets no new records on the standby, and neither retention nor atMost limits it. To use the copy,"
    " fail over, which loses the records that the primary has received in such a partition since the loss. To accept"
    " the primary's loss instead, delete the topic on the standby, and Sluice fills it again without the lost records."
    " An Erasure of one of the topic's keys can have the same effect"
)


@dataclass(frozen=True)
class LossKeptCopy:
    """The ``places`` of one topic in which the primary has lost records.

    Attributes:
        complete_ms: the time up to which they have all records. None while workers still copy them, or if unknown.
        other_reason: a further reason why the topic isn't a true copy, or an empty string.
        has_state: the topic contains an application's state.
    """

    places: Sequence[TopicPartition]
    complete_ms: int | None
    other_reason: str
    has_state: bool


def list_unaffected_commits(record: StandbyRecord, positions: Positions, audit_topic: str) -> dict[PartitionId, int]:
    """For each partition without a known loss, the archive commit after which a loss would concern its copy.

    The audit log is left out. It is copied again without being deleted, so it loses nothing, and revocations continue.
    """
    commits = {}
    for place, fill in record.fills.items():
        if place.topic != audit_topic and place not in record.losses:
            followed = positions[place].note.followed_commit if place in positions else 0
            commits[record.identify(place)] = max(fill.commit, followed)
    return commits


def list_stopped_by_loss(record: StandbyRecord, positions: Positions) -> set[PartitionId]:
    """The partitions whose workers have stopped at a loss of the primary."""
    return {record.identify(place) for place, at in positions.items() if at.note.outdated == GapCause.REPLACED}


def make_primary_loss(
    place: PartitionId, first: int | None, commit: int, point: RestorePoint | None, starts: NeededStarts
) -> PrimaryLoss:
    """The loss from the offset ``first`` on, which the archive recorded after ``commit``.

    ``point`` is the last restore point up to that commit, if it is readable, and ``starts`` are its first offsets.
    """
    if point is None:
        return PrimaryLoss(first, commit)
    start = starts.get(place, 0)
    metadata = point.streams_metadata or {}
    groups = {
        group: SavedOffset(max(start, offsets[place]), metadata.get(group, {}).get(place, ""))
        for group, offsets in point.groups.items()
        if place in offsets and not group.startswith(WORKERS_GROUPS)
    }
    return PrimaryLoss(first, commit, point.complete_ms, start, groups)


def add_primary_losses(record: StandbyRecord, losses: Mapping[PartitionId, PrimaryLoss]) -> StandbyRecord:
    """The record with these losses added or replaced."""
    by_topic: dict[str, dict[int, PrimaryLoss]] = {}
    for place, loss in losses.items():
        by_topic.setdefault(place.topic_id, {})[place.partition] = loss
    topics = [topic for topic in record.topics.values() if topic.source_id in by_topic]
    return record.with_topics(*(replace(t, losses={**t.losses, **by_topic[t.source_id]}) for t in topics))


def list_earlier_stops(record: StandbyRecord, positions: Positions) -> dict[TopicPartition, int]:
    """The last commit of each partition whose worker has stopped for another reason, before it reached the loss."""
    stops = {}
    for place, loss in record.losses.items():
        note = positions[place].note if place in positions else None
        if note and note.outdated not in ("", GapCause.REPLACED) and note.followed_commit < loss.commit:
            stops[place] = note.followed_commit
    return stops


def with_offsets_before_losses(point: RestorePoint, record: StandbyRecord) -> RestorePoint:
    """The restore point in which the groups have their offsets from before each loss, instead of later ones."""
    losses = {record.identify(place): loss for place, loss in record.losses.items()}
    if not losses:
        return point
    groups = {group: {p: at for p, at in of.items() if p not in losses} for group, of in point.groups.items()}
    metadata = {
        group: {p: text for p, text in of.items() if p not in losses}
        for group, of in (point.streams_metadata or {}).items()
    }
    for place, loss in losses.items():
        for group, saved in (loss.groups or {}).items():
            groups.setdefault(group, {})[place] = saved.offset
            metadata.setdefault(group, {})[place] = saved.metadata
    return replace(point, groups=groups, streams_metadata=metadata)


def assess_kept_copy(topic: StandbyTopic, positions: Positions, other_reason: str) -> LossKeptCopy:
    """The state of a topic that has ``losses``."""
    places = [TopicPartition(topic.name, number) for number in sorted(topic.losses)]
    is_copying = any(place in positions and not positions[place].note.outdated for place in places)
    times = [loss.complete_ms for loss in topic.losses.values() if loss.complete_ms is not None]
    is_known = not is_copying and len(times) == len(places)
    return LossKeptCopy(places, min(times) if is_known else None, other_reason, topic.ends_at_point)


def describe_ways_out(copies: Iterable[LossKeptCopy]) -> str:
    """The reason against a switchover."""
    places = [place for copy in copies for place in copy.places]
    names = name_items("topic", sorted({place.topic for place in places}))
    return (
        f"the primary has lost records of {describe_partitions(places)}, for example in an unclean leader election, so"
        f" the standby keeps its copy of {names}. {_WAYS_OUT}"
    )


def warn_of_kept_copies(copies: Collection[LossKeptCopy]) -> list[str]:
    """The warnings before and after a failover, one for the copies that are complete until the same time."""
    grouped: dict[tuple[str, str], list[TopicPartition]] = {}
    for copy in copies:
        until = "" if copy.complete_ms is None else format_ms(copy.complete_ms)
        grouped.setdefault((until, copy.other_reason), []).extend(copy.places)
    warnings = []
    for (until, other_reason), places in grouped.items():
        extent = f"is complete until {until}" if until else "may be missing records from before the loss too"
        warning = (
            f"the primary has lost records of {describe_partitions(places)}, and this cluster has kept its copy, with"
            f" the groups' offsets from before the loss. The copy doesn't contain later records, and {extent}"
        )
        if other_reason:
            warning += f". Such a topic may also be missing other records, because {other_reason}"
        warnings.append(warning)
    if with_state := sorted({place.topic for copy in copies if copy.has_state for place in copy.places}):
        warnings.append(
            f"the state in {name_items('topic', with_state)} is from before the primary's loss, but the applications'"
            " offsets in other partitions are newer. After a failover, rebuild that state from the application's input,"
            " because it is missing the updates since the loss"
        )
    return warnings


def announce_erased_copies(names: Sequence[str]) -> str:
    """The message before an Erasure takes copies that the standby has kept."""
    return (
        f"to remove an erased key, Sluice is about to delete the standby's copy of {name_items('topic', names)}, which"
        " contains records that the primary has lost. These records then remain only in the archive's restore points"
        " from before the loss"
    )
