"""Versions come from the Topic, or from a registry that needs no credentials of the operator."""

from types import SimpleNamespace

from harness.servers.schema_registry import StandInRegistry, serve
from sluice.api.objects import Key
from sluice.api.schema import SchemaStatus, TopicSchema
from sluice.browse.schemas import find_topic_schemas
from sluice.plan.browse.decoding import RecordDecoder
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.schema.compatibility import hash_text
from sluice.schema.schema_text_and_versions import SchemaText

FOLLOW = {"format": "Avro", "framing": "Confluent", "keyFraming": "Confluent", "registry": "Follow"}


async def find(registry_spec, spec, status=None):
    async def get(*_):
        return {"spec": {"schemaRegistry": registry_spec}}

    topic = SimpleNamespace(
        spec=SimpleNamespace(schema_=TopicSchema.model_validate(spec)), status=SimpleNamespace(schema_=status)
    )
    place = SimpleNamespace(
        cluster=Key("MessagingCluster", "shop", "demo"), name="orders", body={"spec": {"schema": {}}}, resource=topic
    )
    return await find_topic_schemas(SimpleNamespace(get=get), place)


async def test_an_open_registry_has_the_versions_of_keys_and_values():
    registry = StandInRegistry()
    for subject, schema in (("orders-value", '"long"'), ("orders-key", '"string"')):
        registry.answer("POST", f"/subjects/{subject}/versions", {"schema": schema})
    with serve(registry) as url:
        schemas = await find({"url": url}, FOLLOW)
    record = RecordDecoder(schemas).decode(RawRecord(0, 0, 0, b"\0\0\0\0\2\2k", b"\0\0\0\0\1\6"))
    assert (record.key.data, record.value.data, schemas.notes) == ("k", 3, ())


async def test_a_registry_with_a_secret_is_not_asked_and_the_topics_own_version_remains():
    registry, status = (
        StandInRegistry(),
        SchemaStatus(id=4, version=2, hash=hash_text(SchemaText(format="Avro", definition='"long"'))),
    )
    with serve(registry) as url:
        secured = {"url": url, "secretName": "registry"}
        own, none = await find(secured, FOLLOW | {"definition": '"long"'}, status), await find(secured, FOLLOW, status)
    assert not registry.requests
    assert RecordDecoder(own).decode(RawRecord(0, 0, 0, None, b"\0\0\0\0\4\6")).value.data == 3
    assert "only the current version of the Topic's schema is known" in own.notes[0]
    assert none.value is None
    assert "the Topic's schema isn't known" in none.notes[0]
