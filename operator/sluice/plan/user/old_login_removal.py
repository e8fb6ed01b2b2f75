"""Decides when a previous login ends: once all brokers report it unused, after ``maxOverlap``, or when it expires."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.keys import FormerClient, FormerLogin, UserKeys
from sluice.api.objects import User
from sluice.api.restarts import RestartState
from sluice.api.unused_period import MOST_CLIENTS
from sluice.api.user import UserStatus
from sluice.plan.text import name_items
from sluice.plan.times import describe_duration, format_time
from sluice.plan.user.login_names import LoginUse
from sluice.plan.user.rotation import to_timedelta
from sluice.plan.user.unused_period import LONGEST_GAP, RECENTLY, extend_unused_period, find_unused_start

UNUSED_FOR: Final = "1d"

Reports = Mapping[int, Mapping[str, LoginUse]]
"""Each registered broker's report, by broker id and login. It is empty for a broker that didn't answer."""


@dataclass(frozen=True)
class LoginVerdict:
    """The decision whether a login that a rotation has replaced ends now or stays valid.

    Attributes:
        ends: the reason that it ends now; None if it stays.
        silent: brokers that don't report its use.
        check_at: the time of the next check.
        users: clients that are known to use it still.
    """

    login: FormerLogin
    ends: str | None
    silent: Sequence[int]
    check_at: datetime
    users: Sequence[str] = ()

    @property
    def note(self) -> str:
        """The warning about this login for the User's condition; empty if it needs no attention."""
        login = self.login
        if login.in_use:
            at = login.ends_at_latest
            end = (
                (f"The login becomes invalid at {format_time(at)}")
                if at
                else "The login remains valid as long as it is used"
            )
            whom = "that client" if len(self.users) == 1 else "those clients"
            return (
                f"the previous login {describe_use(login, self.users)}. If you haven't already, restart {whom} with "
                f"the current Secret. {end}"
            )
        if self.silent:
            brokers = name_items("broker", [str(broker) for broker in self.silent], "have")
            return (
                f"the previous login {login.name} remains valid, because {brokers} not reported whether it is "
                "still in use"
            )
        return ""


def unused_time(policy: UserKeys) -> timedelta:
    """The time for which a previous login must be unused before it may end: ``keys.unusedFor``, or its default."""
    return to_timedelta(policy.unused_for or UNUSED_FOR)


def find_previous_login(user: User, name: str) -> FormerLogin | None:
    """The status's record of a previous login; None if it was replaced just now."""
    return next((entry for entry in user.status.former_logins if entry.name == name), None)


def login_expiry(user: User, name: str) -> datetime | None:
    """Expiry of a login's certificate; None unless the status still has this login as the current one."""
    last = user.status.login.name if user.status.login else user.status.user_name
    return user.status.certificate_not_after if last == name else None


def assess_previous_login(
    name: str,
    before: FormerLogin | None,
    reports: Reports,
    policy: UserKeys,
    now: datetime,
    expiry: datetime | None = None,
    *,
    is_renewed: bool = False,
) -> LoginVerdict:
    """Decide whether a replaced login ends now: it is unused, ``maxOverlap`` is over, or its certificate has expired.

    ``before`` is its record in the status, if it has one yet, and ``expiry`` that of its certificate. A login that
    ``is_renewed`` ends only when it expires: the ``policy`` is for rotations, and nobody has asked for this one.
    """
    uses = [report[name] for report in reports.values() if name in report]
    silent_brokers = sorted(broker for broker, report in reports.items() if name not in report)
    all_reported = bool(uses) and not silent_brokers
    unused_for = unused_time(policy)
    login = before or FormerLogin(name=name, replaced_at=now.replace(microsecond=0), certificate_not_after=expiry)
    if is_renewed:
        policy = policy.model_copy(update={"max_overlap": None})
    elif login.renewed:  # a rotation has followed, and its overlap begins now
        login = login.model_copy(update={"replaced_at": now.replace(microsecond=0)})
    login = _with_last_use(login.model_copy(update={"renewed": is_renewed or None}), uses, now)
    login = _with_clients(login, uses, now - unused_for, now, all_reported=not silent_brokers)
    login = _with_state(login, policy, now, all_reported=all_reported)
    login = _with_unused_period(login, uses, unused_for, now, all_reported=all_reported)
    users = _list_present_users(login, now)
    last_possible_use = max(login.replaced_at, login.last_used or login.replaced_at)
    if uses:
        last_possible_use = max(last_possible_use, find_unused_start(login.unused, uses, now))
    unused_at = last_possible_use + unused_for
    end_reason = None
    if all_reported and now >= unused_at and not is_renewed:
        end_reason = f"no client has used it for {describe_duration(unused_for)}"
    elif login.ends_at_latest is not None and now >= login.ends_at_latest:
        end_reason = _explain_forced_end(login, policy, users)
    return LoginVerdict(login, end_reason, silent_brokers, _choose_next_check(login, unused_at, now), users)


def _with_last_use(login: FormerLogin, uses: Sequence[LoginUse], now: datetime) -> FormerLogin:
    """Record the client that has connected most recently, unless the status knows a later connection."""
    connections = [(idle, client) for use in uses for client, idle in use.clients.items()]
    if not connections:
        return login
    idle, client = min(connections)
    minute = to_minute(now - idle)
    if login.last_used is not None and minute < login.last_used:
        return login
    return login.model_copy(update={"last_used": minute, "last_client": client})


def _with_state(login: FormerLogin, policy: UserKeys, now: datetime, *, all_reported: bool) -> FormerLogin:
    """Record whether a login is in use, if that is known, and the time at which it ends even if it is."""
    is_recent = login.last_used is not None and now - login.last_used < RECENTLY
    in_use = is_recent if is_recent or all_reported else None
    ends = [time for time in (_find_end_of_overlap(login, policy), login.certificate_not_after) if time]
    return login.model_copy(update={"in_use": in_use, "ends_at_latest": min(ends, default=None)})


def _with_unused_period(
    login: FormerLogin, uses: Sequence[LoginUse], unused_for: timedelta, now: datetime, *, all_reported: bool
) -> FormerLogin:
    before = login.unused
    if before is not None and login.last_used is not None and login.last_used > before.since:
        before = None  # an operator that doesn't know the period has recorded a use
    longest_gap = min(LONGEST_GAP, unused_for)
    period = extend_unused_period(before, uses, now, all_reported=all_reported, longest_gap=longest_gap)
    return login.model_copy(update={"unused": period})


def _find_end_of_overlap(login: FormerLogin, policy: UserKeys) -> datetime | None:
    return login.replaced_at + to_timedelta(policy.max_overlap) if policy.max_overlap else None


def _list_present_users(login: FormerLogin, now: datetime) -> Sequence[str]:
    """The addresses of the clients that are known to use a login still."""
    if not login.in_use:
        return ()
    clients = recent_clients(login, now)
    if not clients and login.last_client:
        return [login.last_client]
    return clients


def _explain_forced_end(login: FormerLogin, policy: UserKeys, users: Sequence[str]) -> str:
    """The reason that a login ends at its ``endsAtLatest``."""
    if login.ends_at_latest == _find_end_of_overlap(login, policy):
        why = f"maxOverlap of {policy.max_overlap} has passed"
    else:
        why = "its certificate has expired"
    if login.in_use:
        why += f", though {describe_all_clients(login, users)} still used it"
    return why


def _choose_next_check(login: FormerLogin, unused_at: datetime, now: datetime) -> datetime:
    """The time of the next regular check, or an earlier time at which the login may end."""
    pause = timedelta(minutes=1 if now - login.replaced_at < RECENTLY else 5)
    times = (now + pause, unused_at, login.ends_at_latest)
    return min(time for time in times if time is not None and time > now)


def recent_clients(login: FormerLogin, now: datetime) -> list[str]:
    """Addresses of the clients that have used a previous login within `RECENTLY`."""
    return sorted(client.address for client in login.clients or () if now - client.last_used < RECENTLY)


def list_clients_without_reload(status: UserStatus, now: datetime) -> list[str]:
    """Sentences about a User's clients that haven't followed a change of its Secret, and so would miss a new CA too."""
    return [
        *(
            f"the previous login {describe_use(login, addresses)}"
            for login in status.former_logins
            if (addresses := _list_present_users(login, now))
        ),
        *(
            f"{restart.workload} isn't restarted: {restart.message}"
            for restart in status.restarts
            if restart.state in (RestartState.MANUAL, RestartState.STUCK)
        ),
    ]


def describe_use(login: FormerLogin, addresses: Sequence[str]) -> str:
    """A sentence with a login's name, its recent clients, and the time of its last use."""
    last = f" (last at {format_time(login.last_used)})" if login.last_used else ""
    return f"{login.name} was recently used by {describe_all_clients(login, addresses)}{last}"


def describe_all_clients(login: FormerLogin, addresses: Sequence[str]) -> str:
    """Join client addresses for a message, adding "and possibly more" if the status's list was cut off."""
    more = " and possibly more" if login.more_clients and len(addresses) == MOST_CLIENTS else ""
    return ", ".join(addresses) + more


def _with_clients(
    login: FormerLogin, uses: Sequence[LoginUse], since: datetime, now: datetime, *, all_reported: bool
) -> FormerLogin:
    """Return the login with the list of clients that have used it after ``since``, the most recent first.

    The clients that the brokers report in ``uses`` are merged with those in the status, because a broker forgets its
    clients when it restarts.
    """
    last_use = {client.address: client.last_used for client in login.clients or ()}
    for use in uses:
        for address, idle in use.clients.items():
            last_use[address] = max(now - idle, last_use.get(address, now - idle))
    clients = [FormerClient(address=address, last_used=to_minute(at)) for address, at in last_use.items() if at > since]
    clients.sort(key=lambda client: (now - client.last_used, client.address))
    # A full list that was cut off earlier may still be incomplete while a broker's report is missing.
    more = len(clients) > MOST_CLIENTS or (len(clients) == MOST_CLIENTS and not all_reported and login.more_clients)
    return login.model_copy(update={"clients": clients[:MOST_CLIENTS] or None, "more_clients": more or None})


def to_minute(time: datetime) -> datetime:
    """Round a time down to the minute."""
    return time.replace(second=0, microsecond=0)


def certificate_times(status: UserStatus, *, renewing: bool) -> tuple[datetime | None, datetime | None]:
    """Expiry of the first certificate that the User's clients depend on, and the time at which it should be replaced.

    ``renewing``: the User is ready and not paused, so Sluice will rotate at the time in its status.
    """
    present = status.certificate_not_after, status.login.rotate_at if status.login and renewing else None
    used = [(old.certificate_not_after, old.replaced_at) for old in status.former_logins if old.in_use is not False]
    return min(((end, due) for end, due in (*used, present) if end), key=lambda pair: pair[0], default=(None, None))
