"""What replays left in Kafka when their end couldn't take it back."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.engine.replay.identity import REPLAY_WORKERS
from sluice.engine.workers.orphaned_credentials import OrphanedCredentials
from tests.unit.engine.replay.credentials.logins import login
from tests.unit.engine.replay.replays import JOB


@pytest.fixture
async def world(world: World) -> World:
    """A replay runs, and logs in with a password of its own."""
    login(world, "SCRAM-SHA-512")
    world.job.apply()
    await world.job.reconcile(2)
    assert len(world.traces.scram) == 1
    return world


async def sweep_later(world: World, leftovers: OrphanedCredentials) -> None:
    world.now += timedelta(minutes=10)
    await leftovers.sweep(world.context.index.resource(CLUSTER), await world.admin())


async def test_of_a_replay_that_went_without_its_end_nothing_stays(world: World) -> None:
    others = {"alice", "sluice-replay-of-mine"}  # neither is a name that Sluice gives
    for name in others:
        world.kafka.set_password(name, "secret")
    leftovers = OrphanedCredentials(world.context, REPLAY_WORKERS)
    await leftovers.sweep(world.context.index.resource(CLUSTER), await world.admin())
    world.delete(JOB, force=True)
    assert len(world.traces.scram) == 3
    await sweep_later(world, leftovers)
    assert (set(world.traces.scram), world.traces.acls) == (others, set())


async def test_what_a_replay_uses_stays_under_each_of_its_names(world: World) -> None:
    (user,) = world.traces.scram
    world.kafka.set_password(f"{user}-2", "secret")
    before = set(world.traces.acls)
    leftovers = OrphanedCredentials(world.context, REPLAY_WORKERS)
    await sweep_later(world, leftovers)
    await sweep_later(world, leftovers)
    assert (set(world.traces.scram), world.traces.acls) == ({user, f"{user}-2"}, before)


@pytest.mark.parametrize(("cluster_id", "stays"), [("cluster", True), ("another", False)])
async def test_a_replay_through_another_cluster_object_keeps_its_login_in_the_same_kafka(
    world: World, cluster_id: str, stays: bool
) -> None:
    world.merge(CLUSTER, {"status": {"clusterId": cluster_id}})
    own = world.put("MessagingCluster", "own", world.get(CLUSTER)["spec"], namespace=CLUSTER.namespace)
    world.merge(own, {"status": {"clusterId": "cluster"}})
    leftovers = OrphanedCredentials(world.context, REPLAY_WORKERS)
    for _ in range(2):
        await leftovers.sweep(world.resource(own), await world.admin())
        world.now += timedelta(minutes=10)
    assert bool(world.traces.scram) == stays


async def test_a_kafka_that_refuses_is_asked_again_later(world: World) -> None:
    world.delete(JOB, force=True)
    leftovers = OrphanedCredentials(world.context, REPLAY_WORKERS)
    await sweep_later(world, leftovers)
    world.traces.refuse_access("CLUSTER_AUTHORIZATION_FAILED")
    await sweep_later(world, leftovers)
    world.traces.refuse_access(None)
    await sweep_later(world, leftovers)
    assert world.traces.scram == {}
