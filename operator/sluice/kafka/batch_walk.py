"""Reads the record batches of some offset ranges in order, with a limited number of fetches."""

from collections.abc import Callable, Mapping
from contextlib import suppress

from sluice.kafka.offset_at_time import PartitionOffset, ReadAt
from sluice.kafka.record_errors import ReplayError
from sluice.kafka.records.batch import RecordBatch, split_batches
from sluice.plan.offset_ranges import NO_OFFSETS, RangesByPartition
from sluice.plan.topic_partition import TopicPartition


async def walk_ranges(
    read_at: ReadAt,
    ranges: Mapping[TopicPartition, range],
    is_enough: Callable[[TopicPartition, RecordBatch], bool],
    *,
    fetches: int,
    size: int,
    gaps: RangesByPartition | None = None,
) -> set[TopicPartition]:
    """Pass each batch of a range, except transaction markers, to ``is_enough``, until that returns True.

    Each partition gets at most so many ``fetches`` of ``size`` bytes. Return the partitions that are unfinished after
    these, or that have a damaged batch. No fetch starts in the ``gaps``.
    """
    positions = {place: offsets.start for place, offsets in ranges.items() if offsets}
    damaged: set[TopicPartition] = set()

    def visit(at: PartitionOffset, data: bytes | None) -> None:
        place, _ = at
        end, skipped = ranges[place].stop, (gaps or {}).get(place.partition, NO_OFFSETS)
        with suppress(ReplayError):  # the workers report a damaged batch
            for batch in split_batches(memoryview(data or b""), str(place)):
                positions[place] = skipped.skip(batch.next_offset)
                is_done = batch.base_offset < end and not batch.control and is_enough(place, batch)
                if is_done or positions[place] >= end:
                    del positions[place]
                    return
            if data:
                return
        del positions[place]
        damaged.add(place)

    for _ in range(fetches):
        if positions:
            await read_at(list(positions.items()), visit, size)
    return {*positions, *damaged}
