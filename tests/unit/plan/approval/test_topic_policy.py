"""Which objects speak for a topic."""

import pytest

from sluice.api.objects import parse
from sluice.plan.approval.topic_policy import list_policies

STRICT = {"replayPolicy": {"approvals": 2}, "residency": ["eu"], "delivery": "AtMostOnce"}


def build_body(kind, namespace, spec, status=None):
    metadata = {"namespace": namespace, "name": "patients", "uid": kind, "creationTimestamp": "2026-01-01T00:00:00Z"}
    body = {"apiVersion": "sluice.dev/v1alpha1", "kind": kind, "metadata": metadata | {"resourceVersion": "1"}}
    return body | {"spec": spec, "status": status or {}}


def build_deleted(namespace="kafka", status=None, **spec):
    return build_body("DeletedTopic", namespace, {"topicName": "patients", "former": {"spec": STRICT}, **spec}, status)


CLUSTER_SPEC = {"external": {"bootstrapServers": ["kafka.example:9092"]}, "allowedNamespaces": ["shop"]}
CLUSTER = parse(build_body("MessagingCluster", "kafka", CLUSTER_SPEC))
LAX = build_body("Topic", "shop", {})
MANAGED = {"topicName": "patients"}


@pytest.mark.parametrize(
    ("bodies", "is_in_force"),
    [
        pytest.param([build_body("Topic", "shop", STRICT)], True, id="its Topic"),
        pytest.param([build_deleted(window="30d"), LAX], True, id="a window, beside a new Topic"),
        pytest.param([build_deleted(window="30d", status={"restored": {"complete": True}}), LAX], False, id="restored"),
        pytest.param([build_deleted("shop", window="30d")], False, id="the team's copy of a DeletedTopic"),
        pytest.param([build_deleted()], True, id="retained"),
        pytest.param([build_deleted(), LAX], False, id="retained, and taken over"),
        pytest.param([build_body("Topic", "gone", STRICT, MANAGED)], True, id="no longer allowed"),
        pytest.param(
            [build_body("Topic", "gone", STRICT, MANAGED), LAX], False, id="no longer allowed, and taken over"
        ),
        pytest.param([build_body("Topic", "stranger", STRICT)], False, id="never allowed"),
    ],
)
def test_a_policy_is_in_force_until_another_topic_manages_the_records(bodies, is_in_force):
    demands = [(one.approvals, one.residency, one.at_most_once) for one in list_policies(CLUSTER, bodies)]
    assert ((2, ("eu",), True) in demands) == is_in_force
