"""A ReplayJob of two topics, from its plan to its end."""

import json
from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.engine.replay.clusters import worker_clusters
from sluice.engine.runtime.errors import UserError
from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.plan.kafka_types import TopicPartition
from sluice.schema.schema import Schema, Schemas
from sluice.worker.selection.record_rules import NO_RULES, ValueRule
from tests.unit.engine.replay.replays import JOB, add_source, find_topic_id, put_topic
from tests.unit.engine.replay.several_topics import SHOP, add_shop


@pytest.fixture
def world(world: World) -> World:
    add_shop(world)
    return world


async def test_a_topic_that_is_added_later_can_be_copied_alone(world: World) -> None:
    world.job.apply(**SHOP)
    await world.job.reconcile(2)
    for topic in ("orders", "payments"):
        world.traces.at(100, 100, 100, topic=topic)
    await world.job.reconcile()
    source, target = ([*SHOP[side]["topics"]] for side in ("source", "target"))
    source.append({"topic": "customers"})
    target.append({"source": "customers", "topic": "customers-2"})
    world.job.apply(uid="2", source={"topics": source}, target={"topics": target})
    await world.job.reconcile()
    assert world.job.phase == "Refused"
    message = world.job.status["conditions"][0]["message"]
    assert (
        "The new spec would copy 600 of those offsets again, so nothing was copied. To copy only customers, create a"
        in message
    )


async def test_it_is_done_when_all_topics_are(world: World) -> None:
    world.job.apply(**SHOP, parallelism=2)
    await world.job.reconcile(2)
    plan = world.job.status["plan"]
    assert [(t["source"], t["target"], t["offsets"]) for t in plan["topics"]] == [
        ("orders", "orders-2", 300),
        ("payments", "payments-2", 300),
    ]
    message = world.job.status["conditions"][-1]["message"]
    assert message.startswith(
        "the plan is to copy 600 offsets in 6 partitions of orders, payments to orders-2, payments-2"
    )
    world.traces.at(100, 100, 100, topic="orders")
    world.traces.at(100, 50, 100, topic="payments")
    world.now += timedelta(seconds=2)
    await world.job.reconcile()
    assert (world.job.phase, world.job.status["progress"]["offsetsDone"]) == ("Running", 550)
    world.restart()
    world.traces.at(100, 100, 100, topic="payments")
    await world.job.reconcile()
    assert world.job.phase == "Completed"
    assert "600 records were copied to orders-2, payments-2" in world.job.status["conditions"][0]["message"]


async def test_workers_know_where_each_topic_goes_and_may_use_no_other(world: World) -> None:
    world.job.apply(**SHOP)
    await world.job.reconcile(2)
    told = world.job.plan_of_workers()
    assert [(r.source, r.source_id, r.target, r.target_id, r.positions) for r in told.routes] == [
        ("orders", find_topic_id(world, "orders"), "orders-2", find_topic_id(world, "orders-2"), "orders"),
        ("payments", find_topic_id(world, "payments"), "payments-2", find_topic_id(world, "payments-2"), "payments"),
    ]
    assert [(s.topic, s.partition) for s in told.slices] == [(0, 0), (0, 1), (0, 2), (1, 0), (1, 1), (1, 2)]
    job = world.resource(JOB)
    (side,) = worker_clusters(job)
    assert (side.reads, side.writes) == (("orders", "payments"), ("orders-2", "payments-2"))


async def test_a_position_that_is_lost_is_named_with_its_topic(world: World) -> None:
    world.job.apply(**SHOP)
    await world.job.reconcile(2)
    del world.traces.positions[TopicPartition("payments", 1)]
    await world.job.reconcile()
    assert world.job.phase == "Failed"
    assert "position in partition 1 of payments no longer exists" in world.job.status["conditions"][0]["message"]


LONG = Schema(format="Avro", definition='"long"')
WANTED = {
    "orders-2": Schema(format="JSONSchema", definition="{}"),
    "payments-2": Schema(format="JSONSchema", definition='{"type": "object"}'),
}


def says(world: World, topic: str, schema: Schema) -> None:
    """A Topic has a schema."""
    put_topic(world, topicName=topic, schema={"format": schema.format, "definition": schema.definition})


async def test_values_of_each_topic_go_by_its_own_schemas_as_they_were(world: World) -> None:
    says(world, "payments", LONG)
    for topic, schema in WANTED.items():
        says(world, topic, schema)
    asked: dict[str, Any] = {**SHOP, "select": {"value": {"cel": "true"}}, "validation": {}}
    world.job.apply(**asked)
    await world.job.reconcile()
    status = world.job.status
    orders, payments = status["plan"]["topics"]
    assert (orders["schemaHash"], orders.get("sourceSchemaHash")) == (WANTED["orders-2"].hash, None)
    assert (payments["schemaHash"], payments["sourceSchemaHash"]) == (WANTED["payments-2"].hash, LONG.hash)
    assert any(payments["sourceSchemaHash"] in json.dumps(fact) for fact in world.traces.audit)
    entry = world.traces.ledger[LedgerState.PLANNED]
    assert entry.schemas == (Schemas(WANTED["orders-2"]), Schemas(WANTED["payments-2"], LONG))
    assert LedgerEntry.from_json(entry.key, entry.to_json()) == entry
    says(world, "payments", Schema(format="Avro", definition='"int"'))
    world.restart()
    await world.job.reconcile(2)
    told = world.job.plan_of_workers()
    rules = {told.routes[s.topic].source: told.rules_of(s) for s in told.slices}
    assert {topic: (of.values, of.read_by) for topic, of in rules.items()} == {
        "orders": (ValueRule(WANTED["orders-2"], "Fail"), None),
        "payments": (ValueRule(WANTED["payments-2"], "Fail"), LONG),
    }
    world.traces.ledger.clear()
    world.job.apply(status=status, **asked)
    world.restart()
    error = await world.job.expect_error()
    assert isinstance(error, UserError)
    assert f"schema {LONG.hash}, but Sluice's stored copy of it is lost, and topic payments now has" in str(error)


async def test_batches_of_all_topics_go_whole_where_nothing_is_asked_of_their_records(world: World) -> None:
    world.job.apply(**SHOP)
    await world.job.reconcile(2)
    told = world.job.plan_of_workers()
    assert all(told.rules_of(s) is NO_RULES for s in told.slices)


async def test_a_dry_run_looks_at_all_topics_and_reads_each_by_its_schema(world: World) -> None:
    says(world, "payments", LONG)
    for topic in ("orders", "payments"):
        add_source(world, topic, [(b"k", b"12")] * 100)  # 12 as JSON; as Avro, -25 and a byte too many
    world.job.apply(**SHOP, select={"value": {"cel": "value == 12", "onError": "Exclude"}}, dryRun=True)
    await world.job.reconcile()
    estimate = world.job.status["estimate"]
    assert (estimate["records"], estimate["lookedAt"]) == (300, 600)
    assert {shown["topic"] for shown in estimate["samples"]} == {"orders"}
