"""Records that Kafka Streams has purged are missed by no restore, standby or promotion, but lost records are."""

import pytest

from sluice.archive.upkeep.verify import verify_archive
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import (
    advance,
    archive_kafka,
    lose_everything,
    read_restore,
    read_unconsumed,
    story,
)
from tests.unit.engine.standby.standbys import close_primary, follow, promote, read_standby, start_standby
from tests.unit.worker.archiver.repartitioning import REPARTITION, process_and_purge


def create_application(kafka):
    kafka.create_topic(REPARTITION, 1, {"retention.ms": "-1"})
    kafka.commit("shop", {(REPARTITION, 0): 0})


@story
async def test_a_restore_needs_no_confirmation_for_purged_records(world):
    create_application(world.kafka)
    for _ in range(3):
        process_and_purge(world.kafka)
        await archive_kafka(world)
    assert (await verify_archive(await open_bucket(world))).findings == []
    lost = await lose_everything(world)
    result = await advance(world)
    assert result["phase"] == "Completed"
    assert not any("offset" in warning for warning in result.get("warnings", []))
    assert read_unconsumed(world.kafka, "shop") == read_unconsumed(lost, "shop")


@pytest.mark.parametrize("mode", ["Switchover", "Failover"])
@pytest.mark.parametrize("loses_records", [False, True])
@story
async def test_a_promotion_warns_only_of_records_that_were_deleted_unprocessed(world, mode, loses_records):
    create_application(world.kafka)
    primary = await start_standby(world)
    filled = world.kafka.topics[REPARTITION].id
    process_and_purge(primary)
    await follow(world)
    if loses_records:
        primary.produce(REPARTITION, 0, "lost", "kept")
        primary.delete_records(REPARTITION, 0, 4)
        await follow(world)
    process_and_purge(primary)
    await follow(world)
    assert "switchoverBlockers" not in read_standby(world)
    assert world.kafka.topics[REPARTITION].id == filled, "the topic wasn't filled again"
    promote(world, mode)
    if mode == "Switchover":
        await advance(world, 1)
        process_and_purge(primary)
        await close_primary(world)
    result = await advance(world)
    assert result["phase"] == "Completed", read_restore(world)
    assert read_unconsumed(world.kafka, "shop") == read_unconsumed(primary, "shop")
    missed = [warning for warning in result.get("warnings", []) if "primary's offsets" in warning]
    assert len(missed) == int(loses_records)
