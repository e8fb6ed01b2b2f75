"""The metric of replication lag, with a real follower that a throttle holds back."""

import pytest
from confluent_kafka import Producer

from harness.integration.kafka_state import wait_on_every_broker
from harness.integration.waiting import eventually, eventually_equals
from harness.servers.kafka import start_cluster
from harness.servers.librdkafka import librdkafka_config
from harness.simulated_engine.world import NOW, make_context
from harness.simulation.kubernetes import ApiServer
from harness.waiting import PATIENCE
from sluice.engine.cluster.disk_metrics import DiskMonitor
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import NewTopic, TopicPartition
from sluice.plan.replicas import throttles
from tests.unit.engine.cluster.clusters import make_cluster

SLOW = TopicPartition("slow", 0)
RECORD_BYTES = 100_000


@pytest.fixture
def two(tmp_path):
    """Two brokers whose followers fetch one batch at a time, and remember for hours that they have exceeded a rate."""
    config = {"replication.quota.window.size.seconds": "3600", "replica.fetch.max.bytes": "1"}
    with start_cluster(tmp_path / "cluster", brokers=2, voters=1, config=config) as cluster:
        yield cluster


async def test_the_lag_of_a_throttled_follower_is_counted_in_records_until_it_has_caught_up(two):
    admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=tuple(two.bootstrap.split(","))))
    context = make_context(ApiServer(lambda: NOW), KafkaAdmin)
    producer = Producer({**librdkafka_config(admin.settings), "batch.num.messages": 1})

    def write(records):
        for _ in range(records):
            producer.produce(SLOW.topic, bytes(RECORD_BYTES))
        assert producer.flush(PATIENCE) == 0

    async def measure():
        await DiskMonitor(context).measure(make_cluster(), KafkaSnapshot(admin), serving=(0, 1))
        (family,) = context.metrics.follower_lag.collect()
        return {(int(one.labels["broker"]), one.labels["topic"]): one.value for one in family.samples}

    async def count_copied():
        replicas = [replica for folder in await admin.describe_log_dirs() for replica in folder.replicas]
        return sum(one.size_bytes // RECORD_BYTES for one in replicas if one[:2] == (follower, SLOW.topic))

    await admin.create_topics([NewTopic(SLOW.topic, 1, 1), NewTopic("in-sync", 1, 2)])
    wait_on_every_broker(two, SLOW.topic)
    write(30)
    assert await measure() == {}
    (leader,) = (await admin.describe_topics([SLOW.topic]))[SLOW.topic].partitions[0].replicas
    follower = 1 - leader
    await admin.alter_broker_configs(throttles.throttle_rates(1), broker=follower)
    await admin.alter_topic_configs({SLOW.topic: {throttles.FOLLOWERS: "*"}})
    await admin.reassign({SLOW: (leader, follower)})

    copied = await eventually(count_copied, "the follower has copied the batch that exceeds its rate")
    assert copied == 1
    await eventually_equals(measure, {(follower, SLOW.topic): 29})
    write(12)
    assert await measure() == {(follower, SLOW.topic): 41}
    assert len(next(iter(context.metrics.disk_free.collect())).samples) == 2, "disks are measured without replicas"

    await admin.alter_topic_configs({SLOW.topic: {throttles.FOLLOWERS: None}})
    await eventually_equals(measure, {})
    assert await count_copied() == 42
    await admin.close()
