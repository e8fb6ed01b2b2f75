"""The annotation sluice.dev/paused suspends a replay, and takes no brake away."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import World, until
from tests.unit.engine.replay.replays import JOB
from tests.unit.engine.replay.rewind.rewinds import add_rewind

PAUSED = {"paused": "true"}


def ready(world: World) -> tuple[str, str, str]:
    (found,) = [c for c in world.job.status["conditions"] if c["type"] == "Ready"]
    return found["status"], found["reason"], found["message"]


def stopped(world: World) -> bool:
    return all(world.get(key)["spec"].get("suspend") for key in world.job.workers())


async def running(world: World) -> None:
    world.job.apply()
    await world.job.reconcile(2)
    world.traces.at(60, 60, 60)
    assert world.job.phase == "Running"
    assert not stopped(world)


async def test_a_paused_replay_is_suspended_until_the_annotation_is_removed(world: World) -> None:
    await running(world)
    world.job.annotate(**PAUSED)
    await world.job.reconcile(2)
    assert (world.job.phase, stopped(world)) == ("Suspended", True)
    assert ready(world) == (
        "False",
        "Paused",
        "the replay is suspended; it has processed 180 of 300 offsets and written 180 records. To continue, remove "
        "the annotation sluice.dev/paused",
    )
    assert {c["type"]: c["status"] for c in world.job.status["conditions"]}["Suspended"] == "True"
    world.job.annotate(paused="false")
    await world.job.reconcile(2)
    assert (world.job.phase, stopped(world)) == ("Running", False)


async def test_a_paused_replay_can_be_revoked(world: World) -> None:
    await running(world)
    world.job.annotate(**PAUSED)
    await world.job.reconcile(2)
    world.job.annotate(revoke="a node was broken into")
    await world.job.reconcile(2)
    assert (world.job.phase, ready(world)[1]) == ("Cancelled", "Revoked")
    assert (world.job.workers(), world.job.secret(), world.traces.acls) == ([], None, set())


async def test_a_paused_replay_can_be_cancelled(world: World) -> None:
    await running(world)
    world.job.annotate(cancel="one", **PAUSED)
    await world.job.reconcile(2)
    assert (world.job.phase, world.job.workers()) == ("Cancelled", [])


async def test_resumed_while_paused_it_goes_on_only_when_both_let_it(world: World) -> None:
    await running(world)
    world.job.annotate(suspend="one", **PAUSED)
    await world.job.reconcile(2)
    assert "remove the annotation sluice.dev/paused, and then run kubectl sluice replay resume" in ready(world)[2]
    world.job.annotate(resume="2026-12-24T12:00:00Z")
    await world.job.reconcile(2)
    assert (world.job.phase, ready(world)[1], stopped(world)) == ("Suspended", "Paused", True)
    world.job.annotate(paused="false")
    await world.job.reconcile(2)
    assert world.job.phase == "Running"


async def test_paused_before_it_began_it_moves_nothing(world: World) -> None:
    world.job.apply()
    world.job.annotate(**PAUSED)
    await world.job.reconcile(3)
    assert (world.job.phase, world.job.workers(), world.traces.positions) == ("Suspended", [], {})


async def test_a_paused_replay_that_has_ended_is_not_deleted_by_its_ttl(world: World) -> None:
    world.job.apply(ttlSecondsAfterFinished=60)
    await world.job.reconcile(2)
    world.traces.at(100, 100, 100)
    await world.job.reconcile(2)
    world.job.annotate(**PAUSED)
    world.now += timedelta(hours=1)
    await world.job.reconcile(2)
    assert world.job.phase == "Completed"
    world.job.annotate(paused="false")
    await world.job.reconcile()
    assert not world.exists(JOB)


@pytest.mark.parametrize(("done", "end"), [(True, "Completed"), (False, "DeadlineExceeded")])
@pytest.mark.parametrize("said", ["Paused", "InvalidSpec"])
async def test_how_a_replay_ended_is_said_again_after_the_first_release_did_not_look_at_it(
    world: World, done: bool, end: str, said: str
) -> None:
    world.job.apply(activeDeadlineSeconds=60)
    await world.job.reconcile(2)
    if done:
        world.traces.at(100, 100, 100)
    world.now += timedelta(minutes=2)
    await world.job.reconcile(2)
    before = world.job.status["conditions"]
    assert ready(world)[1] == end
    unseen = {
        "type": "Ready",
        "status": "False",
        "reason": said,
        "message": "",
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    }
    body = world.get(JOB)
    body["status"]["conditions"] = [unseen, *(c for c in before if c["type"] not in ("Ready", "Stalled"))]
    world.store(body)
    world.restart()
    await world.job.reconcile(2)
    assert [(c["type"], c["status"], c["message"]) for c in world.job.status["conditions"]] == [
        (c["type"], c["status"], c["message"]) for c in before
    ]


async def test_a_paused_rewind_moves_no_position(world: World) -> None:
    add_rewind(world)
    world.rewind.apply()
    world.job.annotate(**PAUSED)
    await world.job.reconcile_until("Suspended")
    assert (world.rewind.moves, ready(world)[1]) == (0, "Paused")
    world.job.annotate(paused="false")
    await world.job.reconcile_until("Completed")


async def test_the_loop_passes_paused_replays_on(world: World) -> None:
    await running(world)
    world.job.annotate(revoke="now", **PAUSED)
    async with world.run_loop(concurrency=1):
        await until(lambda: world.job.phase == "Cancelled")
    assert world.traces.acls == set()
