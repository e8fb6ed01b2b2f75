"""The search for the oldest waiting dead letter, which may not be the first: dead letters can keep their timestamps."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final

from sluice.plan.group.lag import BatchTime, PartitionEnds
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges, RangesByPartition
from sluice.plan.records.offset_at_time import RecordTimes, is_dated

MOST_SEARCHED: Final = 10_000
"""Waiting offsets of a partition that are searched. Dead letters behind so many others are hardly ever older."""
MOST_PARTITIONS: Final = 10
"""Partitions of a topic that are read at once."""


@dataclass(frozen=True, kw_only=True)
class OldestSearch:
    """The lowest timestamp from the first waiting offset of a partition (``start``) up to ``position``.

    ``is_complete``: no record before ``position`` was passed over. The records in ``gaps`` don't wait, and don't count.
    ``has_records``: a waiting record was found, with or without a timestamp.
    """

    start: int
    position: int
    oldest_ms: int | None = None
    is_complete: bool = True
    gaps: OffsetRanges = NO_OFFSETS
    has_records: bool = False

    @property
    def searched(self) -> int:
        """The number of waiting offsets that were read."""
        return self.position - self.start - self.gaps.within(self.start, self.position).count

    def add(self, times: RecordTimes | None, end: int) -> OldestSearch:
        """The search after a read at its position. An unreadable offset is passed, so that the search ends."""
        if times is None:
            return replace(self, position=min(self.gaps.skip(self.position + 1), end), is_complete=False)
        waiting = [
            time
            for offset, time in zip(times.offsets, times.times_ms, strict=True)
            if offset < end and offset not in self.gaps
        ]
        dated = [time for time in waiting if is_dated(time)]
        if self.oldest_ms is not None:
            dated.append(self.oldest_ms)
        position = min(self.gaps.skip(times.end), end)
        is_complete = self.is_complete and times.complete
        has_records = self.has_records or bool(waiting)
        oldest_ms = min(dated, default=None)
        return replace(self, position=position, oldest_ms=oldest_ms, is_complete=is_complete, has_records=has_records)

    def date_batch(self, first: BatchTime | None) -> BatchTime | None:
        """The first waiting batch with the lowest timestamp. Its own may be of a record that no longer waits.

        If only transaction markers lie between the gaps, the result is one marker that spans all searched offsets.
        """
        if first is not None and self._has_only_markers_around(first):
            return replace(first, last=self.position - 1, control=True)
        if first is None or self.oldest_ms is None or not is_dated(first.timestamp_ms):
            return first
        return replace(first, timestamp_ms=self.oldest_ms)

    def _has_only_markers_around(self, first: BatchTime) -> bool:
        is_searched = self.is_complete and self.position > first.last
        return is_searched and not self.has_records and first.first in self.gaps


Searches = Mapping[int, OldestSearch]


def resume_searches(
    searches: Searches, waiting: Mapping[int, PartitionEnds], gaps: RangesByPartition
) -> dict[int, OldestSearch]:
    """A search for each partition in which dead letters wait. It starts again if some of them no longer wait."""
    resumed = {}
    for number, (start, end) in waiting.items():
        search = searches.get(number)
        own_gaps = gaps.get(number, NO_OFFSETS)
        if search is not None and (search.start, search.gaps) == (start, own_gaps) and search.position <= end:
            resumed[number] = search
        elif start < end:
            resumed[number] = OldestSearch(start=start, position=start, gaps=own_gaps)
    return resumed


def choose_partitions(searches: Searches, waiting: Mapping[int, PartitionEnds]) -> list[int]:
    """The partitions to read next: those of which the least was searched."""
    unfinished = [
        number
        for number, search in searches.items()
        if search.position < waiting[number].end and search.searched < MOST_SEARCHED
    ]
    unfinished.sort(key=lambda number: searches[number].searched)
    return unfinished[:MOST_PARTITIONS]


def has_searched_all(searches: Searches, waiting: Mapping[int, PartitionEnds]) -> bool:
    """Whether the timestamp of every waiting dead letter was read."""
    return all(search.is_complete and search.position >= waiting[number].end for number, search in searches.items())
