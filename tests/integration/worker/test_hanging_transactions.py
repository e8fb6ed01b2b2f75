"""A real Kafka that has forgotten to end a transaction in a partition (KAFKA-20734), and the worker that comes next.

Such a partition is made by writing to it on behalf of a transaction that doesn't know of it, which a broker takes if it
is told not to ask the coordinator. That Kafka forgets is shown in ``test_faults.py``.
"""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from harness.integration.replay import fill, make_replay, make_topic, on_kafka, read_back, records
from harness.servers.kafka import KafkaCluster
from sluice.kafka.records.producer_header import seal_batch
from sluice.kafka.replay_positions import Position, ShardTransactions
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.brokers import TRANSACTION, BrokerConnections
from sluice.kafka.wire.fetch_produce import PRODUCE, BatchToSend, produce_request, read_produce_response
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.worker.assignment import Assignment
from tests.unit.worker.selection.fetched_batches import batch

BY_NAME = 11
"""The last version of Produce that adds no partition to a transaction."""
TRANSACTION_ABORTABLE = 120
"""Said to a write whose partition the coordinator doesn't know."""
AHEAD = 4


@contextmanager
def unasked(broker: KafkaCluster) -> Iterator[None]:
    """Meanwhile the coordinator isn't asked whether a partition takes part in a transaction."""
    name = "transaction.partition.verification.enable"
    on_kafka(broker, lambda admin: admin.alter_broker_configs({name: "false"}))
    try:
        yield
    finally:
        on_kafka(broker, lambda admin: admin.alter_broker_configs({name: None}))


async def write_and_forget(broker: KafkaCluster, plan: Assignment, *, commit: bool) -> None:
    """As a worker: write the first records, and end the transaction everywhere but where they are."""
    route = plan.routes[0]
    place = TopicPartition(route.target, 0)
    cluster = BrokerConnections(
        lambda: ConnectionSettings(bootstrap_servers=tuple(broker.bootstrap.split(","))), "target"
    )
    await cluster.start()
    await cluster.load([(route.target, route.target_id)])
    worker = ShardTransactions(cluster, plan.transactional_id(0), plan.group, 60_000)
    await worker.start()
    view = memoryview(bytearray(batch(0, AHEAD)))
    seal_batch(view, worker.identity.producer_id, worker.identity.epoch, 0)
    request = produce_request(worker.transactional_id, [(route.target, [BatchToSend(0, view)])], 30_000)
    leader = await cluster.broker(cluster.leader(place), "produce")
    async with asyncio.timeout(30):
        while True:
            _, (answer,) = read_produce_response(await leader.send(PRODUCE, BY_NAME, request, 30), BY_NAME)
            if answer.error != TRANSACTION_ABORTABLE:
                break
            await asyncio.sleep(0.05)  # A broker follows its configuration a moment after the controller has taken it.
    assert (answer.error, answer.message) == (0, None)
    if commit:
        done = Position(offset=AHEAD, counts=Counts(records=AHEAD, bytes=len(view)), committed_in=worker.identity)
        await worker.commit_positions({TopicPartition(route.source, 0): done})
        await worker.end()
    cluster.close()


@pytest.mark.parametrize("committed", [True, False])
def test_records_of_a_hanging_transaction_appear_once_or_not_at_all(
    broker: KafkaCluster, tmp_path: Path, committed: bool
) -> None:
    source, target = make_topic(broker), make_topic(broker)
    fill(broker, source, 1000)
    replay = make_replay(broker, tmp_path, source, target)
    on_kafka(broker, lambda admin: admin.coordinators([replay.plan.transactional_id(0)], TRANSACTION))  # made now
    with unasked(broker):
        asyncio.run(write_and_forget(broker, replay.plan, commit=committed))
    assert read_back(broker, target) == {}, "whether it was committed or not, nobody sees it"
    code, summary = replay.run()
    assert (code, summary["records"]) == (0, 1000), summary
    copied, wanted = records(read_back(broker, target))[0], records(read_back(broker, source))[0]
    before = [value for _, value, _, _ in copied[:AHEAD]] if committed else []
    assert before == [str(number).encode() for number in range(AHEAD)][: len(before)]
    assert copied[len(before) :] == wanted[len(before) :]
