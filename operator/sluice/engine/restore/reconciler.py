"""The restore of a cluster, as the last step of its reconciliation. `ClusterRestores._advance` lists the steps.

Kafka has the record of the restore, and the status only shows it. The operator may die after any write.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from typing import Any, Final

from sluice.api.base import ConditionType
from sluice.api.cluster import MessagingClusterStatus
from sluice.api.objects import Cluster, Key
from sluice.api.reasons import Reason
from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.archive.errors import ArchiveError
from sluice.engine.restore.copying import RestoreWorkers
from sluice.engine.restore.finishing import (
    audit_restore_end,
    audit_restore_start,
    finish_restore,
    require_no_other_writer,
)
from sluice.engine.restore.planning import explain_use, plan_restore, refuse_restore
from sluice.engine.restore.step import RestorePass, block_restore
from sluice.engine.restore.targets import create_targets
from sluice.engine.runtime import conditions
from sluice.engine.runtime.archives import explain_archive_error
from sluice.engine.runtime.broken_glass import report_broken_glass
from sluice.engine.runtime.errors import ChangedError, UserError, WaitingError
from sluice.engine.runtime.finalizers import require_unchanged
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.journal.positions import read_positions
from sluice.journal.restore_record import RestoreRecord, RestoreRecords, RestoreStage
from sluice.kafka.errors import KafkaError, KafkaRefusedError, KafkaUnreachableError
from sluice.manifests.names import RECORD_TOPIC
from sluice.plan.restore.frozen_plan import CAVEAT
from sluice.plan.restore.gate import ENDED, has_open_restore, waits_for_restore
from sluice.plan.restore.progress import count_records, measure_percent
from sluice.plan.text import format_count, join_some
from sluice.plan.times import format_time

_AGAIN_SECONDS: Final = 3.0
_NO_KAFKA: Final = (Reason.KAFKA_UNREACHABLE, Reason.CREATING_NODES)
_PASSING: Final = (Reason.BUCKET_UNREACHABLE, Reason.KEY_MANAGER_UNREACHABLE)
_WAYS_OUT: Final = (
    "If the restore can't finish, remove spec.restoreFrom to keep what it has restored. Or, to begin again, delete the"
    f" restored topics and then topic {RECORD_TOPIC}"
)


class ClusterRestores:
    """Restores clusters that have ``spec.restoreFrom``, and adds that to their status."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._workers = RestoreWorkers(context)
        self._records: dict[Key, RestoreRecord] = {}
        """Of restores that are copying. After any error the record is read again."""
        self._whole: dict[Key, tuple[str, str | None]] = {}
        """UID and Kafka id of the clusters without ``restoreFrom`` whose Kafka has shown no unfinished restore."""

    def forget(self, key: Key) -> None:
        """Drop what is remembered of a cluster's restore."""
        self._records.pop(key, None)
        self._whole.pop(key, None)
        self._workers.forget(key)

    def hasten(self, key: Key, outcome: Outcome) -> Outcome:
        """The outcome of a cluster's reconciliation, with an early next one while it waits for its restore."""
        cluster = self._context.index.resource(key)
        if cluster is None or not waits_for_restore(cluster):
            return outcome
        return Outcome(min(outcome.requeue_after or _AGAIN_SECONDS, _AGAIN_SECONDS))

    async def add_restore(self, cluster: Cluster, status: MessagingClusterStatus) -> MessagingClusterStatus:
        """Take the next steps of a cluster's restore. Returns its new ``status``, which isn't ready until the end."""
        before = cluster.status.restore
        was_open = before is None and cluster.status.cluster_id == status.cluster_id
        if before is not None and before.kafka_id not in (None, status.cluster_id):
            before = None
        ready = next(one for one in status.conditions if one.type == ConditionType.READY)
        is_ready, reason, stalled = ready.status == "True", Reason.RESTORING, False
        can_ask = status.cluster_id is not None and ready.reason not in _NO_KAFKA
        if cluster.spec.restore_from is None and not (before and has_open_restore(cluster)):
            self._records.pop(cluster.key, None)
            self._workers.forget(cluster.key)
            if before is not None and before.completion_time:
                return status.model_copy(update={"restore": before})
            forgotten = before if before and before.archive_id and not before.kafka_id else None
            if can_ask and self._whole.get(cluster.key) != (cluster.uid, status.cluster_id):
                with suppress(KafkaError, UserError, WaitingError):  # the next pass asks again
                    forgotten = await self._find_forgotten_restore(cluster, status.cluster_id)
            status = status.model_copy(update={"restore": forgotten})
            return self._show(cluster, status, Reason.RESTORE_BLOCKED, stalled=True) if is_ready else status
        self._whole.pop(cluster.key, None)
        # Until Sluice has looked into a Kafka that was open, it stays open.
        restore = before or (
            None if was_open else RestoreStatus(phase=RestorePhase.PENDING, message="the restore waits for Kafka")
        )
        if (before is None or before.phase not in ENDED) and status.cluster_id and can_ask:
            cluster = replace(cluster, status=status.model_copy(update={"restore": before}))
            try:
                admin = await self._context.clusters.admin_of(cluster.key)
                current = RestorePass(self._context, cluster, admin, status.cluster_id)
                restore = await self._advance(current, was_open=was_open, is_ready=is_ready)
            except ChangedError:
                raise
            except (ArchiveError, KafkaRefusedError, KafkaUnreachableError, UserError, WaitingError) as error:
                reason, message = _explain_error(error)
                stalled = isinstance(error, UserError | KafkaRefusedError | ArchiveError) and reason not in _PASSING
                record = self._records.pop(cluster.key, None)
                if record is not None and (before is None or before.phase is not RestorePhase.RUNNING):
                    restore = record.status
                if record is not None and (stalled or reason in _PASSING):
                    message = f"{message.rstrip('.')}. {_WAYS_OUT}"
                restore = restore and restore.model_copy(update={"message": message})
        if restore is not None and restore.phase is not (before and before.phase):
            is_bad = restore.phase in (RestorePhase.REFUSED, RestorePhase.ABANDONED)
            message = f"restore: {restore.phase.value}: {restore.message}"
            self._context.events.publish(cluster, "Warning" if is_bad else "Normal", Reason.RESTORING, message)
        status = status.model_copy(update={"restore": restore})
        return self._show(cluster, status, reason, stalled=stalled) if is_ready else status

    async def _find_forgotten_restore(self, cluster: Cluster, kafka_id: str | None) -> RestoreStatus | None:
        """The status for an unfinished restore that another object has begun, and may still be running.

        It has no ``kafka_id``, so the missing ``restoreFrom`` doesn't abandon that restore.
        """
        record = await RestoreRecords(await self._context.clusters.admin_of(cluster.key), self._context.fence).read()
        if record is None or record.stage is RestoreStage.ENDED:
            self._whole[cluster.key] = cluster.uid, kafka_id
            return None
        message = (
            "this Kafka is only half restored, so keep clients away. Unless another MessagingCluster is restoring it,"
            " set spec.restoreFrom again. Then let the restore finish, or remove that field to abandon it"
        )
        return RestoreStatus(phase=RestorePhase.PENDING, archive_id=record.plan.archive_id, message=message)

    def _show(
        self, cluster: Cluster, status: MessagingClusterStatus, reason: Reason, *, stalled: bool
    ) -> MessagingClusterStatus:
        """Change the conditions of a cluster that is ready but for its restore."""
        restore, shown = status.restore, status.conditions
        if restore is None or restore.phase is RestorePhase.COMPLETED:
            return status
        if restore.phase in ENDED:
            shown = [
                one.model_copy(update={"message": f"{one.message}. {restore.message}"})
                if one.type == ConditionType.READY
                else one
                for one in shown
            ]
        else:
            if reason is Reason.RESTORING and restore.phase is RestorePhase.AWAITING_APPROVAL:
                reason = Reason.AWAITING_APPROVAL
            elif reason is Reason.RESTORING and restore.archive_id and not restore.plan_hash:  # it lacks a consent
                reason, stalled = Reason.RESTORE_BLOCKED, True
            make = conditions.stalled_conditions if stalled else conditions.reconciling_conditions
            own = make(
                self._context.index.resource(cluster.key) or cluster, self._context.clock(), reason, restore.message
            )
            shown = [*own, *(one for one in shown if one.type not in (ConditionType.READY, ConditionType.RECONCILING))]
        return status.model_copy(update={"conditions": shown})

    async def _advance(self, current: RestorePass, *, was_open: bool, is_ready: bool) -> RestoreStatus | None:
        """Take all steps that are possible now. None: no restore is wanted, and none has begun."""
        key, spec = current.cluster.key, current.cluster.spec.restore_from
        records = RestoreRecords(current.admin, self._context.fence)
        record = self._records.get(key)
        if record is None or record.plan.kafka_id != current.kafka_id:
            record = await records.read()
        if record is None:
            if spec is None:
                return None
            before = current.cluster.status.restore
            if before is None or before.kafka_id is None:
                if (why := await explain_use(current, was_open=was_open)) is not None:
                    return refuse_restore(current, why)
                # From now on other objects wait, so what is written isn't theirs.
                return RestoreStatus(
                    phase=RestorePhase.PENDING, kafka_id=current.kafka_id, message="Sluice plans the restore"
                )
            if not is_ready:
                return before
            planned = await plan_restore(current, spec)
            if isinstance(planned, RestoreStatus):
                return planned
            await require_unchanged(self._context, current.cluster)
            report_broken_glass(self._context, current.cluster, planned.status.approval)
            await records.write(record := planned)
        if record.stage is RestoreStage.ENDED:
            return record.status.model_copy(update={"kafka_id": current.kafka_id})
        self._records[key] = record
        if record.stage is RestoreStage.FROZEN and spec is not None:
            topic_ids = await create_targets(current, record.plan)
            await audit_restore_start(current, record)
            await self._workers.commit_starts(current, record.plan)
            await records.write(record := replace(record, stage=RestoreStage.COPYING, topic_ids=topic_ids))
            self._records[key] = record
        if spec is not None and (progress := await self._copy(current, record, spec.archive.name)) is not None:
            return progress
        result = await self._end(current, record)
        await audit_restore_end(current, record, result)
        await records.write(replace(record, stage=RestoreStage.ENDED, status=result))
        self.forget(key)
        return result

    async def _copy(self, current: RestorePass, record: RestoreRecord, archive: str) -> RestoreStatus | None:
        """Keep the workers running, and return the progress; None once everything is copied."""
        plan, positions = record.plan, await read_positions(current.admin, current.run_name)
        if not plan.ranges.keys() <= positions.keys():  # the coordinator may still be loading
            positions = await read_positions(current.admin, current.run_name, require_stable=True)
        if lost := sorted(map(str, plan.ranges.keys() - positions.keys())):
            raise block_restore(
                f"the workers' positions in {join_some(lost)} are gone: somebody deleted the topic or group"
                f" {current.run_name}, or they expired. Going on could restore records twice"
            )
        if (percent := measure_percent(plan, positions)) == 100:
            return None
        delay = await self._workers.keep_running(current, record, archive, positions)
        message = "; ".join(filter(None, [f"restoring {plan.describe()}: {percent} % done", delay]))
        count = count_records(plan, positions)
        return record.status.model_copy(update={"percent": percent, "records": count, "message": message})

    async def _end(self, current: RestorePass, record: RestoreRecord) -> RestoreStatus:
        """Stop the workers, and make the topics ready for use. Without ``restoreFrom``, as far as they are restored."""
        plan, is_wanted = record.plan, current.cluster.spec.restore_from is not None
        await require_unchanged(self._context, current.cluster)
        await self._workers.stop(current, plan)
        positions = await read_positions(current.admin, current.run_name, require_stable=True)
        found = await current.admin.describe_topics([topic.name for topic in plan.topics])
        existing = {name: topic for name, topic in found.items() if record.topic_ids.get(name, topic.id) == topic.id}
        if is_wanted:
            if gone := sorted(record.topic_ids.keys() - existing.keys()):
                raise block_restore(f"somebody deleted {join_some(gone)} during the restore")
            await require_no_other_writer(current, existing, positions)
        warnings = await finish_restore(current, record, existing, positions)
        percent, count = measure_percent(plan, positions), count_records(plan, positions)
        warnings = [*record.status.warnings, *warnings]
        if is_wanted:
            message = f"restored {plan.describe()}, with {format_count(count, 'record')}"
        else:
            message = (
                f"the restore of {plan.describe()} was abandoned at {percent} %, so records, revocations and the"
                " ledger's completed replays may be missing"
            )
        result: dict[str, Any] = {
            "phase": RestorePhase.COMPLETED if is_wanted else RestorePhase.ABANDONED,
            "message": f"{message}. {CAVEAT}" + (". See status.restore.warnings" if warnings else ""),
            "percent": percent,
            "records": count,
            "completion_time": format_time(self._context.clock()),
            "warnings": warnings,
        }
        return record.status.model_copy(update=result)


def _explain_error(
    error: ArchiveError | KafkaRefusedError | KafkaUnreachableError | UserError | WaitingError,
) -> tuple[Reason, str]:
    if isinstance(error, ArchiveError):
        return explain_archive_error(error)
    return Reason.KAFKA_UNREACHABLE if isinstance(error, KafkaUnreachableError) else error.reason, error.message
