"""The restore of a cluster, as a step of its reconciliation: its status and Events.

`sluice.plan.restore.state_machine` has the table of states, and `restore_or_standby` the step for each action.
"""

import logging
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import Final, NamedTuple

from sluice.api.cluster import MessagingClusterStatus
from sluice.api.objects import Cluster, Key
from sluice.api.reasons import Reason
from sluice.api.restore import ENDED_PHASES, RestorePhase, RestoreStatus
from sluice.api.standby import StandbyState
from sluice.archive.errors import ArchiveError
from sluice.engine.cluster.remaining_keys import RemainingKeyWatch
from sluice.engine.cluster.restore_or_standby import RestoreOrStandby
from sluice.engine.restore.step import RestorePass, RestoreReadiness
from sluice.engine.runtime.errors import ChangedError, NotLeaderError, UserError, WaitingError
from sluice.engine.runtime.loop import explain_error, log_failure
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.engine.standby.metrics import measure_standby
from sluice.engine.standby.previous_primary import follow_previous_primary
from sluice.engine.standby.reconciler import ReplacedPrimaryError
from sluice.journal.restore_record import RestoreRecord, RestoreRecords, RestoreStage
from sluice.journal.standby_record import StandbyRecords
from sluice.kafka.errors import KafkaError, KafkaRefusedError, KafkaUnreachableError
from sluice.manifests.names import RECORD_TOPIC
from sluice.plan.problem import Problem
from sluice.plan.restore.objects_waiting_for_restore import waits_for_restore
from sluice.plan.restore.result import RestoreResult
from sluice.plan.restore.state_machine import (
    RestoreAction,
    RestoreState,
    find_restore_wish,
    find_state_in_status,
    next_restore_action,
)
from sluice.plan.restore.status_messages import report_interruption
from sluice.plan.standby.status import list_notes_when_ready, report_standby_interruption
from sluice.plan.standby.ways_out import add_open_now_offer

logger = logging.getLogger(__name__)

_AGAIN_SECONDS: Final = 3.0
_SECONDS_PER_PARTITION: Final = 0.001
"""A large standby is reconciled less often, so that it needs about a tenth of a CPU core at most."""
_PROMOTING_SECONDS: Final = 0.5
"""No client can write during a promotion."""
_PLAN_AGAIN_SECONDS: Final = 15.0
"""While a plan waits for room, confirmation or approval. A plan of thousands of partitions takes a second to make."""
_PASSING: Final = (Reason.BUCKET_UNREACHABLE, Reason.KEY_MANAGER_UNREACHABLE)
_WAITING_FOR_KAFKA: Final = "the restore is waiting for Kafka to become available"
_WAYS_OUT: Final = (
    "If the restore can't finish, remove spec.restoreFrom to keep the records that are restored so far. Or, to start"
    f" over, delete the restored topics and then the topic {RECORD_TOPIC}"
)


class _RestoreOutcome(NamedTuple):
    """The new ``status.restore`` and the reason for its state.

    Attributes:
        stalled: a person has to act.
        failure: the explanation of an error that ``restore`` doesn't report.
    """

    restore: RestoreStatus | None
    reason: Reason = Reason.RESTORING
    stalled: bool = False
    failure: str = ""


_RestoreError = ArchiveError | KafkaRefusedError | KafkaUnreachableError | UserError | WaitingError


class ClusterRestores:
    """Restores clusters that have ``spec.restoreFrom``."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._actions = RestoreOrStandby(context)
        self._remaining_keys = RemainingKeyWatch(context)
        self._whole: dict[Key, tuple[str, str | None]] = {}
        """UID and Kafka id of the clusters without ``restoreFrom`` whose Kafka has shown no unfinished restore."""

    def forget(self, key: Key) -> None:
        """Drop what is remembered of a cluster's restore."""
        self._whole.pop(key, None)
        self._actions.forget(key)
        measure_standby(self._context, key, None)

    async def leave_agreement(self, key: Key) -> None:
        """If a cluster that was deleted is a standby, remove it from its archive's list."""
        await self._actions.standbys.leave(key)

    def hasten(self, key: Key, outcome: Outcome) -> Outcome:
        """The outcome of a cluster's reconciliation, with an early next one while it waits for its restore."""
        cluster = self._context.index.resource(key)
        if cluster is None or not waits_for_restore(cluster):
            return outcome
        restore = cluster.status.restore
        has_waiting_plan = restore is not None and restore.commit is not None and restore.start_time is None
        seconds = _PLAN_AGAIN_SECONDS if has_waiting_plan else _AGAIN_SECONDS
        seconds = max(seconds, self._actions.standbys.count_partitions(key) * _SECONDS_PER_PARTITION)
        if _is_promoting(restore) and self._actions.standbys.is_in_a_hurry(key):
            seconds = _PROMOTING_SECONDS
        return Outcome(min(outcome.requeue_after or seconds, seconds))

    async def withdraw_unused_key(self, cluster: Cluster) -> None:
        """Delete the root key of workers that have failed. This is for reconciliations that don't reach Kafka."""
        if cluster.status.restore is not None and cluster.status.restore.phase is RestorePhase.RUNNING:
            await self._actions.restores.withdraw_unused_key(cluster)

    async def advance(
        self,
        cluster: Cluster,
        observed: MessagingClusterStatus,
        *,
        has_kafka: bool,
        assess_readiness: Callable[[], RestoreReadiness],
    ) -> RestoreResult:
        """Take the next steps of a cluster's restore or standby, up to a promotion. A failure is part of the result.

        Args:
            observed: the status of the nodes and of Kafka, as this reconciliation has found them.
            has_kafka: Kafka answers requests, which it may do although the cluster isn't ready.
            assess_readiness: is called only if the cluster has a restore or a standby.

        Raises:
            ChangedError: the cluster was changed in the meantime.
            NotLeaderError: this replica may no longer write.
        """
        try:
            outcome = await self._take_steps(cluster, observed, has_kafka=has_kafka, assess_readiness=assess_readiness)
        except ChangedError, NotLeaderError:
            raise
        except Exception as error:  # noqa: BLE001 - the rest of the cluster's status doesn't depend on this step
            outcome = self._report_failure(cluster, observed, error)
        standby = outcome.restore.standby if outcome.restore else None
        is_over = cluster.spec.restore_from is None and standby is not None and standby.state is StandbyState.PROMOTED
        measure_standby(self._context, cluster.key, None if is_over else standby)
        kafka_id = observed.cluster_id if has_kafka else None
        conditions = await self._remaining_keys.list_conditions(cluster, kafka_id, outcome.restore)
        return replace(_summarize(cluster, outcome), conditions=conditions)

    async def _take_steps(
        self,
        cluster: Cluster,
        observed: MessagingClusterStatus,
        *,
        has_kafka: bool,
        assess_readiness: Callable[[], RestoreReadiness],
    ) -> _RestoreOutcome:
        """Take the next step of the cluster's restore, as its status and spec require, and return the outcome."""
        previous = _find_previous_restore(cluster, observed)
        state = find_state_in_status(previous)
        action = next_restore_action(state, find_restore_wish(cluster.spec))
        if action is RestoreAction.KEEP_STATUS:
            self._actions.forget(cluster.key)
            return _RestoreOutcome(previous and await follow_previous_primary(self._context, cluster, previous))
        if action is RestoreAction.LOOK_FOR_UNFINISHED:
            self._actions.forget(cluster.key)
            unfinished = await self._look_for_unfinished(cluster, observed, previous, has_kafka=has_kafka)
            return _RestoreOutcome(unfinished, Reason.RESTORE_BLOCKED, stalled=True)
        self._whole.pop(cluster.key, None)
        if has_kafka and observed.cluster_id:
            outcome = await self._run_actions(
                cluster, observed, observed.cluster_id, state, readiness=assess_readiness()
            )
        else:
            outcome = await self._wait_for_kafka(cluster, observed)
        self._publish_new_phase(cluster, previous, outcome.restore)
        return outcome

    def _report_failure(self, cluster: Cluster, observed: MessagingClusterStatus, error: Exception) -> _RestoreOutcome:
        """The outcome after an error that isn't specific to restores, such as a Job that Kubernetes rejects."""
        reason, message = explain_error(error)
        restore = _find_unchanged_restore(cluster, observed)
        if restore is None or restore.message != message:  # a waiting restore is retried every few seconds
            log_failure(logger, f"{cluster.key}: restore", error)
        if restore is None or restore.phase in ENDED_PHASES:
            return _RestoreOutcome(restore, failure=message)
        restore = report_standby_interruption(report_interruption(restore, message), message, self._context.clock())
        return _RestoreOutcome(restore, reason)

    async def _wait_for_kafka(self, cluster: Cluster, observed: MessagingClusterStatus) -> _RestoreOutcome:
        await self.withdraw_unused_key(cluster)
        restore = _find_unchanged_restore(cluster, observed)
        if restore is None:
            return _RestoreOutcome(None)
        if restore.phase is RestorePhase.RUNNING and restore.standby is None:
            restore = report_interruption(restore, _WAITING_FOR_KAFKA)
        why = "the standby's Kafka cluster isn't available"
        return _RestoreOutcome(report_standby_interruption(restore, why, self._context.clock()))

    async def _run_actions(
        self,
        cluster: Cluster,
        observed: MessagingClusterStatus,
        kafka_id: str,
        state: RestoreState,
        *,
        readiness: RestoreReadiness,
    ) -> _RestoreOutcome:
        """Run all steps of the restore or standby that are possible from ``state``, and turn errors into an outcome.

        ``observed`` is the status that this reconciliation has built, which doesn't contain the restore yet.
        """
        was_open = _was_open(cluster, observed)
        # The status to report if a step fails.
        unchanged = _find_unchanged_restore(cluster, observed)
        previous = _find_previous_restore(cluster, observed)
        cluster = replace(cluster, status=observed.model_copy(update={"restore": previous}))
        try:
            admin = await self._context.clusters.admin_of(cluster.key)
            current = RestorePass(
                context=self._context,
                cluster=cluster,
                admin=admin,
                kafka_id=kafka_id,
                readiness=readiness,
                was_open=was_open,
            )
            restore, stalled = await self._actions.advance(current, state)
        except ChangedError:
            raise
        except (ArchiveError, KafkaRefusedError, KafkaUnreachableError, UserError, WaitingError) as error:
            return await self._handle_interruption(cluster, unchanged, error)
        return _RestoreOutcome(restore, Reason.RESTORE_BLOCKED if stalled else _choose_reason(restore), stalled)

    async def _handle_interruption(
        self, cluster: Cluster, restore: RestoreStatus | None, error: _RestoreError
    ) -> _RestoreOutcome:
        """Return the outcome of a failed step: the last known status, ``restore``, with the error's message added.

        The workers' copy of the root key is deleted if no worker is using it. ``record`` is the restore's record from
        Kafka, if one was cached, which shows that the restore has begun even if the status doesn't.
        """
        reason, message = _explain_error(error)
        stalled = isinstance(error, UserError | KafkaRefusedError | ArchiveError) and reason not in _PASSING
        record = self._actions.restores.forget_record(cluster.key)
        restore = self._actions.standbys.note_error(cluster.key, error) or restore
        was_running = restore is not None and restore.phase is RestorePhase.RUNNING
        # Workers that have yet to start keep the key, because the next reconciliation would only create it again.
        if (record is not None or was_running) and reason is not Reason.WORKERS_NOT_STARTED:
            await self._actions.restores.withdraw_unused_key(cluster)

        if record is not None:
            if not was_running:  # the status is behind the record in Kafka
                restore = record.status
            if stalled or reason in _PASSING:
                message = f"{message.rstrip('.')}. {_WAYS_OUT}"
        if restore is None:
            return _RestoreOutcome(None, failure=message)

        restore = report_interruption(restore, message)
        restore = report_standby_interruption(restore, message, self._context.clock())
        if not isinstance(error, KafkaUnreachableError | ReplacedPrimaryError):
            restore = add_open_now_offer(restore, cluster)
        if isinstance(error, ArchiveError) and (error.entries or error.blocking_object):
            restore = restore.model_copy(update={"missing": [*error.entries] or [error.blocking_object]})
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
        self, cluster: Cluster, status: MessagingClusterStatus, previous: RestoreStatus | None, *, has_kafka: bool
    ) -> RestoreStatus | None:
        """For a cluster without ``restoreFrom``, return the status of a restore that is unfinished in its Kafka."""
        is_known_whole = self._whole.get(cluster.key) == (cluster.uid, status.cluster_id)
        if has_kafka and status.cluster_id is not None and not is_known_whole:
            with suppress(KafkaError, UserError, WaitingError):  # the next reconciliation tries again
                return await self._find_forgotten_restore(cluster, status.cluster_id)
        # Keep an earlier result of `_find_forgotten_restore`, which has an archive id but no Kafka id.
        return previous if previous and previous.archive_id and not previous.kafka_id else None

    async def _find_forgotten_restore(self, cluster: Cluster, kafka_id: str | None) -> RestoreStatus | None:
        """The status for an unfinished restore that another object has begun, and may still be running.

        It has no ``kafka_id``, so the missing ``restoreFrom`` doesn't abandon that restore.
        """
        admin = await self._context.clusters.admin_of(cluster.key)
        fence = self._context.fence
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


def _summarize(cluster: Cluster, outcome: _RestoreOutcome) -> RestoreResult:
    """Turn a restore's outcome into its effect on the cluster's readiness.

    The result has a problem, which keeps the cluster from being ready, until the restore has ended or the standby is
    following its archive. Otherwise it has only notes for the Ready condition.
    """
    restore = outcome.restore
    reason = outcome.reason
    failures = [f"Sluice can't check the state of a restore: {outcome.failure}"] if outcome.failure else []
    if restore is None:
        return RestoreResult(None, notes=failures)
    if restore.phase in ENDED_PHASES or reason is Reason.FOLLOWING:
        spec = cluster.spec.restore_from
        # Removing spec.restoreFrom acknowledges the result, unless that has just ended the restore.
        is_acknowledged = (
            spec is None and cluster.status.restore is not None and cluster.status.restore.phase in ENDED_PHASES
        )
        notes = [] if is_acknowledged else list_notes_when_ready(spec, restore)
        return RestoreResult(restore, is_following=reason is Reason.FOLLOWING, notes=[*notes, *failures])
    if reason is Reason.RESTORING and restore.phase is RestorePhase.AWAITING_APPROVAL:
        reason = Reason.AWAITING_APPROVAL
    return RestoreResult(restore, Problem(reason, restore.message, waiting=not outcome.stalled))


def _was_open(cluster: Cluster, observed: MessagingClusterStatus) -> bool:
    """Whether the cluster has had a status without a restore, so that its Topics and Users may be using this Kafka."""
    return cluster.status.restore is None and cluster.status.cluster_id == observed.cluster_id


def _find_unchanged_restore(cluster: Cluster, observed: MessagingClusterStatus) -> RestoreStatus | None:
    """The status of a restore whose steps couldn't run.

    Any status of a restore makes the cluster's other objects wait. Objects that are in use aren't stopped before Sluice
    has looked into Kafka, and those of a new cluster must not start.
    """
    previous = _find_previous_restore(cluster, observed)
    if previous is None and cluster.spec.restore_from is not None and not _was_open(cluster, observed):
        return RestoreStatus(phase=RestorePhase.PENDING, message=_WAITING_FOR_KAFKA)
    return previous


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


def _explain_error(error: _RestoreError) -> tuple[Reason, str]:
    if isinstance(error, ArchiveError | KafkaUnreachableError):
        return explain_error(error)
    return error.reason, error.message
