"""An archive with an Erasure every night: the bytes in its bucket, and the requests that it takes to read the topic.

The Archive's reconciler and the task of its Job are the product's, and the bucket is SeaweedFS. Kubernetes and Kafka
are the simulation's doubles, whose clock skips through the nights.

The part ``erasures`` archives 20 days of a topic with four partitions, with 24 archive commits per day and without
``lock``. Each commit contains one record of 200 B for each of 100 customers. Every object that the archive writer
stores also contains a record from another topic, so none of these objects can be deleted. One customer is then erased
in each of 20 nights, and no records are added. At the end, the records are counted and the archive is verified.

``erasure_growth`` compares the size of the bucket at noon after the last night with its size before the first night.
``erasure_peak_growth`` is the growth just after a Job has run. ``erasure_reads_before`` and ``erasure_reads_after`` are
the numbers of requests that a new reader needs for the whole topic.
"""

import random
import time
from collections import Counter
from collections.abc import Callable
from contextlib import aclosing
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any, Final, cast

from bench.archive.year_plan import WatchedStore
from harness.servers.object_store import S3Access
from harness.simulated_engine.archive_aging import commit, go_on, start_archive
from harness.simulated_engine.world import BUCKET, World
from harness.simulation.archive_builder import parse_batches
from harness.simulation.bucket import make_root_key
from sluice.archive.catalog.offsets_and_chunks import MAX_OFFSET
from sluice.archive.reading.stored_chunks import read_stored_chunks
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import BucketAddress, BucketLock, ObjectStore, open_store
from sluice.archive.upkeep.verify import verify_archive
from sluice.engine.archive.reconciler import ArchiveReconciler
from sluice.plan.archive.commits import PartitionId

NIGHTS: Final = 20
_DAYS: Final = 20
_PARTITIONS: Final = 4
_CUSTOMERS: Final = 100
"""Each has a record of 200 bytes in each commit, so every Erasure concerns every day."""


@dataclass
class _RealBucket:
    """Stands in for the doubles' bucket."""

    s3: S3Access
    name: str
    clock: Callable[[], int]

    def open(self, lock: BucketLock | None = None, *, may_delete: bool = True) -> ObjectStore:
        """A store with the operator's credentials, or with those of a Job."""
        s3 = self.s3
        login = (s3.access_key, s3.secret_key) if may_delete else (s3.writer_access_key, s3.writer_secret_key)
        keys = dict(zip(("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"), login, strict=True))
        return open_store(
            BucketAddress(url=f"s3://{self.name}/main", endpoint=s3.endpoint, region=s3.region, credentials=keys), lock
        )

    def measure(self) -> dict[str, int]:
        """The bytes of all objects, by folder."""
        sizes = Counter[str]()
        for page in self.s3.client().get_paginator("list_objects_v2").paginate(Bucket=self.name, Prefix="main/"):
            for found in page.get("Contents", ()):
                sizes[found["Key"].split("/")[1]] += found["Size"]
        return dict(sizes)


@dataclass
class ErasureCost:
    """Bytes are by folder. ``peak_bytes`` is the most that the bucket had, which is just after a Job."""

    commits: int
    bytes_before: dict[str, int]
    requests_before: int
    bytes_after: dict[str, int] = field(default_factory=dict)
    requests_after: int = 0
    peak_bytes: int = 0
    night_cpu_seconds: list[float] = field(default_factory=list)


async def _read_topic(bucket: _RealBucket, topic_id: str) -> tuple[int, Counter[bytes | None]]:
    """The requests of a new reader that opens the archive and reads a topic, and each key's stored records."""

    async def do_nothing(_: str) -> None:
        pass

    store, keys = WatchedStore(bucket.open(), do_nothing), Counter[bytes | None]()
    repository = await ArchiveRepository.open(cast("ObjectStore", store), make_root_key())
    ranges = {PartitionId(topic_id, number): (0, MAX_OFFSET) for number in range(_PARTITIONS)}
    chunks = ((0, chunk) async for chunk in repository.catalog.chunks(ranges))
    async with aclosing(read_stored_chunks(repository, chunks)) as stored:
        async for _, _, data in stored:
            if isinstance(data, Exception):
                raise data
            keys.update(record.key for record in parse_batches(data))
    return store.requests, keys


async def measure_erasures(s3: S3Access, bucket_name: str, commits_a_day: int) -> ErasureCost:
    """Archive `_DAYS` days of a topic, and then erase a customer in each of `NIGHTS` nights."""
    world: Any = World(ArchiveReconciler)
    bucket = world.buckets[BUCKET] = _RealBucket(s3, bucket_name, lambda: int(world.now.timestamp() * 1000))
    writer = (await start_archive(world, keep_days=400)).writer
    orders, clicks, chance = writer.add_topic("orders", _PARTITIONS), writer.add_topic("clicks"), random.Random(1)  # noqa: S311
    customers = [b"customer-%d" % number for number in range(_CUSTOMERS)]
    for _ in range(_DAYS):
        for _ in range(commits_a_day):
            for number in range(_PARTITIONS):
                writer.append(orders, number, [(key, chance.randbytes(200)) for key in customers[number::_PARTITIONS]])
            writer.append(clicks, 0, [b"keeps the writer's pack in the bucket"])
            world.now += timedelta(days=1) / commits_a_day
            await commit(world)
        await go_on(world)
    cost = ErasureCost(writer.head.number, bucket.measure(), (await _read_topic(bucket, orders))[0])
    for night, key in enumerate(customers[:NIGHTS]):
        began = time.process_time()
        await writer.erase(orders, key, f"erasure-{night}")
        for hours in (0, 13):
            await go_on(world, hours=hours)
        cost.peak_bytes = max(cost.peak_bytes, sum(bucket.measure().values()))
        for hours in (2, 0, 0, 2, 7):
            await go_on(world, hours=hours)
        cost.night_cpu_seconds.append(round(time.process_time() - began, 2))
    cost.bytes_after = bucket.measure()
    cost.requests_after, keys = await _read_topic(bucket, orders)
    findings = (await verify_archive(await ArchiveRepository.open(bucket.open(), make_root_key()))).findings
    if findings or keys != Counter(dict.fromkeys(customers[NIGHTS:], _DAYS * commits_a_day)):
        raise RuntimeError(f"the archive has other records than those that weren't erased, or defects: {findings}")
    return cost
