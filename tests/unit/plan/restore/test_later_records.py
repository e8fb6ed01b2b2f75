"""A restore's advice about records that were archived after its restore point."""

from sluice.plan.archive.commits import RestorePoint, TopicAtPoint
from sluice.plan.restore.frozen_plan import NumberedPoint, TopicCoverage, make_restore_plan


def test_a_restore_suggests_a_replay_of_later_records_but_not_of_later_state():
    topics = [
        TopicAtPoint(topic_id="a", name="orders", replicas=1, config={}, starts=[0], ends=[1]),
        TopicAtPoint(topic_id="b", name="progress", replicas=1, config={}, starts=[0], ends=[1]),
    ]
    point = NumberedPoint(1, RestorePoint(time_ms=0, topics=topics, groups={}, connect_offsets=frozenset({"b"})))
    coverage = {"a": TopicCoverage(later=2), "b": TopicCoverage(later=5)}
    warnings = make_restore_plan("archive", "kafka", 1, point, point, (), coverage, {}, ()).warnings
    (replay,) = [warning for warning in warnings if "replay them" in warning]
    assert "2 offsets of topic orders after" in replay
    assert "progress" not in replay
    (state,) = [warning for warning in warnings if "Don't replay" in warning]
    assert "later records of topic progress" in state
