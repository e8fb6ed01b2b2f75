"""Reads a replay's targets and the ledger, to find newer values that the replay would follow with older ones."""

from collections.abc import Collection, Mapping, Sequence
from contextlib import aclosing
from typing import Final

from sluice.api.objects import ReplayJob
from sluice.api.replay import Mode, Ordering, ReplayJobSpec
from sluice.api.replay_plan import ReplayPlan
from sluice.engine.replay.identity import ledger_key_of
from sluice.engine.replay.planning.repeats import FilterComparison
from sluice.engine.runtime.earlier_replays import compute_on_plan, find_spec, read_progress
from sluice.engine.runtime.reconciler import Context
from sluice.journal.ledger import KnownReplay
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.batch_walk import walk_ranges
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.records.batch import RecordBatch
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import RUN_PREFIX, run_name
from sluice.plan.replay.planning.earlier_replays import is_same_run, list_ranges, target_ids
from sluice.plan.replay.planning.target import explain_compacted, is_cross_cluster
from sluice.plan.replay.planning.target_order import ReplayOrder, explain_newer_record, explain_unreadable_target

_FETCHES: Final = 256
"""Fetches that the partitions of a target share, though each partition gets at least two."""
_FETCH_BYTES: Final = 256 * 1024
_LAST_OFFSETS: Final = 8
"""Offsets at the end of a partition, of which some may be transaction markers."""


def protects_order(spec: ReplayJobSpec) -> bool:
    """Whether a Copy is compared with the records in its target, and with other replays."""
    return spec.mode is Mode.COPY and spec.ordering is Ordering.REFUSE


async def compare_with_replays(
    context: Context,
    admin: KafkaAdmin,
    job: ReplayJob,
    plan: ReplayPlan,
    compacted: Collection[str],
    filled: Collection[str],
) -> ReplayOrder:
    """Compare a plan with the other replays to its targets. The last arguments are ids, as in `ReplayOrder`."""
    key = ledger_key_of(job)
    wanted = [span for span in list_ranges(plan) if span.start < span.end]
    order = ReplayOrder(spec=job.spec, wanted=wanted, compacted=frozenset(compacted), filled=frozenset(filled))
    filters = FilterComparison(context, job)
    order.earlier.add(key)
    ledger = context.ledgers.open(admin)
    async with aclosing(ledger.find_replays(target_ids(plan), lambda other: other != key)) as entries:
        async for known in entries:
            if isinstance(known, KnownReplay):  # the plan warns of unreadable entries
                is_own = is_same_run(key, known.entry.key)
                run = await read_progress(
                    context, admin, known, is_own=is_own, is_cross_cluster=is_cross_cluster(job.spec)
                )
                overlap = await filters.compare(run.entry, run.earlier, find_spec(context, run.entry))
                await compute_on_plan(run.entry.plan, order.add, run.earlier, overlap, is_own)
    return order


async def explain_replaced_values(
    admin: KafkaAdmin, spec: ReplayJobSpec, logs: Mapping[TopicPartition, range], earlier: Collection[str]
) -> str | None:
    """The reason to refuse a Copy to a compacted target, unless the replays ``earlier`` wrote all of its ``logs``."""
    try:
        producers = await _list_producers(admin, [f"{run_name(key)}-" for key in earlier])
        foreign, unread = await _find_foreign(admin, logs, producers, {})
    except KafkaRefusedError:
        return explain_unreadable_target(spec, spec.target.topic)
    return explain_compacted(spec, spec.target.topic) if foreign or unread else None


async def explain_newer_records(
    admin: KafkaAdmin, spec: ReplayJobSpec, logs: Mapping[TopicPartition, range], oldest: Mapping[TopicPartition, int]
) -> str | None:
    """The reason to refuse a replay whose ``oldest`` copies would follow newer records that no replay has written."""
    newer = await admin.offsets_for_times({place: oldest[place] + 1 for place in logs})
    # The lookup also finds transaction markers, which are dated when old records were copied.
    ranges = {
        place: range(max(found.offset, logs[place].start), logs[place].stop)
        for place, found in newer.items()
        if found.offset is not None
    }
    if not ranges:
        return None
    try:
        producers = await _list_producers(admin, [RUN_PREFIX])
        foreign, unread = await _find_foreign(admin, ranges, producers, oldest)
        if not foreign:
            ends = {place: ranges[place][-_LAST_OFFSETS:] for place in unread}
            foreign, _ = await _find_foreign(admin, ends, producers, oldest)
    except KafkaRefusedError:  # nothing shows that replays have written the newer records
        return explain_unreadable_target(spec, min(logs).topic)
    if not foreign:
        return None
    place = min(foreign)
    return explain_newer_record(spec, place.topic, place.partition, foreign[place])


async def _list_producers(admin: KafkaAdmin, prefixes: Sequence[str]) -> set[int]:
    """The producer ids of the transactional ids with these prefixes, which Kafka remembers for about a week."""
    transactions = await admin.list_transactions()
    return {one.producer_id for one in transactions if one.transactional_id.startswith(tuple(prefixes))}


async def _find_foreign(
    admin: KafkaAdmin,
    ranges: Mapping[TopicPartition, range],
    producers: Collection[int],
    after_ms: Mapping[TopicPartition, int],
) -> tuple[dict[TopicPartition, int], set[TopicPartition]]:
    """Search ``ranges`` for batches of other ``producers``, which have to be newer than ``after_ms`` where that is set.

    Return the timestamps that were found, and the partitions that are too long to be read to their end.
    """
    foreign: dict[TopicPartition, int] = {}

    def note_foreign(place: TopicPartition, batch: RecordBatch) -> bool:
        is_newer = place not in after_ms or batch.max_timestamp > after_ms[place]
        if is_newer and batch.producer_id not in producers:
            foreign[place] = batch.max_timestamp
        return bool(foreign)

    count = max(1, len(ranges))
    size = min(_FETCH_BYTES, _FETCHES * _FETCH_BYTES // (2 * count))
    unread = await walk_ranges(admin.read_at, ranges, note_foreign, fetches=max(2, _FETCHES // count), size=size)
    return foreign, unread
