"""A ConsumerGroup without ``spec.snapshots`` keeps its offsets, at little cost, also where nothing can be stored."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import edit_replies
from sluice.journal.group_snapshots import TOPIC
from tests.unit.engine.group.groups import (
    A,
    B,
    commit,
    fill,
    list_kept,
    lose_object,
    lose_offsets,
    put_group,
    recreate_topic,
    scan_later,
)
from tests.unit.engine.group.rewinds import add_rewind
from tests.unit.engine.group.stopped_groups import READ, put_expired_group, put_stopped_group


def hide_topic_ids(world):
    def remove_ids(reply, _):
        for topic in reply.topics:
            topic.topic_id = None

    edit_replies(world.kafka, "Metadata", remove_ids)


OBSTACLES = {
    "no ACL": lambda world: world.deny("All", "Topic", TOPIC),
    "no Create": lambda world: (world.deny("Create", "Topic", TOPIC), world.deny("Create", "Cluster")),
    "no Write": lambda world: world.deny("Write", "Topic", TOPIC),
    "no topic ids": hide_topic_ids,
}


def count_status_writes(world, key):
    return sum(write.key == key for write in world.writes)


@pytest.mark.parametrize("start", ["Latest", "Earliest", "Client"])
async def test_offsets_that_expire_while_kubernetes_is_lost_come_back(world, start):
    spec = {"snapshots": None, "startPosition": {"from": start}}
    lose_object(world, await put_expired_group(world, **spec))

    await world.settle(put_group(world, **spec))

    assert world.offsets["g"] == READ


async def test_a_group_that_stops_is_saved_at_once(world):
    key = await put_stopped_group(world, snapshots=None)

    await scan_later(world, key, minutes=2)

    assert [snapshot.positions for snapshot in world.snapshots.stored().values()] == [READ]


async def test_a_group_that_stops_between_two_scheduled_snapshots_repeats_nothing(world):
    world.kafka.join("g", "a")
    commit(world, {A: 5, B: 7})
    await world.settle(key := put_group(world, snapshots={"every": "1d"}))
    commit(world, READ)
    await scan_later(world, key, minutes=2)
    world.kafka.leave("g")
    world.deny("DescribeConfigs", "Cluster")  # the offsets expire sooner than in a week
    await scan_later(world, key, minutes=2)

    lose_offsets(world)
    await scan_later(world, key, seconds=15)

    assert world.offsets["g"] == READ


@pytest.mark.parametrize("obstacle", OBSTACLES)
async def test_offsets_survive_where_none_can_be_stored_and_the_cluster_reports_that_once(world, obstacle):
    OBSTACLES[obstacle](world)
    key = await put_expired_group(world, snapshots=None)

    await world.settle(key)

    assert world.offsets["g"] == READ
    assert [name for name, reason, _ in world.events if reason != "OffsetsRestored"] == ["demo"]
    assert [(one["type"], one["status"]) for one in world.status(key)["conditions"]] == [("Ready", "True")]


async def test_a_refused_snapshot_is_tried_again_only_after_ten_minutes(world):
    denial = world.deny("Write", "Topic", TOPIC)
    await world.settle(key := put_group(world, snapshots=None))
    world.kafka.remove_acl(denial)

    await scan_later(world, key, minutes=9)
    assert not world.snapshots.stored()
    await scan_later(world, key, minutes=1)
    assert len(world.snapshots.stored()) == 1


async def test_a_rewind_just_before_the_expiry_counts_without_a_stored_snapshot(world):
    world.deny("All", "Topic", TOPIC)
    key = await put_expired_group(world, snapshots=None)
    add_rewind(world, {A: 1})

    await world.settle(key)

    assert world.offsets["g"] == {A: 1, B: 7}


async def test_without_topic_ids_a_topic_that_was_created_again_gets_no_old_offsets(world):
    hide_topic_ids(world)
    key = await put_expired_group(world, snapshots=None)
    recreate_topic(world, "a", 2)

    await world.try_reconcile(key)
    await scan_later(world, key, seconds=15)

    assert "g" not in world.offsets


async def lose_without_copy(world, start):
    world.deny("All", "Topic", TOPIC)
    key = await put_expired_group(world, snapshots=None, startPosition=start)
    world.restart()
    await world.settle(key)
    return key


@pytest.mark.parametrize(
    "start", [{"from": "Latest"}, {"from": "Earliest"}, {"from": "Time", "time": "2020-01-01T00:00:00Z"}]
)
async def test_no_start_position_replaces_offsets_of_which_there_is_no_copy(world, start):
    key = await lose_without_copy(world, start)
    await scan_later(world, key, minutes=5)  # the status catches up with the group's state
    writes = count_status_writes(world, key)

    await scan_later(world, key, minutes=5)

    assert "g" not in world.offsets
    assert world.condition(key, "OffsetsKept") == ("False", "OffsetsLost")
    assert count_status_writes(world, key) == writes


@pytest.mark.parametrize("obstacle", OBSTACLES)
async def test_no_start_position_replaces_a_single_offset_of_which_there_is_no_copy(world, obstacle):
    OBSTACLES[obstacle](world)
    key = await put_stopped_group(world, snapshots=None)
    await scan_later(world, key, days=7)
    world.restart()
    lose_offsets(world, B)

    for _ in range(3):
        await scan_later(world, key, hours=13)

    assert world.offsets["g"] == {A: READ[A]}
    assert "OffsetsLost" in world.reasons


async def test_a_partition_that_never_had_an_offset_gets_its_start_where_no_copy_can_be_stored(world):
    world.deny("All", "Topic", TOPIC)
    world.kafka.join("g", "a")
    commit(world, {A: 5})
    await world.settle(key := put_group(world, snapshots=None))
    world.kafka.leave("g")
    world.restart()

    await scan_later(world, key, minutes=5)

    assert world.offsets["g"] == {A: 5, B: 100}


async def test_a_person_continues_such_a_group_by_setting_a_time(world):
    await lose_without_copy(world, {"from": "Latest"})

    key = put_group(world, snapshots=None, startPosition={"from": "Time", "time": "2020-01-01T00:00:00Z"})
    await world.settle(key)

    assert world.offsets["g"] == {A: 0, B: 0}


@pytest.mark.parametrize(
    ("time", "offsets"), [("2020-01-01T00:00:00.123456Z", None), ("2021-01-01T00:00:00Z", {A: 0, B: 0})]
)
async def test_an_edit_continues_such_a_group_only_if_it_changes_the_time(world, time, offsets):
    await lose_without_copy(world, {"from": "Time", "time": "2020-01-01T00:00:00.123456Z"})

    key = put_group(world, snapshots=None, startPosition={"from": "Time", "time": time}, deletionPolicy="Delete")
    await world.settle(key)

    assert world.offsets.get("g") == offsets


@pytest.mark.parametrize("is_denied", [False, True])
async def test_a_group_that_a_person_deleted_starts_again(world, is_denied):
    if is_denied:
        world.deny("All", "Topic", TOPIC)
    key = await put_stopped_group(world, snapshots=None)

    lose_offsets(world)
    await scan_later(world, key, minutes=5)

    assert world.offsets["g"] == {A: 100, B: 100}
    assert world.reasons[-1] == "GroupDeleted"


async def test_the_snapshot_from_before_a_deletion_outlasts_the_stop_of_the_consumers(world):
    key = await put_stopped_group(world, snapshots=None)
    await scan_later(world, key, minutes=2)
    (before,) = list_kept(world, key)
    lose_offsets(world)
    await scan_later(world, key, minutes=2)

    fill(world, A, 110)
    commit(world, {A: 110})
    await scan_later(world, key, hours=2)

    assert before in list_kept(world, key)
    assert world.snapshots.stored()[before].positions == READ


async def test_the_history_of_a_removed_schedule_stays(world):
    key = await put_stopped_group(world)
    history = list_kept(world, key)
    put_group(world, snapshots=None)

    for offset in (20, 30):
        commit(world, {A: offset})
        await scan_later(world, key, hours=2)

    assert list_kept(world, key)[:-1] == history


async def lose_in_at_most_once_topic(world, last_seen):
    world.put("Topic", "a", {"delivery": "AtMostOnce"})
    key = await put_stopped_group(world, snapshots=None)
    await scan_later(world, key, days=7)
    lose_offsets(world)
    world.now += timedelta(seconds=last_seen)
    return key


async def test_a_group_of_an_at_most_once_topic_gets_offsets_back_that_were_just_seen(world):
    key = await lose_in_at_most_once_topic(world, last_seen=15)

    await world.settle(key)

    assert world.offsets["g"] == READ


async def test_a_person_decides_on_older_offsets_in_an_at_most_once_topic(world):
    key = await lose_in_at_most_once_topic(world, last_seen=3600)

    error = await world.try_reconcile(key)

    assert "g" not in world.offsets
    assert error.reason == "OffsetsLost"


async def test_an_old_offset_at_the_end_of_an_at_most_once_topic_comes_back(world):
    world.put("Topic", "a", {"delivery": "AtMostOnce"})
    key = await put_stopped_group(world, snapshots=None)
    commit(world, {A: 100})
    await scan_later(world, key, days=7)
    lose_offsets(world)
    world.restart()

    error = await world.try_reconcile(key)

    assert world.offsets["g"] == {A: 100}
    assert error.reason == "OffsetsLost"


@pytest.mark.parametrize("start", [{"from": "Latest"}, {"from": "Time", "time": "2020-01-01T00:00:00Z"}])
async def test_the_end_doesnt_replace_offsets_without_a_copy_in_an_at_most_once_topic(world, start):
    world.put("Topic", "a", {"delivery": "AtMostOnce"})
    world.deny("All", "Topic", TOPIC)
    await put_expired_group(world, snapshots=None)
    world.restart()

    error = await world.try_reconcile(put_group(world, snapshots=None, startPosition=start))

    assert "g" not in world.offsets
    assert error.reason == "OffsetsLost"


async def test_a_running_group_costs_one_write_a_day_and_an_idle_one_none(world):
    running, idle = (put_group(world, name, snapshots=None) for name in ("running", "idle"))
    await world.settle(running, idle)
    world.kafka.join("running", "a")
    fill(world, A, 200)
    world.now += timedelta(minutes=2)
    await world.settle(running, idle)
    before = world.snapshots.reads, world.snapshots.writes, count_status_writes(world, running)
    idle_writes = count_status_writes(world, idle)

    for turn in range(1, 13):  # three days
        commit(world, {A: 100 + turn}, "running")
        world.now += timedelta(hours=6)
        await world.settle(running, idle)

    after = world.snapshots.reads, world.snapshots.writes, count_status_writes(world, running)
    assert [now - then for now, then in zip(after, before, strict=True)] == [3, 3, 3]
    assert count_status_writes(world, idle) == idle_writes
    assert len(world.snapshots.stored()) == 2
