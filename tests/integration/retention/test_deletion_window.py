"""Deletion windows with the whole operator, which has the chart's permissions, on a real Kafka and API server."""

import asyncio
import json
import time
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml
from confluent_kafka import KafkaError, Producer
from confluent_kafka.admin import AdminClient
from kubernetes import client, config

from harness.chart.helm import Body, Helm
from harness.integration.admission import admission, people
from harness.integration.groups import commit
from harness.integration.release import as_service_account
from harness.integration.replica import running_replica
from harness.integration.waiting import eventually
from harness.integration.world import World, create_namespace, open_world
from harness.local_kubernetes.embedded import binaries
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.objects import Key, parse
from sluice.cli.kubernetes import annotate_resource
from sluice.journal.audit import AuditLog
from sluice.kube.errors import InvalidError
from sluice.plan.hold.release import RELEASED_BY
from sluice.plan.kafka_types import AclBinding, NewTopic, TopicPartition
from tests.integration.support.commands import sluice

RECORDS = 50
HOUR = 3_600_000
PASSWORD = "of-the-shop"
CLASSES = [{"name": "standard", "keep": "1h", "deletionWindow": "30d"}]


@pytest.fixture(scope="module")
def kafka(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """A broker with an authorizer, which deletes what may go twice a second."""
    settings = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
        "allow.everyone.if.no.acl.found": "true",
        "log.retention.check.interval.ms": "500",
        "log.initial.task.delay.ms": "100",
    }
    folder = tmp_path_factory.mktemp("windows") / "cluster"
    with start_cluster(folder, config=settings, tls=True, scram={"shop": PASSWORD}) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def chart(tmp_path_factory: pytest.TempPathFactory) -> Sequence[Body]:
    return Helm(binaries.helm(), tmp_path_factory.mktemp("helm")).render()


@dataclass
class Platform:
    """A cluster in one namespace, and two tenants' namespaces, each with somebody who may edit there."""

    here: World
    kafka: KafkaCluster
    shop: str
    other: str
    ann: Path
    eve: Path

    async def topic(self, name: str, namespace: str = "", **spec: Any) -> Key:
        """Create a Topic that deletes its topic."""
        said = {"clusterRef": {"name": "demo", "namespace": self.here.namespace}, "replicas": 1, **spec}
        metadata = {"name": name, "namespace": namespace or self.shop, "labels": {"team": "shop"}}
        body = {"apiVersion": API_VERSION, "kind": "Topic", "metadata": metadata}
        await self.here.kube.create({**body, "spec": {"deletionPolicy": "Delete", **said}})
        return Key("Topic", namespace or self.shop, name)

    async def wait_for_reason(self, kind: str, namespace: str, reason: str) -> dict[str, Any]:
        """The first object of a kind that has this reason, as soon as there is one."""

        async def found() -> dict[str, Any] | None:
            bodies = await self.here.kube.list(API_VERSION, kind, namespace)
            return next((body for body in bodies if _ready(body).get("reason") == reason), None)

        return dict(await eventually(found, f"a {kind} in {namespace} is {reason}"))

    async def wait_until_gone(self, kind: str, namespace: str) -> None:
        async def none() -> bool:
            return not await self.here.kube.list(API_VERSION, kind, namespace)

        await eventually(none, f"{namespace} has no {kind}")

    async def produce(
        self, topic: str, *, partition: int = 0, age_ms: int = 0, as_shop: bool = True
    ) -> set[int | None]:
        """Codes of the errors that records get, None for those that are written."""
        settings: dict[str, Any] = {"bootstrap.servers": self.kafka.bootstrap}
        if as_shop:
            assert self.kafka.ca is not None
            settings = {
                "bootstrap.servers": self.kafka.bootstrap_of("SCRAM"),
                "security.protocol": "SASL_SSL",
                "sasl.mechanism": "SCRAM-SHA-512",
                "sasl.username": "shop",
                "sasl.password": PASSWORD,
                "ssl.ca.pem": self.kafka.ca.ca_pem,
            }
        codes: set[int | None] = set()
        producer, at = Producer(settings), int(time.time() * 1000) - age_ms
        for _ in range(RECORDS):
            producer.produce(
                topic, b"v", partition=partition, timestamp=at, on_delivery=lambda e, _: codes.add(e and e.code())
            )
        assert await asyncio.to_thread(producer.flush, PATIENCE) == 0
        return codes

    async def answered(self, topic: str, code: int | None) -> None:
        """Wait until the shop's producer gets this answer: the broker hears of rules with a delay."""

        async def same() -> bool:
            return await self.produce(topic, partition=2) == {code}

        await eventually(same, f"the producer gets {code}")

    async def records(self, topic: str, partition: int = 0) -> int:
        place, admin = TopicPartition(topic, partition), self.here.admin
        return (await admin.latest_offsets([place]))[place] - (await admin.earliest_offsets([place]))[place]

    async def facts(self) -> list[tuple[str, str]]:
        found = [
            one for one in await AuditLog(self.here.admin, lambda: None).read() if one["job"].startswith(self.shop)
        ]
        return [(one["fact"], one.get("by", "").rpartition(":")[2]) for one in found]


def _ready(body: Body) -> dict[str, Any]:
    return next(iter((body.get("status") or {}).get("conditions") or ()), {})


@contextmanager
def operators_permissions(kubeconfig: Path, namespace: str, chart: Sequence[Body], folder: Path) -> Iterator[Path]:
    """A kubeconfig with the rules of the roles that the chart binds to the operator."""
    bound = {
        body["roleRef"]["name"] for body in chart if "roleRef" in body and "uninstall" not in body["metadata"]["name"]
    }
    rules = [
        {name: said for name, said in rule.items() if name != "resourceNames"}
        for body in chart
        if body["kind"] in ("Role", "ClusterRole") and body["metadata"]["name"] in bound
        for rule in body["rules"]
    ]
    binding = {
        "metadata": {"name": namespace},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": namespace},
        "subjects": [{"kind": "ServiceAccount", "name": "operator", "namespace": namespace}],
    }
    with config.new_client_from_config(str(kubeconfig)) as api:
        rbac = client.RbacAuthorizationV1Api(api)
        client.CoreV1Api(api).create_namespaced_service_account(namespace, {"metadata": {"name": "operator"}})
        rbac.create_cluster_role({"metadata": {"name": namespace}, "rules": rules})
        rbac.create_cluster_role_binding(binding)
        try:
            yield as_service_account(api, kubeconfig, namespace, "operator", folder)
        finally:
            rbac.delete_cluster_role_binding(namespace)
            rbac.delete_cluster_role(namespace)


@pytest.fixture
async def platform(
    kubeconfig: Path, kafka: KafkaCluster, chart: Sequence[Body], tmp_path: Path
) -> AsyncIterator[Platform]:
    spec = {"external": {"bootstrapServers": kafka.bootstrap.split(",")}, "retention": {"classes": CLASSES}}
    async with open_world(kubeconfig, kafka, {**spec, "allowedNamespaces": ["*"]}) as here:
        shop, other = f"{here.namespace}-shop", f"{here.namespace}-other"
        users = {}
        for space, user in ((shop, "ann"), (other, "eve")):
            await create_namespace(here.kube, space)
            users |= await asyncio.to_thread(people, kubeconfig, space, chart, {user: ["sluice-edit"]}, tmp_path)
        module = ("harness.integration.sluice_command", "operator")
        watched = ",".join((here.namespace, shop, other))
        with (
            operators_permissions(kubeconfig, here.namespace, chart, tmp_path) as permissions,
            running_replica(permissions, shop, tmp_path, module=module, SLUICE_WATCH_NAMESPACES=watched) as replica,
        ):
            await eventually(replica.ready, "the operator is ready")
            async with admission(here.kube, shop, replica, chart, tmp_path):
                yield Platform(here, kafka, shop, other, users["ann"], users["eve"])


async def test_a_deleted_topic_keeps_records_and_offsets_until_its_own_namespace_restores_it(
    platform: Platform, kafka: KafkaCluster, kubeconfig: Path
) -> None:
    here, admin, place = platform.here, platform.here.admin, TopicPartition("orders", 0)
    await admin.create_acls([AclBinding("Topic", "orders", "Literal", "User:shop", "*", "All", "Allow")])
    key = await platform.topic("orders", partitions=3, retention={"class": "standard"})
    before = await platform.wait_for_reason("Topic", platform.shop, "Ready")
    assert await platform.produce("orders") == {None}
    await commit(here, "billing", {place: 20})
    await here.delete(key)
    window = await platform.wait_for_reason("DeletedTopic", platform.shop, "Enforced")
    await platform.wait_until_gone("Topic", platform.shop)
    assert window["status"]["remaining"] in ("30d", "29d")
    await platform.answered("orders", KafkaError.TOPIC_AUTHORIZATION_FAILED)
    _, report, errors = await sluice(kubeconfig, "retention", "report", "demo", "-n", here.namespace, "-o", "json")
    assert [row["topic"] for row in json.loads(report) if row["windowUntil"]] == ["orders"], errors

    # Records that are as old as those that a topic without a window loses
    await admin.create_topics([NewTopic("witness", 2, 1, (("retention.ms", str(HOUR)),))])
    for topic in ("orders", "witness"):
        assert await platform.produce(topic, partition=1, age_ms=2 * HOUR, as_shop=False) == {None}
    await eventually(lambda: _is_empty(platform, "witness"), "Kafka deletes old records")
    assert await platform.records("orders", 1) == RECORDS
    others = AdminClient({"bootstrap.servers": kafka.bootstrap})
    await asyncio.to_thread(others.delete_consumer_groups(["billing"])["billing"].result, 20)  # as if they had expired

    code, _, errors = await sluice(platform.eve, "topic", "restore", "orders", "-n", platform.shop)
    assert (code, "is forbidden" in errors) == (1, True), errors
    code, manifest, errors = await sluice(platform.ann, "topic", "restore", "orders", "-n", platform.shop, "-o", "yaml")
    assert code == 0, errors
    taken = yaml.safe_load(manifest)
    await here.kube.create({**taken, "metadata": {**taken["metadata"], "namespace": platform.other}})
    refused = await platform.wait_for_reason("Topic", platform.other, "InDeletionWindow")
    assert "Only that namespace can restore it" in _ready(refused)["message"]

    code, output, errors = await sluice(platform.ann, "topic", "restore", "orders", "-n", platform.shop)
    assert code == 0, errors
    assert f"topic orders is restored as Topic {platform.shop}/orders" in output
    after = await here.body(key)
    assert (after["spec"], after["metadata"]["labels"]) == (before["spec"], before["metadata"]["labels"])
    assert (after["status"]["topicId"], after["status"]["origin"]) == (before["status"]["topicId"], "Created")
    assert await platform.records("orders") == RECORDS
    assert await admin.list_group_offsets({"billing": None}) == {"billing": {place: 20}}
    await platform.answered("orders", None)
    assert await platform.facts() == [("WindowOpened", ""), ("TopicRestored", "ann")]


async def release(here: World, hold: Key) -> None:
    """As admission records it."""
    record = json.dumps({"user": "bob", "reason": "closed", "at": "2026-12-24T00:00:00Z"})
    await annotate_resource(here.kube, parse(await here.body(hold)), {RELEASED_BY: record})


async def _is_empty(platform: Platform, topic: str) -> bool:
    return await platform.records(topic, 1) == 0


async def test_a_namespace_is_deleted_immediately_and_its_topic_after_the_deletion_window_and_the_hold(
    platform: Platform,
) -> None:
    here = platform.here
    with pytest.raises(InvalidError, match="deletionWindow has no effect, because deletionPolicy is Retain"):
        await platform.topic("open", platform.other, deletionPolicy="Retain", deletionWindow="1d")
    key = await platform.topic("open", platform.other, deletionWindow="1s")
    await platform.wait_for_reason("Topic", platform.other, "Ready")
    case = await here.apply("RetentionHold", "case", {"topics": ["open"], "reason": "case 4711"})
    await platform.wait_for_reason("RetentionHold", here.namespace, "Watched")
    await here.kube.delete("v1", "Namespace", None, platform.other)
    await here.delete(key)  # as the controller of namespaces does
    await platform.wait_until_gone("Topic", platform.other)
    await platform.wait_for_reason("DeletedTopic", here.namespace, "Held")
    assert await here.kube.list(API_VERSION, "DeletedTopic", platform.other) == []
    assert not [acl for acl in await here.admin.describe_acls() if acl.name == "open"]
    await release(here, case)
    await platform.wait_until_gone("DeletedTopic", here.namespace)

    async def deleted() -> bool:
        return not await here.admin.describe_topics(["open"])

    await eventually(deleted, "the topic is deleted")
