"""Finds the active producers of a replay's target before the replay starts, ignoring replays and restores."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final
from weakref import WeakKeyDictionary

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.replay.ledger_key import RUN_PREFIX
from sluice.plan.replay.planning.active_producers import (
    LIVE_WITHIN,
    WriterSample,
    find_current_producers,
    grown_partitions,
    has_undated_producer,
    list_recent_writers,
    list_writers_between,
)
from sluice.plan.restore import frozen_plan
from sluice.plan.workers.logins import run_prefix

_WORKERS: Final = (RUN_PREFIX, run_prefix(frozen_plan.NOUN))
"""Beginnings of the transactional ids of Sluice's workers."""
_PAUSE_SECONDS: Final = 1.0
"""Between two readings of the topic's end offsets: the brokers' producer states don't show every writer."""
_MOST_SAMPLES: Final = 10
"""Number of readings if timestamps don't show when records were written; otherwise there is one."""


@dataclass(frozen=True)
class _WriterHistory:
    """The last sample of a topic, and the time and writers of the last write that samples have shown."""

    sample: WriterSample
    written_at: datetime | None = None
    live: tuple[str, ...] = ()


_HISTORIES: Final[WeakKeyDictionary[KafkaAdmin, dict[str, _WriterHistory]]] = WeakKeyDictionary()
"""By topic id, so that writes between a plan and the start of its replay are noticed too."""
MOST_HISTORIES: Final = 1000
"""Topics of one cluster whose writers are remembered. The topic that was sampled longest ago is forgotten first."""


async def live_writers(admin: KafkaAdmin, topic: TopicDescription, now: datetime) -> tuple[str, ...]:
    """Return the producers, other than replays, that write to a topic or have written to it recently.

    Three checks are tried in order: a comparison with the samples of earlier calls, the newest timestamps, and a short
    wait to see whether the topic grows.
    """
    places = [TopicPartition(topic.name, partition.id) for partition in topic.partitions]
    sample = await _sample_writers(admin, places, now)
    if sample.producers is None:  # nobody can tell what replays have written since the last plan
        _HISTORIES.setdefault(admin, {}).pop(topic.id, None)

    if live := _track_writers(admin, topic, sample):
        return live
    if live := list_recent_writers(sample, await _read_newest_times(admin, sample)):
        return live

    # An old timestamp doesn't prove that a producer has stopped, so the topic is watched for longer if there is one.
    rounds = _MOST_SAMPLES if has_undated_producer(sample) else 1
    for number in range(1, rounds + 1):
        await asyncio.sleep(_PAUSE_SECONDS)
        if grown_partitions(sample, await admin.latest_offsets(places)):
            later = await _sample_writers(admin, places, now + timedelta(seconds=number * _PAUSE_SECONDS))
            if live := _track_writers(admin, topic, later):
                return live
    return ()


async def has_new_writes(admin: KafkaAdmin, topics: Sequence[str]) -> bool:
    """Whether any producer has written to one of ``topics`` since `live_writers` last sampled it.

    A new operator has no samples, so it has to assume that.
    """
    histories = _HISTORIES.get(admin, {}).values()
    before = {place: history.sample for history in histories for place in history.sample.ends if place.topic in topics}
    if {place.topic for place in before} != set(topics):
        return True
    ends = await admin.latest_offsets(sorted(before))
    return any(grown_partitions(sample, {place: ends[place]}) for place, sample in before.items() if place in ends)


def _track_writers(admin: KafkaAdmin, topic: TopicDescription, sample: WriterSample) -> tuple[str, ...]:
    """Remember this sample of a topic's producers, and describe those that have written within `LIVE_WITHIN`.

    Writes are found by a comparison with the previous sample, so the result is empty without a recent one.
    """
    known = _HISTORIES.setdefault(admin, {})
    if topic.id not in known and len(known) >= MOST_HISTORIES:
        del known[min(known, key=lambda topic_id: known[topic_id].sample.at)]
    before = known.get(topic.id)
    if before is None or sample.at - before.sample.at > LIVE_WITHIN:
        known[topic.id] = _WriterHistory(sample)
        return ()
    if live := list_writers_between(before.sample, sample):
        known[topic.id] = _WriterHistory(sample, sample.at, live)
        return live
    # Nobody has written since the previous sample, but the last known writers may still count as active.
    known[topic.id] = replace(before, sample=sample)
    return before.live if before.written_at is not None and sample.at - before.written_at <= LIVE_WITHIN else ()


async def _sample_writers(admin: KafkaAdmin, places: Sequence[TopicPartition], at: datetime) -> WriterSample:
    """Sample the partitions; without producers if brokers don't report them (before 2.8, or without the permission)."""
    ends = await admin.latest_offsets(places)
    try:
        producers = await admin.describe_producers(places)
        transactions = await admin.list_transactions()
    except KafkaRefusedError:
        return WriterSample(at, ends)
    return WriterSample(
        at,
        ends,
        {place: {producer.producer_id: producer for producer in states} for place, states in producers.items()},
        frozenset(t.producer_id for t in transactions if t.transactional_id.startswith(_WORKERS)),
        frozenset(t.producer_id for t in transactions),
    )


async def _read_newest_times(admin: KafkaAdmin, sample: WriterSample) -> Mapping[TopicPartition, int]:
    """Times of the newest records where producers seem to have written just now."""
    positions = {place: sample.ends[place] - 1 for place in find_current_producers(sample) if sample.ends.get(place)}
    if not positions:
        return {}
    batches = (await admin.each_batch_time(positions)).found
    return {place: batch.newest_ms for place, batch in batches.items() if batch.newest_ms is not None}
