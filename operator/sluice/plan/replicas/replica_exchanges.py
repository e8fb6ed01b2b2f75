"""Exchanges of replicas that even out first the traffic that brokers write, and then their disks.

For traffic, the busiest broker gives to the least busy ones, and both disks remain near the even level or get no
further from it. For disks, the emptiest broker takes from the fullest, and neither gets too much traffic by that. So
every exchange lowers the excess of traffic, or keeps it and narrows the disks' levels, and the exchanges end.
"""

from collections.abc import Iterator
from typing import Final

from sluice.plan.replicas.cluster_load import AIM, ENOUGH, MARGIN, WORTH, ClusterLoad
from sluice.plan.replicas.exchange_search import ExchangeSearch, FoundExchange, Shift
from sluice.plan.replicas.move_limits import Exchange, ReplicaMove
from sluice.plan.replicas.replica_candidates import DISK, TRAFFIC, ReplicaCandidates

_DISK_LEEWAY: Final = 0.05
"""An exchange for traffic may take a disk this far from the even level, or by an average replica if that is more."""
_LEAST_YIELD: Final = {TRAFFIC: 0.05, DISK: 0.25}
"""Copying all that a broker stores would have to even out at least this share of a broker's load."""
_FINE: Final = 5000
"""From this number of partitions on, each one matters so little that a narrow search is as good as a broad one."""


def plan_exchanges(load: ClusterLoad, most: int, *, running: bool) -> list[Exchange]:
    """The first exchanges, with about ``most`` moves, in the order in which they build on each other.

    Unless a rebalance is ``running``, there are none if they wouldn't be worth beginning one.
    """
    scale = load.written_scale
    busiest = max(load.written.values(), default=0.0) / scale.unit
    # A running rebalance continues down to a smaller imbalance than is needed to start one.
    gap_allowed = load.disk_gap_to_end if running else load.disk_gap_to_begin
    if busiest <= (scale.even + ENOUGH if running else scale.too_much) and load.disk_gap < gap_allowed:
        return []
    brokers, exchanges, moves, worthwhile = _ExchangingBrokers(load), [], 0, running
    for exchange in brokers.even_out():
        exchanges.append(exchange)
        moves += len(exchange)
        _, giver, taker = exchange[0]
        worthwhile = worthwhile or brokers.is_relieved(giver) or brokers.have_come_closer(giver, taker)
        if worthwhile and moves >= most:
            break
    return exchanges if worthwhile else []


def can_even_traffic(load: ClusterLoad) -> bool:
    """Whether exchanges can relieve a broker of enough written traffic to be worth beginning a rebalance."""
    brokers = _ExchangingBrokers(load)
    return any(brokers.is_relieved(exchange[0].giver) for exchange in brokers.even_out())


class _ExchangingBrokers:
    """The brokers' traffic, levels and room, as exchanges are planned one after the other."""

    def __init__(self, load: ClusterLoad) -> None:
        self._load = load
        self._written, self._even = load.written_scale.shares(load.written), load.written_scale.even
        self._levels = dict(load.levels)
        self._room = dict(load.brokers.disks.left)
        fine = len(load.partitions) >= _FINE
        self._takers_compared = 1 if fine else 4
        self._candidates = ReplicaCandidates(load, breadth=2 if fine else 4)
        self._search = ExchangeSearch(self._candidates, load.brokers.disks, self._room, load.disk_unit)

    def even_out(self) -> Iterator[Exchange]:
        """All exchanges. Those for disks can make room for further ones for traffic."""
        while True:
            found = False
            for find_next in (self._find_for_traffic, self._find_for_disks):
                futile: set[tuple[int, int]] = set()
                while (exchange := find_next(futile)) is not None:
                    found = True
                    yield self._carry_out(exchange)
            if not found:
                return

    def is_relieved(self, broker: int) -> bool:
        """Whether a broker wrote clearly too much, and writes clearly less after the exchanges so far."""
        before = self._load.written[broker] / self._load.written_scale.unit
        return before > self._load.written_scale.too_much and before - self._written[broker] >= WORTH

    def have_come_closer(self, giver: int, taker: int) -> bool:
        """Whether two disks differed clearly, and differ clearly less after the exchanges so far."""
        before = self._load.levels[giver] - self._load.levels[taker]
        return (
            before >= self._load.disk_gap_to_begin and before - abs(self._levels[giver] - self._levels[taker]) >= WORTH
        )

    def _find_for_traffic(self, futile: set[tuple[int, int]]) -> FoundExchange | None:
        """The next exchange for the busiest broker that has one. Pairs that have none are added to ``futile``."""
        least_busy_first = sorted(self._written, key=self._written.__getitem__)
        for giver in reversed(least_busy_first):
            if self._written[giver] <= self._even + ENOUGH:
                break
            best = self._compare_takers(giver, least_busy_first, futile)
            if best is not None:
                return best
        return None

    def _compare_takers(self, giver: int, takers: list[int], futile: set[tuple[int, int]]) -> FoundExchange | None:
        """The best exchange of traffic between a broker and the first few ``takers``, which are the least busy ones.

        Pairs of giver and taker that have no exchange are added to ``futile``, and aren't searched again.
        """
        best = None
        compared = 0
        for taker in takers:
            gap = self._written[giver] - self._written[taker]
            # Takers are sorted, so once the gap is too small to be worth an exchange, all later gaps are too.
            if compared == self._takers_compared or gap <= ENOUGH - AIM + MARGIN:
                break
            # A busier taker isn't an alternative if it would have to pass the traffic on, which copies more.
            if best is not None and self._written[taker] + best.gain > self._even + ENOUGH:
                break
            if (giver, taker) in futile:
                continue
            best = self._search.find_best(self._traffic_shift(giver, taker), best)
            if best is None:
                futile.add((giver, taker))
            else:
                compared += 1
        return best

    def _find_for_disks(self, futile: set[tuple[int, int]]) -> FoundExchange | None:
        """The next exchange for the emptiest broker that has one. Pairs that have none are added to ``futile``."""
        levels, allowed = self._levels, self._load.disk_gap_to_end
        ranked = sorted(levels, key=levels.__getitem__)
        for taker in ranked:
            for giver in reversed(ranked):
                if levels[giver] - levels[taker] < allowed:
                    break
                if (giver, taker) not in futile:
                    if (best := self._search.find_best(self._disk_shift(giver, taker))) is not None:
                        return best
                    futile.add((giver, taker))
        return None

    def _traffic_shift(self, giver: int, taker: int) -> Shift:
        """Describe the traffic that an exchange should move from ``giver`` to ``taker``.

        Ideally the giver ends at its upper bound, and moving more gains nothing. The taker must end clearly below the
        giver's present traffic. ``low`` and ``high`` limit the disk weight that moves as a side effect.
        """
        gap = self._written[giver] - self._written[taker]
        return Shift(
            giver,
            taker,
            TRAFFIC,
            ideal=self._written[giver] - self._traffic_upper_bound(giver, taker),
            credit=0.0,
            span=gap,
            most=gap - MARGIN,
            low=-self._weight_allowed(taker, giver),
            high=self._weight_allowed(giver, taker),
            lean=0.0,
            least_yield=_LEAST_YIELD[TRAFFIC],
        )

    def _disk_shift(self, giver: int, taker: int) -> Shift:
        """Describe the disk weight that an exchange should move from ``giver`` to ``taker``.

        A level is a broker's weight divided by the capacity of its disk, and 1 is even. ``low`` and ``high`` limit the
        traffic that moves as a side effect, so that it takes neither broker above their upper bound.
        """
        levels, capacity, tolerance = self._levels, self._load.capacity, self._load.disk_gap_to_end / 2
        # The weight that would give both brokers the same level.
        equalizing = (levels[giver] - levels[taker]) / (1 / capacity[giver] + 1 / capacity[taker])
        # A broker that passes the even level would have to give or take again.
        spare = (max(0.0, levels[giver] - 1) + tolerance) * capacity[giver]
        missing = (max(0.0, 1 - levels[taker]) + tolerance) * capacity[taker]
        upper_bound = self._traffic_upper_bound(giver, taker)
        # If the taker has less traffic for its level than the giver, prefer exchanges that bring it traffic.
        needs_traffic = self._written[taker] * levels[giver] <= self._written[giver] * levels[taker]
        return Shift(
            giver,
            taker,
            DISK,
            ideal=min(equalizing, spare, missing),
            credit=0.5,
            span=2 * equalizing,
            most=2 * equalizing,
            low=min(0.0, self._written[giver] - upper_bound),
            high=max(0.0, upper_bound - self._written[taker]),
            lean=0.5 if needs_traffic else -0.5,
            least_yield=_LEAST_YIELD[DISK],
        )

    def _traffic_upper_bound(self, one: int, other: int) -> float:
        """The traffic that two brokers should remain below. If both can't, as in a small rack, they share it evenly."""
        return max(self._even + AIM, (self._written[one] + self._written[other]) / 2)

    def _weight_allowed(self, giver: int, taker: int) -> float:
        """The weight that may go from one broker to another for the sake of traffic."""
        giving, taking = self._levels[giver], self._levels[taker]
        leeway = max(_DISK_LEEWAY, self._load.replica_level)
        # Racks with different numbers of brokers have different even levels.
        apart = min(giving, taking) > 1 + leeway or max(giving, taking) < 1 - leeway
        even, capacity = (giving + taking) / 2 if apart else 1.0, self._load.capacity
        return max(0.0, min((giving - even + leeway) * capacity[giver], (even + leeway - taking) * capacity[taker]))

    def _carry_out(self, found: FoundExchange) -> Exchange:
        """Count an exchange as done in the brokers' traffic, levels and room, and return its moves."""
        one, other, capacity = found.shift.giver, found.shift.taker, self._load.capacity
        moves = []
        for part, giver, taker in [(found.given, one, other), *((part, other, one) for part in found.returned)]:
            self._candidates.move(part, giver, taker)
            for broker, sign in ((giver, -1), (taker, 1)):
                self._written[broker] += sign * part.amounts[TRAFFIC]
                self._levels[broker] += sign * part.amounts[DISK] / capacity[broker]
                if broker in self._room:
                    self._room[broker] -= sign * self._load.brokers.disks.size(part.name)
            moves.append(ReplicaMove(part.name, giver, taker))
        return tuple(moves)
