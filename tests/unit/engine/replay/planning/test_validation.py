"""Replays that hold values to the target's schema: whose it is, how long it counts, and what stands for it."""

import json
from dataclasses import replace
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.api.replay_validation import InvalidRecord
from sluice.cli.replay.create import SelectionFlags, selection_fields
from sluice.engine.replay.assignment import build_assignment
from sluice.engine.replay.clusters import worker_clusters
from sluice.engine.runtime.errors import UserError
from sluice.engine.workers.credentials import worker_acls
from sluice.engine.workers.listener_choice import AccessRoute, AccessRoutes
from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning.frozen_plan import plan_replay
from sluice.plan.replay.position.offset_metadata import Counts, invalid_sample
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.warnings.warning_codes import WarningCode
from sluice.schema.schema import Schema, Schemas
from sluice.worker.assignment import KafkaAccess
from sluice.worker.selection.record_rules import DeadLetterTopic, ValueRule
from tests.support.plan_warnings import codes_of
from tests.unit.engine.replay.replays import JOB, add_source, add_targets, find_topic_id, put_topic
from tests.unit.plan.replay.planning.plan_inputs import KEPT, NOW, make_input, spec

SAID = {"format": "JSONSchema", "definition": '{"type": "object"}'}
WRONG = {"format": "JSONSchema", "definition": '{"type": "objekt"}'}
SCHEMA = Schema(format="JSONSchema", definition='{"type": "object"}')
AVRO = {"format": "Avro", "definition": '"long"', "framing": "Confluent", "schemaId": 7}
READ_BY = Schema(format="Avro", definition='"long"', framing="Confluent", schema_id=7)


async def test_workers_judge_by_what_the_topic_said_when_the_replay_was_planned(world: World) -> None:
    put_topic(world, schema=SAID)
    world.job.apply(validation={"samples": "Full"})
    await world.job.reconcile()
    assert world.job.status["plan"]["schemaHash"] == SCHEMA.hash
    put_topic(world, schema={**SAID, "definition": "{}"})
    world.restart()
    await world.job.reconcile(2)
    assert world.job.plan_of_workers().rules.values == ValueRule(SCHEMA, "Fail", full=True)


@pytest.mark.parametrize("of_topic", [None, {}, {"schema": WRONG}])
async def test_without_a_schema_to_judge_by_it_is_refused(world: World, of_topic: dict[str, Any] | None) -> None:
    if of_topic is not None:
        put_topic(world, **of_topic)
    world.job.apply(validation={})
    await world.job.reconcile()
    assert world.job.phase == "Refused"
    assert "spec.schema" in world.job.status["conditions"][0]["message"]
    assert not world.job.workers()


async def test_to_look_at_values_takes_no_schema(world: World) -> None:
    add_source(world, "source", [(b"alice", b"who knows")])
    world.job.apply(dryRun=True, validation={"samples": "Full"})
    await world.job.reconcile()
    assert (world.job.phase, world.job.status["estimate"]["samples"][0]["value"]) == ("Planned", "who knows")
    assert WarningCode.NOT_VALIDATED in codes_of(world.job.status)
    world.job.apply(uid="2", dryRun=True, validation={"onInvalid": "Skip"})
    await world.job.reconcile()
    assert world.job.phase == "Refused", "as it would be if it weren't one"


async def test_what_the_ledger_has_lost_is_not_replaced_by_another_schema(world: World) -> None:
    put_topic(world, schema=SAID)
    world.job.apply(validation={})
    await world.job.reconcile()
    status = world.job.status
    world.traces.ledger.clear()
    put_topic(world, schema={**SAID, "definition": "{}"})
    world.job.apply(status=status, validation={})
    world.restart()
    error = await world.job.expect_error()
    assert isinstance(error, UserError)
    assert SCHEMA.hash in str(error)
    put_topic(world, schema=SAID)
    await world.job.reconcile(2)
    assert world.job.plan_of_workers().rules.values == ValueRule(SCHEMA, "Fail")


LOOKS = {"value": {"cel": "value.id > 5"}}


async def test_avro_values_are_read_by_what_the_sources_topic_said_when_the_replay_was_planned(world: World) -> None:
    put_topic(world, topicName="source", schema=AVRO)
    world.job.apply(select=LOOKS)
    await world.job.reconcile()
    assert world.job.status["plan"]["sourceSchemaHash"] == READ_BY.hash
    entry = world.traces.ledger[LedgerState.PLANNED]
    assert LedgerEntry.from_json(entry.key, entry.to_json()) == entry
    assert any(fact.get("sourceSchemaHash") == READ_BY.hash for fact in world.traces.audit)
    status = world.job.status
    put_topic(world, topicName="source", schema=SAID)
    world.restart()
    await world.job.reconcile(2)
    assert world.job.plan_of_workers().rules.read_by == READ_BY
    world.traces.ledger.clear()
    world.job.apply(status=status, select=LOOKS)
    world.restart()
    error = await world.job.expect_error()
    assert isinstance(error, UserError)
    assert f"schema {READ_BY.hash}, but Sluice's stored copy of it is lost, and topic source now has" in str(error)


async def test_fields_of_what_the_target_holds_are_read_by_what_both_topics_said(world: World) -> None:
    there = replace(READ_BY, definition='{"type": "long"}')
    assert there.hash != READ_BY.hash
    put_topic(world, topicName="source", schema=AVRO)
    put_topic(world, schema={**AVRO, "definition": there.definition})
    asked: dict[str, Any] = {"skipPresent": {"by": "Field", "field": "value.id"}}
    world.job.apply(**asked)
    await world.job.reconcile()
    plan, status = world.job.status["plan"], world.job.status
    assert (plan["sourceSchemaHash"], plan["targetSchemaHash"], "schemaHash" in plan) == (
        READ_BY.hash,
        there.hash,
        False,
    )
    assert any(fact.get("targetSchemaHash") == there.hash for fact in world.traces.audit)
    entry = world.traces.ledger[LedgerState.PLANNED]
    assert LedgerEntry.from_json(entry.key, entry.to_json()) == entry
    put_topic(world, schema=SAID)
    world.restart()
    await world.job.reconcile(2)
    rules = world.job.plan_of_workers().rules
    assert (rules.id_field, rules.read_by, rules.read_there, rules.values) == (("id",), READ_BY, there, None)
    world.traces.ledger.clear()
    world.job.apply(status=status, **asked)
    world.restart()
    assert f"schema {there.hash}, but Sluice's stored copy of it is lost, and topic target now has" in str(
        await world.job.expect_error()
    )


@pytest.mark.parametrize("of_topic", [None, {}, {"schema": SAID}])
async def test_values_of_other_topics_are_json(world: World, of_topic: dict[str, Any] | None) -> None:
    if of_topic is not None:
        put_topic(world, topicName="source", **of_topic)
    world.job.apply(select=LOOKS)
    await world.job.reconcile(2)
    assert "sourceSchemaHash" not in world.job.status["plan"]
    assert world.job.plan_of_workers().rules.read_by is None


def test_what_avro_values_cant_be_read_by_is_told() -> None:
    def refusal(schema: Schema, validate_with: Schema | None = None, **select: Any) -> str | None:
        asked = spec(select={"value": {"cel": "true", **select}})
        return plan_replay(asked, [replace(make_input(KEPT), schemas=Schemas(validate_with, schema))], NOW).refusal

    assert refusal(READ_BY) is None
    assert refusal(READ_BY, framing="Confluent") is None
    assert "values without framing" in (refusal(Schema(format="Avro", definition='"long"'), framing="Confluent") or "")
    assert "the schema is invalid: it isn't JSON" in (refusal(replace(READ_BY, definition="{")) or "")
    known = spec(skipPresent={"by": "Field", "field": "value.id"})
    wrong = Schemas(read_by=READ_BY, read_there=replace(READ_BY, definition="{"))
    refused = plan_replay(known, [replace(make_input(KEPT), schemas=wrong)], NOW).refusal
    assert "spec.skipPresent needs the schema of topic target to read Avro values, but the schema is invalid" in (
        refused or ""
    )
    long = json.dumps({"type": "int", "doc": "ж" * 99_000}, ensure_ascii=False)
    assert refusal(replace(READ_BY, definition=long)) is None
    both = refusal(replace(READ_BY, definition=long), replace(SCHEMA, definition=long))
    assert "together too large for one replay" in (both or "")


async def test_invalid_records_are_counted_and_shown_some_of_each_partition(world: World) -> None:
    put_topic(world, schema=SAID)
    world.job.apply(validation={"onInvalid": "Skip"})
    await world.job.reconcile(2)
    for number in range(3):
        some = tuple(invalid_sample(offset, "no") for offset in range(8))
        place = TopicPartition("source", number)
        world.traces.positions[place] = CommittedPosition(
            offset=100, counts=Counts(records=92, bytes=1000, invalid=8, samples=some)
        )
    await world.job.reconcile()
    progress = world.job.status["progress"]
    assert (world.job.phase, progress["invalid"]) == ("Completed", 24)
    assert [shown["partition"] for shown in progress["invalidRecords"]] == [0, 0, 0, 0, 1, 1, 1, 2, 2, 2]
    assert "24 records were invalid" in world.job.status["conditions"][0]["message"]
    entry = world.traces.ledger[LedgerState.COMPLETED]
    assert LedgerEntry.from_json(entry.key, entry.to_json()) == entry
    assert world.traces.ledger[LedgerState.STARTED].schemas == (Schemas(SCHEMA),)
    assert entry.invalid_records[0] == InvalidRecord(partition=0, offset=0, reason="no")


def test_what_is_asked_of_values_and_their_schema_make_another_plan() -> None:
    plain, skips = spec(), spec(validation={"onInvalid": "Skip"})
    fails, shows = spec(validation={}), spec(validation={"samples": "Full"})
    assert len({ledger_key("ns", "job", one) for one in (plain, skips, fails)}) == 3
    assert ledger_key("ns", "job", fails) == ledger_key("ns", "job", shows), "what is told moves no record"
    other = replace(SCHEMA, definition="{}")
    plans = [plan_replay(fails, [replace(make_input(KEPT), schemas=Schemas(one))], NOW).plan for one in (SCHEMA, other)]
    assert plans[0] is not None
    assert plans[1] is not None
    assert plans[0].hash != plans[1].hash


def test_a_flag_asks_for_it() -> None:
    assert selection_fields(SelectionFlags(on_invalid="Skip")) == {"validation": {"onInvalid": "Skip"}}
    dead = {"validation": {"onInvalid": "DeadLetter", "deadLetterTopic": "dead"}}
    assert selection_fields(SelectionFlags(on_invalid="DeadLetter=dead")) == dead
    assert json.dumps(selection_fields(SelectionFlags())) == "{}"


async def test_workers_may_write_to_the_dead_letter_topic_too_and_are_told_which_it_is(world: World) -> None:
    add_targets(world, "dead")
    put_topic(world, schema=SAID)
    world.job.apply(validation={"onInvalid": "DeadLetter", "deadLetterTopic": "dead"})
    await world.job.reconcile()
    assert world.job.status["plan"]["deadLetterTopicId"] == find_topic_id(world, "dead")
    job = world.resource(JOB)
    routes = AccessRoutes([(worker_clusters(job)[0], AccessRoute(access=KafkaAccess(("k:1",)), own=True))])
    told = build_assignment(job, job.status.plan, routes, {"target": 5, "dead": 7}, [Schemas(SCHEMA)]).rules.values
    assert told == ValueRule(
        SCHEMA, "DeadLetter", False, DeadLetterTopic("dead", find_topic_id(world, "dead"), 7, "ns/job")
    )
    written = {
        (one.name, one.operation)
        for one in worker_acls("r", "r", ["source"], ["target", "dead"])
        if one.resource == "Topic"
    }
    assert written == {("source", "Read"), ("source", "Describe")} | {
        (name, operation) for name in ("target", "dead") for operation in ("Write", "Describe")
    }


def test_a_dead_letter_topic_needs_the_partitions_of_the_source() -> None:
    asked = spec(validation={"onInvalid": "DeadLetter", "deadLetterTopic": "dead"})
    seen = replace(make_input(KEPT), schemas=Schemas(SCHEMA))
    short = replace(seen.target, name="dead", id="d", partitions=seen.target.partitions[:0])
    refusal = plan_replay(asked, [replace(seen, dead_letters=short)], NOW).refusal
    assert refusal is not None
    assert "topic dead needs at least" in refusal
    enough = plan_replay(asked, [replace(seen, dead_letters=replace(seen.target, name="dead", id="d"))], NOW)
    assert enough.plan is not None
