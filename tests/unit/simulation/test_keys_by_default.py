"""A cluster gets keys without asking for them, unless its image can't start with the login classes."""

from contextlib import ExitStack, contextmanager
from unittest.mock import AsyncMock, patch

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.own_cluster.cluster import OwnCluster
from harness.simulation.subjects.own_cluster.nodes import PLAIN_IMAGE
from harness.simulation.subjects.users import Users
from harness.simulation.subjects.users.promises import USERS
from sluice.engine.cluster import reconciler
from sluice.plan import login_classes

DERIVED_IMAGE = "example.com/broker:with-an-agent"


@contextmanager
def cluster_story(image=None):
    class OneBroker(OwnCluster):
        def prepare(self):
            super().prepare()
            self.size = self.spec["nodePools"][0]["replicas"] = 1
            self.spec |= {"image": image} if image else {}

    with Simulation((OneBroker, Users), 1) as simulation:
        yield simulation


@contextmanager
def upgraded_story(image):
    """A release without keys by default has created the cluster, and then the operator was upgraded."""

    with ExitStack() as stack:
        with (
            patch.object(login_classes, "check_image", return_value=False),
            patch.object(reconciler, "ask_for_login_classes", AsyncMock(return_value=None)),
        ):
            simulation = stack.enter_context(cluster_story(image))
        simulation.operator_settings["broker_image"] = "example.com/next:kafka-{version}"
        simulation.start_operator()
        yield simulation


def list_pods(simulation):
    return [pod["metadata"]["uid"] for pod in simulation.kubernetes.peek_all("Pod", CLUSTER.namespace)]


def wait_for_keys(simulation):
    for _ in range(30):
        simulation.wait(4)
        status = simulation.get_status(CLUSTER)
        if status.get("logins") and "keys" in status and simulation.is_ready(CLUSTER):
            return
    raise AssertionError(simulation.get_condition(CLUSTER))


@pytest.mark.parametrize("image", [None, DERIVED_IMAGE])
def test_an_existing_cluster_gets_keys_only_at_its_next_rolling_restart_and_its_clients_keep_working(image):
    with upgraded_story(image) as simulation:
        pods, first = list_pods(simulation), simulation.users.find_present(USERS["billing"])
        simulation.wait(70)
        assert list_pods(simulation) == pods
        assert "logins" not in simulation.get_status(CLUSTER)

        simulation.annotate(CLUSTER, {"sluice.dev/roll": "now"})
        wait_for_keys(simulation)

        assert simulation.users.find_present(USERS["billing"]) == first
        assert first.find_principal(simulation)
        simulation.users.revoke(team="billing", then=15)
        assert not first.find_principal(simulation)


def test_a_new_cluster_with_a_derived_image_gets_keys_without_a_request():
    with cluster_story(DERIVED_IMAGE) as simulation:
        wait_for_keys(simulation)


@pytest.mark.parametrize("fields", [{}, {"keys": {}}])
def test_a_cluster_whose_image_has_no_login_classes_rolls_without_keys_and_says_so(fields):
    with upgraded_story(PLAIN_IMAGE) as simulation:
        simulation.wait(10)
        pods = list_pods(simulation)

        simulation.edit(CLUSTER, {"config": {"queued.max.requests": "400"}} | fields)
        simulation.wait(40)

        status = simulation.get_status(CLUSTER)
        assert list_pods(simulation) != pods
        assert status["upgrade"]["phase"] == "Complete"
        assert status["checkedImage"] == {"name": PLAIN_IMAGE, "hasLoginClasses": False}
        assert simulation.is_ready(CLUSTER)
        assert "runs without key rotation" in simulation.get_condition(CLUSTER)["message"]
