"""Replays that wrote to the same topics before: each record comes once, though somebody has changed the spec.

A plan is made by a mere look at how far the others came (`rest_of`). Before the first effect, those of the same
ReplayJob are taken from all that may still work on them, and what their positions say then counts (`take_over`). Then
the ledger has them as cancelled, with the key of their successor (`retire`), and only then the successor's start
positions are committed. An operator may die after each of these steps: what is left stands in the positions of the
earlier ones, which nobody moves any more.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace

from sluice.api.objects import Key, ReplayJob
from sluice.api.replay import ENDED
from sluice.api.replay_plan import Place, ReplayPlan
from sluice.engine.replay.identity import key_of
from sluice.engine.runtime import conditions
from sluice.engine.runtime.reconciler import Context
from sluice.journal.ledger import Known, Ledger, LedgerEntry, LedgerState
from sluice.journal.positions import hand_over, read_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import run_name
from sluice.plan.replay.planning.continuation import in_the_way, rest
from sluice.plan.replay.planning.earlier_replays import Earlier, Likeness, judged_otherwise, same_run
from sluice.plan.replay.planning.frozen_plan import Planned, topics_of
from sluice.plan.replay.planning.overlap import common, stretches, target_ids
from sluice.plan.replay.planning.repeats import warnings
from sluice.plan.replay.planning.target import across
from sluice.plan.replay.planning.topics import written_topics
from sluice.plan.replay.position.counts import NOTHING
from sluice.plan.replay.progress import Committed
from sluice.plan.replay.repartition import withdrawn


@dataclass(frozen=True)
class _Found:
    """An earlier replay, with what it takes to fence its workers: ``committed`` has its positions as Kafka has them."""

    entry: LedgerEntry
    earlier: Earlier
    committed: Mapping[TopicPartition, Committed]
    places: Mapping[Place, TopicPartition]


def likeness_of(job: ReplayJob) -> Likeness:
    """The likeness with which other specs of a ReplayJob are compared."""
    return Likeness.of(job.namespace, job.name, job.spec)


async def rest_of(context: Context, admin: KafkaAdmin, job: ReplayJob, planned: Planned) -> Planned:
    """The plan without what an earlier spec of the ReplayJob has copied, and with a warning of what others have.

    Raises:
        KafkaUnreachableError: how far they came can't be read now, or somebody is just committing.
    """
    if planned.plan is None:
        return planned
    runs, unreadable = await _look(context, admin, job, planned.plan)
    earlier = [one.earlier for one in runs]
    own = [one for one in earlier if same_run(key_of(job), one.key)]
    left = rest(job.spec, likeness_of(job), planned, own)
    if left.plan is None:
        return left
    # Earlier specs of this ReplayJob copy no more: what they have left is taken from them before anything begins.
    others = [replace(one, open=one.open and one not in own) for one in earlier]
    new_warnings = warnings(job.spec, left.plan, others, unreadable)
    return replace(left, plan=left.plan.model_copy(update={"warnings": [*left.plan.warnings, *new_warnings]}))


async def take_over(context: Context, admin: KafkaAdmin, job: ReplayJob, entry: LedgerEntry) -> bool:
    """Have nobody go on with what a plan is about to copy; True if some of it was copied since the plan was made.

    Their workers have gone with their object. But one may live on a node that nobody reaches, and start again there.
    Doing it again does no harm. Raises as `rest_of`.
    """
    runs, _ = await _look(context, admin, job, entry.plan)
    taken = False
    for one in _rivals(job, entry.plan, runs):
        for shard, owners in withdrawn(one.entry.plan, {p: one.committed[at] for p, at in one.places.items()}).items():
            given = {shard: {one.places[place]: owner for place, owner in owners.items()}}
            written = await _written(admin, job, entry.plan, one.entry.plan)
            await hand_over(admin, context.fence, run_name(one.entry.key), given, written)
            taken = True
    if taken:
        runs, _ = await _look(context, admin, job, entry.plan)
    earlier = [one.earlier for one in runs if same_run(key_of(job), one.earlier.key)]
    # A plan of an earlier release was accepted with what it copies again, unless only judgements differ.
    old = entry.likeness is None
    return bool(in_the_way(job.spec, likeness_of(job), entry.plan, earlier, alike=old))


async def retire(context: Context, admin: KafkaAdmin, job: ReplayJob, plan: ReplayPlan) -> list[str]:
    """Enter that ``job`` goes on with what earlier specs have left, so that whoever applies those again doesn't.

    Returns the run names of all that it goes on with.
    """
    earlier_runs, _ = await _look(context, admin, job, plan)
    runs = [run_name(one.entry.key) for one in earlier_runs if one.entry.successor == key_of(job)]
    for one in _rivals(job, plan, earlier_runs):
        ended = one.entry.ended(LedgerState.CANCELLED, job.uid, conditions.stamp(context.clock()), None)
        positions = tuple(one.earlier.copied[p.place] for p in one.entry.plan.partitions)
        counts = replace(one.earlier.counts, samples=())  # whoever goes on says what stays left out
        entered = replace(ended, successor=key_of(job), positions=positions, counts=counts)
        await Ledger(admin, context.fence).write(entered)
        runs.append(run_name(one.entry.key))
    return runs


def _rivals(job: ReplayJob, plan: ReplayPlan, found: Sequence[_Found]) -> list[_Found]:
    """Earlier specs of the ReplayJob that would go on, if they were applied again, with what a plan copies."""
    wanted, own = stretches(plan), key_of(job)
    return [
        one
        for one in found
        if one.committed and one.earlier.known and same_run(own, one.entry.key) and common(wanted, one.earlier.left)
    ]


async def _look(
    context: Context, admin: KafkaAdmin, job: ReplayJob, plan: ReplayPlan
) -> tuple[list[_Found], list[str]]:
    """All other replays that write to the topics of a plan, and the keys of those that the ledger can't tell of."""
    if not (ids := target_ids(plan)):
        return [], []
    known, unreadable = await Ledger(admin, context.fence).written_to(ids)
    like, wanted = judged_otherwise(job.namespace, job.name, job.spec), stretches(plan)
    runs = []
    for one in known:
        entry, own = one.entry, same_run(key_of(job), one.entry.key)
        if entry.key == key_of(job) or not (own or common(wanted, stretches(entry.plan))):
            continue
        likeness = entry.likeness or (like.get(entry.key) if own else None)
        runs.append(await _how_far(context, admin, replace(one, entry=replace(entry, likeness=likeness)), job, own))
    return runs, unreadable


async def _how_far(context: Context, admin: KafkaAdmin, known: Known, job: ReplayJob, own: bool) -> _Found:
    entry = known.entry
    starts = {p.place: p.start for p in entry.plan.partitions}
    ends = {p.place: p.end for p in entry.plan.partitions}
    committed: Mapping[TopicPartition, Committed] = {}
    places: dict[Place, TopicPartition] = {}
    counts, going = entry.counts, entry.state is LedgerState.STARTED
    if entry.state is LedgerState.COMPLETED:
        copied = ends
    elif entry.positions:
        copied = dict(zip(ends, entry.positions, strict=True))
    elif entry.state is LedgerState.LOST:
        copied = {}
    elif not known.begun:
        copied, going = starts, not own and entry.state is LedgerState.PLANNED and _is_there(context, entry)
    else:
        committed = await read_positions(admin, run_name(entry.key), require_stable=own)
        places = _places(entry.plan, committed, across(job.spec))
        copied = {place: committed[at].offset for place, at in places.items()}
        counts = sum((committed[at].counts for at in places.values()), NOTHING) if going else counts
        going = going and (own or _is_there(context, entry))
    earlier = Earlier(
        key=entry.key,
        plan=entry.plan,
        at=entry.at,
        copied=copied,
        open=going,
        ended=entry.state not in (LedgerState.PLANNED, LedgerState.STARTED),
        finished=entry.state is LedgerState.COMPLETED,
        likeness=entry.likeness,
        counts=counts,
        leader_epochs=entry.leader_epochs,
    )
    return _Found(entry, earlier, committed, places)


def _is_there(context: Context, entry: LedgerEntry) -> bool:
    """Whether the object of a replay is there, and has not ended."""
    namespace, name, *_ = entry.key.split("/")
    job: ReplayJob | None = context.index.resource(Key("ReplayJob", namespace, name))
    return job is not None and key_of(job) == entry.key and job.status.phase not in ENDED


def _places(plan: ReplayPlan, committed: Collection[TopicPartition], elsewhere: bool) -> dict[Place, TopicPartition]:
    """Under which names a plan's positions are committed: those of its targets, if they are ``elsewhere``.

    A replay that shares a source and a target with another one has its source in the same cluster as that.
    """
    names = {(topic.target if elsewhere else topic.source): topic.source for topic in plan.topics or ()}
    by_place = {((names.get(at.topic, "") if plan.topics else ""), at.partition): at for at in committed}
    return {p.place: by_place[p.place] for p in plan.partitions if p.place in by_place}


async def _written(admin: KafkaAdmin, job: ReplayJob, plan: ReplayPlan, other: ReplayPlan) -> list[str]:
    """Names of the topics that another plan's records may have gone to, as far as these are still there."""
    ids = {*target_ids(other), other.dead_letter_topic_id} - {None}
    known = {topic.target_id: topic.target for topic in topics_of(job.spec, plan)}
    known |= {one.target_id: one.target for one in plan.destinations or ()}
    if not ids <= set(known):
        known |= {topic.id: topic.name for topic in (await admin.describe_topics()).values()}
    return sorted({known[one] for one in ids if one in known} | set(written_topics(job.spec)))
