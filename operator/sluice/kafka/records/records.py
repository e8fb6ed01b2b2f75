"""Reads and writes single records in Python (format v2, KIP-98), for transaction markers and the ledger.

Those that are copied are read as columns, many at once (`sluice.kafka.records.columns`), for which numpy is loaded:
the operator, and a replay of whole batches, do without.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import HEADER_BYTES, RecordBatch, assemble_batch
from sluice.kafka.records.compression import NONE, compress, decompress

_MAX_VARINT_BYTES: Final = 10
_BYTES: Final = [bytes([value]) for value in range(0x80)]
ERASURE_HEADER: Final = b"\x1csluice-erasure\0"
"""The encoded header, with an empty value, by which checks of a topic's writers know an Erasure's tombstones."""


class Record(NamedTuple):
    """One record: its offset and Unix time in milliseconds, and key, value and headers as they stand in the batch."""

    offset: int
    timestamp: int
    content: memoryview


def read_records(batch: RecordBatch) -> list[Record]:
    """The records of a batch in order. Raises as `each_record`."""
    return list(each_record(batch))


def each_record(batch: RecordBatch) -> Iterator[Record]:
    """The records of a batch, one by one.

    Raises:
        CorruptBatchError: the bytes are not as many whole records as the header says.
    """
    try:
        payload = memoryview(decompress(batch.codec, batch.view[HEADER_BYTES:]))
    except CorruptBatchError as error:
        raise CorruptBatchError(f"offset {batch.base_offset}: {error}") from error
    append_time = batch.max_timestamp if batch.log_append_time else None
    position = 0
    try:
        for _ in range(batch.records):
            length, position = read_varint(payload, position)
            end = position + length
            if length < 3 or end > len(payload):
                raise CorruptBatchError(
                    f"offset {batch.base_offset}: a record declares an invalid length of {length} bytes"
                )
            timestamp_delta, position = read_varint(payload, position + 1)  # the first byte, attributes, has no use yet
            offset_delta, position = read_varint(payload, position)
            if position > end or not 0 <= offset_delta <= batch.last_offset_delta:
                raise CorruptBatchError(f"offset {batch.base_offset}: a record's header is damaged")
            timestamp = batch.base_timestamp + timestamp_delta if append_time is None else append_time
            yield Record(batch.base_offset + offset_delta, timestamp, payload[position:end])
            position = end
    except IndexError:
        raise CorruptBatchError(f"offset {batch.base_offset}: the batch ends in the middle of a record") from None
    if position != len(payload):
        raise CorruptBatchError(f"offset {batch.base_offset}: {len(payload) - position} bytes after the last record")


def write_batch(records: Sequence[Record], codec: int = NONE) -> memoryview:
    """A batch with ``records`` in order, of which there is at least one."""
    base = records[0].timestamp
    data = bytearray()
    for delta, record in enumerate(records):
        head = b"\0" + varint(record.timestamp - base) + varint(delta)
        data += varint(len(head) + len(record.content))
        data += head
        data += record.content
    latest = max(record.timestamp for record in records)
    return assemble_batch(compress(codec, data), codec, len(records), base, latest)


def read_varint(data: bytes | memoryview, position: int) -> tuple[int, int]:
    """Read a zigzag varint; returns it and the position after it.

    Raises:
        CorruptBatchError: it has no end.
        IndexError: it goes beyond the data.
    """
    byte = data[position]
    if byte < 0x80:
        return (byte >> 1) ^ -(byte & 1), position + 1
    value, shift = byte & 0x7F, 7
    for at in range(position + 1, position + _MAX_VARINT_BYTES):
        byte = data[at]
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            return (value >> 1) ^ -(value & 1), at + 1
        shift += 7
    raise CorruptBatchError("a varint in a record isn't terminated")


def varint(value: int) -> bytes:
    """Encode a number as a zigzag varint."""
    value = (value << 1) ^ (value >> 63)
    if value <= 0x7F:
        return _BYTES[value]
    encoded = bytearray()
    while value > 0x7F:
        encoded.append((value & 0x7F) | 0x80)
        value >>= 7
    encoded.append(value)
    return bytes(encoded)


def control_type(batch: RecordBatch) -> int:
    """Type of a control batch: 0 aborts the transaction, 1 commits it, and other types have other uses.

    Raises:
        CorruptBatchError: it isn't a marker.
    """
    content = read_records(batch)[0].content
    length, position = read_varint(content, 0)
    if length < 4 or position + 4 > len(content):
        raise CorruptBatchError(f"offset {batch.base_offset}: a control batch has no type")
    return int.from_bytes(content[position + 2 : position + 4], "big")


def key_and_value(content: memoryview) -> tuple[bytes | None, bytes | None]:
    """Key and value out of a record's content."""
    key, position = _field(content, 0)
    value, _ = _field(content, position)
    return key, value


def content_of(key: bytes | None, value: bytes | None, *headers: bytes) -> memoryview:
    """Encode a key and a value as the content of a record; ``headers`` are encoded already."""
    data = bytearray()
    for field in (key, value):
        data += varint(-1 if field is None else len(field))
        data += field or b""
    return memoryview(data + varint(len(headers)) + b"".join(headers))


def _field(content: memoryview, position: int) -> tuple[bytes | None, int]:
    length, position = read_varint(content, position)
    if length < 0:
        return None, position
    return bytes(content[position : position + length]), position + length


def headers_of(content: memoryview) -> list[tuple[bytes, bytes | None]]:
    """Names and values of the headers in a record's content.

    Raises:
        IndexError: the content ends before its headers do.
    """
    position = 0
    for _ in ("key", "value"):
        length, position = read_varint(content, position)
        position += max(0, length)
    count, position = read_varint(content, position)
    headers = []
    for _ in range(count):
        name, position = _field(content, position)
        value, position = _field(content, position)
        headers.append((name or b"", value))
    return headers
