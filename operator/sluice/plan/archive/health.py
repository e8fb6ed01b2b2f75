"""Decides whether an Archive is up to date, and builds the messages about what it is missing."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Final

from sluice.api.reasons import Reason
from sluice.plan.archive.clock_skew import explain_clock_skew
from sluice.plan.archive.commits import WRITER_CLOCK, ArchiveCommit, Gap, GapCause, PartitionId, RestorePoint
from sluice.plan.archive.open_transaction_delays import list_overdue, name_partitions
from sluice.plan.archive.topic_selection import ArchiveSelection
from sluice.plan.text import format_count, join_some, name_items
from sluice.plan.times import format_ms, format_time, truncate_to_ms

_SILENCE: Final = timedelta(minutes=2)
"""Time without a commit after which a writer no longer counts as working, or as starting."""
_MILLISECOND: Final = timedelta(milliseconds=1)
GAP_CAUSES: Final = {
    GapCause.EXPIRED: "Kafka deleted them before they were archived",
    GapCause.COMPACTED: "Kafka may have removed tombstones from them before they were archived",
    GapCause.REPLACED: "Kafka lost them in an unclean leader election",
}
_REPLACED_ON_STANDBYS: Final = (
    ". Restore points from before an unclean election contain the lost records up to their time. A standby adds no new"
    " records to its copy of such a partition until you fail over or accept the loss, so run kubectl sluice"
    " standby show for each standby"
)


@dataclass(frozen=True)
class WriterTrouble:
    """The writer's last failure and its time, or the reason that it doesn't start."""

    reason: Reason
    message: str
    at: datetime


def read_time(time_ms: int) -> datetime:
    """An archive's time, to the second."""
    return datetime.fromtimestamp(time_ms // 1000, UTC)


@dataclass(frozen=True)
class ObservedWriter:
    """The newest commit and restore point of the present timeline, and what the operator knows of the writer.

    ``since`` is when it got its credentials. ``is_clock_behind``: it dates commits before the operator's time.
    """

    head: ArchiveCommit | None
    point: RestorePoint | None
    since: datetime
    trouble: WriterTrouble | None = None
    is_clock_behind: bool = False


def assess_writer(writer: ObservedWriter, late_after: timedelta, now: datetime) -> tuple[Reason, str]:
    """Reason and message of ``Ready``."""
    point = writer.point
    point_ms = point.time_ms if point else None
    if skew := explain_clock_skew(writer.head, point_ms, truncate_to_ms(now), is_writer_behind=writer.is_clock_behind):
        return Reason.CLOCK_SKEW, skew
    if writer.head is not None and point is not None and now - read_time(point.time_ms) < late_after:
        return _assess_held_back(writer.head, point, late_after, now)
    return _explain_late_point(writer, late_after, now)


def _explain_late_point(writer: ObservedWriter, late_after: timedelta, now: datetime) -> tuple[Reason, str]:
    """Reason and message for an archive that has no recent restore point."""
    head = writer.head
    point_time = read_time(writer.point.time_ms) if writer.point else None
    if point_time:
        state = f"the newest restore point is from {format_time(point_time)}"
    else:
        state = "this Kafka cluster has no restore point yet"
    last_progress = point_time
    # Each writer begins with an empty commit, also one that is about to fail again.
    if head is not None and (head.chunks or head.stuck):
        last_progress = read_time(head.time_ms)
    trouble = writer.trouble
    if trouble is not None and (last_progress is None or trouble.at >= last_progress):
        return trouble.reason, f"{state}: {trouble.message}"
    if head is not None and now - read_time(head.time_ms) < min(_SILENCE, late_after):
        if head.stuck:
            return Reason.PARTITIONS_STUCK, f"{state}: {describe_stuck(head.stuck)}"
        return Reason.PROGRESSING, f"{state}: the archive writer is catching up"
    if abs(now - writer.since) < _SILENCE:
        return Reason.PROGRESSING, f"{state}: the archive writer is starting"
    return (
        Reason.ARCHIVE_BEHIND,
        f"{state}, and the archive writer isn't saving any progress. Check the writer's log for the cause",
    )


def _assess_held_back(
    head: ArchiveCommit, point: RestorePoint, late_after: timedelta, now: datetime
) -> tuple[Reason, str]:
    """Return the reason and message of ``Ready`` for an archive that has a recent restore point.

    The archive is ready unless open transactions have kept records of some partitions out of it for too long. A point's
    ``tail`` contains the committed records behind open transactions, so only replays and standbys miss them then.
    """
    if not (overdue := list_overdue(point, late_after // _MILLISECOND, truncate_to_ms(now))):
        return Reason.READY, ""
    causes = {place: head.stuck[place] for place in overdue if place in head.stuck}
    partitions = name_items("partition", name_partitions(point, overdue))
    affected = (
        f"restore points include {partitions} and the committed offsets of all groups"
        if point.tail is None
        else f"replays from the archive and standbys get the records of {partitions}"
    )
    return Reason.PARTITIONS_STUCK, (
        f"{affected} only up to {format_ms(point.complete_ms)}:"
        f" {describe_stuck(causes) if causes else 'a transaction is open'}. If your transactions are meant to take this"
        " long, increase spec.lateAfter"
    )


def find_stuck(writer: ObservedWriter, late_after: timedelta, now: datetime) -> dict[PartitionId, str]:
    """The reasons why partitions don't advance, without transactions that restore points go around for now."""
    head, point, expected = writer.head, writer.point, {WRITER_CLOCK}
    if point is not None and now - read_time(point.time_ms) < late_after:
        expected |= point.held_back.keys() - list_overdue(point, late_after // _MILLISECOND, truncate_to_ms(now))
    return {place: why for place, why in head.stuck.items() if place not in expected} if head else {}


def describe_stuck(stuck: Mapping[PartitionId, str]) -> str:
    """The writer's sentence on the first partition that doesn't advance, and the number of the others."""
    first, *others = (why for _, why in sorted(stuck.items()))
    return first + (f". {format_count(len(others), 'more partition', 'are')} stuck" if others else "")


def assess_selection(selection: ArchiveSelection, last: ArchiveCommit | None) -> tuple[Reason, str]:
    """Return the reason and message of the ``AllTopicsArchived`` condition.

    It reports topics that are left out of the selection, and topics that the writer copies but that the newest restore
    point doesn't include yet. ``last`` is the commit with that restore point.
    """
    if lacks := selection.describe_lacks():
        return Reason.TOPICS_LEFT_OUT, lacks
    if last is None or last.point is None:
        return Reason.APPLIED, ""
    copied_ids = selection.names.keys() & {place.topic_id for place in last.positions}
    missing_ids = copied_ids - {topic.topic_id for topic in last.point.topics}
    if not missing_ids:
        return Reason.APPLIED, ""
    missing_names = sorted(selection.names[topic_id] for topic_id in missing_ids)
    lack = f"restore points don't include {name_items('topic', missing_names)}"
    if stuck := {place: why for place, why in last.stuck.items() if place.topic_id in missing_ids}:
        return Reason.TOPICS_LEFT_OUT, f"{lack}: {describe_stuck(stuck)}"
    return Reason.PROGRESSING, f"{lack} yet, because the archive writer is still copying existing records"


def describe_gaps(gaps: Iterable[Gap], names: Mapping[str, str]) -> str:
    """The last of an archive's gaps, and their number; empty without any."""
    if not (listed := list(gaps)):
        return ""
    gap, topics = listed[-1], sorted({names.get(each.place.topic_id, each.place.topic_id) for each in listed})
    name = f"{names.get(gap.place.topic_id, gap.place.topic_id)}-{gap.place.partition}"
    remedy = (
        ". To keep records in Kafka until they are archived, add the archive writer's consumer group to the Topic's"
        " retention.untilConsumedBy"
    )
    return (
        f"the archive has {format_count(len(listed), 'gap')} in {join_some(topics)}, such as offsets {gap.first} to"
        f" {gap.end - 1} of {name}: {GAP_CAUSES[gap.cause]}. Replays and restores report every gap that affects them"
        + (remedy if any(each.cause is GapCause.EXPIRED for each in listed) else "")
        + (_REPLACED_ON_STANDBYS if any(each.cause is GapCause.REPLACED for each in listed) else "")
    )
