"""The plan of a Redrive, and its handled offsets and counts after a filter has left two dead letters out."""

from datetime import UTC, datetime

from sluice.api.replay_plan import PartitionRange, ReplayPlan
from sluice.api.replay_redrive import Destination
from sluice.plan.offset_ranges import OffsetRanges
from sluice.plan.replay.position.handled_offsets import HandledOffsets
from sluice.plan.replay.position.offset_metadata import Counts

NOW = datetime(2026, 11, 24, tzinfo=UTC)
SOME = HandledOffsets(14, OffsetRanges.parse("0-3,5-8,10-13"))
SENT = Counts(records=12, bytes=900, filtered=2)


def make_plan(*ends):
    return ReplayPlan(
        hash="h",
        planned_at=NOW,
        source_topic_id="dlq",
        target_topic_id="",
        destinations=[Destination(origin="orders", target="orders", target_id="t", partitions=1)],
        offsets=sum(ends),
        partitions=[PartitionRange(partition=number, start=0, end=end, shard=0) for number, end in enumerate(ends)],
    )
