"""Records that outlived their retention on a standby while the primary was down, and that Kafka deletes afterwards."""

from collections.abc import Iterable, Mapping

from sluice.api.topic import CLEANUP_POLICY, RETENTION_MS
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.standby.record import StandbyTopic
from sluice.plan.text import name_items


def list_retention_cutoffs(
    topics: Iterable[StandbyTopic], defaults: Mapping[str, str], now_ms: int
) -> dict[TopicPartition, int]:
    """By partition, the time before which Kafka deletes records once the topic has its final settings."""
    cutoffs: dict[TopicPartition, int] = {}
    for topic in topics:
        config = {**defaults, **topic.config}
        retention = int(config.get(RETENTION_MS, -1))
        if not topic.is_journal and "delete" in config.get(CLEANUP_POLICY, "delete") and 0 <= retention < now_ms:
            cutoffs |= dict.fromkeys(topic.places, now_ms - retention)
    return cutoffs


def find_overdue_topics(
    kept_from: Mapping[TopicPartition, int | None],
    firsts: Mapping[TopicPartition, int],
    ends: Mapping[TopicPartition, int],
    groups: Iterable[Mapping[TopicPartition, int]],
) -> list[str]:
    """The topics that lose unread records, or all records of a partition.

    ``kept_from`` has the first offset within the retention, or None if there is none. ``ends`` are those of the
    records, without the workers' last transaction markers. Nearly every topic has some older records, because Kafka
    deletes whole segments, so these alone are no reason for a warning.
    """
    overdue = set()
    deleted_below = {}
    for place, offset in kept_from.items():
        end = ends.get(place, 0)
        deleted_below[place] = end if offset is None else min(offset, end)
        if firsts.get(place, end) < end and deleted_below[place] == end:
            overdue.add(place.topic)
    for offsets in groups:
        for place, committed in offsets.items():
            if committed < deleted_below.get(place, 0):
                overdue.add(place.topic)
    return sorted(overdue)


def describe_overdue_topics(names: list[str]) -> str:
    """The warning about the topics of `find_overdue_topics`."""
    return (
        f"{name_items('topic', names, 'have')} records that are older than {RETENTION_MS}. Kafka deletes these records"
        f" after the failover, even if no consumer group has read them. Raise {RETENTION_MS} immediately to keep"
        " them, or replay them from the archive"
    )
