"""The old commits that restore points still need."""

import pytest

from harness.simulation.archive_builder import ArchivedRecord
from sluice.archive.catalog.needed_commits import find_needed_commits, find_uncovered_topics
from sluice.archive.store.interface import HOUR_MS
from sluice.plan.archive.commits import DamagedCopy, PartitionId, RestorePoint
from sluice.plan.archive.retention_beyond_keep import StayLimits
from tests.unit.archive.days import create_archive, expire, noon, summarize, write_day

ORDERS = PartitionId("orders", 0)


async def write_days(days, *topics):
    """Commit n has offset n - 1 of each topic."""
    archive = await create_archive(*topics)
    for day in range(1, days + 1):
        await write_day(archive, day, **dict.fromkeys(topics, "a"))
    return archive


async def add_point(archive, **starts):
    archive.starts |= {PartitionId(topic, 0): start for topic, start in starts.items()}
    return await archive.commit(point=True)


async def find_needed(archive, first_commit, **limits):
    return await find_needed_commits(archive.catalog, first_commit, StayLimits(**limits))


async def test_the_newest_point_is_uncovered_in_topics_that_would_lose_even_one_offset():
    archive = await write_days(3, "orders", "trimmed", "copied", "half-copied")
    archive.copy_base("copied", 0, 0, 2)
    archive.copy_base("half-copied", 0, 0, 1)
    point = await add_point(archive, orders=1, trimmed=2)

    assert await find_uncovered_topics(archive.catalog, point, 3) == {"orders", "half-copied"}
    assert await find_uncovered_topics(archive.catalog, point, 1) == set()
    assert await find_uncovered_topics(archive.catalog, await archive.commit(), 3) == set()


async def test_a_point_cannot_lose_offsets_that_have_already_expired_or_that_it_does_not_include():
    archive = await write_days(2, "orders")
    archive.add_topic("orders", 2, topic_id="orders")
    archive.append("orders", 1, [b"not in a point yet"])
    point = await archive.commit(point=archive.head.point)
    archive.copy_base("orders", 0, 0, 1)
    await archive.commit()
    await expire(archive, 2)

    assert await find_uncovered_topics(archive.catalog, point, 2) == set()


async def test_each_topic_keeps_the_commit_with_the_first_offset_of_the_oldest_remaining_point():
    archive = await write_days(3, "orders", "clicks", "trimmed")
    await add_point(archive, orders=0, clicks=2, trimmed=3)
    archive.add_topic("new", topic_id="new")
    await add_point(archive, orders=3, clicks=3)

    assert await find_needed(archive, 4) == {"orders": 1, "clicks": 3}
    assert await find_needed(archive, 5) == {}
    assert await find_needed(archive, (await archive.commit()).number) == {}


async def test_a_partition_that_starts_lower_in_the_newest_point_keeps_those_offsets():
    archive = await write_days(3, "orders")
    await add_point(archive, orders=3)
    await add_point(archive, orders=1)

    assert await find_needed(archive, 4) == {"orders": 2}


async def test_a_partition_that_is_in_no_point_yet_keeps_all_its_offsets():
    archive = await write_days(2, "orders")
    await archive.commit(point=RestorePoint(time_ms=archive.now_ms, topics=[], groups={}))

    assert await find_needed(archive, 3) == {"orders": 1}


@pytest.mark.parametrize(
    ("first_commit", "is_damaged", "needed"),
    [(2, False, None), (3, False, None), (4, False, 3), (2, True, 1), (3, True, 1), (4, True, 1)],
)
async def test_a_full_copy_replaces_older_commits_unless_it_is_damaged(first_commit, is_damaged, needed):
    archive = await write_days(2, "orders")
    archive.copy_base("orders", 0, 0, 2)
    for _ in range(2):
        await add_point(archive)
    if is_damaged:
        await archive.catalog.record_damage([DamagedCopy(ORDERS, 0, 2, True, 3, 3)])

    assert (await find_needed(archive, first_commit)).get("orders") == needed


async def test_no_topic_needs_a_commit_that_has_already_expired_for_it():
    archive = await write_days(4, "orders", "held")
    await expire(archive, 2, held=1)
    await archive.catalog.record_damage([DamagedCopy(ORDERS, 1, 2, False, 2, 2)])

    assert await find_needed(archive, 4) == {"orders": 2, "held": 1}


@pytest.mark.parametrize(("cut", "needed"), [(0, 4), (1, 1)])
async def test_records_that_an_unclean_election_has_replaced_are_no_copy_of_their_successors(cut, needed):
    archive = await write_days(2, "orders")
    archive.truncate("orders", 0, cut)
    await archive.commit()
    await write_day(archive, 3, orders="bc")
    await add_point(archive)
    await archive.catalog.record_damage([DamagedCopy(ORDERS, cut, cut + 2, False, 4, 4)])

    assert await find_needed(archive, 5) == {"orders": needed}


@pytest.mark.parametrize(
    ("limits", "needed"),
    [
        ({"of_maximum_retentions": {"orders": noon(2)}}, {"orders": 2, "clicks": 1}),
        ({"of_maximum_retentions": {"orders": noon(3)}, "shares_packs": True}, {"orders": 3, "clicks": 3}),
        ({"of_bases": {"orders": noon(9)}}, {"orders": 1, "clicks": 1}),
    ],
)
async def test_commits_with_records_beyond_a_limit_are_given_up(limits, needed):
    archive = await write_days(4, "orders", "clicks")

    assert await find_needed(archive, 4, **limits) == needed


@pytest.mark.parametrize(
    ("timestamp", "needed"), [(None, 1), (noon(1), 1), (0, 2)], ids=["no record", "young enough", "too old"]
)
async def test_the_age_of_a_chunk_is_that_of_its_oldest_record(timestamp, needed):
    archive = await create_archive("orders")
    archive.append("orders", 0, [] if timestamp is None else [ArchivedRecord(b"a", b"a", timestamp)], skip=1)
    await archive.commit()
    for day in (2, 3):
        await write_day(archive, day, orders="a")

    assert await find_needed(archive, 3, of_maximum_retentions={"orders": noon(1)}) == {"orders": needed}


async def test_a_timestamp_in_the_future_does_not_extend_the_time_for_which_a_full_copy_may_remain():
    archive = await create_archive("orders")
    archive.append("orders", 0, [ArchivedRecord(b"a", b"a", noon(99))])
    await archive.commit()
    archive.copy_base("orders", 0, 0, 1)
    await write_day(archive, 2)
    await add_point(archive)

    assert await find_needed(archive, 3, of_bases={"orders": noon(2)}) == {"orders": 2}
    assert await find_needed(archive, 3, of_bases={"orders": noon(3)}) == {}


@pytest.mark.parametrize(
    ("span_ms", "first_commit", "needed"), [(12 * HOUR_MS, 1, 2), (12 * HOUR_MS, 3, 3), (12 * HOUR_MS + 1, 1, 4)]
)
async def test_a_summarized_block_of_up_to_twelve_hours_is_kept_completely(span_ms, first_commit, needed):
    archive = await create_archive("held")
    await archive.commit()
    archive.add_topic("orders", topic_id="orders")
    for _ in range(3):
        archive.append("orders", 0, [b"a"])
        await archive.commit()
    await archive.commit(time_ms=noon(1) + span_ms)
    await summarize(archive)
    damaged = await write_day(archive, 2, held="a")
    await add_point(archive, orders=2)
    await expire(archive, first_commit, held=1)
    copy = DamagedCopy(PartitionId("held", 0), 0, 1, False, damaged.number, damaged.number)
    await archive.catalog.record_damage([copy])

    assert await find_needed(archive, archive.head.number) == {"orders": needed, "held": damaged.number}
