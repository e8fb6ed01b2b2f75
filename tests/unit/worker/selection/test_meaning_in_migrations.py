"""Enums, times and fractions mean in the target what they meant in the source, or their record is invalid."""

import json
from decimal import Decimal
from itertools import product

import pytest

from sluice.schema.schema import Schema, VersionMapping
from sluice.worker.errors import InvalidRecordError
from tests.unit.worker.selection.conversions import convert
from tests.unit.worker.selection.field_types import (
    NEW_STATUS,
    OLD_STATUS,
    debezium,
    logical,
    make_titled_integer,
    protobuf,
    symbols,
)
from tests.unit.worker.selection.source_logs import rows_of
from tests.unit.worker.selection.values import encode, order

MILLIS = 1_793_577_600_123
"""2026-11-02T00:00:00.123Z"""
MONEY = {"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}


def avro(type_, value=None):
    """A schema with the one field ``a``, and a payload. fastavro writes whole numbers as they are."""
    return Schema(format="Avro", definition=json.dumps(order(a=type_))), b"" if value is None else encode(
        order(a=type_), {"a": value}
    )


def text(declaration, value=None):
    schema = {"type": "object", "properties": {"a": declaration}}
    return Schema(format="JSONSchema", definition=json.dumps(schema)), json.dumps(
        {"a": value}, separators=(",", ":")
    ).encode()


def migrate(source, cel, target):
    mapping = VersionMapping(version=1, by="Expression" if cel else "Rules", cel=cel)
    return rows_of(convert([(None, source[1], [], 0)], mapping, source=source[0], target=target[0]))[0][1]


def check_all_ways(sources, targets):
    """Each source becomes each target by ``value``, and within a format also by its rules."""
    for source, target in product(sources, targets):
        assert migrate(source, "value", target) == target[1], (source, target)
        if source[0].format == target[0].format:
            assert migrate(source, None, target) == target[1], (source, target)


@pytest.mark.parametrize("name", ["NEW", "PAID", "CANCELLED"])
def test_an_enum_keeps_its_name_within_and_between_formats(name):
    prefixed = "enum Status { STATUS_UNSPECIFIED = 0; STATUS_CANCELLED = 1; STATUS_NEW = 2; STATUS_PAID = 3; }"
    forms = [
        protobuf("Status a = 1;", {"a": name}, OLD_STATUS),
        protobuf("Status a = 1;", {"a": name}, NEW_STATUS, "shop.v2"),
        avro(symbols("NEW", "PAID", "CANCELLED"), name),
        avro(["null", symbols("LOST", "CANCELLED", "NEW", "PAID")], name),
        text({"enum": ["NEW", "PAID", "CANCELLED"]}, name),
    ]
    check_all_ways(forms, forms)
    styled = protobuf("Status a = 1;", {"a": f"STATUS_{name}"}, prefixed, "shop.v3")
    check_all_ways([styled], forms)
    check_all_ways(forms, [styled])


@pytest.mark.parametrize(
    ("cel", "target"),
    [
        ("value", lambda: avro("string", "CANCELLED")),
        ("value", lambda: avro(["int", "string"], "CANCELLED")),
        ("value", lambda: avro("int", 2)),
        ("value", lambda: text({}, "CANCELLED")),
        ("value", lambda: text({"type": "integer"}, 2)),
        ("value", lambda: protobuf("string a = 1;", {"a": "CANCELLED"})),
        ("{'a': value}", lambda: protobuf("google.protobuf.Struct a = 1;", {"a": {"a": "CANCELLED"}})),
        ("{'a': int(value.a)}", lambda: protobuf("Status a = 1;", {"a": "PAID"}, NEW_STATUS, "shop.v2")),
    ],
)
def test_an_enum_becomes_a_number_only_where_the_target_or_the_expression_asks_for_one(cel, target):
    assert migrate(protobuf("Status a = 1;", {"a": "CANCELLED"}, OLD_STATUS), cel, target()) == target()[1]


@pytest.mark.parametrize("cel", [None, "value"])
def test_enums_are_renumbered_in_lists_maps_and_inner_messages(cel):
    fields = (
        "repeated Status all = 1; map<string, Status> by = 2; repeated Order parts = 3; map<int32, Order> at = 4;"
        " optional Status maybe = 5; oneof end { Status last = 6; string why = 7; } Status now = 8;"
    )
    inner = {"now": "NEW", "why": "late"}
    value = {"all": ["NEW", "CANCELLED"], "by": {"a": "NEW", "b": "PAID"}, "parts": [inner, inner | {"now": "PAID"}]}
    value |= {"at": {"4": inner}, "last": "NEW", "now": "CANCELLED"}
    target = protobuf(fields, value, NEW_STATUS, "shop.v2")
    assert migrate(protobuf(fields, value, OLD_STATUS), cel, target) == target[1]


def test_the_rules_renumber_closed_enums_and_extensions_and_keep_unknown_fields():
    fields = "required Status a = 1; optional Status b = 2 [default = PAID]; extensions 10;"
    extension = "extend Order { optional Status c = 10; }"
    source = protobuf(fields, {"a": "NEW"}, OLD_STATUS + extension, syntax="proto2")
    others = "enum Status { NEW = 5; PAID = 6; CANCELLED = 7; }"
    target = protobuf(fields, {"a": "NEW"}, others + extension, syntax="proto2")
    assert migrate((source[0], source[1] + b"\x50\x02\x78\x01"), None, target) == b"\x08\x05\x10\x06\x50\x07\x78\x01"


@pytest.mark.parametrize("cel", [None, "value"])
def test_a_name_that_the_target_lacks_and_a_number_that_only_it_lists_are_invalid(cel):
    target = protobuf("Status a = 1;", {"a": 9}, "enum Status { NEW = 0; LOST = 2; PAID = 3; }", "shop.v2")
    for value in ("CANCELLED", 3):
        with pytest.raises(InvalidRecordError, match=r"whose name isn't in shop\.v2\.Status"):
            migrate(protobuf("Status a = 1;", {"a": value}, OLD_STATUS), cel, target)
    assert migrate(protobuf("Status a = 1;", {"a": 9}, OLD_STATUS), cel, target) == target[1]


@pytest.mark.parametrize("millis", [MILLIS, -1])
def test_a_timestamp_keeps_its_unit_within_and_between_formats(millis):
    written = "2026-11-02T00:00:00.123Z" if millis > 0 else "1969-12-31T23:59:59.999Z"
    forms = [
        avro(debezium("Timestamp"), millis),
        avro(["null", debezium("NanoTimestamp")], millis * 10**6),
        avro({"type": "long", "connect.name": "org.apache.kafka.connect.data.Timestamp"}, millis),
        avro(logical("timestamp-millis"), millis),
        avro(logical("timestamp-micros"), millis * 1000),
        text(make_titled_integer("org.apache.kafka.connect.data.Timestamp"), millis),
        text(make_titled_integer("io.debezium.time.MicroTimestamp"), millis * 1000),
        protobuf("google.protobuf.Timestamp a = 1;", {"a": written}),
    ]
    check_all_ways(forms, forms)


def test_times_of_day_dates_and_times_beyond_the_calendar_keep_their_units():
    targets = [avro(logical("time-micros"), 1_500_000), avro(debezium("NanoTime"), 1_500_000_000)]
    targets += [protobuf("google.protobuf.Duration a = 1;", {"a": "1.500s"})]
    check_all_ways([avro(debezium("Time", "int"), 1500), avro(logical("time-millis", "int"), 1500)], targets)
    day = avro(debezium("Date", "int"), 20_759)
    assert migrate(day, "value", avro(logical("timestamp-millis"))) == avro("long", MILLIS - 123)[1]
    assert migrate(day, "value", text({"type": "string", "format": "date"})) == b'{"a":"2026-11-02"}'
    check_all_ways([avro(logical("timestamp-millis"), 10**15)], [avro(logical("timestamp-micros"), 10**18)])


def test_a_time_in_json_is_found_through_references_lists_and_maps():
    def declare(name, count):
        time = {"type": "integer", "title": f"io.debezium.time.{name}"}
        node = {"properties": {"at": {"items": {"additionalProperties": time}}, "next": {"$ref": "#/$defs/node"}}}
        value = {"n": 5, "next": {"next": {"at": [{"x": count}]}}}
        schema = Schema(format="JSONSchema", definition=json.dumps({"$ref": "#/$defs/node", "$defs": {"node": node}}))
        return schema, json.dumps(value, separators=(",", ":")).encode()

    check_all_ways([declare("Timestamp", MILLIS)], [declare("MicroTimestamp", MILLIS * 1000)])


@pytest.mark.parametrize("cel", [None, "value"])
@pytest.mark.parametrize(
    ("source", "target"),
    [
        (avro(debezium("MicroTimestamp"), MILLIS * 1000 + 1), avro(logical("timestamp-millis"))),
        (avro(logical("timestamp-micros"), -1), avro(debezium("Timestamp"))),
        (avro(debezium("Timestamp"), 10**15), avro(logical("timestamp-nanos"))),
        (avro(debezium("Time", "int"), 86_400_000), avro(logical("time-micros"))),
        (avro(debezium("MicroTime"), 5), avro(logical("timestamp-micros"))),
        (
            text(make_titled_integer("io.debezium.time.MicroTimestamp"), 1),
            text(make_titled_integer("io.debezium.time.Timestamp")),
        ),
    ],
)
def test_a_time_that_the_targets_unit_cant_hold_is_invalid(source, cel, target):
    with pytest.raises(InvalidRecordError):
        migrate(source, cel, target)


def test_a_time_that_an_expression_has_computed_is_written_as_it_is():
    target = avro(logical("timestamp-micros"), MILLIS * 1000)
    assert migrate(avro(debezium("Timestamp"), MILLIS), "{'a': value.a * 1000}", target) == target[1]


@pytest.mark.parametrize(
    "target",
    [
        lambda value: avro("double", value),
        lambda value: avro(["null", MONEY], Decimal(str(value))),
        lambda value: text({"type": "number"}, value),
        lambda value: text({}, value),
        lambda value: protobuf("double a = 1;", {"a": value}),
        lambda value: protobuf("google.protobuf.Value a = 1;", {"a": value}),
    ],
)
def test_a_dropped_remainder_never_passes_for_a_fraction(target):
    cents = avro("long", 1999)
    for cel in (
        "value.a / 100",
        "-(value.a / 100) + 1",
        "double(value.a / 100)",
        "value.a / 100 * 1.0",
        "[value.a / 100].sum()",
    ):
        with pytest.raises(InvalidRecordError, match=r"divide by a double, as in value\.cents / 100\.0"):
            migrate(cents, f"{{'a': {cel}}}", target(0))
    assert migrate(cents, "{'a': value.a / 100.0}", target(0)) == target(19.99)[1]
    assert migrate(cents, "{'a': int(value.a / 100)}", target(0)) == target(19)[1]
    assert migrate(avro("long", 700), "{'a': value.a / 100}", target(0)) == target(7)[1]


@pytest.mark.parametrize(
    ("cel", "target"),
    [
        ("value.a / 100", avro("long", 19)),
        ("value.a / 100", avro(["double", "long"], ("long", 19))),
        ("value.a / 100", text({"type": "integer"}, 19)),
        ("string(value.a / 100) + '.' + string(value.a % 100)", avro(MONEY, Decimal("19.99"))),
        ("value.a / 100 == 19 ? 0.5 : 0.0", avro("double", 0.5)),
    ],
)
def test_a_division_of_whole_numbers_keeps_its_result_where_no_fraction_is_expected(cel, target):
    assert migrate(avro("long", 1999), f"{{'a': {cel}}}", target) == target[1]


def test_a_branch_of_a_union_isnt_taken_for_one_with_its_name_in_another_namespace():
    def created(namespace, **more):
        return order(id="long") | {"name": "Created", "namespace": namespace, **more}

    both, refund = [created("order"), created("refund")], ("refund.Created", {"id": 1})
    with pytest.raises(InvalidRecordError, match=r"refund\.Created can't be read as"):
        migrate(avro(both, refund), None, avro([created("order")]))
    with pytest.raises(InvalidRecordError, match=r"add refund\.Created to its aliases"):
        migrate(avro(created("refund"), {"id": 1}), None, avro([created("a"), created("b")]))
    moved = avro([created("a"), created("b", aliases=["refund.Created"])], ("b.Created", {"id": 1}))
    assert migrate(avro(both, refund), None, moved) == moved[1]
    alone = avro(["null", created("b")], {"id": 1})
    assert migrate(avro([created("refund")], refund), None, alone) == alone[1]
