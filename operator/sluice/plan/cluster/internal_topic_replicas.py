"""Replication of the internal topics of Kafka and Sluice, such as ``__consumer_offsets``.

The replication factor is fixed when a topic is created. Unless it is raised later, a cluster that began with one broker
would lose these topics with that broker's disk.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from sluice.plan.cluster.broker_config import COPIES, WHOLE, static_defaults
from sluice.plan.kafka_types import Broker, ConfigValue, TopicDescription, TopicPartition
from sluice.plan.replicas.move_selection import Placements
from sluice.plan.replicas.replication_factor import place_replicas

MIN_ISR: Final = "min.insync.replicas"
_COPIES_KEY: Final = {
    "__consumer_offsets": "offsets.topic.replication.factor",
    "__remote_log_metadata": "rlmm.config.remote.log.metadata.topic.replication.factor",
    "__share_group_state": "share.coordinator.state.topic.replication.factor",
    "__transaction_state": "transaction.state.log.replication.factor",
}
"""Setting by which Kafka creates each topic."""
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
    most = min(OWN_COPIES, brokers)
    by_topic = dict.fromkeys(own, ReplicaCounts(most, max(1, most - 1)))
    ours = {_COPIES_KEY["__remote_log_metadata"]: str(most), **static_defaults(brokers)}
    settings = ours | {key: value.strip() for key, value in config.items()}
    for name, key in _COPIES_KEY.items():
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
