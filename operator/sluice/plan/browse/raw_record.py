"""One record as Kafka has it."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class RawRecord:
    """A committed record. ``timestamp`` is in Unix milliseconds, and None if the record has none."""

    partition: int
    offset: int
    timestamp: int | None
    key: bytes | None
    value: bytes | None
    headers: tuple[tuple[str, bytes | None], ...] = ()
