"""Values that the API server refuses for their type, without saying what to set. No schema has checked the spec yet."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from typing import Final

_BOUNDS: Final = ("from", "to", "snapshotAt", "startPosition")
"""Fields whose ``time`` is a timestamp. Elsewhere it may be a name that users chose, such as a header's."""
_WITHOUT_ZONE: Final = re.compile(r"(\d{4}-\d\d-\d\d)(?:[Tt ](\d\d:\d\d)(:\d\d(?:\.\d{1,9})?)?)?", re.ASCII)
_CONFIGS: Final = ("config", "allowShorterRetention")


def without_quotes(spec: object) -> Iterator[str]:
    """A refusal for each Kafka setting that YAML has read as a boolean or a decimal number."""
    for field in _CONFIGS:
        settings = spec.get(field) if isinstance(spec, Mapping) else None
        for key, value in settings.items() if isinstance(settings, Mapping) else ():
            if isinstance(value, bool) or (isinstance(value, float) and not value.is_integer()):
                yield f'spec.{field}: the value of {key} needs quotes: set "{json.dumps(value)}"'


def times_without_zone(part: object, path: str = "spec") -> Iterator[str]:
    """A refusal for each time that lacks its zone."""
    if isinstance(part, list):
        for number, item in enumerate(part):
            yield from times_without_zone(item, f"{path}[{number}]")
    elif isinstance(part, Mapping):
        for name, value in part.items():
            time = value.get("time") if name in _BOUNDS and isinstance(value, Mapping) else None
            if isinstance(time, str) and (found := _WITHOUT_ZONE.fullmatch(time)):
                whole = f"{found[1]}T{found[2] or '00:00'}{found[3] or ':00'}"
                yield (
                    f"{path}.{name}.time {time} doesn't say its time zone: set {whole}Z for UTC, or add an offset,"
                    f" as in {whole}+01:00"
                )
            yield from times_without_zone(value, f"{path}.{name}")
