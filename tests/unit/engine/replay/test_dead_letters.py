"""A Redrive in the operator: what its workers are told and may do, and what is told of its end."""

from dataclasses import replace

import pytest

from harness.simulated_engine.world import World
from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.schema.schema import Schema, Schemas
from sluice.worker.selection.record_rules import RedriveRoute, RedriveRules, ValueRule
from tests.unit.engine.replay.credentials.logins import login
from tests.unit.engine.replay.replays import JOB, add_targets, find_topic_id, put_topic


@pytest.fixture
def dead(world: World) -> World:
    """A job that sends what pointers of two topics point to: one back, one elsewhere."""
    login(world, "SCRAM-SHA-512")

    add_targets(world, "orders", "payments", "again")
    topics = [{"origin": "orders"}, {"origin": "payments", "target": "again"}]
    asked = {"format": "ShareGroup", "topics": topics, "onUnroutable": "Skip"}
    world.job.apply(mode="Redrive", source={"topic": "source"}, redrive=asked, provenance="Headers")
    return world


async def test_workers_are_told_the_ways_and_may_read_where_pointers_point(dead: World) -> None:
    await dead.job.reconcile(3)
    told = dead.job.plan_of_workers()
    ways = (
        RedriveRoute(
            origin="orders",
            target="orders",
            target_id=find_topic_id(dead, "orders"),
            partitions=3,
            max_batch_bytes=1000,
            origin_id=find_topic_id(dead, "orders"),
        ),
        RedriveRoute(
            origin="payments",
            target="again",
            target_id=find_topic_id(dead, "again"),
            partitions=3,
            max_batch_bytes=1000,
            origin_id=find_topic_id(dead, "payments"),
        ),
    )
    assert told.redrive == RedriveRules("ShareGroup", ways, 3, skip=True)
    assert told.rules.drop_prefixes == ("__dlq.errors.",)
    assert told.rules.mark == "ns/job"
    permissions = {(one.name, one.operation) for one in dead.traces.acls if one.resource == "Topic"}
    read = {(topic, operation) for topic in ("source", "orders", "payments") for operation in ("Read", "Describe")}
    written = (
        "Read",
        "Write",
        "Describe",
    )  # whose transactions are open is seen by who may read: this Kafka is foreign
    assert permissions == read | {(topic, operation) for topic in ("orders", "again") for operation in written}


async def test_values_are_judged_by_what_the_topics_said_that_they_go_to(dead: World) -> None:
    spec = dead.get(JOB)["spec"]
    asked = {name: spec[name] for name in ("mode", "source", "redrive", "provenance")}
    schemas = {name: {"format": "JSONSchema", "definition": f'{{"title": "{name}"}}'} for name in ("again", "orders")}
    for name, schema in schemas.items():
        put_topic(dead, topicName=name, schema=schema)
    dead.job.apply(**asked, validation={"onInvalid": "Skip"})
    await dead.job.reconcile()
    status = dead.job.status
    by_target = tuple(
        (name, Schema(format="JSONSchema", definition=said["definition"])) for name, said in schemas.items()
    )
    assert status["plan"]["schemaHash"] == Schemas(by_target=by_target).validation_hash
    entry = dead.traces.ledger[LedgerState.PLANNED]
    assert LedgerEntry.from_json(entry.key, entry.to_json()) == entry
    put_topic(dead, topicName="orders", schema={**schemas["orders"], "definition": "{}"})
    dead.restart()
    await dead.job.reconcile(2)
    assert dead.job.plan_of_workers().rules.values == ValueRule(None, "Skip", by_target=by_target)
    dead.traces.ledger.clear()
    dead.job.apply(status=status, **asked, validation={"onInvalid": "Skip"})
    dead.restart()
    assert "and one of the topics again, orders now has a different schema" in str(await dead.job.expect_error())


async def test_its_end_says_what_was_left_where_it_was(dead: World) -> None:
    await dead.job.reconcile(3)
    dead.traces.at(100, 100, 100)
    places = dead.traces.positions
    for place, at in places.items():
        places[place] = replace(at, counts=Counts(exhausted=1, unroutable=2, unresolvable=3))
    await dead.job.reconcile(2)
    assert dead.job.phase == "Completed"
    message = dead.job.status["conditions"][0]["message"]
    assert "records were copied to again or orders" in message
    assert "; 3 dead letters had reached spec.redrive.maxReplays and weren't sent" in message
    assert (
        "; 6 dead letters couldn't be routed to a target and weren't sent (see status.progress.invalidRecords)"
        in message
    )
    assert "; 9 dead letters weren't sent, because the original record no longer exists" in message
    assert dead.traces.audit[0]["redrive"]["topics"][0] == {"origin": "orders"}
