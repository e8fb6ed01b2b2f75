"""The part ``compacted``: the disk space that the restore of a compacted topic needs, compared with the original's.

The topic has two partitions with 10,500 keys each, values of 1 kB, and 60 updates of each key in random order. After
the archive writer has archived the topic, Kafka compacts it to one record for each key, and the benchmark measures and
deletes the topic. During the restore, the topic's files are measured 20 times per second. Afterwards, the records are
counted, and librdkafka compares the keys and values.
"""

import asyncio
import random
import threading
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

from confluent_kafka import Producer

from bench.archive.copies import count_records
from bench.archive.operated_restore import restore_by_operator, start_api_server
from bench.archive.programs import PATIENCE_SECONDS
from bench.archive.scene import ArchiveServers, BenchArchive
from harness.scenarios.kafka import read_in_batches
from sluice.plan.kafka_types import TopicDescription

_PARTITIONS: Final = 2
_UPDATES: Final = 60
_VALUE_BYTES: Final = 1000
_LOOK_SECONDS: Final = 0.05
_FULL_COMPACTION: Final = {"segment.ms": "100", "min.cleanable.dirty.ratio": "0"}


def _write_updates(bootstrap: str, topic: str, keys: int, rounds: int) -> None:
    """Update each of so many keys of each partition so often, in a random order."""
    producer, chance = Producer({"bootstrap.servers": bootstrap, "linger.ms": 50}), random.Random(1)  # noqa: S311
    updates = [key for key in range(keys * _PARTITIONS) for _ in range(rounds)]
    chance.shuffle(updates)
    for number, key in enumerate(updates, 1):
        producer.produce(topic, chance.randbytes(_VALUE_BYTES), b"key-%d" % key, key % _PARTITIONS)
        if (number % 50_000 == 0 or number == len(updates)) and producer.flush(PATIENCE_SECONDS):
            raise RuntimeError("Kafka hasn't acknowledged all records")


def _measure_disk(servers: ArchiveServers, topic: str) -> int:
    """The bytes that the files of a topic's partitions take. Indexes are sparse files."""
    size = 0
    for number in range(_PARTITIONS):
        for file in (servers.kafka_data / f"{topic}-{number}").glob("*"):
            with suppress(FileNotFoundError):
                size += file.stat().st_blocks * 512
    return size


def watch_disk(servers: ArchiveServers, topic: str, stop: threading.Event) -> int:
    """The largest size that the files of a topic with up to two partitions have before ``stop`` is set."""
    largest = 0
    while not stop.wait(_LOOK_SECONDS):
        largest = max(largest, _measure_disk(servers, topic))
    return max(largest, _measure_disk(servers, topic))


def _read_state(servers: ArchiveServers, topic: str) -> dict[bytes, int]:
    found = read_in_batches({"bootstrap.servers": servers.plain.bootstrap}, topic)
    return {message.key(): hash(message.value()) for messages in found for message in messages}


async def _compact_fully(servers: ArchiveServers, topic: TopicDescription, keys: int) -> int:
    """Have the cleaner leave one record for each key, and return the topic's size on the disk.

    The cleaner leaves the active segment alone, so each partition gets one more update that begins another.
    """
    async with servers.connect() as admin:
        await admin.alter_topic_configs({topic.name: _FULL_COMPACTION})
    async with asyncio.timeout(PATIENCE_SECONDS):
        while await count_records(servers, topic) > (keys + 1) * _PARTITIONS:
            _write_updates(servers.plain.bootstrap, topic.name, 1, 1)
            await asyncio.sleep(20)  # the cleaner looks every 15 s
    return _measure_disk(servers, topic.name)


async def _measure(servers: ArchiveServers, kubeconfig: Path, keys: int) -> dict[str, Any]:
    with servers.make_bucket() as bucket:
        async with servers.make_topics(_PARTITIONS) as (topic,), servers.connect() as admin:
            await admin.alter_topic_configs({topic.name: {"cleanup.policy": "compact"}})
            _write_updates(servers.plain.bootstrap, topic.name, keys, _UPDATES)
            archive = await BenchArchive.create(servers, bucket, [topic])
            with archive.start_writer() as writer:
                await archive.await_records(writer, keys * _PARTITIONS * _UPDATES)
            state = _read_state(servers, topic.name)
            compacted_bytes = await _compact_fully(servers, topic, keys)
        stop = threading.Event()
        watching = asyncio.create_task(asyncio.to_thread(watch_disk, servers, topic.name, stop))
        try:
            async with restore_by_operator(servers, kubeconfig, archive.address, [topic.name]) as restored:
                stop.set()
                largest_bytes = await watching
                if _read_state(servers, topic.name) != state:
                    raise RuntimeError("the restored topic has other keys or values than the lost one had")
        finally:
            stop.set()
    sizes = {"compacted_bytes": compacted_bytes, "largest_bytes": largest_bytes}
    sizes["archived_bytes"] = sum(chunk.size for commit in archive.commits for chunk in commit.chunks)
    return {"keys": len(state), "records": restored.records, **sizes, "costs": {"restore": [asdict(restored.worker)]}}


def measure_compacted_restore(servers: ArchiveServers, keys: int) -> dict[str, Any]:
    """Archive a topic with so many keys in each partition, let Kafka compact it, delete it, and restore it."""
    with start_api_server(servers) as kubeconfig:
        return asyncio.run(_measure(servers, kubeconfig, keys))
