"""Drawn JSON Schemas, changes and values, with the real validator as the judge. SLUICE_TEST_SCHEMAS draws more."""

from __future__ import annotations

import copy
import json
import os
from collections import Counter
from random import Random
from typing import Any

import jsonschema_rs

from sluice.schema.json_schema import JsonSchema
from sluice.schema.schema_text_and_versions import SchemaText

PAIRS = int(os.environ.get("SLUICE_TEST_SCHEMAS", "600"))
DRAFTS = [f"http://json-schema.org/draft-0{number}/schema#" for number in (4, 6, 7)]
DRAFTS += [f"https://json-schema.org/draft/{date}/schema" for date in ("2019-09", "2020-12")]
NAMES = ["a", "b", "ab", "c"]
SCALARS = [None, True, False, 0, 1, 1.0, 2, 3, 6, -1, 0.5, 0.3, 2.5, "", "a", "b", "ab", "abc", "2026-01-01"]
TYPES = ["null", "boolean", "integer", "number", "string", "array", "object"]


def draw_value(random: Random, depth: int = 2) -> Any:
    kind = random.random() if depth else 0
    if kind < 0.4:
        return random.choice(SCALARS)
    if kind < 0.65:
        return [draw_value(random, depth - 1) for _ in range(random.randrange(4))]
    return {name: draw_value(random, depth - 1) for name in random.sample(NAMES, random.randrange(4))}


def draw_keyword(random: Random, depth: int) -> dict[str, Any]:
    def inner() -> Any:
        return draw_schema(random, depth - 1)

    def part() -> Any:  # only below a value's top can a schema refer to itself
        return random.choice([False, {"$ref": "#"}]) if random.random() < 0.25 else inner()

    def some(choices: list[Any]) -> list[Any]:
        return random.sample(choices, random.randint(1, 2))

    makers: dict[str, Any] = {
        "type": lambda: some(TYPES),
        "enum": lambda: [draw_value(random, 1), random.choice(SCALARS)],
        "const": lambda: draw_value(random, 1),
        "minimum maximum exclusiveMinimum exclusiveMaximum": lambda: random.choice([0, 1, 2, 0.5, 3]),
        "multipleOf": lambda: random.choice([2, 3, 0.5, 0.1, 1]),
        "minLength maxLength minItems maxItems minProperties maxProperties": lambda: random.randrange(3),
        "minContains maxContains": lambda: random.randrange(3),
        "pattern": lambda: random.choice(["^a", "b$"]),
        "format": lambda: "date",
        "uniqueItems": lambda: True,
        "required": lambda: some(NAMES),
        "dependentRequired dependencies": lambda: {random.choice(NAMES): some(NAMES)},
    }
    if depth and random.random() < 0.65:
        makers = {
            "properties": lambda: {name: part() for name in some(NAMES)},
            "patternProperties": lambda: {random.choice(["^a", "b$"]): part()},
            "additionalProperties unevaluatedProperties propertyNames": part,
            "items additionalItems unevaluatedItems contains": part,
            "prefixItems items": lambda: [part() for _ in range(random.randint(1, 2))],
            "allOf anyOf oneOf": lambda: [inner() for _ in range(random.randint(1, 3))],
            "not if then else": inner,
            "dependentSchemas dependencies": lambda: {random.choice(NAMES): inner()},
            "$ref": lambda: "#/definitions/shared",
        }
    words = random.choice(list(makers))
    word = random.choice(words.split())
    return {word: makers[words]()} | ({"then": inner()} if word == "if" else {})


def draw_schema(random: Random, depth: int) -> dict[str, Any]:
    return {word: value for _ in range(random.randint(1, 3)) for word, value in draw_keyword(random, depth).items()}


def change_schema(random: Random, schema: dict[str, Any]) -> None:
    word = random.choice([word for word in schema if word != "$schema"] or ["not"])
    inner = schema.get(word)
    if word in ("properties", "patternProperties", "dependentSchemas", "definitions"):
        inner = random.choice(list(inner.values()))
    elif word in ("allOf", "anyOf", "oneOf", "prefixItems"):
        inner = random.choice(inner)
    if isinstance(inner, dict) and word not in ("const", "dependentRequired", "dependencies") and random.random() < 0.7:
        change_schema(random, inner)
    elif word != "definitions" and random.random() < 0.5:
        schema.pop(word, None)
    else:
        schema.update(draw_keyword(random, 1))


def test_no_drawn_value_breaks_where_the_comparison_finds_nothing() -> None:
    seen: Counter[str] = Counter()
    values = [*SCALARS, *(draw_value(Random(seed)) for seed in range(600))]  # noqa: S311
    for seed in range(PAIRS):
        random = Random(seed)  # noqa: S311
        shared = {"definitions": {"shared": draw_schema(random, 0)}}
        old = {"$schema": random.choice(DRAFTS + DRAFTS[3:] * 2), **draw_schema(random, 2), **shared}
        new = copy.deepcopy(old) | ({"$schema": random.choice(DRAFTS)} if seed % 5 == 0 else {})
        change_schema(random, new)
        try:
            writer, reader = (JsonSchema(SchemaText("JSONSchema", json.dumps(each))) for each in (old, new))
        except ValueError:
            continue  # not in this draft
        writes, reads = (
            jsonschema_rs.validator_for(s, validate_formats=True, offline=True).is_valid for s in (old, new)
        )
        found = reader.compare(writer)
        verdict = next((v for v in ("Breaking", "Unknown", "Note") if v in [f.verdict for f in found]), "Compatible")
        seen[verdict] += 1
        for example in (json.loads(each.example) for each in found if each.verdict == "Breaking"):
            assert (writes(example), reads(example)) == (True, False), seed
        if verdict in ("Compatible", "Note"):
            new_names = [f'"{note.field.rpartition(".")[2]}":' for note in found]
            for value in filter(writes, values):
                assert reads(value) or any(name in json.dumps(value) for name in new_names), (seed, old, new, value)
    assert min(seen["Breaking"], seen["Compatible"]) > seen.total() / 10
    assert seen["Unknown"] < seen.total() / 20
