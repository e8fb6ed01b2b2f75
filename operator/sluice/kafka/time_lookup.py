"""Kafka's lookup of offsets by time (ListOffsets), for the admin client, workers and searches.

Kafka searches only one segment: the first whose latest timestamp is late enough. If the late records of that segment
were deleted, or if it has no timestamps and only its file is recent, Kafka finds nothing, although later segments have
such records. The partition's latest timestamp shows when this has happened.

Compaction can also remove the record with the latest timestamp, and keep the header of its batch. Kafka then names no
latest timestamp either, and the partition's last batch has to be read instead. That batch stands for all later
segments, so a record in them stays hidden if the last batch is empty or older than the time.
"""

from collections.abc import Awaitable, Callable, Mapping
from typing import Final, NamedTuple

from sluice.kafka.errors import KafkaError, ResultsByKey
from sluice.kafka.offset_at_time import ONE_BATCH, PartitionOffset, ReadAt
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import split_batches
from sluice.plan.topic_partition import OffsetAndTime, TopicPartition, partitions_by_topic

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
        missed += [place for place, is_late in last_batches.found.items() if is_late]
        errors |= last_batches.errors
    # The late record may have arrived after the first request. Only a lookup that still finds nothing has missed it.
    again = await list_offsets({place: max(0, times_ms[place]) for place in missed})
    lookups |= {place: TimeLookup(at.offset, at.timestamp_ms) for place, at in again.found.items()}
    errors |= again.errors
    firsts = await list_offsets({place: EARLIEST for place, at in again.found.items() if at.offset is None})
    lookups |= {place: TimeLookup(at.offset) for place, at in firsts.found.items()}
    errors |= firsts.errors
    return ResultsByKey({place: lookup for place, lookup in lookups.items() if place not in errors}, errors)


async def _check_last_batches(
    list_offsets: ListOffsets, read_at: ReadAt, times_ms: Mapping[TopicPartition, int]
) -> ResultsByKey[TopicPartition, bool]:
    """Whether each partition's last batch has a record at or after the time. Empty partitions are left out."""
    ends = await list_offsets(dict.fromkeys(times_ms, LATEST))
    last_offsets = {place: at.offset - 1 for place, at in ends.found.items() if at.offset}
    firsts = await list_offsets(dict.fromkeys(last_offsets, EARLIEST))
    filled = [place for place, first in firsts.found.items() if (first.offset or 0) <= last_offsets[place]]

    def is_late(at: PartitionOffset, data: bytes | None) -> bool:
        place, _ = at
        return _has_record_since(data, times_ms[place], str(place))

    results: ResultsByKey[TopicPartition, bool] = ResultsByKey(errors=ends.errors | firsts.errors)
    # A read fails as a whole, and one topic's error must not become that of the others.
    for topic, numbers in partitions_by_topic(filled).items():
        places = [TopicPartition(topic, number) for number in numbers]
        try:
            answers = await read_at([(place, last_offsets[place]) for place in places], is_late, ONE_BATCH)
        except KafkaError as error:
            results.errors.update(dict.fromkeys(places, error))
        else:
            results.found.update(zip(places, answers, strict=True))
    return results


def _has_record_since(data: bytes | None, time_ms: int, where: str) -> bool:
    """Whether the first batch of a fetched ``data`` shows a record at or after the time.

    A batch that can't be read is no reason to doubt Kafka's lookup. Kafka also names no newest record if all batches
    are in tiered storage, which may answer too slowly, or in the old format without timestamps.
    """
    try:
        batch = next(split_batches(memoryview(data or b""), where), None)
    except CorruptBatchError:
        return False
    return batch is not None and batch.records > 0 and batch.max_timestamp >= time_ms
