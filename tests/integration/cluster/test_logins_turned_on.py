"""One rolling restart gives nodes the classes for logins. The API server is real, and pods and Kafka are simulated."""

from contextlib import suppress
from datetime import timedelta
from itertools import count
from unittest.mock import AsyncMock

import pytest

from harness.integration.world import Killed, World
from sluice.api.base import API_VERSION
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.cluster.config.broker_config import has_logins
from tests.integration.support.clusters import (
    PLAIN_IMAGE,
    apply_cluster,
    ready_condition,
    reconcile_cluster,
    settle_cluster,
    settle_without_keys,
)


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


async def test_logins_are_enabled_when_the_last_node_supports_them_and_spec_keys_restarts_nothing(
    world: World,
) -> None:
    assert "logins" not in (await settle_without_keys(world))["status"]
    assert "runs without key rotation" in (await ready_condition(world))["message"]
    assert await with_classes(world) == [False] * 3

    await apply_cluster(world)
    world.nodes.most_down = 0
    for _ in range(40):
        world.restart_operator()
        await reconcile_cluster(world)
        if (await world.body(world.cluster))["status"].get("logins"):
            break
    assert await with_classes(world) == [True] * 3
    status = (await world.body(world.cluster))["status"]
    assert (status["logins"], status["upgrade"]["phase"], world.nodes.most_down) == (True, "Complete", 1)

    await reconcile_cluster(world)
    await settle_cluster(world)
    revisions = world.nodes.revisions()
    await apply_cluster(world, keys={"users": {"passwordLifetime": "30d"}})
    await settle_cluster(world)
    await apply_cluster(world)
    assert (await settle_cluster(world))["status"]["logins"]
    assert world.nodes.revisions() == revisions


async def test_getting_keys_restarts_each_node_twice_and_later_only_a_new_quorum_ca_restarts_nodes(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    pods: set[str] = set()

    async def look_and_die_at_every_write() -> None:
        """Each operator gets one write done; more only where the next one repeats it."""
        for deaths in count():
            world.restart_operator()
            world.fence.writes, world.fence.limit = 0, 1 + deaths // 10
            with suppress(Killed):
                await reconcile_cluster(world)
                world.fence.limit = None
                return
            await world.nodes.play_kubelet()
            pods.update(world.nodes.revisions().values())

    async def restarts_until_at_rest() -> int:
        pods.clear()
        pods.update(world.nodes.revisions().values())
        for _ in range(40):
            await look_and_die_at_every_write()
            pods.update(world.nodes.revisions().values())
            status = (await world.body(world.cluster))["status"]
            busy = any("underWay" in one for one in status.get("keys", {}).values())
            if "keys" in status and not busy and (await ready_condition(world))["status"] == "True":
                return len(pods) - 3
        raise AssertionError(f"not at rest: {status}")

    await settle_without_keys(world)
    await apply_cluster(world)
    assert await restarts_until_at_rest() == 6

    world.now += timedelta(days=300)
    before = (await world.body(world.cluster))["status"]["keys"]
    assert await restarts_until_at_rest() == 0
    assert (await world.body(world.cluster))["status"]["keys"]["certificates"]["since"] > before["certificates"][
        "since"
    ]

    no_audit_log = AsyncMock(side_effect=KafkaUnreachableError("it is played"))
    monkeypatch.setattr("sluice.engine.runtime.audit.protect_internal_topics", no_audit_log)
    request = {"metadata": {"annotations": {"sluice.dev/rotate-quorum-ca": "now"}}}
    await world.as_user.patch(API_VERSION, "MessagingCluster", world.namespace, "demo", request)
    assert await restarts_until_at_rest() == 3
    assert world.nodes.most_down == 1


async def test_a_reverted_rolling_restart_does_not_enable_logins(world: World) -> None:
    await settle_without_keys(world)
    await apply_cluster(world)
    while not any(await with_classes(world)):
        await reconcile_cluster(world)
    await apply_cluster(world, image=PLAIN_IMAGE)
    assert "logins" not in (await settle_cluster(world))["status"]
    assert await with_classes(world) == [False] * 3
