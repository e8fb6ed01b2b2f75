"""Finds and reads an archive's oldest packs, which a lifecycle rule of the bucket would delete or move first."""

import heapq
from collections.abc import Sequence
from contextlib import aclosing
from datetime import date, timedelta
from typing import Final

from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.archive.errors import BucketRefusedError, DamagedArchiveError
from sluice.archive.format.summaries import ArchivedTopic
from sluice.archive.store.interface import ObjectStore
from sluice.plan.archive.amendments import Amendments
from sluice.plan.archive.commits import Chunk, Pack

_MOVABLE_BYTES: Final = 128 * 1024
"""By default, S3 doesn't move smaller objects to another storage class."""
_MOST_COMMITS: Final = 16
_MOST_SEARCHES: Final = 8


async def find_old_packs(catalog: Catalog) -> list[Pack]:
    """The oldest packs in use that the archive writer has created, and the oldest that a Job has created.

    A rule goes by the age of an object, and a Job's packs are younger than the records in them.
    """
    topics = [topic for topic in await catalog.topics() if topic.first_day]
    chunks = [*await _find_first_written(catalog, topics), *await _find_first_rewritten(catalog, topics)]
    return list(dict.fromkeys(chunk.pack for chunk in chunks))


async def _find_first_written(catalog: Catalog, topics: Sequence[ArchivedTopic]) -> list[Chunk]:
    """Return the first chunks of the earliest day, in any topic, that is still stored as the writer wrote it.

    A heap orders the topics by their earliest possible day. After `_MOST_SEARCHES` attempts, the first chunks that were
    found at all are returned.
    """
    amendments = catalog.amendments
    starts = [(_skip_rewritten(amendments, t.topic_id, t.first_day), t.first_commit, t.topic_id) for t in topics]
    heapq.heapify(starts)
    found: list[Chunk] = []
    for _ in range(_MOST_SEARCHES):
        if not starts:
            break
        day, first_commit, topic_id = heapq.heappop(starts)
        if chunks := await _list_first_chunks(catalog, topic_id, day):
            if chunks[0].key.day == day:
                return chunks
            # The topic has no records on that day, so another topic may have older ones.
            found = found or chunks
            heapq.heappush(starts, (_skip_rewritten(amendments, topic_id, chunks[0].key.day), first_commit, topic_id))
    return found


async def _find_first_rewritten(catalog: Catalog, topics: Sequence[ArchivedTopic]) -> list[Chunk]:
    """The first chunks of the earliest rewriting whose day has neither expired nor been rewritten again."""
    amendments = catalog.amendments
    first_days = {topic.topic_id: topic.first_day for topic in topics}
    for replacement in amendments.replaced:
        topic_id, day, _ = replacement.key
        is_current = replacement in amendments.replaced_by_day.get((topic_id, day), ())[-1:]
        if is_current and topic_id in first_days and day >= first_days[topic_id]:
            return await _list_first_chunks(catalog, topic_id, day)
    return []


def _skip_rewritten(amendments: Amendments, topic_id: str, day: str) -> str:
    """The first day from ``day`` on that hasn't been rewritten in the topic."""
    while (topic_id, day) in amendments.replaced_by_day:
        day = (date.fromisoformat(day) + timedelta(days=1)).isoformat()
    return day


async def _list_first_chunks(catalog: Catalog, topic_id: str, day: str) -> list[Chunk]:
    """A topic's first chunk from a day on. If its pack is small, also one in a large pack of the next commits, if any.

    Chunks that are recorded as damaged are left out, because the Archive already reports those.
    """
    damaged = [copy for copy in catalog.amendments.expiry.damaged if copy.place.topic_id == topic_id]
    found: list[Chunk] = []
    commits: set[int] = set()
    async with aclosing(catalog.stored_chunks(topic_id, first_day=day)) as chunks:
        async for commit, chunk in chunks:
            commits.add(commit)
            if len(commits) > _MOST_COMMITS:
                break
            if any(copy.first_commit <= commit <= copy.last_commit for copy in damaged):
                continue
            is_movable = chunk.pack.size >= _MOVABLE_BYTES
            if is_movable or not found:
                found.append(chunk)
            if is_movable:
                break
    return found


async def check_pack_readable(store: ObjectStore, pack: Pack) -> None:
    """Read a pack's last byte as a restore reads a chunk: by its range and its version."""
    try:
        await store.get_range(pack.name, pack.size - 1, 1, pack.version)
    except DamagedArchiveError:
        raise DamagedArchiveError(
            f"{pack.name}, one of the oldest objects with records in {store.url}, is missing or too short. If a"
            " lifecycle rule of the bucket deletes objects, remove that rule now. Then put the object back from a copy"
            " of the bucket, and verify the archive to find all lost records",
            pack.name,
        ) from None


async def check_pack_not_hidden(store: ObjectStore, pack: Pack) -> None:
    """Raise `BucketRefusedError` if a pack still exists, but only as a noncurrent version."""
    if await _can_read(store, pack, None) or not await _can_read(store, pack, pack.version):
        return
    raise BucketRefusedError(
        f"a delete marker hides {pack.name}, one of the oldest objects with records in {store.url}. Sluice can still"
        " read the object, but a lifecycle rule that has expired it may delete it next. Remove that rule, and the"
        " delete markers"
    )


async def _can_read(store: ObjectStore, pack: Pack, version: str | None) -> bool:
    try:
        await store.get_range(pack.name, 0, 1, version)
    except DamagedArchiveError:
        return False
    return True
