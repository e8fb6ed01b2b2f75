"""A replay from the smallest manifest is right, or it doesn't start. librdkafka writes and counts the records.

``test_filtered_tables.py`` has the filtered copy of a table.
"""

import asyncio
import re
import time
import uuid
from collections import defaultdict
from collections.abc import AsyncIterator, Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from harness.integration.replay import make_topic, outcome, producer, read_back, records, until_moved, wait_for_leaders
from harness.integration.replay_world import apply, job_of, pod, reach_phase, started
from harness.integration.waiting import eventually
from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.plan.kafka_types import TopicPartition

DAY_MS = 86_400_000


@pytest.fixture(scope="module")
def eager(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """A broker that checks the retention twice a second."""
    config = {"log.retention.check.interval.ms": "500", "log.initial.task.delay.ms": "100"}
    with start_cluster(tmp_path_factory.mktemp("eager") / "cluster", config=config) as cluster:
        yield cluster


@pytest.fixture
async def there(kubeconfig: Path, eager: KafkaCluster) -> AsyncIterator[World]:
    async with open_world(kubeconfig, eager) as made:
        yield made


def write(kafka: KafkaCluster, topic: str, keys: int, *, age_ms: int = 0, partitioner: str = "murmur2") -> None:
    """One record for each key, in the partition that the client chooses."""
    client, timestamp = producer(kafka, partitioner=partitioner), int(time.time() * 1000) - age_ms
    for number in range(keys):
        client.produce(topic, key=b"customer-%d" % number, value=b"%d" % number, timestamp=timestamp)
    assert client.flush(PATIENCE) == 0


def count(kafka: KafkaCluster, topic: str) -> int:
    return sum(map(len, read_back(kafka, topic).values()))


async def apply_topic(there: World, name: str, **spec: Any) -> None:
    key = await there.apply("Topic", name, {"partitions": 1, "replicas": 1, **spec})

    async def is_ready() -> bool:
        await there.settle(key)
        return await there.condition(key) == ("True", "Ready")

    await eventually(is_ready)
    await wait_for_leaders(there.admin, {name: 1})


async def await_refusal(there: World, key: Key) -> str:
    """The message of a refused replay that has no workers, after which the ReplayJob is deleted."""
    there.now += timedelta(minutes=1)  # a refusal first waits for Topics that were applied with the ReplayJob
    status = await reach_phase(there, key, "Refused")
    assert (await job_of(there, key))[1] is None
    await there.delete(key)

    async def is_gone() -> bool:
        if await there.kube.get(API_VERSION, key.kind, key.namespace, key.name) is None:
            return True
        await there.settle(key)
        return False

    await eventually(is_gone)
    return str(next(one["message"] for one in status["conditions"] if one["type"] == "Ready"))


async def complete(there: World, key: Key, folder: Path, kafka: KafkaCluster) -> None:
    await started(there, key)
    code, summary = await asyncio.to_thread((await pod(there, key, folder, kafka)).run)
    assert code == 0, summary
    await reach_phase(there, key, "Completed")


async def await_retention_check(there: World, kafka: KafkaCluster) -> None:
    """Wait until Kafka has twice deleted an old record, so that one whole check has run since the call."""
    control = f"{there.namespace}-control"
    await apply_topic(there, control)
    for _ in range(2):
        write(kafka, control, 1, age_ms=40 * DAY_MS)
        await eventually(lambda: count(kafka, control) == 0, "Kafka deletes an old record")


async def test_old_records_are_copied_to_a_new_topic_only_when_its_retention_keeps_them(
    there: World, eager: KafkaCluster, tmp_path: Path
) -> None:
    source, target = await asyncio.to_thread(make_topic, eager), f"{there.namespace}-february"
    write(eager, source, 76, age_ms=40 * DAY_MS)
    await apply_topic(there, target)

    message = await await_refusal(there, await apply(there, source, target))

    assert "spec.accept: [ShortRetention]" in message
    assert count(eager, target) == 0

    [needed] = re.findall(r"retention to (\d+d)", message)
    await apply_topic(there, target, config={"retention.ms": needed})
    await complete(there, await apply(there, source, target), tmp_path, eager)
    await await_retention_check(there, eager)

    assert count(eager, target) == 76
    assert records(read_back(eager, target)) == records(read_back(eager, source))


@pytest.mark.parametrize("partitioner", ["murmur2", "consistent"])
async def test_a_copy_from_6_to_12_partitions_runs_only_by_key_and_leaves_each_key_in_one_partition(
    there: World, eager: KafkaCluster, tmp_path: Path, partitioner: str
) -> None:
    source, target = [await asyncio.to_thread(make_topic, eager, partitions) for partitions in (6, 12)]
    write(eager, source, 60, partitioner=partitioner)

    message = await await_refusal(there, await apply(there, source, target))

    assert "spec.accept: [KeysSplit]" in message
    assert "set spec.target.partitioning to ByKey" in message
    assert count(eager, target) == 0

    spec = {"source": {"topic": source}, "target": {"topic": target, "partitioning": "ByKey"}}
    await complete(there, await there.apply("ReplayJob", "replay", spec), tmp_path, eager)
    write(eager, target, 60, partitioner=partitioner)

    partitions_of_key = defaultdict(list)
    for partition, contents in records(read_back(eager, target)).items():
        for key, *_ in contents:
            partitions_of_key[key].append(partition)
    assert len(partitions_of_key) == 60
    assert [found for found in partitions_of_key.values() if found != [found[0]] * 2] == []


@pytest.mark.parametrize(("commits", "expected"), [(True, 101), (False, 100)])
async def test_a_copy_waits_for_a_transaction_that_was_open_at_the_request(
    there: World, eager: KafkaCluster, tmp_path: Path, commits: bool, expected: int
) -> None:
    source, target = [await asyncio.to_thread(make_topic, eager) for _ in range(2)]
    write(eager, source, 10)
    other = producer(eager, **{"transactional.id": uuid.uuid4().hex, "transaction.timeout.ms": 600_000})
    other.init_transactions(PATIENCE)
    other.begin_transaction()
    other.produce(source, key=b"in-transaction", value=b"1")
    assert other.flush(PATIENCE) == 0
    write(eager, source, 90)
    key = await apply(there, source, target)
    await started(there, key)
    replay = await pod(there, key, tmp_path, eager)
    worker = replay.start()
    await asyncio.to_thread(until_moved, replay, 0, worker)

    (other.commit_transaction if commits else other.abort_transaction)(PATIENCE)
    code, summary = await asyncio.to_thread(outcome, worker)

    assert code == 0, summary
    await reach_phase(there, key, "Completed")
    assert count(eager, target) == expected
    assert records(read_back(eager, target)) == records(read_back(eager, source))


@pytest.mark.parametrize("offset", [10, 20], ids=["between two batches", "all records"])
async def test_a_copy_is_refused_if_a_client_has_deleted_its_start_from_a_quiet_topic(
    there: World, eager: KafkaCluster, offset: int
) -> None:
    source, target = f"{there.namespace}.source", await asyncio.to_thread(make_topic, eager)
    await apply_topic(there, source)
    write(eager, source, 10, age_ms=2 * DAY_MS)
    write(eager, source, 10, age_ms=DAY_MS)
    await there.admin.trim({TopicPartition(source, 0): offset}, await there.admin.describe_topics([source]))
    spec = {"source": {"topic": source, "range": {"from": {"ago": "3d"}}}, "target": {"topic": target}}

    status = await reach_phase(there, await there.apply("ReplayJob", "replay", spec), "Refused")

    assert "StartDeleted" in str(status["conditions"])


async def test_a_quiet_topic_whose_older_records_have_expired_is_copied(there: World, eager: KafkaCluster) -> None:
    source, target = f"{there.namespace}.source", await asyncio.to_thread(make_topic, eager)
    await apply_topic(there, source)
    write(eager, source, 10, age_ms=10 * DAY_MS)
    place = TopicPartition(source, 0)

    async def has_expired() -> bool:
        return (await there.admin.earliest_offsets([place]))[place] == 10

    await eventually(has_expired)
    write(eager, source, 10, age_ms=DAY_MS)
    spec = {"source": {"topic": source, "range": {"from": {"ago": "3d"}}}, "target": {"topic": target}}

    status = await reach_phase(there, await there.apply("ReplayJob", "replay", spec | {"dryRun": True}), "Planned")

    assert "OlderRecordsExpired" in status["plan"]["warningCodes"]
