"""The agreement decides which Kafka cluster may take over an archive that has a standby."""

from dataclasses import replace

import pytest

from sluice.archive.format.handovers import handover_name
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.handover.closing import DENY_WRITE
from sluice.plan.standby.handover import Handover, HandoverStage
from sluice.plan.times import format_time
from tests.unit.engine.archive.archives import fail, find_jobs, go_on, open_bucket, replace_kafka, set_restore
from tests.unit.engine.archive.handover.primaries import REQUEST, change_handover, read_handover

STANDBYS = {"west-id": "kafka/west"}
PROMOTED = {"id": "1", "state": "Promoted", "primaryKafkaId": "cluster", "timeline": 1}


async def restore_staging(world, archive):
    await replace_kafka(world, "staging")
    set_restore(world, archive, "Completed", commit=1, startTime=format_time(world.now))


async def list_generations(world):
    return [timeline.kafka_id for timeline in (await open_bucket(world)).catalog.amendments.timelines]


async def test_a_restore_leaves_the_archive_to_the_standby_of_a_silent_primary(world, archive):
    before = await change_handover(world, standbys=STANDBYS)
    await restore_staging(world, archive)
    reason, message = await fail(world, archive, 3600)
    assert (reason, await list_generations(world), await read_handover(world)) == ("OtherTimeline", ["cluster"], before)
    assert "has standby kafka/west (Kafka cluster west-id)" in message
    assert "spec.allowTakeoverFrom: cluster" in message


async def test_a_confirmed_takeover_is_an_entry_that_ends_a_switchover(world, archive):
    await change_handover(world, standbys=STANDBYS, stage=HandoverStage.CLOSED, request=REQUEST)
    await restore_staging(world, archive)
    await go_on(world, world.put_archive(allowTakeoverFrom="cluster"))
    entry = await read_handover(world)
    assert (entry.taken_over_by, entry.stage, entry.cancelled) == ("staging", "Open", REQUEST.id)
    assert await list_generations(world) == ["cluster", "staging"]


async def test_a_restore_needs_no_confirmation_after_the_last_standby_has_left(world, archive):
    await change_handover(world, standbys=STANDBYS)
    await change_handover(world, standbys={})
    await restore_staging(world, archive)
    await go_on(world, archive, 3600)
    assert (await read_handover(world)).taken_over_by == "staging"


async def test_a_confirmation_for_the_previous_primary_takes_nothing_from_a_promoted_standby(world, archive):
    await change_handover(world, standbys=STANDBYS, stage=HandoverStage.PROMOTED, request=REQUEST)
    await restore_staging(world, archive)
    message = (await fail(world, world.put_archive(allowTakeoverFrom="cluster"), 3600))[1]
    assert "spec.allowTakeoverFrom: west-id" in message
    await go_on(world, world.put_archive(allowTakeoverFrom="west-id"))
    entry = await read_handover(world)
    assert (entry.promoted, entry.successor) == ("west-id", "staging")


async def test_a_damaged_agreement_only_makes_a_restore_ask_for_the_confirmation(world, archive):
    await restore_staging(world, archive)
    world.bucket().overwrite(handover_name(1, 1), b"junk")
    assert "list of standbys is damaged" in (await fail(world, archive, 3600))[1]
    await go_on(world, world.put_archive(allowTakeoverFrom="cluster"))
    assert await list_generations(world) == ["cluster", "staging"]


async def test_a_takeover_that_was_interrupted_after_its_entry_continues(world, archive):
    await change_handover(world, standbys=STANDBYS, taken_over_by="staging")
    await restore_staging(world, archive)
    await go_on(world, archive)
    assert await list_generations(world) == ["cluster", "staging"]


async def test_the_primary_can_withdraw_a_takeover_that_never_started_its_generation(world, archive):
    await change_handover(world, standbys=STANDBYS, taken_over_by="staging")
    assert "spec.allowTakeoverFrom: staging" in (await fail(world, archive))[1]
    await go_on(world, world.put_archive(allowTakeoverFrom="staging"))
    assert ((await read_handover(world)).successor, await list_generations(world)) == ("", ["cluster"])


@pytest.mark.parametrize("has_standby", [False, True])
async def test_a_failover_on_a_copy_of_the_bucket_does_not_take_over_the_real_archive(world, archive, has_standby):
    if has_standby:
        await change_handover(world, standbys=STANDBYS)
    await replace_kafka(world, "rehearsal")
    set_restore(world, archive, "Completed", commit=1, standby=PROMOTED)
    reason, message = await fail(world, archive, 3600)
    assert (reason, await list_generations(world), find_jobs(world)) == ("OtherTimeline", ["cluster"], [])
    assert "a rehearsal on a copy of the bucket" in message


async def test_a_failover_on_a_copy_does_not_profit_from_the_promotion_of_another_standby(world, archive):
    await change_handover(world, stage=HandoverStage.PROMOTED, request=replace(REQUEST, kafka_id="west-id"))
    await replace_kafka(world, "rehearsal")
    set_restore(world, archive, "Completed", commit=1, standby=PROMOTED)
    assert "Kafka cluster west-id has replaced" in (await fail(world, archive, 3600))[1]


async def test_an_opened_standby_does_not_write_to_the_generation_of_its_promoted_clone(world, archive):
    await replace_kafka(world, "west-id")
    world.merge(archive, {"status": {"writerSince": None}})  # a standby has no archive writer
    await (await open_bucket(world)).catalog.amend(NewTimeline(2, "west-id", 1))
    set_restore(world, archive, "Abandoned")
    assert "a clone of its volumes" in (await fail(world, archive))[1]
    assert "writerSince" not in world.status(archive)


@pytest.mark.parametrize(
    "entry",
    [
        pytest.param(Handover(standbys=STANDBYS, denied=(DENY_WRITE,)), id="the real primary has yet to reopen"),
        pytest.param(Handover(stage=HandoverStage.PROMOTED, request=REQUEST, copied={}), id="or to close"),
    ],
)
async def test_an_opened_standby_does_not_respond_in_the_name_of_its_promoted_clone(world, archive, entry):
    await replace_kafka(world, "north-id")
    world.merge(archive, {"status": {"writerSince": None}})
    repository = await open_bucket(world)
    await repository.catalog.amend(NewTimeline(2, "north-id", 1))
    written = await repository.handovers.write(2, entry)
    set_restore(world, archive, "Abandoned")
    assert "a clone of its volumes" in (await fail(world, archive))[1]
    assert (await repository.handovers.read(2), DENY_WRITE in world.acls) == (written, False)
