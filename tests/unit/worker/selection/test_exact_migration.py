"""A migration by an expression keeps each value exactly, or fails its record, within and between formats."""

import json
from decimal import Decimal

import pytest

from sluice.schema.format_interface import MisfitError
from sluice.schema.schema import Schema, VersionMapping, compile_schema
from sluice.schema.schema_text_and_versions import SchemaText
from sluice.worker.errors import InvalidRecordError
from tests.unit.worker.selection.conversions import convert
from tests.unit.worker.selection.source_logs import rows_of
from tests.unit.worker.selection.values import encode, order

JSON = Schema(format="JSONSchema", definition="{}")
PROTOBUF = Schema(
    format="Protobuf",
    definition='syntax = "proto3";'
    + "".join(f'import "google/protobuf/{name}.proto";' for name in ("timestamp", "duration", "struct"))
    + "message Order { google.protobuf.Timestamp a = 1; google.protobuf.Duration wait = 2;"
    " optional double weight = 3; google.protobuf.Struct extra = 4; }",
)
NANOS, MICROS = ({"type": "long", "logicalType": f"timestamp-{unit}"} for unit in ("nanos", "micros"))
MONEY = {"type": "bytes", "logicalType": "decimal", "precision": 38, "scale": 18}
TIME = PROTOBUF, b"\x0a\x04\x08\x01\x10\x07"  # a second and seven nanoseconds
WAIT = PROTOBUF, b"\x12\x0b\x10\xf9" + b"\xff" * 8 + b"\x01"  # minus seven nanoseconds
UNKNOWN_FIELD = PROTOBUF, TIME[1] + b"\x78\x01"


def avro(type_, value):
    return Schema(format="Avro", definition=json.dumps(order(a=type_))), encode(order(a=type_), {"a": value})


def text(value):
    return JSON, f'{{"a":{value}}}'.encode()


def migrate(source, cel, target):
    mapping = VersionMapping(version=1, by="Expression", cel=cel)
    return rows_of(convert([(b"\xff", source[1], [("h", b"\xfe")], 0)], mapping, source=source[0], target=target[0]))[
        0
    ][1]


@pytest.mark.parametrize(
    "forms",
    [
        [TIME, avro(NANOS, 10**9 + 7)],
        [avro(NANOS, -7)],
        [avro(NANOS, 1000)],
        [WAIT],
        [avro(MONEY, Decimal("0.100000000000000001")), text("0.100000000000000001")],
        [avro(MONEY, Decimal("1.5")), text(1.5)],
        [text(2**64)],
        [text(-(2**63) - 1)],
    ],
)
def test_a_value_that_is_passed_on_keeps_all_its_digits(forms):
    for source in forms:
        for target in forms:
            assert migrate(source, "value", target) == target[1]


@pytest.mark.parametrize(
    ("source", "cel", "target"),
    [
        (TIME, "value", text('"1970-01-01T00:00:01.000000007+00:00"')),
        (text('"1970-01-01T00:00:01.000000007Z"'), "value", TIME),
        (WAIT, "{'a': string(value.wait)}", text('"-0.000000007s"')),
        (TIME, "{'a': timestamp(value.a)}", avro(MICROS, 10**6)),
        (text(2**64), "{'a': value.a == null ? 0.0 : double(value.a)}", avro("double", 2.0**64)),
        (UNKNOWN_FIELD, "{'a': value.a}", TIME),
        (avro(MONEY, Decimal(2**53 + 1)), "{'a': int(value.a)}", avro("long", 2**53 + 1)),
        (TIME, "{'a': key + headers.h}", avro("bytes", b"\xff\xfe")),
    ],
)
def test_an_expression_converts_rounds_or_drops_what_it_says(source, cel, target):
    assert migrate(source, cel, target) == target[1]


@pytest.mark.parametrize(
    ("source", "cel", "target", "cause"),
    [
        (TIME, "value", avro(MICROS, 0), "more precise than timestamp-micros; to round it, use"),
        (TIME, "{'a': value.a + duration('1s')}", TIME, "exact value and duration; to round it, use"),
        (TIME, "{'wait': value.a}", TIME, "Duration can't be created from"),
        (text(2**64), "{'a': value.a == 1.0}", text(0), "exact value and double"),
        (text(2**64), "value", avro("double", 0), "can't hold it exactly"),
        (text(2**53 + 1), "{'weight': value.a}", TIME, "can't hold its value exactly"),
        (text(2**53 + 1), "{'extra': value}", TIME, "a number that a double can't represent"),
        (text('1,"a":2'), "value", text(0), "contains the same key twice"),
        (avro("bytes", b"\xff"), "{'a': string(value.a)}", text(0), "string was called with a value that is invalid"),
        (UNKNOWN_FIELD, "value", TIME, "would lose fields that the source's schema doesn't define"),
        (UNKNOWN_FIELD, "value", text(0), "unknown fields"),
    ],
)
def test_a_record_that_would_lose_something_is_invalid(source, cel, target, cause):
    with pytest.raises(InvalidRecordError, match=cause):
        migrate(source, cel, target)


def test_a_default_is_not_added_at_the_cost_of_a_doubled_key():
    new = compile_schema(
        SchemaText(format="JSONSchema", definition='{"required": ["b"], "properties": {"b": {"default": 0}}}')
    )
    with pytest.raises(MisfitError, match="contains the same key twice"):
        new.make_converter(compile_schema(JSON.text))(b'{"a": 1, "a": 2}')
