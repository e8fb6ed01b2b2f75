"""A producer of exactly specified batches for many partitions in one request, which librdkafka can't send.

Records are packed by kafka-python, and nothing here is what replays are copied with.
"""

import asyncio
import gzip
import struct
import uuid
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

import cramjam
from kafka.protocol.metadata import CoordinatorType
from kafka.protocol.producer import AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest, ProduceRequest
from kafka.record.default_records import DefaultRecordBatchBuilder
from kafka.record.util import calc_crc32c

from harness.scenarios.kafka import Content
from harness.waiting import PATIENCE
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.requests import MOVING
from sluice.kafka.errors import check_error_code, code_name
from sluice.plan.kafka_types import TopicPartition

CODECS: Final = ("none", "gzip", "snappy", "lz4", "zstd")
_HEADER_BYTES: Final = 61
_REQUEST_BYTES: Final = 16_000_000
_ONLY: Final = 0
"""The one broker."""


@dataclass(frozen=True)
class Producer:
    """Who writes: Kafka's id, or nobody in particular."""

    transactional_id: str | None = None
    id: int = -1
    epoch: int = -1


@dataclass(frozen=True)
class Batch:
    """Records that are written as one."""

    codec: str
    records: Sequence[Content]

    def packed(self, producer: Producer, sequence: int) -> bytes:
        """As it is sent."""
        builder = DefaultRecordBatchBuilder(
            magic=2,
            compression_type=0,
            is_transactional=producer.id >= 0,
            producer_id=producer.id,
            producer_epoch=producer.epoch,
            base_sequence=sequence if producer.id >= 0 else -1,
            batch_size=1 << 30,
        )
        for offset, (key, value, timestamp, headers) in enumerate(self.records):
            assert builder.append(offset, timestamp, key, value, list(headers)) is not None
        plain = bytearray(builder.build())
        if self.codec == "none":
            return bytes(plain)
        packed = plain[:_HEADER_BYTES] + _compressed(self.codec, bytes(plain[_HEADER_BYTES:]))
        struct.pack_into(">i", packed, 8, len(packed) - 12)
        (attributes,) = struct.unpack_from(">h", packed, 21)
        struct.pack_into(">h", packed, 21, attributes | CODECS.index(self.codec))
        struct.pack_into(">I", packed, 17, calc_crc32c(memoryview(packed)[21:]))
        return bytes(packed)


Batches = Mapping[TopicPartition, Sequence[Batch]]


def _compressed(codec: str, data: bytes) -> bytes:
    """As Kafka's brokers read it."""
    if codec == "gzip":
        return gzip.compress(data)
    if codec == "zstd":
        return bytes(cramjam.zstd.compress(data))
    if codec == "lz4":
        compressor = cramjam.lz4.Compressor(block_linked=False)
        compressor.compress(data)
        return bytes(compressor.finish())
    block = bytes(cramjam.snappy.compress_raw(data))
    return b"\x82SNAPPY\x00" + struct.pack(">iii", 1, 1, len(block)) + block


async def produce(admin: KafkaAdmin, batches: Batches, producer: Producer = Producer()) -> None:
    """Write to all partitions, the first batch of each, then the second, and so on."""
    sequences: dict[TopicPartition, int] = defaultdict(int)
    for turn in range(max(map(len, batches.values()), default=0)):
        packed: dict[TopicPartition, bytes] = {}
        for place, of in batches.items():
            for batch in of[turn : turn + 1]:
                packed[place] = batch.packed(producer, sequences[place])
                sequences[place] += len(batch.records)
        for part in _requests(packed):
            await _send(admin, part, producer)


def _requests(packed: Mapping[TopicPartition, bytes]) -> Iterator[dict[TopicPartition, bytes]]:
    part: dict[TopicPartition, bytes] = {}
    for place, data in packed.items():
        if part and sum(map(len, part.values())) + len(data) > _REQUEST_BYTES:
            yield part
            part = {}
        part[place] = data
    if part:
        yield part


async def _send(admin: KafkaAdmin, packed: Mapping[TopicPartition, bytes], producer: Producer) -> None:
    topic_data = ProduceRequest.TopicProduceData
    by_topic: dict[str, list[Any]] = defaultdict(list)
    for place, data in packed.items():
        by_topic[place.topic].append(topic_data.PartitionProduceData(index=place.partition, records=data))
    request = ProduceRequest(
        transactional_id=producer.transactional_id,
        acks=-1,
        timeout_ms=30_000,
        topic_data=[topic_data(name=name, partition_data=of) for name, of in by_topic.items()],
        max_version=11,
    )
    answer = await admin.write(request, "test records", node=_ONLY)
    for topic in answer.responses:
        for partition in topic.partition_responses:
            check_error_code(partition.error_code, f"test records for {topic.name}-{partition.index}")


async def begin(admin: KafkaAdmin, places: Sequence[TopicPartition]) -> Producer:
    """A producer of its own with a transaction in these partitions, which lasts for ten minutes at most."""
    name = f"test-{uuid.uuid4().hex[:10]}"
    await admin.coordinators([name], CoordinatorType.TRANSACTION)
    made = await _identity(admin, name)
    by_topic: dict[str, list[int]] = defaultdict(list)
    for place in places:
        by_topic[place.topic].append(place.partition)
    topic = AddPartitionsToTxnRequest.AddPartitionsToTxnTopic
    request = AddPartitionsToTxnRequest(
        v3_and_below_transactional_id=name,
        v3_and_below_producer_id=made.producer_id,
        v3_and_below_producer_epoch=made.producer_epoch,
        v3_and_below_topics=[topic(name=name, partitions=of) for name, of in by_topic.items()],
        max_version=3,
    )
    answer = await admin.write(request, name, node=_ONLY)
    for added in answer.results_by_topic_v3_and_below:
        for partition in added.results_by_partition:
            check_error_code(partition.partition_error_code, name)
    return Producer(name, made.producer_id, made.producer_epoch)


async def _identity(admin: KafkaAdmin, name: str) -> Any:
    """Ask until the coordinator is there, which is made when it is first asked for."""
    async with asyncio.timeout(PATIENCE):
        while True:
            request = InitProducerIdRequest(transactional_id=name, transaction_timeout_ms=600_000, max_version=4)
            answer = await admin.write(request, name, node=_ONLY)
            if answer.error_code and code_name(answer.error_code) in MOVING:
                await asyncio.sleep(0.1)
                continue
            check_error_code(answer.error_code, name)
            return answer


async def end(admin: KafkaAdmin, producer: Producer, *, commit: bool) -> None:
    """End the transaction; its markers come a moment later."""
    request = EndTxnRequest(
        transactional_id=producer.transactional_id,
        producer_id=producer.id,
        producer_epoch=producer.epoch,
        committed=commit,
        max_version=4,
    )
    check_error_code(
        (await admin.write(request, str(producer.transactional_id), node=_ONLY)).error_code, "end of a transaction"
    )
