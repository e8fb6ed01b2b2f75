"""Ranges of offsets are read to their ends, whatever was deleted of them."""

import pytest

from sluice.kafka.records.batch import split_batches
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.brokers import BrokerConnections
from sluice.kafka.wire.fetch_loop import OFFSET_OUT_OF_RANGE, OffsetRange, read_range
from sluice.plan.kafka_types import TopicPartition
from tests.unit.worker.copying import END, PER_BATCH, SOURCE, Brokers


async def read(position, end, *, deleted_before=0):
    """The first offsets of the batches that come, until the end or the first error; and that error."""
    async with Brokers() as brokers:
        brokers.kafka.delete_records(SOURCE, 0, deleted_before)
        cluster = BrokerConnections(
            lambda: ConnectionSettings(bootstrap_servers=(f"127.0.0.1:{brokers.port}",)), "source"
        )
        wanted, offsets = OffsetRange(brokers.kafka.topics[SOURCE].id, TopicPartition(SOURCE, 0), position, end), []
        try:
            await cluster.start()
            await cluster.load([(SOURCE, wanted.topic_id)])
            async for answer in read_range(cluster, 0, wanted, 500, 0):
                for part in answer:
                    if part.error:
                        return offsets, part.error
                    for batch in split_batches(part.records, SOURCE):
                        offsets.append(batch.base_offset)
                        wanted.position = batch.next_offset
        finally:
            cluster.close()
        return offsets, None


@pytest.mark.parametrize("deleted_before", [0, 40, END])
async def test_each_batch_that_is_left_of_a_range_comes_once(deleted_before):
    assert await read(0, END, deleted_before=deleted_before) == (list(range(deleted_before, END, PER_BATCH)), None)


async def test_a_single_offset_costs_a_single_batch():
    assert await read(9, 10) == ([8], None)


async def test_a_replica_that_ends_before_the_range_is_not_taken_for_an_empty_one():
    assert await read(END + 10, END + 20) == ([], OFFSET_OUT_OF_RANGE)
