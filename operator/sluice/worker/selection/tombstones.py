"""Selects the tombstones that a filtered copy into a compacted topic needs, although its filter can't match them.

A tombstone has no value and usually no headers, so it is judged by the record that it would delete in the target. It
is copied if this replay has written its key. It is also copied if the key's last record in the target matches the
filter and isn't newer than the tombstone, as after a copy of the previous range.

The source can't show what was copied before a restart, because the tombstone lets compaction remove exactly those
values. The target can, so each worker process reads it once. The process first scans the rest of its range for
tombstones, and then tracks only their keys. Without tombstones, it tracks nothing and doesn't read the target.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from sluice.kafka.records.codec import Ints, Mask
from sluice.kafka.records.columns import RecordColumns
from sluice.worker.selection.deduplication_hash_table import KeyTable, hash_keyed_records
from sluice.worker.selection.expression_match import compile_expressions
from sluice.worker.selection.key_and_header_match import compile_matcher
from sluice.worker.selection.record_rules import RecordRules

_NEVER: Final = np.iinfo(np.int64).max
_BEFORE_START: Final = -1


class TombstoneKeeper:
    """The deleted keys in the rest of one partition's range, and what the target contains of them."""

    def __init__(self, rules: RecordRules, take: Callable[[int], None]) -> None:
        """``take`` charges stored entries to the worker's budget."""
        self._rules = rules
        # Unlike the filters on contents, these rules can judge a tombstone.
        self._matcher = compile_matcher(
            RecordRules(key=rules.key, hash_range=rules.hash_range, exclude_replayed=rules.exclude_replayed)
        )
        self._found = KeyTable(take)
        # For each deleted key: its hash, in ascending order; the first source offset at which the replay wrote it; and
        # the timestamp of its last record from another producer, if that record matches the filter.
        self._hashes: Ints = np.empty(0, np.int64)
        self._written_at: Ints = np.empty(0, np.int64)
        self._matched_ms: Ints = np.empty(0, np.int64)

    def __len__(self) -> int:
        return len(self._hashes)

    def find_tombstones(self, columns: RecordColumns, among: Mask) -> Mask:
        """The tombstones ``among`` the records that only a filter on values or headers could leave out."""
        tombstones = among & (columns.value_sizes < 0) & (columns.key_sizes >= 0)
        return self._matcher.select(columns, tombstones) if tombstones.any() else tombstones

    def learn_range(self, columns: RecordColumns, tombstones: Mask) -> None:
        """Remember the keys of ``tombstones``. Raises as `EntryBudget.take`."""
        keyed, hashes = hash_keyed_records(columns, tombstones)
        self._found.add(hashes, columns.offsets[keyed])

    def finish_range(self) -> None:
        """Start to track the keys that `learn_range` has found. Raises as `EntryBudget.take`."""
        if not len(self._hashes):
            self._hashes = self._found.list_hashes()
            self._written_at = np.full(len(self._hashes), _NEVER)
            self._matched_ms = np.full(len(self._hashes), _NEVER)

    def learn_copies(self, hashes: Ints) -> None:
        """Note the keys of records that earlier workers of this replay have written."""
        _, slots = self._look_up(hashes)
        self._written_at[slots] = _BEFORE_START

    def learn_others(self, columns: RecordColumns, keyed: Ints, hashes: Ints) -> None:
        """Note the target's records from other producers, in their order, given as indexes and hashes of their keys."""
        is_deleted, slots = self._look_up(hashes)
        if len(slots):
            rows = keyed[is_deleted]
            times = _BEFORE_START if self._rules.target_is_older else columns.timestamps[rows]
            self._matched_ms[slots] = np.where(self._match_in_target(columns, rows), times, _NEVER)

    def select(self, columns: RecordColumns, in_range: Mask, written: Mask) -> Mask:
        """Note the keys of the ``written`` records, and return the tombstones ``in_range`` that have to be copied.

        Offsets decide, and not the order of the calls, because batches may be opened again.
        """
        keyed, hashes = hash_keyed_records(columns, written)
        is_deleted, slots = self._look_up(hashes)
        np.minimum.at(self._written_at, slots, columns.offsets[keyed[is_deleted]])
        keyed, hashes = hash_keyed_records(columns, self.find_tombstones(columns, in_range))
        is_deleted, slots = self._look_up(hashes)
        rows = keyed[is_deleted]
        kept = np.zeros(len(columns), np.bool_)
        is_written = self._written_at[slots] < columns.offsets[rows]
        kept[rows] = is_written | (self._matched_ms[slots] <= columns.timestamps[rows])
        return kept

    def _look_up(self, hashes: Ints) -> tuple[Mask, Ints]:
        """A mask of the hashes that belong to deleted keys, and the places of those keys. There must be such keys."""
        at = np.minimum(np.searchsorted(self._hashes, hashes), len(self._hashes) - 1)
        is_deleted: Mask = self._hashes[at] == hashes
        return is_deleted, at[is_deleted]

    def _match_in_target(self, columns: RecordColumns, rows: Ints) -> Mask:
        """For each of the target's records ``rows``, whether it is a value that the filter selects."""
        rules = self._rules
        among = np.zeros(len(columns), np.bool_)
        among[rows] = columns.value_sizes[rows] >= 0
        # A copy may have renamed headers, and provenance headers that its original didn't have.
        headers = tuple(replace(one, name=dict(rules.rename).get(one.name, one.name)) for one in rules.headers)
        matches = compile_matcher(replace(rules, headers=headers, exclude_replayed=False)).select(columns, among)
        if rules.expression is not None:
            evaluator = compile_expressions(rules.expression, rules.read_there if rules.mappings else rules.read_by)
            matches = evaluator.select_copies(columns, matches)
        return matches[rows]


def learn_copies(keepers: Sequence[TombstoneKeeper], columns: RecordColumns, there: Mask) -> None:
    """Pass this replay's records in a target partition to the keepers of all partitions that are copied to it."""
    _, hashes = hash_keyed_records(columns, there)
    for keeper in keepers:
        keeper.learn_copies(hashes)


def learn_others(keepers: Sequence[TombstoneKeeper], columns: RecordColumns, there: Mask) -> None:
    """As `learn_copies`, for the records of other producers."""
    keyed, hashes = hash_keyed_records(columns, there)
    for keeper in keepers:
        keeper.learn_others(columns, keyed, hashes)
