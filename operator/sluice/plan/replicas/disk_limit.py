"""Room on brokers' disks for replicas that are moved or added: none of Sluice's plans fills a disk above a limit.

Present usage counts, and the bytes that running moves still copy. An outgoing replica counts until it is deleted, which
Kafka does only when its successor is in sync.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from sluice.api.cluster import MessagingClusterSpec
from sluice.plan.kafka_types import LogDir, Reassignment, TopicPartition
from sluice.plan.replicas.replication_factor import Placement
from sluice.plan.text import describe_bytes

LIMIT_PERCENT: Final = 85
"""The limit to which Sluice fills a disk with replicas, unless the spec sets another limit. The remaining room is for
records that producers write meanwhile."""
EXTERNAL_LIMIT_PERCENT: Final = 95
"""The limit for external clusters, whose owners decide how much room to keep free."""
MARGIN_PERCENT: Final = 5
"""The margin by which producers' writes may take a disk above the limit before moves to it are cancelled."""
_UNEVEN: Final = 0.1
"""Difference in fullness from which on the emptier disk is preferred for a new replica."""


@dataclass(frozen=True, kw_only=True)
class DiskSizes:
    """Known sizes and free room of brokers' disks, in bytes. If nothing is known, every replica has room everywhere.

    Attributes:
        left: room left on each disk; negative if the disk is above the limit.
        capacity: size of each disk.
        sizes: size of each partition, by topic and number.
        percent: the limit.
        growing_pools: the brokers of each pool whose volumes grow automatically.
        left_to_copy: the bytes that the new replicas of each moving partition are still missing.
    """

    left: Mapping[int, int] = field(default_factory=dict)
    capacity: Mapping[int, int] = field(default_factory=dict)
    sizes: Mapping[tuple[str, int], int] = field(default_factory=dict)
    percent: int = LIMIT_PERCENT
    growing_pools: Collection[frozenset[int]] = ()
    left_to_copy: Mapping[TopicPartition, int] = field(default_factory=dict)

    def size(self, partition: TopicPartition) -> int:
        """Bytes that a replica of a partition takes."""
        return self.sizes.get(partition, 0)

    def used(self, broker: int) -> int | None:
        """Used bytes of a broker's disk, with those that running moves still copy; None if they aren't known."""
        if broker not in self.left or broker not in self.capacity:
            return None
        return max(0, self.capacity[broker] * self.percent // 100 - self.left[broker])

    def shortage(self, short: Mapping[int, int]) -> str:
        """The message about the room that each disk lacks, with the remedy."""
        lacks = ", ".join(
            f"broker {broker} needs {describe_bytes(_round_up(size))} more" for broker, size in sorted(short.items())
        )
        return (
            f"copying the replicas would fill disks above {self.percent} %: {lacks}. Raise storage.size in these "
            "brokers' pools, add brokers, or shorten the retention of topics"
        )


def limit_percent(spec: MessagingClusterSpec) -> int:
    """The percentage to which Sluice may fill a cluster's disks with replicas."""
    chosen = spec.rebalance.disk_limit_percent if spec.rebalance is not None else None
    return chosen or (EXTERNAL_LIMIT_PERCENT if spec.external is not None else LIMIT_PERCENT)


def measure_disks(found: Iterable[LogDir], moving: Mapping[TopicPartition, Reassignment], percent: int) -> DiskSizes:
    """The state of disks from the brokers' log directories, with room reserved for the replicas in ``moving``.

    Of a broker with several disks the fullest counts: Kafka chooses among them by number of replicas, not by room.
    """
    log_dirs = list(found)
    sizes: dict[tuple[str, int], int] = {}
    copied: dict[tuple[int, str, int], int] = {}
    for log_dir in log_dirs:
        for broker, topic, number, size in log_dir.replicas:
            partition = (topic, number)
            if size > sizes.get(partition, -1):
                sizes[partition] = size
            if partition in moving:
                copied[broker, topic, number] = size
    left, capacity = _measure_fullest_disks(log_dirs, percent)
    left_to_copy = dict.fromkeys(moving, 0)
    for name, move in moving.items():
        for broker in move.adding:
            missing = max(0, sizes.get(name, 0) - copied.get((broker, *name), 0))
            left_to_copy[name] += missing
            if broker in left:
                left[broker] -= missing
    return DiskSizes(left=left, capacity=capacity, sizes=sizes, percent=percent, left_to_copy=left_to_copy)


def _measure_fullest_disks(log_dirs: Iterable[LogDir], percent: int) -> tuple[dict[int, int], dict[int, int]]:
    """For each broker's fullest disk, the room that is left below the limit, and the disk's size."""
    left: dict[int, int] = {}
    capacity: dict[int, int] = {}
    for log_dir in log_dirs:
        if log_dir.volume_bytes is None or log_dir.free_bytes is None:
            continue
        used = log_dir.volume_bytes - log_dir.free_bytes
        room = log_dir.volume_bytes * percent // 100 - used
        if log_dir.broker not in left or room < left[log_dir.broker]:
            left[log_dir.broker] = room
            capacity[log_dir.broker] = log_dir.volume_bytes
    return left, capacity


def find_overfilling_moves(known: DiskSizes, moves: Mapping[TopicPartition, Reassignment]) -> set[TopicPartition]:
    """Reassignments to cancel because they would overfill a disk: the largest first, and as few as possible."""
    cancelled: set[TopicPartition] = set()
    for broker, left in known.left.items():
        # The bytes by which the disk exceeds the limit plus the margin. `left` is negative above the limit.
        excess = -left - known.capacity[broker] * MARGIN_PERCENT // 100
        incoming = [name for name, move in moves.items() if broker in move.adding]
        for name in sorted(incoming, key=lambda name: (-known.size(name), name)):
            if excess <= 0:
                break
            if known.size(name) > 0:
                excess -= known.size(name)
                cancelled.add(name)
    return cancelled


def _round_up(size: int) -> int:
    """Round a size up coarsely, so that a message doesn't change while producers write."""
    power = 1 << max(0, size - 1).bit_length()
    return power * 3 // 4 if size <= power * 3 // 4 else power


class DiskRoom:
    """Tracks the free room on brokers' disks while replicas are planned, and the room that is lacking."""

    def __init__(self, known: DiskSizes) -> None:
        self._known = known
        self._left = dict(known.left)
        self._missing: Counter[int] = Counter()
        self._fullness = {broker: self._measure_fullness(broker) for broker in self._left}

    def fits(self, broker: int, partition: TopicPartition) -> bool:
        """Whether a replica fits on a broker's disk. An empty replica always does."""
        size = self._known.size(partition)
        return size == 0 or broker not in self._left or size <= self._left[broker]

    def fit_all(self, broker: int, partitions: Iterable[TopicPartition]) -> bool:
        """Whether replicas of all these partitions together fit on a broker's disk."""
        size = sum(map(self._known.size, partitions))
        return size == 0 or size <= self._left.get(broker, size)

    def list_fitting(self, brokers: Iterable[int], partition: TopicPartition) -> list[int]:
        """The ``brokers`` on whose disks a replica `fits`."""
        size, left = self._known.size(partition), self._left
        return [broker for broker in brokers if size == 0 or size <= left.get(broker, size)]

    def reserve(self, broker: int, partition: TopicPartition) -> None:
        """Subtract the size of a planned replica from a broker's free room."""
        if broker in self._left:
            self._left[broker] -= self._known.size(partition)
            self._fullness[broker] = self._measure_fullness(broker)

    def release(self, broker: int, partition: TopicPartition) -> None:
        """Add the size of a replica that has been deleted to a broker's free room."""
        if broker in self._left:
            self._left[broker] += self._known.size(partition)
            self._fullness[broker] = self._measure_fullness(broker)

    def note_lack(self, broker: int, partition: TopicPartition) -> None:
        """Record that a broker lacks the room for a replica of this partition."""
        self._missing[broker] += self._known.size(partition)

    def fullness(self, broker: int) -> float:
        """The used, planned and reserved share of a broker's disk: 1 at the limit, 0 if it isn't known."""
        return self._fullness.get(broker, 0.0)

    def _measure_fullness(self, broker: int) -> float:
        capacity = self._known.capacity.get(broker, 0)
        return 1 - self._left[broker] / capacity if capacity else 0.0

    def fuller(self, brokers: Collection[int]) -> frozenset[int]:
        """The ``brokers`` whose disks are clearly fuller than the emptiest disk among them."""
        shares = [self._fullness.get(broker, 0.0) for broker in brokers]
        least = min(shares, default=0.0)
        if max(shares, default=0.0) - least < _UNEVEN:
            return frozenset()
        return frozenset(broker for broker, share in zip(brokers, shares, strict=True) if share - least >= _UNEVEN)

    @property
    def lacking(self) -> dict[int, int]:
        """Bytes that disks lack, by broker."""
        return {broker: size - self._left.get(broker, 0) for broker, size in sorted(self._missing.items())}


@dataclass(frozen=True)
class ReplicaGrowth:
    """The plan for raising partitions' replication factor within the room on disks.

    Attributes:
        placements: new replica lists of the partitions that can grow now.
        blocked: bytes of room that brokers lack for the other partitions.
    """

    placements: Mapping[TopicPartition, Placement]
    blocked: Mapping[TopicPartition, Mapping[int, int]]


def place_where_room(
    before: Mapping[TopicPartition, Placement],
    wanted: Mapping[TopicPartition, Placement],
    known: DiskSizes,
    takers: Mapping[int, str | None],
) -> ReplicaGrowth:
    """Place added replicas on brokers with enough disk room; partitions that fit nowhere wait.

    The wanted broker stays unless its disk lacks room, or is clearly fuller than that of another broker with which the
    partition is as spread over racks.

    Args:
        before: replicas that partitions have.
        wanted: replicas that partitions should have, as planned regardless of disks.
        takers: racks of the brokers that may get replicas.
    """
    room = DiskRoom(known)
    placements: dict[TopicPartition, Placement] = {}
    # For each partition that has to wait, the wanted broker that lacks room for it.
    waits_for: dict[TopicPartition, int] = {}
    for name, replicas in sorted(wanted.items()):
        present = before.get(name, replicas)
        chosen = [replica for replica in replicas if replica in present]
        added = [replica for replica in replicas if replica not in present]
        for wanted_broker in added:
            candidates = _list_best_spread(takers, chosen, present)
            fitting = [broker for broker in candidates if room.fits(broker, name)]
            if not fitting:
                room.note_lack(wanted_broker, name)
                waits_for[name] = wanted_broker
                break
            chosen.append(_choose_taker(wanted_broker, fitting, room))
        # A partition gets all of its added replicas or none, so room is reserved only now.
        if name not in waits_for:
            for broker in set(chosen) - set(present):
                room.reserve(broker, name)
            placements[name] = tuple(chosen)
    blocked = {name: {broker: room.lacking[broker]} for name, broker in waits_for.items()}
    return ReplicaGrowth(placements, blocked)


def _list_best_spread(takers: Mapping[int, str | None], chosen: Collection[int], present: Placement) -> list[int]:
    """The ``takers`` without a replica of a partition, in the racks that have the fewest of its ``chosen`` replicas."""
    on_rack = Counter(rack_of(takers, broker) for broker in chosen)
    free = [broker for broker in takers if broker not in chosen and broker not in present]
    fewest = min((on_rack[rack_of(takers, broker)] for broker in free), default=0)
    return [broker for broker in free if on_rack[rack_of(takers, broker)] == fewest]


def _choose_taker(planned: int, fitting: list[int], room: DiskRoom) -> int:
    """The ``planned`` broker if it is among the ``fitting`` ones and isn't clearly fuller; otherwise the emptiest."""
    if planned in fitting and planned not in room.fuller(fitting):
        return planned
    return min(fitting, key=lambda broker: (room.fullness(broker), broker))


def rack_of(racks: Mapping[int, str | None], broker: int) -> str:
    """A broker's failure domain: its rack, or else the broker alone."""
    return racks.get(broker) or f"broker-{broker}"
