"""The end of a standby, by a promotion or because ``restoreFrom`` was removed. Each step can be repeated."""

from __future__ import annotations

import logging
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from sluice.api.restore import RestoreStatus
from sluice.api.standby import PromotionMode, StandbyState
from sluice.archive.catalog import Catalog
from sluice.engine.restore.finishing import audit_restore_end, finish_restore
from sluice.engine.restore.planning import read_other_ids
from sluice.engine.restore.step import RestorePass, block_restore
from sluice.engine.standby.agreement import leave_agreement
from sluice.engine.standby.last_commit import read_last_commit, read_late_topics
from sluice.engine.standby.late_erasures import remove_late_erased_keys
from sluice.engine.standby.lost_amendments import find_lost_amendment
from sluice.engine.standby.offsets import follow_offsets
from sluice.engine.standby.overdue_records import warn_of_overdue_records
from sluice.engine.standby.remaining_keys import report_remaining_keys
from sluice.engine.standby.residency import check_residency
from sluice.engine.standby.step import StandbyPass
from sluice.engine.standby.topic_objects import check_topic_objects
from sluice.engine.standby.workers import StandbyWorkers
from sluice.journal.replay_positions import read_positions
from sluice.journal.restore_record import RestoreRecord, RestoreStage
from sluice.kafka.errors import KafkaError
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.archive.open_transaction_delays import warn_of_held_back
from sluice.plan.restore.application_steps import list_application_steps
from sluice.plan.restore.dropped_metadata import warn_of_dropped_metadata
from sluice.plan.restore.frozen_plan import WORKERS_GROUPS, NumberedPoint, RestorePlan
from sluice.plan.restore.inherited_defaults import warn_of_unknown_defaults
from sluice.plan.restore.progress import Positions
from sluice.plan.standby import status as standby_status
from sluice.plan.standby.allowed_standbys import explain_unlisted_promotion
from sluice.plan.standby.groups import with_final_groups
from sluice.plan.standby.handover import PromotionRequest
from sluice.plan.standby.progress import assess_progress
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.standby.state_topics import list_newer_state, warn_of_newer_state, warn_of_omitted_state
from sluice.plan.standby.tail import include_failover_tail, list_copied_ends
from sluice.plan.standby.transactions import warn_of_aborted_transactions
from sluice.plan.standby.vanished_groups import warn_of_revived_groups
from sluice.plan.text import name_items
from sluice.plan.times import format_ms

logger = logging.getLogger(__name__)


async def finish_opening(step: StandbyPass, workers: StandbyWorkers) -> RestoreRecord:
    """Make a standby that has passed the last checks of its opening ready for clients, and return its final record."""
    approved = step.record.promotion
    applied = await step.read_point_before(step.record.opened_commit)
    if approved is None or applied is None:
        raise block_restore("the restore point at which the standby was opening has expired from the archive")
    await leave_agreement(step)
    return await finish_promotion(step, workers, approved.request, applied)


async def finish_promotion(
    step: StandbyPass, workers: StandbyWorkers, request: PromotionRequest, applied: NumberedPoint
) -> RestoreRecord:
    """Make a standby that has taken over at the point ``applied`` ready for clients, and return its final record.

    This stops the workers, records in the agreement what was copied, runs the last steps of a restore, and writes the
    audit entry. A standby that opens as an independent copy ends here too, but records nothing in the agreement.
    """
    await remove_late_erased_keys(step, workers, applied)
    current = step.current
    record = step.record
    catalog = step.repository.catalog
    is_failover = request.mode is PromotionMode.FAILOVER
    applied = include_failover_tail(record, applied)
    await workers.stop(current, record.plan, list(record.topics))
    await step.read_positions(require_stable=True)
    positions = step.positions

    # Compare the standby with the archive, and tell the previous primary what was copied.
    failover_warnings = await _compare_with_last_commit(step, applied) if is_failover else []
    check_residency(step, await catalog.read_commit(applied.commit), step.list_wanted(applied))
    progress = step.assess(applied)
    # These are the topics whose copies may differ from the primary's topics.
    differing = {*progress.outdated, *progress.kept, *step.late.unfinished, *step.late.left_out}
    differing |= {hole.topic for hole in progress.holes}
    if is_failover:
        differing.update(list_newer_state(record, positions, applied.point))
    end = _StandbyEnd(record, positions, applied, request.mode)
    if step.handover.copied is None and not record.opened_commit:
        await _report_copied(step, end, progress.oldest_commit or applied.commit, differing)

    plan = await _add_other_ids(step.plan_at(applied), catalog)
    if is_failover:  # the ledger may list replays whose records were lost
        plan = replace(plan, held_back_ms=applied.point.complete_ms)
    status = _describe_promoted(step, end)
    warnings = [*progress.list_warnings(), *failover_warnings]
    warnings += await _list_promotion_warnings(step, end)
    amendments = await catalog.refresh_amendments()  # a later Erasure finds the promotion in the agreement

    final = _make_final_record(record, plan, status, positions, request.requested_by)
    warnings += await _open_topics(current, final, positions)
    incomplete = sorted({*differing, *request.left_behind})
    mode = None if record.opened_commit else request.mode
    result = standby_status.report_standby_end(status, mode, warnings, current.context.clock(), incomplete)
    return await _audit(current, final, await report_remaining_keys(current, record, amendments.erased, result))


@dataclass(frozen=True)
class _StandbyEnd:
    """A standby whose workers have stopped for good, at the restore point ``applied``."""

    record: StandbyRecord
    positions: Positions
    applied: NumberedPoint
    mode: PromotionMode

    @property
    def is_failover(self) -> bool:
        """Whether the primary took no part in the promotion."""
        return self.mode is PromotionMode.FAILOVER


async def _report_copied(step: StandbyPass, end: _StandbyEnd, commit: int, differing: Collection[str]) -> None:
    """Write into the agreement up to which offsets the standby has the primary's records.

    ``differing`` are the topics whose copies may differ from the primary's. After a failover, the entry also lists the
    topics that contain an application's state.
    """
    last_commit = await read_last_commit(step)
    ends = list_copied_ends(end.record, end.positions, end.applied.point, last_commit)
    copied = {}
    for topic in end.record.topics.values():
        copied[topic.source_id] = {place.partition: ends[place] for place in topic.places if place in ends}

    state_topics: set[str] = set()
    if end.is_failover:
        state_topics = {name for name, topic in end.record.topics.items() if topic.ends_at_point}
        state_topics.update(step.late.with_state)
    reported = replace(
        step.handover,
        copied=copied,
        copied_commit=commit,
        incomplete=tuple(sorted(differing)),
        state_topics=tuple(sorted(state_topics)),
    )
    await step.agree(reported)


def _describe_promoted(step: StandbyPass, end: _StandbyEnd) -> RestoreStatus:
    """Build the ``status.restore`` of a promoted standby, whose records and groups are those of its restore point."""
    until = format_ms(end.applied.point.complete_ms)
    previous_primary = standby_status.describe_previous_primary(
        None,
        was_closed=step.handover.was_closed_by_acls,
        why_open=explain_unlisted_promotion(step.handover, end.record.id),
    )
    status = standby_status.update_standby(
        standby_status.describe_standby(end.record, end.positions, StandbyState.PROMOTED),
        promotion=end.mode,
        complete_until=until,
        groups_time=until,
        has_restore_point=False,
        previous_primary=previous_primary,
    )
    fields = {
        "commit": end.applied.commit,
        "point_time": until,
        "groups": step.known.groups,
        "applications": list_application_steps(end.applied.point, is_switchover=not end.is_failover),
    }
    return status.model_copy(update=fields)


async def _list_promotion_warnings(step: StandbyPass, end: _StandbyEnd) -> list[str]:
    """Collect the warnings for the final status of a promoted standby."""
    catalog = step.repository.catalog
    point = end.applied.point
    warnings = [*step.residency.warnings, *check_topic_objects(step, end.applied)]
    if catalog.amendment_chain.may_skip:  # an archive that was opened again doesn't know of the confirmed loss yet
        await find_lost_amendment(step)
    warnings += step.repository.warn_after_restore()
    warnings += standby_status.warn_of_other_topics(step.late.remove_from_others(point))
    if step.handover.primary:
        warnings += step.handover.primary.warnings
    warnings += warn_of_aborted_transactions(step.handover.primary, end.mode)
    warnings += warn_of_dropped_metadata(with_final_groups(point, step.handover.final), WORKERS_GROUPS)
    warnings += warn_of_standby_defaults(step, end.applied)
    if end.is_failover:
        warnings += await warn_of_overdue_records(step.current, end.record, end.positions)
    return warnings


async def _compare_with_last_commit(step: StandbyPass, applied: NumberedPoint) -> list[str]:
    """Find a failover's late topics, and return the warnings about everything that is after its restore point."""
    last = await read_last_commit(step)
    step.late = await read_late_topics(step, applied, last)
    return [
        *warn_of_newer_state(step.record, step.positions, applied.point),
        *warn_of_omitted_state(step.record, step.positions, applied.point, last),
        *step.late.list_warnings(),
        *warn_of_held_back(applied.point),
        *warn_of_revived_groups(step.record.vanished_groups),
    ]


async def match_groups_to_state(step: StandbyPass, workers: StandbyWorkers) -> list[str] | None:
    """Fence the workers of a standby that is being abandoned, and set its groups' offsets to match its state topics.

    A state topic (``ends_at_point``) contains an application's state. Without such a topic, nothing is done. Returns
    the warnings, or None if the offsets couldn't be set.
    """
    if not any(topic.ends_at_point for topic in step.record.topics.values()):
        return []
    try:
        await workers.fence(step.current, step.record)
        await step.read_positions(require_stable=True)
        applied = await step.read_point_before(assess_progress(step.record, {}, step.positions).commit)
        if applied is None:
            return None
        await follow_offsets(step, applied.point, applied.point, is_last=True)
    except KafkaError as error:  # nothing may prevent abandoning a standby
        logger.warning("%s: can't set the groups of the abandoned standby: %s", step.current.cluster.key, error)
        return None
    return warn_of_newer_state(step.record, step.positions, applied.point)


async def abandon_standby(
    current: RestorePass,
    workers: StandbyWorkers,
    record: StandbyRecord,
    further_warnings: Sequence[str],
    erased: Sequence[ErasedKey],
) -> RestoreRecord:
    """Open a standby with the records and the groups that it has.

    This needs no bucket. ``erased`` are the archive's erased keys, or none if the bucket can't be read.
    """
    await workers.stop(current, record.plan, list(record.topics))
    found = await read_positions(current.admin, current.run_name, require_stable=True)
    positions = {place: position for place, position in found.items() if place in record.fills}
    status = standby_status.describe_standby(record, positions, StandbyState.FILLING)
    shown = current.cluster.status.restore
    if shown is not None:
        status = status.model_copy(update={"applications": shown.applications})
    plan = replace(record.plan, point_ms=current.context.archives.read_clock_ms())
    final = _make_final_record(record, plan, status, positions, "")
    progress = assess_progress(record, {}, positions)
    warnings = [*progress.list_warnings(), *await _open_topics(current, final, positions)]
    warnings += [*further_warnings, *warn_of_revived_groups(record.vanished_groups)]
    if record.promotion is not None and not record.promotion.is_opening:
        warnings.append(
            "Sluice couldn't cancel the promotion in the archive's bucket, so the primary may remain closed. Check the"
            " status of the primary's Archive"
        )
    result = standby_status.report_standby_end(status, None, warnings, current.context.clock())
    return await _audit(current, final, await report_remaining_keys(current, record, erased, result))


def warn_of_standby_defaults(step: StandbyPass, applied: NumberedPoint) -> list[str]:
    """Warnings about the topics for which the primary's defaults are unknown."""
    own = step.record.topics
    topics = [topic for topic in applied.point.topics if topic.name in own and not own[topic.name].is_journal]
    return warn_of_unknown_defaults(topics, step.get_primary_defaults(applied), applied.compacted, is_standby=True)


async def _add_other_ids(plan: RestorePlan, catalog: Catalog) -> RestorePlan:
    others = await read_other_ids(catalog)
    return replace(plan, topics=[replace(topic, later_ids=others.get(topic.source_id, ())) for topic in plan.topics])


def _make_final_record(
    record: StandbyRecord, plan: RestorePlan, status: RestoreStatus, positions: Positions, requested_by: str
) -> RestoreRecord:
    # The standby has its own warnings about skipped offsets.
    plan = replace(plan, missing=sum(position.counts.expired for position in positions.values()))
    topic_ids = {name: topic.target_id for name, topic in record.topics.items()}
    return RestoreRecord(RestoreStage.ENDED, plan, status, requested_by, topic_ids)


async def _open_topics(current: RestorePass, final: RestoreRecord, positions: Positions) -> list[str]:
    """Run the last steps of a restore, and return the warnings."""
    found = await current.admin.describe_topics(list(final.topic_ids))
    existing = {name: topic for name, topic in found.items() if final.topic_ids[name] == topic.id}
    warnings = await finish_restore(current, final, existing, positions)
    if gone := sorted(final.topic_ids.keys() - existing.keys()):
        warnings.append(
            f"{name_items('topic', gone, 'were')} deleted on the standby, and Sluice couldn't copy the records again"
        )
    error = (await current.admin.delete_topics([OFFSET_MAP_TOPIC])).get(OFFSET_MAP_TOPIC)
    if error is not None:
        warnings.append(f"topic {OFFSET_MAP_TOPIC} is no longer needed, but Sluice couldn't delete it: {error.message}")
    return warnings


async def _audit(current: RestorePass, final: RestoreRecord, result: RestoreStatus) -> RestoreRecord:
    await audit_restore_end(current, final, result)
    return replace(final, status=result)
