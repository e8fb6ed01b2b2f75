"""Batches and records of message format v2 (KIP-98), many at once, by compiled code (``codec.c``).

Parsing a record in Python would cost more than everything else that a replay does with it.
"""

import ctypes
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import accumulate
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

Ints = NDArray[np.int64]
Mask = NDArray[np.bool_]
"""Types of columns: one number, or one answer, for each of many records."""
BATCH_COLUMNS: Final = (
    "begins",
    "ends",
    "base_offsets",
    "attributes",
    "last_offset_deltas",
    "base_timestamps",
    "max_timestamps",
    "records",
)
"""Columns that `index_batches` returns for each batch."""
COLUMNS: Final = (
    "attributes",
    "offsets",
    "timestamps",
    "content",
    "keys",
    "key_sizes",
    "values",
    "value_sizes",
    "count_at",
    "counts",
    "headers_at",
    "ends",
)
"""Columns that `index_records` returns for each record."""
_MOST_HEAD_BYTES: Final = 21
"""Of a record: its length, attributes, time and offset."""
_MOST_NUMBER_BYTES: Final = 20 + 5
"""Digits, and the length before them."""


class BatchesError(Exception):
    """A batch's records don't match its header. ``number`` is the index of the first such batch."""

    def __init__(self, number: int) -> None:
        super().__init__(number)
        self.number = number


@dataclass(frozen=True, slots=True)
class ByteRanges:
    """One slice of ``data`` for each of many records, given by columns of begin and end indexes."""

    data: bytes | memoryview
    begins: Ints
    ends: Ints

    @classmethod
    def table(cls, entries: Sequence[bytes], which: Ints) -> ByteRanges:
        """Ranges that give each record the element of ``entries`` at its index in ``which``."""
        bounds = np.array([0, *accumulate(map(len, entries))], np.int64)
        return cls(b"".join(entries), bounds[which], bounds[which + 1])

    def of(self, records: slice | Ints) -> ByteRanges:
        """The ranges of the selected ``records``."""
        return ByteRanges(self.data, self.begins[records], self.ends[records])

    @property
    def sizes(self) -> Ints:
        """The length of each range in bytes."""
        return self.ends - self.begins

    @property
    def addresses(self) -> Ints:
        """Start address of each part in memory, valid as long as ``data`` exists."""
        return self.begins + np.frombuffer(self.data, np.uint8).ctypes.data

    def joined(self) -> bytes:
        """The bytes of all ranges, concatenated."""
        sizes = self.sizes
        out = np.empty(int(sizes.sum()), np.uint8)
        _CODEC.gather(len(sizes), self.addresses, sizes, out)
        return out.tobytes()


def index_batches(data: memoryview, most: int) -> dict[str, Ints] | None:
    """Parse the headers of up to ``most`` whole batches in a fetched ``data`` into `BATCH_COLUMNS`.

    Positions are indexes of ``data``. None if a batch is damaged, or of an older format.
    """
    columns = np.empty((len(BATCH_COLUMNS), most), np.int64)
    count = _CODEC.batches(np.frombuffer(data, np.uint8), len(data), most, columns)
    return None if count < 0 else dict(zip(BATCH_COLUMNS, columns[:, :count], strict=True))


def index_records(data: bytes, batches: Ints) -> Ints:
    """Parse the records in ``data`` into `COLUMNS`. Positions are indexes of ``data``; a size of -1 means null.

    Args:
        data: the records of the batches, without compression.
        batches: a row for each, with its number of records, their bytes, last offset delta, base offset, base
            timestamp, and the time at which it was appended if that is its records' (else -1).

    Raises:
        BatchesError: a batch's records don't match its row.
    """
    columns = np.empty((len(COLUMNS), int(batches[:, 0].sum())), np.int64)
    wrong = _CODEC.scan(np.frombuffer(data, np.uint8), len(batches), batches, columns.shape[1], columns)
    if wrong >= 0:
        raise BatchesError(wrong)
    return columns


def pack_records(attributes: Ints, times: Ints, parts: Sequence[ByteRanges]) -> memoryview:
    """Encode records from their attributes, their timestamp deltas (``times``) and their ranges in ``parts``."""
    addresses, sizes = np.array([part.addresses for part in parts]), np.array([part.sizes for part in parts])
    out = np.empty(int(sizes.sum()) + _MOST_HEAD_BYTES * len(times), np.uint8)
    written = _CODEC.pack(len(times), attributes, times, len(parts), addresses, sizes, out)
    return out.data[:written]


def numbered_texts(text: bytes, numbers: Ints) -> ByteRanges:
    """For each of the non-negative ``numbers``, ``text`` followed by its digits, prefixed with the total length."""
    out = np.empty((len(text) + _MOST_NUMBER_BYTES) * len(numbers), np.uint8)
    bounds = np.empty(len(numbers) + 1, np.int64)
    _CODEC.numbered(len(numbers), numbers, text, len(text), out, bounds)
    return ByteRanges(out.data, bounds[:-1], bounds[1:])


def _load() -> ctypes.CDLL:
    """Load the C library. numpy reports wrong types or layouts of arrays before anything is read."""
    codec = ctypes.CDLL(str(Path(__file__).with_name("libcodec.so")))
    number, text = ctypes.c_int64, ctypes.c_char_p
    numbers = np.ctypeslib.ndpointer(np.int64, flags="C_CONTIGUOUS")
    data = np.ctypeslib.ndpointer(np.uint8, flags="C_CONTIGUOUS")
    codec.batches.argtypes = (data, number, number, numbers)
    codec.scan.argtypes = (data, number, numbers, number, numbers)
    codec.pack.argtypes = (number, numbers, numbers, number, numbers, numbers, data)
    codec.gather.argtypes = (number, numbers, numbers, data)
    codec.numbered.argtypes = (number, numbers, text, number, data, numbers)
    codec.batches.restype = codec.scan.restype = codec.pack.restype = number
    codec.gather.restype = codec.numbered.restype = None
    return codec


_CODEC: Final = _load()
