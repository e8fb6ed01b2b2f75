"""Where groups start: a commit of the group itself always counts, and another Kafka is another beginning."""

from typing import Any

import pytest

from harness.simulated_engine.world import ADDRESS, World, once_at
from sluice.api.objects import Key
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.group.groups import commit, fill, lose_offsets, make_group_world

A0, A1 = TopicPartition("a", 0), TopicPartition("a", 1)


@pytest.fixture
def world() -> World:
    made = make_group_world()
    made.kafka.create_topic("a", 2)
    for place in (A0, A1):
        fill(made, place, 7)
    return made


def group(world: World, **spec: Any) -> Key:
    return world.put("ConsumerGroup", "g", {"topics": ["a"], "startPosition": {"from": "Latest"}, **spec})


async def test_what_a_short_job_has_committed_meanwhile_stays(world: World) -> None:
    key = group(world)
    once_at(world.kafka, "before_request", "ListOffsets", lambda: commit(world, {A0: 3}))
    await world.settle(key)
    assert world.offsets["g"] == {A0: 3, A1: 7}


async def test_a_group_begins_in_another_kafka_as_for_the_first_time(world: World) -> None:
    key = group(world)
    await world.settle(key)
    assert world.status(key)["clusterId"] == world.kafka.cluster_id

    world.kafka = world.add_kafka(ADDRESS, cluster_id="another")
    await world.context.clusters.close()
    world.kafka.create_topic("a", 2)
    for place in (A0, A1):
        fill(world, place, 7)
    await world.settle(key)
    assert world.offsets["g"] == {A0: 7, A1: 7}, "it isn't consumed from its first record on"
    assert world.status(key)["clusterId"] == "another"


async def test_an_idle_partition_whose_offset_has_expired_skips_nothing(world: World) -> None:
    key = group(world)
    await world.settle(key)
    lose_offsets(world, A1)
    fill(world, A1, 9)
    await world.settle(key)
    assert world.offsets["g"] == {A0: 7, A1: 7}


async def test_an_idle_partition_of_a_group_that_was_found_running_is_no_new_one(world: World) -> None:
    key = group(world)
    commit(world, {A1: 3})
    world.kafka.join("g", "a")
    await world.settle(key)
    world.kafka.leave("g")
    await world.settle(key)
    assert world.offsets["g"] == {A0: 7, A1: 3}, "it isn't consumed from its first record on"


async def test_condition_and_event_say_how_far_behind_the_group_is_and_where(world: World) -> None:
    key = group(world, lagObjective={"maxRecords": 100})
    await world.settle(key)
    fill(world, A0, 57)
    fill(world, A1, 307)
    await world.settle(key)
    told = "about 350 offsets are not consumed, 300 of them in a-1"
    assert told in world.message(key, "LagWithinObjective")
    assert [message for _, reason, message in world.events if reason == "Lagging" and told in message]
