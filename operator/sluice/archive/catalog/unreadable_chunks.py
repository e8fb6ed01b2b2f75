"""The chunks in lost or damaged packs, listings and commits, which a Job that rewrites days can't read."""

from collections.abc import Collection
from contextlib import aclosing
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Final

from sluice.archive.catalog.damage import MOST_DAMAGED_COPIES, join_damaged
from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.summaries import cover_commits
from sluice.plan.archive.commits import Chunk, DamagedCopy, KeyId, Pack
from sluice.plan.archive.offset_ranges import join_ranges
from sluice.plan.archive.writer_full_copy_decisions import WRITER_NOTICE, format_key_day

_NOTICE_MS: Final = WRITER_NOTICE // timedelta(milliseconds=1)
_PLACEHOLDER: Final = "/damaged"
_MOST_ENTRIES: Final = 10


@dataclass
class UnreadableObjects:
    """The objects that keep days from being written again, so that the old encryption keys of these days remain.

    Attributes:
        allowed: the Archive's ``allowMissing``. These objects don't do so, and their records are given up.
        days: by topic id and day.
        error: that of the first object.
    """

    allowed: Collection[str] = ()
    names: set[str] = field(default_factory=set)
    days: set[tuple[str, str]] = field(default_factory=set)
    error: DamagedArchiveError | None = None

    def is_allowed(self, name: str) -> bool:
        """Whether the user has confirmed the loss of an object, or of a directory that contains it."""
        return any(name == entry or (entry.endswith("/") and name.startswith(entry)) for entry in self.allowed)

    def list_entries(self) -> list[str]:
        """The entries for ``allowMissing``: the names, or the deepest directories that are few enough."""
        entries = self.names
        for depth in (2, 1):
            if len(entries) > _MOST_ENTRIES:
                entries = {_find_directory(name, depth) for name in self.names}
        return sorted(entries)

    def note(self, key: KeyId, name: str, error: DamagedArchiveError) -> None:
        """Add an object that has, or may have, chunks of this key."""
        if not self.is_allowed(name):
            self.names.add(name)
            self.days.add((key.topic_id, key.day))
            self.error = self.error or error


def _find_directory(name: str, depth: int) -> str:
    directories = name.split("/")[:-1]
    return "/".join(directories[:depth]) + "/"


def make_placeholder(chunk: Chunk, key: KeyId) -> Chunk:
    """The replacement of an unreadable chunk. It stays unreadable, so that readers take another copy or report it."""
    return chunk._replace(key=key, pack=Pack(f"packs/{key.day}{_PLACEHOLDER}", None, 0, b""))


def is_placeholder(chunk: Chunk) -> bool:
    """Whether a chunk has replaced an unreadable one, whose encryption key is destroyed."""
    return chunk.pack.name.endswith(_PLACEHOLDER)


async def record_given_up(catalog: Catalog, copies: Collection[DamagedCopy]) -> None:
    """Add to the damaged copies, so that the writer copies these records again if Kafka still has them."""
    if copies:
        joined = join_damaged({*catalog.amendments.expiry.damaged, *copies})
        newest = sorted(joined, key=lambda copy: copy.last_commit)[-MOST_DAMAGED_COPIES:]
        await catalog.record_damage(newest)


async def find_days_of_commits(catalog: Catalog, numbers: Collection[int]) -> list[tuple[str, str]]:
    """Return the first and last day of the encryption keys that each run of these commits may use.

    The days are estimated from the times of the commits around the run. Without an earlier time, the first day is "".
    """
    head = catalog.head
    spans = []
    for first, end in join_ranges([(number, number + 1) for number in numbers]):
        before_ms = await _find_time(catalog, catalog.first_commit, first - 1, backwards=True)
        after_ms = await _find_time(catalog, end, head.number if head else 0, backwards=False)
        if after_ms is None:
            after_ms = head.time_ms if head else 0
        first_day = "" if before_ms is None else format_key_day(min(before_ms, after_ms) - _NOTICE_MS)
        spans.append((first_day, format_key_day(max(before_ms or 0, after_ms))))
    return spans


async def _find_time(catalog: Catalog, first: int, last: int, *, backwards: bool) -> int | None:
    """The time of the first or the last of these commits that can be read."""
    blocks = cover_commits(first, last)
    walk = catalog.tree.walk(blocks, (), lambda _: True, backwards=backwards, on_damage=lambda *_: None)
    async with aclosing(walk) as commits:
        async for commit in commits:
            return commit.time_ms
    return None
