"""An Archive's beginning, status and upkeep."""

import json
from contextlib import nullcontext
from dataclasses import replace
from datetime import timedelta

import pytest

from harness.simulated_engine.world import BUCKET, CLUSTER, KilledError, refuse_writes
from harness.simulation.bucket import make_root_key
from sluice.api.objects import Key
from sluice.archive.errors import ArchiveKeyError, BucketRefusedError
from sluice.engine.archive.writer import ARCHIVE_WORKERS
from sluice.engine.workers.orphaned_credentials import OrphanedCredentials
from sluice.manifests.metadata import decode_secret
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import ArchivePosition, Gap, GapCause, PartitionId
from sluice.plan.times import format_time
from tests.unit.engine.archive.archives import (
    JOURNAL,
    METRIC,
    VAULT,
    commit,
    end_pod,
    fail,
    find_jobs,
    go_on,
    list_archived,
    list_writers,
    make_archive_world,
    open_bucket,
    play_verification,
    put_pod,
    read_assignment,
    read_topics,
    read_volume,
)

# Its beginning


async def test_the_writer_gets_its_topics_keys_ahead_and_permissions_to_read_but_never_the_root_key(world, archive):
    await go_on(world, archive)
    given, assignment, (job,) = read_topics(world), read_assignment(world), find_jobs(world)
    assert set(given.names.values()) == {"orders", *JOURNAL}
    assert {key.day for key in given.keys} == {f"{world.now + timedelta(days=n):%Y-%m-%d}" for n in range(8)}
    assert given.keys == await (await open_bucket(world)).keyrings.get(given.keys)
    assert (assignment.kafka_id, assignment.timeline, assignment.group) == ("cluster", 1, "sluice-archive.kafka.main")
    assert "archive-root" not in json.dumps(job)
    assert {read_volume(world, job, "credentials")["username"].decode()} == list_writers(world)
    assert "AWS_ACCESS_KEY_ID" in read_volume(world, job, "bucket")
    assert {acl.operation for acl in world.acls} == {"Read", "Describe", "DescribeConfigs"}
    assert {acl.name for acl in world.acls if acl.operation == "Read"} == {"orders", assignment.group}
    assert world.facts == ["ArchiveCreated", "CommitSeen"]


async def test_nothing_is_written_until_a_copy_of_the_root_key_is_confirmed(world):
    reason, message = await fail(world, world.put_archive(encryption={"secretName": "archive-root"}))
    assert reason == "KeyNotConfirmed"
    assert make_root_key().name in message
    assert (world.bucket().objects, find_jobs(world)) == ({}, [])


@pytest.mark.parametrize(
    ("fault", "reason", "remedy"),
    [
        ("unreachable", "BucketUnreachable", "Check the endpoint"),
        ("missing", "BucketRefused", "Create it"),
        ("full", "BucketRefused", "Increase its quota"),
        ("refuses_credentials", "BucketRefused", "rejects the credentials"),
        ("ignores_conditions", "BucketRefused", "use one that supports conditional writes"),
    ],
)
async def test_an_unfit_bucket_gets_no_archive_until_it_is_repaired(world, fault, reason, remedy):
    setattr(world.bucket(), fault, True)
    key = world.put_archive()
    found, message = await fail(world, key)
    assert (found, remedy in message) == (reason, True)
    assert "archive.json" not in world.bucket().objects
    setattr(world.bucket(), fault, False)
    await go_on(world, key)
    assert find_jobs(world)


@pytest.mark.parametrize(
    ("name", "data", "reason", "remedy"),
    [
        ("photo.jpg", b"", "ForeignBucket", "Choose an empty prefix"),
        ("archive.json", b'{"kind": "SluiceArchive", "format": 99}', "NewerFormat", "Upgrade Sluice"),
    ],
)
async def test_a_prefix_with_other_objects_is_left_alone(world, name, data, reason, remedy):
    world.bucket().overwrite(name, data)
    found, message = await fail(world, world.put_archive())
    assert (found, remedy in message) == (reason, True)
    assert list(world.bucket().objects) == [name]


async def test_a_creation_that_vault_has_interrupted_is_completed(world):
    key, world.vault.sealed = world.put_archive(encryption=VAULT), True
    assert (await fail(world, key))[0] == "KeyManagerUnreachable"
    world.vault.sealed = False
    await go_on(world, key)
    assert list(world.vault.versions) == [world.status(key)["archiveId"]]


async def test_ready_tells_within_five_minutes_that_vaults_token_is_revoked(world):
    async def deny(*_):
        raise ArchiveKeyError("the key manager denies it. Renew the token")

    await world.settle(key := world.put_archive(encryption=VAULT))
    await commit(world, root_key=world.vault)
    await go_on(world, key)
    assert world.condition(key) == ("True", "Ready")
    world.vault.before = deny
    for _ in range(4):  # passes in between don't put it off
        await go_on(world, key, 60)
    assert await fail(world, key, 60) == ("KeyRefused", "the key manager denies it. Renew the token")
    world.vault.before = None
    await commit(world, root_key=world.vault)
    await go_on(world, key)
    assert world.condition(key) == ("True", "Ready")


async def test_an_operator_that_is_killed_at_any_write_ends_with_one_timeline_and_one_writer():
    for lives in range(100):
        world = make_archive_world()
        key, world.lives = world.put_archive(), lives
        try:
            await world.settle(key)
        except KilledError:
            world.lives = None
        else:
            break
        world.restart()
        world.deliver(key)
        await go_on(world, key)
        assert (await open_bucket(world)).catalog.amendments.timelines == (NewTimeline(1, "cluster"),)
        assert read_volume(world, *find_jobs(world), "credentials")["username"].decode() in list_writers(world)
        assert world.facts == ["ArchiveCreated"]
    assert 5 < lives < 99


async def test_the_operators_cloud_identity_is_only_for_listed_namespaces(world):
    key = world.put_archive(storage={"url": BUCKET})
    assert "cloudIdentity.namespaces" in (await fail(world, key))[1]
    assert world.bucket().requests == []
    world.context.settings = replace(world.context.settings, cloud_identity_namespaces=("kafka",))
    await go_on(world, key)
    assert "--bucket" not in find_jobs(world)[0]["spec"]["template"]["spec"]["containers"][0]["command"]


@pytest.mark.parametrize(
    ("url", "endpoint", "is_refused"),
    [
        ("az://acme/main", "https://acme.blob.core.windows.net", False),
        ("az://acme/main", "http://acme.blob.core.windows.net", True),
        ("az://acme/main", "https://acme.blob.core.windows.net.example", True),
        ("gs://acme/main", "https://storage.googleapis.com", False),
        ("gs://acme/main", "https://store.example", True),
        ("s3://acme/main", "https://store.example", False),
    ],
)
async def test_a_token_of_the_operators_identity_is_only_for_the_clouds_own_servers(world, url, endpoint, is_refused):
    world.context.settings = replace(world.context.settings, cloud_identity_namespaces=("kafka",))
    archives, key = world.context.archives, world.put_archive(storage={"url": url, "endpoint": endpoint})
    with pytest.raises(BucketRefusedError, match="won't send it a token") if is_refused else nullcontext():
        assert (await archives.read_bucket(archives.find(key.namespace, key.name))).ambient_identity


async def test_an_archive_outside_its_clusters_namespace_gets_nothing(world):
    key = world.put("Archive", "mine", world.get(world.put_archive())["spec"], namespace="ns")
    reason, message = await fail(world, key)
    assert (reason, message[-28:]) == ("InvalidSpec", "Create it in namespace kafka")
    assert (world.bucket().requests, world.acls) == ([], set())


# Its status


async def test_the_status_follows_once_a_minute_and_the_metric_at_once(world, archive):
    world.kubernetes.journal.clear()
    for _ in range(12):
        world.now += timedelta(seconds=10)
        last = await commit(world)
        await world.settle(archive)
        assert world.read_metric(METRIC, namespace="kafka", name="main") == world.now.timestamp()
    assert [write.key for write in world.writes] == [archive] * 2
    assert world.status(archive)["lastCommit"] == {"number": last.number, "hash": last.digest}
    assert world.status(archive)["restorePoint"] == format_time(world.now)


async def test_a_silent_writer_a_stuck_partition_and_a_gap_are_told(world, archive):
    put_pod(world, *find_jobs(world), "Running", {"running": {"startedAt": format_time(world.now)}})
    await go_on(world, archive, 130)
    assert world.condition(archive) == ("False", "ArchiveBehind")
    at = PartitionId("id", 0)
    fields = {"names": {"id": "orders"}, "positions": {at: ArchivePosition(9, 0)}, "stuck": {at: "orders-0 is offline"}}
    await commit(world, point=False, gaps=[Gap(at, 3, 9, GapCause.EXPIRED)], **fields)
    await go_on(world, archive, 61)
    assert world.condition(archive) == ("False", "PartitionsStuck")
    assert world.message(archive, "Stuck") == "orders-0 is offline"
    assert world.condition(archive, "WithoutGaps") == ("False", "RecordsMissed")
    assert "offsets 3 to 8 of orders-0: Kafka deleted them" in world.message(archive, "WithoutGaps")


async def test_a_gap_is_news_for_a_day_and_so_is_the_next(world, archive):
    at = PartitionId("id", 0)
    for end in (9, 20):
        fields = {"names": {"id": "orders"}, "positions": {at: ArchivePosition(end, 0)}}
        await go_on(world, archive)
        await commit(world, gaps=[Gap(at, end - 3, end, GapCause.EXPIRED)], **fields)
        for hours, reason in ((23, "RecordsMissed"), (2, "RecordsMissedEarlier")):
            world.now += timedelta(hours=hours)
            await commit(world, **fields)
            await go_on(world, archive)
            assert world.condition(archive, "WithoutGaps") == ("False", reason)


async def test_the_sweep_takes_the_writers_login_only_once_its_archive_is_gone(world, archive):
    orphans, writers = OrphanedCredentials(world.context, ARCHIVE_WORKERS), list_writers(world)

    async def sweep():
        world.now += timedelta(minutes=10)
        await orphans.sweep(world.context.index.resource(CLUSTER), await world.admin())
        return list_writers(world), {acl.principal.removeprefix("User:") for acl in world.kafka.acls} & writers

    assert len(writers) == 1
    assert await sweep() == await sweep() == (writers, writers)
    world.delete(archive, force=True)
    assert await sweep() == (set(), set())


@pytest.mark.parametrize("exit_code", [1, 10, 13, 17])
async def test_a_writer_comes_back_after_any_failure_and_its_sentence_stays(world, archive, exit_code):
    (job,) = find_jobs(world)
    world.now += timedelta(minutes=3)
    end_pod(world, job, exit_code, {"code": "ANY", "error": "the bucket is full. Make room"})
    await go_on(world, archive)
    assert find_jobs(world) == [job]
    await go_on(world, archive, 30)
    (successor,) = find_jobs(world)
    assert successor["metadata"]["uid"] != job["metadata"]["uid"]
    await commit(world, point=False)
    await go_on(world, archive)
    assert find_jobs(world) == [successor]
    assert world.condition(archive) == ("False", "WorkerFailed")
    assert world.message(archive).endswith("the bucket is full. Make room")
    await commit(world)
    await go_on(world, archive)
    assert world.condition(archive) == ("True", "Ready")


async def test_a_failure_of_the_writer_is_an_event_while_the_restore_point_is_still_fresh(world, archive):
    await commit(world)
    end_pod(world, find_jobs(world)[0], 13, {"code": "REFUSED", "error": "it refuses the credentials"})
    await go_on(world, archive)
    assert world.condition(archive) == ("True", "Ready")
    assert world.find_events("WorkerFailed") == [
        "the archive writer failed, and Sluice is restarting it: it refuses the credentials"
    ]


async def test_the_writer_follows_a_new_image_and_a_new_spec(world, archive):
    world.context.settings = replace(world.context.settings, operator_image="sluice:next")
    await go_on(world, archive)
    assert find_jobs(world)[0]["spec"]["template"]["spec"]["containers"][0]["image"] == "sluice:next"
    await go_on(world, world.put_archive(keep="500d"))
    assert read_assignment(world).keep_seconds == 500 * 86400
    assert len(world.find_keys("ConfigMap")) == 1


# Losses


async def test_with_a_wrong_root_key_the_writer_goes_on_and_gets_new_passwords(world, archive):
    jobs, users, point = find_jobs(world), list_writers(world), world.now.timestamp()
    world.put_secret("kafka", "archive-root", {"key": "02" * 32})
    reason, message = await fail(world, archive, 2000)
    assert reason == "KeyRefused"
    assert make_root_key().name in message
    assert find_jobs(world) == jobs
    assert list_writers(world) > users
    assert world.read_metric(METRIC, namespace="kafka", name="main") == point


async def test_a_lost_root_key_is_told(world, archive):
    world.delete(Key("Secret", "kafka", "archive-root"))
    reason, message = await fail(world, archive)
    assert (reason, "from your copy" in message) == ("KeyRefused", True)


@pytest.mark.parametrize("name", [f"commits/{1:020}", f"keys/index/{3:010}"])
async def test_a_damaged_object_is_named(world, archive, name):
    world.bucket().damage(name, 0)
    world.restart()
    reason, message = await fail(world, archive)
    assert (reason, name in message, "of the bucket" in message) == ("ArchiveDamaged", True, True)


async def test_an_emptied_bucket_is_noticed_and_gets_no_new_archive(world, archive):
    world.bucket().objects.clear()
    await fail(world, archive)
    reason, message = await fail(world, archive)
    assert reason == "ForeignBucket"
    assert f"contains no archive, but it previously contained archive {world.status(archive)['archiveId']}" in message
    assert (world.bucket().objects, find_jobs(world), list_writers(world)) == ({}, [], set())


@pytest.mark.parametrize("written_again", [False, True])
async def test_a_chain_that_was_cut_off_is_noticed_by_the_next_operator(world, archive, written_again):
    await commit(world)
    await go_on(world, archive, 60)
    world.bucket().lose(f"commits/{2:020}")
    for _ in range(2 * written_again):
        await commit(world)
    world.restart()
    reason, message = await fail(world, archive)
    assert reason == "ArchiveDamaged"
    assert f"has been {'replaced' if written_again else 'deleted'}" in message
    assert find_jobs(world) == []


async def test_deleting_it_revokes_the_writer_and_leaves_the_bucket(world, archive):
    world.bucket().requests.clear()
    world.delete(archive)
    await world.settle(archive)
    assert not world.exists(archive)
    assert (find_jobs(world), list_writers(world), world.acls, world.bucket().requests) == ([], set(), set(), [])


# The root key


async def test_confirming_a_second_key_rotates_and_rewrites_only_keyrings(world, archive):
    others = {name for name in world.bucket().objects if not name.startswith(("keys/", "checks/"))}
    new, keys = make_root_key(2), read_topics(world).keys
    world.put_secret("kafka", "archive-root", {"key": "01" * 32, "next": "02" * 32})
    await go_on(world, world.put_archive(encryption={"secretName": "archive-root", "confirmedCopy": new.name}))
    assert world.status(archive)["rootKey"] == new.name
    assert await (await open_bucket(world, new)).keyrings.get(keys) == keys
    assert {name for name in world.bucket().objects if not name.startswith(("keys/", "checks/"))} == others
    assert world.find_events("RootKeyRotated") == [
        f"all keyrings are now encrypted with the root key {new.name}. The old keyrings are deleted"
    ]


async def test_an_annotation_rotates_vaults_key_once_and_the_audit_log_names_who_asked(world):
    await world.settle(key := world.put_archive(encryption=VAULT))
    world.put_archive(encryption=VAULT, annotations={"sluice.dev/rotate": "1", "sluice.dev/rotated-by": "ann"})
    await go_on(world, key)
    await go_on(world, key)
    assert [set(versions) for versions in world.vault.versions.values()] == [{1, 2}]
    assert [entry["by"] for entry in world.read_facts() if entry["fact"] == "RootKeyRotated"] == ["ann"]


# Verification


async def test_it_is_verified_on_its_schedule_and_on_request(world, archive):
    weekly = {"verify": {"schedule": "0 3 * * 0"}}
    await go_on(world, world.put_archive(**weekly))
    await play_verification(world)
    await go_on(world, archive)
    assert world.condition(archive, "Verified") == ("True", "Verified")
    await commit(world)
    await commit(world)
    await go_on(world, archive, 86400)
    assert find_jobs(world, "archive-verify") == []
    assert not any("access.json" in decode_secret(world.get(key)) for key in world.find_keys("Secret"))

    await go_on(world, world.put_archive(annotations={"sluice.dev/verify": "now"}, **weekly))
    world.bucket().damage(f"commits/{1:020}")
    await play_verification(world)
    await go_on(world, archive)
    assert world.condition(archive, "Verified") == ("False", "VerificationFailed")
    assert f"commits/{1:020}" in world.message(archive, "Verified")
    await go_on(world, archive)
    assert find_jobs(world, "archive-verify") == []


async def test_a_refused_verification_is_told_and_delays_no_new_topic(world, archive):
    await go_on(world, world.put_archive(annotations={"sluice.dev/verify": "now"}))
    (job,) = find_jobs(world, "archive-verify")
    world.kubernetes.delete("Job", "kafka", job["metadata"]["name"])
    refuse_writes(world.kubernetes, Key("Job", "kafka", job["metadata"]["name"]), 403, "Forbidden", "exceeded quota")
    world.kafka.create_topic("payments", 1)
    await go_on(world, archive)
    assert world.condition(archive, "Verified") == ("Unknown", "WorkersNotStarted")
    assert "payments" in list_archived(world)
