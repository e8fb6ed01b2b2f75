"""A paused cluster that is stopped doesn't say that it serves, nor do others try to connect to it."""

from datetime import UTC, datetime

import pytest

from harness.simulated_engine.world import CLUSTER, World
from harness.simulation.kubernetes import ApiServer
from sluice.api.base import ClusterReference
from sluice.api.objects import Key, parse
from sluice.engine.cluster.deletion_policy import ClusterData
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.kube.pki import certificate_expiry, make_authority
from sluice.manifests.labels import cluster_labels
from sluice.manifests.metadata import encode_secret_data
from tests.unit.engine.cluster.clusters import DEMO, POOL, list_ready_nodes, make_cluster_body
from tests.unit.engine.user.users import make_login_world

NAMES = [f"demo-nodes-{number}" for number in range(3)]
READY = {
    "type": "Ready",
    "status": "True",
    "reason": "Ready",
    "message": "",
    "lastTransitionTime": "2026-01-01T00:00:00Z",
}


def node(kubernetes: ApiServer, name: str, replicas: int) -> None:
    """A StatefulSet, and its pod if it has one."""
    metadata = {
        "namespace": "ns",
        "name": name,
        "labels": cluster_labels("demo"),
        "creationTimestamp": "2026-01-01T00:00:00Z",
    }
    kubernetes.put(
        {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": {"replicas": replicas}}
    )
    pod = Key("Pod", "ns", f"{name}-0")
    kubernetes.delete(*pod)
    if replicas:
        status = {"conditions": [{"type": "Ready", "status": "True"}]}
        kubernetes.put(
            {"apiVersion": "v1", "kind": "Pod", "metadata": {**metadata, "name": pod.name}, "status": status}
        )


async def test_a_cluster_that_is_stopped_while_it_is_paused_is_not_ready_until_it_runs_again(world: World) -> None:
    status = {"nodes": list_ready_nodes("nodes", 3), "conditions": [READY]}
    pool = POOL | {"name": "nodes", "replicas": 3}
    world.store(make_cluster_body(annotations={"sluice.dev/paused": "true"}, nodePools=[pool], status=status))
    data = ClusterData(world.context)

    async def seen(replicas: int) -> tuple[str, list[bool]]:
        for name in NAMES:
            node(world.kubernetes, name, replicas)
        await data.pause(world.resource(DEMO))
        status = world.status(DEMO)
        (ready,) = status["conditions"]
        assert ready["reason"] == "Paused"
        return ready["status"], [one["ready"] for one in status["nodes"]]

    assert await seen(1) == ("True", [True] * 3), "a pause alone changes nothing"
    assert await seen(0) == ("False", [False] * 3)
    with pytest.raises(ClusterNotReadyError):
        await world.context.clusters.connect(ClusterReference(name="demo"), "ns")
    assert await seen(1) == ("Unknown", [True] * 3), "somebody has started it by hand, and nobody looks after it"


async def test_the_certificates_of_a_paused_cluster_are_measured_after_a_restart_of_the_operator() -> None:
    world = make_login_world()
    authority = make_authority("nodes", world.now)
    metadata = {"namespace": "kafka", "name": "demo-cluster-ca", "labels": cluster_labels("demo")}
    world.kubernetes.put(
        {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": metadata,
            "data": encode_secret_data({"ca.crt": authority.cert_pem}),
        }
    )
    await ClusterData(world.context).pause(parse(world.get(CLUSTER)))
    labels = {"kind": "MessagingCluster", "namespace": "kafka", "name": "demo", "secret": "demo-cluster-ca"}
    end = world.read_metric("sluice_certificate_not_after_timestamp_seconds", **labels)
    assert datetime.fromtimestamp(end or 0, UTC) == certificate_expiry(authority.cert_pem)
