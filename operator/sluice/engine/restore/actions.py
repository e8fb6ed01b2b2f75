"""The steps of a restore in Kafka, for the actions of the table in `sluice.plan.restore.state_machine`.

Kafka has the record of the restore, and the status only shows it. The operator may die after any write.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import partial
from typing import Final

from sluice.api.objects import Cluster, Key
from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.engine.restore.disks import check_room_left
from sluice.engine.restore.earlier_result import refuse_earlier_result
from sluice.engine.restore.finishing import (
    audit_restore_end,
    audit_restore_start,
    finish_restore,
    require_no_other_writer,
)
from sluice.engine.restore.planning import explain_use, plan_restore, refuse_restore
from sluice.engine.restore.recommit_idle_positions import IdlePositionKeeper
from sluice.engine.restore.restore_point_coverage import warn_of_lost_exactness
from sluice.engine.restore.step import RestorePass, block_restore
from sluice.engine.restore.targets import create_targets
from sluice.engine.restore.worker_setup import RestoreWorkers
from sluice.engine.runtime.approval_bypass_reporting import report_broken_glass
from sluice.engine.runtime.finalizers import require_unchanged
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.jobs import find_worker_job
from sluice.journal.replay_positions import read_positions
from sluice.journal.restore_record import RestoreRecord, RestoreRecords, RestoreStage
from sluice.plan.restore import missing_records_confirmation, status_messages
from sluice.plan.restore.progress import Positions
from sluice.plan.restore.state_machine import (
    RestoreAction,
    RestoreState,
    find_state_of_copy,
)
from sluice.plan.restore.status_messages import RestoreReport, RestoreSample
from sluice.plan.text import join_some, name_items

_STATES: Final = {
    RestoreStage.FROZEN: RestoreState.FROZEN,
    RestoreStage.COPYING: RestoreState.STARTED,
    RestoreStage.ENDED: RestoreState.FINISHED,
}


@dataclass
class _KnownRestore:
    """A restore that has begun, as the operator remembers it. ``positions`` are those of the last look."""

    record: RestoreRecord
    positions: Positions = field(default_factory=dict)
    samples: Sequence[RestoreSample] = ()
    had_room_at: datetime | None = None


RestoreStep = Callable[[RestorePass], Awaitable[RestoreState | RestoreReport]]


def report_unstarted(status: RestoreStatus) -> RestoreReport:
    """The report on a restore or a standby whose plan was refused, or is waiting for somebody."""
    return RestoreReport(status, is_blocked=status.phase is RestorePhase.PENDING)


class RestoreActions:
    """A step returns the restore's next state, or the report with which this reconciliation ends."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._workers = RestoreWorkers(context)
        self._idle_positions = IdlePositionKeeper()
        self._known: dict[Key, _KnownRestore] = {}
        self.steps: Mapping[RestoreAction, RestoreStep] = {
            RestoreAction.RESERVE: self._reserve,
            RestoreAction.WITHDRAW: self._withdraw,
            RestoreAction.BEGIN: self._begin,
            RestoreAction.READ_POSITIONS: self._read_positions,
            RestoreAction.COPY: self._copy,
            RestoreAction.COMPLETE: partial(self._end, is_abandoned=False),
            RestoreAction.ABANDON: partial(self._end, is_abandoned=True),
            RestoreAction.SHOW_LOST: self._show_lost,
        }
        """The steps for the actions that don't depend on whether the cluster is a standby."""

    def forget(self, key: Key) -> None:
        """Drop what is remembered of a cluster's restore."""
        self._known.pop(key, None)
        self._workers.forget(key)
        self._idle_positions.forget(key)

    def forget_record(self, key: Key) -> RestoreRecord | None:
        """Have the record read again, as after any error. Returns it, if the restore has begun."""
        known = self._known.pop(key, None)
        return known.record if known else None

    async def withdraw_unused_key(self, cluster: Cluster) -> None:
        """Delete the workers' copy of the root key if they have ended, as after any error."""
        await self._workers.withdraw_unused_key(cluster)

    def recall_state(self, current: RestorePass) -> RestoreState | None:
        """The state by the record that is remembered for this Kafka. None: the record has to be read."""
        known = self._known.get(current.cluster.key)
        if known is not None and known.record.plan.kafka_id == current.kafka_id:
            return _STATES[known.record.stage]
        self._known.pop(current.cluster.key, None)
        return None

    async def read_record(self, current: RestorePass) -> RestoreState | None:
        """The state by the record in Kafka. None: there is no record."""
        record = await RestoreRecords(current.admin, self._context.fence).read()
        if record is None:
            return None
        self._known[current.cluster.key] = _KnownRestore(record)
        return _STATES[record.stage]

    async def write_record(self, current: RestorePass, record: RestoreRecord) -> RestoreState:
        """Store the record in Kafka, and return the state that follows from it."""
        await RestoreRecords(current.admin, self._context.fence).write(record)
        self._known[current.cluster.key] = _KnownRestore(record)
        return _STATES[record.stage]

    async def _reserve(self, current: RestorePass) -> RestoreReport:
        why = await explain_use(current)
        if why is not None:
            return RestoreReport(refuse_restore(current, why))
        # From now on other objects wait, so what is written isn't theirs.
        message = "Sluice is planning the restore"
        return RestoreReport(RestoreStatus(phase=RestorePhase.PENDING, kafka_id=current.kafka_id, message=message))

    async def _withdraw(self, current: RestorePass) -> RestoreReport:
        await self.remove_previous_workers(current)
        return RestoreReport(None)

    async def freeze_plan(self, current: RestorePass) -> RestoreState | RestoreReport:
        """Plan the restore and store the plan, unless it is refused or has to wait."""
        planned = await plan_restore(current, current.restore_from)
        if isinstance(planned, RestoreStatus):
            return report_unstarted(planned)
        await require_unchanged(self._context, current.cluster)
        report_broken_glass(self._context, current.cluster, planned.status.approval)
        return await self.write_record(current, planned)

    async def remove_previous_workers(self, current: RestorePass) -> None:
        """Take the root key from the workers of a restore whose record was deleted to begin again."""
        before = current.cluster.status.restore
        if before is not None and before.phase is RestorePhase.RUNNING:
            await self._workers.pause(current)

    async def _begin(self, current: RestorePass) -> RestoreState:
        record = self._known[current.cluster.key].record
        topic_ids = await create_targets(current, record.plan)
        await audit_restore_start(current, record)
        await self._workers.commit_starts(current, record.plan)
        return await self.write_record(current, replace(record, stage=RestoreStage.COPYING, topic_ids=topic_ids))

    async def _read_positions(self, current: RestorePass) -> RestoreState:
        known = self._known[current.cluster.key]
        known.positions = await read_positions(current.admin, current.run_name)
        if find_state_of_copy(known.record.plan, known.positions) is RestoreState.LOST:
            # The coordinator may still be loading.
            known.positions = await read_positions(current.admin, current.run_name, require_stable=True)
        state = find_state_of_copy(known.record.plan, known.positions)
        if state is not RestoreState.LOST:
            await self._idle_positions.keep_alive(current, known.record.plan, known.positions)
        return state

    async def _copy(self, current: RestorePass) -> RestoreReport:
        """Keep the workers running and report their progress, or pause them while a broker's disk is too full.

        If the workers have found missing or damaged objects, the report asks for a confirmation.
        """
        known = self._known[current.cluster.key]
        spec = current.restore_from
        now = self._context.clock()
        record = known.record
        positions = known.positions
        plan = known.record.plan
        known.samples = status_messages.add_sample(known.samples, plan, positions, now)
        known.had_room_at = known.had_room_at or now
        wait = await check_room_left(current, plan, now - known.had_room_at)
        if wait is not None:
            if await find_worker_job(self._context.kube, current.describe_workers(plan).objects) is not None:
                await self._workers.pause(current)
            status = status_messages.report_progress(record.status, plan, positions, known.samples, wait.message)
            return RestoreReport(status, wait.is_blocked)
        known.had_room_at = now
        skipped = missing_records_confirmation.list_allowed_objects(spec)
        delay = await self._workers.keep_running(current, record, spec.archive.name, positions, skipped)
        missing_confirmation = missing_records_confirmation.ask_for_damage(spec, positions)
        if missing_confirmation is not None:
            missing_confirmation = missing_confirmation._replace(
                message="; ".join(filter(None, [missing_confirmation.message, delay]))
            )
            return status_messages.report_missing_confirmation(
                record.status, plan, positions, known.samples, missing_confirmation
            )
        return RestoreReport(status_messages.report_progress(record.status, plan, positions, known.samples, delay))

    async def _end(self, current: RestorePass, *, is_abandoned: bool) -> RestoreState | RestoreReport:
        """Stop the workers, make the restored topics ready for use, and record the result.

        A restore that ``is_abandoned`` ends with whatever it has copied. Otherwise, it is blocked if a topic was
        deleted or another producer has written to one, and it waits if missing records need a confirmation.
        """
        record = self._known[current.cluster.key].record
        await require_unchanged(self._context, current.cluster)
        await self._workers.stop(current, record.plan, sorted({place.topic for place in record.plan.ranges}))
        positions = await read_positions(current.admin, current.run_name, require_stable=True)
        found = await current.admin.describe_topics([topic.name for topic in record.plan.topics])
        # A topic with another id was created again by somebody else.
        existing = {name: topic for name, topic in found.items() if record.topic_ids.get(name, topic.id) == topic.id}
        if not is_abandoned:
            if gone := sorted(record.topic_ids.keys() - existing.keys()):
                raise block_restore(f"{name_items('topic', gone, 'were')} deleted during the restore")
            await require_no_other_writer(current, existing, positions)
            missing_confirmation = missing_records_confirmation.ask_for_further_holes(
                current.restore_from, record.plan, positions
            )
            if missing_confirmation is not None:
                return status_messages.report_missing_confirmation(
                    record.status, record.plan, positions, (), missing_confirmation
                )
        warnings = await finish_restore(current, record, existing, positions)
        if not is_abandoned:
            warnings += await warn_of_lost_exactness(current, record.plan, positions)
        now = self._context.clock()
        result = status_messages.report_result(
            record.status, record.plan, positions, warnings, now, is_abandoned=is_abandoned
        )
        await audit_restore_end(current, record, result)
        return await self.write_record(current, replace(record, stage=RestoreStage.ENDED, status=result))

    async def _show_lost(self, current: RestorePass) -> RestoreReport:
        known = self._known[current.cluster.key]
        lost = sorted(map(str, known.record.plan.ranges.keys() - known.positions.keys()))
        raise block_restore(
            f"the restore's progress in {join_some(lost)} is lost, because the topic or the consumer group"
            f" {current.run_name} was deleted, or the group's offsets expired. Sluice doesn't continue, because it"
            " could restore records twice"
        )

    async def report_result(self, current: RestorePass) -> RestoreReport:
        """The report on a restore that has ended."""
        record = self._known.pop(current.cluster.key).record  # an error must not show a result that doesn't apply
        result = record.status.model_copy(update={"kafka_id": current.kafka_id})
        return await refuse_earlier_result(current, record) or RestoreReport(result)
