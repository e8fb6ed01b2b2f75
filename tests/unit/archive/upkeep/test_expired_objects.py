"""The encryption keys, packs, commits and summaries that are deleted after an expiry, and those that remain."""

import pytest

from sluice.archive.format.chain import commit_name
from sluice.archive.store.interface import DAY_MS, BucketLock
from sluice.archive.upkeep.expired_objects import delete_expired
from sluice.archive.upkeep.expired_packs import PackDeletion
from sluice.plan.archive.amendments import ArchiveExpiry, ReplacedKey
from tests.unit.archive.days import (
    create_archive,
    drain,
    expire,
    list_objects,
    make_key_id,
    name_day,
    noon,
    upload_chunk,
    write_day,
)


async def delete(archive):
    return await drain(delete_expired(archive.repository, PackDeletion("today", {})))


async def add_keys(archive, days):
    await archive.repository.keyrings.ensure(archive.names, map(name_day, days))


async def find_first_key_days(archive):
    return {key.topic_id: int(key.day[-2:]) for key in reversed(await archive.repository.keyrings.list_keys())}


def list_pack_days(archive):
    return [int(name.split("/")[1][-2:]) for name in list_objects(archive, "packs")]


async def test_before_the_first_expiry_only_previous_keyrings_are_deleted():
    archive = await create_archive("orders")
    await upload_chunk(archive, make_key_id("orders", 1), 1)
    await write_day(archive, 5, orders="a")

    await delete(archive)

    assert (list_pack_days(archive), await find_first_key_days(archive)) == ([1, 5], {"orders": 1})
    assert len(list_objects(archive, "keys/2027-01")) == 1


@pytest.mark.parametrize("first", [2, 4])
async def test_packs_remain_for_one_day_longer_than_keys_commits_and_summaries(first):
    archive = await create_archive("orders")
    for day in range(1, 6):
        await write_day(archive, day, orders="a")
    summaries = [f"summaries/6/{number:020}" for number in (first - 1, first)]
    foreign = ["commits/0", f"{commit_name(1)}.bak"]
    for name in (*summaries, *foreign):
        archive.bucket.overwrite(name, b"x")
    await expire(archive, first)

    await delete(archive)

    assert await find_first_key_days(archive) == {"orders": first}
    assert list_pack_days(archive) == [*range(first - 1, 6)]
    assert list_objects(archive, "commits") == [*foreign, *map(commit_name, range(first, 6))]
    assert list_objects(archive, "summaries") == summaries[1:]


async def test_a_topic_that_is_kept_for_longer_keeps_the_keys_from_its_first_chunk_on():
    archive = await create_archive("usual", "held", "young", "empty")
    await add_keys(archive, range(1, 6))
    for day, topic in enumerate(("usual", "held", "usual", "usual", "young"), 1):
        await write_day(archive, day, **{topic: "a"})
    await expire(archive, 4, held=1, young=1, empty=1)

    await delete(archive)

    assert await find_first_key_days(archive) == {"usual": 4, "held": 2, "young": 4, "empty": 4}
    assert len(list_objects(archive, "commits")) == 5


async def test_a_topic_that_expires_earlier_loses_its_keys_before_anything_else_has_expired():
    archive = await create_archive("usual", "quiet", "empty", "midnight")
    await add_keys(archive, range(1, 5))
    for day in (1, 2):
        await write_day(archive, day, usual="a", quiet="a")
    archive.append("midnight", 0, [b"encrypted on day 2"])
    await archive.commit(time_ms=noon(3))
    await write_day(archive, 4, quiet="a")
    await expire(archive, 1, quiet=3, empty=3, midnight=3)

    await delete(archive)

    assert await find_first_key_days(archive) == {"usual": 1, "quiet": 3, "empty": 3, "midnight": 2}


async def test_a_first_commit_that_is_dated_in_the_future_costs_no_current_key():
    archive = await create_archive("orders")
    await add_keys(archive, range(1, 5))
    for day in (1, 20, 3):
        await write_day(archive, day)
    await expire(archive, 2)

    await delete(archive)

    assert await find_first_key_days(archive) == {"orders": 3}


async def test_a_replaced_key_that_a_hold_keeps_spares_the_packs_of_its_day_and_of_both_neighbours():
    archive = await create_archive("held", "usual")
    for day in range(1, 10):
        await write_day(archive, day, usual="a", **({"held": "a"} if day == 4 else {}))
    await archive.catalog.amend(ReplacedKey(make_key_id("held", 4), "", 0))
    await archive.catalog.amend(ReplacedKey(make_key_id("usual", 1), "", 0))
    await expire(archive, 9, held=1)

    await delete(archive)

    assert list_pack_days(archive) == [3, 4, 5, 8, 9]


@pytest.mark.parametrize(
    ("kept", "for_points", "is_reported"),
    [({}, (), False), ({"orders": 1}, ["orders"], False), ({"orders": 1}, (), True), ({"orders": 3}, (), True)],
    ids=["no exception", "for restore points", "delayed", "ahead"],
)
async def test_locked_keyrings_are_reported_only_if_packs_remain_for_another_topic(kept, for_points, is_reported):
    archive = await create_archive("orders", lock=BucketLock("Governance", 30 * DAY_MS))
    for day in (1, 2, 3):
        await write_day(archive, day, orders="a")
    await archive.catalog.amend(ArchiveExpiry(first_commit=2, kept=kept, for_points=frozenset(for_points)))

    *_, last = await delete(archive)

    assert (last is not None) == is_reported
