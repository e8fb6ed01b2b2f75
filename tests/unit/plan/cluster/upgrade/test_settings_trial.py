"""The end of a trial of limits, after its broker has restarted."""

from datetime import UTC, datetime, timedelta

from sluice.api.settings_trial import SettingsTrial
from sluice.api.upgrade import NodeBaseline, SteadyOffsets, Upgrade, UpgradeBaseline, UpgradePhase
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth, NodeState
from sluice.plan.cluster.upgrade.client_samples import ClientSample, WatchedOffset
from sluice.plan.cluster.upgrade.settings_trial import ObservedTrial, plan_trial_step
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.times import format_time

START = datetime(2026, 1, 1, tzinfo=UTC)
ORDERS = TopicPartition("orders", 0)


def end_soak(*, leader, rank=1):
    """The step after a soak of broker 0, during which ``leader`` has served the only producer."""
    record = SettingsTrial(
        phase=UpgradePhase.PROGRESSING,
        values={"max.connections": "2"},
        started_at=format_time(START),
        broker=0,
        baseline=UpgradeBaseline(
            nodes=[NodeBaseline(id=0, canary_rank=rank)], steady_offsets=[SteadyOffsets(topic="orders", partitions=[0])]
        ),
        pod_uid="previous",
        soak_since=format_time(START),
    )
    nodes = [NodeState(id=id_, name=f"n{id_}", controller=True, broker=True, health=NodeHealth.READY) for id_ in (0, 1)]
    samples = [
        ClientSample(at=START.timestamp() + at, offsets={WatchedOffset(ORDERS): at}, leaders={ORDERS: leader})
        for at in range(0, 71, 10)
    ]
    members = [UpgradeNode(node=node, ready_since=START) for node in nodes]
    state = ObservedTrial(members=members, kafka=None, settings=None, pod_uid="restarted", samples=samples)
    return plan_trial_step(record, state, Upgrade(), START + timedelta(seconds=70))


def test_limits_pass_on_a_broker_that_serves_its_clients_again():
    step = end_soak(leader=0)

    assert step.applies


def test_limits_do_not_pass_while_the_clients_use_only_other_brokers():
    step = end_soak(leader=1)

    assert not step.applies
    assert step.record.soak_since is None
    assert "broker 0 has to lead its partitions again" in step.message


def test_a_trial_does_not_wait_for_clients_that_its_broker_never_had():
    step = end_soak(leader=1, rank=0)

    assert step.applies
