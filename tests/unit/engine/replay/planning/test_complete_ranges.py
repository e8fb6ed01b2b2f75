"""A Copy gets its whole range from a source with late records, open transactions or deleted records, or is refused."""

from datetime import timedelta

import pytest

from harness.simulation.kafka import NewRecord
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of
from tests.unit.engine.replay.planning.failed_replays import delete
from tests.unit.engine.replay.replays import add_source, write_records

WEEK = {"retention.ms": str(7 * 86_400_000)}


def read(**range_):
    return {"source": {"topic": "source", "range": {"partitions": [0], **range_}}}


def write_old_and_new_batch(world):
    add_source(world, "source", 0)
    world.kafka.set_config("source", WEEK)
    write_records(world, 10, world.now - timedelta(days=8), partitions=[0])
    write_records(world, 10, world.now - timedelta(hours=1), partitions=[0])


async def test_a_quiet_topic_whose_older_records_have_expired_is_copied(world):
    write_old_and_new_batch(world)
    world.kafka.topics["source"].partitions[0].move_start(10, "retention")
    world.kafka.topics["source"].partitions[0].drop_segments()
    world.job.apply(**read(**{"from": {"ago": "3d"}}))

    await world.job.reconcile()

    assert WarningCode.OLDER_RECORDS_EXPIRED in codes_of(world.job.status)


async def test_raising_the_retention_of_a_busy_topic_does_not_hide_the_records_that_had_expired(world):
    add_source(world, "source", 0)
    for days in (10, 6, 1):
        write_records(world, 100, world.now - timedelta(days=days), partitions=[0])
    world.kafka.topics["source"].partitions[0].move_start(100, "retention")
    world.kafka.topics["source"].partitions[0].drop_segments()
    world.kafka.set_config("source", {"retention.ms": str(30 * 86_400_000)})
    world.job.apply(**read(**{"from": {"ago": "20d"}}))

    await world.job.reconcile()

    assert "spec.accept: [StartDeleted]" in world.job.message()
    assert "start the range at 2026-11-18T00:00:01Z" in world.job.message()


async def test_a_batch_of_the_range_that_a_client_has_cut_refuses_the_copy(world):
    write_old_and_new_batch(world)
    world.kafka.delete_records("source", 0, 15)
    world.job.apply(**read(**{"from": {"ago": "3d"}}))

    await world.job.reconcile()

    assert "spec.accept: [StartDeleted]" in world.job.message()


@pytest.mark.parametrize("offset", [20, 30], ids=["between two batches", "all records"])
async def test_records_of_the_range_that_a_client_has_deleted_from_a_quiet_topic_refuse_the_copy(world, offset):
    world.kafka.rolls_every_batch = False
    write_old_and_new_batch(world)
    write_records(world, 10, world.now - timedelta(minutes=5), partitions=[0])
    world.kafka.delete_records("source", 0, offset)
    world.job.apply(**read(**{"from": {"ago": "3d"}}))

    await world.job.reconcile()

    assert "spec.accept: [StartDeleted]" in world.job.message()


async def test_a_new_leader_whose_first_segment_begins_before_the_log_start_refuses_nothing(world, monkeypatch):
    write_old_and_new_batch(world)
    log = world.kafka.topics["source"].partitions[0]
    log.move_start(10, "retention")
    log.drop_segments()
    log.replicas = log.isr = sorted(world.kafka.brokers)
    monkeypatch.setattr(log, "measure_replica", lambda node: log.size + (500 if node == log.leader else 0))
    world.job.apply(**read(**{"from": {"ago": "3d"}}))

    await world.job.reconcile()

    assert WarningCode.OLDER_RECORDS_EXPIRED in codes_of(world.job.status)


async def test_a_deleted_start_that_an_earlier_spec_has_copied_refuses_nothing(world):
    world.job.apply(source={"topic": "source", "range": {"from": {"offset": 5}, "to": {"offset": 50}}})
    await world.job.reconcile(2)
    world.traces.at(50, 50, 50)
    await world.job.reconcile_until("Completed")
    await delete(world)
    world.kafka.delete_records("source", 0, 20)
    world.job.apply(uid="2", source={"topic": "source", "range": {"from": {"offset": 5}}})

    await world.job.reconcile()

    assert WarningCode.CONTINUED in codes_of(world.job.status)


async def test_an_estimate_includes_the_offsets_behind_an_open_transaction(world):
    transaction = world.kafka.begin("checkout")
    world.kafka.produce("source", 0, *[NewRecord(b"k", b"{}")] * 100, transaction=transaction)
    world.job.apply(dryRun=True, **read())

    await world.job.reconcile(2)

    assert world.job.status["plan"]["partitions"][0]["end"] == 200
    assert world.job.status["estimate"]["records"] == 200


async def test_an_estimate_finds_the_few_records_of_a_range_among_many_later_ones(world):
    add_source(world, "source", 0)
    write_records(world, 10, world.now - timedelta(hours=20), partitions=[0])
    for _ in range(30):
        write_records(world, [(b"k", bytes(1000))] * 100, world.now - timedelta(hours=1), partitions=[0])
    world.job.apply(dryRun=True, **read(to={"ago": "10h"}))

    await world.job.reconcile(2)

    assert world.job.status["plan"]["offsets"] == 3010
    assert 8 <= world.job.status["estimate"]["records"] <= 12
