"""Schemas: one that isn't is told with its place; values are told why they are invalid, and without their content."""

import json
from dataclasses import replace
from typing import Any

import pytest

from sluice.api.schema import TopicSchema
from sluice.manifests.names import content_hash
from sluice.schema.schema import Schema, find_schema_error
from tests.unit.worker.selection.values import make_validator

ORDER = {
    "type": "object",
    "required": ["id"],
    "properties": {"id": {"type": "integer"}, "at": {"type": "string", "format": "date-time"}},
}


def said(definition: Any, **more: str) -> TopicSchema:
    text = definition if isinstance(definition, str) else json.dumps(definition)
    return TopicSchema.model_validate({"format": "JSONSchema", "definition": text, **more})


@pytest.mark.parametrize(
    ("definition", "told"),
    [
        ("{", "it isn't JSON"),
        ("[]", "it has to be an object"),
        ({"properties": {"a": {"minimum": "x"}}}, "at /properties/a/minimum: "),
        ({"properties": {"a": {"pattern": "(?=a)b"}}}, "at /properties/a/pattern: "),
        ({"$ref": "#/$defs/none"}, "/$defs/none"),
        ({"$ref": "http://localhost:1/schema.json"}, "references are never fetched"),
        ({"$schema": "http://json-schema.org/draft-99/schema#"}, "draft-99"),
    ],
)
def test_what_is_no_schema_is_told_where(definition: Any, told: str) -> None:
    found = find_schema_error(said(definition))
    assert found is not None
    assert told in found


def test_a_valid_value_is_told_nothing_of_and_an_invalid_one_without_its_content_unless_asked() -> None:
    judged = make_validator(Schema.of(said(ORDER)))
    assert judged(b'{"id": 1, "at": "2026-11-25T08:00:00Z"}') is None
    found = judged(b'{"id": "secret"}')
    assert found is not None
    assert found[0] == "it doesn't match the schema at /properties/id/type"
    assert found[1] == 'at /id: "secret" is not of type "integer"'
    assert judged(b'{"id": 1, "at": "yesterday"}') is not None


@pytest.mark.parametrize("value", [b"", b"\xff\xfe", b"{", b"nan", b'{"id": 1} trailing', b"[" * 2000])
def test_whatever_bytes_come_they_are_invalid_and_no_error(value: bytes) -> None:
    assert make_validator(Schema.of(said(ORDER)))(value) is not None


AVRO = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}


def test_avro_is_told_as_json_schema_is() -> None:
    assert find_schema_error(said(AVRO, format="Avro")) is None
    assert find_schema_error(said({"type": "recrd"}, format="Avro")) == (
        "spec.schema.definition isn't a valid Avro schema: there is no type recrd; define it before it is used, or"
        " add it to imports"
    )
    judged = make_validator(Schema.of(said(AVRO, format="Avro", framing="Confluent")))
    assert judged(b"\0\0\0\0\x07\2") is None
    found = judged(b"\0\0\0\0\x07")
    assert found is not None
    assert found[0] == "it ends before all fields of the schema were read (written with schema id 7)"


@pytest.mark.parametrize(
    ("format_", "definition", "value"), [("Avro", AVRO, b"\2"), ("JSONSchema", ORDER, b'{"id": 1}')]
)
def test_where_the_topic_says_the_schemas_id_values_of_others_are_invalid(
    format_: str, definition: Any, value: bytes
) -> None:
    any_id = said(definition, format=format_, framing="Confluent")
    seven = any_id.model_copy(update={"schema_id": 7})
    judged = make_validator(Schema.of(seven))
    assert judged(b"\0\0\0\0\x07" + value) is None
    found = judged(b"\0\0\0\0\x05" + value)
    assert found is not None
    assert found[0] == "it was written with schema id 5, and the topic's schema has 7"
    assert Schema.of(seven).hash != Schema.of(any_id).hash


def test_what_a_schema_doesnt_say_earlier_releases_arent_told() -> None:
    plain = Schema(format="JSONSchema", definition="{}")
    assert plain.as_json() == {"format": "JSONSchema", "definition": "{}", "framing": "None"}
    assert Schema.read(replace(plain, schema_id=0).as_json()).schema_id == 0
    assert plain.hash == content_hash(["JSONSchema", "{}", "None"])


def test_behind_confluents_prefix_and_only_there() -> None:
    judged = make_validator(Schema.of(said(ORDER, framing="Confluent")))
    assert judged(b"\0\0\0\0\x07" + b'{"id": 1}') is None
    for value in (b'{"id": 1}', b"\0\0\0", b"\x01\0\0\0\x07" + b'{"id": 1}'):
        found = judged(value)
        assert found is not None
        assert "framing: Confluent" in found[0]
    found = judged(b"\0\0\0\0\x07" + b"{}")
    assert found is not None
    assert "schema id 7" in found[0]
