"""Objects of a cluster, compared with YAML that people have read. `UPDATE_GOLDEN=1 pytest …` writes it anew."""

import os
from pathlib import Path
from typing import Any

import pytest
import yaml

from sluice.api.body import MutableBody
from sluice.api.cluster import PodTemplate
from sluice.api.kubernetes import NetworkPolicyPeer
from sluice.api.listener import ExternalTrafficPolicy, GatewayReference, Listener, ListenerType, TlsRoute
from sluice.manifests import names, node_files, pdb_and_network_policies, services, statefulset, tls_routes
from sluice.manifests.node import Node
from sluice.manifests.statefulset import NodeFileSources, volume_claim
from sluice.plan.cluster.config.broker_config import ClusterConfig, endpoints, server_properties
from tests.unit.manifests.sample_nodes import COMBINED, CONTROLLER, LISTENERS, OWNER, stateful_set

GOLDEN = Path(__file__).parent / "golden"
BALANCED = Listener(
    name="balanced",
    port=9096,
    type=ListenerType.LOAD_BALANCER,
    advertised_host="broker-{nodeId}.example.com",
    annotations={"external-dns/hostname": "broker-{nodeId}.example.com", "example.com/zone": "public"},
    load_balancer_class="example.com/internal",
    external_traffic_policy=ExternalTrafficPolicy.LOCAL,
    load_balancer_source_ranges=["192.0.2.0/24"],
)
ROUTED = Listener(
    name="public",
    port=9097,
    type=ListenerType.TLS_ROUTE,
    annotations={"example.com/zone": "public"},
    tls_route=TlsRoute(
        parent_refs=[GatewayReference(name="edge", namespace="gateways", section_name="kafka")],
        bootstrap_host="bootstrap.kafka.example.com",
        broker_host="broker-{nodeId}.kafka.example.com",
    ),
)
ADVERTISED = {"tls": "pod.example:9093", "scram": "pod.example:9094", "outside": "host.example:31001"}
TEMPLATE = PodTemplate(
    labels={"team": "data", "sluice.dev/cluster": "not-yours"},
    annotations={"example.com/scrape": "true"},
    node_selector={"disk": "ssd"},
    tolerations=[{"key": "dedicated", "operator": "Exists"}],
    topology_spread_constraints=[
        {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": {}}
    ],
    image_pull_secrets=["registry"],
    priority_class_name="high",
)


def configuration(node: Node) -> MutableBody:
    found = endpoints(node, LISTENERS, ADVERTISED)
    controllers = [f"{n.host}:{names.CONTROLLER_PORT}" for n in (COMBINED, CONTROLLER)]
    text = server_properties(
        node, found, ClusterConfig(controllers=controllers, brokers=3, config={"num.partitions": "6"})
    )
    return node_files.config_map(node, text, OWNER)


def policy(peers: list[dict[str, Any]]) -> MutableBody:
    allowed = [NetworkPolicyPeer.model_validate(peer) for peer in peers]
    return pdb_and_network_policies.network_policy(
        "demo",
        "here",
        operator_namespace="sluice-system",
        client_ports=[listener.port for listener in LISTENERS],
        client_peers=allowed,
        allowed_namespaces=["team"],
        owner=OWNER,
    )


CASES: dict[str, list[MutableBody]] = {
    "node-combined": [stateful_set(COMBINED, TEMPLATE), configuration(COMBINED)],
    "node-controller": [stateful_set(CONTROLLER, PodTemplate()), configuration(CONTROLLER)],
    "volumes": [
        volume_claim(COMBINED, cluster_id="abc", format_version="4.4.0"),
        volume_claim(CONTROLLER, cluster_id="abc", format_version="4.4.0"),
    ],
    "services": [
        services.nodes_service("demo", "here", OWNER),
        *services.listener_services("demo", "here", LISTENERS, [COMBINED], OWNER, {"tls": [9193], "outside": [9195]}),
        *services.listener_services("demo", "here", [BALANCED], [COMBINED], OWNER, {}),
    ],
    "routes": [
        *services.listener_services("demo", "here", [ROUTED], [COMBINED], OWNER, {}),
        *tls_routes.tls_routes("demo", "here", [*LISTENERS, ROUTED], [COMBINED], OWNER, "gateway.networking.k8s.io/v1"),
    ],
    "protection": [
        pdb_and_network_policies.disruption_budget("demo", "here", OWNER, evictable=True),
        policy([]),
        policy([{"podSelector": {"matchLabels": {"app": "shop"}}}]),
    ],
}


class _Readable(yaml.SafeDumper):
    def ignore_aliases(self, data: Any) -> bool:
        return True

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        super().increase_indent(flow, False)


def _text(dumper: yaml.SafeDumper, value: str) -> yaml.Node:
    return dumper.represent_scalar("tag:yaml.org,2002:str", value, style="|" if "\n" in value else None)


_Readable.add_representer(str, _text)


@pytest.mark.parametrize("name", CASES)
def test_objects_are_as_in_the_golden_file(name: str) -> None:
    text = yaml.dump_all(CASES[name], Dumper=_Readable, sort_keys=True, width=1000)
    path = GOLDEN / f"{name}.yaml"
    if os.environ.get("UPDATE_GOLDEN"):
        path.write_text(text)
    assert text == path.read_text(), f"{path.name} differs: read what has changed; UPDATE_GOLDEN=1 writes it anew"


def test_a_user_s_affinity_stays_and_the_rack_is_added_to_each_of_its_terms() -> None:
    term = {"matchExpressions": [{"key": "disk", "operator": "In", "values": ["ssd"]}]}
    required = {"nodeSelectorTerms": [term, {}]}
    mine = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}}
    pod = stateful_set(COMBINED, PodTemplate(affinity=mine))["spec"]["template"]["spec"]
    [first, second] = pod["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"][
        "nodeSelectorTerms"
    ]
    rack = {"key": "topology.kubernetes.io/zone", "operator": "In", "values": ["zone-a"]}
    assert first["matchExpressions"] == [term["matchExpressions"][0], rack]
    assert second["matchExpressions"] == [rack]
    assert required == {"nodeSelectorTerms": [term, {}]}, "the spec itself isn't changed"
    assert "podAntiAffinity" not in pod["affinity"]


def test_controllers_outlive_the_brokers_when_all_are_told_to_stop() -> None:
    controller, broker = (
        stateful_set(node, PodTemplate())["spec"]["template"]["spec"]["containers"][0]
        for node in (CONTROLLER, COMBINED)
    )
    assert controller["lifecycle"]["preStop"]["exec"]["command"] == ["sleep", "10"]
    assert "lifecycle" not in broker, "a broker hands its leaderships over at once"


def test_the_revision_changes_with_the_pod_and_with_nothing_else() -> None:
    one, same = stateful_set(COMBINED, PodTemplate()), stateful_set(COMBINED, PodTemplate())
    other = stateful_set(COMBINED, PodTemplate(labels={"a": "b"}))
    assert statefulset.revision_of(one) == statefulset.revision_of(same)
    assert statefulset.revision_of(one) != statefulset.revision_of(other)
    assert statefulset.revision_of(one) == statefulset.revision_of(one["spec"]["template"])


def test_secrets_of_nodes_are_named_by_what_is_in_them() -> None:
    def made(key: str) -> MutableBody:
        return node_files.tls_secret(
            COMBINED, cert_pem="c", key_pem=key, cluster_ca_pem="a", clients_ca_pem="b", owner=OWNER
        )

    assert made("k")["metadata"]["name"] == made("k")["metadata"]["name"]
    assert made("k")["metadata"]["name"] != made("l")["metadata"]["name"]
    assert made("k")["immutable"] is True


def test_heap_is_half_of_the_memory_and_at_most_six_gibibytes() -> None:
    assert statefulset.heap_size(COMBINED, 2 * 2**30) == "1024m"
    assert statefulset.heap_size(COMBINED, 64 * 2**30) == "6144m"
    assert statefulset.heap_size(COMBINED, None) == "512m"
    assert statefulset.heap_size(CONTROLLER, 2**30) == "400m"


def test_every_listener_has_a_port_of_its_own_however_alike_their_names_are() -> None:
    body = statefulset.node_stateful_set(
        COMBINED,
        image="broker",
        files=NodeFileSources("config", "tls", "identity"),
        template=TEMPLATE,
        client_ports={f"partners{n}": 9100 + n for n in range(3)},
        memory_limit=None,
        owner=OWNER,
    )
    ports = body["spec"]["template"]["spec"]["containers"][0]["ports"]
    assert {port["containerPort"] for port in ports} >= {9100, 9101, 9102}
    assert len({port["name"] for port in ports}) == len(ports)
    assert max(len(names.client_port("x" * length)) for length in range(1, 12)) <= 15


def test_the_longest_names_still_fit_a_label() -> None:
    assert len(names.config_map("n" * names.LONGEST_NODE_NAME, "0" * 10)) <= 253
    assert len(names.content_hash({"a": 1})) == 10


def test_further_peers_of_the_operator_are_admitted_wherever_its_pods_are() -> None:
    machines, clients = {"ipBlock": {"cidr": "10.0.0.0/16"}}, {"podSelector": {}}
    internal, listeners, _ = pdb_and_network_policies.network_policy(
        "demo",
        "here",
        operator_namespace="sluice-system",
        operator_peers=[NetworkPolicyPeer.model_validate(machines)],
        client_ports=[9093],
        client_peers=[NetworkPolicyPeer.model_validate(clients)],
        allowed_namespaces=[],
        owner=OWNER,
    )["spec"]["ingress"]
    assert machines in internal["from"]
    assert machines in listeners["from"]
    assert clients not in internal["from"]


def test_only_the_operator_and_the_listed_peers_may_read_the_metrics_of_nodes() -> None:
    machines, prometheus = {"ipBlock": {"cidr": "10.0.0.0/16"}}, {"podSelector": {"matchLabels": {"app": "prometheus"}}}
    anywhere = {"namespaceSelector": {}}
    *_, metrics = pdb_and_network_policies.network_policy(
        "demo",
        "here",
        operator_namespace="sluice-system",
        metrics_peers=[NetworkPolicyPeer.model_validate(peer) for peer in (machines, prometheus, anywhere)],
        client_ports=[9093],
        client_peers=[],
        allowed_namespaces=[],
        owner=OWNER,
    )["spec"]["ingress"]
    home = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "sluice-system"}}}
    operator = home | {"podSelector": {"matchLabels": {"app.kubernetes.io/name": "sluice"}}}
    assert metrics["ports"] == [{"port": 9404, "protocol": "TCP"}]
    assert metrics["from"] == [operator, machines, home | prometheus, anywhere]
