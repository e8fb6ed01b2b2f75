"""Records are decoded for people, and what is printed becomes the same bytes again."""

import io
import json
import random
from dataclasses import replace
from datetime import UTC, date, datetime, time
from decimal import Decimal

import fastavro
import pytest

from sluice.plan.browse.dead_letter_failure_text import RecordFailure, read_failure
from sluice.plan.browse.decoding import RecordDecoder, RecordSchemas
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.record_input import InputFlags, InputLineError, LineSplitter, RecordParser
from sluice.schema.schema import Schema
from sluice.schema.schema_text_and_versions import SchemaText, SchemaVersion

FIELDS = {
    "id": "long",
    "at": ["null", {"type": "long", "logicalType": "timestamp-millis"}],
    "day": {"type": "int", "logicalType": "date"},
    "opens": {"type": "int", "logicalType": "time-millis"},
    "price": {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2},
    "blob": ["null", "bytes"],
    "share": ["null", "double"],
}
ORDER = {"type": "record", "name": "Order", "fields": [{"name": name, "type": of} for name, of in FIELDS.items()]}
FIRST = {**ORDER, "fields": [{"name": "id", "type": "long"}]}
VERSIONS = tuple(
    SchemaVersion(SchemaText(format="Avro", definition=json.dumps(s)), 6 + n, None, n)
    for n, s in ((1, FIRST), (2, ORDER))
)
AVRO = RecordSchemas(
    Schema(format="Avro", definition=json.dumps(ORDER), framing="Confluent", schema_id=8, versions=VERSIONS)
)
AN_ORDER = {
    "id": 2**60 + 1,
    "at": datetime(2013, 1, 1, 5, tzinfo=UTC),
    "day": date(2013, 1, 2),
    "opens": time(1, 0, 0, 500_000),
    "price": Decimal("12345678901234567890.12"),
    "blob": b"\xff\0",
    "share": float("inf"),
}
NUMBERED = RecordSchemas(Schema(format="JSONSchema", definition='{"properties": {"n": {"type": "integer"}}}'))
AS_JSON = InputFlags(is_json=True)


def write_avro(schema, schema_id, value):
    fastavro.schemaless_writer(data := io.BytesIO(), schema, value)
    return b"\0" + schema_id.to_bytes(4) + data.getvalue()


def show(value, schemas=None, key=None, headers=()):
    return RecordDecoder(schemas).decode(RawRecord(1, 5, 1000, key, value, headers)).as_json()


def parse(line, schemas=None, flags=AS_JSON):
    return RecordParser(flags, schemas or RecordSchemas()).parse(3, line if isinstance(line, str) else json.dumps(line))


@pytest.mark.parametrize(
    ("raw", "form", "value"),
    [
        (None, "null", None),
        (b"", "text", ""),
        (b"null", "text", "null"),
        (b'{"a": [1]}', "JSON", {"a": [1]}),
        (b'{"a":1,"a":2}', "text", '{"a":1,"a":2}'),
        (b"[" * 500 + b"]" * 500, "text", "[" * 500 + "]" * 500),
        (b"\0\0\0\5", "hex", "00000005"),
        (b"\xff", "hex", "ff"),
        (b"[0.10000000000000001]", "text", "[0.10000000000000001]"),
    ],
    ids=range(9),
)
def test_a_value_without_a_schema_is_json_text_or_hex(raw, form, value):
    shown = show(raw)
    assert (shown["valueForm"], shown["value"]) == (form, value)


def test_each_avro_record_is_read_by_the_version_that_wrote_it():
    old, new = show(write_avro(FIRST, 7, {"id": 1}), AVRO), show(write_avro(ORDER, 8, AN_ORDER), AVRO)
    assert (old["value"], old["valueSchemaId"], old["valueSchemaVersion"]) == ({"id": 1}, 7, 1)
    assert new["value"] == {
        "id": 2**60 + 1,
        "at": "2013-01-01T05:00:00Z",
        "day": "2013-01-02T00:00:00Z",
        "opens": "3600.5s",
        "price": "12345678901234567890.12",
        "blob": "/wA=",
        "share": "Infinity",
    }


def test_an_unknown_schema_id_is_never_guessed():
    shown = show(write_avro(FIRST, 9, {"id": 1}), AVRO)
    assert (shown["valueForm"], shown["valueSchemaId"]) == ("hex", 9)
    assert "isn't among the versions" in shown["valueNote"]


def test_an_avro_value_as_it_is_shown_is_encoded_to_the_bytes_of_another_library():
    raw = write_avro(ORDER, 8, AN_ORDER)
    assert parse(json.dumps(show(raw, AVRO)["value"]), AVRO, InputFlags()).value == raw


def test_an_id_in_a_header_is_read_and_goes_when_the_value_is_encoded_again():
    raw = write_avro(ORDER, 8, AN_ORDER)
    shown = show(raw[5:], AVRO, headers=(("__value_schema_id", raw[:5]),))
    assert parse(shown, AVRO).value == raw[5:]
    del shown["valueBase64"]
    assert (parse(shown, AVRO).value, parse(shown, AVRO).headers) == (raw, ())


def test_protobuf_is_encoded_and_decoded_with_its_frame():
    text = 'syntax = "proto3"; message A { int64 n = 1; bytes b = 2; map<int32, bool> m = 3; }'
    schemas, value = (
        RecordSchemas(Schema(format="Protobuf", definition=text, framing="Confluent", schema_id=4)),
        {"n": 1, "b": "/w==", "m": {"2": True}},
    )
    raw = parse({"value": value}, schemas).value
    assert raw == bytes.fromhex("0000000004 00 0801 1201ff 1a0408021001")
    assert show(raw, schemas)["value"] == value
    with pytest.raises(InputLineError, match='no field named "x"'):
        parse({"value": {"x": 1}}, schemas)


def test_protobufs_own_json_is_taken_and_a_mistake_is_named_by_its_field():
    text = """syntax = "proto3"; import "google/protobuf/any.proto"; import "google/protobuf/field_mask.proto";
        message A { int64 order_id = 1; google.protobuf.Any any = 2;
        oneof o { google.protobuf.FieldMask m = 3; A a = 4; } }
    """
    schemas = RecordSchemas(Schema(format="Protobuf", definition=text))
    raw = parse({"value": {"any": {"@type": "x/A", "orderId": "5"}, "m": "a,b"}}, schemas).value
    assert raw == b"\x12\x09\n\3x/A\x12\2\x08\5\x1a\6\n\1a\n\1b"
    for value, problem in (
        ({"a": {"any": 5}}, "in a, in any, it isn't a valid google.protobuf.Any"),
        ({"m": "a", "a": {}}, "a second field of the oneof"),
        ({"order_id": 1, "orderId": 2}, "has the field order_id twice"),
    ):
        with pytest.raises(InputLineError, match=problem):
            parse({"value": value}, schemas)


def test_json_that_breaks_its_schema_is_shown_with_a_note_and_refused_as_input():
    assert "doesn't match" in show(b'{"n":"a"}', NUMBERED)["valueNote"]
    assert parse('{"n": 1}', NUMBERED, InputFlags()).value == b'{"n": 1}'
    with pytest.raises(InputLineError, match=r"line 3: the value is refused: at /n.*Write it as JSON"):
        parse('{"n": "a"}', NUMBERED, InputFlags())


def test_any_record_survives_the_round_trip():
    draw = random.Random(1)  # noqa: S311
    pieces = [b"{", b"}", b"[", b"]", b'"a"', b":", b",", b" ", b"1.10", b"1e400", b"9" * 30, b"\xff", b"\0", b"\x1b"]
    pieces += [b'"\\ud800"', b"null", "é\u202e".encode(), b"\r\n", b"-0", b"0.10000000000000000001"]

    def make():
        inner = b"".join(draw.choices(pieces, k=draw.randrange(4)))
        return draw.choice([None, inner, b"[" + inner + b"]", b'{"a":' + inner + b"}"])

    for _ in range(1500):
        raw = RawRecord(2, 0, draw.choice([None, 0, 2**62]), make(), make(), (("h", make()), ("h", make())))
        back = parse(RecordDecoder().decode(raw).as_json())
        assert RawRecord(back.partition, 0, back.timestamp, back.key, back.value, back.headers) == replace(
            raw, timestamp=-1 if raw.timestamp is None else raw.timestamp
        )


def test_damaged_values_and_lines_never_crash():
    draw, raw = random.Random(2), write_avro(ORDER, 8, AN_ORDER)  # noqa: S311
    good = show(raw, AVRO, b"k", (("h", b"1"),))
    odd = [None, True, -1, 2**63, 1e308, "", "NaN", "é", "9999-12-31", "1e999999s", [], [{}], {}, {"name": 1}]
    refused = 0
    for _ in range(600):
        at = draw.randrange(len(raw))
        json.dumps(show(raw[:at] + draw.randbytes(1) + raw[at + draw.randrange(3) :], AVRO), allow_nan=False)
        changed_field = {"value": good["value"] | {draw.choice(list(FIELDS)): draw.choice(odd)}}
        for line in (good | {draw.choice(list(good)): draw.choice(odd)}, changed_field):
            try:
                parse(line, AVRO)
            except InputLineError:
                refused += 1
    assert 600 < refused < 1200


@pytest.mark.parametrize(
    ("line", "problem"),
    [
        ('{"carrier": "UA"}', "it has no value field"),
        ('{"value": 1, "kee": "a"}', "'kee' is unknown"),
        ("}", "it isn't JSON"),
        ('{"value": "zz", "valueForm": "hex"}', "isn't valid hex"),
        ('{"value": {"a": 2}, "valueBase64": "eyJhIjogMX0="}', "value differs from the bytes in valueBase64"),
        ('{"value": 1, "time": "2013-01-01T00:00:00Z"}', "the time field is only for display"),
        ('{"value": 1, "valueTypes": [1]}', "valueTypes has to be an object"),
        ('{"value": 1, "headers": {"a": "b"}}', "headers has to be a list"),
    ],
)
def test_a_doubtful_line_is_refused_with_its_number(line, problem):
    with pytest.raises(InputLineError, match=f"^line 3: .*{problem}"):
        parse(line)


def test_a_key_ends_at_the_first_separator_and_a_line_needs_one():
    record = parse("a:b:c", flags=InputFlags(separator=":"))
    assert (record.key, record.value) == (b"a", b"b:c")
    with pytest.raises(InputLineError, match="it has no ':'"):
        parse("abc", flags=InputFlags(separator=":"))


@pytest.mark.parametrize(
    ("mark", "encoding"), [("", "utf-8"), ("\ufeff", "utf-8"), ("\ufeff", "utf-16-le"), ("\ufeff", "utf-16-be")]
)
@pytest.mark.parametrize("size", [1, 3, 100])
def test_lines_are_the_same_however_they_are_saved_and_arrive(mark, encoding, size):
    data, splitter = f"{mark}aé\r\n\n😀\u2028b\nlast".encode(encoding), LineSplitter()
    chunks = [data[at : at + size] for at in range(0, len(data), size)]
    lines = [line for chunk in (*chunks, b"") for line in splitter.split(chunk)]
    assert lines == [(1, "aé"), (2, ""), (3, "😀\u2028b"), (4, "last")]


def test_a_short_first_line_is_not_kept_waiting():
    assert list(LineSplitter().split(b"a\n")) == [(1, "a")]


def test_a_short_first_line_that_arrives_byte_by_byte_is_not_kept_waiting():
    splitter = LineSplitter()

    lines = [line for chunk in (b"a", b"\n") for line in splitter.split(chunk)]

    assert lines == [(1, "a")]


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be", "utf-32", "utf-32-le", "utf-32-be"])
@pytest.mark.parametrize("word", ["order", "заказ", "中", "中上中", "上海", "Њива"])
def test_utf_32_and_unmarked_utf_16_are_refused_before_any_record(encoding, word):
    lines = LineSplitter().split(f"{word}\n{word}\n".encode(encoding))

    with pytest.raises(InputLineError, match=r"it (contains a zero byte|isn't valid UTF-8).*save the input in UTF-8"):
        next(lines)


@pytest.mark.parametrize(
    ("second", "problem"),
    [
        ("café\n".encode("latin-1"), "isn't valid UTF-8"),
        (b"one\rtwo\r", "contains a carriage return"),
    ],
)
def test_a_line_that_would_be_misread_is_refused_after_those_before_it(second, problem):
    lines = LineSplitter().split(b"fine\n" + second + b"\n")
    assert next(lines) == (1, "fine")
    with pytest.raises(InputLineError, match=f"line 2: it {problem}"):
        next(lines)


def test_a_zero_byte_later_in_a_stream_is_refused_after_the_lines_before_it():
    splitter = LineSplitter()
    assert list(splitter.split(b"first\n")) == [(1, "first")]

    lines = splitter.split(b"fine\n" + "appended\n".encode("utf-16-le"))

    assert next(lines) == (2, "fine")
    with pytest.raises(InputLineError, match="line 3: it contains a zero byte"):
        next(lines)


def test_joined_files_leave_no_byte_order_mark_in_a_key():
    assert list(LineSplitter().split("a:1\n".encode("utf-8-sig") * 2)) == [(1, "a:1"), (2, "a:1")]


def name_place(prefix, topic=b"orders", partition=b"2", offset=b"17"):
    return [(f"{prefix}topic", topic), (f"{prefix}partition", partition), (f"{prefix}offset", offset)]


@pytest.mark.parametrize(
    "headers",
    [
        [*name_place("__connect.errors."), ("__connect.errors.exception.message", b"Bad: card")],
        [*name_place("__dlq.errors."), ("__dlq.errors.message", b"Bad: card")],
        [("sluice-dead-letter-source", b"orders/2/17"), ("sluice-dead-letter-reason", b"Bad: card")],
        [
            *name_place("kafka_dlt-original-", partition=(2).to_bytes(4), offset=(17).to_bytes(8)),
            ("kafka_dlt-exception-message", b"earlier"),
            *name_place("kafka_dlt-original-", b"retry", bytes(4), bytes(8)),
            ("kafka_dlt-exception-fqcn", b"Wrapper"),
            ("kafka_dlt-exception-cause-fqcn", b"Bad"),
            ("kafka_dlt-exception-message", b"card"),
        ],
        [
            *name_place("kafka_original-", partition=(2).to_bytes(4), offset=(17).to_bytes(8)),
            *name_place("kafka_dlt-original-", b"retry", bytes(4), bytes(8)),
            ("kafka_dlt-exception-message", b"Bad: card"),
        ],
        [
            *name_place("dead-letter-", b"retry"),
            ("dead-letter-reason", b"Bad: card"),
            *name_place("dead-letter-"),
            ("dead-letter-reason", b"earlier"),
        ],
    ],
)
def test_a_dead_letter_has_its_first_origin_and_its_latest_reason(headers):
    assert read_failure(headers) == RecordFailure("orders", 2, 17, "Bad: card")
