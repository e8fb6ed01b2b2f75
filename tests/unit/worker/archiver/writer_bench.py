"""Run the archive's writer between the doubles of Kafka and of a bucket, on a virtual clock."""

import asyncio
import functools
import inspect
import random
import time
from dataclasses import replace

from harness.simulation.bucket import MemoryBucket
from harness.simulation.clock import VirtualLoop, use_virtual_clock
from harness.simulation.kafka import Kafka, Network
from harness.simulation.kafka.topics import print_id
from sluice.plan.archive.commits import PartitionId
from sluice.worker.archiver.assignment import WriterAssignment
from sluice.worker.archiver.process import ArchiveWriter
from sluice.worker.assignment import KafkaAccess
from tests.support.archive_writer import ARCHIVE_ID, WrittenArchive, begin_timeline, write_topics

GROUP = "sluice-archive.kafka.main"
COMPACTED = {"cleanup.policy": "compact", "delete.retention.ms": "60000"}


class WriterBench:
    """A Kafka with the topic ``orders``, an empty archive, and the writers that a story starts."""

    def __init__(self, folder):
        self.kafka = Kafka(time.time, random.Random(1))  # noqa: S311 - it has to be repeatable
        self.kafka.compares_epochs = True
        self.kafka.create_topic("orders", 2)
        self.bucket = MemoryBucket()
        self.archive = WrittenArchive(MemoryBucket(objects=self.bucket.objects).open())
        self.folder, self.tasks = folder, []
        self.assignment = WriterAssignment(
            name="main",
            kafka=KafkaAccess(("a:1",)),
            kafka_id=self.kafka.cluster_id,
            group=GROUP,
            archive_id=ARCHIVE_ID,
            timeline=1,
            url=self.bucket.url,
            keep_seconds=400 * 86400,
        )

    def place(self, topic="orders", partition=0):
        return PartitionId(self.find_id(topic), partition)

    def find_id(self, topic):
        found = self.kafka.topics[topic].id
        return found if isinstance(found, str) else print_id(found)

    def assign(self, *topics, **options):
        names = {self.find_id(name): name for name in topics}
        write_topics(self.folder / "topics", names, map(self.find_id, self.kafka.topics), **options)

    def start(self, bucket=None, **changes):
        if not (self.folder / "topics").exists():
            self.assign("orders")
        assignment = replace(self.assignment, **changes)
        self.writer = ArchiveWriter(assignment, self.folder, self.folder / "topics", (bucket or self.bucket).open)
        self.tasks.append(asyncio.create_task(self.writer.run()))
        return self.tasks[-1]

    async def kill(self):
        self.tasks[-1].cancel()
        await asyncio.gather(self.tasks[-1], return_exceptions=True)

    async def until(self, condition):
        for _ in range(400):
            await asyncio.sleep(1)
            if (await self.archive.refresh()).commits and condition():
                return
            if self.tasks[-1].done():
                self.tasks[-1].result()
        raise AssertionError(f"it didn't happen; stuck: {self.archive.head.stuck}")

    async def await_point(self):
        """The first restore point that is taken from now on."""
        now_ms = time.time() * 1000
        await self.until(lambda: any(point.time_ms >= now_ms for point in self.archive.points))
        return self.archive.points[-1]

    async def expect_no_point(self, key):
        """The reason why there are no restore points any more."""
        await self.until(lambda: key in self.archive.head.stuck)
        before, commits = self.archive.points, len(self.archive.commits)
        await self.until(lambda: len(self.archive.commits) > commits + 3)
        assert self.archive.points == before
        return self.archive.head.stuck[key]

    async def check(self, topic="orders", partition=0, **options):
        """Insist that the archive has just what Kafka has."""
        records = self.kafka.topics[topic].partitions[partition].records()
        expected = [(one.offset, one.key, one.value, one.timestamp) for one in records]
        assert await self.archive.read(self.place(topic, partition), **options) == expected


def story(test):
    """Run a test on a virtual clock, with a `WriterBench` as its first argument."""

    @functools.wraps(test)
    def run(tmp_path, **arguments):
        async def tell():
            bench, network = WriterBench(tmp_path), Network()
            network.add("a:1", bench.kafka)
            await begin_timeline(bench.bucket.open(), 1, bench.kafka.cluster_id)
            with network.installed():
                try:
                    await test(bench, **arguments)
                finally:
                    for task in bench.tasks:
                        task.cancel()
                    await asyncio.gather(*bench.tasks, return_exceptions=True)
            assert len(asyncio.all_tasks()) == 1

        loop = VirtualLoop()
        with use_virtual_clock(loop, 1):
            loop.run_until_complete(tell())
        loop.close()

    first, *others = inspect.signature(test).parameters.values()
    run.__signature__ = inspect.Signature([first.replace(name="tmp_path"), *others])
    return run
