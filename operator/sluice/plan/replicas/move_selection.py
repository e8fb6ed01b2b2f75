"""Chooses replica moves: off leaving or lost brokers, back to returning ones, to more racks, and to new brokers.

Pure and without memory: moves follow from the present placement, so they can be interrupted anywhere. A new replica
takes its predecessor's position in the list, which keeps leaders spread. Kafka removes a replica only when its
successor is in sync, so a move never shrinks the ISR.

A broker's load is its bytes, relative to its disk's size. Each replica counts a little in addition, so that those with
few records are spread, too; where nothing is known of sizes, only the number counts.
"""

from array import array
from collections import Counter, defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, cached_property, partial
from itertools import filterfalse, islice
from math import ceil, floor
from statistics import fmean
from typing import Final, NamedTuple

from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas.disk_limit import DiskRoom, DiskSizes, rack_of
from sluice.plan.replicas.fill_offers import OfferedPartitions, ReplicaOffer
from sluice.plan.replicas.replication_factor import Placement

Placements = Mapping[TopicPartition, Placement]

_TENTH: Final = 10
"""Each replica weighs its size plus the average partition size divided by this number."""


class PlacedPartition(NamedTuple):
    """A partition: its replicas, as they will be when a running move is done.

    Attributes:
        moving: a reassignment is running, begun by Sluice or another tool.
        free: it can be moved: it has a leader to copy from, and no other tool throttles its topic.
        internal: it belongs to one of Kafka's internal topics.
    """

    name: TopicPartition
    replicas: Placement
    moving: bool = False
    free: bool = True
    internal: bool = False


@dataclass(frozen=True, kw_only=True)
class PlacementBrokers:
    """The brokers that should have replicas.

    Attributes:
        staying: every broker that the cluster should have; replicas on others have to go elsewhere.
        serving: staying brokers that can take replicas now.
        racks: rack by broker, as far as they have one: without, each broker counts as a rack.
        gone: staying brokers that have been away for too long: their replicas are created again.
        new: staying brokers that are to be filled with their share of replicas.
        returned: previous placements of brokers that were gone, which they get back.
        is_rebalance: the plan is for a rebalance, which also moves all partitions that are on too few racks.
        draining: leaving brokers that still work, or are expected back in a moment.
    """

    staying: frozenset[int]
    serving: frozenset[int]
    racks: Mapping[int, str] = field(default_factory=dict)
    gone: frozenset[int] = frozenset()
    new: frozenset[int] = frozenset()
    returned: Mapping[int, Placements] = field(default_factory=dict)
    disks: DiskSizes = field(default_factory=DiskSizes)
    is_rebalance: bool = False
    draining: frozenset[int] = frozenset()

    def count_missing_racks(self, replicas: Placement) -> int:
        """The number of further racks that a partition with these replicas could be on.

        It is 0 unless every broker has a rack, since a broker without one may be anywhere. It is also 0 for replicas
        that move off leaving or gone brokers anyway.
        """
        racks, count = self._known_racks
        used = set(map(racks.get, replicas))
        return 0 if None in used else min(len(replicas), count) - len(used)

    @cached_property
    def _known_racks(self) -> tuple[Mapping[int, str], int]:
        """The racks of the staying brokers that aren't gone, and their number; none if a broker has no rack."""
        racks = {id_: self.racks[id_] for id_ in self.staying - self.gone} if self.racks.keys() >= self.staying else {}
        return racks, len(set(racks.values()))

    def has_arriving_rack(self) -> bool:
        """Whether every broker of some rack is new or has returned. Partitions may have had to do without that rack."""
        racks, _ = self._known_racks
        settled = {rack for broker, rack in racks.items() if broker not in self.new and broker not in self.returned}
        return not settled.issuperset(racks.values())

    @cached_property
    def last_in_rack(self) -> frozenset[int]:
        """The draining brokers in racks whose staying brokers are all gone, as when a new pool can't start there."""
        lacking = set(map(self.rack, self.staying)) - set(map(self.rack, self.staying - self.gone))
        return frozenset(broker for broker in self.draining if self.rack(broker) in lacking)

    def count_racks(self, replicas: Iterable[int]) -> int:
        """The number of racks that these replicas are on."""
        return len({self.rack(replica) for replica in replicas})

    def rack(self, broker: int) -> str:
        """A broker's failure domain: its rack, or else the broker alone."""
        return rack_of(self.racks, broker)

    def to_move(self, partition: PlacedPartition) -> list[int]:
        """A partition's replicas on leaving or gone brokers. The probe's topic stays on gone brokers."""
        gone = frozenset[int]() if partition.name.topic == PROBE_TOPIC else self.gone
        return [replica for replica in partition.replicas if replica not in self.staying or replica in gone]


@dataclass(frozen=True, kw_only=True)
class ReplicaMoves:
    """The partition reassignments to begin now, and the work that remains.

    Attributes:
        begin: new replicas of partitions whose move can begin.
        left: number of replicas that are still to be moved, including these.
        stuck: partitions that keep a replica where it should go away, since no broker can take it now.
        cramped: partitions that wait for room on a disk.
        unspread: partitions that stay on too few racks for now, for another reason than room.
        short: bytes of room that brokers lack for the ``cramped`` partitions.
        filled: new brokers that have their share.
        restored: returned brokers that have back what can be given back.
        reorder: new orders of replicas, which change the preferred leader and copy nothing.
    """

    begin: Placements
    left: int = 0
    stuck: Sequence[TopicPartition] = ()
    cramped: Sequence[TopicPartition] = ()
    short: Mapping[int, int] = field(default_factory=dict)
    filled: frozenset[int] = frozenset()
    restored: frozenset[int] = frozenset()
    unspread: Sequence[TopicPartition] = ()
    reorder: Placements = field(default_factory=dict)


@dataclass(frozen=True)
class _RackRepairs:
    """The part of `ReplicaMoves` that spreads partitions. ``cramped`` has the broker that lacks room for each."""

    begin: Placements
    left: int
    cramped: Mapping[TopicPartition, int]
    unspread: Sequence[TopicPartition]


def replica_overhead(sizes: Sequence[int]) -> int:
    """The bytes that each replica weighs in addition to its size, from the sizes of all partitions."""
    return max(1, sum(sizes) // (_TENTH * len(sizes) or 1))


def relative_capacities(disks: DiskSizes, brokers: Iterable[int], copies: float) -> dict[int, float]:
    """The usable size of each broker's disk relative to the mean size; 1 if it isn't known.

    In a pool whose volumes grow automatically, every broker counts with the pool's mean size. The largest volume there
    belongs to the busiest broker, which would otherwise look empty and receive even more replicas.

    A broker stores at most one of the ``copies`` that the data has on average. Space beyond that doesn't count, or the
    shares of the other brokers would be too small, and an almost empty broker would look as if it had its share.
    """
    sizes: dict[int, float] = dict(disks.capacity)
    for pool in disks.growing_pools:
        if measured := pool & sizes.keys():
            sizes |= dict.fromkeys(measured, fmean(sizes[id_] for id_ in measured))
    typical = fmean(sizes.values()) if sizes else 1.0
    relative = {id_: sizes.get(id_, typical) / typical for id_ in brokers}
    return _cap_oversized_disks(relative, copies)


def _cap_oversized_disks(relative: dict[int, float], copies: float) -> dict[int, float]:
    """The ``relative`` sizes of disks, without the space that a broker can't use because it stores only one copy.

    A disk is oversized if its share of all ``copies`` of the data would be more than one whole copy.
    """
    # Set the oversized disks aside, the largest first. Each takes one copy, and the others share the remaining copies.
    ordinary = sorted(relative.values())
    while len(ordinary) > 1 and copies > 1 and ordinary[-1] * copies > sum(ordinary):
        ordinary.pop()
        copies -= 1
    if len(ordinary) == len(relative):
        return relative
    # An oversized disk counts with the space for one copy, but never with less than the largest ordinary disk.
    space_per_copy = sum(ordinary) / copies
    most_usable = max(ordinary[-1], space_per_copy)
    usable = {id_: min(size, most_usable) for id_, size in relative.items()}
    mean = fmean(usable.values())
    return {id_: size / mean for id_, size in usable.items()}


def plan_moves(
    partitions: Sequence[PlacedPartition], brokers: PlacementBrokers, most: int, excluded: Container[str] = ()
) -> ReplicaMoves:
    """Plan up to ``most`` moves: off leaving or gone brokers, back to returned ones, to more racks, to new brokers.

    Partitions that are moving are left alone, whoever moves them, and counted where they will be. Partitions of
    ``excluded`` topics move neither to more racks nor to new brokers.
    """
    usable = brokers.staying - brokers.gone
    losing = [part for part in partitions if not usable.issuperset(part.replicas) and brokers.to_move(part)]
    on_too_few_racks = _list_narrow(partitions, brokers, excluded)
    if not (losing or on_too_few_racks or brokers.returned or brokers.new):
        return ReplicaMoves(begin={})
    planner = _MovePlanner(partitions, brokers, most, excluded)
    is_evacuating = planner.evacuate(losing)
    restored = planner.restore_returned_brokers()
    repairs = planner.repair_racks(on_too_few_racks)
    # Outside a rebalance, racks are repaired only while a broker counts as new or returned. So no returned broker is
    # reported as restored while repairs remain, or may follow once the leaving and gone brokers are empty.
    may_need_repairs = repairs.left or (is_evacuating and brokers.has_arriving_rack())
    if may_need_repairs:
        restored = frozenset()

    # New brokers are filled last, and count as filled only when nothing is moving or waiting any more.
    filled: frozenset[int] = frozenset()
    if brokers.new and not is_evacuating and not repairs.left:
        is_filling = planner.fill_new_brokers()
        has_waiting_repairs = repairs.cramped or repairs.unspread
        if not is_filling and not has_waiting_repairs and not any(part.moving for part in partitions):
            filled = brokers.new & brokers.serving
    return ReplicaMoves(
        begin=planner.begin,
        left=planner.left,
        stuck=planner.stuck,
        cramped=planner.cramped,
        short=planner.measure_shortage(),
        filled=filled,
        restored=restored,
        unspread=repairs.unspread,
    )


class _MovePlanner:
    """The steps of `plan_moves`. Each step adds to the attributes, which are those of `ReplicaMoves`."""

    def __init__(
        self, partitions: Sequence[PlacedPartition], brokers: PlacementBrokers, most: int, excluded: Container[str]
    ) -> None:
        self._partitions = partitions
        self._brokers = brokers
        self._most = most
        self._loads = _BrokerLoads(partitions, brokers, excluded)
        self.begin: dict[TopicPartition, Placement] = {}
        self.left = 0
        self.stuck: list[TopicPartition] = []
        self.cramped: list[TopicPartition] = []

    def evacuate(self, losing: Sequence[PlacedPartition]) -> bool:
        """Move replicas off leaving and gone brokers. Return whether any such move is possible or running."""
        serving = self._brokers.serving
        most_endangered_first = sorted(losing, key=lambda part: (len(set(part.replicas) & serving), part.name))
        without_successors: set[tuple[Placement, bool]] = set()
        for partition in most_endangered_first:
            if partition.moving or len(self.begin) >= self._most:
                continue
            # Many partitions have the same brokers. If one can't move even with room, the others can't either.
            alike = partition.replicas, partition.name.topic == PROBE_TOPIC
            if not partition.free or alike in without_successors:
                self.stuck.append(partition.name)
                continue
            replicas = self._loads.with_successors(partition)
            if replicas != partition.replicas:
                self._begin_move(partition, replicas)
            elif self._loads.lacks_room(partition):
                self.cramped.append(partition.name)
            else:
                self.stuck.append(partition.name)
                without_successors.add(alike)
        movable = len(losing) - len(self.stuck) - len(self.cramped)
        self.left += movable
        return movable > 0

    def restore_returned_brokers(self) -> frozenset[int]:
        """Give replicas back to the brokers that have returned. Return those that have nothing more to get back."""
        if not self._brokers.returned:
            return frozenset()
        by_name = {partition.name: partition for partition in self._partitions}
        restored = set()
        for broker, before in self._brokers.returned.items():
            owed = dict(_returning_replicas(broker, before, by_name, self._brokers))
            self._give_back(broker, owed, by_name)
            if owed or any(name in by_name and by_name[name].moving for name in before):
                # It would get back whatever it gave to a new broker, again and again.
                self._loads.pin(broker, before)
            else:
                restored.add(broker)
        return frozenset(restored)

    def _give_back(self, broker: int, owed: Placements, by_name: Mapping[TopicPartition, PlacedPartition]) -> None:
        """Start the moves that return replicas to ``broker``, as far as its disk and the limit on moves allow.

        ``owed`` has the replica lists that its partitions should get back. Partitions that don't fit on its disk are
        added to ``cramped``, and the others are counted in ``left``.
        """
        room = self._loads.room
        due = [name for name in owed if name not in self.begin]
        movable = [name for name in due if by_name[name].free and not by_name[name].moving]
        too_large = [name for name in movable if not room.fits(broker, name)]
        self.left += len(due) - len(too_large)
        self.cramped += too_large
        for name in too_large:
            room.note_lack(broker, name)
        fitting = [name for name in movable if room.fits(broker, name)]
        for name in fitting[: self._count_free_moves()]:
            if room.fits(broker, name):  # each move of this loop leaves less room
                self._begin_move(by_name[name], owed[name])

    def repair_racks(self, narrow: Sequence[PlacedPartition]) -> _RackRepairs:
        """Spread the ``narrow`` partitions over more racks, and return that part of the plan."""
        repairs = _plan_rack_repairs(narrow, self._brokers, self._loads, self.begin, self._most)
        if not self._brokers.is_rebalance:  # nobody has asked to wait for the repairs that aren't possible now
            repairs = replace(repairs, cramped={}, unspread=())
        self.begin.update(repairs.begin)
        self.left += repairs.left
        for name, taker in repairs.cramped.items():
            self._loads.room.note_lack(taker, name)
            self.cramped.append(name)
        return repairs

    def fill_new_brokers(self) -> bool:
        """Move replicas to the new brokers. Return whether there is any such move, even if it can't begin yet."""
        missing = self._loads.count_missing(self._brokers.new)
        free_moves = self._count_free_moves()
        # One more move than can begin shows whether work remains.
        moves = list(islice(self._loads.fill_brokers(self._brokers.new), free_moves + 1))
        for index, replicas in moves[:free_moves]:
            self.begin[self._partitions[index].name] = replicas
        if moves:
            self.left += max(len(moves), missing)
        return bool(moves)

    def measure_shortage(self) -> dict[int, int]:
        """The bytes of room that brokers lack for the ``cramped`` partitions."""
        # A partition may wait for several brokers, of which only some are short of room.
        return {broker: size for broker, size in self._loads.room.lacking.items() if size > 0}

    def _begin_move(self, partition: PlacedPartition, replicas: Placement) -> None:
        self.begin[partition.name] = replicas
        self._loads.move(partition, replicas)

    def _count_free_moves(self) -> int:
        return max(0, self._most - len(self.begin))


def play_filling(
    partitions: Sequence[PlacedPartition], brokers: PlacementBrokers, excluded: Container[str] = ()
) -> Iterator[tuple[int, Placement]]:
    """All moves with which `plan_moves` fills new brokers if each move is done before the next one is planned.

    Each move is the index of a partition and its new replicas. A partition can move repeatedly, one replica at a time.
    """
    loads = _BrokerLoads(partitions, brokers, excluded)
    for broker, before in brokers.returned.items():
        loads.pin(broker, before)
    while True:
        turn = loads.turn
        yield from loads.fill_brokers(brokers.new, instantly=True)
        if loads.turn == turn:
            return


def _may_balance(name: TopicPartition, excluded: Container[str]) -> bool:
    """Whether a partition may move for the sake of racks or of an even load."""
    return name.topic != PROBE_TOPIC and name.topic not in excluded


def _list_narrow(
    partitions: Sequence[PlacedPartition], brokers: PlacementBrokers, excluded: Container[str]
) -> list[PlacedPartition]:
    """The partitions that are to be spread over more racks, those that lack the most racks first."""
    if not (brokers.racks and (brokers.is_rebalance or brokers.has_arriving_rack())):
        return []
    count_missing = cache(brokers.count_missing_racks)
    narrow = [part for part in partitions if count_missing(part.replicas) and _may_balance(part.name, excluded)]
    return sorted(narrow, key=lambda part: -count_missing(part.replicas))


def _plan_rack_repairs(
    narrow: Sequence[PlacedPartition],
    brokers: PlacementBrokers,
    loads: _BrokerLoads,
    planned: Placements,
    most: int,
) -> _RackRepairs:
    """Moves that bring the ``narrow`` partitions onto as many racks as possible, in addition to ``planned`` ones.

    A ``narrow`` partition is on fewer racks than it could be. If it can't move, it is reported as cramped when disk
    space is the obstacle, and otherwise as unspread. Each move is counted in ``loads``, and planning stops at ``most``
    moves in total.
    """
    begin: dict[TopicPartition, Placement] = {}
    cramped, unspread = {}, []
    takers_by_racks: dict[frozenset[str], list[int]] = {}
    for partition in narrow:
        if len(planned) + len(begin) >= most:
            break
        if partition.moving or partition.name in planned:
            continue
        if (racks := frozenset(map(brokers.rack, partition.replicas))) not in takers_by_racks:
            takers_by_racks[racks] = loads.list_takers_in_other_racks(partition.replicas)
        takers = takers_by_racks[racks]
        if not takers or not partition.free:
            unspread.append(partition.name)
        elif not any(loads.room.fits(taker, partition.name) for taker in takers):
            cramped[partition.name] = takers[0]
        else:
            begin[partition.name] = loads.with_more_racks(partition)
            loads.move(partition, begin[partition.name])
    return _RackRepairs(begin, len(narrow) - len(cramped) - len(unspread), cramped, unspread)


def _returning_replicas(
    broker: int, before: Placements, partitions: Mapping[TopicPartition, PlacedPartition], brokers: PlacementBrokers
) -> Iterator[tuple[TopicPartition, Placement]]:
    """New replica lists that give a returned broker its replicas back from the brokers that stood in for it.

    Partitions whose replication factor has changed since, or that would be on fewer racks, are skipped.
    """
    for name, original in before.items():
        partition = partitions.get(name)
        if partition is None or broker in partition.replicas or len(partition.replicas) != len(original):
            continue
        # The broker in its position is the first choice. But a repair may have put its rack's replica elsewhere.
        for substitute in (partition.replicas[original.index(broker)], *partition.replicas):
            # A returned broker that is owed the replica too would take it back, again and again.
            if substitute in original or name in brokers.returned.get(substitute, ()):
                continue
            replicas = tuple(broker if replica == substitute else replica for replica in partition.replicas)
            if brokers.count_racks(replicas) >= brokers.count_racks(partition.replicas):
                yield name, replicas
                break


class _BrokerLoads:
    """The load of brokers, as moves are planned one after the other.

    Attributes:
        turn: the number of moves so far.
    """

    def __init__(
        self, partitions: Sequence[PlacedPartition], brokers: PlacementBrokers, excluded: Container[str]
    ) -> None:
        """Index the partitions by broker and topic, and compute each broker's load.

        A broker's load is the sum of its replicas' sizes, plus a fixed overhead for each replica. Partitions of
        ``excluded`` topics count, but aren't moved to fill a broker.
        """
        self.room = DiskRoom(brokers.disks)
        self.turn = 0
        self._brokers = brokers
        self._excluded = excluded

        # Each of these lists has an entry for each partition.
        self._partitions = partitions
        self._names = [partition.name for partition in partitions]
        self._placements = [partition.replicas for partition in partitions]
        self._sizes = [brokers.disks.sizes.get(name, 0) for name in self._names]
        # Topics are numbered, so that arrays can hold the counts by topic.
        topic_numbers: dict[str, int] = {}
        self._topics = [topic_numbers.setdefault(name.topic, len(topic_numbers)) for name in self._names]
        self._topic_numbers = topic_numbers

        self._takers = sorted(brokers.serving - brokers.gone)
        self._racks = {id_: brokers.rack(id_) for id_ in self._takers}
        rack = cache(brokers.rack)
        self._racks_of: Callable[[Placement], tuple[str, ...]] = cache(lambda replicas: tuple(map(rack, replicas)))
        self._usable_racks = brokers.count_racks(brokers.staying - brokers.gone)

        self._moved: set[TopicPartition] = set()
        """The partitions that this plan has moved already."""
        self._pinned: dict[int, Container[TopicPartition]] = {}
        """By broker, the partitions whose replicas it must not give away to fill other brokers."""
        self._extra = replica_overhead(self._sizes)
        """The bytes that each replica weighs in addition to its size, so that empty replicas count too."""
        self._count_replicas()
        self._measure_levels()

    def _count_replicas(self) -> None:
        """Index each broker's replicas, and add up their number and their load."""
        topic_count = len(self._topic_numbers)
        self._on: dict[int, list[int]] = defaultdict(list)
        """The indexes of each broker's partitions."""
        self._of_topic: dict[int, array[int]] = defaultdict(lambda: array("i", [0]) * topic_count)
        """Each broker's number of replicas of each topic, by the topic's number."""
        self._load: dict[int, int] = defaultdict(int)
        for index, replicas in enumerate(self._placements):
            topic = self._topics[index]
            weight = self._sizes[index] + self._extra
            for replica in replicas:
                self._on[replica].append(index)
                self._of_topic[replica][topic] += 1
                self._load[replica] += weight
        self._number: dict[int, int] = defaultdict(int, {id_: len(indexes) for id_, indexes in self._on.items()})
        """Each broker's number of replicas."""
        preferred_leaders = [replicas[0] for replicas in self._placements if replicas]
        self._led: dict[int, int] = defaultdict(int, Counter(preferred_leaders))
        """The number of partitions for which each broker is the preferred leader."""

    def _measure_levels(self) -> None:
        """Relate the loads from `_count_replicas` to the sizes of the brokers' disks."""
        staying = self._brokers.staying
        self._total: int = sum(self._load.values())
        load_of_one_copy = sum(self._sizes) + self._extra * len(self._sizes)
        mean_replication_factor = self._total / (load_of_one_copy or 1)
        self._capacity: dict[int, float] = relative_capacities(self._brokers.disks, staying, mean_replication_factor)
        self._total_capacity: float = sum(self._capacity.values())
        replica_count = sum(self._number.values())
        self._average: float = self._total / (replica_count or 1) or 1.0
        """The load that an average replica adds to a broker."""
        self._levels: dict[int, float] = {id_: self._load[id_] / self._capacity[id_] for id_ in sorted(staying)}
        """Each broker's load, relative to the size of its disk."""

    def move(self, partition: PlacedPartition, replicas: Placement) -> None:
        """Count a move as done. The partition isn't moved again in this plan."""
        self._count(partition.name, partition.replicas, replicas)
        self._moved.add(partition.name)

    def pin(self, broker: int, partitions: Container[TopicPartition]) -> None:
        """Keep a broker's replicas of these partitions out of the moves that fill other brokers."""
        self._pinned[broker] = partitions

    def lacks_room(self, partition: PlacedPartition) -> bool:
        """Whether only a lack of disk room keeps a partition from moving. The lack is recorded."""
        takers = set(self.with_successors(partition, need_room=False)) - set(partition.replicas)
        for taker in takers:
            self.room.note_lack(taker, partition.name)
        return bool(takers)

    def with_successors(self, partition: PlacedPartition, *, need_room: bool = True) -> Placement:
        """A partition's replicas with successors for leaving and gone brokers; unchanged if none is eligible.

        Preference: the rack with fewest replicas of the partition, a disk that isn't clearly fuller than others, fewest
        replicas of the topic, the lowest load. ``need_room``: only brokers with enough disk room are eligible.

        A partition stays on as many racks as it has, unless a rack has no working broker left or leaves the spec.
        """
        brokers, losing = self._brokers, self._brokers.to_move(partition)
        replicas = self._replace_replicas(partition, losing, need_room=need_room)
        before, possible = brokers.count_racks(partition.replicas), self._usable_racks
        # If a draining broker is the last working one in its rack, it keeps the replica so that the rack isn't lost.
        if not brokers.last_in_rack.isdisjoint(losing) and brokers.count_racks(replicas) < before:
            losing = [replica for replica in losing if replica not in brokers.last_in_rack]
            replicas = self._replace_replicas(partition, losing, need_room=need_room)
            possible += brokers.count_racks(brokers.last_in_rack.intersection(replicas))
        return replicas if brokers.count_racks(replicas) >= min(before, possible) else partition.replicas

    def _replace_replicas(self, partition: PlacedPartition, losing: Container[int], *, need_room: bool) -> Placement:
        replicas = list(partition.replicas)
        kept = [replica for replica in replicas if replica not in losing]
        for place, replica in enumerate(partition.replicas):
            if replica not in losing:
                continue
            takers = [broker for broker in self._takers if broker not in replicas]
            if takers := self.room.list_fitting(takers, partition.name) if need_room else takers:
                replicas[place] = self._choose_successor(partition.name, takers, kept)
                kept.append(replicas[place])
        return tuple(replicas)

    def _choose_successor(self, name: TopicPartition, takers: Sequence[int], kept: Iterable[int]) -> int:
        """The best of the ``takers`` for a new replica of a partition whose other replicas are on the ``kept`` brokers.

        Only the racks with the fewest kept replicas are considered. There, prefer a disk that isn't clearly fuller than
        the others, then the fewest replicas of the topic, and then the lowest load.
        """
        kept_racks = [self._brokers.rack(other) for other in kept]
        kept_in_same_rack = [kept_racks.count(self._racks[broker]) for broker in takers]
        fewest = min(kept_in_same_rack)
        fuller = self.room.fuller(takers) if self._brokers.disks.size(name) else frozenset()
        topic = self._topic_numbers[name.topic]
        return min(
            (broker in fuller, self._of_topic[broker][topic], self._levels[broker], broker)
            for broker, others in zip(takers, kept_in_same_rack, strict=True)
            if others == fewest
        )[-1]

    def list_takers_in_other_racks(self, replicas: Iterable[int]) -> list[int]:
        """Serving brokers in racks that have none of these replicas, those with the lowest load first."""
        used = {self._brokers.rack(replica) for replica in replicas}
        return sorted([id_ for id_ in self._takers if self._racks[id_] not in used], key=self._levels.__getitem__)

    def with_more_racks(self, partition: PlacedPartition) -> Placement:
        """A partition's replicas after those that share a rack have moved to unused racks, as far as there is room."""
        rack, replicas, topic = self._brokers.rack, partition.replicas, self._topic_numbers[partition.name.topic]
        while True:
            on_rack = Counter(map(rack, replicas))
            crowded = max(on_rack.values())
            takers = self.room.list_fitting(self.list_takers_in_other_racks(replicas), partition.name)
            if crowded == 1 or not takers:
                return replicas
            taker = min(takers, key=lambda broker: self._of_topic[broker][topic])
            # The replica leaves the rack with the most replicas, preferably so that leaders remain balanced.
            giver = min(
                (replica for replica in replicas if on_rack[rack(replica)] == crowded),
                key=lambda broker: (self._unbalances_leaders(partition, broker, taker), -self._levels[broker], broker),
            )
            replicas = tuple(taker if replica == giver else replica for replica in replicas)

    def fill_brokers(self, new: Iterable[int], *, instantly: bool = False) -> Iterator[tuple[int, Placement]]:
        """Moves from the most loaded brokers to the ``new`` brokers, until these have their share.

        ``instantly``: each move is done immediately, so it frees the giver's disk and its partition may move again.
        """
        shares = {id_: ceil(self._share(id_)) for id_ in sorted(set(new) & self._brokers.serving)}
        takers = [id_ for id_, share in shares.items() if self._load[id_] < share]
        # Making an offer goes through all replicas of a broker, so each is made once and serves many moves.
        offer = cache(self._make_offer)
        while takers:
            # The least loaded broker gets one replica. It drops out when it has its share, or no replica suits it.
            taker = min(takers, key=self._levels.__getitem__)
            if (best := self._best_move_to(taker, offer)) is None:
                takers.remove(taker)
                continue
            index, giver = best
            name, before = self._names[index], self._placements[index]
            replicas = tuple([taker if broker == giver else broker for broker in before])
            if instantly:
                self._count(name, before, replicas)
                self.room.release(giver, name)
                self._placements[index] = replicas
                self._on[taker].append(index)
            else:
                self.move(self._partitions[index], replicas)
            yield index, replicas
            if self._load[taker] >= shares[taker]:
                takers.remove(taker)

    def count_missing(self, new: Iterable[int]) -> int:
        """The number of replicas that brokers lack to have their share, if racks allow it."""
        return int(sum(max(0, floor(self._share(broker)) - self._load[broker]) for broker in new) / self._average)

    def _share(self, broker: int) -> float:
        """A broker's share of the total load, in proportion to the size of its disk."""
        return self._total * self._capacity[broker] / self._total_capacity

    def _best_move_to(
        self, taker: int, offer: Callable[[int, str | None], ReplicaOffer | None]
    ) -> tuple[int, int] | None:
        """The index of the partition that ``taker`` should get next, and the broker that gives it.

        The most loaded brokers are tried first. ``offer`` returns the replicas that a broker can give to a rack. The
        result is None if no broker has both a suitable replica and clearly more load than ``taker``.
        """
        rack = self._brokers.racks.get(taker) or None  # a broker without a rack shares none with another
        levels = self._levels
        for giver in sorted(levels, key=levels.__getitem__, reverse=True):
            if levels[giver] - levels[taker] < 2 * self._average:
                return None
            if (offered := offer(giver, rack)) is not None:
                suits, needs_leaders = partial(self._suits, giver, taker, rack), self._leads_too_few(giver, taker)
                index = offered.take_best(
                    suits, self.turn, self._of_topic[giver], self._of_topic[taker], leads_too_few=needs_leaders
                )
                if index is not None:
                    return index, giver
        return None

    def _suits(self, giver: int, taker: int, rack: str | None, index: int) -> bool:
        """Whether an offered replica can move now, and narrows the gap between the two brokers."""
        # A move narrows the gap between the levels by the replica's weight times `effect`. If that is twice the gap or
        # more, the brokers end at least as far apart as before.
        replicas, effect = self._placements[index], 1 / self._capacity[giver] + 1 / self._capacity[taker]
        return (
            (self._sizes[index] + self._extra) * effect < 2 * (self._levels[giver] - self._levels[taker])
            and taker not in replicas
            and self._names[index] not in self._moved
            and self.room.fits(taker, self._names[index])
            # The partition may have moved since the offer was made.
            and giver in replicas
            and (rack is None or _keeps_spread(self._racks_of(replicas), self._brokers.rack(giver), rack))
        )

    @cached_property
    def _fixed(self) -> frozenset[int]:
        """The indexes of the partitions that can't fill any broker."""
        return frozenset(
            index
            for index, part in enumerate(self._partitions)
            if not part.free or part.moving or not _may_balance(part.name, self._excluded)
        )

    def _make_offer(self, giver: int, rack: str | None) -> ReplicaOffer | None:
        """The replicas on ``giver`` that may move to a rack, if there are any.

        ``rack`` is the rack of the receiving broker, or None if it has no rack. The offer leaves out partitions that
        can't move (fixed), replicas that a returned broker has to keep (pinned), and replicas whose move would spread
        their partition less evenly over racks.
        """
        giver_rack = self._brokers.rack(giver)
        racks_of = self._racks_of
        offered = list(filterfalse(self._fixed.__contains__, self._on[giver]))
        if giver in self._pinned:
            offered = [index for index in offered if self._names[index] not in self._pinned[giver]]
        if rack is not None and rack != giver_rack:
            offered = self._select_keeping_spread(offered, giver_rack, rack)
        if not offered:
            return None

        may_gain_rack = giver in self._brokers.racks and rack != giver_rack

        def gains_rack(replicas: Placement) -> bool:
            """Whether the move puts a partition with these replicas on one more rack."""
            if not may_gain_rack:
                return False
            racks = racks_of(replicas)
            return racks.count(giver_rack) > 1 and rack not in racks

        partitions = OfferedPartitions(self._names, self._placements, self._sizes, self._topics)
        return ReplicaOffer(partitions, offered, giver, gains_rack)

    def _select_keeping_spread(self, indexes: Sequence[int], source: str, target: str) -> list[int]:
        """The ``indexes`` of the partitions that remain as evenly spread if a replica moves between these two racks."""
        racks_by_partition = list(map(self._racks_of, map(self._placements.__getitem__, indexes)))
        # Many partitions are on the same racks, so each combination is checked only once.
        allowed = {racks for racks in set(racks_by_partition) if _keeps_spread(racks, source, target)}
        if not allowed:
            return []
        return [index for index, racks in zip(indexes, racks_by_partition, strict=True) if racks in allowed]

    def _leads_too_few(self, giver: int, taker: int) -> bool:
        """Whether ``taker`` leads no larger a share of its partitions than ``giver``."""
        return self._led[taker] * self._number[giver] <= self._led[giver] * self._number[taker]

    def _unbalances_leaders(self, partition: PlacedPartition, giver: int, taker: int) -> bool:
        """Whether the move gives a leadership to a broker that has enough, or none to a broker that has too few."""
        return (partition.replicas[0] == giver) != self._leads_too_few(giver, taker)

    def _count(self, name: TopicPartition, before: Placement, replicas: Placement) -> None:
        """Update the loads, the counts and the disk room for a partition that moves from ``before`` to ``replicas``."""
        weight, topic = self._brokers.disks.size(name) + self._extra, self._topic_numbers[name.topic]
        for broker in set(before).symmetric_difference(replicas):
            step = 1 if broker in replicas else -1
            self._load[broker] += step * weight
            self._number[broker] += step
            self._of_topic[broker][topic] += step
            if broker in self._levels:
                self._levels[broker] = self._load[broker] / self._capacity[broker]
            if step > 0:
                self.room.reserve(broker, name)
        self._led[before[0]] -= 1
        self._led[replicas[0]] += 1
        self.turn += 1


def _keeps_spread(racks: Sequence[str], source: str, target: str) -> bool:
    """Whether a partition on these ``racks`` remains as evenly spread if a replica moves from one rack to another."""
    return source == target or racks.count(target) < racks.count(source)
