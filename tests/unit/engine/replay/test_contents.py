"""What is in records stays with the ReplayJob: audit and ledger have none of it, and dry runs don't answer for it."""

import json
import re
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.journal import audit, ledger
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.progress import CommittedPosition
from sluice.worker.errors import InvalidRecordError
from sluice.worker.selection.record_rules import RecordRules, ValueRule
from tests.unit.engine.replay.replays import add_source, put_cluster, put_topic
from tests.unit.engine.replay.traces import list_records
from tests.unit.worker.selection.source_logs import SourceBatch, log_bytes, pieces_of
from tests.unit.worker.selection.validated_logs import SCHEMA

KEY, VALUE = b"alice@example.com", b'"DE89 3704"'
DEFINITION = {"format": "JSONSchema", "definition": SCHEMA.definition}


def kept(world: World) -> str:
    """Every byte of audit and ledger."""
    records = [one for topic in (ledger.TOPIC, audit.TOPIC) for one in list_records(world.kafka, topic)]
    return "\n".join(record.value.decode() for record in records)


def judged(on_invalid: str) -> Any:
    return pieces_of(
        log_bytes([SourceBatch([(KEY, VALUE, [], 0)], 0)]), RecordRules(values=ValueRule(SCHEMA, on_invalid, True))
    )


async def test_what_was_in_the_record_that_ended_a_replay_is_in_its_condition_alone(world: World) -> None:
    put_topic(world, schema=DEFINITION)
    world.job.apply(validation={"samples": "Full"})
    await world.job.reconcile(2)
    with pytest.raises(InvalidRecordError) as caught:
        judged("Fail")
    said = json.dumps({"result": "failed", "code": "INVALID", "error": str(caught.value)})
    ended = {"exitCode": 16, "message": said, "finishedAt": "2026-11-24T00:00:00Z"}

    (workers,) = world.job.workers()
    world.job.put_pod("worker", {"containerStatuses": [{"name": "worker", "state": {"terminated": ended}}]})
    world.merge(workers, {"status": {"conditions": [{"type": "Failed", "status": "True"}]}})
    await world.job.reconcile(2)
    assert world.job.phase == "Failed"
    message = world.job.status["conditions"][0]["message"]
    assert "alice@example.com" in message
    assert "DE89 3704" in message
    assert "the value is invalid: it doesn't match the schema at /type" in kept(world)
    assert not re.search("alice|DE89", kept(world))


async def test_what_was_in_records_that_were_skipped_is_in_the_status_alone(world: World) -> None:
    put_topic(world, schema=DEFINITION)
    world.job.apply(validation={"onInvalid": "Skip", "samples": "Full"})
    await world.job.reconcile(2)
    (piece,) = judged("Skip")
    for number in range(3):
        counts = Counts(records=99, bytes=1000, invalid=1, samples=piece.samples)
        world.traces.positions[TopicPartition("source", number)] = CommittedPosition(offset=100, counts=counts)
    await world.job.reconcile()
    (shown, *_) = world.job.status["progress"]["invalidRecords"]
    assert (shown["key"], shown["value"]) == (KEY.decode(), VALUE.decode())
    assert world.job.phase == "Completed"
    assert '"invalidRecords"' in kept(world)
    assert not re.search("alice|DE89", kept(world))


@pytest.mark.parametrize(("of_cluster", "of_source"), [(1, 0), (0, 1)])
async def test_a_dry_run_answers_nothing_about_records_that_others_have_to_approve(
    world: World, of_cluster: int, of_source: int
) -> None:
    """Of two expressions, one is true of the record and one false."""
    add_source(world, "source", [(b"alice", b'{"iban": "DE0"}')])
    put_cluster(world, {}, replayPolicy={"approvals": of_cluster})
    put_topic(world, topicName="source", replayPolicy={"approvals": of_source})
    put_topic(world, schema={"format": "JSONSchema", "definition": "{}"})
    told = []
    for uid, start in (("1", "DE0"), ("2", "DE1")):
        expression = {"cel": f"value.iban.startsWith('{start}')", "onError": "Exclude"}
        world.job.apply(uid=uid, dryRun=True, select={"value": expression}, validation={"samples": "Full"})
        await world.job.reconcile(2)
        status = world.job.status
        assert status["phase"] == "Planned"
        told.append(json.dumps(status).replace(status["plan"]["hash"], "(hash)"))
    assert told[0] == told[1]
    assert "estimate" not in status
    assert "it would reveal information about the contents of records, and this replay needs 1 approval" in told[0]


async def test_without_a_policy_a_dry_run_tells_what_it_would_take(world: World) -> None:
    add_source(world, "source", [(b"alice", b'{"iban": "DE0"}')])
    put_topic(world, schema={"format": "JSONSchema", "definition": "{}"})
    world.job.apply(dryRun=True, validation={"samples": "Full"})
    await world.job.reconcile(2)
    assert "alice" in str(world.job.status["estimate"]["samples"])
