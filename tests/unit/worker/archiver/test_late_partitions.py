"""Restore points beside long transactions and newly selected topics."""

import asyncio
import time

import pytest

from sluice.plan.archive.commits import PartitionId, RestorePoint, TopicAtPoint
from sluice.worker.archiver.open_transaction_restore_points import PointHistory
from tests.support.archive_writer import begin_timeline
from tests.unit.worker.archiver.writer_bench import story


def find_ends(point):
    return {topic.name: topic.ends for topic in point.topics}


def begin_output(bench, name):
    transaction = bench.kafka.begin(name, timeout_ms=900_000)
    bench.kafka.produce("sink", 0, "open", transaction=transaction)
    return transaction


@pytest.mark.parametrize("restarts", [False, True])
@story
async def test_an_always_open_transaction_delays_only_its_partition_and_no_group_skips_output(bench, restarts):
    kafka, outputs = bench.kafka, {}
    kafka.create_topic("sink", 1)
    bench.assign("orders", "sink")
    bench.start()
    await bench.await_point()
    transaction = begin_output(bench, "first")
    for second in range(0, 900, 10):
        (record,), (output,) = kafka.produce("orders", 0, "input"), kafka.produce("sink", 0, "behind the transaction")
        outputs[record.offset] = output.offset
        kafka.commit("processor", {("orders", 0): record.offset + 1})
        if second % 300 == 290:
            previous, transaction = transaction, begin_output(bench, f"{second}")
            kafka.commit(previous)
        if restarts and second == 450:
            await bench.kill()
            bench.start()
        await asyncio.sleep(10)
        point = (await bench.archive.refresh()).points[-1]
        assert time.time() - point.time_ms / 1000 <= 21
        assert time.time() - point.complete_ms / 1000 <= 330
    for point in bench.archive.points[2:]:
        done = point.groups["processor"][bench.place()]
        assert all(outputs[offset] < find_ends(point)["sink"][0] for offset in range(done))
        assert point.held_back.keys() <= {bench.place("sink")}
    assert (done >= 58, sum(bool(point.held_back) for point in bench.archive.points) > 80) == (True, True)
    kafka.commit(transaction)
    point = await bench.await_point()
    assert (point.held_back, point.groups["processor"][bench.place()]) == ({}, 90)
    await bench.check("sink")


@story
async def test_a_short_transaction_is_waited_for(bench):
    bench.kafka.create_topic("sink", 1)
    bench.assign("sink")
    bench.start()
    await bench.await_point()
    for number in range(30):
        transaction = begin_output(bench, f"{number}")
        await asyncio.sleep(2)
        bench.kafka.commit(transaction)
    points = (await bench.archive.refresh()).points
    assert (len(points) > 5, any(point.held_back for point in points)) == (True, False)


@story
async def test_a_group_that_is_younger_than_the_transaction_begins_at_the_start_and_a_rewound_one_stays_so(bench):
    kafka = bench.kafka
    kafka.create_topic("sink", 1)
    kafka.produce("orders", 0, *"abcde")
    kafka.delete_records("orders", 0, 1)
    kafka.commit("rewound", {("orders", 0): 4})
    bench.assign("orders", "sink")
    bench.start()
    await bench.await_point()
    begin_output(bench, "long")
    kafka.commit("rewound", {("orders", 0): 2})
    kafka.commit("new", {("orders", 0): 5})
    assert (await bench.await_point()).groups == {"new": {bench.place(): 1}, "rewound": {bench.place(): 2}}


@story
async def test_the_first_point_waits_for_one_transaction_and_not_for_the_next(bench):
    bench.kafka.create_topic("sink", 1)
    first = begin_output(bench, "first")
    bench.assign("orders", "sink")
    bench.start()
    await bench.expect_no_point(bench.place("sink"))
    begin_output(bench, "second")
    bench.kafka.commit(first)
    assert find_ends(await bench.await_point())["sink"] == [1]


async def select_large_topic(bench, monkeypatch, config=None):
    """A topic that takes minutes to copy is selected after the first point."""
    bench.kafka.create_topic("large", 1, config)
    for number in range(150):
        bench.kafka.produce("large", 0, ("filler", "1"))
        bench.kafka.produce("large", 0, (f"{number}", "1"))
    bench.kafka.clean()
    bench.kafka.commit("reader", {("large", 0): 7})
    monkeypatch.setattr("sluice.worker.archiver.fetch_and_commit_loop._FETCH_BYTES", 100)
    monkeypatch.setattr("sluice.worker.archiver.fetch_and_commit_loop.CHUNK_BYTES", 100)
    bench.kafka.latency = lambda: 0.3
    bench.start()
    await bench.await_point()
    bench.assign("orders", "large")


@pytest.mark.parametrize("config", [None, {"cleanup.policy": "compact"}])
@story
async def test_a_large_new_topic_joins_the_points_when_it_is_copied_and_stops_no_other(bench, monkeypatch, config):
    await select_large_topic(bench, monkeypatch, config)
    for number in range(3):
        bench.kafka.produce("orders", 0, "goes on")
        bench.kafka.produce("large", 0, ("filler", "2"))
        point = await bench.await_point()
        assert (find_ends(point), point.other_names, point.groups) == ({"orders": [number + 1, 0]}, ("large",), {})
        await bench.kill()
        bench.start()
    await bench.until(lambda: "large" in find_ends(bench.archive.points[-1]))
    point = bench.archive.points[-1]
    assert (find_ends(point)["large"], point.others, point.groups) == ([303], 0, {"reader": {bench.place("large"): 7}})


@story
async def test_the_first_point_of_a_timeline_has_all_topics(bench, monkeypatch):
    await select_large_topic(bench, monkeypatch)
    await bench.kill()
    await begin_timeline(bench.bucket.open(), 2, bench.kafka.cluster_id)
    bench.start(timeline=2)
    assert find_ends(await bench.await_point())["large"] == [300]


def test_a_transaction_that_hangs_for_days_keeps_few_surveys_and_the_offsets_from_before():
    history, place = PointHistory(), PartitionId("id", 0)
    for number in range(2000):
        groups = {"group": {place: number}}
        taken = RestorePoint(
            time_ms=number * 100_000,
            topics=[TopicAtPoint(topic_id="id", name="sink", replicas=3, config={}, starts=[0], ends=[number])],
            groups=groups,
        )
        point = history.complete(taken, groups, {place: 5} if number > 5 else {}, ())
    assert (point.groups, point.held_back, point.topics[0].ends) == ({"group": {place: 5}}, {place: 500_000}, [5])
    assert len(history._surveys) == 12


@pytest.mark.parametrize("is_first_point", [False, True])
def test_a_topic_whose_transactions_overlap_and_take_an_hour_joins_the_points(is_first_point):
    history, place = PointHistory(), PartitionId("id", 0)
    history.resume(None if is_first_point else RestorePoint(time_ms=0, topics=[], groups={}))
    for minute in range(60, 125):  # a record each minute, and a transaction begins each half hour
        groups = {"group": {place: minute}}
        taken = RestorePoint(
            time_ms=minute * 60_000,
            topics=[TopicAtPoint(topic_id="id", name="sink", replicas=3, config={}, starts=[0], ends=[minute])],
            groups=groups,
        )
        point = history.complete(taken, groups, {place: minute // 30 * 30 - 30}, ())
    assert find_ends(point) == {"sink": [90]}
    assert 60 <= point.groups["group"][place] <= 90


def test_offsets_that_go_back_get_the_metadata_of_that_survey_and_never_a_later_one():
    history = PointHistory()
    moving, idle, rewound, new = (PartitionId("id", number) for number in range(4))
    surveys = {"earlier": {moving: 1, idle: 2, rewound: 3}, "later": {moving: 4, idle: 2, rewound: 0, new: 5}}
    for number, (text, offsets) in enumerate(surveys.items()):
        groups = {"group": offsets}
        metadata = {"group": dict.fromkeys(offsets, text)}
        topic = TopicAtPoint(topic_id="id", name="sink", replicas=3, config={}, starts=[0] * 4, ends=[5 + number] * 4)
        taken = RestorePoint(time_ms=number, topics=[topic], groups=groups, streams_metadata=metadata)
        point = history.complete(taken, groups, {moving: 5} if number else {}, (), metadata)
    assert point.groups == {"group": {moving: 1, idle: 2, rewound: 0, new: 0}}
    assert point.streams_metadata == {"group": {moving: "earlier", idle: "earlier"}}
