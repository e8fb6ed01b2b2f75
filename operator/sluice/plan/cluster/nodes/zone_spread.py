"""Decides from the placement of voters and replicas whether a cluster survives losing a zone or a Kubernetes node."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Any, Final

from pydantic import ValidationError

from sluice.api.body import spec_of
from sluice.api.cluster import MessagingClusterSpec, NodePool, Role
from sluice.api.reading import read
from sluice.api.reasons import Reason
from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.cluster.nodes.kubernetes_nodes import Machine
from sluice.plan.kafka_types import Reassignment, TopicDescription, TopicPartition
from sluice.plan.replicas.move_selection import PlacementBrokers
from sluice.plan.text import format_count, name_items

FEWEST_NODES: Final = 3
"""With fewer voters or brokers, no other placement would help."""
ZONE_LABEL: Final[str] = NodePool.model_fields["rack_topology_key"].default
_NO_PERMISSION: Final = (
    "the operator isn't permitted to list Kubernetes nodes. Grant that permission, or set zones on the node pools"
)


@dataclass(frozen=True)
class NodePlace:
    """The machine and zone in which a Kafka node runs.

    Attributes:
        machine: None while its pod has none.
        rack: the rack or zone that Sluice keeps it in, or that Kafka reports for it.
        zone_label: the label of machines that names their zone.
    """

    id: int
    name: str
    machine: str | None
    rack: str | None = None
    zone_label: str = ZONE_LABEL

    def find_zone(self, machines: Mapping[str, Machine] | None) -> str | None:
        """The node's rack, or else the zone of its machine; None if neither is known."""
        machine = (machines or {}).get(self.machine or "")
        return self.rack or (machine.labels.get(self.zone_label) if machine else None)


@dataclass(frozen=True)
class SpreadWarning:
    """The reason and message of a condition that isn't true."""

    reason: Reason
    message: str


def assess_quorum(voters: Sequence[NodePlace], machines: Mapping[str, Machine] | None) -> SpreadWarning | None:
    """A warning if losing one machine or zone would cost the quorum its majority.

    There is none if Kubernetes has no other machine or zone. ``machines``: None if they can't be read.

    A *machine* is a Kubernetes node. Those that are reserved for the control plane don't count as alternatives.
    """
    if len(voters) < FEWEST_NODES:
        return None
    usable = None if machines is None else [machine for machine in machines.values() if not machine.is_reserved]
    if majority := _find_crowd(voters, lambda voter: voter.machine):
        name, on_machine = majority
        may_have_other_machine = usable is None or any(machine.name != name for machine in usable)
        if may_have_other_machine:
            remedy = "Move controllers to other Kubernetes nodes, or replace their pool with a new one"
            message = _describe(f"Kubernetes node {name}", on_machine, voters, remedy)
            return SpreadWarning(Reason.MAJORITY_ON_ONE_MACHINE, message)

    if majority := _find_crowd(voters, lambda voter: voter.find_zone(machines)):
        zone, in_zone = majority
        label = in_zone[0].zone_label
        # A machine without the label doesn't count as being in another zone.
        may_have_other_zone = usable is None or any(machine.labels.get(label, zone) != zone for machine in usable)
        if may_have_other_zone:
            remedy = "Replace the controllers' pool with a new one that has three or more zones"
            return SpreadWarning(Reason.MAJORITY_IN_ONE_ZONE, _describe(f"zone {zone}", in_zone, voters, remedy))

    if machines is None and not all(voter.rack for voter in voters):
        return SpreadWarning(
            Reason.ZONES_UNKNOWN, f"Sluice can't check the zones of the controllers, because {_NO_PERMISSION}"
        )
    return None


def _find_crowd(
    voters: Sequence[NodePlace], locate: Callable[[NodePlace], str | None]
) -> tuple[str, list[NodePlace]] | None:
    """The place without whose voters the others are no majority, and these voters."""
    by_place = defaultdict(list)
    for voter in voters:
        if (place := locate(voter)) is not None:
            by_place[place].append(voter)
    return next(((place, there) for place, there in by_place.items() if 2 * len(there) >= len(voters)), None)


def _describe(place: str, crowded: Sequence[NodePlace], voters: Sequence[NodePlace], remedy: str) -> str:
    return (
        f"{place} runs {len(crowded)} of the {len(voters)} voting controllers "
        f"({', '.join(voter.name for voter in crowded)}). If it fails, Kafka loses its quorum and can't elect new "
        f"leaders. {remedy}"
    )


def warn_of_unknown_zones(brokers: Sequence[NodePlace], machines: Mapping[str, Machine] | None) -> SpreadWarning | None:
    """A warning if some brokers' zones aren't known. There is none in a Kubernetes without zones."""
    unknown = [broker.name for broker in brokers if broker.find_zone(machines) is None]
    if not unknown or (machines is not None and len(unknown) == len(brokers)):
        return None
    why = (
        _NO_PERMISSION
        if machines is None
        else "their Kubernetes nodes have no zone label. Set zones or rack on every pool"
    )
    message = (
        f"Sluice can't check how partitions are spread over zones: {name_items('broker', unknown, 'have')} no rack, "
        f"and {why}"
    )
    return SpreadWarning(Reason.ZONES_UNKNOWN, message)


def count_narrow_partitions(
    topics: Iterable[TopicDescription], moving: Mapping[TopicPartition, Reassignment], brokers: PlacementBrokers
) -> dict[str, int]:
    """The number of partitions that are on fewer racks than they could be, for each topic that has any.

    A moving partition counts with the replicas that it will have.
    """
    count_missing = cache(brokers.count_missing_racks)
    removing: dict[str, dict[int, Sequence[int]]] = defaultdict(dict)
    for name, move in moving.items():
        removing[name.topic][name.partition] = move.removing
    counts = {}
    for topic in topics:
        leaving = removing.get(topic.name, {})
        placements = (
            tuple(id_ for id_ in part.replicas if id_ not in leaving[part.id]) if part.id in leaving else part.replicas
            for part in topic.partitions
        )
        if topic.name != PROBE_TOPIC and (count := sum(map(bool, map(count_missing, placements)))):
            counts[topic.name] = count
    return counts


def warn_of_narrow_partitions(
    counts: Mapping[str, int], brokers: Sequence[NodePlace], cluster: str, namespace: str
) -> SpreadWarning | None:
    """The warning for the result of `count_narrow_partitions`, with the remedy."""
    if not counts:
        return None
    total, remedy = sum(counts.values()), f"kubectl sluice rebalance {cluster} -n {namespace}"
    if without_rack := [broker.name for broker in brokers if broker.rack is None]:
        remedy = (
            f"Kafka doesn't know the zones of {name_items('broker', without_rack)}: set zones on their pools, and then "
            f"run {remedy}"
        )
    else:
        remedy = f"To move their replicas, run {remedy}"
    message = (
        f"{format_count(total, 'partition', 'are')} spread over fewer zones or racks than possible "
        f"({name_items('topic', sorted(counts))}), so the loss of one zone can stop writes. {remedy}"
    )
    return SpreadWarning(Reason.TOO_FEW_RACKS, message)


def warn_of_pool_zones(body: Mapping[str, Any]) -> list[str]:
    """Admission warnings on a MessagingCluster whose pools use zones, but that wouldn't outlast the loss of one."""
    try:
        pools = read(MessagingClusterSpec, spec_of(body))[0].node_pools or []
    except ValidationError:
        return []
    return [*_warn_of_mixed_racks(pools), *_warn_of_few_zones(pools)]


def _list_racks(pool: NodePool) -> list[str]:
    return pool.zones or ([pool.rack] if pool.rack else [])


def _warn_of_mixed_racks(pools: Sequence[NodePool]) -> Iterator[str]:
    brokers = [pool for pool in pools if Role.BROKER in pool.roles]
    without = [pool.name for pool in brokers if not _list_racks(pool)]
    if 0 < len(without) < len(brokers):
        yield (
            f"{name_items('node pool', without, 'have')} neither zones nor rack, but other pools of brokers do. Before "
            "Kubernetes 1.35, these brokers get no rack, and Kafka treats them as one rack, wherever they run: set "
            "zones on every pool of brokers"
        )


def _warn_of_few_zones(pools: Sequence[NodePool]) -> Iterator[str]:
    """A warning if the controllers are confined to so few zones that one zone has a majority of them.

    There is none for a cluster that names a single zone, because it is evidently not meant to outlast that zone.
    """
    controllers = [pool for pool in pools if Role.CONTROLLER in pool.roles]
    zones = sorted({zone for pool in controllers for zone in _list_racks(pool)})
    is_spread = len({zone for pool in pools for zone in _list_racks(pool)}) > 1
    is_quorum = sum(pool.replicas for pool in controllers) >= FEWEST_NODES
    if is_spread and is_quorum and len(zones) < FEWEST_NODES and all(map(_list_racks, controllers)):
        yield (
            f"the controllers are only in {' and '.join(zones)}, so one zone runs a majority of them, and Kafka stops "
            "if that zone fails: spread their pool over three zones"
        )
