"""Services and routes of the listeners that have left the spec (see `plan.cluster.listeners.removed_listeners`)."""

from collections.abc import Sequence
from dataclasses import replace

from sluice.api.body import MutableBody, labels_of
from sluice.engine.cluster.advertised_hosts import addresses_of_listener
from sluice.engine.cluster.objects import ClusterObjects
from sluice.manifests import labels, names
from sluice.manifests.node import Node
from sluice.plan.cluster.listeners.addresses import Addresses, group_ports
from sluice.plan.cluster.listeners.removed_listeners import (
    RemovedListener,
    has_address,
    list_broker_templates,
    list_successors,
)


class RemovedListeners:
    """A cluster's removed listeners at the start of a reconciliation."""

    def __init__(self, objects: ClusterObjects) -> None:
        """Classify the listeners that the status or a Service still knows, by the ports that the brokers have.

        A listener is removed if it has left the spec but a broker still has its port. It is abandoned if no broker has.
        """
        self._objects = objects
        self._listeners = objects.cluster.spec.listeners
        templates = list_broker_templates([*objects.all("StatefulSet"), *objects.all("Pod")])
        ports = group_ports(templates)
        known = {entry.name for entry in objects.cluster.status.listeners}
        known.update(filter(None, map(_listener_of, objects.all("Service"))))
        in_use = {name for name in known if names.client_port(name) in ports}
        # Without any StatefulSet or pod, nothing is known of the brokers' listeners.
        self._abandoned = frozenset(known - in_use) if templates else frozenset()
        self._removed = [
            RemovedListener(name, frozenset(ports[names.client_port(name)]), addresses_of_listener(objects, name))
            for name in sorted(in_use - {listener.name for listener in self._listeners})
        ]

    @property
    def _names(self) -> frozenset[str]:
        return frozenset(listener.name for listener in self._removed)

    @property
    def ports(self) -> list[int]:
        """The ports that the NetworkPolicy has to leave open for them."""
        return sorted({port for listener in self._removed for port in listener.ports})

    def list_successors(self, brokers: Sequence[Node]) -> set[str]:
        """Names of the listeners whose Services also serve the clients of a removed listener."""
        return list_successors(self._listeners, self._removed, [node.id for node in brokers])

    def list_services(self, brokers: Sequence[Node]) -> list[MutableBody]:
        """Their bootstrap Services, and their Services of these brokers."""
        removed = self._names
        ids = {None, *(str(node.id) for node in brokers)}
        return [
            body
            for body in self._objects.all("Service")
            if _listener_of(body) in removed and body["metadata"]["labels"].get(labels.NODE_ID) in ids
        ]

    def list_routed_services(self, brokers: Sequence[Node]) -> list[MutableBody]:
        """The Services that keep their TLSRoutes. A Gateway can use only one route for each host name and port."""
        ids = [node.id for node in brokers]
        taken = {
            service
            for old in self._removed
            for service, address in old.addresses.items()
            if any(has_address(listener, address, ids) for listener in self._listeners)
        }
        return [body for body in self.list_services(brokers) if body["metadata"]["name"] not in taken]

    def add_to(self, addresses: Addresses) -> Addresses:
        """The addresses, with the names of the removed listeners and of those that no broker has."""
        return replace(addresses, removed=self._names, abandoned=self._abandoned)


def _listener_of(service: MutableBody) -> str | None:
    name: str | None = labels_of(service).get(labels.LISTENER)
    return name
