"""Compact tables for deduplication, which store keys as hashes and offsets as intervals to save memory."""

from collections.abc import Callable
from typing import Final

import numpy as np

from sluice.kafka.record_errors import RefusedError
from sluice.kafka.records.codec import Ints, Mask
from sluice.kafka.records.columns import RecordColumns
from sluice.plan.replay.planning.deduplication_memory_limit import ADVICE, MOST_ENTRIES

LOWEST: Final = np.iinfo(np.int64).min
_SETTLE: Final = 65_536
"""So many are gathered before they are merged, or an eighth of what there is: merging copies all of it."""
_SHARE: Final = 8


class EntryBudget:
    """Budget of entries that a worker may still store."""

    def __init__(self, most: int = MOST_ENTRIES) -> None:
        self._most = most
        self._taken = 0

    def take(self, entries: int) -> None:
        """Charge ``entries`` to the budget; a negative number frees them.

        Raises:
            RefusedError: it is too much for one worker.
        """
        self._taken += entries
        if self._taken > self._most:
            raise RefusedError(
                f"the partitions of this worker have more than {self._most:,} distinct keys or ids (or gaps between "
                f"present records), which is the most that a worker can track: {ADVICE}"
            )


def hash_values(data: bytes, begins: Ints, ends: Ints) -> Ints:
    """A 64-bit hash of each slice of ``data`` between ``begins`` and ``ends``.

    It is SipHash with a secret of this process, so nobody can provoke collisions. Among two million values, the chance
    of a collision is one in nine million.
    """
    places = map(slice, begins.tolist(), ends.tolist(), strict=True)
    return np.fromiter(map(hash, map(data.__getitem__, places)), np.int64, len(begins))


def hash_keyed_records(columns: RecordColumns, among: Mask) -> tuple[Ints, Ints]:
    """Indexes of the records ``among`` that have a key, and the keys' hashes."""
    keyed = np.nonzero(among & (columns.key_sizes >= 0))[0]
    begins = columns.keys[keyed]
    return keyed, hash_values(columns.data, begins, begins + columns.key_sizes[keyed])


class KeyTable:
    """A compact map from 64-bit hashes of keys to the largest value (an offset or a timestamp) added for each."""

    def __init__(self, take: Callable[[int], None]) -> None:
        """``take`` charges added entries to the worker's budget."""
        self._take = take
        self._hashes: Ints = np.empty(0, np.int64)
        self._values: Ints = np.empty(0, np.int64)
        self._waiting: list[tuple[Ints, Ints]] = []
        self._count = 0

    def add(self, found: Ints, values: Ints) -> None:
        """Store ``values`` under the hashes ``found``, keeping the largest of each. Raises as `EntryBudget.take`."""
        if not len(found):
            return
        self._waiting.append((found, values))
        self._count += len(found)
        if self._count >= max(_SETTLE, len(self._hashes) // _SHARE):
            self._settle()

    def largest(self, asked: Ints) -> Ints:
        """The largest value stored for each hash; `LOWEST` for an unknown hash. Raises as `EntryBudget.take`."""
        self._settle()
        if not len(self._hashes):
            return np.full(len(asked), LOWEST, np.int64)
        at = np.minimum(np.searchsorted(self._hashes, asked), len(self._hashes) - 1)
        return np.where(self._hashes[at] == asked, self._values[at], LOWEST)

    def list_hashes(self) -> Ints:
        """All stored hashes, in ascending order. Raises as `EntryBudget.take`."""
        self._settle()
        return self._hashes

    def _settle(self) -> None:
        """Merge the waiting entries into the arrays, which are sorted by hash. Charge new hashes to the budget."""
        if not self._waiting:
            return
        hashes = np.concatenate([part for part, _ in self._waiting])
        values = np.concatenate([part for _, part in self._waiting])
        self._waiting = []
        self._count = 0
        # Sort by hash and then by value, and keep only the highest value of each hash.
        order = np.lexsort((values, hashes))
        hashes = hashes[order]
        values = values[order]
        is_last_of_hash = np.append(hashes[1:] != hashes[:-1], True)
        hashes = hashes[is_last_of_hash]
        values = values[is_last_of_hash]
        # Raise the values of the hashes that the table already contains, and insert the others.
        at = np.searchsorted(self._hashes, hashes)
        known = np.zeros(len(hashes), np.bool_)
        inside = at < len(self._hashes)
        known[inside] = self._hashes[at[inside]] == hashes[inside]
        places = at[known]
        self._values[places] = np.maximum(self._values[places], values[known])
        fresh = ~known
        self._take(int(fresh.sum()))
        self._hashes = np.insert(self._hashes, at[fresh], hashes[fresh])
        self._values = np.insert(self._values, at[fresh], values[fresh])


class OffsetSet:
    """A set of offsets, as intervals without gaps."""

    def __init__(self, take: Callable[[int], None]) -> None:
        """``take`` charges each change in the number of intervals to the worker's budget."""
        self._take = take
        self._starts: Ints = np.empty(0, np.int64)
        self._ends: Ints = np.empty(0, np.int64)
        self._waiting: list[Ints] = []
        self._count = 0

    def add(self, found: Ints) -> None:
        """Add the offsets ``found`` to the set. Raises as `EntryBudget.take`."""
        if not len(found):
            return
        self._waiting.append(found)
        self._count += len(found)
        if self._count >= max(_SETTLE, len(self._starts) // _SHARE):
            self._settle()

    def has(self, asked: Ints) -> Mask:
        """Mask of the ``asked`` offsets that are in the set. Raises as `EntryBudget.take`."""
        self._settle()
        if not len(self._starts):
            return np.zeros(len(asked), np.bool_)
        at = np.searchsorted(self._starts, asked, "right") - 1
        return (at >= 0) & (asked < self._ends[np.maximum(at, 0)])

    def _settle(self) -> None:
        """Merge the waiting offsets into the sorted intervals, and charge the change in their number to the budget."""
        if not self._waiting:
            return
        offsets = np.concatenate(self._waiting)
        self._waiting, self._count = [], 0
        starts = np.concatenate((self._starts, offsets))
        ends = np.concatenate((self._ends, offsets + 1))
        # Each new offset is an interval of its own. After sorting, `reach` is the highest end so far, and an interval
        # that starts beyond the previous reach is the first of a merged interval.
        order = np.argsort(starts, kind="stable")
        starts, reach = starts[order], np.maximum.accumulate(ends[order])
        first = np.append(True, starts[1:] > reach[:-1])
        before = len(self._starts)
        self._starts = starts[first]
        self._ends = reach[np.append(np.flatnonzero(first)[1:] - 1, len(starts) - 1)]
        self._take(len(self._starts) - before)
