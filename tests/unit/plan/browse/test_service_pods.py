"""The pods and ports behind the bootstrap Service of an external cluster."""

import random

import pytest

from sluice.plan.browse.service_pods import (
    BootstrapServiceAddress,
    find_pod_ports,
    find_selector,
    parse_service_address,
)

ADDRESS = BootstrapServiceAddress("bootstrap", "kafka", 9093, is_certain=True)


def pod(name, *, ready=True, phase="Running", **ports):
    container = {"ports": [{"name": port, "containerPort": number} for port, number in ports.items()]}
    status = {"phase": phase, "conditions": [{"type": "Ready", "status": str(ready)}]}
    return {"metadata": {"name": name}, "spec": {"containers": [{}, container]}, "status": status}


@pytest.mark.parametrize(
    "server",
    [
        "bootstrap.kafka.svc:9093",
        "bootstrap.kafka.svc.cluster.local:9093",
        "bootstrap.kafka.svc.cluster.local.:9093",
        "Bootstrap.Kafka.svc:9093",
        "broker-0.bootstrap.kafka.svc:9093",
        "broker-0.bootstrap.kafka.svc.company.example:9093",
    ],
)
def test_each_form_of_a_name_inside_kubernetes_leads_to_its_service(server):
    assert parse_service_address(["10.0.0.1:9093", server]) == ADDRESS


def test_a_name_with_two_labels_may_be_a_service():
    assert parse_service_address(["bootstrap.kafka:9093"]) == ADDRESS._replace(is_certain=False)


@pytest.mark.parametrize("server", ["kafka.example.com:9093", "bootstrap:9093", "10.0.0.1:9093", "[::1]:9093"])
def test_other_addresses_have_no_service(server):
    assert parse_service_address([server]) is None


def test_no_address_puts_more_than_a_name_into_the_path_of_a_request():
    draw = random.Random(1)  # noqa: S311
    pieces = ["a", "b-0", ".", ".", ".svc", "/", "..", "?", "%2f", "-", " ", "\n"]
    texts = ("".join(draw.choices(pieces, k=draw.randint(1, 7))) + ":9093" for _ in range(20_000))
    found = [address for text in texts if (address := parse_service_address([text]))]
    assert len(found) > 20
    assert all(set(address.service + address.namespace) <= set("abcsv0-") for address in found)


@pytest.mark.parametrize(("target", "port"), [({}, 9093), ({"targetPort": 19093}, 19093), ({"targetPort": "tls"}, 7)])
def test_the_target_port_is_used_in_running_pods_and_ready_ones_come_first(target, port):
    service = {"spec": {"ports": [{"port": 9092, "targetPort": 1}, {"port": 9093, **target}]}}
    pods = [pod("starting", ready=False, tls=7), pod("ready", tls=7), pod("evicted", phase="Failed", tls=7)]
    assert list(find_pod_ports(ADDRESS, service, pods).items()) == [("ready", port), ("starting", port)]


def test_a_pod_without_the_named_port_is_not_behind_the_service():
    service = {"spec": {"ports": [{"port": 9093, "targetPort": "tls"}]}}
    assert find_pod_ports(ADDRESS, service, [pod("controller", quorum=9090), pod("broker", tls=9093)]) == {
        "broker": 9093
    }


def test_a_headless_service_translates_no_port():
    service = {"spec": {"clusterIP": "None", "ports": [{"port": 9090}]}}
    assert find_pod_ports(ADDRESS, service, [pod("broker")]) == {"broker": 9093}


def test_a_wrong_port_is_refused_with_those_that_there_are():
    with pytest.raises(LookupError, match=r"Service kafka/bootstrap has no port 9093.*\(9091, 9092\)"):
        find_pod_ports(ADDRESS, {"spec": {"ports": [{"port": 9091}, {"port": 9092}]}}, [])


@pytest.mark.parametrize("spec", [{}, {"selector": {}}, {"type": "ExternalName", "selector": {"app": "ignored"}}])
def test_a_service_that_selects_nothing_does_not_stand_for_all_pods(spec):
    with pytest.raises(LookupError, match="doesn't select any pods"):
        find_selector(ADDRESS, {"spec": spec})
