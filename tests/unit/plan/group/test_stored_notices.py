"""Notices that a newer replica of the operator has written during an upgrade."""

from sluice.plan.group.offset_notices import stored_notices
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.text import describe_partitions


def test_fields_and_reasons_of_a_later_release_are_passed_over():
    lost = {"reason": "OffsetsLost", "at": "2026-11-24T10:00:00Z", "message": "they have expired", "loss": True}
    body = {"status": {"notices": [lost | {"partitions": 3}, lost | {"reason": "SomethingNew"}]}}
    assert [one.manifest() for one in stored_notices(body)] == [lost]


def test_a_long_list_of_partitions_hides_no_topic():
    places = [TopicPartition("a", number) for number in range(6)]
    assert describe_partitions(places) == "a-0, a-1, a-2, a-3, a-4 and 1 more"
    assert describe_partitions([*places, TopicPartition("b", 3)]).endswith("a-4 and 2 more (also in topic b)")
