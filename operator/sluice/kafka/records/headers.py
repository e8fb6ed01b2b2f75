"""Headers of records: found by name and read, without a copy of their values."""

from typing import Final, NamedTuple

import numpy as np

from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.codec import Ints, Mask
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.records import read_varint, varint

_MORE: Final = 0x80
_NULL: Final = -1
_new: Final = tuple.__new__
"""Makes a named tuple in a third of the time."""


class Header(NamedTuple):
    """A record header: its name, and the positions of its value's length, begin and end in the record's bytes.

    Without a value (null), or with an empty one, ``begin`` is ``end``; ``null`` tells which.
    """

    name: bytes
    size_at: int
    begin: int
    end: int
    null: bool


def header_prefix(name: str) -> bytes:
    """The bytes that begin a header of this name. A record without these bytes has no such header."""
    return prefix_length(name.encode())


def read_headers(data: bytes, at: int, end: int, count: int) -> list[Header]:
    """Parse the ``count`` headers between the positions ``at`` and ``end``.

    Raises:
        CorruptBatchError: the headers don't match their declared lengths.
    """
    headers: list[Header] = []
    try:
        for _ in range(count):
            # Nearly all lengths are zigzag varints of one byte. They are decoded inline, because a call for each would
            # double the time.
            byte = data[at]
            name_size, name_at = ((byte >> 1) ^ -(byte & 1), at + 1) if byte < _MORE else read_varint(data, at)
            name_end = name_at + name_size
            byte = data[name_end]
            value_size, value_at = (
                ((byte >> 1) ^ -(byte & 1), name_end + 1) if byte < _MORE else read_varint(data, name_end)
            )
            at = value_at + value_size if value_size > 0 else value_at
            if name_size < 0 or value_size < _NULL or at > end:
                raise IndexError
            headers.append(_new(Header, (data[name_at:name_end], name_end, value_at, at, value_size == _NULL)))
    except IndexError:
        raise CorruptBatchError("a record's headers extend past the end of the record") from None
    if at != end:
        raise CorruptBatchError(f"{end - at} unexpected bytes follow a record's last header")
    return headers


def last_values(columns: RecordColumns, among: Mask, name: str) -> tuple[Ints, Ints, Ints]:
    """Find the last header ``name`` in each of the records ``among``.

    Return three arrays: the indexes of the records in which that header has a value, and the start and end of each
    value in ``columns.data``.

    Raises:
        CorruptBatchError: headers that have to be read are damaged.
    """
    prefix = header_prefix(name)
    wanted = name.encode()
    data = columns.data
    spans: list[tuple[int, int, int]] = []
    # A byte search is much faster than parsing, so headers are only parsed where the name occurs.
    if prefix in data:
        rows = np.nonzero(among & (columns.counts > 0))[0]
        header_positions = (column[rows].tolist() for column in (columns.headers_at, columns.ends, columns.counts))
        for index, at, end, count in zip(rows.tolist(), *header_positions, strict=True):
            if data.find(prefix, at, end) < 0:
                continue
            headers = read_headers(data, at, end, count)
            last = next((header for header in reversed(headers) if header.name == wanted), None)
            if last is not None and not last.null:
                spans.append((index, last.begin, last.end))
    table = np.array(spans, np.int64).reshape(-1, 3)
    return table[:, 0], table[:, 1], table[:, 2]


def encode_header(name: str, value: bytes) -> bytes:
    """Encode a header as in a record."""
    return prefix_length(name.encode()) + prefix_length(value)


def prefix_length(value: bytes) -> bytes:
    """Prefix a header's name or value with its length, as a varint."""
    return varint(len(value)) + value
