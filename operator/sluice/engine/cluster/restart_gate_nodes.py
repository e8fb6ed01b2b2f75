"""Every node that the restart gate and the PodDisruptionBudget have to know, whether or not the spec still has it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final

from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.step_values import NodesView
from sluice.engine.cluster.upgrade.restarts import why_stale
from sluice.manifests import labels, names
from sluice.manifests.metadata import Body
from sluice.plan.cluster.pod_health import pod_health, unready_since
from sluice.plan.cluster.restart_gate import KafkaState, NodeState, find_unused_nodes

_RETURN_TIME: Final = timedelta(minutes=5)
"""Time in which a node that has no logs to recover is expected back, even if it needs a new machine."""


def add_leftover_nodes(objects: ClusterObjects, view: NodesView, now: datetime) -> NodesView:
    """Add the nodes that exist beside the view's members, and note of every node whether it is stopping or overdue."""
    known = {member.node.id for member in view.members}
    leftover = [
        _observe_leftover(objects, body, now)
        for body in objects.all("StatefulSet")
        if (node_id := (body["metadata"].get("labels") or {}).get(labels.NODE_ID)) and int(node_id) not in known
    ]
    return replace(
        view,
        members=[replace(member, node=_add_pod_facts(objects, member.node, now)) for member in view.members],
        leftover=[_add_pod_facts(objects, node, now) for node in leftover],
    )


def mark_idle_nodes(
    objects: ClusterObjects, view: NodesView, kafka: KafkaState | None, away: Mapping[int, str], now: datetime
) -> NodesView:
    """Mark the nodes that nothing has to wait for: they have been away for a while, and Kafka does without them.

    ``away``: since when brokers haven't served. Unlike a pod's times, it isn't reset when the pod is created again.
    """
    absent = {broker for broker, since in away.items() if now - datetime.fromisoformat(since) >= _RETURN_TIME}
    absent |= {node.id for node in view.nodes if node.overdue or _is_scaled_down(objects, node.name)}
    absent -= {node.id for node in view.nodes if node.recovering}
    if kafka is None or not (idle := find_unused_nodes(absent, kafka)):
        return view
    return replace(
        view,
        members=[
            replace(member, node=_as_idle(objects, member.node, view)) if member.node.id in idle else member
            for member in view.members
        ],
        leftover=[replace(node, idle=node.id in idle) for node in view.leftover],
    )


def _as_idle(objects: ClusterObjects, node: NodeState, view: NodesView) -> NodeState:
    pod, stateful_set = objects.get("Pod", names.pod(node.name)), objects.get("StatefulSet", node.name)
    if pod is None or stateful_set is None or "deletionTimestamp" not in pod["metadata"]:
        return replace(node, idle=True)
    # On a dead machine, a pod is stopping for ever. Its restart is done once the next pod's template is written.
    return replace(node, idle=True, why_stale=why_stale(stateful_set["spec"]["template"], view.bodies.get(node.id)))


def _observe_leftover(objects: ClusterObjects, stateful_set: Body, now: datetime) -> NodeState:
    name, marks = stateful_set["metadata"]["name"], stateful_set["metadata"]["labels"]
    # A pod may still look ready when its StatefulSet has just been scaled to 0.
    pod = None if _is_scaled_down(objects, name) else objects.get("Pod", names.pod(name))
    health, trouble = pod_health(pod, now)
    claim = objects.get("PersistentVolumeClaim", names.volume_claim(name))
    return NodeState(
        id=int(marks[labels.NODE_ID]),
        name=name,
        controller=labels.CONTROLLER in marks,
        broker=labels.BROKER in marks,
        health=health,
        trouble="it is being removed" if _is_scaled_down(objects, name) else trouble,
        leaving=True,
        recovering=(recovery := objects.recoveries.get(name)) is not None and recovery.recovering,
        volume_deleting=claim is not None and "deletionTimestamp" in claim["metadata"],
    )


def _add_pod_facts(objects: ClusterObjects, node: NodeState, now: datetime) -> NodeState:
    pod = objects.get("Pod", names.pod(node.name))
    if pod is None or _is_scaled_down(objects, node.name):
        # Only brokers of the spec have a time in the status, so a refused pod of a leaving node counts at once.
        # So does a node that Sluice can't create.
        is_unawaited = node.leaving or objects.get("StatefulSet", node.name) is None
        return replace(node, stopping=True, overdue=is_unawaited and node.name in objects.delays)
    since, recovery = unready_since(pod), objects.recoveries.get(node.name)
    # An operator that has just started may not have seen the broker's metrics yet.
    may_recover = recovery is not None and not recovery.recovering and recovery.is_worth_waiting_for(now)
    return replace(
        node,
        stopping="deletionTimestamp" in pod["metadata"] or (pod.get("status") or {}).get("phase") == "Pending",
        overdue=since is not None and now - since >= _RETURN_TIME and not may_recover,
    )


def _is_scaled_down(objects: ClusterObjects, name: str) -> bool:
    stateful_set = objects.get("StatefulSet", name)
    return stateful_set is not None and stateful_set["spec"].get("replicas") == 0
