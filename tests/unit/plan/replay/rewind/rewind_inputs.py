"""Specs and observed groups, as the input of a Rewind's plan."""

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from sluice.api.replay import ReplayJobSpec
from sluice.api.replay_rewind import Rewind
from sluice.plan.group.snapshot import Snapshot
from sluice.plan.kafka_types import GroupDescription, PartitionDescription, TopicDescription, TopicPartition
from sluice.plan.records.offset_at_time import TimeStart
from sluice.plan.replay.rewind.new_group_offsets import PartitionBounds, RewindInput, RewindPlan, plan_rewind

NOW = datetime(2026, 11, 24, 12, tzinfo=UTC)
KEPT = PartitionBounds(start=100, stable=900, latest=950, at_time=TimeStart(300))


def place(number: int, topic: str = "orders") -> TopicPartition:
    return TopicPartition(topic, number)


def rewind(to: Mapping[str, Any], *topics: Mapping[str, Any], **values: Any) -> Rewind:
    return Rewind.model_validate({"group": "billing", "topics": topics, "to": to, **values})


def topic(name: str, partitions: int, id_: str | None = None) -> TopicDescription:
    parts = tuple(
        PartitionDescription(id=n, leader=0, leader_epoch=0, replicas=(0,), isr=(0,)) for n in range(partitions)
    )
    return TopicDescription(name, id_ or f"id-{name}", parts)


def make_input(
    positions: Mapping[TopicPartition, int],
    bounds: PartitionBounds | Mapping[TopicPartition, PartitionBounds] = KEPT,
    *,
    snapshot: Snapshot | None = None,
    kind: str = "consumer",
    topics: Mapping[str, TopicDescription] | None = None,
) -> RewindInput:
    known = {"orders": topic("orders", 4)} if topics is None else topics
    everything = [place(n, name) for name, found in known.items() for n in range(len(found.partitions))]
    each = dict.fromkeys(everything, bounds) if isinstance(bounds, PartitionBounds) else bounds
    return RewindInput(
        group=GroupDescription("billing", "Empty", kind, 0),
        members=(),
        positions=positions,
        topics=known,
        bounds=each,
        snapshot=snapshot,
    )


def plan_of(asked: Rewind, seen: RewindInput) -> RewindPlan:
    planned = plan_rewind(asked, "job", seen, NOW)
    assert planned.plan is not None, planned.refusal
    return planned.plan


def spec(to: Mapping[str, Any], **values: Any) -> ReplayJobSpec:
    body = {"clusterRef": {"name": "demo"}, "mode": "Rewind", "rewind": {"group": "billing", "to": to, **values}}
    return ReplayJobSpec.model_validate(body)
