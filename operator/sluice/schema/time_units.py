"""The units in which schemas count times, and exact conversions between them.

A unit is spelled as Avro's logical types are: ``date``, ``time-millis``, ``timestamp-micros``, ``duration-nanos``.
"""

from datetime import UTC, datetime, timedelta
from typing import Any, Final, Self

from sluice.schema.format_interface import ExactValue, keep_nanos

UNIT_OF_NAME: Final = {
    "io.debezium.time.Date": "date",
    "io.debezium.time.Time": "time-millis",
    "io.debezium.time.MicroTime": "time-micros",
    "io.debezium.time.NanoTime": "time-nanos",
    "io.debezium.time.Timestamp": "timestamp-millis",
    "io.debezium.time.MicroTimestamp": "timestamp-micros",
    "io.debezium.time.NanoTimestamp": "timestamp-nanos",
    "io.debezium.time.MicroDuration": "duration-micros",
    "io.debezium.time.NanoDuration": "duration-nanos",
    "org.apache.kafka.connect.data.Date": "date",
    "org.apache.kafka.connect.data.Time": "time-millis",
    "org.apache.kafka.connect.data.Timestamp": "timestamp-millis",
}
"""Kafka Connect's names of types. Its converters put them into Avro's ``connect.name`` and JSON Schema's ``title``."""
_NANOS: Final = {"date": 86_400 * 10**9, "millis": 10**6, "micros": 10**3, "nanos": 1}
NANOS_IN: Final = {"date": _NANOS["date"]} | {
    f"{kind}-{size}": _NANOS[size]
    for kind in ("time", "duration", "timestamp", "local-timestamp")
    for size in ("millis", "micros", "nanos")
}
"""The nanoseconds in one of each unit."""
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MICROSECOND: Final = timedelta(microseconds=1)


class TimeCount(int):
    """A time that expressions see as a number. It keeps its ``unit``, so that a migration can write it in another."""

    unit: str

    def __new__(cls, number: int, unit: str) -> Self:
        """So many of ``unit``."""
        count = super().__new__(cls, number)
        count.unit = unit
        return count

    def as_time(self) -> datetime | timedelta | ExactValue:
        """The timestamp or duration that it stands for. Raises OverflowError beyond the year 9999."""
        nanos = int(self) * NANOS_IN[self.unit]
        elapsed = timedelta(microseconds=nanos // 1000)
        return keep_nanos(_EPOCH + elapsed if is_instant(self.unit) else elapsed, nanos)


def is_instant(unit: str) -> bool:
    """Whether a unit counts from 1970. The others are times of day and durations."""
    return unit == "date" or "timestamp" in unit


def differ_only_in_size(unit: str, other: str) -> bool:
    """Whether both are units of the same kind of time, such as ``timestamp-millis`` and ``timestamp-micros``."""
    is_known = unit != other and unit in NANOS_IN and other in NANOS_IN
    return is_known and unit.rpartition("-")[0] == other.rpartition("-")[0]


def count_in(unit: str, value: Any) -> int | None:
    """A time as a number of ``unit``; None if the value isn't a time. Raises ValueError rather than round."""
    if isinstance(value, TimeCount):
        from_1970, nanos = is_instant(value.unit), int(value) * NANOS_IN[value.unit]
    elif isinstance(value, ExactValue) and value.nanos is not None:
        from_1970, nanos = isinstance(value.near, datetime), value.nanos
    elif isinstance(value, datetime):
        from_1970, nanos = True, (value.replace(tzinfo=value.tzinfo or UTC) - _EPOCH) // _MICROSECOND * 1000
    elif isinstance(value, timedelta):
        from_1970, nanos = False, value // _MICROSECOND * 1000
    else:
        return None
    if from_1970 != is_instant(unit):
        raise ValueError(f"{'a timestamp' if from_1970 else 'a duration'} isn't a value of {unit}")
    count, rest = divmod(nanos, NANOS_IN[unit])
    if rest:
        raise ValueError(f"it is more precise than {unit}")
    return count
