"""Format 1 stays readable, by Sluice and by its description. The folder format_1 must never change."""

from pathlib import Path

import pytest

from harness.archive_checks import independent_reader
from harness.archive_checks.independent_reader import IndependentReader
from harness.simulation.archive_builder import START_MS, ArchiveBuilder, ArchivedRecord, read_archived
from harness.simulation.bucket import MemoryBucket, make_root_key
from sluice.archive.repository import ArchiveRepository
from sluice.archive.upkeep.verify import verify_archive
from sluice.plan.archive.amendments import ArchiveExpiry, NewTimeline
from sluice.plan.archive.commits import Gap, GapCause, PartitionId, RestorePoint, TopicAtPoint
from sluice.plan.kafka_types import AclBinding
from tests.unit.archive.samples import ORDERS, ROOT_KEY

STORED = Path(__file__).parent / "format_1"
ACL = AclBinding("Topic", "orders", "Literal", "User:ann", "*", "Read", "Deny")
RECORDS = [
    ArchivedRecord(b"bob", b"from a base", 1, (), 0),
    ArchivedRecord(b"bob", None, 3, ((b"h", None), (b"h", b"")), 2),
    ArchivedRecord(None, b"after the election", 5, (), 3),
    ArchivedRecord(b"ann", b"after the erasure", 7, (), 8),
]


async def write_example() -> dict[str, bytes]:
    """An archive with every kind of object. Its commits before the 64th are deleted, as only a summary needs them."""
    archive = await ArchiveBuilder.create(MemoryBucket(versioned=False).open())
    archive.add_topic("orders", 2, topic_id=ORDERS, config={"cleanup.policy": "compact"})
    archive.append(ORDERS, 0, RECORDS[:1])
    for _ in range(64):
        await archive.commit(refresh=False)
    archive.append(ORDERS, 0, [(b"ann", b"erased and rewritten", 2), RECORDS[1], (None, b"lost", 4)], codec=1)
    await archive.commit()
    await archive.erase(ORDERS, b"ann")
    await archive.replace_key(archive.head.chunks[0].key)
    archive.truncate(ORDERS, 0, 3)
    archive.append(ORDERS, 0, [RECORDS[2], (b"ann", b"erased", 6)], skip=3)
    await archive.erase(ORDERS, b"ann")
    archive.append(ORDERS, 0, RECORDS[3:])
    archive.copy_base(ORDERS, 0, 0, 1)
    archive.miss(ORDERS, 1, 5)
    await archive.commit(point=True, groups={"billing": {PartitionId(ORDERS, 0): 2}}, acls=[ACL])
    await archive.catalog.summarize()
    await archive.catalog.amend(ArchiveExpiry(first_commit=66, kept={ORDERS: 65}))
    objects = {name: archive.bucket.read(name) for name in archive.bucket.objects}
    return {name: data for name, data in objects.items() if not "commits/" < name < f"commits/{64:020}"}


@pytest.fixture(params=["stored", "written now"])
async def objects(request) -> dict[str, bytes]:
    if request.param == "stored":
        return {path.relative_to(STORED).as_posix(): path.read_bytes() for path in STORED.rglob("*") if path.is_file()}
    return await write_example()


async def test_sluice_reads_an_archive_of_format_1(objects):
    bucket = MemoryBucket(versioned=False)
    for name, data in objects.items():
        bucket.overwrite(name, data)
    repository = await ArchiveRepository.open(bucket.open(), make_root_key())
    catalog = repository.catalog
    assert await read_archived(repository, ORDERS, 0) == RECORDS
    assert (await catalog.extents(ORDERS))[1].gaps == (Gap(PartitionId(ORDERS, 1), 0, 5, GapCause.EXPIRED),)
    assert (await catalog.find_point()).point == RestorePoint(
        time_ms=START_MS + 650_000,
        topics=[
            TopicAtPoint(
                topic_id=ORDERS,
                name="orders",
                replicas=1,
                config={"cleanup.policy": "compact"},
                starts=[0, 5],
                ends=[9, 5],
            )
        ],
        groups={"billing": {PartitionId(ORDERS, 0): 2}},
        acls=[ACL],
    )
    assert catalog.amendments.timelines == (NewTimeline(1, "archived-kafka"),)
    assert (await verify_archive(repository)).findings == []
    await catalog.amend(ArchiveExpiry(first_commit=1))  # brings back the commits that only their summary has
    assert [(topic.name, topic.first_commit, topic.last_commit) for topic in await catalog.topics()] == [
        ("orders", 1, 66)
    ]
    assert (await catalog.extents(ORDERS, as_of=64))[0].covered == [(0, 1)]


def test_a_reader_that_knows_only_the_description_reads_it(objects):
    assert IndependentReader(objects, ROOT_KEY).read(ORDERS, 0) == RECORDS
    assert "sluice." not in Path(independent_reader.__file__).read_text()
