"""A reader of listings keeps the page that it is reading, whatever its size."""

from unittest.mock import AsyncMock, Mock

from sluice.archive.format import replacement_chunk_lists
from sluice.archive.format.replacement_chunk_lists import ListingReader
from sluice.plan.archive.commits import KeyId


async def test_a_page_that_is_larger_than_the_cache_is_loaded_once(monkeypatch):
    chunk = Mock(key=KeyId("topic", "2027-01-31", 0))
    rewritten = Mock(place=chunk.place, first=chunk.first, end=chunk.end, base=chunk.base)
    monkeypatch.setattr(replacement_chunk_lists, "decode_chunks", lambda _, rows: rows)
    page = {"commits": range(1, 20_001), "chunks": [rewritten] * 20_000}
    load = AsyncMock(side_effect={"listings/a": {"pages": [20_000]}, "listings/a.0": page}.get)
    reader, replacement = ListingReader(load), Mock(key=chunk.key, listing="listings/a", last_commit=20_000)

    chunks = [await reader.apply([replacement], commit, [chunk]) for commit in (1, 2)]

    assert chunks == [[rewritten], [rewritten]]
    assert load.await_count == 2
