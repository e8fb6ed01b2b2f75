"""Kafka's container in the status of its pod. The state of users' sidecars says nothing about Kafka."""

from collections.abc import Mapping
from datetime import datetime
from typing import Any

from sluice.api.body import spec_of, status_of
from sluice.api.containers import OWN_CONTAINER
from sluice.plan.pod_start_problems import container_status


def kafka_status(pod: Mapping[str, Any] | None) -> Mapping[str, Any]:
    """Status of Kafka's container; empty if there is none yet."""
    return container_status(pod, OWN_CONTAINER)


def is_serving(pod: Mapping[str, Any] | None) -> bool:
    """Whether Kafka's container in a pod is ready, regardless of sidecars.

    A pod is ready only if all its containers are. While a sidecar isn't, Kafka's own readiness counts. If all
    containers are ready and the pod isn't, its machine is out of reach.
    """
    if pod_condition(pod, "Ready").get("status") == "True":
        return True
    status = status_of(pod or {})
    others = [*(status.get("containerStatuses") or ()), *(status.get("initContainerStatuses") or ())]
    return bool(kafka_status(pod).get("ready")) and not all(other.get("ready") for other in others)


def has_sidecars(pod: Mapping[str, Any] | None) -> bool:
    """Whether containers run beside Kafka, declared or injected, whose readiness counts for the pod's."""
    spec = spec_of(pod or {})
    has_native = any(init.get("restartPolicy") for init in spec.get("initContainers") or ())
    return has_native or len(spec.get("containers") or ()) > 1


def lacks_sidecars(pod: Mapping[str, Any] | None) -> bool:
    """Whether Kafka is ready, and another container of its pod isn't."""
    return is_serving(pod) and pod_condition(pod, "Ready").get("status") != "True"


def serving_since(pod: Mapping[str, Any] | None) -> datetime | None:
    """The time at which Kafka became ready; None if it isn't ready, or the time is unknown.

    If only Kafka's own container is ready, this is the time at which that container started.
    """
    if not is_serving(pod):
        return None
    ready, running = pod_condition(pod, "Ready"), (kafka_status(pod).get("state") or {}).get("running") or {}
    since = ready.get("lastTransitionTime") if ready.get("status") == "True" else running.get("startedAt")
    return datetime.fromisoformat(since) if since else None


def pod_condition(pod: Mapping[str, Any] | None, type_: str) -> Mapping[str, Any]:
    """A pod's condition of this type; empty if it has none."""
    conditions = status_of(pod or {}).get("conditions") or ()
    return next((condition for condition in conditions if condition["type"] == type_), {})
