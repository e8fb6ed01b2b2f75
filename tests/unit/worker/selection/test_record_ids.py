"""What records are known by in the target: fields of values, whatever they were written with."""

import json
from decimal import Decimal
from typing import Any

import pytest

from sluice.schema.schema import Schema
from sluice.worker.selection.deduplication import Deduplicator
from sluice.worker.selection.deduplication_hash_table import EntryBudget
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.record_rules import RecordRules
from tests.unit.kafka.records.sample_batches import Row
from tests.unit.worker.selection.avro_encoding import avro
from tests.unit.worker.selection.deduplication import learn, selection
from tests.unit.worker.selection.source_logs import LIMIT, SourceBatch, log_bytes, rows_of

BY_ID = RecordRules(skip_present=True, id_field=("id",))


def copied(source: list[bytes | None], there: list[bytes | None], rules: RecordRules = BY_ID) -> list[int]:
    """Which of these values are copied where the target holds those."""
    made = Deduplicator(rules, "t/3", EntryBudget().take)
    learn(selection(RecordRules(), LIMIT), written(there), 0, made.learn_target)
    chosen = PartitionSelection(
        end=LIMIT,
        from_ms=None,
        to_ms=None,
        max_batch_bytes=LIMIT,
        where="t-3",
        rules=rules,
        source="t/3",
        deduplicator=made,
    )
    pieces = list(chosen.output_batches(memoryview(bytearray(written(source))), 0, ()))
    return [int(key or b"") for key, *_ in rows_of(pieces)]


def written(values: list[bytes | None]) -> bytes:
    rows: list[Row] = [(b"%d" % number, value, [], 0) for number, value in enumerate(values)]
    return log_bytes([SourceBatch(rows, 0)])


def test_a_record_whose_field_is_in_the_target_is_present_whatever_else_differs() -> None:
    there: list[bytes | None] = [b'{"id": "a", "by": "somebody else"}', b'\0\0\0\0\7{"id": "framed"}']
    source: list[bytes | None] = [b'{"id": "a"}', b'{"id": "b"}', b'{"id": "framed"}', b'\0\0\0\0\5{"id": "a"}']
    assert copied(source, there) == [1]


@pytest.mark.parametrize(
    "value",
    [
        None,
        b"",
        b"not JSON",
        b"null",
        b"[1]",
        b"{}",
        b'{"id": null}',
        b'{"id": {"a": 1}}',
        b'{"id": true}',
        b'{"id": 1.5}',
        b'{"id": 123456789012345678901234567890}',
    ],
)
def test_records_that_cant_be_known_by_their_field_are_copied(value: bytes | None) -> None:
    assert copied([value], [value]) == [0]


def test_what_is_alike_is_not_the_same() -> None:
    numbers = [b'{"id": 1}', b'{"id": "1"}', b'{"id": -1}', b'{"id": -2}', b'{"id": 18446744073709551615}']
    for at, number in enumerate(numbers):
        assert copied([*numbers], [number]) == [other for other in range(len(numbers)) if other != at]
    assert copied([b'{"id": 7.0}'], [b'{"id": 7}']) == []


def test_a_field_may_lie_deeper_and_have_any_name() -> None:
    rules = RecordRules(skip_present=True, id_field=("order", "event-id"))
    there: list[bytes | None] = [b'{"order": {"event-id": 7}}']
    assert copied([b'{"order": {"event-id": 7}}', b'{"order": 7}', b'{"event-id": 7}'], there, rules) == [1, 2]


def record(**fields: Any) -> dict[str, Any]:
    said = [{"name": name, "type": of} for name, of in fields.items()]
    return {"type": "record", "name": "Order", "fields": said}


def by(source: Any, target: Any, **more: Any) -> RecordRules:
    schemas = [
        None if one is None else Schema(format="Avro", definition=json.dumps(one), **more) for one in (source, target)
    ]
    return RecordRules(skip_present=True, id_field=("id",), read_by=schemas[0], read_there=schemas[1])


FIRST = record(id="long", note="string")
SECOND = record(region="string", id="long", note=["null", "string"])


def test_avro_values_of_both_topics_are_known_by_either_version() -> None:
    """The target has what was copied, as it is in the source, and what others write by a newer schema."""
    old = [avro(FIRST, {"id": number, "note": "old"}) for number in range(4)]
    new = avro(SECOND, {"region": "north", "id": 2, "note": None})
    assert copied([*old], [old[1], new], by(FIRST, SECOND)) == [0, 3]
    assert copied([*old], [old[1], new], by(FIRST, None)) == [0, 2, 3], "nothing says how to read the newer one"
    assert copied([*old], [old[1], new], by(None, FIRST)) == [0, 2, 3]


def test_schema_ids_tell_versions_apart_that_have_the_same_bytes() -> None:
    one, other = record(id="long", of="long"), record(of="long", id="long")
    rules = RecordRules(
        skip_present=True,
        id_field=("id",),
        read_by=Schema(format="Avro", definition=json.dumps(one), framing="Confluent", schema_id=1),
        read_there=Schema(format="Avro", definition=json.dumps(other), framing="Confluent", schema_id=2),
    )
    source: list[bytes | None] = [b"\0\0\0\0\1" + avro(one, {"id": number, "of": 9}) for number in range(3)]
    assert copied(source, [b"\0\0\0\0\2" + avro(other, {"of": 1, "id": 2})], rules) == [0, 1]


def test_ids_that_are_decimals_are_known_as_long_as_they_are_exact() -> None:
    schema = record(id={"type": "bytes", "logicalType": "decimal", "precision": 38, "scale": 0})
    some = [avro(schema, {"id": Decimal(number)}) for number in (7, 2**53 + 2, 2**53 + 3)]
    assert copied([*some], [some[0], some[1]], by(schema, None)) == [1, 2]
