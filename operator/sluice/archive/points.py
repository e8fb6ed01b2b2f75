"""The offsets that a restore point lacks of a topic, and how far back an archive's points are whole and exact."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from sluice.archive.catalog import Catalog
from sluice.archive.copies import PartitionCopies, list_ranges
from sluice.archive.damage import assess_damage
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.plan.archive.commits import ArchiveCommit, PartitionId, TopicAtPoint
from sluice.plan.archive.offset_ranges import OffsetRange, subtract_ranges


@dataclass(frozen=True)
class TopicAssessment:
    """A topic as a restore reads it. The mappings are by the numbers of the partitions that they concern.

    Attributes:
        missing: the offsets of which the archive has no copy.
        damaged: those whose only copies a verification couldn't read.
        sizes: the stored bytes that are read; an estimate where a range begins or ends inside a run.
        min_ms: the earliest timestamp of the copies that are read, if they have records.
        is_exact: False for a compacted topic that lacks offsets, or gets them from a copy of another time. Keys that
            were changed or deleted near the point's time may then be missing, have an older value, or be back.
        last_commit: the latest commit that is read, which is after the point's if later bases fill it.
    """

    missing: Mapping[int, Sequence[OffsetRange]]
    damaged: Mapping[int, Sequence[OffsetRange]]
    sizes: Mapping[int, int]
    min_ms: int | None
    is_exact: bool
    last_commit: int


class PointMark(NamedTuple):
    """A restore point. Only commits tell the order of points, since a writer's clock may have been wrong."""

    commit: int
    time_ms: int


class PointSpans(NamedTuple):
    """The oldest restore point, and those from which on all are whole, and exact too; None if none is."""

    oldest: PointMark | None = None
    whole: PointMark | None = None
    exact: PointMark | None = None


async def assess_topic(catalog: Catalog, commit: int, topic: TopicAtPoint) -> TopicAssessment:
    """Find out what a restore of the point in ``commit`` gets of one of its topics. Raises `ArchiveError`."""
    spans = enumerate(zip(topic.starts, topic.ends, strict=True))
    ranges = {PartitionId(topic.topic_id, number): (start, end) for number, (start, end) in spans if start < end}
    all_copies = await catalog.list_point_copies(ranges, commit)
    missing, damaged, sizes, times, last, is_as_then = {}, {}, {}, list[int](), commit, True
    for place, span in ranges.items():
        copies = all_copies.get(place, PartitionCopies(()))
        runs = copies.choose_for_restore(*span)
        if holes := subtract_ranges([span], list_ranges(runs)):
            missing[place.partition] = holes
        if unsound := subtract_ranges(list_ranges(runs), copies.list_sound()):
            damaged[place.partition] = unsound
        sizes[place.partition] = sum(run.size for run in runs)
        times += (run.min_ms for run in runs if run.min_ms >= 0)
        last = max([last, *(run.last_commit for run in runs)])
        is_as_then = is_as_then and not holes and runs == PartitionCopies(copies.runs).choose_for_restore(*span)
    is_exact = is_as_then or not await _is_compacted(catalog, topic.topic_id, topic.config)
    return TopicAssessment(missing, damaged, sizes, min(times, default=None), is_exact, last)


async def assess_points(catalog: Catalog) -> PointSpans:
    """Find out how far back points are whole and exact. Raises `ArchiveError`.

    Expiry takes most from the oldest point, so only that one is looked at, besides the damage.
    """
    oldest = await catalog.find_next_point(catalog.amendments.expiry.first_commit)
    if oldest is None or oldest.point is None:
        return PointSpans()
    # By partition, the first offset that a point needs to have in order to be whole, or to be exact.
    whole_from, exact_from, exact_commit = dict[PartitionId, int](), dict[PartitionId, int](), oldest.number
    async for topic in iterate_cooperatively(oldest.point.topics):
        found = await assess_topic(catalog, oldest.number, topic)
        whole_from |= {PartitionId(topic.topic_id, number): holes[-1][1] for number, holes in found.missing.items()}
        exact_commit = exact_commit if found.is_exact else max(exact_commit, found.last_commit)
    for place, damage in (await assess_damage(catalog, catalog.amendments.expiry.damaged)).items():
        if damage.unreadable:
            whole_from[place] = max(whole_from.get(place, 0), damage.unreadable[-1][1])
        if await _is_compacted(catalog, place.topic_id, {}):
            exact_commit = max(exact_commit, damage.copied_in)
            exact_from |= {place: damage.uncopied[-1][1]} if damage.uncopied else {}
    whole = await _find_first_point(catalog, oldest.number, whole_from)
    exact = whole and await _find_first_point(catalog, max(whole.number, exact_commit), exact_from)
    return PointSpans(
        *(PointMark(c.number, c.point.time_ms) if c and c.point else None for c in (oldest, whole, exact))
    )


async def _is_compacted(catalog: Catalog, topic_id: str, config: Mapping[str, str]) -> bool:
    if "compact" in config.get("cleanup.policy", ""):
        return True
    topic = await catalog.find_topic(topic_id)
    return topic is not None and await catalog.compaction.find_delete_retention(topic) is not None


async def _find_first_point(catalog: Catalog, first: int, starts: Mapping[PartitionId, int]) -> ArchiveCommit | None:
    """The first point from the commit ``first`` on whose partitions begin at ``starts`` or later, or are gone."""
    last_commits = {topic.topic_id: topic.last_commit for topic in await catalog.topics()}

    def is_late_enough(commit: ArchiveCommit) -> bool:
        own = {topic.topic_id: topic.starts for topic in (commit.point.topics if commit.point else ())}
        return all(
            own[topic_id][number] >= start
            if number < len(own.get(topic_id, ()))
            else commit.number > last_commits.get(topic_id, 0)
            for (topic_id, number), start in starts.items()
        )

    found, low, high = None, first, catalog.head.point_commit if catalog.head else 0
    middle = low  # usually the answer
    while low <= high and (commit := await catalog.find_next_point(middle)) is not None:
        if is_late_enough(commit):
            found, high = commit, middle - 1
        else:
            low = commit.number + 1
        middle = (low + high) // 2
    return found
