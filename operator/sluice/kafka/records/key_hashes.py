"""The hashes by which Kafka's clients choose the partition of a key, for many records at once."""

import zlib
from typing import Final

import numpy as np
from kafka.partitioner.default import murmur2
from numpy.typing import NDArray

from sluice.api.choices import Partitioner
from sluice.kafka.records.codec import Ints
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.key_partition import FNV_BASIS, FNV_PRIME, hash_fnv1a
from sluice.plan.records.key_partitioning import KeyPlacement

_HASHED_TOGETHER: Final = 256
"""Bytes of a key; longer ones, which are rare, are hashed one by one."""
_M: Final = np.uint32(0x5BD1E995)
_SEED: Final = 0x9747B28C


def find_partitions(columns: RecordColumns, keyed: Ints, placement: KeyPlacement) -> Ints:
    """The partition of each of the records ``keyed``. Raises ValueError unless ``placement.can_place_keys``."""
    if placement.partitions == 1:
        return np.zeros(len(keyed), np.int64)
    return hash_for_partitions(columns, keyed, placement.partitioner) % placement.partitions


def hash_for_partitions(columns: RecordColumns, asked: Ints, partitioner: Partitioner) -> Ints:
    """For each record ``asked``, the number whose remainder by the topic's partitions is its partition."""
    begins, sizes = columns.keys[asked], np.maximum(columns.key_sizes[asked], 0)
    match partitioner:
        case Partitioner.MURMUR2:
            return hash_keys(columns, asked).astype(np.int64) & 0x7FFFFFFF
        case Partitioner.CRC32:
            keys = map(columns.data.__getitem__, map(slice, begins.tolist(), (begins + sizes).tolist(), strict=True))
            return np.fromiter(map(zlib.crc32, keys), np.int64, len(asked))
        case Partitioner.FNV1A:  # the absolute value, where Java masks the sign
            return np.abs(_fnv1a(columns.data, begins, sizes).view(np.int32).astype(np.int64))
    raise ValueError("Sluice doesn't know which hash function a custom partitioner uses")


def _fnv1a(data: bytes, at: Ints, sizes: Ints) -> NDArray[np.uint32]:
    hashes, view = np.full(len(at), FNV_BASIS, np.uint32), np.frombuffer(data, np.uint8)
    rows = np.flatnonzero(sizes <= _HASHED_TOGETHER)
    for byte in range(int(sizes[rows].max(initial=0))):
        rows = rows[sizes[rows] > byte]
        hashes[rows] = (hashes[rows] ^ view[at[rows] + byte]) * np.uint32(FNV_PRIME)
    for row in np.flatnonzero(sizes > _HASHED_TOGETHER).tolist():
        hashes[row] = hash_fnv1a(data[at[row] : at[row] + sizes[row]])
    return hashes


def hash_keys(columns: RecordColumns, asked: Ints) -> NDArray[np.uint32]:
    """The full 32-bit murmur2 hash of the keys of the records ``asked``, as in Kafka's default partitioner."""
    sizes = columns.key_sizes[asked]
    hashes = np.zeros(len(asked), np.uint32)
    short = np.nonzero(sizes <= _HASHED_TOGETHER)[0]
    hashes[short] = _murmur2(np.frombuffer(columns.data, np.uint8), columns.keys[asked[short]], sizes[short])
    for index in np.nonzero(sizes > _HASHED_TOGETHER)[0].tolist():
        at = int(columns.keys[asked[index]])
        hashes[index] = murmur2(columns.data[at : at + int(sizes[index])]) & 0xFFFFFFFF
    return hashes


def _murmur2(data: NDArray[np.uint8], at: Ints, sizes: Ints) -> NDArray[np.uint32]:
    """Compute Kafka's murmur2 hash of many keys at once. Key i has ``sizes[i]`` bytes from ``data[at[i]]`` on."""
    hashes = np.uint32(_SEED) ^ sizes.astype(np.uint32)
    words = sizes // 4
    # Mix in the first 4-byte word of all keys, then the second word of the keys that have one, and so on.
    for word in range(int(words.max(initial=0))):
        rows = np.nonzero(words > word)[0]
        k = _little(data, at[rows] + 4 * word, 4) * _M
        k = (k ^ (k >> np.uint32(24))) * _M
        hashes[rows] = (hashes[rows] * _M) ^ k
    # Mix in the one to three bytes that follow a key's last complete word.
    for left in (1, 2, 3):
        rows = np.nonzero(sizes % 4 == left)[0]
        hashes[rows] = (hashes[rows] ^ _little(data, at[rows] + 4 * words[rows], left)) * _M
    hashes = (hashes ^ (hashes >> np.uint32(13))) * _M
    return hashes ^ (hashes >> np.uint32(15))


def _little(data: NDArray[np.uint8], at: Ints, size: int) -> NDArray[np.uint32]:
    """Little-endian numbers of ``size`` bytes."""
    numbers = np.zeros(len(at), np.uint32)
    for byte in range(size):
        numbers |= data[at + byte].astype(np.uint32) << np.uint32(8 * byte)
    return numbers
