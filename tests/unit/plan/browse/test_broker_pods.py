"""The pods and the port behind a listener's address."""

from __future__ import annotations

import pytest

from sluice.manifests import names
from sluice.plan.browse.broker_pods import find_pods_by_labels, find_pods_in_status, parse_inside_listener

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
    found = find_pods_in_status(CLUSTER, ["kafka.example.com:31000"])
    assert (list(found.names.items()), found.port) == ([(2, "demo-data-2-0"), (1, "demo-data-1-0")], 9095)


def test_an_address_of_no_listener_is_refused_with_those_that_there_are() -> None:
    with pytest.raises(LookupError, match=r"set bootstrap\.servers to kafka\.example\.com:31000"):
        find_pods_in_status(CLUSTER, ["other.example.com:9092"])


def test_labels_alone_serve_only_the_clusters_own_inside_address() -> None:
    pods = [{"metadata": {"name": "demo-data-1-0", "labels": {"sluice.dev/node-id": "1"}}}]
    key = ("MessagingCluster", "shop", "demo")
    assert find_pods_by_labels(pods, key, ["demo-tls-bootstrap.shop.svc:9093"]) == ({1: "demo-data-1-0"}, 9093)
    with pytest.raises(LookupError, match="Ask for the right"):
        find_pods_by_labels(pods, key, ["demo-tls-bootstrap.bank.svc:9093"])
