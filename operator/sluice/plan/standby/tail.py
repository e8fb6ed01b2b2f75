"""The partitions to which a failover appends the tail of its restore point."""

from collections.abc import Collection, Iterator
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from sluice.plan.archive.commits import ArchiveCommit, PartitionId, RestorePoint
from sluice.plan.archive.tails import include_tail, list_tail_ends
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.restore.frozen_plan import NumberedPoint
from sluice.plan.restore.progress import Positions
from sluice.plan.standby.record import ApprovedPromotion, StandbyRecord

TAIL_PATIENCE: Final = timedelta(minutes=2)
"""A tail needs a new pod, which may never start in a disaster, and is usually worth only seconds of records."""
SKIPPED_TAIL: Final = "the failover gave up the records behind an open transaction, which the workers didn't copy"
_APPENDED: Final = "a cancelled failover has appended the records behind an open transaction"


class TailWatch(NamedTuple):
    """The ``state`` of a failover's workers, which hasn't changed ``since`` that time."""

    state: tuple[str, int, int]
    since: datetime

    def is_overdue(self, now: datetime) -> bool:
        """Whether the failover stops waiting for its tail."""
        return abs(now - self.since) >= TAIL_PATIENCE


class _PartitionWithTail(NamedTuple):
    place: TopicPartition
    archived_as: PartitionId
    start: int
    end: int


def include_failover_tail(record: StandbyRecord, at: NumberedPoint) -> NumberedPoint:
    """The restore point with its tail, if the failover appends that tail.

    Without all of the tail, the groups' offsets that belong to it would skip input whose results are missing.
    """
    if at.commit != record.tail_commit or record.skips_tail:
        return at
    return at._replace(point=include_tail(at.point))


def list_topics_without_tail(
    record: StandbyRecord, positions: Positions, at: NumberedPoint, given_up: Collection[str]
) -> list[str]:
    """The topics in which a partition that can follow has yet to get its part of the failover's tail."""
    if at.commit != record.tail_commit:
        return []
    return [name for name in list_missing_tails(record, positions, at.point) if name not in given_up]


def list_missing_tails(record: StandbyRecord, positions: Positions, point: RestorePoint) -> list[str]:
    """The topics in which a partition that can follow doesn't have its part of the restore point's tail."""
    names = {
        place.topic
        for place, _, _, end in _list_partitions(record, positions, point)
        if positions[place].offset < end and not positions[place].note.outdated
    }
    return sorted(names)


def watch_tail(before: TailWatch | None, approved: ApprovedPromotion, positions: Positions, now: datetime) -> TailWatch:
    """Note since when the workers of a failover have made no progress. A changed request starts again."""
    offsets = sum(position.offset + position.note.scanned for position in positions.values())
    commits = sum(position.note.followed_commit for position in positions.values())
    state = approved.request.id, offsets, commits
    return before if before is not None and before.state == state else TailWatch(state, now)


def mark_appended_topics(record: StandbyRecord, positions: Positions, point: RestorePoint) -> StandbyRecord:
    """The record in which the topics that may have passed an open transaction are outdated."""
    passed = _list_partitions(record, positions, point)
    names = {each.place.topic for each in passed if positions[each.place].offset > each.start}
    topics = [record.topics[name] for name in names]
    return record.with_topics(*(replace(topic, outdated=topic.outdated or _APPENDED) for topic in topics))


def list_copied_ends(
    record: StandbyRecord, positions: Positions, point: RestorePoint, last: ArchiveCommit
) -> dict[TopicPartition, int]:
    """The offsets below which the standby has all records. Open transactions before a tail may commit later."""
    ends = list_position_ends(record, positions)
    if record.tail_commit:
        for each in _list_partitions(record, positions, point):
            ends[each.place] = min(ends[each.place], last.find_offset(each.archived_as))
    return ends


def list_position_ends(record: StandbyRecord, positions: Positions) -> dict[TopicPartition, int]:
    """The same as far as that is known without the archive, which has the start of a tail."""
    ends = {place: position.offset for place, position in positions.items()}
    for place, loss in record.losses.items():
        if place in ends and loss.first is not None:  # the primary has other records at the later offsets
            ends[place] = min(ends[place], loss.first)
    return ends


def _list_partitions(record: StandbyRecord, positions: Positions, point: RestorePoint) -> Iterator[_PartitionWithTail]:
    """Yield each copied partition that has a tail, with the offsets at which that tail starts and ends.

    The tail of a restore point contains the committed records behind open transactions.
    """
    ends = list_tail_ends(point)
    if not ends:
        return
    for at_point in point.topics:
        topic = record.topics.get(at_point.name)
        if topic is None or topic.source_id != at_point.topic_id:
            continue
        for place, start in zip(topic.places, at_point.ends, strict=False):
            archived_as = PartitionId(topic.source_id, place.partition)
            if archived_as in ends and place in positions:
                yield _PartitionWithTail(place, archived_as, start, ends[archived_as])
