"""The only writer of a ReplayJob's status. It turns the reports of steps into status, Events and metrics.

Errors aren't reports: the queue writes their conditions, as it does for every kind.
"""

from dataclasses import replace
from datetime import datetime

from sluice.api.base import Condition, ConditionType
from sluice.api.objects import ReplayJob
from sluice.api.reasons import Reason
from sluice.api.replay import ENDED, ReplayPhase
from sluice.engine.replay.audit import ReplayAudit
from sluice.engine.replay.identity import publish_replay_event
from sluice.engine.runtime import conditions
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.reconciler import Context
from sluice.plan.replay.status_messages import ReplayReport, ReplayStanding, explain_no_retry
from sluice.plan.replay.time_to_live import KEPT_DESPITE_TTL, outlives_ttl


async def store_report(context: Context, job: ReplayJob, report: ReplayReport) -> ReplayJob:
    """Store a report, and return the job with its new status. An end is written to the audit log first."""
    report = explain_no_retry(job, report)
    if outlives_ttl(job.spec, report.phase):
        report = replace(report, message=f"{report.message}. {KEPT_DESPITE_TTL}")
    _set_metrics(context, job, report)
    if report.event is not None:
        reason = report.event_reason or report.reason
        message = report.event_message or report.message
        publish_replay_event(context, job, message, report.event, reason)
    if report.patch:
        await conditions.write_fields(context, job, report.patch)
    if report.standing is None and not report.fields:
        return job
    return await _write_status(context, job, report)


async def _write_status(context: Context, job: ReplayJob, report: ReplayReport) -> ReplayJob:
    """Write the report's fields, phase and conditions. The end of a replay is also audited and traced."""
    now = context.clock().replace(microsecond=0)
    new_conditions = _build_conditions(job, report, now)
    fields = {**report.fields, "conditions": new_conditions}
    if report.phase is not None:
        fields["phase"] = report.phase
    if report.phase is not None and report.phase in ENDED:
        plan = fields.get("plan") or fields.get("rewind")
        plan_hash = plan.hash if plan else None
        ready = new_conditions[0]
        await ReplayAudit(context).record_end(job, report.phase, ready.message, plan_hash, fields.get("progress"))
    if report.phase in ENDED or report.standing is ReplayStanding.DRY_RUN_DONE:
        fields["completion_time"] = context.clock().replace(microsecond=0)
    trace_id = context.traces.find_trace_id(job.uid)
    if trace_id is not None:
        fields["trace_id"] = trace_id

    status = job.status.model_copy(update=fields)
    await conditions.write_status(context, job, status)
    updated_job = replace(job, status=status)
    has_just_ended = status.phase in ENDED and status.phase is not job.status.phase
    if trace_id is not None and has_just_ended:
        _send_end_span(context, updated_job, report)
    return updated_job


def _send_end_span(context: Context, job: ReplayJob, report: ReplayReport) -> None:
    attributes: dict[str, str | int] = {"sluice.replay.mode": job.spec.mode.value, "sluice.reason": report.reason.value}
    progress = job.status.progress
    if progress is not None:
        attributes |= {"sluice.records": progress.records, "sluice.bytes": progress.bytes}
    error = report.reason.value if job.status.phase in (ReplayPhase.FAILED, ReplayPhase.REFUSED) else None
    context.traces.send_replay_end(job.key, str(job.status.phase), attributes, error)


def _build_conditions(job: ReplayJob, report: ReplayReport, now: datetime) -> list[Condition]:
    """The conditions for each standing; ``Ready`` is the first."""
    reason = report.reason
    message = report.message
    planned = [make_condition(ConditionType.PLANNED, True, Reason.PLANNED, report.planned)] if report.planned else []

    def own(type_: ConditionType) -> list[Condition]:
        return [*planned, make_condition(type_, True, reason, message)]

    match report.standing:
        case None:
            return job.status.conditions
        case ReplayStanding.IN_PROGRESS:
            return conditions.reconciling_conditions(job, now, reason, message, own=planned)
        case ReplayStanding.SUSPENDED:  # kstatus has no word for it; a Kubernetes Job has the same condition
            ready = make_condition(ConditionType.READY, False, reason, message)
            return conditions.stamp_conditions(job, now, [ready, *own(ConditionType.SUSPENDED)])
        case ReplayStanding.DRY_RUN_DONE:
            return conditions.ready_conditions(job, now, message, reason=reason, own=planned)
        case ReplayStanding.COMPLETE:
            return conditions.ready_conditions(job, now, message, reason=reason, own=own(ConditionType.COMPLETE))
        case ReplayStanding.TO_BE_UNDONE:
            complete = make_condition(
                ConditionType.COMPLETE, True, Reason.COMPLETED, "the Rewind completed, and its undo is waiting"
            )
            return conditions.reconciling_conditions(job, now, reason, message, own=[complete])
        case ReplayStanding.FAILED:
            return conditions.stalled_conditions(job, now, reason, message, own=own(ConditionType.FAILED))


async def confirm_end(context: Context, job: ReplayJob) -> None:
    """Update an ended replay's ``observedGeneration``, and restore its ``Ready`` condition if that was overwritten.

    A cleanup that fails writes its error into ``Ready``. The first release also overwrote that condition if the replay
    was paused, or had a spec that it couldn't read.
    """
    now = context.clock()
    by_type = {c.type: c for c in job.status.conditions}
    ready = by_type.get(ConditionType.READY.value)
    failed = by_type.get(ConditionType.FAILED.value)
    # The end is recorded in the Failed or Complete condition, or for a dry run in the Planned condition.
    end = failed or by_type.get(ConditionType.COMPLETE.value) or by_type.get(ConditionType.PLANNED.value)
    if ready is None or end is None or ready.reason == end.reason or (job.paused and ready.reason == Reason.PAUSED):
        if not job.paused:
            await conditions.write_observed_generation(context, job)
        return
    build = conditions.ready_conditions if failed is None else conditions.stalled_conditions
    await conditions.write_conditions(context, job, build(job, now, reason=Reason(end.reason), message=end.message))


def _set_metrics(context: Context, job: ReplayJob, report: ReplayReport) -> None:
    metrics = context.metrics
    labels = (job.namespace, job.name)
    measured = report.measured
    if measured is not None:
        metrics.replace(job.key, metrics.replay_offsets, {labels: job.status.plan.offsets if job.status.plan else 0})
        metrics.replace(job.key, metrics.replay_offsets_done, {labels: measured.offsets_done})
        metrics.replace(job.key, metrics.replay_records, {labels: measured.records})
        metrics.replace(job.key, metrics.replay_bytes, {labels: measured.bytes})
    if report.positions_moved is not None:
        metrics.replace(job.key, metrics.replay_positions_moved, {labels: report.positions_moved})
