"""The offsets at which a consumer group starts for a time: for ``startPosition`` and for Rewinds."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.offset_at_time import find_time_starts
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.offset_at_time import DeletedRecords, TimeBounds, TimeStart


async def starts_by_time(
    admin: KafkaAdmin, since_ms: int, ends: Mapping[TopicPartition, int], topics: Mapping[str, TopicDescription]
) -> dict[TopicPartition, TimeStart]:
    """The start for a time (Unix milliseconds) in each partition; ``ends`` have to be read before."""
    firsts = await admin.earliest_offsets(list(ends), topics)
    if since_ms <= 0:
        return {place: TimeStart(at, DeletedRecords(range(at)) if at else None) for place, at in firsts.items()}
    found = await admin.offsets_for_times(dict.fromkeys(ends, since_ms), topics)
    dated = await admin.offsets_for_times({place: 0 for place, first in firsts.items() if first > 0}, topics)
    bounds = {place: TimeBounds.of(firsts[place], found[place].offset, end) for place, end in ends.items()}
    first_dated = {place: at.offset for place, at in dated.items()}
    return await find_time_starts(partial(admin.read_at, topics=topics), since_ms, bounds, first_dated)
