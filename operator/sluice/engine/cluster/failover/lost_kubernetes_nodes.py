"""Recovers Kafka nodes whose Kubernetes node is lost.

Their pods are deleted, and their volumes are replaced if other brokers contain the data.

No pod is forced off a machine that might still run it. A volume is replaced by deleting its claim once its node has no
machine any more; the rest is the same as if a user had deleted the claim.
"""

import logging
from collections.abc import Sequence
from datetime import datetime
from typing import NamedTuple

from sluice.api.failover import Failover, LostVolume
from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.step_values import DesiredNodes, KafkaView, NodesView, ObservedCluster
from sluice.engine.cluster.upgrade.restarts import read_kafka_state
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from sluice.manifests.node import Node
from sluice.plan.cluster.failover import lost_kubernetes_nodes
from sluice.plan.cluster.failover.lost_kubernetes_nodes import (
    KeepLostVolume,
    ReplaceVolume,
    StrandedNode,
    plan_lost_volume,
)
from sluice.plan.cluster.nodes.desired_kafka_nodes import LeftoverNode
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeHealth
from sluice.plan.cluster.pods.pod_health import explain_unschedulable, pod_health
from sluice.plan.problem import Problem

_LOG = logging.getLogger(__name__)


async def recover_lost_nodes(
    context: Context, cluster: Cluster, objects: ClusterObjects, observed: ObservedCluster, kafka: KafkaView
) -> list[Problem]:
    """Delete pods and replace volumes on lost machines where that is safe; return problems for the status."""
    now = context.clock()
    policy = (cluster.spec.failover or Failover()).lost_volume
    unready, starting, unschedulable = _find_unready_nodes(objects, observed.desired, now)
    try:
        on_silent_machines = await _force_delete_pods(context, objects, unready, now)
        lost = await _find_lost_volumes(objects, observed.view, unschedulable)
    except ForbiddenError as error:
        if not unschedulable or policy is not LostVolume.REPLACE:
            return []
        message = (
            f"can't check whether the volume of {unschedulable[0].name} is lost, because the operator doesn't have "
            f"permission to get and list nodes, and to get persistentvolumes ({error})"
        )
        return [Problem(Reason.MACHINE_LOST, message, waiting=True)]

    may_ask = policy is LostVolume.REPLACE and kafka.answers and kafka.identity.bootstrapped
    state = await _ask(context, cluster) if lost and may_ask else None
    # Nodes that are about to come back. A node whose volume is replaced below becomes one of them.
    returning = [node.name for node in starting if node.id not in on_silent_machines]
    problems = []
    for stranded in lost:
        verdict = plan_lost_volume(stranded, policy, returning, state)
        context.events.publish(cluster, "Warning", Reason.MACHINE_LOST, verdict.why)
        claim = objects.get("PersistentVolumeClaim", stranded.claim)
        if isinstance(verdict, ReplaceVolume) and claim is not None:
            with objects.attempt(stranded.node.name):
                await objects.delete(claim)
                returning.append(stranded.node.name)
        problems.append(Problem(Reason.MACHINE_LOST, verdict.why, waiting=not isinstance(verdict, KeepLostVolume)))
    return problems


class _UnreadyNodes(NamedTuple):
    """The nodes whose pod isn't ready. Some of them are starting, and some are needed but can't be scheduled."""

    all: list[Node | LeftoverNode]
    starting: list[Node | LeftoverNode]
    unschedulable: list[Node]


def _find_unready_nodes(objects: ClusterObjects, desired: DesiredNodes, now: datetime) -> _UnreadyNodes:
    # A removed node whose pod is stuck on a lost machine would keep its replicas, or delay its own removal.
    leftover = [node for node in desired.leftover if objects.get("Pod", node.pod) is not None]
    nodes: list[Node | LeftoverNode] = [*desired.nodes, *leftover]
    pods = {node.id: objects.get("Pod", node.pod) for node in nodes}
    health = {node_id: pod_health(pod, now)[0] for node_id, pod in pods.items()}
    unready = [node for node in nodes if health[node.id] is not NodeHealth.READY]
    starting = [node for node in unready if health[node.id] is NodeHealth.STARTING]
    staying = [node for node in desired.nodes if node in unready and node.id not in desired.leaving]
    unschedulable = [node for node in staying if explain_unschedulable(pods[node.id]) is not None]
    return _UnreadyNodes(unready, starting, unschedulable)


async def _find_lost_volumes(objects: ClusterObjects, view: NodesView, nodes: Sequence[Node]) -> list[StrandedNode]:
    lost = []
    for node in nodes:
        stranded = await _find_lost_volume(objects, view, node)
        if stranded is not None:
            lost.append(stranded)
    return lost


async def _force_delete_pods(
    context: Context, objects: ClusterObjects, nodes: Sequence[Node | LeftoverNode], now: datetime
) -> set[int]:
    """Delete pods that Kubernetes would leave on lost machines; returns the nodes whose machines don't report."""
    silent = set()
    for node in nodes:
        pod = objects.get("Pod", node.pod)
        if pod is None or not (name := pod["spec"].get("nodeName")):
            continue
        machine = await objects.kube.get("v1", "Node", None, name)
        if machine is None or not lost_kubernetes_nodes.is_machine_ready(machine):
            silent.add(node.id)
        how = lost_kubernetes_nodes.plan_pod_removal(pod, machine, now)
        if how is not None:
            with objects.attempt(node.name):
                await objects.delete(pod, force=how is lost_kubernetes_nodes.PodRemoval.FORCE)
                message = f"{node.pod} on {name}: {how.value}"
                context.events.publish(objects.cluster, "Warning", Reason.MACHINE_LOST, message)
    return silent


async def _find_lost_volume(objects: ClusterObjects, view: NodesView, node: Node) -> StrandedNode | None:
    """Describe a Kafka node whose volume is tied to Kubernetes nodes that are lost.

    Returns None if the volume isn't lost, or if its claim is missing, unbound or already being deleted.
    """
    claim = objects.get("PersistentVolumeClaim", node.volume_claim)
    if claim is None or "deletionTimestamp" in claim["metadata"] or not claim["spec"].get("volumeName"):
        return None
    volume = await objects.kube.get("v1", "PersistentVolume", None, claim["spec"]["volumeName"])
    machine_labels = lost_kubernetes_nodes.volume_machine_labels(volume or {})
    machines = []
    for label, value in sorted(machine_labels):
        machines += await objects.kube.list("v1", "Node", None, {label: value})
    where = lost_kubernetes_nodes.describe_lost_machines(machine_labels, machines)
    if where is None:
        return None

    state = next(member.node for member in view.members if member.node.id == node.id)
    has_machine = await _has_fitting_machine(objects.kube, objects.cluster, node)
    strays = sum(entry.folders or 0 for entry in objects.cluster.status.stray_folders if entry.broker == node.id)
    return StrandedNode(
        node=state,
        cluster=objects.cluster.name,
        namespace=node.namespace,
        claim=node.volume_claim,
        where=where,
        place=has_machine,
        stray_folders=strays,
    )


async def _has_fitting_machine(kube: Kube, cluster: Cluster, node: Node) -> bool:
    """Whether a machine fits the node selector and the rack of a node."""
    wanted = dict((node.pool.template or cluster.spec.template).node_selector)
    if node.rack is not None:
        wanted[node.pool.rack_topology_key] = node.rack
    return not wanted or any(
        lost_kubernetes_nodes.takes_pods(host) for host in await kube.list("v1", "Node", None, wanted)
    )


async def _ask(context: Context, cluster: Cluster) -> KafkaState | None:
    """State of Kafka at this moment; None if it doesn't answer."""
    try:
        admin = await context.clusters.admin_of(cluster.key)
        return await read_kafka_state(admin)
    except (KafkaError, ClusterNotReadyError) as error:
        _LOG.info(
            "%s: lost volumes aren't replaced yet, because Sluice can't query Kafka: %s", cluster.key, error.message
        )
        return None
