"""Admission of the annotations that restart a node, drain brokers and delete stray folders.

Only changed values are judged.
Ids are compared with the status of the stored object. A new object has none, and its annotations may be from a backup.
The rules run before the CRD's validation, so the new spec may be malformed.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, cast

from sluice.api.body import Body, spec_of
from sluice.api.cluster import MESSAGING_CLUSTER
from sluice.api.cluster_status import MessagingClusterStatus, NodeStatus
from sluice.api.node_requests import DRAIN_ANNOTATION, parse_drain
from sluice.api.node_restart import RESTART_ANNOTATION, NodeRestartState, parse_restart
from sluice.api.objects import known_status
from sluice.api.stray_deletion import DELETE_STRAY_ANNOTATION, parse_stray_deletion
from sluice.plan.admission_verdict import AdmissionVerdict
from sluice.plan.replicas.drains import list_annotated_brokers
from sluice.plan.text import join_some

_MOST_IDS: Final = 20
_ANNOTATIONS: Final = (RESTART_ANNOTATION, DRAIN_ANNOTATION, DELETE_STRAY_ANNOTATION)


def review_node_requests(body: Body, old: Body | None) -> AdmissionVerdict:
    """Reject a malformed request, a request for an unknown node, and a restart that would replace a waiting one."""
    annotations = body.get("metadata", {}).get("annotations") or {}
    old_annotations = (old or {}).get("metadata", {}).get("annotations") or {}
    changed = [
        name for name in _ANNOTATIONS if annotations.get(name) and annotations[name] != old_annotations.get(name)
    ]
    if not changed:
        return AdmissionVerdict([], [])
    if spec_of(body).get("external") is not None:
        why = "can't be set on an external cluster, because Sluice doesn't run its nodes"
        return AdmissionVerdict([f"the annotation {name} {why}" for name in changed], [])
    status = cast("MessagingClusterStatus", known_status(MESSAGING_CLUSTER, old or {}))
    verdict = AdmissionVerdict([], [])
    if RESTART_ANNOTATION in changed:
        verdict = _review_restart(annotations[RESTART_ANNOTATION], old_annotations.get(RESTART_ANNOTATION), status)
    if DRAIN_ANNOTATION in changed:
        try:
            added = parse_drain(annotations[DRAIN_ANNOTATION]) - list_annotated_brokers(old_annotations)
        except ValueError as error:
            verdict.refusals.append(str(error))
        else:
            verdict.refusals.extend(_list_drain_refusals(added, status.nodes, _list_pools(old)))
    if DELETE_STRAY_ANNOTATION in changed:
        # The broker may have been removed since the request got into Git, so only the operator checks the id.
        try:
            parse_stray_deletion(annotations[DELETE_STRAY_ANNOTATION])
        except ValueError as error:
            verdict.refusals.append(str(error))
    return verdict


def is_restart_pending(value: str | None, status: MessagingClusterStatus) -> bool:
    """Whether a restart is requested and hasn't started. ``value``: of the annotation."""
    record = status.restart
    return bool(value and (record is None or not record.has_handled(value) or record.state is NodeRestartState.WAITING))


def _review_restart(value: str, before: str | None, status: MessagingClusterStatus) -> AdmissionVerdict:
    """Judge a change of the restart annotation from ``before`` to ``value``.

    The change is rejected if it is malformed, refers to an unknown node, or would replace a request that is still
    waiting. A value that Sluice has already handled only gets a warning.
    """
    try:
        node = parse_restart(value).node
    except ValueError as error:
        return AdmissionVerdict([str(error)], [])
    if not status.nodes:
        return AdmissionVerdict([], [])
    record = status.restart
    is_value_handled = record is not None and record.has_handled(value)
    # A repeated value leaves a request alone that the status has recorded, so a GitOps tool may put its own value back.
    is_before_handled = record is not None and record.has_handled(before or "")
    if is_restart_pending(before, status) and not (is_value_handled and is_before_handled):
        refusal = (
            f"the restart that the annotation {RESTART_ANNOTATION} already requests hasn't started yet. Wait for that "
            "restart, or withdraw it by removing the annotation"
        )
        return AdmissionVerdict([refusal], [])
    if is_value_handled:
        warning = (
            f"Sluice has already handled this value of the annotation {RESTART_ANNOTATION}, so it doesn't restart the "
            "node again. To request another restart, change the word after the id"
        )
        return AdmissionVerdict([], [warning])
    if all(known.id != node for known in status.nodes):
        return AdmissionVerdict([_explain_unknown(RESTART_ANNOTATION, node, status.nodes)], [])
    return AdmissionVerdict([], [])


def _list_drain_refusals(
    added: frozenset[int], nodes: Sequence[NodeStatus], pools: Sequence[Mapping[str, Any]]
) -> Iterator[str]:
    """Refusals for the ids that were ``added`` to the drain annotation, if they are unknown or aren't brokers."""
    if not nodes:
        return
    by_id = {node.id: node for node in nodes}
    controller_pools = {pool.get("name") for pool in pools if "broker" not in pool.get("roles", ("broker",))}
    # Git may still list a broker that was drained and then removed, after a command has taken its id out.
    removed = {id_ for pool in pools for id_ in pool.get("removedIds") or ()}
    for id_ in sorted(added - removed):
        if id_ not in by_id:
            yield _explain_unknown(DRAIN_ANNOTATION, id_, nodes)
        elif by_id[id_].pool in controller_pools:
            yield (
                f"the annotation {DRAIN_ANNOTATION} lists {id_}, but {by_id[id_].name} is only a controller, so it has "
                "no replicas to move"
            )


def _list_pools(old: Body | None) -> Sequence[Mapping[str, Any]]:
    return spec_of(old or {}).get("nodePools") or ()


def _explain_unknown(annotation: str, id_: int, nodes: Sequence[NodeStatus]) -> str:
    ids = join_some([str(node.id) for node in nodes], _MOST_IDS)
    return f"the annotation {annotation} refers to node {id_}, which the cluster doesn't have. Its node ids are {ids}"
