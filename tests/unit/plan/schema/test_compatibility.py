"""Changes of a Topic's schema, as the webhook and the command line check them."""

import json
import re
from base64 import b64decode, b64encode

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorSet

from sluice.api.reasons import Reason
from sluice.api.schema import Compatibility, TopicSchema
from sluice.api.topic import TopicStatus
from sluice.plan.schema.compatibility import check_schema_change, describe_declared
from sluice.plan.schema.subjects import apply_options, is_tighter, list_direct_imports
from sluice.schema.schema import compile_schema
from sluice.schema.schema_text_and_versions import SchemaText, SchemaVersion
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


def test_avro_without_ids_changes_only_with_a_confirmation_since_even_a_compatible_version_misreads():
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


def test_what_cannot_be_proved_needs_a_confirmation_of_that_very_version():
    def make_pattern(pattern, **more):
        text = json.dumps({"type": "string", "pattern": pattern})
        return make_spec(text, format="JSONSchema", framing="None", compatibility="Backward", **more)

    old = make_pattern("^(ab)+$")
    (problem,) = check_schema_change(make_pattern("^(ab)*$"), old).refusals
    assert problem.reason is Reason.SCHEMA_UNPROVEN
    confirmation = problem.message.split("'")[-2]
    assert not find_refusal(make_pattern("^(ab)*$", allowUnproven=confirmation), old)
    assert "can't tell" in find_refusal(make_pattern("^(a|b)*$", allowUnproven=confirmation), old)


@pytest.mark.parametrize(
    ("new", "effect"),
    [
        ({"definition": V2, "schemaId": 2, "versions": []}, "version 1 (id 1) is no longer listed"),
        ({"definition": V2, "schemaId": 1, "versions": []}, "version 1 (id 1) now has a different definition"),
        (
            {"definition": V2, "schemaId": 2, "versions": [{"id": 1, "definition": V2}]},
            "now has a different definition",
        ),
    ],
)
def test_an_id_keeps_its_definition_unless_the_loss_has_a_confirmation(new, effect):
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
        (make_spec('{"subject": "a", "schema": "{}"}', format="JSONSchema"), "response of a schema registry"),
    ],
)
def test_invalid_schemas_are_refused(spec, error):
    assert error in find_refusal(spec)


def test_another_format_is_a_breaking_change():
    new, old = make_spec("{}", format="JSONSchema", registry="Register"), make_spec(V1, registry="Register")
    assert "Avro and JSONSchema can't read each other's values" in find_refusal(new, old)


@pytest.mark.parametrize(
    ("new", "old", "reason"),
    [
        (make_spec(V2, framing="None"), make_spec(V1, framing="None"), "will be decoded with the new one"),
        (make_spec(make_order(SHOP, ID)), make_spec(make_order(ID, SHOP)), "list the previous definition in versions"),
        (make_spec(make_money(4), schemaId=2), make_spec(make_money(2), schemaId=1), "isn't backward compatible"),
        (make_spec(V2, schemaId=1), make_spec(V1, schemaId=1), "would be misread"),
        (make_spec(V2, schemaId=2), make_history(V1, V2), "is no longer listed"),
        (make_spec('{"type": "string"}', format="JSONSchema"), make_spec("{}", format="JSONSchema"), "isn't backward"),
    ],
)
def test_a_harmful_change_is_refused_unless_the_topic_sets_compatibility_none(new, old, reason):
    assert reason in find_refusal(new, old)
    assert reason in find_refusal(new, None, TopicStatus(schema=describe_declared(old)))
    assert not find_refusal(new.model_copy(update={"compatibility": Compatibility.NONE}), old)


@pytest.mark.parametrize(
    ("format_", "old", "new"),
    [
        ("JSONSchema", '{"type": "object"}', '{"type": "object", "properties": {"note": {"type": "string"}}}'),
        ("Protobuf", "message A { optional int32 a = 1; }", "message A { optional int32 a = 1; optional bool b = 2; }"),
        ("Avro", V1, LONG),
    ],
)
def test_a_harmless_change_needs_no_setting(format_, old, new):
    assert not find_refusal(*(make_spec(text, format=format_, framing="None") for text in (new, old)))


def test_framed_avro_without_ids_gets_a_field_together_with_its_versions():
    assert not find_refusal(make_history(V1, V2), make_spec(V1))


@pytest.mark.parametrize(
    ("new", "old", "warning"),
    [
        (make_spec(V1), None, "accepts any schema id"),
        (make_spec(V2, compatibility="None"), make_spec(V1), "will be decoded with the new one"),
        (make_spec(V2, schemaId=1, compatibility="None"), make_spec(V1, schemaId=1), "would be misread"),
        (make_spec(V2, schemaId=2, compatibility="None"), make_history(V1, V2), "can't read the records of earlier"),
    ],
)
def test_a_first_schema_and_an_unchecked_change_only_get_warnings(new, old, warning):
    verdict = check_schema_change(new, old)
    assert verdict.refusals == []
    assert warning in " ".join(verdict.warnings)


def test_the_status_doesnt_repeat_a_schema_that_would_make_the_topic_too_large():
    spec = make_spec("{}", format="JSONSchema", imports={"a.json": json.dumps({"description": "x" * 900_000})})
    assert len(describe_declared(spec).model_dump_json()) < 1000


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
    assert list_direct_imports(
        SchemaText(format=format_, definition=definition, imports=((direct, MONEY), ("other", MONEY)))
    ) == [direct]


def make_proto(fields="", values="", package="shop"):
    message = f"message Order {{ State state = 1; {fields} }} enum State {{ NEW = 0; {values} }}"
    return f'syntax = "proto3"; package {package}; {message}'


EMAIL, RESERVED, COUPON = (make_proto(text) for text in ("string email = 2;", "reserved 2;", "string coupon = 2;"))
PAID, RESERVED_VALUE, SENT = (make_proto(values=text) for text in ("PAID = 1;", "reserved 1;", "SENT = 1;"))


@pytest.mark.parametrize(
    ("history", "words"),
    [
        ((EMAIL, RESERVED, COUPON), "Order.coupon has the number 2, which version 1 (id 1) uses for email"),
        ((EMAIL, make_proto(), COUPON), "which version 1 (id 1) uses for email"),
        ((RESERVED, COUPON), "which version 1 (id 1) reserves"),
        ((RESERVED, make_proto(), COUPON), "which version 1 (id 1) reserves"),
        ((RESERVED, make_proto("string coupon = 2;", package="shop.v2")), "which version 1 (id 1) reserves"),
        ((EMAIL, RESERVED, make_proto()), "Order no longer reserves the number 2, as version 2 (id 2) does"),
        ((PAID, RESERVED_VALUE, SENT), "State.SENT has the number 1, which version 1 (id 1) uses for PAID"),
        ((RESERVED_VALUE, SENT), "which version 1 (id 1) reserves"),
        ((EMAIL, RESERVED), ""),
        ((EMAIL, COUPON), ""),
        ((EMAIL, RESERVED, EMAIL), ""),
        ((PAID, RESERVED_VALUE, PAID), ""),
        ((RESERVED, make_proto("reserved 2 to max;")), ""),
    ],
)
def test_a_number_of_protobuf_is_never_given_to_something_else(history, words):
    old, new = (make_history(*versions, format="Protobuf") for versions in (history[:-1], history))
    refusal = find_refusal(new, old)
    assert words in refusal if words else not refusal
    assert not find_refusal(new, None, TopicStatus(schema=describe_declared(new))), "once it has been accepted"
    if words:
        assert not find_refusal(new.model_copy(update={"allow_unproven": refusal.split("'")[-2]}), old)


@pytest.mark.parametrize("compatibility", ["Forward", "Full"])
def test_a_reserved_number_is_kept_in_each_direction_and_without_versions(compatibility):
    old, new = (make_spec(text, format="Protobuf", compatibility=compatibility) for text in (RESERVED, COUPON))
    assert "which the previous definition reserves" in find_refusal(new, old)


@pytest.mark.parametrize(
    ("format_", "old", "new", "passes"),
    [
        ("Protobuf", EMAIL, EMAIL.replace("email = 2;", "email=2; // of the customer\n"), True),
        ("Protobuf", EMAIL, COUPON, False),
        ("Avro", V1, "/* A licence */\n" + make_order(ID | {"doc": "see https://a", "aliases": ["nr"]}), True),
        ("Avro", V1, LONG, False),
        ("JSONSchema", '{"type": "integer"}', '{"type": "integer", "title": "Id", "description": "a"}', True),
        ("JSONSchema", '{"const": {"title": "a"}}', '{"const": {"title": "b"}}', False),
        ("JSONSchema", '{"title": "io.debezium.time.Time"}', '{"title": "io.debezium.time.MicroTime"}', False),
    ],
)
def test_documentation_may_change_under_the_same_id(format_, old, new, passes):
    before, after = make_history(old, format=format_), make_history(new, format=format_)
    assert (not find_refusal(after, before)) == passes
    assert (not find_refusal(after, None, TopicStatus(schema=describe_declared(before)))) == passes


def make_enum(*symbols):
    return make_order({"name": "state", "type": {"type": "enum", "name": "E", "symbols": symbols, "default": "A"}})


@pytest.mark.parametrize(
    ("old", "new", "allowed_by"),
    [
        (V1, make_order(ID | {"doc": "The number."}), {"Backward", "Full"}),
        (V1, make_order(ID | {"name": "number", "aliases": ["id"]}), {"Backward"}),
        (V1, LONG, {"Backward"}),
        (make_enum("A"), make_enum("A", "B"), {"Backward"}),
        (make_enum("A", "B"), make_enum("B", "A"), set()),
        (make_order(ID, SHOP), make_order(SHOP, ID), set()),
        ('["null", "int"]', '["int", "null"]', set()),
        ('["int", "long"]', '["long", "int"]', set()),
        (V1, V2, set()),
    ],
)
def test_avro_without_ids_may_change_if_all_bytes_keep_their_meaning(old, new, allowed_by):
    def passes(mode):
        return not find_refusal(*(make_spec(text, framing="None", compatibility=mode) for text in (new, old)))

    assert set(filter(passes, ("Backward", "Full"))) == allowed_by


def test_an_avro_file_may_have_comments_and_a_mistake_keeps_its_line():
    commented = '// A licence\n{"type": "enum", /* a\n"b" */ "name": "E", "doc": "a // b", "symbols": ["A"]}'
    assert not find_refusal(make_spec(commented))
    assert "line 3" in find_refusal(make_spec(commented.replace('"E",', '"E"')))


def test_a_large_file_of_validation_rules_is_needed_only_once():
    rules = (
        "// " + "a long comment " * 14_000 + '\nsyntax = "proto2"; package buf.validate;'
        'import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { optional bool field = 1159; }'
    )
    first, second = (
        make_proto(f"string id = 2 [(buf.validate.field) = true]; {more}") + 'import "buf/validate/validate.proto";'
        for more in ("", "string note = 3;")
    )
    old = make_history(first, format="Protobuf", imports={"buf/validate/validate.proto": rules})
    new = make_history(first, second, format="Protobuf", imports={"buf/validate/validate.proto": rules + "message A{}"})
    assert check_schema_change(new, old).refusals == []


def test_a_topics_message_is_found_in_a_descriptor_and_in_an_earlier_package():
    text = 'syntax = "proto3"; package shop.v1; /* message Refund */ message Item {} message Order {}'
    files = FileDescriptorSet.FromString(
        b64decode(compile_schema(SchemaText(format="Protobuf", definition=text)).descriptors)
    )
    for definition in (text, b64encode(files.file[0].SerializeToString()).decode()):
        version = SchemaVersion(SchemaText(format="Protobuf", definition=definition))
        specs = (make_spec(text, format="Protobuf", message=f"shop.{n}") for n in ("v1.Order", "v2.Order", "v1.Refund"))
        assert [apply_options(version, spec).text.message for spec in specs] == ["shop.v1.Order"] * 2 + [None]


def test_a_level_is_tighter_only_if_it_demands_all_that_the_present_one_does():
    assert is_tighter("FULL", "FORWARD")
    assert is_tighter("BACKWARD", "NONE")
    assert not is_tighter("BACKWARD", "FORWARD")
    assert not is_tighter("FULL", "BACKWARD_TRANSITIVE")
    assert not is_tighter("FULL", None)
