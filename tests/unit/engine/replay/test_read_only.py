"""A replay whose cluster becomes read-only stops writing at once, and goes on when it may."""

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from tests.unit.engine.replay.replays import JOB, delete_cluster, put_cluster


async def running(world: World) -> None:
    world.job.apply()
    await world.job.reconcile(2)
    assert world.job.phase == "Running"
    world.traces.at(60, 60, 60)


async def stop_by_read_only(world: World) -> None:
    put_cluster(world, {"readOnly": True})
    error = await world.job.expect_error()
    assert isinstance(error, WaitingError)
    assert error.reason is Reason.READ_ONLY
    assert "continues from those positions" in error.message
    assert world.job.workers() == []
    assert world.job.phase == "Suspended"


async def test_its_workers_are_stopped_and_go_on_when_it_may_write_again(world: World) -> None:
    await running(world)
    await stop_by_read_only(world)
    put_cluster(world, {"readOnly": False})
    await world.job.reconcile(2)
    assert world.job.phase == "Running"
    assert world.job.workers()
    world.traces.at(100, 100, 100)
    await world.job.reconcile(2)
    assert world.job.phase == "Completed"


@pytest.mark.parametrize("trouble", ["a later release's value", "deleted"])
async def test_its_workers_are_stopped_though_nothing_else_can_be_done_with_the_cluster(
    world: World, trouble: str
) -> None:
    await running(world)
    if trouble == "deleted":
        put_cluster(world, {"readOnly": True})
        delete_cluster(world, CLUSTER)
    else:
        put_cluster(world, {"readOnly": True}, deletionPolicy="Archive")
    assert (await world.job.expect_error()).reason is Reason.READ_ONLY
    assert world.job.workers() == []


async def test_its_object_can_be_deleted_and_takes_nothing_with_it(world: World) -> None:
    await running(world)
    await stop_by_read_only(world)
    passwords, acls = dict(world.traces.scram), set(world.traces.acls)
    world.delete(JOB)
    await world.job.reconcile()
    assert world.job.finalizers == []
    assert (world.traces.scram, world.traces.acls) == (passwords, acls)


async def test_the_credentials_of_one_that_has_ended_wait_until_they_can_be_removed(world: World) -> None:
    await running(world)
    world.traces.at(100, 100, 100)
    await world.job.reconcile()
    assert world.job.phase == "Completed"
    put_cluster(world, {"readOnly": True})
    await world.job.reconcile()
    assert world.job.finalizers == ["sluice.dev/replayjob"]
    put_cluster(world, {"readOnly": False})
    await world.job.reconcile()
    assert world.job.finalizers == []
