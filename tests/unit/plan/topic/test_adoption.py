"""Whether Sluice created a topic, and so may delete it."""

from dataclasses import replace

import pytest

from sluice.api.objects import parse
from sluice.api.topic import TopicStatus
from sluice.plan.kafka_types import PartitionDescription, TopicDescription
from sluice.plan.topic.adoption import (
    CREATING,
    TopicSize,
    creation_request,
    explain_protected_topic,
    has_open_creation,
    previous_size,
    topic_origin,
)
from sluice.plan.topic.deletion import TopicInKafka, explain_kept_topic
from tests.unit.plan.stored_objects import topic

PARTITION = PartitionDescription(id=0, leader=0, leader_epoch=0, replicas=(0, 1), isr=(0, 1))
FOUND = TopicDescription("orders", "id", (PARTITION,))
FIRST_REQUEST = "1 partitions with 2 replicas for orders"
CREATED = {"topicName": "orders", "topicId": "id", "origin": "Created"}


def make_topic(status, request=None, **spec):
    return replace(parse(topic(**spec) | {"status": status}), annotations={CREATING: request} if request else {})


@pytest.mark.parametrize(
    ("status", "request_"),
    [
        ({}, FIRST_REQUEST),
        ({"topicName": "orders"}, f"{FIRST_REQUEST}, instead of orders"),
        ({"topicName": "orders", "topicId": "old"}, f"{FIRST_REQUEST}, instead of old"),
    ],
)
def test_a_stored_request_is_open_until_the_status_has_its_topic(status, request_):
    assert creation_request(make_topic(status), TopicSize(1, 2)) == request_
    assert has_open_creation(make_topic(status, request_))
    assert topic_origin(make_topic(status, request_), FOUND) == "Created"
    assert not has_open_creation(make_topic(CREATED, request_))
    assert not has_open_creation(make_topic(status))


@pytest.mark.parametrize(
    ("status", "request_", "topic_id", "origin"),
    [
        (CREATED, None, "id", "Created"),
        (CREATED, FIRST_REQUEST, "new", "Adopted"),
        ({"topicName": "orders", "origin": "Created"}, None, "", "Created"),
        ({"topicName": "orders", "topicId": "id"}, None, "id", None),
        ({}, None, "", "Adopted"),
        ({}, "1 partitions with 3 replicas for orders", "id", "Adopted"),
    ],
)
def test_a_topic_is_protected_unless_sluice_is_known_to_have_created_it(status, request_, topic_id, origin):
    found = replace(FOUND, id=topic_id)
    assert topic_origin(make_topic(status, request_), found) == origin
    assert (explain_protected_topic(make_topic(status, request_), found) is None) is (origin == "Created")


@pytest.mark.parametrize(("confirmed", "is_protected"), [("id", False), ("other", True)])
def test_only_its_own_id_confirms_the_removal_of_a_topic(confirmed, is_protected):
    assert bool(explain_protected_topic(make_topic({}, allowRemovalOf=confirmed), FOUND)) is is_protected


@pytest.mark.parametrize("changes", [{"internal": True}, {"name": "sluice-audit"}])
def test_not_even_a_confirmation_deletes_a_topic_of_kafka_or_sluice(changes):
    confirmed = make_topic(CREATED, deletionPolicy="Delete", allowRemovalOf="id")
    assert explain_kept_topic(
        confirmed, allowed=True, successor=None, seen=TopicInKafka(replace(FOUND, **changes), None)
    )


def test_the_previous_size_needs_both_numbers():
    assert previous_size(TopicStatus(partitions=6, replicas=2)) == TopicSize(partitions=6, replicas=2)
    assert previous_size(TopicStatus(partitions=6)) is previous_size(TopicStatus(replicas=2)) is None
