"""A replay that an earlier release began keeps that release's rules for expressions, or stops and says so."""

import json
from dataclasses import replace

import pytest

from sluice.journal.ledger import LedgerState
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of
from tests.unit.engine.replay.planning.schema_versions import FIRST, MIGRATE, SECOND, list_versions
from tests.unit.engine.replay.replays import put_topic, start_replay

AVRO = {"format": "Avro", "definition": json.dumps(FIRST)}


def where(cel, on_error="Exclude"):
    return {"select": {"value": {"cel": cel, "onError": on_error}}}


async def begin_before_the_upgrade(world, release, **spec):
    """Leave a running replay as that release has stored it, with a tenth of its range copied."""
    await start_replay(world, **spec)
    for state, entry in list(world.traces.ledger.items()):
        plan = entry.plan.model_copy(update={"expression_rules": None})
        world.traces.ledger[state] = replace(entry, plan=plan, marked_as=() if release == "0.3.0" else None)
    world.traces.at(10, 10, 10)
    world.restart()
    await world.job.reconcile(2)
    assert "expressionRules" not in world.job.status["plan"]


async def lose_workers(world):
    for key in world.job.workers():
        world.delete(key, force=True)
    await world.job.reconcile(2)


def check_stopped(world, change):
    failed = next(one for one in world.job.status["conditions"] if one["type"] == "Failed")
    assert (world.job.phase, failed["reason"], world.job.workers()) == ("Failed", "RulesChanged", [])
    assert change in failed["message"]
    assert world.job.status["progress"]["positions"] == [10, 10, 10]


async def test_its_workers_go_on_and_may_be_suspended_since_they_keep_their_image(world):
    put_topic(world, topicName="source", schema=AVRO)
    await begin_before_the_upgrade(world, "0.3.0", **where("value.id > 0"))
    (key,) = world.job.workers()
    uid = world.get(key)["metadata"]["uid"]
    world.job.annotate(suspend="1")
    await world.job.reconcile_until("Suspended")
    world.job.annotate(resume="2")
    await world.job.reconcile_until("Running")
    assert world.get(key)["metadata"]["uid"] == uid
    world.traces.at(100, 100, 100)
    await world.job.reconcile_until("Completed")


@pytest.mark.parametrize(
    ("release", "schema", "cel"),
    [("0.3.0", AVRO, "value.id > 0"), ("0.3.0", None, "key.charAt(0) == 'a'"), ("0.2.0", None, "size(key) > 6")],
)
async def test_it_stops_before_new_workers_could_select_other_records(world, release, schema, cel):
    if schema:
        put_topic(world, topicName="source", schema=schema)
    await begin_before_the_upgrade(world, release, **where(cel))
    await lose_workers(world)
    check_stopped(world, "may select different records")
    world.delete(world.job.key)
    await world.job.reconcile()
    world.job.apply(uid="2", **where(cel))
    await world.job.reconcile(3)
    check_stopped(world, "may select different records")


async def test_a_migration_stops_when_another_parallelism_calls_for_new_workers(world):
    put_topic(world, topicName="source", schema=list_versions({2: FIRST}))
    put_topic(world, schema=list_versions({3: SECOND}))
    await begin_before_the_upgrade(world, "0.3.0", target=MIGRATE)
    world.job.edit(parallelism=2)
    await world.job.reconcile(3)
    check_stopped(world, "may migrate values differently")


@pytest.mark.parametrize(
    ("release", "schema", "spec"),
    [("0.3.0", None, where("size(value.city) > 6")), ("0.3.0", AVRO, where("key == 'a'")), ("0.2.0", AVRO, {})],
)
async def test_it_gets_new_workers_if_they_select_the_same(world, release, schema, spec):
    if schema:
        put_topic(world, topicName="source", schema=schema)
    await begin_before_the_upgrade(world, release, **spec)
    await lose_workers(world)
    assert (world.job.phase, len(world.job.workers())) == ("Running", 1)


async def test_a_replay_of_this_release_gets_new_workers_even_after_its_ledger_entry_was_lost(world):
    put_topic(world, topicName="source", schema=AVRO)
    await start_replay(world, **where("value.id > 0"))
    planned, started = (world.traces.ledger[state] for state in (LedgerState.PLANNED, LedgerState.STARTED))
    assert started.plan.hash == planned.plan.hash, "approvals stay valid"
    world.traces.ledger.clear()
    world.restart()
    await lose_workers(world)
    assert (world.job.phase, len(world.job.workers())) == ("Running", 1)


async def test_another_spec_that_copies_the_rest_warns_of_the_other_rules(world):
    await begin_before_the_upgrade(world, "0.3.0", **where("value.id > 0", "Fail"))
    world.delete(world.job.key)
    await world.job.reconcile()
    world.job.apply(uid="2", **where("value.id > 0"))
    await world.job.reconcile()
    assert WarningCode.OTHER_EXPRESSION_RULES in codes_of(world.job.status)
