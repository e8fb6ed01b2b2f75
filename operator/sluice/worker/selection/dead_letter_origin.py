"""Origins of dead letters, read from the headers of the client that wrote them.

A record that fails again gets further headers of the same names. Most clients append them, but SmallRye puts them in
front. Kafka Streams and Sluice have no retry topics, so only their latest headers count.
"""

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from sluice.api.choices import DeadLetterFormat
from sluice.api.dead_letters import CLOUD_STREAM_HEADERS, SOURCE_HEADER
from sluice.plan.records.dead_letter_failures import CLOUD_STREAM, FailureHeaders, choose_failure, name_headers
from sluice.plan.records.dead_letter_owners import LetterOwner, SharingGroups

if TYPE_CHECKING:
    from sluice.kafka.records.headers import Header  # with numpy, which the operator does without

_MOST_DIGITS: Final = 18
_INT_BYTES: Final = 4
_LONG_BYTES: Final = 8
_LARGEST_PARTITION: Final = 2**31 - 1
_SPRING_GROUP: Final = "kafka_dlt-original-consumer-group"
_RETRY_TIME: Final = "delayed-retry-original-timestamp"
_Headers = Sequence[tuple[bytes, bytes | None]]


class RecordOrigin(NamedTuple):
    """Location of a record when its processing failed. ``offset`` is set only where it is needed."""

    topic: str
    partition: int
    offset: int | None = None


class LetterFailure(NamedTuple):
    """A dead letter's origin, its timestamp there, and the group that failed, as far as its headers have them."""

    origin: RecordOrigin | None = None
    time_ms: int | None = None
    group: str | None = None


def find_failure(format_: DeadLetterFormat, headers: _Headers, listed: Collection[str] = ()) -> LetterFailure:
    """The failure that the names and values of a record's headers describe. ``listed``: as in `choose_failure`."""
    if format_ in (DeadLetterFormat.STREAMS, DeadLetterFormat.SLUICE):
        headers = list(dict(headers).items())
    in_order = headers[::-1] if format_ is DeadLetterFormat.SMALL_RYE else headers
    chosen = choose_failure(((name, value) for name, value in in_order if value is not None), _NAMES[format_], listed)
    if chosen is None:
        return LetterFailure()
    _, (topic, partition, offset, time, group) = chosen
    if format_ is DeadLetterFormat.SLUICE:
        topic, _, partition = topic.rpartition(b"/")[0].rpartition(b"/")
    number = _digits(partition)
    time_ms = _digits(time)
    if format_ is DeadLetterFormat.SPRING:
        number = _unpack(partition, _INT_BYTES)
        time_ms = _unpack(time, _LONG_BYTES)
    if format_ is DeadLetterFormat.CONNECT and group:
        group = b"connect-" + group  # the header has the name of the connector
    name = _text(topic)
    if not name or number is None or not 0 <= number <= _LARGEST_PARTITION:
        return LetterFailure()
    origin = RecordOrigin(name, number, _digits(offset) if format_ is DeadLetterFormat.SHARE_GROUP else None)
    return LetterFailure(origin, time_ms, _text(group) or None)


def find_failure_and_owner(
    own: DeadLetterFormat | None, headers: _Headers, sharing: SharingGroups, listed: Collection[str]
) -> tuple[LetterFailure, LetterOwner]:
    """The failure and the owner of a dead letter, in a topic whose groups may use other formats than the ``own``.

    Headers of several formats were inherited, except the last ones. But SmallRye puts its headers in front, so nothing
    shows whether its failure or the other is the later one.
    """
    formats = dict.fromkeys(_FORMATS[name] for name, _ in reversed(headers) if name in _FORMATS)
    found = {format_: one for format_ in formats if (one := find_failure(format_, headers, listed)).origin}
    in_front = found.pop(DeadLetterFormat.SMALL_RYE, LetterFailure())
    failure, other = next(iter(found.values()), LetterFailure()), in_front
    if in_front.origin and (own is DeadLetterFormat.SMALL_RYE or not found):
        failure, other = other, failure
    owner = sharing.find_owner(failure.origin.topic if failure.origin else None, failure.group)
    is_disputed = other.origin and sharing.find_owner(other.origin.topic, other.group) is not LetterOwner.OWN
    is_unclear = is_disputed and owner is LetterOwner.OWN and not sharing.takes_unclear
    return failure, LetterOwner.UNCLEAR if is_unclear else owner


def read_letter_failure(
    format_: DeadLetterFormat, data: bytes, headers: Sequence[Header], listed: Collection[str] = ()
) -> LetterFailure:
    """As `find_failure`, from the places of a record's headers in ``data``. It copies no stack traces."""
    wanted = _WANTED[format_]
    values = [(h.name, None if h.null else data[h.begin : h.end]) for h in headers if h.name in wanted]
    return find_failure(format_, values, listed)


def read_origin(format_: DeadLetterFormat, data: bytes, headers: Sequence[Header]) -> RecordOrigin | None:
    """Origin of a record with these headers; None if the origin is missing or unreadable."""
    return read_letter_failure(format_, data, headers).origin


def format_of(data: bytes, headers: Sequence[Header]) -> DeadLetterFormat | None:
    """Dead letter format of a record's headers; None unless they name an origin."""
    return next((format_ for format_ in DeadLetterFormat if read_origin(format_, data, headers) is not None), None)


def failure_header_prefixes(format_: DeadLetterFormat) -> tuple[str, ...]:
    """Name prefixes of the headers that describe the failure rather than the record."""
    return _PREFIXES[format_]


def _text(value: bytes) -> str | None:
    try:
        return value.decode()
    except UnicodeDecodeError:
        return None


def _digits(value: bytes) -> int | None:
    return int(value) if value.isdigit() and len(value) <= _MOST_DIGITS else None


def _unpack(value: bytes, size: int) -> int | None:
    """A binary number. It may be -1, which is the timestamp of a record without one."""
    number = int.from_bytes(value, "big", signed=True)
    return number if len(value) == size and -1 <= number < 10**_MOST_DIGITS else None


_CLIENTS: Final[dict[DeadLetterFormat, tuple[FailureHeaders[bytes], ...]]] = {
    DeadLetterFormat.CONNECT: (name_headers("__connect.errors.", group="__connect.errors.connector.name"),),
    DeadLetterFormat.SPRING: (
        name_headers("kafka_dlt-original-", "kafka_dlt-original-timestamp", _SPRING_GROUP),
        name_headers("kafka_original-", "kafka_original-timestamp", _SPRING_GROUP),  # with @RetryableTopic
        CLOUD_STREAM,
    ),
    DeadLetterFormat.SLUICE: (FailureHeaders(SOURCE_HEADER.encode(), b"", b"", b"", b""),),
    DeadLetterFormat.SHARE_GROUP: (name_headers("__dlq.errors.", group="__dlq.errors.group"),),
    DeadLetterFormat.SMALL_RYE: (
        name_headers("dead-letter-", _RETRY_TIME),
        name_headers("delayed-retry-", _RETRY_TIME),
    ),
    DeadLetterFormat.STREAMS: (name_headers("__streams.errors."),),
}
_NAMES: Final = {format_: {names.topic: names for names in clients} for format_, clients in _CLIENTS.items()}
_FORMATS: Final = {name: format_ for format_, names in _NAMES.items() for name in names}
_WANTED: Final = {format_: frozenset[bytes]().union(*clients) for format_, clients in _CLIENTS.items()}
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
