"""The packs of expired days are deleted, unless a topic that is kept for longer needs them."""

import pytest

from sluice.archive.format.chain import commit_name
from sluice.archive.store import batch_deletion
from sluice.archive.upkeep.expired_packs import CleanedDay, PackDeletion, delete_expired_packs
from tests.unit.archive.days import (
    create_archive,
    drain,
    expire,
    list_objects,
    list_requests,
    make_key_id,
    name_day,
    noon,
    summarize,
    upload_chunk,
    write_day,
)


async def delete(archive, end_day, state=None, spared=()):
    """Returns the ends of the locks."""
    state, spared_days = state or PackDeletion("today", {}), set(map(name_day, spared))
    steps = delete_expired_packs(archive.catalog, archive.store, name_day(end_day), spared_days, state)
    return list(filter(None, await drain(steps)))


def put_pack(archive, day, name="abc", locked_until=None):
    archive.bucket.overwrite(name := f"packs/{name_day(day)}/{name}", b"x", locked_until)
    return name


async def test_packs_before_the_end_are_deleted_also_if_hidden_but_not_on_spared_days_and_no_foreign_objects():
    archive = await create_archive()
    packs = [put_pack(archive, day) for day in range(1, 5)]
    archive.bucket.hide(packs[0])
    foreign = ["packs/1969-12-31/abc", "packs/2026-02-30/abc", "packs/2026-12-01/a.txt", "packs/2027-01-01/a.txt"]
    for name in foreign:
        archive.bucket.overwrite(name, b"x")
    state = PackDeletion("today", {name_day(day): CleanedDay("outdated") for day in (0, 1, 4)})

    await delete(archive, 4, state, spared=[2])

    assert list_objects(archive, "packs") == [*foreign, packs[1], packs[3]]
    assert list(state.days) == [name_day(1), name_day(3)]


async def test_a_bucket_without_packs_has_no_days_to_remember():
    state = PackDeletion("today", {name_day(1): CleanedDay("outdated")})

    await delete(await create_archive(), 4, state)

    assert state == PackDeletion("today", {})


@pytest.mark.parametrize("key_day", [2, 4])
@pytest.mark.parametrize("is_summarized", [False, True])
async def test_a_pack_from_around_midnight_remains_for_a_chunk_under_the_key_of_a_neighbouring_day(
    key_day, is_summarized
):
    archive = await create_archive("held", "later", "usual")
    chunk = await upload_chunk(archive, make_key_id("held", key_day), 3)
    await archive.commit(chunks=[chunk])
    await write_day(archive, 3, usual="a")
    later = await write_day(archive, 9, later="a")
    if is_summarized:
        await summarize(archive)
    await expire(archive, archive.head.number, held=1, later=1)

    await delete(archive, 8)

    assert list_objects(archive, "packs") == [chunk.pack.name, later.chunks[0].pack.name]


async def test_each_kept_topic_keeps_its_packs_from_its_own_first_commit_on():
    archive = await create_archive("held", "needed")
    commits = [await write_day(archive, 1, **{topic: "a"}) for topic in ("needed", "held", "needed", "needed")]
    await expire(archive, (await write_day(archive, 5)).number, held=1, needed=4)

    await delete(archive, 4)

    assert set(list_objects(archive, "packs")) == {commits[at].chunks[0].pack.name for at in (1, 3)}


async def test_a_day_is_searched_again_only_if_no_topic_keeps_its_packs_or_these_topics_have_changed():
    archive = await create_archive("held", "released", "usual")
    put_pack(archive, 1)
    await write_day(archive, 3, held="a")
    await write_day(archive, 5, released="a")
    await write_day(archive, 9, usual="a")
    await expire(archive, 3, held=1, released=1)
    archive.bucket.overwrite("packs/2027-01-01/a.txt", b"x")
    state = PackDeletion("first", {})

    async def list_searched_days(expiry):
        put_pack(archive, 1)
        archive.bucket.requests.clear()
        state.expiry = expiry
        await delete(archive, 8, state)
        return sorted({int(name[-2:]) for name in list_requests(archive, "list", "packs/")})

    assert await list_searched_days("first") == [1, 2, 3, 4, 5, 6, 7]
    assert await list_searched_days("first") == []
    assert await list_searched_days("second") == [1, 7]
    await expire(archive, 3, held=1)
    assert await list_searched_days("second") == [4, 5, 6]


async def test_a_day_with_locked_packs_reports_its_last_lock_until_a_later_deletion_can_finish_it(monkeypatch):
    monkeypatch.setattr(batch_deletion, "_BATCH", 2)
    archive = await create_archive("held")
    held = await write_day(archive, 1, held="a")
    await expire(archive, (await write_day(archive, 5)).number, held=1)
    for name, until in {"w": noon(7), "x": None, "y": noon(6), "z": None}.items():
        put_pack(archive, 1, name, until)
    state = PackDeletion("first", {})

    assert await delete(archive, 3, state) == [noon(7), noon(6)]
    archive.now_ms = noon(7)
    assert await delete(archive, 3, state) == [noon(7)]
    assert await delete(archive, 3, PackDeletion("second", state.days)) == []
    assert list_objects(archive, "packs") == [held.chunks[0].pack.name]


async def test_a_lost_commit_keeps_all_packs_of_the_days_that_it_may_need_and_is_reported():
    archive = await create_archive("held")
    await write_day(archive, 1, held="a")
    await summarize(archive)
    await expire(archive, archive.head.number, held=1)
    doubtful, unneeded = put_pack(archive, 2), put_pack(archive, 3)
    archive.bucket.lose(commit_name(1))
    archive.catalog, state = (await archive.reopen()).catalog, PackDeletion("today", {})

    await delete(archive, 4, state)

    assert (doubtful in archive.bucket.objects, unneeded in archive.bucket.objects) == (True, False)
    assert commit_name(1) in state.damage
    assert list(state.days) == [name_day(3)]
