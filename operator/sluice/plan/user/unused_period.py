"""The time for which a previous login or an open listener has been unused, across restarts of brokers.

A broker reports connections only since its own start. Sluice therefore joins each set of reports to the previous one.
The time between the previous reports and a broker's start is a gap, because the broker has forgotten its clients of
that time. A short gap is left out of the period, and a long gap or a use begins the period again.
"""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Final

from sluice.api.unused_period import UnusedPeriod
from sluice.plan.user.login_names import LoginUse

RECENTLY: Final = timedelta(minutes=10)
"""A login counts as in use for so long after a connection: twice the interval at which brokers are asked."""
LONGEST_GAP: Final = timedelta(hours=1)
_STORE_EVERY: Final = LONGEST_GAP / 2
"""Leaves time for an operator that restarts together with a broker, and then knows only the stored period."""
_MINUTE: Final = timedelta(minutes=1)


def extend_unused_period(
    before: UnusedPeriod | None,
    uses: Sequence[LoginUse],
    now: datetime,
    *,
    all_reported: bool,
    longest_gap: timedelta = LONGEST_GAP,
) -> UnusedPeriod | None:
    """The period after these reports of brokers. It is None during a use, so that a use causes no further writes."""
    connections = [now - idle for use in uses for idle in use.clients.values()]
    if any(now - time < RECENTLY for time in connections):
        return None
    if before is not None:
        is_clock_set_back = before.checked_at > now + _MINUTE
        if is_clock_set_back or any(time > before.since for time in connections):
            before = None
    if not all_reported:
        return before

    reported_since = now - min(use.idle for use in uses)
    since = _round_up(reported_since)
    if before is not None and (gap := reported_since - before.checked_at) <= longest_gap:
        since = min(since, _round_up(before.since + max(gap, timedelta())))
    return UnusedPeriod(since=since, checked_at=now.replace(microsecond=0))


def find_unused_start(period: UnusedPeriod | None, uses: Sequence[LoginUse], now: datetime) -> datetime:
    """The time from which the lack of use counts, after all brokers have sent ``uses`` and ``period`` is extended."""
    reported_since = now - min(use.idle for use in uses)
    return reported_since if period is None else min(reported_since, period.since)


def choose_stored_period(stored: UnusedPeriod | None, present: UnusedPeriod | None) -> UnusedPeriod | None:
    """The period for the status. A period that has only become longer is written once in each half hour."""
    if stored is None or present is None or stored.since != present.since:
        return present
    seconds = _STORE_EVERY.total_seconds()
    is_current = stored.checked_at.timestamp() // seconds == present.checked_at.timestamp() // seconds
    return stored if is_current else present


def _round_up(time: datetime) -> datetime:
    """Round up to the minute, so that the duration of a request doesn't change the status."""
    minute = time.replace(second=0, microsecond=0)
    return minute if minute == time else minute + _MINUTE
