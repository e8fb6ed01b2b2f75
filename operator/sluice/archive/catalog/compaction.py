"""The archived topics that Kafka has compacted, and the offsets at which a replay may therefore miss tombstones."""

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from cachetools import LRUCache

from sluice.archive.catalog.duplicate_copy_choice import MAX_OFFSET, PartitionCopies
from sluice.archive.format.summaries import ArchivedTopic, ChunkRun
from sluice.plan.archive.commits import Gap, GapCause, PartitionId
from sluice.plan.archive.writer_full_copy_decisions import find_compacted_topics

if TYPE_CHECKING:
    from sluice.archive.catalog.offsets_and_chunks import Catalog

_KEPT_COMMITS: Final = 32


class _CommitFacts(NamedTuple):
    time_ms: int
    point_commit: int
    compacted: Mapping[str, int]


class CompactionHistory:
    """Answers from a few commits of a catalog, and remembers these. Methods raise `ArchiveError`."""

    def __init__(self, catalog: Catalog) -> None:
        self._catalog = catalog
        self._facts: LRUCache[int, _CommitFacts] = LRUCache(_KEPT_COMMITS)
        self._first_point = (0, 0)
        """A commit, and the next one with a restore point."""

    async def find_delete_retention(self, topic: ArchivedTopic) -> int | None:
        """The ``delete.retention.ms`` of a topic that has ever been compacted; None for another."""
        last = await self._read(topic.last_commit)
        if topic.topic_id in last.compacted:
            return last.compacted[topic.topic_id]
        # Writers of 0.3.0 recorded compaction only in the settings of restore points.
        if self._first_point[0] != topic.first_commit:
            point = await self._catalog.find_next_point(topic.first_commit)
            if point:
                self._first_point = topic.first_commit, point.number
        for point_commit in (last.point_commit, self._first_point[1]):
            if point_commit < topic.first_commit:
                continue
            compacted = (await self._read(point_commit)).compacted
            if topic.topic_id in compacted:
                return compacted[topic.topic_id]
        return None

    async def find_missed_tombstones(self, topic: ArchivedTopic) -> list[Gap]:
        """Return the offsets at which a replay of a compacted topic may miss tombstones.

        If offsets were copied more than ``delete.retention.ms`` after lower offsets, Kafka may have removed tombstones
        from them in the meantime, while the earlier copy still contains the deleted values.
        """
        places = [PartitionId(topic.topic_id, number) for number in range(topic.partitions)]
        gaps = []
        for place, copies in (await self._catalog.list_copies(places)).items():
            for part, earliest_commit, copied_in in _find_later_copies(copies):
                retention = await self.find_delete_retention(topic)
                if retention is None:
                    return []
                copied_ms = (await self._read(copied_in)).time_ms
                earliest_ms = (await self._read(earliest_commit)).time_ms
                # A wrong clock may have dated the earlier commit in the future.
                if abs(copied_ms - earliest_ms) > retention:
                    gaps.append(Gap(place, part.first, part.end, GapCause.COMPACTED))
        return gaps

    async def find_stale_ends(self, topic: ArchivedTopic, now_ms: int) -> list[Gap]:
        """The offsets behind the archive's ends, where the writer is so far behind that Kafka may remove tombstones."""
        if (retention := await self.find_delete_retention(topic)) is None:
            return []
        positions = (await self._catalog.read_commit(topic.last_commit)).positions
        return [
            Gap(place, position.offset, MAX_OFFSET, GapCause.COMPACTED)
            for place, position in positions.items()
            if place.topic_id == topic.topic_id and now_ms - position.caught_up_ms > retention
        ]

    async def _read(self, number: int) -> _CommitFacts:
        if (facts := self._facts.get(number)) is None:
            commit = await self._catalog.read_commit(number)
            facts = _CommitFacts(commit.time_ms, commit.point_commit, find_compacted_topics(commit))
            self._facts[number] = facts
        return facts


def _find_later_copies(copies: PartitionCopies) -> Iterator[tuple[ChunkRun, int, int]]:
    """The parts of a replay that come from a second copy, and were copied later than lower offsets.

    Each part is followed by the earliest commit of all parts up to it, and by the commit in which it was copied.
    """
    begun_again = _find_new_beginnings(copies.runs)
    earliest_commit = MAX_OFFSET
    for part in copies.choose_for_replay(0, MAX_OFFSET):
        earliest_commit = min(earliest_commit, part.first_commit)
        is_second_copy = part.base or part.first_commit in begun_again
        copied_in = part.last_commit if part.base else part.first_commit
        if is_second_copy and earliest_commit < copied_in:
            yield part, earliest_commit, copied_in


def _find_new_beginnings(runs: Sequence[ChunkRun]) -> set[int]:
    """The commits in which a first copy begins at an offset that was archived before: the topic was selected again."""
    commits, end = set(), 0
    for run in runs:
        if not run.base and run.first < end:
            commits.add(run.first_commit)
        end = max(end, run.end)
    return commits
