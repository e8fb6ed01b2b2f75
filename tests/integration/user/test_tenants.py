"""Tenants and encryption at rest: at the API server with the chart's webhooks, and on a Kafka with an authorizer."""

import asyncio
import subprocess
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from harness.chart.helm import Helm
from harness.integration.admission import admission
from harness.integration.replica import running_replica
from harness.integration.users import admin_as, config_in, own_cluster, produce
from harness.integration.waiting import eventually
from harness.integration.world import World, create_namespace
from harness.local_kubernetes.embedded import binaries
from harness.servers.kafka import KafkaCluster
from sluice.api.base import API_VERSION
from sluice.api.objects import Key, key_of
from sluice.engine.runtime.errors import UserError
from sluice.engine.user.reconciler import UserReconciler
from sluice.manifests.metadata import decode_secret
from sluice.plan.cluster.storage.encryption import VOUCH_ANNOTATION
from sluice.plan.kafka_types import NewTopic
from tests.integration.support.clusters import (
    apply_cluster,
    ready_condition,
    reconcile_cluster,
    settle_cluster,
)

Body = dict[str, Any]
CLASSES = ("storage.k8s.io/v1", "StorageClass", None)
MakeClass = Callable[..., Awaitable[str]]


@pytest.fixture(scope="module")
def helm(tmp_path_factory: pytest.TempPathFactory) -> Helm:
    return Helm(binaries.helm(), tmp_path_factory.mktemp("helm"))


@pytest.fixture
async def make_class(world: World) -> AsyncIterator[MakeClass]:
    """Creates StorageClasses of Amazon's driver, which are deleted after the test."""
    made: list[str] = []

    async def make(name: str, annotations: Body | None = None, **parameters: str) -> str:
        made.append(f"{world.namespace}-{name}")
        metadata = {"name": made[-1], "annotations": annotations}
        kind = {"apiVersion": CLASSES[0], "kind": CLASSES[1]}
        await world.as_user.create(
            {**kind, "metadata": metadata, "provisioner": "ebs.csi.aws.com", "parameters": parameters}
        )
        return made[-1]

    yield make
    for name in made:
        await world.as_user.delete(*CLASSES, name)


def pool(storage_class: str | None, name: str = "nodes", replicas: int = 3, *, required: bool = True) -> Body:
    storage = {"size": "1Gi", "storageClassName": storage_class, "encryption": "Required" if required else None}
    roles = ["controller", "broker"] if name == "nodes" else ["broker"]
    return {"name": name, "roles": roles, "replicas": replicas, "storage": {k: v for k, v in storage.items() if v}}


def manifest(kind: str, namespace: str, name: str, **spec: Any) -> Body:
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": {"namespace": namespace, "name": name}, "spec": spec}


async def test_kubectl_prints_rejections_and_warnings_for_tenants(
    world: World, make_class: MakeClass, kubeconfig: Path, helm: Helm, tmp_path: Path
) -> None:
    home, shop = world.namespace, await create_namespace(world.as_user, f"{world.namespace}-shop")
    plain, safe = await make_class("plain"), await make_class("safe", encrypted="true")
    demo = {"clusterRef": {"name": "demo", "namespace": home}}

    async def apply(body: Body, *flags: str) -> tuple[bool, str]:
        command = [
            str(binaries.kubectl()),
            f"--kubeconfig={kubeconfig}",
            f"--cache-dir={tmp_path}",
            "apply",
            "--validate=false",
            "-f-",
            *flags,
        ]
        done = await asyncio.to_thread(
            subprocess.run, command, input=yaml.safe_dump(body), text=True, capture_output=True
        )
        return done.returncode == 0, done.stderr

    async def refused(body: Body, words: str) -> bool:
        accepted, said = await apply(body)
        return not accepted and words in said

    async def warned(body: Body, words: str, *flags: str) -> bool:
        accepted, said = await apply(body, *flags)
        return accepted and words in said

    def cluster(*tenants: tuple[str, str], of: str = safe) -> Body:
        said = [{"namespace": namespace, "prefixes": [prefix]} for namespace, prefix in tenants]
        said.append({"namespace": "*", "allNames": True})
        return manifest("MessagingCluster", home, "demo", nodePools=[pool(of)], allowedNamespaces=["*"], tenants=said)

    await world.as_user.create(manifest("Topic", shop, "orders", **demo))
    with running_replica(kubeconfig, home, tmp_path, SLUICE_WATCH_NAMESPACES=f"{home},{shop}") as replica:
        await eventually(replica.ready, "the replica is ready")
        async with admission(world.as_user, home, replica, helm.render(), tmp_path, which="Validating", others=[shop]):
            trial = "--dry-run=server"
            await eventually(lambda: warned(cluster(of=plain), "isn't known to encrypt", trial), "webhooks are asked")
            assert await refused(cluster(of=plain), safe)
            unlisted = manifest("MessagingCluster", home, "demo", nodePools=[pool(safe)], allowedNamespaces=[shop])
            assert await refused(unlisted, f'- {{namespace: "{shop}", prefixes: ["{shop}."]}}')
            assert await refused(cluster((shop, "shop.*")), 'write "shop." instead of "shop.*"')
            assert await refused(cluster((shop, "shop."), ("other", "shop")), "overlaps with")
            assert await warned(cluster((shop, "shop.")), f"Topic {shop}/orders uses topic orders")
            old = manifest("Topic", shop, "orders", **demo, partitions=2)
            await eventually(lambda: warned(old, "is outside the prefixes", trial), "the replica knows the tenants")
            assert await warned(old, "is outside the prefixes")
            assert await apply(manifest("Topic", shop, "shop.orders", **demo)) == (True, "")
            everything = [{"resource": "Topic", "name": "*", "operations": ["Read"]}]
            for kind, spec in {
                "Topic": {"topicName": "billing.a"},
                "ConsumerGroup": {"topics": ["billing.a"]},
                "User": {"acls": everything},
                "ReplayJob": {"source": {"topic": "billing.a"}, "target": {"topic": "shop.a"}},
                "RetentionHold": {"topics": ["billing.a"], "reason": "case"},
            }.items():
                assert await refused(manifest(kind, shop, "shop.new", **demo, **spec), "is outside the prefixes"), kind


async def test_a_client_keeps_access_to_only_its_own_topics_once_tenants_are_listed(
    kubeconfig: Path, guarded: KafkaCluster
) -> None:
    async with own_cluster(kubeconfig, guarded) as here:
        home, reconciler = here.namespace, UserReconciler(here.context)
        shop, rest = [await create_namespace(here.kube, f"{home}-{suffix}") for suffix in ("shop", "rest")]
        topics = {f"{shop}.a", f"{rest}.a"}
        await here.admin.create_topics([NewTopic(name, 1, 1) for name in topics])
        everything = [{"resource": "Topic", "name": "*", "operations": ["Write", "Describe"]}]
        spec = {
            "clusterRef": {"name": "demo", "namespace": home},
            "authentication": "SCRAM-SHA-512",
            "acls": everything,
        }
        users = [
            key_of(await here.kube.create(manifest("User", space, f"{space}.app", **spec))) for space in (shop, rest)
        ]

        async def change(**said: Any) -> None:
            cluster = await here.kube.patch(API_VERSION, "MessagingCluster", home, "demo", {"spec": said})
            for body in (cluster, *[await here.body(key) for key in users]):
                here.index.put(body)
            assert not [one for one in (await reconciler.reconcile(users)).values() if isinstance(one, Exception)]

        async def secret(user: Key) -> dict[str, str]:
            return dict(decode_secret(await here.kube.get("v1", "Secret", user.namespace, f"{user.name}-kafka")))

        async def sees(user: Key, expected: set[str]) -> bool:
            admin = admin_as(await secret(user))
            try:
                return topics & (await admin.describe_topics()).keys() == expected
            finally:
                await admin.close()

        await change(allowedNamespaces=["*"])
        await eventually(lambda: sees(users[0], topics), "without tenants, * is everything")
        await change(tenants=[{"namespace": shop, "prefixes": [f"{shop}."]}])
        for user in users:
            own, config = f"{user.namespace}.a", config_in(await secret(user), "librdkafka-producer.json")
            [other] = topics - {own}
            await eventually(lambda user=user, own=own: sees(user, {own}), "it sees only its own")  # type: ignore[misc]
            assert await asyncio.to_thread(produce, config, own) is None
            assert await asyncio.to_thread(produce, config, other) == "TOPIC_AUTHORIZATION_FAILED"
            assert await here.condition(user) == ("False", "OutsideTenant")


async def test_no_volume_is_created_with_a_class_that_is_not_known_to_encrypt(
    world: World, make_class: MakeClass
) -> None:
    plain = await make_class("plain")
    await apply_cluster(world, nodePools=[pool(None)])
    with pytest.raises(UserError, match="Sluice creates no node"):
        await reconcile_cluster(world)
    assert await world.list("Secret") == await world.list("PersistentVolumeClaim") == []
    safe = await make_class("safe", {"storageclass.kubernetes.io/is-default-class": "true"}, encrypted="true")
    await settle_cluster(world)
    before = world.nodes.revisions()
    await apply_cluster(world, nodePools=[pool(None), pool(plain, "more", 1)])
    await reconcile_cluster(world)
    ready = await ready_condition(world)
    assert (ready["reason"], "Sluice hasn't created demo-more-" in ready["message"]) == ("NotEncrypted", True)
    assert [claim["spec"]["storageClassName"] for claim in await world.list("PersistentVolumeClaim")] == [safe] * 3
    assert world.nodes.revisions() == before
    await world.as_user.patch(*CLASSES, plain, {"metadata": {"annotations": {VOUCH_ANNOTATION: "true"}}})
    await reconcile_cluster(world)
    assert len(await world.list("PersistentVolumeClaim")) == 4


async def test_requiring_encryption_of_volumes_that_exist_restarts_nothing(world: World, make_class: MakeClass) -> None:
    plain = await make_class("plain")
    await apply_cluster(world, nodePools=[pool(plain, required=False)])
    await settle_cluster(world)
    before = world.nodes.revisions()
    await apply_cluster(world, nodePools=[pool(plain)], tenants=[{"namespace": "shop", "prefixes": ["shop."]}])
    await reconcile_cluster(world)
    assert (
        "volumes data-demo-nodes-0, data-demo-nodes-1, data-demo-nodes-2 are not"
        in (await ready_condition(world))["message"]
    )
    await world.as_user.patch(*CLASSES, plain, {"metadata": {"annotations": {VOUCH_ANNOTATION: "true"}}})
    await settle_cluster(world)
    assert world.nodes.revisions() == before
