"""Restore points within ``keep`` stay whole, as far as the dates allow by which records have to be gone."""

from datetime import datetime, timedelta

import pytest

from harness.simulated_engine.archive_aging import (
    ARCHIVE,
    DAY_MS,
    LOCKED,
    VAULT,
    assert_sound,
    can_open,
    commit,
    go_on,
    open_archive,
    pass_days,
    read_values,
    start_archive,
)
from harness.simulated_engine.world import CLUSTER
from harness.simulation.archive_builder import read_archived
from sluice.archive.catalog.points import assess_topic
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.repository import ArchiveRepository
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import PartitionId
from tests.unit.engine.replay.replays import find_topic_id


def write_daily(world, topic_id, days_in_kafka):
    """A function that writes a day's record, and has Kafka delete those that are due."""

    def write():
        world.writer.now_ms = world.bucket().clock()
        world.writer.append(topic_id, 0, [b"value"])
        world.writer.starts[topic_id, 0] = max(0, world.writer.positions[topic_id, 0].offset - days_in_kafka)

    return write


async def list_incomplete_points(world):
    catalog = (await open_archive(world)).catalog
    return [
        one.point.time_ms
        async for one in catalog.commits(catalog.amendments.expiry.first_commit, catalog.head.number)
        for topic in one.point.topics
        if (await assess_topic(catalog, one.number, topic)).missing
    ]


def read_since(world, name):
    return datetime.fromisoformat(world.status(ARCHIVE)["olderPoints"][name]).timestamp() * 1000


async def assert_all_whole(world):
    assert await list_incomplete_points(world) == []
    assert read_since(world, "wholeSince") == read_since(world, "oldest")
    assert world.condition(ARCHIVE, "ExpiredOnTime") == ("True", "Kept"), world.message(ARCHIVE, "ExpiredOnTime")


@pytest.mark.parametrize("spec", [{}, LOCKED])
async def test_a_record_stays_until_the_last_point_that_has_it_expires_and_no_longer(spec):
    world = await start_archive(keep_days=5, **spec)
    write = write_daily(world, orders := world.writer.add_topic("orders"), days_in_kafka=3)
    write()
    (chunk,) = (await commit(world)).chunks
    for day in range(1, 13):
        await pass_days(world, 1, write)
        await assert_all_whole(world)
        assert await can_open(world, chunk) or day > 6
    assert not await can_open(world, chunk)
    assert len(await read_values(world, orders)) <= 5 + 3 + 1
    assert "restore points that haven't expired yet need them" in world.message(ARCHIVE, "ExpiredOnTime")
    await assert_sound(world)


@pytest.mark.parametrize("event", ["deleted", "another timeline", "unclean election", "deleted records"])
async def test_points_stay_whole_though_no_later_base_has_their_records(event):
    world = await start_archive(keep_days=4)
    orders = world.writer.add_topic("orders")
    world.writer.append(orders, 0, [b"old"])
    await pass_days(world, 3)
    if event == "unclean election":
        world.writer.truncate(orders, 0, 0)
        world.writer.append(orders, 0, [b"new"])
    elif event == "deleted records":
        world.writer.starts[orders, 0] = 1
    else:
        world.writer.delete_topic(orders)
        world.writer.add_topic("orders")
    if event == "another timeline":
        await world.writer.catalog.amend(NewTimeline(2, "lost"))
        await world.writer.catalog.amend(NewTimeline(3, world.kafka.cluster_id))
    for _ in range(6):
        if event == "unclean election":
            await commit(world)
            world.writer.copy_base(orders, 0, 0, 1)
        await pass_days(world, 1)
        await assert_all_whole(world)
    assert (await open_archive(world)).catalog.amendments.expiry.kept == {}


async def test_nothing_stays_for_points_that_a_later_base_fills():
    world = await start_archive(keep_days=4)
    ledger = world.writer.add_topic("ledger")
    customers = world.writer.add_topic("customers", config={"cleanup.policy": "compact"})
    for topic_id in (ledger, customers):
        world.writer.append(topic_id, 0, [b"old"])
    await pass_days(world, 3)
    for topic_id in (ledger, customers):
        world.writer.copy_base(topic_id, 0, 0, 1)
    base = await commit(world)
    await pass_days(world, 2)
    await assert_all_whole(world)
    assert (await open_archive(world)).catalog.amendments.expiry.kept == {}
    assert read_since(world, "oldest") < read_since(world, "exactSince") == base.time_ms


async def test_a_topic_that_waits_for_its_first_point_keeps_its_first_copy():
    world = await start_archive(keep_days=2)
    without = (await commit(world)).point
    orders = world.writer.add_topic("orders")
    world.writer.append(orders, 0, [b"old"])
    await commit(world, point=without)
    for _ in range(3):
        world.now += timedelta(days=1)
        await commit(world, point=without)
        await world.settle(ARCHIVE)
    await go_on(world, minutes=1)
    assert await read_values(world, orders) == [b"old"]


@pytest.mark.parametrize(("segment_days", "is_whole"), [(7, True), (1, False)])
async def test_a_base_goes_if_its_oldest_record_would_outlive_the_date_of_the_retention_report(segment_days, is_whole):
    world = await start_archive(keep_days=8)
    config = {"retention.ms": str(12 * DAY_MS), "segment.ms": str(segment_days * DAY_MS)}
    world.kafka.create_topic("orders")
    world.kafka.set_config("orders", {**config, "message.timestamp.type": "LogAppendTime"})
    orders = world.writer.add_topic("orders", topic_id=find_topic_id(world, "orders"), config=config)
    write, mark, incomplete = write_daily(world, orders, days_in_kafka=12), 0, []
    for day in range(25):
        if day % 4 == 0:
            if (start := world.writer.starts[orders, 0]) < mark:
                world.writer.copy_base(orders, 0, start, mark)
            mark = world.writer.positions[orders, 0].offset
        write()
        await go_on(world, days=1)
        extent = (await (await open_archive(world)).catalog.extents(orders))[0]
        assert extent.min_ms >= world.bucket().clock() - (12 + segment_days + 8 + 1) * DAY_MS
        incomplete += (lacking := await list_incomplete_points(world))
        assert all(time_ms < read_since(world, "wholeSince") for time_ms in lacking)
    assert (not incomplete) == is_whole


@pytest.mark.parametrize(("spec", "others_stay"), [({}, True), (LOCKED | VAULT, True), (LOCKED, False)])
async def test_nothing_stays_for_points_beyond_an_at_most(spec, others_stay):
    world = await start_archive(keep_days=3, **spec)
    world.merge(CLUSTER, {"spec": {"retention": {"classes": [{"name": "personal", "keep": "7d", "atMost": "22d"}]}}})
    world.put("Topic", "visits", {"retention": {"class": "personal"}})
    visits, orders = world.writer.add_topic("visits"), world.writer.add_topic("orders")
    now_ms = world.bucket().clock()
    world.writer.append(visits, 0, [(None, b"old", now_ms - 15 * DAY_MS), (None, b"young", now_ms)])
    world.writer.starts[PartitionId(visits, 0)] = 1
    world.writer.append(orders, 0, [b"old"])
    await pass_days(world, 2)
    for topic_id in (visits, orders):
        world.writer.delete_topic(topic_id)
    await pass_days(world, 2)
    assert await read_values(world, visits) == []
    assert await read_values(world, orders) == ([b"old"] if others_stay else [])
    assert read_since(world, "wholeSince") > max(await list_incomplete_points(world))


async def test_nothing_stays_for_points_beyond_the_at_most_of_a_topic_that_is_gone_with_its_topic_object():
    world = await start_archive(keep_days=3)
    config = {"cleanup.policy": "delete", "retention.ms": str(7 * DAY_MS), "segment.ms": str(DAY_MS)}
    visits = world.writer.add_topic("visits", config=config | {"message.timestamp.after.max.ms": "3600000"})
    world.writer.append(visits, 0, [(None, b"old", world.bucket().clock() - 7 * DAY_MS), b"young"])
    await commit(world)
    await pass_days(world, 1)
    world.writer.copy_base(visits, 0, 0, 2)
    world.writer.starts[visits, 0] = 1
    await pass_days(world, 5)
    world.writer.delete_topic(visits)
    await pass_days(world, 1)
    assert await read_values(world, visits) == []
    assert read_since(world, "wholeSince") > max(await list_incomplete_points(world))


async def test_with_a_confirmation_the_newest_point_is_whole_though_all_that_had_no_lock_was_deleted():
    world = await start_archive(keep_days=3, **LOCKED)
    await pass_days(world, 8, write_daily(world, world.writer.add_topic("orders"), days_in_kafka=2))
    bucket = world.bucket()
    unlocked = [name for name, (first, *_) in bucket.objects.items() if first.locked_until <= bucket.clock()]
    for name in unlocked:
        bucket.lose(name)
    last = max(name for name in unlocked if name.startswith("commits/"))
    with pytest.raises(DamagedArchiveError, match=f"add {last} to"):
        await (await open_archive(world)).catalog.topics()
    repository = await ArchiveRepository.open(bucket.open(), world.root_key, bucket.clock, damaged=[last])
    newest = await repository.catalog.find_point()
    (topic,) = newest.point.topics
    assert not (await assess_topic(repository.catalog, newest.number, topic)).missing
    assert len(await read_archived(repository, topic.topic_id, 0)) >= topic.ends[0] - topic.starts[0] > 0


async def test_a_confirmation_for_a_lost_commit_gives_up_nothing_once_the_commit_is_back():
    world = await start_archive()
    orders = world.writer.add_topic("orders")
    world.writer.append(orders, 0, [b"old"])
    name = f"commits/{(await commit(world)).number:020}"
    await commit(world)
    repository = await ArchiveRepository.open(world.bucket().open(), world.root_key, damaged=[name])
    assert (len(await read_archived(repository, orders, 0)), repository.describe_losses()) == (1, [])


async def test_daily_full_copies_expire_on_time_and_leave_only_the_oldest_points_inexact():
    world = await start_archive(keep_days=5)
    table = world.writer.add_topic("table", config={"cleanup.policy": "compact"})
    world.writer.append(table, 0, [(b"stays", b"1")])

    def update_and_copy():
        world.writer.now_ms = world.bucket().clock()
        end = world.writer.positions[table, 0].offset
        world.writer.copy_base(table, 0, 0, end, without=range(1, end - 1))
        world.writer.append(table, 0, [(b"busy", b"%d" % end)])

    for _ in range(9):
        await pass_days(world, 1, update_and_copy)
        await assert_all_whole(world)
        assert read_since(world, "exactSince") - read_since(world, "oldest") <= DAY_MS
    expiry = (await open_archive(world)).catalog.amendments.expiry
    assert expiry.first_commit > 1
    assert expiry.kept == {}
    await assert_sound(world)
