"""Real consumers with the settings of a User's Secret, and no others."""

import asyncio
import subprocess
import time
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, NewPartitions

from harness.integration.users import config_in, own_cluster
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster, has_java_compiler, java
from harness.waiting import PATIENCE
from sluice.engine.cluster.share_isolation import isolate_share_groups
from sluice.plan.kafka_types import NewTopic

ISOLATION = "share.isolation.level"
CONSUMERS = """
import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

class Consumers {
    static Properties load(String file, String group) throws Exception {
        var properties = new Properties();
        properties.load(new FileReader(file));
        properties.put("group.id", group);
        return properties;
    }

    public static void main(String[] arguments) throws Exception {
        var text = new StringDeserializer();
        var topics = List.of(arguments[0]);
        try (var consumer = new KafkaConsumer<>(load(arguments[1], arguments[0] + "-plain"), text, text)) {
            consumer.subscribe(topics);
            System.out.println("first: " + consumer.poll(Duration.ofSeconds(60)).iterator().next().value());
        }
        try (var consumer = new KafkaShareConsumer<>(load(arguments[2], arguments[0] + "-share"), text, text)) {
            consumer.subscribe(topics);
            while (consumer.poll(Duration.ofSeconds(1)).isEmpty()) {}
            System.out.println("the share consumer has records");
        }
    }
}
"""


@pytest.fixture
async def here(kubeconfig: Path, guarded: KafkaCluster) -> AsyncIterator[World]:
    async with own_cluster(kubeconfig, guarded) as made:
        yield made


async def create_user_and_topic(here: World) -> dict[str, str]:
    """The Secret of a User who may do everything with the topic and groups that are named after the namespace."""
    name = here.namespace
    await here.admin.create_topics([NewTopic(name, 1, 1)])
    acls = [
        {"resource": kind, "name": name, "pattern": "Prefixed", "operations": ["All"]} for kind in ("Topic", "Group")
    ]
    await here.settle(await here.apply("User", name, {"acls": acls}))
    secret = await here.secret(f"{name}-kafka")
    assert secret is not None
    return secret


def write(secret: dict[str, str], topic: str, partition: int, values: list[bytes]) -> None:
    producer = Producer(config_in(secret, "librdkafka-producer.json"))
    deadline = time.monotonic() + PATIENCE
    while partition not in producer.list_topics(topic, PATIENCE).topics[topic].partitions:
        assert time.monotonic() < deadline
    for value in values:
        producer.produce(topic, value, partition=partition)
    assert producer.flush(PATIENCE) == 0


def read(consumer: Consumer, count: int) -> list[bytes | None]:
    return [message.value() for message in consumer.consume(count, PATIENCE)]


async def test_a_running_consumer_reads_the_first_records_of_an_added_partition(here: World) -> None:
    secret, name = await create_user_and_topic(here), here.namespace
    config = config_in(secret, "librdkafka.json")
    await asyncio.to_thread(write, secret, name, 0, [b"before"])
    await here.settle(await here.apply("ConsumerGroup", name, {"topics": [name]}))
    consumer, admin = Consumer(config | {"group.id": name}), AdminClient(config)
    consumer.subscribe([name])
    first_records = [b"%d" % number for number in range(20)]
    try:
        assert await asyncio.to_thread(read, consumer, 1) == [b"before"]

        await asyncio.to_thread(admin.create_partitions([NewPartitions(name, 2)])[name].result)
        await asyncio.to_thread(write, secret, name, 1, first_records)
        await asyncio.to_thread(consumer.list_topics)  # otherwise it finds the partition only after five minutes

        assert await asyncio.to_thread(read, consumer, 20) == first_records
    finally:
        consumer.close()


@pytest.mark.skipif(not has_java_compiler(), reason="this Java has no compiler for the client")
async def test_java_consumers_start_and_so_does_a_share_consumer_without_a_consumer_group_object(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    secret, name = await create_user_and_topic(here), here.namespace
    share_group = f"{name}-share"
    await asyncio.to_thread(write, secret, name, 0, [b"old"])
    await here.admin.alter_group_config(share_group, {"share.auto.offset.reset": "earliest"})
    (tmp_path / "Consumers.java").write_text(CONSUMERS)
    (tmp_path / "client.properties").write_text(secret["client.properties"])
    of_guide = "grep -v '^isolation.level=' client.properties > share.properties"
    await asyncio.to_thread(subprocess.run, ["sh", "-c", of_guide], cwd=tmp_path, check=True)
    command = [*java(guarded.version), "Consumers.java", name, "client.properties", "share.properties"]

    ended = await asyncio.to_thread(subprocess.run, command, cwd=tmp_path, capture_output=True, text=True, timeout=300)
    await isolate_share_groups(here.admin)

    assert "first: old\n" in ended.stdout, ended.stderr
    assert "the share consumer has records" in ended.stdout, ended.stderr

    async def is_isolated() -> bool:
        configs = await here.admin.each_group_config({share_group: [ISOLATION]})
        return configs.all()[share_group][ISOLATION].value == "read_committed"

    await eventually(is_isolated)
