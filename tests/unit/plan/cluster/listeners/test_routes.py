"""What is told of TLSRoutes: by the words of Gateways, and by what isn't there."""

from typing import Any

import pytest

from sluice.api.cluster import NodePool, Role, Storage
from sluice.api.listener import Listener
from sluice.api.reasons import Reason
from sluice.manifests.node import Node
from sluice.manifests.tls_routes import tls_routes
from sluice.plan.cluster.listeners.addresses import listener_addresses
from sluice.plan.cluster.listeners.tls_route_status import Gateway, gateways_of, route_problems, unserved_listeners

POOL = NodePool(name="n", roles=[Role.BROKER], replicas=2, storage=Storage(size="1Gi"))
BROKERS = [Node(cluster="demo", namespace="here", pool=POOL, id=number) for number in range(2)]
PUBLIC = Listener.model_validate(
    {
        "name": "public",
        "port": 9095,
        "type": "TLSRoute",
        "tlsRoute": {
            "parentRefs": [{"name": "edge", "namespace": "gateways", "sectionName": "kafka"}],
            "bootstrapHost": "bootstrap.kafka.example.com",
            "brokerHost": "broker-{nodeId}.kafka.example.com",
        },
    }
)
EDGE = Gateway("gateways", "edge")
ACCEPTED = {"type": "Accepted", "status": "True", "reason": "Accepted"}
RESOLVED = {"type": "ResolvedRefs", "status": "True", "reason": "ResolvedRefs"}


def routes(*conditions: dict[str, Any], generation: int = 1) -> list[dict[str, Any]]:
    """All routes of the listener; a Gateway has said this of each, or nothing."""
    built = tls_routes("demo", "here", [PUBLIC], BROKERS, {"uid": "u"}, "gateway.networking.k8s.io/v1")
    for route in built:
        route["metadata"]["generation"] = generation
        if conditions:
            # Defaults of the CRD are written into the spec, and controllers repeat the reference as it stands there.
            parent = {"group": "gateway.networking.k8s.io", "kind": "Gateway", **route["spec"]["parentRefs"][0]}
            route["status"] = {"parents": [{"parentRef": parent, "conditions": list(conditions)}]}
    return built


def test_clients_get_one_port_and_a_host_name_for_each_broker_that_its_certificate_has() -> None:
    found = listener_addresses("demo", "here", BROKERS, [PUBLIC], {})
    assert found.bootstrap == {"public": "bootstrap.kafka.example.com:443"}
    assert found.advertised[1] == {"public": "broker-1.kafka.example.com:443"}
    assert found.hosts[1] == {"broker-1.kafka.example.com", "bootstrap.kafka.example.com"}
    assert not found.missing


def test_each_host_name_leads_to_the_service_of_its_broker() -> None:
    ways = {route["spec"]["hostnames"][0]: route["spec"]["rules"][0]["backendRefs"] for route in routes()}
    assert ways == {
        "bootstrap.kafka.example.com": [{"name": "demo-public-bootstrap", "port": 9095}],
        "broker-0.kafka.example.com": [{"name": "demo-public-0", "port": 9095}],
        "broker-1.kafka.example.com": [{"name": "demo-public-1", "port": 9095}],
    }


def test_nothing_is_said_of_routes_that_a_gateway_serves() -> None:
    served = routes(ACCEPTED, RESOLVED)
    assert gateways_of(served) == [EDGE]
    assert route_problems(served, []) == []
    assert unserved_listeners(served, []) == frozenset()


def test_a_refusal_is_told_once_for_all_routes_and_in_the_gateway_s_own_words() -> None:
    refusal = {
        "type": "Accepted",
        "status": "False",
        "reason": "NotAllowedByListeners",
        "message": "no routes from namespace here",
    }
    [problem] = route_problems(routes(refusal), [])
    assert problem.reason is Reason.ROUTE_REFUSED
    assert problem.waiting
    assert problem.message.startswith(
        "Gateway gateways/edge, listener kafka, doesn't accept TLSRoutes demo-public-bootstrap, demo-public-0, "
        "demo-public-1: NotAllowedByListeners: no routes from namespace here. "
    )
    assert unserved_listeners(routes(refusal), []) == {"public"}


@pytest.mark.parametrize(
    ("route", "reason"),
    [
        pytest.param(routes(), Reason.WAITING_FOR_GATEWAY, id="no answer"),
        pytest.param(
            routes({**ACCEPTED, "observedGeneration": 1}, generation=2),
            Reason.WAITING_FOR_GATEWAY,
            id="an answer to an earlier spec",
        ),
        pytest.param(routes({**ACCEPTED, "status": "Unknown"}), Reason.WAITING_FOR_GATEWAY, id="undecided"),
        pytest.param(
            routes(ACCEPTED, {"type": "ResolvedRefs", "status": "False", "reason": "BackendNotFound"}),
            Reason.ROUTE_UNRESOLVED,
            id="no brokers",
        ),
    ],
)
def test_until_a_gateway_leads_clients_to_every_broker_it_is_waited_for(
    route: list[dict[str, Any]], reason: Reason
) -> None:
    [problem] = route_problems(route, [])
    assert problem.reason is reason
    assert problem.waiting
    assert unserved_listeners(route, []) == {"public"}


def test_a_gateway_that_is_gone_serves_nobody_whatever_it_had_said() -> None:
    left = routes(ACCEPTED, RESOLVED)
    [problem] = route_problems(left, [EDGE])
    assert problem.reason is Reason.GATEWAY_NOT_FOUND
    assert problem.message.startswith("Gateway gateways/edge doesn't exist")
    assert unserved_listeners(left, [EDGE]) == {"public"}


def test_one_of_several_controllers_that_serves_a_route_is_enough() -> None:
    both = routes(ACCEPTED)
    for route in both:
        [parent] = route["status"]["parents"]
        refusal = {**parent, "conditions": [{"type": "Accepted", "status": "False", "reason": "NoMatchingParent"}]}
        route["status"]["parents"].insert(0, refusal)
    assert route_problems(both, []) == []
