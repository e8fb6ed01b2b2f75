"""Other installations of the operator: several replicas, only some namespaces, and the chart's usual values."""

from collections.abc import Iterator

import pytest

from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import SYSTEM_NAMESPACE, Environment
from harness.scenarios.kubectl import Kubectl, documents
from harness.waiting import wait_until

pytestmark = pytest.mark.alone


@pytest.fixture
def operator(environment: Environment) -> Iterator[Environment]:
    """The installation, which is put back to one replica that sees everything."""
    yield environment
    environment.install()


def _leader(system: Kubectl) -> str:
    """Who leads; empty while nobody does."""
    holders = [body["spec"].get("holderIdentity") for body in system.list("leases")]
    return "".join(filter(None, holders))


def test_both_replicas_serve_the_webhook_and_the_second_takes_over_when_the_leader_is_killed(
    operator: Environment, solo: KafkaCluster, space: Kubectl
) -> None:
    operator.install({"replicas": 2})
    system = operator.kubectl.within(SYSTEM_NAMESPACE)
    wait_until(lambda: any(pod in _leader(system) for pod in operator.operators()), "one of the replicas leads")
    leader = next(pod for pod in operator.operators() if pod in _leader(system))
    system.run("delete", "pod", leader, "--grace-period=0", "--force", "--wait=false")
    # It may go on for some seconds.
    wait_until(lambda: bool(now := _leader(system)) and leader not in now, "the second replica leads")
    space.apply(objects.topic("after-the-leader", solo.reference))
    space.wait_ready("topic", "after-the-leader")
    too_many = objects.topic("after-the-leader", solo.reference, replicas=3)
    said = space.attempt("apply", "-f", "-", stdin=documents(too_many))
    assert "more than the 1 broker of" in said.stderr


def test_an_operator_ignores_namespaces_that_it_does_not_watch(
    operator: Environment, solo: KafkaCluster, space: Kubectl
) -> None:
    operator.install({"watchNamespaces": [solo.space.namespace]})
    mine = objects.topic("watched", {"name": "solo"})
    theirs = objects.topic("unwatched", solo.reference)
    solo.space.apply(mine)
    space.apply(theirs)
    solo.space.wait_ready("topic", "watched")
    found = space.get("topic", "unwatched")
    assert found is not None
    assert found["status"] == {"observedGeneration": -1}


def test_a_running_operator_is_upgraded_to_the_usual_values_of_charts_and_back(
    operator: Environment, solo: KafkaCluster, space: Kubectl
) -> None:
    operator.install(
        {
            "commonLabels": {"team": "kafka", "app.kubernetes.io/name": "other"},
            "commonAnnotations": {"owner": "kafka"},
            "podSecurityContext": {"runAsUser": 4711, "runAsGroup": 4711},
            "containerSecurityContext": {"runAsGroup": 4712},
            "topologySpreadConstraints": [
                {"maxSkew": 2, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "DoNotSchedule"}
            ],
            "strategy": {"type": "Recreate"},
            "livenessProbe": {"timeoutSeconds": 9},
            "readinessProbe": {"initialDelaySeconds": 1},
            "service": {"type": "NodePort", "ipFamilyPolicy": "PreferDualStack"},
            "rbac": {"aggregateClusterRoles": False},
            "serviceAccount": {"create": True, "name": "kafka-operator"},
        }
    )
    [pod] = operator.kubectl.within(SYSTEM_NAMESPACE).list("pods", labels={"team": "kafka"})
    assert (pod["spec"]["serviceAccountName"], pod["spec"]["securityContext"]["runAsUser"]) == ("kafka-operator", 4711)
    _check_that_topics_are_admitted_and_created(space, solo, "with-values")

    operator.install()
    _check_that_topics_are_admitted_and_created(space, solo, "with-defaults")


def _check_that_topics_are_admitted_and_created(space: Kubectl, solo: KafkaCluster, name: str) -> None:
    too_many = documents(objects.topic(name, solo.reference, replicas=3))
    wait_until(
        lambda: (
            "more than the 1 broker of" in space.attempt("apply", "--dry-run=server", "-f", "-", stdin=too_many).stderr
        ),
        "the webhook answers",
    )
    space.apply(objects.topic(name, solo.reference))
    space.wait_ready("topic", name)
