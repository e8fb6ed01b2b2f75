"""The options of a rebalance, and the values that describe its plan."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas.replication_factor import Placement

PartitionTraffic = Mapping[TopicPartition, float]
"""Bytes that producers write to each partition in a second, counted once. A partition that is missing has none."""


@dataclass(frozen=True)
class RebalanceOptions:
    """The choices of a rebalance.

    Attributes:
        traffic: the traffic to balance in addition to the disks; None for a rebalance of the disks alone.
        excluded: topics that the rebalance leaves as they are. Their load counts, and they still move off brokers that
            are drained or gone.
    """

    traffic: PartitionTraffic | None = None
    excluded: frozenset[str] = frozenset()


@dataclass(frozen=True, kw_only=True)
class BrokerLoad:
    """The load of one broker.

    Attributes:
        stored: bytes of its replicas.
        leaders: number of partitions whose preferred leader it is.
        written: bytes a second that are written to all of its replicas.
        led: bytes a second that producers write to the partitions whose preferred leader it is.
        disk_used: used bytes of its disk, also by other files; None if the broker doesn't report them.
        disk_size: size of its disk; None if the broker doesn't report it.
    """

    stored: int = 0
    replicas: int = 0
    leaders: int = 0
    written: float = 0.0
    led: float = 0.0
    disk_used: int | None = None
    disk_size: int | None = None


@dataclass(frozen=True, kw_only=True)
class RebalancePreview:
    """The complete plan of a rebalance. Moves that are already running count as done.

    Attributes:
        before: load by broker, for every broker that has or should have replicas.
        after: load of the same brokers when the rebalance is complete.
        moves: final replicas of the partitions that are copied to other brokers.
        reorders: final replicas of the partitions that only get another preferred leader.
        rack_repairs: number of the ``moves`` that bring a partition onto more racks.
        seconds: estimated time of the copying; None if the throttle is too low for it ever to finish.
        needed_rate: bytes a second that the throttle has to exceed for the copying to finish.
        limits: sentences about what remains unbalanced, and why.
    """

    before: Mapping[int, BrokerLoad]
    after: Mapping[int, BrokerLoad]
    moves: Mapping[TopicPartition, Placement]
    reorders: Mapping[TopicPartition, Placement]
    rack_repairs: int
    copied_bytes: int
    seconds: float | None
    needed_rate: int
    limits: Sequence[str]


@dataclass(frozen=True)
class RebalanceAdvice:
    """The finding that a rebalance would help.

    Attributes:
        by_traffic: the rebalance has to balance traffic; otherwise one of the disks alone is enough.
        reason: the imbalance, without measured figures, so that a status doesn't change with each measurement.
    """

    by_traffic: bool
    reason: str
