"""Reads from the catalog how much of a restore point an archive contains.

The result includes the missing offsets (*holes*), the size in bytes, and the offsets that were archived later.
"""

from collections.abc import Mapping, Sequence
from typing import Final

from sluice.api.restore import RestoreFrom
from sluice.archive.catalog.offsets_and_chunks import Catalog, PartitionExtent
from sluice.archive.catalog.points import assess_topic
from sluice.archive.errors import ArchiveError, DamagedArchiveError
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.engine.restore.step import JOURNAL, RestorePass
from sluice.engine.runtime.errors import WaitingError
from sluice.plan.archive.commits import GapCause, PartitionId, TopicAtPoint
from sluice.plan.restore import missing_records_confirmation
from sluice.plan.restore.frozen_plan import (
    NumberedPoint,
    RestoredTopic,
    RestorePlan,
    TopicCoverage,
    choose_topics,
    list_holes,
)
from sluice.plan.restore.progress import Positions
from sluice.plan.restore.sizes import ArchivedBytes
from sluice.plan.text import name_items

_TOPICS_AT_ONCE: Final = 20


async def read_coverage(catalog: Catalog, chosen: NumberedPoint, newest: NumberedPoint) -> dict[str, TopicCoverage]:
    """The coverage of each topic that a restore of the ``chosen`` point has, by topic id."""
    return {
        topic.topic_id: await _read_topic(catalog, topic, newest.commit if topic.name in JOURNAL else chosen.commit)
        async for topic in iterate_cooperatively(choose_topics(chosen.point, newest.point, JOURNAL), _TOPICS_AT_ONCE)
    }


async def _read_topic(catalog: Catalog, topic: TopicAtPoint, commit: int) -> TopicCoverage:
    """Find out how much of a topic the archive contains, for the restore point of the archive commit ``commit``.

    Raise `DamagedArchiveError` if the archived records end before that restore point.
    """
    extents = await catalog.extents(topic.topic_id, as_of=commit)
    latest = await catalog.extents(topic.topic_id)
    all_ranges = enumerate(zip(topic.starts, topic.ends, strict=True))
    ranges = {number: (start, end) for number, (start, end) in all_ranges if start < end}

    by_place = {PartitionId(topic.topic_id, number): offsets for number, offsets in ranges.items()}
    # The tail (records behind open transactions) is stored separately, so only the ranges before it are checked.
    before_tail, _ = await catalog.split_off_tail(by_place, commit)
    for (_, number), (_, end) in before_tail.items():
        if number not in extents or extents[number].end < end:
            raise DamagedArchiveError(
                f"the archived records of {topic.name}-{number} end before the restore point. Verify the archive, or"
                " choose another restore point"
            )

    found = await assess_topic(catalog, commit, topic)
    archived = {}
    for number, size in found.sizes.items():
        # The size is only an estimate if archived data starts before the range, or if later full copies fill the range,
        # because such data is read only in part.
        is_exact = number in ranges and extents[number].start >= ranges[number][0] and found.last_commit <= commit
        archived[number] = ArchivedBytes(size, is_exact=is_exact)
    return TopicCoverage(
        missing=found.missing,
        may_lack_tombstones=any(gap.cause is GapCause.COMPACTED for number in ranges for gap in extents[number].gaps),
        oldest_ms=found.min_ms,
        later=_count_later_offsets(topic, latest),
        archived=archived,
        damaged=found.damaged,
        is_exact=found.is_exact,
    )


def _count_later_offsets(topic: TopicAtPoint, latest: Mapping[int, PartitionExtent]) -> int:
    """The number of offsets that were archived after the restore point."""
    count = 0
    for number, extent in latest.items():
        end_at_point = topic.ends[number] if number < len(topic.ends) else 0
        count += max(0, extent.end - end_at_point)
    return count


async def warn_of_lost_exactness(current: RestorePass, plan: RestorePlan, positions: Positions) -> list[str]:
    """Warn of compacted topics for which the archive no longer has the exact copy that the plan relied on.

    If that copy expires or is damaged during the restore, workers read a later full copy instead, and notice no missing
    offsets. Topics with missing offsets are skipped, because they get another warning. An unreadable archive only
    causes a warning too, because all records are already restored.
    """
    with_missing_offsets = {
        place.topic for place, position in positions.items() if position.counts.invalid or position.counts.expired
    }
    compacted = [topic for topic in plan.topics if (topic.is_compacted or topic.was_compacted) and not topic.is_journal]
    topics = [topic for topic in compacted if topic.is_exact and topic.name not in with_missing_offsets]
    if not topics:
        return []
    spec = current.restore_from
    try:
        inexact = await _find_inexact_topics(current, spec, plan.commit, topics)
    except (ArchiveError, WaitingError) as error:
        named = name_items("topic", [topic.name for topic in topics])
        return [f"Sluice couldn't check that the archive still has an exact copy of the compacted {named}: {error}"]
    if not inexact:
        return []
    return [
        (
            f"the archive's exact copy of the compacted {name_items('topic', inexact)} expired or was damaged after"
            " the restore was planned. If the workers hadn't read it yet, keys that changed around or after the"
            " restore point may be missing or have an older value, and deleted keys may have reappeared"
        )
    ]


async def find_entry_for_holes(catalog: Catalog, plan: RestorePlan, known: Sequence[str]) -> str:
    """The entry of ``allowMissing`` for a plan's holes: the first of the ``known`` that names them all, or a new one.

    While a writer runs, the newest point moves faster than anybody can confirm, and its holes shrink as Kafka deletes
    old records. So the entry for an earlier point counts, as long as no other offset is missing.
    """
    holes = plan.holes or ()
    if holes:
        for entry in known:
            if await _covers_holes(catalog, plan, entry):
                return entry
    return missing_records_confirmation.name_holes(plan.archive_id, plan.commit, holes)


async def _covers_holes(catalog: Catalog, plan: RestorePlan, entry: str) -> bool:
    """Whether an entry of ``allowMissing`` confirms all of a plan's holes, which are the offsets missing in the
    archive.

    An entry identifies an archive commit and its holes. An entry for an earlier restore point is accepted too, if that
    restore point's holes include the plan's.
    """
    holes = plan.holes or ()
    number = missing_records_confirmation.parse_named_commit(entry)
    if number is None:
        return False
    if entry == missing_records_confirmation.name_holes(plan.archive_id, number, holes):
        return True

    if not catalog.amendments.expiry.first_commit <= number < plan.commit:
        return False
    commit = await catalog.read_commit(number)
    if commit.point is None:
        return False
    earlier = NumberedPoint(number, commit.point)
    earlier_holes = list_holes(commit.point.topics, await read_coverage(catalog, earlier, earlier))
    if entry != missing_records_confirmation.name_holes(plan.archive_id, number, earlier_holes):
        return False
    return missing_records_confirmation.are_within(holes, earlier_holes)


async def _find_inexact_topics(
    current: RestorePass, spec: RestoreFrom, commit: int, topics: Sequence[RestoredTopic]
) -> list[str]:
    """Open the archive again, and name the ``topics`` of which it has no exact copy for this archive commit."""
    archives = current.context.archives
    archive = archives.find(current.cluster.namespace, spec.archive.name)
    repository = await archives.open(archive, missing_records_confirmation.list_allowed_objects(spec))
    inexact = []
    async for topic in iterate_cooperatively(topics, _TOPICS_AT_ONCE):
        at_point = TopicAtPoint(
            topic_id=topic.source_id,
            name=topic.name,
            replicas=topic.replicas,
            config=topic.config,
            starts=topic.starts,
            ends=topic.ends,
        )
        assessment = await assess_topic(repository.catalog, commit, at_point)
        if not assessment.is_exact:
            inexact.append(topic.name)
    return inexact
