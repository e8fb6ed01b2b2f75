"""Nodes get the classes for logins by one roll, and keep them; on a real API server, with played pods and Kafka."""

from __future__ import annotations

from sluice.plan.cluster.broker_config import has_logins
from tests.integration.support.cluster_world import World, world

__all__ = ["world"]


async def with_classes(world: World) -> list[bool]:
    """Of each pod, whether its configuration has them."""
    files = {body["metadata"]["name"]: body["data"] for body in await world.list("ConfigMap")}
    return [
        any(
            has_logins(files[volume["configMap"]["name"]].get("server.properties", ""))
            for volume in pod["spec"]["volumes"]
            if volume.get("configMap", {}).get("name") in files
        )
        for pod in await world.list("Pod")
    ]


async def test_logins_begin_when_the_last_node_understands_them_and_outlast_the_field(world: World) -> None:
    await world.apply()
    assert "logins" not in (await world.settle())["status"]
    assert await with_classes(world) == [False] * 3

    await world.apply(keys={})
    world.most_down = 0
    for _ in range(40):
        world.restart_operator()
        await world.look()
        if (await world.body())["status"].get("logins"):
            break
    assert await with_classes(world) == [True] * 3
    status = (await world.body())["status"]
    assert (status["logins"], status["upgrade"]["phase"], world.most_down) == (True, "Complete", 1)

    revisions = world.revisions()
    await world.apply(keys={"users": {"passwordLifetime": "30d"}})
    await world.settle()
    await world.apply()
    assert (await world.settle())["status"]["logins"]
    assert "spec.keys was removed, but nodes keep the classes" in (await world.ready())["message"]
    assert world.revisions() == revisions


async def test_a_roll_that_is_taken_back_hands_out_no_logins(world: World) -> None:
    await world.apply()
    await world.settle()
    await world.apply(keys={})
    while not any(await with_classes(world)):
        await world.look()
    await world.apply()
    assert "logins" not in (await world.settle())["status"]
    assert await with_classes(world) == [False] * 3
