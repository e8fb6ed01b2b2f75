"""End transactions that Kafka has left open in a partition (KAFKA-20734), before the next transaction starts.

If a transaction ends while one of its partitions has no leader, releases of Kafka 4 never write the end marker to that
partition, but consider the transaction complete. Its records remain open there, and share the outcome of the producer's
next transaction in that partition. Aborted records could thus be committed, and committed ones aborted. Sluice's own
broker image corrects this (``harness/builds/kafka_corrections.py``), and workers there may not have the permission to
check. This module is for all other Kafka clusters.

The positions show how such a transaction ended, because each records the transaction that committed it. With KIP-890,
every transaction has its own epoch, and a worker never continues after an aborted one. So all transactions up to the
last recorded epoch were committed, and later ones weren't.
"""

import logging
from collections.abc import Iterable, Mapping

from kafka.protocol.admin import DescribeProducersRequest

from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.record_errors import DeniedError, RefusedError
from sluice.kafka.wire.brokers import BrokerConnections, raise_session_error
from sluice.kafka.wire.transaction import ProducerIdentity, Transactions
from sluice.plan.topic_partition import TopicPartition, partitions_by_topic

log = logging.getLogger(__name__)


async def end_hanging_transactions(
    transactions: Transactions,
    places: Iterable[TopicPartition],
    committed_in: Iterable[ProducerIdentity | None],
) -> None:
    """Commit or abort the transactions of this producer that Kafka left open in the partitions ``places``.

    Call this once other producers are fenced and the coordinator has no open transaction. ``committed_in`` has the
    transaction that committed each position.

    Raises:
        DoubtError: a place has no leader, so that nothing is known of it.
        RefusedError: how a transaction ended can't be told.
    """
    places = set(places)
    producer_id = transactions.identity.producer_id
    # A worker never continues after an abort. So the transactions up to the last epoch that committed a position were
    # committed, and later ones weren't.
    own_epochs = [
        identity.epoch for identity in committed_in if identity is not None and identity.producer_id == producer_id
    ]
    last_committed = max(own_epochs, default=-1)
    while open_epochs := await _left_open(transactions.cluster, producer_id, places):
        # Without KIP-890 (`implicit`), transactions share an epoch, so the last epoch may have had either outcome.
        unclear = [
            place for place, epoch in open_epochs.items() if epoch == last_committed and not transactions.implicit
        ]
        if unclear:
            raise RefusedError(
                f"Kafka left a transaction of this replay open in {', '.join(map(str, sorted(unclear)))}"
                " (KAFKA-20734), and with transaction.version 1 Sluice can't determine whether it was committed",
                advice="Find out which records the target already contains, and create a ReplayJob with a different"
                " name that starts after them",
            )
        to_commit = sorted(place for place, epoch in open_epochs.items() if epoch <= last_committed)
        to_abort = sorted(place for place, epoch in open_epochs.items() if epoch > last_committed)
        await _end_in(transactions, to_commit, committed=True)
        await _end_in(transactions, to_abort, committed=False)


async def _end_in(transactions: Transactions, places: list[TopicPartition], *, committed: bool) -> None:
    if not places:
        return
    message = "Kafka didn't %s a transaction in %s, although it should have (KAFKA-20734), so Sluice is doing that now"
    log.warning(message, "commit" if committed else "abort", ", ".join(map(str, places)))
    await transactions.end_in(places, committed=committed)


async def _left_open(
    cluster: BrokerConnections, producer_id: int, places: Iterable[TopicPartition]
) -> Mapping[TopicPartition, int]:
    """Partitions in which the producer has an open transaction, according to their leaders, each with its epoch."""
    by_leader = cluster.group_by_leader(places)
    epochs: dict[TopicPartition, int] = {}

    async def ask(leader: int, led: list[TopicPartition]) -> None:
        topic_type = DescribeProducersRequest.TopicRequest
        topics = [
            topic_type(name=name, partition_indexes=numbers) for name, numbers in partitions_by_topic(led).items()
        ]
        response = await (await cluster.broker(leader, "coordinator")).call(DescribeProducersRequest(topics=topics))
        for topic in response.topics:
            for partition in topic.partitions:
                place = TopicPartition(topic.name, partition.partition_index)
                raise_session_error(partition.error_code, f"transactions in {place}")
                for producer in partition.active_producers:
                    if producer.producer_id == producer_id and producer.current_txn_start_offset >= 0:
                        epochs[place] = producer.producer_epoch

    try:
        await run_concurrently(*(ask(leader, led) for leader, led in by_leader.items()))
    except (DeniedError, KafkaRefusedError) as error:  # no permission to ask, or no broker that knows the question
        log.debug("Sluice can't find out whether Kafka has left a transaction open (KAFKA-20734): %s", error)
        return {}
    return epochs
