"""`kubectl apply` rejects invalid input with a solution, both through a CRD's rule and through the webhook."""

from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.kubectl import Kubectl, documents


def test_the_crd_rejects_a_copy_of_a_topic_onto_itself(space: Kubectl) -> None:
    body = objects.replay("again", {"name": "own"}, "orders", "orders")
    done = space.attempt("apply", "--dry-run=server", "-f", "-", stdin=documents(body))
    assert done.returncode == 1
    assert "a topic can't be copied onto itself" in done.stderr


def test_the_webhook_rejects_more_replicas_than_brokers(solo: KafkaCluster, space: Kubectl) -> None:
    body = documents(objects.topic("orders", solo.reference, replicas=3))
    # A dry run is only warned, since the cluster may change with the same commit.
    warned = space.attempt("apply", "--dry-run=server", "-f", "-", stdin=body)
    done = space.attempt("apply", "-f", "-", stdin=body)
    assert (warned.returncode, done.returncode) == (0, 1), f"{warned}, {done}"
    assert "Warning: " in warned.stderr
    assert "more than the 1 broker of" in done.stderr
