"""The origin of a dead letter and the reason of its failure, for people."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from sluice.api.dead_letters import CLOUD_STREAM_HEADERS, REASON_HEADER, SOURCE_HEADER, find_root_cause
from sluice.plan.records.dead_letter_failures import CLOUD_STREAM, choose_failure, name_headers

_SMALL_RYE: Final = ("dead-letter-", "delayed-retry-")
_SPRING: Final = ("kafka_dlt-", "kafka_")
_ORIGINS: Final = ("__connect.errors.", "__dlq.errors.", *(f"{prefix}original-" for prefix in _SPRING), *_SMALL_RYE)
"""Prefixes of the headers ``topic``, ``partition`` and ``offset``."""
_NAMES: Final = {names.topic: names for names in (*map(name_headers, _ORIGINS), CLOUD_STREAM)}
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
    """The origin of a dead letter, and the reason of its latest failure.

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
    in_order = _sort_oldest_first(headers)
    latest = dict(in_order)
    chosen = choose_failure(((name.encode(), value) for name, value in in_order), _NAMES)
    reason = _read_reason(latest)
    binary = False
    if chosen is None:
        topic, *numbers = latest.get(SOURCE_HEADER, b"").rsplit(b"/", 2)
    else:
        names, found = chosen
        topic, numbers = found.topic, [found.partition, found.offset]
        binary = names.topic.endswith(b"original-topic")
        if names == CLOUD_STREAM:
            reason = _read_cloud_stream_reason(latest)
    if not topic or len(numbers) != 2:
        return None
    partition, offset = (_read_number(number, binary=binary) for number in numbers)
    return RecordFailure(topic.decode(errors="replace"), partition, offset, reason)


def _sort_oldest_first(headers: Sequence[tuple[str, bytes | None]]) -> list[tuple[str, bytes]]:
    """The headers that have a value, with those of earlier failures in front."""
    # Clients append the headers of a further failure, but SmallRye puts them in front.
    in_order = [header for header in reversed(headers) if header[0].startswith(_SMALL_RYE)]
    in_order += [header for header in headers if not header[0].startswith(_SMALL_RYE)]
    return [(name, value) for name, value in in_order if value]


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


def _read_cloud_stream_reason(latest: Mapping[str, bytes]) -> str | None:
    exception = find_root_cause(latest.get("x-exception-stacktrace")) or latest.get("x-exception-fqcn")
    return b": ".join(filter(None, (exception, latest.get("x-exception-message")))).decode(errors="replace") or None


def _read_number(data: bytes, *, binary: bool) -> int | None:
    if binary:
        return int.from_bytes(data, signed=True) if len(data) in (4, 8) else None
    return int(data) if data.isdigit() and len(data) < 20 else None
