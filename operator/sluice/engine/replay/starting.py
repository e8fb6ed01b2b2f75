"""The steps of a Copy or a Redrive before its workers start: its plan is frozen in the ledger, approved and checked."""

import asyncio
import logging
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import replace
from typing import Final
from weakref import WeakValueDictionary

from sluice.api.objects import Key, ReplayJob, cluster_key
from sluice.api.reasons import Reason
from sluice.api.replay import Mode, ReplayPhase
from sluice.api.replay_estimate import ReplayEstimate
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_selection import Provenance
from sluice.engine.replay import dismissal
from sluice.engine.replay.approval import check_approvals, count_needed_approvals
from sluice.engine.replay.archive import find_gone_sources
from sluice.engine.replay.audit import ReplayAudit
from sluice.engine.replay.clusters import ReplayClusters, workers_of
from sluice.engine.replay.identity import (
    ledger_key_of,
    positions_of,
    publish_replay_event,
    read_ended_twin,
    twin_key_of,
)
from sluice.engine.replay.outcomes import complete_by_earlier_specs
from sluice.engine.replay.planning.changed_spec import check_order, check_still_waiting, hashes_of
from sluice.engine.replay.planning.delivery import find_at_most_once
from sluice.engine.replay.planning.estimate import estimate_dry_run, explain_no_estimate
from sluice.engine.replay.planning.expression_checks import restore_expression_warnings
from sluice.engine.replay.planning.frozen_plan import make_frozen_plan, recheck_begun, recheck_plan
from sluice.engine.replay.planning.repeats import hide_own_filter
from sluice.engine.replay.planning.residency import explain_residency_breach
from sluice.engine.replay.planning.schemas import recover_schemas
from sluice.engine.replay.planning.target_checks import check_turn
from sluice.engine.replay.step import ReplayPass
from sluice.engine.runtime import conditions
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.finalizers import add_finalizer, read_fresh
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.listener_choice import GrantPreview, preview_grant
from sluice.journal.ledger import Ledger, LedgerEntry, LedgerState
from sluice.kafka.errors import KafkaRefusedError, name_cluster_in_errors
from sluice.kafka.records.leader_epochs import UNKNOWN, epoch_of
from sluice.kafka.time_lookup import LATEST
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay import status_messages
from sluice.plan.replay.confirmations import has_same_confirmations, hash_confirmations
from sluice.plan.replay.planning.changed_spec import AlreadyCopied
from sluice.plan.replay.planning.delivery import explain_missing_confirmation
from sluice.plan.replay.planning.frozen_plan import empty_plan, refuse_risks
from sluice.plan.replay.planning.missing_estimate import needs_estimate
from sluice.plan.replay.planning.plan_input import DEFAULT_MAX_BATCH_BYTES
from sluice.plan.replay.planning.redrive import source_topic, starts_at_first_waiting
from sluice.plan.replay.planning.target import destination_cluster
from sluice.plan.replay.planning.topics import written_topics
from sluice.plan.replay.recreated_topics import name_sources
from sluice.plan.replay.state_machine import ReplayState, ReplayWish, wish_of
from sluice.plan.replay.status_messages import ReplayReport, describe_plan, report_refused
from sluice.plan.replay.suspend_resume_cancel import wanted_state
from sluice.plan.times import format_time
from sluice.plan.warnings.stored_warnings import (
    add_warnings,
)
from sluice.schema.schema import Schemas

_GROUP_RETRY_SECONDS: Final = 5.0
_OTHER_CONFIRMATIONS: Final = (
    "the replay was started by an earlier ReplayJob, and this ReplayJob changes fields that need approval (such as "
    "validation.samples or source.onExpired); "
)
logger = logging.getLogger(__name__)


async def freeze_source(job: ReplayJob, context: Context) -> ReplayReport | None:
    """Put the dead-letter topic of the ConsumerGroup that a Redrive names into the status, where it is read as source.

    Raises:
        WaitingError: the group or its dead-letter topic isn't named yet.
    """
    if (await read_fresh(context, job)).spec.sources:
        return None
    group = get_readable(context, Key("ConsumerGroup", job.namespace, job.spec.source.dead_letters_of or ""))
    found = source_topic(job, group)
    if isinstance(found, str):
        return ReplayReport(patch={"sourceTopic": found})
    if found.reason is Reason.REFUSED:
        return report_refused(found.message)
    if wanted_state(job.status.control, paused=job.paused).gives_up:
        return status_messages.report_cancelled(job, format_time(context.clock()), None, None)
    raise WaitingError(found.reason, found.message, _GROUP_RETRY_SECONDS)


class ReplayPlanner:
    """Plans Copies and Redrives; replays that could take the same records are planned one at a time."""

    def __init__(self) -> None:
        self._turns: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        """By dead-letter topic, or by a Copy's target: a replay has to find the plan of another in the ledger."""

    @asynccontextmanager
    async def take_turn(self, job: ReplayJob) -> AsyncIterator[None]:
        """While a Copy is planned or started, keep other Copies to the same topics from doing either."""
        is_starting = job.spec.mode is Mode.COPY and job.status.start_time is None and wish_of(job) is ReplayWish.RUN
        cluster = cluster_key(destination_cluster(job.spec), job.namespace)
        async with AsyncExitStack() as turns:
            # The locks are sorted, so that two replays can't wait for each other.
            for name in sorted(set(job.spec.targets)) if is_starting else ():
                await turns.enter_async_context(self._turns.setdefault(f"{cluster} {name}", asyncio.Lock()))
            yield

    async def plan(self, job: ReplayJob, current: ReplayPass) -> ReplayReport:
        """Freeze a plan in the ledger, or refuse the replay."""
        if job.spec.mode is not Mode.REDRIVE:
            return await self._plan(job, current)
        async with self._turns.setdefault(job.spec.source.topic, asyncio.Lock()):
            return await self._plan(job, current)

    async def plan_dismissal(self, job: ReplayJob, current: ReplayPass) -> ReplayReport:
        """Freeze the plan of a dismissal, which takes waiting dead letters as a Redrive does."""
        async with self._turns.setdefault(job.spec.source.topic, asyncio.Lock()):
            return await dismissal.plan(job, current)

    async def _plan(self, job: ReplayJob, current: ReplayPass) -> ReplayReport:
        """Plan a Copy or a Redrive, and freeze the plan in the ledger unless it is a dry run.

        The replay ends instead if it is refused, or if earlier specs of the ReplayJob have copied its whole range.
        """
        context = current.context
        if not job.spec.dry_run and (
            why := await ReplayAudit(context).explain_lost_entry(job, never_began=current.never_began)
        ):
            return report_refused(why)
        # The preview shows whether the workers would get credentials, and adds its warnings to the plan.
        preview = await _preview_grant(job, current)
        new_plan = await make_frozen_plan(context, current.kafkas, job, preview.notes)
        planned = refuse_risks(job.spec, new_plan.planned)
        schemas = new_plan.schemas
        if isinstance(planned, AlreadyCopied) and planned.left is not None:
            current.entry = _build_entry(context, job, LedgerState.COMPLETED, planned.left)
            return await complete_by_earlier_specs(job, current, planned)
        if planned.plan is None:
            return status_messages.report_refused_plan(job, planned.refusal or "", planned.refused_plan)
        if not job.spec.dry_run:
            entry = _build_entry(context, job, LedgerState.PLANNED, planned.plan, planned.max_batch_bytes)
            entry = replace(entry, schemas=schemas, lasting=new_plan.lasting, leader_epochs=planned.leader_epochs)
            await _freeze_entry(job, current, entry)
        return await _report_with_estimate(job, current, planned.plan, schemas, withheld=preview.withheld)


async def show_plan(job: ReplayJob, current: ReplayPass) -> ReplayReport:
    """Report the frozen plan of the replay that a dry run is about."""
    withheld = (await _preview_grant(job, current)).withheld
    return await _report_with_estimate(job, current, current.entry.plan, current.entry.schemas, withheld=withheld)


async def _preview_grant(job: ReplayJob, current: ReplayPass) -> GrantPreview:
    return await preview_grant(current.context, workers_of(job), current.kafkas.connect, dry_run=job.spec.dry_run)


async def _report_with_estimate(
    job: ReplayJob, current: ReplayPass, plan: ReplayPlan, schemas: Sequence[Schemas], *, withheld: bool
) -> ReplayReport:
    approvals = count_needed_approvals(current.context, job, written_topics(job.spec))
    why = explain_no_estimate(job, withheld=withheld, approvals=approvals)
    if why is not None:
        return _report_plan(job, add_warnings(plan, [why] if needs_estimate(job.spec, plan) else []))
    estimate, why = await estimate_dry_run(current.context, current.kafkas, job, plan, schemas)
    return _report_plan(job, add_warnings(plan, [why] if why else []), estimate)


def _report_plan(job: ReplayJob, plan: ReplayPlan, estimate: ReplayEstimate | None = None) -> ReplayReport:
    return status_messages.report_planned(job, describe_plan(job, plan), plan.warnings, plan=plan, estimate=estimate)


async def postpone(job: ReplayJob, current: ReplayPass) -> ReplayReport:
    """Report that the replay was suspended before its start."""
    return status_messages.report_suspended_copy(job, current.entry.plan, None)


async def refuse_out_of_order(job: ReplayJob, current: ReplayPass) -> ReplayReport | None:
    """Refuse a replay that a deleted object had left, if another spec has copied later records since."""
    why = await check_order(current.context, current.kafkas.target, job, current.entry)
    return report_refused(why) if why else None


async def approve(job: ReplayJob, current: ReplayPass, why: str = "") -> ReplayReport | None:
    """Write the plan to the audit log, and wait for the approvals that it needs; ``why`` as in `check_approvals`."""
    plan = current.entry.plan
    await ReplayAudit(current.context).record_plan(job, plan)
    return await check_approvals(
        current.context, job, describe_plan(job, plan), written_topics(job.spec), why, plan=plan
    )


async def recheck(job: ReplayJob, current: ReplayPass) -> ReplayReport | None:
    """Check a plan just before its start: refuse the replay, or freeze an updated plan; None if nothing changed."""
    context = current.context
    entry = current.entry
    # Plans of the first release have no ``lasting`` warnings, and considered only their own cluster's Topics.
    why = explain_residency_breach(context, job, everywhere=entry.lasting is not None)
    why = why or explain_missing_confirmation(job.spec, find_at_most_once(context, job, written_topics(job.spec)))
    why = why or await check_still_waiting(context, current.kafkas.target, job, entry.plan)
    why = why or await check_turn(context, current.kafkas, job, entry)
    if why is None:
        entry, why = await recheck_plan(context, current.kafkas, job, entry)
    if why is not None:
        # An earlier spec has copied the whole range in the meantime. Record that, so that the replay stays refused.
        if entry.state is LedgerState.COMPLETED:
            await current.ledger.write(entry)
        return report_refused(why)
    if entry.plan is current.entry.plan:
        return None
    await _freeze_entry(job, current, entry)
    return _report_plan(job, entry.plan)


async def approve_takeover(job: ReplayJob, current: ReplayPass) -> ReplayReport | None:
    """Require new approvals if an earlier object began the replay with other confirmations than this object's."""
    if not current.takes_over or has_same_confirmations(current.entry.confirmations, job.spec):
        return None
    return await approve(job, current, _OTHER_CONFIRMATIONS)


async def recheck_takeover(job: ReplayJob, current: ReplayPass) -> ReplayReport | None:
    """Refuse to continue another object's replay if the rest of its plan can no longer run; else renew the warnings."""
    if not current.takes_over:
        return None
    context = current.context
    kafkas = current.kafkas
    why = await check_still_waiting(context, kafkas.target, job, current.entry.plan)
    plan = current.entry.plan
    positions = {place: at.offset for place, at in (await positions_of(kafkas.target, job)).items()}
    # Without a position, the replay fails instead of copying anything.
    parts = [part.model_copy(update={"start": positions.get(part.place, part.end)}) for part in plan.partitions]
    rest = plan.model_copy(update={"partitions": parts})
    why = why or await check_turn(context, kafkas, job, current.entry, rest)
    if why is None:
        current.entry, why = await recheck_begun(context, kafkas, current.ledger, job, current.entry, rest)
    return report_refused(why) if why else None


async def read_entry(
    context: Context, job: ReplayJob, kafkas: ReplayClusters, ledger: Ledger
) -> tuple[ReplayState, ReplayPass]:
    """Read a replay's entry, or write it again if it was lost. Returns its state, and the values for the steps."""
    entry = await ledger.read(ledger_key_of(job)) or await _restore_entry(context, job, ledger)
    # If a deleted object has left a plan and copied nothing, this object gets a plan of its own.
    never_began = (
        entry is not None
        and entry.state is LedgerState.PLANNED
        and entry.uid != job.uid
        and job.status.plan is None
        and not await positions_of(kafkas.target, job)
    )
    if entry is None or never_began or entry.successor == twin_key_of(job):
        twin = await read_ended_twin(ledger, job)
        if twin is not None:
            return ReplayState(twin.state), ReplayPass(context=context, kafkas=kafkas, ledger=ledger, entry=twin)
    if entry is None or never_began:
        empty = _build_entry(context, job, LedgerState.PLANNED, empty_plan(context.clock()))
        return ReplayState.NEW, ReplayPass(
            context=context, kafkas=kafkas, ledger=ledger, entry=empty, never_began=never_began
        )
    entry = await restore_expression_warnings(context, job, entry)
    return ReplayState(entry.state), ReplayPass(context=context, kafkas=kafkas, ledger=ledger, entry=entry)


def _build_entry(
    context: Context,
    job: ReplayJob,
    state: LedgerState,
    plan: ReplayPlan,
    max_batch_bytes: int = DEFAULT_MAX_BATCH_BYTES,
) -> LedgerEntry:
    at = conditions.format_time(context.clock())
    likeness = hashes_of(job)
    marked_as = name_sources(job.spec, job.namespace) if job.spec.provenance is Provenance.HEADERS else ()
    from_waiting = starts_at_first_waiting(job.spec, plan) if job.spec.mode is Mode.REDRIVE else None
    return LedgerEntry(
        key=ledger_key_of(job),
        state=state,
        uid=job.uid,
        plan=plan,
        max_batch_bytes=max_batch_bytes,
        at=at,
        likeness=likeness,
        marked_as=marked_as,
        from_waiting=from_waiting,
    )


async def _freeze_entry(job: ReplayJob, current: ReplayPass, entry: LedgerEntry) -> None:
    """Write a plan to the ledger and the audit log. From then on every operator uses this range.

    A range that was frozen before keeps its leader epochs, since the source may have lost records meanwhile.
    """
    context = current.context
    await add_finalizer(context, job)
    await read_fresh(context, job)
    epochs = entry.leader_epochs or await _read_leader_epochs(current.kafkas, job, entry.plan)
    await current.ledger.write(replace(entry, leader_epochs=epochs, filter=await hide_own_filter(context, job)))
    await ReplayAudit(context).record_plan(job, entry.plan)


async def _restore_entry(context: Context, job: ReplayJob, ledger: Ledger) -> LedgerEntry | None:
    """Write a lost ledger entry again from ``status.plan``; None if the replay has no plan yet.

    A new plan might copy records twice. The previous plan can't: the committed positions show the progress, and without
    them the replay fails.
    """
    if job.status.plan is None:
        return None
    schemas = await recover_schemas(context, job, job.status.plan)
    await add_finalizer(context, job)
    await read_fresh(context, job)
    begun = job.status.phase is ReplayPhase.RUNNING or job.status.start_time is not None
    state = LedgerState.STARTED if begun else LedgerState.PLANNED
    approved = hash_confirmations(job.spec) if begun else None
    entry = replace(_build_entry(context, job, state, job.status.plan), schemas=schemas, confirmations=approved)
    await ledger.write(entry)
    message = "the replay's entry was missing from the ledger topic, and Sluice has restored it from status.plan"
    publish_replay_event(context, job, message, "Warning")
    return entry


async def _read_leader_epochs(kafkas: ReplayClusters, job: ReplayJob, plan: ReplayPlan) -> tuple[int, ...]:
    """Read the present leader epoch of each source partition of a plan, so that workers can notice a replaced log.

    No record of the plan has a later epoch, except in a topic that is mirrored with another cluster's epochs. One batch
    of each topic is sampled to detect that. Such topics, and topics that only an archive has, get `UNKNOWN`. The result
    is empty if Sluice may not read the source.
    """
    places = [TopicPartition(part.topic or job.spec.sources[0], part.partition) for part in plan.partitions]
    with name_cluster_in_errors(kafkas.source_label):
        admin = await kafkas.source()
        gone = await find_gone_sources(kafkas, job, plan)
        sample_at = [
            (place, offset) for place, offset in _choose_epoch_samples(plan, places) if place.topic not in gone
        ]
        try:
            batches = await admin.batches_at(sample_at)
        except KafkaRefusedError as error:
            logger.info(
                "%s: Sluice can't detect whether its source loses records before they are copied: %s",
                job.key,
                error.message,
            )
            return ()
        answers = await admin.each_offset({place: LATEST for place in places if place.topic not in gone})
        ends = answers.all()

    unknown = set(gone)
    for (place, _), batch in zip(sample_at, batches, strict=True):
        if batch and epoch_of(batch) > ends[place].leader_epoch:  # the topic is mirrored
            unknown.add(place.topic)
    return tuple(UNKNOWN if place.topic in unknown else ends[place].leader_epoch for place in places)


def _choose_epoch_samples(plan: ReplayPlan, places: Sequence[TopicPartition]) -> list[tuple[TopicPartition, int]]:
    """For each source topic, the last offset of its largest range. ``places`` are the partitions of the ranges."""
    ranges = zip(plan.partitions, places, strict=True)
    smallest_first = sorted((part.end - part.start, place, part.end - 1) for part, place in ranges)
    by_topic = {place.topic: (place, last) for size, place, last in smallest_first if size}
    return list(by_topic.values())
