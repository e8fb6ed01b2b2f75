"""The brokers that a cluster's spec asks for. Brokers that are leaving still run, but nothing may depend on them."""

from sluice.api.cluster import MessagingClusterSpec, Role
from sluice.api.objects import Cluster
from sluice.plan.kafka_types import SpecBrokers


def count_spec_brokers(spec: MessagingClusterSpec) -> int:
    """The number of brokers in the spec; 0 for an external cluster."""
    return sum(pool.replicas for pool in spec.node_pools or () if Role.BROKER in pool.roles)


def list_leaving_nodes(cluster: Cluster) -> frozenset[int]:
    """Ids of the nodes in the status that the spec no longer has, even if their removal is refused."""
    if cluster.spec.external is not None:
        return frozenset()
    staying: set[int] = set()
    for pool in cluster.spec.node_pools or ():
        ids = {node.id for node in cluster.status.nodes if node.pool == pool.name}
        # A pool gives up its highest ids first.
        staying.update(sorted(ids.difference(pool.removed_ids))[: pool.replicas])
    return frozenset(node.id for node in cluster.status.nodes) - staying


def read_spec_brokers(cluster: Cluster) -> SpecBrokers | None:
    """The number of brokers in the spec, and the leaving ones; None for an external cluster."""
    if cluster.spec.external is not None:
        return None
    return SpecBrokers(count_spec_brokers(cluster.spec), list_leaving_nodes(cluster))
