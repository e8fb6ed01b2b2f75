"""Handles what a Job doesn't handle for workers' pods: lost Kubernetes nodes, sidecars, and pods that don't start.

A machine that dies and a Kafka that is unreachable use up no retries, and workers start again as soon as they can.
"""

import logging
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.worker_set import WorkerSet
from sluice.kube.client import Kube
from sluice.kube.errors import ConflictError, ForbiddenError, InvalidError, NotFoundError
from sluice.kube.object_events import list_events
from sluice.manifests.workers import WORKER_CONTAINER
from sluice.plan.pod_start_problems import TIME_TO_START, explain_wait, find_refusal, is_late
from sluice.plan.text import format_count
from sluice.plan.workers.failures import FailureWatch, list_failures
from sluice.plan.workers.pods import (
    WorkerExit,
    all_gave_up,
    count_missing,
    describe_eviction,
    describe_missing_workers,
    is_backing_off,
    is_lost,
    lost_pod_status,
    outlives_failed_worker,
    steady_workers,
    worker_exits,
)

logger = logging.getLogger(__name__)

_CHECK_EVERY: Final = timedelta(seconds=10)


async def list_worker_pods(kube: Kube, namespace: str, job_name: str) -> Sequence[Mapping[str, Any]]:
    """The pods of the Kubernetes Job of this name."""
    return await kube.list("v1", "Pod", namespace, {"batch.kubernetes.io/job-name": job_name})


@dataclass(frozen=True)
class _Delay:
    """A message about workers that don't run. ``has_cause``: Kubernetes names the current obstacle."""

    message: str
    has_cause: bool = True


@dataclass(frozen=True)
class PodObservation:
    """The workers' pods at the last check.

    ``exits`` are the newest first. ``steady`` are the workers that have run long enough to keep their positions from
    expiring by themselves; None before the first check.
    """

    at: datetime | None = None
    exits: Sequence[WorkerExit] = ()
    steady: frozenset[int] | None = None


class WorkerPods:
    """Ends pods that have no worker any more, and knows why workers fail, or haven't started for a minute."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._observations: dict[Key, PodObservation] = {}
        self._missing_since: dict[Key, tuple[str, datetime]] = {}
        """With the UID of the Kubernetes Job."""
        self._delays: dict[Key, _Delay] = {}
        self._failures: dict[Key, FailureWatch] = {}

    def forget(self, key: Key) -> None:
        """Drop what is remembered about the pods of an owner that is deleted, or that starts its workers again."""
        self._observations.pop(key, None)
        self.forget_delay(key)

    def forget_delay(self, key: Key) -> None:
        """Stop reporting an owner's workers as late or failing, because they are new or suspended."""
        self._missing_since.pop(key, None)
        self._delays.pop(key, None)
        self._failures.pop(key, None)

    def last_observation(self, key: Key) -> PodObservation:
        """The pods of this owner's workers, as `check` saw them last."""
        return self._observations.get(key, PodObservation())

    async def check(self, workers: WorkerSet, found: Mapping[str, Any]) -> bool:
        """Check the pods of the Kubernetes Job ``found``, at most every `_CHECK_EVERY`.

        This removes pods on lost Kubernetes nodes, stops sidecars that outlive a failed worker, and notes why workers
        fail or haven't started. If all workers have given up, it deletes the Job and returns False.
        """
        key = workers.owner.key
        now = self._context.clock()
        before = self.last_observation(key)
        if before.at is not None and abs(now - before.at) < _CHECK_EVERY:
            return True
        self._observations[key] = replace(before, at=now)
        kube = self._context.kube
        meta = found["metadata"]
        pods = await list_worker_pods(kube, key.namespace, meta["name"])
        self._observations[key] = PodObservation(now, worker_exits(pods), steady_workers(pods, now))
        for pod in pods:
            if is_lost(pod, now):
                await self._force_delete(workers, pod, now)
            elif outlives_failed_worker(pod):
                await self._end_sidecars(pod)
        if found["spec"].get("suspend"):
            self.forget_delay(key)
            return True
        is_reported = any(c.reason == Reason.WORKERS_FAILING for c in workers.owner.status.conditions)
        self._failures.setdefault(key, FailureWatch(is_reported)).failures = list_failures(found, pods, now)
        if delay := await self._explain_missing(workers, found, pods) or await self._explain_late(pods):
            self._delays[key] = delay
        else:
            self._delays.pop(key, None)
        if not all_gave_up(pods, now):
            return True
        await kube.delete("batch/v1", "Job", key.namespace, meta["name"], uid=meta["uid"])
        return False

    def explain_failure(self, key: Key, read_progress: Callable[[int], object]) -> str | None:
        """Sentences on a worker that has failed, until ``read_progress`` returns another value for its index."""
        watch = self._failures.get(key)
        return watch.explain(read_progress) if watch else None

    def explain_delay(self, key: Key, moved: datetime, *, has_other_cause: bool) -> str | None:
        """A sentence on workers that don't run, or None. ``moved`` is the time of the last observed progress.

        Kubernetes also pauses before it replaces an evicted pod. So a pod that is missing without a refusal is
        reported only if nothing moves, and nothing else explains that.
        """
        delay = self._delays.get(key)
        if delay is None:
            return None
        stands_still = self._context.clock() - moved >= TIME_TO_START and not has_other_cause
        return delay.message if delay.has_cause or stands_still else None

    async def _explain_missing(
        self, workers: WorkerSet, found: Mapping[str, Any], pods: Sequence[Mapping[str, Any]]
    ) -> _Delay | None:
        """The reason why the Job ``found`` has too few pods, after that has lasted `TIME_TO_START`. Otherwise None."""
        key = workers.owner.key
        now = self._context.clock()
        uid = found["metadata"]["uid"]
        missing = count_missing(found, pods)
        if not missing:
            self._missing_since.pop(key, None)
            return None
        # `_missing_since` has the Job's UID and the time since which pods are missing. A new Job starts a new wait.
        if self._missing_since.get(key, ("",))[0] != uid:
            # An operator that takes over doesn't wait another minute.
            is_known = any(c.reason == Reason.WORKERS_NOT_STARTED for c in workers.owner.status.conditions)
            self._missing_since[key] = uid, now - TIME_TO_START if is_known else now
        if now - self._missing_since[key][1] < TIME_TO_START:
            return None
        refusal = find_refusal(await list_events(self._context.kube, found))
        eviction = describe_eviction(pods)
        if refusal is None and eviction is None and is_backing_off(pods, now):
            return None
        return _Delay(describe_missing_workers(found, missing, refusal, eviction), has_cause=refusal is not None)

    async def _explain_late(self, pods: Sequence[Mapping[str, Any]]) -> _Delay | None:
        late = [pod for pod in pods if is_late(pod, WORKER_CONTAINER, self._context.clock())]
        if not late:
            return None
        why = explain_wait(late[0], WORKER_CONTAINER, await list_events(self._context.kube, late[0]))
        others = f" ({format_count(len(late), 'worker')} haven't started)" if len(late) > 1 else ""
        return _Delay(f"worker pod {late[0]['metadata']['name']} {why}{others}")

    async def _end_sidecars(self, pod: Mapping[str, Any]) -> None:
        """Have the kubelet end a pod by a deadline that has passed. The Job then acts on the worker's exit code.

        Unlike a deleted pod, it keeps the worker's log and termination message.
        """
        kube = self._context.kube
        meta = pod["metadata"]
        patch = {"metadata": {"uid": meta["uid"]}, "spec": {"activeDeadlineSeconds": 1}}
        with suppress(NotFoundError, ConflictError):
            try:
                await kube.patch("v1", "Pod", meta["namespace"], meta["name"], patch)
            except (ForbiddenError, InvalidError) as error:
                logger.warning(
                    "deleting pod %s, because it can't be stopped by setting activeDeadlineSeconds: %s",
                    meta["name"],
                    error,
                )
                await kube.delete("v1", "Pod", meta["namespace"], meta["name"], uid=meta["uid"])

    async def _force_delete(self, workers: WorkerSet, pod: Mapping[str, Any], now: datetime) -> None:
        """Delete a pod on a lost Kubernetes node without waiting for the kubelet, so that the Job replaces it."""
        kube = self._context.kube
        meta = pod["metadata"]
        key = workers.owner.key
        machine = pod["spec"].get("nodeName")
        try:
            patch = {"metadata": {"uid": meta["uid"]}, "status": lost_pod_status(pod, now)}
            await kube.patch("v1", "Pod", key.namespace, meta["name"], patch, subresource="status")
            await kube.delete("v1", "Pod", key.namespace, meta["name"], uid=meta["uid"], grace=0)
        except NotFoundError, ConflictError:
            return
        except ForbiddenError as error:
            logger.warning("%s: can't replace worker %s on lost node %s: %s", key, meta["name"], machine, error)
            return
        message = (
            f"Kubernetes node {machine} hasn't confirmed that worker {meta['name']} has stopped, so a new worker "
            "replaces it"
        )
        workers.publish_event(self._context, "Warning", message, Reason.MACHINE_LOST)
