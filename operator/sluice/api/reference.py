"""Reference pages for users, one a kind, made from the same schemas as the CRDs."""

import json
from collections.abc import Iterator, Mapping
from typing import Any, Final

from sluice.api.base import API_VERSION
from sluice.api.crd import object_schema
from sluice.api.kind import Kind
from sluice.api.objects import KINDS
from sluice.api.status_memory import MEMORY_FIELDS, is_memory_field

_FORMATS: Final = {"date-time": "time (RFC 3339)"}
_MEMORY_MARK: Final = "*Sluice's own memory.*"
_LIMITS: Final = (
    ("minimum", "at least {}"),
    ("maximum", "at most {}"),
    ("maxLength", "at most {} characters"),
    ("maxItems", "at most {} items"),
    ("maxProperties", "at most {} entries"),
    ("pattern", "matches `{}`"),
)


def pages() -> dict[str, str]:
    """Markdown pages by file name."""
    return {f"{kind.kind.lower()}.md": page(kind) for kind in KINDS.values()}


def page(kind: Kind) -> str:
    """The reference of one kind: fields of its spec and status, and the rules that are judged at admission."""
    schema = object_schema(kind)
    parts = schema["properties"]
    lines = [
        f"# {kind.kind}",
        "",
        schema["description"],
        "",
        f"`apiVersion: {API_VERSION}`, `kind: {kind.kind}`, namespaced; `kubectl get {kind.plural}.sluice.dev` or `{kind.short}`.",
        "",
        "## spec",
        "",
        *_field_sections(kind, "spec", parts["spec"]),
        *_rules(schema, parts["spec"]),
        "## status",
        "",
        _describe_memory(kind),
        "",
        *_field_sections(kind, "status", parts["status"]),
    ]
    return "\n".join(lines)


def _describe_memory(kind: Kind) -> str:
    """The paragraph that lists the status fields that users have no reason to read."""
    if not MEMORY_FIELDS[kind.kind]:
        return "No status field of this kind is only Sluice's own memory."
    fields = ", ".join(f"`{path}`" for path in MEMORY_FIELDS[kind.kind])
    return (
        "Part of the status is only Sluice's own memory, which the operator stores so that it can continue its work "
        "later or after a restart. You don't have to read that part, and you shouldn't edit it or base scripts and "
        f"alerts on it. The tables below mark it: {fields}."
    )


def _field_sections(kind: Kind, part: str, schema: Mapping[str, Any]) -> list[str]:
    """A heading and a table for each top-level field of the spec or the status, so that readers can jump to it."""
    lines = []
    for name, field in schema["properties"].items():
        only_this_field = {**schema, "properties": {name: field}}
        table = _table(kind, only_this_field, is_spec=part == "spec")
        lines += [f"### {part}.{name}", "", *table, ""]
    return lines


def _table(kind: Kind, schema: Mapping[str, Any], *, is_spec: bool) -> list[str]:
    if is_spec:
        lines = ["| field | type | default | description |", "|---|---|---|---|"]
    else:
        lines = ["| field | type | description |", "|---|---|---|"]
    for path, field, required in _fields(schema, ""):
        cells = [f"`{path}`", _type(field)]
        description = _description(field)
        if is_spec:
            cells.append("**required**" if required else _default(field))
        elif is_memory_field(kind.kind, path):
            description = f"{_MEMORY_MARK} {description}"
        cells.append(description)
        lines.append("| " + " | ".join(cell.replace("|", "\\|").replace("\n", " ") for cell in cells) + " |")
    return lines


def _fields(schema: Mapping[str, Any], prefix: str) -> Iterator[tuple[str, Mapping[str, Any], bool]]:
    """Every field below ``schema``: its path (``[]`` for items), its schema, whether it is required."""
    required = schema.get("required", ())
    for name, field in schema.get("properties", {}).items():
        path = f"{prefix}{name}"
        yield path, field, name in required
        if field["type"] == "array":
            yield from _fields(field["items"], f"{path}[].")
        else:
            yield from _fields(field, f"{path}.")


def _type(field: Mapping[str, Any]) -> str:
    if "enum" in field:
        return " or ".join(f"`{value}`" for value in field["enum"])
    if "x-kubernetes-int-or-string" in field:
        return "string or integer"
    if field["type"] == "array":
        return f"list of {_type(field['items'])}"
    if isinstance(field.get("additionalProperties"), Mapping):
        return f"map of {_type(field['additionalProperties'])}"
    return _FORMATS.get(field.get("format", ""), str(field["type"]))


def _default(field: Mapping[str, Any]) -> str:
    return f"`{json.dumps(field['default'])}`" if "default" in field else ""


def _description(field: Mapping[str, Any]) -> str:
    limits = [text.format(field[word]) for word, text in _LIMITS if word in field]
    if field.get("minLength", field.get("minItems", 0)) > 0:
        limits.insert(0, "not empty")
    if field["type"] == "array" and field["items"].get("x-kubernetes-preserve-unknown-fields"):
        limits.append("as in Kubernetes")
    text = str(field["description"])
    return f"{text} ({', '.join(limits)})" if limits else text


def _rules(schema: Mapping[str, Any], spec: Mapping[str, Any]) -> list[str]:
    """The section on admission rules, with the messages that users get; empty without rules."""
    rules = list(_messages(spec, "spec"))
    for rule in schema.get("x-kubernetes-validations", ()):  # about the object as a whole: its name, unless said
        about = "spec" if rule.get("fieldPath", "").startswith(".spec") else "metadata"
        rules.append((about, rule["message"]))
    if not rules:
        return []
    return ["## Validation rules", "", *(f"- `{path}`: {message}" for path, message in rules), ""]


def _messages(schema: Mapping[str, Any], path: str) -> Iterator[tuple[str, str]]:
    for rule in schema.get("x-kubernetes-validations", ()):
        yield path, rule["message"]
    for name, field in schema.get("properties", {}).items():
        yield from _messages(field, f"{path}.{name}")
    if schema.get("type") == "array":
        yield from _messages(schema["items"], f"{path}[]")
    if isinstance(schema.get("additionalProperties"), Mapping):
        yield from _messages(schema["additionalProperties"], f"{path}.*")
