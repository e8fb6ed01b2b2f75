"""The kopf handlers that record who asked for a replay or an erasure, who approved it, and who controls a replay."""

from collections.abc import Collection, Mapping, MutableMapping
from datetime import UTC, datetime
from typing import Any

import kopf

from sluice.api.base import GROUP, REQUESTED_BY, VERSION
from sluice.api.body import annotations_of, spec_of, status_of
from sluice.api.cluster import MESSAGING_CLUSTER
from sluice.api.erasure import ERASURE
from sluice.api.kind import Kind
from sluice.api.replay import REPLAY_JOB
from sluice.engine.runtime.conditions import format_time
from sluice.handlers.admission import (
    FORBIDDEN,
    INVALID,
    enforce_verdict,
    keep_annotation,
    record_requester,
    require_verb,
)
from sluice.kube.client import Kube
from sluice.plan.admission.request_annotations import find_effective_claims, review_claims
from sluice.plan.admission.spec_mistakes import times_without_zone
from sluice.plan.approval.approvers import (
    APPROVED_BY,
    GLASS_BROKEN_BY,
    claim_annotation,
    explain_refused_claim,
    plan_hash,
    service_account_refusal,
)
from sluice.plan.replay.suspend_resume_cancel import STEERED_BY, update_control_record
from sluice.plan.restore.frozen_plan import RESTORE
from sluice.plan.standby.started import reports_standby


@kopf.on.mutate(GROUP, VERSION, "replayjobs", id="mutate-replayjobs", operations=["CREATE", "UPDATE"])
async def note_replay_users(body: kopf.Body, patch: kopf.Patch, **kwargs: Any) -> None:
    """Record who requested the replay and who controls it, so that nobody can write another name.

    Raises:
        kopf.AdmissionError: a time lacks its zone. Validating webhooks come too late to say so: the schema refuses it.
    """
    if refusals := list(times_without_zone(body.get("spec"))):
        raise kopf.AdmissionError("; ".join(refusals), code=INVALID)
    record_requester(body, kwargs["old"], kwargs["operation"], kwargs["userinfo"], patch)
    record_control_user(body, kwargs["old"], kwargs["userinfo"], patch)


@kopf.on.mutate(GROUP, VERSION, "replayjobs", id="guard-replayjobs", operations=["CREATE", "UPDATE"])
async def guard_replay(body: kopf.Body, patch: kopf.Patch, memo: Any, **kwargs: Any) -> None:
    """Admission of a ReplayJob: check and record its requester, its approvers, and who suspends or cancels it."""
    old = kwargs["old"]
    user = kwargs["userinfo"]
    accounts = memo.operator.settings.approving_service_accounts
    record_requester(body, old, kwargs["operation"], user, patch)
    record_control_user(body, old, user, patch)
    await check_approver(
        memo.operator.own, body, old, user, patch, service_accounts=accounts, warnings=kwargs["warnings"]
    )


def record_control_user(
    body: Mapping[str, Any],
    old: Mapping[str, Any] | None,
    userinfo: Mapping[str, Any],
    patch: MutableMapping[str, Any],
) -> None:
    """Record in an annotation who suspended, resumed or cancelled the replay, and undo edits of that record."""
    keep_annotation(body, patch, STEERED_BY, update_control_record(body, old, userinfo.get("username", ""), _now()))


async def check_approver(
    kube: Kube,
    body: Mapping[str, Any],
    old: Mapping[str, Any] | None,
    userinfo: Mapping[str, Any],
    patch: MutableMapping[str, Any],
    *,
    service_accounts: Collection[str] = (),
    warnings: list[str] | None = None,
    of: Kind = REPLAY_JOB,
) -> None:
    """Record a new approval or break-glass in an annotation, and undo edits of these records.

    Raises `kopf.AdmissionError` if the user may not give it. Of ServiceAccounts, only ``service_accounts``
    (namespace/name) may.

    A user claims an approval or a break-glass with an annotation, and ``verb`` is the RBAC verb that the claim
    requires. The records are added to the admission ``patch``. ``old`` is None for a new object, and ``of`` is its
    kind.
    """
    user = userinfo.get("username", "")
    before = annotations_of(old)
    requester = before.get(REQUESTED_BY) if old else user
    current_plan_hash = plan_hash(status_of(old or {}))
    records = {name: before.get(name) for name in (APPROVED_BY, GLASS_BROKEN_BY)}
    enforce_verdict(review_claims(body, old, of), warnings)
    for verb, text in find_effective_claims(body, old, of).items():
        why = explain_refused_claim(verb, text, user, requester, current_plan_hash, of)
        if why is not None:
            raise kopf.AdmissionError(why, code=INVALID)
        why = service_account_refusal(verb, user, service_accounts)
        if why is not None:
            raise kopf.AdmissionError(why, code=FORBIDDEN)
        await require_verb(kube, userinfo, verb.value, of.plural, body["metadata"])
        name, value = claim_annotation(verb, text, user, _now(), current_plan_hash, before)
        records[name] = value
    for name, annotation in records.items():
        keep_annotation(body, patch, name, annotation)


def _now() -> str:
    return format_time(datetime.now(UTC))


@kopf.on.mutate(GROUP, VERSION, ERASURE.plural, id=f"guard-{ERASURE.plural}", operations=["CREATE", "UPDATE"])
async def guard_erasure(body: kopf.Body, patch: kopf.Patch, memo: Any, **kwargs: Any) -> None:
    """Admission of an Erasure: check and record its requester and its approvers."""
    old = kwargs["old"]
    user = kwargs["userinfo"]
    accounts = memo.operator.settings.approving_service_accounts
    record_requester(body, old, kwargs["operation"], user, patch)
    await check_approver(
        memo.operator.own, body, old, user, patch, service_accounts=accounts, warnings=kwargs["warnings"], of=ERASURE
    )


@kopf.on.mutate(GROUP, VERSION, MESSAGING_CLUSTER.plural, id="guard-restores", operations=["CREATE", "UPDATE"])
async def guard_restore(body: kopf.Body, patch: kopf.Patch, memo: Any, **kwargs: Any) -> None:
    """Admission of a MessagingCluster: record who last set ``restoreFrom``, and check and record its approvers."""
    old = kwargs["old"]
    user = kwargs["userinfo"]
    accounts = memo.operator.settings.approving_service_accounts
    wanted = _get_restore_from(body)
    before = _get_restore_from(old)
    # Removing the field from a standby is a request too, and its author must not approve it.
    is_request = wanted != before and (wanted is not None or reports_standby(old or {}))
    requester = user.get("username", "") if is_request else annotations_of(old).get(REQUESTED_BY)
    keep_annotation(body, patch, REQUESTED_BY, requester)
    await check_approver(
        memo.operator.own, body, old, user, patch, service_accounts=accounts, warnings=kwargs["warnings"], of=RESTORE
    )


def _get_restore_from(cluster: Mapping[str, Any] | None) -> object:
    return spec_of(cluster or {}).get("restoreFrom")
