"""Record batches as bytes: split them, read their headers, and assemble new batches.

The layout is that of Kafka's message format v2 (KIP-98); nothing here looks at records.
"""

import math
import struct
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from types import MappingProxyType
from typing import TYPE_CHECKING, Final

from crc32c import crc32c

from sluice.kafka.record_errors import CorruptBatchError

if TYPE_CHECKING:
    from sluice.kafka.records.zero_copy import Pipe
from typing import NamedTuple

HEADER: Final = struct.Struct(">qiibIhiqqqhii")
"""Base offset, length, leader epoch, magic, CRC, attributes, last offset delta, base and max timestamp, producer id
and epoch, base sequence, record count."""
HEADER_BYTES: Final = HEADER.size
FRAME: Final = struct.Struct(">qi")
FRAME_BYTES: Final = FRAME.size
_PLACE: Final = struct.Struct(">qii")
MAGIC_AT: Final = 16
CRC_AT: Final = 17
_CRC: Final = struct.Struct(">I")
ATTRIBUTES_AT: Final = 21
"""Everything from the attributes on is covered by the CRC."""
MAX_TIMESTAMP_AT: Final = 35
_MAX_TIMESTAMP: Final = struct.Struct(">q")

CODEC_MASK: Final = 0x07
LOG_APPEND_TIME: Final = 0x08
TRANSACTIONAL: Final = 0x10
CONTROL: Final = 0x20
DELETE_HORIZON: Final = 0x40
MAX_SEQUENCE: Final = 0x7FFFFFFF
NONE_PIPED: Final[Mapping[int, Pipe]] = MappingProxyType({})
"""No batch has its records in a pipe: all bytes are in memory."""


@dataclass(slots=True)
class RecordBatch:
    """A record batch as it came from a broker. ``view`` is writable and covers exactly this batch."""

    view: memoryview
    base_offset: int
    attributes: int
    last_offset_delta: int
    base_timestamp: int
    max_timestamp: int
    producer_id: int
    records: int
    piped: Pipe | None = None
    """The pipe that contains the bytes after the header, or their beginning; None if all are in ``view``."""

    def load(self, where: str) -> None:
        """Move the piped bytes into ``view``, and check the CRC. Raises `CorruptBatchError` if it is wrong."""
        if self.piped is not None:
            self.piped.read_into(self.view[HEADER_BYTES:])
            self.piped = None
            _check(self.view, where)

    @property
    def next_offset(self) -> int:
        """The offset after this batch, whatever was removed from its end by compaction."""
        return self.base_offset + self.last_offset_delta + 1

    @property
    def codec(self) -> int:
        """Number of the compression codec (0: none)."""
        return self.attributes & CODEC_MASK

    @property
    def control(self) -> bool:
        """Whether this is a transaction's marker, not data."""
        return bool(self.attributes & CONTROL)

    @property
    def transactional(self) -> bool:
        """Whether it was written in a transaction."""
        return bool(self.attributes & TRANSACTIONAL)

    @property
    def log_append_time(self) -> bool:
        """Whether the broker set the time: then ``max_timestamp`` is every record's."""
        return bool(self.attributes & LOG_APPEND_TIME)

    @property
    def first_timestamp(self) -> int | None:
        """The timestamp of its first record; None where the header doesn't tell it.

        In a batch with tombstones, the log cleaner replaces the base timestamp by the later delete horizon (KIP-534).
        A copy of such a batch keeps that timestamp, but loses the flag.
        """
        if self.records == 1 or self.log_append_time:
            return self.max_timestamp
        unknown = self.attributes & DELETE_HORIZON or self.base_timestamp > self.max_timestamp
        return None if unknown else self.base_timestamp

    @property
    def span_ms(self) -> float:
        """Milliseconds from its first timestamp to its latest; infinite where the header doesn't tell."""
        first = self.first_timestamp
        return math.inf if first is None else self.max_timestamp - first

    @property
    def dense(self) -> bool:
        """Whether no record is missing between its first and last offset."""
        return self.records == self.last_offset_delta + 1

    def intact(self, limit: int) -> bool:
        """Whether the batch can be copied unchanged to a topic whose batches may have ``limit`` bytes."""
        return self.dense and not self.log_append_time and len(self.view) <= limit


def has_small_batches(data: memoryview, count: int, size: int) -> bool:
    """Whether a fetched ``data`` begins with more than ``count`` batches, of fewer than ``size`` bytes on average."""
    position = 0
    for _ in range(count + 1):
        if len(data) - position < HEADER_BYTES:
            return False
        _, length = FRAME.unpack_from(data, position)
        position += FRAME_BYTES + max(0, length)
    return position < size * (count + 1)


def split_batches(data: memoryview, where: str, piped: Mapping[int, Pipe] = NONE_PIPED) -> Iterator[RecordBatch]:
    """The whole batches in a fetched ``data``; a truncated batch at the end is left out, as brokers send it so.

    Args:
        data: bytes as in a Fetch response, writable.
        where: names the partition in errors.
        piped: pipes with what follows the headers of some batches, by where those begin; nobody has checked their CRC.

    Raises:
        CorruptBatchError: a length is impossible, the CRC is wrong, or the format is older than v2.
    """
    position, size = 0, len(data)
    while size - position >= FRAME_BYTES:
        base_offset, length = FRAME.unpack_from(data, position)
        end = position + FRAME_BYTES + length
        if end > size and length >= 0:
            return
        if length < MAGIC_AT + 1 - FRAME_BYTES:
            raise CorruptBatchError(
                f"{where}, offset {base_offset}: a batch declares an invalid length of {length} bytes"
            )
        magic = data[position + MAGIC_AT]
        if magic != 2:
            raise CorruptBatchError(
                f"{where}, offset {base_offset}: message format v{magic} was written by a client older than Kafka 0.11"
                " and can't be copied; first convert the records by consuming them and producing them to a new topic"
            )
        if length < HEADER_BYTES - FRAME_BYTES:
            raise CorruptBatchError(
                f"{where}, offset {base_offset}: a batch of {length} bytes is too short to contain a header"
            )
        yield _read(data[position:end], where, piped.get(position))
        position = end


def _read(view: memoryview, where: str, piped: Pipe | None) -> RecordBatch:
    base_offset, _, _, _, _, attributes, last_delta, base_ms, max_ms, producer, _, _, records = HEADER.unpack_from(view)
    if piped is not None and not len(piped):  # there was no room
        piped = None
    if piped is None:
        _check(view, where)
    if last_delta < 0 or records < 0 or records > last_delta + 1:
        raise CorruptBatchError(
            f"{where}, offset {base_offset}: {records} records can't have a last offset delta of {last_delta}"
        )
    return RecordBatch(view, base_offset, attributes, last_delta, base_ms, max_ms, producer, records, piped)


def _check(view: memoryview, where: str) -> None:
    (crc,) = _CRC.unpack_from(view, CRC_AT)
    if crc32c(view[ATTRIBUTES_AT:]) != crc:
        (base_offset, _) = FRAME.unpack_from(view)
        raise CorruptBatchError(f"{where}, offset {base_offset}: the batch is damaged: its CRC is wrong")


def max_timestamp(view: memoryview) -> int:
    """The latest timestamp in a batch, in Unix milliseconds."""
    (timestamp,) = _MAX_TIMESTAMP.unpack_from(view, MAX_TIMESTAMP_AT)
    return int(timestamp)


def assemble_batch(
    payload: bytes | memoryview, codec: int, records: int, base_timestamp: int, max_timestamp: int
) -> memoryview:
    """Build a batch without a producer id around ``payload``: the records, compressed with ``codec``."""
    data = bytearray(HEADER_BYTES + len(payload))
    length, attributes, last_delta = len(data) - FRAME_BYTES, codec & CODEC_MASK, records - 1
    HEADER.pack_into(
        data, 0, 0, length, -1, 2, 0, attributes, last_delta, base_timestamp, max_timestamp, -1, -1, -1, records
    )
    data[HEADER_BYTES:] = payload
    view = memoryview(data)
    _CRC.pack_into(view, CRC_AT, crc32c(view[ATTRIBUTES_AT:]))
    return view


def place_batch(view: memoryview, offset: int, leader_epoch: int) -> None:
    """Set a batch's base offset and leader epoch, as a broker does. The CRC covers neither."""
    _PLACE.pack_into(view, 0, offset, len(view) - FRAME_BYTES, leader_epoch)


def make_empty_batch(offset: int, leader_epoch: int) -> bytearray:
    """Build a batch that takes one offset and has no record, as compaction leaves them."""
    data = bytearray(HEADER.pack(offset, HEADER_BYTES - FRAME_BYTES, leader_epoch, 2, 0, 0, 0, -1, -1, -1, -1, -1, 0))
    _CRC.pack_into(data, CRC_AT, crc32c(data[ATTRIBUTES_AT:]))
    return data


def next_sequence(sequence: int, records: int) -> int:
    """The base sequence after a batch of ``records``; it wraps to 0 after 2^31 - 1."""
    return (sequence + records) & MAX_SEQUENCE


class AbortedTransaction(NamedTuple):
    """An aborted transaction in a Fetch response: its producer, and its first offset."""

    producer_id: int
    first_offset: int
