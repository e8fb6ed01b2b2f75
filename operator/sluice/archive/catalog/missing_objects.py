"""Finds the objects that a copy or a replica of a live archive is missing, although the archive can be opened.

The writer stores a commit after its packs and keys, and the operator stores an amendment before it destroys a key. A
copy may receive these objects in any order. `plan.archive.incomplete_archives` has the confirmations.
"""

from collections.abc import Collection
from contextlib import aclosing
from itertools import batched
from typing import Final, NamedTuple

from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.archive.errors import ArchiveKeyError, DamagedArchiveError
from sluice.archive.format.chain import amendment_name, commit_name, find_last_link, parse_commit_name
from sluice.archive.format.documents import decode_chunks
from sluice.archive.format.summaries import cover_commits
from sluice.archive.keys.keyrings import Keyrings
from sluice.archive.keys.sealing import RESTORE_OBJECT, parsing
from sluice.concurrent_tasks import run_concurrently
from sluice.plan.archive.commits import ArchiveCommit, Chunk, KeyId, Pack
from sluice.plan.archive.incomplete_archives import name_lost_amendment, offer_to_skip_amendments
from sluice.plan.archive.writer_full_copy_decisions import format_key_day

COMPLETE_IN_A_ROW: Final = 128
"""The search for missing objects ends after so many complete commits with records, or twenty minutes of traffic."""
_MOST_RANGES: Final = 4
"""If few commits have records, the search ends after so many complete ranges of `COMPLETE_IN_A_ROW` commits."""
_MOST_QUIET_COMMITS: Final = 2880
"""The most commits that are read between two ranges: eight hours. This limit only matters if summaries are missing."""
_COMMITS_AT_ONCE: Final = 8
_DROPPED_KEYS_PER_MONTH: Final = 4
"""If the last amendments are missing, their keys were dropped last. There can be too many to check all."""


class IncompleteCommit(NamedTuple):
    """A commit, and the ``name`` of a missing object: the commit itself, or its pack, listing or keyring."""

    number: int
    name: str

    def make_error(self) -> DamagedArchiveError:
        """The error that reports the object."""
        needed = "" if self.name == commit_name(self.number) else f", which archive commit {self.number} needs,"
        return DamagedArchiveError(f"{self.name}{needed} is missing or damaged; {RESTORE_OBJECT}", self.name)


class MissingObjects:
    """Searches one open archive. It remembers its results, because a restore that waits is planned again and again."""

    def __init__(self, catalog: Catalog, keyrings: Keyrings, left_out: Collection[str]) -> None:
        self._catalog = catalog
        self._keyrings = keyrings
        self._left_out = left_out
        self.intact_chunks: set[Chunk] = set()
        """The chunks of tails that were decrypted."""
        self._complete: set[int] = set()
        self._quiet: set[int] = set()
        """The commits without records, among those that were checked."""
        self._range_ends: dict[int, int] = {}
        self._found: IncompleteCommit | None = None
        self._amendments_checked: int | None = None

    async def find_incomplete_commit(self, allowed: Collection[str] = ()) -> IncompleteCommit | None:
        """The first of the recent commits up to the newest restore point that is missing an object.

        Objects and folders that are ``allowed`` to be missing don't count. Packs are only tested for their presence.
        """
        catalog = self._catalog
        if self._found is not None and await self.check_commit(self._found.number, allowed):
            return self._found
        first = catalog.amendments.expiry.first_commit
        end = catalog.head.point_commit + 1 if catalog.head else 0
        found = None
        # Each range is searched from its start, which spares most requests if days of commits are incomplete.
        while earlier := await self._find_before(first, end, allowed):
            found = earlier
            end = earlier.number
        self._found = found
        return found

    async def _find_before(self, first: int, end: int, allowed: Collection[str]) -> IncompleteCommit | None:
        """An incomplete commit among the last ones before ``end``, or among the last ones with records.

        A commit without records needs no pack, so it doesn't show that the packs of earlier commits have arrived.
        """
        with_records = 0
        for index in range(_MOST_RANGES):
            if index > 0:
                end = await self._skip_quiet_commits(first, end)
            numbers = range(max(first, end - COMPLETE_IN_A_ROW), end)
            if found := await self._find_first(numbers, allowed):
                return found
            with_records += sum(number not in self._quiet for number in numbers)
            if with_records >= COMPLETE_IN_A_ROW:
                break
            end = numbers.start
        return None

    async def _skip_quiet_commits(self, first: int, end: int) -> int:
        """Return the number after the last commit with records before ``end``, or ``first`` if there is none."""
        if end not in self._range_ends:
            self._range_ends[end] = await self._find_last_with_records(first, end - 1) + 1
        return self._range_ends[end]

    async def _find_last_with_records(self, first: int, last: int) -> int:
        """Search backwards, and skip the commits whose summary has no records. A lost commit may have had records."""
        blocks = cover_commits(first, last)
        walk = self._catalog.tree.walk(blocks, None, lambda summary: bool(summary.runs), backwards=True)
        quiet = 0
        try:
            async with aclosing(walk) as commits:
                async for commit in commits:
                    if commit.chunks or quiet >= _MOST_QUIET_COMMITS:
                        return commit.number
                    quiet += 1
        except DamagedArchiveError as error:
            return parse_commit_name(error.name) or last
        return first - 1

    async def _find_first(self, numbers: range, allowed: Collection[str]) -> IncompleteCommit | None:
        for some in batched(numbers, _COMMITS_AT_ONCE, strict=False):
            for result in await run_concurrently(*(self.check_commit(number, allowed) for number in some)):
                if result is not None:
                    return result
        return None

    async def check_commit(self, number: int, allowed: Collection[str] = ()) -> IncompleteCommit | None:
        """The commit, if it or an object that it needs is missing and isn't ``allowed`` to be."""
        if number in self._complete:
            return None
        names = await self._list_missing(number)
        if not names:
            self._complete.add(number)
        for name in names:
            if name not in allowed and f"{name.rpartition('/')[0]}/" not in allowed:
                return IncompleteCommit(number, name)
        return None

    async def require_last_amendment(self, sign: str | None = None, *, again: bool = False) -> None:
        """Raise `DamagedArchiveError` if there is evidence that the newest amendment is lost, unless that is confirmed.

        The evidence is a commit of an unknown archive generation, a key that was destroyed without an amendment, or
        ``sign``, a clause with the caller's own evidence. With ``again``, the keyrings are searched even if the
        amendments haven't changed since the last search.
        """
        if again:
            self._amendments_checked = None
        chain = self._catalog.amendment_chain
        # A loss that is confirmed could explain every sign.
        if chain.skipped or amendment_name(chain.amendments.count + 1) in self._left_out:
            return
        sign = sign or await self._find_unknown_generation() or await self._find_unexplained_key()
        if sign is None:
            return
        number = chain.amendments.count + 1
        if number in chain.may_skip:
            chain.skipped.add(number)
            return
        name = amendment_name(number)
        error = DamagedArchiveError(f"the object {name} is missing, as other objects show: {sign}", name)
        error.offer(offer_to_skip_amendments([number]), name_lost_amendment(number))
        raise error

    async def _list_missing(self, number: int) -> list[str]:
        """Return the names of the objects that a commit needs but are missing: itself, its keyrings or its packs."""
        try:
            chunks = await self._catalog.read_chunks(number)
        except DamagedArchiveError as error:
            return [error.name or commit_name(number)]
        except ArchiveKeyError:  # the keyring with its index key is missing
            return [commit_name(number)]
        if not chunks:
            self._quiet.add(number)
        by_pack: dict[Pack, list[Chunk]] = {}
        for chunk in chunks:
            if chunk.pack.size:  # otherwise, the chunk was already lost when its day was written again
                by_pack.setdefault(chunk.pack, []).append(chunk)
        names = await self._list_missing_keyrings({chunk.key for chunk in chunks})
        for pack, in_pack in by_pack.items():
            if not self._is_known_damage(number, in_pack) and not await self.has_pack(pack):
                names.append(pack.name)
        return names

    async def has_pack(self, pack: Pack) -> bool:
        """Whether a pack is present up to its last byte."""
        store = self._catalog.commit_chain.objects.store
        try:
            await store.get_range(pack.name, pack.size - 1, 1, pack.version, is_intact=_accept_any_content)
        except DamagedArchiveError:
            return False
        return True

    def _is_known_damage(self, commit: int, chunks: Collection[Chunk]) -> bool:
        """Whether a verification has recorded these chunks, so that readers use other copies or warn of them."""
        damaged = self._catalog.amendments.expiry.damaged
        places = {copy.place for copy in damaged if copy.first_commit <= commit <= copy.last_commit}
        return all(chunk.place in places for chunk in chunks)

    async def _list_missing_keyrings(self, keys: set[KeyId]) -> list[str]:
        """Return the keyrings that are missing for these keys, by the names that a restore's workers would report."""
        try:
            try:
                await self._keyrings.get(keys)
            except ArchiveKeyError:  # if the root key was refused, this raises the error again
                missing = keys - await self._keyrings.find_present(keys)
                return sorted({f"keys/{key.day[:7]}" for key in missing})
        except DamagedArchiveError as error:
            return [error.name]
        return []

    async def _find_unknown_generation(self) -> str | None:
        catalog = self._catalog
        last = await self._read_last_commit()
        if last is None or self._knows_generation(last.timeline):
            return None
        await catalog.refresh_amendments()  # the generation may just have started
        if self._knows_generation(last.timeline):
            return None
        return f"no amendment starts archive generation {last.timeline}, to which the newest commit belongs"

    async def _read_last_commit(self) -> ArchiveCommit | None:
        """The newest commit, even if the catalog ignores it."""
        catalog = self._catalog
        if catalog.first_ignored is None:
            return catalog.head
        number = await find_last_link(catalog.commit_chain.objects.store, "commits", catalog.first_ignored - 1)
        try:
            return await catalog.read_commit(number)
        except DamagedArchiveError, ArchiveKeyError:
            return catalog.head

    def _knows_generation(self, number: int) -> bool:
        return any(timeline.number >= number for timeline in self._catalog.amendments.timelines)

    async def _find_unexplained_key(self) -> str | None:
        """Describe a destroyed key that unexpired chunks still use, which shows that an amendment is missing.

        The operator destroys a key only after an amendment has replaced or expired its chunks. Return None if there is
        no such key. A search without a result isn't repeated until there is a new amendment.
        """
        catalog = self._catalog
        if self._amendments_checked == catalog.amendments.count:
            return None
        try:
            dropped = await self._keyrings.list_last_dropped(_DROPPED_KEYS_PER_MONTH)
            await catalog.refresh_amendments()  # afterwards, because the operator may be working on the archive
            topics = {topic.topic_id: topic for topic in await catalog.topics()}
            replaced = {replacement.key for replacement in catalog.amendments.replaced}
            for key in sorted(set(dropped) - replaced):
                topic = topics.get(key.topic_id)
                is_unexpired = topic is not None and topic.first_day <= key.day <= topic.last_day
                if self._may_have_ignored_chunks(key) or (is_unexpired and await self._has_chunks(key)):
                    name = topic.name if topic else f"id {key.topic_id}"
                    return f"the encryption key of topic {name} for {key.day} was destroyed without an amendment"
        except DamagedArchiveError, ArchiveKeyError:  # the reader that needs the object reports it
            return None
        self._amendments_checked = catalog.amendments.count
        return None

    def _may_have_ignored_chunks(self, key: KeyId) -> bool:
        """Whether a key is from the time of the ignored commits, and no amendment has replaced a key of its day."""
        catalog = self._catalog
        if catalog.first_ignored is None or catalog.head is None:
            return False
        is_late = key.day >= format_key_day(catalog.head.time_ms)
        return is_late and (key.topic_id, key.day) not in catalog.amendments.replaced_by_day

    async def _has_chunks(self, key: KeyId) -> bool:
        """Whether a readable commit or listing uses a key. Damage must not end the search among the other keys."""
        if replacements := self._catalog.amendments.replaced_by_day.get((key.topic_id, key.day)):
            # A listing has only one key, and reading it spares a search of all commits of that day.
            try:
                return await self._read_listed_key(replacements[-1].listing) == key
            except DamagedArchiveError:  # the reader that needs the listing reports it
                return False
        stored = self._catalog.stored_chunks(key.topic_id, key, on_damage=lambda _number, _error: None)
        async with aclosing(stored) as chunks:
            return await anext(chunks, None) is not None

    async def _read_listed_key(self, listing: str) -> KeyId | None:
        with parsing(listing):
            if not (await self._catalog.tree.load(listing))["pages"]:
                return None
            page = await self._catalog.tree.load(f"{listing}.0")
            return decode_chunks(page, page["chunks"][:1])[0].key


async def _accept_any_content(_: bytes) -> bool:
    return True
