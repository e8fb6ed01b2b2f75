"""The Compliance locks of an archive's commits are read from the bucket, and recorded in its expiry."""

import pytest

from sluice.archive.errors import BucketRefusedError
from sluice.archive.format.chain import commit_name
from sluice.archive.store.identity import IDENTITY_NAME
from sluice.archive.store.interface import DAY_MS, BucketLock
from sluice.archive.upkeep import locked_commits
from sluice.archive.upkeep.locked_commits import find_first_locked_commit, record_locks
from sluice.plan.archive.amendments import ArchiveExpiry, LockedCommits
from tests.unit.archive.days import create_archive, expire, list_requests, noon, write_day


async def write_as(archive, writer, commits, keep_days, mode="Compliance"):
    archive.writer_id, archive.store.lock = writer, BucketLock(mode, keep_days * DAY_MS)
    for _ in range(commits):
        await write_day(archive, 1)


async def record(archive, day=1):
    """Returns whether all locks are read, the last commit that was read, and each range with its days."""
    is_complete = await record_locks(archive.repository, noon(day))
    expiry = archive.catalog.amendments.expiry
    ranges = [(locked.first, locked.last, locked.keep_ms // DAY_MS) for locked in expiry.locked_commits]
    return is_complete, expiry.locks_read_to, ranges


@pytest.mark.parametrize("first_writers", range(1, 7))
async def test_one_commit_of_each_writer_shows_the_locks_of_all_its_commits(first_writers):
    archive = await create_archive()
    await write_as(archive, "first", first_writers, 9)
    await write_as(archive, "second", 7 - first_writers, 3)

    assert await record(archive) == (True, 7, [(1, first_writers, 9), (first_writers + 1, 7, 3)])
    assert list_requests(archive, "locked_until", "commits") == [commit_name(first_writers), commit_name(7)]


async def test_only_compliance_locks_of_unexpired_commits_are_recorded_and_only_until_they_end():
    archive = await create_archive()
    await write_as(archive, "first", 2, 3)
    await write_as(archive, "second", 1, 9, "Governance")
    await expire(archive, 2)
    assert await record(archive) == (True, 3, [(2, 2, 3)])

    await write_as(archive, "third", 1, 9)
    assert await record(archive) == (True, 4, [(2, 2, 3), (4, 4, 9)])
    assert await record(archive, day=4) == (True, 4, [(4, 4, 9)])


async def test_the_locks_of_many_writers_take_several_calls(monkeypatch):
    monkeypatch.setattr(locked_commits, "_WRITERS_AT_ONCE", 2)
    archive = await create_archive()
    for writer in "abc":
        await write_as(archive, writer, 1, 3)

    assert await record(archive) == (False, 2, [(1, 2, 3)])
    assert await record(archive) == (True, 3, [(1, 3, 3)])


async def test_a_lost_commit_costs_no_other_commit_its_lock():
    archive = await create_archive()
    await write_as(archive, "first", 4, 9)
    await write_as(archive, "second", 1, 3)
    archive.bucket.lose(commit_name(3))
    archive.repository = await archive.reopen()
    archive.catalog = archive.repository.catalog

    assert await record(archive) == (True, 5, [(1, 2, 9), (4, 4, 9), (5, 5, 3)])


@pytest.mark.parametrize(("mode", "ranges"), [("Governance", []), (None, []), ("lost", [(1, 2, 9)])])
async def test_a_recorded_lock_is_forgotten_only_if_its_commit_exists_without_it(mode, ranges):
    archive = await create_archive()
    await write_as(archive, "first", 2, 9)
    await write_as(archive, "second", 1, 9, "Governance")
    await record(archive)
    archive.store.lock = None
    archive.bucket.objects[commit_name(2)][0].mode = mode
    if mode == "lost":
        archive.bucket.lose(commit_name(2))

    assert await record(archive) == (True, 3, ranges)


@pytest.mark.parametrize(("until", "read_to"), [(None, 0), (noon(1), 0), (noon(1) + 1, 1)])
async def test_without_a_lock_in_the_spec_commits_are_examined_only_while_the_identity_is_locked(until, read_to):
    archive = await create_archive()
    await write_day(archive, 1)
    archive.bucket.objects[IDENTITY_NAME][0].locked_until = until

    assert await record(archive) == (True, read_to, [])


async def test_nothing_is_recorded_without_commits_or_without_the_permission_to_read_locks():
    assert await record(await create_archive(lock=BucketLock("Compliance", DAY_MS))) == (True, 0, [])

    async def refuse(action, _):
        if action == "locked_until":
            raise BucketRefusedError("access denied")

    archive = await create_archive()
    await write_day(archive, 1)
    archive.bucket.before = refuse
    assert await record(archive) == (True, 0, [])


@pytest.mark.parametrize(("day", "first"), [(1, 1), (4, 2), (5, 4), (7, 5), (8, None)])
async def test_the_first_locked_commit_moves_on_as_locks_end(day, first):
    archive = await create_archive()
    for written in range(1, 6):
        await write_day(archive, written)
    locks = LockedCommits(1, 2, 3 * DAY_MS, noon(6)), LockedCommits(4, 5, 3 * DAY_MS, noon(8))
    await archive.catalog.amend(ArchiveExpiry(first_commit=1, locked_commits=locks))

    assert await find_first_locked_commit(archive.catalog, noon(day)) == first
