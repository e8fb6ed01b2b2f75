"""The restart gate: decide which node a rolling restart may stop next, or why it has to wait.

A node is *stale* if it doesn't match the spec, for example after a change of its configuration. Every restart is
decided here, and other code passes its objections in as ``vetoes``. The gate guarantees three things:

- At most one working node is down at a time.
- No partition falls below ``min.insync.replicas``.
- A majority of the controllers remains caught up.

For example, a partition has replicas on the brokers 1, 2 and 3, ``min.insync.replicas`` is 2, and broker 3 is out of
sync. Neither broker 1 nor broker 2 may stop, because one in-sync replica would remain. Broker 3 may.

Waiting can't help a partition without a spare replica, or a quorum of fewer than three controllers. The gate restarts
such nodes anyway, and for partitions it adds a note that writes will pause.

Stale nodes are restarted in this order:

1. Broken nodes (`NodeState.is_broken`), and brokers that aren't registered. The new spec may be their fix.
2. Controllers. The active one is last, so that the quorum elects a new leader only once.
3. Brokers. Those that are being removed from the cluster are last.

If none of the nodes whose turn it is may stop, the gate tries a lagging node, whose restart may help it catch up.

A restart that a user requests for one node passes the same checks, in `plan_requested_restart`.

The checks of one node are in `stop_objections`. A sick leader has checks of its own, in `sick_leader_objections`, and
goes first if its change is being taken back.

The gate has no memory. It is called again with a fresh observation before each step, so the operator can be killed at
any time. The caller has to pass every running node, including those of pools that were removed from the spec. The gate
waits for each node that isn't ready, unless that node is *idle*, which means that Kafka doesn't depend on it.
`find_nodes_lost_in_restarts` has the exception to that.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain
from types import MappingProxyType
from typing import Final

from sluice.plan.cluster.nodes.node_and_kafka_state import (
    KafkaState,
    NodeHealth,
    NodeState,
    find_lagging_nodes,
    find_nodes_lost_in_restarts,
    without_idle_probes,
)
from sluice.plan.cluster.restarts.sick_leader_objections import (
    assess_sick_leader_stop,
)
from sluice.plan.cluster.restarts.stop_objections import (
    assess_stop,
)

_NO_ANSWER: Final = "Kafka isn't responding, so Sluice can't check whether it is safe to restart a node"


@dataclass(frozen=True)
class RestartNode:
    """Restart this node now. ``notes``: side effects that waiting can't avoid, for the Event."""

    node: NodeState
    why: str
    notes: Sequence[str] = ()


@dataclass(frozen=True)
class RestartWait:
    """No node may be restarted now.

    ``blocked``: a fault must be fixed first, waiting isn't enough; ``brief``: the wait takes a minute at most.
    """

    why: Sequence[str]
    blocked: bool
    brief: bool = False


@dataclass(frozen=True)
class NodesUpToDate:
    """Every node is as the spec asks."""


def plan_restart(
    nodes: Sequence[NodeState],
    kafka: KafkaState | None,
    back: Collection[int] = (),
    vetoes: Mapping[int, str] = MappingProxyType({}),
) -> RestartNode | RestartWait | NodesUpToDate:
    """The next step of a rolling restart: the node to restart now, or the reasons to wait.

    Args:
        kafka: brokers, quorum and partitions; None if Kafka can't be asked.
        back: ids of nodes that are being rolled back to their previous revision.
        vetoes: reasons to delay a node's restart for a minute at most, by node id. No other node restarts instead.
    """
    kafka = kafka and without_idle_probes(kafka, nodes)
    step = (kafka and _choose_sick_leader(nodes, kafka)) or _choose(nodes, kafka, back)
    if isinstance(step, RestartNode) and step.node.id in vetoes:
        return RestartWait([vetoes[step.node.id]], blocked=False, brief=True)
    return step


def _choose_sick_leader(nodes: Sequence[NodeState], kafka: KafkaState) -> RestartNode | None:
    """Restart a sick leader whose change is taken back, if it may stop. That change may be why it is sick."""
    for node in nodes:
        if node.sick_since is not None and node.reverting and node.why_stale is not None:
            verdict = assess_sick_leader_stop(node, nodes, kafka)
            if not verdict.against:
                return RestartNode(node, node.why_stale, verdict.notes)
    return None


def _choose(
    nodes: Sequence[NodeState], kafka: KafkaState | None, back: Collection[int]
) -> RestartNode | RestartWait | NodesUpToDate:
    """Choose the next stale node to restart, or the reasons to wait. Broken nodes come before working nodes.

    A node is *stale* if it doesn't match the spec, and *idle* if it is down and Kafka doesn't depend on it. ``back``
    has the ids of the nodes that are being rolled back.
    """
    stale = [node for node in nodes if node.why_stale is not None]
    if not stale:
        return NodesUpToDate()
    # A node with an expired certificate won't recover, and may be why Kafka can't be asked. (While its old connections
    # last, Kafka counts it as serving, and it is protected like any other node.)
    broken = sorted((node for node in stale if node.is_broken), key=_controllers_first)
    if not broken:
        return _choose_working_node(stale, nodes, kafka)
    # Restarting a node that is already down costs nothing. But if a node is stuck with the new revision, that
    # revision may be the cause and must not spread, so only rollbacks continue. The exception is a Kafka cluster
    # that doesn't answer at all, which only a new revision can help.
    suspect = [node for node in nodes if _is_stuck_with_new_revision(node)]
    if suspect and kafka is not None:
        broken = [node for node in broken if node.id in back]
        if not broken:
            return RestartWait(_not_ready(suspect), blocked=True)
    choice = _choose_broken_node(broken, nodes, kafka)
    if isinstance(choice, RestartNode):
        return choice
    # No broken node may restart. The working nodes can only go ahead if all broken ones are idle.
    stale = [node for node in stale if not node.idle]
    if stale and all(node.idle for node in broken):
        return _choose_working_node(stale, nodes, kafka)
    return choice


def _is_stuck_with_new_revision(node: NodeState) -> bool:
    return node.health is NodeHealth.STUCK and node.why_stale is None and not node.idle and not node.leaving


def _choose_broken_node(
    broken: Sequence[NodeState], nodes: Sequence[NodeState], kafka: KafkaState | None
) -> RestartNode | RestartWait:
    """Restart the first of the ``broken`` nodes that may stop, or wait with the objections to all of them."""
    objections: list[str] = []
    for node in broken:
        verdict = assess_stop(node, nodes, kafka, down=True)
        if not verdict.against:
            trouble = node.trouble or "it does not become ready"
            return RestartNode(node, f"{node.why_stale} ({trouble})", verdict.notes)
        objections += verdict.against
    return RestartWait(objections, blocked=True)


def _choose_working_node(
    stale: Sequence[NodeState], nodes: Sequence[NodeState], kafka: KafkaState | None
) -> RestartNode | RestartWait:
    """Restart the first of the ``stale`` nodes that may stop, but only if all nodes that aren't idle are ready.

    A node is *stale* if it doesn't match the spec, and *idle* if it is down and Kafka doesn't depend on it. The nodes
    whose turn it is are tried first, and then lagging nodes, which a restart may help to catch up.
    """
    unready = [node for node in nodes if node.health is not NodeHealth.READY and not node.idle]
    if unready:
        is_stuck = any(node.health is NodeHealth.STUCK for node in unready)
        return RestartWait(_not_ready(unready), blocked=is_stuck)
    if lost := find_nodes_lost_in_restarts(nodes):
        return RestartWait(_not_ready(lost), blocked=True)
    if kafka is None:
        return RestartWait([_NO_ANSWER], blocked=True)
    checked: set[int] = set()
    objections: list[str] = []
    for candidate in chain(_next_group(stale, kafka), find_lagging_nodes(stale, kafka)):
        if candidate.id in checked:
            continue
        checked.add(candidate.id)
        verdict = assess_stop(candidate, nodes, kafka, down=False)
        if not verdict.against:
            return RestartNode(candidate, candidate.why_stale or "", verdict.notes)
        objections += verdict.against
    return RestartWait(objections, blocked=True)


def plan_requested_restart(
    node: NodeState,
    why: str,
    nodes: Sequence[NodeState],
    kafka: KafkaState | None,
    vetoes: Mapping[int, str] = MappingProxyType({}),
) -> RestartNode | RestartWait:
    """Whether the one node that a user has asked for may restart now, with the guarantees of a rolling restart.

    The node keeps its revision. So, unlike in a rolling restart, another stuck node is no reason to spare a broken one.
    """
    if node.recovering:
        return RestartWait([f"{node.name} is recovering its logs, and a restart would make it start over"], False)
    nodes = [node if other.id == node.id else other for other in nodes]
    kafka = kafka and without_idle_probes(kafka, nodes)
    is_down = _is_down(node, kafka)
    if node.sick_since is not None and kafka is not None:
        verdict = assess_sick_leader_stop(node, nodes, kafka)
    elif not is_down and (wait := _wait_for_cluster(node, nodes, kafka)):
        return wait
    else:
        verdict = assess_stop(node, nodes, kafka, down=is_down)
    if verdict.against:
        return RestartWait(verdict.against, blocked=True)
    if node.id in vetoes:
        return RestartWait([vetoes[node.id]], blocked=False, brief=True)
    notes = list(verdict.notes)
    if node.controller and not is_down and sum(other.controller for other in nodes) < 3:
        notes.append(
            f"The controller quorum is unavailable while {node.name} restarts, because the cluster has fewer than "
            "three controllers"
        )
    return RestartNode(node, why, notes)


def _is_down(node: NodeState, kafka: KafkaState | None) -> bool:
    if node.is_broken or node.health is not NodeHealth.READY:
        return True
    if kafka is None:
        return False
    # The probes only open a connection, so a process that hangs can remain ready. Kafka notices it sooner.
    known_to_kafka = kafka.brokers if node.broker else kafka.quorum.caught_up
    return node.id not in known_to_kafka


def _wait_for_cluster(node: NodeState, nodes: Sequence[NodeState], kafka: KafkaState | None) -> RestartWait | None:
    """The wait of a working ``node`` while other nodes aren't ready, or Kafka's state is unknown; otherwise None."""
    if kafka is None and _needs_no_check(node, nodes):
        return None
    if awaited := _find_awaited_nodes(nodes):
        return RestartWait(_not_ready(awaited), blocked=True)
    if kafka is None:
        return RestartWait([_NO_ANSWER], blocked=True)
    return None


def _find_awaited_nodes(nodes: Sequence[NodeState]) -> list[NodeState]:
    """The nodes that have to come back before a working node may stop."""
    unready = [node for node in nodes if node.health is not NodeHealth.READY and not node.idle]
    return unready or find_nodes_lost_in_restarts(nodes)


def _needs_no_check(node: NodeState, nodes: Sequence[NodeState]) -> bool:
    """Whether a node may restart while Kafka doesn't respond, because no response could forbid the restart.

    That is true for the only broker, for the only controller, and for a controller if the other controllers are ready
    and no broker is.
    """
    others = [other for other in nodes if other.id != node.id]
    is_only_controller = node.controller and not node.broker and not any(other.controller for other in others)
    if not is_only_controller and any(
        other.broker and (node.broker or other.health is NodeHealth.READY) for other in others
    ):
        return False
    return not node.controller or all(other.health is NodeHealth.READY for other in others if other.controller)


def _controllers_first(node: NodeState) -> tuple[bool, bool, int, int]:
    """Sort key: controllers first, and leaving or drained brokers last, which the probe can't measure as canaries."""
    return (not node.controller, node.leaving or node.drained, -node.canary_rank, node.id)


def _next_group(stale: Iterable[NodeState], kafka: KafkaState) -> list[NodeState]:
    """Return the nodes whose turn it is: the standby controllers, then the active one, and then the brokers.

    Unregistered brokers come before all of these, because every other restart would wait for them to register.
    """
    active = kafka.quorum.leader_id
    ordered = sorted(stale, key=_controllers_first)
    if awaited := [node for node in ordered if node.broker and node.id not in kafka.brokers]:
        return sorted(awaited, key=lambda node: node.id == active)
    followers = [node for node in ordered if node.controller and node.id != active]
    if followers:
        return followers
    leader = [node for node in ordered if node.controller]
    return leader or ordered


def _not_ready(nodes: Iterable[NodeState]) -> list[str]:
    return [f"{node.name} isn't ready: {node.trouble or node.health.value}" for node in nodes]
