"""Decides whether a node's pod is ready, starting or stuck, and explains why.

A pod is stuck if it crashes, if its image is missing, or if it can't be scheduled.
"""

from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.body import spec_of, status_of
from sluice.api.containers import OWN_CONTAINER
from sluice.manifests.first_start import find_machine_spread
from sluice.plan.cluster.nodes.kafka_container_status import is_serving, kafka_status, pod_condition
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth
from sluice.plan.cluster.nodes.termination_message import (
    describe_termination,
    infrastructure_failure_time,
    last_termination,
    termination_message,
)
from sluice.plan.cluster.pods.log_recovery import RecoveryProgress

STUCK_REASONS: Final = frozenset(
    {
        "CrashLoopBackOff",
        "CreateContainerConfigError",
        "CreateContainerError",
        "ErrImageNeverPull",
        "ErrImagePull",
        "ImagePullBackOff",
        "InvalidImageName",
        "RunContainerError",
    }
)
_CRASHES: Final = 2
"""Restarts after which a container that isn't ready counts as crashing again and again, if its last run was short and
ended not long ago."""
_SOON: Final = timedelta(minutes=10)
"""A short run, as the kubelet defines it. A node that crashed after a longer run is recovering its log, which takes
long and must not be disturbed, however often the node has crashed before."""
_INEXACT: Final = timedelta(minutes=1)
"""Tolerance for the times of probes and of a pod's conditions."""


def pod_health(
    pod: Mapping[str, Any] | None, now: datetime, recovery: RecoveryProgress | None = None
) -> tuple[NodeHealth, str]:
    """Health of a pod, and why it isn't ready. ``recovery``: the progress of its broker, if that runs."""
    if pod is None:
        return NodeHealth.STARTING, (
            "its pod doesn't exist yet (if this persists, check the Events of its StatefulSet)"
        )
    if "deletionTimestamp" in pod["metadata"]:
        return NodeHealth.STARTING, _describe_stopping(pod)
    if is_serving(pod):
        return NodeHealth.READY, ""
    if problem := _explain_stuck_pod(pod) or _explain_stuck_init_container(pod):
        return NodeHealth.STUCK, problem
    container = kafka_status(pod)
    if container and (health := _assess_kafka_container(pod, container, now, recovery)):
        return health
    if recovery is not None and (progress := recovery.describe(now)):
        return NodeHealth.STARTING, f"it is starting; {progress}"
    return NodeHealth.STARTING, "it is starting" if container else "its pod is being created"


def _describe_stopping(pod: Mapping[str, Any]) -> str:
    containers = spec_of(pod).get("containers") or ()
    if len(containers) > 1:
        deadline = pod["metadata"]["deletionTimestamp"]
        return f"its pod is stopping (containers that ignore SIGTERM are killed at {deadline})"
    return "its pod is stopping"


def _explain_stuck_pod(pod: Mapping[str, Any]) -> str | None:
    """The message for a pod that has failed or can't be scheduled; None for any other pod."""
    status = status_of(pod)
    if status.get("phase") == "Failed":
        return f"its pod has failed: {status.get('message') or status.get('reason') or 'no reason given'}"
    why = explain_unschedulable(pod)
    if why is not None:
        apart = " (a new node has to avoid the Kubernetes nodes of its peers)" if find_machine_spread(pod) else ""
        return f"its pod can't be scheduled: {why}{apart}"
    return None


def _explain_stuck_init_container(pod: Mapping[str, Any]) -> str | None:
    status = status_of(pod)
    for container in status.get("initContainerStatuses") or ():
        waiting = (container.get("state") or {}).get("waiting") or {}
        if waiting.get("reason") in STUCK_REASONS:
            detail = describe_termination(container) or waiting.get("message", "")
            problem = f"init container {container['name']} doesn't complete: {waiting['reason']} ({detail})"
            return f"{problem}: see the log of its pod {pod['metadata']['name']}"
    return None


def _assess_kafka_container(
    pod: Mapping[str, Any], container: Mapping[str, Any], now: datetime, recovery: RecoveryProgress | None
) -> tuple[NodeHealth, str] | None:
    """The health of a pod whose Kafka container is stuck or is recovering its logs; None if it is only starting."""
    waiting = (container.get("state") or {}).get("waiting") or {}
    ended = (container.get("lastState") or {}).get("terminated") or {}
    last_output = termination_message(container)
    if last_output.disk is not None:  # it runs, but Kafka doesn't: it waits for its disk
        return NodeHealth.STUCK, last_output.disk_advice
    detail = f"exit code {ended['exitCode']}" if "exitCode" in ended else waiting.get("message", "")
    if error := last_output.error or last_output.text:
        detail = f"{detail}: {error}"
    if waiting.get("reason") in STUCK_REASONS:
        return NodeHealth.STUCK, f"{waiting['reason']} ({detail}): see the log of its pod {pod['metadata']['name']}"
    if exceeded_startup_timeout(pod):
        # The next attempt needs as long, and only a new pod can have more time.
        return NodeHealth.STUCK, (
            "Kubernetes killed it, because it wasn't ready within startupTimeoutSeconds. If it needs longer to "
            "recover its logs, raise startupTimeoutSeconds in its pool"
        )
    if recovery is not None and recovery.recovering:
        return NodeHealth.STARTING, recovery.describe(now)
    restarts = container.get("restartCount", 0)
    if restarts >= _CRASHES and not container.get("ready") and _crashed_soon(ended, now):
        return NodeHealth.STUCK, f"it has crashed {restarts} times ({detail}): see the log of its pod"
    return None


def explain_unschedulable(pod: Mapping[str, Any] | None) -> str | None:
    """The scheduler's reason why a pod fits no machine; None if it has one, or wasn't scheduled yet."""
    condition = pod_condition(pod, "PodScheduled")
    refused = (condition.get("status"), condition.get("reason")) == ("False", "Unschedulable")
    return condition.get("message", "") if refused else None


def exceeded_startup_timeout(pod: Mapping[str, Any] | None) -> bool:
    """Whether the startup probe ended the last run of Kafka's container: it was unready for all the time allowed."""
    containers = spec_of(pod or {}).get("containers") or ()
    probe = next((item.get("startupProbe") for item in containers if item["name"] == OWN_CONTAINER), None)
    ended, ready = last_termination(kafka_status(pod)), pod_condition(pod, "Ready")
    times = [ended.get("startedAt"), ended.get("finishedAt"), ready.get("lastTransitionTime")]
    if not probe or not all(times):
        return False
    begun, end, readiness_changed = (datetime.fromisoformat(str(time)) for time in times)
    allowed = timedelta(seconds=probe["periodSeconds"] * probe["failureThreshold"])
    # The run lasted as long as the probe allows, and the pod's readiness didn't change after the run had started.
    return end - begun >= allowed - _INEXACT and readiness_changed <= begun + _INEXACT


def has_never_been_ready(pod: Mapping[str, Any] | None) -> bool:
    """Whether a pod has been unready since it was created, or doesn't exist yet."""
    if pod is None or is_serving(pod):
        return pod is None
    created, changed = pod["metadata"].get("creationTimestamp"), pod_condition(pod, "Ready").get("lastTransitionTime")
    return not created or not changed or datetime.fromisoformat(changed) - datetime.fromisoformat(created) <= _INEXACT


def _crashed_soon(ended: Mapping[str, Any], now: datetime) -> bool:
    """Whether a container's last run ended soon after it had begun, and not long ago; not if it was meant to end."""
    if not ended.get("startedAt") or not ended.get("finishedAt") or ended.get("exitCode") == 0:
        return False
    begun, end = datetime.fromisoformat(ended["startedAt"]), datetime.fromisoformat(ended["finishedAt"])
    return end - begun < _SOON and now - end < _SOON


def unready_since(pod: Mapping[str, Any] | None) -> datetime | None:
    """Time since which a pod isn't ready, or by which it will be deleted; None if it is ready.

    Time for which the pod waited for its disk, or its machine was down, isn't counted.
    """
    if pod is None:
        return None
    meta = pod["metadata"]
    if "deletionTimestamp" in meta:
        return datetime.fromisoformat(meta["deletionTimestamp"])
    since = pod_condition(pod, "Ready").get("lastTransitionTime") or meta.get("creationTimestamp")
    if not since or is_serving(pod):
        return None
    return max(filter(None, [datetime.fromisoformat(since), infrastructure_failure_time(pod)]))
