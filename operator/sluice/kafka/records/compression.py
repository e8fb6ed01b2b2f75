"""Kafka's four codecs, each in the framing that Kafka's brokers and clients read.

Brokers bound a batch as it comes, not what it becomes: a megabyte of zeros that are compressed well is gigabytes. So
what is unpacked is bounded here, while it is unpacked.
"""

import struct
import threading
import zlib
from collections.abc import Callable
from mmap import MADV_DONTNEED, MAP_ANONYMOUS, MAP_PRIVATE, mmap
from types import ModuleType
from typing import Final

import cramjam

from sluice.kafka.record_errors import CorruptBatchError, OversizeError

MOST_UNPACKED: Final = 64 * 1024 * 1024
"""Most bytes that are decompressed at a time: 64 times the brokers' default limit for a batch. A worker then needs
some 200 of its 320 MiB, besides the batches that wait to be written."""
NONE, GZIP, SNAPPY, LZ4, ZSTD = range(5)
CODEC_NAMES: Final = {NONE: "none", GZIP: "gzip", SNAPPY: "snappy", LZ4: "lz4", ZSTD: "zstd"}

_GROWTH: Final = {GZIP: 1032, LZ4: 255, ZSTD: 32 * 1024}
"""Highest compression ratio of each codec. Input that is small enough can't exceed the limit."""

_INTO_ROOM: Final = {LZ4: cramjam.lz4, ZSTD: cramjam.zstd}

_XERIAL_MAGIC: Final = b"\x82SNAPPY\x00"
_XERIAL_HEADER: Final = _XERIAL_MAGIC + struct.pack(">ii", 1, 1)
_XERIAL_BLOCK: Final = 32 * 1024
_INT: Final = struct.Struct(">i")
_LZ4_HEADER: Final = b"\x04\x22\x4d\x18\x60\x40\x82"
"""Magic; version 1 with independent blocks (Kafka reads no linked ones); blocks of 64 KiB; the header's checksum."""
_LZ4_BLOCK: Final = 64 * 1024
_LZ4_STORED: Final = 0x80000000
_LITTLE_UINT: Final = struct.Struct("<I")
_MUCH: Final = 8 * 1024 * 1024
"""After a batch larger than this, the buffer's memory is returned to the system."""
_OF_THREAD: Final = threading.local()
_OVERSIZE: Final = f"a batch is larger than {MOST_UNPACKED // 1024**2} MiB when decompressed"
_NO_ROOM: Final = "failed to write whole buffer"
"""Error message of the Rust library for a full output buffer."""


def decompress(codec: int, data: memoryview, most: int = MOST_UNPACKED) -> bytes | memoryview:
    """Decompress a batch's records to at most ``most`` bytes.

    Raises:
        OversizeError: it is more; no more than that was ever in memory.
        CorruptBatchError: the bytes don't fit the codec, or the codec isn't known.
    """
    # If even the codec's highest ratio can't exceed the limit, the output needs no check.
    always_fits = codec in _GROWTH and len(data) * _GROWTH[codec] <= most
    try:
        match codec:
            case 0:
                return data
            case 1:
                return zlib.decompress(data, wbits=31) if always_fits else _gzip_decompress(data, most)
            case 2:
                return _snappy_decompress(data, most)
            case 3:
                return memoryview(cramjam.lz4.decompress(data)) if always_fits else _bounded(cramjam.lz4, data, most)
            case 4:
                return memoryview(cramjam.zstd.decompress(data)) if always_fits else _bounded(cramjam.zstd, data, most)
    except (cramjam.DecompressionError, zlib.error, struct.error, ValueError) as error:
        raise _unreadable(codec, error) from error
    raise CorruptBatchError(f"compression codec {codec} isn't supported by this release of Sluice")


def inspect_decompressed[Found](codec: int, data: memoryview, read: Callable[[bytes | memoryview], Found]) -> Found:
    """Call ``read`` on a batch's decompressed records, which it must not keep. Raises as `decompress`."""
    if codec not in _INTO_ROOM:
        return read(decompress(codec, data))
    try:
        records = _into_room(_INTO_ROOM[codec], data, MOST_UNPACKED)
    except (cramjam.DecompressionError, ValueError) as error:
        raise _unreadable(codec, error) from error
    try:
        return read(records)
    finally:
        _give_back(len(records))


def choose_codec(own: int, stored: int | None) -> int:
    """The codec in which records are sent to a topic whose ``compression.type`` is ``stored``.

    Brokers check ``max.message.bytes`` again after they have recompressed a batch, and don't split it.
    """
    return own if stored is None or own == NONE else stored


def compress(codec: int, data: bytes | bytearray | memoryview) -> bytes:
    """The records of a batch, compressed so that every Kafka client can read them."""
    match codec:
        case 1:
            compressor = zlib.compressobj(wbits=31)
            return compressor.compress(data) + compressor.flush()
        case 2:
            return _snappy_compress(data)
        case 3:
            return _lz4_compress(data)
        case 4:
            return bytes(cramjam.zstd.compress(data))
        case _:
            return bytes(data)


def _gzip_decompress(data: memoryview, most: int) -> bytes:
    (size,) = _LITTLE_UINT.unpack_from(data, max(0, len(data) - _LITTLE_UINT.size))  # its last bytes say it
    if size > most:
        raise OversizeError(_OVERSIZE)
    unpacking = zlib.decompressobj(wbits=31)
    decompressed = unpacking.decompress(data, size + 1)
    if not unpacking.eof:
        raise ValueError(f"it doesn't decompress to the {size} bytes that it declares")
    return decompressed


def _bounded(codec: ModuleType, data: memoryview, most: int) -> bytes:
    """Decompress a format that doesn't declare its size, stopping at ``most`` bytes."""
    decompressed = bytes(_into_room(codec, data, most))
    _give_back(len(decompressed))
    return decompressed


def _into_room(codec: ModuleType, data: memoryview, most: int) -> memoryview:
    room = memoryview(_room())[:most]
    try:
        size: int = codec.decompress_into(data, room)
    except cramjam.DecompressionError as error:
        if _NO_ROOM in str(error):
            raise OversizeError(_OVERSIZE) from None
        raise
    return room[:size]


def _give_back(used: int) -> None:
    """Return the buffer's memory to the system after an unusually large batch."""
    if used > _MUCH:
        _room().madvise(MADV_DONTNEED)


def _unreadable(codec: int, error: Exception) -> CorruptBatchError:
    return CorruptBatchError(f"a batch compressed with {CODEC_NAMES[codec]} can't be read: {error}")


def _room() -> mmap:
    """This thread's reusable buffer for decompression. Its untouched pages take no memory."""
    if not hasattr(_OF_THREAD, "room"):
        _OF_THREAD.room = mmap(-1, MOST_UNPACKED, flags=MAP_PRIVATE | MAP_ANONYMOUS)
    room: mmap = _OF_THREAD.room
    return room


def _snappy_block(data: memoryview, most: int) -> bytes:
    if cramjam.snappy.decompress_raw_len(data) > most:  # its first bytes say it
        raise OversizeError(_OVERSIZE)
    return bytes(cramjam.snappy.decompress_raw(data))


def _snappy_decompress(data: memoryview, most: int) -> bytes:
    """Decompress at most ``most`` bytes from one raw Snappy block, or from Java's (xerial) sequence of blocks."""
    if bytes(data[: len(_XERIAL_MAGIC)]) != _XERIAL_MAGIC:
        return _snappy_block(data, most)
    blocks = []
    position = len(_XERIAL_HEADER)
    while position < len(data):
        (size,) = _INT.unpack_from(data, position)
        position += _INT.size
        if size < 0 or size > len(data) - position:
            raise ValueError(f"a block of {size} bytes extends past the end of the batch")
        blocks.append(_snappy_block(data[position : position + size], most))
        most -= len(blocks[-1])
        position += size
    return b"".join(blocks)


def _snappy_compress(data: bytes | bytearray | memoryview) -> bytes:
    parts = [_XERIAL_HEADER]
    view = memoryview(data)
    for start in range(0, len(view), _XERIAL_BLOCK):
        block = bytes(cramjam.snappy.compress_raw(view[start : start + _XERIAL_BLOCK]))
        parts += (_INT.pack(len(block)), block)
    return b"".join(parts)


def _lz4_compress(data: bytes | bytearray | memoryview) -> bytes:
    """Write an LZ4 frame with independent blocks, as Kafka requires. A block that doesn't shrink is stored as is."""
    parts = [_LZ4_HEADER]
    view = memoryview(data)
    for start in range(0, len(view), _LZ4_BLOCK):
        plain = view[start : start + _LZ4_BLOCK]
        block = bytes(cramjam.lz4.compress_block(plain, store_size=False))
        if len(block) < len(plain):
            parts += (_LITTLE_UINT.pack(len(block)), block)
        else:
            parts += (_LITTLE_UINT.pack(len(plain) | _LZ4_STORED), bytes(plain))
    parts.append(_LITTLE_UINT.pack(0))
    return b"".join(parts)
