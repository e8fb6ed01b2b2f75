"""An archive, opened with its root key."""

import asyncio
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cached_property, partial
from itertools import batched
from typing import TYPE_CHECKING, Final

from sluice.archive.catalog.missing_objects import MissingObjects
from sluice.archive.catalog.offsets_and_chunks import Catalog, OffsetRanges
from sluice.archive.erased_keys import remove_erased
from sluice.archive.errors import ArchiveKeyError, DamagedArchiveError, ForeignBucketError
from sluice.archive.format.chain import commit_name, find_last_link, parse_commit_name
from sluice.archive.format.packs import PackOpener, describe_chunk, open_chunk
from sluice.archive.keys.keyrings import Keyrings
from sluice.archive.keys.root_keys import RootKey
from sluice.archive.keys.sealing import SealedObjects
from sluice.archive.keys.undecryptable_objects import describe_left_out, leave_out, select_numbered
from sluice.archive.store.identity import IDENTITY_NAME, ArchiveIdentity, create_identity, read_identity
from sluice.archive.store.interface import ObjectStore, read_clock_ms
from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import split_batches
from sluice.kafka.records.records import Record, each_record
from sluice.plan.archive import incomplete_archives
from sluice.plan.archive.commits import Chunk, PartitionId
from sluice.plan.archive.incomplete_archives import ENTRY, ConfirmedCommits

if TYPE_CHECKING:
    from sluice.archive.format.handovers import HandoverChains

_READS_AT_ONCE: Final = 8


class ArchiveRepository:
    """An archive's ``identity``, ``store``, ``keyrings`` and ``catalog``. Methods raise `ArchiveError`."""

    def __init__(
        self, identity: ArchiveIdentity, store: ObjectStore, keyrings: Keyrings, left_out: tuple[str, ...] = ()
    ) -> None:
        self.identity, self.store, self.keyrings = identity, store, keyrings
        self.left_out = left_out
        """The damaged objects without which it was opened."""
        self._whole_store = store
        self.catalog = Catalog(store, identity.archive_id, keyrings.index_keys)
        self.missing = MissingObjects(self.catalog, keyrings, left_out)
        self._entry_for_commits: str | None = None
        self._reading_keys = asyncio.Lock()

    @cached_property
    def handovers(self) -> HandoverChains:
        """The agreements between the operators of a primary and of its standby. They are always writable."""
        from sluice.archive.format.handovers import HandoverChains  # late: it loads pydantic, which workers do without

        return HandoverChains(self._whole_store, self.identity.archive_id, self.keyrings.index_keys)

    @classmethod
    async def open(
        cls,
        store: ObjectStore,
        root_key: RootKey,
        clock: Callable[[], int] = read_clock_ms,
        *,
        refresh: bool = True,
        damaged: Iterable[str] = (),
    ) -> ArchiveRepository:
        """Open an existing archive, writing nothing. Without ``refresh``, only its identity is read.

        Of the objects that ``damaged`` names, the keyrings, commits, amendments and summaries that don't decrypt are
        left out, and so are all commits up to a named one if a loss among them blocks all reading. It may also
        contain the entries of `incomplete_archives`. In all these cases, the archive can only be read.
        """
        if (identity := await read_identity(store)) is None:
            raise ForeignBucketError(
                f"{store.url} doesn't contain an archive, because {IDENTITY_NAME} is missing; check the URL and its"
                " prefix"
            )
        repository = cls(identity, store, Keyrings(store, identity.archive_id, root_key, clock))
        named = select_numbered(damaged)
        if objects := {name for name in named if not ENTRY.fullmatch(name)}:
            repository = await repository._leave_out_damaged(objects)
        if entries := named - objects:
            repository = await repository._apply_entries(entries)
        commits = [number for number in map(parse_commit_name, named) if number]
        if refresh or commits:
            await repository.catalog.refresh()
            await repository.catalog.give_up_lost_commits(commits)
        return repository

    @classmethod
    async def create(
        cls, store: ObjectStore, root_key: RootKey, clock: Callable[[], int] = read_clock_ms
    ) -> ArchiveRepository:
        """Create an archive in a bucket that `check_bucket` has accepted, or complete and open the one there."""
        await Keyrings(store, (await create_identity(store)).archive_id, root_key, clock).create()
        return await cls.open(store, root_key, clock)

    def describe_losses(self) -> list[str]:
        """A warning for each part that it was opened without."""
        losses = [describe_left_out(name) for name in self.left_out]
        if last := self.catalog.last_given_up:
            losses.append(
                f"some archive commits are lost, so all records in the commits up to {commit_name(last)} are treated"
                " as expired"
            )
        if self.catalog.first_ignored is not None:
            losses.append(incomplete_archives.warn_of_ignored_commits(self.catalog.first_ignored))
        losses += map(incomplete_archives.warn_of_lost_amendment, sorted(self.catalog.amendment_chain.skipped))
        return losses

    @property
    def confirmed_entries(self) -> list[str]:
        """The entries of `incomplete_archives` that have had an effect."""
        entries = list(map(incomplete_archives.name_lost_amendment, sorted(self.catalog.amendment_chain.skipped)))
        if self._entry_for_commits is not None:
            entries.append(self._entry_for_commits)
        return entries

    def warn_after_restore(self) -> list[str]:
        """As `describe_losses`, and with the steps that these losses require in a cluster that is restored."""
        warnings = self.describe_losses()
        if self.confirmed_entries or self.catalog.last_given_up:
            warnings.append(incomplete_archives.NOT_ARCHIVED)
        if warnings:
            warnings.append(incomplete_archives.REPEAT_REQUESTS)
        return warnings

    def without(self, *names: str) -> ArchiveRepository:
        """The archive as if it lacked these objects, for reading only. Its catalog isn't read yet."""
        store = leave_out(self.store, names) if names else self.store
        left_out = tuple(sorted((*self.left_out, *names)))
        narrowed = ArchiveRepository(self.identity, store, self.keyrings.with_store(store), left_out)
        narrowed._whole_store = self._whole_store
        return narrowed

    async def _apply_entries(self, entries: Collection[str]) -> ArchiveRepository:
        """Return a read-only view of the archive that applies the losses which the user has confirmed in ``entries``.

        The view may skip the confirmed amendments, and ends before the first confirmed range of commits that matches
        real damage.
        """
        store = leave_out(self.store, ())
        narrowed = ArchiveRepository(self.identity, store, self.keyrings.with_store(store), self.left_out)
        narrowed._whole_store = self._whole_store
        catalog = narrowed.catalog
        catalog.amendment_chain.may_skip = incomplete_archives.parse_lost_amendments(entries)
        await catalog.refresh_amendments()
        for confirmed in incomplete_archives.parse_ignored_commits(entries):
            if await narrowed._matches_loss(confirmed):
                catalog.first_ignored = confirmed.first
                narrowed._entry_for_commits = confirmed.entry
                break
        return narrowed

    async def _matches_loss(self, confirmed: ConfirmedCommits) -> bool:
        """Whether a range of commits that the user has confirmed to ignore matches the archive's actual damage.

        The range has to start at an incomplete commit that follows a readable one, and has to include all later
        commits.
        """
        chain = self.catalog.commit_chain
        number = confirmed.first
        previous = number - 1
        if previous < self.catalog.first_commit or await chain.find_last_readable(previous, number) is None:
            return False
        # None means that the commit and all objects that it needs are present.
        if await self.missing.check_commit(number) is None:
            return False
        if await find_last_link(self.store, "commits", previous) > confirmed.last:
            return False
        # A commit also looks missing if it just hasn't been written yet. So something must show that it has existed:
        # either the chain reaches it, or the search for the chain's end runs into damage.
        try:
            head = await chain.find_head(amendments=self.catalog.amendments)
        except DamagedArchiveError, ArchiveKeyError:
            return True
        return head is not None and head.number >= number

    async def _leave_out_damaged(self, named: Collection[str]) -> ArchiveRepository:
        """Return a view of the archive without those ``named`` objects that are really damaged.

        Each object is checked, because a confirmation may outlive the damage. Leaving out an intact amendment would
        make its erased records readable again. Keyrings are checked first, since the other objects need their keys.
        """
        keyrings = {name for name in named if name.startswith("keys/")}
        stored = {name for name in keyrings if await self.store.get_oldest(name) is not None}
        repository = self.without(*[name for name in stored if not await self.keyrings.is_intact(name)])
        objects = SealedObjects(self.store, self.identity.archive_id, await repository.keyrings.index_keys())
        damaged = []
        for name in {*named} - keyrings:
            try:
                await objects.fetch(name)
            except DamagedArchiveError, ArchiveKeyError:
                damaged.append(name)
        return repository.without(*damaged)

    async def read_sealed(self, chunks: Sequence[Chunk], at: int, size: int) -> memoryview:
        """A range of the pack that contains these ``chunks``, still encrypted.

        In a copy of the bucket, the chunks show whether the pack's newest version will do.
        """
        pack = chunks[0].pack
        is_intact = partial(self._can_decrypt, chunks, at)
        return memoryview(await self.store.get_range(pack.name, at, size, pack.version, is_intact=is_intact))

    async def _can_decrypt(self, chunks: Sequence[Chunk], at: int, sealed: bytes) -> bool:
        """Whether all these chunks decrypt in the bytes of their pack from ``at`` on."""
        try:
            async with self._reading_keys:  # otherwise, each concurrent read would load the same keyring
                keys = await self.keyrings.get({chunk.key for chunk in chunks})
            opener = PackOpener(self.identity.archive_id, chunks[0].pack, keys)
            for chunk in chunks:
                opener.open(chunk, memoryview(sealed)[chunk.at - at :][: chunk.size])
        except DamagedArchiveError, ArchiveKeyError:  # the caller reports it, unless another version is intact
            return False
        return True

    async def read_stored(self, chunk: Chunk) -> memoryview:
        """A chunk's batches as they were stored, with erased records: for maintenance, never for readers."""
        key = (await self.keyrings.get([chunk.key]))[chunk.key]
        sealed = await self.read_sealed([chunk], chunk.at, chunk.size)
        return open_chunk(self.identity.archive_id, chunk, key, sealed)

    async def read_chunk(self, chunk: Chunk) -> memoryview:
        """A chunk's batches, writable and without erased records. They may reach beyond its offsets."""
        data = await self.read_stored(chunk)
        try:
            return remove_erased(data, chunk.place, self.catalog.amendments.erased)
        except CorruptBatchError as error:
            raise refuse_batches(chunk, error) from error

    async def read_records(self, chunk: Chunk, start: int = 0) -> Iterator[Record]:
        """A chunk's records from ``start`` on, without erased ones."""
        return _each_record_of(chunk, await self.read_chunk(chunk), max(start, chunk.first))

    async def offsets_for_time(self, ranges: OffsetRanges, time_ms: int) -> dict[PartitionId, int]:
        """In each range, the first record with a timestamp at or after ``time_ms``, if any: as Kafka's ListOffsets."""
        found: dict[PartitionId, int] = {}

        async def look_into(chunk: Chunk, start: int) -> None:
            for record in await self.read_records(chunk, start):
                if record.timestamp >= time_ms:
                    found[chunk.place] = record.offset
                    return

        while ranges:  # again where a chunk's late records are erased, or outside the range
            chunks = list((await self.catalog.first_chunks(ranges, time_ms)).values())
            for some in batched(chunks, _READS_AT_ONCE, strict=False):
                await run_concurrently(*(look_into(*each) for each in some))
            ranges = {c.place: (c.end, ranges[c.place][1]) for c, _ in chunks if c.place not in found}
        return found


def _each_record_of(chunk: Chunk, data: memoryview, start: int) -> Iterator[Record]:
    try:
        for batch in split_batches(data, "a batch"):
            if batch.next_offset > start and batch.base_offset < chunk.end:
                yield from (record for record in each_record(batch) if start <= record.offset < chunk.end)
    except CorruptBatchError as error:
        raise refuse_batches(chunk, error) from error


def refuse_batches(chunk: Chunk, error: CorruptBatchError) -> DamagedArchiveError:
    """The error for a chunk that is authentic, and has a malformed batch."""
    return DamagedArchiveError(f"{describe_chunk(chunk)} can't be read ({error}); choose a range without them")
