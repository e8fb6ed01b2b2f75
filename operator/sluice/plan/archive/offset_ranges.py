"""Sets of a partition's offsets, as ranges ``[first, end)``. Results are ascending, and apart from each other."""

from collections.abc import Iterable

OffsetRange = tuple[int, int]


def join_ranges(ranges: Iterable[OffsetRange]) -> list[OffsetRange]:
    """The offsets that are in any of the ranges."""
    joined: list[OffsetRange] = []
    for first, end in sorted(ranges):
        if joined and first <= joined[-1][1]:
            joined[-1] = joined[-1][0], max(joined[-1][1], end)
        elif first < end:
            joined.append((first, end))
    return joined


def subtract_ranges(ranges: Iterable[OffsetRange], others: Iterable[OffsetRange]) -> list[OffsetRange]:
    """The offsets of ``ranges`` that aren't in ``others``."""
    # `ahead` is a stack of the ranges to remove, with the lowest on top. `first` is the next offset to decide on.
    ahead, remaining = join_ranges(others)[::-1], []
    for start, end in join_ranges(ranges):
        first = start
        while ahead and ahead[-1][0] < end:
            if first < ahead[-1][0]:
                remaining.append((first, ahead[-1][0]))
            first = max(first, ahead[-1][1])
            if first > end:  # it may reach into the next range
                break
            ahead.pop()
        if first < end:
            remaining.append((first, end))
    return remaining


def intersect_ranges(ranges: Iterable[OffsetRange], others: Iterable[OffsetRange]) -> list[OffsetRange]:
    """The offsets that are in both."""
    joined = join_ranges(ranges)
    return subtract_ranges(joined, subtract_ranges(joined, others))
