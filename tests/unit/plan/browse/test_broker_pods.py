"""The pods and the port behind a listener's address."""

import pytest

from sluice.manifests import names
from sluice.plan.browse.broker_pods import find_broker_pods, is_address_of, parse_inside_listener

CLUSTER = {
    "spec": {
        "listeners": [{"name": "tls", "port": 9093}, {"name": "outside", "port": 9095}],
        "nodePools": [{"name": "quorum", "roles": ["controller"]}, {"name": "data", "roles": ["broker"]}],
    },
    "status": {
        "listeners": [{"name": "outside", "bootstrapServers": "kafka.example.com:31000"}],
        "nodes": [
            {"id": 0, "name": "demo-quorum-0", "pool": "quorum", "ready": True},
            {"id": 1, "name": "demo-data-1", "pool": "data", "ready": False},
            {"id": 2, "name": "demo-data-2", "pool": "data", "ready": True},
        ],
    },
}


def test_an_inside_address_names_its_cluster() -> None:
    address = f"{names.bootstrap_host('my-tls-kafka', 'shop', 'tls')}:9093"
    assert parse_inside_listener([address]) == ("my-tls-kafka", "shop", 9093)
    assert parse_inside_listener(["kafka.example.com:9093"]) is None


def test_an_outside_address_leads_to_its_listeners_port_in_brokers_and_ready_ones_come_first() -> None:
    found = find_broker_pods(CLUSTER, ["kafka.example.com:31000"])
    assert (list(found.names.items()), found.port) == ([(2, "demo-data-2-0"), (1, "demo-data-1-0")], 9095)


def test_an_address_of_no_listener_is_refused_with_those_that_there_are() -> None:
    with pytest.raises(LookupError, match=r"set bootstrap\.servers to kafka\.example\.com:31000"):
        find_broker_pods(CLUSTER, ["other.example.com:9092"])


def test_strimzis_address_belongs_to_a_cluster_of_the_same_name_only_once_the_name_has_moved() -> None:
    strimzis = ["demo-kafka-bootstrap.shop.svc:9093"]
    spec = CLUSTER["spec"] | {"bootstrapServices": [{"name": "demo-kafka-bootstrap"}]}
    cluster = {"metadata": {"name": "demo"}, "spec": spec}
    assert is_address_of(cluster, ["demo-tls-bootstrap.shop.svc:9093"])
    assert not is_address_of(cluster, strimzis)
    assert not is_address_of(cluster | {"spec": {"external": {}}}, strimzis)
    moved = {"conditions": [{"type": "BootstrapServicesReady", "status": "True"}]}
    assert is_address_of(cluster | {"status": moved}, strimzis)
