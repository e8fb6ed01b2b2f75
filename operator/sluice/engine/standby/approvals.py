"""The approvals that a promotion or an opening needs. They can be counted without the bucket."""

from dataclasses import replace

from sluice.api.replay_approval import ReplayApproval
from sluice.api.standby import Promotion
from sluice.engine.restore.step import RestorePass
from sluice.engine.runtime.errors import ClusterNotReadyError, WaitingError
from sluice.engine.runtime.topic_policies import approvals_for
from sluice.engine.standby.step import KnownStandby, StandbyPass
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.plan.approval.approvers import ApprovalRuling, RecordedGlassBreak, decide_approval, read_recorded_glass
from sluice.plan.restore.frozen_plan import RESTORE
from sluice.plan.standby.open_now import opens_now
from sluice.plan.standby.opening import name_promotion
from sluice.plan.standby.promotion import hash_promotion
from sluice.plan.standby.record import RequestExtension, StandbyRecord
from sluice.plan.standby.request_changes import (
    describe_extension,
    list_covered_extensions,
    list_extended_plans,
    track_promotion_request,
)


async def track_request(current: RestorePass, known: KnownStandby) -> None:
    """Note the spec's request in the record, and audit its extensions under a break-glass before they take effect."""
    cluster = current.cluster
    await known.save(current, track_promotion_request(current.restore_from, known.record, cluster.annotations))
    glass = read_recorded_glass(cluster.annotations)
    if glass is None:
        return
    entries = [_build_entry(current, each, glass) for each in list_covered_extensions(known.record, glass)]
    consequence = "the failover can't give up more until that is recorded in the audit log"
    await current.context.audit.write(cluster, cluster, current.admin, entries, consequence)


def _build_entry(current: RestorePass, extension: RequestExtension, glass: RecordedGlassBreak) -> AuditEntry:
    detail = {
        "message": describe_extension(extension, glass),
        "by": glass.user,
        "reason": glass.reason,
        "extendedBy": extension.user,
        "allowMissing": list(extension.allow_missing),
        "openNow": extension.opens_now,
    }
    distinct = " ".join([glass.user, extension.user, *extension.allow_missing])
    return AuditEntry(
        fact=AuditFact.BREAK_GLASS_EXTENDED,
        detail=detail,
        distinct=distinct,
        run=current.run_name,
        plan_hash=extension.plan_hash,
    )


async def remember_primary_approvals(step: StandbyPass) -> None:
    """Store the primary's requirement, because otherwise anybody could avoid it by deleting the standby's Archive."""
    primary = step.handover.primary
    if primary is not None:
        await step.save(replace(step.record, primary_approvals=primary.approvals))


def count_needed_approvals(current: RestorePass, record: StandbyRecord) -> int:
    """The most that a policy of either cluster requires. Raises `WaitingError` if a policy is unknown."""
    try:
        return max(approvals_for(current.context, current.cluster, record.topics), record.primary_approvals)
    except ClusterNotReadyError as error:
        message = (
            f"Sluice can't find out which approvals a promotion needs: {error.message.rstrip('.')}. Correct that"
            " MessagingCluster first, because even openNow and a break-glass override have to wait for it"
        )
        raise WaitingError(error.reason, message) from error


def judge_approvals(current: RestorePass, record: StandbyRecord, wanted: Promotion) -> ApprovalRuling:
    """Decide whether the request in the spec has its approvals."""
    cluster = current.cluster
    plan_hash = hash_promotion(current.restore_from, record)
    # Without --plan, the command would also approve a failover that has replaced this request in the meantime.
    named = f"{cluster.name} --plan {plan_hash} -n {cluster.namespace}"
    # A break-glass without a plan counts only for the first plan, which was the start of the standby.
    first = ReplayApproval(plan_hash=record.start_hash, needed=0)
    needed = count_needed_approvals(current, record)
    extended = list_extended_plans(record)
    ruling = decide_approval(named, cluster.annotations, needed, plan_hash, first, RESTORE, extended=extended)
    if ruling.waits is None:
        return ruling
    waits = f"the {name_promotion(wanted)} is waiting: {ruling.waits}"
    if opens_now(wanted):
        waits += ". The request has openNow, so the standby will open even if topics are incomplete"
    return ApprovalRuling(waits=waits)
