"""Fetching ahead for partitions that keep a rhythm: one that waits for hours is in nobody's way."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

import pytest

from sluice.kafka.records.compression import ZSTD
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.worker.assignment import WorkerLimits
from sluice.worker.pace.original_timing import Rhythm
from sluice.worker.pace.rate import RateLimit, Rates
from sluice.worker.partition import PartitionCopy
from sluice.worker.read_ahead import Feeder
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.source import FetchedBatches
from tests.unit.kafka.records.sample_batches import build_batch
from tests.unit.worker.copying import ROUTE, SOURCE

HOUR = 3_600_000
LIMITS = WorkerLimits(buffer_bytes=20_000, fetch_bytes=8000)
RECORDS = 50
"""Of a batch, each a second after the one before it."""


def laid(hours: int) -> list[bytes]:
    """Batches with an hour between them, which compress well, and don't once they are split."""
    rows = [[(None, b"x" * 500, [], hour * HOUR + number * 1000) for number in range(RECORDS)] for hour in range(hours)]
    return [bytes(build_batch(of, number * RECORDS, ZSTD)) for number, of in enumerate(rows)]


class Logs:
    """A source whose partitions are read apart, a batch at a time. ``asked`` has the partitions that were asked for."""

    def __init__(self, logs: Sequence[Sequence[bytes]]) -> None:
        self._logs = logs
        self.asked: list[int] = []

    def group(self, places):
        return [[place] for place in places]

    async def read(self, wanted, size, *, unopened=False):
        await asyncio.sleep(0)
        (one,) = wanted
        self.asked.append(one.place.partition)
        batch = self._logs[one.place.partition][one.offset // RECORDS]
        yield one.place, FetchedBatches(memoryview(bytearray(batch)), ())


def partition(number: int, batches: int, rate: RateLimit) -> PartitionCopy:
    return PartitionCopy(
        route=ROUTE,
        source=TopicPartition(SOURCE, number),
        destinations=[],
        committed_as=TopicPartition(SOURCE, number),
        selection=PartitionSelection(
            end=batches * RECORDS,
            from_ms=None,
            to_ms=None,
            max_batch_bytes=10**6,
            where="here",
            grain_ms=rate.grain_ms,
            maximum_rate=rate.maximum_rate,
        ),
        position=0,
        counts=Counts(),
        committed=0,
        fetch_offset=0,
    )


def write(feeder: Feeder, p: PartitionCopy) -> None:
    """The target acknowledges a piece."""
    piece = p.take()
    p.queued_bytes -= len(piece.view)
    feeder.release(len(piece.view))


@pytest.mark.parametrize("hours", [1, 40], ids=["which leaves room", "which has filled all of it"])
async def test_a_partition_that_waits_for_hours_starves_no_other(tmp_path: Path, hours: int) -> None:
    (tmp_path / "pace").write_text(Rates(original=Rhythm()).to_json())
    rate = RateLimit(tmp_path / "pace")
    waits, goes = partition(0, 40, rate), partition(1, 40, rate)
    logs, fetched = Logs([laid(40), laid(40)]), asyncio.Event()
    feeder = Feeder(logs, [waits, goes], LIMITS, rate, fetched.set)
    if hours > 1:  # it came first, and became many times as large
        feeder.queued_bytes = LIMITS.buffer_bytes * 2
    fetching = asyncio.create_task(feeder.run())
    async with asyncio.timeout(60):
        while not goes.done:  # the one is due all the time, and the other never
            fetched.clear()
            while goes.queue:
                write(feeder, goes)
            if not goes.done:
                await fetched.wait()
        assert waits.queue, "there is something to look at"
        assert waits.queued_bytes < LIMITS.buffer_bytes, "and it doesn't take it all"
        asked = len(logs.asked)
        await asyncio.sleep(0.05)
        assert len(logs.asked) == asked, "nobody is asked for what there is no room for"
        feeder.queued_bytes = waits.queued_bytes
        while not waits.done:  # hours later
            fetched.clear()
            while waits.queue:
                write(feeder, waits)
            if not waits.done:
                await fetched.wait()
        await fetching
    assert feeder.queued_bytes == 0


async def test_what_waits_is_held_to_the_room_and_goes_on_when_it_is_written() -> None:
    rate = RateLimit()
    p = partition(0, 400, rate)
    logs, fetched = Logs([laid(400)]), asyncio.Event()
    feeder = Feeder(logs, [p], LIMITS, rate, fetched.set)
    fetching = asyncio.create_task(feeder.run())
    async with asyncio.timeout(60):
        while p.wants_data:
            await asyncio.sleep(0.001)
            assert feeder.queued_bytes < LIMITS.fetch_bytes + 2000
            if p.queue:
                write(feeder, p)
        await fetching


async def test_at_a_low_pace_only_the_next_seconds_are_split_and_nothing_is_fetched_twice(tmp_path: Path) -> None:
    (tmp_path / "pace").write_text(Rates(records=2).to_json())
    rate = RateLimit(tmp_path / "pace")
    p = partition(0, 2, rate)
    logs, fetched = Logs([laid(2)]), asyncio.Event()
    feeder = Feeder(logs, [p], LIMITS, rate, fetched.set)
    fetching = asyncio.create_task(feeder.run())
    async with asyncio.timeout(60):
        while not p.done:
            await fetched.wait()
            fetched.clear()
            assert len(p.queue) <= 8
            while p.queue:
                write(feeder, p)
        await fetching
    assert (p.counts.records, logs.asked, feeder.queued_bytes) == (2 * RECORDS, [0, 0], 0)
