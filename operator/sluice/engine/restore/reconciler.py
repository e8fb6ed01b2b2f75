"""The restore of a cluster, as the last step of its reconciliation: its status, conditions and Events.

`sluice.plan.restore.state_machine` has the table of states, and `sluice.engine.restore.actions` the steps in Kafka.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from typing import Final, NamedTuple

from sluice.api.base import Condition, ConditionType
from sluice.api.cluster import MessagingClusterStatus
from sluice.api.objects import Cluster, Key
from sluice.api.reasons import Reason
from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.api.standby import StandbyState
from sluice.archive.errors import ArchiveError
from sluice.engine.restore.actions import RestoreActions
from sluice.engine.restore.step import RestorePass
from sluice.engine.runtime import conditions
from sluice.engine.runtime.archives import explain_archive_error
from sluice.engine.runtime.errors import ChangedError, UserError, WaitingError
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.engine.standby.metrics import measure_standby
from sluice.engine.standby.previous_primary import follow_previous_primary
from sluice.journal.restore_record import RestoreRecord, RestoreRecords, RestoreStage
from sluice.journal.standby_record import StandbyRecords
from sluice.kafka.errors import KafkaError, KafkaRefusedError, KafkaUnreachableError
from sluice.manifests.names import RECORD_TOPIC
from sluice.plan.restore.objects_waiting_for_restore import ENDED, waits_for_restore
from sluice.plan.restore.state_machine import (
    RestoreAction,
    RestoreState,
    RestoreWish,
    find_restore_wish,
    find_state_in_status,
    next_restore_action,
)
from sluice.plan.restore.status_messages import report_interruption
from sluice.plan.standby.status import list_notes_when_ready, report_standby_interruption
from sluice.plan.text import join_sentences

_AGAIN_SECONDS: Final = 3.0
_SECONDS_PER_PARTITION: Final = 0.001
"""A large standby is reconciled less often, so that it needs about a tenth of a CPU core at most."""
_PROMOTING_SECONDS: Final = 1.0
"""No client can write during a promotion."""
_PLAN_AGAIN_SECONDS: Final = 15.0
"""While a plan waits for room, consent or approval. A plan of thousands of partitions takes a second to make."""
_NO_KAFKA: Final = (Reason.KAFKA_UNREACHABLE, Reason.CREATING_NODES)
_PASSING: Final = (Reason.BUCKET_UNREACHABLE, Reason.KEY_MANAGER_UNREACHABLE)
_WAYS_OUT: Final = (
    "If the restore can't finish, remove spec.restoreFrom to keep the records that are restored so far. Or, to start"
    f" over, delete the restored topics and then the topic {RECORD_TOPIC}"
)


class _RestoreOutcome(NamedTuple):
    """The new ``status.restore``, and how the cluster's conditions report it. ``stalled``: a person has to act."""

    restore: RestoreStatus | None
    reason: Reason = Reason.RESTORING
    stalled: bool = False


_RestoreError = ArchiveError | KafkaRefusedError | KafkaUnreachableError | UserError | WaitingError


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
        measure_standby(self._context, key, None)

    def hasten(self, key: Key, outcome: Outcome) -> Outcome:
        """The outcome of a cluster's reconciliation, with an early next one while it waits for its restore."""
        cluster = self._context.index.resource(key)
        if cluster is None or not waits_for_restore(cluster):
            return outcome
        restore = cluster.status.restore
        has_waiting_plan = restore is not None and restore.commit is not None and restore.start_time is None
        seconds = _PLAN_AGAIN_SECONDS if has_waiting_plan else _AGAIN_SECONDS
        seconds = max(seconds, self._actions.standbys.count_partitions(key) * _SECONDS_PER_PARTITION)
        if _is_promoting(restore):
            seconds = _PROMOTING_SECONDS
        return Outcome(min(outcome.requeue_after or seconds, seconds))

    async def withdraw_unused_key(self, cluster: Cluster) -> None:
        """Delete the root key of workers that have failed. This is for reconciliations that don't reach Kafka."""
        if cluster.status.restore is not None and cluster.status.restore.phase is RestorePhase.RUNNING:
            await self._actions.withdraw_unused_key(cluster)

    async def add_restore(self, cluster: Cluster, status: MessagingClusterStatus) -> MessagingClusterStatus:
        """Take the next steps of a cluster's restore, and add the result to the ``status`` of this reconciliation.

        The cluster isn't reported as ready until the restore has ended.
        """
        previous = _find_previous_restore(cluster, status)
        state, wish = find_state_in_status(previous), find_restore_wish(cluster.spec)
        action = next_restore_action(state, wish)
        if action is RestoreAction.KEEP_STATUS:
            self._actions.forget(cluster.key)
            previous = previous and await follow_previous_primary(self._context, cluster, previous)
            if wish is RestoreWish.NONE:
                measure_standby(self._context, cluster.key, None)
                return status.model_copy(update={"restore": previous})
            outcome = _RestoreOutcome(previous)
        elif action is RestoreAction.LOOK_FOR_UNFINISHED:
            self._actions.forget(cluster.key)
            unfinished = await self._look_for_unfinished(cluster, status, previous)
            outcome = _RestoreOutcome(unfinished, Reason.RESTORE_BLOCKED, stalled=True)
        else:
            self._whole.pop(cluster.key, None)
            outcome = await self._advance(cluster, status, previous, state)
            self._publish_new_phase(cluster, previous, outcome.restore)
        status = status.model_copy(update={"restore": outcome.restore})
        measure_standby(self._context, cluster.key, outcome.restore.standby if outcome.restore else None)
        # If the cluster has a problem of its own, its conditions keep reporting that problem.
        return self._show(cluster, status, outcome.reason, stalled=outcome.stalled) if _is_ready(status) else status

    async def _advance(
        self, cluster: Cluster, status: MessagingClusterStatus, previous: RestoreStatus | None, state: RestoreState
    ) -> _RestoreOutcome:
        """Run the restore's steps, if Kafka is there."""
        # The cluster has already had a status without a restore, so its Topics and Users may be using this Kafka.
        was_open = cluster.status.restore is None and cluster.status.cluster_id == status.cluster_id
        # Any status of a restore makes those objects wait. They aren't stopped before Sluice has looked into Kafka.
        unchanged = previous
        if previous is None and not was_open:
            unchanged = RestoreStatus(
                phase=RestorePhase.PENDING, message="the restore is waiting for Kafka to become available"
            )
        if not status.cluster_id or not _has_kafka(status):
            await self.withdraw_unused_key(cluster)
            why = "the standby's Kafka cluster isn't available"
            return _RestoreOutcome(unchanged and report_standby_interruption(unchanged, why, self._context.clock()))
        cluster = replace(cluster, status=status.model_copy(update={"restore": previous}))
        try:
            admin = await self._context.clusters.admin_of(cluster.key)
            current = RestorePass(self._context, cluster, admin, status.cluster_id, _is_ready(status), was_open)
            restore, stalled = await self._actions.advance(current, state)
        except ChangedError:
            raise
        except (ArchiveError, KafkaRefusedError, KafkaUnreachableError, UserError, WaitingError) as error:
            return await self._handle_interruption(cluster, unchanged, error)
        return _RestoreOutcome(restore, Reason.RESTORE_BLOCKED if stalled else _choose_reason(restore), stalled)

    async def _handle_interruption(
        self, cluster: Cluster, restore: RestoreStatus | None, error: _RestoreError
    ) -> _RestoreOutcome:
        """Add the error of a step to ``restore``, and withdraw the root key if no worker uses it."""
        reason, message = _explain_error(error)
        stalled = isinstance(error, UserError | KafkaRefusedError | ArchiveError) and reason not in _PASSING
        record = self._actions.forget_record(cluster.key)
        restore = self._actions.standbys.note_error(cluster.key, error) or restore
        was_running = restore is not None and restore.phase is RestorePhase.RUNNING
        # Workers that have yet to start keep the key, because the next reconciliation would only create it again.
        if (record is not None or was_running) and reason is not Reason.WORKERS_NOT_STARTED:
            await self._actions.withdraw_unused_key(cluster)
        if record is not None:
            if not was_running:  # the status is behind the record in Kafka
                restore = record.status
            if stalled or reason in _PASSING:
                message = f"{message.rstrip('.')}. {_WAYS_OUT}"
        if restore is not None:
            restore = report_standby_interruption(report_interruption(restore, message), message, self._context.clock())
            if isinstance(error, ArchiveError) and error.blocking_object:
                restore = restore.model_copy(update={"missing": [error.blocking_object]})
        return _RestoreOutcome(restore, reason, stalled)

    def _publish_new_phase(
        self, cluster: Cluster, previous: RestoreStatus | None, restore: RestoreStatus | None
    ) -> None:
        if restore is None or (previous is not None and previous.phase is restore.phase):
            return
        is_bad = restore.phase in (RestorePhase.REFUSED, RestorePhase.ABANDONED)
        message = f"restore: {restore.phase.value}: {restore.message}"
        self._context.events.publish(cluster, "Warning" if is_bad else "Normal", Reason.RESTORING, message)

    async def _look_for_unfinished(
        self, cluster: Cluster, status: MessagingClusterStatus, previous: RestoreStatus | None
    ) -> RestoreStatus | None:
        """For a cluster without ``restoreFrom``, return the status of a restore that is unfinished in its Kafka."""
        is_known_whole = self._whole.get(cluster.key) == (cluster.uid, status.cluster_id)
        if _has_kafka(status) and not is_known_whole:
            with suppress(KafkaError, UserError, WaitingError):  # the next reconciliation tries again
                return await self._find_forgotten_restore(cluster, status.cluster_id)
        # Keep an earlier result of `_find_forgotten_restore`, which has an archive id but no Kafka id.
        return previous if previous and previous.archive_id and not previous.kafka_id else None

    async def _find_forgotten_restore(self, cluster: Cluster, kafka_id: str | None) -> RestoreStatus | None:
        """The status for an unfinished restore that another object has begun, and may still be running.

        It has no ``kafka_id``, so the missing ``restoreFrom`` doesn't abandon that restore.
        """
        admin, fence = await self._context.clusters.admin_of(cluster.key), self._context.fence
        record = await RestoreRecords(admin, fence).read() or await StandbyRecords(admin, fence).read()
        if record is None or (isinstance(record, RestoreRecord) and record.stage is RestoreStage.ENDED):
            self._whole[cluster.key] = cluster.uid, kafka_id
            return None
        message = (
            "this Kafka cluster is only partly restored, so don't let clients use it. Unless another MessagingCluster"
            " is restoring it, set spec.restoreFrom again. Then let the restore finish, or remove that field to"
            " abandon it"
        )
        return RestoreStatus(phase=RestorePhase.PENDING, archive_id=record.plan.archive_id, message=message)

    def _show(
        self, cluster: Cluster, status: MessagingClusterStatus, reason: Reason, *, stalled: bool
    ) -> MessagingClusterStatus:
        """Change the conditions of a cluster that is ready but for its restore."""
        restore, shown = status.restore, status.conditions
        if restore is None:
            return status
        if restore.phase in ENDED or reason is Reason.FOLLOWING:
            notes = list_notes_when_ready(cluster.spec.restore_from, restore)
            changed = {"reason": reason.value} if reason is Reason.FOLLOWING else {}
            shown = [
                condition.model_copy(update={**changed, "message": join_sentences([condition.message, *notes])})
                if condition.type == ConditionType.READY
                else condition
                for condition in shown
            ]
        else:
            if reason is Reason.RESTORING and restore.phase is RestorePhase.AWAITING_APPROVAL:
                reason = Reason.AWAITING_APPROVAL
            make = conditions.stalled_conditions if stalled else conditions.reconciling_conditions
            own = make(
                self._context.index.resource(cluster.key) or cluster, self._context.clock(), reason, restore.message
            )
            shown = [
                *own,
                *(
                    condition
                    for condition in shown
                    if condition.type not in (ConditionType.READY, ConditionType.RECONCILING)
                ),
            ]
        return status.model_copy(update={"conditions": shown})


def _find_previous_restore(cluster: Cluster, status: MessagingClusterStatus) -> RestoreStatus | None:
    """Return the stored ``status.restore``, unless it is about another Kafka than the one in the new ``status``."""
    previous = cluster.status.restore
    return previous if previous is not None and previous.kafka_id in (None, status.cluster_id) else None


def _is_promoting(restore: RestoreStatus | None) -> bool:
    standby = restore.standby if restore else None
    return standby is not None and standby.state in (StandbyState.SWITCHING_OVER, StandbyState.PROMOTING)


def _choose_reason(restore: RestoreStatus | None) -> Reason:
    """The reason for a restore that needs nobody's help. A standby is ready while it follows."""
    if restore is None or restore.standby is None or restore.phase is not RestorePhase.RUNNING:
        return Reason.RESTORING
    if _is_promoting(restore):
        return Reason.PROMOTING
    return Reason.FOLLOWING if restore.standby.state is StandbyState.FOLLOWING else Reason.RESTORING


def _get_ready_condition(status: MessagingClusterStatus) -> Condition:
    return next(condition for condition in status.conditions if condition.type == ConditionType.READY)


def _is_ready(status: MessagingClusterStatus) -> bool:
    return _get_ready_condition(status).status == "True"


def _has_kafka(status: MessagingClusterStatus) -> bool:
    """Return whether Kafka answers requests. It may do so although the cluster isn't ready."""
    return status.cluster_id is not None and _get_ready_condition(status).reason not in _NO_KAFKA


def _explain_error(error: _RestoreError) -> tuple[Reason, str]:
    if isinstance(error, ArchiveError):
        return explain_archive_error(error)
    return Reason.KAFKA_UNREACHABLE if isinstance(error, KafkaUnreachableError) else error.reason, error.message
