"""Limits on the partitions that move at a time: a few large ones or many small ones on each broker.

Moves to or from a broker share its throttle, and so do the records that producers write to moving partitions. With few
moves each ends sooner. But moves begin only every few seconds, so small partitions have to move in large numbers.

If producers use up a broker's throttle, none of its moves advances. So moves begin only while much of the throttle is
left. If the traffic wasn't known then, or has risen since, some moves are cancelled, and begin again later.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final, Literal, NamedTuple

from sluice.plan.kafka_types import Reassignment, TopicDescription, TopicPartition
from sluice.plan.replicas.disk_limit import DiskRoom, DiskSizes
from sluice.plan.replicas.rebalance_types import PartitionTraffic
from sluice.plan.replicas.replication_factor import Placement

LARGE_PER_BROKER: Final = 5
"""Partitions of any size that a broker may send at a time. It may receive as many."""
SMALL_PER_BROKER: Final = 200
"""Partitions that a broker may send or receive at a time, if the throttle lets it copy all within `SMALL_SECONDS`."""
SMALL_SECONDS: Final = 60
MOST_PER_TOPIC: Final = 200
"""A topic's setting lists its throttled replicas, and Kafka stores no value above 32,767 bytes."""
MOST_AT_ONCE: Final = 500
"""Partitions that move at the same time in a cluster.

Reassignments that raise a Topic's replication factor are counted separately, so neither kind waits for the other.
"""
_WRITTEN_SHARE: Final = 0.5
"""The share of the throttle that producers' writes to moving partitions may use, where Sluice has measured them."""
_STARVING_SHARE: Final = 0.9
"""The share from which moves are cancelled. It is far above `_WRITTEN_SHARE`, because their copies are lost."""

Side = tuple[Literal["sends", "receives"], int]
"""One direction of a broker. Each has the throttle's rate."""


class ReplicaMove(NamedTuple):
    """The move of one replica."""

    name: TopicPartition
    giver: int
    taker: int


Exchange = tuple[ReplicaMove, ...]
"""The move of a replica to another broker, followed by the moves of the replicas that come back for it."""


class SideLoad(NamedTuple):
    """Moves on one `Side`: their number, their bytes, and the new bytes a second that the throttle counts."""

    moves: int = 0
    copied: int = 0
    written: float = 0.0

    def plus(self, other: SideLoad) -> SideLoad:
        """The sum of both loads."""
        return SideLoad(self.moves + other.moves, self.copied + other.copied, self.written + other.written)

    def has_room(self, move: SideLoad, rate: int) -> bool:
        """Whether the number and size of these moves allow a further one."""
        return self.moves < LARGE_PER_BROKER or (
            self.moves < SMALL_PER_BROKER and self.copied + move.copied <= rate * SMALL_SECONDS
        )

    def can_keep_up(self, move: SideLoad, rate: int) -> bool:
        """Whether enough of the throttle is left for copying with a further move. A single move always may begin."""
        return not (self.moves or self.written) or self.written + move.written <= rate * _WRITTEN_SHARE


def measure_sides(
    sender: int, replicas: int, takers: Collection[int], size: int, written: float
) -> dict[Side, SideLoad]:
    """The load of a move on the brokers that send and receive; none if it only drops replicas.

    The sender's throttle also counts the new records for the followers among the partition's present ``replicas``.
    """
    if not takers:
        return {}
    sides: dict[Side, SideLoad] = {("receives", taker): SideLoad(1, size, written) for taker in takers}
    sides["sends", sender] = SideLoad(1, size * len(takers), written * (replicas - 1 + len(takers)))
    return sides


@dataclass(frozen=True)
class MoveThrottle:
    """The throttle, and what competes with moves for it.

    Attributes:
        rate: bytes a second for each `Side`.
        traffic: empty if it hasn't been measured.
        topics: by name. They show which broker leads a partition, and how many followers it sends new records to.
        others: running moves that have their own limit on their number, but use the same throttle.
    """

    rate: int
    traffic: PartitionTraffic = field(default_factory=dict)
    topics: Mapping[str, TopicDescription] = field(default_factory=dict)
    others: Mapping[TopicPartition, Reassignment] = field(default_factory=dict)

    def measure(
        self, name: TopicPartition, present: Placement, takers: Collection[int], size: int = 0
    ) -> dict[Side, SideLoad]:
        """The load of a move. Unless `topics` shows a leader, the first of the ``present`` replicas is taken for it."""
        sender = present[0]
        in_sync = len(present)
        partitions = self.topics[name.topic].partitions if name.topic in self.topics else ()
        if name.partition < len(partitions) and (leader := partitions[name.partition].leader) is not None:
            sender = leader
            in_sync = len(set(partitions[name.partition].isr).difference(takers))
        return measure_sides(sender, in_sync, takers, size, self.traffic.get(name, 0.0))

    def measure_running(self, name: TopicPartition, move: Reassignment, size: int = 0) -> dict[Side, SideLoad]:
        """The load of a move that has begun."""
        # Kafka lists the new replicas first, each in the position of the replica that it replaces.
        replaces_leader = move.replicas[0] in move.adding and move.removing
        sender = move.removing[0] if replaces_leader else move.replicas[0]
        followers = [broker for broker in move.replicas if broker != sender and broker not in move.adding]
        return self.measure(name, (sender, *followers), move.adding, size)

    def list_outrun_sides(self, load: Mapping[Side, SideLoad]) -> set[Side]:
        """The sides whose throttle the new records of one move use up. With any, that move never finishes."""
        return {side for side, move in load.items() if move.written >= self.rate}


def limit_moves(
    wanted: Mapping[TopicPartition, Placement],
    before: Mapping[TopicPartition, Placement],
    running: Mapping[TopicPartition, Reassignment],
    disks: DiskSizes,
    throttle: MoveThrottle,
) -> dict[TopicPartition, Placement]:
    """Those of the ``wanted`` moves that may begin beside the ``running`` ones. Earlier ones are preferred.

    A move that can't finish at the present traffic begins only where no other move is waiting.

    Args:
        wanted: new replicas of partitions.
        before: their present replicas.
    """
    load = _MoveLoad(running, disks, throttle)
    needed = _list_needed_sides(wanted, before, throttle)
    begin = {}
    for name, replicas in wanted.items():
        present = before.get(name, replicas)
        takers = set(replicas) - set(present)
        if throttle.list_outrun_sides(throttle.measure(name, present, takers)) & needed:
            continue
        if load.admits_number([name]) and load.has_room(name, present, takers):
            load.add(name, present, takers)
            begin[name] = replicas
    return begin


def find_starving_moves(
    running: Mapping[TopicPartition, Reassignment],
    wanted: Mapping[TopicPartition, Placement],
    before: Mapping[TopicPartition, Placement],
    disks: DiskSizes,
    throttle: MoveThrottle,
) -> set[TopicPartition]:
    """The ``running`` moves to cancel, because their partitions' new records keep other moves from finishing.

    The moves with the least left to copy continue. A move that can't finish even alone is cancelled only for the sake
    of a running or ``wanted`` move that can.

    A side is the sending or the receiving direction of one broker, each with its own throttle. ``wanted`` has the new
    replicas of moves that haven't started, and ``before`` has their present replicas.
    """
    loads = {name: throttle.measure_running(name, move) for name, move in running.items()}
    starved_sides = _find_starved_sides(loads.values(), throttle.rate)
    if not starved_sides:
        return set()
    # For each move, the sides whose throttle its own new records use up.
    outrun_sides = {name: throttle.list_outrun_sides(load) for name, load in loads.items()}
    can_finish = [name for name in running if not outrun_sides[name]]

    # A move that never finishes is cancelled if it uses up a side that a move that can finish needs.
    needed_sides = _list_needed_sides(wanted, before, throttle)
    for name in can_finish:
        needed_sides.update(loads[name])
    blocking = {name for name in running if outrun_sides[name] & needed_sides}

    # The other moves can each finish alone, but may be too many together.
    nearest_to_done_first = sorted(can_finish, key=lambda name: (disks.left_to_copy.get(name, 0), name))
    surplus = _find_surplus_moves({name: loads[name] for name in nearest_to_done_first}, starved_sides, throttle.rate)
    return blocking | surplus


def _find_starved_sides(loads: Iterable[Mapping[Side, SideLoad]], rate: int) -> set[Side]:
    """The sides on which the new records of all moves together leave too little of the throttle for copying."""
    written: dict[Side, float] = defaultdict(float)
    for load in loads:
        for side, move in load.items():
            written[side] += move.written
    return {side for side, total in written.items() if total >= rate * _STARVING_SHARE}


def _find_surplus_moves(
    loads: Mapping[TopicPartition, Mapping[Side, SideLoad]], starved: set[Side], rate: int
) -> set[TopicPartition]:
    """The moves whose new records don't fit on a ``starved`` side, beside those of the moves earlier in ``loads``."""
    surplus = set()
    kept: dict[Side, float] = defaultdict(float)
    for name, load in loads.items():
        shares = {side: move.written for side, move in load.items() if side in starved and move.written}
        if any(kept[side] and kept[side] + share > rate * _WRITTEN_SHARE for side, share in shares.items()):
            surplus.add(name)
            continue
        for side, share in shares.items():
            kept[side] += share
    return surplus


def _list_needed_sides(
    wanted: Mapping[TopicPartition, Placement], before: Mapping[TopicPartition, Placement], throttle: MoveThrottle
) -> set[Side]:
    """The sides of those ``wanted`` moves that can finish."""
    needed: set[Side] = set()
    for name, replicas in wanted.items():
        present = before.get(name, replicas)
        load = throttle.measure(name, present, set(replicas) - set(present))
        if not throttle.list_outrun_sides(load):
            needed.update(load)
    return needed


def limit_exchanges(
    wanted: Iterable[Exchange],
    before: Mapping[TopicPartition, Placement],
    running: Mapping[TopicPartition, Reassignment],
    disks: DiskSizes,
    throttle: MoveThrottle,
) -> dict[TopicPartition, Placement]:
    """New replicas for those of the ``wanted`` exchanges that may begin beside the ``running`` moves.

    An exchange moves a replica to another broker, which may give replicas back. It begins completely or not at all,
    since a part of it could unbalance the brokers. So its last moves may exceed the number that a broker has at a time.
    A partition takes part only in the first exchange that includes it.
    """
    load = _MoveLoad(running, disks, throttle)
    room = DiskRoom(disks)
    new_replicas: dict[TopicPartition, Placement] = {}
    in_earlier_exchanges: set[TopicPartition] = set()
    waiting_givers: set[int] = set()
    waiting_takers: set[int] = set()
    for exchange in wanted:
        names = [move.name for move in exchange]
        givers = {move.giver for move in exchange}
        takers = {move.taker for move in exchange}
        repeats_partition = not in_earlier_exchanges.isdisjoint(names)
        in_earlier_exchanges.update(names)
        # Exchanges build on each other: a taker may first have to give something away, or a giver to get something.
        builds_on_waiting = bool(takers & waiting_givers or givers & waiting_takers)
        if repeats_partition or builds_on_waiting or not _fits_exchange(exchange, before, load, room):
            waiting_givers |= givers
            waiting_takers |= takers
            continue
        for name, giver, taker in exchange:
            load.add(name, before[name], [taker])
            room.reserve(taker, name)
            new_replicas[name] = tuple(taker if broker == giver else broker for broker in before[name])
    return new_replicas


def _fits_exchange(
    exchange: Exchange, before: Mapping[TopicPartition, Placement], load: _MoveLoad, room: DiskRoom
) -> bool:
    """Whether the limits on the number of moves, the throttle, and the takers' disks all allow an exchange."""
    if not load.admits_number([move.name for move in exchange]):
        return False
    if not all(load.has_room(move.name, before[move.name], [move.taker]) for move in exchange):
        return False
    incoming: dict[int, list[TopicPartition]] = defaultdict(list)
    for move in exchange:
        incoming[move.taker].append(move.name)
    return all(room.fit_all(taker, names) for taker, names in incoming.items())


def list_outrun_moves(running: Mapping[TopicPartition, Reassignment], throttle: MoveThrottle) -> list[TopicPartition]:
    """The moves that never finish, because the new records of their partition alone use up the sender's throttle."""
    return sorted(
        name for name, move in running.items() if throttle.list_outrun_sides(throttle.measure_running(name, move))
    )


class _MoveLoad:
    """Moves and their bytes, for the sending and the receiving side of each broker."""

    def __init__(
        self, running: Mapping[TopicPartition, Reassignment], disks: DiskSizes, throttle: MoveThrottle
    ) -> None:
        self._disks = disks
        self._throttle = throttle
        self._of_topic: Counter[str] = Counter()
        self._total = 0
        self._sides: dict[Side, SideLoad] = defaultdict(SideLoad)
        for name, move in running.items():
            self._count(name, throttle.measure_running(name, move, disks.size(name)))
        for name, move in throttle.others.items():
            for side, load in throttle.measure_running(name, move).items():
                self._sides[side] = self._sides[side].plus(SideLoad(written=load.written))

    def admits_number(self, names: Collection[TopicPartition]) -> bool:
        return self._total + len(names) <= MOST_AT_ONCE and all(
            self._of_topic[name.topic] + len(names) <= MOST_PER_TOPIC for name in names
        )

    def has_room(self, name: TopicPartition, present: Placement, takers: Collection[int]) -> bool:
        rate = self._throttle.rate
        return all(
            self._sides[side].has_room(move, rate) and self._sides[side].can_keep_up(move, rate)
            for side, move in self._throttle.measure(name, present, takers, self._disks.size(name)).items()
        )

    def add(self, name: TopicPartition, present: Placement, takers: Collection[int]) -> None:
        self._count(name, self._throttle.measure(name, present, takers, self._disks.size(name)))

    def _count(self, name: TopicPartition, load: Mapping[Side, SideLoad]) -> None:
        self._total += 1
        self._of_topic[name.topic] += 1
        for side, move in load.items():
            self._sides[side] = self._sides[side].plus(move)
