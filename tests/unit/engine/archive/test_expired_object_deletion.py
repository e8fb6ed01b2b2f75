"""When the deletion after an expiry starts, starts again, and what it reports."""

from datetime import timedelta

import pytest

from harness.simulated_engine.archive_aging import ARCHIVE
from sluice.archive.errors import BucketRefusedError, BucketUnreachableError
from sluice.archive.store.interface import DAY_MS
from sluice.engine.archive import expired_object_deletion
from sluice.engine.archive.expired_object_deletion import DailyDeletions
from sluice.plan.archive.amendments import ArchiveExpiry, ReplacedKey
from sluice.plan.times import format_ms
from tests.unit.engine.archive.scans import (
    commit_later,
    fail_requests,
    format_from_now,
    make_scan,
    set_status,
    start_with_topics,
)


async def start(**kept):
    """The first commit, which is three days old, has expired an hour ago."""
    world = await start_with_topics("orders")
    await world.writer.catalog.amend(ArchiveExpiry(first_commit=(await commit_later(world, days=3)).number, kept=kept))
    world.deletions, world.expired_at = DailyDeletions(world.context), world.now - timedelta(hours=1)
    world.pack = world.chunks[0].pack.name
    return world


async def advance(world):
    return await world.deletions.advance(await make_scan(world), world.expired_at)


async def deletes_a_commit(world):
    world.bucket().overwrite(name := f"commits/{0:020}", b"x")
    await advance(world)
    return name not in world.bucket().objects


async def test_a_deletion_starts_an_hour_after_its_expiry_and_again_only_after_a_change():
    world = await start()
    world.now -= timedelta(seconds=1)
    assert not await deletes_a_commit(world)
    world.now += timedelta(seconds=1)
    assert await deletes_a_commit(world)
    assert not await deletes_a_commit(world)

    for rewriting in ("erase", None):
        set_status(world, rewriting=rewriting)
        assert not await deletes_a_commit(world), "a Job that has replaced nothing is no change"
    await world.writer.catalog.amend(ReplacedKey(world.chunks[0].key, "", 0))
    assert await deletes_a_commit(world)
    world.merge(ARCHIVE, {"spec": {"keep": "20d"}})
    assert await deletes_a_commit(world)
    world.expired_at -= timedelta(seconds=1)
    assert await deletes_a_commit(world)


@pytest.mark.parametrize("is_interrupted", [False, True])
async def test_a_long_deletion_continues_in_the_next_pass_but_starts_again_after_a_job(monkeypatch, is_interrupted):
    monkeypatch.setattr(expired_object_deletion, "SECONDS", 0)
    world = await start()
    await advance(world)
    assert (world.pack in world.bucket().objects, f"commits/{1:020}" in world.bucket().objects) == (False, True)
    world.bucket().overwrite(world.pack, b"x")
    if is_interrupted:
        for rewriting in ("erase", None):
            set_status(world, rewriting=rewriting)
            await advance(world)

    for _ in range(6):
        await advance(world)

    assert f"commits/{1:020}" not in world.bucket().objects
    assert (world.pack in world.bucket().objects) != is_interrupted


async def test_a_deletion_that_fails_in_a_later_pass_starts_again(monkeypatch):
    world = await start()
    with monkeypatch.context() as patch:
        patch.setattr(expired_object_deletion, "SECONDS", 0)
        await advance(world)
    fail_requests(world, "delete", "commits", BucketUnreachableError("no response"))
    with pytest.raises(BucketUnreachableError):
        await advance(world)
    world.bucket().before = None

    assert await deletes_a_commit(world)


async def test_a_rejection_is_reported_until_another_deletion_has_finished(monkeypatch):
    world = await start()
    fail_requests(world, "delete", "", BucketRefusedError("access denied"))
    message = await advance(world)
    assert "access denied" in message
    world.bucket().before = None
    assert await advance(world) == message

    monkeypatch.setattr(expired_object_deletion, "SECONDS", 0)
    world.expired_at = world.now
    assert await advance(world) == message
    world.now += timedelta(hours=1)
    assert await advance(world) == message
    monkeypatch.undo()
    assert await advance(world) == ""


async def test_the_last_lock_is_reported_and_the_cleaned_days_are_stored():
    world = await start()
    until = world.bucket().clock() + 9 * DAY_MS
    world.bucket().objects[world.pack][0].locked_until = until
    world.bucket().objects[f"commits/{1:020}"][0].locked_until = until - DAY_MS

    assert format_ms(until) in await advance(world)
    (cleaned,) = world.status(ARCHIVE)["cleanedDays"]
    assert (cleaned["firstDay"], cleaned["lockedUntil"]) == (world.chunks[0].key.day, format_ms(until))


async def test_a_damaged_listing_of_a_held_topic_is_reported_and_keeps_its_packs():
    world = await start(orders=1)
    await world.writer.replace_key(world.chunks[0].key)
    await world.keyrings.drop([world.chunks[0].key])
    world.bucket().lose(listing := world.writer.catalog.amendments.replaced[0].listing)

    assert listing in await advance(world)
    assert world.pack in world.bucket().objects


async def test_a_delay_by_jobs_is_reported_until_the_deletion_has_finished_and_then_forgotten(monkeypatch):
    world = await start()
    due = format_from_now(world, days=-1)
    set_status(world, rewriting="erase", erasures={"after": due})
    assert due in await advance(world)
    set_status(world, rewriting=None)

    with monkeypatch.context() as patch:
        patch.setattr(expired_object_deletion, "SECONDS", 0)
        assert due in await advance(world)
    assert await advance(world) == ""
    world.expired_at = world.now
    assert await advance(world) == ""
