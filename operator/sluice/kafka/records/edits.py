"""Changes the keys, values and schema framing of many records at the same time."""

from dataclasses import dataclass, replace
from enum import IntEnum
from typing import Final, cast

import numpy as np

from sluice.kafka.records.codec import ByteRanges, Ints
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.headers import prefix_length
from sluice.kafka.records.schema_id_framing import FrameGroup

_SHIFTS: Final = np.arange(0, 35, 7)


class _Part(IntEnum):
    """The parts of a record, in their order."""

    KEY_LENGTH = 0
    KEY = 1
    VALUE_LENGTH = 2
    VALUE = 3
    HEADERS = 4


@dataclass(frozen=True, slots=True)
class _Edit:
    """The ``old`` ranges of a part of some records, and their ``new`` bytes: the same for all, or a range for each."""

    part: _Part
    rows: Ints
    old: ByteRanges
    new: bytes | ByteRanges

    @property
    def ranges(self) -> ByteRanges:
        return ByteRanges.table([self.new], np.zeros_like(self.rows)) if isinstance(self.new, bytes) else self.new


class RecordEdits:
    """Collects changes of records, at most one for each key, value and header, and applies them to a copy."""

    def __init__(self, columns: RecordColumns) -> None:
        self._columns = columns
        self._edits: list[_Edit] = []

    def set_frame(self, group: FrameGroup, frame: bytes, *, keys: bool = False) -> None:
        """Replace the frame of a group's values or ``keys``, in the place where it is."""
        if group.header is not None:
            self._edits.append(_Edit(_Part.HEADERS, group.rows, group.header, prefix_length(frame)))
            return
        begins = (self._columns.keys if keys else self._columns.values)[group.rows]
        old = ByteRanges(self._columns.data, begins, group.payloads.begins)
        self._edits.append(_Edit(_Part.KEY if keys else _Part.VALUE, group.rows, old, frame))

    def set_values(self, rows: Ints, values: ByteRanges) -> None:
        """Replace whole values that aren't null."""
        old = ByteRanges(self._columns.data, self._columns.values[rows], self._columns.count_at[rows])
        self._edits.append(_Edit(_Part.VALUE, rows, old, values))

    def apply(self) -> RecordColumns:
        """The changed records, with the same indexes."""
        columns = self._columns
        edits = self._edits
        # If no edit changes a size, all positions remain valid and the bytes are simply overwritten.
        if all(isinstance(edit.new, bytes) and (edit.old.sizes == len(edit.new)).all() for edit in edits):
            return replace(columns, data=_overwrite(columns.data, edits))
        # The number of bytes by which each part of each record grows.
        growth = np.zeros((len(_Part), len(columns)), np.int64)
        for edit in edits:
            growth[edit.part, edit.rows] += edit.ranges.sizes - edit.old.sizes
        key_sizes = columns.key_sizes + growth[_Part.KEY]
        value_sizes = columns.value_sizes + growth[_Part.VALUE]
        # If a key or a value changes its size, the length in front of it has to be edited too.
        key_ends = columns.keys + np.maximum(columns.key_sizes, 0)
        for part, old, sizes in (
            (_Part.KEY_LENGTH, ByteRanges(columns.data, columns.content, columns.keys), key_sizes),
            (_Part.VALUE_LENGTH, ByteRanges(columns.data, key_ends, columns.values), value_sizes),
        ):
            # `part + 1` is the key or the value that follows this length.
            rows = np.flatnonzero(growth[part + 1])
            lengths = _encode_lengths(sizes[rows])
            growth[part, rows] = lengths.sizes - old.sizes[rows]
            edits = [*edits, _Edit(part, rows, old.of(rows), lengths)]
        # The end of a part moves by the growth of all parts up to it, and by that of all records before its own.
        moved = np.cumsum(growth, axis=0)
        record_growth = moved[-1]
        before = np.cumsum(record_growth) - record_growth
        moved += before
        return replace(
            columns,
            data=_splice(columns.data, edits),
            content=columns.content + before,
            keys=columns.keys + moved[_Part.KEY_LENGTH],
            key_sizes=key_sizes,
            values=columns.values + moved[_Part.VALUE_LENGTH],
            value_sizes=value_sizes,
            count_at=columns.count_at + moved[_Part.VALUE],
            headers_at=columns.headers_at + moved[_Part.VALUE],
            ends=columns.ends + moved[_Part.HEADERS],
        )


def _overwrite(data: bytes, edits: list[_Edit]) -> bytes:
    """Apply edits that keep all sizes, as a translation of ids does."""
    changed = bytearray(data)
    for edit in edits:
        new = np.void(cast("bytes", edit.new))
        np.ndarray(len(data) - new.itemsize + 1, new.dtype, changed, strides=(1,))[edit.old.begins] = new
    return bytes(changed)


def _splice(data: bytes, edits: list[_Edit]) -> bytes:
    """Join, in turn, the bytes between the edits and those of the edits."""
    # The edits' new bytes are appended to the data, so that all pieces are ranges of one buffer.
    replacements = [edit.ranges for edit in edits]
    buffer = b"".join([data, *(new.data for new in replacements)])
    bases = np.cumsum([len(data), *(len(new.data) for new in replacements)])
    new_begins = np.concatenate([new.begins + base for new, base in zip(replacements, bases, strict=False)])
    new_ends = np.concatenate([new.ends + base for new, base in zip(replacements, bases, strict=False)])
    old_begins = np.concatenate([edit.old.begins for edit in edits])
    old_ends = np.concatenate([edit.old.ends for edit in edits])
    order = np.argsort(old_begins, kind="stable")
    # Even pieces are unchanged, and reach from the end of one edit to the start of the next. Odd pieces are new.
    pieces = 2 * len(order) + 1
    begins = np.zeros(pieces, np.int64)
    ends = np.full(pieces, len(data))
    begins[2::2] = old_ends[order]
    ends[:-1:2] = old_begins[order]
    begins[1::2] = new_begins[order]
    ends[1::2] = new_ends[order]
    return ByteRanges(buffer, begins, ends).joined()


def _encode_lengths(lengths: Ints) -> ByteRanges:
    """Each length as a zigzag number."""
    rest = (lengths << 1)[:, None] >> _SHIFTS
    more = rest > 0x7F
    begins = np.arange(len(lengths)) * len(_SHIFTS)
    return ByteRanges((rest & 0x7F | more << 7).astype(np.uint8).tobytes(), begins, begins + more.sum(1) + 1)
