"""Converts between the record positions in a dismissal's spec, such as ``0:7-9``, and sets of offsets."""

from collections import defaultdict
from collections.abc import Iterable

from sluice.api.replay_positions import DeadLetterPosition
from sluice.plan.offset_ranges import OffsetRanges, RangesByPartition


def collect_offsets(positions: Iterable[DeadLetterPosition]) -> dict[int, OffsetRanges]:
    """The offsets of positions that may overlap and be in any order, by ascending partition."""
    ranges = defaultdict(list)
    for position in positions:
        ranges[position.partition].append((position.offset, position.last + 1))
    return {number: OffsetRanges.of(ranges[number]) for number in sorted(ranges)}


def list_positions(offsets: RangesByPartition) -> list[DeadLetterPosition]:
    """The fewest positions that have these offsets, in ascending order."""
    return [
        DeadLetterPosition(partition=number, offset=start, last_offset=end - 1 if end - start > 1 else None)
        for number in sorted(offsets)
        for start, end in offsets[number]
    ]


def format_positions(offsets: RangesByPartition) -> list[str]:
    """The offsets as ``group dismiss --only`` accepts them, such as ``0:3`` and ``0:7-9``."""
    return [
        f"{position.partition}:{OffsetRanges.between(position.offset, position.last + 1)}"
        for position in list_positions(offsets)
    ]
