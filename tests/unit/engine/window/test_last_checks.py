"""Changes that arrive while Sluice is about to delete a topic at the end of its deletion window."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from tests.unit.engine.last_checks import DestructiveAct, change_after_each_request, list_unnoticed, reconcile_once
from tests.unit.engine.window.holds import hold
from tests.unit.engine.window.windows import (
    list_windows,
    make_window_world,
    open_window,
    put_topic,
    restore_topic,
    settle_all,
)


def find_window(world: World) -> Key:
    (window,) = list_windows(world)
    return window


async def reconcile_window(world: World) -> None:
    await reconcile_once(find_window(world), world)


def is_deleted(world: World) -> bool:
    return bool(world.deleted_topics)


async def let_window_pass() -> World:
    world = make_window_world()
    await open_window(world)
    world.now += timedelta(days=31)
    return world


END_OF_WINDOW = DestructiveAct(prepare=let_window_pass, run=reconcile_window, is_done=is_deleted)


async def test_a_hold_saves_the_topic_until_the_deletion_is_sent() -> None:
    assert await list_unnoticed(END_OF_WINDOW, hold) == []


async def test_a_restore_saves_the_topic_until_the_deletion_is_sent() -> None:
    assert (
        await list_unnoticed(END_OF_WINDOW, lambda world: world.deliver(restore_topic(world, find_window(world)))) == []
    )


async def test_cancelling_saves_the_topic_until_the_deleted_topic_is_read_just_before_the_deletion() -> None:
    unnoticed = await list_unnoticed(END_OF_WINDOW, lambda world: world.kubernetes.delete(*find_window(world)))
    assert unnoticed == ["get DeletedTopic"]


async def delete_empty_topic_with_minimum_retention() -> World:
    """Without records, the minimum retention keeps nothing, so the countdown is over as soon as it begins."""
    world = make_window_world()
    key = put_topic(world, "payments", partitions=2)
    await settle_all(world)
    world.delete(key)
    await world.settle(key)
    return world


async def test_no_record_that_kafka_accepts_before_producers_are_stopped_is_deleted_with_an_empty_topic() -> None:
    def produce_if_allowed(world: World) -> None:
        world.is_accepted = not any(acl.name == "orders" and acl.permission == "Deny" for acl in world.acls)
        if world.is_accepted:
            world.kafka.produce("orders", 1, ("key", "payment"))

    async def reconcile_twice(world: World) -> None:
        window = find_window(world)
        await reconcile_once(window, world)
        await reconcile_once(window, world)

    deletion = DestructiveAct(
        prepare=delete_empty_topic_with_minimum_retention, run=reconcile_twice, is_done=is_deleted
    )
    outcomes = set()
    async for request, world in change_after_each_request(deletion, produce_if_allowed):
        assert is_deleted(world) != world.is_accepted, request
        outcomes.add(world.is_accepted)
    assert outcomes == {True, False}


@pytest.mark.parametrize("partition", range(3))
async def test_a_record_in_any_partition_starts_the_countdown_again(world: World, partition: int) -> None:
    await open_window(world, partitions=3)
    await settle_all(world, days=29)
    world.kafka.produce("orders", partition, ("key", "from a super user"))
    await settle_all(world, days=2)
    assert not is_deleted(world)
    await settle_all(world, days=30)
    assert is_deleted(world)
