"""The catalog and `verify` on a real S3 server with locks."""

from harness.simulation.archive_builder import ArchiveBuilder, read_archived
from sluice.archive.format.chain import commit_name
from sluice.archive.store.interface import DAY_MS, BucketAddress, BucketLock, open_store
from sluice.archive.upkeep.verify import verify_archive


async def test_a_locked_archive_is_read_completely_after_its_objects_were_hidden_and_overwritten(s3):
    name, client = s3.create_bucket(locked=True), s3.client()
    keys = {"AWS_ACCESS_KEY_ID": s3.writer_access_key, "AWS_SECRET_ACCESS_KEY": s3.writer_secret_key}
    address = BucketAddress.from_secret(f"s3://{name}/main", keys, endpoint=s3.endpoint)
    archive = await ArchiveBuilder.create(open_store(address, BucketLock("Compliance", DAY_MS)))
    orders = archive.add_topic("orders")
    for number in range(66):
        archive.append(orders, 0, [b"%d" % number])
        await archive.commit(point=True, refresh=False)
    await archive.catalog.refresh()
    assert await archive.catalog.summarize() == 1
    assert (await verify_archive(archive.repository)).findings == []

    client.delete_object(Bucket=name, Key=f"main/{commit_name(66)}")
    client.delete_object(Bucket=name, Key=f"main/{archive.head.chunks[0].pack.name}")
    client.put_object(Bucket=name, Key=f"main/{commit_name(7)}", Body=b"something else")

    repository = await archive.reopen()
    assert repository.catalog.head == archive.head
    assert [record.value for record in await read_archived(repository, orders, 0)] == [b"%d" % n for n in range(66)]
    result = await verify_archive(repository)
    assert sorted(finding.name for finding in result.findings) == [commit_name(7), commit_name(66)]
    assert result.records == 66
