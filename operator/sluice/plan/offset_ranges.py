"""Sets of offsets in one partition, stored as ranges, so that their size doesn't depend on the number of offsets."""

import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import lru_cache
from operator import itemgetter
from typing import Final

MOST_RANGES: Final = 10_000
"""Ranges of a whole topic that a plan, a ledger entry or a status stores. Kafka and etcd accept about 1 MiB of each."""
_RANGE: Final = re.compile(r"([0-9]{1,19})(?:-([0-9]{1,19}))?")


@dataclass(frozen=True, slots=True)
class OffsetRanges:
    """A set of offsets. Build it with `of`, `between` or `parse`.

    ``ranges`` are pairs of a first offset and an exclusive end. They ascend, and are neither empty nor adjacent.
    """

    ranges: tuple[tuple[int, int], ...] = ()

    @classmethod
    def of(cls, ranges: Iterable[tuple[int, int]]) -> OffsetRanges:
        """The offsets of these pairs of a first offset and an exclusive end, which may overlap and be in any order."""
        merged: list[tuple[int, int]] = []
        for start, end in sorted(ranges):
            if start >= end:
                continue
            if merged and start <= merged[-1][1]:
                previous_start, previous_end = merged[-1]
                merged[-1] = (previous_start, max(previous_end, end))
            else:
                merged.append((start, end))
        return cls(tuple(merged))

    @classmethod
    def between(cls, start: int, end: int) -> OffsetRanges:
        """The offsets from ``start`` up to, but not including, ``end``."""
        return cls.of([(start, end)])

    @classmethod
    def parse(cls, text: str) -> OffsetRanges:
        """Parse text such as ``3-5,9``, in which a range includes its last offset. Raises `ValueError`."""
        return cls.of(map(_parse_range, text.split(",") if text else ()))

    def __str__(self) -> str:
        return ",".join(str(start) if end == start + 1 else f"{start}-{end - 1}" for start, end in self.ranges)

    def __bool__(self) -> bool:
        return bool(self.ranges)

    def __iter__(self) -> Iterator[tuple[int, int]]:
        return iter(self.ranges)

    def __contains__(self, offset: int) -> bool:
        return self.skip(offset) != offset

    def __or__(self, other: OffsetRanges) -> OffsetRanges:
        return OffsetRanges.of(self.ranges + other.ranges) if other else self

    def __and__(self, other: OffsetRanges) -> OffsetRanges:
        return self - (self - other)

    def __sub__(self, other: OffsetRanges) -> OffsetRanges:
        left = []
        for start, end in self.ranges:
            position = start
            for removed_start, removed_end in other.within(start, end):
                left.append((position, removed_start))
                position = removed_end
            left.append((position, end))
        return OffsetRanges.of(left)

    @property
    def count(self) -> int:
        """The number of offsets."""
        return sum(end - start for start, end in self.ranges)

    def within(self, start: int, end: int) -> OffsetRanges:
        """Those of the offsets that are at least ``start``, and less than ``end``."""
        first = bisect_right(self.ranges, start, key=itemgetter(1))
        last = bisect_right(self.ranges, end, key=itemgetter(0))
        return OffsetRanges.of((max(low, start), min(high, end)) for low, high in self.ranges[first:last])

    def keep_last(self, count: int) -> OffsetRanges:
        """The ``count`` highest of the offsets, or all if there are fewer."""
        kept = []
        for start, end in reversed(self.ranges):
            first = max(start, end - count)
            kept.append((first, end))
            count -= end - first
        return OffsetRanges.of(kept)

    def skip(self, offset: int) -> int:
        """The first offset from ``offset`` on that isn't in the set."""
        index = bisect_right(self.ranges, offset, key=itemgetter(0))
        return max(offset, self.ranges[index - 1][1]) if index else offset


@lru_cache(MOST_RANGES)  # the plans of scheduled Redrives repeat the same gaps
def _parse_range(text: str) -> tuple[int, int]:
    match = _RANGE.fullmatch(text)
    if match is None or int(match[2] or match[1]) < int(match[1]):
        raise ValueError(f"{text!r} is neither an offset nor an ascending range of offsets")
    return int(match[1]), int(match[2] or match[1]) + 1


NO_OFFSETS: Final = OffsetRanges()

RangesByPartition = Mapping[int, OffsetRanges]
"""Offsets in the partitions of one topic."""


def format_by_partition(offsets: RangesByPartition) -> dict[str, str]:
    """The form in which objects and ledger entries store offsets, such as ``{"0": "3-5,9"}``."""
    return {str(number): str(offsets[number]) for number in sorted(offsets)}


def parse_by_partition(stored: Mapping[str, str] | None) -> dict[int, OffsetRanges]:
    """Parse the result of `format_by_partition`. Raises `ValueError`."""
    return {int(number): OffsetRanges.parse(text) for number, text in (stored or {}).items()}


def count_ranges(offsets: RangesByPartition) -> int:
    """The number of ranges in all partitions."""
    return sum(len(some.ranges) for some in offsets.values())


def limit_ranges(offsets: RangesByPartition, factor: int = 1) -> dict[int, OffsetRanges]:
    """As many whole partitions as fit into ``factor`` times `MOST_RANGES`. Those with the most ranges are left out."""
    kept = {}
    total = 0
    for number in sorted(offsets, key=lambda number: (len(offsets[number].ranges), number)):
        total += len(offsets[number].ranges)
        if total <= factor * MOST_RANGES:
            kept[number] = offsets[number]
    return kept
