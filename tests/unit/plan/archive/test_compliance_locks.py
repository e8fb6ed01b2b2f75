"""The record of the Compliance locks for which an archive's expiry waits."""

import pytest

from sluice.archive.store.interface import DAY_MS, HOUR_MS
from sluice.plan.archive.amendments import ArchiveExpiry, LockedCommits
from sluice.plan.archive.compliance_locks import (
    LongerLocks,
    add_locked_commits,
    find_longer_locks,
    find_unlocked_time,
    forget_ended_locks,
    has_locks,
    measure_first_locks,
    measure_lock_length,
    note_extended_locks,
)


def make_expiry(*commits, **topics):
    return ArchiveExpiry(first_commit=3, locked_commits=commits, locked_topics=topics)


@pytest.mark.parametrize(
    ("time_ms", "hours"), [(2 * HOUR_MS, 3), (2 * HOUR_MS + 1, 2), (5 * HOUR_MS, 0), (9 * HOUR_MS, 0)]
)
def test_the_length_of_a_lock_is_rounded_down_to_hours_and_is_never_negative(time_ms, hours):
    assert measure_lock_length(time_ms, 5 * HOUR_MS) == hours * HOUR_MS


def test_only_a_lock_that_ends_at_a_full_hour_is_the_writers():
    assert measure_first_locks(2, 7, HOUR_MS, 5 * HOUR_MS) == LockedCommits(2, 7, 4 * HOUR_MS, 5 * HOUR_MS)
    assert measure_first_locks(2, 7, HOUR_MS, 5 * HOUR_MS + 1000) is None
    assert measure_first_locks(2, 7, HOUR_MS, None) is None


KNOWN = (LockedCommits(1, 2, 10, 500), LockedCommits(3, 4, 20, 600), LockedCommits(5, 6, 30, 100))


@pytest.mark.parametrize(("until_ms", "joined_ms"), [(90, 100), (110, 110)])
def test_adjacent_commits_with_equally_long_locks_are_joined_and_keep_the_later_end(until_ms, joined_ms):
    new = LockedCommits(7, 9, 30, until_ms)

    assert add_locked_commits(KNOWN, new) == (*KNOWN[:2], LockedCommits(5, 9, 30, joined_ms))


@pytest.mark.parametrize("new", [LockedCommits(8, 9, 30, 110), LockedCommits(7, 9, 20, 110)], ids=["gap", "shorter"])
def test_other_locked_commits_get_a_range_of_their_own(new):
    assert add_locked_commits(KNOWN, new) == (*KNOWN, new)
    assert add_locked_commits((), new) == (new,)


def test_a_lock_is_forgotten_at_its_end():
    ended, in_force = LockedCommits(1, 2, 10, 100), LockedCommits(3, 4, 10, 101)

    assert forget_ended_locks(make_expiry(ended, in_force, a=100, b=101), 100) == make_expiry(in_force, b=101)


@pytest.mark.parametrize("expiry", [make_expiry(LockedCommits(1, 2, 10, 100)), make_expiry(orders=100)])
def test_an_archive_has_locks_while_any_commit_or_topic_is_locked(expiry):
    assert (has_locks(expiry, 99), has_locks(expiry, 100)) == (True, False)


def test_commits_become_unlocked_at_full_hours():
    locked = LockedCommits(1, 2, 3 * HOUR_MS, 99 * HOUR_MS)

    assert {find_unlocked_time(locked, now) for now in (10 * HOUR_MS, 11 * HOUR_MS - 1)} == {7 * HOUR_MS}


def test_locks_are_longer_than_keep_if_they_are_in_force_and_exceed_it_by_more_than_an_hour():
    usual, ended = LockedCommits(1, 1, DAY_MS + HOUR_MS, 900), LockedCommits(2, 2, 9 * DAY_MS, 100)
    longer = LockedCommits(3, 3, 5 * DAY_MS, 200), LockedCommits(4, 4, DAY_MS + 2 * HOUR_MS, 300)

    assert find_longer_locks(make_expiry(usual, ended), "1d", 100) is None
    assert find_longer_locks(make_expiry(usual, ended, *longer), "1d", 100) == LongerLocks("5d", 300)


def test_an_extension_never_shortens_the_recorded_lock_of_a_topic():
    extended = note_extended_locks(make_expiry(short=10, long=90, other=5), ["short", "long", "new"], 50)

    assert extended == make_expiry(short=50, long=90, other=5, new=50)
