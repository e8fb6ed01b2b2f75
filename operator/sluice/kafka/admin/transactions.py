"""Producers and transactions, as needed to find what holds a partition's last stable offset back."""

import asyncio
from collections import defaultdict
from collections.abc import Collection, Sequence
from typing import Final

from kafka.protocol.admin import DescribeProducersRequest, DescribeTransactionsRequest, ListTransactionsRequest
from kafka.protocol.producer import InitProducerIdRequest

from sluice.kafka.admin.offsets import OffsetAdmin
from sluice.kafka.errors import check_error_code
from sluice.plan.kafka_types import (
    ProducerState,
    TopicPartition,
    TransactionDescription,
    TransactionListing,
    partitions_by_topic,
)

TRANSACTIONS_TOPIC: Final = "__transaction_state"
_UNKNOWN_ID: Final = 105
"""A transactional id that its coordinator has forgotten meanwhile."""
_STILL_ENDING: Final = 51
"""``CONCURRENT_TRANSACTIONS``: the coordinator has started to abort the transaction."""
_UNFINISHED: Final = ("Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence")
_ANY_ID: Final = "permission-check.sluice.dev"
"""A transactional id that only an ACL for all ids covers, since it doesn't have the prefix of Sluice's own ids."""
_ID_DENIED: Final = 53


class TransactionAdmin(OffsetAdmin):
    """Lists producers of partitions, and transactions of coordinators."""

    async def describe_producers(
        self, partitions: Sequence[TopicPartition]
    ) -> dict[TopicPartition, tuple[ProducerState, ...]]:
        """Active idempotent and transactional producers of each partition (KIP-664)."""
        topic_type = DescribeProducersRequest.TopicRequest
        producers: dict[TopicPartition, tuple[ProducerState, ...]] = {}
        for leader, led_partitions in (await self.partitions_by_leader(partitions)).items():
            by_topic = partitions_by_topic(led_partitions)
            request = DescribeProducersRequest(
                topics=[topic_type(name=name, partition_indexes=numbers) for name, numbers in by_topic.items()]
            )
            response = await self.read(request, "producers", node=leader)
            for topic in response.topics:
                for partition in topic.partitions:
                    place = TopicPartition(topic.name, partition.partition_index)
                    check_error_code(partition.error_code, f"producers of {place}", partition.error_message)
                    producers[place] = tuple(
                        ProducerState(
                            producer_id=producer.producer_id,
                            producer_epoch=producer.producer_epoch,
                            last_timestamp_ms=producer.last_timestamp,
                            coordinator_epoch=producer.coordinator_epoch,
                            transaction_start=(
                                producer.current_txn_start_offset if producer.current_txn_start_offset >= 0 else None
                            ),
                            last_sequence=producer.last_sequence,
                        )
                        for producer in partition.active_producers
                    )
        return producers

    async def list_transactions(
        self, states: Sequence[str] = (), producers: Collection[int] = ()
    ) -> list[TransactionListing]:
        """Transactional ids of every coordinator that we may see, in ``states`` only (such as ``Ongoing``) if any are
        named, and of these ``producers`` only (by id)."""
        brokers = await self.broker_ids()
        responses = await asyncio.gather(
            *(
                self.read(
                    ListTransactionsRequest(state_filters=list(states), producer_id_filters=list(producers)),
                    "transactions",
                    node=broker,
                )
                for broker in brokers
            )
        )
        for response in responses:
            check_error_code(response.error_code, "transactions")
        return [
            TransactionListing(state.transactional_id, state.producer_id, state.transaction_state, broker)
            for broker, response in zip(brokers, responses, strict=True)
            for state in response.transaction_states
        ]

    async def abort_open_transactions(self) -> bool:
        """Abort all open transactions that we may see, which fences their producers. Needs Kafka 3.0.

        Returns whether any transaction was unfinished. Its markers may not be written yet.
        """
        unfinished = await self.list_unfinished_transactions()
        await self.abort_transactions(unfinished)
        return bool(unfinished)

    async def list_unfinished_transactions(self) -> list[TransactionListing]:
        """The transactions that we may see, and that are open or whose markers aren't all written yet."""
        return await self.list_transactions(_UNFINISHED)

    async def abort_transactions(self, transactions: Sequence[TransactionListing]) -> None:
        """Abort those of these transactions that were open when they were listed."""
        codes = {}
        for listed in transactions:
            if listed.state == "Ongoing":
                what = f"aborting transaction {listed.transactional_id}"
                # Starting a new producer with the same id makes the coordinator abort the open transaction.
                request = InitProducerIdRequest(
                    transactional_id=listed.transactional_id,
                    transaction_timeout_ms=1000,
                    producer_id=-1,
                    producer_epoch=-1,
                    max_version=4,
                )
                codes[what] = (await self.write(request, what, node=listed.coordinator)).error_code
        for what, code in codes.items():
            if code != _STILL_ENDING:
                check_error_code(code, what)

    async def require_all_transactions_visible(self, trial_id: str = _ANY_ID) -> None:
        """Raise `KafkaRefusedError` unless we may describe any transactional id, since listings omit the hidden ones.

        Kafka checks the permission first, so the broker doesn't have to be the coordinator of ``trial_id``.
        """
        response = await self.read(DescribeTransactionsRequest(transactional_ids=[trial_id]), "transactions")
        for state in response.transaction_states:
            if state.error_code == _ID_DENIED:
                check_error_code(state.error_code, "transactions")

    async def open_transactions(self, producers: Collection[int]) -> list[TransactionDescription]:
        """Open transactions of these producers that we may see, as their coordinators report them (KIP-664)."""
        return await self.describe_transactions(await self.list_transactions(producers=producers))

    async def describe_transactions(self, listings: Sequence[TransactionListing]) -> list[TransactionDescription]:
        """Those of the listed transactions that are still open."""
        ids_by_coordinator: dict[int, list[str]] = defaultdict(list)
        for listed in listings:
            ids_by_coordinator[listed.coordinator].append(listed.transactional_id)
        transactions = []
        for coordinator, transactional_ids in ids_by_coordinator.items():
            request = DescribeTransactionsRequest(transactional_ids=transactional_ids)
            response = await self.read(request, "transactions", node=coordinator)
            for state in response.transaction_states:
                if state.error_code == _UNKNOWN_ID:
                    continue
                check_error_code(state.error_code, f"transaction {state.transactional_id}")
                places = {TopicPartition(topic.topic, n) for topic in state.topics for n in topic.partitions}
                if places:
                    transactions.append(
                        TransactionDescription(
                            state.transactional_id,
                            state.producer_id,
                            state.transaction_start_time_ms,
                            state.transaction_timeout_ms,
                            frozenset(places),
                        )
                    )
        return transactions
