"""Applies a CRD to a manifest as the API server would, but offline: defaults, schema validation and CEL rules."""

import difflib
import json
import math
import re
from collections.abc import Iterator
from datetime import UTC, datetime
from functools import cache
from typing import Any, Final, NamedTuple

import jsonschema_rs

from sluice.api.body import Body
from sluice.api.crd import crd
from sluice.api.objects import KINDS
from sluice.cel.operations import STEPS_LEFT, NotEvaluatedError
from sluice.cel.parser import CelParser, Node

FieldPath = tuple[str | int, ...]

_TEXT: Final = {"type": "string"}
_LABEL: Final = "^([A-Za-z0-9]([A-Za-z0-9_.-]{0,61}[A-Za-z0-9])?)?$"
_NOT_A_LABEL: Final = (
    'the value of a label may have up to 63 letters, digits and the characters "." "_" "-", and has to start and end '
    "with a letter or a digit"
)
_METADATA: Final = {
    "labels": {"type": "object", "additionalProperties": _TEXT | {"pattern": _LABEL}},
    "annotations": {"type": "object", "additionalProperties": _TEXT},
    **{name: {} for name in ("uid", "resourceVersion", "generation", "creationTimestamp", "deletionTimestamp")},
    **{name: {} for name in ("finalizers", "ownerReferences", "managedFields", "deletionGracePeriodSeconds")},
    **dict.fromkeys(("name", "generateName", "namespace", "selfLink"), _TEXT),
}
_REWRITES: Final = {
    ".__namespace__": ".namespace",
    "!isQuantity(self) || quantity(self).isGreaterThan(quantity('0'))": "!self.matches('^[0.]+[A-Za-z]*$')",
}
"""Syntax that only Kubernetes' CEL has, and the same in Sluice's."""
_FORMAT_OF_NUMBER: Final = re.compile(r'^"([^"%]*)%d([^"%]*)"\.format\(\[(.*)\]\)$')
"""Likewise, a message with one number in it."""


class FieldFault(NamedTuple):
    """A fault at a field. ``is_old``: the value is unchanged, so that an API server lets it pass."""

    path: FieldPath
    message: str
    is_old: bool = False


@cache
def compile_rule(rule: str) -> Node:
    """Compile a CRD's rule about ``self`` and ``oldSelf``. Raises ValueError if Sluice's CEL lacks a part of it."""
    for theirs, ours in _REWRITES.items():
        rule = rule.replace(theirs, ours)
    rule = _FORMAT_OF_NUMBER.sub(r'"\1" + string(\3) + "\2"', rule)
    parser = CelParser(rule, ("self", "oldSelf"))
    if parser.mistakes:
        raise parser.mistakes[0]
    return parser.root


def _keeps_rule(rule: str, value: Any, old: Any) -> bool:
    try:
        return compile_rule(rule)({"self": value, "oldSelf": old, STEPS_LEFT: math.inf}) is True
    except NotEvaluatedError:  # which breaks the rule in Kubernetes too
        return False


def _format_message(rule: Body, value: Any, old: Any) -> str:
    if "messageExpression" not in rule:
        return str(rule["message"])
    return str(compile_rule(rule["messageExpression"])({"self": value, "oldSelf": old, STEPS_LEFT: math.inf}))


@cache
def _load_schema(kind: str) -> tuple[Body, jsonschema_rs.Draft4Validator]:
    schema = crd(KINDS[kind])["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    schema["properties"] |= {"metadata": {"type": "object", "properties": _METADATA}, "status": {}}
    return schema, jsonschema_rs.Draft4Validator(schema, validate_formats=True)


def apply_crd(body: Body) -> tuple[dict[str, Any], list[FieldFault]]:
    """An object as it would be stored, with defaults and without nulls; and the faults of its fields and types."""
    schema, validator = _load_schema(body["kind"])
    faults: list[FieldFault] = []
    stored = _fill(schema, body, (), faults)
    for error in validator.iter_errors(stored):
        if error.instance_path[:2] == ["metadata", "labels"] and error.schema_path[-1] == "pattern":
            faults.append(FieldFault(tuple(error.instance_path), _NOT_A_LABEL))
            continue
        message = _shorten(error.message)
        # The message starts with the value. Quotes can fix a number or a boolean, but not a list or an object.
        advice = ": put it in quotes" if message.endswith('type "string"') and message[0] not in "[{" else ""
        faults.append(FieldFault(tuple(error.instance_path), message + advice))
    return stored, faults


def _shorten(text: str) -> str:
    return text if len(text) < 300 else f"{text[:100]} … {text[-100:]}"


def _fill(schema: Body, value: Any, path: FieldPath, faults: list[FieldFault]) -> Any:
    """A value with its defaults, and without nulls and unknown fields. Its faults are appended to ``faults``."""
    if "x-kubernetes-int-or-string" in schema and type(value) not in (int, str):
        faults.append(
            FieldFault(path, f"{_shorten(json.dumps(value))} is neither a whole number nor text: put it in quotes")
        )
    if isinstance(value, list) and "items" in schema:
        return _fill_list(schema, value, path, faults)
    if isinstance(value, dict) and schema.get("type") == "object":
        return _fill_object(schema, value, path, faults)
    if isinstance(value, float) and value.is_integer():
        return int(value)
    return value


def _fill_list(schema: Body, value: list[Any], path: FieldPath, faults: list[FieldFault]) -> list[Any]:
    items = [_fill(schema["items"], item, (*path, index), faults) for index, item in enumerate(value)]
    identities = [_identify(schema, item) for item in items]
    for index, identity in enumerate(identities):
        if identity is not None and identity in identities[:index]:
            faults.append(FieldFault((*path, index), f"{identity} is listed twice: remove one"))
    return items


def _fill_object(schema: Body, value: dict[str, Any], path: FieldPath, faults: list[FieldFault]) -> dict[str, Any]:
    fields = schema.get("properties", {})
    defaults = {name: field["default"] for name, field in fields.items() if "default" in field}
    given = {name: inner for name, inner in value.items() if inner is not None}
    filled = {}
    for name, inner in (defaults | given).items():
        field = fields.get(name, schema.get("additionalProperties"))
        if field is not None or "x-kubernetes-preserve-unknown-fields" in schema:
            filled[name] = _fill(field or {}, inner, (*path, name), faults)
        else:
            similar = difflib.get_close_matches(name, fields, 1)
            advice = f"did you mean {similar[0]}?" if similar else "remove it, or correct its indentation"
            faults.append(FieldFault((*path, name), f"unknown field: {advice}"))
    return filled


def _identify(schema: Body, item: Any) -> str | None:
    """The identity of an item of a list whose order doesn't count; None in other lists."""
    if schema.get("x-kubernetes-list-type", "atomic") == "atomic":
        return None
    keys = schema.get("x-kubernetes-list-map-keys") if isinstance(item, dict) else None
    return json.dumps({key: item.get(key) for key in keys} if keys else item, sort_keys=True)


def find_broken_rules(body: Body, old: Body | None) -> list[FieldFault]:
    """The CRD's rules that an object or its change breaks. Both have passed `apply_crd`."""
    schema = _load_schema(body["kind"])[0]
    return list(_check_rules(schema, _select_checked_parts(body), old and _select_checked_parts(old), ()))


def _select_checked_parts(body: Body) -> Body:
    """The parts of an object that the CRD's rules can read."""
    return {"metadata": {"name": body["metadata"]["name"]}, "spec": body["spec"], "status": body.get("status", {})}


def _check_rules(schema: Body, value: Any, old: Any, path: FieldPath) -> Iterator[FieldFault]:
    """The broken rules of a value and of everything that it contains."""
    yield from _check_own_rules(schema, value, old, path)
    if isinstance(value, dict):
        old_fields = old if isinstance(old, dict) else {}
        for name, inner in value.items():
            yield from _check_rules(_find_field(schema, name), inner, old_fields.get(name), (*path, name))
    elif isinstance(value, list) and "items" in schema:
        yield from _check_item_rules(schema, value, old, path)


def _check_own_rules(schema: Body, value: Any, old: Any, path: FieldPath) -> Iterator[FieldFault]:
    """The CEL rules of this schema, without those of nested fields, that a value breaks. ``old``: its previous value.

    A fault is marked as old if the value hasn't changed, because the API server tolerates such faults.
    """
    rules = schema.get("x-kubernetes-validations")
    if not rules:
        return
    now = _normalize(schema, value)
    before = _normalize(schema, old)
    for rule in rules:
        is_about_change = "oldSelf" in rule["rule"]
        if is_about_change and old is None:
            continue
        if not _keeps_rule(rule["rule"], now, before):
            field_path = rule.get("fieldPath", "").split(".")[1:]
            is_old = now == before and not is_about_change
            yield FieldFault((*path, *field_path), _format_message(rule, now, before), is_old)


def _check_item_rules(schema: Body, items: list[Any], old: Any, path: FieldPath) -> Iterator[FieldFault]:
    """The broken rules of a list's items. An item has an old version only if the list has keys that identify it."""
    old_items = {}
    if "x-kubernetes-list-map-keys" in schema:
        old_items = {_identify(schema, item): item for item in old or ()}
    for index, item in enumerate(items):
        old_item = old_items.get(_identify(schema, item))
        for fault in _check_rules(schema["items"], item, old_item, (*path, index)):
            yield fault._replace(is_old=fault.is_old or items == old)


def _find_field(schema: Body, name: str) -> Body:
    return schema.get("properties", {}).get(name) or schema.get("additionalProperties") or {}


def _normalize(schema: Body, value: Any) -> Any:
    """A value that equals another one if it does for Kubernetes: unordered lists are sorted, and times are in UTC."""
    if isinstance(value, dict):
        return {name: _normalize(_find_field(schema, name), inner) for name, inner in value.items()}
    if isinstance(value, list) and "items" in schema:
        items = (_normalize(schema["items"], item) for item in value)
        return sorted(items, key=lambda item: _identify(schema, item) or "")
    if isinstance(value, str) and schema.get("format") == "date-time":
        return datetime.fromisoformat(value.upper()).astimezone(UTC).isoformat()
    return value
