"""The operator can read every value that a pattern of a CRD lets in, and nobody is shown the pattern."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from pydantic import ValidationError

from sluice.api.base import problems
from sluice.api.objects import KINDS

CRDS = Path(__file__).parents[3] / "crds"
MATCHES_NO_PATTERN = "\x00 {{"


def list_faulty_values(schema: dict[str, Any], root: dict[str, Any]) -> Iterator[tuple[Any, str | None]]:
    """For each pattern in a JSON schema, a value that violates only that pattern, and the pattern's message."""
    schema = next((option for option in schema.get("anyOf", ()) if option.get("type") != "null"), {}) | schema
    if "$ref" in schema:
        schema = root["$defs"][schema["$ref"].rpartition("/")[2]] | schema
    if "pattern" in schema:
        yield MATCHES_NO_PATTERN.ljust(schema.get("minLength", 0)), schema.get("x-sluice-pattern-message")
    if "items" in schema:
        yield from (([value], message) for value, message in list_faulty_values(schema["items"], root))
    parts = dict(schema.get("properties", {}))
    if isinstance(schema.get("additionalProperties"), dict):
        parts["any"] = schema["additionalProperties"]
    for name, part in parts.items():
        yield from (({name: value}, message) for value, message in list_faulty_values(part, root))


def test_no_pattern_has_a_class_that_is_ascii_in_the_api_server_and_unicode_in_pydantic() -> None:
    patterns = re.findall(r'"pattern": "((?:[^"\\]|\\.)*)"', "".join(map(dump_schema, KINDS)))
    assert patterns
    assert not [pattern for pattern in patterns if re.search(r"\\[sSWDb]", pattern)]


def dump_schema(kind: str) -> str:
    return json.dumps(KINDS[kind].spec.model_json_schema())


def test_no_crd_has_a_pattern_that_the_api_server_would_show() -> None:
    assert [crd.name for crd in CRDS.glob("*.yaml") if re.search(r"^ *pattern: .", crd.read_text(), re.MULTILINE)] == []


@pytest.mark.parametrize("kind", KINDS)
def test_a_value_that_violates_a_pattern_is_told_in_words_what_is_allowed(kind: str) -> None:
    model = KINDS[kind].spec
    schema = model.model_json_schema()
    for spec, message in list_faulty_values(schema, schema):
        with pytest.raises(ValidationError) as raised:
            model.model_validate(spec)
        assert message is not None, spec
        assert any(problem.endswith(f": {message}") for problem in problems(raised.value)), spec
