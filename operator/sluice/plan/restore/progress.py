"""Calculates a restore's progress from its workers' positions, and at the end the groups' translated offsets."""

from collections.abc import Collection, Iterable, Mapping
from datetime import datetime
from typing import Final

from sluice.api.replay_plan import ReplayPlan
from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.plan.archive.commits import PartitionId
from sluice.plan.kafka_types import ProducerState, TopicPartition
from sluice.plan.replay.position.source_target_offset_mapping import choose_bookmarks, translate_bookmark
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.restored_topics import RestoredTopics
from sluice.plan.times import format_ms

Positions = Mapping[TopicPartition, CommittedPosition]
_TOPIC_IDS: Final = ("sourceTopicId", "sourceId", "originId", "targetTopicId", "targetId", "deadLetterTopicId")


def list_bookmarks(plan: RestorePlan) -> dict[TopicPartition, tuple[int, ...]]:
    """The bookmarks of each partition with records. Its start is always one, so that its end is known too."""
    offsets = plan.list_group_offsets()
    return {place: choose_bookmarks({start, *offsets.get(place, ())}) for place, (start, _) in plan.ranges.items()}


def measure_percent(plan: RestorePlan, positions: Positions) -> int:
    """The share of the planned offsets that is restored; 100 only if all are."""
    ranges = plan.ranges
    whole = sum(end - start for start, end in ranges.values())
    done = sum(min(positions[at].offset, end) - start for at, (start, end) in ranges.items() if at in positions)
    return done * 100 // whole if whole else 100


def count_records(plan: RestorePlan, positions: Positions) -> int:
    """The number of restored records in the topics that the plan tells of, so without those of Sluice's journal."""
    journal = {topic.name for topic in plan.topics if topic.is_journal}
    return sum(position.counts.records for at, position in positions.items() if at.topic not in journal)


def count_bytes(plan: RestorePlan, positions: Positions) -> int:
    """The bytes of the records that `count_records` counts."""
    journal = {topic.name for topic in plan.topics if topic.is_journal}
    return sum(position.counts.bytes for at, position in positions.items() if at.topic not in journal)


def translate_groups(
    plan: RestorePlan, positions: Positions, topics: Collection[str]
) -> dict[str, dict[TopicPartition, int]]:
    """Each group's offsets in the restored ``topics``: of the first restored record at or after its previous offset."""
    bookmarks = list_bookmarks(plan)

    def translate(place: TopicPartition, offset: int) -> int:
        if place not in bookmarks or place not in positions:
            return 0
        return translate_bookmark(bookmarks[place], positions[place].bookmarks, offset) or 0

    groups = {
        group: {
            TopicPartition(topic, number): translate(TopicPartition(topic, number), offset)
            for topic, by_partition in by_topic.items()
            if topic in topics
            for number, offset in by_partition.items()
        }
        for group, by_topic in plan.groups.items()
    }
    return {group: offsets for group, offsets in groups.items() if offsets}


def list_group_metadata(plan: RestorePlan) -> dict[str, dict[TopicPartition, str]]:
    """The metadata that each group gets with its offsets."""
    return {
        group: {
            TopicPartition(topic, number): text for topic, texts in by_topic.items() for number, text in texts.items()
        }
        for group, by_topic in plan.streams_metadata.items()
    }


def list_restored_topics(plan: RestorePlan, topic_ids: Mapping[str, str], status: RestoreStatus) -> RestoredTopics:
    """The topics of a restore's plan that have got the ``topic_ids``, which are by name."""
    restored = [topic for topic in plan.topics if topic.name in topic_ids]
    # The time is set only if the ledger is newer: for an older restore point, or one with held-back partitions.
    point = status.point_time if plan.commit != plan.newest_commit else None
    point = point if plan.held_back_ms is None else format_ms(plan.held_back_ms)
    return RestoredTopics(
        {previous: topic_ids[topic.name] for topic in restored for previous in topic.previous_ids},
        datetime.fromisoformat(status.completion_time) if status.completion_time else None,
        datetime.fromisoformat(point) if point else None,
        status.phase is RestorePhase.COMPLETED,
    )


def has_other_producer(producers: Iterable[ProducerState], others: Collection[int]) -> bool:
    """Whether a partition has a producer without transactions, or one of the transactional ``others``."""
    return any(p.producer_id in others or (p.coordinator_epoch < 0 and p.transaction_start is None) for p in producers)


def move_replay_plan(plan: ReplayPlan, new_ids: Mapping[str, str], ends: Mapping[PartitionId, int]) -> ReplayPlan:
    """The plan of an earlier replay in the new Kafka, whose topics have the ``new_ids``.

    Restored sources have other offsets, so a range becomes all that is restored: ``ends`` are by previous topic id.
    """
    moved = plan.manifest()
    sources = {topic.source: topic.source_id for topic in plan.topics or ()} or {"": plan.source_topic_id}
    for span in moved.get("partitions", ()):
        if (source := sources[span.get("topic", "")]) in new_ids:
            end = ends.get(PartitionId(source, span["partition"]), 0)
            span.update(start=0, end=end if span["start"] < span["end"] else 0)
            moved.pop("gaps", None)
    for part in (moved, *moved.get("topics", ()), *moved.get("destinations", ())):
        part.update({name: new_ids[part[name]] for name in _TOPIC_IDS if part.get(name) in new_ids})
    return ReplayPlan.model_validate(moved)
