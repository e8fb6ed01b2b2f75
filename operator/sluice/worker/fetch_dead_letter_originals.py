"""Dead letters of share groups point to their original records. This reads the originals before selection."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

import numpy as np

from sluice.kafka.records.batch import AbortedTransaction
from sluice.kafka.records.codec import Ints, Mask
from sluice.kafka.records.column_row_conversion import read_row
from sluice.kafka.records.columns import RecordColumns
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import WorkerLimits
from sluice.worker.deduplication_scans import PartitionScan, ScanCallbacks, resume_scans, run_scans
from sluice.worker.partition import PartitionCopy
from sluice.worker.selection.dead_letter_origin import RecordOrigin
from sluice.worker.selection.deduplication_hash_table import EntryBudget, KeyTable
from sluice.worker.selection.pass_through_or_repack import Follow, PartitionSelection
from sluice.worker.selection.record_rules import NO_RULES
from sluice.worker.selection.share_group_originals import OriginalRestorer
from sluice.worker.source import BatchSource, SearchableSource

_TOGETHER: Final = 64
"""Pointers that are followed at once."""
_MOST_BYTES: Final = 8 * 1024 * 1024
"""Limit on the originals kept in memory, since each pointer may stand for a large record."""
_FETCH_BYTES: Final = 256 * 1024
_NEAR: Final = 1000
"""Largest gap between two wanted offsets that is read through instead of starting another scan."""
_ANY_SIZE: Final = 2**31 - 1


class _Pointers:
    """Follows the pointers of one partition's dead letters; ``target`` has the topics that are pointed to."""

    def __init__(
        self,
        originals: OriginalRestorer,
        selection: PartitionSelection,
        target: SearchableSource,
        limits: WorkerLimits,
        watch: ScanCallbacks,
    ) -> None:
        self._originals = originals
        self._selection = replace(selection, rules=NO_RULES, routing=None)  # rules judge what is pointed to
        self._target = target
        self._limits = replace(limits, fetch_bytes=_FETCH_BYTES)
        self._watch = watch

    async def follow(self, data: memoryview, position: int, aborted: Sequence[AbortedTransaction]) -> int:
        """Read the originals that the dead letters in ``data`` point to. Returns the offset up to which that is done.

        Raises as `run_scans`, and `PartitionSelection.opened`.
        """
        originals = self._originals.found
        originals.clear()
        waiting: list[RecordOrigin] = []
        for offset, origin in self._pointers(data, position, aborted):
            if len(waiting) == _TOGETHER:
                await self._read(waiting)
                waiting = []
                if sum(len(row.data) for row in originals.values()) > _MOST_BYTES:
                    return offset
            waiting.append(origin)
        await self._read(waiting)
        return self._selection.end

    def _pointers(
        self, data: memoryview, position: int, aborted: Sequence[AbortedTransaction]
    ) -> Iterator[tuple[int, RecordOrigin]]:
        for batches, at, _ in self._selection.groups(data, position, aborted, frozenset()):
            if not batches:
                continue
            for columns, wanted in self._selection.opened_in_parts(batches, at):
                for index, origin in self._originals.find_origins(columns, wanted):
                    yield int(columns.offsets[index]), origin

    async def _read(self, origins: Sequence[RecordOrigin]) -> None:
        """Read the records at these origins, if they still exist."""
        offsets: dict[TopicPartition, set[int]] = defaultdict(set)
        for topic, partition, offset in origins:
            if offset is not None and partition < self._target.count_partitions(topic):
                offsets[TopicPartition(topic, partition)].add(offset)
        for place in offsets.keys() - self._originals.begins_ms.keys():
            if (time := await self._target.first_time(place)) is not None:
                self._originals.begins_ms[place] = time
        # The offsets are grouped into runs. Each round scans the next run of every partition that still has one.
        unread_runs = {place: _runs(sorted(wanted)) for place, wanted in offsets.items()}
        while scans := [self._build_scan(place, runs.pop(0)) for place, runs in unread_runs.items() if runs]:
            await run_scans(self._target, scans, self._limits, self._watch)

    def _build_scan(self, place: TopicPartition, run: Ints) -> PartitionScan:
        selection = PartitionSelection(
            end=int(run[-1]) + 1, from_ms=None, to_ms=None, max_batch_bytes=_ANY_SIZE, where=str(place)
        )
        take = partial(self._take, place, run)
        return PartitionScan(
            topic_id=self._originals.topic_ids[place.topic],
            place=place,
            position=int(run[0]),
            selection=selection,
            take=take,
        )

    def _take(self, place: TopicPartition, run: Ints, columns: RecordColumns, there: Mask) -> None:
        for index in np.nonzero(there & np.isin(columns.offsets, run))[0].tolist():
            origin = RecordOrigin(place.topic, place.partition, int(columns.offsets[index]))
            self._originals.found[origin] = read_row(columns, index)


class PointerScans:
    """Finds dead letters that point to the same record. A worker scans once, and keeps the result across sessions."""

    def __init__(self, limits: WorkerLimits) -> None:
        self._limits = limits
        room = EntryBudget()
        self._last: dict[TopicPartition, KeyTable] = defaultdict(lambda: KeyTable(room.take))
        self._reached: dict[TopicPartition, int] = {}

    def make_follower(
        self, selection: PartitionSelection, target: SearchableSource, watch: ScanCallbacks
    ) -> Follow | None:
        """Make the function that follows a partition's pointers; None unless its dead letters may be pointers."""
        if selection.routing is None or selection.routing.originals is None:
            return None
        return _Pointers(selection.routing.originals, selection, target, self._limits, watch).follow

    async def learn(self, source: BatchSource, partitions: Sequence[PartitionCopy], watch: ScanCallbacks) -> None:
        """Scan the rest of the range for each original's last dead letter. Raises as `run_scans`."""
        scans = []
        for p in partitions:
            if p.selection.routing is not None and (originals := p.selection.routing.originals) is not None:
                originals.last = self._last[p.source]
                topic_id, take = p.route.source_id, originals.learn
                scans.append(
                    PartitionScan(
                        topic_id=topic_id,
                        place=p.source,
                        position=p.position,
                        selection=p.selection,
                        take=take,
                        follow=p.follow,
                    )
                )
        await resume_scans(source, scans, self._reached, self._limits, watch)


def _runs(offsets: Sequence[int]) -> list[Ints]:
    """Split sorted offsets into runs, at gaps larger than `_NEAR`."""
    some = np.array(offsets, np.int64)
    return np.split(some, np.flatnonzero(np.diff(some) > _NEAR) + 1)
