"""Admission rules for requests: the annotations that approve, release or rotate something, and new RetentionHolds.

The validating webhook isn't called for an annotation, and it admits everything while no operator runs. So the mutating
webhooks apply these rules, before they check the user's permissions and record the user's name. ``kubectl sluice
check`` applies them through `review_requests`. No rule here depends on who the user is.

Mutating webhooks run before the CRD's validation, so a spec may be malformed here.
"""

from collections.abc import Mapping
from datetime import datetime
from typing import Final

from pydantic import ValidationError

from sluice.api.archive import REPLACE_KEYS_ANNOTATION
from sluice.api.body import Body, annotations_of, spec_of
from sluice.api.erasure import ERASURE
from sluice.api.keys import ROTATE_ANNOTATION
from sluice.api.kind import Kind
from sluice.api.replay import REPLAY_JOB
from sluice.api.retention_hold import RELEASE_ANNOTATION, RetentionHoldSpec
from sluice.plan.admission_verdict import AdmissionVerdict
from sluice.plan.approval.approvers import ApprovalVerb, explain_bad_glass_reason, explain_restored_claim, find_claims
from sluice.plan.archive.reencryption_schedule import parse_key_request
from sluice.plan.cluster.node_requests.admission import review_node_requests
from sluice.plan.hold.refusal import explain_refused_hold
from sluice.plan.hold.release import RELEASED_BY, explain_bad_reason
from sluice.plan.replicas.rebalance_admission import review_rebalance_request
from sluice.plan.restore.frozen_plan import RESTORE

APPROVABLE_KINDS: Final = {kind.kind: kind for kind in (REPLAY_JOB, ERASURE, RESTORE)}
"""The kinds that accept the approve and break-glass annotations, by their names."""


def review_requests(body: Body, old: Body | None, now: datetime) -> AdmissionVerdict:
    """Apply the rules of this module to an object of any kind."""
    if body["kind"] == "MessagingCluster":
        verdicts = (
            review_claims(body, old, RESTORE),
            review_node_requests(body, old),
            review_rebalance_request(body, old),
        )
        return AdmissionVerdict(
            [refusal for verdict in verdicts for refusal in verdict.refusals],
            [warning for verdict in verdicts for warning in verdict.warnings],
        )
    if body["kind"] in APPROVABLE_KINDS:
        return review_claims(body, old, APPROVABLE_KINDS[body["kind"]])
    if body["kind"] == "RetentionHold":
        return review_hold(body, old, now)
    if body["kind"] == "Archive":
        return review_key_requests(body, old)
    return AdmissionVerdict([], [])


def review_claims(body: Body, old: Body | None, of: Kind) -> AdmissionVerdict:
    """Refuse a break-glass annotation without a usable reason, and warn about claims that are ignored."""
    reason = find_effective_claims(body, old, of).get(ApprovalVerb.BREAK_GLASS)
    refusal = None if reason is None else explain_bad_glass_reason(reason)
    return AdmissionVerdict([refusal] if refusal else [], list(_explain_ignored_claims(body, old, of).values()))


def find_effective_claims(body: Body, old: Body | None, of: Kind) -> dict[ApprovalVerb, str]:
    """The new approve and break-glass annotations that aren't ignored. Each needs the RBAC verb of its name."""
    ignored = _explain_ignored_claims(body, old, of)
    claims = find_claims(annotations_of(body), annotations_of(old))
    return {verb: text for verb, text in claims.items() if verb not in ignored}


def _explain_ignored_claims(body: Body, old: Body | None, of: Kind) -> dict[ApprovalVerb, str]:
    """A new object may come from a backup, with claims that were made for the original."""
    annotations = annotations_of(body) if old is None else {}
    return {
        verb: why
        for verb, text in find_claims(annotations, {}).items()
        if (why := explain_restored_claim(verb, text, annotations, of)) is not None
    }


def review_hold(body: Body, old: Body | None, now: datetime) -> AdmissionVerdict:
    """Refuse a new RetentionHold that can't take effect, and a release without a usable reason."""
    refusal = None
    if old is None and (spec := read_hold_spec(body)) is not None:
        refusal = explain_refused_hold(spec, now)
    elif (reason := find_release_request(body, old)) is not None:
        refusal = explain_bad_reason(reason)
    return AdmissionVerdict([refusal] if refusal else [], [])


def read_hold_spec(body: Body) -> RetentionHoldSpec | None:
    """The spec of a RetentionHold; None if it is malformed, which the CRD or the validating webhook reports."""
    try:
        return RetentionHoldSpec.model_validate(spec_of(body))
    except ValidationError:
        return None


def find_release_request(body: Body, old: Body | None) -> str | None:
    """The reason in the release annotation, if this update releases a RetentionHold that is still in force."""
    if old is None or annotations_of(old).get(RELEASED_BY) is not None:
        return None
    return _find_new_annotation(body, old, RELEASE_ANNOTATION)


def review_key_requests(body: Body, old: Body | None) -> AdmissionVerdict:
    """Refuse a request to rotate or replace an Archive's encryption keys that can't be carried out."""
    refusals = []
    encryption = spec_of(body).get("encryption") or {}
    if _find_new_annotation(body, old, ROTATE_ANNOTATION) and "vault" not in encryption:
        refusals.append(
            f"{ROTATE_ANNOTATION} rotates only a root key in Vault. To replace a root key that is stored in a Secret, "
            "add a second key to that Secret, and set spec.encryption.confirmedCopy to its fingerprint"
        )
    if request := _find_new_annotation(body, old, REPLACE_KEYS_ANNOTATION):
        try:
            parse_key_request(request)
        except ValueError as error:
            refusals.append(str(error))
    return AdmissionVerdict(refusals, [])


def find_secret_to_authorize(body: Body, old: Body | None) -> str | None:
    """The Secret in a User's ``passwordSecretRef``, if the author of this change has to be allowed to read it."""
    spec, before = spec_of(body), spec_of(old or {})
    source = spec.get("passwordSecretRef")
    if not isinstance(source, Mapping) or not isinstance(name := source.get("name"), str):
        return None
    # Each of these fields changes which password is copied, or where it is copied to.
    is_changed = any(
        spec.get(field) != before.get(field) for field in ("passwordSecretRef", "secretName", "clusterRef")
    )
    return name if is_changed else None


def _find_new_annotation(body: Body, old: Body | None, name: str) -> str | None:
    value = annotations_of(body).get(name)
    return None if value == annotations_of(old).get(name) else value
