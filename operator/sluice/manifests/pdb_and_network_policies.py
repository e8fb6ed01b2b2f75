"""Protection of a cluster's nodes: a disruption budget for evictions, and network policies for connections."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from enum import Enum, auto
from typing import Any, Final, NamedTuple

from sluice.api.body import MutableBody
from sluice.api.kubernetes import NetworkPolicyPeer
from sluice.manifests import labels, names
from sluice.manifests.metadata import metadata

_NAMESPACE: Final = "kubernetes.io/metadata.name"
"""Label that Kubernetes itself gives to each namespace."""
POLICY_API_VERSION: Final = "networking.k8s.io/v1"


class OwnPods(Enum):
    """The pods of Sluice that may connect to a listener in addition to its peers."""

    ALL = auto()
    OPERATOR = auto()
    NONE = auto()


class PortRule(NamedTuple):
    """The peers that may connect to a port that has a rule of its own. With `OwnPods.NONE`, there is at least one."""

    peers: Sequence[NetworkPolicyPeer]
    own_pods: OwnPods


def disruption_budget(
    cluster: str, namespace: str, owner: Mapping[str, Any], *, evictable: bool, unprotected: Collection[int] = ()
) -> MutableBody:
    """Build the PodDisruptionBudget that allows evicting one Kafka node at a time, and none unless ``evictable``.

    ``unprotected`` has the ids of nodes that the budget leaves out.
    """
    selector: dict[str, Any] = {"matchLabels": labels.nodes_selector(cluster)}
    if unprotected:
        values = [str(node_id) for node_id in sorted(unprotected)]
        selector["matchExpressions"] = [{"key": labels.NODE_ID, "operator": "NotIn", "values": values}]
    return {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": metadata(names.disruption_budget(cluster), namespace, labels.cluster_labels(cluster), owner=owner),
        "spec": {
            "maxUnavailable": int(evictable),
            "selector": selector,
            # An unready node may be recovering its logs, or still vote. Broken nodes are left out instead.
            "unhealthyPodEvictionPolicy": "IfHealthyBudget",
        },
    }


def unprotected_node_ids(budget: Mapping[str, Any]) -> frozenset[int]:
    """Ids of the Kafka nodes that a PodDisruptionBudget leaves out."""
    rules = budget["spec"]["selector"].get("matchExpressions") or ()
    return frozenset(int(value) for rule in rules if rule["key"] == labels.NODE_ID for value in rule["values"])


def network_policy(
    cluster: str,
    namespace: str,
    *,
    operator_namespace: str,
    client_ports: Iterable[int],
    client_peers: Sequence[NetworkPolicyPeer],
    allowed_namespaces: Sequence[str],
    owner: Mapping[str, Any],
    operator_peers: Sequence[NetworkPolicyPeer] = (),
    metrics_peers: Sequence[NetworkPolicyPeer] = (),
    separate_rules: Mapping[int, PortRule] | None = None,
    kept_rules: Mapping[int, MutableBody] | None = None,
) -> MutableBody:
    """Build the NetworkPolicy that controls who may connect to a cluster's Kafka nodes.

    Only Kafka nodes and the operator may use the internal ports, and only the operator and ``metrics_peers`` the
    metrics port. ``operator_peers`` count as the operator, because no selector finds pods on the host's network.

    The ``client_ports`` are open to ``client_peers``, or to everybody if that is empty. Sluice's own pods may always
    use them, including replay workers in ``allowed_namespaces``, where ``*`` means all namespaces.

    Other listeners' ports have a rule each, which is built from ``separate_rules``, or else copied from ``kept_rules``,
    the rules of the stored policy.
    """
    nodes = {"podSelector": {"matchLabels": labels.nodes_selector(cluster)}}
    beside_operator: MutableBody = {"namespaceSelector": {"matchLabels": {_NAMESPACE: operator_namespace}}}
    operator = beside_operator | {"podSelector": {"matchLabels": labels.operator_selector()}}
    # As in the chart's policy, a peer without a namespaceSelector means pods in the operator's namespace.
    scrapers = [peer.given() if peer.ip_block else beside_operator | peer.given() for peer in metrics_peers]
    operators = [operator, *(peer.given() for peer in operator_peers)]
    nodes_and_operator = [nodes, *operators]
    own_pods: dict[OwnPods, Sequence[Mapping[str, Any]]] = {
        OwnPods.ALL: [*nodes_and_operator, *_list_copying_pods(namespace, allowed_namespaces)],
        OwnPods.OPERATOR: operators,
        OwnPods.NONE: [],
    }
    for_clients: MutableBody = {"ports": [_port(port) for port in client_ports]}
    if client_peers:
        for_clients["from"] = [*(peer.given() for peer in client_peers), *own_pods[OwnPods.ALL]]
    # A rule without ports would apply to all ports.
    shared = [for_clients] if for_clients["ports"] else []
    separate = dict(kept_rules or {})
    for port, rule in (separate_rules or {}).items():
        sources = [*(peer.given() for peer in rule.peers), *own_pods[rule.own_pods]]
        separate[port] = {"ports": [_port(port)], "from": sources}
    return {
        "apiVersion": POLICY_API_VERSION,
        "kind": "NetworkPolicy",
        "metadata": metadata(names.network_policy(cluster), namespace, labels.cluster_labels(cluster), owner=owner),
        "spec": {
            "podSelector": {"matchLabels": labels.nodes_selector(cluster)},
            "policyTypes": ["Ingress"],
            "ingress": [
                {
                    "ports": [
                        _port(names.CONTROLLER_PORT),
                        _port(names.REPLICATION_PORT),
                        _port(names.SUPERVISOR_PORT),
                    ],
                    "from": nodes_and_operator,
                },
                *shared,
                {"ports": [_port(names.METRICS_PORT)], "from": [*operators, *scrapers]},
                *(separate[port] for port in sorted(separate)),
            ],
        },
    }


def _list_copying_pods(namespace: str, allowed_namespaces: Sequence[str]) -> list[MutableBody]:
    """The NetworkPolicy peers for Sluice's pods that copy records: archive writers, and restore and replay workers."""
    archive_and_restore_pods: list[MutableBody] = [
        {"podSelector": {"matchExpressions": [{"key": labels.owner_label(kind), "operator": "Exists"}]}}
        for kind in ("Archive", "MessagingCluster")  # an archive's writer, and the workers of a restore
    ]
    worker_namespaces: MutableBody = {"matchExpressions": [_in_one_of([namespace, *allowed_namespaces])]}
    replay_workers: MutableBody = {
        "namespaceSelector": {} if "*" in allowed_namespaces else worker_namespaces,
        "podSelector": {"matchExpressions": [{"key": labels.REPLAY_JOB, "operator": "Exists"}]},
    }
    return [*archive_and_restore_pods, replay_workers]


def read_separate_rules(policy: Mapping[str, Any] | None) -> dict[int, MutableBody]:
    """The rules that single ports have in a stored `network_policy`, by port. They follow the rule for metrics."""
    separate, follows_metrics = {}, False
    for rule in (policy or {}).get("spec", {}).get("ingress") or ():
        ports = [entry.get("port") for entry in rule.get("ports") or ()]
        if follows_metrics and len(ports) == 1:
            separate[ports[0]] = rule
        if ports == [names.METRICS_PORT]:
            follows_metrics = True
    return separate


def _in_one_of(namespaces: Iterable[str]) -> MutableBody:
    return {"key": _NAMESPACE, "operator": "In", "values": sorted(set(namespaces))}


def _port(port: int) -> MutableBody:
    return {"port": port, "protocol": "TCP"}
