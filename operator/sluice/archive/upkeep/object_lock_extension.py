"""Extends the object locks of amendments, of archive commits, and of the objects that the commits refer to.

Each call locks a few hundred objects.
"""

from bisect import bisect_left
from collections.abc import Collection
from contextlib import aclosing
from typing import Final, NamedTuple

from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.chain import amendment_name, commit_name
from sluice.archive.format.summaries import cover_commits
from sluice.archive.keys.sealing import parsing
from sluice.archive.repository import ArchiveRepository
from sluice.plan.archive.commits import ArchiveCommit

_OBJECTS: Final = 200


class LockedBatch(NamedTuple):
    """The numbers up to ``last`` are locked. ``damaged`` objects are missing, or what they name is unknown."""

    last: int
    damaged: list[str]


async def lock_amendments(repository: ArchiveRepository, first: int, last: int, until: int) -> LockedBatch:
    """Lock the first few of these amendments at least until then."""
    numbers = range(first, last + 1)[:_OBJECTS]
    missing = await repository.store.extend_locks(dict.fromkeys(map(amendment_name, numbers)), until)
    return LockedBatch(numbers[-1], missing)


async def lock_commits(
    repository: ArchiveRepository, topic_ids: Collection[str], first: int, last: int, until: int
) -> LockedBatch:
    """Lock the first few of these commits, and the packs and listings with their chunks of these topics.

    The batch ends at about `_OBJECTS` objects, and the result contains the last commit that it covers. ``until`` is the
    earliest time at which the locks may end.
    """
    catalog, done = repository.catalog, min(last, first + _OBJECTS - 1)
    versions: dict[str, str | None] = {}
    damaged = set[str]()
    listings = _HeldListings(catalog, topic_ids)
    commits = catalog.tree.walk(
        cover_commits(first, done),
        set(topic_ids),
        lambda _: True,
        on_damage=lambda number, _: damaged.add(commit_name(number)),
    )
    async with aclosing(commits):
        async for commit in commits:
            try:
                versions |= {chunk.pack.name: chunk.pack.version for chunk in await catalog.replace_chunks(commit)}
                versions |= dict.fromkeys(await listings.list_objects(commit))
            except DamagedArchiveError as error:
                damaged.add(error.name or commit_name(commit.number))
            if len(versions) + commit.number - first >= _OBJECTS:
                done = commit.number
                break
    versions |= dict.fromkeys(map(commit_name, range(first, done + 1)))
    return LockedBatch(done, sorted(damaged.union(await repository.store.extend_locks(versions, until))))


class _HeldListings:
    """The listings of some topics."""

    def __init__(self, catalog: Catalog, topic_ids: Collection[str]) -> None:
        self._catalog = catalog
        self._pages: dict[str, list[int]] = {}
        self._by_day: dict[tuple[str, str], list[str]] = {}
        for replaced in catalog.amendments.replaced:
            if replaced.listing and replaced.key.topic_id in topic_ids:
                self._by_day.setdefault(replaced.key[:2], []).append(replaced.listing)

    async def list_objects(self, commit: ArchiveCommit) -> list[str]:
        """The listings that may replace chunks of a commit, each with its page for that commit."""
        expiry = self._catalog.amendments.expiry
        names = []
        for topic_id, day in {chunk.key[:2] for chunk in commit.chunks}:
            if commit.number < expiry.first_commit_of(topic_id):
                continue
            for listing in self._by_day.get((topic_id, day), ()):
                if listing not in self._pages:
                    document = await self._catalog.tree.load(listing)
                    with parsing(listing):
                        self._pages[listing] = document["pages"]
                names.append(listing)
                page = bisect_left(self._pages[listing], commit.number)
                if page < len(self._pages[listing]):
                    names.append(f"{listing}.{page}")
        return names
