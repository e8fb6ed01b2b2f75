"""States of nodes, partitions and the quorum, as the input of decisions about restarts."""

import dataclasses

from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeHealth, NodeState, PartitionState
from sluice.plan.kafka_types import QuorumDescription, QuorumReplica, TopicPartition


def node(number: int, *, stale: bool = True, health: NodeHealth = NodeHealth.READY, roles: str = "cb") -> NodeState:
    return NodeState(
        id=number,
        name=f"node-{number}",
        controller="c" in roles,
        broker="b" in roles,
        health=health,
        why_stale="its configuration has changed" if stale else None,
        trouble="" if health is NodeHealth.READY else "CrashLoopBackOff",
    )


def quorum(voters: int = 3, *, leader: int = 0, behind: frozenset[int] = frozenset()) -> QuorumDescription:
    replicas = tuple(
        QuorumReplica(number, f"d{number}", 0, 0, 0 if number in behind else 1_000_000) for number in range(voters)
    )
    return QuorumDescription(leader, 1, 0, replicas, ())


def partition(
    name: str,
    replicas: set[int],
    isr: set[int] | None = None,
    *,
    min_isr: int = 2,
    staying: set[int] | None = None,
    adding: set[int] | None = None,
) -> PartitionState:
    return PartitionState(
        name=TopicPartition(name, 0),
        replicas=frozenset(replicas),
        isr=frozenset(replicas if isr is None else isr),
        min_isr=min_isr,
        staying=frozenset(replicas if staying is None else staying),
        adding=frozenset(adding or ()),
    )


def kafka(*partitions: PartitionState, brokers: int = 3, seen: QuorumDescription | None = None) -> KafkaState:
    return KafkaState(frozenset(range(brokers)), seen or quorum(), partitions)


def away(number: int, **changes) -> NodeState:
    """A broker that fits no machine, and whose replicas other brokers have."""
    return dataclasses.replace(node(number, stale=False, health=NodeHealth.STUCK, roles="b"), idle=True, **changes)
