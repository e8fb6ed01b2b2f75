"""The failures of workers that count against their Job's ``backoffLimit``, while Kubernetes still restarts them."""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Final

from sluice.api.body import Body, spec_of, status_of
from sluice.manifests.workers import FINAL_EXIT_CODES, OUTAGE_EXIT_CODES, WORKER_CONTAINER
from sluice.plan.text import format_occurrences
from sluice.plan.workers.pods import (
    HARMLESS_EXIT_CODES,
    OUT_OF_MEMORY,
    Pod,
    describe_eviction,
    describe_failed_injection,
    is_backing_off,
    steady_workers,
    worker_exits,
    worker_index,
    worker_state_in,
)

_KILLED: Final = 137
_RECOVERED: Final = object()


@dataclass(frozen=True)
class WorkerFailure:
    """A worker's last failure. ``is_fresh``: it has just happened, and no other pod has taken over yet."""

    pod: str
    worker: int
    message: str
    is_fresh: bool


@dataclass
class FailureWatch:
    """The workers' last failures, the newest first, and each failed pod's progress when its failure was first seen.

    Comparing progress needs no clocks, and keeps the healthy workers from hiding one that fails again and again.
    ``is_reported``: the owner's status already shows a failure.
    """

    is_reported: bool
    failures: Sequence[WorkerFailure] = ()
    progress: dict[str, object] | None = field(default=None, repr=False)

    def explain(self, read_progress: Callable[[int], object]) -> str | None:
        """The message of the newest failure after which its worker has made no progress; None if there is none."""
        known = self.progress
        if known is None:  # it is unknown what has happened since the failures from before this watch
            known = {one.pod: _RECOVERED for one in self.failures if not (one.is_fresh or self.is_reported)}
        self.progress = {}
        messages = []
        for failure in self.failures:
            current = read_progress(failure.worker)
            is_stuck = known.get(failure.pod, current) == current
            self.progress[failure.pod] = current if is_stuck else _RECOVERED
            if is_stuck:
                messages.append(failure.message)
        return next(iter(messages), None)


def list_failures(job: Mapping[str, Any], pods: Sequence[Pod], now: datetime) -> list[WorkerFailure]:
    """The last failure of each worker of a Job, the newest first.

    A worker is left out if it has since finished, given up waiting for Kafka, or run for a long time.
    """
    own = sorted((pod for pod in pods if _belongs_to(pod, job)), key=_order)
    failed = [pod for pod in own if _has_failed(pod)]
    count = format_occurrences(max(len(failed), status_of(job).get("failed") or 0))
    summary = (
        f"the workers have failed {count}, and are restarted up to {format_occurrences(job['spec']['backoffLimit'])}"
    )
    by_worker: dict[int, list[Pod]] = defaultdict(list)
    for pod in own:
        by_worker[int(worker_index(pod) or 0)].append(pod)

    failures = []
    for pod in reversed(failed):
        worker = int(worker_index(pod) or 0)
        attempts = by_worker.pop(worker, None)
        if attempts is None:
            continue
        later = attempts[attempts.index(pod) + 1 :]
        if steady_workers(later, now) or any(end.exit_code in (0, *OUTAGE_EXIT_CODES) for end in worker_exits(later)):
            continue
        is_fresh = not later and is_backing_off([pod], now)
        failures.append(WorkerFailure(pod["metadata"]["name"], worker, f"{summary}. {_explain(pod)}", is_fresh))
    return failures


def _belongs_to(pod: Pod, job: Mapping[str, Any]) -> bool:
    """The pods of a replaced Job have the same labels until they are deleted."""
    return any(owner["uid"] == job["metadata"]["uid"] for owner in pod["metadata"].get("ownerReferences") or ())


def _order(pod: Pod) -> tuple[str, bool, str]:
    ended = worker_state_in(pod, "terminated") or {}
    return pod["metadata"].get("creationTimestamp") or "", not ended, ended.get("finishedAt") or ""


def _has_failed(pod: Pod) -> bool:
    """Whether the Job's ``podFailurePolicy`` counts a pod and replaces it. A deleted pod hasn't failed."""
    status = status_of(pod)
    is_disrupted = any(
        c["type"] == "DisruptionTarget" and c["status"] == "True" for c in status.get("conditions") or ()
    )
    if is_disrupted or "deletionTimestamp" in pod["metadata"]:
        return False
    ended = worker_state_in(pod, "terminated")
    if ended is None:  # an init container has failed, or the kubelet has rejected the pod
        return status.get("phase") == "Failed"
    return ended.get("exitCode", 0) not in {*HARMLESS_EXIT_CODES, *FINAL_EXIT_CODES}


def _explain(pod: Pod) -> str:
    """The cause of a pod's failure as far as Kubernetes shows it, and what to do."""
    name = pod["metadata"]["name"]
    if eviction := describe_eviction([pod]):
        return f"{eviction}. Check spec.template.resources and the pod's Kubernetes node"
    state = worker_state_in(pod, "terminated")
    if state is None:
        return describe_failed_injection(pod) or f"Pod {name} failed before its worker started: check its Events"
    if state.get("reason") == "OOMKilled":
        return f"Pod {name}{_describe_limit(pod)} {OUT_OF_MEMORY}"
    (ended,) = worker_exits([pod])
    if ended.error:
        return f"Pod {name} reported: {ended.error.rstrip('.')}"
    if ended.exit_code == _KILLED:
        return (
            f"Pod {name} was killed (exit code {_KILLED}). If it ran out of memory, increase "
            "spec.template.resources.limits.memory"
        )
    cause = f" ({state['reason']})" if state.get("reason") not in (None, "Error") else ""
    return f"Pod {name} exited with code {ended.exit_code}{cause}: check its log and its Events"


def _describe_limit(pod: Pod) -> str:
    containers = spec_of(pod).get("containers") or ()
    worker: Body = next((one for one in containers if one["name"] == WORKER_CONTAINER), {})
    limit = ((worker.get("resources") or {}).get("limits") or {}).get("memory")
    return f", which has a limit of {limit}," if limit else ""
