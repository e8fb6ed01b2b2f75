"""Snapshots of groups that are scanned together, their obstacles, and their record in the status."""

from datetime import timedelta
from functools import partial

import pytest

from harness.simulated_engine.world import CLUSTER, World, edit_replies
from harness.simulation.kafka.errors import CODES
from sluice.api.group_snapshots import SNAPSHOT_ANNOTATION
from sluice.api.objects import Key
from sluice.journal.group_snapshots import TOPIC
from sluice.journal.rewind_positions import MARK
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.group.groups import (
    A,
    B,
    commit,
    list_kept,
    lose_offsets,
    make_group_world,
    make_snapshot_world,
    put_group,
    scan_later,
)
from tests.unit.engine.group.stopped_groups import READ, put_stopped_group
from tests.unit.engine.last_checks import DestructiveAct, change_after_each_request, reconcile_once
from tests.unit.engine.window import windows

NOW_PLEASE = {SNAPSHOT_ANNOTATION: "now"}


def list_groups(world: World) -> list[str]:
    return [snapshot.group for snapshot in world.snapshots.stored().values()]


async def test_groups_that_can_not_get_a_snapshot_delay_no_other_group(world):
    def withhold(reply, _):
        for topic in reply.topics:
            if topic.name == "hidden":
                topic.error_code, topic.partitions = CODES["REQUEST_TIMED_OUT"], []

    world.kafka.create_topic("hidden")
    commit(world, {TopicPartition("hidden", 0): 0}, "b-blocked")
    edit_replies(world.kafka, "Metadata", withhold)
    shared = put_group(world, "a-shared", type="Share", snapshots=None, annotations=NOW_PLEASE)
    blocked, *sound = (put_group(world, name) for name in ("b-blocked", "c", "d"))
    await world.settle(blocked)
    assert TOPIC not in world.kafka.topics
    await world.settle(shared, blocked, *sound)
    assert (list_groups(world), [len(list_kept(world, key)) for key in (blocked, *sound)]) == (["c", "d"], [0, 1, 1])
    assert "snapshots" not in world.status(shared)
    assert {"InvalidSpec", "KafkaUnreachable"} <= {*world.reasons}


async def test_the_old_snapshots_of_all_groups_are_removed_in_their_own_namespaces(world):
    keys = [
        put_group(world, name, namespace=space, snapshots={"keep": 1}) for name, space in (("g", "ns"), ("h", "other"))
    ]
    await world.settle(*keys)
    world.now = world.now.replace(hour=1)
    await world.settle(*keys)
    removed = [record.key.decode() for record in world.snapshots.records if record.value is None]
    assert (removed, list_groups(world)) == (["ns/g-20261124t001000z", "other/h-20261124t001000z"], ["g", "h"])


async def test_a_group_that_kafka_knows_as_a_share_group_gets_none(world):
    world.kafka.join("g", "a", type="share")
    await world.reconcile(put_group(world, startPosition={"from": "Client"}))
    assert list_groups(world) == []


async def test_a_group_with_snapshots_gets_no_new_one_on_a_read_only_cluster(world):
    await world.settle(key := put_group(world))
    with world.read_only():
        await scan_later(world, key, hours=3)
    assert (world.snapshots.reads, world.snapshots.writes) == (1, 1)
    assert world.condition(key, "SnapshotsTaken") == ("False", "ReadOnly")


async def test_no_snapshot_is_taken_or_removed_while_the_stored_ones_can_not_be_listed(world):
    await world.settle(key := put_group(world, snapshots={"keep": 1}))
    world.kafka.refuses["Fetch"] = "TOPIC_AUTHORIZATION_FAILED"
    await scan_later(world, key, hours=3)
    assert (world.snapshots.writes, world.condition(key, "SnapshotsTaken")) == (1, ("False", "KafkaRefused"))


async def test_a_listing_keeps_the_rest_of_the_status_and_reports_damaged_snapshots(world):
    await world.settle(key := put_group(world, snapshots=None, annotations=NOW_PLEASE))
    before = world.status(key)["snapshots"]
    world.snapshots.add(("ns/g-20261124t002000z", "damaged"))
    await scan_later(world, key, days=1)
    assert (world.status(key)["snapshots"], world.reasons) == (before, ["SnapshotDamaged"])


async def test_a_kafka_without_topic_ids_gets_no_snapshots(world):
    def remove_ids(reply, _):
        for topic in reply.topics:
            topic.topic_id = None

    edit_replies(world.kafka, "Metadata", remove_ids)
    await world.reconcile(key := put_group(world))
    assert (world.snapshots.writes, world.condition(key, "SnapshotsTaken")[0]) == (0, "False")


async def test_a_request_and_the_schedule_each_get_a_snapshot_without_the_mark_of_a_rewind(world):
    commit(world, {A: 5, B: 7, MARK: 0})
    await world.settle(key := put_group(world, annotations=NOW_PLEASE))
    assert world.status(key)["snapshots"]["requested"] == "g-20261124t001000z-manual"
    assert [snapshot.positions for snapshot in world.snapshots.stored().values()] == [{A: 5, B: 7}] * 2


async def test_a_scheduled_snapshot_leaves_the_last_request_answered(world):
    await world.settle(key := put_group(world, annotations=NOW_PLEASE))
    await scan_later(world, key, hours=1)
    status = world.status(key)["snapshots"]
    assert (status["request"], status["requested"], len(status["kept"])) == ("now", "g-20261124t001000z-manual", 3)


async def test_activity_is_noted_before_the_next_snapshot_but_only_with_members(world):
    keys = [
        put_group(world, "busy"),
        put_group(world, "idle"),
        put_group(world, "manual", snapshots=None, annotations=NOW_PLEASE),
    ]
    for key in keys:
        commit(world, {A: 5, B: 7}, key.name)
    await world.settle(*keys)
    for key in keys:
        if key.name != "idle":
            world.kafka.join(key.name, "a")
        commit(world, {A: 6}, key.name)
    world.now += timedelta(minutes=2)
    await world.settle(*keys)
    assert ["activeAt" in world.status(key)["snapshots"] for key in keys] == [True, False, True]


async def test_later_activity_is_written_only_together_with_a_snapshot(world):
    key = await put_stopped_group(world)
    before = world.status(key)["snapshots"]
    world.kafka.join("g", "a")
    commit(world, {A: 50})
    await scan_later(world, key, minutes=1)
    assert world.status(key)["snapshots"] == before
    await scan_later(world, key, hours=1)
    assert world.status(key)["snapshots"]["activeAt"] == "2026-11-24T01:10:00Z"


async def test_a_rewound_idle_group_gets_exactly_one_snapshot_out_of_turn(world):
    key = await put_stopped_group(world)
    await scan_later(world, key, minutes=2)
    commit(world, {A: 1})
    for _ in range(3):
        await scan_later(world, key, seconds=15)
    assert [snapshot.positions[A] for snapshot in world.snapshots.stored().values()] == [5, READ[A], 1]


async def test_a_partition_that_never_had_an_offset_delays_no_snapshot(world):
    commit(world, {A: 5})
    await world.settle(key := put_group(world, startPosition={"from": "Client"}))
    await scan_later(world, key, hours=1)
    assert len(list_kept(world, key)) == 2


async def test_only_sluice_may_write_snapshots_in_its_own_cluster():
    world = make_group_world()
    world.put("MessagingCluster", CLUSTER.name, windows.OWN | {"allowedNamespaces": ["ns"]}, namespace="kafka")
    world.start_nodes()
    world.kafka.create_topic("a")
    await world.settle(put_group(world))
    assert any(acl.name == TOPIC and acl.permission == "Deny" for acl in world.acls)


@pytest.mark.parametrize(("start", "is_noted"), [("Latest", True), ("Client", False)])
async def test_a_new_group_counts_as_active_once_it_has_offsets(world, start, is_noted):
    await world.settle(key := put_group(world, startPosition={"from": start}))
    assert ("activeAt" in world.status(key)["snapshots"]) == is_noted


@pytest.mark.parametrize("partitions", [2, 3], ids=["all partitions had offsets", "one never had any"])
async def test_an_offset_that_expires_during_a_scan_is_not_lost_with_the_last_snapshot_that_has_it(partitions):
    async def prepare() -> World:
        world = make_snapshot_world()
        if partitions > 2:
            world.kafka.add_partitions("a", partitions)
        commit(world, READ)
        await world.settle(put_group(world, startPosition={"from": "Client"}, snapshots={"keep": 1}))
        world.now += timedelta(hours=1)
        return world

    key = Key("ConsumerGroup", "ns", "g")
    next_snapshot = DestructiveAct(
        prepare=prepare, run=partial(reconcile_once, key), is_done=lambda world: len(world.snapshots.records) > 1
    )
    async for request, world in change_after_each_request(next_snapshot, lambda world: lose_offsets(world, B)):
        await scan_later(world, key, seconds=15)
        assert world.offsets["g"] == READ, request
