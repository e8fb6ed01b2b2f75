"""The agreement while only one region is upgraded. Release 0.4.0 drops the fields that it doesn't know."""

from contextlib import suppress
from dataclasses import replace

from harness.scenarios.releases import FOURTH
from harness.simulated_engine.world import CLUSTER, KilledError
from harness.simulation.bucket import MemoryBucket, make_root_key
from sluice.api.standby import PromotionMode
from sluice.archive.repository import ArchiveRepository
from sluice.journal.standby_record import StandbyRecords
from sluice.plan.standby.handover import (
    FinalState,
    Handover,
    HandoverStage,
    LossReport,
    PrimaryReport,
    PromotionRequest,
)
from tests.support.released_code import run_in_release
from tests.unit.engine.restore.restores import advance, check_restored, restart_operator, story
from tests.unit.engine.standby.standbys import change_handover, promote, read_handover, start_standby


def copy_objects(bucket):
    return {name: bucket.read(name) for name in bucket.objects}


@story
async def test_a_standby_finishes_its_promotion_after_an_old_primary_has_rewritten_the_entry(world):
    async def close(objects):
        from dataclasses import replace

        from sluice.archive.repository import ArchiveRepository
        from sluice.plan.handover.closing import DENY_WRITE
        from tests.simulation.bucket import MemoryBucket, make_root_key

        bucket = MemoryBucket(versioned=False)
        for name, data in objects.items():
            bucket.overwrite(name, data)
        chains = (await ArchiveRepository.open(bucket.open(), make_root_key())).handovers
        await chains.write(1, replace(await chains.read(1), denied=(DENY_WRITE,)))
        return {name: bucket.read(name) for name in bucket.objects if name not in objects}

    def die(action, name):
        if name.startswith("handovers/"):
            raise KilledError

    primary = await start_standby(world)
    promote(world, "Failover")
    bucket = world.bucket()
    before, bucket.after_write = bucket.after_write, die
    with suppress(KilledError):
        await advance(world)
    bucket.after_write = before
    assert (await read_handover(world)).request.token
    for name, data in run_in_release(close, copy_objects(bucket), commit=FOURTH).items():
        bucket.overwrite(name, data)
    assert not (await read_handover(world)).request.token
    await restart_operator(world)
    await advance(world)
    check_restored(world, primary)


@story
async def test_a_standby_that_is_upgraded_just_after_its_takeover_finishes_the_promotion(world):
    primary = await start_standby(world)
    promote(world)
    await world.settle(CLUSTER)
    approved = (await StandbyRecords(await world.admin(), lambda: None).read()).promotion
    await change_handover(world, stage=HandoverStage.PROMOTED, request=approved.request, point_commit=approved.commit)
    await advance(world)
    check_restored(world, primary)


async def test_an_old_new_primary_stops_calling_a_reopened_cluster_closed():
    async def describe(objects):
        from sluice.archive.repository import ArchiveRepository
        from sluice.plan.standby.status import describe_previous_primary
        from tests.simulation.bucket import MemoryBucket, make_root_key

        bucket = MemoryBucket(versioned=False)
        for name, data in objects.items():
            bucket.overwrite(name, data)
        chains = (await ArchiveRepository.open(bucket.open(), make_root_key())).handovers
        read = [await chains.read(timeline) for timeline in (1, 2, 3)]
        return [describe_previous_primary(one.loss, was_closed=one.was_closed_by_acls).state.value for one in read]

    bucket = MemoryBucket(versioned=False)
    chains = (await ArchiveRepository.create(bucket.open(), make_root_key())).handovers
    request = PromotionRequest(
        id="plan", mode=PromotionMode.SWITCHOVER, kafka_id="west", cluster="kafka/demo", time_ms=0, token="random"
    )
    closed = Handover(stage=HandoverStage.PROMOTED, primary=PrimaryReport(), request=request, final=FinalState(1, {}))
    await chains.write(1, closed)
    await chains.write(2, closed.release("it has taken the archive back"))
    await chains.write(3, replace(closed, loss=LossReport(is_closed=True)).release("it has taken the archive back"))
    assert run_in_release(describe, copy_objects(bucket), commit=FOURTH) == ["Closed", "MayBeOpen", "MayBeOpen"]
