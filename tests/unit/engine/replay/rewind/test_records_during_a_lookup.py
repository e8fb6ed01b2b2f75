"""A record reaches a quiet partition while Sluice looks for the offset at a time."""

from datetime import timedelta
from itertools import count

import pytest

from harness.simulated_engine.world import NOW
from harness.simulation.kafka import NewRecord
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.times import format_time
from tests.unit.engine.replay.replays import make_replay_world

PLACE = TopicPartition("orders", 0)
OLD_RECORDS = 200
"""Each has its own segment, so there are more than a search for the first late record reads."""


async def rewind_by_a_minute(monkeypatch: pytest.MonkeyPatch, arrives_before: int) -> int | None:
    """The group's new offset if a record arrives before this request for offsets; None if there are fewer requests."""
    world = make_replay_world(monkeypatch)
    kafka = world.kafka
    kafka.rolls_every_batch = False
    (log,) = kafka.create_topic(PLACE.topic, 1).partitions
    now_ms = int(NOW.timestamp() * 1000)
    for number in range(OLD_RECORDS):
        kafka.produce(*PLACE, NewRecord(timestamp=now_ms - (OLD_RECORDS - number) * 600_000))
    log.segment_starts = list(range(OLD_RECORDS))
    kafka.commit("billing", {PLACE: OLD_RECORDS})
    each_offset = KafkaAdmin.each_offset
    requests = count()

    async def write_first(admin, specs, *arguments, **options):
        if PLACE in specs and next(requests) == arrives_before:
            kafka.produce(*PLACE, NewRecord(timestamp=now_ms))
        return await each_offset(admin, specs, *arguments, **options)

    monkeypatch.setattr(KafkaAdmin, "each_offset", write_first)
    to = {"time": format_time(NOW - timedelta(minutes=1))}
    world.job.apply(mode="Rewind", rewind={"group": "billing", "to": to})
    await world.job.reconcile_until("Completed")
    return kafka.groups["billing"].offsets[PLACE] if log.end > OLD_RECORDS else None


async def test_the_group_reads_the_new_record_and_no_old_one_whenever_it_arrives() -> None:
    offsets = []
    for request in count():
        with pytest.MonkeyPatch.context() as monkeypatch:
            offset = await rewind_by_a_minute(monkeypatch, request)
        if offset is None:
            break
        offsets.append(offset)
    assert len(offsets) > 5
    assert offsets == [OLD_RECORDS] * len(offsets)
