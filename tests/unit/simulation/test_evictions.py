"""Stories of drains that meet a rolling restart, a hung broker, or a node that wouldn't come back."""

import pytest

from harness.simulation.history import story
from harness.simulation.kubernetes.evictions import may_evict
from harness.simulation.subjects.cluster import CLUSTER

THREE_COMBINED_NODES = 95
FOUR_BROKERS = 26


def forbid_reading_nodes(simulation):
    simulation.kubernetes.allows = lambda _, asked: asked["resource"] != "nodes"


def list_evictable(simulation):
    running = simulation.cluster.nodes.processes.values()
    return sorted(one.id for one in running if may_evict(simulation.kubernetes, CLUSTER.namespace, one.name))


def note_evictions(simulation):
    """A list that gets the id of each node that is evicted from now on."""
    evicted = []

    def note(process):
        if simulation.outages.is_evicting:
            evicted.append(process.id)

    simulation.cluster.nodes.on_stop.append(note)
    return evicted


@pytest.mark.parametrize(("is_tainted", "may_read_nodes"), [(False, True), (True, True), (False, False)])
def test_a_drain_evicts_a_node_that_was_restarted_already_long_before_the_rolling_restart_ends(
    is_tainted, may_read_nodes
):
    with story("production", FOUR_BROKERS) as simulation:
        if not may_read_nodes:
            forbid_reading_nodes(simulation)
        evicted = note_evictions(simulation)
        simulation.episodes.drain_during_slow_roll(patience=38, is_tainted=is_tainted)
        assert len(evicted) == 1
        assert simulation.get_status(CLUSTER)["upgrade"]["phase"] == "Complete"


def test_a_machine_that_stays_cordoned_does_not_stop_a_rolling_restart():
    with story("production", THREE_COMBINED_NODES) as simulation:
        simulation.outages.cordon_without_draining(node=0, time="6h")
        simulation.changes.change_static_setting(restarted=0)
        assert "so that a drain can evict demo-nodes-0" in simulation.get_condition(CLUSTER)["message"]
        assert list_evictable(simulation) == [0, 1, 2]
        assert simulation.cluster.pass_time(900, until=simulation.cluster.is_settled)


@pytest.mark.parametrize("may_read_nodes", [True, False])
def test_a_node_whose_claim_is_being_deleted_is_not_evicted_but_the_others_are(may_read_nodes):
    with story("production", THREE_COMBINED_NODES) as simulation:
        if not may_read_nodes:
            forbid_reading_nodes(simulation)
        evicted = note_evictions(simulation)
        simulation.evictions.delete_claim(node=1, time="2h")
        ready = simulation.get_condition(CLUSTER)
        assert ready["reason"] == "NodeCannotRestart"
        assert "demo-nodes-1 is being deleted" in ready["message"]

        simulation.outages.drain(node=1, machines=2, patience=0)
        simulation.cluster.pass_time(300, until=lambda: evicted, jumps=(10,))
        simulation.cluster.wait(time="15m")
        assert evicted == [2]


def test_a_node_is_not_evicted_while_a_finalizer_delays_the_deletion_of_its_stateful_set():
    with story("production", THREE_COMBINED_NODES) as simulation:
        stateful_set = ("StatefulSet", CLUSTER.namespace, "demo-nodes-1")
        simulation.kubernetes.merge(*stateful_set, {"metadata": {"finalizers": ["example.com/hold"]}})
        simulation.kubernetes.delete(*stateful_set)
        simulation.cluster.wait(time="3m")
        assert 1 in simulation.cluster.list_brokers()
        assert 1 not in list_evictable(simulation)
        assert "demo-nodes-1 wouldn't start again" in simulation.get_condition(CLUSTER)["message"]

        simulation.outages.note_failure(1)
        simulation.kubernetes.merge(*stateful_set, {"metadata": {"finalizers": None}})
        simulation.kubernetes.delete(*stateful_set, force=True)
        simulation.cluster.settle()
        assert list_evictable(simulation) == [0, 1, 2]


def test_nodes_whose_secret_is_missing_are_not_evicted_even_if_their_pool_has_left_the_spec():
    with story("production", FOUR_BROKERS) as simulation:
        simulation.evictions.delete_needed_secret(time="2h")
        assert list_evictable(simulation) == []
        assert "Secret agent" in simulation.get_condition(CLUSTER)["message"]

        simulation.changes.set_throttle(rate=2**20)
        simulation.cluster.layout.brokers.name = "successors"
        simulation.cluster.fields["template"] = {}
        simulation.changes.change_static_setting(restarted=0)
        simulation.cluster.wait(time="3m")
        assert 100 in simulation.cluster.list_brokers()
        assert 100 not in list_evictable(simulation)
        assert "demo-brokers-100" in simulation.get_condition(CLUSTER)["message"]


@pytest.mark.parametrize(("seed", "node"), [(THREE_COMBINED_NODES, 1), (FOUR_BROKERS, 101)])
def test_a_hung_broker_may_be_evicted_and_no_other_node(seed, node):
    with story("production", seed) as simulation:
        simulation.evictions.hang(node=node, time="3h")
        assert list_evictable(simulation) == [node]
        assert "Kafka has fenced it" in simulation.get_condition(CLUSTER)["message"]

        simulation.outages.drain(node=node, machines=1, patience=0)
        simulation.cluster.wait(time="3m")
        assert simulation.is_ready(CLUSTER)


def test_a_hung_broker_that_votes_may_be_evicted_while_another_broker_has_no_machine():
    with story("production", 1002785) as simulation:
        simulation.evictions.hang(node=0, time="3h")
        simulation.outages.lose_machine(node=101, time="3h")
        simulation.cluster.wait(time="3m")
        assert 0 in list_evictable(simulation)
        assert not {1, 2, 100} & set(list_evictable(simulation))


def test_hung_brokers_of_a_pool_that_has_left_the_spec_may_be_evicted():
    with story("production", FOUR_BROKERS) as simulation:
        simulation.changes.set_throttle(rate=2**20)
        simulation.changes.replace_pool()
        simulation.cluster.wait(time="3m")
        for node in (100, 103):
            simulation.evictions.hang(node=node, time="3h")
        assert list_evictable(simulation) == [100, 103]


def test_no_node_is_evicted_while_a_file_that_sluice_cannot_recreate_is_missing():
    with story("production", THREE_COMBINED_NODES) as simulation:
        server = simulation.kubernetes
        simulation.cluster.wait(time="3m")
        assert list_evictable(simulation) == [0, 1, 2]
        identity = server.peek("Secret", CLUSTER.namespace, "demo-identity")
        pod = simulation.cluster.nodes.processes[0].pod
        [config] = [one["configMap"]["name"] for one in pod["spec"]["volumes"] if one["name"] == "config"]
        server.merge("Secret", CLUSTER.namespace, "demo-identity", {"data": {"cluster-id": None}})
        server.delete("ConfigMap", CLUSTER.namespace, config)
        simulation.cluster.wait(time="3m")
        assert server.peek("ConfigMap", CLUSTER.namespace, config) is None
        assert 0 not in list_evictable(simulation)
        server.merge("Secret", CLUSTER.namespace, "demo-identity", {"data": identity["data"]})
