"""The rule that converts a time to an offset, for copies, Rewinds, start positions, searches and retention.

Kafka finds the first offset that is dated at or after a time. That may be a transaction marker, or a record that is
dated far ahead of its neighbours. Kafka passes over records without a timestamp, which may be of any age.

When in doubt, a reader starts earlier and a deletion stops earlier. So Sluice never moves a start past a record that is
dated at or after the time, however wrong its date looks. `sluice.kafka.offset_at_time` reads the records, and
`sluice.plan.warnings.start_warnings` has the warnings. Ends of ranges have their own rule, in
`replay/planning/range_end.py`.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from sluice.plan.topic_partition import TopicPartition

DISORDER_MS: Final = 3_600_000
"""Timestamps that go back by up to this much still count as in order."""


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

    def find_last(self, matches: Callable[[int], bool]) -> int | None:
        """The offset of the last record whose timestamp matches, or None."""
        records = zip(reversed(self.offsets), reversed(self.times_ms), strict=True)
        return next((offset for offset, ms in records if matches(ms)), None)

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


class TimeBounds(NamedTuple):
    """A partition's first offset, the offset that Kafka's lookup has found for a time, and the partition's end.

    ``found`` is the end if no record is dated that late.
    """

    first: int
    found: int
    end: int

    @classmethod
    def of(cls, first: int, found: int | None, end: int) -> TimeBounds:
        """The bounds with Kafka's answer, which may be None or outside the partition."""
        end = max(first, end)
        return cls(first, end if found is None else max(first, min(found, end)), end)

    def is_beginning_deleted(self, first_dated: int | None) -> bool:
        """Whether deleted records may be of the time or later: no older record is left that shows where it began.

        ``first_dated`` is the first offset with a timestamp. Compaction or undated records may put it after ``first``.
        """
        return self.first > 0 and self.found in (self.first, first_dated)


class DeletedRecords(NamedTuple):
    """The records that a reader asks for, and Kafka no longer has: those of ``offsets`` from ``since_ms`` on."""

    offsets: range
    since_ms: int = 0


class OlderRecords(NamedTuple):
    """Records far older than the time, which a group reads because they come after its start.

    Attributes:
        until: the offset from which the records have reached the time, by samples.
        start_ms: the timestamp of the record at the start; None if the start is an older record itself.
        on_time: the number of records before ``until`` that Sluice has seen dated at or after the time.
    """

    until: int
    start_ms: int | None
    on_time: int


@dataclass(frozen=True)
class TimeStart:
    """The offset at which a consumer group starts for a time. Unlike a copy, it reads every record after that offset.

    Attributes:
        offset: None if all records are older.
        deleted: set if deleted records may be of the time or later.
        has_undated: whether Sluice has seen records without a timestamp before the first record of the time.
    """

    offset: int | None
    deleted: DeletedRecords | None = None
    has_undated: bool = False
    older: OlderRecords | None = None


def list_deleted_records(starts: Mapping[TopicPartition, TimeStart]) -> dict[TopicPartition, DeletedRecords]:
    """The deleted records that a group may miss, by partition."""
    return {place: start.deleted for place, start in starts.items() if start.deleted is not None}
