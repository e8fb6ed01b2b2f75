"""Opens a standby whose ``restoreFrom`` was removed: as a failover would, or without the archive if that is lost."""

from collections.abc import Awaitable, Callable
from datetime import timedelta
from typing import Final

from sluice.api.base import REQUESTED_BY
from sluice.api.replay_approval import ReplayApproval
from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.api.standby import StandbyState
from sluice.archive.errors import ArchiveError
from sluice.engine.restore.finishing import audit_restore_start
from sluice.engine.restore.step import RestorePass
from sluice.engine.runtime.approval_bypass_reporting import report_broken_glass
from sluice.engine.runtime.errors import ChangedError, UserError, WaitingError
from sluice.engine.runtime.finalizers import require_unchanged
from sluice.engine.standby.approvals import judge_approvals
from sluice.engine.standby.attempts import FailedAttempt
from sluice.engine.standby.forced_end import abandon_standby
from sluice.engine.standby.promotion import cancel_promotion
from sluice.engine.standby.step import KnownStandby, StandbyPass
from sluice.engine.standby.topics import list_remaining_copies
from sluice.engine.standby.workers import StandbyWorkers
from sluice.journal.restore_record import RestoreRecord, RestoreStage
from sluice.plan.approval.approvers import ApprovalRuling
from sluice.plan.restore.status_messages import RestoreReport, report_interruption
from sluice.plan.standby.description import list_left_behind_in_opening
from sluice.plan.standby.handover import HandoverStage
from sluice.plan.standby.key_removal import find_erased_topics
from sluice.plan.standby.opening import HOW_TO_CONFIRM, UNCANCELLED_PROMOTION, explain_opening, refuse_erased_keys
from sluice.plan.standby.promotion import hash_promotion, is_own_request, list_left_behind
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.standby.status import describe_standby, report_standby_interruption
from sluice.plan.times import describe_duration, format_time

_PATIENCE: Final = timedelta(minutes=1)
"""A brief outage of the bucket must not cost records, but a standby must remain usable if the bucket is lost."""
_PATIENCE_AFTER_PROMOTION: Final = timedelta(minutes=5)
"""Only the bucket can reopen a closed primary, or show that this standby has already taken over."""

_Result = RestoreRecord | RestoreReport


async def open_standby(
    current: RestorePass,
    known: KnownStandby,
    workers: StandbyWorkers,
    advance: Callable[[StandbyPass], Awaitable[_Result]],
) -> _Result:
    """Take the next steps to turn a standby whose ``restoreFrom`` was removed into an independent cluster.

    ``advance`` takes the steps of a failover. If the archive can't be followed, the standby waits for a while, and then
    opens with the records that it has. ``known.without_archive_since`` tracks how long it has waited.
    """
    step = None
    since = known.without_archive_since or current.context.clock()
    # The waiting time is reset here, and put back below if the archive still can't be followed.
    known.without_archive_since = None
    try:
        step = await StandbyPass.open(current, known)
        if _has_promotion_to_cancel(step):  # without waiting for approvals, because the primary may be closed
            await cancel_promotion(step, workers)
        result = await advance(step)
    except ChangedError:
        raise
    except (ArchiveError, UserError, WaitingError) as error:
        # The user can confirm this damage, so it is no reason to open without the archive.
        if isinstance(error, ArchiveError) and (error.entries or error.blocking_object):
            error.offer(HOW_TO_CONFIRM)
            raise
        if not isinstance(error, ArchiveError) and step is not None and step.seen_commit:
            raise  # the standby can follow the archive, so the error would stop a failover too
        known.without_archive_since = since
        result = await _open_without_archive(current, known, workers, step, str(error))
    return explain_opening(result) if isinstance(result, RestoreReport) else result


def _has_promotion_to_cancel(step: StandbyPass) -> bool:
    if is_own_request(step.handover, step.record):
        return step.handover.stage is not HandoverStage.PROMOTED
    return step.record.promotion is not None and not step.record.promotion.is_opening


async def _open_without_archive(
    current: RestorePass, known: KnownStandby, workers: StandbyWorkers, step: StandbyPass | None, why: str
) -> _Result:
    """Wait for the approvals and for the archive, and then open the standby with the records that it has.

    ``why`` is the error that keeps the standby from following the archive. ``step`` is None if the archive couldn't
    even be opened. The standby also waits until the spec gives up each topic that may contain an erased key.
    """
    record = known.record
    now = current.context.clock()
    ruling = _judge_opening(current, record)
    is_promoting = record.promotion is not None and not record.promotion.is_opening
    patience = _PATIENCE_AFTER_PROMOTION if is_promoting else _PATIENCE
    erased = await _find_topics_with_erased_keys(current, record, step)
    unconfirmed = sorted(erased.difference(list_left_behind(current.restore_from)))
    waited = abs(now - (known.without_archive_since or now))

    if ruling.waits is not None or unconfirmed or waited < patience:
        await workers.withdraw_unused_key(current.cluster)
        message = _describe_wait(why, patience, unconfirmed, ruling)
        status = report_interruption(known.recall_status(current), message)
        status = report_standby_interruption(status, why, now)
        status = _add_approval_state(status, current, record, ruling)
        return RestoreReport(status, is_blocked=bool(unconfirmed) and ruling.waits is None)

    await require_unchanged(current.context, current.cluster)
    if ruling.approval is not None:
        await _audit_approval(current, known, ruling.approval)
    warnings = [UNCANCELLED_PROMOTION] if is_promoting else []
    if step is not None:
        step.problems = [why]
    way = step or FailedAttempt(why)
    return await abandon_standby(current, known, workers, way, is_failover=False, warnings=warnings)


def _judge_opening(current: RestorePass, record: StandbyRecord) -> ApprovalRuling:
    """Check the approvals of the request in the spec, unless the record shows that it was approved already."""
    spec = current.restore_from
    approved = record.promotion
    if approved is not None and (approved.opened_commit > 0 or approved.request.id == hash_promotion(spec, record)):
        return ApprovalRuling()
    return judge_approvals(current, record, spec.promote) if spec.promote else ApprovalRuling()


def _describe_wait(why: str, patience: timedelta, unconfirmed: list[str], ruling: ApprovalRuling) -> str:
    """The message of a standby that doesn't open yet. ``unconfirmed`` are topics that still contain erased keys."""
    if unconfirmed:
        message = f"the standby can't follow its archive: {why.rstrip('.')}. {refuse_erased_keys(unconfirmed)}"
    else:
        message = (
            f"the standby can't follow its archive, so it opens with the records that it has if that lasts"
            f" {describe_duration(patience)}. The cause is: {why}"
        )
    return message if ruling.waits is None else f"{ruling.waits}. Also, {message}"


def _add_approval_state(
    status: RestoreStatus, current: RestorePass, record: StandbyRecord, ruling: ApprovalRuling
) -> RestoreStatus:
    spec = current.restore_from
    fields: dict[str, object] = {"plan_hash": hash_promotion(spec, record)}
    if ruling.waits is None:
        fields |= {"phase": RestorePhase.RUNNING, "left_behind": None}
    else:
        fields |= {"phase": RestorePhase.AWAITING_APPROVAL, "left_behind": list_left_behind_in_opening(spec)}
    return status.model_copy(update=fields)


async def _find_topics_with_erased_keys(
    current: RestorePass, record: StandbyRecord, step: StandbyPass | None
) -> set[str]:
    """The topics that may contain an erased key, except those that were deleted on the standby."""
    names = find_erased_topics(record, step.repository.catalog.amendments.erased if step else ())
    return await list_remaining_copies(current.admin, record, names)


async def _audit_approval(current: RestorePass, known: KnownStandby, approval: ReplayApproval) -> None:
    context = current.context
    cluster = current.cluster
    record = known.record
    report_broken_glass(context, cluster, approval)
    status = describe_standby(record, {}, StandbyState.PROMOTING)
    status = status.model_copy(update={"approval": approval, "plan_hash": approval.plan_hash})
    requested_by = cluster.annotations.get(REQUESTED_BY, "")
    audited = RestoreRecord(RestoreStage.COPYING, known.recall_plan(current), status, requested_by)
    left_behind = list(list_left_behind(current.restore_from))
    detail = {"promotion": "Opening", "primary": record.primary_kafka_id, "leftBehind": left_behind}
    await audit_restore_start(current, audited, detail, format_time(context.clock()))
