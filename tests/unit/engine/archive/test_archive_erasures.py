"""Erasures reach archives, and leaked keys are replaced."""

import itertools
from datetime import datetime, timedelta

import pytest

from harness.simulated_engine.archive_aging import (
    ARCHIVE,
    LOCKED,
    VAULT,
    assert_sound,
    can_open,
    commit,
    go_on,
    list_rewrite_jobs,
    open_archive,
    pass_days,
    play_jobs,
    put_hold,
    read_values,
    start_archive,
    survive_kill,
)
from harness.simulated_engine.world import CLUSTER
from harness.simulation.archive_builder import ArchivedRecord, make_batch, read_archived
from sluice.archive.erased_keys import erase_key
from sluice.archive.errors import BucketUnreachableError
from sluice.archive.format.packs import PackBuilder
from sluice.engine.archive.reconciler import ArchiveReconciler
from sluice.manifests.archive_reader_secrets import AMENDMENTS, ARCHIVE_ID, WORKER_JOB
from sluice.plan.approval.approvers import APPROVED_BY
from sluice.plan.archive.amendments import ArchiveExpiry, NewTimeline
from sluice.plan.archive.commits import PartitionId
from sluice.plan.archive.reencryption_schedule import KeyRequest, parse_key_request
from sluice.plan.hold.deny_acls import topic_deny_acls
from tests.unit.engine.archive.erasures import BOB, erase, finish_day, follow, make_world
from tests.unit.engine.erasure.erasures import (
    KEY,
    TOPIC,
    TOPIC_KEY,
    annotate,
    fill_topic,
    has_secret,
    list_certificates,
    lose_first_records,
    make_erasure_world,
    put_erasure,
    read_phase,
    reconcile_topic,
    run_to_end,
    write_record,
)

REPLACE = "sluice.dev/replace-keys"


async def await_destruction(world):
    """With Vault, keys are destroyed up to a day after their Job, so that a backup of Vault can come before."""
    await go_on(world, hours=24)


async def list_open(world):
    return [await can_open(world, chunk) for chunk in world.chunks]


async def test_the_key_is_hidden_at_once_with_tombstones_and_late_records_and_unreadable_the_next_day():
    world = await make_world(**VAULT, **LOCKED)
    key = await erase(world)
    assert read_phase(world, key) == "ValuesErased"
    assert [await read_values(world, topic) for topic in (world.earlier, world.live)] == [[b"bob"], [b"bob"]]
    promised = datetime.fromisoformat(world.status(key)["archives"][0]["unreadableFrom"])
    assert promised < world.now + timedelta(days=2)
    assert f"From {promised:%FT%TZ} onward, not even its root key" in list_certificates(world)[-1]["message"]
    world.writer.append(world.live, 0, [(KEY, b"late"), (KEY, None), (KEY, None), (KEY, b"a new consent")])
    world.chunks += (await commit(world)).chunks
    assert await read_values(world, world.live) == [b"bob", b"a new consent"]
    await go_on(world, hours=11)
    assert await list_open(world) == [True] * 3, "the writer still uses today's key"
    await go_on(world, hours=2)
    waiting = await follow(world, key)
    assert (waiting.get("destroyed", False), waiting["unreadableFrom"]) == (False, f"{promised:%FT%TZ}")
    await go_on(world, seconds=(promised - world.now).total_seconds() - 7200)
    assert await list_open(world) == [False] * 3
    assert await read_values(world, world.live) == [b"bob", b"a new consent"]
    assert (await follow(world, key))["destroyed"]
    assert "has destroyed the encryption keys" in list_certificates(world)[-1]["message"]
    assert world.condition(ARCHIVE, "ErasuresComplete") == ("True", "Applied")
    assert not list_rewrite_jobs(world)
    await assert_sound(world)


async def test_a_clock_that_was_ahead_when_the_rewrite_was_scheduled_does_not_delay_it():
    world = await make_world()
    key = await erase(world)
    true_time = world.now
    world.now += timedelta(days=10)
    await world.settle(ARCHIVE)
    assert datetime.fromisoformat(world.status(ARCHIVE)["erasures"]["after"]) > world.now
    world.now = true_time
    await finish_day(world)
    assert await list_open(world) == [False, False]
    assert (await follow(world, key))["destroyed"]


async def test_with_a_secret_the_certificate_names_the_end_of_the_lock_and_is_true():
    world = await make_world(in_kafka=False, keep_days=3, **LOCKED)
    key = await erase(world)
    first = world.status(key)["result"]["goneBy"]
    assert (read_phase(world, key), has_secret(world, key)) == ("Expiring", False)
    await finish_day(world)
    date = (await follow(world, key))["unreadableFrom"]
    assert date == world.status(key)["result"]["goneBy"] <= first
    assert await list_open(world) == [True]
    world.now = datetime.fromisoformat(date) - timedelta(hours=3)
    world.bucket().requests.clear()
    assert not (await follow(world, key))["destroyed"]
    assert "delete" not in dict(world.bucket().requests)
    world.now += timedelta(hours=2)
    await follow(world, key)
    assert await list_open(world) == [False]
    assert [one["result"]["phase"] for one in list_certificates(world)] == ["Expiring", "Expiring", "Erased"]


async def test_a_topic_that_is_not_compacted_now_needs_the_approval():
    world = await make_world({"cleanup.policy": "delete"})
    world.merge(CLUSTER, {"spec": {"replayPolicy": {"approvals": 1}}})
    key = await erase(world)
    assert read_phase(world, key) == "AwaitingApproval"
    assert "Archive main would hide the key's records" in world.message(key)
    assert await read_values(world, world.live) == [b"bob", b"ann"]
    plan = world.status(key)["plan"]["hash"]
    annotate(world, key, APPROVED_BY, [{"user": "ann", "at": "2027-01-01T00:00:00Z", "planHash": plan}])
    await run_to_end(world, key)
    assert read_phase(world, key) == "Expiring"
    world.writer.append(world.live, 0, [(KEY, b"ann")])
    await commit(world)
    assert await read_values(world, world.live) == [b"bob"]
    assert world.facts[-3:] == ["Approved", "ErasureStarted", "ErasureCertificate"]


@pytest.mark.parametrize("is_gone", [False, True])
async def test_a_mistyped_key_is_not_found_and_the_right_one_is_erased_although_kafka_lacks_it(is_gone):
    world = await make_world(in_kafka=False)
    if is_gone:
        await (await world.admin()).delete_topics([TOPIC])
        world.delete(TOPIC_KEY, force=True)
    wrong = await erase(world, name="wrong", key=KEY + b"m", namespace="kafka")
    assert read_phase(world, wrong) == "KeyNotFound"
    assert not (await open_archive(world)).catalog.amendments.erased
    key = await erase(world, namespace="kafka")
    assert await read_values(world, world.earlier) == [b"bob"]
    await finish_day(world)
    await follow(world, key)
    assert world.condition(key) == ("True", "Erased")
    assert await list_open(world) == [False]
    assert read_phase(world, await erase(world, name="other", topic="custom", namespace="kafka")) == "Refused"


async def test_a_hold_refuses_it_and_a_later_one_takes_its_date_until_the_release():
    world = await make_world(in_kafka=False, **VAULT)
    world.add_acls(acls := topic_deny_acls(TOPIC, ["Delete"]))
    assert "a hold's ACL in Kafka" in world.message(await erase(world, name="early"))
    assert await read_values(world, world.earlier) == [b"bob", b"ann"]
    world.remove_acls(acls)
    key, hold = await erase(world), put_hold(world, TOPIC)
    await finish_day(world)
    assert "unreadableFrom" not in await follow(world, key)
    assert "RetentionHold kafka/case keeps the topic's records" in list_certificates(world)[-1]["message"]
    assert await list_open(world) == [True]
    world.delete(hold)
    assert "unreadableFrom" in await follow(world, key)
    await pass_days(world, 2)
    await follow(world, key)
    assert (read_phase(world, key), await list_open(world)) == ("Erased", [False])


async def test_a_minimum_retention_refuses_it_while_kafka_has_the_records():
    world = await make_world({})
    world.merge(CLUSTER, {"spec": {"retention": {"classes": [{"name": "books", "keep": "9d", "atLeast": "8d"}]}}})
    world.merge(TOPIC_KEY, {"spec": {"retention": {"class": "books"}}})
    await reconcile_topic(world)
    key = await erase(world)
    assert read_phase(world, key) == "Refused"
    assert "keeps each record for at least 8d, and an archive also contains the topic" in world.message(key)


async def test_it_waits_for_an_unreachable_archive_and_lists_one_that_follows_another_kafka():
    world = await make_world()
    key, world.bucket().unreachable = put_erasure(world), True
    assert isinstance(await world.try_reconcile(key), BucketUnreachableError)
    assert "result" not in world.status(key)
    world.bucket().unreachable = False
    await world.writer.catalog.amend(NewTimeline(2, "another"))
    assert "hasn't started to archive this Kafka cluster yet" in (await world.try_reconcile(key)).message
    world.merge(
        ARCHIVE,
        {
            "status": {
                "conditions": [world.status(ARCHIVE)["conditions"][0] | {"type": "Ready", "reason": "OtherTimeline"}]
            }
        },
    )
    await run_to_end(world, key)
    assert [copy["where"] for copy in world.status(key)["copies"]] == ["Archive kafka/main"]
    assert await read_values(world, world.live) == [b"bob", b"ann"]


async def test_it_has_no_result_while_a_worker_runs_that_may_have_read_the_key():
    world = await make_world(in_kafka=False)
    own = {"namespace": "ns", "name": "grant", "labels": {ARCHIVE_ID: world.status(ARCHIVE)["archiveId"]}}
    notes = {"annotations": {WORKER_JOB: "replay", AMENDMENTS: "1"}}
    world.kubernetes.put({"kind": "Secret", "metadata": own | notes, "data": {"grant": "b2xk"}})
    pod = {"namespace": "ns", "name": "worker", "labels": {"batch.kubernetes.io/job-name": "replay"}}
    world.kubernetes.put({"kind": "Pod", "metadata": pod, "status": {"phase": "Running"}})
    key = put_erasure(world)
    assert "is waiting for pod ns/worker to stop" in (await world.try_reconcile(key)).message
    assert not world.kubernetes.peek("Secret", "ns", "grant").get("data")
    world.kubernetes.merge("Pod", "ns", "worker", {"status": {"phase": "Failed"}})
    await run_to_end(world, key)
    assert read_phase(world, key) == "Expiring"


async def test_a_job_that_fails_is_reported_and_run_again_an_hour_later():
    world = await make_world(in_kafka=False)
    await erase(world)
    await go_on(world, minutes=1)
    world.now += timedelta(hours=13)
    await commit(world)
    await world.settle(ARCHIVE)
    (job,) = list_rewrite_jobs(world)
    failed = {"type": "Failed", "status": "True", "reason": "BackoffLimitExceeded", "message": "too often"}
    world.kubernetes.merge("Job", "kafka", job["metadata"]["name"], {"status": {"conditions": [failed]}})
    await world.settle(ARCHIVE)
    assert world.condition(ARCHIVE, "ErasuresComplete") == ("False", "WorkerFailed")
    assert (list_rewrite_jobs(world), await list_open(world)) == ([], [True])
    await go_on(world, hours=1)
    assert (world.condition(ARCHIVE, "ErasuresComplete"), await list_open(world)) == (("True", "Applied"), [False])


async def test_a_record_that_has_just_expired_is_unreadable_by_the_certificates_date_too():
    world = await start_archive(keep_days=1, **VAULT)
    orders = world.writer.add_topic("orders")
    world.writer.append(orders, 0, [(KEY, b"ann")])
    world.chunks = (await commit(world)).chunks
    await world.writer.catalog.amend(ArchiveExpiry(first_commit=(await commit(world)).number))
    await world.writer.erase(orders, KEY)
    await finish_day(world)
    await await_destruction(world)
    assert await list_open(world) == [False]


async def test_an_earlier_topic_that_has_expired_with_its_name_is_unreadable_by_that_date_too():
    world = await make_world(**VAULT)
    await world.writer.catalog.amend(ArchiveExpiry(first_commit=world.writer.head.number))
    assert [topic.topic_id for topic in await world.writer.catalog.topics()] == [world.live]
    await erase(world)
    await finish_day(world)
    assert await list_open(world) == [False, False]


async def test_a_date_that_passes_while_the_archive_does_nothing_is_taken_back():
    world = await make_world(in_kafka=False)
    key = await erase(world)
    world.now += timedelta(days=2)
    await follow(world, key)
    assert world.condition(key, "Stalled") == ("True", "Expiring")
    assert "goneBy" not in list_certificates(world)[-1]["result"]


def change_part(world, key, **fields):
    """Change the archive's part of an Erasure's status. None removes a field."""
    part = world.status(key)["archives"][0] | fields
    world.merge(key, {"status": {"archives": [{name: value for name, value in part.items() if value is not None}]}})


@pytest.mark.parametrize("days_held", [0, 3])
@pytest.mark.parametrize("stored", [{"note": "in other words"}, {"delayedBy": None}], ids=["reworded", "by 0.4.0"])
async def test_the_end_of_a_hold_brings_one_new_date_which_is_taken_back_if_the_archive_does_nothing(stored, days_held):
    world = await make_world(in_kafka=False)
    key, hold = await erase(world), put_hold(world, TOPIC)
    await pass_days(world, days_held)
    assert (await follow(world, key))["delayedBy"] == "Hold"
    change_part(world, key, **stored)
    world.delete(hold)
    assert datetime.fromisoformat((await follow(world, key))["unreadableFrom"]) > world.now + timedelta(days=1)
    world.now += timedelta(days=3)
    for _ in range(2):
        part = await follow(world, key)
        assert (part.get("unreadableFrom"), part["delayedBy"]) == (None, "LateRewrite")


async def test_a_date_that_release_0_4_0_has_taken_back_from_a_late_archive_is_not_promised_again():
    world = await make_world(in_kafka=False)
    key = await erase(world)
    world.now += timedelta(days=2)
    late = await follow(world, key)
    change_part(world, key, delayedBy=None)
    assert await follow(world, key) == late


async def test_a_wait_for_locked_keyrings_from_release_0_4_0_keeps_its_date_and_needs_no_note():
    world = await make_world(in_kafka=False, keep_days=3, **LOCKED)
    key = await erase(world)
    await finish_day(world)
    waiting, certificates = await follow(world, key), list_certificates(world)
    change_part(world, key, delayedBy=None)
    world.restart()
    assert (await follow(world, key), list_certificates(world)) == (waiting, certificates)
    change_part(world, key, note="in other words")
    world.bucket().requests.clear()
    await follow(world, key)
    assert "delete" not in dict(world.bucket().requests)


async def leave_uncommitted_pack(writer, topic_id):
    """A pack with the erased key at offset 1, which no commit names."""
    ((key_id, secret),) = (await writer.repository.keyrings.ensure([topic_id], [writer.day])).items()
    pack, facts = PackBuilder(writer.repository.identity.archive_id, writer.day), {"min_ms": 0, "max_ms": 0, "epoch": 0}
    batch = make_batch([ArchivedRecord(KEY, b"ann", writer.now_ms, offset=1)])
    pack.add([batch], key_id, secret, place=PartitionId(topic_id, 0), first=1, end=2, records=1, **facts)
    return await pack.upload(writer.store)


async def test_each_certificate_excepts_a_pack_whose_record_no_commit_has():
    world = await make_world(in_kafka=False, **VAULT)
    world.chunks += await leave_uncommitted_pack(world.writer, world.live)
    key = await erase(world)
    await finish_day(world)
    await await_destruction(world)
    assert (await follow(world, key))["destroyed"]
    assert await list_open(world) == [False, True]
    first, last = (one["message"] for one in list_certificates(world))
    assert all("an interrupted archive writer uploaded but never committed" in message for message in (first, last))
    await pass_days(world, 14)
    assert await list_open(world) == [False, False]


async def test_packs_that_a_dead_writer_left_and_bases_of_later_days_are_unreadable_too():
    world = await start_archive(**VAULT)
    writer, orders = world.writer, world.writer.add_topic("orders")
    writer.append(orders, 0, [(BOB, b"bob")])
    await commit(world)
    writer.append(orders, 0, [(KEY, b"ann")])
    world.chunks = await leave_uncommitted_pack(writer, orders)
    world.now += timedelta(days=2)
    world.chunks += (await commit(world)).chunks
    await writer.erase(orders, KEY)
    await go_on(world, minutes=1)
    world.now += timedelta(hours=13)
    writer.copy_base(orders, 0, 0, 2)
    world.chunks += (await commit(world)).chunks
    await go_on(world, minutes=1)
    assert world.status(ARCHIVE)["erasures"]["done"] == 0
    await pass_days(world, 1)
    assert (world.status(ARCHIVE)["erasures"]["done"], await list_open(world)) == (1, [False] * 3)
    repository = await open_archive(world)
    assert [record.value for record in await read_archived(repository, orders, 0, newest_copy=True)] == [b"bob"]


async def test_the_operator_may_die_after_any_write_of_an_erasure_and_its_job_too():
    for writes in itertools.count():
        world = await make_world(in_kafka=False, **VAULT)
        key = put_erasure(world)
        await go_on(world, minutes=1)

        async def erase_and_rewrite(world=world, key=key):
            await run_to_end(world, key)
            await finish_day(world)

        was_killed = await survive_kill(world, writes, erase_and_rewrite())
        world.deliver(key)
        world.writer.head = (await open_archive(world)).catalog.head
        await run_to_end(world, key)
        await go_on(world, minutes=1)
        await go_on(world, days=1)
        await await_destruction(world)
        await follow(world, key)
        assert (read_phase(world, key), await list_open(world)) == ("Erased", [False]), writes
        assert await read_values(world, world.earlier) == [b"bob"]
        assert len((await open_archive(world)).catalog.amendments.erased) == 1
        assert not list_rewrite_jobs(world)
        if not was_killed:
            break
    assert writes > 15


async def test_an_erasure_from_a_backup_still_waits_for_the_destruction_of_its_keys():
    world = await make_world(in_kafka=False, **LOCKED)
    key = await erase(world)
    backup = world.get(key)
    world.delete(key, force=True)
    world.store(backup | {"metadata": backup["metadata"] | {"uid": "from-a-backup"}})
    await finish_day(world)
    await follow(world, key)
    assert (read_phase(world, key), await list_open(world)) == ("Expiring", [True])


async def test_a_second_erasure_of_a_key_waits_for_the_locks_that_the_first_waits_for():
    world = await make_world({"cleanup.policy": "delete"}, **LOCKED)
    first = await erase(world, name="first")
    await finish_day(world)
    second = await erase(world, name="second")
    await go_on(world, minutes=1)
    await go_on(world, days=1)
    assert world.condition(ARCHIVE, "ErasuresComplete") == ("True", "Applied")
    assert await list_open(world) == [True, True]
    assert (await follow(world, second))["unreadableFrom"] == (await follow(world, first))["unreadableFrom"]


async def test_an_erasure_that_is_deleted_before_the_bucket_took_its_amendment_certifies_no_hiding():
    world = await make_world(in_kafka=False)

    async def refuse(action, _):
        if action == "create":
            raise BucketUnreachableError("the bucket is full")

    key, world.bucket().before = put_erasure(world), refuse
    assert isinstance(await world.try_reconcile(key), BucketUnreachableError)
    world.delete(key)
    await world.settle(key)
    assert await read_values(world, world.earlier) == [b"bob", b"ann"]
    assert list_certificates(world)[-1]["message"].endswith("hides the key. Erase the key again")


async def test_a_bucket_from_a_copy_that_lacks_the_erasure_is_not_certified():
    world = await make_world(in_kafka=False)
    key = await erase(world)
    world.bucket().lose(max(name for name in world.bucket().objects if name.startswith("amendments")))
    world.now += timedelta(hours=1)
    await follow(world, key)
    assert world.condition(key, "Stalled") == ("True", "Expiring")
    assert "can't confirm that Archive main hides the key" in list_certificates(world)[-1]["message"]


async def test_a_key_that_is_erased_again_after_the_bucket_lost_its_amendment_waits_for_a_job_of_its_own():
    world = await make_world(in_kafka=False)
    before = dict(world.bucket().objects)
    await erase(world)
    await finish_day(world)
    for name in [name for name in world.bucket().objects if not name.startswith("commits/")]:
        world.bucket().lose(name)
    world.bucket().objects.update(before)
    world.restart()
    await world.settle(ARCHIVE)
    key = await erase(world, name="again")
    assert not (await follow(world, key)).get("destroyed")
    assert await list_open(world) == [True]


@pytest.mark.parametrize("is_result_stored", [True, False], ids=["after the Job's result", "before the Job's result"])
async def test_days_are_written_again_if_the_bucket_keeps_the_erased_key_but_loses_the_work_of_its_job(
    is_result_stored,
):
    world = await make_world(in_kafka=False)
    key = await erase(world)
    await go_on(world, minutes=1)
    world.now += timedelta(hours=13)
    await commit(world)
    await world.settle(ARCHIVE)
    before = dict(world.bucket().objects)
    assert await play_jobs(world)
    if is_result_stored:
        await world.settle(ARCHIVE)
        assert await list_open(world) == [False]
    world.bucket().objects.clear()
    world.bucket().objects.update(before)
    world.restart()

    for _ in ("before the Archive is reconciled", "afterwards"):
        assert not (await follow(world, key)).get("destroyed")
        await world.settle(ARCHIVE)
    assert await list_open(world) == [True]
    warnings = [message for _, reason, message in world.events if reason == "ArchiveDamaged"]
    assert ["Repeat all Erasures" in message for message in warnings] == ([True] if is_result_stored else [])

    await finish_day(world)
    await finish_day(world)
    assert await list_open(world) == [False]
    assert (await follow(world, key))["destroyed"]


def test_readers_hash_a_record_once_whichever_topics_had_just_expired_at_each_erasure():
    own = {PartitionId("orders", 0): 7}
    assert len({erase_key("e", KEY, {PartitionId(expired, 0): 0, **own}).salt for expired in "ab"}) == 1


async def test_an_archive_that_takes_up_the_topic_after_the_search_is_in_the_last_certificate():
    world = make_erasure_world({"cleanup.policy": "delete"}, ArchiveReconciler)
    await fill_topic(world)
    key = await erase(world)
    await start_archive(world)
    live = world.writer.add_topic(TOPIC, 3, topic_id=world.status(TOPIC_KEY)["topicId"])
    world.writer.append(live, 0, [(BOB, b"bob"), (KEY, b"ann")])
    await commit(world)
    lose_first_records(world)
    await world.settle(key)
    assert read_phase(world, key) == "Erased"
    assert [copy["where"] for copy in list_certificates(world)[-1]["copies"]] == ["Archive kafka/main"]


async def test_a_rehearsal_and_the_archive_that_it_came_from_are_copies_of_each_other():
    world = await make_world()
    restore = {"phase": "Completed", "startTime": f"{world.now - timedelta(days=1):%FT%TZ}", "kafkaId": "another"}
    other = world.put("MessagingCluster", "rehearsal", {"external": {"bootstrapServers": ["b:1"]}})
    world.merge(other, {"status": {"restore": restore | {"archiveId": world.status(ARCHIVE)["archiveId"]}}})
    world.merge(CLUSTER, {"status": {"restore": restore | {"archiveId": "f00"}}})
    await erase(world)
    places = {copy["where"] for copy in list_certificates(world)[-1]["copies"]}
    assert {f"topic {TOPIC} of MessagingCluster ns/rehearsal", "archive f00"} <= places


# Leaked keys


def ask_for_keys(world, text):
    world.merge(ARCHIVE, {"metadata": {"annotations": {REPLACE: text, "sluice.dev/keys-replaced-by": "ann"}}})


async def archive_two_days(**spec):
    world = await start_archive(**spec)
    world.orders, world.chunks = world.writer.add_topic("orders"), []
    for value in (b"yesterday", b"today"):
        world.now += timedelta(days=1)
        world.writer.append(world.orders, 0, [(KEY, value)])
        world.chunks += (await commit(world)).chunks
    return world


async def test_the_key_of_a_past_day_is_replaced_at_once_and_the_status_says_how_long_the_old_one_works():
    world = await archive_two_days(**VAULT, **LOCKED)
    ask_for_keys(world, f"topic orders {world.chunks[0].key.day} # INC-7")
    await go_on(world, minutes=1)
    await go_on(world, minutes=1)
    await await_destruction(world)
    assert await list_open(world) == [False, True]
    assert await read_values(world, world.orders) == [b"yesterday", b"today"]
    until = datetime.fromisoformat(world.chunks[0].key.day) + timedelta(days=14)
    assert world.condition(ARCHIVE, "KeysReplaced") == ("True", "Applied")
    assert f"their locks have ended. That is at {until:%FT%TZ}" in world.message(ARCHIVE, "KeysReplaced")
    (entry,) = (one for one in world.read_facts() if one["fact"] == "ArchiveKeysReplaced")
    assert (entry["by"], entry["message"]) == ("ann", world.message(ARCHIVE, "KeysReplaced"))
    world.writer.starts[world.orders, 0] = 2
    await pass_days(world, 14)
    assert not [name for name in world.bucket().objects if name.startswith(("packs", "listings"))]


async def test_a_replays_keys_are_taken_from_the_writer_at_once_and_todays_records_follow_after_midnight():
    world = await archive_two_days(**VAULT)
    meta, source = (
        {"namespace": "ns", "name": "history", "uid": "u", "resourceVersion": "1"},
        {"archive": {"name": "main"}},
    )
    spec = {"clusterRef": {"name": CLUSTER.name}, "source": {"topic": "orders", **source}}
    world.context.index.put({"kind": "ReplayJob", "metadata": meta, "spec": spec})
    ask_for_keys(world, "replay ns/history")
    await go_on(world, minutes=1)
    today = world.chunks[1].key
    assert list(await world.writer.repository.keyrings.ensure([world.orders], [today.day])) == [
        today._replace(number=2)
    ]
    assert world.condition(ARCHIVE, "KeysReplaced") == ("False", "Progressing")
    await go_on(world, hours=13)
    await await_destruction(world)
    assert await list_open(world) == [False, False]
    await assert_sound(world)


async def test_keys_of_a_second_leak_are_taken_from_the_writer_while_the_first_waits_for_midnight():
    world = await archive_two_days(**VAULT)
    keyrings = world.writer.repository.keyrings
    ask_for_keys(world, "topic orders")
    await go_on(world, minutes=1)
    ask_for_keys(world, "topic ordres")
    await go_on(world, minutes=1)
    assert "Correct the name" in world.message(ARCHIVE, "KeysReplaced")
    ask_for_keys(world, "index")
    for _ in range(3):
        await go_on(world, minutes=1)
    assert list(await keyrings.index_keys()) == [1, 2]
    assert "new keys for a second request" in world.message(ARCHIVE, "KeysReplaced")
    await go_on(world, hours=13)
    await go_on(world, minutes=1)
    await await_destruction(world)
    assert await list_open(world) == [False, False]
    assert world.condition(ARCHIVE, "KeysReplaced") == ("True", "Applied")
    assert [one["request"] for one in world.read_facts() if one["fact"] == "ArchiveKeysReplaced"] == [
        "index",
        "topic orders",
    ]
    await assert_sound(world)


async def test_new_keys_destroy_no_erased_record_of_a_held_topic():
    world = await archive_two_days(**VAULT)
    await world.writer.catalog.amend(erase_key("an-erasure", KEY, {PartitionId(world.orders, 0): 1}))
    put_hold(world, "orders")
    ask_for_keys(world, "topic orders")
    await finish_day(world)
    await go_on(world, minutes=1)
    await await_destruction(world)
    assert await list_open(world) == [True, False]


async def test_a_hold_keeps_the_previous_pack_of_an_erased_record_beyond_keep():
    world = await archive_two_days(keep_days=2)
    await world.writer.catalog.amend(erase_key("an-erasure", KEY, {PartitionId(world.orders, 0): 1}))
    put_hold(world, "orders")
    ask_for_keys(world, "topic orders")
    await pass_days(world, 6)
    assert world.chunks[0].pack.name in world.bucket().objects
    assert await can_open(world, world.chunks[0])


async def test_the_index_key_is_replaced_and_a_wrong_request_gets_its_remedy():
    world = await archive_two_days()
    for text, remedy in (("topic ordres", "Correct the name"), ("replay ns/x", "Use topic NAME"), ("all", "or index")):
        ask_for_keys(world, text)
        await go_on(world, minutes=1)
        assert remedy in world.message(ARCHIVE, "KeysReplaced")
    ask_for_keys(world, "index")
    await go_on(world, minutes=1)
    await go_on(world, minutes=1)
    assert list(await world.writer.repository.keyrings.index_keys()) == [1, 2]
    assert "The old index key can't decrypt records" in world.message(ARCHIVE, "KeysReplaced")


def test_days_of_a_request_may_come_in_any_order():
    assert parse_key_request(" topic a 2027-02-01  2027-01-31#why") == KeyRequest("a", "", "2027-01-31", "2027-02-01")
    with pytest.raises(ValueError, match="Write dates like 2027-01-31"):
        parse_key_request("topic a 31.1.2027")


async def test_a_framed_key_is_hidden_under_ids_that_only_the_archive_has():
    world = await make_world()
    world.merge(TOPIC_KEY, {"spec": {"schema": {"format": "Avro", "definition": '"long"', "keyFraming": "Confluent"}}})
    framed = [b"\0" + number.to_bytes(4) + b"ann" for number in range(1, 4)]
    write_record(world, 0, framed[0])
    earlier = world.writer.add_topic(TOPIC)
    for one in framed[1:]:
        world.writer.append(earlier, 0, [(one, b"ann"), (one + b"a", b"anna")])
        await commit(world)
    key = await erase(world, key=framed[0])
    assert read_phase(world, key) == "ValuesErased"
    assert await read_values(world, earlier) == [b"anna", b"anna"]
    await finish_day(world)
    assert world.condition(ARCHIVE, "ErasuresComplete") == ("True", "Applied")
    await assert_sound(world)
