"""A transactional producer's requests to its coordinators, with KIP-890 part 2 where the cluster has it.

With ``transaction.version=2`` partitions join by being produced to, and each end of a transaction gives the next epoch;
without it they are added first, and the epoch stays. After any doubt a new ``InitProducerId`` ends what was open.
"""

import asyncio
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from kafka.protocol.consumer import OffsetFetchRequest
from kafka.protocol.producer import (
    AddOffsetsToTxnRequest,
    AddPartitionsToTxnRequest,
    EndTxnRequest,
    InitProducerIdRequest,
    ProduceRequest,
    TxnOffsetCommitRequest,
)

from sluice.concurrent_tasks import iterate_cooperatively
from sluice.kafka.admin.group_offsets import OffsetAndMetadata, split_offsets
from sluice.kafka.errors import code_name
from sluice.kafka.record_errors import FencedError, MetadataTooLargeError
from sluice.kafka.wire.brokers import GROUP, TRANSACTION, BrokerConnections, Response, raise_session_error
from sluice.plan.topic_partition import TopicPartition, partitions_by_topic

CONCURRENT_TRANSACTIONS: Final = 51
INVALID_PRODUCER_EPOCH: Final = 47
PRODUCER_FENCED: Final = 90
_OFFSET_METADATA_TOO_LARGE: Final = 12
_INVALID_TXN_STATE: Final = 48
_INVALID_PRODUCER_ID_MAPPING: Final = 49
_NOTHING_OPEN: Final = frozenset({_INVALID_TXN_STATE, _INVALID_PRODUCER_ID_MAPPING})
"""Error codes for ending a transaction that isn't open, or whose id Kafka has forgotten."""
_LOADING: Final = 14
_MOVED: Final = frozenset({15, 16})
_RETRIABLE: Final = frozenset({_LOADING, CONCURRENT_TRANSACTIONS, 7, 88}) | _MOVED
"""Coordinator loading, busy or moved; request timed out; offsets that a transaction still holds."""
_RETRY_SECONDS: Final = 60.0
_FIRST_PAUSE: Final = 0.005
_LONGEST_PAUSE: Final = 0.5


@dataclass(frozen=True, slots=True)
class ProducerIdentity:
    """A producer's identity: Kafka's producer id and the epoch that fences its predecessors."""

    producer_id: int
    epoch: int

    def __str__(self) -> str:
        return f"{self.producer_id}.{self.epoch}"

    @classmethod
    def read(cls, text: str) -> ProducerIdentity | None:
        """Parse ``<producer id>.<epoch>`` from a position's metadata; None if the text is empty."""
        producer_id, _, epoch = text.partition(".")
        return cls(int(producer_id), int(epoch)) if text else None


NOBODY: Final = ProducerIdentity(-1, -1)


class Transactions:
    """One transactional id on the target's cluster, and the group whose offsets commit with its records."""

    def __init__(
        self,
        cluster: BrokerConnections,
        transactional_id: str,
        group: str,
        timeout_ms: int,
        previous: ProducerIdentity = NOBODY,
    ) -> None:
        """``previous`` is our own identity of a moment ago, if there was one."""
        self.cluster = cluster
        self.transactional_id = transactional_id
        self.group = group
        self._timeout_ms = timeout_ms
        self.identity = previous
        self._offsets_added = False

    @property
    def implicit(self) -> bool:
        """Whether partitions join a transaction by being produced to (KIP-890 part 2)."""
        return self.cluster.features.get("transaction.version", 0) >= 2

    def produce_version(self, broker_versions: Mapping[int, tuple[int, int]]) -> int:
        """Version of Produce that fits the transaction's protocol."""
        _, high = broker_versions.get(ProduceRequest.API_KEY, (0, 0))
        # Without KIP-890 part 2, Kafka's protocol allows no version above 11 in a transaction.
        return min(high, 13 if self.implicit else 11)

    async def start(self) -> None:
        """Become the only producer of this id: predecessors are fenced, their open transaction is aborted.

        If this producer had an identity before, it detects a newer producer instead of taking over from it. Kafka still
        aborts a transaction that the newer one has open, which then goes on from its committed position.

        Raises:
            FencedError: there is a newer producer.
        """
        if self.identity != NOBODY:
            await self._end_own()
        own = self.identity
        response = await self._ask(
            lambda: InitProducerIdRequest(
                transactional_id=self.transactional_id,
                transaction_timeout_ms=self._timeout_ms,
                producer_id=own.producer_id,
                producer_epoch=own.epoch,
            ),
            highest=5,
        )
        self.identity = ProducerIdentity(response.producer_id, response.producer_epoch)
        self._offsets_added = False

    async def _end_own(self) -> None:
        """Abort this producer's open transaction with a new epoch, so that brokers reject its requests still in flight.

        Under KIP-890 part 2 (``implicit``), each EndTxn bumps the epoch. Otherwise only InitProducerId does, and only
        if a transaction is open, so this opens one. The caller's InitProducerId then aborts it with the next epoch, but
        doesn't return that epoch, so the epoch is counted up here. Without the bump, brokers before Kafka 3.6 would
        count a late batch as part of the next transaction.
        """
        # These errors are ignored here, because the InitProducerId request that follows handles them.
        left_to_init = _NOTHING_OPEN | {PRODUCER_FENCED, INVALID_PRODUCER_EPOCH}
        if self.implicit:
            await self._end(committed=False, accepted=left_to_init)
        elif not (await self._add_offsets(left_to_init)).error_code:  # now it is open, and no other producer took over
            self.identity = ProducerIdentity(self.identity.producer_id, self.identity.epoch + 1)

    async def read_offsets(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, OffsetAndMetadata]:
        """Read the group's committed offsets, waiting for those that are pending in a transaction."""
        of_topics = partitions_by_topic(partitions)
        response = await self._ask(
            lambda: committed_offsets_request(self.group, of_topics, require_stable=True),
            highest=9,
            coordinator=GROUP,
            codes=_offset_fetch_codes,
        )
        topics = response.groups[0].topics if response.groups else response.topics
        return {
            TopicPartition(topic.name, p.partition_index): OffsetAndMetadata(
                p.committed_offset, p.metadata or "", p.committed_leader_epoch
            )
            async for topic, p in iterate_cooperatively((topic, p) for topic in topics for p in topic.partitions)
        }

    async def add(self, partitions: Iterable[TopicPartition]) -> None:
        """Let ``partitions`` of the target take part in the open transaction; nothing to do under KIP-890 part 2."""
        if not self.implicit:
            await self._add(partitions)

    async def end_in(self, partitions: Iterable[TopicPartition], *, committed: bool) -> None:
        """Commit or abort an empty transaction in ``partitions``, which also ends this producer's hanging one there."""
        await self._add(partitions)
        await self._end(committed=committed)

    async def _add(self, partitions: Iterable[TopicPartition]) -> None:
        # Kafka reserves version 4 and later of this request for brokers.
        topic = AddPartitionsToTxnRequest.AddPartitionsToTxnTopic
        topics = [topic(name=name, partitions=indexes) for name, indexes in partitions_by_topic(partitions).items()]
        await self._ask(
            lambda: AddPartitionsToTxnRequest(
                v3_and_below_transactional_id=self.transactional_id,
                v3_and_below_producer_id=self.identity.producer_id,
                v3_and_below_producer_epoch=self.identity.epoch,
                v3_and_below_topics=topics,
            ),
            highest=3,
            codes=lambda response: [
                p.partition_error_code for t in response.results_by_topic_v3_and_below for p in t.results_by_partition
            ],
        )

    async def commit_offsets(self, offsets: Mapping[TopicPartition, OffsetAndMetadata]) -> None:
        """Make ``offsets`` of the group part of the open transaction."""
        if not self.implicit and not self._offsets_added:
            await self._add_offsets()
            self._offsets_added = True
        for part in split_offsets(offsets):
            await self._commit_offsets(part)

    async def _add_offsets(self, accepted: frozenset[int] = frozenset()) -> Response:
        return await self._ask(
            lambda: AddOffsetsToTxnRequest(
                transactional_id=self.transactional_id,
                producer_id=self.identity.producer_id,
                producer_epoch=self.identity.epoch,
                group_id=self.group,
            ),
            highest=3,
            accepted=accepted,
        )

    async def _commit_offsets(self, offsets: Mapping[TopicPartition, OffsetAndMetadata]) -> None:
        make = TxnOffsetCommitRequest.TxnOffsetCommitRequestTopic
        topics = [
            make(
                name=name,
                partitions=[
                    make.TxnOffsetCommitRequestPartition(
                        partition_index=index,
                        committed_offset=offsets[TopicPartition(name, index)].offset,
                        committed_leader_epoch=offsets[TopicPartition(name, index)].leader_epoch,
                        committed_metadata=offsets[TopicPartition(name, index)].metadata,
                    )
                    for index in indexes
                ],
            )
            for name, indexes in partitions_by_topic(offsets).items()
        ]
        await self._ask(
            lambda: TxnOffsetCommitRequest(
                transactional_id=self.transactional_id,
                group_id=self.group,
                producer_id=self.identity.producer_id,
                producer_epoch=self.identity.epoch,
                topics=topics,
            ),
            highest=5 if self.implicit else 4,
            coordinator=GROUP,
            codes=lambda response: [p.error_code for t in response.topics for p in t.partitions],
        )

    async def end(self) -> bool:
        """Commit the open transaction; True if the identity has changed, so that sequences start at 0 again.

        Raises:
            DoubtError: whether it was committed isn't known; the committed position will tell.
        """
        return await self._end(committed=True)

    async def abort(self) -> None:
        """End the open transaction, if there is one, so that readers of the target see nothing of it, and go on."""
        if self.implicit:
            await self._end(committed=False, accepted=_NOTHING_OPEN)
        else:
            await self.start()

    async def _end(self, *, committed: bool, accepted: frozenset[int] = frozenset()) -> bool:
        """Commit or abort the open transaction, and return whether that has given this producer a new epoch.

        Only KIP-890 part 2 (``implicit``) starts a new epoch. The error codes in ``accepted`` aren't raised.
        """
        response = await self._ask(
            lambda: EndTxnRequest(
                transactional_id=self.transactional_id,
                producer_id=self.identity.producer_id,
                producer_epoch=self.identity.epoch,
                committed=committed,
            ),
            highest=5 if self.implicit else 4,
            accepted=accepted,
        )
        self._offsets_added = False
        if not self.implicit or response.error_code:
            return False
        self.identity = ProducerIdentity(response.producer_id, response.producer_epoch)
        return True

    async def _ask(
        self,
        build_request: Callable[[], Any],
        *,
        highest: int,
        coordinator: Any = TRANSACTION,
        codes: Callable[[Response], list[int]] = lambda response: [response.error_code],
        accepted: frozenset[int] = frozenset(),
    ) -> Response:
        """Send a request to a coordinator, and retry while all its errors are retriable, for up to `_RETRY_SECONDS`.

        ``highest`` is the highest version of the request to use. ``codes`` extracts the error codes from a response,
        and the codes in ``accepted`` count as success.
        """
        key = self.transactional_id if coordinator == TRANSACTION else self.group
        deadline = time.monotonic() + _RETRY_SECONDS
        pause = _FIRST_PAUSE
        while True:
            message = build_request()
            connection = await self.cluster.coordinator(coordinator, key)
            response = await connection.call(message, highest)
            problems = {code for code in codes(response) if code} - accepted
            if not problems:
                return response
            fatal = problems - _RETRIABLE
            code = min(fatal or problems)
            what = f"{message.name} for {key}"
            # Older coordinators report a fenced producer with INVALID_PRODUCER_EPOCH instead of PRODUCER_FENCED.
            if code == PRODUCER_FENCED or (code == INVALID_PRODUCER_EPOCH and message.name.startswith("InitProducer")):
                raise FencedError(
                    f"another worker took over {self.transactional_id}, or a transaction timed out ({code_name(code)})"
                )
            if code == _OFFSET_METADATA_TOO_LARGE:
                raise MetadataTooLargeError(f"{what} is too large: raise the brokers' offset.metadata.max.bytes")
            if fatal or time.monotonic() > deadline:
                raise_session_error(code, what)
            if problems & _MOVED:
                self.cluster.forget_coordinator(coordinator, key)
            await asyncio.sleep(pause)
            pause = min(pause * 1.5, _LONGEST_PAUSE)


def _offset_fetch_codes(response: Response) -> list[int]:
    if response.groups:
        group = response.groups[0]
        return [group.error_code, *(p.error_code for t in group.topics for p in t.partitions)]
    return [response.error_code, *(p.error_code for t in response.topics for p in t.partitions)]


def committed_offsets_request(group: str, partitions: Mapping[str, Sequence[int]], *, require_stable: bool) -> Any:
    """A request for a group's committed offsets, in the forms from before and since KIP-709."""
    make = OffsetFetchRequest
    names = make.OffsetFetchRequestGroup.OffsetFetchRequestTopics
    request_group = make.OffsetFetchRequestGroup(
        group_id=group, topics=[names(name=topic, partition_indexes=part) for topic, part in partitions.items()]
    )
    flat = [make.OffsetFetchRequestTopic(name=topic, partition_indexes=part) for topic, part in partitions.items()]
    return make(group_id=group, topics=flat, groups=[request_group], require_stable=require_stable)
