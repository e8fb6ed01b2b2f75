"""Records taken by an expression: what it sees of them, and what becomes of those of which it says nothing."""

import json
from dataclasses import replace
from datetime import UTC, datetime
from decimal import Decimal
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.cel.expressions import compile_cel
from sluice.engine.replay.assignment import build_record_rules
from sluice.plan.admission.rules import ClusterView, list_refusals
from sluice.plan.records.record_redaction import strip_record_text
from sluice.plan.replay.ledger_key import ledger_key
from sluice.schema.schema import Schema
from sluice.worker.errors import InvalidRecordError
from sluice.worker.selection.record_rules import ExpressionRule, RecordRules
from tests.unit.kafka.records.sample_batches import CODECS, Row
from tests.unit.plan.replay.planning.plan_inputs import spec
from tests.unit.plan.stored_objects import body
from tests.unit.worker.selection.avro_encoding import avro
from tests.unit.worker.selection.source_logs import SourceBatch, keys, log_bytes, pieces_of, rows_of

values = st.none() | st.sampled_from([b'{"n": 1}', b'{"n": 9}', b'{"n": "x"}', b"{}", b"not JSON", b"", b"\xff"])
rows = st.lists(st.tuples(keys, values, st.just([]), st.integers(0, 2**41)), min_size=1, max_size=8)
logs = st.lists(st.builds(SourceBatch, rows, st.sampled_from(CODECS)), min_size=1, max_size=6)


def asked(cel: str, on_error: str = "Fail", *, framed: bool = False) -> RecordRules:
    return RecordRules(expression=ExpressionRule(cel, framed, on_error))


def number(row: Row) -> object:
    """What is in a value, or None if that can't be told."""
    try:
        return json.loads(row[1] or b"")["n"]
    except ValueError, KeyError:
        return None


@given(logs, st.sampled_from(["Exclude", "Include"]))
def test_what_it_holds_for_is_taken_and_the_rest_as_asked(log: list[SourceBatch], on_error: str) -> None:
    everything = [row for laid in log for row in laid.rows]
    expected = [row for row in everything if (n > 5 if isinstance(n := number(row), int) else on_error == "Include")]
    pieces = pieces_of(log_bytes(log), asked("value.n > 5", on_error))
    assert rows_of(pieces) == expected
    assert sum(piece.filtered for piece in pieces) == len(everything) - len(expected)


@pytest.mark.parametrize(
    ("cel", "taken"),
    [
        ("value == null", [1]),
        ("key == null", [2]),
        ("key != null && key.startsWith('cust')", [0]),
        ("'tenant' in headers && headers.tenant == 'acme'", [0]),
        ("timestamp >= timestamp('2001-09-09T01:46:40Z')", [2]),
        ("offset % 2 == 0 && partition == 3", [0, 2]),
        ("value != null && has(value.lines) && value.lines.exists(x, x.sku == 'a')", [0]),
    ],
)
def test_what_it_can_speak_of(cel: str, taken: list[int]) -> None:
    log: list[Row] = [
        (b"customer-7", b'{"lines": [{"sku": "b"}, {"sku": "a"}]}', [("tenant", b"acme")], 0),
        (b"k", None, [], 5),
        (None, b"{}", [("tenant", None)], 10**12),
    ]
    assert rows_of(pieces_of(log_bytes([SourceBatch(log, 0)]), asked(cel))) == [log[index] for index in taken]


def test_a_record_of_which_it_says_nothing_ends_the_replay_and_is_named_without_what_is_in_it() -> None:
    log: list[Row] = [(b"k", b'{"n": 1}', [], 0), (b"k", b'{"n": "secret"}', [], 0), (b"k", b'{"m": 1}', [], 0)]
    with pytest.raises(InvalidRecordError, match=r"t-3, offset 1: .*< can't be applied to string and int") as caught:
        pieces_of(log_bytes([SourceBatch(log, 0)]), asked("value.n < 5"))
    assert "secret" not in str(caught.value)
    with pytest.raises(InvalidRecordError, match=r"offset 0: .*m is missing"):
        pieces_of(log_bytes([SourceBatch(log, 0)]), asked("value.m < 5"))
    with pytest.raises(InvalidRecordError, match="startsWith can't be applied"):
        pieces_of(log_bytes([SourceBatch(log, 0)]), asked("value.n.startsWith('a')"))
    with pytest.raises(InvalidRecordError, match="not true or false"):
        pieces_of(log_bytes([SourceBatch(log, 0)]), asked("value.n"))


@pytest.mark.parametrize("on_error", ["Fail", "Exclude", "Include"])
def test_an_expression_that_is_too_costly_ends_the_replay_whatever_on_error_says(on_error: str) -> None:
    log: list[Row] = [(b"k", b'"a"', [], 0)]
    with pytest.raises(InvalidRecordError, match=r"partition 3, offset 0: .*more than 5,000,000 steps"):
        pieces_of(log_bytes([SourceBatch(log, 0)]), asked("size([value]" + ".map(a, a + a)" * 60 + ") == 1", on_error))


def test_a_failure_marks_the_literal_that_it_quotes_so_that_the_audit_log_leaves_it_out() -> None:
    log: list[Row] = [(b"k", b'{"users": {}}', [], 0)]
    with pytest.raises(InvalidRecordError, match="jane is missing") as failure:
        pieces_of(log_bytes([SourceBatch(log, 0)]), asked("value.users['jane'] == 1"))
    assert "jane" not in strip_record_text(str(failure.value))


def test_behind_confluents_prefix() -> None:
    log: list[Row] = [(b"k", b'\0\0\0\0\x07{"n": 1}', [], 0), (b"k", b'{"n": 1}', [], 0)]
    assert (
        rows_of(pieces_of(log_bytes([SourceBatch(log, 0)]), asked("value.n == 1", "Exclude", framed=True))) == log[:1]
    )


ORDER = {
    "type": "record",
    "name": "Order",
    "fields": [
        {"name": "id", "type": "long"},
        {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
        {"name": "note", "type": ["null", "string"]},
        {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
        {"name": "day", "type": {"type": "int", "logicalType": "date"}},
        {"name": "open", "type": {"type": "int", "logicalType": "time-millis"}},
        {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}},
        {"name": "tags", "type": {"type": "map", "values": "string"}},
        {"name": "lines", "type": {"type": "array", "items": "double"}},
        {"name": "raw", "type": "bytes"},
    ],
}
DEEP = {"type": "record", "name": "Node", "fields": [{"name": "next", "type": ["null", "Node"]}]}


def order(**said: Any) -> bytes:
    now = datetime(2026, 12, 17, 9, 30, tzinfo=UTC)
    whole = {"id": 7, "amount": Decimal("19.90"), "note": None, "at": now, "day": now.date(), "open": now.time()}
    whole |= {"state": "PAID", "tags": {"a": "b"}, "lines": [1.5, 2.0], "raw": b"\xff"}
    return avro(ORDER, whole | said)


def by(schema: Any, cel: str, on_error: str = "Fail", **more: Any) -> RecordRules:
    """Values are read by the source's schema."""
    return replace(asked(cel, on_error), read_by=Schema(format="Avro", definition=json.dumps(schema), **more))


@pytest.mark.parametrize(
    "cel",
    [
        "value.id == 7 && value.amount > 19 && value.amount < 20.0",
        "value.note == null && has(value.note)",
        "value.?note.orValue('') == '' && value.?tags.?a.hasValue() && value[?'id'].hasValue()",
        "value.at > timestamp('2026-12-17T09:00:00Z') && value.at < timestamp('2026-12-17T10:00:00Z')",
        "value.day == timestamp('2026-12-17T00:00:00Z')",
        "value.open == duration('9h30m')",
        "value.state == 'PAID' && 'a' in value.tags && value.tags.a == 'b'",
        "value.lines.exists(x, x > 1.9) && size(value.lines) == 2",
        "value.raw == b'\\xff'",
    ],
)
def test_avro_values_are_what_an_expression_expects(cel: str) -> None:
    log: list[Row] = [(b"k", order(), [], 0)]
    assert rows_of(pieces_of(log_bytes([SourceBatch(log, 0)]), by(ORDER, cel))) == log


def test_avro_values_that_arent_what_the_schema_says_are_records_of_which_it_says_nothing() -> None:
    log: list[Row] = [(b"k", order(id=n), [], 0) for n in (1, 9)] + [(b"k", b"\2secret", [], 0), (b"k", None, [], 0)]
    found = pieces_of(log_bytes([SourceBatch(log, 0)]), by(ORDER, "value == null || value.id > 5", "Exclude"))
    assert rows_of(found) == [log[1], log[3]]
    with pytest.raises(InvalidRecordError, match=r"offset 2: .*can't be read: it doesn't match the schema") as caught:
        pieces_of(log_bytes([SourceBatch(log, 0)]), by(ORDER, "value == null || value.id > 0"))
    assert "secret" not in str(caught.value)


def test_avro_values_behind_confluents_prefix_with_the_topics_id() -> None:
    log: list[Row] = [(b"k", b"\0\0\0\0" + number + order(), [], 0) for number in (b"\7", b"\5")]
    seven = by(ORDER, "value.id == 7", "Exclude", framing="Confluent", schema_id=7)
    assert rows_of(pieces_of(log_bytes([SourceBatch(log, 0)]), seven)) == log[:1]
    any_id = by(ORDER, "value.id == 7", framing="Confluent")
    assert rows_of(pieces_of(log_bytes([SourceBatch(log, 0)]), any_id)) == log


def test_what_avro_nests_as_deep_as_it_may_an_expression_bears() -> None:
    log: list[Row] = [(b"k", b"\2" * depth + b"\0", [], 0) for depth in (290, 310, 10**6)]
    assert (
        rows_of(pieces_of(log_bytes([SourceBatch(log, 0)]), by(DEEP, "value.next.next != null", "Exclude"))) == log[:1]
    )


def test_workers_are_told_the_schema_only_if_there_is_one() -> None:
    for rules in (by(ORDER, "true"), by(ORDER, "true", framing="Confluent", schema_id=7)):
        assert RecordRules.read(json.loads(json.dumps(rules.as_json()))) == rules
    assert "read_by" not in (asked("true").as_json() or {})


@pytest.mark.parametrize(
    ("cel", "told"), [("value.a >", "line 1, column 10"), ("valeu.a > 1", "valeu doesn't exist here"), ("((", "line 1")]
)
def test_what_is_no_expression_is_refused_with_its_place_when_it_is_applied(cel: str, told: str) -> None:
    with pytest.raises(ValueError, match=told):
        compile_cel(cel)
    said = {
        "clusterRef": {"name": "demo"},
        "source": {"topic": "a"},
        "target": {"topic": "b"},
        "select": {"value": {"cel": cel}},
    }
    (refusal,) = list_refusals(body("ReplayJob", "job", said), None, ClusterView())
    assert told in refusal


def test_another_expression_is_another_replay_and_workers_are_told_it() -> None:
    one, other = spec(select={"value": {"cel": "true"}}), spec(select={"value": {"cel": "true", "onError": "Exclude"}})
    assert len({ledger_key("ns", "job", each) for each in (spec(), one, other)}) == 3
    told = build_record_rules(other, "ns/job")
    assert told == asked("true", "Exclude")
    assert RecordRules.read(json.loads(json.dumps(told.as_json()))) == told


def test_json_values_are_read_with_their_topics_framing() -> None:
    log: list[Row] = [(b"k", b'\0\0\0\0\x01{"n": %d}' % n, [], 0) for n in (2, 3)]
    rules = replace(
        asked("value.n == 2"), read_by=Schema(format="JSONSchema", definition='{"type": "object"}', framing="Confluent")
    )
    assert rows_of(pieces_of(log_bytes([SourceBatch(log, 0)]), rules)) == log[:1]
