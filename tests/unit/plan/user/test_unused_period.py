"""The time that counts as unused: restarts leave out what nobody has reported, and a use or a long gap resets it."""

from datetime import UTC, datetime, timedelta

import pytest

from sluice.api.keys import FormerLogin, UnusedPeriod, UserKeys
from sluice.plan.user.login_names import LoginUse
from sluice.plan.user.old_login_removal import assess_previous_login
from sluice.plan.user.unused_period import choose_stored_period, extend_unused_period

START = datetime(2026, 3, 2, tzinfo=UTC)
MINUTE = timedelta(minutes=1)


def at(minutes):
    return START + minutes * MINUTE


def period(since, checked):
    return UnusedPeriod(since=at(since), checked_at=at(checked))


def idle(minutes, *, client=False):
    return LoginUse(minutes * MINUTE, {"10.0.0.7": minutes * MINUTE} if client else {})


@pytest.mark.parametrize(
    ("uses", "now", "expected"),
    [
        pytest.param([idle(605), idle(300)], 605, period(0, 605), id="an earlier restart"),
        pytest.param([idle(2000), idle(1500)], 2000, period(0, 2000), id="only the operator was away"),
        pytest.param([idle(605), idle(1)], 605, period(4, 605), id="a short gap is left out"),
        pytest.param([idle(700), idle(40)], 700, period(60, 700), id="the longest gap"),
        pytest.param([idle(700), idle(39)], 700, period(661, 700), id="a long gap"),
        pytest.param([idle(15, client=True), idle(18)], 620, period(605, 620), id="a use"),
        pytest.param([idle(15, client=True), idle(1)], 620, period(619, 620), id="a use and a restart"),
        pytest.param([idle(900, client=True), idle(1)], 605, period(4, 605), id="a use before the period"),
        pytest.param([idle(9, client=True), idle(605)], 605, None, id="in use"),
        pytest.param([idle(500), idle(100)], 500, period(400, 500), id="the clock was set back"),
    ],
)
def test_reports_are_joined_to_the_period(uses, now, expected):
    assert extend_unused_period(period(0, 600), uses, at(now), all_reported=True) == expected


def test_incomplete_reports_add_no_time_but_their_uses_count():
    before = period(0, 600)
    assert extend_unused_period(before, [idle(650)], at(650), all_reported=False) == before
    assert extend_unused_period(before, [idle(20, client=True)], at(650), all_reported=False) is None


def test_a_longer_period_is_stored_once_in_each_half_hour_and_any_other_change_immediately():
    stored = period(0, 601)
    assert choose_stored_period(stored, period(0, 629)) is stored
    for present in (period(0, 630), period(4, 605), None):
        assert choose_stored_period(stored, present) is present


def assess(before, reports, now, unused_for):
    by_broker = {broker: {"billing": use} if use else {} for broker, use in enumerate(reports)}
    return assess_previous_login("billing", before, by_broker, UserKeys(unused_for=unused_for), at(now))


def test_a_login_ends_after_the_observed_time_although_a_broker_restarts_every_hundred_minutes():
    login, now = None, 0
    while not (verdict := assess(login, [idle(now), idle(min(now, (now + 2) % 100))], now, "1d")).ends:
        login, now = verdict.login, now + 5
        assert now < 3000
    assert now == 1485, "each of 14 restarts has hidden three minutes"


def test_a_login_does_not_end_while_a_broker_is_silent():
    login = FormerLogin(name="billing", replaced_at=START, unused=period(0, 600))
    assert assess(login, [idle(605), idle(1)], 605, "10h").ends
    assert not assess(login, [idle(605), None], 605, "10h").ends


def test_a_use_that_an_earlier_release_has_recorded_begins_the_period_again():
    login = FormerLogin(name="billing", replaced_at=START, unused=period(0, 600), last_used=at(610))
    assert assess(login, [idle(1)], 640, "1d").login.unused == period(639, 640)


def test_a_gap_that_is_longer_than_unused_for_is_a_long_gap():
    login = FormerLogin(name="billing", replaced_at=START, unused=period(0, 9))
    assert not assess(login, [idle(2)], 30, "10m").ends
    assert assess(login, [idle(2)], 20, "10m").ends
