"""Build a small archive, restore it with the real workers, and read the result."""

import time

from harness.simulated_engine.world import CLUSTER
from harness.simulation.archive_builder import ArchiveBuilder
from sluice.journal.replay_positions import read_positions
from tests.unit.engine.restore.restores import RESTORE, advance, lose_everything, read_records

DAY_MS = 86_400_000
COMPACT = {"cleanup.policy": "compact"}


async def make_archive(world, days_ago=0):
    return await ArchiveBuilder.create(world.bucket().open(), now_ms=int(time.time() * 1000) - days_ago * DAY_MS)


async def make_commits(world, count, **topics):
    """An archive in which each of the topics' partitions gets one record in each commit."""
    archive = await make_archive(world)
    ids = {name: archive.add_topic(name, partitions) for name, partitions in topics.items()}
    for number in range(count):
        for name, partitions in topics.items():
            for partition in range(partitions):
                archive.append(ids[name], partition, [(b"key %d" % number, b"%d" % number)], skip=number % 2)
        await archive.commit(point=True)
    return archive, *ids.values()


async def begin_restore(world, restore=RESTORE):
    await lose_everything(world, restore)
    assert (await advance(world, 2, workers=False))["phase"] == "Running"


def read_values(world, topic, partition=0):
    return [value for _, value, _, _ in read_records(world.kafka, topic)[partition]]


def read_pairs(world, topic="state", partition=0):
    return [(key, value) for key, value, _, _ in read_records(world.kafka, topic)[partition]]


def count_up(end, start=0):
    return [b"%d" % number for number in range(start, end)]


def find_access_secret(world):
    return next((s for s in world.kubernetes.peek_all("Secret") if s["metadata"]["name"].endswith("-archive")), None)


def fail_job(world):
    failed = {"status": {"conditions": [{"type": "Failed", "status": "True", "message": "no memory"}]}}
    world.kubernetes.merge("Job", CLUSTER.namespace, world.find_keys("Job")[0].name, failed)


async def read_workers_positions(world):
    (group,) = (name for name in world.kafka.groups if name.startswith("sluice-restore"))
    return await read_positions(await world.admin(), group)


A1, A2, A3, B1, B2, NO_B = (b"a", b"1"), (b"a", b"2"), (b"a", b"3"), (b"b", b"1"), (b"b", b"2"), (b"b", None)
