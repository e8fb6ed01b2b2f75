"""One pass of the step that lets an archive's commits expire."""

from dataclasses import replace
from datetime import timedelta

import pytest

from harness.simulated_engine.archive_aging import ARCHIVE, DAY_MS, LOCKED, commit, put_hold
from harness.simulated_engine.world import CLUSTER
from sluice.archive.upkeep import locked_commits
from sluice.engine.archive.expiry import ExpiryStep, find_held_topics
from sluice.engine.archive.maximum_retention import read_maximum_retentions
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.commits import PartitionId
from sluice.plan.times import format_ms
from tests.unit.engine.archive.scans import (
    commit_later,
    format_from_now,
    make_scan,
    run_step,
    set_status,
    start_with_topics,
)

CLASSES = [{"name": "strict", "keep": "7d", "atMost": "30d"}, {"name": "loose", "keep": "7d", "atMost": "90d"}]


async def run(world, days_since_last=1):
    """Returns the message of the delay, or None, and the archive's expiry."""
    set_status(world, retention={"checkedAt": format_from_now(world, days=-days_since_last)})
    condition = await run_step(world, ExpiryStep(world.context))
    return condition.message if condition.status == "False" else None, await read_expiry(world)


async def read_expiry(world):
    return (await world.writer.catalog.refresh_amendments()).expiry


def trim(world, *topics):
    """Kafka deletes the topics' first records."""
    world.writer.starts |= {PartitionId(topic, 0): 1 for topic in topics}


async def start_old(*topics):
    """The first commit is exactly as old as ``keep``, and nothing needs it."""
    world = await start_with_topics(*topics, keep_days=2)
    trim(world, *topics)
    await commit_later(world, days=2)
    return world


def limit(world, **classes_by_topic):
    world.merge(CLUSTER, {"spec": {"retention": {"classes": CLASSES}}})
    return [world.put("Topic", topic, {"retention": {"class": name}}) for topic, name in classes_by_topic.items()]


async def test_keep_is_recorded_from_the_first_expiry_on_and_a_change_of_it_immediately():
    world = await start_with_topics("orders")
    assert await run(world, 0) == (None, ArchiveExpiry(first_commit=1))
    assert await run(world) == (None, ArchiveExpiry(first_commit=1, keep="10d"))
    assert world.status(ARCHIVE)["retention"] == {"keep": "10d", "checkedAt": format_from_now(world)}

    for keep, audited in (("20d", 0), ("5d", 1)):
        world.merge(ARCHIVE, {"spec": {"keep": keep, "allowShorterKeep": keep}})
        assert await run(world, 0) == (None, ArchiveExpiry(first_commit=1, keep=keep))
        assert (world.status(ARCHIVE)["retention"]["keep"], world.facts.count("RetentionShortened")) == (keep, audited)


async def test_after_a_jump_of_the_clock_expiry_waits_for_a_day_and_reports_that():
    world = await start_old("orders")

    delay, expiry = await run(world, 4)

    assert (expiry.first_commit, world.find_events("ExpiryDelayed")) == (1, [delay])
    assert world.status(ARCHIVE)["retention"] == {"keep": "2d", "checkedAt": format_from_now(world), "delay": delay}


@pytest.mark.parametrize(("age_ms", "first"), [(DAY_MS, 2), (DAY_MS + 1, 1), (-DAY_MS, 2), (-DAY_MS - 1, 1)])
async def test_nothing_expires_if_the_newest_commit_is_more_than_a_day_from_the_operators_time(age_ms, first):
    world = await start_with_topics(keep_days=2)
    world.now += timedelta(days=2)
    await commit(world, time_ms=world.bucket().clock() - age_ms)

    delay, expiry = await run(world)

    assert (expiry.first_commit, delay is None) == (first, first == 2)


async def test_an_empty_archive_has_no_delay_but_one_without_a_restore_point_has(world):
    key = world.put_archive(keep="1d")
    await world.settle(key)
    world.now += timedelta(days=1)
    await world.settle(key)
    assert world.condition(key, "ExpiredOnTime") == ("True", "Kept")

    world = await start_with_topics(keep_days=2)
    world.now += timedelta(days=2)
    await commit(world, point=False, point_commit=0)
    delay, expiry = await run(world)
    assert (expiry.first_commit, delay is None) == (1, False)


async def test_the_newest_restore_point_remains_and_is_reported_if_it_is_the_last_old_commit():
    world = await start_with_topics(keep_days=2)
    await commit(world)
    world.now += timedelta(days=2)
    await commit(world, point=False)

    delay, expiry = await run(world)

    assert (expiry.first_commit, delay is None) == (2, False)


async def test_a_longer_keep_brings_no_commit_back_and_a_hold_delays_only_topics_with_old_commits():
    world = await start_old("orders")
    world.writer.add_topic("young", topic_id="young")
    await commit(world)
    await world.writer.catalog.amend(ArchiveExpiry(first_commit=3, kept={"orders": 1}))
    put_hold(world, "young")

    assert await find_held_topics(await make_scan(world)) == {"young": "RetentionHold kafka/case"}
    assert await run(world) == (None, ArchiveExpiry(first_commit=3, keep="2d"))


async def test_all_holds_keep_their_topics_although_the_condition_lists_only_five():
    world = await start_old(*"abcdef")
    for topic in "abcdef":
        world.put("RetentionHold", topic, {"topics": [topic], "reason": "a lawsuit"}, namespace=CLUSTER.namespace)

    delay, expiry = await run(world)

    assert (expiry.delayed, delay.count("RetentionHold")) == (set("abcdef"), 5)


async def test_a_commit_that_a_wrong_clock_has_dated_is_reported_beside_other_delays():
    world = await start_with_topics("orders", keep_days=2)
    put_hold(world, "orders")
    now_ms = world.bucket().clock()
    for days in (2, 0):
        await commit(world, time_ms=now_ms + days * DAY_MS)
    await commit_later(world, days=3)

    delay, expiry = await run(world)

    assert (expiry.first_commit, expiry.kept) == (2, {"orders": 1})
    assert "RetentionHold kafka/case" in delay
    assert format_ms(now_ms + 2 * DAY_MS) in delay


@pytest.mark.parametrize(
    ("restore", "first"),
    [({}, 1), ({"phase": "Completed"}, 2), ({"archiveId": "another"}, 2), ({"standby": {}}, 2)],
    ids=["running", "finished", "from another archive", "a standby"],
)
async def test_only_a_running_restore_from_this_archive_stops_the_expiry(restore, first):
    world = await start_old("orders")
    running = {"archiveId": world.status(ARCHIVE)["archiveId"], "phase": "Running", "startTime": format_from_now(world)}
    for name, fields in (("a-standby", {"standby": {}}), ("copy", restore)):
        cluster = world.put("MessagingCluster", name, world.get(CLUSTER)["spec"], namespace="kafka")
        world.merge(cluster, {"status": {"restore": running | fields}})

    delay, expiry = await run(world)

    assert (expiry.first_commit, "kafka/copy" in (delay or "")) == (first, first == 1)


async def test_extended_locks_keep_only_old_topics_without_an_at_most_and_only_until_they_end():
    world = await start_old("locked", "held", "limited", "unlocked")
    limit(world, limited="loose")
    put_hold(world, "held")
    now_ms = world.bucket().clock()
    locks = {"locked": now_ms + 1000, "unlocked": now_ms, **dict.fromkeys(("held", "limited", "gone"), now_ms + DAY_MS)}
    await world.writer.catalog.amend(ArchiveExpiry(first_commit=1, locked_topics=locks))

    delay, expiry = await run(world)

    assert (expiry.first_commit, expiry.kept, expiry.delayed) == (2, {"locked": 1, "held": 1}, {"held"})
    assert format_ms(now_ms + 1000) in delay


async def test_an_extended_lock_that_ends_at_the_time_of_the_expiry_delays_nothing():
    world = await start_old("orders")
    await world.writer.catalog.amend(ArchiveExpiry(first_commit=1, locked_topics={"orders": world.bucket().clock()}))

    delay, expiry = await run(world)

    assert (delay, expiry.first_commit, expiry.kept) == (None, 2, {})


def shorten_keep(world):
    world.merge(ARCHIVE, {"spec": {"keep": "2d", "allowShorterKeep": "2d"}})


async def test_behind_longer_locks_only_topics_whose_at_most_cannot_wait_expire_as_far_as_nothing_needs_them():
    topics = ("strict", "held", "in-newest-point", "in-older-point", "loose", "usual")
    world = await start_with_topics(*topics, keep_days=30, **LOCKED)
    strict, *_ = limit(world, **dict.fromkeys(topics[:4], "strict"), loose="loose")
    put_hold(world, "held")
    trim(world, *topics)
    for topic in ("in-newest-point", "in-older-point"):
        world.writer.append(topic, 0, [b"needed"])
    await commit(world)
    await commit_later(world, days=1)
    world.writer.starts[PartitionId("in-older-point", 0)] = 2
    await commit_later(world, days=1)
    shorten_keep(world)

    _, expiry = await run(world)
    assert (expiry.first_commit, expiry.kept) == (1, {"strict": 3, "in-older-point": 2})

    world.delete(strict, force=True)
    await commit_later(world, days=1)
    _, expiry = await run(world)
    assert (expiry.first_commit, expiry.kept) == (1, {"strict": 4, "in-older-point": 4})


async def test_locks_are_read_only_for_an_expiry_a_shorter_keep_or_an_archive_that_may_lack_them():
    world = await start_with_topics(keep_days=30, **LOCKED)

    async def reads_locks():
        await commit(world)
        await run_step(world, ExpiryStep(world.context))
        return (await read_expiry(world)).locks_read_to == world.writer.head.number

    assert not await reads_locks()
    set_status(world, retention=None)
    assert await reads_locks(), "no keep is recorded yet"
    set_status(world, retention={"checkedAt": format_from_now(world, days=-1)})
    assert await reads_locks()
    set_status(world, retention=None)
    assert not await reads_locks()

    shorten_keep(world)
    assert await reads_locks()
    retention = world.status(ARCHIVE)["retention"]
    assert (retention["lockedKeep"], retention["lockedUntil"]) == ("30d", format_from_now(world, days=30))
    assert not await reads_locks()

    without_locks = replace(await read_expiry(world), locked_commits=(), locks_read_to=0)
    await world.writer.catalog.amend(without_locks)
    assert await reads_locks(), "the bucket was restored from a copy"
    await world.writer.catalog.amend(without_locks)
    set_status(world, retention={"lockedUntil": format_from_now(world)})
    assert not await reads_locks()
    assert world.status(ARCHIVE)["retention"].keys() == {"keep", "checkedAt"}


async def test_an_expiry_waits_until_the_locks_of_all_writers_are_read(monkeypatch):
    monkeypatch.setattr(locked_commits, "_WRITERS_AT_ONCE", 1)
    world = await start_with_topics(**LOCKED)
    await commit(world, writer="another")

    for checked_days_ago in (1, 0):
        await run(world)
        assert world.status(ARCHIVE)["retention"]["checkedAt"] == format_from_now(world, days=-checked_days_ago)


async def test_a_deleted_topic_in_its_deletion_window_still_has_its_maximum_retention():
    world = await start_with_topics()
    limit(world, orders="loose")
    former = {"spec": {"retention": {"class": "strict"}}}
    world.put("DeletedTopic", "visits", {"topicName": "visits", "former": former}, namespace=CLUSTER.namespace)

    maximums = read_maximum_retentions(await make_scan(world))

    assert {name: maximum.at_most for name, maximum in maximums.items()} == {"orders": "90d", "visits": "30d"}
