"""A group that is deleted with a Topic comes back with the topic, whichever of them goes first."""

import pytest

from harness.simulated_engine.world import World
from harness.simulation.kafka import Commit
from sluice.api.objects import Key
from sluice.engine.group.deletion import DeletionStep
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.finalizers import finalizer_of
from sluice.engine.runtime.steps import DepartureReason
from tests.support.commit_metadata import read_metadata
from tests.unit.engine.window.windows import (
    ORDERS,
    commit,
    list_offsets,
    list_windows,
    put_topic,
    put_used_topic,
    restore_topic,
    settle_all,
)


async def delete_group(world: World) -> None:
    spec = {"topics": ["orders"], "deletionPolicy": "Delete", "allowRemovalOf": "billing"}
    key = world.put("ConsumerGroup", "billing", spec, finalizers=[finalizer_of("ConsumerGroup")])
    world.merge(key, {"status": {"groupId": "billing", "clusterId": "cluster"}})
    world.delete(key)
    await DeletionStep(world.context).leave(key, world.context.index.resource(key), DepartureReason.DELETING)
    assert "billing" not in list_offsets(world)


async def restored_offsets(world: World) -> object:
    await settle_all(world)
    restore_topic(world, *list_windows(world))
    await settle_all(world)
    return list_offsets(world).get("billing")


@pytest.mark.parametrize("order", ["group, Topic", "Topic, group", "Topic, window, commit, group"])
async def test_the_offsets_come_back_with_the_topic(world: World, order: str) -> None:
    key, offset = await put_used_topic(world), 40
    for step in order.split(", "):
        if step == "group":
            await delete_group(world)
        elif step == "Topic":
            world.delete(key)
        elif step == "window":
            await settle_all(world)
        else:
            commit(world, offset := 70)
    assert await restored_offsets(world) == {ORDERS: offset}


@pytest.mark.parametrize("has_expired", [False, True])
async def test_the_last_metadata_comes_back_with_the_offsets(world, has_expired):
    key = await put_used_topic(world)
    world.delete(key)
    await settle_all(world)
    world.kafka.commit("billing", {ORDERS: Commit(40, "done: 42")})
    if has_expired:
        await settle_all(world, days=1)
        world.kafka.delete_group("billing", "expiry")
    else:
        await delete_group(world)
    assert await restored_offsets(world) == {ORDERS: 40}
    assert read_metadata(world.kafka, "billing") == {ORDERS: "done: 42"}


async def test_a_group_that_was_deleted_long_before_stays_deleted(world: World) -> None:
    key = await put_used_topic(world)
    await delete_group(world)
    await settle_all(world, days=2)
    world.delete(key)
    assert await restored_offsets(world) is None


async def test_nothing_is_saved_without_a_window_or_while_the_group_has_members(world: World) -> None:
    await put_used_topic(world)
    world.kafka.join("billing", "orders")
    with pytest.raises(WaitingError, match="has members"):
        await delete_group(world)
    assert world.exists(Key("ConsumerGroup", "ns", "billing"))
    world.kafka.leave("billing")
    put_topic(world, "plain")
    await settle_all(world)
    await delete_group(world)
    assert world.read_ledger() == {}
