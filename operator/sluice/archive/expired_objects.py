"""Deletes what has expired, and keeps locked what stays.

Deleting and locking are generators that yield after each request, so that the operator can do them a piece at a time.
They keep nothing in the bucket: after a crash they begin again.
"""

from __future__ import annotations

import re
from collections.abc import AsyncGenerator, Collection
from contextlib import aclosing
from typing import TYPE_CHECKING, Final

from sluice.archive.catalog import Catalog
from sluice.archive.chain import commit_name
from sluice.archive.errors import ObjectLockedError
from sluice.archive.store import ObjectStore
from sluice.archive.summaries import CommitSummary, cover_commits
from sluice.plan.archive.commits import ArchiveCommit
from sluice.plan.archive.expiry import add_days, find_first_needed_day
from sluice.plan.archive.following import format_key_day

if TYPE_CHECKING:
    from sluice.archive.repository import ArchiveRepository

_PAGE: Final = 1000


async def delete_expired(repository: ArchiveRepository) -> AsyncGenerator[int | None]:
    """Drop expired keys, and delete expired objects. Yields the end of the lock of each that has to stay, or None.

    No day may be written again meanwhile: its new packs aren't named anywhere yet.
    """
    catalog, keyrings, store = repository.catalog, repository.keyrings, repository.store
    expiry = (await catalog.refresh_amendments()).expiry
    if expiry.first_commit > 1:
        first_days = {topic.topic_id: topic.first_day for topic in await catalog.topics()}
        commit_day = format_key_day((await catalog.read_commit(expiry.first_commit)).time_ms)
        needed = find_first_needed_day(commit_day, first_days, expiry.kept)
        limits = {topic_id: min(needed, first_days.get(topic_id) or needed) for topic_id in expiry.kept}
        await keyrings.drop_expired(needed, limits)
        # A hold keeps a replaced key that opens erased records, but no listing names its packs.
        held = await keyrings.find_present(each.key for each in catalog.amendments.replaced)
        spared = {add_days(key.day, days) for key in held for days in (-1, 0, 1)}
        async with aclosing(_list_expired(catalog, store, add_days(needed, -1), spared)) as names:
            async for name in names:
                try:
                    if name is not None:
                        await store.delete(name)
                    yield None
                except ObjectLockedError as error:
                    yield error.until_ms
    until = await keyrings.delete_former()
    # Former keyrings open expired records only in packs that stay for another topic.
    yield until if expiry.delayed else None


async def _list_expired(
    catalog: Catalog, store: ObjectStore, first_day: str, spared_days: Collection[str]
) -> AsyncGenerator[str | None]:
    """The objects that nothing needs, and None now and then. Packs of expired days go even if no commit names them."""
    amendments, day, needed = catalog.amendments, "", set[str]()
    async for name in _list_all(store, "packs"):
        if (match := re.fullmatch(r"packs/(\d{4}-\d\d-\d\d)/\w+", name)) is None:
            continue
        if match[1] >= first_day:
            break
        if match[1] != day:
            day, needed = match[1], set()
            async for commit in _walk_days(catalog, amendments.expiry.kept, add_days(day, -1), add_days(day, 1)):
                needed.update(chunk.pack.name for chunk in await catalog.replace_chunks(commit))
                yield None
        yield None if name in needed or day in spared_days else name
    first = catalog.first_commit
    for folder in ("commits", *(f"summaries/{level}" for level in range(1, 7))):
        async for name in _list_all(store, folder):
            if re.fullmatch(rf"{folder}/\d{{20}}", name):
                if int(name[-20:]) >= first:
                    break
                yield name
    used = {
        r.listing for r in amendments.replaced if r.last_commit >= amendments.expiry.first_commit_of(r.key.topic_id)
    }
    async for name in _list_all(store, "listings"):
        yield None if name.partition(".")[0] in used else name


async def _walk_days(
    catalog: Catalog, topic_ids: Collection[str], first: str, last: str
) -> AsyncGenerator[ArchiveCommit]:
    """The commits that may have chunks of these topics with keys of these days."""

    def has_chunks(summary: CommitSummary) -> bool:
        return any(topic.first_day <= last and first <= topic.last_day for topic in summary.topics.values())

    if topic_ids and catalog.head is not None:
        blocks = cover_commits(catalog.first_commit, catalog.head.number)
        async for commit in catalog.tree.walk(blocks, topic_ids, has_chunks):
            yield commit


async def _list_all(store: ObjectStore, folder: str) -> AsyncGenerator[str]:
    after = None
    while names := await store.list(folder, after=after, limit=_PAGE, hidden=True):
        for name in names:
            yield name
        after = names[-1]


async def lock_commits(
    repository: ArchiveRepository, first: int, last: int, topic_ids: Collection[str], until: int
) -> AsyncGenerator[None]:
    """Lock these commits, and the packs and listings with their chunks of these topics, at least until then."""
    catalog, store = repository.catalog, repository.store
    listings = {each.listing for each in catalog.amendments.replaced if each.key.topic_id in topic_ids}
    async for name in _list_all(store, "listings"):
        if name.partition(".")[0] in listings:
            await store.extend_lock(name, until)
            yield None
    async for commit in catalog.commits(first, last):
        packs = {chunk.pack.name for chunk in await catalog.replace_chunks(commit) if chunk.place.topic_id in topic_ids}
        for name in (commit_name(commit.number), *sorted(packs)):
            await store.extend_lock(name, until)
            yield None
