"""Searches an erasure's topic for the key, a part at a time, and writes the key's tombstones.

Batches are read as they are on disk, so records of aborted transactions count as all others do. A search may take
several reconciliations. Its progress is in memory only: another process begins it again.
"""

import asyncio
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import aclosing, asynccontextmanager
from datetime import datetime
from typing import Final

from sluice.api.capabilities import Capability
from sluice.api.erasure import RecordPlace
from sluice.api.reasons import Reason
from sluice.engine.erasure.shared_key_searches import (
    LEAD_SECONDS,
    ErasureProgress,
    OtherErasures,
    SearchPurpose,
    SoughtKey,
)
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
from sluice.kafka.wire.fetch_loop import OffsetRange, read_range
from sluice.kafka.wire.single_requests import connect_to_topic, produce_batch, to_kafka_error
from sluice.observability.tracing import note_change
from sluice.plan.erasure.key_search import KeySearch, ReplicaSpan, split_schema_id
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.times import truncate_to_ms
from sluice.schema.framing import KEY_HEADER

_FETCH_BYTES: Final = 1024 * 1024
_MAX_WAIT_MS: Final = 500
_TURN_SECONDS: Final = 0.01
"""Longest time for which a search keeps the event loop busy."""
_STALLED_SECONDS: Final = 5.0
NEXT_TURN_SECONDS: Final = 0.05
"""Pause after which a search continues: the topic's other erasures have their turn in it."""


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
    """A search has used up the time of this reconciliation, or waits for others. It continues in ``seconds``."""

    def __init__(self, percent: int, seconds: float = NEXT_TURN_SECONDS) -> None:
        super().__init__(f"{percent} % read")
        self.percent = percent
        self.seconds = seconds


class ErasureReader:
    """Searches a topic for a key until the monotonic time ``until``, and writes the key's tombstones."""

    def __init__(
        self, context: Context, admin: KafkaAdmin, progress: ErasureProgress, others: OtherErasures, until: float
    ) -> None:
        self._admin = admin
        self._context = context
        self._progress = progress
        self._others = others
        self.until = until

    async def read(
        self,
        step: str,
        topic: TopicDescription,
        spans: Sequence[ReplicaSpan],
        key: bytes | None,
        *,
        any_id: bool = False,
        is_long: bool = False,
        reaches_present: bool = False,
        requested_at: datetime | None = None,
    ) -> list[KeySearch]:
        """Search the spans for records with the key, or for any records if ``key`` is None.

        Progress is cached by ``step`` until `discard_progress`, so the same call continues an unfinished search.
        What is read also goes to the searches of other erasures. A search that ``is_long`` waits so that it can share
        the reading. With ``reaches_present``, a continued search also covers the records that have arrived in the
        meantime, including those of open transactions, which a busy topic always has. With ``requested_at``, it notes
        the values that are known to have been written after that time.

        Raises:
            UnfinishedError: the spans aren't read to their ends yet.
            WaitingError: some offsets can't be read yet.
            KafkaError: a broker doesn't answer or refuses, or a batch can't be read.
        """
        purpose = SearchPurpose(step, topic.id, key, any_id)
        searches_by_span = self.find_progress(purpose)
        new_spans = [span for span in spans if span not in searches_by_span]
        begun = await self._begin_searches(topic, spans if reaches_present else new_spans, requested_at, any_id=any_id)
        for span, search in begun.items():
            searches_by_span.setdefault(span, search).extend(search.end, search.at)
        searches = [searches_by_span[span] for span in spans]
        unfinished = [search for search in searches if not search.done]
        if not unfinished:
            return searches

        if is_long and self._others.is_reading(purpose, {search.span.partition for search in unfinished}):
            raise UnfinishedError(_measure_percent(searches), LEAD_SECONDS)
        if is_long and new_spans and self._others.wake():  # they begin their searches before this one reads
            raise UnfinishedError(_measure_percent(searches))

        self._progress.leads = None  # after an error, the others don't wait for this search
        await self._read_spans(topic, unfinished, key, read_committed=not reaches_present)
        if not all(search.done for search in searches):
            # Other erasures with the same step wait while this one leads the reading, and receive its records.
            self._progress.leads = purpose if is_long else None
            self._progress.read_at = time.monotonic()
            raise UnfinishedError(_measure_percent(searches))
        if is_long:
            self._others.wake()
        return searches

    async def _begin_searches(
        self, topic: TopicDescription, spans: Sequence[ReplicaSpan], requested_at: datetime | None, *, any_id: bool
    ) -> dict[ReplicaSpan, KeySearch]:
        """A new search for each span. A span without an end is searched up to its partition's present end."""
        now = self._context.clock().replace(microsecond=0)
        open_ended = [TopicPartition(topic.name, span.partition) for span in spans if span.end is None]
        ends = await self._admin.latest_offsets(open_ended, {topic.name: topic}) if open_ended else {}
        searches = {}
        for span in spans:
            end = ends[TopicPartition(topic.name, span.partition)] if span.end is None else span.end
            searches[span] = KeySearch(
                span=span, position=span.start, end=end, at=now, any_id=any_id, requested_at=requested_at
            )
        return searches

    def find_progress(self, purpose: SearchPurpose) -> dict[ReplicaSpan, KeySearch]:
        """The searches for a purpose, as far as they have come."""
        return self._progress.searches.setdefault(purpose, {})

    def discard_progress(self) -> None:
        """Discard the read progress once its result has been used, so that the next request reads again."""
        self._progress.searches.clear()
        self._progress.leads = None

    async def write_tombstones(
        self, topic: TopicDescription, partitions: Sequence[int], keys: Mapping[bytes, bytes | None]
    ) -> list[RecordPlace]:
        """Write a tombstone for each key to each partition, acknowledged by all in-sync replicas.

        ``keys`` maps each key to the value of the header that identifies its schema, or to None if it has no such
        header. Return the offset of the first tombstone in each partition.

        Raises:
            KafkaError: some tombstones may be written, and others not.
        """
        now_ms = truncate_to_ms(self._context.clock())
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

    async def _read_spans(
        self, topic: TopicDescription, searches: Sequence[KeySearch], key: bytes | None, *, read_committed: bool
    ) -> None:
        await require_support(self._admin, Capability.ERASURES, [topic])
        waiting = self._others.list_waiting(topic.id)
        async with self._connect(topic, "reading") as cluster:
            for search in searches:
                others = waiting.get((search.span.partition, search.span.broker), ())
                await self._read_span(cluster, topic, SoughtKey(search, key), others, read_committed=read_committed)
                if time.monotonic() > self.until:
                    return

    async def _read_span(
        self,
        cluster: BrokerConnections,
        topic: TopicDescription,
        own: SoughtKey,
        others: Sequence[SoughtKey],
        *,
        read_committed: bool,
    ) -> None:
        """Read the rest of the range of the search ``own``, until its end or until the reader's time is up.

        The searches in ``others`` are given the same records, so that the partition is fetched only once for several
        keys. All searches are updated in place.

        Raises:
            WaitingError: a fetch has made no progress.
        """
        reading = own.search
        place = TopicPartition(topic.name, reading.span.partition)
        broker = cluster.leader(place) if reading.span.broker is None else reading.span.broker
        remaining = OffsetRange(topic.id, place, reading.position, reading.end)
        fetches = read_range(cluster, broker, remaining, _FETCH_BYTES, _MAX_WAIT_MS, read_committed=read_committed)
        async with aclosing(fetches) as answers:
            async for answer in answers:
                fetched_from = reading.position
                # A search that is further back would miss the offsets in between.
                served = [own, *(other for other in others if fetched_from <= other.search.position)]
                for search, _ in served:
                    search.position = max(search.position, remaining.position)  # past offsets that Kafka has deleted
                for part in answer:
                    await search_batches(part.records, served, str(place))
                remaining.position = reading.position  # the next fetch starts here
                if reading.position == fetched_from:
                    raise WaitingError(
                        Reason.PROGRESSING,
                        f"broker {broker} returns no records of {place} at or after offset {fetched_from}, because a "
                        "transaction is open there or the replica is behind. Sluice will try again",
                        _STALLED_SECONDS,
                    )
                if time.monotonic() > self.until:
                    return


def _measure_percent(searches: Sequence[KeySearch]) -> int:
    read = sum(min(search.position, search.end) - search.span.start for search in searches)
    return 100 * read // max(1, sum(search.end - search.span.start for search in searches))


async def search_batches(data: memoryview, searches: Sequence[SoughtKey], where: str) -> None:
    """Add the records of fetched batches to the searches for their keys, and advance these past the batches.

    Each batch is decompressed and parsed for all searches together.

    Raises:
        CorruptBatchError: bytes are damaged.
    """
    turns = TaskYielder()
    # A payload is a key without its schema id. A search for any key has an empty payload, which every batch contains.
    payloads = [split_schema_id(key or b"")[1] for _, key in searches]
    for batch in split_batches(data, where):
        # ``due`` searches haven't passed this batch yet. For those ``inside``, it also starts before their end.
        due = [
            (sought, payload)
            for sought, payload in zip(searches, payloads, strict=True)
            if not sought.search.done and sought.search.position < batch.next_offset
        ]
        inside = [(sought, payload) for sought, payload in due if batch.base_offset < sought.search.end]
        for sought, _ in inside:
            sought.search.note_batch(batch.max_timestamp)
        if inside and batch.records and not batch.control:
            await _search_batch(batch, inside, turns)
        for sought, _ in due:
            sought.search.position = max(sought.search.position, batch.next_offset)
        await turns.pause_if_due()


async def _search_batch(batch: RecordBatch, searches: Sequence[tuple[SoughtKey, bytes]], turns: TaskYielder) -> None:
    """Add a batch's records to the searches. Each search comes with its key's bytes without a schema id."""
    for sought, _ in searches:
        sought.search.latest_ms = max(sought.search.latest_ms, batch.max_timestamp)
    present = _find_present(batch, {payload for _, payload in searches})
    likely = [(sought, payload) for sought, payload in searches if payload in present]
    if not likely:
        return
    for record in each_record(batch):
        _note_record(record, likely)
        await turns.pause_if_due()


def _note_record(record: Record, searches: Sequence[tuple[SoughtKey, bytes]]) -> None:
    """Add a record to each search that looks for its key and hasn't passed its offset yet.

    Each search is paired with its key's bytes without a schema id. A search whose key is None matches every record.
    """
    record_key, value = key_and_value(record.content)
    for (search, key), payload in searches:
        if not search.position <= record.offset < search.end:
            continue
        matches = key is None
        if key is not None and record_key is not None and record_key.endswith(payload):
            matches = search.match_key(key, record_key, _find_key_header(record), tombstone=value is None)
        if matches:
            search.note(record.offset, tombstone=value is None, timestamp_ms=record.timestamp)
            search.position = record.offset + 1


def _find_key_header(record: Record) -> bytes | None:
    try:
        return dict(headers_of(record.content)).get(KEY_HEADER.encode())
    except IndexError:
        raise CorruptBatchError(
            f"offset {record.offset}: the record's headers extend beyond the end of the record"
        ) from None


def _build_tombstone(key: bytes, header: bytes | None) -> memoryview:
    named = [b"".join(varint(len(part)) + part for part in (KEY_HEADER.encode(), header))] if header else []
    return content_of(key, None, ERASURE_HEADER, *named)


def _find_present(batch: RecordBatch, payloads: set[bytes]) -> set[bytes]:
    """Those of the keys' bytes (without a schema id) that the batch contains. Most batches needn't be parsed."""

    def find(records: bytes | memoryview) -> set[bytes]:
        whole = bytes(records)
        return {payload for payload in payloads if payload in whole}

    return inspect_decompressed(batch.codec, batch.view[HEADER_BYTES:], find)
