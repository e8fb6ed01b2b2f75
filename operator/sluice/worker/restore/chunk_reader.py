"""Reads the chunks that a `ChunkWalk` finds, from many packs at the same time and in bounded memory.

Adjacent chunks are read with one request.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable, Iterator
from contextlib import aclosing, suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from sluice.archive.catalog.chunk_walk import ChunkWalk, DamagedOffsets
from sluice.archive.errors import ArchiveKeyError, BucketUnreachableError, DamagedArchiveError
from sluice.archive.format.packs import PackOpener
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.retries import retry_request
from sluice.archive.transfer_window import FIRST_READ_BYTES, TransferWindow
from sluice.concurrent_tasks import run_concurrently
from sluice.plan.archive.commits import Chunk, KeyId, Pack

_GROUP_BYTES: Final = 2 * 1024 * 1024
_GROUP_CHUNKS: Final = 2048
_GROUP_REQUESTS: Final = 4
_GROUPS_AHEAD: Final = 8
"""Groups that are loaded while another is decrypted. One with a huge chunk counts as several."""
_NEAR: Final = 128 * 1024
"""So many bytes between two chunks cost less than another request."""
_MOST_KEYS: Final = 20_000
_PAUSES: Final = (0.1, 0.5)
"""Before a request is made again. Stores fail now and then, and a new session would abort a transaction."""

OpenedChunk = tuple[Chunk, bytearray]
"""A chunk with its batches, which still have erased records. One that isn't needed has none."""


@dataclass(slots=True, kw_only=True)
class _PackRange:
    """The bytes ``[begin, end)`` of a pack, for one request. ``sealed`` stays None if the pack is lost or too short."""

    pack: Pack
    begin: int
    end: int
    chunks: list[Chunk] = field(default_factory=list)
    sealed: memoryview | None = None
    opener: PackOpener | None = None


@dataclass(slots=True, kw_only=True)
class _ChunkGroup:
    """Chunks that follow each other in the walk, each with the range that has it, if it is needed."""

    full_bytes: int
    parts: list[tuple[Chunk | DamagedOffsets, _PackRange | None]] = field(default_factory=list)
    ranges: list[_PackRange] = field(default_factory=list)
    keys: set[KeyId] = field(default_factory=set)
    size: int = 0
    _last: dict[str, _PackRange] = field(default_factory=dict)

    def add(self, part: Chunk | DamagedOffsets, *, is_needed: bool) -> bool:
        """Append a chunk or a damaged range to the group, or return False if the group is full.

        A needed chunk extends the last byte range of its pack if it follows closely, and otherwise starts a new range,
        which costs a request. Any other part is stored without a range.
        """
        if self.size >= self.full_bytes or len(self.parts) >= _GROUP_CHUNKS:
            return False
        pack_range = None
        if is_needed and isinstance(part, Chunk):
            at, pack_range = part.at, self._last.get(part.pack.name)
            if pack_range is None or not 0 <= at - pack_range.end <= _NEAR:
                if len(self.ranges) >= _GROUP_REQUESTS:
                    return False
                pack_range = self._last[part.pack.name] = _PackRange(pack=part.pack, begin=at, end=at)
                self.ranges.append(pack_range)
            self.size += at + part.size - pack_range.end
            pack_range.end = at + part.size
            pack_range.chunks.append(part)
            self.keys.add(part.key)
        self.parts.append((part, pack_range))
        return True

    @property
    def weight(self) -> int:
        return max(1, self.size // _GROUP_BYTES)


class ChunkReader:
    """Reads the chunks of one walk. Those for which ``is_needed`` is false are passed on without a request."""

    def __init__(self, repository: ArchiveRepository, walk: ChunkWalk, is_needed: Callable[[Chunk], bool]) -> None:
        self._repository, self._walk, self._is_needed = repository, walk, is_needed
        # The groups in the walk's order, each with the task that loads it. None marks the end of the walk.
        self._loading: asyncio.Queue[tuple[_ChunkGroup, asyncio.Task[object]] | None] = asyncio.Queue()
        # The total weight of the queued groups, which limits their memory.
        self._weight = 0
        self._window = TransferWindow(FIRST_READ_BYTES)
        self._requested_bytes = 0
        self._has_room = asyncio.Event()
        self._keys: dict[KeyId, bytes] = {}
        self._lost_keys: dict[KeyId, str] = {}
        """The keyring, or the folder of keyrings, that each lost key was in."""

    async def read(self) -> AsyncGenerator[Iterator[OpenedChunk | DamagedOffsets]]:
        """The chunks in the walk's order, some megabytes at a time. Raises `ArchiveError`, unless for damage.

        Each chunk is decrypted when it is taken, so that it is still in the processor's cache when it is used. Take all
        of a group before asking for the next.
        """
        walking = asyncio.create_task(self._walk_ahead())
        walking.add_done_callback(lambda _: self._loading.put_nowait(None))
        try:
            while (loading := await self._loading.get()) is not None:
                # `loading` is a group of chunks and the task that downloads it.
                await loading[1]
                await self._load_keys(loading[0].keys)
                weight, opened = loading[0].weight, self._open(loading[0])
                del loading  # its sealed bytes are freed once the last chunk is taken
                self._weight -= weight
                self._has_room.set()
                yield opened
                await asyncio.sleep(0)
            await walking
        finally:
            left = [self._loading.get_nowait() for _ in range(self._loading.qsize())]
            tasks = [walking, *(loading[1] for loading in left if loading is not None)]
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _walk_ahead(self) -> None:
        group = self._make_group()
        async with aclosing(self._walk.by_commit()) as commits:
            async for found in commits:
                for part in found:
                    is_needed = isinstance(part, Chunk) and self._is_needed(part)
                    while not group.add(part, is_needed=is_needed):
                        await self._begin_loading(group)
                        group = self._make_group()
        await self._begin_loading(group)

    def _make_group(self) -> _ChunkGroup:
        return _ChunkGroup(full_bytes=min(_GROUP_BYTES, self._window.transfer_bytes))

    async def _begin_loading(self, group: _ChunkGroup) -> None:
        while self._is_full_for(group):
            self._has_room.clear()
            await self._has_room.wait()
        self._weight += group.weight
        self._requested_bytes += group.size
        self._loading.put_nowait((group, asyncio.create_task(self._load_group(group))))

    def _is_full_for(self, group: _ChunkGroup) -> bool:
        if self._requested_bytes >= self._window.total_bytes:
            return True
        return self._weight > 0 and self._weight + group.weight > _GROUPS_AHEAD

    async def _load_group(self, group: _ChunkGroup) -> None:
        with self._window.measure(group.size):
            await run_concurrently(*map(self._load, group.ranges))
        self._requested_bytes -= group.size
        self._has_room.set()

    async def _load(self, wanted: _PackRange) -> None:
        read = partial(self._repository.read_sealed, wanted.chunks, wanted.begin, wanted.end - wanted.begin)
        with suppress(DamagedArchiveError):  # `_open` reports it for each chunk
            wanted.sealed = await retry_request(read, BucketUnreachableError, _PAUSES)

    async def _load_keys(self, keys: set[KeyId]) -> None:
        """Load those of these encryption keys that aren't known yet, month by month.

        A key that can't be found is recorded in ``_lost_keys``, with the name of the damaged object.
        """
        if len(self._keys) + len(self._lost_keys) > _MOST_KEYS:
            self._keys = {}
            self._lost_keys = {}
        lacking = {key for key in keys if key not in self._keys and key not in self._lost_keys}
        for month in sorted({key.day[:7] for key in lacking}):
            wanted = {key for key in lacking if key.day.startswith(month)}
            damaged_object = f"keys/{month}"
            try:
                await self._load_present_keys(wanted)
            except DamagedArchiveError as error:
                damaged_object = error.name or damaged_object
            self._lost_keys.update({key: damaged_object for key in wanted if key not in self._keys})

    async def _load_present_keys(self, wanted: set[KeyId]) -> None:
        """Load these keys, or only those that the keyrings contain if some are missing."""
        keyrings = self._repository.keyrings
        try:
            self._keys.update(await keyrings.get(wanted))
        except ArchiveKeyError:  # a refusal of the root key is no damage, and is raised again
            present = await keyrings.find_present(wanted)
            self._keys.update(await keyrings.get(present))

    def _open(self, group: _ChunkGroup) -> Iterator[OpenedChunk | DamagedOffsets]:
        """Decrypt a group's chunks in order. Yield `DamagedOffsets` in place of each chunk that can't be read."""
        archive_id = self._repository.identity.archive_id
        lost_keys = self._lost_keys
        for part, pack_range in group.parts:
            if not isinstance(part, Chunk):  # the walk has already found these offsets damaged
                yield part
            elif pack_range is None:  # the chunk isn't needed, so it wasn't loaded
                yield part, bytearray()
            elif lost_keys and part.key in lost_keys:
                yield DamagedOffsets(part.place, part.first, part.end, (lost_keys[part.key],))
            else:
                if (opener := pack_range.opener) is None:
                    opener = pack_range.opener = PackOpener(archive_id, pack_range.pack, self._keys)
                at = part.at - pack_range.begin
                try:
                    # If the pack couldn't be loaded, the empty bytes fail like any other damage.
                    data = opener.open(
                        part, b"" if pack_range.sealed is None else pack_range.sealed[at : at + part.size]
                    )
                except DamagedArchiveError:
                    yield DamagedOffsets(part.place, part.first, part.end, (part.pack.name,))
                else:
                    yield part, data
