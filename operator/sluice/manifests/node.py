"""The description of one Kafka node, from which its names, labels and Kubernetes objects are derived."""

from dataclasses import dataclass

from sluice.api.cluster import NodePool, Role
from sluice.manifests import labels, names


@dataclass(frozen=True, kw_only=True)
class Node:
    """A Kafka node that Sluice runs.

    Attributes:
        zone: its zone, if its pool has ``zones``.
        spreads: whether its pod prefers another zone and machine than its peers. Nodes from before 0.4.0 don't.
        awaits_volume: whether its claim isn't bound yet, so that any machine can run it.
    """

    cluster: str
    namespace: str
    pool: NodePool
    id: int
    zone: str | None = None
    spreads: bool = False
    awaits_volume: bool = False

    @property
    def rack(self) -> str | None:
        """The rack that the node is kept in: its zone, or the rack of its pool."""
        return self.zone or self.pool.rack

    @property
    def name(self) -> str:
        """Name of the node's StatefulSet."""
        return names.node(self.cluster, self.pool.name, self.id)

    @property
    def pod(self) -> str:
        """Name of the node's pod."""
        return names.pod(self.name)

    @property
    def volume_claim(self) -> str:
        """Name of the node's PersistentVolumeClaim."""
        return names.volume_claim(self.name)

    @property
    def host(self) -> str:
        """DNS name of the node's pod."""
        return names.node_host(self.cluster, self.namespace, self.name)

    @property
    def is_broker(self) -> bool:
        """Whether the node has the KRaft role broker."""
        return Role.BROKER in self.pool.roles

    @property
    def is_controller(self) -> bool:
        """Whether the node has the KRaft role controller."""
        return Role.CONTROLLER in self.pool.roles

    @property
    def labels(self) -> dict[str, str]:
        """Labels of the node's StatefulSet, pod and volume."""
        return labels.node_labels(self.cluster, self.pool.name, self.id, self.pool.roles)
