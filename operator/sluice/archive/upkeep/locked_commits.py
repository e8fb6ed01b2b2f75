"""Reads from the bucket how long the archive writer has locked its commits in Compliance mode.

A writer locks all its commits for the same time, so one commit of each writer is enough. Each commit is looked at soon
after it was written, because a hold may extend its lock later for the sake of other topics.
"""

from dataclasses import replace
from typing import Final

from sluice.archive.catalog.future_dated_commits import find_last_old_commit
from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.archive.errors import BucketRefusedError, DamagedArchiveError
from sluice.archive.format.chain import commit_name
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.identity import IDENTITY_NAME
from sluice.archive.store.interface import ObjectStore
from sluice.plan.archive.amendments import LockedCommits
from sluice.plan.archive.commits import ArchiveCommit
from sluice.plan.archive.compliance_locks import (
    add_locked_commits,
    find_unlocked_time,
    forget_ended_locks,
    has_locks,
    measure_first_locks,
)

_WRITERS_AT_ONCE: Final = 25


async def record_locks(repository: ArchiveRepository, now_ms: int) -> bool:
    """Record the locks of new commits in the archive's expiry. Returns False if it has to be called again."""
    catalog = repository.catalog
    head = catalog.head
    if head is None or not await _may_have_locks(repository, now_ms):
        return True
    expiry = forget_ended_locks(catalog.amendments.expiry, now_ms)
    ranges = tuple([locked for locked in expiry.locked_commits if await _is_still_locked(repository.store, locked)])
    first = max(expiry.locks_read_to + 1, expiry.first_commit)
    # A writer locks all its commits for the same duration, so each step reads one lock for all commits of a writer.
    for _ in range(_WRITERS_AT_ONCE):
        if first > head.number:
            break
        last = await _find_last_of_writer(catalog, first, head)
        if last is None:
            first += 1
            continue
        until = await repository.store.locked_until(commit_name(last.number), "Compliance")
        locked = measure_first_locks(first, last.number, last.time_ms, until)
        if locked is not None:
            ranges = add_locked_commits(ranges, locked)
        first = last.number + 1
    await catalog.amend(replace(expiry, locked_commits=ranges, locks_read_to=first - 1))
    return first > head.number


async def find_first_locked_commit(catalog: Catalog, now_ms: int) -> int | None:
    """The first commit whose recorded lock is in force."""
    for locked in forget_ended_locks(catalog.amendments.expiry, now_ms).locked_commits:
        unlocked = await find_last_old_commit(catalog, find_unlocked_time(locked, now_ms), now_ms)
        first = max(locked.first, unlocked.number + 1 if unlocked else 0)
        if first <= locked.last:
            return first
    return None


async def _may_have_locks(repository: ArchiveRepository, now_ms: int) -> bool:
    """Whether any object may be locked. An archive's identity is locked for longer than all its commits."""
    if repository.store.lock is not None or has_locks(repository.catalog.amendments.expiry, now_ms):
        return True
    try:
        return (await repository.store.locked_until(IDENTITY_NAME) or 0) > now_ms
    except BucketRefusedError:  # an Archive that has never had a lock needs no permission to read locks
        return False


async def _is_still_locked(store: ObjectStore, locked: LockedCommits) -> bool:
    """Whether the bucket has these locks. A copy of the bucket has the amendments, but not the locks."""
    name = commit_name(locked.last)
    return await store.locked_until(name, "Compliance") is not None or await store.get_oldest(name) is None


async def _find_last_of_writer(catalog: Catalog, first: int, head: ArchiveCommit) -> ArchiveCommit | None:
    """The last commit by the writer of the commit ``first``, or an earlier one before a lost commit.

    None if ``first`` is lost.
    """
    low = await _try_to_read(catalog, first)
    if low is None:
        return None
    if low.writer == head.writer:
        return head
    high = head.number
    while high - low.number > 1:
        middle = (low.number + high) // 2
        commit = await _try_to_read(catalog, middle)
        if commit is not None and commit.writer == low.writer:
            low = commit
        else:
            high = middle
    return low


async def _try_to_read(catalog: Catalog, number: int) -> ArchiveCommit | None:
    try:
        return await catalog.read_commit(number)
    except DamagedArchiveError:  # a verification reports it
        return None
