"""Finds what keeps Kafka from starting in a node's pod, and whether a change to the pod can have caused that."""

from collections.abc import Mapping
from enum import Enum
from typing import Any, Final

from sluice.api.body import status_of
from sluice.api.containers import OWN_PREFIX, OWN_VOLUMES
from sluice.plan.cluster.nodes.kafka_container_status import is_serving, kafka_status, pod_condition
from sluice.plan.cluster.nodes.termination_message import termination_message
from sluice.plan.cluster.pods.pod_health import STUCK_REASONS

_IMAGE_REASONS: Final = frozenset({"ErrImageNeverPull", "ErrImagePull", "ImagePullBackOff", "InvalidImageName"})
_ENDED_BY_MACHINE: Final = frozenset({"Evicted", "NodeLost", "NodeShutdown", "Shutdown", "Terminated"})
_PLACEMENT_FIELDS: Final = (
    "affinity",
    "nodeSelector",
    "priorityClassName",
    "runtimeClassName",
    "schedulerName",
    "securityContext",
    "tolerations",
    "topologySpreadConstraints",
)


class Obstacle(Enum):
    """The reason that Kafka doesn't get to run. The value is what the node waits for."""

    DISK = "its disk"
    POD = "a new pod"
    """The pod is evicted, its machine is lost, or Kubernetes hasn't created the next pod yet."""
    PLACEMENT = "a Kubernetes node, quota or volume"
    IMAGE = "its image"
    SETUP = "Kubernetes to start its container"
    """A policy refuses the pod, an init container doesn't complete, or the container can't be created."""


def find_obstacle(pod: Mapping[str, Any] | None, delay: str | None) -> Obstacle | None:
    """The obstacle of a node's pod; None if Kafka is ready, runs, crashes, or is about to be started.

    ``delay``: Kubernetes' reason why the pod is missing or late, if it is.
    """
    if pod is None:
        if delay is None or "failed calling webhook" in delay:
            return Obstacle.POD
        return Obstacle.PLACEMENT if "exceeded quota" in delay else Obstacle.SETUP
    if "deletionTimestamp" in pod["metadata"]:
        return Obstacle.POD
    if is_serving(pod):
        return None
    status = status_of(pod)
    container = kafka_status(pod)
    # The kubelet of a lost machine doesn't report, so the container stays ready while the pod isn't.
    if container.get("ready") or pod_condition(pod, "DisruptionTarget").get("status") == "True":
        return Obstacle.POD
    if status.get("phase") == "Failed":
        return Obstacle.POD if status.get("reason") in _ENDED_BY_MACHINE else Obstacle.PLACEMENT
    if pod_condition(pod, "PodScheduled").get("status") == "False":
        return Obstacle.PLACEMENT
    if termination_message(container).disk is not None:
        return Obstacle.DISK
    return _find_start_obstacle(pod, late=delay is not None)


def _find_start_obstacle(pod: Mapping[str, Any], *, late: bool) -> Obstacle | None:
    """The obstacle of a scheduled pod, judging by its waiting containers. ``late``: its start is taking too long.

    A crash loop is an obstacle only in an init container. If Kafka itself crashes, it did get to run.
    """
    init_containers = status_of(pod).get("initContainerStatuses") or ()
    reasons = {_waiting_reason(entry) for entry in init_containers} | (
        {_waiting_reason(kafka_status(pod))} - {"CrashLoopBackOff"}
    )
    if reasons & _IMAGE_REASONS:
        return Obstacle.IMAGE
    if reasons & STUCK_REASONS or (late and any("running" in (entry.get("state") or {}) for entry in init_containers)):
        return Obstacle.SETUP
    # A late pod with no other obstacle is assumed to wait for its Kubernetes node or for a volume.
    return Obstacle.PLACEMENT if late else None


def _waiting_reason(container: Mapping[str, Any]) -> str:
    return str(((container.get("state") or {}).get("waiting") or {}).get("reason", ""))


def list_possible_obstacles(before: Mapping[str, Any], after: Mapping[str, Any]) -> frozenset[Obstacle]:
    """The obstacles that the change from one pod template to another can cause.

    A new version or setting, for example, asks the scheduler for nothing new. Policies can refuse any change.
    """
    possible = {Obstacle.SETUP}
    if _placement(before["spec"]) != _placement(after["spec"]):
        possible.add(Obstacle.PLACEMENT)
    if _images(before["spec"]) != _images(after["spec"]):
        possible.add(Obstacle.IMAGE)
    return frozenset(possible)


def _containers(spec: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    return [*spec["containers"], *(spec.get("initContainers") or ())]


def _placement(spec: Mapping[str, Any]) -> list[object]:
    volumes = [
        volume
        for volume in spec.get("volumes") or ()
        if volume["name"] not in OWN_VOLUMES and not volume["name"].startswith(OWN_PREFIX)
    ]
    resources = [container.get("resources") or {} for container in _containers(spec)]
    return [volumes, resources, *(spec.get(name) for name in _PLACEMENT_FIELDS)]


def _images(spec: Mapping[str, Any]) -> list[object]:
    images = {container.get("image") for container in _containers(spec)}
    return [images, spec.get("imagePullSecrets"), spec.get("serviceAccountName")]
