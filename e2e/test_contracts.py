"""Schemas that change: the webhook refuses a breaking one, and workers write old records in the current version."""

import io
import json
from collections.abc import Sequence

import fastavro

from harness.scenarios import objects, replays
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.kafka import Write
from harness.scenarios.kubectl import Body, Kubectl, documents

OLD_ID, NEW_ID = 7, 8


def describe_order(symbols: Sequence[str], *more: Body) -> Body:
    """An Avro record with an id, a status and further fields."""
    status = {"name": "status", "type": {"type": "enum", "name": "Status", "symbols": list(symbols)}}
    return {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, status, *more]}


OLD_ORDER = describe_order(["NEW", "SHIPPED"])
NEW_ORDER = describe_order(["NEW", "CANCELLED", "SHIPPED"], {"name": "note", "type": "string", "default": "none"})
OLD_PAYMENT = 'syntax = "proto3"; message Payment { int32 id = 1; int32 cents = 2; }'
NEW_PAYMENT = """syntax = "proto3"; import "money.proto";
message Payment { int32 id = 1; int32 cents = 2; Money total = 3; }"""
MONEY = 'syntax = "proto3"; message Money { int32 cents = 1; }'


def list_versions(format_: str, old: str, new: str, **more: object) -> Body:
    """A Topic's schema with one earlier version."""
    versions = [{"id": OLD_ID, "definition": old}]
    return {
        "format": format_,
        "framing": "Confluent",
        "schemaId": NEW_ID,
        "definition": new,
        "versions": versions,
    } | more


def frame(schema_id: int, payload: bytes) -> bytes:
    """A value with its schema's id in front."""
    return b"\0" + schema_id.to_bytes(4) + payload


def encode_order(schema_id: int, **order: object) -> bytes:
    """An order as fastavro writes it in one of the two versions."""
    payload = io.BytesIO()
    fastavro.schemaless_writer(payload, OLD_ORDER if schema_id == OLD_ID else NEW_ORDER, order)
    return frame(schema_id, payload.getvalue())


def migrate(
    space: Kubectl, solo: KafkaCluster, topic: str, schema: Body, values: Sequence[bytes], **target: object
) -> list[bytes | None]:
    """Write values to a new topic, migrate them to another with the same schema, and read that one."""
    source, copy = f"{space.namespace}-{topic}", f"{space.namespace}-{topic}-migrated"
    space.apply([objects.topic(name, solo.reference, schema=schema) for name in (source, copy)])
    for name in (source, copy):
        space.wait_ready("topic", name)
    solo.produce(source, [Write(None, value) for value in values])
    job = objects.replay(topic, solo.reference, source, copy)
    job["spec"]["target"] |= {"schema": "Migrate", **target}
    space.apply(job)
    replays.completed(space, topic)
    return [read.value for read in solo.read(copy)]


def test_the_webhook_rejects_a_breaking_change(solo: KafkaCluster, space: Kubectl) -> None:
    first = {
        "format": "Protobuf",
        "framing": "Confluent",
        "schemaId": OLD_ID,
        "definition": OLD_PAYMENT,
        "versions": [],
    }
    second = list_versions("Protobuf", OLD_PAYMENT, OLD_PAYMENT.replace("int32 cents", "string cents"))
    before, after = (objects.topic(space.namespace, solo.reference, schema=schema) for schema in (first, second))
    space.apply(before)
    space.wait_ready("topic", space.namespace)
    done = space.attempt("apply", "-f", "-", stdin=documents(after))
    assert done.returncode == 1
    assert "isn't backward compatible" in done.stderr
    assert "at Payment.cents" in done.stderr


def test_avro_is_migrated_by_its_rules(solo: KafkaCluster, space: Kubectl) -> None:
    schema = list_versions("Avro", json.dumps(OLD_ORDER), json.dumps(NEW_ORDER))
    current = encode_order(NEW_ID, id=2, status="CANCELLED", note="too late")
    migrated = migrate(space, solo, "orders", schema, [encode_order(OLD_ID, id=1, status="SHIPPED"), current])
    assert migrated == [encode_order(NEW_ID, id=1, status="SHIPPED", note="none"), current]


def test_protobuf_is_migrated_by_an_expression(solo: KafkaCluster, space: Kubectl) -> None:
    schema = list_versions("Protobuf", OLD_PAYMENT, NEW_PAYMENT, imports={"money.proto": MONEY})
    # After the id: a zero for the file's first message, then each field's tag and value.
    old = frame(OLD_ID, bytes.fromhex("00 0801 1063"))  # id: 1, cents: 99
    current = frame(NEW_ID, bytes.fromhex("00 0802 1a02 0805"))  # id: 2, total: {cents: 5}
    migrations = [{"fromId": OLD_ID, "cel": "{'id': value.id, 'total': {'cents': value.cents}}"}]
    migrated = migrate(space, solo, "payments", schema, [old, current], migrations=migrations)
    assert migrated == [frame(NEW_ID, bytes.fromhex("00 0801 1a02 0863")), current]
