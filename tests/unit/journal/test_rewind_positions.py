"""A Rewind's offsets are committed together with its mark, which is removed afterwards."""

import pytest

from harness.simulated_engine.world import World, edit_replies
from harness.simulation.kafka import Commit
from sluice.journal.rewind_positions import (
    MARK,
    MarkedPositions,
    move_positions,
    read_marked_positions,
    remove_rewind_mark,
)
from sluice.kafka.errors import KafkaError, KafkaRefusedError, KafkaUnreachableError
from sluice.plan.kafka_types import TopicPartition

FIRST, SECOND = TopicPartition("orders", 0), TopicPartition("orders", 1)
UNKNOWN_TOPIC_OR_PARTITION, TOPIC_AUTHORIZATION_FAILED = 3, 29


@pytest.fixture
def world():
    world = World()
    world.kafka.create_topic(MARK.topic, 1)
    world.kafka.create_topic("orders", 2)
    world.kafka.commit("billing", {FIRST: 7, SECOND: Commit(8, "stays")})
    return world


@pytest.mark.parametrize("metadata", [None, {FIRST: "saved"}])
async def test_the_mark_comes_with_the_offsets_and_is_removed_alone(world, metadata):
    admin = await world.admin()
    await move_positions(admin, "billing", {FIRST: 5}, "proof", metadata)
    offsets, kept = {FIRST: 5, SECOND: 8}, {SECOND: "stays", **(metadata or {})}
    assert (world.asked["OffsetCommit"], world.offsets["billing"]) == (1, {**offsets, MARK: 0})
    assert await read_marked_positions(admin, "billing") == MarkedPositions(offsets, "proof", kept)
    await remove_rewind_mark(admin, "billing")
    assert await read_marked_positions(admin, "billing") == MarkedPositions(offsets, None, kept)


async def test_each_group_is_changed_at_its_own_coordinator(world):
    admin, groups = await world.admin(), ["a", "b", "c"]
    assert len({world.kafka.find_coordinator(group) for group in groups}) > 1
    for group in groups:
        await move_positions(admin, group, {FIRST: 5}, "proof")
        await remove_rewind_mark(admin, group)
        assert world.offsets[group] == {FIRST: 5}
    assert (world.asked["OffsetCommit"], world.asked["OffsetDelete"]) == (3, 3)


async def test_offsets_are_not_read_while_a_transaction_may_still_change_them(world):
    world.kafka.commit("billing", {FIRST: 9}, transaction=world.kafka.begin())
    with pytest.raises(KafkaUnreachableError):
        await read_marked_positions(await world.admin(), "billing")


async def test_a_commit_fails_if_kafka_rejects_any_of_its_offsets(world):
    with pytest.raises(KafkaError):
        await move_positions(await world.admin(), "billing", {FIRST: 5, TopicPartition("orders", 2): 5}, "proof")


async def test_the_mark_of_a_group_that_is_gone_needs_no_removal(world):
    world.kafka.delete_group("billing")
    await remove_rewind_mark(await world.admin(), "billing")
    assert world.offsets == {}


async def test_a_mark_that_kafka_keeps_is_an_error_unless_its_topic_is_gone(world):
    admin, codes = await world.admin(), [TOPIC_AUTHORIZATION_FAILED, UNKNOWN_TOPIC_OR_PARTITION]
    edit_replies(
        world.kafka, "OffsetDelete", lambda reply, _: setattr(reply.topics[0].partitions[0], "error_code", codes.pop())
    )
    await remove_rewind_mark(admin, "billing")
    with pytest.raises(KafkaRefusedError):
        await remove_rewind_mark(admin, "billing")


async def test_a_mark_that_sluice_may_not_delete_is_an_error(world):
    world.deny("Delete", "Group", "billing")
    with pytest.raises(KafkaRefusedError):
        await remove_rewind_mark(await world.admin(), "billing")
