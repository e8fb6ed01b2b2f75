"""Lag of a group: records and seconds per partition, and whether that meets an objective."""

import math
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from enum import Enum
from typing import TYPE_CHECKING, Final, NamedTuple

from sluice.api.base import ConditionType
from sluice.api.choices import StartFrom
from sluice.api.group_lag import LagExcess, LagLimit, LagReport, PartitionLag
from sluice.api.objects import ConsumerGroup, find_condition
from sluice.api.reasons import Reason
from sluice.plan.group.members import AssignedMember, Membership, shorten_name
from sluice.plan.released_messages import translate_lag_message
from sluice.plan.text import format_count
from sluice.plan.topic_partition import TopicPartition

if TYPE_CHECKING:
    from sluice.api.group import ConsumerGroupSpec, LagObjective

RECOVERY: Final = 0.9
"""Share of an objective below which lag counts as recovered, so that a group near it doesn't flap."""
SETTLING_SECONDS: Final = 120.0
"""Time after the operator's start in which a group that was within its objective may pass the records that were there
already. Sluice didn't see them arrive, and their timestamps may be much older."""
Offsets = Mapping[TopicPartition, int]
MOST_LISTED: Final = 500


@dataclass(frozen=True, slots=True)
class BatchTime:
    """A record batch: first and last offset, time of its first record (Unix ms), and whether it only marks a
    transaction's end (``control``), which no consumer ever sees."""

    first: int
    last: int
    timestamp_ms: int
    control: bool
    newest_ms: int | None = field(default=None, compare=False)
    """The latest time of its records, if that is known."""


class PartitionEnds(NamedTuple):
    """A partition's log start offset and log end offset."""

    start: int
    end: int


class UnknownLag(Enum):
    """A lasting reason that a lag isn't known, with its message."""

    COMMIT = (
        "the lag in {} is unknown, because the group has no committed offset there, and whether it reads the existing"
        " records depends on the consumers' auto.offset.reset. Many clients commit an offset only after a new record"
        " arrives"
    )
    TIMESTAMP = (
        "the age of the next record in {} is unknown, because the record has no timestamp and Sluice didn't see it"
        " arrive. Configure the producer to set timestamps, or set message.timestamp.type: LogAppendTime on the topic"
    )


class Lag(NamedTuple):
    """Lag of a partition.

    Attributes:
        records: offsets from the next record that can be read to the end; None if that isn't known.
        seconds: age of that record; None if that isn't known.
        in_range: whether the committed offset is between the partition's start and end.
        doubt: seconds by which the age may be too high, where it comes from the records around.
        missing: the reason that records or age aren't known, unless it will pass by itself.
        blocked: whether the group waits for an open transaction, which begins at that record or before it.
    """

    records: int | None
    seconds: float | None
    in_range: bool = True
    doubt: float = 0.0
    missing: UnknownLag | None = None
    blocked: bool = False


UNKNOWN: Final = Lag(None, None)
_UNCOMMITTED: Final = Lag(None, None, missing=UnknownLag.COMMIT)
Lags = Mapping[TopicPartition, Lag]


@dataclass(frozen=True, slots=True)
class LagVerdict:
    """Whether a group meets its lag objective (None: unknown), with a reason and message that rarely change.

    ``excesses``: the limits that the group exceeds, or hasn't yet recovered from.
    """

    within: bool | None
    reason: Reason
    message: str
    excesses: tuple[LagExcess, ...] = ()

    @property
    def above(self) -> bool:
        """Whether the lag is above a limit now, and not only too near to it to count as recovered."""
        return any(excess.above for excess in self.excesses)


_WITHIN: Final = LagVerdict(True, Reason.WITHIN_OBJECTIVE, "the group is within its lag objective")


def unknown_since(group: ConsumerGroup) -> datetime | None:
    """The time since which the group's status says that its lag isn't known; None if it doesn't say so."""
    last = find_condition(group, ConditionType.LAG_WITHIN_OBJECTIVE)
    return datetime.fromisoformat(last.last_transition_time) if last is not None and last.status == "Unknown" else None


def assess_group_lag(
    group: ConsumerGroup, lags: Lags, topics: Container[str], watched: float = math.inf
) -> LagVerdict | None:
    """Decide whether the group meets its lag objective, given its previous condition; None if it has no objective.

    ``topics``: the topics that exist. ``watched``: seconds for which this operator has seen records arrive.
    """
    objective = group.spec.lag_objective
    if objective is None or (objective.max_records is None and objective.max_seconds is None):
        return None
    if missing := [name for name in group.spec.topics if name not in topics]:
        lags = {**lags, **{TopicPartition(name, 0): UNKNOWN for name in missing}}
    previous = find_condition(group, ConditionType.LAG_WITHIN_OBJECTIVE)
    # After the operator's start, a group that was within its objective gets the benefit of the doubt: the part of
    # a record's age from before the operator watched counts as uncertain. See `SETTLING_SECONDS`.
    if watched < SETTLING_SECONDS and previous is not None and previous.status == "True":
        lags = {at: lag._replace(doubt=max(lag.doubt, (lag.seconds or 0.0) - watched)) for at, lag in lags.items()}
    if previous is None or previous.status != "False":
        return assess_lag(objective, lags)
    # A group that exceeded its objective has to get clearly below the same limits to count as recovered.
    return assess_lag(objective, lags, group.status.lag_excesses or translate_lag_message(previous.message))


def assess_lag(objective: LagObjective, lags: Lags, before: Sequence[LagExcess] = ()) -> LagVerdict:
    """Compare lag with an objective: total records, seconds of the worst partition.

    An *excess* records a limit that the lag exceeds, and ``before`` are those of the previous verdict. The lag has to
    get clearly below such a limit to recover. Each excess stays as it is until the lag has doubled or halved, or
    another partition is twice as far behind.
    """
    excesses = []
    if objective.max_records is not None and (excess := _find_excess_records(objective.max_records, lags, before)):
        excesses.append(excess)
    if objective.max_seconds is not None and (excess := _find_excess_age(objective.max_seconds, lags, before)):
        excesses.append(excess)
    if not excesses:
        return _assess_without_excess(objective, lags)
    message = "; ".join(map(_describe_excess, excesses))
    furthest_behind = max(lags, key=lambda place: (lags[place].seconds or 0.0, lags[place].records or 0))
    if lags[furthest_behind].blocked:
        message += f"; the group is waiting for a producer's open transaction in topic {furthest_behind.topic}"
    return LagVerdict(False, Reason.LAGGING, message, tuple(excesses))


def _assess_without_excess(objective: LagObjective, lags: Lags) -> LagVerdict:
    """The verdict if the known lag exceeds no limit: the objective is met, unless a partition's lag is in doubt."""
    doubtful = [place for place, lag in lags.items() if lag.records is None or lag.seconds is None or not lag.in_range]
    if out_of_range := sorted({place.topic for place in doubtful if not lags[place].in_range}):
        return LagVerdict(None, Reason.POSITION_OUT_OF_RANGE, describe_out_of_range(out_of_range))
    for place in sorted(doubtful, key=lambda place: (lags[place].missing is not None, place)):
        if why := _explain_unknown_lag(objective, place, lags[place]):
            return LagVerdict(None, Reason.LAG_UNKNOWN, why)
    return _WITHIN


def _explain_unknown_lag(objective: LagObjective, place: TopicPartition, lag: Lag) -> str | None:
    """The reason that a partition's lag can't be compared with the objective; None if enough of it is known.

    ``lag.missing`` is a lasting cause, whose value is the template of its message.
    """
    needs_records = objective.max_records is not None
    needs_seconds = objective.max_seconds is not None
    if lag.missing is not None and (lag.records is None or needs_seconds):
        return lag.missing.value.format(place)
    if lag.records is None and (needs_records or lag.seconds is None):
        return f"the lag in {place} is unknown, because the partition doesn't exist or has no reachable leader"
    if lag.seconds is None and needs_seconds:
        return (
            f"the age of the next record in {place} isn't known yet. If this persists, grant Sluice's Kafka user"
            " the Read ACL on the topic"
        )
    return None


def _find_excess_records(limit: int, lags: Lags, before: Sequence[LagExcess]) -> LagExcess | None:
    total = sum([lag.records or 0 for lag in lags.values()])
    if total <= limit * RECOVERY:
        return None
    by_place = {place: lag.records or 0 for place, lag in lags.items()}
    return _update_excess(LagLimit.RECORDS, limit, total, by_place, before, above=total > limit)


def _find_excess_age(limit: int, lags: Lags, before: Sequence[LagExcess]) -> LagExcess | None:
    """The excess of ``maxSeconds``. An uncertain age counts with its lower bound."""
    least = max([(lag.seconds or 0.0) - lag.doubt for lag in lags.values()], default=0.0)
    if least <= limit * RECOVERY:
        return None
    by_place = {place: lag.seconds or 0.0 for place, lag in lags.items()}
    return _update_excess(LagLimit.SECONDS, limit, max(by_place.values()), by_place, before, above=least > limit)


def _update_excess(
    limit: LagLimit,
    limit_value: int,
    lag: float,
    by_place: Mapping[TopicPartition, float],
    before: Sequence[LagExcess],
    *,
    above: bool,
) -> LagExcess | None:
    """The status entry for a lag that is above a limit, or hasn't yet fallen clearly below it; otherwise None.

    To avoid status writes, the entry from ``before`` is kept while its lag is right within a factor of two, and its
    partition has at least half the lag of the worst partition.
    """
    previous = next((old for old in before if old.limit is limit and old.limit_value == limit_value), None)
    if previous is None and not above:
        return None
    worst = max(sorted(by_place), key=by_place.__getitem__)
    if previous is not None and previous.above == above:
        is_lag_alike = previous.lag / 2 <= lag <= previous.lag * 2
        in_named_partition = by_place.get(TopicPartition(previous.topic, previous.partition), 0.0)
        if is_lag_alike and 2 * in_named_partition >= by_place[worst]:
            return previous
    return LagExcess(
        limit=limit,
        limit_value=limit_value,
        above=above,
        lag=math.ceil(lag),
        topic=worst.topic,
        partition=worst.partition,
        partition_lag=math.ceil(by_place[worst]),
    )


def _describe_excess(excess: LagExcess) -> str:
    place = TopicPartition(excess.topic, excess.partition)
    if excess.limit is LagLimit.RECORDS:
        waiting = format_count(excess.lag, "offset", "are")
        extent = f"about {waiting} not consumed, {excess.partition_lag:,} of them in {place}"
    else:
        extent = f"the next record is about {format_count(excess.lag, 'second')} old in {place}"
    state = "above" if excess.above else "still near"
    return f"lag is {state} lagObjective.{excess.limit} ({excess.limit_value:,}): {extent}"


def describe_out_of_range(topics: Sequence[str]) -> str:
    """The explanation for committed offsets that are out of range in these topics."""
    return (
        f"the group's committed offsets are out of range in topic {' and topic '.join(topics)}. Either the topic was"
        " deleted and created again, or records were deleted before the group consumed them. The consumers'"
        " auto.offset.reset determines where they continue, unless you stop them and set the group's offsets"
    )


def count_uncommitted(
    spec: ConsumerGroupSpec,
    measured: Lags,
    committed: Offsets,
    assigned_at: Offsets,
    ends: Mapping[TopicPartition, PartitionEnds],
    membership: Membership | None,
) -> tuple[Lags, Offsets]:
    """Correct a group's lag in partitions without a committed offset. Also return the next value of ``assigned_at``.

    The consumer of such a partition may be anywhere, depending on its ``auto.offset.reset``. Only one thing is certain:
    a member has to read what arrives while the partition is assigned to it. So only those records count as lag.

    Args:
        measured: the lag from ``committed``, else from ``assigned_at``, else from the first record.
        assigned_at: for partitions without a committed offset, their end when a member was first seen to have them.
    """
    start = spec.start_position.from_
    # Sluice sets the reset of a share group itself.
    is_start_known = spec.is_share and start in (StartFrom.EARLIEST, StartFrom.TIME)
    if is_start_known or measured.keys() <= committed.keys():
        return measured, {}
    uncommitted = measured.keys() - committed.keys()
    with_member = _find_attended(uncommitted, membership)
    lags = dict(measured)
    # A partition whose ends are unknown in this scan keeps its entry.
    next_assigned_at = {
        place: assigned_at[place] for place in uncommitted if place in assigned_at and place not in ends
    }
    for place in uncommitted & ends.keys():
        first, end = ends[place]
        has_member = place in with_member
        counted_from = assigned_at.get(place)
        lag = measured[place]
        # Start counting at the end if no member reads the partition, it was just assigned, or its log has shrunk.
        if not has_member or counted_from is None or counted_from > end:
            counted_from = end
            lag = Lag(0, 0.0)
        if has_member:
            next_assigned_at[place] = counted_from
        # A lag of zero is certain only if there are no earlier records, or if the group is meant to skip those.
        is_known = lag.records or counted_from <= first or (has_member and start is StartFrom.LATEST)
        lags[place] = lag._replace(in_range=True) if is_known else _UNCOMMITTED
    return lags, next_assigned_at


def _find_attended(partitions: set[TopicPartition], membership: Membership | None) -> set[TopicPartition]:
    """The ``partitions`` that a member reads. If the group has members but no known assignment, these are all."""
    if membership is None or membership.empty:
        return set()
    if membership.state != "Stable":
        return partitions
    assigned = {place for member in membership.members for place in member.partitions}
    return partitions & assigned if assigned else partitions


def lag_report(
    request: str,
    now: datetime,
    lags: Mapping[TopicPartition, Lag],
    committed: Mapping[TopicPartition, int],
    ends: Mapping[TopicPartition, PartitionEnds],
    members: Iterable[AssignedMember],
) -> LagReport:
    """Build a group's lag report by partition. Of too many, it lists unknown ones and those furthest behind."""
    clients = {place: shorten_name(member.client_id) for member in members for place in member.partitions}
    partitions = []
    for place in sorted(_choose_listed_partitions(lags)):
        lag = lags[place]
        partitions.append(
            PartitionLag(
                topic=place.topic,
                partition=place.partition,
                committed=committed.get(place),
                end=ends[place].end if place in ends else None,
                records=lag.records,
                seconds=None if lag.seconds is None else round(lag.seconds),
                client_id=clients.get(place),
            )
        )
    counts = [lag.records for lag in lags.values() if lag.records is not None]
    return LagReport(
        request=request,
        time=now.replace(microsecond=0),
        count=len(lags),
        records=sum(counts) if len(counts) == len(lags) else None,
        deleted=count_deleted({place: committed[place] for place in lags.keys() & committed.keys()}, ends),
        partitions=partitions,
    )


def count_deleted(positions: Offsets, ends: Mapping[TopicPartition, PartitionEnds]) -> int | None:
    """The unread offsets that were deleted, if any. A single one in a partition may have been a transaction marker."""
    gaps = [ends[place].start - offset for place, offset in positions.items() if place in ends]
    return sum(gap for gap in gaps if gap > 1) or None


def _choose_listed_partitions(lags: Mapping[TopicPartition, Lag]) -> list[TopicPartition]:
    """Up to `MOST_LISTED` partitions, taken in turns from those with the oldest and those with the most records."""
    # A partition whose age is unknown counts as the oldest.
    oldest_first = sorted(lags, key=lambda place: (lags[place].seconds is not None, -(lags[place].seconds or 0)))
    fullest_first = sorted(lags, key=lambda place: -(lags[place].records or 0))
    in_turns = [place for pair in zip(oldest_first, fullest_first, strict=True) for place in pair]
    return list(dict.fromkeys(in_turns))[:MOST_LISTED]
