"""Reads the listeners, advertised addresses and controller addresses that the Kafka nodes currently run with."""

import re
from collections.abc import Callable, Iterator
from typing import Final

from sluice.api.body import MutableBody, labels_of
from sluice.engine.cluster.objects import ClusterObjects
from sluice.manifests import labels, names, revision
from sluice.manifests.statefulset import files_of

_ADVERTISED: Final = re.compile(r"^advertised\.listeners=(.*)$", re.MULTILINE)
_ADDRESSES: Final = re.compile(r"^(?:advertised\.listeners|controller\.quorum\.bootstrap\.servers)=(.*)$", re.MULTILINE)


def hosts_in_use(objects: ClusterObjects) -> dict[str, str]:
    """Hosts that clients are sent to now, by Service name: brokers' advertised hosts, and the bootstrap hosts."""
    cluster = objects.cluster
    hosts = {}
    for listener in cluster.status.listeners:
        hosts[names.bootstrap_service(cluster.name, listener.name)] = host_of(listener.bootstrap_servers)
    for node_id, name, address in _advertised_addresses(objects):
        hosts[names.broker_service(cluster.name, name, node_id)] = host_of(address)
    return hosts


def addresses_of_listener(objects: ClusterObjects, listener: str) -> dict[str, str]:
    """The ``host:port`` that a listener's clients are sent to, now or after a rollback, by Service name."""
    cluster = objects.cluster
    addresses = {
        names.broker_service(cluster.name, name, node_id): address
        for node_id, name, address in _advertised_addresses(objects, revision.all_files_of)
        if name == listener
    }
    for entry in cluster.status.listeners:
        if entry.name == listener:
            addresses[names.bootstrap_service(cluster.name, listener)] = entry.bootstrap_servers
    return addresses


def listeners_in_use(objects: ClusterObjects) -> list[str]:
    """Names of listeners, in the order in which brokers have them."""
    return list(dict.fromkeys(name for _, name, _ in _advertised_addresses(objects)))


def lacks_addresses(objects: ClusterObjects, present: MutableBody, wanted: MutableBody) -> bool:
    """Whether a node's ``wanted`` StatefulSet has an advertised address or a controller that its present one lacks."""
    known = _read_addresses(objects, present)
    return bool(known) and not _read_addresses(objects, wanted) <= known


def _read_addresses(objects: ClusterObjects, stateful_set: MutableBody) -> set[str]:
    addresses = set()
    for name in files_of(stateful_set):
        config_map = objects.get("ConfigMap", name) or {}
        properties = (config_map.get("data") or {}).get("server.properties", "")
        for line in _ADDRESSES.findall(properties):
            addresses |= {address.strip() for address in line.split(",")}
    return addresses


def _advertised_addresses(
    objects: ClusterObjects, list_files: Callable[[MutableBody], set[str]] = files_of
) -> Iterator[tuple[int, str, str]]:
    """Node id, name of the listener and ``host:port``, from the configurations with which brokers run."""
    for stateful_set in objects.all("StatefulSet"):
        node_id = str(labels_of(stateful_set).get(labels.NODE_ID, ""))
        for name in list_files(stateful_set):
            config_map = objects.get("ConfigMap", name) or {}
            properties = (config_map.get("data") or {}).get("server.properties", "")
            advertised = _ADVERTISED.search(properties)
            if advertised is None or not node_id.isdigit():
                continue
            for entry in advertised[1].split(","):
                listener, _, address = entry.strip().partition("://")
                yield int(node_id), listener.lower(), address


def host_of(address: str) -> str:
    """Host of ``host:port``, without the brackets of an IPv6 address."""
    return address.rpartition(":")[0].strip("[]")
