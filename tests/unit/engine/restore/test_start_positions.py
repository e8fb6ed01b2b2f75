"""A ConsumerGroup skips nothing in a restored or promoted cluster, although its status has stayed in the old one."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.plan.times import format_time
from tests.unit.engine.restore.reconciling import reconcile_often
from tests.unit.engine.restore.restores import (
    advance,
    archive_kafka,
    lose_everything,
    pass_time,
    read_unconsumed,
    restart_operator,
    story,
)
from tests.unit.engine.standby.standbys import follow, promote, start_standby

FIRST = ("payments", 0)
ADDED = ("payments", 1)
ALL_UNREAD = {FIRST: [b"read"], ADDED: [b"pay-1", b"pay-2"]}
ADDED_UNREAD = {FIRST: [], ADDED: [b"pay-1", b"pay-2"]}


def add_payments(kafka, *, has_offset=True):
    """The group hasn't committed in the second partition, which was added later."""
    kafka.create_topic("payments", 2)
    kafka.produce(*FIRST, b"read")
    kafka.produce(*ADDED, b"pay-1", b"pay-2")
    if has_offset:
        kafka.commit("payouts", {FIRST: 1})


async def restore_payments(world, *, has_offset=True):
    add_payments(world.kafka, has_offset=has_offset)
    await archive_kafka(world)
    await lose_everything(world)
    assert (await advance(world))["phase"] == "Completed"
    await pass_time(world, 60)


def apply_group(world, start="Latest", *, is_new=False, topics=("payments",)):
    """Unless it ``is_new``, the object was applied together with the cluster. Its time is after all records."""
    position = {"from": start}
    if start == "Time":
        position["time"] = format_time(world.now)
    created = world.now if is_new else world.now - timedelta(hours=1)
    spec = {"topics": list(topics), "startPosition": position}
    return world.put("ConsumerGroup", "payouts", spec, creationTimestamp=format_time(created))


def read_notices(world, key):
    return " ".join(notice["message"] for notice in world.status(key).get("notices", ()))


@pytest.mark.parametrize("start", ["Latest", "Time"])
@pytest.mark.parametrize("is_new", [False, True])
@story
async def test_a_partition_without_an_offset_is_read_from_its_first_record(world, start, is_new):
    await restore_payments(world)
    await reconcile_often(world, key := apply_group(world, start, is_new=is_new))
    assert read_unconsumed(world.kafka, "payouts") == ADDED_UNREAD
    assert "no committed offset in payments-1 after the restore or promotion" in read_notices(world, key)
    assert [notice["reason"] for notice in world.status(key)["notices"]] == ["NoOffset"]
    assert world.status(key)["partitions"] == {"payments": 2}


@pytest.mark.parametrize("has_offset", [True, False])
@story
async def test_a_group_skips_nothing_after_a_promotion(world, has_offset):
    add_payments(world.kafka, has_offset=has_offset)
    await start_standby(world)
    key = apply_group(world)
    await follow(world)
    promote(world, "Failover")
    assert (await advance(world, 12))["phase"] == "Completed"
    await reconcile_often(world, key)
    assert read_unconsumed(world.kafka, "payouts") == (ADDED_UNREAD if has_offset else ALL_UNREAD)


@story
async def test_a_status_from_a_backup_shows_that_a_group_without_offsets_isnt_new(world):
    await restore_payments(world, has_offset=False)
    key = apply_group(world, is_new=True)
    (previous,) = (await world.context.restores.read(CLUSTER)).previous_ids(world.kafka.topics["payments"].id)
    world.merge(key, {"status": {"clusterId": "cluster", "unstartedTopicIds": {"payments": previous}}})
    await reconcile_often(world, key)
    assert read_unconsumed(world.kafka, "payouts") == ALL_UNREAD


@pytest.mark.parametrize(("start", "is_new"), [("Latest", True), ("Time", False)])
@story
async def test_a_new_group_and_a_first_start_by_time_follow_the_spec(world, start, is_new):
    await restore_payments(world, has_offset=False)
    await reconcile_often(world, key := apply_group(world, start, is_new=is_new))
    assert read_unconsumed(world.kafka, "payouts") == {FIRST: [], ADDED: []}
    assert "restore" not in read_notices(world, key)


@story
async def test_a_partition_is_remembered_while_the_group_has_members(world):
    await restore_payments(world)
    world.kafka.join("payouts", ["payments"])
    await reconcile_often(world, key := apply_group(world))
    assert "Set auto.offset.reset=earliest" in read_notices(world, key)
    world.kafka.leave("payouts")
    await restart_operator(world)
    await reconcile_often(world, key)
    assert read_unconsumed(world.kafka, "payouts") == ADDED_UNREAD


@story
async def test_a_restored_topic_that_is_added_to_the_group_later_starts_at_its_end(world):
    await restore_payments(world)
    await reconcile_often(world, apply_group(world))
    await reconcile_often(world, apply_group(world, topics=("payments", "orders")))
    assert read_unconsumed(world.kafka, "payouts")["orders", 0] == []
