"""An operator that misreads one field of a spec. If a history notices, a check depends on that field."""

import json
import re
from datetime import datetime, timedelta
from functools import cache
from unittest.mock import patch

from pydantic import ValidationError

from harness.simulation.coverage.fields import find_spec_schema, list_fields
from harness.simulation.history import draw
from harness.simulation.kubernetes import schema
from sluice.api import objects
from sluice.api.schema import TopicSchema
from sluice.plan.approval import topic_policy

_UNSPECIFIC = (
    "the history runs to its end",
    "the operator meets no error that it didn't foresee",
    "in the end nothing more is written",
    "in the end everything is ready, or says why",
)
"""These show only that a field is read, and not that its meaning is checked."""


def find_dependent_check(field, theme, seed):
    """The promise that this history breaks when the operator misreads the field; None if it breaks none."""
    read_spec, read_schema = objects._spec, TopicSchema.model_validate
    read_policy = topic_policy.read_policy

    def misread_spec(kind, raw, **options):
        if field.startswith(f"{kind.kind}."):
            raw = json.loads(_misread(field, json.dumps(raw)))
        return read_spec(kind, raw, **options)

    def misread_schema(raw, **options):
        """Replays and admission parse a Topic's schema without the rest of its spec."""
        if field.startswith("Topic.schema."):
            spec = {"clusterRef": {"name": "any"}, "schema": raw}
            raw = json.loads(_misread(field, json.dumps(spec))).get("schema", {})
        return read_schema(raw, **options)

    def misread_policy(body, **options):
        """A topic's policy is read from the stored object, whose spec may be unreadable as a whole."""
        if body["kind"] == "Topic" and field.startswith("Topic."):
            body = body | {"spec": json.loads(_misread(field, json.dumps(body["spec"])))}
        return read_policy(body, **options)

    with (
        patch.object(objects, "_spec", misread_spec),
        patch.object(TopicSchema, "model_validate", misread_schema),
        patch.object(topic_policy, "read_policy", misread_policy),
    ):
        violation = draw(theme, seed).violation
    return violation.check if violation and violation.check not in _UNSPECIFIC else None


@cache
def _misread(field, spec_text):
    """The spec without the field. If the field is required, it gets another value, or else its parent is left out.

    The result has to be valid, since every history notices an object that is refused as a whole.
    """
    kind, *path = field.split(".")
    spec = json.loads(spec_text)
    enum = list_fields()[field].source.get("enum", ())
    candidates = [_replace(spec, path, lambda _: None), _replace(spec, path, lambda value: _alter(value, enum))]
    candidates += [_replace(spec, path[:length], lambda _: None) for length in range(len(path) - 1, 0, -1)]
    if candidates[0] == spec:
        return spec_text
    return json.dumps(
        next((candidate for candidate in candidates if candidate != spec and _is_valid(kind, candidate)), spec)
    )


def _replace(value, path, change):
    """A copy in which ``change`` has replaced what is at the path, in each item of a list. None removes it."""
    if isinstance(value, list):
        return [_replace(item, path, change) for item in value]
    name, *rest = path
    if name not in value:
        return value
    inner = _replace(value[name], rest, change) if rest else change(value[name])
    return {key: item for key, item in {**value, name: inner}.items() if item is not None}


def _alter(value, enum):
    """Another value of the same form."""
    if isinstance(value, list):
        return [_alter(item, enum) for item in value]
    if value in enum:
        return enum[enum.index(value) - 1]
    if isinstance(value, bool):
        return not value
    if isinstance(value, int | float):
        return 2 * value + 1
    if not isinstance(value, str):
        return {}
    if re.fullmatch(r"\d{4}-\d\d-\d\dT.*", value):
        return (datetime.fromisoformat(value) - timedelta(hours=1)).strftime("%Y-%m-%dT%H:%M:%SZ")
    if quantity := re.fullmatch(r"(-?)(\d+)([a-zA-Z]{0,2})", value):
        return f"{quantity[1]}{2 * int(quantity[2]) + 1}{quantity[3]}"
    if len(schedule := value.split()) == 5 and schedule[1].isdigit():
        return " ".join([schedule[0], str((int(schedule[1]) + 12) % 24), *schedule[2:]])
    return f"{value}x"


def _is_valid(kind, spec):
    try:
        objects.KINDS[kind].spec.model_validate(spec)
    except ValidationError:
        return False
    if "deadLettersOf" in spec.get("source", ()):  # the operator has added the topic, which the CRD doesn't allow here
        spec = _replace(spec, ["source", "topic"], lambda _: None)
    spec_schema = find_spec_schema(kind)
    return not schema.validate(spec_schema, schema.coerce(spec_schema, spec, None, "", []), None)
