"""A standby's record, its workers' positions and the primary's restore points. Topic ids are made of the names."""

from sluice.plan.archive.commits import ArchiveCommit, PartitionId, RestorePoint, TopicAtPoint
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.restore_stall_reason import RestoreNote
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.standby.record import PartitionFill, StandbyRecord, StandbyTopic

COMPACTED = {"cleanup.policy": "compact"}
FILL = PartitionFill(start=10, end=20, commit=5, shard=0)
FIRST, SECOND, THIRD = (TopicPartition("orders", number) for number in range(3))
FIRST_ID, SECOND_ID, THIRD_ID = (PartitionId("orders-id", number) for number in range(3))


def make_topic(name="orders", partitions=2, **fields):
    usual = {"source_id": f"{name}-id", "target_id": f"{name}-copy", "replicas": 3, "config": {}, "erasures": 0}
    return StandbyTopic(name=name, **usual | {"is_journal": False, "fills": (FILL,) * partitions} | fields)


def make_record(*topics):
    return StandbyRecord(
        archive="main",
        archive_id="archive",
        timeline=1,
        primary_kafka_id="east",
        kafka_id="west",
        parallelism=1,
        start_time="2026-11-24T00:00:00Z",
        approval=None,
        topics={topic.name: topic for topic in topics},
    )


def make_position(**note):
    return CommittedPosition(offset=20, note=RestoreNote(**note))


def make_archived(name="orders", starts=(10, 10), **fields):
    usual = {"topic_id": f"{name}-id", "replicas": 3, "config": {}, "ends": [50] * len(starts)}
    return TopicAtPoint(name=name, starts=starts, **usual | fields)


def make_point(*topics, time_ms=1000, groups=None, **fields):
    return RestorePoint(time_ms=time_ms, topics=topics, groups=groups or {}, **fields)


def make_commit(number=9, **fields):
    return ArchiveCommit(number=number, previous="", writer="writer", time_ms=0, timeline=1, kafka_id="east", **fields)
