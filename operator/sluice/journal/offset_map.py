"""Reads a standby's offset map to translate the primary's offsets. `plan.standby.offset_map` describes its format."""

import asyncio
from bisect import bisect_right, insort
from collections import defaultdict
from collections.abc import AsyncGenerator, Callable, Collection, Iterable, Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass
from operator import attrgetter
from typing import Final

from sluice.concurrent_tasks import iterate_cooperatively
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.offsets import Topics
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import AbortedTransaction, split_batches
from sluice.kafka.records.committed import walk_batches
from sluice.kafka.records.records import each_record, key_and_value
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.standby.offset_map import MappedPartition as MappedPartition
from sluice.plan.standby.offset_map import MappedRange, OffsetMapPage, OffsetMapRecord, parse_map_record

_PROBE_BYTES: Final = 16 * 1024
_PAGE_BYTES: Final = 256 * 1024
_CACHED_RUNS: Final = 200_000
"""The size of each half of the cache, which is about 5 MB. One call may exceed it by a range for each offset."""
_RANGE_RUNS: Final = 8
"""An empty range takes as much memory as so many runs."""
_RUNS_AHEAD: Final = 64
"""So many runs after an offset are cached, because a group that is behind needs them next."""
_FIRST: Final = attrgetter("first")

_SourceOffset = tuple[MappedPartition, int]


class OffsetMap:
    """Translates offsets for one standby. Methods raise `KafkaError` if the map can't be read now.

    The translation of a copied offset never changes, so an offset that stands still is only looked up once.
    """

    def __init__(self) -> None:
        self._recent: dict[MappedPartition, list[MappedRange]] = {}
        self._older: dict[MappedPartition, list[MappedRange]] = {}
        """The previous ``_recent``. Ranges that aren't used again before that is full are forgotten."""
        self._recent_runs = 0

    async def translate(
        self,
        admin: KafkaAdmin,
        wanted: Mapping[MappedPartition, Collection[int]],
        positions: Mapping[MappedPartition, CommittedPosition],
    ) -> dict[MappedPartition, dict[int, int]]:
        """For each source offset, find a standby offset whose next record is the first copied one at or after it.

        An offset at or beyond its partition's position becomes the end of what was copied. An offset is left out if its
        partition has no position, or if its part of the map was lost or trimmed.

        Raises:
            KafkaUnreachableError: the transaction that committed a position isn't visible in the map yet.
        """
        # The cache has two halves. When the recent half is full, it replaces the older half.
        if self._recent_runs > _CACHED_RUNS:
            self._older = self._recent
            self._recent = {}
            self._recent_runs = 0

        found: dict[MappedPartition, dict[int, int]] = {partition: {} for partition in wanted}
        uncached_by_shard: dict[int, list[_SourceOffset]] = defaultdict(list)
        async for partition, offsets in iterate_cooperatively(wanted.items()):
            position = positions.get(partition)
            if position is None:
                continue
            for offset in sorted(offsets):
                target = self._translate_from_memory(partition, offset, position)
                if target is None:
                    uncached_by_shard[partition.shard].append((partition, offset))
                else:
                    found[partition][offset] = target

        # Cache fewer runs after each offset if there are many offsets, so that they all fit into the cache.
        offset_count = sum(len(offsets) for offsets in wanted.values())
        runs_ahead = min(_RUNS_AHEAD, 1 + _CACHED_RUNS // (1 + offset_count))
        for log in await _open_logs(admin, uncached_by_shard):
            await self._translate_from_log(log, uncached_by_shard[log.place.partition], found, runs_ahead)
        return found

    def _translate_from_memory(
        self, partition: MappedPartition, offset: int, position: CommittedPosition
    ) -> int | None:
        if not position.bookmarks:
            return 0
        if offset >= position.offset:
            return position.bookmarks[-1]
        return self._recall(partition, offset)

    async def _translate_from_log(
        self,
        log: _MapLog,
        offsets: Sequence[_SourceOffset],
        found: Mapping[MappedPartition, dict[int, int]],
        runs_ahead: int,
    ) -> None:
        """Add the translations to ``found``, and cache some of the runs that follow each of the offsets."""
        async with aclosing(log.look_up(offsets)) as answers:
            async for (partition, offset), target, within in answers:
                found[partition][offset] = target
                if self._recall(partition, offset) is None:
                    self._remember(partition, within.cut(offset, runs_ahead))

    async def trim(
        self,
        admin: KafkaAdmin,
        starts: Mapping[MappedPartition, int],
        positions: Mapping[MappedPartition, CommittedPosition],
    ) -> None:
        """Delete the pages before the first one that a source offset from ``starts`` on needs.

        A partition that only has a position keeps all its pages, and one that is in neither argument keeps none.
        """
        needed: dict[int, list[_SourceOffset]] = defaultdict(list)
        for partition in (*starts, *positions):
            needed[partition.shard].append((partition, starts.get(partition, 0)))
        for log in await _open_logs(admin, needed):
            async with aclosing(log.find_pages(needed[log.place.partition])) as pages:
                first, _, _ = await anext(pages)
            if first is not None and first > log.start and (errors := await admin.trim({log.place: first}, log.topics)):
                raise errors[log.place]

    def _recall(self, partition: MappedPartition, offset: int) -> int | None:
        for cache in (self._recent, self._older):
            ranges = cache.get(partition, [])
            at = bisect_right(ranges, offset, key=_FIRST)
            if at and (target := ranges[at - 1].translate(offset)) is not None:
                if cache is self._older:
                    self._remember(partition, ranges[at - 1].cut(offset, _RUNS_AHEAD))
                return target
        return None

    def _remember(self, partition: MappedPartition, known: MappedRange) -> None:
        insort(self._recent.setdefault(partition, []), known, key=_FIRST)
        self._recent_runs += _RANGE_RUNS + len(known.runs) // 3


async def find_needing_older_half(
    admin: KafkaAdmin, shard: int, starts: Mapping[MappedPartition, int]
) -> list[MappedPartition]:
    """The partitions whose ``starts`` prevent trimming the map's partition ``shard`` up to its middle."""
    (log,) = await _open_logs(admin, [shard])
    head = await log.read_middle_head()
    return [partition for partition, start in starts.items() if head and head.starts_after(partition, start)]


@dataclass
class _PageSearch:
    """A binary search for the page of some source offsets.

    The offsets belong to the page from ``first`` to ``end``, unless they belong to one that starts at or after ``low``
    and before ``high``.
    """

    offsets: Sequence[_SourceOffset]
    first: int | None
    end: int
    low: int
    high: int

    def choose_offset(self, *, tries_last: bool) -> int:
        """The offset of the map's log to read next."""
        if tries_last:
            return max(self.low, self.high - 2)  # the last offset is a marker
        return (self.low + self.high) // 2

    def narrow(self, head: OffsetMapRecord, after: int) -> _PageSearch | None:
        """Narrow the search by a page that starts with ``head``, and extends at least to just before ``after``.

        If the offsets are on both sides of the page's start, this search keeps the earlier ones, and a new search for
        the later ones is returned.
        """
        earlier = [each for each in self.offsets if head.starts_after(*each)]
        if not earlier:
            self.first = head.offset
            self.low = after
            return None
        later = [each for each in self.offsets if not head.starts_after(*each)]
        later_search = _PageSearch(later, first=head.offset, end=self.end, low=after, high=self.end)
        self.offsets = earlier
        self.high = head.offset
        self.end = head.offset
        return later_search if later else None


@dataclass(frozen=True, kw_only=True)
class _MapLog:
    """The offsets ``[start, end)`` of one partition of the map. An open transaction may follow them."""

    admin: KafkaAdmin
    topics: Topics
    place: TopicPartition
    start: int
    end: int
    has_open_transaction: bool

    async def look_up(self, wanted: Sequence[_SourceOffset]) -> AsyncGenerator[tuple[_SourceOffset, int, MappedRange]]:
        """Yield each copied offset that the map contains, with its translation and the range around it."""
        async with aclosing(self.find_pages(wanted)) as pages:
            async for first, end, offsets in pages:
                page = OffsetMapPage({partition for partition, _ in offsets})
                if first is not None:
                    await self._read_while(page.add, first, end, _PAGE_BYTES)
                async for partition, offset in iterate_cooperatively(offsets):
                    within = page.ranges.get(partition)
                    if within is not None and (target := within.translate(offset)) is not None:
                        yield (partition, offset), target, within
                    elif end == self.end and self.has_open_transaction:
                        raise KafkaUnreachableError(f"the workers' last transaction isn't visible in {self.place} yet")

    async def find_pages(
        self, wanted: Sequence[_SourceOffset]
    ) -> AsyncGenerator[tuple[int | None, int, Sequence[_SourceOffset]]]:
        """Yield the bounds of each page that is needed, in ascending order, with the offsets that belong to it.

        Offsets from before the first page have None as the start. All offsets share one binary search, which divides
        where they are on different sides of a page.

        A page is a sequence of records in the map's log. Its first record, the head, specifies the source
        offsets at which the page starts, and each record refers to its head by offset (``record.page``).
        """
        searches = [_PageSearch(wanted, first=None, end=self.end, low=self.start, high=self.end)]
        tries_last = True  # most groups are in the newest page
        while searches:
            search = searches.pop()
            while search.low < search.high:
                middle = search.choose_offset(tries_last=tries_last)
                tries_last = False
                record = await self._read_first(middle, search.high)
                if record is None:
                    search.high = middle
                    continue
                # A page that starts before `low` can't narrow the search, so its head isn't read.
                head = None if record.page < search.low else await self._read_head(record)
                if head is None:
                    search.low = record.offset + 1
                    tries_last = True  # the same page probably fills the rest too
                elif later := search.narrow(head, record.offset + 1):
                    searches.append(later)
            yield search.first, search.end, search.offsets

    async def read_middle_head(self) -> OffsetMapRecord | None:
        """The first record of the page in the middle of the log."""
        record = await self._read_first((self.start + self.end) // 2, self.end)
        return None if record is None else await self._read_head(record)

    async def _read_head(self, record: OffsetMapRecord) -> OffsetMapRecord | None:
        head = record if record.starts else await self._read_first(record.page, record.page + 1)
        return head if head is not None and head.starts else None

    async def _read_first(self, offset: int, end: int) -> OffsetMapRecord | None:
        return await self._read_while(lambda _: False, offset, end, _PROBE_BYTES)

    async def _read_while(
        self, accept: Callable[[OffsetMapRecord], bool], offset: int, end: int, size: int
    ) -> OffsetMapRecord | None:
        """Pass the committed records of ``[offset, end)`` to ``accept``, and return the first one that it rejects."""
        while offset < end:
            sample = (await self.admin.each_sample({self.place: (offset, size)}, self.topics)).all()[self.place]
            batches = split_batches(memoryview(sample.batches), str(self.place))
            before = offset
            aborted = [AbortedTransaction(*each) for each in sample.aborted]
            try:
                for batch, following, has_data in walk_batches(batches, before, end, aborted):
                    offset = following
                    if has_data and batch.transactional and batch.records == 1:  # as workers write them
                        value = key_and_value(next(each_record(batch)).content)[1] or b""
                        record = parse_map_record(value, self.place.partition, following - 1)
                        if record is not None and not accept(record):
                            return record
                        await asyncio.sleep(0)
            except CorruptBatchError as error:
                raise KafkaUnreachableError(f"reading {OFFSET_MAP_TOPIC}: {error}") from error
            if offset == before:
                raise KafkaUnreachableError(f"reading {self.place}: the broker returned no records at offset {offset}")
        return None


async def _open_logs(admin: KafkaAdmin, shards: Iterable[int]) -> list[_MapLog]:
    places = [TopicPartition(OFFSET_MAP_TOPIC, shard) for shard in sorted(shards)]
    if not places:
        return []
    # A broker that has just started may not know the topic yet, so a missing topic is an error and not an empty map.
    topics = await admin.describe_topics([OFFSET_MAP_TOPIC])
    starts = await admin.earliest_offsets(places, topics)
    # In this order, a transaction that ends between the two requests still counts as open.
    stable = await admin.stable_offsets(places, topics)
    ends = await admin.latest_offsets(places, topics)
    return [
        _MapLog(
            admin=admin,
            topics=topics,
            place=at,
            start=starts[at],
            end=stable[at],
            has_open_transaction=stable[at] < ends[at],
        )
        for at in places
    ]
