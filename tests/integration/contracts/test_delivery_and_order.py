"""Writers and partitioners of real clients in a real log, and a replay as the repair."""

import asyncio
import random
from collections import defaultdict

from confluent_kafka import Consumer, Producer, TopicPartition
from kafka.partitioner.default import murmur2

from harness.integration.replay_world import pod, reach_phase, started, topics
from harness.integration.waiting import eventually

PARTITIONS = 6
_CHANCE = random.Random(1)  # noqa: S311 - it has to be repeatable
KEYS = [_CHANCE.randbytes(size) for size in (*range(4, 100), 255, 256, 257, 700)] + [b"\xff", b"\x80\x81", b"abc"]


def write(cluster, topic, partitioner, *, commit=True, **config):
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "partitioner": partitioner, **config})
    if is_transactional := "transactional.id" in config:
        producer.init_transactions(60)
        producer.begin_transaction()
    for key in KEYS:
        producer.produce(topic, b"value", key)
    assert producer.flush(60) == 0
    if is_transactional:
        (producer.commit_transaction if commit else producer.abort_transaction)(60)


def read_partitions(cluster, topic, records):
    """The partitions of each key."""
    consumer, found = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": topic}), defaultdict(set)
    consumer.assign([TopicPartition(topic, number, 0) for number in range(PARTITIONS)])
    messages = consumer.consume(records, 60)
    consumer.close()
    assert len(messages) == records
    for message in messages:
        found[message.key()].add(message.partition())
    return found


async def verify(world, name, topic, **spec):
    """Declare a topic, and return its key and the result of a full scan."""
    key = await world.apply("Topic", name, {"topicName": topic, **spec})
    request = {"metadata": {"annotations": {"sluice.dev/verify": "1"}}}
    await world.kube.patch("sluice.dev/v1alpha1", "Topic", world.namespace, name, request)

    async def read_result():
        await world.settle(key)
        return (await world.status(key)).get("verification", {}).get("result")

    return key, await eventually(read_result, "the pass ends", pause=0.1)


async def test_each_clients_partitioner_is_identified_and_a_replay_by_key_repairs_the_topic(here, guarded, tmp_path):
    source, target = await topics(here, PARTITIONS)
    in_transactions = {"transactional.id": source}
    await asyncio.to_thread(write, guarded, source, "random", commit=False, **in_transactions)
    await asyncio.to_thread(write, guarded, source, "murmur2_random", **in_transactions)
    by_java = {key: {(murmur2(key) & 0x7FFFFFFF) % PARTITIONS} for key in KEYS}
    assert await asyncio.to_thread(read_partitions, guarded, source, len(KEYS)) == by_java
    await asyncio.to_thread(write, guarded, source, "consistent_random", **{"compression.type": "zstd"})
    await asyncio.to_thread(write, guarded, source, "fnv1a_random", **{"enable.idempotence": True})
    places = await asyncio.to_thread(read_partitions, guarded, source, 3 * len(KEYS))

    key, result = await verify(here, "split", source, delivery="ExactlyOnce", partitioner="Murmur2")
    assert not result.get("unread")
    assert await here.condition(key, "ReplicationFits") == ("False", "UnsafeReplication")
    assert await here.condition(key, "WritersFit") == ("False", "NotTransactional")
    assert await here.condition(key, "KeysFit") == ("False", "WrongPartitioner")
    assert {one["kind"]: (one["records"], one["partitioners"]) for one in result["writers"]} == {
        "Transactional": (len(KEYS), ["Murmur2"]),
        "Plain": (len(KEYS), ["CRC32"]),
        "Idempotent": (len(KEYS), ["FNV1a"]),
    }
    assert result["splitKeys"] == sum(len(partitions) > 1 for partitions in places.values()) > 0

    await here.settle(await here.apply("Topic", "repaired", {"topicName": target, "partitioner": "FNV1a"}))
    goal = {"topic": target, "partitioning": "ByKey"}
    repair = {"source": {"topic": source}, "target": goal, "accept": ["KeysSplit"]}
    job = await here.apply("ReplayJob", "repair", repair)
    await started(here, job)
    code, summary = await asyncio.to_thread((await pod(here, job, tmp_path, guarded)).run, 0)
    assert code == 0, summary
    await reach_phase(here, job, "Completed")
    await asyncio.to_thread(write, guarded, target, "fnv1a_random", **in_transactions)
    repaired = await asyncio.to_thread(read_partitions, guarded, target, 4 * len(KEYS))
    assert {len(partitions) for partitions in repaired.values()} == {1}
    key, result = await verify(here, "repaired", target, delivery="ExactlyOnce", partitioner="FNV1a")
    assert (result["records"], result["splitKeys"]) == (4 * len(KEYS), 0)
    assert not any(result.get(name) for name in ("problems", "doubts", "unread"))
    assert await here.condition(key, "WritersFit") == await here.condition(key, "KeysFit") == ("True", "Kept")
