"""Replication lag: the number of records by which a follower's log is shorter than its leader's.

Only replicas that are out of sync are measured. The others have every record that consumers can read.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import Final, NamedTuple

from sluice.plan.kafka_types import TopicDescription, TopicPartition

TOPICS_PER_BROKER: Final = 100
"""Most topics whose lag is reported for a broker. After a restart, thousands may lag."""


class LaggingReplica(NamedTuple):
    """A replica on ``broker`` that isn't in sync with its ``leader``."""

    partition: TopicPartition
    broker: int
    leader: int


def find_lagging_replicas(topics: Iterable[TopicDescription], serving: Collection[int]) -> list[LaggingReplica]:
    """Out-of-sync replicas whose broker and leader are ``serving``, including those that a reassignment adds."""
    return [
        LaggingReplica(TopicPartition(topic.name, partition.id), broker, partition.leader)
        for topic in topics
        for partition in topic.partitions
        if len(partition.isr) < len(partition.replicas) and partition.leader is not None and partition.leader in serving
        for broker in partition.replicas
        if broker in serving and broker not in partition.isr
    ]


def logs_to_compare(lagging: Iterable[LaggingReplica]) -> dict[int, set[TopicPartition]]:
    """The partitions whose log end each broker has to report, as follower or as leader."""
    logs: dict[int, set[TopicPartition]] = defaultdict(set)
    for partition, broker, leader in lagging:
        logs[broker].add(partition)
        logs[leader].add(partition)
    return logs


def largest_lags(
    lagging: Iterable[LaggingReplica], ends: Mapping[int, Mapping[TopicPartition, int]]
) -> dict[tuple[int, str], int]:
    """The largest lag among a topic's partitions, by broker and topic. Lags that are 0 or unknown are left out.

    Each broker has at most `TOPICS_PER_BROKER` entries, those with the largest lags.

    Args:
        ends: log end offsets, by the broker that has reported them.
    """
    largest: dict[int, Counter[str]] = defaultdict(Counter)
    for partition, broker, leader in lagging:
        follower_end, leader_end = ends.get(broker, {}).get(partition), ends.get(leader, {}).get(partition)
        if (
            follower_end is not None
            and leader_end is not None
            and leader_end - follower_end > largest[broker][partition.topic]
        ):
            largest[broker][partition.topic] = leader_end - follower_end
    return {
        (broker, topic): lag for broker, lags in largest.items() for topic, lag in lags.most_common(TOPICS_PER_BROKER)
    }


def total_lags(lagging: Iterable[LaggingReplica], ends: Mapping[int, Mapping[TopicPartition, int]]) -> dict[int, int]:
    """The sum of the known lags of each broker's replicas. ``ends``: as for `largest_lags`."""
    totals: Counter[int] = Counter()
    for partition, broker, leader in lagging:
        follower_end = ends.get(broker, {}).get(partition)
        leader_end = ends.get(leader, {}).get(partition)
        if follower_end is not None and leader_end is not None:
            totals[broker] += max(0, leader_end - follower_end)
    return dict(totals)
