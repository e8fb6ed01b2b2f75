"""A restore brings back the metadata of Kafka Streams, and the settings that were in effect."""

from harness.archive_checks.independent_reader import IndependentReader
from harness.simulated_engine.world import CLUSTER
from harness.simulation.kafka.groups import Commit
from tests.support.commit_metadata import commit_of_streams, read_metadata
from tests.unit.engine.restore.restores import (
    advance,
    archive_kafka,
    lose_everything,
    pass_time,
    read_records,
    restart_operator,
    story,
    write_old_points,
)

DAY = 86_400
ROOT_KEY = bytes([1]) * 32


def add_table(kafka):
    kafka.static_config["log.cleanup.policy"] = "compact"
    kafka.create_topic("state", 1)
    kafka.produce("state", 0, (b"ann", b"1"), (b"bob", b"2"))


async def read_later(world, topic, days):
    await pass_time(world, days * DAY)
    world.kafka.clean()
    return read_records(world.kafka, topic)


@story
async def test_streams_gets_its_metadata_back_and_the_result_lists_groups_that_had_other_metadata(world):
    world.kafka.commit("counter", {("orders", 0): commit_of_streams(7, 5000), ("orders", 2): commit_of_streams(0, 9)})
    world.kafka.commit("parallel", {("orders", 0): Commit(7, "done: 9, 11")})
    world.kafka.commit("sluice-replay-1", {("orders", 0): Commit(7, "a position")})
    await archive_kafka(world)
    lost = await lose_everything(world)
    await advance(world, 2)
    await restart_operator(world)
    (warning,) = (await advance(world))["warnings"]
    assert warning.startswith("group parallel has committed metadata")
    assert world.kafka.groups["counter"].offsets["orders", 0] == 2
    assert read_metadata(world.kafka, "counter") == read_metadata(lost, "counter")
    assert read_metadata(world.kafka, "parallel") == {}


@story
async def test_a_reader_that_knows_only_the_description_finds_both_and_no_other_metadata(world):
    add_table(world.kafka)
    world.kafka.commit("counter", {("orders", 0): commit_of_streams(7, 5000)})
    world.kafka.commit("parallel", {("orders", 0): Commit(7, "done: 9, 11")})
    await archive_kafka(world)
    reader = IndependentReader({name: world.bucket().read(name) for name in world.bucket().objects}, ROOT_KEY)
    settings, metadata = reader.read_state()
    assert metadata == {"counter": read_metadata(world.kafka, "counter")}
    assert "done: 9" not in str(reader.commits)
    for name in ("orders", "state"):
        for key in ("cleanup.policy", "retention.ms", "retention.bytes"):
            assert settings[name][key] == world.kafka.topics[name].setting(key)


@story
async def test_a_point_without_metadata_says_so_for_streams_applications_only(world):
    world.kafka.create_topic("counter-totals-changelog", 1, {"cleanup.policy": "compact"})
    world.kafka.commit("counter", {("orders", 0): commit_of_streams(7, 5000)})
    with write_old_points():
        await archive_kafka(world)
    await lose_everything(world)
    warnings = (await advance(world))["warnings"]
    assert "Streams application counter may therefore emit final window results again" in warnings[0]
    assert "This cluster's defaults therefore apply to topic orders," in warnings[1]


@story
async def test_a_table_that_the_brokers_default_compacted_remains_a_table_when_a_topic_object_adopts_it(world):
    add_table(world.kafka)
    await archive_kafka(world)
    lost = await lose_everything(world)
    assert (await advance(world))["warnings"] == []
    topic = world.put(
        "Topic",
        "state",
        {"clusterRef": {"name": CLUSTER.name, "namespace": CLUSTER.namespace}, "config": {"segment.ms": "3600000"}},
    )
    await world.settle(topic)
    assert world.kafka.topics["state"].config == {"cleanup.policy": "compact", "segment.ms": "3600000"}
    assert await read_later(world, "state", 15) == read_records(lost, "state")


@story
async def test_a_longer_default_retention_is_inherited_and_a_shorter_one_is_not(world):
    world.kafka.static_config |= {"log.retention.ms": str(365 * DAY * 1000), "log.retention.bytes": "1000000"}
    world.kafka.create_topic("history", 1)
    world.kafka.produce("history", 0, b"kept")
    await archive_kafka(world)
    lost = await lose_everything(world)
    await advance(world)
    assert world.kafka.topics["history"].config == {"retention.ms": str(365 * DAY * 1000)}
    assert await read_later(world, "history", 30) == read_records(lost, "history")


@story
async def test_one_warning_lists_the_lower_default_limits_that_a_topic_loses(world):
    kafka = world.kafka
    kafka.static_config |= {"log.retention.ms": "21600000", "log.retention.bytes": "5000000"}
    kafka.create_topic("clicks", 1)
    kafka.create_topic("own-limits", 1)
    kafka.set_config("own-limits", {"retention.ms": "86400000", "retention.bytes": "-1"})
    await archive_kafka(world)
    await lose_everything(world)

    (warning,) = (await advance(world))["warnings"]

    assert "retention.bytes=5000000 (now unlimited), retention.ms=21600000 (now 604800000)" in warning
    assert "clicks" in warning
    assert "own-limits" not in warning


@story
async def test_a_lower_default_limit_that_only_sluices_own_topics_used_gets_no_warning(world):
    kafka = world.kafka
    kafka.static_config["log.cleaner.max.compaction.lag.ms"] = "604800000"
    kafka.create_topic("sluice-group-snapshots", 1)
    for name in kafka.topics.keys() - {"sluice-group-snapshots"}:
        kafka.set_config(name, {"max.compaction.lag.ms": "86400000"})
    await archive_kafka(world)
    await lose_everything(world)

    assert (await advance(world))["warnings"] == []


@story
async def test_a_table_of_a_point_without_defaults_keeps_its_records_and_the_result_says_why(world):
    add_table(world.kafka)
    world.kafka.set_config("state", {"retention.ms": "3600000"})
    with write_old_points():
        await archive_kafka(world)
    lost = await lose_everything(world)
    (warning,) = (await advance(world))["warnings"]
    assert "state were compacted at some time" in warning
    assert "makes the retention unlimited" in warning
    assert await read_later(world, "state", 15) == read_records(lost, "state")


@story
async def test_updates_within_the_old_default_compaction_lag_are_restored(world):
    world.kafka.static_config["log.cleaner.min.compaction.lag.ms"] = str(DAY * 1000)
    world.kafka.create_topic("state", 1, {"cleanup.policy": "compact"})
    world.kafka.produce("state", 0, (b"ann", b"1"), (b"ann", b"2"))
    await archive_kafka(world)
    lost = await lose_everything(world)
    await advance(world)
    assert read_records(world.kafka, "state") == read_records(lost, "state")
    assert world.kafka.topics["state"].number("min.compaction.lag.ms") == DAY * 1000


@story
async def test_a_held_table_is_reported_because_it_cannot_inherit_the_policy(world):
    add_table(world.kafka)
    world.kafka.set_config("state", {"cleanup.policy": ""})
    await archive_kafka(world)
    await lose_everything(world)
    assert "could delete records of the held topic state" in (await advance(world))["warnings"][-1]
    assert world.kafka.topics["state"].config == {"cleanup.policy": ""}
