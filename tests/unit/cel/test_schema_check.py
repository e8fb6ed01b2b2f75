"""An expression that doesn't fit the schema is refused with one that does, and open types refuse nothing."""

import json
from dataclasses import replace

import pytest

from sluice.cel.schema_check import ValueSchemas, check_id_field, check_migration
from sluice.schema.schema import Schema
from sluice.schema.schema_text_and_versions import SchemaText, SchemaVersion
from tests.unit.cel.schema_checks import check, read_suggestion
from tests.unit.cel.typed_orders import AVRO, make_closed, make_record


@pytest.mark.parametrize(
    ("schema", "written", "meant"),
    [
        ("Avro", "value.id == 17", "value.id == '17'"),
        ("Avro", "17 != (value.id)", "'17' != (value.id)"),
        ("Avro", "value.id > 17", "double(value.id) > 17"),
        ("Avro", "value.id == value.count", "value.id == string(value.count)"),
        ("Avro", "value.count == '-17'", "value.count == -17"),
        ("Avro", "value.count == 1.5", None),
        ("Avro", "value.amount >= '19.99'", "value.amount >= 19.99"),
        ("Avro", "value.weight == 19.99", "value.weight == 19.989999771118164"),
        ("Avro", "value.weight == 'NaN'", "value.weight != value.weight"),
        ("Avro", "value.paid == 'true'", "value.paid == true"),
        ("Avro", "value.token == 'abc'", "value.token == b'abc'"),
        ("Avro", "value.token == '/wA='", r"value.token == b'\xff\x00'"),
        ("Avro", "value.status != 'SHIPED'", "value.status != 'SHIPPED'"),
        ("Avro", "value.status == 3", None),
        ("Avro", "value.status in ['PLACED', 'canceled']", "value.status in ['PLACED', 'CANCELLED']"),
        ("Avro", "!(value.id in [1, 2])", "!(value.id in ['1', '2'])"),
        ("Avro", "value.at > '2026-11-01'", "value.at > timestamp('2026-11-01T00:00:00Z')"),
        ("Avro", "value.at == 1793491200000", "value.at == timestamp('2026-11-01T00:00:00Z')"),
        ("Avro", "value.at < timestamp('2026-11-01 08:00')", "value.at < timestamp('2026-11-01T08:00:00Z')"),
        ("Avro", "value.opens < '08:30'", "value.opens < duration('8h30m')"),
        ("Avro", "value.tags == 'new'", "'new' in value.tags"),
        ("Avro", "value.tags.contains('new')", "'new' in value.tags"),
        ("Avro", "!value.tags.contains('new')", "!('new' in value.tags)"),
        ("Avro", "7 in value.tags", "'7' in value.tags"),
        ("Avro", "'x' in value.id", "value.id.contains('x')"),
        ("Avro", "value.count.startsWith('1')", "string(value.count).startsWith('1')"),
        ("Avro", "value.amout > '5' && value.ID == 1", "value.amount > 5 && value.id == '1'"),
        ("Avro", "!has(value.custmer)", "value.customer == null"),
        ("Avro", "'cupon' in value", "'coupon' in value"),
        ("Avro", "value.?cupon.hasValue()", "value.?coupon.hasValue()"),
        ("Avro", "value.?id.orValue('') == 17", "value.?id.orValue('') == '17'"),
        ("Avro", "value.?count == 1", "value.?count == optional.of(1)"),
        ("Avro", "value.email == 'a'", "value.customer.email == 'a'"),
        ("Avro", "value.next.next.customer.emial == 'a'", "value.next.next.customer.email == 'a'"),
        ("Avro", "value.items.exists(i, i.sku == 5)", "value.items.exists(i, i.sku == '5')"),
        ("Avro", "value.items.map(i, i.cents)[0] == '5'", "value.items.map(i, i.cents)[0] == 5"),
        ("Avro", "value.items.sku == 'a'", None),
        ("Avro", "value.counts.a == '1'", "value.counts.a == 1"),
        ("Avro", "value.count", None),
        ("Avro", "value.id + 1 > 2", None),
        ("Avro", "value.count == null", None),
        ("Avro", "!has(value.coupon)", "value.coupon == null"),
        ("Protobuf", "value.status == 'PLACED'", "value.status == 'STATUS_PLACED'"),
        ("Protobuf", "value.status == '2'", "value.status == 2"),
        ("Protobuf", "value.status > 'SHIPED'", "value.status > 'SHIPPED'"),
        ("Protobuf", "'shipped' in value.history", "'SHIPPED' in value.history"),
        ("Protobuf", "value.status.startsWith('S')", "enumName(value.status).startsWith('S')"),
        ("Protobuf", "enumName(value.status) == 'SHIPED'", "enumName(value.status) == 'SHIPPED'"),
        ("Protobuf", "string(value.status) == 'SHIPPED'", "enumName(value.status) == 'SHIPPED'"),
        ("Protobuf", "value.orderId == '17'", "value.order_id == 17"),
        ("Protobuf", "value.voucher == null", "!has(value.voucher)"),
        ("Protobuf", "value.notes['1'] == 'a'", "value.notes[1] == 'a'"),
        ("Protobuf", "value.takes > '90s'", "value.takes > duration('90s')"),
        ("Protobuf", "value.rank == '1'", "value.rank == 1"),
        ("JSON", "value.id == 17", "value.id == '17'"),
        ("JSON", "value.status == 'shipped'", "value.status == 'SHIPPED'"),
        ("JSON", "value.at > timestamp", "timestamp(value.at) > timestamp"),
        ("JSON", "value.at.getHours() == 1", "timestamp(value.at).getHours() == 1"),
        ("JSON", "has(value.customer.mail)", "has(value.customer.email)"),
        ("JSON", "value.labels.any == 1", "value.labels.any == '1'"),
        ("JSON", "value.open.amount == '1'", "value.open.amount == 1"),
        ("none", "key == 17", "key == '17'"),
        ("none", "key.id == 17", None),
        ("none", "headers['retries'] > 3", "double(headers['retries']) > 3"),
        ("none", "partition == '0'", "partition == 0"),
        ("none", "timestamp > '2026-11-01T09:00:00+01:00'", "timestamp > timestamp('2026-11-01T09:00:00+01:00')"),
    ],
)
def test_what_can_never_be_true_is_refused_with_what_was_meant(schema, written, meant):
    refusal, _ = check(schema, written)
    assert refusal is not None
    assert read_suggestion(refusal) == meant, refusal
    assert meant is None or check(schema, meant) == (None, None)


@pytest.mark.parametrize(
    ("schema", "text"),
    [
        ("Avro", "value != null && has(value.amount) && value.amount > 100 && key != null && key.startsWith('c')"),
        ("Avro", "value.reference == 17 || value.reference == '17'"),
        ("Avro", "value.count != null && value.count == 2.0"),
        ("Avro", "value.count == null || value.count < 3"),
        ("Avro", "value.status == 1 && value.status >= 1 && value.status.startsWith('S')"),
        ("Avro", "value.weight == 0.5 && value.at == 9223372036854775807"),
        ("Avro", "type(value.id) == int ? value.id == 1 : value.id == '1'"),
        ("Avro", "dyn(value).typo == 1 || 1 == 2"),
        ("Avro", "value.exists(name, value[name] == 1)"),
        ("Avro", "value.tags.exists(value, value == 'a')"),
        ("Avro", "value.at + duration('1h') > timestamp"),
        ("Protobuf", "value.status in ['SENT', 'SHIPPED', 1, 7] && value.status >= 'SHIPPED'"),
        ("Protobuf", "value.extra.any.thing == 1 && value.detail.what == 'ever'"),
        ("Protobuf", "has(value.paid) && !has(value.voucher)"),
        ("JSON", "value.either == 1 && value.either == 'a' && value.anything.at[0] == 1"),
        ("JSON", "value.customer.email == null"),
        ("none", "value.id == 17 || value.id == '17'"),
        ("none", "value.id =="),
        ("none", " + ".join(["1"] * 1500) + " == 1"),
    ],
    ids=lambda text: text[:60],
)
def test_what_can_be_true_passes_without_a_word(schema, text):
    assert check(schema, text) == (None, None)


@pytest.mark.parametrize(
    ("schema", "written", "meant"),
    [
        ("JSON", "value.open.amout > 1", "value.open.amount > 1"),
        ("Avro", "has(value.coupon)", "value.coupon != null"),
        ("Avro", "value.status >= 'SHIPPED'", "value.status >= 1"),
        ("Avro", "value.at > 1793491200000", "value.at > timestamp('2026-11-01T00:00:00Z')"),
        ("Protobuf", "value.name != null", None),
    ],
)
def test_a_likely_mistake_that_can_be_true_gets_a_warning(schema, written, meant):
    refusal, warning = check(schema, written)
    assert (refusal, read_suggestion(warning)) == (None, meant), warning


def test_a_refusal_says_what_the_field_is():
    assert check("Avro", "value.status != 'SHIPED'").refusal == (
        "value.status != 'SHIPED' is never false, because value.status is an enum with the names PLACED, SHIPPED,"
        " CANCELLED. Did you mean: value.status != 'SHIPPED'"
    )
    assert check("Avro", "value.coupon == 17").refusal.startswith(
        "value.coupon == 17 is never true, because value.coupon is a string or null, and 17 is a number."
    )


def test_the_unit_of_a_number_that_is_compared_with_a_time_isnt_guessed():
    assert check("Avro", "value.count > timestamp('2026-11-01T00:00:00Z')").refusal.endswith("int(…) * 1000")


def test_a_long_expression_isnt_repeated_in_its_refusal():
    refusal = check("Avro", " || ".join(f"value.id == {number}" for number in range(100))).refusal
    assert refusal.endswith(
        "and there are 97 more. Did you mean '0' in place of 0, and '1' in place of 1, and '2' in place of 2"
    )


def test_json_that_nothing_validates_can_be_searched_for_records_that_break_its_schema():
    assert "dyn(value)" in check("JSON", "value.id == 17").refusal
    assert "dyn(value)" not in check("JSON", "key == 17").refusal
    assert check("JSON", "dyn(value).id == 17") == (None, None)


OLD, NEW = (
    SchemaText(format="Avro", definition=json.dumps(make_record("Order", id="long", **{n: "long"})))
    for n in ("cents", "total")
)


def test_a_selection_never_sees_a_field_that_only_an_earlier_version_has():
    schema = Schema(
        format="Avro",
        definition=NEW.definition,
        framing="Confluent",
        schema_id=2,
        versions=(SchemaVersion(OLD, 1), SchemaVersion(NEW, 2)),
    )
    assert "each value is read with the current version" in check(schema, "value.cents > 1").refusal
    refusal, warning = check(schema, "has(value.cents) ? value.cents > 100 : value.total > 1")
    assert refusal is None
    assert "fits another version" in warning
    assert check(schema, "has(value.price) ? value.price > 100 : value.total > 1").refusal


def test_json_without_ids_is_seen_in_the_shape_of_any_version():
    old, new = (
        SchemaText(format="JSONSchema", definition=json.dumps(make_closed(id={"type": kind})))
        for kind in ("integer", "string")
    )
    schema = Schema(
        format="JSONSchema", definition=new.definition, versions=(SchemaVersion(old, 1), SchemaVersion(new, 2))
    )
    assert check(schema, "value.id == 17") == (None, None)
    assert check(replace(schema, framing="Confluent", schema_id=2), "value.id == 17").refusal


def test_a_migration_is_checked_against_its_own_version():
    of_old = ValueSchemas([OLD], [OLD, NEW])
    assert check_migration("{'id': value.id, 'total': value.cents}", of_old) == (None, None)
    assert "value has no field total" in check_migration("{'id': value.id, 'total': value.total}", of_old).refusal
    assert check_migration("{'total': has(value.total) ? value.total : value.cents}", of_old).refusal is None
    assert check_migration("{'total': has(value.totl) ? value.totl : value.cents}", of_old).refusal
    assert check_migration("{'first': value.id == '1'}", of_old).refusal.endswith("{'first': value.id == 1}")


def test_an_id_has_to_be_a_field_that_can_identify_a_record():
    schemas = ValueSchemas.of_current([AVRO], is_for_ids=True)
    assert check_id_field("value.customer.email", schemas) == (None, None)
    assert check_id_field("value['Id']", schemas).refusal.endswith("Did you mean: value['id']")
    assert "value.at is a timestamp, but an id has to be" in check_id_field("value.at", schemas).refusal


def test_an_invalid_schema_refuses_no_expression():
    assert check(Schema(format="Avro", definition="{"), "value.id == 17") == (None, None)
