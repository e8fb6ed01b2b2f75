"""The kopf handlers that record who rotates keys or handles a node, and check the permissions of a User's author."""

import asyncio
from collections.abc import Mapping, MutableMapping, Sequence
from typing import Any

import kopf

from sluice.api.archive import KEYS_REPLACED_BY, REPLACE_KEYS_ANNOTATION
from sluice.api.base import GROUP, VERSION
from sluice.api.body import annotations_of
from sluice.api.certificates import Subject
from sluice.api.keys import ASKED_BY, ROTATE_ANNOTATION
from sluice.api.node_audit import DRAIN_BY
from sluice.api.node_restart import RESTART_ANNOTATION, RESTART_BY
from sluice.api.restarts import MOST_WORKLOADS, NOT_RESTARTED_ANNOTATION, RESOURCES
from sluice.api.standby import CANCEL_SWITCHOVER, SWITCHOVER_CANCELLED_BY
from sluice.api.stray_deletion import DELETE_STRAY_ANNOTATION, DELETE_STRAY_BY
from sluice.handlers.admission import FORBIDDEN, ReviewedAction, enforce_verdict, is_allowed, keep_annotation
from sluice.kube.client import Kube
from sluice.plan.admission.request_annotations import find_secret_to_authorize, review_key_requests
from sluice.plan.cluster.node_requests.admission import review_node_requests
from sluice.plan.cluster.node_requests.audit import record_drain_requesters
from sluice.plan.replicas.rebalance_admission import review_rebalance_request
from sluice.plan.text import join_some
from sluice.plan.user.client_restarts import listed_workloads, requests_revocation, workloads_to_authorize


@kopf.on.mutate(GROUP, VERSION, "users", id="guard-users", operations=["CREATE", "UPDATE"])
async def guard(body: kopf.Body, patch: kopf.Patch, memo: Any, **kwargs: Any) -> None:
    """Admission of a User: check the permissions on Secrets and workloads, and record who rotates or revokes it."""
    await check_password_secret(memo.operator.own, body, kwargs["old"], kwargs["userinfo"])
    kwargs["warnings"] += await check_restarts(memo.operator.own, body, kwargs["old"], kwargs["userinfo"], patch)
    record_key_requesters(body, kwargs["old"], kwargs["userinfo"].get("username", ""), patch)


@kopf.on.mutate(GROUP, VERSION, "messagingclusters", id="guard-messagingclusters", operations=["CREATE", "UPDATE"])
async def guard_cluster(body: kopf.Body, patch: kopf.Patch, **kwargs: Any) -> None:
    """Admission of a MessagingCluster: check its requests, and record who handles single nodes or rotates keys."""
    old = kwargs["old"]
    username = kwargs["userinfo"].get("username", "")
    enforce_verdict(review_node_requests(body, old), kwargs["warnings"], code=FORBIDDEN)
    enforce_verdict(review_rebalance_request(body, old), code=FORBIDDEN)
    records = {subject.annotation: subject.asked_by for subject in Subject} | {RESTART_ANNOTATION: RESTART_BY}
    records[DELETE_STRAY_ANNOTATION] = DELETE_STRAY_BY
    record_key_requesters(body, old, username, patch, records)
    keep_annotation(body, patch, DRAIN_BY, record_drain_requesters(annotations_of(body), annotations_of(old), username))


@kopf.on.mutate(GROUP, VERSION, "archives", id="guard-archives", operations=["CREATE", "UPDATE"])
async def guard_archive(body: kopf.Body, patch: kopf.Patch, **kwargs: Any) -> None:
    """Admission of an Archive: record who rotates its root key in Vault, replaces keys, or cancels a switchover."""
    enforce_verdict(review_key_requests(body, kwargs["old"]), code=FORBIDDEN)
    records = {
        ROTATE_ANNOTATION: ASKED_BY[ROTATE_ANNOTATION],
        REPLACE_KEYS_ANNOTATION: KEYS_REPLACED_BY,
        CANCEL_SWITCHOVER: SWITCHOVER_CANCELLED_BY,
    }
    record_key_requesters(body, kwargs["old"], kwargs["userinfo"].get("username", ""), patch, records)


def record_key_requesters(
    body: Mapping[str, Any],
    old: Mapping[str, Any] | None,
    who: str,
    patch: MutableMapping[str, Any],
    records: Mapping[str, str] = ASKED_BY,
) -> None:
    """Record the user ``who`` for each new rotation or revocation request, and undo edits of these records.

    ``records`` maps each request's annotation to the annotation that names its user.
    """
    now = annotations_of(body)
    before = annotations_of(old)
    for request, record in records.items():
        asks = now.get(request) and now.get(request) != before.get(request)
        keep_annotation(body, patch, record, who if asks else before.get(record))


async def check_password_secret(
    kube: Kube, body: Mapping[str, Any], old: Mapping[str, Any] | None, userinfo: Mapping[str, Any]
) -> None:
    """Raise `kopf.AdmissionError` if a User's author may not read the Secret in its ``passwordSecretRef``."""
    name = find_secret_to_authorize(body, old)
    namespace = body["metadata"]["namespace"]
    if name is not None and not await is_allowed(kube, userinfo, ReviewedAction("get", "", "secrets", namespace, name)):
        raise kopf.AdmissionError(
            f"{userinfo.get('username', '')} may not read Secret {name} in namespace {namespace}. You need that "
            "permission because Sluice copies the password from that Secret into the User's Secret "
            "(spec.passwordSecretRef)",
            code=FORBIDDEN,
        )


async def check_restarts(
    kube: Kube,
    body: Mapping[str, Any],
    old: Mapping[str, Any] | None,
    userinfo: Mapping[str, Any],
    patch: MutableMapping[str, Any],
) -> list[str]:
    """Raise `kopf.AdmissionError` if a User's author may not patch a workload that the change can restart.

    A revocation must not wait for that permission: it is admitted, and an annotation and the returned warning name the
    workloads that won't be restarted.
    """
    username = userinfo.get("username", "")
    namespace = body["metadata"]["namespace"]
    if denied := await _list_denied_workloads(kube, userinfo, namespace, workloads_to_authorize(body, old)):
        raise kopf.AdmissionError(
            f"{username} may not patch {join_some(denied)} in namespace {namespace}. You need that permission because "
            "this change to the User can restart the workloads in spec.restartOnRotation. Ask for the permission, or "
            "remove the workload from the list",
            code=FORBIDDEN,
        )
    if not requests_revocation(body, old):
        keep_annotation(body, patch, NOT_RESTARTED_ANNOTATION, annotations_of(old).get(NOT_RESTARTED_ANNOTATION))
        return []
    why = f"{username} may not"
    try:
        denied = await _list_denied_workloads(kube, userinfo, namespace, listed_workloads(body))
    except kopf.AdmissionError:
        denied = listed_workloads(body)
        why = f"it couldn't check whether {username} may"
    keep_annotation(body, patch, NOT_RESTARTED_ANNOTATION, ",".join(denied) or None)
    return [f"Sluice won't restart {join_some(denied)} after this revocation, because {why} do so"] if denied else []


async def _list_denied_workloads(
    kube: Kube, userinfo: Mapping[str, Any], namespace: str, workloads: Sequence[str]
) -> list[str]:
    """The workloads that the user may not patch. Validation refuses other kinds and longer lists afterwards."""
    asked = {}
    for workload in workloads[:MOST_WORKLOADS]:
        kind, _, name = workload.partition("/")
        if kind in RESOURCES:
            asked[workload] = ReviewedAction("patch", "apps", RESOURCES[kind], namespace, name)
    answers = await asyncio.gather(*(is_allowed(kube, userinfo, attributes) for attributes in asked.values()))
    return [workload for workload, allowed in zip(asked, answers, strict=True) if not allowed]
