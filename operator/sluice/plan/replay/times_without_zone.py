"""Times in a ReplayJob that lack their zone. The API server refuses them too, but doesn't say what is missing."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Final

_BOUNDS: Final = ("from", "to", "snapshotAt")
"""Fields whose ``time`` is a timestamp. Elsewhere it may be a name that users chose, such as a header's."""
_WITHOUT_ZONE: Final = re.compile(r"(\d{4}-\d\d-\d\d)(?:[Tt ](\d\d:\d\d)(:\d\d(?:\.\d{1,9})?)?)?", re.ASCII)


def times_without_zone(part: object, path: str = "spec") -> Iterator[str]:
    """A refusal for each such time in a spec that no schema has checked yet."""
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
