"""The few replicas, among a broker's thousands, that are worth considering for a move to another broker.

Each broker's replicas are kept in order of traffic, of weight, and of traffic for each byte. The candidates are the
neighbours of the wanted amount in the first two orders, and one end of the third.
"""

from bisect import bisect_right
from collections import Counter
from collections.abc import Callable, Container
from dataclasses import dataclass
from functools import cache
from typing import Final

from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas.cluster_load import ClusterLoad
from sluice.plan.replicas.replication_factor import Placement

TRAFFIC: Final = 0
DISK: Final = 1
"""Positions in `MovablePartition.amounts`."""
MOVE_COST: Final = 1e-4
"""The weight that a move costs in addition to what it copies, as a share of an even load.

Without it, thousands of nearly empty replicas would be preferred to a few large ones that copy hardly more.
"""
_HEAT: Final = 2
_GOLDEN: Final = 0.618_033_988_75
"""Multiples of the golden ratio are spread evenly between whole numbers, however many there are."""


@dataclass(slots=True, eq=False)
class MovablePartition:
    """A partition whose replicas may move, where the moves that are planned so far have put it.

    Attributes:
        racks: the rack of each of the ``replicas``.
        amounts: the traffic and the weight that a replica adds to a broker, as shares of an even load.
    """

    name: TopicPartition
    replicas: Placement
    racks: tuple[str, ...]
    amounts: tuple[float, float]


_Taken = Container[MovablePartition]
"""Replicas that are part of an exchange already, and aren't offered for it again."""

_ORDERS: Final[dict[int, Callable[[MovablePartition], float]]] = {
    TRAFFIC: lambda part: part.amounts[TRAFFIC],
    DISK: lambda part: part.amounts[DISK],
    # The largest idle one is the coldest.
    _HEAT: lambda part: (part.amounts[TRAFFIC] + 1e-12) / (part.amounts[DISK] + MOVE_COST),
}


class ReplicaCandidates:
    """The replicas that brokers can give away. A replica that a broker gets in this plan isn't offered again."""

    def __init__(self, load: ClusterLoad, breadth: int) -> None:
        """Collect each broker's movable replicas, with their traffic and weight as shares of an even load.

        ``breadth`` is the number of candidates that a search returns in each direction from its starting place.
        """
        self._breadth = breadth
        self._named_racks = load.brokers.racks
        self._rack = {broker: load.brokers.rack(broker) for broker in load.serving}
        self._racks_of = cache(lambda replicas: tuple(map(self._rack.__getitem__, replicas)))
        self._own: dict[int, list[MovablePartition]] = {broker: [] for broker in load.serving}
        traffic_unit = load.written_scale.unit
        for index in load.changeable:
            part = load.partitions[index]
            amounts = load.rates[index] / traffic_unit, load.weights[index] / load.disk_unit
            movable = MovablePartition(part.name, part.replicas, self._racks_of(part.replicas), amounts)
            for broker in part.replicas:
                self._own[broker].append(movable)
        self._of_topic = {broker: Counter([part.name.topic for part in own]) for broker, own in self._own.items()}
        # A cache of sorted replicas, by giver, target rack (None if racks don't restrict the move) and sort order.
        self._sorted: dict[tuple[int, str | None, int], list[MovablePartition]] = {}
        self._moves = 0

    def list_near(self, giver: int, taker: int, axis: int, amount: float, taken: _Taken = ()) -> list[MovablePartition]:
        """The replicas whose traffic or weight (``axis``) is just below and just above an amount."""
        ordered = self._in_order(giver, taker, axis)
        place = bisect_right(ordered, amount, key=_ORDERS[axis])
        return self._walk(ordered, place, 1, giver, taker, taken) + self._walk(
            ordered, place - 1, -1, giver, taker, taken
        )

    def list_purest(self, giver: int, taker: int, axis: int, taken: _Taken = ()) -> list[MovablePartition]:
        """The replicas with the most traffic for their weight, or with the most weight for their traffic."""
        ordered = self._in_order(giver, taker, _HEAT)
        start, step = (len(ordered) - 1, -1) if axis == TRAFFIC else (0, 1)
        return self._walk(ordered, start, step, giver, taker, taken)

    def list_sample(self, giver: int, taker: int) -> list[MovablePartition]:
        """Some replicas of any size, and others after each move, so that not only the largest topics are spread."""
        ordered = self._in_order(giver, taker, DISK)
        return self._walk(ordered, int(self._moves * _GOLDEN % 1 * len(ordered)), 1, giver, taker, ())

    def spreads_topic(self, part: MovablePartition, giver: int, taker: int) -> bool:
        """Whether the taker has fewer replicas of the partition's topic than the giver."""
        return self._of_topic[taker][part.name.topic] < self._of_topic[giver][part.name.topic]

    def move(self, part: MovablePartition, giver: int, taker: int) -> None:
        """Put ``taker`` in the position of ``giver`` among the partition's replicas."""
        part.replicas = tuple(taker if broker == giver else broker for broker in part.replicas)
        part.racks = self._racks_of(part.replicas)
        self._of_topic[giver][part.name.topic] -= 1
        self._of_topic[taker][part.name.topic] += 1
        self._moves += 1

    def _in_order(self, giver: int, taker: int, order: int) -> list[MovablePartition]:
        """The giver's replicas that may move to the taker's rack, sorted when they are first needed."""
        source, target = self._rack[giver], self._rack[taker]
        crosses = source != target and bool(self._named_racks.get(taker))
        key = giver, target if crosses else None, order
        if key not in self._sorted:
            own = self._own[giver]
            allowed = [part for part in own if part.racks.count(target) < part.racks.count(source)] if crosses else own
            self._sorted[key] = sorted(allowed, key=_ORDERS[order])
        return self._sorted[key]

    def _walk(
        self, ordered: list[MovablePartition], place: int, step: int, giver: int, taker: int, taken: _Taken
    ) -> list[MovablePartition]:
        """Collect up to ``_breadth`` replicas that may move from ``giver`` to ``taker``, and that aren't ``taken``.

        The search starts at the index ``place`` in ``ordered``, and goes up or down by ``step``, which is 1 or -1.
        Replicas that the giver no longer has are deleted from ``ordered`` on the way.
        """
        source, target = self._rack[giver], self._rack[taker]
        found: list[MovablePartition] = []
        while 0 <= place < len(ordered) and len(found) < self._breadth:
            part = ordered[place]
            if giver not in part.replicas:
                del ordered[place]
                # Going up, the next replica has moved into this index already.
                place += min(step, 0)
                continue
            # Racks are checked again, because another replica of the partition may have moved since it was sorted.
            keeps_spread = source == target or part.racks.count(target) < part.racks.count(source)
            if keeps_spread and taker not in part.replicas and part not in taken:
                found.append(part)
            place += step
        return found
