"""The course of a requested restart, from the annotation to the node's return.

A request is bound to the pod that the node has when the operator first sees the request, and that is stored before
anything else happens. From then on, the request means "this pod has to go". So the operator may die at any point,
and if a rolling restart or an eviction replaces the pod first, the node isn't restarted a second time.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final

from sluice.api.node_restart import (
    LONGEST_REQUEST,
    REMEMBERED_REQUESTS,
    RESTART_ANNOTATION,
    RESTART_BY,
    NodeRestartState,
    RequestedRestart,
    hash_request,
    parse_restart,
)
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeHealth, NodeState
from sluice.plan.times import format_time

_FROM_THE_PAST: Final = "the annotation was already set when the MessagingCluster was created or restored"


@dataclass(frozen=True)
class NodePod:
    """A node that is meant to run. ``uid``: of its pod; None if it has none, or the pod is being deleted."""

    name: str
    uid: str | None


def track_pod(record: RequestedRestart, pods: Mapping[int, NodePod]) -> RequestedRestart:
    """Update the record of a requested restart from the nodes' present pods, which are given by node id.

    The restart has started once the pod that the node had at the time of the request is gone, whoever deleted it.
    """
    node = None if record.node is None else pods.get(record.node)
    if record.state is NodeRestartState.RESTARTING and node is None:
        return _update(record, state=NodeRestartState.IGNORED, message="the node was stopped before it was ready again")
    if record.state is not NodeRestartState.WAITING:
        return record
    if node is None:
        return _update(record, state=NodeRestartState.IGNORED, message=f"the cluster has no running node {record.node}")
    if node.uid is None or node.uid != record.pod_uid:
        return _update(record, state=NodeRestartState.RESTARTING, message=None)
    return record


def read_request(
    before: RequestedRestart | None,
    annotations: Mapping[str, str],
    pods: Mapping[int, NodePod],
    now: datetime,
    *,
    is_past: bool = False,
) -> RequestedRestart | None:
    """Update the status record of the requested restart from the restart annotation.

    A new value starts a new record, which remembers the node's present pod. Removing the annotation withdraws a waiting
    request. The record's ``handled`` list has hashes of recent values, so that each value restarts a node only once.

    ``is_past`` means that the annotation came with the object, as from a backup, and is ignored.
    """
    value = annotations.get(RESTART_ANNOTATION)
    if not value:
        is_waiting = before is not None and before.state is NodeRestartState.WAITING
        return _update(before, state=NodeRestartState.WITHDRAWN, message=None) if before and is_waiting else before
    digest = hash_request(value)
    # A value that a GitOps tool sets again after each command moves to the end, and so is never forgotten.
    handled = [digest]
    if before is not None:
        handled = [other for other in before.handled if other != digest] + handled
    if before is not None and before.has_handled(value):
        return _update(before, handled=handled)
    record = RequestedRestart(
        request=value[:LONGEST_REQUEST],
        requested_at=format_time(now),
        state=NodeRestartState.IGNORED,
        handled=handled[-REMEMBERED_REQUESTS:],
    )
    try:
        node = parse_restart(value).node
    except ValueError as error:
        return _update(record, message=str(error))
    if is_past:
        return _update(record, node=node, message=_FROM_THE_PAST)
    uid = pods[node].uid if node in pods else None
    return _update(
        record, node=node, by=annotations.get(RESTART_BY) or None, state=NodeRestartState.WAITING, pod_uid=uid
    )


def track_return(record: RequestedRestart, nodes: Sequence[NodeState], kafka: KafkaState | None) -> RequestedRestart:
    """The record of a node whose pod has been deleted: restarted if the node is back, and otherwise with the reason."""
    node = next((node for node in nodes if node.id == record.node), None)
    if record.state is not NodeRestartState.RESTARTING or node is None:
        return record
    if (why := _explain_absence(node, kafka)) is not None:
        return _update(record, message=why)
    return _update(record, state=NodeRestartState.RESTARTED, message=None)


def describe_request(record: RequestedRestart) -> str:
    """The cause of a restart, for Events and conditions: ``requested by ann (it leaks file handles)``."""
    reason = parse_restart(record.request).reason
    return f"requested by {record.by or f'the annotation {RESTART_ANNOTATION}'}" + (f" ({reason})" if reason else "")


def warn_of_external_restart(annotations: Mapping[str, str]) -> list[str]:
    """A warning if an external cluster has the restart annotation."""
    if not annotations.get(RESTART_ANNOTATION):
        return []
    return [f"the annotation {RESTART_ANNOTATION} has no effect, because Sluice doesn't run this cluster's nodes"]


def _explain_absence(node: NodeState, kafka: KafkaState | None) -> str | None:
    """The reason that a node isn't fully back in service yet, or None if it is ready and has caught up."""
    if node.health is not NodeHealth.READY:
        return f"{node.name} isn't ready: {node.trouble or node.health.value}"
    if kafka is None:
        return f"{node.name} is ready, but Kafka isn't responding"
    if node.broker and node.id not in kafka.brokers:
        return f"{node.name} isn't registered with the controllers yet"
    # A replica of a partition without a leader has nothing to catch up with.
    lags = any(
        node.id in partition.staying - partition.adding - partition.isr and partition.isr & kafka.brokers
        for partition in kafka.partitions
    )
    is_voter = any(voter.id == node.id for voter in kafka.quorum.voters)
    if lags or (is_voter and node.id not in kafka.quorum.caught_up):
        return f"{node.name} is catching up with the other nodes"
    return None


def _update(record: RequestedRestart, **fields: Any) -> RequestedRestart:
    return record.model_copy(update=fields)
