"""Deduplication of a partition's records: against later records of the same key in the range, or against the target.

Each worker knows only its own partitions, and of the target only the partition that they are copied to. A record
is known there by its provenance, or by an id: a header, or a field of its value.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

import numpy as np

from sluice.api.choices import DeadLetterFormat, SchemaFormat
from sluice.api.replay_marks import SOURCE_HEADER
from sluice.kafka.records.codec import ByteRanges, Ints, Mask
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.headers import last_values, read_headers
from sluice.plan.records.dead_letter_owners import collect_listed_topics
from sluice.schema.format_interface import MisfitError
from sluice.schema.framing import MAGIC, PREFIX
from sluice.schema.schema import Schema
from sluice.worker.selection.dead_letter_origin import read_letter_failure
from sluice.worker.selection.decode_by_schema_version import apply_each, compile_versions, parse_json
from sluice.worker.selection.deduplication_hash_table import (
    LOWEST,
    KeyTable,
    OffsetSet,
    hash_keyed_records,
    hash_values,
)
from sluice.worker.selection.key_and_header_match import compile_matcher
from sluice.worker.selection.record_rules import RecordRules, RedriveRules
from sluice.worker.selection.tombstones import TombstoneKeeper

_MOST_DIGITS: Final = 18
_UNKNOWN_AGE: Final = np.iinfo(np.int64).max
"""A target's record without a timestamp may be the newest of its key, so no copied record may replace it."""
Identity = Callable[[RecordColumns, Mask], tuple[Ints, Ints]]
"""Returns the indexes of the masked records that have an id, and the ids' hashes. Raises `CorruptBatchError`."""
_EXACT: Final = 2**53
"""Beyond it a double may stand for several whole numbers."""


@dataclass(frozen=True, slots=True)
class SiftedRecords:
    """Masks of records: ``wanted``, ``superseded`` by a newer record in the target, or ``present`` there already."""

    wanted: Mask
    superseded: Mask
    present: Mask


def keep_all(wanted: Mask) -> SiftedRecords:
    """Result without deduplication: all ``wanted`` records are kept."""
    nothing = np.zeros(len(wanted), np.bool_)
    return SiftedRecords(wanted, nothing, nothing)


class Deduplicator:
    """Deduplication state of one partition. ``source``: topic/partition, as written in records' marks.

    ``own``: producer ids of this replay, whose records in the target are ignored: they are behind the position.
    ``scanned``: how far the target has been read (None: not yet).
    """

    def __init__(
        self, rules: RecordRules, source: str, take: Callable[[int], None], redrive: RedriveRules | None = None
    ) -> None:
        """``take`` charges stored entries to the worker's budget. ``redrive`` is set for dead letters."""
        self._redrive = redrive
        self._place = f"{rules.origin}{source}/".encode()
        self._matcher = compile_matcher(rules)
        self._identity = make_id_reader(rules) if rules.skip_present else None
        # The ids of the target's records, if records are identified by a header or a field.
        self._ids = KeyTable(take)
        # Each of these is None unless the rules need it: each key's last offset in the range, each key's newest
        # timestamp in the target, and the source offsets that the target's provenance headers list.
        self._latest = KeyTable(take) if rules.latest_per_key else None
        self._newest = KeyTable(take) if rules.skip_superseded else None
        self._copied = OffsetSet(take) if rules.skip_present and self._identity is None else None
        self.tombstones = TombstoneKeeper(rules, take) if rules.keeps_tombstones else None
        self.own: set[int] = set()
        self.scanned: int | None = None

    @property
    def scans_range(self) -> bool:
        """Whether the range must be scanned first, to find each key's last record."""
        return self._latest is not None

    @property
    def scans_target(self) -> bool:
        """Whether the target must be scanned, to find records that are present or superseded."""
        return self._newest is not None or self._identity is not None or self._copied is not None

    @property
    def needs_own(self) -> bool:
        """Whether ``own`` has to be committed with the position, because later workers read the target."""
        return self.scans_target or self.tombstones is not None

    @property
    def scans_older(self) -> bool:
        """Whether the target's scan must include records older than the replay's time range."""
        return self._identity is not None

    def learn_range(self, columns: RecordColumns, wanted: Mask) -> None:
        """Remember each key's last offset among the ``wanted`` records of the range. Raises as `EntryBudget.take`."""
        if self._latest is not None:
            keyed, hashes = self._hash_keys(columns, wanted)
            self._latest.add(hashes, columns.offsets[keyed])

    def _hash_keys(self, columns: RecordColumns, among: Mask) -> tuple[Ints, Ints]:
        """As `hash_keyed_records`, but a dead letter replaces only those of its origin, and a stray replaces none."""
        keyed, hashes = hash_keyed_records(columns, among)
        if self._redrive is None:
            return keyed, hashes
        format_, listed = DeadLetterFormat(self._redrive.format), {way.origin for way in self._redrive.ways}
        places = zip(*(one[keyed].tolist() for one in (columns.headers_at, columns.ends, columns.counts)), strict=True)
        data, known = columns.data, collect_listed_topics(listed, self._redrive.sharing)
        origins = (read_letter_failure(format_, data, read_headers(data, *place), known).origin for place in places)
        scopes = [
            hash(origin.topic if origin and origin.topic in listed else (offset,))
            for origin, offset in zip(origins, columns.offsets[keyed].tolist(), strict=True)
        ]
        return keyed, hashes ^ np.array(scopes, np.int64)

    def learn_tombstones(self, columns: RecordColumns, in_range: Mask) -> None:
        """Remember the keys that the records ``in_range`` delete. Raises as `EntryBudget.take`."""
        if self.tombstones is not None:
            tombstones = self.tombstones.find_tombstones(columns, in_range)
            self.tombstones.learn_range(columns, tombstones)
            self.learn_range(columns, tombstones)  # a deleted key has no latest value

    def learn_target(self, columns: RecordColumns, there: Mask) -> None:
        """Remember keys, ids or source offsets of the target's records ``there``. Raises as `EntryBudget.take`."""
        if self._newest is not None:
            keyed, hashes = hash_keyed_records(columns, self._matcher.by_key(columns, there))  # others don't matter
            times = columns.timestamps[keyed]
            self._newest.add(hashes, np.where(times < 0, _UNKNOWN_AGE, times))
        if self._identity is not None:
            _, hashes = self._identity(columns, there)
            self._ids.add(hashes, np.zeros(len(hashes), np.int64))
        if self._copied is not None:
            _, begins, ends = last_values(columns, there, SOURCE_HEADER)
            places = zip(begins.tolist(), ends.tolist(), strict=True)
            source_offsets = [offset for a, b in places if (offset := self._offset(columns.data[a:b])) is not None]
            self._copied.add(np.array(source_offsets, np.int64))

    def sift_with_tombstones(self, columns: RecordColumns, wanted: Mask, in_range: Mask) -> SiftedRecords:
        """As `sift`, and add those tombstones ``in_range`` that a compacted target needs."""
        sifted = self.sift(columns, wanted)
        if not self.tombstones:
            return sifted
        kept = self.tombstones.select(columns, in_range & ~wanted, sifted.wanted)
        if not kept.any():
            return sifted
        more = self.sift(columns, kept)
        return SiftedRecords(
            sifted.wanted | more.wanted, sifted.superseded | more.superseded, sifted.present | more.present
        )

    def sift(self, columns: RecordColumns, wanted: Mask) -> SiftedRecords:
        """Deduplicate the ``wanted`` records: keep each key's last, then drop those present or superseded.

        Raises:
            RefusedError: there is too much to remember.
            CorruptBatchError: headers that have to be read are damaged.
        """
        nothing = np.zeros(len(columns), np.bool_)
        if self._latest is not None:
            keyed, hashes = self._hash_keys(columns, wanted)
            wanted = nothing.copy()
            wanted[keyed] = self._latest.largest(hashes) == columns.offsets[keyed]
        present = nothing
        if self._copied is not None:
            present = wanted & self._copied.has(columns.offsets)
        if self._identity is not None:
            rows, hashes = self._identity(columns, wanted)
            present = nothing.copy()
            present[rows] = self._ids.largest(hashes) != LOWEST
        wanted = wanted & ~present
        superseded = nothing
        if self._newest is not None:
            keyed, hashes = hash_keyed_records(columns, wanted)
            superseded = nothing.copy()
            superseded[keyed] = self._newest.largest(hashes) >= columns.timestamps[keyed]
        return SiftedRecords(wanted & ~superseded, superseded, present)

    def _offset(self, value: bytes) -> int | None:
        """The offset that a mark names, if it is one of this partition's."""
        digits = value.removeprefix(self._place)
        if len(digits) == len(value) or not digits.isdigit() or len(digits) > _MOST_DIGITS:
            return None
        return int(digits)


def make_id_reader(rules: RecordRules) -> Identity | None:
    """Function that reads the ids of records; None if the rules name no header or field as id."""
    if rules.id_header is not None:
        return partial(_by_header, rules.id_header)
    return _by_field(rules) if rules.id_field else None


def _by_header(name: str, columns: RecordColumns, among: Mask) -> tuple[Ints, Ints]:
    rows, begins, ends = last_values(columns, among, name)
    return rows, hash_values(columns.data, begins, ends)


def _by_field(rules: RecordRules) -> Identity:
    """Identify records by a field of their value.

    Values in the source and in the target are read in the same way, so that a copied record gets the same id again.
    """
    # Each value is read with the first of these schemas that fits. None stands for plain JSON.
    readers = dict.fromkeys(
        schema if schema and schema.format != SchemaFormat.JSON_SCHEMA else None
        for schema in (rules.read_by, rules.read_there)
    )
    fields = frozenset(rules.id_field[:1])

    def hash_ids(columns: RecordColumns, among: Mask) -> Iterator[tuple[int, int]]:
        unread = among & (columns.value_sizes >= 0)
        for schema in readers:
            for index, value in _read_values(schema, columns, unread.copy(), fields):
                if isinstance(value, MisfitError):
                    continue
                unread[index] = False
                record_id = _id_at(value, rules.id_field)
                if record_id is not None:
                    yield index, hash(record_id)

    def by_field(columns: RecordColumns, among: Mask) -> tuple[Ints, Ints]:
        table = np.array(sorted(hash_ids(columns, among)), np.int64).reshape(-1, 2)
        return table[:, 0], table[:, 1]

    return by_field


def _read_values(
    schema: Schema | None, columns: RecordColumns, among: Mask, fields: frozenset[str]
) -> Iterator[tuple[int, Any]]:
    """Index and value, or MisfitError, of each record ``among``. Without a schema, values are JSON."""
    if schema is not None:
        return ((index, value) for index, value, _ in compile_versions(schema).read(columns, among, fields))
    values = ByteRanges(columns.data, columns.values[among], columns.count_at[among])
    return zip(np.flatnonzero(among).tolist(), apply_each(_json, values), strict=True)


def _json(value: bytes) -> Any:
    """JSON never begins with a zero byte: that is Confluent's framing."""
    return parse_json(value[PREFIX:] if value[:1] == bytes([MAGIC]) else value)


def _id_at(found: Any, path: tuple[str, ...]) -> str | None:
    """The value at the path ``path``, as text that is unique to it; None if the value can't serve as an id."""
    for name in path:
        if not isinstance(found, dict):
            return None
        found = found.get(name)
    if isinstance(found, float) and abs(found) < _EXACT and found.is_integer():  # decimals are read so, and JSON's 7.0
        found = int(found)
    return repr(found) if isinstance(found, str | bytes | int) and not isinstance(found, bool) else None
