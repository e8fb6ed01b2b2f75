"""An archive's expiry, its holds, its locks and ``atMost``, over many days."""

import itertools
import json
import re
from datetime import timedelta

import pytest

from harness.simulated_engine.archive_aging import (
    ARCHIVE,
    DAY_MS,
    LOCKED,
    VAULT,
    assert_sound,
    can_open,
    commit,
    go_on,
    open_archive,
    pass_days,
    put_hold,
    read_values,
    start_archive,
    survive_kill,
)
from harness.simulated_engine.world import CLUSTER, World
from sluice.api.retention_hold import RetentionHoldSpec
from sluice.archive.erased_keys import erase_key
from sluice.archive.format.packs import PackBuilder
from sluice.engine.archive import expiry
from sluice.engine.archive.reconciler import ArchiveReconciler
from sluice.engine.hold.reconciler import RetentionHoldReconciler
from sluice.engine.hold.refusal import check_hold_topics
from sluice.engine.runtime.import_requests import add_archives
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.hold.deny_acls import topic_deny_acls
from sluice.plan.topic.retention_report import KeptLimits, KeptTopic, RetentionFacts
from tests.unit.engine.archive.expiry import ON_TIME, archive_old_records, put_limited_topic


def list_objects(world, folder):
    return sorted(name for name in world.bucket().objects if name.startswith(folder))


@pytest.mark.parametrize("spec", [{}, VAULT, LOCKED, VAULT | LOCKED])
async def test_records_stay_for_keep_and_are_gone_with_their_commits_within_four_more_days(spec):
    world = await start_archive(keep_days=3, **spec)
    (orders,), (chunk,) = await archive_old_records(world, "orders")
    await PackBuilder("dead writer", world.writer.day).upload(world.writer.store)
    await pass_days(world, 2)
    assert await read_values(world, orders) == [b"old"]
    world.writer.append(orders, 0, [b"new"])
    await pass_days(world, 2)
    assert await read_values(world, orders) == [b"new"]
    await pass_days(world, 2)
    assert not await can_open(world, chunk)
    assert not list_objects(world, f"packs/{chunk.key.day}")
    assert int(list_objects(world, "commits")[0][-20:]) == (await open_archive(world)).catalog.first_commit > 1
    await assert_sound(world)


async def test_the_newest_restore_point_keeps_what_kafka_still_has_until_there_is_a_base():
    world = await start_archive(keep_days=2)
    (orders, customers), _ = await archive_old_records(world, "orders", "customers")
    world.writer.starts[customers, 0] = 0
    await pass_days(world, 6)
    assert [await read_values(world, topic) for topic in (orders, customers)] == [[], [b"old"]]
    assert "topic customers haven't expired, because the newest restore point" in world.message(ARCHIVE, ON_TIME)
    world.writer.copy_base(customers, 0, 0, 1)
    await pass_days(world, 1)
    assert world.condition(ARCHIVE, ON_TIME) == ("True", "Kept")
    assert await read_values(world, customers) == [b"old"]


async def test_the_newest_restore_point_never_expires_and_stays_locked():
    world = await start_archive(keep_days=2, **LOCKED)
    orders = world.writer.add_topic("orders")
    world.writer.append(orders, 0, [b"old"])
    point = await commit(world)
    for _ in range(12):
        world.now += timedelta(days=1)
        await commit(world, point=False)
        await world.settle(ARCHIVE)
        assert await world.writer.store.locked_until(point.chunks[0].pack.name) > world.bucket().clock()
    assert (await (await open_archive(world)).catalog.find_point()).number == point.number
    assert await read_values(world, orders) == [b"old"]
    assert "the newest restore point is older than spec.keep" in world.message(ARCHIVE, ON_TIME)


@pytest.mark.parametrize("by", ["object", "acl"])
async def test_a_hold_keeps_and_locks_all_incarnations_of_its_topic_and_no_other_topic(by):
    world = await start_archive(keep_days=2, **VAULT, **LOCKED)
    (gone, orders, clicks), chunks = await archive_old_records(world, "orders", "orders", "clicks")
    world.writer.delete_topic(gone)
    hold, acls = put_hold(world, "orders" if by == "object" else "other"), topic_deny_acls("orders", ["Delete"])
    world.add_acls(acls if by == "acl" else [])
    await pass_days(world, 12)
    assert [await read_values(world, topic) for topic in (gone, orders, clicks)] == [[b"old"], [b"old"], []]
    assert [await can_open(world, chunk) for chunk in chunks] == [True, True, False]
    for name in (chunks[0].pack.name, list_objects(world, "commits")[0], list_objects(world, "amendments")[0]):
        assert await world.writer.store.locked_until(name) > world.bucket().clock(), name
    assert "older records of topic orders haven't expired" in world.message(ARCHIVE, ON_TIME)
    await assert_sound(world)
    world.delete(hold)
    world.remove_acls(acls if by == "acl" else [])
    await pass_days(world, 1)
    assert await read_values(world, orders) == [b"old"]
    assert "because their Compliance locks were extended until" in world.message(ARCHIVE, ON_TIME)
    await pass_days(world, 7)
    assert await read_values(world, orders) == []
    assert not list_objects(world, "packs")


async def test_the_acls_that_protect_sluices_own_topics_do_not_delay_their_expiry():
    world = await start_archive(keep_days=2)
    (audit,), _ = await archive_old_records(world, "sluice-replay-audit")
    world.add_acls(topic_deny_acls("sluice-replay-audit", ["Delete"]))
    await pass_days(world, 4)
    assert await read_values(world, audit) == []
    assert world.condition(ARCHIVE, ON_TIME) == ("True", "Kept")


async def test_the_locks_of_more_amendments_are_extended_than_fit_between_two_openings_of_the_archive():
    world = await start_archive(keep_days=2, **LOCKED)
    for number in range(110):
        await world.writer.catalog.amend(erase_key(f"erasure-{number}", b"key", {}))
    for _ in range(2):
        await go_on(world, minutes=6)
    until = await world.writer.store.locked_until(list_objects(world, "amendments")[-1])
    assert until > world.bucket().clock() + 14 * DAY_MS


async def test_a_running_replay_keeps_its_topic_and_a_running_restore_everything():
    world = await start_archive(keep_days=2)
    (orders, clicks), _ = await archive_old_records(world, "orders", "clicks")
    archive_id = world.status(ARCHIVE)["archiveId"]
    other = world.put("MessagingCluster", "rehearsal", {"external": {"bootstrapServers": ["b:1"]}})
    world.merge(other, {"status": {"restore": {"phase": "Running", "archiveId": archive_id}}})
    await pass_days(world, 4)
    assert await read_values(world, clicks) == [b"old"]
    assert "ns/rehearsal is being restored" in world.message(ARCHIVE, ON_TIME)
    world.delete(other)
    plan = {"archive": {"id": archive_id}, "sourceTopicId": orders}
    status = {"phase": "Running", "startTime": "2027-01-01T00:00:00Z", "plan": plan}
    meta = {"namespace": "ns", "name": "history", "uid": "u", "resourceVersion": "1"}
    spec = {"clusterRef": {"name": CLUSTER.name, "namespace": CLUSTER.namespace}}
    world.context.index.put({"kind": "ReplayJob", "metadata": meta, "spec": spec, "status": status})
    await pass_days(world, 1)
    assert [await read_values(world, topic) for topic in (orders, clicks)] == [[b"old"], []]
    assert "ReplayJob ns/history is reading them" in world.message(ARCHIVE, ON_TIME)


async def test_a_clock_that_jumps_expires_nothing_even_if_the_writer_shares_it():
    world = await start_archive()
    (orders,), _ = await archive_old_records(world, "orders")
    await go_on(world, days=365)
    await go_on(world, hours=23)
    assert await read_values(world, orders) == [b"old"]
    assert "Correct the clock" in world.message(ARCHIVE, ON_TIME)
    assert world.find_events("ExpiryDelayed")


async def test_nothing_expires_while_the_writer_is_silent_or_the_archive_follows_another_kafka():
    world = await start_archive(keep_days=2)
    (orders,), _ = await archive_old_records(world, "orders")
    await commit(world)
    for _ in range(4):
        world.now += timedelta(days=1)
        await world.settle(ARCHIVE)
    assert "writer isn't creating restore points" in world.message(ARCHIVE, ON_TIME)
    await world.writer.catalog.amend(NewTimeline(2, "another"))
    for _ in range(4):
        world.now += timedelta(days=1)
        await commit(world)
        assert (await world.try_reconcile(ARCHIVE)).reason == "OtherTimeline"
    assert await read_values(world, orders) == [b"old"]


async def test_a_shorter_keep_needs_its_confirmation():
    world = await start_archive()
    (orders,), _ = await archive_old_records(world, "orders")
    world.put_archive(keep="1d", allowShorterKeep="2d")
    await pass_days(world, 3)
    assert await read_values(world, orders) == [b"old"]
    assert "set spec.allowShorterKeep: 1d. Until then, records are kept for 10d" in world.message(ARCHIVE, ON_TIME)
    world.put_archive(keep="1d", allowShorterKeep="24h")
    await pass_days(world, 1)
    assert await read_values(world, orders) == []
    assert "RetentionShortened" in world.facts


async def test_an_archive_that_is_applied_anew_with_a_shorter_keep_needs_the_confirmation_too():
    world = await start_archive()
    (orders,), _ = await archive_old_records(world, "orders")
    await pass_days(world, 1)
    world.delete(ARCHIVE)
    await world.settle(ARCHIVE)
    world.put_archive(keep="1d")
    await pass_days(world, 3)
    assert await read_values(world, orders) == [b"old"]
    assert "set spec.allowShorterKeep: 1d. Until then, records are kept for 10d" in world.message(ARCHIVE, ON_TIME)


async def test_a_shorter_keep_without_confirmation_shortens_no_lock():
    world = await start_archive(**LOCKED)
    world.put_archive(keep="1d", **LOCKED)
    await go_on(world, minutes=1)
    plans = [json.dumps(world.get(key)["data"]) for key in world.find_keys("ConfigMap")]
    assert {seconds for plan in plans for seconds in re.findall(r"keep_seconds\D+(\d+)", plan)} == {"864000"}
    assert (await world.context.archives.read_access(world.resource(ARCHIVE))).lock == world.lock


async def test_a_hold_may_name_a_topic_that_only_the_archive_has_and_says_what_it_keeps():
    world = await start_archive(World(ArchiveReconciler, RetentionHoldReconciler), keep_days=1)
    world.kafka.create_topic("clicks")
    (orders,), _ = await archive_old_records(world, "orders")

    async def admit(*topics):
        spec = RetentionHoldSpec(cluster_ref={"name": CLUSTER.name}, topics=list(topics), reason="a lawsuit")
        return await check_hold_topics(world.context, spec, CLUSTER.namespace)

    assert [(await admit(*topics)).refused for topics in (["orders"], ["ordres"])] == [False, True]
    mixed = await admit("orders", "clicks")
    assert mixed.refused
    assert "a separate RetentionHold" in mixed.message
    hold = put_hold(world, "orders")
    assert "protects only the archived records" in (await world.try_reconcile(hold)).message
    await pass_days(world, 3)
    assert await read_values(world, orders) == [b"old"]


async def test_without_the_right_to_delete_the_status_says_what_stays():
    world = await start_archive(keep_days=2)
    world.context.archives.open_store = lambda _, lock: world.bucket().open(lock, may_delete=False)
    world.context.archives.forget(ARCHIVE)
    (orders,), _ = await archive_old_records(world, "orders")
    await pass_days(world, 6)
    assert await read_values(world, orders) == []
    assert world.condition(ARCHIVE, ON_TIME) == ("False", "ExpiryDelayed")
    assert "spec.storage.operatorSecretName" in world.message(ARCHIVE, ON_TIME)
    assert world.condition(ARCHIVE) == ("True", "Ready")


async def test_the_operator_may_die_after_any_write_of_an_expiry():
    for writes in itertools.count():
        world = await start_archive(keep_days=1, **VAULT)
        (orders, _), chunks = await archive_old_records(world, "orders", "clicks")
        put_hold(world, "orders")
        await go_on(world, days=2)
        await go_on(world, days=1)

        async def expire(world=world):
            for hours in (24, 2):
                world.now += timedelta(hours=hours)
                await world.settle(ARCHIVE)

        was_killed = await survive_kill(world, writes, expire())
        await assert_sound(world)
        await pass_days(world, 1)
        assert await read_values(world, orders) == [b"old"]
        assert not await can_open(world, chunks[1])
        if not was_killed:
            break
    assert writes > 5


async def test_a_topic_is_archived_only_within_its_at_most_and_both_objects_say_why():
    world = await start_archive()
    topic = put_limited_topic(world, "28d")
    await world.settle(topic)
    await go_on(world, minutes=1)
    await world.settle(topic)
    why = "Set atMost: 29d or more, or archive it with keep: 9d or less"
    assert why in world.message(ARCHIVE, "AllTopicsArchived")
    assert why in world.message(topic, "Archived")
    put_limited_topic(world, "29d")
    await world.settle(topic)
    await go_on(world, minutes=1)
    await world.settle(topic)
    assert world.condition(ARCHIVE, "AllTopicsArchived") == ("True", "Applied")
    assert "Archived" not in [condition["type"] for condition in world.status(topic)["conditions"]]


async def test_an_at_most_that_comes_after_records_were_archived_is_reported_until_they_have_expired():
    world = await start_archive(keep_days=3)
    await archive_old_records(world, "visits")
    topic = put_limited_topic(world, "8d")
    await world.settle(topic)
    await go_on(world, minutes=1)
    await world.settle(topic)
    assert world.condition(topic, "CeilingKept") == ("False", "ExpiryDelayed")
    await pass_days(world, 5)
    assert "beyondAtMost" not in world.status(ARCHIVE)


async def test_the_retention_report_counts_the_time_in_the_archive():
    world = await start_archive()
    await archive_old_records(world, "orders")
    kept = KeptTopic(
        keeps="1d",
        shortest_ms=DAY_MS,
        longest_ms=2 * DAY_MS,
        oldest_ms=None,
        limits=KeptLimits(retention_ms=None, retention_bytes=None, compacted=False),
    )
    facts = RetentionFacts(topics={"orders": kept, "clicks": kept})
    topics = (await add_archives(world.context, CLUSTER, facts)).topics
    assert (topics["orders"].keeps, topics["orders"].longest_ms) == ("1d; Archive main 10d", 16 * DAY_MS)
    assert topics["clicks"] == kept
    world.bucket().unreachable = True
    assert (await add_archives(world.context, CLUSTER, facts)).topics["clicks"].longest_ms is None


async def test_a_restore_that_begins_while_the_expiry_reads_the_bucket_keeps_everything(monkeypatch):
    world = await start_archive(keep_days=2)
    (orders,), _ = await archive_old_records(world, "orders")
    other = world.put("MessagingCluster", "rehearsal", {"external": {"bootstrapServers": ["b:1"]}})
    find = expiry.find_commits_for_points

    async def begin_restore(*arguments):
        restore = {"phase": "Running", "archiveId": world.status(ARCHIVE)["archiveId"]}
        world.merge(other, {"status": {"restore": restore}})
        return await find(*arguments)

    monkeypatch.setattr(expiry, "find_commits_for_points", begin_restore)
    await commit(world)
    await go_on(world, days=2, hours=1)
    assert await read_values(world, orders) == [b"old"]


async def test_a_hold_on_a_topic_that_kafka_lacks_is_not_refused_while_the_archive_cannot_be_read():
    world = await start_archive()
    await archive_old_records(world, "orders")
    world.bucket().unreachable = True
    spec = RetentionHoldSpec(cluster_ref={"name": CLUSTER.name}, topics=["orders"], reason="a lawsuit")
    verdict = await check_hold_topics(world.context, spec, CLUSTER.namespace)
    assert (verdict.refused, "can't read the cluster's Archives" in verdict.message) == (False, True)


async def test_the_status_says_that_nothing_is_deleted_while_the_job_of_an_erasure_never_ends():
    world = await start_archive(keep_days=1)
    (orders,), (chunk,) = await archive_old_records(world, "orders")
    await world.writer.erase(orders, b"key")
    for hours in (1, *(22, 2) * 6):
        world.now += timedelta(hours=hours)
        await commit(world)
        await world.settle(ARCHIVE)
    assert await can_open(world, chunk)
    assert world.condition(ARCHIVE, ON_TIME) == ("False", "ExpiryDelayed")
    assert "ErasuresComplete" in world.message(ARCHIVE, ON_TIME)
    await pass_days(world, 1)
    assert world.condition(ARCHIVE, ON_TIME) == ("True", "Kept")
