"""The findings and the result of a standby that opens with the records that it has."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final

from sluice.api.restore import RestoreStatus
from sluice.api.standby import PreviousPrimary, PromotionMode, StandbyState
from sluice.plan.archive.application_topics import list_state_topics
from sluice.plan.archive.commits import ArchiveCommit, PartitionId, RestorePoint
from sluice.plan.archive.open_transaction_delays import warn_of_held_back
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.restore.application_steps import list_application_steps
from sluice.plan.restore.frozen_plan import NumberedPoint, RestorePlan
from sluice.plan.restore.progress import Positions
from sluice.plan.standby.handover import Handover
from sluice.plan.standby.late_topics import LateTopics
from sluice.plan.standby.progress import StandbyProgress, assess_progress
from sluice.plan.standby.promotion import list_given_up
from sluice.plan.standby.record import ForcedEnd, StandbyRecord
from sluice.plan.standby.state_topics import (
    list_newer_state,
    warn_of_newer_state,
    warn_of_omitted_state,
    warn_of_unmatched_state,
)
from sluice.plan.standby.status import describe_standby, update_standby
from sluice.plan.standby.tail import list_position_ends
from sluice.plan.standby.takeover import name_successor
from sluice.plan.standby.vanished_groups import list_application_groups
from sluice.plan.text import describe_partitions, name_items
from sluice.plan.times import format_ms, truncate_to_ms

UNRECORDED: Final = "Sluice couldn't record the failover in the bucket"
LOST_AMENDMENT: Final = "the archive's record of a change, such as an Erasure, is missing. Repeat recent Erasures here"
UNCOPIED_AUDIT_LOG: Final = (
    "credentials that were recently revoked on the primary may still work here, because revocations arrive with the"
    " audit log, which wasn't copied completely. Repeat recent revocations here"
)


@dataclass(frozen=True, kw_only=True)
class LastComparison:
    """A standby whose workers have stopped for good, compared with its archive.

    Attributes:
        behind: the topics that are filled, but don't have all archived records.
        forbidden: the topics that their residency doesn't allow here.
        last: the primary's last archive commit.
        newest: the primary's last restore point.
        applied: the restore point that all following partitions have reached, unless it has expired.
        has_set_groups: the groups have got the offsets of ``applied``.
        copied: the primary's offsets below which the standby has all records.
    """

    progress: StandbyProgress
    behind: Collection[str]
    forbidden: Collection[str]
    late: LateTopics
    last: ArchiveCommit
    newest: NumberedPoint
    applied: NumberedPoint | None
    has_set_groups: bool
    copied: Mapping[TopicPartition, int]


def list_lagging_topics(
    record: StandbyRecord, positions: Positions, reached: ArchiveCommit | None, last: ArchiveCommit, point: RestorePoint
) -> list[str]:
    """The topics with a following partition that may be missing records of the ``last`` commit or its restore point.

    All such partitions have applied the commit ``reached``, which is None if it has expired. A partition that hasn't
    applied the later commits is complete all the same if these didn't change it.
    """
    ends = {PartitionId(topic.topic_id, number): end for topic in point.topics for number, end in enumerate(topic.ends)}
    names = set()
    for place, position in positions.items():
        topic = record.topics[place.topic]
        if position.note.outdated or not 0 < topic.find_applied_commit(position.note) < last.number:
            continue
        archived_as = PartitionId(topic.source_id, place.partition)
        is_unchanged = reached is not None and _find_log_end(reached, archived_as) == _find_log_end(last, archived_as)
        if not is_unchanged or position.offset < ends.get(archived_as, 0):
            names.add(place.topic)
    return sorted(names)


def _find_log_end(commit: ArchiveCommit, place: PartitionId) -> tuple[int, int] | None:
    """The offset alone could be the same again after the primary has lost records."""
    position = commit.positions.get(place)
    return position and (position.offset, position.epoch)


def end_with_archive(
    record: StandbyRecord, positions: Positions, found: LastComparison, warnings: Sequence[str]
) -> ForcedEnd:
    """The end of a standby that Sluice could compare with its archive. ``warnings`` are those of the last steps."""
    progress = found.progress
    unfinished = sorted({*found.behind, *progress.filling}.difference(found.forbidden))
    late = found.late.select_copied({name: len(topic.fills) for name, topic in record.topics.items()})
    incomplete = {*unfinished, *found.forbidden, *progress.list_differing(), *late.unfinished, *late.left_out}
    incomplete.update(list_given_up(record))
    own_warnings = _warn_of_unfinished(record, unfinished, found.newest.point)
    own_warnings += [*progress.list_warnings(), *late.list_warnings()]

    applied = found.applied
    if applied is not None and found.has_set_groups:
        incomplete.update(list_newer_state(record, positions, applied.point))
        own_warnings += [*warn_of_newer_state(record, positions, applied.point), *warn_of_held_back(applied.point)]
        finished = {place: position for place, position in positions.items() if place.topic not in unfinished}
        own_warnings += warn_of_omitted_state(record, finished, applied.point, found.last)
    else:
        incomplete.update(record.list_state_topics(), _list_consumed_topics(record, found.newest.point))
        own_warnings += warn_of_unmatched_state(record)
    until = format_ms(applied.point.complete_ms) if applied else None
    return ForcedEnd(
        incomplete=tuple(sorted(incomplete)),
        warnings=(*own_warnings, *warnings),
        copied=record.index_by_source(found.copied),
        copied_commit=progress.oldest_commit or 0,
        state_topics=tuple(sorted({*record.list_state_topics(), *late.with_state})),
        commit=applied.commit if applied else 0,
        newest_commit=found.newest.commit,
        complete_until=until,
        groups_time=until if found.has_set_groups else None,
        applications=list_application_steps(found.newest.point),
    )


def _list_consumed_topics(record: StandbyRecord, point: RestorePoint) -> list[str]:
    """The topics in which an application's group has an offset on the primary."""
    consumed = {place.topic_id for group in list_application_groups(point) for place in point.groups[group]}
    return [name for name, topic in record.topics.items() if topic.source_id in consumed]


def _warn_of_unfinished(record: StandbyRecord, names: Sequence[str], point: RestorePoint) -> list[str]:
    """The groups read the input of missing state again, so a replay of that state would apply the input twice."""
    state_ids = list_state_topics(point)
    with_state = {topic.name for topic in point.topics if topic.topic_id in state_ids}.intersection(names)
    replayable = [name for name in names if name not in with_state]
    warnings = []
    if partial := [name for name in replayable if name in record.topics]:
        warnings.append(
            f"this cluster opened before it had copied all archived records of {name_items('topic', partial)}. A"
            " ReplayJob can append the missing records, if source.archive.topicId is the previous primary's topic id"
        )
    if missing := [name for name in replayable if name not in record.topics]:
        warnings.append(
            f"this cluster opened before it had a copy of {name_items('topic', missing)}. A ReplayJob can copy"
            " the archived records, if source.archive.topicId is the previous primary's topic id"
        )
    if with_state:
        warnings.append(
            f"this cluster opened before it had copied all archived state of {name_items('topic', sorted(with_state))}."
            " State has to match the consumer groups' offsets, so don't replay the missing records. If such a topic is"
            " missing or was still being filled, rebuild the state from the application's input"
        )
    return warnings


def end_without_archive(record: StandbyRecord, positions: Positions, why: str, warnings: Sequence[str]) -> ForcedEnd:
    """The end of a standby that can't read its archive because of ``why``, so that any topic may be incomplete."""
    progress = assess_progress(record, {}, positions)
    own_warnings = [*progress.list_warnings(), *warn_of_unmatched_state(record)]
    if progress.filling:
        own_warnings.append(
            f"{name_items('topic', progress.filling, 'were')} still being filled. A consumer group that has no"
            " committed offsets there yet starts according to auto.offset.reset"
        )
    return ForcedEnd(
        incomplete=tuple(sorted(record.topics)),
        warnings=(*own_warnings, *warnings, warn_of_unread_archive(why)),
        copied=record.index_by_source(list_position_ends(record, positions)),
        copied_commit=progress.oldest_commit or 0,
        state_topics=tuple(record.list_state_topics()),
    )


def add_last_status(end: ForcedEnd, shown: RestoreStatus) -> ForcedEnd:
    """The end in which the values that the archive couldn't provide are those that the standby has last reported."""
    if shown.standby is None:
        return end
    return replace(
        end,
        complete_until=end.complete_until or shown.standby.complete_until,
        groups_time=end.groups_time or shown.standby.groups_time,
        groups=shown.groups if end.groups is None else end.groups,
        applications=end.applications if end.newest_commit else shown.applications,
    )


def add_copied(handover: Handover, end: ForcedEnd) -> Handover:
    """The agreement that shows the previous primary which of its records the standby has."""
    return replace(
        handover,
        copied=end.copied,
        copied_commit=end.copied_commit or end.commit,
        incomplete=end.incomplete,
        state_topics=end.state_topics,
    )


def describe_forced_end(
    record: StandbyRecord, positions: Positions, end: ForcedEnd, previous_primary: PreviousPrimary | None
) -> RestoreStatus:
    """The status without its phase, message and warnings."""
    status = describe_standby(record, positions, StandbyState.PROMOTED)
    status = status.model_copy(update={"applications": end.applications, "timeline": record.timeline})
    if not end.is_failover:
        return status
    status = update_standby(
        status,
        promotion=PromotionMode.FAILOVER,
        complete_until=end.complete_until,
        groups_time=end.groups_time,
        has_restore_point=False,
        previous_primary=previous_primary,
    )
    # Without either time, no topic is known to be complete, and the result lists them all.
    point_time = min(filter(None, [end.complete_until, end.groups_time]), default=record.start_time)
    return status.model_copy(update={"commit": end.commit or None, "point_time": point_time, "groups": end.groups})


def date_plan(plan: RestorePlan, status: RestoreStatus, now_ms: int) -> RestorePlan:
    """The plan with the time after which the replays in the ledger may have lost their records."""
    if status.point_time is None:
        return replace(plan, point_ms=now_ms)
    point_ms = truncate_to_ms(datetime.fromisoformat(status.point_time))
    return replace(plan, point_ms=point_ms, held_back_ms=point_ms)


def mention_successor(result: RestoreStatus, record: StandbyRecord, successor: str) -> RestoreStatus:
    """The result of a failover that has become an opening, because the cluster ``successor`` was faster."""
    if not successor:
        return result
    message = (
        f"{name_successor(record, successor)} had already replaced the primary, so the failover couldn't make this"
        " cluster the primary"
    )
    fields = {"message": f"{message}. Instead, {result.message}", "warnings": [message, *result.warnings]}
    return result.model_copy(update=fields)


def warn_of_unrecorded_failover(why: str) -> str:
    """The warning if the previous primary will never learn of the failover, because of the error ``why``."""
    return f"you have to close the previous primary, because {UNRECORDED}: {why}"


def warn_of_unread_archive(why: str) -> str:
    """The warning of a standby that has opened without reading its archive."""
    return (
        "the standby was opened without the archive's last records, so any topic may be incomplete, and new topics may"
        " be missing. Repeat recent Erasures and revocations here, and apply all RetentionHolds of the primary, however"
        f" old they are. Sluice couldn't read the archive: {why}"
    )


def warn_of_unfollowed_archive(why: str) -> str:
    """The warning of a standby that could read its archive in the end, but wasn't able to follow it."""
    return (
        "the standby couldn't follow its archive until it opened, so repeat recent Erasures, revocations and holds"
        f" here. The cause was: {why}"
    )


def warn_of_unset_groups(why: str) -> str:
    """The warning if the groups couldn't get the offsets of the last restore point that the standby has."""
    return f"consumer groups may have earlier offsets or none, because Sluice couldn't set them a last time: {why}"


def warn_of_unrenewed_groups(why: str) -> str:
    """The warning if the groups' offsets couldn't be committed again."""
    return f"the offsets of an idle consumer group may expire early, because Sluice couldn't commit them again: {why}"


def warn_of_leaderless(places: Sequence[TopicPartition], *, has_open_transaction: bool) -> str:
    """The warning about partitions without a leader."""
    warning = f"clients can't use {describe_partitions(places)} until there is a leader. Check this cluster's brokers"
    if has_open_transaction:
        warning += ". Kafka ends the last transaction of a worker there when the leader is back"
    return warning
