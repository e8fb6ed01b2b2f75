"""The types of the values that CEL expressions receive, described in the same way for all schema formats.

A type may allow more values than its schema does, but never fewer. Otherwise the type check would reject an expression
that works.
"""

import struct
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from importlib import import_module
from typing import Any, Final

from sluice.schema.schema import compile_schema
from sluice.schema.schema_text_and_versions import SchemaText
from sluice.schema.time_units import NANOS_IN

_MODULES: Final = {"Avro": "avro_value_types", "JSONSchema": "json_value_types", "Protobuf": "protobuf_value_types"}
_MOST_ALTERNATIVES: Final = 256


@dataclass(frozen=True, eq=False, slots=True, kw_only=True)
class ValueType:
    """One of the types that a value may have. The types of its parts are found when needed, since schemas recurse."""

    kind: type
    """The value's class in Python, such as ``int`` or ``dict``; ``object`` if nothing is known."""
    choices: tuple[Any, ...] | None = None
    """All its values, if they are few."""
    allows: Callable[[Any], bool] = lambda _: True
    """Whether a constant of a comparable kind may be equal to one of its values."""
    names: tuple[str, ...] = ()
    """The names of an enum. An enum of strings has its numbers in this order."""
    words: str = ""
    """A description for messages, if ``kind`` doesn't say enough."""
    is_rare: bool = False
    """Only extreme values have this type, so it is hardly what an expression means."""
    unit: str = ""
    """The unit of a whole number that stands for a time, as in `time_units`."""
    fields: tuple[str, ...] = ()
    """The declared fields of a map."""
    always_set: frozenset[str] = frozenset()
    """The fields that every such map has."""
    without_default: frozenset[str] = frozenset()
    """The fields that a migration has to set."""
    key_kind: type = str
    find_part: Callable[[str | None], Types] = lambda _: ANY
    """The types of a map's field, or for None those of any value or item. Empty if there can't be one."""


Types = tuple[ValueType, ...]
"""The alternatives for a value."""

ANY: Final[Types] = (ValueType(kind=object),)
NULL: Final[Types] = (ValueType(kind=type(None)),)
BOOL: Final[Types] = (ValueType(kind=bool),)
STRING: Final[Types] = (ValueType(kind=str),)
BYTES: Final[Types] = (ValueType(kind=bytes),)
INT: Final[Types] = (ValueType(kind=int, allows=lambda number: float(number).is_integer(), words="a whole number"),)
INT_IN_UNIT: Final[dict[str, Types]] = {unit: (replace(INT[0], unit=unit),) for unit in NANOS_IN}
DOUBLE: Final[Types] = (ValueType(kind=float),)
NUMBER: Final[Types] = (ValueType(kind=int), *DOUBLE)


def round_to_float(number: float) -> float | None:
    """The float of 32 bits that is nearest to a number; None if the number is too large for one."""
    try:
        return float(struct.unpack("<f", struct.pack("<f", number))[0])
    except OverflowError:
        return None


FLOAT: Final[Types] = (
    ValueType(kind=float, allows=lambda number: round_to_float(number) == float(number), words="a 32-bit float"),
)


def unite(alternatives: Iterable[Types]) -> Types:
    """The types of a value that may have any of these. Too many count as unknown, which keeps checks quick."""
    united = tuple(dict.fromkeys(alternative for types in alternatives for alternative in types))
    return ANY if is_unknown(united) or len(united) > _MOST_ALTERNATIVES else united


def is_unknown(types: Types) -> bool:
    """Whether a value may be anything."""
    return any(alternative.kind is object for alternative in types)


def make_list_type(items: Types) -> Types:
    """The type of a list of these items."""
    return (ValueType(kind=list, find_part=lambda _: items),)


def make_map_type(values: Types, key_kind: type = str) -> Types:
    """The type of a map with any keys of a kind."""
    return (ValueType(kind=dict, key_kind=key_kind, find_part=lambda _: values),)


def find_value_types(text: SchemaText) -> Types:
    """The types of the values that are read in this version's shape; unknown if the version is invalid.

    It compiles the schema unless that is cached, and so may wait for a child process.
    """
    try:
        compiled = compile_schema(text)
    except ValueError:  # whoever reads records with it reports that
        return ANY
    types: Types = import_module(f"sluice.schema.{_MODULES[text.format]}").describe_values(compiled)
    return types
