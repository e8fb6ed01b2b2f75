"""The end of a standby, by a promotion or because ``restoreFrom`` was removed. Each step can be repeated."""

from collections.abc import Collection
from dataclasses import dataclass, replace

from sluice.api.restore import RestoreStatus
from sluice.api.standby import PromotionMode, StandbyState
from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.engine.restore.finishing import audit_restore_end, finish_restore
from sluice.engine.restore.planning import read_other_ids
from sluice.engine.restore.step import RestorePass, block_restore
from sluice.engine.standby.agreement import leave_agreement
from sluice.engine.standby.last_commit import read_last_commit, read_late_topics
from sluice.engine.standby.late_erasures import remove_late_erased_keys
from sluice.engine.standby.lost_amendments import find_lost_amendment
from sluice.engine.standby.overdue_records import warn_of_overdue_records
from sluice.engine.standby.remaining_keys import report_remaining_keys
from sluice.engine.standby.residency import check_residency
from sluice.engine.standby.step import StandbyPass
from sluice.engine.standby.topic_objects import check_topic_objects
from sluice.engine.standby.waiting_dead_letters import read_waiting_at_end
from sluice.engine.standby.workers import StandbyWorkers
from sluice.journal.restore_record import RestoreRecord, RestoreStage
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.archive.open_transaction_delays import warn_of_held_back
from sluice.plan.restore.application_steps import list_application_steps
from sluice.plan.restore.dropped_metadata import warn_of_dropped_metadata
from sluice.plan.restore.frozen_plan import WORKERS_GROUPS, NumberedPoint, RestorePlan
from sluice.plan.restore.inherited_defaults import warn_of_unknown_defaults
from sluice.plan.restore.progress import Positions
from sluice.plan.restore.waiting_dead_letters import WaitingAtPoint
from sluice.plan.standby import status as standby_status
from sluice.plan.standby.allowed_standbys import explain_unlisted_promotion
from sluice.plan.standby.groups import with_final_groups
from sluice.plan.standby.handover import PromotionRequest
from sluice.plan.standby.lost_records import with_offsets_before_losses
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.standby.state_topics import list_newer_state, warn_of_newer_state, warn_of_omitted_state
from sluice.plan.standby.tail import include_failover_tail, list_copied_ends
from sluice.plan.standby.transactions import warn_of_aborted_transactions
from sluice.plan.standby.vanished_groups import warn_of_revived_groups
from sluice.plan.text import name_items
from sluice.plan.times import format_ms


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
    differing = {*progress.list_differing(), *step.late.unfinished, *step.late.left_out}
    if is_failover:
        differing.update(list_newer_state(record, positions, applied.point))
    end = _StandbyEnd(record, positions, applied, request.mode)
    if step.handover.copied is None and not record.opened_commit:
        await _report_copied(step, end, progress.oldest_commit or applied.commit, differing)

    plan = await add_other_ids(step.plan_at(applied), catalog)
    if is_failover:  # the ledger may list replays whose records were lost
        plan = replace(plan, held_back_ms=applied.point.complete_ms)
    status = _describe_promoted(step, end)
    warnings = [*progress.list_warnings(), *failover_warnings]
    warnings += await list_archive_warnings(step, applied, request.mode)
    if is_failover:
        warnings += await warn_of_overdue_records(current, record, positions)
    amendments = await catalog.refresh_amendments()  # a later Erasure finds the promotion in the agreement

    final = make_final_record(record, plan, status, positions, request.requested_by)
    groups_point = with_offsets_before_losses(with_final_groups(applied.point, step.handover.final), record)
    waiting = await read_waiting_at_end(current, plan, positions, groups_point)
    warnings += await open_topics(current, final, positions, waiting)
    incomplete = sorted({*differing, *request.left_behind})
    mode = None if record.opened_commit else request.mode
    result = standby_status.report_standby_end(status, mode, warnings, current.context.clock(), incomplete)
    return await audit_standby_end(
        current, final, await report_remaining_keys(current, record, amendments.erased, result)
    )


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
    state_topics: set[str] = set()
    if end.is_failover:
        state_topics = {*end.record.list_state_topics(), *step.late.with_state}
    reported = replace(
        step.handover,
        copied=end.record.index_by_source(ends),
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


async def list_archive_warnings(step: StandbyPass, applied: NumberedPoint, mode: PromotionMode) -> list[str]:
    """Collect the warnings about the archive and the primary for a standby that ends at the point ``applied``."""
    catalog = step.repository.catalog
    point = applied.point
    warnings = [*step.residency.warnings, *check_topic_objects(step, applied)]
    if catalog.amendment_chain.may_skip:  # an archive that was opened again doesn't know of the confirmed loss yet
        await find_lost_amendment(step)
    warnings += step.repository.warn_after_restore()
    warnings += standby_status.warn_of_other_topics(step.late.remove_from_others(point))
    if step.handover.primary:
        warnings += step.handover.primary.warnings
    warnings += warn_of_aborted_transactions(step.handover.primary, mode)
    warnings += warn_of_dropped_metadata(with_final_groups(point, step.handover.final), WORKERS_GROUPS)
    warnings += warn_of_standby_defaults(step, applied)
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


def warn_of_standby_defaults(step: StandbyPass, applied: NumberedPoint) -> list[str]:
    """Warnings about the topics for which the primary's defaults are unknown."""
    own = step.record.topics
    topics = [topic for topic in applied.point.topics if topic.name in own and not own[topic.name].is_journal]
    return warn_of_unknown_defaults(topics, step.get_primary_defaults(applied), applied.compacted, is_standby=True)


async def add_other_ids(plan: RestorePlan, catalog: Catalog) -> RestorePlan:
    """The plan with the other ids that its topics have had in the archive."""
    others = await read_other_ids(catalog)
    return replace(plan, topics=[replace(topic, later_ids=others.get(topic.source_id, ())) for topic in plan.topics])


def make_final_record(
    record: StandbyRecord, plan: RestorePlan, status: RestoreStatus, positions: Positions, requested_by: str
) -> RestoreRecord:
    """The record of an ended restore, which replaces the standby's record."""
    # The standby has its own warnings about skipped offsets.
    plan = replace(plan, missing=sum(position.counts.expired for position in positions.values()))
    topic_ids = {name: topic.target_id for name, topic in record.topics.items()}
    return RestoreRecord(RestoreStage.ENDED, plan, status, requested_by, topic_ids)


async def open_topics(
    current: RestorePass,
    final: RestoreRecord,
    positions: Positions,
    waiting: WaitingAtPoint,
    *,
    is_forced: bool = False,
) -> list[str]:
    """Run the last steps of a restore, and return the warnings. If the end ``is_forced``, Kafka may reject steps."""
    found = await current.admin.describe_topics(list(final.topic_ids))
    existing = {name: topic for name, topic in found.items() if final.topic_ids[name] == topic.id}
    warnings = await finish_restore(current, final, existing, positions, is_forced=is_forced, waiting=waiting)
    if gone := sorted(final.topic_ids.keys() - existing.keys()):
        warnings.append(
            f"{name_items('topic', gone, 'were')} deleted on the standby, and Sluice couldn't copy the records again"
        )
    error = (await current.admin.delete_topics([OFFSET_MAP_TOPIC])).get(OFFSET_MAP_TOPIC)
    if error is not None:
        warnings.append(f"topic {OFFSET_MAP_TOPIC} is no longer needed, but Sluice couldn't delete it: {error.message}")
    return warnings


async def audit_standby_end(current: RestorePass, final: RestoreRecord, result: RestoreStatus) -> RestoreRecord:
    """Write the ``result`` to the audit log, and return the final record with it."""
    await audit_restore_end(current, final, result)
    return replace(final, status=result)
