"""Deleting a namespace never gets stuck, and uninstalling the operator loses no data."""

import pytest

from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Kubectl
from harness.scenarios.teardown import POOLS, fill_namespace, give_up_volumes
from harness.waiting import PATIENCE


@pytest.mark.parametrize("state", POOLS)
def test_a_namespace_that_contains_every_kind_of_object_can_be_deleted_once_its_volumes_are_given_up(
    state: str, environment: Environment, space: Kubectl
) -> None:
    fill_namespace(environment, space, state)
    give_up_volumes(space)
    space.run("delete", "namespace", space.namespace, "--wait=false")
    environment.kubectl.wait_gone("namespace", space.namespace)


@pytest.mark.alone
def test_upgrading_and_reinstalling_the_operator_loses_no_data_and_restarts_no_node(
    environment: Environment, solo: KafkaCluster, space: Kubectl
) -> None:
    space.apply(objects.topic("kept", solo.reference))
    space.wait_ready("topic", "kept")
    solo.produce("kept", numbered(100))
    before = solo.pod_uids()
    crds = _crds(environment.kubectl)

    environment.install({"logLevel": "DEBUG"})
    assert solo.pod_uids() == before

    environment.uninstall()
    assert _crds(environment.kubectl) == crds, "CRDs are kept: deleting them would delete every cluster"
    # Kafka goes on, and objects can still be changed, while no operator runs.
    solo.produce("kept", numbered(100, start=100))
    space.apply(objects.topic("later", solo.reference))

    environment.install()
    space.wait_ready("topic", "later")
    solo.wait_ready()
    assert solo.pod_uids() == before
    assert len(solo.read("kept")) == 200


@pytest.mark.alone
def test_a_namespace_can_be_deleted_after_the_operator_was_uninstalled(
    environment: Environment, solo: KafkaCluster, space: Kubectl
) -> None:
    space.apply(
        [
            objects.topic("here", solo.reference, deletionPolicy="Delete"),
            objects.user(
                "someone", solo.reference, acls=[{"resource": "Topic", "name": "here", "operations": ["Read"]}]
            ),
            objects.replay("waits", solo.reference, "here", "nowhere"),
        ]
    )
    space.wait_ready("topic", "here")
    space.wait_ready("user.sluice.dev", "someone")
    environment.uninstall()
    try:
        environment.kubectl.delete("namespace", space.namespace, timeout=PATIENCE)
    finally:
        environment.install()


def _crds(kubectl: Kubectl) -> dict[str, str]:
    return {
        body["metadata"]["name"]: body["metadata"]["uid"]
        for body in kubectl.list("customresourcedefinitions")
        if body["spec"]["group"] == "sluice.dev"
    }
