"""An archive whose bucket and keyrings follow the builder's clock. Days are numbered from 1 January 2027."""

from harness.simulation.archive_builder import START_MS, ArchiveBuilder, ArchivedRecord, make_batch, read_archived
from harness.simulation.bucket import MemoryBucket, make_root_key
from sluice.archive.format.chain import FAN_OUT
from sluice.archive.format.packs import PackBuilder
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import DAY_MS
from sluice.plan.archive.amendments import ArchiveExpiry, NewTimeline
from sluice.plan.archive.commits import KeyId, PartitionId
from sluice.plan.archive.writer_full_copy_decisions import format_key_day


def noon(day):
    return START_MS + (day - 1) * DAY_MS


def name_day(day):
    return format_key_day(noon(day))


def make_key_id(topic, day, number=1):
    return KeyId(topic, name_day(day), number)


async def create_archive(*topics, lock=None, root_key=None, partitions=1):
    """The id of each topic is its name."""
    bucket, root_key = MemoryBucket(clock=lambda: START_MS), root_key or make_root_key()
    repository = await ArchiveRepository.create(bucket.open(lock), root_key, lambda: bucket.clock())
    await repository.catalog.amend(NewTimeline(1, "kafka"))
    archive = ArchiveBuilder(repository, root_key, START_MS)

    async def stop_endless_loop(*_):
        assert len(bucket.requests) < 10_000

    bucket.clock, bucket.before = lambda: archive.now_ms, stop_endless_loop
    for topic in topics:
        archive.add_topic(topic, partitions, topic_id=topic)
    return archive


async def write_day(archive, day, partition=0, **keys_by_topic):
    """Commit a restore point, and a pack with a record for each letter of each topic. The letter is key and value."""
    archive.now_ms = noon(day)
    for topic, letters in keys_by_topic.items():
        archive.append(topic, partition, [(letter.encode(),) * 2 for letter in letters])
    return await archive.commit(point=True)


async def upload_chunk(archive, key, pack_day, *, offset=0, data=None):
    """Upload a pack with the record ``a``, or with other ``data``, and return its chunk. No commit lists it yet."""
    ((key, secret),) = (await archive.repository.keyrings.ensure([key.topic_id], [key.day])).items()
    pack = PackBuilder(archive.repository.identity.archive_id, name_day(pack_day))
    facts = {"first": offset, "end": offset + 1, "records": 1, "min_ms": 1, "max_ms": 1, "epoch": 0}
    data = data or make_batch([ArchivedRecord(b"a", b"a", 1, (), offset)])
    pack.add([data], key, secret, place=PartitionId(key.topic_id, 0), **facts)
    return (await pack.upload(archive.store))[0]


async def summarize(archive):
    """Add empty commits up to the first summary, and write that summary."""
    while archive.head.number < FAN_OUT:
        await archive.commit(refresh=False)
    await archive.commit(point=True)
    await archive.catalog.summarize()


async def expire(archive, first_commit, **kept):
    await archive.catalog.amend(ArchiveExpiry(first_commit=first_commit, kept=kept))


async def read_letters(archive, topic, start=0):
    """The values in partition 0, as a new reader gets them."""
    return "".join(record.value.decode() for record in await read_archived(await archive.reopen(), topic, 0, start))


def list_objects(archive, folder):
    return sorted(name for name in archive.bucket.objects if name.startswith(folder))


def list_requests(archive, action, folder):
    return [name for its_action, name in archive.bucket.requests if its_action == action and name.startswith(folder)]


async def drain(steps):
    return [step async for step in steps]
