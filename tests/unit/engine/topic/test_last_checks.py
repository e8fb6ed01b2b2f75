"""Changes that arrive while Sluice is about to delete a topic or its records."""

from dataclasses import replace
from datetime import timedelta
from functools import partial

import pytest

from harness.simulated_engine.world import World
from tests.unit.engine.last_checks import DestructiveAct, list_unnoticed, reconcile_once
from tests.unit.engine.topic.retention import (
    DAY,
    KEY,
    commit,
    find_start,
    make_retention_world,
    put_topic,
    read_retention_days,
    reconcile_later,
    set_classes,
    write_records,
)

PARTITIONS = 3
UNTIL_BILLED = {"groups": ["billing"], "atMost": "7d"}


def put_hold(world: World) -> None:
    world.put("RetentionHold", "case", {"topics": ["orders"], "reason": "case 4711"})


def add_acl_of_hold(world: World) -> None:
    world.kafka.add_acl("User:*", "Delete", "Topic", "orders", permission="Deny")


def edit_unwatched(world: World, **spec: object) -> None:
    """Change the Topic in the API server, while the operator's watch lags."""
    world.kubernetes.merge(*KEY, {"spec": spec})


async def delete_topic_object(days_ago: int = 0) -> World:
    """One broker leads all partitions, so that each lookup of their offsets is one request."""
    world = make_retention_world()
    topic = world.kafka.create_topic("orders", placements=[[0]] * PARTITIONS)
    put_topic(world, None, deletionPolicy="Delete", allowRemovalOf=topic.id, partitions=PARTITIONS)
    await reconcile_later(world)
    for partition in range(PARTITIONS):
        world.kafka.produce("orders", partition, ("key", "old"))
    world.delete(KEY)
    world.now += timedelta(days=days_ago)
    return world


DELETION = DestructiveAct(
    prepare=delete_topic_object, run=partial(reconcile_once, KEY), is_done=lambda world: bool(world.deleted_topics)
)
LATE_DELETION = replace(DELETION, prepare=partial(delete_topic_object, days_ago=1))
both_deletions = pytest.mark.parametrize("deletion", [DELETION, LATE_DELETION], ids=["on time", "late"])


@both_deletions
async def test_retain_saves_a_topic_until_its_object_is_read_just_before_the_deletion(deletion: DestructiveAct) -> None:
    assert await list_unnoticed(deletion, partial(edit_unwatched, deletionPolicy="Retain")) == ["get Topic"]


@both_deletions
async def test_removing_the_finalizer_saves_a_topic_until_its_object_is_read(deletion: DestructiveAct) -> None:
    assert await list_unnoticed(deletion, lambda world: world.kubernetes.delete(*KEY, force=True)) == ["get Topic"]


@both_deletions
async def test_a_hold_saves_a_topic_until_the_deletion_is_sent(deletion: DestructiveAct) -> None:
    assert await list_unnoticed(deletion, put_hold) == []


async def test_the_acl_of_an_unknown_hold_saves_a_topic_until_the_acls_are_read() -> None:
    assert await list_unnoticed(DELETION, add_acl_of_hold) == ["DescribeAcls", "get Topic"]


@both_deletions
async def test_a_topic_that_is_created_again_is_never_deleted_in_place_of_the_old_one(deletion: DestructiveAct) -> None:
    def create_again(world: World) -> None:
        world.kafka.delete_topic("orders")
        world.kafka.create_topic("orders", PARTITIONS)

    assert await list_unnoticed(deletion, create_again) == []


@pytest.mark.parametrize("partition", range(PARTITIONS))
async def test_a_record_in_any_partition_stops_a_late_deletion_until_the_offsets_are_read(partition: int) -> None:
    unnoticed = await list_unnoticed(
        LATE_DELETION, lambda world: world.kafka.produce("orders", partition, ("key", "new"))
    )
    assert unnoticed == ["ListOffsets", "get Topic"]


async def consume_old_records() -> World:
    world = make_retention_world()
    put_topic(world, until=UNTIL_BILLED)
    await reconcile_later(world)
    write_records(world, 9, 8, 1)
    commit(world, billing=3)
    world.now += timedelta(minutes=1)
    return world


TRIMMING = DestructiveAct(
    prepare=consume_old_records, run=partial(reconcile_once, KEY), is_done=lambda world: find_start(world) > 0
)


async def test_a_hold_saves_consumed_records_until_their_deletion_is_sent() -> None:
    assert await list_unnoticed(TRIMMING, put_hold) == []


async def test_the_acl_of_an_unknown_hold_saves_consumed_records_until_the_last_request() -> None:
    assert await list_unnoticed(TRIMMING, add_acl_of_hold) == ["DescribeAcls"]


async def test_another_group_in_the_spec_saves_consumed_records_until_the_topic_object_is_read() -> None:
    add_group = partial(edit_unwatched, retention={"untilConsumedBy": {"groups": ["billing", "audit"]}})
    assert await list_unnoticed(TRIMMING, add_group) == ["get Topic", "DescribeAcls"]


async def test_a_change_of_the_classes_saves_consumed_records_until_their_deletion_is_sent() -> None:
    assert await list_unnoticed(TRIMMING, lambda world: set_classes(world, {"name": "standard", "keep": "30d"})) == []


async def confirm_shorter_retention() -> World:
    world = make_retention_world()
    put_topic(world, None, config={"retention.ms": str(7 * DAY)})
    await reconcile_later(world)
    write_records(world, 5)
    put_topic(world, None, config={"retention.ms": str(DAY)}, allowShorterRetention={"retention.ms": str(DAY)})
    return world


async def test_a_shorter_retention_can_be_taken_back_until_the_topic_object_is_read() -> None:
    shortening = DestructiveAct(
        prepare=confirm_shorter_retention,
        run=partial(reconcile_once, KEY),
        is_done=lambda world: read_retention_days(world) < 7,
    )
    take_back = partial(edit_unwatched, config={"retention.ms": str(7 * DAY)})
    # The requests after this read let Kafka validate the change, and write the change to the audit log.
    assert (await list_unnoticed(shortening, take_back))[0] == "get Topic"
