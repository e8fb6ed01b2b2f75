"""A primary that cancels a switchover at its deadline."""

from dataclasses import replace

from sluice.archive.errors import BucketUnreachableError
from sluice.archive.format.handovers import HandoverChains
from sluice.plan.standby.handover import Handover, HandoverStage
from tests.unit.engine.archive.handover.primaries import (
    ARCHIVE,
    REQUEST,
    close,
    followed_primary,
    list_allowed,
    promote,
    read_handover,
    read_message,
    request_switchover,
    run_for,
)
from tests.unit.engine.restore.restores import pass_time, restart_operator, story

OPEN = {"Read", "Write"}


def in_seconds(world, seconds):
    return world.context.archives.read_clock_ms() + seconds * 1000


@story
async def test_the_primary_reopens_at_the_deadline_only_after_the_bucket_has_the_cancellation(world, monkeypatch):
    async def fail(*_):
        raise BucketUnreachableError("the bucket isn't responding")

    async with followed_primary(world):
        await close(world, deadline_ms=in_seconds(world, 60))
        assert "The switchover's deadline is " in read_message(world)
        await restart_operator(world)
        await run_for(world, 30, step=10)
        assert list_allowed(world) == set()

        with monkeypatch.context() as patch:
            patch.setattr(HandoverChains, "write", fail)
            await pass_time(world, 30)
            await world.try_reconcile(ARCHIVE)
        assert list_allowed(world) == set()

        await run_for(world, 1)
        handover = await read_handover(world)
        assert (handover.stage, handover.cancelled) == (HandoverStage.OPEN, REQUEST.id)
        assert "didn't finish by its deadline" in handover.cancelled_because
        assert list_allowed(world) == OPEN
        assert "PrimaryReopened" in world.facts


@story
async def test_a_takeover_that_is_first_wins_even_after_the_deadline(world):
    async with followed_primary(world):
        await close(world, deadline_ms=in_seconds(world, 60))
        await pass_time(world, 60)
        await promote(world)
        await run_for(world, 2)
        assert world.condition(ARCHIVE) == ("False", "Demoted")
        assert list_allowed(world) == set()


@story
async def test_a_primary_that_returns_after_the_deadline_does_not_close(world):
    async with followed_primary(world):
        await request_switchover(world, deadline_ms=in_seconds(world, 60))
        await pass_time(world, 61)
        await run_for(world, 1)
        assert (await read_handover(world)).cancelled == REQUEST.id
        assert "SwitchoverAccepted" not in world.facts


@story
async def test_a_standbys_clock_that_is_ahead_does_not_extend_the_deadline(world):
    async with followed_primary(world):
        await close(world, time_ms=in_seconds(world, 3600), deadline_ms=in_seconds(world, 3660))
        await run_for(world, 60, step=10)
        assert list_allowed(world) == OPEN


@story
async def test_a_request_without_a_deadline_has_none(world):
    async with followed_primary(world):
        await close(world)
        await run_for(world, 720, step=720)
        assert (await read_handover(world)).stage is HandoverStage.CLOSED


def test_the_cancellation_of_another_standbys_switchover_revives_no_request():
    first = Handover(stage=HandoverStage.CLOSING, request=REQUEST).cancel("it missed its deadline")
    second = replace(first, stage=HandoverStage.CLOSING, request=replace(REQUEST, id="other")).cancel()
    assert [second.find_cancellation(id_) for id_ in (REQUEST.id, "other", "new")] == [
        "it missed its deadline",
        "",
        None,
    ]
