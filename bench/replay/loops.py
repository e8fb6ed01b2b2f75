"""``python -m bench.replay.loops <name> <from> <to> <codec> <bootstrap> [<credentials>]``: the Python contestants.

With a directory of credentials, as in `Listener`, the program uses TLS. Its last line of output is a `Run` as JSON. The
time runs from the first request that fetches or produces records to the last acknowledgement.
"""

import asyncio
import json
import sys
import uuid
from collections import defaultdict, deque
from collections.abc import AsyncIterator, Iterator, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Final

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer
from confluent_kafka import TopicPartition as Place

from bench.raw import connect_to_broker, produce
from bench.replay.inputs import MAX_BATCH, PARTITIONS
from bench.replay.listener import Listener
from bench.replay.measured import Run, Watch
from bench.replay.replays import JOB, PREFIXES
from harness.servers.librdkafka import librdkafka_config
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.records.batch import RecordBatch, split_batches
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.connection import Connection
from sluice.kafka.wire.fetch_produce import (
    FETCH,
    FETCH_VERSIONS,
    BatchToSend,
    WantedPartition,
    fetch_request,
    fetch_response,
)
from sluice.plan.kafka_types import TopicPartition, kafka_uuid

_AT_ONCE: Final = 8 * 1024 * 1024


def limit(to: ConnectionSettings, source: str, target: str, codec: str) -> Run:
    """The raw producer: produce the same batches from memory, without idempotence or transactions."""
    return asyncio.run(_limit(to, source, target, 1))


def limit_in_parallel(to: ConnectionSettings, source: str, target: str, codec: str) -> Run:
    """The raw producer with one connection for each partition, which no Kafka client uses."""
    return asyncio.run(_limit(to, source, target, PARTITIONS))


async def _limit(to: ConnectionSettings, source: str, target: str, count: int) -> Run:
    connections = [await connect_to_broker(to) for _ in range(count)]
    queues: dict[int, deque[memoryview]] = defaultdict(deque)
    async for number, batch in _fetched(to, source, connections[0]):
        queues[number].append(batch.view)
        batch.view[:8] = bytes(8)  # brokers take only batches that begin at 0; the CRC doesn't cover it
    shares = [{number: queue for number, queue in queues.items() if number % count == n} for n in range(count)]
    watch = Watch()
    await asyncio.gather(*(produce(one, target, _in_turn(of)) for one, of in zip(connections, shares, strict=True)))
    taken = watch.read()
    for connection in connections:
        connection.close()
    return taken


def reading(to: ConnectionSettings, source: str, target: str, codec: str) -> Run:
    """Only the reading half of a copy: fetch all batches, check them, and discard them."""
    return asyncio.run(_reading(to, source))


async def _reading(to: ConnectionSettings, source: str) -> Run:
    connection = await connect_to_broker(to)
    watch = Watch()
    async for _ in _fetched(to, source, connection):
        pass
    taken = watch.read()
    connection.close()
    return taken


async def _fetched(
    to: ConnectionSettings, topic: str, connection: Connection
) -> AsyncIterator[tuple[int, RecordBatch]]:
    """All batches with their partitions, one partition after the other."""
    admin = KafkaAdmin(to)
    described = (await admin.describe_topics([topic]))[topic]
    ends = await admin.stable_offsets([TopicPartition(topic, partition.id) for partition in described.partitions])
    await admin.close()
    version = FETCH_VERSIONS[0]
    for place, end in ends.items():
        position = 0
        while position < end:
            wanted = [(kafka_uuid(described.id), [WantedPartition(place.partition, position, _AT_ONCE)])]
            body = await connection.send(FETCH, version, (fetch_request(version, wanted, _AT_ONCE, 100),), 60)
            for batch in split_batches(fetch_response(body)[1][0].records, topic):
                yield place.partition, batch
                position = batch.next_offset


def _in_turn(queues: Mapping[int, deque[memoryview]]) -> Iterator[list[BatchToSend]]:
    """Yield one batch of each partition at a time, until none are left."""
    while any(queues.values()):
        yield [BatchToSend(number, queue.popleft()) for number, queue in queues.items() if queue]


def librdkafka(to: ConnectionSettings, source: str, target: str, codec: str) -> Run:
    """A librdkafka loop that consumes and produces each record, with at-least-once delivery."""
    return _librdkafka(to, source, target, codec, opened=False)


def librdkafka_opened(to: ConnectionSettings, source: str, target: str, codec: str) -> Run:
    """The same loop with the filter and the headers of `replays.opened`."""
    return _librdkafka(to, source, target, codec, opened=True)


def _librdkafka(to: ConnectionSettings, source: str, target: str, codec: str, *, opened: bool) -> Run:
    consumer = Consumer(
        {
            **librdkafka_config(to),
            "group.id": f"bench-{uuid.uuid4().hex[:8]}",
            "enable.partition.eof": True,
            "enable.auto.commit": False,
            "isolation.level": "read_committed",
        }
    )
    producer = Producer(
        {
            **librdkafka_config(to),
            "enable.idempotence": True,
            "linger.ms": 50,
            "batch.size": 1_000_000,
            "batch.num.messages": 100_000,
            "compression.type": codec,
            "queue.buffering.max.messages": 1_000_000,
            "message.max.bytes": MAX_BATCH,
        }
    )
    partitions = list(consumer.list_topics(source, timeout=30).topics[source].partitions)
    consumer.assign([Place(source, number, OFFSET_BEGINNING) for number in partitions])
    prefixes = tuple(prefix.encode() for prefix in PREFIXES)
    watch = Watch()
    ended = 0
    while ended < len(partitions):
        for message in consumer.consume(10_000, 0.2):
            if message.error():
                ended += 1
                continue
            headers = message.headers()
            if opened:
                if not message.key().startswith(prefixes):
                    continue
                place = f"{source}/{message.partition()}/{message.offset()}"
                headers = [
                    *(headers or ()),
                    ("sluice-replay-job", JOB),
                    ("sluice-replay-count", "1"),
                    ("sluice-replay-source", place),
                ]
            while True:
                try:
                    producer.produce(
                        target,
                        key=message.key(),
                        value=message.value(),
                        headers=headers,
                        partition=message.partition(),
                        timestamp=message.timestamp()[1],
                    )
                    break
                except BufferError:
                    producer.poll(0.05)
        producer.poll(0)
    if producer.flush(300):
        raise RuntimeError("not everything was acknowledged")
    taken = watch.read()
    consumer.close()
    return taken


LOOPS: Final = {
    "reading": reading,
    "limit": limit,
    "limit-parallel": limit_in_parallel,
    "librdkafka": librdkafka,
    "librdkafka-opened": librdkafka_opened,
}


if __name__ == "__main__":
    name, source, target, codec, bootstrap, *credentials = sys.argv[1:]
    listener = Listener(bootstrap, *map(Path, credentials))
    print(json.dumps(asdict(LOOPS[name](listener.settings, source, target, codec))))
