"""Warns of brokers that Kafka knows but that have no Kubernetes objects, as after restoring an older backup."""

from collections.abc import Collection, Iterable

from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState
from sluice.plan.kafka_types import Broker
from sluice.plan.text import name_items


def warn_of_unknown_brokers(
    nodes: Collection[int], registered: Iterable[Broker], kafka: KafkaState | None
) -> list[str]:
    """A warning on brokers that are down, have replicas, and aren't among the ids of the cluster's ``nodes``."""
    unknown = {broker.id for broker in registered if broker.fenced and broker.id not in nodes}
    if not unknown or kafka is None:
        return []
    needed = sorted({broker for partition in kafka.partitions for broker in unknown & partition.replicas})
    if not needed:
        return []
    return [
        f"Kafka has replicas on {name_items('broker', [str(broker) for broker in needed])}, which this "
        "MessagingCluster doesn't include, so some partitions are under-replicated or have no leader. If the "
        "MessagingCluster was restored from a backup, restore the missing volumes, and apply the latest spec.nodePools"
    ]
