"""The plan of a topic that has to wait: for consumers to catch up after a restore, or for its turn to get replicas."""

import pytest

from sluice.api.objects import parse
from sluice.plan.kafka_types import Broker, ConfigValue, PartitionDescription, TopicDescription
from sluice.plan.settings.temporary_topic_overrides import Override
from sluice.plan.settings.topic_plan import plan_with_constraints
from sluice.plan.topic.changes import ObservedTopic
from tests.unit.plan.stored_objects import body, topic
from tests.unit.plan.window.deleted_topics import settings

AGE = "retention.ms"
CLASSES = [{"name": "plain", "keep": "1s"}, {"name": "personal", "keep": "1s", "atMost": "30d"}]
SPEC = {"external": {"bootstrapServers": ["a:1"]}, "retention": {"classes": CLASSES}}
CLUSTER = parse(body("MessagingCluster", "demo", SPEC, namespace="kafka"))
ORDERS = TopicDescription(
    "orders", "id", (PartitionDescription(id=0, leader=0, leader_epoch=0, replicas=(0,), isr=(0,)),)
)
PROMISED = {"floors": [{"class": "legal", "atLeast": "1s", "keep": "2s"}]}


@pytest.mark.parametrize(
    ("asked", "of", "status", "outcome"),
    [
        ("1000", None, {}, "waits"),
        ("1000", "plain", {}, "waits"),
        ("1001", None, {}, "waits"),
        ("3000", None, {}, "waits"),
        (None, None, {}, "waits"),
        ("2000", None, PROMISED, "waits"),
        ("3001", None, {}, "is applied"),
        ("-1", None, {}, "is applied"),
        ("999", None, {}, "is refused"),
        ("1999", None, PROMISED, "is refused"),
        ("1000", "personal", {}, "is refused"),
    ],
)
def test_a_retention_between_the_own_and_the_longer_one_waits_for_the_consumers(asked, of, status, outcome):
    spec = {"config": {AGE: asked} if asked else {}, **({"retention": {"class": of}} if of else {})}
    found = parse(topic(**spec) | {"status": status})
    in_kafka = ObservedTopic(topic=ORDERS, config=settings(cleanup_policy="delete", retention_ms="3000"), written=True)
    overrides = [Override(found.key, settings(retention_ms="1000"))]
    plan = plan_with_constraints(found, found.spec, CLUSTER, in_kafka, overrides, [], resizes=True)
    assert plan.config == ({AGE: asked} if outcome == "is applied" else {})
    assert plan.refused == ({AGE} if outcome == "is refused" else set())


def test_a_spec_that_repeats_the_previous_default_needs_confirmation_to_end_the_longer_retention():
    found = parse(topic(config={AGE: "1000"}))
    in_kafka = ObservedTopic(topic=ORDERS, config=settings(retention_ms="3000"), written=True)
    overrides = [Override(found.key, {AGE: ConfigValue("1000", overridden=False)})]
    assert plan_with_constraints(found, found.spec, CLUSTER, in_kafka, overrides, [], resizes=True).refused == {AGE}


@pytest.mark.parametrize("has_turn", [False, True])
def test_a_topic_gets_more_replicas_only_when_it_is_its_turn(has_turn):
    found, brokers = parse(topic(replicas=2)), [Broker(number, "host", 9092) for number in range(2)]
    plan = plan_with_constraints(found, found.spec, CLUSTER, ObservedTopic(topic=ORDERS), [], brokers, resizes=has_turn)
    assert (plan.placements, plan.reassigning) == (({0: (0, 1)}, False) if has_turn else ({}, True))
