"""Decoded values in JSON's notation: for programs, and with the names of enums and of unions' branches for people."""

import json
import math
from base64 import b64encode
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Any, Final

from sluice.plan.times import format_rfc3339
from sluice.schema.format_interface import ExactValue, MisfitError
from sluice.schema.json_schema import parse_exactly
from sluice.schema.tagged_values import ProtobufEnum, untag

_DEEPEST: Final = 100
"""Levels of a value that can be printed as JSON and YAML."""
_NUMBER: Final = "number"


@dataclass(frozen=True, slots=True)
class NamedBranch:
    """A value of an Avro union whose JSON alone would be taken for another branch than ``name``."""

    name: str
    value: Any


def export_value(value: Any, levels: int = _DEEPEST, *, with_names: bool = False) -> Any:
    """A decoded value in JSON's types. Times, bytes (Base64) and numbers that a double rounds become strings.

    ``with_names``: Protobuf's enums become their names, and a `NamedBranch` becomes ``{name: value}``.

    Raises:
        MisfitError: it is nested too deeply.
    """
    if not levels:
        raise MisfitError("it is nested too deeply to be shown")
    match value:
        case ProtobufEnum() if with_names and value.name is not None:
            return value.name
        case str() | int() | None:
            return untag(value)
        case dict():
            return {
                key if isinstance(key, str) else json.dumps(key): export_value(item, levels - 1, with_names=with_names)
                for key, item in value.items()
            }
        case list():
            return [export_value(item, levels - 1, with_names=with_names) for item in value]
        case float():
            return value if math.isfinite(value) else json.dumps(value)
        case datetime():
            return format_rfc3339(value)
        case timedelta():
            return f"{Decimal(value // timedelta(microseconds=1)).scaleb(-6).normalize():f}s"
        case ExactValue():
            return value.text
        case NamedBranch():
            inner = export_value(value.value, levels, with_names=with_names)
            return {value.name: inner} if with_names else inner
    return b64encode(value).decode()


def format_json(data: Any) -> str:
    """A value as JSON without blanks. The long numbers of `parse_exactly` keep all their digits."""
    try:
        return json.dumps(data, ensure_ascii=False, separators=(",", ":"))
    except TypeError:
        if isinstance(data, dict):
            return "{" + ",".join(f"{format_json(key)}:{format_json(item)}" for key, item in data.items()) + "}"
        if isinstance(data, list):
            return "[" + ",".join(map(format_json, data)) + "]"
        if isinstance(data, ExactValue):
            return data.text
        raise


def list_lost_types(value: Any, *, is_json: bool) -> Iterator[tuple[str, str]]:
    """The JSON pointer and the type of each part that would get another type if its export were encoded again.

    A Protobuf enum is listed with its name and number, since another schema may give that number another name.
    """
    for pointer, part in list_marked_parts(value):
        if isinstance(part, NamedBranch):
            yield pointer, part.name
        elif isinstance(part, ExactValue) and is_json:
            yield pointer, _NUMBER
        elif isinstance(part, ProtobufEnum) and part.name is not None:
            yield pointer, f"{part.enum}.{part.name}={part.number}"


def list_marked_parts(value: Any, pointer: str = "") -> Iterator[tuple[str, NamedBranch | ExactValue | ProtobufEnum]]:
    """The parts of a decoded value that say more than their export, with their JSON pointers."""
    if isinstance(value, NamedBranch | ExactValue | ProtobufEnum):
        yield pointer, value
    value = value.value if isinstance(value, NamedBranch) else value
    if not isinstance(value, dict | list):
        return
    children = value.items() if isinstance(value, dict) else enumerate(value)
    for key, item in children:
        if isinstance(item, dict | list | NamedBranch | ExactValue | ProtobufEnum):
            name = json.dumps(key) if isinstance(key, bool) else str(key)
            yield from list_marked_parts(item, _extend_pointer(pointer, name))


def _extend_pointer(pointer: str, name: str) -> str:
    import jsonpointer  # late: most commands that import this module need no pointers

    return f"{pointer}/{jsonpointer.escape(name)}"


def restore_types(data: Any, types: Mapping[str, str], *, is_json: bool, pointer: str = "") -> Any:
    """An exported value, which may have been edited, with the types of `list_lost_types`. Raises MisfitError."""

    def restore(key: str | int, item: Any) -> Any:
        return restore_types(item, types, is_json=is_json, pointer=_extend_pointer(pointer, str(key)))

    if isinstance(data, dict):
        data = {key: restore(key, item) for key, item in data.items()}
    elif isinstance(data, list):
        data = [restore(index, item) for index, item in enumerate(data)]
    if pointer not in types or data is None:
        return data
    if not is_json:
        return {types[pointer]: data}
    return parse_exactly(data.encode()) if isinstance(data, str) else data
