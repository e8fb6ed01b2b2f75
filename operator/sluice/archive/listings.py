"""Listings: the chunks that replace those of a key, by commit, in pages."""

from __future__ import annotations

import os
from bisect import bisect_left
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from sluice.archive.documents import IndexTable, decode_chunks, encode_chunks, number_rows
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.sealing import RESTORE_OBJECT, Document, SealedObjects, parsing
from sluice.plan.archive.commits import Chunk, KeyId

_PAGE_CHUNKS: Final = 1000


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


async def apply_listing(
    load: Callable[[str], Awaitable[Document]], listing: str, key: KeyId, commit: int, chunks: Sequence[Chunk]
) -> list[Chunk]:
    """A commit's chunks, with those of ``key`` replaced."""
    index = await load(listing)
    with parsing(listing):
        (pages,) = number_rows([index["pages"]])
    listed = []
    if (number := bisect_left(pages, commit)) < len(pages):
        page = await load(name := f"{listing}.{number}")
        with parsing(name):
            rows = [row for of, row in zip(page["commits"], page["chunks"], strict=True) if of == commit]
            listed = decode_chunks(page, rows)
    offsets = [(chunk.place, chunk.first, chunk.end, chunk.base) for chunk in chunks if chunk.key == key]
    if offsets != [(chunk.place, chunk.first, chunk.end, chunk.base) for chunk in listed]:
        raise DamagedArchiveError(f"the object {listing} lacks chunks of commit {commit}; {RESTORE_OBJECT}", listing)
    return [listed.pop(0) if chunk.key == key else chunk for chunk in chunks]
