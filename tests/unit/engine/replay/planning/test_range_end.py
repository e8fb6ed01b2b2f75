"""Ranges by time on partitions as Kafka has them: with markers, records dated ahead, backfills and late records."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from harness.simulated_engine.world import World
from sluice.kafka import range_end
from sluice.kafka.range_end import EndCandidate, read_range_ends
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.planning.range_end import RangeTail
from tests.unit.engine.replay.planning.timed_logs import NOW, PLACE, make_log_world

TO = 1000


def look_up_end(world: World) -> int | None:
    """The offset that Kafka finds for ``TO``."""
    found = world.log.find_time(TO)
    return None if found is None else found[0].offset


async def read_tail(world: World) -> RangeTail:
    """Where a range that ends at ``TO`` ends."""
    if (lookup := look_up_end(world)) is None:
        return RangeTail(world.log.end, certain=True)
    candidates = {PLACE: EndCandidate(lookup, world.log.end, TO, TO)}
    return (await read_range_ends((await world.admin()).read_at, candidates, 1))[PLACE]


ENTRIES = st.lists(st.none() | st.lists(st.integers(0, 2 * TO), min_size=1, max_size=5), max_size=30)


@given(ENTRIES)
async def test_no_record_of_the_range_lies_behind_its_end_whatever_the_order(entries: list[list[int] | None]) -> None:
    world = make_log_world(*entries)
    found, first = await read_tail(world), world.log.end if look_up_end(world) is None else look_up_end(world)
    hidden = [one.offset + 1 for one in world.log.records() if one.timestamp < TO and one.offset > first]
    assert found == RangeTail(max(hidden, default=first), certain=True)


async def test_what_is_small_is_looked_at_whole_in_however_many_segments_it_lies() -> None:
    world = make_log_world([0], None, *([TO + number] for number in range(20)), [5], [TO])
    world.log.segment_starts += range(1, world.log.end, 2)
    assert await read_tail(world) == RangeTail(23, certain=True)


async def test_a_topic_copied_in_transactions_is_read_whole(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(range_end, "BYTES_BEHIND", 1)
    world = make_log_world(*(entry for time in range(200) for entry in ([time], None)))
    assert (await read_tail(world)).end == world.log.end


async def test_a_record_of_today_before_a_backfill_hides_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(range_end, "BYTES_BEHIND", 1)
    world = make_log_world([NOW], *([time] for time in range(100)))
    assert await read_tail(world) == RangeTail(101, early=(1, 0))


async def test_an_ordered_topic_is_read_to_the_end_of_the_range_only(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(range_end, "BYTES_BEHIND", 1)
    world = make_log_world(*([time] for time in range(10 * TO)))
    assert await read_tail(world) == RangeTail(TO, next_ms=TO)
    assert world.asked["Fetch"] <= 33, "a few dozen batches, however long the partition is"


async def test_hundreds_of_partitions_share_the_number_of_looks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(range_end, "BYTES_BEHIND", 1)
    world = make_log_world(*([time] for time in range(2 * TO)))
    world.kafka.add_partitions("orders", 500)
    for partition in world.kafka.topics["orders"].partitions:
        partition.batches, partition.end = world.log.batches, world.log.end
    ends = {TopicPartition("orders", number): EndCandidate(TO, world.log.end, TO, TO) for number in range(500)}
    found = await read_range_ends((await world.admin()).read_at, ends, 1)
    assert {tail.end for tail in found.values()} == {TO}
    assert world.asked["Fetch"] <= 500 * 5
