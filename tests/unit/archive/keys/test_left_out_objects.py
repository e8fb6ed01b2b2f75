"""An object that somebody adds to a locked archive stops its readers, until the user names it."""

import json

import pytest

from harness.simulation.archive_builder import ArchiveBuilder, read_archived
from harness.simulation.bucket import MemoryBucket, MemoryVault, make_root_key
from sluice.archive.errors import ArchiveError, DamagedArchiveError
from sluice.archive.repository import ArchiveRepository
from sluice.archive.upkeep.verify import verify_archive

FAR = "9" * 20
NAMES = [
    "keys/index/9999999999",
    "keys/2027-01/0000000002",
    f"commits/{2:020}",
    f"commits/{FAR}",
    f"amendments/{3:020}",
    f"amendments/{FAR}",
    f"summaries/1/{64:020}",
]
CONTENTS = {
    "junk": b"junk",
    "nested": b"[" * 100_000,
    "another index key": b"SLAR" + bytes([7]) * 60,
    "another root key": json.dumps({"root": "0" * 16, "version": 9, "text": "vault:v9:", "sealed": ""}).encode(),
}


async def make_archive(root_key=None):
    archive = await ArchiveBuilder.create(root_key=root_key)
    archive.orders = archive.add_topic("orders")
    archive.append(archive.orders, 0, [(b"bob", b"stays"), (b"ann", b"erased")])
    await archive.commit(point=True)
    await archive.erase(archive.orders, b"ann")
    return archive


async def read_values(archive, *damaged, store=None):
    repository = await ArchiveRepository.open(store or archive.store, archive.root_key, damaged=damaged)
    return [record.value for record in await read_archived(repository, archive.orders, 0)], repository.left_out


@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize("contents", CONTENTS)
@pytest.mark.parametrize("make_root", [make_root_key, MemoryVault])
async def test_an_added_object_is_named_with_both_ways_out_and_both_work(name, contents, make_root):
    archive = await make_archive(make_root())
    copy = MemoryBucket(objects=dict(archive.bucket.objects))
    archive.bucket.overwrite(name, CONTENTS[contents])
    with pytest.raises(
        ArchiveError, match=f"added {name}, move the object out .* locked, copy the prefix .*allowMissing"
    ):
        await read_values(archive, f"commits/{5:020}", "keys/", "commits/", "amendments/", "summaries/")
    assert await read_values(archive, name) == ([b"stays"], (name,))
    assert await read_values(archive, store=copy.open()) == ([b"stays"], ())
    found = await verify_archive(await ArchiveRepository.open(archive.store, archive.root_key, refresh=False))
    assert ([finding.name for finding in found.findings], found.records) == ([name], 2)


async def test_added_objects_are_named_one_after_the_other_and_all_by_a_verification():
    archive, allowed = await make_archive(), []
    for name in (*NAMES, "keys/index/9999999998"):
        archive.bucket.overwrite(name, CONTENTS["another root key"])
    for _ in range(len(NAMES) + 1):
        with pytest.raises(ArchiveError) as refused:
            await read_values(archive, *allowed)
        allowed.append(refused.value.blocking_object)
    assert await read_values(archive, *allowed) == ([b"stays"], tuple(sorted(allowed)))
    found = await verify_archive(await ArchiveRepository.open(archive.store, archive.root_key, refresh=False))
    assert sorted(finding.name for finding in found.findings) == sorted(allowed)


async def test_an_added_listing_or_a_summary_of_existing_commits_needs_no_confirmation():
    archive = await make_archive()
    await archive.replace_key(archive.head.chunks[0].key)
    for _ in range(64):
        await archive.commit(refresh=False)
    (listing,) = {each.listing for each in archive.catalog.amendments.replaced}
    for name in ("listings/added", f"{listing}.1", f"summaries/1/{64:020}", f"summaries/2/{4096:020}"):
        archive.bucket.overwrite(name, b"junk")
    assert await read_values(archive) == ([b"stays"], ())


async def test_a_confirmation_never_leaves_out_an_intact_object():
    archive = await make_archive()
    assert await read_values(archive, *archive.bucket.objects) == ([b"stays"], ())


async def test_a_damaged_amendment_warns_of_erased_keys_and_no_confirmation_covers_it_before_an_intact_one():
    archive, name = await make_archive(), f"amendments/{2:020}"
    archive.bucket.damage(name)
    with pytest.raises(DamagedArchiveError, match="erased or expired records may reappear"):
        await read_values(archive)
    archive.bucket.damage(name)
    await archive.erase(archive.orders, b"carl", "another")
    archive.bucket.damage(name)
    with pytest.raises(DamagedArchiveError, match=f"{name} is missing"):
        await read_values(archive, name)


async def test_a_wrong_root_key_is_not_taken_for_an_added_keyring():
    archive = await make_archive()
    with pytest.raises(ArchiveError, match=r"no other key can decrypt the archive$"):
        await ArchiveRepository.open(archive.store, make_root_key(2))
