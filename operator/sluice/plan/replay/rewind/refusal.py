"""Reasons to refuse a Rewind that has a plan: it would do nothing, or another Rewind is waiting for the same group."""

from collections.abc import Iterable

from sluice.api.objects import ReplayJob
from sluice.api.replay import ENDED
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.replay.rewind.new_group_offsets import RewindPlan, keep_meant
from sluice.plan.replay.suspend_resume_cancel import is_undo_pending
from sluice.plan.warnings.warning_codes import WarningCode


def explain_prevented_move(spec: ReplayJobSpec, plan: RewindPlan, *, has_members: bool) -> str | None:
    """The refusal of a Rewind that moves nothing only because of a direction that its spec doesn't state; or None."""
    rewind = spec.rewind
    # A move forward that skips nothing only passes deleted records, which the consumers would do anyway.
    is_moved = plan.skipped or any(move.shift <= 0 for move in plan.moved)
    if is_moved or rewind.only_back or rewind.only_forward:
        return None
    # Members may have read further than they have committed. But an offset ahead of the group is most likely meant as
    # a skip, which must not wait until it can move the group back.
    if has_members and rewind.to.offset is None:
        return None
    if plan.has_warning(WarningCode.NOT_REACHED):
        return (
            f"group {plan.group} hasn't reached the requested position, and a Rewind to a time or an offset only moves "
            "back, so it wouldn't change any offset. To skip the records before that position, set "
            "spec.rewind.onlyForward"
        )
    if plan.has_warning(WarningCode.ALREADY_PAST):
        return (
            f"group {plan.group} has passed the requested position, and this Rewind only moves forward, so it wouldn't "
            "change any offset. To move the group back to that position, set spec.rewind.onlyBack"
        )
    return None


def explain_second_rewind(job: ReplayJob, plan: RewindPlan, of_group: Iterable[ReplayJob]) -> str | None:
    """The refusal of a Rewind whose partitions an earlier one of the Rewinds ``of_group`` is waiting for; or None."""
    places = [move.place for move in plan.moves]
    for other in of_group:
        if _waits_before(other, job) and keep_meant(other.spec.rewind, places):
            which = f"Rewind {other.name}" if other.namespace == job.namespace else "a Rewind in another namespace"
            return (
                f"{which} is still waiting to move group {plan.group} in the same partitions, and both would move it. "
                "Let that Rewind finish, or cancel it with kubectl sluice replay cancel"
            )
    return None


def _waits_before(other: ReplayJob, job: ReplayJob) -> bool:
    """A Rewind without a phase doesn't wait yet. It may turn out to be invalid, or to have completed long ago."""
    if other.spec.dry_run or other.deleting or other.status.phase is None:
        return False
    if job.status.phase is None:
        return other.status.phase not in ENDED or is_undo_pending(other)
    return other.status.phase not in ENDED and (other.created, other.key) < (job.created, job.key)
