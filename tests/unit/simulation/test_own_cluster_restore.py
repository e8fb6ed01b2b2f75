"""The manual's steps to restore a cluster that Sluice runs under its own name, while Kubernetes has survived."""

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.own_cluster import OwnCluster
from harness.simulation.subjects.own_cluster.nodes import PlayedNodes
from harness.simulation.subjects.recoveries.archive import ARCHIVE, CompanyArchive
from harness.simulation.subjects.recoveries.moves import ClusterMoves
from harness.simulation.subjects.recoveries.replays import list_values
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.api.objects import Key, key_of

TOPIC, USER, HOLD = (
    Key("Topic", "shop", "shop-orders"),
    Key("User", "shop", "app"),
    Key("RetentionHold", "shop", "case"),
)


class ArchiveOfOwnCluster(CompanyArchive):
    """Its Kafka has no broker until the cluster has begun."""

    def fill_kafka(self):
        pass

    def begin(self):
        accept_workers(self.simulation)
        super().fill_kafka()
        super().begin()


def accept_workers(simulation):
    """Workers show a certificate of the clients' CA, which the played nodes don't expect."""
    kafka, nodes = simulation.kafka, simulation.cluster.nodes
    trusts_operator = kafka.trusts
    kafka.trusts = lambda pem: trusts_operator(pem) or nodes.accepts_client(pem)


def delete_by_label(simulation, kind):
    for body in simulation.kubernetes.peek_all(kind, CLUSTER.namespace):
        if body["metadata"]["labels"].get("sluice.dev/cluster") == CLUSTER.name:
            simulation.delete(key_of(body))
    simulation.wait(3)


def add_empty_kafka(simulation):
    kafka = simulation.kafka = simulation.add_kafka("kafka.example:9092")
    kafka.brokers.clear()
    kafka.voters.clear()
    simulation.network.add(f".{CLUSTER.namespace}.svc", kafka)
    simulation.cluster.nodes = PlayedNodes(simulation.kubernetes, kafka, CLUSTER.namespace, CLUSTER.name)
    accept_workers(simulation)


@pytest.mark.parametrize(("is_held", "forgets_identity"), [(False, False), (False, True), (True, False)])
def test_a_cluster_that_sluice_runs_is_restored_under_its_own_name(is_held, forgets_identity):
    with Simulation((OwnCluster, ReplayWorkers, ClusterMoves, ArchiveOfOwnCluster), 2) as simulation:
        objects = {
            TOPIC: {"partitions": 1, "replicas": 1},
            USER: {"acls": [{"resource": "Topic", "name": TOPIC.name, "operations": ["Read"]}]},
            **({HOLD: {"topics": [TOPIC.name], "reason": "a case"}} if is_held else {}),
        }
        for key, spec in objects.items():
            simulation.apply(*key, {"clusterRef": CLUSTER_REF, **spec})
            simulation.wait(2)
        simulation.kafka.produce(TOPIC.name, 0, b"an order")
        simulation.archive.await_point()
        simulation.kafka.unreachable = True
        simulation.kafkas.remove(simulation.kafka)

        if is_held:
            assert simulation.delete(CLUSTER) is None
            simulation.annotate(CLUSTER, {"sluice.dev/paused": "true"})
            assert simulation.moves.wait_until(lambda: simulation.get_condition(CLUSTER)["reason"] == "Paused")
            delete_by_label(simulation, "StatefulSet")
        else:
            simulation.delete(CLUSTER)
            simulation.wait(3)
        delete_by_label(simulation, "PersistentVolumeClaim")
        identity = Key("Secret", CLUSTER.namespace, "demo-identity")
        if not forgets_identity:
            simulation.delete(identity)
        add_empty_kafka(simulation)
        simulation.edit(CLUSTER, {"restoreFrom": {"archive": {"name": ARCHIVE.name}}})
        simulation.annotate(CLUSTER, {"sluice.dev/paused": None})
        if forgets_identity:
            simulation.wait(3)
            assert "Delete that Secret" in simulation.get_condition(CLUSTER)["message"]
            simulation.delete(identity)

        assert simulation.moves.wait_until(lambda: simulation.is_ready(CLUSTER), 60)
        simulation.archive.await_point()
        simulation.expect_ready(*objects)
        restore = simulation.get_status(CLUSTER)["restore"]
        assert (restore["phase"], restore["warnings"]) == ("Completed", [])
        assert list_values(simulation.kafka, TOPIC.name) == [b"an order"]
        assert any(acl.name == TOPIC.name and acl.principal.endswith(USER.name) for acl in simulation.kafka.acls)
        assert (simulation.kafka.topics[TOPIC.name].config.get("cleanup.policy") == "") is is_held
