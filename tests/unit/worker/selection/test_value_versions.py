"""Each value is validated and read with the version of the schema that wrote it."""

import json
from dataclasses import replace

import pytest

from sluice.kafka.records.columns import BatchColumns, scan_columns
from sluice.kafka.records.compression import NONE
from sluice.schema.format_interface import MisfitError
from sluice.schema.framing import Frame, read_frame
from sluice.schema.schema import Schema
from sluice.worker.errors import InvalidRecordError
from sluice.worker.selection.deduplication import make_id_reader
from sluice.worker.selection.expression_match import find_named_fields
from sluice.worker.selection.record_rules import ExpressionRule, RecordRules, ValueRule
from tests.unit.kafka.records.sample_batches import build_batch, read_single_batch
from tests.unit.worker.selection.source_logs import SourceBatch, log_bytes, pieces_of, rows_of
from tests.unit.worker.selection.values import (
    HEADER,
    by_guid,
    encode,
    guid_of,
    in_front,
    make_validator,
    order,
    with_versions,
)

AMOUNTS = order(id="long", amount="long")
NOTE = {"name": "note", "type": ["null", "string"], "default": None}
PAYLOAD = encode(AMOUNTS, {"id": 7, "amount": 500})


def state(*symbols):
    return order(state={"type": "enum", "name": "State", "symbols": symbols})


def select(schema, cel, *records, on_error="Fail"):
    """The places of the records, each a value with its headers, that the expression selects."""
    rows = [(b"%d" % place, value, headers, 0) for place, (value, headers) in enumerate(records)]
    rules = RecordRules(expression=ExpressionRule(cel, False, on_error), read_by=schema)
    return [int(row[0]) for row in rows_of(pieces_of(log_bytes([SourceBatch(rows, NONE)]), rules))]


@pytest.mark.parametrize(
    ("old", "value", "new", "cel"),
    [
        (
            state("NEW", "SHIPPED"),
            {"state": "SHIPPED"},
            state("NEW", "CANCELLED", "SHIPPED"),
            "value.state == 'SHIPPED'",
        ),
        (AMOUNTS, {"id": 7, "amount": 500}, order(amount="long", id="long"), "value.id == 7 && value.amount == 500"),
        (order(paid="boolean"), {"paid": False}, order(paid=["null", "boolean"]), "value.paid == false"),
        (AMOUNTS, {"id": 7, "amount": 500}, order(NOTE, id="long", amount="long"), "value.note == null"),
    ],
)
def test_an_old_value_keeps_its_meaning_with_the_id_in_front_or_in_a_header(old, value, new, cel):
    schema, payload = with_versions({1: old, 2: new}), encode(old, value)
    records = [
        (in_front(1) + payload, []),
        (payload, [("a", None), (HEADER, by_guid(2)), ("b", b"x" * 200), (HEADER, by_guid(1))]),
        (payload, [(HEADER, in_front(1)), (f"{HEADER}2", by_guid(2))]),
        (by_guid(1) + payload, [(HEADER, None)]),
    ]
    assert [make_validator(schema)(*record) for record in records] == [None] * 4
    assert select(schema, f"{cel} && schemaId == 1 && schemaVersion == 1", *records) == [0, 1, 2, 3]


def test_an_unknown_id_is_never_guessed_and_can_be_selected():
    schema = with_versions({1: AMOUNTS})
    records = [(in_front(1) + PAYLOAD, []), (None, []), (PAYLOAD, [(HEADER, by_guid(9))]), (in_front(9) + PAYLOAD, [])]
    assert "schema id 9, which isn't among the versions" in make_validator(schema)(*records[3])[0]
    with pytest.raises(InvalidRecordError, match=f"offset 2: .* schema GUID {guid_of(9)}, which isn't among"):
        select(schema, "value == null || value.id == 7", *records)
    assert select(schema, "value == null || value.id == 7", *records, on_error="Exclude") == [0, 1]
    assert select(schema, "schemaId == 9", *records) == [3]


def test_an_id_field_is_the_same_in_all_versions():
    swapped = order(amount="long", id="long")
    values = [in_front(1) + PAYLOAD, in_front(2) + encode(swapped, {"id": 7, "amount": 1}), in_front(2) + PAYLOAD]
    columns = scan_columns(
        BatchColumns.of([read_single_batch(build_batch([(None, value, [], 0) for value in values], NONE))]), "t-0"
    )
    read_ids = make_id_reader(RecordRules(id_field=("id",), read_by=with_versions({1: AMOUNTS, 2: swapped})))
    _, hashes = read_ids(columns, columns.offsets >= 0)
    assert hashes[0] == hashes[1] != hashes[2]


def test_a_batch_with_hundreds_of_different_ids_has_each_record_counted():
    values = [in_front(number if number % 3 else 1) + PAYLOAD for number in range(2, 400)] + [b"", b"\0", b"{}"]
    rules = RecordRules(values=ValueRule(with_versions({1: AMOUNTS}), "Skip"))
    pieces = pieces_of(log_bytes([SourceBatch([(None, value, [], 0) for value in values], NONE)]), rules)
    valid = values.count(in_front(1) + PAYLOAD)
    assert [row[1] for row in rows_of(pieces)] == [in_front(1) + PAYLOAD] * valid
    assert sum(piece.invalid for piece in pieces) == len(values) - valid


@pytest.mark.parametrize(
    ("framing", "value", "headers", "hint"),
    [
        ("Confluent", bytes(8) + b"\7" + PAYLOAD, [], "Apicurio's 8-byte id"),
        ("Confluent", PAYLOAD, [("apicurio.value.globalId", bytes(8))], "Apicurio's headers"),
        ("Confluent", b"\3\0" + b'"' * 16 + PAYLOAD, [], "AWS Glue's registry"),
        ("None", b"\xc3\1" + b"\7" * 8 + PAYLOAD, [], "Avro's single-object encoding"),
        ("None", in_front(1) + PAYLOAD, [], "set framing: Confluent"),
        ("Confluent", PAYLOAD, [(HEADER, by_guid(1))], "its schema id is in a header: set spec.schema.versions"),
    ],
)
def test_a_framing_that_isnt_read_is_named(framing, value, headers, hint):
    assert (
        hint
        in make_validator(Schema(format="Avro", definition=json.dumps(AMOUNTS), framing=framing))(value, headers)[0]
    )


def test_a_schema_without_versions_ignores_headers_as_it_always_did():
    assert (
        make_validator(Schema(format="Avro", definition=json.dumps(AMOUNTS)))(PAYLOAD, [(HEADER, by_guid(9))]) is None
    )
    framed = make_validator(Schema(format="Avro", definition=json.dumps(AMOUNTS), framing="Confluent", schema_id=1))
    assert framed(in_front(1) + PAYLOAD, [(HEADER, by_guid(9))]) is None


def test_bytes_behind_a_frame_have_no_length():
    assert (
        make_validator(Schema(format="Avro", definition='"bytes"', framing="Confluent"))(in_front(1) + b"hello") is None
    )


def test_json_is_selected_behind_the_topics_framing_even_if_it_is_invalid():
    schema = Schema(format="JSONSchema", definition='{"required": ["id"]}', framing="Confluent")
    assert select(schema, "value.n == 2", (in_front(1) + b'{"n": 1}', []), (in_front(5) + b'{"n": 2}', [])) == [1]


def test_another_protobuf_message_of_the_same_file_is_invalid():
    text = 'syntax = "proto3"; message Order { int64 id = 1; } message Refund { int64 cents = 1; }'
    schema = with_versions({1: text}, "Protobuf")
    records = [(in_front(1) + b"\0\x08\7", []), (b"\x08\7", [(HEADER, by_guid(1) + b"\0")])]
    assert select(schema, "value.id == 7", *records) == [0, 1]
    assert "a message type of schema id 1 that differs" in make_validator(schema)(in_front(1) + b"\2\2\x08\7")[0]


@pytest.mark.parametrize(
    ("indexes", "encoded"), [((0,), b"\0"), ((1,), b"\2\2"), ((0, 0), b"\4\0\0"), ((70,), b"\2\x8c\1")]
)
def test_protobufs_indexes_follow_the_id(indexes, encoded):
    assert Frame(7, indexes).encode() == in_front(7) + encoded
    assert read_frame(in_front(7) + encoded + b"rest", indexed=True) == (Frame(7, indexes), 5 + len(encoded))
    with pytest.raises(MisfitError):
        read_frame(in_front(7) + encoded[:-1], indexed=True)


@pytest.mark.parametrize(
    ("cel", "fields"),
    [
        ("value != null && has(value.a) && value . b.c > 1", {"a", "b"}),
        ("key == 'a'", set()),
        ("value.size() > 1", None),
        ("value.all(name, name != 'a')", None),
        ("value.size // why\n () > 1", None),
        ("value.a == 1 && 'b' in value", None),
        ("value[key] == 1", None),
    ],
)
def test_only_fields_that_an_expression_can_see_are_decoded(cel, fields):
    assert find_named_fields(cel) == fields


def test_versions_are_stored_compressed_and_come_back_the_same():
    fields = [{"name": f"field{number}", "type": "long", "doc": f"{number**7}"} for number in range(1000)]
    schema = with_versions({number: order(*fields[: 900 + number]) for number in range(40)}, imports=(("a", "b"),))
    schema = replace(schema, key_versions=schema.versions[:1])
    stored = json.dumps(schema.as_json())
    assert len(stored) < 2 * len(schema.definition)
    assert Schema.read(json.loads(stored)) == schema
