"""The deletion policy decides whether a deleted cluster's data is kept, even if the operator was down."""

from typing import Any

import pytest

from harness.integration.world import Body, World
from sluice.api.base import API_VERSION
from sluice.kube.remove_finalizers import remove_finalizers
from sluice.manifests import labels
from sluice.manifests.metadata import decode_secret
from tests.integration.support.clusters import (
    RETAINED,
    apply_cluster,
    collect_garbage,
    ready_condition,
    reconcile_cluster,
    reconcile_until_removed,
    settle_cluster,
)

FINALIZER = "sluice.dev/messagingcluster"


async def data(world: World) -> list[Body]:
    """Volumes and Secrets that can outlive a cluster, as far as nobody has deleted them."""
    secrets = [await world.as_user.get("v1", "Secret", world.namespace, name) for name in RETAINED]
    bodies = [*await world.list("PersistentVolumeClaim"), *filter(None, secrets)]
    # Kubernetes lets go of a volume that is being deleted when no pod uses it; nobody does that here.
    return [body for body in bodies if "deletionTimestamp" not in body["metadata"]]


def uids(bodies: list[Body]) -> set[str]:
    """Which objects there are."""
    return {body["metadata"]["uid"] for body in bodies}


async def delete(world: World, **options: Any) -> None:
    """Delete the MessagingCluster as a user does."""
    await world.as_user.delete(API_VERSION, "MessagingCluster", world.namespace, "demo", **options)


async def gone(world: World) -> bool:
    """Whether the MessagingCluster is gone; what it owned goes with it."""
    there = await world.list("MessagingCluster", API_VERSION)
    if not there:
        await collect_garbage(world)
    return not there


async def owned_as_by_the_first_release(world: World) -> None:
    """Make the cluster the owner of its data, as an operator of the first release did with ``Delete``."""
    cluster = await world.body(world.cluster)
    owner = {"apiVersion": API_VERSION, "kind": "MessagingCluster", "name": "demo", "uid": cluster["metadata"]["uid"]}
    for body in await data(world):
        patch = {"metadata": {"ownerReferences": [owner]}}
        await world.as_user.patch("v1", body["kind"], world.namespace, body["metadata"]["name"], patch)
    patch = {"metadata": {"finalizers": None}}
    await world.as_user.patch(API_VERSION, "MessagingCluster", world.namespace, "demo", patch)


async def test_data_is_kept_if_the_policy_is_retain_at_deletion_although_the_operator_was_down(
    world: World,
) -> None:
    await apply_cluster(world, deletionPolicy="Delete")
    await settle_cluster(world)
    before = await data(world)
    assert not any(body["metadata"].get("ownerReferences") for body in before), "Kubernetes would delete it"
    await apply_cluster(world, deletionPolicy="Retain")
    await delete(world)
    assert not await gone(world), "it waits for the operator"
    world.restart_operator()
    await reconcile_cluster(world)
    assert await gone(world)
    assert uids(await data(world)) == uids(before)


async def test_a_cluster_that_retains_its_data_is_deleted_without_the_operator(world: World) -> None:
    await apply_cluster(world, deletionPolicy="Delete")
    assert (await settle_cluster(world))["metadata"]["finalizers"] == [FINALIZER]
    await apply_cluster(world, deletionPolicy="Retain")
    assert "finalizers" not in (await settle_cluster(world))["metadata"]
    before = await data(world)
    await delete(world)
    assert await gone(world)
    assert uids(await data(world)) == uids(before)


async def test_data_with_held_topics_is_kept_although_the_deletion_policy_is_delete(world: World) -> None:
    more = {"name": "more", "roles": ["broker"], "replicas": 1, "storage": {"size": "1Gi"}}
    await apply_cluster(world, deletionPolicy="Delete")
    pools = (await settle_cluster(world))["spec"]["nodePools"]
    await apply_cluster(world, deletionPolicy="Delete", nodePools=[*pools, more])
    await settle_cluster(world)
    before = await data(world)
    metadata = {"name": "case", "namespace": world.namespace, "uid": "1", "resourceVersion": "1"}
    spec = {"clusterRef": {"name": "demo"}, "topics": ["orders"], "reason": "case 4711"}
    status = {"topics": [{"name": "orders"}]}
    world.index.put({"kind": "RetentionHold", "metadata": metadata, "spec": spec, "status": status})
    await apply_cluster(world, deletionPolicy="Delete", nodePools=pools)
    await reconcile_until_removed(world, "demo-more-100")
    await delete(world)  # somebody has removed the admission policy that refuses it
    await reconcile_cluster(world)
    assert await gone(world)
    assert uids(await data(world)) == uids(before)


@pytest.mark.parametrize("paused", ["false", "true"])
async def test_owner_references_from_the_first_release_are_removed_in_the_first_reconciliation(
    paused: str, world: World
) -> None:
    more = {"name": "more", "roles": ["broker"], "replicas": 1, "storage": {"size": "1Gi"}}
    await apply_cluster(world, deletionPolicy="Delete")
    pools = (await settle_cluster(world))["spec"]["nodePools"]
    await apply_cluster(world, deletionPolicy="Delete", nodePools=[*pools, more])
    await settle_cluster(world)
    await apply_cluster(world, deletionPolicy="Delete")  # the pool leaves the spec, and its broker is still there
    await owned_as_by_the_first_release(world)
    patch = {"metadata": {"annotations": {"sluice.dev/paused": paused}}}
    await world.as_user.patch(API_VERSION, "MessagingCluster", world.namespace, "demo", patch)

    world.restart_operator()
    await reconcile_cluster(world)
    found = await data(world)
    assert len(found) == 4 + len(RETAINED)
    assert not any(body["metadata"].get("ownerReferences") for body in found)
    assert (await world.body(world.cluster))["metadata"]["finalizers"] == [FINALIZER]
    if paused == "true":
        assert (await ready_condition(world))["reason"] == "Paused"


async def test_volumes_of_removed_pools_are_deleted_too_and_volumes_of_another_cluster_are_kept(world: World) -> None:
    await apply_cluster(world, deletionPolicy="Delete")
    await settle_cluster(world)
    [first, second, _] = await world.list("PersistentVolumeClaim")
    for body, name, note in ((first, "data-demo-former-100", None), (second, "data-demo-strange-101", "another")):
        marks, notes = body["metadata"]["labels"], body["metadata"]["annotations"]
        kept = {labels.CLUSTER_ID_ANNOTATION: note or notes[labels.CLUSTER_ID_ANNOTATION]}
        kept[labels.RETIRED_ANNOTATION] = "2026-11-24T00:00:00Z"
        meta = {"name": name, "namespace": world.namespace, "labels": marks, "annotations": kept}
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        await world.as_user.create(
            {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": meta, "spec": spec}
        )
    await delete(world)
    await reconcile_cluster(world)
    assert await gone(world)
    assert [body["metadata"]["name"] for body in await data(world)] == ["data-demo-strange-101"]


async def test_data_is_kept_when_the_cluster_is_deleted_with_cascade_orphan(world: World) -> None:
    await apply_cluster(world, deletionPolicy="Delete")
    await settle_cluster(world)
    before = await data(world)
    # What Kubernetes does of `kubectl delete --cascade=orphan` before it takes its own finalizer off.
    for body in await world.list("StatefulSet", "apps/v1"):
        patch = {"metadata": {"ownerReferences": None}}
        await world.as_user.patch("apps/v1", "StatefulSet", world.namespace, body["metadata"]["name"], patch)
    await delete(world)
    await reconcile_cluster(world)
    assert await gone(world)
    assert uids(await data(world)) == uids(before)


async def test_no_data_is_deleted_while_no_operator_runs(world: World) -> None:
    await apply_cluster(world, deletionPolicy="Delete")
    await settle_cluster(world)
    before = await data(world)
    await delete(world)
    assert not await gone(world)
    assert await remove_finalizers(world.as_user, (world.namespace,)) == 1, "as `helm uninstall` does"
    assert await gone(world)
    assert uids(await data(world)) == uids(before)
    assert decode_secret(next(b for b in before if b["metadata"]["name"] == "demo-identity"))["cluster-id"]
