"""Kubernetes is restored from a backup, and Kafka has brokers that were added since."""

from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, PartitionState
from sluice.plan.cluster.nodes.unknown_brokers import warn_of_unknown_brokers
from sluice.plan.kafka_types import Broker, QuorumDescription, TopicPartition


def warn(nodes, replicas):
    """Brokers 0 to 2 serve, and 3 and 4 are down."""
    registered = [Broker(id_, "host", 9091, None, id_ > 2) for id_ in range(5)]
    placed, serving = frozenset(replicas), frozenset({0, 1, 2})
    partition = PartitionState(
        name=TopicPartition("orders", 0), replicas=placed, isr=placed & serving, min_isr=2, staying=placed
    )
    return warn_of_unknown_brokers(
        nodes, registered, KafkaState(serving, QuorumDescription(0, 1, 0, (), ()), [partition])
    )


def test_brokers_with_replicas_that_the_spec_lacks_are_named():
    (warning,) = warn({0, 1, 2}, [0, 3, 4])
    assert "replicas on brokers 3, 4, which this MessagingCluster doesn't include" in warning


def test_nodes_that_are_down_and_removed_brokers_without_replicas_are_not():
    assert warn({0, 1, 2, 3}, [0, 1, 3]) == []
