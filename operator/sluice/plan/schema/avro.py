"""Parse Avro schemas (https://avro.apache.org/docs/1.12.0/specification/), and validate and decode values."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from sluice.plan.schema import avro_types as types
from sluice.plan.schema.avro_types import AvroType, ForwardReference, ValueLimits, with_logical_type
from sluice.plan.schema.compiled import MisfitError

_PRIMITIVES: Final = {
    "null": types.null_type,
    "boolean": types.boolean_type,
    "int": types.integer_type,
    "long": types.integer_type,
    "float": types.float_type,
    "double": types.float_type,
    "bytes": types.text_type,
    "string": types.text_type,
}
_WORD: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_DEEPEST_SCHEMA: Final = 100
_DEEPEST_VALUE: Final = 600
"""Levels, of which a record in a union of a record is two; each takes one of the thousand calls that Python nests."""
_MOST_PARTS: Final = 1_000_000
"""Limit on the fields and items of a decoded value, which then takes up to 60 MB besides its strings."""


class AvroSchema:
    """A parsed Avro schema, which validates and decodes binary values."""

    def __init__(self, definition: str) -> None:
        """Parse the schema's JSON. Raises a ValueError with the location of a mistake."""
        import orjson  # here, since few topics have a schema

        try:
            document = orjson.loads(definition)
        except orjson.JSONDecodeError as error:
            raise ValueError(f"it isn't JSON: {error}") from None
        self._type = _Parser().type_of(document, _Place())

    def misfit(self, value: bytes) -> str | None:
        """The reason that a value doesn't match the schema, or None."""
        try:
            end = self._type.skip(value, 0, _DEEPEST_VALUE)
        except MisfitError as error:
            return str(error)
        except IndexError:
            end = len(value) + 1
        if end > len(value):
            return "it ends before all fields of the schema were read"
        return None if end == len(value) else "data follows after the last field of the schema"

    def read(self, value: bytes, at: int = 0) -> Any:
        """The value decoded into dicts, lists and the like; the value must have no `misfit`.

        Raises:
            MisfitError: it would take too much memory, or is nested too deep.
        """
        return self._type.read(value, at, ValueLimits(_MOST_PARTS, _DEEPEST_VALUE))[0]


@dataclass(frozen=True, slots=True)
class _Place:
    """The location of a type in a schema: in words, with its namespace and depth."""

    where: str = ""
    namespace: str = ""
    depth: int = 0

    def fault(self, what: str) -> ValueError:
        return ValueError(f"at {self.where}: {what}" if self.where else what)

    def within(self, where: str) -> _Place:
        if self.depth == _DEEPEST_SCHEMA:
            raise self.fault(f"it is nested deeper than {_DEEPEST_SCHEMA} levels")
        return replace(self, where=where, depth=self.depth + 1)


class _Parser:
    def __init__(self) -> None:
        self._defined: dict[str, AvroType] = {}

    def type_of(self, node: Any, place: _Place) -> AvroType:
        if isinstance(node, str):
            return self._named(node, place)
        if isinstance(node, list):
            return self._union(node, place)
        if not isinstance(node, dict):
            raise place.fault("a type is a name, an object {…} or a list of types")
        match kind := node.get("type"):
            case "record" | "error":
                return self._record(node, place)
            case "enum":
                return self._enum(node, place)
            case "fixed":
                return self._fixed(node, place)
            case "array":
                return types.array_type(_describe_place(place), self._inner(node, "items", place))
            case "map":
                return types.map_type(_describe_place(place), self._inner(node, "values", place))
            case str():
                return with_logical_type(self._named(kind, place), kind, node, _describe_place(place))
            case _:
                raise place.fault('an object needs a "type", which is a name')

    def _named(self, name: str, place: _Place) -> AvroType:
        if name in _PRIMITIVES:
            return _PRIMITIVES[name](name, _describe_place(place))
        full = f"{place.namespace}.{name}" if place.namespace and "." not in name else name
        named_type = self._defined.get(full) or self._defined.get(name)
        if named_type is None:
            raise place.fault(f"there is no type {full}; a type has to be defined before it is named")
        return named_type

    def _inner(self, node: dict[str, Any], name: str, place: _Place) -> AvroType:
        if name not in node:
            raise place.fault(f'an {node["type"]} needs "{name}"')
        return self.type_of(node[name], place.within(f"{place.where}[]"))

    def _union(self, node: list[Any], place: _Place) -> AvroType:
        branches = [self.type_of(branch, place.within(place.where)) for branch in node]
        names = [branch.name for branch in branches]
        if "union" in names:
            raise place.fault("a union can't contain a union")
        if twice := _find_duplicate(names):
            raise place.fault(f"a union has {twice} twice")
        return types.union_type(_describe_place(place), branches)

    def _record(self, node: dict[str, Any], place: _Place) -> AvroType:
        name, place = self._define(node, place)
        itself = ForwardReference(name)
        self._defined[name] = itself.type
        fields = node.get("fields")
        if not isinstance(fields, list):
            raise place.fault('a record needs "fields", a list')
        typed_fields = []
        for index, field in enumerate(fields):
            if not isinstance(field, dict) or not _is_word(field.get("name")) or "type" not in field:
                raise place.fault(f'field {index} needs a "name" of letters, digits and _, and a "type"')
            inner = place.within(f"{name.rpartition('.')[2]}.{field['name']}")
            typed_fields.append((field["name"], self.type_of(field["type"], inner)))
        if twice := _find_duplicate([field for field, _ in typed_fields]):
            raise place.fault(f"there are two fields {twice}")
        itself.whole = self._defined[name] = types.record_type(name, typed_fields)
        return itself.whole

    def _enum(self, node: dict[str, Any], place: _Place) -> AvroType:
        name, place = self._define(node, place)
        symbols = node.get("symbols")
        if not isinstance(symbols, list) or not all(map(_is_word, symbols)):
            raise place.fault('an enum needs "symbols", a list of names of letters, digits and _')
        if twice := _find_duplicate(symbols):
            raise place.fault(f"there are two symbols {twice}")
        self._defined[name] = types.enum_type(name, _describe_place(place), symbols)
        return self._defined[name]

    def _fixed(self, node: dict[str, Any], place: _Place) -> AvroType:
        name, place = self._define(node, place)
        size = node.get("size")
        if not isinstance(size, int) or isinstance(size, bool) or size < 0:
            raise place.fault('the type "fixed" needs a "size" in bytes')
        self._defined[name] = with_logical_type(
            types.fixed_size_type(name, size), "fixed", node, _describe_place(place)
        )
        return self._defined[name]

    def _define(self, node: dict[str, Any], place: _Place) -> tuple[str, _Place]:
        """The full name of a named type's definition, and its place with the namespace that applies inside it."""
        name, namespace = node.get("name"), node.get("namespace", place.namespace)
        if not isinstance(name, str) or not isinstance(namespace, str):
            raise place.fault(f'an {node["type"]} needs a "name"')
        if "." in name:
            namespace, _, name = name.rpartition(".")
        full = f"{namespace}.{name}" if namespace else name
        if not all(map(_is_word, full.split("."))) or full in _PRIMITIVES:
            raise place.fault(f"{full} can't be the name of a type: names have letters, digits and _")
        if full in self._defined:
            raise place.fault(f"there are two types {full}")
        return full, replace(place, where=place.where or name, namespace=namespace)


def _describe_place(place: _Place) -> str:
    """The prefix of messages about values that don't match at this place."""
    return f"it doesn't match the schema at {place.where or 'its top'}"


def _is_word(name: Any) -> bool:
    return isinstance(name, str) and _WORD.fullmatch(name) is not None


def _find_duplicate(names: Sequence[str]) -> str | None:
    return next((name for name, count in Counter(names).items() if count > 1), None)
