"""A primary with the archive's real writer, and a standby with real workers, but no operator."""

import asyncio
import functools
import inspect
import random
import time
from contextlib import asynccontextmanager
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import patch

from harness.simulation.bucket import MemoryBucket, make_root_key
from harness.simulation.clock import VirtualLoop, use_virtual_clock
from harness.simulation.kafka import Commit, Kafka, Network, NewRecord
from sluice.archive.keys.access import ArchiveAccess
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import BucketAddress
from sluice.journal.offset_map import MappedPartition, OffsetMap
from sluice.journal.replay_positions import read_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.archive.commits import PartitionId
from sluice.plan.replay.position.offset_metadata import Counts, note_of
from sluice.worker import process
from sluice.worker.assignment import (
    ArchiveReading,
    Assignment,
    KafkaAccess,
    Slice,
    StandbyCopy,
    TopicRoute,
    WorkerLimits,
)
from sluice.worker.restore.mounted_archive import MountedArchive
from sluice.worker.restore.options import ACCESS_FILE, OPTIONS_FILE, RestoreOptions
from tests.support.restore_points import take_point

PRIMARY, STANDBY, GROUP = "east:1", "west:1", "standby"


def with_sites(test):
    """Run a test on a virtual clock, with `Sites` as its first argument."""

    @functools.wraps(test)
    def run(tmp_path, **arguments):
        async def play():
            with (network := Network()).installed():
                sites = Sites(tmp_path, network)
                await test(sites, **arguments)
                await sites.admin.close()

        loop = VirtualLoop()
        with use_virtual_clock(loop, 1), patch.object(process, "gc", SimpleNamespace(freeze=lambda: None)):
            loop.run_until_complete(play())
        loop.close()

    first, *others = inspect.signature(test).parameters.values()
    run.__signature__ = inspect.Signature([first.replace(name="tmp_path"), *others])
    return run


class Sites:
    """The primary starts with two partitions of ``orders``. Each record's value is its offset in the primary."""

    def __init__(self, folder, network):
        self.folder, self.bucket = folder, MemoryBucket()
        self.primary, self.standby = (Kafka(time.time, random.Random(n), brokers=1) for n in (1, 2))  # noqa: S311
        network.add(PRIMARY, self.primary)
        network.add(STANDBY, self.standby)
        self.primary.compares_epochs, self.standby.rolls_every_batch = True, False
        self.primary.create_topic("orders", 2)
        self.standby.create_topic(OFFSET_MAP_TOPIC, 2)
        self.admin, self.map = KafkaAdmin(ConnectionSettings(bootstrap_servers=(STANDBY,))), OffsetMap()
        self.shards, self.limits, self.fills, self.tasks = 1, WorkerLimits(), {}, []
        self.standby_options = {}
        access = ArchiveAccess(BucketAddress(url=self.bucket.url), keys={"key": b"01" * 32})
        (folder / ACCESS_FILE).write_text(access.to_json())
        self.set_options()

    def set_options(self, **options):
        (self.folder / OPTIONS_FILE).write_text(RestoreOptions(**options).to_json())

    def write(self, keys="abc", topic="orders", partition=0, **options):
        end = self.primary.topics[topic].partitions[partition].end
        records = (NewRecord(key, str(offset)) for offset, key in enumerate(keys, end))
        self.primary.produce(topic, partition, *records, **options)

    async def archive(self):
        """Archive everything, and return the commits that were added."""
        await asyncio.sleep(1)
        before = sum(name.startswith("commits/") for name in self.bucket.objects)
        names = {topic.id: name for name, topic in self.primary.topics.items() if not name.startswith("__")}
        self.point = await take_point(self.bucket.open, PRIMARY, self.primary.cluster_id, names, self.folder)
        self.repository = await ArchiveRepository.open(self.bucket.open(), make_root_key())
        self.head = self.repository.catalog.head.number
        return [commit async for commit in self.repository.catalog.commits(before + 1, self.head)]

    def plan_fill(self, name="orders", config=None):
        """Create a topic in the standby, or create it again, for a fill from the newest restore point."""
        if name in self.standby.topics:
            self.standby.delete_topic(name)
        topic = next(topic for topic in self.point.point.topics if topic.name == name)
        self.standby.create_topic(name, len(topic.starts), config or {})
        nothing = Counts().to_offset_metadata()
        self.standby.commit(GROUP, {(name, n): Commit(start, nothing) for n, start in enumerate(topic.starts)})
        self.fills[name] = topic, self.point

    def make_assignment(self):
        access, routes, slices, commits = KafkaAccess((STANDBY,)), [], [], []
        for name, (topic, commit) in self.fills.items():
            for n, start in enumerate(topic.starts):
                end = commit.positions[PartitionId(topic.topic_id, n)].offset
                slices.append(Slice(topic=len(routes), partition=n, start=start, end=end, shard=n % self.shards))
                commits.append(commit.number)
            routes.append(
                TopicRoute(
                    source=name,
                    source_id=topic.topic_id,
                    target=name,
                    target_id=self.standby.topics[name].id,
                    positions=name,
                    max_batch_bytes=10**6,
                )
            )
        return Assignment(
            name="west",
            source=access,
            target=access,
            group=GROUP,
            transactional_id_prefix=GROUP,
            routes=tuple(routes),
            slices=tuple(slices),
            limits=self.limits,
            skip_expired=True,
            archive=ArchiveReading(self.repository.identity.archive_id),
            bookmarks=tuple((part.start,) for part in slices),
            standby=StandbyCopy(
                timeline=1,
                map_topic_id=self.standby.topics[OFFSET_MAP_TOPIC].id,
                commits=tuple(commits),
                **self.standby_options,
            ),
        )

    def make_worker(self, shard=0):
        archive = MountedArchive(self.folder, lambda *_: self.bucket.open())
        plan = Assignment.from_json(self.make_assignment().to_json())
        return process.Worker(plan, self.folder, shard, restored=archive)

    @asynccontextmanager
    async def following(self):
        """Run the workers beside the block, and then kill them."""
        self.tasks = [asyncio.create_task(self.make_worker(shard).run()) for shard in range(self.shards)]
        try:
            yield
        finally:
            for task in self.tasks:
                task.cancel()
            await asyncio.wait(self.tasks)
            assert not [task.result() for task in self.tasks if not task.cancelled()]

    def note(self, topic="orders", partition=0):
        return note_of(self.standby.groups[GROUP].commits[topic, partition].metadata)

    def has_caught_up(self, *names):
        topics = [self.standby.topics[name] for name in names or self.fills]
        return all(self.note(*log.place).followed_commit == self.head for topic in topics for log in topic.partitions)

    async def catch_up(self):
        async with self.following():
            await wait_until(self.has_caught_up)

    def copied(self, topic="orders", partition=0):
        """The primary's offsets of the standby's committed records."""
        return [int(record.value) for record in self.standby.topics[topic].partitions[partition].records()]

    def identify(self, topic="orders", partition=0):
        commit = self.fills[topic][1].number
        return MappedPartition(self.standby.topics[topic].id, partition, commit, partition % self.shards)

    async def read_positions(self):
        return {self.identify(*place): at for place, at in (await read_positions(self.admin, GROUP)).items()}

    async def check_translations(self, wanted):
        """Check that a group would read exactly the right records after each translation. Returns those left out."""
        mapped = {self.identify(*place): offsets for place, offsets in wanted.items()}
        found, left_out = await self.map.translate(self.admin, mapped, await self.read_positions()), []
        for (topic, number), offsets in wanted.items():
            log = self.standby.topics[topic].partitions[number]
            records = log.records()
            for offset in offsets:
                if (target := found[self.identify(topic, number)].get(offset)) is None:
                    left_out.append(offset)
                    continue
                assert target <= log.end
                assert [r for r in records if r.offset >= target] == [r for r in records if int(r.value) >= offset]
        return left_out


async def wait_until(condition, seconds=120):
    for _ in range(seconds * 10):
        if condition():
            return
        await asyncio.sleep(0.1)
    raise AssertionError(f"the condition is still false after {seconds} s")


async def fill_three_records(sites):
    sites.write()
    await sites.archive()
    for topic in sites.point.point.topics:
        sites.plan_fill(topic.name)
    await sites.catch_up()


async def append_commit(sites, **contents):
    catalog = sites.repository.catalog
    await catalog.refresh()
    sites.head += 1
    empty = replace(catalog.head, number=sites.head, previous=catalog.head.digest, chunks=(), gaps=(), point=None)
    await catalog.commit_chain.append(replace(empty, **contents))
