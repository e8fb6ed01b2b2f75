"""Pod templates, from the spec to pods that a real API server accepts. Kafka is simulated."""

from typing import Any

from harness.integration.world import Body, World
from sluice.manifests.pods import container_of
from tests.integration.support.clusters import (
    apply_cluster,
    ready_condition,
    reconcile_cluster,
    resource_versions,
    settle_cluster,
)
from tests.support.pod_templates import FULL

OWN_USER = {name: value for name, value in FULL.items() if name != "securityContext"}
"""Everything but the user, which a running cluster keeps."""


async def make_all_that_is_named(world: World) -> None:
    """The objects that the template refers to."""
    data: dict[tuple[str, str], Body] = {
        ("ConfigMap", "company-ca"): {"data": {"truststore.p12": "x"}},
        ("ConfigMap", "shipper"): {},
        ("Secret", "company-ca"): {"stringData": {"password": "x"}},
        ("Secret", "passwords"): {},
        ("Secret", "shipper-login"): {},
        ("ServiceAccount", "kafka"): {},
        ("PersistentVolumeClaim", "archive"): {
            "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
        },
    }
    for (kind, name), body in data.items():
        await create(world, kind, name, **body)


async def create(world: World, kind: str, name: str, **body: Any) -> None:
    meta = {"name": name, "namespace": world.namespace}
    await world.as_user.create({"apiVersion": "v1", "kind": kind, "metadata": meta, **body})


async def test_kubernetes_accepts_pods_with_every_field_that_a_template_can_add(world: World) -> None:
    await make_all_that_is_named(world)
    await apply_cluster(world, template=FULL)
    await settle_cluster(world)
    pods = await world.list("Pod")
    assert len(pods) == 3
    for pod in pods:
        assert {one["name"] for one in pod["spec"]["containers"]} == {"kafka", "shipper"}
        assert [one["name"] for one in pod["spec"]["initContainers"]] == ["fetch", "agent"]
        assert pod["spec"]["serviceAccountName"] == "kafka"
        assert pod["spec"]["securityContext"]["runAsUser"] == FULL["securityContext"]["runAsUser"]
    services = {body["metadata"]["name"]: body["spec"] for body in await world.list("Service")}
    assert services["demo-tls-bootstrap"]["publishNotReadyAddresses"] is True, "clients find Kafka without the sidecars"
    before = await resource_versions(world)
    await reconcile_cluster(world)
    assert await resource_versions(world) == before, (
        "nothing is written again, whatever Kubernetes has added by default"
    )


async def test_nodes_wait_for_the_objects_that_a_template_refers_to_and_then_restart_once_each(world: World) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    running = world.nodes.revisions()
    await apply_cluster(world, template=OWN_USER)
    for _ in range(5):
        await reconcile_cluster(world)
    assert world.nodes.revisions() == running
    ready = await ready_condition(world)
    assert ready["status"] == "False"
    for name in ("ConfigMap company-ca", "PersistentVolumeClaim archive", "Secret passwords", "ServiceAccount kafka"):
        assert name in ready["message"]

    await make_all_that_is_named(world)
    seen = {pod: {uid} for pod, uid in running.items()}
    world.nodes.most_down = 0
    for _ in range(40):
        await reconcile_cluster(world)
        for pod, uid in world.nodes.revisions().items():
            seen[pod].add(uid)
    assert (await ready_condition(world))["status"] == "True"
    assert world.nodes.most_down == 1
    assert {len(lives) for lives in seen.values()} == {2}, "one restart for all of the change"


async def test_fields_removed_from_the_template_are_removed_from_the_pods(world: World) -> None:
    await make_all_that_is_named(world)
    await apply_cluster(world, template=OWN_USER)
    await settle_cluster(world)
    await apply_cluster(world)
    await settle_cluster(world)
    for pod in await world.list("Pod"):
        spec = pod["spec"]
        assert spec.get("serviceAccountName", "default") == "default"
        assert len(spec["containers"]) == 1
        assert "initContainers" not in spec
        volumes = {volume["name"] for volume in spec["volumes"]}
        assert volumes == {"config", "data", "identity", "sluice-listeners", "tls", "tmp"}
        assert {one["name"] for one in container_of(pod, "kafka")["env"]} - {"SLUICE_RACK"} == {
            "KAFKA_HEAP_OPTS",
            "NODE_ID",
            "PROCESS_ROLES",
        }


async def test_a_node_whose_secret_was_deleted_is_not_restarted_for_another_change(world: World) -> None:
    await create(world, "Secret", "login", stringData={"password": "x"})
    login = {"env": [{"name": "LOGIN", "valueFrom": {"secretKeyRef": {"name": "login", "key": "password"}}}]}
    await apply_cluster(world, template=login)
    await settle_cluster(world)
    running = world.nodes.revisions()
    await world.as_user.delete("v1", "Secret", world.namespace, "login")
    await reconcile_cluster(world)
    assert (await ready_condition(world))["reason"] == "NodeCannotRestart"
    await apply_cluster(world, template={**login, "labels": {"team": "data"}})
    for _ in range(5):
        await reconcile_cluster(world)
    assert world.nodes.revisions() == running
    assert "Secret login" in (await ready_condition(world))["message"]
