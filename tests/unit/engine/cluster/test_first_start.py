"""A cluster that can't begin as it was created, since its StorageClass is wrong or there are too few machines."""

from dataclasses import replace
from typing import Any

import pytest

from harness.simulated_engine.world import World, refuse_writes
from sluice.api.cluster import NodePool
from sluice.api.objects import Key
from sluice.engine.cluster.identity import ensure_identity
from sluice.engine.cluster.objects import record_identity
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.manifests import labels
from sluice.manifests.metadata import decode_secret
from sluice.manifests.statefulset import volume_claim
from sluice.plan.cluster.nodes import identity
from sluice.plan.cluster.nodes.desired_kafka_nodes import first_controllers_problem
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from sluice.plan.cluster.storage.volumes import waits_for_another_class
from tests.unit.engine.cluster.clusters import load_objects, make_cluster
from tests.unit.engine.cluster.found_objects import OURS, make_object
from tests.unit.engine.cluster.zoned_nodes import CLAIM, apply_pools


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


FIRST_CLAIM = Key(CLAIM, "ns", "data-demo-nodes-0")


def list_deleted(world: World) -> list[str]:
    return [write.key.name for write in world.writes if write.verb == "delete"]


async def change_identity(world: World, found: ClusterIdentity, **changes: Any) -> None:
    await record_identity(await load_objects(world, make_cluster()), replace(found, **changes))


@pytest.mark.parametrize(("phases", "is_kept"), [(["Pending"], False), (["Pending", "Running"], True)])
async def test_a_cluster_begins_again_without_its_stateful_sets_unless_a_pod_runs(world, phases, is_kept):
    await begin(world, pool("nodes", 3))
    world.kubernetes.put(make_object("StatefulSet", "demo-nodes-0", OURS))
    for phase in phases:
        world.kubernetes.put(make_object("Pod", phase.lower(), OURS) | {"status": {"phase": phase}})
    await begin(world, pool("nodes", 1))
    assert ("demo-nodes-0" not in list_deleted(world), len(claims(world)) == 3) == (is_kept, is_kept)


async def test_a_cluster_that_has_had_a_quorum_never_begins_again(world):
    await change_identity(world, await begin(world, pool("nodes", 3)), bootstrapped=True)
    await begin(world, pool("nodes", 1))
    assert list_deleted(world) == []


async def test_a_cluster_that_has_not_started_begins_again_only_for_other_controllers_or_another_format(world):
    first = await begin(world, pool("nodes", 1))
    world.kubernetes.journal.clear()
    await begin(world, pool("nodes", 1))
    assert world.writes == []
    await change_identity(world, first, format_version="4.0.0")
    assert (await begin(world, pool("nodes", 1))).format_version == first.format_version
    assert list_deleted(world) == [FIRST_CLAIM.name]


async def test_a_new_pool_gets_no_volumes_until_its_ids_are_recorded(world):
    await apply_pools(world, pool("nodes", 1))
    pools = [pool("nodes", 1), pool("more", 1) | {"roles": ["broker"]}]
    world.kubernetes.delete(*FIRST_CLAIM, force=True)
    refuse_writes(world.kubernetes, Key("Secret", "ns", "demo-identity"), 403, "Forbidden", "denied")
    await apply_pools(world, *pools)
    assert claims(world) == {FIRST_CLAIM.name}
    world.kubernetes.before_write = None
    await apply_pools(world, *pools)
    assert claims(world) == {FIRST_CLAIM.name, "data-demo-more-100"}


@pytest.mark.parametrize(
    ("has_started", "metadata", "is_deleted"),
    [
        (False, {}, True),
        (True, {}, False),
        (True, {"annotations": {labels.RETIRED_ANNOTATION: "earlier"}}, True),
        (False, {"deletionTimestamp": "2026-11-24T00:00:00Z", "finalizers": ["example.com/wait"]}, False),
    ],
    ids=["a new cluster", "in use", "retired", "being deleted"],
)
async def test_an_unbound_claim_of_another_class_is_deleted_only_if_no_node_uses_it(
    world, has_started, metadata, is_deleted
):
    await change_identity(world, await begin(world, pool("nodes", 1)), bootstrapped=has_started)
    claim = world.get(FIRST_CLAIM)
    claim["metadata"] |= metadata
    world.kubernetes.put(claim)
    await apply_pools(world, pool("nodes", 1, "standard"))
    assert list_deleted(world) == [FIRST_CLAIM.name] * is_deleted


async def test_a_retired_volume_is_in_use_again_when_its_node_returns(world):
    await begin(world, pool("nodes", 1))
    world.kubernetes.merge(*FIRST_CLAIM, {"metadata": {"annotations": {labels.RETIRED_ANNOTATION: "earlier"}}})
    await apply_pools(world, pool("nodes", 1))
    assert labels.RETIRED_ANNOTATION not in world.get(FIRST_CLAIM)["metadata"]["annotations"]
    world.kubernetes.journal.clear()
    await apply_pools(world, pool("nodes", 1))
    assert FIRST_CLAIM not in [write.key for write in world.writes]


async def test_an_identity_that_was_copied_from_another_namespace_is_refused(world):
    found = await begin(world, pool("nodes", 1))
    await change_identity(world, found, initial_controllers=found.initial_controllers.replace(".ns.", ".elsewhere."))
    with pytest.raises(UserError):
        await begin(world, pool("nodes", 1))


async def test_a_claim_that_goes_with_an_earlier_cluster_is_neither_used_nor_deleted(world):
    await begin(world, pool("nodes", 1))
    world.kubernetes.runs_controllers = False
    owners = make_object(CLAIM, FIRST_CLAIM.name, OURS, "earlier")["metadata"]["ownerReferences"]
    world.kubernetes.merge(*FIRST_CLAIM, {"metadata": {"ownerReferences": owners}})
    with pytest.raises(WaitingError):
        await apply_pools(world, pool("nodes", 1, "standard"))
    assert list_deleted(world) == []


async def test_a_restore_does_not_use_an_identity_that_has_outlived_its_volumes(world):
    await change_identity(world, await begin(world, pool("nodes", 1)), bootstrapped=True)
    world.kubernetes.delete(*FIRST_CLAIM, force=True)
    cluster = make_cluster(nodePools=[pool("nodes", 1)], restoreFrom={"archive": {"name": "main"}})
    with pytest.raises(UserError):
        await ensure_identity(world.context, await load_objects(world, cluster))
