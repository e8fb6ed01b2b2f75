"""A replay policy belongs to a Kafka, whichever MessagingCluster a ReplayJob names."""

import pytest

from harness.simulated_engine.world import CLUSTER, World
from tests.unit.engine.replay.replays import JOB, put_cluster, put_topic
from tests.unit.engine.replay.shared_kafka import KAFKA, OWN, phase, set_kafka_id


@pytest.fixture
def world(world: World) -> World:
    """The team of the ReplayJob has a MessagingCluster of its own for the Kafka."""
    put_cluster(world, {}, JOB.namespace)
    return world


@pytest.mark.parametrize("of_topic", [False, True])
async def test_the_policy_of_another_messaging_cluster_for_the_same_kafka_counts(world: World, of_topic: bool) -> None:
    policy = {"replayPolicy": {"approvals": 2}}
    put_cluster(world, {}, **({} if of_topic else policy))
    put_topic(world, **(policy if of_topic else {}))
    set_kafka_id(world, CLUSTER, KAFKA)
    set_kafka_id(world, OWN, KAFKA)
    world.job.apply(clusterRef={"name": OWN.name})
    found, message = await phase(world)
    assert (found, "needs 3 approvals" in message) == ("AwaitingApproval", True)


async def test_until_it_is_known_which_kafka_it_is_nothing_begins_past_a_policy(world: World) -> None:
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    set_kafka_id(world, CLUSTER, KAFKA)
    world.job.apply(clusterRef={"name": OWN.name})
    assert "Sluice doesn't know Kafka's cluster id yet" in str(await world.job.expect_error())
    assert world.job.workers() == []


async def test_policies_of_other_kafkas_dont_count(world: World) -> None:
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    set_kafka_id(world, CLUSTER, "another")
    set_kafka_id(world, OWN, KAFKA)
    world.job.apply(clusterRef={"name": OWN.name})
    assert (await phase(world))[0] == "Running"


async def test_where_there_are_no_policies_nobody_waits_for_an_id(world: World) -> None:
    set_kafka_id(world, CLUSTER, KAFKA)
    world.job.apply(clusterRef={"name": OWN.name})
    assert (await phase(world))[0] == "Running"
