"""Stories of listeners that leave the spec while brokers still advertise them."""

import random

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.endpoints.listeners import DrawnListener, Login
from harness.simulation.subjects.users.credentials import read_secret
from sluice.api.objects import Key

SEED = 3


def create_user(simulation, name):
    user = Key("User", CLUSTER.namespace, name)
    assert simulation.apply(*user, {"clusterRef": CLUSTER_REF, "authentication": "TLS"})
    assert simulation.cluster.pass_time(300, until=lambda: simulation.is_ready(user))
    return user


def read_servers(simulation, user):
    secret = simulation.kubernetes.peek("Secret", user.namespace, simulation.get_status(user)["secretName"])
    return read_secret(secret)["bootstrap.servers"]


def await_rollback(simulation):
    assert simulation.cluster.pass_time(
        7200, until=lambda: simulation.get_status(CLUSTER).get("upgrade", {}).get("phase") == "RolledBack"
    )


def test_a_first_list_of_listeners_does_not_silently_replace_the_default_listener():
    scram = {"name": "scram", "port": 9094, "authentication": "SCRAM-SHA-512"}
    with story("production", SEED) as simulation:
        assert simulation.edit(CLUSTER, {"listeners": None})

        is_accepted = simulation.edit(CLUSTER, {"listeners": [scram]})

        assert not is_accepted
        assert "To keep this default listener, add {name: tls, port: 9093}" in simulation.notices[-1].text
        assert simulation.edit(CLUSTER, {"listeners": [{"name": "tls", "port": 9093}]})


def test_cutting_off_clients_needs_a_confirmation_even_while_the_operator_is_away():
    tls, other = {"name": "tls", "port": 9093}, {"name": "other", "port": 9094}
    with story("production", SEED) as simulation:
        simulation.operator_stays_away = True

        simulation.operator.kill()

        assert not simulation.edit(CLUSTER, {"listeners": [other]})
        assert not simulation.edit(CLUSTER, {"listeners": [tls | {"port": 9095}]})
        assert "no endpoints available" in simulation.notices[-1].text
        assert simulation.edit(CLUSTER, {"listeners": [other, tls]})
        assert simulation.edit(CLUSTER, {"listeners": [tls], "allowListenerOutage": ["other"]})
        simulation.operator_stays_away = False
        simulation.start_operator()
        simulation.cluster.settle()


def test_a_renamed_listener_keeps_its_clients_through_a_rollback_and_hands_them_over_in_the_end():
    with story("production", SEED) as simulation:
        old = simulation.listeners.list_published()
        early = create_user(simulation, "early")
        simulation.listeners.replace_listener(changes_port=True, is_broken=True, restarted=0)
        await_rollback(simulation)
        assert simulation.listeners.list_published() == old
        late = create_user(simulation, "late")
        assert read_servers(simulation, early) == read_servers(simulation, late) == old["tls"]

        simulation.changes.put_back()
        simulation.cluster.settle()
        new = simulation.listeners.list_published()["tls1"]
        assert simulation.cluster.pass_time(600, until=lambda: read_servers(simulation, early) == new)


def test_a_renamed_listener_that_keeps_its_node_ports_stays_reachable_through_a_rollback():
    with story("production", SEED) as simulation:
        simulation.listeners.use_node_ports()
        simulation.cluster.settle()
        simulation.listeners.replace_listener(changes_port=False, is_broken=True, restarted=0)
        await_rollback(simulation)
        assert simulation.kubernetes.peek("Service", CLUSTER.namespace, "demo-outside-bootstrap") is None
        assert simulation.listeners.list_published() == {"outside": "nodes.example.com:30000"}


def route_to(prefix):
    hosts = {"bootstrapHost": f"{prefix}.own.example.com", "brokerHost": f"{prefix}-{{nodeId}}.own.example.com"}
    return {"type": "TLSRoute", "port": 9093, "tlsRoute": {"parentRefs": [{"name": "own"}], **hosts}}


@pytest.mark.parametrize(("prefix", "routes"), [("other", {"tls", "renamed"}), ("tls", {"renamed"})])
def test_a_rollback_would_find_the_routes_and_the_trusted_root_of_a_renamed_listener(prefix, routes):
    with story("endpoints", 1) as simulation:
        cluster, server = simulation.cluster, simulation.kubernetes
        source = cluster.company.draw_source(random.Random(1), ["*.own.example.com"])  # noqa: S311
        login = Login({"authentication": "TLS"}, Key("User", "shop", "app"))
        original = {"tls": DrawnListener("tls", route_to("tls"), login, source, {})}
        cluster.apply(original, {})
        trusted = read_secret(server.peek("Secret", CLUSTER.namespace, "demo-ca-cert"))["ca.crt"]
        assert trusted.count("BEGIN CERTIFICATE") > 1

        renamed = {"name": "renamed", **route_to(prefix)}
        soak = {"canary": {"soakSeconds": 86400}, "soakSeconds": 86400}
        change = {"listeners": [renamed], "allowListenerOutage": ["tls"], "upgrade": soak}
        assert simulation.apply(*CLUSTER, cluster.spec | change)
        cluster.listeners = {}
        simulation.renewals.note_change(original)
        simulation.wait(30)
        simulation.skip(3 * 3600, looks=3)
        found = server.peek_all("TLSRoute", CLUSTER.namespace)
        assert {route["metadata"]["labels"]["sluice.dev/listener"] for route in found} == routes
        assert cluster.routing.reach(f"{prefix}-0.own.example.com", 443, from_inside=False)[1] == 9093
        assert read_secret(server.peek("Secret", CLUSTER.namespace, "demo-ca-cert"))["ca.crt"] == trusted
        cluster.apply(original, {})
