"""Users' requests for single nodes: recording them in the status, the requested restart, and the audit entries."""

import asyncio
import logging
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, cast

from sluice.api.body import annotations_of, labels_of
from sluice.api.cluster import MESSAGING_CLUSTER, MessagingClusterStatus
from sluice.api.node_audit import NodeAudit, NodeAuditEntry
from sluice.api.node_requests import DRAIN_ANNOTATION, DrainState, parse_drain
from sluice.api.node_restart import RESTART_ANNOTATION, NodeRestartState, RequestedRestart
from sluice.api.objects import Cluster, known_status
from sluice.api.reasons import Reason
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.pod_templates import explain_missing_needs
from sluice.engine.cluster.status import KAFKA_AGAIN
from sluice.engine.cluster.step_values import KafkaView, NodeDecision, ObservedCluster
from sluice.engine.cluster.upgrade.decision import list_restart_vetoes
from sluice.engine.cluster.upgrade.restarts import is_restart_requested
from sluice.engine.runtime import conditions
from sluice.engine.runtime.reconciler import Context
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.kafka.errors import KafkaError
from sluice.manifests import labels, names
from sluice.plan.cluster.failover.sick_leader_stops import find_kept_stop
from sluice.plan.cluster.node_requests.audit import build_restart_entry, list_drain_entries
from sluice.plan.cluster.node_requests.restart import NodePod, describe_request, read_request, track_pod, track_return
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth
from sluice.plan.cluster.restarts.restart_gate import RestartNode, RestartWait, plan_requested_restart
from sluice.plan.cluster.upgrade.steps import AdvanceNode, DeferRestarts, RecordUpgrade
from sluice.plan.text import format_count

_LOG = logging.getLogger(__name__)

_AUDIT_SECONDS: Final = 5.0
_MOST_UNWRITTEN: Final = 100
_OLD_CRDS: Final = (
    f"the annotation {RESTART_ANNOTATION} has no effect, because the CRDs are older than the operator: upgrade the CRDs"
)


@dataclass(frozen=True)
class NodeRequestsView:
    """``status.restart`` and ``status.nodeAudit``, and sentences for the message of the Ready condition.

    ``again``: seconds until the next reconciliation, where only Kafka shows the progress.
    """

    restart: RequestedRestart | None = None
    audit: NodeAudit = field(default_factory=NodeAudit)
    notes: Sequence[str] = ()
    again: float = math.inf

    def store_in(self, cluster: Cluster) -> Cluster:
        """The cluster with these records in its status."""
        audit = None if self.audit == NodeAudit() else self.audit
        return replace(cluster, status=cluster.status.model_copy(update={"restart": self.restart, "node_audit": audit}))


async def record_node_requests(context: Context, cluster: Cluster, objects: ClusterObjects) -> Cluster:
    """Store new and withdrawn requests for a restart or a drain in the status, before any step acts on them.

    Returns the cluster with the records that the API server has actually stored.
    """
    # A cluster from a backup or from Git has the annotations but no status, so its requests are treated as past ones.
    is_past = not cluster.status.nodes
    pods = _read_pods(objects)
    now = context.clock()
    # The pod comes first: an operator may have deleted it and died, and then it is too late to withdraw the request.
    view = _track_pod(context, _read_status(cluster.status), pods)
    before = view.restart
    view = replace(view, restart=read_request(before, cluster.annotations, pods, now, is_past=is_past))
    view = _track_drains(context, cluster, objects, _track_pod(context, view, pods))
    changed = view.store_in(cluster)
    if changed.status == cluster.status:
        return cluster
    patch = conditions.merge_patch(cluster.status.manifest(), changed.status.manifest())
    await conditions.write_fields(context, cluster, patch)
    # Only a stored request counts. An older CRD drops it, and each reconciliation would then restart the node again.
    stored = cast("MessagingClusterStatus", known_status(MESSAGING_CLUSTER, context.index.get(cluster.key) or {}))
    if not is_past:
        _publish_events(context, cluster, before, stored.restart)
    return _read_status(stored).store_in(cluster)


def decide_requested_restart(
    context: Context, objects: ClusterObjects, observed: ObservedCluster, kafka: KafkaView, decided: NodeDecision
) -> NodeDecision:
    """Return the decision to restart the node that a user has requested, or else the upgrade's decision, ``decided``.

    A rolling restart goes first, and the request also waits until it is safe to take the node down. The reason for a
    wait is returned in ``request_waits``.
    """
    record = objects.cluster.status.restart
    if record is None or record.node is None or record.state is not NodeRestartState.WAITING:
        return decided
    # Kafka may have taken long to answer, and the command that withdraws a request relies on this second look.
    if not annotations_of(context.index.get(objects.cluster.key)).get(RESTART_ANNOTATION):
        return replace(decided, request_waits="the request is being withdrawn")
    return decide_single_restart(context, objects, observed, kafka, decided, record.node, describe_request(record))


def decide_single_restart(
    context: Context,
    objects: ClusterObjects,
    observed: ObservedCluster,
    kafka: KafkaView,
    decided: NodeDecision,
    node_id: int,
    why: str,
) -> NodeDecision:
    """Return the decision to restart a node without changing it, or ``decided`` with the reason to wait."""
    if decided.restarts or isinstance(decided.step, RecordUpgrade):
        return replace(decided, request_waits="a rolling restart is in progress")
    node = next(node for node in observed.view.nodes if node.id == node_id)
    # The next pod is made from the template that the StatefulSet has, whichever other one the node is waiting for.
    node = replace(node, lacks=explain_missing_needs(objects.get("StatefulSet", node.name), objects.absent))
    vetoes = list_restart_vetoes(observed, kafka, decided.cold)
    recovery = objects.recoveries.get(node.name)
    if recovery is not None and recovery.is_worth_waiting_for(context.clock()):
        vetoes[node.id] = f"Sluice is checking whether {node.name} is recovering its logs"
    if kafka.may_answer and node.health is NodeHealth.READY:
        vetoes[node.id] = "Kafka has only just stopped responding"
    step = plan_requested_restart(node, why, observed.view.nodes, kafka.state, vetoes)
    if isinstance(step, RestartWait):
        return replace(decided, request_waits="; ".join(step.why))
    return replace(decided, step=step, is_requested=True)


async def delete_requested_pod(objects: ClusterObjects, name: str) -> None:
    """Delete the pod of the node with this name, if it is the pod that a requested restart is bound to."""
    pod = objects.get("Pod", names.pod(name))
    if pod is not None and is_restart_requested(objects, pod):
        await objects.delete(pod)


async def report_node_requests(
    context: Context, objects: ClusterObjects, kafka: KafkaView, decided: NodeDecision
) -> NodeRequestsView:
    """Return the records of users' requests for the status, after this reconciliation has carried out ``decided``.

    This updates the progress of a requested restart, and writes the pending audit entries if Kafka is available.
    """
    cluster = objects.cluster
    pods = _read_pods(objects)
    view = _read_status(cluster.status)
    record = view.restart
    if record is None:
        view = replace(view, notes=[_OLD_CRDS] if cluster.annotations.get(RESTART_ANNOTATION) else [])
    elif record.state is NodeRestartState.WAITING:
        record = record.model_copy(update=_describe_step(record, decided))
        view = _track_pod(context, replace(view, restart=record), pods)
        if view.restart == record and record.node is not None:
            view = replace(view, notes=[f"the restart of {pods[record.node].name} is waiting: {record.message}"])
    elif not decided.restarts:
        view = replace(view, restart=track_return(record, decided.view.nodes, kafka.state))

    # The broker that has just been told to stop may lead the audit topic.
    if view.audit.unwritten and kafka.answers and not decided.restarts:
        view = await _write_audit(context, cluster, kafka, view)

    state = view.restart.state if view.restart else None
    ready = {node.id for node in decided.view.nodes if node.health is NodeHealth.READY}
    is_back = record is not None and record.node in ready
    if state is NodeRestartState.WAITING or (state is NodeRestartState.RESTARTING and is_back):
        return replace(view, again=KAFKA_AGAIN)
    return view


def _read_status(status: MessagingClusterStatus) -> NodeRequestsView:
    return NodeRequestsView(status.restart, status.node_audit or NodeAudit())


def _read_pods(objects: ClusterObjects) -> dict[int, NodePod]:
    """The nodes that are meant to run, and the sick leader that Sluice keeps stopped, which a request starts."""
    pods = {}
    kept = find_kept_stop(objects.cluster.status.sick_leader_stops)
    for body in objects.all("StatefulSet"):
        name = body["metadata"]["name"]
        node = labels_of(body).get(labels.NODE_ID)
        if kept is not None and node == str(kept.broker) and body["spec"].get("replicas") == 0:
            pods[kept.broker] = NodePod(name, None)
        elif node and body["spec"].get("replicas") != 0:
            meta = (objects.get("Pod", names.pod(name)) or {}).get("metadata", {})
            pods[int(node)] = NodePod(name, None if "deletionTimestamp" in meta else meta.get("uid"))
    return pods


def _track_pod(context: Context, view: NodeRequestsView, pods: Mapping[int, NodePod]) -> NodeRequestsView:
    """Note whether the pod of a waiting request has gone. The audit entry is stored in the same write as that state."""
    before = view.restart
    if before is None:
        return view
    record = track_pod(before, pods)
    entries = []
    if (
        before.state is NodeRestartState.WAITING
        and record.state is NodeRestartState.RESTARTING
        and record.node is not None
    ):
        entries.append(build_restart_entry(record, pods[record.node].name, context.clock()))
    return replace(view, restart=record, audit=_add_entries(view.audit, entries))


def _track_drains(
    context: Context, cluster: Cluster, objects: ClusterObjects, view: NodeRequestsView
) -> NodeRequestsView:
    """Return ``view`` with audit entries for the changes in the drain annotation since the last reconciliation.

    Only the newest `_MOST_UNWRITTEN` unwritten entries are kept. Older ones are reported as missing from the audit log.
    """
    try:
        drained = sorted(parse_drain(cluster.annotations.get(DRAIN_ANNOTATION)))
    except ValueError:
        return view  # the drains remain as they were, and the cluster's conditions report the value
    # The names, by id, of the brokers whose drain requests aren't ignored.
    brokers = {
        node.id: node.name
        for node in cluster.status.nodes
        if node.drain is None or node.drain.state is not DrainState.IGNORED
        if labels.BROKER in (objects.get("StatefulSet", node.name) or {}).get("metadata", {}).get("labels", {})
    }
    entries = list_drain_entries(
        view.audit.drained, drained, brokers, cluster.annotations, cluster.resource_version, context.clock()
    )
    audit = _add_entries(view.audit, entries)
    for lost in audit.unwritten[:-_MOST_UNWRITTEN]:
        context.audit.report_missing(cluster, lost.message)
    kept = audit.unwritten[-_MOST_UNWRITTEN:]
    return replace(view, audit=NodeAudit(drained=drained, unwritten=kept))


def _add_entries(audit: NodeAudit, entries: Sequence[NodeAuditEntry]) -> NodeAudit:
    return audit.model_copy(update={"unwritten": [*audit.unwritten, *entries]})


def _describe_step(record: RequestedRestart, decided: NodeDecision) -> dict[str, object]:
    """The fields of a waiting request's record that follow from the decision."""
    match decided.step:
        case RestartNode(node=node, notes=notes) | AdvanceNode(node=node, notes=notes) if node.id == record.node:
            return {"message": decided.request_waits, "warnings": list(notes)}
        case RestartWait(why=why) if decided.is_requested:
            return {"message": "; ".join(why)}
        case DeferRestarts(why=refusal) if decided.is_requested:
            return {"message": refusal}
    return {"message": decided.request_waits}


def _publish_events(
    context: Context, cluster: Cluster, before: RequestedRestart | None, after: RequestedRestart | None
) -> None:
    """Publish Events for requests that end without a restart."""
    if after is None:
        return
    is_new = before is None or before.request != after.request
    was_waiting = before is not None and before.state is NodeRestartState.WAITING
    if before is not None and was_waiting and is_new:  # admission rejects this, but may not have been called
        message = f"the restart of node {before.node} was withdrawn, because another request has replaced it"
        context.events.publish(cluster, "Warning", Reason.ROLLING, message)
    elif was_waiting and after.state is NodeRestartState.WITHDRAWN:
        context.events.publish(cluster, "Normal", Reason.ROLLING, f"the restart of node {after.node} was withdrawn")
    if is_new and after.state is NodeRestartState.IGNORED:
        context.events.publish(cluster, "Warning", Reason.INVALID_SPEC, f"no node is restarted: {after.message}")


async def _write_audit(
    context: Context, cluster: Cluster, kafka: KafkaView, view: NodeRequestsView
) -> NodeRequestsView:
    """Write the pending audit entries, and return ``view`` without them. After a failure, it keeps them."""
    if kafka.snapshot is None:
        return view
    entries = []
    for request in view.audit.unwritten:
        detail: dict[str, object] = {"node": request.node, "message": request.message}
        if request.by:
            detail["by"] = request.by
        entries.append(AuditEntry(fact=AuditFact(request.fact), detail=detail, distinct=request.key, at=request.at))
    try:
        async with asyncio.timeout(_AUDIT_SECONDS):
            await context.audit.write(cluster, cluster, kafka.snapshot.admin, entries)
    except (KafkaError, TimeoutError) as error:
        _LOG.warning("%s: can't write requests for nodes to the audit log, will try again: %r", cluster.key, error)
        note = (
            f"{format_count(len(entries), 'request', 'are')} not recorded in the audit log yet, because Sluice can't "
            "write to the log (see status.nodeAudit)"
        )
        return replace(view, notes=[*view.notes, note])
    return replace(view, audit=NodeAudit(drained=view.audit.drained))
