"""The topic of the probe: a partition for each broker to lead, and the group that each broker coordinates."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import Final

from sluice.plan.kafka_types import TopicDescription
from sluice.plan.replicas.disk_limit import rack_of
from sluice.plan.replicas.replication_factor import Placement

MAX_REPLICAS: Final = 3
NO_RACKS: Final[Mapping[int, str]] = MappingProxyType({})


@dataclass(frozen=True)
class ProbePlan:
    """Changes that the probe's topic needs, and the partition through which each broker can be measured now."""

    create: tuple[Placement, ...] = ()
    """Replicas of each partition, if the topic has to be created."""
    add: tuple[Placement, ...] = ()
    """Partitions that are added at the end."""
    move: Mapping[int, Placement] = field(default_factory=dict)
    """Partitions that get other replicas."""
    elect: tuple[int, ...] = ()
    """Partitions whose preferred leader is in sync but doesn't lead."""
    routes: Mapping[int, int] = field(default_factory=dict)
    """For each broker, the probe partition that it leads. A broker without one can't be measured now."""

    @property
    def changes(self) -> bool:
        """Whether the probe's topic has to be created, extended, reassigned, or needs leader elections."""
        return bool(self.create or self.add or self.move or self.elect)


def place_probe_replicas(brokers: Sequence[int], leader: int, racks: Mapping[int, str] = NO_RACKS) -> Placement:
    """Replicas of the partition that ``leader`` leads: itself and the next brokers in other racks, three at most.

    With two replicas in one zone, losing it would make the probe fail through a healthy broker of another zone.
    """
    ids = sorted(brokers)
    start = ids.index(leader)
    others, replicas = ids[start + 1 :] + ids[:start], [leader]
    while others and len(replicas) < MAX_REPLICAS:
        used = {rack_of(racks, replica) for replica in replicas}
        replicas.append(next((other for other in others if rack_of(racks, other) not in used), others[0]))
        others.remove(replicas[-1])
    return tuple(replicas)


def _count_racks(brokers: Sequence[int], racks: Mapping[int, str]) -> int:
    return len({rack_of(racks, broker) for broker in brokers})


def commit_groups(coordinators: Mapping[str, int]) -> dict[int, str]:
    """Choose for each broker one group that it coordinates; the first by name, so that the choice is stable."""
    return {coordinators[name]: name for name in sorted(coordinators, reverse=True)}


def plan_probe(
    brokers: Sequence[int], topic: TopicDescription | None, racks: Mapping[int, str] = NO_RACKS
) -> ProbePlan:
    """Compare the probe's topic with the brokers that the cluster should have (whether they are up or not).

    A partition stays with the broker that is its preferred leader. Partitions of brokers that are gone go to new ones;
    only then are partitions added. A broker that is merely down keeps its partition, so nothing moves in a restart.
    """
    wanted = sorted(set(brokers))
    if not wanted:
        return ProbePlan()
    if topic is None:
        return ProbePlan(create=tuple(place_probe_replicas(wanted, broker, racks) for broker in wanted))

    copies = min(MAX_REPLICAS, len(wanted))
    wanted_racks = min(copies, _count_racks(wanted, racks))
    partition_of_broker = _assign_partitions(wanted, topic)
    leaders = _choose_leaders(wanted, topic, partition_of_broker)
    move: dict[int, Placement] = {}
    elect: list[int] = []
    # For each broker, the partition through which it can be measured now.
    routes: dict[int, int] = {}
    for partition in topic.partitions:
        leader = leaders[partition.id]
        replicas = partition.replicas
        has_right_preferred_leader = replicas[:1] == (leader,)
        has_right_brokers = len(replicas) == copies and set(replicas) <= set(wanted)
        is_spread = _count_racks(replicas, racks) >= wanted_racks
        if not (has_right_preferred_leader and has_right_brokers and is_spread):
            move[partition.id] = place_probe_replicas(wanted, leader, racks)
        elif partition.leader != leader and leader in partition.isr:
            elect.append(partition.id)
        if partition.leader == leader and partition_of_broker.get(leader) == partition.id:
            routes[leader] = partition.id
    unassigned = [broker for broker in wanted if broker not in partition_of_broker]
    add = _place_new_partitions(wanted, unassigned, topic, racks)
    return ProbePlan(add=add, move=move, elect=tuple(elect), routes=routes)


def _assign_partitions(brokers: Sequence[int], topic: TopicDescription) -> dict[int, int]:
    """Map brokers to the existing partitions that measure them. If there are too few, the last brokers get none."""
    assigned: dict[int, int] = {}
    spare: list[int] = []
    for partition in topic.partitions:
        preferred = partition.replicas[0] if partition.replicas else -1
        if preferred in brokers and preferred not in assigned:
            assigned[preferred] = partition.id
        else:
            spare.append(partition.id)
    unassigned = [broker for broker in brokers if broker not in assigned]
    assigned.update(zip(unassigned, spare, strict=False))
    return assigned


def _choose_leaders(
    brokers: Sequence[int], topic: TopicDescription, partition_of_broker: Mapping[int, int]
) -> dict[int, int]:
    """Map every partition to the broker that should lead it."""
    leaders = {partition: broker for broker, partition in partition_of_broker.items()}
    # Kafka can't remove partitions: those left over must not stay on brokers that are gone.
    for partition in topic.partitions:
        if partition.id in leaders:
            continue
        if partition.replicas and partition.replicas[0] in brokers:
            leaders[partition.id] = partition.replicas[0]
        else:
            leaders[partition.id] = brokers[partition.id % len(brokers)]
    return leaders


def _place_new_partitions(
    brokers: Sequence[int], leaders: Sequence[int], topic: TopicDescription, racks: Mapping[int, str]
) -> tuple[Placement, ...]:
    """A new partition for each of the ``leaders``; none while the existing partitions have too many replicas."""
    # Kafka wants as many replicas of a partition that is added as the others have; a later pass corrects that.
    existing_copies = max(1, topic.replication_factor)
    if existing_copies > min(MAX_REPLICAS, len(brokers)):
        return ()
    return tuple(place_probe_replicas(brokers, leader, racks)[:existing_copies] for leader in leaders)


def partition_by_leader(topic: TopicDescription) -> dict[int, int]:
    """Map each broker to the first partition of the topic that it leads."""
    return {part.leader: part.id for part in reversed(topic.partitions) if part.leader is not None}
