"""Deployments, StatefulSets and DaemonSets of clients: the state of their rollouts, and the patch that restarts one."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.base import GROUP
from sluice.manifests import labels
from sluice.manifests.client_config import LONGEST_LABEL

_BY_HAND: Final = "kubectl.kubernetes.io/restartedAt"
_DEADLINE_SECONDS: Final = 600
"""Kubernetes' default for Deployments; the other kinds have none."""

Body = Mapping[str, Any]


@dataclass(frozen=True)
class Workload:
    """The facts about a workload that decide on its restart.

    Attributes:
        mark: value of the User's annotation in its pod template.
        by_hand: time of the last ``kubectl rollout restart``.
        wanted: pods that it should have.
        updated: pods with the present template.
        running: whether it has a pod that is ready.
        rolled_out: all pods have the present template, and are available.
        obstacle: the reason that Kubernetes doesn't replace all pods by itself.
        deadline: time without progress after which a rollout is stuck.
        of_sluice: it runs Kafka's nodes, or something else of Sluice.
    """

    mark: str | None
    by_hand: datetime | None
    wanted: int
    updated: int
    running: bool
    rolled_out: bool
    obstacle: str | None
    deadline: timedelta
    of_sluice: bool


def annotation_of(user: str) -> str:
    """Annotation of pod templates by which a User restarts them. Each has its own: a workload may have two Users."""
    if len(user) > LONGEST_LABEL:
        user = f"{user[:46]}-{hashlib.sha256(user.encode()).hexdigest()[:16]}"
    return f"restart.{GROUP}/{user}"


def restart_patch(user: str, mark: str) -> dict[str, Any]:
    """The merge patch that restarts a workload; a second time it changes nothing."""
    return {"spec": {"template": {"metadata": {"annotations": {annotation_of(user): mark}}}}}


def workload_of(body: Body, user: str) -> Workload:
    """Read a workload, as the API server has it, for a User."""
    metadata, spec, status = body["metadata"], body["spec"], body.get("status") or {}
    if body["kind"] == "DaemonSet":
        wanted = status.get("desiredNumberScheduled", 0)
        names = ("currentNumberScheduled", "updatedNumberScheduled", "numberAvailable", "numberReady")
    else:
        wanted = spec.get("replicas", 1)
        names = ("replicas", "updatedReplicas", "availableReplicas", "readyReplicas")
    present, updated, available, ready = (status.get(name, 0) for name in names)
    seen = status.get("observedGeneration", 0) >= metadata["generation"]
    annotations = (spec["template"].get("metadata") or {}).get("annotations") or {}
    return Workload(
        mark=annotations.get(annotation_of(user)),
        by_hand=_time(annotations.get(_BY_HAND, "")),
        wanted=wanted,
        updated=updated if seen else 0,
        running=ready > 0,
        rolled_out=seen and min(updated, available) >= max(wanted, present),
        obstacle=_obstacle(spec),
        deadline=timedelta(seconds=spec.get("progressDeadlineSeconds", _DEADLINE_SECONDS)),
        of_sluice=(metadata.get("labels") or {}).get(labels.MANAGED_BY) == "sluice",
    )


def _time(text: str) -> datetime | None:
    try:
        time = datetime.fromisoformat(text)
    except ValueError:
        return None
    return time if time.tzinfo else None


def _obstacle(spec: Body) -> str | None:
    strategy = spec.get("updateStrategy") or {}
    if spec.get("paused"):
        return "its rollouts are paused: run kubectl rollout resume"
    if strategy.get("type") == "OnDelete":
        return "its updateStrategy is OnDelete: delete its pods"
    if (strategy.get("rollingUpdate") or {}).get("partition"):
        return "its updateStrategy has a partition, below which pods aren't replaced: set the partition to 0"
    return None
