"""An archive as the `BatchSource` of a restore's worker.

One task walks along the commits for all partitions, and fills their queues; `RestoreSource.read` empties them. A
standby follows a growing archive with the same steps (`worker.standby.source`).
"""

import asyncio
import logging
import time
from bisect import bisect_right
from collections import deque
from collections.abc import AsyncGenerator, Iterable, Mapping, Sequence
from contextlib import aclosing, suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from sluice.archive.catalog.chunk_walk import ChunkWalk, DamagedOffsets
from sluice.archive.errors import ArchiveError, DamagedArchiveError
from sluice.archive.format.chain import amendment_name
from sluice.archive.keys.sealing import TAG_BYTES
from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.record_errors import DoubtError
from sluice.kafka.records.leader_epochs import UNKNOWN
from sluice.plan.archive.amendments import Amendments
from sluice.plan.archive.commits import Chunk, PartitionId, RestorePoint
from sluice.plan.replay.position.restore_stall_reason import NO_NOTE, DamagedRange, RestoreNote
from sluice.plan.replay.position.source_target_offset_mapping import MOST_BOOKMARKS
from sluice.plan.restore.unread_records import BoundarySearch, find_first_unread
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import ArchiveReading, Assignment
from sluice.worker.chunk_batches import find_batches
from sluice.worker.errors import ArchiveOutageError
from sluice.worker.restore.chunk_reader import ChunkReader, OpenedChunk
from sluice.worker.restore.join_chunks_across_commits import JOIN_BYTES, ChunkJoiner, JoinedBatches
from sluice.worker.restore.mounted_archive import MountedArchive
from sluice.worker.source import FetchedBatches, MissingOffsets, SourceAnswer, WantedBatches

if TYPE_CHECKING:
    from sluice.worker.restore.kept_records import KeptRecords
    from sluice.worker.restore.last_record_per_key import KeyScans

log = logging.getLogger(__name__)

SCAN_MESSAGE: Final = "finished a pass of the scan for the latest record of each key"
_QUEUED_BYTES: Final = 8 * 1024 * 1024
"""The walk waits while the partitions' queues have more."""
_FLUSH_SECONDS: Final = 10.0
"""Longest time for which chunks are gathered, so that positions move also while there is little to write."""
_AMENDMENTS_SECONDS: Final = 5.0
_RETRY_DAMAGE_SECONDS: Final = 30.0
_OTHERS_SECONDS: Final = 0.01
"""Wait of a read while only partitions that it didn't ask for have batches."""
_TURN_SECONDS: Final = 0.05
"""Time for which a flush keeps other tasks waiting. In each of its turns, the session looks at all its partitions."""

_Ranges = Mapping[PartitionId, tuple[int, int]]


@dataclass(slots=True, eq=False, kw_only=True)
class _RestoredPartition:
    """A partition's range ``[start, end)`` in the point of ``commit``. All before ``offset`` is gathered or queued."""

    place: TopicPartition
    commit: int
    start: int
    end: int
    bookmarks: Sequence[int]
    offset: int = -1
    queue: deque[tuple[JoinedBatches, KeptRecords | None] | MissingOffsets] = field(default_factory=deque)
    note: RestoreNote | None = None
    """A note that the session has yet to get."""
    damage: DamagedRange | None = None

    @property
    def tombstones_end(self) -> int:
        """The offset below which nobody needs a tombstone: no value is written yet, and no group has read one."""
        if self.offset > self.start or len(self.bookmarks) >= MOST_BOOKMARKS:  # then some groups have no bookmark
            return 0
        return next((bookmark for bookmark in self.bookmarks if bookmark > 0), self.end)


class RestoreSource:
    """Reads a shard's partitions for one session. A damaged object stops only the partitions that need it."""

    def __init__(self, assignment: Assignment, reading: ArchiveReading, shard: int, archive: MountedArchive) -> None:
        self._archive_id, self._archive = reading.archive_id, archive
        self._partitions: dict[PartitionId, _RestoredPartition] = {}
        standby = assignment.standby
        # For each slice, the archive commit up to which it is restored.
        commits = [reading.commits[part.topic] for part in assignment.slices] if standby is None else standby.commits
        for part, bookmarks, commit in zip(assignment.slices, assignment.bookmarks, commits, strict=True):
            if part.shard == shard:
                route = assignment.routes[part.topic]
                self._partitions[PartitionId(route.source_id, part.partition)] = _RestoredPartition(
                    place=TopicPartition(route.source, part.partition),
                    commit=commit,
                    start=part.start,
                    end=part.end,
                    bookmarks=bookmarks,
                )
        self._by_place = {partition.place: partition for partition in self._partitions.values()}
        # The task that reads the archive and fills the partitions' queues. The first `read` starts it.
        self._filling: asyncio.Task[object] | None = None
        self._queued_bytes = 0
        self._has_news, self._has_room = asyncio.Event(), asyncio.Event()
        # The names of the objects that are confirmed to be damaged.
        self._damaged: set[str] = set()

    async def connect(self) -> None:
        self._repository = await self._archive.open(self._archive_id)
        self._amendments = self._repository.catalog.amendments

    async def open(self, topics: Iterable[tuple[str, str]]) -> None:
        """The archive has the topics of its restore point."""

    def group(self, places: Iterable[TopicPartition]) -> Iterable[Sequence[TopicPartition]]:
        return [all_places] if (all_places := list(places)) else []

    def close(self) -> None:
        if self._filling is not None:
            self._filling.cancel()

    async def read(
        self, wanted: Sequence[WantedBatches], size: int, *, unopened: bool = False
    ) -> AsyncGenerator[tuple[TopicPartition, SourceAnswer]]:
        """Yield what is queued for the wanted partitions, up to about ``size`` bytes, or wait if nothing is queued.

        The first call starts the task that fills the queues, so it must include all partitions that aren't done. Later
        calls raise that task's error, if it has failed.
        """
        if self._filling is None:
            for want in wanted:
                self._by_place[want.place].offset = want.offset
            self._filling = asyncio.create_task(self._fill())
            self._filling.add_done_callback(self._note_filling_ended)
        if self._filling.done():
            self._filling.result()
        self._has_news.clear()
        has_answered = False
        for want in wanted:
            if size <= 0:
                break
            answer = self._take(self._by_place[want.place], want.offset)
            if answer is None:
                continue
            if isinstance(answer, FetchedBatches):
                size -= len(answer.records)
            has_answered = True
            yield want.place, answer
        if not has_answered:
            await self._await_news()

    async def _await_news(self) -> None:
        """Wait until something is queued. Wait only briefly if other partitions already have something to read."""
        has_others = any(partition.queue or partition.note is not None for partition in self._partitions.values())
        with suppress(TimeoutError):
            async with asyncio.timeout(_OTHERS_SECONDS if has_others else None):
                await self._has_news.wait()

    def _note_filling_ended(self, task: asyncio.Task[object]) -> None:
        if not task.cancelled():
            task.exception()  # the next read raises it, if the session lives that long
        self._has_news.set()

    def _take(self, partition: _RestoredPartition, offset: int) -> SourceAnswer | None:
        """Return a partition's next answer for a read at ``offset``, or None if there is nothing yet.

        A pending note comes first, and then the queue's first entry, which is either missing offsets or batches.
        ``kept`` selects the records to restore from a compacted partition.
        """
        if partition.note is not None or not partition.queue:
            note = partition.note
            partition.note = None
            return note
        queued = partition.queue[0]
        if isinstance(queued, MissingOffsets):
            partition.queue.popleft()
            return queued
        batches, kept = queued
        _, first, end, data = batches
        if not first <= offset < end:
            raise DoubtError(
                f"{partition.place}: offset {offset} was requested, but offsets {first} to {end - 1} were read"
            )
        rest = data
        if offset > first:
            begin, _, _ = find_batches(data, offset, end, len(data))
            rest = data[begin:]
        # A bookmark is an offset at which the session stops, in order to record its place in the target. If one lies
        # within these batches, they remain queued for the next read.
        following = bisect_right(partition.bookmarks, offset)
        if following < len(partition.bookmarks) and partition.bookmarks[following] < end:
            # The session changes the batches in place, so it gets a copy.
            rest = memoryview(bytearray(rest))
        else:
            partition.queue.popleft()
            self._queued_bytes -= len(data)
            self._has_room.set()
        return FetchedBatches(rest, (), select=None if kept is None else kept.select)

    async def _fill(self) -> None:
        try:
            await run_concurrently(self._restore_all(), self._watch_amendments())
        except ArchiveError as error:
            raise ArchiveOutageError(f"the archive can't be read: {error}") from error

    async def _watch_amendments(self) -> None:
        """End the session when a key is erased or commits expire, so that all that was read ahead is dropped."""
        while True:
            await asyncio.sleep(_AMENDMENTS_SECONDS)
            self._require_same_records(await self._read_amendments())

    def _require_same_records(self, now: Amendments) -> None:
        if now is not (before := self._amendments) and (now.erased, now.expiry) != (before.erased, before.expiry):
            raise DoubtError(
                "a key was erased from the archive or commits have expired, so the worker reads the archive again"
            )

    async def _read_amendments(self) -> Amendments:
        """The present amendments, by one request if there is no new one."""
        catalog = self._repository.catalog
        if await self._repository.store.get(amendment_name(catalog.amendments.count + 1)) is not None:
            await catalog.refresh_amendments()
        return catalog.amendments

    async def _restore_all(self) -> None:
        while True:
            left = [
                place
                for place, partition in self._partitions.items()
                if 0 <= partition.offset < partition.end and partition.damage is None
            ]
            if left:
                await self._restore_some(left)
            elif any(partition.damage for partition in self._partitions.values()):
                await self._retry_damaged()
            else:
                return

    async def _restore_some(self, left: Sequence[PartitionId]) -> None:
        """Restore the newest commit's topics first, which are Sluice's own, and those that need a scan last."""
        compacted = self._archive.options.compacted
        commit = max(self._partitions[place].commit for place in left)
        ranges = {
            place: (partition.offset, partition.end)
            for place in left
            if (partition := self._partitions[place]).commit == commit
        }
        if plain := {place: span for place, span in ranges.items() if place.topic_id not in compacted}:
            await self._copy(plain, commit, {})
        else:
            await self._restore_compacted(ranges, commit, self._archive.get_scans())

    async def _restore_compacted(self, ranges: _Ranges, commit: int, scans: KeyScans) -> None:
        """Take the next step in restoring these ranges of compacted topics. The caller repeats this until they end.

        A scan finds the last record of each key, so that only those are copied. If a scan is unfinished, continue it.
        Otherwise copy the ranges that are scanned, or if there are none, start the next round of scans.
        """
        # Each range is a pair of the next offset to copy and the end. A scan's result only helps if it has that offset.
        scanned = {
            place: kept
            for place, kept in scans.results.items()
            if place in ranges and kept.start <= ranges[place][0] < kept.end
        }
        if scans.is_scanning:
            await self._scan(scans)
        elif scanned:
            for place, kept in scanned.items():
                self._tell(place, RestoreNote(kept.end))
            await self._copy({place: (ranges[place][0], kept.end) for place, kept in scanned.items()}, commit, scanned)
        else:
            if new := {place: span for place, span in ranges.items() if place not in scans.searches}:
                scans.searches |= await self._begin_searches(new, commit)
            await self._find_boundaries({place: scans.searches[place] for place in ranges}, commit)
            scans.begin_round(commit, ranges, {place: self._find_tombstones_end(place) for place in ranges})

    def _find_tombstones_end(self, place: PartitionId) -> int:
        return self._partitions[place].tombstones_end

    def _find_first_unread(self, point: RestorePoint) -> Mapping[PartitionId, int]:
        return find_first_unread(point)

    async def _begin_searches(self, ranges: _Ranges, commit: int) -> dict[PartitionId, BoundarySearch]:
        """Return a search for each partition's boundary, which is the offset from which all its records are kept.

        A search starts at the first offset that a group hadn't read at the restore point. If the restore point can't be
        read, the boundary remains at the range's start, so no record is left out.
        """
        searches = {place: BoundarySearch(start, end, None) for place, (start, end) in ranges.items()}
        try:
            found = await self._repository.catalog.read_commit(commit)
            if found.point is None and found.point_commit:  # a standby's fill of state ends between restore points
                found = await self._repository.catalog.read_commit(found.point_commit)
            point = found.point
        except DamagedArchiveError:  # the copy reports it, if the commit has records that are needed
            return searches
        if point is None:
            return searches
        first_unread = self._find_first_unread(point)
        for topic in point.topics:
            for number, point_end in enumerate(topic.ends):
                if (place := PartitionId(topic.topic_id, number)) in ranges:
                    start, end = ranges[place]
                    size = topic.sizes[number] if topic.sizes else None
                    # The size says nothing about records after the restore point.
                    searches[place] = BoundarySearch(
                        max(start, first_unread.get(place, end)), min(end, point_end), size
                    )
        return searches

    async def _find_boundaries(self, searches: Mapping[PartitionId, BoundarySearch], commit: int) -> None:
        """Complete the ``searches`` by giving them the offsets and sizes of their partitions' chunks.

        Each search determines the offset from which a compacted partition keeps all records. This reads the archive's
        commits, but no records.
        """
        ranges = {
            place: (search.reached, search.end) for place, search in searches.items() if search.reached < search.end
        }
        if not ranges:
            return
        walk = await self._repository.catalog.walk_for_restore(ranges, commit)
        report_at = time.monotonic() + _FLUSH_SECONDS
        async with aclosing(walk.by_commit()) as commits:
            async for parts in commits:
                for part in parts:
                    if isinstance(part, Chunk):
                        may_be_cut = part.epoch == UNKNOWN  # a chunk loses its epoch when the walk shortens it
                        searches[part.place].add(part.first, part.end, part.size - TAG_BYTES, may_be_cut=may_be_cut)
                if time.monotonic() >= report_at:  # or else the session would take the search for a stall
                    report_at = time.monotonic() + _FLUSH_SECONDS
                    for place in searches:
                        self._tell(place, RestoreNote(self._partitions[place].offset))
        for place in ranges:
            searches[place].reached = searches[place].end

    async def _scan(self, scans: KeyScans) -> None:
        """Run one pass of ``scans``, which reads compacted partitions to find the last record of each key.

        Damaged chunks are skipped here, because the copy finds and reports them too.
        """
        ranges = {
            place: (scan.reached, scan.boundary)
            for place, scan in scans.running.items()
            if scan.reached < scan.boundary
        }
        offsets = {place: start for place, (start, _) in ranges.items()}
        walk = await self._repository.catalog.walk_for_restore(ranges, scans.commit)
        joiner = ChunkJoiner(self._amendments.erased, scans.add)
        flush_at = time.monotonic() + _FLUSH_SECONDS
        reader = ChunkReader(self._repository, walk, lambda chunk: chunk.place in scans.running)

        async def scan_group(group: Iterable[OpenedChunk | DamagedOffsets]) -> None:
            for part in group:
                if isinstance(part, DamagedOffsets):
                    await self._confirm_damage(part)
                    continue
                chunk, data = part
                scan = scans.running.get(chunk.place)
                # The partition has finished, or was postponed to a later pass because the table is full.
                if scan is None:
                    walk.drop(chunk.place)
                    continue
                if chunk.first > offsets[chunk.place]:
                    joiner.flush(chunk.place)
                scan.note_chunk(chunk)
                joiner.add(chunk, max(chunk.first, offsets[chunk.place]), data)
                offsets[chunk.place] = chunk.end

        async with aclosing(reader.read()) as groups:
            async for group in groups:
                await scan_group(group)
                is_due = time.monotonic() >= flush_at
                if is_due or joiner.size >= JOIN_BYTES // 2:  # keys need room too
                    await _flush_all(joiner)
                if is_due:
                    flush_at = time.monotonic() + _FLUSH_SECONDS
                    self._tell_progress(scans)
        await _flush_all(joiner)
        self._tell_progress(scans)  # many short passes must not look like a stall either
        scans.end_pass()
        log.info("%s; partitions that are ready to be copied: %d", SCAN_MESSAGE, len(scans.results))

    def _tell_progress(self, scans: KeyScans) -> None:
        for place, scanned in scans.measure_progress().items():
            self._tell(place, RestoreNote(scanned))

    async def _copy(self, ranges: _Ranges, commit: int, kept: Mapping[PartitionId, KeptRecords]) -> None:
        """Queue the batches of these ranges, each up to its end or to damage that isn't allowed."""
        walk = await self._repository.catalog.walk_for_restore(ranges, commit)
        await self._copy_walk(walk, {place: end for place, (_, end) in ranges.items()}, kept)

    async def _copy_walk(
        self,
        walk: ChunkWalk,
        ends: Mapping[PartitionId, int],
        kept: Mapping[PartitionId, KeptRecords],
        *,
        keeps_erasure_tombstones: bool = False,
    ) -> None:
        """Queue the batches of a walk's chunks, and then skip the offsets that are still missing before ``ends``.

        ``kept`` selects the records to restore from compacted partitions, and is empty if all records are restored. The
        walk pauses while the queues are full.
        """

        def queue_batches(batches: JoinedBatches) -> None:
            self._queue_batches(batches, kept.get(batches.place))

        def is_needed(chunk: Chunk) -> bool:
            return not kept or kept[chunk.place].has_any(chunk.first, chunk.end)

        joiner = ChunkJoiner(self._amendments.erased, queue_batches, keeps_erasure_tombstones=keeps_erasure_tombstones)
        flush_at = time.monotonic() + _FLUSH_SECONDS
        async with aclosing(ChunkReader(self._repository, walk, is_needed).read()) as groups:
            async for group in groups:
                await self._join_group(group, walk, joiner)
                if joiner.size >= self._join_bytes or time.monotonic() >= flush_at:
                    await _flush_all(joiner)
                    flush_at = time.monotonic() + _FLUSH_SECONDS
                while self._queued_bytes > _QUEUED_BYTES:
                    self._has_room.clear()
                    await self._has_room.wait()
        await _flush_all(joiner)
        for place, end in ends.items():
            if self._partitions[place].damage is None:
                self._step_over(place, MissingOffsets(end), joiner)

    async def _join_group(
        self, group: Iterable[OpenedChunk | DamagedOffsets], walk: ChunkWalk, joiner: ChunkJoiner
    ) -> None:
        """Pass chunks to the joiner, except for partitions that have stopped at damage."""
        for part in group:
            if isinstance(part, DamagedOffsets):
                await self._meet_damage(part, walk, joiner)
                continue
            chunk, data = part
            partition = self._partitions[chunk.place]
            if partition.damage is not None:
                continue
            if chunk.first > partition.offset:
                self._step_over(chunk.place, MissingOffsets(chunk.first), joiner)
            joiner.add(chunk, partition.offset, data)
            partition.offset = chunk.end

    @property
    def _join_bytes(self) -> int:
        return JOIN_BYTES

    def _queue_batches(self, batches: JoinedBatches, kept: KeptRecords | None) -> None:
        self._partitions[batches.place].queue.append((batches, kept))
        self._queued_bytes += len(batches.data)
        self._has_news.set()

    def _step_over(self, place: PartitionId, missing: MissingOffsets, joiner: ChunkJoiner) -> None:
        partition = self._partitions[place]
        if missing.first is not None and missing.first > partition.offset:
            joiner.flush(place)
            partition.queue.append(missing)
            partition.offset = missing.first
            self._has_news.set()

    async def _meet_damage(self, damaged: DamagedOffsets, walk: ChunkWalk, joiner: ChunkJoiner) -> None:
        """Skip the damaged offsets if the user has allowed that, and otherwise stop their partition before them."""
        place, partition = damaged.place, self._partitions[damaged.place]
        if partition.damage is not None:
            return
        await self._confirm_damage(damaged)
        self._step_over(place, MissingOffsets(damaged.first), joiner)
        if refused := [name for name in damaged.objects if not self._archive.options.allows_missing(name)]:
            joiner.flush(place)
            walk.drop(place)
            partition.damage = DamagedRange(partition.offset, damaged.end, refused[0])
            self._tell(place, RestoreNote(damage=partition.damage))
        else:
            self._step_over(place, MissingOffsets(damaged.end, damaged_object=damaged.objects[0]), joiner)

    async def _confirm_damage(self, damaged: DamagedOffsets) -> None:
        """Raise `DoubtError` if the archive was amended, since expiry and Erasures delete objects by right."""
        if not self._damaged.issuperset(damaged.objects):
            if (await self._read_amendments()).count != self._amendments.count:
                raise DoubtError(
                    f"{damaged.objects[0]} no longer exists and the archive has changed, so the worker reads the "
                    "archive again"
                )
            self._damaged.update(damaged.objects)

    async def _retry_damaged(self) -> None:
        """Wait, and then let each partition that stopped at a damaged object continue if that is readable again.

        If the user confirms the loss instead, the worker starts a new session, so that case isn't handled here.
        """
        await asyncio.sleep(_RETRY_DAMAGE_SECONDS)
        stopped = {place: partition for place, partition in self._partitions.items() if partition.damage is not None}
        still_damaged: set[tuple[PartitionId, str]] = set()
        for commit in {partition.commit for partition in stopped.values()}:
            next_offsets = {
                place: (partition.offset, partition.offset + 1)
                for place, partition in stopped.items()
                if partition.commit == commit
            }
            still_damaged |= await self._find_damage(next_offsets, commit)
        for place, partition in stopped.items():
            if partition.damage is not None and (place, partition.damage.name) not in still_damaged:
                partition.damage = None
            self._tell(place, RestoreNote(damage=partition.damage))  # also if it is the same: waiting is no stall

    async def _find_damage(self, ranges: _Ranges, commit: int) -> set[tuple[PartitionId, str]]:
        """Try to read these ranges. Returns each damaged object with the partition that needs it."""
        await self._repository.catalog.refresh()  # the writer may have copied the records again
        walk = await self._repository.catalog.walk_for_restore(ranges, commit)
        damaged: set[tuple[PartitionId, str]] = set()
        async with aclosing(ChunkReader(self._repository, walk, lambda _: True).read()) as groups:
            async for group in groups:
                for part in group:
                    if isinstance(part, DamagedOffsets):
                        damaged.update((part.place, name) for name in part.objects)
        return damaged

    def _tell(self, place: PartitionId, note: RestoreNote) -> None:
        partition = self._partitions[place]
        partition.note = (partition.note or NO_NOTE).update(note)
        self._has_news.set()


async def _flush_all(joiner: ChunkJoiner) -> None:
    """Pass on all that is gathered. Scans and erased keys take time, so other tasks get their turns in between."""
    turn_ends = time.monotonic() + _TURN_SECONDS
    for places in joiner.divide_places():
        joiner.flush(*places)
        if time.monotonic() > turn_ends:
            await asyncio.sleep(0)
            turn_ends = time.monotonic() + _TURN_SECONDS
