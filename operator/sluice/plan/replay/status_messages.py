"""The reports that a ReplayJob's steps return, with the messages that users read in its status.

Steps only return them. `sluice.engine.replay.status` turns each into the status, an Event and metrics.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from enum import Enum, auto
from typing import Any, Final, Literal

from sluice.api.base import ANNOTATE_COMMAND, DRY_RUN_OF, PAUSED_ANNOTATION
from sluice.api.objects import ReplayJob
from sluice.api.reasons import Reason
from sluice.api.replay import ReplayPhase, ReplayProgress, Wanted
from sluice.api.replay_approval import ReplayApproval
from sluice.api.replay_plan import ReplayPlan
from sluice.plan.approval.approvers import describe_broken_glass
from sluice.plan.offset_ranges import RangesByPartition
from sluice.plan.replay.description.selection import list_filters
from sluice.plan.replay.expression_report import count_unmatched, describe_problems, selects_unevaluated
from sluice.plan.replay.handled_dead_letters import count_unsent, describe_unrecorded, describe_unsent
from sluice.plan.replay.planning.duplicate_warnings import describe_repeats
from sluice.plan.replay.planning.range_warnings import (
    NOTHING,
    describe_curtailed_range,
    describe_empty_topics,
    describe_short_retention,
    explain_empty_plan,
)
from sluice.plan.replay.planning.redrive import (
    describe_sources,
    describe_targets,
    describe_written_targets,
    sends_only_waiting,
)
from sluice.plan.replay.planning.redrive_start_offsets import name_takers
from sluice.plan.replay.rewind.direction import is_skip
from sluice.plan.replay.suspend_resume_cancel import describe_revocation, wanted_state
from sluice.plan.text import format_count, join_sentences, name_items
from sluice.plan.times import format_rfc3339, format_time, to_utc
from sluice.plan.warnings.stored_warnings import find_warnings
from sluice.plan.warnings.warning_codes import WarningCode, list_texts
from sluice.plan.workers.pods import WorkerProblem

IDLE_SECONDS: Final = 60.0
"""Poll interval for a replay that waits for users. A change of the ReplayJob wakes it at once."""
_NOT_AGAIN: Final = "Applying the same spec again won't restart the replay"
_NOT_STARTED: Final = "copying hasn't started"
_NOT_RETRIED: Final = "A refused ReplayJob isn't retried unless you delete it and apply it again"

EventType = Literal["Normal", "Warning"]


class ReplayStanding(Enum):
    """The overall state of a ReplayJob; each value stands for one set of status conditions."""

    IN_PROGRESS = auto()
    SUSPENDED = auto()
    DRY_RUN_DONE = auto()
    COMPLETE = auto()
    TO_BE_UNDONE = auto()
    FAILED = auto()


@dataclass(frozen=True, kw_only=True)
class ReplayReport:
    """A step's changes to a ReplayJob's status, with an Event and metrics. An empty report writes nothing.

    Attributes:
        standing: chooses the conditions, which get ``reason`` and ``message``.
        planned: the plan in words, for the condition ``Planned``.
        fields: values by the Python names of fields of `ReplayJobStatus`.
        patch: values by their JSON names, which are written alone: ``observedGeneration`` stays.
        event: the type of an Event. It has ``reason`` and ``message``, unless the next two attributes give others.
        measured: progress for the metrics.
        positions_moved: for the metric of a Rewind.
        goes_on: the next step runs once the report is stored. Otherwise the report ends the reconciliation.
        requeue_after: seconds until the next reconciliation, unless a later step reports.
    """

    standing: ReplayStanding | None = None
    reason: Reason = Reason.RUNNING
    message: str = ""
    phase: ReplayPhase | None = None
    planned: str | None = None
    fields: Mapping[str, Any] = field(default_factory=dict)
    patch: Mapping[str, str] = field(default_factory=dict)
    event: EventType | None = None
    event_reason: Reason | None = None
    event_message: str = ""
    measured: ReplayProgress | None = None
    positions_moved: int | None = None
    goes_on: bool = False
    requeue_after: float = 0.0


def report_planned(job: ReplayJob, sentence: str, warnings: list[str], **fields: Any) -> ReplayReport:
    """Report a plan that is frozen, or that a dry run shows; ``sentence`` is the plan in words."""
    dry_run = job.spec.dry_run
    return ReplayReport(
        standing=ReplayStanding.DRY_RUN_DONE if dry_run else ReplayStanding.IN_PROGRESS,
        reason=Reason.PLANNED,
        message=f"{sentence}; this is a dry run, so nothing is changed" if dry_run else sentence,
        phase=ReplayPhase.PLANNED,
        planned=sentence,
        fields=fields,
        event="Warning" if warnings else "Normal",
        event_message="; ".join([sentence, *warnings]),
    )


def report_awaiting_approval(job: ReplayJob, sentence: str, message: str, **plan: Any) -> ReplayReport:
    """Report that people have yet to approve the ``plan``, which is ``sentence`` in words."""
    phase = ReplayPhase.AWAITING_APPROVAL
    report = ReplayReport(
        standing=ReplayStanding.IN_PROGRESS,
        reason=Reason.AWAITING_APPROVAL,
        message=message,
        phase=phase,
        planned=sentence,
        fields=plan,
    )
    return replace(report, event=None if job.status.phase is phase else "Normal", requeue_after=IDLE_SECONDS)


def report_approved(approval: ReplayApproval) -> ReplayReport:
    """Report the approvals with which a replay begins; the status keeps them, whatever becomes of the annotations."""
    report = ReplayReport(fields={"approval": approval}, goes_on=True)
    if approval.broken_glass is not None:
        return report  # its Event is the same for every kind
    users = ", ".join(approver.user for approver in approval.approvers)
    message = f"plan {approval.plan_hash} was approved by {users}"
    return replace(report, reason=Reason.APPROVED, message=message, event="Normal")


def report_started(job: ReplayJob, plan: ReplayPlan, now: datetime) -> ReplayReport:
    """Report that workers may run now. The plan is the ledger's, whatever the status said."""
    # As with a Kubernetes Job: the deadline starts again when it is resumed.
    begun = None if job.status.phase is ReplayPhase.SUSPENDED else job.status.start_time
    fields = {"plan": plan, "start_time": begun or now.replace(microsecond=0)}
    running = _report_running(job, plan, job.status.progress, find_worker_problem(job))
    return replace(running, phase=ReplayPhase.RUNNING, fields=fields, goes_on=True)


def report_progress(
    job: ReplayJob, plan: ReplayPlan, measured: ReplayProgress, problem: WorkerProblem | None
) -> ReplayReport | None:
    """Report a running replay's progress; None if the status already shows it.

    ``problem`` explains why the workers aren't running, and is None if they are.
    """
    report, before = _report_running(job, plan, measured, problem), job.status.progress
    words = (report.reason.value, report.message)
    shown = {c.type: (c.reason, c.message) for c in job.status.conditions}  # an error may have left its own
    same_words = shown == {"Ready": words, "Reconciling": words, "Planned": (Reason.PLANNED.value, report.planned)}
    if same_words and before is not None and _worth_writing(before) == _worth_writing(measured):
        return None
    # Publish an Event when a problem first appears, and for each further failure.
    known = find_worker_problem(job)
    warns = problem is not None and problem != known
    if problem is not None and known is not None and problem.reason is known.reason is Reason.WORKERS_NOT_STARTED:
        warns = False
    return replace(report, fields={"progress": measured}, event="Warning" if warns else None)


def _worth_writing(progress: ReplayProgress) -> tuple[object, ...]:
    """The fields of progress whose change is worth a write."""
    return progress.positions, progress.records, progress.holding, progress.outage


def _report_running(
    job: ReplayJob, plan: ReplayPlan, measured: ReplayProgress | None, problem: WorkerProblem | None
) -> ReplayReport:
    if problem is not None:
        reason, message = problem
    elif measured is not None and (outage := measured.outage) is not None:
        reason = Reason(outage.reason)
        message = f"no progress since {format_time(outage.since)}, but the workers keep retrying: {outage.message}"
    elif measured is not None and measured.holding is not None:
        reason, message = Reason.HOLDING, f"the replay is waiting (spec.pace.holdWhile): {measured.holding}"
    else:
        has_begun = measured is not None and measured.offsets_done > 0
        state = "records are being copied" if has_begun else "waiting for the workers to copy records"
        reason, message = Reason.RUNNING, f"{state} to {describe_targets(job.spec)}{_describe_break_glass(job)}"
    return ReplayReport(
        standing=ReplayStanding.IN_PROGRESS, reason=reason, message=message, planned=describe_plan(job, plan)
    )


def find_worker_problem(job: ReplayJob) -> WorkerProblem | None:
    """The problem with its workers that the replay's conditions report, or None."""
    reasons = (Reason.WORKERS_NOT_STARTED, Reason.WORKERS_FAILING)
    return next(
        (WorkerProblem(Reason(c.reason), c.message) for c in job.status.conditions if c.reason in reasons), None
    )


def report_suspended(job: ReplayJob, how_far: str) -> ReplayReport:
    """Report that a replay is suspended, and how to resume it; ``how_far`` is a clause on its progress."""
    reason = Reason.SUSPENDED
    by_annotation = f"set the annotation sluice.dev/resume with {ANNOTATE_COMMAND}"
    waits = f"run kubectl sluice replay resume {job.name} -n {job.namespace} (or {by_annotation})"
    if job.paused:
        unpause = f"remove the annotation {PAUSED_ANNOTATION}"
        suspended = wanted_state(job.status.control) is Wanted.SUSPEND
        reason, waits = Reason.PAUSED, f"{unpause}, and then {waits}" if suspended else unpause
    phase = ReplayPhase.SUSPENDED
    report = ReplayReport(
        standing=ReplayStanding.SUSPENDED,
        reason=reason,
        message=f"the replay is suspended; {how_far}. To continue, {waits}",
        phase=phase,
    )
    return replace(report, event=None if job.status.phase is phase else "Normal", requeue_after=IDLE_SECONDS)


def report_suspended_copy(job: ReplayJob, plan: ReplayPlan, measured: ReplayProgress | None) -> ReplayReport:
    """Report that a Copy or a Redrive is suspended; ``measured`` is None if it hasn't begun."""
    report, fields = report_suspended(job, _how_far(plan, measured)), {"plan": plan, "progress": measured}
    return replace(report, planned=describe_plan(job, plan), fields=fields, measured=measured)


def report_end(
    phase: ReplayPhase, reason: Reason, message: str, event: EventType = "Normal", **fields: Any
) -> ReplayReport:
    """Report the end of a replay in ``phase``; Refused, Cancelled and Failed get the condition ``Failed``."""
    failed = phase in (ReplayPhase.REFUSED, ReplayPhase.CANCELLED, ReplayPhase.FAILED)
    standing = ReplayStanding.FAILED if failed else ReplayStanding.COMPLETE
    return ReplayReport(
        standing=standing,
        reason=reason,
        message=message,
        phase=phase,
        fields=fields,
        event=event,
        measured=fields.get("progress"),
    )


def report_completed(
    job: ReplayJob, plan: ReplayPlan, measured: ReplayProgress, handled: RangesByPartition
) -> ReplayReport:
    """Report that all of the plan is in the target. ``handled`` is as in `LedgerEntry`."""
    goal, began = describe_written_targets(job.spec), _describe_break_glass(job)
    included = selects_unevaluated(job.spec)
    message = describe_outcome(goal, plan, measured, began, included=included, accepted=job.spec.accept or ())
    event: EventType = "Normal"
    if unsent := count_unsent(job.spec, measured):
        message, event = f"{message}. {describe_unsent(unsent, plan, measured, handled)}", "Warning"
    report = report_end(ReplayPhase.COMPLETED, Reason.COMPLETED, message, event, plan=plan, progress=measured)
    return replace(report, planned=describe_plan(job, plan))


def report_completed_before(job: ReplayJob, plan: ReplayPlan, at: str, records: int) -> ReplayReport:
    """Report that an earlier object of this name and spec has completed the replay."""
    message = (
        f"a replay with this name and spec already completed at {at} ({format_count(records, 'record')}), so nothing "
        f"was copied again. {_advise_new_run(job, records)}"
    )
    return report_end(ReplayPhase.ALREADY_COMPLETED, Reason.ALREADY_COMPLETED, message, plan=plan)


def report_refused(why: str) -> ReplayReport:
    """Report that a replay is refused, which ends it before anything is copied or moved."""
    return report_end(ReplayPhase.REFUSED, Reason.REFUSED, why, "Warning")


def report_refused_plan(job: ReplayJob, why: str, plan: ReplayPlan | None) -> ReplayReport:
    """Report that the planner refuses a replay. A dry run also shows the ``plan`` that the replay would have."""
    report = report_refused(why)
    if plan is None or not job.spec.dry_run:
        return report
    return replace(report, planned=describe_plan(job, plan), fields={"plan": plan})


def explain_no_retry(job: ReplayJob, report: ReplayReport) -> ReplayReport:
    """Add to a refusal that it is final. A command's temporary dry run leaves nothing for the user to delete."""
    if report.phase is not ReplayPhase.REFUSED or (job.spec.dry_run and DRY_RUN_OF in job.annotations):
        return report
    how = " with another name or spec.runId" if is_skip(job.spec) else ""
    return replace(report, message=f"{report.message}. {_NOT_RETRIED}{how}")


def report_failed(reason: Reason, message: str, measured: ReplayProgress | None) -> ReplayReport:
    """Report that a replay has failed, with its last known progress."""
    if unrecorded := describe_unrecorded(measured):
        message = join_sentences([message, unrecorded])
    return report_end(ReplayPhase.FAILED, reason, message, "Warning", progress=measured)


def report_cancelled(job: ReplayJob, at: str, plan: ReplayPlan | None, measured: ReplayProgress | None) -> ReplayReport:
    """Report that somebody cancelled the replay. What was committed stays in the target."""
    message = f"the replay was cancelled at {at}; {_describe_stop(job, plan, measured)}"
    # If progress can't be measured any more, the last known one stays.
    fields = {"plan": plan or job.status.plan, "progress": measured or job.status.progress}
    return replace(report_end(ReplayPhase.CANCELLED, Reason.CANCELLED, message), fields=fields, measured=measured)


def report_revoked(
    job: ReplayJob, at: str, plan: ReplayPlan | None, measured: ReplayProgress | None, shared_login: str | None
) -> ReplayReport:
    """Report that the workers' access was revoked; ``shared_login`` is the warning if they had shared credentials."""
    message = f"the replay's credentials were revoked at {at} {describe_revocation(job.annotations)}"
    message += f"; {_describe_stop(job, plan, measured)}"
    if shared_login is not None:
        message += f". The revocation stopped the workers, but their credentials still work: {shared_login}"
    return replace(report_cancelled(job, at, plan, measured), reason=Reason.REVOKED, message=message, event="Warning")


def report_cancelled_before(job: ReplayJob, plan: ReplayPlan | None, at: str, records: int) -> ReplayReport:
    """Report that an earlier object of this name and spec was cancelled."""
    message = (
        f"a replay with this name and spec was cancelled at {at}, after copying {format_count(records, 'record')}. "
        f"{_NOT_AGAIN}. {_advise_new_run(job, records)}"
    )
    return report_end(ReplayPhase.CANCELLED, Reason.CANCELLED, message, plan=plan)


def report_successor(job: ReplayJob, plan: ReplayPlan, at: str, records: int, missing: str) -> ReplayReport:
    """Report that another spec took over from an earlier object; ``missing`` is a clause on what neither copied."""
    message = (
        f"a replay with this name and spec had started, but this ReplayJob continued it with a different spec at {at}: "
        f"{missing}. {_NOT_AGAIN}. {_advise_new_run(job, records)}"
    )
    return report_end(ReplayPhase.CANCELLED, Reason.CANCELLED, message, plan=plan)


def describe_plan(job: ReplayJob, plan: ReplayPlan) -> str:
    """The plan of a Copy or a Redrive in one sentence."""
    partitions = format_count(len(plan.partitions), "partition")
    offsets = f"{format_count(plan.offsets, 'offset')} in {partitions} of {describe_sources(job.spec)}"
    action = (
        f"read {offsets}, and copy the records that pass the filters" if list_filters(job.spec) else f"copy {offsets}"
    )
    return f"the plan is to {action} to {describe_targets(job.spec)} (plan {plan.hash})"


def _describe_break_glass(job: ReplayJob) -> str:
    approval = job.status.approval
    return f"; the replay started {describe_broken_glass(approval)}" if approval and approval.broken_glass else ""


def _describe_stop(job: ReplayJob, plan: ReplayPlan | None, measured: ReplayProgress | None) -> str:
    clauses = [_how_far(plan, measured) if plan else _NOT_STARTED, describe_unrecorded(measured)]
    advice = _advise_new_run(job, measured.records if measured else 0)
    return f"{'; '.join(filter(None, clauses))}. {_NOT_AGAIN}. {advice}"


def _advise_new_run(job: ReplayJob, records: int) -> str:
    """The way to more records after a replay has ended for good; ``records`` is the number that it has written."""
    if sends_only_waiting(job.spec):
        advice = "To continue with the dead letters that are still waiting, create the same Redrive with another name"
        if (group := job.spec.source.dead_letters_of) is None:
            return advice
        command = f"kubectl sluice group redrive {group} -n {job.namespace}"
        return f"{advice}. To send all of the group's waiting dead letters, run {command}"
    advice = "To copy the whole range again, delete this ReplayJob and apply it with another spec.runId"
    if records and job.spec.skip_present is None:
        return f"{advice}. The target then receives the records that were already copied a second time"
    return advice


def _how_far(plan: ReplayPlan, measured: ReplayProgress | None) -> str:
    if measured is None:
        return _NOT_STARTED
    return (
        f"it has processed {measured.offsets_done:,} of {plan.offsets:,} offsets and written "
        f"{format_count(measured.records, 'record')}"
    )


def describe_outcome(
    goal: str,
    plan: ReplayPlan,
    measured: ReplayProgress,
    began: str = "",
    *,
    included: bool = False,
    accepted: Sequence[str] = (),
) -> str:
    """The message of a completed replay; ``goal`` names its targets, ``began`` is a clause on a break-glass.

    The first words give the verdict, because people often read no further. A replay has succeeded if the target has
    all that the spec asks for; records that the spec itself excludes are no shortfall.

    ``included``: the replay has selected the records for which its expression can't be evaluated. ``accepted`` is
    ``spec.accept``.
    """
    repeats = describe_repeats(plan, measured.present)
    once = ""
    if measured.records and not repeats:
        once = " exactly once" if measured.records == 1 else ", each exactly once"
    copied = f"{format_count(measured.records, 'record', 'were')} copied to {goal}{once}{began}"
    excluded = list(_describe_excluded(plan, measured, included))
    shortfalls = list(_describe_shortfalls(measured, included))
    why_none = None
    if not (measured.records or excluded or shortfalls):
        why_none = explain_empty_plan(plan) or f"{NOTHING}: {_explain_no_records(plan)}"
    clauses = [*shortfalls, describe_curtailed_range(plan)]
    if measured.records:
        clauses = [describe_short_retention(plan), *clauses, repeats]  # losses before repeats, as in the plan
    warnings = list(filter(None, [*clauses, describe_unrecorded(measured), _describe_risks(plan, accepted)]))
    notes = [why_none, *excluded, describe_empty_topics(plan), name_takers(plan), _describe_sampled_end(plan)]
    verdict = "succeeded" if measured.records else "completed"
    if warnings:
        verdict = "completed with warnings"
    return "; ".join([f"the replay {verdict}: {copied}", *warnings, *filter(None, notes)])


def _describe_risks(plan: ReplayPlan, accepted: Sequence[str]) -> str | None:
    """A clause on those of the accepted risks that the plan has."""
    taken = [code for code in accepted if code in (plan.warning_codes or ())]
    return f"it ran with the accepted {name_items('risk', taken)} (see status.plan.warnings)" if taken else None


def _describe_excluded(plan: ReplayPlan, measured: ReplayProgress, included: bool) -> Iterator[str]:
    """Clauses on the records that the replay wasn't meant to copy."""
    if count := count_unmatched(measured, included=included):
        yield f"{format_count(count, 'record')} didn't match the filters"
    if count := measured.foreign:
        yield f"{format_count(count, 'dead letter')} of other groups {_was_not(count)} sent"
    if count := measured.superseded:
        yield f"{format_count(count, 'record', 'were')} superseded by newer records with the same key in the target"
    if (count := measured.present) and plan.destinations:
        yield f"{format_count(count, 'dead letter', 'were')} already covered by a later one for the same record"
    elif count:
        yield f"{format_count(count, 'record', 'were')} already in the target"
    yield from list_texts(find_warnings(plan, WarningCode.DEAD_LETTERS_LEFT_OUT))


def _describe_shortfalls(measured: ReplayProgress, included: bool) -> Iterator[str]:
    """Clauses on the records that didn't reach the target as the user meant them to."""
    yield from describe_problems(measured.expression_problems or (), included=included)
    if count := measured.copies:
        yield (
            f"{format_count(count, 'record', 'were')} sent with only key and value, because the original no longer"
            " exists"
        )
    if count := measured.exhausted:
        yield f"{format_count(count, 'dead letter')} had reached spec.redrive.maxReplays and {_was_not(count)} sent"
    if count := measured.unroutable:
        yield (
            f"{format_count(count, 'dead letter')} couldn't be routed to a target and {_was_not(count)} sent"
            " (see status.progress.invalidRecords)"
        )
    if count := measured.unresolvable:
        yield (
            f"{format_count(count, 'dead letter')} {_was_not(count)} sent, because the original record no longer exists"
        )
    if count := measured.expired:
        yield (
            f"{format_count(count, 'offset', 'are')} missing, because the source's retention deleted the records"
            " before they were copied"
        )
    if count := measured.invalid:
        yield (
            f"{format_count(count, 'record', 'were')} invalid and {_was_not(count)} copied"
            " (see status.progress.invalidRecords)"
        )


def _was_not(count: int) -> str:
    return "wasn't" if count == 1 else "weren't"


def _describe_sampled_end(plan: ReplayPlan) -> str | None:
    """A clause if the end of a range by time rests on a sample, which is the usual case. The plan has the details."""
    if (first := next((part for part in plan.partitions if part.unread_from is not None), None)) is None:
        return None
    where = f"offset {first.unread_from} of partition {first.partition}{f' of {first.topic}' if first.topic else ''}"
    return f"a sample from {where} onward had no late records"


def _explain_no_records(plan: ReplayPlan) -> str:
    if plan.from_time is None and plan.to_time is None:
        return "its offsets contain no committed records, or the records were deleted"
    since = f" at or after {format_rfc3339(to_utc(plan.from_time))}" if plan.from_time else ""
    until = f" before {format_rfc3339(to_utc(plan.to_time))}" if plan.to_time else ""
    return f"none of the records that were read has a timestamp{since}{' and' if since and until else ''}{until}"
