"""Explain from statuses and Events why a pod doesn't exist or doesn't start.

Meshes and policies add containers to pods, in any place. So Sluice's container is found by its name.
"""

from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import Final

from sluice.api.body import Body, spec_of, status_of

TIME_TO_START: Final = timedelta(minutes=1)
"""Time for which a pod may be missing or wait before that is reported."""
_ENDED: Final = frozenset({"Succeeded", "Failed"})
_UNDER_WAY: Final = frozenset({"ContainerCreating", "PodInitializing"})
_COMBINED: Final = "(combined from similar events): "


def has_ended(pod: Body) -> bool:
    """Whether all containers of a pod have ended for good."""
    return status_of(pod).get("phase") in _ENDED


def container_status(pod: Body | None, name: str) -> Body:
    """Status of a pod's container; empty if there is none yet."""
    statuses = status_of(pod or {}).get("containerStatuses") or ()
    return next((entry for entry in statuses if entry.get("name") == name), {})


def is_late(pod: Body, container: str, now: datetime) -> bool:
    """Whether a pod is older than `TIME_TO_START`, and ``container`` has never run in it."""
    meta, status = pod["metadata"], container_status(pod, container)
    if has_ended(pod) or "deletionTimestamp" in meta or not meta.get("creationTimestamp"):
        return False
    has_run = status.get("lastState") or (status.get("state") or {}).keys() & {"running", "terminated"}
    return not has_run and now - datetime.fromisoformat(meta["creationTimestamp"]) >= TIME_TO_START


def explain_wait(pod: Body, container: str, events: Iterable[Body]) -> str:
    """The reason that ``container`` hasn't started, as a clause behind the pod's name. ``events`` are the pod's."""
    status = status_of(pod)
    spec = spec_of(pod)
    for condition in status.get("conditions") or ():
        if condition["type"] == "PodScheduled" and condition["status"] == "False":
            return f"can't be scheduled: {condition.get('message') or condition.get('reason')}"
    init_statuses = status.get("initContainerStatuses") or ()
    if problem := _explain_start_failure([*init_statuses, container_status(pod, container)]):
        return problem
    if problem := _explain_running_init_container(spec, init_statuses):
        return problem
    if warnings := [event for event in events if event.get("type") == "Warning"]:
        newest = max(warnings, key=_last_seen)
        return f"hasn't started: {newest.get('reason')}: {_note(newest)}"
    if not spec.get("nodeName"):
        return "hasn't been scheduled yet"
    return "hasn't started yet: check its Events for the reason"


def _explain_start_failure(statuses: Iterable[Body]) -> str | None:
    """The clause for the first of these containers that waits for more than its ordinary start."""
    for status in statuses:
        waiting = (status.get("state") or {}).get("waiting") or {}
        reason = waiting.get("reason")
        if reason and reason not in _UNDER_WAY:
            detail = f": {waiting['message']}" if waiting.get("message") else ""
            return f"can't start container {status['name']}: {reason}{detail}"
    return None


def _explain_running_init_container(spec: Body, statuses: Iterable[Body]) -> str | None:
    # An init container with a restart policy is a sidecar. It keeps running, so the pod only waits for its start.
    sidecars = {container["name"] for container in spec.get("initContainers") or () if container.get("restartPolicy")}
    for status in statuses:
        if "running" not in (status.get("state") or {}):
            continue
        is_started_sidecar = status["name"] in sidecars and status.get("started")
        if not is_started_sidecar:
            return f"is waiting for its init container {status['name']}"
    return None


def find_refusal(events: Iterable[Body]) -> str | None:
    """The API server's refusal of a pod, from the Events of a Job or StatefulSet; None if a pod was created since."""
    tries = [event for event in events if event.get("reason") in ("FailedCreate", "SuccessfulCreate")]
    # Times are in whole seconds, and a quota may admit one pod and refuse the next.
    last = max(tries, key=lambda event: (_last_seen(event), event["reason"] == "FailedCreate"), default=None)
    return _note(last) if last is not None and last["reason"] == "FailedCreate" else None


def _last_seen(event: Body) -> float:
    times = (
        (event.get("series") or {}).get("lastObservedTime"),
        event.get("deprecatedLastTimestamp"),
        event.get("eventTime"),
        event["metadata"].get("creationTimestamp"),
    )
    return next((datetime.fromisoformat(time).timestamp() for time in times if time), 0.0)


def _note(event: Body) -> str:
    return str(event.get("note") or "").removeprefix(_COMBINED).removeprefix("Error creating: ").rstrip(". \n")
