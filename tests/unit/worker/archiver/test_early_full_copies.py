"""The archive writer's full copies of a compacted topic whose history has outgrown its data."""

import asyncio

import pytest

from sluice.archive.erased_keys import erase_key
from sluice.archive.format.chain import AmendmentChain
from sluice.plan.archive import full_copy_schedule
from sluice.plan.archive.writer_full_copy_decisions import has_open_base
from sluice.worker.archiver import fetch_and_commit_loop
from tests.support.archive_writer import ARCHIVE_ID, INDEX_KEYS
from tests.unit.worker.archiver.writer_bench import COMPACTED, story


@pytest.fixture(autouse=True)
def _shorten_pause(monkeypatch):
    monkeypatch.setattr(full_copy_schedule, "MANY_CHUNKS_PAUSE_MS", 40_000)
    monkeypatch.setattr(full_copy_schedule, "MANY_CHUNKS", 2)
    monkeypatch.setattr(full_copy_schedule, "MOST_RUNS", 10**9)


def list_bases(bench):
    return [chunk for commit in bench.archive.commits for chunk in commit.chunks if chunk.base]


def update_table(bench):
    bench.kafka.produce("orders", 0, ("busy", f"{len(bench.archive.commits)}" * 100))
    bench.kafka.clean()


async def update_until(bench, condition):
    await bench.until(lambda: update_table(bench) or condition())


async def read_table(bench, commit):
    records = await bench.archive.read(bench.place(), newest_copy=True, as_of=commit.number)
    table = {key: value for offset, key, value, _ in records if offset < commit.point.topics[0].ends[0]}
    return {key: value for key, value in table.items() if value is not None}


@story
async def test_every_point_has_its_table_and_the_newest_has_little_history(bench):
    kafka = bench.kafka
    kafka.set_config("orders", COMPACTED)
    kafka.produce("orders", 0, ("stays", "1"))
    kafka.produce("orders", 0, ("gone", "1"))
    kafka.produce("orders", 1, ("never updated", "1"))
    bench.start()
    await update_until(bench, lambda: list_bases(bench))
    (tombstone,) = kafka.produce("orders", 0, ("gone", None))
    await update_until(bench, lambda: len(list_bases(bench)) >= 8)
    await bench.await_point()

    everything = await bench.archive.read(bench.place())
    assert [record[0] for record in everything] == list(range(kafka.topics["orders"].partitions[0].end))
    for commit in bench.archive.commits:
        if commit.point:
            end = commit.point.topics[0].ends[0]
            table = {key: value for _, key, value, _ in everything[:end]}
            if end > tombstone.offset:
                del table[b"gone"]
            assert await read_table(bench, commit) == table
    newest = await bench.archive.read(bench.place(), newest_copy=True)
    assert len(newest) < len(everything) // 5
    assert b"gone" not in {record[1] for record in newest}
    await bench.check(partition=1, newest_copy=True)


@story
async def test_the_history_is_counted_across_restarts_of_the_writer(bench):
    bench.kafka.set_config("orders", COMPACTED)
    for _ in range(8):
        update_table(bench)
        bench.start()
        await bench.await_point()
        await asyncio.sleep(8)
        await bench.kill()
    assert bench.archive.head.histories[bench.find_id("orders")].follows_base


@pytest.mark.parametrize("event_bytes", [0, 100_000], ids=["commits", "other topics"])
@story
async def test_the_rest_of_the_archive_pays_for_the_copy_of_a_table_with_few_updates(bench, monkeypatch, event_bytes):
    monkeypatch.setattr(full_copy_schedule, "LARGE_TABLE_PAUSE_MS", 20_000)
    kafka = bench.kafka
    kafka.create_topic("events")
    kafka.produce("events", 0, "e" * event_bytes)
    kafka.set_config("orders", COMPACTED)
    kafka.produce("orders", 0, ("large", "1" * 10_000))
    bench.assign("orders", "events")
    bench.start()
    await bench.await_point()
    kafka.produce("orders", 0, ("small", "1"))
    await bench.until(lambda: list_bases(bench))

    assert {chunk.place for chunk in list_bases(bench)} == {bench.place()}
    if event_bytes:
        assert len(bench.archive.commits) < 8
    else:
        assert sum(len(bench.bucket.read(name)) for name in bench.bucket.objects) > 3 * 10_000


@story
async def test_a_new_writer_finishes_the_copy_and_points_dont_wait_for_it(bench, monkeypatch):
    bench.kafka.set_config("orders", {"cleanup.policy": "compact"})
    for number in range(100):
        bench.kafka.produce("orders", 0, (f"{number}", "1"))
    bench.start()
    await bench.await_point()
    monkeypatch.setattr(fetch_and_commit_loop, "_FETCH_BYTES", 100)
    monkeypatch.setattr(fetch_and_commit_loop, "CHUNK_BYTES", 100)
    bench.kafka.latency = lambda: 0.1
    await update_until(bench, lambda: list_bases(bench))
    await bench.kill()
    assert has_open_base((await bench.archive.refresh()).head.positions[bench.place()])
    end = bench.archive.head.positions[bench.place()].base_end
    bench.start()
    await update_until(bench, lambda: list_bases(bench)[-1].end == end)

    copying = [commit for commit in bench.archive.commits if commit.point and commit.point.topics[0].ends[0] > end]
    assert any(has_open_base(commit.positions[bench.place()]) for commit in copying)
    assert [chunk.first for chunk in list_bases(bench)].count(0) == 1
    for commit in copying:
        assert len(await read_table(bench, commit)) == 101


@story
async def test_a_slow_copy_stops_before_it_can_miss_the_tombstone_of_a_value_that_it_has(bench, monkeypatch):
    kafka = bench.kafka
    kafka.set_config("orders", COMPACTED)
    kafka.produce("orders", 0, ("gone", "1"))
    for number in range(60):
        kafka.produce("orders", 0, (f"{number}", "1"))
    bench.start()
    await bench.await_point()
    monkeypatch.setattr(full_copy_schedule, "HISTORY_FOR_A_BYTE", 0)  # the cleaner hasn't seen the tombstone yet
    monkeypatch.setattr(fetch_and_commit_loop, "_FETCH_BYTES", 100)
    monkeypatch.setattr(fetch_and_commit_loop, "CHUNK_BYTES", 100)
    kafka.produce("orders", 0, ("gone", None))
    kafka.produce("orders", 0, ("last", "1"))
    await bench.await_point()
    fetch = fetch_and_commit_loop.fetch_partitions

    async def fetch_slowly(*arguments):
        await asyncio.sleep(1)
        return await fetch(*arguments)

    monkeypatch.setattr(fetch_and_commit_loop, "fetch_partitions", fetch_slowly)
    await bench.until(lambda: list_bases(bench))
    monkeypatch.setattr(full_copy_schedule, "MANY_CHUNKS", 1000)

    def clean_until_copy_ends():
        kafka.clean()
        return not has_open_base(bench.archive.head.positions[bench.place()])

    await bench.until(clean_until_copy_ends)
    await bench.await_point()

    assert list_bases(bench)[0].first == 0
    newest = next(commit for commit in reversed(bench.archive.commits) if commit.point)
    assert b"gone" not in await read_table(bench, newest)
    assert len(await read_table(bench, newest)) == 61


@story
async def test_an_erased_key_isnt_copied_again(bench):
    bench.kafka.set_config("orders", COMPACTED)
    bench.kafka.produce("orders", 0, ("ann", "1"))
    await (chain := AmendmentChain(bench.bucket.open(), ARCHIVE_ID, INDEX_KEYS)).refresh()
    await chain.append(erase_key("an-erasure", b"ann", {bench.place(): 1}))
    bench.start()
    await update_until(bench, lambda: list_bases(bench))
    assert {record[1] for record in await bench.archive.read(bench.place(), newest_copy=True)} == {b"busy"}


@story
async def test_topics_without_compaction_and_topics_that_have_left_have_no_counts(bench):
    bench.kafka.create_topic("events")
    bench.kafka.produce("events", 0, "one")
    bench.kafka.set_config("orders", COMPACTED)
    bench.assign("orders", "events")
    bench.start()
    await update_until(bench, lambda: bench.archive.head.histories)
    assert set(bench.archive.head.histories) == {bench.find_id("orders")}
    bench.assign("events")
    await bench.until(lambda: not bench.archive.head.histories)
