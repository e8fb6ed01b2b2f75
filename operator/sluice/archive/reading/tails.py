"""Reads the tails of restore points, which `worker.archiver.tail_copy` explains.

A tail isn't written again when its day is. So it can only be read until its encryption key is destroyed.
"""

from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing
from dataclasses import replace
from itertools import accumulate
from typing import Final

from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.summaries import cover_commits
from sluice.archive.reading.stored_chunks import read_stored_chunks
from sluice.archive.repository import ArchiveRepository
from sluice.plan.archive.commits import Chunk, RestorePoint
from sluice.plan.archive.tails import include_tail

_MOST_EARLIER_POINTS: Final = 6
_MOST_CHECKED_BYTES: Final = 256 * 1024 * 1024
"""The operator decrypts so much of a tail before a restore. The workers report damage in the rest."""


async def include_readable_tail(repository: ArchiveRepository, point: RestorePoint) -> RestorePoint:
    """The point with its tail. If a key of the tail was replaced, the point as if it had never had a tail."""
    keys = {chunk.key for chunk in point.tail.chunks} if point.tail else set()
    replaced = {replacement.key for replacement in repository.catalog.amendments.replaced}
    if keys and (keys & replaced or await repository.keyrings.find_present(keys) != keys):
        return replace(point, tail=None)
    return include_tail(point)


async def find_damaged_pack(repository: ArchiveRepository, chunks: Sequence[Chunk]) -> str | None:
    """The name of a pack that is missing, or in which one of these chunks of a tail doesn't decrypt."""
    for pack in dict.fromkeys(chunk.pack for chunk in chunks):
        if not await repository.missing.has_pack(pack):
            return pack.name

    async def list_first_chunks() -> AsyncGenerator[tuple[int, Chunk]]:
        # Only the first `_MOST_CHECKED_BYTES` are checked.
        for chunk, total_size in zip(chunks, accumulate(chunk.size for chunk in chunks), strict=True):
            if total_size <= _MOST_CHECKED_BYTES and chunk not in repository.missing.intact_chunks:
                yield 0, chunk  # the commit number isn't needed here

    async with aclosing(read_stored_chunks(repository, list_first_chunks())) as results:
        async for _, chunk, data in results:
            if isinstance(data, DamagedArchiveError):
                return chunk.pack.name
            repository.missing.intact_chunks.add(chunk)
    return None


async def find_unaffected_point(repository: ArchiveRepository, point: RestorePoint) -> RestorePoint | None:
    """Return a restore point shortly before ``point`` in which no open transaction holds back a partition.

    Only a few earlier points are tried, newest first. Return None if none qualifies, or if one of them is missing a
    topic of ``point``.
    """
    topic_ids = {topic.topic_id for topic in point.topics}
    for _ in range(_MOST_EARLIER_POINTS):
        second_ms = point.time_ms - point.time_ms % 1000  # users choose a point by its second
        try:
            commit = await repository.catalog.find_point(second_ms - 1)
        except DamagedArchiveError:  # that point is no alternative, and a restore of this one may not need it
            return None
        if commit is None or commit.point is None or not topic_ids <= {topic.topic_id for topic in commit.point.topics}:
            return None
        point = await include_readable_tail(repository, commit.point)
        if not point.held_back:
            return point
    return None


async def list_tail_chunks(
    repository: ArchiveRepository, topic_id: str, on_damage: Callable[[int, DamagedArchiveError], None]
) -> AsyncGenerator[tuple[int, Chunk]]:
    """Each chunk of a topic in the tails of unexpired commits that can still be decrypted, with its first commit."""
    catalog = repository.catalog
    keys = set(await repository.keyrings.list_keys([topic_id]))
    keys -= {replacement.key for replacement in catalog.amendments.replaced}
    first = catalog.amendments.expiry.first_commit_of(topic_id)
    blocks = cover_commits(first, catalog.head.number if catalog.head else 0)
    # Consecutive restore points share chunks, so skip those that the previous tail contained.
    previous: set[tuple[str, int]] = set()
    walk = catalog.tree.walk(blocks, {topic_id}, lambda summary: topic_id in summary.tails, on_damage=on_damage)
    async with aclosing(walk) as commits:
        async for commit in commits:
            if commit.point is None or commit.point.tail is None:
                continue
            for chunk in commit.point.tail.chunks:
                if chunk.key in keys and (chunk.pack.name, chunk.at) not in previous:
                    yield commit.number, chunk
            previous = {(chunk.pack.name, chunk.at) for chunk in commit.point.tail.chunks}
