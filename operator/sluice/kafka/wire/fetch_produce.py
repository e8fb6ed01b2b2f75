"""Encodes and decodes Fetch and Produce (KIP-482) without kafka-python, so that record bytes aren't copied."""

import struct
import uuid
from collections.abc import Sequence
from typing import Final, NamedTuple

from sluice.kafka.record_errors import DoubtError
from sluice.kafka.records.batch import FRAME, FRAME_BYTES, HEADER_BYTES, AbortedTransaction
from sluice.kafka.records.leader_epochs import UNKNOWN, EpochEnd
from sluice.kafka.records.zero_copy import Pipe, Pipes
from sluice.kafka.unsigned_varints import read_unsigned_varint
from sluice.kafka.wire.incoming import Steps
from sluice.kafka.wire.socket_writer import Part

FETCH: Final = 1
FETCH_VERSIONS: Final = (13, 17)
"""From 13 on topics are named by id, so that one created again under the same name isn't taken for the planned one."""
PRODUCE: Final = 0
PRODUCE_LOWEST: Final = 9
PRODUCE_BY_ID: Final = 13

_INT: Final = struct.Struct(">i")
_FETCH_HEAD: Final = struct.Struct(">iiibii")
_FETCH_REPLICA: Final = struct.Struct(">i")
_FETCH_PARTITION: Final = struct.Struct(">iiqiqib")
_FETCHED_PARTITION: Final = struct.Struct(">ihqqq")
_ABORTED: Final = struct.Struct(">qqb")
_EPOCH_END: Final = struct.Struct(">iq")
_DIVERGING_EPOCH: Final = 0
"""Number of the tagged field."""
_PRODUCED_PARTITION: Final = struct.Struct(">ihqqq")
_ACKS_AND_TIMEOUT: Final = struct.Struct(">hi")
_LARGE: Final = 128 * 1024
"""Bytes of records; copying fewer costs no more than looking for them."""
_TOPICS_AT: Final = 11
"""Behind the tags of the response's header, throttle time, error and session."""
_NUMBER: Final = 5
"""The most bytes that a length takes. What is read with it are fields that follow, or a batch's header."""
_TOPIC_ID: Final = 16
_REPLICA: Final = 4


class FetchedPartition(NamedTuple):
    """One partition's part of a Fetch response.

    ``records`` is a writable view of the response, from index ``place`` on. ``diverging`` is set instead of records if
    the log was truncated since the last Fetch.
    """

    topic_id: uuid.UUID
    partition: int
    error: int
    aborted: Sequence[AbortedTransaction]
    records: memoryview
    place: int
    high_watermark: int
    diverging: EpochEnd | None = None
    last_stable_offset: int = -1


class ProducedPartition(NamedTuple):
    """One partition's part of a Produce response. ``topic`` is a name or an id, as it was in the request.

    ``offset`` is that of the first record that was written.
    """

    topic: str | uuid.UUID
    partition: int
    error: int
    message: str | None
    offset: int


class WantedPartition(NamedTuple):
    """A partition in a Fetch request. ``last_epoch``: leader epoch of the record before ``offset``."""

    partition: int
    offset: int
    max_bytes: int
    last_epoch: int = UNKNOWN


class BatchToSend(NamedTuple):
    """One batch for one partition in a Produce request. ``piped`` as in `RecordBatch`."""

    partition: int
    view: memoryview
    piped: Pipe | None = None


def fetch_request(
    version: int,
    topics: Sequence[tuple[uuid.UUID, Sequence[WantedPartition]]],
    max_bytes: int,
    max_wait_ms: int,
    *,
    read_committed: bool = True,
) -> bytes:
    """A Fetch request without a session. Only with ``read_committed`` does the response list aborted transactions."""
    head = b"" if version >= 15 else _FETCH_REPLICA.pack(-1)
    data = bytearray(head + _FETCH_HEAD.pack(max_wait_ms, 1, max_bytes, int(read_committed), 0, -1))
    data += _uvarint(len(topics) + 1)
    for topic_id, partitions in topics:
        data += topic_id.bytes
        data += _uvarint(len(partitions) + 1)
        for wanted in partitions:
            data += _FETCH_PARTITION.pack(
                wanted.partition, -1, wanted.offset, wanted.last_epoch, -1, wanted.max_bytes, 0
            )
        data.append(0)
    data += b"\x01\x01\x00"  # no forgotten topics, rack "", no tagged fields
    return bytes(data)


def fetch_response(body: memoryview) -> tuple[int, list[FetchedPartition]]:
    """Parse a Fetch response into its error code and partitions.

    Raises:
        DoubtError: the bytes are no such response.
    """
    reader = FieldReader(body)
    try:
        reader.position = 4  # throttle time
        error = reader.int16()
        reader.position += 4  # session
        fetched = []
        for _ in range(reader.length()):
            topic_id = reader.uuid()
            for _ in range(reader.length()):
                partition, code, high, stable, _log_start = reader.unpack(_FETCHED_PARTITION)
                aborted = []
                for _ in range(reader.length()):
                    producer, first, _tags = reader.unpack(_ABORTED)
                    aborted.append(AbortedTransaction(producer, first))
                reader.position += 4  # preferred read replica
                records = reader.bytes()
                place = reader.position - len(records)
                tag = reader.tags(_DIVERGING_EPOCH)
                diverging = None if tag is None else EpochEnd(*_EPOCH_END.unpack_from(tag))
                fetched.append(
                    FetchedPartition(topic_id, partition, code, aborted, records, place, high, diverging, stable)
                )
            reader.tags()
    except (struct.error, IndexError, ValueError) as problem:
        raise DoubtError(f"a Fetch response can't be read: {problem}") from problem
    return error, fetched


def fetch_throttle(body: memoryview) -> int:
    """A Fetch response's throttle time in milliseconds.

    Raises:
        DoubtError: the bytes are no such response.
    """
    try:
        (throttle_ms,) = _INT.unpack_from(body)
    except struct.error as problem:
        raise DoubtError(f"a Fetch response can't be read: {problem}") from problem
    return int(throttle_ms)


def produce_request(
    transactional_id: str | None,
    topics: Sequence[tuple[str | uuid.UUID, Sequence[BatchToSend]]],
    timeout_ms: int,
) -> list[Part]:
    """Encode a Produce request (acks=all) as a list of parts, so that the batches' bytes aren't copied.

    A topic is given by name or by id. In Kafka's compact encoding, each length is written plus one, and each structure
    ends with a zero byte for its tagged fields.
    """
    # `head` collects the bytes between two batches.
    name = (transactional_id or "").encode()
    head = bytearray(_uvarint(len(name) + 1 if transactional_id else 0) + name + _ACKS_AND_TIMEOUT.pack(-1, timeout_ms))
    head += _uvarint(len(topics) + 1)
    parts: list[Part] = []
    for topic, batches in topics:
        if isinstance(topic, str):
            encoded = topic.encode()
            head += _uvarint(len(encoded) + 1) + encoded
        else:
            head += topic.bytes
        head += _uvarint(len(batches) + 1)
        for batch in batches:
            head += _INT.pack(batch.partition) + _uvarint(len(batch.view) + 1)
            parts += (bytes(head), *_parts_of(batch))
            head = bytearray(1)  # the zero byte that ends the partition
        head.append(0)
    head.append(0)
    parts.append(bytes(head))
    return parts


def _parts_of(batch: BatchToSend) -> tuple[Part, ...]:
    if batch.piped is None:
        return (batch.view,)
    return batch.view[:HEADER_BYTES], batch.piped, batch.view[HEADER_BYTES + len(batch.piped) :]


def read_produce_response(body: memoryview, version: int) -> tuple[int, list[ProducedPartition]]:
    """A Produce response's throttle time in milliseconds, and its partitions.

    Raises:
        DoubtError: the bytes are no such response.
    """
    reader = FieldReader(body)
    produced = []
    try:
        for _ in range(reader.length()):
            topic: str | uuid.UUID = reader.uuid() if version >= PRODUCE_BY_ID else reader.string() or ""
            for _ in range(reader.length()):
                partition, code, base, _time, _start = reader.unpack(_PRODUCED_PARTITION)
                record_errors = []
                for _ in range(reader.length()):
                    reader.position += 4  # the record's index in the batch
                    record_errors.append(reader.string())
                    reader.tags()
                message = reader.string()
                reader.tags()
                message = message or next(filter(None, record_errors), None)
                produced.append(ProducedPartition(topic, partition, code, message, base))
            reader.tags()
        (throttle_ms,) = reader.unpack(_INT)
    except (struct.error, IndexError, ValueError) as problem:
        raise DoubtError(f"a Produce response can't be read: {problem}") from problem
    return throttle_ms, produced


class FieldReader:
    """Reads flexible-version fields one after the other."""

    def __init__(self, data: memoryview) -> None:
        self.data = data
        self.position = 0

    def unpack(self, fields: struct.Struct) -> tuple[int, ...]:
        values = fields.unpack_from(self.data, self.position)
        self.position += fields.size
        return values

    def int16(self) -> int:
        self.position += 2
        return int.from_bytes(self.data[self.position - 2 : self.position], "big", signed=True)

    def uvarint(self) -> int:
        value = self.data[self.position]
        if value < 0x80:  # most have one byte, and this saves a call
            self.position += 1
        else:
            value, self.position = read_unsigned_varint(self.data, self.position)
        return value

    def length(self) -> int:
        """Length of a compact array; null counts as empty."""
        return max(0, self.uvarint() - 1)

    def uuid(self) -> uuid.UUID:
        return uuid.UUID(bytes=bytes(self.bytes_of(16)))

    def bytes_of(self, size: int) -> memoryview:
        if size > len(self.data) - self.position:
            raise ValueError("a field extends past the end of the response")
        self.position += size
        return self.data[self.position - size : self.position]

    def bytes(self) -> memoryview:
        return self.bytes_of(self.length())

    def string(self) -> str | None:
        size = self.uvarint()
        return str(self.bytes_of(size - 1), "utf-8") if size else None

    def tags(self, wanted: int = -1) -> memoryview | None:
        """Pass over tagged fields; returns the one with the number ``wanted``, if it is there."""
        wanted_field = None
        for _ in range(self.uvarint()):
            number = self.uvarint()
            content = self.bytes_of(self.uvarint())
            if number == wanted:
                wanted_field = content
        return wanted_field


def _uvarint(value: int) -> bytes:
    data = bytearray()
    while value > 0x7F:
        data.append((value & 0x7F) | 0x80)
        value >>= 7
    data.append(value)
    return bytes(data)


class FetchLayout:
    """The steps to read one Fetch response so that the records of large batches stay in pipes.

    ``piped``: the pipes, by where in the body the batch begins whose records they have.
    """

    def __init__(self, pipes: Pipes) -> None:
        self._pipes = pipes
        self.piped: dict[int, Pipe] = {}

    def __call__(self, body: memoryview) -> Steps:
        """``body`` begins with the tags of the response's header, which aren't counted in ``piped``."""
        try:
            yield from self._steps(FieldReader(body))
        except struct.error, IndexError, ValueError:
            return  # who reads the whole of it says what is wrong

    def _steps(self, reader: FieldReader) -> Steps:
        """Walk through a Fetch response while it arrives, and yield how far it has to be read for the next field.

        Each step is a position in the response and the pipe to read into, or None for memory. The generator is resumed
        once the bytes up to that position have arrived. `_NUMBER` is the largest size of an encoded length.
        """
        reader.position = _TOPICS_AT
        yield _TOPICS_AT + _NUMBER, None
        for _ in range(reader.length()):  # topics
            reader.position += _TOPIC_ID
            yield reader.position + _NUMBER, None
            for _ in range(reader.length()):  # partitions
                reader.position += _FETCHED_PARTITION.size
                yield reader.position + _NUMBER, None
                aborted = reader.length()
                reader.position += aborted * _ABORTED.size + _REPLICA
                yield reader.position + _NUMBER, None
                size = reader.length()
                end = reader.position + size
                yield from self._records(reader.data, reader.position, end)
                reader.position = end
                yield end + _NUMBER, None
                yield from self._pass_tags(reader)
            yield from self._pass_tags(reader)

    def _pass_tags(self, reader: FieldReader) -> Steps:
        for _ in range(reader.uvarint()):
            yield reader.position + 2 * _NUMBER, None
            reader.uvarint()
            reader.bytes_of(reader.uvarint())
            yield reader.position + _NUMBER, None

    def _records(self, body: memoryview, position: int, end: int) -> Steps:
        """Yield the steps that read one partition's batches: each header into memory, and large records into a pipe.

        A step is the position to read up to, and the pipe or None. From the first batch that is small or truncated, or
        for which no pipe is free, the rest up to ``end`` is read into memory.
        """
        while end - position >= HEADER_BYTES:
            begin = position + HEADER_BYTES
            yield begin, None
            _, length = FRAME.unpack_from(body, position)
            until = position + FRAME_BYTES + length
            if until > end or until - begin < _LARGE or (pipe := self._pipes.take()) is None:
                break  # those that follow are most likely as small
            # The parser later gets the body without its first byte, so its positions are one less.
            self.piped[position - 1] = pipe
            yield until, pipe
            position = until
        yield end, None
