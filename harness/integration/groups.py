"""Helpers for consumer groups: topics with records, idle members, and committed offsets."""

import asyncio
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient

from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster
from harness.servers.librdkafka import librdkafka_config
from harness.waiting import PATIENCE
from sluice.journal.group_snapshots import SnapshotTopic
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaUnreachableError
from sluice.plan.kafka_types import NewTopic, TopicPartition


async def topic(here: World, name: str, partitions: int = 2) -> None:
    """A topic that keeps old records, and that every broker knows."""
    await here.admin.create_topics([NewTopic(name, partitions, 1, (("retention.ms", "-1"),))])
    await visible(here, name, partitions)


async def create_snapshot_topic(here: World) -> None:
    """Create the topic of the groups' snapshots, so that a group's first scan has no write left for the next one."""

    async def is_writable() -> bool:
        await SnapshotTopic(here.admin, lambda: None).write([], [(here.namespace, "none")])
        return True

    await eventually(is_writable, despite=KafkaUnreachableError)


async def visible(here: World, name: str, partitions: int) -> None:
    """Wait until a topic has its partitions, each with a leader that knows it."""
    wanted = [TopicPartition(name, number) for number in range(partitions)]

    async def known() -> bool:
        found = (await here.admin.describe_topics([name])).get(name)
        if found is None or len(found.partitions) != partitions:
            return False
        try:
            return bool(await here.admin.latest_offsets(wanted))
        except KafkaError:
            return False

    await eventually(known)


def produce(kafka: KafkaCluster, name: str, count: int, at_ms: int, partition: int = 0, **config: Any) -> None:
    """Records a millisecond apart, in one transaction if ``config`` says so."""
    producer = Producer({"bootstrap.servers": kafka.bootstrap, "linger.ms": 0, **config})
    if "transactional.id" in config:
        producer.init_transactions()
        producer.begin_transaction()
    for number in range(count):
        producer.produce(name, b"value", b"key", partition=partition, timestamp=at_ms + number)
        assert producer.flush(PATIENCE) == 0  # one batch each, so that times are exact
    if "transactional.id" in config:
        producer.commit_transaction()


async def commit(here: World, group: str, offsets: Mapping[TopicPartition, int]) -> None:
    """Commit for a group, as soon as its coordinator has loaded."""

    async def done() -> bool:
        try:
            await here.admin.alter_group_offsets(group, offsets)
        except KafkaUnreachableError:
            return False
        return True

    await eventually(done)


async def committed(here: World, group: str) -> dict[TopicPartition, int]:
    """All that a group has committed."""
    return (await here.admin.list_group_offsets({group: None}))[group]


@contextmanager
def member(kafka: KafkaCluster, group: str, name: str, **config: Any) -> Iterator[Consumer]:
    """A member that consumes nothing and commits nothing."""
    consumer = Consumer(
        {"bootstrap.servers": kafka.bootstrap, "group.id": group, "enable.auto.commit": False, **config}
    )
    consumer.subscribe([name])
    end = time.monotonic() + PATIENCE
    while not consumer.assignment():
        consumer.poll(0.1)
        assert time.monotonic() < end
    try:
        yield consumer
    finally:
        consumer.close()


async def delete_group(admin: KafkaAdmin, group: str) -> None:
    """Delete a group and its offsets."""
    client = AdminClient(librdkafka_config(admin.settings))
    await asyncio.to_thread(client.delete_consumer_groups([group])[group].result)


def read_partition_metric(here: World, name: str, topic: str, partition: int) -> float | None:
    for family in here.metrics.registry.collect():
        for sample in family.samples:
            if (
                sample.name == name
                and sample.labels["topic"] == topic
                and sample.labels["partition"] == str(partition)
                and sample.labels["namespace"] == here.namespace
            ):
                return sample.value
    return None
