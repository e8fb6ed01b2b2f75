"""The types of the values that `avro_decoding` returns."""

from datetime import datetime, timedelta
from typing import Final

from sluice.schema.avro import AvroSchema
from sluice.schema.avro_types import NO_DEFAULT, AvroType
from sluice.schema.value_types import (
    ANY,
    BOOL,
    BYTES,
    DOUBLE,
    FLOAT,
    INT,
    INT_IN_UNIT,
    NULL,
    STRING,
    Types,
    ValueType,
    make_list_type,
    make_map_type,
    unite,
)

_BY_KIND: Final = {
    "null": NULL,
    "boolean": BOOL,
    "float": FLOAT,
    "double": DOUBLE,
    "string": STRING,
    "bytes": BYTES,
    "fixed": BYTES,
}
_FIRST_SECOND: Final = -62_135_596_800
_LAST_SECOND: Final = 253_402_300_799
"""Of the years 1 to 9999, since 1970."""


def describe_values(schema: AvroSchema) -> Types:
    """The types of a schema's values."""
    return _describe(schema.root)


def _describe(of: AvroType) -> Types:
    if of.logical:
        return _describe_logical(of)
    match of.kind:
        case "union":
            return unite(map(_describe, of.parts)) or ANY
        case "array":
            return make_list_type(_describe(of.parts[0]))
        case "map":
            return make_map_type(_describe(of.parts[0]))
        case "int" | "long":
            return INT_IN_UNIT.get(of.label, INT)
        case "enum":
            return (ValueType(kind=str, choices=tuple(of.symbols), names=tuple(of.symbols)),)
        case "record":
            return _describe_record(of)
    return _BY_KIND[of.kind]


def _describe_record(record: AvroType) -> Types:
    fields = {field.name: field.type for field in record.fields}

    def find_part(name: str | None) -> Types:
        if name is None:
            return ANY
        return _describe(fields[name]) if name in fields else ()

    needed = frozenset(field.name for field in record.fields if field.default is NO_DEFAULT)
    names = tuple(fields)
    return (
        ValueType(kind=dict, fields=names, always_set=frozenset(names), without_default=needed, find_part=find_part),
    )


def _describe_logical(avro_type: AvroType) -> Types:
    """Return the types that an expression can see for a value of a logical type."""
    if avro_type.logical in ("uuid", "decimal"):
        return STRING if avro_type.logical == "uuid" else DOUBLE
    if avro_type.day:
        return (ValueType(kind=timedelta),)
    if avro_type.logical != "date" and "timestamp" not in avro_type.logical:
        return ANY
    seconds = 86_400 if avro_type.logical == "date" else 1 / avro_type.per_second
    # A time beyond the years that a timestamp has is read as its number.
    out_of_range = ValueType(
        kind=int, allows=lambda count: not _FIRST_SECOND < count * seconds < _LAST_SECOND, is_rare=True
    )
    return (
        (ValueType(kind=datetime),) if avro_type.logical.endswith("nanos") else (ValueType(kind=datetime), out_of_range)
    )
