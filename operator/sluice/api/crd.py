"""CustomResourceDefinitions, made from the pydantic models.

What pydantic calls a JSON schema and what Kubernetes calls a structural schema differ: a structural schema has no
references, no ``anyOf`` for optional fields, no ``title``, and says the width of integers. This module turns the one
into the other, and adds what the `Kind` declares: names, printer columns, and rules about the object as a whole.
"""

import sys
from collections.abc import Mapping
from typing import Any, Final, cast

from sluice.api.base import GROUP, PATTERN_MESSAGE, UNWRITTEN, VERSION, cel
from sluice.api.kind import Kind, printer_column
from sluice.api.objects import KINDS

Schema = dict[str, Any]

_INT32_MAX: Final = 2**31 - 1
_DROPPED: Final = frozenset({"title", "$defs"})
_API_VERSION_TEXT: Final = "Version of the schema of this object."
_KIND_TEXT: Final = "Kind of this object."


# For programs that import them; Sluice itself reads the `Kind`.
COLUMNS: Final = {name: kind.columns for name, kind in KINDS.items()}
OBJECT_RULES: Final = {name: kind.object_rules for name, kind in KINDS.items() if kind.object_rules}

_READY: Final = '.status.conditions[?(@.type=="Ready")]'


class SchemaError(Exception):
    """A model can't be turned into a CRD schema; its text names the field and says why."""


def crd(kind: Kind) -> Schema:
    """The CustomResourceDefinition of a kind, as it stands in YAML.

    Raises:
        SchemaError: a field has no description, or a type that a structural schema can't express.
    """
    columns = [
        *map(dict, kind.columns),
        printer_column("Ready", f"{_READY}.status"),
        printer_column("Reason", f"{_READY}.reason"),
        printer_column("Message", f"{_READY}.message", wide=True),
        printer_column("Age", ".metadata.creationTimestamp", "date"),
        *map(dict, kind.last_columns),
    ]
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{kind.plural}.{GROUP}"},
        "spec": {
            "group": GROUP,
            "names": {
                "kind": kind.kind,
                "listKind": f"{kind.kind}List",
                "plural": kind.plural,
                "singular": kind.kind.lower(),
                "shortNames": [kind.short],
                "categories": ["sluice"],
            },
            "scope": "Namespaced",
            "versions": [
                {
                    "name": VERSION,
                    "served": True,
                    "storage": True,
                    "schema": {"openAPIV3Schema": _drop_defaults_in_lists(object_schema(kind))},
                    "subresources": {"status": {}},
                    "additionalPrinterColumns": columns,
                }
            ],
        },
    }


def _drop_defaults_in_lists(schema: Schema, *, in_list: bool = False) -> Schema:
    """Remove defaults inside the items of atomic lists from a schema: they make server-side apply conflict.

    A list without keys belongs to one field manager as a whole. A default that the API server writes into one of its
    items differs from what the user applies, which is a conflict. So the models alone have the defaults of items.
    """
    copy = {name: value for name, value in schema.items() if not in_list or name != "default"}
    if "items" in copy:
        keyed = copy.get("x-kubernetes-list-type") == "map"
        copy["items"] = _drop_defaults_in_lists(copy["items"], in_list=in_list or not keyed)
    if "properties" in copy:
        copy["properties"] = {
            name: value
            if name == "status" and "spec" in copy["properties"]
            else _drop_defaults_in_lists(value, in_list=in_list)
            for name, value in copy["properties"].items()
        }
    return copy


def crds() -> dict[str, Schema]:
    """The CRDs of all kinds by file name."""
    return {f"{kind.plural}.{GROUP}.yaml": crd(kind) for kind in KINDS.values()}


def object_schema(kind: Kind) -> Schema:
    """Structural schema of a whole object: its metadata's names, ``spec`` and ``status``."""
    schema: Schema = {
        "type": "object",
        "description": _summary(kind),
        "required": ["spec"],
        "properties": {
            "apiVersion": {"type": "string", "description": _API_VERSION_TEXT},
            "kind": {"type": "string", "description": _KIND_TEXT},
            "metadata": {"type": "object"},
            "spec": model_schema(kind.spec, "spec"),
            # Flux takes an object without any status for ready, and waits for one whose generation isn't observed.
            "status": model_schema(kind.status, "status") | {"default": {"observedGeneration": -1}},
        },
    }
    if kind.object_rules:
        schema["x-kubernetes-validations"] = [dict(rule) for rule in kind.object_rules]
    return schema


def model_schema(model: type[Any], path: str) -> Schema:
    """Structural schema of one model; ``path`` names it in errors."""
    root = model.model_json_schema(by_alias=True, mode="validation")
    return _structural(root, root.get("$defs", {}), path)


def _summary(kind: Kind) -> str:
    """Summary of a kind, from the first paragraph of its module's docstring."""
    text = (sys.modules[kind.spec.__module__].__doc__ or "").split("\n\n")[0].strip()
    _, _, summary = text.partition(": ")
    if not summary:
        raise SchemaError(f"{kind.kind}: the module {kind.spec.__module__} has to start with `<Kind>: what it is`")
    return summary[0].upper() + summary[1:]


def _structural(node: Mapping[str, Any], definitions: Mapping[str, Any], path: str) -> Schema:
    """Convert a node of pydantic's JSON Schema, and all nodes in it, to the structural schema that a CRD requires.

    ``definitions`` are the targets of ``$ref``, and ``path`` names the node in error messages.
    """
    schema = _resolve_references(node, definitions, path)
    if "type" not in schema:
        raise SchemaError(f"{path}: a structural schema needs a type, and pydantic gave {sorted(schema)}")
    if "x-kubernetes-int-or-string" in schema:  # which stands for the type
        return {key: value for key, value in schema.items() if key != "type"}
    if schema["type"] == "integer":
        # OpenAPI's formats: without one, a number beyond 32 bits is refused by some clients.
        schema["format"] = "int32" if schema.get("maximum", _INT32_MAX + 1) <= _INT32_MAX else "int64"
    _pattern_as_rule(schema)
    if "description" in schema:
        schema["description"] = schema["description"].replace("``", "`").replace("\n", " ")
    if schema["type"] == "array":
        if "default" in schema:
            item_schema = _resolve_references(schema["items"], definitions, path)
            schema["default"] = [_without_unwritten(item, item_schema) for item in schema["default"]]
        schema["items"] = _structural(schema["items"], definitions, f"{path}[]")
    if isinstance(schema.get("additionalProperties"), Mapping):
        schema["additionalProperties"] = _structural(schema["additionalProperties"], definitions, f"{path}.*")
    if "properties" in schema:
        if "default" in schema:
            schema["default"] = _without_unwritten(schema["default"], schema)
        schema["properties"] = {
            name: _property(value, definitions, f"{path}.{name}") for name, value in schema["properties"].items()
        }
    return schema


def _without_unwritten(default: Any, schema: Schema) -> Any:
    """The default of an object without the fields whose own defaults stay out of the CRD."""
    if not isinstance(default, Mapping):
        return default
    unwritten = {name for name, value in schema.get("properties", {}).items() if UNWRITTEN in value}
    return {name: value for name, value in default.items() if name not in unwritten}


def _property(node: Mapping[str, Any], definitions: Mapping[str, Any], path: str) -> Schema:
    if not node.get("description"):
        raise SchemaError(f"{path}: every field needs a description")
    return _structural(node, definitions, path)


def _resolve_references(node: Mapping[str, Any], definitions: Mapping[str, Any], path: str) -> Schema:
    """Resolve ``$ref`` and optional unions in a schema node. The node's own keywords win over the referenced ones."""
    own = {key: value for key, value in node.items() if key not in ("$ref", "anyOf") and key not in _DROPPED}
    referenced: Schema = {}
    if "$ref" in node:
        referenced = _resolve_references(definitions[node["$ref"].rsplit("/", 1)[-1]], definitions, path)
    if "anyOf" in node:
        options = [option for option in node["anyOf"] if option.get("type") != "null"]
        if len(options) != 1:
            raise SchemaError(f"{path}: a union of types isn't structural; choose one type, or FreeForm")
        referenced = _resolve_references(options[0], definitions, path)
    merged = referenced | own
    validations = [*referenced.get("x-kubernetes-validations", ()), *own.get("x-kubernetes-validations", ())]
    if validations:
        merged["x-kubernetes-validations"] = validations
    if "const" in merged:
        merged["enum"] = [merged.pop("const")]
    if isinstance(merged.get("additionalProperties"), bool):
        # Kubernetes refuses unknown fields through strict validation, and not through additionalProperties: false.
        del merged["additionalProperties"]
    if "default" in merged:
        merged["default"] = _without_empty(merged["default"])
        if merged["default"] in (None, {}, []) or UNWRITTEN in merged:
            del merged["default"]
    merged.pop(UNWRITTEN, None)
    return merged


def _without_empty(value: Any) -> Any:
    """A default value without nulls and empty collections, which the API server must not write into objects."""
    if isinstance(value, Mapping):
        cleaned = {key: _without_empty(item) for key, item in value.items()}
        return {key: item for key, item in cleaned.items() if item not in (None, {}, [])}
    if isinstance(value, list):
        return [_without_empty(item) for item in value]
    return value


def _pattern_as_rule(schema: Schema) -> None:
    """Turn a pattern that has a message into a CEL rule, since for a pattern the API server shows only the regex."""
    message = cast("str | None", schema.pop(PATTERN_MESSAGE, None))
    if message is None:
        return
    pattern = schema.pop("pattern").replace("\\", "\\\\").replace("'", "\\'")
    rule = cel(f"self.matches('{pattern}')", message)
    schema["x-kubernetes-validations"] = [rule, *schema.get("x-kubernetes-validations", ())]
