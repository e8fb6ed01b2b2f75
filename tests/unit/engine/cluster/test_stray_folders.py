"""Stray folders: when brokers are asked, what is deleted, when replicas return, and what an Erasure lists."""

from dataclasses import replace
from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, edit_replies
from sluice.engine.cluster.stray_folders import StrayFolderCleaner
from sluice.engine.erasure.find_key_copies import find_copies
from sluice.kafka.supervisors import NoSupervisorError, SupervisorError, SupervisorUnreachableError
from sluice.plan.cluster.pods.starting_brokers import StartingBrokers
from tests.unit.engine.cluster.stray_world import (
    leave_folder,
    make_stray_world,
    put_hold,
    reconcile,
    start_log_again,
)

MINUTE = timedelta(minutes=1)


@pytest.fixture
def world():
    return make_stray_world()


def read_bytes(world):
    return world.read_metric("sluice_stray_bytes", namespace="kafka", cluster="demo", broker="2")


def has_replicas_back(world):
    return any(2 in partition.replicas for partition in world.kafka.topics["orders"].partitions)


async def test_replicas_return_only_when_the_last_stray_folder_is_gone(world):
    world.disks.at_once = 1
    for left in (1024, 0):
        await reconcile(world, returns=True)
        assert (read_bytes(world), has_replicas_back(world)) == (left, False)
    strays = await reconcile(world, returns=True)
    assert (read_bytes(world), has_replicas_back(world), strays.entries) == (0, True, [])
    assert (
        world.events[0][2]
        == "Sluice deleted 1 stray folder of topic orders on broker 2, which freed 1Ki. Stray folders contain leftover "
        "data of replicas that were moved or deleted"
    )


async def test_held_folders_are_reported_once_and_replicas_return_beside_them(world):
    hold = put_hold(world)
    for _ in range(2):
        strays = await reconcile(world, returns=True)
        world.now += MINUTE
    assert (read_bytes(world), has_replicas_back(world)) == (2048, True)
    assert strays.notes == [message for _, reason, message in world.events if reason == "StrayFolders"]
    assert "until their RetentionHold ends" in strays.notes[0]
    world.delete(hold)
    await reconcile(world)
    assert world.disks.folders == []


async def test_a_hold_that_is_created_while_kafka_is_asked_keeps_the_folders(world):
    def hold_after_holds_were_read(reply, _):
        if world.asked["DescribeAcls"] and reply.topics:
            put_hold(world)

    edit_replies(world.kafka, "Metadata", hold_after_holds_were_read)
    await reconcile(world)
    assert len(world.disks.folders) == 2


async def test_a_hold_that_only_kafkas_acls_show_keeps_the_folders(world):
    world.kafka.add_acl("User:*", "Delete", "Topic", "orders", permission="Deny")
    await reconcile(world)
    assert len(world.disks.folders) == 2


async def test_the_acls_that_protect_sluices_own_topics_are_not_taken_for_a_hold(world):
    topic = world.kafka.create_topic("sluice-replay-audit", placements=[[0, 1]])
    world.kafka.add_acl("User:*", "Delete", "Topic", topic.name, permission="Deny")
    world.disks.folders = [leave_folder(world, topic.name, 0)]
    await reconcile(world)
    assert world.disks.folders == []


@pytest.mark.parametrize("new_records", [0, 1, 5])
async def test_a_folder_is_kept_if_its_partition_started_again_however_long_the_new_log_is(world, new_records):
    start_log_again(world, "orders", 0)
    for _ in range(new_records):
        world.kafka.produce("orders", 0, "b record")
    [entry] = (await reconcile(world)).entries
    assert [folder.partition for folder in world.disks.folders] == [0]
    assert "the folders of topic orders may be the only copy of some records" in entry.message
    assert ("demo", "StrayFolders", entry.message) in world.events


async def test_a_folder_is_kept_if_the_live_log_starts_after_it(world):
    start_log_again(world, "orders", 0)
    world.kafka.produce("orders", 0, "new", "newer")
    world.kafka.delete_records("orders", 0, 2)
    [entry] = (await reconcile(world)).entries
    assert [folder.partition for folder in world.disks.folders] == [0]
    assert "live partitions don't contain their last records" in entry.message


async def test_a_folder_is_deleted_if_the_live_log_continues_it_also_after_earlier_records_expired(world):
    world.disks.folders.append(leave_folder(world, "orders", 0, "a second folder of the partition"))
    world.disks.folders.append(leave_folder(world, "orders", 1))
    del world.disks.folders[1]
    world.kafka.produce("orders", 0, "later")
    world.kafka.delete_records("orders", 1, 1)
    await reconcile(world)
    assert world.disks.folders == []


async def test_a_kept_folder_is_compared_once_is_checked_ever_more_rarely_and_keeps_no_replicas_away(world):
    for index in (0, 1):
        start_log_again(world, "orders", index)
    await reconcile(world, returns=True)
    assert has_replicas_back(world)
    world.asked.clear()
    world.disks.lists = 0
    for _ in range(120):
        world.now += MINUTE / 2
        await reconcile(world)
    assert set(world.asked) == {"DescribeCluster", "DescribeAcls", "Metadata"}
    assert world.disks.lists <= 3 * 12 + 3, "each broker every five minutes, and a little more often at first"
    assert len(world.disks.folders) == 2


async def test_a_kept_folder_is_judged_again_when_its_topic_is_gone(world):
    start_log_again(world, "orders", 0)
    await reconcile(world)
    del world.kafka.topics["orders"]
    world.now += MINUTE
    [entry] = (await reconcile(world)).entries
    assert "Kafka has no record that the topic was deleted" in entry.message
    [folder] = world.disks.folders
    world.disks.folders = [replace(folder, evidence=replace(folder.evidence, topic_deleted=True))]
    world.now += MINUTE
    await reconcile(world)
    assert world.disks.folders == []


async def test_many_large_batches_are_compared_in_several_checks_and_kept_folders_do_not_delay_the_others(world):
    world.kafka.create_topic("films", placements=[[0, 1]] * 80)
    world.disks.folders = [leave_folder(world, "films", index, bytes(1_000_000)) for index in range(80)]
    for index in range(70):
        start_log_again(world, "films", index)
    first = await reconcile(world)
    assert (first.clearing, len(world.disks.folders), world.events) == ({2}, 80, [])
    assert "are being compared" in first.entries[0].message
    await reconcile(world)
    assert [folder.partition for folder in world.disks.folders] == list(range(70))


async def test_a_leader_that_does_not_answer_decides_nothing_and_keeps_no_replicas_away(world):
    world.kafka.throttles = True
    strays = await reconcile(world)
    assert (strays.clearing, len(world.disks.folders)) == (set(), 2)
    assert "until Kafka reports" in strays.entries[0].message
    world.kafka.throttles = False
    world.now += MINUTE
    await reconcile(world)
    assert world.disks.folders == []


async def test_the_folders_of_an_absent_topic_are_kept_until_its_deletion_is_on_record(world):
    del world.kafka.topics["orders"]
    [entry] = (await reconcile(world)).entries
    assert len(world.disks.folders) == 2
    assert "Kafka has no record that the topic was deleted" in entry.message
    world.disks.folders = [
        replace(folder, evidence=replace(folder.evidence, topic_deleted=True)) for folder in world.disks.folders
    ]
    world.now += MINUTE
    await reconcile(world)
    assert world.disks.folders == []


async def test_a_broker_that_waits_for_room_gets_its_stray_folders_deleted(world):
    world.kafka.stop_broker(2)
    await reconcile(world)
    assert len(world.disks.folders) == 2, "a broker that is down isn't asked"
    await reconcile(world, full=True)
    assert world.disks.folders == []


async def test_the_report_outlasts_the_operator_while_the_broker_is_away(world):
    put_hold(world)
    before = (await reconcile(world)).entries
    world.kafka.stop_broker(2)
    world.cleaner = StrayFolderCleaner(world.context)
    assert (await reconcile(world)).entries == before != []


async def test_clean_brokers_are_asked_rarely_but_after_each_start_and_kafka_never(world):
    world.disks.folders = []
    for _ in range(3):
        await reconcile(world)
        world.now += MINUTE
    assert (world.disks.lists, set(world.asked)) == (3, {"DescribeCluster"})
    for change in (world.kafka.stop_broker, world.kafka.start_broker):
        change(2)
        await reconcile(world)
    assert world.disks.lists == 4


async def test_an_earlier_image_is_named_in_the_status_and_delays_nothing(world):
    world.disks.error = NoSupervisorError("nothing listens")
    strays = await reconcile(world)
    assert [(entry.broker, entry.folders) for entry in strays.entries] == [(2, None)]
    assert (strays.notes, strays.clearing, world.events, read_bytes(world)) == ([], set(), [], None)
    strays = await reconcile(world, returns=True)
    assert has_replicas_back(world)
    assert strays.notes == ["Sluice can't see or delete stray folders on the disk of broker 2: nothing listens"]


async def test_a_supervisor_that_fails_delays_the_return_of_replicas_for_two_minutes(world):
    world.disks.error = SupervisorError("no answer")
    for expected in (False, False, True):
        await reconcile(world, returns=True)
        assert has_replicas_back(world) is expected
        world.now += MINUTE


async def test_an_erasure_lists_disks_with_stray_folders_of_its_topic_and_disks_that_were_not_checked(world):
    async def list_places(topic):
        erasure = world.resource(world.put("Erasure", topic, {"topic": topic, "secretName": "key"}))
        return [copy.where for copy in await find_copies(world.context, erasure, "id", None)]

    assert (await list_places("orders"), await list_places("order")) == (["the disk of broker 2"], [])
    world.disks.error = NoSupervisorError("nothing listens")
    assert await list_places("bills") == ["unchecked disks of broker 2"]


@pytest.mark.parametrize(("is_starting", "expected"), [(True, "demo-n-2 is starting"), (False, "can't be reached")])
async def test_a_supervisor_that_is_out_of_reach_is_an_error_only_after_its_brokers_start(world, is_starting, expected):
    starting = StartingBrokers({2: "demo-n-2"}, {2: MINUTE} if is_starting else {}, frozenset({0, 1, 2}))
    world.context.clusters.note_starting(CLUSTER, starting)
    world.disks.error = SupervisorUnreachableError("its pod can't be reached")
    strays = await reconcile(world, returns=True)
    assert expected in strays.notes[0]
    assert not has_replicas_back(world)
