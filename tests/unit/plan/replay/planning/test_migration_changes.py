"""The fields that a migration's plan lists as dropped or defaulted, and its notes."""

import json

import pytest

from sluice.plan.replay.planning.migration_changes import find_changes, limit_lists
from sluice.schema.format_interface import ChangeVerdict, MigrationChanges
from sluice.schema.schema_text_and_versions import SchemaText
from tests.unit.plan.replay.planning.avro_schemas import avro
from tests.unit.worker.selection.field_types import (
    NEW_STATUS,
    OLD_STATUS,
    debezium,
    logical,
    make_titled_integer,
    protobuf,
    symbols,
)
from tests.unit.worker.selection.values import order


def optional(name, type_="string"):
    return {"name": name, "type": ["null", type_], "default": None}


def json_schema(required=(), **properties):
    return SchemaText(
        format="JSONSchema", definition=json.dumps({"properties": properties, "required": list(required)})
    )


def list_items(*fields, **types):
    return {"type": "array", "items": order(*fields, **types) | {"name": "Item"}}


def describe(source, target, cel=None):
    (lists,) = limit_lists([find_changes(target, source, cel)], 10_000)
    return lists


def test_avros_rules_name_every_dropped_and_defaulted_field_and_every_likely_rename():
    source = avro(id="long", email="string", phone="string", cents="long", items=list_items(sku="string", n="int"))
    total = {"name": "total", "type": "double", "default": 0}
    target = avro(
        optional("mail"), optional("mobile"), total, id="long", items=list_items(optional("x", "long"), n="int")
    )
    lists = describe(source, target)
    assert lists["dropped_fields"] == ["Order.email", "Order.phone", "Order.cents", "Item.sku"]
    assert lists["defaulted_fields"] == ["Order.mail", "Order.mobile", "Order.total", "Item.x"]
    assert [note.rpartition("aliases")[2] for note in lists["notes"]] == ['": ["email"]', '": ["phone"]']


@pytest.mark.parametrize(
    ("coarse", "fine"),
    [
        (avro(at=debezium("Timestamp")), avro(at=logical("timestamp-micros"))),
        (
            json_schema(at=make_titled_integer("io.debezium.time.Timestamp")),
            json_schema(at=make_titled_integer("io.debezium.time.MicroTimestamp")),
        ),
    ],
)
def test_a_finer_unit_is_a_note_and_a_coarser_one_an_obstacle(coarse, fine):
    (note,) = describe(coarse, fine)["notes"]
    assert note.endswith(".at is converted from timestamp-millis to timestamp-micros")
    assert [one.verdict for one in find_changes(coarse, fine, None).differences] == [ChangeVerdict.BREAKING]


def test_protobuf_in_another_package_is_compared_by_its_fields():
    source = protobuf("Status status = 1; string email = 2;", None, OLD_STATUS)[0].text
    target = protobuf("Status status = 1; string note = 3;", None, NEW_STATUS, "shop.v2")[0].text
    assert describe(source, target) == {
        "dropped_fields": ["Order.email (its bytes are kept as an unknown field)"],
        "defaulted_fields": ["Order.note"],
        "notes": [
            "Order: the consumer's schema renames the message to shop.v2.Order",
            "Order.status is converted by the name of the enum value, so its number can change",
        ],
    }
    assert describe(target, source)["notes"][0] == "Order.status: the target's enum doesn't include UNSPECIFIED"


def test_jsons_rules_name_undeclared_properties_and_added_defaults():
    lists = describe(json_schema(id={}, email={}), json_schema(["mail"], id={}, mail={"default": ""}, note={}))
    assert lists["dropped_fields"] == ["value.email (kept in the value as an undeclared field)"]
    assert lists["defaulted_fields"] == ["value.mail"]


CUSTOMER = order(name="string", email="string") | {"name": "Customer"}
SOURCE = avro(id="long", cents="long", customer=["null", CUSTOMER], items=list_items(sku="string", n="int"))
TARGET = avro(
    optional("total", "double"), optional("name"), optional("items", list_items(optional("x"), n="int")), id="long"
)


@pytest.mark.parametrize(
    ("cel", "dropped", "defaulted"),
    [
        ("{'id': value.id}", "cents customer items", "total name items"),
        ("{'id': value['id'], 'total': value.cents / 100.0}", "customer items", "name items"),
        (
            "{'id': size(value.items), 'name': value.customer != null ? value.customer.name : null}",
            "id cents customer.email items",
            "total items",
        ),
        (
            "{'id': 1, 'items': value.items.filter(i, i.n > 0).map(i, {'n': i.n})}",
            "id cents customer items[].sku",
            "total name items[].x",
        ),
        ("value.id > 0 ? {'id': 1, 'name': key} : {'id': value[key], 'total': 0.5}", "", "total items name"),
    ],
)
def test_an_expression_drops_what_it_never_reads_and_defaults_what_it_doesnt_always_set(cel, dropped, defaulted):
    lists = describe(SOURCE, TARGET, cel)
    assert lists.get("dropped_fields", []) == [f"value.{name}" for name in dropped.split()]
    assert lists["defaulted_fields"] == [f"value.{name}" for name in defaulted.split()]
    assert "notes" not in lists


@pytest.mark.parametrize(
    ("cel", "note"),
    [
        (
            "{'id': 1, 'total': value.cents / 100}",
            "value.total: a record is invalid if value.cents / 100 has a remainder",
        ),
        (
            "{'id': 1, 'total': double(value.cents / 100 + 1)}",
            "a record is invalid if value.cents / 100 has a remainder",
        ),
        ("{'total': 1.0}", "value.id: the expression doesn't set it, and it has no default"),
        ("{'id': 1, 'items': value.items}", "value.items[].sku: the target's schema has no such field"),
        ("{'id': value.cents / 100, 'total': int(value.cents / 100)}", None),
    ],
)
def test_the_plan_says_which_results_of_an_expression_wont_fit(cel, note):
    assert [one[: len(note or "")] for one in describe(SOURCE, TARGET, cel).get("notes", ())] == (
        [note] if note else []
    )


def test_the_plan_warns_of_a_quotient_that_goes_into_a_decimal_as_text():
    money = avro(total={"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2})
    quotient, joined = "string(value.cents / 100)", "string(value.cents / 100) + '.' + string(value.cents % 100)"
    (note,) = describe(SOURCE, money, f"{{'total': {quotient}}}")["notes"]
    assert note.startswith("value.total: value.cents / 100 drops the fraction")
    assert "notes" not in describe(SOURCE, money, f"{{'total': {joined}}}")
    assert "notes" not in describe(SOURCE, avro(total="string"), f"{{'total': {quotient}}}")


def test_a_value_that_is_passed_on_is_compared_through_recursive_types_and_enums():
    source = avro(status=symbols("NEW", "LOST"), next=["null", "Order"])
    lists = describe(source, avro(optional("note"), status=symbols("NEW"), next=["null", "Order"]), "value")
    assert lists["defaulted_fields"] == ["value.note"]
    assert lists["notes"][0] == "value.status: the target's enum doesn't include LOST, so such records are invalid"


def test_lists_that_dont_fit_are_cut_and_counted_without_crowding_out_short_ones():
    wide = MigrationChanges(dropped=[f"field{n:02}" for n in range(50)], defaulted=["note"])
    lists = limit_lists([wide, MigrationChanges(dropped=["a"]), wide], 204)
    assert lists[1] == {"dropped_fields": ["a"]}
    assert lists[0] == lists[2] == {"dropped_fields": list(wide.dropped[:10]), "unlisted": 41}
