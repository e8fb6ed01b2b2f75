"""JSON Schemas: imports, messages that name the cause, conversion, and the comparison of versions."""

import json
import sys
from datetime import UTC, datetime
from typing import Any

import pytest

from sluice.schema import child_process, json_formulas
from sluice.schema.format_interface import MisfitError
from tests.unit.schema.json_schemas import DRAFT_4, DRAFT_7, INTEGER, TEXT, compile_schema, record


def verdicts(reader: Any, writer: Any) -> dict[str, str]:
    return {found.field: found.verdict.value for found in compile_schema(reader).compare(compile_schema(writer))}


@pytest.mark.parametrize(
    ("definition", "imports"),
    [
        ({"$ref": "money.json"}, {"money.json": INTEGER}),
        ({"$ref": "../money.json"}, {"money.json": TEXT, "../money.json": INTEGER}),
        ({"$ref": "types.json#/$defs/money"}, {"types.json": {"$defs": {"money": INTEGER}}}),
        ({"$id": "https://shop.test/a/order.json", "$ref": "money.json"}, {"money.json": INTEGER}),
        ({"$ref": "https://shop.test/money"}, {"money": {"$id": "https://shop.test/money", **INTEGER}}),
        ({"$ref": "a/price.json"}, {"a/price.json": {"$ref": "money.json"}, "money.json": INTEGER}),
        ({"$id": "https://shop.test/", "allOf": [{"$id": "a/b", "$ref": "money.json"}]}, {"a/money.json": INTEGER}),
        ({"$ref": "p"}, {"p": {"$id": "https://shop.test/a/p", "$ref": "m"}, "m": INTEGER}),
        ({"$id": "a/order.json", "$ref": "money.json"}, {"money.json": INTEGER}),
        ({"$ref": "#/$defs/m", "$defs": {"m": {"$id": "a/m", "$ref": "money.json"}}}, {"a/money.json": INTEGER}),
    ],
)
def test_references_lead_to_imports_in_validation_and_in_comparisons(definition: Any, imports: dict[str, Any]) -> None:
    schema = compile_schema(definition, imports)
    assert schema.validate(b"1") is None
    assert schema.validate(b'"a"') is not None
    assert schema.compare(compile_schema(INTEGER)) == []
    assert [found.example for found in schema.compare(compile_schema(TEXT))] == ['"a"']


def test_a_reference_to_a_file_that_exists_is_not_followed(tmp_path: Any) -> None:
    (file := tmp_path / "money.json").write_text("{}")
    with pytest.raises(ValueError, match="isn't among its imports; references are never fetched"):
        compile_schema({"$ref": file.as_uri()})


@pytest.mark.parametrize(
    ("definition", "imports", "cause"),
    [
        ({"$ref": "b/money.json"}, {"money.json": {}}, "it refers to b/money.json, which isn't among its imports"),
        ({"$ref": "money.json"}, {"money.json": []}, "the import money.json has to be an object"),
        ({"$ref": "money.json"}, {"money.json": {"minimum": "x"}}, "the import money.json: at /minimum"),
        ({"pattern": r"^(\p{L} ){1,255}$"}, {}, "too large .* maxLength"),
        ({"pattern": r"^[\w-\.]+@shop$"}, {}, "a hyphen next to a class"),
        ({"pattern": "^(?!x)"}, {}, "look-around"),
        ({"pattern": "(a"}, {}, "check its brackets"),
        ({"$schema": "https://json-schema.org/draft/2020-12/schema", "items": [{}]}, {}, "use prefixItems"),
        (json.loads('{"not":' * 300 + "{}" + "}" * 300), {}, "nested deeper than 256"),
        ({}, {str(number): {} for number in range(101)}, "more than 100 imports"),
        ({}, {"big.json": {"title": "a" * 1_000_000}}, "longer than 1,000,000 characters"),
    ],
)
def test_a_refusal_names_its_cause(definition: Any, imports: dict[str, Any], cause: str) -> None:
    with pytest.raises(ValueError, match=cause):
        compile_schema(definition, imports)


def test_a_list_of_items_without_a_draft_is_read_as_draft_7() -> None:
    pair = compile_schema({"items": [INTEGER, TEXT]})
    assert pair.validate(b'[1, "a"]') is None
    assert pair.validate(b"[1, 2]") is not None
    assert pair.compare(compile_schema({"prefixItems": [INTEGER, TEXT]})) == []


def test_formats_are_checked_unless_that_is_turned_off() -> None:
    time, local = {"format": "date-time"}, b'"2026-01-01T12:00:00"'
    assert compile_schema(time).validate(local) is not None
    assert compile_schema(time, checks_formats=False).validate(local) is None
    assert compile_schema(time, checks_formats=False).compare(compile_schema(TEXT)) == []
    assert verdicts(time, TEXT) == {"value": "Breaking"}


@pytest.mark.parametrize("top", [{}, DRAFT_7, {"$id": "https://shop.test/order"}])
def test_conversion_keeps_valid_bytes_and_adds_defaults_without_changing_numbers(top: dict[str, str]) -> None:
    line = record("unit é", **{"unit é": {"$ref": "#/definitions/unit"}}) | {"definitions": {"unit": {"default": "kg"}}}
    order = top | record("tax", tax={"default": 0}, lines={"items": {"$ref": "line.json"}})
    new, old = compile_schema(order, {"line.json": line}), compile_schema(record(n={"type": "number"}))
    convert = new.make_converter(old)
    assert convert(b'{ "tax" : 1.50 }') == b'{ "tax" : 1.50 }'
    written = b'{"n":123456789012345678901234567890.10,"lines":[{}]}'
    assert convert(written).decode() == '{"n":123456789012345678901234567890.10,"lines":[{"unit é":"kg"}],"tax":0}'
    assert new.make_reader(old)(b'{"n": 1}') == {"n": 1, "tax": 0}


@pytest.mark.parametrize(
    ("current", "payload"),
    [
        (record("tax", tax=INTEGER), b'{"id": 1}'),
        (record("tax", tax=INTEGER | {"default": "wrong"}), b'{"id": 1}'),
        (record("id", id={"default": 0}), b"{}"),  # its writer required it too
        (record(id=TEXT), b'{"id": 1}'),
        ({}, b"secret"),
    ],
)
def test_a_value_that_defaults_dont_mend_is_a_misfit(current: Any, payload: bytes) -> None:
    new, old = compile_schema(current), compile_schema(record("id"))
    for function in (new.make_reader(old), new.make_converter(old)):
        with pytest.raises(MisfitError) as raised:
            function(payload)
        assert "secret" not in str(raised.value)


def test_an_expressions_result_is_encoded_if_it_is_valid_json() -> None:
    schema = compile_schema(record("at"))
    assert schema.encode({"at": datetime(2026, 1, 2, tzinfo=UTC)}) == b'{"at":"2026-01-02T00:00:00+00:00"}'
    for value in ({}, {"at": b"a"}, {"at": float("nan")}):
        with pytest.raises(MisfitError):
            schema.encode(value)


def event(kind: str, **properties: Any) -> dict[str, Any]:
    return record("kind", kind={"const": kind}, **properties)


def tree(leaf: Any) -> dict[str, Any]:
    return record(leaf=leaf, children={"type": "array", "items": {"$ref": "#"}})


BASE64 = {"contentEncoding": "base64"}
CLOSED = {"additionalProperties": False}
EVENTS = [event(f"e{number}", id=INTEGER, note=TEXT) for number in range(12)]


@pytest.mark.parametrize(
    ("writer", "reader", "expected"),
    [
        (record(id=INTEGER), record(id={"type": "number"}), {}),
        (record(id=INTEGER, a=TEXT), record(id=TEXT, a=INTEGER), {"value.id": "Breaking", "value.a": "Breaking"}),
        (record(), record("id", id=INTEGER | {"default": 0}), {"value.id": "Breaking"}),
        (record(a=record()), record(a=record(note=TEXT)), {"value.a.note": "Note"}),
        (record() | CLOSED, record(note=TEXT) | CLOSED, {}),
        (record(note=TEXT) | CLOSED, record() | CLOSED, {"value": "Breaking"}),
        (record() | {"additionalProperties": INTEGER}, record(note=TEXT), {"value.note": "Breaking"}),
        (record("note"), record("note", note=TEXT), {"value.note": "Breaking"}),
        ({"oneOf": EVENTS}, {"oneOf": [*EVENTS, event("new")]}, {}),
        ({"oneOf": [*EVENTS, event("a")]}, {"oneOf": [*EVENTS, event("a", note=TEXT)]}, {"value.note": "Note"}),
        ({"oneOf": EVENTS}, {"oneOf": EVENTS[1:]}, {"value": "Breaking"}),
        ({"oneOf": [TEXT]}, {"oneOf": [TEXT, {"maxLength": 3}]}, {"value": "Breaking"}),
        (tree(INTEGER), tree({"type": "number"}), {}),
        (tree(INTEGER), record(children={"items": record(leaf=TEXT)}), {"value.children[0].leaf": "Breaking"}),
        ({"allOf": [record(a=TEXT)], "unevaluatedProperties": False}, record(a=TEXT) | CLOSED, {}),
        (DRAFT_4 | {"minimum": 1, "exclusiveMinimum": True}, {"exclusiveMinimum": 1}, {}),
        (INTEGER, DRAFT_4 | INTEGER, {"value": "Breaking"}),  # 1.0
        ({"multipleOf": 0.1}, {"multipleOf": 0.01}, {}),
        ({"pattern": r"^[A-Z]{2}\d{4}$"}, {"pattern": r"^[A-Z]{2}\d{3}$"}, {"value": "Breaking"}),
        (record(a={"pattern": "^a+$"}), record(a={"pattern": "^a*$"}), {"value.a": "Unknown"}),
        ({"contentMediaType": "image/png"}, {"contentMediaType": "image/gif"}, {"value": "Breaking"}),
        (record(a=TEXT), record(a=BASE64), {"value.a": "Breaking"}),
        (DRAFT_7 | BASE64 | {"contentMediaType": "image/png"}, BASE64, {}),
        (record(a=TEXT), record(a={"pattern": "[0-9]*"}), {"value.a": "Unknown"}),
        ({"pattern": "[a-f]*"}, {"pattern": ".*"}, {"value": "Unknown"}),
        ({"pattern": "[a-f]*", "maxLength": 3}, {"pattern": "[a-f]*"}, {}),
        ({"enum": [5], "minimum": 0}, {"enum": [5], "minimum": 1}, {}),
        (DRAFT_7 | {"additionalItems": TEXT}, DRAFT_7 | {"additionalItems": False}, {}),
        ({"anyOf": [{}, TEXT]}, {"anyOf": [INTEGER, {}]}, {}),
        ({"anyOf": [TEXT, INTEGER]}, {"anyOf": [{"type": "number"}, TEXT]}, {}),
        ({"not": {"maximum": 5}}, {"not": {"maximum": 3}}, {}),
        (TEXT, {"$dynamicRef": "#/$defs/a", "$defs": {"a": TEXT}}, {"value": "Unknown"}),
    ],
)
def test_a_change_gets_its_verdict_at_its_field(writer: Any, reader: Any, expected: dict[str, str]) -> None:
    assert verdicts(reader, writer) == expected


@pytest.mark.parametrize(
    ("old", "new", "breaks"),
    [
        ("io.debezium.time.Timestamp", "io.debezium.time.MicroTimestamp", True),
        ("io.debezium.time.MicroTime", "io.debezium.time.Time", True),
        ("io.debezium.time.Date", "org.apache.kafka.connect.data.Timestamp", True),
        ("io.debezium.time.Timestamp", "org.apache.kafka.connect.data.Timestamp", False),
        ("Time of the order", "io.debezium.time.Timestamp", False),
    ],
)
def test_another_unit_in_a_title_is_a_breaking_change(old: str, new: str, breaks: bool) -> None:
    def make_envelope(title: str) -> dict[str, Any]:
        row = record(at={"oneOf": [{"type": "null"}, INTEGER | {"title": title}]}, parent={"$ref": "#/$defs/row"})
        return record(after={"items": {"$ref": "#/$defs/row"}}) | {"$defs": {"row": row}}

    found = verdicts(make_envelope(new), make_envelope(old))
    assert [field for field, verdict in found.items() if verdict == "Breaking"][:1] == (
        ["value.after[].at"] if breaks else []
    )


def test_a_change_within_an_import_is_found_with_an_example() -> None:
    order = record("id", id=INTEGER, price={"$ref": "money.json"})
    old, new = (compile_schema(order, {"money.json": INTEGER | {"maximum": most}}) for most in (100, 50))
    (found,) = new.compare(old)
    assert (found.field, found.example) == ("value.price", '{"id": 0, "price": 51}')
    assert "51 is greater than the maximum of 50" in found.reason


def doubling(word: str) -> dict[str, Any]:
    levels = {str(n): {word: [{"$ref": f"#/$defs/{n + 1}"}] * 2} for n in range(60)} | {"60": INTEGER}
    return {"items": {"$ref": "#/$defs/0"}, "$defs": levels}


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has the limits")
@pytest.mark.parametrize(
    "definition",
    [
        {"allOf": [{"pattern": rf"\p{{L}}{{1,100}}{number}"} for number in range(3000)]},
        {"patternProperties": {rf"\p{{L}}{{1,100}}{number}": TEXT for number in range(3000)}},
        doubling("allOf") | {"$ref": "#/$defs/0", "unevaluatedProperties": False},
    ],
)
def test_a_schema_that_is_too_costly_to_compile_is_refused(monkeypatch: pytest.MonkeyPatch, definition: Any) -> None:
    less = child_process._PREAMBLE.replace("CPU=5", "CPU=1").replace(str(256 << 20), str(64 << 20))
    monkeypatch.setattr(child_process, "_PREAMBLE", less)
    with pytest.raises(ValueError, match="compiling it takes more than 5 seconds and 256 MiB"):
        compile_schema(definition)


def test_a_hundred_imports_are_found_by_their_ids() -> None:
    files = {str(number): {"$id": f"https://shop.test/{number}/a", "minimum": number} for number in range(100)}
    schema = compile_schema({"allOf": [{"$ref": file["$id"]} for file in files.values()]}, files)
    assert (schema.validate(b"99"), schema.validate(b"98") is None) == (None, False)


def test_a_schema_that_doubles_its_work_at_each_reference_is_not_validated(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(json_formulas, "_MOST_STEPS", 20_000)
    (found,) = compile_schema(doubling("anyOf") | {"type": "array"}).compare(compile_schema({"type": "array"}))
    assert (found.verdict, found.reason) == ("Unknown", "the schemas are too complex to compare")
