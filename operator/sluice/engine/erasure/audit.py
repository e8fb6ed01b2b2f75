"""Writes an Erasure's audit entries, which name the record key by its HMAC only."""

from typing import Any

from sluice.api.base import REQUESTED_BY
from sluice.api.erasure import ErasurePhase, ErasurePlan, ErasureResult
from sluice.api.objects import Cluster, Erasure
from sluice.engine.runtime.reconciler import Context
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.erasure.archives import describe_archive, describe_result, list_hidden
from sluice.plan.erasure.results import describe_found_records
from sluice.plan.times import format_time
from sluice.plan.topic.requesters import NOT_RECORDED


async def audit_erasure_start(
    context: Context, cluster: Cluster, admin: KafkaAdmin, erasure: Erasure, plan: ErasurePlan
) -> None:
    """Write to the audit log that tombstones are about to be written, and who asked and approved.

    Raises:
        KafkaError: the audit log can't be written now.
    """
    approval = erasure.status.approval
    approvers = approval.approvers if approval else []
    # Each fact has its details, and a string that distinguishes it from other entries of the same kind.
    facts = [(AuditFact.APPROVED, {"by": signer.user, "approvedAt": signer.at}, signer.user) for signer in approvers]
    if approval is not None and (glass := approval.broken_glass) is not None:
        detail = {"by": glass.user, "reason": glass.reason, "brokenAt": glass.at}
        facts.append((AuditFact.GLASS_BROKEN, detail, glass.user))
    by = erasure.annotations.get(REQUESTED_BY) or NOT_RECORDED
    message = f"{by} is erasing a key from topic {erasure.spec.topic}: {describe_found_records(plan)}"
    facts.append((AuditFact.ERASURE_STARTED, {**_common_detail(erasure), "message": message}, ""))
    entries = [
        AuditEntry(fact=fact, detail=detail, distinct=distinct, plan_hash=plan.hash) for fact, detail, distinct in facts
    ]
    await context.audit.write(erasure, cluster, admin, entries, "the erasure waits until its start is recorded")


async def audit_erasure_result(
    context: Context, cluster: Cluster, admin: KafkaAdmin, erasure: Erasure, result: ErasureResult
) -> None:
    """Write an Erasure's result to the audit log, as its certificate. Raises as `audit_erasure_start`."""
    status = erasure.status
    detail = {
        **_common_detail(erasure),
        "result": result.manifest(),
        "tombstones": [place.manifest() for place in status.compaction.tombstones] if status.compaction else [],
        "copies": [copy.manifest() for copy in status.copies],
        "message": f"{result.phase.value}: {describe_result(result, status)}",
    }
    hidden = list_hidden(status)
    if hidden:
        detail["archives"] = [entry.manifest() for entry in hidden]

    # ``version`` distinguishes this certificate from the Erasure's earlier ones, because a date or a list of copies may
    # be corrected any number of times.
    version = [result.phase.value]
    if result.phase is ErasurePhase.EXPIRING:
        version += [format_time(result.at), result.message, *(copy.where for copy in status.copies)]
    version += map(describe_archive, hidden)
    plan_hash = status.plan.hash if status.plan else ""
    entry = AuditEntry(
        fact=AuditFact.ERASURE_CERTIFICATE, detail=detail, distinct=" ".join(version), plan_hash=plan_hash
    )
    await context.audit.write(
        erasure, cluster, admin, [entry], "the erasure's result isn't reported until its certificate is recorded"
    )


def _common_detail(erasure: Erasure) -> dict[str, Any]:
    status = erasure.status
    detail: dict[str, Any] = {"topic": erasure.spec.topic, "requestedBy": erasure.annotations.get(REQUESTED_BY, "")}
    if erasure.spec.allow_early_compaction:
        detail["allowEarlyCompaction"] = True
    if erasure.spec.key_framing is not None:
        detail["keyFraming"] = erasure.spec.key_framing.value
    if status.plan:
        detail |= status.plan.model_dump(mode="json", by_alias=True, exclude={"hash"})
    if status.approval:
        detail["approval"] = status.approval.manifest()
    return detail
