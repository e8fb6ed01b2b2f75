"""Reads the records behind an offset, to check that a range by time ends there, or to measure a short log."""

from collections import defaultdict
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from sluice.kafka.offset_at_time import ONE_BATCH, PartitionOffset, ReadAt
from sluice.kafka.records.record_times import TimeReader
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.records.offset_at_time import RecordTimes, sample_offsets
from sluice.plan.replay.planning.range_end import (
    BYTES_BEHIND,
    BYTES_BEHIND_IN_ALL,
    FEWEST_SAMPLES,
    MOST_RECORDS,
    MOST_SAMPLES,
    MOST_SAMPLES_IN_ALL,
    MOST_SEGMENTS,
    RangeTail,
    find_range_tail,
)

_Read = Callable[[PartitionOffset, bytes | None], RecordTimes | None]


@dataclass(frozen=True)
class EndCandidate:
    """The offset ``found`` by Kafka for ``late_ms``, which may end a range that goes up to the time ``to_ms``."""

    found: int
    stable: int
    to_ms: int
    late_ms: int


async def read_range_ends(
    read_at: ReadAt, ends: Mapping[TopicPartition, EndCandidate], beside: int
) -> dict[TopicPartition, RangeTail]:
    """Find the end offset of a range by time in each partition; ``beside`` topics share the read limits.

    Kafka's candidates are checked in two rounds, each over all partitions at once: first the records directly behind
    the candidate are read, then samples of the rest.
    """
    if not ends:
        return {}
    reader = TimeReader(MOST_RECORDS // beside)
    count = len(ends) * beside

    def read(at: PartitionOffset, data: bytes | None) -> RecordTimes | None:
        return reader.read_times(data, at[1], str(at[0]))

    behind = await _read_behind(read_at, ends, min(BYTES_BEHIND, BYTES_BEHIND_IN_ALL // count), read)
    samples_each = max(FEWEST_SAMPLES, min(MOST_SAMPLES, MOST_SAMPLES_IN_ALL // count))
    places: list[PartitionOffset] = []
    for place, end in ends.items():
        times = behind[place]
        if times is not None and not times.older_than(end.to_ms):
            places += [(place, offset) for offset in sample_offsets(times.end, end.stable, samples_each)]
    samples: dict[TopicPartition, list[RecordTimes]] = defaultdict(list)
    for (place, _), sample in zip(places, await read_at(places, read, ONE_BATCH), strict=True):
        if sample is not None:
            samples[place].append(sample)
    return {
        place: find_range_tail(end.found, end.stable, end.to_ms, end.late_ms, behind[place], samples[place])
        for place, end in ends.items()
    }


async def measure_logs(read_at: ReadAt, logs: Mapping[TopicPartition, range], beside: int) -> dict[TopicPartition, int]:
    """At least the bytes of the batches in each of those ``logs`` that are short enough to be read to their end."""
    reader, sizes = TimeReader(0), dict.fromkeys(logs, 0)

    def read(at: PartitionOffset, data: bytes | None) -> RecordTimes | None:
        sizes[at[0]] += len(data or b"")
        return reader.read_times(data, at[1], str(at[0]))

    ends = {place: EndCandidate(log.start, log.stop, 0, 0) for place, log in logs.items()}
    behind = await _read_behind(read_at, ends, BYTES_BEHIND_IN_ALL // (len(logs) * beside), read)
    return {place: sizes[place] for place, times in behind.items() if times and times.end >= logs[place].stop}


async def _read_behind(
    read_at: ReadAt, ends: Mapping[TopicPartition, EndCandidate], size: int, read: _Read
) -> dict[TopicPartition, RecordTimes | None]:
    """Return the times of about ``size`` bytes of records after each candidate, or None if they can't be read.

    A response may contain fewer bytes than requested, so a partition is read again, up to `MOST_SEGMENTS` times.
    """

    def read_with_length(at: PartitionOffset, data: bytes | None) -> tuple[RecordTimes | None, int]:
        return read(at, data), len(data or b"")

    behind: dict[TopicPartition, RecordTimes | None] = dict.fromkeys(ends)
    # For each unfinished partition, the next offset and the number of bytes that are still needed.
    to_read = {place: (end.found, size) for place, end in ends.items()}
    for _ in range(MOST_SEGMENTS):
        answers = await read_at([(place, offset) for place, (offset, _) in to_read.items()], read_with_length, size)
        for (place, (_, bytes_left)), (times, length) in zip(list(to_read.items()), answers, strict=True):
            del to_read[place]
            if times is None:
                continue
            read_so_far = behind[place]
            behind[place] = times if read_so_far is None else read_so_far.concat(times)
            # What is left of the last batch isn't worth another request.
            if times.end < ends[place].stable and bytes_left - length > size // 8:
                to_read[place] = (times.end, bytes_left - length)
        if not to_read:
            break
    return behind
