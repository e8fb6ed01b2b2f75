"""The steps of a failover with the confirmation ``openNow``, until its workers have had a last minute to copy.

After the approval, the standby no longer follows in the usual way, because that may replace a running worker with one
that can't start, or delete a topic that no worker can fill again.
"""

from collections.abc import Awaitable, Callable
from functools import partial

from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.api.standby import Promotion, PromotionMode, StandbyState
from sluice.engine.restore.step import RestorePass
from sluice.engine.standby.approvals import judge_approvals, remember_primary_approvals
from sluice.engine.standby.attempts import FailedAttempt, attempt, reach_bucket
from sluice.engine.standby.forced_end import abandon_standby
from sluice.engine.standby.last_commit import read_last_commit
from sluice.engine.standby.promotion import record_approval
from sluice.engine.standby.step import KnownStandby, StandbyPass
from sluice.engine.standby.workers import StandbyWorkers
from sluice.journal.restore_record import RestoreRecord
from sluice.plan.restore.status_messages import RestoreReport, report_interruption
from sluice.plan.standby.open_now import describe_last_minute, is_minute_over
from sluice.plan.standby.promotion import hash_promotion
from sluice.plan.standby.record import ApprovedPromotion
from sluice.plan.standby.status import report_standby_interruption, update_standby

_Result = RestoreRecord | RestoreReport


async def open_now(
    current: RestorePass,
    known: KnownStandby,
    workers: StandbyWorkers,
    wanted: Promotion,
    follow: Callable[[StandbyPass], Awaitable[_Result]],
) -> _Result:
    """Take the next step of the ``wanted`` failover. ``follow`` keeps the standby following until its approval."""
    step = await reach_bucket(current, known)
    approved = known.record.promotion
    if approved is None or approved.request.id != hash_promotion(current.restore_from, known.record):
        if isinstance(step, StandbyPass):
            await remember_primary_approvals(step)
        ruling = judge_approvals(current, known.record, wanted)
        if ruling.waits is not None:
            return await _wait_for_approval(current, known, follow, step, ruling.waits)
        approved = await record_approval(current, known, wanted, ruling.approval, known.recall_plan(current))

    successor = step.find_replacement() if isinstance(step, StandbyPass) else ""
    why_unread = step.why if isinstance(step, FailedAttempt) else ""
    # This comes first, so that the status shows the failover even if an error interrupts its last steps.
    known.status = _describe_promoting(
        current, known, approved, describe_last_minute(known.record, why_unread, successor)
    )
    # If another cluster is the primary, the minute lets the user read that, and cancel.
    is_ready = not successor and await _has_all_records(step)
    if is_ready or is_minute_over(approved.request, current.context.archives.read_clock_ms()):
        return await abandon_standby(current, known, workers, step, is_failover=True)
    return RestoreReport(known.status)


async def _wait_for_approval(
    current: RestorePass,
    known: KnownStandby,
    follow: Callable[[StandbyPass], Awaitable[_Result]],
    step: StandbyPass | FailedAttempt,
    waits: str,
) -> _Result:
    """Follow the archive if that is possible. In any case, the status shows the request that needs the approval."""

    async def follow_archive() -> _Result:
        return await follow(await StandbyPass.open(current, known))

    result = step if isinstance(step, FailedAttempt) else await attempt(current, follow_archive)
    if not isinstance(result, FailedAttempt):
        return result
    message = f"{waits}. Also, the standby can't follow its archive: {result.why}"
    status = report_interruption(known.recall_status(current), message)
    status = report_standby_interruption(status, result.why, current.context.clock())
    plan_hash = hash_promotion(current.restore_from, known.record)
    fields = {"phase": RestorePhase.AWAITING_APPROVAL, "plan_hash": plan_hash, "approval": None}
    return RestoreReport(status.model_copy(update=fields))


async def _has_all_records(step: StandbyPass | FailedAttempt) -> bool:
    """Whether the archive shows that the workers have nothing left to copy."""
    if isinstance(step, FailedAttempt):
        return False
    return await attempt(step.current, partial(_has_reached_last_commit, step)) is True


async def _has_reached_last_commit(step: StandbyPass) -> bool:
    await step.repository.catalog.refresh()
    last = await read_last_commit(step)
    newest = await step.read_point_before(last.number)
    await step.read_positions()
    return newest is not None and step.assess(newest).has_reached(last.number)


def _describe_promoting(
    current: RestorePass, known: KnownStandby, approved: ApprovedPromotion, message: str
) -> RestoreStatus:
    """The standby's last status may be hours old, and the commands take an old delay for a stopped operator."""
    status = report_interruption(known.recall_status(current), message)
    status = update_standby(
        report_standby_interruption(status, message, current.context.clock()),
        state=StandbyState.PROMOTING,
        promotion=PromotionMode.FAILOVER,
        failover_blockers=None,
    )
    fields = {"phase": RestorePhase.RUNNING, "plan_hash": approved.request.id, "approval": approved.approval}
    return status.model_copy(update=fields)
