"""Retention classes, holds, deletion windows and erasure."""

import time
from collections.abc import Iterator

import pytest
from confluent_kafka import ConsumerGroupTopicPartitions, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient

from harness.integration.holds import tried
from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.kubectl import Body, Kubectl, KubectlError, condition
from harness.waiting import PATIENCE, wait_until

CLASSES = [{"name": "payments", "keep": "2h", "atLeast": "1h"}, {"name": "standard", "keep": "2h"}]
KEY = "ann@example.org"
TOPICS = ("invoices", "evidence", "receipts", "customers")
DAY_MS = 86_400_000


@pytest.fixture(scope="module")
def classified(solo: KafkaCluster) -> Iterator[KafkaCluster]:
    """The shared cluster, with retention classes and a quick cleaner. Neither restarts it."""
    solo.patch({"retention": {"classes": CLASSES}, "config": {"log.cleaner.backoff.ms": "1000"}})
    solo.wait_ready()
    yield solo
    # Other scenarios run the first release beside this cluster, which knows neither classes nor DeletedTopics.
    for body in solo.space.list("topics.sluice.dev", everywhere=True):
        if body["spec"]["clusterRef"] == solo.reference and body["metadata"]["name"] in TOPICS:
            solo.space.within(body["metadata"]["namespace"]).delete("topic", body["metadata"]["name"])
    solo.space.delete("deletedtopics", "--all")
    solo.patch({"retention": None, "config": {"log.cleaner.backoff.ms": None}})
    solo.wait_ready()


def of_class(name: str, cluster: KafkaCluster, class_: str, **spec: object) -> Body:
    body = objects.topic(name, cluster.reference, retention={"class": class_}, **spec)  # type: ignore[arg-type]
    del body["spec"]["config"]
    return body


def hold(cluster: KafkaCluster, *topics: str) -> Body:
    spec = {"clusterRef": cluster.reference, "topics": list(topics), "reason": "case 4711"}
    return {"apiVersion": objects.API, "kind": "RetentionHold", "metadata": {"name": "case"}, "spec": spec}


@pytest.fixture
def legal(space: Kubectl) -> Iterator[Kubectl]:
    """A namespace whose hold is released at the end, so that a failure leaves the shared cluster free."""
    yield space
    space.attempt("annotate", "retentionholds", "--all", "sluice.dev/release=the test is over")
    wait_until(
        lambda: space.attempt("delete", "namespace", space.namespace, "--dry-run=server").returncode == 0, "free"
    )


def test_a_class_with_a_minimum_retention_rejects_records_that_kafka_would_delete_too_early(
    classified: KafkaCluster, space: Kubectl
) -> None:
    space.apply(of_class("invoices", classified, "payments"))
    space.wait_ready("topic", "invoices")
    classified.produce("invoices", numbered(10))
    with pytest.raises(kafka.ProduceError, match=r"(?i)timestamp"):
        classified.produce("invoices", numbered(1, timestamp=int(time.time() * 1000) - DAY_MS))
    assert len(classified.read("invoices")) == 10


def test_a_hold_prevents_the_deletion_of_records_topic_cluster_and_namespaces_until_it_is_released(
    classified: KafkaCluster, legal: Kubectl
) -> None:
    legal.apply(of_class("evidence", classified, "standard", deletionPolicy="Delete"))
    legal.wait_ready("topic", "evidence")
    classified.produce("evidence", numbered(100))
    with pytest.raises(KubectlError, match="topic evidense doesn't exist"):
        legal.apply(hold(classified, "evidense"))
    legal.apply(hold(classified, "evidence"))
    legal.wait_condition("retentionhold", "case", "Ready", "True", reason="Enforced")

    admin = AdminClient(classified.client())
    assert not tried(lambda: admin.delete_records([TopicPartition("evidence", 0, 100)]))
    assert not tried(lambda: admin.delete_topics(["evidence"]))
    home = classified.space
    # The API server learns of its policy within seconds; the cluster is shared, so it is asked in a dry run first.
    dry_run = ("delete", "namespace", home.namespace, "--dry-run=server")
    wait_until(lambda: "RetentionHold" in home.attempt(*dry_run).stderr, "held")
    for where, *what in (
        (home, "messagingcluster", classified.name),
        (home, "namespace", home.namespace),
        (legal, "namespace", legal.namespace),
        (legal, "retentionhold", "case"),
    ):
        assert f"RetentionHold {legal.namespace}/case keeps the records" in where.attempt("delete", *what).stderr

    legal.delete("topic", "evidence", wait=False)
    legal.wait_condition("topic", "evidence", "Ready", "False", reason="Held")
    legal.wait("retentionhold", "case", lambda body: "with all records" in condition(body, "Ready")["message"])
    release = ("sluice", "hold", "release", "case", "--reason=case closed")
    shown = legal.attempt(*release)
    print(shown.stdout, shown.stderr)
    assert "Sluice deletes topic evidence with all records" in shown.stdout
    assert len(classified.read("evidence")) == 100

    print(legal.run(*release, "--yes"))
    legal.wait_gone("topic", "evidence")
    wait_until(lambda: "evidence" not in admin.list_topics(timeout=30).topics, "the topic is deleted")
    legal.delete("retentionhold", "case")


def test_a_deleted_topic_stops_its_producers_and_is_restored_with_records_and_offsets(
    solo: KafkaCluster, space: Kubectl
) -> None:
    space.apply(objects.topic("receipts", solo.reference, deletionPolicy="Delete", deletionWindow="1h"))
    space.wait_ready("topic", "receipts")
    solo.produce("receipts", numbered(100))
    admin, place = AdminClient(solo.client()), TopicPartition("receipts", 0, 40)
    wait_until(lambda: _commit(admin, "accounting", place), "the group's coordinator is there", every=0.5)

    space.delete("topic", "receipts")
    [window] = [body for body in solo.space.list("deletedtopics") if body["spec"]["topicName"] == "receipts"]
    solo.space.wait_condition("deletedtopic", window["metadata"]["name"], "Ready", "True", reason="Enforced")
    with pytest.raises(kafka.ProduceError, match="uthoriz"):
        kafka.produce(solo.client(), "receipts", numbered(1))
    with pytest.raises(KubectlError, match="is in its deletion window"):
        space.apply(objects.topic("receipts", solo.reference))
    admin.delete_consumer_groups(["accounting"])["accounting"].result(30)  # as if its offsets had expired

    print(space.run("sluice", "topic", "restore", "receipts", timeout=PATIENCE))
    solo.produce("receipts", numbered(1, start=100))
    assert len(solo.read("receipts")) == 101
    assert kafka.committed_offsets(solo.client(), "accounting") == {("receipts", 0): 40}


def _commit(admin: AdminClient, group: str, place: TopicPartition) -> bool:
    try:
        done = admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, [place])])[group].result(30)
    except KafkaException:
        return False
    return all(found.error is None for found in done.topic_partitions)


def test_an_erased_key_is_removed_from_the_topic_and_appears_in_no_erasure_or_event(
    classified: KafkaCluster, space: Kubectl
) -> None:
    space.apply(objects.topic("customers", classified.reference, config={"cleanup.policy": "compact"}))
    space.wait_ready("topic", "customers")
    classified.produce("customers", [kafka.Write(key, b"address") for key in (KEY.encode(), b"bob@example.org")])

    erase = ("sluice", "topic", "erase", "customers", "--name=request-4711", "--key-file=-")
    print(space.run(*erase, stdin=KEY, timeout=PATIENCE))
    assert [record.key for record in classified.read("customers") if record.value] == [b"bob@example.org"]
    space.wait_gone("secret", "request-4711")
    assert KEY not in space.run("get", "erasures,events", "--output=yaml")
