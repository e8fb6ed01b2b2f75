"""The sentences on the use of an open listener, from its status."""

from datetime import datetime, timedelta
from typing import Final

from sluice.api.open_listeners import OpenListenerStatus
from sluice.api.unused_period import MOST_CLIENTS
from sluice.plan.times import format_time

CONFIRM_EVERY: Final = timedelta(hours=1)
_CONFIRMATION_LASTS: Final = 2 * CONFIRM_EVERY
"""An older confirmation means that no operator is asking the brokers."""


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
