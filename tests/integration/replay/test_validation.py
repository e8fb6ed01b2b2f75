"""Replays that validate values with the target's schema, on a real API server and a real Kafka."""

import asyncio
import json
import struct
from dataclasses import replace
from decimal import Decimal
from io import BytesIO
from pathlib import Path
from typing import Any

import pytest
from fastavro import parse_schema, schemaless_writer

from harness.integration.replay import (
    JANUARY_2013,
    KEEP,
    Replay,
    killed_midway,
    make_replay,
    make_topic,
    on_kafka,
    producer,
    read_back,
    records,
    smaller,
)
from harness.integration.replay_world import Deaths, apply, job_of, pod, reach_phase, started, topics
from harness.integration.world import World
from harness.replay_checks.checker import check
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.kube.errors import InvalidError
from sluice.plan.kafka_types import NewTopic
from sluice.plan.records.record_redaction import quote_record_text
from sluice.plan.replay.position.expression_problems import sum_problems
from sluice.schema.schema import Schema
from sluice.worker.assignment import KafkaAccess, WorkerLimits
from sluice.worker.selection.record_rules import DeadLetterTopic, ExpressionRule, RecordRules, ValueRule

ORDER = json.dumps({"type": "object", "required": ["id"], "properties": {"id": {"type": "integer"}}})
WRONG = 101
"""Every so many records there is one that is invalid, and many in a row once."""


def is_wrong(number: int) -> bool:
    """Every so many, and a long stretch of nothing else."""
    return number % WRONG == WRONG // 2 or 4_000 <= number < 8_000


def fill(kafka: KafkaCluster, topic: str, count: int, partitions: int = 1) -> None:
    """Orders, some of them invalid, and a tombstone now and then."""
    client = producer(kafka, **{"batch.num.messages": 100})
    for number in range(count):
        value: bytes | None = json.dumps({"id": f"no. {number}" if is_wrong(number) else number}).encode()
        client.produce(
            topic,
            key=f"order-{number}".encode(),
            value=None if number % 77 == 1 else value,
            partition=number % partitions,
            timestamp=JANUARY_2013 + number,
        )
        client.poll(0)
    assert client.flush(PATIENCE) == 0


def valid(found: dict[int, list[tuple[int, Any]]]) -> dict[int, list[Any]]:
    return {n: [seen for seen in of if seen[1] is None or b"no." not in seen[1]] for n, of in records(found).items()}


def test_records_that_cannot_be_evaluated_are_counted_once_by_cause_despite_killed_processes(
    guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, target = make_topic(guarded, 2), make_topic(guarded, 2)
    fill(guarded, source, 12_000, 2)
    rules = RecordRules(expression=ExpressionRule("value.id >= 100", False, "Exclude"))
    limits = WorkerLimits(transaction_bytes=10_000, buffer_bytes=60_000, fetch_bytes=30_000, request_bytes=10_000)
    replay = make_replay(guarded, tmp_path, source, target, limits=limits, rules=rules)
    assert killed_midway(replay, 2) >= 1
    code, summary = replay.run()
    assert code == 0, summary
    values = [seen[1] for of in records(read_back(guarded, source)).values() for seen in of]
    problems = sum_problems(one for position in replay.positions().values() for one in position.counts.problems)
    assert {one.cause: one.records for one in problems} == {
        "Tombstone": values.count(None),
        "WrongType": sum(b"no." in value for value in values if value),
    }


def test_invalid_records_are_skipped_and_counted_once_despite_killed_processes(
    guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, target = make_topic(guarded, 2), make_topic(guarded, 2)
    fill(guarded, source, 12_000, 2)
    rules = RecordRules(values=ValueRule(Schema(format="JSONSchema", definition=ORDER), "Skip"))
    limits = WorkerLimits(transaction_bytes=10_000, buffer_bytes=60_000, fetch_bytes=30_000, request_bytes=10_000)
    replay = make_replay(guarded, tmp_path, source, target, limits=limits, rules=rules)

    assert killed_midway(replay, 3) >= 1
    code, summary = replay.run()
    before_copy = read_back(guarded, source)
    expected = valid(before_copy)
    wrong = sum(map(len, before_copy.values())) - sum(map(len, expected.values()))
    assert wrong > 90
    assert (code, summary["records"], summary["invalid"]) == (0, 12_000 - wrong, wrong)
    check(records(read_back(guarded, target)), expected, "3 workers killed")
    positions = replay.positions().values()
    assert sum(position.counts.invalid for position in positions) == wrong
    assert max(len(position.counts.samples) for position in positions) == 10


def letters_of(
    topic: str, found: dict[int, list[tuple[int, Any]]], job: str, reason: str
) -> dict[int, list[tuple[Any, ...]]]:
    """What a dead-letter topic has to hold of a source."""
    return {
        partition: [
            (
                *seen[:3],
                (
                    *seen[3],
                    ("sluice-dead-letter-reason", reason.format(json.loads(seen[1])["id"]).encode()),
                    ("sluice-dead-letter-source", f"{topic}/{partition}/{offset}".encode()),
                    ("sluice-dead-letter-job", job.encode()),
                ),
            )
            for offset, seen in of
            if seen[1] is not None and b"no." in seen[1]
        ]
        for partition, of in found.items()
    }


REASON = 'at /id: "{}" is not of type "integer"'


@pytest.mark.parametrize("version", [1, 2])
def test_dead_letters_are_written_once_despite_killed_processes(
    guarded: KafkaCluster, old: KafkaCluster, tmp_path: Path, version: int
) -> None:
    kafka = {1: old, 2: guarded}[version]
    source, target, dead = make_topic(kafka, 2), make_topic(kafka, 2), make_topic(kafka, 2)
    fill(kafka, source, 12_000, 2)
    topic_id = on_kafka(kafka, lambda admin: admin.describe_topics([dead]))[dead].id
    rule = ValueRule(
        Schema(format="JSONSchema", definition=ORDER),
        "DeadLetter",
        dead_letters=DeadLetterTopic(dead, topic_id, 10**6, "ns/job"),
    )
    limits = WorkerLimits(transaction_bytes=10_000, buffer_bytes=60_000, fetch_bytes=30_000, request_bytes=10_000)
    replay = make_replay(kafka, tmp_path, source, target, limits=limits, rules=RecordRules(values=rule))
    assert killed_midway(replay, 3) >= 1
    code, summary = replay.run()
    found = read_back(kafka, source)
    expected = letters_of(source, found, "ns/job", REASON)
    assert (code, summary["invalid"]) == (0, sum(map(len, expected.values())))
    check(records(read_back(kafka, target)), valid(found), "3 workers killed")
    check(records(read_back(kafka, dead)), expected, "3 workers killed; dead letters")


async def test_a_replay_gets_acls_for_its_dead_letter_topic_and_writes_invalid_records_there(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    """With all else that leaves records out, and at a pace: each counts once."""
    source, target = await topics(here, 1)
    dead = f"{here.namespace}.dead"
    assert set((await here.admin.create_topics([NewTopic(dead, 1, 1, KEEP)])).values()) == {None}
    schema = {"format": "JSONSchema", "definition": ORDER}
    await here.apply("Topic", "target", {"topicName": target, "partitions": 1, "replicas": 1, "schema": schema})
    # Nothing but invalid records at the end, so that letters go without anything else.
    await asyncio.to_thread(fill, guarded, source, 51)
    client = producer(guarded)
    client.produce(target, key=b"order-5", value=b'{"id": -5}', timestamp=JANUARY_2013 + 10**6)
    place = f"{source}/0/7".encode()
    client.produce(target, key=b"order-7", timestamp=JANUARY_2013, headers=[("sluice-replay-source", place)])
    assert client.flush(PATIENCE) == 0
    for wrong in (
        {"onInvalid": "DeadLetter"},
        {"onInvalid": "Skip", "deadLetterTopic": dead},
        {"onInvalid": "DeadLetter", "deadLetterTopic": target},
    ):
        with pytest.raises(InvalidError, match="deadLetterTopic"):
            await apply(here, source, target, name="wrong", validation=wrong)
    key = await apply(
        here,
        source,
        target,
        validation={"onInvalid": "DeadLetter", "deadLetterTopic": dead},
        select={"latestPerKey": True, "value": {"cel": "offset != 3"}},
        ordering="SkipSuperseded",
        skipPresent={"by": "Provenance"},
        pace={"recordsPerSecond": 1000},
    )
    await started(here, key, restart=True)
    replay = await pod(here, key, tmp_path, guarded)
    code, summary = await asyncio.to_thread(replay.run)
    assert (code, summary.get("invalid")) == (0, 1), summary
    status = await reach_phase(here, key, "Completed", restart=True)
    counted = ("records", "filtered", "superseded", "present", "invalid")
    assert [status["progress"][name] for name in counted] == [47, 1, 1, 1, 1]
    found = await asyncio.to_thread(read_back, guarded, source)
    letters = records(await asyncio.to_thread(read_back, guarded, dead))
    assert letters == letters_of(source, found, f"{here.namespace}/replay", REASON)


async def test_records_that_violate_the_topics_schema_are_listed_in_the_status(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, target = await topics(here, 1)
    schema = {"format": "JSONSchema", "definition": ORDER}
    await here.apply("Topic", "target", {"topicName": target, "partitions": 1, "replicas": 1, "schema": schema})
    await asyncio.to_thread(fill, guarded, source, 1000)
    key = await apply(here, source, target, validation={"onInvalid": "Skip", "samples": "Full"})
    status = await started(here, key, restart=True)
    assert status["plan"]["schemaHash"] == Schema(format="JSONSchema", definition=ORDER).hash
    # From here on the Topic may say what it likes.
    await here.apply("Topic", "target", {"topicName": target, "partitions": 1, "replicas": 1})
    replay = await pod(here, key, tmp_path, guarded)
    code, summary = await asyncio.to_thread(replay.run)
    assert code == 0, summary
    status = await reach_phase(here, key, "Completed", restart=True)
    found = await asyncio.to_thread(read_back, guarded, source)
    wrong = [(offset, seen) for offset, seen in found[0] if seen[1] is not None and b"no." in seen[1]]
    assert status["progress"]["invalid"] == len(wrong)
    assert status["progress"]["invalidRecords"] == [
        {
            "partition": 0,
            "offset": offset,
            "reason": "it doesn't match the schema at /properties/id/type: "
            + quote_record_text(f'at /id: "no. {offset}" is not of type "integer"'),
            "key": f"order-{offset}",
            "value": seen[1].decode(),
        }
        for offset, seen in wrong[:10]
    ]
    assert records(await asyncio.to_thread(read_back, guarded, target)) == valid(found)


async def test_records_are_selected_by_their_content(here: World, guarded: KafkaCluster, tmp_path: Path) -> None:
    source, target = await topics(here, 1)
    await asyncio.to_thread(fill, guarded, source, 1000)
    taken = {"cel": "value != null && value.id >= 900 && offset % 2 == 0", "onError": "Exclude"}
    key = await apply(here, source, target, select={"value": taken})
    await started(here, key, restart=True)
    replay = await pod(here, key, tmp_path, guarded)
    code, summary = await asyncio.to_thread(replay.run)
    assert code == 0, summary
    status = await reach_phase(here, key, "Completed")
    found = valid(await asyncio.to_thread(read_back, guarded, source))[0]
    expected = [s for s in found if s[1] is not None and (n := json.loads(s[1])["id"]) >= 900 and n % 2 == 0]
    assert records(await asyncio.to_thread(read_back, guarded, target)) == {0: expected}
    assert status["progress"]["filtered"] == 1000 - len(expected)


EVENT = {
    "type": "record",
    "name": "Order",
    "namespace": "shop",
    "fields": [
        {"name": "id", "type": "long"},
        {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
        {"name": "placed", "type": {"type": "long", "logicalType": "timestamp-millis"}},
        {"name": "lines", "type": {"type": "array", "items": ["null", "string"]}},
    ],
}
EARLIER = {**EVENT, "fields": EVENT["fields"][:2]}


def event(number: int) -> bytes:
    """As a serializer of a registry writes it; some are of an earlier version of the schema."""
    schema_id, schema = (5, EARLIER) if is_wrong(number) else (7, EVENT)
    lines = [None, "é"] * (number % 3)
    value = {"id": number, "amount": Decimal(number) / 4, "placed": JANUARY_2013 + number, "lines": lines}
    out = BytesIO(struct.pack(">bI", 0, schema_id))
    out.seek(0, 2)
    schemaless_writer(out, parse_schema(schema), value)
    return out.getvalue()


async def test_avro_records_are_selected_with_the_source_schema_and_validated_with_the_target_schema(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, target = await topics(here, 1)
    schema = {"format": "Avro", "definition": json.dumps(EVENT), "schemaId": 7}
    topic = {"partitions": 1, "replicas": 1}
    with pytest.raises(InvalidError, match="schemaId needs framing: Confluent"):
        await here.apply("Topic", "source", {"topicName": source, **topic, "schema": schema})
    for name, kafka_name in (("source", source), ("target", target)):
        await here.apply("Topic", name, {"topicName": kafka_name, **topic, "schema": schema | {"framing": "Confluent"}})
    client = producer(guarded)
    for number in range(1000):
        client.produce(source, key=b"k", value=event(number), timestamp=JANUARY_2013 + number)
    assert await asyncio.to_thread(client.flush, PATIENCE) == 0
    cel = "value.amount >= 200.0 && value.placed < timestamp('2014-01-01T00:00:00Z') && 'é' in value.lines"
    key = await apply(
        here, source, target, select={"value": {"cel": cel, "onError": "Include"}}, validation={"onInvalid": "Skip"}
    )
    status = await started(here, key, restart=True)
    assert status["plan"]["sourceSchemaHash"] == status["plan"]["schemaHash"]
    replay = await pod(here, key, tmp_path, guarded)
    code, summary = await asyncio.to_thread(replay.run)
    assert code == 0, summary
    progress = (await reach_phase(here, key, "Completed", restart=True))["progress"]
    taken = [number for number in range(800, 1000) if number % 3 and not is_wrong(number)]
    wrong = [number for number in range(1000) if is_wrong(number)]
    counted = [progress[name] for name in ("records", "filtered", "invalid")]
    assert counted == [len(taken), 1000 - len(taken) - len(wrong), len(wrong)]
    assert progress["invalidRecords"][0] == {
        "partition": 0,
        "offset": wrong[0],
        "reason": "it was written with schema id 5, and the topic's schema has 7",
    }
    found = records(await asyncio.to_thread(read_back, guarded, target))[0]
    assert [seen[1] for seen in found] == [event(number) for number in taken]


async def test_a_replay_that_fails_on_an_invalid_record_reports_its_offset_and_does_not_copy_it(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, target = await topics(here, 1)
    await asyncio.to_thread(fill, guarded, source, 200)
    refused = await apply(here, source, target, name="no-schema", validation={})
    await reach_phase(here, refused, "Refused")
    assert (
        "its cluster has no Topic object for it with a schema"
        in (await here.status(refused))["conditions"][0]["message"]
    )
    schema = {"format": "JSONSchema", "definition": ORDER}
    await here.apply("Topic", "target", {"topicName": target, "partitions": 1, "replicas": 1, "schema": schema})
    key = await apply(here, source, target, validation={})
    await started(here, key)
    replay = await pod(here, key, tmp_path, guarded)
    code, summary = await asyncio.to_thread(replay.run)
    assert (code, summary["code"]) == (16, "INVALID")
    assert (
        f"{source}-0, offset 50: the value is invalid: it doesn't match the schema at /properties/id/type"
        in (summary["error"])
    )
    assert all(
        b"no." not in (seen[1] or b"") for _, seen in (await asyncio.to_thread(read_back, guarded, target)).get(0, [])
    )


async def test_a_failed_replay_that_is_applied_again_to_skip_invalid_records_continues_where_it_stopped(
    here: World, guarded: KafkaCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    source, target = await topics(here, 1)
    schema = {"format": "JSONSchema", "definition": ORDER}
    await here.apply("Topic", "target", {"topicName": target, "partitions": 1, "replicas": 1, "schema": schema})
    # All have one key and one time: whoever took what the first one has copied for another's would leave out the rest.
    client = producer(guarded, **{"batch.num.messages": 100})
    values = [json.dumps({"id": "no." if number == 9_000 else number}).encode() for number in range(12_000)]
    for value in values:
        client.produce(source, key=b"k", value=value, timestamp=JANUARY_2013)
        client.poll(0)
    assert await asyncio.to_thread(client.flush, PATIENCE) == 0
    key = await apply(here, source, target, validation={}, ordering="SkipSuperseded")
    await started(here, key)
    replay = await pod(here, key, tmp_path / "fails", guarded)
    smaller(replay, transaction_bytes=4_000, buffer_bytes=20_000, fetch_bytes=5_000, request_bytes=5_000)
    code, summary = await asyncio.to_thread(replay.run)
    assert (code, summary["code"]) == (16, "INVALID"), summary
    (stopped,) = (await asyncio.to_thread(replay.positions)).values()
    assert 0 < stopped.offset <= 9_000
    await here.delete(key)
    await here.settle(key)

    key = await apply(here, source, target, validation={"onInvalid": "Skip"}, ordering="SkipSuperseded")

    async def running(body: dict[str, Any]) -> bool:
        return (body.get("status") or {}).get("phase") == "Running" and (await job_of(here, key))[1] is not None

    assert await Deaths(here, key, monkeypatch).go_on(running) >= 2
    (left,) = (await here.status(key))["plan"]["partitions"]
    assert (left["start"], left["end"]) == (stopped.offset, 12_000)
    again = await pod(here, key, tmp_path / "skips", guarded)
    code, summary = await asyncio.to_thread(again.run)
    assert (code, summary["records"], summary["invalid"]) == (0, 12_000 - stopped.offset - 1, 1), summary
    await reach_phase(here, key, "Completed", restart=True)
    found = records(await asyncio.to_thread(read_back, guarded, target))[0]
    assert [seen[1] for seen in found] == values[:9_000] + values[9_001:]

    # A worker of the first one that nobody could stop, nor take its permissions from, starts again.
    permissions = KafkaAccess(tuple(guarded.bootstrap.split(",")))
    lost = Replay(guarded, tmp_path / "lost", replace(replay.plan, source=permissions, target=permissions))
    lost.save()
    code, summary = await asyncio.to_thread(lost.run)
    assert summary["code"] == "FENCED", (code, summary)

    await here.delete(key)
    await here.settle(key)
    key = await apply(here, source, target, validation={}, ordering="SkipSuperseded")
    await reach_phase(here, key, "Cancelled")
