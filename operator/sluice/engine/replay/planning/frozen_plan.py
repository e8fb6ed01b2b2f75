"""The frozen plan of a Copy or a Redrive, from what is observed of each topic that it reads."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from sluice.api.objects import ReplayJob, cluster_key
from sluice.api.replay import Mode, Ordering
from sluice.api.replay_plan import ReplayPlan
from sluice.concurrent_tasks import run_concurrently
from sluice.engine.replay.archive import explain_large_scan, find_archived_source, require_same_log
from sluice.engine.replay.clusters import ReplayClusters
from sluice.engine.replay.planning.active_producers import has_new_writes
from sluice.engine.replay.planning.changed_spec import plan_redrive, subtract_earlier_copies, take_over_ranges
from sluice.engine.replay.planning.delivery import find_declared_delivery
from sluice.engine.replay.planning.expression_checks import warn_of_expressions
from sluice.engine.replay.planning.observation import add_archive_with_deleted, known_snapshots, observe_replay
from sluice.engine.replay.planning.other_groups import check_other_groups
from sluice.engine.replay.planning.residency import boundary_of
from sluice.engine.replay.planning.restored_topics import (
    add_previous_pointers,
    check_earlier_copies,
    refuse_previous_offsets,
)
from sluice.engine.replay.planning.schema_ids import check_schema_ids
from sluice.engine.replay.planning.schemas import schemas_of, shares_registry, warn_of_other_schema
from sluice.engine.replay.planning.target_checks import TargetChecks, find_grown_targets
from sluice.engine.runtime import conditions
from sluice.engine.runtime.holds import own_settings_in
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.replays_and_groups import list_groups_with_backpressure
from sluice.journal.ledger import Ledger, LedgerEntry, LedgerState
from sluice.plan.backpressure.replays import warn_of_backpressure
from sluice.plan.replay.planning.active_producers import LIVE_WITHIN
from sluice.plan.replay.planning.changed_spec import AlreadyCopied
from sluice.plan.replay.planning.frozen_plan import (
    PlanResult,
    explain_large_plan,
    explain_new_schema_risks,
    plan_replay,
    present_warnings,
    with_schemas_of,
)
from sluice.plan.replay.planning.plan_input import PlanInput
from sluice.plan.replay.planning.target import destination_cluster
from sluice.plan.replay.planning.topics import split_by_source, written_topics
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.text import join_sentences
from sluice.plan.topic.earlier_retention import find_expired_ms
from sluice.plan.topic.until_consumed import trim_delay_ms
from sluice.plan.warnings.stored_warnings import (
    add_warnings,
    find_warnings,
    read_warnings,
    with_warnings,
)
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, list_texts
from sluice.schema.schema import Schemas


@dataclass(frozen=True)
class PlanWithSchemas:
    """The result of planning (``planned``), with each source topic's schemas.

    ``lasting`` are the texts of the plan's warnings that stay valid as long as its range does. ``observed``
    is the input of the plan.
    """

    planned: PlanResult
    schemas: tuple[Schemas, ...]
    lasting: tuple[str, ...] = ()
    observed: Sequence[PlanInput] = ()


async def make_frozen_plan(
    context: Context,
    kafkas: ReplayClusters,
    job: ReplayJob,
    notes: Sequence[ReplayWarning],
    *,
    whole_range: bool = False,
    everywhere: bool = True,
) -> PlanWithSchemas:
    """Observe the topics and plan a Copy or a Redrive. The result has no plan if the replay is refused.

    Records that earlier specs of the ReplayJob or other Redrives have copied are left out, unless ``whole_range`` is
    set. ``notes`` are further warnings for the plan. With ``everywhere``, the residency and schemas of Topics in other
    MessagingClusters for the same Kafka cluster apply too.

    Raises:
        WaitingError: a topic doesn't exist (yet), its archive has records that Kafka has lost, or another Redrive is
            to send the waiting dead letters.
    """
    now = context.clock()
    observations = await _observe_sources(context, kafkas, job, notes, now, everywhere=everywhere)
    schemas = tuple(source.schemas for source in observations)
    why = await refuse_previous_offsets(context, job, observations)
    if why is not None:
        return PlanWithSchemas(PlanResult(None, why), schemas)

    # ``whole`` is the plan for the entire range, and ``planned`` is the part of it that is still to be copied.
    if job.spec.mode is Mode.REDRIVE and not whole_range:
        whole, observations[0] = await plan_redrive(context, kafkas.target, job, observations[0], now)
    else:
        whole = await asyncio.to_thread(plan_replay, job.spec, observations, now)
    problems = whole.refusal
    if whole.refused_plan is not None and not whole_range:
        # The refusal also lists the risks that only the comparison with other replays finds.
        whole = PlanResult(whole.refused_plan, None)
    whole = await add_previous_pointers(context, job, observations[0], whole)
    planned = whole
    if not whole_range:
        planned = await subtract_earlier_copies(context, kafkas.target, job, whole)
        planned = await check_earlier_copies(context, kafkas.target, job, observations, planned)
    planned = await check_schema_ids(context, kafkas, job, planned)
    if whole.plan is None or isinstance(planned, AlreadyCopied):
        return PlanWithSchemas(planned, schemas)
    of_retention: list[ReplayWarning] = []
    if planned.plan is not None and not whole_range:
        checks = await TargetChecks.prepare(context, kafkas, job, observations, planned.plan)
        of_retention = await checks.check_retention()
        checked = add_warnings(await checks.place_keys(), [*of_retention, *await checks.check_tombstones()])
        checks.wait_for_topics(read_warnings(checked), has_problems=problems is not None)
        repeats, of_order = await checks.compare_with_others()
        problems = join_sentences(filter(None, [problems, *of_order])) or None
        planned = replace(planned, plan=add_warnings(checked, repeats))
    if problems is not None or planned.plan is None:
        refusal = join_sentences(filter(None, [problems, planned.refusal]))
        return PlanWithSchemas(PlanResult(None, refusal, refused_plan=planned.plan), schemas)
    why = explain_large_plan(planned.plan) or await explain_large_scan(context, job, planned.plan)
    if why is not None:
        return PlanWithSchemas(PlanResult(None, why), schemas)

    # Warnings about the topics' present state may become outdated. The others last as long as the range does.
    present = await asyncio.to_thread(present_warnings, job.spec, whole.plan, observations, now)
    lasting = [warning for warning in read_warnings(planned.plan) if warning not in (*present, *of_retention)]
    return PlanWithSchemas(planned, schemas, tuple(list_texts(lasting)), observations)


async def _observe_sources(
    context: Context,
    kafkas: ReplayClusters,
    job: ReplayJob,
    notes: Sequence[ReplayWarning],
    now: datetime,
    *,
    everywhere: bool = True,
    is_frozen: bool = False,
) -> list[PlanInput]:
    """Observe each source topic and its targets, with their schemas and policies, as the input of a plan.

    ``notes`` are further warnings for the plan. With ``everywhere``, Topics of other MessagingClusters for the same
    Kafka cluster apply too. ``is_frozen`` means that the range is already fixed, so that an archive isn't compared with
    Kafka's log again.
    """
    snapshots = await known_snapshots(kafkas, job, context.fence, now)
    parts = split_by_source(job)
    target = context.clusters.resolve(destination_cluster(job.spec), job.namespace)
    groups = list_groups_with_backpressure(context, target)
    notes = [*notes, *warn_of_backpressure(written_topics(job.spec), job.spec.pace, groups)]
    notes += await check_other_groups(context, kafkas.target, target, job.spec)

    async def observe(part: ReplayJob) -> PlanInput:
        own_settings = own_settings_in(context.index, cluster_key(destination_cluster(job.spec), job.namespace))
        archived = await find_archived_source(context, kafkas, part)
        own_in_source = own_settings_in(context.index, cluster_key(job.spec.cluster_ref, job.namespace))
        observation = await observe_replay(
            kafkas, part, notes, now, snapshots, len(parts), own_settings, archived, own_in_source=own_in_source
        )
        if archived is not None and not is_frozen:  # afterwards, so that no election precedes the range unseen
            await require_same_log(kafkas, archived, observation.partitions)
        if archived is None:
            observation = await add_archive_with_deleted(context, part, observation, now)
        keep_ms = trim_delay_ms(observation.target.id, context.index.list("Topic"))
        schemas = await schemas_of(context, part, everywhere=everywhere)
        boundary = boundary_of(context, part, everywhere=everywhere, unknown=archived.regions if archived else None)
        observation = replace(observation, declared=find_declared_delivery(context, part))
        of_expressions = await warn_of_expressions(context, part, schemas, names_topic=len(parts) > 1)
        return replace(
            observation,
            notes=(*observation.notes, *of_expressions, *await warn_of_other_schema(context, part)),
            target_keep_ms=keep_ms,
            source_keep_ms=trim_delay_ms(observation.source.id, context.index.list("Topic")),
            source_expired_ms=find_expired_ms(observation.source.id, context.index.list("Topic")),
            schemas=schemas,
            boundary=boundary,
            shared_registry=shares_registry(context, job),
        )

    return await run_concurrently(*map(observe, parts))


async def recheck_begun(
    context: Context, kafkas: ReplayClusters, ledger: Ledger, job: ReplayJob, entry: LedgerEntry, rest: ReplayPlan
) -> tuple[LedgerEntry, str | None]:
    """Check the ``rest`` of a plan that an earlier object had begun; return its entry, and the reason to refuse it.

    The entry's warnings are updated, since a user may have removed their causes. Entries of releases that didn't store
    the lasting warnings stay unchanged.

    Raises:
        WaitingError: a topic doesn't exist (any more), or has unapplied changes.
    """
    if entry.lasting is None:
        return entry, None
    now = context.clock()
    observations = await _observe_sources(context, kafkas, job, (), now, is_frozen=True)
    checks = await TargetChecks.prepare(context, kafkas, job, observations, rest)
    of_retention = await checks.check_retention()
    if why := await checks.explain_late_refusal(of_retention):
        return entry, f"the replay has copied a part of its range, but can't continue: {why}"
    lasting = [warning for warning in read_warnings(entry.plan) if warning.text in entry.lasting]
    present = await asyncio.to_thread(present_warnings, job.spec, entry.plan, observations, now)
    plan = add_warnings(with_warnings(entry.plan, lasting), [*present, *of_retention])
    if set(plan.warnings) != set(entry.plan.warnings):
        entry = replace(entry, plan=plan)
        await ledger.write(entry)
    return entry, None


async def recheck_plan(
    context: Context, kafkas: ReplayClusters, job: ReplayJob, entry: LedgerEntry
) -> tuple[LedgerEntry, str | None]:
    """Check a plan again just before it starts; return its entry, perhaps updated, and the reason to refuse it.

    A plan is trusted for some minutes, unless the target was written to or has grown. Later the target may have newer
    records, or too short a retention, and other schemas give another plan of the same range. The range changes only if
    an earlier spec of the ReplayJob has copied some of it since; if it has copied all, the returned entry is completed.

    Raises:
        WaitingError: a topic doesn't exist (any more).
    """
    plan = entry.plan
    was_partly_copied = await take_over_ranges(context, kafkas.target, job, entry)
    is_recent = context.clock() - plan.planned_at <= LIVE_WITHIN
    grown = await find_grown_targets(kafkas, job, plan)
    if is_recent and not was_partly_copied and not grown and not await _may_have_writers(kafkas, job):
        return entry, None

    # Earlier specs were accounted for when the range was frozen, perhaps by an earlier release. The first release,
    # which stored no lasting warnings, read the Topics of one MessagingCluster only.
    new_plan = await make_frozen_plan(
        context, kafkas, job, (), whole_range=not was_partly_copied, everywhere=entry.lasting is not None
    )
    planned = new_plan.planned
    schemas = new_plan.schemas
    if planned.plan is None:
        return _refuse_entry(context, entry, planned)
    checks = await TargetChecks.prepare(
        context, kafkas, job, new_plan.observed, planned.plan if was_partly_copied else plan
    )
    # A plan that has this warning was accepted with it, or made by a release that didn't refuse it.
    of_retention = [] if find_warnings(plan, WarningCode.SHORT_RETENTION) else await checks.check_retention()
    if why := await checks.explain_late_refusal([*of_retention, *await checks.check_growth(grown)]):
        return _refuse_entry(context, entry, PlanResult(None, why))
    if why := explain_new_schema_risks(job.spec, plan, planned.plan):
        return _refuse_entry(context, entry, PlanResult(None, why))
    if was_partly_copied:
        epochs = planned.leader_epochs
        return replace(entry, plan=planned.plan, schemas=schemas, lasting=new_plan.lasting, leader_epochs=epochs), None

    # The range is kept. Only changed schemas are taken from the new plan.
    updated = with_schemas_of(job.spec, plan, planned.plan)
    if updated is plan:
        return entry, None
    added = [text for text in updated.warnings if text not in plan.warnings]
    lasting = None if entry.lasting is None else (*entry.lasting, *added)
    return replace(entry, plan=updated, schemas=schemas, lasting=lasting), None


def _refuse_entry(context: Context, entry: LedgerEntry, planned: PlanResult) -> tuple[LedgerEntry, str]:
    """The entry of a plan that can no longer run, and the reason."""
    planned_at = conditions.format_time(entry.plan.planned_at)
    why = f"the replay was planned at {planned_at}, but can no longer run: {planned.refusal}"
    if not isinstance(planned, AlreadyCopied):
        return entry, why
    # It is entered as completed, so that it stays refused.
    completed = replace(
        entry,
        state=LedgerState.COMPLETED,
        uid="",
        at=conditions.format_time(context.clock()),
        counts=Counts(records=planned.records),
        refusal=why,
        plan=planned.left or entry.plan,
    )
    return completed, why


async def _may_have_writers(kafkas: ReplayClusters, job: ReplayJob) -> bool:
    """Whether live writers would matter, and something was written to a target since the plan was made."""
    return job.spec.ordering is Ordering.REFUSE and await has_new_writes(kafkas.target, job.spec.targets)
