"""Encodes the responses of the simulated brokers as bytes, in a given version of their API."""

from functools import cache

from kafka.protocol.api_header import ResponseClassRegistry
from kafka.protocol.data_container import DataContainer


@cache
def find_response_class(api_key):
    return ResponseClassRegistry._response_class_registry[api_key][0][None]


def encode_response(api_key, reply, version):
    """The bytes of a reply's body. A reply may be bytes already."""
    if isinstance(reply, bytes):
        return reply
    return bytes(_convert(find_response_class(api_key), reply).encode(version=version))


def _convert(kind, reply):
    if isinstance(reply, DataContainer):
        return reply
    values = dict(vars(reply))
    for name, inner, many in _list_nested(kind):
        if (value := values.get(name)) is not None:
            values[name] = [_convert(inner, item) for item in value] if many else _convert(inner, value)
    return kind(**values)


@cache
def _list_nested(kind):
    return [
        (name, field.data_class, field.is_struct_array())
        for name, field in kind.fields.items()
        if field.is_struct() or field.is_struct_array()
    ]
