"""The status and the metric of an Archive."""

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta
from typing import Final

from sluice.api.base import ConditionType
from sluice.api.duration import milliseconds
from sluice.api.objects import Archive, Key
from sluice.api.reasons import Reason
from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.store.interface import DAY_MS
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.runtime import conditions
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.steps import AnyStep, DepartureReason, ReportingStep, Reports, StepReport
from sluice.plan.archive.clock_skew import CommitSighting, note_sighting
from sluice.plan.archive.commits import ArchiveCommit, Gap
from sluice.plan.archive.health import (
    ObservedWriter,
    assess_selection,
    assess_writer,
    describe_gaps,
    describe_stuck,
    find_stuck,
    read_time,
)
from sluice.plan.archive.incomplete_archives import NOT_CONTINUED
from sluice.plan.archive.open_transaction_delays import summarize_held_back
from sluice.plan.problem import Problem
from sluice.plan.times import format_time

_EVERY: Final = timedelta(minutes=1)
_LONGEST_LATE_AFTER_MS: Final = 36_500 * DAY_MS
"""A duration can be longer than a timedelta."""
_OF_READY: Final = (ConditionType.READY, ConditionType.RECONCILING, ConditionType.STALLED)


def measure_restore_point(context: Context, archive: Archive, point: datetime | None) -> None:
    """Set the metrics. They stay while the bucket can't be read, so that the point's age grows."""
    series = {} if point is None else {(archive.namespace, archive.name): point.timestamp()}
    context.metrics.replace(archive.key, context.metrics.archive_restore_point, dict(series.items()))
    late_after = _read_late_after(archive).total_seconds()
    context.metrics.replace(archive.key, context.metrics.archive_late_after, dict.fromkeys(series, late_after))


def _read_late_after(archive: Archive) -> timedelta:
    return timedelta(milliseconds=min(milliseconds(archive.spec.late_after), _LONGEST_LATE_AFTER_MS))


def _shows_outdated_point(archive: Archive, newest: datetime | None) -> bool:
    """Whether the restore point in the status is so far from the ``newest`` one that it has to be updated now."""
    if newest is None:
        return False
    shown = archive.status.restore_point
    if shown is None or abs(newest - shown) >= 2 * _EVERY:
        return True
    # After a promotion, the Archive must not become ready while it shows a point of the previous primary.
    writer_since = archive.status.writer_since
    return writer_since is not None and shown < writer_since <= newest


def _clear_reports(archive: Archive, steps: Sequence[AnyStep[ArchiveScan]]) -> tuple[dict[str, object], set[str]]:
    """The default values of the status fields that steps report, and the types of the conditions that they report."""
    empty = type(archive.status)()
    fields: dict[str, object] = {}
    condition_types: set[str] = set()
    for step in steps:
        if isinstance(step, ReportingStep):
            fields |= {name: getattr(empty, name) for name in step.fields}
            condition_types.update(step.conditions)
    return fields, condition_types


def _observe_writer(scan: ArchiveScan) -> ObservedWriter:
    head, last = (
        commit if commit is not None and commit.timeline == scan.timeline.number else None
        for commit in (scan.repository.catalog.head, scan.point)
    )
    since = scan.archive.status.writer_since or scan.context.clock()
    return ObservedWriter(head, last.point if last else None, since, scan.trouble, scan.is_writer_behind)


def assess_archive_writer(scan: ArchiveScan) -> tuple[Reason, str]:
    """The reason and message of the `Ready` condition, after the writer's step."""
    return assess_writer(_observe_writer(scan), _read_late_after(scan.archive), scan.context.clock())


class ArchiveStatusWriter:
    """Writes the newest commit about once a minute, and everything else when it changes."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._noted: dict[Key, datetime] = context.index.make_cache("Archive")
        self._sightings: dict[Key, CommitSighting] = context.index.make_cache("Archive")

    async def note_last_commit(self, scan: ArchiveScan) -> None:
        """Step: report the newest restore point and the newest archive commit, also of an archive that is only read."""
        if scan.found is None or scan.found.catalog.head is None:
            return
        head = scan.found.catalog.head
        archive = scan.archive
        now = self._context.clock()
        sighting = note_sighting(self._sightings.get(archive.key), head, self._context.archives.read_clock_ms())
        self._sightings[archive.key] = sighting
        scan.is_writer_behind = sighting.is_writer_behind

        scan.point = head if head.point else await _find_newest_point(scan.found.catalog)
        point = scan.point.point if scan.point else None
        point_time = read_time(point.time_ms) if point else None
        measure_restore_point(self._context, archive, point_time)

        last_noted = self._noted.get(archive.key)
        is_due = last_noted is None or abs(now - last_noted) >= _EVERY
        if not is_due and not _shows_outdated_point(archive, point_time):
            return
        held_back = summarize_held_back(point) if point else None
        await scan.store(
            {
                "lastCommit": {"number": head.number, "hash": head.digest},
                "restorePoint": format_time(point_time) if point_time else None,
                "heldBack": held_back.manifest() if held_back else None,
            }
        )
        self._noted[archive.key] = now

    async def write(self, scan: ArchiveScan, steps: Sequence[AnyStep[ArchiveScan]]) -> None:
        """Write the conditions of an Archive that has passed all steps, with the steps' reports."""
        archive = scan.archive
        now = self._context.clock()
        selection = scan.selection
        writer = _observe_writer(scan)
        late_after = _read_late_after(archive)
        reason, message = assess_writer(writer, late_after, now)
        selection_reason, selection_problem = assess_selection(selection, scan.point if writer.point else None)
        if stuck := find_stuck(writer, late_after, now):
            own_conditions = [make_condition(ConditionType.STUCK, True, Reason.PARTITIONS_STUCK, describe_stuck(stuck))]
        else:
            own_conditions = [make_condition(ConditionType.STUCK, False, Reason.UP_TO_DATE)]
        own_conditions.append(
            make_condition(
                ConditionType.ALL_TOPICS_ARCHIVED, not selection_problem, selection_reason, selection_problem
            )
        )

        # A step's fields and conditions are removed unless it has reported them in this pass.
        fields, step_conditions = _clear_reports(archive, steps)
        for report in scan.reports.get(archive.key, ()):
            fields |= report.fields
            own_conditions += report.conditions
        renewed = {*_OF_READY, *step_conditions, *(condition.type for condition in own_conditions)}
        own_conditions += [condition for condition in archive.status.conditions if condition.type not in renewed]
        if scan.has_writer_keys:
            fields |= selection.list_for_status()

        failure = scan.failure
        if failure is not None:
            problem = Problem(failure.reason, failure.message, waiting=isinstance(failure, WaitingError))
            all_conditions = conditions.problem_conditions(archive, now, problem, own=own_conditions)
        elif reason is Reason.READY:
            all_conditions = conditions.ready_conditions(archive, now, selection.describe(), own=own_conditions)
        else:
            all_conditions = conditions.reconciling_conditions(archive, now, reason, message, own=own_conditions)
        fields["conditions"] = all_conditions
        await conditions.write_status(self._context, archive, archive.status.model_copy(update=fields))


class ArchiveGaps(ReportingStep[Archive, ArchiveScan]):
    """Tells the archive's gaps until they expire, and for a day as news. It counts when the status gets a commit."""

    conditions = (ConditionType.WITHOUT_GAPS,)

    def __init__(self) -> None:
        self._known: dict[Key, tuple[object, Reason, str]] = {}

    async def leave(self, key: Key, resource: Archive | None, why: DepartureReason, /) -> None:
        """Drop what is remembered about an Archive."""
        self._known.pop(key, None)

    async def run(self, scan: ArchiveScan, /) -> Reports:
        """Report the ``WithoutGaps`` condition, and publish an Event for new gaps.

        The gaps count as old if the archive had the same ones a day ago. They are listed again only when the status has
        a new commit, or the archive has a new amendment.
        """
        archive = scan.archive
        catalog = scan.repository.catalog
        inputs = archive.uid, archive.status.last_commit, catalog.amendments.count
        if archive.key not in self._known or self._known[archive.key][0] != inputs:
            reason, message = await _assess_gaps(scan)
            self._known[archive.key] = inputs, reason, message
        _, reason, message = self._known[archive.key]
        if not message:
            return {archive.key: StepReport(conditions=[make_condition(self.conditions[0], True, Reason.KEPT)])}
        is_reported = any(condition.message == message for condition in archive.status.conditions)
        if reason is Reason.RECORDS_MISSED and not is_reported:
            scan.context.events.publish(archive, "Warning", reason, message, action="Archive")
        return {archive.key: StepReport(conditions=[make_condition(self.conditions[0], False, reason, message)])}


async def _assess_gaps(scan: ArchiveScan) -> tuple[Reason, str]:
    """The reason that tells new gaps from old ones, and a message about the gaps, which is empty if there are none."""
    catalog = scan.repository.catalog
    names = {topic.topic_id: topic.name for topic in await catalog.topics()}
    gaps = await _list_gaps(catalog, names, None)
    now_ms = scan.context.archives.read_clock_ms()
    commit_a_day_ago = await catalog.commit_at(now_ms - DAY_MS) if gaps else None
    is_old = commit_a_day_ago is not None and gaps == await _list_gaps(catalog, names, commit_a_day_ago.number)
    reason = Reason.RECORDS_MISSED_EARLIER if is_old else Reason.RECORDS_MISSED
    return reason, describe_gaps(gaps, names)


async def _list_gaps(catalog: Catalog, topic_ids: Iterable[str], as_of: int | None) -> list[Gap]:
    gaps: list[Gap] = []
    for topic_id in topic_ids:
        extents = await catalog.extents(topic_id, as_of=as_of)
        for extent in extents.values():
            gaps += extent.gaps
    return gaps


async def _find_newest_point(catalog: Catalog) -> ArchiveCommit | None:
    try:
        return await catalog.find_point()
    except DamagedArchiveError as error:  # as in a replica that has received a later commit first
        error.offer(NOT_CONTINUED)
        raise
