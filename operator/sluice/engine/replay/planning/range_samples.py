"""Reads a few records of a replay's ranges and topics: their timestamps, keys and sizes."""

import asyncio
import math
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import islice
from typing import Final

from sluice.api.replay import Mode, ReplayJobSpec
from sluice.api.replay_marks import COUNT_HEADER, parse_replay_count
from sluice.api.replay_plan import PartitionRange, ReplayPlan
from sluice.api.replay_redrive import OnUnroutable
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.batch_walk import walk_ranges
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.offset_at_time import ReadAt
from sluice.kafka.records.batch import RecordBatch
from sluice.kafka.records.key_partition import hash_key
from sluice.kafka.records.records import Record, each_record, headers_of, key_and_value
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.offset_ranges import NO_OFFSETS
from sluice.plan.records.dead_letter_owners import LetterOwner, collect_listed_topics
from sluice.plan.records.offset_at_time import is_dated
from sluice.plan.records.partitioner_inference import KeySample, infer_partitioner
from sluice.plan.replay.planning.gaps import read_gaps
from sluice.plan.replay.planning.plan_input import PlanInput
from sluice.plan.replay.planning.shared_dead_letters import read_sharing_groups
from sluice.plan.times import round_to_ms_or_none
from sluice.worker.selection.dead_letter_origin import find_failure, find_failure_and_owner

_PARTITIONS: Final = 16
"""Partitions whose keys or sizes are sampled. The topics of one replay share them, but each gets at least two."""
_OFFSETS: Final = 50
"""Offsets that are sampled at each end of a partition's range."""
_BYTES: Final = 64 * 1024
_FETCHES: Final = 4
"""Fetches for one sample. Each may end with its segment, or have only a transaction marker."""
_STEPS: Final = 8
"""Windows in which the last records of a range by time are searched, since later records may follow them."""
_LONG_FETCHES: Final = 256
"""Fetches that the partitions of a long read share, though each partition gets at least two."""
_LONG_BYTES: Final = 256 * 1024
_LETTERS: Final = 10_000
"""Dead letters among which the oldest of each partition are searched."""
_MOST_WHOLE: Final = 100_000
"""Offsets up to which a range or a topic is read whole."""


class RangeSampler:
    """Samples the records of one source topic that a plan has yet to copy, which are the ``parts`` of that plan."""

    def __init__(
        self, read_at: ReadAt, spec: ReplayJobSpec, found: PlanInput, plan: ReplayPlan, parts: Sequence[PartitionRange]
    ) -> None:
        self._read_at, self._spec, self._found, self._plan = read_at, spec, found, plan
        self._gaps, self._sharing = read_gaps(plan), read_sharing_groups(plan)
        self._listed = collect_listed_topics((route.origin for route in plan.destinations or ()), self._sharing)
        self._parts = {TopicPartition(found.source.name, part.partition): part for part in parts}
        self._ranges = {place: self._find_remaining(part) for place, part in self._parts.items()}
        self._most = max(2, _PARTITIONS // len(plan.topics or [plan]))

    def _find_remaining(self, part: PartitionRange) -> range:
        observed = self._found.partitions.get(part.partition)
        start = max(part.start, observed.earliest if observed else 0)
        return range(self._gaps.get(part.partition, NO_OFFSETS).skip(start), part.end)

    def _each_copied(self, place: TopicPartition, batch: RecordBatch, offsets: range) -> Iterator[Record]:
        """The records of a batch that are at these ``offsets`` and within the range's times, and can be sent."""
        part, gaps = self._parts[place], self._gaps.get(place.partition, NO_OFFSETS)
        from_ms = round_to_ms_or_none(part.from_time or self._plan.from_time)
        to_ms = round_to_ms_or_none(part.to_time or self._plan.to_time)
        for record in each_record(batch):
            is_in_time = (from_ms is None or from_ms <= record.timestamp) and (
                to_ms is None or record.timestamp < to_ms
            )
            if is_in_time and record.offset in offsets and record.offset not in gaps and self._can_send(record):
                yield record

    def _can_send(self, record: Record) -> bool:
        """False for a dead letter that remains waiting. It may be weeks old, and mustn't refuse each later Redrive."""
        if self._spec.mode is not Mode.REDRIVE:
            return True
        redrive, headers = self._spec.redrive, _list_headers(record)
        counts = (parse_replay_count(value or b"") for name, value in headers if name == COUNT_HEADER.encode())
        if self._sharing is None:
            origin = find_failure(redrive.format, headers, self._listed).origin
        else:
            (origin, _, _), owner = find_failure_and_owner(redrive.format, headers, self._sharing, self._listed)
            if owner is LetterOwner.OTHER:
                return False
        has_route = origin is not None and any(route.origin == origin.topic for route in redrive.topics)
        is_skipped = not has_route and redrive.on_unroutable is OnUnroutable.SKIP
        return not is_skipped and max(counts, default=0) < redrive.max_replays

    async def read_oldest(self) -> dict[int, int]:
        """The timestamp that the first dated copy from each partition gets, or -1 if only undated ones were found.

        Dead letters are in the order of their failures, so for a Redrive it is the oldest of many.
        Where the first records can't be read or aren't in the range, the time that planning has looked up stands in.
        """
        times: defaultdict[TopicPartition, list[int]] = defaultdict(list)
        oldest: dict[int, int] = {}
        wanted = max(_OFFSETS, _LETTERS // max(1, len(self._ranges))) if self._spec.mode is Mode.REDRIVE else 1

        def note_first(place: TopicPartition, batch: RecordBatch) -> bool:
            for record in self._each_copied(place, batch, self._ranges[place]):
                oldest[place.partition] = self._read_time(record)
                if is_dated(oldest[place.partition]):
                    times[place].append(oldest[place.partition])
                    if len(times[place]) >= wanted:
                        return True
            return False

        unread = set(self._ranges)
        fetches, size = (_FETCHES * _STEPS, _BYTES) if self._spec.mode is Mode.REDRIVE else (_FETCHES, 1)
        with suppress(KafkaRefusedError):  # the workers may be allowed to read what Sluice's own user may not
            unread = await walk_ranges(
                self._read_at, self._ranges, note_first, fetches=fetches, size=size, gaps=self._gaps
            )
        for place in unread:
            observed = self._found.partitions.get(place.partition)
            if self._ranges[place]:
                oldest[place.partition] = -1 if observed is None or observed.oldest_ms is None else observed.oldest_ms
        return oldest | {place.partition: min(dated) for place, dated in times.items()}

    def _read_time(self, record: Record) -> int:
        if self._spec.mode is not Mode.REDRIVE:
            return record.timestamp
        original_ms = find_failure(self._spec.redrive.format, _list_headers(record), self._listed).time_ms
        return record.timestamp if original_ms is None else original_ms

    async def read_whole(self) -> dict[int, int] | None:
        """The result of `read_key_times` for the whole range, with the timestamps that the copies get."""

        def each_dated(place: TopicPartition, batch: RecordBatch) -> Iterator[Record]:
            for record in self._each_copied(place, batch, self._ranges[place]):
                yield record._replace(timestamp=self._read_time(record))

        return await read_key_times(self._read_at, self._ranges, each_dated)

    async def may_follow_newer(self, read_at: ReadAt, logs: Mapping[TopicPartition, range]) -> bool:
        """Whether a Redrive's target may have a newer record with the key of a dead letter, besides its original."""
        if (oldest := await self.read_whole()) is None:
            return True

        def each_newer(_: TopicPartition, batch: RecordBatch) -> Iterator[Record]:
            return (one for one in each_record(batch) if one.timestamp > oldest.get(hash(_read_key(one)), math.inf))

        return await read_key_times(read_at, logs, each_newer) != {}

    async def read_keys(self) -> KeySample | None:
        """Keys from both ends of the range, because recent records hide added partitions. None if access is denied."""
        ranges = _spread(self._ranges, self._most)
        places: list[tuple[bytes | None, int]] = []
        try:
            # Compaction may have left no record at the first offsets, so this window is the whole range.
            await self._collect_keys(ranges, places)
            await self._collect_last_keys({place: offsets[_OFFSETS:] for place, offsets in ranges.items()}, places)
        except KafkaRefusedError:
            return None
        return await asyncio.to_thread(infer_partitioner, places, len(self._found.source.partitions), hash_key)

    async def _collect_last_keys(
        self, ranges: Mapping[TopicPartition, range], places: list[tuple[bytes | None, int]]
    ) -> None:
        """Sample the end of each range. If only later records are there, bisect towards the last one in the range."""
        windows = {place: offsets[-_OFFSETS:] for place, offsets in ranges.items()}
        found = await self._collect_keys(windows, places)
        rest = {place: offsets[:-_OFFSETS] for place, offsets in ranges.items() if place not in found}
        for _ in range(_STEPS):
            halves = {place: offsets[len(offsets) // 2 :] for place, offsets in rest.items()}
            windows = {place: half[:_OFFSETS] for place, half in halves.items()}
            found = await self._collect_keys(windows, places, fetches=1)  # in an archive, each fetch is a download
            rest = {
                place: halves[place][_OFFSETS:] if place in found else offsets[: len(offsets) // 2]
                for place, offsets in rest.items()
            }

    async def _collect_keys(
        self, windows: Mapping[TopicPartition, range], places: list[tuple[bytes | None, int]], fetches: int = _FETCHES
    ) -> set[TopicPartition]:
        """Add the keys of the first copies in the ``windows`` to ``places``. Return the partitions that have some."""
        found = set()
        seen: Counter[TopicPartition] = Counter()

        def note_keys(place: TopicPartition, batch: RecordBatch) -> bool:
            for record in islice(self._each_copied(place, batch, windows[place]), _OFFSETS - seen[place]):
                places.append((_read_key(record), place.partition))
                found.add(place)
            seen[place] += min(batch.records, max(0, batch.next_offset - windows[place].start))
            return seen[place] >= _OFFSETS

        await walk_ranges(self._read_at, windows, note_keys, fetches=fetches, size=_BYTES)
        return found

    async def estimate_sizes(self) -> dict[int, int]:
        """The bytes in the largest ranges, by the end at which fewer are copied. Empty if access is denied."""
        largest = sorted(self._ranges, key=lambda place: len(self._ranges[place]))[-self._most :]
        try:
            first = await self._measure({place: self._ranges[place][:_OFFSETS] for place in largest})
            last = await self._measure({place: self._ranges[place][-_OFFSETS:] for place in largest})
        except KafkaRefusedError:
            return {}
        return {at.partition: len(self._ranges[at]) * min(first[at], last[at]) // _OFFSETS for at in largest}

    async def _measure(self, windows: Mapping[TopicPartition, range]) -> Counter[TopicPartition]:
        sizes: Counter[TopicPartition] = Counter()

        def add_size(place: TopicPartition, batch: RecordBatch) -> bool:
            copied = sum(1 for _ in self._each_copied(place, batch, windows[place]))
            sizes[place] += len(batch.view) * copied // max(1, batch.records)
            return False

        await walk_ranges(self._read_at, windows, add_size, fetches=_FETCHES, size=16 * _BYTES)
        return sizes


async def sample_latest_keys(admin: KafkaAdmin, topic: TopicDescription, beside: int) -> KeySample | None:
    """The last keys in some partitions of a topic, which is one of ``beside`` topics. None if access is denied."""
    places: list[tuple[bytes | None, int]] = []
    try:
        filled = _spread(await read_logs(admin, topic), max(2, _PARTITIONS // beside))
        windows = {place: offsets[-_OFFSETS:] for place, offsets in filled.items()}

        def note_keys(place: TopicPartition, batch: RecordBatch) -> bool:
            records = (record for record in each_record(batch) if record.offset in windows[place])
            places.extend((_read_key(record), place.partition) for record in records)
            return False

        await walk_ranges(admin.read_at, windows, note_keys, fetches=_FETCHES, size=_BYTES)
    except KafkaRefusedError:
        return None
    return await asyncio.to_thread(infer_partitioner, places, len(topic.partitions), hash_key)


async def walk_logs(
    read_at: ReadAt, ranges: Mapping[TopicPartition, range], is_enough: Callable[[TopicPartition, RecordBatch], bool]
) -> set[TopicPartition]:
    """As `walk_ranges`, for up to 64 MiB of all partitions together."""
    count = max(1, len(ranges))
    size = min(_LONG_BYTES, _LONG_FETCHES * _LONG_BYTES // (2 * count))
    return await walk_ranges(read_at, ranges, is_enough, fetches=max(2, _LONG_FETCHES // count), size=size)


async def read_key_times(
    read_at: ReadAt,
    ranges: Mapping[TopicPartition, range],
    each: Callable[[TopicPartition, RecordBatch], Iterator[Record]] = lambda _, batch: each_record(batch),
) -> dict[int, int] | None:
    """The oldest timestamp by the hash of each key, or of None. The result is None unless all records were read."""
    times: dict[int, int] = {}

    def note_keys(place: TopicPartition, batch: RecordBatch) -> bool:
        for record in each(place, batch):
            key = hash(_read_key(record))
            times[key] = min(record.timestamp, times.get(key, record.timestamp))
        return False

    with suppress(KafkaRefusedError):
        if sum(map(len, ranges.values())) <= _MOST_WHOLE and not await walk_logs(read_at, ranges, note_keys):
            return times
    return None


async def read_logs(
    admin: KafkaAdmin, topic: TopicDescription, *, with_emptied: bool = False
) -> dict[TopicPartition, range]:
    """The offsets of those partitions of a topic that have records, or ``with_emptied`` have ever had some."""
    places = [TopicPartition(topic.name, partition.id) for partition in topic.partitions]
    ends = {place: end for place, end in (await admin.latest_offsets(places)).items() if end}
    starts = await admin.earliest_offsets(list(ends))
    return {at: range(starts[at], ends[at]) for at in sorted(ends) if with_emptied or starts[at] < ends[at]}


def _spread(ranges: Mapping[TopicPartition, range], most: int) -> dict[TopicPartition, range]:
    """At most so many of the ranges that aren't empty, from low and high partitions alike."""
    filled = [(place, offsets) for place, offsets in ranges.items() if offsets]
    return dict(filled[:: max(1, math.ceil(len(filled) / most))])


def _read_key(record: Record) -> bytes | None:
    with suppress(IndexError):  # the workers report a damaged record
        return key_and_value(record.content)[0]
    return None


def _list_headers(record: Record) -> list[tuple[bytes, bytes | None]]:
    with suppress(IndexError):  # the workers report a damaged record
        return headers_of(record.content)
    return []
