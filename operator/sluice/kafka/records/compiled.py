"""The compiled library, and those of its functions that need no numpy."""

import ctypes
from pathlib import Path
from typing import Final

from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import HEADER_BYTES, RecordBatch
from sluice.kafka.records.compression import inspect_decompressed

LIBRARY: Final = ctypes.CDLL(str(Path(__file__).with_name("libcodec.so")))
"""Made of ``codec.c``, ``avro.c`` and ``keys.c`` by ``setup.py``."""
LIBRARY.shifted.argtypes = (ctypes.c_uint32, ctypes.c_int64)
LIBRARY.shifted.restype = ctypes.c_uint32
LIBRARY.time_span.argtypes = (ctypes.c_void_p, ctypes.c_int64, ctypes.c_int64, ctypes.POINTER(ctypes.c_int64))
LIBRARY.time_span.restype = ctypes.c_int64


def shift_crc(difference: int, count: int) -> int:
    """The difference of two CRC-32C values after the same ``count`` bytes are appended to both inputs."""
    crc_change: int = LIBRARY.shifted(difference, count)
    return crc_change


def time_span(data: bytes | memoryview, records: int) -> tuple[int, int] | None:
    """The earliest and the latest timestamp in a batch, as differences from its base timestamp.

    None: ``data`` (its records, without compression; a view has to be writable) isn't so many whole records.
    """
    if records < 1 or not data:
        return None
    begin = data if isinstance(data, bytes) else ctypes.byref(ctypes.c_char.from_buffer(data))
    span = (ctypes.c_int64 * 2)()
    return (span[0], span[1]) if LIBRARY.time_span(begin, len(data), records, span) else None


def earliest_timestamp(batch: RecordBatch) -> int | None:
    """The earliest timestamp of a batch that is in memory; None where its records aren't what its header says.

    Its records are neither copied nor made columns of: in the middle of a range this is all that is done with them.
    """
    try:
        span = inspect_decompressed(batch.codec, batch.view[HEADER_BYTES:], lambda data: time_span(data, batch.records))
    except CorruptBatchError:
        return None  # reported when the batch is parsed
    if span is None or batch.base_timestamp + span[1] > batch.max_timestamp:
        return None
    return batch.base_timestamp + span[0]


def has_no_record_before(batch: RecordBatch, time_ms: int, where: str) -> bool:
    """Whether all records of a batch are known to be dated at or after a time. No header has the earliest timestamp.

    Raises `CorruptBatchError`.
    """
    if batch.base_timestamp < time_ms or batch.log_append_time:
        return False
    batch.load(where)
    first = earliest_timestamp(batch)
    return first is not None and first >= time_ms
