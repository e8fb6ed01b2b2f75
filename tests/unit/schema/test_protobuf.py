"""Protobuf schemas: compiling, what expressions see, conversion, and the comparison of versions."""

import json
import subprocess
from base64 import b64decode, b64encode
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import cache
from pathlib import Path
from typing import Any

import pytest
from google.protobuf import json_format
from google.protobuf.descriptor_pb2 import FileDescriptorSet
from google.protobuf.message_factory import GetMessageClass

from sluice.cel.expressions import compile_cel, compile_cel_value
from sluice.schema import protobuf_files
from sluice.schema.format_interface import MisfitError
from sluice.schema.protobuf import ProtobufSchema
from sluice.schema.protobuf_comparison import MessageComparison
from sluice.schema.schema_text_and_versions import SchemaText

PROTO3 = 'syntax = "proto3"; package shop; '
MONEY = PROTO3 + "message Money { int64 cents = 1; }"
IMPORTED = ["shop/money", "confluent/meta", "confluent/type/decimal", "google/type/date"]
IMPORTED += [f"google/protobuf/{name}" for name in ("timestamp", "duration", "wrappers", "struct")]
ORDER = SchemaText(
    format="Protobuf",
    definition=PROTO3
    + "".join(f'import "{name}.proto";' for name in IMPORTED)
    + """
    message Order {
      message Line { string sku_name = 1; }
      enum State { NEW = 0; SHIPPED = 1; }
      uint64 order_id = 1 [(confluent.field_meta) = {tags: ["key"]}];
      State state = 2;
      optional string note = 3;
      repeated Line lines = 4;
      map<string, Money> prices = 5;
      map<int32, float> weights = 6;
      google.protobuf.Timestamp at = 7;
      google.protobuf.Duration wait = 8;
      google.protobuf.Int32Value rank = 9;
      google.protobuf.Struct extra = 10;
      oneof paid { bool cash = 11; bytes card = 12; }
      repeated sint32 marks = 13;
    }
    message Refund { confluent.type.Decimal amount = 1; google.type.Date day = 2; }
    """,
    imports=(("shop/money.proto", MONEY),),
)


def test_expressions_see_names_numbers_defaults_and_times_and_their_result_is_encoded_again() -> None:
    schema = ProtobufSchema(ORDER)
    read = schema.make_reader(schema)
    empty = {"order_id": 0, "state": 0, "lines": [], "prices": {}, "weights": {}, "marks": []}
    assert read(b"") == empty
    same = {"order_id": 2**64 - 1, "note": "", "lines": [{"sku_name": "a"}], "prices": {"net": {"cents": -5}}}
    same |= {"weights": {3: 0.5}, "rank": 0, "extra": {"a": [None, 1.5]}, "cash": False, "marks": [-1]}
    written = same | {"state": "SHIPPED", "at": "2026-01-02T00:00:00Z", "wait": "90s"}
    payload = json_format.ParseDict(json.loads(json.dumps(written)), GetMessageClass(schema.message)())
    value = read(payload.SerializeToString())
    assert value == same | {"state": 1, "at": datetime(2026, 1, 2, tzinfo=UTC), "wait": timedelta(seconds=90)}
    assert compile_cel("value.at > timestamp('2026-01-01T00:00:00Z') && !has(value.card)").evaluate({"value": value})
    assert schema.encode(compile_cel_value("value").evaluate({"value": value})) == payload.SerializeToString(
        deterministic=True
    )
    assert read(schema.encode({"state": "SHIPPED", "note": None})) == empty | {"state": 1}


@pytest.mark.parametrize(
    "value",
    [
        *([], {"secret": 1}, {"order_id": -1}, {"order_id": 1.5}, {"order_id": True}, {"state": "secret"}),
        *({"lines": {}}, {"marks": "secret"}, {"weights": {1: 1e40}}, {"weights": {"secret": 1}}, {"at": "secret"}),
        *({"cash": True, "card": b""}, {"extra": {"a": b"secret"}}, {"prices": {"a": None}}),
    ],
)
def test_a_result_that_doesnt_fit_is_refused_without_its_content(value: Any) -> None:
    with pytest.raises(MisfitError) as raised:
        ProtobufSchema(ORDER).encode(value)
    assert "secret" not in str(raised.value)


def test_validation_sees_encodings_and_not_which_message_was_meant() -> None:
    schema = ProtobufSchema(ORDER)
    assert schema.validate(b"\x08\x05") is None  # a Money, too
    assert schema.validate(b"\xa0\x06\x01") is None  # an unknown field
    assert schema.validate(b"\x0a\x00") == ("shop.Order.order_id has a value of another type",) * 2
    for payload in (b"\x08", b"\x1a\x01\xff", b"\0\0\0\0\x07\0"):
        assert schema.validate(payload) == ("it isn't a shop.Order in Protobuf's encoding",) * 2
    with pytest.raises(MisfitError, match="Timestamp is out of its range"):
        schema.make_reader(schema)(b"\x3a\x0a\x08" + b"\xff" * 8 + b"\x7f")


def test_messages_are_found_by_name_and_by_indexes() -> None:
    for name, indexes in ((None, (0,)), ("shop.Refund", (1,)), ("shop.Order.Line", (0, 0))):
        schema = ProtobufSchema(replace(ORDER, message=name))
        assert (schema.indexes, schema.find_message(indexes)) == (indexes, name or "shop.Order")
    assert schema.find_message([2]) is None
    with pytest.raises(ValueError, match=r"it has no message Order; its messages are shop\.Order, "):
        ProtobufSchema(replace(ORDER, message="Order"))


def test_with_descriptors_no_process_is_started(monkeypatch: pytest.MonkeyPatch) -> None:
    descriptors = ProtobufSchema(ORDER).descriptors
    monkeypatch.delattr(subprocess, "run")
    assert (
        ProtobufSchema(SchemaText(format="Protobuf", definition="", descriptors=descriptors)).validate(b"\x08\x05")
        is None
    )


@pytest.mark.parametrize("encoded", [{"definition"}, {"import"}, {"definition", "import"}])
def test_a_file_can_be_a_descriptor_in_base64_as_registries_have_it(encoded: set[str]) -> None:
    plain = ProtobufSchema(ORDER)
    files = FileDescriptorSet.FromString(b64decode(plain.descriptors)).file
    money, order = (b64encode(file.SerializeToString()).decode() for file in (files[0], files[-1]))
    imports = (("shop/money.proto", money if "import" in encoded else MONEY),)
    schema = ProtobufSchema(
        SchemaText(
            format="Protobuf", definition=order if "definition" in encoded else ORDER.definition, imports=imports
        )
    )
    assert schema.compare(plain) == []
    assert schema.descriptors == plain.descriptors


@pytest.mark.parametrize(
    ("definition", "imports", "cause"),
    [
        (PROTO3 + "\nmessage A { int b = 1; }", {}, r'^line 2, column 13: "int" is not defined$'),
        (PROTO3 + 'import "a.proto";', {"a.proto": "message {"}, r"^a\.proto: line 1, column 9: Expected message name"),
        (PROTO3 + 'import "shop/money.proto";', {}, r"it imports shop/money\.proto, which isn't among its imports"),
        (PROTO3, {}, "it has no message"),
        (
            PROTO3 + "".join(f"message M{n} {{ M{(n + 1) % 3000} m = 1; }}" for n in range(3000)),
            {},
            "nested more than about 400",
        ),
        (PROTO3 + "message A {" * 5000, {}, "nest"),
        *((MONEY, {name: ""}, "can't be the name of an import") for name in ("../a", "/a", "a/../../b", "a=b", "a:b")),
    ],
    ids=lambda part: str(part)[-20:],
)
def test_a_refusal_names_its_cause(definition: str, imports: dict[str, str], cause: str) -> None:
    with pytest.raises(ValueError, match=cause):
        ProtobufSchema(SchemaText(format="Protobuf", definition=definition, imports=tuple(imports.items())))


def test_no_file_of_the_machine_is_imported(tmp_path: Path) -> None:
    (file := tmp_path / "money.proto").write_text(MONEY)
    with pytest.raises(ValueError, match="isn't among its imports"):
        ProtobufSchema(
            SchemaText(format="Protobuf", definition=PROTO3 + f'import "{file}"; message A {{ Money m = 1; }}')
        )


@pytest.mark.parametrize(
    ("program", "error", "cause"),
    [
        ("import os; os.kill(os.getpid(), 9)", ValueError, "protoc exceeded its limit"),
        ("import none", OSError, "can't run"),
    ],
)
def test_only_a_failure_that_the_schema_causes_makes_it_invalid(
    monkeypatch: pytest.MonkeyPatch, program: str, error: type[Exception], cause: str
) -> None:
    monkeypatch.setattr(protobuf_files, "_PROTOC", program)
    with pytest.raises(error, match=cause):
        ProtobufSchema(SchemaText(format="Protobuf", definition=f"// {program}"))


LINES = "message L { optional %s n = 1; optional L l = 2; } repeated L a = 1;"
STATE = "enum E { NEW = 0; %s } optional E a = 1;"
# A writer's fields, a reader's fields, and the verdicts.
CHANGES = [
    ("optional int32 a = 1;", "optional int64 a = 1; optional bool b = 2;", {}),
    ("optional string a = 1;", "repeated bytes a = 1;", {}),
    ("optional int32 a = 1;", "oneof o { int32 a = 1; bool b = 2; }", {}),
    ("optional int32 a = 1; optional bool c = 2;", "optional int32 b = 1;", {"a": "Note", "c": "Note"}),
    ("optional int64 a = 1;", "optional int32 a = 1;", {"a": "Breaking"}),
    ("optional int32 a = 1;", "optional sint32 a = 1;", {"a": "Breaking"}),
    ("optional bytes a = 1;", "optional string a = 1;", {"a": "Breaking"}),
    ("optional int32 a = 1;", "optional int32 a = 2;", {"a": "Breaking"}),
    ("repeated string a = 1;", "optional string a = 1;", {"a": "Breaking"}),
    ("optional int32 a = 1;", "required int32 a = 1;", {"a": "Breaking"}),
    ("optional int32 a = 1 [default = 5];", "optional int32 a = 1;", {"a": "Breaking"}),
    ("optional int32 a = 1; optional bool b = 2;", "oneof o { int32 a = 1; bool b = 2; }", {"o": "Breaking"}),
    ("oneof o { int32 a = 1; bool b = 2; }", "oneof o { int32 a = 1; }", {"b": "Breaking"}),
    ("map<string, int64> a = 1;", "map<string, int32> a = 1;", {"a.value": "Breaking"}),
    ("optional .google.protobuf.Duration a = 1;", "optional .google.protobuf.Timestamp a = 1;", {"a": "Breaking"}),
    ("message Euros {} optional Euros a = 1;", "message Euros {} message C {} optional C a = 1;", {"a": "Unknown"}),
    (LINES % "float", LINES % "double", {"a.n": "Breaking"}),
    (STATE % "SENT = 1;", STATE % "LOST = 1; SENT = 2;", {"a": "Breaking"}),
    (STATE % "SENT = 1;", STATE % "SHIPPED = 1;", {"a": "Note"}),
    (STATE % "SENT = 1;", "enum E { NEW = 0; E_SENT = 1; } optional E a = 1;", {"a": "Note"}),
    (STATE % "SENT = 1;", "enum E { NONE = 0; E_NEW = 1; E_SENT = 2; } optional E a = 1;", {"a": "Breaking"}),
    (STATE % "", "enum OrderState { ORDER_STATE_NEW = 0; } optional OrderState a = 1;", {"a": "Note"}),
    (STATE % "", "enum Color { RED = 0; } optional Color a = 1;", {"a": "Unknown"}),
    (LINES % "float", (LINES % "float").replace("L", "Line"), {"a": "Note", "a.l": "Note"}),
    (
        LINES % "float",
        "message K { optional float m = 1; } repeated K a = 1;",
        {"a": "Unknown", "a.n": "Note", "a.l": "Note"},
    ),
]


@cache
def changed(side: int, case: int) -> ProtobufSchema:
    """All cases are in one file, which is compiled once."""
    imports = 'import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";'
    messages = "".join(f"message M{number} {{ {change[side]} }}" for number, change in enumerate(CHANGES))
    return ProtobufSchema(
        SchemaText(format="Protobuf", definition=f'syntax = "proto2"; {imports} {messages}', message=f"M{case}")
    )


@pytest.mark.parametrize("case", range(len(CHANGES)))
def test_a_change_gets_its_verdict_and_a_breaking_example_is_not_read(case: int) -> None:
    writer, reader = changed(0, case), changed(1, case)
    found = reader.compare(writer)
    assert {each.field.removeprefix(f"M{case}."): each.verdict for each in reversed(found)} == CHANGES[case][2]
    for example in (each.example for each in found if each.example):
        payload = json_format.Parse(example, GetMessageClass(writer.message)()).SerializeToString()
        functions = [reader.make_reader(writer), reader.make_converter(writer)]
        for function in functions[: 1 if reader.describe_conversion(writer).converted else 2]:  # enums go by name
            with pytest.raises(MisfitError):
                function(payload)


def test_a_value_that_a_breaking_change_doesnt_affect_is_converted_with_its_unknown_fields() -> None:
    assert changed(1, 4).make_converter(changed(0, 4))(b"\x08\x05\x78\x01") == b"\x08\x05\x78\x01"


def make_schema(body: str, package: str = "shop", message: str | None = None) -> ProtobufSchema:
    return ProtobufSchema(
        SchemaText(format="Protobuf", definition=f'syntax = "proto2"; package {package}; {body}', message=message)
    )


SALE = "message Order { optional int64 id = 1; optional Money total = 2; } message Money { optional int64 cents = 1; }"


@pytest.mark.parametrize(
    ("body", "package", "verdicts"),
    [
        (SALE, "shop.v2", {"Note"}),
        (SALE.replace("Order", "Sale").replace("Money", "Amount"), "shop", {"Note"}),
        (SALE.replace("Order", "Sale").replace("total", "sum"), "shop", {"Unknown", "Note"}),
        (SALE.replace("Order", "Sale").replace("int64 cents", "bool cents"), "shop.v2", {"Breaking", "Note"}),
    ],
)
def test_a_renamed_message_is_compared_by_its_fields_and_its_records_are_read(body, package, verdicts) -> None:
    old, new = make_schema(SALE), make_schema(body, package)
    assert {found.verdict for found in new.compare(old)} == verdicts
    assert new.make_reader(old)(b"\x08\x05") == {"id": 5}


@pytest.mark.parametrize(
    "body", ["message Refund { optional int64 id = 1; }" + SALE, "message Item { optional int64 count = 1; }"]
)
def test_another_message_in_the_first_place_is_no_rename(body: str) -> None:
    old, new = make_schema(SALE), make_schema(body)
    assert new.compare(old)[0].verdict == "Breaking"
    with pytest.raises(MisfitError, match=r"written as shop\.Order, which is a different message"):
        new.make_reader(old)(b"\x08\x05")


def test_extensions_are_compared_as_fields_are() -> None:
    body = (
        "message Order { extensions 100 to 199; } message Gift { optional int64 n = 1; }"
        "extend Order { optional int32 discount = 100; optional Gift gift = 101; }"
    )
    old = make_schema(body, message="shop.Order")
    new = make_schema(body.replace("int32", "sint32").replace("int64", "bool"), message="shop.Order")
    found = new.compare(old)
    assert [(one.field, one.verdict) for one in found] == [
        ("Order.[shop.discount]", "Breaking"),
        ("Order.[shop.gift].n", "Breaking"),
    ]
    for one in found:
        payload = json_format.Parse(one.example, GetMessageClass(old.message)()).SerializeToString()
        with pytest.raises(MisfitError):
            new.make_converter(old)(payload)
    assert old.compare(old) == []


def test_the_files_of_googles_apis_are_built_in() -> None:
    imports = 'import "google/api/field_behavior.proto"; import "google/rpc/status.proto";'
    fields = "optional google.rpc.Status status = 1 [(google.api.field_behavior) = REQUIRED];"
    schema = make_schema(f"{imports} message Order {{ {fields} }}")
    assert schema.make_reader(schema)(b"\x0a\x02\x08\x05")["status"]["code"] == 5


def test_without_a_named_message_all_of_the_definition_are_compared() -> None:
    old = ProtobufSchema(SchemaText(format="Protobuf", definition=MONEY + "message B { int64 n = 1; } message C {}"))
    new = SchemaText(format="Protobuf", definition=MONEY + "message B { bool n = 1; }")
    assert [found.field for found in ProtobufSchema(new).compare(old)] == ["B.n", "C"]
    assert ProtobufSchema(replace(new, message="shop.Money")).compare(old) == []


def test_a_removed_required_field_is_refused_as_registries_do_and_its_records_stay_readable() -> None:
    old, empty = changed(1, 9), changed(0, 15).message.nested_types[0]
    comparison = MessageComparison()
    comparison.compare_other(empty, old.message)
    assert [(found.field, found.verdict) for found in comparison.differences] == [("M9.a", "Breaking")]
    comparison.check_message(GetMessageClass(old.message)(a=1))
