"""The steps of a running replay: prepare its workers, read their progress, and notice when they have finished."""

import asyncio
import logging
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import partial
from typing import Final

from sluice.api.objects import Key, ReplayJob, cluster_key
from sluice.api.reasons import Reason
from sluice.api.replay import ReplayPhase, Wanted
from sluice.api.replay_pace import Pace, in_words
from sluice.api.replay_plan import Place
from sluice.api.replay_progress import ReplayOutage
from sluice.engine.archive.grants import GrantKeeper
from sluice.engine.replay.archive import describe_reading, explain_lost_access, keep_grant
from sluice.engine.replay.assignment import build_assignment, shard_starts, worker_rates
from sluice.engine.replay.audit import ReplayAudit
from sluice.engine.replay.clusters import ReplayClusters, workers_of
from sluice.engine.replay.identity import objects_of, positions_of, publish_replay_event, run_name_of
from sluice.engine.replay.outcomes import complete_replay, fail_replay
from sluice.engine.replay.planning.changed_spec import retire_earlier_specs
from sluice.engine.replay.planning.expression_checks import warn_of_frozen_expressions
from sluice.engine.replay.step import ReplayPass
from sluice.engine.replay.suspend_resume_cancel import PositionKeeper
from sluice.engine.replay.target_settings import batch_limit, find_compacted, read_codecs
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.finalizers import add_finalizer, require_unchanged
from sluice.engine.runtime.holds import own_settings_in
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.credentials import GrantResult, WorkerCredentials
from sluice.engine.workers.jobs import WorkerJobs, delete_worker_job, explain_refusals, suspend_worker_job
from sluice.engine.workers.listener_choice import AccessRoutes, find_routes
from sluice.engine.workers.worker_set import WorkerPlan
from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.journal.replay_positions import commit_starts, hand_over_positions
from sluice.kafka.errors import KafkaError, KafkaUnreachableError
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.confirmations import hash_confirmations
from sluice.plan.replay.expression_rules_version import choose_rules, explain_changed_rules
from sluice.plan.replay.parallelism_change import pending_handovers, reassign_plan, shard_count
from sluice.plan.replay.planning.selection import selects_only_keyed
from sluice.plan.replay.planning.target import destination_cluster, position_topics
from sluice.plan.replay.planning.topics import written_topics
from sluice.plan.replay.position.offset_metadata import NOTHING
from sluice.plan.replay.position.pause import describe_pauses
from sluice.plan.replay.progress import (
    CommittedPosition,
    ProgressSample,
    ReplayDecision,
    ReplayStep,
    decide_replay_step,
    find_outage,
    lowest_positions,
    measure_progress,
)
from sluice.plan.replay.status_messages import (
    ReplayReport,
    find_worker_problem,
    report_progress,
    report_started,
    report_suspended_copy,
)
from sluice.plan.replay.suspend_resume_cancel import wanted_state
from sluice.plan.replay.worker_progress import read_worker_progress
from sluice.plan.times import format_time
from sluice.plan.warnings.stored_warnings import (
    add_warnings,
)
from sluice.plan.warnings.warning_codes import list_texts
from sluice.plan.workers.pods import WorkerProblem
from sluice.worker.assignment import KafkaAccesses

logger = logging.getLogger(__name__)

_RECOMMIT: Final = timedelta(minutes=10)
"""Kafka counts the expiry of a position from its last commit, and a worker that is done commits no more."""
_WIND_DOWN_SECONDS: Final = 2.0
"""Between two reconciliations of a suspended replay whose workers were still committing at the last one."""
_PROGRESS_EVERY: Final = timedelta(seconds=2)
_PROGRESS_EVERY_PARTITION: Final = timedelta(milliseconds=2.5)
"""Large replays write progress less often, since etcd stores the whole plan again each time."""
_OUTAGE_AFTER: Final = timedelta(seconds=30)
"""Time for which Kafka must be unreachable from the operator before the outage is reported and shown in the status."""


@dataclass(kw_only=True)
class RunningReplay:
    """The in-memory state of a begun replay, all of which can be restored from Kafka and Kubernetes.

    ``entry`` is the ledger's, whose plan overrules the status. ``offsets`` are the latest known positions, and
    ``moved`` is when they changed. ``assignment`` is the workers' JSON, empty while they are suspended, and
    ``accesses`` are its routes, which their credentials must fit. ``is_watched``: the start is stored in the status.
    ``reported`` is the time of the last progress report.
    """

    uid: str
    wish: Wanted
    parallelism: int
    entry: LedgerEntry
    renew_at: datetime
    recommit_at: datetime
    assignment: str = ""
    pace: Pace | None = None
    accesses: KafkaAccesses | None = None
    offsets: Mapping[Place, int] = field(default_factory=dict)
    moved: datetime | None = None
    sample: ProgressSample | None = None
    is_watched: bool = False
    reported: datetime | None = None


class RunningReplays:
    """The steps that run or suspend the workers of replays until all positions are at their ends."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._audit = ReplayAudit(context)
        self._positions = PositionKeeper(context)
        self._jobs = WorkerJobs(context)
        self._credentials = WorkerCredentials(context)
        self._grants = GrantKeeper(context)
        self._unreachable_since: dict[Key, datetime] = {}
        self._running: dict[Key, RunningReplay] = {}

    def forget(self, key: Key) -> None:
        """Drop the in-memory state of a replay that has ended or was stopped."""
        self._running.pop(key, None)
        self._grants.forget(key)

    def forget_workers(self, key: Key) -> None:
        """Drop the state of a replay that was deleted, or whose workers start again."""
        self._jobs.forget(key)
        self._positions.forget(key)
        self._unreachable_since.pop(key, None)

    def find(self, job: ReplayJob) -> RunningReplay | None:
        """The in-memory state of a replay; None without one, or if its desired state or parallelism has changed."""
        running = self._running.get(job.key)
        wish = wanted_state(job.status.control, paused=job.paused)
        expected = (job.uid, wish, job.spec.parallelism)
        is_current = running and running.is_watched and (running.uid, running.wish, running.parallelism) == expected
        return running if is_current else None

    def _remember(self, key: Key, running: RunningReplay) -> None:
        previous = self._running.get(key)
        self._running[key] = replace(running, reported=previous.reported if previous else None)

    async def prepare_workers(self, job: ReplayJob, current: ReplayPass) -> ReplayReport:
        """Commit start positions, grant access, and build the workers' assignment and pace. Safe to repeat."""
        kafkas = current.kafkas
        entry = current.entry
        await add_finalizer(self._context, job)
        await require_unchanged(self._context, job)
        self.forget_workers(job.key)
        workers = workers_of(job, entry.plan)
        await self._jobs.prepare(workers)

        entry = await self._record_start(job, current, entry)
        await self._audit_pace(job)
        entry = await _apply_parallelism(job, current, entry)

        # ``present`` describes how existing workers connect to Kafka. If that has to change, they are replaced.
        present = await self._jobs.read_accesses(workers, entry.plan.epoch)
        routes = await find_routes(self._context, workers, present)
        if present not in (None, routes.accesses):
            await self._jobs.remove_for_new_route(workers, entry.plan.epoch)
        with explain_refusals():
            grant = await self._credentials.grant(workers, kafkas.connect, routes)
        for note in [*grant.notes, *await warn_of_frozen_expressions(self._context, job, entry.schemas)]:
            if note.text not in entry.plan.warnings:
                entry = replace(entry, plan=add_warnings(entry.plan, [note]))
                publish_replay_event(self._context, job, note.text, "Warning")

        work = await self._build_work(job, kafkas, entry, routes)
        with explain_refusals():
            await self._jobs.set_pace(workers, worker_rates(job.spec).to_json())

        current.entry = entry
        now = self._context.clock()
        running = RunningReplay(
            uid=job.uid,
            wish=Wanted.RUN,
            parallelism=job.spec.parallelism,
            entry=entry,
            renew_at=grant.renew_at,
            recommit_at=now,
            assignment=work,
            pace=job.spec.pace,
            accesses=routes.accesses,
        )
        self._remember(job.key, running)
        return report_started(job, entry.plan, now)

    async def _record_start(self, job: ReplayJob, current: ReplayPass, entry: LedgerEntry) -> LedgerEntry:
        """Record the start in the audit log, commit a planned replay's start positions, and return the updated entry.

        The entry is written to the ledger if its stop is over, or if the spec's confirmations differ from the stored
        ones.
        """
        target = current.kafkas.target
        if job.status.start_time is None:  # also if another object has begun the replay
            await self._audit.record_start(job, entry.plan.hash)
        if entry.state is LedgerState.PLANNED:
            earlier_runs = await retire_earlier_specs(self._context, target, job, entry.plan)
            by_shard = await asyncio.to_thread(shard_starts, job, entry.plan)
            await commit_starts(target, self._context.fence, run_name_of(job), by_shard, earlier_runs)
            begun = entry.plan.model_copy(update={"expression_rules": choose_rules(job.spec)})
            # Without confirmations, the entry differs from the spec, so that it is written below.
            entry = replace(entry, state=LedgerState.STARTED, plan=begun, confirmations=None)
        if entry.stopped_at and await _can_continue(job, current):  # its positions will move on
            entry = replace(entry, stopped_at=(), counts=NOTHING, handled={})
            await current.ledger.write(entry)
        confirmations = hash_confirmations(job.spec)
        if entry.confirmations != confirmations:
            entry = replace(entry, confirmations=confirmations)
            await current.ledger.write(entry)
        return entry

    async def _build_work(
        self, job: ReplayJob, kafkas: ReplayClusters, entry: LedgerEntry, routes: AccessRoutes
    ) -> str:
        """The workers' assignment as JSON."""
        limits = {topic: await batch_limit(kafkas.target, topic) for topic in written_topics(job.spec)}
        assigned = await asyncio.to_thread(
            build_assignment, job, entry.plan, routes, limits, entry.schemas, entry.leader_epochs
        )
        assigned = replace(assigned, codecs=await read_codecs(kafkas.target, job.spec.targets))
        assigned = replace(assigned, archive=await describe_reading(kafkas, job, entry.plan))
        if not selects_only_keyed(job.spec):
            own = own_settings_in(self._context.index, cluster_key(destination_cluster(job.spec), job.namespace))
            assigned = replace(assigned, compacted=await find_compacted(kafkas.target, written_topics(job.spec), own))
        return await asyncio.to_thread(assigned.to_json)

    async def note_suspension(self, job: ReplayJob, current: ReplayPass) -> None:
        """Begin to track a suspended replay, and schedule the commits that keep its positions from expiring."""
        now = self._context.clock()
        keep_at = now if job.status.phase is ReplayPhase.SUSPENDED else now + _RECOMMIT
        accesses = await self._jobs.read_accesses(workers_of(job), current.entry.plan.epoch)
        running = RunningReplay(
            uid=job.uid,
            wish=Wanted.SUSPEND,
            parallelism=job.spec.parallelism,
            entry=current.entry,
            renew_at=now,
            recommit_at=keep_at,
        )
        self._remember(job.key, replace(running, accesses=accesses))

    async def restore_plan(self, job: ReplayJob, current: ReplayPass) -> ReplayReport | None:
        """Report the ledger's plan if the status has another: edited, or written by an operator without a lease."""
        plan = current.entry.plan
        return None if job.status.plan == plan else report_started(job, plan, self._context.clock())

    async def watch(self, job: ReplayJob, current: ReplayPass) -> ReplayReport:
        """Read positions and workers, do what they call for, and report the progress or the end."""
        running = self._running[job.key]
        running.is_watched = True
        now = self._context.clock()
        plan = current.entry.plan
        suspended = running.wish is Wanted.SUSPEND
        positions, work, decision = await self._decide_step(job, current, running, now)

        # The end needs no source cluster, which may be unreachable.
        if decision.step is ReplayStep.COMPLETE:
            return await complete_replay(job, current)
        if decision.step is ReplayStep.FAIL:
            return await fail_replay(job, current, decision)

        if not suspended:
            why = await explain_lost_access(self._context, current.kafkas, job, plan)
            if why is not None:
                return await fail_replay(job, current, ReplayDecision(ReplayStep.FAIL, Reason.TOPIC_NOT_FOUND, why))
            await self._maintain_workers(job, running, current.kafkas)
            # The workers' route to Kafka has changed, so the next reconciliation prepares them again.
            if job.key not in self._running:
                return ReplayReport()
            await keep_grant(self._context, self._grants, job, plan, positions)
            failure = await self._start_or_resume(job, current, decision.step, work)
            if failure is not None:
                return failure

        await self._keep_positions(job, current, running, positions, now)
        if suspended:
            return self._report_suspended(job, current, positions)
        return await self._report_progress(job, running, positions, now)

    async def _decide_step(
        self, job: ReplayJob, current: ReplayPass, running: RunningReplay, now: datetime
    ) -> tuple[Mapping[Place, CommittedPosition], WorkerPlan, ReplayDecision]:
        """Read the positions and the workers' state. Returns the positions, the workers' plan and the next step."""
        plan = current.entry.plan
        admin = current.kafkas.target
        deadline = None if running.wish is Wanted.SUSPEND else job.spec.active_deadline_seconds
        positions = await positions_of(admin, job)
        reported = job.status.progress.positions if job.status.progress else ()
        # Positions only advance, so one that is below what was seen before has been lost.
        lower_bounds = lowest_positions(plan, reported, running.offsets)
        work = WorkerPlan(running.assignment, shard_count(plan), plan.epoch)
        workers = await self._jobs.observe(workers_of(job), work)
        if (problem := find_worker_problem(job)) is not None:
            workers = replace(workers, not_started=problem.message)

        decision = decide_replay_step(plan, positions, lower_bounds, workers, job.status.start_time, deadline, now)
        if decision.reason is Reason.POSITION_LOST:  # permanent, so read again: the coordinator may still be loading
            positions = await positions_of(admin, job, require_stable=True)
            decision = decide_replay_step(plan, positions, lower_bounds, workers, job.status.start_time, deadline, now)
        return positions, work, decision

    async def _start_or_resume(
        self, job: ReplayJob, current: ReplayPass, step: ReplayStep, work: WorkerPlan
    ) -> ReplayReport | None:
        """Start or resume the workers if that is the next step. Returns a report if the replay fails instead."""
        if step is ReplayStep.START:
            entry = current.entry
            if why := explain_changed_rules(job.spec, entry.plan, entry.schemas, is_before_0_3=entry.marked_as is None):
                return await fail_replay(job, current, ReplayDecision(ReplayStep.FAIL, Reason.RULES_CHANGED, why))
            await self._jobs.start(workers_of(job), work)
        elif step is ReplayStep.RESUME:
            await suspend_worker_job(self._context.kube, objects_of(job), on=False)
            message = "the replay was resumed, and its workers continue from their committed positions"
            publish_replay_event(self._context, job, message)
        return None

    async def _keep_positions(
        self,
        job: ReplayJob,
        current: ReplayPass,
        running: RunningReplay,
        positions: Mapping[Place, CommittedPosition],
        now: datetime,
    ) -> None:
        """Note when the positions last moved, and keep them from expiring in Kafka."""
        offsets = {place: position.offset for place, position in positions.items()}
        if running.moved is None or offsets != running.offsets:
            running.offsets = offsets
            running.moved = now
        if now >= running.recommit_at:
            steady = self._jobs.pods.last_observation(job.key).steady
            await self._positions.keep_alive(job, current.kafkas.target, current.entry.plan, positions, steady)
            running.recommit_at = now + _RECOMMIT

    def _report_suspended(
        self, job: ReplayJob, current: ReplayPass, positions: Mapping[Place, CommittedPosition]
    ) -> ReplayReport:
        """Report a suspended replay, and check again soon while its workers' last commits still arrive."""
        plan = current.entry.plan
        measured, _ = measure_progress(plan, positions, None, self._context.clock())
        report = replace(report_suspended_copy(job, plan, measured), goes_on=True)
        reported = job.status.progress.positions if job.status.progress else []
        if measured.positions == reported:
            return report
        return replace(report, requeue_after=_WIND_DOWN_SECONDS)

    async def _report_progress(
        self, job: ReplayJob, running: RunningReplay, positions: Mapping[Place, CommittedPosition], now: datetime
    ) -> ReplayReport:
        """Report progress if there is some, and if the last was reported long enough ago; else only its metrics."""
        plan = running.entry.plan
        moved_at = running.moved or now
        measured, sample = await asyncio.to_thread(measure_progress, plan, positions, running.sample, now)
        pauses = [position.pause for position in positions.values()]
        self._unreachable_since.pop(job.key, None)
        last = job.status.progress
        # A recorded outage applies only as long as the positions haven't moved.
        known_outage = last.outage if last is not None and last.positions == measured.positions else None
        outage = find_outage(self._jobs.pods.last_observation(job.key).exits, known_outage, moved_at)
        measured = measured.model_copy(update={"holding": describe_pauses(job.spec.pace, pauses), "outage": outage})
        failure = self._jobs.pods.explain_failure(
            job.key, lambda worker: read_worker_progress(positions, plan.shards, worker)
        )
        waits = bool(failure or outage or measured.holding)
        problem = None if failure is None else WorkerProblem(Reason.WORKERS_FAILING, failure)
        if delay := self._jobs.pods.explain_delay(job.key, moved_at, has_other_cause=waits):
            problem = WorkerProblem(Reason.WORKERS_NOT_STARTED, delay)
        now = self._context.clock()
        interval = _progress_every(job)
        if running.reported is not None and (left := running.reported + interval - now) > timedelta(0):
            return ReplayReport(measured=measured, requeue_after=left.total_seconds())
        report = report_progress(job, plan, measured, problem)
        if report is not None:
            running.reported = now
            running.sample = sample
        return replace(report or ReplayReport(), measured=measured, requeue_after=interval.total_seconds())

    def report_outage(self, job: ReplayJob, error: KafkaUnreachableError) -> tuple[ReplayReport, str] | None:
        """A report that keeps the start of an outage for the next operator, and the error's message with that time.

        None if the replay doesn't run, or the outage is still short.
        """
        if job.status.phase is not ReplayPhase.RUNNING or (progress := job.status.progress) is None:
            return None
        now = self._context.clock().replace(microsecond=0)
        known = progress.outage
        since = self._unreachable_since.setdefault(job.key, known.since if known else now)
        if now - since < _OUTAGE_AFTER:
            return None
        outage = ReplayOutage(since=since, reason=Reason.KAFKA_UNREACHABLE.value, message=error.message)
        report = ReplayReport(fields={} if known else {"progress": progress.model_copy(update={"outage": outage})})
        return report, f"{error.message} (since {format_time(since)})"

    async def renew_suspended(self, job: ReplayJob, current: ReplayPass) -> None:
        """Renew the credentials of suspended workers. The replay stays suspended while the source is unreachable."""
        try:
            await self._maintain_workers(job, self._running[job.key], current.kafkas)
        except (KafkaError, WaitingError) as error:
            logger.warning("%s: can't renew the credentials of its workers now: %s", job.key, error)

    async def _maintain_workers(self, job: ReplayJob, running: RunningReplay, kafkas: ReplayClusters) -> None:
        """Renew the workers' credentials when they are due, and apply a changed pace or undo a manual edit of it.

        Suspended workers only get their credentials renewed. If the route of running workers to Kafka has changed, the
        replay's in-memory state is dropped instead, so that the next reconciliation prepares them again.
        """
        workers = workers_of(job)
        suspended = running.wish is Wanted.SUSPEND
        has_new_pace = job.spec.pace != running.pace and not suspended
        if has_new_pace:
            await self._audit_pace(job)

        if has_new_pace or self._context.clock() >= running.renew_at:
            routes = await find_routes(self._context, workers, running.accesses)
            if routes.accesses != running.accesses and not suspended:
                self.forget(job.key)  # `prepare_workers` replaces plan, workers and credentials together
                return
            grant = await self._credentials.grant(workers, kafkas.connect, routes)
            running.renew_at = grant.renew_at
            if not suspended:
                self._warn_of_grant(job, grant, has_new_pace=has_new_pace)

        if has_new_pace:
            await self._jobs.set_pace(workers, worker_rates(job.spec).to_json())
            running.pace = job.spec.pace
            publish_replay_event(self._context, job, f"the replay's pace was changed: {in_words(job.spec.pace)}")
        elif not suspended:
            audit_edit = partial(self._audit.record_pace_edit, job)
            await self._jobs.restore_pace(workers, worker_rates(job.spec).to_json(), audit_edit)

    def _warn_of_grant(self, job: ReplayJob, grant: GrantResult, *, has_new_pace: bool) -> None:
        if has_new_pace:  # the workers may need more than they had, so that nothing counts as lost
            for note in list_texts(grant.notes):
                publish_replay_event(self._context, job, note, "Warning")
        elif grant.lost:
            message = (
                f"someone deleted part of the workers' access ({', '.join(grant.lost)}), and Sluice has restored it"
            )
            publish_replay_event(self._context, job, message, "Warning")

    async def _audit_pace(self, job: ReplayJob) -> None:
        """Write a changed pace to the audit log before workers get it, also if no operator ran when it was changed."""
        changed = await self._jobs.has_other_pace(workers_of(job), worker_rates(job.spec).to_json())
        await self._audit.record_pace(job, changed=changed)


def _progress_every(job: ReplayJob) -> timedelta:
    partitions = len(job.status.plan.partitions) if job.status.plan else 0
    return max(_PROGRESS_EVERY, partitions * _PROGRESS_EVERY_PARTITION)


async def _can_continue(job: ReplayJob, current: ReplayPass) -> bool:
    """Whether Kafka still has all of a replay's positions. Without them it fails, and starts no workers."""
    positions = await positions_of(current.kafkas.target, job)
    return all(part.place in positions for part in current.entry.plan.partitions)


async def _apply_parallelism(job: ReplayJob, current: ReplayPass, entry: LedgerEntry) -> LedgerEntry:
    """Distribute the partitions among `spec.parallelism` workers. Returns the entry by whose plan they may start.

    The new assignment is written to the ledger. Then the workers are deleted, and each position is handed over to its
    new owner; only then new workers start. After a crash, the next operator continues from ledger and positions.

    Raises:
        KafkaUnreachableError: the handover may be incomplete; it is safe to repeat.
    """
    context = current.context
    admin = current.kafkas.target
    positions = await positions_of(admin, job)
    if any(p.place not in positions for p in entry.plan.partitions):
        return entry  # a position is lost, so the replay is about to fail
    plan = await asyncio.to_thread(reassign_plan, entry.plan, job.spec.parallelism, positions)
    if plan is not None:
        entry = replace(entry, plan=plan)
        await current.ledger.write(entry)
    handovers = pending_handovers(entry.plan, positions)
    if not handovers:
        return entry
    kube = context.kube
    objects = objects_of(job)
    await delete_worker_job(kube, objects)
    # Each assignment of partitions has its own epoch and ConfigMap. All earlier ones are deleted, because an operator
    # may have died during an earlier reassignment.
    for epoch in range(entry.plan.epoch):
        await kube.delete("v1", "ConfigMap", job.namespace, objects.plan(epoch))
    topics = position_topics(job.spec)
    given = {
        shard: {TopicPartition(topics[topic], number): owner for (topic, number), owner in places.items()}
        for shard, places in handovers.items()
    }
    await hand_over_positions(admin, context.fence, run_name_of(job), given, written_topics(job.spec))
    message = (
        f"spec.parallelism is now {job.spec.parallelism}, so the remaining partitions are redistributed among the "
        "workers"
    )
    publish_replay_event(context, job, message)
    return entry
