"""Durations as people write them in specs and commands: ``7d``, ``12h``, ``90m``, ``1d12h``."""

from __future__ import annotations

import re
from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import worded

_PART: Final = r"([0-9]+(\.[0-9]+)?(h|m|s|ms))"
DURATION: Final = rf"^([0-9]{{1,7}}d{_PART}*|{_PART}+)$"
"""A duration as Go and Kubernetes write it, and whole days before that."""
_PARTS: Final = re.compile(r"([0-9]+(?:\.[0-9]+)?)(d|h|ms|m|s)")
_MILLISECONDS: Final = {"d": 86_400_000, "h": 3_600_000, "m": 60_000, "s": 1000, "ms": 1}

Duration = Annotated[
    str,
    Field(
        max_length=32,
        pattern=DURATION,
        json_schema_extra=worded("a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h"),
    ),
]


def milliseconds(duration: str) -> int:
    """Length of a duration such as ``1h30m``."""
    return round(sum(float(number) * _MILLISECONDS[unit] for number, unit in _PARTS.findall(duration)))


def in_short(length_ms: int) -> str:
    """The duration of this length, as people write it: ``400d``, ``1h30m``."""
    parts = []
    for unit, size in _MILLISECONDS.items():
        number, length_ms = divmod(length_ms, size)
        parts += [f"{number}{unit}"] if number else []
    return "".join(parts) or "0s"


def normal(duration: str) -> str:
    """One way to write each length: ``7d`` for ``168h``. Text that is no duration stays as it is."""
    return in_short(milliseconds(duration)) if re.fullmatch(DURATION, duration) else duration


def length_in_cel(field: str) -> str:
    """CEL for the milliseconds of a duration in a field. CEL's own durations have no days."""
    days = f"({field}.contains('d') ? int({field}.substring(0, {field}.indexOf('d'))) * 86400000 : 0)"
    return f"{days} + duration({field}.substring({field}.indexOf('d') + 1) + '0s').getMilliseconds()"
