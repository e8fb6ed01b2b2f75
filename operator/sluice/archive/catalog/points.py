"""Assess restore points: which offsets a restore would miss, and how far back the points can be trusted.

The status and the manual use two terms for the quality of a restore point:

- It is *whole* if the archive has a readable copy of every offset that Kafka had at the point.
- It is also *exact* if a restore gives the same keys and values as Kafka had. A whole point can be inexact only in a
  compacted topic, if some offsets have to be read from a copy of another time (see `later_full_copies`).

A point isn't whole if copies have expired (see `needed_commits`) or are damaged.

Here is an example of a point that is whole but not exact. A key is set on day 0 and changed on day 25, and compaction
then removes the first value. Once the copy of day 0 has expired, a restore of day 20 reads that offset from the base of
day 27, which doesn't contain the value. No offset is missing, but the key is.

`assess_topic` examines one point for the plan of a restore. `assess_points` finds the oldest point of each quality for
the Archive's status.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from sluice.archive.catalog.damage import assess_damage
from sluice.archive.catalog.duplicate_copy_choice import PartitionCopies, list_ranges
from sluice.archive.catalog.offsets_and_chunks import Catalog, OffsetRanges
from sluice.archive.format.summaries import ChunkRun
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.plan.archive.commits import ArchiveCommit, Chunk, PartitionId, TopicAtPoint
from sluice.plan.archive.offset_ranges import OffsetRange, subtract_ranges


@dataclass(frozen=True, kw_only=True)
class TopicAssessment:
    """The data that a restore can read of one topic. The mappings are by partition number.

    Attributes:
        missing: the offsets of which the archive has no copy.
        damaged: the offsets whose only copies a verification couldn't read.
        sizes: the stored bytes that are read. This is an estimate if a range starts or ends inside a run.
        min_ms: the earliest timestamp in the copies that are read, or None if they contain no records.
        is_exact: False for a compacted topic with missing offsets, or with offsets from a copy of another time. Keys
            that were changed or deleted near the point's time may then be missing, have an older value, or reappear.
        last_commit: the latest commit that is read. It is after the point's commit if later bases are used.
    """

    missing: Mapping[int, Sequence[OffsetRange]]
    damaged: Mapping[int, Sequence[OffsetRange]]
    sizes: Mapping[int, int]
    min_ms: int | None
    is_exact: bool
    last_commit: int


class PointMark(NamedTuple):
    """Identifies a restore point. Order points by ``commit``, because the writer's clock may have been wrong."""

    commit: int
    time_ms: int


class PointSpans(NamedTuple):
    """The oldest restore point, the oldest from which on all are whole, and the same for exact. Each can be None."""

    oldest: PointMark | None = None
    whole: PointMark | None = None
    exact: PointMark | None = None


async def assess_topic(catalog: Catalog, commit: int, topic: TopicAtPoint) -> TopicAssessment:
    """Find how much a restore of the point in ``commit`` would read of a topic, and what is missing or damaged.

    A *run* is a series of chunks with consecutive offsets. The *tail* contains the committed records behind open
    transactions. Raises `ArchiveError`.
    """
    ranges, tail = await catalog.split_off_tail(_list_offset_ranges(topic), commit)
    all_copies = await catalog.list_point_copies(ranges, commit)
    missing = {}
    damaged = {}
    sizes = {}
    chosen_runs: list[ChunkRun] = []
    has_original_copies = True
    for place, span in ranges.items():
        copies = all_copies.get(place, PartitionCopies(()))
        runs = copies.choose_for_restore(*span)
        chosen_runs += runs
        if holes := subtract_ranges([span], list_ranges(runs)):
            missing[place.partition] = holes
        if unsound := subtract_ranges(list_ranges(runs), copies.list_sound()):
            damaged[place.partition] = unsound
        sizes[place.partition] = sum(run.size for run in runs)
        # Compare with the choice without later bases and without damage, which is what the point originally had.
        if has_original_copies:
            has_original_copies = not holes and runs == PartitionCopies(copies.runs).choose_for_restore(*span)
    for chunk in tail:
        sizes[chunk.place.partition] = sizes.get(chunk.place.partition, 0) + chunk.size
    last_commit = max([commit, *(run.last_commit for run in chosen_runs)])
    # Another copy has the same records, unless compaction has removed some in the meantime.
    is_exact = has_original_copies or not await _is_compacted(catalog, topic.topic_id, topic.config)
    return TopicAssessment(
        missing=missing,
        damaged=damaged,
        sizes=sizes,
        min_ms=_find_earliest_ms([*chosen_runs, *tail]),
        is_exact=is_exact,
        last_commit=last_commit,
    )


def _list_offset_ranges(topic: TopicAtPoint) -> OffsetRanges:
    """The offsets of each partition that wasn't empty at the restore point."""
    ranges = {}
    for number, (start, end) in enumerate(zip(topic.starts, topic.ends, strict=True)):
        if start < end:
            ranges[PartitionId(topic.topic_id, number)] = start, end
    return ranges


def _find_earliest_ms(parts: Iterable[ChunkRun | Chunk]) -> int | None:
    return min((part.min_ms for part in parts if part.min_ms >= 0), default=None)


async def assess_points(catalog: Catalog) -> PointSpans:
    """Find out how far back the restore points are whole and exact. Raises `ArchiveError`.

    Assessing every point would take too long. The oldest point loses the most through expiry, so only that one is
    assessed. Its missing offsets and the known damage then show which later point is the first to be unaffected.
    """
    oldest = await catalog.find_next_point(catalog.amendments.expiry.first_commit)
    if oldest is None or oldest.point is None:
        return PointSpans()
    # For each affected partition, the offset at or above which it has to start in a point that is whole, or exact.
    whole_from: dict[PartitionId, int] = {}
    exact_from: dict[PartitionId, int] = {}
    exact_commit = oldest.number
    async for topic in iterate_cooperatively(oldest.point.topics):
        found = await assess_topic(catalog, oldest.number, topic)
        for number, holes in found.missing.items():
            whole_from[PartitionId(topic.topic_id, number)] = holes[-1][1]
        if not found.is_exact:
            exact_commit = max(exact_commit, found.last_commit)
    for place, damage in (await assess_damage(catalog, catalog.amendments.expiry.damaged)).items():
        if damage.unreadable:
            whole_from[place] = max(whole_from.get(place, 0), damage.unreadable[-1][1])
        if not await _is_compacted(catalog, place.topic_id, {}):
            continue
        exact_commit = max(exact_commit, damage.copied_in)
        if damage.uncopied:
            exact_from[place] = damage.uncopied[-1][1]
    whole = await _find_first_point(catalog, oldest.number, whole_from)
    exact = whole and await _find_first_point(catalog, max(whole.number, exact_commit), exact_from)
    return PointSpans(_mark_point(oldest), _mark_point(whole), _mark_point(exact))


def _mark_point(commit: ArchiveCommit | None) -> PointMark | None:
    if commit is None or commit.point is None:
        return None
    return PointMark(commit.number, commit.point.time_ms)


async def _is_compacted(catalog: Catalog, topic_id: str, config: Mapping[str, str]) -> bool:
    if "compact" in config.get("cleanup.policy", ""):
        return True
    topic = await catalog.find_topic(topic_id)
    return topic is not None and await catalog.compaction.find_delete_retention(topic) is not None


def _is_late_enough(commit: ArchiveCommit, starts: Mapping[PartitionId, int], last_commits: Mapping[str, int]) -> bool:
    """Whether each partition starts at ``starts`` or above in a commit's point, or its topic has left the archive."""
    starts_at_point = {}
    if commit.point is not None:
        starts_at_point = {topic.topic_id: topic.starts for topic in commit.point.topics}
    for (topic_id, number), start in starts.items():
        of_topic = starts_at_point.get(topic_id, ())
        if number < len(of_topic):
            qualifies = of_topic[number] >= start
        else:
            qualifies = commit.number > last_commits.get(topic_id, 0)
        if not qualifies:
            return False
    return True


async def _find_first_point(catalog: Catalog, first: int, starts: Mapping[PartitionId, int]) -> ArchiveCommit | None:
    """Return the first point from the commit ``first`` on in which each partition starts at ``starts`` or above.

    A partition also qualifies once its topic has left the archive. Start offsets grow, so this is a binary search.
    """
    last_commits = {topic.topic_id: topic.last_commit for topic in await catalog.topics()}
    found = None
    low = first
    high = catalog.head.point_commit if catalog.head else 0
    middle = low  # try the first point first, since it is usually the answer
    while low <= high:
        commit = await catalog.find_next_point(middle)
        if commit is None:
            break
        if _is_late_enough(commit, starts, last_commits):
            found = commit
            high = middle - 1
        else:
            low = commit.number + 1
        middle = (low + high) // 2
    return found
