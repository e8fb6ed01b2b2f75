"""A broker that recovers its logs is slow, and one that makes no progress hangs."""

from datetime import timedelta
from unittest.mock import Mock

import pytest

from sluice.api.cluster import NodeStatus
from sluice.api.placement import Transfer
from sluice.engine.cluster.kafka_admin_steps import RunningKafka
from sluice.engine.cluster.log_recovery import RecoveryWatches
from sluice.engine.cluster.restart_gate_nodes import add_leftover_nodes
from sluice.engine.cluster.step_values import NodesView
from sluice.engine.cluster.upgrade.restarts import node_states
from sluice.engine.runtime.index import Index
from sluice.observability.http_pages import FetchError
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth, NodeState
from sluice.plan.cluster.pods.log_recovery import LogRecovery, RecoveryProgress
from sluice.plan.cluster.restarts.evictions import NO_EVICTIONS, plan_budget
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.times import format_time
from tests.unit.engine.cluster.node_objects import NODES, NOW, make_stateful_set, objects_of


class StartingBroker:
    """A broker whose container runs, and isn't ready."""

    def __init__(self, node=NODES[0]):
        self.now, self.node, self.answer, self.asked = NOW, node, None, []
        self.uid, self.container = "first", {"name": "kafka", "state": {"running": {}}}
        self.watches = RecoveryWatches(Index(), lambda: self.now, self.read)

    async def read(self, address):
        self.asked.append(address)
        if isinstance(self.answer, FetchError):
            raise self.answer
        return self.answer

    def ended(self, after, restarts):
        """Its last run began with the pod, and has just ended."""
        self.now = NOW + after
        ended = {"exitCode": 137, "startedAt": format_time(NOW), "finishedAt": format_time(self.now)}
        self.container |= {"restartCount": restarts, "lastState": {"terminated": ended}}

    async def look(self, answer, minutes=1):
        self.answer, self.now = answer, self.now + timedelta(minutes=minutes)
        unready = {"type": "Ready", "status": "False", "lastTransitionTime": format_time(NOW)}
        pod = {
            "kind": "Pod",
            "metadata": {"name": self.node.pod, "uid": self.uid},
            "spec": make_stateful_set(self.node)["spec"]["template"]["spec"],
            "status": {"conditions": [unready], "containerStatuses": [self.container]},
        }
        objects = objects_of(make_stateful_set(self.node), pod)
        objects.recoveries = await self.watches.observe(objects)
        (state,) = node_states(objects, [self.node], {self.node.id: make_stateful_set(self.node)}, {}, self.now)
        return add_leftover_nodes(objects, NodesView(bodies={}, members=[UpgradeNode(node=state)]), self.now).nodes[0]


async def test_a_broker_recovers_for_as_long_as_the_numbers_change_and_then_hangs():
    broker = StartingBroker()
    assert not (await broker.look(None)).recovering
    for segments in (3, 9, 8, 2):
        state = await broker.look(LogRecovery(15, segments), minutes=9)
        assert (state.recovering, state.trouble) == (True, "it is recovering its logs (15 logs left)")
    assert (await broker.look(FetchError("no answer within 3 s"), minutes=9)).recovering
    state = await broker.look(LogRecovery(15, 2), minutes=2)
    assert not state.recovering
    assert state.trouble == "it is starting; its log recovery is making no progress (15 logs left)"
    assert set(broker.asked) == {f"{NODES[0].host}:9404"}


async def test_the_end_of_a_recovery_is_progress_once_and_the_next_pod_begins_without_any():
    broker = StartingBroker()
    await broker.look(LogRecovery(1, 1))
    assert (await broker.look(None, minutes=9)).recovering
    assert (await broker.look(None, minutes=9)).recovering
    assert not (await broker.look(None, minutes=9)).recovering
    await broker.look(LogRecovery(1, 1))
    broker.uid = "second"
    assert not (await broker.look(None)).recovering


async def test_metrics_that_cannot_be_read_are_named_only_if_the_start_takes_unusually_long():
    broker = StartingBroker()
    assert (await broker.look(FetchError("no answer within 3 s"))).trouble == "it is starting"
    state = await broker.look(FetchError("no answer within 3 s"), minutes=3)
    assert state.trouble.endswith("to check whether it is recovering its logs: no answer within 3 s")


async def test_a_new_operator_lets_no_broker_be_evicted_before_it_can_tell_whether_it_recovers():
    broker = StartingBroker()
    for minutes, unprotected in ((30, set()), (0.5, set()), (1, {broker.node.id})):
        state = await broker.look(FetchError("no answer within 3 s"), minutes=minutes)
        assert plan_budget(NO_EVICTIONS, [state], None).unprotected == unprotected


async def test_a_broker_that_crashed_twice_is_not_stuck_while_it_recovers():
    broker = StartingBroker()
    broker.ended(timedelta(minutes=1), restarts=2)
    assert (await broker.look(None)).health is NodeHealth.STUCK
    assert (await broker.look(LogRecovery(15, 3))).health is NodeHealth.STARTING


async def test_a_broker_that_the_startup_probe_has_killed_is_stuck_so_that_a_longer_timeout_can_reach_it():
    broker = StartingBroker()
    broker.ended(timedelta(hours=2), restarts=1)
    state = await broker.look(LogRecovery(15, 3))
    assert state.is_broken
    assert "startupTimeoutSeconds" in state.trouble


async def test_a_pool_sets_the_time_of_the_startup_probe():
    node = NODES[0]
    patient = type(node)(
        cluster="demo", namespace="here", pool=node.pool.model_copy(update={"startup_timeout_seconds": 36_000}), id=0
    )
    probes = [
        make_stateful_set(each)["spec"]["template"]["spec"]["containers"][0]["startupProbe"] for each in (node, patient)
    ]
    assert [probe["periodSeconds"] * probe["failureThreshold"] for probe in probes] == [7200, 36_000]
    broker = StartingBroker(patient)
    broker.ended(timedelta(hours=2), restarts=1)
    assert (await broker.look(LogRecovery(15, 3))).health is NodeHealth.STARTING


@pytest.mark.parametrize(
    ("recovering", "transfer", "gone"), [(True, None, set()), (False, None, {1}), (True, Transfer.REPLACED, {1})]
)
def test_no_replacement_begins_for_a_broker_that_recovers(recovering, transfer, gone):
    long_ago = NOW - timedelta(hours=5)
    away = NodeStatus(id=1, name="demo-nodes-1", pool="nodes", ready=False, current=True)
    away = away.model_copy(update={"away_since": format_time(long_ago), "transfer": transfer})
    cluster = Mock(spec=["spec", "status"])
    cluster.spec.failover, cluster.status.nodes = None, [away]
    serving = UpgradeNode(
        node=NodeState(id=0, name="demo-nodes-0", controller=True, broker=True, health=NodeHealth.READY),
        ready_since=long_ago,
    )
    observed = Mock(view=Mock(members=[serving]), desired=Mock(broker_ids={0, 1}, leaving=set()))
    objects = objects_of()
    objects.recoveries = {away.name: RecoveryProgress(NOW - timedelta(minutes=5), LogRecovery(9, 9), recovering)}
    kafka = RunningKafka(Mock(clock=lambda: NOW, index=Index()), Mock())
    assert kafka._absences(cluster, objects, observed, {0})[1] == gone
