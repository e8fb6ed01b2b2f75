"""TLSRoutes of a cluster: a Gateway leads clients by host name to the bootstrap Service and to that of each broker."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from sluice.api.body import MutableBody
from sluice.api.listener import Listener, TlsRoute
from sluice.manifests import labels, names
from sluice.manifests.metadata import metadata
from sluice.manifests.node import Node

GATEWAY_GROUP: Final = "gateway.networking.k8s.io"
KIND: Final = "TLSRoute"


def tls_routes(
    cluster: str,
    namespace: str,
    listeners: Iterable[Listener],
    brokers: Sequence[Node],
    owner: Mapping[str, Any],
    api_version: str,
) -> list[MutableBody]:
    """Build a TLSRoute, of the same name, for the bootstrap Service and each broker's Service of TLSRoute listeners."""
    built: list[MutableBody] = []
    for listener in listeners:
        if (route := listener.tls_route) is None:
            continue
        listener_labels = {**labels.cluster_labels(cluster), labels.LISTENER: listener.name}
        backends = [(names.bootstrap_service(cluster, listener.name), route.bootstrap_host, listener_labels)]
        for node in brokers:
            broker_labels = {**listener_labels, labels.NODE_ID: str(node.id)}
            backends.append(
                (names.broker_service(cluster, listener.name, node.id), route.host_of(node.id), broker_labels)
            )
        for service, host, route_labels in backends:
            meta = metadata(service, namespace, route_labels, owner=owner)
            spec = _spec(route, host, service, listener.port)
            built.append({"apiVersion": api_version, "kind": KIND, "metadata": meta, "spec": spec})
    return built


def _spec(route: TlsRoute, host: str, service: str, port: int) -> MutableBody:
    return {
        "parentRefs": [parent.manifest() for parent in route.parent_refs],
        "hostnames": [host],
        "rules": [{"backendRefs": [{"name": service, "port": port}]}],
    }
