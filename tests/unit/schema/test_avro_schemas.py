"""Which Avro schemas can be judged by, and what is said of those that can't."""

import re
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sluice.schema.avro import AvroSchema
from sluice.schema.format_interface import MisfitError
from sluice.schema.schema_text_and_versions import SchemaText
from tests.unit.schema.avro_values import EMPTY, PRIMITIVES, avro, encode_avro, misfit, number, read


@pytest.mark.parametrize(
    ("schema", "told"),
    [
        ("strin", "there is no type strin"),
        (5, "a type has to be a name"),
        ({"name": "a"}, 'an object needs a "type"'),
        ({"type": ["null", "int"]}, 'an object needs a "type", which is a name'),
        ({"type": "record", "fields": []}, 'needs a "name"'),
        ({"type": "record", "name": "a-b", "fields": []}, "a-b can't be the name of a type"),
        ({"type": "record", "name": "int", "fields": []}, "int can't be the name of a type"),
        ({"type": "record", "name": "A"}, 'a record needs a list in "fields"'),
        ({"type": "record", "name": "A", "fields": [{"name": "x"}]}, 'at A: field 0 needs a "name"'),
        ({"type": "record", "name": "A", "fields": [{"name": "x", "type": "B"}]}, "at A.x: there is no type B"),
        ({"type": "record", "name": "A", "fields": [{"name": "x", "type": "int"}] * 2}, "there are two fields x"),
        ([EMPTY, {"type": "array", "items": EMPTY}], "there are two types Empty"),
        ({"type": "array"}, 'the type "array" needs "items"'),
        ({"type": "map"}, 'the type "map" needs "values"'),
        ({"type": "enum", "name": "E", "symbols": ["A", "A"]}, "there are two symbols A"),
        ({"type": "enum", "name": "E", "symbols": "A"}, 'an enum needs "symbols"'),
        ({"type": "fixed", "name": "F", "size": -1}, 'the type "fixed" needs a "size"'),
        (["null", ["int"]], "a union can't contain a union"),
        (["int", "int"], "a union contains int twice"),
        (["string", {"type": "string", "logicalType": "uuid"}], "a union contains string twice"),
    ],
)
def test_what_is_no_schema_is_told_where(schema: Any, told: str) -> None:
    with pytest.raises(ValueError, match=re.escape(told)):
        avro(schema)


def test_names_are_looked_for_in_their_namespace() -> None:
    inner = {"type": "fixed", "name": "Id", "size": 2}
    outer = {
        "type": "record",
        "name": "Order",
        "namespace": "shop",
        "fields": [
            {"name": "a", "type": inner},
            {"name": "b", "type": "Id"},
            {"name": "c", "type": "shop.Id"},
            {"name": "d", "type": {**inner, "name": "other.Id", "size": 3}},
            {"name": "e", "type": ["Id", "other.Id"]},
        ],
    }
    data = encode_avro(outer, {"a": b"12", "b": b"34", "c": b"56", "d": b"789", "e": b"abc"})
    assert read(avro(outer), data)["e"] == b"abc"


json_values = st.recursive(
    st.none() | st.booleans() | st.integers() | st.sampled_from([*PRIMITIVES, "A", "record", "array", "a.b", ""]),
    lambda inner: (
        st.lists(inner, max_size=4)
        | st.dictionaries(
            st.sampled_from(
                ["type", "name", "namespace", "fields", "items", "values", "symbols", "size", "logicalType"]
            ),
            inner,
        )
    ),
    max_leaves=20,
)


@settings(max_examples=120, deadline=None)
@given(json_values, st.binary(max_size=30))
def test_whatever_json_is_applied_it_is_a_schema_or_told_why_not(said: Any, value: bytes) -> None:
    try:
        judged = avro(said)
    except ValueError as error:
        assert str(error)  # noqa: PT017
        return
    misfit(judged, value)


def test_schemas_nested_without_end_are_no_crash() -> None:
    for levels in (200, 4000):
        with pytest.raises(ValueError, match=r"nested deeper|isn't JSON"):
            AvroSchema(
                SchemaText(format="Avro", definition='{"type":"array","items":' * levels + '"int"' + "}" * levels)
            )
        with pytest.raises(ValueError, match=r"nested deeper|isn't JSON"):
            AvroSchema(SchemaText(format="Avro", definition="[" * levels + "]" * levels))
    chain = [{"type": "record", "name": "C0", "fields": [{"name": "a", "type": "int"}, {"name": "b", "type": "int"}]}]
    for level in range(1, 2100):
        fields = [{"name": "a", "type": f"C{level - 1}"}, {"name": "b", "type": "int"}]
        chain.append({"type": "record", "name": f"C{level}", "fields": fields})
    judged = avro(chain)
    assert misfit(judged, number(100) + b"\2" * 102) is None
    assert misfit(judged, number(2099) + b"\2" * 2101) == "it is nested too deeply to be validated"


@pytest.mark.parametrize("leaf", ["null", "boolean", "double"])
def test_what_is_judged_at_once_and_nested_too_deep_to_be_read_is_no_crash(leaf: str) -> None:
    def record(name: str, inner: str) -> Any:
        return {"type": "record", "name": name, "fields": [{"name": "a", "type": inner}]}

    for levels in (500, 1500):
        names = [f"C{level}" for level in range(levels)]
        judged = avro([record(name, inner) for name, inner in zip(names, [leaf, *names], strict=False)])
        value = number(levels - 1) + b"\0" * {"null": 0, "boolean": 1, "double": 8}[leaf]
        assert misfit(judged, value) is None
        if levels == 500:
            assert read(judged, value).keys() == {"a"}
            continue
        with pytest.raises(MisfitError, match="nested too deeply"):
            read(judged, value)


def holding(name: str, *types: Any, **more: Any) -> dict[str, Any]:
    return {
        "type": "record",
        "name": name,
        "fields": [{"name": f"f{n}", "type": t, **more} for n, t in enumerate(types)],
    }


@pytest.mark.parametrize("namespace", [None, "", "my-shop.orders"])
def test_namespaces_that_registries_hold_are_accepted(namespace: str | None) -> None:
    assert read(avro(holding("Order", "long") | {"namespace": namespace}), b"\2") == {"f0": 1}


def test_types_come_from_imports_in_any_order_and_under_any_name() -> None:
    currency = {"type": "enum", "name": "shop.Currency", "symbols": ["EUR"]}
    imports = {
        "shop.Money": holding("shop.Money", "Currency"),
        "currency.avsc": currency,
        "shop.Tax": holding("shop.Tax", currency),
    }
    schema = avro(holding("Order", "shop.Money", "shop.Tax", "shop.Currency"), **imports)
    assert read(schema, b"\0\0\0") == {"f0": {"f0": "EUR"}, "f1": {"f0": "EUR"}, "f2": "EUR"}


@pytest.mark.parametrize(
    ("imports", "told"),
    [
        ({}, "at Order.f0: there is no type A; define it before it is used, or add it to imports"),
        ({"A": holding("A", "strin")}, "in the import A: at A.f0: there is no type strin"),
        ({"A": holding("A", holding("Order"))}, "there are two types Order"),
        ({f"A{n}": "int" for n in range(101)}, "more than 100 imports"),
        ({"A": "x" * 10**6}, "longer than 1,000,000 characters"),
        ({"A" * n: holding("A" * n, "A" * (n + 1)) for n in range(1, 100)}, "nested deeper"),
    ],
)
def test_what_is_wrong_with_imports_is_told(imports: dict[str, Any], told: str) -> None:
    with pytest.raises(ValueError, match=re.escape(told)):
        avro(holding("Order", "A"), **imports)


@pytest.mark.parametrize(
    ("of", "default"),
    [
        ("long", "x"),
        (["null", "int"], "null"),
        ("bytes", "€"),
        ({"type": "string", "logicalType": "uuid"}, ""),
        ("Order", {}),
    ],
)
def test_a_default_of_the_wrong_type_is_named_and_the_schema_still_compiles(of: Any, default: Any) -> None:
    assert "the default of Order.f0 is invalid" in (avro(holding("Order", of, default=default)).default_error or "")
