"""Partitions that aren't led by their preferred leader, and those among them that can return to it."""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from sluice.plan.kafka_types import TopicDescription, TopicPartition

_AUTOMATIC: Final = "auto.leader.rebalance.enable"
"""Kafka's own switch. If the user turns it off, Sluice doesn't move leaders either."""


@dataclass(frozen=True)
class Leadership:
    """The distribution of leaders, compared with the preferred leaders."""

    misplaced: Mapping[int, int] = field(default_factory=dict)
    """The number of partitions that each broker should lead and doesn't; 0 if it leads all of them."""
    electable: tuple[TopicPartition, ...] = ()
    """Partitions whose preferred leader is in sync and doesn't lead: an election moves them at once."""

    @property
    def restored(self) -> bool:
        """Whether every partition is led by its preferred leader."""
        return not any(self.misplaced.values())


def assess_leadership(topics: Iterable[TopicDescription]) -> Leadership:
    """Compare leaders with preferred leaders.

    A partition without a leader, or whose preferred leader isn't in sync, can't be moved without loss: it is left to
    Kafka, and to the next reconciliation.
    """
    misplaced: Counter[int] = Counter()
    electable = []
    for topic in topics:
        for partition in topic.partitions:
            if not partition.replicas:
                continue
            preferred = partition.replicas[0]
            wrong = partition.leader != preferred
            misplaced[preferred] += wrong
            if wrong and partition.leader is not None and preferred in partition.isr:
                electable.append(TopicPartition(topic.name, partition.id))
    return Leadership(dict(misplaced), tuple(electable))


def may_move_leaders(config: Mapping[str, str]) -> bool:
    """Whether a cluster's ``spec.config`` lets Kafka and Sluice return partitions to their preferred leaders."""
    return config.get(_AUTOMATIC, "true").strip().lower() != "false"


def find_awaited_leaders(topics: Iterable[TopicDescription]) -> set[int]:
    """The brokers that are in sync for a partition of which they are the preferred leader, and don't lead it yet."""
    return {
        partition.replicas[0]
        for topic in topics
        for partition in topic.partitions
        if partition.leader is not None and partition.leader != partition.replicas[0]
        if partition.replicas[0] in partition.isr
    }


def spread_leaders(topic: TopicDescription) -> dict[TopicPartition, tuple[int, ...]]:
    """Reorder a topic's replicas to spread preferred leaders, if a broker has replicas but is never first.

    This happens to Kafka's internal topics if they are created while a broker is down: it would never be a coordinator.
    Nothing is done while replicas are out of sync. The result doesn't depend on the present order, so it is stable.
    """
    partitions = topic.partitions
    if any(set(part.isr) != set(part.replicas) for part in partitions):
        return {}
    with_replicas = {broker for part in partitions for broker in part.replicas}
    preferred_leaders = {part.replicas[0] for part in partitions if part.replicas}
    if with_replicas <= preferred_leaders:
        return {}
    times_chosen: Counter[int] = Counter()
    orders = {}
    for part in partitions:
        chosen = min(part.replicas, key=lambda broker: (times_chosen[broker], broker))
        times_chosen[chosen] += 1
        order = (chosen, *(broker for broker in part.replicas if broker != chosen))
        if order != part.replicas:
            orders[TopicPartition(topic.name, part.id)] = order
    return orders
