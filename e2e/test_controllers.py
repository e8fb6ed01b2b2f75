"""Controllers can be added to a running cluster."""

from typing import Any

import pytest

from e2e.support.quorum import voters
from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Body, Kubectl
from harness.scenarios.traffic import Traffic, lost_or_disordered

_PATIENCE = 600


@pytest.fixture
def small(environment: Environment, space: Kubectl) -> KafkaCluster:
    """A cluster of one node, which is everything, with a topic."""
    watched = {"canary": {"soakSeconds": 0}, "soakSeconds": 0}
    space.apply(objects.cluster("small", host=environment.node_address, upgrade=watched))
    space.apply(objects.user("tester", {"name": "small"}))
    space.apply(objects.topic("kept", {"name": "small"}, partitions=3))
    space.wait_ready("user.sluice.dev", "tester")
    space.wait_ready("topic", "kept")
    return KafkaCluster(space, "small", "tester")


def _have(cluster: KafkaCluster, pools: list[Any], names: list[str]) -> None:
    """Ask for these pools, and wait until there are exactly these nodes, as the spec asks."""

    def whole(body: Body | None) -> bool:
        return body is not None and [node["name"] for node in body["status"]["nodes"]] == names

    cluster.patch({"nodePools": pools})
    cluster.space.wait("messagingcluster", cluster.name, whole, timeout=_PATIENCE)
    cluster.wait_ready(timeout=_PATIENCE)


def test_a_cluster_of_one_node_gets_three_controllers_while_a_client_writes(small: KafkaCluster) -> None:
    (pool,) = small.body()["spec"]["nodePools"]
    with Traffic(small.client(), "kept", rate=50) as traffic:
        _have(small, [{**pool, "replicas": 3}], [f"small-nodes-{node}" for node in range(3)])
        assert [voter.id for voter in voters(small.client())] == [0, 1, 2]
    assert not traffic.failed
    assert lost_or_disordered(traffic.acknowledged, small.read("kept")) == []
