"""``growTo`` and the claims' other fields on real API servers, whose admission rejects or drops some of them."""

from collections.abc import Mapping
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from harness.integration.world import World, open_world
from harness.local_kubernetes.embedded import binaries, control_plane
from harness.simulation.played_kafka import PlayedKafka
from sluice.kube.client import PLURALS
from sluice.plan.kafka_types import LogDir
from tests.integration.support.clusters import apply_cluster, ready_condition, reconcile_cluster, settle_cluster

CLAIM = "PersistentVolumeClaim"


async def _apply(world: World, **storage: Any) -> None:
    pool = {"name": "nodes", "roles": ["controller", "broker"], "replicas": 3}
    storage = {"size": "1Gi", "storageClassName": world.namespace, **storage}
    await apply_cluster(world, nodePools=[{**pool, "storage": storage}])


async def _start(world: World, **storage: Any) -> None:
    storage_class = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": world.namespace}}
    await world.as_user.create(storage_class | {"provisioner": "disks.example", "allowVolumeExpansion": True})
    await _apply(world, **storage)
    await settle_cluster(world)
    await _set_status(world, {"phase": "Bound", "capacity": {"storage": "1Gi"}})


async def _set_status(world: World, status: Mapping[str, Any]) -> None:
    for claim in await world.list(CLAIM):
        name = claim["metadata"]["name"]
        await world.as_user.patch("v1", CLAIM, world.namespace, name, {"status": status}, subresource="status")


async def _list_sizes(world: World) -> list[str]:
    return [claim["spec"]["resources"]["requests"]["storage"] for claim in await world.list(CLAIM)]


async def _measure(world: World) -> Mapping[str, str]:
    """Reconcile a minute later, and return the condition on growth."""
    world.now += timedelta(minutes=1)
    await reconcile_cluster(world)
    conditions = (await world.body(world.cluster))["status"]["conditions"]
    return next(condition for condition in conditions if condition["type"] == "VolumesCanGrow")


async def test_volume_growth_waits_for_a_resource_quota_and_is_reduced_after_the_storage_provider_rejects_it(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def describe_volumes(kafka: PlayedKafka) -> list[LogDir]:
        return [replace(one, free_bytes=2**20) if one.broker == 0 else one for one in await kafka.describe_log_dirs()]

    async def set_quota(most: str) -> None:
        """As the quota's controller would: admission reads the status."""
        status = {"hard": {"requests.storage": most}, "used": {"requests.storage": "3Gi"}}
        await world.as_user.patch(
            "v1", "ResourceQuota", world.namespace, "disks", {"status": status}, subresource="status"
        )

    async def measure_until(reason: str) -> Mapping[str, str]:
        """Admission learns of a quota through a watch."""
        for _ in range(20):
            if (found := await _measure(world))["reason"] == reason:
                break
        assert found["reason"] == reason
        return found

    monkeypatch.setitem(PLURALS, "ResourceQuota", ("resourcequotas", True))
    await _start(world, growTo="4Gi")
    before = world.nodes.revisions()
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"namespace": world.namespace, "name": "disks"}}
    await world.as_user.create(quota | {"spec": {"hard": {"requests.storage": "3Gi"}}})
    await set_quota("3Gi")
    assert (await _measure(world))["status"] == "True"
    monkeypatch.setattr(PlayedKafka, "describe_volumes", describe_volumes)
    world.now += timedelta(minutes=10)
    assert "exceeded quota" in (await measure_until("VolumeExpansionFailed"))["message"]
    assert await _list_sizes(world) == ["1Gi"] * 3

    await set_quota("100Gi")
    await measure_until("GrowingVolumes")
    world.restart_operator()
    await _measure(world)
    assert await _list_sizes(world) == ["2Gi", "1Gi", "1Gi"]
    assert (await ready_condition(world))["status"] == "True", "the spec may stay below the request"

    await _set_status(world, {"allocatedResourceStatuses": {"storage": "ControllerResizeInfeasible"}})
    assert "lower storage.growTo" in (await _measure(world))["message"]
    await _apply(world, growTo="1536Mi")
    await _measure(world)
    assert await _list_sizes(world) == ["1536Mi", "1Gi", "1Gi"]
    assert world.nodes.revisions() == before, "nobody is restarted"


async def test_existing_claims_get_labels_annotations_and_attributes(world: World) -> None:
    await _start(world, labels={"old": "1"})
    await _apply(world, labels={"team": "a"}, annotations={"example.com/b": "c"}, volumeAttributesClassName="fast")
    await reconcile_cluster(world)
    assert "hasn't started to apply VolumeAttributesClass fast" in (await ready_condition(world))["message"]
    for claim in await world.list(CLAIM):
        meta = claim["metadata"]
        assert (meta["labels"]["team"], meta["annotations"]["example.com/b"]) == ("a", "c")
        assert "old" not in meta["labels"]
        assert claim["spec"]["volumeAttributesClassName"] == "fast"
    await _set_status(world, {"currentVolumeAttributesClassName": "fast"})
    await settle_cluster(world)


async def test_the_cluster_reports_that_the_oldest_kubernetes_drops_the_volume_attributes_class(tmp_path: Path) -> None:
    if binaries.oldest_apiserver() == binaries.apiserver():
        pytest.skip("there is no older API server here")
    with control_plane.start(tmp_path, binaries.oldest_apiserver()) as running:
        async with open_world(running.kubeconfig) as world:
            await _start(world)
            claims = await world.list(CLAIM)
            await _apply(world, volumeAttributesClassName="fast")
            await reconcile_cluster(world)
            ready = await ready_condition(world)
            assert ready["reason"] == "VolumeAttributesNotApplied"
            assert "Kubernetes dropped volumeAttributesClassName" in ready["message"]
            assert await world.list(CLAIM) == claims
