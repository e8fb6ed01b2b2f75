"""A cluster of which an upgrade's plan is asked again and again, with time that passes."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from typing import Any

from sluice.api.upgrade import Canary, Step, Upgrade, UpgradePhase, UpgradeStatus
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeHealth, NodeState, PartitionState
from sluice.plan.cluster.restarts.restart_gate import NodesUpToDate, RestartNode
from sluice.plan.cluster.upgrade import node_revisions, steps
from sluice.plan.cluster.upgrade.client_samples import ClientSample
from sluice.plan.cluster.upgrade.node_revisions import NodeRevisions, RevisionAssignment, asks_for_same_spec
from sluice.plan.cluster.upgrade.observed_upgrade import ObservedUpgrade
from sluice.plan.cluster.upgrade.pod_start_failures import Obstacle
from sluice.plan.cluster.upgrade.probe_analysis import ProbeResults, SoakWindow
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.cluster.upgrade.steps import AdvanceNode, Decision, RecordUpgrade
from sluice.plan.kafka_types import QuorumDescription, QuorumReplica, TopicPartition
from sluice.plan.maintenance_windows import ALWAYS, RestartPermission
from sluice.plan.times import format_time

OBSTACLES = {"disk": Obstacle.DISK, "room": Obstacle.PLACEMENT, "lost": Obstacle.POD, "Image": Obstacle.IMAGE}
"""By a word of a node's trouble."""
BEGIN = datetime(2026, 11, 25, tzinfo=UTC)
POLICY = Upgrade(canary=Canary(soak_seconds=30, steps=[Step(count=1, soak_seconds=20)]), soak_seconds=30)
WELL = ProbeResults({"produce": [0.005] * 5, "end_to_end": [0.01] * 5})


@dataclass
class Played:
    """A node: what its StatefulSet is and was, and its pod."""

    id: int
    roles: str
    runs: str = "old"
    was: str | None = None
    since: datetime | None = None
    worked: bool = True
    pod: str = "old"
    ready_since: datetime = BEGIN
    made_at: datetime = BEGIN
    starts_at: datetime | None = None
    restarted: int = 0
    trouble: str = ""
    """Why it doesn't run, if its revision isn't why: its disk fails, or no machine has room for it."""
    seen: dict[str, Any] = field(default_factory=dict)
    """Further fields of its `UpgradeNode`."""
    recovering: bool = False
    idle: bool = False
    """It is away, and other brokers have its replicas."""
    restarting: bool = False
    sick_since: datetime | None = None


@dataclass
class Fleet:
    """A cluster with its record.

    ``bad`` says which nodes a revision doesn't start on, and ``deaf`` on which it is ready and never catches up.
    """

    roles: Sequence[str]
    leader: int = 0
    target: str = "new"
    bad: dict[str, set[int]] = field(default_factory=dict)
    deaf: dict[str, set[int]] = field(default_factory=dict)
    measured: dict[int, ProbeResults] = field(default_factory=dict)
    record: UpgradeStatus | None = None
    retry: str | None = None
    release_only: bool = False
    permission: RestartPermission = ALWAYS
    now: datetime = BEGIN
    order: list[int] = field(default_factory=list)
    leaving: set[int] = field(default_factory=set)
    window: Mapping[str, Any] = field(default_factory=dict)
    """What is measured otherwise than by the probe."""
    vetoes: dict[int, str] = field(default_factory=dict)
    possible: frozenset[Obstacle] = frozenset({Obstacle.IMAGE, Obstacle.SETUP})
    """The obstacles that the change can cause."""
    lagging: dict[int, int] = field(default_factory=dict)
    """The number of partitions, of ten, in which a broker isn't in sync."""
    gaining: set[int] = field(default_factory=set)
    leftover: Sequence[NodeState] = ()
    policy: Upgrade = POLICY
    sample: Callable[[float], ClientSample] = lambda at: ClientSample(at=at)
    """The state of the clients at a time. By default the cluster is idle."""
    observed: Mapping[str, Any] = field(default_factory=dict)
    """Further fields of `ObservedUpgrade`."""

    def __post_init__(self) -> None:
        self.nodes = [Played(number, roles) for number, roles in enumerate(self.roles)]
        self.measured = self.measured or {node.id: WELL for node in self.nodes}

    def assigned(self, node: Played) -> RevisionAssignment:
        def compare(each: Played) -> NodeRevisions:
            now, before = (
                (runs == self.target, asks_for_same_spec(runs, self.target)) for runs in (each.runs, each.was or "")
            )
            return NodeRevisions(*now, each.was is not None, *before)

        return node_revisions.assign_revisions({n.id: compare(n) for n in self.nodes}, self.record, self.target)[
            node.id
        ]

    def wanted(self, node: Played) -> str:
        """What the node is to run now: as `sluice.engine.cluster.upgrade.decision.view_revisions` has it."""
        assigned = self.assigned(node)
        needless = assigned is RevisionAssignment.SUPERSEDED and node.pod == node.was
        return node.was if node.was and (assigned is RevisionAssignment.ROLL_BACK or needless) else node.runs

    def health(self, node: Played) -> NodeHealth:
        if node.trouble or node.id in self.bad.get(node.pod, ()):
            return NodeHealth.STUCK
        return NodeHealth.STARTING if node.starts_at and self.now < node.starts_at else NodeHealth.READY

    def member(self, node: Played) -> UpgradeNode:
        wanted, health = self.wanted(node), self.health(node)
        assigned = self.assigned(node)
        going_back = self.record is not None and self.record.phase in (
            UpgradePhase.ROLLING_BACK,
            UpgradePhase.ROLLED_BACK,
        )
        half = going_back and node.was is None and node.pod != node.runs
        since = (
            None
            if assigned in (RevisionAssignment.TARGET, RevisionAssignment.WAITING, RevisionAssignment.SUPERSEDED)
            else node.since
        )
        earlier = since is not None and self.record is not None and format_time(since) < self.record.started_at
        obstacle = next((found for word, found in OBSTACLES.items() if word in node.trouble), None)
        state = NodeState(
            id=node.id,
            name=f"node-{node.id}",
            controller="c" in node.roles,
            broker="b" in node.roles,
            health=health,
            why_stale=None if node.pod == wanted else f"image {wanted}",
            trouble="" if health is NodeHealth.READY else node.trouble or "CrashLoopBackOff",
            disk_fails="disk" in node.trouble,
            leaving=node.id in self.leaving,
            recovering=node.recovering,
            idle=node.idle,
            restarting=node.restarting,
            sick_since=node.sick_since,
        )
        return UpgradeNode(
            node=state,
            why_target=None
            if wanted == self.target or assigned is RevisionAssignment.EXEMPT
            else f"image {self.target}",
            since=since,
            rolling_back=assigned is RevisionAssignment.ROLL_BACK or half,
            superseded=assigned is RevisionAssignment.SUPERSEDED,
            inherited=earlier or assigned is RevisionAssignment.EXEMPT,
            obstacle=obstacle,
            possible_obstacles=self.possible,
            progress_at=self.now if node.recovering else None,
            ready_since=node.ready_since if health is NodeHealth.READY else None,
            unready_since=None if health is NodeHealth.READY else node.made_at,
            hopeless=health is NodeHealth.STUCK and obstacle in (None, Obstacle.IMAGE),
            worked=node.worked,
            release_only=self.release_only or (node.runs != self.target and asks_for_same_spec(node.runs, self.target)),
            **node.seen,
        )

    def decide(self) -> Decision:
        ready = {
            node.id
            for node in self.nodes
            if self.health(node) is NodeHealth.READY and node.id not in self.deaf.get(node.pod, ())
        }
        voters = tuple(
            QuorumReplica(node.id, "", 0, 0, 1_000_000 if node.id in ready else 0)
            for node in self.nodes
            if "c" in node.roles
        )
        leader = self.leader if self.leader in ready else min((v.id for v in voters if v.id in ready), default=-1)
        brokers = {node.id for node in self.nodes if "b" in node.roles and not node.idle}
        brokers |= {node.id for node in self.leftover}
        ready |= {node.id for node in self.leftover if node.is_working}
        all_of_them, up = frozenset(brokers), frozenset(brokers & ready)
        parts = [
            PartitionState(
                name=TopicPartition("t", index), replicas=all_of_them, isr=up - behind, min_isr=2, staying=all_of_them
            )
            for index in range(10 if self.lagging else 1)
            for behind in [{node for node, count in self.lagging.items() if index < count}]
        ]
        if 2 * sum(voter.id in ready for voter in voters) <= len(voters):
            leader = -1
        kafka = KafkaState(up, QuorumDescription(leader, 1, 0, voters, ()), parts)
        seen = ObservedUpgrade(
            target=self.target,
            members=[self.member(node) for node in self.nodes],
            kafka=kafka if ready else None,
            window=replace(SoakWindow(self.measured, kafka), **self.window),
            retry=self.retry,
            permission=self.permission,
            vetoes=self.vetoes,
            gaining=self.gaining,
            leftover=[UpgradeNode(node=node) for node in self.leftover],
            samples=self.list_samples(),
        )
        return steps.plan_upgrade_step(self.record, replace(seen, **self.observed), self.policy, self.now)

    def list_samples(self) -> list[ClientSample]:
        """Samples at intervals of ten seconds: those of the running soak, or else of the last minute."""
        now = self.now.timestamp()
        soak = self.record.soak if self.record else None
        begin = datetime.fromisoformat(soak.since).timestamp() if soak and soak.since else now - 60
        return [self.sample(at) for at in range(int(max(begin, now - 610)), int(now) + 1, 10)]

    def act(self, decision: Decision, *, dies: bool = False) -> None:
        """Carry out; an operator that ``dies`` writes the StatefulSet, and doesn't delete the pod."""
        if isinstance(decision, RecordUpgrade):
            self.record = decision.status
            return
        if not isinstance(decision, RestartNode | AdvanceNode):
            return
        node = self.nodes[decision.node.id]
        node.restarting |= decision.node.health is NodeHealth.READY
        if isinstance(decision, AdvanceNode):
            self.order.append(node.id)
            node.worked = decision.node.health is NodeHealth.READY or (node.was is not None and node.worked)
            node.was, node.since, node.runs = node.was or node.runs, self.now, self.target
        elif (wanted := self.wanted(node)) != node.runs:
            node.runs, node.was, node.since = wanted, None, None
        if dies or node.pod == node.runs:
            return
        node.pod, node.restarted = node.runs, node.restarted + 1
        self.stop(node.id, 8)

    def stop(self, number: int, seconds: float) -> None:
        """A node gets another pod, which is ready after some seconds."""
        node = self.nodes[number]
        node.made_at, node.starts_at = self.now, self.now + timedelta(seconds=seconds)
        node.ready_since = node.starts_at

    def tidy(self) -> None:
        """StatefulSets of nodes whose pods are as they should be become so too, as with every look."""
        complete = self.record is not None and self.record.phase is UpgradePhase.COMPLETE
        for node in self.nodes:
            if node.was and (
                complete or self.assigned(node) in (RevisionAssignment.TARGET, RevisionAssignment.WAITING)
            ):
                node.was = node.since = None
        for node in self.nodes:
            node.restarting &= self.health(node) is not NodeHealth.READY or node.pod != node.runs
            if node.pod == (wanted := self.wanted(node)) != node.runs:
                node.runs, node.was, node.since = wanted, None, None

    def look(self) -> Decision:
        """Decide and act, and let four seconds pass."""
        self.tidy()
        self.act(decision := self.decide())
        self.now += timedelta(seconds=4)
        return decision

    def play(self, phase: UpgradePhase, looks: int = 300) -> None:
        """Look until an upgrade has ended so."""
        for _ in range(looks):
            self.tidy()
            decision = self.decide()
            if self.record is not None and self.record.phase is phase and isinstance(decision, NodesUpToDate):
                return
            self.act(decision)
            self.now += timedelta(seconds=4)
        raise AssertionError(f"not {phase}: {self.record}, {decision}")
