"""The doctor's findings about requests for single nodes, which are easy to forget because the cluster remains ready."""

from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import cast

from sluice.api.body import Body
from sluice.api.cluster import MESSAGING_CLUSTER
from sluice.api.cluster_status import MessagingClusterStatus, NodeStatus
from sluice.api.node_requests import DrainState
from sluice.api.node_restart import NodeRestartState, RequestedRestart
from sluice.api.objects import Key, key_of, known_status
from sluice.plan.cluster.node_requests.audit import read_drain_requesters
from sluice.plan.doctor.finding import DoctorFinding, Severity, parse_time
from sluice.plan.doctor.object_advice import LONG
from sluice.plan.replicas.drains import list_annotated_brokers


def diagnose_node_requests(cluster: Body, now: datetime) -> Iterator[DoctorFinding]:
    """Findings for drained brokers that are still in the spec, and for a requested restart that is waiting."""
    key = key_of(cluster)
    annotations = cluster["metadata"].get("annotations") or {}
    status = cast("MessagingClusterStatus", known_status(MESSAGING_CLUSTER, cluster))
    listed = list_annotated_brokers(annotations)
    requesters = read_drain_requesters(annotations)
    restart = status.restart
    for node in status.nodes:
        if node.id in listed and node.drain is not None and node.drain.state is DrainState.DRAINED:
            yield _diagnose_drained_broker(key, node, requesters)
        if restart is not None and restart.node == node.id and restart.state is NodeRestartState.WAITING:
            yield _diagnose_waiting_restart(key, node, restart, now)


def _diagnose_drained_broker(key: Key, node: NodeStatus, requesters: Mapping[int, str]) -> DoctorFinding:
    by = f" at the request of {requesters[node.id]}" if node.id in requesters else ""
    what = f"{node.name} was drained{by}, and stores no replicas until you undrain or remove it"
    blocks = "nothing, but the other brokers do its work"
    command = f"kubectl sluice node undrain {key.name} {node.id} -n {key.namespace}"
    # Unlike a pause, a drain suspends nothing that keeps the cluster working, so it mustn't fail a script.
    return DoctorFinding(
        severity=Severity.NOTE, about=key, reason="BrokerDrained", what=what, blocks=blocks, next=command
    )


def _diagnose_waiting_restart(key: Key, node: NodeStatus, restart: RequestedRestart, now: datetime) -> DoctorFinding:
    since = parse_time(restart.requested_at)
    severity = Severity.WARNING if since is not None and now - since >= LONG else Severity.NOTE
    what = f"the requested restart of {node.name} is waiting"
    if restart.message:
        what += f": {restart.message}"
    blocks = "requests to restart other nodes. This node restarts as soon as that is safe, at any time of day"
    command = f"kubectl sluice node restart {key.name} {node.id} -n {key.namespace} --cancel"
    return DoctorFinding(
        severity=severity, about=key, reason="RestartWaiting", what=what, blocks=blocks, next=command, since=since
    )
