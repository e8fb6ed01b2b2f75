"""Chooses the listener that a client or a worker connects to, and finds the listeners that every broker serves."""

from collections.abc import Iterable
from typing import Final, NamedTuple

from sluice.api.body import Body, labels_of
from sluice.api.choices import AuthenticationType
from sluice.api.cluster_status import ListenerStatus
from sluice.api.listener import Listener, ListenerType
from sluice.api.objects import Cluster
from sluice.manifests import labels, names
from sluice.manifests.statefulset import ports_of
from sluice.plan.cluster.listeners.listener_security import has_same_protection
from sluice.plan.text import join_some

_WORKER_LOGINS: Final = (AuthenticationType.TLS, AuthenticationType.SCRAM_SHA_512)


def find_listener_status(cluster: Cluster, name: str | None) -> ListenerStatus | None:
    """The address and encryption of a listener; None until clients with its authentication can use it.

    After a change of ``tls``, or to or from no authentication, the entry is the previous one until all brokers follow.
    """
    entry = next((entry for entry in cluster.status.listeners if entry.name == name), None)
    wanted = next((listener for listener in cluster.spec.listeners if listener.name == name), None)
    if entry is None or wanted is None or has_same_protection(entry, wanted):
        return entry
    return entry if entry.authentication == wanted.authentication else None


def listener_for(cluster: Cluster, authentication: AuthenticationType, present: str | None = None) -> str | None:
    """Name of the listener at which clients with this authentication connect to a cluster that Sluice runs.

    ``present``, the client's current listener, stays as long as it fits. Otherwise a listener that every broker serves
    comes first, among these one of type ClusterIP, and then one with TLS. While the brokers don't have that listener
    yet, or have been rolled back, clients with a certificate or a password use a listener that has left the spec.
    """
    fitting = [found for found in cluster.spec.listeners if found.authentication is authentication]
    if not fitting:
        return None
    served = {found.name for found in fitting if find_listener_status(cluster, found.name) is not None}
    # False sorts first, so each entry of the key is a disadvantage, with the gravest at the top.
    best = min(
        fitting,
        key=lambda found: (
            found.name != present,
            found.name not in served,
            found.type is not ListenerType.CLUSTER_IP,
            not found.uses_tls,
        ),
    )
    # The audience of a token is known only from the spec.
    if best.name in served or authentication.by_token:
        return best.name
    previous = _list_previous_listeners(cluster, authentication)
    return present if present in previous else next(iter(previous), best.name)


def _list_previous_listeners(cluster: Cluster, authentication: AuthenticationType) -> list[str]:
    in_spec = {listener.name for listener in cluster.spec.listeners}
    return [
        entry.name
        for entry in cluster.status.listeners
        if entry.name not in in_spec and entry.authentication == authentication.value
    ]


class WorkerListener(NamedTuple):
    """The listener at which workers connect."""

    name: str
    authentication: AuthenticationType


def admits_workers(listener: Listener) -> bool:
    """Whether a listener is encrypted, and accepts the credentials that workers can be given."""
    return listener.uses_tls and listener.authentication in _WORKER_LOGINS


def choose_worker_listener(cluster: Cluster, present: tuple[str, AuthenticationType] | None) -> WorkerListener | None:
    """The listener for a replay's workers, which run inside Kubernetes and can be given a certificate or a password.

    One that every broker serves comes first, then one of type ClusterIP, then the one with the ``present`` addresses
    and authentication of the workers, and then one with certificates. A listener that has left the spec is the last
    resort. Workers never use a listener without TLS or without authentication.
    """
    protected = [entry for entry in cluster.status.listeners if entry.uses_tls and not entry.is_open]
    served_addresses = {entry.name: entry.bootstrap_servers for entry in protected}
    best = min(
        filter(admits_workers, cluster.spec.listeners),
        key=lambda listener: (
            listener.name not in served_addresses,
            listener.type is not ListenerType.CLUSTER_IP,
            (served_addresses.get(listener.name), listener.authentication) != present,
            listener.authentication is not AuthenticationType.TLS,
        ),
        default=None,
    )
    if best is None:
        return None
    # Listeners that have left the spec, but that the brokers still serve.
    previous = [
        WorkerListener(name, login)
        for login in _WORKER_LOGINS
        for name in _list_previous_listeners(cluster, login)
        if name in served_addresses
    ]
    if best.name in served_addresses or not previous:
        return WorkerListener(best.name, best.authentication)
    return min(previous, key=lambda listener: (served_addresses[listener.name], listener.authentication) != present)


def listener_at(cluster: Cluster, bootstrap_servers: str | None) -> str | None:
    """Name of the listener that has these addresses."""
    return next(
        (listener.name for listener in cluster.status.listeners if listener.bootstrap_servers == bootstrap_servers),
        None,
    )


def listener_problem(cluster: Cluster, name: str, authentication: AuthenticationType) -> str | None:
    """The reason to refuse this listener to a User with this authentication, with the remedy; or None."""
    listener = next((item for item in cluster.spec.listeners if item.name == name), None)
    if cluster.spec.external is not None:
        return f"{cluster.key} is external, so Sluice doesn't know its listeners: remove spec.listener"
    fitting = [item.name for item in cluster.spec.listeners if item.authentication is authentication]
    choice = f". The cluster's listeners with {authentication.value}: {join_some(fitting) or 'none'}"
    if listener is None:
        return f"{cluster.key} has no listener {name}: add it to its spec.listeners, or correct spec.listener{choice}"
    if listener.authentication is not authentication:
        return (
            f"listener {name} of {cluster.key} uses authentication {listener.authentication.value}, but this User "
            f"uses {authentication.value}: choose another listener in spec.listener, or change the User's "
            f"authentication{choice}"
        )
    return None


def served_listeners(listeners: Iterable[Listener], running: Iterable[Body]) -> frozenset[str]:
    """Names of the listeners that every broker has.

    A new listener comes to the brokers one by one, as they are restarted.

    Args:
        running: StatefulSets and pods of the nodes. Where there is a pod, the StatefulSet doesn't count.
    """
    ports: dict[str, set[str]] = {}
    # Pods come last, so that a pod's ports replace those of its StatefulSet.
    for body in sorted(running, key=lambda found: found["kind"] == "Pod"):
        marks = labels_of(body)
        if marks.get(labels.BROKER) == "true":
            ports[marks[labels.NODE_ID]] = {port["name"] for port in ports_of(body)}
    everywhere = set.intersection(*ports.values()) if ports else set()
    return frozenset(found.name for found in listeners if names.client_port(found.name) in everywhere)
