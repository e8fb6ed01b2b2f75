"""``topic produce`` writes an enum or a time with the meaning that it was given, or refuses the line."""

import json

import pytest

from sluice.plan.browse.decoding import RecordDecoder, RecordSchemas
from sluice.plan.browse.encoding import list_encodings
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.record_input import InputFlags, InputLineError, RecordParser
from sluice.schema.avro_encoding import encode_number
from sluice.schema.record_schema_version_lookup import VersionFinder
from sluice.schema.schema import Schema


def make_orders(values):
    order = "message Order { Status status = 1; repeated Item items = 2; map<bool, Status> flags = 3; }"
    rest = f"message Item {{ Status status = 1; }} enum Status {{ {values} }}"
    return Schema(format="Protobuf", definition=f'syntax = "proto3"; package shop; {order} {rest}')


SOURCE = make_orders("NEW = 0; PAID = 1; SENT = 2;")
RENUMBERED = make_orders("STATUS_SENT = 0; STATUS_NEW = 1; STATUS_PAID = 2;")
ORDER = {"status": "PAID", "items": [{"status": "NEW"}, {"status": "SENT"}], "flags": {"true": "PAID"}}


def produce(schema, line):
    return RecordParser(InputFlags(is_json=True), RecordSchemas(schema)).parse(1, json.dumps(line)).value


def show(schema, raw):
    return RecordDecoder(RecordSchemas(schema)).decode(RawRecord(0, 0, 1000, None, raw, ()))


def tail(schema, raw):
    """The line of ``-o json`` without the value's bytes."""
    return {name: part for name, part in show(schema, raw).as_json().items() if name != "valueBase64"}


def read_names(schema, line):
    return json.loads(show(schema, produce(schema, line)).value.format_for_people().replace("STATUS_", ""))


@pytest.fixture
def line():
    return tail(SOURCE, produce(SOURCE, {"value": ORDER}))


def test_enums_stay_numbers_in_the_line_and_keep_their_names_in_another_schema(line):
    assert line["value"] == {"status": 1, "items": [{"status": 0}, {"status": 2}], "flags": {"true": 1}}
    assert line["valueTypes"]["/status"] == line["valueTypes"]["/flags/true"] == "shop.Status.PAID=1"
    assert read_names(RENUMBERED, line) == ORDER


def test_enums_keep_their_names_when_the_items_of_a_list_have_moved(line):
    del line["value"]["items"][0]
    assert read_names(RENUMBERED, line)["items"] == [{"status": "SENT"}]


def test_enums_keep_their_names_in_a_line_with_only_the_value_and_its_types(line):
    line["value"]["status"] = "STATUS_NEW"
    assert read_names(RENUMBERED, {name: line[name] for name in ("value", "valueTypes")}) == ORDER | {"status": "NEW"}


def test_the_enums_of_a_key_keep_their_names(line):
    fields = {"key": line["value"], "keyForm": "Protobuf", "keyTypes": line["valueTypes"], "value": None}
    record = RecordParser(InputFlags(is_json=True), RecordSchemas(key=RENUMBERED)).parse(1, json.dumps(fields))
    assert record.key == produce(RENUMBERED, line)


def test_an_edited_number_works_in_the_same_schema_and_is_refused_in_one_with_other_numbers(line):
    line["value"]["status"] = 2
    assert read_names(SOURCE, line)["status"] == "SENT"
    with pytest.raises(
        InputLineError, match="status is 2, but the line comes from a schema that numbers this enum differently"
    ):
        produce(RENUMBERED, line)


def test_a_name_that_the_target_lacks_is_refused(line):
    with pytest.raises(InputLineError, match="status is PAID, which doesn't exist in the topic's schema"):
        produce(make_orders("NEW = 0; CANCELLED = 1; SENT = 2;"), line)


def test_bytes_that_the_target_reads_as_another_name_are_refused():
    raw = produce(SOURCE, {"value": ORDER})
    whole = show(SOURCE, raw).as_json()
    assert produce(make_orders("STATUS_NEW = 0; STATUS_PAID = 1; STATUS_SENT = 2;"), whole) == raw
    with pytest.raises(InputLineError, match=r"/status is PAID, .* as STATUS_NEW\. Remove valueBase64"):
        produce(RENUMBERED, whole)


def test_bytes_whose_number_has_no_name_in_the_target_are_refused_if_it_has_that_name_elsewhere():
    whole = show(SOURCE, produce(SOURCE, {"value": {"status": "PAID"}})).as_json()
    with pytest.raises(InputLineError, match="Remove valueBase64"):
        produce(make_orders("NEW = 0; PAID = 5;"), whole)


def make_times(unit, *, optional=False, word="logicalType"):
    time = {"type": "long", word: unit}
    fields = [{"name": "at", "type": ["null", time] if optional else time}]
    return Schema(format="Avro", definition=json.dumps({"type": "record", "name": "Order", "fields": fields}))


@pytest.mark.parametrize("optional", [False, True])
@pytest.mark.parametrize(
    ("unit", "number"),
    [
        ("timestamp-millis", 1798624800),
        ("timestamp-millis", 1798624800.0),
        ("local-timestamp-micros", 1798624800),
        ("timestamp-micros", 1798624800_000),
        ("timestamp-nanos", 1798624800_000_000),
    ],
)
def test_a_time_in_a_coarser_unit_is_refused_with_a_text_that_works(unit, number, optional):
    schema = make_times(unit, optional=optional)
    with pytest.raises(InputLineError, match=r'Order\.at: .* it is 1970-01-.* such as "2026-12-30T10:00:00Z"'):
        produce(schema, {"value": {"at": number}})
    assert read_names(schema, {"value": {"at": "2026-12-30T10:00:00Z"}}) == {"at": "2026-12-30T10:00:00Z"}


@pytest.mark.parametrize("number", [0, -1, 86_400_000, 1798624800_000])
def test_other_numbers_are_written_as_they_are(number):
    assert produce(make_times("timestamp-millis"), {"value": {"at": number}}) == encode_number(number)


@pytest.mark.parametrize("number", [1798624800, 1798624800_000_000])
@pytest.mark.parametrize(
    "schema", [make_times("timestamp-millis"), make_times("io.debezium.time.Timestamp", word="connect.name")]
)
def test_a_time_that_tail_has_shown_is_never_refused(schema, number):
    assert produce(schema, tail(schema, encode_number(number))) == encode_number(number)


def test_a_search_can_still_look_for_a_key_with_such_a_time():
    finder = VersionFinder(make_times("timestamp-millis"))
    assert list_encodings('{"at": 1798624800}', finder, with_bare=True) == [encode_number(1798624800)]
