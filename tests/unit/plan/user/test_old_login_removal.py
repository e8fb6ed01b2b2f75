"""The moment at which a previous login ends, and what the status records until then."""

from datetime import timedelta

import pytest

from sluice.api.keys import FormerLogin, UnusedPeriod, UserKeys
from sluice.plan.user.login_names import LoginUse
from sluice.plan.user.old_login_removal import assess_previous_login, find_previous_login, login_expiry, unused_time
from sluice.plan.user.unused_period import choose_stored_period, extend_unused_period, find_unused_start
from tests.unit.plan.user.users_and_clusters import FIRST, NOW, SECOND, THIRD, make_user, name_logins

MINUTE, SECONDS = timedelta(minutes=1), timedelta(seconds=1)


def at(minutes):
    return NOW + minutes * MINUTE


def idle(minutes, client=None):
    return LoginUse(minutes * MINUTE, {client: minutes * MINUTE} if client else {})


def period(since, checked):
    return UnusedPeriod(since=at(since), checked_at=at(checked))


def assess(minutes, *uses, max_overlap=None, **recorded):
    """The verdict so long after the rotation, with ``unusedFor: 1h``. A use of None is a silent broker."""
    reports = {broker: {FIRST: use} if use else {SECOND: idle(0)} for broker, use in enumerate(uses)}
    before = FormerLogin(name=FIRST, replaced_at=NOW, **recorded)
    return assess_previous_login(
        FIRST, before, reports, UserKeys(unused_for="1h", max_overlap=max_overlap), at(minutes)
    )


def test_a_login_has_to_be_unused_for_a_day_by_default():
    assert (unused_time(UserKeys()), unused_time(UserKeys(unused_for="5m"))) == (timedelta(days=1), 5 * MINUTE)


def test_each_previous_login_has_its_own_record():
    user = make_user(**name_logins(THIRD, FIRST, SECOND))
    assert (find_previous_login(user, SECOND).name, find_previous_login(user, THIRD)) == (SECOND, None)


@pytest.mark.parametrize(("current", "expiring"), [(None, "billing"), (FIRST, FIRST)])
def test_the_expiry_in_the_status_is_that_of_the_login_that_was_just_replaced(current, expiring):
    user = make_user(user_name="billing", certificate_not_after=NOW, **name_logins(current))
    assert {name: end for name in ("billing", FIRST) if (end := login_expiry(user, name))} == {expiring: NOW}


def test_a_login_that_was_just_replaced_gets_a_record_with_the_expiry_of_its_certificate():
    verdict = assess_previous_login(FIRST, None, {}, UserKeys(), NOW + SECONDS / 2, at(90))
    assert verdict.login == FormerLogin(
        name=FIRST, replaced_at=NOW, certificate_not_after=at(90), ends_at_latest=at(90)
    )


@pytest.mark.parametrize(
    ("end", "uses", "recorded"),
    [
        pytest.param(60, lambda now: [idle(900)], {}, id="never used"),
        pytest.param(60, lambda now: [idle(now + 30, "a")], {}, id="used before the rotation"),
        pytest.param(80, lambda now: [idle(900), idle(now - 20, "a")], {}, id="used afterwards"),
        pytest.param(80, lambda now: [idle(900)], {"last_used": at(20)}, id="a use that only the status knows"),
        pytest.param(80, lambda now: [idle(900), idle(now - 20)], {}, id="a broker has restarted"),
    ],
)
def test_a_login_ends_exactly_when_it_has_been_unused_for_long_enough(end, uses, recorded):
    before = assess(end - 1, *uses(end - 1), **recorded)
    assert (before.ends, before.check_at) == (None, at(end))
    assert assess(end, *uses(end), **recorded).ends


@pytest.mark.parametrize(("uses", "silent"), [([], []), ([None], [0]), ([None, idle(900), None], [0, 2])])
def test_a_login_is_not_known_to_be_unused_without_the_report_of_every_broker(uses, silent):
    verdict = assess(900, *uses)
    assert (verdict.ends, verdict.login.in_use, verdict.login.unused, verdict.silent) == (None, None, None, silent)


@pytest.mark.parametrize(
    ("limits", "end"),
    [
        ({"max_overlap": "30m"}, 30),
        ({"certificate_not_after": at(20)}, 20),
        ({"max_overlap": "30m", "certificate_not_after": at(20)}, 20),
        ({"max_overlap": "30m", "certificate_not_after": at(40)}, 30),
    ],
)
def test_a_login_in_use_ends_with_the_longest_overlap_or_its_certificate_whichever_is_first(limits, end):
    before = assess(end - 1, idle(0, "a"), **limits)
    assert (before.ends, before.login.ends_at_latest, before.users) == (None, at(end), ["a"])
    assert assess(end, idle(0, "a"), None, **limits).ends


@pytest.mark.parametrize(
    ("minutes", "others", "in_use"), [(9, [], True), (9, [None], True), (10, [], False), (10, [None], None)]
)
def test_a_login_is_in_use_for_ten_minutes_after_a_connection(minutes, others, in_use):
    login = assess(30, idle(minutes, "a"), *others).login
    assert (login.in_use, login.unused is None) == (in_use, in_use is not False)


@pytest.mark.parametrize(("recorded", "last"), [(19, (at(20), "b")), (20, (at(20), "b")), (21, (at(21), "recorded"))])
def test_the_latest_connection_counts_whether_a_broker_or_the_status_knows_it(recorded, last):
    login = assess(30, idle(15, "a"), idle(10, "b"), last_used=at(recorded), last_client="recorded").login
    assert (login.last_used, login.last_client) == last


@pytest.mark.parametrize(("used", "since"), [(10, 10), (11, 40)])
def test_only_a_use_after_its_start_ends_the_unused_period(used, since):
    assert assess(45, idle(5), unused=period(10, 40), last_used=at(used)).login.unused == period(since, 45)
    uses = [idle(5), idle(45 - used, "a")]
    assert extend_unused_period(period(10, 40), uses, at(45), all_reported=True) == period(since, 45)


def test_a_gap_of_more_than_an_hour_begins_the_period_again_however_long_unused_for_is():
    before = FormerLogin(name=FIRST, replaced_at=NOW, unused=period(0, 40))
    verdict = assess_previous_login(FIRST, before, {0: {FIRST: idle(1)}}, UserKeys(), at(102))
    assert verdict.login.unused == period(101, 102)


@pytest.mark.parametrize(("seconds", "since"), [(60, 0), (61, 35)])
def test_clocks_may_differ_by_a_minute_without_ending_the_period(seconds, since):
    before = UnusedPeriod(since=NOW, checked_at=at(40) + seconds * SECONDS)
    assert extend_unused_period(before, [idle(5)], at(40), all_reported=True) == period(since, 40)


def test_a_period_starts_at_the_next_full_minute_and_is_checked_in_whole_seconds():
    found = extend_unused_period(None, [idle(5)], at(40) + SECONDS * 1.5, all_reported=True)
    assert found == UnusedPeriod(since=at(36), checked_at=at(40) + SECONDS)


def test_reports_that_reach_further_back_than_the_period_extend_it():
    assert extend_unused_period(period(10, 40), [idle(45)], at(45), all_reported=True) == period(0, 45)


def test_one_recent_connection_among_old_ones_ends_the_period():
    assert extend_unused_period(None, [idle(30, "a"), idle(1, "b")], at(45), all_reported=True) is None


@pytest.mark.parametrize(("known", "start"), [(None, 40), (period(10, 45), 10), (period(41, 45), 40)])
def test_the_lack_of_use_counts_from_the_period_or_from_the_youngest_report(known, start):
    assert find_unused_start(known, [idle(30), idle(5)], at(45)) == at(start)


def test_the_first_period_is_stored_immediately():
    assert choose_stored_period(None, period(0, 1)) == period(0, 1)
