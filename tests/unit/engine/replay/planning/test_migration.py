"""Plans of replays that read versions of a schema, translate their ids, or migrate values."""

import hashlib
import json
from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import timedelta

import pytest

from harness.servers.schema_registry import StandInRegistry
from harness.simulation.kafka import NewRecord
from sluice.api.objects import Key
from sluice.api.replay import ReplayJobSpec
from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.plan.approval.plan_description import PlanFact
from sluice.plan.replay.description.schemas import describe_planned_schemas
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning import selection
from sluice.plan.replay.planning.frozen_plan import (
    _hashed_content,
    explain_new_schema_risks,
    with_plan_hash,
    with_schemas_of,
)
from sluice.plan.replay.planning.migration_changes import LISTS
from sluice.plan.replay.planning.schema_conversion import warn_of_dropped_fields
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of, texts_of, warnings_of
from tests.unit.engine.replay.keyed_topics import add_keyed_source
from tests.unit.engine.replay.planning.schema_versions import (
    CENTS,
    FIRST,
    FOLLOW,
    MIGRATE,
    NOTE,
    SECOND,
    list_versions,
    register,
)
from tests.unit.engine.replay.replays import (
    add_source,
    add_targets,
    add_traced_kafka,
    put_cluster,
    put_object,
    put_topic,
    start_replay,
)
from tests.unit.engine.replay.target_cluster import TARGET, cluster
from tests.unit.worker.selection.values import encode, guid_of, in_front, order

THIRD = order(NOTE, {**NOTE, "name": "more"}, id="long")
TRANSLATE = {**TARGET["target"], "schema": "Translate"}


def connect_registries(world, registries):
    @asynccontextmanager
    async def connect(access):
        async with registries[access.url].connect(access) as send:
            yield send

    world.context.schemas.connect = connect


def add_registries(world, url_there="http://there", **more):
    """Two clusters whose Topics follow their registries. The source's has two versions, and the target's none."""
    here, there = StandInRegistry(), StandInRegistry(first_id=501)
    connect_registries(world, {"http://here": here, "http://there": there})
    add_traced_kafka(world, "other:9092")
    put_cluster(world, {}, schemaRegistry={"url": "http://here"})
    cluster(world, schemaRegistry={"url": url_there})
    put_topic(world, topicName="source", schema=FOLLOW | more)
    put_topic_there(world, FOLLOW | more)
    register(here, "source-value", FIRST, SECOND)
    return here, there


def put_topic_there(world, schema, name="target"):
    spec = {"clusterRef": {"name": "other"}, "topicName": name, "schema": schema}
    put_object(world, Key("Topic", "kafka", "there"), spec)


async def plan(world, **spec):
    """The map of ids in the plan of a new ReplayJob, or its refusal."""
    world.job.apply(uid=hashlib.sha256(repr((spec, world.job.list_keys("ReplayJob"))).encode()).hexdigest(), **spec)
    await world.job.reconcile()
    if world.job.phase == "Refused":
        return world.job.message()
    return [(one.get("fromId"), one.get("toId"), one["by"]) for one in world.job.status["plan"].get("schemaMap", ())]


def list_warned_versions(world, code):
    """The versions that the warnings with this code are about."""
    return [text.partition(" of topic source")[0] for text in texts_of(world.job.status, code)]


@pytest.fixture
def listed(world):
    """The source's first version can't be converted by Avro's rules."""
    put_topic(world, topicName="source", schema=list_versions({1: CENTS, 2: FIRST}))
    put_topic(world, schema=list_versions({3: SECOND}))
    return world


async def test_the_map_of_ids_is_in_plan_ledger_audit_and_assignment(listed):
    await start_replay(listed, target=MIGRATE | {"migrations": [{"fromVersion": 1, "cel": "{'id': value.cents}"}]})
    shown = listed.job.status["plan"]["schemaMap"]
    assert [(one["fromId"], one["toId"], one["by"]) for one in shown] == [(1, 3, "Expression"), (2, 3, "Rules")]
    assert [fact["schemaMap"] for fact in listed.traces.audit if "schemaMap" in fact] == [shown]
    entry = listed.traces.ledger[LedgerState.STARTED]
    assert LedgerEntry.from_json(entry.key, entry.to_json()) == entry
    assert [one.cel for one in listed.job.plan_of_workers().rules.mappings] == ["{'id': value.cents}", None]
    assert PlanFact("Version 2", "id 2 → id 3, converted by the format's rules") in describe_planned_schemas(
        "a", "b", entry.plan
    )


async def test_another_map_or_expression_is_another_plan_to_approve(listed):
    hashes = set()
    for id_, cel in ((3, "{'id': 1}"), (3, "{'id': 2}"), (4, "{'id': 2}")):
        put_topic(listed, schema=list_versions({id_: SECOND}))
        await plan(listed, dryRun=True, runId=str(id_), target=MIGRATE | {"migrations": [{"fromId": 1, "cel": cel}]})
        hashes.add(listed.job.status["plan"]["hash"])
    assert len(hashes) == 3


@pytest.mark.parametrize(
    ("migrations", "refusal"),
    [
        (None, "version 1 (id 1) of topic source may not be convertible to the schema of topic target: Order.id"),
        ([{"fromId": 9, "cel": "value"}], "migrations[0] doesn't match any version"),
        (
            [{"fromId": 1, "cel": "value"}, {"fromVersion": 1, "cel": "value"}],
            "migrations[1] refers to the same version",
        ),
        ([{"fromId": 1, "cel": "{'id': cents}"}], "cents doesn't exist here"),
    ],
)
async def test_a_version_that_nothing_converts_is_refused(listed, migrations, refusal):
    assert refusal in await plan(listed, target=MIGRATE | ({"migrations": migrations} if migrations else {}))


@pytest.mark.parametrize(
    ("schema", "how", "refusal"),
    [
        (None, "Migrate", "needs the schema of topic target"),
        ({"framing": "Confluent"}, "Migrate", "Migrate needs the schema ids of topic target"),
        ({}, "Translate", "needs the schema ids of topic target"),
    ],
)
async def test_a_target_without_a_schema_or_its_id_is_refused(listed, schema, how, refusal):
    put_topic(listed, **({} if schema is None else {"schema": {"format": "Avro", "definition": '"long"', **schema}}))
    assert refusal in await plan(listed, target=MIGRATE | {"schema": how})


async def test_a_dry_run_converts_samples_and_counts_those_that_would_be_skipped(listed):
    values = [in_front(1) + encode(CENTS, {"cents": 1}), in_front(2) + encode(FIRST, {"id": 1})]
    add_source(listed, "source", [(b"k", value) for value in values])
    await plan(listed, dryRun=True, target=MIGRATE, validation={"onInvalid": "Skip"})
    assert "version 1 (id 1)" in list_warned_versions(listed, WarningCode.VERSION_NOT_CONVERTIBLE)
    estimate = listed.job.status["estimate"]
    assert (estimate["records"], estimate["invalid"]) == (3, 3)
    assert {(one["offset"], one["valueBytes"]) for one in estimate["samples"]} == {(1, len(values[1]) + 1)}


async def test_each_of_several_topics_has_its_own_map(listed):
    add_source(listed, "second")
    add_targets(listed, "other")
    for name, id_ in (("source", 2), ("second", 5), ("other", 6)):
        put_topic(listed, topicName=name, schema=list_versions({id_: FIRST}))
    pairs = [{"source": "second", "topic": "other"}, {"source": "source", "topic": "target"}]
    source = {"topics": [{"topic": "second"}, {"topic": "source"}]}
    await start_replay(listed, source=source, target={"topics": pairs, "schema": "Migrate"})
    assignment = listed.job.plan_of_workers()
    maps = {(one.from_id, one.to_id) for part in assignment.slices for one in assignment.rules_of(part).mappings}
    assert maps == {(5, 6), (2, 3)}


async def test_a_translation_registers_nothing_and_is_refused_for_a_missing_version(world):
    _, there = add_registries(world)
    register(there, "target-value", SECOND)
    assert "topic target doesn't have the schema of version 1 (id 1)" in await plan(world, target=TRANSLATE)
    skips = {"target": TRANSLATE, "validation": {"onInvalid": "Skip"}, "dryRun": True}
    assert await plan(world, **skips) == [(1, None, "Invalid"), (2, 501, "Id")]
    register(there, "target-value", FIRST)
    assert await plan(world, target=TRANSLATE, runId="2") == [(1, 502, "Id"), (2, 501, "Id")]
    assert len(there.subjects["target-value"]) == 2


async def test_a_refusal_says_which_cluster_is_meant_where_both_topics_have_one_name(world):
    _, there = add_registries(world)
    world.traces_by_address["other:9092"].kafka.create_topic("source", 3, {})
    put_topic_there(world, FOLLOW, "source")
    register(there, "source-value", SECOND)
    refusal = await plan(world, target=TRANSLATE | {"topic": "source"})
    assert "the target cluster's topic source doesn't have the schema of version 1" in refusal


@pytest.mark.parametrize("ids", [(1, 2), (None, None)])
async def test_the_targets_registry_says_which_of_its_texts_is_the_same_schema(world, monkeypatch, ids):
    _, there = add_registries(world)
    if ids[0] is None:
        by_guid = {"schemaGuid": guid_of(2), "versions": [{"guid": guid_of(1), "definition": json.dumps(FIRST)}]}
        schema = {"format": "Avro", "framing": "Confluent", "definition": json.dumps(SECOND), **by_guid}
        put_topic(world, topicName="source", schema=schema)
    register(there, "target-value", FIRST, SECOND)
    answer = there.answer

    def rewrite(method, path, body=None):
        status, found = answer(method, path, body)
        return status, found | {"schema": '{"doc":"",' + found["schema"][1:]} if "schema" in found else found

    monkeypatch.setattr(there, "answer", rewrite)
    assert await plan(world, target=TRANSLATE) == [(ids[0], 501, "Id"), (ids[1], 502, "Id")]


async def test_framed_keys_get_other_ids_and_partitions_in_another_registry(world):
    add_keyed_source(world)
    here, there = add_registries(world, keyFraming="Confluent")
    register(here, "source-key", "string")
    register(there, "target-value", FIRST, SECOND)
    assert "register the keys' schemas in subject target-key" in await plan(world, target=TRANSLATE)
    register(there, "target-key", "string")
    assert "set spec.target.partitioning to ByKey" in await plan(world, target=TRANSLATE, runId="2")
    assert (await plan(world, target=TRANSLATE | {"partitioning": "ByKey"}))[-1] == (3, 503, "Id")


async def test_keys_keep_their_bytes_within_one_registry(world):
    here, _ = add_registries(world, "http://here/", keyFraming="Confluent")
    put_topic_there(world, list_versions({7: SECOND}))
    register(here, "source-key", "string")
    assert await plan(world, target=TRANSLATE | {"schema": "Migrate"}) == [(1, 7, "Rules"), (2, 7, "Rules")]


@pytest.mark.parametrize(("url", "said"), [("http://there", {"schema": "Keep"}), ("http://here", {})])
async def test_a_copy_keeps_ids_on_request_or_within_one_registry(world, url, said):
    add_registries(world, url)
    await plan(world, target=TARGET["target"] | said)
    assert world.job.phase == "Planned"
    assert not {WarningCode.SCHEMA_IDS_UNCHANGED, WarningCode.SCHEMA_IDS_UNCHECKED} & set(codes_of(world.job.status))


async def test_a_copy_to_another_registry_is_refused_until_it_says_what_becomes_of_ids(world):
    add_registries(world)
    refusal = await plan(world, target=TARGET["target"])
    assert "set spec.target.schema to Translate, or to Keep" in refusal
    assert "[SchemaIdsUnchanged]" in refusal


def add_registries_without_topics(world):
    add_traced_kafka(world, "other:9092")
    put_cluster(world, {}, schemaRegistry={"url": "http://here"})
    cluster(world, schemaRegistry={"url": "http://there"})


@pytest.mark.parametrize(
    ("record", "phase"),
    [
        ((b"k", in_front(7) + b"{}"), "Refused"),
        ((in_front(100_001) + b"\x06ann", b"{}"), "Refused"),
        ((b"k", b"{}", (("__value_schema_id", in_front(7)),)), "Refused"),
        ((b"k", b"{}"), "Planned"),
        (((10**12).to_bytes(8), b"\0\x06ann"), "Planned"),
        ((bytes(5), None), "Planned"),
    ],
)
async def test_a_sample_shows_whether_a_topic_without_a_schema_has_ids(world, record, phase):
    add_registries_without_topics(world)
    add_source(world, "source", [])
    world.kafka.produce("source", 1, NewRecord(*record))

    await plan(world, target=TARGET["target"])

    assert world.job.phase == phase
    assert ("SchemaIdsUnchanged" in world.job.message()) == (phase == "Refused")


async def test_a_copy_whose_records_sluice_may_not_read_gets_a_note_about_ids(world):
    add_registries_without_topics(world)
    world.kafka.refuses["Fetch"] = "TOPIC_AUTHORIZATION_FAILED"

    await plan(world, target=TARGET["target"])

    assert WarningCode.SCHEMA_IDS_UNCHECKED in codes_of(world.job.status)


def test_keep_is_the_same_replay_as_before_and_an_id_field_needs_one_schema():
    def parse(how, **more):
        target = {"topic": "b", **({"schema": how} if how else {})}
        return ReplayJobSpec.model_validate(
            {"clusterRef": {"name": "a"}, "source": {"topic": "a"}, "target": target, **more}
        )

    unset, keep, translate = (ledger_key("ns", "job", parse(how)) for how in (None, "Keep", "Translate"))
    assert unset == keep != translate
    with pytest.raises(ValueError, match="use by: Provenance or Header"):
        parse("Migrate", skipPresent={"by": "Field", "field": "value.id"})


async def test_a_lost_ledger_entry_gets_its_versions_back_although_both_subjects_have_newer_ones(world):
    here, there = add_registries(world)
    register(there, "target-value", SECOND)
    spec = {"target": TRANSLATE | {"schema": "Migrate"}, "validation": {}}
    await plan(world, **spec)
    ledger = world.traces_by_address["other:9092"].ledger
    frozen = ledger[LedgerState.PLANNED].schemas
    ledger.clear()
    register(here, "source-value", THIRD)
    register(there, "target-value", THIRD)
    await world.job.reconcile_until("Running")
    assert ledger[LedgerState.STARTED].schemas == frozen


async def test_versions_that_dont_fit_into_the_ledger_are_refused(listed, monkeypatch):
    monkeypatch.setattr(selection, "_MOST_SCHEMAS", 200)
    assert "including their compressed versions" in await plan(listed, select={"value": {"cel": "value.id == 1"}})


async def test_a_selection_warns_of_a_version_that_has_no_current_shape(listed):
    await plan(listed, select={"value": {"cel": "value.id == 1"}})
    assert list_warned_versions(listed, WarningCode.VERSION_UNREADABLE) == ["version 1"]
    assert not {WarningCode.VERSION_UNCHECKED, WarningCode.VALUES_UNCONVERTED} & set(codes_of(listed.job.status))


@pytest.mark.parametrize(("framing", "is_used"), [("None", True), ("Confluent", False)])
async def test_a_json_topics_framing_is_used_unless_the_selection_has_its_own(world, framing, is_used):
    put_topic(world, topicName="source", schema={"format": "JSONSchema", "definition": "{}", "framing": "Confluent"})
    await start_replay(world, select={"value": {"cel": "value.n == 2", "framing": framing}})
    assert (world.job.plan_of_workers().rules.read_by is not None) == is_used


async def test_dead_letters_are_read_with_the_versions_of_their_origin_if_there_is_one(world):
    put_topic(world, schema=list_versions({1: FIRST, 2: SECOND}))
    add_targets(world, "other")
    spec = {"mode": "Redrive", "source": {"topic": "source"}, "provenance": "Headers"}
    spec["select"] = {"value": {"cel": "value.id == 1"}}
    world.job.apply(**spec, redrive={"format": "Connect", "topics": [{"origin": "target"}, {"origin": "other"}]})
    assert "create a Redrive for each topic" in str(await world.job.expect_error())
    await start_replay(world, uid="2", **spec, redrive={"format": "Connect", "topics": [{"origin": "target"}]})
    assert [one.id for one in world.job.plan_of_workers().rules.read_by.versions] == [1, 2]


async def test_a_migration_doesnt_guess_the_version_of_framed_avro(listed):
    put_topic(listed, topicName="source", schema={"format": "Avro", "framing": "Confluent", "definition": '"long"'})
    assert "Migrate needs the schema ids of topic source" in await plan(listed, target=MIGRATE)


async def test_the_expression_of_an_earlier_version_isnt_applied_to_all_values_without_ids(listed):
    schema = {"format": "JSONSchema", "definition": "{}", "versions": [{"definition": '{"type": "object"}'}]}
    put_topic(listed, topicName="source", schema=schema)
    first, second = (MIGRATE | {"migrations": [{"fromVersion": number, "cel": "value"}]} for number in (1, 2))
    assert "all values are treated as version 2" in await plan(listed, target=first)
    assert await plan(listed, target=second) == [(None, 3, "Expression")]


async def test_a_migration_waits_while_the_targets_topic_hasnt_accepted_its_definition(listed):
    listed.merge(Key("Topic", "kafka", "target"), {"status": {"schema": {"hash": "of the former one"}}})
    listed.job.apply(target=MIGRATE, validation={"onInvalid": "Skip"})
    assert "see its condition SchemaReady" in str(await listed.job.expect_error())


@pytest.mark.parametrize("change", [{"drop": ["__value_schema_id"]}, {"rename": {"__value_schema_id": "old"}}])
async def test_a_conversion_doesnt_lose_the_header_with_the_new_id(listed, change):
    refusal = await plan(listed, target=MIGRATE, validation={"onInvalid": "Skip"}, headers=change)
    assert "spec.headers removes __value_schema_id" in refusal


async def test_a_plan_that_gets_another_schema_before_its_start_warns_of_the_records_that_are_lost_now(listed):
    put_topic(listed, topicName="source", schema=list_versions({2: FIRST}))
    await plan(listed, target=MIGRATE, validation={"onInvalid": "Skip"})
    put_topic(listed, schema=list_versions({3: SECOND, 4: CENTS}))
    listed.now += timedelta(hours=1)
    await listed.job.reconcile_until("Running")
    assert "version 1 (id 2)" in list_warned_versions(listed, WarningCode.VERSION_NOT_CONVERTIBLE)
    assert [one.to_id for one in listed.job.plan_of_workers().rules.mappings] == [4]


EMAIL = order(id="long", email="string")


async def test_a_migration_that_would_lose_a_renamed_field_is_refused_among_many_other_warnings(listed):
    put_topic(
        listed, topicName="source", schema=list_versions({**dict.fromkeys(range(1, 7), order(id="string")), 7: EMAIL})
    )
    refusal = await plan(listed, target=MIGRATE, validation={"onInvalid": "Skip"})
    assert "version 7 (id 7) of topic source loses Order.email, and gets a default for Order.note" in refusal
    assert "[FieldsDropped]" in refusal


async def test_a_version_whose_records_are_all_left_out_loses_no_field(listed):
    await plan(listed, target=MIGRATE, validation={"onInvalid": "Skip"})
    assert listed.job.phase == "Planned"
    assert WarningCode.FIELDS_DROPPED not in codes_of(listed.job.status)


@pytest.mark.parametrize(("accepted", "phase"), [({}, "Refused"), ({"accept": ["FieldsDropped"]}, "Running")])
async def test_a_field_that_is_renamed_between_the_plan_and_its_start_isnt_lost_unasked(listed, accepted, phase):
    put_topic(listed, topicName="source", schema=list_versions({2: EMAIL}))
    put_topic(listed, schema=list_versions({3: EMAIL}))
    await plan(listed, target=MIGRATE, **accepted)
    put_topic(listed, schema=list_versions({3: EMAIL, 4: SECOND}))
    listed.now += timedelta(hours=1)

    await listed.job.reconcile_until(phase)

    assert ("[FieldsDropped]" in listed.job.message()) == (phase == "Refused")


async def test_an_earlier_releases_plan_that_only_warned_of_dropped_fields_still_starts(listed):
    put_topic(listed, topicName="source", schema=list_versions({2: EMAIL}))
    await start_replay(listed, target=MIGRATE, accept=["FieldsDropped"])
    spec = ReplayJobSpec.model_validate(listed.get(listed.job.key)["spec"] | {"accept": None})
    stored = listed.traces.ledger[LedgerState.STARTED].plan

    assert explain_new_schema_risks(spec, stored, stored) is None


async def test_notes_dont_crowd_out_the_warning_of_a_version_that_is_lost(listed):
    put_topic(listed, topicName="source", schema=list_versions({**dict.fromkeys(range(1, 7), FIRST), 7: CENTS}))
    put_topic(listed, schema=list_versions({9: order(id="double")}))
    await plan(listed, target=MIGRATE, validation={"onInvalid": "Skip"})
    assert "version 7 (id 7)" in list_warned_versions(listed, WarningCode.VERSION_NOT_CONVERTIBLE)


async def test_the_entry_of_an_ended_replay_has_no_schema_versions(listed):
    await start_replay(listed, target=MIGRATE, validation={"onInvalid": "Skip"})
    ended = replace(listed.traces.ledger[LedgerState.STARTED], state=LedgerState.COMPLETED)
    assert "packed" not in ended.to_json()
    assert LedgerEntry.from_json(ended.key, ended.to_json()).plan == ended.plan


async def test_the_plan_names_the_fields_of_each_version_that_are_dropped_or_get_a_default(listed):
    put_topic(listed, topicName="source", schema=list_versions({1: CENTS, 2: order(id="long", cents="long")}))
    target = MIGRATE | {"migrations": [{"fromVersion": 1, "cel": "{'id': 1}"}]}
    await start_replay(listed, target=target, accept=["FieldsDropped"])
    shown = [(one["droppedFields"], one["defaultedFields"]) for one in listed.job.status["plan"]["schemaMap"]]
    assert shown == [(["value.cents"], ["value.note"]), (["Order.cents"], ["Order.note"])]
    assert warn_of_dropped_fields("version 2 (id 2) of topic source", ["Order.cents"], ["Order.note"]) in warnings_of(
        listed.job.status
    )
    entry = listed.traces.ledger[LedgerState.STARTED]
    texts = {fact.text for fact in describe_planned_schemas("a", "b", entry.plan)}
    assert {"dropped: Order.cents", "set to their default: value.note"} < texts


async def test_a_plan_without_lists_keeps_its_hash_and_so_its_approvals(listed):
    asked = MIGRATE | {"migrations": [{"fromVersion": 1, "cel": "{'id': value.cents}"}]}
    await start_replay(listed, target=asked)
    spec = ReplayJobSpec.model_validate(listed.get(listed.job.key)["spec"])
    now = listed.traces.ledger[LedgerState.STARTED].plan
    rows = [one.model_copy(update=dict.fromkeys(LISTS)) for one in now.schema_map]
    earlier = now.model_copy(update={"schema_map": rows})
    assert earlier != now
    assert with_plan_hash(spec, earlier).hash == now.hash
    assert with_schemas_of(spec, earlier, now) is earlier
    known = {"key", "version", "from_id", "from_guid", "to_id", "to_guid", "by"}
    assert _hashed_content(spec, now)["schema_map"][0].keys() == known


@pytest.mark.parametrize("samples", ["Redacted", "Full"])
async def test_a_dry_runs_status_has_migrated_records_only_if_the_spec_asks_for_them(listed, samples):
    values = [in_front(1) + encode(CENTS, {"cents": 1999}), in_front(2) + encode(FIRST, {"id": 1999})]
    add_source(listed, "source", [(b"k", value) for value in values])
    await plan(listed, dryRun=True, target=MIGRATE, validation={"onInvalid": "Skip", "samples": samples})
    estimate = listed.job.status["estimate"]
    if samples == "Redacted":
        assert "migrated" not in estimate
        return
    assert {(one["version"], one["before"], one.get("after"), "reason" in one) for one in estimate["migrated"]} == {
        (1, '{"cents":1999}', None, True),
        (2, '{"id":1999}', '{"id":1999,"note":""}', False),
    }
