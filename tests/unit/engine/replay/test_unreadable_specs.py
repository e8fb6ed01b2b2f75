"""Fields of a later release in the spec of a replay that runs: nothing new is begun, and nobody's brake is lost."""

import pytest

from harness.simulated_engine.world import World, until
from sluice.engine.runtime.errors import UserError
from tests.unit.engine.replay.replays import JOB, accept_any_spec, put_cluster

LATER = [{"novelty": "On"}, {"pace": {"tides": "Neap"}}, {"ordering": "ByMoon"}]


@pytest.fixture
def world(world: World, monkeypatch: pytest.MonkeyPatch) -> World:
    accept_any_spec(world, monkeypatch)
    return world


def suspended(world: World) -> bool:
    return all(world.get(key)["spec"].get("suspend") for key in world.job.workers())


async def running(world: World) -> None:
    world.job.apply()
    await world.job.reconcile(2)
    world.traces.at(60, 60, 60)


@pytest.mark.parametrize("spec", LATER)
async def test_its_workers_go_on_until_somebody_suspends_it(world: World, spec: dict[str, object]) -> None:
    await running(world)
    world.job.edit(**spec)
    assert "Its workers continue with their existing plan" in str(await world.job.expect_error())
    assert not suspended(world)
    world.job.annotate(suspend="one")
    assert "Its workers are suspended" in str(await world.job.expect_error())
    assert suspended(world)


async def test_resumed_it_stays_suspended_and_says_so(world: World) -> None:
    await running(world)
    world.job.edit(novelty="On")
    world.job.annotate(suspend="one")
    await world.job.expect_error()
    world.job.annotate(resume="two")
    assert "Its workers stay suspended until the spec can be read" in str(await world.job.expect_error())
    assert suspended(world)


async def test_its_workers_are_stopped_when_its_cluster_becomes_read_only(world: World) -> None:
    await running(world)
    world.job.edit(novelty="On")
    put_cluster(world, {"readOnly": True})
    assert "is read-only, so this replay can't write to it. The workers are stopped" in str(
        await world.job.expect_error()
    )
    assert world.job.workers() == []


async def test_paused_it_is_suspended(world: World) -> None:
    await running(world)
    world.job.edit(novelty="On")
    world.job.annotate(paused="true")
    assert "Its workers are suspended" in str(await world.job.expect_error())
    assert suspended(world)


@pytest.mark.parametrize("act", ["cancel", "revoke"])
async def test_cancelled_or_revoked_its_workers_go_and_the_next_operator_does_the_rest(world: World, act: str) -> None:
    await running(world)
    world.job.edit(novelty="On")
    world.job.annotate(**{act: "one"})
    assert "Its workers are stopped" in str(await world.job.expect_error())
    assert world.job.workers() == []
    assert (world.job.secret() is None) == (act == "revoke")
    world.merge(JOB, {"spec": {"novelty": None}})
    world.restart()
    await world.job.reconcile(2)
    assert world.job.phase == "Cancelled"
    assert world.job.workers() == []


async def test_one_that_has_not_begun_does_not_begin(world: World) -> None:
    world.job.apply(novelty="On")
    error = await world.job.expect_error()
    assert isinstance(error, UserError)
    assert str(error).endswith("upgrade the operator")
    assert world.job.workers() == []


async def test_one_that_has_ended_stays_as_it_ended(world: World) -> None:
    await running(world)
    world.traces.at(100, 100, 100)
    await world.job.reconcile(2)
    before = world.job.status
    assert before["phase"] == "Completed"
    world.job.edit(novelty="On")
    await world.job.reconcile()
    assert world.job.status == before


async def test_the_loop_passes_it_on_and_says_why_it_stands_still(world: World) -> None:
    await running(world)
    world.job.edit(novelty="On")
    world.job.annotate(suspend="one")
    async with world.run_loop(concurrency=1):
        await until(lambda: "InvalidSpec" in [one["reason"] for one in world.job.status["conditions"]])
    assert suspended(world)
