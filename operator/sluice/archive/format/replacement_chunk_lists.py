"""Writes and reads *listings*, which list the chunks that replace the chunks of an old encryption key.

A listing is ordered by archive commit, and divided into pages.
"""

import asyncio
import os
from bisect import bisect_left, bisect_right
from collections.abc import Awaitable, Callable, Container, Sequence
from typing import Final
from weakref import WeakValueDictionary

from cachetools import LRUCache

from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.documents import IndexTable, decode_chunks, encode_chunks
from sluice.archive.keys.sealing import RESTORE_OBJECT, Document, SealedObjects, parsing
from sluice.plan.archive.amendments import ReplacedKey
from sluice.plan.archive.commits import Chunk, KeyId

_PAGE_CHUNKS: Final = 1000
_KEPT_ROWS: Final = 16_000
"""Rows of pages that a reader keeps decoded: about 6 MB."""


class ListingWriter:
    """Writes one listing. Its objects' names all begin with ``name``."""

    def __init__(self, objects: SealedObjects) -> None:
        self.name = f"listings/{os.urandom(16).hex()}"
        self._objects = objects
        self._pages: list[int] = []
        self._rows: list[tuple[int, Chunk]] = []

    async def add(self, commit: int, chunk: Chunk) -> None:
        """Add the replacement of the next chunk that `Catalog.stored_chunks` yields for the key."""
        if len(self._rows) >= _PAGE_CHUNKS and commit != self._rows[-1][0]:
            await self._write_page()
        self._rows.append((commit, chunk))

    async def finish(self) -> str:
        """Store the rest, and return the name for `ReplacedKey`."""
        if self._rows:
            await self._write_page()
        await self._objects.create(self.name, {"pages": self._pages})
        return self.name

    async def _write_page(self) -> None:
        topics: IndexTable[str] = IndexTable()
        tables = encode_chunks((chunk for _, chunk in self._rows), topics)
        page = {**tables, "commits": [commit for commit, _ in self._rows], "topics": list(topics)}
        await self._objects.create(f"{self.name}.{len(self._pages)}", page)
        self._pages.append(self._rows[-1][0])
        self._rows = []


class ListingReader:
    """Applies listings to commits. It keeps the objects that it used last, since a page serves many commits."""

    def __init__(self, load: Callable[[str], Awaitable[Document]]) -> None:
        self._load = load
        self._kept: LRUCache[str, Document] = LRUCache(_KEPT_ROWS, _weigh)
        self._loading: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def apply(self, of_day: Sequence[ReplacedKey], commit: int, chunks: Sequence[Chunk]) -> Sequence[Chunk]:
        """Return a commit's chunks, with those of replaced encryption keys exchanged for their rewritten chunks.

        ``of_day`` contains the replacements of one topic and day, oldest first.
        """
        replaced = await self._apply_newest(of_day, commit, chunks)
        if replaced is not None:
            return replaced
        for replacement in of_day:
            if commit > replacement.last_commit or not any(chunk.key == replacement.key for chunk in chunks):
                continue
            listed = await self._list(replacement.listing, commit)
            replaced = _exchange(chunks, {replacement.key}, listed)
            if replaced is None:
                raise DamagedArchiveError(
                    f"the object {replacement.listing} is missing chunks of archive commit {commit}; {RESTORE_OBJECT}",
                    replacement.listing,
                )
            chunks = replaced
        return chunks

    async def _apply_newest(
        self, of_day: Sequence[ReplacedKey], commit: int, chunks: Sequence[Chunk]
    ) -> Sequence[Chunk] | None:
        """Try to apply only the newest of several replacements. Returns None if the others are needed too.

        A Job moves all of a day's chunks to one key, so the listings in between rarely matter.
        """
        *earlier, newest = of_day
        if not earlier or commit > newest.last_commit:
            return None
        if not all(replacement.key < newest.key for replacement in earlier):
            return None
        topic_day = newest.key[:2]
        keys = {chunk.key for chunk in chunks if chunk.key[:2] == topic_day}
        return _exchange(chunks, keys, await self._list(newest.listing, commit))

    async def _list(self, listing: str, commit: int) -> list[Chunk]:
        index = await self._get(listing)
        with parsing(listing):
            if (number := bisect_left(index["pages"], commit)) == len(index["pages"]):
                return []
        page = await self._get(name := f"{listing}.{number}")
        with parsing(name):
            commits = page["commits"]
            return decode_chunks(page, page["chunks"][bisect_left(commits, commit) : bisect_right(commits, commit)])

    async def _get(self, name: str) -> Document:
        async with self._loading.setdefault(name, asyncio.Lock()):  # commits that are read side by side share a page
            if name not in self._kept:
                self._kept[name] = await self._load(name)
            return self._kept[name]


def _weigh(document: Document) -> int:
    """The rows of an object, but at most half of the cache, so that an index and a page of any size fit together."""
    rows = 50 + len(document.get("chunks", ())) + len(document.get("pages", ())) // 10
    return min(rows, _KEPT_ROWS // 2)


def _exchange(chunks: Sequence[Chunk], keys: Container[KeyId], listed: Sequence[Chunk]) -> list[Chunk] | None:
    """The chunks with the ``listed`` ones in place of those of these keys, or None if their offsets differ."""
    offsets = [(chunk.place, chunk.first, chunk.end, chunk.base) for chunk in chunks if chunk.key in keys]
    if offsets != [(chunk.place, chunk.first, chunk.end, chunk.base) for chunk in listed]:
        return None
    new = iter(listed)
    return [next(new) if chunk.key in keys else chunk for chunk in chunks]
