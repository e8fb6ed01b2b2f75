"""Compiles a schema with the library of its format, and keeps the result for a while."""

from importlib import import_module
from typing import Final

from sluice.function_result_cache import cache_recent
from sluice.schema.format_interface import CompiledSchema
from sluice.schema.schema_text_and_versions import SchemaText

_COMPILERS: Final = {
    "Avro": ("avro", "AvroSchema"),
    "JSONSchema": ("json_schema", "JsonSchema"),
    "Protobuf": ("protobuf", "ProtobufSchema"),
}
"""The module and class of each format."""


@cache_recent(1024)
def compile_unless_cached(text: SchemaText) -> CompiledSchema:
    """Return the cached result for a schema, or compile the schema. Raises as `compile_schema`."""
    module, name = _COMPILERS[text.format]
    compiled: CompiledSchema = getattr(import_module(f"sluice.schema.{module}"), name)(text)
    return compiled
