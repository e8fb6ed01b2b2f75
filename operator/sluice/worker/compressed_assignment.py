"""A smaller form of a restore's assignment, for one whose JSON doesn't fit into a ConfigMap."""

import json
import zlib
from base64 import b64decode, b64encode
from typing import Any, Final

_COMPRESSED: Final = "compressed"


def compress_assignment(text: str) -> str:
    """The JSON of an assignment with bookmarks, with all that grows with its topics in one compressed field."""
    value = json.loads(text)
    # A slice stands beside its bookmarks, since their offsets begin with the same digits.
    large = [value.pop("routes"), list(zip(value.pop("slices"), value.pop("bookmarks"), strict=True))]
    if "standby" in value:
        large.append(value.pop("standby"))
    value[_COMPRESSED] = b64encode(zlib.compress(json.dumps(large, separators=(",", ":")).encode())).decode()
    return json.dumps(value, sort_keys=True, separators=(",", ":"))


def expand_assignment(value: dict[str, Any]) -> dict[str, Any]:
    """The parsed JSON of an assignment as it was before any compression. Raises `ValueError` if it is malformed."""
    if _COMPRESSED not in value:
        return value
    try:
        routes, pairs, *standby = json.loads(zlib.decompress(b64decode(value[_COMPRESSED])))
    except zlib.error as error:
        raise ValueError(f"its field {_COMPRESSED} is damaged: {error}") from error
    expanded = {"routes": routes, "slices": [row for row, _ in pairs], "bookmarks": [marks for _, marks in pairs]}
    if standby:
        expanded["standby"] = standby[0]
    return {name: field for name, field in value.items() if name != _COMPRESSED} | expanded
