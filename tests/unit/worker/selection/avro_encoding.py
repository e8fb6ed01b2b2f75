"""Avro values as fastavro encodes them."""

from io import BytesIO
from typing import Any

import fastavro


def avro(schema: Any, value: Any) -> bytes:
    """A value as fastavro writes it."""
    out = BytesIO()
    fastavro.schemaless_writer(out, fastavro.parse_schema(schema), value)
    return out.getvalue()
