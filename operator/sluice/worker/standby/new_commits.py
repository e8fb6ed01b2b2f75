"""Goes through the archive commits that a standby's partitions haven't copied yet, and yields their chunks."""

from collections.abc import AsyncGenerator, Callable, Container, Mapping, Sequence
from contextlib import aclosing
from operator import attrgetter
from typing import Final

from sluice.archive.catalog.chunk_walk import ChunkWalk, DamagedOffsets
from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.chain import commit_name
from sluice.archive.format.summaries import cover_commits
from sluice.plan.archive.commits import ArchiveCommit, Chunk, GapCause, PartitionId
from sluice.worker.standby.point_limits import PointLimits

_MOST_COMMITS: Final = 256
_MOST_BYTES: Final = 256 * 1024 * 1024
"""A walk ends after so many commits or bytes, because partitions only report their archive commit after a walk."""


class NewCommitsWalk(ChunkWalk):
    """Finds the first copies in the commits of one archive generation, up to the commit ``last`` at most.

    ``copied`` contains the commit through which each partition is copied, and its next offset. That offset can be in
    any later commit, because a transaction can end anywhere. No chunk or end is beyond the ``limits``.

    Attributes:
        reached: the last commit that was read, or 0.
        ends: after the walk, the archive's offset at that commit for each partition that hasn't stopped.
        outdated: the partitions that stopped because their earlier records are no longer the primary's.
        foreign: the first commit of another archive generation, if the walk has found one.
    """

    def __init__(
        self,
        catalog: Catalog,
        timeline: int,
        copied: Mapping[PartitionId, tuple[int, int]],
        last: int,
        allows_missing: Callable[[str], bool],
        limits: PointLimits,
    ) -> None:
        """Prepare to read the archive commits that a standby hasn't copied yet, up to the commit number ``last``.

        ``timeline`` is the archive generation that the standby follows. ``copied`` has, for each partition, the last
        commit that it has copied and its next offset. ``allows_missing`` returns whether the user has accepted the loss
        of an object. ``limits`` stop some partitions at the end of a restore point.
        """
        super().__init__(catalog.tree, catalog.replace_chunks, {}, passes_damage=True)
        self._timeline, self._last, self._allows_missing = timeline, last, allows_missing
        self._limits = limits
        # The partitions that are still in the walk, each with the commit after which it needs chunks.
        self._after = {place: commit for place, (commit, _) in copied.items()}
        self._offsets = {place: offset for place, (_, offset) in copied.items()}
        self._damaged: list[DamagedOffsets] = []
        # The results: the last commit that was read, each partition's offset at that commit, the partitions that
        # stopped because their copied records are outdated, and the first commit of another archive generation.
        self.reached = 0
        self.ends: dict[PartitionId, int] = {}
        self.outdated: dict[PartitionId, GapCause] = {}
        self.foreign: int | None = None

    def drop(self, place: PartitionId) -> None:
        self._after.pop(place, None)

    async def by_commit(self) -> AsyncGenerator[list[Chunk | DamagedOffsets]]:
        """Yield the new chunks of each commit in order, and finally the damage that was found.

        The walk stops early at another archive generation, when no partition is left, or at a limit on its size.
        Afterwards ``reached`` is the last commit that was read, and ``ends`` has the partitions' offsets there.
        """
        # `_after` has, for each partition that is still in the walk, the last commit that it has already copied.
        first = min(self._after.values()) + 1
        size = 0
        newest = None
        blocks = cover_commits(first, self._last)
        topics = {place.topic_id for place in self._after}
        walk = self._tree.walk(blocks, topics, lambda _: bool(self._after), whole=True, on_damage=self._note_damage)
        async with aclosing(walk) as commits:
            async for commit in commits:
                if commit.timeline != self._timeline:
                    self.foreign = commit.number
                    break
                self._stop_outdated(commit)
                self._limits.note_commit(commit, self._after)
                chunks = self._select_new(commit.number, await self._read_chunks(commit))
                newest = commit
                yield [*chunks]
                size += sum(chunk.size for chunk in chunks)
                if not self._after or size >= _MOST_BYTES or commit.number - first >= _MOST_COMMITS:
                    break
        yield [*self._damaged]
        if newest is not None:
            self.reached = newest.number
            for place, after in self._after.items():
                if after < newest.number:
                    self.ends[place] = self._limits.cut_offset(place, newest.find_offset(place))

    def _needs(self, place: PartitionId, number: int) -> bool:
        return self._after.get(place, number) < number

    def _stop_outdated(self, commit: ArchiveCommit) -> None:
        for gap in commit.gaps:
            if gap.cause is not GapCause.EXPIRED and self._needs(gap.place, commit.number):
                self.outdated[gap.place] = gap.cause
                self.drop(gap.place)

    def _select_new(self, number: int, chunks: Sequence[Chunk]) -> list[Chunk]:
        """Return the chunks of commit ``number`` that contain new offsets, and advance ``_offsets`` past them.

        Chunks are first cut at their partition's limit. Chunks of a full copy (``base``) only repeat old records, so
        they are left out.
        """
        offsets = self._offsets
        new = [
            chunk
            for chunk in map(self._limits.cut_chunk, chunks)
            if not chunk.base and self._needs(chunk.place, number) and chunk.first < chunk.end > offsets[chunk.place]
        ]
        is_ascending = True
        for chunk in new:
            if chunk.end > offsets[chunk.place]:
                offsets[chunk.place] = chunk.end
            else:
                is_ascending = False
        # Keep the stored order if possible, so that neighbours in a pack are read together.
        return new if is_ascending else sorted(new, key=attrgetter("first"))

    def _note_damage(
        self, number: int, error: DamagedArchiveError, places: Container[PartitionId] | None = None
    ) -> None:
        """Stop each partition that the object may concern. Only the object itself could show how many offsets it had.

        If the loss is allowed, the next commit shows which offsets are missing.
        """
        if self._allows_missing(name := error.name or commit_name(number)):
            return
        for place in list(self._after):
            if self._needs(place, number) and (places is None or place in places):
                self._damaged.append(DamagedOffsets(place, self._offsets[place], self._offsets[place] + 1, (name,)))
                self.drop(place)
