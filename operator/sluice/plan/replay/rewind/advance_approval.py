"""Approvals that are given while a group's consumers still run, so that the outage includes no wait for an approver.

The group's offsets keep changing until its consumers stop. So such a plan is identified by its target offsets and by
the most that it may skip, and keeps its hash when the moves are planned again after the stop.
"""

from dataclasses import replace
from datetime import datetime, timedelta

from sluice.api.objects import ReplayJob
from sluice.api.replay_rewind import Rewind
from sluice.plan.approval.approvers import broken_glass, decide_approval
from sluice.plan.late_requests import REQUEST_LIMIT
from sluice.plan.replay.rewind.direction import apply_direction
from sluice.plan.replay.rewind.new_group_offsets import (
    RewindInput,
    RewindPlan,
    RewindPlanResult,
    TargetOffset,
    plan_rewind,
    planned_partitions,
)
from sluice.plan.text import describe_partitions, format_count
from sluice.plan.times import format_time
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence


def has_fixed_target(rewind: Rewind) -> bool:
    """Whether the new offsets are known before the consumers stop: those of a time, an offset or a snapshot."""
    return rewind.to.at is None and rewind.to.shift is None


def has_unused_break_glass(job: ReplayJob) -> bool:
    """Whether somebody has skipped the approvals before there was a plan. That applies to the first plan."""
    return broken_glass(job.annotations, "", job.status.approval) is not None


def is_approved(job: ReplayJob, plan: RewindPlan, needed: int) -> bool:
    """Whether the plan has the ``needed`` approvals, or a break-glass."""
    return decide_approval(job.name, job.annotations, needed, plan.hash, job.status.approval).waits is None


def plan_in_advance(rewind: Rewind, job: str, observed: RewindInput, now: datetime) -> RewindPlanResult:
    """Plan a Rewind with a fixed target while the group has members; ``job`` is the ReplayJob's name.

    The first plan only finds the target offsets. The returned plan also records, for each partition, the offset from
    which the approval allows the group to skip records.
    """
    # With onlyBack, a partition that needs no move now needs one as soon as the group has passed its target.
    # With onlyForward, the approver sees the requested target, and not wherever the group happens to be.
    in_any_direction = rewind.model_copy(update={"only_back": False, "only_forward": False})
    unrestricted = plan_rewind(in_any_direction, job, observed, now)
    if unrestricted.plan is None:
        return unrestricted
    places = set(planned_partitions(rewind, observed))
    targets = {}
    for move in unrestricted.plan.moves:
        if move.place not in places:
            continue
        if move.before is None or rewind.only_back:
            targets[move.place] = TargetOffset(move.after, skip_from=move.after)
        else:
            targets[move.place] = TargetOffset(move.after, skip_from=min(move.before, move.after))
    return plan_rewind(rewind, job, replace(observed, targets=targets, targets_planned_at=format_time(now)), now)


def keep_targets(plan: RewindPlan, observed: RewindInput) -> RewindInput:
    """The input for planning the moves again, under the hash of a ``plan`` that was made in advance."""
    return replace(observed, targets=plan.targets, targets_planned_at=plan.targets_planned_at)


def find_approval_end(job: ReplayJob) -> datetime | None:
    """The time at which the approval of the plan in the status ends; None unless it was approved in advance."""
    plan = job.status.rewind
    if plan is None or not plan.in_advance:
        return None
    return _find_end(job, plan.hash)


def _find_end(job: ReplayJob, plan_hash: str) -> datetime | None:
    """The time counts from the request of the last approver, so that neither an outage nor a suspension extends it."""
    approval = job.status.approval
    if approval is None or approval.plan_hash != plan_hash:
        return None
    times = [approver.at for approver in approval.approvers]
    if approval.broken_glass is not None:
        times.append(approval.broken_glass.at)
    approved_at = max(map(datetime.fromisoformat, times))
    return approved_at + timedelta(seconds=job.spec.rewind.wait_for_inactive_seconds)


def explain_outdated_plan(job: ReplayJob, plan: RewindPlan, observed: RewindInput, now: datetime) -> str | None:
    """The reason that a plan that was made in advance, or its approval, no longer applies; or None."""
    end = _find_end(job, plan.hash)
    if end is not None and now >= end:
        return f"its approval ended at {format_time(end)}"
    return explain_uncovered_change(apply_direction(job.spec), plan, observed)


def explain_abandoned_plan(job: ReplayJob, plan: RewindPlan, now: datetime) -> str | None:
    """The reason to refuse a plan that waits for no approval any more, although nobody has given one; or None.

    Removing a policy must not release an old request that everybody has forgotten.
    """
    if _find_end(job, plan.hash) is not None:
        return None
    deadline = plan.planned_at + timedelta(seconds=job.spec.rewind.wait_for_inactive_seconds) + REQUEST_LIMIT
    if now <= deadline:
        return None
    return (
        f"no policy requires an approval any more, but the request expired at {format_time(deadline)} without one. "
        "Check that the group still needs to be moved"
    )


def explain_uncovered_change(rewind: Rewind, plan: RewindPlan, observed: RewindInput) -> str | None:
    """A change of the group or its topics that the approval of a plan's targets doesn't cover; or None.

    It does cover a group that reads on, and a target that retention deletes: the group then starts at the first
    remaining record, as it would if retention had come right after the Rewind.
    """
    places = planned_partitions(rewind, keep_targets(plan, observed))
    if added := sorted(set(places) - set(plan.targets)):
        return f"the Rewind now also applies to {describe_partitions(added)}"
    if removed := sorted(set(plan.targets) - set(places)):
        return f"the Rewind no longer applies to {describe_partitions(removed)}"
    for name, topic_id in plan.topic_ids.items():
        if observed.topics[name].id != topic_id:
            return f"topic {name} was deleted and created again"
    truncated = []
    behind = []
    for place in places:
        target = plan.targets[place]
        bounds = observed.bounds[place]
        committed = observed.positions.get(place)
        if target.offset > bounds.latest:
            truncated.append(place)
        elif committed is not None and max(committed, bounds.start) < target.skip_from:
            behind.append(place)
    if truncated:
        return f"the target is now beyond the end of {describe_partitions(truncated)}"
    if behind and not rewind.only_back:
        return f"the group has moved back in {describe_partitions(behind)}, and would skip more records"
    return None


@warning_sentence(WarningCode.PLAN_REPLACED)
def warn_of_replaced_plan(plan_hash: str, why: str) -> str:
    """The warning in a plan that needs approvals of its own."""
    return f"this plan replaces plan {plan_hash}, because {why}"


def warn_of_approvals(rewind: Rewind, needed: int) -> ReplayWarning:
    """Tell the user of a running group whether the ``needed`` approvals come before or after the consumers' stop."""
    if has_fixed_target(rewind):
        return _warn_of_approval_before_stop(needed)
    return _warn_of_approval_after_stop(needed)


@warning_sentence(WarningCode.APPROVAL_BEFORE_STOP)
def _warn_of_approval_before_stop(needed: int) -> str:
    return (
        f"the Rewind needs {format_count(needed, 'approval')}, which can be given while the consumers are running: "
        "don't stop them until the plan is approved"
    )


@warning_sentence(WarningCode.APPROVAL_AFTER_STOP)
def _warn_of_approval_after_stop(needed: int) -> str:
    return (
        f"the Rewind will need {format_count(needed, 'approval')} after the consumers have stopped, and they have to "
        "remain stopped until then. To get it approved while they are running, rewind to a time or an offset instead"
    )


@warning_sentence(WarningCode.APPROVAL_NEEDED)
def warn_of_approval_first(needed: int) -> str:
    """The consumers have stopped already, so the wait for an approver adds to their outage."""
    return f"the Rewind needs {format_count(needed, 'approval')} before it moves the group"
