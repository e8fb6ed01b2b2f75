"""The part ``following``: a writer with its default interval follows many partitions that all get records.

The part writes to 100 topics with ten partitions each for 90 seconds, and checks the newest restore point ten times per
second. It then restores everything, and lets a second archive catch up with all records. ``puts_per_minute`` doesn't
include the objects that the operator writes, which amount to about one for every 64 archive commits.
"""

import asyncio
import math
import random
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from confluent_kafka import Producer

from bench.archive.copies import count_records
from bench.archive.programs import PATIENCE_SECONDS, MeasuredProgram, ProgramCost
from bench.archive.scene import ArchiveServers, BenchArchive, BenchRestore, require_count
from sluice.archive.store.interface import read_clock_ms
from sluice.plan.kafka_types import TopicDescription

PARTITIONS_OF_A_TOPIC: Final = 10
_RECORD_BYTES: Final = 1000
_RECORDS_A_SECOND: Final = 1000
_LOOK_SECONDS: Final = 0.1


@dataclass(frozen=True)
class FollowingResult:
    """``point_age_p99_s`` is over looks at even intervals. ``puts`` are the objects that appeared in ``seconds``."""

    partitions: int
    records: int
    seconds: float
    points: int
    point_age_p99_s: float
    puts: int
    costs: dict[str, list[ProgramCost]]


def _produce_evenly(bootstrap: str, topics: Sequence[TopicDescription], stop: threading.Event) -> int:
    """Write 1 MB of random bytes a second, to each partition in turn, until ``stop``. Returns the number of records."""
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 50})
    places = [(topic.name, partition.id) for topic in topics for partition in topic.partitions]
    chance, began, count = random.Random(1), time.monotonic(), 0  # noqa: S311 - only filling
    while not stop.wait(0.05):
        while count < (time.monotonic() - began) * _RECORDS_A_SECOND:
            topic, partition = places[count % len(places)]
            producer.produce(topic, chance.randbytes(_RECORD_BYTES), partition=partition)
            count += 1
        producer.poll(0)
    if producer.flush(PATIENCE_SECONDS):
        raise RuntimeError("Kafka hasn't acknowledged all records")
    return count


async def _watch_ages(archive: BenchArchive, writer: MeasuredProgram, seconds: float) -> tuple[list[float], int]:
    """The age of the newest restore point at each look, and the number of new objects, from the first point on."""
    ages: list[float] = []
    objects, end = 0, time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < end:
        if writer.poll() is not None:
            raise RuntimeError(writer.explain_exit())
        await archive.read_new_commits()
        if times := [commit.point.time_ms for commit in archive.commits if commit.point]:
            if not ages:
                objects, end = len(await archive.repository.store.list("")), time.monotonic() + seconds
            ages.append((read_clock_ms() - times[-1]) / 1000)
        await asyncio.sleep(_LOOK_SECONDS)
    if not ages:
        raise RuntimeError("the writer has committed no restore point")
    return ages, len(await archive.repository.store.list("")) - objects


async def measure_following(servers: ArchiveServers, partitions: int, seconds: float) -> FollowingResult:
    """Follow for so long. Then restore all, and let the writer of another archive catch up with all."""
    shape = [PARTITIONS_OF_A_TOPIC] * (partitions // PARTITIONS_OF_A_TOPIC)
    async with servers.make_topics(*shape) as topics:
        with servers.make_bucket() as bucket:
            archive, stop = await BenchArchive.create(servers, bucket, topics), threading.Event()
            producing = asyncio.create_task(asyncio.to_thread(_produce_evenly, servers.plain.bootstrap, topics, stop))
            with archive.start_writer() as writer:
                try:
                    ages, puts = await _watch_ages(archive, writer, seconds)
                finally:
                    stop.set()
                points, records = len(archive.list_commits_with_points()), await producing
                costs = {"follow": [await archive.await_records(writer, records)]}
            async with servers.make_topics(*shape) as new:
                targets = {old.id: target for old, target in zip(topics, new, strict=True)}
                newest = archive.list_commits_with_points()[-1]
                restore = await BenchRestore.plan(servers, archive, newest, targets)
                costs["restore"] = [await restore.measure()]
                require_count("the restore", sum([await count_records(servers, topic) for topic in new]), records)
        with servers.make_bucket() as bucket:
            archive = await BenchArchive.create(servers, bucket, topics)
            with archive.start_writer() as writer:
                costs["archive"] = [await archive.await_records(writer, records)]
    p99 = sorted(ages)[math.ceil(0.99 * len(ages)) - 1]
    return FollowingResult(sum(shape), records, seconds, points, p99, puts, costs)
