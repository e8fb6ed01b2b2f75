"""Reads ranges of commits through their summaries, with a cache of bounded size, and writes the summaries."""

import asyncio
from collections.abc import AsyncGenerator, Callable, Container, Iterable
from contextlib import suppress
from typing import Final

from cachetools import LRUCache

from sluice.archive.errors import ArchiveKeyError, DamagedArchiveError, NameTakenError
from sluice.archive.format.chain import CommitChain, commit_name
from sluice.archive.format.summaries import CommitBlock, CommitSummary, decode_summary, encode_summary, summarize_commit
from sluice.archive.keys.sealing import Document, parsing
from sluice.concurrent_tasks import run_concurrently
from sluice.plan.archive.commits import ArchiveCommit

CACHE_BYTES: Final = 16 * 1024 * 1024
_ENTRY_BYTES: Final = 300
"""Memory for an entry of the cache, besides its object."""
_GETS_AT_ONCE: Final = 16


def explain_lost_commit(error: DamagedArchiveError) -> DamagedArchiveError:
    """The error for a commit that no summary stands in for."""
    return DamagedArchiveError(
        f"{error}. If you have no copy of the object, the archive can only be read in part, and you have to continue"
        " archiving in a new prefix",
        error.name,
    )


def offer_later_records(last_lost: int) -> str:
    """The sentences that offer to give up the commits up to a lost one, which a restore point follows."""
    return (
        f"To restore or read only the records that were archived after the loss, add {commit_name(last_lost)} to"
        " spec.restoreFrom.allowMissing or archive read --allow-missing. This is sufficient if the lost commits are"
        " older than spec.keep"
    )


class CommitTree:
    """Objects are cached as stored, which takes a twentieth of the memory. It yields to the event loop after each."""

    def __init__(self, chain: CommitChain) -> None:
        self._chain = chain
        self._cache: LRUCache[str, bytes] = LRUCache(CACHE_BYTES, _weigh)
        self._summarized: set[CommitBlock] = set()
        """The blocks that `summarize` last found complete. A large cluster's summaries don't all fit in the cache."""

    @property
    def cached_bytes(self) -> int:
        """The memory that the cache uses."""
        return int(self._cache.currsize)

    def limit_cache(self, most_bytes: int) -> None:
        """Continue with an empty cache of this size."""
        self._cache = LRUCache(most_bytes, _weigh)

    async def load(self, name: str) -> Document:
        """The contents of an object that must exist."""
        return self._chain.objects.open(name, await self._require(name))

    async def read_commit(self, number: int) -> ArchiveCommit:
        """One commit, which must exist."""
        return self._chain.decode(number, await self._require(CommitBlock(0, number).name))

    async def has_commit(self, number: int) -> bool:
        """Whether a plain GET finds a commit. It is cached, so `read_commit` needs no second request."""
        return await self._get(commit_name(number)) is not None

    async def walk(
        self,
        blocks: Iterable[CommitBlock],
        wanted: Container[str] | None,
        enter: Callable[[CommitSummary], bool],
        *,
        backwards: bool = False,
        whole: bool = False,
        on_damage: Callable[[int, DamagedArchiveError], None] | None = None,
    ) -> AsyncGenerator[ArchiveCommit]:
        """Yield the commits in ``blocks``. A block is one commit (level 0), or a range of commits with a summary.

        A range is skipped if ``enter`` returns False for its summary. Otherwise, or if the summary can't be read, it is
        split into smaller blocks. ``wanted`` limits the decoded data to these topic ids, and None means all topics.

        Unless ``whole``, commits have no positions, and summaries have their ``runs`` in place of ``partitions``. With
        ``on_damage``, the number of an unreadable commit is passed to that function, and the walk continues.
        """
        # The next block is at the end of this list.
        order = 1 if backwards else -1
        ahead = list(blocks)[::order]
        fetched: dict[CommitBlock, bytes | None] = {}
        while ahead:
            if ahead[-1] not in fetched:
                await self._prefetch(ahead[-_GETS_AT_ONCE:], fetched)
            await asyncio.sleep(0)
            block = ahead.pop()
            data = fetched.pop(block)
            if block.level == 0:
                commit = await self._decode_commit(block, data, wanted, whole, on_damage)
                if commit is not None:
                    yield commit
                continue
            summary = self._decode_summary(block, data, wanted, whole)
            if summary is None or enter(summary):
                ahead += block.split()[::order]

    async def _prefetch(self, blocks: Iterable[CommitBlock], fetched: dict[CommitBlock, bytes | None]) -> None:
        """Fetch the blocks that aren't in ``fetched`` yet concurrently, and add them to it."""
        missing = [block for block in blocks if block not in fetched]
        objects = await run_concurrently(*map(self._try_to_fetch, missing))
        fetched.update(zip(missing, objects, strict=True))

    async def add_up(
        self, total: CommitSummary, blocks: Iterable[CommitBlock], wanted: Container[str] | None = None
    ) -> None:
        """Add these blocks to ``total``."""

        def add_whole(summary: CommitSummary) -> bool:
            total.add(summary)
            return False

        async for commit in self.walk(blocks, wanted, add_whole, whole=True):
            total.add(summarize_commit(commit))

    async def summarize(self, blocks: Iterable[CommitBlock], most: int) -> int:
        """Write up to ``most`` missing summaries for these blocks, and return the number written.

        A block's summary adds up those of its parts, so the parts come first. Damage is raised only at the end, so that
        it doesn't prevent the other summaries.
        """
        written = 0
        damage: list[DamagedArchiveError] = []

        async def complete(block: CommitBlock) -> bool:
            """Write the missing summaries in a block, and return whether the block is now summarized."""
            nonlocal written
            if block.level == 0 or block in self._summarized or await self._get(block.name) is not None:
                return True
            parts = block.split()
            parts_completed = [written < most and await complete(part) for part in parts]
            if not all(parts_completed) or written >= most:
                return False
            total = CommitSummary()
            try:
                await self.add_up(total, parts)
            except DamagedArchiveError as error:
                damage.append(error)
                return False
            with suppress(NameTakenError):  # another process was quicker
                self._remember(block.name, await self._chain.objects.create(block.name, encode_summary(total)))
            written += 1
            return True

        self._summarized = {block for block in blocks if written < most and await complete(block)}
        if damage:
            raise explain_lost_commit(damage[0])
        return written

    async def _decode_commit(
        self,
        block: CommitBlock,
        data: bytes | None,
        wanted: Container[str] | None,
        whole: bool,
        on_damage: Callable[[int, DamagedArchiveError], None] | None,
    ) -> ArchiveCommit | None:
        """None if the commit can't be read and was passed to ``on_damage``. Without ``data``, it is fetched again."""
        try:
            data = data or await self._require(block.name)
            return self._chain.decode(block.last, data, wanted, with_positions=whole)
        except DamagedArchiveError as error:
            if on_damage is None:
                raise
            on_damage(block.last, error)
            return None

    def _decode_summary(
        self, block: CommitBlock, data: bytes | None, wanted: Container[str] | None, whole: bool
    ) -> CommitSummary | None:
        """None if it is missing or damaged: its parts have the same facts, and `verify` reports the damage."""
        if data is None:
            return None
        try:
            with parsing(block.name):
                return decode_summary(self._chain.objects.open(block.name, data), wanted, whole=whole)
        except DamagedArchiveError, ArchiveKeyError:
            return None

    async def _try_to_fetch(self, block: CommitBlock) -> bytes | None:
        """None if it is missing or damaged. For a commit, that is raised only once it is needed."""
        try:
            return await (self._get(block.name) if block.level else self._require(block.name))
        except DamagedArchiveError, ArchiveKeyError:
            return None

    async def _get(self, name: str) -> bytes | None:
        if (data := self._cache.get(name)) is None:
            data = await self._chain.objects.store.get(name)
            if data is None or not self._chain.objects.is_authentic(name, data):
                return data
        return self._remember(name, data)

    async def _require(self, name: str) -> bytes:
        return self._remember(name, self._cache.get(name) or await self._chain.objects.require(name))

    def _remember(self, name: str, data: bytes) -> bytes:
        if name not in self._cache and _weigh(data) <= self._cache.maxsize:  # the cache would raise for a larger object
            self._cache[name] = data
        return data


def _weigh(data: bytes) -> int:
    return len(data) + _ENTRY_BYTES
