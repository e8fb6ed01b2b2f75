"""The reconcile loop: takes due keys from the work queue, runs reconcilers, reports errors and schedules retries."""

import asyncio
import itertools
import logging
import random
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from typing import Any, Final

from sluice.api.base import ConditionType
from sluice.api.body import spec_of, status_of
from sluice.api.objects import InvalidSpecError, Key, Resource, clusters_of, find_condition, parse
from sluice.api.reasons import Reason
from sluice.archive.errors import ArchiveError
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.engine.runtime import conditions as status
from sluice.engine.runtime.archives import explain_archive_error
from sluice.engine.runtime.bulk import call_each, call_in_chunks
from sluice.engine.runtime.errors import NotLeaderError, UserError, WaitingError
from sluice.engine.runtime.finalizers import remove_finalizer
from sluice.engine.runtime.node_measurements import export_measured_disks, refresh_node_readiness
from sluice.engine.runtime.queue import DueKeys, Lane, WorkQueue
from sluice.engine.runtime.reconciler import Context, MeasuringReconciler, Outcome, Reconciler
from sluice.kafka.errors import BrokerStartingError, KafkaRefusedError, KafkaUnreachableError
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.observability.logs import reconcile_id
from sluice.plan.group.deleted_group import list_sweep_keys
from sluice.plan.hold.deletion_guard import POLICY

_LOG = logging.getLogger(__name__)

FAILURES_UNTIL_REPORT: Final = 3
"""Consecutive failures after which a transient error is reported in the condition of a Ready object."""
_REFUSED_RETRY: Final = (30.0, 300.0)
"""Fewest and most seconds until something that Kafka refused is tried again."""
_DEADLINE: Final = 900.0
"""Seconds after which a reconciliation counts as stuck and is ended (the next one continues)."""
_NOT_LOGGED: Final = (UserError, WaitingError, KafkaRefusedError, NotLeaderError)
"""Errors that aren't logged here: the object's condition reports them, or they are no failure."""
_HANDLING_PAUSES: Final = frozenset({"MessagingCluster", "ReplayJob", "User", "ConsumerGroup", "Archive"})
"""Kinds whose reconcilers see paused objects, too: workers of replays run on unless they are stopped, a cluster's
finalizer follows its ``deletionPolicy``, a User in a namespace that is no longer allowed loses its permissions, steps
of a ConsumerGroup clean up, and an Archive's restore point is still measured."""
_HANDLING_INVALID_SPECS: Final = frozenset({"ReplayJob", "User"})
"""Kinds whose reconcilers also get objects with invalid specs: workers may have to stop, or ACLs to be removed."""
_WAITS_AFTER: Final = 0.2
"""Seconds after which a reconciliation no longer counts against the concurrency limit, so that a cluster that doesn't
answer delays no other."""
_STOP_GRACE: Final = 20.0
"""Seconds that running reconciliations have to finish when the operator stops."""
REWORDINGS_AT_ONCE: Final = 100
_REWORDINGS_PER_SECOND: Final = 1.0
_NUMEROUS_KINDS: Final = frozenset({"Topic", "User", "ConsumerGroup"})
"""Kinds that `RewordingLimit` applies to. The condition of a MessagingCluster always has the present cause."""
_RETRIED: Final = frozenset({Reason.KAFKA_UNREACHABLE, Reason.INTERNAL_ERROR})


class ReconcileLoop:
    """Runs reconcilers for due keys, while this replica leads.

    Keys that are added while this replica doesn't lead are ignored: a new leader reconciles every object anyway.
    """

    def __init__(self, *, concurrency: int, queue_limit: int, chance: random.Random | None = None) -> None:
        self._schedule = WorkQueue(chance)
        self._chance = chance or random.Random()  # noqa: S311 - jitter, not secrets
        self._concurrency = concurrency
        self._limit = queue_limit
        self._reconcilers: dict[str, Reconciler] = {}
        self._context: Context | None = None
        self._leads = False
        self._stopping = False
        self._running: dict[asyncio.Task[None], float] = {}
        """Running tasks with their start times, the latest last."""
        self._wake = asyncio.Event()
        self._drained = asyncio.Event()
        self._ids = itertools.count(1)
        self._rewordings = RewordingLimit()
        self._measured_depths: Mapping[str, int] | None = None

    def set_reconcilers(self, context: Context, reconcilers: Iterable[Reconciler]) -> None:
        """Set the context and the reconcilers. They are created after the loop, because the context needs `enqueue`."""
        self._context = context
        self._reconcilers = {reconciler.kind: reconciler for reconciler in reconcilers}

    @property
    def context(self) -> Context:
        """The reconcilers' shared dependencies, available once `set_reconcilers` was called."""
        if self._context is None:
            raise RuntimeError("ReconcileLoop.set_reconcilers must be called before anything runs")
        return self._context

    @property
    def idle(self) -> bool:
        """Whether nothing runs and nothing is due."""
        return not self._running and self._schedule.depth() == 0

    def enqueue(self, key: Key, delay: float = 0.0) -> None:
        """Schedule a reconciliation of the object, now or in ``delay`` seconds."""
        self._enqueue_at(key, asyncio.get_running_loop().time() + delay)

    def enqueue_all(self, spread: float = 0.0) -> None:
        """Schedule a reconciliation of every cached object within ``spread`` seconds; a lane's keys stay together."""
        if self._leads:
            keys = [key for kind in self._reconcilers for key in self.context.index.keys(kind)]
            self.enqueue(POLICY)  # volumes are protected even if no object of Sluice's is left
            keys += list_sweep_keys(self.context.index.list("MessagingCluster"))
            begun = asyncio.get_running_loop().time()
            due_at: Mapping[Lane, float] = defaultdict(lambda: begun + self._chance.uniform(0.0, spread))
            call_in_chunks(keys, lambda key: self._enqueue_at(key, due_at[self._lane(key)]))

    def _enqueue_at(self, key: Key, due: float) -> None:
        if self._leads and key.kind in self._reconcilers:
            self._schedule.add(key, self._lane(key), due, asyncio.get_running_loop().time())
            self._wake.set()

    async def wait_for_room(self) -> None:
        """Wait while the work queue is above its limit, so that a full queue slows the caller."""
        while self._leads and not self._stopping and self._schedule.depth() > self._limit:
            self._drained.clear()
            await self._drained.wait()

    def set_leading(self, leads: bool) -> None:
        """Record the result of leader election: a new leader enqueues every object, an old one empties its queue."""
        self._leads = leads
        if leads:
            self.enqueue_all()
        else:
            self._schedule.clear()
        self._drained.set()
        self._wake.set()

    async def run(self) -> None:
        """Start reconciliations for due keys, up to the concurrency limit, until cancelled.

        A reconciliation occupies a slot only for its first `_WAITS_AFTER` seconds. `_full_until` returns None if a slot
        is free now, and otherwise the time at which one becomes free.
        """
        loop = asyncio.get_running_loop()
        while True:
            self._wake.clear()
            while self._leads and not self._stopping and self._full_until(loop.time()) is None:
                batch = self._schedule.take(loop.time())
                if batch is None:
                    break
                task = loop.create_task(self._work(batch), name=f"reconcile {batch.lane.kind} {batch.lane.name}")
                self._running[task] = loop.time()
                task.add_done_callback(self._note_task_end)
            self._measure_queue()

            # Sleep until a slot becomes free or the next key is due, unless something wakes the loop earlier.
            due = self._full_until(loop.time()) or self._schedule.next_due(loop.time())
            timeout = None
            if due is not None and self._leads and not self._stopping:
                timeout = max(0.0, due - loop.time())
            try:
                async with asyncio.timeout(timeout):
                    await self._wake.wait()
            except TimeoutError:
                continue

    def _full_until(self, now: float) -> float | None:
        """The time at which a slot becomes free even if no task ends; None: a slot is free now."""
        busy = [since for since in self._running.values() if now - since < _WAITS_AFTER]
        return busy[-self._concurrency] + _WAITS_AFTER if len(busy) >= self._concurrency else None

    async def stop(self) -> None:
        """Start no more reconciliations, and cancel the running ones after a grace period."""
        self._stopping = True
        self._drained.set()
        self._wake.set()
        if self._running:
            _, late = await asyncio.wait(self._running, timeout=_STOP_GRACE)
            for task in late:
                task.cancel()
            if late:
                await asyncio.wait(late, timeout=5)

    def _lane(self, key: Key) -> Lane:
        """The key's present lane. It may have changed since the key was dequeued, for example by a deletion."""
        return Lane(key.kind, self._reconcilers[key.kind].lane(key))

    def _note_task_end(self, task: asyncio.Task[None]) -> None:
        self._running.pop(task, None)
        self._wake.set()
        if not task.cancelled() and (error := task.exception()) is not None:
            _LOG.error("%s: the engine itself failed: %s", task.get_name(), error, exc_info=error)

    def _measure_queue(self) -> None:
        depths = self._schedule.depth_by_kind()
        if depths != self._measured_depths:
            self._measured_depths = depths
            for kind in self._reconcilers:
                self.context.metrics.queue_depth.labels(kind).set(depths.get(kind, 0))
        if self._schedule.depth() <= self._limit:
            self._drained.set()

    async def _work(self, batch: DueKeys) -> None:
        """Reconcile the due keys of one lane and schedule their next runs. The lane is released even after an error."""
        reconcile_id.set(f"{batch.lane.kind.lower()}-{next(self._ids)}")
        loop = asyncio.get_running_loop()
        started = loop.time()
        results: dict[Key, Outcome | Exception] = {}
        try:
            with self.context.traces.trace_reconciliation(batch.keys, results):
                keys = [
                    key async for key in iterate_cooperatively(batch.keys) if await self._needs_reconciler(key, results)
                ]
                if keys:
                    results.update(await self._reconcile(batch.lane.kind, keys))
                self._log_errors(results)
                await self._settle_all(results)
        finally:
            self._schedule.done(batch.lane)
            self.context.metrics.reconcile_seconds.labels(batch.lane.kind).observe(loop.time() - started)

    async def _settle_all(self, results: Mapping[Key, Outcome | Exception]) -> None:
        """Report and reschedule each key. A key whose status can't be written is retried, and affects no other."""
        # One jitter for all, so that these keys are due together again, in one batch.
        stretch = self._chance.uniform(0.8, 1.2)
        unwritten: dict[Key, Outcome | Exception] = {}

        async def settle(key: Key) -> None:
            try:
                outcome = await self._settle(key, results[key], stretch)
            except Exception as error:  # noqa: BLE001 - the key is retried after any error
                unwritten[key] = error
                outcome = "error"
                self._schedule.schedule_retry(key, self._lane(key), asyncio.get_running_loop().time())
            self.context.metrics.reconciles.labels(key.kind, outcome).inc()
            self._measure_conditions(key)
            if key.kind == "MessagingCluster":
                export_measured_disks(self.context, key)

        async for key, result in iterate_cooperatively(results.items()):
            if isinstance(result, Outcome):
                await settle(key)
        # Conditions of thousands whose cluster is away are written side by side.
        await call_each([key for key, result in results.items() if not isinstance(result, Outcome)], settle)
        self._log_errors(unwritten)

    async def _reconcile(self, kind: str, keys: Sequence[Key]) -> Mapping[Key, Outcome | Exception]:
        try:
            async with asyncio.timeout(_DEADLINE):
                results = await self._reconcilers[kind].reconcile(keys)
        except Exception as error:  # noqa: BLE001 - every error is classified by _settle
            return dict.fromkeys(keys, error)
        return {key: results.get(key, Outcome()) for key in keys}

    async def _needs_reconciler(self, key: Key, results: dict[Key, Outcome | Exception]) -> bool:
        """Whether to pass the key to its reconciler. Results of paused and invalid objects go into ``results``."""
        body = self.context.index.get(key)
        if body is None:
            return True
        try:
            resource = self.context.index.resource(key)
            if resource is None or not resource.paused or resource.deleting or key.kind in _HANDLING_PAUSES:
                return True
            await status.write_paused(self.context, resource)
        except InvalidSpecError as error:
            if key.kind in _HANDLING_INVALID_SPECS:
                return True
            results[key] = UserError(Reason.INVALID_SPEC, f"the spec can't be read: {error}")
        except Exception as error:  # noqa: BLE001 - classified by _settle
            results[key] = error
        else:
            results[key] = Outcome()
        return False

    async def _settle(self, key: Key, result: Outcome | Exception, stretch: float) -> str:
        """Report one key's result in its condition and metrics, schedule its next run, and return the metric's label.

        The status is written first, so nothing is scheduled if that fails. ``stretch`` is a random factor for the
        delays. Errors without a delay of their own are retried with a backoff.
        """
        is_measured = isinstance(result, Outcome) or getattr(result, "keeps_measurements", False)
        if not is_measured:
            self.context.metrics.forget_measurements(key)
        match result:
            case Outcome(requeue_after=after, in_step=in_step):
                self._measure_last_success(key)
                self._schedule_next(key, after, in_step=in_step)
                return "success"
            case WaitingError(retry_after=after):
                await self._report_error(key, result.reason, result.message, stalled=False, is_measured=is_measured)
                self._schedule_next(key, after * stretch)
                return "waiting"
            case UserError() | KafkaRefusedError():
                await self._report_error(key, result.reason, result.message, stalled=True, is_measured=is_measured)
                if isinstance(result, UserError):
                    self._schedule_next(key, result.retry_after, in_step=result.in_step)
                else:
                    refusal_delay = refusal_retry_delay(self._read_leniently(key), self.context.clock())
                    self._schedule_next(key, refusal_delay * stretch)
                return "user_error"
            case NotLeaderError():
                outcome = "not_leader"
            case _:
                outcome = "error"
                if self._is_worth_reporting(key) and not _is_namespace_terminating(result):
                    await self._report_error(key, *explain_error(result), stalled=False, is_measured=False)
        self._schedule.schedule_retry(key, self._lane(key), asyncio.get_running_loop().time())
        return outcome

    def _is_worth_reporting(self, key: Key) -> bool:
        """Whether to report a transient error: at once if the object isn't Ready, else after several failures."""
        resource = self._read_leniently(key)
        ready = resource is not None and status.is_ready(resource)
        return not ready or self._schedule.failures(key) + 1 >= FAILURES_UNTIL_REPORT

    def _schedule_next(self, key: Key, after: float | None, *, in_step: bool = False) -> None:
        """Reset the key's backoff, and reconcile it again in ``after`` seconds; None: only on the next event."""
        self._schedule.reset_backoff(key)
        if after is not None:
            now = asyncio.get_running_loop().time()
            self._schedule.add(key, self._lane(key), (now // after + 1) * after if in_step else now + after, now)

    def _measure_last_success(self, key: Key) -> None:
        """Set the metric of the object's last successful reconciliation, or drop its metrics if it is gone."""
        metrics = self.context.metrics
        if self.context.index.get(key) is None:
            metrics.forget(key)
        else:
            labels = (key.kind, key.namespace, key.name)
            metrics.replace(key, metrics.last_success, {labels: self.context.clock().timestamp()})

    def _measure_conditions(self, key: Key) -> None:
        """Set the metrics of the object's ``Ready`` condition and of its failing conditions."""
        body = self.context.index.get(key) or {}
        conditions = status_of(body).get("conditions") or ()
        metrics = self.context.metrics
        # This comes first, so that no scrape sees a refused dry run without the label that keeps its alert silent.
        metrics.replace(key, metrics.object_info, {list_info_labels(key, body): 1} if body else {})
        for condition in conditions:
            if condition["type"] == "Ready":
                labels = (key.kind, key.namespace, key.name, condition["reason"])
                metrics.replace(key, metrics.object_ready, {labels: float(condition["status"] == "True")})
        series: dict[tuple[str, ...], float] = {
            (key.kind, key.namespace, key.name, condition["type"], condition["status"], condition["reason"]): 1
            for condition in filter(status.is_failing, conditions)
            if condition["reason"] != Reason.STANDBY
        }
        metrics.replace(key, metrics.condition_failing, series)

    async def _report_error(self, key: Key, reason: Reason, message: str, *, stalled: bool, is_measured: bool) -> None:
        """Write ``Ready=False`` with the error, and publish an Event if the object is newly stalled.

        ``stalled`` means that a user has to act. Unless ``is_measured`` is set, the same write withdraws the status's
        measurements, because this reconciliation hasn't renewed them.
        """
        resource = self._read_leniently(key)
        if resource is None:
            return
        if reason is Reason.INVALID_SPEC and resource.deleting:
            # Not even its cluster can be read, so that nothing can be undone, and the object must not hang for ever.
            _LOG.warning("%s is deleted, and its resources in Kafka are left behind: %s", key, message)
            await remove_finalizer(self.context, resource)
            return
        # Writes that change only the wording of a failure are rate-limited, because thousands of objects may have it.
        if only_rewords(resource, reason, message) and not self._rewordings.take(asyncio.get_running_loop().time()):
            return  # a later attempt reports it
        if key.kind == "MessagingCluster":
            resource = await refresh_node_readiness(self.context, resource)

        build = status.stalled_conditions if stalled else status.reconciling_conditions
        before = {(condition.type, condition.status, condition.reason) for condition in resource.status.conditions}
        reconciler = self._reconcilers[key.kind]
        own = []
        if not is_measured:
            if isinstance(reconciler, MeasuringReconciler):
                own = reconciler.list_unknown_conditions(resource, reason, message)
            resource = status.withdraw_measurements(resource, self.context.clock(), reason)
        conditions = build(resource, self.context.clock(), reason, message, own=own)
        await status.write_conditions(self.context, resource, conditions)

        after = {(condition.type, condition.status, condition.reason) for condition in conditions}
        has_new_condition = not after <= before
        if stalled and has_new_condition:
            self.context.events.publish(resource, "Warning", reason, message)

    def _read_leniently(self, key: Key) -> Resource[Any, Any] | None:
        """The cached object, parsed; with ``spec`` None if the stored spec is invalid."""
        body = self.context.index.get(key)
        if body is None:
            return None
        try:
            return parse(body)
        except InvalidSpecError:
            return status.parse_without_spec(body)

    def _log_errors(self, results: Mapping[Key, Outcome | Exception]) -> None:
        """Log transient and unexpected errors, with one line for an error that many objects share."""
        shared: dict[tuple[type[Exception], str], list[tuple[Key, Exception]]] = {}
        for key, result in results.items():
            if isinstance(result, Exception) and not isinstance(result, _NOT_LOGGED):
                # An error of the API server begins with the request, which names the object.
                cause = str(result).split(": ", 1)[-1] if isinstance(result, KubeError) else str(result)
                shared.setdefault((type(result), cause), []).append((key, result))
        for same_errors in shared.values():
            first, error = same_errors[0]
            extra = {"kind": first.kind, "namespace": first.namespace, "object": first.name, "count": len(same_errors)}
            log_failure(_LOG, str(first), error, extra)


def log_failure(logger: logging.Logger, subject: str, error: Exception, extra: Mapping[str, Any] | None = None) -> None:
    """Log a warning for a server that fails or is slow, and an error with its traceback for what nobody foresaw."""
    if isinstance(error, KafkaUnreachableError) and error.is_logged:
        logger.debug("%s: %s", subject, error, extra=extra)
    elif isinstance(error, BrokerStartingError):
        logger.info("%s: %s (%s)", subject, error, error.__cause__, extra=extra)
    elif isinstance(error, (KafkaUnreachableError, KubeError, TimeoutError, ArchiveError)):
        logger.warning("%s: %s", subject, str(error) or type(error).__name__, extra=extra)
    else:
        logger.error("%s: %s: %s", subject, type(error).__name__, error, extra=extra, exc_info=error)


def list_info_labels(key: Key, body: Mapping[str, Any]) -> tuple[str, ...]:
    """The label values of an object's series of ``sluice_object_info``."""
    cluster = next(clusters_of(body), key)  # a MessagingCluster refers to none, and belongs to itself
    cluster_namespace = "" if cluster.namespace == key.namespace else cluster.namespace
    group = status_of(body).get("groupId", "") if key.kind == "ConsumerGroup" else ""
    dry_run = "true" if spec_of(body).get("dryRun") else ""
    return key.kind, key.namespace, key.name, cluster.name, cluster_namespace, group, dry_run


def _is_namespace_terminating(error: Exception) -> bool:
    return isinstance(error, ForbiddenError) and error.namespace_terminating


def refusal_retry_delay(resource: Resource[Any, Any] | None, now: datetime) -> float:
    """Seconds until a request that Kafka refused is retried: as long as the object has been unready, within limits.

    Usually an ACL is missing, and a user who has just read the error adds it at once.
    """
    fewest, most = _REFUSED_RETRY
    ready = find_condition(resource, ConditionType.READY) if resource else None
    if ready is None:
        return fewest
    passed = (now - datetime.fromisoformat(ready.last_transition_time)).total_seconds()
    return min(most, max(fewest, passed))


def explain_error(error: Exception) -> tuple[Reason, str]:
    """The condition's reason and message for a transient or unexpected error."""
    if isinstance(error, BrokerStartingError):
        return Reason.CLUSTER_NOT_READY, error.message
    if isinstance(error, KafkaUnreachableError):
        return Reason.KAFKA_UNREACHABLE, error.message
    if isinstance(error, ArchiveError):
        return explain_archive_error(error)
    if isinstance(error, KubeError):
        remedy = ". Change the policy, quota or permission that the error mentions" if error.is_refusal else ""
        what = "refused a request" if error.is_refusal else "refused a request or didn't answer"
        return Reason.INTERNAL_ERROR, f"the Kubernetes API server {what} ({str(error)[:900]}); Sluice retries{remedy}"
    if isinstance(error, TimeoutError):
        return Reason.INTERNAL_ERROR, "Kafka or the Kubernetes API server took too long to answer; Sluice retries"
    # The text of an error that nobody foresaw may hold anything; the log is for those who may read it.
    return Reason.INTERNAL_ERROR, f"{type(error).__name__}; Sluice retries, and the operator's log has details"


def only_rewords(resource: Resource[Any, Any], reason: Reason, message: str) -> bool:
    """Whether a Topic, User or ConsumerGroup already reports this failure for its spec, with another message."""
    if resource.key.kind not in _NUMEROUS_KINDS or reason not in _RETRIED:
        return False
    return any(
        (condition.type, condition.status, condition.reason, condition.observed_generation)
        == (ConditionType.READY.value, "False", reason.value, resource.generation)
        and condition.message != message
        for condition in resource.status.conditions
    )


class RewordingLimit:
    """A limit on status writes that only change the words for a failure that the condition already reports.

    While a Kafka is away, the text of the error changes with addresses and causes. Without this token bucket, which
    all objects share, each change would be a write for each of thousands of objects.
    """

    def __init__(self) -> None:
        self._left: float = REWORDINGS_AT_ONCE
        self._counted_at = 0.0

    def take(self, now: float) -> bool:
        """Whether one more condition may be reworded now."""
        self._left = min(REWORDINGS_AT_ONCE, self._left + (now - self._counted_at) * _REWORDINGS_PER_SECOND)
        self._counted_at = now
        if self._left < 1:
            return False
        self._left -= 1
        return True
