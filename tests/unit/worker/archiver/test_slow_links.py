"""The archive writer behind a slow network, and the number of its commits."""

import asyncio
import time
from itertools import pairwise

import pytest

from harness.simulation.slow_link import SlowLink
from sluice.worker.archiver import tail_copy
from tests.unit.worker.archiver.open_transactions import begin
from tests.unit.worker.archiver.writer_bench import story

MIB = 1024 * 1024
BATCH_BYTES = 128 * 1024


def add_backlog(bench, size):
    for number in range(size // BATCH_BYTES):
        bench.kafka.produce("orders", number % 2, bytes(BATCH_BYTES))


def count_bytes(commits):
    return sum(chunk.size for commit in commits for chunk in commit.chunks)


def find_longest_pause(commits):
    return max(after.time_ms - before.time_ms for before, after in pairwise(commits)) / 1000


def list_pack_sizes(commits):
    packs = {chunk.pack: None for commit in commits for chunk in commit.chunks}
    return [pack.size for pack in packs]


@pytest.mark.parametrize("rate", [50_000, 250_000])
@story
async def test_a_backlog_fills_a_slow_link_and_commits_continue(bench, rate):
    bench.kafka.rolls_every_batch = False
    add_backlog(bench, 200 * rate)
    bench.bucket.link = SlowLink(rate)
    began = time.monotonic()
    bench.start()

    await bench.await_point()

    assert count_bytes(bench.archive.commits) / (time.monotonic() - began) > 0.7 * rate
    with_records = [commit for commit in bench.archive.commits if commit.chunks]
    assert find_longest_pause(with_records) < 20
    assert find_longest_pause(bench.archive.commits) < 75
    await bench.check()


@story
async def test_packs_grow_on_a_fast_link_and_shrink_after_a_timeout(bench):
    bench.kafka.rolls_every_batch = False
    add_backlog(bench, 20 * MIB)
    link = bench.bucket.link = SlowLink(100 * MIB)
    bench.start()
    await bench.await_point()
    assert max(list_pack_sizes(bench.archive.commits)) >= 4 * MIB
    before = len(bench.archive.commits)

    link.rate = 200_000
    add_backlog(bench, 12 * MIB)
    await bench.await_point()

    assert link.timeouts == 1
    assert max(list_pack_sizes(bench.archive.commits[before:])) < 2 * MIB
    assert count_bytes(bench.archive.commits) // MIB == 32


@story
async def test_a_slow_link_delays_a_tail_but_does_not_prevent_it(bench, monkeypatch):
    monkeypatch.setattr(tail_copy, "_ROUND_BYTES", 150_000)
    monkeypatch.setattr(tail_copy, "CHUNK_BYTES", 150_000)
    bench.bucket.link = SlowLink(10_000)
    bench.start()
    await bench.await_point()
    begin(bench.kafka, "long")
    for _ in range(4):
        bench.kafka.produce("orders", 0, bytes(100_000))
    taken = len(bench.archive.points)
    now_ms = time.time() * 1000

    await bench.until(lambda: len(bench.archive.points) > taken)

    point = bench.archive.points[taken]
    assert point.time_ms - now_ms <= 10_000, "the first point was dropped"
    assert len(await bench.archive.read_tail(point, bench.place())) == 4


@story
async def test_restore_points_continue_while_a_large_tail_is_copied_and_later_include_it(bench):
    bench.kafka.rolls_every_batch = False
    bench.bucket.link = SlowLink(50_000)
    bench.start()
    await bench.await_point()
    taken = len(bench.archive.points)
    begin(bench.kafka, "long")
    for _ in range(60):
        bench.kafka.produce("orders", 0, bytes(BATCH_BYTES))

    await bench.until(lambda: any(point.tail for point in bench.archive.points[taken:]))

    with_points = [commit for commit in bench.archive.commits if commit.point]
    assert find_longest_pause(with_points) < 120
    assert len(await bench.archive.read_tail(bench.archive.points[-1], bench.place())) == 60


@pytest.mark.parametrize("traffic", ["none", "steady", "transactions"])
@story
async def test_each_interval_has_one_commit_with_a_fresh_point(bench, traffic):
    kafka = bench.kafka
    kafka.latency = lambda: 0.01
    bench.start()
    await bench.await_point()
    before = len(bench.archive.commits)
    transaction = None

    for second in range(100):
        if traffic != "none":
            kafka.produce("orders", 0, "steady")
        if traffic == "transactions" and second % 7 == 0:
            if transaction is not None:
                kafka.commit(transaction)
            transaction = begin(kafka, f"{second}")
        await asyncio.sleep(1)

    commits = (await bench.archive.refresh()).commits[before:]
    assert len(commits) in (9, 10)
    longest_ms = 6500 if traffic == "transactions" else 500
    assert all(commit.point and commit.time_ms - commit.point.time_ms < longest_ms for commit in commits)


@story
async def test_records_are_committed_at_the_usual_interval_while_no_point_can_be_completed(bench):
    bench.start()
    await bench.await_point()
    before = len(bench.archive.commits)
    bench.assign("orders", keyless=[bench.find_id("orders")])
    bench.kafka.produce("orders", 0, "waits")

    await bench.expect_no_point(bench.place())

    assert find_longest_pause(bench.archive.commits[before - 1 :]) <= 16.1
    assert find_longest_pause(bench.archive.commits[before:]) <= 10.1
