"""Which objects speak for a topic."""

import pytest

from sluice.api.objects import Key, parse
from sluice.plan.approval.topic_policy import TopicPolicy, list_orphaned_policies, list_policies, read_policy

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


def rename(body, name):
    return body | {"metadata": body["metadata"] | {"name": name}}


def test_a_policy_is_read_from_a_topic_or_from_the_topic_that_was_deleted():
    demands = {"topic": "patients", "approvals": 2, "residency": ("eu",), "at_most_once": True, "is_managing": False}
    assert read_policy(build_body("Topic", "shop", STRICT)) == TopicPolicy(
        by=Key("Topic", "shop", "patients"), **demands
    )
    assert read_policy(rename(build_deleted(), "old")) == TopicPolicy(by=Key("DeletedTopic", "kafka", "old"), **demands)


@pytest.mark.parametrize("body", [build_body("Topic", "shop", {"delivery": "AtLeastOnce"}), build_deleted(former=None)])
def test_an_object_without_a_policy_demands_nothing(body):
    policy = read_policy(body)
    assert (policy.approvals, policy.residency, policy.at_most_once) == (0, (), False)


def test_policies_are_sorted_by_topic_and_the_managing_object_comes_first():
    windows = [rename(build_deleted(window="30d"), name) for name in ("second", "first")]
    policies = list_policies(CLUSTER, iter([*windows, LAX, rename(LAX, "visits"), rename(LAX, "doctors")]))
    assert [(one.topic, one.by.name, one.is_managing) for one in policies] == [
        ("doctors", "doctors", True),
        ("patients", "patients", True),
        ("patients", "first", False),
        ("patients", "second", False),
        ("visits", "visits", True),
    ]


def test_a_topic_that_lost_the_claim_to_its_name_demands_nothing():
    bodies = [build_body("Topic", "shop", {}, MANAGED), build_body("Topic", "kafka", STRICT)]
    assert [one.by.namespace for one in list_policies(CLUSTER, bodies)] == ["shop"]


ORPHAN = build_body("Topic", "shop", STRICT, MANAGED)


@pytest.mark.parametrize(
    ("orphan", "own", "is_in_force"),
    [
        pytest.param(ORPHAN, [], True, id="a Topic"),
        pytest.param(build_body("Topic", "kafka", STRICT), [], False, id="a Topic that never had its topic"),
        pytest.param(build_deleted(), [], True, id="a DeletedTopic"),
        pytest.param(build_deleted("shop", MANAGED), [], False, id="the team's copy of a DeletedTopic"),
        pytest.param(ORPHAN, [LAX], True, id="beside a Topic that waits"),
        pytest.param(ORPHAN, [build_deleted(status=MANAGED)], True, id="beside a DeletedTopic"),
        pytest.param(ORPHAN, [build_body("Topic", "shop", {}, MANAGED)], False, id="taken over"),
    ],
)
def test_a_policy_outlasts_its_messaging_cluster_until_another_topic_manages_the_records(orphan, own, is_in_force):
    assert list_orphaned_policies(CLUSTER, [orphan], own) == ([read_policy(orphan)] if is_in_force else [])


def test_orphaned_policies_are_sorted_by_their_objects():
    orphans = [rename(build_deleted(), name) for name in ("second", "first")]
    assert [one.by.name for one in list_orphaned_policies(CLUSTER, orphans, [])] == ["first", "second"]
