"""Plans that would take records for something else are refused, or warn of it."""

from dataclasses import replace

import pytest

from harness.simulation.kafka import NO_TIMESTAMP, NewRecord
from sluice.api.replay import ReplayJobSpec
from sluice.api.schema import TopicSchema
from sluice.plan.replay.planning import selection
from sluice.plan.warnings.warning_codes import WarningCode
from sluice.schema.schema import find_schema_error
from tests.support.plan_warnings import texts_of
from tests.unit.engine.replay.planning.failed_replays import delete, message
from tests.unit.engine.replay.replays import add_source, put_topic, recreate_topic, write_records

SKIPS = {"provenance": "Headers", "skipPresent": {"by": "Provenance"}}
AVRO = {"format": "Avro", "definition": '"string"'}


@pytest.mark.parametrize(
    ("earlier", "recreated", "stored", "phase"),
    [
        (SKIPS, True, True, "Refused"),
        (SKIPS, True, False, "Refused"),
        ({"provenance": "Headers"}, True, False, "Refused"),
        ({"provenance": "Headers", "excludeReplayed": True}, True, True, "Refused"),
        ({}, True, True, "Planned"),
        (SKIPS, False, True, "Planned"),
    ],
)
async def test_marks_of_a_source_that_was_created_again_leave_nothing_out(world, earlier, recreated, stored, phase):
    world.job.apply(**earlier)
    await world.job.reconcile(2)
    world.traces.at(100, 100, 100)
    await world.job.reconcile(2)
    await delete(world)
    if not stored:
        world.traces.ledger.update({state: replace(one, marked_as=None) for state, one in world.traces.ledger.items()})
    if recreated:
        recreate_topic(world, "source")
    world.job.apply(uid="2", runId="2", **SKIPS)
    await world.job.reconcile()
    assert world.job.phase == phase
    assert ("would mistake new records for the old records" in message(world)) == (phase == "Refused")


@pytest.mark.parametrize(
    ("schema", "remedies"),
    [
        ({**AVRO, "framing": "Confluent"}, ["set schemaId, versions or registry"]),
        (AVRO, ["Sluice doesn't check schema ids in headers"]),
        ({**AVRO, "framing": "Confluent", "schemaId": 7}, []),
    ],
)
@pytest.mark.parametrize(
    ("topic", "spec"), [("target", {"validation": {}}), ("source", {"select": {"value": {"cel": "value == 'a'"}}})]
)
async def test_avro_without_a_schema_id_may_be_of_another_version(world, schema, remedies, topic, spec):
    put_topic(world, topicName=topic, schema=schema)
    world.job.apply(**spec)
    await world.job.reconcile()
    warnings = [text for text in texts_of(world.job.status, WarningCode.VERSION_UNCHECKED) if f"topic {topic} " in text]
    assert all(remedy in text for remedy, text in zip(remedies, warnings, strict=True))


async def test_a_registrys_answer_is_no_schema(world):
    pasted = {"format": "JSONSchema", "definition": '{"subject": "a", "id": 1, "schema": "{}"}'}
    assert "response of a schema registry" in find_schema_error(TopicSchema.model_validate(pasted))
    put_topic(world, schema=pasted)
    world.job.apply(validation={})
    await world.job.reconcile()
    assert world.job.phase == "Refused"
    assert "response of a schema registry" in message(world)


@pytest.mark.parametrize(
    ("spec", "warning"),
    [
        ({"select": {"value": {"cel": r"value.name.matches(r'^\w+$')"}}}, "match only ASCII"),
        ({"select": {"value": {"cel": "value.a == 1 || lower(key) == 'a'"}}}, "there is no function lower"),
    ],
)
def test_sizes_of_texts_are_warned_of(spec, warning):
    plain = {"clusterRef": {"name": "demo"}, "source": {"topic": "a"}, "target": {"topic": "b"}}
    (found,) = selection.selection_warnings(ReplayJobSpec.model_validate({**plain, **spec}))
    assert found.code is WarningCode.EXPRESSION_MISTAKE
    assert warning in found.text


@pytest.mark.parametrize("others", [False, True])
async def test_records_without_a_timestamp_are_not_called_old(world, others):
    add_source(world, "source", 0)
    world.kafka.produce("source", 0, *[NewRecord(timestamp=NO_TIMESTAMP)] * 10)
    if others:
        write_records(world, 10, world.now, partitions=[1])
    world.job.apply(source={"topic": "source", "range": {"from": {"ago": "1h"}}})
    await world.job.reconcile()
    code = WarningCode.UNDATED_RECORDS if others else WarningCode.EMPTY_UNDATED_RANGE
    assert f"spec.accept: [{code}]" in message(world)
