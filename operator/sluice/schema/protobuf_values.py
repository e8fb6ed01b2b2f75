"""Converts Protobuf messages to the values that CEL expressions work with, and back."""

import math
import struct
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import lru_cache, partial
from typing import Any, Final, NamedTuple, cast

from google.protobuf import json_format
from google.protobuf.unknown_fields import UnknownFieldSet

from sluice.schema.enum_names import find_name, match_name
from sluice.schema.format_interface import (
    DIVISION_ADVICE,
    ROUNDING_ADVICE,
    ExactValue,
    MisfitError,
    TruncatedQuotient,
    keep_nanos,
)
from sluice.schema.tagged_values import EnumValue, ProtobufEnum, ProtobufEnumValues
from sluice.schema.time_units import TimeCount

TIMESTAMP: Final = "google.protobuf.Timestamp"
DURATION: Final = "google.protobuf.Duration"
_TIME_MESSAGES: Final[dict[type, str]] = {datetime: TIMESTAMP, timedelta: DURATION}
_JSON: Final = {f"google.protobuf.{name}" for name in ("Struct", "Value", "ListValue")}
_WRAPPERS: Final = {
    f"google.protobuf.{name}Value"
    for name in ("Double", "Float", "Int64", "UInt64", "Int32", "UInt32", "Bool", "String", "Bytes")
}
_LARGEST_FLOAT: Final = 3.4028235e38
_CACHED_TYPES: Final = 1024
UNKNOWN_FIELDS: Final = "unknown fields"
"""A key that no schema has, with a value that JSON lacks: so no encoder takes the message as a whole."""


def is_map(field: Any) -> bool:
    """Whether a field's descriptor is that of a map."""
    return bool(field.message_type and field.message_type.GetOptions().map_entry)


def view_message(message: Any, exactly: bool = False) -> Any:
    """Return a message as a dict, or as the value that a well-known type represents.

    A field that can be unset (a message, ``optional``, in a ``oneof``) is absent from the dict while it is unset,
    unless it declares a default. With ``exactly``, times keep their nanoseconds, and the dict contains the message's
    unknown fields and extensions, serialized, under the key `UNKNOWN_FIELDS`.
    """
    name = message.DESCRIPTOR.full_name
    try:
        if name in (TIMESTAMP, DURATION):
            time = message.ToDatetime(UTC) if name == TIMESTAMP else message.ToTimedelta()
            return keep_nanos(time, message.ToNanoseconds()) if exactly else time
        if name in _JSON:
            return json_format.MessageToDict(message)
    except ValueError, OverflowError, AttributeError, json_format.Error:
        raise MisfitError(f"a {name} is out of its range") from None
    if name in _WRAPPERS:
        return message.value
    view: dict[str, Any] = {}
    if exactly and (len(cast(Any, UnknownFieldSet(message))) or any(f.is_extension for f, _ in message.ListFields())):
        view[UNKNOWN_FIELDS] = _serialize_undeclared(message)
    for field, may_be_absent, convert in _plan_fields(message.DESCRIPTOR, exactly):
        if not may_be_absent or message.HasField(field):
            view[field] = getattr(message, field) if convert is None else convert(getattr(message, field))
    return view


def _serialize_undeclared(message: Any) -> bytes:
    """The bytes of a message's unknown fields and extensions."""
    rest = type(message)()
    rest.CopyFrom(message)
    for field in message.DESCRIPTOR.fields:
        rest.ClearField(field.name)
    return bytes(rest.SerializePartialToString(deterministic=True))


class _FieldView(NamedTuple):
    """The way that expressions see a field. ``convert`` is None if they see the value that Protobuf's library gives."""

    name: str
    may_be_absent: bool
    convert: Callable[[Any], Any] | None


@lru_cache(_CACHED_TYPES)
def _plan_fields(descriptor: Any, exactly: bool) -> list[_FieldView]:
    return [
        _FieldView(
            field.name,
            field.has_presence and not (field.has_default_value and not field.containing_oneof),
            _choose_conversion(field, exactly),
        )
        for field in descriptor.fields
    ]


def _choose_conversion(field: Any, exactly: bool) -> Callable[[Any], Any] | None:
    """Return the function that converts a field's content to plain Python values, or None if it needs no conversion."""
    if is_map(field):
        convert_value = _choose_conversion(field.message_type.fields_by_name["value"], exactly)
        return dict if convert_value is None else lambda entries: {key: convert_value(entries[key]) for key in entries}
    convert: Callable[[Any], Any]
    if field.message_type:
        convert = partial(view_message, exactly=exactly)
    elif field.enum_type:
        convert = list_enum_values(field.enum_type).__getitem__
    else:
        return list if field.is_repeated else None
    return (lambda items: [convert(item) for item in items]) if field.is_repeated else convert


@lru_cache(_CACHED_TYPES)
def list_enum_values(descriptor: Any) -> ProtobufEnumValues:
    """The values of an enum, as expressions see them."""
    return ProtobufEnumValues(descriptor.full_name, {value.name: value.number for value in descriptor.values})


def fill_message(message: Any, view: Any) -> None:
    """Set an empty message to what `view_message` returns; null leaves a field unset. Raises MisfitError."""
    name = message.DESCRIPTOR.full_name
    message.SetInParent()
    if name in (TIMESTAMP, DURATION) and not isinstance(view, dict):
        _fill_time(message, name, view)
    elif name in _JSON:
        _fill_from_json(message, name, view)
    elif name in _WRAPPERS:
        _fill_field(message, message.DESCRIPTOR.fields_by_name["value"], view)
    elif isinstance(view, dict):
        _fill_fields(message, name, view)
    else:
        raise _reject_view(name, view)


def _reject_view(name: str, view: Any) -> MisfitError:
    return MisfitError(f"a {name} can't be created from a value of the type {type(view).__name__}")


def _fill_time(message: Any, name: str, view: Any) -> None:
    """Set a Timestamp or a Duration."""
    if isinstance(view, TimeCount):
        try:
            view = view.as_time()
        except OverflowError:
            raise MisfitError(f"a {name} is out of its range") from None
    if name == TIMESTAMP and isinstance(view, datetime):
        message.FromDatetime(view)
    elif name == DURATION and isinstance(view, timedelta):
        message.FromTimedelta(view)
    elif isinstance(view, ExactValue) and name == _TIME_MESSAGES.get(type(view.near)):
        message.FromNanoseconds(view.nanos)
    elif isinstance(view, str):
        _fill_from_json(message, name, view)
    else:
        raise _reject_view(name, view)


def _fill_from_json(message: Any, name: str, view: Any) -> None:
    """Set a well-known type from the value that it has in Protobuf's JSON."""
    try:
        prepared = _prepare_json(view)
        json_format.ParseDict(prepared, message)
        if name in _JSON and json_format.MessageToDict(message) != prepared:
            raise OverflowError(name)
    except json_format.Error, TypeError, ValueError, OverflowError:
        raise MisfitError(
            f"it isn't a {name} in JSON, or contains a number that a double can't represent exactly"
        ) from None


def _fill_fields(message: Any, name: str, view: dict[Any, Any]) -> None:
    if UNKNOWN_FIELDS in view:
        raise MisfitError(
            f"its {name} would lose fields that the source's schema doesn't define; list each field that you want "
            "to keep"
        )
    fields = message.DESCRIPTOR.fields_by_name
    for key, value in view.items():
        field = fields.get(key) if isinstance(key, str) else None
        if field is None:
            raise MisfitError(f"it has a field that {name} doesn't have")
        # Only a google.protobuf.Value can store a null.
        if value is None and not (field.message_type and field.message_type.full_name == "google.protobuf.Value"):
            continue
        if field.containing_oneof and message.WhichOneof(field.containing_oneof.name):
            raise MisfitError(f"it sets two fields of the oneof {field.containing_oneof.full_name}")
        _fill_field(message, field, value)


def _fill_field(message: Any, field: Any, value: Any) -> None:
    """Set one field of ``message``. The field is a single value, a map or a list, of either scalars or messages.

    Protobuf's library doesn't allow assigning a message or a collection, so those are filled in place.
    """
    target = getattr(message, field.name)
    fits_collection = isinstance(value, dict if is_map(field) else list)
    try:
        if not field.is_repeated and field.message_type:
            fill_message(target, value)
        elif not field.is_repeated:
            setattr(message, field.name, _convert_scalar(field, value))
        elif not fits_collection:
            raise TypeError(field.name)
        elif is_map(field) and (value_field := field.message_type.fields_by_name["value"]).message_type is None:
            target.update({key: _convert_scalar(value_field, item) for key, item in value.items()})
        elif is_map(field):
            for key, item in value.items():
                fill_message(target[key], item)
        elif field.message_type:
            for item in value:
                fill_message(target.add(), item)
        else:
            target.extend([_convert_scalar(field, item) for item in value])
    except TypeError, ValueError, KeyError, OverflowError:
        raise MisfitError(f"{field.full_name} has a value that is of the wrong type or out of range") from None


def _prepare_json(value: Any) -> Any:
    """A value for a Struct, whose numbers are doubles. Enums become their names."""
    if isinstance(value, dict):
        return {key: _prepare_json(part) for key, part in value.items()}
    if isinstance(value, list):
        return [_prepare_json(item) for item in value]
    if isinstance(value, TruncatedQuotient):
        raise MisfitError(f"the numbers of a Struct are doubles, and {DIVISION_ADVICE}")
    return value.name if isinstance(value, ProtobufEnum) and value.name is not None else value


def find_enum_number(field: Any, value: EnumValue) -> int:
    """The number that an enum's value has in the enum of ``field``, by its name. Raises MisfitError."""
    known = field.enum_type.values_by_name
    if value.name is None and value.number not in field.enum_type.values_by_number:
        return value.number  # it has no meaning on either side
    if (name := find_name(value, field.enum_type.name, known)) is None:
        raise MisfitError(
            f"{field.full_name} would get a value whose name isn't in {field.enum_type.full_name}; in an expression, "
            "map it to another name, or keep its number with int()"
        )
    return int(known[name].number)


def _convert_scalar(field: Any, value: Any) -> Any:
    """Return the value to assign to a scalar field. Reject a value that Protobuf's library would silently change.

    An enum field also accepts a name. `_fill_field` turns a TypeError, KeyError or OverflowError into a `MisfitError`.
    """
    if isinstance(value, EnumValue) and (field.enum_type or field.type == field.TYPE_STRING):
        return find_enum_number(field, value) if field.enum_type else value.name or value.number
    if isinstance(value, TruncatedQuotient) and field.type in (field.TYPE_FLOAT, field.TYPE_DOUBLE):
        raise MisfitError(f"{field.full_name} holds fractions, and {DIVISION_ADVICE}")
    if isinstance(value, bool) != (field.type == field.TYPE_BOOL):
        raise TypeError(field.name)
    if field.type == field.TYPE_FLOAT and _LARGEST_FLOAT < abs(value) < math.inf:
        raise OverflowError(field.name)
    # An integer fits a floating-point field only if it is unchanged after packing and unpacking.
    float_format = {field.TYPE_FLOAT: "f", field.TYPE_DOUBLE: "d"}.get(field.type) if isinstance(value, int) else None
    if isinstance(value, ExactValue) or (
        float_format and struct.unpack(float_format, struct.pack(float_format, value))[0] != value
    ):
        raise MisfitError(f"{field.full_name} can't hold its value exactly; {ROUNDING_ADVICE}")
    if field.enum_type and isinstance(value, str):
        values_by_name = field.enum_type.values_by_name
        name = match_name([value], own=("", ()), other=(field.enum_type.name, values_by_name))
        return values_by_name[name or value].number
    return value
