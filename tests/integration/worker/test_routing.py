"""Replays that write to other partitions, on a real Kafka: each record once, and those of a key in order."""

import asyncio
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from kafka.partitioner.default import murmur2

from harness.integration.replay import (
    KEEP,
    fill,
    killed_midway,
    make_replay,
    make_topic,
    read_back,
    records,
)
from harness.integration.replay_world import (
    pod,
    reach_phase,
    started,
    topics,
)
from harness.integration.world import World
from harness.scenarios.kafka import Content
from harness.servers.kafka import KafkaCluster
from sluice.api.objects import Key
from sluice.kube.errors import InvalidError
from sluice.plan.kafka_types import NewTopic
from sluice.worker.assignment import Partitioning, WorkerLimits

SMALL = WorkerLimits(transaction_bytes=10_000, buffer_bytes=60_000, fetch_bytes=30_000, request_bytes=10_000)


def partition_of(key: bytes | None, source: int, count: int) -> int:
    """Where a Java client puts a key, and a replay what has none."""
    return source % count if key is None else (murmur2(key) & 0x7FFFFFFF) % count


def by_key_and_source(
    of: Mapping[int, Sequence[Content]], source_of: Mapping[Content, int]
) -> dict[tuple[int, bytes | None, int], list[Content]]:
    """Records of each key from each source partition, in order, by where they are."""
    found: dict[tuple[int, bytes | None, int], list[Content]] = defaultdict(list)
    for partition, seen in of.items():
        for record in seen:
            found[partition, record[0], source_of[record]].append(record)
    return found


def test_records_are_routed_by_key_to_fewer_and_more_partitions_once_despite_killed_workers(
    guarded: KafkaCluster, tmp_path: Path
) -> None:
    for count in (2, 7):
        source, target = make_topic(guarded, 3), make_topic(guarded, count)
        fill(guarded, source, 24_000, 3)
        replay = make_replay(guarded, tmp_path / str(count), source, target, shards=2, limits=SMALL)
        replay.plan = replace(replay.plan, partitioning=Partitioning(by_key=count))
        replay.save()
        assert killed_midway(replay, 3, shards=2) >= 2
        written = sum(replay.run(shard)[1]["records"] for shard in (0, 1))
        assert written == 24_000
        before = records(read_back(guarded, source))
        source_of = {seen: partition for partition, of in before.items() for seen in of}
        expected: dict[tuple[int, bytes | None, int], list[Content]] = defaultdict(list)
        for partition, of in before.items():
            for seen in of:
                expected[partition_of(seen[0], partition, count), seen[0], partition].append(seen)
        assert by_key_and_source(records(read_back(guarded, target)), source_of) == expected


def test_two_parallel_workers_merge_several_partitions_into_one(guarded: KafkaCluster, tmp_path: Path) -> None:
    source, target = make_topic(guarded, 4), make_topic(guarded, 2)
    fill(guarded, source, 20_000, 4)
    replay = make_replay(guarded, tmp_path, source, target, shards=2, limits=SMALL)
    replay.plan = replace(replay.plan, partitioning=Partitioning(fixed=((0, 1), (1, 1), (2, 1), (3, 1))))
    replay.save()
    workers = [replay.start(shard) for shard in (0, 1)]
    assert [worker.wait(90) for worker in workers] == [0, 0]
    for worker in workers:
        worker.communicate()
    before, after = records(read_back(guarded, source)), records(read_back(guarded, target))
    source_of = {seen: partition for partition, of in before.items() for seen in of}
    assert set(after) == {1}
    found: dict[int, list[Content]] = defaultdict(list)
    for seen in after[1]:
        found[source_of[seen]].append(seen)
    assert found == before


async def test_a_replay_job_routes_records_by_key_and_by_a_partition_map(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, _ = await topics(here, 2)

    async def asked(name: str, **target: Any) -> Key:
        return await here.apply("ReplayJob", name, {"source": {"topic": source}, "target": target})

    wide, turned = f"{here.namespace}.wide", f"{here.namespace}.turned"
    await here.admin.create_topics([NewTopic(wide, 5, 1, KEEP), NewTopic(turned, 2, 1, KEEP)])
    await asyncio.to_thread(fill, guarded, source, 2000, 2)
    with pytest.raises(InvalidError, match=r"Explicit needs either target\.partition"):
        await asked("nothing", topic=wide, partitioning="Explicit")
    spec = {"source": {"topic": source}, "target": {"topic": wide, "partitioning": "ByKey"}}
    with pytest.raises(InvalidError, match=r"skipPresent can't be used with this target\.partitioning"):
        await here.apply("ReplayJob", "blind", {**spec, "skipPresent": {"by": "Provenance"}})
    await here.apply("Topic", "wide", {"topicName": wide, "partitions": 5, "replicas": 1, "partitioner": "Murmur2"})
    by_key = await asked("wide", topic=wide, partitioning="ByKey")
    pairs = [{"source": 0, "target": 1}, {"source": 1, "target": 0}]
    by_map = await asked("turned", topic=turned, partitioning="Explicit", partitions=pairs)
    for key in (by_key, by_map):
        status = await started(here, key)
        assert status["phase"] == "Running", status
        code, summary = await asyncio.to_thread((await pod(here, key, tmp_path / key.name, guarded)).run)
        assert (code, summary["records"]) == (0, 2000), summary
        await reach_phase(here, key, "Completed")
    assert (await here.status(by_key))["plan"]["targetPartitions"] == 5
    before = records(await asyncio.to_thread(read_back, guarded, source))
    after = records(await asyncio.to_thread(read_back, guarded, turned))
    assert after == {1: before[0], 0: before[1]}
    for partition, of in records(await asyncio.to_thread(read_back, guarded, wide)).items():
        assert all(seen[0] is None or partition_of(seen[0], 0, 5) == partition for seen in of)
