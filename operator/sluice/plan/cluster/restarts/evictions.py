"""Decides which of Kafka's pods Kubernetes may evict, as when a Kubernetes node is drained.

Kubernetes chooses the pod, so the PodDisruptionBudget is open only while the restart gate would let any one node go
down. A node that may go down while the others may not is left out of the budget. If a sick leader may go down, only
that node is left out, because its followers have to take over.

A budget can't protect one node more than the others. So it is closed beside a *pinned* node, which wouldn't come back
with its data, and the nodes on drained machines are left out one at a time.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from sluice.plan.cluster.nodes.kafka_container_status import is_serving, kafka_status
from sluice.plan.cluster.nodes.node_and_kafka_state import (
    KafkaState,
    NodeHealth,
    NodeState,
    find_lagging_nodes,
    without_idle_probes,
)
from sluice.plan.cluster.restarts.sick_leader_objections import list_sick_leader_objections
from sluice.plan.cluster.restarts.stop_objections import list_stop_objections


@dataclass(frozen=True)
class EvictionBudget:
    """The evictions that a cluster's PodDisruptionBudget allows.

    Attributes:
        is_open: any one of the protected nodes may be evicted.
        unprotected: ids of the nodes that the budget leaves out, which may be evicted at any time.
    """

    is_open: bool = False
    unprotected: frozenset[int] = frozenset()

    def allows_more_than(self, other: EvictionBudget) -> bool:
        """Whether this budget allows an eviction that ``other`` refuses."""
        return (self.is_open and not other.is_open) or not self.unprotected <= other.unprotected


NO_EVICTIONS: Final = EvictionBudget()


def tighten_budget(before: EvictionBudget, nodes: Sequence[NodeState]) -> EvictionBudget:
    """Reduce the eviction budget ``before`` to the evictions that are still safe, judging by the pods alone.

    An open budget lets any one node be evicted, and its ``unprotected`` nodes are *left out*, so that they may be
    evicted at any time. A *pinned* node wouldn't come back from an eviction with its data.

    The budget remains open only if every node that is down was already left out of it. The result never allows more
    than ``before``, because only Kafka's state can justify that.
    """
    unready = _ids(node for node in nodes if not node.is_working)
    left_out = [node for node in nodes if node.id in before.unprotected]
    still_down = _ids(node for node in left_out if not (node.is_working or node.recovering or _would_lose_data(node)))
    # A closed budget may leave out one ready node, for its lag or drain. Any other has come back, and may be needed.
    ready_left_out = _ids(node for node in left_out if node.is_working and not node.is_pinned)
    if before.is_open:
        has_pinned = any(node.is_working and node.is_pinned for node in nodes)
        is_safe = not ready_left_out and not has_pinned
    else:
        is_safe = len(ready_left_out) <= 1
    is_every_unready_node_left_out = unready == still_down
    if nodes and is_every_unready_node_left_out and is_safe:
        return EvictionBudget(before.is_open, still_down | ready_left_out)
    return EvictionBudget(unprotected=still_down)


def plan_budget(
    before: EvictionBudget,
    nodes: Sequence[NodeState],
    kafka: KafkaState | None,
    *,
    busy: bool = False,
    waiting: Sequence[NodeState] = (),
) -> EvictionBudget:
    """The evictions that are safe now, given the previous budget ``before``.

    An open budget lets any one node be evicted. Its ``unprotected`` nodes are left out, and may be evicted at any time.

    Args:
        nodes: every node whose pod the budget can select, also those of pools that the spec no longer has.
        kafka: brokers, quorum and partitions; None if Kafka doesn't answer, or has every replica in sync as before.
        busy: a node has just come back, or is about to go down.
        waiting: the nodes that a drain may be waiting for, in the order of their turns.
    """
    broken = [node for node in nodes if _is_broken(node) and not _would_lose_data(node)]
    # Without Kafka's state, judge by the pods alone.
    if kafka is None:
        has_sick_leader = any(node.sick_since is not None for node in nodes)
        kept = NO_EVICTIONS if busy or has_sick_leader else tighten_budget(before, nodes)
        if kept.is_open or all(node.is_working for node in nodes):
            return kept
        return EvictionBudget(unprotected=_ids(node for node in broken if not _may_await_quorum(node, nodes)))
    # Kubernetes would count an unready pod against an open budget, so an idle node has to be left out as well.
    idle = [node for node in nodes if node.idle and not node.is_working]
    unused = _ids(idle) | _ids(node for node in broken if not kafka.counts_on(node.id))
    if busy or all(node.idle for node in nodes):
        return EvictionBudget(unprotected=unused)
    return _plan_needed_nodes(nodes, kafka, unused, waiting)


def _plan_needed_nodes(
    nodes: Sequence[NodeState], kafka: KafkaState, unused: frozenset[int], waiting: Sequence[NodeState]
) -> EvictionBudget:
    """An open budget if any one node may stop. Otherwise, a closed one that leaves out at most one node that is in use.

    A node that is left out may be evicted at any time. ``unused`` are the ids of the nodes that Kafka doesn't depend
    on, which are always left out. ``waiting`` are the nodes that a drain may be waiting for.
    """
    needed = [node for node in nodes if not node.idle]
    unready = [node for node in needed if not node.is_working]
    # Whole partitions can spare any one replica, and nearly all are whole.
    incomplete = [partition for partition in kafka.partitions if not partition.whole]
    kafka = without_idle_probes(replace(kafka, partitions=incomplete), nodes)
    if sick := _find_evictable_sick_leader(nodes, kafka):
        return EvictionBudget(unprotected=unused | {sick.id})
    if not unready and not any(list_stop_objections(node, nodes, kafka) for node in needed):
        return EvictionBudget(is_open=True, unprotected=unused)
    # The machine may be why a node lags or is unready. Only one node: two may have records that no third has.
    if unready:
        candidates = _find_sole_broken_node(unready, unused)
    else:
        candidates = list(find_lagging_nodes(needed, kafka))
        # A node that an eviction would harm keeps the budget closed, so drains are served one node at a time.
        if any(node.is_pinned for node in needed):
            candidates += waiting
    for node in candidates:
        if not list_stop_objections(node, nodes, kafka):
            return EvictionBudget(unprotected=unused | {node.id})
    return EvictionBudget(unprotected=unused)


def _find_evictable_sick_leader(nodes: Sequence[NodeState], kafka: KafkaState) -> NodeState | None:
    sick = (node for node in nodes if node.sick_since is not None and not node.is_pinned)
    return next((node for node in sick if not list_sick_leader_objections(node, nodes, kafka)), None)


def _find_sole_broken_node(unready: Sequence[NodeState], unused: frozenset[int]) -> list[NodeState]:
    """The only unready node that is in use, if it is broken and would keep its data. Otherwise an empty list."""
    # The checks count on none of the unused nodes, so it makes no difference when those are evicted.
    protected = [node for node in unready if node.id not in unused]
    if len(protected) == 1 and _is_broken(protected[0]) and not _would_lose_data(protected[0]):
        return protected
    return []


def _is_broken(node: NodeState) -> bool:
    """Whether a node doesn't work, and an eviction would interrupt neither its start nor the recovery of its logs."""
    if node.is_working or node.recovering:
        return False
    return node.health is NodeHealth.STUCK or node.overdue or node.hung


def _would_lose_data(node: NodeState) -> bool:
    """Whether an eviction would delete a volume that may still have replicas."""
    return node.volume_deleting and not node.idle


def _may_await_quorum(node: NodeState, nodes: Sequence[NodeState]) -> bool:
    """Whether a running controller may be unready only because others are missing, which will need its vote."""
    controllers = [other for other in nodes if other.controller]
    unready = sum(other.health is not NodeHealth.READY for other in controllers)
    lacks_majority = len(controllers) - unready <= len(controllers) // 2
    return node.controller and node.health is not NodeHealth.STUCK and unready > 1 and lacks_majority


def _ids(nodes: Iterable[NodeState]) -> frozenset[int]:
    return frozenset(node.id for node in nodes)


def find_disrupted_pods(before: Iterable[Mapping[str, Any]], after: Iterable[Mapping[str, Any]]) -> list[str]:
    """Names of the pods that have been deleted, or whose Kafka has stopped serving, between two listings."""
    by_uid = {pod["metadata"]["uid"]: pod for pod in after}
    return [
        pod["metadata"]["name"]
        for pod in before
        if "deletionTimestamp" not in pod["metadata"] and _is_disrupted(pod, by_uid.get(pod["metadata"]["uid"]))
    ]


def _is_disrupted(before: Mapping[str, Any], after: Mapping[str, Any] | None) -> bool:
    if after is None or "deletionTimestamp" in after["metadata"]:
        return True
    # The kubelet restarts a crashed container in the same pod, which may be ready again by the second listing.
    restarted = kafka_status(after).get("restartCount") != kafka_status(before).get("restartCount")
    return is_serving(before) and (restarted or not is_serving(after))
