"""Finds the record that a consumer gets next. Its committed offset may have none, after a transaction or compaction.

The lag meter doesn't know that record exactly, because it merges batches with similar times across such gaps.
"""

from typing import Final

from sluice.engine.group.lag_meter import OPENED_RECORDS, REMOTE_WAIT_MS, split_sample
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.offsets import Topics
from sluice.kafka.admin.samples import PartitionSample
from sluice.kafka.records.record_times import TimeReader
from sluice.plan.kafka_types import TopicPartition

_FETCH_BYTES: Final = (16 * 1024, *[1024 * 1024] * 16)
"""The size of each request. The first nearly always suffices, and the others get past a large aborted transaction."""


async def find_next_record(admin: KafkaAdmin, topics: Topics, place: TopicPartition, offset: int) -> int | None:
    """The offset of the first committed record from ``offset`` on; None if there is none yet, or it can't be read."""
    reached, is_record = await pass_gap(admin, topics, place, offset)
    return reached if is_record else None


async def pass_gap(admin: KafkaAdmin, topics: Topics, place: TopicPartition, offset: int) -> tuple[int, bool]:
    """The first offset from ``offset`` on that may have a committed record, and whether it is known to have one."""
    for size in _FETCH_BYTES:
        answers = await admin.each_sample({place: (offset, size)}, topics, wait_ms=REMOTE_WAIT_MS)
        sample = answers.found.get(place)
        if sample is None:
            break
        found, next_offset = _search_sample(sample, place, offset)
        if found is not None:
            return found, True
        if next_offset is None or next_offset == offset:
            break
        offset = next_offset
        if offset >= sample.stable:
            break
    return offset, False


def _search_sample(sample: PartitionSample, place: TopicPartition, offset: int) -> tuple[int | None, int | None]:
    """Return the offset of the first committed record, or else the offset at which the search continues.

    Both are None if a batch can't be read.
    """
    for batch, visible in split_sample(sample):
        if batch.next_offset <= offset:
            continue
        if visible and batch.dense:
            return max(offset, batch.base_offset), None
        if visible:
            records = TimeReader(OPENED_RECORDS).read_times(bytes(batch.view), offset, str(place))
            if records is None or not records.complete:
                return None, None
            if records.offsets:
                return records.offsets[0], None
        offset = batch.next_offset
    return None, offset
