"""The soak of upgraded nodes: which nodes are watched, since when, and for how long."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

from sluice.api.upgrade import Upgrade, UpgradePhase, UpgradeStatus
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth, NodeState, find_nodes_lost_in_restarts
from sluice.plan.cluster.upgrade.pod_start_failures import Obstacle


@dataclass(frozen=True, kw_only=True)
class UpgradeNode:
    """The observed state of one node in an upgrade.

    Attributes:
        node: its state. ``why_stale`` compares the pod with the node's assigned revision: the target if the node is
            upgraded and not being rolled back, else its previous revision.
        why_target: how the assigned revision differs from the spec; None if it doesn't.
        target_lacks: why a pod as the spec asks for it couldn't start; empty if it could.
        since: the time of its upgrade; None unless its previous revision is stored for a rollback.
        unready_since: when its pod became unready, or was created; None if it is ready, or has no pod.
        restarts: restarts of its container in this pod; 0 if its disk or its machine caused the last one.
        ended: how its container ended last, in words: with Kafka's own error, if that is known.
        release_only: ``why_target`` comes of another release of Sluice, and not of a change of the spec.
        hopeless: it crashes, has no image or can't be set up. A missing machine or failing disk doesn't count.
        worked: the node worked at the time of its upgrade.
        lagged: the node was behind the others at the time of its upgrade.
        progress_at: the latest progress of a broker that is starting; see `RecoveryProgress.at`.
        superseded: it runs an earlier change that hasn't completed, and waits for its turn to get the present one.
        inherited: it counts as upgraded, but is no canary: the spec or the Sluice release has changed since its turn.
        obstacle: the reason that Kafka doesn't get to run in its pod.
        possible_obstacles: the obstacles that the change from its previous revision can cause.
        ended_at: when its container ended last.
        start_timed_out: the startup probe ended its container.
        new_pod: its pod isn't ready, and never has been.
    """

    node: NodeState
    why_target: str | None = None
    target_lacks: str = ""
    since: datetime | None = None
    rolling_back: bool = False
    ready_since: datetime | None = None
    unready_since: datetime | None = None
    restarts: int = 0
    ended: str = ""
    hopeless: bool = False
    release_only: bool = False
    worked: bool = True
    lagged: bool = False
    progress_at: datetime | None = None
    pool: str = ""
    superseded: bool = False
    inherited: bool = False
    obstacle: Obstacle | None = None
    possible_obstacles: frozenset[Obstacle] = frozenset()
    ended_at: datetime | None = None
    start_timed_out: bool = False
    new_pod: bool = False

    @property
    def proven(self) -> bool:
        """Whether the node runs nothing of an unfinished upgrade, so that upgraded nodes can be compared with it."""
        return self.since is None and not self.superseded

    @property
    def current(self) -> bool:
        """Whether the node runs what the spec asks for."""
        return self.node.why_stale is None and self.why_target is None

    @property
    def ready(self) -> bool:
        """Whether the node is ready, and its pod has the revision that the upgrade assigns to it now."""
        return self.node.health is NodeHealth.READY and self.node.why_stale is None


def sort_upgraded(members: Sequence[UpgradeNode]) -> list[UpgradeNode]:
    """Nodes that run the target, in the order in which they were upgraded, except those that nothing waits for."""
    awaited = {node.id for node in find_nodes_lost_in_restarts(member.node for member in members)}
    ours = [member for member in members if member.since is not None and not member.rolling_back]
    ours = [member for member in ours if member.node.id in awaited or not _is_excused(member)]
    return sorted(ours, key=lambda member: (member.since, member.node.id))


def _is_excused(member: UpgradeNode) -> bool:
    """Whether a node is idle, and the target isn't why.

    It was down before, the target can't cause its obstacle, or it came back from its restart and lost its place later.
    """
    elsewhere = member.obstacle is not None and member.obstacle not in member.possible_obstacles
    lost_place = member.obstacle is Obstacle.PLACEMENT and not member.node.restarting
    return member.node.idle and (elsewhere or lost_place or not member.worked)


def soak_seconds(upgraded: Sequence[UpgradeNode], members: Sequence[UpgradeNode], policy: Upgrade) -> int:
    """Seconds to watch the ``upgraded`` nodes before the next node is upgraded, or 0 for no wait.

    Sluice waits after the first node, after the first broker, after each of the canary's steps, and after the last
    node. ``upgraded`` is in the order of the nodes' upgrades.
    """
    if not upgraded:
        return 0
    # No node is left to upgrade, so this is the final wait.
    if not any(member.why_target for member in members):
        return policy.soak_seconds
    # A node that was upgraded before the latest change of the spec or the release is no canary.
    upgraded = [member for member in upgraded if not member.inherited] or upgraded
    if len(upgraded) == 1:
        return policy.canary.soak_seconds
    # The canary's steps count only brokers.
    if not _serves_partitions(upgraded[-1].node):
        return 0
    upgraded_brokers = sum(_serves_partitions(member.node) for member in upgraded)
    if upgraded_brokers == 1:
        return policy.canary.soak_seconds
    all_brokers = sum(_serves_partitions(member.node) for member in members)
    step_ends_at = 1  # the number of upgraded brokers, including the first one
    for step in policy.canary.steps:
        share = -(-all_brokers * (step.percent or 0) // 100)  # rounded up
        step_ends_at += step.count or max(1, share)
        if step_ends_at == upgraded_brokers:
            return step.soak_seconds
    return 0


def _serves_partitions(node: NodeState) -> bool:
    """Whether a node shows how a change affects brokers. A drained broker has no clients, so it is no canary."""
    return node.broker and not node.drained


def is_soak_due(record: UpgradeStatus | None, members: Sequence[UpgradeNode], policy: Upgrade) -> bool:
    """Whether the upgraded nodes have to pass a soak before the upgrade goes on."""
    upgraded = sort_upgraded(members)
    is_open = record is not None and record.phase is UpgradePhase.PROGRESSING and record.soaked != len(upgraded)
    return is_open and soak_seconds(upgraded, members, policy) > 0


def is_soak_running(record: UpgradeStatus | None) -> bool:
    """Whether the clock of a soak is running, because all upgraded nodes serve clients."""
    return find_soak_clock_start(record) is not None


def find_soak_clock_start(record: UpgradeStatus | None) -> str | None:
    """The stored time since which the clock of a soak has been running; None while it doesn't run."""
    return record.soak.since if record is not None and record.soak is not None else None


def soaking_since(record: UpgradeStatus | None, members: Sequence[UpgradeNode], policy: Upgrade) -> datetime | None:
    """The time from which measurements count in the running soak; None if no soak is running.

    Measurements from a time in which any node was down, or an upgraded one was catching up, say little.
    """
    if not is_soak_due(record, members, policy) or not all(member.ready for member in sort_upgraded(members)):
        return None
    return undisturbed_since(record, members)


def undisturbed_since(record: UpgradeStatus | None, members: Sequence[UpgradeNode]) -> datetime | None:
    """The latest time at which a node became ready, or an upgraded node stopped waiting or began to serve."""
    stored = [node.waited_until for node in record.nodes] if record is not None else []
    stored.append(find_soak_clock_start(record))
    times = [datetime.fromisoformat(time) for time in stored if time]
    return max(filter(None, [watched_since(members), *times]), default=None)


def has_changed_broker(members: Sequence[UpgradeNode]) -> bool:
    """Whether any broker runs a change of an unfinished upgrade."""
    return any(member.node.broker and not member.proven for member in members)


def find_compared_brokers(members: Sequence[UpgradeNode]) -> tuple[set[int], set[int]]:
    """The brokers that have clients: the upgraded ones, and those with a proven revision to compare with."""
    nodes = [member.node for member in members]
    serving = {node.id for node in nodes if node.broker and not (node.leaving or node.drained or node.idle)}
    upgraded = {member.node.id for member in sort_upgraded(members)}
    proven = {member.node.id for member in members if member.proven}
    return serving & upgraded, serving & proven


def find_peers(upgraded: Sequence[UpgradeNode], members: Sequence[UpgradeNode]) -> dict[int, set[int]]:
    """For each upgraded node's id, the ids of working nodes with the same roles that aren't upgraded."""
    others = [member.node for member in members if member.proven and not (member.hopeless or member.node.idle)]
    return {
        node.id: {other.id for other in others if _describe_work(other) == _describe_work(node)}
        for node in (member.node for member in upgraded)
    }


def _describe_work(node: NodeState) -> tuple[bool, bool, bool]:
    return node.broker, node.controller, node.drained


def watched_since(members: Sequence[UpgradeNode]) -> datetime | None:
    """The time at which the last of these nodes was upgraded or became ready; None if none was."""
    times = [time for member in members for time in (member.since, member.ready_since) if time is not None]
    return max(times, default=None)
