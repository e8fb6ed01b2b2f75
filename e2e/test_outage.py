"""An unreachable Kafka cluster is reported in the conditions of the objects that depend on it."""

from harness.scenarios import objects
from harness.scenarios.kubectl import Kubectl, condition


def test_an_unreachable_cluster_is_reported_on_the_cluster_and_on_its_topics(space: Kubectl) -> None:
    space.apply([objects.unreachable("away"), objects.topic("orders", {"name": "away"})])
    found = space.wait_condition("messagingcluster", "away", "Ready", "False", reason="KafkaUnreachable")
    assert "127.0.0.1:9" in condition(found, "Ready")["message"]
    space.wait_condition("topic", "orders", "Ready", "False", reason="KafkaUnreachable")
