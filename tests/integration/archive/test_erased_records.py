"""An erasure in a locked bucket, with a root key in Vault."""

from dataclasses import replace

import pytest

from harness.servers.object_store import S3Server
from harness.servers.vault import VaultServer
from harness.simulation.archive_builder import START_MS, ArchiveBuilder, can_open_anywhere, read_archived
from sluice.archive.errors import ObjectLockedError
from sluice.archive.format.chain import commit_name
from sluice.archive.keys.root_keys import VaultAddress, VaultRootKey
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import DAY_MS, BucketAddress, BucketLock, open_store, read_clock_ms
from sluice.archive.upkeep.expired_objects import delete_expired
from sluice.archive.upkeep.expired_packs import PackDeletion
from sluice.archive.upkeep.locked_commits import find_first_locked_commit, record_locks
from sluice.archive.upkeep.maintenance import run_task
from sluice.archive.upkeep.object_lock_extension import lock_commits
from sluice.archive.upkeep.verify import verify_archive
from sluice.plan.archive.amendments import ArchiveExpiry

LOCK = BucketLock("Compliance", DAY_MS)


async def test_an_erased_record_cannot_be_decrypted_with_anything_in_the_locked_bucket_or_in_vault(
    s3: S3Server, vault: VaultServer
) -> None:
    keys = {"AWS_ACCESS_KEY_ID": s3.access_key, "AWS_SECRET_ACCESS_KEY": s3.secret_key}
    address = BucketAddress(
        url=f"s3://{s3.create_bucket(locked=True)}/main", endpoint=s3.endpoint, region=s3.region, credentials=keys
    )
    store, root_key = open_store(address, LOCK), VaultRootKey(VaultAddress(url=vault.address, token=vault.token))
    archive = await ArchiveBuilder.create(store, root_key, now_ms=START_MS - 1000 * DAY_MS)
    archive_id, customers = archive.repository.identity.archive_id, archive.add_topic("customers")
    archive.append(customers, 0, [(b"bob", b"stays"), (b"ann", b"goes")])
    (chunk,) = (await archive.commit(point=True)).chunks
    await archive.erase(customers, b"ann")
    archive.now_ms += 3 * DAY_MS
    await archive.commit(point=True)
    assert await can_open_anywhere(store, root_key, archive_id, chunk)

    keys = {"AWS_ACCESS_KEY_ID": s3.writer_access_key, "AWS_SECRET_ACCESS_KEY": s3.writer_secret_key}
    in_job = await ArchiveRepository.open(open_store(replace(address, credentials=keys), LOCK), root_key)
    work = {"task": "erase", "archiveId": archive_id, "arguments": {"erasures": [0], "open_day": archive.day}}
    assert (await run_task(in_job, work, lambda _: None))["again"] is False
    repository = await archive.reopen()
    await repository.keyrings.drop(replaced.key for replaced in repository.catalog.amendments.replaced)
    await repository.keyrings.destroy_versions(await root_key.rotate(archive_id))

    with pytest.raises(ObjectLockedError):
        await store.delete(chunk.pack.name)
    assert not await can_open_anywhere(store, root_key, archive_id, chunk)
    repository = await archive.reopen()
    assert [record.value for record in await read_archived(repository, customers, 0)] == [b"stays"]
    assert (await verify_archive(repository)).findings == []

    # An operator whose Archive no longer has a lock learns from the bucket which commits have to stay.
    unlocked = await ArchiveRepository.open(open_store(address), root_key)
    assert await record_locks(unlocked, read_clock_ms())
    (locked,) = unlocked.catalog.amendments.expiry.locked_commits
    assert (locked.first, locked.last, locked.until_ms) == (1, 2, await store.locked_until(commit_name(2)))
    assert await find_first_locked_commit(unlocked.catalog, locked.until_ms - 1) == 2
    assert await find_first_locked_commit(unlocked.catalog, locked.until_ms) is None
    await open_store(address, BucketLock("Governance", DAY_MS)).create("checks/governed", b"")
    assert await store.locked_until("checks/governed") is not None
    assert await store.locked_until("checks/governed", "Compliance") is None

    # A hold locks the new pack for longer, and an expiry tells what its locks keep.
    until = (await store.locked_until(chunk.pack.name) or 0) + DAY_MS
    assert await lock_commits(repository, [customers], 1, 1, until) == (1, [])
    await repository.catalog.amend(ArchiveExpiry(first_commit=2))
    assert max([end or 0 async for end in delete_expired(repository, PackDeletion("today", {}))]) == until
