"""The number of waiting dead letters for each failure reason, which ``kubectl sluice group show`` requests."""

from collections import Counter
from itertools import islice
from typing import Final

from sluice.api.choices import DeadLetterFormat
from sluice.api.group_dead_letters import ReasonCount
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import split_batches
from sluice.kafka.records.records import each_record, headers_of
from sluice.plan.group.dead_letters import MOST_REASONS, failure_reason
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges, RangesByPartition

MOST_COUNTED: Final = 1000
_MOST_FETCHES: Final = 50
_FETCH_BYTES: Final = 512 * 1024
_MOST_PASSED: Final = 5000
"""Records of one batch that are looked at."""


async def count_reasons(
    admin: KafkaAdmin, topic: TopicDescription, format_: DeadLetterFormat, waiting: RangesByPartition
) -> list[ReasonCount] | None:
    """The most frequent reasons with their numbers. None unless every waiting offset was read, and has a record.

    The numbers of a sample would be taken for those of all dead letters, so there are none then.
    """
    unread = {number: offsets for number, offsets in waiting.items() if offsets}
    total = sum(offsets.count for offsets in unread.values())
    if total > MOST_COUNTED:
        return None

    def read(at: tuple[TopicPartition, int], data: bytes | None) -> tuple[list[str], OffsetRanges]:
        place, _ = at
        return _read_reasons(data or b"", unread[place.partition], format_)

    counts = Counter[str]()
    fetches = 0
    while unread and fetches + len(unread) <= _MOST_FETCHES:
        fetches += len(unread)
        places = [(TopicPartition(topic.name, number), offsets.ranges[0][0]) for number, offsets in unread.items()]
        results = await admin.read_at(places, read, _FETCH_BYTES, {topic.name: topic})
        for reasons, _ in results:
            counts.update(reasons)
        unread = {number: rest for number, (_, rest) in zip(unread, results, strict=True) if rest}
    if counts.total() != total:
        return None
    ranked = sorted(counts, key=lambda reason: (-counts[reason], reason))
    return [ReasonCount(reason=reason, records=counts[reason]) for reason in ranked[:MOST_REASONS]] or None


def _read_reasons(data: bytes, wanted: OffsetRanges, format_: DeadLetterFormat) -> tuple[list[str], OffsetRanges]:
    """The reasons of the ``wanted`` records in fetched batches, and the wanted offsets that are worth another Fetch."""
    reasons = []
    rest = NO_OFFSETS
    try:
        for batch in split_batches(memoryview(data), "dead letters"):
            rest = wanted - OffsetRanges.between(0, batch.next_offset)
            if not batch.control and wanted.within(batch.base_offset, batch.next_offset):
                records = (record for record in islice(each_record(batch), _MOST_PASSED) if record.offset in wanted)
                reasons += [failure_reason(format_, headers_of(record.content)) for record in records]
    except CorruptBatchError, IndexError:  # the list of reasons without numbers reports such a record
        return [], NO_OFFSETS
    return reasons, rest
