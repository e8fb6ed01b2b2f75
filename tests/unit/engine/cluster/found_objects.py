"""Kubernetes objects that a cluster finds under its own names."""

from collections.abc import Mapping
from typing import Any

from harness.simulated_engine.world import World
from sluice.api.base import API_VERSION
from sluice.engine.cluster.objects import ClusterObjects
from sluice.manifests import labels
from tests.unit.engine.cluster.clusters import load_objects, make_cluster

API_VERSIONS = {"PodDisruptionBudget": "policy/v1", "StatefulSet": "apps/v1"}
OURS = labels.cluster_labels("demo")


def make_object(kind: str, name: str, marks: Mapping[str, str] | None = None, *owners: str) -> dict[str, Any]:
    references = [{"apiVersion": API_VERSION, "kind": "MessagingCluster", "name": "demo", "uid": uid} for uid in owners]
    meta = {"name": name, "namespace": "ns", "labels": dict(marks or {}), "ownerReferences": references}
    return {"apiVersion": API_VERSIONS.get(kind, "v1"), "kind": kind, "metadata": meta}


async def load(world: World, *bodies: dict[str, Any]) -> ClusterObjects:
    """The cluster's objects, among these. Nothing is collected as garbage."""
    world.kubernetes.runs_controllers = False
    for body in bodies:
        world.kubernetes.put(body)
    return await load_objects(world, make_cluster())
