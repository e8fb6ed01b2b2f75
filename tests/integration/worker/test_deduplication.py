"""Deduplication of records on a real Kafka, with workers that are killed midway."""

import json
from io import BytesIO
from pathlib import Path
from typing import Any

import pytest
from fastavro import parse_schema, schemaless_writer

from harness.integration.replay import (
    JANUARY_2013,
    fill,
    killed_midway,
    make_replay,
    make_topic,
    moved,
    on_kafka,
    outcome,
    producer,
    read_back,
    records,
    transaction,
)
from harness.scenarios.kafka import Content
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE, wait_until
from sluice.plan.kafka_types import TopicPartition
from sluice.schema.schema import Schema
from sluice.worker.assignment import WorkerLimits
from sluice.worker.selection.record_rules import RecordRules

SMALL = WorkerLimits(
    transaction_bytes=4_000, buffer_bytes=20_000, fetch_bytes=5_000, request_bytes=5_000, stall_seconds=30
)


def write(kafka: KafkaCluster, topic: str, some: list[tuple[bytes | None, bytes | None, int]], **config: Any) -> None:
    """Keys, values and milliseconds since January 2013, in one partition."""
    client = producer(kafka, **{"batch.num.messages": 100, "queue.buffering.max.messages": 10**6, **config})
    for key, value, time in some:
        client.produce(topic, key=key, value=value, partition=0, timestamp=JANUARY_2013 + time)
        client.poll(0)
    assert client.flush(PATIENCE) == 0


def test_the_latest_value_of_each_key_is_copied_once_despite_killed_workers(
    kafka: KafkaCluster, tmp_path: Path
) -> None:
    source, target = make_topic(kafka), make_topic(kafka)
    some = [(b"k%d" % (number % 9000), None if number % 7 == 0 else bytes(300), number) for number in range(15_000)]
    write(kafka, source, [(None, b"no key", 0), *some])
    transaction(kafka, source, range(5), commit=False)
    write(kafka, source, [(b"k1", b"the last", 0)])
    place, end = TopicPartition(source, 0), 1 + len(some) + 6 + 1
    wait_until(lambda: on_kafka(kafka, lambda admin: admin.stable_offsets([place]))[place] == end, "the marker")
    expected: dict[bytes | None, Content] = {}
    for _, seen in read_back(kafka, source)[0]:
        expected.pop(seen[0], None)
        expected[seen[0]] = seen
    del expected[None]
    replay = make_replay(kafka, tmp_path, source, target, limits=SMALL, rules=RecordRules(latest_per_key=True))
    assert killed_midway(replay, 2) >= 1
    code, summary = replay.run()
    assert (code, summary["records"], summary["filtered"]) == (0, 9000, 15_002 - 9000), summary
    assert records(read_back(kafka, target))[0] == list(expected.values())


def test_newer_values_in_the_target_stay_the_newest(kafka: KafkaCluster, tmp_path: Path) -> None:
    """Killed workers come back to their own records, which supersede nothing; what others write meanwhile does."""
    source, target = make_topic(kafka), make_topic(kafka, 1, [("cleanup.policy", "compact")])
    # Every key comes many times, at the same time, so that a worker that took its own for newer would lose some.
    some = [(b"k%d" % (number % 100), b"%0100d" % number, 1000) for number in range(15_000)]
    write(kafka, source, some)
    there = [(b"k%d" % number, b"newer", 1000 + number % 3) for number in range(10)]
    there += [(b"k%d" % number, b"older", 999) for number in range(10, 20)]
    write(kafka, target, there)
    write(kafka, target, [(b"k11", None, 2000)])
    transaction(kafka, target, range(3), commit=False)
    rules = RecordRules(skip_superseded=True)
    replay = make_replay(kafka, tmp_path, source, target, limits=SMALL, rules=rules)
    assert killed_midway(replay, 2) >= 1
    write(kafka, target, [(b"k50", b"live", 3000)])

    def has_no_commit_under_way() -> bool:
        found = on_kafka(kafka, lambda admin: admin.list_transactions())
        return (replay.plan.transactional_id(0), "PrepareCommit") not in {(t.transactional_id, t.state) for t in found}

    wait_until(has_no_commit_under_way, "the end of the killed worker's last commit")
    position = moved(replay)
    code, summary = replay.run()
    newer = {b"k%d" % number for number in (*range(10), 11)}
    written = [
        (key, value)
        for offset, (key, value, _) in enumerate(some)
        if key not in newer and (key != b"k50" or offset < position)
    ]
    assert (code, summary["records"], summary["superseded"]) == (0, len(written), len(some) - len(written)), summary
    assert sum(at.counts.superseded for at in replay.positions().values()) == len(some) - len(written)
    found = [seen for _, seen in read_back(kafka, target)[0]]
    mine = [seen[:2] for seen in found if seen[2] == JANUARY_2013 + 1000 and seen[1] != b"newer"]
    assert mine == written
    last = {seen[0]: seen[1] for seen in found}
    assert [last[b"k%d" % number] for number in (0, 9, 11, 50)] == [b"newer", b"newer", None, b"live"]


@pytest.mark.parametrize("header", [None, "n"])
def test_overlapping_replays_do_not_duplicate_records_in_the_target(
    kafka: KafkaCluster, tmp_path: Path, header: str | None
) -> None:
    source, target = make_topic(kafka, 2), make_topic(kafka, 2)
    fill(kafka, source, 24_000, 2)
    marked = RecordRules(mark="ns/first")
    first = make_replay(kafka, tmp_path / "1", source, target, ranges={0: (100, 2100), 1: (0, 900)}, rules=marked)
    assert first.run()[0] == 0
    rules = RecordRules(mark="ns/second", skip_present=True, id_header=header)
    ranges = {0: (1000, 12_000), 1: (500, 12_000)}
    second = make_replay(kafka, tmp_path / "2", source, target, ranges=ranges, rules=rules, limits=SMALL)
    assert killed_midway(second, 2) >= 1
    code, summary = outcome(second.start())
    assert code == 0, summary
    places = [
        (partition, int(dict(seen[3])["sluice-replay-source"].rsplit(b"/")[-1]), dict(seen[3]).get("n"))
        for partition, of in read_back(kafka, target).items()
        for _, seen in of
    ]
    known = [place for place in places if header is None or place[2] is not None]
    assert len(set(known)) == len(known), "nothing twice"
    present = [p for p in range(1000, 2100) if header is None or (2 * p) % 3 == 0]
    present += [p for p in range(500, 900) if header is None or (2 * p + 1) % 3 == 0]
    assert (summary["present"], summary["records"]) == (len(present), 11_000 + 11_500 - len(present))
    assert {place[:2] for place in places} == {(0, n) for n in range(100, 12_000)} | {(1, n) for n in range(12_000)}


def order(**fields: str) -> dict[str, Any]:
    """A version of an Avro schema."""
    return {"type": "record", "name": "Order", "fields": [{"name": name, "type": of} for name, of in fields.items()]}


ORDER = order(id="long", note="string")
NEWER = order(region="string", id="long", note="string")


def avro(schema: dict[str, Any], **value: Any) -> bytes:
    """A value as a client writes it."""
    out = BytesIO()
    schemaless_writer(out, parse_schema(schema), value)
    return out.getvalue()


def test_records_already_in_the_target_are_recognized_by_a_field_across_schema_versions(
    kafka: KafkaCluster, tmp_path: Path
) -> None:
    """Orders of an earlier replay, and some that others write by a newer schema."""
    source, target = make_topic(kafka), make_topic(kafka)
    orders = [avro(ORDER, id=number, note=f"order {number}") for number in range(12_000)]
    write(kafka, source, [(b"k", value, 0) for value in orders])
    first = make_replay(kafka, tmp_path / "1", source, target, ranges={0: (100, 2100)})
    assert first.run()[0] == 0
    newer = [avro(NEWER, region="north", id=number, note="by others") for number in range(2000, 11_000, 3)]
    write(kafka, target, [(b"k", value, 0) for value in newer])
    schemas = [Schema(format="Avro", definition=json.dumps(one)) for one in (ORDER, NEWER)]
    rules = RecordRules(skip_present=True, id_field=("id",), read_by=schemas[0], read_there=schemas[1])
    second = make_replay(kafka, tmp_path / "2", source, target, rules=rules, limits=SMALL)
    assert killed_midway(second, 2) >= 1
    code, summary = outcome(second.start())
    assert code == 0, summary
    found = [seen[1] for _, seen in read_back(kafka, target)[0]]
    missing = [number for number in range(12_000) if number not in range(100, 2100)]
    missing = [number for number in missing if number not in range(2000, 11_000, 3)]
    assert found == [*orders[100:2100], *newer, *(orders[number] for number in missing)]
    assert (summary["records"], summary["present"]) == (len(missing), 12_000 - len(missing))
