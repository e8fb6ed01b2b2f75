"""The offsets at which a consumer group starts for a time: for ``startPosition`` and for Rewinds."""

from collections.abc import Mapping
from functools import partial

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.offset_at_time import find_time_starts
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.records.offset_at_time import DeletedRecords, TimeBounds, TimeStart


async def starts_by_time(
    admin: KafkaAdmin, since_ms: int, ends: Mapping[TopicPartition, int], topics: Mapping[str, TopicDescription]
) -> dict[TopicPartition, TimeStart]:
    """Find the offset at which a group starts in each partition for the time ``since_ms`` (Unix milliseconds).

    ``ends`` must be read before this call, so that a record that arrives in the meantime isn't skipped.
    """
    firsts = await admin.earliest_offsets(list(ends), topics)
    # Every record is recent enough. If a partition doesn't start at offset 0, the earlier records were deleted.
    if since_ms <= 0:
        return {place: TimeStart(at, DeletedRecords(range(at)) if at else None) for place, at in firsts.items()}
    found = await admin.offsets_for_times(dict.fromkeys(ends, since_ms), topics)
    # Where records were deleted, find the first remaining record that has a timestamp.
    dated = await admin.offsets_for_times({place: 0 for place, first in firsts.items() if first > 0}, topics)
    bounds = {place: TimeBounds.of(firsts[place], found[place].offset, end) for place, end in ends.items()}
    first_dated = {place: at.offset for place, at in dated.items()}
    return await find_time_starts(partial(admin.read_at, topics=topics), since_ms, bounds, first_dated)
