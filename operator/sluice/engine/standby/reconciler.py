"""The reconciliation of a standby, which is a step of its cluster's reconciliation until the standby has ended.

Each reconciliation first follows the archive, and then takes the possible steps of a promotion. Three stores decide
what happens: the standby's record in Kafka, the workers' positions, and the agreement in the bucket. The status only
shows them.
"""

from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import Final

from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.api.standby import StandbyState
from sluice.archive.errors import ArchiveError
from sluice.engine.restore.disks import check_room_left
from sluice.engine.restore.earlier_result import was_emptied
from sluice.engine.restore.finishing import audit_restore_start
from sluice.engine.restore.planning import plan_restore
from sluice.engine.restore.recommit_idle_positions import IdlePositionKeeper
from sluice.engine.restore.revocations import follow_revocations
from sluice.engine.restore.step import RestorePass, block_restore
from sluice.engine.runtime.approval_bypass_reporting import report_broken_glass
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.finalizers import require_unchanged
from sluice.engine.runtime.reconciler import Context
from sluice.engine.standby.agreement import draw_random_id, join_agreement, leave_after_deletion
from sluice.engine.standby.approvals import remember_primary_approvals, track_request
from sluice.engine.standby.attempts import SHORT_PATIENCE, FailedAttempt, attempt, reach_bucket
from sluice.engine.standby.blockers import list_blockers, require_own_archive
from sluice.engine.standby.damaged_agreement import read_agreement
from sluice.engine.standby.ending import (
    finish_opening,
    finish_promotion,
)
from sluice.engine.standby.forced_end import finish_forced_end
from sluice.engine.standby.last_commit import fix_last_commit, read_last_commit, read_late_topics
from sluice.engine.standby.offsets import follow_offsets
from sluice.engine.standby.open_now import open_now
from sluice.engine.standby.opening import open_standby
from sluice.engine.standby.promotion import approve_promotion, cancel_promotion, take_over
from sluice.engine.standby.proofs import add_proof
from sluice.engine.standby.settings import learn_broker_settings
from sluice.engine.standby.step import KnownStandby, StandbyPass
from sluice.engine.standby.tail import skip_overdue_tail
from sluice.engine.standby.topic_objects import check_topic_objects
from sluice.engine.standby.topics import follow_topics
from sluice.engine.standby.waiting_dead_letters import check_dead_letters
from sluice.engine.standby.workers import StandbyWorkers
from sluice.journal import audit
from sluice.journal.replay_positions import read_positions
from sluice.journal.restore_record import RestoreRecord
from sluice.journal.standby_record import StandbyRecords
from sluice.plan.archive.writer_full_copy_decisions import find_compacted_topics
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.restore.frozen_plan import NumberedPoint, RestorePlan
from sluice.plan.restore.missing_records_confirmation import list_allowed_objects
from sluice.plan.restore.status_messages import RestoreReport
from sluice.plan.standby import promotion
from sluice.plan.standby import status as standby_status
from sluice.plan.standby.handover import HandoverStage, PromotionRequest
from sluice.plan.standby.open_now import opens_now
from sluice.plan.standby.opening import imply_opening
from sluice.plan.standby.progress import StandbyProgress
from sluice.plan.standby.promotion import PromotionAction, PromotionBlockers, PromotionDecision
from sluice.plan.standby.record import StandbyRecord, hash_standby_start
from sluice.plan.standby.report import report_standby
from sluice.plan.standby.takeover import explain_replacement, has_taken_over
from sluice.plan.times import format_ms

_GROUPS_EVERY: Final = timedelta(seconds=30)
_UNFINISHED_EVERY: Final = timedelta(minutes=1)
_REVOCATIONS_EVERY: Final = timedelta(hours=1)
"""New revocations are applied immediately. This interval is for ACLs that somebody has removed on the standby."""
_HURRY_MS: Final = 600_000
"""A promotion that takes longer is blocked or waits for a fill, and frequent requests to the bucket cost money."""


class ReplacedPrimaryError(UserError):
    """Another cluster has replaced the standby's primary, so no failover can make the standby the primary."""


class Standbys:
    """Runs the standbys of all clusters."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._workers = StandbyWorkers(context)
        self._idle_positions = IdlePositionKeeper()
        self._known: dict[Key, KnownStandby] = {}

    def forget(self, key: Key) -> None:
        """Drop what is remembered of a cluster's standby."""
        self._known.pop(key, None)
        self._workers.forget(key)
        self._idle_positions.forget(key)

    async def leave(self, key: Key) -> None:
        """Take the standby of a deleted cluster out of the agreement."""
        known = self._known.pop(key, None)
        if known is not None:
            await leave_after_deletion(self._context, key, known)

    def count_partitions(self, key: Key) -> int:
        """The number of a standby's partitions, or 0 for any other cluster."""
        return len(known.record.fills) if (known := self._known.get(key)) else 0

    def is_in_a_hurry(self, key: Key) -> bool:
        """Whether the cluster is a standby whose promotion or opening was approved in the last minutes."""
        approved = known.record.promotion if (known := self._known.get(key)) else None
        now_ms = self._context.archives.read_clock_ms()
        return approved is not None and abs(now_ms - approved.request.time_ms) < _HURRY_MS

    def note_error(self, key: Key, error: Exception) -> RestoreStatus | None:
        """Have the record read again. Returns the standby's last status, which may not have been stored."""
        known = self._known.get(key)
        if known is None:
            return None
        if not isinstance(error, ArchiveError):  # an outage of the bucket says nothing about the record
            known.is_current = False
        return known.status

    def is_known(self, current: RestorePass) -> bool:
        """Whether the cluster is a standby whose record doesn't have to be read."""
        known = self._known.get(current.cluster.key)
        return known is not None and known.is_current and known.record.kafka_id == current.kafka_id

    async def read_record(self, current: RestorePass) -> bool:
        """Read the standby's record from its Kafka cluster into memory, and return whether there is a record."""
        key = current.cluster.key
        status = current.cluster.status.restore
        # Without a record, a running restore or standby would start again, or would open without its checks.
        is_expected = status is not None and (status.standby is not None or status.phase is RestorePhase.RUNNING)
        record = await StandbyRecords(current.admin, self._context.fence).read(is_expected=is_expected)
        known = self._known.get(key)
        if record is not None and known is None:
            topic_ids = {name: topic.target_id for name, topic in record.topics.items()}
            # An emptied standby gets a new id, so that a promotion that refers to its previous id doesn't apply.
            if await was_emptied(current, record.plan, topic_ids):
                record = replace(record, random_id=draw_random_id())
                await StandbyRecords(current.admin, self._context.fence).write(record)
        if record is None:
            self.forget(key)
        elif known is not None and known.record.id == record.id:
            known.record = record
            known.is_current = True
        else:
            self._known[key] = KnownStandby(record=record)
        return record is not None

    async def start(self, current: RestorePass) -> RestoreStatus | None:
        """Run the checks of a restore, and write the record of a new standby to its Kafka cluster.

        Returns None if the standby has started, and otherwise the status that explains why it can't start yet.
        """
        context = self._context
        cluster = current.cluster
        spec = current.restore_from
        archive = context.archives.find(cluster.namespace, spec.archive.name)
        require_own_archive(current, archive)
        allowed = list_allowed_objects(spec)
        repository = await context.archives.open(archive, allowed)
        newest = await repository.catalog.find_point()
        archive_id = repository.identity.archive_id
        # A standby can only follow the current primary, so the newest restore point has to be from that cluster.
        if (
            newest is None
            or newest.timeline != repository.catalog.amendments.timelines[-1].number
            or (await read_agreement(current, repository, newest.timeline, allowed)).successor
        ):
            message = "the standby is waiting for the archive's first restore point of the current primary"
            raise WaitingError(Reason.RESTORING, message)
        planned = await plan_restore(current, spec, hash_standby_start(archive_id, newest.timeline, current.kafka_id))
        if isinstance(planned, RestoreStatus):
            return planned.model_copy(update={"timeline": newest.timeline})
        await require_unchanged(context, cluster)
        report_broken_glass(context, cluster, planned.status.approval)
        await audit_restore_start(current, planned, {"follow": True, "primary": newest.kafka_id})
        record = StandbyRecord(
            archive=archive.name,
            archive_id=archive_id,
            timeline=newest.timeline,
            primary_kafka_id=newest.kafka_id,
            kafka_id=current.kafka_id,
            parallelism=spec.parallelism,
            start_time=planned.status.start_time or "",
            approval=planned.status.approval,
            random_id=draw_random_id(),
        )
        await StandbyRecords(current.admin, context.fence).write(record)
        self._known[cluster.key] = KnownStandby(record=record)
        return None

    async def advance(self, current: RestorePass) -> RestoreRecord | RestoreReport:
        """Follow the archive, and return the report. In the end, return the record of an ended restore."""
        known = self._known[current.cluster.key]
        current = replace(current, implied=imply_opening(current.cluster.spec.restore_from, known.record))
        if end := known.record.forced_end:
            return await finish_forced_end(current, known, await reach_bucket(current, known), end)
        await track_request(current, known)
        wanted = promotion.find_wanted_promotion(current.restore_from, known.record)
        if wanted is not None and opens_now(wanted):
            if known.record.promotion is None:  # its approval may take days
                await attempt(current, partial(self._renew_idle_positions, current, known), SHORT_PATIENCE)
            return await open_now(current, known, self._workers, wanted, self._take_steps)
        await self._renew_idle_positions(current, known)  # first, because the bucket may be why no worker runs
        if current.is_opening:
            return await open_standby(current, known, self._workers, self._take_steps)
        known.without_archive_since = None
        return await self._take_steps(await StandbyPass.open(current, known))

    async def _renew_idle_positions(self, current: RestorePass, known: KnownStandby) -> None:
        if self._idle_positions.is_due(current):
            positions = await read_positions(current.admin, current.run_name)
            shards = {place: fill.shard for place, fill in known.record.fills.items() if place in positions}
            await self._idle_positions.renew(current, shards, positions, {})

    async def _take_steps(self, step: StandbyPass) -> RestoreRecord | RestoreReport:
        """Follow the archive, set the groups' offsets, and advance a promotion as far as possible."""
        await remember_primary_approvals(step)
        ended = await self._finish_if_promoted(step)
        if ended is not None:
            return ended

        newest = await self._follow(step)
        progress = step.assess(newest)
        applied = await step.read_point_before(progress.commit)
        if step.is_due("groups", _GROUPS_EVERY, progress.filling):
            with step.collect_problems():
                await follow_offsets(step, newest.point, applied.point if applied else None)
                step.note_done("groups", progress.filling)
            progress = step.assess(newest)

        until = await _find_complete_until(step, progress, applied)
        check_topic_objects(step, newest)
        if applied is not None and promotion.find_wanted_promotion(step.current.restore_from, step.record) is None:
            await check_dead_letters(step, applied.point)
        blockers = await list_blockers(step, progress, until)
        decision = await _promote(step, self._workers, newest, applied or newest, progress, blockers)
        ended = await self._finish_if_promoted(step)
        if ended is not None:
            return ended

        seen = step.observe(newest, progress, until)
        report = report_standby(step.current.restore_from, seen, blockers, decision, self._context.clock())
        step.known.status = report.status
        return report

    async def _finish_if_promoted(self, step: StandbyPass) -> RestoreRecord | None:
        """Finish a promotion or an opening that can no longer be cancelled, and return the final record, or None."""
        handover = step.handover
        known = step.known
        if step.record.opened_commit:
            return await finish_opening(step, self._workers)
        if handover.request is None or not has_taken_over(handover, step.record):
            return None
        known.status = standby_status.describe_standby(step.record, step.positions, StandbyState.PROMOTING)
        applied = await step.read_point_before(handover.point_commit)
        if applied is None:
            raise block_restore("the promotion can't finish, because its restore point has expired from the archive")
        return await finish_promotion(step, self._workers, handover.request, applied)

    async def _follow(self, step: StandbyPass) -> NumberedPoint:
        """Bring topics, workers and revocations up to the newest restore point, and return that point."""
        catalog = step.repository.catalog
        if successor := step.find_replacement():
            await self._workers.pause(step.current)
            raise ReplacedPrimaryError(Reason.RESTORE_BLOCKED, explain_replacement(step.record, successor))

        last = await read_last_commit(step)
        has_point = last.point_commit >= catalog.amendments.expiry.first_commit
        commit = await catalog.read_commit(last.point_commit) if has_point else None
        if commit is None or commit.point is None:
            raise block_restore("the archive's last restore point has expired. Check the primary's Archive")
        newest = NumberedPoint(commit.number, commit.point, find_compacted_topics(commit))
        step.seen_commit = last.number
        if step.is_failing_over and not step.opens_now:  # a new topic would replace the running workers
            step.late = await read_late_topics(step, newest, last)

        await join_agreement(step)
        await learn_broker_settings(step)
        await follow_topics(step, self._workers, commit, step.list_wanted(newest))
        plan = step.plan_at(newest)
        step.why_stopped = await self._run_workers(step, plan, newest)
        if step.why_stopped:
            step.problems.append(step.why_stopped)
        await _follow_revocations_if_due(step, plan)
        return newest

    async def _run_workers(self, step: StandbyPass, plan: RestorePlan, newest: NumberedPoint) -> str:
        """Keep the workers copying, unless the disks are too full. Returns why they have stopped, if they have."""
        wait = await check_room_left(step.current, plan, timedelta(0))
        if wait is not None:
            await self._workers.pause(step.current)
            step.has_room = False
            return wait.message
        if not step.record.topics or _has_last_commit(step, newest):
            return ""
        if not step.record.tail_commit:
            return await self._workers.keep_following(step)
        # If Kubernetes rejects the workers, the failover has to get as far as giving up its tail.
        result = await attempt(step.current, partial(self._workers.keep_following, step))
        return result.why if isinstance(result, FailedAttempt) else result


async def _find_complete_until(
    step: StandbyPass, progress: StandbyProgress, applied: NumberedPoint | None
) -> str | None:
    """The time up to which the standby has all records. If that restore point isn't known, the last reported time."""
    oldest = applied
    if progress.oldest_commit != progress.commit:
        oldest = await step.read_point_before(progress.oldest_commit)
    if oldest:
        return format_ms(oldest.point.complete_ms)
    restore = step.current.cluster.status.restore
    return restore.standby.complete_until if restore and restore.standby else None


async def _follow_revocations_if_due(step: StandbyPass, plan: RestorePlan) -> None:
    audit_position = step.positions.get(TopicPartition(audit.TOPIC, 0))
    inputs = (plan.acls, audit_position and audit_position.offset)
    is_unfinished = step.known.warnings.get("revocations")
    if step.is_due("revocations", _UNFINISHED_EVERY if is_unfinished else _REVOCATIONS_EVERY, inputs):
        with step.collect_problems():
            step.known.warnings["revocations"] = await follow_revocations(step.current, plan, step.known.revocations)
            step.note_done("revocations", inputs)


def _has_last_commit(step: StandbyPass, newest: NumberedPoint) -> bool:
    """Whether a failover needs no more workers."""
    return step.record.last_commit > 0 and step.assess(newest).has_reached(step.record.last_commit)


async def _promote(
    step: StandbyPass,
    workers: StandbyWorkers,
    newest: NumberedPoint,
    applied: NumberedPoint,
    progress: StandbyProgress,
    blockers: PromotionBlockers,
) -> PromotionDecision:
    """Take all steps of the promotion that are possible now, and return the decision at which it stops.

    ``newest`` is the archive's newest restore point, and ``applied`` is the one that all partitions have reached.
    ``progress`` and ``blockers`` were computed before this call, so the loop stops after a step that outdates them.
    """
    spec = step.current.restore_from
    scope = _describe_scope(step)
    now_ms = step.current.context.archives.read_clock_ms()
    while True:
        decision = promotion.decide_promotion(spec, step.record, step.handover, progress, blockers, now_ms)
        approved = step.record.promotion
        match decision.action:
            case PromotionAction.APPROVE if spec.promote is not None:
                waits = await approve_promotion(step, spec.promote, newest)
                if waits is not None:
                    return decision._replace(message=waits)
                if _describe_scope(step) != scope:  # the progress was judged for other topics
                    return _wait_while(step, "is starting")
            case PromotionAction.REQUEST if approved is not None:
                await _request_switchover(step, replace(approved.request, time_ms=now_ms))
            case PromotionAction.WITHDRAW:
                await step.agree(replace(step.handover, stage=HandoverStage.OPEN, request=None))
            case PromotionAction.CANCEL:
                if waiting := await _cancel(step, workers):
                    return waiting
            case PromotionAction.FIX_LAST_COMMIT if approved is not None:
                await fix_last_commit(step, workers, approved)
                if _is_progress_outdated(step, newest):
                    return _wait_while(step, "is copying the last archived records")
            case PromotionAction.WAIT_FOR_TAIL if approved is not None:
                if not await skip_overdue_tail(step, approved):
                    return decision
                progress = step.assess(newest)
            case PromotionAction.TAKE_OVER if approved is not None:
                await take_over(step, approved.request, newest, applied)
                return decision
            case _:
                return decision


def _describe_scope(step: StandbyPass) -> object:
    """A value that changes when an approval changes which topics the promotion has to wait for."""
    return promotion.list_given_up(step.record), step.is_failing_over


def _is_progress_outdated(step: StandbyPass, newest: NumberedPoint) -> bool:
    """Whether the progress was judged for an earlier commit than the last one, or without the tail."""
    return step.record.last_commit != step.seen_commit or bool(step.assess(newest).without_tail)


async def _request_switchover(step: StandbyPass, request: PromotionRequest) -> None:
    await require_unchanged(step.current.context, step.current.cluster)
    request = await add_proof(step, request, HandoverStage.REQUESTED)
    await step.agree(replace(step.handover, stage=HandoverStage.REQUESTED, request=request))


async def _cancel(step: StandbyPass, workers: StandbyWorkers) -> PromotionDecision | None:
    """Cancel the approved promotion. Returns a decision to wait if the next one can't start in this pass."""
    had_tail = step.record.tail_commit > 0
    await cancel_promotion(step, workers)
    if had_tail and promotion.find_wanted_promotion(step.current.restore_from, step.record) is not None:
        # The blockers don't include the topics that have to be filled again now.
        return PromotionDecision(PromotionAction.WAIT, "the failover was cancelled for the switchover")
    return None


def _wait_while(step: StandbyPass, activity: str) -> PromotionDecision:
    noun = "opening" if step.current.is_opening else "failover"
    return PromotionDecision(PromotionAction.WAIT, f"the {noun} {activity}")
