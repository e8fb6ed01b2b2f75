"""Several topics with ``untilConsumedBy``: what stops the deletion in one topic doesn't stop it in another."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import edit_replies
from harness.simulation.kafka import NO_TIMESTAMP, NewRecord
from sluice.api.objects import Key
from tests.unit.engine.topic.retention import DAY, STANDARD, make_retention_world, set_classes

TYPE = "KeptUntilConsumed"
FIRST, SECOND = KEYS = [Key("Topic", "ns", name) for name in ("first", "second")]


def put_topic(world, name, **rule):
    retention = {"class": "standard", "untilConsumedBy": {"groups": [name], "atMost": "7d", **rule}}
    return world.put("Topic", name, {"replicas": 1, "retention": retention})


def write(world, name, *ages_ms, consumed=True):
    """Append records, and let the group with the topic's name consume all records."""
    for age in ages_ms:
        world.kafka.produce(
            name, 0, NewRecord("k", "v", (), NO_TIMESTAMP if age is None else world.kafka.now_ms() - age)
        )
    if consumed:
        world.kafka.commit(name, {(name, 0): world.kafka.find_partition(name, 0).end})


def find_starts(world):
    return [world.kafka.find_partition(key.name, 0).start for key in KEYS]


def list_trimmed(world):
    return [entry["topics"][0] for entry in world.read_audit() if entry["fact"] == "RecordsTrimmed"]


async def check(world, seconds=1):
    world.now += timedelta(seconds=seconds)
    return await world.reconcile(*KEYS)


@pytest.fixture
async def world():
    made = make_retention_world()
    await made.settle(*(put_topic(made, key.name) for key in KEYS))
    return made


def hold_by_id(world):
    spec = {"topics": ["first"], "reason": "case 4711", "clusterRef": {"namespace": "kafka", "name": "twin"}}
    held = {"name": "first", "topicId": world.kafka.topics["first"].id, "cleanupPolicy": "delete", "overridden": True}
    world.merge(world.put("RetentionHold", "case", spec), {"status": {"topics": [held]}})


def hold_without_success(world):
    key = world.put("RetentionHold", "case", {"topics": ["first", "typo"], "reason": "case 4711"})
    condition = {"type": "Ready", "status": "False", "reason": "TopicNotFound", "message": "typo"}
    world.merge(key, {"status": {"conditions": [condition | {"lastTransitionTime": "2026-01-01T00:00:00Z"}]}})


OBSTACLES = {
    "hold of another cluster object": (hold_by_id, "True"),
    "hold that waits for another topic": (hold_without_success, "True"),
    "acl of a hold": (
        lambda world: world.kafka.add_acl("User:*", "Delete", "Topic", "first", permission="Deny"),
        "True",
    ),
    "refused deletion": (lambda world: world.deny("Delete", "Topic", "first"), "True"),
    "unconfirmed change": (lambda world: put_topic(world, "first", atMost="1d"), "True"),
    "unseen change": (lambda world: world.kubernetes.merge(*FIRST, {"spec": {"partitions": 2}}), "True"),
    "hidden group": (lambda world: world.deny("Describe", "Group", "first"), "Unknown"),
    "unreadable records": (lambda world: world.deny("Read", "Topic", "first"), "Unknown"),
    "no leader": (lambda world: world.kafka.offline.add(("first", 0)), "Unknown"),
}


@pytest.mark.parametrize(("obstruct", "status"), OBSTACLES.values(), ids=OBSTACLES)
async def test_an_obstacle_keeps_the_records_of_its_own_topic_only(world, obstruct, status):
    for key in KEYS:
        write(world, key.name, 9 * DAY, 8 * DAY, 0)
    obstruct(world)
    await check(world)
    assert (find_starts(world), list_trimmed(world)) == ([0, 2], ["second"])
    assert (world.condition(FIRST, TYPE)[0], world.condition(SECOND, TYPE)) == (status, ("True", "Kept"))


async def test_a_partition_that_loses_its_leader_during_the_check_makes_only_its_topic_unknown(world):
    for key in KEYS:
        write(world, key.name, 9 * DAY, 0)
    edit_replies(world.kafka, "OffsetFetch", lambda *_: world.kafka.offline.add(("first", 0)))
    await check(world)
    assert (find_starts(world), world.condition(FIRST, TYPE)) == ([0, 1], ("Unknown", "KafkaUnreachable"))


async def test_an_offset_that_is_committed_beyond_the_earlier_end_during_the_check_counts(world):
    def keep_up(call):
        if call.api in ("FindCoordinator", "OffsetFetch"):
            world.kafka.before_request = None
            write(world, "first", 0)

    write(world, "first", 9 * DAY, 0)
    world.kafka.before_request = keep_up
    await check(world)
    assert find_starts(world) == [1, 0]


async def test_a_record_is_deleted_only_once_it_is_older_than_keep(world):
    write(world, "first", 7 * DAY + 1, 7 * DAY, 0)
    await check(world, 0)
    assert find_starts(world) == [1, 0]


async def test_a_check_with_nothing_to_delete_asks_for_neither_acls_nor_disks(world):
    write(world, "first", 0)
    world.asked.clear()
    await check(world)
    assert world.asked.keys().isdisjoint({"DescribeAcls", "DescribeLogDirs", "DeleteRecords"})
    assert list_trimmed(world) == []


async def test_each_topic_gets_one_audit_entry_a_day(world):
    for seconds in (1, 1, 86_400):
        for key in KEYS:
            write(world, key.name, 9 * DAY)
        await check(world, seconds)
    assert (find_starts(world), list_trimmed(world)) == ([3, 3], ["first", "second"] * 2)


async def test_the_usage_of_disks_is_read_again_after_half_a_minute_and_not_assumed_without_an_answer(world):
    put_topic(world, "first", whileDiskBelow="80%")
    await check(world)
    for key in KEYS:
        write(world, key.name, 9 * DAY, 0, consumed=False)
    for broker in world.kafka.brokers.values():
        broker.other_bytes = broker.disk_bytes * 9 // 10
    await check(world, 29)
    assert find_starts(world) == [0, 0]
    acl = world.deny("Describe", "Cluster")
    await check(world)
    assert (find_starts(world), world.condition(FIRST, TYPE)[0]) == ([0, 0], "True")
    world.kafka.remove_acl(acl)
    await check(world)
    assert find_starts(world) == [1, 0]


async def test_the_status_records_what_the_group_needs_and_when_it_is_due(world):
    write(world, "first", 9 * DAY)
    write(world, "first", 8 * DAY, 0, consumed=False)
    await check(world, 0)
    watch = world.resource(FIRST).status.retention_watch
    assert (watch.needed, watch.due_at, watch.lost) == ([1], world.now + timedelta(days=6), None)


async def test_a_loss_is_forgotten_with_the_topic_that_had_it(world):
    write(world, "first", 9 * DAY, 0, consumed=False)
    world.kafka.commit("first", {("first", 0): 0})
    await check(world)
    world.kafka.delete_records("first", 0, 1)
    await check(world)
    assert world.condition(FIRST, TYPE) == ("False", "UnconsumedDeleted")
    world.kafka.delete_topic("first")
    await check(world)
    assert world.condition(FIRST, TYPE) == ("True", "Kept")


@pytest.mark.parametrize(("ages", "is_reported"), [((None,), True), ((0, None), False), ((), False)])
async def test_a_partition_that_starts_without_a_timestamp_is_reported_although_nothing_is_due(
    world, ages, is_reported
):
    write(world, "first", *ages, consumed=False)
    await check(world)
    assert ("no timestamp" in world.message(FIRST, TYPE)) is is_reported


async def test_a_topic_that_only_accepts_late_records_is_watched_but_never_trimmed(world):
    set_classes(world, STANDARD, {"name": "legal", "keep": "7d", "atLeast": "5d", "lateRecords": "Accept"})
    late = world.put("Topic", "late", {"replicas": 1, "retention": {"class": "legal"}})
    await world.settle(late, *KEYS)
    write(world, "late", 9 * DAY, 0)
    await world.settle(late, *KEYS)
    assert {one["type"] for one in world.status(late)["conditions"]} & {TYPE, "FloorKept"} == {"FloorKept"}
    assert {one["type"] for one in world.status(FIRST)["conditions"]} & {TYPE, "FloorKept"} == {TYPE}
    assert world.kafka.find_partition("late", 0).start == 0


async def test_records_that_kafka_deleted_while_a_topic_had_no_rule_are_no_loss(world):
    write(world, "first", 9 * DAY, 0, consumed=False)
    world.kafka.commit("first", {("first", 0): 0})
    await check(world)
    confirmation = {"retention.ms": str(7 * DAY)}
    world.put(
        "Topic", "first", {"replicas": 1, "retention": {"class": "standard"}, "allowShorterRetention": confirmation}
    )
    await world.settle(FIRST)
    world.kafka.delete_records("first", 0, 1)
    put_topic(world, "first")
    await check(world)
    assert world.condition(FIRST, TYPE) == ("True", "Kept")
