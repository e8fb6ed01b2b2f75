"""The types of the values that `view_message` returns."""

from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.schema.protobuf import ProtobufSchema
from sluice.schema.protobuf_values import DURATION, TIMESTAMP, is_map
from sluice.schema.value_types import (
    ANY,
    BOOL,
    BYTES,
    DOUBLE,
    FLOAT,
    INT,
    STRING,
    Types,
    ValueType,
    make_list_type,
    make_map_type,
)

_WRAPPED: Final = {"Double": DOUBLE, "Float": FLOAT, "Bool": BOOL, "String": STRING, "Bytes": BYTES}
_WRAPPED.update(dict.fromkeys(("Int64", "UInt64", "Int32", "UInt32"), INT))
_WELL_KNOWN: Final[dict[str, Types]] = {
    TIMESTAMP: (ValueType(kind=datetime),),
    DURATION: (ValueType(kind=timedelta),),
    **{f"google.protobuf.{name}": ANY for name in ("Any", "Struct", "Value", "ListValue")},
    **{f"google.protobuf.{name}Value": types for name, types in _WRAPPED.items()},
}


def describe_values(schema: ProtobufSchema) -> Types:
    """The types of a schema's values."""
    return _describe_message(schema.message)


def _describe_message(message: Any) -> Types:
    if message.full_name in _WELL_KNOWN:
        return _WELL_KNOWN[message.full_name]
    fields = {field.name: field for field in message.fields}
    always_set = frozenset(name for name, field in fields.items() if not field.has_presence)

    def find_part(name: str | None) -> Types:
        return ANY if name is None else _describe_field(fields[name]) if name in fields else ()

    return (ValueType(kind=dict, fields=tuple(fields), always_set=always_set, find_part=find_part),)


def _describe_field(field: Any) -> Types:
    if is_map(field):
        key, value = (_describe_single(field.message_type.fields_by_name[name]) for name in ("key", "value"))
        return make_map_type(value, key[0].kind)
    return make_list_type(_describe_single(field)) if field.is_repeated else _describe_single(field)


def _describe_single(field: Any) -> Types:
    if field.message_type:
        return _describe_message(field.message_type)
    if field.enum_type:  # a record may have a number that the enum doesn't
        return (replace(INT[0], names=tuple(value.name for value in field.enum_type.values)),)
    scalars = {field.TYPE_DOUBLE: DOUBLE, field.TYPE_FLOAT: FLOAT, field.TYPE_BOOL: BOOL}
    return (scalars | {field.TYPE_STRING: STRING, field.TYPE_BYTES: BYTES}).get(field.type, INT)
