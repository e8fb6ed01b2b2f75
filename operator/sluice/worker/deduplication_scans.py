"""Scans of partitions that read their records without copying them, as deduplication needs."""

import asyncio
import time
from collections.abc import Callable, Sequence
from contextlib import aclosing
from dataclasses import dataclass, replace
from itertools import groupby
from typing import TYPE_CHECKING

from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.records.batch import RecordBatch
from sluice.kafka.records.leader_epochs import LeaderEpochs
from sluice.plan.replay.position.restore_stall_reason import RestoreNote
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import WorkerLimits
from sluice.worker.errors import GaveUpError
from sluice.worker.selection.pass_through_or_repack import Follow, PartitionSelection
from sluice.worker.source import BatchSource, FetchedBatches, MissingOffsets, WantedBatches

if TYPE_CHECKING:
    from sluice.kafka.records.codec import Mask
    from sluice.kafka.records.columns import RecordColumns


@dataclass(frozen=True, slots=True)
class ScanCallbacks:
    """A scan's callbacks: ``goes_on`` returns whether to continue, and ``moved`` is called on progress."""

    goes_on: Callable[[], bool]
    moved: Callable[[], None]


@dataclass(slots=True, kw_only=True)
class PartitionScan:
    """A scan of one partition from ``position`` to the end of ``selection``. ``take`` receives the records.

    Records of the producers ``without`` go to ``take_without`` instead, or are passed over.
    ``follow`` as in `PartitionCopy`.
    """

    topic_id: str
    place: TopicPartition
    position: int
    selection: PartitionSelection
    take: Callable[[RecordColumns, Mask], None]
    without: frozenset[int] = frozenset()
    take_without: Callable[[RecordColumns, Mask], None] | None = None
    follow: Follow | None = None

    @property
    def left(self) -> int:
        """The number of offsets that are still to be read."""
        return max(0, self.selection.end - self.position)

    async def advance(self, part: FetchedBatches | MissingOffsets) -> None:
        """Take the fetched batches, and move past them."""
        if isinstance(part, MissingOffsets):  # if the lost records had to be copied, the copy itself reports it
            self.position = self.selection.end if part.first is None else min(part.first, self.selection.end)
            return
        selection, before = self.selection, self.position
        if self.follow is not None:
            selection = replace(selection, end=await self.follow(part.records, before, part.aborted))
        unread = self.without if self.take_without is None else frozenset()
        for batches, position, following in selection.groups(part.records, before, part.aborted, unread):
            for take, some in groupby(batches, self._choose_receiver):
                for columns, there in selection.opened_in_parts(list(some), position):
                    take(columns, there)
                    await asyncio.sleep(0)
            self.position = following

    def _choose_receiver(self, batch: RecordBatch) -> Callable[[RecordColumns, Mask], None]:
        return self.take_without if self.take_without is not None and batch.producer_id in self.without else self.take


async def run_scans(
    source: BatchSource, scans: Sequence[PartitionScan], limits: WorkerLimits, watch: ScanCallbacks
) -> None:
    """Run the scans to their ends, or until ``watch`` stops them. Records that expire meanwhile are skipped.

    Raises:
        DoubtError: the source can't be read now.
        GaveUpError: nothing comes.
        CorruptBatchError: bytes are damaged.
    """
    unread = {scan.place: scan for scan in scans if scan.left}
    groups = [{place: unread[place] for place in group} for group in source.group(unread)]
    await run_concurrently(*(_scan_group(source, group, limits, watch) for group in groups))


async def resume_scans(
    source: BatchSource,
    scans: Sequence[PartitionScan],
    reached: dict[TopicPartition, int],
    limits: WorkerLimits,
    watch: ScanCallbacks,
) -> None:
    """Run scans from the offsets that earlier sessions have ``reached``, and update those even on failure."""
    for scan in scans:
        scan.position = max(scan.position, reached.get(scan.place, 0))
    try:
        await run_scans(source, scans, limits, watch)
    finally:
        reached.update((scan.place, scan.position) for scan in scans)


async def _scan_group(
    source: BatchSource, scans: dict[TopicPartition, PartitionScan], limits: WorkerLimits, watch: ScanCallbacks
) -> None:
    """Read the partitions of one group, such as those of one broker, until their scans end or ``watch`` stops.

    Raise `GaveUpError` if no scan advances for too long.
    """
    last_progress = time.monotonic()
    turn = 0
    while watch.goes_on():
        unread = [scan for scan in scans.values() if scan.left]
        if not unread:
            return
        # The first partition of a request may fill the whole response, so the partitions take turns at being first.
        turn = (turn + 1) % len(unread)
        left_before = sum(scan.left for scan in unread)
        size = 1 if left_before == 1 else limits.fetch_bytes  # a single record needs a single batch
        in_turn = unread[turn:] + unread[:turn]
        wanted = [WantedBatches(scan.topic_id, scan.place, scan.position, size, LeaderEpochs()) for scan in in_turn]
        async with aclosing(source.read(wanted, limits.fetch_bytes)) as parts:
            async for place, part in parts:
                if not isinstance(part, RestoreNote):
                    await scans[place].advance(part)
        if sum(scan.left for scan in unread) < left_before:
            last_progress = time.monotonic()
            watch.moved()
        elif time.monotonic() - last_progress > limits.stall_seconds:
            waiting = [f"{scan.place} at offset {scan.position} of {scan.selection.end}" for scan in unread]
            raise GaveUpError(
                f"no records arrived for {limits.stall_seconds} s during the scan of these partitions:"
                f" {', '.join(waiting[:5])}"
            )
