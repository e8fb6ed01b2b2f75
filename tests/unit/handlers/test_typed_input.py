"""Manifests as people write them, from ``kubectl apply`` to Kafka."""

from collections.abc import Iterator

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.topics import ORDERS, Topics, to_topic_key
from sluice.api.objects import Key

TOPIC = to_topic_key(ORDERS)


@pytest.fixture
def simulation() -> Iterator[Simulation]:
    with Simulation([ExternalCluster, Topics], 1) as running:
        yield running


def test_kafka_gets_what_was_meant_and_a_shorter_time_needs_its_confirmation_in_any_notation(simulation):
    simulation.topics.write(ORDERS, 0, b"key")
    typed = {"retention.ms": "1d", "segment.bytes": "1GiB", "preallocate": True, "min.cleanable.dirty.ratio": 0.25}
    simulation.edit(TOPIC, {"config": typed | {"cleanup.policy": ["Delete"], "min.insync.replicas": "2.0"}})
    simulation.wait(2)
    assert simulation.get_condition(TOPIC)["reason"] == "ShorterRetentionRefused"
    assert simulation.kafka.topics[ORDERS].config == {
        "retention.ms": "604800000",
        "segment.bytes": "1073741824",
        "preallocate": "true",
        "min.cleanable.dirty.ratio": "0.25",
        "cleanup.policy": "delete",
        "min.insync.replicas": "2",
    }
    simulation.edit(TOPIC, {"allowShorterRetention": {"retention.ms": "8.64e+07"}})
    simulation.wait(2)
    assert simulation.is_ready(TOPIC)
    assert simulation.kafka.topics[ORDERS].config["retention.ms"] == "86400000"


def test_a_confirmation_of_two_policies_counts_in_either_order(simulation):
    simulation.topics.write(ORDERS, 0, b"key")
    policies = {"cleanup.policy": ["Compact", "Delete"]}
    simulation.edit(TOPIC, {"config": policies, "allowShorterRetention": {"cleanup.policy": "delete, compact"}})
    simulation.wait(2)
    assert simulation.kafka.topics[ORDERS].config["cleanup.policy"] == "compact,delete"


def test_statuses_have_years_and_weeks_in_days_which_earlier_releases_read(simulation):
    books = {"name": "books", "keep": "8y", "atLeast": "7y2d", "deletionWindow": "2w"}
    assert simulation.edit(CLUSTER, {"retention": {"classes": [books]}})
    retention = {"class": "books", "untilConsumedBy": {"groups": ["a"], "atMost": "1w"}}
    simulation.edit(TOPIC, {"config": None, "retention": retention, "deletionPolicy": "Delete"})
    simulation.wait(5)
    status = simulation.get_status(TOPIC)
    assert (status["floors"][0]["atLeast"], status["floors"][0]["keep"]) == ("2557d", "2920d")
    assert (status["deletionWindow"], status["retention"]["untilConsumedBy"]["atMost"]) == ("14d", "7d")
    assert simulation.kafka.topics[ORDERS].number("retention.ms") == 2927 * 86_400_000


@pytest.mark.parametrize(
    ("kind", "spec"),
    [("Topic", {}), ("User", {"authentication": "SCRAM-SHA-512"}), ("ConsumerGroup", {"topics": [ORDERS]})],
)
def test_a_forgotten_namespace_is_named_and_can_be_added_until_the_cluster_was_found(simulation, kind, spec):
    key = Key(kind, "shop", "new")
    simulation.apply(*key, {"clusterRef": {"name": CLUSTER.name}, **spec})
    simulation.wait(2)
    told = {one.source for one in simulation.find_notices(key) if "set clusterRef.namespace: kafka" in one.text}
    assert told >= {"warning", "condition"}
    assert simulation.edit(key, {"clusterRef": CLUSTER_REF})
    assert not simulation.edit(key, {"clusterRef": {"name": "other"}})  # its status still says ClusterNotFound
    simulation.wait(5)
    assert simulation.is_ready(key)
    simulation.delete(CLUSTER)
    simulation.wait(20)
    assert simulation.get_condition(key)["reason"] == "ClusterNotFound"
    assert not simulation.edit(key, {"clusterRef": {"name": "other"}})


def test_mistakes_that_were_stored_are_named_in_the_condition(simulation):
    acl = {"resource": "Topic", "name": ORDERS, "operations": ["Read"], "host": "gateway.example.com"}
    stored = [
        ("Topic", "misspelt", {"config": {"retention.msec": "1d"}}, "did you mean retention.ms?"),
        ("Topic", "brief", {"config": {"retention.ms": 7}}, "only 7 milliseconds"),
        ("User", "far", {"authentication": "SCRAM-SHA-512", "acls": [acl]}, "compares only IP addresses"),
        ("ConsumerGroup", "own", {"topics": [ORDERS], "deadLetters": {"topic": ORDERS}}, "also in spec.topics"),
    ]
    for kind, name, spec, _ in stored:
        body = {"apiVersion": "sluice.dev/v1alpha1", "kind": kind, "metadata": {"namespace": "shop", "name": name}}
        simulation.kubernetes.put(body | {"spec": {"clusterRef": CLUSTER_REF, **spec}})
    simulation.wait(5)
    for kind, name, _, words in stored:
        assert words in simulation.get_condition(Key(kind, "shop", name))["message"]


def test_a_stored_duration_with_two_meanings_is_named_and_keeps_no_topic_from_its_window_or_its_restore(simulation):
    key, spec = Key("Topic", "shop", "old"), {"deletionPolicy": "Delete", "deletionWindow": "8.760h", "partitions": 1}
    assert not simulation.apply(*key, {"clusterRef": CLUSTER_REF, **spec})
    body = {"apiVersion": "sluice.dev/v1alpha1", "kind": "Topic", "metadata": {"namespace": "shop", "name": "old"}}
    simulation.kubernetes.put(body | {"spec": {"clusterRef": CLUSTER_REF, **spec}})
    simulation.wait(5)
    assert "spec.deletionWindow: 8.760h is ambiguous" in simulation.get_condition(key)["message"]
    simulation.delete(key)
    simulation.wait(5)
    assert simulation.get(key) is None
    assert simulation.command("topic", "restore", "old", "-n", CLUSTER.namespace).exit_code == 0


@pytest.mark.parametrize(
    ("kind", "spec", "words"),
    [
        ("Topic", {"replicas": 9}, "spec.replicas 9 is more than"),
        ("Topic", {"retention": {"class": "books"}}, "books"),
        ("User", {"authentication": "External"}, "refers to a principal that is managed outside Sluice"),
    ],
)
def test_an_object_whose_cluster_is_corrected_is_checked_there_like_a_new_one(simulation, kind, spec, words):
    key = Key(kind, "shop", "new")
    simulation.apply(*key, {"clusterRef": {"name": "misspelt"}, **spec})
    simulation.wait(2)
    assert not simulation.edit(key, {"clusterRef": CLUSTER_REF})
    assert any(words in one.text for one in simulation.find_notices(key))
