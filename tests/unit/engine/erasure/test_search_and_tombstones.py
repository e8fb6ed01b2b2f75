"""The reading that several erasures share, and the tombstones that they write."""

import asyncio
import time
from unittest.mock import Mock

import pytest

from harness.simulated_engine.world import NOW, edit_replies
from harness.simulation.archive_builder import ArchivedRecord, make_batch
from sluice.engine.erasure import search_and_tombstones
from sluice.engine.erasure.search_and_tombstones import (
    NEXT_TURN_SECONDS,
    ErasureReader,
    UnfinishedError,
    search_batches,
)
from sluice.engine.erasure.shared_key_searches import LEAD_SECONDS, ErasureProgress, OtherErasures, SoughtKey
from sluice.kafka.errors import KafkaError
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.records import Record, content_of, write_batch
from sluice.plan.erasure.key_search import KeySearch, ReplicaSpan
from tests.unit.engine.erasure.erasures import KEY, TOPIC, list_ends, list_records, make_filled_world, write_record

BOB = b"bob@example.com"
WHOLE = [ReplicaSpan(0), ReplicaSpan(2)]


def make_batches(*batches):
    """Each batch maps offsets to keys. A record's timestamp is ten times its offset."""
    each = ([ArchivedRecord(key, b"v", offset * 10, (), offset) for offset, key in keys.items()] for keys in batches)
    return memoryview(b"".join(map(make_batch, each)))


def seek(key, start, end):
    return SoughtKey(KeySearch(span=ReplicaSpan(0), position=start, end=end, at=NOW), key)


async def test_each_search_gets_only_the_batches_of_its_own_range():
    data = make_batches({0: b"ann", 1: b"bob"}, {2: b"ann", 3: None}, {6: b"ann"})
    searches = [seek(b"ann", 0, 6), seek(b"ann", 2, 2), seek(b"bob", 0, 2), seek(None, 1, 4), seek(b"ann", 7, 9)]
    await search_batches(data, searches, "t-0")
    found = [(search.offsets, search.position, search.latest_ms) for search, _ in searches]
    assert found == [([0, 2], 7, 30), ([], 2, 0), ([1], 2, 10), ([1, 2, 3], 4, 30), ([], 7, 0)]


async def test_the_latest_timestamp_is_kept_although_later_batches_are_older():
    sought = seek(b"ann", 0, 9)
    sought.search.latest_ms = 25
    await search_batches(make_batches({1: b"bob"}), [sought], "t-0")
    assert sought.search.latest_ms == 25


async def test_a_tombstone_under_another_schema_id_is_no_copy_of_the_key():
    records = [Record(0, 1, content_of(b"\0\0\0\0\1ann", None)), Record(1, 1, content_of(b"\0\0\0\0\2ann", b"v"))]
    await search_batches(write_batch(records), [sought := seek(b"\0\0\0\0\7ann", 0, 9)], "t-0")
    assert (sought.search.records, sought.search.schema_ids) == (0, {2})


async def test_damaged_headers_matter_only_in_a_record_that_may_have_the_key():
    data = write_batch([Record(0, 1, memoryview(bytes(content_of(b"ann", b"bob"))[:-1] + b"\2"))])
    await search_batches(data, [seek(b"bob", 0, 9)], "t-0")
    with pytest.raises(CorruptBatchError):
        await search_batches(data, [seek(b"ann", 0, 9)], "t-0")


async def test_batches_without_the_keys_bytes_are_not_parsed_and_others_have_their_turn_between_them(monkeypatch):
    monkeypatch.setattr(search_and_tombstones, "_TURN_SECONDS", -1.0)
    monkeypatch.setattr(search_and_tombstones, "each_record", Mock(side_effect=AssertionError))
    sought = seek(b"ann", 0, 9)
    task = asyncio.create_task(search_batches(make_batches({0: b"bob"}, {1: b"bob"}), [sought], "t-0"))
    await asyncio.sleep(0)
    assert sought.search.position == 1
    await task


@pytest.fixture
async def world():
    world = await make_filled_world()
    world.described = (await (await world.admin()).describe_topics([TOPIC]))[TOPIC]
    return world


@pytest.fixture
def one_batch_a_fetch(monkeypatch):
    monkeypatch.setattr(search_and_tombstones, "_FETCH_BYTES", 1)


async def make_reader(world, progress=None, others=(), wake=lambda: False, seconds=60):
    progress = progress or ErasureProgress()
    until = time.monotonic() + seconds
    return ErasureReader(world.context, await world.admin(), progress, OtherErasures(others, wake), until)


async def read_unfinished(world, reader, spans=WHOLE, key=KEY, **options):
    with pytest.raises(UnfinishedError) as raised:
        await reader.read("search", world.described, spans, key, **options)
    return raised.value


async def test_a_transactions_marker_is_no_record(world):
    write_record(world, 1, KEY, transaction=(transaction := world.kafka.begin("shop")))
    world.kafka.commit(transaction)
    (search,) = await (await make_reader(world)).read("left", world.described, [ReplicaSpan(1)], None)
    assert (search.offsets, search.end) == ([0, 1], 3)


async def test_a_finished_search_is_repeated_only_after_it_was_discarded_or_with_other_framing(world):
    reader = await make_reader(world)

    async def count(**options):
        return (await reader.read("search", world.described, WHOLE, KEY, **options))[0].records

    assert await count() == 2
    write_record(world, 0, KEY)
    assert (await count(), await count(any_id=True)) == (2, 3)
    reader.discard_progress()
    assert await count() == 3


async def test_a_search_passes_the_offsets_that_kafka_has_deleted(world):
    world.kafka.set_config(TOPIC, {"cleanup.policy": "delete"})
    world.kafka.delete_records(TOPIC, 0, 2)
    world.kafka.delete_records(TOPIC, 2, -1)
    searches = await (await make_reader(world)).read("search", world.described, WHOLE, KEY)
    assert [search.offsets for search in searches] == [[2], []]


@pytest.mark.parametrize(("is_long", "wakes"), [(False, 0), (True, 2)])
async def test_a_long_search_wakes_the_others_before_and_after_its_reading(world, is_long, wakes):
    reader = await make_reader(world, wake=(wake := Mock(return_value=False)))
    for _ in range(2):
        await reader.read("search", world.described, WHOLE, KEY, is_long=is_long)
    assert wake.call_count == wakes


@pytest.mark.usefixtures("one_batch_a_fetch")
async def test_only_a_long_search_waits_for_a_long_one_that_is_still_reading(world):
    leader = await make_reader(world, leading := ErasureProgress(), seconds=-1)

    async def follow(**options):
        reader = await make_reader(world, others=[leading], seconds=-1)
        return (await read_unfinished(world, reader, WHOLE[1:], BOB, **options)).seconds

    assert ((await read_unfinished(world, leader)).percent, world.customers.fetches) == (20, 1)
    assert await follow(is_long=True) == NEXT_TURN_SECONDS
    await read_unfinished(world, leader, is_long=True)
    assert (await follow(is_long=True), await follow()) == (LEAD_SECONDS, NEXT_TURN_SECONDS)
    world.kafka.refuses["Fetch"] = "TOPIC_AUTHORIZATION_FAILED"
    with pytest.raises(KafkaError):
        await leader.read("search", world.described, WHOLE, KEY, is_long=True)
    world.kafka.refuses.clear()
    assert await follow(is_long=True) == NEXT_TURN_SECONDS


@pytest.mark.usefixtures("one_batch_a_fetch")
@pytest.mark.parametrize(("start", "offsets"), [(1, [1, 2]), (2, [])])
async def test_a_waiting_search_gets_shared_records_only_if_it_would_miss_none(world, start, offsets):
    waiting = await make_reader(world, progress := ErasureProgress(), seconds=-1)
    await read_unfinished(world, waiting, WHOLE[:1])
    await (await make_reader(world, others=[progress])).read("since", world.described, [ReplicaSpan(0, start)], BOB)
    ((search,),) = (searches.values() for searches in progress.searches.values())
    assert (search.offsets, search.done) == (offsets, bool(offsets))


async def test_a_damaged_batch_stops_the_search(world):
    def damage(reply, _):
        part = reply.responses[0].partitions[0]
        part.records = bytes(part.records[:-1]) + b"\xff"

    edit_replies(world.kafka, "Fetch", damage)
    with pytest.raises(KafkaError):
        await (await make_reader(world)).read("search", world.described, WHOLE, KEY)


async def test_each_partition_gets_a_marked_tombstone_for_each_form_of_the_key(world):
    places = await (await make_reader(world)).write_tombstones(world.described, [0, 2], {KEY: None, b"bare": b"id"})
    assert ([(one.partition, one.offset) for one in places], list_ends(world)) == ([(0, 3), (2, 2)], [5, 1, 4])
    mark, now_ms = ("sluice-erasure", b""), NOW.timestamp() * 1000
    assert [(one.key, one.value, one.headers, one.timestamp) for one in list_records(world, 2)[2:]] == [
        (KEY, None, (mark,), now_ms),
        (b"bare", None, (mark, ("__key_schema_id", b"id")), now_ms),
    ]
