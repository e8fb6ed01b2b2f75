"""The partition of one key, as Kafka's clients compute it. `key_hashes` does the same for many, with numpy."""

import zlib
from typing import Final

from kafka.partitioner.default import murmur2

from sluice.api.choices import Partitioner

FNV_BASIS: Final = 0x811C9DC5
FNV_PRIME: Final = 0x01000193


def hash_key(key: bytes, partitioner: Partitioner) -> int:
    """The number whose remainder by the topic's partitions is the key's partition."""
    match partitioner:
        case Partitioner.MURMUR2:
            return hash_murmur2(key) & 0x7FFFFFFF
        case Partitioner.CRC32:
            return zlib.crc32(key)
        case Partitioner.FNV1A:  # the absolute value of a signed number, where Java masks the sign
            hashed = hash_fnv1a(key)
            return min(hashed, 2**32 - hashed)
    raise ValueError("Sluice doesn't know which hash function a custom partitioner uses")


def hash_murmur2(key: bytes) -> int:
    """The 32-bit murmur2 hash, without a sign."""
    return int(murmur2(key)) & 0xFFFFFFFF


def hash_fnv1a(key: bytes) -> int:
    """The 32-bit FNV-1a hash, without a sign."""
    hashed = FNV_BASIS
    for byte in key:
        hashed = (hashed ^ byte) * FNV_PRIME & 0xFFFFFFFF
    return hashed
