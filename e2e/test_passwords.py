"""Clients that log in with a password."""

import pytest

from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.kubectl import Kubectl


def test_a_client_with_a_password_connects_through_the_node_port(solo: KafkaCluster, space: Kubectl) -> None:
    acls = [{"resource": kind, "name": "*", "operations": ["All"]} for kind in ("Topic", "Group", "TransactionalId")]
    space.apply(
        [
            objects.topic("letters", solo.reference),
            objects.user("writer", solo.reference, authentication="SCRAM-SHA-512", acls=acls),
        ]
    )
    space.wait_ready("topic", "letters")
    space.wait_ready("user.sluice.dev", "writer")
    by_password = solo.client("writer", listener="password", space=space)
    assert kafka.produce(by_password, "letters", numbered(100)) == 100
    assert len(kafka.read_topic(by_password, "letters")) == 100
    with pytest.raises(Exception, match=r"(?i)auth|timed out|transport"):
        kafka.read_topic({**by_password, "sasl.password": "wrong"}, "letters", timeout=5)
