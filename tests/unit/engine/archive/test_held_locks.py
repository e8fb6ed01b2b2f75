"""The locks of held records stay in force, at a cost that doesn't grow with the hold's age."""

from datetime import UTC, datetime, timedelta

import pytest

from harness.simulated_engine.archive_aging import (
    ARCHIVE,
    DAY_MS,
    LOCKED,
    commit,
    go_on,
    pass_days,
    put_hold,
    start_archive,
)
from sluice.api.reasons import Reason
from sluice.archive.upkeep import object_lock_extension
from sluice.engine.archive import locks
from sluice.engine.runtime.conditions import write_paused
from sluice.plan.archive.locks import choose_term_of_held
from tests.unit.engine.archive.held_locks import find_first_end, start_hold

DAY = timedelta(days=1)


def list_locked(world):
    """The commits and packs whose locks were extended since the last call."""
    requests, world.bucket().requests = world.bucket().requests, []
    others = ("keys/", "archive.", "checks/")
    return [name for action, name in requests if action == "extend_lock" and not name.startswith(others)]


@pytest.fixture
def short_passes(monkeypatch):
    monkeypatch.setattr(locks, "SECONDS", 0)
    monkeypatch.setattr(object_lock_extension, "_OBJECTS", 4)


@pytest.mark.parametrize(("days_held", "days_locked"), [(0, 7), (70, 7), (365, 36.5), (3650, 365)])
def test_a_lock_is_extended_by_a_week_or_a_tenth_of_the_time_held(days_held, days_locked):
    now = datetime(2027, 1, 1, tzinfo=UTC)
    term = choose_term_of_held(now, days_held * DAY)
    assert term.end == now + days_locked * DAY
    objects_a_day = 17_280 * days_held / ((term.end - term.needed) / DAY)
    assert objects_a_day < 303_000


async def test_held_records_stay_locked_for_half_a_year_in_ever_fewer_rounds():
    world, names = await start_hold(1, keep_days=10)
    rounds = []
    for day in range(0, 181, 3):
        world.now += 3 * DAY
        if day % 30 == 0:
            await commit(world)
        assert find_first_end(world, names) > world.bucket().clock() or day <= 9
        await world.settle(ARCHIVE)
        assert world.condition(ARCHIVE, "Locked") == ("True", "Kept")
        rounds += [day] * list_locked(world).count(names[0])
    assert find_first_end(world, names) <= world.bucket().clock() + 18 * DAY_MS
    assert len([day for day in rounds if day > 120]) <= 7 < len([day for day in rounds if day <= 60])


async def test_a_restart_repeats_no_lock_even_in_the_middle_of_a_round(short_passes):
    world, names = await start_hold(8)
    await go_on(world, days=1, hours=21)
    for _ in range(5):
        world.restart()
        await go_on(world, seconds=1)
    assert sorted(name for name in list_locked(world) if name in names) == sorted(names)
    world.restart()
    await go_on(world, seconds=1)
    assert list_locked(world) == []

    for _ in range(5):
        await go_on(world, days=1)
    for _ in range(8):
        world.restart()
        await go_on(world, seconds=1)
    assert sorted(name for name in list_locked(world) if name in names) == sorted(names)
    assert find_first_end(world, names) > world.bucket().clock() + 5 * DAY_MS


@pytest.mark.parametrize("days_away", [3, 12])
async def test_locked_is_false_until_all_locks_that_have_ended_are_in_force_again(short_passes, days_away):
    world, names = await start_hold(8)
    if days_away > 7:  # Then they are locks that Sluice has extended before.
        await go_on(world, days=1, hours=21)
        for _ in range(5):
            await go_on(world, seconds=1)
    await go_on(world, days=days_away)
    assert world.condition(ARCHIVE, "Locked") == ("False", "LocksBehind")
    for _ in range(12):
        if world.condition(ARCHIVE, "Locked")[0] == "True":
            assert find_first_end(world, names) > world.bucket().clock()
        await go_on(world, seconds=1)
    assert world.condition(ARCHIVE, "Locked") == ("True", "Kept")


async def test_a_second_hold_locks_its_own_records_at_once_without_a_round_for_the_first():
    world, names = await start_hold(1)
    await pass_days(world, 9)
    clicks = world.writer.add_topic("clicks")
    world.writer.append(clicks, 0, [b"late"])
    pack = (await commit(world)).chunks[0].pack.name
    await pass_days(world, 1)
    await go_on(world, hours=21)
    assert find_first_end(world, [pack]) <= world.bucket().clock() + DAY_MS
    list_locked(world)
    world.put("RetentionHold", "audit", {"topics": ["clicks"], "reason": "an audit"}, namespace="kafka")
    await go_on(world, seconds=1)
    assert find_first_end(world, [pack]) > world.bucket().clock() + 2 * DAY_MS
    assert names[0] not in list_locked(world)


@pytest.mark.parametrize("lock", [{}, LOCKED, {"lock": "Governance"}])
async def test_held_records_stay_locked_after_keep_is_increased_or_a_lock_is_added(lock):
    world = await start_archive(keep_days=1, **lock)
    names = {}
    for name in ("orders", "clicks"):
        world.writer.append(world.writer.add_topic(name), 0, [b"early"])
        written = await commit(world)
        names[name] = [written.chunks[0].pack.name, f"commits/{written.number:020}"]
    world.put_archive(keep="4d", **LOCKED)
    await world.settle(ARCHIVE)
    assert not set(names["orders"]) & set(list_locked(world))

    world.restart()
    put_hold(world, "orders")
    await go_on(world, hours=22)
    assert names["clicks"][0] not in list_locked(world)
    for _ in range(5):
        assert world.condition(ARCHIVE, "Locked") == ("True", "Kept")
        assert find_first_end(world, names["orders"]) > world.bucket().clock() + DAY_MS
        await go_on(world, days=1)
    assert world.resource(ARCHIVE).status.locks.shorter is None


async def test_held_records_that_the_old_writer_stores_after_a_lock_is_added_are_locked_at_once():
    world = await start_archive(keep_days=4)
    orders = world.writer.add_topic("orders")
    put_hold(world, "orders")
    world.writer.append(orders, 0, [b"before"])
    await commit(world)
    world.put_archive(keep="4d", **LOCKED)
    await world.settle(ARCHIVE)
    await go_on(world, seconds=10)
    list_locked(world)

    world.writer.append(orders, 0, [b"after"])
    written = await commit(world)
    await go_on(world, seconds=10)
    assert {written.chunks[0].pack.name, f"commits/{written.number:020}"} <= set(list_locked(world))


async def test_locked_is_false_until_held_records_from_a_shorter_keep_are_locked_again(short_passes):
    world, names = await start_hold(8, keep_days=1)
    world.put_archive(keep="30d", **LOCKED)
    await world.settle(ARCHIVE)
    await go_on(world, days=2)
    assert world.condition(ARCHIVE, "Locked") == ("False", "LocksBehind")
    for _ in range(6):
        await go_on(world, seconds=1)
    assert world.condition(ARCHIVE, "Locked") == ("True", "Kept")
    assert find_first_end(world, names) > world.bucket().clock()


async def test_held_records_that_are_written_again_stay_locked_with_their_listings():
    world, _ = await start_hold(1, keep_days=1)
    day = world.writer.day
    await pass_days(world, 3)
    request = {"sluice.dev/replace-keys": f"topic orders {day}", "sluice.dev/keys-replaced-by": "ann"}
    world.merge(ARCHIVE, {"metadata": {"annotations": request}})
    for _ in range(9):
        await pass_days(world, 1)
        written = [name for name in world.bucket().objects if name.startswith(("listings/", f"packs/{day}"))]
        assert find_first_end(world, written[1:] or written) > world.bucket().clock()
    assert any(name.startswith("listings/") for name in written)


@pytest.mark.parametrize("lost", [0, 1])
async def test_a_lost_pack_or_commit_is_reported_and_costs_no_other_object_its_lock(lost):
    world, names = await start_hold(64)
    await go_on(world, seconds=1)  # writes the summary that stands in for a commit
    world.bucket().lose(names[20 + lost])
    world.restart()
    await pass_days(world, 3)
    assert find_first_end(world, names[:20] + names[22:]) > world.bucket().clock()
    assert names[20 + lost] in str(world.find_events("ArchiveDamaged"))


async def test_a_copy_of_the_archive_in_another_place_is_locked_from_its_beginning():
    world, names = await start_hold(1)
    await pass_days(world, 2)
    list_locked(world)
    storage = {"url": world.bucket().url, "secretName": "bucket", "endpoint": "https://copy.example"}
    world.put_archive(**world.archive_spec, storage=storage)
    await go_on(world, seconds=1)
    assert {*names, f"amendments/{1:020}"} <= set(list_locked(world))


async def test_locked_is_unknown_while_passes_fail_or_the_archive_is_paused():
    world, _ = await start_hold(1)
    await go_on(world, seconds=1)
    archive = world.resource(ARCHIVE)
    (unknown,) = world.reconcilers["Archive"].list_unknown_conditions(archive, Reason.BUCKET_UNREACHABLE, "no answer")
    assert (unknown.type, unknown.status) == ("Locked", "Unknown")
    await write_paused(world.context, archive)
    assert world.condition(ARCHIVE, "Locked") == ("Unknown", "Paused")
    await go_on(world, seconds=1)
    assert world.condition(ARCHIVE, "Locked") == ("True", "Kept")


async def test_expiry_does_not_end_inside_a_summary_that_stands_in_for_a_lost_commit():
    world = await start_archive(keep_days=2, **LOCKED)
    orders, start = world.writer.add_topic("orders"), world.now
    put_hold(world, "orders")
    for offset in range(64):
        world.writer.append(orders, 0, [b"held"])
        world.writer.starts[orders, 0] = offset + 1  # so that no later point needs this commit
        await commit(world)
        world.now += timedelta(seconds=10)
    await go_on(world, seconds=1)  # writes the summary
    world.bucket().lose(f"commits/{11:020}")
    for cutoff in (-DAY, timedelta(seconds=400), timedelta(minutes=80)):  # the locks end at a full hour
        world.now = start + 2 * DAY + cutoff
        world.restart()
        await go_on(world, seconds=0)
    catalog = (await world.context.archives.open(world.resource(ARCHIVE))).catalog
    assert catalog.amendments.expiry.first_commit > 64
    assert (await catalog.extents(orders))[0].covered == [(0, 64)]


async def test_an_amendment_is_locked_whose_number_was_locked_before_the_bucket_was_put_back():
    world = await start_archive(keep_days=2, **LOCKED)
    orders = world.writer.add_topic("orders")
    world.writer.append(orders, 0, [b"a record"])
    await commit(world)
    objects, name = world.bucket().objects, f"amendments/{2:020}"
    copy = dict(objects)
    await world.writer.erase(orders, b"lost key")
    world.now += timedelta(minutes=6)
    await world.settle(ARCHIVE)
    extended = find_first_end(world, [name])
    objects.clear()
    objects.update(copy)
    world.restart()
    await world.settle(ARCHIVE)
    assert name not in objects

    world.now += DAY  # the first expiry adds an amendment
    await world.settle(ARCHIVE)

    assert find_first_end(world, [name]) >= extended
