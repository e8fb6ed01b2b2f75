"""An undo that waits for the consumers is shown as waiting, and can be cancelled."""

import pytest

from sluice.cli.replay.control import explain_needless_act
from sluice.cli.replay.watch import name_phase
from sluice.plan.replay.suspend_resume_cancel import ControlAct
from tests.unit.engine.replay.replays import JOB


@pytest.fixture
async def undoing(world):
    await world.rewind.complete(wait=600)
    world.rewind.join()
    world.job.annotate(undo="a")
    await world.job.reconcile(2)
    return world


async def test_a_waiting_undo_is_shown_and_can_only_be_cancelled(undoing):
    job = undoing.resource(JOB)

    assert name_phase(job) == "UndoWaiting"
    assert explain_needless_act(ControlAct.CANCEL, job) is None
    assert "can only be cancelled" in explain_needless_act(ControlAct.SUSPEND, job)


@pytest.mark.parametrize("stops_at_once", [False, True])
async def test_a_cancelled_undo_moves_nothing_when_the_consumers_stop(undoing, stops_at_once):
    undoing.job.annotate(cancel="b")
    if not stops_at_once:
        await undoing.job.reconcile()

    undoing.rewind.leave()
    await undoing.job.reconcile(3)

    assert undoing.rewind.list_offsets() == [40, 40, 40]
    assert name_phase(undoing.resource(JOB)) == "Completed"
    assert "its undo was cancelled" in undoing.job.message()


async def test_a_cancelled_undo_can_be_requested_again(undoing):
    undoing.job.annotate(cancel="b")
    await undoing.job.reconcile()
    undoing.rewind.leave()

    undoing.job.annotate(undo="c")

    await undoing.job.reconcile_until("Undone")
    assert undoing.rewind.list_offsets() == [100, 100, 100]


async def test_a_cancellation_that_came_too_late_for_the_rewind_does_not_cancel_its_undo(world):
    await world.rewind.complete()
    world.job.annotate(cancel="2026-11-24T00:00:01Z")
    await world.job.reconcile()

    world.job.annotate(undo="2026-11-24T00:00:09Z")

    await world.job.reconcile_until("Undone")
    assert world.rewind.list_offsets() == [100, 100, 100]
