"""Decides whether the new revision has caused a problem in an upgrade. Only then is the upgrade rolled back.

The rule: trouble isn't the revision's fault if the revision can't have caused it, if the node has run with the revision
and now only lacks a place to run, if it lagged before it got the revision, or if nodes without the revision have the
same trouble. A rollback would restart every upgraded node, and help none. So the upgrade waits.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Final

from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeHealth
from sluice.plan.cluster.upgrade.pod_start_failures import Obstacle
from sluice.plan.cluster.upgrade.soak import UpgradeNode

_TOGETHER: Final = timedelta(minutes=1)
"""Two nodes that crash within this time are taken to have the same cause."""
_TRIED_AFTER: Final = timedelta(days=1)
"""After a node has had a revision for so long, a single crash says little about it. Any node crashes now and then."""
_NO_PLACE: Final = frozenset({Obstacle.DISK, Obstacle.POD, Obstacle.PLACEMENT})


@dataclass(frozen=True)
class Surroundings:
    """The cluster around an upgraded node.

    Attributes:
        members: all nodes, also those that have left the spec.
        started: ids of the upgraded nodes that have been ready with the new revision.
        lagging: ids of the nodes that haven't caught up with the others.
        is_soaking: the upgraded nodes have to pass a soak before the upgrade goes on.
    """

    members: Sequence[UpgradeNode]
    kafka: KafkaState | None
    started: Collection[int] = ()
    lagging: Collection[int] = ()
    is_soaking: bool = False

    @property
    def unchanged(self) -> list[UpgradeNode]:
        """The nodes that still run their last proven revision."""
        return [member for member in self.members if member.proven]


def find_outside_cause(member: UpgradeNode, around: Surroundings) -> str | None:
    """The thing that an unready or lagging upgraded node waits for; None if the revision may be the cause."""
    if member.obstacle is not None:
        return None if _has_caused(member.obstacle, member, around) else member.obstacle.value
    if _lacks_quorum(member, around):
        return "the controller quorum"
    if member.ready and member.lagged:
        return "replication, which was already lagging before the upgrade"
    if member.ready and any(other.node.sick_since for other in around.unchanged):
        return "replication from a sick leader that isn't upgraded"
    if member.ready and any(other.ready and other.node.id in around.lagging for other in around.unchanged):
        return "replication, which is also lagging on nodes that aren't upgraded"
    return None


def is_crash_excused(member: UpgradeNode, around: Surroundings) -> bool:
    """Whether the latest end of an upgraded node's container has a cause other than the revision."""
    if member.ended_at is None:
        return False
    # The progress deadline tells whether a node that the startup probe has stopped is slow, or hangs.
    if member.start_timed_out or (not member.ready and _lacks_quorum(member, around)):
        return True
    # A node that keeps crashing still fails the upgrade, by its interruptions or the progress deadline.
    if not around.is_soaking and member.since is not None and member.ended_at - member.since > _TRIED_AFTER:
        return True
    return any(other.ended_at and abs(other.ended_at - member.ended_at) <= _TOGETHER for other in around.unchanged)


def is_sickness_excused(member: UpgradeNode, members: Sequence[UpgradeNode], *, is_soaking: bool) -> bool:
    """Whether something other than the revision has probably made an upgraded broker a sick leader."""
    if any(other.proven and other.node.sick_since for other in members):
        return True
    if is_soaking or member.since is None or member.node.sick_since is None:
        return False
    return member.node.sick_since - member.since > _TRIED_AFTER


def list_disturbances(members: Sequence[UpgradeNode], kafka: KafkaState | None) -> list[str]:
    """The reasons not to blame the revision for bad measurements: the remaining nodes do an absent node's work.

    An idle node has no work left. But it keeps its replicas of the probe, whose writes fail if too few others remain.
    """
    partitions = kafka.partitions if kafka is not None else ()
    missed = {broker for part in partitions if len(part.isr) < part.min_isr for broker in part.replicas}
    absent = [member.node for member in members if not member.node.is_working]
    return [
        *(f"{node.name} isn't ready" for node in absent if not node.idle or node.id in missed),
        *(f"{member.node.name} is a sick leader" for member in members if member.proven and member.node.sick_since),
    ]


def _has_caused(obstacle: Obstacle, member: UpgradeNode, around: Surroundings) -> bool:
    """Whether the new revision is to blame for the ``obstacle`` that keeps an upgraded node from running.

    It isn't if the change can't cause such an obstacle, if the node has already been ready with the revision
    (``started``), or if nodes without the revision (``unchanged``) have the same obstacle.
    """
    if obstacle not in member.possible_obstacles or member.node.id in around.started:
        return False
    obstacles_of_others = {other.obstacle for other in around.unchanged}
    if obstacle is Obstacle.PLACEMENT:
        # Other upgraded nodes that run prove nothing here: they may have taken the last room for larger pods. But one
        # that has run and has no place now shows that machines have gone.
        obstacles_of_others |= {other.obstacle for other in around.members if other.node.id in around.started}
        return member.worked and obstacles_of_others.isdisjoint({Obstacle.PLACEMENT, Obstacle.POD})
    has_run_in_pool = any(other.pool == member.pool and other.node.id in around.started for other in around.members)
    return not has_run_in_pool and obstacle not in obstacles_of_others


def _lacks_quorum(member: UpgradeNode, around: Surroundings) -> bool:
    """Whether an upgraded node's problems are explained by a missing quorum leader that isn't the revision's fault.

    That is the case if too many controllers are down for other reasons, or if a majority of the controllers is ready
    and still has no leader. A node is ``proven`` if it doesn't run the new revision.
    """
    if around.kafka is not None and around.kafka.quorum.leader is not None:
        return False
    others = [other for other in around.members if other.node.id != member.node.id]
    other_controllers = [other for other in others if other.node.controller]
    # The node itself adds one if it is a controller.
    voters = len(other_controllers) + member.node.controller
    majority = voters // 2 + 1
    down = [other for other in other_controllers if other.node.health is not NodeHealth.READY]
    # The new revision can't be the cause if a controller runs a proven revision, or has no place to run.
    down_for_other_reasons = [other for other in down if other.proven or other.obstacle in _NO_PLACE]
    if voters - len(down_for_other_reasons) < majority:
        return True
    # If enough other nodes are ready and there is still no leader, the cause is elsewhere, for example in the network.
    # But if this node and another controller both have the new revision, that revision may be breaking the quorum.
    may_be_the_revision = member.node.controller and not all(other.proven for other in other_controllers)
    has_broker = any(other.node.broker and other.node.health is NodeHealth.READY for other in others)
    has_ready_majority = len(other_controllers) - len(down) >= majority
    return not may_be_the_revision and has_broker and has_ready_majority
