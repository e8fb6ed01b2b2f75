"""Admission of RetentionHolds: checks the permissions to create and to release a hold, and records who did."""

import json
from collections.abc import Mapping, MutableMapping
from datetime import UTC, datetime
from typing import Any, Final

import kopf

from sluice.api.base import GROUP, VERSION
from sluice.api.body import annotations_of
from sluice.api.retention_hold import RETENTION_HOLD
from sluice.engine.hold.refusal import check_hold_topics
from sluice.engine.runtime.reconciler import Context
from sluice.handlers.admission import INVALID, enforce_verdict, keep_annotation, record_requester, require_verb
from sluice.kube.client import Kube
from sluice.plan.admission.request_annotations import find_release_request, read_hold_spec, review_hold
from sluice.plan.hold.release import RELEASED_BY, HoldRelease
from sluice.plan.times import format_time

_PLURAL: Final = RETENTION_HOLD.plural


@kopf.on.mutate(GROUP, VERSION, _PLURAL, id=f"guard-{_PLURAL}", operations=["CREATE", "UPDATE"])
async def guard(body: kopf.Body, patch: kopf.Patch, memo: Any, **kwargs: Any) -> None:
    """Admission of a RetentionHold: check and record who creates or releases it, and check a new hold's topics."""
    record_requester(body, kwargs["old"], kwargs["operation"], kwargs["userinfo"], patch)
    await authorize_hold(memo.operator.own, body, kwargs["old"], kwargs["userinfo"], patch)
    if kwargs["old"] is None:
        await check_topics(memo.operator.context, body, kwargs["warnings"], dry_run=kwargs["dryrun"])


async def check_topics(context: Context, body: Mapping[str, Any], warnings: list[str], *, dry_run: bool) -> None:
    """Raise `kopf.AdmissionError` for a new RetentionHold on missing topics.

    A dry run only gets a warning: the same apply may create the Topics.
    """
    spec = read_hold_spec(body)
    verdict = await check_hold_topics(context, spec, body["metadata"]["namespace"]) if spec else None
    if verdict is None:
        return
    if verdict.refused and not dry_run:
        raise kopf.AdmissionError(verdict.message, code=INVALID)
    warnings.append(verdict.message)


async def authorize_hold(
    kube: Kube,
    body: Mapping[str, Any],
    old: Mapping[str, Any] | None,
    userinfo: Mapping[str, Any],
    patch: MutableMapping[str, Any],
) -> None:
    """Raise `kopf.AdmissionError` unless the user has the RBAC verb ``hold`` or ``release``; record a release."""
    now = datetime.now(UTC)
    enforce_verdict(review_hold(body, old, now))
    if old is None:
        await require_verb(kube, userinfo, "hold", _PLURAL, body["metadata"])
        keep_annotation(body, patch, RELEASED_BY, None)  # a hold from a backup holds again
        return
    record = annotations_of(old).get(RELEASED_BY)
    reason = find_release_request(body, old)
    if reason is not None:
        await require_verb(kube, userinfo, "release", _PLURAL, body["metadata"])
        released = HoldRelease(user=userinfo.get("username", ""), reason=reason.strip(), at=format_time(now))
        record = json.dumps(released.manifest(), separators=(",", ":"))
    keep_annotation(body, patch, RELEASED_BY, record)
