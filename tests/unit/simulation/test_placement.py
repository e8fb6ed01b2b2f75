"""The placement of a cluster without zones: its machines, its racks and its memory."""

from contextlib import contextmanager

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.production.cluster import ProductionCluster
from harness.simulation.subjects.production.layout import Group
from harness.simulation.subjects.production.machines import find_zone


class UnstartedCluster(ProductionCluster):
    """A cluster that the test applies itself."""

    def begin(self):
        pass


@contextmanager
def cluster_on(machines, *, brokers=0, **fields):
    """Three combined nodes with local volumes, and further ``brokers``. Only ``machines`` take pods at first."""
    with Simulation((UnstartedCluster,), 1) as simulation:
        cluster, layout = simulation.cluster, simulation.cluster.layout
        nodes = Group("nodes", ("controller", "broker"), 3, fields=fields)
        layout.groups, layout.uses_zones, layout.has_racks = [nodes, Group("more", ("broker",), brokers)], True, False
        cluster.nodes.machines.has_local_volumes = True
        for name in set(cluster.nodes.machines.names) - set(machines):
            cluster.nodes.machines.cordon(name)
        yield cluster


def start(cluster):
    assert cluster.apply()
    assert cluster.pass_time(3600, until=cluster.is_settled)


def locate(cluster):
    return {node: process.machine for node, process in cluster.nodes.processes.items()}


def list_pod_uids(cluster):
    return {pod["metadata"]["uid"] for pod in cluster.nodes.list_pods()}


def delete_pods(cluster):
    for pod in cluster.nodes.list_pods():
        cluster.simulation.kubernetes.delete("Pod", CLUSTER.namespace, pod["metadata"]["name"], gracefully=True)


def test_nodes_that_share_a_machine_start_again_after_a_machine_was_added():
    with cluster_on(["a-0"]) as cluster:
        start(cluster)
        before = list_pod_uids(cluster)
        cluster.nodes.machines.release("b-0")
        cluster.simulation.operator_stays_away = True
        cluster.simulation.operator.kill()

        delete_pods(cluster)

        cluster.simulation.wait(120)
        assert locate(cluster) == dict.fromkeys((0, 1, 2), "a-0")
        assert before.isdisjoint(list_pod_uids(cluster))


def test_pods_that_were_recreated_before_sluice_saw_their_volumes_are_replaced():
    with cluster_on([]) as cluster:
        simulation = cluster.simulation
        cluster.apply()
        simulation.wait(20)
        simulation.operator_stays_away = True
        simulation.operator.kill()
        cluster.nodes.machines.release("a-0")
        cluster.nodes.play_soon()
        simulation.wait(20)
        cluster.nodes.machines.release("b-0")
        delete_pods(cluster)
        simulation.wait(20)
        assert len(locate(cluster)) == 1
        simulation.operator_stays_away = False

        simulation.start_operator()

        assert cluster.pass_time(600, until=cluster.is_settled)
        assert locate(cluster) == dict.fromkeys((0, 1, 2), "a-0")


def test_a_cluster_that_was_paused_before_it_had_volumes_starts_when_it_is_resumed():
    with cluster_on([]) as cluster:
        simulation = cluster.simulation
        cluster.apply()
        simulation.wait(20)
        simulation.annotate(CLUSTER, {"sluice.dev/paused": "true"})
        cluster.nodes.machines.release("a-0")
        cluster.nodes.play_soon()
        simulation.wait(20)
        cluster.nodes.machines.release("b-0")
        delete_pods(cluster)
        simulation.wait(20)

        simulation.annotate(CLUSTER, {"sluice.dev/paused": None})

        assert cluster.pass_time(600, until=cluster.is_settled)
        assert locate(cluster) == dict.fromkeys((0, 1, 2), "a-0")


def test_a_new_node_waits_for_an_empty_machine_and_is_not_restarted_for_having_a_volume():
    with cluster_on(["a-0", "b-0", "c-0"]) as cluster:
        machines = cluster.nodes.machines
        cluster.nodes.without_machine.update((0, 1, 2))
        cluster.apply()
        cluster.pass_time(20)
        pending = list_pod_uids(cluster)
        assert "has to avoid the Kubernetes nodes of its peers" in cluster.simulation.get_condition(CLUSTER)["message"]

        cluster.nodes.without_machine.clear()
        cluster.nodes.play_soon()

        assert cluster.pass_time(600, until=cluster.is_settled)
        assert sorted(locate(cluster).values()) == machines.names[::4]
        assert list_pod_uids(cluster) == pending


def test_brokers_take_their_racks_from_their_machines_so_that_partitions_are_in_all_zones():
    with cluster_on(["a-0", "a-1", "b-0", "b-1", "c-0", "c-1"], brokers=3) as cluster:
        kafka = cluster.simulation.kafka
        cluster.nodes.machines.copies_zone_to_pods = True
        start(cluster)

        cluster.simulation.apply("Topic", CLUSTER.namespace, "wide", {"clusterRef": CLUSTER_REF, "partitions": 12})

        cluster.pass_time(60)
        zones = {node: find_zone(machine) for node, machine in locate(cluster).items()}
        assert {node: broker.rack for node, broker in kafka.brokers.items()} == zones
        assert {len({zones[node] for node in one.replicas}) for one in kafka.topics["wide"].partitions} == {3}


def test_a_lone_broker_in_a_zone_gets_a_warning():
    with cluster_on(["a-0", "a-1", "a-2", "b-0"], brokers=1) as cluster:
        cluster.nodes.machines.copies_zone_to_pods = True

        start(cluster)

        assert "spread unevenly (3 in a, 1 in b)" in cluster.simulation.get_condition(CLUSTER)["message"]


@pytest.mark.parametrize(
    ("fields", "requests"),
    [
        ({"resources": {}}, {"memory": "1024Mi"}),
        ({"resources": {"requests": {"cpu": "1"}}, "jvm": {"heap": "2g"}}, {"cpu": "1", "memory": "2560Mi"}),
        ({"resources": {"requests": {"memory": "700Mi"}}}, {"memory": "700Mi"}),
        ({"resources": {"limits": {"memory": "8Gi"}}}, None),
    ],
)
def test_pods_request_their_heap_and_more_unless_the_pool_sets_their_memory(fields, requests):
    with cluster_on(["a-0"], **fields) as cluster:
        cluster.apply()
        cluster.pass_time(10)
        assert cluster.nodes.list_pods()[0]["spec"]["containers"][0]["resources"].get("requests") == requests
