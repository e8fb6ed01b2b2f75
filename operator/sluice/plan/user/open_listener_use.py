"""The clients that still use an open listener, and the evidence that none has for a week.

Only brokers' own reports count as evidence, because a broker sees every connection, also while no operator runs.
`sluice.plan.user.unused_period` joins the reports from before and after a broker's restart. The status changes when a
client comes or goes, but not while it stays connected.
"""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Final

from sluice.api.open_listeners import OpenListenerClient, OpenListenerStatus
from sluice.api.unused_period import MOST_CLIENTS
from sluice.plan.user.login_names import LoginUse
from sluice.plan.user.old_login_removal import Reports, to_minute
from sluice.plan.user.open_listener_messages import CONFIRM_EVERY
from sluice.plan.user.unused_period import RECENTLY, extend_unused_period, find_unused_start

WEEK: Final = timedelta(days=7)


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
    if before.confirmed_at is not None and now - before.confirmed_at < CONFIRM_EVERY:
        return before.confirmed_at
    return to_minute(now)
