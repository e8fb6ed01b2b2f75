"""The ReplayJob reconciler: the steps for each action of the table in `sluice.plan.replay.state_machine`.

Steps return reports, and only this module stores them, each before the next step runs. An operator may die after any
step. The next one finds in Kafka and Kubernetes what was done, and continues from there.
"""

from collections.abc import Mapping, Sequence

from sluice.api.objects import InvalidSpecError, Key, ReplayJob, parse
from sluice.api.reasons import Reason
from sluice.api.replay import ENDED, Mode, ReplayPhase, Wanted
from sluice.archive.errors import ArchiveError
from sluice.engine.replay import cleanup, dismissal, outcomes, starting, suspend_resume_cancel
from sluice.engine.replay.audit import ReplayAudit
from sluice.engine.replay.clusters import connect_kafkas, worker_clusters
from sluice.engine.replay.deleted_targets import find_deleted_target
from sluice.engine.replay.disallowed_by_cluster import ClusterStop, RefusedNamespaces, stop_if_read_only
from sluice.engine.replay.identity import objects_of
from sluice.engine.replay.planning.changed_spec import RivalReplayError
from sluice.engine.replay.rewind.keep_offsets_in_range import keep_group_in_range
from sluice.engine.replay.rewind.steps import (
    RewindSteps,
    approve_rewind,
    is_rewind_over,
    move_group,
    report_rewind_requests,
)
from sluice.engine.replay.running import RunningReplays
from sluice.engine.replay.status import confirm_end, store_report
from sluice.engine.replay.step import ReplayJobStep, ReplayPass
from sluice.engine.runtime.archives import explain_archive_error
from sluice.engine.runtime.bulk import call_each
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.engine.runtime.tenants import find_tenant_error
from sluice.engine.runtime.waiting_groups import save_waiting_offsets
from sluice.engine.workers.jobs import delete_worker_job
from sluice.kafka.errors import KafkaUnreachableError, name_cluster_in_errors
from sluice.plan.replay.planning.target import is_cross_cluster
from sluice.plan.replay.state_machine import ReplayAction, next_action, state_of, wish_of
from sluice.plan.replay.status_messages import ReplayReport


def _ends_dead_letters(job: ReplayJob, report: ReplayReport) -> bool:
    """Whether a report is the end of a Redrive or a dismissal that may have handled dead letters."""
    has_run = report.phase in (ReplayPhase.COMPLETED, ReplayPhase.FAILED, ReplayPhase.CANCELLED)
    return has_run and job.spec.mode in (Mode.REDRIVE, Mode.DISMISS) and not job.spec.dry_run


class ReplayJobReconciler:
    """Runs each replay once, from its frozen plan to its last position."""

    kind = "ReplayJob"

    def __init__(self, context: Context) -> None:
        self._context = context
        self._refused_namespaces = RefusedNamespaces(context)
        self._rewinds = RewindSteps(context)
        self._running = running = RunningReplays(context)

        # A replay that is known to run or to be suspended gets these steps alone, without a read of the ledger.
        self._watch: Mapping[Wanted, Sequence[ReplayJobStep[ReplayPass]]] = {
            Wanted.RUN: (running.restore_plan, running.watch),
            Wanted.SUSPEND: (running.watch, running.renew_suspended),
        }
        self._planner = planner = starting.ReplayPlanner()
        run = (running.prepare_workers, *self._watch[Wanted.RUN])
        self._steps: Mapping[ReplayAction, Sequence[ReplayJobStep[ReplayPass]]] = {
            ReplayAction.PLAN: (planner.plan,),
            ReplayAction.BEGIN: (
                starting.refuse_out_of_order,
                self._wait_for_deleted_target,
                starting.approve,
                starting.recheck,
                *run,
            ),
            ReplayAction.CONTINUE: (
                starting.refuse_out_of_order,
                outcomes.complete_if_copied,
                self._wait_for_deleted_target,
                starting.approve_takeover,
                starting.recheck_takeover,
                *run,
            ),
            ReplayAction.POSTPONE: (starting.postpone,),
            ReplayAction.SUSPEND: (running.note_suspension, *self._watch[Wanted.SUSPEND]),
            ReplayAction.CANCEL: (outcomes.cancel_replay,),
            ReplayAction.SHOW_PLAN: (starting.show_plan,),
            ReplayAction.SHOW_CANCEL: (outcomes.show_cancellation,),
            ReplayAction.SHOW_LOST: (outcomes.show_lost_position,),
            ReplayAction.SHOW_DONE: (outcomes.show_completion,),
        }
        # A dismissal has no workers, so it goes from its plan straight to its end.
        self._dismissal_steps: Mapping[ReplayAction, Sequence[ReplayJobStep[ReplayPass]]] = {
            ReplayAction.PLAN: (planner.plan_dismissal,),
            ReplayAction.BEGIN: (dismissal.approve, dismissal.complete),
            ReplayAction.POSTPONE: (dismissal.postpone,),
            ReplayAction.CANCEL: (dismissal.cancel,),
            ReplayAction.SHOW_CANCEL: (dismissal.cancel,),
            ReplayAction.SHOW_DONE: (dismissal.show_completion,),
        }

    def lane(self, key: Key) -> str:
        """The queue lane of a ReplayJob: each has its own, so that replays don't wait for one another."""
        return str(key)

    async def reconcile(self, keys: Sequence[Key]) -> Mapping[Key, Outcome | Exception]:
        """Reconcile the ReplayJobs, and return each one's outcome or error."""
        return dict(zip(keys, await call_each(keys, self._reconcile_one), strict=True))

    async def _reconcile_one(self, key: Key) -> Outcome:
        """Reconcile one ReplayJob: run a Rewind, clean up after a deleted or finished job, or advance a replay."""
        try:
            job: ReplayJob | None = self._context.index.resource(key)
        except InvalidSpecError as error:
            return await self._reconcile_unreadable(key, f"the spec can't be read: {error}")
        if job is None:
            self._forget(key)
            return Outcome()
        # With two clusters, an error that doesn't name its cluster is the target's.
        with name_cluster_in_errors(worker_clusters(job)[0].label if is_cross_cluster(job.spec) else None):
            if job.spec.mode is Mode.REWIND and not job.deleting:
                return await self._reconcile_rewind(job)
            match next_action(state_of(job), wish_of(job)):
                case ReplayAction.LEAVE:
                    self._forget(key)
                    await cleanup.clean_up_deleted(self._context, job)
                    return Outcome()
                case ReplayAction.TIDY_UP:
                    self._running.forget(key)
                    await cleanup.clean_up_ended(self._context, job)
                    return await self._expire(job)
                case _:
                    return await self._reconcile_open(job)

    def _forget(self, key: Key) -> None:
        self._running.forget(key)
        self._running.forget_workers(key)

    async def _reconcile_open(self, job: ReplayJob) -> Outcome:
        """Stop the workers if they shouldn't run, which takes no Kafka. Then do what the ledger's state calls for."""
        if not job.spec.dry_run:
            job, stopped = await self._stop_workers(job)
            if stopped is not None:
                raise stopped
        if outside := find_tenant_error(
            self._context, job, "Until then, this replay doesn't read or write any records"
        ):
            raise outside
        if not job.spec.sources:
            return await self._run(job, [starting.freeze_source], self._context)
        return await suspend_resume_cancel.run_unless_stopped(self._context, job, self._advance_or_report_outage(job))

    async def _advance_or_report_outage(self, job: ReplayJob) -> Outcome:
        try:
            return await self._advance(job)
        except KafkaUnreachableError as error:
            latest: ReplayJob | None = self._context.index.resource(job.key)
            if latest is None or (outage := self._running.report_outage(latest, error)) is None:
                raise
            report, message = outage
            await self._store(latest, report)
            raise KafkaUnreachableError(message, code=error.code) from error
        except RivalReplayError as error:
            if not job.spec.dry_run:
                raise
            # Somebody is waiting for this plan. The reason lets the command or the dashboard stop waiting and say why.
            raise WaitingError(Reason.WAITING_FOR_REPLAY, error.message, error.retry_after) from error
        except ArchiveError as error:
            reason, message = explain_archive_error(error)
            raise WaitingError(
                reason, f"the replay is waiting, because its archive can't be read: {message}"
            ) from error

    async def _advance(self, job: ReplayJob) -> Outcome:
        """Run the steps that the replay's state in the ledger and the user's requests call for.

        A replay that is known to be running or suspended is only watched, without a read of the ledger. The exception
        is a running replay whose target has entered a deletion window, because its workers have to be stopped.
        """
        context = self._context
        kafkas = await connect_kafkas(context, job)
        ledger = context.ledgers.open(kafkas.target)
        running = self._running.find(job)
        if running is not None and not (
            running.wish is Wanted.RUN and find_deleted_target(context, job, running.entry.plan)
        ):
            return await self._run(
                job,
                self._watch[running.wish],
                ReplayPass(context=context, kafkas=kafkas, ledger=ledger, entry=running.entry),
            )
        await ReplayAudit(context).record_requests(job)
        if job.spec.mode is Mode.DISMISS:
            state, current = await dismissal.read_entry(context, job, kafkas, ledger)
            return await self._run(job, self._dismissal_steps[next_action(state, wish_of(job))], current)
        state, current = await starting.read_entry(context, job, kafkas, ledger)
        async with self._planner.take_turn(job):
            return await self._run(job, self._steps[next_action(state, wish_of(job))], current)

    async def _reconcile_rewind(self, job: ReplayJob) -> Outcome:
        """Carry out a Rewind or its undo. After its end, apply the TTL, and keep the group's offsets in range.

        ``turn`` is a lock that lets only one Rewind of a consumer group run at a time.
        """
        job = await self._store(job, report_rewind_requests(job, self._context.clock()))
        if is_rewind_over(job):
            expiry = await self._expire(job)
            async with self._rewinds.turn(job):
                next_check = await keep_group_in_range(self._context, job)
            return Outcome(min(filter(None, (expiry.requeue_after, next_check)), default=None))
        async with self._rewinds.turn(job):
            stop = await stop_if_read_only(self._context, job)
            if stop is not None:
                raise await self._store_stop(job, stop)
            move = await self._rewinds.prepare(job)
            if isinstance(move, ReplayReport):
                await self._store(job, move)
                return Outcome(move.requeue_after)
            return await self._run(job, (approve_rewind, move_group), move)

    async def _reconcile_unreadable(self, key: Key, message: str) -> Outcome:
        """Stop the workers of a replay whose spec can't be read if they shouldn't run, and do nothing else.

        Usually the spec has a field of a later release, which may restrict what is copied. Workers may be running
        nevertheless, because they were started earlier. Raise `UserError` with ``message``, unless the replay has
        ended.
        """
        body = self._context.index.get(key)
        try:
            job: ReplayJob | None = parse(body, to_stop=True) if body is not None else None
        except InvalidSpecError as error:  # not even its cluster is known
            raise UserError(Reason.INVALID_SPEC, message) from error
        if job is None or job.status.phase in ENDED:
            return Outcome()
        if job.spec.mode is not Mode.REWIND and job.status.start_time is not None:
            job, stopped = await self._stop_workers(job)
            if stopped is not None:
                raise UserError(Reason.INVALID_SPEC, f"{message}. Also: {stopped.message}", stopped.retry_after)
            message = f"{message}. {await suspend_resume_cancel.describe_workers_without_spec(self._context, job)}"
        raise UserError(Reason.INVALID_SPEC, message)

    async def _stop_workers(self, job: ReplayJob) -> tuple[ReplayJob, WaitingError | UserError | None]:
        """Stop the workers if people ask for it, or if a cluster no longer allows them; the error is for the latter."""
        job = await self._store(job, suspend_resume_cancel.report_requests(job))
        await suspend_resume_cancel.stop_if_asked(self._context, job)
        stop = await stop_if_read_only(self._context, job) or await self._refused_namespaces.stop(job)
        if stop is None:
            return job, None
        self._running.forget(job.key)
        return job, await self._store_stop(job, stop)

    async def _wait_for_deleted_target(self, job: ReplayJob, current: ReplayPass) -> None:
        """Step: stop the workers, and raise `WaitingError`, if a topic that they write to is in its deletion window."""
        error = find_deleted_target(self._context, job, current.entry.plan)
        if error is not None:
            self._running.forget(job.key)
            if job.status.phase is ReplayPhase.RUNNING:
                await delete_worker_job(self._context.kube, objects_of(job))
            raise await self._store_stop(job, ClusterStop(error))

    async def _store_stop(self, job: ReplayJob, stop: ClusterStop) -> WaitingError | UserError:
        if stop.is_complete and job.status.phase is ReplayPhase.RUNNING:
            await self._store(job, ReplayReport(patch={"phase": ReplayPhase.SUSPENDED.value}))
        return stop.error

    async def _expire(self, job: ReplayJob) -> Outcome:
        """Delete an object that has ended once its TTL is over. Until then no change of its spec starts it again."""
        left = await cleanup.delete_if_expired(self._context, job)
        if left is not None and left <= 0:
            return Outcome()
        await confirm_end(self._context, job)
        return Outcome(requeue_after=left)

    async def _run[PassT](self, job: ReplayJob, steps: Sequence[ReplayJobStep[PassT]], current: PassT) -> Outcome:
        """Run steps and store their reports, until a report ends the reconciliation."""
        outcome = Outcome(requeue_after=0.0)
        for step in steps:
            report = await step(job, current)
            if report is not None:
                if isinstance(current, ReplayPass) and _ends_dead_letters(job, report):
                    await self._save_waiting_offsets(job, current)
                job = await self._store(job, report)
                outcome = Outcome(report.requeue_after)
                if not report.goes_on:
                    break
        return outcome

    async def _save_waiting_offsets(self, job: ReplayJob, current: ReplayPass) -> None:
        """Commit the first waiting dead letters, so that each restore point after the reported end contains them."""
        cluster = self._context.clusters.resolve(job.spec.cluster_ref, job.namespace)
        await save_waiting_offsets(self._context, cluster, current.kafkas.target, job.spec.source.topic, job)

    async def _store(self, job: ReplayJob, report: ReplayReport | None) -> ReplayJob:
        return job if report is None else await store_report(self._context, job, report)
