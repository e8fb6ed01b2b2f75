"""A Kubernetes node is lost with a broker's disk. The broker restarts on another node with all of its records."""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from e2e.support.quorum import until_replaced, voters
from harness.local_kubernetes.embedded.disasters import Disasters
from harness.local_kubernetes.provider import choose
from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import OPERATOR_LABELS, SYSTEM_NAMESPACE, Environment
from harness.scenarios.kubectl import Body, Kubectl, is_ready
from harness.scenarios.traffic import Traffic, lost_or_disordered

# Whatever else is on the machine is gone, too.
pytestmark = pytest.mark.alone

DELETED, OFF = "deleted", "out-of-service"
"""What somebody says of the machine, by way of its Node object."""
OUT_OF_SERVICE = "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"


def _victim(trio: KafkaCluster) -> Body:
    """The pod of a node that may be anywhere, on the machine that others need least, and the operator not at all.

    No other broker is on it: partitions of both would have one replica left, and volumes aren't given up then.
    """
    crowd = Counter(pod["spec"].get("nodeName") for pod in trio.space.list("pods", everywhere=True))
    for pod in trio.space.within(SYSTEM_NAMESPACE).list("pods", labels=OPERATOR_LABELS):
        crowd[pod["spec"].get("nodeName")] += 1000
    brokers = Counter(pod["spec"]["nodeName"] for pod in trio.pods())
    anywhere = [pod for pod in trio.pods() if pod["metadata"]["labels"]["sluice.dev/pool"] == "nodes"]
    alone = [pod for pod in anywhere if brokers[pod["spec"]["nodeName"]] == 1]
    return min(alone, key=lambda pod: crowd[pod["spec"]["nodeName"]])


@contextmanager
def _without(trio: KafkaCluster, machine: str, word: str) -> Iterator[None]:
    """The machine loses its power, and somebody says so. Scenarios after this one find it there again."""
    Disasters().lose_node(machine)
    try:
        if word == DELETED:
            trio.space.delete("node", machine)
        else:
            trio.space.run("taint", "node", machine, OUT_OF_SERVICE)
        yield
    finally:
        Disasters().bring_node_back(machine)
        if word != DELETED:
            trio.space.run("taint", "node", machine, f"{OUT_OF_SERVICE}-")
        trio.space.wait("node", machine, is_ready)


@pytest.fixture(autouse=True)
def three_machines(environment: Environment) -> None:
    """One for each broker, of which one can lose its power."""
    if choose().name != "embedded" or len(environment.kubectl.list("nodes")) < 3:
        pytest.skip("it takes an embedded Kubernetes of three machines (make cluster-up NODES=3)")


def test_a_broker_whose_kubernetes_node_is_lost_restarts_on_another_with_every_record(trio: KafkaCluster) -> None:
    _outlasts(trio, DELETED)


def test_a_broker_whose_kubernetes_node_is_marked_out_of_service_restarts_on_another(
    space: Kubectl, environment: Environment
) -> None:
    # Of the other cluster no broker is alone on a machine any more.
    space.apply(objects.cluster("moving", host=environment.node_address, nodes=3))
    space.apply(objects.user("tester", {"name": "moving"}))
    space.wait_ready("messagingcluster", "moving")
    space.wait_ready("user.sluice.dev", "tester")
    _outlasts(KafkaCluster(space, "moving", "tester"), OFF)


def _outlasts(trio: KafkaCluster, word: str) -> None:
    """Take a machine away from a cluster of at least three nodes, and read what was written before and meanwhile."""
    config, topic = {"min.insync.replicas": "2"}, "outlasting"
    trio.space.apply(objects.topic(topic, {"name": trio.name}, partitions=3, replicas=3, config=config))
    trio.space.wait_ready("topic", topic)
    trio.patch({"failover": {"lostVolume": "Replace"}})
    trio.wait_ready()
    trio.produce(topic, numbered(300))
    before = voters(trio.client())
    pod = _victim(trio)
    machine, name = pod["spec"]["nodeName"], pod["metadata"]["name"]
    claim = f"data-{name.removesuffix('-0')}"
    lost = trio.space.get("persistentvolumeclaim", claim)
    assert lost is not None

    def elsewhere(found: Body | None) -> bool:
        return found is not None and found["spec"].get("nodeName") not in (None, machine)

    with Traffic(trio.client(), topic, rate=50) as traffic:
        with _without(trio, machine, word):
            trio.space.wait("pod", name, elsewhere)
        trio.wait_ready()
    made = trio.space.get("persistentvolumeclaim", claim)
    assert made is not None
    assert made["metadata"]["uid"] != lost["metadata"]["uid"]
    until_replaced(trio.client, int(pod["metadata"]["labels"]["sluice.dev/node-id"]), before)
    assert not traffic.failed
    found = trio.read(topic)
    assert lost_or_disordered(traffic.acknowledged, [read for read in found if not read.headers]) == []
    assert sum(1 for read in found if read.headers) == 300
