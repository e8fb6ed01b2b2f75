"""A cluster that began with one broker survives the loss of that broker, once it has others."""

from __future__ import annotations

from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.engine.cluster.replicas.internal_topics import InternalTopics
from sluice.engine.topic.reconciler import TopicReconciler

OFFSETS, TRANSACTIONS = "__consumer_offsets", "__transaction_state"
POOL = {"name": "n", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}


@pytest.fixture
def world() -> World:
    """Three brokers; the internal topics are from a time when there was one."""
    made = World(TopicReconciler)
    configured(made)
    made.start_nodes()
    made.kafka.copies_slowly = True
    made.kafka.create_topic(OFFSETS, 30, replicas=1)
    for name in (TRANSACTIONS, "sluice-replay-ledger"):
        made.kafka.create_topic(name, 2, {"min.insync.replicas": "1"}, replicas=1)
    return made


def configured(world: World, **config: str) -> None:
    world.put("MessagingCluster", CLUSTER.name, {"nodePools": [POOL], "config": config}, namespace=CLUSTER.namespace)


def copies(world: World, name: str) -> set[int]:
    return {len(part.replicas) for part in world.kafka.topics[name].partitions}


async def until_complete(world: World, topics: InternalTopics, brokers: int = 3) -> None:
    cluster: Any = world.context.index.resource(CLUSTER)
    for _ in range(5):
        assert await topics.advance(cluster, brokers, world.kafka.topics) == []
        world.kafka.finish_reassignments()


async def test_positions_transactions_and_the_ledger_get_as_many_copies_as_a_new_cluster_has(world: World) -> None:
    topics = InternalTopics(world.context)
    await until_complete(world, topics)
    assert all(copies(world, name) == {3} for name in world.kafka.topics)
    for name in (TRANSACTIONS, "sluice-replay-ledger"):
        assert world.kafka.topics[name].config["min.insync.replicas"] == "2"
    assert ("demo", "Reassigning") in {(name, reason) for name, reason, _ in world.events}
    asked = world.asked["Metadata"]
    await until_complete(world, topics)
    assert world.asked["Metadata"] == asked, "what is complete isn't looked at again"


async def test_a_topic_that_is_created_later_with_too_few_replicas_gets_more(world: World) -> None:
    topics = InternalTopics(world.context)
    await until_complete(world, topics)
    world.kafka.create_topic("sluice-replay-audit", 1, {"min.insync.replicas": "1"}, replicas=1)
    await until_complete(world, topics)
    assert copies(world, "sluice-replay-audit") == {3}
    assert world.kafka.topics["sluice-replay-audit"].config["min.insync.replicas"] == "2"


async def test_an_operator_that_died_leaves_nothing_undone(world: World) -> None:
    cluster: Any = world.context.index.resource(CLUSTER)
    for _ in range(5):
        await InternalTopics(world.context).advance(cluster, 3, world.kafka.topics)
        world.kafka.finish_reassignments()
    assert all(copies(world, name) == {3} for name in world.kafka.topics)


async def test_who_asked_for_one_copy_keeps_one(world: World) -> None:
    configured(world, **{"offsets.topic.replication.factor": "1"})
    await until_complete(world, InternalTopics(world.context))
    assert (copies(world, OFFSETS), copies(world, TRANSACTIONS)) == ({1}, {3})


async def test_a_cluster_of_one_broker_stays_as_it_is(world: World) -> None:
    await until_complete(world, InternalTopics(world.context), brokers=1)
    assert copies(world, OFFSETS) == {1}
    assert not world.asked["AlterPartitionReassignments"]
    assert world.kafka.topics[TRANSACTIONS].config == {"min.insync.replicas": "1"}
