"""The daily deletion costs what it deletes, and goes on after a restart."""

from datetime import timedelta

import pytest

from harness.simulated_engine.archive_aging import (
    ARCHIVE,
    LOCKED,
    assert_sound,
    commit,
    go_on,
    list_rewrite_jobs,
    pass_days,
    put_hold,
    read_values,
    start_archive,
)
from sluice.archive.store import batch_deletion
from sluice.engine.archive import expired_object_deletion


def list_objects(world, folder):
    return sorted(name for name in world.bucket().objects if name.startswith(folder))


async def write_pack(world, topic_id):
    """A pack with one record, which Kafka then deletes. Returns its name."""
    world.writer.append(topic_id, 0, [b"record"])
    world.writer.starts[topic_id, 0] = world.writer.starts.get((topic_id, 0), 0) + 1
    return (await commit(world)).chunks[0].pack.name


async def write_days(world, days, *topic_ids):
    """Each day, a pack for each topic. Returns their names by topic."""
    packs = {topic_id: [] for topic_id in topic_ids}
    for _ in range(days):
        for topic_id in topic_ids:
            packs[topic_id].append(await write_pack(world, topic_id))
        await go_on(world, hours=22)
        await go_on(world, hours=2)
    await go_on(world, hours=2)
    return packs


def list_read_days(world):
    return {name for action, name in world.bucket().requests if action == "list" and name.startswith("packs/")}


async def go_on_with_unfinished_job(world, **time):
    world.now += timedelta(**time)
    await commit(world)
    await world.settle(ARCHIVE)
    assert list_rewrite_jobs(world)


async def test_jobs_that_each_take_less_than_a_day_but_leave_the_deletion_no_turn_are_reported_until_it_has_run():
    world = await start_archive(keep_days=1)
    orders = world.writer.add_topic("orders")
    await go_on(world, hours=35, minutes=30)  # from now on, the daily expiry is at 23:30
    await world.writer.erase(orders, b"ann", "first")
    await go_on(world, minutes=1)
    await go_on_with_unfinished_job(world, minutes=44)
    await world.writer.erase(orders, b"bob", "second")
    await go_on(world, hours=23, minutes=20)
    await go_on(world, minutes=1)
    expired = f"commits/{(await world.writer.catalog.refresh_amendments()).expiry.first_commit - 1:020}"
    assert not list_rewrite_jobs(world)
    assert world.condition(ARCHIVE, "ExpiredOnTime") == ("True", "Kept")

    await go_on_with_unfinished_job(world, minutes=39)
    assert world.condition(ARCHIVE, "ExpiredOnTime") == ("False", "ExpiryDelayed")
    assert "see the ErasuresComplete condition" in world.message(ARCHIVE, "ExpiredOnTime")
    await go_on(world, hours=23, minutes=25)
    assert not list_rewrite_jobs(world)
    assert expired in list_objects(world, "commits")
    assert world.condition(ARCHIVE, "ExpiredOnTime") == ("False", "ExpiryDelayed")

    await go_on(world, hours=1)
    assert expired not in list_objects(world, "commits")
    assert world.condition(ARCHIVE, "ExpiredOnTime") == ("True", "Kept")


@pytest.mark.parametrize(("days", "on_time"), [(1, "True"), (3, "False")])
async def test_a_new_operator_sees_in_the_bucket_whether_earlier_jobs_have_delayed_the_deletion(days, on_time):
    world = await start_archive(keep_days=1)
    orders = world.writer.add_topic("orders")
    await commit(world)
    await go_on(world, hours=35, minutes=30)  # from now on, the daily expiry is at 23:30
    for _ in range(days - 1):
        world.now += timedelta(days=1)
        await commit(world)
        await world.settle(ARCHIVE)
    await world.writer.erase(orders, b"ann", "first")
    await go_on(world, minutes=1)
    world.restart()
    await go_on_with_unfinished_job(world, minutes=44)
    assert f"commits/{1:020}" in list_objects(world, "commits")
    assert world.condition(ARCHIVE, "ExpiredOnTime")[0] == on_time


async def test_no_listing_of_commits_packs_or_summaries_is_without_a_limit():
    world = await start_archive(keep_days=2, **LOCKED)
    await write_days(world, 7, world.writer.add_topic("orders"))
    assert "delete" in dict(world.bucket().requests)
    assert {folder.partition("/")[0] for folder, limit, _ in world.bucket().listings if limit is None} <= {"keys"}


async def test_a_hold_costs_one_day_of_packs_each_day_and_nothing_after_a_restart():
    world = await start_archive(keep_days=2)
    orders, clicks = map(world.writer.add_topic, ("orders", "clicks"))
    hold = put_hold(world, "orders")
    packs = await write_days(world, 12, orders, clicks)
    assert set(packs[orders]) <= set(list_objects(world, "packs"))
    assert not set(packs[clicks][:7]) & set(list_objects(world, "packs"))
    assert len(world.status(ARCHIVE)["cleanedDays"]) == 1

    world.bucket().requests.clear()
    world.restart()
    await go_on(world, minutes=1)
    assert list_read_days(world) == set()
    await pass_days(world, 1)
    assert len(list_read_days(world)) == 1

    world.delete(hold)
    await pass_days(world, 2)
    assert not set(packs[orders][:10]) & set(list_objects(world, "packs"))
    await assert_sound(world)


async def test_the_end_of_one_hold_frees_its_packs_while_another_goes_on():
    world = await start_archive(keep_days=1)
    orders, clicks = map(world.writer.add_topic, ("orders", "clicks"))
    put_hold(world, "orders")
    other = world.put("RetentionHold", "audit", {"topics": ["clicks"], "reason": "an audit"}, namespace="kafka")
    packs = await write_days(world, 6, orders, clicks)
    assert len(list_objects(world, "packs")) == 12
    world.delete(other)
    await pass_days(world, 3)
    assert list_objects(world, "packs") == sorted(packs[orders])
    assert await read_values(world, orders) == [b"record"] * 6


async def test_an_operator_that_restarts_after_each_short_pass_still_deletes_everything(monkeypatch):
    world = await start_archive(keep_days=2)
    orders = world.writer.add_topic("orders")
    packs = [await write_pack(world, orders) for _ in range(9)]
    await pass_days(world, 1)
    monkeypatch.setattr(expired_object_deletion, "SECONDS", 0)
    monkeypatch.setattr(batch_deletion, "_BATCH", 2)
    for _ in range(4):
        await go_on(world, days=1)
    world.now += timedelta(hours=1)
    for left in (7, 5, 3, 1, 0):
        world.restart()
        await go_on(world, minutes=1)
        assert list_objects(world, "packs") == sorted(packs)[9 - left :]


async def test_objects_that_are_all_locked_are_not_tried_one_by_one_and_go_when_their_locks_end(monkeypatch):
    monkeypatch.setattr(batch_deletion, "_BATCH", 2)
    world = await start_archive(keep_days=1, lock="Governance")  # a Compliance lock would delay the expiry itself
    orders, hold = world.writer.add_topic("orders"), put_hold(world, "orders")
    for _ in range(9):
        await write_pack(world, orders)
    await pass_days(world, 4)
    world.delete(hold)
    world.bucket().requests.clear()
    await pass_days(world, 1)
    tried = [name for action, name in world.bucket().requests if action == "delete" and name.startswith("packs/")]
    assert len(tried) == 2
    world.restart()
    await go_on(world, minutes=1)
    assert "locks prevent the deletion of expired objects" in world.message(ARCHIVE, "ExpiredOnTime")
    await pass_days(world, 7)
    assert list_objects(world, "packs") == []


async def test_a_pack_that_comes_back_with_a_copy_of_the_bucket_is_deleted_again_beside_foreign_objects():
    world = await start_archive(keep_days=1)
    pack = await write_pack(world, world.writer.add_topic("orders"))
    await pass_days(world, 5)
    foreign = ["packs/2001-13-45/abc", "packs/README"]
    for name in (pack, *foreign):
        world.bucket().overwrite(name, b"x")
    await pass_days(world, 1)
    assert list_objects(world, "packs") == foreign
