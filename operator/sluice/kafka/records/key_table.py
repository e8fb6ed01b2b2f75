"""The last offset of each key in many partitions, in a fixed amount of memory, by compiled code (``keys.c``).

An entry consists of two numbers. Its *slot* is the partition's number followed by bits of the key's hash. Its *value*
is more bits of the hash, the record's offset, and a flag that removes the key. A table covers a range of slots, and
lowers the end of that range when it is full. So it always has all keys of its range, and another table can continue at
its end.

Two keys count as the same if all stored bits of their hashes are equal. These are 124 bits, minus those that the
partitions' numbers and the offsets need. For 5 million keys among 50 million offsets, the probability that any two are
confused is below 10**-16. The hash has a secret, so producers can't choose keys that collide.
"""

import ctypes
import os
from collections.abc import Sequence
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from sluice.kafka.records.codec import Ints, Mask
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.compiled import LIBRARY

Distances = NDArray[np.unsignedinteger[Any]]
"""Ascending offsets, counted from a partition's start, in the smallest type that its range allows."""

_SLOT_BITS: Final = 62
_VALUE_BITS: Final = 63
_SECRET_BYTES: Final = 16
_LEAST_WAITING: Final = 4096
_WAITING_SHARE: Final = 16
"""New entries wait until there is one for so many of a full table, because each merge moves the whole table."""

_NUMBER: Final = ctypes.c_int64
_NUMBERS: Final = np.ctypeslib.ndpointer(np.int64, flags="C_CONTIGUOUS")
LIBRARY.digest_keys.argtypes = (ctypes.c_char_p, ctypes.c_char_p, _NUMBER, *[_NUMBERS] * 5)
LIBRARY.digest_keys.restype = None
LIBRARY.merge_entries.argtypes = (_NUMBERS, _NUMBERS, _NUMBER, _NUMBERS, _NUMBERS, _NUMBERS, _NUMBER, _NUMBER)
LIBRARY.merge_entries.restype = _NUMBER


def digest_keys(secret: bytes, columns: RecordColumns, chosen: Ints) -> tuple[Ints, Ints]:
    """Both halves of the 128-bit SipHash of each chosen record's key. A record without a key gets its own hash."""
    highs = np.empty(len(chosen), np.int64)
    lows = np.empty(len(chosen), np.int64)
    records = columns.keys[chosen], columns.key_sizes[chosen], columns.offsets[chosen]
    LIBRARY.digest_keys(secret, columns.data, len(chosen), *records, highs, lows)
    return highs, lows


class KeySpace:
    """The slots of partitions with these ``ranges`` of offsets. A partition's number is its index in ``ranges``."""

    def __init__(self, ranges: Sequence[tuple[int, int]]) -> None:
        self.ranges = ranges
        self.width: int = 1 << (_SLOT_BITS - (len(ranges) - 1).bit_length())
        """The number of slots of each partition."""
        self.record_bits = max(end - start for start, end in ranges).bit_length() + 1
        """The bits of a value for the offset and the flag."""
        self._secret = os.urandom(_SECRET_BYTES)

    def make_entries(self, number: int, columns: RecordColumns, chosen: Ints, removes: Mask) -> tuple[Ints, Ints]:
        """The slots and values of a partition's ``chosen`` records."""
        highs, lows = digest_keys(self._secret, columns, chosen)
        slots = number * self.width + (highs & (self.width - 1))
        hash_mask = (1 << _VALUE_BITS) - (1 << self.record_bits)
        distances = columns.offsets[chosen] - self.ranges[number][0]
        return slots, (lows & hash_mask) | (distances << 1) | removes


class LastOffsetTable:
    """The last records of up to ``most`` keys: all those with the slots ``[first, end)``."""

    def __init__(self, space: KeySpace, first: int, most: int) -> None:
        """Allocate a table for the last offsets of up to ``most`` keys, starting at the slot ``first``."""
        self.space = space
        # A slot is a number made of a key's partition and its hash. The table covers the slots [first, end).
        self.first = first
        self.end = len(space.ranges) * space.width
        self._most = min(most, sum(end - start for start, end in space.ranges))
        room = max(_LEAST_WAITING, self._most // _WAITING_SHARE)
        # These take memory only as far as they are filled.
        self._slots = np.empty(self._most + room, np.int64)
        self._values = np.empty(self._most + room, np.int64)
        self._size = 0
        # New entries wait in these buffers until they are merged into the table. `_waiting` is their number.
        self._new_slots = np.empty(room, np.int64)
        self._new_values = np.empty(room, np.int64)
        self._waiting = 0

    def reaches(self, number: int) -> bool:
        """Whether the range ends after the partition's first slot."""
        return number * self.space.width < self.end

    def completes(self, number: int) -> bool:
        """Whether the range reaches the partition's last slot."""
        return (number + 1) * self.space.width <= self.end

    def add(self, number: int, columns: RecordColumns, chosen: Ints, removes: Mask) -> None:
        """Add the ``chosen`` records of the partition ``number`` to the table, in the order of their offsets.

        ``removes`` marks the records that remove their key: such a record is dropped with the key's earlier records. A
        key's *slot* is a number made of its partition and its hash, and keys outside the table's slots are ignored.
        """
        slots, values = self.space.make_entries(number, columns, chosen, removes)
        covered = np.flatnonzero((slots >= self.first) & (slots < self.end))
        # New entries wait in a buffer, which is merged into the sorted table whenever it is full.
        while len(covered):
            some = covered[: len(self._new_slots) - self._waiting]
            room = slice(self._waiting, self._waiting + len(some))
            self._new_slots[room] = slots[some]
            self._new_values[room] = values[some]
            self._waiting = room.stop
            covered = covered[len(some) :]
            if self._waiting == len(self._new_slots):
                self._merge()
                # The merge lowers `end` if the table has run out of space.
                covered = covered[slots[covered] < self.end]

    def finish(self) -> dict[int, Distances]:
        """Return the sorted offsets of each key's last record, by partition number, and free the table's memory.

        The offsets are relative to the start of the partition's range.
        """
        self._merge()
        # The table is sorted by slot, and each partition owns `width` consecutive slots, so its entries are adjacent.
        width = self.space.width
        numbers = range(self.first // width, (self.end - 1) // width + 1)
        bounds = [*self._slots[: self._size].searchsorted(np.array(numbers) * width).tolist(), self._size]
        values = self._values[: self._size]
        del self._slots, self._values, self._new_slots, self._new_values
        # A value consists of hash bits, the offset and a one-bit flag. Keep only the offset.
        values &= (1 << self.space.record_bits) - 1
        values >>= 1
        found = {}
        for index, number in enumerate(numbers):
            start, end = self.space.ranges[number]
            found[number] = values[bounds[index] : bounds[index + 1]].astype(np.min_scalar_type(end - start))
            found[number].sort()
        return found

    def _merge(self) -> None:
        order = self._new_slots[: self._waiting].argsort()
        table = self._slots, self._values, self._size
        new = self._new_slots, self._new_values, order, self._waiting
        self._size = LIBRARY.merge_entries(*table, *new, self.space.record_bits)
        self._waiting = 0
        if self._size > self._most:
            self.end = int(self._slots[self._most])
            self._size = int(self._slots[: self._most].searchsorted(self.end))
