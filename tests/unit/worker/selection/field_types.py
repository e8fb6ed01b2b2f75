"""Enums, times and fractions as Avro, Protobuf and JSON Schema declare them."""

from google.protobuf import json_format, message_factory

from sluice.schema.schema import Schema, compile_schema

OLD_STATUS = "enum Status { NEW = 0; PAID = 1; CANCELLED = 2; }"
NEW_STATUS = "enum Status { UNSPECIFIED = 0; NEW = 1; PAID = 2; CANCELLED = 3; }"


def protobuf(fields, value=None, types="", package="shop.v1", syntax="proto3"):
    imports = "".join(f'import "google/protobuf/{name}.proto";' for name in ("timestamp", "duration", "struct"))
    definition = f'syntax = "{syntax}"; package {package}; {imports} message Order {{ {fields} }} {types}'
    schema = Schema(format="Protobuf", definition=definition)
    message = message_factory.GetMessageClass(compile_schema(schema.text).message)()
    return schema, json_format.ParseDict(value or {}, message).SerializeToString(deterministic=True)


def symbols(*names):
    return {"type": "enum", "name": "Status", "symbols": list(names)}


def logical(name, kind="long"):
    return {"type": kind, "logicalType": name}


def debezium(name, kind="long"):
    return {"type": kind, "connect.name": f"io.debezium.time.{name}"}


def make_titled_integer(name):
    return {"oneOf": [{"type": "null"}, {"type": "integer", "title": name}]}
