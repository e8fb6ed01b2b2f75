"""Handovers while the other region runs an earlier release, which drops the agreement's fields that it doesn't know."""

from contextlib import suppress

import pytest

from harness.scenarios.releases import FIFTH, FOURTH
from harness.simulated_engine.world import CLUSTER, KilledError
from sluice.plan.standby.handover import HandoverStage
from tests.support.released_code import run_in_release
from tests.unit.engine.archive.handover import primaries
from tests.unit.engine.restore.restores import advance, check_restored, restart_operator, story
from tests.unit.engine.standby import standbys

UPGRADE = "Upgrade Sluice in that region to 0.6.0"


async def rewrite_agreement(objects):
    from sluice.archive.repository import ArchiveRepository
    from tests.simulation.bucket import MemoryBucket, make_root_key

    bucket = MemoryBucket(versioned=False)
    for name, data in objects.items():
        bucket.overwrite(name, data)
    chains = (await ArchiveRepository.open(bucket.open(), make_root_key())).handovers
    await chains.write(1, await chains.read(1))
    return {name: bucket.read(name) for name in bucket.objects if name not in objects}


def write_as_release(world, commit):
    """Add an entry to the agreement with the code of an old release, as its operator does with each change."""
    bucket = world.bucket()
    objects = {name: bucket.read(name) for name in bucket.objects}
    for name, data in run_in_release(rewrite_agreement, objects, commit=commit).items():
        bucket.overwrite(name, data)


def run_primary(request):
    """Run a primary. Returns its report as JSON, and the stage that it reaches after a ``request`` in JSON."""
    import json
    import tempfile
    from dataclasses import asdict
    from pathlib import Path

    from sluice.api.standby import PromotionMode
    from tests.unit.engine.archive.handover import primaries
    from tests.unit.engine.restore.restores import story

    result = []

    @story
    async def run(world):
        async with primaries.followed_primary(world):
            if request:
                now_ms = world.context.archives.read_clock_ms()
                fields = {"mode": PromotionMode.SWITCHOVER, "time_ms": now_ms, "approvers": (), "left_behind": ()}
                await primaries.close(world, **json.loads(request) | fields)
            handover = await primaries.read_handover(world)
            result.extend([json.dumps(asdict(handover.primary)), handover.stage.value])

    with tempfile.TemporaryDirectory() as folder:
        run(Path(folder))
    return result


def run_standby(report):
    """Request a switchover on a standby whose primary has written this JSON. Returns its entries as JSON."""
    import json
    import tempfile
    from dataclasses import asdict
    from pathlib import Path

    from sluice.plan.standby.handover import PrimaryReport
    from tests.unit.engine.restore.restores import advance, story
    from tests.unit.engine.standby import standbys

    result = []

    @story
    async def run(world):
        await standbys.start_standby(world)
        fields = {
            name: tuple(value) if isinstance(value, list) else value for name, value in json.loads(report).items()
        }
        await standbys.change_handover(world, primary=PrimaryReport(**fields))
        standbys.promote(world)
        await advance(world, 1)
        result.append(json.dumps(asdict((await standbys.read_handover(world)).request)))

    with tempfile.TemporaryDirectory() as folder:
        run(Path(folder))
    return result[0]


def test_a_primary_of_the_previous_release_closes_for_todays_standby():
    report, _ = run_in_release(run_primary, None)
    request = run_standby(report)

    _, stage = run_in_release(run_primary, request)

    assert stage == "Closed"


def test_todays_primary_closes_for_a_standby_of_the_previous_release():
    report, _ = run_primary(None)
    request = run_in_release(run_standby, report)

    _, stage = run_primary(request)

    assert stage == "Closed"


@story
async def test_a_standby_follows_a_primary_that_is_too_old_but_requests_no_switchover(world):
    primary = await standbys.start_standby(world)
    write_as_release(world, FOURTH)
    primary.produce("orders", 1, b"later")
    await standbys.follow(world)
    standbys.promote(world)

    status = await advance(world, 1)

    assert UPGRADE in status["message"]
    assert world.condition(CLUSTER) == ("False", "RestoreBlocked")
    assert (await standbys.read_handover(world)).stage is HandoverStage.OPEN
    standbys.check_copy(world)


@story
async def test_a_primary_that_writes_the_same_fields_as_the_previous_release_is_not_refused(world):
    await standbys.start_standby(world)
    write_as_release(world, FIFTH)
    standbys.promote(world)

    await advance(world, 1)

    assert (await standbys.read_handover(world)).stage is HandoverStage.REQUESTED


@story
async def test_a_failover_finishes_although_a_primary_that_is_too_old_rewrites_its_entry(world):
    def die(_action, name):
        if name.startswith("handovers/"):
            raise KilledError

    primary = await standbys.start_standby(world)
    write_as_release(world, FOURTH)
    await advance(world, 1)
    standbys.promote(world, "Failover")
    bucket = world.bucket()
    before, bucket.after_write = bucket.after_write, die
    with suppress(KilledError):
        await advance(world)
    bucket.after_write = before
    assert (await standbys.read_handover(world)).request.token
    write_as_release(world, FOURTH)
    await restart_operator(world)

    await advance(world)

    check_restored(world, primary)


@story
async def test_a_primary_tells_a_standby_that_is_too_old_in_advance_and_keeps_archiving(world):
    async with primaries.followed_primary(world):
        write_as_release(world, FOURTH)

        await primaries.run_for(world, 2)

        [blocker] = (await primaries.read_handover(world)).primary.blockers
        assert UPGRADE in blocker
        assert UPGRADE in primaries.read_message(world)
        assert world.condition(primaries.ARCHIVE) == ("True", "Ready")


@pytest.mark.parametrize("has_recent_standby", [False, True])
@story
async def test_a_primary_remains_open_at_the_request_of_a_standby_that_is_too_old(world, has_recent_standby):
    async with primaries.followed_primary(world):
        await primaries.request_switchover(world)
        write_as_release(world, FOURTH)
        if has_recent_standby:
            await join_recent_standby(world)

        await primaries.run_for(world, 3)

        handover = await primaries.read_handover(world)
        assert handover.stage is HandoverStage.REQUESTED
        assert UPGRADE in handover.primary.waits_for
        assert primaries.list_allowed(world) == {"Read", "Write"}


@story
async def test_a_standby_that_is_too_old_blocks_no_switchover_to_another_standby(world):
    async with primaries.followed_primary(world):
        write_as_release(world, FOURTH)
        await join_recent_standby(world)

        handover = await primaries.close(world, kafka_id="north-id", cluster="kafka/north", standby_id="0123456789")

        assert handover.stage is HandoverStage.CLOSED


@story
async def test_a_primary_closes_after_the_failover_of_a_standby_that_is_too_old(world):
    async with primaries.followed_primary(world):
        await primaries.promote(world)
        write_as_release(world, FOURTH)

        await primaries.run_for(world, 2)

        assert "Write" not in primaries.list_allowed(world)


async def join_recent_standby(world):
    joined = (await primaries.read_handover(world)).with_standby("north-id", "kafka/north", "0123456789")
    await primaries.change_handover(world, standbys=joined.standbys, standby_ids=joined.standby_ids)
