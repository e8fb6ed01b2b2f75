"""Reports ``QuorumSpread`` and ``PartitionsSpread`` while losing one zone or Kubernetes node could stop a cluster."""

import logging
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.base import Condition, ConditionType
from sluice.api.body import spec_of
from sluice.api.objects import Cluster, Key
from sluice.api.reasons import Reason
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.step_values import DesiredNodes, KafkaView, ReplicaProgress
from sluice.engine.runtime import conditions
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError
from sluice.manifests import names
from sluice.plan.cluster.nodes import zone_spread
from sluice.plan.cluster.nodes.kubernetes_nodes import Machine
from sluice.plan.cluster.nodes.zone_spread import FEWEST_NODES, NodePlace, SpreadWarning
from sluice.plan.replicas.move_selection import PlacementBrokers

_LOG = logging.getLogger(__name__)

_COUNT_AGAIN: Final = timedelta(seconds=50)
"""The shortest time between two counts of all partitions, unless brokers or their transfers change."""


@dataclass(frozen=True)
class _Count:
    """Partitions on too few racks by topic, and what they were counted for."""

    brokers: PlacementBrokers
    is_transferring: bool
    at: datetime
    by_topic: Mapping[str, int]


class SpreadMonitor:
    """Checks how voters and partitions are spread. While that can't be told, a condition stays as it is."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._counts: dict[Key, _Count] = {}

    def reset(self, key: Key) -> None:
        """Drop the count and the metric of a cluster."""
        self._counts.pop(key, None)
        self._context.metrics.replace(key, self._context.metrics.partitions_on_too_few_racks, {})

    async def check(
        self, objects: ClusterObjects, desired: DesiredNodes, kafka: KafkaView, replicas: ReplicaProgress
    ) -> list[Condition]:
        """The conditions that the cluster has now: none if all is well."""
        cluster = objects.cluster
        places = _locate_nodes(objects, desired)
        racks = {broker.id: broker.rack for broker in kafka.brokers}  # also those that come from machines
        brokers = [replace(places[id_], rack=places[id_].rack or racks.get(id_)) for id_ in desired.staying]
        return [
            *await self._check_quorum(cluster, places, kafka),
            *await self._check_partitions(cluster, brokers, kafka, is_transferring=bool(replicas.transfers)),
        ]

    async def _check_quorum(
        self, cluster: Cluster, places: Mapping[int, NodePlace], kafka: KafkaView
    ) -> list[Condition]:
        """Return the condition that warns about the placement of the controllers, if there is one.

        The previous condition is kept if the quorum is unknown, or if no problem was found but the Kubernetes node of a
        controller is unknown.
        """
        if kafka.votes is None:
            return _keep(cluster, ConditionType.QUORUM_SPREAD)
        ids = sorted(voter.id for voter in kafka.votes.quorum.voters)
        voters = [places.get(id_) or NodePlace(id_, str(id_), None) for id_ in ids]
        if len(voters) < FEWEST_NODES:
            return []
        warning = zone_spread.assess_quorum(voters, await self._read_machines(voters))
        has_problem = warning is not None and warning.reason is not Reason.ZONES_UNKNOWN
        if not has_problem and any(voter.machine is None for voter in voters):
            return _keep(cluster, ConditionType.QUORUM_SPREAD)
        return _report(ConditionType.QUORUM_SPREAD, warning)

    async def _check_partitions(
        self, cluster: Cluster, brokers: Sequence[NodePlace], kafka: KafkaView, *, is_transferring: bool
    ) -> list[Condition]:
        """Return the condition that warns of partitions whose replicas are in too few zones, if there are any.

        The number is also exported as a metric. While Kafka or a broker's location is unknown, the previous condition
        is kept, and the metric is removed.
        """
        type_ = ConditionType.PARTITIONS_SPREAD
        if len(brokers) < FEWEST_NODES:
            self.reset(cluster.key)
            return []
        if not kafka.answers or kafka.snapshot is None or not all(broker.rack or broker.machine for broker in brokers):
            self.reset(cluster.key)
            return _keep(cluster, type_)
        machines = await self._read_machines(brokers)
        zones = {broker.id: zone for broker in brokers if (zone := broker.find_zone(machines))}
        if len(zones) < len(brokers):
            self.reset(cluster.key)
            return _report(type_, zone_spread.warn_of_unknown_zones(brokers, machines))
        placement = PlacementBrokers(staying=frozenset(zones), serving=frozenset(), racks=zones, gone=kafka.gone)
        try:
            counts = await self._count(cluster.key, kafka.snapshot, placement, is_transferring=is_transferring)
        except KafkaError as error:
            _LOG.info("%s: can't check the racks of partitions now: %s", cluster.key, error.message)
            self.reset(cluster.key)
            return _keep(cluster, type_)
        metrics = self._context.metrics
        total = sum(counts.values())
        metrics.replace(cluster.key, metrics.partitions_on_too_few_racks, {(cluster.namespace, cluster.name): total})
        return _report(type_, zone_spread.warn_of_narrow_partitions(counts, brokers, cluster.name, cluster.namespace))

    async def _count(
        self, key: Key, snapshot: KafkaSnapshot, brokers: PlacementBrokers, *, is_transferring: bool
    ) -> Mapping[str, int]:
        if brokers.count_racks(brokers.staying) == 1:
            return {}
        now = self._context.clock()
        last = self._counts.get(key)
        is_same = last is not None and (last.brokers, last.is_transferring) == (brokers, is_transferring)
        if last is None or not is_same or now - last.at >= _COUNT_AGAIN:
            topics = await snapshot.topics()
            moving = await snapshot.reassignments()
            by_topic = zone_spread.count_narrow_partitions(topics.values(), moving, brokers)
            last = self._counts[key] = _Count(brokers, is_transferring, now, by_topic)
        return last.by_topic

    async def _read_machines(self, nodes: Iterable[NodePlace]) -> Mapping[str, Machine] | None:
        return await self._context.machines.read(self._context.clock(), [n.machine for n in nodes if n.machine])


def _locate_nodes(objects: ClusterObjects, desired: DesiredNodes) -> dict[int, NodePlace]:
    def find_machine(node: str) -> str | None:
        return spec_of(objects.get("Pod", names.pod(node)) or {}).get("nodeName") or None

    places = {node.id: NodePlace(node.id, node.name, find_machine(node.name)) for node in desired.leftover}
    return places | {
        node.id: NodePlace(node.id, node.name, find_machine(node.name), node.rack, node.pool.rack_topology_key)
        for node in desired.nodes
    }


def _keep(cluster: Cluster, type_: ConditionType) -> list[Condition]:
    return [condition for condition in cluster.status.conditions if condition.type == type_]


def _report(type_: ConditionType, warning: SpreadWarning | None) -> list[Condition]:
    if warning is None:
        return []
    is_true = None if warning.reason is Reason.ZONES_UNKNOWN else False
    return [conditions.make_condition(type_, is_true, warning.reason, warning.message)]
