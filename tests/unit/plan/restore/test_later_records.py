"""A restore's advice about records that were archived after its restore point."""

from __future__ import annotations

from sluice.plan.archive.commits import RestorePoint, TopicAtPoint
from sluice.plan.restore.frozen_plan import NumberedPoint, TopicCoverage, make_restore_plan


def test_a_restore_suggests_a_replay_of_later_records_but_not_of_later_state():
    topics = [TopicAtPoint("a", "orders", 1, {}, [0], [1]), TopicAtPoint("b", "progress", 1, {}, [0], [1])]
    point = NumberedPoint(1, RestorePoint(0, topics, {}, connect_offsets=frozenset({"b"})))
    coverage = {"a": TopicCoverage(later=2), "b": TopicCoverage(later=5)}
    warnings = make_restore_plan("archive", "kafka", 1, point, point, (), coverage, {}, ()).warnings
    (replay,) = [warning for warning in warnings if "replay them" in warning]
    assert "2 offsets of topic orders after" in replay
    assert "progress" not in replay
    (state,) = [warning for warning in warnings if "Don't replay" in warning]
    assert "later records of topic progress" in state
