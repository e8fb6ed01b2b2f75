"""Write records to a topic: idempotent, in the order of each partition, and acknowledged by all replicas in sync."""

import asyncio
import secrets
import time
from collections import defaultdict, deque
from collections.abc import Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from itertools import chain
from typing import Final

from kafka.protocol.producer import InitProducerIdRequest
from kafka.record.default_records import DefaultRecordBatchBuilder

from sluice.api.choices import Partitioner
from sluice.browse.session import BrowseError, KafkaSession
from sluice.kafka.errors import KafkaError, KafkaRefusedError, check_error_code
from sluice.kafka.record_errors import DeniedError, DoubtError
from sluice.kafka.records.key_partition import hash_key
from sluice.kafka.wire.brokers import BrokerConnections
from sluice.kafka.wire.single_requests import produce_batch
from sluice.plan.browse.produce_partition_choice import KeyPlacer
from sluice.plan.browse.produce_risks import ProduceGuard
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.record_input import InputLineError, NewRecord
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.text import format_count

PATIENCE_SECONDS: Final = 60.0
"""A batch is sent again for this long."""
_PAUSE_SECONDS: Final = 0.25
_BATCH_BYTES: Final = 512 * 1024
_TOO_LARGE: Final = ("MESSAGE_TOO_LARGE", "MESSAGE_SIZE_TOO_LARGE", "RECORD_LIST_TOO_LARGE")
_REMEDIES: Final = {
    **dict.fromkeys(_TOO_LARGE, "Shorten the record, or raise max.message.bytes of the topic"),
    "INVALID_RECORD": "A compacted topic needs keys: set --key or --key-separator",
    "INVALID_TIMESTAMP": "Remove the time and timestamp fields from the line",
}
"""Refusals of one record, which leave its whole batch unwritten."""
_LOST_ORDER: Final = ("OUT_OF_ORDER_SEQUENCE_NUMBER", "UNKNOWN_PRODUCER_ID", "INVALID_PRODUCER_EPOCH")


@dataclass
class _PartitionQueue:
    """The batches that wait for one partition. ``in_doubt``: the first was sent, and may have been written."""

    batches: deque[list[NewRecord]] = field(default_factory=deque)
    last_bytes: int = 0
    sequence: int = 0
    in_doubt: bool = False


class RecordProducer:
    """Writes to one topic. Records without a key all go to one partition, so that they keep their order.

    Attributes:
        acknowledged: records that Kafka has.
        written: by partition, the offsets of the first and the last of them.
        last_line: the highest line among them.
        placer: chooses the partitions of keys, and has notes on what it has assumed.
    """

    def __init__(
        self,
        session: KafkaSession,
        topic: TopicDescription,
        partitioner: Partitioner | None,
        sample: Sequence[RawRecord] | None = None,
        guard: ProduceGuard | None = None,
        initial_partitions: int | None = None,
    ) -> None:
        """``partitioner``: the one that the Topic declares. ``sample``: some records, if the topic can be read."""
        self._session = session
        self._topic = topic
        self._count = len(topic.partitions)
        self.placer = KeyPlacer(self._count, partitioner, sample, hash_key, initial_partitions)
        self._guard = guard or ProduceGuard(topic.name)
        self._keyless = secrets.choice(sorted(self._guard.protected) or range(self._count))
        self._queues: dict[int, _PartitionQueue] = defaultdict(_PartitionQueue)
        self._connections = AsyncExitStack()
        self._brokers: BrokerConnections | None = None
        self._identity: tuple[int, int] | None = None
        self.written: dict[int, tuple[int, int]] = {}
        self.acknowledged = self.last_line = 0

    @property
    def in_doubt(self) -> int:
        """Records that were sent without an answer."""
        return sum(len(queue.batches[0]) for queue in self._queues.values() if queue.in_doubt)

    @property
    def first_waiting_line(self) -> int | None:
        """The first line that was added, and isn't acknowledged."""
        return min((queue.batches[0][0].line for queue in self._queues.values() if queue.batches), default=None)

    def add(self, record: NewRecord) -> None:
        """Queue a record for `flush`. Raises InputLineError if it has no partition, or the guard rejects it."""
        partition = self._choose_partition(record)
        self._guard.check(record, partition, self.placer)
        queue = self._queues[partition]
        size = 20 + sum(len(part or b"") for part in chain((record.key, record.value), *record.headers))
        if not queue.batches or queue.last_bytes + size > _BATCH_BYTES:
            queue.batches.append([])
            queue.last_bytes = 0
        queue.last_bytes += size
        queue.batches[-1].append(record)

    def _choose_partition(self, record: NewRecord) -> int:
        """Return the record's own partition, or else that of its key, or else the one for all records without a key."""
        if record.partition is None:
            if record.key is None:
                return self._keyless
            try:
                return self.placer.place(record.key, is_tombstone=record.value is None)
            except ValueError as error:
                raise InputLineError(record.line, error) from None
        if record.partition >= self._count:
            has = f"topic {self._topic.name} has {format_count(self._count, 'partition')}, numbered from 0"
            raise InputLineError(
                record.line,
                f"{has}: partition {record.partition} doesn't exist, so choose another one or omit the partition",
            )
        return record.partition

    async def flush(self) -> None:
        """Write all that is queued. It follows leaders that move.

        Raises:
            InputLineError: Kafka refuses a record.
            BrowseError, KafkaError: Kafka refuses the user, has lost the topic, or stays away.
        """
        last_acknowledged = self.acknowledged
        last_progress_at = time.monotonic()
        while waiting := [number for number, queue in self._queues.items() if queue.batches]:
            try:
                await self._send_all(waiting)
            except DeniedError as error:
                raise BrowseError(
                    f"topic {self._topic.name} was deleted, or the User is no longer allowed to write to it"
                ) from error
            except (KafkaError, DoubtError) as error:
                if isinstance(error, KafkaRefusedError):
                    raise
                if last_acknowledged != self.acknowledged:
                    last_acknowledged = self.acknowledged
                    last_progress_at = time.monotonic()
                is_out_of_time = time.monotonic() - last_progress_at > PATIENCE_SECONDS
                if is_out_of_time or getattr(error, "code", None) in _LOST_ORDER:
                    raise BrowseError(
                        f"{error} (kubectl sluice status shows whether the brokers are running)"
                    ) from error
                await self.aclose()
                await asyncio.sleep(_PAUSE_SECONDS)

    async def _send_all(self, partitions: list[int]) -> None:
        """Send to these partitions at the same time. If several fail, a refused record is the error that is raised."""
        brokers = self._brokers or await self._connect()
        results = await asyncio.gather(*(self._send(brokers, number) for number in partitions), return_exceptions=True)
        errors = [result for result in results if result]
        for error in errors:
            if isinstance(error, InputLineError):
                raise error
        if errors:
            raise errors[0]

    async def _connect(self) -> BrokerConnections:
        """Connect to the topic's brokers. The first call also gets the producer id and epoch, which later
        calls keep.
        """
        brokers = await self._connections.enter_async_context(self._session.open_brokers())
        await brokers.load([(self._topic.name, self._topic.id)])
        if self._identity is None:
            leader = brokers.leader(TopicPartition(self._topic.name, next(iter(self._queues))))
            request = InitProducerIdRequest(
                transactional_id=None, transaction_timeout_ms=0, producer_id=-1, producer_epoch=-1
            )
            answer = await (await brokers.broker(leader, "records")).call(request, 4)
            if answer.error_code == 31:  # Kafka's answer to a user who may write to no topic
                denial = f"{self._session.identity} may not write: {self._session.advise_acl('Write')}"
                raise BrowseError(self._session.expected_denial or denial)
            check_error_code(answer.error_code, "asking for a producer id")
            self._identity = answer.producer_id, answer.producer_epoch
        self._brokers = brokers
        return brokers

    async def _send(self, brokers: BrokerConnections, number: int) -> None:
        """Send the first waiting batch of the partition ``number``, and remove it from the queue once it is
        acknowledged.

        The queue is ``in_doubt`` while the batch may have been written without an answer. If Kafka rejects one of its
        records, the batch is split for the next attempts. A batch that was already in doubt isn't split, and raises the
        error instead.
        """
        queue = self._queues[number]
        place = TopicPartition(self._topic.name, number)
        records = queue.batches[0]
        was_in_doubt = queue.in_doubt
        # The format version 2, no compression, no transaction, the producer's id and epoch, and no size limit.
        builder = DefaultRecordBatchBuilder(2, 0, False, *self._identity or (), queue.sequence, 2**31)
        for offset, record in enumerate(records):
            builder.append(offset, record.timestamp, record.key, record.value, record.headers)

        def begin_sending() -> None:
            queue.in_doubt = True

        try:
            first = await produce_batch(brokers, place, self._topic.id, memoryview(builder.build()), begin_sending)
        except KafkaError as error:
            if error.code in (*_REMEDIES, "TOPIC_AUTHORIZATION_FAILED", "NOT_ENOUGH_REPLICAS"):
                queue.in_doubt = was_in_doubt  # Kafka has written nothing in this attempt
            if error.code not in _REMEDIES:
                raise
            if was_in_doubt or len(records) == 1:
                raise InputLineError(records[0].line, f"{error.message} {_REMEDIES[error.code]}") from error
            # Send each half on its own, until the refused record is alone in its batch.
            middle = len(records) // 2
            queue.batches[0] = records[middle:]
            queue.batches.appendleft(records[:middle])
            return
        queue.batches.popleft()
        queue.sequence = (queue.sequence + len(records)) % 2**31
        queue.in_doubt = False
        self.acknowledged += len(records)
        earliest, _ = self.written.get(number, (first, first))
        self.written[number] = earliest, first + len(records) - 1
        self.last_line = max(self.last_line, records[-1].line)

    async def aclose(self) -> None:
        """End the connections."""
        self._brokers = None
        await self._connections.aclose()
