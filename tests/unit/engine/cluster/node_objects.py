"""A cluster's nodes, and the objects that Kubernetes has for them."""

from datetime import UTC, datetime
from typing import Any, cast

from sluice.api.cluster import NodePool, PodTemplate, Role, Storage
from sluice.api.objects import Cluster, parse
from sluice.engine.cluster.objects import ClusterObjects
from sluice.manifests import revision
from sluice.manifests.node import Node
from sluice.manifests.statefulset import NodeFileSources, node_stateful_set

NOW = datetime(2026, 12, 23, tzinfo=UTC)
POOL = NodePool(name="nodes", roles=[Role.BROKER, Role.CONTROLLER], replicas=3, storage=Storage(size="1Gi"))
NODES = [Node(cluster="demo", namespace="here", pool=POOL, id=number) for number in range(3)]


def make_stateful_set(node: Node, *, image: str = "kafka:1", asked: str = "spec", release: str = "1") -> dict[str, Any]:
    """A node's StatefulSet."""
    files = NodeFileSources("config", "tls", "identity")
    body = node_stateful_set(
        node, image=image, files=files, template=PodTemplate(), client_ports={}, memory_limit=None, owner={}
    )
    return revision.stamp_origin(body, asked=asked, release=release)


def objects_of(*bodies: dict[str, Any]) -> ClusterObjects:
    meta = {"namespace": "here", "name": "demo", "uid": "u", "creationTimestamp": "2026-11-24T00:00:00Z"}
    cluster: Cluster = parse({"kind": "MessagingCluster", "metadata": meta, "spec": {"nodePools": [POOL.manifest()]}})
    objects = ClusterObjects(cast(Any, None), cluster)
    for body in bodies:
        objects._remember(body)
    return objects
