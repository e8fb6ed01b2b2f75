"""A promoted standby has the metadata of Kafka Streams and the primary's defaults, or says what it doesn't have."""

from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER
from harness.simulation.kafka import NewRecord
from harness.simulation.kafka.groups import Commit
from harness.simulation.kafka.settings import STRING, TOPIC_SETTINGS, Setting
from tests.support.commit_metadata import commit_of_streams, read_metadata
from tests.unit.engine.restore.restores import advance, pass_time, read_records, story, write_old_points
from tests.unit.engine.standby.standbys import (
    archive_primary,
    change_handover,
    check_copy,
    close_primary,
    follow,
    make_report,
    promote,
    start_standby,
)

DAY = 86_400
YEAR_MS = str(365 * DAY * 1000)


async def fail_over(world):
    promote(world, "Failover")
    result = await advance(world)
    assert result["phase"] == "Completed", result
    return result["warnings"]


def add_history(world):
    world.kafka.static_config["log.retention.ms"] = YEAR_MS
    world.kafka.create_topic("history", 1)
    month_ago = int(world.now.timestamp() - 30 * DAY) * 1000
    world.kafka.produce("history", 0, NewRecord(None, b"old", (), month_ago), b"new")


async def check_history_is_kept(world):
    await pass_time(world, 15 * DAY)
    world.kafka.clean()
    assert read_records(world.kafka, "history") == read_records(world.primary, "history")


@story
async def test_a_change_of_metadata_alone_arrives_and_a_failover_keeps_it(world):
    world.kafka.commit("counter", {("orders", 0): commit_of_streams(7, 5000)})
    world.kafka.commit("parallel", {("orders", 0): Commit(7, "done: 9")})
    primary = await start_standby(world)
    primary.commit("counter", {("orders", 0): commit_of_streams(7, 6000)})
    await follow(world)
    assert read_metadata(world.kafka, "counter") == read_metadata(primary, "counter")
    (warning,) = await fail_over(world)
    assert warning.startswith("group parallel has committed metadata")
    assert read_metadata(world.kafka, "counter") == read_metadata(primary, "counter")
    assert read_metadata(world.kafka, "parallel") == {}


@story
async def test_a_group_that_is_created_again_keeps_the_metadata_of_its_offsets_in_other_topics(world):
    primary = await start_standby(world)
    world.kafka.create_topic("local", 1)
    world.kafka.commit("billing", {("local", 0): Commit(0, "mine")})
    del primary.groups["billing"].offsets["orders", 1], primary.groups["billing"].commits["orders", 1]
    await follow(world)
    assert ("orders", 1) not in world.kafka.groups["billing"].offsets
    assert read_metadata(world.kafka, "billing") == {("local", 0): "mine"}


@pytest.mark.parametrize("is_old_primary", [False, True])
@story
async def test_a_switchover_has_the_final_metadata_and_never_that_of_a_restore_point(world, is_old_primary):
    world.kafka.create_topic("counter-totals-changelog", 1, {"cleanup.policy": "compact"})
    world.kafka.commit("counter", {("orders", 0): commit_of_streams(7, 5000)})
    primary = await start_standby(world)
    promote(world)
    await advance(world, 2)
    last = commit_of_streams(8, 6000)
    await close_primary(world, last_commits={"counter": {("orders", 0): last}}, with_metadata=not is_old_primary)
    result = await advance(world)
    assert result["phase"] == "Completed"
    assert read_metadata(world.kafka, "counter") == ({} if is_old_primary else read_metadata(primary, "counter"))
    assert ["application counter may therefore emit" in text for text in result["warnings"]] == (
        [True] if is_old_primary else []
    )


@story
async def test_a_failover_without_the_primarys_report_keeps_the_retention_of_its_brokers(world):
    add_history(world)
    await start_standby(world)
    await change_handover(world, primary=None)
    assert await fail_over(world) == []
    assert world.kafka.topics["history"].config == {"retention.ms": YEAR_MS}
    await check_history_is_kept(world)


@story
async def test_for_a_point_without_defaults_the_primarys_report_has_them(world):
    add_history(world)
    with write_old_points():
        await start_standby(world)
    defaults = {"cleanup.policy": "delete", "retention.ms": YEAR_MS, "retention.bytes": "-1"}
    await change_handover(world, primary=make_report(defaults=defaults))
    assert await fail_over(world) == []
    assert world.kafka.topics["history"].config == {"retention.ms": YEAR_MS}


@story
async def test_a_failover_that_knows_no_defaults_deletes_nothing_and_says_how_to_end_that(world):
    add_history(world)
    with write_old_points():
        await start_standby(world)
    (warning,) = await fail_over(world)
    assert "Each retention limit that topics history, orders didn't set is therefore unlimited" in warning
    assert "set cleanup.policy and retention.ms in the Topic objects" in warning
    assert world.kafka.topics["orders"].config == world.primary.topics["orders"].config
    await check_history_is_kept(world)


@story
async def test_a_removed_standby_that_knows_no_defaults_reports_the_unlimited_retention_too(world):
    add_history(world)
    with write_old_points():
        await start_standby(world)
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})
    (warning,) = (await advance(world))["warnings"]
    assert "topics history, orders didn't set is therefore unlimited" in warning


@pytest.mark.parametrize(("outage", "overdue"), [(60, None), (2400, "topic unread has"), (4000, "topics read, unread")])
@story
async def test_a_failover_after_an_outage_reports_the_records_that_outlived_their_retention(world, outage, overdue):
    now_ms = int(world.now.timestamp()) * 1000
    for name in ("read", "unread", "emptied"):
        world.kafka.create_topic(name, 1, {"retention.ms": "3600000"})
        world.kafka.produce(name, 0, NewRecord(None, b"first", (), now_ms - 1_800_000), b"second")
    world.kafka.commit("reader", {("read", 0): 2, ("unread", 0): 0, ("emptied", 0): 2})
    primary = await start_standby(world)
    primary.delete_records("emptied", 0, 2)
    await follow(world)
    await pass_time(world, outage)
    warnings = await fail_over(world)
    assert [warning.startswith(overdue) for warning in warnings] == ([True] if overdue else []), warnings


@story
async def test_a_setting_that_only_kafka_3_has_is_left_out_with_a_warning_and_the_switchover_completes(world):
    as_kafka_3 = patch.dict(TOPIC_SETTINGS, {"message.format.version": Setting(STRING, "3.0-IV1")})
    warning = "this Kafka cluster rejects message.format.version '2.8-IV1' for topic legacy"
    primary = await start_standby(world)
    with as_kafka_3:
        primary.create_topic("legacy", 1, {"message.format.version": "2.8-IV1", "segment.ms": "3600000"})
        primary.produce("legacy", 0, b"kept")
        await archive_primary(world)
    assert warning in (await advance(world, 3))["warnings"]
    assert world.condition(CLUSTER) == ("True", "Following")
    promote(world)
    await advance(world, 2)
    with as_kafka_3:
        await close_primary(world)
    result = await advance(world)
    assert (result["phase"], result["warnings"]) == ("Completed", [warning])
    assert world.kafka.topics["legacy"].config == {"segment.ms": "3600000"}
    check_copy(world)
