"""Every dynamic setting is in effect on every real broker: on new ones, on restarted ones, and after a repair."""

import random
import time
from types import SimpleNamespace

import pytest

from harness.integration.configured_kafka import lay_out
from harness.integration.waiting import eventually
from harness.simulation.kafka import Kafka
from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.engine.cluster.dynamic_config import apply_dynamic_config
from sluice.engine.runtime.index import Index
from sluice.kafka.broker_settings import read_broker_settings
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.plan.cluster.config.broker_config import DYNAMIC_KEYS
from sluice.plan.cluster.config.thread_counts import KAFKA_DEFAULTS, with_thread_counts
from sluice.plan.kafka_types import ConfigValue, NewTopic
from sluice.versions import DEFAULT_KAFKA_VERSION

MONTH = "2592000000"
TUNED = {
    "background.threads": "3",
    "compression.gzip.level": "9",
    "compression.lz4.level": "17",
    "compression.type": "zstd",
    "compression.zstd.level": "12",
    "follower.fetch.last.tiered.offset.enable": "true",
    "group.consumer.assignment.interval.ms": "9000",
    "group.coordinator.cached.buffer.max.bytes": "8388608",
    "group.share.assignment.interval.ms": "9000",
    "group.streams.assignment.interval.ms": "9000",
    "log.cleaner.backoff.ms": "90000",
    "log.cleaner.dedupe.buffer.size": "16777216",
    "log.cleaner.delete.retention.ms": "864000000",
    "log.cleaner.io.buffer.load.factor": "0.3",
    "log.cleaner.io.buffer.size": "2097152",
    "log.cleaner.io.max.bytes.per.second": "5000000.0",
    "log.cleaner.max.compaction.lag.ms": "864000000",
    "log.cleaner.min.cleanable.ratio": "0.1",
    "log.cleaner.min.compaction.lag.ms": "3600000",
    "log.cleaner.threads": "3",
    "log.cleanup.policy": "compact,delete",
    "log.flush.interval.messages": "100000",
    "log.flush.interval.ms": "60000",
    "log.index.interval.bytes": "65536",
    "log.index.size.max.bytes": "1048576",
    "log.local.retention.bytes": "1073741824",
    "log.local.retention.ms": "86400000",
    "log.message.timestamp.after.max.ms": "86400000",
    "log.message.timestamp.before.max.ms": MONTH,
    "log.message.timestamp.type": "LogAppendTime",
    "log.preallocate": "true",
    "log.retention.bytes": "1099511627776",
    "log.retention.ms": MONTH,
    "log.roll.jitter.ms": "60000",
    "log.roll.ms": "3600000",
    "log.segment.bytes": "8388608",
    "log.segment.delete.delay.ms": "1000",
    "max.connection.creation.rate": "1000",
    "max.connections": "5000",
    "max.connections.per.ip": "2000",
    "max.connections.per.ip.overrides": "127.0.0.2:10",
    "message.max.bytes": "8388608",
    "min.insync.replicas": "3",
    "num.io.threads": "20",
    "num.network.threads": "7",
    "num.recovery.threads.per.data.dir": "9",
    "num.replica.fetchers": "4",
    "producer.id.expiration.ms": "864000000",
    "remote.fetch.max.wait.ms": "5000",
    "remote.list.offsets.request.timeout.ms": "300000",
    "remote.log.index.file.cache.total.size.bytes": "1048576",
    "remote.log.manager.copier.thread.pool.size": "2",
    "remote.log.manager.copy.max.bytes.per.second": "1000000",
    "remote.log.manager.expiration.thread.pool.size": "2",
    "remote.log.manager.fetch.max.bytes.per.second": "1000000",
    "remote.log.manager.follower.thread.pool.size": "9",
    "remote.log.reader.threads": "30",
    "share.coordinator.cached.buffer.max.bytes": "8388608",
    "transaction.partition.verification.enable": "false",
}
POOL = {"name": "n", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}


@pytest.fixture
async def cluster(tmp_path):
    """Three nodes, of which none runs yet. Their files have no thread counts."""
    made = lay_out(tmp_path, DEFAULT_KAFKA_VERSION)
    for node in made.nodes.values():
        write_thread_counts(node, {})
    try:
        yield made
    finally:
        for admin in made.admins:
            await admin.close()
        for node in made.nodes.values():
            if node.process is not None:
                node.process.kill()


def make_cluster(config):
    index, meta = Index(), {"namespace": "here", "name": "demo", "uid": "1", "resourceVersion": "1", "generation": 1}
    meta["creationTimestamp"] = "2026-01-01T00:00:00Z"
    spec = {"nodePools": [POOL], "config": config, "upgrade": {"canary": {"soakSeconds": 0}}}
    index.put({"apiVersion": API_VERSION, "kind": "MessagingCluster", "metadata": meta, "spec": spec})
    return index.resource(Key("MessagingCluster", "here", "demo"))


def write_thread_counts(node, config):
    """What the kubelet does when the node's ConfigMap changes."""
    file = node.folder / "server.properties"
    file.write_text(with_thread_counts(file.read_text(), config))


async def test_settings_far_from_their_defaults_are_in_effect_on_an_added_broker_and_on_a_restarted_one(cluster):
    assert TUNED.keys() == DYNAMIC_KEYS
    admin, events = cluster.operator(), []
    context = SimpleNamespace(index=Index(), events=SimpleNamespace(publish=lambda *event: events.append(event[-1])))

    async def read(broker):
        return {key: one.value for key, one in (await admin.describe_settings_in_effect(broker, list(TUNED))).items()}

    async def start(*brokers):
        async def serve():
            return {one.id for one in (await admin.describe_cluster()).active_brokers} >= set(brokers) and all(
                [await read(broker) for broker in brokers]
            )

        for broker in brokers:
            cluster.nodes[broker].start()
        await eventually(serve, f"brokers {brokers} serve", pause=0.2, despite=KafkaError)

    async def reconcile(config, *brokers):
        """Reconcile until these brokers use exactly the values of ``config``, and have no settings of their own."""
        resource = make_cluster(config)

        async def settled():
            result = await apply_dynamic_config(context, resource, admin, 3, brokers)
            assert all(problem.waiting for problem in result.problems), result.problems
            if result.problems or result.unverified or result.warnings:
                return False
            # Under load, a broker may not even have heard of the last change yet.
            expected = {key: str(count) for key, count in KAFKA_DEFAULTS.items()} | config
            found = [await admin.describe_settings_in_effect(broker, list(TUNED)) for broker in brokers]
            return all(values[key] == ConfigValue(expected[key], False) for values in found for key in TUNED)

        await eventually(settled, "the settings are in effect", pause=0.2, despite=KafkaError)

    await start(0, 1)
    untouched = await read(0)
    assert [key for key, value in TUNED.items() if untouched[key] == value] == []
    for key in KAFKA_DEFAULTS:
        with pytest.raises(KafkaRefusedError, match=r"Invalid|double"):
            await admin.alter_broker_configs({key: str(2 * KAFKA_DEFAULTS[key] + 1)}, validate_only=True)
    await reconcile(TUNED, 0, 1)

    write_thread_counts(cluster.nodes[2], TUNED)
    await start(2)
    assert await read(2) == TUNED, "from its start, without the operator"

    # Up to release 0.3.0, no file had thread counts.
    cluster.nodes[1].container.stop()
    await start(1)
    dropped = await read(1)
    assert (dropped["log.retention.ms"], dropped["num.replica.fetchers"]) == (None, "1")
    double = Kafka(time.time, random.Random(1))  # noqa: S311 - it has to be repeatable
    double.default_config = dict(TUNED)
    double.boot_broker_settings(1, {})
    for key in ("log.retention.ms", "message.max.bytes", *KAFKA_DEFAULTS):
        assert double.setting(key, 1) == dropped[key], key
    assert (await read_broker_settings(admin, [0, 1, 2])).unverified == {1}

    processes = [node.broker for node in cluster.nodes.values()]
    await reconcile(TUNED, 0, 1, 2)
    assert any(event.startswith("broker 1 ignored the cluster's settings") for event in events)
    assert await admin.create_topics([NewTopic("orders", 1, 3)]) == {"orders": None}

    async def inherited():
        found = (await admin.each_topic_config({"orders": ["retention.ms"]}, node=1)).all()
        return "orders" in found and found["orders"]["retention.ms"].value == MONTH

    await eventually(inherited, "the repaired broker keeps records for a month", pause=0.2, despite=KafkaError)

    await reconcile({key: value for key, value in TUNED.items() if key not in KAFKA_DEFAULTS}, 0, 1, 2)
    assert [node.broker for node in cluster.nodes.values()] == processes, "no node was restarted"
