"""Formats, parses and converts times and durations, and recognizes numbers that are probably meant as times."""

from datetime import UTC, datetime, timedelta, tzinfo
from typing import Final

FIRST_TIME: Final = datetime(1970, 1, 1, tzinfo=UTC)
"""Kafka looks up no earlier time, and no record has one: whatever begins before it begins with the first record."""
LOSS_REPORTED_FOR: Final = timedelta(days=1)
"""The time for which a condition reports a loss."""
_NO_TIMESTAMP: Final = -1
_UNITS: Final = (("day", 86_400), ("hour", 3600), ("minute", 60), ("second", 1))

_EARLIEST_GUESS: Final = datetime(2000, 1, 1, tzinfo=UTC)
_LATEST_GUESS: Final = datetime(2100, 1, 1, tzinfo=UTC)
_EPOCH_UNITS: Final = (1, 10**3, 10**6, 10**9)
"""Seconds, milliseconds, microseconds and nanoseconds: numbers of one span of years are of one unit only."""


def format_time(time: datetime) -> str:
    """A time in UTC as Kubernetes writes it."""
    return time.strftime("%Y-%m-%dT%H:%M:%SZ")


def format_micro_time(time: datetime) -> str:
    """A time in UTC as Kubernetes writes a ``MicroTime``."""
    return time.strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def parse_zoned_time(text: str, default_zone: tzinfo | None = None) -> datetime | None:
    """Parse a time in ISO 8601. None if it is invalid, or if it has no time zone and there is no ``default_zone``."""
    try:
        time = datetime.fromisoformat(text)
    except ValueError:
        return None
    zone = time.tzinfo or default_zone
    return None if zone is None else time.replace(tzinfo=zone)


def truncate_to_ms(time: datetime) -> int:
    """Convert a time to Unix milliseconds, and drop the fraction, as a clock does."""
    return int(time.timestamp() * 1000)


def round_to_ms(time: datetime) -> int:
    """Convert a time to the nearest Unix millisecond, as the bounds of replays and searches need it.

    The result can be 1 ms above that of `truncate_to_ms`, so exchanging the two changes which records a range selects.
    """
    return round(time.timestamp() * 1000)


def round_to_ms_or_none(time: datetime | None) -> int | None:
    """Like `round_to_ms`, for a bound that may be absent."""
    return None if time is None else round_to_ms(time)


def to_utc(time: datetime) -> datetime:
    """Convert a time to UTC, clamped to the range of `datetime`."""
    try:
        return time.astimezone(UTC)
    except OverflowError:
        return datetime(1, 1, 1, tzinfo=UTC) if time.year == 1 else datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC)


def format_day(time_ms: int) -> str:
    """Format a record's timestamp as a date; as a number if a producer wrote one that is out of range."""
    if time_ms == _NO_TIMESTAMP:
        return "an unknown time"
    try:
        return f"{datetime.fromtimestamp(time_ms / 1000, UTC):%Y-%m-%d}"
    except ValueError, OverflowError, OSError:
        return f"{time_ms} ms after 1970"


def format_ms(time_ms: int) -> str:
    """Format Unix milliseconds to the second; as a number if a producer wrote a timestamp that is out of range."""
    if time_ms == _NO_TIMESTAMP:
        return format_day(time_ms)
    try:
        return format_time(datetime.fromtimestamp(time_ms // 1000, UTC))
    except ValueError, OverflowError, OSError:
        return format_day(time_ms)


def format_duration(seconds: float) -> str:
    """A duration as the commands print it: its two largest units, such as ``7d`` or ``1h30m``.

    Flags and specs accept this form. A negative duration, which comes from clocks that differ, is ``0s``.
    """
    return "".join(f"{count}{unit[0]}" for count, unit in _split_duration(max(0, int(seconds)))) or "0s"


def describe_duration(length: timedelta) -> str:
    """A duration in the operator's sentences: its two largest units, such as ``7 days`` or ``1 hour 30 minutes``."""
    parts = _split_duration(round(length.total_seconds()))
    return " ".join(f"{count:,} {unit}{'' if count == 1 else 's'}" for count, unit in parts) or "less than a second"


def _split_duration(seconds: int) -> list[tuple[int, str]]:
    """The counts of the largest unit that fits and of the next smaller unit, without a count of zero."""
    parts: list[tuple[int, str]] = []
    for unit, size in _UNITS:
        count, seconds = divmod(seconds, size)
        if count or parts:
            parts.append((count, unit))
    return [(count, unit) for count, unit in parts[:2] if count]


def guess_time(number: int) -> datetime | None:
    """The time that a number stands for as an epoch time or as a date (20240201); None if it is no likely one."""
    for unit in _EPOCH_UNITS:
        if int(_EARLIEST_GUESS.timestamp()) <= number // unit < int(_LATEST_GUESS.timestamp()):
            # Whole seconds and the rest apart: a float of both isn't exact.
            return datetime.fromtimestamp(number // unit, UTC).replace(microsecond=number % unit * 10**6 // unit)
    try:
        date = datetime.strptime(str(number), "%Y%m%d").replace(tzinfo=UTC) if len(str(number)) == 8 else None
    except ValueError:
        return None
    return date if date is not None and _EARLIEST_GUESS <= date < _LATEST_GUESS else None


def format_rfc3339(time: datetime) -> str:
    """A time as people and manifests write it: RFC 3339, with Z for UTC."""
    return time.isoformat().replace("+00:00", "Z")
