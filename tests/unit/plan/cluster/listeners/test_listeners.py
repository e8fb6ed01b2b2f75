"""Which listener clients use: the order of a list that is a map means nothing."""

from typing import Any

import pytest

from sluice.api.objects import Cluster, parse
from sluice.api.user import AuthenticationType
from sluice.plan.cluster.listeners.listener_choice import listener_at, listener_for, listener_problem, served_listeners

TLS = AuthenticationType.TLS
INSIDE = {"name": "tls", "port": 9093}
OUTSIDE = {"name": "outside", "port": 9095, "type": "NodePort", "advertisedHost": "nodes.example.com"}
SCRAM = {"name": "scram", "port": 9092, "authentication": "SCRAM-SHA-512"}


def cluster(*listeners: dict[str, Any], served: str = "tls outside scram") -> Cluster:
    pool = {"name": "a", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}
    told = [{"name": name, "bootstrapServers": f"{name}.example.com:1"} for name in served.split()]
    metadata = {"name": "demo", "namespace": "ns", "uid": "u", "creationTimestamp": "2026-01-10T00:00:00Z"}
    spec = {"nodePools": [pool], "listeners": list(listeners)}
    found: Cluster = parse(
        {"kind": "MessagingCluster", "metadata": metadata, "spec": spec, "status": {"listeners": told}}
    )
    return found


@pytest.mark.parametrize("listeners", [(INSIDE, OUTSIDE, SCRAM), (OUTSIDE, SCRAM, INSIDE)])
def test_clients_begin_within_kubernetes_and_stay_where_they_are(listeners: tuple[dict[str, Any], ...]) -> None:
    seen = cluster(*listeners)
    assert listener_for(seen, TLS) == "tls"
    assert listener_for(seen, TLS, "outside") == "outside"
    assert listener_for(seen, TLS, "scram") == "tls"
    assert listener_for(seen, TLS, "gone") == "tls"
    assert listener_for(seen, AuthenticationType.SCRAM_SHA_512) == "scram"
    assert listener_at(seen, "outside.example.com:1") == "outside"
    assert listener_at(seen, None) is None


def test_a_listener_that_not_every_broker_has_is_the_last_choice() -> None:
    assert listener_for(cluster(INSIDE, OUTSIDE, served="outside"), TLS) == "outside"
    assert listener_for(cluster(INSIDE, served=""), TLS) == "tls"
    assert listener_for(cluster(INSIDE), AuthenticationType.SCRAM_SHA_512) is None


def test_a_listener_that_does_not_fit_is_explained() -> None:
    seen = cluster(INSIDE, SCRAM)
    assert listener_problem(seen, "tls", TLS) is None
    assert "uses authentication SCRAM-SHA-512, but this User uses TLS" in str(listener_problem(seen, "scram", TLS))
    assert "add it to its spec.listeners" in str(listener_problem(seen, "typo", TLS))


def node(kind: str, number: int, *ports: str, broker: bool = True) -> dict[str, Any]:
    labels = {"sluice.dev/node-id": str(number)} | ({"sluice.dev/broker": "true"} if broker else {})
    named = [{"name": f"client-{name}", "containerPort": 1} for name in ports]
    pod = {"containers": [{"name": "kafka", "ports": named}]}
    spec = {"template": {"spec": pod}} if kind == "StatefulSet" else pod
    return {"kind": kind, "metadata": {"labels": labels}, "spec": spec}


def test_a_new_listener_is_served_once_the_last_broker_was_restarted() -> None:
    listeners = cluster(INSIDE, OUTSIDE).spec.listeners
    restarted, controller = node("Pod", 0, "tls", "outside"), node("Pod", 9, broker=False)
    to_come = [node("StatefulSet", 1, "tls", "outside"), node("Pod", 1, "tls")]
    for order in (to_come, to_come[::-1]):
        assert served_listeners(listeners, [restarted, controller, *order]) == {"tls"}
    assert served_listeners(listeners, [restarted, controller, to_come[0]]) == {"tls", "outside"}
    assert served_listeners(listeners, []) == set()
