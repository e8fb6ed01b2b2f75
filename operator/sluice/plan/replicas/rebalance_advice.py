"""Whether a rebalance would help, for `status` and `doctor`.

Advice takes a much larger imbalance than a rebalance leaves, so that it doesn't come and go.
The first step of the rebalance is then planned, because advice that changes nothing would remain for ever.
"""

from collections.abc import Mapping
from dataclasses import replace
from functools import cache
from math import inf
from typing import Final

from sluice.plan.replicas.cluster_load import ClusterLoad, TrafficScale
from sluice.plan.replicas.leader_changes import plan_leader_changes
from sluice.plan.replicas.move_selection import plan_moves
from sluice.plan.replicas.reassignment_steps import ObservedReplicas, placements_after_moves
from sluice.plan.replicas.rebalance_types import PartitionTraffic, RebalanceAdvice, RebalanceOptions
from sluice.plan.replicas.replica_exchanges import can_even_traffic, plan_exchanges

_CLEARLY: Final = 0.25
"""The share of the mean by which a broker's traffic has to exceed it, or by which disks have to differ."""
_LEAST_TRAFFIC: Final = 100 * 1024
"""Bytes a second above the mean that are too few to matter."""
_LEAST_BYTES: Final = 1024**3
_LEAST_DISK_SHARE: Final = 0.05
"""A difference between disks matters from `_LEAST_BYTES` on, or from this share of a small disk."""


def advise_rebalance(
    state: ObservedReplicas, traffic: PartitionTraffic | None = None, excluded: frozenset[str] = frozenset()
) -> RebalanceAdvice | None:
    """The reason for a rebalance, or None. There is none while replicas move, or brokers are unavailable or leave.

    The advice is for a rebalance that leaves out the ``excluded`` topics.

    An imbalance counts only if a rebalance would change something, so each check also plans a first step.
    """
    brokers = replace(state.brokers, new=frozenset(), is_rebalance=True)
    all_brokers_serve = brokers.serving - brokers.gone == brokers.staying
    if state.moving or state.leaving or brokers.returned or not all_brokers_serve:
        return None
    partitions = placements_after_moves(state)
    load = ClusterLoad(partitions, brokers, RebalanceOptions(traffic, excluded))
    if len(load.serving) < 2 or not all(brokers.staying.issuperset(part.replicas) for part in partitions):
        return None

    if _is_clearly_busy(load.written, load.written_scale) and can_even_traffic(load):
        return RebalanceAdvice(by_traffic=True, reason="some brokers write much more traffic than the others")
    if _is_clearly_busy(load.led, load.led_scale) and plan_leader_changes(load, thorough=False):
        return RebalanceAdvice(by_traffic=True, reason="some brokers lead much more traffic than the others")
    if _can_spread_over_more_racks(load):
        return RebalanceAdvice(by_traffic=False, reason="some partitions are on fewer racks than they could be")
    if _have_uneven_disks(load) and _can_even_disks(load):
        return RebalanceAdvice(by_traffic=False, reason="some brokers' disks are much fuller than the others")
    return None


def _can_spread_over_more_racks(load: ClusterLoad) -> bool:
    """Whether a partition is on fewer racks than it could be, and a rebalance would begin a move."""
    count_missing = cache(load.brokers.count_missing_racks)
    if not any(count_missing(partition.replicas) for partition in load.partitions):
        return False
    return bool(plan_moves(load.partitions, load.brokers, most=1, excluded=load.excluded).begin)


def _can_even_disks(load: ClusterLoad) -> bool:
    """Whether both a rebalance by traffic and a rebalance of the disks alone would move a replica."""
    # Disks that are uneven for the sake of traffic get no advice, or two kinds of rebalance would undo each other.
    if not plan_exchanges(load, most=1, running=False):
        return False
    # A rebalance of the disks fills every broker up to its share, as if it were new.
    brokers = replace(load.brokers, new=load.brokers.staying)
    return bool(plan_moves(load.partitions, brokers, most=1, excluded=load.excluded).begin)


def _is_clearly_busy(traffic: Mapping[int, float], scale: TrafficScale) -> bool:
    even = max(scale.mean, scale.hottest)
    return max(traffic.values()) - even > max(_CLEARLY * even, _LEAST_TRAFFIC)


def _have_uneven_disks(load: ClusterLoad) -> bool:
    disks = load.brokers.disks
    least = min(_LEAST_BYTES, _LEAST_DISK_SHARE * min(disks.capacity.values(), default=inf))
    return load.disk_gap > _CLEARLY and load.disk_gap * load.disk_unit >= least
