"""The audit entries of RetentionHolds: who held or released which topics, and why."""

from dataclasses import replace

from sluice.api.base import REQUESTED_BY
from sluice.api.objects import Cluster, RetentionHold
from sluice.api.reasons import Reason
from sluice.engine.runtime.audited_holds import POLICIES
from sluice.engine.runtime.reconciler import Context
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.hold.release import HoldEnd
from sluice.plan.text import name_items
from sluice.plan.topic.requesters import NOT_RECORDED


async def audit_hold_start(context: Context, cluster: Cluster, admin: KafkaAdmin, hold: RetentionHold) -> None:
    """Write to the audit log that a hold is in place.

    Raises:
        KafkaError: the audit log can't be written now.
    """
    by = hold.annotations.get(REQUESTED_BY)
    until = f" until {hold.spec.until}" if hold.spec.until else ""
    message = f"{by or NOT_RECORDED} holds {name_items('topic', sorted(hold.spec.topics))}{until}: {hold.spec.reason}"
    entry = _audit_entry(hold, AuditFact.HELD, by, message)
    policies = {topic.name: topic.cleanup_policy for topic in hold.status.topics}
    entry = replace(entry, detail={**entry.detail, POLICIES: policies})
    await context.audit.write(
        hold, cluster, admin, [entry], "the topics are held, but the hold isn't recorded in the audit log yet"
    )


async def audit_hold_end(
    context: Context, cluster: Cluster, admin: KafkaAdmin, hold: RetentionHold, end: HoldEnd
) -> None:
    """Write to the audit log that a hold is over. This comes before its topics are freed.

    Raises:
        KafkaError: the audit log can't be written now.
    """
    fact = AuditFact.HOLD_EXPIRED if end.reason is Reason.EXPIRED else AuditFact.HOLD_RELEASED
    entry = _audit_entry(hold, fact, end.released.user if end.released else None, end.message)
    await context.audit.write(hold, cluster, admin, [entry], "the topics stay held until their release is recorded")


def _audit_entry(hold: RetentionHold, fact: AuditFact, by: str | None, message: str) -> AuditEntry:
    detail: dict[str, object] = {"topics": sorted(hold.spec.topics)}
    if by:
        detail["by"] = by
    detail["message"] = message
    return AuditEntry(fact=fact, detail=detail)
