"""Retention holds on somebody else's Kafka of three brokers: with and without a super user, and with a dead broker."""

import asyncio
from collections.abc import AsyncIterator, Iterator
from contextlib import closing
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer
from confluent_kafka import TopicPartition as Place
from confluent_kafka.admin import AlterConfigOpType, ResourceType

from harness.integration.holds import BROKER, PASSWORD, admin_of, config_of, every_right, tried
from harness.integration.waiting import eventually
from harness.integration.world import CLUSTER, World, open_world
from harness.scenarios.cluster import numbered
from harness.scenarios.kafka import produce
from harness.servers.kafka import KafkaCluster, start_cluster
from sluice.api.objects import Key
from sluice.engine.runtime.errors import WaitingError
from sluice.kafka.errors import KafkaError
from sluice.plan.kafka_types import NewTopic, TopicPartition


@pytest.fixture(scope="module")
def kafka(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    config = BROKER | {"broker.session.timeout.ms": "4000", "broker.heartbeat.interval.ms": "500"}
    folder = tmp_path_factory.mktemp("holds") / "cluster"
    with start_cluster(folder, brokers=3, config=config, tls=True, scram={"owner": PASSWORD}) as cluster:
        yield cluster


@pytest.fixture
async def here(kubeconfig: Path, kafka: KafkaCluster) -> AsyncIterator[World]:
    async with open_world(kubeconfig, kafka, connects=True) as made:
        await made.admin.create_acls(every_right("owner"))
        assert await made.admin.create_topics([NewTopic(made.namespace, 3, 3, ())]) == {made.namespace: None}
        await asyncio.to_thread(produce, {"bootstrap.servers": kafka.bootstrap}, made.namespace, numbered(60))
        yield made


async def reconcile_until_reason(here: World, key: Key, reason: str) -> str:
    """Reconcile until the hold has this reason, as the queue would; returns its message."""

    async def message() -> str | None:
        try:
            await here.reconcile(key)
        except KafkaError, WaitingError:
            return None
        conditions = (await here.status(key)).get("conditions", ())
        return next((found["message"] for found in conditions if found["reason"] == reason), None)

    return str(await eventually(message))


async def connect_as_owner(here: World, kafka: KafkaCluster) -> None:
    """Make Sluice a user with every permission, who isn't a super user."""
    assert kafka.ca is not None
    await here.make_secret("login", {"username": "owner", "password": PASSWORD, "ca.crt": kafka.ca.ca_pem})
    external = {
        "bootstrapServers": kafka.bootstrap_of("SCRAM").split(","),
        "tls": {"caSecretRef": {"name": "login", "key": "ca.crt"}},
        "authentication": {"type": "SCRAM-SHA-512", "secretName": "login"},
    }
    await here.apply("MessagingCluster", CLUSTER, {"external": external})


async def test_without_a_super_user_a_hold_is_watched_and_reports_deleted_records(
    here: World, kafka: KafkaCluster
) -> None:
    await connect_as_owner(here, kafka)
    key = await here.apply("RetentionHold", "case", {"topics": [here.namespace], "reason": "case 4711"})
    assert "isn't a super user" in await reconcile_until_reason(here, key, "Watched")
    assert await here.admin.describe_acls("User:*") == set()
    owner = admin_of(kafka, "owner")
    assert await asyncio.to_thread(tried, lambda: owner.delete_records([Place(here.namespace, 0, 3)]))
    assert "up to 3)" in await reconcile_until_reason(here, key, "HoldBroken")


async def test_a_hold_is_broken_after_another_tool_has_let_kafka_compact_its_topic(
    here: World, kafka: KafkaCluster
) -> None:
    """Compaction leaves the first offset as it is, so only the reset shows the loss."""
    name = f"{here.namespace}-prices"
    place = TopicPartition(name, 0)
    config = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0.001"}
    assert await here.admin.create_topics([NewTopic(name, 1, 3, tuple(config.items()))]) == {name: None}
    await connect_as_owner(here, kafka)
    spec = {"topics": [name], "reason": "case 4711"}
    key = await here.apply("RetentionHold", "case", spec)
    await reconcile_until_reason(here, key, "Watched")
    await asyncio.to_thread(write_prices, kafka, name, 100)

    owner = admin_of(kafka, "owner")
    reset = config_of(ResourceType.TOPIC, name, {"cleanup.policy": "compact"}, AlterConfigOpType.SET)
    assert await asyncio.to_thread(tried, lambda: owner.incremental_alter_configs([reset]))

    async def is_compacted() -> bool:
        await asyncio.to_thread(write_prices, kafka, name, 1)  # Kafka closes a segment only at a later record
        return await asyncio.to_thread(read_oldest_offset, kafka, name) >= 99

    await eventually(is_compacted)
    assert (await here.admin.each_earliest_offset([place])).all() == {place: 0}
    assert (await reconcile_until_reason(here, key, "HoldBroken")).startswith("records may be lost")
    assert name in (await here.status(key))["policyResetAt"]
    policy = (await here.admin.describe_topic_configs({name: ["cleanup.policy"]}))[name]["cleanup.policy"]
    assert (policy.value, policy.overridden) == ("", True)

    successor = await here.apply("RetentionHold", "successor", spec)
    await reconcile_until_reason(here, successor, "Watched")
    await here.reconcile(key)
    assert {found["reason"] for found in (await here.status(key))["conditions"]} == {"HoldBroken"}


def write_prices(kafka: KafkaCluster, topic: str, count: int) -> None:
    """Write records that all have the same key."""
    producer = Producer({"bootstrap.servers": kafka.bootstrap})
    for number in range(count):
        producer.produce(topic, key="tea", value=str(number))
    assert producer.flush(60) == 0


def read_oldest_offset(kafka: KafkaCluster, topic: str) -> int:
    """The offset of the first record that a consumer gets."""
    consumer = Consumer({"bootstrap.servers": kafka.bootstrap, "group.id": topic, "enable.auto.commit": False})
    with closing(consumer):
        consumer.assign([Place(topic, 0, 0)])
        record = consumer.poll(60)
    assert record is not None
    assert record.error() is None
    return record.offset()


async def test_a_hold_is_put_in_place_while_a_broker_is_dead_and_every_leader_enforces_it(
    here: World, kafka: KafkaCluster
) -> None:
    kafka.kill(2)
    key = await here.apply("RetentionHold", "case", {"topics": [here.namespace], "reason": "case 4711"})
    await reconcile_until_reason(here, key, "Enforced")
    owner = admin_of(kafka, "owner")
    for partition in range(3):
        place = Place(here.namespace, partition, 1)
        assert not await asyncio.to_thread(tried, lambda place=place: owner.delete_records([place]))  # type: ignore[misc]
