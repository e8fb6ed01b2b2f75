"""Ends of ranges as people type them."""

from datetime import UTC, datetime
from typing import Any

import pytest

from sluice.api.replay_range import Start
from sluice.plan.replay.range_parsing import describe_bound_time, parse_copy_bound, parse_range_bound, parse_rewind_goal

NOW = datetime(2026, 11, 24, 12, 0, 0, 5, tzinfo=UTC)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("latest", {"at": "Latest"}),
        ("17", {"offset": 17}),
        ("2013-02-01T00:00:00-05:00", {"time": "2013-02-01T00:00:00-05:00"}),
        ("2013-02-01T00:00:00Z", {"time": "2013-02-01T00:00:00Z"}),
        ("2013-02-01t00:00:00z", {"time": "2013-02-01T00:00:00Z"}),
        ("2013-02-01", {"time": "2013-02-01T00:00:00Z"}),
        ("20130201", {"offset": 20130201}),
        ("offset:20130201", {"offset": 20130201}),
        ("time:20130201", {"time": "2013-02-01T00:00:00Z"}),
        ("time:1359676800", {"time": "2013-02-01T00:00:00Z"}),
        ("time:1359676800250", {"time": "2013-02-01T00:00:00.250000Z"}),
    ],
)
def test_an_end_of_a_range_is_an_offset_a_time_or_a_name(text: str, expected: dict[str, Any]) -> None:
    assert parse_range_bound("--to", text, ("Latest",)) == expected


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("6h", {"ago": "6h"}),
        ("1h30m", {"ago": "1h30m"}),
        ("7d", {"ago": "7d"}),
        ("1d12h", {"ago": "1d12h"}),
        ("17", {"offset": 17}),
        ("snapshot:before", {"snapshot": "before"}),
    ],
)
def test_what_is_copied_may_begin_a_while_ago_or_where_a_group_was(text: str, expected: dict[str, Any]) -> None:
    found = parse_copy_bound("--from", text, "Earliest", NOW)
    assert found == expected
    Start.model_validate(found)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("earliest", {"at": "Earliest"}),
        ("Latest", {"at": "Latest"}),
        ("17", {"offset": 17}),
        ("+17", {"shift": 17}),
        ("-17", {"shift": -17}),
        ("9h", {"time": "2026-11-24T03:00:00Z"}),
        ("1d9h", {"time": "2026-11-23T03:00:00Z"}),
        ("2013-02-01T00:00:00Z", {"time": "2013-02-01T00:00:00Z"}),
        ("snapshot:17", {"snapshot": "17"}),
    ],
)
def test_a_group_goes_to_a_place_a_time_so_far_on_or_back_to_a_snapshot(text: str, expected: dict[str, Any]) -> None:
    assert parse_rewind_goal(text, NOW, "billing") == expected


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("yesterday", "--to yesterday isn't valid. Use an offset, Latest, a time"),
        ("-3", "--to -3 isn't valid"),
        ("2M", "Write months in days"),
        ("Earliest", "--to Earliest isn't valid"),
        ("2013-02-30", "--to 2013-02-30 isn't valid"),
        ("time:17", "--to time:17 isn't valid"),
        ("2013-02-01T00:00:00", "has no time zone"),
    ],
)
def test_what_is_none_of_these_is_answered_by_a_sentence(text: str, sentence: str) -> None:
    with pytest.raises(ValueError, match=sentence):
        parse_copy_bound("--to", text, "Latest", NOW)


@pytest.mark.parametrize("text", ["9999999d", "99999999999999999h"])
def test_a_group_goes_back_no_longer_than_there_are_times(text: str) -> None:
    with pytest.raises(ValueError, match="is before the earliest possible time: use Earliest"):
        parse_rewind_goal(text, NOW, "billing")


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("9h", "--to 9h is 2026-11-24T03:00:00Z"),
        ("2013-02-01", "--to 2013-02-01 is 2013-02-01T00:00:00Z"),
        ("2013-02-01T00:00:00+01:00", None),
        ("17", None),
    ],
)
def test_the_answer_says_which_time_is_meant(text: str, told: str | None) -> None:
    assert describe_bound_time("--to", text, parse_rewind_goal(text, NOW, "billing")) == told


@pytest.mark.parametrize(
    ("text", "time"),
    [
        ("snapshot:billing@2026-11-24T14:00+01:00", "2026-11-24T14:00:00+01:00"),
        ("snapshot:billing@2026-11-24", "2026-11-24T00:00:00Z"),
        ("snapshot:billing@6h", "2026-11-24T06:00:00Z"),
    ],
)
def test_a_snapshot_is_named_by_group_and_time(text: str, time: str) -> None:
    assert parse_copy_bound("--from", text, "Earliest", NOW) == {"snapshotAt": {"group": "billing", "time": time}}
    assert parse_rewind_goal(text, NOW, "billing") == {"snapshotAt": {"time": time}}
    assert parse_rewind_goal(text.replace("billing", ""), NOW, "billing") == {"snapshotAt": {"time": time}}


def test_a_snapshot_by_time_needs_a_whole_time_and_the_right_group() -> None:
    with pytest.raises(ValueError, match="has no valid time after @"):
        parse_rewind_goal("snapshot:@14:00", NOW, "billing")
    with pytest.raises(ValueError, match="has no time zone"):
        parse_rewind_goal("snapshot:@2026-11-24T14:00", NOW, "billing")
    with pytest.raises(ValueError, match="refers to a different group"):
        parse_rewind_goal("snapshot:audit@6h", NOW, "billing")
    with pytest.raises(ValueError, match="doesn't specify a group"):
        parse_copy_bound("--from", "snapshot:@6h", "Earliest", NOW)
    told = describe_bound_time("--to", "snapshot:@6h", parse_rewind_goal("snapshot:@6h", NOW, "billing"))
    assert told == "--to snapshot:@6h is the last snapshot at or before 2026-11-24T06:00:00Z"


def test_a_duration_whose_point_may_separate_thousands_is_refused_wherever_it_stands() -> None:
    for text in ("2.160h", "snapshot:billing@2.160h"):
        with pytest.raises(ValueError, match=r"--from: 2\.160h is ambiguous.* 2h9m36s.* Set 2160h or 2\.16h"):
            parse_copy_bound("--from", text, "Earliest", NOW)
        with pytest.raises(ValueError, match=r"--to: 2\.160h is ambiguous"):
            parse_rewind_goal(text, NOW, "billing")


@pytest.mark.parametrize(
    ("text", "meant"),
    [
        ("2 hours ago", "2h"),
        ("-90m", "90m"),
        ("last 3 days", "3d"),
        ("Yesterday", "2026-11-23T00:00Z"),
        ("yesterday 9:30", "2026-11-23T09:30Z"),
        ("11:00", "2026-11-24T11:00Z"),
        ("6 months ago", None),
        ("25:00", None),
    ],
)
def test_a_time_in_words_is_not_guessed_but_spelled_out(text: str, meant: str | None) -> None:
    with pytest.raises(ValueError, match=r"isn't valid\. Use an offset") as refusal:
        parse_copy_bound("--from", text, "Earliest", NOW)
    assert (str(refusal.value).partition("Did you mean ")[2].partition("?")[0] or None) == meant
    assert meant is None or parse_copy_bound("--from", meant, "Earliest", NOW)


def test_a_time_as_a_plan_prints_it_can_be_typed() -> None:
    assert parse_rewind_goal("2026-11-24 09:30:00 UTC", NOW, "g") == {"time": "2026-11-24T09:30:00Z"}
