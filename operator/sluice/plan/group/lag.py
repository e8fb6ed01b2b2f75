"""Lag of a group: records and seconds per partition, and whether that meets an objective."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from sluice.api.group import LagObjective
from sluice.api.reasons import Reason
from sluice.plan.kafka_types import TopicPartition

RECOVERY: Final = 0.9
"""Share of an objective below which lag counts as recovered, so that a group near it doesn't flap."""


@dataclass(frozen=True, slots=True)
class BatchTime:
    """A record batch: first and last offset, time of its first record (Unix ms), and whether it only marks a
    transaction's end (``control``), which no consumer ever sees."""

    first: int
    last: int
    timestamp_ms: int
    control: bool

    def covers(self, offset: int) -> bool:
        """Whether ``offset`` lies in the batch."""
        return self.first <= offset <= self.last


class Ends(NamedTuple):
    """First offset that a partition still has, and the one after its last record."""

    start: int
    end: int


@dataclass(frozen=True, slots=True)
class Lag:
    """Lag of a partition.

    Attributes:
        records: records not consumed; None if that isn't known.
        seconds: age of the oldest of them; None if that isn't known.
        in_range: whether the group stands somewhere in what the partition has.
    """

    records: int | None
    seconds: float | None
    in_range: bool = True


UNKNOWN: Final = Lag(None, None)


def lag_of(position: int | None, ends: Ends, batch: BatchTime | None, now_ms: float) -> Lag:
    """Lag at ``position`` (at the start, where nothing was committed), given the first batch there with records.

    The age is that of the batch's first record, so it is exact to the time that a producer took to fill the batch. A
    batch that was passed since it was looked up tells how old the next record is at most.
    """
    if position is not None and position > ends.end:
        return Lag(None, None, in_range=False)
    in_range = position is None or position >= ends.start
    stands = max(ends.start, position or 0)
    if batch is not None and batch.last >= stands:
        stands = batch.last + 1 if batch.control else max(stands, batch.first)
    records = max(0, ends.end - stands)
    if records == 0:
        return Lag(0, 0.0, in_range)
    if batch is None or batch.control:
        return Lag(records, None, in_range)
    return Lag(records, max(0.0, (now_ms - batch.timestamp_ms) / 1000), in_range)


@dataclass(frozen=True, slots=True)
class Verdict:
    """Whether a group keeps its objective (None: that isn't known), and a sentence that stays as long as that does."""

    within: bool | None
    reason: Reason
    message: str


def judge(
    objective: LagObjective, lags: Mapping[TopicPartition, Lag], *, was_within: bool | None, before: str = ""
) -> Verdict:
    """Compare lag with an objective: total records, seconds of the worst partition. Recovery needs a margin.

    ``before`` is the former verdict's message: it stays until a number in it has doubled or halved.
    """
    margin = RECOVERY if was_within is False else 1.0
    limits = []
    missed = unknown = False
    if objective.max_records is not None:
        limits.append(f"{objective.max_records} record{'' if objective.max_records == 1 else 's'}")
        missed |= sum(lag.records or 0 for lag in lags.values()) > objective.max_records * margin
        unknown |= any(lag.records is None for lag in lags.values())
    if objective.max_seconds is not None:
        limits.append(f"{objective.max_seconds} second{'' if objective.max_seconds == 1 else 's'}")
        missed |= any((lag.seconds or 0.0) > objective.max_seconds * margin for lag in lags.values())
        unknown |= any(lag.seconds is None for lag in lags.values())
    if missed:
        missing = f"the group is further behind than {' or '.join(limits)}: "
        same = before.startswith(missing) and _still_tells(before.removeprefix(missing), objective, lags)
        return Verdict(False, Reason.LAGGING, before if same else f"{missing}{_extent(lags)}")
    if strays := sorted({place.topic for place, lag in lags.items() if not lag.in_range}):
        return Verdict(None, Reason.POSITION_OUT_OF_RANGE, astray(strays))
    if unknown:
        return Verdict(
            None,
            Reason.LAG_UNKNOWN,
            "the group's lag isn't known in every partition: some don't exist, have no leader that answers, "
            "or the age of their next record hasn't been read yet",
        )
    return Verdict(True, Reason.WITHIN_OBJECTIVE, "the group is within its lag objective")


def _extent(lags: Mapping[TopicPartition, Lag]) -> str:
    """A group's lag and its worst partitions, in words."""
    records, most, seconds, oldest = _worst(lags)
    message = f"about {records} records are not consumed yet"
    if len(lags) > 1:
        message += f", most of them in {most} ({lags[most].records or 0})"
    return message + (f"; the next one in {oldest} is about {round(seconds)} seconds old" if seconds else "")


def _worst(lags: Mapping[TopicPartition, Lag]) -> tuple[int, TopicPartition, float, TopicPartition]:
    """Records in all partitions, where most of them are, the greatest age, and where that is."""
    most = max(sorted(lags), key=lambda place: lags[place].records or 0)
    oldest = max(sorted(lags), key=lambda place: lags[place].seconds or 0.0)
    return sum(lag.records or 0 for lag in lags.values()), most, lags[oldest].seconds or 0.0, oldest


def _still_tells(extent: str, objective: LagObjective, lags: Mapping[TopicPartition, Lag]) -> bool:
    """Whether no number has doubled or halved since; what is within the objective counts as its limit."""
    records, _, seconds, _ = _worst(lags)
    for pattern, now, limit in (
        (r"about (\d+) records", records, objective.max_records),
        (r"about (\d+) seconds", seconds, objective.max_seconds),
    ):
        match = re.search(pattern, extent)
        then = float(match[1]) if match else 0.0
        low, high = sorted((max(then, limit or 1.0), max(now, limit or 1.0)))
        if limit is not None and high > 2 * low:
            return False
    return True


def astray(topics: Sequence[str]) -> str:
    """The explanation for committed offsets that are out of range in these topics."""
    return (
        f"committed offsets don't match the records of topic {' and topic '.join(topics)}: it was deleted "
        "and created again, or records were deleted before the group consumed them. The clients' "
        "auto.offset.reset decides where they continue there, unless you set the group's offsets while "
        "it is stopped"
    )
