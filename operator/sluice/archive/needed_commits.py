"""The commits older than ``keep`` that restore points still need, by topic."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import aclosing
from dataclasses import replace
from typing import Final, NamedTuple

from sluice.archive.catalog import Catalog
from sluice.archive.copies import MAX_OFFSET, PartitionCopies, list_ranges
from sluice.archive.summaries import CommitSummary, PartitionSummary, cover_commits, summarize_commit
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.commits import ArchiveCommit, DamagedCopy, PartitionId, count_covered
from sluice.plan.archive.offset_ranges import OffsetRange, intersect_ranges, subtract_ranges
from sluice.plan.archive.stay_limits import CopyAge, StayLimits

_LONGEST_BLOCK_MS: Final = 12 * 3_600_000
"""A summary of at most this time stays as a whole. Topics then begin where summaries do, which spares reads."""


class _Lack(NamedTuple):
    """The offsets of a partition that earlier commits have to provide, and its damaged copies."""

    offsets: Sequence[OffsetRange]
    damaged: Sequence[DamagedCopy]


async def find_uncovered_topics(catalog: Catalog, point: ArchiveCommit, first_commit: int) -> set[str]:
    """The topic ids of which a restore point would lose offsets, if the commits before ``first_commit`` expired."""
    await catalog.tree.add_up(left := CommitSummary(), cover_commits(first_commit, point.number))
    uncovered = set()
    for topic in point.point.topics if point.point else ():
        for number, extent in (await catalog.extents(topic.topic_id, as_of=point.number)).items():
            if number < len(topic.ends):
                start, end = topic.starts[number], topic.ends[number]
                runs = left.partitions.get(PartitionId(topic.topic_id, number), PartitionSummary()).runs
                after = sum(run.end - run.first for run in PartitionCopies(runs).choose_for_restore(start, end))
                if after < count_covered(extent.covered, start, end):
                    uncovered.add(topic.topic_id)
    return uncovered


async def find_needed_commits(catalog: Catalog, first_commit: int, limits: StayLimits) -> dict[str, int]:
    """The first commit of each topic id that needs earlier ones, for all points from ``first_commit`` on to be whole.

    Commits that would break the ``limits`` don't stay, and neither do those before them.
    """
    search = _BackwardSearch(catalog.amendments.expiry, await _list_lacking(catalog, first_commit), limits)
    blocks = cover_commits(catalog.first_commit, first_commit - 1) if search.lacking else ()
    async with aclosing(catalog.tree.walk(blocks, None, search.enter_or_take, backwards=True, whole=True)) as commits:
        async for commit in commits:
            search.take(summarize_commit(commit))
            if not search.lacking:
                break
    return search.needed


class _BackwardSearch:
    """Takes blocks of commits from the latest back, until they have a sound copy of all that is ``lacking``."""

    def __init__(self, expiry: ArchiveExpiry, lacking: dict[PartitionId, _Lack], limits: StayLimits) -> None:
        self.lacking = lacking
        self.needed: dict[str, int] = {}
        self._expiry, self._limits = expiry, limits

    def enter_or_take(self, block: CommitSummary) -> bool:
        """Whether a block has to be split. Otherwise it is taken as a whole."""
        began_ms = min((min(t.first_ms, t.last_ms) for t in block.topics.values()), default=block.latest_ms)
        if block.latest_ms - began_ms > _LONGEST_BLOCK_MS and any(self._is_needed(block, p) for p in self.lacking):
            return True
        self.take(block)
        return False

    def take(self, block: CommitSummary) -> None:
        """Go on with the block before the last one."""
        too_old = self._limits.choose_too_old(_list_ages(block))
        for place, lack in list(self.lacking.items()):
            first, left = self._expiry.first_commit_of(place.topic_id), lack.offsets
            if block.last < first or too_old is None or place.topic_id in too_old:
                left = []
            elif self._is_needed(block, place):
                self.needed[place.topic_id] = max(first, block.topics[place.topic_id].first_commit)
                left = subtract_ranges(
                    left, PartitionCopies(block.partitions[place].runs, (), lack.damaged).list_sound()
                )
            if (cut := block.partitions.get(place, PartitionSummary()).cut) >= 0:
                left = intersect_ranges(left, [(0, cut)])
            if left:
                self.lacking[place] = lack._replace(offsets=left)
            else:
                del self.lacking[place]

    def _is_needed(self, block: CommitSummary, place: PartitionId) -> bool:
        runs = block.partitions.get(place, PartitionSummary()).runs
        return bool(runs and intersect_ranges(self.lacking[place].offsets, list_ranges(runs)))


def _list_ages(block: CommitSummary) -> Iterator[CopyAge]:
    for (topic_id, _), partition in block.partitions.items():
        topic = block.topics[topic_id]
        for run in partition.runs:
            if run.min_ms >= 0:
                yield CopyAge(topic_id, topic.name, bool(run.base), min(run.min_ms, topic.first_ms))


async def _list_lacking(catalog: Catalog, first_commit: int) -> dict[PartitionId, _Lack]:
    """The offsets that the points from ``first_commit`` on need, and of which these commits have no sound copy.

    The oldest point stands for all: later ones begin no earlier, and what they add is in later commits.
    """
    oldest, newest = await catalog.find_next_point(first_commit), await catalog.find_point()
    if oldest is None or newest is None:
        return {}
    # A partition that waits for its first point may need all that it has.
    starts = dict.fromkeys(oldest.positions, 0) | dict(_list_starts(oldest))
    # After an unclean election, a partition may begin earlier than before.
    starts |= {place: min(start, starts[place]) for place, start in _list_starts(newest) if place in starts}
    await catalog.tree.add_up(left := CommitSummary(), cover_commits(first_commit, oldest.number))
    later, lacking = await catalog.find_later_bases(oldest.number), {}
    for place, copies in (await catalog.list_copies(starts, oldest.number)).items():
        partition = left.partitions.get(place, PartitionSummary())
        staying = replace(copies, runs=partition.runs, later=later.get(place, ()))
        had = intersect_ranges(list_ranges(copies.runs), [(starts[place], MAX_OFFSET)])
        if ranges := subtract_ranges(had, staying.list_sound()):
            lacking[place] = _Lack(ranges, copies.damaged)
    return lacking


def _list_starts(commit: ArchiveCommit) -> Iterator[tuple[PartitionId, int]]:
    for topic in commit.point.topics if commit.point else ():
        yield from ((PartitionId(topic.topic_id, number), start) for number, start in enumerate(topic.starts))
