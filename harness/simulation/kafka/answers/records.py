"""Answers that write, read, find and delete records."""

from itertools import islice

from kafka.protocol import admin
from kafka.protocol.consumer import FetchRequest, ListOffsetsRequest
from kafka.protocol.producer import ProduceRequest

from harness.simulation.kafka.answers.calls import Outcome, Reply, answers
from harness.simulation.kafka.batches import decode_batch
from harness.simulation.kafka.errors import RefusalError
from harness.simulation.kafka.topics import INTERNAL_TOPICS

_LATEST, _EARLIEST, _NEWEST, _EARLIEST_LOCAL = -1, -2, -3, -4
_ANY_REPLICA = -2


def _name_topic(kafka, name, topic_id):
    return name or kafka.find_topic_by_id(topic_id).name


@answers(ProduceRequest, writes=True)
def produce(kafka, request, call):
    def write(topic, data):
        with Outcome(index=data.index, base_offset=-1, log_append_time_ms=-1, error_message=None) as reply:
            if request.transactional_id:
                call.require("Write", "TransactionalId", request.transactional_id)
            name = _name_topic(kafka, topic.name, topic.topic_id)
            call.require("Write", "Topic", name)
            if name in INTERNAL_TOPICS:
                raise RefusalError("INVALID_TOPIC")
            partition, batch = call.find_led(name, data.index), decode_batch(data.records)
            transaction = None
            if batch.transactional and (kafka.verifies_transactions or call.version >= 12):
                producer = batch.producer_id, batch.producer_epoch
                transaction = kafka.find_transaction(request.transactional_id, *producer, "INVALID_PRODUCER_EPOCH")
                if call.version < 12 and partition not in transaction.partitions:
                    raise RefusalError("INVALID_TXN_STATE")
            if earlier := partition.find_duplicate(batch):
                batch = earlier
            else:
                kafka.append(partition, batch, transaction)
            reply.base_offset, reply.log_start_offset = batch.base, partition.start
            reply.log_append_time_ms = batch.max_timestamp if batch.append_time else -1
        return reply

    topics = [
        Reply(name=t.name, topic_id=t.topic_id, partition_responses=[write(t, data) for data in t.partition_data])
        for t in request.topic_data
    ]
    size = sum(len(data.records) for topic in request.topic_data for data in topic.partition_data)
    return Reply(responses=topics, throttle_time_ms=int(1000 * size / kafka.produced_bytes_per_second))


def is_worth_waiting(kafka, request):
    """Whether a broker holds a Fetch back, since it has neither records nor an error for it."""
    if request.max_wait_ms <= 0 or request.min_bytes <= 0:
        return False
    for topic in request.topics:
        for wanted in topic.partitions:
            try:
                partition = kafka.find_partition(_name_topic(kafka, topic.topic, topic.topic_id), wanted.partition)
            except RefusalError:
                return False
            end = partition.stable_end if request.isolation_level else partition.end
            if not end <= wanted.fetch_offset <= partition.end or _find_divergence(partition, wanted):
                return False
    return True


def _find_divergence(partition, wanted):
    """The end of the last epoch that log and reader may share, if the reader has what the log hasn't (KIP-595)."""
    if not partition.topic.kafka.compares_epochs or wanted.last_fetched_epoch < 0:
        return None
    epoch, end = partition.find_epoch_end(wanted.last_fetched_epoch)
    return (
        Reply(epoch=epoch, end_offset=end) if epoch < wanted.last_fetched_epoch or end < wanted.fetch_offset else None
    )


@answers(FetchRequest)
def fetch(kafka, request, call):
    if kafka.throttles:
        if kafka.throttles is not True:
            kafka.throttles -= 1
        return Reply(throttle_time_ms=kafka.throttle_ms, error_code=0, responses=[])
    taken = 0

    def read(topic, wanted):
        nonlocal taken
        unknown = {"high_watermark": -1, "last_stable_offset": -1, "log_start_offset": -1, "diverging_epoch": None}
        with Outcome(partition_index=wanted.partition, aborted_transactions=None, records=b"", **unknown) as reply:
            name, offset = _name_topic(kafka, topic.topic, topic.topic_id), wanted.fetch_offset
            call.require("Read", "Topic", name)
            partition = kafka.find_partition(name, wanted.partition)
            if partition.leader is None or call.node not in partition.replicas:
                raise RefusalError("NOT_LEADER_OR_FOLLOWER")
            diverging = _find_divergence(partition, wanted)
            if offset < partition.start or (diverging.epoch < 0 if diverging else offset > partition.end):
                raise RefusalError("OFFSET_OUT_OF_RANGE")
            reply.high_watermark, reply.log_start_offset = partition.end, partition.start
            reply.last_stable_offset = partition.stable_end
            if diverging:
                reply.diverging_epoch = diverging
                return reply
            end = reply.last_stable_offset if request.isolation_level else partition.end
            room = min(wanted.partition_max_bytes, request.max_bytes - taken)
            reply.records, until = _read_batches(partition, call.node, offset, end, room, at_least_one=not taken)
            taken += len(reply.records)
            if request.isolation_level:
                reply.aborted_transactions = [
                    Reply(producer_id=one.producer_id, first_offset=one.first)
                    for one in partition.aborted
                    if reply.records and one.marker >= offset and one.first < until
                ]
        return reply

    topics = [
        Reply(topic=topic.topic, topic_id=topic.topic_id, partitions=[read(topic, one) for one in topic.partitions])
        for topic in request.topics
    ]
    return Reply(throttle_time_ms=0, error_code=0, responses=topics)


def _read_batches(partition, node, offset, end, room, *, at_least_one):
    """Bytes of the log, which may end within a batch, and the offset behind the last batch that they touch."""
    parts, size, until = [], 0, offset
    for batch in islice(partition.list_batches(node), partition.index_of(offset, node), None):
        if batch.base >= end or offset >= end or (parts and size >= room):
            break
        if not parts and not partition.topic.kafka.rolls_every_batch:
            end = min(end, partition.find_segment_end(batch.base))
        if not parts and batch.size > room:
            if not at_least_one:
                break
            room = batch.size
        parts.append(batch.encode())
        size, until = size + batch.size, batch.last + 1
    return b"".join(parts)[: max(0, room)], until


@answers(ListOffsetsRequest)
def list_offsets(kafka, request, call):
    def find(name, wanted):
        with Outcome(partition_index=wanted.partition_index, timestamp=-1, offset=-1, leader_epoch=-1) as reply:
            call.require("Describe", "Topic", name)
            if request.replica_id == _ANY_REPLICA:
                partition = kafka.find_partition(name, wanted.partition_index)
                if call.node not in partition.replicas:
                    raise RefusalError("NOT_LEADER_OR_FOLLOWER")
                end = partition.find_log_end(call.node)
            else:
                partition = call.find_led(name, wanted.partition_index)
                end = partition.stable_end if request.isolation_level else partition.end
            if wanted.timestamp == _LATEST:
                reply.offset, reply.leader_epoch = end, partition.leader_epoch
            elif wanted.timestamp in (_EARLIEST, _EARLIEST_LOCAL):
                reply.offset, reply.leader_epoch = partition.start, (partition.batches or [partition])[0].leader_epoch
            else:
                newest = wanted.timestamp == _NEWEST
                found = partition.find_newest() if newest else partition.find_time(wanted.timestamp)
                if found is not None and found[0].offset < end:
                    record, batch = found
                    reply.offset, reply.timestamp, reply.leader_epoch = (
                        record.offset,
                        record.timestamp,
                        batch.leader_epoch,
                    )
        return reply

    return Reply(
        topics=[Reply(name=t.name, partitions=[find(t.name, p) for p in t.partitions]) for t in request.topics]
    )


@answers(admin.DeleteRecordsRequest, writes=True)
def delete_records(kafka, request, call):
    def delete(name, wanted):
        with Outcome(partition_index=wanted.partition_index, low_watermark=-1) as reply:
            call.require("Delete", "Topic", name)
            partition = call.find_led(name, wanted.partition_index)
            kafka.delete_records(name, partition.index, wanted.offset)
            reply.low_watermark = partition.start
        return reply

    topics = [Reply(name=t.name, partitions=[delete(t.name, one) for one in t.partitions]) for t in request.topics]
    return Reply(topics=topics)
