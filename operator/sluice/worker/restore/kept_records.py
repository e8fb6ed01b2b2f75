"""The records of a compacted partition that a restore copies, in about one byte for each.

The last records of most keys lie close together near the partition's end, so blocks with many of them are bitmaps.
"""

from bisect import bisect_left, bisect_right
from typing import TYPE_CHECKING, Final

import numpy as np

if TYPE_CHECKING:
    from sluice.kafka.records.codec import Ints, Mask
    from sluice.kafka.records.key_table import Distances

_BLOCK: Final = 65_536
"""Offsets of one bitmap."""


class KeptRecords:
    """The records to restore of the offsets ``[start, end)``: those that are added, and all in the ``whole`` ranges."""

    def __init__(self, start: int, end: int, whole: list[tuple[int, int]]) -> None:
        self.start = start
        self.end = end
        self.whole = whole
        self._bitmaps: dict[int, bytes] = {}
        """By the distance of a block's first offset from ``start``."""
        self._scattered: Distances = np.empty(0, np.min_scalar_type(end - start))
        """The records of all other blocks."""

    @property
    def size(self) -> int:
        """The bytes of memory that it takes."""
        return self._scattered.nbytes + len(self._bitmaps) * _BLOCK // 8

    def add(self, distances: Distances) -> None:
        """Add records, given as the ascending distances of their offsets from ``start``. Ignore any from ``end`` on.

        Records are stored in the sorted array ``_scattered``. As soon as a block of offsets has so many records that a
        bitmap is smaller, they move into that block's bitmap.
        """
        wanted = distances[: bisect_left(distances.data, self.end - self.start)]
        self._scattered = np.concatenate((self._scattered, wanted))
        self._scattered.sort()
        merged = self._scattered
        enough = max(1, _BLOCK // 8 // merged.itemsize)
        # This finds every block that has enough records for a bitmap, without a step for each of the other blocks.
        candidates = {distance - distance % _BLOCK for distance in merged[::enough].tolist()}
        rest: list[Distances] = []
        taken = 0
        for block in sorted(candidates | self._bitmaps.keys()):
            first = bisect_left(merged.data, block)
            end = bisect_left(merged.data, block + _BLOCK)
            if end - first >= enough or block in self._bitmaps:
                mask = self._unpack(block)
                mask[merged[first:end] - block] = True
                self._bitmaps[block] = np.packbits(mask, bitorder="little").tobytes()
                rest.append(merged[taken:first])
                taken = end
        if rest:
            self._scattered = np.concatenate([*rest, merged[taken:]])

    def shorten(self, most_bytes: int) -> None:
        """Lower ``end`` until the rest takes at most ``most_bytes``. The first block remains in any case."""
        if self.size <= most_bytes:
            return
        blocks = sorted(self._bitmaps)

        def measure(length: int) -> int:
            scattered = bisect_left(self._scattered.data, length) * self._scattered.itemsize
            return scattered + bisect_left(blocks, length) * _BLOCK // 8

        lengths = range(_BLOCK, self.end - self.start, _BLOCK)
        if lengths:
            length = lengths[max(0, bisect_right(lengths, most_bytes, key=measure) - 1)]
            self.end = self.start + length
            self._bitmaps = {block: bits for block, bits in self._bitmaps.items() if block < length}
            self._scattered = self._scattered[: bisect_left(self._scattered.data, length)].copy()

    def has_any(self, first: int, end: int) -> bool:
        """Whether any of the offsets ``[first, end)`` is kept.

        An offset is kept if it is in one of the ``whole`` ranges, in the array ``_scattered``, or in a bitmap. The last
        two store distances from ``start``.
        """
        at = bisect_right(self.whole, first, key=lambda span: span[1])
        if at < len(self.whole) and self.whole[at][0] < end:
            return True
        low = max(0, first - self.start)
        high = end - self.start
        scattered = self._scattered.data
        at = bisect_left(scattered, low)
        if at < len(scattered) and scattered[at] < high:
            return True
        return any(self._has_bit(block, low - block, high - block) for block in self._find_bitmaps(low, high))

    def select(self, offsets: Ints) -> Mask:
        """The mask of those ascending ``offsets`` that are kept.

        An offset is kept if it is in the array ``_scattered``, in a bitmap, or in one of the ``whole`` ranges. The
        first two store distances from ``start``.
        """
        if not len(offsets):
            return np.zeros(0, np.bool_)
        distances = offsets - self.start
        low = int(distances[0])
        high = int(distances[-1]) + 1
        scattered = self._scattered.data
        near = self._scattered[bisect_left(scattered, low) : bisect_left(scattered, high)].astype(np.int64)
        # The two searches differ exactly for the distances that `near` contains.
        kept: Mask = near.searchsorted(distances, "right") > near.searchsorted(distances)
        for block in self._find_bitmaps(low, high):
            within = slice(distances.searchsorted(block), distances.searchsorted(block + _BLOCK))
            kept[within] = self._unpack(block)[distances[within] - block]
        for first, end in self.whole:
            kept[offsets.searchsorted(first) : offsets.searchsorted(end)] = True
        return kept

    def _find_bitmaps(self, low: int, high: int) -> list[int]:
        """The blocks with a bitmap that overlap the distances ``[low, high)``."""
        blocks = range(low - low % _BLOCK, high, _BLOCK)
        if len(blocks) > len(self._bitmaps):  # a full copy's chunk can span billions of offsets
            return [block for block in self._bitmaps if block in blocks]
        return [block for block in blocks if block in self._bitmaps]

    def _has_bit(self, block: int, first: int, end: int) -> bool:
        first = max(0, first)
        end = min(end, _BLOCK)
        bits = int.from_bytes(self._bitmaps[block][first // 8 : end // 8 + 1], "little") >> first % 8
        return bool(bits & ((1 << (end - first)) - 1))

    def _unpack(self, block: int) -> Mask:
        if block not in self._bitmaps:
            return np.zeros(_BLOCK, np.bool_)
        return np.unpackbits(np.frombuffer(self._bitmaps[block], np.uint8), bitorder="little").view(np.bool_)
