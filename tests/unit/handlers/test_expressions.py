"""A new ReplayJob's expressions are checked against its source's schema, and an existing one gets a warning."""

import asyncio
import json
from types import SimpleNamespace

import pytest

from harness.servers.schema_registry import StandInRegistry
from harness.simulated_engine.world import CLUSTER
from sluice.api.objects import Key
from sluice.engine.replay.planning import frozen_plan
from sluice.handlers import expressions
from tests.unit.cel.typed_orders import AVRO, JSON, make_record
from tests.unit.engine.replay.planning.schema_versions import FOLLOW, MIGRATE, list_versions, register
from tests.unit.engine.replay.replays import JOB, make_replay_world, put_cluster, put_object, put_topic, start_replay

REFERENCE = {"name": CLUSTER.name, "namespace": CLUSTER.namespace}
WRONG = {"value": {"cel": "value.id == 17"}}
REFUSAL = (
    "spec.select.value.cel: value.id == 17 is never true, because value.id is a string, and 17 is a number."
    " Did you mean: value.id == '17'"
)
OF_AVRO, OF_JSON = ({"format": one.format, "definition": one.definition} for one in (AVRO, JSON))
NUMBERED, NAMED = make_record("Order", id="long", cents="long"), make_record("Order", id="string")
REDRIVE = {
    "mode": "Redrive",
    "provenance": "Headers",
    "source": {"topic": "letters"},
    "redrive": {"format": "Connect", "topics": [{"origin": "source"}]},
}


@pytest.fixture
def world(monkeypatch):
    world = make_replay_world(monkeypatch)
    put_topic(world, topicName="source", schema=OF_AVRO)
    return world


async def admit(world, *, is_new=True, dryrun=False, refresh=lambda: False, **spec):
    async def refresh_object(_):
        return refresh()

    usual = {} if "mode" in spec else {"source": {"topic": "source"}, "target": {"topic": "target"}}
    metadata = {"namespace": JOB.namespace, "name": JOB.name}
    body = {"kind": JOB.kind, "metadata": metadata, "spec": {"clusterRef": REFERENCE, **usual, **spec}}
    resync = SimpleNamespace(refresh_object=refresh_object)
    return await expressions.admit_expressions(world.context, resync, body, None if is_new else body, dryrun=dryrun)


async def test_a_new_replay_is_refused_and_a_change_of_an_existing_one_gets_a_warning(world):
    assert await admit(world, select=WRONG) == ([REFUSAL], [])
    assert await admit(world, select=WRONG, is_new=False) == ([], [REFUSAL])
    assert await admit(world, select={"value": {"cel": "value.id == '17'"}}) == ([], [])


async def test_a_dry_run_is_refused_only_for_what_no_change_of_the_topic_would_mend(world):
    assert await admit(world, select=WRONG, dryrun=True) == (
        [],
        [f"without --dry-run, this would be rejected: {REFUSAL}"],
    )
    (refusal,), _ = await admit(world, select={"value": {"cel": "key == 17"}}, dryrun=True)
    assert "key == '17'" in refusal


async def test_a_topic_that_was_changed_a_moment_ago_is_read_again_before_a_refusal(world):
    def refresh():
        put_topic(world, topicName="source", schema={"format": "Avro", "definition": json.dumps(NUMBERED)})
        return True

    assert await admit(world, select=WRONG, refresh=refresh) == ([], [])


async def test_versions_come_from_the_registry_and_each_migration_has_its_own(world):
    registry = StandInRegistry()
    world.context.schemas.connect = registry.connect
    put_cluster(world, {}, schemaRegistry={"url": "http://127.0.0.1"})
    put_topic(world, topicName="source", schema=FOLLOW)
    refusals, (warning,) = await admit(world, select=WRONG)
    assert not refusals
    assert "weren't checked against the schema" in warning

    registry.answer("PUT", "/config/source-value", {"compatibility": "NONE"})
    register(registry, "source-value", NUMBERED, NAMED)
    assert await admit(world, select=WRONG) == ([REFUSAL], [])
    migrations = [{"fromVersion": number, "cel": "{'id': value.cents}"} for number in (1, 2)]
    (refusal,), _ = await admit(world, target=MIGRATE | {"migrations": migrations})
    assert refusal.startswith("spec.target.migrations[1].cel: value.cents fails for every record")


async def test_a_slow_check_admits_the_replay_and_says_so(world, monkeypatch):
    monkeypatch.setattr(expressions, "_CHECK_SECONDS", 0.01)
    monkeypatch.setattr(expressions, "check_with_registry", lambda *_: asyncio.Event().wait())
    refusals, (warning,) = await admit(world, select=WRONG)
    assert not refusals
    assert "weren't checked against the schema" in warning


async def test_of_several_topics_one_that_fits_is_enough(world):
    put_topic(world, topicName="other", schema={"format": "Avro", "definition": json.dumps(NUMBERED)})
    several = {
        "source": {"topics": [{"topic": "source"}, {"topic": "other"}]},
        "target": {"topics": [{"source": "source", "topic": "a"}, {"source": "other", "topic": "b"}]},
    }
    assert await admit(world, select=WRONG, **several) == ([], [REFUSAL.replace(".cel:", ".cel, for topic source:")])
    assert (await admit(world, select={"value": {"cel": "value.id == true"}}, **several))[0]


async def test_dead_letters_have_the_schema_of_their_origin_unless_their_topic_has_one(world):
    put_topic(world, topicName="source", schema=list_versions({1: NAMED}))
    of_group = REDRIVE | {"source": {"deadLettersOf": "billing"}}
    group = {"clusterRef": REFERENCE, "topics": ["source"], "deadLetters": {"topic": "letters"}}
    put_object(world, Key("ConsumerGroup", JOB.namespace, "billing"), group)
    for spec in (REDRIVE, of_group):
        assert await admit(world, select=WRONG, **spec) == ([REFUSAL], [])
    put_topic(world, topicName="letters", schema={"format": "Avro", "definition": json.dumps(NUMBERED)})
    for spec in (REDRIVE, of_group):
        assert await admit(world, select=WRONG, **spec) == ([], [])


async def test_dead_letters_in_plain_json_may_break_the_schema_of_their_origin(world):
    put_topic(world, topicName="source", schema=OF_JSON)
    refusals, (warning,) = await admit(world, select=WRONG, **REDRIVE)
    assert not refusals
    assert "for topic source: value.id == 17 is never true" in warning


async def test_the_field_by_which_copies_are_recognised_has_to_exist(world):
    (refusal,), _ = await admit(world, skipPresent={"by": "Field", "field": "value.ID"})
    assert refusal.startswith("spec.skipPresent.field: ")
    assert refusal.endswith("Did you mean: value.id")


async def test_a_tenant_learns_nothing_about_the_topic_of_another(world):
    put_cluster(world, {}, tenants=[{"namespace": JOB.namespace, "prefixes": ["mine."]}])
    assert await admit(world, select=WRONG, dryrun=True) == ([], [])


@pytest.mark.parametrize("schema", [OF_AVRO, OF_JSON], ids=["Avro", "JSON"])
async def test_a_replay_that_no_webhook_has_refused_runs_with_one_warning(world, schema):
    put_topic(world, topicName="source", schema=schema)
    await start_replay(world, select=WRONG)
    assert sum(warning.startswith(REFUSAL) for warning in world.job.status["plan"]["warnings"]) == 1


async def test_a_replay_that_an_earlier_release_has_planned_goes_on_with_a_warning(world, monkeypatch):
    async def find_nothing(*_, **__):
        return []

    with monkeypatch.context() as earlier:
        earlier.setattr(frozen_plan, "warn_of_expressions", find_nothing)
        world.job.apply(select=WRONG)
        await world.job.reconcile()
    planned = world.job.status["plan"]
    assert REFUSAL not in planned.get("warnings", ())
    world.restart()
    await world.job.reconcile_until("Running")
    assert REFUSAL in world.job.status["plan"]["warnings"]
    assert world.job.status["plan"]["hash"] == planned["hash"]
