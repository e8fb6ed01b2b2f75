"""The time that moves take at the throttle.

Every broker sends and receives at the throttle's rate at the same time, so the busiest sender or receiver decides. It
works through its moves in batches, as `move_limits` admits them, and the records that producers write to a batch use
up a part of the rate.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from math import ceil
from typing import NamedTuple

from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas.disk_limit import DiskSizes
from sluice.plan.replicas.move_limits import Side, SideLoad, measure_sides
from sluice.plan.replicas.rebalance_types import PartitionTraffic
from sluice.plan.replicas.replication_factor import Placement


class PlannedCopy(NamedTuple):
    """A move, with the partition's replicas before it and the brokers that get a new one."""

    name: TopicPartition
    before: Placement
    takers: Sequence[int]


class CopyTime(NamedTuple):
    """The seconds that moves take, or None if they never finish, and the rate that the throttle has to exceed."""

    seconds: float | None
    needed_rate: int


def estimate_copy_time(
    copies: Iterable[PlannedCopy], disks: DiskSizes, traffic: PartitionTraffic, rate: int
) -> CopyTime:
    """Estimate how long the moves take with a throttle of ``rate`` bytes a second.

    Each broker sends and receives its moves in batches, and the slowest sender or receiver decides. New records that
    are written to a batch's partitions use a part of the throttle. If they use all of it, the moves never finish.
    """
    work: dict[Side, list[SideLoad]] = defaultdict(list)
    for name, before, takers in copies:
        for side, load in measure_sides(before[0], len(before), takers, disks.size(name), traffic.get(name, 0)).items():
            work[side].append(load)
    batches = [list(_batch(loads, rate)) for loads in work.values()]
    needed = max((batch.written for side in batches for batch in side), default=0.0)
    if needed >= rate:
        return CopyTime(None, ceil(needed))
    times = [sum(batch.copied / (rate - batch.written) for batch in side) for side in batches]
    return CopyTime(max(times, default=0.0), ceil(needed))


def _batch(loads: Iterable[SideLoad], rate: int) -> Iterator[SideLoad]:
    batch = SideLoad()
    for load in loads:
        if not batch.has_room(load, rate) or not batch.can_keep_up(load, rate):
            yield batch
            batch = SideLoad()
        batch = batch.plus(load)
    yield batch
