"""The operator dies after each of its writes, on a real API server; the outcome is that of an undisturbed one."""

import json
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from harness.integration.world import Killed, World, open_world
from sluice.api.base import API_VERSION
from sluice.engine.runtime.errors import WaitingError
from sluice.manifests import labels
from sluice.manifests.metadata import decode_secret
from tests.integration.support.clusters import (
    RETAINED,
    apply_cluster,
    cluster_shape,
    collect_garbage,
    ready_condition,
    reconcile_cluster,
    settle_cluster,
)

LIVES = 300
"""More than any of these stories needs."""


@pytest.fixture
async def undisturbed(kubeconfig: Path) -> AsyncIterator[World]:
    """Another namespace, where nobody dies."""
    async with open_world(kubeconfig) as made:
        yield made


@dataclass
class Witness:
    """Everything that a node could ever have been formatted with, or could have trusted."""

    clusters: set[str] = field(default_factory=set)
    directories: set[frozenset[tuple[str, str]]] = field(default_factory=set)
    authorities: set[tuple[str, str]] = field(default_factory=set)

    async def record(self, world: World) -> None:
        """Note what there is now."""
        for secret in await world.list("Secret"):
            data = decode_secret(secret)
            if secret["metadata"]["name"] == "demo-identity":
                self.clusters.add(data["cluster-id"])
                # Once the cluster has logins, another entry keeps releases without them from reading the Secret.
                by_node = json.loads(data["directories"])
                self.directories.add(frozenset(entry for entry in by_node.items() if entry[0].isdecimal()))
            if "clients-ca.pem" in data:
                self.authorities.add((data["cluster-ca.pem"], data["clients-ca.pem"]))
        for claim in await world.list("PersistentVolumeClaim"):
            self.clusters.add(claim["metadata"]["annotations"][labels.CLUSTER_ID_ANNOTATION])

    def saw_one_of_each(self) -> bool:
        """Whether there has only ever been one cluster."""
        return len(self.clusters) == len(self.directories) == len(self.authorities) == 1


async def die_after_every_write(world: World, witness: Witness) -> int:
    """Let each operator do one write and no more, until one has nothing left to do; how many died.

    Garbage of a deleted cluster is collected meanwhile, an object after each death.
    """
    deaths = 0
    for _ in range(LIVES):
        world.restart_operator()
        world.fence.writes, world.fence.limit = 0, 1
        waits = False
        try:
            await reconcile_cluster(world)
        except Killed:
            deaths += 1
            await world.nodes.play_kubelet()
        except WaitingError:
            waits = True
        await witness.record(world)
        collected = await collect_garbage(world, 1)
        if not (world.fence.writes or waits or collected) and (await ready_condition(world))["status"] == "True":
            world.fence.limit = None
            return deaths
    raise AssertionError(f"no end after {LIVES} lives: {(await world.body(world.cluster)).get('status')}")


async def retained(world: World) -> dict[str, dict[str, str]]:
    """Values of what outlives a cluster, and the UIDs of it and of the volumes."""
    found: dict[str, dict[str, str]] = {}
    for name in RETAINED:
        secret = await world.as_user.get("v1", "Secret", world.namespace, name)
        assert secret is not None
        found[name] = {**decode_secret(secret), "uid": secret["metadata"]["uid"]}
    claims = await world.list("PersistentVolumeClaim")
    return found | {"claims": {claim["metadata"]["name"]: claim["metadata"]["uid"] for claim in claims}}


async def test_a_cluster_is_created_once_although_the_operator_is_killed_after_every_write(
    world: World, undisturbed: World
) -> None:
    await apply_cluster(undisturbed)
    await settle_cluster(undisturbed)
    await apply_cluster(world)
    witness = Witness()
    deaths = await die_after_every_write(world, witness)
    assert deaths > 25, "one for each object, and for what is written down of them"
    assert await cluster_shape(world) == await cluster_shape(undisturbed)
    assert witness.saw_one_of_each(), witness
    assert world.nodes.kafka.defaults == undisturbed.nodes.kafka.defaults
    body = await settle_cluster(world)
    assert body["status"]["clusterId"] in witness.clusters
    assert (
        decode_secret(await world.as_user.get("v1", "Secret", world.namespace, "demo-identity"))["bootstrapped"]
        == "true"
    )


async def test_a_recreated_cluster_keeps_its_identity_although_the_operator_is_killed_after_every_write(
    world: World,
) -> None:
    await apply_cluster(world)
    first = await settle_cluster(world)
    witness = Witness()
    await witness.record(world)
    shape, kept = await cluster_shape(world), await retained(world)
    await world.as_user.delete(API_VERSION, "MessagingCluster", world.namespace, "demo")
    await apply_cluster(world)
    assert await die_after_every_write(world, witness) > 10, "fewer, as what waits for garbage to go doesn't die"
    assert await cluster_shape(world) == shape
    assert await retained(world) == kept
    assert witness.saw_one_of_each(), witness
    body = await settle_cluster(world)
    assert body["metadata"]["uid"] != first["metadata"]["uid"]
    assert body["status"]["clusterId"] == first["status"]["clusterId"]


async def test_data_is_deleted_with_its_cluster_although_the_operator_is_killed_after_every_write(world: World) -> None:
    await apply_cluster(world, deletionPolicy="Delete")
    await settle_cluster(world)
    await world.as_user.delete(API_VERSION, "MessagingCluster", world.namespace, "demo")
    volumes_left: list[int] = []
    for _ in range(LIVES):
        world.restart_operator()
        world.fence.writes, world.fence.limit = 0, 1
        if not await world.list("MessagingCluster", API_VERSION):
            break
        identity = await world.as_user.get("v1", "Secret", world.namespace, "demo-identity")
        claims = await world.list("PersistentVolumeClaim")
        volumes_left.append(sum("deletionTimestamp" not in claim["metadata"] for claim in claims))
        assert identity is not None or volumes_left[-1] == 0, "volumes without their identity"
        with suppress(Killed):
            await reconcile_cluster(world)
    assert volumes_left == [3, 2, 1, 0, 0, 0, 0, 0, 0, 0], "three volumes, six Secrets, and the finalizer"
    for name in RETAINED:
        assert await world.as_user.get("v1", "Secret", world.namespace, name) is None
