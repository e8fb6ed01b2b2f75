"""Drawn JSON Schemas, changes and values, with the real validator as the judge. SLUICE_TEST_SCHEMAS draws more."""

import copy
import json
import os
from collections import Counter
from random import Random
from typing import Any

import jsonschema_rs

from sluice.schema.json_schema import JsonSchema
from sluice.schema.schema_text_and_versions import SchemaText
from tests.unit.schema.json_drawing import DRAFTS, SCALARS, draw_keyword, draw_schema, draw_value

PAIRS = int(os.environ.get("SLUICE_TEST_SCHEMAS", "600"))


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
            writer, reader = (
                JsonSchema(SchemaText(format="JSONSchema", definition=json.dumps(each))) for each in (old, new)
            )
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
