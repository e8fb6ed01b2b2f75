"""Start and end of a replay, and goal of a Rewind, as people type them: offsets, times, durations, names."""

import re
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime, timedelta
from typing import Any, Final

from sluice.api.duration import DURATION, UNITS, convert_to_days, explain_ambiguity, milliseconds
from sluice.plan.group.snapshot import snapshot_cause
from sluice.plan.times import format_rfc3339, guess_time

SNAPSHOT: Final = "snapshot:"
"""Prefix of a snapshot's name, which could otherwise look like any other bound."""
OFFSET: Final = "offset:"
"""Prefix of an offset that looks like an epoch time."""
TIME: Final = "time:"
"""Prefix of an epoch time, which would otherwise be taken for an offset."""

EARLIEST: Final = "Earliest"
LATEST: Final = "Latest"
WAITING: Final = "Waiting"

_DATE: Final = re.compile(r"\d{4}-\d{2}-\d{2}", re.ASCII)
_WITH_UNIT: Final = re.compile(r"([0-9.]+ ?[A-Za-z]+)+")
_SPELLED_AGE: Final = re.compile(
    r"(?:last |-)?(\d+) ?(s(?:ec(?:ond)?s?)?|m(?:in(?:ute)?s?)?|h(?:ours?|rs?)?|d(?:ays?)?|w(?:eeks?)?)(?: ago)?",
    re.ASCII,
)
_DAY_AND_CLOCK: Final = re.compile(r"(today|yesterday)? ?(?:([01]?\d|2[0-3])(:[0-5]\d)z?)?", re.ASCII)


def parse_bare_number(text: str | None) -> int | None:
    """The number that the text consists of, or None. It may be meant as an offset or as an epoch time."""
    return int(text) if text and text.isascii() and text.isdigit() else None


def names_snapshot(text: str) -> bool:
    """Whether the text begins with ``snapshot:``, or is a name as ``group snapshots`` lists them."""
    return text.startswith(SNAPSHOT) or snapshot_cause(text) is not None


class UnknownBoundError(ValueError):
    """A text has none of the forms of a range's end. ``without_snapshots``: the message if those can't be used."""

    def __init__(self, flag: str, text: str, named: Sequence[str], hint: str) -> None:
        forms = (
            f"{flag} {text} isn't valid. Use an offset, {', '.join(named)}, a time (2026-11-01T00:00:00Z, or "
            "2026-11-01 for 00:00 UTC), an age (90m, 6h, 7d)"
        )
        super().__init__(f"{forms}, snapshot:NAME, or snapshot:GROUP@TIME{hint}")
        self.without_snapshots = f"{forms}{hint}"


def parse_copy_bound(flag: str, text: str, named: str, now: datetime) -> Mapping[str, Any]:
    """Parse ``--from`` or ``--to`` of a copy; ``named`` is the keyword that this end allows, such as ``Earliest``.

    Raises:
        ValueError: the text is no offset, time, keyword, age (``6h``) or snapshot.
    """
    if names_snapshot(text):
        return _snapshot(flag, text, now, None)
    if _is_duration(flag, text):
        return {"ago": convert_to_days(text)}
    return parse_range_bound(flag, text, (named,), now)


def parse_rewind_goal(text: str, now: datetime, group: str) -> Mapping[str, Any]:
    """Parse ``--to`` of a Rewind: the group's new position. A duration is counted back from ``now``.

    Raises:
        ValueError: the text is no offset, time, keyword, age (``6h``), shift (``-100``) or snapshot.
    """
    if text[:1] in ("+", "-") and parse_bare_number(text[1:]) is not None:
        return {"shift": int(text)}
    if names_snapshot(text):
        return _snapshot("--to", text, now, group)
    if _is_duration("--to", text):
        return {"time": format_rfc3339(_before(now, text))}
    return parse_range_bound("--to", text, (EARLIEST, LATEST), now)


def parse_range_bound(flag: str, text: str, named: Sequence[str], now: datetime | None = None) -> Mapping[str, Any]:
    """Parse one end of a range: an offset, a time, or one of the keywords ``named`` (``Earliest``, ``Latest``).

    Raises:
        ValueError: it is none of these.
    """
    if (name := text.capitalize()) in named:
        return {"at": name}
    if (offset := parse_bare_number(text.removeprefix(OFFSET))) is not None:
        return {"offset": offset}
    time = _time(flag, text.removeprefix(TIME))
    if time is None:
        units = f". {UNITS}" if _WITH_UNIT.fullmatch(text) else ""
        raise UnknownBoundError(flag, text, named, (now and suggest_bound(text, now)) or units)
    return {"time": format_rfc3339(time)}


def suggest_bound(text: str, now: datetime) -> str:
    """A further sentence for a refusal: how to write ``2 hours ago``, ``yesterday`` or ``14:00``. Empty for others."""
    if age := _SPELLED_AGE.fullmatch(text):
        return f". Did you mean {age[1]}{age[2][0]}?"
    if not text.strip() or not (time := _DAY_AND_CLOCK.fullmatch(text.lower())):
        return ""
    day = now.astimezone(UTC) - timedelta(days=time[1] == "yesterday")
    return (
        f". Did you mean {day:%Y-%m-%d}T{time[2] or '':0>2}{time[3] or ':00'}Z? Z means UTC; for another time zone, "
        "use its UTC offset, such as +01:00"
    )


def describe_bound_time(flag: str, text: str | None, found: Mapping[str, Any]) -> str | None:
    """A note with the exact time that a bound such as ``6h`` or a bare date stands for; None if none is needed."""
    if text is not None and (at := found.get("snapshotAt")) is not None:
        when = text.rpartition("@")[2]
        return describe_bound_time(flag, when, at) and f"{flag} {text} is the last snapshot at or before {at['time']}"
    time = found.get("time")
    if text is None or time is None or (_DATE.match(text) and len(text) > len("2026-11-01")):
        return None
    return f"{flag} {text} is {time}"


def _snapshot(flag: str, text: str, now: datetime, rewound: str | None) -> Mapping[str, Any]:
    """Parse ``snapshot:NAME`` or ``snapshot:GROUP@TIME`` into the fields of a bound.

    ``rewound`` is the group of a Rewind, which the text may leave out. It is None for a copy.
    """
    group, separator, when = text.removeprefix(SNAPSHOT).rpartition("@")
    if not separator:
        return {"snapshot": when}
    time = _before(now, when) if _is_duration(flag, when) else _time(flag, when)
    if time is None:
        raise ValueError(
            f"{flag} {text} has no valid time after @: use a time with its time zone (2026-11-01T14:00Z), or an age "
            "(90m, 6h)"
        )
    if rewound is None and not group:
        raise ValueError(f"{flag} {text} doesn't specify a group: use {SNAPSHOT}GROUP@{when}")
    if rewound is not None and group not in ("", rewound):
        raise ValueError(f"{flag} {text} refers to a different group than --rewind {rewound}: use {SNAPSHOT}@{when}")
    if rewound is None:
        return {"snapshotAt": {"group": group, "time": format_rfc3339(time)}}
    return {"snapshotAt": {"time": format_rfc3339(time)}}


def _is_duration(flag: str, text: str) -> bool:
    """Whether the text is a duration.

    Raises:
        ValueError: the duration is ambiguous.
    """
    if not re.match(DURATION, text):
        return False
    if remedy := explain_ambiguity(text):
        raise ValueError(f"{flag}: {remedy}")
    return True


def _time(flag: str, text: str) -> datetime | None:
    if (epoch := parse_bare_number(text)) is not None:
        return guess_time(epoch)
    try:
        time = datetime.fromisoformat(re.sub(" ?UTC$", "Z", text.upper()))
    except ValueError:
        return None
    if _DATE.fullmatch(text):
        return time.replace(tzinfo=UTC)
    if time.tzinfo is None:
        raise ValueError(f"{flag} {text} has no time zone: add Z for UTC, or a UTC offset such as +01:00")
    return time


def _before(now: datetime, text: str) -> datetime:
    try:
        return (now.astimezone(UTC) - timedelta(milliseconds=milliseconds(text))).replace(microsecond=0)
    except OverflowError:
        raise ValueError(f"{text} is before the earliest possible time: use {EARLIEST}") from None
