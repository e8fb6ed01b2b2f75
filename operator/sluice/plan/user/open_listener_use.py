"""The clients that still use an open listener, and the evidence that none has for a week.

Only brokers' own reports count as evidence, because a broker sees every connection, also while no operator runs.
`sluice.plan.user.unused_period` joins the reports from before and after a broker's restart. The status changes when a
client comes or goes, but not while it stays connected.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Final

from sluice.api.keys import MOST_CLIENTS
from sluice.api.open_listeners import OpenListenerClient, OpenListenerStatus
from sluice.plan.times import format_time
from sluice.plan.user.login_names import LoginUse
from sluice.plan.user.old_login_removal import Reports, to_minute
from sluice.plan.user.unused_period import RECENTLY, extend_unused_period, find_unused_start

WEEK: Final = timedelta(days=7)
_CONFIRM_EVERY: Final = timedelta(hours=1)
_CONFIRMATION_LASTS: Final = 2 * _CONFIRM_EVERY
"""An older confirmation means that no operator is asking the brokers."""


def assess_listener_use(before: OpenListenerStatus, reports: Reports, now: datetime) -> OpenListenerStatus:
    """Update a listener's status with the brokers' reports. Without any reports, Kafka didn't answer."""
    uses = [report[before.name] for report in reports.values() if before.name in report]
    all_reported = bool(uses) and len(uses) == len(reports)
    clients = _merge_clients(before.clients or (), uses, now, all_reported=all_reported)
    still_cut_off = bool(before.more_clients) and len(clients) == MOST_CLIENTS and not all_reported
    period = extend_unused_period(before.unused, uses, now, all_reported=all_reported) if before.served_since else None
    unused_since = _find_unused_since(before, clients, find_unused_start(period, uses, now)) if all_reported else None
    fields = {
        "clients": clients[:MOST_CLIENTS] or None,
        "more_clients": len(clients) > MOST_CLIENTS or still_cut_off or None,
        "unused_since": unused_since,
        "unused": period,
        "confirmed_at": _confirm_week(before, unused_since, now),
    }
    return before.model_copy(update=fields)


def _merge_clients(
    known: Sequence[OpenListenerClient], uses: Sequence[LoginUse], now: datetime, *, all_reported: bool
) -> list[OpenListenerClient]:
    """Merge the brokers' clients with the ``known`` ones of the status, which a broker forgets when it restarts.

    The active clients come first, and have no ``last_used``. The other clients of the past week follow, the most
    recent first. ``all_reported``: every broker has sent a report.
    """
    reported: dict[str, datetime] = {}
    for use in uses:
        for address, idle in use.clients.items():
            used_at = now - idle
            reported[address] = max(used_at, reported.get(address, used_at))
    active = {address for address, at in reported.items() if now - at < RECENTLY}
    last_used = {address: to_minute(at) for address, at in reported.items()}
    for client in known:
        if client.last_used is not None:
            last_used[client.address] = max(client.last_used, last_used.get(client.address, client.last_used))
        elif not all_reported or client.address not in reported:
            # The status lists the client as active, and the reports can't show that it has left before now.
            last_used[client.address] = to_minute(now)
    inactive = [address for address, at in last_used.items() if address not in active and now - at < WEEK]
    inactive.sort(key=lambda address: (now - last_used[address], address))
    return [
        *(OpenListenerClient(address=address) for address in sorted(active)),
        *(OpenListenerClient(address=address, last_used=last_used[address]) for address in inactive),
    ]


def _find_unused_since(
    before: OpenListenerStatus, clients: Sequence[OpenListenerClient], reported_since: datetime
) -> datetime | None:
    """Return the time since which no client has used the listener, by the latest of all evidence of use.

    Return None if the listener isn't served yet, or if a client is active, which means that it has no ``last_used``.
    """
    if before.served_since is None or any(client.last_used is None for client in clients):
        return None
    times = [to_minute(reported_since), before.served_since]
    times += [client.last_used for client in clients if client.last_used is not None]
    if before.unused_since is not None:  # it may come from a broker that was removed since
        times.append(before.unused_since)
    return max(times)


def _confirm_week(before: OpenListenerStatus, unused_since: datetime | None, now: datetime) -> datetime | None:
    # The times are rounded down to the minute.
    if unused_since is None or now - unused_since < WEEK + timedelta(minutes=1):
        return None
    if before.confirmed_at is not None and now - before.confirmed_at < _CONFIRM_EVERY:
        return before.confirmed_at
    return to_minute(now)


def is_unused_for_a_week(status: OpenListenerStatus, now: datetime) -> bool:
    """Whether all brokers have recently confirmed that no client has connected for a week."""
    return status.confirmed_at is not None and now - status.confirmed_at < _CONFIRMATION_LASTS


def describe_listener_use(status: OpenListenerStatus, now: datetime) -> str:
    """The clients of a listener, or what is known about their absence."""
    since = format_time(status.unused_since) if status.unused_since else None
    if is_unused_for_a_week(status, now):
        return f"no client has used it for a week (since {since}), so you can remove it"
    if status.confirmed_at is not None:
        return (
            f"no client used it from {since} to {format_time(status.confirmed_at)}, but the operator hasn't checked "
            "it since then"
        )
    clients = status.clients or []
    active = [client.address for client in clients if client.last_used is None]
    earlier = [f"{client.address} (until {format_time(client.last_used)})" for client in clients if client.last_used]
    parts = []
    if active:
        parts.append(f"in use by {', '.join(active)}")
    elif since is not None:
        parts.append(f"no client has used it since {since}, but Sluice hasn't confirmed a full week yet")
    elif status.served_since is None:
        parts.append("its use is unknown, because this cluster isn't known to serve it to clients yet")
    else:
        parts.append("its current use is unknown, because not all brokers have reported their clients")
    if earlier:
        parts.append(f"used in the last week by {', '.join(earlier)}")
    if status.more_clients:
        parts.append(f"only the first {MOST_CLIENTS} addresses are listed")
    return "; ".join(parts)
