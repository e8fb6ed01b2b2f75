"""A topic ``orders`` whose records come from writers with chosen partitioners."""

import asyncio
import hashlib
import zlib
from collections import defaultdict
from datetime import timedelta
from functools import reduce

from kafka.partitioner.default import murmur2

from harness.simulated_engine.world import World
from harness.simulation.kafka import NewRecord
from sluice.api.objects import Key
from sluice.engine.topic.reconciler import TopicReconciler

KEY = Key("Topic", "ns", "orders")
SAFE = {"replicas": 3, "config": {"min.insync.replicas": "2"}}


def hash_as_sarama(key):
    hashed = reduce(lambda so_far, byte: (so_far ^ byte) * 16777619 % 2**32, key, 2166136261)
    return abs(int.from_bytes(hashed.to_bytes(4), signed=True))


HASHES = {
    "Murmur2": lambda key: murmur2(key) & 0x7FFFFFFF,
    "CRC32": zlib.crc32,
    "FNV1a": hash_as_sarama,
    "Custom": lambda key: int.from_bytes(hashlib.sha256(key).digest()),
}


async def make_topic_world(partitions=6, **spec):
    world = World(TopicReconciler)
    world.put("Topic", KEY.name, {"partitions": partitions, **SAFE, **spec})
    await world.settle(KEY)
    return world


def write_keys(world, partitioner="Murmur2", keys=range(60), producer=7, value=b"v", topic="orders", **options):
    """Write a record for each key. ``producer`` is the id of an idempotent writer, or -1."""
    partitions, records = world.kafka.topics[topic].partitions, defaultdict(list)
    for key in (b"customer-%d" % number for number in keys):
        records[HASHES[partitioner](key) % len(partitions)].append(NewRecord(key, value))
    for number, some in records.items():
        world.kafka.produce(topic, number, *some, **options)
        if "transaction" not in options:
            batch = partitions[number].batches[-1]
            batch.producer_id, batch._data = producer, None


async def sample_again(world):
    world.now += timedelta(minutes=5)
    await world.settle(KEY)


async def finish_pass(world):
    """Reconcile until the pass that is due has ended, and return its result."""
    await world.settle(KEY)
    while "result" not in world.status(KEY)["verification"]:
        await wait_for_passes()
        await world.settle(KEY)
    return world.status(KEY)["verification"]["result"]


async def wait_for_passes():
    if tasks := [task for task in asyncio.all_tasks() if task.get_name().startswith("full scan")]:
        await asyncio.wait(tasks)


def request_pass(world, request="1"):
    world.merge(KEY, {"metadata": {"annotations": {"sluice.dev/verify": request}}})


async def verify(world, request="1"):
    request_pass(world, request)
    return await finish_pass(world)
