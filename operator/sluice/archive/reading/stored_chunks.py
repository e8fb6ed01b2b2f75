"""Reads many chunks as they were stored, with one request for adjacent chunks and several requests in advance."""

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterable, Sequence
from typing import Final

from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.packs import open_chunk
from sluice.archive.repository import ArchiveRepository
from sluice.plan.archive.commits import Chunk

_REQUESTS: Final = 8
_REQUEST_BYTES: Final = 4 * 1024 * 1024
_REQUEST_CHUNKS: Final = 1000
_NEAR: Final = 128 * 1024
"""So many bytes between two chunks cost less than another request."""

_Neighbours = list[tuple[int, Chunk]]


async def read_stored_chunks(
    repository: ArchiveRepository, chunks: AsyncIterable[tuple[int, Chunk]]
) -> AsyncGenerator[tuple[int, Chunk, memoryview | DamagedArchiveError]]:
    """Yield each commit number and chunk in order, with the chunk's batches or the reason that they can't be read.

    Neighbouring chunks share a request, and up to `_REQUESTS` requests run ahead of the caller.
    """
    ahead: deque[tuple[_Neighbours, asyncio.Task[Sequence[memoryview | DamagedArchiveError]]]] = deque()
    requests = _join_neighbours(chunks)
    has_more = True
    try:
        while has_more or ahead:
            while has_more and len(ahead) < _REQUESTS:
                neighbours: _Neighbours = await anext(requests, [])
                has_more = bool(neighbours)
                if has_more:
                    ahead.append(
                        (neighbours, asyncio.create_task(_read(repository, [chunk for _, chunk in neighbours])))
                    )
            if ahead:
                neighbours, task = ahead.popleft()
                for (commit, chunk), data in zip(neighbours, await task, strict=True):
                    yield commit, chunk, data
    finally:
        for _, task in ahead:
            task.cancel()
        await asyncio.gather(*(task for _, task in ahead), return_exceptions=True)
        await requests.aclose()


async def _join_neighbours(chunks: AsyncIterable[tuple[int, Chunk]]) -> AsyncGenerator[_Neighbours]:
    """Group consecutive chunks that lie close together in one pack, so that one request can read each group."""
    group: _Neighbours = []
    async for commit, chunk in chunks:
        if group:
            first, last = group[0][1], group[-1][1]
            is_near = chunk.pack == last.pack and 0 <= chunk.at - last.at - last.size <= _NEAR
            if not is_near or chunk.at + chunk.size - first.at > _REQUEST_BYTES or len(group) >= _REQUEST_CHUNKS:
                yield group
                group = []
        group.append((commit, chunk))
    if group:
        yield group


async def _read(repository: ArchiveRepository, chunks: Sequence[Chunk]) -> Sequence[memoryview | DamagedArchiveError]:
    """Read neighbouring chunks of a pack with one request. Return each one's batches, or the error if it is damaged."""
    start = chunks[0].at
    keys = await repository.keyrings.get({chunk.key for chunk in chunks})
    try:
        size = chunks[-1].at + chunks[-1].size - start
        sealed = await repository.read_sealed(chunks, start, size)
    except DamagedArchiveError as error:
        if len(chunks) == 1:
            return [error]
        # If the pack is only too short, some chunks are intact, so read them one by one.
        return [(await _read(repository, [chunk]))[0] for chunk in chunks]
    opened: list[memoryview | DamagedArchiveError] = []
    for chunk in chunks:
        try:
            part = sealed[chunk.at - start :][: chunk.size]
            opened.append(open_chunk(repository.identity.archive_id, chunk, keys[chunk.key], part))
        except DamagedArchiveError as error:
            opened.append(error)
    return opened
