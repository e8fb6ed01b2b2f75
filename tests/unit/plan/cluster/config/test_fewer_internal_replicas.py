"""Internal topics give up replicas for brokers to leave, but only if that helps and loses nothing."""

from sluice.plan.cluster.config.internal_topic_replicas import plan_fewer_replicas, wanted_copies
from sluice.plan.kafka_types import PartitionDescription, TopicDescription, TopicPartition

OFFSETS = "__consumer_offsets"


def plan(isr, others=(), config=None):
    partitions = (PartitionDescription(id=0, leader=isr[0], leader_epoch=1, replicas=(2, 0, 1), isr=isr),)
    topics = {name: TopicDescription(name, name, partitions) for name in (OFFSETS, *others)}
    moves = plan_fewer_replicas(topics, wanted_copies(config or {}, 2, ()), 2, leaving={2})
    return moves.get(TopicPartition(OFFSETS, 0))


def test_the_replica_on_the_leaving_broker_is_dropped():
    assert plan(isr=(2, 0, 1)) == (0, 1)


def test_only_replicas_that_are_in_sync_remain():
    assert plan(isr=(2, 0)) == (2, 0)
    assert plan(isr=(2,)) is None


def test_nothing_is_dropped_while_the_broker_has_to_stay_anyway():
    assert plan(isr=(2, 0, 1), others=["orders"]) is None
    assert plan(isr=(2, 0, 1), config={"offsets.topic.replication.factor": "3"}) is None
