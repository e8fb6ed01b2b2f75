"""The members and the lag of a Kafka Streams application whose ConsumerGroup lists only its input."""

import pytest

from sluice.api.group_lag import REPORT_ANNOTATION
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.group.groups import A, B, commit, fill, put_group, scan_later

REPARTITION = "g-by-key-repartition"
FIRST, SECOND = TopicPartition(REPARTITION, 0), TopicPartition(REPARTITION, 1)


@pytest.fixture(autouse=True)
def repartition_topic(world):
    world.kafka.create_topic(REPARTITION, 2, {"retention.ms": "-1"})
    fill(world, FIRST, 50)
    fill(world, SECOND, 7)


async def report_lag(world, key):
    world.merge(key, {"metadata": {"annotations": {REPORT_ANNOTATION: str(world.now)}}})
    await world.settle(key)
    return world.status(key)["lagReport"]


@pytest.mark.parametrize("protocol", ["classic", "streams"])
async def test_members_and_lag_include_the_repartition_topic(world, protocol):
    world.kafka.join("g", ["a", REPARTITION], type=protocol, client_id="thread-1")
    commit(world, {A: 100, B: 100, FIRST: 20})
    key = put_group(world, lagObjective={"maxRecords": 10})
    report = await report_lag(world, key)
    membership = world.status(key)["membership"]
    assert (membership["protocol"], membership["count"]) == (protocol, 1)
    assert membership["members"][0]["partitions"] == {"a": "0-1", REPARTITION: "0-1"}
    assert [(row["records"], row["clientId"]) for row in report["partitions"]] == [
        (records, "thread-1") for records in (0, 0, 30, 7)
    ]
    assert f"30 of them in {FIRST}" in world.message(key, "LagWithinObjective")
    assert (world.condition(key), world.message(key)) == (("True", "Ready"), "")
    assert "TopicsNotListed" not in world.reasons


async def test_sluice_sets_no_offset_in_a_purged_repartition_topic_and_reports_no_loss(world):
    commit(world, {A: 100, B: 100, FIRST: 20})
    world.kafka.delete_records(*FIRST, 45)
    key = put_group(world, startPosition={"from": "Latest"}, lagObjective={"maxRecords": 100})
    await scan_later(world, key, minutes=2)
    assert (await report_lag(world, key))["records"] == 5 + 7
    assert world.offsets["g"] == {A: 100, B: 100, FIRST: 20}
    assert world.condition(key, "LagWithinObjective") == ("True", "WithinObjective")
    assert (world.condition(key), world.reasons) == (("True", "Ready"), [])
    assert world.status(key)["snapshots"]["kept"]


async def test_a_repartition_topic_that_the_reset_tool_has_deleted_leaves_the_lag(world):
    commit(world, {A: 100, B: 100, FIRST: 20})
    key = put_group(world, snapshots=None)
    assert (await report_lag(world, key))["count"] == 4
    world.kafka.delete_topic(REPARTITION)
    await scan_later(world, key, seconds=15)
    report = await report_lag(world, key)
    assert (report["count"], report["records"], world.condition(key)) == (2, 0, ("True", "Ready"))


async def test_the_members_are_unknown_if_a_topic_of_the_topology_is_hidden(world):
    world.kafka.join("g", ["a", REPARTITION], type="streams")
    world.deny("All", "Topic", REPARTITION)
    key = put_group(world)
    await world.settle(key)
    membership = world.status(key)["membership"]
    assert (membership["state"], "count" in membership) == ("Stable", False)
    assert "g" not in world.offsets
    world.kafka.leave("g")
    await scan_later(world, key, minutes=2)
    assert world.status(key)["membership"]["count"] == 0
