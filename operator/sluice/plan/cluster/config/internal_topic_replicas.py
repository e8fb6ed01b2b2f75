"""Replication of the internal topics of Kafka and Sluice, such as ``__consumer_offsets``.

The replication factor is fixed when a topic is created. Unless it is raised later, a cluster that began with one broker
would lose these topics with that broker's disk. Unless it is lowered, a cluster could never shrink below three brokers,
because these topics have no Topic objects.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from sluice.plan.cluster.config.broker_config import COPIES, WHOLE, static_defaults
from sluice.plan.kafka_types import Broker, ConfigValue, PartitionDescription, TopicDescription, TopicPartition
from sluice.plan.replicas.move_selection import Placements
from sluice.plan.replicas.replica_surplus import KAFKA_TOPICS
from sluice.plan.replicas.replication_factor import Placement, place_replicas
from sluice.plan.topic.min_isr_changes import MIN_ISR

OWN_COPIES: Final = 3
"""Copies of a topic that Sluice creates for itself, if there are so many brokers."""


@dataclass(frozen=True)
class ReplicaCounts:
    """An internal topic's wanted replication factor. ``in_sync``: its min ISR, if the topic sets one itself."""

    replicas: int
    in_sync: int | None


def wanted_copies(config: Mapping[str, str], brokers: int, own: Iterable[str]) -> dict[str, ReplicaCounts]:
    """The replication settings that each internal topic would be created with now, by topic name.

    Args:
        config: the cluster's ``spec.config``.
        brokers: number of brokers that the spec asks for.
        own: names of topics that Sluice creates for itself.
    """
    own_factor = min(OWN_COPIES, brokers)
    by_topic = dict.fromkeys(own, ReplicaCounts(own_factor, max(1, own_factor - 1)))
    defaults = {KAFKA_TOPICS["__remote_log_metadata"]: str(own_factor), **static_defaults(brokers)}
    settings = defaults | {key: value.strip() for key, value in config.items()}
    # `key` is the broker setting for the topic's replication factor, and `COPIES` gives the one for its minimum ISR.
    for name, key in KAFKA_TOPICS.items():
        in_sync = settings.get(COPIES.get(key, ""), "")
        if WHOLE.fullmatch(settings[key]):
            by_topic[name] = ReplicaCounts(int(settings[key]), int(in_sync) if WHOLE.fullmatch(in_sync) else None)
    return by_topic


def plan_more_replicas(
    topics: Mapping[str, TopicDescription], wanted: Mapping[str, ReplicaCounts], brokers: Sequence[Broker]
) -> Placements:
    """New replica lists for partitions with too few replicas. No replica is removed or moved.

    ``brokers``: the brokers that can take replicas. A topic waits until there are enough of them.
    """
    return {
        TopicPartition(name, part.id): placed[part.id]
        for name, copies in wanted.items()
        if name in topics and copies.replicas <= len(brokers)
        for placed in [place_replicas(topics[name].partitions, copies.replicas, brokers)]
        for part in topics[name].partitions
        if len(part.replicas) < copies.replicas
    }


def is_fully_replicated(topics: Mapping[str, TopicDescription], wanted: Mapping[str, ReplicaCounts]) -> bool:
    """Whether every partition of the ``wanted`` topics has its wanted number of in-sync replicas."""
    return all(
        len(part.isr) >= copies.replicas
        for name, copies in wanted.items()
        if name in topics
        for part in topics[name].partitions
    )


def plan_min_insync(
    configs: Mapping[str, Mapping[str, ConfigValue]], wanted: Mapping[str, ReplicaCounts]
) -> dict[str, dict[str, str]]:
    """Config changes that raise internal topics' own ``min.insync.replicas`` to the wanted value, by topic."""
    return {
        name: {MIN_ISR: str(copies.in_sync)}
        for name, copies in wanted.items()
        if copies.in_sync is not None
        and (min_isr := configs.get(name, {}).get(MIN_ISR)) is not None
        and min_isr.overridden
        and int(min_isr.value or 1) < copies.in_sync
    }


def plan_fewer_replicas(
    topics: Mapping[str, TopicDescription], wanted: Mapping[str, ReplicaCounts], brokers: int, leaving: Collection[int]
) -> Placements:
    """New replica lists for the internal topics that have more replicas than the spec has ``brokers``.

    Nothing changes while another topic has too many replicas, since the ``leaving`` brokers then stay anyway.
    """
    surplus = [topic for topic in topics.values() if topic.replication_factor > brokers]
    if not all(topic.name in wanted and wanted[topic.name].replicas <= brokers for topic in surplus):
        return {}
    moves = {}
    for topic in surplus:
        for partition in topic.partitions:
            if len(partition.replicas) > brokers and len(partition.isr) >= brokers:
                moves[TopicPartition(topic.name, partition.id)] = _keep_replicas(partition, brokers, leaving)
    return moves


def _keep_replicas(partition: PartitionDescription, count: int, leaving: Collection[int]) -> Placement:
    """So many of a partition's in-sync replicas, preferably those on brokers that stay."""
    in_sync = [broker for broker in partition.replicas if broker in partition.isr]
    kept = sorted(in_sync, key=lambda broker: broker in leaving)[:count]
    return tuple(broker for broker in in_sync if broker in kept)


def plan_lower_min_insync(
    configs: Mapping[str, Mapping[str, ConfigValue]], wanted: Mapping[str, ReplicaCounts]
) -> dict[str, dict[str, str]]:
    """Config changes that lower internal topics' own ``min.insync.replicas`` to the wanted value, by topic."""
    changes = {}
    for name, values in configs.items():
        in_sync = wanted[name].in_sync
        present = values.get(MIN_ISR)
        if in_sync is not None and present is not None and present.overridden and int(present.value or 1) > in_sync:
            changes[name] = {MIN_ISR: str(in_sync)}
    return changes
