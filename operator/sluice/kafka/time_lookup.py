"""Kafka's lookup of offsets by time (ListOffsets), for the admin client, workers and searches.

Kafka searches only one segment: the first whose latest timestamp is late enough. If the late records of that segment
were deleted, or if it has no timestamps and only its file is recent, Kafka finds nothing, although later segments have
such records. The partition's latest timestamp shows when this has happened.

Compaction can also remove the record with the latest timestamp, and keep the header of its batch. Kafka then names no
latest timestamp either, and the partition's last batch has to be read instead. That batch stands for all later
segments, so a record in them stays hidden if the last batch is older than the time.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import Final, NamedTuple

from sluice.kafka.errors import KafkaError, ResultsByKey
from sluice.kafka.offset_at_time import ONE_BATCH, ReadAt
from sluice.kafka.record_errors import ReplayError
from sluice.kafka.records.batch import split_batches
from sluice.plan.kafka_types import OffsetAndTime, TopicPartition

LATEST: Final = -1
EARLIEST: Final = -2
NEWEST: Final = -3
"""The record with the latest timestamp (Kafka 3.0)."""

ListOffsets = Callable[[Mapping[TopicPartition, int]], Awaitable[ResultsByKey[TopicPartition, OffsetAndTime]]]


class TimeLookup(NamedTuple):
    """The result of a lookup by time. It says nothing about records without a timestamp.

    Attributes:
        offset: no record before it is dated at or after the time; None if no record of the partition is.
        timestamp_ms: of the record or transaction marker at ``offset``, if Kafka has found one.
        has_timestamps: whether Kafka knows any timestamp in the partition.
    """

    offset: int | None
    timestamp_ms: int | None = None
    has_timestamps: bool = True


async def look_up_times(
    list_offsets: ListOffsets, times_ms: Mapping[TopicPartition, int], read_at: ReadAt | None
) -> ResultsByKey[TopicPartition, TimeLookup]:
    """Look up a time (Unix milliseconds) in each partition. Where Kafka can't tell, the result is the first offset.

    Without ``read_at``, a partition may look like one without timestamps if compaction has removed its newest record.
    """
    answers = await list_offsets({place: max(0, time_ms) for place, time_ms in times_ms.items()})
    lookups = {place: TimeLookup(at.offset, at.timestamp_ms) for place, at in answers.found.items()}
    # Where Kafka has found no offset, the record with the newest timestamp shows whether that answer is right.
    newest = await list_offsets({place: NEWEST for place, lookup in lookups.items() if lookup.offset is None})
    missed = []  # the partitions that do have a record at or after the time
    without_newest = {}
    for place, at in newest.found.items():
        if at.timestamp_ms is None:
            lookups[place] = TimeLookup(None, has_timestamps=False)
            without_newest[place] = times_ms[place]
        elif at.timestamp_ms >= times_ms[place]:
            missed.append(place)
    errors = answers.errors | newest.errors
    if read_at is not None and without_newest:
        last_batches = await _check_last_batches(list_offsets, read_at, without_newest)
        missed += [place for place, may_be_late in last_batches.found.items() if may_be_late]
        errors |= last_batches.errors
    firsts = await list_offsets(dict.fromkeys(missed, EARLIEST))
    lookups |= {place: TimeLookup(at.offset) for place, at in firsts.found.items()}
    errors |= firsts.errors
    return ResultsByKey({place: lookup for place, lookup in lookups.items() if place not in errors}, errors)


async def _check_last_batches(
    list_offsets: ListOffsets, read_at: ReadAt, times_ms: Mapping[TopicPartition, int]
) -> ResultsByKey[TopicPartition, bool]:
    """Whether each partition's last batch may have a record at or after the time. Empty partitions are left out."""
    ends = await list_offsets(dict.fromkeys(times_ms, LATEST))
    end_offsets = {place: at.offset for place, at in ends.found.items() if at.offset}
    firsts = await list_offsets(dict.fromkeys(end_offsets, EARLIEST))

    def may_be_late(at: tuple[TopicPartition, int], data: bytes | None) -> bool:
        place, _ = at
        try:
            batch = next(split_batches(memoryview(data or b""), str(place)), None)
        except ReplayError:
            batch = None
        if batch is None:  # a batch that can't be read proves nothing
            return True
        return batch.records > 0 and batch.max_timestamp >= times_ms[place]

    results: ResultsByKey[TopicPartition, bool] = ResultsByKey(errors=ends.errors | firsts.errors)
    for place, first in firsts.found.items():
        end = end_offsets[place]
        if (first.offset or 0) >= end:
            continue
        try:
            [results.found[place]] = await read_at([(place, end - 1)], may_be_late, ONE_BATCH)
        except KafkaError as error:
            results.errors[place] = error
    return results
