"""Users on a real Kafka with an authorizer and a real API server. The credentials in their Secrets work."""

import asyncio
import threading
from collections.abc import AsyncIterator
from itertools import cycle
from pathlib import Path

import pytest
import yaml
from confluent_kafka import Consumer, TopicPartition

from harness.integration.users import READ, config_in, consume, own_cluster, produce
from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import World, create_namespace
from harness.processes.lifecycle import Process
from harness.servers.kafka import KafkaCluster, has_java_compiler, java
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError
from sluice.kube.errors import KubeError
from sluice.plan.kafka_types import AclBinding

LIST_TOPICS = """
import java.io.FileReader;
import java.util.Properties;
import org.apache.kafka.clients.admin.Admin;

class ListTopics {
    public static void main(String[] arguments) throws Exception {
        Properties properties = new Properties();
        properties.load(new FileReader(arguments[0]));
        try (Admin admin = Admin.create(properties)) {
            System.out.println("topics: " + admin.listTopics().names().get());
        }
    }
}
"""


@pytest.fixture
async def here(kubeconfig: Path, guarded: KafkaCluster) -> AsyncIterator[World]:
    async with own_cluster(kubeconfig, guarded) as made:
        yield made


@pytest.mark.parametrize("authentication", ["TLS", "SCRAM-SHA-512"])
async def test_the_credentials_in_a_users_secret_allow_what_its_acls_specify(here: World, authentication: str) -> None:
    name = f"writer-{authentication[:3].lower()}"
    acls = [
        {"resource": "Topic", "name": "orders", "operations": ["Write", "Read", "Describe"]},
        {"resource": "Group", "name": "any", "operations": ["Read"]},
    ]
    key = await here.apply("User", name, {"authentication": authentication, "acls": acls})
    await here.settle(key)
    assert await here.condition(key) == ("True", "Ready")
    secret = await here.secret(f"{name}-kafka")
    assert await asyncio.to_thread(produce, config_in(secret, "librdkafka-producer.json"), "orders") is None
    assert await asyncio.to_thread(consume, config_in(secret, "librdkafka.json"), "orders") == b"value"
    before, version = here.writes(), (await here.body(key))["metadata"]["resourceVersion"]
    here.restart_reconcilers()
    await here.settle(key)
    assert here.writes() == before
    assert (await here.body(key))["metadata"]["resourceVersion"] == version
    await here.apply("User", name, {"authentication": authentication})
    await here.settle(key)

    async def refused() -> bool:
        return bool(await asyncio.to_thread(produce, config_in(secret, "librdkafka-producer.json"), "orders"))

    await eventually(refused)


@pytest.mark.skipif(not has_java_compiler(), reason="this Java has no compiler for the client")
@pytest.mark.parametrize("authentication", ["TLS", "SCRAM-SHA-512"])
async def test_java_clients_can_use_the_properties_as_they_are(
    here: World, guarded: KafkaCluster, tmp_path: Path, authentication: str
) -> None:
    acls = [{"resource": "Topic", "name": "orders", "operations": ["Describe"]}]
    name = f"java-{authentication[:3].lower()}"
    key = await here.apply("User", name, {"authentication": authentication, "acls": acls})
    await here.settle(key)
    secret = await here.secret(f"{name}-kafka")
    assert secret is not None
    (tmp_path / "client.properties").write_text(secret["client.properties"])
    (tmp_path / "ListTopics.java").write_text(LIST_TOPICS)
    command = [*java(guarded.version), str(tmp_path / "ListTopics.java"), str(tmp_path / "client.properties")]
    process = Process(command, tmp_path / "java.log")
    code = await asyncio.to_thread(process.wait)
    text = (tmp_path / "java.log").read_text()
    assert code == 0, text
    assert "topics: [orders]" in text


async def test_acls_are_exactly_those_listed(here: World) -> None:
    key = await here.apply("User", "exact", {"acls": READ})
    await here.settle(key)
    by_hand = AclBinding("Topic", "orders", "Literal", "User:exact", "*", "Delete", "Allow")
    await here.admin.create_acls([by_hand])

    async def seen() -> bool:
        return by_hand in await here.admin.describe_acls("User:exact")

    await eventually(seen)
    await here.settle(key)

    async def exact() -> bool:
        return {acl.operation for acl in await here.admin.describe_acls("User:exact")} == {"Read", "Describe"}

    await eventually(exact)


async def test_a_client_that_keeps_its_permissions_continues_to_read_while_its_acls_change(here: World) -> None:
    group = {"resource": "Group", "name": "any", "operations": ["Read"]}
    by_name = [group, {"resource": "Topic", "name": "orders", "operations": ["Read"]}]
    by_prefix = [group, {"resource": "Topic", "name": "ord", "pattern": "Prefixed", "operations": ["All"]}]
    key = await here.apply("User", "busy", {"acls": by_name})
    await here.settle(key)
    config = config_in(await here.secret("busy-kafka"), "librdkafka.json")
    changed, errors, polls = threading.Event(), [], 0

    async def list_names() -> set[str]:
        return {acl.name for acl in await here.admin.describe_acls("User:busy")}

    def read() -> None:
        nonlocal polls
        # Hundreds of fetches a second, so that one of them meets any gap.
        consumer = Consumer(config | {"group.id": "any", "fetch.wait.max.ms": 1, "enable.auto.commit": False})
        consumer.assign([TopicPartition("orders", 0, 0)])
        while not changed.is_set():
            message = consumer.poll(0.05)
            if message is not None and message.error() is not None:
                errors.append(message.error())
            polls += 1
        consumer.close()

    reading = asyncio.create_task(asyncio.to_thread(read))
    try:
        for changes, acls in enumerate(cycle((by_prefix, by_name)), 1):
            await here.apply("User", "busy", {"acls": acls})
            await here.settle(key)
            await eventually_equals(list_names, {acl["name"] for acl in acls})
            if changes >= 10 and (polls > 10 or reading.done()):
                break
    finally:
        changed.set()
        await reading
    assert polls > 10
    assert errors == []


async def test_quotas_are_set_and_removed(here: World) -> None:
    key = await here.apply("User", "thrifty", {"quotas": {"producerByteRate": 1000, "requestPercentage": 50}})
    await here.settle(key)

    async def set_() -> bool:
        found = await here.admin.describe_user_quotas(["thrifty"])
        return found == {"thrifty": {"producer_byte_rate": 1000.0, "request_percentage": 50.0}}

    await eventually(set_)
    await here.apply("User", "thrifty", {"quotas": {"producerByteRate": 2000}})
    await here.settle(key)

    async def changed() -> bool:
        return await here.admin.describe_user_quotas(["thrifty"]) == {"thrifty": {"producer_byte_rate": 2000.0}}

    await eventually(changed)


async def test_a_deleted_user_leaves_nothing_behind(here: World) -> None:
    key = await here.apply(
        "User",
        "leaver",
        {"authentication": "SCRAM-SHA-512", "acls": READ, "quotas": {"consumerByteRate": 5}},
    )
    await here.settle(key)
    await eventually(lambda: here.admin.describe_user_quotas(["leaver"]), "the broker knows the last change")
    await here.delete(key)
    await here.settle(key)
    assert await here.secret("leaver-kafka") is None
    assert await here.kube.get("sluice.dev/v1alpha1", "User", here.namespace, "leaver") is None

    async def gone() -> bool:
        return not (
            await here.admin.describe_acls("User:leaver")
            or await here.admin.describe_scram(["leaver"])
            or await here.admin.describe_user_quotas(["leaver"])
        )

    await eventually(gone)


async def test_only_one_user_can_manage_a_principal(here: World) -> None:
    first = await here.apply("User", "a", {"userName": "same"})
    await here.settle(first)
    await asyncio.sleep(1.1)  # creation times have whole seconds
    second = await here.apply("User", "b", {"userName": "same"})
    result = (await here.reconcile(first, second))[second]
    assert isinstance(result, UserError)
    assert result.reason is Reason.CONFLICT


async def test_reconciling_many_users_needs_only_a_few_requests(here: World) -> None:
    keys = [await here.apply("User", f"many-{number}", {"acls": READ}) for number in range(20)]
    await here.settle(*keys)
    here.kafka_requests.clear()
    await here.settle(*keys)
    assert sum(here.kafka_requests.values()) <= 3


async def test_the_pod_of_the_guide_is_admitted_where_pods_are_restricted(world: World) -> None:
    guide = (Path(__file__).parents[3] / "docs" / "guides" / "connect-clients.md").read_text()
    pod = yaml.safe_load(guide.split("```yaml")[1].split("```")[0])
    marks = {"pod-security.kubernetes.io/enforce": "restricted"}
    pod["metadata"]["namespace"] = await create_namespace(world.kube, f"{world.namespace}-restricted", labels=marks)
    with pytest.raises(KubeError, match="violates PodSecurity"):
        await world.kube.create({**pod, "spec": {**pod["spec"], "securityContext": {}}})
    await world.kube.create(pod)
