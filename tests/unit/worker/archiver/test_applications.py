"""Restore points of Kafka Streams and Kafka Connect: purged repartition records, and the order of reading."""

import asyncio
import json
import time
import zlib
from itertools import pairwise

import pytest

from sluice.archive.format.summaries import CommitSummary, summarize_commit
from sluice.plan.archive.commits import Gap, GapCause
from sluice.plan.archive.purged_records import MOST_DROPPED_POINTS, warn_of_purged_records
from sluice.worker.archiver.assignment import WriterTopics
from tests.unit.worker.archiver.repartitioning import REPARTITION, process_and_purge
from tests.unit.worker.archiver.writer_bench import story


async def start_application(bench, topic=REPARTITION):
    bench.kafka.create_topic(topic, 1, {"retention.ms": "-1"})
    bench.kafka.commit("shop", {(topic, 0): 0})
    bench.assign("orders", topic)
    bench.start()
    await bench.await_point()


async def list_lacking_points(bench):
    """The points whose group has yet to read a record that the archive doesn't have."""
    place = bench.place(REPARTITION)
    archived = {record[0] for record in await bench.archive.read(place)}
    return [
        point
        for point in bench.archive.points
        if not archived.issuperset(range(point.groups["shop"][place], point.topics[-1].ends[0]))
    ]


@story
async def test_steady_purges_leave_no_gap_no_stuck_partition_and_one_run(bench):
    await start_application(bench)
    for _ in range(60):
        process_and_purge(bench.kafka)
        await asyncio.sleep(3.3)
    await bench.await_point()
    total = CommitSummary()
    for commit in bench.archive.commits:
        total.add(summarize_commit(commit))
    summary = total.partitions[bench.place(REPARTITION)]
    assert [(run.first, run.end) for run in summary.runs] == [(0, 180)]
    assert summary.gaps == ()
    assert not any(commit.stuck for commit in bench.archive.commits)
    assert len(bench.archive.points) >= 20
    assert await list_lacking_points(bench) == []


@story
async def test_purges_during_the_writers_absence_are_no_gap(bench):
    await start_application(bench)
    await bench.kill()
    for _ in range(5):
        process_and_purge(bench.kafka)
    bench.start()
    await bench.await_point()
    assert bench.archive.gaps == []
    await bench.check(REPARTITION)


def overtake_points(kafka, times):
    """Let the application process and purge the records of the next points just before the writer fetches them."""
    state = {"left": times, "is_surveyed": False}

    def overtake(call):
        if call.api == "DescribeAcls" and state["left"]:
            kafka.produce(REPARTITION, 0, "in the point")
            state["is_surveyed"] = True
        elif call.api == "DescribeLogDirs" and state["is_surveyed"]:
            process_and_purge(kafka)
            state["is_surveyed"] = False
            state["left"] -= 1

    kafka.before_request = overtake
    return state


@story
async def test_a_point_whose_group_still_needs_purged_records_is_dropped_for_the_next(bench):
    await start_application(bench)
    before = len(bench.archive.points)
    state = overtake_points(bench.kafka, 2)
    point = await bench.await_point()
    assert state["left"] == 0
    assert len(bench.archive.points) == before + 1
    assert point.groups["shop"] == {bench.place(REPARTITION): 7}
    assert bench.archive.gaps == []
    assert await list_lacking_points(bench) == []


@story
async def test_purges_in_step_with_the_points_cause_no_gap_and_no_long_wait(bench):
    kafka = bench.kafka
    await start_application(bench)
    purges = [0.0]

    def purge_every_five_seconds(call):
        if call.api == "DescribeAcls":
            kafka.produce(REPARTITION, 0, "in the point")
        elif call.api == "DescribeLogDirs" and time.time() - purges[-1] >= 5:
            process_and_purge(kafka)
            purges.append(time.time())

    kafka.before_request = purge_every_five_seconds
    await bench.until(lambda: len(purges) > 2 * MOST_DROPPED_POINTS)
    times = [point.time_ms for point in bench.archive.points]
    assert len(times) >= 2 * MOST_DROPPED_POINTS
    assert max(later - earlier for earlier, later in pairwise(times)) <= 13_000
    assert bench.archive.gaps == []
    assert await list_lacking_points(bench) == []


@story
async def test_an_application_that_overtakes_every_point_stops_none_for_long_and_the_loss_is_a_gap(bench):
    await start_application(bench)
    state = overtake_points(bench.kafka, 100)
    point = await bench.await_point()
    assert 100 - state["left"] == MOST_DROPPED_POINTS + 1
    assert await list_lacking_points(bench) == [point]
    (gap,) = bench.archive.gaps
    assert gap.first < point.topics[-1].ends[0] <= gap.end
    assert (await bench.await_point()).time_ms - point.time_ms <= 11_000


@story
async def test_deleted_records_that_were_not_processed_are_a_gap_also_behind_purged_ones(bench):
    await start_application(bench)
    process_and_purge(bench.kafka)
    bench.kafka.produce(REPARTITION, 0, "lost", "kept")
    bench.kafka.delete_records(REPARTITION, 0, 4)
    await bench.await_point()
    process_and_purge(bench.kafka)
    await bench.await_point()
    assert bench.archive.gaps == [Gap(bench.place(REPARTITION), 2, 4, GapCause.EXPIRED)]


@pytest.mark.parametrize(("topic", "group"), [("shop-clicks", "shop"), (REPARTITION, "audit")])
@story
async def test_only_the_own_group_of_a_repartition_topic_excuses_a_deletion(bench, topic, group):
    await start_application(bench, topic)
    process_and_purge(bench.kafka, topic, group)
    await bench.await_point()
    assert bench.archive.gaps == [Gap(bench.place(topic), 0, 2, GapCause.EXPIRED)]


@story
async def test_a_purge_that_arrives_before_its_transactions_marker_is_no_gap(bench):
    kafka = bench.kafka
    await start_application(bench)
    kafka.produce(REPARTITION, 0, "processed", "processed")
    transaction = kafka.begin("shop-1", timeout_ms=900_000)
    kafka.commit("shop", {(REPARTITION, 0): 2}, transaction=transaction)
    kafka.delete_records(REPARTITION, 0, 2)
    await bench.until(lambda: "were processed" in bench.archive.head.stuck.get(bench.place(REPARTITION), ""))
    kafka.commit(transaction)
    await bench.await_point()
    assert bench.archive.gaps == []
    assert bench.archive.head.stuck == {}


@story
async def test_connects_offsets_are_never_newer_than_the_data_and_changelogs_never_older_than_the_groups(bench):
    kafka = bench.kafka
    names = ("connect-offsets", "rows", "shop-counts-changelog")
    for name in names:
        kafka.create_topic(name, 1)

    def work(_):
        for name in names:
            (record,) = kafka.produce(name, 0, "next")
        kafka.commit("shop", {("rows", 0): record.offset + 1})

    bench.assign(*names, connect_offsets=[bench.find_id("connect-offsets")])
    kafka.before_request = work
    bench.start()
    await bench.until(lambda: len(bench.archive.points) > 2)
    for point in bench.archive.points:
        offsets, rows, changelog = (topic.ends[0] for topic in point.topics)
        done = point.groups["shop"][bench.place("rows")]
        assert offsets < done < changelog < rows
        assert changelog - done <= len(kafka.brokers), "no other request comes between the offsets and the ends"
        assert point.connect_offsets == {bench.find_id("connect-offsets")}


@story
async def test_no_point_lacks_a_partition_that_was_added_before_its_groups_were_read(bench):
    kafka = bench.kafka

    def add_partition(call):
        if call.api == "DescribeAcls":
            kafka.before_request = lambda _: None
            kafka.add_partitions("orders", 3)
            kafka.produce("orders", 2, "output")
            kafka.commit("processor", {("orders", 0): 0})

    kafka.before_request = add_partition
    bench.start()
    await bench.await_point()
    assert [point.topics[0].ends for point in bench.archive.points] == [[0, 0, 1]]


def test_a_file_of_topics_from_an_earlier_release_lists_no_connect_offsets():
    document = json.loads(zlib.decompress(WriterTopics(names={"id": "orders"}).to_bytes()))
    del document["connect_offsets"]
    assert WriterTopics.from_bytes(zlib.compress(json.dumps(document).encode())) == WriterTopics(names={"id": "orders"})


def test_only_readers_of_a_repartition_topic_are_warned_of_purged_records():
    assert len(warn_of_purged_records(REPARTITION)) == 1
    assert warn_of_purged_records("shop-counts-changelog") == warn_of_purged_records("orders") == []
