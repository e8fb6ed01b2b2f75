"""Rewinds to the scheduled snapshots of a group, by name and by time."""

from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from sluice.journal import group_snapshots
from sluice.journal.group_snapshots import serialize_snapshot, snapshot_key
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.group.snapshot import Snapshot
from tests.unit.engine.replay.replays import (
    LOGIN,
    add_source,
    deny_operator,
    find_topic_id,
    put_cluster,
    put_object,
)
from tests.unit.engine.replay.rewind.rewinds import GROUP, place

NAME = "billing-20260101t135935z"
AT_TWO = {"snapshotAt": {"time": "2026-01-01T15:00:00+01:00"}}


def store_snapshot(world: World, offset: int = 40, topic_id: str = "", space: str = "ns") -> None:
    topic_id = topic_id or find_topic_id(world, "orders")
    snapshot = Snapshot(
        name=NAME,
        group=GROUP,
        taken_at="2026-01-01T13:59:35Z",
        topic_ids={"orders": topic_id},
        positions={place(n): offset for n in range(3)},
    )
    world.kafka.create_topic(group_snapshots.TOPIC, 1, {"cleanup.policy": "compact"})
    world.kafka.produce(group_snapshots.TOPIC, 0, (snapshot_key(space, NAME), serialize_snapshot(snapshot)))


async def test_by_time_it_says_which_snapshot_it_took_and_how_far_that_is(world: World) -> None:
    store_snapshot(world)
    await world.rewind.complete(to=AT_TWO)
    assert world.rewind.list_offsets() == [40] * 3
    assert (
        f"{NAME} is used for the offsets of group billing at 2026-01-01T14:00:00Z: it was taken 25 seconds earlier"
        in world.job.message()
    )


@pytest.mark.parametrize("to", [AT_TWO, {"snapshot": NAME}])
@pytest.mark.parametrize(
    ("stored", "why"),
    [
        ({"offset": 4}, "Kafka has deleted records that come after the offsets in snapshot"),
        ({"topic_id": "former"}, "was deleted and created again"),
        ({"space": "other"}, "in this namespace"),
    ],
)
async def test_a_snapshot_that_would_mislead_or_is_another_namespaces_moves_nothing(
    world: World, to: dict[str, Any], stored: dict[str, Any], why: str
) -> None:
    store_snapshot(world, **stored)
    world.rewind.apply(to)
    await world.job.reconcile_until("Refused")
    assert why in world.job.message()
    assert world.rewind.moves == 0


async def test_with_confirmation_it_goes_to_the_first_records_that_are_left(world: World) -> None:
    store_snapshot(world, offset=4)
    world.job.apply(mode="Rewind", rewind={"group": GROUP, "to": {"snapshot": NAME}, "onExpired": "Skip"})
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [10] * 3
    assert "is deleted" in world.job.message()


async def test_a_time_after_a_rewind_leads_to_its_goal_and_not_to_where_the_group_was_before(world):
    store_snapshot(world)
    await world.rewind.complete(to={"offset": 20})
    time = world.now + timedelta(minutes=20)
    world.now += timedelta(hours=1)
    world.rewind.commit(60, 60, 60)
    await world.rewind.complete(to={"snapshotAt": {"time": time.isoformat()}}, uid="2")
    assert world.rewind.list_offsets() == [20] * 3
    assert "the Rewind's offsets are used instead" in world.job.message()


async def test_nothing_moves_while_kafka_hides_a_topic_of_the_consumer_group(world):
    add_source(world, "payments")
    put_cluster(world, LOGIN)
    deny_operator(world, "All", "Topic", "payments")
    spec = {"clusterRef": {"name": "demo", "namespace": "kafka"}, "topics": ["orders", "payments"]}
    put_object(world, Key("ConsumerGroup", "ns", GROUP), spec)
    world.rewind.apply()
    assert isinstance(await world.job.expect_error(), KafkaRefusedError)
    assert world.rewind.list_offsets() == [100] * 3
