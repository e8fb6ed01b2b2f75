"""The default placement: racks come from the machines' zones, and only a node's first start needs another machine."""

import json
from collections.abc import Iterator

import pytest

from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Kubectl
from harness.waiting import wait_until

ZONE = "topology.kubernetes.io/zone"
JOINED = "e2e.sluice.dev/joined"
"""The label of the machines that the test's cluster may use. To the scheduler, a machine is added when it gets it."""


def test_a_broker_takes_its_rack_from_the_zone_of_its_machine(solo: KafkaCluster) -> None:
    version = json.loads(solo.space.raw("/version"))
    if int(version["minor"].rstrip("+")) < 35:
        pytest.skip("pods get the zone of their machine only from Kubernetes 1.35: make newest-kubernetes")
    [pod] = solo.pods()
    machine = solo.space.get("node", pod["spec"]["nodeName"])
    assert machine is not None

    rack = kafka.broker_config(solo.client(), 0, "broker.rack")

    assert rack == machine["metadata"]["labels"][ZONE]


@pytest.fixture
def machines(space: Kubectl) -> Iterator[list[str]]:
    """The names of two machines, which lose the label `JOINED` after the test."""
    names = [node["metadata"]["name"] for node in space.list("nodes") if ZONE in node["metadata"]["labels"]][:2]
    if len(names) < 2:
        pytest.skip("it needs two machines: make cluster-up NODES=3")
    yield names
    space.run("label", "node", *names, f"{JOINED}-")


def _locate(cluster: KafkaCluster) -> dict[str, str | None]:
    return {pod["metadata"]["name"]: pod["spec"].get("nodeName") for pod in cluster.pods()}


def _is_rolled_out(cluster: KafkaCluster) -> bool:
    stateful_sets = cluster.space.list("statefulsets", labels={"sluice.dev/cluster": cluster.name})
    return [body["status"].get("updatedReplicas") for body in stateful_sets] == [1, 1, 1]


def test_nodes_that_share_a_machine_start_again_after_a_machine_was_added(
    environment: Environment, space: Kubectl, machines: list[str]
) -> None:
    first, added = machines
    space.run("label", "node", first, f"{JOINED}={space.namespace}", "--overwrite")
    spec = {"template": {"nodeSelector": {JOINED: space.namespace}}, "probe": {"enabled": False}}
    space.apply(objects.cluster("crowded", host=environment.node_address, nodes=3, **spec))
    cluster = KafkaCluster(space, "crowded", "tester")
    cluster.wait_ready()
    before, uids = _locate(cluster), set(cluster.pod_uids().values())
    assert set(before.values()) == {first}
    wait_until(lambda: _is_rolled_out(cluster), "Kubernetes counts the first pods as current")
    space.run("label", "node", added, f"{JOINED}={space.namespace}", "--overwrite")

    space.run("delete", "pod", *before, "--grace-period=1")

    wait_until(lambda: _locate(cluster) == before, "the nodes are back with their volumes")
    assert uids.isdisjoint(cluster.pod_uids().values())

    cluster.patch({"nodePools": [*cluster.body()["spec"]["nodePools"], objects.pool("more", "broker")]})

    wait_until(
        lambda: _locate(cluster).get("crowded-more-100-0") == added, "a new broker uses the added machine", timeout=300
    )
    assert _locate(cluster).items() > before.items()
