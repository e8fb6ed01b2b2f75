"""The first reconciliation shows whether a bucket can delete and lock, and the oldest packs show a lifecycle rule."""

import os

import pytest

from harness.simulated_engine.archive_aging import (
    ARCHIVE,
    LOCKED,
    commit,
    go_on,
    open_archive,
    pass_days,
    start_archive,
)
from harness.simulated_engine.world import BUCKET
from harness.simulation.bucket import MemoryStore
from sluice.archive.errors import BucketRefusedError, BucketUnreachableError, RetentionPolicyError
from sluice.archive.store.interface import DAY_MS
from sluice.plan.archive.commits import DamagedCopy
from tests.unit.engine.archive.archives import read_assignment

PASSED = ("True", "BucketCheckPassed")
FAILED = ("False", "BucketCheckFailed")


async def add_pack(world, topic_id, value=b"small"):
    world.writer.append(topic_id, 0, [value])
    return (await commit(world)).chunks[0]


def fail_requests(world, action, prefix, error):
    async def before(its_action, name):
        if its_action == action and name.startswith(prefix):
            raise error

    world.bucket().before = before


async def test_the_first_pass_deletes_and_locks_test_objects_and_leaves_only_one():
    world = await start_archive(**LOCKED)
    bucket = world.bucket()
    assert world.condition(ARCHIVE, "BucketSuitable") == PASSED
    assert {("delete", "checks/deletion"), ("extend_lock", "checks/lock")} <= set(bucket.requests)
    await pass_days(world, 2)
    assert "checks/deletion" not in bucket.objects
    (version,) = bucket.objects["checks/lock"]
    assert version.locked_until > bucket.clock()
    assert bucket.requests.count(("delete", "checks/deletion")) == 3


async def test_an_archive_that_cannot_delete_continues_with_a_condition_and_one_warning():
    world = await start_archive()
    fail_requests(world, "delete", "", BucketRefusedError("it returned AccessDenied"))
    world.restart()
    for _ in range(3):
        await go_on(world, minutes=11)
    assert world.condition(ARCHIVE) == ("True", "Ready")
    assert world.condition(ARCHIVE, "BucketSuitable") == FAILED
    (warning,) = world.find_events("BucketCheckFailed")
    assert warning.startswith("expiry and Erasures would fail")
    assert warning.endswith("AccessDenied")
    world.bucket().before = None
    await go_on(world, minutes=11)
    assert world.condition(ARCHIVE, "BucketSuitable") == PASSED


async def test_a_bucket_that_does_not_respond_is_not_reported_as_unsuitable():
    world = await start_archive()
    fail_requests(world, "delete", "checks/", BucketUnreachableError("it didn't respond"))
    await go_on(world, hours=24)
    assert world.condition(ARCHIVE, "BucketSuitable") == ("Unknown", "BucketUnreachable")


async def do_nothing(*_):
    pass


async def delete_despite_lock(store, name):
    store.bucket.objects.pop(name, None)


@pytest.mark.parametrize(
    ("method", "fault", "message"),
    [
        ("delete", do_nothing, "still returns checks/deletion"),
        ("delete", delete_despite_lock, "although it was locked"),
        ("extend_lock", do_nothing, "didn't store it"),
    ],
)
async def test_a_service_that_only_pretends_to_delete_or_to_lock_is_found(monkeypatch, method, fault, message):
    monkeypatch.setattr(MemoryStore, method, fault)
    world = await start_archive(**LOCKED)
    assert world.condition(ARCHIVE, "BucketSuitable") == FAILED
    assert message in world.message(ARCHIVE, "BucketSuitable")


async def test_with_a_default_retention_the_condition_says_that_deletions_are_not_tested_yet():
    world = await start_archive()
    bucket = world.bucket()
    bucket.overwrite("checks/deletion", b"x", bucket.clock() + 30 * DAY_MS)
    await go_on(world, hours=24)
    assert "can't test deletions yet" in world.message(ARCHIVE, "BucketSuitable")
    assert len(bucket.objects["checks/deletion"]) == 1


async def test_an_immutable_container_is_suitable_although_it_protects_the_test_object():
    world = await start_archive()
    fail_requests(world, "delete", "checks/", RetentionPolicyError("it returned BlobImmutableDueToPolicy"))
    await go_on(world, hours=24)
    assert world.condition(ARCHIVE, "BucketSuitable") == PASSED
    assert "can't test deletions yet" in world.message(ARCHIVE, "BucketSuitable")


async def test_a_bucket_whose_policy_requires_long_locks_on_all_objects_is_suitable(monkeypatch):
    create = MemoryStore.create
    extend_lock = MemoryStore.extend_lock

    async def create_only_with_lock(store, name, data, **options):
        if store.lock is None:
            raise BucketRefusedError("it returned AccessDenied")
        return await create(store, name, data, **options)

    async def extend_only_by_a_day(store, name, until):
        if until < store.bucket.clock() + DAY_MS:
            raise BucketRefusedError("it returned AccessDenied")
        await extend_lock(store, name, until)

    monkeypatch.setattr(MemoryStore, "create", create_only_with_lock)
    monkeypatch.setattr(MemoryStore, "extend_lock", extend_only_by_a_day)
    world = await start_archive(**LOCKED)
    assert world.condition(ARCHIVE, "BucketSuitable") == PASSED
    assert "can't test deletions yet" in world.message(ARCHIVE, "BucketSuitable")


async def test_a_service_whose_listings_from_an_offset_are_empty_is_not_readable(monkeypatch):
    world = await start_archive()
    list_names = MemoryStore.list

    async def list_nothing_in_root(store, prefix, **options):
        return [] if options.get("after") and not prefix else await list_names(store, prefix, **options)

    monkeypatch.setattr(MemoryStore, "list", list_nothing_in_root)
    await go_on(world, hours=1)
    assert "listings from an offset" in world.message(ARCHIVE, "Readable")
    assert world.condition(ARCHIVE) == ("True", "Ready")


async def test_a_rule_that_deletes_the_oldest_unexpired_pack_is_noticed_within_an_hour():
    world = await start_archive(keep_days=2)
    deleted_id = world.writer.add_topic("deleted")
    expired = await add_pack(world, deleted_id)
    world.writer.delete_topic(deleted_id)
    await pass_days(world, 6)
    assert expired.pack.name not in world.bucket().objects
    topic_id = world.writer.add_topic("orders")
    oldest = await add_pack(world, topic_id)
    await add_pack(world, topic_id)
    await go_on(world, hours=1)
    assert world.condition(ARCHIVE, "Readable") == ("True", "ReadCheckPassed")
    world.bucket().lose(oldest.pack.name)
    await go_on(world, hours=1)
    assert world.condition(ARCHIVE, "Readable") == ("False", "ReadCheckFailed")
    assert world.message(ARCHIVE, "Readable").startswith(oldest.pack.name)
    assert "lifecycle rule" in world.message(ARCHIVE, "Readable")
    assert world.condition(ARCHIVE) == ("True", "Ready")


async def test_a_lost_pack_that_a_verification_has_recorded_does_not_keep_the_archive_unreadable():
    world = await start_archive()
    lost = await add_pack(world, world.writer.add_topic("orders"))
    world.bucket().lose(lost.pack.name)
    catalog = (await open_archive(world)).catalog
    number = catalog.head.number
    await catalog.record_damage([DamagedCopy(lost.place, lost.first, lost.end, False, number, number)])
    await go_on(world, hours=1)
    assert world.condition(ARCHIVE, "Readable") == ("True", "ReadCheckPassed")


async def test_a_rule_that_moves_only_large_packs_offline_is_noticed_behind_a_small_one():
    world = await start_archive()
    topic_id = world.writer.add_topic("orders")
    await add_pack(world, topic_id)
    large = await add_pack(world, topic_id, os.urandom(130 * 1024))
    fail_requests(world, "get_range", large.pack.name, BucketRefusedError("it returned InvalidObjectState"))
    await go_on(world, hours=1)
    assert world.condition(ARCHIVE, "Readable") == ("False", "ReadCheckFailed")
    assert "InvalidObjectState" in world.message(ARCHIVE, "Readable")


async def test_a_rule_that_expires_packs_in_a_bucket_with_versions_is_noticed_before_any_is_lost():
    world = await start_archive()
    oldest = await add_pack(world, world.writer.add_topic("orders"))
    world.bucket().hide(oldest.pack.name)
    await go_on(world, hours=24)
    assert world.condition(ARCHIVE, "Readable") == ("True", "ReadCheckPassed")
    assert world.condition(ARCHIVE, "BucketSuitable") == FAILED
    assert f"a delete marker hides {oldest.pack.name}" in world.message(ARCHIVE, "BucketSuitable")


async def test_the_operator_the_writer_and_other_pods_all_get_the_encryption_settings(world):
    encryption = {"serverSideEncryption": "aws:kms:dsse", "kmsKeyId": "alias/backups"}
    await world.settle(world.put_archive(storage={"url": BUCKET, "secretName": "bucket", **encryption}))
    archives = world.context.archives
    archive = archives.find(ARCHIVE.namespace, ARCHIVE.name)
    of_operator = await archives.read_access(archive)
    of_pods = await archives.read_access(archive, for_pod=True)
    for settings in (of_operator.bucket, of_pods.bucket, read_assignment(world)):
        assert [settings.server_side_encryption, settings.kms_key_id] == list(encryption.values())
