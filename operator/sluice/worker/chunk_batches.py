"""Finds batches in an archive's chunk by their headers alone."""

import struct
from typing import Final

from sluice.kafka.records.batch import FRAME_BYTES

_OFFSETS: Final = struct.Struct(">qi11xi")
"""A batch's base offset, length and last offset delta."""


def is_one_batch(data: bytearray, first: int, end: int) -> bool:
    """Whether ``data`` is a single batch with exactly the offsets ``[first, end)``."""
    return bool(data) and _OFFSETS.unpack_from(data) == (first, len(data) - FRAME_BYTES, end - first - 1)


def find_batches(data: bytes | bytearray | memoryview, offset: int, end: int, size: int) -> tuple[int, int, int | None]:
    """Locate about ``size`` bytes of the batches in ``data`` that contain the offsets ``[offset, end)``.

    Return the byte positions at which those batches start and stop, and the offset after the last of them. That offset
    can be beyond ``end``. It is None if there are no more batches in the range, although ``end`` wasn't reached. A
    remainder of at most ``size`` bytes is included, because it might otherwise have to be loaded again.
    """
    begin = at = 0
    length, reached = len(data), offset
    while at < length:
        base, batch_bytes, last_delta = _OFFSETS.unpack_from(data, at)
        if base >= end:
            break
        if at - begin >= size and length - at > size:
            return begin, at, reached
        at += FRAME_BYTES + batch_bytes
        # A batch that ends before the wanted offset is skipped.
        if base + last_delta < offset:
            begin = at
        else:
            reached = base + last_delta + 1
    return begin, at, reached if reached >= end else None
