"""The benchmark's partitions: where they are at first, and how much is written to each."""

from collections.abc import Mapping
from dataclasses import dataclass
from itertools import combinations
from statistics import fmean
from typing import Final

BROKERS: Final = (0, 1, 2, 3)
Place = tuple[str, int]
"""A topic's name, and a partition's number."""


@dataclass(frozen=True)
class LoadedPartition:
    """A partition that receives one record of ``record_bytes`` in each ``interval``, which is in seconds."""

    place: Place
    replicas: tuple[int, ...]
    record_bytes: int
    interval: float

    @property
    def bytes_per_second(self) -> float:
        """The rate of its records' values."""
        return self.record_bytes / self.interval


_QUIET_REPLICAS: Final = ((3, 0), (1, 3), (2, 3), (1, 2), (3, 0), (1, 3), (2, 3), (2, 1))
PARTITIONS: Final = (
    # They differ in the size of their records and not in the number, so offsets alone don't show the traffic.
    *(LoadedPartition(("busy", n), (0, 1 + n % 2), 2000 * (1 + n // 4), 0.5) for n in range(16)),
    *(LoadedPartition(("quiet", n), _QUIET_REPLICAS[n % 8], 1000, 4.0) for n in range(32)),
)
"""Each broker has 24 replicas. Broker 0 leads all busy partitions, and broker 3 has no replica of them."""


def busiest_to_mean(loads: Mapping[int, float]) -> float:
    """The highest of the brokers' loads, relative to their mean."""
    return max(loads.values()) / fmean(loads.values())


def best_by_leaders(rates: Mapping[Place, float], replicas: Mapping[Place, tuple[int, ...]]) -> float:
    """A lower bound of `busiest_to_mean` for the bytes from producers, whichever replicas lead.

    A group of brokers has to lead all partitions that have no replica elsewhere, so one of the group gets at least an
    equal share of their traffic.
    """
    groups = (set(group) for size in range(1, len(BROKERS) + 1) for group in combinations(BROKERS, size))
    busiest = max(
        sum(rate for place, rate in rates.items() if group.issuperset(replicas[place])) / len(group) for group in groups
    )
    return busiest / (sum(rates.values()) / len(BROKERS))
