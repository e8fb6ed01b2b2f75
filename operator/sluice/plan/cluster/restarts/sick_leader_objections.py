"""The restart gate's checks of a *sick leader* (`sluice.plan.cluster.failover.sick_leaders`).

A sick leader is the only in-sync replica of partitions, and waiting doesn't change that. A rollback, a requested
restart and an eviction may stop it if each of these partitions has an eligible replica that can lead instead. It
doesn't wait for nodes that Kafka knows to be down.
"""

from collections.abc import Sequence
from dataclasses import replace

from sluice.manifests.names import PROBE_TOPIC, pod
from sluice.plan.cluster.nodes.node_and_kafka_state import (
    KafkaState,
    NodeHealth,
    NodeState,
    PartitionState,
    without_idle_probes,
)
from sluice.plan.cluster.restarts.stop_objections import (
    StopVerdict,
    assess_partitions,
    format_node_subject,
    list_quorum_objections,
)
from sluice.plan.text import join_some


def list_sick_leader_objections(node: NodeState, nodes: Sequence[NodeState], kafka: KafkaState) -> Sequence[str]:
    """The reasons why a sick leader may not be rolled back, restarted on request or evicted now; empty if it may."""
    return assess_sick_leader_stop(node, nodes, without_idle_probes(kafka, nodes)).against


def list_unasked_stop_objections(node: NodeState, nodes: Sequence[NodeState], kafka: KafkaState) -> Sequence[str]:
    """The reasons why Sluice may not stop a sick leader by itself.

    Unlike a restart that somebody wants, this one doesn't interrupt a quorum or a partition that has nothing to spare.
    """
    if against := list_sick_leader_objections(replace(node, lacks=node.present_lacks), nodes, kafka):
        return against
    if node.controller and len(kafka.quorum.caught_up - {node.id}) < kafka.quorum.majority:
        return [f"the controller quorum can't do without {node.name}"]
    alone = {partition.name for partition in kafka.list_alone(node.id)}
    paused = [
        str(partition.name)
        for partition in kafka.partitions
        if node.id in partition.isr and partition.name not in alone and partition.name.topic != PROBE_TOPIC
        if partition.remaining(node.id) < min(partition.min_isr, partition.copies)
        if not _heals_after_stop(partition, node.id, kafka.brokers)
    ]
    return [f"without {node.name}, these partitions would refuse writes: {join_some(paused)}"] if paused else []


def assess_sick_leader_stop(node: NodeState, nodes: Sequence[NodeState], kafka: KafkaState) -> StopVerdict:
    """As `assess_stop`, but the partitions in which the node is alone only need an eligible replica to take over."""
    if node.why_not_restart:
        return StopVerdict([node.why_not_restart])
    # Kafka counts on a broker until its session has timed out, which takes several seconds. Until then, the checks
    # below could choose a broker that is already down as the next leader.
    unnoticed = [
        other
        for other in nodes
        if other.id != node.id and (other.stopping or other.health is not NodeHealth.READY)
        if kafka.counts_on(other.id)
    ]
    if unnoticed:
        return StopVerdict([f"{format_node_subject(unnoticed)} not ready, and Kafka hasn't detected that yet"])
    alone = kafka.list_alone(node.id)
    names = {partition.name for partition in alone}
    protected = [
        partition
        for partition in kafka.partitions
        if partition.name not in names and not _heals_after_stop(partition, node.id, kafka.brokers)
    ]
    others = assess_partitions(node, replace(kafka, partitions=protected))
    quorum = list_quorum_objections(node, nodes, kafka.quorum) if node.controller else []
    return StopVerdict([*quorum, *_successor_objections(node, alone, kafka.brokers), *others.against], others.notes)


def _heals_after_stop(partition: PartitionState, sick_leader: int, serving: frozenset[int]) -> bool:
    """Whether a sick leader leads a partition whose followers will be enough, once another one leads it.

    A follower stays in sync with an idle partition even if it can't fetch, so such a partition only looks writable. Its
    other followers can't catch up before the stop.
    """
    followers = (partition.staying & serving) - partition.adding - {sick_leader}
    has_successor = not followers.isdisjoint(partition.isr)
    return partition.leader == sick_leader and has_successor and len(followers) >= partition.min_isr


def _successor_objections(node: NodeState, alone: Sequence[PartitionState], serving: frozenset[int]) -> list[str]:
    """Object to stopping a sick leader if one of the partitions in which it is ``alone`` would have no leader."""
    if any(partition.eligible is None for partition in alone):
        return [f"Sluice can't read which replicas could lead instead of {node.name}"]
    # When the last in-sync replica stops, Kafka can elect an eligible replica (KIP-966) without losing committed
    # records. If none is running, the partition has no leader, or gets one by an unclean election.
    stranded = [str(partition.name) for partition in alone if serving.isdisjoint(partition.eligible or ())]
    if not stranded:
        return []
    return [
        (
            f"no available replica is eligible to lead {join_some(stranded)} instead of {node.name}. Bring back any "
            f"broker that is down, or repair {node.name} while it runs. To restart it anyway, delete its pod "
            f"{pod(node.name)}: those partitions then have no leader until it is back, or lose records if they allow "
            "unclean elections"
        )
    ]
