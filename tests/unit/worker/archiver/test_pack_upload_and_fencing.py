"""The commits with which a writer takes and keeps its archive, and the packs that they list."""

import asyncio
import time
from dataclasses import replace
from unittest.mock import patch

import pytest

from harness.simulation.bucket import MemoryBucket
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.chain import AmendmentChain, CommitChain, commit_name
from sluice.archive.format.packs import open_chunk
from sluice.archive.store.interface import read_clock_ms
from sluice.archive.transfer_window import TRANSFERS, TransferWindow
from sluice.kafka.record_errors import DoubtError, FencedError, RefusedError
from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.archive.commits import (
    WRITER_CLOCK,
    ArchivePosition,
    Chunk,
    Gap,
    GapCause,
    KeyId,
    Pack,
    PartitionId,
    PointTail,
    RestorePoint,
)
from sluice.plan.archive.writer_full_copy_decisions import format_key_day
from sluice.worker.archiver.assignment import WriterAssignment
from sluice.worker.archiver.batches import CHUNK_BYTES, BatchRun
from sluice.worker.archiver.clock import WriterClock
from sluice.worker.archiver.pack_upload_and_fencing import PackUploads, WriterChain
from sluice.worker.assignment import KafkaAccess
from tests.support.archive_writer import ARCHIVE_ID, INDEX_KEYS, WrittenArchive, begin_timeline
from tests.unit.worker.virtual_time import in_virtual_time, let_tasks_run

PLACE, OTHER = PartitionId("orders-id", 0), PartitionId("orders-id", 1)
KEY_ID, KEY = KeyId("orders-id", "2026-03-02"), b"k" * 32
HALF_CHUNK = CHUNK_BYTES // 2
POINT = RestorePoint(time_ms=1, topics=[], groups={})
STATE = {
    "names": {"orders-id": "orders"},
    "positions": {PLACE: ArchivePosition(9, 1)},
    "stuck": {PLACE: "denied"},
    "residency": {"orders-id": ("eu",)},
    "base_ms": 5,
    "spare_bytes": 7,
}


@pytest.fixture
def bucket():
    return MemoryBucket()


def make_writer(bucket, name="first", timeline=1, kafka_id="east"):
    assignment = WriterAssignment(
        name="main",
        kafka=KafkaAccess(()),
        kafka_id=kafka_id,
        group="group",
        archive_id=ARCHIVE_ID,
        timeline=timeline,
        url=bucket.url,
        keep_seconds=86400,
    )
    chain = WriterChain(assignment, name)
    chain.use_keys(INDEX_KEYS)
    return chain


async def start(bucket, *arguments):
    if not bucket.objects:
        await begin_timeline(bucket.open(), 1, "east")
    chain = make_writer(bucket, *arguments)
    await chain.fence(bucket.open(), 0)
    return chain


async def commit(chain, **contents):
    await chain.commit(replace(chain.head, **{"chunks": (), "gaps": (), "point": None} | contents))
    return chain.head


def make_chunk(day=KEY_ID.day):
    return Chunk(PLACE, 0, 9, 9, 1, 2, 1, KeyId("orders-id", day), Pack("packs/a", None, 99, b"s" * 32), 0, 99)


@in_virtual_time
async def test_a_new_writer_keeps_the_state_but_repeats_no_chunk_gap_or_point(bucket):
    first = await start(bucket)
    assert first.head.base_ms == read_clock_ms()
    last = await commit(first, chunks=[make_chunk()], gaps=[Gap(PLACE, 0, 1, GapCause.EXPIRED)], point=POINT, **STATE)
    await start(bucket, "second")
    head = (await WrittenArchive(bucket.open()).refresh()).head
    assert {name: getattr(head, name) for name in STATE} == STATE
    assert (list(head.chunks), list(head.gaps), head.point) == ([], [], None)
    assert (head.number, head.writer, head.point_commit) == (3, "second", last.number)


@in_virtual_time
async def test_a_new_archive_generation_starts_without_the_state_of_the_previous_cluster(bucket):
    await commit(await start(bucket), **STATE)
    await begin_timeline(bucket.open(), 2, "west")
    head = (await start(bucket, "second", 2, "west")).head
    assert (head.names, head.positions, head.stuck, head.residency, head.spare_bytes) == ({}, {}, {}, {}, 0)
    assert (head.timeline, head.kafka_id, head.base_ms) == (2, "west", read_clock_ms())


@pytest.mark.parametrize(("timeline", "kafka_id"), [(1, "east"), (1, "west"), (2, "east"), (3, "west")])
@in_virtual_time
async def test_only_the_writer_of_the_current_generation_and_its_cluster_starts(bucket, timeline, kafka_id):
    await start(bucket)
    await begin_timeline(bucket.open(), 2, "west")
    with pytest.raises(RefusedError):
        await start(bucket, "second", timeline, kafka_id)
    assert commit_name(2) not in bucket.objects


@in_virtual_time
async def test_a_writer_notices_a_generation_that_starts_after_it_has_read_the_amendments(bucket):
    first = await start(bucket)

    async def promote(_, name):
        if name.startswith("commits/"):
            bucket.before = None
            await CommitChain(bucket.open(), ARCHIVE_ID, INDEX_KEYS).append(
                replace(first.head, number=2, timeline=2, kafka_id="east")
            )

    bucket.before = promote
    with pytest.raises(RefusedError):
        await start(bucket, "second")
    assert commit_name(3) not in bucket.objects


@in_virtual_time
async def test_no_writer_starts_in_a_bucket_without_an_archive(bucket):
    with pytest.raises(RefusedError):
        await make_writer(bucket).fence(bucket.open(), 0)
    assert not bucket.objects


@in_virtual_time
async def test_a_new_writer_continues_after_a_commit_that_took_its_number(bucket):
    first = await start(bucket)

    async def commit_first(action, name):
        if (action, name) == ("create", commit_name(2)):
            bucket.before = None
            await commit(first, **STATE)

    bucket.before = commit_first
    head = (await start(bucket, "second")).head
    assert (head.number, head.writer, head.positions) == (3, "second", STATE["positions"])


@in_virtual_time
async def test_a_writer_that_was_fenced_neither_commits_nor_fences_back(bucket):
    first = await start(bucket)
    await first.fence(bucket.open(), 0)
    await start(bucket, "second")
    with pytest.raises(FencedError):
        await commit(first)
    with pytest.raises(FencedError):
        await first.fence(bucket.open(), 0)
    assert commit_name(4) not in bucket.objects


@in_virtual_time
async def test_a_writer_does_not_continue_a_chain_that_has_lost_its_last_commit(bucket):
    chain = await start(bucket)
    await commit(chain)
    bucket.lose(commit_name(2))
    with pytest.raises(DamagedArchiveError):
        await chain.fence(bucket.open(), 0)


@in_virtual_time
async def test_a_foreign_object_with_the_name_of_the_next_commit_is_no_other_writer(bucket):
    chain = await start(bucket)
    bucket.overwrite(commit_name(2), b"foreign")
    with pytest.raises(DamagedArchiveError):
        await commit(chain)


@pytest.mark.parametrize("clock", ["monotonic", "of the day"])
@in_virtual_time
async def test_a_writer_that_has_paused_finds_a_successor_whose_first_commit_has_expired(bucket, clock):
    first = await start(bucket)
    await commit(await start(bucket, "second"))
    bucket.lose(commit_name(2))
    now, now_ns = time.monotonic(), time.time_ns()
    later = {"monotonic": lambda: now + 60.01}
    if clock != "monotonic":
        later = {"time": lambda: now_ns / 1e9 + 60.01, "time_ns": lambda: now_ns + 60_010_000_000}
    with patch.multiple(time, **later), pytest.raises(FencedError):
        await commit(first)
    assert commit_name(2) not in bucket.objects


@in_virtual_time
async def test_a_commit_is_one_request_unless_the_writer_has_paused_for_over_a_minute(bucket):
    chain = await start(bucket)
    for seconds, looks in ((60, False), (60, False), (61, True), (1, False)):
        await asyncio.sleep(seconds)
        bucket.requests.clear()
        await commit(chain)
        assert (len(bucket.requests) > 1) == looks


@in_virtual_time
async def test_a_writer_reads_the_erased_keys_every_five_minutes(bucket):
    chain = await start(bucket)
    amendments = AmendmentChain(bucket.open(), ARCHIVE_ID, INDEX_KEYS)
    await amendments.refresh()
    for known in range(2):
        await amendments.append(ErasedKey(erasure=str(known), salt=bytes(32), digest=bytes(32), ends={PLACE: 1}))
        for seconds, count in ((299, known), (1, known + 1)):
            await asyncio.sleep(seconds)
            await commit(chain)
            assert len(chain.list_erased()) == count


@pytest.mark.parametrize("in_tail", [False, True])
@in_virtual_time
async def test_no_commit_lists_a_chunk_with_the_key_of_a_closed_day(bucket, in_tail):
    chain = await start(bucket)
    chunks = [make_chunk(), make_chunk("2026-03-01")]
    contents = {"point": replace(POINT, tail=PointTail(chunks, {}, None))} if in_tail else {"chunks": chunks}
    with pytest.raises(DoubtError):
        await commit(chain, **contents)
    assert (await commit(chain, chunks=chunks[:1], point=POINT)).number == 2


@in_virtual_time
async def test_commits_never_go_back_in_time_until_the_operator_finds_them_in_the_future(bucket):
    first = await start(bucket)
    future_ms = read_clock_ms() + 3_600_000
    ahead = replace(first.head, number=2, time_ms=future_ms, base_ms=future_ms, stuck={PLACE: "denied"})
    await CommitChain(bucket.open(), ARCHIVE_ID, INDEX_KEYS).append(ahead)
    second = await start(bucket, "second")
    assert (second.head.time_ms, second.head.stuck.keys()) == (future_ms, {PLACE, WRITER_CLOCK})
    await second.fence(bucket.open(), future_ms)
    assert (second.head.time_ms, second.head.base_ms, second.head.stuck.keys()) == (read_clock_ms(), 0, {PLACE})


@in_virtual_time
async def test_a_clock_that_is_slightly_behind_dates_no_commit_before_the_last(bucket):
    first = await start(bucket)
    ahead = replace(first.head, number=2, time_ms=read_clock_ms() + 1000)
    await CommitChain(bucket.open(), ARCHIVE_ID, INDEX_KEYS).append(ahead)
    assert (await start(bucket, "second")).head.time_ms == ahead.time_ms


def make_packs(bucket, pack_bytes=4 * CHUNK_BYTES, erased=(), window=None):
    return PackUploads(bucket.open(), ARCHIVE_ID, lambda: erased, WriterClock(), window or TransferWindow(pack_bytes))


def add(packs, first, end, size=10, *, place=PLACE, key_id=KEY_ID, base=False):
    run = BatchRun(first=first, end=end, parts=[bytes(size)], size=size, records=end - first, min_ms=1, max_ms=2)
    packs.add(place, run, key_id, KEY, base=base)


async def upload(packs):
    """The offsets of the chunks in each pack."""
    return [[(chunk.first, chunk.end) for chunk in await one] for one in packs.take_uploads()]


@pytest.mark.parametrize(
    ("first", "options", "chunks"),
    [
        (5, {}, [(0, 9)]),
        (6, {}, [(0, 5), (6, 9)]),
        (5, {"place": OTHER}, [(0, 5), (5, 9)]),
        (5, {"key_id": KEY_ID._replace(number=2)}, [(0, 5), (5, 9)]),
        (5, {"base": True}, [(0, 5), (5, 9)]),
    ],
)
async def test_small_runs_are_joined_only_if_they_adjoin_and_are_of_one_kind(bucket, first, options, chunks):
    packs = make_packs(bucket)
    add(packs, 0, 5)
    add(packs, first, 9, **options)
    assert (await upload(packs), await upload(packs)) == ([chunks], [])


@pytest.mark.parametrize(("size", "chunks"), [(HALF_CHUNK - 1, [(0, 9)]), (HALF_CHUNK, [(0, 5), (5, 9)])])
async def test_a_run_of_half_a_chunk_waits_for_no_other(bucket, size, chunks):
    packs = make_packs(bucket)
    add(packs, 0, 5, size)
    add(packs, 5, 9)
    assert await upload(packs) == [chunks]


@pytest.mark.parametrize("base", [False, True])
async def test_each_chunk_says_whether_it_belongs_to_a_full_copy(bucket, base):
    packs = make_packs(bucket)
    for first, size in ((0, 10), (2, HALF_CHUNK), (4, 10)):
        add(packs, first, first + 1, size, base=base)
    (chunks,) = await asyncio.gather(*packs.take_uploads())
    assert [chunk.base for chunk in chunks] == [base] * 3
    assert chunks[0].pack.name.startswith(f"packs/{format_key_day(read_clock_ms())}/")


@pytest.mark.parametrize("size", [10, HALF_CHUNK - 1])
async def test_the_memory_of_a_run_that_waits_may_be_reused(bucket, size):
    packs, memory = make_packs(bucket), bytearray(size)
    packs.add(PLACE, BatchRun(first=0, end=1, parts=[memoryview(memory)], size=size), KEY_ID, KEY, base=False)
    memory[0] = 1
    ((chunk,),) = await asyncio.gather(*packs.take_uploads())
    assert bytes(open_chunk(ARCHIVE_ID, chunk, KEY, bucket.read(chunk.pack.name))) == bytes(size)


async def test_a_pack_is_closed_when_it_is_full(bucket):
    packs = make_packs(bucket, 100)
    for first, size in enumerate((99, 1, 99, 1, 1)):
        add(packs, first, first + 1, size)
    assert await upload(packs) == [[(0, 2)], [(2, 4)], [(4, 5)]]


async def test_a_batch_that_cannot_be_searched_for_erased_keys_is_archived_as_it_is(bucket):
    packs = make_packs(bucket, erased=[ErasedKey(erasure="e", salt=bytes(32), digest=bytes(32), ends={PLACE: 5})])
    add(packs, 0, 5, 100)
    assert await upload(packs) == [[(0, 5)]]


@in_virtual_time
async def test_few_uploads_run_at_once_and_slow_ones_make_packs_smaller(bucket):
    bucket.before = lambda *_: asyncio.sleep(20)
    window = TransferWindow(100_000)
    packs = make_packs(bucket, window=window)
    for first in range(TRANSFERS + 1):
        add(packs, first, first + 1, 100_000)
    await let_tasks_run()
    assert len(bucket.requests) == TRANSFERS
    await packs.await_room()
    assert window.transfer_bytes < 100_000
    assert len(await upload(packs)) == TRANSFERS + 1
