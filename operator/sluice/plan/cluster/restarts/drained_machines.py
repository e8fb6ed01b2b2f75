"""Decides how drains of Kubernetes nodes share the PodDisruptionBudget with a rolling restart or a pinned node.

A rolling restart can take hours, and GKE deletes a pod whose eviction it has tried for an hour. So the rolling restart
pauses before each restart while a drain may be waiting. Unlike restarting the nodes of cordoned machines first, a pause
also serves a node that has had its restart, works without permission to read Nodes, and keeps the order of canaries.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.body import spec_of
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeState, find_lagging_nodes
from sluice.plan.cluster.restarts.evictions import NO_EVICTIONS, plan_budget
from sluice.plan.cluster.restarts.restart_gate import RestartWait

TURN: Final = timedelta(seconds=30)
"""The time for which a drain may evict. Karpenter and the cluster autoscaler retry within 10 s, and kubectl in 5 s."""
_CATCHING_UP: Final = timedelta(minutes=15)
"""The time after a node's start for which a rolling restart waits for it to catch up, for the sake of a drain."""


def is_being_emptied(machine: Mapping[str, Any], pod: Mapping[str, Any]) -> bool:
    """Whether a pod's machine is cordoned, or has a taint that keeps the pod away, as Karpenter adds before a drain."""
    spec = spec_of(machine)
    tolerations = pod["spec"].get("tolerations") or ()
    return bool(spec.get("unschedulable")) or any(
        taint["effect"] != "PreferNoSchedule" and not any(_tolerates(toleration, taint) for toleration in tolerations)
        for taint in spec.get("taints") or ()
    )


def _tolerates(toleration: Mapping[str, Any], taint: Mapping[str, Any]) -> bool:
    if any(toleration.get(part) and toleration[part] != taint[part] for part in ("key", "effect")):
        return False
    return toleration.get("operator") == "Exists" or toleration.get("value", "") == taint.get("value", "")


def order_by_turn(waiting: Sequence[NodeState], now: datetime) -> list[NodeState]:
    """Rotate the nodes on drained machines with the time, because a cordon doesn't show which drain is running."""
    first = int(now.timestamp() // TURN.total_seconds()) % max(1, len(waiting))
    return [*waiting[first:], *waiting[:first]]


def may_serve_drain(waiting: Sequence[NodeState], nodes: Sequence[NodeState], kafka: KafkaState) -> bool:
    """Whether the budget would allow the eviction of one of the ``waiting`` nodes, if no restart began now."""
    budget = plan_budget(NO_EVICTIONS, nodes, kafka, waiting=waiting)
    return any(budget.is_open or node.id in budget.unprotected for node in waiting)


def plan_pause(waiting: Sequence[NodeState], since: datetime, now: datetime) -> RestartWait | None:
    """The pause before a restart, in which a drain may evict; None once it is over. It began at ``since``."""
    if now - since >= TURN:
        return None
    pause = f"restarts pause for {TURN.seconds} s, so that a drain can evict {_describe(waiting)}"
    return RestartWait([pause], blocked=False, brief=True)


def plan_wait_for_catching_up(
    waiting: Sequence[NodeState],
    others: Sequence[NodeState],
    kafka: KafkaState,
    ready_since: Mapping[int, datetime],
    now: datetime,
) -> RestartWait | None:
    """The wait for a node that has just restarted; None if none of the ``others`` is catching up after its start.

    The restart gate doesn't wait for it if the next node has other partitions. Then no moment might be safe for a drain
    until the rolling restart ends.
    """
    for node in find_lagging_nodes(others, kafka):
        if node.id in ready_since and now - ready_since[node.id] < _CATCHING_UP:
            why = f"{node.name} has to catch up before a drain can evict {_describe(waiting)}"
            return RestartWait([why], blocked=False)
    return None


def _describe(waiting: Sequence[NodeState]) -> str:
    return waiting[0].name if len(waiting) == 1 else "a Kafka node"
