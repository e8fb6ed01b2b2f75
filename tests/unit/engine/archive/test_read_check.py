"""An Archive is read as a restore and a replay would read it, before either is needed."""

from dataclasses import replace

from harness.simulated_engine.world import BUCKET, CLUSTER
from sluice.archive.errors import BucketRefusedError
from tests.unit.engine.archive.archives import commit, fail, find_jobs, go_on


async def test_no_archive_is_created_in_a_bucket_that_refuses_signed_urls(world):
    world.bucket().refuses_signed_urls = True
    key = world.put_archive()
    reason, message = await fail(world, key)
    assert (reason, "replays from the archive would fail" in message) == ("BucketRefused", True)
    assert [name for name in world.bucket().objects if not name.startswith("checks/")] == []
    world.bucket().refuses_signed_urls = False
    await go_on(world, key)
    assert world.condition(key, "Readable") == ("True", "ReadCheckPassed")


async def test_an_existing_archive_goes_on_writing_and_says_within_an_hour_that_replays_would_fail(world, archive):
    world.bucket().refuses_signed_urls = True
    await go_on(world, archive, 3600)
    world.put_archive(keep="500d")
    await commit(world)
    await go_on(world, archive)
    assert world.condition(archive, "Readable") == ("False", "ReadCheckFailed")
    assert "allow signed URLs" in world.message(archive, "Readable")
    assert world.condition(archive) == ("True", "Ready")
    assert len(find_jobs(world)) == 1
    world.bucket().refuses_signed_urls = False
    await go_on(world, archive)
    assert world.condition(archive, "Readable") == ("True", "ReadCheckPassed")


async def test_a_test_that_has_passed_is_repeated_only_after_an_hour(world, archive):
    world.bucket().refuses_signed_urls = True
    await go_on(world, archive, 3000)
    assert world.condition(archive, "Readable")[0] == "True"
    await go_on(world, archive, 600)
    assert world.condition(archive, "Readable")[0] == "False"


async def test_the_credentials_of_pods_are_tested_although_the_operator_has_its_own(world, archive):
    async def refuse_versions(action, _):
        if action == "get_oldest":
            raise BucketRefusedError("it denies access")

    def open_store(address, lock):
        is_operator = address.credentials["AWS_ACCESS_KEY_ID"] == "operator"
        return (world.bucket() if is_operator else replace(world.bucket(), before=refuse_versions)).open(lock)

    world.context.archives.open_store = open_store
    world.put_secret(CLUSTER.namespace, "admin", {"AWS_ACCESS_KEY_ID": "operator", "AWS_SECRET_ACCESS_KEY": "key"})
    world.put_archive(storage={"url": BUCKET, "secretName": "bucket", "operatorSecretName": "admin"})
    await go_on(world, archive)
    assert "a restore would fail" in world.message(archive, "Readable")
    assert "spec.storage.secretName" in world.message(archive, "Readable")


async def test_with_a_cloud_identity_for_pods_the_condition_says_what_it_could_not_test(world, archive):
    world.put_archive(storage={"url": BUCKET, "operatorSecretName": "bucket"})
    await go_on(world, archive)
    assert world.condition(archive, "Readable")[0] == "True"
    assert "the operator can't test" in world.message(archive, "Readable")
