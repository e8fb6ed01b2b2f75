"""The plan for a topic whose partitions have different numbers of replicas, or are being moved."""

from dataclasses import replace

import pytest

from sluice.api.reasons import Reason
from sluice.api.topic import TopicSpec
from sluice.plan.kafka_types import Broker, PartitionDescription, Reassignment, TopicDescription
from sluice.plan.topic.changes import ObservedTopic, ignore_broker_swaps, may_be_moving, plan_topic

BROKERS = [Broker(number, "host", 9092) for number in range(3)]


def make_spec(replicas):
    return TopicSpec.model_validate({"clusterRef": {"name": "demo"}, "replicas": replicas})


def make_topic(*counts):
    """A partition for each number of replicas."""
    placements = [tuple(range(count)) for count in counts]
    partitions = (
        PartitionDescription(id=number, leader=0, leader_epoch=0, replicas=ids, isr=ids)
        for number, ids in enumerate(placements)
    )
    return TopicDescription("orders", "id", tuple(partitions))


def plan(replicas, *counts, **observed):
    changes = plan_topic(
        "orders", make_spec(replicas), (), ObservedTopic(topic=make_topic(*counts), **observed), BROKERS
    )
    return set(changes.placements), changes.problem and changes.problem.reason


@pytest.mark.parametrize(
    ("counts", "protection", "expected"),
    [
        ((1, 2, 3), None, ({0, 2}, None)),
        ((1, 2, 3), "it was adopted", ({0}, Reason.FEWER_REPLICAS_REFUSED)),
        ((1, 2), "it was adopted", ({0}, None)),
    ],
)
def test_a_protected_topic_gains_replicas_but_loses_none(counts, protection, expected):
    assert plan(2, *counts, protection=protection) == expected


def test_a_partition_that_is_being_moved_is_neither_resized_nor_a_reason_for_a_refusal():
    assert plan(2, 1, 3, reassigning=frozenset({1}), protection="it was adopted") == ({0}, None)
    assert plan(4, 4, 5, reassigning=frozenset({1})) == (set(), None)


def test_a_topic_can_have_a_replica_on_every_broker_but_no_more():
    assert plan(3, 1) == ({0}, None)
    placements, reason = plan(4, 1)
    assert (placements, reason is None) == (set(), False)


def test_one_lagging_partition_may_be_a_move():
    topic = make_topic(2, 2)
    first, second = topic.partitions
    assert may_be_moving(make_spec(2), replace(topic, partitions=(first, replace(second, isr=(0,)))))


def test_only_a_move_that_keeps_the_number_of_replicas_is_a_swap():
    moving = {
        0: Reassignment((0, 1, 2), adding=(2,), removing=(1,)),
        1: Reassignment((0, 1, 2), adding=(2,), removing=()),
        2: Reassignment((0, 1, 2), adding=(), removing=(2,)),
    }
    topic, others = ignore_broker_swaps(make_spec(2), make_topic(3, 3, 3), moving)
    assert ([partition.replicas for partition in topic.partitions], others) == ([(0, 2), (0, 1, 2), (0, 1, 2)], {1, 2})
