"""Avro values of one version read with another, and what a comparison says of the change."""

import json
from typing import Any

import numpy as np
import pytest

from sluice.kafka.records.avro_batches import convert_payloads, read_payloads
from sluice.kafka.records.codec import ByteRanges
from sluice.kafka.records.columns import TooMuchError
from sluice.schema.avro import AvroSchema
from sluice.schema.format_interface import MisfitError
from sluice.schema.schema_text_and_versions import SchemaText
from tests.unit.schema.avro_types import decimal, long, order, state
from tests.unit.schema.avro_values import LIST, avro, doubling, encode_avro, misfit, number, read


def array(items: Any) -> dict[str, Any]:
    return {"type": "array", "items": items}


def compare(new: Any, old: Any) -> list[tuple[str, str, str]]:
    return [(one.verdict, one.field, one.reason) for one in avro(new).compare(avro(old))]


def ranges(*payloads: bytes) -> ByteRanges:
    return ByteRanges.table(payloads, np.arange(len(payloads)))


@pytest.mark.parametrize(
    ("old", "new", "value", "added"),
    [
        (order(s=state("NEW", "SHIPPED")), order(s=state("NEW", "CANCELLED", "SHIPPED")), {"s": "SHIPPED"}, {}),
        (order(id="long", amount="long"), order(amount="long", id="long"), {"id": 7, "amount": 500}, {}),
        (order(paid="boolean"), order(paid=["null", "boolean"]), {"paid": False}, {}),
        (order(id="int"), order(note=(["null", "string"], {"default": None}), id="long"), {"id": 7}, {"note": None}),
        (order(), order(raw=("bytes", {"default": "\xff"})), {}, {"raw": b"\xff"}),
        (order(), order(n=(["null", "int"], {"default": 5})), {}, {"n": 5}),
        (order(n="long"), order(n=["double", "long"]), {"n": 2**62 + 1}, {}),
        (order(id="int"), order(id="int") | {"name": "shop.Sale", "aliases": ["Order"]}, {"id": 7}, {}),
        (order(n=["long", "double"]), order(n=["double", "long"]), {"n": 2**62 + 1}, {}),
        (order(id="int"), order(id="int") | {"namespace": "shop"}, {"id": 7}, {}),
    ],
)
def test_a_compatible_change_keeps_the_values(old: Any, new: Any, value: Any, added: Any) -> None:
    assert compare(new, old) == []
    assert avro(new).make_reader(avro(old))(encode_avro(old, value)) == value | added


@pytest.mark.parametrize(
    ("old", "new", "reason", "example"),
    [
        (decimal(9, 2), decimal(9, 4), "decimal with scale 2 would be read as decimal with scale 4, which", "\1"),
        (decimal(9, 2), decimal(2, 2), "schema accepts only 2 digits", "d"),
        (long("timestamp-millis"), long("timestamp-micros"), "timestamp-millis would be read as timestamp-micros", 1),
        (long("timestamp-millis"), long("local-timestamp-millis"), "changes the meaning", 1),
        ({"type": "int", "logicalType": "date"}, long("timestamp-millis"), "changes the meaning", 1),
        (*(long(f"io.debezium.time.{u}Timestamp", "connect.name") for u in ("", "Micro")), "changes the meaning", 1),
        (long("io.debezium.time.MicroTimestamp", "connect.name"), long("timestamp-millis"), "changes the meaning", 1),
        ("long", "int", "long can't be read as int", 1),
        ("bytes", "string", "schema accepts only UTF-8", "\xff"),
        ("string", {"type": "string", "logicalType": "uuid"}, "schema accepts only uuid", ""),
        (["null", "int"], "int", "null can't be read as int", None),
        (state("NEW", "LOST"), state("NEW"), "include LOST, and has no default", "LOST"),
        (state("NEW", "LOST"), state("NEW", default="NONE"), "include LOST, and has no default", "LOST"),
        (state("NEW"), state("NEW", name="Phase"), "add State to its aliases", "NEW"),
    ],
)
def test_a_breaking_change_names_the_field_and_a_value_that_is_then_refused(
    old: Any, new: Any, reason: str, example: Any
) -> None:
    writer, reader = avro(order(id="int", x=old)), avro(order(id="int", x=new))
    (found,) = reader.compare(writer)
    assert (found.verdict, found.field) == ("Breaking", "Order.x")
    assert reason in found.reason
    assert json.loads(found.example or "") == {"id": 1, "x": example}
    is_bytes = old == "bytes" or "precision" in old
    payload = writer.encode({"id": 1, "x": example.encode("latin-1") if is_bytes else example})
    functions = [reader.make_reader(writer), reader.make_converter(writer)]
    for function in functions[: 1 if reader.describe_conversion(writer).converted else 2]:  # into a finer unit
        with pytest.raises(MisfitError, match=r"at Order\.x"):
            function(payload)


@pytest.mark.parametrize(
    ("old", "new", "verdict", "reason"),
    [
        (order(sum="long"), order(total=("long", {"default": 0})), "Note", 'give it "aliases": ["sum"]'),
        (
            order(sum="long"),
            order(total="long"),
            "Breaking",
            'no default; if it is the new name of sum, give it "aliases"',
        ),
        (order(), order(total=("long", {"default": "x"})), "Breaking", "its default is invalid"),
        (order(total="long"), order(total="double"), "Note", "rounds large numbers"),
        (order(total="long"), order(total=long("timestamp-millis")), "Note", "the stored values stay the same"),
        (order(total=long("cents")), order(total=long("euros")), "Unknown", "can't tell"),
        (order(total=state("A", "B")), order(total=state("A", default="A")), "Note", "B will be read as A"),
    ],
)
def test_doubtful_changes_are_told(old: Any, new: Any, verdict: str, reason: str) -> None:
    ((found, field, said),) = compare(new, old)
    assert (found, field) == (verdict, "Order.total")
    assert reason in said


def test_an_alias_carries_a_renamed_field_over_unless_another_field_has_that_name() -> None:
    old, total = avro(order(sum="int")), ("int", {"aliases": ["sum"], "default": 0})
    assert avro(order(total=total)).make_reader(old)(number(7)) == {"total": 7}
    assert avro(order(total=total, sum="int")).make_reader(old)(number(7)) == {"total": 0, "sum": 7}


def test_a_projection_keeps_inner_records_whole_and_still_validates_what_it_drops() -> None:
    plan = avro(LIST).resolve(avro(LIST), frozenset({"next", "absent"}))
    assert plan.read(number(1) + b"\2" + number(2) + b"\0") == {"next": {"value": 2, "next": None}}
    schema = avro(order(id="int", note="string"))
    good, bad = read_payloads(schema.resolve(schema, frozenset({"id"})), ranges(b"\2\2a", b"\2\2\xff"))
    assert (good, str(bad)) == ({"id": 1}, "it doesn't match the schema at Order.note: a string isn't UTF-8")


def test_bytes_at_the_top_have_no_length_in_confluents_framing() -> None:
    bare, text = (
        AvroSchema(SchemaText(format="Avro", definition=f'"{kind}"', framed=True)) for kind in ("bytes", "string")
    )
    assert misfit(bare, b"hello") is None
    assert read(bare, b"hello") == bare.encode(b"hello") == bare.make_converter(text)(b"\nhello") == b"hello"
    assert text.make_converter(bare)(b"hello") == b"\nhello"
    assert misfit(avro("bytes"), b"hello") is not None


@pytest.mark.timeout(30)
@pytest.mark.parametrize(
    ("added", "reason"),
    [
        (("null", {"default": None}), "too many elements"),
        (("string", {"default": "x" * 999}), "too large after conversion"),
    ],
)
def test_a_few_bytes_dont_become_endless_work_or_output(added: Any, reason: str) -> None:
    plan = avro(array(order(x=added))).resolve(avro(array(order())))
    batch = convert_payloads(plan, ranges(b"\0", number(2**62) + b"\0", b"\0"))
    assert (list(batch.misfits), batch.values.joined()) == ([1], b"\0\0")
    assert reason in batch.misfits[1]


def test_a_batch_that_grows_beyond_the_memory_is_to_be_split(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sluice.kafka.records.avro_batches._MOST_GROWTH", 50_000)
    plan = avro(order(x=("string", {"default": "x" * 998}))).resolve(avro(order()))
    assert convert_payloads(plan, ranges(*[b""] * 50)).values.joined() == (number(998) + b"x" * 998) * 50
    assert convert_payloads(plan, ranges()).misfits == {}
    with pytest.raises(TooMuchError):
        convert_payloads(plan, ranges(*[b""] * 51))


@pytest.mark.timeout(30)
def test_schemas_that_stand_for_billions_of_parts_are_compared_at_once() -> None:
    (found,) = avro(doubling("int", 40)).compare(avro(doubling("string", 40)))[:1]
    assert (found.verdict, found.example) == ("Breaking", None)


def test_a_pair_that_needs_too_many_steps_cant_be_told_and_converts_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sluice.schema.avro_resolution._MOST_STEPS", 2)
    schema = avro(order(a="int", b="int"))
    assert [one.verdict for one in schema.compare(schema)] == ["Unknown"]
    with pytest.raises(MisfitError, match="more than 2 steps"):
        read(schema, b"\0\0")
