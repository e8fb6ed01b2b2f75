"""A Copy that leaves values as they are is refused if the target's schema would misread them."""

import json
from datetime import timedelta

import pytest

from tests.unit.engine.replay.replays import make_replay_world, put_topic, write_records


def make_protobuf(names, more=""):
    text = f'syntax = "proto3"; message Order {{ Status status = 1; {more} }} enum Status {{ NONE = 0; {names} }}'
    return {"format": "Protobuf", "definition": text}


def make_avro(*names, record="Order", **more):
    fields = [{"name": name, "type": "long", "default": 0} for name in names]
    return {"format": "Avro", "definition": json.dumps({"type": "record", "name": record, "fields": fields})} | more


SOURCE, SWAPPED = make_protobuf("NEW = 1; PAID = 2;"), make_protobuf("PAID = 1; NEW = 2;")
ANY_JSON = {"format": "JSONSchema", "definition": "{}"}
ORDER, REORDERED = make_avro("id", "amount"), make_avro("amount", "id")
FRAMED = {"framing": "Confluent"}
VALIDATED = {"validation": {"onInvalid": "Skip"}}


async def plan_copy(monkeypatch, source, target, spec):
    world = make_replay_world(monkeypatch)
    put_topic(world, topicName="source", schema=source)
    put_topic(world, topicName="target", schema=target)
    world.job.apply(**spec)
    await world.job.reconcile()
    return world


@pytest.mark.parametrize(
    ("source", "target", "spec", "reason"),
    [
        (SOURCE, SWAPPED, {}, "NEW is 1 in the records, but 2 in the consumer's schema"),
        (SOURCE, SWAPPED, VALIDATED, "NEW is 1 in the records"),
        (ORDER | FRAMED, ORDER, {}, "it has framing: None instead of Confluent"),
        (ANY_JSON, ANY_JSON | FRAMED, {}, "it has framing: Confluent instead of None"),
        (SOURCE, ANY_JSON, {}, "it is Protobuf, not JSONSchema"),
        (ORDER, REORDERED, {}, "differ in their order, number or type"),
        (ORDER, REORDERED, VALIDATED, "differ in their order, number or type"),
        (ORDER, make_avro("id", "amount", "tax"), {}, "differ in their order, number or type"),
    ],
)
async def test_a_copy_whose_values_would_be_misread_is_refused(monkeypatch, source, target, spec, reason):
    world = await plan_copy(monkeypatch, source, target, spec)

    assert world.job.phase == "Refused"
    assert reason in world.job.message()
    assert "[ValuesUnconverted]" in world.job.message()


@pytest.mark.parametrize(
    ("source", "target", "spec"),
    [
        (SOURCE, SWAPPED, {"target": {"topic": "target", "schema": "Keep"}}),
        (SOURCE, SWAPPED, {"target": {"topic": "target", "schema": "Migrate"}}),
        (SOURCE, SOURCE, {}),
        (ANY_JSON | FRAMED, ANY_JSON, {"target": {"topic": "target", "schema": "Migrate"}}),
        (SOURCE, make_protobuf("NEW = 1; PAID = 2;", "string note = 2;"), {}),
        (SOURCE, ANY_JSON, VALIDATED),
        (ORDER, make_avro("id", "amount", record="OrderV2"), {}),
        (ORDER | FRAMED, REORDERED | FRAMED, {}),
        (ORDER | {"definition": "{"}, ORDER, {}),
    ],
)
async def test_a_harmless_copy_to_another_schema_is_planned(monkeypatch, source, target, spec):
    world = await plan_copy(monkeypatch, source, target, spec)

    assert world.job.phase == "Planned"


async def test_a_copy_is_refused_if_the_target_gets_another_field_order_before_its_start(monkeypatch):
    world = await plan_copy(monkeypatch, ORDER, ORDER, {})
    put_topic(world, topicName="target", schema=REORDERED)
    world.now += timedelta(hours=1)

    await world.job.reconcile_until("Refused")

    assert "[ValuesUnconverted]" in world.job.message()


async def test_a_copy_of_no_records_completes_whatever_the_schemas_are(monkeypatch):
    nothing = {"source": {"topic": "source", "range": {"from": {"ago": "1h"}}}}
    world = await plan_copy(monkeypatch, ORDER, REORDERED, nothing)
    world.now += timedelta(hours=1)
    write_records(world, 1, world.now)

    await world.job.reconcile_until("Completed")

    assert "ValuesUnconverted" not in world.job.status["plan"]["warningCodes"]
