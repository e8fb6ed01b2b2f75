"""Lag and members on a real Kafka: behind transactions, with large batches, and through a storm of rebalances."""

import asyncio
import threading
from collections.abc import AsyncIterator
from contextlib import closing
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer, Producer

from harness.integration.groups import commit, create_snapshot_topic, member, produce, topic
from harness.integration.waiting import eventually
from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.group_lag import REPORT_ANNOTATION
from sluice.api.objects import Key, parse
from sluice.api.replay_rewind import RewindStatus
from sluice.cli.browse.options import AccessFlags
from sluice.cli.group_show import offer_skip, run_show
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.rewind.descriptions import describe_skips

HOUR_MS = 3_600_000


@pytest.fixture
async def here(kubeconfig: Path, kafka: KafkaCluster, patient: None) -> AsyncIterator[World]:
    """A namespace with a Kafka of one broker."""
    async with open_world(kubeconfig, kafka) as made:
        await create_snapshot_topic(made)
        yield made


def lag(here: World, group: str, name: str, partition: int = 0) -> tuple[float | None, float | None]:
    labels = {
        "namespace": here.namespace,
        "cluster": "demo",
        "group": group,
        "topic": name,
        "partition": str(partition),
    }
    value = here.metrics.registry.get_sample_value
    seconds = value("sluice_consumer_group_lag_seconds", labels)
    return value("sluice_consumer_group_lag_records", labels), None if seconds is None else round(seconds, -1)


async def reaches(here: World, name: str, stable: int) -> None:
    """Wait for the marker of a transaction, which comes a moment after its end."""
    place = TopicPartition(name, 0)

    async def marked() -> bool:
        return (await here.admin.stable_offsets([place]))[place] == stable

    await eventually(marked)


async def test_an_open_transaction_counts_as_lag_until_it_is_aborted(here: World, kafka: KafkaCluster) -> None:
    name, now_ms = f"aborted-{here.namespace}", int(here.now.timestamp() * 1000)
    await topic(here, name, 1)
    producer = Producer(
        {"bootstrap.servers": kafka.bootstrap, "transactional.id": name, "transaction.timeout.ms": 600_000}
    )

    def begin(count: int, size: int) -> None:
        producer.begin_transaction()
        for _ in range(count):
            producer.produce(name, bytes(size), timestamp=now_ms - HOUR_MS)
            assert producer.flush(PATIENCE) == 0

    await asyncio.to_thread(producer.init_transactions)
    await asyncio.to_thread(begin, 2, 10)
    await asyncio.to_thread(producer.commit_transaction)
    await reaches(here, name, 3)
    await asyncio.to_thread(begin, 40, 5000)
    await commit(here, name, {TopicPartition(name, 0): 2})
    key = await here.apply("ConsumerGroup", name, {"topics": [name], "lagObjective": {"maxRecords": 0}})
    await here.settle(key)
    assert lag(here, name, name) == (40, 3600)
    await asyncio.to_thread(producer.abort_transaction)
    await reaches(here, name, 44)
    await here.settle(key)
    assert lag(here, name, name) == (0, 0)
    assert await here.condition(key, "LagWithinObjective") == ("True", "WithinObjective")
    await asyncio.to_thread(produce, kafka, name, 1, now_ms - 2 * HOUR_MS)
    await here.settle(key)
    assert lag(here, name, name) == (1, 0), "a record that Sluice saw arrive is as old as it has waited"


async def test_groups_inside_large_batches_have_the_age_of_their_next_record_as_their_lag(
    here: World, kafka: KafkaCluster
) -> None:
    name, now_ms = f"large-{here.namespace}", int(here.now.timestamp() * 1000)
    await topic(here, name, 3)

    def write() -> None:
        producer = Producer({"bootstrap.servers": kafka.bootstrap, "linger.ms": 5000})
        for partition in range(3):
            for hours in (3, 2, 1):
                producer.produce(name, bytes(200_000), partition=partition, timestamp=now_ms - hours * HOUR_MS)
        assert producer.flush(PATIENCE) == 0

    await asyncio.to_thread(write)
    keys = []
    for offset in range(3):
        await commit(here, f"{name}-{offset}", {TopicPartition(name, n): offset for n in range(3)})
        keys.append(await here.apply("ConsumerGroup", f"{name}-{offset}", {"topics": [name]}))
    await here.settle(*keys)
    for offset in range(3):
        assert {lag(here, f"{name}-{offset}", name, n) for n in range(3)} == {(3 - offset, 3600 * (3 - offset))}
    for _ in range(2):
        here.now += timedelta(seconds=15)
        here.kafka_requests.clear()
        await here.settle(*keys)
        here.kafka_requests.pop("DescribeCluster", None)
        assert here.kafka_requests.total() <= 3


async def test_the_command_for_a_stuck_group_skips_the_record_behind_markers_and_aborted_records(
    here: World, kafka: KafkaCluster
) -> None:
    name, now_ms = f"stuck-{here.namespace}", int(here.now.timestamp() * 1000)
    place = TopicPartition(name, 0)
    await topic(here, name, 1)

    def write() -> None:
        producer = Producer({"bootstrap.servers": kafka.bootstrap, "transactional.id": name})
        producer.init_transactions()
        for value in (b"processed", b"aborted", b"poison", b"next"):  # at offsets 0, 2, 4 and 6
            producer.begin_transaction()
            producer.produce(name, value)
            assert producer.flush(PATIENCE) == 0
            (producer.abort_transaction if value == b"aborted" else producer.commit_transaction)()

    def read_next() -> bytes | None:
        consumer = Consumer({"bootstrap.servers": kafka.bootstrap, "group.id": name, "enable.auto.commit": False})
        with closing(consumer):
            consumer.subscribe([name])
            record = consumer.poll(PATIENCE)
            assert record is not None
            return record.value()

    await asyncio.to_thread(write)
    await reaches(here, name, 8)
    await commit(here, name, {place: 1})
    assert await asyncio.to_thread(read_next) == b"poison"
    with member(kafka, name, name):
        key = await here.apply("ConsumerGroup", name, {"topics": [name]})
        for _ in range(7):
            await asyncio.to_thread(produce, kafka, name, 1, now_ms)
            here.now += timedelta(minutes=1)
            await here.settle(key)
        assert offer_skip(parse(await here.body(key))) == (
            f"To skip the record at {name}/0:4, run:\n"
            f"  kubectl sluice group rewind {name} --topic {name}:0 --to 5 --only-forward -n {here.namespace}"
        )

    skip = {"group": name, "to": {"offset": 5}, "topics": [{"topic": name}], "onlyForward": True}
    spec = {"mode": "Rewind", "rewind": skip}
    trial = await here.apply("ReplayJob", "trial", spec | {"dryRun": True})
    job = await here.apply("ReplayJob", "skip", spec)

    async def has_phase(replay: Key, phase: str) -> bool:
        await here.reconcile(replay)
        return (await here.status(replay)).get("phase") == phase

    await eventually(lambda: has_phase(trial, "Planned"))
    plan = RewindStatus.model_validate((await here.status(trial))["rewind"])
    assert describe_skips(plan) == f"the record at {name}/0:4"
    await eventually(lambda: has_phase(job, "Completed"))
    assert await asyncio.to_thread(read_next) == b"next"


def consume(kafka: KafkaCluster, name: str, client: str, protocol: str, stop: threading.Event) -> None:
    """A member that stays until ``stop`` is set, and commits nothing."""
    config: dict[str, Any] = {"bootstrap.servers": kafka.bootstrap, "group.id": name, "enable.auto.commit": False}
    config |= {"client.id": client, "group.protocol": protocol}
    consumer = Consumer(config | ({"heartbeat.interval.ms": 100} if protocol == "classic" else {}))
    consumer.subscribe([name])
    while not stop.is_set():
        consumer.poll(0.05)
    consumer.close()


async def shown(here: World, key: Key) -> int:
    """Run ``kubectl sluice group show`` while the operator works; its exit code."""
    flags = AccessFlags(None, None, None, here.namespace, None)
    command = asyncio.create_task(asyncio.to_thread(run_show, key.name, flags))

    async def ended() -> bool:
        await here.reconcile(key)
        return command.done()

    await eventually(ended)
    return await command


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
async def test_a_storm_of_rebalances_changes_no_lag_and_writes_no_status(
    here: World,
    kafka: KafkaCluster,
    kubeconfig: Path,
    protocol: str,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    name = f"storm-{protocol}-{here.namespace}"
    await topic(here, name, 3)
    await asyncio.to_thread(produce, kafka, name, 5, int(here.now.timestamp() * 1000) - HOUR_MS, 1)
    objective = {"maxRecords": 100, "maxSeconds": 60, "targetPercent": 99.9}
    key = await here.apply("ConsumerGroup", name, {"topics": [name], "lagObjective": objective})
    await here.settle(key)
    version = (await here.body(key))["metadata"]["resourceVersion"]
    running: dict[str, tuple[threading.Event, asyncio.Task[None]]] = {}

    async def has(*, assigned: bool = False) -> bool:
        """Scan, and tell whether the group's members are the running clients."""
        await here.settle(key)
        assert lag(here, name, name, 1) == (5, 3600)
        found = (await here.admin.each_membership([name], protocol)).found.get(name)
        members = found.members if found else ()
        return {one.client_id for one in members} == running.keys() and (
            not assigned or sum(len(one.partitions) for one in members) == 3
        )

    async def leave(client: str) -> None:
        stop, task = running.pop(client)
        stop.set()
        await task

    try:
        for client in (f"app-{number}" for number in range(8)):
            stop = threading.Event()
            running[client] = stop, asyncio.create_task(asyncio.to_thread(consume, kafka, name, client, protocol, stop))
            await eventually(has)
            if len(running) > 1:
                await leave(next(iter(running)))
        await eventually(lambda: has(assigned=True))
        assert (await here.body(key))["metadata"]["resourceVersion"] == version
        monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
        assert await shown(here, key) == 0
    finally:
        for client in list(running):
            await leave(client)
    lines = [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]
    assert lines[0].endswith(f"1 member, protocol {protocol}")
    assert f"{name}-1 0 5 5 1h app-7" in lines
    assert f"app-7 127.0.0.1 {name}: 0-2" in lines
    assert any(f"maxSeconds (60): the next record is about 3,600 seconds old in {name}-1" in line for line in lines)
    await here.settle(key)
    body = await here.body(key)
    assert "lagReport" not in body["status"]
    assert REPORT_ANNOTATION not in body["metadata"].get("annotations", {})
