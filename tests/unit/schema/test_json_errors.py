"""Explaining why a value violates a JSON Schema costs about as much as checking it."""

import json
import subprocess
import sys
from random import Random
from typing import Any

import pytest

from sluice.schema import json_errors
from sluice.schema.format_interface import MisfitError
from tests.unit.schema.json_drawing import DRAFTS, SCALARS, draw_schema, draw_value
from tests.unit.schema.json_schemas import DRAFT_4, DRAFT_7, INTEGER, TEXT, compile_schema, record

ARGUMENTS = {"type": "array", "items": {"$ref": "#/definitions/filter"}}
BRANCHES = [*(record("op", "args", op={"enum": [op]}, args=ARGUMENTS) for op in ("and", "or", "not")), INTEGER]
INHERITED = {"type": ["object", "integer"], "allOf": [{"properties": {"args": ARGUMENTS}}] * 3}
DEPTH = 60
IN_CHILD = """
import json, sys
from sluice.schema.child_process import limit_own_process
from sluice.schema.json_schema import JsonSchema, SchemaText
limit_own_process(DATA=128 << 20, CPU=20)
print(json.dumps(JsonSchema(SchemaText(format="JSONSchema", definition=sys.argv[1])).validate(sys.argv[2].encode())))
"""


def make_schema(tree: dict[str, Any], *required: str, **more: Any) -> dict[str, Any]:
    return record(*required, filter={"$ref": "#/definitions/filter"}, **more) | {"definitions": {"filter": tree}}


def make_tree(leaf: str, depth: int = DEPTH) -> str:
    return '{"op":"and","args":[' * depth + leaf + "]}" * depth


def explain_with_limits(schema: dict[str, Any], tree: str) -> str:
    """In a child process, so that a regression fails the test and doesn't exhaust the machine."""
    command = [sys.executable, "-c", IN_CHILD, json.dumps(schema), f'{{"filter":{tree}}}']
    return json.loads(subprocess.run(command, capture_output=True, check=True).stdout)[0]


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has the limits")
@pytest.mark.parametrize(("word", "draft"), [("oneOf", {}), ("anyOf", DRAFT_7), ("oneOf", DRAFT_4)])
def test_a_deep_tree_with_a_wrong_leaf_is_explained(word, draft):
    reason = explain_with_limits(draft | make_schema({word: BRANCHES}), make_tree('"x"'))

    assert reason == f"it doesn't match the schema at /definitions/filter/{word}"


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has the limits")
def test_a_value_is_invalid_without_details_if_the_schema_reaches_its_parts_too_often():
    reason = explain_with_limits(make_schema(INHERITED), f'{{"args":[{make_tree("1")},"x"]}}')

    assert reason == "it doesn't match the schema"


def test_a_migration_adds_a_default_beside_a_deep_tree():
    old = compile_schema(make_schema({"oneOf": BRANCHES}))
    new = compile_schema(make_schema({"oneOf": BRANCHES}, "tax", tax={"default": 0}))

    converted = new.make_converter(old)(f'{{"filter":{make_tree("1")}}}'.encode())

    assert converted.decode() == f'{{"filter":{make_tree("1")},"tax":0}}'


def test_a_migration_stops_searching_for_missing_defaults_when_its_budget_is_used_up(monkeypatch):
    monkeypatch.setattr(json_errors, "_SPARE_STEPS", 0)
    convert = compile_schema(make_schema(INHERITED, "tax", tax={"default": 0})).make_converter(compile_schema({}))

    with pytest.raises(MisfitError, match="it doesn't match the schema"):
        convert(f'{{"filter":{make_tree("1", depth=7)}}}'.encode())


def test_the_budget_grows_with_the_value(monkeypatch):
    monkeypatch.setattr(json_errors, "_SPARE_STEPS", 0)
    line = record("unit", unit={"default": "kg"})
    new = compile_schema({"items": {"$ref": "#/definitions/line"}, "definitions": {"line": line}})

    converted = new.make_converter(compile_schema({}))(json.dumps([{}] * 500).encode())

    assert json.loads(converted) == [{"unit": "kg"}] * 500


@pytest.mark.parametrize("draft", [{}, DRAFT_7, DRAFT_4])
def test_a_reference_into_a_branch_keeps_its_location_and_its_default(draft):
    branch = record("unit", unit=TEXT | {"default": "kg"})
    new = compile_schema(draft | record(a={"anyOf": [branch, INTEGER]}, b={"$ref": "#/properties/a/anyOf/0"}))

    assert new.validate(b'{"b": {"unit": 1}}')[0].endswith("at /properties/a/anyOf/0/properties/unit/type")
    assert new.make_converter(compile_schema({}))(b'{"b":{}}') == b'{"b":{"unit":"kg"}}'


def test_an_import_is_explained_by_the_rules_of_its_draft():
    price = {"minimum": 0, "exclusiveMinimum": True}
    schema = compile_schema(DRAFT_4 | record(price={"$ref": "price.json", "type": "string"}), {"price.json": price})

    assert schema.validate(b'{"price": 0}')[1] == "at /price: 0 is less than or equal to the minimum of 0"


def test_a_schema_that_is_too_deep_to_rewrite_still_rejects_a_value():
    schema = INTEGER
    for _ in range(110):
        schema = {"anyOf": [schema]}

    assert compile_schema(schema).validate(b'"x"') == ("it doesn't match the schema",) * 2


def test_drawn_values_have_the_errors_that_the_library_finds_with_the_original_schema():
    values = [*SCALARS, *(draw_value(Random(seed)) for seed in range(40))]  # noqa: S311
    compared = 0
    for seed in range(300):
        random = Random(seed)  # noqa: S311
        shared = {"definitions": {"shared": draw_schema(random, 0)}}
        try:
            schema = compile_schema({"$schema": random.choice(DRAFTS), **draw_schema(random, 2), **shared})
        except ValueError:
            continue  # not in this draft
        for value in values:
            expected, found = (
                sorted((str(error.instance_path), error.kind.name) for error in errors)
                for errors in (schema.validator.iter_errors(value), schema.list_errors(value, 0))
            )
            assert found == expected, (seed, value)
            compared += len(found)
    assert compared > 1000
