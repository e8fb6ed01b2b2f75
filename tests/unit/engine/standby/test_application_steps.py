"""Restores and promotions list the steps that applications need, and the transactions that were aborted."""

import pytest

from harness.simulated_engine.world import CLUSTER
from harness.simulation.kafka.groups import Commit
from sluice.plan.archive.commits import PartitionId, RestorePoint, TopicAtPoint
from sluice.plan.restore.application_steps import list_application_steps
from tests.support.commit_metadata import commit_of_streams
from tests.unit.engine.restore.restores import advance, archive_kafka, lose_everything, story
from tests.unit.engine.standby.standbys import (
    change_handover,
    close_primary,
    follow,
    make_report,
    promote,
    read_standby,
    start_standby,
)


def add_changelog(kafka):
    kafka.create_topic("billing-totals-changelog", 1, config={"cleanup.policy": "compact"})


def list_names(restore):
    return {step["type"]: step.get("names") for step in restore["applications"]}


@story
async def test_a_restore_lists_its_streams_applications_in_its_plan_and_its_result(world):
    add_changelog(world.kafka)
    await archive_kafka(world)
    await lose_everything(world)
    planned = await advance(world, 2, workers=False)
    assert list_names(planned) == {"KafkaStreams": ["billing"], "Checkpoints": None}
    result = await advance(world)
    assert (result["phase"], result["applications"]) == ("Completed", planned["applications"])
    assert "follow the steps in status.restore.applications" in result["message"]


@story
@pytest.mark.parametrize("mode", ["Switchover", "Failover"])
async def test_a_healthy_standby_lists_them_before_and_after_its_promotion(world, mode):
    add_changelog(await start_standby(world))
    before = await follow(world)
    assert world.condition(CLUSTER) == ("True", "Following")
    assert "billing" not in str(before["warnings"])
    assert list_names(before) == {"KafkaStreams": ["billing"], "Checkpoints": None}
    assert before["standby"]["longTransactions"] == []
    promote(world, mode)
    if mode == "Switchover":
        await advance(world, 1)
        await close_primary(world)
    result = await advance(world)
    assert (result["applications"], result.get("warnings", [])) == (before["applications"], [])
    assert "follow the steps in status.restore.applications" in result["message"]


@story
@pytest.mark.parametrize(
    ("report", "before", "warning"),
    [
        (
            make_report(long_transactions=("totals-*",), aborted_transactions=("totals-0-7",)),
            ["totals-*"],
            "the switchover aborted the open transactions of totals-0-7.",
        ),
        (make_report(), None, "it is unknown whether the switchover has aborted transactions"),
    ],
    ids=["reported", "older primary"],
)
async def test_a_switchover_reports_the_primarys_transactions(world, report, before, warning):
    await start_standby(world)
    await change_handover(world, primary=report)
    await advance(world, 1)
    assert (world.condition(CLUSTER), read_standby(world).get("longTransactions")) == (("True", "Following"), before)
    promote(world)
    await advance(world, 1)
    await close_primary(world)
    (found,) = (await advance(world))["warnings"]
    assert found.startswith(warning)


def test_thousands_of_applications_fit_into_a_status():
    names = [f"app{number:04}" for number in range(3000)]
    topics = [
        TopicAtPoint(
            topic_id=n,
            name=f"{n}-store-changelog",
            replicas=1,
            config={"cleanup.policy": "compact"},
            starts=[0],
            ends=[1],
        )
        for n in names
    ]
    streams, _ = list_application_steps(
        RestorePoint(time_ms=0, topics=topics, groups={n: {PartitionId("input", 0): 1} for n in names})
    )
    assert (streams.count, streams.names) == (3000, names[:100])
    assert "app0009 and 2990 more" in streams.message


def test_connect_needs_a_new_snapshot_only_if_records_may_be_lost():
    topic = TopicAtPoint(topic_id="id", name="connect-offsets", replicas=1, config={}, starts=[0], ends=[1])
    point = RestorePoint(time_ms=0, topics=[topic], groups={}, connect_offsets=frozenset({"id"}))
    connect, _ = list_application_steps(point)
    assert (connect.names, "new snapshot" in connect.message) == (["connect-offsets"], True)
    assert "snapshot" not in list_application_steps(point, is_switchover=True)[0].message


@story
async def test_an_application_that_keeps_only_a_global_table_is_recognized_by_its_metadata(world):
    world.kafka.commit("enricher", {("orders", 0): commit_of_streams(7, 5000)})
    world.kafka.commit("parallel", {("orders", 0): Commit(7, "done: 9, 11")})
    await archive_kafka(world)
    await lose_everything(world)
    result = await advance(world)
    assert list_names(result) == {"KafkaStreams": ["enricher"], "Checkpoints": None}
    assert "follow the steps in status.restore.applications" in result["message"]
