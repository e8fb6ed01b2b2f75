"""Avro values by their schema, against an encoder and a reader that aren't ours, and against bytes nobody meant."""

import struct
import tracemalloc
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from io import BytesIO
from itertools import product
from typing import Any
from uuid import UUID

import fastavro
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sluice.schema.format_interface import MisfitError
from tests.unit.schema.avro_values import (
    EMPTY,
    LIST,
    MOMENT,
    PRIMITIVES,
    avro,
    doubling,
    encode_avro,
    misfit,
    number,
    read,
)

Typed = tuple[Any, st.SearchStrategy[Any]]
"""A schema, and values of it."""

IN_UNIONS = ("null", "boolean", "long", "bytes", "string")
"""Of which a writer can tell by a value which one it is."""


def typed(draw: st.DrawFn, depth: int, name: str) -> Typed:
    """Any schema, whose named types begin with ``name``."""
    kind = draw(
        st.sampled_from(["primitive", "enum", "fixed", "union", *(["array", "map", "record"] if depth else [])])
    )
    match kind:
        case "primitive":
            primitive = draw(st.sampled_from(sorted(PRIMITIVES)))
            return primitive, PRIMITIVES[primitive]
        case "enum":
            symbols = [f"S{number}" for number in range(draw(st.sampled_from([1, 3, 70])))]
            return {"type": "enum", "name": name, "symbols": symbols}, st.sampled_from(symbols)
        case "fixed":
            size = draw(st.integers(1, 20))
            return {"type": "fixed", "name": name, "size": size}, st.binary(min_size=size, max_size=size)
        case "union":
            branches = draw(st.lists(st.sampled_from(IN_UNIONS), min_size=1, unique=True))
            return branches, st.one_of([PRIMITIVES[branch] for branch in branches])
        case "array":
            items, values = typed(draw, depth - 1, f"{name}i")
            return {"type": "array", "items": items}, st.lists(values, max_size=4)
        case "map":
            of, values = typed(draw, depth - 1, f"{name}v")
            return {"type": "map", "values": of}, st.dictionaries(st.text(max_size=5), values, max_size=4)
        case _:
            fields = {f"f{n}": typed(draw, depth - 1, f"{name}f{n}") for n in range(draw(st.integers(0, 5)))}
            said = [{"name": field, "type": of} for field, (of, _) in fields.items()]
            values = st.fixed_dictionaries({field: of for field, (_, of) in fields.items()})
            return {"type": "record", "name": name, "fields": said}, values


@st.composite
def written(draw: st.DrawFn) -> tuple[Any, Any, bytes]:
    """A schema, a value of it, and what fastavro writes for it."""
    schema, values = typed(draw, 3, "T")
    value = draw(values)
    return schema, value, encode_avro(schema, value)


@settings(max_examples=100, deadline=None)
@given(written())
def test_what_another_encoder_writes_is_valid_and_read_as_it_was(case: tuple[Any, Any, bytes]) -> None:
    schema, value, data = case
    judged = avro(schema)
    assert misfit(judged, data) is None
    assert read(judged, data) == value
    assert read(judged, judged.encode(value)) == value


@settings(max_examples=60, deadline=None)
@given(written(), st.data())
def test_what_is_cut_off_or_followed_by_something_is_invalid(case: tuple[Any, Any, bytes], draw: st.DataObject) -> None:
    schema, _, data = case
    judged = avro(schema)
    assert misfit(judged, data + b"\0") is not None
    if data:
        assert misfit(judged, data[: draw.draw(st.integers(0, len(data) - 1))]) is not None


@settings(max_examples=120, deadline=None)
@given(written(), st.binary(max_size=60), st.integers(0, 60))
def test_whatever_bytes_come_what_is_found_valid_another_reader_reads_alike(
    case: tuple[Any, Any, bytes], noise: bytes, at: int
) -> None:
    schema, _, data = case
    judged = avro(schema)
    for damaged in (noise, data[:at] + noise + data[at + len(noise) :]):
        if misfit(judged, damaged) is not None:
            continue
        try:
            found = read(judged, damaged)
        except MisfitError:  # items without bytes, by the million
            continue
        expected = fastavro.schemaless_reader(BytesIO(damaged), fastavro.parse_schema(schema), None)
        assert repr(found) == repr(expected)  # in which NaN is like NaN


ENDLESS = {"type": "record", "name": "Endless", "fields": [{"name": "a", "type": "Endless"}]}
TWICE = {**ENDLESS, "fields": [{"name": name, "type": "Endless"} for name in "ab"]}


def in_little_memory(act: Callable[[], Any]) -> Any:
    """What ``act`` gives, which takes less than 5 MB."""
    tracemalloc.start()
    try:
        return act()
    finally:
        _, peak = tracemalloc.get_traced_memory()
        tracemalloc.stop()
        assert peak < 5 * 2**20


@pytest.mark.timeout(30)
@pytest.mark.parametrize(
    ("schema", "value"),
    [
        ({"type": "array", "items": "null"}, number(2**62) + b"\0"),
        ({"type": "array", "items": EMPTY}, (number(2**62) + b"\0")),
        ({"type": "array", "items": EMPTY}, number(-(2**62)) + number(0) + b"\0"),
        (
            {"type": "array", "items": {"type": "array", "items": "null"}},
            number(9) + 9 * (number(2**40) + b"\0") + b"\0",
        ),
        (doubling("null", 40), b""),
        ({"type": "array", "items": doubling("null", 40)}, number(3) + b"\0"),
    ],
)
def test_what_has_no_bytes_takes_no_time_and_isnt_read_by_the_billion(
    schema: Any, value: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("sluice.schema.avro_decoding._MOST_PARTS", 20_000)
    judged = avro(schema)
    assert misfit(judged, value) is None
    with pytest.raises(MisfitError, match="too many elements"):
        in_little_memory(lambda: read(judged, value))


@pytest.mark.timeout(30)
@pytest.mark.parametrize(
    "items", ["double", "string", "boolean", "long", LIST, doubling("int", 40), doubling("double", 40)]
)
def test_a_few_bytes_that_promise_billions_of_items_are_invalid_at_once(items: Any) -> None:
    judged = avro({"type": "array", "items": items})
    for count in (2**62, -(2**62)):
        assert misfit(judged, number(count) + b"\2" * 50) is not None


def test_a_value_nested_deeper_than_can_be_judged_is_invalid_and_no_crash() -> None:
    judged = avro(LIST)
    hundred = number(7) + 100 * (b"\2" + number(7)) + b"\0"
    assert misfit(judged, hundred) is None
    found, depth = read(judged, hundred), 0
    while found := found["next"]:
        depth += 1
    assert depth == 100
    assert misfit(judged, number(7) + 10**6 * (b"\2" + number(7)) + b"\0") == "it is nested too deeply to be validated"
    nested = {
        "type": "record",
        "name": "Tree",
        "fields": [{"name": "kids", "type": {"type": "array", "items": "Tree"}}],
    }
    assert misfit(avro(nested), b"\2" * 10**6) is not None


@pytest.mark.timeout(30)
@pytest.mark.parametrize("schema", [ENDLESS, TWICE])
def test_a_record_that_holds_itself_always_has_no_values(schema: Any) -> None:
    for value in (b"", b"\0" * 100):
        assert misfit(avro(schema), value) is not None


@pytest.mark.parametrize(
    ("schema", "value", "told"),
    [
        ("long", b"\xff" * 10, "at the top level: a number is cut off"),
        ("long", b"\xff" * 9 + b"\x02", "a number is too large"),
        ("int", b"\xff" * 5 + b"\0", "a number is cut off"),
        ("int", b"\xff\xff\xff\xff\x10", "a number is too large"),
        ("string", number(-1), "a length is negative"),
        ("bytes", number(-100), "a length is negative"),
        ("bytes", number(2**62), "it ends before"),
        ("string", number(2) + b"\xff\xfe", "a string isn't UTF-8"),
        ("boolean", b"\x02", "neither 0 nor 1"),
        (["null", "int"], b"\x04", "a union has no such branch"),
        (["null", "int"], b"\x01", "a union has no such branch"),
        ({"type": "enum", "name": "E", "symbols": ["A"]}, b"\x02", "an enum has no such symbol"),
        ({"type": "enum", "name": "E", "symbols": ["A"]}, b"\x01", "an enum has no such symbol"),
        (
            {"type": "array", "items": "int"},
            number(-1) + number(5) + b"\0\0",
            "a block doesn't have its declared length",
        ),
        (
            {
                "type": "record",
                "name": "a.Order",
                "fields": [{"name": "tags", "type": {"type": "map", "values": "int"}}],
            },
            b"\2\2\xff\0\0",
            "it doesn't match the schema at Order.tags: a string isn't UTF-8",
        ),
    ],
)
def test_what_is_wrong_is_told_with_its_place(schema: Any, value: bytes, told: str) -> None:
    assert told in (misfit(avro(schema), value) or "")


def test_blocks_with_their_size_are_read_as_those_without() -> None:
    items = number(1) + number(300)
    for value in (number(2) + items + b"\0", number(-2) + number(len(items)) + items + b"\x80\0"):
        judged = avro({"type": "array", "items": "int"})
        assert misfit(judged, value) is None
        assert read(judged, value) == [1, 300]


@pytest.mark.parametrize(
    ("schema", "value", "decoded"),
    [
        ({"type": "long", "logicalType": "timestamp-millis"}, MOMENT, MOMENT),
        ({"type": "long", "logicalType": "timestamp-micros"}, MOMENT, MOMENT),
        ({"type": "long", "logicalType": "timestamp-millis"}, 2**62, 2**62),
        ({"type": "long", "logicalType": "local-timestamp-micros"}, MOMENT.replace(tzinfo=None), MOMENT),
        ({"type": "long", "logicalType": "timestamp-nanos"}, 10**18, datetime(2001, 9, 9, 1, 46, 40, tzinfo=UTC)),
        ({"type": "int", "logicalType": "date"}, MOMENT.date(), MOMENT.replace(hour=0, minute=0)),
        ({"type": "int", "logicalType": "time-millis"}, MOMENT.time(), timedelta(hours=12, minutes=30)),
        ({"type": "long", "logicalType": "time-micros"}, MOMENT.time(), timedelta(hours=12, minutes=30)),
        ({"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}, Decimal("-1234.56"), -1234.56),
        (
            {"type": "fixed", "name": "F", "size": 5, "logicalType": "decimal", "precision": 9, "scale": 2},
            Decimal("0.07"),
            0.07,
        ),
        ({"type": "string", "logicalType": "uuid"}, UUID(int=7), str(UUID(int=7))),
        ({"type": "fixed", "name": "F", "size": 16, "logicalType": "uuid"}, UUID(int=7).bytes, str(UUID(int=7))),
        ({"type": "string", "logicalType": "shouting"}, "AH", "AH"),
        ({"type": "int", "logicalType": "uuid"}, 5, 5),
        ({"type": "bytes", "logicalType": "decimal", "precision": 2, "scale": 3}, b"\5", b"\5"),
        ({"type": "bytes", "logicalType": "decimal", "precision": 10**12}, b"\5", b"\5"),
    ],
)
def test_logical_types_are_read_as_what_expressions_know(schema: Any, value: Any, decoded: Any) -> None:
    known = isinstance(value, int | str | bytes)  # which fastavro writes by the underlying type
    data = encode_avro({**schema, "logicalType": "none"} if known else schema, value)
    assert misfit(avro(schema), data) is None
    assert read(avro(schema), data) == decoded


@pytest.mark.parametrize(
    ("schema", "value"),
    [
        ({"type": "string", "logicalType": "uuid"}, "nobody"),
        ({"type": "int", "logicalType": "time-millis"}, 86_400_000),
        ({"type": "long", "logicalType": "time-micros"}, -1),
        ({"type": "bytes", "logicalType": "decimal", "precision": 2}, b"\x64"),
        ({"type": "bytes", "logicalType": "decimal", "precision": 2}, b""),
    ],
)
def test_values_without_the_meaning_that_their_logical_type_has_are_invalid(schema: Any, value: Any) -> None:
    data = encode_avro(schema["type"], value)
    assert (
        misfit(avro(schema), data) == "it doesn't match the schema at the top level: it doesn't match its logicalType"
    )
    assert misfit(avro(schema["type"]), data) is None


@pytest.mark.timeout(30)
def test_a_fixed_of_size_zero_takes_no_bytes() -> None:
    empty = avro({"type": "fixed", "name": "F", "size": 0})
    assert (misfit(empty, b""), read(empty, b"")) == (None, b"")
    assert misfit(empty, b"x") is not None


def test_a_fixed_decimal_can_promise_no_billions_either() -> None:
    large = {"type": "fixed", "name": "F", "size": 2**40, "logicalType": "decimal", "precision": 9}
    assert misfit(avro(large), b"\0" * 50) is not None
    fixed = {"type": "fixed", "name": "F", "size": 5, "logicalType": "decimal", "precision": 9}
    assert misfit(avro({"type": "array", "items": fixed}), number(2**62) + b"\0" * 50) is not None


def test_floats_are_little_endian() -> None:
    assert read(avro("float"), struct.pack("<f", 0.5)) == 0.5


def test_strings_are_utf8_exactly_where_python_says_so() -> None:
    edges = [0, 0x7F, 0x80, 0x8F, 0x90, 0x9F, 0xA0, 0xBF, 0xC0, 0xC1, 0xC2, 0xE0, 0xED, 0xEF, 0xF0, 0xF4, 0xF5, 0xFF]
    schema = avro("string")
    for first, second, rest in product(edges, edges, [b"", b"a", b"\x80", b"\xbfa", b"\x80\xbf", b"\x80\x80\x80"]):
        text = b"seven..." + bytes([first, second]) + rest
        is_valid = text.decode(errors="ignore").encode() == text
        assert (misfit(schema, number(len(text)) + text) is None) == is_valid, text


@pytest.mark.parametrize("precision", [1, 2, 3, 7, 38])
def test_a_decimal_has_its_digits_however_many_bytes_it_takes(precision: int) -> None:
    schema, most = avro({"type": "bytes", "logicalType": "decimal", "precision": precision}), 10**precision - 1
    for value, size in product([0, -1, most, -most, most + 1, -most - 1, most << 8, -most << 8], range(1, 20)):
        if value.bit_length() < 8 * size:
            payload = number(size) + value.to_bytes(size, signed=True)
            assert (misfit(schema, payload) is None) == (abs(value) <= most)
