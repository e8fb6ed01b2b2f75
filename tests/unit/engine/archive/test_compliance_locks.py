"""While a Compliance lock lasts, no change of the Archive makes its records unreadable."""

from dataclasses import replace
from datetime import timedelta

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
    put_hold,
    read_values,
    start_archive,
)
from sluice.archive.errors import BucketRefusedError
from sluice.archive.format.chain import commit_name
from sluice.archive.store.interface import BucketLock
from sluice.archive.upkeep import locked_commits
from sluice.plan.archive.reencryption_schedule import promise_unreadable
from tests.unit.engine.archive.archives import read_assignment, replace_kafka
from tests.unit.engine.archive.expiry import ON_TIME, archive_old_records, put_limited_topic

GOVERNED = {"lock": "Governance"}


def replace_writer(world, lock):
    world.writer.store.lock = lock
    world.writer.writer_id += "'s successor"


async def change_archive(world, days=1, **spec):
    """Apply the Archive with a confirmed ``keep``, and replace its writer."""
    world.put_archive(keep=f"{days}d", allowShorterKeep=f"{days}d", **spec)
    await world.settle(ARCHIVE)
    replace_writer(world, BucketLock(spec["lock"], days * DAY_MS) if "lock" in spec else None)


async def remove_the_lock_first(world):
    await change_archive(world, 5)
    await go_on(world, minutes=1)
    await change_archive(world)


async def apply_another_archive(world):
    world.delete(ARCHIVE)
    await world.settle(ARCHIVE)
    world.restart()
    await change_archive(world)


async def lose_the_status(world):
    await change_archive(world, **LOCKED)
    world.merge(ARCHIVE, {"status": {"retention": None, "locks": None}})
    world.restart()


async def leave_out_the_topic(world):
    await change_archive(world, topics={"names": ["clicks"]})
    world.writer.delete_topic(world.orders)


async def replace_the_keys(world):
    await change_archive(world)
    world.merge(ARCHIVE, {"metadata": {"annotations": {"sluice.dev/replace-keys": "topic orders"}}})


async def let_the_clock_jump_and_return(world):
    await change_archive(world)
    world.now += timedelta(days=400)
    await world.settle(ARCHIVE)
    world.now -= timedelta(days=400)
    await world.settle(ARCHIVE)


async def take_over_from_another_kafka(world):
    previous = world.kafka.cluster_id
    await replace_kafka(world, "second")
    await change_archive(world, allowTakeoverFrom=previous)
    await world.writer.catalog.refresh()
    assert len(world.writer.catalog.amendments.timelines) == 2


CHANGES = {
    "a shorter keep": lambda world: change_archive(world, **LOCKED),
    "with Governance": lambda world: change_archive(world, **GOVERNED),
    "in two steps": remove_the_lock_first,
    "another Archive on the first day": apply_another_archive,
    "a lost status": lose_the_status,
    "without the topic": leave_out_the_topic,
    "a new archive generation": take_over_from_another_kafka,
    "with new keys": replace_the_keys,
    "a clock that jumps": let_the_clock_jump_and_return,
}


@pytest.mark.parametrize("change", CHANGES)
async def test_locked_records_and_their_restore_point_stay_until_the_date_in_the_status(change):
    world = await start_archive(keep_days=5, **LOCKED)
    (orders,), _ = await archive_old_records(world, "orders")
    world.orders = orders
    point = world.writer.catalog.head.number
    until = world.now + timedelta(days=5)
    await CHANGES[change](world)
    await pass_days(world, 4)
    assert await read_values(world, orders) == [b"old"]
    assert (await (await open_archive(world)).catalog.find_next_point(1)).number == point
    assert (await open_archive(world)).catalog.amendments.expiry.first_commit == 1
    retention = world.status(ARCHIVE)["retention"]
    assert (retention["keep"], retention["lockedKeep"], retention["lockedUntil"]) == ("1d", "5d", f"{until:%FT%TZ}")
    assert f"the last of them at {until:%FT%TZ}" in world.message(ARCHIVE, ON_TIME)
    assignment = read_assignment(world)
    assert (assignment.lock_seconds, assignment.keep_seconds) == (86_400, 5 * 86_400), "full copies would pile up"
    assert promise_unreadable(world.resource(ARCHIVE), world.now) > until + timedelta(days=11)
    await pass_days(world, 2)
    assert await read_values(world, orders) == []
    assert "lockedUntil" not in world.status(ARCHIVE)["retention"]


async def lose_the_amendments(world):
    objects = world.bucket().objects
    copied = set(objects)
    await change_archive(world, **LOCKED)
    for name in objects.keys() - copied:
        del objects[name]
    world.restart()
    await world.settle(ARCHIVE)


@pytest.mark.parametrize("change", [apply_another_archive, lose_the_amendments])
async def test_the_end_of_longer_locks_is_reported_without_waiting_for_the_next_expiry(change):
    world = await start_archive(keep_days=5, **LOCKED)
    await archive_old_records(world, "orders")
    until = world.now + timedelta(days=5)
    await change(world)
    assert world.status(ARCHIVE)["retention"]["lockedUntil"] == f"{until:%FT%TZ}"
    assert world.condition(ARCHIVE, ON_TIME) == ("False", "ExpiryDelayed")


async def test_a_locked_archive_expires_on_time_day_after_day_and_its_record_of_locks_stays_short():
    world = await start_archive(keep_days=3, **LOCKED)
    orders = world.writer.add_topic("orders")
    for day in range(14):
        world.writer.append(orders, 0, [b"of a day"])
        world.writer.starts[orders, 0] = day + 1
        await commit(world)
        replace_writer(world, world.lock)
        await go_on(world, hours=22)
        await go_on(world, hours=2)
    assert len(await read_values(world, orders)) in (2, 3)
    assert world.condition(ARCHIVE, ON_TIME) == ("True", "Kept")
    assert len((await open_archive(world)).catalog.amendments.expiry.locked_commits) == 1
    assert len([name for name in world.bucket().objects if name.startswith("packs/")]) <= 3 + 4


async def test_a_governance_lock_does_not_delay_a_shorter_keep():
    world = await start_archive(keep_days=5, **GOVERNED)
    (orders,), _ = await archive_old_records(world, "orders")
    await change_archive(world, **GOVERNED)
    await pass_days(world, 2)
    assert await read_values(world, orders) == []


async def test_a_few_locked_commits_among_unlocked_ones_are_found_behind_a_lost_commit(monkeypatch):
    monkeypatch.setattr(locked_commits, "_WRITERS_AT_ONCE", 1)
    world = await start_archive(keep_days=5)
    (clicks,), _ = await archive_old_records(world, "clicks")
    for _ in range(70):
        await commit(world)
    replace_writer(world, BucketLock("Compliance", 5 * DAY_MS))
    (orders,), _ = await archive_old_records(world, "orders")
    await world.writer.store.extend_lock("archive.json", world.bucket().clock() + 20 * DAY_MS)
    replace_writer(world, None)
    await go_on(world, minutes=1)
    world.bucket().lose(commit_name(19))
    world.restart()
    await change_archive(world)
    await go_on(world, days=2)
    for _ in range(5):
        await go_on(world, minutes=1)
    expiry = (await open_archive(world)).catalog.amendments.expiry
    assert [(locked.first, locked.last) for locked in expiry.locked_commits] == [(72, 72)]
    assert expiry.first_commit == 72
    assert [await read_values(world, topic) for topic in (clicks, orders)] == [[], [b"old"]]


async def test_the_locks_of_an_earlier_release_are_read_from_the_bucket():
    world = await start_archive(keep_days=5, **LOCKED)
    (orders,), _ = await archive_old_records(world, "orders")
    await change_archive(world)
    expiry = await world.writer.catalog.refresh_amendments()
    await world.writer.catalog.amend(replace(expiry.expiry, locked_commits=(), locks_read_to=0))
    await pass_days(world, 3)
    assert await read_values(world, orders) == [b"old"]


async def test_a_copy_of_the_bucket_without_the_locks_expires_by_the_shorter_keep():
    world = await start_archive(keep_days=5, **LOCKED)
    (orders,), _ = await archive_old_records(world, "orders")
    await change_archive(world)
    for versions in world.bucket().objects.values():
        versions[0].locked_until = None
    await pass_days(world, 2)
    assert await read_values(world, orders) == []


@pytest.mark.parametrize(("spec", "left"), [({}, []), (LOCKED, [b"old"])])
async def test_only_an_archive_that_has_had_locks_needs_the_permission_to_read_them(spec, left):
    world = await start_archive(keep_days=5, **spec)
    (orders,), _ = await archive_old_records(world, "orders")
    await change_archive(world)

    async def refuse(action, _):
        if action == "locked_until":
            raise BucketRefusedError("access is denied")

    world.bucket().before = refuse
    for _ in range(2):
        world.now += timedelta(days=1)
        await commit(world)
        await world.try_reconcile(ARCHIVE)
    assert await read_values(world, orders) == left


async def test_a_hold_and_a_rotation_in_vault_cost_the_other_topics_no_day_of_their_lock():
    world = await start_archive(keep_days=5, **VAULT, **LOCKED)
    (_, clicks), _ = await archive_old_records(world, "orders", "clicks")
    put_hold(world, "orders")
    await change_archive(world, **VAULT, **LOCKED)
    world.merge(ARCHIVE, {"metadata": {"annotations": {"sluice.dev/rotate": "now"}}})
    await pass_days(world, 4)
    await (await open_archive(world)).keyrings.destroy_versions(2)
    assert await read_values(world, clicks) == [b"old"]
    await pass_days(world, 2)
    assert await read_values(world, clicks) == []


async def test_an_at_most_that_is_shorter_than_the_lock_still_expires_its_topic():
    world = await start_archive(keep_days=30, **VAULT, **LOCKED)
    (orders, visits), chunks = await archive_old_records(world, "orders", "visits")
    await world.settle(put_limited_topic(world, "28d"))
    await change_archive(world, **VAULT, **LOCKED)
    await pass_days(world, 3)
    assert [await read_values(world, topic) for topic in (orders, visits)] == [[b"old"], []]
    keys = await (await open_archive(world)).keyrings.find_present(chunk.key for chunk in chunks)
    assert {key.topic_id for key in keys} == {orders}
    assert await can_open(world, next(chunk for chunk in chunks if chunk.place.topic_id == orders))
    await assert_sound(world)
