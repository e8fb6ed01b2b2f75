"""The zone of each node in a pool with ``zones``: new nodes are spread evenly, and a node stays with its volume."""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from sluice.api.base import ANNOTATE_COMMAND
from sluice.api.body import Body, spec_of
from sluice.api.cluster import NodePool
from sluice.api.reasons import Reason
from sluice.manifests import labels
from sluice.manifests.node import Node
from sluice.plan.cluster.nodes.desired_kafka_nodes import NodesToRun
from sluice.plan.cluster.nodes.kubernetes_nodes import Machine, matches_term
from sluice.plan.kafka_types import Broker
from sluice.plan.problem import Problem
from sluice.plan.text import join_sentences, join_some, name_items

_UNKNOWN: Final = frozenset[str]()


@dataclass(frozen=True)
class NodeLocation:
    """The facts that tie a node to a zone.

    Attributes:
        recorded: the zone on its claim, or else the zone that its StatefulSet requires.
        required: the zone that its StatefulSet requires.
        volume_zones: the zones in which its volume can be used; empty if they aren't known. None if it has no volume
            yet, or one that every machine can use.
    """

    recorded: str | None = None
    required: str | None = None
    volume_zones: frozenset[str] | None = None
    has_stateful_set: bool = False


def assign_zones(
    planned: NodesToRun, locations: Mapping[int, NodeLocation], existing: Collection[int]
) -> tuple[NodesToRun, dict[str, Problem]]:
    """Give each node of a pool with ``zones`` its zone. Also return the problem of each pool whose list is refused.

    The nodes of a refused pool stay as they are, and it gets no new ones.

    Args:
        locations: by node id, for all nodes of pools with ``zones``.
        existing: ids of the nodes that have a volume or a StatefulSet.
    """
    staying = [node for node in planned.nodes if node.id not in planned.leaving]
    problems = _find_refused_pools(staying, locations)
    # Nodes with only one possible zone are placed first, so that the others can then fill the emptiest zones.
    placed: dict[int, Node] = {}
    undecided = []
    for node in planned.nodes:
        location = locations.get(node.id)
        if location is None:
            # Its pool has no zones.
            placed[node.id] = node
        elif node.pool.name in problems or node.id in planned.leaving:
            if node.id in existing:
                placed[node.id] = replace(node, zone=_find_present_zone(location))
        elif len(choices := _list_choices(node.pool, location)) == 1:
            placed[node.id] = replace(node, zone=choices[0])
        else:
            undecided.append((node, choices))
    for node, choices in undecided:
        peers = [other for other in placed.values() if other.id not in planned.leaving]
        placed[node.id] = replace(node, zone=_choose_emptiest(node, choices, peers))
    return replace(planned, nodes=[placed[node_id] for node_id in sorted(placed)]), problems


def _find_refused_pools(nodes: Sequence[Node], locations: Mapping[int, NodeLocation]) -> dict[str, Problem]:
    """By name, the problem of each pool whose nodes can't be kept in its ``zones``."""
    pools = {node.pool.name: node.pool for node in nodes if node.pool.zones}
    problems = {}
    for name, pool in pools.items():
        located = [(node, locations[node.id]) for node in nodes if node.pool.name == name]
        if refusals := list_zone_refusals(pool, located):
            problems[name] = Problem(Reason.INVALID_SPEC, join_sentences(refusals))
    return problems


def _list_choices(pool: NodePool, location: NodeLocation) -> list[str]:
    usable = [zone for zone in pool.zones or () if location.volume_zones is None or zone in location.volume_zones]
    return [zone for zone in usable if zone == location.recorded] or usable


def _find_present_zone(location: NodeLocation) -> str | None:
    if location.has_stateful_set:
        return location.required
    if location.volume_zones and location.recorded not in location.volume_zones:
        return min(location.volume_zones)
    return location.recorded


def _choose_emptiest(node: Node, choices: Sequence[str], peers: Sequence[Node]) -> str:
    """The zone with the fewest nodes of the pool. A tie goes by the nodes of the same role, then by the list."""
    in_pool = Counter(peer.rack for peer in peers if peer.pool.name == node.pool.name)
    in_role = Counter(peer.rack for peer in peers if (peer.is_controller if node.is_controller else peer.is_broker))
    return min(choices, key=lambda zone: (in_pool[zone], in_role[zone]))


def list_zone_refusals(pool: NodePool, nodes: Iterable[tuple[Node, NodeLocation]]) -> list[str]:
    """The reasons why these nodes of a pool can't be kept in its ``zones``, each with the remedy."""
    unplaceable = [(node, location.volume_zones) for node, location in nodes if not _list_choices(pool, location)]
    refusals = []
    if outside := [f"{node.volume_claim} is in {' and '.join(sorted(zones))}" for node, zones in unplaceable if zones]:
        refusals.append(
            f"the zones field of node pool {pool.name} must list every zone in which the pool has a volume, but "
            f"{join_some(outside)}. A volume can't move to another zone, so add its zone to the list. To leave a "
            "zone, add a pool with the other zones, and remove this pool. If the volume belongs to a removed node, "
            "you can also delete the volume"
        )
    if unknown := [node.volume_claim for node, zones in unplaceable if not zones]:
        refusals.append(
            f"the zones field of node pool {pool.name} can't be applied, because Sluice can't determine the zone of "
            f"{name_items('volume', unknown)}. Check that the Kubernetes nodes have the label "
            f"{pool.rack_topology_key}, and that the operator is permitted to get persistentvolumes and list nodes. "
            f"Alternatively, set the zone of each volume yourself: {ANNOTATE_COMMAND} pvc {unknown[0]} "
            f"{labels.ZONE_ANNOTATION}=ZONE"
        )
    return refusals


def find_required_zone(pod: Body, key: str) -> str | None:
    """The only value of the label ``key`` that the node affinity of a pod or pod template allows; else None."""
    affinity = (spec_of(pod).get("affinity") or {}).get("nodeAffinity") or {}
    terms = (affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}).get("nodeSelectorTerms") or ()
    zones = _list_named_zones(terms, key)
    return min(zones) if len(zones) == 1 else None


def list_volume_terms(volume: Body) -> Sequence[Body]:
    """The terms of a PersistentVolume's node affinity; none if every machine can use the volume."""
    required = (spec_of(volume).get("nodeAffinity") or {}).get("required") or {}
    return required.get("nodeSelectorTerms") or ()


def find_volume_zones(
    terms: Sequence[Body], pool: NodePool, recorded: str | None, machines: Collection[Machine]
) -> frozenset[str]:
    """The zones in which a volume with this node affinity can be used; empty if they aren't known.

    Local volumes name a machine, and many CSI drivers have their own label for zones. Then the matching machines tell.

    ``recorded`` is the zone that Sluice has stored for the volume's node. It is kept if no machine contradicts it.
    """
    key = pool.rack_topology_key
    if named := _list_named_zones(terms, key):
        return named
    labelled = [machine for machine in machines if key in machine.labels]
    zones = frozenset(machine.labels[key] for machine in labelled if any(matches_term(machine, t) for t in terms))
    if recorded is None:
        return zones
    # A zone that is down may have no machines. That is no reason to move a regional volume's node out of it.
    is_down = recorded in (pool.zones or ()) and all(machine.labels[key] != recorded for machine in labelled)
    return frozenset({recorded}) if is_down or not zones else zones


def _list_named_zones(terms: Sequence[Body], key: str) -> frozenset[str]:
    """The values to which node selector terms restrict the label ``key``; empty if any term doesn't restrict it."""
    zones: set[str] = set()
    for term in terms:
        lists = [
            set(expression.get("values") or ())
            for expression in term.get("matchExpressions") or ()
            if expression.get("key") == key and expression.get("operator") == "In"
        ]
        if not lists:
            return _UNKNOWN
        zones |= set.intersection(*lists)
    return frozenset(zones)


def warn_of_uneven_racks(nodes: Sequence[Node], leaving: Collection[int], brokers: Iterable[Broker]) -> Iterator[str]:
    """A warning if brokers have taken their racks from their machines, and some racks have far fewer than others."""
    staying = [node for node in nodes if node.is_broker and node.id not in leaving]
    racks = {broker.id: broker.rack for broker in brokers}
    if all(node.rack for node in staying) or not all(racks.get(node.id) for node in staying):
        return
    counts = Counter(str(racks[node.id]) for node in staying)
    if max(counts.values()) - min(counts.values()) > 1:
        spread = ", ".join(f"{count} in {zone}" for zone, count in sorted(counts.items()))
        yield (
            f"the brokers are spread unevenly ({spread}), and Kafka spreads each new partition over the zones, so "
            "brokers in the smaller zones get more replicas: add a node pool with rack for these zones"
        )


def warn_of_uneven_pools(nodes: Sequence[Node], leaving: Collection[int]) -> Iterator[str]:
    """Warnings on pools whose volumes keep them from being spread evenly over their ``zones``."""
    for name, pool in {node.pool.name: node.pool for node in nodes if node.pool.zones}.items():
        counts = Counter(node.zone for node in nodes if node.pool.name == name and node.id not in leaving)
        by_zone = {zone: counts[zone] for zone in sorted(pool.zones or ())}
        if max(by_zone.values()) - min(by_zone.values()) > 1:
            spread = ", ".join(f"{count} in {zone}" for zone, count in by_zone.items())
            yield (
                f"node pool {name} is spread unevenly ({spread}), because a node can't leave the zone of its volume: "
                "add nodes to the pool, or replace it with a new pool"
            )
