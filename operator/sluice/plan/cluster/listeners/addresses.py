"""Addresses at which clients reach a cluster's nodes."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from sluice.api.body import MutableBody
from sluice.api.listener import Listener, ListenerType, TlsRoute
from sluice.api.reasons import Reason
from sluice.manifests import names
from sluice.manifests.node import Node
from sluice.manifests.statefulset import ports_of
from sluice.plan.problem import Problem
from sluice.plan.text import name_items


def find_blocking_services(desired: Sequence[MutableBody], present: Iterable[MutableBody]) -> list[MutableBody]:
    """Services to delete first, because they have node ports that the spec gives to other Services.

    This happens when a listener is renamed, or two listeners swap ports: Kubernetes doesn't assign a port twice. A
    Service that the spec still asks for is then created again.
    """
    wanted = {body["metadata"]["name"]: body["spec"] for body in desired}
    fixed_ports = {port["nodePort"] for spec in wanted.values() for port in spec["ports"] if "nodePort" in port}
    blocking = []
    for body in present:
        fixed_ports_in_use = {port.get("nodePort") for port in body["spec"].get("ports") or ()} & fixed_ports
        spec = wanted.get(body["metadata"]["name"])
        keeps_its_ports = (
            spec is not None
            and spec["type"] != ListenerType.CLUSTER_IP
            and all(port.get("nodePort") in (None, *fixed_ports_in_use) for port in spec["ports"])
        )
        if fixed_ports_in_use and not keeps_its_ports:
            blocking.append(body)
    return blocking


@dataclass(frozen=True)
class ServiceAddress:
    """The address that Kubernetes has assigned to an outside Service; empty until it is assigned."""

    node_port: int | None = None
    host: str | None = None


@dataclass(frozen=True, kw_only=True)
class Addresses:
    """Addresses at which clients reach the brokers.

    Attributes:
        advertised: ``host:port`` by node id and name of the listener.
        bootstrap: value for ``bootstrap.servers`` by name of the listener.
        hosts: hosts and addresses that certificates of all brokers are valid for, by node id (outside listeners).
        missing: Services that have no address yet, and listeners that no Gateway leads clients to.
        incomplete: brokers that lack an advertised address, or the hosts of their certificates.
        removed: names of listeners that the spec no longer has, but a broker or its revision for a rollback does.
        abandoned: names of listeners that no broker has, also not in a revision for a rollback.
    """

    advertised: Mapping[int, Mapping[str, str]]
    bootstrap: Mapping[str, str]
    hosts: Mapping[int, frozenset[str]]
    missing: Sequence[str] = field(default=())
    incomplete: frozenset[int] = frozenset()
    removed: frozenset[str] = frozenset()
    abandoned: frozenset[str] = frozenset()


def listener_addresses(
    cluster: str,
    namespace: str,
    brokers: Sequence[Node],
    listeners: Sequence[Listener],
    services: Mapping[str, ServiceAddress],
) -> Addresses:
    """Addresses of all listeners. ``services``: the address assigned to each Service, by its name."""
    collector = _AddressCollector(cluster, [node.id for node in brokers], services)
    for listener in listeners:
        if listener.type is ListenerType.CLUSTER_IP:
            collector.add_internal(listener, namespace)
        elif listener.tls_route is not None:
            collector.add_route(listener.name, listener.tls_route)
        else:
            collector.add_external(listener)
    return collector.build()


class _AddressCollector:
    """Collects the fields of `Addresses`, one listener at a time."""

    def __init__(self, cluster: str, brokers: Sequence[int], services: Mapping[str, ServiceAddress]) -> None:
        self._cluster = cluster
        self._brokers = brokers
        self._services = services
        self._advertised: dict[int, dict[str, str]] = {broker: {} for broker in brokers}
        self._hosts: dict[int, set[str]] = {broker: set() for broker in brokers}
        self._bootstrap: dict[str, str] = {}
        self._missing: list[str] = []
        self._incomplete: set[int] = set()

    def build(self) -> Addresses:
        """The addresses of the listeners that have been added."""
        hosts = {broker: frozenset(hosts) for broker, hosts in self._hosts.items()}
        return Addresses(
            advertised=self._advertised,
            bootstrap=self._bootstrap,
            hosts=hosts,
            missing=self._missing,
            incomplete=frozenset(self._incomplete),
        )

    def add_internal(self, listener: Listener, namespace: str) -> None:
        """Add a listener that clients reach by the DNS names of its Services."""
        host = names.bootstrap_host(self._cluster, namespace, listener.name)
        self._bootstrap[listener.name] = f"{host}:{listener.port}"
        for broker in self._brokers:
            host = names.broker_host(self._cluster, namespace, listener.name, broker)
            self._advertised[broker][listener.name] = f"{host}:{listener.port}"

    def add_route(self, listener_name: str, route: TlsRoute) -> None:
        """Add a listener whose hosts and port are in its spec."""
        self._bootstrap[listener_name] = f"{route.bootstrap_host}:{route.port}"
        for broker in self._brokers:
            host = route.host_of(broker)
            self._advertised[broker][listener_name] = f"{host}:{route.port}"
            self._hosts[broker] |= {host, route.bootstrap_host}

    def add_external(self, listener: Listener) -> None:
        """Add a listener whose addresses Kubernetes assigns to its Services, as far as it has done that."""
        broker_addresses = []
        for broker in self._brokers:
            service = names.broker_service(self._cluster, listener.name, broker)
            found = _external_address(listener, self._services.get(service, ServiceAddress()), str(broker))
            if found is None:
                self._missing.append(service)
                self._incomplete.add(broker)
                continue
            host, port = found
            address = join_host(host, port)
            broker_addresses.append(address)
            self._advertised[broker][listener.name] = address
            self._hosts[broker].add(host)
        if "{nodeId}" not in (listener.advertised_host or ""):
            self._add_external_bootstrap(listener)
        elif broker_addresses:
            # No host stands for all: clients are given every broker.
            self._bootstrap[listener.name] = ",".join(broker_addresses)

    def _add_external_bootstrap(self, listener: Listener) -> None:
        service = names.bootstrap_service(self._cluster, listener.name)
        found = _external_address(listener, self._services.get(service, ServiceAddress()), "")
        if found is None:
            self._missing.append(service)
            self._incomplete.update(self._brokers)
            return
        host, port = found
        self._bootstrap[listener.name] = join_host(host, port)
        for broker in self._brokers:
            self._hosts[broker].add(host)


def group_ports(templates: Iterable[Mapping[str, Any]]) -> dict[str, set[int]]:
    """The numbers that each named port has in these StatefulSets and pods."""
    ports: dict[str, set[int]] = {}
    for body in templates:
        for port in ports_of(body):
            ports.setdefault(port["name"], set()).add(port["containerPort"])
    return ports


def previous_ports(listeners: Iterable[Listener], running: Iterable[Mapping[str, Any]]) -> dict[str, list[int]]:
    """Old ports that nodes still serve until their restart, by listener name. Clients still use these ports.

    Args:
        running: StatefulSets and pods of the nodes.
    """
    served = group_ports(running)
    ports_by_listener = {item.name: served.get(names.client_port(item.name), set()) - {item.port} for item in listeners}
    return {name: sorted(ports) for name, ports in ports_by_listener.items() if ports}


def address_problem(
    missing: Sequence[str], listeners: Iterable[Listener], removed: Collection[str] = ()
) -> Problem | None:
    """The problem of Services that have no address yet; None if none is ``missing``. ``removed``: as in `Addresses`."""
    if not missing:
        return None
    assigned = (ListenerType.NODE_PORT, ListenerType.LOAD_BALANCER)
    outside = ", ".join(listener.name for listener in listeners if listener.type in assigned)
    message = (
        f"Kubernetes hasn't assigned an address to Service {', '.join(missing[:5])} yet. Sluice doesn't create or "
        "change a broker until its address is known, because the broker advertises that address to clients. Listeners "
        f"that need an address: {outside}"
    )
    if removed:
        message += (
            f". If they need addresses that the Services of the removed {name_items('listener', sorted(removed))} "
            "still use, delete those Services, which disconnects their clients"
        )
    return Problem(Reason.WAITING_FOR_ADDRESS, message, waiting=True)


def join_host(host: str, port: int) -> str:
    """``host:port``, with brackets around an IPv6 address."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _external_address(listener: Listener, service: ServiceAddress, node_id: str) -> tuple[str, int] | None:
    host = listener.advertised_host.replace("{nodeId}", node_id) if listener.advertised_host else service.host
    port = service.node_port if listener.type is ListenerType.NODE_PORT else listener.port
    if listener.type is ListenerType.LOAD_BALANCER and service.host is None:
        return None  # advertisedHost leads nowhere before the load balancer exists
    return (host, port) if host and port else None
