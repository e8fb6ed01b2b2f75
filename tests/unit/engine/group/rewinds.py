"""Rewinds that the scan of a group hasn't seen yet."""

from collections.abc import Mapping
from typing import Any

from harness.simulated_engine.world import World
from sluice.journal.rewind_ledger import RewindEntry, RewindState
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.rewind.new_group_offsets import PositionMove, RewindPlan
from sluice.plan.times import format_time
from tests.unit.engine.group.groups import add_to_ledger


def add_rewind(world: World, to: Mapping[TopicPartition, int], state: str = "completed", **other: Any) -> None:
    """Enter a Rewind that no scan has seen."""
    moves = tuple(PositionMove(place, 0, offset) for place, offset in to.items())
    plan = RewindPlan(
        group=other.get("group", "g"),
        planned_at=world.now,
        snapshot="s",
        moves=moves,
        topic_ids={"a": other.get("topic_id", world.kafka.topics["a"].id)},
    )
    entry = RewindEntry(
        key="ns/r", state=RewindState(state), uid="2", plan=plan, at=other.get("at", format_time(world.now))
    )
    add_to_ledger(world, f"{state}:ns/r", entry.to_json())
