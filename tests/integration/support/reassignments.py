"""A MessagingCluster of four real brokers whose replicas move. The test module supplies the brokers as ``four``."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer

from harness.integration.waiting import eventually
from harness.integration.world import Killed, World, open_world
from harness.servers.kafka import KafkaCluster
from harness.servers.librdkafka import librdkafka_config
from harness.waiting import PATIENCE
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.manifests import labels
from sluice.manifests.metadata import metadata, secret
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from sluice.plan.kafka_types import NewTopic, TopicPartition
from sluice.plan.replicas import throttles
from sluice.versions import DEFAULT_KAFKA_VERSION
from tests.integration.support.clusters import apply_cluster, reconcile_cluster, settle_cluster

TOPIC, PARTITIONS = "orders", 8
CONTROLLER = {"name": "c", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}
BROKERS = {"name": "b", "roles": ["broker"], "replicas": 3, "storage": {"size": "1Gi"}}
LOOKS = 400
"""More than any of these stories needs."""


@pytest.fixture
async def here(kubeconfig: Path, four: KafkaCluster) -> AsyncIterator[World]:
    """A MessagingCluster of these brokers, which is as its spec says: the first is a pool of its own."""
    async with open_world(kubeconfig) as world:
        settings = ConnectionSettings(bootstrap_servers=tuple(four.bootstrap.split(",")))
        admin = KafkaAdmin(settings, fence=lambda: world.fence())
        world.connect = lambda _: admin
        world.controllers = [f"127.0.0.1:{four.nodes[0].ports['CONTROLLER']}"]
        world.nodes.stop = lambda node: four.nodes[node].process.stop()  # type: ignore[union-attr]
        identity = ClusterIdentity(
            cluster_id=four.cluster_id,
            pools={"c": 0, "b": 1},
            directories={0: four.nodes[0].directory_id},
            initial_controllers="",
            format_version=DEFAULT_KAFKA_VERSION,
            version=DEFAULT_KAFKA_VERSION,
            bootstrapped=True,
        )
        marks = labels.cluster_labels("demo")
        await world.as_user.create(secret(metadata("demo-identity", world.namespace, marks), identity.data()))
        if (await admin.create_topics([NewTopic(TOPIC, PARTITIONS, 2)]))[TOPIC] is None:
            load(settings)
        await apply_cluster(world, nodePools=[CONTROLLER, BROKERS])
        await settle_cluster(world)
        yield world
        await admin.close()


def load(settings: ConnectionSettings) -> None:
    """Three megabytes in each partition: more than Kafka copies before it looks at throttles again."""
    producer = Producer({**librdkafka_config(settings), "acks": "all"})
    for number in range(750 * PARTITIONS):
        partition = number % PARTITIONS
        producer.produce(TOPIC, f"{number:04000}", f"load-{partition}", partition=partition)
        producer.poll(0)
    assert producer.flush(PATIENCE) == 0


async def read_placement(admin: KafkaAdmin) -> dict[TopicPartition, tuple[int, ...]]:
    topics = await admin.describe_topics()
    return {TopicPartition(name, part.id): part.replicas for name, topic in topics.items() for part in topic.partitions}


async def wait_for_placement_without(
    admin: KafkaAdmin, broker: int, topic: str | None = None
) -> dict[TopicPartition, tuple[int, ...]]:
    """The replicas according to a broker that has learned that this one has none left, of a topic or of any."""

    async def ask() -> dict[TopicPartition, tuple[int, ...]] | None:
        found = await read_placement(admin)
        return None if any(broker in on for place, on in found.items() if topic in (None, place.topic)) else found

    return dict(await eventually(ask, f"broker {broker} has no replicas"))


async def reconcile_until(world: World, condition: Callable[[], Awaitable[bool]], *, writes: int | None = None) -> int:
    """Reconcile until the condition is true; how many operators have died, if each does only so many ``writes``."""
    deaths = 0
    for _ in range(LOOKS):
        if writes is not None:
            world.restart_operator()
            world.fence.writes, world.fence.limit = 0, writes
        try:
            await reconcile_cluster(world)
        except Killed:
            deaths += 1
            await world.nodes.play_kubelet()
        if await condition():
            world.fence.limit = None
            return deaths
        await asyncio.sleep(0.05)
    raise AssertionError(f"not after {LOOKS} looks: {(await world.body(world.cluster))['status']}")


async def read_throttles(admin: KafkaAdmin) -> dict[str, Any]:
    """Everything that slows replicas down."""
    topics = await admin.describe_topic_configs({TOPIC: throttles.LISTS})
    rates = await admin.describe_broker_defaults()
    found = {key: value.value for key, value in topics[TOPIC].items() if value.overridden}
    return found | {key: value.value for key, value in rates.items() if key in throttles.RATES}
