"""Plans the next step of moving replicas: what to record, throttle, start, cancel and clean up, in this order.

Earlier steps are read back from Kafka, where Sluice's moves and throttles have a marker
(`sluice.plan.replicas.throttles`). A broker's replicas are recorded before other brokers take them over.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from sluice.api.reasons import Reason
from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.kafka_types import Reassignment, TopicDescription, TopicPartition
from sluice.plan.problem import Problem
from sluice.plan.replicas import throttles
from sluice.plan.replicas.broker_removal_and_transfers import find_removal_problem
from sluice.plan.replicas.cluster_load import ClusterLoad
from sluice.plan.replicas.disk_limit import find_overfilling_moves
from sluice.plan.replicas.move_limits import (
    MOST_AT_ONCE,
    MoveThrottle,
    find_starving_moves,
    limit_moves,
    list_outrun_moves,
)
from sluice.plan.replicas.move_selection import PlacedPartition, PlacementBrokers, Placements, ReplicaMoves, plan_moves
from sluice.plan.replicas.rebalance_limits import describe_limits
from sluice.plan.replicas.rebalance_types import PartitionTraffic, RebalanceOptions
from sluice.plan.replicas.replication_factor import Placement
from sluice.plan.replicas.throttles import Lists
from sluice.plan.replicas.traffic_rebalance import add_traffic_changes
from sluice.plan.text import describe_partitions, name_items


@dataclass(frozen=True, kw_only=True)
class ObservedReplicas:
    """The observed state of a cluster's replicas and brokers.

    Attributes:
        moving: running moves, also those that Sluice didn't begin.
        lists: throttled-replica lists, by topic.
        rates: throttle rates among the cluster-wide broker defaults.
        leaving: names of brokers that the spec no longer has, by id.
        lost: leaving brokers that have been away for too long.
        records: placements from before other brokers took over the replicas, by broker.
        calm: moves may begin; else nodes are about to be restarted.
        silent: unfenced brokers that don't report their free disk space.
        ended: moves that have ended since ``topics`` were described, which may still have their previous replicas.
        traffic: the latest measurement; empty if there is none.
    """

    topics: Sequence[TopicDescription]
    moving: Mapping[TopicPartition, Reassignment]
    lists: Mapping[str, Lists]
    rates: Mapping[str, str]
    brokers: PlacementBrokers
    leaving: Mapping[int, str] = field(default_factory=dict)
    lost: frozenset[int] = frozenset()
    records: Mapping[int, Placements] = field(default_factory=dict)
    calm: bool = True
    silent: Sequence[int] = ()
    ended: Mapping[TopicPartition, Reassignment] = field(default_factory=dict)
    traffic: PartitionTraffic = field(default_factory=dict)


@dataclass(frozen=True, kw_only=True)
class ReassignmentStep:
    """One step of moving replicas: actions in the order of the attributes, and the progress to report.

    Attributes:
        rates: rates to be set as default of all brokers.
        lists: changes of throttled replicas, by topic: those that begin to move are added, the finished are removed.
        cancel: Sluice's moves to brokers that can no longer take them, or whose disks would get too full, and the
            ``postponed`` moves.
        begin: new replicas of partitions.
        remove_rates: the rates must be removed after that.
        forget: brokers whose ``records`` (placements from before a takeover) are no longer needed.
        running: number of partitions that Sluice is moving.
        problem: the reason that brokers can't be removed.
        limits: in the step that ends a rebalance, the imbalances that remain and their causes.
        postponed: running moves that begin again later, because they leave too little of the throttle to others.
    """

    records: Mapping[int, Placements]
    rates: Mapping[str, str]
    lists: Mapping[str, Mapping[str, str | None]]
    cancel: Sequence[TopicPartition]
    begin: Placements
    remove_rates: bool
    forget: Sequence[int]
    moves: ReplicaMoves
    running: int
    waits: Sequence[str]
    problem: Problem | None = None
    limits: Sequence[str] = ()
    postponed: Sequence[TopicPartition] = ()

    @property
    def reorder(self) -> Placements:
        """New orders of partitions' present replicas. They copy nothing, and can be sent together with ``begin``."""
        return self.moves.reorder

    @property
    def awaits_internal_topics(self) -> bool:
        """Whether only the replication factor of internal topics keeps brokers from being removed."""
        return self.problem is not None and self.problem.waiting


def plan_reassignment(state: ObservedReplicas, rate: int, options: RebalanceOptions | None = None) -> ReassignmentStep:
    """Plan the next reassignments and their throttles. ``rate``: the throttle for each broker, in bytes a second.

    The ``options`` apply only during a rebalance.
    """
    if options is None or not state.brokers.is_rebalance:
        options = RebalanceOptions()
    planner = _StepPlanner(state, rate, options)
    moves = planner.choose_moves()
    # The moves that are postponed no longer count, and so make room for new moves.
    planner.postpone_starving_moves(moves.begin)
    moves = planner.limit_new_moves(moves)
    if planner.by_traffic and not moves.left:
        moves = planner.balance_traffic(moves)
    return planner.build_step(moves)


class _StepPlanner:
    """The phases of `plan_reassignment`.

    Attributes:
        by_traffic: a rebalance is running that evens out the brokers' traffic.
    """

    def __init__(self, state: ObservedReplicas, rate: int, options: RebalanceOptions) -> None:
        self.by_traffic = options.traffic is not None
        self._state = state
        self._options = options
        self._partitions = placements_after_moves(state)
        self._before = {partition.name: partition.replicas for partition in self._partitions}
        self._brokers, self._removal_problem = check_removals(state, self._partitions)
        self._running = _RunningMoves(state, self._brokers)
        topics = {topic.name: topic for topic in state.topics}
        self._throttle = MoveThrottle(rate, state.traffic or options.traffic or {}, topics)

    def choose_moves(self) -> ReplicaMoves:
        """The moves that should begin, regardless of the throttle. None begins while nodes are restarting."""
        most = MOST_AT_ONCE - len(self._running.select_counted()) if self._state.calm else 0
        # A rebalance by traffic doesn't fill brokers by size.
        brokers = replace(self._brokers, new=frozenset()) if self.by_traffic else self._brokers
        return plan_moves(self._partitions, brokers, most, self._options.excluded)

    def postpone_starving_moves(self, wanted: Placements) -> None:
        """Mark the running moves that leave too little of the throttle to other running or ``wanted`` moves."""
        running = self._running
        running.postponed = find_starving_moves(
            running.select_continuing(), wanted, self._before, self._brokers.disks, self._throttle
        )
        # The continuing moves that raise a replication factor use the same throttle as the new moves.
        self._throttle = replace(self._throttle, others=running.select_growing())

    def limit_new_moves(self, moves: ReplicaMoves) -> ReplicaMoves:
        """Keep only as many new moves as the throttle can finish beside the running ones."""
        counted = self._running.select_counted()
        begin = limit_moves(moves.begin, self._before, counted, self._brokers.disks, self._throttle)
        return replace(moves, begin=begin)

    def balance_traffic(self, moves: ReplicaMoves) -> ReplicaMoves:
        """Add the moves and the changes of leaders that even out the traffic."""
        state = self._state
        load = ClusterLoad(self._partitions, self._brokers, self._options)
        counted = self._running.select_counted()
        has_begun = bool(state.rates or state.moving)
        return add_traffic_changes(moves, load, counted, self._throttle, calm=state.calm, running=has_begun)

    def build_step(self, moves: ReplicaMoves) -> ReassignmentStep:
        """The step that begins these ``moves``, with its throttles, cancellations and messages."""
        state, running = self._state, self._running
        changes = {name: (self._before[name], replicas) for name, replicas in moves.begin.items()}
        has_own_moves = bool(running.own or moves.begin)
        wanted_rates = throttles.throttle_rates(self._throttle.rate)
        # A rebalance by traffic knows from the rates that it has begun, so they stay between its moves.
        needs_rates = has_own_moves or state.moving or (self.by_traffic and moves.left)
        ends_rebalance = self._brokers.is_rebalance and bool(moves.filled)
        moved_by_other_tools = sorted({name.topic for name in state.moving if name not in running.own})
        never_finishing = list_outrun_moves(running.own, self._throttle)
        return ReassignmentStep(
            records=_records(state, self._brokers, moves, self._before),
            rates=wanted_rates if has_own_moves and dict(state.rates) != wanted_rates else {},
            lists=throttles.plan_throttle_lists(changes, state.moving, state.lists),
            cancel=sorted(running.impossible | running.postponed),
            begin=moves.begin,
            remove_rates=bool(state.rates) and not needs_rates,
            forget=sorted(moves.restored | (state.records.keys() - state.brokers.staying)),
            moves=moves,
            running=len(running.own),
            waits=[*describe_waits(state, moves, moved_by_other_tools), *_describe_outrun(never_finishing)],
            problem=self._removal_problem,
            limits=describe_limits(ClusterLoad(self._partitions, self._brokers, self._options))
            if ends_rebalance
            else (),
            postponed=sorted(running.postponed),
        )


class _RunningMoves:
    """The running moves that use Sluice's throttle.

    Attributes:
        own: the moves that Sluice has begun.
        impossible: own moves to brokers that can no longer take them, or whose disks would get too full.
        postponed: own moves that leave too little of the throttle to others.
    """

    def __init__(self, state: ObservedReplicas, brokers: PlacementBrokers) -> None:
        """Find Sluice's own moves among the running ones, and those that can't finish and have to be cancelled."""
        self.own: dict[TopicPartition, Reassignment] = {}
        # Sluice's own moves, and all moves of topics in which every replica is throttled.
        self._throttled: dict[TopicPartition, Reassignment] = {}
        for name, move in state.moving.items():
            lists = state.lists.get(name.topic, {})
            if throttles.is_own_move(name, move, lists):
                self.own[name] = move
            if name in self.own or throttles.is_wholly_throttled(lists):
                self._throttled[name] = move
        takers = brokers.staying - brokers.gone
        self.impossible = {name for name, move in self.own.items() if not takers.issuperset(move.adding)}
        self.impossible |= find_overfilling_moves(brokers.disks, self.select_continuing())
        self.postponed: set[TopicPartition] = set()

    def select_continuing(self) -> dict[TopicPartition, Reassignment]:
        """Sluice's own moves that are still possible."""
        return {name: move for name, move in self.own.items() if name not in self.impossible}

    def select_counted(self) -> dict[TopicPartition, Reassignment]:
        """The moves that count towards the limits on the number of moves."""
        return {name: move for name, move in self._throttled.items() if not move.grows and name not in self.postponed}

    def select_growing(self) -> dict[TopicPartition, Reassignment]:
        """The continuing moves that raise a replication factor. They have their own limit on their number."""
        cancelled = self.impossible | self.postponed
        return {name: move for name, move in self._throttled.items() if move.grows and name not in cancelled}


def find_lasting_shortage(step: ReassignmentStep, brokers: PlacementBrokers) -> Mapping[int, int]:
    """The bytes of room that brokers lack for waiting moves, unless a broker that may have room is about to start.

    Volumes grow by this figure, and they never shrink again.
    """
    return step.moves.short if brokers.serving >= brokers.staying - brokers.gone else {}


def placements_after_moves(state: ObservedReplicas) -> list[PlacedPartition]:
    """Partitions as they will be when all running moves are done."""
    foreign = {topic for topic, lists in state.lists.items() if throttles.is_foreign_throttle(lists)}
    placements, moving = [], {**state.ended, **state.moving}
    for topic in state.topics:
        for part in topic.partitions:
            name = TopicPartition(topic.name, part.id)
            move = moving.get(name)
            replicas = (
                tuple(broker for broker in part.replicas if broker not in move.removing) if move else part.replicas
            )
            free = part.leader is not None and topic.name not in foreign
            placements.append(PlacedPartition(name, replicas, move is not None, free, topic.internal))
    return placements


def check_removals(
    state: ObservedReplicas, partitions: Sequence[PlacedPartition]
) -> tuple[PlacementBrokers, Problem | None]:
    """The brokers to plan for, and the reason if the leaving ones can't be removed.

    These then count as staying, except for lost brokers, whose partitions would otherwise lack a replica until then.
    """
    brokers, names = state.brokers, list(state.leaving.values())
    if not names:
        return brokers, None
    problem = find_removal_problem(partitions, len(brokers.staying), names)
    # Internal topics must not lose replicas for a removal that is then refused.
    if problem is None or problem.waiting:
        problem = _refuse_if_too_full(state, partitions) or problem
    if problem is None:
        return brokers, None
    return replace(brokers, staying=brokers.staying | (state.leaving.keys() - state.lost)), problem


def _refuse_if_too_full(state: ObservedReplicas, partitions: Sequence[PlacedPartition]) -> Problem | None:
    """The refusal to remove brokers if their replicas don't all fit on the disks of the staying brokers; else None.

    A staying broker that is being restarted is back in a moment, and counts.
    """
    brokers = replace(
        state.brokers,
        serving=state.brokers.staying - state.brokers.gone,
        new=frozenset(),
        returned={},
        is_rebalance=False,
    )
    # Replicas that stay are already counted in the disks' free room.
    losing = [partition for partition in partitions if not brokers.serving.issuperset(partition.replicas)]
    if _fits_in_groups(losing, brokers):
        return None
    moves = plan_moves(losing, brokers, len(losing))
    on_leaving_brokers = {
        partition.name for partition in losing if not state.leaving.keys().isdisjoint(partition.replicas)
    }
    if on_leaving_brokers.isdisjoint(moves.cramped):
        return None
    return Problem(
        Reason.SCALE_DOWN_REFUSED,
        f"{', '.join(state.leaving.values())} can't be removed: {state.brokers.disks.shortage(moves.short)}. Until "
        "then, no other replicas are moved either. To cancel the removal, restore the pool or its previous number of "
        "nodes",
    )


def _fits_in_groups(losing: Sequence[PlacedPartition], brokers: PlacementBrokers) -> bool:
    """Whether there is room even if all partitions with the same brokers move together, as one large partition.

    That is usually so, and takes a tenth of the time of placing 100,000 partitions one by one, as for a whole pool.
    """
    groups: dict[tuple[frozenset[int], bool], PlacedPartition] = {}
    sizes: dict[tuple[str, int], int] = defaultdict(int)
    for partition in losing:
        if partition.free and not partition.moving:
            first = groups.setdefault((frozenset(partition.replicas), partition.name.topic == PROBE_TOPIC), partition)
            sizes[first.name] += brokers.disks.size(partition.name)
    disks = replace(brokers.disks, sizes=sizes)
    moves = plan_moves(list(groups.values()), replace(brokers, disks=disks), len(groups))
    settled = brokers.serving | brokers.last_in_rack
    return not moves.cramped and all(map(settled.issuperset, moves.begin.values()))


def _records(
    state: ObservedReplicas, brokers: PlacementBrokers, moves: ReplicaMoves, before: Placements
) -> dict[int, Placements]:
    """Present placements of brokers that are gone, if other brokers are about to take over any of their replicas.

    These records allow a broker to get its replicas back when it returns. Only the records that differ from the stored
    ones are returned, by broker.
    """
    records: dict[int, Placements] = {}
    for broker in brokers.gone:
        if any(broker in before[name] for name in moves.begin):
            own = {
                name: replicas
                for name, replicas in before.items()
                if broker in replicas and not _is_stand_in(broker, name, replicas, state.records)
            }
            # Earlier entries win: a replica list from the middle of a move also has the successors.
            record = {**own, **state.records.get(broker, {})}
            if record != state.records.get(broker):
                records[broker] = record
    return records


def _is_stand_in(broker: int, name: TopicPartition, replicas: Placement, records: Mapping[int, Placements]) -> bool:
    """Whether a broker has a replica only in place of another broker, which is to get it back."""
    place = replicas.index(broker)
    return any(
        other not in replicas and broker not in record[name] and record[name].index(other) == place
        for other, record in records.items()
        if name in record
    )


def _describe_outrun(partitions: Sequence[TopicPartition]) -> list[str]:
    if not partitions:
        return []
    return [
        f"the move of {describe_partitions(partitions)} can't finish, because producers write faster than the throttle "
        "allows brokers to copy. Raise spec.rebalance.bytesPerSecond"
    ]


def describe_postponed(partitions: Sequence[TopicPartition]) -> str:
    """The message on moves that were cancelled so that others can finish."""
    return (
        f"Sluice has cancelled the move of {describe_partitions(partitions)}, and will start it again after other "
        "moves have finished, because the records that producers write to the moving partitions were using up the "
        "throttle. To move more partitions at a time, raise spec.rebalance.bytesPerSecond"
    )


def describe_waits(state: ObservedReplicas, moves: ReplicaMoves, others: Sequence[str]) -> list[str]:
    """Reasons that moves wait, without counts, so that the status doesn't change while moves go on.

    ``others`` are the topics whose partitions another tool is moving.
    """
    if not (moves.left or moves.stuck or moves.cramped or state.brokers.new):
        return []
    waits = []
    if topics := sorted({name.topic for name in moves.cramped}):
        waits.append(
            f"replicas of {name_items('topic', topics)} can't be moved yet: {state.brokers.disks.shortage(moves.short)}"
        )
    if state.silent:
        numbers = ", ".join(map(str, state.silent))
        waits.append(f"Sluice moves no replicas to these brokers until it can read their free disk space: {numbers}")
    foreign = sorted(topic for topic, lists in state.lists.items() if throttles.is_foreign_throttle(lists))
    if others:
        waits.append(
            f"another tool is moving partitions of {name_items('topic', others)}, and Sluice doesn't interfere with "
            "those moves"
        )
    if foreign:
        waits.append(
            f"another tool has left replication throttles on {name_items('topic', foreign)}. Sluice moves the "
            f"replicas once you remove the topic settings {' and '.join(throttles.LISTS)}"
        )
    if stuck := sorted({name.topic for name in moves.stuck} - set(foreign)):
        waits.append(
            f"replicas of {name_items('topic', stuck)} can't be moved: either their partitions have no leader, or the "
            "replicas would be on fewer racks after the move. Start brokers that are down, or add brokers in other "
            "racks"
        )
    if unspread := sorted({name.topic for name in moves.unspread} - set(foreign)):
        waits.append(
            f"partitions of {name_items('topic', unspread)} can't be spread over more racks yet: either they have no "
            "leader, or no broker is available in another rack. Start the brokers that are down"
        )
    if not state.calm:
        waits.append("Sluice starts no new replica moves while nodes are restarting")
    return waits
