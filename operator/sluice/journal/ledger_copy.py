"""The operator's copy of the replays in a ledger, so that it reads the whole topic once, and then only new records.

Every use begins with `LedgerCopy.catch_up`, so the copy is as current as a read of the whole topic would be.
"""

import asyncio
import re
import sys
import zlib
from collections.abc import Collection, Sequence
from contextlib import aclosing
from dataclasses import dataclass, replace
from typing import Final

from sluice.journal.internal_topic import InternalTopic, InternalTopicBounds, InternalTopicCursor, KeyAndValue

MOST_BYTES: Final = 32 * 1024 * 1024
"""The size limit of one copy, which is enough for about 30,000 small replays."""
_REPLAY_BYTES: Final = 500
"""The memory that a replay takes beside its compressed entry."""
_TOPIC_ID: Final = re.compile(rb'Id": ?"([^"]+)"')
"""Finds the topic ids in an entry, which is much cheaper than parsing its JSON."""


@dataclass(frozen=True, slots=True)
class CopiedEntry:
    """The entry of a replay's highest stage, and the ranks of all stages that the ledger has recorded."""

    ranks: tuple[int, ...]
    topic_ids: tuple[str, ...]
    compressed: bytes

    @property
    def text(self) -> str:
        """The value of the entry's record."""
        return zlib.decompress(self.compressed).decode(errors="replace")

    @property
    def size(self) -> int:
        """The memory that the replay takes, in bytes."""
        return _REPLAY_BYTES + len(self.compressed)


class LedgerCopy:
    """Follows one ledger topic. ``stages`` are the prefixes of the replays' record keys, from the lowest stage on."""

    def __init__(self, stages: Sequence[str]) -> None:
        self._ranks = {stage: rank for rank, stage in enumerate(stages)}
        self._turn = asyncio.Lock()
        # The part of the topic that was read, and its last record, which the next read has to find again.
        self._bounds: InternalTopicBounds | None = None
        self._last: KeyAndValue | None = None
        self._size = 0
        # The number of replay records read so far. A topic's version is this number at the last record about the topic.
        self._records = 0
        self._versions: dict[str, int] = {}
        self.entries: dict[str, CopiedEntry] | None = {}
        """By the replay's key. None if the ledger has to be read instead, as when it is too large for a copy."""

    async def catch_up(self, topic: InternalTopic) -> None:
        """Read the records that are new. Raises `KafkaError` if the topic can't be read."""
        async with self._turn:
            bounds = await topic.read_bounds()
            if bounds is None:
                self._clear()
            elif bounds != self._bounds and not await self._continue(topic, bounds):
                await self._start_over(topic, bounds)

    def get_version(self, topic_id: str) -> int:
        """A number that changes whenever the replays from or to a topic change."""
        return self._versions.get(topic_id, 0)

    def find_entries(self, topic_ids: Collection[str]) -> list[tuple[str, CopiedEntry]] | None:
        """The keys and entries of the replays from or to these topics; None if the ledger has to be read instead."""
        if self.entries is None:
            return None
        wanted = set(topic_ids)
        return [(key, entry) for key, entry in self.entries.items() if not wanted.isdisjoint(entry.topic_ids)]

    async def _continue(self, topic: InternalTopic, bounds: InternalTopicBounds) -> bool:
        """Read on from the last known record. False if that record isn't there any more, as after a loss of data."""
        known = self._bounds
        if known is None or (known.topic_id, known.start) != (bounds.topic_id, bounds.start):
            return False
        cursor = InternalTopicCursor(known.topic_id, known.end - 1)
        last = self._last
        async with aclosing(topic.records(cursor)) as records:
            if last is None or await anext(records, None) != last:
                return False
            async for record in records:
                self._add(record)
                last = record
        self._last = last
        self._bounds = bounds._replace(end=cursor.offset)
        return True

    async def _start_over(self, topic: InternalTopic, bounds: InternalTopicBounds) -> None:
        self._clear()
        cursor = InternalTopicCursor()
        async with aclosing(topic.records(cursor)) as records:
            async for record in records:
                self._add(record)
                self._last = record
        self._bounds = InternalTopicBounds(cursor.topic_id, bounds.start, cursor.offset)

    def _clear(self) -> None:
        self._bounds = None
        self._last = None
        self._size = 0
        self._versions = {}
        self.entries = {}

    def _add(self, record: KeyAndValue) -> None:
        """Apply one record of a replay to the copy, and change the versions of its topics. Ignore other records.

        The entries are given up (None) if the record deletes a stage, or if the copy becomes too large.
        """
        record_key, value = record
        stage, _, key = (record_key or b"").decode(errors="replace").partition(":")
        if stage not in self._ranks:
            return
        self._records += 1
        if not value:
            # Somebody has removed a stage. The copy has neither its topics, nor the stage below it that counts now.
            self._versions = dict.fromkeys(self._versions, self._records)
            self.entries = None
            return
        topic_ids = tuple({sys.intern(found.decode(errors="replace")) for found in _TOPIC_ID.findall(value)})
        self._versions.update(dict.fromkeys(topic_ids, self._records))
        if self.entries is not None:
            self._store(self.entries, key, self._ranks[stage], topic_ids, value)
        if self._size > MOST_BYTES:
            self.entries = None

    def _store(self, entries: dict[str, CopiedEntry], key: str, rank: int, ids: tuple[str, ...], value: bytes) -> None:
        before = entries.get(key)
        ranks = (rank,) if before is None else tuple({*before.ranks, rank})
        if before is not None and rank < max(ranks):  # a write that arrived late
            entries[key] = replace(before, ranks=ranks)
            return
        entries[key] = CopiedEntry(ranks, ids, zlib.compress(value, level=1))
        self._size += entries[key].size - (before.size if before else 0)
