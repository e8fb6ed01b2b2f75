"""A cluster that can't begin as it was created, since its StorageClass is wrong or there are too few machines."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.api.cluster import NodePool
from sluice.engine.cluster.identity import ensure_identity
from sluice.manifests.metadata import decode_secret
from sluice.manifests.statefulset import volume_claim
from sluice.plan.cluster.nodes import identity
from sluice.plan.cluster.nodes.desired_kafka_nodes import first_controllers_problem
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from sluice.plan.cluster.storage.volumes import waits_for_another_class
from tests.unit.engine.cluster.clusters import load_objects, make_cluster


def pool(name: str, replicas: int, storage_class: str = "fast") -> dict[str, Any]:
    storage = {"size": "1Gi", "storageClassName": storage_class}
    return {"name": name, "roles": ["controller", "broker"], "replicas": replicas, "storage": storage}


async def begin(world: World, *pools: dict[str, Any]) -> ClusterIdentity:
    """The identity after a reconciliation, and a claim for each node."""
    cluster = make_cluster(nodePools=list(pools))
    found = await ensure_identity(world.context, await load_objects(world, cluster))
    for node in identity.nodes_of("demo", "ns", cluster.spec.node_pools or [], found.pools):
        claim = volume_claim(node, cluster_id=found.cluster_id, format_version=found.format_version)
        await world.context.kube.create_if_absent(claim)
    return found


def claims(world: World) -> set[str]:
    return {body["metadata"]["name"] for body in world.kubernetes.peek_all("PersistentVolumeClaim")}


@pytest.mark.parametrize("other", [pool("right", 3, "standard"), pool("wrong", 1)])
async def test_what_never_had_a_volume_begins_again_as_the_spec_says_now(world: World, other: dict[str, Any]) -> None:
    first = await begin(world, pool("wrong", 3))
    again = await begin(world, other)
    assert again.cluster_id == first.cluster_id
    names = set(identity.first_controllers(again).values())
    assert names == {name.removeprefix("data-") for name in claims(world)}
    assert len(names) == other["replicas"]
    assert (
        decode_secret(world.kubernetes.get("Secret", "ns", "demo-identity"))["initial-controllers"]
        == again.initial_controllers
    )
    assert await begin(world, other) == again, "and only once"


async def test_what_may_hold_data_stays_and_the_condition_says_how_to_go_on(world: World) -> None:
    first = await begin(world, pool("nodes", 3))
    world.kubernetes.merge("PersistentVolumeClaim", "ns", "data-demo-nodes-0", {"spec": {"volumeName": "pv-1"}})
    found = await begin(world, pool("nodes", 1))
    assert found == first
    assert len(claims(world)) == 3
    pools = [NodePool.model_validate(pool("nodes", 1))]
    problem = first_controllers_problem(found, pools)
    assert problem is not None
    assert problem.message.startswith("controllers demo-nodes-1, demo-nodes-2 are still needed")
    ready = replace(found, bootstrapped=True)
    assert first_controllers_problem(ready, pools) is None


@pytest.mark.parametrize(
    ("spec", "wanted", "again"),
    [
        pytest.param({"storageClassName": "fast"}, "standard", True, id="it waits for a class that was corrected"),
        pytest.param({"storageClassName": "fast"}, "fast", False, id="it waits for the right one"),
        pytest.param({"storageClassName": "fast", "volumeName": "pv"}, "standard", False, id="it has a volume"),
        pytest.param({"storageClassName": "fast"}, None, False, id="it may name the default class"),
    ],
)
def test_only_a_claim_without_a_volume_gets_another_class(
    spec: dict[str, Any], wanted: str | None, again: bool
) -> None:
    assert waits_for_another_class({"spec": spec}, wanted) is again
