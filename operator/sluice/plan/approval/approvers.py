"""Whether a replay may begin: how many people have to approve its plan, and who has.

People approve by setting an annotation (a claim), which doesn't show who set it. So admission, which knows the caller,
checks each new claim and records it in annotations that nobody else may write; only those records count here.
"""

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, Final

from pydantic import TypeAdapter, ValidationError

from sluice.api.base import ANNOTATE_COMMAND, GROUP, REQUESTED_BY, Model
from sluice.api.body import spec_of
from sluice.api.kind import Kind
from sluice.api.objects import Cluster
from sluice.api.replay import REPLAY_JOB
from sluice.api.replay_approval import Approver, BrokenGlass, ReplayApproval
from sluice.api.replay_policy import ReplayPolicy
from sluice.plan.text import format_count

APPROVED_BY: Final = f"{GROUP}/approved-by"
"""Annotation with the record of approvals: JSON, a list of `RecordedApproval`."""
GLASS_BROKEN_BY: Final = f"{GROUP}/glass-broken-by"
"""Annotation with the record of a break-glass: JSON, a `RecordedGlassBreak`."""
_SERVICE_ACCOUNT: Final = "system:serviceaccount:"
_ALLOWED_BY: Final = "replays.approvingServiceAccounts"
STRICTEST: Final = 2
_MAX_REASON: Final = 1000


class ApprovalVerb(StrEnum):
    """Actions by which people allow a replay to begin; each is an RBAC verb on ``replayjobs``."""

    APPROVE = "approve"
    BREAK_GLASS = "break-glass"

    @property
    def annotation(self) -> str:
        """The annotation that a user sets to perform this action."""
        return f"{GROUP}/{self.value}"


class RecordedApproval(Model):
    """One user's approval of a plan, as the admission webhook records it in an annotation."""

    user: str
    plan_hash: str
    at: str


class RecordedGlassBreak(BrokenGlass):
    """An emergency start without approvals, as admission records it. ``plan_hash`` is None if there was no plan yet."""

    plan_hash: str | None = None


_RECORD: Final = TypeAdapter(list[RecordedApproval])


@dataclass(frozen=True)
class ApprovalRuling:
    """The decision whether a job may begin: its ``approval`` if it needs one, or in ``waits`` what is still missing."""

    approval: ReplayApproval | None = None
    waits: str | None = None


# -- what admission asks -----------------------------------------------------------------------------------------------


def find_claims(annotations: Mapping[str, str], before: Mapping[str, str]) -> dict[ApprovalVerb, str]:
    """The approve and break-glass annotations that an update adds or changes, with their values."""
    return {
        verb: value
        for verb in ApprovalVerb
        if (value := annotations.get(verb.annotation)) is not None and value != before.get(verb.annotation)
    }


def explain_bad_glass_reason(text: str) -> str | None:
    """The refusal of a break-glass annotation whose reason is empty or too long; otherwise None."""
    if text.strip() and len(text) <= _MAX_REASON:
        return None
    annotation = ApprovalVerb.BREAK_GLASS.annotation
    return f"{annotation} needs a reason of at most {_MAX_REASON:,} characters, which is recorded in the audit log"


def explain_refused_claim(
    verb: ApprovalVerb, text: str, user: str, requester: str | None, plan_hash: str | None, of: Kind = REPLAY_JOB
) -> str | None:
    """The reason to refuse an approve or break-glass annotation despite RBAC, such as self-approval; or None."""
    if verb is ApprovalVerb.BREAK_GLASS:
        return explain_bad_glass_reason(text)
    if not plan_hash:
        return (
            f"{verb.annotation} refers to a plan, but this {of.noun} doesn't have a plan yet: remove the annotation, "
            "and approve the plan once it exists"
        )
    if (named := parse_plan_hash(text)) != plan_hash:
        return (
            f"{verb.annotation} refers to plan {named or '(none)'}, but the plan of this {of.noun} is {plan_hash}: "
            "review the plan in its status, and then approve that plan"
        )
    if requester and user == requester:
        return f"{user} requested this {of.noun}, so another user must approve it"
    return None


def explain_restored_claim(
    verb: ApprovalVerb, text: str, annotations: Mapping[str, str], of: Kind = REPLAY_JOB
) -> str | None:
    """Return why a new object's approve or break-glass annotation is ignored, or None if it takes effect.

    A new object may come from a backup, and has no plan yet that an approval could refer to. A break-glass is ignored
    if the ``annotations`` already record one with the same reason (``text``), because that was for the original.
    """
    if verb is ApprovalVerb.APPROVE:
        return (
            f"{verb.annotation} was ignored: a new {of.kind} has no plan yet. If it needs approval, approve "
            "its plan once it exists"
        )
    glass = read_recorded_glass(annotations)
    if glass is None or glass.reason != text.strip():
        return None
    return (
        f"{verb.annotation} was ignored, because {glass.user} set it at {glass.at} for an earlier {of.kind}. To skip "
        f"the approvals for this {of.kind} too, change the reason in the annotation with {ANNOTATE_COMMAND}"
    )


def service_account_refusal(verb: ApprovalVerb, user: str, allowed: Collection[str]) -> str | None:
    """The reason that a service account may not approve; None for people and ``allowed`` accounts (namespace/name)."""
    namespace, _, name = user.removeprefix(_SERVICE_ACCOUNT).partition(":")
    if not user.startswith(_SERVICE_ACCOUNT) or f"{namespace}/{name}" in allowed:
        return None
    return (
        f"{user} may not {verb}, because it is a service account: anyone who can change the manifests that it applies "
        f"could approve their own request. To allow it anyway, add {namespace}/{name} to the Helm value {_ALLOWED_BY}"
    )


def parse_plan_hash(text: str) -> str:
    """The plan hash in an approve annotation: its first word. Further words only make the value differ from before."""
    return next(iter(text.split()), "")


def claim_annotation(
    verb: ApprovalVerb, text: str, user: str, at: str, plan_hash: str | None, annotations: Mapping[str, str]
) -> tuple[str, str]:
    """Return the name and value of the annotation that records a user's approval or break-glass.

    ``text`` is the value that the user has set, which for a break-glass is the reason. An approval is added to those
    that the object's ``annotations`` already record for the same plan.
    """
    if verb is ApprovalVerb.BREAK_GLASS:
        return GLASS_BROKEN_BY, _json(
            RecordedGlassBreak(user=user, reason=text.strip(), at=at, plan_hash=plan_hash).manifest()
        )
    # Approvals of other plans are dropped.
    known = [approval for approval in read_approvals(annotations) if approval.plan_hash == plan_hash]
    if all(approval.user != user for approval in known):
        known.append(RecordedApproval(user=user, plan_hash=plan_hash or "", at=at))
    return APPROVED_BY, _json([approval.manifest() for approval in known])


# -- what the engine asks ----------------------------------------------------------------------------------------------


def read_approvals(annotations: Mapping[str, str]) -> Sequence[RecordedApproval]:
    """The approvals that admission has recorded in these annotations; empty if the record can't be parsed."""
    try:
        return _RECORD.validate_json(annotations.get(APPROVED_BY) or "[]")
    except ValidationError:
        return []


def broken_glass(
    annotations: Mapping[str, str], plan_hash: str, before: ReplayApproval | None, extended: Collection[str] = ()
) -> BrokenGlass | None:
    """The recorded break-glass (a start without approvals) that applies to this plan; None if there is none.

    One from before planning counts only for the first plan. ``before``, the approval so far, shows which that was.
    One for any of the ``extended`` plans counts for this plan too.
    """
    glass = read_recorded_glass(annotations)
    if glass is None:
        return None
    known = glass.plan_hash or (before.plan_hash if before is not None else plan_hash)
    if known != plan_hash and known not in extended:
        return None
    return BrokenGlass(user=glass.user, reason=glass.reason, at=glass.at)


def read_recorded_glass(annotations: Mapping[str, str]) -> RecordedGlassBreak | None:
    """The break-glass that admission has recorded in these annotations, for whichever plan; None if there is none."""
    try:
        return RecordedGlassBreak.model_validate_json(annotations.get(GLASS_BROKEN_BY) or "")
    except ValidationError:
        return None


def approvals_needed(cluster: Cluster, others: Iterable[Mapping[str, Any]]) -> int:
    """The number of approvals that a replay needs: the most that the cluster or any of the ``others`` (bodies) asks."""
    policy = cluster.spec.replay_policy
    return max(policy.approvals if policy else 0, *map(policy_approvals, others), 0)


def policy_approvals(body: Mapping[str, Any]) -> int:
    """The number of approvals that the policy of an object requires."""
    raw_policy = spec_of(body).get("replayPolicy")
    if raw_policy is None:
        return 0
    try:
        return ReplayPolicy.model_validate(raw_policy).approvals
    except ValidationError:
        return STRICTEST  # another release wrote it, and it may mean the strictest


def plan_hash(status: Mapping[str, Any]) -> str | None:
    """Hash of the plan in a ReplayJob's status, whatever its mode, or of a cluster's restore."""
    planned: str | None = (status.get("plan") or status.get("rewind") or {}).get("hash")
    return planned or (status.get("restore") or {}).get("planHash")


def decide_approval(
    name: str,
    annotations: Mapping[str, str],
    needed: int,
    plan_hash: str,
    before: ReplayApproval | None,
    of: Kind = REPLAY_JOB,
    *,
    extended: Collection[str] = (),
) -> ApprovalRuling:
    """Decide whether a job's plan has enough approvals, or a break-glass, to begin.

    Args:
        name: the job's name, for the message.
        needed: approvals that policies ask for.
        plan_hash: the plan that would be carried out.
        before: the approval in the job's status, which stays valid for the same plan.
        of: the object's kind.
        extended: earlier plans whose break-glass also covers this plan, although their approvals don't.
    """
    if before is not None and before.plan_hash == plan_hash:
        return ApprovalRuling(before)
    if needed == 0:
        return ApprovalRuling()
    requester = annotations.get(REQUESTED_BY)
    # If the requester wasn't recorded, they may be among the approvers, so one more is needed.
    wanted = needed if requester else needed + 1
    by_user = {
        entry.user: Approver(user=entry.user, at=entry.at)
        for entry in read_approvals(annotations)
        if entry.plan_hash == plan_hash and entry.user != requester
    }
    approval = ReplayApproval(plan_hash=plan_hash, needed=wanted, approvers=list(by_user.values()))
    if len(by_user) >= wanted:
        return ApprovalRuling(approval)
    if (glass := broken_glass(annotations, plan_hash, before, extended)) is not None:
        return ApprovalRuling(approval.model_copy(update={"broken_glass": glass}))
    by_annotation = f"set the annotation sluice.dev/approve: {plan_hash} with {ANNOTATE_COMMAND}"
    command = f"kubectl sluice {of.noun} approve {name} (or {by_annotation})"
    waits = _wait_text(wanted, list(by_user), plan_hash, requester, command)
    if (of_another := read_recorded_glass(annotations)) is not None:
        waits += f". The break-glass override by {of_another.user} applied only to an earlier plan"
    return ApprovalRuling(waits=waits)


def describe_broken_glass(approval: ReplayApproval) -> str:
    """The clause that says how many approvals are missing, who broke the glass, and why."""
    glass = approval.broken_glass
    cause = f"{glass.user} used the break-glass override: {glass.reason}" if glass else ""
    return f"with {len(approval.approvers)} of {format_count(approval.needed, 'required approval')}, because {cause}"


def _wait_text(wanted: int, users: Sequence[str], plan_hash: str, requester: str | None, command: str) -> str:
    have = f"has {len(users)} ({', '.join(users)})" if users else "has none"
    others = f"someone other than {requester}" if requester else "different people (the requester is unknown)"
    return (
        f"plan {plan_hash} needs {format_count(wanted, 'approval')} from {others}, and {have} so far. To approve it, "
        f"run {command}"
    )


def _json(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"))
