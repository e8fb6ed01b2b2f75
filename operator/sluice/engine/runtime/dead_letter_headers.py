"""Reads the headers of some dead letters, without transaction markers and aborted records."""

from collections.abc import Callable
from itertools import islice
from typing import Final

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.samples import PartitionSample
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import AbortedTransaction, split_batches
from sluice.kafka.records.committed import walk_batches
from sluice.kafka.records.records import each_record, headers_of
from sluice.plan.group.dead_letters import Headers
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.offset_ranges import OffsetRanges, RangesByPartition

MOST_READ: Final = 1000
_MOST_FETCHES: Final = 50
_FETCH_BYTES: Final = 512 * 1024
_REMOTE_WAIT_MS: Final = 2_000
_MOST_PASSED: Final = 5000
"""Records of one batch that are looked at."""


async def read_letter_headers[T](
    admin: KafkaAdmin, topic: TopicDescription, wanted: RangesByPartition, judge: Callable[[Headers], T]
) -> tuple[dict[tuple[int, int], T], bool]:
    """The result of ``judge`` for the first ``wanted`` records by partition and offset, and whether these are all."""
    unread = {TopicPartition(topic.name, number): offsets for number, offsets in wanted.items() if offsets}
    found: dict[tuple[int, int], T] = {}
    for _ in range(_MOST_FETCHES):
        if len(found) > MOST_READ or not any(unread.values()):
            break
        place = next(filter(unread.get, unread))
        before = unread[place]
        asked = {place: (before.ranges[0][0], _FETCH_BYTES)}
        samples = await admin.each_sample(asked, {topic.name: topic}, wait_ms=_REMOTE_WAIT_MS)
        try:
            unread[place] = _read_sample(place, samples.all()[place], before, judge, found)
        except CorruptBatchError, IndexError:  # the list of reasons and the workers report such a record
            break
        if unread[place] == before:
            break
    return found, not any(unread.values())


def _read_sample[T](
    place: TopicPartition,
    sample: PartitionSample,
    wanted: OffsetRanges,
    judge: Callable[[Headers], T],
    found: dict[tuple[int, int], T],
) -> OffsetRanges:
    """Add the ``wanted`` records of one fetch to ``found``, and return the offsets that remain."""
    aborted = [AbortedTransaction(*one) for one in sample.aborted]
    batches = split_batches(memoryview(sample.batches), str(place))
    read_to = 0
    for batch, position, has_data in walk_batches(batches, wanted.ranges[0][0], wanted.ranges[-1][1], aborted):
        if has_data and wanted.within(batch.base_offset, batch.next_offset):
            records = (one for one in islice(each_record(batch), _MOST_PASSED) if one.offset in wanted)
            found.update({(place.partition, one.offset): judge(headers_of(one.content)) for one in records})
            if batch.records > _MOST_PASSED or len(found) > MOST_READ:
                break
        read_to = position
    return wanted - OffsetRanges.between(0, read_to)
