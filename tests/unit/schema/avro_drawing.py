"""Draws Avro schemas, changes of them, and values, from a seed. SLUICE_TEST_SCHEMAS sets how many pairs are drawn."""

import copy
import os
from collections.abc import Iterator
from io import BytesIO
from random import Random
from typing import Any
from uuid import UUID

import fastavro

SEEDS = range(int(os.environ.get("SLUICE_TEST_SCHEMAS", "300")))
NAMED = ("record", "enum", "fixed")
PLAIN = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"]
LOGICAL: list[dict[str, Any]] = [
    {"type": "int", "logicalType": "date"},
    {"type": "int", "logicalType": "time-millis"},
    {"type": "long", "logicalType": "time-micros"},
    {"type": "long", "logicalType": "timestamp-millis"},
    {"type": "long", "logicalType": "timestamp-micros"},
    {"type": "string", "logicalType": "uuid"},
    *({"type": "bytes", "logicalType": "decimal", "precision": p, "scale": s} for p in (4, 12) for s in (0, 2)),
]


def name_of(schema: dict[str, Any]) -> str:
    return str(schema["name"] if schema["type"] in NAMED else schema["type"])


def family_of(schema: dict[str, Any]) -> str:
    """A drawn union has one branch of a family: fastavro promotes even where a later branch fits, unlike Java."""
    return {"int": "long", "float": "long", "double": "long", "bytes": "string"}.get(schema["type"]) or name_of(schema)


def walk(schema: Any) -> Iterator[dict[str, Any]]:
    """All types in a schema, but for unions and references."""
    if isinstance(schema, list):
        for branch in schema:
            yield from walk(branch)
    elif isinstance(schema, dict):
        yield schema
        for inner in (schema.get("items"), schema.get("values"), *(f["type"] for f in schema.get("fields", ()))):
            yield from walk(inner)


def parse_plainly(schema: Any) -> Any:
    """The schema for fastavro, without logical types: it then reads and writes the stored values."""
    plain = copy.deepcopy(schema)
    for one in walk(plain):
        one.pop("logicalType", None)
    return fastavro.parse_schema(plain)


def write(parsed: Any, value: Any) -> bytes:
    out = BytesIO()
    fastavro.schemaless_writer(out, parsed, value)
    return out.getvalue()


class SchemaDrawing:
    """A record ``writer``, and the ``reader`` that some changes have made of it."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)  # noqa: S311
        self._names = 0
        self.writer = self._record(3)
        if self.random.random() < 0.2:
            self.writer["fields"].append({"name": "next", "type": ["null", self.writer["name"]]})
        self.reader = copy.deepcopy(self.writer)
        for _ in range(self.random.randrange(6)):
            self._change(self.random.choice(list(walk(self.reader))))

    def _name(self) -> str:
        self._names += 1
        return f"n{self._names}"

    def _record(self, depth: int) -> dict[str, Any]:
        fields = [{"name": self._name(), "type": self._type(depth - 1)} for _ in range(self.random.randrange(6))]
        return {"type": "record", "name": self._name(), "fields": fields}

    def _type(self, depth: int, in_union: bool = False) -> Any:
        kinds = ["plain"] * 4 + ["logical", "enum", "fixed"]
        if depth > 0:
            kinds += ["array", "map", "record", "record"]
        match self.random.choice(kinds + ["union"] * (0 if in_union else 3)):
            case "plain":
                return {"type": self.random.choice(PLAIN)}
            case "logical":
                return dict(self.random.choice(LOGICAL))
            case "enum":
                symbols = [self._name() for _ in range(self.random.choice([1, 3, 3, 70]))]
                return {"type": "enum", "name": self._name(), "symbols": symbols}
            case "fixed":
                # fastavro rejects the size 0, which test_avro.py covers.
                return {"type": "fixed", "name": self._name(), "size": max(1, self.random.randrange(9))}
            case "array":
                return {"type": "array", "items": self._type(depth - 1)}
            case "map":
                return {"type": "map", "values": self._type(depth - 1)}
            case "record":
                return self._record(depth)
        branches = [self._type(depth - 1, True) for _ in range(self.random.randint(1, 3))]
        return list({family_of(branch): branch for branch in branches}.values())

    def _change(self, of: dict[str, Any]) -> None:
        random = self.random
        if of["type"] in NAMED and of is not self.reader and random.random() < 0.15:
            of |= {"name": self._name(), "aliases": [of["name"]] * random.randrange(2)}
        elif of["type"] == "record":
            self._change_fields(of["fields"])
        elif of["type"] == "enum":
            symbols = [*of["symbols"], self._name()]
            of["symbols"] = random.sample(symbols, len(symbols) - random.randrange(2))
            of.pop("default", None)
            if random.random() < 0.5:
                of |= {"default": of["symbols"][0]}
        elif of["type"] == "fixed":
            of["size"] += 1
        elif of["type"] in PLAIN:
            family = next((f for f in (PLAIN[2:6], PLAIN[6:]) if of["type"] in f), PLAIN)
            siblings = [b for u in self._list_unions() if any(b is of for b in u) for b in u if b is not of]
            new = random.choice([{"type": kind} for kind in family] * 2 + [t for t in LOGICAL if t["type"] in family])
            if family_of(new) not in map(family_of, siblings):
                of.clear()
                of |= new
        for one in walk(self.reader):  # a default may no longer fit its type
            for field in one.get("fields", ()):
                if "default" in field:
                    field["default"] = self.draw_value(field["type"], is_default=True)

    def _list_unions(self) -> list[list[Any]]:
        places = [p for t in walk(self.reader) for p in (t, *t.get("fields", ()))]
        return [p[key] for p in places for key in ("type", "items", "values") if isinstance(p.get(key), list)]

    def _change_fields(self, fields: list[dict[str, Any]]) -> None:
        random = self.random
        field = random.choice(fields) if fields else {}
        match random.choice(["add", "add", "drop", "shuffle", "shuffle", "rename", "union"]) if fields else "add":
            case "add":
                added = {"name": self._name(), "type": self._type(1)} | ({"default": 0} if random.randrange(5) else {})
                fields.insert(random.randint(0, len(fields)), added)
            case "drop":
                fields.remove(field)
            case "shuffle":
                random.shuffle(fields)
            case "rename":
                field |= {"name": self._name(), "aliases": [field["name"]] * random.randrange(2)}
            case _ if isinstance(field["type"], list):
                field["type"] = random.sample(field["type"], random.randint(1, len(field["type"])))
            case _ if field["type"]["type"] != "null":
                field["type"] = random.sample([field["type"], {"type": "null"}], 2)

    def draw_value(self, of: Any, is_default: bool = False, depth: int = 0) -> Any:
        """A value for fastavro, in which unions name their branch; or a default."""
        random = self.random
        if isinstance(of, str):
            return None if of == "null" else self.draw_value(self.writer, is_default, depth + 1)
        if isinstance(of, list):
            branch = of[0] if is_default or (depth > 2 and of[0] == "null") else random.choice(of)
            value = self.draw_value(branch, is_default, depth)
            return value if is_default else (branch if isinstance(branch, str) else name_of(branch), value)
        count = range(random.choice([0, 1, 3]))
        match of["type"]:
            case "record":
                return {f["name"]: self.draw_value(f["type"], is_default, depth) for f in of["fields"]}
            case "array":
                return [self.draw_value(of["items"], is_default, depth) for _ in count]
            case "map":
                return {f"é{n}": self.draw_value(of["values"], is_default, depth) for n in count}
        value = self._draw_scalar(of)
        if is_default and isinstance(value, bytes):
            return "\1" * of.get("size", 1)
        return value

    def _draw_scalar(self, of: dict[str, Any]) -> Any:
        random, bits = self.random, 31 if of["type"] == "int" else 63
        match of.get("logicalType", ""), of["type"]:
            case "decimal", _:
                most = 10 ** of["precision"] - 1
                return random.choice([most, -most, random.randint(-most, most)]).to_bytes(6, signed=True)
            case "uuid", _:
                return str(UUID(int=random.getrandbits(128)))
            case "time-millis" | "time-micros", _:
                return random.randrange(86_400_000)
            case _, "int" | "long":
                return random.choice([-(2**bits), 2**bits - 1, -1, random.getrandbits(random.randint(1, bits))])
            case _, "float" | "double":
                return random.randint(-(2**20), 2**20) / 8
            case _, "bytes" | "fixed":
                return random.randbytes(of.get("size", random.choice([0, 2, 70])))
            case _, "string":
                return "".join(random.choices("aaaab é€𝄞", k=random.choice([0, 3, 70])))
            case _, "enum":
                return random.choice(of["symbols"])
        return None if of["type"] == "null" else random.random() < 0.5
