"""Listeners of a cluster: the one that a client uses, and those that every broker serves."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from sluice.api.listener import Listener, ListenerType
from sluice.api.objects import Cluster
from sluice.api.user import AuthenticationType
from sluice.manifests import labels, names
from sluice.manifests.statefulset import ports_of
from sluice.plan.text import join_some

Body = Mapping[str, Any]


def listener_for(cluster: Cluster, authentication: AuthenticationType, present: str | None = None) -> str | None:
    """Name of the listener at which clients with this authentication connect to a cluster that Sluice runs.

    ``present``, the client's current listener, stays as long as it fits. Otherwise a listener that every broker serves
    comes first, and among these one of type ClusterIP.
    """
    fitting = [found for found in cluster.spec.listeners if found.authentication is authentication]
    if any(found.name == present for found in fitting):
        return present
    served = {found.name for found in cluster.status.listeners}
    ranked = sorted(fitting, key=lambda found: (found.name not in served, found.type is not ListenerType.CLUSTER_IP))
    return ranked[0].name if ranked else None


def choose_worker_listener(cluster: Cluster, present: tuple[str, AuthenticationType] | None) -> Listener | None:
    """The listener for a replay's workers, which run inside Kubernetes and can be given a certificate or a password.

    One that every broker serves comes first, then one of type ClusterIP, then the one with the ``present`` addresses
    and authentication of the workers, and then one with TLS.
    """
    served = {found.name: found.bootstrap_servers for found in cluster.status.listeners}
    usable = (AuthenticationType.TLS, AuthenticationType.SCRAM_SHA_512)
    return min(
        (found for found in cluster.spec.listeners if found.authentication in usable),
        key=lambda found: (
            found.name not in served,
            found.type is not ListenerType.CLUSTER_IP,
            (served.get(found.name), found.authentication) != present,
            found.authentication is not AuthenticationType.TLS,
        ),
        default=None,
    )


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
    for body in sorted(running, key=lambda found: found["kind"] == "Pod"):
        marks = body["metadata"].get("labels") or {}
        if marks.get(labels.BROKER) == "true":
            ports[marks[labels.NODE_ID]] = {port["name"] for port in ports_of(body)}
    everywhere = set.intersection(*ports.values()) if ports else set()
    return frozenset(found.name for found in listeners if names.client_port(found.name) in everywhere)
