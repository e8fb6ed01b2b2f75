"""Reads the records that ``untilConsumedBy`` is about to delete: Kafka's lookup by time ignores undated ones."""

from dataclasses import replace
from functools import partial

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.offset_at_time import TimestampReader, find_deletion_limits
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.records.offset_at_time import is_dated
from sluice.plan.topic.shorter_retention_effect import Positions
from sluice.plan.topic.until_consumed import Backlog, plan_trim


async def add_undated_records(
    admin: KafkaAdmin, topic: TopicDescription, backlog: Backlog, first_dated: Positions
) -> Backlog:
    """Return a copy of the backlog that accounts for records without a timestamp, which Kafka's lookup by time ignores.

    Two fields change. ``limits`` gets, for each partition, the offset up to which records may be deleted for their age,
    which undated records can lower. In ``batches``, an undated batch at a group's committed offset gets the time of the
    next dated record.

    ``first_dated`` has the first offset with a timestamp, in the partitions where Kafka finds one.

    Raises:
        KafkaError: the topic can't be read.
    """
    read_at = partial(admin.read_at, topics={topic.name: topic})
    # Check the records that are about to be deleted. Also check the first record of a partition that starts without a
    # timestamp: such a partition may never have anything to delete, and the Topic's condition has to report that.
    ranges = {
        place: range(start, start + 1)
        for place, (start, end) in backlog.ends.items()
        if start < end and first_dated.get(place) != start
    }
    ranges |= {place: range(backlog.ends[place].start, end) for place, end in plan_trim(backlog).items()}
    limits = await find_deletion_limits(read_at, ranges)
    # Kafka deletes an undated record with its segment, so about when it deletes the next dated one.
    undated = {place: batch.first for place, batch in backlog.batches.items() if not is_dated(batch.timestamp_ms)}
    batches = dict(backlog.batches)
    for place, times in (await TimestampReader(read_at).read(undated)).items():
        time_ms = next(filter(is_dated, times.times_ms), None)
        if time_ms is not None:
            batches[place] = replace(batches[place], timestamp_ms=time_ms)
    return replace(backlog, limits=limits, batches=batches)
