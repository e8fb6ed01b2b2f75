"""What people ask of a Rewind: to be undone, to rest, to be given up."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import World
from sluice.engine.runtime.reconciler import Outcome
from tests.unit.engine.replay.replays import JOB

# -- undo --------------------------------------------------------------------------------------------------------------


async def test_undone_it_is_where_it_was_and_stays_so(world: World) -> None:
    await world.rewind.complete()
    world.rewind.commit(70)
    world.job.annotate(undo="a")
    await world.job.reconcile_until("Undone")
    assert world.rewind.list_offsets() == [100, 100, 100]
    assert (
        "the Rewind was undone at 2026-11-24T00:00:00Z: group billing was moved forward by 150 offsets"
        in world.job.message("Complete")
    )
    world.rewind.did.clear()
    world.job.annotate(undo="b")
    assert await world.job.reconcile(2) == Outcome()
    world.rewind.apply(uid="2")
    await world.job.reconcile_until("Undone")
    assert (world.rewind.did, world.rewind.list_offsets()) == ([], [100, 100, 100])


async def test_a_completed_one_stays_so_when_its_time_to_live_is_edited(world: World) -> None:
    await world.rewind.complete()
    body = world.get(JOB)
    body["spec"]["ttlSecondsAfterFinished"] = 3600
    body["metadata"]["generation"] = 2
    world.store(body)
    await world.job.reconcile()
    status = world.job.status
    assert world.job.phase == "Completed"
    assert {status["observedGeneration"], *(c["observedGeneration"] for c in status["conditions"])} == {2}


async def test_one_that_was_applied_again_can_be_undone(world: World) -> None:
    await world.rewind.complete()
    world.rewind.apply(uid="2")
    await world.job.reconcile_until("AlreadyCompleted")
    world.job.annotate(undo="a")
    await world.job.reconcile_until("Undone")
    assert world.rewind.list_offsets() == [100, 100, 100]


async def test_members_stand_against_undoing_until_it_is_asked_for_again(world: World) -> None:
    await world.rewind.complete()
    world.rewind.join()
    world.job.annotate(undo="a")
    await world.job.reconcile(2)
    assert (world.job.phase, world.rewind.list_offsets()) == ("Completed", [40, 40, 40])
    assert "couldn't be undone: group billing has 1 member: stop the consumers, and run" in world.job.message()
    assert "waitForInactiveSeconds" not in world.job.message(), "the spec of a completed Rewind can't be changed"
    world.rewind.leave()
    assert await world.job.reconcile(2) == Outcome(requeue_after=15)
    assert world.rewind.list_offsets() == [40, 40, 40]
    world.job.annotate(undo="b")
    await world.job.reconcile_until("Undone")


async def test_without_its_entry_in_the_ledger_it_is_neither_undone_nor_done_again(world: World) -> None:
    await world.rewind.complete()
    world.rewind.commit(70)
    world.traces.texts.clear()
    world.traces.lose_audit()
    world.restart()
    world.job.annotate(undo="a")
    await world.job.reconcile(3)
    assert (world.job.phase, world.rewind.moves, world.rewind.list_offsets()) == ("Completed", 1, [70, 40, 40])
    assert "couldn't be undone: its entry is missing from ledger topic sluice-replay-ledger" in world.job.message()


async def test_undoing_waits_as_long_as_the_rewind_would_have(world: World) -> None:
    await world.rewind.complete(wait=60)
    world.now += timedelta(hours=1)
    world.rewind.join()
    world.job.annotate(undo="a")
    assert await world.job.reconcile() == Outcome(requeue_after=2.0)
    assert world.job.phase == "Completed"
    world.now += timedelta(seconds=59)
    world.restart()
    await world.job.reconcile()
    assert "the undo waits until" in world.job.message()
    world.rewind.leave()
    await world.job.reconcile_until("Undone")
    assert world.rewind.list_offsets() == [100, 100, 100]


async def test_another_rewind_goes_to_the_snapshot_of_the_first(world: World) -> None:
    await world.rewind.complete()
    snapshot = world.job.status["rewind"]["snapshot"]
    world.rewind.apply({"snapshot": snapshot}, uid="2", runId="back")
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [100, 100, 100]


# -- suspend and cancel ------------------------------------------------------------------------------------------------


async def test_suspended_it_moves_nothing_and_resumed_it_does(world: World) -> None:
    world.rewind.apply()
    await world.job.reconcile()
    world.job.annotate(suspend="a")
    assert await world.job.reconcile() == Outcome(requeue_after=60.0)
    assert (world.job.phase, world.rewind.list_offsets()) == ("Suspended", [100, 100, 100])
    world.job.annotate(resume="b")
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [40, 40, 40]


@pytest.mark.parametrize("planned", [False, True])
async def test_cancelled_before_it_acts_it_never_does(world: World, planned: bool) -> None:
    world.rewind.apply()
    if planned:
        await world.job.reconcile()
    world.job.annotate(cancel="a")
    await world.job.reconcile_until("Cancelled")
    assert "cancelled at 2026-11-24T00:00:00Z, before any offset was moved" in world.job.message("Failed")
    world.rewind.apply(uid="2")
    await world.job.reconcile_until("Cancelled")
    assert (world.rewind.list_offsets(), world.rewind.moves) == ([100, 100, 100], 0)


async def test_to_revoke_a_rewind_which_has_no_credentials_is_to_cancel_it(world: World) -> None:
    world.rewind.apply()
    world.job.annotate(revoke="why not")
    await world.job.reconcile_until("Cancelled")
    assert world.rewind.moves == 0


async def test_what_is_asked_while_it_is_about_to_act_is_heard(world: World) -> None:
    world.rewind.apply()
    await world.job.reconcile()
    body = world.get(JOB)
    body["metadata"]["annotations"] = {"sluice.dev/cancel": "a"}
    world.kubernetes.put(body)  # the watch comes later
    await world.job.reconcile_until("Cancelled")
    assert world.rewind.moves == 0


async def test_what_is_done_can_not_be_cancelled(world: World) -> None:
    await world.rewind.complete()
    world.job.annotate(cancel="a")
    await world.job.reconcile()
    assert world.job.phase == "Completed"
