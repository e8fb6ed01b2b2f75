"""Reads where the partitions of many topics begin and end, each topic with its own error."""

from collections.abc import Mapping
from functools import partial

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.offsets import Topics
from sluice.kafka.errors import ResultsByKey
from sluice.kafka.time_lookup import look_up_times
from sluice.plan.group.lag import PartitionEnds
from sluice.plan.kafka_types import TopicPartition

EndsOfTopics = Mapping[str, Mapping[TopicPartition, PartitionEnds]]


async def read_ends(admin: KafkaAdmin, topics: Topics) -> ResultsByKey[str, dict[TopicPartition, PartitionEnds]]:
    """First and end offsets of all partitions."""
    places = [TopicPartition(name, part.id) for name, topic in topics.items() for part in topic.partitions]
    starts, ends = await admin.each_earliest_offset(places, topics), await admin.each_latest_offset(places, topics)
    both = {
        place: PartitionEnds(start, ends.found[place]) for place, start in starts.found.items() if place in ends.found
    }
    return group_answers_by_topic(ResultsByKey(both, starts.errors | ends.errors))


async def read_offsets_by_age(
    admin: KafkaAdmin, times_ms: Mapping[str, int], ends: EndsOfTopics, topics: Topics, *, count_undated: bool = False
) -> ResultsByKey[str, dict[TopicPartition, int]]:
    """For each partition, the offset before which all dated records are older than its topic's time in ``times_ms``.

    It may be too early: commit markers count as records. Records without a timestamp may lie before it, so a deletion
    also needs `find_deletion_limits`. A partition without any timestamp gets its start, or with ``count_undated`` its
    end. ``ends`` have to be read before, so that records written meanwhile are behind them.
    """
    partition_ends = {place: bounds for name in times_ms for place, bounds in ends[name].items()}
    times = {place: times_ms[place.topic] for place in partition_ends}
    # No batch has to be read, because a partition that seems to have no timestamps gets the cautious result below.
    lookups = await look_up_times(partial(admin.each_offset, topics=topics), times, read_at=None)
    offsets = {}
    for place, lookup in lookups.found.items():
        start, end = partition_ends[place]
        if lookup.offset is None:
            offsets[place] = end if lookup.has_timestamps or count_undated else start
        else:
            offsets[place] = max(start, min(lookup.offset, end))
    return group_answers_by_topic(ResultsByKey(offsets, lookups.errors))


async def read_first_dated(admin: KafkaAdmin, topics: Topics) -> ResultsByKey[str, dict[TopicPartition, int]]:
    """The first offset with a timestamp, in the partitions where Kafka finds one."""
    places = [TopicPartition(name, part.id) for name, topic in topics.items() for part in topic.partitions]
    answers = await admin.each_offset(dict.fromkeys(places, 0), topics=topics)
    offsets = {place: at.offset for place, at in answers.found.items() if at.offset is not None}
    return group_answers_by_topic(ResultsByKey(offsets, answers.errors))


def group_answers_by_topic[T](answers: ResultsByKey[TopicPartition, T]) -> ResultsByKey[str, dict[TopicPartition, T]]:
    """Answers by topic; a topic has the error of any of its partitions."""
    grouped: ResultsByKey[str, dict[TopicPartition, T]] = ResultsByKey(
        errors={place.topic: error for place, error in answers.errors.items()}
    )
    for place, value in answers.found.items():
        if place.topic not in grouped.errors:
            grouped.found.setdefault(place.topic, {})[place] = value
    return grouped
