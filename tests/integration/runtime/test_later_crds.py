"""This operator on the CRDs of a later release: they have fields that it doesn't know, with defaults."""

import copy
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any, Final

import pytest

from harness.integration.replica import running_replica
from harness.integration.waiting import eventually
from harness.integration.world import CLUSTER, World
from harness.servers.kafka import KafkaCluster
from sluice.api.base import API_VERSION
from sluice.api.crd import crds
from sluice.api.objects import KINDS, Key
from sluice.engine.runtime.outdated_crd_detection import find_unserved_fields
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.admission.rules import ClusterView, list_refusals
from tests.integration.support.replay_midway import annotate, begun, stopped

NOVELTY: Final = "novelty"
POSITION: Final = {"topics": ["orders"], "startPosition": {"from": "Earliest"}}
COPY: Final = {"source": {"topic": "orders"}, "target": {"topic": "copies"}}
READ: Final = [{"resource": "Topic", "name": "orders", "operations": ["Read"]}]


def later(crd: dict[str, Any]) -> dict[str, Any]:
    """A CRD with a new field in spec and status; the API server writes the spec's default into all objects."""
    changed = copy.deepcopy(crd)
    parts = changed["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]
    parts["spec"]["properties"][NOVELTY] = {"type": "string", "default": "On"}
    parts["status"]["properties"][NOVELTY] = {"type": "string"}
    return changed


async def serve_later_crds(world: World) -> None:
    """Upgrade the CRDs as Helm does it: before the operator."""
    for crd in crds().values():
        await world.kube.apply(later(crd))

    async def served() -> bool:
        return NOVELTY in (await world.body(Key("MessagingCluster", world.namespace, CLUSTER)))["spec"]

    await eventually(served)


async def put_back(world: World) -> None:
    """Serve the CRDs of this release again, for other tests."""
    for crd in crds().values():
        await world.kube.apply(crd)

    async def served() -> bool:
        return NOVELTY not in (await world.body(Key("MessagingCluster", world.namespace, CLUSTER)))["spec"]

    await eventually(served)


@pytest.fixture
async def upgraded(outside: World) -> AsyncIterator[World]:
    """A namespace with an external cluster, when the CRDs have been upgraded."""
    await serve_later_crds(outside)
    yield outside
    await put_back(outside)


async def test_clusters_and_topics_are_reconciled(upgraded: World) -> None:
    cluster = Key("MessagingCluster", upgraded.namespace, CLUSTER)
    remembered = {"status": {NOVELTY: "a token that is used up"}}
    await upgraded.kube.patch(API_VERSION, *cluster, remembered, subresource="status")
    await upgraded.settle(cluster)
    assert await upgraded.condition(cluster) == ("True", "Ready")
    assert (await upgraded.status(cluster))[NOVELTY] == "a token that is used up"

    topic = await upgraded.apply("Topic", upgraded.namespace, {"partitions": 2, "replicas": 1})
    await upgraded.settle(topic)
    assert (await upgraded.status(topic))["partitions"] == 2
    [ready] = (await upgraded.status(topic))["conditions"]
    assert "spec.novelty has no effect" in ready["message"]


async def test_the_webhook_rejects_no_object(upgraded: World) -> None:
    for kind, spec in (("Topic", {}), ("User", {}), ("ConsumerGroup", POSITION), ("ReplayJob", COPY)):
        body = await upgraded.body(await upgraded.apply(kind, "a", spec))
        assert body["spec"][NOVELTY] == "On", kind
        assert list_refusals(body, None, ClusterView()) == [], kind


async def test_a_deleted_user_leaves_nothing_in_kafka(here: World) -> None:
    name = f"reader-{here.namespace}"
    user = await here.apply("User", name, {"acls": READ})
    await here.settle(user)
    assert await permissions_of(here.admin, name)
    await serve_later_crds(here)
    try:
        await here.delete(user)
        await here.reconcile(user)
        assert not await permissions_of(here.admin, name)
        assert await here.kube.get(API_VERSION, *user) is None
    finally:
        await put_back(here)


async def test_a_replay_that_runs_can_be_suspended(here: World, guarded: KafkaCluster, tmp_path: Path) -> None:
    key, *_ = await begun(here, guarded, tmp_path)
    await serve_later_crds(here)
    try:
        await annotate(here, key, "suspend", "2026-11-24T12:00:00Z")
        told = str((await here.reconcile(key))[key])
        assert "spec.novelty: this operator is older than the CRDs" in told
        assert "Its workers are suspended" in told
        assert await stopped(here, key)
    finally:
        await put_back(here)


async def permissions_of(admin: KafkaAdmin, name: str) -> list[str]:
    """Operations that a principal is allowed."""
    return [acl.operation for acl in await admin.describe_acls() if acl.principal == f"User:{name}"]


async def test_the_operator_waits_until_the_crds_contain_all_of_its_fields(
    outside: World, kubeconfig: Path, tmp_path: Path
) -> None:
    """What is written there would be dropped without a word."""
    assert find_unserved_fields(await outside.kube.schemas(API_VERSION)) == []
    current = crds()["messagingclusters.sluice.dev.yaml"]
    earlier = copy.deepcopy(current)
    del earlier["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["status"]["properties"]["finalize"]
    await outside.kube.apply(earlier)
    try:

        async def noticed() -> bool:
            return find_unserved_fields(await outside.kube.schemas(API_VERSION)) == ["MessagingCluster.status.finalize"]

        async def told() -> bool:
            return "would drop MessagingCluster.status.finalize" in (tmp_path / "one.log").read_text()

        await eventually(noticed, pause=0.5)  # each request returns the schemas of all kinds
        with running_replica(kubeconfig, outside.namespace, tmp_path) as replica:
            await eventually(told, seconds=120)
            assert not await replica.ready()
            assert await outside.status(Key("MessagingCluster", outside.namespace, CLUSTER)) == {
                "observedGeneration": -1
            }
            await outside.kube.apply(current)
            await eventually(replica.ready, seconds=120)
    finally:
        await outside.kube.apply(current)


def test_the_later_crds_cover_every_kind() -> None:
    assert {crd["spec"]["names"]["kind"] for crd in crds().values()} == set(KINDS)
