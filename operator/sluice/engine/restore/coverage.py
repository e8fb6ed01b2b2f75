"""Reads from the catalog what an archive has of a restore point: its holes, its bytes, and what came later."""

from __future__ import annotations

from collections.abc import Sequence

from sluice.archive.catalog import Catalog, PartitionExtent
from sluice.archive.errors import DamagedArchiveError
from sluice.engine.restore.step import JOURNAL
from sluice.plan.archive.commits import GapCause, TopicAtPoint, count_covered
from sluice.plan.restore import consent
from sluice.plan.restore.frozen_plan import NumberedPoint, RestorePlan, TopicCoverage, choose_topics, list_holes
from sluice.plan.restore.sizes import ArchivedBytes


async def read_coverage(catalog: Catalog, chosen: NumberedPoint, newest: NumberedPoint) -> dict[str, TopicCoverage]:
    """The coverage of each topic that a restore of the ``chosen`` point has, by topic id."""
    return {
        topic.topic_id: await _read_topic(catalog, topic, newest.commit if topic.name in JOURNAL else chosen.commit)
        for topic in choose_topics(chosen.point, newest.point, JOURNAL)
    }


async def _read_topic(catalog: Catalog, topic: TopicAtPoint, commit: int) -> TopicCoverage:
    extents, latest = await catalog.extents(topic.topic_id, as_of=commit), await catalog.extents(topic.topic_id)
    ranges = {
        n: (start, end) for n, (start, end) in enumerate(zip(topic.starts, topic.ends, strict=True)) if start < end
    }
    if short := [n for n, (_, end) in ranges.items() if n not in extents or extents[n].end < end]:
        raise DamagedArchiveError(
            f"the archive ends before its restore point in {topic.name}-{short[0]}: verify it, or choose another point"
        )
    return TopicCoverage(
        {n: missing for n, span in ranges.items() if (missing := extents[n].missing(*span))},
        any(gap.cause is GapCause.COMPACTED for n in ranges for gap in extents[n].gaps),
        min((extents[n].min_ms for n in ranges if extents[n].min_ms >= 0), default=None),
        sum(max(0, of.end - (topic.ends[n] if n < len(topic.ends) else 0)) for n, of in latest.items()),
        {n: _measure_range(extents[n], *span) for n, span in ranges.items()},
    )


def _measure_range(extent: PartitionExtent, start: int, end: int) -> ArchivedBytes:
    inside, whole = count_covered(extent.covered, start, end), count_covered(extent.covered, 0, extent.end)
    return ArchivedBytes(extent.size * inside // max(1, whole), is_exact=extent.start >= start)


async def find_entry_for_holes(catalog: Catalog, plan: RestorePlan, known: Sequence[str]) -> str:
    """The entry of ``allowMissing`` for a plan's holes: the first of the ``known`` that names them all, or a new one.

    While a writer runs, the newest point moves faster than anybody can consent, and its holes shrink as Kafka deletes
    old records. So the entry for an earlier point counts, as long as no other offset is missing.
    """
    holes = plan.holes or ()
    for entry in known if holes else ():
        if (number := consent.parse_named_commit(entry)) is None:
            continue
        if entry == consent.name_holes(plan.archive_id, number, holes):
            return entry
        is_earlier = catalog.amendments.expiry.first_commit <= number < plan.commit
        if is_earlier and (point := (await catalog.read_commit(number)).point) is not None:
            earlier = NumberedPoint(number, point)
            named = list_holes(point.topics, await read_coverage(catalog, earlier, earlier))
            if entry == consent.name_holes(plan.archive_id, number, named) and consent.are_within(holes, named):
                return entry
    return consent.name_holes(plan.archive_id, plan.commit, holes)
