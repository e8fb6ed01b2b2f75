"""Workers select by an enum's name, and count the records in which a comparison met different types."""

import json

import pytest

from sluice.plan.replay.expression_report import describe_problems, total_problems
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.schema.schema import Schema
from sluice.worker.selection.record_rules import ExpressionRule, RecordRules
from tests.unit.worker.selection.source_logs import pieces_of, rows_of, write_log

PROTO = """syntax = "proto3";
message Order { enum Status { STATUS_UNSPECIFIED = 0; PLACED = 1; SHIPPED = 2; } int64 id = 1; Status status = 2; }"""
STATUS = {"type": "enum", "name": "Status", "symbols": ["STATUS_UNSPECIFIED", "PLACED", "SHIPPED"]}
AVRO = {
    "type": "record",
    "name": "Order",
    "fields": [{"name": "id", "type": "long"}, {"name": "status", "type": STATUS}],
}
ORDERS = {
    "Protobuf": (PROTO, [b"\x08\x01\x10\x01", b"\x08\x02\x10\x02", b"\x08\x03"]),
    "Avro": (json.dumps(AVRO), [b"\x02\x02", b"\x04\x04", b"\x06\x00"]),
}
"""A placed order, a shipped one, and one without a status."""


def select(cel, schema, *batches):
    rules = RecordRules(expression=ExpressionRule(cel, False, "Exclude"), read_by=schema)
    outputs = pieces_of(write_log(*batches), rules)
    return [row[1] for row in rows_of(outputs)], sum((batch.counts() for batch in outputs), Counts())


@pytest.mark.parametrize("kind", ORDERS)
@pytest.mark.parametrize(
    "cel", ["value.status != 'SHIPPED'", "value.status != 2", "value.status in ['PLACED', 'STATUS_UNSPECIFIED']"]
)
def test_a_replay_of_the_open_orders_leaves_out_the_shipped_one(kind, cel):
    definition, (placed, shipped, unspecified) = ORDERS[kind]
    taken, counts = select(cel, Schema(format=kind, definition=definition), [placed, shipped, unspecified])
    assert (taken, counts.filtered, counts.problems) == ([placed, unspecified], 1, ())


def test_the_result_says_in_how_many_records_types_differed_and_where():
    first = [b'{"id": "17", "n": 1}', b'{"id": 17}', b'{"id": "18", "n": 1}', b'{"id": 4711, "n": 1}']
    second = [b'{"id": null, "n": 1}', b'{"id": 17, "n": 1}']
    taken, counts = select("value.id == '17' || value.id == '19' || value.n < 0", None, first, second)
    assert taken == first[:1]
    problems = total_problems((("", 3), one) for one in counts.problems)
    assert list(describe_problems(problems, included=False)) == [
        "1 record was left out, because the expression can't be evaluated for it: 1 is missing a field (MissingField)",
        "in 2 records, the expression compares values of different types, which are never equal, such as at offset 3"
        " of partition 3: ‟value.id == '17' compares int with string”",
    ]
