"""Which machines count as drained, and when a rolling restart gives way to their drains."""

from datetime import UTC, datetime, timedelta

import pytest

from sluice.plan.cluster.restarts.drained_machines import (
    TURN,
    is_being_emptied,
    may_serve_drain,
    order_by_turn,
    plan_pause,
    plan_wait_for_catching_up,
)
from tests.unit.plan.cluster.node_states import kafka, node, partition

NOW = datetime(2027, 1, 1, tzinfo=UTC)
NODES = [node(number) for number in range(3)]
KARPENTER = {"key": "karpenter.sh/disrupted", "effect": "NoSchedule"}
DEDICATED = {"key": "dedicated", "value": "kafka", "effect": "NoSchedule"}


@pytest.mark.parametrize(
    ("spec", "tolerations", "expected"),
    [
        ({}, [], False),
        ({"unschedulable": True}, [{"operator": "Exists"}], True),
        ({"taints": [KARPENTER]}, [], True),
        ({"taints": [{"key": "DeletionCandidateOfClusterAutoscaler", "effect": "PreferNoSchedule"}]}, [], False),
        ({"taints": [DEDICATED]}, [DEDICATED], False),
        ({"taints": [DEDICATED]}, [{"key": "dedicated", "operator": "Exists"}], False),
        ({"taints": [DEDICATED]}, [DEDICATED | {"value": "search"}], True),
        ({"taints": [DEDICATED]}, [DEDICATED | {"effect": "NoExecute"}], True),
        ({"taints": [DEDICATED, KARPENTER]}, [DEDICATED], True),
    ],
)
def test_a_cordon_or_a_taint_that_the_pod_does_not_tolerate_announces_a_drain(spec, tolerations, expected):
    assert is_being_emptied({"spec": spec}, {"spec": {"tolerations": tolerations}}) is expected


def test_each_node_on_a_cordoned_machine_gets_its_turn():
    assert {order_by_turn(NODES, NOW + TURN * number)[0].id for number in range(3)} == {0, 1, 2}
    assert order_by_turn([], NOW) == []


def test_a_pause_ends_whether_or_not_a_drain_has_used_it():
    assert plan_pause(NODES[:1], NOW, NOW + TURN - timedelta(seconds=1)) is not None
    assert plan_pause(NODES[:1], NOW, NOW + TURN) is None


def test_a_rolling_restart_waits_for_a_node_to_catch_up_for_a_drain_but_not_for_ever():
    state = kafka(partition("orders", {0, 1, 2}, {0, 1}))
    assert not may_serve_drain(NODES[:1], NODES, state)
    assert may_serve_drain(NODES[2:], NODES, state), "the node that lags may be evicted"
    wait = plan_wait_for_catching_up(NODES[:1], NODES, state, {2: NOW}, NOW + timedelta(minutes=14))
    assert wait.why == ["node-2 has to catch up before a drain can evict node-0"]
    assert plan_wait_for_catching_up(NODES[:1], NODES, state, {2: NOW}, NOW + timedelta(minutes=15)) is None
