"""The replay worker on a real Kafka: whatever is in the source, and whatever happens, each record arrives once."""

import dataclasses
import os
import random
import time
from pathlib import Path

import pytest

from harness.integration.replay import (
    JANUARY_2013,
    Replay,
    arrived,
    fill,
    killed_midway,
    killed_while_starting,
    make_replay,
    make_topic,
    moved,
    on_kafka,
    outcome,
    producer,
    read_back,
    records,
    transaction,
    until_moved,
)
from harness.replay_checks.checker import check
from harness.scenarios.kafka import Content
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE, wait_until
from sluice.plan.kafka_types import TopicPartition
from sluice.worker.assignment import KafkaAccess, WorkerLimits
from sluice.worker.errors import ExitCode
from sluice.worker.pace.rate import Rates
from sluice.worker.selection.record_rules import BytesMatch, RecordRules

KILLS = int(os.environ.get("SLUICE_TEST_KILLS", "20"))
"""How often a worker is killed in the middle. docs/development/testing.md says how to have it more often."""


@pytest.mark.parametrize("codec", ["none", "gzip", "snappy", "lz4", "zstd"])
def test_every_codec_is_copied_including_batches_that_the_range_splits(
    broker: KafkaCluster, tmp_path: Path, codec: str
) -> None:
    source, target = make_topic(broker, 2), make_topic(broker, 2)
    fill(broker, source, 3000, 2, codec)
    ranges = {0: (7, 1400), 1: (0, 1500)}
    replay = make_replay(broker, tmp_path, source, target, ranges=ranges)
    code, summary = replay.run()
    assert (code, summary["records"]) == (0, 1393 + 1500)
    expected = {
        partition: [seen for offset, seen in of if ranges[partition][0] <= offset < ranges[partition][1]]
        for partition, of in read_back(broker, source).items()
    }
    check(records(read_back(broker, target)), expected)


def test_aborted_records_and_transaction_markers_are_not_copied(broker: KafkaCluster, tmp_path: Path) -> None:
    source, target = make_topic(broker), make_topic(broker)
    fill(broker, source, 100)
    transaction(broker, source, range(50), commit=False)
    transaction(broker, source, range(50, 60), commit=True)
    fill(broker, source, 100, start=100)
    transaction(broker, source, range(60, 70), commit=False)
    replay = make_replay(broker, tmp_path, source, target)
    code, summary = replay.run()
    assert (code, summary["records"]) == (0, 210)
    arrived(broker, source, target)
    end = replay.plan.slices[0].end
    assert replay.positions()[TopicPartition(source, 0)].offset == end


def test_a_compacted_source_with_gaps_and_tombstones_is_copied_in_order(broker: KafkaCluster, tmp_path: Path) -> None:
    compact = [("cleanup.policy", "compact"), ("segment.ms", "100"), ("min.cleanable.dirty.ratio", "0.01")]
    source, target = make_topic(broker, 1, compact), make_topic(broker)
    client = producer(broker, **{"batch.num.messages": 20})
    for round_ in range(5):
        for number in range(100):
            value = None if (round_, number % 10) == (4, 0) else f"{round_}-{number}".encode()
            client.produce(source, key=str(number % (20 * (5 - round_))).encode(), value=value, partition=0)
        client.flush(PATIENCE)
        time.sleep(0.15)  # so that the next round rolls the segment
    client.produce(source, key=b"last", value=b"1", partition=0)
    client.flush(PATIENCE)
    wait_until(lambda: len(read_back(broker, source)[0]) < 250, "the cleaner")
    seen = read_back(broker, source)[0]
    replay = make_replay(broker, tmp_path, source, target)
    code, summary = replay.run()
    # The cleaner may have gone on meanwhile: what is left in the end was copied, in its order.
    assert code == 0
    copied = records(read_back(broker, target))[0]
    after = records(read_back(broker, source))[0]
    assert summary["records"] == len(copied)
    assert len(after) <= len(copied) <= len(seen)
    remaining = iter(copied)
    assert all(record in remaining for record in after)


def test_a_time_range_excludes_records_outside_it_at_any_offset(broker: KafkaCluster, tmp_path: Path) -> None:
    source, target = make_topic(broker), make_topic(broker)
    chance = random.Random(7)  # noqa: S311
    client = producer(broker, **{"batch.num.messages": 50, "compression.type": "zstd"})
    for number in range(2000):
        client.produce(
            source, value=str(number).encode(), partition=0, timestamp=JANUARY_2013 + number + chance.randint(-200, 200)
        )
    client.flush(PATIENCE)
    low, high = JANUARY_2013 + 500, JANUARY_2013 + 1500
    code, _ = make_replay(broker, tmp_path, source, target, from_ms=low, to_ms=high).run()
    assert code == 0
    expected = [seen for _, seen in read_back(broker, source)[0] if low <= seen[2] < high]
    check(records(read_back(broker, target)), {0: expected})


def test_batches_larger_than_the_targets_limit_are_split(broker: KafkaCluster, tmp_path: Path) -> None:
    source, target = make_topic(broker), make_topic(broker, 1, [("max.message.bytes", "2000")])
    fill(broker, source, 1000, codec="none")
    code, _ = make_replay(broker, tmp_path, source, target, max_batch_bytes=2000).run()
    assert code == 0
    arrived(broker, source, target)


def test_a_record_larger_than_the_targets_limit_fails_the_replay_and_is_identified(
    broker: KafkaCluster, tmp_path: Path
) -> None:
    source, target = make_topic(broker), make_topic(broker, 1, [("max.message.bytes", "2000")])
    fill(broker, source, 300, codec="none")
    client = producer(broker)
    client.produce(source, value=b"x" * 5000, partition=0)
    client.flush(PATIENCE)
    fill(broker, source, 300, codec="none", start=300)
    replay = make_replay(broker, tmp_path, source, target, max_batch_bytes=2000)
    code, summary = replay.run()
    assert code == ExitCode.REFUSED
    assert f"{source}-0, offset 300:" in summary["error"]
    assert "max.message.bytes" in summary["error"]
    assert target_as_committed(broker, replay) <= 300

    allow(broker, replay, 10_000)
    code, summary = replay.run()
    assert (code, summary["records"]) == (0, 601)
    arrived(broker, source, target, "a record was larger than the target took")


def test_lowering_the_targets_size_limit_midway_fails_the_replay_without_a_partial_transaction(
    broker: KafkaCluster, tmp_path: Path
) -> None:
    count = 20_000
    source, target = make_topic(broker), make_topic(broker)
    fill(broker, source, count)
    limits = WorkerLimits(transaction_bytes=10_000, buffer_bytes=60_000, fetch_bytes=30_000, request_bytes=10_000)
    replay = make_replay(broker, tmp_path, source, target, limits=limits)
    replay.limit(Rates(records=2_000))  # so that something is left when the limit is lowered
    worker = replay.start()
    until_moved(replay, 0, worker)
    on_kafka(broker, lambda admin: admin.alter_topic_configs({target: {"max.message.bytes": "1000"}}))
    code, summary = outcome(worker)
    assert code == ExitCode.REFUSED, summary
    assert f"{target}-0 rejects records of {source}-0, offsets " in summary["error"]
    assert "Increase max.message.bytes of the target. Then delete this ReplayJob and apply it again" in summary["error"]
    assert 0 < target_as_committed(broker, replay) < count

    replay.limit(Rates())
    allow(broker, replay, 1_048_588)
    code, summary = replay.run()
    assert (code, summary["records"]) == (0, count)
    arrived(broker, source, target, "the target took smaller batches than before")


@pytest.mark.parametrize("is_held", [False, True])
def test_a_record_without_a_key_for_a_compacted_target_is_reported_with_a_solution(
    broker: KafkaCluster, tmp_path: Path, is_held: bool
) -> None:
    source, target = make_topic(broker), make_topic(broker, 1, [("cleanup.policy", "" if is_held else "compact")])
    client = producer(broker)
    for number in range(10):
        client.produce(source, key=str(number), value=b"x", partition=0)
    client.flush(PATIENCE)
    client.produce(source, value=b"no key", partition=0)
    client.flush(PATIENCE)
    code, summary = make_replay(broker, tmp_path, source, target, compacted=(target,) if is_held else ()).run()
    assert code == ExitCode.REFUSED
    assert f"{target}-0 rejects records of {source}-0, offset" in summary["error"]
    assert "(INVALID_RECORD)" in summary["error"]
    assert 'spec.select.key.regex: ".*"' in summary["error"]


def target_as_committed(kafka: KafkaCluster, replay: Replay) -> int:
    """How many records the target has: exactly those that the committed position says, of a source without gaps."""
    (route,) = replay.plan.routes
    copied, committed = records(read_back(kafka, route.target)), moved(replay)
    check(copied, {0: records(read_back(kafka, route.source))[0][:committed]}, "the target refused what came then")
    return committed


def allow(kafka: KafkaCluster, replay: Replay, size: int) -> None:
    """Let the target take batches of ``size`` bytes, and tell workers."""
    (route,) = replay.plan.routes
    on_kafka(kafka, lambda admin: admin.alter_topic_configs({route.target: {"max.message.bytes": str(size)}}))
    replay.plan = dataclasses.replace(replay.plan, routes=(dataclasses.replace(route, max_batch_bytes=size),))
    replay.save()


def test_log_append_time_becomes_the_timestamp_of_the_copy(broker: KafkaCluster, tmp_path: Path) -> None:
    source = make_topic(broker, 1, [("message.timestamp.type", "LogAppendTime")])
    target = make_topic(broker)
    fill(broker, source, 200)
    assert make_replay(broker, tmp_path, source, target).run()[0] == 0
    arrived(broker, source, target)


@pytest.mark.parametrize("listener", ["TLS", "SCRAM"])
def test_a_worker_reads_its_credentials_from_files(broker: KafkaCluster, tmp_path: Path, listener: str) -> None:
    source, target = make_topic(broker, 2), make_topic(broker, 2)
    fill(broker, source, 500, 2)
    access = KafkaAccess(tuple(broker.bootstrap_of(listener).split(",")), tls=True)
    assert broker.ca is not None
    (tmp_path / "ca.crt").write_text(broker.ca.ca_pem)
    if listener == "TLS":
        pair = broker.certificate("me")
        (tmp_path / "user.crt").write_text(pair.cert_pem)
        (tmp_path / "user.key").write_text(pair.key_pem)
    else:
        on_kafka(broker, lambda admin: admin.upsert_scram("me", "secret"))
        access = KafkaAccess(access.bootstrap_servers, tls=True, sasl_mechanism="SCRAM-SHA-512")
        (tmp_path / "username").write_text("me")
        (tmp_path / "password").write_text("secret")
    code, summary = make_replay(broker, tmp_path, source, target, access=access).run()
    assert (code, summary["records"]) == (0, 500), summary


def test_each_record_is_copied_once_although_the_worker_is_killed_repeatedly(
    broker: KafkaCluster, tmp_path: Path
) -> None:
    source, target = make_topic(broker, 3), make_topic(broker, 3)
    count = 3_000 * KILLS
    fill(broker, source, count, 3)
    # Small transactions and buffers, so that death comes at every step.
    limits = WorkerLimits(transaction_bytes=10_000, buffer_bytes=60_000, fetch_bytes=30_000, request_bytes=10_000)
    replay = make_replay(broker, tmp_path, source, target, limits=limits)
    chance = random.Random(20)  # noqa: S311
    starting = KILLS // 2
    # So slow that something is left for all of them, also where a start takes ten seconds.
    replay.limit(Rates(records=300))
    killed_while_starting(replay, starting, chance)
    replay.limit(Rates(records=1_000))
    midway = KILLS - starting
    assert killed_midway(replay, midway, later=lambda: chance.random() * 0.03) >= midway // 2
    replay.limit(Rates())
    code, summary = replay.run()
    assert (code, summary["records"]) == (0, count)
    arrived(broker, source, target, f"{starting} workers killed as they started, {midway} in the middle")


def test_records_are_filtered_and_marked_once_despite_killed_workers(broker: KafkaCluster, tmp_path: Path) -> None:
    source, target = make_topic(broker, 2), make_topic(broker, 2)
    fill(broker, source, 24_000, 2)
    rules = RecordRules(key=BytesMatch(prefix=("key-1", "key-2")), drop=("none",), mark="ns/job")
    limits = WorkerLimits(transaction_bytes=10_000, buffer_bytes=60_000, fetch_bytes=30_000, request_bytes=10_000)
    replay = make_replay(broker, tmp_path, source, target, limits=limits, rules=rules)
    expected: dict[int, list[Content]] = {}
    for partition, of in read_back(broker, source).items():
        taken = [(offset, seen) for offset, seen in of if (seen[0] or b"").startswith((b"key-1", b"key-2"))]
        expected[partition] = [
            (
                *seen[:3],
                (
                    *(header for header in seen[3] if header[0] != "none"),
                    ("sluice-replay-job", b"ns/job"),
                    ("sluice-replay-count", b"1"),
                    ("sluice-replay-source", f"{source}/{partition}/{offset}".encode()),
                ),
            )
            for offset, seen in taken
        ]
    assert killed_midway(replay, 4) >= 1
    code, summary = replay.run()
    written = sum(map(len, expected.values()))
    assert (code, summary["records"], summary["filtered"]) == (0, written, 24_000 - written)
    assert sum(position.counts.filtered for position in replay.positions().values()) == 24_000 - written
    check(records(read_back(broker, target)), expected, "4 workers killed")


def test_small_source_batches_are_merged_during_the_copy(broker: KafkaCluster, tmp_path: Path) -> None:
    count = 20_000
    source, target = make_topic(broker), make_topic(broker)
    client = producer(broker, **{"batch.num.messages": 2, "linger.ms": 1000, "queue.buffering.max.messages": 10**6})
    for number in range(count):
        client.produce(source, value=str(number).encode(), partition=0, timestamp=JANUARY_2013 + number)
    assert client.flush(PATIENCE) == 0
    code, summary = make_replay(broker, tmp_path, source, target).run()
    assert (code, summary["records"], summary["filtered"]) == (0, count, 0)
    arrived(broker, source, target)
    # The header of a batch alone has 61 bytes, which two records would share.
    assert summary["bytes"] < 25 * count


def test_parallel_workers_share_partitions(broker: KafkaCluster, tmp_path: Path) -> None:
    source, target = make_topic(broker, 4), make_topic(broker, 4)
    fill(broker, source, 8000, 4)
    replay = make_replay(broker, tmp_path, source, target, shards=2)
    workers = [replay.start(shard) for shard in (0, 1)]
    assert [outcome(worker)[0] for worker in workers] == [0, 0]
    arrived(broker, source, target)


def test_a_replay_copies_exactly_once_on_clusters_without_kip_890_part_two(old: KafkaCluster, tmp_path: Path) -> None:
    source, target = make_topic(old, 2), make_topic(old, 2)
    fill(old, source, 40_000, 2)
    limits = WorkerLimits(transaction_bytes=50_000, buffer_bytes=60_000, fetch_bytes=30_000, request_bytes=20_000)
    replay = make_replay(old, tmp_path, source, target, limits=limits)
    assert killed_midway(replay, 3) == 3
    code, summary = replay.run()
    assert (code, summary["records"]) == (0, 40_000), summary
    arrived(old, source, target, "3 workers killed")
