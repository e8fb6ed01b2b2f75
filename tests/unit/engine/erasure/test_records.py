"""The search for a key in fetched batches."""

import asyncio

import pytest

from harness.simulated_engine.world import NOW
from sluice.engine.erasure import search_and_tombstones
from sluice.engine.erasure.search_and_tombstones import search_batches
from sluice.engine.erasure.shared_key_searches import SoughtKey
from sluice.kafka.records.compression import CODEC_NAMES
from sluice.kafka.records.records import Record, content_of, write_batch
from sluice.plan.erasure.key_search import MOST_OFFSETS, KeySearch, ReplicaSpan


def batch(pairs: list[tuple[bytes | None, bytes | None]], codec: int = 0) -> memoryview:
    return write_batch([Record(0, 1, content_of(key, value)) for key, value in pairs], codec)


@pytest.mark.parametrize("codec", CODEC_NAMES, ids=list(CODEC_NAMES.values()))
async def test_only_the_very_key_counts_and_only_within_the_span(codec: int) -> None:
    data = batch([(b"k", b"1"), (b"kk", b"k"), (None, b"k"), (b"k", b""), (b"k", None), (b"k", b"late")], codec)
    reading = KeySearch(span=ReplicaSpan(0, 1, 5), position=1, end=5, at=NOW)
    await search_batches(data, [SoughtKey(reading, b"k")], "t-0")
    assert (reading.offsets, reading.value, reading.done) == ([3, 4], 3, True)


async def test_others_have_their_turn_within_a_batch_and_memory_does_not_grow_with_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(search_and_tombstones, "_TURN_SECONDS", -1.0)
    reading = KeySearch(span=ReplicaSpan(0), position=0, end=1000, at=NOW)
    task = asyncio.create_task(search_batches(batch([(b"k", b"v")] * 1000), [SoughtKey(reading, b"k")], "t-0"))
    await asyncio.sleep(0)
    assert 0 < reading.records < 1000
    await task
    assert (reading.records, reading.last, len(reading.offsets)) == (1000, 999, MOST_OFFSETS)
