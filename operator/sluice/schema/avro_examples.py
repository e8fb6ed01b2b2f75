"""Builds example values that show a difference between two Avro schemas.

The examples use Avro's JSON encoding, in which a union's value includes the name of its branch.
"""

import json
from dataclasses import dataclass
from typing import Any, Final
from uuid import UUID

from sluice.schema.avro_types import AvroType

ANY_VALUE: Final = object()
_PLAIN: Final[dict[str, Any]] = {"null": None, "boolean": True, "string": "a", "bytes": "\1", "array": [], "map": {}}
_MOST_PARTS: Final = 1000
_DEEPEST: Final = 100


@dataclass(frozen=True, slots=True)
class ValuePath:
    """A place in a value: its ``type``, the place that contains it, and the ``field`` that it is there."""

    type: AvroType
    outer: ValuePath | None = None
    field: str = ""

    def enter(self, inner: AvroType, field: str = "") -> ValuePath:
        """The place of a field, branch or item of this one."""
        return ValuePath(inner, self, field)


class _NoExampleError(Exception):
    """A type has no values, or only large ones."""


def build_example(path: ValuePath, value: Any) -> str | None:
    """A whole value with ``value`` at ``path``, as JSON. None if it would be too large to show."""
    samples = _Samples()
    try:
        value = samples.draw(path.type, ()) if value is ANY_VALUE else value
        # Work outwards: wrap the value in each enclosing type, and fill the other fields of a record with samples.
        for _ in range(_DEEPEST):
            if path.outer is None:
                return json.dumps(value)
            outer = path.outer.type
            if outer.kind == "record":
                value = {f.name: value if f.name == path.field else samples.draw(f.type, ()) for f in outer.fields}
            elif outer.kind == "union":
                value = _name_branch(path.type, value)
            else:
                value = [value] if outer.kind == "array" else {"a": value}
            path = path.outer
    except _NoExampleError:
        pass
    return None


def _name_branch(branch: AvroType, value: Any) -> Any:
    return None if branch.kind == "null" else {branch.name: value}


class _Samples:
    def __init__(self) -> None:
        self._parts = _MOST_PARTS

    def draw(self, of: AvroType, within: tuple[AvroType, ...]) -> Any:
        """A small value of a type, which doesn't contain the records ``within`` again."""
        self._parts -= 1 + of.size
        if self._parts < 0 or of in within or len(within) > _DEEPEST or (of.kind == "enum" and not of.symbols):
            raise _NoExampleError
        match of.kind:
            case "record":
                return {field.name: self.draw(field.type, (*within, of)) for field in of.fields}
            case "union":
                for branch in sorted(of.parts, key=lambda part: part.kind != "null"):
                    try:
                        return _name_branch(branch, self.draw(branch, within))
                    except _NoExampleError:
                        continue
                raise _NoExampleError
            case "enum":
                return of.symbols[0]
            case "fixed":
                return "\1".rjust(of.size, "\0")[: of.size]
            case "string" if of.logical:
                return str(UUID(int=1))
        return _PLAIN.get(of.kind, 1)
