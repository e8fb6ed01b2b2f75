"""Traffic on a real Kafka of four brokers: its measurement, and a rebalance by it. The test moves the clock."""

import os
from collections import Counter
from collections.abc import Iterator, Sequence
from datetime import timedelta
from typing import Any

import pytest
from confluent_kafka import Producer

from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.servers.librdkafka import librdkafka_config
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.placement import REBALANCE_ANNOTATION
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.replicas.traffic_meter import MEASURING, TrafficMeter
from sluice.engine.runtime.partition_traffic import ClusterTraffic
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import NewTopic, TopicPartition
from sluice.plan.replicas.traffic_rates import TrafficMeasurement
from tests.integration.support.clusters import ready_condition, reconcile_cluster
from tests.integration.support.reassignments import (
    PARTITIONS,
    TOPIC,
    here,
    read_placement,
    read_throttles,
    reconcile_until,
)

__all__ = ["here"]

SECONDS, RECORDS, RECORD_BYTES = 10, 600, 1000
"""An interval between samples, and what a busy partition receives in it."""
RATE = RECORDS * RECORD_BYTES / SECONDS


@pytest.fixture(scope="module")
def four(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """Four brokers that clean their logs promptly, and never change leaders themselves."""
    config = {
        "log.initial.task.delay.ms": "0",
        "log.retention.check.interval.ms": "500",
        "log.cleaner.enable": "true",
        "log.cleaner.backoff.ms": "500",
        "auto.leader.rebalance.enable": "false",
    }
    with start_cluster(tmp_path_factory.mktemp("four") / "cluster", brokers=4, voters=1, config=config) as cluster:
        yield cluster


def connect_producer(kafka: KafkaCluster, config: dict[str, Any] | None = None) -> Producer:
    settings = ConnectionSettings(bootstrap_servers=tuple(kafka.bootstrap.split(",")))
    return Producer({**librdkafka_config(settings), "acks": "all", "batch.size": 100_000, **(config or {})})


def write(producer: Producer, places: Sequence[TopicPartition], records: int = RECORDS) -> None:
    """Write hexadecimal digits, which can be compressed to little more than half of their size."""
    for topic, partition in places:
        for _ in range(records):
            producer.produce(topic, os.urandom(RECORD_BYTES // 2).hex(), "key", partition=partition)
    assert producer.flush(PATIENCE) == 0


async def clean_once(admin: KafkaAdmin, topic: str, key: str, value: str) -> None:
    """Change a setting until Kafka has removed more than a megabyte from each replica of the topic."""

    async def list_sizes() -> list[int]:
        return [
            one.size_bytes
            for folder in await admin.describe_log_dirs()
            for one in folder.replicas
            if one.topic == topic
        ]

    async def has_shrunk() -> bool:
        return max(await list_sizes()) < before - 2**20

    before = min(await list_sizes())
    assert await admin.alter_topic_configs({topic: {key: value}}) == {topic: None}
    await eventually(has_shrunk, f"Kafka cleans {topic}")
    assert await admin.alter_topic_configs({topic: {key: None}}) == {topic: None}


async def test_the_measured_traffic_matches_the_written_bytes_although_kafka_deletes_records(
    here: World, four: KafkaCluster
) -> None:
    here.context.traffic = ClusterTraffic(here.context)  # without the samples that the reconciler has taken
    admin, meter = here.connect(ConnectionSettings(bootstrap_servers=())), TrafficMeter(here.context)
    cluster: Any = here.index.resource(here.cluster)
    names = ("plain", "expiring", "compacted", "compressed", "transactional")
    plain, expiring, compacted, compressed, transactional = (TopicPartition(name, 0) for name in names)
    await admin.create_topics([NewTopic(name, 1, 2, (("segment.bytes", str(2**20)),)) for name in names])
    producer, compressing = connect_producer(four), connect_producer(four, {"compression.type": "gzip"})
    transacting = connect_producer(four, {"transactional.id": "measured"})
    transacting.init_transactions(PATIENCE)
    write(producer, [plain, expiring, compacted, compressed, transactional], 4000)

    asked_at = here.now
    measured = await meter.measure(cluster, KafkaSnapshot(admin), asked_at)
    for interval in range(7):
        assert measured == MEASURING
        if interval == 1:
            await clean_once(admin, expiring.topic, "retention.bytes", str(2**20))
            await clean_once(admin, compacted.topic, "cleanup.policy", "compact")
            await admin.reassign({plain: (await read_placement(admin))[plain][::-1]})
            await admin.elect_preferred([plain])
        write(producer, [plain, expiring, compacted])
        write(compressing, [compressed])
        for _ in range(3):
            transacting.begin_transaction()
            write(transacting, [transactional], RECORDS // 3)
            transacting.commit_transaction(PATIENCE)
        here.now += timedelta(seconds=SECONDS)
        if isinstance(measured := await meter.measure(cluster, KafkaSnapshot(admin), asked_at), TrafficMeasurement):
            break

    assert isinstance(measured, TrafficMeasurement)
    for place in (plain, expiring, compacted, transactional):
        assert measured.rates[place] == pytest.approx(RATE, rel=0.05), place
    assert 0.5 * RATE < measured.rates[compressed] < 0.65 * RATE
    assert measured.rates[TopicPartition(TOPIC, 0)] == 0
    await admin.delete_topics(list(names))


async def test_a_rebalance_by_traffic_spreads_leaders_and_replicas_of_busy_partitions(
    here: World, four: KafkaCluster
) -> None:
    admin, producer = here.connect(ConnectionSettings(bootstrap_servers=())), connect_producer(four)
    partitions = [TopicPartition(TOPIC, number) for number in range(PARTITIONS)]
    busy, kept = partitions[:4], TopicPartition("kept", 0)
    await admin.create_topics([NewTopic(kept.topic, 1, 2)])
    crowded = {place: (0, 1) if place in busy else (2, 3) for place in partitions} | {kept: (0, 1)}
    assert set((await admin.reassign(crowded)).values()) == {None}

    async def is_crowded() -> bool:
        return crowded.items() <= (await read_placement(admin)).items() and not await admin.list_reassignments()

    await eventually(is_crowded, "two brokers have all busy partitions")
    await admin.elect_preferred(crowded)
    here.restart_operator()
    value = "1 by=traffic exclude=ke*"
    request = {"metadata": {"annotations": {REBALANCE_ANNOTATION: value}}}
    await here.as_user.patch(API_VERSION, "MessagingCluster", here.namespace, "demo", request)
    for _ in range(3):
        await reconcile_cluster(here)
        assert MEASURING in (await ready_condition(here))["message"]
        assert await is_crowded()
        write(producer, busy)
        here.now += timedelta(seconds=SECONDS)

    async def has_ended() -> bool:
        status = (await here.body(here.cluster))["status"]
        return status["rebalance"] == value and not any("transfer" in node for node in status["nodes"])

    async def count_busy() -> tuple[Counter[int | None], Counter[int]]:
        described = (await admin.describe_topics([TOPIC]))[TOPIC].partitions[: len(busy)]
        return Counter(one.leader for one in described), Counter(id_ for one in described for id_ in one.replicas)

    await reconcile_until(here, has_ended)
    await eventually_equals(count_busy, (Counter(range(4)), Counter([*range(4)] * 2)))
    assert (await read_placement(admin))[kept] == crowded[kept]
    await eventually_equals(lambda: read_throttles(admin), {})
