"""The steps that end a Copy or a Redrive.

An end is written to the ledger before it is reported. So no replay runs again, and the ledger overrules the status.
"""

import logging
from dataclasses import replace
from typing import Final

from sluice.api.objects import ReplayJob, cluster_key
from sluice.api.reasons import Reason
from sluice.api.replay import ReplayPhase, ReplayProgress, Wanted
from sluice.api.replay_plan import ReplayPlan
from sluice.engine.replay.identity import objects_of, positions_of
from sluice.engine.replay.planning.changed_spec import describe_uncopied
from sluice.engine.replay.step import ReplayPass
from sluice.engine.replay.suspend_resume_cancel import fence_workers
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.finalizers import read_fresh
from sluice.engine.workers.jobs import suspend_worker_job
from sluice.journal.ledger import Ledger, LedgerEntry, LedgerState
from sluice.kafka.errors import KafkaError, KafkaUnreachableError
from sluice.plan.replay import status_messages
from sluice.plan.replay.planning.changed_spec import AlreadyCopied
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.progress import (
    FROM_THERE,
    CommittedPosition,
    ReplayDecision,
    describe_replay_failure,
    final_progress,
    is_copy_complete,
    measure_progress,
)
from sluice.plan.replay.recreated_topics import explain_recreated_source, explain_recreated_target, written_topic_ids
from sluice.plan.replay.status_messages import ReplayReport
from sluice.plan.replay.suspend_resume_cancel import wanted_state
from sluice.plan.times import format_time
from sluice.plan.warnings.stored_warnings import (
    find_warnings,
)
from sluice.plan.warnings.warning_codes import WarningCode

logger = logging.getLogger(__name__)

_TOPIC_RETRY_SECONDS: Final = 5.0
_READ_AGAIN_SECONDS: Final = 1.0


async def complete_replay(job: ReplayJob, current: ReplayPass) -> ReplayReport:
    """Complete a replay whose positions are all at their ends, once readers of the target see the last records.

    Kafka writes commit markers after the commit, partition by partition. Fencing the workers waits for them.
    """
    context = current.context
    plan = current.entry.plan
    positions = await fence_workers(context, job, current.kafkas.target, plan)
    if not is_copy_complete(plan, positions):
        # Kafka deletes the positions with their topic, which may have happened meanwhile. The next pass tells that.
        return ReplayReport(requeue_after=_READ_AGAIN_SECONDS)
    measured, _ = measure_progress(plan, positions, None, context.clock())
    current.entry = current.entry.with_handled(positions)
    await _enter_end(job, current, LedgerState.COMPLETED, measured)
    return status_messages.report_completed(job, plan, measured, current.entry.handled)


async def complete_if_copied(job: ReplayJob, current: ReplayPass) -> ReplayReport | None:
    """Complete a replay that had copied everything when its operator died. Also sets ``current.takes_over``."""
    is_copied = is_copy_complete(current.entry.plan, await positions_of(current.kafkas.target, job))
    has_started = job.status.start_time is not None
    current.takes_over = not is_copied and not has_started
    return await complete_replay(job, current) if is_copied and has_started else None


async def complete_by_earlier_specs(job: ReplayJob, current: ReplayPass, done: AlreadyCopied) -> ReplayReport:
    """Complete a replay whose whole range earlier specs have copied. New records since then change nothing."""
    refusal = done.refusal if done.incomplete else None
    if not job.spec.dry_run:
        await read_fresh(current.context, job)
        # Without a UID, since no object has run it.
        await current.ledger.write(replace(current.entry, uid="", counts=Counts(records=done.records), refusal=refusal))
    if refusal is not None:
        return status_messages.report_refused(refusal)
    return status_messages.report_end(ReplayPhase.ALREADY_COMPLETED, Reason.ALREADY_COMPLETED, done.refusal or "")


async def fail_replay(job: ReplayJob, current: ReplayPass, decision: ReplayDecision) -> ReplayReport:
    """End a replay that can't continue, unless it reached its end before its workers were stopped.

    The workers are fenced, because the message advises starting another replay at the last position, which therefore
    must not move any more. A failure that is ``for_good`` is also recorded in the ledger.
    """
    context = current.context
    plan = current.entry.plan
    if decision.for_good:  # a retry, perhaps by a GitOps tool after the TTL, must fail too
        await _enter_end(job, current, LedgerState.LOST)
    measured = None  # lost positions give no progress
    if decision.reason is not Reason.POSITION_LOST:
        # Suspended, not deleted: the Kubernetes Job shows the next operator that the workers failed, and why.
        await suspend_worker_job(context.kube, objects_of(job), on=True)
        try:
            positions = await fence_workers(context, job, current.kafkas.target, plan)
        except KafkaUnreachableError as error:
            message = f"{decision.message}; the replay's final progress can't be read yet: {error.message}"
            raise KafkaUnreachableError(message, code=error.code) from error
        if is_copy_complete(plan, positions):
            return await complete_replay(job, current)
        measured = final_progress(plan, positions, context.clock())
        await enter_stop(current.ledger, current.entry.with_handled(positions), measured)
    return status_messages.report_failed(
        decision.reason, describe_replay_failure(decision), measured or job.status.progress
    )


async def enter_stop(ledger: Ledger, entry: LedgerEntry, measured: ReplayProgress | None) -> None:
    """Record where a Redrive was fenced. The next Redrive may come after Kafka has expired its positions."""
    is_redrive = entry.plan.destinations is not None
    if is_redrive and entry.state is LedgerState.STARTED and measured is not None:
        await ledger.write(entry.with_stop(measured))


async def cancel_replay(job: ReplayJob, current: ReplayPass) -> ReplayReport:
    """Cancel a replay, unless it reached its end before its workers were stopped."""
    context = current.context
    entry = current.entry
    plan = current.entry.plan
    positions = await fence_workers(context, job, current.kafkas.target, plan)
    if plan.partitions and is_copy_complete(plan, positions):
        return await complete_replay(job, current)
    measured = final_progress(plan, positions, context.clock())
    if entry.state is not LedgerState.CANCELLED:
        if measured is not None:  # after the positions have expired, only the entry has the handled offsets
            current.entry = entry.with_handled(positions)
        entry = await _enter_end(job, current, LedgerState.CANCELLED, measured)
    plan_or_none = plan if plan.partitions else None
    if wanted_state(job.status.control) is Wanted.REVOKE:
        return status_messages.report_revoked(job, entry.at, plan_or_none, measured, _find_shared_login_warning(plan))
    return status_messages.report_cancelled(job, entry.at, plan_or_none, measured)


async def _enter_end(
    job: ReplayJob, current: ReplayPass, state: LedgerState, measured: ReplayProgress | None = None
) -> LedgerEntry:
    entry = current.entry.with_outcome(state, job.uid, format_time(current.context.clock()), measured)
    await current.ledger.write(entry)
    return entry


async def show_cancellation(job: ReplayJob, current: ReplayPass) -> ReplayReport:
    """Report a cancellation from the ledger."""
    entry = current.entry
    if entry.successor is not None:
        missing = await describe_uncopied(current.context, current.kafkas.target, job, entry)
        return status_messages.report_successor(job, entry.plan, entry.at, entry.counts.records, missing)
    return status_messages.report_cancelled_before(
        job, entry.plan if entry.plan.partitions else None, entry.at, entry.counts.records
    )


async def show_lost_position(job: ReplayJob, current: ReplayPass) -> ReplayReport:
    """Report from the ledger that a committed position was lost."""
    why = current.entry.refusal or f"a committed position of this replay was lost at {current.entry.at}"
    return status_messages.report_failed(Reason.POSITION_LOST, f"{why}; {FROM_THERE}", job.status.progress)


async def show_completion(job: ReplayJob, current: ReplayPass) -> ReplayReport:
    """Report a completion from the ledger: by this object, whose status is behind, or by an earlier one.

    Raises:
        WaitingError: a topic that the earlier one wrote to doesn't exist (yet).
    """
    entry = current.entry
    if entry.uid == job.uid:
        whole = {p.place: CommittedPosition(offset=p.end) for p in entry.plan.partitions}
        measured, _ = measure_progress(entry.plan, whole, None, current.context.clock())
        return status_messages.report_completed(job, entry.plan, entry.apply_counts(measured), entry.handled)
    why = await _explain_recreated_topics(current, job, entry) or entry.refusal
    if why is not None:
        return status_messages.report_refused(why)
    return status_messages.report_completed_before(job, entry.plan, entry.at, entry.counts.records)


async def _explain_recreated_topics(current: ReplayPass, job: ReplayJob, entry: LedgerEntry) -> str | None:
    """Explain why a completed replay no longer applies, because a source or target was created again; or return None.

    A source that is deleted or unreachable changes nothing, because users remove a source once all of it is copied.
    Raise `WaitingError` if a target doesn't exist.
    """
    context = current.context
    kafkas = current.kafkas
    targets = written_topic_ids(job.spec, entry.plan)
    descriptions = await kafkas.target.describe_topics(sorted(targets))
    if missing := sorted(set(targets) - set(descriptions)):
        raise WaitingError(
            Reason.TOPIC_NOT_FOUND,
            f"a replay with this name and spec completed at {entry.at}, but its target, topic {missing[0]}, no longer "
            "exists: create it with a Topic object",
            _TOPIC_RETRY_SECONDS,
        )
    why = explain_recreated_target(targets, descriptions, entry.at, entry.counts.records)
    if why is not None:
        return why
    try:
        sources = await (await kafkas.source()).describe_topics(sorted(job.spec.sources))
        restored = await context.restores.read(cluster_key(job.spec.cluster_ref, job.namespace))
    except (KafkaError, WaitingError) as error:
        logger.info("%s was completed, but Sluice can't tell whether its source is still the same: %s", job.key, error)
        return None
    return explain_recreated_source(job.spec, entry.plan, sources, entry.at, restored)


def _find_shared_login_warning(plan: ReplayPlan) -> str | None:
    """The plan's warning that the workers' credentials aren't their own, or None."""
    return next((warning.text for warning in find_warnings(plan, WarningCode.SHARED_CREDENTIALS)), None)
