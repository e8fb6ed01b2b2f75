"""Groups many records by the framing that identifies their schema (see `schema/framing.py`).

A batch usually contains only a few different frames.
"""

from dataclasses import dataclass
from typing import Final

import numpy as np

from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.codec import ByteRanges, Ints, Mask
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.headers import header_prefix
from sluice.schema.format_interface import MisfitError
from sluice.schema.framing import GUID_MAGIC, KEY_HEADER, VALUE_HEADER, Frame, read_frame

_MOST_PASSES: Final = 64
"""Frames that are each compared with all remaining records. Any others are parsed one by one."""
_WORD: Final = 8
_MOST_LENGTH_BITS: Final = 35
_DAMAGED: Final = "a record's headers extend past the end of the record"


@dataclass(frozen=True, slots=True)
class FrameGroup:
    """Records (``rows``, ascending) with the same ``frame`` in the same place; None: they have no frame.

    ``header``: where the frame is in a header, the range of that header's value, with the length before it.
    """

    frame: Frame | None
    rows: Ints
    payloads: ByteRanges
    header: ByteRanges | None = None


def group_by_frame(
    columns: RecordColumns, among: Mask, *, indexed: bool = False, keys: bool = False, headers: bool = True
) -> list[FrameGroup]:
    """Group the records that the mask ``among`` selects by the frame of their values, or of their ``keys``.

    A frame is the bytes that identify a schema. It is at the start of the value or, if ``headers`` is set, in a record
    header, which takes precedence. ``indexed`` means that frames include Protobuf's message indexes. Null values are in
    no group, and damaged headers raise `CorruptBatchError`.
    """
    begins, sizes = (columns.keys, columns.key_sizes) if keys else (columns.values, columns.value_sizes)
    data, ends, in_front = columns.data, begins + sizes, among & (sizes >= 0)
    groups = []
    if headers:
        rows, lengths_at, values = _find_last_headers(columns, in_front, KEY_HEADER if keys else VALUE_HEADER)
        in_front[rows] = False
        for frame, _, members in _group(data, values, indexed):
            header = ByteRanges(data, lengths_at[members], values.ends[members])
            groups.append(FrameGroup(frame, rows[members], ByteRanges(data, begins, ends).of(rows[members]), header))
    # The other records may start with a frame of `size` bytes, and their payload follows it.
    rows = np.flatnonzero(in_front)
    for frame, size, members in _group(data, ByteRanges(data, begins[rows], ends[rows]), indexed):
        groups.append(
            FrameGroup(frame, rows[members], ByteRanges(data, begins[rows[members]] + size, ends[rows[members]]))
        )
    return groups


def _group(data: bytes, ranges: ByteRanges, indexed: bool) -> list[tuple[Frame | None, int, Ints]]:
    """Group byte ranges by the frame (the schema's identification) with which they start.

    Return each distinct frame with its size in bytes and the indexes of its ranges. The frame is None for ranges that
    have none. ``indexed`` means that frames include Protobuf's message indexes.
    """

    def parse(at: int, end: int) -> tuple[Frame | None, int]:
        try:
            frame, after = read_frame(data, indexed=indexed, at=at, end=end)
        except MisfitError:
            return None, 0
        return frame, after - at

    begins = ranges.begins
    ends = ranges.ends
    # Each distinct result of `parse` gets a number, its label. A range has the label -1 until its frame is known.
    labels = np.full(len(begins), -1)
    label_of: dict[tuple[Frame | None, int], int] = {}
    # A frame starts with a magic byte, so ranges with a higher first byte need no parsing.
    first_bytes = np.frombuffer(data, np.uint8)[np.minimum(begins, len(data) - 1)]
    unframed = first_bytes > GUID_MAGIC
    if unframed.any():
        label_of[None, 0] = 0
        labels[unframed] = 0
    # Each pass parses one range, and labels all ranges that start with the same bytes.
    for _ in range(_MOST_PASSES):
        rest = np.flatnonzero(labels < 0)
        if not len(rest):
            break
        at = int(begins[rest[0]])
        frame, size = parse(at, int(ends[rest[0]]))
        same = rest[_begin_with(ranges.of(rest), data[at : at + size])] if frame else rest[0]
        labels[same] = label_of.setdefault((frame, size), len(label_of))
    # The remaining ranges are parsed one by one.
    rest = np.flatnonzero(labels < 0)
    others = map(parse, begins[rest].tolist(), ends[rest].tolist(), strict=True)
    labels[rest] = [label_of.setdefault(found, len(label_of)) for found in others]
    # Sort the indexes by label, and cut them into one array for each label.
    by_label = np.split(np.argsort(labels, kind="stable"), np.cumsum(np.bincount(labels)))
    return [(frame, size, indexes) for (frame, size), indexes in zip(label_of, by_label, strict=False)]


def _begin_with(ranges: ByteRanges, prefix: bytes) -> Ints:
    """Indexes of the ranges that begin with ``prefix``, which has at least four bytes."""
    long = np.flatnonzero(ranges.sizes >= len(prefix))
    if not len(long):
        return long
    # Whole numbers are compared several times as fast as strings. The last word may overlap the one before it.
    width = _WORD if len(prefix) >= _WORD else _WORD // 2
    words = np.ndarray(len(ranges.data) - width + 1, f"<u{width}", ranges.data, strides=(1,))
    for at in (len(prefix) - width, *range(0, len(prefix) - width, width)):
        long = long[words[ranges.begins[long] + at] == int.from_bytes(prefix[at : at + width], "little")]
    return long


def _find_last_headers(columns: RecordColumns, among: Mask, name: str) -> tuple[Ints, Ints, ByteRanges]:
    """Find the last header called ``name`` in each record that the mask ``among`` selects.

    Return the indexes (*rows*) of the records in which that header isn't null, the position of each value's length, and
    the values. Positions are indexes of ``columns.data``, and their names end in ``_at``.

    Kafka stores a header as four fields: name length, name, value length and value. The lengths are varints, so a
    header can only be found by reading those before it. For speed, each pass reads one header of all records at once.
    """
    # One column for each record, with three entries: the position of the value's length, the position of the value,
    # and the value's size. The size is -1 if the header is missing or null.
    last_match = np.full((3, len(columns)), -1)
    data = columns.data
    wanted_name = name.encode()
    rows = np.flatnonzero(among & (columns.counts > 0))  # `counts` has each record's number of headers
    # If the name occurs nowhere in the data, no header has to be read.
    if len(rows) and header_prefix(name) in data:
        next_header_at = columns.headers_at[rows]
        headers_read = 0
        while len(rows):
            # Read the next header of each record. A null has the length -1, and takes up no bytes.
            name_sizes, names_at = _read_lengths(data, next_header_at, columns.ends[rows])
            lengths_at = names_at + np.maximum(name_sizes, 0)
            value_sizes, values_at = _read_lengths(data, lengths_at, columns.ends[rows])
            next_header_at = values_at + np.maximum(value_sizes, 0)
            if (next_header_at > columns.ends[rows]).any():
                raise CorruptBatchError(_DAMAGED)

            # A name matches if it begins with the wanted name and is no longer. Later matches overwrite earlier ones.
            matching = _begin_with(ByteRanges(data, names_at, lengths_at), wanted_name)
            matching = matching[name_sizes[matching] == len(wanted_name)]
            last_match[:, rows[matching]] = lengths_at[matching], values_at[matching], value_sizes[matching]

            headers_read += 1
            has_more_headers = columns.counts[rows] > headers_read
            rows = rows[has_more_headers]
            next_header_at = next_header_at[has_more_headers]
    rows_with_value = np.flatnonzero(last_match[2] >= 0)
    lengths_at, values_at, value_sizes = last_match[:, rows_with_value]
    return rows_with_value, lengths_at, ByteRanges(data, values_at, values_at + value_sizes)


def _read_lengths(data: bytes, at: Ints, ends: Ints) -> tuple[Ints, Ints]:
    """Decode the zigzag varint at each position in ``at``, and return the numbers and the positions after them.

    Each pass reads one more byte of the varints that haven't ended. A varint must end before its entry in ``ends``.
    """
    view, numbers, after = np.frombuffer(data, np.uint8), np.zeros_like(at), at.copy()
    unended: Ints | slice = slice(None)  # nearly all have one byte, and a slice needs no copies
    for shift in range(0, _MOST_LENGTH_BITS, 7):
        if (after[unended] >= ends[unended]).any():
            break
        byte = view[after[unended]].astype(np.int64)
        numbers[unended] |= (byte & 0x7F) << shift
        after[unended] += 1
        if not (more := byte > 0x7F).any():
            return (numbers >> 1) ^ -(numbers & 1), after
        unended = np.arange(len(at))[unended][more]
    raise CorruptBatchError(_DAMAGED)
