"""The exact limits at which a commit is old enough to expire, or is dated in the future."""

import pytest

from sluice.archive.catalog.future_dated_commits import find_last_old_commit
from sluice.plan.archive.clock_skew import MOST_SKEW_MS
from tests.unit.archive.days import create_archive

OLD, YOUNG, NOW = 100, 101, 1000
LATEST = NOW + MOST_SKEW_MS
FUTURE = LATEST + 1


@pytest.mark.parametrize(
    ("times", "last"),
    [
        ([], None),
        ([OLD, OLD], 2),
        ([OLD, LATEST, OLD, OLD], 1),
        ([OLD, FUTURE, OLD], 3),
        ([OLD, FUTURE], 1),
        ([FUTURE, OLD], 2),
        ([FUTURE, YOUNG], None),
        ([FUTURE, OLD, LATEST, OLD, OLD], 2),
        ([FUTURE, OLD, FUTURE, OLD, OLD], 5),
        ([OLD, FUTURE, FUTURE, YOUNG], 1),
        ([FUTURE, OLD, OLD, YOUNG, YOUNG, YOUNG, YOUNG], 3),
    ],
)
async def test_only_commits_beyond_the_allowed_skew_are_skipped(times, last):
    archive = await create_archive()
    for time_ms in times:
        await archive.commit(time_ms=time_ms)

    found = await find_last_old_commit(archive.catalog, OLD, NOW)

    assert (found and found.number) == last
