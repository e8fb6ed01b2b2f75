"""Finds the Kafka nodes on Kubernetes nodes that are possibly being drained, and pauses a rolling restart for them."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime

from sluice.api.objects import Key
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.step_values import KafkaView, NodeDecision
from sluice.engine.runtime.reconciler import Context
from sluice.kube.errors import ForbiddenError
from sluice.manifests import names
from sluice.plan.cluster.nodes.kafka_container_status import serving_since
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeState
from sluice.plan.cluster.restarts import drained_machines
from sluice.plan.cluster.restarts.restart_gate import RestartNode, RestartWait
from sluice.plan.cluster.upgrade.steps import AdvanceNode


async def find_awaiting_eviction(objects: ClusterObjects, nodes: Sequence[NodeState]) -> list[NodeState]:
    """The working Kafka nodes whose Kubernetes node is being drained, so that their eviction may be waiting.

    If the operator may not read Nodes, all working nodes count. Pinned nodes never do.
    """
    pods = {}
    for node in nodes:
        if not node.is_working or node.is_pinned:
            continue
        pod = objects.get("Pod", names.pod(node.name))
        if pod is not None and pod["spec"].get("nodeName"):
            pods[node] = pod
    try:
        machines = await asyncio.gather(
            *(objects.kube.get("v1", "Node", None, pod["spec"]["nodeName"]) for pod in pods.values())
        )
    except ForbiddenError:
        return list(pods)
    return [
        node
        for node, machine in zip(pods, machines, strict=True)
        if machine is not None and drained_machines.is_being_emptied(machine, pods[node])
    ]


class PausesForDrains:
    """Delays the restarts of a rolling restart for drains. An operator that restarts begins a pause again."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._paused_since: dict[Key, datetime] = context.index.make_cluster_cache()

    async def delay_restart(self, objects: ClusterObjects, kafka: KafkaView, decided: NodeDecision) -> NodeDecision:
        """Replace the restart of a working node by a wait, if a drain goes first. The budget opens during the wait."""
        step = decided.step
        paused_since = self._paused_since.pop(objects.cluster.key, None)
        if not isinstance(step, RestartNode | AdvanceNode) or kafka.state is None:
            return decided
        if not step.node.is_working or step.node.is_broken or step.node.sick_since or decided.delays_evictions(kafka):
            return decided
        wait = await self._plan_wait(objects, step.node, decided.view.nodes, kafka.state, paused_since)
        return decided if wait is None else replace(decided, step=wait)

    async def _plan_wait(
        self,
        objects: ClusterObjects,
        next_node: NodeState,
        nodes: Sequence[NodeState],
        kafka: KafkaState,
        paused_since: datetime | None,
    ) -> RestartWait | None:
        """Return the wait before ``next_node`` restarts, or None if no drain of a Kubernetes node has to go first.

        If another Kafka node can be evicted now, the rolling restart pauses for that. ``paused_since`` is the start of
        that pause, if it has begun. Otherwise the restart may wait for nodes to catch up.
        """
        now = self._context.clock()
        others = [node for node in nodes if node.id != next_node.id]
        # The restart moves the next node's pod to another machine, as its eviction would.
        waiting = await find_awaiting_eviction(objects, others)
        if not waiting:
            return None
        if not drained_machines.may_serve_drain(waiting, nodes, kafka):
            return drained_machines.plan_wait_for_catching_up(waiting, others, kafka, _read_starts(objects, nodes), now)
        # The time is kept after the pause: if Kubernetes refuses this restart, the next node needs no second pause.
        since = self._paused_since[objects.cluster.key] = paused_since or now
        return drained_machines.plan_pause(waiting, since, now)


def _read_starts(objects: ClusterObjects, nodes: Sequence[NodeState]) -> dict[int, datetime]:
    """The time since which each ready node is ready, by its id."""
    return {node.id: since for node in nodes if (since := serving_since(objects.get("Pod", names.pod(node.name))))}
