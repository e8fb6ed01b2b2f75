"""Retention holds on a real Kafka and API server: a user with all ACLs tries every way of removing records."""

import asyncio
import json
import subprocess
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import yaml
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer
from confluent_kafka import TopicPartition as Place
from confluent_kafka.admin import (
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    AlterConfigOpType,
    ConfigResource,
    ResourcePatternType,
    ResourceType,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)
from kubernetes import client, config

from harness.chart.helm import Helm
from harness.integration.admission import admission, people
from harness.integration.holds import config_of, tried
from harness.integration.release import as_service_account
from harness.integration.replica import running_replica
from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import World, create_namespace, open_world
from harness.local_kubernetes.embedded import binaries
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.engine.hold.reconciler import RetentionHoldReconciler
from sluice.engine.runtime.errors import WaitingError
from sluice.journal.audit import AuditLog
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.plan.hold.deletion_guard import POLICY
from sluice.plan.hold.release import RELEASED_BY
from sluice.plan.kafka_types import AclBinding, NewTopic

RECORDS = 200
ATTEMPTS = 5
OLD = 1_600_000_000_000
LONG = str(2**63 - 1)
PASSWORD = "mallorys"
POOL = {"name": "kafka", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}
DELETING = {"cleanup.policy": "delete", "retention.ms": "1000"}


@pytest.fixture(scope="module")
def kafka(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """A broker with an authorizer, which deletes what may go every second."""
    config = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
        "log.retention.check.interval.ms": "1000",
        "log.initial.task.delay.ms": "100",
        "log.cleaner.backoff.ms": "100",
    }
    folder = tmp_path_factory.mktemp("holds") / "cluster"
    with start_cluster(folder, config=config, tls=True, scram={"mallory": PASSWORD}) as cluster:
        yield cluster


@pytest.fixture
async def here(kubeconfig: Path, kafka: KafkaCluster) -> AsyncIterator[World]:
    """A cluster of Sluice's, and mallory, who may do everything in it."""
    async with open_world(kubeconfig, kafka, {"nodePools": [POOL]}) as made:
        kinds = {"Topic": "*", "Group": "*", "Cluster": "kafka-cluster", "TransactionalId": "*"}
        await made.admin.create_acls(
            [AclBinding(kind, name, "Literal", "User:mallory", "*", "All", "Allow") for kind, name in kinds.items()]
        )
        yield made


@pytest.fixture
def mallory(kafka: KafkaCluster, tmp_path: Path) -> AdminClient:
    assert kafka.ca is not None
    trust = tmp_path / "ca.pem"
    trust.write_text(kafka.ca.ca_pem)
    return AdminClient(
        {
            "bootstrap.servers": kafka.bootstrap_of("SCRAM"),
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": "mallory",
            "sasl.password": PASSWORD,
            "ssl.ca.location": str(trust),
        }
    )


async def filled(here: World, kafka: KafkaCluster, name: str, **config: str) -> str:
    """A topic with old records, which its ``config`` keeps."""
    topic = f"{here.namespace}.{name}"
    assert set((await here.admin.create_topics([NewTopic(topic, 1, 1, tuple(config.items()))])).values()) == {None}
    await fill(kafka, topic)
    return topic


async def fill(kafka: KafkaCluster, topic: str, start: int = OLD) -> None:
    producer = Producer({"bootstrap.servers": kafka.bootstrap})
    for number in range(RECORDS):
        producer.produce(topic, b"value", f"key-{number % 10}".encode(), timestamp=start + number)
    assert await asyncio.to_thread(producer.flush, PATIENCE) == 0


async def records(kafka: KafkaCluster, topic: str) -> int:
    """Records that a consumer gets."""

    def read() -> int:
        consumer = Consumer({"bootstrap.servers": kafka.bootstrap, "group.id": "count", "enable.partition.eof": True})
        consumer.assign([Place(topic, 0, OFFSET_BEGINNING)])
        number = 0
        while (message := consumer.poll(PATIENCE)) is not None and message.error() is None:
            number += 1
        consumer.close()
        assert message is not None
        return number

    return await asyncio.to_thread(read)


async def hold(here: World, *topics: str, name: str = "case") -> Key:
    key = await here.apply("RetentionHold", name, {"topics": list(topics), "reason": "case 4711"})
    await here.settle(key)
    assert await here.condition(key) == ("True", "Enforced")
    return key


async def release(here: World, key: Key) -> None:
    """As admission records it."""
    record = json.dumps({"user": "ann", "reason": "closed", "at": "2026-12-24T00:00:00Z"})
    patch = {"metadata": {"annotations": {RELEASED_BY: record}}}
    await here.kube.patch(API_VERSION, key.kind, key.namespace, key.name, patch)
    await here.settle(key)


def doors(admin: AdminClient, topic: str) -> dict[str, Callable[[], Any]]:
    """Ways to lose a topic's records, each as a request's futures."""
    put, remove = AlterConfigOpType.SET, AlterConfigOpType.DELETE
    deny = AclBindingFilter(
        ResourceType.ANY, None, ResourcePatternType.ANY, "User:*", None, AclOperation.ANY, AclPermissionType.DENY
    )
    password = UserScramCredentialUpsertion(
        "ANONYMOUS", ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096), b"password"
    )
    shorter = config_of(ResourceType.TOPIC, topic, DELETING, put)
    default = config_of(ResourceType.TOPIC, topic, {"cleanup.policy": ""}, remove)
    brokers = config_of(ResourceType.BROKER, "0", {"log.retention.ms": "1000"}, put)
    return {
        "set the configuration": lambda: admin.incremental_alter_configs([shorter]),
        "remove the key": lambda: admin.incremental_alter_configs([default]),
        "replace the configuration": lambda: admin.alter_configs([ConfigResource(ResourceType.TOPIC, topic, DELETING)]),
        "change the brokers' default": lambda: admin.incremental_alter_configs([brokers]),
        "delete the records": lambda: admin.delete_records([Place(topic, 0, RECORDS)]),
        "delete the topic": lambda: admin.delete_topics([topic]),
        "delete the rules": lambda: admin.delete_acls([deny]),
        "become a super user": lambda: admin.alter_user_scram_credentials([password]),
    }


async def test_only_super_users_can_remove_records_from_a_held_topic(
    here: World, kafka: KafkaCluster, mallory: AdminClient
) -> None:
    held = await filled(here, kafka, "held", **{"retention.ms": "-1"})
    compacted = await filled(here, kafka, "compacted", **{"cleanup.policy": "compact", "min.compaction.lag.ms": LONG})
    key = await hold(here, held, compacted)
    # From here on, only the hold keeps them: the first is too old, and the second has a closed segment with old values.
    lax = {"min.compaction.lag.ms": "0", "min.cleanable.dirty.ratio": "0.01", "segment.ms": "100"}
    await here.admin.alter_topic_configs({held: {"retention.ms": "1000"}, compacted: lax})
    await fill(kafka, compacted, OLD + 10_000)
    done = []
    for topic in (held, compacted):
        for name, door in doors(mallory, topic).items():
            done += [name for _ in range(ATTEMPTS) if await asyncio.to_thread(tried, door)]
    assert done == []
    await asyncio.sleep(3)  # three checks of retention, of which none may find anything
    assert (await records(kafka, held), await records(kafka, compacted)) == (RECORDS, 2 * RECORDS)
    await release(here, key)
    await eventually(lambda: _fewer(kafka, held, 1), "Kafka deletes what was held")
    await eventually(lambda: _fewer(kafka, compacted, 2 * RECORDS), "Kafka compacts what was held")


async def _fewer(kafka: KafkaCluster, topic: str, number: int) -> bool:
    return await records(kafka, topic) < number


async def test_the_same_requests_can_remove_records_without_a_hold(
    here: World, kafka: KafkaCluster, mallory: AdminClient
) -> None:
    for name in ("set the configuration", "delete the records", "delete the topic"):
        topic = await filled(here, kafka, name.replace(" ", "-"), **{"retention.ms": "-1"})
        assert await asyncio.to_thread(tried, doors(mallory, topic)[name]), name


async def test_the_kubernetes_objects_that_a_hold_protects_cannot_be_deleted(
    here: World, kafka: KafkaCluster, kubeconfig: Path, policies: None
) -> None:
    topic = await filled(here, kafka, "orders", **{"retention.ms": "-1"})
    found = (await here.admin.describe_topics([topic]))[topic]
    removal = {"topicName": topic, "deletionPolicy": "Delete", "allowRemovalOf": found.id}
    of_topic = await here.apply("Topic", "orders", removal)
    await here.settle(of_topic)
    key = await hold(here, topic)
    await eventually(lambda: _protected(kubeconfig, here.namespace), "the policy is in effect")
    things = [
        ("v1", Key("Namespace", "", here.namespace)),
        (API_VERSION, Key("MessagingCluster", here.namespace, "demo")),
    ]
    for version, thing in things:
        assert "can't be deleted, because RetentionHold" in await refused(here, version, thing)
    assert "Release it first: kubectl sluice hold release case" in await refused(here, API_VERSION, key)
    await here.kube.delete("v1", "Namespace", None, await create_namespace(here.kube, f"{here.namespace}-b"))
    await here.delete(of_topic)
    assert isinstance((await here.reconcile(of_topic))[of_topic], WaitingError)
    assert await records(kafka, topic) == RECORDS
    await release(here, key)
    await here.settle(of_topic)
    await eventually_equals(lambda: here.admin.describe_topics([topic]), {})
    for version, thing in reversed(things):
        await eventually(lambda version=version, thing=thing: _deleted(here, version, thing), f"{thing} may go")  # type: ignore[misc]


async def test_a_namespace_with_a_retained_volume_can_be_deleted_only_after_the_volume(
    here: World, kubeconfig: Path, policies: None
) -> None:
    marks = {"app.kubernetes.io/managed-by": "sluice", "sluice.dev/cluster": "gone"}
    meta = {"name": "data", "namespace": here.namespace, "labels": marks}
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "volumeName": "disk"}
    await here.kube.create({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": meta, "spec": spec})
    namespace = Key("Namespace", "", here.namespace)

    assert await here.reconcilers["RetentionHold"].reconcile([POLICY]) == {}
    await eventually(lambda: _protected(kubeconfig, here.namespace), "the policy is in effect")
    refusal = (await refused(here, "v1", namespace)).removesuffix(" (HTTP 403)")
    command = refusal.partition("run: kubectl ")[2].split()
    assert command[:4] == ["-n", here.namespace, "delete", "pvc"]

    await asyncio.to_thread(subprocess.run, [binaries.kubectl(), f"--kubeconfig={kubeconfig}", *command], check=True)
    assert await here.reconcilers["RetentionHold"].reconcile([POLICY]) == {}
    await eventually(lambda: _deleted(here, "v1", namespace), "the namespace can be deleted")


async def test_a_topic_is_not_deleted_while_its_hold_exists_in_kafka_but_not_in_kubernetes(
    here: World, kafka: KafkaCluster
) -> None:
    topic = await filled(here, kafka, "lost", **{"retention.ms": "-1"})
    found = (await here.admin.describe_topics([topic]))[topic]
    key = await here.apply(
        "Topic", "lost", {"topicName": topic, "deletionPolicy": "Delete", "allowRemovalOf": found.id}
    )
    await here.settle(key)
    case = await hold(here, topic)
    await here.kube.patch(API_VERSION, case.kind, case.namespace, case.name, {"metadata": {"finalizers": None}})
    await here.delete(case)
    await here.delete(key)
    assert "no RetentionHold lists the topic" in str((await here.reconcile(key))[key])
    assert await records(kafka, topic) == RECORDS
    await release(here, await hold(here, topic))
    await here.settle(key)
    await eventually_equals(lambda: here.admin.describe_topics([topic]), {})


async def test_compaction_keeps_a_key_beyond_its_retention_so_no_class_promises_a_maximum_retention(
    here: World, kafka: KafkaCluster
) -> None:
    config = {"retention.ms": "-1", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0.01"}
    topic = await filled(here, kafka, "table", **config, **{"cleanup.policy": "compact,delete"})
    producer = Producer({"bootstrap.servers": kafka.bootstrap})

    async def is_merged() -> bool:
        """Write another key, until the first segment has that one beside the ten old ones."""
        producer.produce(topic, b"value", b"busy")
        await asyncio.to_thread(producer.flush, PATIENCE)
        return (
            b"busy" in next(kafka.nodes[0].log.parent.rglob(f"{topic}-0/{0:020}.log"), Path("/dev/null")).read_bytes()
        )

    await eventually(is_merged, "Kafka merges the old segment with a newer one", despite=FileNotFoundError)
    witness = await filled(here, kafka, "witness", **{"retention.ms": "-1"})
    await here.admin.alter_topic_configs({name: {"retention.ms": "600000"} for name in (topic, witness)})
    await eventually(lambda: _fewer(kafka, witness, 1), "Kafka deletes records of that age")
    assert await records(kafka, topic) > 10


async def refused(here: World, version: str, thing: Key) -> str:
    with pytest.raises(KubeError) as error:
        await here.kube.delete(version, thing.kind, thing.namespace or None, thing.name)
    return str(error.value)


async def _deleted(here: World, version: str, thing: Key) -> bool:
    """Whether the API server takes the deletion; it learns of a changed policy with a delay."""
    try:
        await here.kube.delete(version, thing.kind, thing.namespace or None, thing.name)
    except ForbiddenError:
        return False
    return True


@pytest.fixture(scope="module")
def helm(tmp_path_factory: pytest.TempPathFactory) -> Helm:
    return Helm(binaries.helm(), tmp_path_factory.mktemp("helm"))


@pytest.fixture
async def policies(here: World, helm: Helm, kubeconfig: Path, tmp_path: Path) -> AsyncIterator[None]:
    """The chart's admission policies, and a reconciler of holds with only the permissions of the chart's operator."""
    chart, name = helm.render(), "chart-sluice"
    [role] = [body for body in chart if body["kind"] == "ClusterRole" and body["metadata"]["name"] == name]
    account = {"kind": "ServiceAccount", "name": "operator", "namespace": here.namespace}
    binding = {
        "apiVersion": role["apiVersion"],
        "kind": "ClusterRoleBinding",
        "metadata": {"name": name},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": name},
        "subjects": [account],
    }
    bodies = [role, binding, *(body for body in chart if body["kind"].startswith("ValidatingAdmissionPolicy"))]
    kubectl = [str(binaries.kubectl()), f"--kubeconfig={kubeconfig}"]
    await asyncio.to_thread(
        subprocess.run, [*kubectl, "create", "-f", "-"], input=yaml.safe_dump_all(bodies), text=True, check=True
    )
    with config.new_client_from_config(str(kubeconfig)) as api:
        client.CoreV1Api(api).create_namespaced_service_account(here.namespace, {"metadata": {"name": "operator"}})
        own = as_service_account(api, kubeconfig, here.namespace, "operator", tmp_path)
    kube = await Kube.connect(kubeconfig=str(own))
    context = replace(here.context, kube=kube, settings=replace(here.context.settings, webhook_configuration=name))
    here.reconcilers["RetentionHold"] = RetentionHoldReconciler(context)
    yield
    await kube.close()


async def _protected(kubeconfig: Path, namespace: str) -> bool:
    """Whether the API server would refuse to delete the namespace: it reads a new policy within a second."""
    with config.new_client_from_config(str(kubeconfig)) as api:
        try:
            await asyncio.to_thread(client.CoreV1Api(api).delete_namespace, namespace, dry_run="All")
        except client.ApiException as error:
            if error.status != 403:
                raise
            return True
    return False


async def test_creating_and_releasing_a_hold_need_the_rbac_verb_and_are_audited_with_the_user(
    here: World, kubeconfig: Path, kafka: KafkaCluster, helm: Helm, tmp_path: Path
) -> None:
    roles = {"ann": ["sluice-retention-hold"], "bob": ["sluice-retention-release"], "eve": ["sluice-edit"]}
    chart = helm.render()
    topic = await filled(here, kafka, "orders", **{"retention.ms": "-1"})
    with running_replica(kubeconfig, here.namespace, tmp_path) as replica:
        await eventually(replica.ready, "the replica is ready")
        kubeconfigs = await asyncio.to_thread(people, kubeconfig, here.namespace, chart, roles, tmp_path)
        async with admission(here.kube, here.namespace, replica, chart, tmp_path):
            body = {
                "apiVersion": API_VERSION,
                "kind": "RetentionHold",
                "metadata": {"name": "case", "namespace": here.namespace},
                "spec": {"clusterRef": {"name": "demo"}, "topics": [topic], "reason": "case 4711"},
            }
            key = Key("RetentionHold", here.namespace, "case")
            patch = {"metadata": {"annotations": {"sluice.dev/release": "closed"}}}

            async def create(kube: Kube) -> None:
                await kube.create(body)

            async def free(kube: Kube) -> None:
                await kube.patch(API_VERSION, key.kind, key.namespace, key.name, patch)

            for name in ("eve", "bob"):
                with pytest.raises(ForbiddenError):
                    await _as(kubeconfigs[name], create)
            await _as(kubeconfigs["ann"], create)
            await here.settle(key)
            assert await here.condition(key) == ("True", "Enforced")
            for name in ("eve", "ann"):
                with pytest.raises(ForbiddenError):
                    await _as(kubeconfigs[name], free)
            await _as(kubeconfigs["bob"], free)
            await here.settle(key)
            assert await here.condition(key) == ("True", "Released")
    facts = [
        fact for fact in await AuditLog(here.admin, lambda: None).read() if fact["job"] == f"{here.namespace}/case"
    ]
    said = [(fact["fact"], fact["by"].rpartition(":")[2]) for fact in facts]
    assert said == [("Held", "ann"), ("HoldReleased", "bob")]


async def _as(kubeconfig: Path, act: Callable[[Kube], Awaitable[None]]) -> None:
    kube = await Kube.connect(kubeconfig=str(kubeconfig))
    try:
        await act(kube)
    finally:
        await kube.close()
