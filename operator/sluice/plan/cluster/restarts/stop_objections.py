"""The restart gate's checks of one node: whether the partitions and the controller quorum can do without it now."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace

from sluice.plan.cluster.nodes.node_and_kafka_state import (
    KafkaState,
    NodeState,
)
from sluice.plan.kafka_types import QuorumDescription
from sluice.plan.text import join_some


@dataclass(frozen=True)
class StopVerdict:
    """Objections to stopping a node (none: it may stop), and notes on unavoidable side effects."""

    against: Sequence[str]
    notes: Sequence[str] = field(default=())


def list_stop_objections(node: NodeState, nodes: Sequence[NodeState], kafka: KafkaState) -> Sequence[str]:
    """The reasons why a working node may not be evicted now; empty if it may."""
    return assess_stop(replace(node, lacks=node.present_lacks), nodes, kafka, down=False).against


def assess_stop(node: NodeState, nodes: Sequence[NodeState], kafka: KafkaState | None, *, down: bool) -> StopVerdict:
    """The objections to stopping a node now, and notes on side effects. Without objections, the node may stop.

    ``down`` means that Kubernetes sees the node as broken, though Kafka may still use it. If ``kafka`` is None, Kafka
    doesn't respond, and the caller has already decided that the node doesn't have to wait for it.
    """
    if node.why_not_restart:
        return StopVerdict([node.why_not_restart])
    if kafka is None or node.pod_blocked:
        return StopVerdict(())
    # For a few seconds, Kafka still lists a stopped node as in sync. The checks below would count on that node.
    unnoticed = [other for other in nodes if other.stopping and kafka.counts_on(other.id)]
    if unnoticed and not node.stopping and kafka.counts_on(node.id):
        return StopVerdict([f"{format_node_subject(unnoticed)} stopping, and Kafka hasn't detected that yet"])
    against: list[str] = []
    notes: list[str] = []
    if node.controller:
        against += list_quorum_objections(node, nodes, kafka.quorum)
    if node.broker and (not down or node.id in kafka.brokers):
        verdict = assess_partitions(node, kafka)
        against += verdict.against
        notes += verdict.notes
    # A working node waits for unregistered brokers, unless it is one of them.
    if not down:
        unregistered = [other for other in nodes if other.broker and not other.idle and other.id not in kafka.brokers]
        if unregistered and all(other.id != node.id for other in unregistered):
            against.append(f"{format_node_subject(unregistered)} not registered with the controllers yet")
    return StopVerdict(against, notes)


def list_quorum_objections(node: NodeState, nodes: Sequence[NodeState], quorum: QuorumDescription) -> list[str]:
    """The reasons why the controller quorum can't do without ``node`` now. The list is empty if it can."""
    voters = {voter.id for voter in quorum.voters}
    controllers = [other for other in nodes if other.controller]
    present_or_future_voters = [other for other in controllers if other.id in voters or not other.leaving]
    if len(present_or_future_voters) < 3:
        return []  # with fewer than three controllers, every restart interrupts the quorum, so waiting is pointless
    if quorum.leader is None:
        return ["the controller quorum has no leader"]
    joining = [other for other in controllers if not (other.id in voters or other.leaving or other.idle)]
    if joining and node.id in voters:
        return [f"{format_node_subject(joining)} not in the controller quorum yet"]
    # Kafka commits a change of its metadata only when a majority of the voters has it. Without that majority, no
    # partition could get a new leader. A voter that lags has to catch up first, so it isn't counted.
    remaining = len(quorum.caught_up - {node.id})
    if remaining < quorum.majority:
        return [
            (
                f"without {node.name}, only {remaining} of {len(quorum.voters)} controllers would be caught up, "
                f"and {quorum.majority} are needed"
            )
        ]
    return []


def assess_partitions(node: NodeState, kafka: KafkaState) -> StopVerdict:
    """Object to stopping a broker if partitions would have too few in-sync replicas without it.

    Waiting can't help partitions that never have a spare replica, or whose only in-sync replica is unreachable. These
    only get a note.
    """
    too_few_in_sync: list[str] = []
    without_spare: list[str] = []
    only_on_this_node: list[str] = []
    is_reachable = node.id in kafka.brokers and not node.certificate_expired
    for partition in kafka.partitions:
        if node.id not in partition.replicas:
            continue
        is_fully_in_sync = partition.whole
        copies = len(partition.replicas) if is_fully_in_sync else partition.copies
        if copies <= partition.min_isr:
            without_spare.append(str(partition.name))
        if is_fully_in_sync or copies == 1 or node.id not in partition.isr:
            continue
        remaining = partition.remaining(node.id)
        if partition.isr == {node.id} and not is_reachable:
            # Followers can't fetch from this node now, so they would never catch up.
            only_on_this_node.append(str(partition.name))
        elif remaining < partition.needed:
            # Kafka rejects writes with acks=all while a partition has fewer in-sync replicas than min.insync.replicas.
            too_few_in_sync.append(f"{partition.name} ({remaining} of {partition.needed})")
    if too_few_in_sync:
        return StopVerdict(
            [f"without {node.name}, these partitions would have too few in-sync replicas: {join_some(too_few_in_sync)}"]
        )
    return StopVerdict((), _describe_side_effects(node, without_spare, only_on_this_node))


def _describe_side_effects(node: NodeState, paused: Sequence[str], unread: Sequence[str]) -> list[str]:
    """Notes on the partitions whose writes a restart pauses, and on those that no other replica could copy."""
    notes = []
    if paused:
        notes.append(
            f"Writes to these partitions pause while {node.name} restarts, because their replication factor isn't "
            f"higher than min.insync.replicas: {join_some(paused)}"
        )
    if unread:
        notes.append(
            f"Only {node.name} has all records of these partitions: {join_some(unread)}. The other replicas can't "
            "copy from it now, so Sluice restarts it without waiting for them"
        )
    return notes


def format_node_subject(nodes: Iterable[NodeState]) -> str:
    """The nodes' names with "is" or "are", as the start of a sentence."""
    node_names = [node.name for node in nodes]
    return f"{', '.join(node_names)} {'is' if len(node_names) == 1 else 'are'}"
