"""What must stay stays, and what must go goes: retention classes and holds, as users apply them."""

from __future__ import annotations

import time
from collections.abc import Iterator

import pytest
from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient

from e2e.support import kafka, objects
from e2e.support.cluster import KafkaCluster, numbered
from e2e.support.kubectl import Body, Kubectl, KubectlError, condition
from e2e.support.waiting import wait_until
from tests.integration.support.holds import tried

CLASSES = [{"name": "payments", "keep": "2h", "atLeast": "1h"}, {"name": "standard", "keep": "2h"}]
DAY_MS = 86_400_000


@pytest.fixture(scope="module")
def classified(solo: KafkaCluster) -> KafkaCluster:
    """The shared cluster, with retention classes. They stay: Topics without a class don't notice them."""
    solo.patch({"retention": {"classes": CLASSES}})
    return solo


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


def test_a_class_with_a_floor_refuses_records_that_kafka_would_delete_too_early(
    classified: KafkaCluster, space: Kubectl
) -> None:
    space.apply(of_class("invoices", classified, "payments"))
    space.wait_ready("topic", "invoices")
    classified.produce("invoices", numbered(10))
    with pytest.raises(kafka.ProduceError, match=r"(?i)timestamp"):
        classified.produce("invoices", numbered(1, timestamp=int(time.time() * 1000) - DAY_MS))
    assert len(classified.read("invoices")) == 10


def test_a_hold_keeps_records_topic_cluster_and_namespaces_until_it_is_released(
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
    wait_until(lambda: home.attempt("delete", "namespace", home.namespace, "--dry-run=server").returncode != 0, "held")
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
