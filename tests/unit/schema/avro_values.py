"""Sample Avro schemas, and values that fastavro encodes and Sluice reads."""

import json
from datetime import UTC, datetime
from io import BytesIO
from typing import Any

import fastavro
from hypothesis import strategies as st

from sluice.schema.avro import AvroSchema
from sluice.schema.schema_text_and_versions import SchemaText

PRIMITIVES: dict[str, st.SearchStrategy[Any]] = {
    "null": st.none(),
    "boolean": st.booleans(),
    "int": st.integers(-(2**31), 2**31 - 1),
    "long": st.integers(-(2**63), 2**63 - 1),
    "float": st.floats(allow_nan=False, width=32),
    "double": st.floats(allow_nan=False),
    "bytes": st.binary(max_size=80),
    "string": st.text(max_size=80),
}


def encode_avro(schema: Any, value: Any) -> bytes:
    out = BytesIO()
    fastavro.schemaless_writer(out, fastavro.parse_schema(schema), value)
    return out.getvalue()


def avro(schema: Any, **imports: Any) -> AvroSchema:
    texts = tuple((name, json.dumps(imported)) for name, imported in imports.items())
    return AvroSchema(SchemaText(format="Avro", definition=json.dumps(schema), imports=texts))


def misfit(schema: AvroSchema, payload: bytes) -> str | None:
    violation = schema.validate(payload)
    return violation and violation[0]


def read(schema: AvroSchema, payload: bytes) -> Any:
    return schema.make_reader(schema)(payload)


def number(value: int) -> bytes:
    return encode_avro("long", value)


LIST = {
    "type": "record",
    "name": "Node",
    "fields": [{"name": "value", "type": "int"}, {"name": "next", "type": ["null", "Node"]}],
}
EMPTY = {"type": "record", "name": "Empty", "fields": [{"name": "n", "type": "null"}]}


def doubling(leaf: Any, times: int) -> Any:
    """A record of two records of two records …, which the leaf makes 2^times of."""
    inner: Any = leaf
    for level in range(times):
        fields = [{"name": "a", "type": inner}, {"name": "b", "type": f"D{level - 1}" if level else leaf}]
        inner = {"type": "record", "name": f"D{level}", "fields": fields}
    return inner


MOMENT = datetime(2026, 12, 17, 12, 30, tzinfo=UTC)
