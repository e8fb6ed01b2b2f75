"""The pods and the port behind a listener's address."""

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from sluice.api.body import Body, status_of

_INSIDE: Final = re.compile(r"([a-z0-9-]+)-[a-z][a-z0-9]*-bootstrap\.([a-z0-9-]+)\.svc(?:\.[a-z0-9.-]+)?:([0-9]+)")


class BrokerPods(NamedTuple):
    """The names of the brokers' pods by node id, ready ones first, and the port of one listener in them."""

    names: dict[int, str]
    port: int


class InsideListener(NamedTuple):
    """A listener of type ClusterIP, as its address names it."""

    cluster: str
    namespace: str
    port: int


def parse_inside_listener(servers: Sequence[str]) -> InsideListener | None:
    """The listener, if these bootstrap servers are the address of one inside of Kubernetes."""
    match = _INSIDE.fullmatch(",".join(servers))
    return InsideListener(match[1], match[2], int(match[3])) if match else None


def is_address_of(cluster: Body, servers: Sequence[str]) -> bool:
    """Whether an address inside Kubernetes leads to the brokers that Sluice runs for this MessagingCluster.

    The form of the address doesn't show that, because Strimzi's ``my-cluster-kafka-bootstrap`` has the same form.
    """
    from sluice.api.base import ConditionType
    from sluice.manifests import names

    spec = cluster["spec"]
    if "external" in spec:
        return False
    name = cluster["metadata"]["name"]
    services = [names.bootstrap_service(name, listener["name"]) for listener in spec.get("listeners") or ()]
    conditions = status_of(cluster).get("conditions") or ()
    if any((one["type"], one["status"]) == (ConditionType.BOOTSTRAP_SERVICES_READY, "True") for one in conditions):
        services += [service["name"] for service in spec.get("bootstrapServices") or ()]
    return servers[0].partition(".")[0] in services


def find_broker_pods(cluster: Body | None, servers: Sequence[str]) -> BrokerPods:
    """The pods of a cluster that Sluice runs, with the port of the listener that has these bootstrap servers.

    Raises:
        LookupError: there are none; the text has cause and remedy.
    """
    from sluice.manifests import names  # it imports the models, which a command with --config alone does without

    if cluster is None:
        raise LookupError("the MessagingCluster doesn't exist: kubectl get messagingclusters.sluice.dev -A lists them")
    spec = cluster["spec"]
    status = status_of(cluster)
    port = _find_listener_port(spec, status, servers)
    controller_pools = {pool["name"] for pool in spec.get("nodePools") or () if "broker" not in pool["roles"]}
    ready_first = sorted(status.get("nodes") or (), key=lambda node: not node.get("ready"))
    brokers = [node for node in ready_first if node["pool"] not in controller_pools]
    return BrokerPods({broker["id"]: names.pod(broker["name"]) for broker in brokers}, port)


def _find_listener_port(spec: Body, status: Body, servers: Sequence[str]) -> int:
    """Return the pods' port for the listener that has these bootstrap servers, or raise `LookupError`."""
    listener_by_address = {
        listener.get("bootstrapServers"): listener["name"] for listener in status.get("listeners") or ()
    }
    port_by_listener = {listener["name"]: listener["port"] for listener in spec.get("listeners") or ()}
    inside = parse_inside_listener(servers)
    listener_name = listener_by_address.get(",".join(servers))
    # The address of a listener inside Kubernetes contains the port, so the status needn't list that address.
    port: int | None = port_by_listener.get(listener_name) or (inside.port if inside else None)
    if port is None:
        addresses = " or ".join(map(str, listener_by_address))
        raise LookupError(f"no listener of the cluster has that address: set bootstrap.servers to {addresses}")
    return port
