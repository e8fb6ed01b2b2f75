"""Reports on a Rewind, beside those in `sluice.plan.replay.status_messages` that fit every ReplayJob."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.objects import ReplayJob
from sluice.api.reasons import Reason
from sluice.api.replay import ReplayControl, ReplayPhase, Wanted
from sluice.plan.late_requests import REQUEST_LIMIT
from sluice.plan.replay.rewind.active_clients import ActiveClients
from sluice.plan.replay.rewind.advance_approval import find_approval_end
from sluice.plan.replay.rewind.direction import is_skip
from sluice.plan.replay.rewind.new_group_offsets import RewindPlan
from sluice.plan.replay.rewind.plan_status import (
    completed_rewind_status,
    describe_rewind,
    rewind_status,
    summarize_rewind,
)
from sluice.plan.replay.rewind.rewind_warnings import warn_of_active_group
from sluice.plan.replay.status_messages import ReplayReport, ReplayStanding, report_end, report_planned, report_refused
from sluice.plan.replay.suspend_resume_cancel import ControlAct, apply_control_tokens
from sluice.plan.times import format_duration, format_time
from sluice.plan.warnings.stored_warnings import (
    add_warnings,
)
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode

_OF_MISSED_RECORDS: Final = (WarningCode.START_DELETED, WarningCode.UNDATED_RECORDS)
BUSY_SECONDS: Final = 2.0
"""Poll interval for a Rewind whose group has members."""
UNDOABLE: Final = (ReplayPhase.COMPLETED, ReplayPhase.ALREADY_COMPLETED)
_WAITING_FOR_PEOPLE: Final = (ReplayPhase.SUSPENDED, ReplayPhase.AWAITING_APPROVAL)
_HOW_AGAIN: Final = (
    "To run it again, create a Rewind with another name, or delete this ReplayJob and apply it with another spec.runId"
)
_NOT_AGAIN: Final = f"Applying the same spec again won't restart the Rewind. {_HOW_AGAIN}"


def rewind_start_time(job: ReplayJob, now: datetime) -> datetime:
    """The time from which a Rewind's timeouts count. Suspension and the wait for approvals reset it."""
    waited_for_people = job.status.phase in _WAITING_FOR_PEOPLE
    return (None if waited_for_people else job.status.start_time) or now.replace(microsecond=0)


def explain_expired_request(job: ReplayJob, now: datetime) -> str | None:
    """The reason to refuse a Rewind, or its undo, that an outage or the cluster's spec has delayed; or None."""
    if job.spec.dry_run or job.status.phase in _WAITING_FOR_PEOPLE:
        return None
    wait = timedelta(seconds=job.spec.rewind.wait_for_inactive_seconds)
    deadline = (job.status.start_time or job.created) + wait + REQUEST_LIMIT
    if now <= deadline:
        return None
    return (
        f"the request expired at {format_time(deadline)}, before Sluice could move the group's offsets. Check that "
        "the group still needs to be moved"
    )


def find_wait_end(job: ReplayJob, now: datetime) -> datetime:
    """The time until which a Rewind, or its undo, waits for the group's members to leave."""
    wait = timedelta(seconds=job.spec.rewind.wait_for_inactive_seconds)
    return find_approval_end(job) or rewind_start_time(job, now) + wait


def refuse_busy_group(job: ReplayJob, clients: ActiveClients) -> ReplayReport:
    """Refuse a Rewind, or its undo, because its wait has ended and the group still has ``clients``."""
    if job.status.phase in UNDOABLE:  # the spec can't be changed, so an undo can't be given a longer wait
        return _refuse_undo(job, clients.describe(f"{clients.remedy}, and run {_format_undo(job)} again"))
    wait = job.spec.rewind.wait_for_inactive_seconds
    if not wait:
        return report_refused(warn_of_active_group(clients, wait_seconds=0).text)
    end = find_approval_end(job)
    if end is None:
        what = f"the wait of {format_duration(wait)} has ended"
        when = "first"
    else:
        what = f"the approval of plan {job.status.plan_hash} ended at {format_time(end)}"
        when = "sooner after the next approval"
    late = clients._replace(summary=f"{clients.summary}, and {what}")
    advice = f"for another attempt, {clients.remedy} {when}, or increase spec.rewind.waitForInactiveSeconds"
    return report_refused(late.describe(advice))


def report_busy_group(
    job: ReplayJob, clients: ActiveClients, until: datetime, now: datetime, advice: str
) -> ReplayReport:
    """Report that a Rewind, or its undo, waits for the group's ``clients`` to stop. ``advice`` may be empty."""
    undoes = job.status.phase in UNDOABLE
    waits = f"the {'undo' if undoes else 'Rewind'} waits until {format_time(until)} for all members to leave the group"
    is_known = any(condition.reason == Reason.GROUP_ACTIVE.value for condition in job.status.conditions)
    return ReplayReport(
        standing=ReplayStanding.TO_BE_UNDONE if undoes else ReplayStanding.IN_PROGRESS,
        reason=Reason.GROUP_ACTIVE,
        message=clients.describe(f"{waits}. {advice}" if advice else waits),
        phase=None if undoes else ReplayPhase.PENDING,
        fields={"start_time": rewind_start_time(job, now)},
        event=None if is_known else "Normal",
        requeue_after=BUSY_SECONDS,
    )


def report_rewind_planned(
    job: ReplayJob, plan: RewindPlan, now: datetime, notes: Sequence[ReplayWarning] = ()
) -> ReplayReport:
    """Report a Rewind's plan; ``notes`` are a dry run's warnings about what would block it."""
    status = add_warnings(rewind_status(plan, snapshot=False), notes)
    summary = "; ".join([f"{summarize_rewind(plan, done=False)} (plan {plan.hash})", *status.warnings])
    report = report_planned(job, summary, status.warnings, rewind=status, start_time=rewind_start_time(job, now))
    return replace(report, event_message=summary)


def report_rewind_plan_refused(job: ReplayJob, why: str, plan: RewindPlan) -> ReplayReport:
    """Refuse a Rewind because of its plan, which a dry run also shows."""
    fields = {"rewind": rewind_status(plan, snapshot=False)} if job.spec.dry_run else {}
    return replace(report_refused(why), fields=fields)


def report_skip_refused(job: ReplayJob, uid: str, at: str, why: str) -> ReplayReport:
    """Report the recorded refusal of a skip, whose ReplayJob had this ``uid``."""
    if uid != job.uid:
        why = f"a Rewind with this name and spec was refused at {at}, and could skip more now. At that time, {why}"
    if not is_skip(job.spec):  # its direction isn't a part of the ledger key
        why += ". This Rewind therefore needs another name or spec.runId"
    return report_refused(why)


def report_rewound(job: ReplayJob, plan: RewindPlan, uid: str, at: str) -> ReplayReport:
    """Report that the group's offsets were moved at ``at``, by this or an earlier ReplayJob with ``uid``."""
    done = describe_rewind(plan, done=True)
    misses_records = plan.skipped or plan.has_warning(*_OF_MISSED_RECORDS)
    message = f"the Rewind {'completed with warnings' if misses_records else 'succeeded'}: {done}"
    if misses_records and plan.moved:
        message += f". To undo the Rewind, run {_format_undo(job)}"
    reason, phase = Reason.COMPLETED, ReplayPhase.COMPLETED
    if uid != job.uid:
        reason, phase = Reason.ALREADY_COMPLETED, ReplayPhase.ALREADY_COMPLETED
        message = (
            f"a Rewind with this name and spec already completed at {at}, so nothing was moved again. {_HOW_AGAIN}. "
            f"At that time, {done}"
        )
    report = report_end(phase, reason, message, rewind=completed_rewind_status(plan))
    return replace(report, positions_moved=len(plan.moved))


def report_undone(plan: RewindPlan, at: str) -> ReplayReport:
    """Report that a Rewind was undone: the group's offsets are back where they were."""
    message = f"the Rewind was undone at {at}: {describe_rewind(plan, done=True)}. {_NOT_AGAIN}"
    return replace(report_end(ReplayPhase.UNDONE, Reason.UNDONE, message), positions_moved=0)


def report_rewind_refused(job: ReplayJob, why: str) -> ReplayReport:
    """Refuse a Rewind, or its undo. After a refused undo it stays completed, and users may request the undo again."""
    if job.status.phase not in UNDOABLE:
        return report_refused(why)
    return _refuse_undo(job, f"{why}. To try again, run {_format_undo(job)}")


def report_rewind_impossible(job: ReplayJob, why: str) -> ReplayReport:
    """Refuse a Rewind, or its undo, for a reason that another request for the undo wouldn't change."""
    return _refuse_undo(job, why) if job.status.phase in UNDOABLE else report_refused(why)


def _format_undo(job: ReplayJob) -> str:
    return f"kubectl sluice replay undo {job.name} -n {job.namespace}"


def _refuse_undo(job: ReplayJob, why: str) -> ReplayReport:
    report = _give_up_undo(job.status.control, f"the Rewind completed, but couldn't be undone: {why}")
    return replace(report, event="Warning", event_reason=Reason.REFUSED)


def report_undo_cancelled(job: ReplayJob) -> ReplayReport | None:
    """Give up a Rewind's undo if there is a new request to cancel; otherwise None."""
    control = apply_control_tokens(job.annotations, job.status.control, (ControlAct.CANCEL,))
    if control is job.status.control:
        return None
    message = f"the Rewind completed, and its undo was cancelled. To undo it after all, run {_format_undo(job)}"
    return replace(_give_up_undo(control, message), event="Normal", event_reason=Reason.CANCELLED)


def _give_up_undo(control: ReplayControl | None, message: str) -> ReplayReport:
    fields = {"control": control.model_copy(update={"wanted": Wanted.RUN}) if control else None}
    return ReplayReport(standing=ReplayStanding.COMPLETE, reason=Reason.COMPLETED, message=message, fields=fields)


def report_rewind_cancelled(job: ReplayJob, uid: str, at: str) -> ReplayReport:
    """Report that somebody cancelled the Rewind of the object with this ``uid``."""
    what = "the Rewind" if uid == job.uid else "a Rewind with this name and spec"
    message = f"{what} was cancelled at {at}, before any offset was moved. {_NOT_AGAIN}"
    return report_end(ReplayPhase.CANCELLED, Reason.CANCELLED, message)
