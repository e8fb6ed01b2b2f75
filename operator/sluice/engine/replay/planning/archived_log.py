"""Presents an archived topic and its live log as one log, which planning can query as it queries Kafka."""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from sluice.archive.repository import ArchiveRepository, refuse_batches
from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.offset_at_time import PartitionOffset
from sluice.kafka.range_end import EndCandidate, read_range_ends
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import FRAME, RecordBatch, split_batches
from sluice.kafka.records.leader_epochs import UNKNOWN, EpochEnd
from sluice.kafka.records.records import each_record
from sluice.kafka.time_lookup import LATEST
from sluice.plan.archive.commits import Chunk, PartitionId
from sluice.plan.group.lag import BatchTime
from sluice.plan.kafka_types import OffsetAndTime, TopicPartition
from sluice.plan.replay.planning.range_end import RangeTail

if TYPE_CHECKING:
    from sluice.archive.catalog.offsets_and_chunks import PartitionExtent

_READS_AT_ONCE: Final = 8
_CHUNKS_FOR_A_SAMPLE: Final = 8


class ArchivedLog:
    """Offsets below a partition's archived end are the archive's; later ones are ``live``'s, if Kafka has the topic.

    ``topic_ids`` has the topics' ids by name. ``live`` has the log start offsets of the live partitions.
    """

    def __init__(
        self,
        repository: ArchiveRepository,
        topic_ids: Mapping[str, str],
        extents: Mapping[TopicPartition, PartitionExtent],
        admin: KafkaAdmin,
        live: Mapping[TopicPartition, int],
    ) -> None:
        self._repository = repository
        self._topic_ids = topic_ids
        self._extents = extents
        self._admin = admin
        self._live = live
        self._reading = asyncio.Semaphore(_READS_AT_ONCE)

    async def earliest_offsets(self, places: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        """The first offset that the archive or Kafka has."""
        return {place: self._find_start(place) for place in places}

    async def latest_offsets(self, places: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        """The high watermark; of a topic that is gone, the archived end."""
        live = await self._admin.latest_offsets([place for place in places if place in self._live])
        return {place: live.get(place, self._find_seam(place)) for place in places}

    async def stable_offsets(self, places: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        """The last stable offset; of a topic that is gone, the archived end."""
        live = await self._admin.stable_offsets([place for place in places if place in self._live])
        return {place: live.get(place, self._find_seam(place)) for place in places}

    async def offsets_for_times(self, times_ms: Mapping[TopicPartition, int]) -> dict[TopicPartition, OffsetAndTime]:
        """For each partition, find an offset before which all records are earlier than its time in ``times_ms``.

        The offset is None if all records are earlier. The archive is searched first, by reading one chunk for each
        partition. Partitions without such a chunk are looked up in Kafka.
        """
        by_time: dict[int, dict[TopicPartition, int]] = defaultdict(dict)
        for place, time_ms in times_ms.items():
            by_time[time_ms][place] = 0
        chunks: dict[TopicPartition, tuple[Chunk, int]] = {}
        for time_ms, starts in by_time.items():
            chunks |= await self._find_chunks(starts, time_ms)
        found = await run_concurrently(*(self._find_time(*chunks[place], times_ms[place]) for place in chunks))
        answers = dict.fromkeys(times_ms, OffsetAndTime(None, None)) | dict(zip(chunks, found, strict=True))
        rest = {place: time for place, time in times_ms.items() if place not in chunks and place in self._live}
        for place, at in (await self._admin.offsets_for_times(rest)).items():
            # The seam is the end of the archived offsets. Only the offsets from there on are read from Kafka.
            answers[place] = at if at.offset is None else replace(at, offset=max(at.offset, self._find_seam(place)))
        return answers

    async def batch_times(self, positions: Mapping[TopicPartition, int]) -> dict[TopicPartition, BatchTime]:
        """The time of the first records from each position on; in the archive, the earliest of their chunk."""
        chunks = await self._find_chunks(positions, 0)
        rest = {p: self._find_live_offset(p, at) for p, at in positions.items() if p not in chunks and p in self._live}
        times = {place: BatchTime(first, c.end - 1, c.min_ms, control=False) for place, (c, first) in chunks.items()}
        return times | await self._admin.batch_times(rest)

    async def committed_batches_at(self, places: Sequence[tuple[TopicPartition, int]]) -> list[bytes | None]:
        """The batch at each offset, or one that follows closely, without erased records; None where there is none."""
        return await self.read_at(places, lambda _, data: data, 0)

    async def read_at[Result](
        self,
        places: Sequence[PartitionOffset],
        read: Callable[[PartitionOffset, bytes | None], Result],
        _size: int,
    ) -> list[Result]:
        """Results of ``read`` on one batch at each offset."""
        results: dict[PartitionOffset, Result] = {}

        async def read_one(at: PartitionOffset, found: tuple[Chunk, int] | None) -> None:
            results[at] = read(at, await self._read_sample(*at, found))

        # Each round reads one of the remaining offsets of each partition.
        while starts := {place: offset for place, offset in places if (place, offset) not in results}:
            chunks = await self._find_chunks(starts, 0)  # for all partitions at once, since they share their commits
            await run_concurrently(*(read_one(at, chunks.get(at[0])) for at in starts.items()))
        return [results[at] for at in places]

    async def read_range_ends(
        self, ends: Mapping[TopicPartition, EndCandidate], beside: int
    ) -> dict[TopicPartition, RangeTail]:
        """The end of each range by time. The catalog knows the last chunk that isn't late enough, so none is read."""
        tails = await self._read_ends_in_kafka(ends, beside)
        by_time: dict[int, dict[TopicPartition, int]] = defaultdict(dict)
        for place in ends.keys() - tails.keys():
            by_time[ends[place].late_ms][place] = ends[place].found
        for late_ms, starts in by_time.items():
            lasts = await self._repository.catalog.last_offsets(self._list_ranges(starts), late_ms)
            tails |= {place: RangeTail(lasts.get(self._identify(place), found)) for place, found in starts.items()}
        return tails

    async def _read_ends_in_kafka(
        self, ends: Mapping[TopicPartition, EndCandidate], beside: int
    ) -> dict[TopicPartition, RangeTail]:
        """Find the real ends of ranges that end at a time, by reading the records that follow the archived ones.

        ``end.found`` is the offset at which the search starts, and ``beside`` is the number of topics that are read at
        the same time. A partition is left out if its range may end in the archive instead.
        """
        in_kafka = {}
        for place, end in ends.items():
            if place in self._live:
                first = self._find_live_offset(place, end.found)
                if first < end.stable:
                    in_kafka[place] = replace(end, found=first)
        tails = await read_range_ends(self._admin.read_at, in_kafka, beside)
        # Without a record of the range in Kafka, the range may end in the archived offsets that were passed over.
        return {
            place: tail
            for place, tail in tails.items()
            if tail.end > in_kafka[place].found or in_kafka[place] == ends[place]
        }

    async def find_replaced(self, places: Sequence[TopicPartition]) -> list[TopicPartition]:
        """List the partitions whose last archived records Kafka has lost, and for which the archive has no gap yet.

        That is the case if Kafka's log ends before the archived end, or if a later leader has replaced those records.
        """
        ends = {}
        for place in places:
            extent = self._extents.get(place)
            if extent and place in self._live:
                ends[place] = EpochEnd(extent.epoch, extent.end)
        answers = await self._admin.each_offset(dict.fromkeys(ends, LATEST))
        latest = answers.all()
        replaced = {place for place, end in ends.items() if (latest[place].offset or 0) < end.offset}

        # A log that has had another leader since may be long enough, and still have other records.
        elected = {place: end for place, end in ends.items() if end.epoch not in (UNKNOWN, latest[place].leader_epoch)}
        diverging = await self._admin.find_diverging(elected)
        for place, in_kafka in diverging.items():
            end = ends[place].offset
            # A leader doesn't know an epoch whose records are all compacted. Then it has no others in their place.
            (last,) = await self._admin.batches_at([(place, end - 1)])
            if in_kafka.offset < end or (last and FRAME.unpack_from(last)[0] < end):
                replaced.add(place)
        return sorted(replaced)

    def _identify(self, place: TopicPartition) -> PartitionId:
        return PartitionId(self._topic_ids[place.topic], place.partition)

    def _find_seam(self, place: TopicPartition) -> int:
        return self._extents[place].end if place in self._extents else 0

    def _find_start(self, place: TopicPartition) -> int:
        extent = self._extents.get(place)
        live = self._live.get(place)
        if extent is None or not extent.covered:
            return self._find_seam(place) if live is None else live
        return extent.start if live is None else min(extent.start, live)

    def _find_live_offset(self, place: TopicPartition, offset: int) -> int:
        return max(offset, self._find_seam(place), self._live[place])

    def _list_ranges(self, starts: Mapping[TopicPartition, int]) -> dict[PartitionId, tuple[int, int]]:
        return {self._identify(p): (at, self._find_seam(p)) for p, at in starts.items() if at < self._find_seam(p)}

    async def _find_chunks(
        self, starts: Mapping[TopicPartition, int], time_ms: int
    ) -> dict[TopicPartition, tuple[Chunk, int]]:
        chunks = await self._repository.catalog.first_chunks(self._list_ranges(starts), time_ms)
        return {place: chunks[key] for place in starts if (key := self._identify(place)) in chunks}

    async def _find_time(self, chunk: Chunk, first: int, time_ms: int) -> OffsetAndTime:
        if chunk.min_ms >= time_ms:
            return OffsetAndTime(first, chunk.min_ms)
        try:
            for batch in await self._read_batches(chunk, first):
                if batch.max_timestamp < time_ms:
                    continue
                for record in each_record(batch):
                    if first <= record.offset < chunk.end and record.timestamp >= time_ms:
                        return OffsetAndTime(record.offset, record.timestamp)
        except CorruptBatchError as error:
            raise refuse_batches(chunk, error) from error
        return OffsetAndTime(chunk.end, None)  # the late records are erased

    async def _read_sample(self, place: TopicPartition, offset: int, found: tuple[Chunk, int] | None) -> bytes | None:
        """Return one batch from ``offset`` on, or None if there is none.

        ``found`` is the first archived chunk from there on, with the offset to start at, or None. A few more chunks are
        tried if all records of a chunk are erased. After the last chunk, the batch is read from Kafka.
        """
        chunks_left = _CHUNKS_FOR_A_SAMPLE
        while found is not None:
            if batches := await self._read_batches(*found):
                return bytes(batches[0].view)
            chunks_left = chunks_left - 1
            if not chunks_left:
                return None
            found = (await self._find_chunks({place: found[0].end}, 0)).get(place)
        if place not in self._live:
            return None
        return (await self._admin.committed_batches_at([(place, self._find_live_offset(place, offset))]))[0]

    async def _read_batches(self, chunk: Chunk, offset: int) -> list[RecordBatch]:
        async with self._reading:
            data = await self._repository.read_chunk(chunk)
        try:
            return [b for b in split_batches(data, "a batch") if offset < b.next_offset and b.base_offset < chunk.end]
        except CorruptBatchError as error:
            raise refuse_batches(chunk, error) from error
