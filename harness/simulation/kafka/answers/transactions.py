"""Answers to transactional producers, and about them."""

from kafka.protocol import admin, producer

from harness.simulation.kafka.answers.calls import Outcome, Reply, answers
from harness.simulation.kafka.answers.groups import commit_each, sort_by_topic
from harness.simulation.kafka.errors import RefusalError


def _require_writer(call, name):
    call.require("Write", "TransactionalId", name)
    call.require_coordinator(name, transactional=True)


@answers(producer.InitProducerIdRequest, writes=True)
def init_producer(kafka, request, call):
    if (name := request.transactional_id) is None:
        call.admit()
        return Reply(error_code=0, producer_id=kafka.take_producer_id(), producer_epoch=0)
    _require_writer(call, name)
    transaction = kafka.init_producer(name, request.transaction_timeout_ms, request.producer_id, request.producer_epoch)
    return Reply(error_code=0, producer_id=transaction.producer_id, producer_epoch=transaction.epoch)


@answers(producer.AddPartitionsToTxnRequest, writes=True)
def add_partitions(kafka, request, call):
    name = request.v3_and_below_transactional_id

    def add(topic, index):
        with Outcome() as reply:
            _require_writer(call, name)
            call.require("Write", "Topic", topic)
            own = kafka.find_transaction(name, request.v3_and_below_producer_id, request.v3_and_below_producer_epoch)
            kafka.include(own, kafka.find_partition(topic, index))
        return Reply(partition_index=index, partition_error_code=reply.error_code)

    topics = [
        Reply(name=topic.name, results_by_partition=[add(topic.name, index) for index in topic.partitions])
        for topic in request.v3_and_below_topics
    ]
    return Reply(results_by_topic_v3_and_below=topics)


@answers(producer.AddOffsetsToTxnRequest, writes=True)
def add_offsets(kafka, request, call):
    _require_writer(call, request.transactional_id)
    call.require("Read", "Group", request.group_id)
    transaction = kafka.find_transaction(request.transactional_id, request.producer_id, request.producer_epoch)
    kafka.include(transaction)
    transaction.offsets.setdefault(request.group_id, {})
    return Reply(error_code=0)


@answers(producer.TxnOffsetCommitRequest, writes=True)
def commit_offsets(kafka, request, call):
    def commit(offsets):
        name = request.transactional_id
        call.require("Write", "TransactionalId", name)
        transaction = kafka.find_transaction(
            name, request.producer_id, request.producer_epoch, "INVALID_PRODUCER_EPOCH"
        )
        if call.version < 5 and request.group_id not in transaction.offsets:
            raise RefusalError("INVALID_TXN_STATE")
        kafka.commit_offsets(request.group_id, offsets, member=request.member_id or None, transaction=transaction)

    return commit_each(request, call, commit)


@answers(producer.EndTxnRequest, writes=True)
def end_transaction(kafka, request, call):
    _require_writer(call, request.transactional_id)
    transaction = kafka.find_transaction(request.transactional_id, request.producer_id)
    bumps = call.version >= 5
    ended = transaction.state.startswith("Complete")
    repeated = ended and request.producer_epoch == (transaction.previous_epoch if bumps else transaction.epoch)
    if repeated:
        if request.committed != (transaction.state == "CompleteCommit"):
            raise RefusalError("INVALID_TXN_STATE")
    elif request.producer_epoch != transaction.epoch:
        raise RefusalError("PRODUCER_FENCED")
    elif transaction.open or (bumps and not request.committed):
        kafka.end_transaction(transaction, committed=request.committed, bump=bumps)
    else:
        raise RefusalError("INVALID_TXN_STATE")
    return Reply(error_code=0, producer_id=transaction.producer_id, producer_epoch=transaction.epoch)


@answers(admin.DescribeProducersRequest)
def describe_producers(kafka, request, call):
    def describe(topic, index):
        with Outcome(partition_index=index, error_message=None, active_producers=[]) as reply:
            call.require("Read", "Topic", topic)
            reply.active_producers = [
                Reply(
                    producer_id=producer_id,
                    producer_epoch=known.epoch,
                    last_sequence=known.last_sequence,
                    last_timestamp=known.last_timestamp,
                    coordinator_epoch=0,
                    current_txn_start_offset=-1 if known.open_from is None else known.open_from,
                )
                for producer_id, known in call.find_led(topic, index).producers.items()
            ]
        return reply

    topics = [Reply(name=t.name, partitions=[describe(t.name, i) for i in t.partition_indexes]) for t in request.topics]
    return Reply(topics=topics)


@answers(admin.ListTransactionsRequest)
def list_transactions(kafka, request, call):
    call.admit()
    states = [
        Reply(transactional_id=name, producer_id=one.producer_id, transaction_state=one.state)
        for name, one in kafka.transactions.items()
        if (not request.state_filters or one.state in request.state_filters)
        and (not request.producer_id_filters or one.producer_id in request.producer_id_filters)
        and call.may("Describe", "TransactionalId", name)
        and kafka.find_coordinator(name, transactional=True) == call.node
    ]
    return Reply(error_code=0, transaction_states=states)


@answers(admin.DescribeTransactionsRequest)
def describe_transactions(kafka, request, call):
    replies = []
    for name in request.transactional_ids:
        with Outcome(transactional_id=name, topics=[]) as reply:
            call.require("Describe", "TransactionalId", name)
            call.require_coordinator(name, transactional=True)
            if (one := kafka.transactions.get(name)) is None:
                raise RefusalError("TRANSACTIONAL_ID_NOT_FOUND")
            reply.transaction_state, reply.transaction_timeout_ms = one.state, one.timeout_ms
            reply.transaction_start_time_ms = -1 if one.began is None else int(one.began * 1000)
            reply.producer_id, reply.producer_epoch = one.producer_id, one.epoch
            reply.topics = [
                Reply(topic=topic, partitions=indexes)
                for topic, indexes in sort_by_topic(partition.place for partition in one.partitions).items()
                if call.may("Describe", "Topic", topic)
            ]
        replies.append(reply)
    return Reply(transaction_states=replies)
