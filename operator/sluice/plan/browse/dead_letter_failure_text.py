"""The origin of a dead letter and the reason of its failure, for people."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from sluice.api.dead_letters import CLOUD_STREAM_HEADERS, REASON_HEADER, SOURCE_HEADER, find_root_cause

_SMALL_RYE: Final = ("dead-letter-", "delayed-retry-")
_SPRING: Final = ("kafka_dlt-", "kafka_")
_ORIGINS: Final = ("__connect.errors.", "__dlq.errors.", *(f"{prefix}original-" for prefix in _SPRING), *_SMALL_RYE)
"""Prefixes of the headers ``topic``, ``partition`` and ``offset``."""
_CLASSES: Final = (
    "__connect.errors.exception.class.name",
    *(f"{prefix}{end}-fqcn" for end in ("exception-cause", "exception", "key-exception") for prefix in _SPRING),
    *(f"{prefix}exception-class-name" for prefix in _SMALL_RYE),
)
_MESSAGES: Final = (
    REASON_HEADER,
    "__connect.errors.exception.message",
    "__dlq.errors.message",
    *(f"{prefix}{end}-message" for end in ("exception", "key-exception") for prefix in _SPRING),
    *(f"{prefix}reason" for prefix in _SMALL_RYE),
)
_STREAMS: Final = "__streams.errors."
FAILURE_PREFIXES: Final = (
    *_ORIGINS,
    _STREAMS,
    "kafka_dlt-",
    "kafka_exception-",
    "kafka_key-exception-",
    "sluice-dead-letter-",
    *CLOUD_STREAM_HEADERS,
)
"""Prefixes of the headers that describe a failure, and not the record."""


@dataclass(frozen=True, slots=True)
class RecordFailure:
    """The place where a dead letter failed first, and the reason of its latest failure.

    ``topic`` is None if Kafka Streams failed without a record, in a punctuation.
    """

    topic: str | None
    partition: int | None
    offset: int | None
    reason: str | None


def read_failure(headers: Sequence[tuple[str, bytes | None]]) -> RecordFailure | None:
    """The failure that a record's headers describe; None unless they name an origin."""
    if not any(name.startswith(FAILURE_PREFIXES) for name, _ in headers):
        return None
    by_name = dict(headers)
    if f"{_STREAMS}topic" in by_name:
        return _read_streams_failure(by_name)
    # The origin is that of the first failure, and the reason is that of the latest one.
    in_order = _sort_oldest_first(headers)
    oldest = dict(reversed(in_order))
    prefix = _find_origin_prefix(in_order)
    if prefix:
        topic, *numbers = (oldest.get(prefix + name, b"") for name in ("topic", "partition", "offset"))
    else:
        topic, *numbers = oldest.get(SOURCE_HEADER, b"").rsplit(b"/", 2)
    if not topic or len(numbers) != 2:
        return _read_cloud_stream_failure(oldest, dict(in_order))
    partition, offset = (_read_number(number, binary=prefix.startswith(_SPRING)) for number in numbers)
    return RecordFailure(topic.decode(errors="replace"), partition, offset, _read_reason(dict(in_order)))


def _sort_oldest_first(headers: Sequence[tuple[str, bytes | None]]) -> list[tuple[str, bytes]]:
    """The headers that have a value, with those of earlier failures in front."""
    # Clients append the headers of a further failure, but SmallRye puts them in front.
    in_order = [header for header in reversed(headers) if header[0].startswith(_SMALL_RYE)]
    in_order += [header for header in headers if not header[0].startswith(_SMALL_RYE)]
    return [(name, value) for name, value in in_order if value]


def _find_origin_prefix(headers: Sequence[tuple[str, bytes]]) -> str:
    """The prefix of the first header that contains a failed record's topic; empty if there is none."""
    for name, _ in headers:
        for prefix in _ORIGINS:
            if name == f"{prefix}topic":
                return prefix
    return ""


def _read_reason(headers: Mapping[str, bytes]) -> str | None:
    """The exception's class and message, as far as the headers contain them."""
    exception = next((headers[name] for name in _CLASSES if name in headers), None)
    message = next((headers[name] for name in _MESSAGES if name in headers), None)
    return b": ".join(filter(None, (exception, message))).decode(errors="replace") or None


def _read_streams_failure(latest: Mapping[str, bytes | None]) -> RecordFailure:
    """The key and value are those of the latest failure, so its place counts too."""

    def read(name: str) -> bytes:
        return latest.get(_STREAMS + name) or b""

    exception = read("exception")
    message = read("message")
    parts = [exception] if exception.endswith(b": " + message) else [exception, message]
    return RecordFailure(
        read("topic").decode(errors="replace") or None,
        _read_number(read("partition"), binary=False),
        _read_number(read("offset"), binary=False),
        b": ".join(filter(None, parts)).decode(errors="replace") or None,
    )


def _read_cloud_stream_failure(oldest: Mapping[str, bytes], latest: Mapping[str, bytes]) -> RecordFailure | None:
    """None unless the partition is in Spring Cloud Stream's binary form, since applications use these names too."""
    topic = oldest.get("x-original-topic")
    partition = oldest.get("x-original-partition", b"")
    if topic is None or len(partition) != 4:
        return None
    exception = find_root_cause(latest.get("x-exception-stacktrace")) or latest.get("x-exception-fqcn")
    parts = [exception, latest.get("x-exception-message")]
    return RecordFailure(
        topic.decode(errors="replace"),
        _read_number(partition, binary=True),
        _read_number(oldest.get("x-original-offset", b""), binary=True),
        b": ".join(filter(None, parts)).decode(errors="replace") or None,
    )


def _read_number(data: bytes, *, binary: bool) -> int | None:
    if binary:
        return int.from_bytes(data, signed=True) if len(data) in (4, 8) else None
    return int(data) if data.isdigit() and len(data) < 20 else None
