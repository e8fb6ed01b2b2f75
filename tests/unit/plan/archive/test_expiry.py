"""The decisions of an archive's daily expiry."""

from datetime import UTC, datetime, timedelta

import pytest

from sluice.api.objects import parse
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.expiry import (
    ExpiryTurn,
    explain_shorter_keep,
    find_expiry_turn,
    find_first_needed_day,
    find_keep_in_force,
    find_longest_keep,
    find_replayed_topics,
    list_days,
    plan_expiry,
)
from tests.unit.plan.stored_objects import body

LAST = datetime(2027, 1, 10, tzinfo=UTC)


def make_archive(keep, retention=None, **spec):
    usual = {
        "clusterRef": {"name": "demo"},
        "topics": {"all": True},
        "storage": {"url": "s3://memory/archive", "secretName": "bucket"},
        "encryption": {"secretName": "root"},
    }
    status = {"retention": {**retention, "checkedAt": "2027-01-01T00:00:00Z"}} if retention else {}
    return parse(body("Archive", "main", {**usual, "keep": keep, **spec}, status=status))


@pytest.mark.parametrize(
    ("days", "seconds", "turn"),
    [
        (-1, 0, ExpiryTurn.DOUBTFUL),
        (-1, 1, ExpiryTurn.NOT_YET),
        (1, -1, ExpiryTurn.NOT_YET),
        (1, 0, ExpiryTurn.DUE),
        (3, 0, ExpiryTurn.DUE),
        (3, 1, ExpiryTurn.DOUBTFUL),
    ],
)
def test_expiry_is_due_from_one_to_three_days_after_the_last_one(days, seconds, turn):
    assert find_expiry_turn(LAST, LAST + timedelta(days, seconds)) is turn


@pytest.mark.parametrize(
    ("before", "confirmed", "is_rejected"),
    [
        (None, None, False),
        ("4d", None, False),
        ("120h", None, False),
        ("6d", None, True),
        ("6d", "4d", True),
        ("6d", "6d", True),
        ("6d", "120h", False),
    ],
)
def test_a_shorter_keep_needs_a_confirmation_of_the_same_length(before, confirmed, is_rejected):
    spec = make_archive("5d", allowShorterKeep=confirmed).spec

    assert (explain_shorter_keep(spec, before) is not None) == is_rejected


@pytest.mark.parametrize(
    ("retention", "confirmed", "in_force", "longest"),
    [
        (None, None, "5d", "5d"),
        ({"keep": "2d"}, None, "5d", "5d"),
        ({"keep": "10d"}, None, "10d", "10d"),
        ({"keep": "10d"}, "5d", "5d", "5d"),
        ({"keep": "5d", "lockedKeep": "30d"}, None, "5d", "30d"),
        ({"keep": "40d", "lockedKeep": "9d"}, None, "40d", "40d"),
    ],
)
def test_records_remain_for_an_unconfirmed_previous_keep_and_for_longer_locks(retention, confirmed, in_force, longest):
    archive = make_archive("5d", retention, allowShorterKeep=confirmed)

    assert (find_keep_in_force(archive), find_longest_keep(archive)) == (in_force, longest)


def test_each_topic_expires_as_far_as_its_exception_allows_and_nothing_comes_back():
    kept = {"held": 1, "released": 2, "ahead": 30, "caught-up": 12, "gone": 6}
    present = ArchiveExpiry(first_commit=10, kept=kept, keep="5d", for_points=frozenset({"gone"}))
    for_points = {"held": 15, "needed": 15, "gone": 3, "usual": 20, "limited": 25}

    planned = plan_expiry(present, 20, ["held", "newly-held"], for_points)

    assert planned == ArchiveExpiry(
        first_commit=20,
        kept={"held": 1, "newly-held": 10, "needed": 15, "gone": 6, "ahead": 30, "limited": 25},
        keep="5d",
        for_points=frozenset({"needed", "gone"}),
    )
    assert plan_expiry(ArchiveExpiry(first_commit=10), 4, (), {}) == ArchiveExpiry(first_commit=10)


def test_a_topic_under_a_hold_keeps_the_very_first_commit():
    assert plan_expiry(ArchiveExpiry(first_commit=1), 5, ["held"], {}).kept == {"held": 1}


def make_replay(name, plan=None, archive="ours", **status):
    plan = {"sourceTopicId": name, "archive": archive and {"id": archive}, **(plan or {})}
    status = {"startTime": "2027-01-01T00:00:00Z", "phase": "Running", "plan": plan, **status}
    return {"kind": "ReplayJob", "metadata": {"namespace": "ns", "name": name}, "status": status}


def test_only_started_and_unfinished_replays_from_this_archive_keep_their_topics():
    jobs = [
        make_replay("single"),
        make_replay("several", {"topics": [{"sourceId": "first"}, {"sourceId": "single"}]}),
        make_replay("waiting", startTime=None),
        make_replay("finished", phase="Completed"),
        make_replay("other", archive="theirs"),
        make_replay("from-kafka", archive=None),
        {"kind": "ReplayJob", "metadata": {"namespace": "ns", "name": "new"}},
    ]

    found = find_replayed_topics(jobs, "ours")

    assert {topic_id: key.name for topic_id, key in found.items()} == {"first": "several", "single": "single"}


def test_a_range_of_days_includes_both_ends():
    assert list_days("2027-01-31", "2027-02-02") == ["2027-01-31", "2027-02-01", "2027-02-02"]
    assert list_days("2027-01-31", "2027-01-30") == []


def test_the_first_needed_day_ignores_topics_that_are_empty_or_have_an_expiry_of_their_own():
    first_days = {"empty": "", "held": "2027-01-01", "late": "2027-01-09", "usual": "2027-01-04"}

    assert find_first_needed_day("2027-01-05", first_days, ["held"]) == "2027-01-04"
    assert find_first_needed_day("2027-01-03", first_days, ["held"]) == "2027-01-03"
