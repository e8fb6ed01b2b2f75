"""The end of a standby that opens with the records that it has, with or without its archive.

Only the standby's own Kafka cluster has to work. Each step that needs the bucket is tried, and its failure becomes a
warning. The findings go into the standby's record before the topics open, because the opening destroys the offset map,
and a restarted operator may no longer reach the bucket. That write is the point of no return.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from sluice.api.standby import PreviousPrimary, PromotionMode
from sluice.engine.restore.step import RestorePass
from sluice.engine.runtime.finalizers import require_unchanged
from sluice.engine.standby.agreement import leave_agreement, sign_takeover
from sluice.engine.standby.attempts import SHORT_PATIENCE, FailedAttempt, attempt, attempt_repeatedly
from sluice.engine.standby.ending import add_other_ids, audit_standby_end, make_final_record, open_topics
from sluice.engine.standby.last_comparison import examine_standby
from sluice.engine.standby.proofs import add_proof
from sluice.engine.standby.remaining_keys import report_remaining_keys
from sluice.engine.standby.step import KnownStandby, StandbyPass
from sluice.engine.standby.waiting_dead_letters import read_waiting_at_forced_end
from sluice.engine.standby.workers import StandbyWorkers
from sluice.journal.replay_positions import end_worker_transactions, read_positions
from sluice.journal.restore_record import RestoreRecord
from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.kafka_types import list_leaderless
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.restore.progress import Positions
from sluice.plan.standby import forced_end
from sluice.plan.standby.allowed_standbys import explain_unlisted_promotion
from sluice.plan.standby.handover import HandoverStage
from sluice.plan.standby.record import ForcedEnd, StandbyRecord
from sluice.plan.standby.status import describe_previous_primary, describe_unclosed_primary, report_standby_end
from sluice.plan.standby.takeover import has_taken_over
from sluice.plan.standby.vanished_groups import warn_of_revived_groups


async def abandon_standby(
    current: RestorePass,
    known: KnownStandby,
    workers: StandbyWorkers,
    step: StandbyPass | FailedAttempt,
    *,
    is_failover: bool,
    warnings: Sequence[str] = (),
) -> RestoreRecord:
    """Stop following, open the standby with the records that it has, and return its final record.

    ``step`` is the way to the bucket, if there is one. Unless the end ``is_failover``, the result is an independent
    copy. ``warnings`` are added to the result.
    """
    await workers.remove(current, known.record.plan)
    warnings = [*await _fence_workers(current, known.record), *warnings]
    positions = await _read_final_positions(current, known.record)
    end = await examine_standby(current, known, step, positions)
    end = replace(end, is_failover=is_failover, warnings=(*end.warnings, *warnings))
    await require_unchanged(current.context, current.cluster)
    await known.save(current, replace(known.record, forced_end=end))
    return await finish_forced_end(current, known, step, end)


async def _fence_workers(current: RestorePass, record: StandbyRecord) -> list[str]:
    """Fence the workers, and return a warning if a partition without a leader keeps a transaction from ending."""
    admin = current.admin
    names = list(record.topics)
    leaderless = list_leaderless((await admin.describe_topics(names)).values())
    end = partial(end_worker_transactions, admin, current.context.fence, current.run_name, written=names)
    if not leaderless:
        await end(range(record.parallelism))
        return []
    # Kafka fences a worker with the first request, but doesn't respond until all partitions have got their markers.
    results = [await attempt(current, partial(end, [shard]), SHORT_PATIENCE) for shard in range(record.parallelism)]
    is_stuck = any(isinstance(result, FailedAttempt) for result in results)
    return [forced_end.warn_of_leaderless(leaderless, has_open_transaction=is_stuck)]


async def _read_final_positions(current: RestorePass, record: StandbyRecord) -> Positions:
    found = await read_positions(current.admin, current.run_name, require_stable=True)
    return {place: position for place, position in found.items() if place in record.fills}


async def finish_forced_end(
    current: RestorePass, known: KnownStandby, step: StandbyPass | FailedAttempt, end: ForcedEnd
) -> RestoreRecord:
    """Close the primary if that is wanted and possible, and open the topics. This can be repeated."""
    previous_primary = None
    warnings = warn_of_revived_groups(known.record.vanished_groups)
    if end.is_failover:
        outcome = await _replace_primary(step, end)
        if isinstance(outcome, FailedAttempt):
            previous_primary = describe_unclosed_primary(forced_end.UNRECORDED, known.record.primary_kafka_id)
            warnings.append(forced_end.warn_of_unrecorded_failover(outcome.why))
            # The primary may go on accepting records for any topic, and nobody is going to count them.
            end = replace(end, incomplete=tuple(sorted({*end.incomplete, *known.record.topics})))
        elif isinstance(outcome, PreviousPrimary):
            previous_primary = outcome
        else:
            end = replace(end, is_failover=False, successor=outcome)
            await known.save(current, replace(known.record, forced_end=end))
    if not end.is_failover and isinstance(step, StandbyPass):
        await attempt(current, partial(_leave, step), SHORT_PATIENCE)  # a standby that remains listed blocks nothing

    record = known.record
    warnings += end.warnings
    found = (
        step if isinstance(step, FailedAttempt) else await attempt_repeatedly(current, partial(_read_plan, step, end))
    )
    plan, erased = (record.plan, ()) if isinstance(found, FailedAttempt) else found
    if isinstance(found, FailedAttempt) and end.newest_commit:  # otherwise, the warnings already include this
        warnings.append(forced_end.warn_of_unread_archive(found.why))

    positions = await _read_final_positions(current, record)
    status = forced_end.describe_forced_end(record, positions, end, previous_primary)
    plan = forced_end.date_plan(plan, status, current.context.archives.read_clock_ms())
    requested_by = record.promotion.request.requested_by if record.promotion and end.is_failover else ""
    final = make_final_record(record, plan, status, positions, requested_by)
    waiting = await read_waiting_at_forced_end(current, plan)
    warnings = [*await open_topics(current, final, positions, waiting, is_forced=True), *warnings]
    mode = PromotionMode.FAILOVER if end.is_failover else None
    result = report_standby_end(status, mode, warnings, current.context.clock(), end.incomplete)
    result = forced_end.mention_successor(result, record, end.successor)
    return await audit_standby_end(current, final, await report_remaining_keys(current, record, erased, result))


async def _replace_primary(step: StandbyPass | FailedAttempt, end: ForcedEnd) -> PreviousPrimary | str | FailedAttempt:
    """Make this cluster the primary, and describe the previous one. If another cluster was faster, return its id."""
    if isinstance(step, FailedAttempt):
        return step
    successor = await attempt_repeatedly(step.current, partial(_take_over, step, end))
    if successor:
        return successor
    why_open = explain_unlisted_promotion(step.handover, step.record.id)
    return describe_previous_primary(None, was_closed=step.handover.was_closed_by_acls, why_open=why_open)


async def _take_over(step: StandbyPass, end: ForcedEnd) -> str:
    """Write the promotion and the copied offsets to the agreement, or return the cluster that has taken it over."""
    record = step.record
    handover = step.handover = await step.repository.handovers.read(record.timeline)
    if successor := step.find_replacement():
        return successor
    if record.promotion is not None and not has_taken_over(handover, record):
        request = await add_proof(step, await sign_takeover(step, record.promotion.request), HandoverStage.PROMOTED)
        handover = replace(handover, stage=HandoverStage.PROMOTED, request=request, final=None, point_commit=end.commit)
    if handover.copied is None:
        step.current.context.fence()
        step.handover = await step.repository.handovers.write(record.timeline, forced_end.add_copied(handover, end))
    return ""


async def _leave(step: StandbyPass) -> None:
    # A clone with the same Kafka id may be the primary now, and its entry isn't this standby's to remove.
    if step.handover.successor != step.record.kafka_id:
        await leave_agreement(step)


async def _read_plan(step: StandbyPass, end: ForcedEnd) -> tuple[RestorePlan, Sequence[ErasedKey]]:
    """The plan with the primary's holds, revocations and defaults, and the archive's erased keys."""
    catalog = step.repository.catalog
    erased = (await catalog.refresh_amendments()).erased  # a later Erasure finds the promotion in the agreement
    newest = await step.read_point_before(end.newest_commit) if end.newest_commit else None
    if newest is None:
        return step.record.plan, erased
    return await add_other_ids(step.plan_at(newest), catalog), erased
