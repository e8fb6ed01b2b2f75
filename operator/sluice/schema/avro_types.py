"""Parse Avro schemas (https://avro.apache.org/docs/1.12.0/specification/) into types."""

import math
import re
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

from sluice.schema.schema_comments import remove_json_comments
from sluice.schema.time_units import UNIT_OF_NAME

NO_DEFAULT: Final = object()
PER_SECOND: Final = {"millis": 10**3, "micros": 10**6, "nanos": 10**9}
_PRIMITIVES: Final = ("null", "boolean", "int", "long", "float", "double", "bytes", "string")
_EXTENTS: Final = {"null": 0, "float": 4, "double": 8}
_LOGICAL_TYPES: Final = {
    *(("int", "date"), ("int", "time-millis"), ("long", "time-micros"), ("string", "uuid")),
    *(("long", f"{local}timestamp-{unit}") for local in ("", "local-") for unit in PER_SECOND),
}
_WORD: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_NAMESPACE: Final = re.compile(r"([\w-]+(\.[\w-]+)*)?", re.ASCII)
"""More than the specification allows: registries hold namespaces with hyphens."""
_DEEPEST_SCHEMA: Final = 100
_MOST_DIGITS: Final = 1000
"""Of a decimal; that many need 416 bytes."""
_BEYOND_ANY_VALUE: Final = 2**62


@dataclass(frozen=True, slots=True)
class AvroField:
    """A field of an Avro record. ``default`` is as in the schema's JSON, and not yet checked."""

    name: str
    type: AvroType
    where: str
    aliases: Sequence[str]
    default: Any


@dataclass(eq=False, repr=False, slots=True, kw_only=True)
class AvroType:
    """One type of an Avro schema. Records may contain themselves, and be chained deeper than Python nests calls.

    ``name``: the full name of a record, enum or fixed; otherwise ``kind``. ``where``: its place, as ``Order.price``.
    """

    kind: str
    name: str
    where: str
    aliases: Sequence[str] = ()
    fields: list[AvroField] = field(default_factory=list)
    parts: Sequence[AvroType] = ()
    """A union's branches, or the one type of an array's items or a map's values."""
    symbols: Sequence[str] = ()
    default: Any = None
    """An enum's symbol for those that it lacks; not yet checked."""
    size: int = 0
    """The bytes of a fixed."""
    extent: int | None = None
    """Set if any bytes of this length are a valid value, which then needn't be looked at."""
    logical: str = ""
    """The ``logicalType``, if it is known and valid."""
    is_labelled_decimal: bool = False
    """Whether the schema calls the type a decimal, even if that logical type is invalid."""
    label: str = ""
    """The meaning that the schema states for a scalar, also if it is unknown."""
    precision: int = 0
    scale: int = 0
    is_bare: bool = False
    """Bytes without a length, which are the whole payload."""

    @property
    def is_named(self) -> bool:
        """Whether it is a record, enum or fixed."""
        return self.kind in ("record", "enum", "fixed")

    @property
    def has_known_meaning(self) -> bool:
        """Whether ``label`` states a meaning that differs from that of every other such label."""
        return bool(self.logical) or self.label in UNIT_OF_NAME.values() or self.is_labelled_decimal

    @property
    def per_second(self) -> int:
        """The units of a time or timestamp in a second."""
        return PER_SECOND[self.logical.rpartition("-")[2]]

    @property
    def day(self) -> int | None:
        """The units in a day, if this is a time of day."""
        return 86_400 * self.per_second if self.logical.startswith("time-") else None

    def __str__(self) -> str:
        if self.kind == "union":
            return f"[{', '.join(part.name for part in self.parts)}]"
        return f"{self.kind} {self.name}" if self.is_named else self.kind


@dataclass(frozen=True, slots=True)
class _Place:
    """The location of a type in a schema: in words, with its namespace and depth, and the import that has it."""

    where: str = ""
    namespace: str = ""
    depth: int = 0
    file: str | None = None

    def fault(self, what: str) -> ValueError:
        located = f"at {self.where}: {what}" if self.where else what
        return ValueError(located if self.file is None else f"in the import {self.file}: {located}")

    def within(self, where: str) -> _Place:
        if self.depth == _DEEPEST_SCHEMA:
            raise self.fault(f"it is nested deeper than {_DEEPEST_SCHEMA} levels")
        return replace(self, where=where, depth=self.depth + 1)

    def qualify(self, name: str) -> str:
        return f"{self.namespace}.{name}" if self.namespace and "." not in name else name


def parse_avro(definition: str, imports: Sequence[tuple[str, str]]) -> tuple[AvroType, list[AvroType]]:
    """A schema's type, and all named types in it. Raises a ValueError with the location of a mistake."""
    parser = _Parser({name: _load(text, _Place(file=name)) for name, text in imports})
    return parser.type_of(_load(definition, _Place()), _Place()), list(parser.defined.values())


def _load(text: str, place: _Place) -> Any:
    import orjson  # here, since few topics have a schema

    try:
        return orjson.loads(remove_json_comments(text))
    except orjson.JSONDecodeError as error:
        raise place.fault(f"it isn't JSON: {error}") from None


class _Parser:
    def __init__(self, imports: dict[str, Any]) -> None:
        self.defined: dict[str, AvroType] = {}
        self._sources: dict[str, tuple[str | None, Any]] = {}
        self._unread = imports

    def type_of(self, node: Any, place: _Place) -> AvroType:
        if isinstance(node, str):
            return self._named(node, place)
        if isinstance(node, list):
            return self._union(node, place)
        if not isinstance(node, dict):
            raise place.fault("a type has to be a name, an object {…} or a list of types")
        match kind := node.get("type"):
            case "record" | "error" | "enum" | "fixed":
                return self._define(node, place)
            case "array" | "map":
                part = "items" if kind == "array" else "values"
                if part not in node:
                    raise place.fault(f'the type "{kind}" needs "{part}"')
                inner = self.type_of(node[part], place.within(f"{place.where}[]"))
                return AvroType(kind=kind, name=kind, where=place.where, parts=[inner])
            case str():
                named = self._named(kind, place)
                return named if named.is_named else _add_meaning(named, node)
            case _:
                raise place.fault('an object needs a "type", which is a name')

    def _named(self, name: str, place: _Place) -> AvroType:
        if name in _PRIMITIVES:
            return AvroType(kind=name, name=name, where=place.where, extent=_EXTENTS.get(name))
        full = place.qualify(name)
        if full not in self.defined:
            self._read_imports(name, full, place)
        named_type = self.defined.get(full) or self.defined.get(name)
        if named_type is None:
            raise place.fault(f"there is no type {full}; define it before it is used, or add it to imports")
        return named_type

    def _read_imports(self, name: str, full_name: str, place: _Place) -> None:
        """Read imports until a type is defined, starting with those that are named after it."""
        # Registries allow any name for an import, and it may define several types.
        for file in (full_name, name, *self._unread):
            if file in self._unread:
                self.type_of(self._unread.pop(file), _Place(depth=place.within("").depth, file=file))
            if full_name in self.defined or name in self.defined:
                return

    def _union(self, node: list[Any], place: _Place) -> AvroType:
        branches = [self.type_of(branch, place.within(place.where)) for branch in node]
        if any(branch.kind == "union" for branch in branches):
            raise place.fault("a union can't contain a union")
        if twice := _find_duplicate(branch.name for branch in branches):
            raise place.fault(f"a union contains {twice} twice")
        return AvroType(kind="union", name="union", where=place.where, parts=branches)

    def _define(self, node: dict[str, Any], place: _Place) -> AvroType:
        """Parse the definition of a record, enum or fixed type from its JSON ``node``, and add it to ``defined``.

        ``place`` is the node's location in the schema, and provides the enclosing namespace.
        """
        name = node.get("name")
        namespace = node.get("namespace")
        if not isinstance(name, str) or not isinstance(namespace, str | None):
            raise place.fault(f'the type "{node["type"]}" needs a "name", and its "namespace" has to be a string')
        if "." in name:
            namespace, _, name = name.rpartition(".")
        place = replace(place, namespace=place.namespace if namespace is None else namespace)
        full = place.qualify(name)
        if not _is_word(name) or not _NAMESPACE.fullmatch(place.namespace) or full in _PRIMITIVES:
            raise place.fault(f"{full} can't be the name of a type: names may contain only letters, digits and _")
        if full in self.defined:
            file, source = self._sources[full]
            if file == place.file or source != node:  # several files may each contain the same type
                raise place.fault(f"there are two types {full}")
            return self.defined[full]
        place = replace(place, where=place.where or name)
        kind = "record" if node["type"] == "error" else node["type"]
        # The type is registered before its content is parsed, because a record may contain itself.
        defined = self.defined[full] = AvroType(kind=kind, name=full, where=place.where, aliases=_list_aliases(node))
        self._sources[full] = place.file, node
        add_content = {"record": self._add_fields, "enum": _add_symbols, "fixed": _add_size}[kind]
        add_content(defined, node, place)
        return defined

    def _add_fields(self, record: AvroType, node: dict[str, Any], place: _Place) -> None:
        fields = node.get("fields")
        if not isinstance(fields, list):
            raise place.fault('a record needs a list in "fields"')
        short_name = record.name.rpartition(".")[2]
        for index, declaration in enumerate(fields):
            if not isinstance(declaration, dict) or not _is_word(declaration.get("name")) or "type" not in declaration:
                raise place.fault(f'field {index} needs a "name" of letters, digits and _, and a "type"')
            name = declaration["name"]
            where = f"{short_name}.{name}"
            field_type = self.type_of(declaration["type"], place.within(where))
            default = declaration.get("default", NO_DEFAULT)
            record.fields.append(AvroField(name, field_type, where, _list_aliases(declaration), default))
        if twice := _find_duplicate(field.name for field in record.fields):
            raise place.fault(f"there are two fields {twice}")
        # A type has an extent if any bytes of that length are a valid value. A record has one if all its fields do.
        extents = [field.type.extent for field in record.fields if field.type.extent is not None]
        record.extent = min(sum(extents), _BEYOND_ANY_VALUE) if len(extents) == len(fields) else None


def _add_symbols(enum: AvroType, node: dict[str, Any], place: _Place) -> None:
    symbols = node.get("symbols")
    if not isinstance(symbols, list) or not all(map(_is_word, symbols)):
        raise place.fault('an enum needs "symbols", a list of names of letters, digits and _')
    if twice := _find_duplicate(symbols):
        raise place.fault(f"there are two symbols {twice}")
    enum.symbols, enum.default = symbols, node.get("default")


def _add_size(fixed: AvroType, node: dict[str, Any], place: _Place) -> None:
    size = node.get("size")
    if not isinstance(size, int) or isinstance(size, bool) or size < 0:
        raise place.fault('the type "fixed" needs a "size" in bytes')
    fixed.size = fixed.extent = min(size, _BEYOND_ANY_VALUE)
    _add_meaning(fixed, node)


def _add_meaning(scalar: AvroType, node: dict[str, Any]) -> AvroType:
    """Set the label and the logical type of ``scalar`` from its JSON ``node``, and return the changed ``scalar``.

    ``label`` records whatever meaning the schema states. ``logical`` is set only for a known and valid logical type,
    because the specification says that any other doesn't change the values.
    """
    meaning = node.get("logicalType")
    precision = node.get("precision")
    scale = node.get("scale", 0)
    label = meaning or node.get("connect.name")
    if isinstance(label, str):
        scalar.label = f"decimal with scale {scale}" if meaning == "decimal" else UNIT_OF_NAME.get(label, label)
        scalar.is_labelled_decimal = meaning == "decimal"
    if not isinstance(meaning, str):
        return scalar
    if (scalar.kind, meaning) in _LOGICAL_TYPES or (meaning == "uuid" and scalar.size == 16):
        scalar.logical = meaning
    elif meaning == "decimal" and isinstance(precision, int) and isinstance(scale, int):
        most_digits = _count_storable_digits(scalar)
        if 0 <= scale <= precision and 0 < precision <= most_digits:
            scalar.logical = meaning
            scalar.precision = precision
            scalar.scale = scale
            scalar.extent = None
    return scalar


def _count_storable_digits(scalar: AvroType) -> float:
    """The highest precision of a decimal that is stored in this type."""
    if scalar.kind == "bytes":
        return _MOST_DIGITS
    if scalar.kind == "fixed":
        bits_without_sign = 8 * scalar.size - 1
        return min(math.log10(2) * bits_without_sign, _MOST_DIGITS)
    return 0


def _list_aliases(node: dict[str, Any]) -> list[str]:
    aliases = node.get("aliases")
    return [alias for alias in aliases if isinstance(alias, str)] if isinstance(aliases, list) else []


def _is_word(name: Any) -> bool:
    return isinstance(name, str) and _WORD.fullmatch(name) is not None


def _find_duplicate(names: Iterable[str]) -> str | None:
    return next((name for name, count in Counter(names).items() if count > 1), None)
