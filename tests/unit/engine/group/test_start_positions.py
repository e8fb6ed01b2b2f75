"""Where groups start: a commit of the group itself always counts, and another Kafka is another beginning."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import pytest

from sluice.api.objects import Key
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.plan.kafka_types import ClusterDescription, GroupDescription, TopicPartition
from tests.unit.engine.kafka_fakes import BROKERS, World

A0, A1 = TopicPartition("a", 0), TopicPartition("a", 1)


@pytest.fixture
def world() -> World:
    made = World(ConsumerGroupReconciler)
    made.kafka.add_topic("a", 2)
    made.kafka.ends = {A0: 7, A1: 7}
    return made


def group(world: World, **spec: Any) -> Key:
    return world.put("ConsumerGroup", "g", {"topics": ["a"], "startPosition": {"from": "Latest"}, **spec})


async def test_what_a_short_job_has_committed_meanwhile_stays(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    key = group(world)
    latest = world.kafka.latest_offsets

    async def job_runs(places: Sequence[TopicPartition], topics: Any = None) -> dict[TopicPartition, int]:
        world.kafka.offsets["g"] = {A0: 3}
        return await latest(places, topics)

    monkeypatch.setattr(world.kafka, "latest_offsets", job_runs)
    await world.settle(key)
    assert world.kafka.offsets["g"] == {A0: 3, A1: 7}


async def test_a_group_begins_in_another_kafka_as_for_the_first_time(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    key = group(world)
    await world.settle(key)
    assert world.status(key)["clusterId"] == "cluster"

    async def another() -> ClusterDescription:
        return ClusterDescription("another", 0, BROKERS)

    monkeypatch.setattr(world.kafka, "describe_cluster", another)
    world.kafka.offsets.clear()
    del world.kafka.topics["a"]
    world.kafka.add_topic("a", 2)  # with another id
    await world.settle(key)
    assert world.kafka.offsets["g"] == {A0: 7, A1: 7}, "it isn't consumed from its first record on"
    assert world.status(key)["clusterId"] == "another"


async def test_an_idle_partition_whose_offset_has_expired_is_no_new_one(world: World) -> None:
    key = group(world)
    await world.settle(key)
    del world.kafka.offsets["g"][A1]
    world.kafka.ends[A1] = 9
    await world.settle(key)
    assert world.kafka.offsets["g"] == {A0: 7, A1: 9}


async def test_an_idle_partition_of_a_group_that_was_found_running_is_no_new_one(world: World) -> None:
    key = group(world)
    world.kafka.offsets["g"] = {A1: 3}
    world.kafka.groups["g"] = GroupDescription("g", "Stable", "consumer", 1)
    await world.settle(key)
    del world.kafka.groups["g"]
    await world.settle(key)
    assert world.kafka.offsets["g"] == {A0: 7, A1: 3}, "it isn't consumed from its first record on"


async def test_condition_and_event_say_how_far_behind_the_group_is_and_where(world: World) -> None:
    key = group(world, lagObjective={"maxRecords": 100})
    await world.settle(key)
    world.kafka.ends = {A0: 57, A1: 307}
    await world.settle(key)
    told = "about 350 records are not consumed, 300 of them in a-1"
    assert told in world.message(key, "LagWithinObjective")
    assert [message for _, reason, message in world.events if reason == "Lagging" and told in message]
