"""The signs of a wrong clock in the times of an archive's commits."""

import pytest

from sluice.plan.archive.clock_skew import (
    MOST_SKEW_MS,
    CommitSighting,
    explain_clock_skew,
    find_future_time,
    note_sighting,
)
from sluice.plan.archive.commits import WRITER_CLOCK, ArchiveCommit

NOW = 1_000_000_000


def make_commit(number=1, time_ms=NOW, **fields):
    return ArchiveCommit(number=number, previous="", writer="w", time_ms=time_ms, timeline=1, kafka_id="k", **fields)


def test_a_look_that_finds_no_new_commit_changes_only_the_time():
    assert note_sighting(None, make_commit(7, 0), NOW) == CommitSighting(7, NOW, 0, 0)
    assert note_sighting(CommitSighting(7, 50, 40, 1), make_commit(7, 0), NOW) == CommitSighting(7, NOW, 40, 1)


@pytest.mark.parametrize(
    ("number", "now_ms", "limit_ms"),
    [(8, NOW + 20, NOW), (9, NOW + 20, NOW + 10), (8, NOW - 5, NOW - 5)],
    ids=["the next commit", "two commits later", "the operator's clock was set back"],
)
def test_a_commit_is_backdated_if_it_is_much_older_than_the_last_look_without_its_predecessor(number, now_ms, limit_ms):
    before = CommitSighting(7, NOW + 10, missing_ms=NOW, backdated=3)
    in_time, backdated = (make_commit(number, limit_ms - MOST_SKEW_MS - more) for more in (0, 1))

    assert note_sighting(before, in_time, now_ms) == CommitSighting(number, now_ms, NOW + 10, 0)
    assert note_sighting(before, backdated, now_ms) == CommitSighting(number, now_ms, NOW + 10, 4)


def test_the_writer_is_behind_from_the_second_backdated_commit_on():
    assert [CommitSighting(1, 0, 0, count).is_writer_behind for count in range(4)] == [False, False, True, True]


def test_a_commit_is_in_the_future_from_half_the_allowed_skew_on():
    limit = NOW + MOST_SKEW_MS // 2

    assert find_future_time(None, NOW) == 0
    assert find_future_time(make_commit(time_ms=limit), NOW) == 0
    assert find_future_time(make_commit(time_ms=limit + 1), NOW) == limit + 1


@pytest.mark.parametrize(
    ("commit_ms", "point_ms", "is_reported"),
    [
        (NOW + MOST_SKEW_MS, None, False),
        (NOW + MOST_SKEW_MS + 1, None, True),
        (NOW + MOST_SKEW_MS + 1, NOW, True),
        (NOW, NOW + MOST_SKEW_MS, False),
        (NOW, NOW + MOST_SKEW_MS + 1, True),
    ],
)
def test_a_commit_or_a_restore_point_that_is_too_far_ahead_is_reported(commit_ms, point_ms, is_reported):
    why = explain_clock_skew(make_commit(time_ms=commit_ms), point_ms, NOW, is_writer_behind=False)

    assert (why is not None) == is_reported


def test_a_writer_that_is_behind_or_doubts_its_own_clock_is_reported_once_it_has_a_commit():
    assert explain_clock_skew(None, None, NOW, is_writer_behind=True) is None
    assert explain_clock_skew(make_commit(), None, NOW, is_writer_behind=True)
    assert explain_clock_skew(make_commit(stuck={WRITER_CLOCK: "doubt"}), None, NOW, is_writer_behind=False) == "doubt"
