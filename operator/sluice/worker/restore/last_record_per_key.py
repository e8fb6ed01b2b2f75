"""Finds the last record of each key in compacted partitions, so that a restore can leave out the superseded ones.

Memory is bounded, and the result doesn't depend on it. A *pass* reads the partitions, and finds the last records of as
many keys as fit into a `LastOffsetTable`: those of the first partitions, and of a share of the next one. The following
pass continues with the other keys. A *round* consists of passes until all keys are done, or until the records that were
found fill their share of the memory. These records are then copied, and the rest waits for another round.
"""

import sys
from collections.abc import Mapping
from typing import Final

import numpy as np

from sluice.kafka.records.codec import Ints
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.key_table import KeySpace, LastOffsetTable
from sluice.plan.archive.commits import Chunk, PartitionId
from sluice.plan.restore.compaction_limits import CompactionLimits, divide_scan_memory
from sluice.plan.restore.unread_records import BoundarySearch
from sluice.worker.restore.join_chunks_across_commits import JoinedBatches
from sluice.worker.restore.kept_records import KeptRecords
from sluice.worker.restore.options import RestoreOptions
from sluice.worker.selection.pass_through_or_repack import PartitionSelection

_FULL_PERCENT: Final = 75
"""A round ends when its results take so much of their memory, since the next partition needs some room."""


class CompactedScan:
    """The scan of the offsets ``[start, end)`` of the round's partition ``number``. The pass has ``reached`` one.

    All records from ``boundary`` on are kept without a scan, and supersede nothing (see `unread_records`). Old
    tombstones below ``tombstones_end`` are left out too. That is right only if nobody has their keys' values.
    """

    def __init__(
        self,
        place: PartitionId,
        number: int,
        span: tuple[int, int],
        limits: CompactionLimits,
        tombstones_end: int,
        boundary: int,
    ) -> None:
        self.number = number
        self.start, self.end = span
        self.boundary = min(boundary, self.end)
        self._limits = limits
        self._tombstones_end = tombstones_end
        where = f"partition {place.partition} of the topic with the id {place.topic_id}"
        self._selection = PartitionSelection(
            end=self.boundary, from_ms=None, to_ms=None, max_batch_bytes=sys.maxsize, where=where
        )
        self.begin_pass()

    def begin_pass(self) -> None:
        """Start at the first offset."""
        self.reached = self.start
        self.whole: list[tuple[int, int]] = []
        """The ranges that this pass keeps without a scan."""
        self._old_end = 0

    def note_chunk(self, chunk: Chunk) -> None:
        """Note the day on which a chunk was archived. Kafka had all its records by then, whatever their timestamps."""
        if chunk.key.day < self._limits.tombstones_before:
            self._old_end = max(self._old_end, chunk.end)

    def add(self, batches: JoinedBatches, table: LastOffsetTable) -> None:
        """Scan the next batches. Raises `CorruptBatchError`."""
        self.keep_until(batches.first)
        for group, _, _ in self._selection.groups(batches.data, batches.first, (), frozenset()):
            if not group:
                continue
            for columns, in_range in self._selection.opened_in_parts(group, batches.first):
                if self.reached < self.end:
                    self._add_records(columns, np.flatnonzero(in_range), table)
        self.reached = max(self.reached, min(batches.end, self.boundary))
        if self.reached >= self.boundary:
            self.keep_until(self.end)

    def keep_until(self, offset: int) -> None:
        """Keep all records before ``offset`` that weren't scanned. Damaged or missing ones may be back for the copy."""
        if offset > self.reached:
            follows = self.whole and self.whole[-1][1] == self.reached
            self.whole.append((self.whole.pop()[0] if follows else self.reached, offset))
            self.reached = offset

    def measure_progress(self, table: LastOffsetTable) -> int:
        """The offset that divides the range as the work of all passes is divided into done and left."""
        width = table.space.width
        first_slot = self.number * width
        earlier = max(0, table.first - first_slot)
        current = max(0, min(width, table.end - first_slot) - earlier)
        return self.start + (earlier * (self.end - self.start) + current * (self.reached - self.start)) // width

    def _add_records(self, columns: RecordColumns, chosen: Ints, table: LastOffsetTable) -> None:
        """Enter the records at the indexes ``chosen`` into the table of each key's last offset.

        The scan stops at the first record that is too recent to be compacted or has no timestamp, and all records from
        there on are kept. Old tombstones are marked as removable.
        """
        recent = None
        if (until_ms := self._limits.until_ms) is not None:
            times = columns.timestamps[chosen]
            if len(too_recent := np.flatnonzero((times > until_ms) | (times < 0))):
                recent = int(columns.offsets[chosen[too_recent[0]]])
                chosen = chosen[: too_recent[0]]
        # Records that weren't scanned may be the values of later tombstones.
        removable_end = 0 if self.whole else min(self._old_end, self._tombstones_end)
        is_tombstone = (columns.value_sizes[chosen] < 0) & (columns.key_sizes[chosen] >= 0)
        table.add(self.number, columns, chosen, is_tombstone & (columns.offsets[chosen] < removable_end))
        if recent is not None:
            self.reached = recent
            self.keep_until(self.end)


class KeyScans:
    """One round of scans in the restore point of ``commit``, and its ``results``.

    ``running`` are the scans for which the pass still needs records. The ``searches`` for the partitions' boundaries
    come before the first round, and serve all rounds.
    """

    def __init__(self, options: RestoreOptions) -> None:
        self._compacted = options.compacted
        self._memory = divide_scan_memory(options.most_keys)
        self.searches: dict[PartitionId, BoundarySearch] = {}
        self.commit = 0
        self.running: dict[PartitionId, CompactedScan] = {}
        self.results: dict[PartitionId, KeptRecords] = {}
        self._unfinished: dict[PartitionId, CompactedScan] = {}
        self._partial: KeptRecords | None = None
        """The records that earlier passes have found in the first unfinished partition."""
        self._table: LastOffsetTable

    @property
    def is_scanning(self) -> bool:
        """Whether the round needs the rest of a pass, or another pass."""
        return bool(self._unfinished)

    def begin_round(
        self, commit: int, ranges: Mapping[PartitionId, tuple[int, int]], tombstone_ends: Mapping[PartitionId, int]
    ) -> None:
        """Forget the previous round, and scan these ranges."""
        self.commit = commit
        self.results = {}
        self._unfinished = {
            place: CompactedScan(
                place,
                number,
                span,
                self._compacted[place.topic_id],
                tombstone_ends[place],
                self.searches[place].boundary,
            )
            for number, (place, span) in enumerate(ranges.items())
        }
        self._begin_pass(KeySpace(list(ranges.values())), 0)

    def add(self, batches: JoinedBatches) -> None:
        """Scan a partition's next batches, if its scan still runs. Raises `CorruptBatchError`."""
        if (scan := self.running.get(batches.place)) is None:
            return
        table = self._table
        before = table.end
        scan.add(batches, table)
        if scan.reached >= scan.end:
            del self.running[batches.place]
        if table.end < before:
            self.running = {place: other for place, other in self.running.items() if table.reaches(other.number)}

    def measure_progress(self) -> dict[PartitionId, int]:
        """For each partition of the pass, the offset that `RestoreNote.scanned` reports."""
        table = self._table
        return {
            place: scan.measure_progress(table)
            for place, scan in self._unfinished.items()
            if table.reaches(scan.number)
        }

    def end_pass(self) -> None:
        """Collect the results of a finished pass, and start the next pass unless the round is over.

        A pass reads the partitions once, and finds the last records of as many keys as fit into its table. Partitions
        whose keys are all done move to ``results``. One partition may be only partly done, and its records remain in
        ``_partial``.
        """
        table = self._table
        found = table.finish()
        for place, scan in list(self._unfinished.items())[: len(found)]:
            scan.keep_until(scan.end)
            kept = self._partial or KeptRecords(scan.start, scan.end, scan.whole)
            self._partial = None
            # `whole` lists the ranges that a pass keeps without scanning them.
            if kept.whole != scan.whole:
                # An object was lost or came back. A value that one pass keeps unseen needs its tombstone, which
                # another pass may have removed, so all passes of a partition must have read the same records.
                self._begin_pass(table.space, scan.number * table.space.width)
                return
            kept.add(found.pop(scan.number))
            if table.completes(scan.number):
                self.results[place] = kept
                del self._unfinished[place]
            else:
                self._partial = kept
        # The round ends when all partitions are finished, or when the results have nearly filled their memory.
        used = sum(kept.size for kept in self.results.values())
        if not self._unfinished or used * 100 > self._memory.result_bytes * _FULL_PERCENT:
            self._unfinished = {}
            self.running = {}
            self._partial = None
            return
        if self._partial is not None:
            self._partial.shorten(self._memory.result_bytes - used)
        self._begin_pass(table.space, table.end)

    def _begin_pass(self, space: KeySpace, first_slot: int) -> None:
        self._table = LastOffsetTable(space, first_slot, self._memory.keys)
        self.running = dict(self._unfinished)
        for scan in self.running.values():
            scan.begin_pass()
