"""A worker reads its range through before it copies the latest record of each key, or a share group's dead letters."""

import asyncio
import itertools
from pathlib import Path

import pytest
from kafka.protocol.consumer import FetchRequest
from kafka.protocol.producer import InitProducerIdRequest

from harness.simulation.kafka import NewRecord
from harness.simulation.kafka.listeners import Lost
from sluice.worker.process import Worker
from sluice.worker.selection.record_rules import RecordRules, RedriveRoute, RedriveRules
from tests.unit.worker.copying import SOURCE, TARGET, Brokers, assignment

END = 40


def plan_latest_per_key(brokers):
    for number in range(END):
        brokers.kafka.produce(SOURCE, 0, NewRecord(key=f"k{number % 3}", value=str(number), timestamp=number))
    return assignment(brokers, end=END, rules=RecordRules(latest_per_key=True))


def plan_redrive(brokers):
    """Dead letters that point to three records in turn."""
    origin = brokers.kafka.create_topic("orders", placements=[[0]])
    brokers.kafka.produce("orders", 0, "39", "37", "38")
    for number in range(END):
        pointer = {"topic": b"orders", "partition": b"0", "offset": b"%d" % (number % 3)}
        headers = tuple((f"__dlq.errors.{name}", value) for name, value in pointer.items())
        brokers.kafka.produce(SOURCE, 0, NewRecord(value=None, headers=headers))
    way = RedriveRoute(
        origin="orders",
        target=TARGET,
        target_id=brokers.kafka.topics[TARGET].id,
        partitions=1,
        max_batch_bytes=10**6,
        origin_id=origin.id,
    )
    return assignment(brokers, end=END, redrive=RedriveRules("ShareGroup", (way,), 3, skip=False))


def renew_credentials(brokers, worker):
    steps = itertools.count()
    worker._retries.progress = lambda: worker._session.renew() if next(steps) == 3 else None


def lose_connection(brokers, worker):
    brokers.script(FetchRequest, None, None, None, Lost.BEFORE)


@pytest.mark.parametrize("plan", [plan_latest_per_key, plan_redrive])
@pytest.mark.parametrize("interrupt", [renew_credentials, lose_connection])
async def test_a_scan_goes_on_where_it_was_interrupted_and_finds_the_last_of_each_kind(plan, interrupt):
    async with Brokers() as brokers, asyncio.timeout(60):
        brokers.write_source(end=0)
        worker = Worker(plan(brokers), Path("/nowhere"), 0)
        interrupt(brokers, worker)
        await worker.run()
    source = brokers.kafka.topics[SOURCE].uuid
    asked = [topic for fetch in brokers.asked[FetchRequest] for topic in fetch.topics if topic.topic_id == source]
    assert brokers.count(InitProducerIdRequest) == 2
    assert [topic.partitions[0].fetch_offset for topic in asked].count(0) == 2  # by the scan, and by the copy
    assert brokers.values == [b"37", b"38", b"39"]
