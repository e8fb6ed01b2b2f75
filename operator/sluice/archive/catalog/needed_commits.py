"""Find the commits that are older than ``keep``, but that restore points still need.

Usually a base copies a record again before its first copy expires. That isn't possible if Kafka has deleted the record
in the meantime. For example, take ``keep: 30d`` and a topic with a retention of 7 days. A record from day 0 is part of
every restore point until day 7, and the last of those points is valid until day 37. No base ever copies the record, so
its commit has to be kept until day 37 instead of day 30.

The daily expiry (`engine.archive.expiry`) calls two functions, and stores the result for each topic in
`ArchiveExpiry.kept`:

- `find_uncovered_topics` protects the newest restore point. If that point would lose offsets of a topic, nothing of the
  topic expires, and the Archive reports the delay.
- `find_needed_commits` protects all other unexpired points. It lists the offsets that would be left without an
  undamaged copy, and then walks backwards through the old commits until it has found them all. It gives up on a topic
  if keeping a commit would break a promise to delete records (`plan.archive.retention_beyond_keep`). The oldest points
  are then incomplete, which `restore_point_assessment` reports.

A topic always keeps all commits from some number on, never single commits.
"""

from collections.abc import Iterator, Sequence
from contextlib import aclosing
from dataclasses import replace
from typing import Final, NamedTuple

from sluice.archive.catalog.duplicate_copy_choice import MAX_OFFSET, PartitionCopies, list_ranges
from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.archive.format.summaries import CommitSummary, PartitionSummary, cover_commits, summarize_commit
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.commits import ArchiveCommit, DamagedCopy, PartitionId, count_covered
from sluice.plan.archive.offset_ranges import OffsetRange, intersect_ranges, subtract_ranges
from sluice.plan.archive.retention_beyond_keep import CopyAge, StayLimits

_LONGEST_BLOCK_MS: Final = 12 * 3_600_000
"""A block of commits that spans at most this time is kept as a whole, even if only a part of it is needed.

A topic's commits then start where a summary starts, so readers can use the summary instead of single commits.
"""


class _Lack(NamedTuple):
    """The offsets of a partition that have yet to be found in older commits, and its damaged copies."""

    offsets: Sequence[OffsetRange]
    damaged: Sequence[DamagedCopy]


async def find_uncovered_topics(catalog: Catalog, point: ArchiveCommit, first_commit: int) -> set[str]:
    """Return the topic ids in which a restore point would lose offsets if commits before ``first_commit`` expired."""
    remaining = CommitSummary()
    await catalog.tree.add_up(remaining, cover_commits(first_commit, point.number))
    if point.point is None:
        return set()
    uncovered = set()
    for topic in point.point.topics:
        extents = await catalog.extents(topic.topic_id, as_of=point.number)
        for number, extent in extents.items():
            if number >= len(topic.ends):
                continue
            start = topic.starts[number]
            end = topic.ends[number]
            partition = remaining.partitions.get(PartitionId(topic.topic_id, number), PartitionSummary())
            remaining_runs = PartitionCopies(partition.runs).choose_for_restore(start, end)
            remaining_offsets = sum(run.end - run.first for run in remaining_runs)
            if remaining_offsets < count_covered(extent.covered, start, end):
                uncovered.add(topic.topic_id)
    return uncovered


async def find_needed_commits(catalog: Catalog, first_commit: int, limits: StayLimits) -> dict[str, int]:
    """Return the oldest commit that each topic needs for the restore points from ``first_commit`` on.

    Topics that need nothing before ``first_commit`` are omitted. A commit that would break the ``limits`` isn't kept,
    and neither are the commits before it.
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
    """Visits blocks of commits from newest to oldest, until it has an undamaged copy of all ``lacking`` offsets."""

    def __init__(self, expiry: ArchiveExpiry, lacking: dict[PartitionId, _Lack], limits: StayLimits) -> None:
        self.lacking = lacking
        self.needed: dict[str, int] = {}
        self._expiry, self._limits = expiry, limits

    def enter_or_take(self, block: CommitSummary) -> bool:
        """Return True if the walk has to split the block into its parts. Otherwise process it as a whole."""
        began_ms = min((min(t.first_ms, t.last_ms) for t in block.topics.values()), default=block.latest_ms)
        if block.latest_ms - began_ms > _LONGEST_BLOCK_MS and any(self._is_needed(block, p) for p in self.lacking):
            return True
        self.take(block)
        return False

    def take(self, block: CommitSummary) -> None:
        """Process the next older block: note the topics that need it, and remove the offsets that it provides.

        ``lacking`` contains the offsets of each partition that no newer block provides. ``needed`` gets the oldest
        commit that each topic has to keep.
        """
        too_old = self._limits.choose_too_old(_list_ages(block))
        for place, lack in list(self.lacking.items()):
            first, still_missing = self._expiry.first_commit_of(place.topic_id), lack.offsets
            if block.last < first or too_old is None or place.topic_id in too_old:
                still_missing = []  # give up: the block has already expired for this topic, or must not be kept
            elif self._is_needed(block, place):
                self.needed[place.topic_id] = max(first, block.topics[place.topic_id].first_commit)
                still_missing = subtract_ranges(
                    still_missing, PartitionCopies(block.partitions[place].runs, (), lack.damaged).list_sound()
                )
            # Before an unclean election, the offsets above the cut belonged to other records.
            if (cut := block.partitions.get(place, PartitionSummary()).cut) >= 0:
                still_missing = intersect_ranges(still_missing, [(0, cut)])
            if still_missing:
                self.lacking[place] = lack._replace(offsets=still_missing)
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
    """Return the offsets that the points from ``first_commit`` on need, but that only older commits can provide.

    It is enough to look at the oldest of these points. Later points don't start at lower offsets, and the offsets that
    they add are in later commits.
    """
    oldest = await catalog.find_next_point(first_commit)
    newest = await catalog.find_point()
    if oldest is None or newest is None:
        return {}
    # A partition that is archived but isn't in a restore point yet may need all of its offsets.
    starts = dict.fromkeys(oldest.positions, 0) | dict(_list_starts(oldest))
    # The exception: after an unclean election, a partition can start at a lower offset than before.
    for place, start in _list_starts(newest):
        if place in starts:
            starts[place] = min(start, starts[place])
    remaining = CommitSummary()
    await catalog.tree.add_up(remaining, cover_commits(first_commit, oldest.number))
    later_bases = await catalog.find_later_bases(oldest.number)
    lacking = {}
    for place, copies in (await catalog.list_copies(starts, oldest.number)).items():
        partition = remaining.partitions.get(place, PartitionSummary())
        remaining_copies = replace(copies, runs=partition.runs, later=later_bases.get(place, ()))
        needed = intersect_ranges(list_ranges(copies.runs), [(starts[place], MAX_OFFSET)])
        if ranges := subtract_ranges(needed, remaining_copies.list_sound()):
            lacking[place] = _Lack(ranges, copies.damaged)
    return lacking


def _list_starts(commit: ArchiveCommit) -> Iterator[tuple[PartitionId, int]]:
    if commit.point is None:
        return
    for topic in commit.point.topics:
        for number, start in enumerate(topic.starts):
            yield PartitionId(topic.topic_id, number), start
