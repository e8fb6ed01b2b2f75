"""Keeps a group from skipping records in restored topics, if its status didn't come along from the old cluster.

Only the old cluster's status knew which partitions were added after the group had started. In the new cluster, a
partition without an offset would look like a first start, and ``Latest`` would skip its records. So such partitions
count as added, which the status then remembers until they have offsets.
"""

from collections.abc import Collection, Mapping, Sequence

from sluice.api.choices import StartFrom
from sluice.api.objects import ConsumerGroup
from sluice.plan.group.start_positions import KnownTopics, partitions_of
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.restored_topics import RestoredTopics
from sluice.plan.text import describe_partitions


def may_skip_restored_records(group: ConsumerGroup, history: KnownTopics) -> bool:
    """Whether Sluice sees a group in this Kafka cluster for the first time, and its start position skips records."""
    return history == KnownTopics() and group.spec.start_position.from_ in (StartFrom.LATEST, StartFrom.TIME)


def add_restored_topics(
    history: KnownTopics,
    group: ConsumerGroup,
    topics: Mapping[str, TopicDescription],
    committed: Collection[TopicPartition],
    restored: RestoredTopics,
) -> KnownTopics:
    """The ``history`` of a group's topics, changed so that the group skips no records in restored partitions.

    A group starts at the first record in partitions that were added after its start. So for each restored topic, the
    result records the first partition without an offset as the number of partitions that the group knew.

    That is done only if the group has read the old cluster, which other offsets in the topic prove. Without any
    offsets, a start time still selects the same records as in the old cluster, but ``Latest`` is right only for a new
    group.
    """
    if not restored.new_ids or not may_skip_restored_records(group, history):
        return history
    would_skip = group.spec.start_position.from_ is StartFrom.LATEST and _existed_before(group, restored)
    partitions = {}
    for name in group.spec.topics:
        if name not in topics or not restored.previous_ids(topics[name].id):
            continue
        places = partitions_of([name], topics)
        missing = [place.partition for place in places if place not in committed]
        if missing and (would_skip or len(missing) < len(places)):
            partitions[name] = min(missing)
    return KnownTopics(partitions=partitions, restored=frozenset(partitions))


def _existed_before(group: ConsumerGroup, restored: RestoredTopics) -> bool:
    known_ids = (*group.status.topic_ids.values(), *group.status.unstarted_topic_ids.values())
    return restored.is_after(group.created) or any(map(restored.is_previous, known_ids))


def warn_of_restored_start(group: ConsumerGroup, places: Sequence[TopicPartition]) -> str:
    """The warning about restored partitions in which the group starts at the first record, whatever its spec says."""
    remedy = "" if group.spec.is_share else ". If the group doesn't need these records, rewind it"
    return (
        f"the group has no committed offset in {describe_partitions(places)} after the restore or promotion of this"
        f" cluster. With from: {group.spec.start_position.from_.value}, it could skip records that it hadn't read in"
        f" the old cluster, so Sluice starts it at the first record there{remedy}"
    )
