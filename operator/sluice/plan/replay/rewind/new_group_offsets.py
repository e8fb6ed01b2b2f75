"""A Rewind's plan: the new positions of a group, or the previous ones for its undo.

A Rewind that is planned here comes from `apply_direction`, so it moves both ways unless it has a direction.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from enum import Enum
from typing import Any, Final

from sluice.api.choices import OnExpired
from sluice.api.group_snapshots import GroupSnapshotAt, SnapshotAt
from sluice.api.replay_rewind import RESERVED_GROUPS, Edge, Rewind, RewindTopic
from sluice.manifests.names import content_hash
from sluice.plan.group.snapshot import OffsetMetadata, Positions, Snapshot
from sluice.plan.group.snapshot_choice import (
    Reference,
    describe_chosen_snapshot,
    explain_deleted_records,
    refuse_unknown_snapshot,
    requires_all_records,
)
from sluice.plan.group.start_positions import partitions_of
from sluice.plan.kafka_types import SHARE, GroupDescription, GroupMember, TopicDescription, TopicPartition
from sluice.plan.records.commit_metadata import carry_metadata
from sluice.plan.records.offset_at_time import DeletedRecords, TimeStart, list_deleted_records
from sluice.plan.replay.rewind import rewind_warnings
from sluice.plan.replay.rewind.active_clients import ActiveClients, describe_other_clients
from sluice.plan.streams_applications import is_repartition_of
from sluice.plan.text import describe_partitions, format_count, name_items
from sluice.plan.times import guess_time, to_utc
from sluice.plan.warnings.start_warnings import warn_of_deleted_start, warn_of_group_starts
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, sort_by_weight

MAX_COMMIT_BYTES: Final = 900_000
"""All positions are committed at once, which Kafka writes as one batch of its topic of offsets: 1 MiB by default."""
JUST_MADE: Final = timedelta(seconds=30)
_ENTRY_BYTES: Final = 80
"""Size of one committed offset in that batch, without the names of group and topic."""
Topics = Mapping[str, TopicDescription]


@dataclass(frozen=True)
class PartitionBounds:
    """Offsets of a partition: the first, the last stable, the high watermark, and the start of the requested time."""

    start: int
    stable: int
    latest: int
    at_time: TimeStart | None = None
    first_unread: int = 0
    """From the group's offset up to this one, the partition is known to have no record that consumers get."""


@dataclass(frozen=True)
class TargetOffset:
    """The approved offset of a partition. The group may skip the offsets from ``skip_from`` up to ``offset``."""

    offset: int
    skip_from: int


Targets = Mapping[TopicPartition, TargetOffset]


@dataclass(frozen=True, kw_only=True)
class RewindInput:
    """The observed group and topics for a Rewind's plan.

    ``bounds`` covers the partitions of `rewind_partitions` and `untouched_partitions`. ``archive`` has records at the
    goal that Kafka has deleted. ``has_changelogs`` shows that the group belongs to a Kafka Streams application.
    ``metadata`` is that of ``positions``. For an undo, ``snapshot`` is the Rewind's own. ``targets`` and
    ``targets_planned_at`` are those of a plan that was made in advance.
    """

    group: GroupDescription
    members: tuple[GroupMember, ...]
    positions: Positions
    topics: Topics
    bounds: Mapping[TopicPartition, PartitionBounds]
    snapshot: Snapshot | None = None
    archive: str | None = None
    has_changelogs: bool = False
    metadata: OffsetMetadata = field(default_factory=dict, kw_only=True)
    targets: Targets = field(default_factory=dict, kw_only=True)
    targets_planned_at: str = field(default="", kw_only=True)


@dataclass(frozen=True)
class PositionMove:
    """The move of a group's committed offset in one partition; ``before`` is None if the group had none."""

    place: TopicPartition
    before: int | None
    after: int

    @property
    def shift(self) -> int:
        """The number of offsets by which the group moves; negative if it moves back."""
        return 0 if self.before is None else self.after - self.before


@dataclass(frozen=True, kw_only=True)
class RewindPlan:
    """A Rewind's frozen plan. It also lists offsets that stay, so that a later change of them is detected."""

    group: str
    planned_at: datetime
    snapshot: str
    moves: tuple[PositionMove, ...]
    topic_ids: Mapping[str, str]
    warnings: tuple[ReplayWarning, ...] = ()
    skipped: int | None = None
    """The number of existing, unread offsets that the group will skip; None in plans of earlier releases."""
    metadata: OffsetMetadata = field(default_factory=dict)
    """The metadata to commit with the new offsets."""
    targets: Targets = field(default_factory=dict)
    """Empty unless the plan was made in advance, to be approved while the group has members."""
    targets_planned_at: str = ""
    """Hashed with the targets, so that no approval applies to a later plan or ReplayJob with the same targets."""

    @property
    def moved(self) -> tuple[PositionMove, ...]:
        """The moves that change an offset."""
        return tuple(move for move in self.moves if move.before != move.after)

    @property
    def backward(self) -> int:
        """The total number of offsets by which the group moves back."""
        return -sum(move.shift for move in self.moves if move.shift < 0)

    @property
    def forward(self) -> int:
        """The total number of offsets by which the group moves forward."""
        return sum(move.shift for move in self.moves if move.shift > 0)

    @property
    def hash(self) -> str:
        """The hash by which the plan is approved: that of its targets if it has any, and otherwise of its moves."""
        if not self.targets:
            return self.moves_hash
        return content_hash([self.group, self.list_targets(), dict(self.topic_ids), self.targets_planned_at])

    def has_warning(self, *codes: WarningCode) -> bool:
        """Whether the plan has a warning with one of these codes."""
        return any(warning.code in codes for warning in self.warnings)

    def list_targets(self) -> list[list[str | int]]:
        """The targets as they are hashed and stored: topic, partition, offset, and the start of the allowed skip."""
        return [
            [place.topic, place.partition, self.targets[place].offset, self.targets[place].skip_from]
            for place in sorted(self.targets)
        ]

    @property
    def moves_hash(self) -> str:
        """A hash of the group, the moves and the topic ids."""
        moves = [[move.place.topic, move.place.partition, move.before, move.after] for move in self.moves]
        return content_hash({"group": self.group, "moves": moves, "topics": dict(self.topic_ids)})


@dataclass(frozen=True)
class RewindPlanResult:
    """A Rewind's plan, or the reason to refuse the Rewind."""

    plan: RewindPlan | None
    refusal: str | None = None


class _End(Enum):
    """Reason for which a position goes to an end of its partition instead of its goal."""

    STARTS_LATER = "starts later"
    ENDS_BEFORE = "ends before"
    TOO_LATE = "no record so late"
    ALREADY_THERE = "ends before, and the group is there"


@dataclass
class _Notes:
    """Partitions whose new offset isn't exactly the requested one, by reason."""

    ends: dict[_End, list[TopicPartition]] = field(default_factory=lambda: defaultdict(list))
    stay: list[TopicPartition] = field(default_factory=list)
    """Partitions that ``onlyBack`` leaves alone, since the group is before the goal there."""
    passed: list[TopicPartition] = field(default_factory=list)
    """Partitions that ``onlyForward`` leaves alone, since the group is after the goal there."""
    approved: list[TopicPartition] = field(default_factory=list)
    """Partitions whose approved target is no longer the requested offset."""
    skipped: dict[str, int] = field(default_factory=lambda: defaultdict(int))
    """By topic: offsets that exist, and that the group won't read."""


def rewind_snapshot_name(job: str, plan: RewindPlan) -> str:
    """The name of the snapshot that a Rewind takes: the job's name, the plan's time, and the start of its hash."""
    return f"{job}-{plan.planned_at.astimezone(UTC):%Y%m%dt%H%M%Sz}-{plan.hash[:4]}"


def rewind_identity(rewind: Rewind) -> dict[str, Any]:
    """The settings that make two Rewinds the same; confirmations and the time to wait aren't among them.

    Neither is ``onlyForward``, which commands of earlier releases set depending on where the group was.
    """
    to = rewind.to
    if to.snapshot_at is not None:
        to = to.model_copy(update={"snapshot_at": SnapshotAt(time=to_utc(to.snapshot_at.time))})
    normalized = rewind.model_copy(
        update={
            "to": to if to.time is None else to.model_copy(update={"time": to_utc(to.time)}),
            "topics": sorted(
                (t.model_copy(update={"partitions": sorted(set(t.partitions))}) for t in rewind.topics),
                key=lambda t: t.topic,
            ),
        }
    )
    left_out = {"wait_for_inactive_seconds", "on_expired", "only_forward"}
    return normalized.model_dump(mode="json", by_alias=True, exclude_defaults=True, exclude=left_out)


def snapshot_reference(rewind: Rewind) -> Reference | None:
    """The snapshot that a Rewind goes to, as its spec refers to it."""
    at = rewind.to.snapshot_at
    return rewind.to.snapshot if at is None else GroupSnapshotAt(group=rewind.group, time=at.time, within=at.within)


def rewind_partitions(
    rewind: Rewind, positions: Positions, snapshot: Snapshot | None, topics: Topics
) -> list[TopicPartition]:
    """The existing partitions that a Rewind covers and in which the group, or its goal snapshot, has an offset."""
    has = snapshot.positions if snapshot is not None else positions
    return keep_meant(rewind, (place for place in has if partition_exists(place, topics)))


def untouched_partitions(
    rewind: Rewind, positions: Positions, snapshot: Snapshot | None, topics: Topics
) -> list[TopicPartition]:
    """The partitions that a Rewind covers, but in which there is no offset to move."""
    with_offset = set(positions)
    if snapshot is not None:
        with_offset.update(snapshot.positions)
    return keep_meant(rewind, (place for place in partitions_of(topics, topics) if place not in with_offset))


def planned_partitions(rewind: Rewind, observed: RewindInput) -> list[TopicPartition]:
    """The `rewind_partitions`, and those in which the group gets its first offset because it is to read all records.

    Without an offset, the group might skip those records. No later offset is committed in such a partition, because
    the group might have read the records before it.
    """
    known = rewind, observed.positions, observed.snapshot, observed.topics
    places = rewind_partitions(*known)
    if rewind.only_forward or (rewind.to.time is None and rewind.to.at is not Edge.EARLIEST):
        return places
    for place in untouched_partitions(*known):
        bounds = observed.bounds.get(place)
        if bounds is None or (observed.targets and place not in observed.targets):
            continue
        goal = observed.targets[place].offset if observed.targets else _find_goal(rewind, place, observed)[0]
        if goal is not None and goal <= bounds.start < bounds.stable:
            places.append(place)
    return sorted(places)


def find_deleted_records(rewind: Rewind, observed: RewindInput) -> dict[TopicPartition, DeletedRecords]:
    """The records from a Rewind's goal on that Kafka has deleted, or may have."""
    places = planned_partitions(rewind, observed)
    if rewind.to.time is not None:
        return list_deleted_records(_starts_at_time(observed, places))
    goals = {place: max(0, _find_goal(rewind, place, observed)[0] or 0) for place in places}
    missing = {place: range(goal, observed.bounds[place].start) for place, goal in goals.items()}
    return {place: DeletedRecords(offsets) for place, offsets in missing.items() if offsets}


def _starts_at_time(observed: RewindInput, places: Iterable[TopicPartition]) -> dict[TopicPartition, TimeStart]:
    return {place: start for place in places if (start := observed.bounds[place].at_time) is not None}


def keep_meant(rewind: Rewind, places: Iterable[TopicPartition]) -> list[TopicPartition]:
    """The partitions that a Rewind names; if it names none, all but those of Kafka Streams' internal topics."""
    named = {topic.topic: topic.partitions for topic in rewind.topics}
    if not named:
        return sorted(place for place in places if not is_repartition_of(rewind.group, place.topic))
    return sorted(p for p in places if p.topic in named and (not named[p.topic] or p.partition in named[p.topic]))


def explain_refused_rewind(rewind: Rewind, observed: RewindInput) -> str | None:
    """The reason to refuse a Rewind that no waiting would resolve, or None."""
    group = rewind.group
    # The CRD has this rule too, but the object may be older than the rule.
    if group.startswith(RESERVED_GROUPS):
        return f"group ids like {group} are reserved for Sluice: choose another group"
    if observed.group.protocol_type == SHARE:
        return f"{group} is a share group, which has no committed offsets to move: specify a consumer group"
    if why := _explain_missing_offsets(rewind, observed):
        return why
    snapshot = observed.snapshot
    places = rewind_partitions(rewind, observed.positions, snapshot, observed.topics)
    if why := _explain_wrong_topics(rewind, observed, places):
        return why
    if not places:
        return _explain_no_partitions(group, observed)
    if snapshot is not None and (why := _explain_outdated_snapshot(rewind, snapshot, observed, places)):
        return why
    if _measure_commit(group, places, observed) > MAX_COMMIT_BYTES:
        return (
            f"Kafka can't commit the offsets of {format_count(len(places), 'partition')} in one request: split the "
            "partitions among several Rewinds with spec.rewind.topics"
        )
    return None


def _explain_missing_offsets(rewind: Rewind, observed: RewindInput) -> str | None:
    """The refusal if the chosen snapshot, or else the group itself, has no committed offsets of this group."""
    group = rewind.group
    snapshot = observed.snapshot
    if snapshot is not None:
        if snapshot.group != group:
            return (
                f"snapshot {snapshot.name} belongs to group {snapshot.group}, not to {group}: choose another snapshot"
            )
        if not snapshot.positions:
            return (
                f"group {group} had no committed offsets when snapshot {snapshot.name} was taken: choose another "
                "snapshot"
            )
    elif rewind.to.snapshot is not None:
        return refuse_unknown_snapshot(rewind.to.snapshot).why
    elif not observed.positions:
        return (
            f"group {group} has no committed offsets, so there is nothing to move: check the group's name, or "
            "for a new group, set where it starts with spec.startPosition of a ConsumerGroup"
        )
    return None


def _explain_wrong_topics(rewind: Rewind, observed: RewindInput, places: Sequence[TopicPartition]) -> str | None:
    """The refusal for the first entry of ``spec.rewind.topics`` that doesn't exist, or has no offsets to move."""
    for entry in rewind.topics:
        description = observed.topics.get(entry.topic)
        if description is None:
            return _explain_missing_topic(entry.topic, observed)
        count = len(description.partitions)
        if missing := [number for number in entry.partitions if number >= count]:
            return (
                f"topic {entry.topic} has {format_count(count, 'partition')}, so there is no "
                f"partition {min(missing)}: choose a partition below {count}"
            )
        if all(place.topic != entry.topic for place in places):
            subject = f"snapshot {observed.snapshot.name}" if observed.snapshot else f"group {rewind.group}"
            return _explain_unread_topic(subject, entry, observed)
    return None


def _explain_unread_topic(subject: str, entry: RewindTopic, observed: RewindInput) -> str:
    """The refusal for a topic, or for its listed partitions, in which the group or its snapshot has no offset."""
    positions = observed.snapshot.positions if observed.snapshot else observed.positions
    in_topic = sorted(place for place in positions if place.topic == entry.topic)
    if in_topic:
        listed = describe_partitions([TopicPartition(entry.topic, number) for number in entry.partitions])
        return f"{subject} has no committed offsets in {listed}: choose from {describe_partitions(in_topic)}"
    return f"{subject} has no committed offsets in topic {entry.topic}: {_advise_topics(observed)}"


def _advise_topics(observed: RewindInput) -> str:
    positions = observed.snapshot.positions if observed.snapshot else observed.positions
    names = sorted({place.topic for place in positions if partition_exists(place, observed.topics)})
    return f"choose from {name_items('topic', names)}" if names else "check the topic's name"


def _explain_no_partitions(group: str, observed: RewindInput) -> str:
    """The refusal for a group that has committed offsets, of which the Rewind would move none."""
    positions = observed.snapshot.positions if observed.snapshot else observed.positions
    if any(partition_exists(place, observed.topics) for place in positions):
        return (
            f"group {group} has committed offsets only in internal topics of Kafka Streams: to move those offsets, "
            "list the topics in spec.rewind.topics"
        )
    return f"every topic in which group {group} has committed offsets was deleted, so there is nothing to move"


def _explain_missing_topic(name: str, observed: RewindInput) -> str:
    """Kafka and Sluice print a partition as ``orders-2``, which people then take for a topic."""
    topic, _, number = name.rpartition("-")
    if topic in observed.topics and number.isdigit():
        return (
            f"topic {name} doesn't exist: if you meant partition {number} of topic {topic}, set partitions in "
            f"spec.rewind.topics, or write {topic}:{number} in a command"
        )
    return f"topic {name} doesn't exist: {_advise_topics(observed)}"


def _measure_commit(group: str, places: Iterable[TopicPartition], observed: RewindInput) -> int:
    """The bytes of the commit of a Rewind or of its undo, at most."""
    saved = observed.snapshot.metadata if observed.snapshot is not None else {}
    size = 0
    for place in places:
        size += _ENTRY_BYTES + len(group) + len(place.topic)
        size += max(len(saved.get(place, "").encode()), len(observed.metadata.get(place, "").encode()))
    return size


def _choose_metadata(moves: Iterable[PositionMove], observed: RewindInput) -> OffsetMetadata:
    """The metadata for the offsets that change: the snapshot's, if there is one, and otherwise the group's."""
    after = {move.place: move.after for move in moves if move.before != move.after}
    if observed.snapshot is not None:
        return carry_metadata(observed.snapshot.metadata, observed.snapshot.positions, after)
    return carry_metadata(observed.metadata, observed.positions, after)


def _explain_outdated_snapshot(
    rewind: Rewind, snapshot: Snapshot, observed: RewindInput, places: Sequence[TopicPartition]
) -> str | None:
    """The reason why a snapshot's offsets no longer lead to the records that they led to, or None."""
    ids = _ids(observed.topics, places)
    if recreated := [name for name, id_ in ids.items() if snapshot.topic_ids.get(name, id_) != id_]:
        return (
            f"topic {recreated[0]} was deleted and created again, or restored from an archive, after snapshot "
            f"{snapshot.name} was taken, so the snapshot's offsets now refer to different records: rewind to a time, "
            "or list only the other topics in spec.rewind.topics"
        )
    fails_by_default = rewind.on_expired is None and requires_all_records(snapshot_reference(rewind) or "")
    # Deleted records cause a refusal only if onExpired is Fail, or if that is the default for this snapshot.
    if not fails_by_default and rewind.on_expired is not OnExpired.FAIL:
        return None
    # A group that hasn't moved in a partition gets no record of it again, whether or not the records are there.
    moved = [place for place in places if observed.positions.get(place) != snapshot.positions[place]]
    if rewind.only_forward:
        moved = [place for place in moved if observed.positions.get(place, -1) < snapshot.positions[place]]
    return explain_deleted_records(
        snapshot, {place: observed.bounds[place].start for place in moved}, "spec.rewind.onExpired"
    )


def plan_rewind(rewind: Rewind, job: str, observed: RewindInput, now: datetime) -> RewindPlanResult:
    """Plan the new committed offsets of a Rewind, or refuse it; ``job`` is the ReplayJob's name."""
    if (why := explain_refused_rewind(rewind, observed)) is not None:
        return RewindPlanResult(None, why)
    notes = _Notes()
    places = planned_partitions(rewind, observed)
    moves = [
        PositionMove(place, observed.positions.get(place), _choose_offset(rewind, place, observed, notes))
        for place in places
    ]
    now = now.replace(microsecond=0)
    warnings = []
    if observed.snapshot:
        if rewind.to.snapshot_at:
            warnings.append(describe_chosen_snapshot(observed.snapshot, rewind.to.snapshot_at.time))
        warnings += observed.snapshot.warn_of_metadata()
    warnings += _warn_of_start(rewind, observed, set(places) - set(notes.passed))
    warnings += _warn_of_ends(rewind, notes)
    warnings += _warn_of_untouched(rewind, observed, set(places))
    warnings += _warnings(rewind, observed, places)
    moves_back = any(move.shift < 0 for move in moves)
    # A group with members reads on, so it may be past the goal by the time that it is moved.
    if observed.has_changelogs and (moves_back or not (observed.group.empty or rewind.only_forward)):
        warnings.append(rewind_warnings.warn_of_streams_state())
    if notes.skipped:
        warnings.append(rewind_warnings.warn_of_skipped_records(dict(notes.skipped), also_moves_back=moves_back))
    ids = _ids(observed.topics, (move.place for move in moves))
    skipped = sum(notes.skipped.values())
    plan = RewindPlan(
        group=rewind.group,
        planned_at=now,
        snapshot="",
        moves=tuple(moves),
        topic_ids=ids,
        warnings=tuple(sort_by_weight(warnings)),
        skipped=skipped,
        metadata=_choose_metadata(moves, observed),
        targets=observed.targets,
        targets_planned_at=observed.targets_planned_at,
    )
    return RewindPlanResult(replace(plan, snapshot=rewind_snapshot_name(job, plan)))


def plan_undo(done: RewindPlan, observed: RewindInput, now: datetime) -> RewindPlan:
    """Plan moving a group back to the offsets that it had before the Rewind ``done``, from wherever it is now.

    No record is lost: the group had consumed everything before those offsets.
    """
    moves = []
    deleted = []
    without_offset = []
    out_of_range = []
    repeated = 0
    for move in done.moved:
        place = move.place
        if not _is_same_topic(place, done.topic_ids, observed.topics):
            deleted.append(place)
            continue
        if move.before is None:
            without_offset.append(place)
            continue
        bounds = observed.bounds[place]
        present = observed.positions.get(place)
        after = max(bounds.start, min(move.before, bounds.latest))
        moves.append(PositionMove(place, present, after))
        if after != move.before:
            out_of_range.append(place)
        if present is not None:
            # The group has read these records since the Rewind, and will read them again after the undo.
            repeated += max(0, present - max(after, move.after))
    warnings = observed.snapshot.warn_of_metadata() if observed.snapshot else []
    if deleted:
        warnings.append(rewind_warnings.warn_of_undo_in_deleted_topic(deleted))
    if without_offset:
        warnings.append(rewind_warnings.warn_of_undo_without_offset(without_offset))
    if out_of_range:
        warnings.append(rewind_warnings.warn_of_undo_to_nearest(out_of_range))
    if repeated:
        warnings.append(rewind_warnings.warn_of_undo_with_repeats(repeated))
    ids = _ids(observed.topics, (move.place for move in moves))
    return replace(
        done,
        planned_at=now.replace(microsecond=0),
        moves=tuple(moves),
        topic_ids=ids,
        warnings=tuple(sort_by_weight(warnings)),
        metadata=_choose_metadata(moves, observed),
        targets={},
    )


def is_plan_current(
    plan: RewindPlan,
    positions: Positions,
    bounds: Mapping[TopicPartition, PartitionBounds],
    topics: Topics,
    *,
    only_forward: bool = False,
) -> bool:
    """Whether a Rewind's plan is still valid: the group's offsets are unchanged, and the new offsets exist."""

    def is_valid(move: PositionMove) -> bool:
        if not _is_same_topic(move.place, plan.topic_ids, topics) or move.place not in bounds:
            return False
        if positions.get(move.place) != move.before or move.after < bounds[move.place].start:
            return False
        # With onlyForward, the group also keeps an offset that is beyond the end of a truncated partition.
        is_kept = only_forward and move.after == move.before
        return is_kept or move.after <= bounds[move.place].latest

    return all(map(is_valid, plan.moves))


def find_other_clients(
    plan: RewindPlan, positions: Positions, bounds: Mapping[TopicPartition, PartitionBounds], now: datetime
) -> ActiveClients | None:
    """The clients that have committed offsets for a group without members since a plan that was just made; or None."""

    def is_moved_by_client(move: PositionMove) -> bool:
        """Sluice itself commits a missing offset, and moves one whose record is deleted."""
        is_deleted = move.before is not None and move.place in bounds and move.before < bounds[move.place].start
        return move.before is not None and not is_deleted and positions.get(move.place) != move.before

    moved = sorted(move.place for move in plan.moves if is_moved_by_client(move))
    if not moved or now - plan.planned_at > JUST_MADE:
        return None
    return describe_other_clients(plan.group, moved)


def fits_direction(rewind: Rewind, plan: RewindPlan) -> bool:
    """Whether a stored plan agrees with the Rewind's direction.

    The ledger key doesn't determine the direction, so the plan may be that of an earlier object with another one, or
    of a release in which every Rewind moved both ways.
    """
    skips = plan.forward if plan.skipped is None else plan.skipped
    fits_forward = not skips if rewind.only_back else not plan.has_warning(WarningCode.NOT_REACHED)
    fits_back = not plan.backward if rewind.only_forward else not plan.has_warning(WarningCode.ALREADY_PAST)
    return fits_forward and fits_back


def has_passed_goal(rewind: Rewind, observed: RewindInput) -> bool:
    """Whether a Rewind with ``onlyForward`` to an offset has nothing left to move, however far the group reads on."""
    goal = rewind.to.offset
    if not rewind.only_forward or goal is None:
        return False
    places = rewind_partitions(rewind, observed.positions, observed.snapshot, observed.topics)
    return all(observed.positions[place] >= max(goal, observed.bounds[place].start) for place in places)


def _choose_offset(rewind: Rewind, place: TopicPartition, observed: RewindInput, notes: _Notes) -> int:
    """The group's new committed offset in one partition.

    The offset is the spec's goal, limited to the offsets that exist. A target that was approved in advance replaces the
    goal. ``onlyBack`` prevents a move forward, and ``onlyForward`` a move back. Skipped records, and each reason why
    the result differs from the goal, are added to ``notes``.
    """
    goal, highest = _find_goal(rewind, place, observed)
    first = observed.bounds[place].start
    before = observed.positions.get(place)
    requested = max(first, highest if goal is None else min(goal, highest))
    after = requested
    if place in observed.targets:
        after = max(first, observed.targets[place].offset)
    if before is not None:
        if after < before and rewind.only_forward:
            notes.passed.append(place)
            return before
        # The records before the start are deleted: nothing of them could be read any more.
        first_unread = max(before, first)
        if after > first_unread and rewind.only_back:
            if after > observed.bounds[place].first_unread:
                notes.stay.append(place)
            return first_unread
        if after > first_unread:  # also on the way to a snapshot: the group may have been put back to read them again
            notes.skipped[place.topic] += after - first_unread
    if after != requested:
        if after != before:
            notes.approved.append(place)
        return after
    miss = _classify_missed_goal(goal, before, after)
    if miss is not None:
        notes.ends[miss].append(place)
    return after


def _classify_missed_goal(goal: int | None, before: int | None, after: int) -> _End | None:
    """The reason to warn that the new offset ``after`` isn't the ``goal``; None if there is none."""
    if goal is None:
        return None if after == before else _End.TOO_LATE
    if goal > after:
        return _End.ALREADY_THERE if after == before else _End.ENDS_BEFORE
    # A later first offset means deleted records, which have their own warning.
    return _End.STARTS_LATER if goal < after == 0 else None


def _find_goal(rewind: Rewind, place: TopicPartition, observed: RewindInput) -> tuple[int | None, int]:
    """The requested offset, which may not exist, and the highest allowed one.

    The requested offset is None if no record is as late as the requested time.
    """
    to, bounds = rewind.to, observed.bounds[place]
    if to.at is not None:
        return bounds.start if to.at is Edge.EARLIEST else bounds.stable, bounds.stable
    if to.time is not None:
        return bounds.at_time.offset if bounds.at_time else None, bounds.stable
    if to.offset is not None:
        return to.offset, bounds.stable
    if to.shift is not None:
        return observed.positions[place] + to.shift, bounds.stable
    if observed.snapshot is not None:
        return observed.snapshot.positions[place], bounds.latest  # the group may return to any offset it had
    raise LookupError(f"snapshot {to.snapshot} isn't there: explain_refused_rewind refuses that")


def _warn_of_start(rewind: Rewind, observed: RewindInput, places: Set[TopicPartition]) -> Iterable[ReplayWarning]:
    if rewind.to.time is not None:
        yield from warn_of_group_starts(_starts_at_time(observed, sorted(places)), rewind.to.time, observed.archive)
        return
    deleted = {place: records for place, records in find_deleted_records(rewind, observed).items() if place in places}
    if deleted:
        first = min(records.offsets.start for records in deleted.values())
        yield warn_of_deleted_start(first, describe_partitions(list(deleted)), observed.archive)


def _warn_of_untouched(rewind: Rewind, observed: RewindInput, planned: Set[TopicPartition]) -> Iterable[ReplayWarning]:
    """Partitions that remain without an offset and have records for the group, or that the spec lists by number."""
    listed = {TopicPartition(topic.topic, number) for topic in rewind.topics for number in topic.partitions}
    untouched = sorted(
        set(untouched_partitions(rewind, observed.positions, observed.snapshot, observed.topics)) - planned
    )
    counts = {place: _count_from_goal(rewind, bounds) for place in untouched if (bounds := observed.bounds.get(place))}
    if places := [place for place in untouched if counts.get(place) or place in listed]:
        yield rewind_warnings.warn_of_missing_offsets(places, sum(counts.values()))


def _count_from_goal(rewind: Rewind, bounds: PartitionBounds) -> int:
    """The offsets from the goal on; all of the partition if the goal is neither a time nor an offset."""
    goal = rewind.to.offset or 0
    if bounds.at_time is not None:
        goal = bounds.stable if bounds.at_time.offset is None else bounds.at_time.offset
    return max(0, bounds.stable - max(bounds.start, goal))


def _warn_of_ends(rewind: Rewind, notes: _Notes) -> Iterable[ReplayWarning]:
    to = rewind.to
    if places := notes.ends.get(_End.STARTS_LATER):
        yield rewind_warnings.warn_of_offset_before_start(places, to.offset)
    if places := notes.ends.get(_End.ENDS_BEFORE):
        yield rewind_warnings.warn_of_offset_after_end(places, to.offset)
    if (places := notes.ends.get(_End.TOO_LATE)) and to.time is not None:
        yield rewind_warnings.warn_of_time_after_end(places, to.time)
    if places := notes.ends.get(_End.ALREADY_THERE):
        yield rewind_warnings.warn_of_group_at_end(places, to.offset)
    if notes.approved:
        yield rewind_warnings.warn_of_approved_target(notes.approved)
    if notes.stay:
        yield rewind_warnings.warn_of_only_back(notes.stay)
    if notes.passed:
        yield rewind_warnings.warn_of_only_forward(notes.passed)


def _warnings(rewind: Rewind, observed: RewindInput, places: Collection[TopicPartition]) -> Iterable[ReplayWarning]:
    """Warnings about a mistaken offset, open transactions, partitions that aren't moved and undetectable consumers.

    ``places`` are the partitions that the Rewind covers.
    """
    offset = rewind.to.offset
    if offset and (time := guess_time(offset)) and all(observed.bounds[place].latest < offset for place in places):
        yield rewind_warnings.warn_of_time_as_goal(offset, time)
    with_open_transaction = [place for place in places if observed.bounds[place].stable < observed.bounds[place].latest]
    if with_open_transaction and observed.snapshot is None:
        yield rewind_warnings.warn_of_stable_end(with_open_transaction)

    # A Rewind to a snapshot takes its partitions from the snapshot, and any other from the group's present offsets.
    covered = observed.snapshot.positions if observed.snapshot is not None else observed.positions
    deleted = sorted(place for place in {*observed.positions, *covered} if not partition_exists(place, observed.topics))
    if deleted and not rewind.topics:
        yield rewind_warnings.warn_of_deleted_partitions(deleted)
    existing = [place for place in observed.positions if partition_exists(place, observed.topics)]
    missing_from_snapshot = keep_meant(rewind, (place for place in existing if place not in covered))
    if missing_from_snapshot:
        yield rewind_warnings.warn_of_partitions_after_snapshot(missing_from_snapshot)

    if not observed.group.protocol_type:
        yield rewind_warnings.warn_of_undetectable_consumers()


def _ids(topics: Topics, places: Iterable[TopicPartition]) -> dict[str, str]:
    return {name: topics[name].id for name in sorted({place.topic for place in places})}


def partition_exists(place: TopicPartition, topics: Topics) -> bool:
    """Whether ``topics`` has the partition's topic, with enough partitions."""
    return place.topic in topics and place.partition < len(topics[place.topic].partitions)


def _is_same_topic(place: TopicPartition, ids: Mapping[str, str], topics: Topics) -> bool:
    return partition_exists(place, topics) and ids.get(place.topic) == topics[place.topic].id
