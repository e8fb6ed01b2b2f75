"""The plan and the progress of a replay that has finished."""

from typing import Any

from sluice.api.replay_plan import PartitionRange, ReplayPlan
from sluice.api.replay_progress import ReplayProgress


def plan(offsets: int = 10, unread_from: int | None = None, **values: Any) -> ReplayPlan:
    partition = PartitionRange(partition=0, start=0, end=offsets, shard=0, unread_from=unread_from)
    said = {"hash": "h", "planned_at": "2026-11-24T12:00:00Z", "source_topic_id": "a", "target_topic_id": "b"}
    return ReplayPlan.model_validate({**said, "offsets": offsets, "partitions": [partition], **values})


def progress(records: int, **counts: Any) -> ReplayProgress:
    return ReplayProgress(offsets_done=10, percent=100, records=records, bytes=0, records_per_second=0, **counts)
