"""Stories of an open listener and its User, from their creation to the removal of both."""

import pytest

from harness.simulated_engine.world import refuse_writes
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from sluice.api.objects import Key
from tests.unit.simulation.open_listener_cluster import (
    PLAIN,
    TLS,
    cluster_with_open_listener,
    read_listener,
    wait_until,
)

LEGACY = Key("User", CLUSTER.namespace, "legacy")
POLICY = Key("NetworkPolicy", CLUSTER.namespace, "demo-nodes")
SHOP = {"podSelector": {"matchLabels": {"app": "shop"}}}


def apply_legacy(simulation):
    acls = [{"resource": "Topic", "name": "orders", "operations": ["Read"]}]
    assert simulation.apply(*LEGACY, {"clusterRef": CLUSTER_REF, "authentication": "None", "acls": acls})


def create_legacy(simulation):
    apply_legacy(simulation)
    wait_until(simulation, lambda: simulation.is_ready(LEGACY))


def run(simulation, *command):
    """The words of a command's output, however they are wrapped."""
    result = simulation.command(*command, "-n", CLUSTER.namespace)
    return " ".join(f"{result.stdout} {result.stderr}".split())


def test_a_listener_opens_with_its_user_shows_its_client_and_closes_when_it_is_removed():
    with cluster_with_open_listener() as simulation:
        client = simulation.cluster.nodes.connect_anonymously("plain", "10.0.0.7")
        assert not client.may("Read", "Topic", "orders")
        assert (
            "Listener plain allows nothing: User legacy doesn't exist" in simulation.get_condition(CLUSTER)["message"]
        )
        assert "plain allows nothing: User legacy doesn't exist" in run(simulation, "status")

        create_legacy(simulation)
        assert client.may("Read", "Topic", "orders")
        simulation.wait(120)
        shown = run(simulation, "status")
        assert "Open listener: plain (User legacy): in use by 10.0.0.7" in shown
        assert "allows nothing" not in shown
        assert "in use by 10.0.0.7" in run(simulation, "doctor", CLUSTER.name)
        assert "can reach listener plain" in run(simulation, "revoke", "user", "legacy", "--reason", "a leak")

        version = simulation.get(CLUSTER)["metadata"]["resourceVersion"]
        simulation.wait(900)
        assert simulation.get(CLUSTER)["metadata"]["resourceVersion"] == version

        simulation.edit(CLUSTER, {"listeners": [TLS], "allowListenerOutage": ["plain"]})
        simulation.wait(2)
        assert simulation.kafka.find_listener_user("plain") is None
        wait_until(simulation, lambda: not read_listener(simulation))
        wait_until(simulation, lambda: simulation.is_ready(CLUSTER))
        assert "no listener of" in simulation.get_condition(LEGACY)["message"]


def test_a_user_whose_finalizer_is_removed_closes_its_listener_within_seconds():
    with cluster_with_open_listener() as simulation:
        create_legacy(simulation)
        client = simulation.cluster.nodes.connect_anonymously("plain", "10.0.0.7")
        simulation.kubernetes.delete(*LEGACY, force=True)
        simulation.wait(3)
        assert not client.may("Read", "Topic", "orders")
        assert "doesn't exist" in read_listener(simulation)["closed"]


@pytest.mark.parametrize(
    "refused", [POLICY, Key("Service", CLUSTER.namespace, "demo-plain-bootstrap")], ids=["policy", "service"]
)
def test_a_listener_gets_its_user_only_when_the_network_is_as_narrow_as_the_spec(refused):
    exposed = PLAIN | {"annotations": {"example.com/expose": "true"}}
    with cluster_with_open_listener(exposed) as simulation:
        client = simulation.cluster.nodes.connect_anonymously("plain", "10.0.0.7")
        before_write = simulation.kubernetes.before_write
        refuse_writes(simulation.kubernetes, refused, 403, "Forbidden", "a policy forbids this")
        simulation.edit(CLUSTER, {"listeners": [TLS, PLAIN | {"clientPeers": [SHOP]}]})
        apply_legacy(simulation)
        simulation.wait(70)
        assert simulation.kafka.find_listener_user("plain") is None
        assert not client.may("Read", "Topic", "orders")
        assert f"couldn't update {refused.kind} {refused.name}" in read_listener(simulation)["closed"]

        simulation.kubernetes.before_write = before_write
        wait_until(simulation, lambda: simulation.kafka.find_listener_user("plain") == "legacy")
