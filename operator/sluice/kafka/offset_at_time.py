"""Converts a time to an offset, by reading the records around the offset that Kafka's lookup returns.

The rule is in `sluice.plan.records.offset_at_time`.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Final, Protocol

from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.records.record_times import TimeReader
from sluice.plan.records.offset_at_time import (
    DISORDER_MS,
    DeletedRecords,
    DeletionLimit,
    OlderRecords,
    RecordTimes,
    TimeBounds,
    TimeStart,
    is_dated,
    is_undated,
    limit_deletion,
)
from sluice.plan.topic_partition import TopicPartition

_SAMPLE_BYTES: Final = 64 * 1024
"""Bytes that are read at one offset. A broker returns at least one whole batch."""
ONE_BATCH: Final = 1
_SCAN_BYTES: Final = 1024 * 1024
_SCANS: Final = 128
"""Fetches of `_SCAN_BYTES` that the partitions of one group share, in search of the first record after a marker."""
_MARKERS: Final = 12
"""Fetches in search of the record after a start: each may end with its segment, and have only a marker."""
_RECORDS: Final = 4_000_000
"""Records whose timestamps are read one by one. Of further batches, only the header is read."""

PartitionOffset = tuple[TopicPartition, int]


class ReadAt(Protocol):
    """The method ``read_at`` of the admin client, of an archive, or of the connections of a worker or a search."""

    def __call__[Result](
        self, places: Sequence[PartitionOffset], read: Callable[[PartitionOffset, bytes | None], Result], size: int, /
    ) -> Awaitable[list[Result]]:
        """Results of ``read`` on ``size`` bytes, or one batch, from each offset on. It gets None for no batch."""


class TimestampReader:
    """Reads the timestamps of records at chosen offsets."""

    def __init__(self, read_at: ReadAt) -> None:
        self._read_at, self._reader = read_at, TimeReader(_RECORDS, dates_start=True)

    async def read(
        self, offsets: Mapping[TopicPartition, int], size: int = _SAMPLE_BYTES
    ) -> dict[TopicPartition, RecordTimes]:
        """The timestamps from an offset of each partition on, where there is a readable batch."""
        if not offsets:
            return {}
        found = await self._read_at(list(offsets.items()), self._decode, size)
        return {place: times for place, times in zip(offsets, found, strict=True) if times is not None}

    async def read_one(self, place: TopicPartition, offset: int, size: int = _SAMPLE_BYTES) -> RecordTimes | None:
        """The timestamps from one offset on; None if there is no readable batch."""
        return (await self.read({place: offset}, size)).get(place)

    async def bisect(
        self, place: TopicPartition, offsets: range, matches: Callable[[int], bool], *, from_end: bool
    ) -> int:
        """Search ``offsets`` for the last record whose timestamp ``matches``, and return the offset after that record.

        The search assumes that the matching records come first. It starts at one end of the range and doubles its step,
        but never steps past the middle. If matching and other records alternate, it therefore finds a change near that
        end.
        """
        low, high, step = offsets.start, offsets.stop, 1
        while low < high:
            middle = (low + high) // 2
            offset = max(middle, high - step) if from_end else min(middle, low + step)
            times = await self.read_one(place, offset)
            last_match = None if times is None else times.before(high).find_last(matches)
            low, high, step = (low, offset, 2 * step) if last_match is None else (last_match + 1, high, 2 * step)
        return low

    def _decode(self, at: PartitionOffset, data: bytes | None) -> RecordTimes | None:
        return self._reader.read_times(data, at[1], str(at[0]))


async def find_deletion_limits(
    read_at: ReadAt, ranges: Mapping[TopicPartition, range]
) -> dict[TopicPartition, DeletionLimit]:
    """The part of each range that may be deleted for its age. Its dated records are known to be old."""
    reader = TimestampReader(read_at)
    firsts = await reader.read({place: offsets.start for place, offsets in ranges.items()})
    unread = {place: ranges[place].stop - 1 for place, times in firsts.items() if times.end < ranges[place].stop}
    lasts = await reader.read(unread, ONE_BATCH)
    return {place: limit_deletion(offsets, firsts.get(place), lasts.get(place)) for place, offsets in ranges.items()}


async def find_undated_partitions(read_at: ReadAt, bounds: Mapping[TopicPartition, TimeBounds]) -> set[TopicPartition]:
    """The partitions that have records without a timestamp at their beginning, or around the start of a range."""
    reader = TimestampReader(read_at)
    firsts = await _read_first_batches(reader, bounds)
    before = await _read_previous_batches(reader, bounds)
    after = await reader.read({place: found for place, (_, found, end) in bounds.items() if found < end})
    return {place for samples in (firsts, before, after) for place, times in samples.items() if _has_undated(times)}


async def include_undated_records(
    read_at: ReadAt, bounds: Mapping[TopicPartition, TimeBounds]
) -> dict[TopicPartition, int]:
    """Move each offset that Kafka found for a time back to the start of the undated records directly before it.

    Kafka's lookup skips records without a timestamp. ``bounds`` contains each partition's first offset, the offset that
    Kafka found, and the end offset.
    """
    reader = TimestampReader(read_at)

    async def step_back(place: TopicPartition, previous: RecordTimes | None) -> int:
        first, found, _ = bounds[place]
        # Keep the offset if no record precedes it, or if the preceding record has a timestamp.
        if first == found or (previous is not None and _ends_with_date(previous, found)):
            return found
        start = await reader.bisect(place, range(first, found), is_dated, from_end=True)
        # There may be no record in between at all, only a gap that compaction has left.
        between = await reader.read_one(place, start) if start < found else None
        return start if between is None or between.before(found).offsets else found

    previous = await _read_previous_batches(reader, bounds)
    starts = await run_concurrently(*(step_back(place, previous.get(place)) for place in bounds))
    return dict(zip(bounds, starts, strict=True))


async def find_time_starts(
    read_at: ReadAt,
    since_ms: int,
    bounds: Mapping[TopicPartition, TimeBounds],
    first_dated: Mapping[TopicPartition, int | None],
) -> dict[TopicPartition, TimeStart]:
    """Find the offset in each partition at which a consumer group starts if it reads from the time ``since_ms``.

    No record before that offset has a timestamp at or after the time. ``bounds`` contains each partition's first
    offset, the offset that Kafka found for the time, and the end offset. ``first_dated`` is the first offset with a
    timestamp. Each result also reports deleted, undated and far older records, and its offset is None if the group
    starts at the end.
    """
    reader = TimestampReader(read_at)
    earliest_starts = await include_undated_records(read_at, bounds)
    first_batches = await _read_first_batches(reader, bounds)
    samples = await reader.read({place: start for place, start in earliest_starts.items() if start < bounds[place].end})
    partitions_to_scan = sum(
        times.end < bounds[place].end and _may_need_scan(times, since_ms) for place, times in samples.items()
    )
    search = _StartSearch(reader, since_ms, max(1, partitions_to_scan))

    async def find_start(place: TopicPartition) -> TimeStart:
        """Find one partition's start: from Kafka's offset, back over undated records and forward over older ones."""
        first, found, end = bounds[place]
        start = earliest_starts[place]
        older = None
        # Kafka may have deleted records of the requested period, for example if the start is its oldest record.
        is_deleted = bounds[place].is_beginning_deleted(first_dated.get(place)) or 0 < first == start
        has_undated = start < found or (place in first_batches and _has_undated(first_batches[place]))
        if place in samples:
            start, times = await search.skip_older(place, samples[place], end)
            has_undated |= times.find_first(is_undated) == start
            if start < end:
                older = await search.find_older_records(place, start, times, end)
        deleted = DeletedRecords(range(first), since_ms) if is_deleted else None
        return TimeStart(start if start < end else None, deleted, has_undated, older)

    return dict(zip(bounds, await run_concurrently(*map(find_start, bounds)), strict=True))


class _StartSearch:
    """Looks at the records from Kafka's offset on, in ``partitions`` partitions that share the bytes of `_SCANS`."""

    def __init__(self, reader: TimestampReader, since_ms: int, partitions: int) -> None:
        self._reader, self._since_ms = reader, since_ms
        self._fetches = max(1, _SCANS // partitions)
        self._fetch_bytes = min(_SCAN_BYTES, _SCANS * _SCAN_BYTES // partitions)

    async def skip_older(self, place: TopicPartition, times: RecordTimes, end: int) -> tuple[int, RecordTimes]:
        """Skip the records that are older than the requested time, starting with the sample ``times``.

        Return the first offset that isn't known to be an older record or a transaction marker, and the last sample that
        was read. The search stops at ``end``, or when this partition's share of fetches is used up.

        A marker is dated when its transaction ended, so older records may follow the one that Kafka finds. All of them
        are read, because a search by samples would miss live records among those of a backfill.
        """
        for fetches_left in reversed(range(self._fetches + 1)):
            # Of some batches only the header was read, so no record in this sample can safely be skipped.
            if not times.complete:
                return times.start, times
            if (offset := times.find_first(lambda ms: not 0 <= ms < self._since_ms)) is not None:
                return offset, times
            if times.end >= end or not fetches_left:
                break
            if (following := await self._reader.read_one(place, times.end, self._fetch_bytes)) is None:
                break
            times = following
        return times.end, times

    async def find_older_records(
        self, place: TopicPartition, start: int, times: RecordTimes, end: int
    ) -> OlderRecords | None:
        """Find the far older records that follow ``start``. They are only reported, and never move the start.

        ``times`` is a sample of the records at the start. The result is None if it shows no far older record.
        """
        # Extend the sample past transaction markers, until it contains a record after the start.
        for _ in range(_MARKERS):
            if times.end >= end or (times.offsets and times.offsets[-1] > start):
                break
            if (following := await self._reader.read_one(place, times.end)) is None:
                break
            times = times.concat(following)
        last_older = times.before(end).find_last(self._is_far_older)
        if last_older is None or last_older < start:
            return None
        # Find where the older records end: first roughly by bisection, and then by reading from there.
        until = await self._reader.bisect(place, range(last_older + 1, end), self._is_far_older, from_end=False)
        if until < end and (rest := await self._reader.read_one(place, until)) is not None:
            until = min(end, (await self.skip_older(place, rest, end))[0])
        on_time = dict(times.before(until).since(self._since_ms))
        return OlderRecords(until, on_time.get(start), len(on_time))

    def _is_far_older(self, time_ms: int) -> bool:
        return 0 <= time_ms < self._since_ms - DISORDER_MS


async def _read_first_batches(
    reader: TimestampReader, bounds: Mapping[TopicPartition, TimeBounds]
) -> dict[TopicPartition, RecordTimes]:
    """The first batch of each partition shows a producer that sets no timestamps, even if a backfill came after it."""
    return await reader.read({place: first for place, (first, found, _) in bounds.items() if first < found}, ONE_BATCH)


async def _read_previous_batches(
    reader: TimestampReader, bounds: Mapping[TopicPartition, TimeBounds]
) -> dict[TopicPartition, RecordTimes]:
    offsets = {place: found - 1 for place, (first, found, _) in bounds.items() if first < found}
    return await reader.read(offsets, ONE_BATCH)


def _may_need_scan(sample: RecordTimes, since_ms: int) -> bool:
    """Whether older records may follow the offset that Kafka has found, so that the search reads beyond this sample."""
    times = sample.times_ms
    return len(times) < 2 or times[0] < since_ms or min(times) < since_ms - DISORDER_MS


def _has_undated(times: RecordTimes) -> bool:
    return times.find_first(is_undated) is not None


def _ends_with_date(previous: RecordTimes, found: int) -> bool:
    """Whether the offset before ``found`` has a dated record or a transaction marker, which a broker always dates."""
    records = previous.before(found)
    return is_dated(records.times_ms[-1]) if records.offsets else previous.end == found
