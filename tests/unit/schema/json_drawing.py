"""Draw random JSON Schemas and values."""

from random import Random
from typing import Any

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
