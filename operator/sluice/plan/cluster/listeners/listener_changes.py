"""Admission warnings for changes of listeners that clients notice."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from sluice.api.body import spec_of
from sluice.api.cluster import MessagingClusterSpec
from sluice.api.listener import Listener, ListenerType
from sluice.api.reading import read_what_is_known
from sluice.plan.cluster.listeners.listener_security import has_same_protection

_SAFE_WAY: Final = (
    "To avoid an outage, add a second listener with its own addresses, move the clients to it, and then remove the "
    "old listener"
)


def warn_of_listener_changes(body: Mapping[str, Any], old_body: Mapping[str, Any] | None) -> Iterator[str]:
    """Warnings on the listeners that an update removes, or whose addresses or protection it changes."""
    if old_body is None:
        return
    spec = read_what_is_known(MessagingClusterSpec, spec_of(body))
    old_spec = read_what_is_known(MessagingClusterSpec, spec_of(old_body))
    if spec is None or old_spec is None or old_spec.external is not None:
        return
    listeners = {listener.name: listener for listener in spec.listeners}
    for old in old_spec.listeners:
        if old.name not in listeners:
            yield _describe_removal(old, spec.listeners)
            continue
        new = listeners[old.name]
        if not has_same_protection(old, new):
            yield _describe_protection_change(old, new)
        if fields := _list_address_changes(old, new):
            yield (
                f"changing {' and '.join(fields)} of listener {old.name} takes its present addresses away "
                "immediately, so its clients can't reach a broker until that broker has restarted, and a rollback "
                f"doesn't restore the addresses. {_SAFE_WAY}"
            )


def _describe_protection_change(old: Listener, new: Listener) -> str:
    if old.is_open and not new.is_open:
        effect = "immediately denies all requests of its present clients"
    else:
        effect = "locks its present clients out of each broker when that broker restarts"
    field = "tls" if old.authentication is new.authentication else "authentication"
    return (
        f"changing {field} of listener {old.name} {effect}, and clients with the new settings can't reach a broker "
        f"until it has restarted. {_SAFE_WAY}"
    )


def _describe_removal(old: Listener, listeners: Sequence[Listener]) -> str:
    """The warning about the removal of the listener ``old``. ``listeners`` are those of the new spec."""
    if old.is_open:
        return (
            f"listener {old.name} is no longer in the spec, so it immediately denies all requests of its remaining "
            "clients. A new listener can be used only after all brokers have restarted"
        )
    for new in listeners:
        if new.port != old.port and _shares_address(old, new):
            return (
                f"listener {new.name} takes over addresses of listener {old.name} but uses another port, so clients "
                "can't reach a broker until that broker has restarted, and a rollback doesn't restore the addresses. "
                f"Set its port to {old.port}, or give it its own addresses"
            )
    return (
        f"listener {old.name} is no longer in the spec, so each broker stops serving it when it restarts. Its "
        "remaining clients have to move to another listener, and Users with that name in spec.listener have to be "
        "changed. A new listener can be used only after all brokers have restarted"
    )


def _shares_address(old: Listener, new: Listener) -> bool:
    if old.tls_route is not None and new.tls_route is not None:
        old_hosts = {old.tls_route.bootstrap_host, old.tls_route.broker_host}
        new_hosts = {new.tls_route.bootstrap_host, new.tls_route.broker_host}
        return old.tls_route.port == new.tls_route.port and bool(old_hosts & new_hosts)
    return bool(set(old.node_ports.values()) & set(new.node_ports.values()))


def _list_address_changes(old: Listener, new: Listener) -> list[str]:
    """The changed fields that Services and routes follow before brokers do."""
    if old.type is not new.type:
        # A Service of any type still has its name inside Kubernetes.
        return [] if old.type is ListenerType.CLUSTER_IP else ["type"]
    fields = []
    if any(new.node_ports.get(key, port) != port for key, port in old.node_ports.items()):
        fields.append("nodePorts")
    if old.tls_route is not None and new.tls_route is not None:
        if old.tls_route.bootstrap_host != new.tls_route.bootstrap_host:
            fields.append("tlsRoute.bootstrapHost")
        if old.tls_route.broker_host != new.tls_route.broker_host:
            fields.append("tlsRoute.brokerHost")
    return fields
