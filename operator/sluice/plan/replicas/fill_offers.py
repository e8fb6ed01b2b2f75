"""Ranks a broker's replicas by how suitable they are for moving to a broker that is being filled.

A replica is better if its move gains a rack, then if it balances leaders, then if its topic is shared more unevenly
between the two brokers, and then if it is larger. A complete plan for a large cluster compares millions of replicas.
Only the topic's criterion changes from move to move, so a sample is sorted by the others only once.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from math import ceil
from typing import Final, NamedTuple

from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas.replication_factor import Placement

_CHOICES: Final = 100
"""A broker that gives replicas away gives the best of about so many, which are evenly spaced among its replicas."""


class OfferedPartitions(NamedTuple):
    """The facts about all partitions that offers need. A partition has the same index in each sequence.

    Attributes:
        topics: the number of each partition's topic.
    """

    names: Sequence[TopicPartition]
    placements: Sequence[Placement]
    sizes: Sequence[int]
    topics: Sequence[int]


class _OfferGroup(NamedTuple):
    """The replicas of a sample that are equally good for racks and for leaders, the largest first."""

    indexes: list[int]
    topics: list[int]


class ReplicaOffer:
    """The replicas that a broker can give to a rack."""

    def __init__(
        self, partitions: OfferedPartitions, own: Sequence[int], giver: int, gains_rack: Callable[[Placement], bool]
    ) -> None:
        """``own``: the indexes of the offered partitions. ``gains_rack``: whether the move adds a rack to replicas."""
        self._partitions, self._own, self._giver, self._gains_rack = partitions, own, giver, gains_rack
        self._stride = ceil(len(own) / _CHOICES)
        self._samples: dict[int, tuple[list[_OfferGroup], list[_OfferGroup]]] = {}

    def take_best(
        self,
        suits: Callable[[int], bool],
        turn: int,
        giving: Sequence[int],
        taking: Sequence[int],
        *,
        leads_too_few: bool,
    ) -> int | None:
        """Remove the best replica that ``suits`` from the first sample that has one, and return its partition's index.

        The giver's replicas are split into samples, and each sample into groups, of which the best comes first. Within
        a group, the best replica belongs to the topic of which the taker has the fewest replicas compared with the
        giver. The result is None if no replica suits.

        Args:
            turn: each turn begins with another sample. All samples together have every replica.
            giving: the giver's number of replicas of each topic.
            taking: the taker's number of replicas of each topic.
            leads_too_few: the taker should get leaderships.
        """
        for sample in range(turn, turn + self._stride):
            for indexes, topics in self._sample(sample % self._stride)[leads_too_few]:
                uneven = [taking[topic] - giving[topic] for topic in topics]
                for place in sorted(range(len(uneven)), key=uneven.__getitem__):
                    if suits(indexes[place]):
                        del topics[place]
                        return indexes.pop(place)
        return None

    def _sample(self, number: int) -> tuple[list[_OfferGroup], list[_OfferGroup]]:
        """A sample's groups, the best first: for a taker that leads enough partitions, and for one that doesn't.

        A sample contains every ``_stride``-th replica, starting at ``number``. In both orders, replicas whose move adds
        a rack come first. Replicas that the giver leads come last in the first order, and first in the second.
        """
        if number not in self._samples:
            names, placements, sizes, topics = self._partitions
            by_name = sorted(self._own[number :: self._stride], key=names.__getitem__)
            # The key is whether the move adds no rack, and whether the giver leads the partition. False sorts first.
            alike: dict[tuple[bool, bool], list[int]] = defaultdict(list)
            for index in sorted(by_name, key=sizes.__getitem__, reverse=True):
                alike[not self._gains_rack(placements[index]), placements[index][0] == self._giver].append(index)
            groups = {key: _OfferGroup(indexes, [topics[index] for index in indexes]) for key, indexes in alike.items()}
            self._samples[number] = (
                [groups[key] for key in sorted(groups)],
                [groups[key] for key in sorted(groups, key=lambda key: (key[0], not key[1]))],
            )
        return self._samples[number]
