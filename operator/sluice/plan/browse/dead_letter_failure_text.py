"""The origin of a dead letter and the reason of its failure, for people."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from sluice.api.dead_letters import REASON_HEADER, SOURCE_HEADER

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
    if f"{_STREAMS}topic" in (last := dict(headers)):
        return _read_streams_failure(last)
    # Clients append the headers of a further failure, but SmallRye puts them in front.
    in_order = [header for header in headers[::-1] if header[0].startswith(_SMALL_RYE)]
    in_order += [header for header in headers if not header[0].startswith(_SMALL_RYE)]
    present = [(name, value) for name, value in in_order if value]
    oldest, latest = dict(present[::-1]), dict(present)
    parts = (next((latest[name] for name in names if name in latest), None) for names in (_CLASSES, _MESSAGES))
    reason = b": ".join(filter(None, parts)).decode(errors="replace") or None
    prefix = next((origin for name, _ in present for origin in _ORIGINS if name == f"{origin}topic"), "")
    if prefix:
        topic, *numbers = (oldest.get(prefix + name, b"") for name in ("topic", "partition", "offset"))
    else:
        topic, *numbers = oldest.get(SOURCE_HEADER, b"").rsplit(b"/", 2)
    if not topic or len(numbers) != 2:
        return None
    partition, offset = (_read_number(number, binary=prefix.startswith(_SPRING)) for number in numbers)
    return RecordFailure(topic.decode(errors="replace"), partition, offset, reason)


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


def _read_number(data: bytes, *, binary: bool) -> int | None:
    if binary:
        return int.from_bytes(data, signed=True) if len(data) in (4, 8) else None
    return int(data) if data.isdigit() and len(data) < 20 else None
