"""Finds the last record of each key in compacted partitions, so that a restore can leave out the superseded ones.

Memory is bounded. If the keys of all partitions don't fit, some partitions wait for a later round. If those of one
partition don't fit, it is taken in sections, and keeps a key's last record of each: more records, never wrong ones.
"""

from __future__ import annotations

import sys
import zlib
from bisect import bisect_right
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from sluice.kafka.records.codec import Ints, Mask
from sluice.kafka.records.columns import RecordColumns
from sluice.plan.archive.commits import Chunk, PartitionId
from sluice.plan.restore.compaction_limits import CompactionLimits
from sluice.plan.restore.unread_records import BoundarySearch
from sluice.worker.restore.join_chunks_across_commits import JoinedBatches
from sluice.worker.restore.options import RestoreOptions
from sluice.worker.selection.pass_through_or_repack import PartitionSelection

_HASH: Final = np.dtype("S12")
"""SipHash and CRC-32 of a key. Among millions of keys, the chance that two have the same is below one in 10**14."""
_HASH_PARTS: Final = np.dtype([("sip", np.int64), ("crc", np.uint32)])
_REMOVED: Final = -1
"""In place of the offset of a tombstone that is left out with all records of its key before."""
_LEAST_MERGE: Final = 4096


@dataclass(frozen=True)
class KeptRecords:
    """The records to restore of the offsets ``[start, end)``: those at ``offsets``, and all in the ``whole`` ranges.

    Both are ascending.
    """

    start: int
    end: int
    offsets: Ints
    whole: list[tuple[int, int]]

    def has_any(self, first: int, end: int) -> bool:
        """Whether any of the offsets ``[first, end)`` is kept."""
        at = int(self.offsets.searchsorted(first))
        if at < len(self.offsets) and self.offsets[at] < end:
            return True
        at = bisect_right(self.whole, first, key=lambda span: span[1])
        return at < len(self.whole) and self.whole[at][0] < end

    def select(self, offsets: Ints) -> Mask:
        """The mask of those ascending ``offsets`` that are kept."""
        kept = self.offsets.searchsorted(offsets, "right") > self.offsets.searchsorted(offsets)
        for first, end in self.whole:
            kept[offsets.searchsorted(first) : offsets.searchsorted(end)] = True
        return kept


class _LastOffsets:
    """The last offset of each key, by its hash. ``size`` counts the entries, also those that aren't merged yet."""

    def __init__(self) -> None:
        self._hashes: NDArray[np.bytes_] = np.empty(0, _HASH)
        self._offsets: Ints = np.empty(0, np.int64)
        self._waiting: list[tuple[NDArray[np.bytes_], Ints]] = []
        self.size = 0

    def add(self, keys: list[bytes], offsets: Ints) -> None:
        """Add records that follow all others."""
        hashes = np.empty(len(keys), _HASH_PARTS)
        hashes["sip"] = np.fromiter(map(hash, keys), np.int64, len(keys))
        hashes["crc"] = np.fromiter(map(zlib.crc32, keys), np.uint32, len(keys))
        self._waiting.append((hashes.view(_HASH), offsets))
        self.size += len(keys)
        if self.size - len(self._hashes) >= max(_LEAST_MERGE, len(self._hashes) // 8):  # a merge copies all
            self.merge()

    def merge(self) -> Ints:
        """Keep one entry for each key, and return the offsets."""
        if self._waiting:
            newest_first = (np.concatenate(column)[::-1] for column in zip(*self._waiting, strict=True))
            hashes, last = np.unique(next(newest_first), return_index=True)
            offsets, at = next(newest_first)[last], self._hashes.searchsorted(hashes)
            known = at < len(self._hashes)
            known[known] = self._hashes[at[known]] == hashes[known]
            self._offsets[at[known]] = offsets[known]
            if (new := ~known & (offsets != _REMOVED)).any():
                self._hashes = np.insert(self._hashes, at[new], hashes[new])
                self._offsets = np.insert(self._offsets, at[new], offsets[new])
            if not (stays := self._offsets != _REMOVED).all():
                self._hashes, self._offsets = self._hashes[stays], self._offsets[stays]
            self._waiting, self.size = [], len(self._hashes)
        return self._offsets


class CompactedScan:
    """The scan of a partition's offsets ``[start, end)``, which has ``reached`` one of them.

    All records from ``boundary`` on are kept without a scan, and supersede nothing (see `unread_records`). Old
    tombstones below ``tombstones_end`` are left out too. That is right only if nobody has their keys' values.
    """

    def __init__(
        self, place: PartitionId, start: int, end: int, limits: CompactionLimits, tombstones_end: int, boundary: int
    ) -> None:
        self.start, self.end, self.reached = start, end, start
        self.boundary = min(boundary, end)
        self._limits, self._tombstones_end = limits, tombstones_end
        where = f"partition {place.partition} of the topic with the id {place.topic_id}"
        self._selection = PartitionSelection(self.boundary, None, None, sys.maxsize, where)
        self._last = _LastOffsets()
        self._without_key: list[Ints] = []
        self._without_key_count = 0
        self._whole: list[tuple[int, int]] = []
        self._old_end = 0

    @property
    def size(self) -> int:
        """The number of entries that it holds."""
        return self._last.size + self._without_key_count

    def note_chunk(self, chunk: Chunk) -> None:
        """Note the day on which a chunk was archived. Kafka had all its records by then, whatever their timestamps."""
        if chunk.key.day < self._limits.tombstones_before:
            self._old_end = max(self._old_end, chunk.end)

    def add(self, batches: JoinedBatches) -> None:
        """Scan the next batches. Raises `CorruptBatchError`."""
        self.keep_until(batches.first)
        for group, _, _ in self._selection.groups(batches.data, batches.first, (), frozenset()):
            for columns, in_range in self._selection.opened_in_parts(group, batches.first) if group else ():
                if self.reached < self.end:
                    self._add_records(columns, np.flatnonzero(in_range))
        self.reached = max(self.reached, min(batches.end, self.boundary))
        if self.reached >= self.boundary:
            self.keep_until(self.end)

    def keep_until(self, offset: int) -> None:
        """Keep all records before ``offset`` that weren't scanned. Damaged or missing ones may be back for the copy."""
        if offset > self.reached:
            follows = self._whole and self._whole[-1][1] == self.reached
            self._whole.append((self._whole.pop()[0] if follows else self.reached, offset))
            self.reached, self._tombstones_end = offset, 0  # these records may be the values of later tombstones

    def merge(self) -> None:
        """Free the entries of superseded records."""
        self._last.merge()

    def finish(self) -> KeptRecords:
        """The records to keep, as far as the scan has come."""
        offsets = np.concatenate([self._last.merge(), *self._without_key])
        offsets.sort()
        return KeptRecords(self.start, self.reached, offsets, self._whole)

    def _add_records(self, columns: RecordColumns, chosen: Ints) -> None:
        recent = None
        if (until_ms := self._limits.until_ms) is not None:
            times = columns.timestamps[chosen]
            if len(too_recent := np.flatnonzero((times > until_ms) | (times < 0))):
                recent, chosen = int(columns.offsets[chosen[too_recent[0]]]), chosen[: too_recent[0]]
        has_key = columns.key_sizes[chosen] >= 0
        if not has_key.all():
            self._without_key.append(columns.offsets[chosen[~has_key]])
            self._without_key_count += len(self._without_key[-1])
            chosen = chosen[has_key]
        offsets, begins = columns.offsets[chosen], columns.keys[chosen]
        is_removed = (columns.value_sizes[chosen] < 0) & (offsets < min(self._old_end, self._tombstones_end))
        spans = map(slice, begins.tolist(), (begins + columns.key_sizes[chosen]).tolist())
        self._last.add(list(map(columns.data.__getitem__, spans)), np.where(is_removed, _REMOVED, offsets))
        if recent is not None:
            self.reached = recent
            self.keep_until(self.end)


class KeyScans:
    """One round of scans: those that are ``running``, and the ``results`` of the others.

    The ``searches`` for the partitions' boundaries come before the first round, and serve all rounds.
    """

    def __init__(self, options: RestoreOptions) -> None:
        self._compacted, self._most_keys = options.compacted, options.most_keys
        self.searches: dict[PartitionId, BoundarySearch] = {}
        self.running: dict[PartitionId, CompactedScan] = {}
        self.results: dict[PartitionId, KeptRecords] = {}
        self._size = 0

    def begin_round(
        self, ranges: Mapping[PartitionId, tuple[int, int]], tombstone_ends: Mapping[PartitionId, int]
    ) -> None:
        """Forget the former round, and scan these ranges."""
        self.results, self._size = {}, 0
        self.running = {
            place: CompactedScan(
                place, *span, self._compacted[place.topic_id], tombstone_ends[place], self.searches[place].boundary
            )
            for place, span in ranges.items()
        }

    def add(self, batches: JoinedBatches) -> None:
        """Scan a partition's next batches, if its scan still runs. Raises `CorruptBatchError`."""
        if (scan := self.running.get(batches.place)) is None:
            return
        before = scan.size
        scan.add(batches)
        self._size += scan.size - before
        if scan.reached >= scan.end:
            self._finish([batches.place])
        if self._size > self._most_keys:
            self._make_room()

    def end_round(self) -> None:
        """End the scans that have reached the last chunk of their ranges."""
        for scan in self.running.values():
            scan.keep_until(scan.end)
        self._finish(list(self.running))

    def _finish(self, places: Iterable[PartitionId]) -> None:
        for place in places:
            scan = self.running.pop(place)
            before, self.results[place] = scan.size, scan.finish()
            self._size += len(self.results[place].offsets) - before

    def _make_room(self) -> None:
        """Put off scans until half of the room is free. The only scan of a round ends where it is."""
        for scan in self.running.values():
            scan.merge()
        done = sum(len(kept.offsets) for kept in self.results.values())
        self._size = done + sum(scan.size for scan in self.running.values())
        if self._size <= self._most_keys * 7 // 8:
            return
        if len(self.running) == 1 and not self.results:
            self._finish(list(self.running))
            return
        size = done
        staying: dict[PartitionId, CompactedScan] = {}
        for place, scan in sorted(self.running.items(), key=lambda item: -item[1].size):
            is_first = not staying and not self.results
            if is_first or (size + scan.size <= self._most_keys // 2 and len(staying) < len(self.running) // 2):
                size, staying[place] = size + scan.size, scan
        self.running, self._size = staying, size
