"""Finds archive commits by their age, even if a wrong clock has dated some commits in the future."""

from contextlib import aclosing

from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.archive.format.summaries import CommitSummary, cover_commits
from sluice.plan.archive.clock_skew import MOST_SKEW_MS
from sluice.plan.archive.commits import ArchiveCommit
from sluice.plan.times import format_ms


async def find_last_old_commit(catalog: Catalog, time_ms: int, now_ms: int) -> ArchiveCommit | None:
    """Return the commit before the first one that is later than ``time_ms``, ignoring commits dated in the future.

    Those are skipped only if a commit after them is old enough. Without that, a clock that was years ahead for a moment
    would keep everything from expiring for years. None means that no commit is old enough.
    """
    last, head = await catalog.commit_at(time_ms), catalog.head
    low, latest_ms = last.number + 1 if last else catalog.first_commit, now_ms + MOST_SKEW_MS
    if head is None or low >= head.number or (await catalog.read_commit(low)).time_ms <= latest_ms:
        return last
    # Bisect. `high` is the first commit that is known to be too new but not in the future. A commit in the future
    # reveals nothing about the real time, so the search continues after it.
    high = head.number + 1
    while high - low > 1:
        commit = await catalog.read_commit((low + high) // 2)
        if time_ms < commit.time_ms <= latest_ms:
            high = commit.number
        else:
            low = commit.number
            if commit.time_ms <= time_ms:
                last = commit
    return last


async def find_last_commit_to_lock(catalog: Catalog, time_ms: int, now_ms: int) -> ArchiveCommit | None:
    """Return the newest commit that is dated at or before ``time_ms``, even behind a wrongly dated one.

    `find_last_old_commit` stops at a wrong date that is no longer in the future, and so does expiry. But the locks of
    the commits behind that date still end by their own dates.
    """
    last, head = await find_last_old_commit(catalog, time_ms, now_ms), catalog.head

    def has_old_point(summary: CommitSummary) -> bool:
        return summary.point_ms is not None and summary.point_ms <= time_ms

    later = cover_commits(last.number + 1 if last else catalog.first_commit, head.number if head else 0)
    # A lost commit is reported when its lock is to be extended, and must not cost the others theirs.
    walk = catalog.tree.walk(later, (), has_old_point, backwards=True, on_damage=lambda *_: None)
    async with aclosing(walk) as commits:
        async for commit in commits:
            if commit.time_ms <= time_ms:
                return commit
    return last


async def explain_misdated_commit(catalog: Catalog, time_ms: int, now_ms: int) -> str:
    """Explain why commits from before ``time_ms`` don't expire, if a commit with a later date precedes them.

    Otherwise, return an empty string. Once the later date is past, nobody can tell whether that date or the following
    ones are wrong, so expiry doesn't skip the commit. The search samples commits at doubling distances.
    """
    last, head = await find_last_old_commit(catalog, time_ms, now_ms), catalog.head
    number, distance = last.number + 1 if last else catalog.first_commit, 1
    while head is not None and number + distance <= head.number:
        if (await catalog.read_commit(number + distance)).time_ms <= time_ms - MOST_SKEW_MS:
            dated = format_ms((await catalog.read_commit(number)).time_ms)
            return (
                f"archive commit {number} is dated {dated}, which is later than the commits after it, because a clock "
                "was wrong. All of these commits are kept until the keep period, counted from that date, has passed"
            )
        distance *= 2
    return ""
