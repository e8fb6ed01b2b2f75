"""A cluster that people stop for the night, as the guide says, on a real API server; pods and Kafka are played."""

from datetime import timedelta

from harness.integration.world import World
from sluice.api.base import API_VERSION
from tests.integration.support.clusters import (
    apply_cluster,
    ready_condition,
    reconcile_cluster,
    settle_cluster,
)


async def pause(world: World, value: str | None) -> None:
    """Set or remove the annotation that suspends reconciliation."""
    patch = {"metadata": {"annotations": {"sluice.dev/paused": value}}}
    await world.as_user.patch(API_VERSION, "MessagingCluster", world.namespace, "demo", patch)


async def test_a_cluster_that_is_paused_and_scaled_to_zero_becomes_ready_again_when_it_is_resumed(world: World) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    volumes = {body["metadata"]["uid"] for body in await world.list("PersistentVolumeClaim")}
    await pause(world, "true")
    for body in await world.list("StatefulSet", "apps/v1"):
        name = body["metadata"]["name"]
        await world.as_user.patch("apps/v1", "StatefulSet", world.namespace, name, {"spec": {"replicas": 0}})
    await world.nodes.play_kubelet()
    for _ in range(3):
        await reconcile_cluster(world)
        world.now += timedelta(hours=4)
        assert await world.list("Pod") == [], "it stays down"
        assert not any(node["ready"] for node in (await world.body(world.cluster))["status"]["nodes"])
        ready = await ready_condition(world)
        assert (ready["status"], ready["reason"]) == ("False", "Paused"), "who waits for it in the morning has to wait"

    await pause(world, None)
    status = (await settle_cluster(world))["status"]
    assert len(await world.list("Pod")) == 3
    assert "upgrade" not in status, "nobody needs a canary"
    assert not [node for node in status["nodes"] if "transfer" in node or "awaySince" in node]
    assert {body["metadata"]["uid"] for body in await world.list("PersistentVolumeClaim")} == volumes
