"""Kafka names no newest record for several reasons, and only a late last batch shows that its lookup has failed."""

import pytest

from sluice.kafka.errors import KafkaUnreachableError, ResultsByKey
from sluice.kafka.time_lookup import EARLIEST, LATEST, look_up_times
from sluice.plan.kafka_types import OffsetAndTime, TopicPartition

PLACE, OTHER = TopicPartition("orders", 0), TopicPartition("refunds", 0)
OLD_FORMAT = (9).to_bytes(8) + (14).to_bytes(4) + bytes(14)
"""A message of format 0 at offset 9."""


def make_kafka_without_timestamps(first: int, end: int):
    async def list_offsets(times):
        offsets = {EARLIEST: first, LATEST: end}
        return ResultsByKey({place: OffsetAndTime(offsets.get(time), None) for place, time in times.items()})

    return list_offsets


@pytest.mark.parametrize("data", [None, OLD_FORMAT], ids=["slow tiered storage", "old format"])
async def test_an_unreadable_last_batch_does_not_move_the_result_to_the_first_offset(data) -> None:
    async def read_at(places, read, _size):
        return [read(at, data) for at in places]

    lookups = await look_up_times(make_kafka_without_timestamps(0, 10), {PLACE: 1000}, read_at)
    assert lookups.all()[PLACE].offset is None


@pytest.mark.parametrize("end", [0, 10], ids=["never written", "emptied by retention"])
async def test_an_empty_partition_is_not_read(end: int) -> None:
    async def read_at(places, _read, _size):
        pytest.fail(f"{places} was read")

    lookups = await look_up_times(make_kafka_without_timestamps(end, end), {PLACE: 1000}, read_at)
    assert lookups.all()[PLACE].offset is None


async def test_a_failed_read_is_an_error_of_its_own_topic_only() -> None:
    async def read_at(places, read, _size):
        if (PLACE, 9) in places:
            raise KafkaUnreachableError("the leader doesn't answer")
        return [read(at, None) for at in places]

    lookups = await look_up_times(make_kafka_without_timestamps(0, 10), {PLACE: 1000, OTHER: 1000}, read_at)
    assert (list(lookups.errors), list(lookups.found)) == ([PLACE], [OTHER])
