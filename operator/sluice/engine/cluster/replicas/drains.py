"""Checks the requested drains against Kafka's partitions, and reports the progress of all drains."""

import asyncio
from collections.abc import Collection, Container, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from sluice.api.cluster import NodeStatus
from sluice.api.node_requests import DrainState, NodeDrain
from sluice.api.objects import Cluster
from sluice.api.placement import Transfer
from sluice.api.reasons import Reason
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.replicas.cordons import CordonResult, read_racks
from sluice.engine.cluster.step_values import KafkaView, ObservedCluster, ReplicaProgress
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas import drains
from sluice.plan.replicas.cordons import describe_foreign_cordons, describe_rejected_moves
from sluice.plan.replicas.move_selection import Placements
from sluice.plan.replicas.reassignment_steps import ObservedReplicas, ReassignmentStep

_LAG_SECONDS: Final = 1.0
"""Time in which brokers learn that a move has ended."""


@dataclass(frozen=True)
class CheckedDrains:
    """The drains of a cluster, after its partitions were read.

    Attributes:
        accepted: brokers of the spec that are drained. They take no replicas.
        refused: the reasons why the other requested drains can't work. These brokers are treated like any other.
        replicas: the number of replicas on each requested or leaving broker.
    """

    accepted: frozenset[int] = frozenset()
    refused: Mapping[int, drains.DrainRefusal] = field(default_factory=dict)
    replicas: Mapping[int, int] = field(default_factory=dict)

    @property
    def finished(self) -> frozenset[int]:
        """The drained brokers that have no replicas, so that nothing has to be planned for them."""
        return frozenset(broker for broker in self.accepted if not self.replicas[broker])

    def correct(self, transfers: Mapping[int, Transfer]) -> dict[int, Transfer]:
        """The transfers that follow from the status, with the drains that are accepted or refused only now."""
        kept = {
            id_: kind for id_, kind in transfers.items() if id_ not in self.refused or kind is not Transfer.DRAINING
        }
        return kept | dict.fromkeys(self.accepted, Transfer.DRAINING)


async def check_drains(observed: ObservedCluster, kafka: KafkaView, snapshot: KafkaSnapshot) -> CheckedDrains:
    """Count the replicas on requested and leaving brokers, and decide which of the requests can work.

    Raises:
        KafkaError: Kafka doesn't answer.
    """
    checked = await _check(observed, kafka, snapshot)
    if any(observed.drains.statuses[broker].state is DrainState.MOVING for broker in checked.refused):
        # Just after a move, a broker may still list the old replica beside the new one, which looks like one too many.
        await asyncio.sleep(_LAG_SECONDS)
        return await _check(observed, kafka, KafkaSnapshot(snapshot.admin))
    return checked


async def _check(observed: ObservedCluster, kafka: KafkaView, snapshot: KafkaSnapshot) -> CheckedDrains:
    desired = observed.desired
    requested = observed.drains.requested
    brokers = requested | (desired.leaving & desired.broker_ids)
    if not brokers:
        return CheckedDrains()
    replicas = drains.find_drained_replicas((await snapshot.topics()).values(), await snapshot.reassignments(), brokers)
    refused = drains.find_refused_drains(requested, replicas, desired.staying, read_racks(observed, kafka))
    return CheckedDrains(requested.difference(refused), refused, replicas.counts)


def list_givers(placed: ObservedReplicas, begin: Placements, rejected: Container[TopicPartition]) -> set[int]:
    """Brokers that lose a replica in a running move, or in one that has just begun."""
    givers = {broker for move in placed.moving.values() for broker in move.removing}
    topics = {name.topic for name in begin}
    for topic in (topic for topic in placed.topics if topic.name in topics):
        for part in topic.partitions:
            name = TopicPartition(topic.name, part.id)
            if name in begin and name not in rejected:
                givers |= set(part.replicas) - set(begin[name])
    return givers


def explain_closed_brokers(
    progress: ReplicaProgress,
    step: ReassignmentStep,
    placed: ObservedReplicas,
    kafka: KafkaView,
    checked: CheckedDrains,
    rejected: Mapping[TopicPartition, KafkaError],
) -> ReplicaProgress:
    """Return ``progress`` with explanations about brokers that accept no replicas, where that may delay the moves.

    These are drained brokers, and brokers with a cordon that somebody else has set. ``rejected`` are the moves that
    Kafka has just rejected.
    """
    waits = list(progress.waits)
    problems = progress.problems
    lacks_target_brokers = bool(step.moves.stuck or step.moves.cramped or step.moves.unspread)
    if checked.accepted:
        unused = drains.describe_unused_brokers(checked.accepted)
        problems = [replace(problem, message=f"{problem.message}. Note that {unused}") for problem in problems]
    if lacks_target_brokers and checked.finished:
        waits.append(drains.describe_unused_brokers(checked.finished))
    cordoned_by_others = kafka.cordons.foreign & placed.brokers.staying
    awaiting_replicas = {*placed.brokers.new, *placed.records}
    if cordoned_by_others and (lacks_target_brokers or cordoned_by_others & awaiting_replicas):
        waits.append(describe_foreign_cordons(cordoned_by_others))
    # Kafka has no error code of its own for this.
    if topics := sorted({name.topic for name, error in rejected.items() if "cordoned" in error.message}):
        waits.append(describe_rejected_moves(topics))
    return replace(progress, waits=waits, problems=problems)


def add_drains(
    progress: ReplicaProgress,
    observed: ObservedCluster,
    checked: CheckedDrains,
    cordons: CordonResult,
    giving: Collection[int] = (),
) -> ReplicaProgress:
    """Add the status of each drain to the progress of moves. ``giving``: brokers that replicas are being moved off."""
    previous = observed.drains.statuses
    statuses = {id_: drain for id_, drain in previous.items() if drain.state is DrainState.IGNORED}
    for broker, count in checked.replicas.items():
        if broker in checked.refused:
            statuses[broker] = drains.describe_refused_drain(previous.get(broker), count, checked.refused[broker])
        elif progress.transfers.get(broker) is Transfer.DRAINING:  # a removal that is refused has its own condition
            statuses[broker] = drains.describe_drain(
                previous.get(broker), count, progress.waits, moves=broker in giving
            )
    for broker in cordons.kept.keys() - statuses.keys():
        message = f"the broker is no longer drained, but Sluice can't lift its cordon yet: {cordons.kept[broker]}"
        statuses[broker] = NodeDrain(state=DrainState.WAITING, message=message)
    for broker, drain in statuses.items():
        cordon = {"cordoned": broker in cordons.cordoned, "why_not_cordoned": cordons.why_not.get(broker)}
        statuses[broker] = drain.model_copy(update=cordon)
    return replace(progress, drains=statuses)


def publish_drain_events(
    context: Context, cluster: Cluster, nodes: Sequence[NodeStatus], listed: Collection[int]
) -> None:
    """Publish Events for the drains of ``listed`` brokers that have begun, were refused or are complete."""
    before = {node.id: node.drain for node in cluster.status.nodes}
    for node in nodes:
        if node.id in listed and (message := drains.describe_drain_change(node.id, before.get(node.id), node.drain)):
            is_drained = node.transfer is Transfer.DRAINING
            context.events.publish(cluster, "Normal" if is_drained else "Warning", Reason.REASSIGNING, message)
