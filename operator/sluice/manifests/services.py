"""A cluster's Services, which give its nodes DNS names, and expose its listeners inside and outside Kubernetes."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, Final

from sluice.api.body import MutableBody
from sluice.api.listener import Listener, ListenerType
from sluice.manifests import labels, names
from sluice.manifests.metadata import metadata
from sluice.manifests.node import Node

BOOTSTRAP_PART: Final = "bootstrap"
"""Value of `labels.PART` on the Services of ``spec.bootstrapServices``."""
_PREVIOUS: Final = "former-"
_NODE_ID: Final = "{nodeId}"
"""Placeholder for a broker's id in hosts and annotations of listeners."""


def nodes_service(cluster: str, namespace: str, owner: Mapping[str, Any]) -> MutableBody:
    """Headless Service that gives every node its DNS name, ready or not: peers must find those that start."""
    ports = {
        "controller": names.CONTROLLER_PORT,
        "replication": names.REPLICATION_PORT,
        "metrics": names.METRICS_PORT,
    }
    return _service(
        names.nodes_service(cluster),
        namespace,
        labels.cluster_labels(cluster),
        owner,
        {
            "type": "ClusterIP",
            "clusterIP": "None",
            "publishNotReadyAddresses": True,
            "selector": labels.nodes_selector(cluster),
            "ports": [_port(name, port, port) for name, port in ports.items()],
        },
    )


def listener_services(
    cluster: str,
    namespace: str,
    listeners: Iterable[Listener],
    brokers: Sequence[Node],
    owner: Mapping[str, Any],
    previous_ports: Mapping[str, Sequence[int]],
    *,
    sidecars: bool = False,
    successors: Collection[str] = (),
) -> list[MutableBody]:
    """Build a bootstrap Service for each listener, and a Service for each broker at that listener.

    Clients inside Kubernetes need the brokers' Services too. A restarted pod has a new IP address, and clients may
    cache the old one for half a minute (Java does), or hang while connecting to it. A Service keeps its address, and
    refuses connections at once while it has no pod.

    ``previous_ports`` has, by listener, the old ports that some brokers still advertise. ``sidecars``: the pods have
    containers beside Kafka. ``successors``: listeners whose port some brokers still have under another name.
    """
    built: list[MutableBody] = []
    for listener in listeners:
        listener_labels = {**labels.cluster_labels(cluster), labels.LISTENER: listener.name}
        name = names.bootstrap_service(cluster, listener.name)
        previous = previous_ports.get(listener.name, ())
        # A named target port fits each pod, also while only some pods have restarted with a new port number.
        target_port = listener.port if listener.name in successors else names.client_port(listener.name)
        spec = _spec(
            listener, previous, target_port, labels.brokers_selector(cluster), listener.node_ports.get("bootstrap")
        )
        if sidecars:
            # Kubernetes calls a pod ready only if all its containers are. Without this, a sidecar that fails everywhere
            # would leave clients nowhere to begin. A broker that isn't ready yet refuses them, and they try again.
            spec["publishNotReadyAddresses"] = True
        routed = {labels.ROUTED_ANNOTATION: "true"} if listener.type is ListenerType.TLS_ROUTE else {}
        bootstrap_annotations = {
            key: value for key, value in listener.annotations.items() if _NODE_ID not in value
        } | routed
        built.append(_service(name, namespace, listener_labels, owner, spec, bootstrap_annotations))
        for node in brokers:
            node_port = listener.node_ports.get(str(node.id))
            spec = _spec(listener, previous, target_port, labels.node_selector(cluster, node.id), node_port)
            # Clients are sent to a broker by name: also while it isn't ready yet.
            spec["publishNotReadyAddresses"] = True
            broker_labels = {**listener_labels, labels.NODE_ID: str(node.id)}
            name = names.broker_service(cluster, listener.name, node.id)
            broker_annotations = {
                key: value.replace(_NODE_ID, str(node.id)) for key, value in listener.annotations.items()
            }
            built.append(_service(name, namespace, broker_labels, owner, spec, broker_annotations | routed))
    return built


def further_bootstrap_service(
    name: str, cluster: str, namespace: str, kafka_id: str, sources: Sequence[MutableBody], owner: Mapping[str, Any]
) -> MutableBody:
    """Build a Service that combines ``sources``, the bootstrap Services of the listeners inside Kubernetes.

    Their ports are copied, so that it reaches the same pods as they do while a listener is being changed.
    """
    ports: dict[int, MutableBody] = {}
    for source in sources:
        for port in source["spec"]["ports"]:
            number = port["port"]
            is_previous = port["name"].startswith(_PREVIOUS)
            if not is_previous or number not in ports:  # one listener's old port may be another's new one
                ports[number] = _port(port["name"], number, port["targetPort"])
    spec: MutableBody = {
        "type": "ClusterIP",
        "selector": labels.brokers_selector(cluster),
        "ports": [ports[number] for number in sorted(ports)],
    }
    if any(source["spec"].get("publishNotReadyAddresses") for source in sources):
        spec["publishNotReadyAddresses"] = True
    marks = {**labels.cluster_labels(cluster), labels.PART: BOOTSTRAP_PART}
    return _service(name, namespace, marks, owner, spec, {labels.CLUSTER_ID_ANNOTATION: kafka_id})


def _spec(
    listener: Listener, previous: Sequence[int], target: int | str, selector: Mapping[str, str], node_port: int | None
) -> MutableBody:
    """Build the spec of a listener's Service, which forwards to the port ``target`` of the selected pods.

    ``previous`` contains the listener's old ports, which remain open because some brokers still advertise them.
    ``node_port`` is a fixed node port, or None if Kubernetes chooses one.
    """
    ports = [_port(names.client_port(listener.name), listener.port, target)]
    if listener.type is not ListenerType.NODE_PORT:
        ports += [_port(f"{_PREVIOUS}{port}", port, target) for port in previous]
    elif node_port is not None:
        ports[0]["nodePort"] = node_port
    # A Gateway finds the broker by a Service of the usual type.
    type_ = ListenerType.CLUSTER_IP if listener.type is ListenerType.TLS_ROUTE else listener.type
    spec: MutableBody = {"type": type_.value, "selector": dict(selector), "ports": ports}
    if listener.load_balancer_class is not None:
        spec["loadBalancerClass"] = listener.load_balancer_class
    if listener.external_traffic_policy is not None:
        spec["externalTrafficPolicy"] = listener.external_traffic_policy.value
    if listener.load_balancer_source_ranges:
        spec["loadBalancerSourceRanges"] = list(listener.load_balancer_source_ranges)
    return spec


def _port(name: str, port: int, target: int | str) -> MutableBody:
    return {"name": name, "port": port, "targetPort": target, "protocol": "TCP"}


def _service(
    name: str,
    namespace: str,
    marks: Mapping[str, str],
    owner: Mapping[str, Any],
    spec: MutableBody,
    annotations: Mapping[str, str] | None = None,
) -> MutableBody:
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": metadata(name, namespace, marks, owner=owner, annotations=annotations),
        "spec": spec,
    }
