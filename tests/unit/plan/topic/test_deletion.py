"""A topic with all its records is deleted only if nothing speaks against it."""

from typing import Any

import pytest

from sluice.api.objects import Key, Topic, parse
from sluice.plan.kafka_types import PartitionDescription, TopicDescription
from sluice.plan.topic.deletion import TopicInKafka, explain_kept_topic

OTHER = Key("Topic", "ns", "other")


def topic(policy: str = "Delete", origin: str = "Created") -> Topic:
    meta = {"name": "orders", "namespace": "ns", "uid": "1", "creationTimestamp": "2026-12-01T00:00:00Z"}
    spec = {"clusterRef": {"name": "demo"}, "replicas": 1, "deletionPolicy": policy}
    status = {"topicName": "orders", "topicId": "id", "origin": origin}
    found: Topic = parse({"kind": "Topic", "metadata": meta, "spec": spec, "status": status})
    return found


def in_kafka(name: str = "orders", other: Key | None = None) -> TopicInKafka:
    return TopicInKafka(
        TopicDescription(name, "id", (PartitionDescription(id=0, leader=0, leader_epoch=0, replicas=(0,), isr=(0,)),)),
        other,
    )


def test_one_that_was_created_for_its_object_is_deleted() -> None:
    assert explain_kept_topic(topic(), allowed=True, successor=None) is None
    assert explain_kept_topic(topic(), allowed=True, successor=None, seen=in_kafka()) is None


@pytest.mark.parametrize(
    ("kept", "facts"),
    [
        (topic("Retain"), {}),
        (topic(), {"successor": OTHER}),
        (topic(), {"seen": TopicInKafka(None, None)}),
    ],
)
def test_where_people_expect_it_nothing_is_said(kept: Topic, facts: dict[str, Any]) -> None:
    assert explain_kept_topic(kept, **{"allowed": True, "successor": None, "seen": in_kafka(), **facts}) == ""


@pytest.mark.parametrize(
    ("why", "kept", "facts"),
    [
        ("doesn't allow namespace ns", topic(), {"allowed": False, "successor": OTHER}),
        ("belongs to Kafka or Sluice", topic(), {"seen": in_kafka("__consumer_offsets")}),
        ("Topic ns/other also manages it", topic(), {"seen": in_kafka(other=OTHER)}),
        ("didn't create it for this Topic object. To delete it", topic(origin="Adopted"), {}),
    ],
)
def test_where_people_may_expect_a_deletion_the_reason_is_said(why: str, kept: Topic, facts: dict[str, Any]) -> None:
    assert why in (explain_kept_topic(kept, **{"allowed": True, "successor": None, "seen": in_kafka(), **facts}) or "")
