"""The observed state of a cluster's nodes, partitions and quorum, from which restarts and evictions are decided."""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from enum import Enum

from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.cluster.nodes.termination_message import FullDisk
from sluice.plan.kafka_types import QuorumDescription, TopicDescription, TopicPartition


class NodeHealth(Enum):
    """A node's health, as Kubernetes sees its pod."""

    READY = "ready"
    STARTING = "starting"
    """The pod is being created, or Kafka starts or recovers its log: leave the node alone."""
    STUCK = "stuck"
    """It won't become ready without help: it keeps crashing, can't be scheduled, or its image can't be pulled."""


@dataclass(frozen=True, kw_only=True)
class NodeState:
    """The observed state of one node. ``why_stale``: the reason to restart it; None if it matches the spec."""

    id: int
    name: str
    controller: bool
    broker: bool
    health: NodeHealth
    why_stale: str | None = None
    trouble: str = ""
    """The reason that the node isn't ready, in words."""
    disk_fails: bool = False
    """The node isn't ready because of its disk."""
    full_disk: FullDisk | None = None
    """The measurement of its disk, if the node waits because that disk is full."""
    leaving: bool = False
    """The broker was removed from the spec. It is deleted once its replicas have moved to other brokers."""
    drained: bool = False
    """The broker gives its replicas away, or has none, and stays in the spec. The probe doesn't measure it."""
    volume_deleting: bool = False
    """Its PersistentVolumeClaim is being deleted, and disappears as soon as the pod does."""
    lacks: str = ""
    """The reason why the pod of its restart couldn't start, if that template refers to an object that is missing."""
    present_lacks: str = ""
    """The same for the pod after an eviction, which needs a working StatefulSet and uses its present template."""
    certificate_expired: bool = False
    """The node runs with an expired certificate, so no TLS connection to or from it succeeds."""
    pod_blocked: bool = False
    """Kubernetes refuses its pod, or hasn't started Kafka in it for a minute. Only another template may help."""
    recovering: bool = False
    """The broker is recovering its logs, and makes progress. A restart would make it begin again."""
    stopping: bool = False
    """Its pod is being deleted, or Kafka doesn't run in the next one yet. Kafka may take seconds to notice."""
    overdue: bool = False
    """Its pod has been unready for longer than an ordinary start takes."""
    idle: bool = False
    """It has been down for minutes, and Kafka doesn't depend on it (`find_unused_nodes`), so nothing waits for it."""
    restarting: bool = False
    """Sluice has restarted it while it worked, and it hasn't been ready since."""
    hung: bool = False
    """Its pod is ready, but Kafka has fenced the broker for minutes. The probes only open a connection."""
    sick_since: datetime | None = None
    """Since when the broker has been a sick leader: its followers can't stay in sync with it, but can with others."""
    reverting: bool = False
    """Its restart takes back or replaces an unfinished change, or may cure it. Only known beside a sick leader."""
    canary_rank: int = 0
    """Among nodes whose turn it is, the one with the highest rank restarts first, because most clients test it."""

    @property
    def is_working(self) -> bool:
        """Whether the node's pod is ready, and its broker doesn't hang."""
        return self.health is NodeHealth.READY and not self.hung

    @property
    def why_not_restart(self) -> str:
        """The reason why the node can't be restarted, whatever the state of Kafka is; empty if there is none."""
        # Kubernetes keeps a deleted claim only while a pod uses it, so stopping the pod completes the deletion.
        if self.volume_deleting:
            return (
                f"the PersistentVolumeClaim of {self.name} is being deleted, so a restart would lose its data. Copy "
                "any data that you need, or delete the pod if other replicas have all of the data"
            )
        return f"{self.name} wouldn't start again: {self.lacks}" if self.lacks else ""

    @property
    def is_pinned(self) -> bool:
        """Whether the node wouldn't come back from an eviction with its data."""
        return self.volume_deleting or bool(self.present_lacks)

    @property
    def is_broken(self) -> bool:
        """Whether the node is stuck or idle, has an expired certificate or a blocked pod: a restart costs nothing."""
        return self.health is NodeHealth.STUCK or self.idle or self.certificate_expired or self.pod_blocked


@dataclass(frozen=True, kw_only=True)
class PartitionState:
    """A partition's replicas, ISR and min ISR, for deciding whether a broker may restart.

    ``staying``: replicas that a running reassignment, if any, doesn't remove; ``adding``: those that it adds.
    ``eligible``: replicas that aren't in sync, but have all committed records (KIP-966); None if they weren't read.
    """

    name: TopicPartition
    replicas: frozenset[int]
    isr: frozenset[int]
    min_isr: int
    staying: frozenset[int]
    adding: frozenset[int] = frozenset()
    eligible: frozenset[int] | None = None
    leader: int | None = None

    @property
    def needed(self) -> int:
        """The number of in-sync replicas that have to remain when a broker stops.

        This is ``min.insync.replicas``, but at most the number of other replicas, since waiting for more would never
        end. It is at least 1, so that the last in-sync replica never stops while others can still catch up with it.
        """
        return max(1, min(self.min_isr, self.copies - 1))

    @property
    def copies(self) -> int:
        """The replication factor, without the extra replicas of a running reassignment."""
        return max(len(self.staying), len(self.replicas - self.adding))

    def remaining(self, broker: int) -> int:
        """The number of in-sync replicas without ``broker``, even if a reassignment finishes during the restart.

        A reassignment removes the old replicas once all new ones are in sync. So it can't finish while a new replica is
        down. Otherwise it can, and then only the replicas that it keeps or adds are left.
        """
        now = self.isr - {broker}
        return len(now) if broker in self.adding else min(len(now), len((now & self.staying) | self.adding))

    @property
    def whole(self) -> bool:
        """Whether all replicas are in sync, and no reassignment is running."""
        return self.isr == self.replicas == self.staying and not self.adding


@dataclass(frozen=True)
class KafkaState:
    """The state that Kafka reports. ``brokers`` are the ids of the brokers that are registered and not fenced.

    ``partitions`` may omit those that can lose any one broker: all their replicas are in sync and on ``brokers``, there
    are more than ``min.insync.replicas``, and no reassignment is running.
    """

    brokers: frozenset[int]
    quorum: QuorumDescription
    partitions: Sequence[PartitionState]

    def counts_on(self, node_id: int) -> bool:
        """Whether a node serves as a broker, or is a caught-up voter."""
        return node_id in self.brokers or node_id in self.quorum.caught_up

    def list_alone(self, broker: int) -> list[PartitionState]:
        """The replicated partitions in which a broker is the only in-sync replica."""
        return [
            partition
            for partition in self.partitions
            if partition.isr == {broker} and len(partition.replicas - partition.adding) > 1
        ]


def find_unused_nodes(absent: Collection[int], kafka: KafkaState) -> frozenset[int]:
    """The ids among ``absent`` that neither serve nor vote, and have no replicas but the probe's, which never move."""
    unused = {node_id for node_id in absent if not kafka.counts_on(node_id)}
    for partition in kafka.partitions:
        if not unused:
            break
        if partition.name.topic != PROBE_TOPIC:
            unused -= partition.replicas
    return frozenset(unused)


def find_nodes_lost_in_restarts(nodes: Iterable[NodeState]) -> list[NodeState]:
    """Return the idle nodes that further restarts have to wait for.

    If one node doesn't come back from its restart, that may be a coincidence. If two don't, probably no new pod can
    start, and continuing would take down one node after another.
    """
    lost = [node for node in nodes if node.idle and node.restarting and not node.leaving]
    return lost if len(lost) > 1 else []


def without_idle_probes(kafka: KafkaState, nodes: Iterable[NodeState]) -> KafkaState:
    """Remove the probe's partitions that have a replica on an idle broker.

    That replica can't get in sync, so the partition would block the restart of its other brokers forever.
    """
    if not (idle := {node.id for node in nodes if node.idle}):
        return kafka
    kept = [part for part in kafka.partitions if part.name.topic != PROBE_TOPIC or idle.isdisjoint(part.replicas)]
    return replace(kafka, partitions=kept)


def all_in_sync(topics: Iterable[TopicDescription], quorum: QuorumDescription) -> bool:
    """Whether every replica is in sync and every controller is caught up, so that any one node may go down."""
    return len(quorum.caught_up) == len(quorum.voters) and all(
        set(partition.replicas) <= set(partition.isr) for topic in topics for partition in topic.partitions
    )


def find_lagging_nodes(nodes: Iterable[NodeState], kafka: KafkaState) -> Iterator[NodeState]:
    """Brokers with out-of-sync replicas (those with most first), and controllers that aren't caught up."""
    lacking = Counter(
        broker
        for partition in kafka.partitions
        if not partition.whole
        for broker in partition.replicas - partition.isr - partition.adding
    )
    for node in sorted(nodes, key=lambda node: (-lacking[node.id], node.id)):
        if (node.broker and lacking[node.id]) or (node.controller and node.id not in kafka.quorum.caught_up):
            yield node
