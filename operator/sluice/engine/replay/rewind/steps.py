"""The steps of a Rewind, which changes a group's committed offsets once while it has no members, and of its undo.

The order of writes is: plan in the ledger, snapshot, offset commit, end in the ledger. A mark in the committed offsets'
metadata shows that the commit happened, so the next operator can continue after a crash at any step.
"""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final
from weakref import WeakValueDictionary

from sluice.api.capabilities import Capability
from sluice.api.objects import Key, ReplayJob, cluster_key
from sluice.api.reasons import Reason
from sluice.api.replay import ENDED, ReplayPhase, Wanted
from sluice.api.replay_rewind import Rewind, RewindStatus
from sluice.engine.group.next_record import find_next_record
from sluice.engine.group.start_positions import ACTIVE
from sluice.engine.replay.approval import check_approvals, count_needed_approvals
from sluice.engine.replay.audit import ReplayAudit
from sluice.engine.replay.identity import ledger_key_of, twin_key_of
from sluice.engine.replay.planning.delivery import find_at_most_once
from sluice.engine.replay.rewind.earlier_runs import explain_previous_goal, explain_restored_rewind, read_own_entries
from sluice.engine.replay.rewind.group_claims import (
    describe_mistaken_name,
    explain_foreign_group,
    list_declared_topics,
    list_other_rewinds,
)
from sluice.engine.replay.rewind.observation import observe_for_undo, observe_rewind
from sluice.engine.replay.rewind.state_stores import has_changelogs
from sluice.engine.replay.rewind.waiting import MemberWaits
from sluice.engine.replay.suspend_resume_cancel import report_requests
from sluice.engine.runtime.archived_records import find_archive_with
from sluice.engine.runtime.finalizers import read_fresh
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.tenants import find_tenant_error
from sluice.journal.group_snapshots import SnapshotTopic, snapshot_key
from sluice.journal.ledger import TOPIC as LEDGER
from sluice.journal.ledger import Ledger
from sluice.journal.rewind_ledger import RewindEntry, RewindLedger, RewindState
from sluice.journal.rewind_positions import MarkedPositions, move_positions, read_marked_positions, remove_rewind_mark
from sluice.journal.snapshot_lookup import look_up_snapshots
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.kafka.feature_support import require_support
from sluice.plan.group.snapshot import Snapshot
from sluice.plan.group.snapshot_choice import NoSnapshot
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.records.commit_metadata import carry_metadata
from sluice.plan.replay.ledger_key import hash_rewind
from sluice.plan.replay.planning.delivery import explain_missing_confirmation
from sluice.plan.replay.planning.refusal import explain_refusal
from sluice.plan.replay.rewind import advance_approval, new_group_offsets
from sluice.plan.replay.rewind.active_clients import ActiveClients, find_members
from sluice.plan.replay.rewind.descriptions import find_only_skip
from sluice.plan.replay.rewind.direction import apply_direction, is_skip
from sluice.plan.replay.rewind.new_group_offsets import RewindInput, RewindPlan, RewindPlanResult
from sluice.plan.replay.rewind.plan_status import describe_rewind, rewind_status
from sluice.plan.replay.rewind.refusal import explain_prevented_move, explain_second_rewind
from sluice.plan.replay.rewind.rewind_warnings import warn_of_active_group
from sluice.plan.replay.rewind.status_messages import (
    BUSY_SECONDS,
    UNDOABLE,
    explain_expired_request,
    refuse_busy_group,
    report_rewind_cancelled,
    report_rewind_impossible,
    report_rewind_plan_refused,
    report_rewind_planned,
    report_rewind_refused,
    report_rewound,
    report_skip_refused,
    report_undo_cancelled,
    report_undone,
    rewind_start_time,
)
from sluice.plan.replay.status_messages import ReplayReport, report_failed, report_suspended
from sluice.plan.replay.suspend_resume_cancel import apply_control_tokens, apply_undo_token, wanted_state
from sluice.plan.times import format_time
from sluice.plan.warnings.warning_codes import ReplayWarning

_PLANNED: Final = (ReplayPhase.PLANNED, ReplayPhase.AWAITING_APPROVAL)


@dataclass(frozen=True, kw_only=True)
class RewindMove:
    """An offset commit that is due, for a Rewind or its undo: its plan fits the group as just ``observed``."""

    context: Context
    admin: KafkaAdmin
    ledger: RewindLedger
    entry: RewindEntry
    plan: RewindPlan
    observed: RewindInput


@dataclass(frozen=True, kw_only=True)
class _ObservedRewind:
    """A Rewind that hasn't moved its group yet: its latest ledger entry, and the group as it is now.

    ``advance_plan`` is the entry's plan if that was made in advance and still applies. ``warnings`` are for a new plan.
    """

    admin: KafkaAdmin
    ledger: RewindLedger
    entry: RewindEntry | None
    found: MarkedPositions
    observed: RewindInput
    advance_plan: RewindPlan | None = None
    warnings: tuple[ReplayWarning, ...] = ()

    def to_move(self, context: Context, entry: RewindEntry, plan: RewindPlan) -> RewindMove:
        return RewindMove(
            context=context, admin=self.admin, ledger=self.ledger, entry=entry, plan=plan, observed=self.observed
        )


_Planner = Callable[[Rewind, str, RewindInput, datetime], RewindPlanResult]


def report_rewind_requests(job: ReplayJob, now: datetime) -> ReplayReport | None:
    """Report new requests in annotations, or None. Only a completed Rewind takes an undo, whose wait begins now."""
    if job.status.phase in UNDOABLE and not _is_shown(job):
        control = apply_undo_token(job.annotations, job.status.control)
        fields = {"control": control, "start_time": now.replace(microsecond=0)}
        return None if control is job.status.control else ReplayReport(fields=fields)
    return None if job.status.phase in ENDED or job.spec.dry_run else report_requests(job)


def is_rewind_over(job: ReplayJob) -> bool:
    """Whether a Rewind has ended and isn't to be undone, or is a dry run that has its plan."""
    undoes = job.status.phase in UNDOABLE and wanted_state(job.status.control) is Wanted.UNDO
    return _is_shown(job) or (job.status.phase in ENDED and not undoes)


def _is_shown(job: ReplayJob) -> bool:
    return job.spec.dry_run and job.status.rewind is not None


async def approve_rewind(job: ReplayJob, move: RewindMove) -> ReplayReport | None:
    """Write the plan to the audit log, and wait for the approvals that it needs. An undo needs none."""
    plan = move.plan
    await ReplayAudit(move.context).record_rewind_plan(job, plan)
    if not plan.moved or move.entry.state is RewindState.UNDOING:
        return None
    sentence = describe_rewind(plan, done=False)
    status = rewind_status(plan, snapshot=False)
    return await check_approvals(move.context, job, sentence, sorted(plan.topic_ids), rewind=status)


async def _approve_in_advance(context: Context, job: ReplayJob, plan: RewindPlan) -> ReplayReport | None:
    """Audit a plan that was made in advance, and wait for its approvals, even if it would move nothing right now."""
    await ReplayAudit(context).record_rewind_plan(job, plan)
    sentence = describe_rewind(plan, done=False)
    status = rewind_status(plan, snapshot=False)
    why = "the group's consumers can keep running until the Rewind is approved: "
    return await check_approvals(context, job, sentence, sorted(plan.topic_ids), why, rewind=status)


def _find_advance_plan(job: ReplayJob, entry: RewindEntry | None) -> RewindPlan | None:
    """The entry's plan, if this object has made it in advance."""
    if entry is None or entry.uid != job.uid or entry.plan is None or not entry.plan.targets:
        return None
    return entry.plan


def _review_advance_plan(job: ReplayJob, state: _ObservedRewind, now: datetime) -> _ObservedRewind:
    """Keep the plan that this object has made in advance, or note why it is replaced."""
    plan = _find_advance_plan(job, state.entry)
    if plan is None:
        return state
    why = advance_approval.explain_outdated_plan(job, plan, state.observed, now)
    if why is None:
        return replace(state, advance_plan=plan)
    return replace(state, warnings=(advance_approval.warn_of_replaced_plan(plan.hash, why),))


def _find_reusable_plan(job: ReplayJob, state: _ObservedRewind) -> RewindPlan | None:
    """The plan in the ledger, if it still fits the group and may be carried out."""
    stored = _find_current_move(job, state)
    if stored is None:
        return None
    was_made_in_advance = bool(stored.targets)
    if was_made_in_advance and state.advance_plan is None:
        return None  # its approval has ended, or was for an earlier object
    return stored


def _needs_advance_plan(job: ReplayJob, state: _ObservedRewind, needed: int) -> bool:
    """Whether a waiting Rewind should get a plan for its ``needed`` approvals now, and not after the stop."""
    if not needed or state.advance_plan is not None or state.observed.group.empty:
        return False
    if not advance_approval.has_fixed_target(job.spec.rewind):
        return False
    # A plan from while the group was empty keeps its approvals as long as the members commit nothing.
    stored = _find_current_move(job, state)
    return stored is None or bool(stored.targets) or not advance_approval.is_approved(job, stored, needed)


def _describe_active_clients(job: ReplayJob, state: _ObservedRewind, now: datetime) -> ActiveClients | None:
    """Describe the group's members, or other clients that commit its offsets; None if there are neither.

    Clients that aren't members are noticed because the offsets have moved since the stored plan. A plan with
    ``targets`` was made in advance, while the group still had members.
    """
    observed = state.observed
    members = find_members(observed.group, observed.members)
    plan = state.entry.plan if state.entry else None
    if members is not None or plan is None:
        return members
    if plan.targets and job.status.phase is not ReplayPhase.PLANNED:
        return None  # the members may have committed since that plan
    return new_group_offsets.find_other_clients(plan, observed.positions, observed.bounds, now)


async def _add_next_record(report: ReplayReport, state: _ObservedRewind) -> ReplayReport:
    """Add the first record of a skip in one partition to a dry run's report, so that the question can name it."""
    status: RewindStatus = report.fields["rewind"]
    skip = find_only_skip(status)
    if skip is None or skip.from_ is None:
        return report
    place = TopicPartition(skip.topic, skip.partition)
    offset = await find_next_record(state.admin, state.observed.topics, place, skip.from_)
    named = skip.model_copy(update={"next_record": offset})
    positions = [named if position is skip else position for position in status.positions]
    return replace(report, fields={**report.fields, "rewind": status.model_copy(update={"positions": positions})})


async def move_group(job: ReplayJob, move: RewindMove) -> ReplayReport:
    """Save the group's positions, and commit the new ones. The next reconciliation reports what the ledger has."""
    context = move.context
    plan = move.plan
    if plan.moved:
        if move.entry.state is not RewindState.UNDOING:
            await move.ledger.store_snapshot(snapshot_key(job.namespace, plan.snapshot), _take_snapshot(move))
        await ReplayAudit(context).record_start(job, plan.hash)
        try:
            after = {moved.place: moved.after for moved in plan.moved}
            await move_positions(move.admin, plan.group, after, move.entry.mark, plan.metadata)
        except KafkaError as error:
            if error.code not in ACTIVE:
                raise
            return ReplayReport(requeue_after=BUSY_SECONDS)  # a member has just joined, and nothing was moved
    await move.ledger.finish(move.entry, format_time(context.clock()))
    return ReplayReport()


def _take_snapshot(move: RewindMove) -> Snapshot:
    observed = move.observed
    names = {place.topic for place in observed.positions} & set(observed.topics)
    ids = {name: observed.topics[name].id for name in sorted(names)}
    kept = {place: offset for place, offset in observed.positions.items() if place.topic in ids}
    metadata = carry_metadata(observed.metadata, observed.positions, kept)
    return Snapshot(
        name=move.plan.snapshot,
        group=move.plan.group,
        taken_at=format_time(move.context.clock()),
        topic_ids=ids,
        positions=kept,
        metadata=metadata,
    )


class RewindSteps:
    """Decides by the ledger and the group what a ReplayJob of mode Rewind does next."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._audit = ReplayAudit(context)
        self._groups: WeakValueDictionary[tuple[Key, str], asyncio.Lock] = WeakValueDictionary()
        self._waits = MemberWaits(context)

    def turn(self, job: ReplayJob) -> asyncio.Lock:
        """The lock of the job's consumer group: its Rewinds run in turn, so that each sees the moves of the last."""
        group = cluster_key(job.spec.cluster_ref, job.namespace), job.spec.rewind.group
        return self._groups.setdefault(group, asyncio.Lock())

    async def prepare(self, job: ReplayJob) -> RewindMove | ReplayReport:
        """Plan a Rewind or its undo; return the offset commit that is due, or a report on why there is none."""
        if outside := find_tenant_error(self._context, job, "Until then, this Rewind doesn't move any offsets"):
            raise outside
        admin = await self._context.clusters.connect(job.spec.cluster_ref, job.namespace)
        if job.status.rewind is None:
            await require_support(admin, Capability.REWINDS)
        await self._audit.record_requests(job)
        ledger = RewindLedger(Ledger(admin, self._context.fence))
        why = explain_foreign_group(self._context, job)
        if why is not None:
            return await self._record_refused_skip(job, ledger, report_rewind_refused(job, why))
        waits = await self._keep_waiting(job, admin)
        if waits is not None:
            return waits

        group = job.spec.rewind.group
        group_state = await read_marked_positions(admin, group)
        if group_state.mark is not None:  # the operator died right after the commit
            await ledger.finish_by_mark(group_state.mark, format_time(self._context.clock()))
            await remove_rewind_mark(admin, group)

        entries = await read_own_entries(self._context, admin, ledger, job)
        last = entries.last
        wanted = wanted_state(job.status.control, paused=job.paused)
        if last is not None and last.state is RewindState.UNDONE and last.plan is not None:
            return report_undone(last.plan, last.at)
        why = await explain_restored_rewind(self._context, admin, job, entries, wanted)
        if why is not None:
            return report_rewind_impossible(job, why)

        done = entries.done
        if done is not None and done.plan is not None:
            if wanted is Wanted.UNDO:
                return await self._prepare_undo(job, admin, ledger, last, done.plan, group_state)
            return report_rewound(job, done.plan, done.uid, done.at)
        report = await self._stop_before_move(job, ledger, last, wanted)
        if report is not None:
            return report
        move = await self._prepare_move(job, admin, ledger, last, group_state)
        return await self._record_refused_skip(job, ledger, move) if isinstance(move, ReplayReport) else move

    async def _record_refused_skip(self, job: ReplayJob, ledger: RewindLedger, report: ReplayReport) -> ReplayReport:
        """If the report gives up a skip, record that, so that a GitOps tool can't make it skip later records."""
        if report.phase in (ReplayPhase.REFUSED, ReplayPhase.FAILED) and is_skip(job.spec):
            await ledger.write(replace(self._build_entry(job, RewindState.CANCELLED, None), refusal=report.message))
        return report

    async def _stop_before_move(
        self, job: ReplayJob, ledger: RewindLedger, last: RewindEntry | None, wanted: Wanted
    ) -> ReplayReport | None:
        """Act on an undo, a cancellation or a suspension of a Rewind for which the ledger has no moved offsets."""
        if wanted is Wanted.UNDO:
            missing = (
                f"its entry is missing from ledger topic {LEDGER}, so Sluice doesn't know the group's previous offsets "
                "(you can still move the group to a time or an offset with another Rewind)"
            )
            return report_rewind_impossible(job, missing)
        if last is not None and last.refusal is not None:
            return report_skip_refused(job, last.uid, last.at, last.refusal)
        if last is not None and last.state is RewindState.CANCELLED:
            return report_rewind_cancelled(job, last.uid, last.at)
        if wanted.gives_up:
            cancelled = self._build_entry(job, RewindState.CANCELLED, last.plan if last else None)
            await ledger.write(cancelled)
            return report_rewind_cancelled(job, cancelled.uid, cancelled.at)
        if wanted is Wanted.SUSPEND:
            return report_suspended(job, "no offsets have been moved")
        return None

    async def _prepare_move(
        self, job: ReplayJob, admin: KafkaAdmin, ledger: RewindLedger, entry: RewindEntry | None, found: MarkedPositions
    ) -> RewindMove | ReplayReport:
        """Check a Rewind that hasn't moved its group yet, and return its offset commit or a report on why none is due.

        ``entry`` is its latest entry in the ledger, if any, and ``found`` has the group's present offsets.
        """
        rewind = apply_direction(job.spec)
        now = self._context.clock()
        if self._is_overdue(job):
            limit = job.spec.active_deadline_seconds
            message = f"the Rewind didn't finish within activeDeadlineSeconds ({limit} s), and no offsets were moved"
            return report_failed(Reason.DEADLINE_EXCEEDED, message, None)
        if entry is None and not job.spec.dry_run and (why := await self._audit.explain_lost_entry(job)) is not None:
            return report_rewind_refused(job, why)
        why = explain_expired_request(job, now)
        if why is not None:
            return report_rewind_refused(job, why)
        snapshot = await self._find_snapshot(job, admin, ledger)
        if isinstance(snapshot, NoSnapshot):
            return report_rewind_refused(job, snapshot.why)
        declared = list_declared_topics(self._context, job)
        observed = await observe_rewind(admin, rewind, found, snapshot, declared, times=False)
        why = new_group_offsets.explain_refused_rewind(rewind, observed)
        if why is not None:
            return report_rewind_refused(
                job, why + ("" if observed.positions else describe_mistaken_name(self._context, job))
            )
        return await self._plan_or_wait(
            job, _ObservedRewind(admin=admin, ledger=ledger, entry=entry, found=found, observed=observed)
        )

    async def _plan_or_wait(self, job: ReplayJob, state: _ObservedRewind) -> RewindMove | ReplayReport:
        """Wait until a Rewind may be planned, and then continue with its final plan. Until then, return a report.

        Kafka only lets Sluice move the offsets of a group without members. So that the consumers needn't be stopped
        while people decide, a Rewind can have an advance plan, which is made and approved while they still run.
        """
        if new_group_offsets.has_passed_goal(job.spec.rewind, state.observed):
            return await self._settle_without_moves(job, state)
        why = self._explain_abandoned_request(job, state)
        if why is not None:
            return report_rewind_refused(job, why)

        # First wait for the approvals of the advance plan, if there is one that still applies.
        state = _review_advance_plan(job, state, self._context.clock())
        if state.advance_plan is not None:
            awaiting_approval = await _approve_in_advance(self._context, job, state.advance_plan)
            if awaiting_approval is not None:
                return awaiting_approval

        # Then wait for the group's clients to stop. A dry run only warns of them.
        active_clients = _describe_active_clients(job, state, self._context.clock())
        if active_clients is not None and not job.spec.dry_run:
            return await self._wait_for_members(job, state, active_clients)
        return await self._settle_final_plan(job, state, active_clients)

    async def _settle_without_moves(self, job: ReplayJob, state: _ObservedRewind) -> RewindMove | ReplayReport:
        """Finish a skip that the group has made needless, so that nobody approves it or stops the consumers for it.

        The group's offsets keep changing, so its plan would be outdated by the next reconciliation.
        """
        plan = await self._make_plan(job, state, new_group_offsets.plan_rewind)
        if isinstance(plan, ReplayReport):
            return plan
        objection = await self._check_plan(job, state, plan)
        if objection is not None:
            return objection
        if job.spec.dry_run:
            return report_rewind_planned(job, plan, self._context.clock())
        entry = self._build_entry(job, RewindState.PLANNED, plan)
        await state.ledger.write(entry)
        return state.to_move(self._context, entry, plan)

    async def _settle_final_plan(
        self, job: ReplayJob, state: _ObservedRewind, active_clients: ActiveClients | None
    ) -> RewindMove | ReplayReport:
        """Return the offset commit if an earlier reconciliation has stored and reported its plan, or else a report.

        A new plan is only written to the ledger and reported, and a later reconciliation carries it out. The plan of a
        dry run is only reported, with a warning about the ``active_clients``.
        """
        stored_plan = _find_reusable_plan(job, state)
        plan = stored_plan or await self._make_plan(job, state, new_group_offsets.plan_rewind)
        if isinstance(plan, ReplayReport):  # no plan could be made
            return plan
        objection = await self._check_plan(job, state, plan)
        if objection is not None:
            return objection

        if job.spec.dry_run:
            now = self._context.clock()
            warnings = self._warn_of_waits(job, plan, active_clients)
            return await _add_next_record(report_rewind_planned(job, plan, now, warnings), state)

        is_reported = job.status.phase in _PLANNED
        if state.entry is not None and stored_plan is not None and is_reported:
            return state.to_move(self._context, state.entry, plan)
        await state.ledger.write(self._build_entry(job, RewindState.PLANNED, plan))
        return report_rewind_planned(job, plan, self._context.clock())

    def _explain_abandoned_request(self, job: ReplayJob, state: _ObservedRewind) -> str | None:
        plan = _find_advance_plan(job, state.entry)
        if plan is None or count_needed_approvals(self._context, job, plan.topic_ids):
            return None
        return advance_approval.explain_abandoned_plan(job, plan, self._context.clock())

    async def _wait_for_members(self, job: ReplayJob, state: _ObservedRewind, who: ActiveClients) -> ReplayReport:
        """Report that the Rewind waits for the clients that ``who`` describes, or refuse it if it may not wait longer.

        If the Rewind needs approvals, a plan is made in advance where possible, so that people can approve it while the
        consumers keep running.
        """
        # Nobody should stop the consumers for a Rewind that is then refused. The sketch looks up no time.
        is_stateful = await has_changelogs(state.admin, job.spec.rewind.group, state.observed.positions)
        observed = replace(state.observed, has_changelogs=is_stateful)
        sketch = new_group_offsets.plan_rewind(apply_direction(job.spec), job.name, observed, self._context.clock())
        if sketch.plan is None:
            return report_rewind_refused(job, sketch.refusal or "")
        if (refusal := await self._check_plan(job, state, sketch.plan, is_sketch=True)) is not None:
            return refusal
        topics = sketch.plan.topic_ids.keys()
        waiting = self._waits.report(job, who, topics)
        if waiting is None:
            return refuse_busy_group(job, who)
        if not _needs_advance_plan(job, state, self._waits.count_approvals(job, topics)):
            return waiting
        plan = await self._make_plan(job, state, advance_approval.plan_in_advance)
        if isinstance(plan, ReplayReport):
            return plan
        report = await self._check_plan(job, state, plan)
        if report is not None:
            return report
        await state.ledger.write(self._build_entry(job, RewindState.PLANNED, plan))
        return await _approve_in_advance(self._context, job, plan) or waiting

    async def _make_plan(self, job: ReplayJob, state: _ObservedRewind, planner: _Planner) -> RewindPlan | ReplayReport:
        """Make a new plan with ``planner``, after reading what only a new plan needs. Return a report if there is none.

        If a plan was made in advance, its target offsets are kept, because the approvals refer to them.
        """
        rewind = apply_direction(job.spec)
        observed = state.observed
        if rewind.to.time is not None:
            declared = list_declared_topics(self._context, job)
            observed = await observe_rewind(state.admin, rewind, state.found, observed.snapshot, declared)
        if state.advance_plan is not None:
            if advance_approval.explain_uncovered_change(rewind, state.advance_plan, observed) is not None:
                return ReplayReport()  # the topics have just changed, which the next reconciliation reports
            observed = advance_approval.keep_targets(state.advance_plan, observed)
        cluster = cluster_key(job.spec.cluster_ref, job.namespace)
        deleted = new_group_offsets.find_deleted_records(rewind, observed)
        archive = await find_archive_with(self._context, cluster, observed.topics, deleted)
        is_stateful = await has_changelogs(state.admin, rewind.group, observed.positions)
        observed = replace(observed, archive=archive, has_changelogs=is_stateful)
        planned = planner(rewind, job.name, observed, self._context.clock())
        if planned.plan is None:
            return report_rewind_refused(job, planned.refusal or "")
        return replace(planned.plan, warnings=(*planned.plan.warnings, *state.warnings))

    async def _check_plan(
        self, job: ReplayJob, state: _ObservedRewind, plan: RewindPlan, *, is_sketch: bool = False
    ) -> ReplayReport | None:
        """Refuse a plan that must not be carried out, or give way to a new request; None if the plan may go on."""
        topics_moved_back = {move.place.topic for move in plan.moved if move.before is None or move.shift < 0}
        problems = [
            await explain_previous_goal(self._context, job, plan.topic_ids),
            explain_missing_confirmation(job.spec, find_at_most_once(self._context, job, topics_moved_back)),
            explain_second_rewind(job, plan, list_other_rewinds(self._context, job)),
            explain_prevented_move(job.spec, plan, has_members=is_sketch or not state.observed.group.empty),
        ]
        was_judged = state.entry is not None and state.entry.uid == job.uid and state.entry.plan is plan
        why = explain_refusal(job.spec, list(filter(None, problems)), () if was_judged else plan.warnings)
        if why is not None:
            return report_rewind_plan_refused(job, why, plan)
        if job.spec.dry_run:
            return None
        current = await read_fresh(self._context, job)
        if apply_control_tokens(current.annotations, job.status.control) is not job.status.control:
            return ReplayReport()  # a new control request came in meanwhile
        return None

    def _warn_of_waits(self, job: ReplayJob, plan: RewindPlan, who: ActiveClients | None) -> list[ReplayWarning]:
        """A dry run's warnings about the members and the approvals that the Rewind would wait for."""
        needed = self._waits.count_approvals(job, plan.topic_ids)
        if who is None:
            return [advance_approval.warn_of_approval_first(needed)] if needed else []
        rewind = job.spec.rewind
        warnings = [warn_of_active_group(who, rewind.wait_for_inactive_seconds)]
        if needed:
            warnings.append(advance_approval.warn_of_approvals(rewind, needed))
        return warnings

    async def _find_snapshot(
        self, job: ReplayJob, admin: KafkaAdmin, ledger: RewindLedger
    ) -> Snapshot | NoSnapshot | None:
        """The snapshot that the Rewind goes to; None if it has another kind of goal."""
        reference = new_group_offsets.snapshot_reference(job.spec.rewind)
        if reference is None:
            return None
        topic = SnapshotTopic(admin, self._context.fence)
        return (await look_up_snapshots(ledger, topic, job.namespace, [reference], self._context.clock()))[reference]

    async def _prepare_undo(
        self,
        job: ReplayJob,
        admin: KafkaAdmin,
        ledger: RewindLedger,
        entry: RewindEntry | None,
        done: RewindPlan,
        found: MarkedPositions,
    ) -> RewindMove | ReplayReport:
        """Plan the undo of the completed plan ``done``, and return its offset commit or a report on why none is due.

        ``entry`` is the Rewind's latest entry in the ledger. If that has an undo's plan which is still current, the
        plan is reused. ``found`` has the group's present offsets.
        """
        if (cancelled := report_undo_cancelled(job)) is not None:
            return cancelled
        why = explain_expired_request(job, self._context.clock())
        if why is not None:
            return report_rewind_refused(job, why)
        observed = await observe_for_undo(admin, done, found)
        active_clients = find_members(observed.group, observed.members)
        if active_clients is not None:
            return self._waits.report(job, active_clients, done.topic_ids) or refuse_busy_group(job, active_clients)
        plan = _find_current_plan(entry, RewindState.UNDOING, observed)
        current = await read_fresh(self._context, job)
        if (cancelled := report_undo_cancelled(replace(job, annotations=current.annotations))) is not None:
            return cancelled
        if plan is None or entry is None:
            saved = (await ledger.snapshots(job.namespace, [done.snapshot], ())).get(done.snapshot)
            plan = new_group_offsets.plan_undo(done, replace(observed, snapshot=saved), self._context.clock())
            entry = self._build_entry(job, RewindState.UNDOING, plan)
            await ledger.write(entry)
        return RewindMove(context=self._context, admin=admin, ledger=ledger, entry=entry, plan=plan, observed=observed)

    async def _keep_waiting(self, job: ReplayJob, admin: KafkaAdmin) -> ReplayReport | None:
        """Keep waiting for the group to be empty, without reading the ledger; None if there is other work."""
        wish = wanted_state(job.status.control, paused=job.paused)
        if job.status.phase is not ReplayPhase.PENDING or wish is not Wanted.RUN or self._is_overdue(job):
            return None
        return await self._waits.keep_waiting(job, admin)

    def _is_overdue(self, job: ReplayJob) -> bool:
        limit = job.spec.active_deadline_seconds
        now = self._context.clock()
        return limit is not None and now >= rewind_start_time(job, now) + timedelta(seconds=limit)

    def _build_entry(self, job: ReplayJob, state: RewindState, plan: RewindPlan | None) -> RewindEntry:
        now = format_time(self._context.clock())
        return RewindEntry(
            key=ledger_key_of(job), state=state, uid=job.uid, plan=plan, at=now, spec_hash=hash_rewind(job.spec.rewind)
        )


def _find_current_move(job: ReplayJob, state: _ObservedRewind) -> RewindPlan | None:
    """The Rewind's own plan in the ledger, if nothing has changed since and it has the requested direction."""
    if state.entry is not None and state.entry.key == twin_key_of(job):
        return None  # that plan may have left out moves forward
    rewind = apply_direction(job.spec)
    plan = _find_current_plan(state.entry, RewindState.PLANNED, state.observed, only_forward=rewind.only_forward)
    return plan if plan is not None and new_group_offsets.fits_direction(rewind, plan) else None


def _find_current_plan(
    entry: RewindEntry | None, state: RewindState, observed: RewindInput, *, only_forward: bool = False
) -> RewindPlan | None:
    """The plan of an entry in this state, if nothing has changed since."""
    if entry is None or entry.state is not state or entry.plan is None:
        return None
    right = new_group_offsets.is_plan_current(
        entry.plan, observed.positions, observed.bounds, observed.topics, only_forward=only_forward
    )
    return entry.plan if right else None
