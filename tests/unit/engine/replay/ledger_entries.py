"""Sample entries of the replay ledger."""

from datetime import UTC, datetime

from sluice.api.replay_plan import PartitionRange, ReplayPlan
from sluice.journal.ledger import LedgerEntry, LedgerState

KEY = "ns/job/v1/h/planned:run"


def entry(state: LedgerState, uid: str = "uid") -> LedgerEntry:
    plan = ReplayPlan(
        hash="h",
        planned_at=datetime(2026, 1, 1, tzinfo=UTC),
        source_topic_id="a",
        target_topic_id="b",
        offsets=10,
        partitions=[PartitionRange(partition=0, start=0, end=10, shard=0)],
    )
    return LedgerEntry(key=KEY, state=state, uid=uid, plan=plan, max_batch_bytes=5, at="2026")
