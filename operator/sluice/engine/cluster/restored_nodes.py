"""Nodes that a backup tool has restored into another namespace. They would join the original's quorum."""

from collections.abc import Mapping
from typing import Any

from sluice.api.reasons import Reason
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.errors import UserError
from sluice.manifests import labels
from sluice.manifests.statefulset import files_of
from sluice.plan.cluster.nodes.identity import namespace_of_quorum


def owns_nodes(objects: ClusterObjects) -> bool:
    """Whether Sluice has created or taken over a node for this very MessagingCluster. A restored one has a new UID."""
    return any(
        owner.get("uid") == objects.cluster.uid
        for body in objects.all("StatefulSet")
        for owner in body["metadata"].get("ownerReferences") or ()
    )


async def stop_restored_nodes(objects: ClusterObjects) -> None:
    """Stop nodes whose own configuration sends them to controllers in another namespace. No data is touched.

    Raises:
        UserError: there are such nodes.
        ChangedError: somebody changes one of them.
    """
    if owns_nodes(objects):
        return
    bodies = [*objects.all("StatefulSet"), *objects.all("Pod")]
    copies = [(body, home) for body in bodies if (home := _find_home(objects, body)) != objects.cluster.namespace]
    for body, _ in copies:
        if body["kind"] == "Pod":
            await objects.delete(body)
        elif body["spec"].get("replicas") != 0:
            await objects.patch(body, {"spec": {"replicas": 0}})
    if copies:
        raise refuse_copy(objects, copies[0][1], ", and has stopped the restored nodes")


def refuse_copy(objects: ClusterObjects, home: str, done: str = "") -> UserError:
    """The error for a cluster restored from another namespace, ``home``. ``done``: a clause on what Sluice did."""
    return UserError(
        Reason.IDENTITY_MISMATCH,
        f"the cluster's identity Secret and volumes belong to namespace {home}, so Sluice doesn't start any Kafka node"
        f" here{done}. The controllers would look for each other in {home}, and could disrupt a cluster there. Restore"
        f" the backup into a namespace named {home}, in this or another Kubernetes cluster. For a copy in this"
        " namespace, delete the restored StatefulSets, volumes and Secrets (label"
        f" {labels.CLUSTER}={objects.cluster.name}), create a new cluster, and copy the topics with ReplayJobs",
    )


def _find_home(objects: ClusterObjects, body: Mapping[str, Any]) -> str:
    """Namespace of the controllers that a StatefulSet or pod is configured for; its own if that is unknown."""
    for name in files_of(body):
        properties = ((objects.get("ConfigMap", name) or {}).get("data") or {}).get("server.properties", "")
        if home := namespace_of_quorum(properties):
            return home
    return objects.cluster.namespace
