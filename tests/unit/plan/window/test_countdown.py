"""The end of a deletion window."""

from datetime import timedelta

import pytest

from sluice.plan.window.countdown import deciding_minimum_retention, update_countdown
from tests.unit.plan.window.deleted_topics import NOW, make_window

STOPPED = NOW - timedelta(days=5)
COUNTING = {"stoppedAt": STOPPED.isoformat(), "endOffsets": 100}
QUARTER = {"class": "quarter", "atLeast": "90d", "keep": "90d"}
LEFT_YEAR = {"class": "year", "atLeast": "365d", "keep": "365d", "leftAt": (STOPPED - timedelta(days=300)).isoformat()}


@pytest.mark.parametrize(
    ("status", "end_offsets", "start"),
    [
        ({}, 100, NOW),
        ({"endOffsets": 100}, 100, NOW),
        (COUNTING, 100, STOPPED),
        (COUNTING, 101, NOW),
        (COUNTING, 99, NOW),
    ],
)
def test_the_countdown_starts_again_whenever_the_end_offsets_change(status, end_offsets, start):
    updated = update_countdown(make_window(status), end_offsets, NOW, empty=False)
    assert (updated.stopped_at, updated.end_offsets, updated.until) == (start, end_offsets, start + timedelta(days=30))


@pytest.mark.parametrize(
    ("spec", "empty", "days", "deciding"),
    [
        ({"floors": [LEFT_YEAR, QUARTER]}, False, 90, "quarter"),
        ({"floors": [QUARTER, LEFT_YEAR]}, False, 90, "quarter"),
        ({"floors": [LEFT_YEAR]}, False, 65, "year"),
        ({"floors": [QUARTER]}, True, 30, None),
        ({"floors": [QUARTER], "window": "90d"}, False, 90, None),
        ({"floors": [QUARTER], "window": "100d"}, False, 100, None),
        ({"floors": [QUARTER], "window": None}, False, 90, "quarter"),
        ({"window": None}, False, 0, None),
    ],
)
def test_the_latest_of_the_window_and_the_minimum_retentions_decides(spec, empty, days, deciding):
    status = update_countdown(make_window(COUNTING, **spec), 100, NOW, empty=empty)
    assert status.until == STOPPED + timedelta(days=days)
    minimum = deciding_minimum_retention(make_window(status.manifest(), **spec))
    assert (minimum and minimum.class_) == deciding


def test_without_a_countdown_minimum_retentions_count_from_the_deletion():
    until = {"until": "2027-11-20T00:00:00Z"}
    assert deciding_minimum_retention(make_window(floors=[QUARTER])) is None
    assert deciding_minimum_retention(make_window(until)) is None
    assert deciding_minimum_retention(make_window(until, floors=[QUARTER])).class_ == "quarter"
