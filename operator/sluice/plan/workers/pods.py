"""The state of workers, from their Kubernetes Job and its pods: workers that are lost, have ended or don't start.

A worker is its container. Its pod may have sidecars, which outlive it and have exit codes of their own.
"""

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final, NamedTuple

from sluice.api.body import spec_of, status_of
from sluice.api.reasons import Reason
from sluice.manifests.workers import FAULTLESS_EXIT_CODES, OUTAGE_EXIT_CODES, WORKER_CONTAINER
from sluice.plan.pod_start_problems import container_status, has_ended
from sluice.plan.text import format_count
from sluice.plan.times import format_time

Pod = Mapping[str, Any]

_CONFIRMATION: Final = timedelta(seconds=30)
"""Time for a kubelet to report that a pod has ended, after its grace period."""
_PATIENCE: Final = timedelta(seconds=20)
"""Time for Kubernetes, whose back-off grows, to restart a worker before all workers are restarted."""
_STEADY: Final = timedelta(minutes=15)
"""Uptime after which a worker commits its positions every ten minutes, even if they haven't moved."""
_LONGEST_BACK_OFF: Final = timedelta(minutes=11)
"""Time after a pod's failure within which Kubernetes creates the next one."""
_INDEX: Final = "batch.kubernetes.io/job-completion-index"
HARMLESS_EXIT_CODES: Final = frozenset({0, *FAULTLESS_EXIT_CODES, *OUTAGE_EXIT_CODES})
"""The exit codes that a Kubernetes Job doesn't count as failures."""
OUT_OF_MEMORY: Final = "ran out of memory (OOMKilled): increase spec.template.resources.limits.memory"
_REASONS: Final = {
    "POSITION_LOST": Reason.POSITION_LOST,
    "RANGE_LOST": Reason.RANGE_LOST,
    "INVALID": Reason.INVALID_RECORD,
}


@dataclass(frozen=True)
class WorkerExit:
    """A worker's termination message, with the time and the exit code."""

    at: datetime | None
    exit_code: int
    code: str = ""
    error: str = ""


class WorkerProblem(NamedTuple):
    """The reason and the message of a condition about workers that don't start, or that keep failing."""

    reason: Reason
    message: str


def worker_state_in(pod: Pod, state: str) -> Mapping[str, Any] | None:
    """Details of the worker's container if it is in this state, ``running`` or ``terminated``; otherwise None."""
    details: Mapping[str, Any] | None = (container_status(pod, WORKER_CONTAINER).get("state") or {}).get(state)
    return details


def worker_exits(pods: Iterable[Pod]) -> list[WorkerExit]:
    """Termination messages of workers, the newest first."""
    messages = []
    for pod in pods:
        if (ended := worker_state_in(pod, "terminated")) is None:
            continue
        at = datetime.fromisoformat(ended["finishedAt"]) if ended.get("finishedAt") else None
        try:
            payload = json.loads(ended.get("message") or "")
            messages.append(
                WorkerExit(at, ended.get("exitCode", 0), str(payload["code"]), str(payload.get("error", "")))
            )
        except ValueError, KeyError, TypeError:
            messages.append(WorkerExit(at, ended.get("exitCode", 0)))
    return sorted(messages, key=_time, reverse=True)


def _time(ended: WorkerExit) -> float:
    return ended.at.timestamp() if ended.at else 0.0


def worker_index(pod: Pod) -> str | None:
    """The completion index of a worker's pod."""
    index: str | None = (pod["metadata"].get("annotations") or {}).get(_INDEX)
    return index


def is_lost(pod: Pod, now: datetime) -> bool:
    """Whether a deleted pod is overdue to end, because its machine has died or is unreachable.

    Kubernetes starts no replacement until the pod ends. If its worker still runs, the replacement fences it.
    """
    ends = pod["metadata"].get("deletionTimestamp")  # the time at which its grace is over
    if ends is None or has_ended(pod):
        return False
    return datetime.fromisoformat(ends) + _CONFIRMATION < now


def runs_sidecar(pod: Pod) -> bool:
    """Whether a pod hasn't ended, and has a container beside the worker. Kubernetes itself ends native sidecars."""
    return not has_ended(pod) and len(spec_of(pod).get("containers") or ()) > 1


def outlives_failed_worker(pod: Pod) -> bool:
    """Whether a sidecar keeps the pod of a failed worker running, so that Kubernetes starts no other worker.

    The pod of a worker that is done stays until the replay ends: Kubernetes would start that worker again.
    """
    is_ending = "deletionTimestamp" in pod["metadata"] or _is_ended_by_sluice(pod)
    return not has_ended(pod) and not is_ending and any(ended.exit_code for ended in worker_exits([pod]))


def _is_ended_by_sluice(pod: Pod) -> bool:
    return spec_of(pod).get("activeDeadlineSeconds") == 1


def _is_done(pod: Pod) -> bool:
    """Whether a pod's worker container exited with 0, regardless of sidecars."""
    return (worker_state_in(pod, "terminated") or {}).get("exitCode") == 0


def count_missing(job: Mapping[str, Any], pods: Iterable[Pod]) -> int:
    """Number of workers of a Kubernetes Job that aren't done, and have no pod."""
    present = {worker_index(pod) for pod in pods if status_of(pod).get("phase") != "Failed" or _is_done(pod)}
    for span in filter(None, (status_of(job).get("completedIndexes") or "").split(",")):
        first, _, last = span.partition("-")
        present |= set(map(str, range(int(first), int(last or first) + 1)))
    return max(0, int(job["spec"]["completions"]) - len(present))


def is_backing_off(pods: Iterable[Pod], now: datetime) -> bool:
    """Whether Kubernetes may still be waiting after a worker's failure before it creates the next pod."""
    return any(end.exit_code and end.at and now - end.at < _LONGEST_BACK_OFF for end in worker_exits(pods))


def describe_eviction(pods: Iterable[Pod]) -> str | None:
    """A clause on the newest failed pod, if its kubelet has evicted or rejected it, or ended it for another reason."""
    failures = (pod for pod in pods if status_of(pod).get("phase") == "Failed")
    pod = max(failures, key=lambda p: p["metadata"].get("creationTimestamp") or "", default=None)
    if pod is None or not pod["status"].get("reason") or _is_ended_by_sluice(pod):
        return None
    words = ": ".join(filter(None, (pod["status"]["reason"], pod["status"].get("message"))))
    return f"Kubernetes terminated pod {pod['metadata']['name']}: {words.rstrip('. ')}"


def describe_missing_workers(job: Mapping[str, Any], missing: int, refusal: str | None, eviction: str | None) -> str:
    """A sentence on workers without pods, with the API server's ``refusal`` or the last ``eviction``, if known."""
    name, workers = job["metadata"]["name"], format_count(missing, "worker")
    if refusal is None:
        return f"Job {name} has no pod for {workers}: {eviction or 'see the Events of the Job for the reason'}"
    return (
        f"Job {name} has no pod for {workers}, because Kubernetes rejects the pod: {refusal}. "
        f"{advise_on_refusal(refusal)}"
    )


def advise_on_refusal(refusal: str) -> str:
    """The remedy for the API server's refusal of a worker's pod or of another object, by its words."""
    if "exceeded quota" in refusal:
        return "Increase the quota, or free up resources in the namespace"
    if "failed quota" in refusal or re.search(r"(usage|ratio) per (Container|Pod)", refusal):
        return "Set spec.template.resources, or change the namespace's ResourceQuota or LimitRange"
    return "Correct spec.template, or create or change the object that the error refers to"


def lost_pod_status(pod: Pod, now: datetime) -> dict[str, Any]:
    """The status that marks a pod on a lost machine as disrupted, so its Job replaces it and counts no failure."""
    kept = [c for c in status_of(pod).get("conditions") or () if c["type"] != "DisruptionTarget"]
    disrupted = {
        "type": "DisruptionTarget",
        "status": "True",
        "reason": "MachineLost",
        "message": "Sluice: the pod's node hasn't confirmed that the pod has stopped",
        "lastTransitionTime": format_time(now),
    }
    return {"phase": "Failed", "conditions": [*kept, disrupted]}


def all_gave_up(pods: Sequence[Pod], now: datetime) -> bool:
    """Whether all workers have exited because of a Kafka outage, and Kubernetes' back-off delays their restart.

    After a long outage that back-off is ten minutes. If a worker has really failed since, the answer is False: a new
    Job would reset the count of failures.
    """
    if not pods or not all(has_ended(pod) or worker_exits([pod]) for pod in pods):
        return False
    # A worker can have several pods, and only its latest exit counts.
    newest: dict[str, WorkerExit] = {}
    for pod in pods:
        for ended in worker_exits([pod]):
            worker = worker_index(pod) or pod["metadata"].get("name", "")
            newest[worker] = max(ended, newest.get(worker, ended), key=_time)
    codes = {ended.exit_code for ended in newest.values()}
    return (
        not codes.isdisjoint(OUTAGE_EXIT_CODES)
        and codes <= HARMLESS_EXIT_CODES
        and all(end.at is not None and end.at + _PATIENCE < now for end in worker_exits(pods))
    )


def steady_workers(pods: Iterable[Pod], now: datetime) -> frozenset[int]:
    """Indexes of the workers that have run long enough to recommit their positions before Kafka expires them."""
    return frozenset(
        int(index)
        for pod in pods
        if (running := worker_state_in(pod, "running"))
        and not has_ended(pod)
        and "deletionTimestamp" not in pod["metadata"]
        and (index := worker_index(pod)) is not None
        and running.get("startedAt")
        and datetime.fromisoformat(running["startedAt"]) + _STEADY < now
    )


@dataclass(frozen=True)
class JobState:
    """The state of the workers' Job: whether it exists, has failed (with reason and message), or is suspended."""

    exist: bool
    failure: tuple[Reason, str] | None = None
    suspended: bool = False
    not_started: str | None = None
    """The sentence that the status has on workers that don't start, or that keep failing."""
    cause: str | None = None
    """The failure's message without its advice for a ReplayJob; None if it has no such advice."""


def worker_state(job: Mapping[str, Any] | None, pods: Sequence[Mapping[str, Any]]) -> JobState:
    """The state of the workers, from their Kubernetes Job and its pods."""
    if job is None:
        return JobState(exist=False)
    conditions = status_of(job).get("conditions") or ()
    failed = next((c for c in conditions if c["type"] in ("Failed", "FailureTarget") and c["status"] == "True"), None)
    if failed is None:
        return JobState(exist=True, suspended=bool(spec_of(job).get("suspend")))
    # Prefer the worker's own termination message. Without one, use the Job's condition and the pods' states.
    last = _last_failure(pods)
    if last is None:
        cause = failed.get("message") or failed.get("reason") or "the Job reports no reason"
        cause += _explain_failure(pods)
        return JobState(True, (Reason.WORKER_FAILED, f"the workers failed: {cause}"))
    return last


def _explain_failure(pods: Sequence[Mapping[str, Any]]) -> str:
    """A further sentence if a worker was evicted or ran out of memory, or if only other containers have failed."""
    if eviction := describe_eviction(pods):
        return f". {eviction}"
    workers = [worker_state_in(pod, "terminated") or {} for pod in pods]
    if any(ended.get("reason") == "OOMKilled" for ended in workers):
        return f". A worker {OUT_OF_MEMORY}"
    if any(ended.get("exitCode", 0) not in HARMLESS_EXIT_CODES for ended in workers):
        return ""
    for pod, worker in zip(pods, workers, strict=True):
        if not worker.get("exitCode") and (sentence := describe_failed_injection(pod)):
            return f". {sentence}"
    return ""


def describe_failed_injection(pod: Mapping[str, Any]) -> str | None:
    """A sentence on the first container other than the worker that has exited with an error."""
    status = status_of(pod)
    containers = [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]
    for container in containers:
        ended = (container.get("state") or {}).get("terminated") or {}
        if ended.get("exitCode") and container["name"] != WORKER_CONTAINER:
            return (
                f"Container {container['name']}, which was injected into pod {pod['metadata']['name']}, exited with "
                f"code {ended['exitCode']}: fix that container, or turn off its injection in spec.template"
            )
    return None


def _last_failure(pods: Sequence[Mapping[str, Any]]) -> JobState | None:
    """The state by the termination message of the pod that failed last."""
    terminations: list[tuple[str, str]] = []
    for pod in pods:
        ended = worker_state_in(pod, "terminated") or {}
        if ended.get("exitCode", 0) not in HARMLESS_EXIT_CODES and ended.get("message"):
            terminations.append((ended.get("finishedAt") or "", ended["message"]))
    for _, message in sorted(terminations, reverse=True):
        try:
            payload = json.loads(message)
            reason = _REASONS.get(payload["code"], Reason.WORKER_FAILED)
            error = str(payload["error"])
        except ValueError, KeyError, TypeError:
            continue
        cause = error.removesuffix(f". {payload['advice']}") if "advice" in payload else error
        return JobState(True, (reason, error), cause=None if cause == error else cause)
    return None
