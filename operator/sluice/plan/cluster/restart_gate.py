"""The restart gate: decide which node a rolling restart may stop next, or why it has to wait.

A node is *stale* if it doesn't match the spec, for example after a change of its configuration. Every restart is
decided here, and other code passes its objections in as ``vetoes``. The gate guarantees three things:

- At most one working node is down at a time.
- No partition falls below ``min.insync.replicas``.
- A majority of the controllers remains caught up.

For example, a partition has replicas on the brokers 1, 2 and 3, ``min.insync.replicas`` is 2, and broker 3 is out of
sync. Neither broker 1 nor broker 2 may stop, because one in-sync replica would remain. Broker 3 may.

Waiting can't help a partition without a spare replica, or a quorum of fewer than three controllers. The gate restarts
such nodes anyway, and for partitions it adds a note that writes will pause.

Stale nodes are restarted in this order:

1. Broken nodes (`NodeState.is_broken`), and brokers that aren't registered. The new spec may be their fix.
2. Controllers. The active one is last, so that the quorum elects a new leader only once.
3. Brokers. Those that are being removed from the cluster are last.

If none of the nodes whose turn it is may stop, the gate tries a lagging node, whose restart may help it catch up.

A restart that a user requests for one node passes the same checks, in `plan_requested_restart`.

A *sick leader* (`sluice.plan.cluster.failover.sick_leaders`) is the only in-sync replica of partitions, and waiting
doesn't change that. A rollback, a requested restart and an eviction may stop it if each of these partitions has an
eligible replica that can lead instead (`list_sick_leader_objections`). It then goes first, and doesn't wait for nodes
that Kafka knows to be down.

The gate has no memory. It is called again with a fresh observation before each step, so the operator can be killed at
any time. The caller has to pass every running node, including those of pools that were removed from the spec. The gate
waits for each node that isn't ready, unless that node is *idle*, which means that Kafka doesn't depend on it.
`find_nodes_lost_in_restarts` has the exception to that.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from enum import Enum
from itertools import chain
from types import MappingProxyType
from typing import Final

from sluice.manifests.names import PROBE_TOPIC, pod
from sluice.plan.cluster.failover.termination_message import FullDisk
from sluice.plan.kafka_types import QuorumDescription, TopicDescription, TopicPartition
from sluice.plan.text import join_some

_NO_ANSWER: Final = "Kafka isn't responding, so Sluice can't check whether it is safe to restart a node"


class NodeHealth(Enum):
    """A node's health, as Kubernetes sees its pod."""

    READY = "ready"
    STARTING = "starting"
    """The pod is being created, or Kafka starts or recovers its log: leave the node alone."""
    STUCK = "stuck"
    """It won't become ready without help: it keeps crashing, can't be scheduled, or its image can't be pulled."""


@dataclass(frozen=True)
class NodeState:
    """The observed state of one node. ``why_stale``: the reason to restart it; None if it matches the spec."""

    id: int
    name: str
    controller: bool
    broker: bool
    health: NodeHealth
    why_stale: str | None = None
    trouble: str = ""
    """The reason that the node isn't ready, in words."""
    disk_fails: bool = False
    """The node isn't ready because of its disk."""
    full_disk: FullDisk | None = None
    """The measurement of its disk, if the node waits because that disk is full."""
    leaving: bool = False
    """The broker was removed from the spec. It is deleted once its replicas have moved to other brokers."""
    drained: bool = False
    """The broker gives its replicas away, or has none, and stays in the spec. The probe doesn't measure it."""
    volume_deleting: bool = False
    """Its PersistentVolumeClaim is being deleted, and disappears as soon as the pod does."""
    lacks: str = ""
    """The reason why the pod of its restart couldn't start, if that template refers to an object that is missing."""
    present_lacks: str = ""
    """The same for the pod after an eviction, which needs a working StatefulSet and uses its present template."""
    certificate_expired: bool = False
    """The node runs with an expired certificate, so no TLS connection to or from it succeeds."""
    pod_blocked: bool = False
    """Kubernetes refuses its pod, or hasn't started Kafka in it for a minute. Only another template may help."""
    recovering: bool = False
    """The broker is recovering its logs, and makes progress. A restart would make it begin again."""
    stopping: bool = False
    """Its pod is being deleted, or Kafka doesn't run in the next one yet. Kafka may take seconds to notice."""
    overdue: bool = False
    """Its pod has been unready for longer than an ordinary start takes."""
    idle: bool = False
    """It has been down for minutes, and Kafka doesn't depend on it (`find_unused_nodes`), so nothing waits for it."""
    restarting: bool = False
    """Sluice has restarted it while it worked, and it hasn't been ready since."""
    hung: bool = False
    """Its pod is ready, but Kafka has fenced the broker for minutes. The probes only open a connection."""
    sick_since: datetime | None = None
    """Since when the broker has been a sick leader: its followers can't stay in sync with it, but can with others."""
    reverting: bool = False
    """Its restart takes back or replaces an unfinished change, or may cure it. Only known beside a sick leader."""
    canary_rank: int = 0
    """Among nodes whose turn it is, the one with the highest rank restarts first, because most clients test it."""

    @property
    def is_working(self) -> bool:
        """Whether the node's pod is ready, and its broker doesn't hang."""
        return self.health is NodeHealth.READY and not self.hung

    @property
    def why_not_restart(self) -> str:
        """The reason why the node can't be restarted, whatever the state of Kafka is; empty if there is none."""
        if self.volume_deleting:
            return (
                f"the PersistentVolumeClaim of {self.name} is being deleted, so a restart would lose its data. Copy "
                "any data that you need, or delete the pod if other replicas have all of the data"
            )
        return f"{self.name} wouldn't start again: {self.lacks}" if self.lacks else ""

    @property
    def is_pinned(self) -> bool:
        """Whether the node wouldn't come back from an eviction with its data."""
        return self.volume_deleting or bool(self.present_lacks)

    @property
    def is_broken(self) -> bool:
        """Whether the node is stuck or idle, has an expired certificate or a blocked pod: a restart costs nothing."""
        return self.health is NodeHealth.STUCK or self.idle or self.certificate_expired or self.pod_blocked


@dataclass(frozen=True)
class PartitionState:
    """A partition's replicas, ISR and min ISR, for deciding whether a broker may restart.

    ``staying``: replicas that a running reassignment, if any, doesn't remove; ``adding``: those that it adds.
    ``eligible``: replicas that aren't in sync, but have all committed records (KIP-966); None if they weren't read.
    """

    name: TopicPartition
    replicas: frozenset[int]
    isr: frozenset[int]
    min_isr: int
    staying: frozenset[int]
    adding: frozenset[int] = frozenset()
    eligible: frozenset[int] | None = None
    leader: int | None = None

    @property
    def needed(self) -> int:
        """The number of in-sync replicas that have to remain when a broker stops.

        This is ``min.insync.replicas``, but at most the number of other replicas, since waiting for more would never
        end. It is at least 1, so that the last in-sync replica never stops while others can still catch up with it.
        """
        return max(1, min(self.min_isr, self.copies - 1))

    @property
    def copies(self) -> int:
        """The replication factor, without the extra replicas of a running reassignment."""
        return max(len(self.staying), len(self.replicas - self.adding))

    def remaining(self, broker: int) -> int:
        """The number of in-sync replicas without ``broker``, even if a reassignment finishes during the restart.

        A reassignment removes the old replicas once all new ones are in sync. So it can't finish while a new replica is
        down. Otherwise it can, and then only the replicas that it keeps or adds are left.
        """
        now = self.isr - {broker}
        return len(now) if broker in self.adding else min(len(now), len((now & self.staying) | self.adding))

    @property
    def whole(self) -> bool:
        """Whether all replicas are in sync, and no reassignment is running."""
        return self.isr == self.replicas == self.staying and not self.adding


@dataclass(frozen=True)
class KafkaState:
    """The state that Kafka reports. ``brokers`` are the ids of the brokers that are registered and not fenced.

    ``partitions`` may omit those that can lose any one broker: all their replicas are in sync and on ``brokers``, there
    are more than ``min.insync.replicas``, and no reassignment is running.
    """

    brokers: frozenset[int]
    quorum: QuorumDescription
    partitions: Sequence[PartitionState]

    def counts_on(self, node_id: int) -> bool:
        """Whether a node serves as a broker, or is a caught-up voter."""
        return node_id in self.brokers or node_id in self.quorum.caught_up

    def list_alone(self, broker: int) -> list[PartitionState]:
        """The replicated partitions in which a broker is the only in-sync replica."""
        return [
            partition
            for partition in self.partitions
            if partition.isr == {broker} and len(partition.replicas - partition.adding) > 1
        ]


@dataclass(frozen=True)
class RestartNode:
    """Restart this node now. ``notes``: side effects that waiting can't avoid, for the Event."""

    node: NodeState
    why: str
    notes: Sequence[str] = ()


@dataclass(frozen=True)
class RestartWait:
    """No node may be restarted now.

    ``blocked``: a fault must be fixed first, waiting isn't enough; ``brief``: the wait takes a minute at most.
    """

    why: Sequence[str]
    blocked: bool
    brief: bool = False


@dataclass(frozen=True)
class NodesUpToDate:
    """Every node is as the spec asks."""


@dataclass(frozen=True)
class _Verdict:
    """Objections to stopping a node (none: it may stop), and notes on unavoidable side effects."""

    against: Sequence[str]
    notes: Sequence[str] = field(default=())


def plan_restart(
    nodes: Sequence[NodeState],
    kafka: KafkaState | None,
    back: Collection[int] = (),
    vetoes: Mapping[int, str] = MappingProxyType({}),
) -> RestartNode | RestartWait | NodesUpToDate:
    """The next step of a rolling restart: the node to restart now, or the reasons to wait.

    Args:
        kafka: brokers, quorum and partitions; None if Kafka can't be asked.
        back: ids of nodes that are being rolled back to their previous revision.
        vetoes: reasons to delay a node's restart for a minute at most, by node id. No other node restarts instead.
    """
    kafka = kafka and without_idle_probes(kafka, nodes)
    step = (kafka and _choose_sick_leader(nodes, kafka)) or _choose(nodes, kafka, back)
    if isinstance(step, RestartNode) and step.node.id in vetoes:
        return RestartWait([vetoes[step.node.id]], blocked=False, brief=True)
    return step


def _choose_sick_leader(nodes: Sequence[NodeState], kafka: KafkaState) -> RestartNode | None:
    """Restart a sick leader whose change is taken back, if it may stop. That change may be why it is sick."""
    for node in nodes:
        if node.sick_since is not None and node.reverting and node.why_stale is not None:
            verdict = _may_stop_sick_leader(node, nodes, kafka)
            if not verdict.against:
                return RestartNode(node, node.why_stale, verdict.notes)
    return None


def _choose(
    nodes: Sequence[NodeState], kafka: KafkaState | None, back: Collection[int]
) -> RestartNode | RestartWait | NodesUpToDate:
    """Choose the next stale node to restart, or the reasons to wait. Broken nodes come before working nodes.

    A node is *stale* if it doesn't match the spec, and *idle* if it is down and Kafka doesn't depend on it. ``back``
    has the ids of the nodes that are being rolled back.
    """
    stale = [node for node in nodes if node.why_stale is not None]
    if not stale:
        return NodesUpToDate()
    # A node with an expired certificate won't recover, and may be why Kafka can't be asked. (While its old connections
    # last, Kafka counts it as serving, and it is protected like any other node.)
    broken = sorted((node for node in stale if node.is_broken), key=_controllers_first)
    if not broken:
        return _choose_working_node(stale, nodes, kafka)
    # Restarting a node that is already down costs nothing. But if a node is stuck with the new revision, that
    # revision may be the cause and must not spread, so only rollbacks continue. The exception is a Kafka cluster
    # that doesn't answer at all, which only a new revision can help.
    suspect = [node for node in nodes if _is_stuck_with_new_revision(node)]
    if suspect and kafka is not None:
        broken = [node for node in broken if node.id in back]
        if not broken:
            return RestartWait(_not_ready(suspect), blocked=True)
    choice = _choose_broken_node(broken, nodes, kafka)
    if isinstance(choice, RestartNode):
        return choice
    # No broken node may restart. The working nodes can only go ahead if all broken ones are idle.
    stale = [node for node in stale if not node.idle]
    if stale and all(node.idle for node in broken):
        return _choose_working_node(stale, nodes, kafka)
    return choice


def _is_stuck_with_new_revision(node: NodeState) -> bool:
    return node.health is NodeHealth.STUCK and node.why_stale is None and not node.idle and not node.leaving


def _choose_broken_node(
    broken: Sequence[NodeState], nodes: Sequence[NodeState], kafka: KafkaState | None
) -> RestartNode | RestartWait:
    """Restart the first of the ``broken`` nodes that may stop, or wait with the objections to all of them."""
    objections: list[str] = []
    for node in broken:
        verdict = _may_stop(node, nodes, kafka, down=True)
        if not verdict.against:
            trouble = node.trouble or "it does not become ready"
            return RestartNode(node, f"{node.why_stale} ({trouble})", verdict.notes)
        objections += verdict.against
    return RestartWait(objections, blocked=True)


def _choose_working_node(
    stale: Sequence[NodeState], nodes: Sequence[NodeState], kafka: KafkaState | None
) -> RestartNode | RestartWait:
    """Restart the first of the ``stale`` nodes that may stop, but only if all nodes that aren't idle are ready.

    A node is *stale* if it doesn't match the spec, and *idle* if it is down and Kafka doesn't depend on it. The nodes
    whose turn it is are tried first, and then lagging nodes, which a restart may help to catch up.
    """
    unready = [node for node in nodes if node.health is not NodeHealth.READY and not node.idle]
    if unready:
        is_stuck = any(node.health is NodeHealth.STUCK for node in unready)
        return RestartWait(_not_ready(unready), blocked=is_stuck)
    if lost := find_nodes_lost_in_restarts(nodes):
        return RestartWait(_not_ready(lost), blocked=True)
    if kafka is None:
        return RestartWait([_NO_ANSWER], blocked=True)
    checked: set[int] = set()
    objections: list[str] = []
    for candidate in chain(_next_group(stale, kafka), find_lagging_nodes(stale, kafka)):
        if candidate.id in checked:
            continue
        checked.add(candidate.id)
        verdict = _may_stop(candidate, nodes, kafka, down=False)
        if not verdict.against:
            return RestartNode(candidate, candidate.why_stale or "", verdict.notes)
        objections += verdict.against
    return RestartWait(objections, blocked=True)


def plan_requested_restart(
    node: NodeState,
    why: str,
    nodes: Sequence[NodeState],
    kafka: KafkaState | None,
    vetoes: Mapping[int, str] = MappingProxyType({}),
) -> RestartNode | RestartWait:
    """Whether the one node that a user has asked for may restart now, with the guarantees of a rolling restart.

    The node keeps its revision. So, unlike in a rolling restart, another stuck node is no reason to spare a broken one.
    """
    if node.recovering:
        return RestartWait([f"{node.name} is recovering its logs, and a restart would make it start over"], False)
    nodes = [node if other.id == node.id else other for other in nodes]
    kafka = kafka and without_idle_probes(kafka, nodes)
    is_down = _is_down(node, kafka)
    if node.sick_since is not None and kafka is not None:
        verdict = _may_stop_sick_leader(node, nodes, kafka)
    elif not is_down and (wait := _wait_for_cluster(node, nodes, kafka)):
        return wait
    else:
        verdict = _may_stop(node, nodes, kafka, down=is_down)
    if verdict.against:
        return RestartWait(verdict.against, blocked=True)
    if node.id in vetoes:
        return RestartWait([vetoes[node.id]], blocked=False, brief=True)
    notes = list(verdict.notes)
    if node.controller and not is_down and sum(other.controller for other in nodes) < 3:
        notes.append(
            f"The controller quorum is unavailable while {node.name} restarts, because the cluster has fewer than "
            "three controllers"
        )
    return RestartNode(node, why, notes)


def _is_down(node: NodeState, kafka: KafkaState | None) -> bool:
    if node.is_broken or node.health is not NodeHealth.READY:
        return True
    if kafka is None:
        return False
    # The probes only open a connection, so a process that hangs can remain ready. Kafka notices it sooner.
    known_to_kafka = kafka.brokers if node.broker else kafka.quorum.caught_up
    return node.id not in known_to_kafka


def _wait_for_cluster(node: NodeState, nodes: Sequence[NodeState], kafka: KafkaState | None) -> RestartWait | None:
    """The wait of a working ``node`` while other nodes aren't ready, or Kafka's state is unknown; otherwise None."""
    if kafka is None and _needs_no_check(node, nodes):
        return None
    if awaited := _find_awaited_nodes(nodes):
        return RestartWait(_not_ready(awaited), blocked=True)
    if kafka is None:
        return RestartWait([_NO_ANSWER], blocked=True)
    return None


def _find_awaited_nodes(nodes: Sequence[NodeState]) -> list[NodeState]:
    """The nodes that have to come back before a working node may stop."""
    unready = [node for node in nodes if node.health is not NodeHealth.READY and not node.idle]
    return unready or find_nodes_lost_in_restarts(nodes)


def _needs_no_check(node: NodeState, nodes: Sequence[NodeState]) -> bool:
    """Whether a node may restart while Kafka doesn't respond, because no response could forbid the restart.

    That is true for the only broker, for the only controller, and for a controller if the other controllers are ready
    and no broker is.
    """
    others = [other for other in nodes if other.id != node.id]
    is_only_controller = node.controller and not node.broker and not any(other.controller for other in others)
    if not is_only_controller and any(
        other.broker and (node.broker or other.health is NodeHealth.READY) for other in others
    ):
        return False
    return not node.controller or all(other.health is NodeHealth.READY for other in others if other.controller)


def list_stop_objections(node: NodeState, nodes: Sequence[NodeState], kafka: KafkaState) -> Sequence[str]:
    """The reasons why a working node may not be evicted now; empty if it may."""
    return _may_stop(replace(node, lacks=node.present_lacks), nodes, kafka, down=False).against


def list_sick_leader_objections(node: NodeState, nodes: Sequence[NodeState], kafka: KafkaState) -> Sequence[str]:
    """The reasons why a sick leader may not be rolled back, restarted on request or evicted now; empty if it may."""
    return _may_stop_sick_leader(node, nodes, without_idle_probes(kafka, nodes)).against


def list_unasked_stop_objections(node: NodeState, nodes: Sequence[NodeState], kafka: KafkaState) -> Sequence[str]:
    """The reasons why Sluice may not stop a sick leader by itself.

    Unlike a restart that somebody wants, this one doesn't interrupt a quorum or a partition that has nothing to spare.
    """
    if against := list_sick_leader_objections(replace(node, lacks=node.present_lacks), nodes, kafka):
        return against
    if node.controller and len(kafka.quorum.caught_up - {node.id}) < kafka.quorum.majority:
        return [f"the controller quorum can't do without {node.name}"]
    alone = {partition.name for partition in kafka.list_alone(node.id)}
    paused = [
        str(partition.name)
        for partition in kafka.partitions
        if node.id in partition.isr and partition.name not in alone and partition.name.topic != PROBE_TOPIC
        if partition.remaining(node.id) < min(partition.min_isr, partition.copies)
        if not _heals_after_stop(partition, node.id, kafka.brokers)
    ]
    return [f"without {node.name}, these partitions would refuse writes: {join_some(paused)}"] if paused else []


def _may_stop_sick_leader(node: NodeState, nodes: Sequence[NodeState], kafka: KafkaState) -> _Verdict:
    """As `_may_stop`, but the partitions in which the node is alone only need an eligible replica to take over."""
    if node.why_not_restart:
        return _Verdict([node.why_not_restart])
    unnoticed = [
        other
        for other in nodes
        if other.id != node.id and (other.stopping or other.health is not NodeHealth.READY)
        if kafka.counts_on(other.id)
    ]
    if unnoticed:
        return _Verdict([f"{_names(unnoticed)} not ready, and Kafka hasn't detected that yet"])
    alone = kafka.list_alone(node.id)
    names = {partition.name for partition in alone}
    protected = [
        partition
        for partition in kafka.partitions
        if partition.name not in names and not _heals_after_stop(partition, node.id, kafka.brokers)
    ]
    others = _partition_objections(node, replace(kafka, partitions=protected))
    quorum = _quorum_objections(node, nodes, kafka.quorum) if node.controller else []
    return _Verdict([*quorum, *_successor_objections(node, alone, kafka.brokers), *others.against], others.notes)


def _heals_after_stop(partition: PartitionState, sick_leader: int, serving: frozenset[int]) -> bool:
    """Whether a sick leader leads a partition whose followers will be enough, once another one leads it.

    A follower stays in sync with an idle partition even if it can't fetch, so such a partition only looks writable. Its
    other followers can't catch up before the stop.
    """
    followers = (partition.staying & serving) - partition.adding - {sick_leader}
    has_successor = not followers.isdisjoint(partition.isr)
    return partition.leader == sick_leader and has_successor and len(followers) >= partition.min_isr


def _successor_objections(node: NodeState, alone: Sequence[PartitionState], serving: frozenset[int]) -> list[str]:
    """Object to stopping a sick leader if one of the partitions in which it is ``alone`` would have no leader."""
    if any(partition.eligible is None for partition in alone):
        return [f"Sluice can't read which replicas could lead instead of {node.name}"]
    stranded = [str(partition.name) for partition in alone if serving.isdisjoint(partition.eligible or ())]
    if not stranded:
        return []
    return [
        (
            f"no available replica is eligible to lead {join_some(stranded)} instead of {node.name}. Bring back any "
            f"broker that is down, or repair {node.name} while it runs. To restart it anyway, delete its pod "
            f"{pod(node.name)}: those partitions then have no leader until it is back, or lose records if they allow "
            "unclean elections"
        )
    ]


def find_unused_nodes(absent: Collection[int], kafka: KafkaState) -> frozenset[int]:
    """The ids among ``absent`` that neither serve nor vote, and have no replicas but the probe's, which never move."""
    unused = {node_id for node_id in absent if not kafka.counts_on(node_id)}
    for partition in kafka.partitions:
        if not unused:
            break
        if partition.name.topic != PROBE_TOPIC:
            unused -= partition.replicas
    return frozenset(unused)


def find_nodes_lost_in_restarts(nodes: Iterable[NodeState]) -> list[NodeState]:
    """Return the idle nodes that further restarts have to wait for.

    If one node doesn't come back from its restart, that may be a coincidence. If two don't, probably no new pod can
    start, and continuing would take down one node after another.
    """
    lost = [node for node in nodes if node.idle and node.restarting and not node.leaving]
    return lost if len(lost) > 1 else []


def without_idle_probes(kafka: KafkaState, nodes: Iterable[NodeState]) -> KafkaState:
    """Remove the probe's partitions that have a replica on an idle broker.

    That replica can't get in sync, so the partition would block the restart of its other brokers forever.
    """
    if not (idle := {node.id for node in nodes if node.idle}):
        return kafka
    kept = [part for part in kafka.partitions if part.name.topic != PROBE_TOPIC or idle.isdisjoint(part.replicas)]
    return replace(kafka, partitions=kept)


def all_in_sync(topics: Iterable[TopicDescription], quorum: QuorumDescription) -> bool:
    """Whether every replica is in sync and every controller is caught up, so that any one node may go down."""
    return len(quorum.caught_up) == len(quorum.voters) and all(
        set(partition.replicas) <= set(partition.isr) for topic in topics for partition in topic.partitions
    )


def find_lagging_nodes(nodes: Iterable[NodeState], kafka: KafkaState) -> Iterator[NodeState]:
    """Brokers with out-of-sync replicas (those with most first), and controllers that aren't caught up."""
    lacking = Counter(
        broker
        for partition in kafka.partitions
        if not partition.whole
        for broker in partition.replicas - partition.isr - partition.adding
    )
    for node in sorted(nodes, key=lambda node: (-lacking[node.id], node.id)):
        if (node.broker and lacking[node.id]) or (node.controller and node.id not in kafka.quorum.caught_up):
            yield node


def _controllers_first(node: NodeState) -> tuple[bool, bool, int, int]:
    """Sort key: controllers first, and leaving or drained brokers last, which the probe can't measure as canaries."""
    return (not node.controller, node.leaving or node.drained, -node.canary_rank, node.id)


def _next_group(stale: Iterable[NodeState], kafka: KafkaState) -> list[NodeState]:
    """Return the nodes whose turn it is: the standby controllers, then the active one, and then the brokers.

    Unregistered brokers come before all of these, because every other restart would wait for them to register.
    """
    active = kafka.quorum.leader_id
    ordered = sorted(stale, key=_controllers_first)
    if awaited := [node for node in ordered if node.broker and node.id not in kafka.brokers]:
        return sorted(awaited, key=lambda node: node.id == active)
    followers = [node for node in ordered if node.controller and node.id != active]
    if followers:
        return followers
    leader = [node for node in ordered if node.controller]
    return leader or ordered


def _may_stop(node: NodeState, nodes: Sequence[NodeState], kafka: KafkaState | None, *, down: bool) -> _Verdict:
    """The objections to stopping a node now, and notes on side effects. Without objections, the node may stop.

    ``down`` means that Kubernetes sees the node as broken, though Kafka may still use it. If ``kafka`` is None, Kafka
    doesn't respond, and the caller has already decided that the node doesn't have to wait for it.
    """
    if node.why_not_restart:
        return _Verdict([node.why_not_restart])
    if kafka is None or node.pod_blocked:
        return _Verdict(())
    # For a few seconds, Kafka still lists a stopped node as in sync. The checks below would count on that node.
    unnoticed = [other for other in nodes if other.stopping and kafka.counts_on(other.id)]
    if unnoticed and not node.stopping and kafka.counts_on(node.id):
        return _Verdict([f"{_names(unnoticed)} stopping, and Kafka hasn't detected that yet"])
    against: list[str] = []
    notes: list[str] = []
    if node.controller:
        against += _quorum_objections(node, nodes, kafka.quorum)
    if node.broker and (not down or node.id in kafka.brokers):
        verdict = _partition_objections(node, kafka)
        against += verdict.against
        notes += verdict.notes
    # A working node waits for unregistered brokers, unless it is one of them.
    if not down:
        unregistered = [other for other in nodes if other.broker and not other.idle and other.id not in kafka.brokers]
        if unregistered and all(other.id != node.id for other in unregistered):
            against.append(f"{_names(unregistered)} not registered with the controllers yet")
    return _Verdict(against, notes)


def _quorum_objections(node: NodeState, nodes: Sequence[NodeState], quorum: QuorumDescription) -> list[str]:
    """The reasons why the controller quorum can't do without ``node`` now. The list is empty if it can."""
    voters = {voter.id for voter in quorum.voters}
    controllers = [other for other in nodes if other.controller]
    present_or_future_voters = [other for other in controllers if other.id in voters or not other.leaving]
    if len(present_or_future_voters) < 3:
        return []  # with fewer than three controllers, every restart interrupts the quorum, so waiting is pointless
    if quorum.leader is None:
        return ["the controller quorum has no leader"]
    joining = [other for other in controllers if not (other.id in voters or other.leaving or other.idle)]
    if joining and node.id in voters:
        return [f"{_names(joining)} not in the controller quorum yet"]
    remaining = len(quorum.caught_up - {node.id})
    if remaining < quorum.majority:
        return [
            (
                f"without {node.name}, only {remaining} of {len(quorum.voters)} controllers would be caught up, "
                f"and {quorum.majority} are needed"
            )
        ]
    return []


def _partition_objections(node: NodeState, kafka: KafkaState) -> _Verdict:
    """Object to stopping a broker if partitions would have too few in-sync replicas without it.

    Waiting can't help partitions that never have a spare replica, or whose only in-sync replica is unreachable. These
    only get a note.
    """
    too_few_in_sync: list[str] = []
    without_spare: list[str] = []
    only_on_this_node: list[str] = []
    is_reachable = node.id in kafka.brokers and not node.certificate_expired
    for partition in kafka.partitions:
        if node.id not in partition.replicas:
            continue
        is_fully_in_sync = partition.whole
        copies = len(partition.replicas) if is_fully_in_sync else partition.copies
        if copies <= partition.min_isr:
            without_spare.append(str(partition.name))
        if is_fully_in_sync or copies == 1 or node.id not in partition.isr:
            continue
        remaining = partition.remaining(node.id)
        if partition.isr == {node.id} and not is_reachable:
            # Followers can't fetch from this node now, so they would never catch up.
            only_on_this_node.append(str(partition.name))
        elif remaining < partition.needed:
            too_few_in_sync.append(f"{partition.name} ({remaining} of {partition.needed})")
    if too_few_in_sync:
        return _Verdict(
            [f"without {node.name}, these partitions would have too few in-sync replicas: {join_some(too_few_in_sync)}"]
        )
    return _Verdict((), _describe_side_effects(node, without_spare, only_on_this_node))


def _describe_side_effects(node: NodeState, paused: Sequence[str], unread: Sequence[str]) -> list[str]:
    """Notes on the partitions whose writes a restart pauses, and on those that no other replica could copy."""
    notes = []
    if paused:
        notes.append(
            f"Writes to these partitions pause while {node.name} restarts, because their replication factor isn't "
            f"higher than min.insync.replicas: {join_some(paused)}"
        )
    if unread:
        notes.append(
            f"Only {node.name} has all records of these partitions: {join_some(unread)}. The other replicas can't "
            "copy from it now, so Sluice restarts it without waiting for them"
        )
    return notes


def _not_ready(nodes: Iterable[NodeState]) -> list[str]:
    return [f"{node.name} isn't ready: {node.trouble or node.health.value}" for node in nodes]


def _names(nodes: Iterable[NodeState]) -> str:
    node_names = [node.name for node in nodes]
    return f"{', '.join(node_names)} {'is' if len(node_names) == 1 else 'are'}"
