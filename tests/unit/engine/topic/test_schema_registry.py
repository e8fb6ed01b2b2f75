"""Topics that follow or register their subjects, over HTTP. ``SLUICE_TEST_REGISTRY`` names a real registry."""

import json
import uuid
from base64 import b64decode

import pytest
from confluent_kafka import schema_registry as confluent
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

from harness.servers.schema_registry import open_registry
from harness.simulated_engine.world import CLUSTER, World
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.schema.schema import compile_schema
from sluice.schema.schema_text_and_versions import SchemaText
from tests.unit.schema.orders import ACCEPTED, ID, MONEY, NOTE, PRICE, make_money, make_order

V1, V2, V3 = make_order(ID), make_order(ID, NOTE), make_order(ID, NOTE, {**NOTE, "name": "coupon"})
BREAKING = make_order(ID, {"name": "shop", "type": "string"})


WITH_BOTH = pytest.mark.parametrize("url", ["plain", "extended"], indirect=True)


@pytest.fixture(scope="module")
def url(request):
    with open_registry(extended=getattr(request, "param", None) == "extended") as address:
        yield address


@pytest.fixture(scope="module")
def client(url):
    with confluent.SchemaRegistryClient({"url": url, "cache.latest.ttl.sec": 0}) as opened:
        yield opened


@pytest.fixture
def name():
    return f"t{uuid.uuid4().hex}"


@pytest.fixture
def world(url):
    world = World(TopicReconciler)
    world.merge(CLUSTER, {"spec": {"schemaRegistry": {"url": url}}})
    return world


async def apply(world, name, definition, **more):
    schema = {"format": "Avro", "framing": "Confluent", "registry": "Register", "definition": definition} | more
    key = world.put("Topic", name, {"schema": {field: value for field, value in schema.items() if value}})
    await world.try_reconcile(key)
    return key


async def resolve(world, key):
    return await world.context.schemas.resolve(world.get(key), world.resource(CLUSTER))


def register(client, subject, text, kind="AVRO", references=()):
    return client.register_schema(subject, confluent.Schema(text, kind, list(references)))


async def test_versions_are_registered_once_and_stay_when_the_topic_goes(world, client, name):
    await apply(world, name, V1)
    await apply(world, name, V2)
    world.restart()
    key = await apply(world, name, json.dumps(json.loads(V2), indent=4))
    assert world.condition(key, "SchemaReady") == ACCEPTED
    status = world.status(key)["schema"]
    assert (status["version"], status["id"]) == (2, client.get_version(f"{name}-value", 2).schema_id)
    assert [version["version"] for version in status["versions"]] == [1, 2]
    assert len(world.find_events("SchemaAccepted")) == 2
    world.delete(key)
    await world.try_reconcile(key)
    assert client.get_versions(f"{name}-value") == [1, 2]


async def test_a_subject_is_adopted_and_a_revert_registers_nothing(world, client, name):
    first, second = (register(client, f"{name}-value", text) for text in (V1, V2))
    assert world.status(await apply(world, name, V2))["schema"]["id"] == second
    key = await apply(world, name, V1)
    schema = await resolve(world, key)
    assert (schema.schema_id, schema.definition) == (first, V1)
    assert [version.id for version in schema.versions] == [first, second]
    assert "also contains the newer version 2" in world.message(key, "SchemaReady")
    assert client.get_versions(f"{name}-value") == [1, 2]


async def test_a_change_of_meaning_that_the_registry_would_take_is_not_registered(world, client, name):
    await apply(world, name, make_money(2))
    key = await apply(world, name, make_money(4))
    assert world.condition(key) == world.condition(key, "SchemaReady") == ("False", "SchemaIncompatible")
    assert "amount" in world.message(key)
    assert client.get_versions(f"{name}-value") == [1]
    assert world.status(key)["schema"]["version"] == 1
    with pytest.raises(WaitingError, match="doesn't have the schema of"):
        await resolve(world, key)
    register(client, f"{name}-value", make_money(4))
    await world.try_reconcile(key)
    assert world.condition(key) == ("False", "SchemaIncompatible"), "though a producer has registered it"


async def test_a_looser_level_comes_with_the_version_that_needs_it(world, client, name):
    await apply(world, name, V1, compatibility="Full", against="All")
    assert client.get_compatibility(f"{name}-value") == "FULL_TRANSITIVE"
    key = await apply(world, name, BREAKING, compatibility="Forward")
    assert world.condition(key, "SchemaReady") == ACCEPTED
    assert client.get_compatibility(f"{name}-value") == "FORWARD"


async def test_the_registrys_refusal_is_shown_and_a_tighter_level_comes_after_the_version(world, client, name):
    def make_json(*names):
        return json.dumps({"type": "object", "properties": {one: {"type": "string"} for one in names}})

    await apply(world, name, make_json("a"), format="JSONSchema", compatibility="None")
    key = await apply(world, name, make_json("a", "b"), format="JSONSchema", compatibility="Backward")
    assert world.status(key)["schema"]["version"] == 2
    assert client.get_compatibility(f"{name}-value") == "BACKWARD"
    await apply(world, name, make_json("a", "b", "c"), format="JSONSchema", compatibility="Backward")
    assert world.condition(key) == ("False", "RegistryRefused")
    assert "(status 409)" in world.message(key)
    assert "ncompatible" in world.message(key)
    assert "set schema.compatibility: None until this version is registered" in world.message(key)
    for level in ("None", "Backward"):
        await apply(world, name, make_json("a", "b", "c"), format="JSONSchema", compatibility=level)
    assert (world.status(key)["schema"]["version"], world.condition(key, "SchemaReady")) == (3, ACCEPTED)
    assert client.get_compatibility(f"{name}-value") == "BACKWARD"


async def test_a_change_of_an_import_alone_is_a_new_version(world, client, name):
    money = json.loads(MONEY) | {"namespace": name}
    definition, wider = make_order({**PRICE, "type": f"{name}.Money"}), money | {"fields": [*money["fields"], NOTE]}
    for imported in (money, wider, wider):
        key = await apply(world, name, definition, imports={f"{name}.Money": json.dumps(imported)})
    assert client.get_versions(f"{name}-value") == client.get_versions(f"{name}.Money") == [1, 2]
    imports = [json.loads(version.text.imports[0][1]) for version in (await resolve(world, key)).versions]
    assert imports == [money, wider]


async def test_references_are_adopted_with_their_subjects_and_their_order(world, client, name):
    kind = json.dumps({"type": "enum", "name": "Kind", "namespace": "shop", "symbols": ["A"]})
    imports, definition = {"shop.Kind": kind, "shop.Money": MONEY}, make_order(PRICE, {"name": "k", "type": "Kind"})
    for imported, text in imports.items():
        register(client, f"{name}/{imported}", text)
    references = [confluent.SchemaReference(imported, f"{name}/{imported}", 1) for imported in imports]
    id_ = register(client, f"{name}-value", definition, references=references)
    key = await apply(world, name, definition, imports=imports)
    assert world.status(key)["schema"]["id"] == id_
    assert client.get_versions(f"{name}-value") == [1]


async def test_a_follower_has_the_latest_version_and_the_soft_deleted_ones(world, client, name):
    key = await apply(world, name, None, registry="Follow")
    assert world.condition(key, "SchemaReady") == ("False", "SchemaNotRegistered")
    assert name in world.topic_names
    ids = [register(client, f"{name}-value", text) for text in (V1, V2, V3)]
    client.delete_version(f"{name}-value", 1)
    client.delete_version(f"{name}-value", 3)
    await world.settle(key)
    schema = await resolve(world, key)
    assert (schema.schema_id, [version.id for version in schema.versions]) == (ids[1], ids)
    assert json.loads(schema.definition) == json.loads(V2)


async def test_a_subject_that_was_created_again_is_read_again(world, client, name):
    register(client, f"{name}-value", V1)
    key = await apply(world, name, None, registry="Follow")
    client.delete_subject(f"{name}-value")
    client.delete_subject(f"{name}-value", permanent=True)
    id_ = register(client, f"{name}-value", V2)
    await world.settle(key)
    assert [(version.number, version.id) for version in (await resolve(world, key)).versions] == [(1, id_)]
    assert "doesn't have version 1" in world.find_events("SchemaVersionsLost")[0]


async def test_texts_of_another_registry_are_found_by_this_one(world, client, name):
    id_, key_id = register(client, f"{name}-value", V1), register(client, f"{name}-key", '"string"')
    key = await apply(world, name, None, registry="Follow", keyFraming="Confluent")
    find, topic, cluster = world.context.schemas.find_versions, world.get(key), world.resource(CLUSTER)
    found, missing = await find(
        topic, cluster, [SchemaText(format="Avro", definition=V1), SchemaText(format="Avro", definition=V2)]
    )
    assert (found.id, missing) == (id_, None)
    assert (await find(topic, cluster, [SchemaText(format="Avro", definition='"string"')], of_keys=True))[
        0
    ].id == key_id
    assert [version.id for version in (await resolve(world, key)).key_versions] == [key_id]


def prepare_avro(client, name):
    register(client, f"{name}.money", MONEY)
    schema = confluent.Schema(make_order(PRICE), "AVRO", [confluent.SchemaReference("shop.Money", f"{name}.money", 1)])
    return lambda conf: AvroSerializer(client, schema, conf=conf), AvroDeserializer(client), {"price": {"cents": 7}}


def prepare_json(client, name):
    money, references = {"type": "object", "required": ["cents"]}, []
    register(client, f"{name}.money", json.dumps(money), "JSON")
    if client.get_version(f"{name}.money", 1).guid:  # Karapace has neither GUIDs nor such references
        money, references = {"$ref": "money.json"}, [confluent.SchemaReference("money.json", f"{name}.money", 1)]
    text = json.dumps({"title": "Order", "type": "object", "properties": {"price": money}})
    schema = confluent.Schema(text, "JSON", references)
    reader = JSONDeserializer(None, schema_registry_client=client)
    return lambda conf: JSONSerializer(schema, client, conf=conf), reader, {"price": {"cents": 7}}


def make_protobuf(name):
    money = 'syntax = "proto3"; package shop; message Money { int64 cents = 1; }'
    order = f'syntax = "proto3"; package shop; import "{name}/money.proto"; message Order {{ Money price = 1; }}'
    return SchemaText(format="Protobuf", definition=order, imports=((f"{name}/money.proto", money),))


def prepare_protobuf(client, name):
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString(
        b64decode(compile_schema(make_protobuf(name)).descriptors)
    ).file:
        pool.Add(file)
    order = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))
    reader = ProtobufDeserializer(order)
    return lambda conf: ProtobufSerializer(order, client, conf), reader, order(price={"cents": 7})


@WITH_BOTH
@pytest.mark.parametrize(
    ("format_", "prepare"), [("Avro", prepare_avro), ("JSONSchema", prepare_json), ("Protobuf", prepare_protobuf)]
)
async def test_what_real_serializers_register_reads_their_records(world, client, name, format_, prepare):
    make_serializer, deserialize, value = prepare(client, name)
    options = {"subject.name.strategy": confluent.topic_subject_name_strategy}
    context = SerializationContext(name, MessageField.VALUE, [])
    framed = make_serializer(options)(value, context)
    client.clear_caches()
    assert deserialize(framed, context) == value
    key = await apply(world, name, None, registry="Follow", format=format_)
    schema = await resolve(world, key)
    assert framed[:5] == b"\0" + schema.schema_id.to_bytes(4)
    payload, compiled = framed[6 if format_ == "Protobuf" else 5 :], compile_schema(schema.text)
    assert compiled.make_reader(compiled)(payload) == {"price": {"cents": 7}}
    if schema.current.guid is None:
        assert "doesn't provide GUIDs" in world.message(key, "SchemaReady")
    else:
        in_header = make_serializer(options | {"schema.id.serializer": confluent.header_schema_id_serializer})
        assert in_header(value, context) == payload
        assert dict(context.headers)["__value_schema_id"][1:17] == uuid.UUID(schema.current.guid).bytes


async def test_a_serializer_finds_the_protobuf_files_that_sluice_has_registered(world, client, name):
    text = make_protobuf(name)
    key = await apply(world, name, text.definition, format="Protobuf", imports=dict(text.imports))
    assert world.condition(key, "SchemaReady") == ACCEPTED
    make_serializer, _, value = prepare_protobuf(client, name)
    options = {"subject.name.strategy": confluent.topic_subject_name_strategy, "auto.register.schemas": False}
    serialize = make_serializer(options | {"normalize.schemas": True})
    framed = serialize(value, SerializationContext(name, MessageField.VALUE))
    assert int.from_bytes(framed[1:5]) == world.status(key)["schema"]["id"]


async def test_protobuf_files_adopt_what_a_serializer_has_registered(world, client, name):
    make_serializer, _, value = prepare_protobuf(client, name)
    serialize = make_serializer({"subject.name.strategy": confluent.topic_subject_name_strategy})
    framed, text = serialize(value, SerializationContext(name, MessageField.VALUE)), make_protobuf(name)
    key = await apply(world, name, text.definition, format="Protobuf", imports=dict(text.imports))
    assert int.from_bytes(framed[1:5]) == world.status(key)["schema"]["id"]
    assert client.get_versions(f"{name}-value") == [1]


@WITH_BOTH
async def test_imports_of_json_are_registered_or_the_registry_says_why_not(world, client, name):
    definition = json.dumps({"properties": {"price": {"$ref": f"{name}.json"}}})
    key = await apply(world, name, definition, format="JSONSchema", imports={f"{name}.json": '{"type": "number"}'})
    if client.get_version(f"{name}.json", 1).guid:
        assert world.condition(key, "SchemaReady") == ACCEPTED
    else:
        assert world.condition(key) == ("False", "RegistryRefused")
        assert "references are not supported" in world.message(key)
