"""Timestamps of a partition's records: where to take samples of them, and the offset at which a time begins.

Kafka finds the first offset with a timestamp at or after a time. That may be a transaction marker, dated when the
transaction ended, or a single record dated ahead, long before the others are that late.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from statistics import median_low
from typing import Final, NamedTuple

DISORDER_MS: Final = 3_600_000
"""Timestamps that go back by up to this much still count as in order."""
FOLLOWING: Final = 10
"""Number of later records that are compared with a record, to tell whether it is dated ahead."""


def is_dated(time_ms: int) -> bool:
    """Whether this is a real timestamp. A record without one has -1, and may be of any age."""
    return time_ms >= 0


def is_undated(time_ms: int) -> bool:
    """Whether this is what Kafka has in place of a missing timestamp."""
    return time_ms < 0


@dataclass(frozen=True)
class RecordTimes:
    """The offsets and timestamps of consecutive records in ``[start, end)`` of a partition, without control records.

    ``complete``: no record in that range is missing.
    """

    start: int
    end: int
    offsets: Sequence[int] = ()
    times_ms: Sequence[int] = ()
    complete: bool = True

    def older_than(self, than_ms: int) -> list[tuple[int, int]]:
        """Offset and timestamp of each record with a timestamp before ``than_ms``."""
        if not self.times_ms or min(self.times_ms) >= than_ms:
            return []
        return [record for record in zip(self.offsets, self.times_ms, strict=True) if record[1] < than_ms]

    def concat(self, following: RecordTimes) -> RecordTimes:
        """Append the range that begins where this one ends."""
        return RecordTimes(
            self.start,
            following.end,
            [*self.offsets, *following.offsets],
            [*self.times_ms, *following.times_ms],
            self.complete and following.complete,
        )

    def since(self, since_ms: int) -> Iterator[tuple[int, int]]:
        """Offset and timestamp of each record with a timestamp at or after ``since_ms``."""
        return (record for record in zip(self.offsets, self.times_ms, strict=True) if record[1] >= since_ms)

    def find_first(self, matches: Callable[[int], bool]) -> int | None:
        """The offset of the first record whose timestamp matches, or None."""
        return next((offset for offset, ms in zip(self.offsets, self.times_ms, strict=True) if matches(ms)), None)

    def before(self, offset: int) -> RecordTimes:
        """The records before an offset."""
        count = bisect_left(self.offsets, offset)
        return replace(self, end=min(self.end, offset), offsets=self.offsets[:count], times_ms=self.times_ms[:count])


def sample_offsets(start: int, end: int, count: int) -> list[int]:
    """At most ``count`` offsets in ``[start, end)``: half at growing distances, half spread evenly, and the last."""
    length, half = end - start, count // 2
    growing = (length >> step for step in range(half, 0, -1))
    even = (length * step // (count - half) for step in range(1, count - half + 1))
    return sorted({start + min(distance, length - 1) for distance in (*growing, *even)}) if length > 0 else []


class DeletionLimit(NamedTuple):
    """The offset before which records may be deleted for their age, and whether undated records are the reason."""

    offset: int
    is_undated: bool = False


def limit_deletion(offsets: range, first: RecordTimes | None, last: RecordTimes | None) -> DeletionLimit:
    """Stop a deletion of ``offsets`` before records without a timestamp, and before records that couldn't be read.

    ``first`` are the records from the range's start on, and ``last`` those of its last offset. Reading all records in
    between would mean consuming the whole topic. They count as old if these two samples are.
    """
    if first is None:
        return DeletionLimit(offsets.start)
    if (undated := first.before(offsets.stop).find_first(is_undated)) is not None:
        return DeletionLimit(undated, is_undated=True)
    if first.end >= offsets.stop:
        return DeletionLimit(offsets.stop)
    if last is None:
        return DeletionLimit(first.end)
    if last.before(offsets.stop).find_first(is_undated) is not None:
        return DeletionLimit(first.end, is_undated=True)
    return DeletionLimit(offsets.stop)


@dataclass(frozen=True)
class TimeStart:
    """The offset at which to start reading a partition for a timestamp.

    Attributes:
        offset: the first record at or after the timestamp; None if there is none.
        passed: offset and timestamp of a record before it that is dated ahead of those around it.
        unordered: whether late and early records lie mixed. Then ``offset`` is Kafka's answer, before all late ones.
    """

    offset: int | None
    passed: tuple[int, int] | None = None
    unordered: bool = False


def find_time_start(stretch: RecordTimes, since_ms: int, end: int) -> TimeStart | None:
    """Find the first record at or after ``since_ms``, skipping outliers dated ahead; None if more must be read.

    ``end`` is the partition's end offset: a complete ``stretch`` that reaches it always gives an answer.
    """
    passed = None
    for index, (offset, time_ms) in enumerate(zip(stretch.offsets, stretch.times_ms, strict=True)):
        if time_ms < since_ms:
            continue
        following = stretch.times_ms[index + 1 : index + 1 + FOLLOWING]
        if 2 * sum(after >= since_ms - DISORDER_MS for after in following) >= len(following):
            return TimeStart(offset, passed)
        passed = passed or (offset, time_ms)
    return TimeStart(None, passed) if stretch.complete and stretch.end >= end else None


def has_reached_time(stretch: RecordTimes, since_ms: int) -> bool:
    """Whether most of these records have a timestamp at or after ``since_ms``."""
    return bool(stretch.times_ms) and median_low(stretch.times_ms) >= since_ms


def verify_time_start(found: int, start: TimeStart, since_ms: int, samples: Sequence[RecordTimes]) -> TimeStart:
    """Return ``start``, or Kafka's answer (``found``) if ``samples`` between them reach ``since_ms`` too."""
    mixed = any(has_reached_time(sample, since_ms) for sample in samples)
    return TimeStart(found, unordered=True) if mixed else start
