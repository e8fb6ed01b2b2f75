"""Records, and the bytes of their batches (magic 2)."""

import struct
from dataclasses import dataclass, field
from typing import NamedTuple

from crc32c import crc32c

from harness.simulation.kafka.errors import RefusalError
from sluice.kafka.records.compression import compress, decompress

NO_TIMESTAMP = -1
CODECS = {"uncompressed": 0, "none": 0, "gzip": 1, "snappy": 2, "lz4": 3, "zstd": 4}
_FRAME = struct.Struct(">qiibI")
_HEADER = struct.Struct(">hiqqqhii")
_CODEC, _APPEND_TIME, _TRANSACTIONAL, _CONTROL, _HORIZON = 7, 8, 16, 32, 64


class NewRecord(NamedTuple):
    """A record that a played producer sends. ``timestamp`` is in milliseconds; None is now."""

    key: bytes | None = None
    value: bytes | None = b""
    headers: tuple[tuple[str, bytes | None], ...] = ()
    timestamp: int | None = None


class Record(NamedTuple):
    """A record in a log. ``timestamp`` is in milliseconds, and ``appended`` in seconds, as the clock is."""

    offset: int
    key: bytes | None
    value: bytes | None
    headers: tuple[tuple[str, bytes | None], ...]
    timestamp: int
    appended: float


@dataclass(eq=False, slots=True)
class Batch:
    """Records that were written together, or the marker that ends a transaction (``control``)."""

    records: list[Record]
    base: int = 0
    last: int = 0
    max_timestamp: int = NO_TIMESTAMP
    appended: float = 0.0
    producer_id: int = -1
    producer_epoch: int = -1
    sequence: int = -1
    leader_epoch: int = 0
    codec: int = 0
    transactional: bool = False
    control: bool = False
    append_time: bool = False
    aborted: bool = False
    delete_horizon: int | None = None
    """From when compaction drops its tombstones."""
    body: bytes | None = field(default=None, repr=False)
    """The records' bytes. None: they have to be encoded."""
    base_timestamp: int = NO_TIMESTAMP
    _data: bytes | None = field(default=None, repr=False)

    @property
    def size(self):
        return _FRAME.size + _HEADER.size + len(self._encode_body())

    def replace_records(self, records):
        self.records, self.body, self._data = records, None, None
        if records and not self.append_time:
            self.max_timestamp = max(record.timestamp for record in records)

    def encode(self):
        """The batch as it is in the log."""
        if self._data is None:
            body = self._encode_body()
            attributes = (
                (self.codec if self.records else 0)
                | (_APPEND_TIME if self.append_time else 0)
                | (_TRANSACTIONAL if self.transactional else 0)
                | (_CONTROL if self.control else 0)
                | (0 if self.delete_horizon is None else _HORIZON)
            )
            times = self.base_timestamp, self.max_timestamp
            producer = self.producer_id, self.producer_epoch, self.sequence
            rest = _HEADER.pack(attributes, self.last - self.base, *times, *producer, len(self.records)) + body
            self._data = _FRAME.pack(self.base, len(rest) + 9, self.leader_epoch, 2, crc32c(rest)) + rest
        return self._data

    def _encode_body(self):
        if self.body is None:
            first = self.records[0].timestamp if self.records else NO_TIMESTAMP
            self.base_timestamp = first if self.delete_horizon is None else self.delete_horizon
            plain = b"".join(_encode_record(record, self.base, self.base_timestamp) for record in self.records)
            self.body = compress(self.codec, plain) if self.codec and plain else plain
        return self.body


def decode_batch(data):
    """The one batch that a producer sent for a partition."""
    if len(data) < _FRAME.size + _HEADER.size:
        raise RefusalError("CORRUPT_MESSAGE", "The batch is shorter than its header")
    base, length, _, magic, checksum = _FRAME.unpack_from(data)
    if magic != 2 or base != 0 or length + 12 != len(data):
        raise RefusalError("INVALID_RECORD", "A request has one batch of magic 2 for a partition, at offset 0")
    if crc32c(data[_FRAME.size :]) != checksum:
        raise RefusalError("CORRUPT_MESSAGE")
    attributes, last, first_time, _, producer_id, epoch, sequence, count = _HEADER.unpack_from(data, _FRAME.size)
    if attributes & (_CONTROL | _APPEND_TIME) or count != last + 1 or count < 1:
        name = "INVALID_TIMESTAMP" if attributes & _APPEND_TIME else "INVALID_RECORD"
        raise RefusalError(name, "The batch's header is none that a producer may send")
    body, codec = bytes(data[_FRAME.size + _HEADER.size :]), attributes & _CODEC
    records = _decode_records(bytes(decompress(codec, memoryview(body))) if codec else body, first_time)
    if [record.offset for record in records] != list(range(count)):
        raise RefusalError("INVALID_RECORD", "The records' offsets aren't consecutive")
    return Batch(
        records,
        last=last,
        producer_id=producer_id,
        producer_epoch=epoch,
        sequence=sequence,
        codec=codec,
        transactional=bool(attributes & _TRANSACTIONAL),
        delete_horizon=first_time if attributes & _HORIZON else None,
        body=body,
        base_timestamp=first_time,
    )


def _encode_number(number):
    number = (number << 1) ^ (number >> 63)
    data = bytearray()
    while number > 0x7F:
        data.append(number & 0x7F | 0x80)
        number >>= 7
    data.append(number)
    return data


def _encode_bytes(data):
    return b"\x01" if data is None else _encode_number(len(data)) + data


def _encode_record(record, base, base_timestamp):
    parts = [b"\0", _encode_number(record.timestamp - base_timestamp), _encode_number(record.offset - base)]
    parts += _encode_bytes(record.key), _encode_bytes(record.value), _encode_number(len(record.headers))
    for name, value in record.headers:
        parts += _encode_bytes(name.encode(errors="surrogateescape")), _encode_bytes(value)
    return _encode_bytes(b"".join(parts))


def _decode_records(data, base_timestamp):
    at = 0

    def read_number():
        nonlocal at
        number = shift = 0
        while True:
            byte = data[at]
            at += 1
            number |= (byte & 0x7F) << shift
            if byte < 0x80:
                return (number >> 1) ^ -(number & 1)
            shift += 7

    def read_bytes():
        nonlocal at
        if (size := read_number()) < 0:
            return None
        at += size
        return data[at - size : at]

    records = []
    while at < len(data):
        end = read_number() + at
        at += 1
        timestamp, offset, key, value = base_timestamp + read_number(), read_number(), read_bytes(), read_bytes()
        headers = tuple((read_bytes().decode(errors="surrogateescape"), read_bytes()) for _ in range(read_number()))
        if at != end:
            raise RefusalError("INVALID_RECORD", "A record's length isn't that of its fields")
        records.append(Record(offset, key, value, headers, timestamp, 0.0))
    return records
