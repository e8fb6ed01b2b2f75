"""The parts of format 1 that the folder format_1 lacks. The folder format_1_vault must never change either.

Release 0.3.0 wrote it with `write_example`, under a transit key of Vault 2.0.1. Its file context.json has what isn't in
the objects: that key as Vault exports it, and the versions that the bucket gave to the packs.
"""

import base64
import json
from dataclasses import replace
from pathlib import Path

import pytest

from harness.archive_checks.independent_reader import IndependentReader
from harness.simulation.archive_builder import START_MS, ArchiveBuilder, ArchivedRecord, read_archived
from harness.simulation.bucket import MemoryBucket, MemoryVault, StoredVersion
from sluice.archive.erased_keys import erase_key
from sluice.archive.errors import ArchiveKeyError
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import DAY_MS
from sluice.archive.upkeep.reencryption import remove_erased_records
from sluice.archive.upkeep.verify import verify_archive
from sluice.plan.archive.amendments import ArchiveExpiry, NewTimeline
from sluice.plan.archive.commits import KeyId, PartitionId

STORED = Path(__file__).parent / "format_1_vault"
ORDERS = "T3JkZXJzT3JkZXJzT3JkZQ"
REWRITTEN_DAY = "2027-01-31"
STUCK = {PartitionId(ORDERS, 1): "it has no leader", PartitionId(ORDERS, -1): "its settings can't be read"}
RECORDS = [
    ArchivedRecord(b"bob", b"on the first page", 2, (), 1),
    ArchivedRecord(b"dora", b"on the second page", 5, (), 1004),
    ArchivedRecord(None, b"under the second index key", 6, (), 1005),
]


async def remove_key(repository, key, open_day):
    """Erase a key, write its days again, and drop their previous keys."""
    catalog = repository.catalog
    await catalog.amend(erase_key(f"erasure-of-{key.decode()}", key, {PartitionId(ORDERS, 0): 2000}))
    arguments = {"erasures": [len(catalog.amendments.erased) - 1], "open_day": open_day}
    await remove_erased_records(repository, arguments, lambda _: None)
    await repository.keyrings.drop(replaced.key for replaced in catalog.amendments.replaced)


async def write_example(bucket, vault):
    archive = await ArchiveBuilder.create(bucket.open(), vault, now_ms=START_MS + 29 * DAY_MS)
    catalog, keyrings = archive.catalog, archive.repository.keyrings
    archive.add_topic("orders", 2, topic_id=ORDERS)
    archive.append(ORDERS, 0, [(b"bob", b"expired", 1)])
    expired = await archive.commit(point=True)
    archive.now_ms, archive.starts[PartitionId(ORDERS, 0)] = archive.now_ms + DAY_MS, 1
    archive.append(ORDERS, 0, [RECORDS[0], (b"ann", b"rewritten once", 3)])
    for _ in range(1000):  # they fill a listing's page
        archive.append(ORDERS, 0, [], skip=1)
    await archive.commit()
    archive.append(ORDERS, 0, [(b"carl", b"rewritten twice", 4), RECORDS[1]])
    await archive.commit()
    await catalog.amend(ArchiveExpiry(first_commit=2, kept={}, keep="30d"))
    await keyrings.drop([expired.chunks[0].key])
    for key in (b"ann", b"carl"):
        await remove_key(archive.repository, key, "2027-02-01")
    await keyrings.replace_index_key(1)
    await catalog.refresh()
    archive.now_ms += DAY_MS
    archive.append(ORDERS, 0, [RECORDS[2], (b"eve", b"only hidden", 7)])
    await archive.commit(point=True, stuck=STUCK)
    await archive.erase(ORDERS, b"eve")
    while catalog.amendments.count < 65:
        await catalog.amend(replace(catalog.amendments.expiry, keep=f"{catalog.amendments.count + 336}d"))
    await keyrings.rewrap()  # in release 0.3.0, this also rotated the transit key


@pytest.fixture
def bucket():
    """Each pack has its version between two others, with other contents."""
    bucket, versions = MemoryBucket(), json.loads((STORED / "context.json").read_text())["versions"]
    for path in (STORED / "objects").rglob("*"):
        if path.is_file():
            name = path.relative_to(STORED / "objects").as_posix()
            stored = [StoredVersion(versions.get(name, "only"), path.read_bytes())]
            others = [StoredVersion("other", b"something else")] if name in versions else []
            bucket.objects[name] = [*others, *stored, *others]
    return bucket


@pytest.fixture
def vault(bucket):
    keys = json.loads((STORED / "context.json").read_text())["transit_key"]
    archive_id = json.loads(bucket.read("archive.json"))["id"]
    return MemoryVault(versions={archive_id: {int(version): base64.b64decode(key) for version, key in keys.items()}})


def read_independently(bucket, vault, **choices):
    objects = {name: next(one for one in of if one.version != "other").data for name, of in bucket.objects.items()}
    (transit_key,) = vault.versions.values()
    return IndependentReader(objects, transit_key).read(ORDERS, 0, **choices)


async def test_sluice_reads_what_release_0_3_0_wrote_under_vault(bucket, vault):
    repository = await ArchiveRepository.open(bucket.open(), vault)
    catalog, amendments = repository.catalog, repository.catalog.amendments
    assert ("get", f"amendments/{10:020}") not in bucket.requests  # the 64th has their sum
    assert (amendments.count, amendments.timelines) == (65, (NewTimeline(1, "archived-kafka"),))
    assert amendments.expiry == ArchiveExpiry(first_commit=2, kept={}, keep="400d")
    assert [erased.erasure for erased in amendments.erased] == ["erasure-of-ann", "erasure-of-carl", "an-erasure"]
    assert await read_archived(repository, ORDERS, 0) == RECORDS
    assert any(name.startswith("listings/") and name.endswith(".1") for _, name in bucket.requests)
    assert catalog.head.stuck == STUCK
    assert sorted(await repository.keyrings.index_keys()) == [1, 2]
    with pytest.raises(ArchiveKeyError, match="was destroyed"):
        await repository.keyrings.get([KeyId(ORDERS, REWRITTEN_DAY, 2)])
    assert (await verify_archive(repository)).findings == []


async def test_sluice_reads_a_copy_of_it_whose_packs_have_other_versions(bucket, vault):
    copy = MemoryBucket()
    for name, versions in bucket.objects.items():
        copy.objects[name] = [StoredVersion("copied", one.data) for one in versions if one.version != "other"]
    assert await read_archived(await ArchiveRepository.open(copy.open(), vault), ORDERS, 0) == RECORDS


@pytest.mark.parametrize("restore", [False, True])
def test_a_reader_that_knows_only_the_description_reads_it(bucket, vault, restore):
    assert read_independently(bucket, vault, restore=restore) == RECORDS


async def test_sluice_goes_on_writing_to_it(bucket, vault):
    repository = await ArchiveRepository.open(bucket.open(), vault)
    archive, catalog = ArchiveBuilder(repository, vault, START_MS + 60 * DAY_MS), repository.catalog
    archive.add_topic("orders", 2, topic_id=ORDERS)
    archive.positions, archive.starts[PartitionId(ORDERS, 0)] = dict(archive.head.positions), 1
    new = ArchivedRecord(b"fred", b"of a later release", 8, (), 1007)
    archive.append(ORDERS, 0, [new])
    await archive.commit(point=True)
    await remove_key(repository, b"bob", "2027-03-01")
    while catalog.amendments.count < 129:  # the next sum is made of the released one
        await catalog.amend(replace(catalog.amendments.expiry, keep=f"{catalog.amendments.count + 400}d"))
    await repository.keyrings.destroy_versions(await vault.rotate(repository.identity.archive_id))
    assert await read_archived(await archive.reopen(), ORDERS, 0) == [*RECORDS[1:], new]
    assert read_independently(bucket, vault) == [*RECORDS[1:], new]
    assert (await verify_archive(await archive.reopen())).findings == []
