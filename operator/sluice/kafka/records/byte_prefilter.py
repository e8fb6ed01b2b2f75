"""Leaves out the records of a batch that lack certain bytes, by compiled code, so that only the others are parsed."""

import ctypes
from collections.abc import Sequence
from typing import Final

from sluice.kafka.records.compiled import LIBRARY

MOST_NEEDLES: Final = 8
"""Looking for more alternatives than these costs more than parsing. ``codec.c`` has the same number."""


class RecordSieve:
    """Keeps the records that contain one of the needles of each condition, and at times a few more."""

    def __init__(self, conditions: Sequence[Sequence[bytes]]) -> None:
        """A condition without needles, with an empty one, or with too many, lets all records pass."""
        self._conditions = [
            (len(some), (ctypes.c_char_p * len(some))(*some), (ctypes.c_int64 * len(some))(*map(len, some)))
            for some in conditions
            if 0 < len(some) <= MOST_NEEDLES and all(some)
        ]
        self._room = ctypes.create_string_buffer(0)

    def sift(self, data: bytes | memoryview, records: int) -> tuple[bytes, int]:
        """Filter the uncompressed records of a batch, and return the bytes and the number of those that are kept.

        ``records`` is the number of records in ``data``, which has to be writable if it is a view. Damaged data may be
        returned unfiltered, so that the parser reports the damage.
        """
        if not data:
            return b"", records
        for count, needles, sizes in self._conditions:
            if len(self._room) < len(data):
                self._room = ctypes.create_string_buffer(len(data) + len(data) // 4)
            begin = data if isinstance(data, bytes) else ctypes.byref(ctypes.c_char.from_buffer(data))
            # The C function copies the matching records to `_room`, and stores their number and size in `kept`.
            kept = (ctypes.c_int64 * 2)(records, len(data))
            if LIBRARY.sift(begin, kept, count, needles, sizes, self._room):
                records = kept[0]
                data = ctypes.string_at(self._room, kept[1])
        return bytes(data), records
