"""Stories in which Sluice can't measure a cluster, and doesn't repeat its last measurements."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER

SEED = 3
BROKERS = ("100", "101", "102")
IDENTITY = ("Secret", CLUSTER.namespace, "demo-identity")


def read_series(simulation, name):
    gauge = getattr(simulation.operator.parts.context.metrics, name)
    return {sample.labels["broker"]: sample.value for sample in gauge.collect()[0].samples}


def read_growth(simulation):
    return simulation.get_condition(CLUSTER, "VolumesCanGrow")["status"]


def list_unready(simulation):
    return [node["id"] for node in simulation.get_status(CLUSTER)["nodes"] if not node["ready"]]


def pause(simulation):
    def annotate(value):
        simulation.kubernetes.merge(*CLUSTER, {"metadata": {"annotations": {"sluice.dev/paused": value}}})

    annotate("true")
    return lambda: annotate(None)


def damage_identity(simulation):
    data = simulation.kubernetes.peek(*IDENTITY)["data"]
    simulation.kubernetes.merge(*IDENTITY, {"data": {"cluster-id": None}})
    return lambda: simulation.kubernetes.merge(*IDENTITY, {"data": data})


def store_unreadable_spec(simulation):
    def set_policy(value):
        body = simulation.kubernetes.get(*CLUSTER)
        body["spec"]["deletionPolicy"] = value
        body["metadata"]["generation"] += 1
        simulation.kubernetes.put(body)

    set_policy("OfALaterRelease")
    return lambda: set_policy("Retain")


@pytest.mark.parametrize("interrupt", [pause, damage_identity, store_unreadable_spec])
def test_a_cluster_that_is_not_reconciled_has_no_measurements_but_its_nodes_follow_their_pods(interrupt):
    with story("production", SEED) as simulation:
        simulation.volumes.set_limit(headroom=900)
        simulation.cluster.pass_time(70)
        assert read_growth(simulation) == "True"
        resume = interrupt(simulation)
        simulation.cluster.pass_time(10)
        simulation.outages.lose_machine(node=101, time="15m", then=0)
        simulation.cluster.pass_time(120)
        status = simulation.get_status(CLUSTER)
        assert not status.get("storage")
        assert "brokers" not in status
        assert status["clusterId"]
        assert list_unready(simulation) == [101]
        assert read_growth(simulation) == "Unknown"
        assert read_series(simulation, "disk_free") == read_series(simulation, "disk_growth_left") == {}
        assert read_series(simulation, "disk_measured") == dict.fromkeys(BROKERS, 0)

        resume()
        simulation.cluster.settle()
        assert read_growth(simulation) == "True"
        assert read_series(simulation, "disk_measured") == dict.fromkeys(BROKERS, 1)


def test_only_the_broker_that_is_away_has_no_measurement():
    with story("production", SEED) as simulation:
        simulation.volumes.set_limit(headroom=900)
        simulation.outages.lose_machine(node=101, time="15m", then=0)
        simulation.cluster.pass_time(420, jumps=(70,))
        assert [disk["broker"] for disk in simulation.get_status(CLUSTER)["storage"]] == [100, 102]
        assert read_series(simulation, "disk_measured") == {"100": 1, "101": 0, "102": 1}
        assert read_growth(simulation) == "Unknown"
