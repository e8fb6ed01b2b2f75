"""Reads how far the replays in a ledger have copied, to plan new replays and to count waiting dead letters."""

import asyncio
from collections.abc import AsyncGenerator, Callable, Collection, Mapping
from contextlib import aclosing
from dataclasses import dataclass, replace
from typing import Final

from sluice.api.body import Body, status_of
from sluice.api.objects import InvalidSpecError, Key, ReplayJob, parse, with_source_topic
from sluice.api.replay import ENDED, ReplayJobSpec
from sluice.api.replay_plan import Place, ReplayPlan
from sluice.engine.runtime.reconciler import Context
from sluice.journal.ledger import KnownReplay, LedgerEntry, LedgerState
from sluice.journal.replay_positions import read_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.handled_dead_letters import collect_handled
from sluice.plan.replay.ledger_key import ledger_key, run_name
from sluice.plan.replay.planning.earlier_replays import EarlierReplay, is_same_run
from sluice.plan.replay.planning.redrive_start_offsets import RedriveSource, reads_dead_letters
from sluice.plan.replay.planning.released_redrives import has_waiting_spec
from sluice.plan.replay.position.offset_metadata import NOTHING
from sluice.plan.replay.progress import CommittedPosition

_LARGE_PLAN: Final = 500
"""Number of partitions above which a plan is processed in a thread."""


@dataclass(frozen=True)
class EarlierRun:
    """An earlier replay, with what it takes to fence its workers: ``committed`` has its positions as Kafka has them."""

    entry: LedgerEntry
    earlier: EarlierReplay
    committed: Mapping[TopicPartition, CommittedPosition]
    places: Mapping[Place, TopicPartition]

    @property
    def is_final_in_ledger(self) -> bool:
        """Whether its progress stays the same until the ledger changes. Committed positions may move, or expire.

        A stop is in the ledger a moment before the ReplayJob ends.
        """
        has_stopped = bool(self.entry.stopped_at) and not self.earlier.open
        return has_stopped or not self.committed


async def compute_on_plan[T](plan: ReplayPlan, call: Callable[..., T], *args: object) -> T:
    """Call a function that processes ``plan``: in a thread if the plan is large, otherwise directly."""
    return await asyncio.to_thread(call, *args) if len(plan.partitions) > _LARGE_PLAN else call(*args)


async def read_redrives(
    context: Context, admin: KafkaAdmin, topic: RedriveSource, own_key: str = ""
) -> AsyncGenerator[EarlierRun]:
    """Yield each Redrive and dismissal of a dead-letter topic, except the replay with the ledger key ``own_key``."""
    ledger = context.ledgers.open(admin)
    async with aclosing(ledger.find_replays({topic.id}, lambda key: key != own_key)) as entries:
        async for known in entries:
            if not isinstance(known, KnownReplay) or not reads_dead_letters(known.entry.plan, topic):
                continue  # a plan warns of unreadable entries
            entry = known.entry
            is_own = is_same_run(own_key, entry.key)
            run = await read_progress(context, admin, known, is_own=is_own, is_cross_cluster=False)
            from_waiting = entry.from_waiting
            if from_waiting is None:
                from_waiting = has_waiting_spec(run.earlier, topic)
            # An earlier spec of the same ReplayJob sends no more: what it has left is taken before anything begins.
            is_open = run.earlier.open and not is_own
            yield replace(run, earlier=replace(run.earlier, open=is_open, from_waiting=from_waiting))


async def read_progress(
    context: Context, admin: KafkaAdmin, known: KnownReplay, *, is_own: bool, is_cross_cluster: bool
) -> EarlierRun:
    """Find out how far a replay in the ledger has copied, and whether it may still copy more (``open``).

    ``is_own`` means that it is an earlier spec of the ReplayJob that is being planned. ``is_cross_cluster`` means that
    its positions are committed under the names of its targets.
    """
    entry = known.entry
    copied = _find_progress_in_ledger(known)
    if copied is not None:
        return EarlierRun(entry, _describe_replay(known, copied, is_open=entry.state is LedgerState.STARTED), {}, {})

    if not known.begun:
        starts = {part.place: part.start for part in entry.plan.partitions}
        may_begin = not is_own and entry.state is LedgerState.PLANNED and has_open_object(context, entry)
        return EarlierRun(entry, _describe_replay(known, starts, is_open=may_begin), {}, {})

    # Only the positions that the workers have committed in Kafka show the progress.
    committed = await read_positions(admin, run_name(entry.key), require_stable=is_own)
    places = _map_places(entry.plan, committed, is_cross_cluster or entry.plan.archive is not None)
    copied = {place: committed[partition].offset for place, partition in places.items()}
    ends = _list_ends(entry.plan)
    is_started = entry.state is LedgerState.STARTED
    counts = entry.counts
    handled = entry.handled
    if entry.stopped_at and len(copied) < len(ends):  # Kafka has expired the positions
        copied = dict(zip(ends, entry.stopped_at, strict=True))
    elif places:  # also a cancelled replay, whose entry gets its counts only after its workers are fenced
        partition_counts = (committed[partition].counts for partition in places.values())
        counts = await compute_on_plan(entry.plan, sum, partition_counts, NOTHING)
        handled = collect_handled(entry.plan, {place: committed[partition] for place, partition in places.items()})
    is_open = is_started and (is_own or has_open_object(context, entry))
    present = replace(known, entry=replace(entry, counts=counts, handled=handled))
    return EarlierRun(entry, _describe_replay(present, copied, is_open=is_open), committed, places)


def _find_progress_in_ledger(known: KnownReplay) -> dict[Place, int] | None:
    """The offset up to which each partition was copied, or None if the ledger doesn't settle that.

    After a restore, or with lost positions, the progress can't be known any more, and the result is empty.
    """
    entry = known.entry
    if entry.restored or (entry.state is LedgerState.LOST and not entry.positions):
        return {}
    if entry.state is LedgerState.COMPLETED:
        return _list_ends(entry.plan)
    if entry.positions:
        return dict(zip(_list_ends(entry.plan), entry.positions, strict=True))
    return None


def _list_ends(plan: ReplayPlan) -> dict[Place, int]:
    return {part.place: part.end for part in plan.partitions}


def _describe_replay(known: KnownReplay, copied: Mapping[Place, int], *, is_open: bool) -> EarlierReplay:
    entry = known.entry
    return EarlierReplay(
        key=entry.key,
        plan=entry.plan,
        at=entry.at,
        copied=copied,
        open=is_open,
        ended=entry.state not in (LedgerState.PLANNED, LedgerState.STARTED),
        finished=entry.state is LedgerState.COMPLETED,
        begun=known.begun or entry.state is LedgerState.COMPLETED,
        likeness=entry.likeness,
        counts=entry.counts,
        leader_epochs=entry.leader_epochs,
        group_topics=entry.group_topics,
        handled=entry.handled,
        hides_unroutable=entry.hides_unroutable,
        restored=entry.restored,
        carried=entry.carried,
    )


def has_open_object(context: Context, entry: LedgerEntry) -> bool:
    """Whether a ledger entry's ReplayJob exists, and hasn't ended."""
    body = _find_object(context, entry)
    return body is not None and status_of(body).get("phase") not in ENDED and find_spec(context, entry) is not None


def find_spec(context: Context, entry: LedgerEntry) -> ReplayJobSpec | None:
    """The spec of a ledger entry's ReplayJob, if that still exists."""
    body = _find_object(context, entry)
    if body is None:
        return None
    try:
        job: ReplayJob = parse({**body, "spec": with_source_topic(body), "status": {}})  # a plan may be large
    except InvalidSpecError:
        if status_of(body).get("phase") in ENDED:
            return None
        raise  # it may still copy records
    return job.spec if ledger_key(job.namespace, job.name, job.spec) == entry.key else None


def _find_object(context: Context, entry: LedgerEntry) -> Body | None:
    namespace, name, *_ = entry.key.split("/")
    return context.index.get(Key("ReplayJob", namespace, name))


def _map_places(
    plan: ReplayPlan, committed: Collection[TopicPartition], elsewhere: bool
) -> dict[Place, TopicPartition]:
    """Map each partition of a plan to the topic partition under which its position is committed.

    That is the source's partition, or the target's if the replay reads from another cluster or an archive
    (``elsewhere``). A plan with one source topic identifies it by an empty name.
    """
    names = {(topic.target if elsewhere else topic.source): topic.source for topic in plan.topics or ()}
    by_place = {((names.get(at.topic, "") if plan.topics else ""), at.partition): at for at in committed}
    return {p.place: by_place[p.place] for p in plan.partitions if p.place in by_place}
