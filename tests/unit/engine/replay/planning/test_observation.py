"""What is looked at before a plan is made: whose transactions hold the source back, how much there is to remember."""

from datetime import UTC, datetime
from typing import Any

import pytest

from harness.simulated_engine.world import World
from harness.simulation.kafka import NewRecord
from sluice.api.replay import ReplayJobSpec
from sluice.engine.replay.planning.observation import _count_scanned_offsets, _open_transactions
from sluice.plan.kafka_types import TopicPartition, TransactionDescription
from sluice.plan.replay.planning.plan_input import OpenTransaction
from sluice.plan.replay.planning.range import AskedBounds

FIRST, SECOND = TopicPartition("orders", 0), TopicPartition("orders", 1)


@pytest.fixture
def world() -> World:
    made = World()
    made.kafka.create_topic("orders", 2)
    return made


def leave_transactions_open(kafka: Any) -> None:
    """Producer 7 has something open in two partitions, and only the first is in its transaction; 8 has nothing open."""
    kafka.next_producer_id = 7
    hanging, done = kafka.begin("payments"), kafka.begin("done")
    for place in (FIRST, SECOND):
        kafka.produce(*place, *["v"] * (39 + place.partition), transaction=done)
    kafka.commit(done)
    kafka.produce(*SECOND, "v", transaction=hanging)
    kafka.lost_markers = 1
    kafka.commit(hanging)
    kafka.produce(*FIRST, "v", transaction=kafka.begin("payments"))


async def test_what_is_open_in_a_partition_is_told_from_what_hangs_there(world: World) -> None:
    leave_transactions_open(world.kafka)
    now = world.kafka.now_ms()
    known = TransactionDescription("payments", 7, now, 60_000, frozenset({FIRST}))
    assert await _open_transactions(await world.admin(), [FIRST, SECOND]) == (
        OpenTransaction(0, 7, 40, now, known),
        OpenTransaction(1, 7, 41, now, None),
    )


async def test_who_may_not_see_transactions_is_told_of_their_producers(world: World) -> None:
    leave_transactions_open(world.kafka)
    world.kafka.refuses["DescribeTransactions"] = "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"
    assert [found.known for found in await _open_transactions(await world.admin(), [FIRST])] == [None]


@pytest.mark.parametrize(
    ("asked", "expected"),
    [
        ({}, {}),
        ({"skipPresent": {"by": "Provenance"}}, {}),
        ({"ordering": "SkipSuperseded"}, {0: 200, 1: 0}),
        ({"skipPresent": {"by": "Header", "header": "id"}}, {0: 800, 1: 800}),
    ],
)
async def test_of_the_target_only_what_workers_will_remember_is_counted(
    world: World, asked: dict[str, Any], expected: dict[int, int]
) -> None:
    """A range that begins by time needs only what is as late there; an id counts whenever it was written."""
    names = {"clusterRef": {"name": "demo"}, "source": {"topic": "source"}, "target": {"topic": "orders"}}
    spec = ReplayJobSpec.model_validate({**names, **asked})
    for place, late in ((FIRST, 200), (SECOND, 0)):
        world.kafka.produce(*place, *[NewRecord(timestamp=0)] * (900 - late), *["v"] * late)
        world.kafka.delete_records(*place, 100)
    admin = await world.admin()
    target = (await admin.describe_topics())["orders"]
    since = AskedBounds(from_time=datetime(2026, 1, 1, tzinfo=UTC))
    wanted = {TopicPartition("source", number): since for number in range(3)}
    assert await _count_scanned_offsets(admin, spec, target, wanted) == expected
