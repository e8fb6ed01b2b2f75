"""What follows from what one look at a cluster has found out."""

import pytest

from sluice.engine.cluster.step_values import NodeDecision, NodesView
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeHealth, NodeState
from sluice.plan.cluster.restarts.restart_gate import RestartWait, plan_restart
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.cluster.upgrade.steps import SoakNodes
from sluice.plan.kafka_types import QuorumDescription, QuorumReplica


@pytest.mark.parametrize("gone", [frozenset[int](), frozenset({2})])
def test_while_a_roll_waits_for_a_silent_machine_replicas_are_made_anew_once_its_broker_is_gone(
    gone: frozenset[int],
) -> None:
    """Its pod is stopping for as long as Kubernetes has the machine, and counts as one that is on its way."""
    nodes = [
        NodeState(
            id=number,
            name=f"demo-{number}",
            controller=True,
            broker=True,
            health=health,
            why_stale="its certificate has changed",
        )
        for number, health in enumerate([NodeHealth.READY, NodeHealth.READY, NodeHealth.STARTING])
    ]
    voters = tuple(QuorumReplica(number, "", 0, 0, 1_000_000) for number in range(3))
    step = plan_restart(nodes, KafkaState(frozenset({0, 1}), QuorumDescription(0, 1, 0, voters, ()), []))
    assert isinstance(step, RestartWait)
    assert NodeDecision(
        step=step, view=NodesView(bodies={}, members=[UpgradeNode(node=node) for node in nodes])
    ).may_move(gone) is bool(gone)


@pytest.mark.parametrize("idle", [False, True])
def test_leaders_go_back_to_a_canary_though_a_broker_without_replicas_is_away(idle):
    nodes = [
        NodeState(id=0, name="n-0", controller=True, broker=True, health=NodeHealth.READY),
        NodeState(id=1, name="n-1", controller=False, broker=True, health=NodeHealth.STUCK, idle=idle),
    ]
    assert (
        NodeDecision(
            step=SoakNodes("watched"), view=NodesView(bodies={}, members=[UpgradeNode(node=node) for node in nodes])
        ).calm
        is idle
    )


@pytest.mark.parametrize(("drained", "overdue"), [(True, True), (True, False), (False, True)])
def test_replicas_move_during_a_rolling_restart_only_off_a_drained_broker_that_does_not_return(
    drained: bool, overdue: bool
) -> None:
    nodes = [
        NodeState(
            id=0,
            name="n-0",
            controller=True,
            broker=True,
            health=NodeHealth.READY,
            why_stale="its settings have changed",
        ),
        NodeState(
            id=1,
            name="n-1",
            controller=False,
            broker=True,
            health=NodeHealth.STARTING,
            drained=drained,
            overdue=overdue,
        ),
    ]
    voters = (QuorumReplica(0, "", 0, 0, 1_000_000),)
    step = plan_restart(nodes, KafkaState(frozenset({0}), QuorumDescription(0, 1, 0, voters, ()), []))
    assert isinstance(step, RestartWait)
    decision = NodeDecision(step=step, view=NodesView(bodies={}, members=[UpgradeNode(node=node) for node in nodes]))
    assert decision.may_move(frozenset()) is (drained and overdue)
