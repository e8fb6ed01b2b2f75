"""The complete plan of a rebalance, for its preview.

The plan is made by the functions that plan the operator's steps. They run without the limits on moves in flight, and
their moves count as done at once, until nothing is left to do.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas.cluster_load import ClusterLoad
from sluice.plan.replicas.copy_time import PlannedCopy, estimate_copy_time
from sluice.plan.replicas.disk_limit import DiskSizes
from sluice.plan.replicas.move_selection import (
    PlacedPartition,
    PlacementBrokers,
    ReplicaMoves,
    plan_moves,
    play_filling,
)
from sluice.plan.replicas.reassignment_steps import (
    ObservedReplicas,
    check_removals,
    describe_waits,
    placements_after_moves,
)
from sluice.plan.replicas.rebalance_limits import describe_limits
from sluice.plan.replicas.rebalance_types import BrokerLoad, PartitionTraffic, RebalanceOptions, RebalancePreview
from sluice.plan.replicas.replication_factor import Placement
from sluice.plan.replicas.traffic_rebalance import plan_traffic_changes

_ALL: Final = 10**9


def preview_rebalance(
    state: ObservedReplicas, rate: int, options: RebalanceOptions, measured: PartitionTraffic | None = None
) -> RebalancePreview:
    """Plan a rebalance to its end, at a throttle of ``rate`` bytes a second.

    ``measured``: the traffic to show, and to allow for in the time, if the ``options`` don't balance traffic.
    """
    traffic = options.traffic
    if traffic is None:
        traffic = measured or {}
    played = _PlayedRebalance(state)
    original = list(played.partitions)
    disks = played.brokers.disks
    last_moves = played.move_for_racks_and_disks(options)
    load = played.change_for_traffic(options, running=bool(state.rates or state.moving or played.copies))

    changes = _compare_placements(original, played.partitions, played.brokers)
    sizes = [disks.sizes.get(partition.name, 0) for partition in original]
    rates = [traffic.get(partition.name, 0.0) for partition in original]
    before = _measure_brokers(original, sizes, rates, played.brokers.staying, disks)
    time = estimate_copy_time(played.copies, disks, traffic, rate)
    return RebalancePreview(
        before=before,
        after=_measure_brokers(played.partitions, sizes, rates, before, played.brokers.disks),
        moves=changes.moves,
        reorders=changes.reorders,
        rack_repairs=changes.rack_repairs,
        copied_bytes=sum(disks.size(copy.name) * len(copy.takers) for copy in played.copies),
        seconds=time.seconds,
        needed_rate=time.needed_rate,
        limits=[*describe_waits(replace(state, calm=True), last_moves, []), *describe_limits(load)],
    )


class _PlacementChanges(NamedTuple):
    """The partitions that a rebalance changes, with their new replicas.

    Attributes:
        moves: partitions that get other brokers.
        reorders: partitions that only get another order of the same brokers.
        rack_repairs: the number of ``moves`` that put a partition on more racks.
    """

    moves: dict[TopicPartition, Placement]
    reorders: dict[TopicPartition, Placement]
    rack_repairs: int


def _compare_placements(
    before: Sequence[PlacedPartition], after: Sequence[PlacedPartition], brokers: PlacementBrokers
) -> _PlacementChanges:
    moves = {}
    reorders = {}
    rack_repairs = 0
    for old, new in zip(before, after, strict=True):
        if old.replicas == new.replicas:
            continue
        if set(old.replicas) == set(new.replicas):
            reorders[new.name] = new.replicas
            continue
        moves[new.name] = new.replicas
        if brokers.racks and brokers.count_racks(new.replicas) > brokers.count_racks(old.replicas):
            rack_repairs += 1
    return _PlacementChanges(moves, reorders, rack_repairs)


class _PlayedRebalance:
    """The partitions and disks of a cluster whose moves are complete as soon as they are planned."""

    def __init__(self, state: ObservedReplicas) -> None:
        """Start from the state in which all running moves have finished, and let every staying broker be filled."""
        self.partitions = [
            part._replace(moving=False) if part.moving else part for part in placements_after_moves(state)
        ]
        self.copies: list[PlannedCopy] = []
        self._places = {partition.name: index for index, partition in enumerate(self.partitions)}
        # The free room on each broker's disk, which changes with every simulated move.
        self._left = dict(state.brokers.disks.left)
        disks = replace(state.brokers.disks, left=self._left)
        for name, move in state.moving.items():  # their new replicas are counted already
            self._change_room(move.removing, disks.size(name))
        brokers, _ = check_removals(state, self.partitions)
        self._brokers = replace(brokers, new=state.brokers.staying, is_rebalance=True, disks=disks)

    @property
    def brokers(self) -> PlacementBrokers:
        """The brokers, with the room that their disks have now."""
        return replace(self._brokers, disks=replace(self._brokers.disks, left=dict(self._left)))

    def move_for_racks_and_disks(self, options: RebalanceOptions) -> ReplicaMoves:
        """Simulate the moves that don't depend on traffic, until none is left.

        These moves empty leaving brokers, restore returned brokers and repair racks. Unless the rebalance is by
        traffic, they then even out the disks. Return the last plan, which lists the partitions that can't move.
        """
        while True:
            brokers = replace(self.brokers, new=frozenset())
            moves = plan_moves(self.partitions, brokers, _ALL, options.excluded)
            for name, replicas in moves.begin.items():
                self._place(self._places[name], replicas)
            owed = {broker: record for broker, record in brokers.returned.items() if broker not in moves.restored}
            self._brokers = replace(self._brokers, returned=owed)
            if moves.begin or moves.restored:
                continue
            if options.traffic is not None:
                return moves
            filling = list(play_filling(self.partitions, self.brokers, options.excluded))
            for index, replicas in filling:
                self._place(index, replicas)
            if not (filling and moves.cramped):  # the filling may have made room for moves that had to wait
                return moves

    def change_for_traffic(self, options: RebalanceOptions, *, running: bool) -> ClusterLoad:
        """Simulate the leader changes and replica exchanges of a rebalance by traffic, and return the final load.

        Other rebalances change nothing here. ``running`` is True if replicas have moved already, in which case the
        rebalance continues down to a smaller imbalance than it would start for.
        """
        load = ClusterLoad(self.partitions, self.brokers, options)
        if options.traffic is None:
            return load
        while True:
            changes = plan_traffic_changes(load, _ALL, running=running)
            if not changes.count:
                return load
            for name, replicas in changes.reorder.items():
                self._place(self._places[name], replicas)
            moves = [move for exchange in changes.exchanges for move in exchange]
            for name, giver, taker in moves:
                self._replace_replica(self._places[name], giver, taker)
            for name in (*changes.reorder, *(move.name for move in moves)):
                index = self._places[name]
                load.place(index, self.partitions[index].replicas)
            load.brokers = self.brokers
            running = running or bool(moves)

    def _replace_replica(self, index: int, giver: int, taker: int) -> None:
        present = self.partitions[index].replicas
        self._place(index, tuple(taker if broker == giver else broker for broker in present))

    def _place(self, index: int, replicas: Placement) -> None:
        name, before, moving, free, internal = self.partitions[index]
        self.partitions[index] = PlacedPartition(name, replicas, moving, free, internal)
        if takers := [broker for broker in replicas if broker not in before]:
            self.copies.append(PlannedCopy(name, before, takers))
            size = self._brokers.disks.size(name)
            self._change_room(takers, -size)
            self._change_room([broker for broker in before if broker not in replicas], size)

    def _change_room(self, brokers: Iterable[int], change: int) -> None:
        for broker in brokers:
            if broker in self._left:
                self._left[broker] += change


def _measure_brokers(
    partitions: Sequence[PlacedPartition],
    sizes: Sequence[int],
    rates: Sequence[float],
    brokers: Iterable[int],
    disks: DiskSizes,
) -> Mapping[int, BrokerLoad]:
    """The load of these ``brokers``, and of all others that have replicas."""
    replicas = Counter([broker for partition in partitions for broker in partition.replicas])
    leaders = Counter([partition.replicas[0] for partition in partitions if partition.replicas])
    everyone = sorted({*brokers, *replicas})
    stored, written, led = dict.fromkeys(everyone, 0), dict.fromkeys(everyone, 0.0), dict.fromkeys(everyone, 0.0)
    for partition, size, rate in zip(partitions, sizes, rates, strict=True):
        for broker in partition.replicas:
            stored[broker] += size
            written[broker] += rate
        if partition.replicas:
            led[partition.replicas[0]] += rate
    return {
        id_: BrokerLoad(
            stored=stored[id_],
            replicas=replicas[id_],
            leaders=leaders[id_],
            written=written[id_],
            led=led[id_],
            disk_used=disks.used(id_),
            disk_size=disks.capacity.get(id_),
        )
        for id_ in everyone
    }
