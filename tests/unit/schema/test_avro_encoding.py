"""Results of expressions, written in an Avro schema: exactly, or not at all."""

from datetime import timedelta
from typing import Any

import pytest

from sluice.schema.format_interface import MisfitError
from tests.unit.schema.avro_types import decimal, long, order, state
from tests.unit.schema.avro_values import LIST, MOMENT, avro, encode_avro

EVENTS = [order(id="int") | {"name": name} for name in ("shop.Created", "shop.Deleted")]


@pytest.mark.parametrize(
    ("schema", "value", "stored"),
    [
        (order(id="long", n=("int", {"default": 3})), {"id": 7.0}, {"id": 7, "n": 3}),
        ("double", 7, 7.0),
        (["double", "long"], 7, ("long", 7)),
        (["float", "double"], 0.1, ("double", 0.1)),
        (["int", "long"], 2**31, ("long", 2**31)),
        (["int", "boolean"], True, ("boolean", True)),
        (long("timestamp-millis"), MOMENT, MOMENT),
        ({"type": "int", "logicalType": "time-millis"}, timedelta(seconds=2), 2000),
        (decimal(9, 2), 0.1 * 3, b"\x1e"),
        (decimal(9, 2), -1.28, b"\x80"),
        (decimal(30, 20), "1.00000000000000000001", (10**20 + 1).to_bytes(9)),
        (EVENTS, {"shop.Deleted": {"id": 1}}, ("shop.Deleted", {"id": 1})),
    ],
)
def test_a_result_is_written_as_another_encoder_writes_it(schema: Any, value: Any, stored: Any) -> None:
    assert avro(schema).encode(value) == encode_avro(schema, stored)


@pytest.mark.parametrize(
    ("schema", "value", "told"),
    [
        (order(id="long"), {}, "at Order.id: the field is missing"),
        (order(id="long"), {"id": 1, "secret": 2}, "a field that Order doesn't define"),
        (order(id=["null", "long"]), {"id": "secret"}, "at Order.id: it isn't a value of long"),
        ("int", 2**31, "isn't a value of int"),
        ("long", 1.5, "isn't a value of long"),
        ("long", True, "isn't a value of long"),
        ("float", 1e300, "isn't a value of float"),
        (state("NEW"), "secret", "isn't a value of enum State"),
        (["int", "string"], None, "fits no branch"),
        (decimal(9, 2), 1.005, "more digits than"),
        (decimal(3, 2), 10, "more digits than"),
        (decimal(30, 20), 1 / 3, "give the decimal as a string"),
        (decimal(9, 2), float("nan"), "isn't a decimal number"),
        ({"type": "int", "logicalType": "date"}, MOMENT, "more precise than date"),
        ("double", 2**53 + 1, "can't hold it exactly"),
        (EVENTS, {"id": 1}, "fits both shop.Created and shop.Deleted"),
    ],
)
def test_a_result_that_would_change_is_refused_without_quoting_it(schema: Any, value: Any, told: str) -> None:
    with pytest.raises(MisfitError, match=told) as raised:
        avro(schema).encode(value)
    assert "secret" not in str(raised.value)


def test_a_result_nested_without_end_is_no_crash() -> None:
    value = None
    for _ in range(2000):
        value = {"value": 1, "next": value}
    with pytest.raises(MisfitError, match="nested too deeply"):
        avro(LIST).encode(value)
