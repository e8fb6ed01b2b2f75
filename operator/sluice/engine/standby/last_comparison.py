"""Compares a standby with its archive after its workers' final stop, and sets the groups' offsets a last time."""

from dataclasses import replace
from functools import partial
from typing import NamedTuple

from sluice.api.standby import PromotionMode
from sluice.engine.restore.step import RestorePass, block_restore
from sluice.engine.standby.attempts import FailedAttempt, attempt, attempt_repeatedly
from sluice.engine.standby.ending import list_archive_warnings
from sluice.engine.standby.last_commit import read_last_commit, read_late_topics
from sluice.engine.standby.lost_amendments import find_lost_amendment
from sluice.engine.standby.lost_records import note_primary_losses
from sluice.engine.standby.offsets import follow_offsets, renew_group_offsets
from sluice.engine.standby.overdue_records import warn_of_overdue_records
from sluice.engine.standby.residency import check_residency, judge_standby_residency
from sluice.engine.standby.settings import learn_broker_settings
from sluice.engine.standby.step import KnownStandby, StandbyPass
from sluice.engine.standby.topics import look_for_other_writers, note_archive_changes
from sluice.journal import audit
from sluice.plan.archive.commits import ArchiveCommit
from sluice.plan.kafka_types import list_leaderless
from sluice.plan.restore.frozen_plan import NumberedPoint
from sluice.plan.restore.progress import Positions
from sluice.plan.standby import forced_end
from sluice.plan.standby.progress import assess_progress
from sluice.plan.standby.record import ForcedEnd
from sluice.plan.standby.tail import include_failover_tail, list_copied_ends, list_missing_tails
from sluice.plan.standby.takeover import has_taken_over


class _ArchiveEnd(NamedTuple):
    """The last commit and the last restore point of the primary, and the part of them that the standby has.

    Attributes:
        applied: the restore point that all following partitions have reached, unless it has expired.
        lagging: the topics whose workers haven't copied all records up to the ``last`` commit.
    """

    last: ArchiveCommit
    newest: NumberedPoint
    applied: NumberedPoint | None
    lagging: list[str]


async def examine_standby(
    current: RestorePass, known: KnownStandby, step: StandbyPass | FailedAttempt, positions: Positions
) -> ForcedEnd:
    """Set the groups' offsets if the archive can be read, and find out what the standby is missing."""
    shown = known.recall_status(current)
    if isinstance(step, FailedAttempt):
        end = await _examine_without_archive(current, known, positions, step.why)
    else:
        step.positions = positions
        found = await attempt_repeatedly(current, partial(_find_archive_end, step))
        if isinstance(found, FailedAttempt):
            end = await _examine_without_archive(current, known, positions, found.why)
        else:
            end = await _examine_with_archive(step, found)

    overdue = await attempt(current, partial(warn_of_overdue_records, current, known.record, positions))
    warnings = _list_warnings(overdue, "whether the topics' retention deletes unread records")
    return forced_end.add_last_status(replace(end, warnings=(*end.warnings, *warnings)), shown)


async def _examine_without_archive(
    current: RestorePass, known: KnownStandby, positions: Positions, why: str
) -> ForcedEnd:
    """The groups keep their offsets, which are from a restore point that all partitions had reached."""
    record = known.record

    async def check_regions() -> list[str]:
        ids = {name: topic.source_id for name, topic in record.topics.items()}
        return list(judge_standby_residency(current, record, ids, (), ids).warnings)

    warnings = [
        *_list_warnings(await attempt(current, check_regions), "the topics' residency"),
        *await _renew_groups(current),
    ]
    return forced_end.end_without_archive(record, positions, why, warnings)


async def _renew_groups(current: RestorePass) -> list[str]:
    result = await attempt_repeatedly(current, partial(renew_group_offsets, current))
    return [forced_end.warn_of_unrenewed_groups(result.why)] if isinstance(result, FailedAttempt) else []


async def _find_archive_end(step: StandbyPass) -> _ArchiveEnd:
    """Also update the record with the primary's last settings, and set ``step.late`` and ``step.residency``."""
    catalog = step.repository.catalog
    await catalog.refresh()
    last = await read_last_commit(step)
    is_replaced = last.timeline != step.record.timeline
    if is_replaced:  # the later commits are another cluster's, and the workers have stopped before them
        last_number = assess_progress(step.record, {}, step.positions).commit
        last = last if last_number is None else await catalog.read_commit(last_number)
    newest = await step.read_point_before(last.number)
    if newest is None or last.timeline != step.record.timeline:
        raise block_restore("the archive no longer contains a restore point of the standby's primary")

    at_point = await catalog.read_commit(newest.commit)
    step.seen_commit = last.number
    step.late = await read_late_topics(step, newest, last)
    await learn_broker_settings(step)
    check_residency(step, at_point, step.list_wanted(newest))
    if is_replaced:
        await note_primary_losses(step)
    else:
        await note_archive_changes(step, at_point, step.list_wanted(newest))

    reached = step.assess(newest).commit
    if reached is None or reached >= last.number:
        return _ArchiveEnd(last, newest, newest, [])
    earlier = await catalog.read_commit(reached) if reached >= catalog.amendments.expiry.first_commit else None
    lagging = forced_end.list_lagging_topics(step.record, step.positions, earlier, last, newest.point)
    return _ArchiveEnd(last, newest, await step.read_point_before(reached) if lagging else newest, lagging)


async def _examine_with_archive(step: StandbyPass, found: _ArchiveEnd) -> ForcedEnd:
    current = step.current
    newest = found.newest
    applied = found.applied
    without_tail = list_missing_tails(step.record, step.positions, newest.point)
    # The groups' offsets that belong to a tail would skip input whose results are in a missing part of it.
    if applied is not None and not without_tail and not found.lagging:
        newest = applied = include_failover_tail(step.record, applied)

    warnings = _list_warnings(await attempt(current, partial(_find_other_writers, step)), "for clients' records")
    why_unset = await _set_groups(step, newest, applied)
    if why_unset:
        warnings += [forced_end.warn_of_unset_groups(why_unset), *await _renew_groups(current)]
    further = await attempt(current, partial(_list_further_warnings, step, newest))
    warnings += _list_warnings(further, "whether the archive is complete")
    progress = step.assess(newest)
    if audit.TOPIC in (*found.lagging, *progress.filling):
        warnings.append(forced_end.UNCOPIED_AUDIT_LOG)

    comparison = forced_end.LastComparison(
        progress=progress,
        behind=[*found.lagging, *without_tail],
        forbidden=step.residency.forbidden,
        late=step.late,
        last=found.last,
        newest=newest,
        applied=applied,
        has_set_groups=not why_unset,
        copied=list_copied_ends(step.record, step.positions, newest.point, found.last),
    )
    end = forced_end.end_with_archive(step.record, step.positions, comparison, warnings)
    return end if why_unset else replace(end, groups=step.known.groups)


async def _find_other_writers(step: StandbyPass) -> list[str]:
    """Mark the topics to which a client has written. The standby's progress then has the warning."""
    topics = await step.current.admin.describe_topics(list(step.record.topics))
    step.leaderless = set(list_leaderless(topics.values()))
    await look_for_other_writers(step, topics)
    return []


async def _set_groups(step: StandbyPass, newest: NumberedPoint, applied: NumberedPoint | None) -> str:
    """Give the groups the offsets of the restore point ``applied``. Returns the cause if that fails."""
    if applied is None:
        return "the restore point that the standby has reached has expired from the archive"
    has_promotion = has_taken_over(step.handover, step.record)
    if has_promotion and step.handover.copied is not None:
        return ""  # the promotion has set them, and may have deleted the offset map since
    final = step.handover.final if has_promotion else None
    work = partial(follow_offsets, step, newest.point, applied.point, final, is_last=True)
    result = await attempt_repeatedly(step.current, work)
    return result.why if isinstance(result, FailedAttempt) else ""


async def _list_further_warnings(step: StandbyPass, newest: NumberedPoint) -> list[str]:
    warnings = await list_archive_warnings(step, newest, PromotionMode.FAILOVER)
    warnings += map(forced_end.warn_of_unfollowed_archive, step.problems)
    if await find_lost_amendment(step):
        warnings.append(forced_end.LOST_AMENDMENT)
    return warnings


def _list_warnings(result: list[str] | FailedAttempt, subject: str) -> list[str]:
    """The warnings of a check, or one that reports its failure."""
    return [f"Sluice couldn't check {subject}: {result.why}"] if isinstance(result, FailedAttempt) else result
