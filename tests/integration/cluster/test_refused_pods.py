"""Nodes on a real API server whose policies refuse or change their pods."""

import copy
from typing import Any

import pytest

from harness.integration.world import World
from sluice.kube.object_events import list_events
from sluice.manifests.pods import container_of
from sluice.plan.pod_start_problems import find_refusal
from sluice.versions import DEFAULT_KAFKA_VERSION
from tests.integration.support.clusters import (
    apply_cluster,
    ready_condition,
    reconcile_cluster,
    settle_cluster,
)


async def tell_refusal(world: World, stateful_set: dict[str, Any]) -> None:
    """Write the Event of a controller, which uses the older API."""
    about = {part: stateful_set["metadata"][part] for part in ("namespace", "name", "uid")}
    event = {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"namespace": world.namespace, "name": about["name"]},
        "involvedObject": {"apiVersion": "apps/v1", "kind": "StatefulSet", **about},
        "type": "Warning",
        "reason": "FailedCreate",
        "message": "exceeded quota: compute",
        "lastTimestamp": "2026-11-24T00:00:00Z",
    }
    await world.as_user.create(event)


async def test_the_event_for_a_rejected_pod_is_found_only_for_its_own_stateful_set(world: World) -> None:
    await apply_cluster(world)
    assert (await world.body(world.cluster))["status"] == {"observedGeneration": -1}
    await settle_cluster(world)
    refused, other, *_ = await world.list("StatefulSet", "apps/v1")
    await tell_refusal(world, refused)
    assert find_refusal(await list_events(world.kube, refused)) == "exceeded quota: compute"
    assert await list_events(world.kube, other) == []


async def test_an_image_that_a_policy_rewrites_is_kept_and_a_manual_edit_is_reverted(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    apply, applied = world.kube.apply, []

    async def apply_through_policy(body: dict[str, Any]) -> dict[str, Any]:
        """As with admission, the changed field belongs to the manager that applies."""
        if body["kind"] == "StatefulSet":
            body = copy.deepcopy(body)
            body["spec"]["template"]["spec"]["containers"][0]["image"] = "mirror.example/sluice-broker:1"
            applied.append(body["metadata"]["name"])
        return await apply(body)

    await apply_cluster(world)
    with monkeypatch.context() as policy:
        policy.setattr(world.kube, "apply", apply_through_policy)
        await settle_cluster(world)
        applied.clear()
        await reconcile_cluster(world)
        assert applied == []

    edited, *_ = await world.list("StatefulSet", "apps/v1")
    name, template = edited["metadata"]["name"], edited["spec"]["template"]
    image = world.settings.broker_image_for(DEFAULT_KAFKA_VERSION)
    template["spec"]["containers"][0]["image"] = f"elsewhere.example/{image}"
    await world.as_user.patch("apps/v1", "StatefulSet", world.namespace, name, {"spec": {"template": template}})
    await reconcile_cluster(world)
    reverted, *_ = await world.list("StatefulSet", "apps/v1")
    assert container_of(reverted, "kafka")["image"] == image


@pytest.mark.parametrize(("part", "more"), [("containers", {}), ("initContainers", {"restartPolicy": "Always"})])
async def test_clients_find_brokers_regardless_of_the_state_of_an_injected_sidecar(
    world: World, part: str, more: dict[str, str]
) -> None:
    async def is_published_unready() -> bool:
        (bootstrap,) = [one for one in await world.list("Service") if one["metadata"]["name"] == "demo-tls-bootstrap"]
        return bool(bootstrap["spec"].get("publishNotReadyAddresses"))

    await apply_cluster(world)
    await settle_cluster(world)
    assert not await is_published_unready()
    for pod in await world.list("Pod"):
        meta = {field: pod["metadata"][field] for field in ("namespace", "name", "labels", "annotations")}
        await world.as_user.delete("v1", "Pod", world.namespace, meta["name"], grace=0)
        spec = {**pod["spec"], part: [{"name": "mesh", "image": "mesh", **more}, *pod["spec"].get(part, ())]}
        await world.as_user.create({"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec})
    await reconcile_cluster(world)
    assert await is_published_unready()


@pytest.mark.parametrize(("has_run", "refused"), [(False, 3), (True, 1), (True, 2), (True, 3)])
async def test_nodes_whose_pods_a_quota_rejects_get_the_corrected_spec(
    world: World, has_run: bool, refused: int
) -> None:
    await apply_cluster(world)
    if has_run:
        await settle_cluster(world)
    world.nodes.admits = lambda stateful_set: "cpu" in container_of(stateful_set, "kafka")["resources"]["limits"]
    await reconcile_cluster(world)
    for stateful_set in (await world.list("StatefulSet", "apps/v1"))[-refused:]:
        await world.as_user.delete("v1", "Pod", world.namespace, f"{stateful_set['metadata']['name']}-0")
        await tell_refusal(world, stateful_set)
    await world.nodes.play_kubelet()
    await reconcile_cluster(world)
    assert "Kubernetes rejected its pod: exceeded quota" in (await ready_condition(world))["message"]

    (pool,) = (await world.body(world.cluster))["spec"]["nodePools"]
    pool["resources"]["limits"]["cpu"] = "1"
    await apply_cluster(world, nodePools=[pool])
    await settle_cluster(world)
    assert [world.nodes.admits(pod) for pod in await world.list("Pod")] == [True] * 3
    assert world.nodes.most_down <= refused
