"""Goes through an archive's commits to find the chunks of chosen offset ranges (*runs*), in reading order."""

from collections.abc import AsyncGenerator, Awaitable, Callable, Container, Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass, replace
from operator import attrgetter
from typing import NamedTuple

from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.chain import commit_name
from sluice.archive.format.commit_tree import CommitTree
from sluice.archive.format.summaries import ChunkRun, CommitSummary, cover_commits
from sluice.kafka.records.leader_epochs import UNKNOWN
from sluice.plan.archive.commits import ArchiveCommit, Chunk, PartitionId


class DamagedOffsets(NamedTuple):
    """The offsets ``[first, end)`` of a partition, which can't be read because these ``objects`` are damaged."""

    place: PartitionId
    first: int
    end: int
    objects: tuple[str, ...]


@dataclass(slots=True, eq=False, kw_only=True)
class _Cursor:
    """The offset that a partition needs next, the ``run`` that has it, and the ``later`` runs from the last on.

    Attributes:
        is_in_step: this pass has seen all commits of the run so far. Otherwise the run has to wait for the next pass.
        unreadable: damaged objects of the run's commits since its last chunk.
    """

    place: PartitionId
    offset: int
    run: ChunkRun
    later: list[ChunkRun]
    is_in_step: bool = True
    unreadable: tuple[str, ...] = ()


class ChunkWalk:
    """Finds the chunks of ``runs``, which ascend in each partition. Its memory doesn't depend on their length.

    ``replace_chunks`` applies the amendments to a commit. With ``passes_damage``, a commit or listing that can't be
    read yields `DamagedOffsets` for the partitions that needed it; otherwise it raises `DamagedArchiveError`.
    The chunks of a restore point's ``tail`` come last.
    """

    def __init__(
        self,
        tree: CommitTree,
        replace_chunks: Callable[[ArchiveCommit], Awaitable[Sequence[Chunk]]],
        runs: Mapping[PartitionId, Sequence[ChunkRun]],
        *,
        passes_damage: bool = False,
        tail: Sequence[Chunk] = (),
    ) -> None:
        self._tree = tree
        self._replace_chunks = replace_chunks
        self._passes_damage = passes_damage
        # A cursor is a partition's place in its runs. The later runs are reversed, so that the next one can be popped.
        self._cursors: dict[PartitionId, _Cursor] = {}
        for place, (first_run, *later_runs) in runs.items():
            self._cursors[place] = _Cursor(place=place, offset=first_run.first, run=first_run, later=later_runs[::-1])
        self._waiting: dict[PartitionId, _Cursor] = {}
        """The partitions that need first copies next, during a pass for the bases."""
        # Whether the current pass reads full copies, which come before first copies.
        self._reads_bases = False
        # Whether a cursor may have met an unreadable object since its last chunk.
        self._is_after_damage = False
        self._tail = tail
        self._dropped: set[PartitionId] = set()

    def drop(self, place: PartitionId) -> None:
        """Find no more chunks of this partition."""
        self._cursors.pop(place, None)
        self._waiting.pop(place, None)
        self._dropped.add(place)

    async def by_commit(self) -> AsyncGenerator[list[Chunk | DamagedOffsets]]:
        """The chunks of one commit after the other: in the order of their packs, as far as their offsets allow."""
        # A base has lower offsets in later commits, so it may need another pass.
        while self._cursors or self._waiting:
            self._choose_cursors()
            async with aclosing(self._make_pass()) as commits:
                async for found in commits:
                    yield found
        if tail := [chunk for chunk in self._tail if chunk.place not in self._dropped]:
            yield [*tail]

    async def _make_pass(self) -> AsyncGenerator[list[Chunk | DamagedOffsets]]:
        """Walk once through the commits that the chosen cursors need."""
        offsets_before = self._copy_offsets()
        first, last = self._find_commit_range()
        for cursor in self._cursors.values():
            cursor.is_in_step = True
        topics = {place.topic_id for place in self._cursors}
        on_damage = self._note_damage if self._passes_damage else None
        walk = self._tree.walk(cover_commits(first, last), topics, self._has_next, on_damage=on_damage)
        async with aclosing(walk) as commits:
            async for commit in commits:
                if found := self._take(commit.number, await self._read_chunks(commit)):
                    yield found
                if not self._cursors:
                    break
        if found := self._end_damaged_runs(last + 1):
            yield found
        if self._cursors and self._copy_offsets() == offsets_before:
            raise DamagedArchiveError(
                f"archive commits {first} to {last} are missing records that their summaries list; verify the archive"
            )

    def _copy_offsets(self) -> dict[PartitionId, int]:
        return {place: cursor.offset for place, cursor in self._cursors.items()}

    def _find_commit_range(self) -> tuple[int, int]:
        """The first commit of the cursors' current runs, and the last commit of all their runs."""
        cursors = self._cursors.values()
        first = min(cursor.run.first_commit for cursor in cursors)
        last = max(run.last_commit for cursor in cursors for run in (cursor.run, *cursor.later))
        return first, last

    def _choose_cursors(self) -> None:
        """Start a pass. All bases come first, so that a single pass reads the long history after them."""
        self._cursors.update(self._waiting)
        self._waiting = {}
        self._reads_bases = any(cursor.run.base for cursor in self._cursors.values())
        for cursor in list(self._cursors.values()):
            self._wait_for_bases(cursor)

    def _wait_for_bases(self, cursor: _Cursor) -> None:
        if self._reads_bases and not cursor.run.base:
            self._waiting[cursor.place] = self._cursors.pop(cursor.place)

    def _has_next(self, summary: CommitSummary) -> bool:
        """Whether the commits of a summary may contain the chunk that some partition needs next.

        After damage, a later chunk of the same run is needed too, because it shows where the unreadable offsets end.
        """
        # A restore may need a base that the summary lacks, since an unclean election after the base has cut it off.
        return any(place in self._cursors for place in summary.cut_places) or any(
            (run.first <= cursor.offset or bool(cursor.unreadable))
            and cursor.offset < run.end
            and may_share_chunks(run, cursor.run)
            for place, run in summary.runs
            if (cursor := self._cursors.get(place)) is not None
        )

    async def _read_chunks(self, commit: ArchiveCommit) -> Sequence[Chunk]:
        """A commit's chunks with the amendments applied. A damaged listing costs only the chunks of its own topic."""
        try:
            return await self._replace_chunks(commit)
        except DamagedArchiveError:
            if not self._passes_damage:
                return await self._replace_chunks(self._narrow_to_needed_days(commit))
        chunks: list[Chunk] = []
        for topic_id in sorted({chunk.place.topic_id for chunk in commit.chunks}):
            own = [chunk for chunk in commit.chunks if chunk.place.topic_id == topic_id]
            try:
                chunks += await self._replace_chunks(replace(commit, chunks=own))
            except DamagedArchiveError as error:
                self._note_damage(commit.number, error, {chunk.place for chunk in own})
        return chunks

    def _narrow_to_needed_days(self, commit: ArchiveCommit) -> ArchiveCommit:
        """The commit without the chunks of listings that no partition needs. A listing covers one day of a topic.

        The walk also visits a run's commits before the first wanted offset. Their listings may be older than ``keep``
        and have no lock, so losing them must not block the records that are locked.
        """
        needed = {
            chunk.key[:2]
            for chunk in commit.chunks
            if (cursor := self._cursors.get(chunk.place)) is not None and chunk.end > cursor.offset
        }
        return replace(commit, chunks=[chunk for chunk in commit.chunks if chunk.key[:2] in needed])

    def _note_damage(
        self, number: int, error: DamagedArchiveError, places: Container[PartitionId] | None = None
    ) -> None:
        """Note that a commit can't be read. The next chunk of each partition shows whether it had one there."""
        name, self._is_after_damage = error.name or commit_name(number), True
        for place, cursor in self._cursors.items():
            is_in_run = cursor.is_in_step and cursor.run.first_commit <= number <= cursor.run.last_commit
            if is_in_run and name not in cursor.unreadable and (places is None or place in places):
                cursor.unreadable += (name,)

    def _take(self, number: int, chunks: Sequence[Chunk]) -> list[Chunk | DamagedOffsets]:
        """Return the chunks of the commit ``number`` that their partitions need next, and advance the cursors past
        them.

        The result also includes offsets that have turned out to be unreadable because of damage in earlier commits.
        """
        found = self._end_damaged_runs(number) if self._is_after_damage else []
        cursors, others = self._cursors, []
        for chunk in chunks:  # nearly all chunks are the next of their partition, in the middle of a run
            if (cursor := cursors.get(chunk.place)) is None:
                continue
            run = cursor.run
            if chunk.first == cursor.offset < chunk.end < run.end and has_chunk(run, number, chunk):
                cursor.offset, cursor.is_in_step, cursor.unreadable = chunk.end, True, ()
                found.append(chunk)
            else:
                others.append(chunk)
        # Stored order where it does no harm, so that neighbours in a pack are read together.
        if len({chunk.place for chunk in others}) < len(others):
            others.sort(key=attrgetter("first"))
        for chunk in others:
            if (cursor := cursors.get(chunk.place)) is not None and has_chunk(cursor.run, number, chunk):
                found += self._take_other(cursor, number, chunk)
        return found

    def _take_other(self, cursor: _Cursor, number: int, chunk: Chunk) -> list[Chunk | DamagedOffsets]:
        """Handle a chunk of the cursor's run that follows damage, or that lies at or beyond one of its ends."""
        found: list[Chunk | DamagedOffsets] = []
        if cursor.unreadable and chunk.first > cursor.offset:
            found.append(self._pass_damage(cursor, min(chunk.first, cursor.run.end), number))
        cursor.unreadable = ()
        is_needed = cursor.place in self._cursors and chunk.first <= cursor.offset < chunk.end
        if is_needed and has_chunk(cursor.run, number, chunk):
            found.append(chunk if chunk.end <= cursor.run.end else chunk._replace(end=cursor.run.end, epoch=UNKNOWN))
            self._advance(cursor, found[-1].end, number)
        return found

    def _end_damaged_runs(self, number: int) -> list[Chunk | DamagedOffsets]:
        """Finish the runs that end before the commit ``number`` and whose last chunks are unreadable.

        Return the offsets that were left of each run.
        """
        after_damage = [cursor for cursor in self._cursors.values() if cursor.unreadable]
        self._is_after_damage = bool(after_damage)
        return [
            self._pass_damage(reading, reading.run.end, number)
            for reading in after_damage
            if reading.run.last_commit < number
        ]

    def _pass_damage(self, cursor: _Cursor, end: int, number: int) -> DamagedOffsets:
        damaged = DamagedOffsets(cursor.place, cursor.offset, end, cursor.unreadable)
        self._advance(cursor, end, number)
        return damaged

    def _advance(self, cursor: _Cursor, offset: int, number: int) -> None:
        """Move a cursor to ``offset`` during the commit ``number``. At the end of its run, start its next run or remove
        it.
        """
        cursor.offset, cursor.is_in_step, cursor.unreadable = offset, True, ()
        if offset < cursor.run.end:
            return
        if not cursor.later:
            del self._cursors[cursor.place]
            return
        cursor.run = cursor.later.pop()
        # If the next run starts in a commit that this pass has already reached, the pass may have missed its chunks.
        cursor.offset, cursor.is_in_step = cursor.run.first, cursor.run.first_commit > number
        self._wait_for_bases(cursor)


def has_chunk(run: ChunkRun, number: int, chunk: Chunk) -> bool:
    """Whether a chunk of the commit ``number`` is of the run's copy, and in its commits."""
    return run.base == chunk.base and run.first_commit <= number <= run.last_commit


def may_share_chunks(run: ChunkRun, other: ChunkRun) -> bool:
    """Whether two runs of a partition are of the same copy, and have a commit in common."""
    return run.base == other.base and run.first_commit <= other.last_commit and other.first_commit <= run.last_commit
