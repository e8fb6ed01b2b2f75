"""Durations as people write them in specs and commands: ``7y``, ``2w``, ``7d``, ``12h``, ``90m``, ``1d12h``."""

import re
from collections.abc import Iterator
from typing import Annotated, Any, Final, get_args

from pydantic import AfterValidator, Field

from sluice.api.base import Model, pattern_message

_PART: Final = r"([0-9]+(\.[0-9]+)?(h|m|s|ms))"
_LONG: Final = r"([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?"
"""Minutes can't follow years or weeks: whoever writes ``1y6m`` means months."""
DURATION: Final = rf"^(([0-9]{{1,7}}d|{_PART}){_PART}*|{_LONG})$"
"""A duration as Go and Kubernetes write it, and whole years, weeks and days before that."""
_PARTS: Final = re.compile(r"([0-9]+(?:\.[0-9]+)?)(y|w|d|h|ms|m|s)")
AMBIGUOUS_POINT: Final = re.compile(r"(?<![0-9_.-])[1-9][0-9]{0,2}\.[0-9]{3}(?![0-9eE])")
"""A number such as ``8.760``, whose point separates thousands in many countries."""
_DAY: Final = 86_400_000
_WRITTEN: Final = {"d": _DAY, "h": 3_600_000, "m": 60_000, "s": 1000, "ms": 1}
"""The units that Sluice itself writes."""
MILLISECONDS: Final = {"y": 365 * _DAY, "w": 7 * _DAY, **_WRITTEN}
UNITS: Final = (
    "The units are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in "
    "days: 183d for six months"
)
NOT_A_DURATION: Final = f"a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. {UNITS}"


def milliseconds(duration: str) -> int:
    """Length of a duration such as ``1h30m``."""
    return round(sum(float(number) * MILLISECONDS[unit] for number, unit in _PARTS.findall(duration)))


def in_short(length_ms: int) -> str:
    """Format milliseconds as a duration with days as the largest unit: ``400d``, ``1h30m``."""
    parts = []
    for unit, size in _WRITTEN.items():
        number, length_ms = divmod(length_ms, size)
        if number:
            parts.append(f"{number}{unit}")
    return "".join(parts) or "0s"


def normalize_duration(duration: str) -> str:
    """The canonical form of a duration, such as ``7d`` for ``168h``. Any other text is returned unchanged."""
    return in_short(milliseconds(duration)) if re.fullmatch(DURATION, duration) else duration


def count_days(months: int) -> int:
    """Convert months to days, rounded up."""
    return -(-months * 366 // 12)


def list_meanings(number: str) -> tuple[str, str]:
    """Both readings of a number such as ``8.760``, written unambiguously: ``8760`` and ``8.76``."""
    return number.replace(".", ""), number.rstrip("0").rstrip(".") if number.endswith("0") else f"{number}0"


def explain_ambiguity(duration: str) -> str | None:
    """The remedy for a duration such as ``8.760h``, which is read as the shorter of its two meanings; else None."""
    if (found := AMBIGUOUS_POINT.match(duration)) is None:
        return None
    longer, shorter = (number + duration[found.end() :] for number in list_meanings(found[0]))
    return (
        f"{duration} is ambiguous: it would be read as {normalize_duration(duration)}, but the dot could also be "
        f"a thousands separator. Set {longer} or {shorter}"
    )


def find_ambiguous_durations(part: Model, path: str = "spec") -> Iterator[str]:
    """Yield a warning for each duration in a spec, such as ``8.760h``, whose point may separate thousands."""
    for name, item, label in _list_field_items(part):
        if isinstance(item, Model):
            field = type(part).model_fields[name]
            yield from find_ambiguous_durations(item, f"{path}.{field.alias}{label}")
        elif isinstance(item, str) and AMBIGUOUS_POINT.match(item):
            field = type(part).model_fields[name]
            if _is_duration(field.annotation, *field.metadata):
                yield f"{path}.{field.alias}: {explain_ambiguity(item)}"


def _list_field_items(part: Model) -> Iterator[tuple[str, Any, str]]:
    """Yield each field's name with its value, or with each item of its list, and a label for an item with a name."""
    for name, value in vars(part).items():
        if not isinstance(value, list):
            yield name, value, ""
            continue
        for item in value:
            label = f"[{item.name}]" if hasattr(item, "name") else ""
            yield name, item, label


def _is_duration(*types: Any) -> bool:
    return any(hint == AfterValidator(convert_to_days) or _is_duration(*get_args(hint)) for hint in types)


def convert_to_days(duration: str) -> str:
    """A duration without years and weeks, which is the form that stored statuses contain."""
    return normalize_duration(duration) if "y" in duration or "w" in duration else duration


Duration = Annotated[
    str,
    Field(max_length=32, pattern=DURATION, json_schema_extra=pattern_message(NOT_A_DURATION)),
    AfterValidator(convert_to_days),
]


def is_duration_in_cel(field: str) -> str:
    """A CEL expression for whether ``field`` is a well-formed duration. Rules on lengths skip malformed ones."""
    pattern = DURATION.replace("\\", "\\\\")
    return f"{field}.matches('{pattern}')"


def length_in_cel(field: str) -> str:
    """CEL for the milliseconds of a duration in a field. CEL's own durations have no years, weeks or days."""
    at = {unit: f"{field}.indexOf('{unit}')" for unit in "ywd"}
    after_weeks = f"({field}.contains('w') ? {at['w']} : {at['y']})"
    starts = {"y": "0", "w": f"{at['y']} + 1", "d": f"{after_weeks} + 1"}
    whole = " + ".join(
        f"({field}.contains('{unit}') ? int({field}.substring({start}, {at[unit]})) * {MILLISECONDS[unit]} : 0)"
        for unit, start in starts.items()
    )
    rest = f"{field}.substring(({field}.contains('d') ? {at['d']} : {after_weeks}) + 1)"
    return f"{whole} + duration({rest} + '0s').getMilliseconds()"
