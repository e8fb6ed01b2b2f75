"""An object that goes on with what another one has begun needs approvals for what that one didn't ask for."""

from dataclasses import replace
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.journal.ledger import LedgerEntry, LedgerState
from tests.unit.engine.replay.replays import JOB, put_cluster, put_topic

AT = "2026-11-24T12:00:00Z"
SKIPS = {"onInvalid": "Skip"}


@pytest.fixture
def world(world: World) -> World:
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    put_topic(world, schema={"format": "JSONSchema", "definition": "{}"})
    return world


def approve(world: World) -> None:
    world.job.record(approved_by=[{"user": "bob", "planHash": world.job.status["plan"]["hash"], "at": AT}])


async def begun(world: World, **spec: Any) -> None:
    """A replay by ann that bob has approved, deleted midway."""
    world.job.apply(**spec)
    world.job.record(requested_by="ann")
    await world.job.reconcile(2)
    approve(world)
    await world.job.reconcile(2)
    assert world.job.phase == "Running"
    world.traces.at(50, 50, 50)
    world.delete(JOB)
    await world.job.reconcile()
    world.restart()


async def again(world: World, uid: str = "2", **spec: Any) -> str:
    """The phase after ann has applied it again."""
    world.job.apply(uid=uid, **spec)
    world.job.record(requested_by="ann")
    await world.job.reconcile(2)
    return str(world.job.phase)


async def test_the_same_object_again_goes_on(world: World) -> None:
    await begun(world, validation=SKIPS)
    assert await again(world, validation=SKIPS, pace={"recordsPerSecond": 5}, parallelism=2) == "Running"
    assert len(world.job.workers()) == 1


@pytest.mark.parametrize(
    "more",
    [
        {"validation": {**SKIPS, "samples": "Full"}},
        {"validation": SKIPS, "source": {"topic": "source", "onExpired": "Skip"}},
        {"validation": SKIPS, "ordering": "AcceptReordering"},
    ],
)
async def test_one_that_shows_or_leaves_out_more_waits_for_approvals_of_its_own(world: World, more: Any) -> None:
    await begun(world, validation=SKIPS)
    assert await again(world, **more) == "AwaitingApproval"
    message = world.job.status["conditions"][0]["message"]
    assert message.startswith(
        "the replay was started by an earlier ReplayJob, and this ReplayJob changes fields that need"
    )
    assert world.job.workers() == []
    approve(world)
    await world.job.reconcile(2)
    assert (world.job.phase, len(world.job.workers())) == ("Running", 1)
    assert world.traces.facts[-2:] == ["Approved", "Started"]
    world.restart()
    await world.job.reconcile(2)
    assert world.job.phase == "Running", "it isn't asked again"


async def test_where_nobody_has_to_approve_it_goes_on(world: World) -> None:
    await begun(world, validation=SKIPS)
    put_cluster(world, {})
    assert await again(world, validation={**SKIPS, "samples": "Full"}) == "Running"


@pytest.mark.parametrize(("samples", "phase"), [("Redacted", "Running"), ("Full", "AwaitingApproval")])
async def test_of_what_the_first_release_began_only_the_strictest_goes_on_unasked(
    world: World, samples: str, phase: str
) -> None:
    await begun(world, validation=SKIPS)
    started = world.traces.ledger[LedgerState.STARTED]
    assert LedgerEntry.from_json(started.key, started.to_json()) == started
    world.traces.ledger[LedgerState.STARTED] = replace(started, confirmations=None)
    assert await again(world, validation={**SKIPS, "samples": samples}) == phase


async def test_a_replay_that_runs_while_the_operator_is_upgraded_isnt_asked_about(world: World) -> None:
    world.job.apply(validation={**SKIPS, "samples": "Full"})
    world.job.record(requested_by="ann")
    await world.job.reconcile(2)
    approve(world)
    await world.job.reconcile(2)
    for state, entry in world.traces.ledger.items():
        world.traces.ledger[state] = replace(entry, confirmations=None)
    world.merge(JOB, {"metadata": {"annotations": None}})
    world.restart()
    await world.job.reconcile(2)
    assert world.job.phase == "Running"
