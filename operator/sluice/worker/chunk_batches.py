"""Finds batches in an archive's chunk by their headers alone."""

from __future__ import annotations

import struct
from typing import Final

from sluice.kafka.records.batch import FRAME_BYTES

_OFFSETS: Final = struct.Struct(">qi11xi")
"""A batch's base offset, length and last offset delta."""


def is_one_batch(data: bytearray, first: int, end: int) -> bool:
    """Whether ``data`` is a single batch with exactly the offsets ``[first, end)``."""
    return bool(data) and _OFFSETS.unpack_from(data) == (first, len(data) - FRAME_BYTES, end - first - 1)


def find_batches(data: bytes | bytearray | memoryview, offset: int, end: int, size: int) -> tuple[int, int, int | None]:
    """The bounds in ``data`` of about ``size`` bytes of the batches with offsets ``[offset, end)``.

    Also returns the offset after them; None if no more follow, though they end before ``end``. A small rest is taken
    along, since it might have to be loaded again.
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
        if base + last_delta < offset:
            begin = at
        else:
            reached = base + last_delta + 1
    return begin, at, reached if reached >= end else None
