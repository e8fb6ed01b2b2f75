"""A replay whose namespace is no longer allowed copies nothing more, and goes on when it is allowed again."""

import pytest

from harness.simulated_engine.world import World
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from tests.unit.engine.replay.replays import LOGIN, accept_any_spec, put_cluster


@pytest.fixture
async def world(world: World) -> World:
    """A replay that runs, with a password and ACLs of its own."""
    put_cluster(world, LOGIN)
    world.job.apply()
    await world.job.reconcile(2)
    assert world.job.phase == "Running"
    assert world.traces.scram
    assert world.traces.acls
    world.traces.at(60, 60, 60)
    return world


async def refused(world: World) -> str:
    error = await world.job.expect_error()
    assert isinstance(error, WaitingError)
    assert error.reason is Reason.CLUSTER_REFUSES_NAMESPACE
    return error.message


async def test_its_workers_lose_their_acls_though_its_spec_cant_be_read(world: World, monkeypatch) -> None:
    accept_any_spec(world, monkeypatch)
    world.job.edit(novelty="On")
    put_cluster(world, LOGIN, allowedNamespaces=[])
    assert "has no workers and no access to Kafka" in str(await world.job.expect_error())
    assert world.job.workers() == []
    assert not world.traces.scram
    assert not world.traces.acls


async def test_its_workers_lose_their_acls_and_get_new_ones_when_it_is_allowed_again(world: World) -> None:
    put_cluster(world, LOGIN, allowedNamespaces=[])
    assert "has no workers and no access to Kafka" in await refused(world)
    assert world.job.workers() == []
    assert not world.traces.scram
    assert not world.traces.acls
    world.traces.did.clear()
    await refused(world)
    assert world.traces.did == [], "there is nothing left to take"
    put_cluster(world, LOGIN)
    await world.job.reconcile(2)
    assert world.job.phase == "Running"
    assert world.job.workers()
    assert world.traces.acls
    world.traces.at(100, 100, 100)
    await world.job.reconcile(2)
    assert world.job.phase == "Completed"


async def test_acls_that_cannot_be_taken_now_are_taken_later(world: World) -> None:
    put_cluster(world, LOGIN, allowedNamespaces=[])
    world.kafka.unreachable = True
    assert "may still have their ACLs" in await refused(world)
    assert world.job.workers() == []
    world.kafka.unreachable = False
    await refused(world)
    assert not world.traces.acls
