"""Reads a replay's targets, to find newer values that the replay would follow with older ones."""

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from sluice.api.replay import Mode, Ordering, ReplayJobSpec
from sluice.engine.replay.planning.range_samples import walk_logs
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.records.batch import RecordBatch
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import RUN_PREFIX, run_name
from sluice.plan.replay.planning.target import explain_compacted
from sluice.plan.replay.planning.target_order import explain_newer_record, explain_unreadable_target

_LAST_OFFSETS: Final = 8
"""Offsets at the end of a partition, of which some may be transaction markers."""


def protects_order(spec: ReplayJobSpec) -> bool:
    """Whether a Copy is compared with the records in its target, and with other replays."""
    return spec.mode is Mode.COPY and spec.ordering is Ordering.REFUSE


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

    unread = await walk_logs(admin.read_at, ranges, note_foreign)
    return foreign, unread
