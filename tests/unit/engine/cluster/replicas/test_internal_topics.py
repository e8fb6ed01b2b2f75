"""A cluster that began with one broker survives the loss of that broker, once it has others."""

from typing import Any
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.replicas.internal_topics import InternalTopics
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.kafka.errors import KafkaError, KafkaUnreachableError
from sluice.plan.kafka_types import TopicPartition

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


async def shrink(world: World, topics: InternalTopics) -> None:
    """Broker 0 leaves."""
    await topics.shrink(world.resource(CLUSTER), KafkaSnapshot(await world.admin()), 2, [0])


async def test_the_minimum_falls_before_the_replicas_on_a_leaving_broker_are_dropped_once(world: World) -> None:
    topics = InternalTopics(world.context)
    await until_complete(world, topics)
    world.events.clear()
    writes = []
    world.kafka.after_write = lambda call: writes.append(call.api)
    for _ in range(2):
        await shrink(world, topics)
    assert (writes, world.reasons) == (["IncrementalAlterConfigs", "AlterPartitionReassignments"], ["Reassigning"])
    assert {frozenset(part.replicas) for part in world.kafka.list_partitions()} == {frozenset({1, 2})}
    assert world.kafka.topics[TRANSACTIONS].config["min.insync.replicas"] == "1"
    await until_complete(world, topics)
    assert copies(world, OFFSETS) == {3}, "the broker stays after all"


async def test_a_partition_that_is_moving_is_not_shrunk(world: World) -> None:
    for number in (0, 1):
        world.kafka.reassign(OFFSETS, number, [0, 1, 2] if number else [0, 1])
    world.kafka.finish_reassignments()
    world.kafka.reassign(OFFSETS, 0, [0, 2])
    await shrink(world, InternalTopics(world.context))
    moving, settled, *_ = world.kafka.topics[OFFSETS].partitions
    assert (moving.moving, settled.replicas) == (([2], [1]), [1, 2])


async def test_a_rejected_removal_of_replicas_is_an_error(world: World) -> None:
    topics = InternalTopics(world.context)
    await until_complete(world, topics)
    answers = {TopicPartition(OFFSETS, 0): None, TopicPartition(OFFSETS, 1): KafkaUnreachableError("no controller")}
    with patch.object(await world.admin(), "reassign", return_value=answers), pytest.raises(KafkaError):
        await shrink(world, topics)
