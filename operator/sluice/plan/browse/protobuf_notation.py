"""Encodes Protobuf messages from JSON, in Protobuf's own JSON format or in the format that Sluice prints.

The two differ in ``Any`` and ``FieldMask``, which are shown as plain messages, and in fields that the schema lacks.
"""

from base64 import b64decode
from typing import Any, Final

from google.protobuf import json_format, message_factory
from google.protobuf.message import DecodeError

from sluice.schema.format_interface import MisfitError
from sluice.schema.protobuf_values import UNKNOWN_FIELDS, is_map

_ANY: Final = "google.protobuf.Any"
_FIELD_MASK: Final = "google.protobuf.FieldMask"


def encode_protobuf(descriptor: Any, data: Any) -> bytes:
    """The payload of parsed JSON, as a message of this type. Raises MisfitError."""
    if not isinstance(data, dict):
        raise MisfitError("it isn't a JSON object")
    message: Any = message_factory.GetMessageClass(descriptor)()
    try:
        _fill(message, data)
    except json_format.Error as error:
        raise MisfitError(" ".join(str(error).split()).rstrip(".")) from None
    except RecursionError:
        raise MisfitError("it is nested too deeply") from None
    payload: bytes = message.SerializePartialToString(deterministic=True)
    return payload


def _fill(message: Any, data: Any) -> None:
    """Fill a Protobuf ``message`` from JSON, in either Protobuf's own notation or the one that Sluice shows.

    Sluice shows ``Any`` and ``FieldMask`` as plain messages, and fields that the schema doesn't have as Base64 under
    `UNKNOWN_FIELDS`. Well-known types with a notation of their own, such as times, are left to the library.
    """
    descriptor = message.DESCRIPTOR
    name = descriptor.full_name
    message.SetInParent()
    try:
        if isinstance(data, dict) and UNKNOWN_FIELDS in data and not _has_own_json(descriptor):
            data = dict(data)
            message.MergeFromString(b64decode(data.pop(UNKNOWN_FIELDS), validate=True))
        if name == _ANY and isinstance(data, dict) and data.keys() == {"type_url", "value"}:
            message.type_url, message.value = data["type_url"], b64decode(data["value"], validate=True)
        elif name == _FIELD_MASK and isinstance(data, dict) and data.keys() == {"paths"}:
            if not isinstance(data["paths"], list):
                raise TypeError("paths isn't a list")
            message.paths.extend(data["paths"])
        elif _has_own_json(descriptor) or name == _FIELD_MASK:
            json_format.ParseDict(data, message)
        elif not isinstance(data, dict):
            raise TypeError("a JSON object is required")
        elif name == _ANY:
            json_format.ParseDict(data, message, descriptor_pool=descriptor.file.pool)
        else:
            _fill_fields(message, data)
    except (TypeError, ValueError, AttributeError, DecodeError) as error:
        raise MisfitError(f"it isn't a valid {name}: {error}") from None


def _has_own_json(descriptor: Any) -> bool:
    """Whether a well-known type is written as the value that it stands for, such as a time."""
    files = ("timestamp", "duration", "struct", "wrappers")
    return descriptor.file.name in (f"google/protobuf/{file}.proto" for file in files)


def _fill_fields(message: Any, data: dict[str, Any]) -> None:
    """Set the fields of ``message`` from JSON, in which a field can have its Protobuf name or its JSON name.

    The library parses the plain fields. Nested messages are filled here, because they may use Sluice's notation.
    """
    descriptor = message.DESCRIPTOR
    fields = {field.json_name: field for field in descriptor.fields} | dict(descriptor.fields_by_name)
    named = [fields[key].name for key in data if key in fields]
    if repeated_name := next((name for name in named if named.count(name) > 1), None):
        raise MisfitError(f"it has the field {repeated_name} twice")
    nested = {key: value for key, value in data.items() if key in fields and _holds_messages(fields[key], value)}
    plain = {key: value for key, value in data.items() if key not in nested}
    json_format.ParseDict(plain, message)
    for key, value in nested.items():
        try:
            _fill_inner(message, fields[key], value)
        except (MisfitError, json_format.Error) as error:
            raise MisfitError(f"in {key}, {' '.join(str(error).split()).rstrip('.')}") from None


def _fill_inner(message: Any, field: Any, value: Any) -> None:
    target = getattr(message, field.name)
    if is_map(field):
        for text, item in value.items():
            _fill(target[_parse_map_key(field, text)], item)
    elif field.is_repeated:
        for item in value:
            _fill(target.add(), item)
    elif field.containing_oneof and message.WhichOneof(field.containing_oneof.name):
        raise MisfitError(f"a second field of the oneof {field.containing_oneof.full_name} is set")
    else:
        _fill(target, value)


def _holds_messages(field: Any, value: Any) -> bool:
    """Whether a field's JSON has the shape of messages. The library names what is wrong with other shapes."""
    if is_map(field):
        return isinstance(value, dict) and field.message_type.fields_by_name["value"].message_type is not None
    return field.message_type is not None and (isinstance(value, list) if field.is_repeated else value is not None)


def _parse_map_key(field: Any, text: str) -> str | int | bool:
    key = field.message_type.fields_by_name["key"]
    if key.type == key.TYPE_BOOL:
        return bool(("false", "true").index(text))
    return text if key.type == key.TYPE_STRING else int(text)
