"""A worker's reaction to a source or target that differs from the plan or changes midway, on a real Kafka."""

import asyncio
import signal
import time
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

import pytest
from kafka import KafkaAdminClient
from kafka.structs import TopicPartition as KafkaPlace

from harness.integration.groups import delete_group
from harness.integration.replay import (
    JANUARY_2013,
    arrived,
    fill,
    make_replay,
    make_topic,
    moved,
    on_kafka,
    outcome,
    producer,
    read_back,
    records,
    smaller,
    until_moved,
)
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE, wait_until
from sluice.kafka.record_errors import DoubtError
from sluice.kafka.replay_positions import Position, ShardTransactions
from sluice.plan.kafka_types import NewTopic, TopicPartition
from sluice.worker.assignment import KafkaAccess, WorkerLimits
from sluice.worker.errors import ExitCode
from sluice.worker.pace.rate import Rates
from sluice.worker.process import Worker


@pytest.mark.parametrize("version", [1, 2])
def test_a_worker_recovers_in_the_same_process_when_a_session_fails_with_an_open_transaction(
    broker: KafkaCluster, old: KafkaCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, version: int
) -> None:
    kafka = {1: old, 2: broker}[version]
    source, target = make_topic(kafka), make_topic(kafka)
    fill(kafka, source, 20_000)
    limits = WorkerLimits(transaction_bytes=50_000, buffer_bytes=60_000, fetch_bytes=30_000, request_bytes=20_000)
    replay = make_replay(kafka, tmp_path, source, target, limits=limits)
    faults = iter([None, None, DoubtError("on order"), None, DoubtError("on order")])
    commit = ShardTransactions.commit_positions

    async def commit_or_fail(self: ShardTransactions, positions: Mapping[TopicPartition, Position]) -> None:
        if (fault := next(faults, None)) is not None:
            raise fault
        await commit(self, positions)

    monkeypatch.setattr(ShardTransactions, "commit_positions", commit_or_fail)
    counts = asyncio.run(Worker(replay.plan, tmp_path, 0).run())
    assert next(faults, "all met") == "all met"
    assert counts is not None
    assert counts.records == 20_000
    arrived(kafka, source, target, "2 sessions failed with open transactions")


def test_a_worker_reauthenticates_while_it_copies(broker: KafkaCluster, tmp_path: Path) -> None:
    count = 200_000
    source, target = make_topic(broker), make_topic(broker)
    client = producer(broker, **{"batch.num.messages": 100, "linger.ms": 1000, "queue.buffering.max.messages": 10**6})
    for number in range(count):
        client.produce(source, value=str(number).encode(), partition=0, timestamp=JANUARY_2013)
    client.flush(PATIENCE)
    on_kafka(broker, lambda admin: admin.upsert_scram("again", "secret"))
    assert broker.ca is not None
    (tmp_path / "ca.crt").write_text(broker.ca.ca_pem)
    (tmp_path / "username").write_text("again")
    (tmp_path / "password").write_text("secret")
    access = KafkaAccess(tuple(broker.bootstrap_of("SCRAM").split(",")), tls=True, sasl_mechanism="SCRAM-SHA-512")
    # A small batch a request, so that requests are under way all the time, for longer than a session of SASL lives.
    limits = WorkerLimits(transaction_bytes=10_000, request_bytes=1, fetch_bytes=5_000, buffer_bytes=20_000)
    replay = make_replay(broker, tmp_path, source, target, access=access, limits=limits, max_batch_bytes=130)
    replay.limit(Rates(records=5_000))  # so that a fast machine isn't done before that
    worker = replay.start()
    until_moved(replay, 0)
    started = time.monotonic()
    wait_until(lambda: time.monotonic() - started > 9, "two proofs of each connection")
    until_moved(replay, moved(replay))  # it copies all the same
    assert moved(replay) < count, "it was done too soon: give it more records"
    worker.terminate()
    _, err = worker.communicate(timeout=PATIENCE)
    assert worker.returncode == ExitCode.STOPPED, err
    # Without proofs each connection is closed every four seconds; a worker that gets no processor may miss one.
    assert err.count("closed the connection") <= 1, err
    copied = records(read_back(broker, target))[0]
    assert copied == records(read_back(broker, source))[0][: len(copied)]


def test_a_hanging_transaction_in_the_source_is_reported_instead_of_waited_for(
    broker: KafkaCluster, tmp_path: Path
) -> None:
    source, target = make_topic(broker), make_topic(broker)
    fill(broker, source, 100)
    hanging = producer(broker, **{"transactional.id": f"hanging-{source}"})
    hanging.init_transactions(30)
    hanging.begin_transaction()
    hanging.produce(source, value=b"hanging", partition=0, timestamp=JANUARY_2013)
    assert hanging.flush(PATIENCE) == 0
    fill(broker, source, 100, start=100)
    frozen = make_replay(broker, tmp_path / "frozen", source, target)
    assert frozen.plan.slices[0].end == 100, "the range ends where the transaction holds it"
    assert frozen.run()[0] == 0
    beyond = make_replay(broker, tmp_path / "beyond", source, target, ranges={0: (100, 201)})
    smaller(beyond, stall_seconds=3)
    code, summary = beyond.run()
    assert code == ExitCode.GAVE_UP
    assert f"{source}-0 at offset 100 of 201" in summary["error"]
    assert "an open transaction may be blocking them" in summary["error"]
    hanging.abort_transaction(30)
    assert beyond.run()[0] == 0
    arrived(broker, source, target, "a transaction hung in the source")


def test_the_older_of_two_workers_on_one_shard_is_fenced(broker: KafkaCluster, tmp_path: Path) -> None:
    source, target = make_topic(broker), make_topic(broker)
    fill(broker, source, 60_000)
    replay = make_replay(broker, tmp_path, source, target)
    smaller(replay, transaction_bytes=20_000, buffer_bytes=30_000, fetch_bytes=20_000, request_bytes=20_000)
    replay.limit(Rates(records=1_000))
    older = replay.start()
    until_moved(replay, 0)
    older.send_signal(signal.SIGSTOP)  # a zombie: it wakes up when another one has long taken over
    assert older.poll() is None
    replay.limit(Rates())
    assert replay.run()[0] == 0
    older.send_signal(signal.SIGCONT)
    assert outcome(older)[0] == ExitCode.FENCED
    arrived(broker, source, target, "an older worker woke up again")


def test_a_lost_position_never_restarts_the_copy_from_the_beginning(broker: KafkaCluster, tmp_path: Path) -> None:
    source, target = make_topic(broker), make_topic(broker)
    fill(broker, source, 10)
    replay = make_replay(broker, tmp_path, source, target)
    on_kafka(broker, lambda admin: delete_group(admin, replay.plan.group))
    code, summary = replay.run()
    assert code == ExitCode.POSITION_LOST
    assert "twice" in summary["error"]
    assert read_back(broker, target) == {}


def test_records_that_retention_deleted_at_the_start_of_the_range_are_reported(
    broker: KafkaCluster, tmp_path: Path
) -> None:
    source = make_topic(broker)
    target = make_topic(broker)
    fill(broker, source, 1000)
    replay = make_replay(broker, tmp_path, source, target)
    client = KafkaAdminClient(bootstrap_servers=broker.bootstrap)
    client.delete_records({KafkaPlace(source, 0): 300})
    client.close()
    code, summary = replay.run()
    assert code == ExitCode.RANGE_LOST
    assert "offsets 0 to 299" in summary["error"]
    replay.plan = replace(replay.plan, skip_expired=True)
    replay.save()
    code, summary = replay.run()
    assert (code, summary["expired"], summary["records"]) == (0, 300, 700)
    arrived(broker, source, target, "retention passed the start, and that is accepted")


def test_a_worker_that_retention_overtakes_reports_exactly_the_records_that_were_lost(
    broker: KafkaCluster, tmp_path: Path
) -> None:
    source, target = make_topic(broker), make_topic(broker)
    fill(broker, source, 60_000)
    before = records(read_back(broker, source))[0]
    replay = make_replay(broker, tmp_path, source, target)
    smaller(replay, transaction_bytes=20_000, buffer_bytes=200_000, fetch_bytes=100_000)
    replay.limit(Rates(records=1_000))
    worker = replay.start()
    until_moved(replay, 0)
    client = KafkaAdminClient(bootstrap_servers=broker.bootstrap)
    client.delete_records({KafkaPlace(source, 0): 50_000})
    client.close()
    replay.limit(Rates())
    code, summary = outcome(worker)
    copied = records(read_back(broker, target))[0]
    assert code == ExitCode.RANGE_LOST
    assert f"offsets {len(copied)} to 49999 were deleted" in summary["error"]
    assert copied == before[: len(copied)]
    replay.plan = replace(replay.plan, skip_expired=True)
    replay.save()
    code, summary = replay.run()
    assert (code, summary["expired"]) == (0, 50_000 - len(copied))
    assert records(read_back(broker, target))[0] == before[: len(copied)] + before[50_000:]


def test_a_recreated_target_is_not_mistaken_for_the_planned_target(broker: KafkaCluster, tmp_path: Path) -> None:
    source, target, other = make_topic(broker), make_topic(broker), make_topic(broker)
    fill(broker, source, 10)
    replay = make_replay(broker, tmp_path, source, target)
    plan = replay.plan.to_json().replace(f'"target":"{target}"', f'"target":"{other}"')
    (tmp_path / "plan.json").write_text(plan)
    code, summary = replay.run()
    assert code == ExitCode.REFUSED
    assert "created again" in summary["error"]


def test_a_source_that_is_recreated_or_a_target_that_is_deleted_midway_fails_the_replay_with_the_cause(
    broker: KafkaCluster, tmp_path: Path
) -> None:
    source, target = make_topic(broker), make_topic(broker)
    fill(broker, source, 60_000)
    replay = make_replay(broker, tmp_path, source, target)
    doomed = make_topic(broker)
    second_source = make_topic(broker)
    fill(broker, second_source, 60_000)
    second = make_replay(broker, tmp_path / "second", second_source, doomed)
    for one in (replay, second):
        smaller(one, transaction_bytes=10_000, buffer_bytes=30_000, fetch_bytes=20_000, request_bytes=10_000)
        one.limit(Rates(records=5_000))
    worker, other = replay.start(), second.start()
    until_moved(replay, 0)
    until_moved(second, 0)

    on_kafka(broker, lambda admin: admin.delete_topics([source, doomed]))
    new = NewTopic(source, 1, 1, ())
    made = lambda: on_kafka(broker, lambda admin: admin.create_topics([new]))[source] is None  # noqa: E731
    wait_until(made, "the old topic's end")
    fill(broker, source, 1000, start=10**6)
    code, summary = outcome(worker)
    assert code == ExitCode.REFUSED
    assert "created again" in summary["error"]
    times = [timestamp for _, _, timestamp, _ in records(read_back(broker, target))[0]]
    assert times
    assert max(times) < JANUARY_2013 + 60_000, "nothing of the new topic"
    code, summary = outcome(other)
    assert code == ExitCode.REFUSED
    assert f"topic {doomed} of the target cluster doesn't exist" in summary["error"]
