"""A listener that leaves the spec: who takes over its addresses, what the status lists, and what admission warns of."""

import pytest

from sluice.api.cluster import ListenerStatus
from sluice.api.listener import Listener
from sluice.manifests import labels
from sluice.plan.cluster.listeners.addresses import Addresses
from sluice.plan.cluster.listeners.removed_listeners import (
    RemovedListener,
    has_address,
    list_broker_templates,
    list_listener_statuses,
    list_successors,
)

INSIDE = {"name": "old", "port": 9093}
NODE_PORTS = INSIDE | {"type": "NodePort", "advertisedHost": "nodes.example.com", "nodePorts": {"0": 30100}}
ROUTE = {"parentRefs": [{"name": "edge"}], "bootstrapHost": "k.example.com", "brokerHost": "k-{nodeId}.example.com"}
ROUTED = INSIDE | {"type": "TLSRoute", "tlsRoute": ROUTE}


@pytest.mark.parametrize(
    ("listener", "address", "succeeds"),
    [
        (NODE_PORTS, "nodes.example.com:30100", True),
        (NODE_PORTS, "nodes.example.com:30200", False),
        (NODE_PORTS | {"port": 9094}, "nodes.example.com:30100", False),
        (ROUTED, "k-0.example.com:443", True),
        (ROUTED, "demo-old-0.kafka.svc:9093", False),
        (INSIDE, "demo-old-0.kafka.svc:9093", False),
    ],
)
def test_only_a_listener_with_the_same_address_and_port_serves_the_clients_of_a_previous_one(
    listener, address, succeeds
):
    removed = RemovedListener("old", frozenset({9093}), {"demo-old-0": address})
    new = Listener.model_validate(listener | {"name": "new"})
    assert list_successors([new], [removed], [0]) == ({"new"} if succeeds else set())


def test_after_a_rollback_the_status_lists_the_old_listener_in_place_of_the_new_one():
    before = [ListenerStatus(name=name, bootstrap_servers=f"{name}:1") for name in ("new", "old", "older")]
    addresses = Addresses(
        advertised={}, bootstrap={"new": "new:1"}, hosts={}, removed=frozenset({"old"}), abandoned=frozenset({"new"})
    )
    assert list_listener_statuses([Listener(name="new", port=9093)], before, addresses, served=()) == [before[1]]


@pytest.mark.parametrize(
    ("listener", "address", "expected"),
    [
        (NODE_PORTS, "[::1]:30100", True),
        (ROUTED, "k.example.com:443", True),
        (ROUTED, "k-1.example.com:443", False),
        (INSIDE | {"type": "LoadBalancer", "advertisedHost": "b-{nodeId}.example.com"}, "b-0.example.com:9093", True),
        (INSIDE | {"type": "LoadBalancer", "advertisedHost": "b-{nodeId}.example.com"}, "b-1.example.com:9093", False),
    ],
)
def test_a_listener_has_its_bootstrap_host_and_the_addresses_of_existing_brokers(listener, address, expected):
    assert has_address(Listener.model_validate(listener), address, [0]) is expected


def test_one_shared_address_makes_a_successor():
    removed = RemovedListener("old", frozenset({9093}), {"a": "k-0.example.com:443", "b": "other.example.com:443"})
    assert list_successors([Listener.model_validate(ROUTED | {"name": "new"})], [removed], [0]) == {"new"}


def test_the_ports_of_controllers_keep_no_listener():
    broker, controller = ({"metadata": {"labels": {role: "true"}}} for role in (labels.BROKER, labels.CONTROLLER))
    assert list_broker_templates([controller, broker]) == [broker]
