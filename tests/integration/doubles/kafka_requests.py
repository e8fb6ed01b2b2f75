"""Requests that are drawn once and sent to two Kafkas. Each is a coroutine function of a `Clients`."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field

from kafka.protocol import producer
from kafka.protocol.consumer import FetchRequest, OffsetDeleteRequest
from kafka.protocol.metadata import CoordinatorType
from kafka.record import MemoryRecords

from harness.integration.waiting import eventually
from harness.simulation.kafka.batches import Batch
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError, code_name
from sluice.plan.kafka_types import NewTopic, TopicPartition


@dataclass
class Clients:
    """A super user and, where there is an authorizer, a user who has only what ACLs give."""

    admin: KafkaAdmin
    user: KafkaAdmin | None = None
    make_admin: Callable[..., KafkaAdmin] = KafkaAdmin
    producers: dict = field(default_factory=dict)
    sequences: dict = field(default_factory=dict)


async def create_topic(admin, name, partitions=1, config=(), replicas=1):
    return await admin.create_topics([NewTopic(name, partitions, replicas, tuple(dict(config).items()))])


async def produce(admin, topic, records, transactional_id=None, *, leader=None, **header):
    """Send one batch to partition 0; the error's name and the offset. With several brokers, name the ``leader``."""
    newest = max(record.timestamp for record in records)
    batch = Batch(records, last=len(records) - 1, max_timestamp=newest, leader_epoch=-1, **header)
    make = producer.ProduceRequest.TopicProduceData
    data = [make(name=topic, partition_data=[make.PartitionProduceData(index=0, records=batch.encode())])]
    request = producer.ProduceRequest(
        transactional_id=transactional_id, acks=-1, timeout_ms=20_000, topic_data=data, max_version=12
    )
    written = await _ask_until_final(admin, request, lambda answer: answer.responses[0].partition_responses[0], leader)
    return written.error_code and code_name(written.error_code), written.base_offset


async def produce_in_transaction(clients, name, topic, records):
    if name not in clients.producers:
        await init_producer(clients, name)
    producer_id, epoch = clients.producers[name]
    sequence = clients.sequences.get((name, epoch, topic), 0)
    header = {"producer_id": producer_id, "producer_epoch": epoch, "sequence": sequence, "transactional": True}
    error, offset = await produce(clients.admin, topic, records, name, **header)
    clients.sequences[name, epoch, topic] = sequence + (0 if error else len(records))
    return error, offset


async def init_producer(clients, name):
    await eventually(
        lambda: clients.admin.coordinators([name], CoordinatorType.TRANSACTION), despite=KafkaUnreachableError
    )
    request = producer.InitProducerIdRequest(transactional_id=name, transaction_timeout_ms=600_000, max_version=5)
    answer = await _ask_until_final(clients.admin, request)
    clients.producers[name] = answer.producer_id, answer.producer_epoch
    return answer.error_code, answer.producer_epoch


async def end_transaction(clients, name, committed):
    if name not in clients.producers:
        await init_producer(clients, name)
    producer_id, epoch = clients.producers[name]
    request = producer.EndTxnRequest(
        transactional_id=name, producer_id=producer_id, producer_epoch=epoch, committed=committed
    )
    answer = await _ask_until_final(clients.admin, request)
    if not answer.error_code:
        clients.producers[name] = answer.producer_id, answer.producer_epoch
    return answer.error_code, answer.producer_epoch


async def delete_offset(admin, group, topic):
    await admin.coordinators([group])
    make = OffsetDeleteRequest.OffsetDeleteRequestTopic
    topics = [make(name=topic, partitions=[make.OffsetDeleteRequestPartition(partition_index=0)])]
    answer = await admin.write(OffsetDeleteRequest(group_id=group, topics=topics), "an offset")
    return answer.error_code, [partition.error_code for one in answer.topics for partition in one.partitions]


async def read_log(admin, topic):
    """The offsets of partition 0, and its records without the times that a broker's clock gives."""
    place = TopicPartition(topic, 0)
    topics = await admin.describe_topics([topic])
    start = (await admin.earliest_offsets([place], topics))[place]
    sample = (await admin.each_sample({place: (start, 10**6)}, topics)).all()[place]
    records, position = [], start
    while position < sample.ends.end:
        batches = MemoryRecords((await admin.read_at([(place, position)], lambda _, data: data, 10**6, topics))[0])
        while batches.has_next():
            batch = batches.next_batch()
            assert batch.validate_crc()
            stamped, position = batch.is_control_batch or batch.timestamp_type, batch.last_offset + 1
            records += [(r.offset, r.key, r.value and len(r.value), stamped or r.timestamp) for r in batch]
    return sample.ends, sample.stable, sorted(first for _, first in sample.aborted), records


async def fetch_after_epoch(admin, topic, offset, epoch):
    """The error's name and the diverging epoch for a reader whose last record of partition 0 was of an epoch."""
    make = FetchRequest.FetchTopic
    wanted = make.FetchPartition(partition=0, fetch_offset=offset, last_fetched_epoch=epoch, partition_max_bytes=1)
    request = FetchRequest(max_wait_ms=0, min_bytes=0, topics=[make(topic=topic, partitions=[wanted])], max_version=12)
    (answer,) = (await admin.write(request, request.name)).responses[0].partitions
    there = getattr(answer, "diverging_epoch", None)
    return answer.error_code and code_name(answer.error_code), (there.epoch, there.end_offset) if there else (-1, -1)


async def _ask_until_final(admin, request, pick=lambda answer: answer, node=None):
    """The answer once the coordinator has loaded, and has ended the transaction before."""
    waits = ("CONCURRENT_TRANSACTIONS", "COORDINATOR_LOAD_IN_PROGRESS", "NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE")
    async with asyncio.timeout(60):
        while True:
            answer = pick(await admin.write(request, request.name, node=node))
            if code_name(answer.error_code) not in waits:
                return answer
            await asyncio.sleep(0.01)
