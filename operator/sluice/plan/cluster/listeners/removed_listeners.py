"""Listeners that the spec no longer has, but that a broker still advertises, or would advertise after a rollback.

Their Services, routes and certificates remain as they are, because the spec no longer says how to build them.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from sluice.api.body import labels_of
from sluice.api.cluster_status import ListenerStatus
from sluice.api.listener import Listener
from sluice.manifests import labels, revision
from sluice.plan.cluster.listeners.addresses import Addresses, join_host
from sluice.plan.cluster.listeners.listener_security import ListenerSecurity


@dataclass(frozen=True)
class RemovedListener:
    """A listener that has left the spec.

    Attributes:
        ports: the ports at which brokers accept its connections.
        addresses: the ``host:port`` that clients are sent to, by the name of the Service behind it.
    """

    name: str
    ports: frozenset[int]
    addresses: Mapping[str, str] = field(default_factory=dict)


def list_broker_templates(running: Iterable[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    """The brokers among these StatefulSets and pods, and the revisions that they can be rolled back to."""
    brokers = [body for body in running if labels_of(body).get(labels.BROKER) == "true"]
    return [template for body in brokers for template in revision.templates_of(body)]


def has_address(listener: Listener, address: str, brokers: Iterable[int]) -> bool:
    """Whether the spec gives a listener this ``host:port``, or the node port in it."""
    if address.rpartition(":")[2] in map(str, listener.node_ports.values()):
        return True
    if (route := listener.tls_route) is not None:
        hosts = [route.bootstrap_host, *map(route.host_of, brokers)]
        return address in [join_host(host, route.port) for host in hosts]
    if (host := listener.advertised_host) is not None:
        return address in [join_host(host.replace("{nodeId}", str(id_)), listener.port) for id_ in brokers]
    return False


def list_successors(
    listeners: Iterable[Listener], removed: Sequence[RemovedListener], brokers: Collection[int]
) -> set[str]:
    """Names of the listeners that take over an address and the port of a removed listener, as after a rename.

    An address can lead to only one Service. So the successor's Services have to reach the brokers by the port's
    number, which is the same before and after a broker's restart, while the port's name is not.
    """
    return {
        listener.name
        for listener in listeners
        for old in removed
        if listener.port in old.ports
        if any(has_address(listener, address, brokers) for address in old.addresses.values())
    }


def list_listener_statuses(
    listeners: Sequence[Listener],
    before: Sequence[ListenerStatus],
    addresses: Addresses,
    served: Collection[str],
    changing: Mapping[str, Sequence[ListenerSecurity]] | None = None,
) -> list[ListenerStatus]:
    """The entries of ``status.listeners``.

    A listener is listed from when every broker has it (``served``), until no broker or revision for a rollback has it.
    ``changing`` is the result of `find_changing_listeners`. The entries of these listeners describe the brokers.
    """
    previous_entries = {entry.name: entry for entry in before if entry.name not in addresses.abandoned}
    entries = []
    for listener in listeners:
        entry = previous_entries.pop(listener.name, None)
        # While a listener waits for an address, brokers keep the previous one.
        servers = addresses.bootstrap.get(listener.name) or (entry.bootstrap_servers if entry else None)
        if not servers or (entry is None and listener.name not in served):
            continue
        security = _choose_security(listener, entry, (changing or {}).get(listener.name, ()))
        entries.append(
            ListenerStatus(
                name=listener.name,
                bootstrap_servers=servers,
                authentication=security.authentication.value,
                tls=None if security.uses_tls else False,
                user=listener.user if security.is_open else None,
            )
        )
    # The entries that are left have no listener in the spec. They are kept while a broker may still need them.
    return [*entries, *(entry for name, entry in previous_entries.items() if name in addresses.removed)]


def _choose_security(
    listener: Listener, entry: ListenerStatus | None, on_brokers: Sequence[ListenerSecurity]
) -> ListenerSecurity:
    """The security to report. While brokers differ, it stays the one that clients have been told."""
    if not on_brokers:
        return ListenerSecurity(listener.authentication, listener.uses_tls)
    for security in on_brokers:
        if entry is not None and security == (entry.authentication, entry.uses_tls):
            return security
    return on_brokers[0]
