"""Measures the lag of a cluster's groups, with one Fetch request for each broker.

Further requests are sent only for offsets whose age is unknown.
"""

import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Final, NamedTuple

from sluice.api.objects import Key
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.engine.group.scan_cache import ScanCache
from sluice.engine.runtime.bulk import call_each
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.samples import ANSWER_BYTES, PartitionSample
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import RecordBatch, split_batches
from sluice.kafka.records.record_times import TimeReader
from sluice.plan.group.lag import UNKNOWN, Lag, PartitionEnds
from sluice.plan.group.offset_times import OffsetRun, Timeline
from sluice.plan.group.start_positions import partitions_of
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.times import truncate_to_ms

RUN_MS: Final = 1_000
"""Records whose times lie within this are one run."""
OPENED_RECORDS: Final = 20_000
"""Records of a partition whose times are read one by one in one go."""
MORE_ROUNDS: Final = 32
MORE_SECONDS: Final = 5.0
"""Limits of further requests in one scan; the next scan continues."""
BATCHES_READ: Final = 4
BATCHES_READ_AGAIN: Final = 256
"""Batches that are read after the wanted one: in a scan's first request, and in further ones."""
SMALLEST_BYTES: Final = 8 * 1024
GROWTH: Final = 8
BLIND_MS: Final = 60_000
"""Time for which a partition's records aren't requested after Kafka refused them, or returned none that can be read."""
_ALONE_AT_ONCE: Final = 4
REMOTE_WAIT_MS: Final = 2_000
"""Time that a broker with tiered storage gets to fetch a batch."""

Lags = dict[TopicPartition, Lag]


class FetchedRuns(NamedTuple):
    """Consecutive offset ranges with their records' times, and the size of the largest fetched batch in bytes."""

    runs: list[OffsetRun]
    largest: int


def read_runs(sample: PartitionSample, position: int, most: int) -> FetchedRuns:
    """Split a fetched sample into runs, which are offset ranges whose records have similar times.

    The runs start at ``position``, and cover at most ``most`` batches after the first readable record. Batch headers
    usually suffice. The records themselves are read if compaction has thinned a batch, or if its times lie far apart.
    That is expensive, so the runs stop before any later batch that needs it.
    """
    runs: list[OffsetRun] = []
    end = position
    largest = 0
    batches_left = most
    reader = TimeReader(OPENED_RECORDS)
    for batch, visible in split_sample(sample):
        if runs:
            if batches_left <= 0 or (visible and _needs_opening(batch)):
                break
            batches_left -= 1
        largest = max(largest, len(batch.view))
        end = batch.next_offset
        if visible:
            _add_runs(runs, _record_times(batch, position, reader), position)
    # Trailing offsets without a readable record, such as transaction markers, become a run of their own.
    covered = runs[-1].end if runs else position
    if covered < end:
        runs.append(OffsetRun(covered, end, end))
    return FetchedRuns(runs, largest)


def _add_runs(runs: list[OffsetRun], times: Sequence[tuple[int, int, int, int]], position: int) -> None:
    """Append offset ranges to ``runs`` in place. A range extends the last run if their times are within `RUN_MS`.

    Each entry of ``times`` has a first offset, the offset after the last record, and the earliest and latest time. A
    new run also covers the unreadable offsets before it, back to the last run or to ``position``.
    """
    for first, after, earliest, latest in times:
        if not runs:
            runs.append(OffsetRun(min(position, first), first, after, earliest, latest))
            continue
        last = runs[-1]
        joint_earliest = min(earliest, last.earliest_ms)
        joint_latest = max(latest, last.latest_ms)
        if joint_latest - joint_earliest <= RUN_MS:
            runs[-1] = OffsetRun(last.start, last.first, after, joint_earliest, joint_latest)
        else:
            runs.append(OffsetRun(min(last.end, first), first, after, earliest, latest))


def split_sample(sample: PartitionSample) -> Iterator[tuple[RecordBatch, bool]]:
    """Yield each batch of a sample, and whether consumers receive its records.

    Consumers don't receive transaction markers or aborted records. The iteration stops at a batch that is damaged, or
    older than format v2.
    """
    # Each aborted transaction is a producer id and a first offset. The earliest one is last, so that it is popped
    # first.
    coming = sorted(sample.aborted, key=lambda transaction: -transaction[1])
    # The producers that are in an aborted transaction at the present batch.
    aborting: set[int] = set()
    try:
        for batch in split_batches(memoryview(sample.batches), "lag"):
            while coming and coming[-1][1] < batch.next_offset:
                aborting.add(coming.pop()[0])
            if batch.control:
                aborting.discard(batch.producer_id)
            aborted = batch.producer_id in aborting and batch.transactional
            yield batch, batch.records > 0 and not batch.control and not aborted
    except CorruptBatchError:
        return


def _needs_opening(batch: RecordBatch) -> bool:
    return not batch.dense or batch.span_ms > RUN_MS


def _record_times(batch: RecordBatch, position: int, reader: TimeReader) -> list[tuple[int, int, int, int]]:
    """First offset, the offset after the last, earliest and latest time: of the whole batch, or of each record."""
    if _needs_opening(batch):
        stretch = reader.read_times(bytes(batch.view), position, "lag")
        if stretch is not None and stretch.complete:
            return [(at, at + 1, time, time) for at, time in zip(stretch.offsets, stretch.times_ms, strict=True)]
    earliest = batch.first_timestamp
    latest = batch.max_timestamp
    return [(batch.base_offset, batch.next_offset, latest if earliest is None else earliest, latest)]


@dataclass(slots=True, kw_only=True)
class _Partition:
    """A partition that groups consume.

    Attributes:
        current: whether this scan has read its ends.
        positions: the groups' committed offsets in this scan; None stands for a group without one.
        size: bytes to request. Above `ANSWER_BYTES` it gets a request of its own, which always returns a batch.
        read_at: when it last got batches; those that have waited longest are first in a request.
    """

    topic_id: str
    timeline: Timeline | None = None
    current: bool = False
    positions: set[int | None] = field(default_factory=set)
    size: int = SMALLEST_BYTES
    read_at: int = 0
    blind_until: int = 0
    strays: frozenset[int] = frozenset()
    """Positions that were beyond the end in the last scan: a Fetch there fails."""

    def offsets(self, start: int) -> set[int]:
        """The offsets from which the groups continue."""
        return {start if at is None or at < start else at for at in self.positions} - self.strays


class _LagFetch(NamedTuple):
    """One Fetch request. ``committed``: it reads only committed records."""

    places: list[TopicPartition]
    committed: bool
    wait_ms: int = 0


class LagMeter:
    """Measures the lag of one cluster's consumer groups, in records and seconds."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._partitions: dict[TopicPartition, _Partition] = {}

    async def measure(
        self,
        admin: KafkaAdmin,
        cache: ScanCache,
        topics: Mapping[Key, Sequence[str]],
        committed: Mapping[Key, Mapping[TopicPartition, int]],
        now: datetime,
        *,
        regular: bool,
        whole: bool,
    ) -> tuple[dict[TopicPartition, PartitionEnds], dict[Key, Lags]]:
        """Ends of the groups' partitions, and the lag of each group.

        Args:
            cache: the cluster's topics, which are read again if a leader has changed.
            topics: for each group, the topics in which to measure its lag.
            committed: the offsets from which their lag counts.
            now: time at which these were read. Ages are as of then, because the groups may have moved on since.
            regular: whether this is the scan that comes every 15 seconds.
            whole: whether these are all groups of the cluster.
        """
        now_ms = truncate_to_ms(now)
        names = {name for group_topics in topics.values() for name in group_topics}
        partitions = await self._collect_positions(cache, names, topics, committed)
        await self._read_ends(admin, cache, partitions)
        await self._read_more(admin, cache, partitions, all_stand=not regular)

        # Groups often have the same offset in a partition, so the lag is computed once for each offset.
        ends: dict[TopicPartition, PartitionEnds] = {}
        lag_by_offset: dict[TopicPartition, dict[int | None, Lag]] = {}
        async for place, partition in iterate_cooperatively(partitions.items(), 20):
            if partition.current and partition.timeline is not None:
                ends[place] = partition.timeline.ends
                lag_by_offset[place] = _measure_partition(partition, partition.timeline, now_ms, whole=whole)
            partition.positions = set()
        if whole:
            self._partitions = partitions

        places = {name: partitions_of([name], cache.topics) for name in names}
        lags = {}
        async for key, group_topics in iterate_cooperatively(topics.items()):
            lags[key] = _group_lags(group_topics, places, committed[key], lag_by_offset)
        return ends, lags

    async def _collect_positions(
        self,
        cache: ScanCache,
        names: Iterable[str],
        topics: Mapping[Key, Sequence[str]],
        committed: Mapping[Key, Mapping[TopicPartition, int]],
    ) -> dict[TopicPartition, _Partition]:
        """The partitions of the topics in ``names``, each with the offsets that the groups have committed in it."""
        by_topic = {name: self._prepare_partitions(name, cache) for name in names}
        async for key, group_topics in iterate_cooperatively(topics.items()):
            offsets = committed[key]
            for name in group_topics:
                for place, partition in by_topic[name]:
                    partition.positions.add(offsets.get(place))
        return {place: partition for name in sorted(by_topic) for place, partition in by_topic[name]}

    def _now_ms(self) -> int:
        return truncate_to_ms(self._context.clock())

    def _prepare_partitions(self, name: str, cache: ScanCache) -> list[tuple[TopicPartition, _Partition]]:
        """The partitions of a topic, prepared for a scan."""
        row = []
        for place in partitions_of([name], cache.topics):
            partition = self._partitions.get(place)
            if partition is None or partition.topic_id != cache.topics[name].id:
                partition = self._partitions[place] = _Partition(topic_id=cache.topics[name].id)
            partition.current = False
            partition.positions = set()
            row.append((place, partition))
        return row

    async def _read_ends(
        self, admin: KafkaAdmin, cache: ScanCache, partitions: Mapping[TopicPartition, _Partition]
    ) -> None:
        """Read the ends of all partitions with a Fetch, which also returns records' times, or else with ListOffsets."""
        # A Fetch needs a valid offset, so partitions that are new to the meter start with ListOffsets.
        new = {place: partition for place, partition in partitions.items() if partition.timeline is None}
        await self._list_ends(admin, cache, new)

        fetches = await self._choose_fetches(partitions)
        answers = await admin.each_sample(fetches, cache.topics)
        now_ms = self._now_ms()
        async for place, sample in iterate_cooperatively(answers.found.items(), 100):
            offset, size = fetches[place]
            self._record_fetch(partitions[place], sample, offset if size else None, now_ms)

        # If Kafka rejects a Fetch, the partition's records aren't requested again until ``blind_until``.
        errors = {place: error for place, error in answers.errors.items() if error.code != "OFFSET_OUT_OF_RANGE"}
        for place, error in errors.items():
            if isinstance(error, KafkaRefusedError):
                partitions[place].blind_until = now_ms + BLIND_MS
        await cache.read_topics(admin, {place.topic for place in errors})  # their leaders may have moved
        await self._list_ends(admin, cache, _select_unread(partitions, cache))

    async def _choose_fetches(
        self, partitions: Mapping[TopicPartition, _Partition]
    ) -> dict[TopicPartition, tuple[int, int]]:
        """The offset and size of each partition's Fetch. Partitions that were read longest ago come first."""
        now_ms = self._now_ms()
        fetches: dict[TopicPartition, tuple[int, int]] = {}
        oldest_first = sorted(partitions.items(), key=lambda item: item[1].read_at)
        async for place, partition in iterate_cooperatively(oldest_first, 50):
            timeline = partition.timeline
            if timeline is None or partition.blind_until > now_ms:
                continue
            offset = timeline.choose_offset(partition.offsets(timeline.ends.start), now_ms)
            if partition.size <= ANSWER_BYTES:
                fetches[place] = (offset, partition.size)
            else:  # its batches are too large for a shared response, so this Fetch only reads the ends
                fetches[place] = (timeline.ends.end, 0)
        return fetches

    def _record_fetch(self, partition: _Partition, sample: PartitionSample, offset: int | None, now_ms: int) -> None:
        """Record a partition's ends and, if records were requested from ``offset`` on, their times."""
        if partition.timeline is None:
            return
        partition.timeline.record_ends(sample.ends, sample.stable, now_ms)
        partition.current = True
        if offset is not None and offset < sample.stable:
            self._record_sample(partition, sample, offset, BATCHES_READ)

    async def _list_ends(
        self, admin: KafkaAdmin, cache: ScanCache, partitions: Mapping[TopicPartition, _Partition]
    ) -> None:
        """Read the first and end offsets of partitions with ListOffsets, and record them in their timelines."""
        if not partitions:
            return
        starts = await admin.each_earliest_offset(list(partitions), cache.topics)
        latest = await admin.each_latest_offset(list(starts.found), cache.topics)
        now_ms = self._now_ms()
        for place, end in latest.found.items():
            partition = partitions[place]
            ends = PartitionEnds(starts.found[place], end)
            if partition.timeline is None:
                partition.timeline = Timeline(ends, now_ms)
            else:
                partition.timeline.record_ends(ends, end, now_ms)
            partition.current = True

    async def _read_more(
        self,
        admin: KafkaAdmin,
        cache: ScanCache,
        partitions: Mapping[TopicPartition, _Partition],
        *,
        all_stand: bool,
    ) -> None:
        """Fetch records at committed offsets whose age is still unknown, as after the operator's start or a Rewind.

        Each round reads at most one offset in each partition. The next round continues with the partitions that were
        read successfully. With ``all_stand``, every group is assumed to be standing still at its offset.
        """
        deadline = time.monotonic() + MORE_SECONDS
        for _ in range(MORE_ROUNDS):
            now_ms = self._now_ms()
            offsets_to_read: dict[TopicPartition, int] = {}
            least_recently_read = sorted(partitions.items(), key=lambda item: item[1].read_at)
            async for place, part in iterate_cooperatively(least_recently_read, 20):
                if part.current and part.timeline is not None and part.blind_until <= now_ms:
                    positions = part.offsets(part.timeline.ends.start)
                    offset = part.timeline.choose_extra_offset(positions, now_ms, all_stand=all_stand)
                    if offset is not None:
                        offsets_to_read[place] = offset
            if not offsets_to_read:
                return
            failed = await self._read_at(admin, cache, offsets_to_read)
            if time.monotonic() > deadline:
                return
            partitions = {place: partitions[place] for place in offsets_to_read if place not in failed}

    async def _read_at(
        self, admin: KafkaAdmin, cache: ScanCache, offsets: Mapping[TopicPartition, int]
    ) -> set[TopicPartition]:
        """Read at one offset of each partition; returns the partitions that Kafka didn't return."""
        failed: set[TopicPartition] = set()

        async def read(fetch: _LagFetch) -> None:
            wanted = {
                place: (offsets[place], min(self._partitions[place].size, ANSWER_BYTES)) for place in fetch.places
            }
            answers = await admin.each_sample(wanted, cache.topics, committed=fetch.committed, wait_ms=fetch.wait_ms)
            failed.update(answers.errors)
            async for place, sample in iterate_cooperatively(answers.found.items(), 10):
                partition = self._partitions[place]
                readable_end = sample.stable if fetch.committed else sample.ends.end
                if offsets[place] < readable_end:
                    self._record_sample(partition, sample, offsets[place], BATCHES_READ_AGAIN)
                elif partition.timeline is not None:  # a transaction is open there
                    partition.timeline.record_ends(sample.ends, sample.stable, self._now_ms())

        for error in await call_each(self._plan_fetches(offsets), read):
            if error is not None:
                raise error
        return failed

    def _plan_fetches(self, offsets: Mapping[TopicPartition, int]) -> list[_LagFetch]:
        """One Fetch for each isolation level, and one of its own for each of a few partitions with large batches."""
        # Offsets below the last stable offset are read as committed. Later offsets can only be read uncommitted.
        shared = {True: _LagFetch([], committed=True), False: _LagFetch([], committed=False)}
        alone = []
        for place, offset in offsets.items():
            partition = self._partitions[place]
            is_stable = partition.timeline is not None and offset < partition.timeline.stable
            if partition.size <= ANSWER_BYTES:
                shared[is_stable].places.append(place)
            else:
                alone.append(_LagFetch([place], committed=is_stable, wait_ms=REMOTE_WAIT_MS))
        return [fetch for fetch in shared.values() if fetch.places] + alone[:_ALONE_AT_ONCE]

    def _record_sample(self, partition: _Partition, sample: PartitionSample, offset: int, batches: int) -> None:
        """Add the times of the batches fetched at ``offset`` to the partition's timeline, and size its next Fetch.

        ``batches`` limits how many batches are read after the first readable record.
        """
        runs, largest = read_runs(sample, offset, batches)
        if runs and partition.timeline is not None:
            partition.timeline.record_runs(runs)
            partition.read_at = self._now_ms()
            was_enough = any(run.readable for run in runs) or runs[-1].end >= sample.stable
            # Shrink after a Fetch that was large enough, and grow otherwise, but leave room for the largest batch.
            fitting = max(
                SMALLEST_BYTES, largest * 3 // 2, partition.size // 2 if was_enough else partition.size * GROWTH
            )
            partition.size = min(fitting, ANSWER_BYTES)
        elif sample.batches or partition.size > ANSWER_BYTES:
            # The batches can't be read, or even a request of the partition's own returned none, so pause the fetches.
            partition.blind_until = self._now_ms() + BLIND_MS
        elif not sample.crowded:
            # No batch was returned although the response had room, so the next batch is larger than the request.
            partition.size *= GROWTH


def _measure_partition(partition: _Partition, timeline: Timeline, now_ms: int, *, whole: bool) -> dict[int | None, Lag]:
    """The lag at each committed offset of a partition. Also notes the offsets that are beyond its end."""
    lags = {offset: timeline.lag(offset, now_ms) for offset in partition.positions}
    partition.strays = frozenset(offset for offset in partition.positions if offset and offset > timeline.ends.end)
    if whole:
        timeline.finish_scan(partition.offsets(timeline.ends.start), now_ms)
    return lags


def _select_unread(
    partitions: Mapping[TopicPartition, _Partition], cache: ScanCache
) -> dict[TopicPartition, _Partition]:
    """The partitions whose ends no Fetch has returned, unless their topic was deleted or created again."""
    topic_ids = {name: topic.id for name, topic in cache.topics.items()}
    return {
        place: partition
        for place, partition in partitions.items()
        if topic_ids.get(place.topic) == partition.topic_id and not partition.current and partition.timeline
    }


def _group_lags(
    topics: Sequence[str],
    places: Mapping[str, Sequence[TopicPartition]],
    committed: Mapping[TopicPartition, int],
    at: Mapping[TopicPartition, Mapping[int | None, Lag]],
) -> Lags:
    """Look up a group's lag in each partition of its topics. ``at`` has the lags by partition and committed offset."""
    return {
        place: at[place][committed.get(place)] if place in at else UNKNOWN for name in topics for place in places[name]
    }
