"""From a time to an offset: reads the records around the offset that Kafka's lookup has found.

The rule is in `sluice.plan.offset_at_time`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Final

from sluice.kafka.records.record_times import TimeReader
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.offset_at_time import DeletionLimit, RecordTimes, limit_deletion

_SAMPLE_BYTES: Final = 64 * 1024
"""Bytes that are read at one offset. A broker returns at least one whole batch."""
_ONE_BATCH: Final = 1
_RECORDS: Final = 4_000_000
"""Records whose timestamps are read one by one. Of further batches, only the header is read."""

PartitionOffset = tuple[TopicPartition, int]
ReadAt = Callable[
    [Sequence[PartitionOffset], Callable[[PartitionOffset, bytes | None], RecordTimes | None], int],
    Awaitable[list[RecordTimes | None]],
]
"""Fetches some bytes from each offset on, and returns what the given function makes of them."""


class TimestampReader:
    """Reads the timestamps of records at chosen offsets."""

    def __init__(self, read_at: ReadAt) -> None:
        self._read_at, self._reader = read_at, TimeReader(_RECORDS)

    async def read(
        self, offsets: Mapping[TopicPartition, int], size: int = _SAMPLE_BYTES
    ) -> dict[TopicPartition, RecordTimes]:
        """The timestamps from an offset of each partition on, where there is a readable batch."""
        if not offsets:
            return {}
        found = await self._read_at(list(offsets.items()), self._decode, size)
        return {place: times for place, times in zip(offsets, found, strict=True) if times is not None}

    def _decode(self, at: PartitionOffset, data: bytes | None) -> RecordTimes | None:
        return self._reader.read_times(data, at[1], str(at[0]))


async def find_deletion_limits(
    read_at: ReadAt, ranges: Mapping[TopicPartition, range]
) -> dict[TopicPartition, DeletionLimit]:
    """How much of each range may be deleted for its age. By Kafka's lookup, all dated records in it are old enough."""
    reader = TimestampReader(read_at)
    firsts = await reader.read({place: offsets.start for place, offsets in ranges.items()})
    unread = {place: ranges[place].stop - 1 for place, times in firsts.items() if times.end < ranges[place].stop}
    lasts = await reader.read(unread, _ONE_BATCH)
    return {place: limit_deletion(offsets, firsts.get(place), lasts.get(place)) for place, offsets in ranges.items()}
