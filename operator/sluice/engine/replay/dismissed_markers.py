"""Finds the transaction markers that follow dismissed dead letters.

Users can't select markers, so a dismissal gives them up together with the records.
"""

from contextlib import suppress
from itertools import takewhile
from typing import Final

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import split_batches
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.offset_ranges import OffsetRanges, RangesByPartition

_FETCH_BYTES: Final = 4096
"""Enough for about 50 consecutive markers."""


async def find_following_markers(
    admin: KafkaAdmin, topic: TopicDescription, chosen: RangesByPartition
) -> dict[int, OffsetRanges]:
    """The markers that directly follow the ``chosen`` offsets; none if Sluice may not read the topic."""
    stable = await admin.stable_offsets([TopicPartition(topic.name, number) for number in chosen])
    # A Fetch request at the end of a partition would wait for new records.
    places = [(place, end) for place in stable for _, end in chosen[place.partition] if end < stable[place]]
    markers: dict[int, list[tuple[int, int]]] = {number: [] for number in chosen}
    with suppress(KafkaRefusedError):
        ends = await admin.read_at(places, _skip_markers, _FETCH_BYTES, {topic.name: topic})
        for (place, start), end in zip(places, ends, strict=True):
            markers[place.partition].append((start, end))
    return {number: OffsetRanges.of(ranges) for number, ranges in markers.items()}


def _skip_markers(at: tuple[TopicPartition, int], data: bytes | None) -> int:
    """The offset after the markers with which the fetched batches begin."""
    place, offset = at
    with suppress(CorruptBatchError):  # such a batch still waits, and the Redrive that reads it reports the damage
        for marker in takewhile(lambda batch: batch.control, split_batches(memoryview(data or b""), str(place))):
            offset = marker.next_offset
    return offset
