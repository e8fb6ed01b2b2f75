"""Backups of Vault stay good: only a destruction needs a new version of the key, and Sluice tells of it first."""

import copy
import itertools
from datetime import timedelta

import pytest

from harness.simulated_engine.archive_aging import (
    ARCHIVE,
    LOCKED,
    VAULT,
    can_open,
    commit,
    go_on,
    pass_days,
    put_hold,
    start_archive,
    survive_kill,
)
from harness.simulated_engine.world import CLUSTER, World
from harness.simulation.bucket import MemoryVault
from sluice.archive.errors import ArchiveKeyError
from sluice.archive.repository import ArchiveRepository
from sluice.engine.archive.reconciler import ArchiveReconciler
from sluice.plan.archive.vault_key_version_schedule import KeyDestruction, plan_versions

METRIC = "sluice_archive_key_rotation_timestamp_seconds"


def back_up(world):
    return MemoryVault(versions=copy.deepcopy(world.vault.versions))


async def opens_archive(world, backup):
    try:
        await (await ArchiveRepository.open(world.bucket().open(), backup)).keyrings.list_roots()
    except ArchiveKeyError:
        return False
    return True


def list_versions(world):
    (versions,) = world.vault.versions.values()
    return sorted(versions)


def list_audited(world, fact="RootKeyRotated"):
    return [entry["version"] for entry in world.read_facts() if entry["fact"] == fact]


async def archive_records(world, *topic_ids, key=b"ann"):
    """One pack with a record of each topic, which Kafka then deletes. Returns the chunks."""
    for topic_id in topic_ids:
        world.writer.append(topic_id, 0, [(key, b"a value")])
        world.writer.starts[topic_id, 0] = world.writer.positions[topic_id, 0].offset
    return (await commit(world)).chunks


@pytest.mark.parametrize("spec", [{}, LOCKED])
async def test_the_first_backup_opens_the_archive_after_expiries_restarts_and_changes_of_the_spec(spec):
    world = await start_archive(keep_days=1, **VAULT, **spec)
    orders, backup = world.writer.add_topic("orders"), back_up(world)
    (first,) = await archive_records(world, orders)
    for day in range(5):
        await archive_records(world, orders)
        world.restart()
        world.put_archive(**world.archive_spec, regions=[f"region-{day}"])
        await pass_days(world, 1)
    assert not await can_open(world, first)
    assert await opens_archive(world, backup)
    assert (list_versions(world), list_audited(world), world.find_events("RootKeyRotated")) == ([1], [], [])
    assert world.read_metric(METRIC, namespace=ARCHIVE.namespace, name=ARCHIVE.name) is None


async def test_the_backup_of_last_midnight_always_opens_an_archive_with_an_erasure_each_day():
    world = await start_archive(**VAULT, **LOCKED)
    orders, backup, erased = world.writer.add_topic("orders"), back_up(world), []
    for day, hour in enumerate((23, 13, 23)):
        for _ in range(24):
            if world.now.hour == hour:
                erased += await archive_records(world, orders, key=b"customer %d" % day)
                await world.writer.erase(orders, b"customer %d" % day)
                await go_on(world, seconds=10)
            await go_on(world, minutes=15)
            world.now += timedelta(minutes=45)
            assert await opens_archive(world, backup), world.now
            if world.now.hour == 0:
                backup = back_up(world)
    assert [await can_open(world, chunk) for chunk in erased] == [False, False, True]
    assert (list_audited(world), list_audited(world, "RootKeyVersionsDestroyed")) == ([2, 3, 4], [2, 3])


async def test_a_destruction_is_told_once_waits_until_shortly_before_its_date_and_survives_the_loss_of_the_status():
    world = await start_archive(**VAULT, **LOCKED)
    orders, before = world.writer.add_topic("orders"), back_up(world)
    (chunk,) = await archive_records(world, orders)
    await world.writer.erase(orders, b"ann")
    for _ in range(2):
        await go_on(world, minutes=1)
    start = (world.now + timedelta(days=1)).replace(hour=22, minute=10)
    (event,) = world.find_events("RootKeyRotated")
    assert f"with this version at {start:%FT%TZ}" in event
    assert world.read_metric(METRIC, namespace=ARCHIVE.namespace, name=ARCHIVE.name) == world.now.timestamp()
    after = back_up(world)
    await go_on(world, hours=13)
    world.merge(ARCHIVE, {"status": {"transitKey": None}})
    world.restart()
    await go_on(world, seconds=(start - world.now).total_seconds() - 1)
    assert f"at {start:%FT%TZ}. Back up Vault" in world.message(ARCHIVE, "ErasuresComplete")
    assert await opens_archive(world, before)
    await go_on(world, seconds=1)
    assert not await can_open(world, chunk)
    assert [await opens_archive(world, backup) for backup in (before, after)] == [False, True]
    world.restart()
    await pass_days(world, 2)
    assert (list_versions(world), list_audited(world)) == ([2], [2])


async def test_a_version_that_a_restored_vault_lacks_is_added_and_told_again():
    world = await start_archive(**VAULT)
    orders, backup = world.writer.add_topic("orders"), back_up(world)
    (chunk,) = await archive_records(world, orders)
    await world.writer.erase(orders, b"ann")
    for hours in (1, 1, 13):
        await go_on(world, hours=hours)
    world.vault.versions.update(backup.versions)
    await go_on(world, minutes=1)
    backup = back_up(world)
    await go_on(world, hours=20)
    assert (await can_open(world, chunk), await opens_archive(world, backup)) == (False, True)
    assert (len(world.find_events("RootKeyRotated")), list_audited(world)) == (2, [2, 2])


async def test_a_version_that_is_added_again_within_minutes_has_an_event_that_is_no_repetition():
    world = await start_archive(**VAULT)
    orders, backup = world.writer.add_topic("orders"), back_up(world)
    await archive_records(world, orders)
    await world.writer.erase(orders, b"ann")
    for _ in range(2):
        await go_on(world, minutes=1)
    assert list_versions(world) == [1, 2]
    world.vault.versions.update(backup.versions)
    await go_on(world, minutes=1)
    assert (list_versions(world), len(set(world.find_events("RootKeyRotated")))) == ([1, 2], 2)


async def test_last_midnights_backup_has_the_version_for_a_job_that_outlasts_another_destruction():
    world = await start_archive(**VAULT)
    orders = world.writer.add_topic("orders")
    await archive_records(world, orders)
    world.merge(ARCHIVE, {"metadata": {"annotations": {"sluice.dev/replace-keys": "topic orders"}}})
    for hours in (0, 13, 11):  # the leaked key is replaced at one o'clock, and destroyed a day later
        await go_on(world, hours=hours)
    (chunk,) = await archive_records(world, orders)
    await world.writer.erase(orders, b"ann")
    for hours in (0, 12):
        await go_on(world, hours=hours)
    backup = back_up(world)
    for hours in (2, 21):
        await go_on(world, hours=hours)
    assert (await can_open(world, chunk), await opens_archive(world, backup)) == (False, True)


@pytest.mark.parametrize("cause", ["erasure", "request"])
async def test_each_version_is_told_also_if_the_operator_dies_after_any_write(cause):
    for writes in itertools.count():
        world = await start_archive(**VAULT, **LOCKED)
        orders = world.writer.add_topic("orders")
        (chunk,) = await archive_records(world, orders)
        await world.writer.erase(orders, b"ann")
        await go_on(world, minutes=1)
        world.now += timedelta(hours=13)
        await commit(world)

        async def destroy(world=world):
            await go_on(world, minutes=1)
            if cause == "request":
                world.put_archive(**world.archive_spec, annotations={"sluice.dev/rotate": "now"})
            world.now += timedelta(hours=22 if cause == "erasure" else 1)
            await world.settle(ARCHIVE)

        was_killed = await survive_kill(world, writes, destroy())
        world.writer.head = (await world.writer.reopen()).catalog.head
        for hours in (1, 24):
            await go_on(world, hours=hours)
        (version,) = list_versions(world)
        assert not await can_open(world, chunk), writes
        assert list_audited(world) == [*range(2, version + 1)], writes
        assert any(f"added version {version}" in event for event in world.find_events("RootKeyRotated")), writes
        assert world.status(ARCHIVE)["transitKey"]["version"] == version
        assert version == 2 or cause == "request"
        if not was_killed:
            break
    assert writes > 10


async def test_an_at_most_destroys_a_key_in_a_locked_pack_by_its_date_also_after_its_topic_is_deleted():
    world = await start_archive(World(ArchiveReconciler), keep_days=1, **VAULT, **LOCKED)
    world.merge(CLUSTER, {"spec": {"retention": {"classes": [{"name": "personal", "keep": "1d", "atMost": "16d"}]}}})
    topic = world.put("Topic", "visits", {"retention": {"class": "personal"}})
    put_hold(world, "orders")
    visit, order = await archive_records(world, world.writer.add_topic("visits"), world.writer.add_topic("orders"))
    await go_on(world, minutes=1)
    world.delete(topic)
    # The record may have been in Kafka for 1 + 8 days, which leaves 7 from the start of its day.
    due = world.now.replace(hour=0, minute=0) + timedelta(days=7)
    await pass_days(world, 6)
    assert list_versions(world) == [1, 2]
    await go_on(world, seconds=(due - world.now).total_seconds() - 7200)
    assert [await can_open(world, chunk) for chunk in (visit, order)] == [False, True]
    await pass_days(world, 3)
    assert list_versions(world) == [2]


def test_an_erasure_shares_the_version_of_a_destruction_that_begins_long_after_its_job():
    rewrite = World(ArchiveReconciler).now.replace(microsecond=0)
    at, hour = int(rewrite.timestamp()) * 1000, 3_600_000
    erasure = rewrite, at + 24 * hour
    assert plan_versions(4, KeyDestruction(4), None) == {}
    assert plan_versions(4, KeyDestruction(4, at + 99 * hour), erasure) == {5: at + 22 * hour}
    assert plan_versions(4, KeyDestruction(4, at), erasure) == {5: at - 2 * hour, 6: at + 22 * hour}
