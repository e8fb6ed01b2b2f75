"""The offsets at which a consumer group starts for a time: for ``startPosition`` and for Rewinds."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.offset_at_time import PartitionOffset, find_time_starts
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.offset_at_time import RecordTimes, TimeBounds, TimeStart


async def starts_by_time(
    admin: KafkaAdmin, since_ms: int, ends: Mapping[TopicPartition, int], topics: Mapping[str, TopicDescription]
) -> dict[TopicPartition, TimeStart]:
    """The start for a time (Unix milliseconds) in each partition; ``ends`` have to be read before."""
    firsts = await admin.earliest_offsets(list(ends), topics)
    if since_ms <= 0:
        return {place: TimeStart(first) for place, first in firsts.items()}
    found = await admin.offsets_for_times(dict.fromkeys(ends, since_ms), topics)
    dated = await admin.offsets_for_times({place: 0 for place, first in firsts.items() if first > 0}, topics)

    async def read_at(
        places: Sequence[PartitionOffset],
        read: Callable[[PartitionOffset, bytes | None], RecordTimes | None],
        size: int,
    ) -> list[RecordTimes | None]:
        # Each call goes through all partitions that it is given, and ``topics`` may be those of the whole cluster.
        return await admin.read_at(places, read, size, {place.topic: topics[place.topic] for place, _ in places})

    bounds = {place: TimeBounds.of(firsts[place], found[place].offset, end) for place, end in ends.items()}
    return await find_time_starts(read_at, since_ms, bounds, {place: at.offset for place, at in dated.items()})
