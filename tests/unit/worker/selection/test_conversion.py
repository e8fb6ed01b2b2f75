"""Records whose schema ids are translated, or whose values are migrated, as other libraries read them afterwards."""

import json
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sluice.kafka.record_errors import RefusedError
from sluice.kafka.records.compression import NONE
from sluice.schema.schema import Schema, VersionMapping
from sluice.worker.errors import InvalidRecordError
from sluice.worker.selection import schema_conversion
from sluice.worker.selection.record_rules import DeadLetterTopic, RecordRules, ValueRule
from sluice.worker.selection.selected_batches import OutputBatch
from tests.unit.worker.selection.conversions import NEW, OLD, SOURCE, TARGET, convert
from tests.unit.worker.selection.source_logs import SourceBatch, log_bytes, pieces_of, rows_of
from tests.unit.worker.selection.values import HEADER, by_guid, encode, guid_of, in_front, order, with_versions

DEAD = DeadLetterTopic("dead", "id", 10**6, "ns/job")


def map_id(old, new, by, **more):
    return VersionMapping(version=old, by=by, **{"from_id": old, "from_guid": guid_of(old), "to_id": new, **more})


def write_record(place, number, payload, key_id, has_guids=True):
    """A record whose key and value have their ids in front or in headers."""
    other = ("trace", b"t")
    if place == "front":
        return in_front(key_id) + b"key", None if payload is None else in_front(number) + payload, [other], 5
    name = by_guid if has_guids else in_front
    named = [] if payload is None else [(HEADER, name(number))]
    return b"key", payload, [*named, other, ("__key_schema_id", name(key_id))], 5


records = st.tuples(
    st.sampled_from(["front", "header"]),
    st.sampled_from([1, 2, 3]),
    st.none() | st.builds(lambda size: "x" * size, st.sampled_from([0, 20, 27, 57, 60, 8160, 8200])),
)


@settings(derandomize=True, max_examples=60)
@given(st.lists(records, min_size=1, max_size=9), st.booleans(), st.booleans(), st.booleans())
def test_ids_stay_in_their_place_and_dead_letters_keep_their_bytes(drawn, migrates, has_guids, marks):
    rows, expected, invalid = [], [], []
    for place, number, text in drawn:
        value = {"id": 7, "text": text}
        payload = None if text is None else encode(OLD if number == 1 else NEW, value)
        rows.append(write_record(place, number, payload, 5))
        if number == 3 and text is not None:
            invalid.append(rows[-1])
            continue
        payload = encode(NEW, value) if migrates and text is not None else payload
        expected.append(write_record(place, 12 if migrates else number + 10, payload, 15, has_guids))
    pairs = [(1, 12, "Rules"), (2, 12, "Rules")] if migrates else [(1, 11, "Id"), (2, 12, "Id")]
    mappings = [
        map_id(old, new, by, to_guid=guid_of(new) if has_guids else None, key=old == 5)
        for old, new, by in (*pairs, (5, 15, "Id"))
    ]
    values = ValueRule(TARGET, "DeadLetter", dead_letters=DEAD)
    pieces = convert(rows, *mappings, values=values, mark="ns/job" if marks else None)
    assert [(k, v, headers[:-3] if marks else headers, t) for k, v, headers, t in rows_of(pieces)] == expected
    letters = rows_of([OutputBatch(view, count, 0) for piece in pieces for view, count in piece.letters])
    assert [(k, v, headers[:-3], t) for k, v, headers, t in letters] == invalid
    assert pieces[-1].next_offset == len(rows)


def test_without_validation_the_first_record_that_cant_be_converted_ends_the_replay():
    good = encode(OLD, {"id": 7, "text": ""})
    rows = [(None, value, [], 0) for value in (in_front(1) + good, in_front(2) + good, in_front(1))]
    with pytest.raises(InvalidRecordError, match=r"offset 1: .* ends before all fields .*schema id 2"):
        convert(rows, map_id(1, 12, "Rules"), map_id(2, 12, "Rules"))
    with pytest.raises(InvalidRecordError, match=r"offset 1: .* doesn't include the version.*target\.migrations"):
        convert(rows, map_id(1, 11, "Id"), map_id(2, None, "Invalid"))


def test_a_translation_looks_at_payloads_only_with_validation():
    rows = [(None, in_front(1) + b"\xff", [], 0)]
    assert rows_of(convert(rows, map_id(1, 11, "Id"))) == [(None, in_front(11) + b"\xff", [], 0)]
    assert [piece.invalid for piece in convert(rows, map_id(1, 11, "Id"), values=ValueRule(TARGET, "Skip"))] == [1]


def test_a_key_without_a_counterpart_makes_its_record_invalid():
    rows = [(key, None, [], 0) for key in (in_front(5) + b"a", in_front(6) + b"a", b"plain", None)]
    pieces = convert(rows, map_id(1, 11, "Id"), map_id(5, 15, "Id", key=True), values=ValueRule(TARGET, "Skip"))
    assert [row[0] for row in rows_of(pieces)] == [in_front(15) + b"a", None]
    assert [sample.reason[:30] for piece in pieces for sample in piece.samples] == [
        "its key was written with schem",
        "its key has no schema id (keyF",
    ]


def test_an_expression_sees_the_old_shape_and_reveals_no_value():
    cents = order(cents="long")
    cel = "{'id': value.cents / 100, 'text': value.cents == 0 ? 1 : key}"
    rows = [(b"k", in_front(1) + encode(cents, {"cents": number}), [], 0) for number in (700, 0)]
    source, values = with_versions({1: cents, 2: NEW}), ValueRule(TARGET, "Skip")
    pieces = convert(rows, map_id(1, 12, "Expression", cel=cel), source=source, values=values)
    assert [row[1] for row in rows_of(pieces)] == [in_front(12) + encode(NEW, {"id": 7, "text": "k"})]
    assert "the result of its migration doesn't fit" in pieces[-1].samples[0].reason


def test_plain_json_becomes_framed_avro_without_headers_that_name_other_schemas():
    stale = [(HEADER, by_guid(3)), ("apicurio.value.globalId", b"3"), ("trace", b"t")]
    rows = [(None, b'{"id": 7, "text": "a"}', stale, 0)]
    mapping = VersionMapping(version=1, by="Expression", to_id=12, cel="value")
    assert rows_of(convert(rows, mapping, source=Schema(format="JSONSchema", definition="{}"))) == [
        (None, in_front(12) + encode(NEW, {"id": 7, "text": "a"}), stale[2:], 0)
    ]


def test_a_target_without_framing_gets_bare_values():
    payload = encode(OLD, {"id": 7, "text": "a"})
    rows = [(None, in_front(1) + payload, [], 0), (None, payload, [(HEADER, by_guid(1))], 0)]
    pieces = convert(rows, map_id(1, None, "Rules"), target=Schema(format="Avro", definition=json.dumps(NEW)))
    assert rows_of(pieces) == [(None, encode(NEW, {"id": 7, "text": "a"}), [], 0)] * 2


def test_a_migrated_protobuf_value_gets_the_indexes_of_its_message_even_if_it_is_empty():
    old = 'syntax = "proto3"; message Order { int64 id = 1; }'
    new = 'syntax = "proto3"; message Note {} message Order { int64 id = 1; Note note = 2; }'
    source, target = with_versions({1: old}, "Protobuf"), with_versions({12: new}, "Protobuf", message="Order")
    rows = [(None, in_front(1) + b"\0\x08\7", [], 0), (None, b"", [(HEADER, in_front(1) + b"\0")], 0)]
    assert rows_of(convert(rows, map_id(1, 12, "Rules"), source=source, target=target)) == [
        (None, in_front(12) + b"\2\2\x08\7", [], 0),
        (None, b"", [(HEADER, in_front(12) + b"\2\2")], 0),
    ]
    assert rows_of(convert(rows[:1], map_id(1, 11, "Id"), source=source, target=replace(source, schema_id=11))) == [
        (None, in_front(11) + b"\0\x08\7", [], 0)
    ]


def test_values_that_outgrow_the_memory_are_converted_in_parts_or_refused(monkeypatch):
    monkeypatch.setattr(schema_conversion, "_MOST_GROWTH", 100)
    row, mapping = (None, in_front(1) + b"\0\0", [], 0), map_id(1, 12, "Expression", cel="value")
    rules = RecordRules(read_by=SOURCE, read_there=TARGET, mappings=(mapping,))
    assert len(rows_of(pieces_of(log_bytes([SourceBatch([row] * 2, NONE)] * 8), rules))) == 16
    with pytest.raises(RefusedError, match="don't fit in a worker's memory"):
        pieces_of(log_bytes([SourceBatch([row] * 16, NONE)]), rules)


def test_avro_whose_header_names_a_schema_isnt_migrated_by_a_topic_that_reads_no_headers():
    payload = encode(OLD, {"id": 7, "text": "a"})
    rows = [(None, payload, headers, 0) for headers in ([(HEADER, by_guid(9))], [])]
    source, values = Schema(format="Avro", definition=json.dumps(OLD)), ValueRule(TARGET, "Skip")
    pieces = convert(rows, VersionMapping(version=1, by="Rules", to_id=12), source=source, values=values)
    assert rows_of(pieces) == [(None, in_front(12) + encode(NEW, {"id": 7, "text": "a"}), [], 0)]
    assert "its schema id is in a header" in pieces[0].samples[0].reason


def test_a_record_that_grows_past_the_targets_limit_ends_the_replay_and_is_never_skipped():
    row = (None, in_front(1) + encode(OLD, {"id": 7, "text": ""}), [], 0)
    data, rules = log_bytes([SourceBatch([row], NONE)]), RecordRules(values=ValueRule(TARGET, "Skip"))
    rules = replace(rules, read_by=SOURCE, read_there=TARGET, mappings=(map_id(1, 12, "Rules"),))
    with pytest.raises(RefusedError, match=r"offset 0: .* increase max.message.bytes"):
        pieces_of(data, rules, limit=len(data))
