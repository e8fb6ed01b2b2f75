"""Failures of brokers, coordinators, the network and a disk during a replay. Each record arrives once."""

import asyncio
import os
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import pytest

from harness.integration.replay import (
    Replay,
    arrived,
    fill,
    make_replay,
    make_topic,
    moved,
    on_kafka,
    outcome,
    producer,
    read_back,
    until_moved,
)
from harness.processes.lifecycle import free_port
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.servers.relay import Relay
from harness.waiting import PATIENCE, wait_until
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import PartitionDescription, TopicPartition
from sluice.worker.assignment import KafkaAccess, WorkerLimits
from sluice.worker.errors import ExitCode
from sluice.worker.pace.rate import Rates

COUNT = 60_000
SMALL = WorkerLimits(
    transaction_bytes=40_000, buffer_bytes=60_000, fetch_bytes=30_000, request_bytes=20_000, stall_seconds=60
)
"""So that it takes a while, and faults find every step of it."""
UNHURRIED = Rates(records=2_000)
"""So that a fast machine isn't done before the faults are."""


@pytest.fixture(scope="module")
def three(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """Three brokers; the first test but one kills one of them."""
    with start_cluster(tmp_path_factory.mktemp("faults") / "cluster", brokers=3) as cluster:
        yield cluster


def end_of(replay: Replay) -> int:
    """The positions of the end, together."""
    return sum(part.end for part in replay.plan.slices)


def wait_for_progress(replay: Replay) -> None:
    """Wait until the replay has committed more than it has now, or everything."""
    before = moved(replay)
    if before < end_of(replay):
        until_moved(replay, before)


def test_a_replay_survives_coordinators_that_move_midway(three: KafkaCluster, tmp_path: Path) -> None:
    source, target = make_topic(three, 3), make_topic(three, 3)
    fill(three, source, COUNT, 3)
    replay = make_replay(three, tmp_path, source, target, limits=SMALL)
    replay.limit(UNHURRIED)
    worker = replay.start()
    internal = ["__consumer_offsets", "__transaction_state"]

    async def leaders(admin: KafkaAdmin) -> dict[TopicPartition, PartitionDescription]:
        topics = await admin.describe_topics(internal)
        return {TopicPartition(topic.name, part.id): part for topic in topics.values() for part in topic.partitions}

    async def move(admin: KafkaAdmin) -> None:
        """Every coordinator goes to the next broker."""
        before = await leaders(admin)
        refused = await admin.reassign({place: (*p.replicas[1:], p.replicas[0]) for place, p in before.items()})
        assert not any(refused.values()), refused
        async with asyncio.timeout(PATIENCE):
            while any(p.leader in (None, before[place].leader) for place, p in (await leaders(admin)).items()):
                await admin.elect_preferred(before)

    wait_for_progress(replay)
    moves = 0
    while moved(replay) < end_of(replay) and moves < 4:
        on_kafka(three, move)
        moves += moved(replay) < end_of(replay)
        wait_for_progress(replay)
    assert moves >= 2, "it was done too soon: give it more records"
    replay.limit(Rates())
    code, summary = outcome(worker)
    assert (code, summary["records"]) == (0, COUNT), summary
    arrived(three, source, target, f"coordinators moved {moves} times")


def test_a_transaction_in_a_leaderless_partition_is_aborted_once_it_has_a_leader(three: KafkaCluster) -> None:
    """Kafka 4 forgot to, and the producer's next transaction committed what was given up (KAFKA-20734)."""
    place = TopicPartition(make_topic(three), 0)

    async def led_by(admin: KafkaAdmin) -> int | None:
        leader = (await admin.describe_topics([place.topic]))[place.topic].partitions[0].leader
        return None if leader is None or leader < 0 else leader

    assert on_kafka(three, lambda admin: admin.reassign({place: (1,)})) == {place: None}
    wait_until(lambda: on_kafka(three, led_by) == 1, "its only replica")
    given_up, next_one = (producer(three, **{"transactional.id": f"of-{place.topic}"}) for _ in range(2))
    given_up.init_transactions(PATIENCE)
    given_up.begin_transaction()
    given_up.produce(place.topic, value=b"given up", partition=0)
    assert given_up.flush(PATIENCE) == 0
    three.kill(1)
    wait_until(lambda: on_kafka(three, led_by) is None, "the broker to be given up")
    with ThreadPoolExecutor(1) as beside:
        fenced = beside.submit(next_one.init_transactions, PATIENCE)
        with pytest.raises(TimeoutError):
            fenced.result(timeout=2)  # it can't be ended yet
        three.start(1)
        fenced.result()
    next_one.begin_transaction()
    next_one.produce(place.topic, value=b"committed", partition=0)
    next_one.commit_transaction(PATIENCE)
    assert [value for _, (_, value, _, _) in read_back(three, place.topic)[0]] == [b"committed"]


def test_a_replay_survives_a_leader_that_dies_midway(three: KafkaCluster, tmp_path: Path) -> None:
    source, target = make_topic(three, 3), make_topic(three, 3)
    fill(three, source, COUNT, 3)
    replay = make_replay(three, tmp_path, source, target, limits=SMALL)
    worker = replay.start()
    wait_for_progress(replay)
    three.kill(0)
    code, summary = outcome(worker)
    assert (code, summary["records"]) == (0, COUNT), summary
    arrived(three, source, target, "a leader killed")


@pytest.fixture(scope="module")
def way() -> Iterator[Relay]:
    """A network between workers and the broker."""
    with Relay(free_port(), free_port()) as relay:
        yield relay


@pytest.fixture(scope="module")
def far(tmp_path_factory: pytest.TempPathFactory, way: Relay) -> Iterator[KafkaCluster]:
    """A broker at the other end of ``way``; its plain listener is beside it."""
    folder = tmp_path_factory.mktemp("far") / "cluster"
    soon = {"transaction.abort.timed.out.transaction.cleanup.interval.ms": "500"}
    with start_cluster(folder, config=soon, tls=True, advertised={"TLS": way.port}) as cluster:
        way.server = cluster.nodes[0].ports["TLS"]
        yield cluster


def across(far: KafkaCluster, way: Relay, folder: Path, source: str, target: str, limits: WorkerLimits) -> Replay:
    """A replay whose worker reaches the broker only by ``way``."""
    assert far.ca is not None
    pair = far.certificate("me")
    for name, text in (("ca.crt", far.ca.ca_pem), ("user.crt", pair.cert_pem), ("user.key", pair.key_pem)):
        (folder / name).write_text(text)
    access = KafkaAccess((f"127.0.0.1:{way.port}",), tls=True)
    return make_replay(far, folder, source, target, access=access, limits=limits)


def test_a_replay_survives_a_network_outage_and_dropped_connections(
    far: KafkaCluster, way: Relay, tmp_path: Path
) -> None:
    source, target = make_topic(far, 2), make_topic(far, 2)
    fill(far, source, COUNT, 2)
    replay = across(far, way, tmp_path, source, target, SMALL)
    replay.limit(UNHURRIED)
    worker = replay.start()
    wait_for_progress(replay)
    way.cut()
    time.sleep(2)  # (nothing tells of what doesn't happen)
    standing = moved(replay)
    time.sleep(0.5)
    assert standing == moved(replay) < end_of(replay)
    way.heal()
    wait_for_progress(replay)
    for _ in range(5):
        before = way.connections
        way.cut()
        way.lose()
        way.heal()
        wait_until(lambda before=before: way.connections > before, "another connection")  # type: ignore[misc]
    assert moved(replay) < end_of(replay), "it was done too soon: give it more records"
    replay.limit(Rates())
    code, summary = outcome(worker)
    assert (code, summary["records"]) == (0, COUNT), summary
    arrived(far, source, target, "the network cut, then 5 connections lost")


def test_a_replay_survives_a_worker_that_is_disconnected_for_longer_than_its_transaction_timeout(
    far: KafkaCluster, way: Relay, tmp_path: Path
) -> None:
    source, target = make_topic(far, 2), make_topic(far, 2)
    fill(far, source, COUNT, 2)
    replay = across(far, way, tmp_path, source, target, replace(SMALL, transaction_timeout_ms=3000))
    worker = replay.start()
    wait_for_progress(replay)
    way.cut()
    time.sleep(5)  # by then the coordinator has aborted what was open
    way.heal()
    code, summary = outcome(worker)
    while code != 0:
        assert code == ExitCode.FENCED, summary
        code, summary = replay.run(timeout=150)
    assert summary["records"] == COUNT
    arrived(far, source, target, "cut off for longer than a transaction may last")


@pytest.mark.skipif(os.geteuid() != 0, reason="a disk that is small enough is mounted by root only")
def test_a_replay_survives_a_disk_that_is_temporarily_full(tmp_path: Path) -> None:
    disk = tmp_path / "disk"
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", str(disk)], check=True)
    try:
        with start_cluster(tmp_path / "cluster", config={"log.dirs": str(disk / "data")}) as kafka:
            source, target = make_topic(kafka), make_topic(kafka)
            fill(kafka, source, COUNT, codec="none")
            full = _used(disk) + 2
            subprocess.run(["mount", "-o", f"remount,size={full}m", str(disk)], check=True)
            replay = make_replay(kafka, tmp_path / "plan", source, target, limits=replace(SMALL, stall_seconds=120))
            replay.limit(Rates(records=5_000))  # so that something is left when the broker is back
            worker = replay.start()
            wait_until(lambda: not kafka.nodes[0].running, "the broker's end, as its disk is full")
            subprocess.run(["mount", "-o", "remount,size=128m", str(disk)], check=True)
            kafka.start(0)
            assert 0 < moved(replay) < end_of(replay)
            replay.limit(Rates())
            code, summary = outcome(worker)
            assert (code, summary["records"]) == (0, COUNT), summary
            arrived(kafka, source, target, "the disk full")
    finally:
        subprocess.run(["umount", "--lazy", str(disk)], check=True)


def _used(disk: Path) -> int:
    """Megabytes that are used of a file system."""
    found = os.statvfs(disk)
    return (found.f_blocks - found.f_bfree) * found.f_frsize // 2**20
