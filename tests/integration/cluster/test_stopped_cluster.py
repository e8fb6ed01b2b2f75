"""A cluster that people stop for the night, as the guide says, on a real API server; pods and Kafka are played."""

from __future__ import annotations

from datetime import timedelta

from sluice.api.base import API_VERSION
from tests.integration.support.cluster_world import World, world

__all__ = ["world"]


async def pause(world: World, value: str | None) -> None:
    """Set or remove the annotation that suspends reconciliation."""
    patch = {"metadata": {"annotations": {"sluice.dev/paused": value}}}
    await world.outside.patch(API_VERSION, "MessagingCluster", world.namespace, "demo", patch)


async def test_a_cluster_that_is_paused_and_scaled_to_nothing_is_ready_again_in_the_morning(world: World) -> None:
    await world.apply()
    await world.settle()
    volumes = {body["metadata"]["uid"] for body in await world.list("PersistentVolumeClaim")}
    await pause(world, "true")
    for body in await world.list("StatefulSet", "apps/v1"):
        name = body["metadata"]["name"]
        await world.outside.patch("apps/v1", "StatefulSet", world.namespace, name, {"spec": {"replicas": 0}})
    await world.play_kubelet()
    for _ in range(3):
        await world.look()
        world.now += timedelta(hours=4)
        assert await world.list("Pod") == [], "it stays down"
        assert not any(node["ready"] for node in (await world.body())["status"]["nodes"])
        ready = await world.ready()
        assert (ready["status"], ready["reason"]) == ("False", "Paused"), "who waits for it in the morning has to wait"

    await pause(world, None)
    status = (await world.settle())["status"]
    assert len(await world.list("Pod")) == 3
    assert "upgrade" not in status, "nobody needs a canary"
    assert not [node for node in status["nodes"] if "transfer" in node or "awaySince" in node]
    assert {body["metadata"]["uid"] for body in await world.list("PersistentVolumeClaim")} == volumes
