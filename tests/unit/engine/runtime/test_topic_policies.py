"""The policies of a topic count from every MessagingCluster that leads to its Kafka cluster, or may have led there."""

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import key_of
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.topic_policies import approvals_for, find_policies, find_topic_bodies_in_kafka

UNREADABLE = {"allowedNamespaces": 7}


@pytest.fixture
def world():
    world = World()
    put_cluster(world, CLUSTER.name, "ours")
    return world


def put_cluster(world, name, kafka_id, approvals=0, **spec):
    spec = {"external": {"bootstrapServers": ["a:1"]}, "replayPolicy": {"approvals": approvals}, **spec}
    key = world.put("MessagingCluster", name, spec, namespace=CLUSTER.namespace)
    world.merge(key, {"status": {"clusterId": kafka_id}})


def put_topic(world, cluster, approvals, *, topic="orders", namespace=CLUSTER.namespace, has_topic=True):
    """A Topic that is named after its cluster."""
    spec = {"clusterRef": {"name": cluster}, "topicName": topic, "replayPolicy": {"approvals": approvals}}
    key = world.put("Topic", cluster, spec, namespace=namespace)
    if has_topic:
        world.merge(key, {"status": {"topicName": topic}})


def count_approvals(world):
    return approvals_for(world.context, world.resource(CLUSTER), ["orders"])


def list_demanding(world, **options):
    policies = find_policies(world.context, world.resource(CLUSTER), ["orders"], lambda one: one.approvals, **options)
    return [policy.by.name for policy in policies]


def test_the_relevant_policies_of_the_cluster_its_siblings_and_its_predecessors_are_found(world):
    for name, kafka_id, approvals in (("a-lax", "ours", 0), ("b", "ours", 1), ("c", "ours", 2), ("d", "theirs", 2)):
        put_cluster(world, name, kafka_id)
        put_topic(world, name, approvals, has_topic=False)
    put_topic(world, CLUSTER.name, 1, has_topic=False)
    put_topic(world, "gone", 1)
    put_topic(world, "gone-lax", 0)
    assert list_demanding(world) == [CLUSTER.name, "b", "c", "gone"]
    assert list_demanding(world, everywhere=False) == [CLUSTER.name]
    put_topic(world, CLUSTER.name, 0, has_topic=False)
    assert list_demanding(world) == ["b", "c", "gone"]


@pytest.mark.parametrize("strictest", ["cluster", "sibling", "topic", "sibling's topic"])
def test_the_strictest_policy_decides(world, strictest):
    put_cluster(world, CLUSTER.name, "ours", 1 + (strictest == "cluster"))
    put_cluster(world, "sibling", "ours", 1 + (strictest == "sibling"))
    put_topic(world, CLUSTER.name, 1 + (strictest == "topic"))
    put_topic(world, "sibling", 1 + (strictest == "sibling's topic"))
    assert count_approvals(world) == 2


def test_other_topics_other_kafkas_and_missing_clusters_of_other_namespaces_demand_nothing(world):
    put_topic(world, CLUSTER.name, 2, topic="payments")
    for name, kafka_id in (("theirs", "theirs"), ("unknown", None)):
        put_cluster(world, name, kafka_id, 2)
        put_topic(world, name, 2)
    put_topic(world, "gone", 2, namespace="ns")
    assert count_approvals(world) == 0


@pytest.mark.parametrize(("cluster", "needed"), [(CLUSTER.name, 0), ("sibling", 0), ("theirs", 2)])
def test_the_policy_of_a_missing_cluster_ends_when_a_topic_of_the_same_kafka_takes_over(world, cluster, needed):
    put_cluster(world, "sibling", "ours")
    put_cluster(world, "theirs", "theirs")
    put_topic(world, "gone", 2)
    put_topic(world, cluster, 0)
    assert count_approvals(world) == needed


@pytest.mark.parametrize(("kafka_id", "names"), [("ours", [CLUSTER.name, "sibling"]), (None, [CLUSTER.name])])
def test_the_topics_of_a_sibling_belong_to_the_kafka_only_once_its_id_is_known(world, kafka_id, names):
    put_cluster(world, CLUSTER.name, kafka_id)
    put_cluster(world, "sibling", "ours")
    for cluster in (CLUSTER.name, "sibling"):
        put_topic(world, cluster, 0)
    bodies = find_topic_bodies_in_kafka(world.context, world.resource(CLUSTER), ["orders"])
    assert [key_of(body).name for body in bodies] == names


@pytest.mark.parametrize("demanding", ["cluster", "topic"])
def test_without_the_id_of_its_kafka_a_cluster_waits_only_for_a_policy_that_may_apply(world, demanding):
    put_cluster(world, CLUSTER.name, None)
    put_cluster(world, "other", "perhaps")
    put_cluster(world, "unknown", None, 2)
    put_topic(world, "other", 0)
    assert count_approvals(world) == 0
    put_cluster(world, "other", "perhaps", int(demanding == "cluster"))
    put_topic(world, "other", int(demanding == "topic"))
    with pytest.raises(ClusterNotReadyError, match=f"{CLUSTER.namespace}/{CLUSTER.name}"):
        count_approvals(world)


def test_a_rejected_topic_of_another_cluster_makes_nobody_wait_for_the_id(world):
    put_cluster(world, CLUSTER.name, None)
    put_cluster(world, "other", "perhaps")
    put_topic(world, "other", 0)
    spec = {"clusterRef": {"name": "other", "namespace": CLUSTER.namespace}, "replayPolicy": {"approvals": 2}}
    world.put("Topic", "orders", spec, namespace="not-allowed")
    assert count_approvals(world) == 0
    put_topic(world, "other", 1)
    world.put("Topic", "orders", spec | {"replayPolicy": {"approvals": 0}}, namespace="not-allowed")
    with pytest.raises(ClusterNotReadyError):
        count_approvals(world)


def test_an_unreadable_sibling_may_hide_approvals_but_no_policy_of_a_topic_that_it_does_not_have(world):
    put_cluster(world, "sibling", "ours", **UNREADABLE)
    put_topic(world, "sibling", 0)
    assert list_demanding(world) == []
    with pytest.raises(ClusterNotReadyError, match=f"{CLUSTER.namespace}/sibling"):
        count_approvals(world)
