"""Stories in which Kubernetes refuses or holds one of a cluster's objects, and everything else continues."""

import pytest

from harness.simulation.history import story
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.own_cluster.cluster import OwnCluster
from tests.unit.simulation.refusals import read_message, refuse

SEED = 3
CLAIM = "PersistentVolumeClaim"
GIB = 2**30


def find(simulation, kind, name):
    return simulation.kubernetes.peek(kind, CLUSTER.namespace, name)


def list_pods(simulation):
    return {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in simulation.kubernetes.peek_all("Pod")}


def list_restarted(simulation, before):
    return {name for name, uid in list_pods(simulation).items() if before.get(name) not in (None, uid)}


def fill_disks(simulation):
    kafka = simulation.kafka
    partitions = kafka.topics["orders"].partitions
    missing = 85 * GIB - max(map(kafka.count_used_bytes, kafka.brokers))
    for partition in partitions:
        partition.extra_bytes += missing // len(partitions)
    simulation.cluster.pass_time(180)


def list_grown(simulation):
    return sorted(node for _, node, _ in simulation.volumes.steps)


@pytest.mark.parametrize(
    ("kind", "name"),
    [
        (CLAIM, "data-demo-brokers-103"),
        ("Service", "demo-tls-103"),
        ("ConfigMap", "demo-brokers-103"),
        ("Secret", "demo-brokers-103"),
        ("Secret", "demo-node-certificates"),
        ("StatefulSet", "demo-brokers-103"),
    ],
)
def test_a_new_broker_waits_for_a_refused_object_while_volumes_grow_and_a_node_restarts(kind, name):
    with story("production", SEED) as simulation:
        brokers = simulation.cluster.list_brokers()
        simulation.volumes.set_limit(headroom=900)
        allow = refuse(simulation, kind, name)
        simulation.changes.scale(by=1, then=0)
        fill_disks(simulation)
        assert list_grown(simulation) == brokers
        assert name in read_message(simulation)
        assert find(simulation, "StatefulSet", "demo-brokers-103") is None

        before = list_pods(simulation)
        simulation.node_requests.restart(node=100, waits=False, death=None, then=0)
        simulation.cluster.pass_time(240, until=lambda: list_restarted(simulation, before), jumps=(30,))
        assert list_restarted(simulation, before) == {"demo-brokers-100-0"}

        allow()
        simulation.cluster.settle()
        assert simulation.cluster.is_serving(103)


@pytest.mark.parametrize(
    ("kind", "name"),
    [("Service", "demo-tls-101"), ("Secret", "demo-identity"), ("Secret", "demo-cluster-ca")],
)
def test_volumes_grow_and_nodes_are_upgraded_while_a_finalizer_holds_a_deleted_object(kind, name):
    with story("production", SEED) as simulation:
        simulation.volumes.set_limit(headroom=900)
        before = list_pods(simulation)
        key = (kind, CLUSTER.namespace, name)
        simulation.kubernetes.merge(*key, {"metadata": {"finalizers": ["example.com/protection"]}})
        simulation.kubernetes.delete(*key)
        fill_disks(simulation)
        assert list_grown(simulation) == simulation.cluster.list_brokers()
        assert f"{kind} {name} is being deleted" in read_message(simulation)
        assert "example.com/protection" in read_message(simulation)

        simulation.changes.change_static_setting(restarted=0, then=0)
        simulation.cluster.pass_time(3600, until=lambda: list_restarted(simulation, before) == set(before))
        assert list_restarted(simulation, before) == set(before)
        saved = find(simulation, kind, name)
        simulation.kubernetes.merge(*key, {"metadata": {"finalizers": None}})
        if name == "demo-cluster-ca":  # only a backup has the CA
            metadata = {field: saved["metadata"][field] for field in ("name", "namespace", "labels")}
            simulation.kubernetes.put({**saved, "metadata": metadata})


@pytest.mark.parametrize("name", ["demo-clients-ca", "demo-quorum-ca"])
def test_a_deleted_ca_that_only_a_finalizer_keeps_is_reported(name):
    with Simulation((OwnCluster,), SEED) as simulation:
        key = ("Secret", CLUSTER.namespace, name)
        simulation.kubernetes.merge(*key, {"metadata": {"finalizers": ["example.com/protection"]}})

        simulation.kubernetes.delete(*key)
        simulation.wait(90)

        assert f"Secret {name} is being deleted" in read_message(simulation)


@pytest.mark.parametrize(
    ("kind", "prefix"), [("ConfigMap", "demo-"), ("PodDisruptionBudget", "demo"), ("StatefulSet", "demo-")]
)
def test_no_node_restarts_without_its_configuration_its_template_or_a_closed_budget(kind, prefix):
    with story("production", SEED) as simulation:
        simulation.volumes.set_limit(headroom=900)
        before = list_pods(simulation)
        allow = refuse(simulation, kind, prefix)
        simulation.changes.change_static_setting(restarted=0, then=0)
        fill_disks(simulation)
        assert list_pods(simulation) == before
        assert list_grown(simulation) == simulation.cluster.list_brokers()
        assert "exceeded quota" in read_message(simulation)
        allow()
        simulation.cluster.settle()
        assert list_restarted(simulation, before) == set(before)


def test_a_requested_restart_waits_quietly_while_the_pod_may_not_be_deleted():
    with story("production", SEED) as simulation:
        before = list_pods(simulation)
        allow = refuse(simulation, "Pod", "demo-brokers-101")
        simulation.node_requests.restart(node=101, waits=False, death=None, then=0)
        simulation.cluster.pass_time(30)
        version = find(simulation, "StatefulSet", "demo-brokers-101")["metadata"]["resourceVersion"]
        simulation.cluster.pass_time(120)
        assert find(simulation, "StatefulSet", "demo-brokers-101")["metadata"]["resourceVersion"] == version
        assert simulation.get_status(CLUSTER)["restart"]["state"] == "Waiting"
        assert "node demo-brokers-101: Kubernetes denied a request" in read_message(simulation)
        allow()
        simulation.cluster.pass_time(600, until=lambda: list_restarted(simulation, before), jumps=(30,))
        assert list_restarted(simulation, before) == {"demo-brokers-101-0"}


@pytest.mark.parametrize("kind", ["Secret", "StatefulSet", "Pod"])
def test_the_other_nodes_get_new_certificates_while_one_nodes_object_is_refused(kind):
    with story("production", SEED) as simulation:
        before = list_pods(simulation)
        others = set(before) - {"demo-brokers-100-0"}
        allow = refuse(simulation, kind, "demo-brokers-100")
        simulation.changes._needed_by_all += 1
        secret = ("Secret", CLUSTER.namespace, "demo-node-certificates")
        simulation.kubernetes.merge(*secret, {"data": dict.fromkeys(simulation.kubernetes.peek(*secret)["data"])})
        simulation.cluster.pass_time(3600, until=lambda: list_restarted(simulation, before) == others)
        assert list_restarted(simulation, before) == others
        allow()
        simulation.cluster.settle()
        assert list_restarted(simulation, before) == set(before)


def test_a_broker_is_drained_while_the_record_of_a_lost_brokers_replicas_is_refused():
    with story("production", SEED) as simulation:
        simulation.changes.scale(by=3)
        simulation.cluster.settle()
        kafka = simulation.kafka
        lost = [partition.place for partition in kafka.list_partitions(100)]
        allow = refuse(simulation, "ConfigMap", "demo-replaced-100")
        simulation.outages.lose_machine(node=100, time="9h")
        simulation.cluster.wait(time="2h")
        simulation.drains.drain_broker(node=101)
        simulation.cluster.wait(time="2h")
        assert not kafka.list_partitions(101)
        assert [partition.place for partition in kafka.list_partitions(100)] == lost
        assert "demo-replaced-100" in read_message(simulation)
        allow()
        assert simulation.cluster.pass_time(3 * 3600, until=lambda: not kafka.list_partitions(100), jumps=(400,))


def test_a_lost_broker_that_has_left_the_spec_is_replaced_although_the_removal_is_refused():
    with story("production", SEED) as simulation:
        simulation.changes.scale(by=3)
        simulation.cluster.settle()
        kafka = simulation.kafka
        kafka.create_topic("wide", 1, replicas=5)
        simulation.changes.scale(by=-2)
        simulation.cluster.wait(time="3m")
        working = [partition.place for partition in kafka.list_partitions(104)]
        assert working
        assert [partition.place for partition in kafka.list_partitions(105)]

        def list_topics_of_lost_broker():
            return {partition.topic.name for partition in kafka.list_partitions(105)} - {"wide", "sluice-probe"}

        simulation.outages.lose_machine(node=105, time="9h")
        simulation.cluster.wait(time="15m")
        assert "orders" in list_topics_of_lost_broker()
        assert simulation.cluster.pass_time(4 * 3600, until=lambda: not list_topics_of_lost_broker(), jumps=(400,))
        assert [partition.place for partition in kafka.list_partitions(104)] == working
        assert "ScaleDownRefused" in {notice.reason for notice in simulation.notices}
        kafka.delete_topic("wide")


def test_a_volume_whose_claim_is_being_deleted_is_reported_as_one_that_cannot_grow():
    with story("production", SEED) as simulation:
        simulation.volumes.set_limit(headroom=300)
        simulation.evictions.delete_claim(node=101, time="2h")
        simulation.cluster.wait(time="3m")
        condition = simulation.get_condition(CLUSTER, "VolumesCanGrow")
        assert (condition["status"], condition["reason"]) == ("False", "VolumeNotExpandable")
        assert "data-demo-brokers-101" in condition["message"]
