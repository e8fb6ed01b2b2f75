"""Volumes of a cluster on a real API server: they grow, and are never made smaller."""

import pytest

from harness.integration.world import World
from tests.integration.support.clusters import (
    apply_cluster,
    ready_condition,
    reconcile_cluster,
    settle_cluster,
)


async def _storage(world: World, size: str, class_name: str) -> None:
    pool = {"name": "nodes", "roles": ["controller", "broker"], "replicas": 3}
    await apply_cluster(world, nodePools=[{**pool, "storage": {"size": size, "storageClassName": class_name}}])


async def _volumes_have(world: World, size: str) -> None:
    """What a storage driver writes when a volume has its size."""
    status = {"phase": "Bound", "capacity": {"storage": size}}
    for claim in await world.list("PersistentVolumeClaim"):
        name = claim["metadata"]["name"]
        await world.as_user.patch(
            "v1", "PersistentVolumeClaim", world.namespace, name, {"status": status}, subresource="status"
        )


@pytest.mark.parametrize("grows", [True, False])
async def test_volumes_grow_under_running_nodes_if_their_class_allows_it(world: World, grows: bool) -> None:
    class_name = f"{world.namespace}-{grows}".lower()
    await world.as_user.create(
        {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": {"name": class_name},
            "provisioner": "disks.example",
            "allowVolumeExpansion": grows,
        }
    )
    await _storage(world, "1Gi", class_name)
    await settle_cluster(world)
    await _volumes_have(world, "1Gi")
    before = world.nodes.revisions()
    await _storage(world, "2Gi", class_name)
    await reconcile_cluster(world)
    ready = await ready_condition(world)
    if grows:
        assert ready["reason"] == "GrowingVolumes"
        assert "data-demo-nodes-0 from 1Gi to 2Gi (the storage driver hasn't started to resize it)" in ready["message"]
        await _volumes_have(world, "2Gi")
        await settle_cluster(world)
        larger = {"spec": {"resources": {"requests": {"storage": "3Gi"}}}}
        await world.as_user.patch("v1", "PersistentVolumeClaim", world.namespace, "data-demo-nodes-0", larger)
        await _volumes_have(world, "3Gi")
        await reconcile_cluster(world)
        assert (await ready_condition(world))["status"] == "True", "the size is a minimum"
        await _storage(world, "1Gi", class_name)
        await reconcile_cluster(world)
        ready = await ready_condition(world)
        assert ready["reason"] == "InvalidSpec"
        assert "data-demo-nodes-1 has a size of 2Gi, but the spec requests 1Gi" in ready["message"]
    else:
        assert ready["reason"] == "InvalidSpec"
        assert "data-demo-nodes-0 can't be expanded to 2Gi. Set storage.size back to 1Gi" in ready["message"]
        await _storage(world, "1Gi", class_name)
        await settle_cluster(world)
    assert world.nodes.revisions() == before, "nobody is restarted"
