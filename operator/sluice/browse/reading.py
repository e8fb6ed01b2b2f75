"""Reads committed records, without transaction markers and aborted records, for search, tail and the dashboard."""

import asyncio
import time
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Collection, Iterable, Mapping, Sequence
from contextlib import aclosing, asynccontextmanager
from dataclasses import replace
from datetime import UTC, datetime
from itertools import islice
from typing import Final, NamedTuple

from sluice.browse.session import BrowseError, InvalidRangeError, KafkaSession
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.kafka.record_errors import CorruptBatchError, DeniedError, DoubtError, MissingPermissionError
from sluice.kafka.records.batch import RecordBatch, split_batches
from sluice.kafka.records.committed import walk_batches
from sluice.kafka.records.compiled import has_no_record_before
from sluice.kafka.records.records import each_record, headers_of, key_and_value
from sluice.kafka.wire.brokers import BrokerConnections, raise_session_error
from sluice.kafka.wire.fetch_loop import (
    EARLIEST,
    LATEST,
    OFFSET_OUT_OF_RANGE,
    fetch_partitions,
    list_offsets,
    offset_at,
)
from sluice.kafka.wire.fetch_produce import FetchedPartition, WantedPartition
from sluice.plan.browse.missing_record import MissingRecordCause, PartitionOffsets
from sluice.plan.browse.positions import replace_positions
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.search_range import PartitionSpan, ResolvedRange, clamp_span
from sluice.plan.text import format_count, name_items
from sluice.plan.topic_partition import TopicPartition, kafka_uuid

__all__ = ["BatchesRead", "PartitionSpan", "ResolvedRange", "read_batches", "read_records", "resolve_range"]

PATIENCE_SECONDS: Final = 30.0
"""Reading is retried for this long without progress: a new leader is elected sooner."""
_PAUSE_SECONDS: Final = 0.25
_WAIT_MS: Final = 10_000
"""Brokers answer at once, unless the batches are in remote storage."""
_FETCH_BYTES: Final = 8 * 1024 * 1024
"""An answer ends in a cut batch, which is sent again. Larger answers waste less."""
_BYTES_IN_ALL: Final = 24 * 1024 * 1024
"""Bytes that all brokers together are asked for at a time."""
_BYTES_AN_OFFSET: Final = 4096
"""A guess that keeps a broker from sending megabytes for a few offsets."""
_PARTITIONS_A_FETCH: Final = 200
_RECORDS_A_STEP: Final = 2000


class BatchesRead(NamedTuple):
    """The batches with committed records in a ``span``. The first and the last may reach beyond it.

    ``deleted``: Kafka deleted the span's offsets before they were read.
    ``skipped``: the other batches that Kafka has sent, such as markers and those of aborted transactions.
    """

    span: PartitionSpan
    batches: Sequence[RecordBatch] = ()
    deleted: bool = False
    skipped: Sequence[RecordBatch] = ()


class _Retries:
    """Connections to a topic's leaders, for a loop that begins again when a leader moves or a broker goes away."""

    def __init__(self, session: KafkaSession, topic: str, topic_id: str = "") -> None:
        self._session = session
        self._topic = topic
        self.topic_id = topic_id
        self._connected = False
        self.failing_since: float | None = None

    async def connect(self, brokers: BrokerConnections, *, briefly: bool = False) -> None:
        """Learn the leaders, and check that the topic is still the same. ``briefly``: only a few requests follow."""
        await brokers.start(self._session.take_spare() if briefly else None)
        self._connected = True
        try:
            await brokers.load([(self._topic, "")])
        except MissingPermissionError:
            raise
        except DeniedError:
            gone = "was deleted while it was read" if self.topic_id else "doesn't exist in Kafka"
            raise BrowseError(f"topic {self._topic} {gone}: kubectl sluice topic list shows the topics") from None
        if self.topic_id not in ("", brokers.ids[self._topic]):
            raise BrowseError(f"topic {self._topic} was deleted and created again while it was read: try again")
        self.topic_id = brokers.ids[self._topic]

    @asynccontextmanager
    async def attempt(self) -> AsyncIterator[BrokerConnections]:
        """Connections for one attempt. An error that may pass ends the block, and the others become `BrowseError`."""
        brokers = BrokerConnections(lambda: self._session.settings, "Kafka")
        try:
            yield brokers
        except (DoubtError, KafkaUnreachableError) as error:
            self.failing_since = self.failing_since or time.monotonic()
            if not self._connected and isinstance(error, KafkaUnreachableError):
                raise BrowseError(self._session.describe_error(error)) from error
            if time.monotonic() - self.failing_since > PATIENCE_SECONDS:
                advice = "kubectl sluice status shows whether the brokers are running"
                raise BrowseError(f"topic {self._topic} can't be read: {error}. {advice}") from error
            await asyncio.sleep(_PAUSE_SECONDS)
        except MissingPermissionError as error:
            raise BrowseError(
                self._session.expected_denial
                or f"{self._session.identity} may not read topic {self._topic}: "
                f"{self._session.advise_acl('Read on it')}. If its credentials were just revoked, try again"
            ) from error
        except KafkaRefusedError as error:
            raise BrowseError(self._session.describe_error(error)) from error
        except (DeniedError, CorruptBatchError) as error:
            raise BrowseError(str(error)) from error
        finally:
            brokers.close()


async def resolve_range(
    session: KafkaSession,
    topic: str,
    start: str | None,
    end: str | None,
    partitions: Collection[int] | None = None,
    *,
    namespace: str | None = None,
    read_to_end: bool = True,
) -> ResolvedRange:
    """The range that a replay with this ``--from`` and ``--to`` would have now; snapshots are of ``namespace``.

    A position such as ``2:68`` in either bound limits the range to its partition.
    """
    try:
        bounds = replace_positions(topic, start, end, partitions)
    except ValueError as error:
        raise InvalidRangeError(str(error)) from error
    now = datetime.now(UTC)
    retries = _Retries(session, topic)
    while True:
        async with retries.attempt() as brokers:
            await retries.connect(brokers, briefly=True)
            offsets = await _list_partition_offsets(brokers, topic, bounds.partitions)
            spans = [clamp_span(number, 0, own.stable, own.earliest, own.stable) for number, own in offsets.items()]
            found = ResolvedRange(
                topic_id=retries.topic_id, spans=tuple(spans), read_to_end=read_to_end, partitions=bounds.partitions
            )
            if start is not None or end is not None:
                from sluice.browse.range_bounds import narrow_range  # late: it loads the models of ranges

                found = await narrow_range(session, brokers, topic, found, (bounds.start, bounds.end), namespace, now)
            return _note_open_transactions(found, offsets)


def _note_open_transactions(found: ResolvedRange, offsets: Mapping[int, PartitionOffsets]) -> ResolvedRange:
    """Mark the range as pinned if an open transaction may hide some of its records."""
    ends = {span.partition: span.end for span in found.spans}
    needs_late = found.to_ms is not None and found.read_to_end
    pinned = [
        str(number)
        for number, own in offsets.items()
        if own.stable < own.end and (needs_late or ends[number] == own.stable)
    ]
    if not pinned:
        return found
    open_in = f"a transaction is open in {name_items('partition', pinned)}"
    note = f"{open_in}: records after the start of that transaction can't be read until it finishes"
    return replace(found, grows=True, pinned=True).with_note(note)


async def read_at_offset(
    session: KafkaSession, topic: str, partition: int, offset: int
) -> tuple[PartitionOffsets, BatchesRead | MissingRecordCause]:
    """The offsets at which a partition starts and ends, and the batches at ``offset`` or the reason for having none."""
    retries = _Retries(session, topic)
    while True:
        async with retries.attempt() as brokers:
            await retries.connect(brokers, briefly=True)
            offsets = await _list_partition_offsets(brokers, topic, [partition])
            if cause := offsets[partition].rule_out(offset):
                return offsets[partition], cause
            span = PartitionSpan(partition, offset, offset + 1)
            async with aclosing(_fetch_from_leaders(brokers, topic, {partition: span})) as parts:
                part = await anext(parts)
            if not part.deleted:
                return offsets[partition], part
            offsets = await _list_partition_offsets(brokers, topic, [partition])
            return offsets[partition], MissingRecordCause.DELETED


async def _list_partition_offsets(
    brokers: BrokerConnections, topic: str, partitions: Sequence[int] | None
) -> dict[int, PartitionOffsets]:
    count = brokers.sizes[topic]
    if missing := sorted(set(partitions or ()) - set(range(count))):
        has = format_count(count, "partition")
        raise InvalidRangeError(f"topic {topic} has {has}, numbered from 0, so there is no partition {missing[0]}")
    places = [TopicPartition(topic, number) for number in partitions or range(count)]
    earliest = await list_offsets(brokers, places, EARLIEST)
    latest = await list_offsets(brokers, places, LATEST, stable=False)
    # Read last, so that it is below the high watermark only if a transaction is open.
    stable = await list_offsets(brokers, places, LATEST)
    return {
        place.partition: PartitionOffsets(earliest[place].offset, stable[place].offset, latest[place].offset)
        for place in places
    }


async def read_batches(
    session: KafkaSession, topic: str, ranges: Iterable[PartitionSpan], *, topic_id: str = ""
) -> AsyncGenerator[BatchesRead]:
    """Read from all brokers at once, each partition in order, until the yielded spans add up to ``ranges``.

    ``ranges`` end at the last stable offset or before it. Close the generator (`aclosing`) to stop early.
    """
    left = {span.partition: span for span in ranges if span.start < span.end}
    retries = _Retries(session, topic, topic_id)
    while left:
        async with retries.attempt() as brokers:
            await retries.connect(brokers)
            async with aclosing(_fetch_from_leaders(brokers, topic, dict(left))) as parts:
                async for part in parts:
                    retries.failing_since = None
                    number, _, reached = part.span
                    left[number] = left[number]._replace(start=reached)
                    if reached >= left[number].end:
                        del left[number]
                    yield part


async def _fetch_from_leaders(
    brokers: BrokerConnections, topic: str, left: dict[int, PartitionSpan]
) -> AsyncGenerator[BatchesRead]:
    """Yield the batches of the spans in ``left``, which are by partition, as the leaders' responses arrive.

    Each leader always has one Fetch request under way, even while the caller processes its previous response.
    """
    by_leader = brokers.group_by_leader(TopicPartition(topic, number) for number in left)
    queues = {leader: deque(left[place.partition] for place in places) for leader, places in by_leader.items()}
    size = min(_FETCH_BYTES, _BYTES_IN_ALL // len(queues))

    def begin(leader: int) -> asyncio.Task[list[BatchesRead]]:
        return asyncio.create_task(_fetch(brokers, leader, topic, queues[leader], size))

    running = {begin(leader): leader for leader in queues}
    try:
        while running:
            done, _ = await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
            task = done.pop()
            leader = running.pop(task)
            parts = task.result()
            if queues[leader]:
                running[begin(leader)] = leader
            for part in parts:
                await asyncio.sleep(0)
                yield part
    finally:
        for task in running:
            task.cancel()
        await asyncio.gather(*running, return_exceptions=True)


async def _fetch(
    brokers: BrokerConnections, leader: int, topic: str, queue: deque[PartitionSpan], size: int
) -> list[BatchesRead]:
    """Send one Fetch request of up to ``size`` bytes for the first spans in ``queue``, and return what was read.

    ``queue`` is changed in place, so that the partitions take turns. The rest of a span that got data moves to the end,
    and spans that got nothing remain at the front.
    """
    spans = [queue.popleft() for _ in range(min(len(queue), _PARTITIONS_A_FETCH))]
    unserved = {span.partition: span for span in spans}
    wanted = [
        WantedPartition(number, start, min(size, (end - start) * _BYTES_AN_OFFSET))
        for number, start, end in unserved.values()
    ]
    connection = await brokers.broker(leader, "scan")  # which lookups of offsets use too, but never at the same time
    answers = await fetch_partitions(connection, [(kafka_uuid(brokers.ids[topic]), wanted)], size, _WAIT_MS)
    parts = []
    for answer in answers:
        span = unserved[answer.partition]
        part = await _read_answer(brokers, TopicPartition(topic, answer.partition), span, answer)
        if part.span.end <= span.start:
            continue
        parts.append(part)
        del unserved[span.partition]
        if part.span.end < span.end:
            queue.append(span._replace(start=part.span.end))
    if answers and not parts:  # a broker that throttles answers without partitions
        raise DoubtError(f"broker {leader} has no offset {wanted[0].offset} in partition {wanted[0].partition}")
    queue.extendleft(reversed(unserved.values()))
    return parts


async def _read_answer(
    brokers: BrokerConnections, place: TopicPartition, span: PartitionSpan, answer: FetchedPartition
) -> BatchesRead:
    """The first part of ``span`` that a broker has sent, or that Kafka has deleted. It may be empty."""
    if answer.error == OFFSET_OUT_OF_RANGE:
        earliest = await offset_at(brokers, place, EARLIEST) or 0
        return BatchesRead(span._replace(end=min(span.end, earliest)), [], deleted=True, skipped=[])
    raise_session_error(answer.error, f"fetching {place}")
    walked = list(walk_batches(split_batches(answer.records, str(place)), span.start, span.end, answer.aborted))
    reached = walked[-1][1] if walked else span.start
    batches = [batch for batch, _, has_data in walked if has_data]
    skipped = [batch for batch, _, has_data in walked if not has_data]
    return BatchesRead(span._replace(end=reached), batches, deleted=False, skipped=skipped)


async def read_records(
    session: KafkaSession,
    topic: str,
    ranges: Iterable[PartitionSpan],
    *,
    topic_id: str = "",
    from_ms: int | None = None,
    to_ms: int | None = None,
    on_deleted: Callable[[PartitionSpan], None] | None = None,
) -> AsyncGenerator[list[RawRecord]]:
    """As `read_batches`, but lists of records of one partition, with timestamps in ``[from_ms, to_ms)``.

    ``on_deleted`` is told of offsets that Kafka deleted meanwhile. Without it, they are a `BrowseError`.
    """
    async with aclosing(read_batches(session, topic, ranges, topic_id=topic_id)) as parts:
        async for (number, start, end), batches, deleted, _ in parts:
            if deleted and on_deleted is None:
                raise BrowseError(
                    f"Kafka deleted offsets {start} to {end - 1} of {topic}/{number} while they were being read: try "
                    "again"
                )
            if deleted and on_deleted is not None:
                on_deleted(PartitionSpan(number, start, end))
            records = (
                build_record(number, *record)
                for batch in batches
                if to_ms is None or not has_no_record_before(batch, to_ms, f"partition {number}")
                for record in each_record(batch)
                if start <= record.offset < end
                and (from_ms is None or record.timestamp >= from_ms)
                and (to_ms is None or record.timestamp < to_ms)
            )
            try:
                while some := list(islice(records, _RECORDS_A_STEP)):
                    yield some
                    await asyncio.sleep(0)
            except CorruptBatchError as error:
                raise BrowseError(f"partition {number} of topic {topic} can't be read: {error}") from error


def build_record(partition: int, offset: int, timestamp: int, content: memoryview) -> RawRecord:
    """A record from its key, value and headers as they stand in a batch. Raises `CorruptBatchError`."""
    try:
        headers = tuple((name.decode(errors="replace"), value) for name, value in headers_of(content))
        return RawRecord(partition, offset, None if timestamp == -1 else timestamp, *key_and_value(content), headers)
    except IndexError:
        raise CorruptBatchError(f"offset {offset}: the record ends before its headers do") from None
