"""The load of each broker in a rebalance, and the bounds within which it counts as even.

A broker has three loads: the traffic that it *writes* to all of its replicas, the traffic of the partitions that it
*leads*, and the *level* of its disk. They are shares of an even load, so that 1.0 is even and they can be compared.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from statistics import fmean
from typing import Final

from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.replicas.move_selection import PlacedPartition, PlacementBrokers, relative_capacities, replica_overhead
from sluice.plan.replicas.rebalance_types import RebalanceOptions
from sluice.plan.replicas.replication_factor import Placement

BEGIN: Final = 0.10
"""A rebalance begins only for a broker whose traffic is this far above even, or for disks that differ by this much."""
WORTH: Final = 0.05
"""It also begins only if its plan takes this much off such a broker, or off the difference between such disks."""
ENOUGH: Final = 0.05
"""A running rebalance continues until no broker's traffic is further above even, and no disks differ by more."""
AIM: Final = 0.04
"""Changes bring a broker's traffic to at most this much above even, so that noise doesn't carry it past `ENOUGH`."""
MARGIN: Final = 0.02
"""A broker that takes traffic ends at least this far below where the giver was. Otherwise noise would swap the two."""
NEGLIGIBLE: Final = 10 * 1024
"""A broker that is fewer bytes a second above even begins no rebalance, whatever share that is."""
_SMALLEST_UNIT: Final = 32 * 1024
"""With less traffic than these bytes a second, the shares above refer to this number, and small differences vanish."""


@dataclass(frozen=True)
class TrafficScale:
    """The scale of one kind of traffic, in bytes a second.

    Attributes:
        mean: the mean of the brokers.
        hottest: the busiest partition. Some broker has at least this much, wherever the partition is.
    """

    mean: float
    hottest: float

    @property
    def unit(self) -> float:
        """The bytes a second that count as 1.0."""
        return max(self.mean, self.hottest, _SMALLEST_UNIT)

    @property
    def even(self) -> float:
        """The lowest share that the busiest broker could have. It is 1.0 unless there is little traffic."""
        return max(self.mean, self.hottest) / self.unit

    @property
    def tolerated(self) -> float:
        """The share above which a broker is reported as uneven, even if its traffic is too low to begin a rebalance."""
        return self.even + BEGIN

    @property
    def too_much(self) -> float:
        """The share above which a broker begins a rebalance."""
        return max(self.tolerated, self.even + NEGLIGIBLE / self.unit)

    def shares(self, traffic: Mapping[int, float]) -> dict[int, float]:
        """The brokers' bytes a second, in units."""
        return {broker: rate / self.unit for broker, rate in traffic.items()}


class ClusterLoad:
    """The loads of the serving brokers. Other brokers take no part in a rebalance, and don't count for the mean.

    Attributes:
        rates: bytes a second of each of the ``partitions``.
        weights: bytes of each of the ``partitions``, and a little more, as in a rebalance of the disks alone.
        written: bytes a second, by broker.
        led: bytes a second, by broker.
        disk_unit: the weight that a broker with a disk of the typical size has when disks are even.
        levels: each broker's weight in that unit, relative to the size of its disk.
        replica_level: the level that an average replica adds.
    """

    def __init__(
        self, partitions: Sequence[PlacedPartition], brokers: PlacementBrokers, options: RebalanceOptions
    ) -> None:
        """Measure the traffic and the disk usage of each serving broker, and the even load to compare them with."""
        self.partitions = list(partitions)
        self.brokers = brokers
        self.excluded = options.excluded
        self.serving = sorted(brokers.serving - brokers.gone)
        self.traffic = options.traffic or {}
        sizes = [brokers.disks.sizes.get(partition.name, 0) for partition in partitions]
        overhead = replica_overhead(sizes)
        # A partition's weight is its size plus an overhead, so that empty replicas count too.
        self.weights = [size + overhead for size in sizes]
        self.rates = [self.traffic.get(partition.name, 0.0) for partition in partitions]

        # A broker writes the traffic of all its replicas, and leads the traffic for which it is the preferred leader.
        self.written, stored, replica_count = self._sum_replicas()
        self.led, hottest = self._sum_leaders()
        self.written_scale = TrafficScale(_mean(self.written.values()), hottest)
        self.led_scale = TrafficScale(_mean(self.led.values()), hottest)

        # A level is a broker's weight relative to the size of its disk, scaled so that even disks are at 1.0.
        total_weight = sum(stored.values())
        mean_replication_factor = total_weight / (sum(self.weights) or 1)
        self.capacity = relative_capacities(brokers.disks, self.serving, mean_replication_factor)
        self.disk_unit = total_weight / sum(self.capacity.values()) if replica_count else 1.0
        self.levels = {broker: stored[broker] / self.disk_unit / self.capacity[broker] for broker in self.serving}
        self.replica_level = total_weight / (replica_count or 1) / self.disk_unit

    def _sum_replicas(self) -> tuple[dict[int, float], dict[int, int], int]:
        """The traffic and the weight of each serving broker's replicas, and the number of all these replicas."""
        written = dict.fromkeys(self.serving, 0.0)
        stored = dict.fromkeys(self.serving, 0)
        replicas = 0
        for partition, rate, weight in zip(self.partitions, self.rates, self.weights, strict=True):
            for broker in partition.replicas:
                if broker in stored:
                    written[broker] += rate
                    stored[broker] += weight
                    replicas += 1
        return written, stored, replicas

    def _sum_leaders(self) -> tuple[dict[int, float], float]:
        """The traffic for which each serving broker is the preferred leader, and the highest rate of one partition."""
        led = dict.fromkeys(self.serving, 0.0)
        hottest = 0.0
        for partition, rate in zip(self.partitions, self.rates, strict=True):
            if partition.replicas and partition.replicas[0] in led:
                led[partition.replicas[0]] += rate
                if rate > hottest:
                    hottest = rate
        return led, hottest

    def place(self, index: int, replicas: Placement) -> None:
        """Give one of the `changeable` partitions other replicas. That is much quicker than measuring all again."""
        partition, rate, weight = self.partitions[index], self.rates[index], self.weights[index] / self.disk_unit
        self.partitions[index] = partition._replace(replicas=replicas)
        self.led[partition.replicas[0]] -= rate
        self.led[replicas[0]] += rate
        for broker in set(partition.replicas).symmetric_difference(replicas):
            sign = 1 if broker in replicas else -1
            self.written[broker] += sign * rate
            self.levels[broker] += sign * weight / self.capacity[broker]

    @property
    def disk_gap_to_begin(self) -> float:
        """The difference between levels that starts a rebalance. As for disks alone, it is two replicas or more."""
        return max(BEGIN, 2 * self.replica_level) * (1 - 1e-9)  # a gap of exactly two replicas counts

    @property
    def disk_gap_to_end(self) -> float:
        """The difference between levels that a running rebalance leaves."""
        return max(ENOUGH, 1.5 * self.replica_level)

    @property
    def disk_gap(self) -> float:
        """The difference between the highest and the lowest level."""
        return max(self.levels.values(), default=0.0) - min(self.levels.values(), default=0.0)

    @cached_property
    def changeable(self) -> list[int]:
        """Positions of the partitions that a rebalance by traffic may move or reorder.

        All of their replicas are on serving brokers, so no request names a broker that is down, drained or cordoned.
        Partitions that a returned broker is owed are left out, because that broker would take them back.
        """
        serving, fixed = frozenset(self.serving), self.excluded | {PROBE_TOPIC}
        owed = {name for record in self.brokers.returned.values() for name in record}
        return [
            index
            for index, part in enumerate(self.partitions)
            if part.free and not part.moving and part.name.topic not in fixed and serving.issuperset(part.replicas)
            if part.replicas and not (owed and part.name in owed)
        ]


def _mean(values: Iterable[float]) -> float:
    return fmean(list(values) or [0.0])
