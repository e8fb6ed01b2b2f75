"""The end of a replaced login: once every broker has seen it unused, or after the longest overlap."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.keys import FormerLogin, UserKeys
from sluice.plan.text import named
from sluice.plan.times import in_words, stamp
from sluice.plan.user.login_names import Use
from sluice.plan.user.rotation import length_of

UNUSED_FOR: Final = "1d"
RECENTLY: Final = timedelta(minutes=10)
"""A login counts as in use for so long after a connection: twice the interval at which brokers are asked."""

Reports = Mapping[int, Mapping[str, Use]]
"""Use by login, of every registered broker. A broker that didn't answer knows no login."""


@dataclass(frozen=True)
class Verdict:
    """The decision on a former login.

    Attributes:
        ends: the reason that it ends now; None if it stays.
        silent: brokers that don't report its use.
        look_at: the time of the next check.
    """

    login: FormerLogin
    ends: str | None
    silent: Sequence[int]
    look_at: datetime

    @property
    def note(self) -> str:
        """The condition's message about a login that stays; empty if there is nothing to do."""
        login = self.login
        if login.in_use:
            end = f"it ends at {stamp(login.ends_at_latest)}" if login.ends_at_latest else "it stays valid until then"
            return (
                f"the former login {login.name} is still in use, last from {login.last_client}: restart that client"
                f" with the present Secret; {end}"
            )
        if self.silent:
            brokers = named("broker", [str(one) for one in self.silent], "don't")
            return f"the former login {login.name} stays valid, because {brokers} report its use"
        return ""


def judge(name: str, before: FormerLogin | None, reports: Reports, policy: UserKeys, now: datetime) -> Verdict:
    """Judge a former login. ``before``: what the status has of it; without that, it was replaced just now."""
    login = before or FormerLogin(name=name, replaced_at=now.replace(microsecond=0))
    uses = [report[name] for report in reports.values() if name in report]
    silent = sorted(broker for broker, report in reports.items() if name not in report)
    last = min((use for use in uses if use.client is not None), key=lambda use: use.idle, default=None)
    if last is not None:
        minute = (now - last.idle).replace(second=0, microsecond=0)
        if login.last_used is None or minute >= login.last_used:
            login = login.model_copy(update={"last_used": minute, "last_client": last.client})
    recent = login.last_used is not None and now - login.last_used < RECENTLY
    all_told = bool(uses) and not silent
    latest = login.replaced_at + length_of(policy.max_overlap) if policy.max_overlap else None
    login = login.model_copy(update={"in_use": recent or (False if all_told else None), "ends_at_latest": latest})

    # A broker that has restarted has forgotten connections, and counts from its start.
    known = [login.replaced_at, login.last_used or login.replaced_at, *(now - use.idle for use in uses)]
    unused_for = length_of(policy.unused_for or UNUSED_FOR)
    unused_at = max(known) + unused_for
    ends = None
    if all_told and now >= unused_at:
        ends = f"no broker has seen it for {in_words(unused_for)}"
    elif latest is not None and now >= latest:
        used = f", though {login.last_client} still used it" if recent else ""
        ends = f"maxOverlap of {policy.max_overlap} is over{used}"
    pause = timedelta(minutes=1 if now - login.replaced_at < RECENTLY else 5)
    coming = [time for time in (now + pause, unused_at, latest) if time is not None and time > now]
    return Verdict(login, ends, silent, min(coming))
