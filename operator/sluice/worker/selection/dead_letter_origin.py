"""Origins of dead letters, read from the headers of the client that wrote them.

A record that fails again gets further headers of the same names. The oldest headers name the origin. They come first,
since most clients append headers, but last with SmallRye, which puts new headers before the record's existing ones.
With Kafka Streams the latest headers count, because its dead letter has the key and value from the topic read last.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from sluice.api.choices import DeadLetterFormat
from sluice.api.dead_letters import CLOUD_STREAM_HEADERS, SOURCE_HEADER

if TYPE_CHECKING:
    from sluice.kafka.records.headers import Header  # with numpy, which the operator does without

_MOST_DIGITS: Final = 18
_INT_BYTES: Final = 4
_LONG_BYTES: Final = 8
_LARGEST_PARTITION: Final = 2**31 - 1
_SPRING_TOPICS: Final = (b"kafka_dlt-original-topic", b"kafka_original-topic")


class RecordOrigin(NamedTuple):
    """Location of a record when its processing failed. ``offset`` is set only where it is needed."""

    topic: str
    partition: int
    offset: int | None = None


def read_origin(format_: DeadLetterFormat, data: bytes, headers: Sequence[Header]) -> RecordOrigin | None:
    """Origin of a record with these headers; None if the origin is missing or unreadable."""
    if format_ is DeadLetterFormat.STREAMS:
        headers = list({header.name: header for header in headers}.values())
    oldest_first = headers[::-1] if format_ is DeadLetterFormat.SMALL_RYE else headers
    origin = _ORIGINS[format_](lambda *names: _first(data, oldest_first, names))
    if origin is None or not origin.topic or not 0 <= origin.partition <= _LARGEST_PARTITION:
        return None
    return origin


def read_original_time(format_: DeadLetterFormat, data: bytes, headers: Sequence[Header]) -> int | None:
    """The timestamp of the record that failed, if a header has it. The dead letter then has the time of the failure."""
    oldest_first = headers[::-1] if format_ is DeadLetterFormat.SMALL_RYE else headers
    return _find_time(format_, lambda *names: _first(data, oldest_first, names))


def find_original_time(format_: DeadLetterFormat, headers: Sequence[tuple[bytes, bytes | None]]) -> int | None:
    """As `read_original_time`, from the names and values of a record's headers."""
    oldest_first = headers[::-1] if format_ is DeadLetterFormat.SMALL_RYE else headers
    present = [(name, value) for name, value in oldest_first if value is not None]
    return _find_time(format_, lambda *names: next((value for name, value in present if name in names), None))


def _find_time(format_: DeadLetterFormat, find: _Find) -> int | None:
    if format_ is DeadLetterFormat.SMALL_RYE:
        return _digits(find(b"delayed-retry-original-timestamp"))
    if format_ is not DeadLetterFormat.SPRING:
        return None
    value = find(b"kafka_dlt-original-timestamp", b"kafka_original-timestamp")
    if value is None and find(*_SPRING_TOPICS) is None:
        value = find(b"x-original-timestamp")
    time = int.from_bytes(value, "big", signed=True) if value and len(value) == _LONG_BYTES else None
    return time if time is not None and -1 <= time < 10**_MOST_DIGITS else None


def format_of(data: bytes, headers: Sequence[Header]) -> DeadLetterFormat | None:
    """Dead letter format of a record's headers; None unless they name an origin."""
    return next((format_ for format_ in DeadLetterFormat if read_origin(format_, data, headers) is not None), None)


def failure_header_prefixes(format_: DeadLetterFormat) -> tuple[str, ...]:
    """Name prefixes of the headers that describe the failure rather than the record."""
    return _PREFIXES[format_]


def _first(data: bytes, headers: Iterable[Header], names: Sequence[bytes]) -> bytes | None:
    return next((data[h.begin : h.end] for h in headers if h.name in names and not h.null), None)


class _Find(Protocol):
    """Finds the value of the oldest header that has one of these names."""

    def __call__(self, *names: bytes) -> bytes | None: ...


def _of_connect(find: _Find) -> RecordOrigin | None:
    return _place(_text(find(b"__connect.errors.topic")), _digits(find(b"__connect.errors.partition")))


def _of_streams(find: _Find) -> RecordOrigin | None:
    """A failure in a punctuation has no topic, and the partition -1."""
    return _place(_text(find(b"__streams.errors.topic")), _digits(find(b"__streams.errors.partition")))


def _of_spring(find: _Find) -> RecordOrigin | None:
    """Without ``dlt-`` they are of non-blocking retries (``@RetryableTopic``), and with ``x-`` of Spring Cloud Stream.

    The latter count only without the others, because an application may use such a name for a header of its own.
    """
    topic = find(*_SPRING_TOPICS)
    partition = find(b"kafka_dlt-original-partition", b"kafka_original-partition")
    if topic is None:
        topic = find(b"x-original-topic")
        partition = find(b"x-original-partition")
    number = int.from_bytes(partition, "big", signed=True) if partition and len(partition) == _INT_BYTES else None
    return _place(_text(topic), number)


def _of_small_rye(find: _Find) -> RecordOrigin | None:
    """Those with ``delayed-retry-`` are of retry topics."""
    topic = find(b"dead-letter-topic", b"delayed-retry-topic")
    return _place(_text(topic), _digits(find(b"dead-letter-partition", b"delayed-retry-partition")))


def _of_sluice(find: _Find) -> RecordOrigin | None:
    source = find(SOURCE_HEADER.encode()) or b""
    topic, _, partition = source.rpartition(b"/")[0].rpartition(b"/")
    return _place(_text(topic), _digits(partition))


def _of_share_group(find: _Find) -> RecordOrigin | None:
    place = _place(_text(find(b"__dlq.errors.topic")), _digits(find(b"__dlq.errors.partition")))
    return place and place._replace(offset=_digits(find(b"__dlq.errors.offset")))


def _place(topic: str | None, partition: int | None) -> RecordOrigin | None:
    return None if topic is None or partition is None else RecordOrigin(topic, partition)


def _text(value: bytes | None) -> str | None:
    try:
        return None if value is None else value.decode()
    except UnicodeDecodeError:
        return None


def _digits(value: bytes | None) -> int | None:
    return int(value) if value is not None and value.isdigit() and len(value) <= _MOST_DIGITS else None


_ORIGINS: Final[dict[DeadLetterFormat, Callable[[_Find], RecordOrigin | None]]] = {
    DeadLetterFormat.CONNECT: _of_connect,
    DeadLetterFormat.SPRING: _of_spring,
    DeadLetterFormat.SLUICE: _of_sluice,
    DeadLetterFormat.SHARE_GROUP: _of_share_group,
    DeadLetterFormat.SMALL_RYE: _of_small_rye,
    DeadLetterFormat.STREAMS: _of_streams,
}
_PREFIXES: Final[dict[DeadLetterFormat, tuple[str, ...]]] = {
    DeadLetterFormat.CONNECT: ("__connect.errors.",),
    DeadLetterFormat.SPRING: (
        "kafka_dlt-",
        "kafka_original-",
        "kafka_exception-",
        "kafka_key-exception-",
        "retry_topic-",
        *CLOUD_STREAM_HEADERS,
    ),
    DeadLetterFormat.SLUICE: ("sluice-dead-letter-",),
    DeadLetterFormat.SHARE_GROUP: ("__dlq.errors.",),
    DeadLetterFormat.SMALL_RYE: ("dead-letter-", "delayed-retry-"),
    DeadLetterFormat.STREAMS: ("__streams.errors.",),
}
