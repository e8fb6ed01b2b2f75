"""Compares a replay with earlier replays to the same topics, so that a changed spec copies no record twice.

Planning only reads how far the other replays got (`subtract_earlier_copies`). Before the first effect, the workers of
the same ReplayJob's earlier specs are fenced, which makes their positions final (`take_over_ranges`). Then the ledger
marks these specs as cancelled, with their successor's key (`retire_earlier_specs`), and only then the successor's start
positions are committed. After a crash at any step, the earlier specs' positions still show what is left.

The ledger has every replay that there ever was. Only the same ReplayJob's replays that reach into the plan are kept in
memory; all others are compared with it one at a time.
"""

import asyncio
from collections.abc import Collection, Mapping, Sequence
from contextlib import aclosing
from dataclasses import replace
from datetime import datetime
from typing import Final

from sluice.api.objects import ReplayJob, cluster_key
from sluice.api.reasons import Reason
from sluice.api.replay import Ordering, ReplayJobSpec
from sluice.api.replay_plan import ReplayPlan
from sluice.engine.replay.identity import ledger_key_of, positions_of
from sluice.engine.replay.planning.shared_dead_letters import add_sharing_groups, find_groups_of
from sluice.engine.runtime import conditions
from sluice.engine.runtime.earlier_replays import (
    EarlierRun,
    compute_on_plan,
    read_progress,
    read_redrives,
)
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.journal.ledger import LedgerEntry, LedgerState, UnreadableEntry
from sluice.journal.replay_positions import hand_over_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.offset_ranges import RangesByPartition
from sluice.plan.replay.ledger_key import make_twin, run_name
from sluice.plan.replay.parallelism_change import plan_unassignment
from sluice.plan.replay.planning.changed_spec import (
    describe_missing,
    explain_out_of_order,
    find_first_begun,
    find_overlapping_replays,
    plan_remainder,
)
from sluice.plan.replay.planning.earlier_replays import (
    ReplayHashes,
    count_common_offsets,
    index_ranges,
    is_same_run,
    list_ranges,
    list_replay_variants,
    pair_ranges,
    ranges_from,
    target_ids,
)
from sluice.plan.replay.planning.frozen_plan import PlanResult, plan_replay, topic_plans, with_plan_hash
from sluice.plan.replay.planning.gaps import list_planned_offsets
from sluice.plan.replay.planning.plan_input import PlanInput
from sluice.plan.replay.planning.range import starts_at_waiting
from sluice.plan.replay.planning.redrive import sends_only_waiting
from sluice.plan.replay.planning.redrive_start_offsets import RedriveSource, WaitingStart
from sluice.plan.replay.planning.target import is_cross_cluster
from sluice.plan.replay.planning.topics import written_topics
from sluice.plan.replay.planning.waiting_range import keep_waiting
from sluice.plan.replay.recreated_topics import (
    explain_renamed_marks,
    explain_stale_marks,
    infer_source_names,
    name_sources,
    skips_by_provenance,
)
from sluice.plan.warnings.stored_warnings import add_warnings

_AGAIN_SECONDS: Final = 15.0


def hashes_of(job: ReplayJob) -> ReplayHashes:
    """The hashes by which a ReplayJob's spec is compared with its earlier specs."""
    return ReplayHashes.of(job.namespace, job.name, job.spec)


async def subtract_earlier_copies(
    context: Context, admin: KafkaAdmin, job: ReplayJob, planned: PlanResult
) -> PlanResult:
    """Remove from a plan what earlier specs of the same ReplayJob have copied.

    The result has no plan if the replay is refused. Raise `KafkaUnreachableError` if the earlier positions can't be
    read now, or a transaction is committing them.
    """
    if planned.plan is None:
        return planned
    own = hashes_of(job)
    # What earlier specs have sent no longer waits, and what they have passed over is still to be sent.
    runs = [] if sends_only_waiting(job.spec) else await _find_earlier_runs(context, admin, job, planned.plan)
    earlier = [run.earlier for run in runs]
    first = find_first_begun(own, earlier)
    # If an equivalent spec has begun before, its frozen range applies, which may overlap with further replays.
    if first is not None:
        earlier = [run.earlier for run in await _find_earlier_runs(context, admin, job, planned.plan, first.plan)]
    remainder = await asyncio.to_thread(plan_remainder, job.spec, own, planned, earlier) if earlier else planned
    if remainder.plan is None:
        return remainder
    if skips_by_provenance(job.spec) and (why := await _check_marks(context, admin, job, remainder.plan)) is not None:
        return PlanResult(None, why)
    return remainder


async def _check_marks(context: Context, admin: KafkaAdmin, job: ReplayJob, plan: ReplayPlan) -> str | None:
    """Return the reason why ``skipPresent.by: Provenance`` would misjudge earlier replays' copies, or None.

    Provenance headers (marks) identify a source record by its topic's name and its offset. They are misleading if the
    source has since got another name, was created again, or was restored with new offsets.
    """
    names = name_sources(job.spec, job.namespace)
    async with aclosing(context.ledgers.open(admin).find_replays(target_ids(plan), lambda _: True)) as entries:
        async for known in entries:
            if isinstance(known, UnreadableEntry) or not known.begun:
                continue
            restored = known.entry.restored and not is_cross_cluster(job.spec)
            why = explain_renamed_marks(plan, names, known.entry.plan, known.entry.marked_as or ())
            if why is not None:
                return why
            # The earlier replay read the very same topics, so the offsets in its marks are still valid.
            if not restored and _source_ids(known.entry.plan) <= _source_ids(plan):
                continue
            marked_as = known.entry.marked_as
            # Entries of older releases don't store the names in their marks.
            if marked_as is None:
                marked_as = infer_source_names(job.spec, job.namespace, known.entry.key, known.entry.likeness)
            why = explain_stale_marks(plan, names, known.entry.plan, marked_as, restored=restored)
            if why is not None:
                return why
    return None


def _source_ids(plan: ReplayPlan) -> set[str]:
    return {topic.source_id for topic in plan.topics or ()} or {plan.source_topic_id}


async def check_order(context: Context, admin: KafkaAdmin, job: ReplayJob, entry: LedgerEntry) -> str | None:
    """The reason to refuse a replay that a deleted object had left: another spec has copied later records since.

    Raises as `subtract_earlier_copies`.
    """
    if entry.uid == job.uid or job.status.start_time is not None or job.spec.ordering is not Ordering.REFUSE:
        return None
    earlier = [run.earlier for run in await _find_earlier_runs(context, admin, job, entry.plan)]
    if not earlier:
        return None
    positions = {place: at.offset for place, at in (await positions_of(admin, job)).items()}
    return await asyncio.to_thread(
        explain_out_of_order, job.spec, ranges_from(list_ranges(entry.plan), positions), earlier
    )


async def describe_uncopied(context: Context, admin: KafkaAdmin, job: ReplayJob, entry: LedgerEntry) -> str:
    """A clause on what no spec has copied of a replay that has a successor. Raises as `subtract_earlier_copies`."""
    others = [run.earlier for run in await _find_earlier_runs(context, admin, job, entry.plan)]
    positions = dict(zip((p.place for p in entry.plan.partitions), entry.positions, strict=False))
    return await asyncio.to_thread(
        describe_missing, hashes_of(job), entry.plan, ranges_from(list_ranges(entry.plan), positions), others
    )


async def take_over_ranges(context: Context, admin: KafkaAdmin, job: ReplayJob, entry: LedgerEntry) -> bool:
    """Fence the workers of the ReplayJob's earlier specs that overlap the plan in ``entry``.

    Return True if they have copied some of the plan's range since it was made. Those workers were deleted with their
    object, but one may survive on an unreachable node. The call is safe to repeat. It raises `KafkaUnreachableError` if
    the positions can't be read.
    """
    runs = await _find_earlier_runs(context, admin, job, entry.plan)
    has_fenced = False
    for run in _find_rivals(job, entry.plan, runs):
        # Hand each unfinished partition over to an owner that will never exist, which fences its present worker.
        for shard, owners in plan_unassignment(
            run.entry.plan, {p: run.committed[at] for p, at in run.places.items()}
        ).items():
            given = {shard: {run.places[place]: owner for place, owner in owners.items()}}
            written = await _list_written_topics(admin, job, entry.plan, run.entry.plan)
            await hand_over_positions(admin, context.fence, run_name(run.entry.key), given, written)
            has_fenced = True
    # Only now are their positions final, so they are read again.
    if sends_only_waiting(job.spec):
        return has_fenced and await check_still_waiting(context, admin, job, entry.plan) is not None
    if has_fenced:
        runs = await _find_earlier_runs(context, admin, job, entry.plan)
    earlier = [run.earlier for run in runs]
    # A plan of an earlier release was accepted with its overlaps, unless the specs differ only in validation.
    is_from_earlier_release = entry.likeness is None
    return bool(
        await asyncio.to_thread(
            find_overlapping_replays, job.spec, hashes_of(job), entry.plan, earlier, alike=is_from_earlier_release
        )
    )


async def retire_earlier_specs(context: Context, admin: KafkaAdmin, job: ReplayJob, plan: ReplayPlan) -> list[str]:
    """Cancel the ReplayJob's overlapping earlier specs in the ledger, so that applying them again copies nothing.

    Each entry gets ``job`` as its successor, and its final positions, because those in Kafka expire. Return the run
    names of all replays that ``job`` succeeds, including those that an earlier call has cancelled.
    """
    earlier_runs = await _find_earlier_runs(context, admin, job, plan)
    run_names = [run_name(run.entry.key) for run in earlier_runs if run.entry.successor == ledger_key_of(job)]
    for run in _find_rivals(job, plan, earlier_runs):
        ended = run.entry.with_outcome(LedgerState.CANCELLED, job.uid, conditions.format_time(context.clock()), None)
        positions = tuple(run.earlier.copied[p.place] for p in run.entry.plan.partitions)
        counts = replace(run.earlier.counts, samples=())  # the successor reports what stays left out
        entered = replace(
            ended, successor=ledger_key_of(job), positions=positions, counts=counts, handled=run.earlier.handled
        )
        await context.ledgers.open(admin).write(entered)
        run_names.append(run_name(run.entry.key))
    return run_names


def _find_rivals(job: ReplayJob, plan: ReplayPlan, found: Sequence[EarlierRun]) -> list[EarlierRun]:
    """The ReplayJob's earlier specs that would still copy some of a plan's offsets if they were applied again."""
    going = [run for run in found if run.committed and run.earlier.known]
    if not going:
        return []
    wanted = index_ranges(list_ranges(plan))
    return [run for run in going if count_common_offsets(wanted, run.earlier.left)]


async def _find_earlier_runs(
    context: Context, admin: KafkaAdmin, job: ReplayJob, *plans: ReplayPlan
) -> list[EarlierRun]:
    """Read the progress of the ReplayJob's other specs in the ledger that matter for these plans.

    A spec matters if it requests the same range, or if a plan starts before the end of its range.
    """
    key = ledger_key_of(job)
    own = hashes_of(job)
    twin = ReplayHashes.of(job.namespace, job.name, make_twin(job.spec))
    is_across = is_cross_cluster(job.spec)
    likeness_by_key = await compute_on_plan(plans[0], list_replay_variants, job.namespace, job.name, job.spec)
    wanted = await asyncio.to_thread(index_ranges, (span for plan in plans for span in list_ranges(plan)))
    ledger = context.ledgers.open(admin)
    runs = []
    async with aclosing(ledger.find_replays(target_ids(plans[0]), lambda other: is_same_run(key, other))) as entries:
        async for known in entries:
            if isinstance(known, UnreadableEntry):  # of which the plan warns
                continue
            # The likeness has the hashes by which specs are compared. Older releases didn't store it, so it is looked
            # up among the variants of the present spec.
            likeness = known.entry.likeness or likeness_by_key.get(known.entry.key)
            if likeness is not None and likeness == twin:  # it has requested the same range
                likeness = replace(likeness, asked=own.asked)
            entry = replace(known.entry, likeness=likeness)
            reaches = (span.start < other.end for span, other in pair_ranges(wanted, list_ranges(entry.plan)))
            if entry.likeness == own or any(reaches):
                found = replace(known, entry=entry)
                runs.append(await read_progress(context, admin, found, is_own=True, is_cross_cluster=is_across))
    return runs


async def _list_written_topics(admin: KafkaAdmin, job: ReplayJob, plan: ReplayPlan, other: ReplayPlan) -> list[str]:
    """Names of the topics that another plan's records may have gone to, as far as these are still there."""
    ids = {*target_ids(other), other.dead_letter_topic_id} - {None}
    known = {topic.target_id: topic.target for topic in topic_plans(job.spec, plan)}
    known |= {route.target_id: route.target for route in plan.destinations or ()}
    if not ids <= set(known):
        known |= {topic.id: topic.name for topic in (await admin.describe_topics()).values()}
    return sorted({known[id_] for id_ in ids if id_ in known} | set(written_topics(job.spec)))


async def find_waiting_start(
    context: Context,
    admin: KafkaAdmin,
    job: ReplayJob,
    topic_id: str,
    origins: Collection[str],
    firsts: Mapping[int, int],
) -> WaitingStart:
    """Read how far all other Redrives and dismissals of a ReplayJob's dead-letter topic have come."""
    topic = RedriveSource(cluster_key(job.spec.cluster_ref, job.namespace), job.spec.source.topic, topic_id)
    start = WaitingStart(origins, firsts, find_groups_of(context, job).own)
    async with aclosing(read_redrives(context, admin, topic, ledger_key_of(job))) as runs:
        async for run in runs:
            start.add(run.earlier)
    return start


class RivalReplayError(WaitingError):
    """Another ReplayJob hasn't ended, and has some of the same dead letters in its plan."""

    def __init__(self, rival: str) -> None:
        namespace, name = rival.split()[0].split("/")  # a runId may follow the name
        super().__init__(
            Reason.PROGRESSING,
            f"ReplayJob {rival} already has some of the waiting dead letters in its plan, so this ReplayJob waits "
            f"until that one finishes or is deleted. To see its state, run kubectl sluice replay watch {name} -n "
            f"{namespace}",
            _AGAIN_SECONDS,
        )


def require_no_rival_among(start: WaitingStart, offsets: RangesByPartition) -> None:
    """Raise `WaitingError` if another ReplayJob is to take some of the dead letters at these offsets."""
    rival = start.find_rival_among(offsets)
    if rival is not None:
        raise RivalReplayError(rival)


def _list_origins(job: ReplayJob) -> list[str]:
    return [route.origin for route in job.spec.redrive.topics]


async def plan_redrive(
    context: Context, admin: KafkaAdmin, job: ReplayJob, observed: PlanInput, now: datetime
) -> tuple[PlanResult, PlanInput]:
    """Plan a Redrive of the dead letters in its range that wait. Also return the input with what the ledger adds.

    Raises:
        WaitingError: another Redrive is to send some of the dead letters, and may yet fail or be cancelled.
    """
    spec = job.spec
    firsts = {number: partition.earliest for number, partition in observed.partitions.items()}
    start = await find_waiting_start(context, admin, job, observed.source.id, _list_origins(job), firsts)
    reached = {number: offset for number, offset in start.find_reached().items() if sends_only_waiting(spec, number)}
    observed = await _add_first_waiting(admin, spec, observed, reached)
    result = await asyncio.to_thread(plan_replay, spec, [observed], now)
    if (requested := result.plan or result.refused_plan) is None:
        return result, observed
    plan = await asyncio.to_thread(keep_waiting, spec, requested, start)
    waiting = {number: offsets for number, offsets in list_planned_offsets(plan).items() if number in reached}
    require_no_rival_among(start, waiting)
    earlier = start.find_earlier_owners(waiting)
    plan, _ = await add_sharing_groups(context, admin, job, plan, observed.source, spec.redrive.format, earlier)
    plan = with_plan_hash(spec, plan) if plan.sharing_groups else plan
    if not plan.offsets:
        plan = add_warnings(plan, start.warn_of_takers({n: one.stable for n, one in observed.partitions.items()}))
    return (replace(result, plan=plan) if result.plan else replace(result, refused_plan=plan)), observed


async def _add_first_waiting(
    admin: KafkaAdmin, spec: ReplayJobSpec, observed: PlanInput, reached: Mapping[int, int]
) -> PlanInput:
    """Add the start ``Waiting``, and the time of the oldest dead letter where earlier ones no longer wait."""
    partitions = dict(observed.partitions)
    partly_read = {}
    for number, offset in reached.items():
        partition = partitions[number]
        if (partition.from_time or partition.earliest) < offset < partition.stable and observed.archived is None:
            partly_read[TopicPartition(observed.source.name, number)] = offset
        if starts_at_waiting(spec.source.range, number):
            partitions[number] = replace(partition, redriven=offset)
    for place, batch in (await admin.batch_times(partly_read) if partly_read else {}).items():
        partitions[place.partition] = replace(partitions[place.partition], oldest_ms=batch.timestamp_ms)
    return replace(observed, partitions=partitions)


async def check_still_waiting(context: Context, admin: KafkaAdmin, job: ReplayJob, plan: ReplayPlan) -> str | None:
    """The reason not to start or continue a Redrive of waiting dead letters: another Redrive has taken some of them."""
    if not sends_only_waiting(job.spec):
        return None
    # Collect the range that this Redrive still has to send, in each partition in which it sends only waiting ones.
    committed = await positions_of(admin, job)
    positions = {number: position.offset for (_, number), position in committed.items()}
    firsts = {}
    ends = {}
    for part in plan.partitions:
        if not sends_only_waiting(job.spec, part.partition):
            continue
        ends[part.partition] = part.end
        first = positions.get(part.partition, part.start)
        if first < part.end:
            firsts[part.partition] = first

    start = await find_waiting_start(context, admin, job, plan.source_topic_id, _list_origins(job), firsts)
    planned = list_planned_offsets(plan)
    unsent = {number: planned[number].within(first, ends[number]) for number, first in firsts.items()}
    waiting = start.find_waiting(ends)
    is_taken = any(offsets - waiting[number] for number, offsets in unsent.items())
    if not is_taken and start.find_rival_among(unsent) is None:
        return None
    return (
        "another Redrive has picked up some of these dead letters since this Redrive was planned, or they were given "
        "up. To send the dead letters that are still waiting, create a ReplayJob with a different name"
    )
