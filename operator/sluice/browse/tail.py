"""The first or last records of a range, and those that follow it."""

import asyncio
import heapq
import time
from collections import defaultdict, deque
from collections.abc import AsyncGenerator, Callable, Collection, Iterable, Mapping, Sequence
from contextlib import aclosing, suppress
from functools import partial
from itertools import batched, islice
from typing import Final

from sluice.browse.reading import PartitionSpan, ResolvedRange, read_records, resolve_range
from sluice.browse.session import BrowseError, KafkaSession
from sluice.kafka.errors import KafkaError, KafkaUnreachableError
from sluice.kafka.record_errors import DoubtError, ReplayError
from sluice.kafka.wire.fetch_loop import LATEST, list_offsets
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.kafka_types import TopicPartition

Warn = Callable[[str], None]
"""Takes a sentence about records that are missing."""
QUIET_SECONDS: Final = 10.0
"""An open transaction is reported when its partition has had no record for this long."""
_POLL_SECONDS: Final = 0.25
_RECORDS_AT_ONCE: Final = 20_000
_AWAY: Final = "Kafka isn't responding. Reading will continue at the same offsets when it is available again"


async def last_records(
    session: KafkaSession, topic: str, count: int, within: ResolvedRange, warn: Warn
) -> list[RawRecord]:
    """Of the last ``count`` records of each partition, the ``count`` latest. Each partition's keep their order."""
    if not count:
        return []
    reader = _LastRecordsReader(session, topic, count, within, warn)
    together = max(1, _RECORDS_AT_ONCE // max(1, count))
    for spans in batched(within.spans, together, strict=False):
        await reader.read_backwards(spans)
    by_partition = defaultdict(list)
    for record in sorted(reader.list_latest(), key=lambda record: record.offset):
        by_partition[record.partition].append(record)
    return list(heapq.merge(*by_partition.values(), key=_order_by_time))


class _LastRecordsReader:
    """Reads the last ``count`` records of partitions, and keeps only about the ``count`` latest of them in memory."""

    def __init__(self, session: KafkaSession, topic: str, count: int, within: ResolvedRange, warn: Warn) -> None:
        self._read_spans = partial(read_spans, session, topic, within)
        self._warn = warn
        self._count = count
        self._missing = {span.partition: count for span in within.spans}
        self._kept: list[RawRecord] = []

    def list_latest(self) -> list[RawRecord]:
        """The ``count`` latest of the records that have been read."""
        return heapq.nlargest(self._count, self._kept, key=_order_by_time)

    async def read_backwards(self, spans: Sequence[PartitionSpan]) -> None:
        """Read windows from the end of each span towards its start, until each partition has enough records."""
        unread = self._list_unfinished(spans)
        width = self._count
        # Markers, aborted and compacted records have offsets too, so the window grows until it has enough.
        while unread:
            windows = [span._replace(start=max(span.start, span.end - width)) for span in unread]
            await self._read_windows(windows, is_first=width == self._count)
            unread = self._list_unfinished([span._replace(end=span.end - width) for span in unread])
            width *= 4

    def _list_unfinished(self, spans: Sequence[PartitionSpan]) -> list[PartitionSpan]:
        return [span for span in spans if self._missing[span.partition] and span.start < span.end]

    async def _read_windows(self, windows: Sequence[PartitionSpan], *, is_first: bool) -> None:
        """Read one range of offsets in each partition, and keep as many of its last records as are still missing.

        ``is_first`` means that the ranges are only ``count`` offsets wide, so that all their records are needed.
        """
        last = {window.partition: deque[RawRecord](maxlen=self._missing[window.partition]) for window in windows}
        async with aclosing(self._read_spans(windows, self._warn)) as parts:
            async for records in parts:
                partition = records[0].partition
                if is_first:  # all are among their partition's last, so no partition has to keep its own
                    self._keep(partition, records)
                else:
                    last[partition].extend(records)
        for window in windows:
            self._keep(window.partition, last.pop(window.partition))

    def _keep(self, partition: int, records: Collection[RawRecord]) -> None:
        self._missing[partition] -= len(records)
        self._kept.extend(records)
        if len(self._kept) > self._count * 1.25:
            self._kept = self.list_latest()


async def first_records(
    session: KafkaSession, topic: str, count: int, within: ResolvedRange, warn: Warn
) -> list[RawRecord]:
    """The first ``count`` records when the partitions are merged by time. No partition's records have a gap.

    To limit memory, only some partitions are read together, and each such group is merged into the result.
    """
    kept: list[RawRecord] = []
    together = max(1, _RECORDS_AT_ONCE // count)
    for spans in batched(within.spans, together, strict=False):
        unread = list(spans)
        found: dict[int, list[RawRecord]] = {span.partition: [] for span in unread}
        width = count
        # Markers, aborted and compacted records have offsets too, so the window grows until it has enough.
        while unread:
            windows = [span._replace(end=min(span.end, span.start + width)) for span in unread]
            async with aclosing(read_spans(session, topic, within, windows, warn)) as parts:
                async for records in parts:
                    own = found[records[0].partition]
                    own += records[: count - len(own)]
            rests = [span._replace(start=span.start + width) for span in unread]
            unread = [span for span in rests if span.start < span.end and len(found[span.partition]) < count]
            width *= 4
        kept = list(islice(heapq.merge(kept, *found.values(), key=_order_by_time), count))
    return kept


def _order_by_time(record: RawRecord) -> tuple[int, int, int]:
    return -1 if record.timestamp is None else record.timestamp, record.offset, record.partition


def read_spans(
    session: KafkaSession, topic: str, within: ResolvedRange, spans: Iterable[PartitionSpan], warn: Warn
) -> AsyncGenerator[list[RawRecord]]:
    """The records of ``spans`` that belong to the range, with a warning of those that Kafka deletes meanwhile."""

    def report(gone: PartitionSpan) -> None:
        warn(
            f"Kafka deleted offsets {gone.start} to {gone.end - 1} of partition {gone.partition} before they were read"
        )

    return read_records(
        session, topic, spans, topic_id=within.topic_id, from_ms=within.from_ms, to_ms=within.to_ms, on_deleted=report
    )


async def follow_records(
    session: KafkaSession,
    topic: str,
    after: ResolvedRange,
    partitions: Collection[int] | None,
    warn: Warn,
) -> AsyncGenerator[list[RawRecord]]:
    """The records that are committed after a range, also in new partitions. It waits for brokers that are away.

    Raises:
        BrowseError: the topic is deleted, or may no longer be read.
    """
    follower = _TopicFollower(session, topic, after, partitions, warn)
    reported = set(after.notes)
    while True:
        await _wait_for_change(session, topic, follower.positions, partitions)
        try:
            async with aclosing(follower.read_new_records()) as parts:
                async for records in parts:
                    yield records
            problems = reported - {_AWAY}
            if follower.is_quiet_check_due():
                problems = await follower.check_quiet_partitions()
        except BrowseError as error:
            if not isinstance(error.__cause__, DoubtError | KafkaUnreachableError):
                raise
            problems = {_AWAY}
        for problem in problems - reported:
            warn(problem)
        reported = problems


class _TopicFollower:
    """Reads what has been added to a topic. ``positions`` contains each partition's next offset."""

    def __init__(
        self, session: KafkaSession, topic: str, after: ResolvedRange, partitions: Collection[int] | None, warn: Warn
    ) -> None:
        self._session = session
        self._topic = topic
        self._after = after
        self._partitions = partitions
        self._warn = warn
        self.positions = {span.partition: span.end for span in after.spans}
        self._start_quiet_period()

    async def read_new_records(self) -> AsyncGenerator[list[RawRecord]]:
        """The records between the positions and the current ends. The positions advance as records are read."""
        spans = await self._find_new_spans()
        async with aclosing(read_spans(self._session, self._topic, self._after, spans, self._warn)) as parts:
            async for records in parts:
                self.positions[records[-1].partition] = records[-1].offset + 1
                wanted = [record for record in records if record.offset >= self._after.from_offset]
                if wanted:
                    yield wanted
        self.positions |= {span.partition: span.end for span in spans}

    async def _find_new_spans(self) -> list[PartitionSpan]:
        now = await resolve_range(self._session, self._topic, None, None, self._partitions)
        if now.topic_id != self._after.topic_id:
            raise BrowseError(f"topic {self._topic} was deleted and created again: run the command again")
        spans = []
        for number, _, end in now.spans:
            position = self.positions.setdefault(number, 0)
            if end < position:
                self._warn(f"partition {number} was truncated at offset {end}, so reading continues from that offset")
                self.positions[number] = end
            elif end > position:
                spans.append(PartitionSpan(number, position, end))
        return spans

    def is_quiet_check_due(self) -> bool:
        """Whether `QUIET_SECONDS` have passed since the last check."""
        return time.monotonic() >= self._check_at

    async def check_quiet_partitions(self) -> set[str]:
        """Notes on open transactions in the partitions that haven't advanced since the last check."""
        quiet = [number for number, offset in self.positions.items() if offset == self._checked_positions.get(number)]
        notes: set[str] = set()
        if quiet:
            now = await resolve_range(self._session, self._topic, None, None, quiet)
            notes.update(now.notes)
        self._start_quiet_period()
        return notes

    def _start_quiet_period(self) -> None:
        self._checked_positions = dict(self.positions)
        self._check_at = time.monotonic() + QUIET_SECONDS


async def _wait_for_change(
    session: KafkaSession, topic: str, positions: Mapping[int, int], partitions: Collection[int] | None
) -> None:
    """Return when the ends differ from ``positions``, after `QUIET_SECONDS`, or at an error, which reading explains."""
    deadline = time.monotonic() + QUIET_SECONDS
    await asyncio.sleep(_POLL_SECONDS)
    with suppress(KafkaError, DoubtError, ReplayError):
        async with session.open_brokers() as brokers:
            await brokers.load([(topic, "")])
            places = [TopicPartition(topic, number) for number in partitions or range(brokers.sizes[topic])]
            while time.monotonic() < deadline:
                ends = await list_offsets(brokers, places, LATEST)
                if {place.partition: end.offset for place, end in ends.items()} != positions:
                    return
                await asyncio.sleep(_POLL_SECONDS)
