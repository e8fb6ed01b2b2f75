"""The guide to Argo CD, with the real Argo CD deploying Sluice's objects from a Git repository."""

import asyncio
import os
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

import pytest
from confluent_kafka import Producer

from harness.integration.replay import KEEP, arrived, fill
from harness.integration.shared_api_server import wait_for_webhooks
from harness.integration.users import config_in, logs_in
from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import CLUSTER, Body, World
from harness.scenarios import kafka as clients
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION, REQUESTED_BY
from sluice.api.objects import Key
from tests.integration.argo_cd.application import Application, list_health
from tests.integration.support.commands import sluice

pytestmark = [
    pytest.mark.skipif(os.geteuid() != 0, reason="only root can create the network namespace for Argo CD"),
    pytest.mark.timeout(1200, func_only=True),
]

DAY = 86_400_000
RECORDS = 500
CONSUMED = 200
SYNC_OPTIONS = "argocd.argoproj.io/sync-options"


@dataclass
class Manifests:
    """The objects that tests commit. Tests share the broker, so names in Kafka contain the namespace."""

    shop: World
    kafka: KafkaCluster

    @property
    def orders(self) -> str:
        return f"{self.shop.namespace}.orders"

    @property
    def login(self) -> str:
        return f"{self.shop.namespace}-checkout"

    @property
    def group_id(self) -> str:
        return f"{self.shop.namespace}-billing"

    def cluster(self, **spec: Any) -> Body:
        external = {
            "bootstrapServers": [self.kafka.bootstrap_of("SCRAM")],
            "tls": {"caSecretRef": {"name": "admin", "key": "ca.crt"}},
            "authentication": {"type": "SCRAM-SHA-512", "secretName": "admin"},
        }
        return self.shop.manifest("MessagingCluster", CLUSTER, {"external": external, **spec})

    def topic(self, name: str = "orders", **spec: Any) -> Body:
        usual = {"topicName": self.orders, "partitions": 2, "replicas": 1, "deletionPolicy": "Delete"}
        return self.shop.manifest("Topic", name, usual | spec)

    def user(self, name: str = "checkout") -> Body:
        spec = {
            "userName": self.login,
            "secretName": "checkout-kafka",
            "authentication": "SCRAM-SHA-512",
            "acls": [{"resource": "Topic", "name": self.orders, "operations": ["Write", "Describe"]}],
        }
        return self.shop.manifest("User", name, spec)

    def group(self, name: str = "billing", **spec: Any) -> Body:
        return self.shop.manifest("ConsumerGroup", name, {"groupId": self.group_id, "topics": [self.orders], **spec})


@pytest.fixture
def manifests(shop: World, external_kafka: KafkaCluster) -> Manifests:
    return Manifests(shop, external_kafka)


async def wait_for_retention(shop: World, topic: str, milliseconds: int) -> None:
    async def read_retention() -> str | None:
        configs = await shop.admin.describe_topic_configs({topic: ["retention.ms"]})
        return configs[topic]["retention.ms"].value

    await eventually_equals(read_retention, str(milliseconds))


async def write_orders(manifests: Manifests) -> None:
    orders = [clients.Write(None, b"order")] * RECORDS
    await asyncio.to_thread(clients.produce, {"bootstrap.servers": manifests.kafka.bootstrap}, manifests.orders, orders)


async def read_values(kafka: KafkaCluster, topic: str) -> list[bytes | None]:
    records = await asyncio.to_thread(clients.read_topic, {"bootstrap.servers": kafka.bootstrap}, topic)
    return [record.value for record in records]


async def read_offsets(manifests: Manifests) -> dict[tuple[str, int], int]:
    config = {"bootstrap.servers": manifests.kafka.bootstrap}
    return await asyncio.to_thread(clients.committed_offsets, config, manifests.group_id)


async def consume_some_orders(manifests: Manifests) -> dict[tuple[str, int], int]:
    """Write the orders, let the group consume some of them, and return its offsets."""
    await write_orders(manifests)
    config = {"bootstrap.servers": manifests.kafka.bootstrap, "auto.offset.reset": "earliest"}
    await asyncio.to_thread(clients.consume_as_group, config, manifests.group_id, manifests.orders, CONSUMED)
    offsets = await read_offsets(manifests)
    assert sum(offsets.values()) == CONSUMED
    return offsets


async def wait_for_deletion_window(shop: World) -> None:
    """Wait until the grace period of the pruned Topic and ConsumerGroup is over, and the topic's window has begun."""

    async def has_begun() -> bool:
        remaining = [*await shop.list("Topic", API_VERSION), *await shop.list("ConsumerGroup", API_VERSION)]
        windows = await shop.list("DeletedTopic", API_VERSION)
        return not remaining and any("until" in window.get("status", {}) for window in windows)

    await eventually(has_begun, "only a DeletedTopic is left", pause=0.5)


async def check_that_all_is_back(manifests: Manifests, offsets: dict[tuple[str, int], int]) -> None:
    """Check the records and the offsets, that the new objects own them, and that the User can write again."""
    shop = manifests.shop
    assert len(await read_values(manifests.kafka, manifests.orders)) == RECORDS
    assert await read_offsets(manifests) == offsets
    assert (await shop.status(Key("Topic", shop.namespace, "orders")))["origin"] == "Created"
    assert (await shop.status(Key("ConsumerGroup", shop.namespace, "billing")))["origin"] == "Created"

    async def list_denials() -> list[object]:
        return [acl for acl in await shop.admin.describe_acls("User:*") if acl.name == manifests.orders]

    await eventually_equals(list_denials, [])
    config = config_in(await read_secret(shop), "librdkafka.json")
    assert await asyncio.to_thread(clients.produce, config, manifests.orders, [clients.Write(None, b"order")]) == 1


async def read_secret(shop: World, name: str = "checkout-kafka") -> dict[str, str]:
    secret = await shop.secret(name)
    assert secret is not None
    return secret


@asynccontextmanager
async def running_producer(config: clients.Config, topic: str) -> AsyncIterator[list[bytes]]:
    """Write records one after the other, and yield the list of their values. Fail if Kafka rejects one."""
    producer = Producer(clients.producer_config(config))
    written: list[bytes] = []
    errors: list[object] = []
    stopping = asyncio.Event()

    async def write() -> None:
        while not stopping.is_set() and not errors:
            value = f"order {len(written)}".encode()
            producer.produce(topic, value, on_delivery=lambda error, _: error and errors.append(error))
            assert await asyncio.to_thread(producer.flush, PATIENCE) == 0
            written.append(value)
            await asyncio.sleep(0.05)

    async def wait_for_another_record() -> None:
        before = len(written)
        await eventually(lambda: len(written) > before + 1 or task.done(), "the producer writes")

    task = asyncio.create_task(write())
    try:
        await wait_for_another_record()
        yield written
        await wait_for_another_record()
    finally:
        stopping.set()
        await task
    assert errors == []


@asynccontextmanager
async def slow_creation(shop: World) -> AsyncIterator[None]:
    """Delay each new Topic and User by three seconds, with a webhook that never responds.

    In a large Application, seconds pass between pruning and applying. In a small one, the rename could succeed by luck.
    """
    version, kind = "admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration"
    rule = {
        "apiGroups": ["sluice.dev"],
        "apiVersions": ["*"],
        "operations": ["CREATE"],
        "resources": ["topics", "users"],
    }
    with socket.create_server(("127.0.0.1", 0)) as silent:
        webhook = {
            "name": "slow.example.com",
            "rules": [rule],
            "clientConfig": {"url": f"https://127.0.0.1:{silent.getsockname()[1]}"},
            "timeoutSeconds": 3,
            "failurePolicy": "Ignore",
            "sideEffects": "None",
            "admissionReviewVersions": ["v1"],
        }
        body = {"apiVersion": version, "kind": kind, "metadata": {"name": "slow"}, "webhooks": [webhook]}
        await shop.as_user.create(body)
        await asyncio.to_thread(wait_for_webhooks, "Validating")
        yield
        await shop.as_user.delete(version, kind, None, "slow")


async def test_the_first_sync_needs_no_waves_and_each_health_is_shown_with_its_message(
    application: Application, manifests: Manifests, shop: World
) -> None:
    await application.create(manifests.topic(), manifests.user(), manifests.group(), manifests.cluster())
    status = await application.wait_for("Healthy")
    healthy = dict.fromkeys(
        ["MessagingCluster/demo", "Topic/orders", "User/checkout", "ConsumerGroup/billing"], "Healthy"
    )
    assert list_health(status) == healthy
    assert status["operationState"]["phase"] == "Succeeded"
    assert len(status["history"]) == 1
    config = config_in(await read_secret(shop), "librdkafka.json")
    assert await asyncio.to_thread(clients.produce, config, manifests.orders, [clients.Write(None, b"order")]) == 1

    await application.commit(manifests.topic("misspelled", clusterRef={"name": "dmeo"}))
    await application.wait_for_object("Topic/misspelled", "Progressing", "dmeo")
    assert list_health(await application.wait_for("Progressing")) == healthy | {"Topic/misspelled": "Progressing"}

    await application.commit(manifests.topic("duplicate"), remove=["Topic/misspelled"])
    await application.wait_for_object("Topic/duplicate", "Degraded", "orders")
    assert list_health(await application.wait_for("Degraded")) == healthy | {"Topic/duplicate": "Degraded"}


async def test_self_healing_undoes_a_changed_spec_but_not_a_pause(
    application: Application, manifests: Manifests, shop: World
) -> None:
    topic = Key("Topic", shop.namespace, "orders")

    async def patch_topic(patch: Body) -> Body:
        return await shop.as_user.patch(API_VERSION, "Topic", shop.namespace, "orders", patch)

    async def read_spec() -> Body:
        return (await shop.body(topic))["spec"]

    # The webhook and the CRD complete this spec, which must not count as a difference from Git.
    await application.create(manifests.cluster(), manifests.topic(config={"retention.ms": DAY}))
    await application.wait_for("Healthy")
    committed = await read_spec()

    await patch_topic({"metadata": {"annotations": {"sluice.dev/paused": "true"}}})
    await application.wait_for("Suspended")
    changed = await patch_topic({"spec": {"config": {"retention.ms": 2 * DAY}}})
    assert changed["spec"] != committed
    await eventually_equals(read_spec, committed)
    assert list_health(await application.wait_for("Suspended"))["Topic/orders"] == "Suspended"
    assert (await shop.body(topic))["metadata"]["annotations"]["sluice.dev/paused"] == "true"

    await patch_topic({"metadata": {"annotations": {"sluice.dev/paused": None}}})
    await application.wait_for("Healthy")
    await wait_for_retention(shop, manifests.orders, DAY)


async def test_a_rename_in_one_commit_keeps_the_records_and_the_password_of_a_running_producer(
    application: Application, manifests: Manifests, shop: World, external_kafka: KafkaCluster
) -> None:
    async def read_topic_id() -> str:
        return (await shop.admin.describe_topics([manifests.orders]))[manifests.orders].id

    await application.create(manifests.cluster(), manifests.topic(), manifests.user())
    await application.wait_for("Healthy")
    secret = await read_secret(shop)
    topic_id = await read_topic_id()

    config = config_in(secret, "librdkafka.json")
    async with slow_creation(shop), running_producer(config, manifests.orders) as written:
        renamed = [manifests.topic("orders-v2"), manifests.user("checkout-v2")]
        await application.commit(*renamed, remove=["Topic/orders", "User/checkout"])
        status = await application.wait_for("Healthy")

    assert set(list_health(status)) == {"MessagingCluster/demo", "Topic/orders-v2", "User/checkout-v2"}
    assert await read_topic_id() == topic_id
    assert sorted(await read_values(external_kafka, manifests.orders)) == sorted(written)
    assert await read_secret(shop) == secret
    assert await logs_in(secret)


async def test_a_move_to_another_application_in_one_step_keeps_the_records_and_the_offsets(
    application: Application, other_application: Application, manifests: Manifests, shop: World
) -> None:
    moved = [manifests.topic(), manifests.group(deletionPolicy="Delete")]
    await application.create(manifests.cluster(), manifests.user(), *moved)
    await application.wait_for("Healthy")
    offsets = await consume_some_orders(manifests)

    # The worse order: the old Application has finished pruning before the new one syncs.
    await application.commit(remove=["Topic/orders", "ConsumerGroup/billing"])
    await wait_for_deletion_window(shop)
    await other_application.create(*moved)
    status = await other_application.wait_for("Healthy")

    assert list_health(status) == {"Topic/orders": "Healthy", "ConsumerGroup/billing": "Healthy"}
    assert set(list_health(await application.wait_for("Healthy"))) == {"MessagingCluster/demo", "User/checkout"}
    await check_that_all_is_back(manifests, offsets)


async def test_a_rename_whose_successors_are_rejected_loses_nothing_and_can_be_reverted(
    application: Application, manifests: Manifests, shop: World
) -> None:
    group = manifests.group(deletionPolicy="Delete")
    await application.create(manifests.cluster(), manifests.user(), manifests.topic(), group)
    await application.wait_for("Healthy")
    offsets = await consume_some_orders(manifests)

    # Only the API server finds these mistakes, so Argo CD's dry run passes, and it prunes the old objects.
    rejected = [
        manifests.topic("orders-v2", config={"min.insync.replicas": "2"}),
        manifests.group("billing-v2", deletionPolicy="Remove"),
    ]
    await application.commit(*rejected, remove=["Topic/orders", "ConsumerGroup/billing"])
    await application.wait_for_failed_sync()
    await wait_for_deletion_window(shop)
    assert await read_offsets(manifests) == offsets

    await application.revert()
    await application.wait_for("Healthy")
    await check_that_all_is_back(manifests, offsets)


async def test_prune_last_stops_the_rename_of_a_topic_until_a_person_deletes_the_old_object(
    application: Application, manifests: Manifests, shop: World, external_kafka: KafkaCluster
) -> None:
    old, new = manifests.topic(), manifests.topic("orders-v2")
    for topic in (old, new):
        topic["metadata"]["annotations"] = {SYNC_OPTIONS: "PruneLast=true"}
    await application.create(manifests.cluster(), old)
    await application.wait_for("Healthy")
    await write_orders(manifests)

    await application.commit(new, remove=["Topic/orders"])
    await application.wait_for_failed_sync()
    await application.wait_for_object("Topic/orders-v2", "Degraded", "orders")
    old_key = Key("Topic", shop.namespace, "orders")
    assert "deletionTimestamp" not in (await shop.body(old_key))["metadata"]

    await shop.delete(old_key)
    assert set(list_health(await application.wait_for("Healthy"))) == {"MessagingCluster/demo", "Topic/orders-v2"}
    assert len(await read_values(external_kafka, manifests.orders)) == RECORDS


async def test_reverts_that_would_lose_records_or_partitions_wait_for_a_further_commit(
    application: Application, manifests: Manifests, shop: World, external_kafka: KafkaCluster
) -> None:
    short = {"retention.ms": str(DAY)}
    await application.create(manifests.cluster(), manifests.topic(config=short))
    await application.wait_for("Healthy")
    await write_orders(manifests)

    await application.commit(manifests.topic(config={"retention.ms": str(7 * DAY)}))
    await application.wait_for("Healthy")
    await wait_for_retention(shop, manifests.orders, 7 * DAY)
    await application.revert()
    await application.wait_for_object("Topic/orders", "Degraded", "allowShorterRetention")
    await wait_for_retention(shop, manifests.orders, 7 * DAY)
    confirmed = {"config": short, "allowShorterRetention": short}
    await application.commit(manifests.topic(**confirmed))
    await application.wait_for("Healthy")
    await wait_for_retention(shop, manifests.orders, DAY)

    await application.commit(manifests.topic(partitions=4, allowPartitions=4, **confirmed))
    await application.wait_for("Healthy")
    await application.revert()
    assert "set partitions back to 4" in await application.wait_for_failed_sync()
    await application.wait_for("Healthy", sync="OutOfSync")
    await application.commit(manifests.topic(partitions=4, allowPartitions=4, **confirmed))
    await application.wait_for("Healthy")
    assert len(await read_values(external_kafka, manifests.orders)) == RECORDS


async def test_a_replay_from_git_is_suspended_until_a_person_approves_it(
    application: Application, manifests: Manifests, shop: World, external_kafka: KafkaCluster
) -> None:
    copy = f"{manifests.orders}-copy"
    topics = [manifests.topic(config=dict(KEEP)), manifests.topic("copy", topicName=copy, config=dict(KEEP))]
    await application.create(manifests.cluster(replayPolicy={"approvals": 1}), *topics)
    await application.wait_for("Healthy")
    await asyncio.to_thread(fill, external_kafka, manifests.orders, RECORDS, 2)

    spec = {"source": {"topic": manifests.orders}, "target": {"topic": copy}}
    await application.commit(shop.manifest("ReplayJob", "replay", spec))
    await application.wait_for_object("ReplayJob/replay", "Suspended", "approval")
    await application.wait_for("Suspended")
    waiting = await shop.body(Key("ReplayJob", shop.namespace, "replay"))
    assert waiting["metadata"]["annotations"][REQUESTED_BY] == application.argo_cd.user
    plan = waiting["status"]["plan"]["hash"]

    # RBAC lets Argo CD do everything here, but it is the requester, so a commit can't approve.
    await application.commit(shop.manifest("ReplayJob", "replay", spec, annotations={"sluice.dev/approve": plan}))
    assert "another user must approve it" in await application.wait_for_failed_sync()
    await application.revert()
    await application.wait_for("Suspended")
    assert await read_values(external_kafka, copy) == []

    approval = ("replay", "approve", "replay", "--plan", plan, "--namespace", shop.namespace)
    code, _, errors = await sluice(shop.kubeconfig, *approval)
    assert (code, errors) == (0, "")
    await application.wait_for("Healthy")
    completed = await shop.status(Key("ReplayJob", shop.namespace, "replay"))
    assert (completed["phase"], completed["progress"]["records"]) == ("Completed", RECORDS)
    assert [approver["user"] for approver in completed["approval"]["approvers"]] == ["admin"]
    await asyncio.to_thread(arrived, external_kafka, manifests.orders, copy)


async def test_deleting_the_application_keeps_the_records_and_ends_the_access_of_unprotected_users(
    application: Application, manifests: Manifests, shop: World, external_kafka: KafkaCluster
) -> None:
    spec = {"userName": f"{shop.namespace}-audit", "authentication": "SCRAM-SHA-512"}
    protected = shop.manifest("User", "audit", spec, annotations={SYNC_OPTIONS: "Delete=false"})
    await application.create(manifests.cluster(), manifests.topic(), manifests.user(), protected)
    await application.wait_for("Healthy")
    await write_orders(manifests)
    secret = await read_secret(shop)
    await eventually(lambda: logs_in(secret), "the User logs in")

    await application.delete()
    assert await shop.list("MessagingCluster", API_VERSION) == []
    assert [user["metadata"]["name"] for user in await shop.list("User", API_VERSION)] == ["audit"]
    await eventually_equals(lambda: logs_in(secret), False)
    await eventually_equals(lambda: shop.admin.describe_acls(f"User:{manifests.login}"), set())
    assert await shop.secret("checkout-kafka") is None
    assert await logs_in(await read_secret(shop, "audit-kafka"))
    assert len(await read_values(external_kafka, manifests.orders)) == RECORDS
