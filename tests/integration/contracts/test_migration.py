"""Replays between two Kafkas and registries, written and read by confluent-kafka's serializers."""

import asyncio
import json
import os
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from kafka.partitioner.default import murmur2

from harness.integration.replay import (
    KEEP,
    Replay,
    killed_midway,
    on_kafka,
    producer,
    read_back,
    smaller,
    wait_for_leaders,
)
from harness.integration.replay_world import job_of, plan_of, reach_phase, started
from harness.integration.world import open_world
from harness.servers.schema_registry import open_registry
from harness.waiting import PATIENCE
from sluice.plan.kafka_types import NewTopic
from sluice.worker.assignment import Assignment
from tests.unit.worker.selection.values import order

FOLLOW = {"framing": "Confluent", "registry": "Follow"}
STATES = [{"type": "enum", "name": "State", "symbols": s} for s in (["NEW", "SHIPPED"], ["NEW", "LOST", "SHIPPED"])]


class SerializingTopic:
    """A topic of two partitions, its Kafka, and its registry's client."""

    def __init__(self, kafka, url, name):
        self.kafka, self.url, self.name, self.registry = kafka, url, name, SchemaRegistryClient({"url": url})

    def make_context(self, field=MessageField.VALUE, headers=None):
        return SerializationContext(self.name, field, headers)

    def write(self, records, write_key=lambda key, _: key.encode()):
        """Write pairs of a serializer and a value. Keys are their numbers."""
        client = producer(self.kafka, **{"batch.num.messages": 50, "enable.idempotence": True})
        for number, (serialize, value) in enumerate(records):
            context = self.make_context(headers=[])
            key, data = write_key(str(number), self.make_context(MessageField.KEY)), serialize(value, context)
            client.produce(self.name, data, key, partition=number % 2, headers=context.headers)
        assert client.flush(PATIENCE) == 0

    def read(self, deserialize, read_key=lambda key, _: key.decode()):
        """The values by their keys' numbers. No key may be there twice."""
        found = [
            (
                int(read_key(key, self.make_context(MessageField.KEY))),
                deserialize(value, self.make_context(headers=list(headers))),
            )
            for key, value, _, headers in self.list_records()
        ]
        assert len(dict(found)) == len(found)
        return [value for _, value in sorted(found, key=lambda pair: pair[0])]

    def list_records(self):
        return [record for records in read_back(self.kafka, self.name).values() for _, record in records]


@pytest.fixture
async def outside(kubeconfig, kafka):
    """A namespace whose operator connects to each cluster as its MessagingCluster says."""
    async with open_world(kubeconfig, kafka, connects=True) as made:
        yield made


@pytest.fixture
async def ends(outside, kafka, guarded):
    """The source in cluster ``demo``, and the target in ``other``."""
    with open_registry(extended=True) as first, open_registry(second=True, extended=True) as second:
        pair = [
            SerializingTopic(kafka, first, f"{outside.namespace}.a"),
            SerializingTopic(guarded, second, f"{outside.namespace}.b"),
        ]
        for cluster, end in zip(("demo", "other"), pair, strict=True):
            external = {"bootstrapServers": end.kafka.bootstrap.split(",")}
            await outside.apply("MessagingCluster", cluster, {"external": external, "schemaRegistry": {"url": end.url}})

            async def create(admin, name=end.name):
                assert await admin.create_topics([NewTopic(name, 2, 1, KEEP)]) == {name: None}
                await wait_for_leaders(admin, {name: 2})

            await asyncio.to_thread(on_kafka, end.kafka, create)
        yield pair


async def start(world, ends, folder, schema, target, **spec):
    """Apply both Topics and a ReplayJob. Returns its key, and its workers' files."""
    for cluster, end in zip(("demo", "other"), ends, strict=True):
        topic = {"clusterRef": {"name": cluster}, "topicName": end.name, "partitions": 2, "replicas": 1}
        if cluster == "other" and target.get("partitioning") == "ByKey":
            topic["partitioner"] = "Murmur2"
        await world.apply("Topic", cluster, topic | {"schema": FOLLOW | schema})
    target = {"clusterRef": {"name": "other"}, "topic": ends[1].name, **target}
    key = await world.apply("ReplayJob", "replay", {"source": {"topic": ends[0].name}, "target": target, **spec})
    await started(world, key)
    plan = await plan_of(world, (await job_of(world, key))[1])
    (folder / "plan.json").write_text(plan["data"]["plan.json"])
    return key, Replay(ends[1].kafka, folder, Assignment.read(folder / "plan.json"))


async def finish(world, key, replay):
    code, summary = await asyncio.to_thread(replay.run)
    assert code == 0, summary
    return await reach_phase(world, key, "Completed")


async def test_three_avro_versions_are_migrated_once_with_their_keys_although_workers_are_killed(
    outside, ends, kubeconfig, tmp_path
):
    source, target = ends
    current = json.dumps(order({"name": "note", "type": "string", "default": "-"}, state=STATES[1], id="long"))
    source.registry.set_compatibility(f"{source.name}-value", "NONE")
    in_cents, old, new = (
        AvroSerializer(source.registry, text)
        for text in (json.dumps(order(cents="long")), json.dumps(order(id="int", state=STATES[0])), current)
    )
    values = [{"id": number, "state": "SHIPPED", "note": "-"} for number in range(3000)]
    written = [[(in_cents, {"cents": v["id"] * 100}), (old, v), (new, v), (new, None)][v["id"] % 4] for v in values]
    await asyncio.to_thread(source.write, written, AvroSerializer(source.registry, '"string"'))
    framed = AvroSerializer(target.registry, current)(values[0], target.make_context())
    AvroSerializer(target.registry, '"string"')("0", target.make_context(MessageField.KEY))
    migrations = [{"fromVersion": 1, "cel": "{'id': value.cents / 100, 'state': 'SHIPPED'}"}]
    asked = {"schema": "Migrate", "migrations": migrations, "partitioning": "ByKey"}
    key, replay = await start(outside, ends, tmp_path, {"format": "Avro", "keyFraming": "Confluent"}, asked)
    (config := tmp_path / "client.json").write_text(json.dumps({"bootstrap.servers": source.kafka.bootstrap}))
    command = ["replay", "plan", key.name, "-n", key.namespace, "--config", str(config), "-o", "json"]
    options = {"env": os.environ | {"KUBECONFIG": str(kubeconfig)}, "capture_output": True, "text": True}
    shown = await asyncio.to_thread(subprocess.run, [Path(sys.executable).parent / "sluice", *command], **options)
    assert (shown.returncode, shown.stderr) == (0, "")
    printed = json.loads(shown.stdout)
    assert [one.get("defaultedFields") for one in printed["plan"]["schemaMap"]][:2] == [["value.note"], ["Order.note"]]
    assert {one["version"] for one in printed["migrated"]} == {1, 2, 3}
    assert all(json.loads(one["after"]) in values for one in printed["migrated"])
    smaller(replay, transaction_bytes=2_000, buffer_bytes=8_000, fetch_bytes=4_000)
    await asyncio.to_thread(killed_midway, replay, 2)
    assert (await finish(outside, key, replay))["progress"]["records"] == len(values)
    reader = AvroDeserializer(target.registry)
    assert await asyncio.to_thread(target.read, reader, reader) == [v if v["id"] % 4 < 3 else None for v in values]
    for partition, records in (await asyncio.to_thread(read_back, target.kafka, target.name)).items():
        assert {(murmur2(record[0]) & 0x7FFFFFFF) % 2 for _, record in records} == {partition}
        assert {record[1][:5] for _, record in records if record[1]} == {framed[:5]}


async def test_json_schema_ids_are_translated_in_place_and_records_are_selected_by_schema_version(
    outside, ends, tmp_path
):
    source, target = ends
    closed = {"title": "Order", "type": "object", "additionalProperties": False}
    texts = [
        json.dumps(closed | {"properties": {name: {"type": "integer"} for name in names}}) for names in ("a", "ab")
    ]
    # A registry without GUIDs has no ids in headers.
    writers = [JSONSerializer(text, source.registry) for text in texts]
    writers[0]({}, source.make_context())
    if source.registry.get_latest_version(f"{source.name}-value").guid:
        writers[1] = JSONSerializer(
            texts[1], source.registry, conf={"schema.id.serializer": header_schema_id_serializer}
        )
    written = [(writers[number % 2], {"a": number}) for number in range(20)]
    await asyncio.to_thread(source.write, written)
    for text in texts:
        JSONSerializer(text, target.registry)({}, target.make_context())
    select = {"value": {"cel": "value.a < 10 || schemaVersion == 2"}}
    key, replay = await start(
        outside, ends, tmp_path, {"format": "JSONSchema"}, {"schema": "Translate"}, select=select, validation={}
    )
    await finish(outside, key, replay)
    wanted = [number for number in range(20) if number < 10 or number % 2]
    reader = JSONDeserializer(None, schema_registry_client=target.registry)
    assert await asyncio.to_thread(target.read, reader) == [{"a": number} for number in wanted]
    places = [{key: len(headers) for key, _, _, headers in end.list_records()} for end in ends]
    assert places[1].items() <= places[0].items()


def make_order_class(*messages, **fields):
    """A Protobuf message ``Order`` with whole numbers, after other messages of its file."""
    file = descriptor_pb2.FileDescriptorProto(name="order.proto", package="shop", syntax="proto3")
    for name in (*messages, "Order"):
        message = file.message_type.add(name=name)
    for name, number in fields.items():
        message.field.add(name=name, number=number, type="TYPE_INT64", label="LABEL_OPTIONAL")
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


async def test_protobuf_is_migrated_to_a_file_in_which_its_message_has_another_index(outside, ends, tmp_path):
    source, target = ends
    old, new, settings = (
        make_order_class(id=1),
        make_order_class("Note", id=1, cents=2),
        {"use.deprecated.format": False},
    )
    writers = {kind: ProtobufSerializer(kind, source.registry, settings) for kind in (old, new)}
    await asyncio.to_thread(source.write, [(writers[kind], kind(id=n)) for n, kind in enumerate([old, new] * 5)])
    framed = ProtobufSerializer(new, target.registry, settings)(new(), target.make_context())
    key, replay = await start(
        outside, ends, tmp_path, {"format": "Protobuf", "message": "shop.Order"}, {"schema": "Migrate"}
    )
    await finish(outside, key, replay)
    reader = ProtobufDeserializer(
        new, settings, SchemaRegistryClient({"url": target.url})
    )  # without the writer's cache
    assert [one.id for one in await asyncio.to_thread(target.read, reader)] == list(range(10))
    assert Counter(value[:7] for _, value, _, _ in target.list_records()) == {framed: 10}
