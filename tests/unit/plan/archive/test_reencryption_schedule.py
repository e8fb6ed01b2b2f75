"""Requests to replace encryption keys, and the times of rewrites and destructions."""

from datetime import datetime

import pytest

from sluice.plan.archive.reencryption_schedule import (
    KeyRequest,
    find_erasure_deadline,
    find_rewrite_time,
    parse_key_request,
)

at = datetime.fromisoformat


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("index", KeyRequest()),
        ("index # again # and again", KeyRequest()),
        ("replay shop/refill", KeyRequest(replay="shop/refill")),
        ("topic orders", KeyRequest("orders")),
        ("topic orders 20270105", KeyRequest("orders", "", "2027-01-05", "2027-01-05")),
        ("topic orders 2027-01-05 2027-01-09", KeyRequest("orders", "", "2027-01-05", "2027-01-09")),
    ],
)
def test_a_request_selects_the_index_a_replay_or_days_of_a_topic(text, expected):
    assert parse_key_request(text) == expected


@pytest.mark.parametrize(
    "text",
    [
        "",
        "topic",
        "index orders",
        "replay refill",
        "replay shop/",
        "replay /refill",
        "topic orders yesterday",
        "topic orders 2027-01-05 2027-02-30",
        "topic orders 2027-01-05 2027-01-06 2027-01-07",
    ],
)
def test_an_incomplete_or_ambiguous_request_is_rejected(text):
    with pytest.raises(ValueError, match="replace-keys"):
        parse_key_request(text)


@pytest.mark.parametrize(
    ("now", "day"), [("05T00:00:00Z", 6), ("05T23:49:59Z", 6), ("05T23:50:00Z", 7), ("06T01:00:00+05:00", 6)]
)
def test_a_rewrite_waits_for_the_first_midnight_utc_before_which_the_writer_has_had_time_to_notice(now, day):
    assert find_rewrite_time(at(f"2027-01-{now}")) == at(f"2027-01-{day:02}T00:10:00Z")


def make_erasure(plan_hash, *times, archive_id="ours"):
    parts = [{"archiveId": archive_id, "unreadableFrom": f"2027-01-{time}:00Z"} for time in times]
    return {"status": {"plan": {"hash": plan_hash}, "archives": parts}}


@pytest.mark.parametrize(
    ("erasures", "deadline"),
    [
        ([], "06T00:10"),
        ([make_erasure("a", "05T18:00"), make_erasure("b", "05T15:00")], "05T15:00"),
        ([make_erasure("a", "07T00:00")], "06T00:10"),
        ([make_erasure("a", "05T12:00")], "06T00:10"),
        ([make_erasure("other", "05T15:00"), make_erasure("a", "05T15:00", archive_id="theirs")], "06T00:10"),
        ([{}, {"status": {"plan": {"hash": "a"}}}], "06T00:10"),
        ([{"status": {"plan": {"hash": "a"}, "archives": [{"archiveId": "ours"}]}}], "06T00:10"),
    ],
    ids=["none", "earlier promises", "later promise", "passed promise", "of others", "no archives", "no date"],
)
def test_keys_are_destroyed_by_the_end_of_the_day_or_by_an_earlier_date_that_was_promised(erasures, deadline):
    found = find_erasure_deadline(erasures, {"a", "b"}, "ours", at("2027-01-05T00:10Z"), at("2027-01-05T12:00Z"))

    assert found == at(f"2027-01-{deadline}Z")
