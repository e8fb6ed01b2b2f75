"""Brokers and the placement of replicas on them, before and after moves."""

from collections import Counter
from collections.abc import Mapping, Sequence

from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas.move_selection import PlacedPartition, PlacementBrokers, ReplicaMoves

MANY = 10_000


def partitions(*replicas: tuple[int, ...], topic: str = "orders") -> list[PlacedPartition]:
    return [PlacedPartition(TopicPartition(topic, number), found) for number, found in enumerate(replicas)]


def brokers(staying: int, *away: int, racks: str = "", **more: object) -> PlacementBrokers:
    """So many brokers from 0 on; ``racks`` has a letter for each, those that go included."""
    ids = frozenset(range(staying))
    return PlacementBrokers(staying=ids, serving=ids - set(away), racks=dict(enumerate(racks)), **more)  # type: ignore[arg-type]


def after(found: Sequence[PlacedPartition], moves: ReplicaMoves) -> dict[TopicPartition, tuple[int, ...]]:
    return {one.name: moves.begin.get(one.name, one.replicas) for one in found}


def load(placed: Mapping[TopicPartition, tuple[int, ...]]) -> Counter[int]:
    return Counter(replica for replicas in placed.values() for replica in replicas)
