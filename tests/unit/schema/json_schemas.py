"""Short ways to write and compile JSON Schemas."""

import json
from typing import Any

from sluice.schema.json_schema import JsonSchema
from sluice.schema.schema_text_and_versions import SchemaText

DRAFT_4, DRAFT_7 = ({"$schema": f"http://json-schema.org/draft-0{number}/schema#"} for number in (4, 7))
TEXT, INTEGER = {"type": "string"}, {"type": "integer"}


def compile_schema(definition: Any, imports: dict[str, Any] | None = None, **more: Any) -> JsonSchema:
    files = tuple((name, json.dumps(file)) for name, file in (imports or {}).items())
    return JsonSchema(SchemaText(format="JSONSchema", definition=json.dumps(definition), imports=files, **more))


def record(*required: str, **properties: Any) -> dict[str, Any]:
    return {"type": "object", "properties": properties} | ({"required": list(required)} if required else {})
