"""Changes of a Topic's schema, as the webhook and the command line check them."""

from __future__ import annotations

import json
import re

import pytest

from sluice.api.reasons import Reason
from sluice.api.schema import TopicSchema
from sluice.api.topic import TopicStatus
from sluice.plan.schema.compatibility import check_schema_change, describe_declared
from sluice.plan.schema.subjects import is_tighter, list_direct_imports
from sluice.schema.texts import SchemaText
from tests.unit.schema.orders import ID, MONEY, NOTE, PRICE, make_money, make_order

SHOP = {"name": "shop", "type": "string"}
V1, V2, LONG = make_order(ID), make_order(ID, NOTE), make_order({"name": "id", "type": "long"})
GUID = "0f8fad5b-d9cb-469f-a165-70867728950e"


def make_spec(definition, **more):
    return TopicSchema.model_validate({"format": "Avro", "framing": "Confluent", "definition": definition} | more)


def make_history(*definitions, **more):
    """Versions with the ids 1, 2, …; the last is the current one."""
    versions = [{"id": id_, "definition": text} for id_, text in enumerate(definitions[:-1], 1)]
    return make_spec(definitions[-1], **{"versions": versions, "schemaId": len(definitions)} | more)


def find_refusal(new, old=None, status=None):
    return " ".join(problem.message for problem in check_schema_change(new, old, status).refusals)


@pytest.mark.parametrize(
    ("new", "allowed_by"),
    [
        (V2, {None, "Backward", "Forward", "Full", "None"}),
        (LONG, {None, "Backward", "None"}),
        (make_order(ID, SHOP), {"Forward", "None"}),
        (make_order({"name": "id", "type": "string"}), {"None"}),
    ],
)
def test_each_mode_allows_its_direction(new, allowed_by):
    modes = (None, "Backward", "Forward", "Full", "None")
    assert {
        mode for mode in modes if not find_refusal(make_history(V1, new, compatibility=mode), make_history(V1))
    } == allowed_by


def test_a_refusal_names_the_version_the_field_and_a_value():
    refusal = find_refusal(make_history(LONG, V1), make_history(LONG))
    assert re.match(
        r"the new schema isn't backward compatible with version 1 \(id 1\): at \S*Order.id, .*example", refusal
    )


def test_against_says_which_earlier_versions_count():
    history = V1, make_order(ID, SHOP | {"default": ""}), make_order(ID, SHOP)
    old = make_history(*history[:-1])
    assert not find_refusal(make_history(*history), old)
    assert "version 1 (id 1)" in find_refusal(make_history(*history, against="All"), old)
    verdict = check_schema_change(make_history(*history, against="Retained"), old)
    assert verdict.list_refusals(None) == verdict.list_refusals(frozenset({2})) == []
    assert "no records of version 1 (id 1)" in verdict.describe_wait()
    assert "version 1 (id 1) still has records" in verdict.list_refusals(frozenset({1, 2}))[0].message
    assert "unknown GUID" in verdict.list_refusals(frozenset({2, GUID}))[0].message


def test_avro_without_ids_changes_only_with_a_consent_since_even_a_compatible_version_misreads():
    def make_status(*symbols, **more):
        text = json.dumps({"type": "enum", "name": "Status", "symbols": symbols})
        return make_spec(text, framing="None", compatibility="Backward", **more)

    old = make_status("NEW", "SHIPPED")
    refusal = find_refusal(make_status("NEW", "CANCELLED", "SHIPPED"), old)
    assert "may be misread" in refusal
    assert not find_refusal(make_status("NEW", "CANCELLED", "SHIPPED", allowUnproven=refusal.split("'")[-2]), old)


def test_a_version_that_was_accepted_is_not_checked_again():
    old = make_history(LONG, V1, compatibility="None")
    assert not find_refusal(make_history(LONG, V1, compatibility="Full"), old)


def test_what_cannot_be_proved_needs_a_consent_to_that_very_version():
    def make_pattern(pattern, **more):
        text = json.dumps({"type": "string", "pattern": pattern})
        return make_spec(text, format="JSONSchema", framing="None", compatibility="Backward", **more)

    old = make_pattern("^(ab)+$")
    (problem,) = check_schema_change(make_pattern("^(ab)*$"), old).refusals
    assert problem.reason is Reason.SCHEMA_UNPROVEN
    consent = problem.message.split("'")[-2]
    assert not find_refusal(make_pattern("^(ab)*$", allowUnproven=consent), old)
    assert "can't tell" in find_refusal(make_pattern("^(a|b)*$", allowUnproven=consent), old)


@pytest.mark.parametrize(
    ("new", "effect"),
    [
        ({"definition": V2, "schemaId": 2, "versions": []}, "version 1 (id 1) is no longer listed"),
        ({"definition": V2, "schemaId": 1, "versions": []}, "version 1 (id 1) has another definition"),
        ({"definition": V2, "schemaId": 2, "versions": [{"id": 1, "definition": V2}]}, "has another definition"),
    ],
)
def test_an_id_keeps_its_definition_unless_the_loss_has_a_consent(new, effect):
    old, new = make_history(V1), new | {"compatibility": "None"}
    refusal = find_refusal(make_spec(**new), old)
    assert effect in refusal
    assert find_refusal(make_spec(**new), None, TopicStatus(schema=describe_declared(old))) == refusal
    assert not find_refusal(make_spec(**new, allowUnproven=refusal.split("'")[-2]), old)


def test_a_definition_may_be_indented_anew_when_it_becomes_an_earlier_version():
    assert not find_refusal(make_history(json.dumps(json.loads(V1), indent=8), V2), make_history(V1))


def test_the_way_back_from_a_spec_that_the_reconciler_has_refused_is_open():
    status = TopicStatus(schema=describe_declared(make_history(V1)))
    assert not find_refusal(make_history(V1), make_history(V1, make_order(SHOP)), status)
    assert not find_refusal(make_history(V1, V2), make_history(V1, make_order(SHOP)), status)


@pytest.mark.parametrize(
    ("spec", "error"),
    [
        (make_history("{", V1), "spec.schema.versions[0] isn't a valid schema"),
        (make_history(V1, V2, schemaId=1), "has the id 1 twice"),
        (make_history(make_order(ID | {"default": "x"})), "has a default that doesn't fit"),
        (make_spec("message {", format="Protobuf"), "spec.schema.definition isn't a valid Protobuf schema"),
        (make_spec('{"subject": "a", "schema": "{}"}', format="JSONSchema"), "answer of a schema registry"),
    ],
)
def test_invalid_schemas_are_refused(spec, error):
    assert error in find_refusal(spec)


def test_another_format_is_a_breaking_change():
    new, old = make_spec("{}", format="JSONSchema", registry="Register"), make_spec(V1, registry="Register")
    assert "Avro and JSONSchema can't read each other's values" in find_refusal(new, old)


@pytest.mark.parametrize(
    ("new", "old", "warning"),
    [
        (make_spec(V1), None, "accepts any schema id"),
        (make_spec(V1, framing="None"), None, "ignores a schema id in the header"),
        (make_spec(V2, framing="None"), make_spec(V1, framing="None"), "will be decoded with the new one"),
        (make_spec(make_money(4), schemaId=2), make_spec(make_money(2), schemaId=1), "isn't backward compatible"),
        (make_spec(V2, schemaId=1), make_spec(V1, schemaId=1), "would be misread"),
        (make_spec(V2, schemaId=2), make_history(V1, V2), "can't read the records of earlier versions"),
    ],
)
def test_a_schema_without_the_new_fields_only_gets_warnings(new, old, warning):
    verdict = check_schema_change(new, old)
    assert verdict.refusals == []
    assert warning in " ".join(verdict.warnings)


@pytest.mark.parametrize(
    ("format_", "definition", "direct"),
    [
        ("Avro", make_order({"name": "other", "type": ["null", {"type": "array", "items": "Money"}]}), "shop.Money"),
        ("Avro", make_order(PRICE | {"doc": "other"}), "shop.Money"),
        ("JSONSchema", '{"items": [{"$ref": "../money.json#/a"}, {"$ref": "#/b"}]}', "https://shop.test/money.json"),
        ("Protobuf", '// import "other";\nimport public "a/money.proto";', "a/money.proto"),
    ],
)
def test_only_direct_imports_become_references(format_, definition, direct):
    assert list_direct_imports(SchemaText(format_, definition, ((direct, MONEY), ("other", MONEY)))) == [direct]


def test_a_level_is_tighter_only_if_it_demands_all_that_the_present_one_does():
    assert is_tighter("FULL", "FORWARD")
    assert is_tighter("BACKWARD", "NONE")
    assert not is_tighter("BACKWARD", "FORWARD")
    assert not is_tighter("FULL", "BACKWARD_TRANSITIVE")
    assert not is_tighter("FULL", None)
