"""The MessagingCluster ``ns/demo``, whose nodes Sluice runs."""

from typing import Any

from harness.simulated_engine.world import World
from sluice.api.objects import Cluster, Key, parse
from sluice.engine.cluster.objects import ClusterObjects

DEMO = Key("MessagingCluster", "ns", "demo")
POOL = {"name": "n", "roles": ["broker", "controller"], "replicas": 1, "storage": {"size": "1Gi"}}


def make_cluster_body(namespace: str = "ns", *, annotations: Any = None, status: Any = None, **spec: Any) -> Any:
    metadata = {"namespace": namespace, "name": "demo", "uid": "u", "creationTimestamp": "2026-11-24T00:00:00Z"}
    if annotations:
        metadata |= {"annotations": annotations}
    return {"kind": DEMO.kind, "metadata": metadata, "spec": {"nodePools": [POOL], **spec}, "status": status or {}}


def make_cluster(namespace: str = "ns", **parts: Any) -> Cluster:
    return parse(make_cluster_body(namespace, **parts))


def list_ready_nodes(pool: str, count: int) -> list[dict[str, Any]]:
    """``status.nodes`` of a pool."""
    return [{"id": n, "name": f"demo-{pool}-{n}", "pool": pool, "ready": True, "current": True} for n in range(count)]


async def load_objects(world: World, cluster: Cluster) -> ClusterObjects:
    objects = ClusterObjects(world.context.kube, cluster)
    await objects.load()
    return objects


def read_broker_metric(world: World, metric: str, broker: int, **labels: str) -> float | None:
    return world.read_metric(metric, namespace="ns", cluster="demo", broker=str(broker), **labels)
