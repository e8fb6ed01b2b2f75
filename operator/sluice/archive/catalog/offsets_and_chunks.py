"""The catalog: which offsets an archive has, and in which chunks, with all amendments applied."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass, replace
from functools import partial
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from sluice.archive.catalog.chunk_walk import ChunkWalk, has_chunk, may_share_chunks
from sluice.archive.catalog.compaction import CompactionHistory
from sluice.archive.catalog.duplicate_copy_choice import MAX_OFFSET as MAX_OFFSET
from sluice.archive.catalog.duplicate_copy_choice import PartitionCopies
from sluice.archive.catalog.later_full_copies import LaterBases
from sluice.archive.errors import ArchiveError, ArchiveKeyError, DamagedArchiveError, NameTakenError
from sluice.archive.format.chain import (
    AmendmentChain,
    CommitChain,
    commit_name,
    find_last_link,
    find_named_commit,
    parse_commit_name,
)
from sluice.archive.format.commit_tree import CommitTree, explain_lost_commit, offer_later_records
from sluice.archive.format.replacement_chunk_lists import ListingReader, ListingWriter
from sluice.archive.format.summaries import ArchivedTopic, ChunkRun, CommitSummary, cover_commits
from sluice.plan.archive.amendments import Amendment, Amendments, ArchiveExpiry, NewTimeline
from sluice.plan.archive.commits import ArchiveCommit, Chunk, DamagedCopy, Gap, KeyId, PartitionId
from sluice.plan.archive.incomplete_archives import NOT_CONTINUED, name_ignored_commits, offer_earlier_point
from sluice.plan.archive.offset_ranges import subtract_ranges

if TYPE_CHECKING:
    from sluice.archive.store.interface import ObjectStore

OffsetRanges = Mapping[PartitionId, tuple[int, int]]
"""The offsets ``[start, end)`` of each partition."""
_KEPT_TOTALS: Final = 4


@dataclass(frozen=True, kw_only=True)
class PartitionExtent:
    """The unexpired part of a partition in an archive.

    Attributes:
        covered: the ranges ``[first, end)`` of offsets that chunks have; ascending, and apart from each other.
        gaps: as the writer recorded them, oldest first. Offsets that have expired in the archive are no gap.
        end: the offset up to which it is archived. ``epoch`` is the leader epoch of the offset before.
        records: how many it has, erased ones included, and ``size`` their stored bytes. Both are estimates once
            a base stands in for expired chunks, and after an unclean election.
        min_ms: the earliest timestamp that begins a batch. ``max_ms`` is the latest of all. Both are -1 if empty.
    """

    covered: Sequence[tuple[int, int]]
    gaps: Sequence[Gap]
    end: int
    epoch: int
    records: int
    size: int
    min_ms: int
    max_ms: int

    @property
    def start(self) -> int:
        """The first offset that it has, or ``end``."""
        return self.covered[0][0] if self.covered else self.end

    def missing(self, start: int, end: int) -> list[tuple[int, int]]:
        """The parts of ``[start, end)`` that no chunk has, for whatever reason."""
        holes = zip((start, *(stop for _, stop in self.covered)), (*(at for at, _ in self.covered), end), strict=True)
        return [(max(start, first), min(end, stop)) for first, stop in holes if max(start, first) < min(end, stop)]


@dataclass(frozen=True)
class _UnexpiredTopics:
    """The topic ids whose chunks count in a commit."""

    expiry: ArchiveExpiry
    commit: int

    def __contains__(self, topic_id: object) -> bool:
        return self.expiry.first_commit_of(str(topic_id)) <= self.commit


class Catalog:
    """An archive as of the last `refresh`. Concurrent tasks may share it.

    ``as_of`` is a commit's number, and leaves out all later commits; amendments always apply.
    ``newest_copy`` reads as a restore does, which takes from later bases what it can't get otherwise.
    Methods raise `ArchiveError`. ``read_index_keys`` is called at each refresh.
    """

    def __init__(
        self, store: ObjectStore, archive_id: str, read_index_keys: Callable[[], Awaitable[Mapping[int, bytes]]]
    ) -> None:
        self.head: ArchiveCommit | None = None
        self.first_ignored: int | None = None
        """The catalog ends before this commit, which is missing or incomplete. Never write through such a catalog."""
        self.last_given_up = 0
        """The commits up to this one count as expired, since some of them are lost."""
        self._narrowed = Amendments(), Amendments()
        """The stored amendments, and the same without those commits."""
        self.commit_chain = CommitChain(store, archive_id, {})
        self.amendment_chain = AmendmentChain(store, archive_id, {})
        self.tree = CommitTree(self.commit_chain)
        self.compaction = CompactionHistory(self)
        self._listings = ListingReader(self.tree.load)
        self._read_index_keys = read_index_keys
        # Cached results of `find_later_bases` and of `_add_up`, the most recently used first.
        self._later: list[LaterBases] = []
        self._totals: list[tuple[ArchiveExpiry, CommitSummary]] = []
        self._adding_up, self._amending = asyncio.Lock(), asyncio.Lock()

    @property
    def amendments(self) -> Amendments:
        """The sum of all amendments."""
        stored = self.amendment_chain.amendments
        if not self.last_given_up:
            return stored
        if self._narrowed[0] is not stored:
            self._narrowed = stored, replace(stored, expiry=stored.expiry.without_commits_to(self.last_given_up))
        return self._narrowed[1]

    @property
    def first_commit(self) -> int:
        """The first commit that counts for any topic. Earlier ones are never read, and may be deleted."""
        expiry = self.amendments.expiry
        return min((expiry.first_commit, *expiry.kept.values()))

    async def refresh(self, *, thorough: bool = True) -> None:
        """Find the newest commit and amendment. Unless ``thorough``, a hidden commit may take a second call."""
        amendments = await self.refresh_amendments()
        if self.first_ignored is not None:
            self.head = self.head or await self.read_commit(self.first_ignored - 1)
            return
        try:
            named = find_named_commit(amendments)
            head = await self.commit_chain.find_head(named, thorough=thorough, amendments=amendments)
        except (DamagedArchiveError, ArchiveKeyError) as error:
            if (number := _find_end_of_copy(error)) is not None:
                await self.offer_earlier_point(error, number)
                error.offer(NOT_CONTINUED)
            raise
        if head and (self.head is None or head.number > self.head.number):
            self.head = head

    async def offer_earlier_point(self, error: ArchiveError, incomplete: int) -> bool:
        """Make ``error`` offer the last restore point before an incomplete commit. Returns whether there is one.

        ``incomplete`` is that commit's number. If the commit with the restore point is damaged too, the search
        continues before it. ``error`` is changed in place.
        """
        first = self.amendments.expiry.first_commit
        while (last := await self.commit_chain.find_last_readable(first, incomplete)) is not None:
            point_commit = (await self.read_commit(last)).point_commit
            if point_commit < first:
                break
            try:
                point = (await self.read_commit(point_commit)).point
            except DamagedArchiveError:
                point = None
            if point is not None:
                newest = await find_last_link(self.commit_chain.objects.store, "commits", last)
                entry = name_ignored_commits(last + 1, newest)
                error.offer(offer_earlier_point(entry, point.time_ms), entry)
                return True
            incomplete = point_commit
        return False

    async def give_up_lost_commits(self, allowed: Iterable[int]) -> None:
        """Work around a lost commit that blocks all reading, by treating the commits up to a number as expired.

        ``allowed`` contains the numbers that the user has confirmed. The lowest ones that cover the losses are used,
        but never one that would give up the newest restore point.

        Commits that are older than ``keep`` have no lock, so anyone who may delete objects could otherwise make a
        locked archive unreadable. Nothing is stored, so never write through such a catalog.
        """
        for number in sorted(allowed):
            try:
                await self._add_up(None)
                return
            except DamagedArchiveError as error:
                lost = parse_commit_name(getattr(error.__cause__, "name", ""))
            if lost is not None and self.head is not None and lost <= number < self.head.point_commit:
                self.last_given_up, self._narrowed = number, (Amendments(), Amendments())

    async def amend(self, amendment: Amendment) -> None:
        """Add an amendment, unless the archive has it. Raises `NameTakenError` if another process got in between."""
        async with self._amending:
            stored, newest = await self.refresh_amendments(), max(1, self._last(None))
            if isinstance(amendment, ArchiveExpiry):  # a verification may have recorded damage since it was planned
                amendment = _add_damage(amendment, stored.expiry.damaged)
            if amendment in (*stored.timelines, *stored.erased, *stored.replaced, stored.expiry):
                return
            if isinstance(amendment, NewTimeline) and any(t.number >= amendment.number for t in stored.timelines):
                raise NameTakenError(f"another cluster has already started archive generation {amendment.number}")
            if (
                isinstance(amendment, ArchiveExpiry)
                and max((amendment.first_commit, *amendment.kept.values())) > newest
            ):
                raise ValueError("the newest commit never expires, since the writer continues from it")
            await self.amendment_chain.append(amendment)

    async def record_damage(self, damaged: Iterable[DamagedCopy]) -> None:
        """Replace the list of damaged copies. Raises `NameTakenError` if another process got in between."""
        async with self._amending:
            present = (await self.refresh_amendments()).expiry
            if (expiry := _add_damage(present, damaged)) != present:
                await self.amendment_chain.append(expiry)

    async def shorten_amendments(self, before: Amendments, after: Amendments) -> None:
        """Store the shorter sum of amendments ``after`` in place of the sum ``before``.

        Erased and replaced keys that were added since ``before`` was read are kept. Raises `NameTakenError` if another
        process has shortened the amendments in the meantime, or adds one during the write.
        """
        async with self._amending:
            current, erased, replaced = await self.refresh_amendments(), len(before.erased), len(before.replaced)
            if (current.erased[:erased], current.replaced[:replaced]) != (before.erased, before.replaced):
                raise NameTakenError("another process has shortened the archive's amendments")
            current = replace(current, erased=after.erased + current.erased[erased:])
            await self.amendment_chain.shorten(replace(current, replaced=after.replaced + current.replaced[replaced:]))

    async def summarize(self, most: int = 16) -> int:
        """Write up to ``most`` missing summaries, each from 64 objects. Returns how many; if ``most``, call again."""
        return await self.tree.summarize(cover_commits(self.first_commit, self._last(None)), most)

    def begin_listing(self) -> ListingWriter:
        """A writer for the listing of a `ReplacedKey`."""
        return ListingWriter(self.commit_chain.objects)

    async def read_commit(self, number: int) -> ArchiveCommit:
        """One commit as stored, without amendments."""
        return await self.tree.read_commit(number)

    def commits(self, first: int, last: int) -> AsyncGenerator[ArchiveCommit]:
        """The commits from ``first`` to ``last`` as stored, without amendments."""
        return self.tree.walk(cover_commits(first, last), None, lambda _: True, whole=True)

    async def points(self, first: int, before_ms: int | None = None) -> AsyncGenerator[ArchiveCommit]:
        """The commits from ``first`` on with a restore point, or with one before ``before_ms``. Times may go back."""

        def is_wanted(time_ms: int | None) -> bool:
            return time_ms is not None and (before_ms is None or time_ms < before_ms)

        blocks = cover_commits(first, self.head.point_commit if self.head else 0)
        async with aclosing(self.tree.walk(blocks, None, lambda summary: is_wanted(summary.point_ms))) as commits:
            async for commit in commits:
                if commit.point and is_wanted(commit.point.time_ms):
                    yield commit

    async def topics(self) -> list[ArchivedTopic]:
        """All incarnations of all topics in unexpired commits, by name and then oldest first."""
        return sorted((await self._add_up(None)).topics.values(), key=attrgetter("name", "first_commit", "topic_id"))

    async def find_topic(self, topic_id: str) -> ArchivedTopic | None:
        """One of `topics`."""
        return (await self._add_up(None)).topics.get(topic_id)

    async def extents(self, topic_id: str, *, as_of: int | None = None) -> dict[int, PartitionExtent]:
        """The extent of each partition of a topic, by number."""
        total = await self._add_up(as_of)
        if topic_id not in total.topics:
            return {}
        extents = {}
        for number in range(total.topics[topic_id].partitions):
            partition = total.partitions.get(PartitionId(topic_id, number))
            if partition is None:
                continue
            runs = PartitionCopies(partition.runs).choose_for_replay(0, MAX_OFFSET)
            covered = _join_adjacent_runs(runs)
            extents[number] = PartitionExtent(
                covered=covered,
                gaps=partition.gaps,
                end=max(partition.offset, covered[-1][1] if covered else 0),
                epoch=partition.epoch,
                records=sum(run.records for run in runs),
                size=sum(run.size for run in runs),
                min_ms=min((run.min_ms for run in runs if run.min_ms >= 0), default=-1),
                max_ms=max((run.max_ms for run in runs), default=-1),
            )
        return extents

    async def chunks(
        self, ranges: OffsetRanges, *, as_of: int | None = None, newest_copy: bool = False
    ) -> AsyncGenerator[Chunk]:
        """The chunks that have the archived offsets of ``ranges``: ascending in each partition, interleaved by commit.

        Take from a chunk only offsets below its ``end``, which may be lowered, and from the ``end`` of the chunk
        before, or the range's start. A lowered one has no ``epoch``. `extents` tells the offsets that are passed over.
        """
        walk = ChunkWalk(self.tree, self.replace_chunks, await self.choose_copies(ranges, as_of, newest_copy))
        async with aclosing(_flatten(walk)) as chunks:
            async for chunk in chunks:
                yield chunk

    async def earliest_chunks(self, ranges: OffsetRanges) -> AsyncGenerator[Chunk]:
        """As `chunks`, but with each record that any replay or restore can get, also if a later base lacks it."""
        async with aclosing(_flatten(await self.walk_for_search(ranges, passes_damage=False))) as chunks:
            async for chunk in chunks:
                yield chunk

    async def walk_for_search(self, ranges: OffsetRanges, *, passes_damage: bool) -> ChunkWalk:
        """The walk that finds `earliest_chunks`."""
        copies = await self.list_copies(ranges)
        runs = {place: runs for place, its in copies.items() if (runs := its.choose_for_search(*ranges[place]))}
        return ChunkWalk(self.tree, self.replace_chunks, runs, passes_damage=passes_damage)

    async def walk_for_restore(self, ranges: OffsetRanges, commit: int) -> ChunkWalk:
        """The chunks that a restore of this commit's point reads, as in `chunks`. The walk goes on after damage."""
        ranges, tail = await self.split_off_tail(ranges, commit)
        runs = await self.choose_copies(ranges, commit, True)
        return ChunkWalk(self.tree, self.replace_chunks, runs, passes_damage=True, tail=tail)

    async def split_off_tail(self, ranges: OffsetRanges, commit: int) -> tuple[OffsetRanges, list[Chunk]]:
        """Split ``ranges`` into the offsets that were archived up to ``commit``, and chunks for the offsets after them.

        The chunks come from the *tail* of the commit's restore point, which contains the committed records behind open
        transactions. A range without such chunks is returned unchanged.
        """
        partitions = (await self._add_up(commit)).partitions
        archived = {
            place: partitions[place].offset
            for place, (_, end) in ranges.items()
            if place in partitions and partitions[place].offset < end
        }
        if not archived:
            return ranges, []
        point = (await self.read_commit(commit)).point
        if point is None or point.tail is None:
            return ranges, []
        tail = _cut_tail(point.tail.chunks, ranges, archived)
        tail_starts = {chunk.place: archived[chunk.place] for chunk in tail}
        before_tail = {}
        for place, (start, end) in ranges.items():
            archived_end = tail_starts.get(place, end)
            if start < archived_end:
                before_tail[place] = start, archived_end
        return before_tail, tail

    async def choose_copies(
        self, ranges: OffsetRanges, as_of: int | None, newest_copy: bool
    ) -> dict[PartitionId, list[ChunkRun]]:
        """The parts of runs that have each archived offset of ``ranges`` once, in ascending order."""
        if newest_copy:
            copies, choose = await self.list_point_copies(ranges, as_of), PartitionCopies.choose_for_restore
        else:
            copies, choose = await self.list_copies(ranges, as_of), PartitionCopies.choose_for_replay
        return {place: runs for place, its in copies.items() if (runs := choose(its, *ranges[place]))}

    async def list_copies(
        self, places: Iterable[PartitionId], as_of: int | None = None
    ) -> dict[PartitionId, PartitionCopies]:
        """The copies of those partitions that the archive has."""
        partitions, damaged = (await self._add_up(as_of)).partitions, dict[PartitionId, list[DamagedCopy]]()
        for copy in self.amendments.expiry.damaged:
            damaged.setdefault(copy.place, []).append(copy)
        return {p: PartitionCopies(partitions[p].runs, (), damaged.get(p, ())) for p in places if p in partitions}

    async def list_point_copies(self, ranges: OffsetRanges, as_of: int | None) -> dict[PartitionId, PartitionCopies]:
        """As `list_copies`, and with later bases for each range that lacks a sound copy of any offset."""
        copies = await self.list_copies(ranges, as_of)
        if lacking := [place for place, its in copies.items() if subtract_ranges([ranges[place]], its.list_sound())]:
            later = await self.find_later_bases(self._last(as_of))
            copies |= {place: replace(copies[place], later=later.get(place, ())) for place in lacking}
        return copies

    async def find_later_bases(self, after: int) -> Mapping[PartitionId, Sequence[ChunkRun]]:
        """Return the full copies made after the commit ``after`` that contain records which the partitions had then.

        The most recently used searches are cached until the expiry changes, so a repeated call reads only new commits.
        """
        total = await self._add_up(after)
        async with self._adding_up:
            self._later = [known for known in self._later if known.expiry == self.amendments.expiry]
            later = next((known for known in self._later if known.after == after), None)
            later = later or LaterBases(total, self.amendments.expiry)
            self._later = [later, *(known for known in self._later if known is not later)][:_KEPT_TOTALS]
            await later.read_until(self.tree, self._last(None))
            return later.runs

    async def stored_chunks(
        self,
        topic_id: str,
        key: KeyId | None = None,
        *,
        as_of: int | None = None,
        first_day: str = "",
        on_damage: Callable[[int, DamagedArchiveError], None] | None = None,
    ) -> AsyncGenerator[tuple[int, Chunk]]:
        """Every unexpired chunk of a topic, or of one of its keys, whole and with its commit's number.

        These include all copies, and offsets that an unclean election has replaced. With ``on_damage``, a commit that
        can't be read, or one of whose listings can't, is passed to that by its number. Chunks whose keys are from
        before ``first_day`` are left out.
        """
        blocks = cover_commits(self.amendments.expiry.first_commit_of(topic_id), self._last(as_of))
        may_have_chunks = partial(_may_have_chunks, topic_id, key, first_day)
        async for commit in self.tree.walk(blocks, {topic_id}, may_have_chunks, on_damage=on_damage):
            for day in _choose_key_days(commit, key, first_day):  # each day has its own listings
                for chunk in await self._read_day(commit, day, on_damage):
                    if key is None or chunk.key == key:
                        yield commit.number, chunk

    async def _read_day(
        self, commit: ArchiveCommit, day: str, on_damage: Callable[[int, DamagedArchiveError], None] | None
    ) -> Sequence[Chunk]:
        """`replace_chunks` for a commit's chunks of one day. With ``on_damage``, a damaged listing gives no chunks."""
        of_day = [chunk for chunk in commit.chunks if chunk.key.day == day]
        try:
            return await self.replace_chunks(replace(commit, chunks=of_day))
        except DamagedArchiveError as error:
            if on_damage is None:
                raise
            on_damage(commit.number, error)
            return ()

    async def read_chunks(self, number: int) -> Sequence[Chunk]:
        """`replace_chunks` for a commit as it is stored now. Its restore point, which can be large, isn't decoded."""
        data = await self.commit_chain.objects.require(commit_name(number))
        wanted = _UnexpiredTopics(self.amendments.expiry, number)
        return await self.replace_chunks(self.commit_chain.decode(number, data, wanted, with_positions=False))

    async def replace_chunks(self, commit: ArchiveCommit) -> Sequence[Chunk]:
        """A commit's unexpired chunks, with those of replaced keys taken from their listings."""
        amendments = self.amendments
        chunks, stored = commit.chunks, {chunk.key for chunk in commit.chunks}
        keys = {key for key in stored if amendments.expiry.first_commit_of(key.topic_id) <= commit.number}
        if keys != stored:
            chunks = [chunk for chunk in chunks if chunk.key in keys]
        for day in sorted({key[:2] for key in keys} & amendments.replaced_by_day.keys()):
            chunks = await self._listings.apply(amendments.replaced_by_day[day], commit.number, chunks)
        return chunks

    async def first_chunks(self, ranges: OffsetRanges, time_ms: int) -> dict[PartitionId, tuple[Chunk, int]]:
        """In each range, the first chunk with a timestamp at or after ``time_ms``, and the offset from which it counts.

        `ArchiveRepository.offsets_for_time` goes on to the very record.
        """
        return await self._search(ranges, lambda part: part.max_ms >= max(0, time_ms), backwards=False)

    async def last_offsets(self, ranges: OffsetRanges, time_ms: int) -> dict[PartitionId, int]:
        """In each range, the end of the last chunk in which a batch begins before ``time_ms``, if any."""

        def is_early(part: Chunk | ChunkRun) -> bool:
            return part.min_ms < time_ms and (part.records > 0 or part.max_ms >= 0)

        found = await self._search(ranges, is_early, backwards=True)
        return {place: end for place, (_, end) in found.items()}

    async def find_point(self, before_ms: int | None = None) -> ArchiveCommit | None:
        """The commit with the newest unexpired restore point, or with the newest at or before ``before_ms``."""
        first, last = self.amendments.expiry.first_commit, self.head.point_commit if self.head else 0
        if before_ms is None:
            return await self.read_commit(last) if last >= first else None

        def has_point(summary: CommitSummary) -> bool:
            return summary.point_ms is not None and summary.point_ms <= before_ms

        async with aclosing(self.tree.walk(cover_commits(first, last), (), has_point, backwards=True)) as commits:
            async for commit in commits:
                if commit.point and commit.point.time_ms <= before_ms:
                    return await self.read_commit(commit.number)
        return None

    async def find_next_point(self, first: int) -> ArchiveCommit | None:
        """The first commit from ``first`` on that has a restore point."""
        blocks = cover_commits(first, self.head.point_commit if self.head else 0)
        async with aclosing(self.tree.walk(blocks, (), lambda summary: summary.point_ms is not None)) as commits:
            async for commit in commits:
                if commit.point:
                    return await self.read_commit(commit.number)
        return None

    async def commit_at(self, time_ms: int) -> ArchiveCommit | None:
        """The commit before the first one that is later than ``time_ms``; None if that is missing or expired."""
        first, last = self.first_commit, self._last(None)
        async with aclosing(self.tree.walk(cover_commits(first, last), (), lambda s: s.latest_ms > time_ms)) as commits:
            async for commit in commits:
                if commit.time_ms > time_ms:
                    last = commit.number - 1
                    break
        return await self.read_commit(last) if last >= first else None

    async def refresh_amendments(self) -> Amendments:
        """Read only the index keys and the amendments again."""
        self.commit_chain.objects.index_keys = self.amendment_chain.objects.index_keys = await self._read_index_keys()
        return await self.amendment_chain.refresh()

    def _last(self, as_of: int | None) -> int:
        newest = self.head.number if self.head else 0
        if as_of is not None and as_of > newest:
            raise ArchiveError(
                f"archive commit {as_of} doesn't exist, because the archive ends with commit {newest}; verify the"
                " archive"
            )
        return newest if as_of is None else as_of

    async def _add_up(self, as_of: int | None) -> CommitSummary:
        """Return the summary of all unexpired commits up to the number ``as_of``, or up to the newest if that is None.

        The most recent results are cached until the expiry changes. The call extends the latest one that doesn't reach
        beyond ``as_of``.
        """
        async with self._adding_up:
            expiry, last = self.amendments.expiry, self._last(as_of)
            self._totals = [entry for entry in self._totals if entry[0] == expiry]
            usable = (total for _, total in self._totals if total.last <= last)
            total = max(usable, key=attrgetter("last"), default=CommitSummary())
            if total.last < last:
                try:
                    total = await self._extend_total(total, expiry, last)
                except DamagedArchiveError:
                    if not total.last:
                        raise
                    # From the start, a summary may stand in for the lost commit.
                    total = await self._extend_total(CommitSummary(), expiry, last)
            others = [entry for entry in self._totals if entry[1].last != total.last]
            self._totals = [(expiry, total), *others][:_KEPT_TOTALS]
            return total

    async def _extend_total(self, earlier: CommitSummary, expiry: ArchiveExpiry, last: int) -> CommitSummary:
        """Return a copy of the summary ``earlier`` that also covers the commits up to ``last``.

        Topics expire at different commits. So the commits are added in ranges, each with the topics that haven't
        expired at its start.
        """
        total = replace(earlier, topics=dict(earlier.topics), partitions=dict(earlier.partitions))
        firsts = sorted({expiry.first_commit, *expiry.kept.values()})
        for first, following in zip(firsts, (*firsts[1:], last + 1), strict=True):
            blocks = cover_commits(max(first, total.last + 1), min(following - 1, last))
            try:
                await self.tree.add_up(total, blocks, _UnexpiredTopics(expiry, first))
            except DamagedArchiveError as error:
                if self.head is not None and last >= self.head.point_commit:
                    raise await self._explain_loss(error, self.head) from error
                raise
        return total

    async def _explain_loss(self, error: DamagedArchiveError, head: ArchiveCommit) -> DamagedArchiveError:
        """The error for a lost commit, which offers the restore points before the loss, and then those after it."""
        explained = explain_lost_commit(error)
        if (lost := parse_commit_name(error.name)) is None:
            return explained
        await self.offer_earlier_point(explained, lost)
        following = await self.commit_chain.objects.store.list("commits", after=error.name, limit=1, hidden=True)
        # Several commits in a row may be lost. The last of them is the one before the next commit that is listed.
        last = max([lost, *(number - 1 for number in map(parse_commit_name, following) if number)])
        if last < head.point_commit:
            explained.offer(offer_later_records(last))
        return explained

    async def _search(
        self, ranges: OffsetRanges, fits: Callable[[Chunk | ChunkRun], bool], *, backwards: bool
    ) -> dict[PartitionId, tuple[Chunk, int]]:
        """Find each partition's lowest chunk that ``fits``, or with ``backwards`` its highest.

        Each chunk is returned with its first offset within the range, or with its end if the search goes backwards.
        """
        search = _ChunkSearch(await self.choose_copies(ranges, None, False), fits, backwards=backwards)
        runs = [run for of_partition in search.candidates.values() for run in of_partition]
        first = min((run.first_commit for run in runs), default=1)
        last = max((run.last_commit for run in runs), default=0)
        topics = {place.topic_id for place in search.candidates}
        walk = self.tree.walk(cover_commits(first, last), topics, search.may_have_better, backwards=backwards)
        async with aclosing(walk) as commits:
            async for commit in commits:
                search.check_commit(commit.number, await self.replace_chunks(commit))
                if not search.candidates:
                    break
        return search.found


class _ChunkSearch:
    """The search for each partition's lowest chunk that fits, or with ``backwards`` for its highest.

    Attributes:
        candidates: the runs that may still contain a better chunk than the one that was found, with the best run first.
        found: the best chunk so far, with its first offset, or with its end if the search goes backwards.
    """

    def __init__(
        self,
        runs: Mapping[PartitionId, Sequence[ChunkRun]],
        fits: Callable[[Chunk | ChunkRun], bool],
        *,
        backwards: bool,
    ) -> None:
        self._fits = fits
        self._backwards = backwards
        self.found: dict[PartitionId, tuple[Chunk, int]] = {}
        self.candidates: dict[PartitionId, list[ChunkRun]] = {}
        for place, of_partition in runs.items():
            fitting = list(filter(fits, of_partition))
            if backwards:
                fitting.reverse()
            if fitting:
                self.candidates[place] = fitting

    def may_have_better(self, summary: CommitSummary) -> bool:
        """Whether the commits of a summary may contain a fitting chunk of a candidate."""
        for place, part in summary.runs:
            if not self._fits(part):
                continue
            for run in self.candidates.get(place, ()):
                if part.first < run.end and run.first < part.end and may_share_chunks(run, part):
                    return True
        return False

    def check_commit(self, number: int, chunks: Iterable[Chunk]) -> None:
        """Keep those chunks of the commit ``number`` that are better than the ones found so far."""
        fitting = filter(self._fits, chunks)
        for chunk in sorted(fitting, key=attrgetter("first"), reverse=self._backwards):
            self._check_chunk(number, chunk)

    def _check_chunk(self, number: int, chunk: Chunk) -> None:
        """Make a chunk of the commit ``number`` its partition's best so far, if it belongs to a candidate run."""
        runs = self.candidates.get(chunk.place, [])
        for index, run in enumerate(runs):
            start = max(run.first, chunk.first)
            end = min(run.end, chunk.end)
            if start < end and has_chunk(run, number, chunk):
                offset = end if self._backwards else start
                self.found[chunk.place] = chunk._replace(end=end), offset
                del runs[index:]  # only runs before this one can have a better chunk
                break
        if not runs:
            self.candidates.pop(chunk.place, None)


def _cut_tail(chunks: Iterable[Chunk], ranges: OffsetRanges, archived_ends: Mapping[PartitionId, int]) -> list[Chunk]:
    """The chunks of a tail that have offsets of ``ranges`` after ``archived_ends``, cut off at the ranges' ends."""
    tail = []
    for chunk in chunks:
        if chunk.place not in archived_ends:
            continue
        start, end = ranges[chunk.place]
        needed_start = max(start, archived_ends[chunk.place], chunk.first)
        needed_end = min(end, chunk.end)
        if needed_start < needed_end:
            tail.append(chunk._replace(end=needed_end))
    return tail


def _join_adjacent_runs(runs: Iterable[ChunkRun]) -> list[tuple[int, int]]:
    """The offsets ``[first, end)`` of ascending runs. Runs that touch each other become one range."""
    ranges: list[tuple[int, int]] = []
    for run in runs:
        first = run.first
        if ranges and ranges[-1][1] == first:
            first, _ = ranges.pop()
        ranges.append((first, run.end))
    return ranges


def _may_have_chunks(topic_id: str, key: KeyId | None, first_day: str, summary: CommitSummary) -> bool:
    """Whether the commits of a summary may contain chunks of a topic from ``first_day`` on, and of ``key`` if given."""
    topic = summary.topics.get(topic_id)
    if topic is None or topic.last_day < first_day:
        return False
    if key is None:
        return bool(topic.last_day)
    return topic.first_day <= key.day <= topic.last_day


def _choose_key_days(commit: ArchiveCommit, key: KeyId | None, first_day: str) -> list[str]:
    """The day of ``key``, or the days of all keys in a commit, but no day before ``first_day``."""
    days = {key.day} if key else {chunk.key.day for chunk in commit.chunks}
    return sorted(day for day in days if day >= first_day)


def _find_end_of_copy(error: ArchiveError) -> int | None:
    """The commit at which the search for the head has failed, because it is missing or its index key is."""
    if isinstance(error, ArchiveKeyError) and error.blocking_object is not None:
        return int(error.blocking_object.rpartition("/")[2])  # a summary has the number of its last commit
    if isinstance(error, DamagedArchiveError) and error.blocking_object is None:
        return parse_commit_name(error.name)
    return None


async def _flatten(walk: ChunkWalk) -> AsyncGenerator[Chunk]:
    async with aclosing(walk.by_commit()) as commits:
        async for found in commits:
            for chunk in found:
                if isinstance(chunk, Chunk):
                    yield chunk


def _add_damage(expiry: ArchiveExpiry, damaged: Iterable[DamagedCopy]) -> ArchiveExpiry:
    """The expiry with those of the copies that it leaves."""
    left = (copy for copy in damaged if copy.last_commit >= expiry.first_commit_of(copy.place.topic_id))
    return replace(expiry, damaged=tuple(left))
