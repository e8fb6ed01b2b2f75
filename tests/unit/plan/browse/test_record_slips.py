"""``topic produce`` refuses lines that are obviously slips, and takes those that only resemble one."""

import json

import pytest

from sluice.plan.browse.decoding import RecordDecoder, RecordSchemas
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.record_input import InputFlags, InputLineError, RecordParser
from sluice.schema.schema import Schema

COLON, KEY, JSON = {"separator": ":"}, {"key": "order-17"}, {"is_json": True}
PRINTED = json.dumps(RecordDecoder().decode(RawRecord(0, 0, 0, b"a", b"b")).as_json())
NUMBERED = [RawRecord(0, number, 0, number.to_bytes(8), b"\xff") for number in range(3)]


def parse(line, flags, schemas=None, sample=()):
    record = RecordParser(InputFlags(**flags), schemas or RecordSchemas(), sample=sample).parse(1, line)
    return record.key, record.value


@pytest.mark.parametrize(
    ("line", "flags", "problem"),
    [
        *(
            (line, flags, "continues on the next line.*jq -c")
            for line in ("{", "[ ")
            for flags in ({}, KEY, COLON, JSON)
        ),
        ('{"id": 17,', {}, "continues on the next line"),
        ('[{"id": 17}', {}, "continues on the next line"),
        ("order-17:{", COLON, "continues on the next line"),
        ('<?xml version="1.0"?>', {}, "the XML document continues"),
        ('{"id":17}:{"name":"Ann"}', COLON, "would be cut at the ':'.*choose a separator"),
        ('"a:b":1', COLON, "would be cut"),
        ('{"name":"Ann"}', COLON, "without a key before it"),
        *((line, COLON, "isn't a tombstone.*--input json") for line in ("a:", "a:null", "a: NULL")),
        ("null", KEY, "isn't a tombstone"),
        *((line, COLON, "isn't the same as no key") for line in (":b", "null:b")),
        ("b", {"key": ""}, "the key is empty"),
        ("a : b", COLON, "starts or ends with a space"),
        *(("b", {"key": key}, "invisible character") for key in ("a\r", "\ufeffa")),
        ('{"key": "a", "value": null}', {}, "add --input json"),
        (PRINTED, {}, "add --input json"),
        ("2026-11-01T02:14:07.120Z  2:9035  key=a  b", {}, "use topic tail -o json"),
        ("""'{"id": 17}' """, {}, "shell quotes"),
        ("0x1:b", COLON | {"hex": True}, "two hexadecimal digits"),
    ],
)
def test_a_slip_is_refused_with_its_remedy(line, flags, problem):
    with pytest.raises(InputLineError, match=problem):
        parse(line, flags)


def test_indented_json_is_named_as_the_cause_in_a_topic_with_a_schema():
    with pytest.raises(InputLineError, match="continues on the next line"):
        parse("{", {}, RecordSchemas(Schema(format="JSONSchema", definition="{}")))


@pytest.mark.parametrize(
    ("line", "flags", "record"),
    [
        ("[INFO] started", {}, (None, b"[INFO] started")),
        ("{broken", {}, (None, b"{broken")),
        ("null", {}, (None, b"null")),
        ('{"key": "a", "value": 1}', {}, (None, b'{"key": "a", "value": 1}')),
        ('{"id":17}\t{"a":1}', {"separator": "\t"}, (b'{"id":17}', b'{"a":1}')),
        ("[1]:[2]", COLON, (b"[1]", b"[2]")),
        ("0xab:0xcd", COLON, (b"0xab", b"0xcd")),
        ("0xab:0xcd", COLON | {"hex": True}, (b"\xab", b"\xcd")),
        ('{"key": "", "value": "null"}', JSON, (b"", b"null")),
        ('{"value": "{"}', JSON, (None, b"{")),
    ],
)
def test_a_line_that_only_resembles_a_slip_is_written(line, flags, record):
    assert parse(line, flags) == record


@pytest.mark.parametrize(
    ("line", "flags", "problem"),
    [
        ("17:a", COLON, "keys are binary, such as 0x0000000000000002.*add --hex"),
        ("0x0000000000000011:a", COLON, "key would be written as text.*add --hex"),
        ("0xff", {}, "value would be written as text"),
        ('{"key": "17", "value": null}', JSON, 'keys are binary.*"keyForm": "hex"'),
    ],
)
def test_text_is_refused_where_the_topic_has_bytes(line, flags, problem):
    with pytest.raises(InputLineError, match=problem):
        parse(line, flags, sample=NUMBERED)


def test_text_is_written_among_bytes_if_its_form_is_stated():
    assert parse('{"key": "17", "keyForm": "text", "value": null}', JSON, sample=NUMBERED) == (b"17", None)


def test_a_key_that_is_a_string_by_its_schema_needs_no_quotes():
    schemas = RecordSchemas(key=Schema(format="Avro", definition='"string"', framing="Confluent", schema_id=7))
    assert parse("b", {"key": "17"}, schemas) == parse("b", {"key": '"17"'}, schemas) == (b"\0\0\0\0\7\x0417", b"b")
