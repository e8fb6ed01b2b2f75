"""The restore of a cluster, as the last step of its reconciliation: its status, conditions and Events.

`sluice.plan.restore.states` has the table of states, and `sluice.engine.restore.actions` the steps in Kafka.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from typing import Final

from sluice.api.base import ConditionType
from sluice.api.cluster import MessagingClusterStatus
from sluice.api.objects import Cluster, Key
from sluice.api.reasons import Reason
from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.archive.errors import ArchiveError
from sluice.engine.restore.actions import RestoreActions
from sluice.engine.restore.step import RestorePass
from sluice.engine.runtime import conditions
from sluice.engine.runtime.archives import explain_archive_error
from sluice.engine.runtime.errors import ChangedError, UserError, WaitingError
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.journal.restore_record import RestoreRecords, RestoreStage
from sluice.kafka.errors import KafkaError, KafkaRefusedError, KafkaUnreachableError
from sluice.manifests.names import RECORD_TOPIC
from sluice.plan.restore.gate import ENDED, waits_for_restore
from sluice.plan.restore.reports import report_interruption
from sluice.plan.restore.states import (
    RestoreAction,
    RestoreWish,
    find_restore_wish,
    find_state_in_status,
    next_restore_action,
)

_AGAIN_SECONDS: Final = 3.0
_PLAN_AGAIN_SECONDS: Final = 15.0
"""While a plan waits for room, consent or approval. A plan of thousands of partitions takes a second to make."""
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
        self._actions = RestoreActions(context)
        self._whole: dict[Key, tuple[str, str | None]] = {}
        """UID and Kafka id of the clusters without ``restoreFrom`` whose Kafka has shown no unfinished restore."""

    def forget(self, key: Key) -> None:
        """Drop what is remembered of a cluster's restore."""
        self._whole.pop(key, None)
        self._actions.forget(key)

    def hasten(self, key: Key, outcome: Outcome) -> Outcome:
        """The outcome of a cluster's reconciliation, with an early next one while it waits for its restore."""
        cluster = self._context.index.resource(key)
        if cluster is None or not waits_for_restore(cluster):
            return outcome
        restore = cluster.status.restore
        has_waiting_plan = restore is not None and restore.commit is not None and restore.start_time is None
        seconds = _PLAN_AGAIN_SECONDS if has_waiting_plan else _AGAIN_SECONDS
        return Outcome(min(outcome.requeue_after or seconds, seconds))

    async def withdraw_unused_key(self, cluster: Cluster) -> None:
        """Delete the root key of workers that have failed. This is for reconciliations that don't reach Kafka."""
        if cluster.status.restore is not None and cluster.status.restore.phase is RestorePhase.RUNNING:
            await self._actions.withdraw_unused_key(cluster)

    async def add_restore(self, cluster: Cluster, status: MessagingClusterStatus) -> MessagingClusterStatus:
        """Take the next steps of a cluster's restore. Returns its new ``status``, which isn't ready until the end."""
        before = cluster.status.restore
        was_open = before is None and cluster.status.cluster_id == status.cluster_id
        if before is not None and before.kafka_id not in (None, status.cluster_id):
            before = None
        ready = next(one for one in status.conditions if one.type == ConditionType.READY)
        is_ready, reason, stalled = ready.status == "True", Reason.RESTORING, False
        can_ask = status.cluster_id is not None and ready.reason not in _NO_KAFKA
        state, wish = find_state_in_status(before), find_restore_wish(cluster.spec)
        if (action := next_restore_action(state, wish)) is RestoreAction.KEEP_STATUS:
            self._actions.forget(cluster.key)
            status = status.model_copy(update={"restore": before})
            is_shown = is_ready and wish is RestoreWish.RESTORE
            return self._show(cluster, status, reason, stalled=False) if is_shown else status
        if action is RestoreAction.LOOK_FOR_UNFINISHED:
            self._actions.forget(cluster.key)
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
        if status.cluster_id and can_ask:
            cluster = replace(cluster, status=status.model_copy(update={"restore": before}))
            try:
                admin = await self._context.clusters.admin_of(cluster.key)
                current = RestorePass(self._context, cluster, admin, status.cluster_id, is_ready, was_open)
                restore, stalled = await self._actions.advance(current, state)
                reason = Reason.RESTORE_BLOCKED if stalled else reason
            except ChangedError:
                raise
            except (ArchiveError, KafkaRefusedError, KafkaUnreachableError, UserError, WaitingError) as error:
                reason, message = _explain_error(error)
                stalled = isinstance(error, UserError | KafkaRefusedError | ArchiveError) and reason not in _PASSING
                record = self._actions.forget_record(cluster.key)
                has_begun = record is not None or (before is not None and before.phase is RestorePhase.RUNNING)
                if has_begun and reason is not Reason.WORKERS_NOT_STARTED:  # else the next pass would create it again
                    await self._actions.withdraw_unused_key(cluster)
                if record is not None and (before is None or before.phase is not RestorePhase.RUNNING):
                    restore = record.status
                if record is not None and (stalled or reason in _PASSING):
                    message = f"{message.rstrip('.')}. {_WAYS_OUT}"
                restore = restore and report_interruption(restore, message)
                if restore is not None and isinstance(error, ArchiveError) and error.blocking_object:
                    restore = restore.model_copy(update={"missing": [error.blocking_object]})
        else:
            await self.withdraw_unused_key(cluster)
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
            make = conditions.stalled_conditions if stalled else conditions.reconciling_conditions
            own = make(
                self._context.index.resource(cluster.key) or cluster, self._context.clock(), reason, restore.message
            )
            shown = [*own, *(one for one in shown if one.type not in (ConditionType.READY, ConditionType.RECONCILING))]
        return status.model_copy(update={"conditions": shown})


def _explain_error(
    error: ArchiveError | KafkaRefusedError | KafkaUnreachableError | UserError | WaitingError,
) -> tuple[Reason, str]:
    if isinstance(error, ArchiveError):
        return explain_archive_error(error)
    return Reason.KAFKA_UNREACHABLE if isinstance(error, KafkaUnreachableError) else error.reason, error.message
