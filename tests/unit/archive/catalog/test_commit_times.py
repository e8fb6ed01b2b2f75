"""Expiry in an archive whose commits a wrong clock has dated."""

import pytest

from harness.simulation.archive_builder import ArchiveBuilder
from sluice.archive.catalog.future_dated_commits import (
    explain_misdated_commit,
    find_last_commit_to_lock,
    find_last_old_commit,
)
from sluice.archive.store.interface import DAY_MS


@pytest.mark.parametrize(
    ("days", "today", "last", "is_told"),
    [
        ([1, 2, 3, 4, 5, 6, 7, 8], 8, 5, False),
        ([1, 900, 900, 3, 4, 5, 6, 7], 7, 5, False),
        ([900, 2, 3, 4, 5, 6], 6, 3, False),
        ([1, 900, 6, 7], 7, 1, False),
        ([1, 6, 2, 3, 4, 5, 6, 7], 7, 1, True),
        ([1, 5, 6, 7, 0, 7], 7, 1, None),
        ([11, 12, 13, 14, 2], 2, None, False),
    ],
    ids=["right", "years ahead", "from the first", "nothing older", "days ahead", "behind once", "all behind now"],
)
async def test_commits_in_the_future_are_passed_over_and_no_wrong_date_lets_young_ones_expire(
    days, today, last, is_told
):
    archive = await ArchiveBuilder.create()
    start = archive.now_ms
    for day in days:
        archive.now_ms = start + day * DAY_MS - 3_600_000
        await archive.commit()
    await archive.catalog.refresh()
    times = start + (today - 3) * DAY_MS, start + today * DAY_MS
    found = await find_last_old_commit(archive.catalog, *times)
    assert (found and found.number) == last
    assert is_told in (None, bool(await explain_misdated_commit(archive.catalog, *times)))


async def test_commits_behind_a_wrong_date_get_longer_locks_while_their_expiry_waits():
    archive = await ArchiveBuilder.create()
    start = archive.now_ms
    for day in (1, 6, 2, 3, 4, 5, 6, 7):
        archive.now_ms = start + day * DAY_MS - 3_600_000
        await archive.commit(point=True)
    await archive.catalog.refresh()
    times = start + 4 * DAY_MS, start + 7 * DAY_MS
    assert (await find_last_old_commit(archive.catalog, *times)).number == 1
    assert (await find_last_commit_to_lock(archive.catalog, *times)).number == 5
