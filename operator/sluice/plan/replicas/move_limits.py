"""Limits on the partitions that move at a time: a few large ones or many small ones on each broker.

Moves to or from a broker share its throttle, and so do the records that producers write to moving partitions. With few
moves each ends sooner. But moves begin only every few seconds, so small partitions have to move in large numbers.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping
from typing import Final

from sluice.plan.kafka_types import Reassignment, TopicPartition
from sluice.plan.replicas.disk_limit import DiskSizes
from sluice.plan.replicas.replication_factor import Placement

LARGE_PER_BROKER: Final = 5
"""Partitions of any size that a broker may send at a time. It may receive as many."""
SMALL_PER_BROKER: Final = 200
"""Partitions that a broker may send or receive at a time, if the throttle lets it copy all within `SMALL_SECONDS`."""
SMALL_SECONDS: Final = 60
MOST_PER_TOPIC: Final = 200
"""A topic's setting lists its throttled replicas, and Kafka stores no value above 32,767 bytes."""
MOST_AT_ONCE: Final = 500
"""Partitions that move at the same time in a cluster.

Reassignments that raise a Topic's replication factor are counted separately, so neither kind waits for the other.
"""


def limit_moves(
    wanted: Mapping[TopicPartition, Placement],
    before: Mapping[TopicPartition, Placement],
    running: Mapping[TopicPartition, Reassignment],
    disks: DiskSizes,
    rate: int,
) -> dict[TopicPartition, Placement]:
    """Those of the ``wanted`` moves that may begin beside the ``running`` ones. Earlier ones are preferred.

    Args:
        wanted: new replicas of partitions.
        before: their present replicas. The first one is taken for the leader, which sends the records.
        rate: the throttle of each broker, in bytes a second.
    """
    load = _MoveLoad(rate * SMALL_SECONDS)
    for name, move in running.items():
        # Kafka lists the new replicas first, each in the position of the replica that it replaces.
        replaces_leader = move.replicas[0] in move.adding and move.removing
        load.add(name, move.removing[0] if replaces_leader else move.replicas[0], move.adding, disks.size(name))
    begin = {}
    for name, replicas in wanted.items():
        present = before.get(name, replicas)
        takers = set(replicas) - set(present)
        if load.has_room(name, present[0], takers, disks.size(name)):
            load.add(name, present[0], takers, disks.size(name))
            begin[name] = replicas
    return begin


class _MoveLoad:
    """Moves and their bytes, for the sending and the receiving side of each broker."""

    def __init__(self, most_bytes: int) -> None:
        self._most_bytes = most_bytes
        self._of_topic: Counter[str] = Counter()
        self._total = 0
        self._moves: Counter[tuple[str, int]] = Counter()
        self._bytes: Counter[tuple[str, int]] = Counter()

    def has_room(self, name: TopicPartition, sender: int, takers: Collection[int], size: int) -> bool:
        if self._total >= MOST_AT_ONCE or self._of_topic[name.topic] >= MOST_PER_TOPIC:
            return False
        return all(
            self._moves[side] < LARGE_PER_BROKER
            or (self._moves[side] < SMALL_PER_BROKER and self._bytes[side] + copied <= self._most_bytes)
            for side, copied in _bytes_by_side(sender, takers, size).items()
        )

    def add(self, name: TopicPartition, sender: int, takers: Collection[int], size: int) -> None:
        self._total += 1
        self._of_topic[name.topic] += 1
        for side, copied in _bytes_by_side(sender, takers, size).items():
            self._moves[side] += 1
            self._bytes[side] += copied


def _bytes_by_side(sender: int, takers: Collection[int], size: int) -> dict[tuple[str, int], int]:
    """Bytes that a move makes brokers send and receive; nothing if it only drops replicas."""
    receiving = {("receives", taker): size for taker in takers}
    return receiving | {("sends", sender): size * len(takers)} if takers else {}
