"""A restore begins only if it can fit on the brokers' disks, and fills none of them."""

from unittest.mock import AsyncMock, patch

import pytest

from harness.simulated_engine.world import CLUSTER
from harness.simulation.kafka import NewRecord
from sluice.worker.archiver import kafka_metadata_polling
from tests.unit.engine.restore.disk_space import find_size, leave_free
from tests.unit.engine.restore.restores import (
    advance,
    archive_kafka,
    check_restored,
    lose_everything,
    read_records,
    story,
)

TIERING = {"remote.log.storage.system.enable": "true"}


def add_compacted_topic(kafka):
    kafka.create_topic("state", 1, {"cleanup.policy": "compact", "segment.ms": "1000"})
    for number in range(60):
        kafka.produce("state", 0, NewRecord(b"key", b"%d" % number * 1000))


def add_tiered_topic(kafka, config=None):
    kafka.static_config |= TIERING
    kafka.create_topic("history", 1, {"remote.storage.enable": "true", **(config or {})})
    kafka.produce("history", 0, b"x" * 900_000)


@story
async def test_what_cannot_fit_writes_nothing_and_begins_by_itself_when_there_is_room(world):
    world.kafka.produce("orders", 2, b"x" * 100_000)
    await archive_kafka(world)
    lost = await lose_everything(world)
    leave_free(world.kafka, 150_000)
    restore = await advance(world, 3)
    assert (restore["phase"], world.condition(CLUSTER, "Stalled")) == ("Pending", ("True", "RestoreBlocked"))
    assert "doesn't fit on the brokers' disks: it needs 29" in restore["message"]
    assert "Give the brokers larger disks" in restore["message"]
    assert (world.topic_names, "planHash" in restore) == (set(), False)
    leave_free(world.kafka, 1_000_000)
    restore = await advance(world)
    check_restored(world, lost)
    assert restore["largestTopics"] == [{"name": "orders", "bytes": restore["totalBytes"]}]
    assert restore["bytes"] == pytest.approx(restore["totalBytes"], rel=0.01)
    assert not restore.keys() & {"bytesPerSecond", "secondsLeft", "missing"}


@pytest.mark.parametrize("has_sizes", [True, False])
@story
async def test_a_compacted_topic_is_never_refused_for_its_history(world, has_sizes):
    add_compacted_topic(world.kafka)
    await archive_kafka(world)
    world.kafka.produce("state", 0, NewRecord(b"key", b"last"))
    await archive_kafka(world)
    world.kafka.clean()
    with patch.object(
        kafka_metadata_polling,
        "read_partition_sizes",
        kafka_metadata_polling.read_partition_sizes if has_sizes else AsyncMock(return_value={}),
    ):
        await archive_kafka(world)
    await lose_everything(world)
    leave_free(world.kafka, 150_000)
    restore = await advance(world, 2, workers=False)
    size, warnings = find_size(restore, "state"), " ".join(restore["warnings"])
    assert restore["phase"] == "Running"
    if has_sizes:
        assert (size["bytes"] < 5000, "estimated" in size, "may not fit" in warnings) == (True, True, False)
    else:
        assert (size["bytes"] > 100_000, size["estimated"]) == (True, True)
        assert "the size of topic state is an estimate" in warnings


@story
async def test_kafkas_that_hide_their_disks_are_archived_and_restored_with_a_warning(world):
    world.kafka.unsupported.add("DescribeLogDirs")
    await archive_kafka(world)
    lost = await lose_everything(world)
    world.kafka.unsupported.add("DescribeLogDirs")
    (warning,) = (await advance(world, 2, workers=False))["warnings"]
    assert warning.startswith("Kafka doesn't report the free disk space of brokers")
    assert not (await advance(world))["warnings"]
    check_restored(world, lost)


@story
async def test_workers_stop_before_a_disk_is_full_and_go_on_when_it_has_room(world):
    await archive_kafka(world)
    lost = await lose_everything(world)
    await advance(world, 2, workers=False)
    assert world.find_keys("Job")
    leave_free(world.kafka, 10)
    restore = await advance(world, 2)
    assert (restore["phase"], restore["records"], world.find_keys("Job")) == ("Running", 0, [])
    assert world.condition(CLUSTER, "Stalled") == ("True", "RestoreBlocked")
    assert "have too little free disk space. Give the brokers larger disks" in restore["message"]
    leave_free(world.kafka, 1_000_000)
    await advance(world)
    check_restored(world, lost)


@pytest.mark.parametrize("config", [{}, {"local.retention.ms": "3600000", "retention.ms": "7200000"}])
@story
async def test_a_tiered_topic_goes_to_tiered_storage_from_the_start_and_neednt_fit_on_the_disks(world, config):
    add_tiered_topic(world.kafka, config)
    await archive_kafka(world)
    lost = await lose_everything(world, kafka={"config": TIERING})
    leave_free(world.kafka, 950_000)
    restore = await advance(world, 2, workers=False)
    assert (restore["phase"], restore["warnings"], find_size(restore, "history")["tiered"]) == ("Running", [], True)
    running = {"remote.storage.enable": "true", "local.retention.ms": "1000", "retention.ms": "-1"}
    assert running.items() <= world.kafka.topics["history"].config.items()
    assert "remote.storage.enable" not in world.kafka.topics["orders"].config
    await advance(world)
    check_restored(world, lost)
    assert read_records(world.kafka, "history") == read_records(lost, "history")
    assert world.kafka.topics["history"].config == lost.topics["history"].config


@story
async def test_a_tiered_topic_has_to_fit_on_the_disks_of_a_kafka_without_tiered_storage(world):
    add_tiered_topic(world.kafka)
    await archive_kafka(world)
    lost = await lose_everything(world)
    leave_free(world.kafka, 950_000)
    restore = await advance(world, 2)
    assert (restore["phase"], world.topic_names) == ("Pending", set())
    assert "Or enable tiered storage, which topic history used" in restore["message"]
    leave_free(world.kafka, 10_000_000)
    warnings = (await advance(world))["warnings"]
    assert warnings[0].startswith("topic history used tiered storage, but this Kafka cluster rejects it")
    assert read_records(world.kafka, "history") == read_records(lost, "history")


@story
async def test_a_compacted_topic_that_is_held_in_the_new_cluster_counts_with_its_history(world):
    add_compacted_topic(world.kafka)
    await archive_kafka(world)
    world.kafka.produce("state", 0, NewRecord(b"key", b"last"))
    await archive_kafka(world)
    world.kafka.clean()
    await archive_kafka(world)
    await lose_everything(world)
    world.put("RetentionHold", "case", {"topics": ["state"], "reason": "a case"})
    restore = await advance(world)
    assert len(read_records(world.kafka, "state")[0]) == 61
    assert restore["totalBytes"] == pytest.approx(restore["bytes"], rel=0.1)
