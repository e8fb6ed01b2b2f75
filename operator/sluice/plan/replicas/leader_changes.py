"""Changes of preferred leaders that even out the traffic that brokers lead. They copy nothing.

The busiest broker hands over the leadership that relieves it most, so that few partitions change. If each of its
partitions is too hot for the broker that could take it, that broker may hand on some of its own to make room.
"""

from bisect import bisect_left, insort
from collections import defaultdict
from typing import Final

from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas.cluster_load import AIM, ENOUGH, MARGIN, WORTH, ClusterLoad
from sluice.plan.replicas.replication_factor import Placement

MOST_REORDERS: Final = 5000
"""Partitions that are reordered in one step. They are one request, which Kafka's controller writes as one batch."""
_COLD: Final = 0.02
"""A partition with less than this share of the average partition's traffic isn't worth a change of its leader."""
_MOST_HANDED_ON: Final = 16

_Offer = tuple[float, int]
"""A partition's traffic, and its position among the partitions."""


def plan_leader_changes(load: ClusterLoad, *, thorough: bool) -> dict[TopicPartition, Placement]:
    """Reorder replicas so that brokers lead similar amounts of traffic, and return the changed replica lists.

    Unless ``thorough``, the result is empty if no broker is busy enough, or would be relieved enough, to justify
    starting a rebalance. A plan that reaches `MOST_REORDERS` is always returned, because it shows only a part of the
    relief.
    """
    scale = load.led_scale
    shares_before = scale.shares(load.led)
    highest_accepted_share = scale.even + ENOUGH if thorough else scale.too_much
    busy = [broker for broker, share in shares_before.items() if share > highest_accepted_share]
    if not busy:
        return {}

    leaders = _Leaderships(load)
    # Leave room for the further leaderships that one step may pass on.
    most_changes = MOST_REORDERS - _MOST_HANDED_ON
    while len(leaders.changed) < most_changes:
        if not leaders.relieve_busiest():
            break
    is_cut_short = len(leaders.changed) >= most_changes
    is_worthwhile = any(shares_before[broker] - leaders.led[broker] >= WORTH for broker in busy)
    if not (thorough or is_cut_short or is_worthwhile):
        return {}

    reordered = {}
    for index, leader in leaders.changed.items():
        partition = load.partitions[index]
        followers = [broker for broker in partition.replicas if broker != leader]
        reordered[partition.name] = (leader, *followers)
    return reordered


class _Leaderships:
    """The traffic that brokers lead, as leaderships are handed over one after the other.

    Attributes:
        changed: the new leader of each partition that has one, by the partition's position.
    """

    def __init__(self, load: ClusterLoad) -> None:
        """Index the leaderships that each broker could hand over to each of its followers.

        Traffic is stored as a share of an even load. Partitions with hardly any traffic are left out.
        """
        self.led = load.led_scale.shares(load.led)
        self.changed: dict[int, int] = {}
        self._partitions = partitions = load.partitions
        self._even = load.led_scale.even
        self._offers: dict[int, dict[int, list[_Offer]]] = {broker: defaultdict(list) for broker in self.led}
        """The partitions that one broker leads and another follows, the coldest first."""
        unit, rates, cold = load.led_scale.unit, load.rates, _COLD * sum(load.led.values()) / len(partitions)
        # `spread_leaders` orders the replicas of Kafka's internal topics, and would undo a change.
        warm = [index for index in load.changeable if rates[index] > cold and not partitions[index].internal]
        for offer in sorted((rates[index] / unit, index) for index in warm):
            leader, *followers = partitions[offer[1]].replicas
            for follower in followers:
                self._offers[leader][follower].append(offer)

    def relieve_busiest(self) -> bool:
        """Relieve the busiest broker that leads too much and can be relieved; return whether there was one."""
        busy = [broker for broker, share in self.led.items() if share > self._even + ENOUGH]
        busy.sort(key=lambda broker: -self.led[broker])
        return any(self._hand_over_best(giver, self.led[giver] - MARGIN) for giver in busy) or any(
            map(self._hand_over_and_on, busy)
        )

    def _hand_over_best(self, giver: int, limit: float) -> tuple[_Offer, int] | None:
        """Hand over the leadership that relieves ``giver`` most, to a taker that ends at or below ``limit``.

        Return the offer, which is a partition's traffic and index, and the broker that took it; or None if none fits.
        """
        choices: list[tuple[float, float, _Offer, int]] = []
        for taker, offers in self._offers[giver].items():
            # Offers are sorted by traffic, so the first `fitting` offers keep the taker within the limit.
            gap, fitting = self.led[giver] - self.led[taker], bisect_left(offers, (limit - self.led[taker],))
            if not fitting:
                continue
            # The ideal amount brings the giver close to even, without making the taker the busier of the two.
            ideal = min(self.led[giver] - self._even - AIM, gap / 2)
            place = bisect_left(offers, (ideal,), hi=fitting - 1)
            nearest = offers[max(0, place - 1) : place + 1]
            # Rank by the relief, and then by the distance at which the taker remains below the giver's old load.
            choices += [(min(rate, ideal, gap - rate), gap - rate, (rate, index), taker) for rate, index in nearest]
        if not choices:
            return None
        _, _, offer, taker = max(choices)
        self._hand_over(offer, giver, taker)
        return offer, taker

    def _hand_over_and_on(self, giver: int) -> bool:
        """Hand over a leadership that overloads its taker, and let the taker pass on leaderships of its own.

        If the taker doesn't end clearly below the giver's previous load, these handovers are undone, and the next taker
        is tried. Return whether the giver was relieved.
        """
        limit = self.led[giver] - MARGIN
        for taker in sorted(self._offers[giver], key=self.led.__getitem__):
            offers = self._offers[giver][taker]
            # Choose the partition with the least traffic that still relieves the giver noticeably.
            place = bisect_left(offers, (2 * MARGIN,))
            if place == len(offers) or offers[place][0] > limit:
                continue
            handovers = [(offers[place], giver, taker)]
            self._hand_over(*handovers[0])
            while self.led[taker] > limit and len(handovers) <= _MOST_HANDED_ON:
                if (further := self._hand_over_best(taker, limit)) is None:
                    break
                handovers.append((further[0], taker, further[1]))
            if self.led[taker] <= limit:
                return True
            for offer, source, target in reversed(handovers):
                self._hand_over(offer, target, source)
        return False

    def _hand_over(self, offer: _Offer, giver: int, taker: int) -> None:
        """Make ``taker`` the leader of the offer's partition, and update the loads, the offers and ``changed``."""
        rate, index = offer
        self.led[giver] -= rate
        self.led[taker] += rate
        replicas = self._partitions[index].replicas
        # From now on the taker, and no longer the giver, offers the partition to its other replicas.
        for broker in replicas:
            if broker != giver:
                offers = self._offers[giver][broker]
                del offers[bisect_left(offers, offer)]
            if broker != taker:
                insort(self._offers[taker][broker], offer)
        self.changed[index] = taker
        # The partition is back with its original leader.
        if taker == replicas[0]:
            del self.changed[index]
