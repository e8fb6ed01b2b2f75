"""The Jobs that rewrite days for Erasures and for leaked keys: when they start, and what their results change."""

import json
from datetime import timedelta

import pytest

from harness.simulated_engine.archive_aging import ARCHIVE, VAULT, list_rewrite_jobs, play_jobs, put_hold
from sluice.api.archive import KEYS_REPLACED_BY, REPLACE_KEYS_ANNOTATION
from sluice.api.reasons import Reason
from sluice.archive.errors import BucketRefusedError
from sluice.engine.archive.key_replacement import ErasedRecordsStep, LeakedKeysStep, end_finished_rewrite
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.plan.archive.vault_key_version_schedule import UNHURRIED_MS, KeyDestruction
from sluice.plan.topic.requesters import NOT_RECORDED
from tests.unit.engine.archive.archives import end_pod, put_pod, read_volume
from tests.unit.engine.archive.scans import (
    annotate,
    commit_later,
    fail_requests,
    format_from_now,
    has_previous_keyrings,
    make_scan,
    run_step,
    set_status,
    start_with_topics,
)

ERASE, REKEY = ErasedRecordsStep(), LeakedKeysStep()
APPLIED, PROGRESSING = ("True", "Applied"), ("False", "Progressing")
TO_REWRITE = {"hours": 12, "minutes": 10}
"""From noon until the writer no longer uses that day's keys."""


async def advance(world, step):
    condition = await run_step(world, step)
    return condition and (condition.status, condition.reason)


def read_state(world, *fields, of="erasures"):
    return tuple(map(world.status(ARCHIVE)[of].get, fields))


def read_replacement(world, *fields):
    return read_state(world, *fields, of="keyReplacement")


def read_arguments(world):
    (job,) = list_rewrite_jobs(world)
    arguments = json.loads(read_volume(world, job, "task")["task.json"])["arguments"]
    assert arguments.pop("rootKey") == world.resource(ARCHIVE).spec.encryption.confirmed_copy
    return arguments


def has_no_job(world):
    return not list_rewrite_jobs(world) and "rewriting" not in world.status(ARCHIVE)


def report_result(world, **result):
    usual = {"again": False, "lastAmendment": {"number": 0, "hash": ""}}
    end_pod(world, *list_rewrite_jobs(world), 0, {"result": usual | result})


def fail_job(world):
    (job,) = list_rewrite_jobs(world)
    failed = {"type": "Failed", "status": "True", "reason": "BackoffLimitExceeded", "message": "too often"}
    world.kubernetes.merge("Job", "kafka", job["metadata"]["name"], {"status": {"conditions": [failed]}})


def request(world, text):
    annotate(world, {REPLACE_KEYS_ANNOTATION: text})


async def start_job(world, step):
    await advance(world, step)
    await commit_later(world, **TO_REWRITE)
    await advance(world, step)


async def start_erasing(*topics, **spec):
    """A running Job for an erased key in each topic. The hash of each Erasure is the topic's name."""
    world = await start_with_topics(*topics, **spec)
    for topic in topics:
        await world.writer.erase(topic, b"ann", topic)
    await start_job(world, ERASE)
    return world


async def list_keys(world):
    return [(key.topic_id, key.number) for key in await world.keyrings.list_keys(world.writer.names)]


async def test_the_steps_do_nothing_without_a_request_and_wait_while_the_writer_may_have_old_keys():
    world = await start_with_topics("orders")

    async def run_without_keys(step):
        scan = await make_scan(world)
        scan.has_writer_keys = False
        return await step.run(scan)

    assert [await run_without_keys(step) for step in (ERASE, REKEY)] == [{}, {}]
    await world.writer.erase("orders", b"ann")
    request(world, "topic orders")
    for step in (ERASE, REKEY):
        with pytest.raises(WaitingError):
            await run_without_keys(step)
    await advance(world, REKEY)
    request(world, None)
    with pytest.raises(WaitingError):
        await run_without_keys(REKEY)


async def test_one_job_removes_the_keys_that_were_erased_before_midnight_once_both_clocks_have_passed_it():
    world = await start_with_topics("orders")
    after = format_from_now(world, **TO_REWRITE)
    for key in (b"ann", b"bob"):
        await world.writer.erase("orders", key)
        assert await advance(world, ERASE) == PROGRESSING
    await commit_later(world, hours=12, minutes=9, seconds=59)
    await world.writer.erase("orders", b"too late")

    world.now += timedelta(seconds=1)
    await advance(world, ERASE)
    assert has_no_job(world), "the writer has no commit from that time yet"
    await commit_later(world)
    world.now -= timedelta(seconds=1)
    await advance(world, ERASE)
    assert has_no_job(world), "the writer's clock may be ahead"
    world.now += timedelta(seconds=1)
    assert await advance(world, ERASE) == PROGRESSING

    assert (read_state(world, "after", "due"), world.status(ARCHIVE)["rewriting"]) == ((after, 2), "erase")
    assert read_arguments(world) == {"erasures": [0, 1], "open_day": after[:10]}
    report_result(world)
    await advance(world, ERASE)
    assert (read_state(world, "done", "after", "damaged"), has_no_job(world)) == ((2, None, None), True)
    await advance(world, ERASE)
    await commit_later(world, days=1)
    await advance(world, ERASE)
    assert read_arguments(world)["erasures"] == [2]


async def test_a_failed_job_is_reported_until_a_later_one_has_removed_everything():
    world = await start_erasing("orders")
    fail_job(world)

    assert await advance(world, ERASE) == ("False", "WorkerFailed")
    assert (read_state(world, "after"), has_no_job(world)) == ((format_from_now(world, hours=1),), True)
    assert world.find_events("WorkerFailed")

    for again, done, condition in ((True, 0, ("False", "WorkerFailed")), (False, 1, APPLIED)):
        await advance(world, ERASE)
        await commit_later(world, days=1)
        await advance(world, ERASE)
        report_result(world, again=again)
        assert (await advance(world, ERASE), read_state(world, "done", "after")) == (condition, (done, None))
    await advance(world, ERASE)
    assert (read_state(world, "after"), world.find_events("ArchiveDamaged")) == ((None,), [])


@pytest.mark.parametrize("step", [ERASE, REKEY], ids=["erasure", "leak"])
async def test_a_job_whose_pod_does_not_start_is_named_in_the_condition_and_blocks_the_other_job(step):
    world = await start_with_topics("orders")
    await world.writer.erase("orders", b"ann")
    request(world, "topic orders")
    other = REKEY if step is ERASE else ERASE
    await advance(world, other)
    await start_job(world, step)
    (job,) = list_rewrite_jobs(world)
    put_pod(world, job, "Pending", {"waiting": {"reason": "ImagePullBackOff"}})
    await commit_later(world, hours=1)

    condition = await run_step(world, step)

    assert (condition.status, condition.reason) == PROGRESSING
    assert job["metadata"]["name"] in condition.message
    assert (await advance(world, other), list_rewrite_jobs(world)) == (PROGRESSING, [job])


async def test_a_job_whose_last_amendment_is_not_in_the_bucket_runs_again():
    world = await start_erasing("orders")
    report_result(world, lastAmendment={"number": 2, "hash": "of another bucket"})

    assert await advance(world, ERASE) == PROGRESSING
    assert (read_state(world, "done"), list_rewrite_jobs(world)) == ((0,), [])


@pytest.mark.parametrize("is_from_old_release", [False, True])
async def test_a_job_that_ends_during_a_reconciliation_has_its_keys_destroyed_and_its_work_noted(is_from_old_release):
    world = await start_erasing("orders")
    scan = await make_scan(world)
    (job,) = await play_jobs(world)
    if is_from_old_release:
        world.kubernetes.delete("Pod", "kafka", f"pod-{job['metadata']['uid']}", force=True)
        report_result(world)

    await ERASE.run(scan)

    assert (await list_keys(world), has_previous_keyrings(world)) == ([("orders", 2)], False)
    assert world.status(ARCHIVE)["lastAmendment"]["number"] == (await world.writer.catalog.refresh_amendments()).count


async def test_keyrings_that_cannot_be_deleted_do_not_keep_a_job_from_finishing():
    world = await start_erasing("orders")
    await play_jobs(world)
    fail_requests(world, "delete", "keys", BucketRefusedError("access denied"))

    assert (await advance(world, ERASE), await list_keys(world)) == (APPLIED, [("orders", 2)])


async def test_an_erased_key_of_a_held_topic_needs_no_further_job_until_the_hold_is_released():
    world = await start_erasing("orders", "clicks")
    hold = put_hold(world, "orders")
    await advance(world, ERASE)
    assert read_arguments(world)["erasures"] == [1]
    report_result(world)
    for _ in range(2):
        assert await advance(world, ERASE) == PROGRESSING
        assert read_state(world, "done", "held", "after") == (2, [0], None)

    world.delete(hold)
    await advance(world, ERASE)
    hold = put_hold(world, "orders")
    await commit_later(world, days=1)
    await advance(world, ERASE)
    assert read_arguments(world)["erasures"] == [], "a Job that is scheduled runs, so that its time doesn't remain"

    world.delete(hold)
    await advance(world, ERASE)
    assert read_arguments(world)["erasures"] == [0]
    report_result(world)
    assert (await advance(world, ERASE), read_state(world, "held")) == (APPLIED, ([],))


async def test_a_hold_that_arrives_just_before_the_destruction_keeps_the_old_key_and_postpones_its_erasure():
    world = await start_erasing("orders", "clicks")
    await play_jobs(world)
    scan = await make_scan(world)

    async def hold(*_):
        world.bucket().before = None
        put_hold(world, "orders")

    world.bucket().before = hold
    await ERASE.run(scan)

    assert await list_keys(world) == [("clicks", 2), ("orders", 1), ("orders", 2)]
    assert read_state(world, "done", "held") == (2, [0])


@pytest.mark.parametrize(
    ("topics", "held", "finished"), [(["clicks"], [1], {"orders", "visits"}), (None, [0, 1, 2], set())]
)
async def test_only_erasures_that_no_unreadable_object_blocks_schedule_a_destruction_in_vault(topics, held, finished):
    world = await start_erasing("orders", "clicks", "visits", **VAULT)
    await world.writer.replace_key(world.chunks[0].key)
    unreadable = {"objects": ["packs/lost"], "count": 1, "error": "lost", "topics": topics}
    report_result(world, unreadable=unreadable, damagedTopics=["clicks", "visits"])

    assert await advance(world, ERASE) == ("False", "ArchiveDamaged")

    assert read_state(world, "held", "damaged") == (held, [1, 2])
    assert len(world.find_events("ArchiveDamaged")) == 1
    due_ms = int((world.now + timedelta(days=1)).timestamp()) * 1000 if finished else None
    assert await world.keyrings.read_destruction() == (1, KeyDestruction(1, due_ms, frozenset(finished)))


@pytest.mark.parametrize(
    ("task", "hours", "is_complete", "is_ended"),
    [
        ("erase", 0, False, False),
        ("erase", 1, False, True),
        ("erase", None, False, True),
        ("rekey", 0, False, False),
        ("rekey", 0, True, True),
        ("unknown", 0, False, True),
    ],
)
async def test_a_job_is_cleaned_up_if_its_result_was_stored_before_the_operator_died(
    task, hours, is_complete, is_ended
):
    world = await start_with_topics()
    after = None if hours is None else format_from_now(world, hours=hours)
    replacement = {"request": "x", "by": "y", "after": after, "completionTime": after if is_complete else None}
    set_status(
        world,
        rewriting=task,
        **({"keyReplacement": replacement} if task == "rekey" else {"erasures": {"after": after}}),
    )

    await end_finished_rewrite(await make_scan(world))

    assert has_no_job(world) == is_ended


async def test_leaked_keys_of_closed_days_are_replaced_immediately_and_vault_destroys_them_after_a_backup():
    world = await start_with_topics("orders", "clicks", **VAULT)
    days = [format_from_now(world, days=number)[:10] for number in range(-1, 3)]
    await world.keyrings.ensure(["orders"], days)
    await commit_later(world, days=2)
    text = f"topic orders {days[1]} {days[2]}"
    annotate(world, {REPLACE_KEYS_ANNOTATION: text, KEYS_REPLACED_BY: "ann"})

    assert await advance(world, REKEY) == PROGRESSING
    assert read_arguments(world) == {
        "topic_ids": ["orders"],
        "first_day": days[1],
        "last_day": days[2],
        "open_day": days[3],
    }
    assert world.status(ARCHIVE)["rewriting"] == "rekey"
    await play_jobs(world)
    put_hold(world, "orders")
    assert await advance(world, REKEY) == APPLIED

    assert [number for _, number in await list_keys(world)] == [1, 1, 2, 2, 1], "a hold keeps no leaked key"
    assert (await world.keyrings.read_destruction())[1] == KeyDestruction(1, world.bucket().clock() + UNHURRIED_MS)
    assert read_replacement(world, "completionTime") == (format_from_now(world),)
    (entry,) = (entry for entry in world.read_facts() if entry["fact"] == "ArchiveKeysReplaced")
    assert (entry["request"], entry["by"], entry["archiveId"]) == (text, "ann", world.status(ARCHIVE)["archiveId"])
    assert entry["message"] == (await run_step(world, REKEY)).message
    assert has_no_job(world)
    request(world, None)
    assert await advance(world, REKEY) == APPLIED


@pytest.mark.parametrize(("held", "is_given_up"), [("orders", False), ("clicks", True)])
async def test_a_leak_gives_up_lost_objects_only_outside_held_topics_and_a_failed_job_is_repeated(held, is_given_up):
    world = await start_with_topics("orders", "clicks", allowMissing=["packs/"])
    put_hold(world, held)
    request(world, "topic orders")
    await advance(world, REKEY)
    assert read_replacement(world, "after", "by") == (format_from_now(world, **TO_REWRITE), NOT_RECORDED)
    assert (await list_keys(world), has_no_job(world)) == ([("clicks", 1), ("orders", 1), ("orders", 2)], True)
    await commit_later(world, **TO_REWRITE)
    await advance(world, REKEY)
    assert read_arguments(world).get("allow_missing") == (["packs/"] if is_given_up else None)

    fail_job(world)
    condition = await run_step(world, REKEY)

    assert (condition.status, "too often" in condition.message) == ("False", True)
    assert (read_replacement(world, "after"), has_no_job(world)) == ((format_from_now(world, hours=1),), True)


@pytest.mark.parametrize(("second", "queued"), [("topic clicks", "topic clicks"), ("topic unknown", None)])
async def test_a_second_request_waits_for_the_first_and_keeps_the_condition_false(second, queued):
    world = await start_with_topics("orders", "clicks")
    request(world, "topic orders")
    await advance(world, REKEY)
    await advance(world, REKEY)
    assert read_replacement(world, "nextRequest") == (None,)
    request(world, second)
    await start_job(world, REKEY)
    assert read_replacement(world, "request", "nextRequest") == ("topic orders", queued)
    assert (("clicks", 2) in await list_keys(world)) == bool(queued)
    await play_jobs(world)

    condition = await run_step(world, REKEY)

    assert (condition.status, second in condition.message) == ("False", not queued)
    assert read_replacement(world, "completionTime") == (format_from_now(world),)
    if queued:
        await advance(world, REKEY)
        assert read_replacement(world, "request", "topicIds", "nextRequest") == (second, ["clicks"], None)


async def test_each_request_for_the_index_key_replaces_it_once_and_has_its_own_audit_entry():
    world = await start_with_topics()

    for text in ("index", "index", "index # again"):
        request(world, text)
        assert await advance(world, REKEY) == APPLIED

    assert (sorted(await world.keyrings.index_keys()), world.facts.count("ArchiveKeysReplaced")) == ([1, 2, 3], 2)


@pytest.mark.parametrize(
    ("source", "topic_ids"),
    [({"topic": "orders"}, ["orders"]), ({"topics": [{"topic": "clicks"}, {"topic": "visits"}]}, ["clicks", "visits"])],
)
async def test_a_request_for_a_replay_covers_all_topics_that_it_reads(source, topic_ids):
    world = await start_with_topics("orders", "clicks", "visits")
    world.put("ReplayJob", "refill", {"source": {"archive": {"name": "main"}, **source}})
    request(world, "replay ns/refill")

    await advance(world, REKEY)

    assert read_replacement(world, "topicIds") == (topic_ids,)


@pytest.mark.parametrize("text", ["everything", "topic orders 2001-01-01", "replay ns/unknown", "replay ns/from-kafka"])
async def test_a_request_that_matches_no_key_is_rejected_and_replaces_nothing(text):
    world = await start_with_topics("orders")
    world.put("ReplayJob", "from-kafka", {"source": {"topic": "orders"}})
    request(world, text)

    with pytest.raises(UserError) as raised:
        await advance(world, REKEY)

    assert (raised.value.reason, await list_keys(world)) == (Reason.INVALID_SPEC, [("orders", 1)])
