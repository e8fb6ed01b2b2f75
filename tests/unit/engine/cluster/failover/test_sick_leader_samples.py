"""Samples of the offsets around suspected leaders: which requests they need, and what a silent broker costs."""

import asyncio

import pytest

from harness.simulated_engine.world import World
from sluice.engine.cluster.failover import sick_leaders
from sluice.plan.cluster.failover.sick_leaders import Suspect
from sluice.plan.kafka_types import TopicPartition

LED_BY = [TopicPartition("orders", number) for number in range(3)]
"""The partition that each broker leads."""


@pytest.fixture
def world():
    made = World()
    made.kafka.create_topic("orders", placements=[[0, 1, 2], [1, 2, 0], [2, 0, 1]])
    for place in LED_BY:
        made.kafka.produce(*place, *"abc")
    return made


async def sample_around_broker_0(world, witnesses):
    admin = await world.admin()
    suspect = Suspect(0, [LED_BY[0]], witnesses, {frozenset(witnesses)}, [LED_BY[0]])
    [sample] = await sick_leaders.take_samples(admin, await admin.describe_topics(), [suspect], world.now)
    return sample


async def test_a_leader_gets_one_request_for_the_witnesses_of_all_followers(world):
    sample = await sample_around_broker_0(world, {1: LED_BY[1:], 2: LED_BY[2:]})
    assert sample.watermarks == {1: {LED_BY[1]: 3, LED_BY[2]: 3}, 2: {LED_BY[2]: 3}}
    assert sample.log_ends == {broker: {LED_BY[0]: 3} for broker in range(3)}
    for_log_ends, for_witnesses = 3, 2
    assert world.asked["ListOffsets"] == for_log_ends + for_witnesses


async def test_a_leader_that_hangs_hides_only_its_own_witnesses(world, monkeypatch):
    admin = await world.admin()
    read = admin.each_latest_offset

    async def read_unless_from_broker_2(partitions, topics):
        if LED_BY[2] in partitions:
            await asyncio.Event().wait()
        return await read(partitions, topics)

    monkeypatch.setattr(sick_leaders, "_ANSWER_SECONDS", 0.5)
    monkeypatch.setattr(admin, "each_latest_offset", read_unless_from_broker_2)
    sample = await sample_around_broker_0(world, {1: LED_BY[1:]})
    assert sample.watermarks == {1: {LED_BY[1]: 3}}
