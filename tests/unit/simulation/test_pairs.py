"""The measure of features that have met on one topic."""

from harness.simulation.coverage.pairs import PairRecorder, list_features, list_pairs
from harness.simulation.history import story
from harness.simulation.subjects.topics import to_topic_key
from sluice.api.objects import KINDS, Key


def test_features_are_the_kinds_the_modes_and_the_fields_of_topics_and_groups():
    features = list_features()
    assert {*KINDS, "ReplayJob.mode=Rewind", "Topic.residency", "ConsumerGroup.deadLetters"} <= set(features)
    assert "User.acls" not in features
    assert len(list_pairs()) == len(features) * (len(features) - 1) // 2


def test_features_meet_only_on_the_same_topic_and_at_the_same_time():
    with story("retention", 1, [PairRecorder]) as simulation:
        pairs = simulation.pair_recorder.pairs
        simulation.edit(to_topic_key("customers"), {"delivery": "AtMostOnce"})
        simulation.retention.hold(name="orders", days=None)
        simulation.retention.release(hold="case-0")
        assert simulation.get(Key("RetentionHold", "kafka", "case-0"))
        simulation.edit(to_topic_key("orders"), {"partitioner": "Murmur2"})
        assert {("RetentionHold", "Topic.config"), ("Topic.config", "Topic.delivery")} <= pairs <= set(list_pairs())
        assert ("RetentionHold", "Topic.delivery") not in pairs
        assert ("RetentionHold", "Topic.partitioner") not in pairs
        assert ("RetentionHold", "Topic.deletionPolicy") not in pairs  # the API server has filled in its default


def test_a_deleted_topic_carries_the_fields_of_its_previous_topic():
    with story("retention", 1, [PairRecorder]) as simulation:
        simulation.retention.allow_deletion(name="orders", window="3d")
        simulation.retention.delete(name="orders", with_group=False)
        simulation.retention.hold(name="orders", days=None)
        pairs = simulation.pair_recorder.pairs
        assert {("DeletedTopic", "RetentionHold"), ("RetentionHold", "Topic.deletionWindow")} <= pairs
        assert ("RetentionHold", "Topic") not in pairs
