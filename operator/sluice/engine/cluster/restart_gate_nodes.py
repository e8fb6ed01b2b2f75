"""Every node that the restart gate and the PodDisruptionBudget have to know, whether or not the spec still has it."""

from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.body import MutableBody, labels_of, status_of
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.pod_templates import explain_missing_needs
from sluice.engine.cluster.step_values import NodesView
from sluice.engine.cluster.upgrade.restarts import why_stale
from sluice.manifests import labels, names
from sluice.plan.cluster.nodes.kafka_container_status import kafka_status, serving_since
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeHealth, NodeState, find_unused_nodes
from sluice.plan.cluster.nodes.termination_message import read_full_disk, termination_message
from sluice.plan.cluster.pods.pod_health import pod_health, unready_since

_RETURN_TIME: Final = timedelta(minutes=5)
"""Time in which a node that has no logs to recover is expected back, even if it needs a new machine."""
_HUNG: Final = (
    "its pod is ready, but Kafka has fenced it for more than five minutes. Check its log, its disk and its Kubernetes "
    "node, and then restart it or drain that Kubernetes node"
)
_NO_STATEFUL_SET: Final = "its StatefulSet is missing or is being deleted, so Kubernetes wouldn't create another pod"


def add_leftover_nodes(objects: ClusterObjects, view: NodesView, now: datetime) -> NodesView:
    """Add the nodes that exist beside the view's members, and note which nodes are stopping, overdue or hung."""
    known = {member.node.id for member in view.members}
    leftover = []
    for body in objects.all("StatefulSet"):
        node_id = labels_of(body).get(labels.NODE_ID)
        if node_id and int(node_id) not in known:
            leftover.append(_observe_leftover(objects, body, now))
    return replace(
        view,
        members=[replace(member, node=_add_pod_facts(objects, member.node, now)) for member in view.members],
        leftover=[_add_pod_facts(objects, node, now) for node in leftover],
        stopped=frozenset(node.id for node in leftover if _is_scaled_down(objects, node.name)),
    )


def mark_idle_nodes(
    objects: ClusterObjects, view: NodesView, kafka: KafkaState | None, away: Mapping[int, str], now: datetime
) -> NodesView:
    """Mark the nodes that nothing has to wait for: they have been away for a while, and Kafka does without them.

    ``away``: since when brokers haven't served. Unlike a pod's times, it isn't reset when the pod is created again.
    """
    view = _confirm_hung(view, kafka)
    absent = {broker for broker, since in away.items() if now - datetime.fromisoformat(since) >= _RETURN_TIME}
    absent |= {node.id for node in view.nodes if node.overdue or _is_scaled_down(objects, node.name)}
    absent -= {node.id for node in view.nodes if node.recovering}
    if kafka is None:
        return view
    idle = find_unused_nodes(absent, kafka)
    if not idle:
        return view

    members = [
        replace(member, node=_as_idle(objects, member.node, view)) if member.node.id in idle else member
        for member in view.members
    ]
    leftover = [replace(node, idle=node.id in idle) for node in view.leftover]
    return replace(view, members=members, leftover=leftover)


def _confirm_hung(view: NodesView, kafka: KafkaState | None) -> NodesView:
    """Keep the mark of a hung broker, which comes from the status, only if Kafka still fences the broker."""

    def confirm(node: NodeState) -> NodeState:
        if not node.hung:
            return node
        if kafka is None or node.id in kafka.brokers:
            return replace(node, hung=False)
        return replace(node, trouble=node.trouble or _HUNG)

    members = [replace(member, node=confirm(member.node)) for member in view.members]
    return replace(view, members=members, leftover=[confirm(node) for node in view.leftover])


def _as_idle(objects: ClusterObjects, node: NodeState, view: NodesView) -> NodeState:
    pod = objects.get("Pod", names.pod(node.name))
    stateful_set = objects.get("StatefulSet", node.name)
    if pod is None or stateful_set is None or "deletionTimestamp" not in pod["metadata"]:
        return replace(node, idle=True)
    # On a dead machine, a pod is stopping for ever. Its restart is done once the next pod's template is written.
    return replace(node, idle=True, why_stale=why_stale(stateful_set["spec"]["template"], view.bodies.get(node.id)))


def _observe_leftover(objects: ClusterObjects, stateful_set: MutableBody, now: datetime) -> NodeState:
    """Describe a node that has left the spec but still exists, from its StatefulSet, pod and volume."""
    name = stateful_set["metadata"]["name"]
    marks = stateful_set["metadata"]["labels"]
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
        disk_fails=health is NodeHealth.STUCK and termination_message(kafka_status(pod)).disk is not None,
        full_disk=read_full_disk(pod) if health is NodeHealth.STUCK else None,
        leaving=True,
        recovering=(recovery := objects.recoveries.get(name)) is not None and recovery.recovering,
        volume_deleting=claim is not None and "deletionTimestamp" in claim["metadata"],
    )


def _add_pod_facts(objects: ClusterObjects, node: NodeState, now: datetime) -> NodeState:
    """Return ``node`` with the facts from its pod and StatefulSet that restarts and evictions depend on.

    ``present_lacks`` explains why a new pod couldn't start. ``stopping`` means that the pod is missing, pending or
    being deleted. ``overdue`` means that the node isn't expected back soon, and ``hung`` that its pod has been ready
    for minutes while the broker hasn't been serving.
    """
    pod = objects.get("Pod", names.pod(node.name))
    stateful_set = objects.get("StatefulSet", node.name)
    node = replace(node, present_lacks=explain_missing_needs(stateful_set, objects.absent))
    if pod is None or _is_scaled_down(objects, node.name):
        # The status has no time since which a controller is away. So a leaving node whose pod was rejected is overdue
        # immediately, and so is a node that Sluice can't create.
        is_unawaited = node.leaving or stateful_set is None
        return replace(node, stopping=True, overdue=is_unawaited and node.name in objects.delays)
    if stateful_set is None or "deletionTimestamp" in stateful_set["metadata"]:
        node = replace(node, present_lacks=_NO_STATEFUL_SET)
    since = unready_since(pod)
    recovery = objects.recoveries.get(node.name)
    # An operator that has just started may not have seen the broker's metrics yet.
    may_recover = recovery is not None and not recovery.recovering and recovery.is_worth_waiting_for(now)
    return replace(
        node,
        stopping="deletionTimestamp" in pod["metadata"] or status_of(pod).get("phase") == "Pending",
        overdue=since is not None and now - since >= _RETURN_TIME and not may_recover,
        hung=_is_hung(objects, node, pod, now),
    )


def _is_hung(objects: ClusterObjects, node: NodeState, pod: MutableBody, now: datetime) -> bool:
    """Whether a broker has been away for minutes, according to the status, while its pod was ready."""
    away = next((known.away_since for known in objects.cluster.status.nodes if known.id == node.id), None)
    ready = serving_since(pod)
    if away is None or ready is None or node.health is not NodeHealth.READY:
        return False
    return now - max(ready, datetime.fromisoformat(away)) >= _RETURN_TIME


def _is_scaled_down(objects: ClusterObjects, name: str) -> bool:
    stateful_set = objects.get("StatefulSet", name)
    return stateful_set is not None and stateful_set["spec"].get("replicas") == 0
