"""Restores of a point from shortly after a topic was created again, or lost records."""

import re

import pytest

from harness.simulation.archive_builder import ArchiveBuilder
from sluice.archive.format.chain import commit_name
from sluice.engine.restore.earlier_records import find_earlier_records
from sluice.plan.archive.commits import RestorePoint
from sluice.plan.restore.earlier_records import MORE_LOSSES
from sluice.plan.restore.frozen_plan import NumberedPoint, RestoredTopic
from sluice.plan.times import format_ms
from tests.unit.engine.restore.restores import (
    RESTORE,
    advance,
    archive_kafka,
    lose_everything,
    read_records,
    story,
)
from tests.unit.engine.restore.small_restores import DAY_MS

ADVICE = re.compile(r'spec\.restoreFrom\.time: "([^"]+)"')


def read_times(warnings):
    return ADVICE.findall("\n".join(warnings))


def cause(kafka, accident):
    kafka.groups.clear()
    if accident == "created again":
        kafka.delete_topic("orders")
        kafka.create_topic("orders", 3)
    elif accident == "lost end":
        kafka.find_partition("orders", 0).elect_unclean(10)
    else:
        for log in kafka.topics["orders"].partitions:
            log.start = 0
            log.elect_unclean(0)


@story
@pytest.mark.parametrize("accident", ["created again", "lost end", "lost everything"])
async def test_the_plan_and_the_result_name_a_time_that_restores_the_records(world, accident):
    before = await archive_kafka(world)
    records = read_records(world.kafka)
    cause(world.kafka, accident)
    await archive_kafka(world)
    newest = await archive_kafka(world)

    await lose_everything(world, replayPolicy={"approvals": 1})
    planned = await advance(world, 2)
    assert (planned["phase"], read_times(planned["warnings"])) == ("AwaitingApproval", [before]), planned
    assert "orders" not in world.kafka.topics

    await lose_everything(world)
    result = await advance(world)
    assert (result["phase"], read_times(result["warnings"])) == ("Completed", [before])
    assert read_records(world.kafka) != records

    await lose_everything(world, RESTORE | {"time": before, "allowOlderThan": newest})
    result = await advance(world)
    assert (result["phase"], read_times(result["warnings"])) == ("Completed", [])
    assert read_records(world.kafka) == records


@story
async def test_retention_causes_no_warning_even_if_it_deletes_records_before_they_are_archived(world):
    await archive_kafka(world)
    world.kafka.produce("orders", 1, b"never archived")
    for number, log in enumerate(world.kafka.topics["orders"].partitions):
        world.kafka.delete_records("orders", number, log.end)
    await archive_kafka(world)
    await lose_everything(world)
    result = await advance(world)
    assert (result["phase"], read_times(result.get("warnings", []))) == ("Completed", [])


async def start_archive(*names):
    archive = await ArchiveBuilder.create()
    ids = [archive.add_topic(name) for name in names or ["orders"]]
    for topic_id in ids:
        archive.append(topic_id, 0, [b"a", b"b", b"c"])
    return archive, *ids


async def take_point(archive, **fields):
    return format_ms((await archive.commit(point=True, **fields)).point.time_ms)


def create_again(archive, topic_id):
    name = archive.names[topic_id]
    archive.delete_topic(topic_id)
    return archive.add_topic(name)


async def warn(archive, **fields):
    commit = await archive.commit(point=True)
    topics = [
        RestoredTopic(
            name=topic.name,
            source_id=topic.topic_id,
            replicas=1,
            config={},
            starts=topic.starts,
            ends=topic.ends,
            **fields,
        )
        for topic in commit.point.topics
    ]
    return await find_earlier_records(archive.catalog, NumberedPoint(commit.number, commit.point), topics)


@pytest.mark.parametrize("accident", ["created again", "truncated"])
@pytest.mark.parametrize(("age_ms", "is_reported"), [(DAY_MS - 60_000, True), (DAY_MS, False)])
async def test_a_loss_is_reported_for_a_day(accident, age_ms, is_reported):
    archive, orders = await start_archive()
    before = await take_point(archive)
    if accident == "truncated":
        archive.truncate(orders, 0, 1)
    else:
        create_again(archive, orders)
    await archive.commit()
    archive.now_ms += age_ms
    assert read_times(await warn(archive)) == [before] * is_reported


async def test_a_purged_topic_causes_no_warning_whatever_happens_to_it():
    archive, repartition = await start_archive("app-by-key-repartition")
    await take_point(archive)
    archive.starts[repartition, 0] = 3
    await take_point(archive)
    assert await warn(archive) == []
    archive.truncate(repartition, 0, 1)
    await archive.commit()
    assert await warn(archive) == []
    archive.starts[repartition, 0] = 1
    await take_point(archive)
    create_again(archive, repartition)
    assert await warn(archive) == []


async def test_lost_offsets_that_retention_has_passed_since_cause_no_warning():
    archive, orders = await start_archive()
    await take_point(archive)
    archive.truncate(orders, 0, 1)
    await archive.commit()
    archive.append(orders, 0, [b"d", b"e", b"f"])
    archive.starts[orders, 0] = 3
    assert await warn(archive) == []


async def test_the_new_id_from_an_earlier_restore_and_sluices_own_topics_cause_no_warning():
    archive, orders = await start_archive()
    await take_point(archive)
    create_again(archive, orders)
    assert await warn(archive, later_ids=(orders,)) == []
    assert await warn(archive, is_journal=True) == []
    assert orders in (await warn(archive))[0]


async def test_the_time_is_from_before_the_deletion_although_the_writer_has_listed_the_topic_for_longer():
    archive, orders = await start_archive()
    for _ in range(5):
        before = await take_point(archive)
    for _ in range(21):
        await archive.commit(point=RestorePoint(time_ms=archive.now_ms, topics=[], groups={}))
    create_again(archive, orders)
    assert read_times(await warn(archive)) == [before]


async def test_a_point_is_passed_over_if_its_time_would_select_one_from_after_the_loss():
    archive, orders = await start_archive()
    selectable = await take_point(archive)
    await take_point(archive)
    archive.now_ms -= 9_500
    create_again(archive, orders)
    assert read_times(await warn(archive)) == [selectable]


async def test_losses_within_minutes_share_a_time_and_a_later_accident_has_its_own():
    archive, orders, payments, clicks = await start_archive("orders", "payments", "clicks")
    first = await take_point(archive)
    archive.truncate(orders, 0, 0)
    await archive.commit()
    await take_point(archive)
    create_again(archive, payments)
    archive.now_ms += 3_600_000
    second = await take_point(archive)
    create_again(archive, clicks)
    warnings = await warn(archive)
    assert read_times(warnings) == [first, second]
    assert "lost records of topic orders, and a new topic of the same name replaced topic payments" in warnings[0]


async def test_a_damaged_earlier_point_causes_a_warning_and_no_error():
    archive, orders = await start_archive()
    await take_point(archive)
    create_again(archive, orders)
    chosen = await archive.commit(point=True)
    await archive.catalog.topics()
    archive.bucket.damage(commit_name(1))
    archive.catalog.tree._cache.clear()
    topics = [
        RestoredTopic(
            name="orders", source_id=chosen.point.topics[0].topic_id, replicas=1, config={}, starts=[0], ends=[0]
        )
    ]
    [warning] = await find_earlier_records(archive.catalog, NumberedPoint(chosen.number, chosen.point), topics)
    assert "couldn't check whether an earlier restore point" in warning


@pytest.mark.parametrize(("losses", "most_requests"), [("none", 0), ("old", 64), ("one", 200), ("constant", 1600)])
async def test_the_requests_do_not_grow_with_the_archive(losses, most_requests):
    archive, orders = await start_archive()
    for number in range(1, 2560):
        if number == 2500 and losses == "old":
            archive.now_ms += 2 * DAY_MS
        is_lost = number % 32 == 0 and (losses == "constant" or (losses == "old" and number < 2400))
        if is_lost or (losses == "one" and number == 1000):
            archive.truncate(orders, 0, 1)
            await archive.commit(refresh=False)
        else:
            if archive.positions[orders, 0].offset == 1:
                archive.append(orders, 0, [b"again"])
            await archive.commit(point=True, refresh=False)
    chosen = await archive.commit(point=True)
    await archive.catalog.summarize(most=100)
    catalog = (await archive.reopen()).catalog
    await catalog.topics()
    archive.bucket.requests.clear()

    topics = [RestoredTopic(name="orders", source_id=orders, replicas=1, config={}, starts=[0], ends=[1])]
    warnings = await find_earlier_records(catalog, NumberedPoint(chosen.number, chosen.point), topics)
    assert len(archive.bucket.requests) <= most_requests
    assert (bool(read_times(warnings)), MORE_LOSSES in warnings) == (
        losses in ("one", "constant"),
        losses == "constant",
    )
