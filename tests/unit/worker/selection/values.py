"""Values with schemas and frames, as serializers write them."""

import json
from io import BytesIO
from uuid import UUID

import numpy as np
from fastavro import schemaless_writer

from sluice.kafka.records.columns import BatchColumns, scan_columns
from sluice.kafka.records.compression import NONE
from sluice.schema.schema import Schema
from sluice.schema.schema_text_and_versions import SchemaText, SchemaVersion
from sluice.worker.selection.decode_by_schema_version import compile_versions
from tests.unit.kafka.records.sample_batches import build_batch, read_single_batch

HEADER = "__value_schema_id"


def order(*fields, **types):
    """An Avro record with these whole fields, and with fields of these types."""
    named = [{"name": name, "type": type_} for name, type_ in types.items()]
    return {"type": "record", "name": "Order", "fields": [*named, *fields]}


def encode(schema, value):
    written = BytesIO()
    schemaless_writer(written, schema, value)
    return written.getvalue()


def guid_of(number):
    return str(UUID(int=number))


def in_front(number):
    return b"\0" + number.to_bytes(4)


def by_guid(number):
    return b"\1" + number.to_bytes(16)


def with_versions(definitions, format_="Avro", **more):
    """A framed schema with these definitions by their ids; the last is the current one."""
    versions = tuple(
        SchemaVersion(
            SchemaText(format=format_, definition=one if isinstance(one, str) else json.dumps(one)),
            id_,
            guid_of(id_),
            number,
        )
        for number, (id_, one) in enumerate(definitions.items(), 1)
    )
    return Schema(
        format=format_,
        definition=versions[-1].text.definition,
        framing="Confluent",
        schema_id=versions[-1].id,
        versions=versions,
        **more,
    )


def make_validator(schema):
    """A function that returns the violation of one value with its headers, or None, as a worker finds it."""

    def validate(value, headers=()):
        columns = scan_columns(
            BatchColumns.of([read_single_batch(build_batch([(None, value, list(headers), 0)], NONE))]), "t-0"
        )
        findings = compile_versions(schema).validate(columns, np.ones(1, np.bool_))
        return findings[0][1] if findings else None

    return validate
