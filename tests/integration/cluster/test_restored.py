"""A backup of a cluster that is restored into another namespace, on a real API server."""

from pathlib import Path

import pytest

from harness.integration.world import World, open_world
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError
from tests.integration.support.clusters import (
    apply_cluster,
    settle_cluster,
)


async def restore(original: World, copy: World) -> None:
    """Volumes and Secrets, as a backup tool brings them back under another namespace."""
    for kind in ("PersistentVolumeClaim", "Secret"):
        for body in await original.list(kind):
            meta = {key: value for key, value in body["metadata"].items() if key in ("name", "labels", "annotations")}
            spec = {key: body[key] for key in ("data", "spec") if key in body}
            restored = {"apiVersion": "v1", "kind": kind, "metadata": {**meta, "namespace": copy.namespace}, **spec}
            await copy.as_user.create(restored)


async def test_a_backup_restored_into_another_namespace_starts_no_node_and_the_original_keeps_running(
    world: World, kubeconfig: Path
) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    async with open_world(kubeconfig) as copy:
        await restore(world, copy)
        await apply_cluster(copy)
        copy.index.put(await copy.body(copy.cluster))
        with pytest.raises(
            UserError, match=f"belong to namespace {world.namespace}, so Sluice doesn't start any Kafka node"
        ) as refused:
            await copy.reconcilers["MessagingCluster"].reconcile([copy.cluster])
        assert refused.value.reason is Reason.IDENTITY_MISMATCH
        assert await copy.list("StatefulSet", "apps/v1") == []
    await settle_cluster(world)
