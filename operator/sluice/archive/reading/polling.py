"""Keeps an open archive up to date with a few GET requests. A listing costs as much as twelve of them.

Commits, amendments and keyrings have consecutive numbers. So if the newest known object is still there and the next
number is free, nothing has changed. The only exception is an object that was hidden or lost before it was seen here.
`Catalog.refresh` finds those, so call it from time to time.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from sluice.archive.errors import ArchiveKeyError, DamagedArchiveError
from sluice.archive.format.chain import amendment_name, commit_name, digest_of

if TYPE_CHECKING:
    from sluice.archive.repository import ArchiveRepository
    from sluice.archive.store.interface import ObjectStore

_MOST_NEW_COMMITS: Final = 8
"""Beyond this number, a search for the newest commit is quicker than reading each one."""


async def poll_archive(repository: ArchiveRepository) -> bool:
    """Add the new commits to the catalog. Returns False if anything else has changed, so that it needs a refresh."""
    catalog = repository.catalog
    if catalog.first_ignored is not None:  # it must not get the commits that follow
        return False
    if await repository.keyrings.poll_index_keys() != catalog.commit_chain.objects.index_keys:
        return False
    chain = catalog.amendment_chain
    if await repository.store.get(amendment_name(chain.amendments.count + 1)) is not None:
        return False
    if not await _is_unchanged(repository.store, amendment_name, chain.amendments.count, chain.digest):
        return False
    return await _follow_commits(repository)


async def _follow_commits(repository: ArchiveRepository) -> bool:
    """Advance the catalog's head by probing the next commit numbers. Return False if a full refresh is needed."""
    catalog = repository.catalog
    known = catalog.head
    first = known.number if known else 0
    last = first
    while await catalog.tree.has_commit(last + 1):
        last += 1
        if last - first > _MOST_NEW_COMMITS:
            return False
    if last == first:
        return await _is_unchanged(repository.store, commit_name, first, known.digest if known else "")
    try:
        head = await catalog.read_commit(last)
    except DamagedArchiveError, ArchiveKeyError:
        return False  # the refresh reads the keys again, or raises the error with its remedies
    if all(timeline.number != head.timeline for timeline in catalog.amendments.timelines):
        return False  # the amendment that starts this archive generation is new, or hidden
    catalog.commit_chain.note_commit(last)
    if catalog.head is None or catalog.head.number < last:  # a concurrent task may already have read further
        catalog.head = head
    return True


async def _is_unchanged(store: ObjectStore, name_of: Callable[[int], str], number: int, digest: str) -> bool:
    """Whether the bucket still contains a link with this hash. The number 0 means that the chain is empty."""
    if number == 0:
        return True
    data = await store.get(name_of(number))
    return data is not None and digest_of(data) == digest
