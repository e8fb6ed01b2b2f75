"""Specs and observed topics, as the input of a replay's plan."""

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from sluice.api.replay import ReplayJobSpec
from sluice.plan.kafka_types import PartitionDescription, TopicDescription
from sluice.plan.replay.planning.frozen_plan import PlanResult
from sluice.plan.replay.planning.plan_input import PlanInput, SourcePartition
from sluice.plan.replay.planning.range_end import RangeTail

NOW = datetime(2026, 11, 24, 12, tzinfo=UTC)


def spec(range_: Mapping[str, Any] | None = None, **values: Any) -> ReplayJobSpec:
    return ReplayJobSpec.model_validate(
        {
            "clusterRef": {"name": "demo"},
            "source": {"topic": "source", "range": range_ or {}},
            "target": {"topic": "target"},
            **values,
        }
    )


def topic(name: str, partitions: int) -> TopicDescription:
    return TopicDescription(
        name,
        f"id-{name}",
        tuple(PartitionDescription(id=n, leader=0, leader_epoch=0, replicas=(0,), isr=(0,)) for n in range(partitions)),
    )


def make_input(*partitions: SourcePartition, target_partitions: int | None = None, **config: str) -> PlanInput:
    count = len(partitions)
    return PlanInput(
        source=topic("source", count),
        target=topic("target", count if target_partitions is None else target_partitions),
        partitions=dict(enumerate(partitions)),
        target_config={key.replace("_", "."): value for key, value in config.items()},
    )


def ranges(planned: PlanResult) -> list[tuple[int, int]]:
    assert planned.plan is not None, planned.refusal
    return [(p.start, p.end) for p in planned.plan.partitions]


KEPT = SourcePartition(earliest=100, stable=900, latest=900, from_time=300, tail=RangeTail(700))
