"""Drawn values of ``networkPolicy``, and the check that the stored NetworkPolicies admit the right visitors."""

from ipaddress import ip_address, ip_network
from typing import NamedTuple

from harness.simulation.kubernetes import NAMESPACE
from harness.simulation.kubernetes.values import matches_labels
from harness.simulation.subjects.cluster import CLUSTER

_NAME = "kubernetes.io/metadata.name"
_INTERNAL_PORTS, _METRICS_PORT = (9089, 9090, 9091), 9404
_NAMESPACE_LABELS = {"shop": {"team": "sales"}, "billing": {"stage": "production"}, "lab": {"stage": "test"}}


class Visitor(NamedTuple):
    """A pod, or an address outside of Kubernetes."""

    namespace: str | None
    labels: dict
    address: str = "10.244.0.7"


_VISITORS = {
    "console": Visitor(CLUSTER.namespace, {"app": "console"}),
    "neighbor": Visitor(CLUSTER.namespace, {"app": "cache"}),
    "checkout": Visitor("shop", {"app": "checkout", "tier": "backend"}),
    "storefront": Visitor("shop", {"app": "console", "tier": "frontend"}),
    "invoices": Visitor("billing", {"tier": "backend"}),
    "experiment": Visitor("lab", {"app": "checkout"}),
    "office": Visitor(None, {}, "198.51.100.7"),
    "guest": Visitor(None, {}, "198.51.100.200"),
    "partner": Visitor(None, {}, "203.0.113.5"),
    "worker": Visitor("shop", {"sluice.dev/replayjob": "copy"}),
    "worker of a namespace that isn't allowed": Visitor("lab", {"sluice.dev/replayjob": "copy"}),
    "writer": Visitor(CLUSTER.namespace, {"sluice.dev/archive": "backup"}),
    "operator": Visitor(NAMESPACE, {"app.kubernetes.io/name": "sluice"}),
    "namesake of the operator": Visitor("lab", {"app.kubernetes.io/name": "sluice"}),
}


def _select(key, operator, *values):
    return {"matchExpressions": [{"key": key, "operator": operator} | ({"values": list(values)} if values else {})]}


PEERS = (
    ({"podSelector": {"matchLabels": {"app": "console"}}}, {"console"}),
    (
        {"namespaceSelector": {"matchLabels": {"team": "sales"}}, "podSelector": _select("app", "In", "checkout")},
        {"checkout"},
    ),
    ({"namespaceSelector": _select("stage", "In", "production", "canary")}, {"invoices"}),
    ({"namespaceSelector": {}, "podSelector": _select("tier", "In", "backend")}, {"checkout", "invoices"}),
    ({"ipBlock": {"cidr": "198.51.100.0/24", "except": ["198.51.100.128/25"]}}, {"office"}),
    ({"namespaceSelector": _select("team", "Exists"), "podSelector": {}}, {"checkout", "storefront"}),
)
"""Each peer, and the visitors that it means. Sluice's own pods are admitted anyway."""
OWN_PODS = {"worker", "writer", "operator", "node"}


def draw_network_policy(chance):
    """The value of ``networkPolicy``, and the names of the visitors that may reach the listeners."""
    peers = chance.sample(PEERS, chance.choice((0, 2, 3, 3)))
    fields = {"clientPeers": [peer for peer, _ in peers]} if peers else {}
    if chance.random() < 0.15:
        return {"enabled": False}, set(_VISITORS)
    return fields, OWN_PODS.union(*(names for _, names in peers or [({}, _VISITORS)]))


def find_wrong_access(server, pod, ports, fields, clients):
    """A visitor that reaches a port of the pod though it shouldn't, or the other way round; None if there is none."""
    visitors = _list_visitors(pod)
    wanted = dict.fromkeys(ports, clients) | dict.fromkeys(_INTERNAL_PORTS, ("operator", "node"))
    wanted[_METRICS_PORT] = ("operator",)
    for port, welcome in wanted.items():
        admitted = list_admitted(server, pod, port)
        for name in visitors:
            if (name in admitted) != (name in welcome or fields.get("enabled") is False):
                return f"{name} {'reaches' if name in admitted else 'is kept from'} port {port}"
    return None


def list_admitted(server, pod, port):
    """The names of the visitors that the stored NetworkPolicies admit to a port of the pod."""
    policies = [one["spec"] for one in server.peek_all("NetworkPolicy", CLUSTER.namespace)]
    policies = [spec for spec in policies if matches_labels(spec["podSelector"], pod["metadata"]["labels"])]
    if not policies:
        return set(_list_visitors(pod))
    rules = [rule for spec in policies for rule in spec["ingress"] if _has_port(rule, port)]
    return set().union(*(list_meant(rule.get("from"), pod) for rule in rules))


def list_meant(peers, pod):
    """The names of the visitors that a list of peers means. An empty list means all."""
    visitors = _list_visitors(pod).items()
    return {name for name, visitor in visitors if not peers or any(_is_peer(peer, visitor) for peer in peers)}


def _list_visitors(pod):
    return _VISITORS | {"node": Visitor(CLUSTER.namespace, pod["metadata"]["labels"])}


def _has_port(rule, port):
    """A rule without ports applies to all."""
    return not rule.get("ports") or any(one["port"] == port for one in rule["ports"])


def _is_peer(peer, visitor):
    if block := peer.get("ipBlock"):
        return _has_address(block["cidr"], visitor) and not any(
            _has_address(one, visitor) for one in block.get("except", ())
        )
    if visitor.namespace is None:
        return False
    namespaces = peer.get("namespaceSelector", {"matchLabels": {_NAME: CLUSTER.namespace}})
    labels = {_NAME: visitor.namespace} | _NAMESPACE_LABELS.get(visitor.namespace, {})
    return matches_labels(namespaces, labels) and matches_labels(peer.get("podSelector", {}), visitor.labels)


def _has_address(cidr, visitor):
    """Kubernetes refuses a policy with a malformed range, so such a range admits nobody."""
    try:
        return ip_address(visitor.address) in ip_network(cidr)
    except ValueError:
        return False
