"""A status doesn't keep a good measurement that Sluice can't repeat, but keeps its records and its findings."""

from datetime import timedelta
from unittest.mock import patch

import pytest

from harness.simulated_engine.archive_aging import ARCHIVE, go_on, start_archive
from harness.simulated_engine.world import CLUSTER, NOW
from sluice.api.base import PAUSED_ANNOTATION
from sluice.api.reasons import Reason
from sluice.engine.runtime.conditions import parse_without_spec, withdraw_measurements
from sluice.engine.runtime.errors import ChangedError
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from tests.unit.engine.group.groups import make_group_world
from tests.unit.engine.restore.restores import story
from tests.unit.engine.topic.retention import KEY, commit, make_retention_world, put_topic, set_classes

KEPT = "KeptUntilConsumed"
RULE = {"groups": ["billing"], "atMost": "7d"}


async def run_in_loop(world, key, times=3):
    """Reconcile as the operator does, often enough for it to report a passing error."""
    loop = world.make_loop()
    for _ in range(times):
        results = {}
        if await loop._needs_reconciler(key, results):
            results |= await loop._reconcile(key.kind, [key])
        await loop._settle_all(results)


@pytest.fixture
async def topics():
    world = make_retention_world()
    put_topic(world, until=RULE, delivery="AtLeastOnce")
    await world.settle(KEY)
    commit(world, billing=0)
    await world.settle(KEY)
    assert world.condition(KEY, KEPT) == ("True", "Kept")
    return world


def cut_connection(world):
    world.kafka.unreachable = True


def remove_class(world):
    set_classes(world, {"name": "other", "keep": "1d"})


def pause_topic(world):
    world.merge(KEY, {"metadata": {"annotations": {PAUSED_ANNOTATION: "true"}}})


@pytest.mark.parametrize(
    ("obstacle", "reason"),
    [(cut_connection, "KafkaUnreachable"), (remove_class, "InvalidSpec"), (pause_topic, "Paused")],
)
async def test_a_topic_that_is_not_checked_makes_no_promise(topics, obstacle, reason):
    before = topics.status(KEY)
    assert topics.read_metric("sluice_topic_sampled_records", namespace="ns", name="orders", writer="Plain") == 0
    obstacle(topics)
    await run_in_loop(topics, KEY)
    assert topics.condition(KEY, KEPT) == ("Unknown", reason)
    assert topics.read_metric("sluice_topic_sampled_records", namespace="ns", name="orders", writer="Plain") is None
    assert topics.condition(KEY, "ReplicationFits")[0] == "False"
    for record in ("topicId", "partitions", "retention", "retentionWatch"):
        assert topics.status(KEY)[record] == before[record]


async def test_a_topic_is_checked_again_after_an_outage(topics):
    cut_connection(topics)
    await run_in_loop(topics, KEY)
    topics.kafka.unreachable = False
    await run_in_loop(topics, KEY, times=1)
    assert topics.condition(KEY, KEPT) == ("True", "Kept")


async def test_a_topic_with_a_rejected_change_keeps_what_was_just_measured(topics):
    put_topic(topics, until=RULE, delivery="AtLeastOnce", replicas=9)
    await run_in_loop(topics, KEY)
    assert topics.condition(KEY)[0] == "False"
    assert topics.condition(KEY, KEPT) == ("True", "Kept")


async def test_a_concurrent_change_withdraws_nothing(topics):
    await topics.make_loop()._settle_all({KEY: ChangedError(str(KEY))})
    assert topics.condition(KEY, KEPT) == ("True", "Kept")


async def test_a_paused_group_has_no_lag_and_no_members():
    world = make_group_world()
    world.kafka.create_topic("a", 1)
    key = world.put("ConsumerGroup", "g", {"topics": ["a"], "lagObjective": {"maxRecords": 5}})
    await world.settle(key)
    assert world.condition(key, "LagWithinObjective")[0] == "True"
    assert "membership" in world.status(key)
    world.merge(key, {"metadata": {"annotations": {PAUSED_ANNOTATION: "true"}}})
    await world.settle(key)
    assert world.condition(key, "LagWithinObjective") == ("Unknown", "Paused")
    assert "membership" not in world.status(key)
    assert world.status(key)["topicIds"]


async def test_an_archive_without_its_kafka_is_not_reported_as_complete():
    world = await start_archive()
    await go_on(world, seconds=11)
    checks = ("Stuck", "WithoutGaps", "Readable", "ExpiredOnTime")
    assert [world.condition(ARCHIVE, check)[0] for check in checks] == ["False", "True", "True", "True"]
    cut_connection(world)
    world.now += timedelta(seconds=11)
    await run_in_loop(world, ARCHIVE)
    assert {world.condition(ARCHIVE, check) for check in checks} == {("Unknown", "KafkaUnreachable")}
    assert world.status(ARCHIVE)["restorePoint"]


@story
async def test_an_unreachable_external_cluster_has_no_brokers_and_keeps_its_id(world):
    await world.settle(CLUSTER)
    assert world.status(CLUSTER)["brokers"]
    cut_connection(world)
    await run_in_loop(world, CLUSTER, times=1)
    assert "brokers" not in world.status(CLUSTER)
    assert world.status(CLUSTER)["clusterId"] == world.kafka.cluster_id


@story
async def test_an_external_cluster_warns_while_its_capabilities_can_not_be_checked(world):
    await world.settle(CLUSTER)
    world.now += timedelta(minutes=11)
    with patch.object(KafkaAdmin, "renew_versions", side_effect=KafkaUnreachableError("no answer")):
        await world.settle(CLUSTER)
    assert "status.capabilities may be out of date" in world.message(CLUSTER)
    await world.settle(CLUSTER)
    assert "out of date" not in world.message(CLUSTER)


def withdraw(kind, status):
    metadata = {"namespace": "ns", "name": "a", "uid": "1", "creationTimestamp": "2026-01-01T00:00:00Z"}
    resource = parse_without_spec({"kind": kind, "metadata": metadata, "status": status})
    assert status.keys() <= resource.status.manifest().keys()
    return withdraw_measurements(resource, NOW, Reason.KAFKA_UNREACHABLE).status


def test_a_replay_keeps_its_counts_and_loses_its_speed():
    progress = {"offsetsDone": 5, "percent": 50, "records": 5, "bytes": 9, "recordsPerSecond": 7, "secondsLeft": 1}
    left = withdraw("ReplayJob", {"phase": "Running", "progress": progress}).progress
    assert (left.records, left.records_per_second, left.seconds_left) == (5, 0, None)


def test_a_deletion_window_keeps_its_end_and_loses_its_countdown():
    left = withdraw("DeletedTopic", {"until": "2027-01-01T00:00:00Z", "remaining": "3d"})
    assert left.until is not None
    assert left.remaining is None


@story
async def test_a_standby_that_can_not_be_reached_has_no_delay_and_can_not_be_promoted(world):
    standby = {"id": "a", "state": "Following", "timeline": 1, "primaryKafkaId": "east", "delaySeconds": 3}
    await world.settle(CLUSTER)
    world.merge(CLUSTER, {"status": {"restore": {"phase": "Running", "message": "following", "standby": standby}}})
    cut_connection(world)
    await run_in_loop(world, CLUSTER, times=1)
    left = world.status(CLUSTER)["restore"]["standby"]
    assert "delaySeconds" not in left
    assert left["switchoverBlockers"]
    assert left["failoverBlockers"]
