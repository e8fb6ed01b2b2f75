"""A rebalance by traffic: the order of its work, and the reason that it ends.

1. Racks are repaired, and brokers that leave are emptied, as in every rebalance (`move_selection`).
2. Preferred leaders change if a broker leads clearly too much traffic (`leader_changes`). That copies nothing.
3. Replicas are exchanged until the written traffic and the disks are even (`replica_exchanges`). Each exchange is the
   one that evens out the most for each copied byte (`exchange_search`), and never spreads a partition less over racks.
4. When all copies are complete, preferred leaders change again, because a moved replica takes its leadership along.

Every step is planned again from the present placement, with running moves counted as done. Each change brings two
brokers closer together and harms no other, also if `limit_exchanges` postpones changes before it, so the steps end.

Measured traffic is never quite the same twice. So a rebalance begins only for a clear imbalance that it can clearly
reduce, and then continues to a much smaller one (`cluster_load`). Kafka itself shows that it has begun: from the first
move to the last step, the throttle's rate is set.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from sluice.plan.kafka_types import Reassignment, TopicPartition
from sluice.plan.replicas.cluster_load import ClusterLoad
from sluice.plan.replicas.leader_changes import plan_leader_changes
from sluice.plan.replicas.move_limits import MOST_AT_ONCE, Exchange, MoveThrottle, limit_exchanges
from sluice.plan.replicas.move_selection import Placements, ReplicaMoves
from sluice.plan.replicas.replica_exchanges import plan_exchanges

_LOOKAHEAD: Final = 4 * MOST_AT_ONCE
"""Moves that a step plans. Many of them have to wait for a busy broker, and later ones begin instead."""


@dataclass(frozen=True)
class TrafficChanges:
    """The next changes of a rebalance by traffic: new orders of replicas, or else exchanges, or nothing."""

    reorder: Placements = field(default_factory=dict)
    exchanges: Sequence[Exchange] = ()

    @property
    def count(self) -> int:
        """The number of changed orders and moved replicas."""
        return len(self.reorder) + sum(map(len, self.exchanges))


def plan_traffic_changes(load: ClusterLoad, most: int, *, running: bool) -> TrafficChanges:
    """The next changes once racks are repaired, with about ``most`` moves. ``running``: replicas have moved already."""
    if reorder := plan_leader_changes(load, thorough=False):
        return TrafficChanges(reorder)
    if exchanges := plan_exchanges(load, most, running=running):
        return TrafficChanges(exchanges=exchanges)
    if running and not any(partition.moving for partition in load.partitions):
        return TrafficChanges(plan_leader_changes(load, thorough=True))
    return TrafficChanges()


def add_traffic_changes(
    moves: ReplicaMoves,
    load: ClusterLoad,
    begun: Mapping[TopicPartition, Reassignment],
    throttle: MoveThrottle,
    *,
    calm: bool,
    running: bool,
) -> ReplicaMoves:
    """Add the changes that may begin now to a step in which no other ``moves`` are left, or end the rebalance.

    Args:
        begun: the running moves that count against the limits.
        calm: no node is being restarted. Otherwise nothing begins, and the rebalance doesn't end.
    """
    brokers, changes = load.brokers, plan_traffic_changes(load, _LOOKAHEAD, running=running)
    if not calm:
        return replace(moves, left=changes.count)
    if changes.count:
        before = {partition.name: partition.replicas for partition in load.partitions} if changes.exchanges else {}
        begin = limit_exchanges(changes.exchanges, before, begun, brokers.disks, throttle)
        return replace(moves, begin=begin, reorder=changes.reorder, left=changes.count)
    # No change is left. The rebalance ends, by reporting the brokers as filled, unless a move is still running or a
    # partition still waits to be spread over more racks.
    cramped = set(moves.cramped)
    unfinished = moves.unspread or any(
        part.moving or (part.name in cramped and brokers.count_missing_racks(part.replicas)) for part in load.partitions
    )
    return moves if unfinished else replace(moves, filled=brokers.new & brokers.serving)
