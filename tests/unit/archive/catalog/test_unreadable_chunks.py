"""The objects that a rewrite can't read, and the days whose encryption keys they may use."""

import pytest

from sluice.archive.catalog import unreadable_chunks
from sluice.archive.catalog.unreadable_chunks import (
    UnreadableObjects,
    find_days_of_commits,
    is_placeholder,
    make_placeholder,
    record_given_up,
)
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.chain import commit_name
from sluice.archive.store.interface import HOUR_MS
from sluice.plan.archive.commits import DamagedCopy, Pack, PartitionId
from tests.unit.archive.days import create_archive, make_key_id, name_day, noon, write_day


def test_only_a_complete_name_or_a_directory_confirms_a_loss_and_the_first_other_error_is_kept():
    unreadable = UnreadableObjects(["packs/a", "commits/"])
    names = ["packs/a", "commits/1", "packs/ab", "listings/a"]
    errors = list(map(DamagedArchiveError, names))

    for day, name in enumerate(names):
        unreadable.note(make_key_id("orders", day), name, errors[day])

    assert (unreadable.names, unreadable.error) == ({"packs/ab", "listings/a"}, errors[2])
    assert unreadable.days == {("orders", name_day(2)), ("orders", name_day(3))}


async def test_a_placeholder_has_the_offsets_of_its_chunk_but_neither_its_key_nor_its_pack():
    (chunk,) = (await write_day(await create_archive("orders"), 1, orders="ab")).chunks
    key = make_key_id("orders", 1, 2)

    placeholder = make_placeholder(chunk, key)

    assert placeholder == chunk._replace(key=key, pack=Pack("packs/2027-01-01/damaged", None, 0, b""))
    assert (is_placeholder(placeholder), is_placeholder(chunk)) == (True, False)


async def test_records_that_are_given_up_join_the_newest_damaged_copies(monkeypatch):
    monkeypatch.setattr(unreadable_chunks, "MOST_DAMAGED_COPIES", 2)
    catalog = (await create_archive()).catalog
    newest, oldest, middle = (DamagedCopy(PartitionId("t", n), 0, 1, False, at, at) for n, at in enumerate((9, 1, 5)))
    await catalog.record_damage([newest, oldest, middle])

    await record_given_up(catalog, [])
    assert catalog.amendments.expiry.damaged == (newest, oldest, middle)
    await record_given_up(catalog, [middle._replace(first=1, end=2)])
    assert catalog.amendments.expiry.damaged == (middle._replace(end=2), newest)


@pytest.mark.parametrize(
    ("lost", "spans"),
    [
        ([1], [(None, 2)]),
        ([2], [(1, 3)]),
        ([3, 4], [(2, 5)]),
        ([2, 4], [(1, 3), (3, 5)]),
        ([6], [(5, 7)]),
        ([7], [(5, 8)]),
        ([8], [(4, 7)]),
        ([9], [(4, 8)]),
    ],
)
async def test_lost_commits_may_use_the_keys_of_all_days_between_their_neighbours(lost, spans):
    """Commit 6 is from just after midnight, and the clock was behind for commit 9."""
    archive = await create_archive()
    for time_ms in (*map(noon, range(1, 6)), noon(6) - 12 * HOUR_MS + 1, noon(7), noon(8), noon(4)):
        await archive.commit(time_ms=time_ms)

    found = await find_days_of_commits(archive.catalog, lost)

    assert found == [(name_day(first) if first else "", name_day(last)) for first, last in spans]


async def test_a_damaged_neighbour_of_a_lost_commit_widens_its_days():
    archive = await create_archive()
    for day in range(1, 8):
        await write_day(archive, day)
    for number in (3, 5):
        archive.bucket.damage(commit_name(number))
    catalog = (await archive.reopen()).catalog

    assert await find_days_of_commits(catalog, [4]) == [(name_day(2), name_day(6))]
