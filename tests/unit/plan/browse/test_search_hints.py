"""A search takes keys as they are shown, and says what it saw if it finds nothing."""

import json
from uuid import UUID

import pytest
from typer.testing import CliRunner

from sluice.cli.main import app
from sluice.plan.browse.decoding import RecordDecoder, RecordSchemas
from sluice.plan.browse.empty_search_hints import describe_extent, describe_sample
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.search_keys import resolve_words
from sluice.plan.browse.search_range import PartitionSpan, ResolvedRange
from sluice.plan.browse.search_selection import SearchSelection
from sluice.schema.schema import Schema
from sluice.schema.schema_text_and_versions import SchemaText, SchemaVersion

APP = (("app", b"checkout-2.1"), ("id", b"\0\0\0\5"))


def make_sample(key, headers=APP):
    return [RawRecord(0, 0, 0, key, b'{"a": 1}', headers)]


@pytest.mark.parametrize(
    ("typed", "key", "hint"),
    [
        ({"keys": ["b"]}, b"order-1", "keys look like order-1"),
        ({"keys": ["17"]}, (5).to_bytes(8), "keys look like 0x0000000000000005. Did you mean 0x0000000000000011?"),
        ({"keys": ["00000011"]}, (5).to_bytes(4), "Did you mean 0x00000011?"),
        ({"keys": [str(UUID(int=255))]}, bytes(16), f"Did you mean 0x{255:032x}?"),
        ({"keys": ["a"]}, b"\xff", "Write bytes as 0x…"),
        ({"keys": ["0xff"]}, b"\xff", "add --hex for these bytes"),
        ({"keys": ["0xff"], "hex": True}, b"\xfe", "keys look like 0xfe"),
        ({"keys": ["Order-1"]}, b'"order-1"', 'Did you mean "\\"order-1\\""?'),
        ({"keys": ['"order 1"']}, b"order 1", "aren't part of the text, so omit them"),
        ({"keys": ["null"]}, b"a", 'use --where "key == null"'),
        (
            {"key_regex": "a"},
            None,
            "there is no key among 1 recent record: --where 'key == null' finds records without one",
        ),
        ({"headers": ["app:checkout-2.1"]}, None, "which have app, id. Did you mean app=checkout-2.1?"),
        ({"headers": ["App=a"]}, None, "Did you mean app=a?"),
        ({"headers": ["app=cart"]}, None, "header app has values such as checkout-2.1"),
        ({"headers": ["id=7"]}, None, "such as 0x00000005. Did you mean 0x00000007?"),
        ({"where": "value.a == 2"}, None, 'a value looks like {"a":1}'),
    ],
)
def test_an_empty_result_comes_with_what_the_records_have_instead(typed, key, hint):
    (said,) = describe_sample(SearchSelection(**typed), [RecordDecoder().decode(one) for one in make_sample(key)])
    assert said.endswith(hint)


def test_the_extent_of_a_topic_has_its_times_and_offsets():
    whole = ResolvedRange(topic_id="", spans=(PartitionSpan(0, 5, 2000), PartitionSpan(1, 0, 0)))
    assert describe_extent(whole, [1_359_676_800_000, 1_357_000_000_000]) == (
        "the topic has records from 2013-01-01T00:26:40Z to 2013-02-01T00:00:00Z, at offsets 5 to 1,999"
    )
    assert (
        describe_extent(ResolvedRange(topic_id="", spans=(PartitionSpan(0, 5, 5),)), [])
        == "the topic has no records any more"
    )


def test_a_word_in_hex_is_bytes_only_where_the_topic_has_bytes():
    typed = SearchSelection(keys=["0xab12"])
    assert resolve_words(typed, RecordSchemas(), make_sample(b"0xcd34")) == typed
    assert resolve_words(typed, RecordSchemas(), make_sample(b"\xcd\x34")).cel == 'keyHex in ["ab12"]'
    both = resolve_words(SearchSelection(keys=["0xab12"], headers=["id=0x05"]), RecordSchemas(), make_sample(b"0xcd34"))
    assert (both.encode(both.keys[0]), both.headers) == (b"0xab12", ["id=0x05"])


def test_a_replay_that_takes_hex_as_text_says_so():
    result = CliRunner().invoke(app, "replay create a --cluster b --source c --target d --key 0x11 -o json")
    assert json.loads(result.stdout)["spec"]["select"] == {"key": {"exact": ["0x11"]}}
    assert "0x11 is compared as text: add --hex" in result.stderr


def test_a_key_with_a_schema_is_searched_in_each_version_that_it_fits():
    versions = tuple(
        SchemaVersion(SchemaText(format="Avro", definition=text), n) for n, text in ((1, '"int"'), (2, '"long"'))
    )
    schemas = RecordSchemas(
        key=Schema(format="Avro", definition='"long"', framing="Confluent", schema_id=2, versions=versions)
    )
    assert resolve_words(SearchSelection(keys=["3"]), schemas, []).keys == ["0x000000000106", "0x000000000206"]
    assert (
        "0x06"
        in resolve_words(SearchSelection(keys=["3"]), schemas, make_sample(b"\6", [("__key_schema_id", b"")])).keys
    )
    with pytest.raises(ValueError, match="--key a doesn't match any version"):
        resolve_words(SearchSelection(keys=["a"]), schemas, [])


@pytest.mark.parametrize(("keys", "refusal"), [(["0011"], "no key.* starts with 0x"), (["0x1"], "two hexadecimal")])
def test_hex_without_valid_bytes_is_refused(keys, refusal):
    with pytest.raises(ValueError, match=refusal):
        SearchSelection(keys=keys, hex=True).check()


def test_the_example_of_a_value_is_one_that_the_schema_can_read():
    decoder = RecordDecoder(RecordSchemas(Schema(format="Avro", definition='"string"')))
    sample = [decoder.decode(RawRecord(0, 0, 0, None, value, ())) for value in (b"\x02a", b"\xff")]
    assert list(describe_sample(SearchSelection(where="value == 'b'"), sample)) == ['a value looks like "a"']
