"""Maintenance windows: when they are open, in whose time, and what is no window."""

from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.api.maintenance import MaintenanceWindow
from sluice.plan.maintenance_windows import list_window_errors, maintenance_permission

SATURDAYS = MaintenanceWindow(schedule="0 2 * * 6", duration_minutes=180, time_zone="Europe/Berlin")


def at(text: str) -> datetime:
    return datetime.fromisoformat(text).replace(tzinfo=UTC)


@pytest.mark.parametrize(
    ("now", "is_open", "opens"),
    [
        ("2026-11-28T00:59:59", False, "2026-11-28T01:00:00"),  # winter in Berlin: an hour before UTC's two
        ("2026-11-28T01:00:00", True, "2026-12-05T01:00:00"),
        ("2026-11-28T03:59:59", True, "2026-12-05T01:00:00"),
        ("2026-11-28T04:00:00", False, "2026-12-05T01:00:00"),
        ("2026-07-04T00:00:00", True, "2026-07-11T00:00:00"),  # summer: two hours before
    ],
)
def test_a_window_is_open_by_the_clocks_of_its_zone(now: str, is_open: bool, opens: str) -> None:
    found = maintenance_permission([SATURDAYS], None, None, at(now))
    assert (found.open, found.opens, found.granted) == (is_open, at(opens), is_open)


@pytest.mark.parametrize(
    ("schedule", "minutes", "zone", "opens"),
    [
        ("30 1 * * 0", 180, "America/New_York", "2026-11-01T05:30:00"),
        ("30 2 * * 0", 60, "Europe/Berlin", "2026-10-25T00:30:00"),
        ("0 1 * * 0", 30, "America/New_York", "2026-11-01T05:00:00"),
        ("30 2 * * 0", 60, "Europe/Berlin", "2026-03-29T01:00:00"),  # an hour that is left out
    ],
)
def test_a_window_is_open_once_and_as_long_as_it_says_in_the_nights_when_clocks_change(
    schedule: str, minutes: int, zone: str, opens: str
) -> None:
    window = MaintenanceWindow(schedule=schedule, duration_minutes=minutes, time_zone=zone)
    begin = at(opens)
    assert maintenance_permission([window], None, None, begin - timedelta(hours=5)).opens == begin
    for minute in range(-300, 600):
        found = maintenance_permission([window], None, None, begin + timedelta(minutes=minute))
        assert found.open is (0 <= minute < minutes), minute
        assert found.opens is not None
        assert (found.opens == begin) is (minute < 0), minute


def test_the_first_of_several_windows_counts_and_without_any_only_a_word_does() -> None:
    daily = MaintenanceWindow(schedule="30 4 * * *", duration_minutes=10)
    now = at("2026-11-25T12:00:00")
    assert maintenance_permission([SATURDAYS, daily], None, None, now).opens == at("2026-11-26T04:30:00")
    nothing = maintenance_permission([], None, None, now)
    assert (nothing.granted, nothing.opens) == (False, None)
    assert "no maintenance window is scheduled" in nothing.describe_next_chance()


def test_a_word_counts_once() -> None:
    now = at("2026-11-25T12:00:00")
    assert maintenance_permission([], "now", None, now).granted
    assert not maintenance_permission([], "now", "now", now).granted
    assert maintenance_permission([], "again", "now", now).granted


@given(st.datetimes(datetime(2020, 1, 1), datetime(2035, 1, 1)), st.integers(1, 1440))  # noqa: DTZ001  # UTC below
def test_it_is_open_from_its_opening_on_for_as_long_as_it_says(moment: datetime, minutes: int) -> None:
    window = MaintenanceWindow(schedule="15 3 * * *", duration_minutes=minutes)
    opens = maintenance_permission([window], None, None, moment.replace(tzinfo=UTC)).opens
    assert opens is not None
    for after, is_open in ((timedelta(0), True), (timedelta(minutes=minutes, seconds=-1), True)):
        assert maintenance_permission([window], None, None, opens + after).open is is_open
    if minutes < 1440:
        assert not maintenance_permission([window], None, None, opens + timedelta(minutes=minutes)).open


@pytest.mark.parametrize(
    ("schedule", "zone", "why"),
    [
        ("0 2 * * 6", "Europe/Atlantis", "timeZone Europe/Atlantis is unknown"),
        ("0 2 * * 6", "../etc/passwd", "timeZone ../etc/passwd is unknown"),
        ("0 2 * * 6", "America/Argentina", "timeZone America/Argentina is unknown"),
        ("0 25 * * *", "UTC", "bad hour"),
        ("0 2 30 2 *", "UTC", "schedule 0 2 30 2 *"),
    ],
)
def test_what_is_no_window_is_refused(schedule: str, zone: str, why: str) -> None:
    (sentence,) = list_window_errors([MaintenanceWindow(schedule=schedule, duration_minutes=1, time_zone=zone)])
    assert "spec.maintenanceWindows[0]" in sentence
    assert why in sentence
    known = maintenance_permission([SATURDAYS], None, None, at("2026-11-25T12:00:00"))
    wrong = MaintenanceWindow(schedule=schedule, duration_minutes=1, time_zone=zone)
    assert maintenance_permission([wrong, SATURDAYS], None, None, at("2026-11-25T12:00:00")) == known, (
        "the others still open"
    )
