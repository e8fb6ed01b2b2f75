"""Explains why an open listener currently allows nothing, and decides whether its clients would use this cluster."""

from collections.abc import Iterable

from sluice.api.listener import Listener
from sluice.api.objects import Cluster, User
from sluice.api.open_listeners import OpenListenerStatus
from sluice.plan.cluster.listeners.open_listener_support import explain_missing_support
from sluice.plan.restore.objects_waiting_for_restore import waits_for_restore
from sluice.plan.standby.started import is_standby
from sluice.plan.user.open_listeners import explain_unfit_user


def explain_closed_listener(cluster: Cluster, listener: Listener, user: User | None, *, is_marked: bool) -> str | None:
    """Explain why a listener without authentication allows nothing, or return None if its User's ACLs apply.

    ``user`` is the User as which its connections act, or None if that doesn't exist. ``is_marked`` means that Kafka
    contains the ACL that marks the listener as open.
    """
    if user is None:
        return (
            f"User {listener.user} doesn't exist in namespace {cluster.namespace}. Create it with authentication: "
            "None, or correct the listener's user field"
        )
    if (why := explain_unfit_user(cluster, user)) is not None:
        return why
    if is_marked:
        return None
    if is_standby(cluster):
        return "this cluster is a standby. The listener opens when the cluster is promoted"
    if waits_for_restore(cluster):
        return "this cluster is being restored. The listener opens when the restore has finished"
    return explain_missing_support(cluster) or f"User {user.name} isn't ready yet. See its Ready condition"


def is_served_to_clients(cluster: Cluster, listener: Listener) -> bool:
    """Whether the listener's clients would connect to this cluster, so that their absence is evidence."""
    if waits_for_restore(cluster) or cluster.status.demoted:
        return False
    return any(entry.name == listener.name and entry.is_open for entry in cluster.status.listeners)


def warn_of_closed_listeners(statuses: Iterable[OpenListenerStatus]) -> list[str]:
    """A sentence for the cluster's Ready condition on each listener that allows nothing."""
    return [f"listener {status.name} allows nothing: {status.closed}" for status in statuses if status.closed]
