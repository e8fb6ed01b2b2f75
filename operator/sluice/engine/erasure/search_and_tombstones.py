"""The records of an erasure's topic: searched for a key piece by piece, and given tombstones.

Batches are read as they are on disk, so records of aborted transactions count as all others do. A search may take
several reconciliations. Its progress is in memory only: another process begins it again.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import aclosing, asynccontextmanager
from typing import Final

from sluice.api.capabilities import Capability
from sluice.api.erasure import RecordPlace
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.feature_support import require_support
from sluice.kafka.record_errors import CorruptBatchError, DoubtError, ReplayError
from sluice.kafka.records.batch import HEADER_BYTES, RecordBatch, split_batches
from sluice.kafka.records.compression import inspect_decompressed
from sluice.kafka.records.records import (
    ERASURE_HEADER,
    Record,
    content_of,
    each_record,
    headers_of,
    key_and_value,
    varint,
    write_batch,
)
from sluice.kafka.wire.brokers import BrokerConnections
from sluice.kafka.wire.reading import OffsetRange, read_range
from sluice.kafka.wire.single_requests import connect_to_topic, produce_batch, to_kafka_error
from sluice.observability.tracing import note_change
from sluice.plan.erasure.key_search import KeySearch, ReplicaSpan, split_schema_id
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.schema.framing import KEY_HEADER

_FETCH_BYTES: Final = 1024 * 1024
_MAX_WAIT_MS: Final = 500
_TURN_SECONDS: Final = 0.01
"""Longest time for which a search keeps the event loop busy."""
_STALLED_SECONDS: Final = 5.0
Progress = dict[str, dict[ReplicaSpan, KeySearch]]
"""Unfinished searches of one erasure, by their purpose and span."""


class TaskYielder:
    """Lets other asyncio tasks run in the middle of long CPU work."""

    def __init__(self) -> None:
        self._since = time.monotonic()

    async def pause_if_due(self) -> None:
        """Yield to the event loop, if this task has run for long enough."""
        if time.monotonic() - self._since > _TURN_SECONDS:
            await asyncio.sleep(0)
            self._since = time.monotonic()


class UnfinishedError(Exception):
    """A search has used up the time of this reconciliation, and continues in the next one."""

    def __init__(self, percent: int) -> None:
        super().__init__(f"{percent} % read")
        self.percent = percent


class ErasureReader:
    """Searches a topic for a key until the monotonic time ``until``, and writes the key's tombstones."""

    def __init__(self, context: Context, admin: KafkaAdmin, progress: Progress, until: float) -> None:
        self._admin = admin
        self._context = context
        self._progress = progress
        self.until = until

    async def read(
        self,
        purpose: str,
        topic: TopicDescription,
        spans: Sequence[ReplicaSpan],
        key: bytes | None,
        *,
        any_id: bool = False,
    ) -> list[KeySearch]:
        """Search the spans for records with the key, or for any records if ``key`` is None.

        Progress is cached by ``purpose`` until `forget`, so the same call continues an unfinished search.

        Raises:
            UnfinishedError: the time is over before the spans are read to their ends.
            WaitingError: some offsets can't be read yet.
            KafkaError: a broker doesn't answer or refuses, or a batch can't be read.
        """
        known = self.find_progress(purpose)
        new = [span for span in spans if span not in known]
        now = self._context.clock().replace(microsecond=0)
        open_ended = [TopicPartition(topic.name, span.partition) for span in new if span.end is None]
        ends = await self._admin.latest_offsets(open_ended, {topic.name: topic}) if open_ended else {}
        for span in new:
            end = ends[TopicPartition(topic.name, span.partition)] if span.end is None else span.end
            known[span] = KeySearch(span, span.start, end, now, any_id=any_id)
        readings = [known[span] for span in spans]
        if not all(search.done for search in readings):
            await require_support(self._admin, Capability.ERASURES, [topic])
            async with self._connect(topic, "reading") as cluster:
                for reading in (reading for reading in readings if not reading.done):
                    await self._read_span(cluster, topic, reading, key)
                    if time.monotonic() > self.until:
                        break
        if not all(search.done for search in readings):
            read = sum(min(search.position, search.end) - search.span.start for search in readings)
            raise UnfinishedError(100 * read // max(1, sum(search.end - search.span.start for search in readings)))
        return readings

    def find_progress(self, purpose: str) -> dict[ReplicaSpan, KeySearch]:
        """The searches for a purpose, as far as they have come."""
        return self._progress.setdefault(purpose, {})

    def forget(self) -> None:
        """Discard the read progress once its result has been used, so that the next request reads again."""
        self._progress.clear()

    async def write_tombstones(
        self, topic: TopicDescription, partitions: Sequence[int], keys: Mapping[bytes, bytes | None]
    ) -> list[RecordPlace]:
        """Write tombstones for the keys to each partition, acknowledged by all in-sync replicas. Returns the first.

        ``keys``: each with the header that names its schema, if it has one.

        Raises:
            KafkaError: some tombstones may be written, and others not.
        """
        now_ms = int(self._context.clock().timestamp() * 1000)
        batch = write_batch([Record(at, now_ms, _build_tombstone(*pair)) for at, pair in enumerate(keys.items())])
        written = []
        async with self._connect(topic, "writing to") as cluster:
            for number in partitions:
                place = TopicPartition(topic.name, number)
                note_change("Kafka Produce")
                offset = await produce_batch(cluster, place, topic.id, batch, self._context.fence)
                written.append(RecordPlace(partition=number, offset=offset))
        return written

    @asynccontextmanager
    async def _connect(self, topic: TopicDescription, doing: str) -> AsyncIterator[BrokerConnections]:
        what = f"{doing} topic {topic.name}"
        try:
            async with connect_to_topic(self._admin, topic.name, topic.id) as cluster:
                yield cluster
        except CorruptBatchError as error:
            raise KafkaRefusedError(Reason.KAFKA_REFUSED, f"{what}: {error}") from error
        except (DoubtError, ReplayError) as error:
            raise to_kafka_error(error, what) from error

    async def _read_span(
        self, cluster: BrokerConnections, topic: TopicDescription, reading: KeySearch, key: bytes | None
    ) -> None:
        place = TopicPartition(topic.name, reading.span.partition)
        broker = cluster.leader(place) if reading.span.broker is None else reading.span.broker
        left = OffsetRange(topic.id, place, reading.position, reading.end)
        async with aclosing(read_range(cluster, broker, left, _FETCH_BYTES, _MAX_WAIT_MS)) as answers:
            async for answer in answers:
                before, reading.position = reading.position, left.position
                for part in answer:
                    await search_batches(part.records, reading, key, str(place))
                left.position = reading.position
                if reading.position == before:
                    raise WaitingError(
                        Reason.PROGRESSING,
                        f"broker {broker} returns no records of {place} from offset {before} on: a transaction is open"
                        " there, or the replica is behind. Sluice tries again",
                        _STALLED_SECONDS,
                    )
                if time.monotonic() > self.until:
                    return


async def search_batches(data: memoryview, reading: KeySearch, key: bytes | None, where: str) -> None:
    """Add the records of fetched batches that have the key to ``reading``, and advance it past the batches.

    Raises:
        CorruptBatchError: bytes are damaged.
    """
    turns, payload = TaskYielder(), split_schema_id(key or b"")[1]
    for batch in split_batches(data, where):
        if batch.records and not batch.control and batch.base_offset < reading.end:
            reading.latest_ms = max(reading.latest_ms, batch.max_timestamp)
            for record in each_record(batch) if key is None or _may_have_key(batch, payload) else ():
                record_key, value = key_and_value(record.content)
                matches = key is None
                if key is not None and record_key is not None and record_key.endswith(payload):
                    matches = reading.match_key(key, record_key, _find_key_header(record), tombstone=value is None)
                if matches and reading.position <= record.offset < reading.end:
                    reading.note(record.offset, tombstone=value is None)
                    reading.position = record.offset + 1
                await turns.pause_if_due()
        reading.position = max(reading.position, batch.next_offset)
        await turns.pause_if_due()


def _find_key_header(record: Record) -> bytes | None:
    try:
        return dict(headers_of(record.content)).get(KEY_HEADER.encode())
    except IndexError:
        raise CorruptBatchError(f"offset {record.offset}: the record's headers reach beyond it") from None


def _build_tombstone(key: bytes, header: bytes | None) -> memoryview:
    named = [b"".join(varint(len(part)) + part for part in (KEY_HEADER.encode(), header))] if header else []
    return content_of(key, None, ERASURE_HEADER, *named)


def _may_have_key(batch: RecordBatch, sought: bytes) -> bool:
    """Whether the batch contains the key's bytes (without a schema id). Most batches needn't be parsed."""
    return inspect_decompressed(batch.codec, batch.view[HEADER_BYTES:], lambda records: sought in bytes(records))
