"""Reads batches from the source in advance, and queues the selected records by partition while the buffer has room."""

import asyncio
import contextlib
import math
import time
from bisect import bisect_right
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.records.leader_epochs import ReplacedError
from sluice.plan.replay.position.offset_metadata import InvalidSample
from sluice.plan.replay.position.restore_stall_reason import RestoreNote
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import WorkerLimits
from sluice.worker.errors import RangeLostError, TooScatteredError
from sluice.worker.pace.rate import RateLimit
from sluice.worker.partition import PartitionCopy
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.selected_batches import NOTHING, OutputBatch
from sluice.worker.source import BatchSource, FetchedBatches, MissingOffsets, WantedBatches

_LONGEST_TURN: Final = 0.02
"""Seconds after which sending and answers get their turn."""
_SMALLEST_SHARE: Final = 1024 * 1024
_LITTLE: Final = 64 * 1024
"""Fetch size for a partition with an empty queue when the buffer is full. Brokers send at least a whole batch."""
_RECHECK_SECONDS: Final = 1.0
"""The longest wait for room in the buffer. A new pace may make room though nothing was written."""
_AHEAD_SECONDS: Final = 4.0
"""With a maximum rate, the time for which each partition's batches are queued. The rest of a fetch is split later,
since split batches take many times the memory."""
_LONG_GAP: Final = 1000
"""Offsets of a gap that aren't worth fetching. One old dead letter may wait before millions that were sent."""


class Feeder:
    """Fills the queues of one session's partitions, with one loop for each of the source's groups."""

    def __init__(
        self,
        source: BatchSource,
        partitions: Sequence[PartitionCopy],
        limits: WorkerLimits,
        rate: RateLimit,
        on_data: Callable[[], None],
        skip_expired: bool = False,
    ) -> None:
        """``skip_expired``: whether to go on behind records that the source has deleted."""
        self._source = source
        self._limits = limits
        self._rate = rate
        self._on_data = on_data
        self._skip_expired = skip_expired
        self._partitions = {p.source: p for p in partitions}
        self._unopened = all(p.selection.keeps_whole for p in partitions)
        self._share = max(_SMALLEST_SHARE, limits.fetch_bytes // max(1, len(partitions)))
        self._released = asyncio.Event()
        self._rests: dict[PartitionCopy, tuple[Iterator[OutputBatch], int]] = {}
        """The batches of a partition's last fetch that aren't queued yet, and the bytes of that fetch."""
        self.queued_bytes = 0
        """Bytes fetched and not yet acknowledged by the target."""

    def release(self, size: int) -> None:
        """Free ``size`` bytes of the buffer, since the target has acknowledged them."""
        self.queued_bytes -= size
        self._released.set()
        self._released = asyncio.Event()  # for those who wait from now on

    async def run(self) -> None:
        """Fetch all partitions to their ends.

        Raises:
            RangeLostError: the source's retention passed the position, and that isn't to be skipped; or the source lost
                records that were copied.
            TooScatteredError: a Redrive has queued all the dead letters that it can record.
            DoubtError: the source can't be read now.
        """
        groups = self._source.group(p.source for p in self._partitions.values() if p.wants_data)
        try:
            await run_concurrently(*(self._feed([self._partitions[place] for place in group]) for group in groups))
        except RangeLostError:
            while self._rests:  # these records may be gone from the source, too
                if not await self._queue_rests(list(self._rests)):
                    await self._await_room()
            raise
        if stopped := next((p for p in self._partitions.values() if p.is_too_scattered), None):
            raise TooScatteredError(
                f"{stopped.source}: the Redrive stopped at offset {stopped.fetch_offset}, because it can't record more "
                "separate ranges of sent dead letters. The others are still waiting",
                advice="To send the rest, create the same Redrive with another name. If it accepts CopiedBefore, also "
                "start its range at status.progress.positions",
            )

    async def _feed(self, partitions: list[PartitionCopy]) -> None:
        """Fetch and queue batches until none of these partitions needs more data.

        The order of the partitions rotates in each round, so that none of them is always last.
        """
        turn = 0
        while unread := [p for p in partitions if p.wants_data]:
            if self._rests and await self._queue_rests(unread):
                continue
            if any(self._skip_long_gap(p) for p in unread if p not in self._rests):
                continue
            turn = (turn + 1) % len(unread)
            wanted = [p for p in unread[turn:] + unread[:turn] if p not in self._rests and _needs_batches(p)]
            ready, share = self._choose_ready(wanted)
            if ready:
                await self._fetch([_want_batches(p, share) for p in ready])
                await asyncio.sleep(0)
            else:
                await self._await_room()

    def _skip_long_gap(self, partition: PartitionCopy) -> bool:
        """Move past a long gap without fetching it. Returns whether the partition was in one."""
        following = partition.selection.gaps.skip(partition.fetch_offset)
        if following - partition.fetch_offset < _LONG_GAP:
            return False
        partition.selection.epochs.skip(partition.fetch_offset)
        partition.queue_batch(OutputBatch(NOTHING, 0, following))
        self._on_data()
        return True

    async def _await_room(self) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(_RECHECK_SECONDS):
                await self._released.wait()

    @property
    def _fetch_bytes(self) -> int:
        """Bytes to ask for at once. Compressed batches that are split for a rhythm become many times as large."""
        return self._limits.fetch_bytes if self._rate.rhythm is None else min(_SMALLEST_SHARE, self._limits.fetch_bytes)

    def _choose_ready(self, wanted: Sequence[PartitionCopy]) -> tuple[list[PartitionCopy], int]:
        """The partitions of ``wanted`` whose queues have room, and the bytes to fetch for each.

        In the original rhythm, a partition with an empty queue is always served: others may fill the buffer for hours.
        """
        room, rhythm = self.queued_bytes < self._limits.buffer_bytes, self._rate.rhythm is not None
        most = self._limits.fetch_bytes
        if rhythm:
            most = min(most, self._limits.buffer_bytes // (2 * len(self._partitions)))
        if room and (ready := [p for p in wanted if p.queued_bytes < most]):
            return ready, min(self._share, most)
        return [p for p in wanted if rhythm and not p.queue], min(_LITTLE, most)

    async def _fetch(self, wanted: Sequence[WantedBatches]) -> None:
        """Read once from the source, queue or record each partition's answer, and report any progress."""
        moved = False
        async with contextlib.aclosing(self._source.read(wanted, self._fetch_bytes, unopened=self._unopened)) as parts:
            async for place, part in parts:
                partition = self._partitions[place]
                before = partition.fetch_offset
                if isinstance(part, MissingOffsets):
                    self.queued_bytes += partition.queue_batch(self._step_over(partition, *part))
                elif isinstance(part, RestoreNote):
                    partition.note, moved = partition.note.update(part), True
                else:
                    await self._select(partition, part)
                moved = moved or partition.fetch_offset > before
        if moved:
            self._on_data()

    async def _select(self, partition: PartitionCopy, part: FetchedBatches) -> None:
        """Queue the selected records of a fetch, stopping at the partition's next bookmark.

        If Kafka has replaced records, queue those before the replacement, and then raise an error.
        """
        if partition.refresh is not None:
            await partition.refresh()
        start = partition.fetch_offset
        selection = partition.selection
        if partition.follow is not None:
            selection = replace(selection, end=await partition.follow(part.records, start, part.aborted))
        if part.select is not None:
            selection = replace(selection, select=part.select)
        bookmarks = partition.bookmarks
        next_bookmark = bisect_right(bookmarks, start)
        if next_bookmark < len(bookmarks) and bookmarks[next_bookmark] < selection.end:
            selection = replace(selection, end=bookmarks[next_bookmark])  # the rest is read again
        try:
            await self._queue(partition, selection, part)
        except ReplacedError as replaced:
            if replaced.offset > start:
                await self._queue(partition, replace(selection, end=replaced.offset), part)
            raise _explain_replaced(partition.source, max(replaced.offset, start)) from None

    async def _queue(self, partition: PartitionCopy, selection: PartitionSelection, part: FetchedBatches) -> None:
        if partition.recording is None:
            batches = selection.output_batches(part.records, partition.fetch_offset, part.aborted, part.piped)
        else:
            batches = partition.recording.select(selection, part.records, partition.fetch_offset, part.aborted)
        if not await self._queue_batches(partition, batches):
            self._rests[partition] = batches, len(part.records)
            self.queued_bytes += len(part.records)

    async def _queue_rests(self, partitions: Sequence[PartitionCopy]) -> bool:
        """Queue more of the last fetch for those ``partitions`` that need it. Returns whether any did."""
        needy = [p for p in partitions if p in self._rests and _needs_batches(p)]
        for partition in needy:
            batches, size = self._rests[partition]
            if await self._queue_batches(partition, batches):
                del self._rests[partition]
                self.release(size)
            self._on_data()
        return bool(needy)

    async def _queue_batches(self, partition: PartitionCopy, batches: Iterator[OutputBatch]) -> bool:
        """Queue batches until the partition has enough. Returns whether none is left."""
        begun = time.monotonic()
        for batch in batches:
            self.queued_bytes += partition.queue_batch(batch)
            if not _needs_batches(partition) and partition.wants_data:
                return False
            if time.monotonic() - begun > _LONGEST_TURN:  # batches that are opened take their time
                self._on_data()
                await asyncio.sleep(0)
                begun = time.monotonic()
        return True

    def _step_over(self, partition: PartitionCopy, first: int | None, fate: str, damaged_object: str) -> OutputBatch:
        """Return an empty batch that skips missing offsets up to ``first``, or raise `RangeLostError` if not allowed.

        ``first`` is None if the source ends before the wanted offset. ``fate`` describes what happened to the offsets,
        and is empty if retention deleted them. If ``damaged_object`` specifies the archive's object that contained
        them, they count as invalid instead of expired.
        """
        lost_from = partition.fetch_offset
        if first is None:
            raise RangeLostError(
                f"{partition.source}: offset {lost_from} is part of the plan, but the source now ends before that "
                "offset. The source has lost records since the plan was made, because of an unclean leader election "
                "or because the topic was created again"
            )
        until = min(first, partition.end)
        if (after_gap := partition.selection.gaps.skip(lost_from)) > lost_from:  # the plan leaves these offsets out
            partition.selection.epochs.skip(lost_from)
            return OutputBatch(NOTHING, 0, min(until, after_gap))
        if not self._skip_expired:
            fate = fate or (
                f"were deleted from the source before they were copied (the partition now starts at offset {first}). "
                "To keep the remaining records, increase the source's retention"
            )
            raise RangeLostError(
                f"{partition.source}: offsets {lost_from} to {until - 1} {fate}",
                advice="To continue without them, delete this ReplayJob and apply it again with "
                "spec.source.onExpired: Skip",
            )
        partition.selection.epochs.skip(lost_from)
        if damaged_object:
            sample = InvalidSample(lost_from, damaged_object)
            return OutputBatch(NOTHING, 0, until, invalid=until - lost_from, samples=(sample,))
        return OutputBatch(NOTHING, 0, until, expired=until - lost_from)


def _needs_batches(p: PartitionCopy) -> bool:
    """Whether the maximum rate, if there is one, calls for more batches in the queue. A routed set is queued whole."""
    return p.queued_seconds < _AHEAD_SECONDS or not p.queue[-1].ends


def _want_batches(p: PartitionCopy, share: int) -> WantedBatches:
    """Ask for about ``share`` bytes in whole batches: brokers cut the last one off, and send it again."""
    batch = p.batch_bytes
    size = share if batch >= share or not batch else math.ceil(share / batch) * batch + batch // 16
    return WantedBatches(p.route.source_id, p.source, p.fetch_offset, size, p.selection.epochs)


def _explain_replaced(place: TopicPartition, offset: int) -> RangeLostError:
    """The source's log has other records than when the range was frozen."""
    return RangeLostError(
        f"{place}: the source lost the planned records from offset {offset} onward in an unclean leader election, and "
        "other records now have their offsets. All earlier records were copied",
        advice="To copy the source's current records, create a ReplayJob with a different name whose range starts at "
        "status.progress.positions",
    )
