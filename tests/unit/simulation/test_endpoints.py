"""Stories of listeners and certificates. Each step checks what clients meet, and the times in the status."""

import random
from dataclasses import replace

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.endpoints.listeners import DrawnListener, Login
from sluice.api.objects import Key

_LISTENER = DrawnListener(
    "tls", {"type": "ClusterIP", "port": 9093}, Login({"authentication": "TLS"}, Key("User", "shop", "app"))
)


def _with_new_root(cluster, listener):
    hosts = ["*.kafka.svc", "*.kafka.example.com"]
    return replace(listener, source=cluster.company.draw_source(random.Random(1), hosts), options={})  # noqa: S311


@pytest.mark.parametrize("entry", ["ca", "clientsCa"])
def test_a_short_lived_ca_is_replaced_one_last_time_after_its_lifetime_is_removed(entry):
    with story("endpoints", 1) as simulation:
        simulation.cluster.apply({"tls": _LISTENER}, {f"{entry}Lifetime": "30d"})
        simulation.cluster.apply({"tls": _LISTENER}, {})
        simulation.renewals.follow(days=30, most=1)
        status = simulation.get_status(CLUSTER)["keys"][entry]
        assert (status["rotations"], status["expires"][:4], status.get("renewAt")) == (1, "2036", None)


def test_clients_get_time_for_a_new_root_though_their_listener_waits_for_a_load_balancer():
    with story("endpoints", 1) as simulation:
        cluster, host = simulation.cluster, "tls-{nodeId}.kafka.example.com"
        cluster.delay = 0.5
        cluster.apply({"tls": _LISTENER}, {})
        annotations = {"external-dns.alpha.kubernetes.io/hostname": host}
        address = {"type": "LoadBalancer", "port": 9093, "advertisedHost": host, "annotations": annotations}
        cluster.apply({"tls": _with_new_root(cluster, replace(_LISTENER, address=address))}, {})
        assert "signsAt" in simulation.get_status(CLUSTER)["keys"]["certificates"]


def test_clients_keep_their_time_for_a_new_root_when_the_status_is_lost():
    with story("endpoints", 1) as simulation:
        cluster = simulation.cluster
        for _ in range(2):
            cluster.apply({"tls": _with_new_root(cluster, _LISTENER)}, {})
        switch = simulation.get_status(CLUSTER)["keys"]["certificates"]["signsAt"]
        simulation.kubernetes.merge(*CLUSTER, {"status": None})
        simulation.start_operator()
        cluster.settle()
        assert simulation.get_status(CLUSTER)["keys"]["certificates"]["signsAt"] == switch
