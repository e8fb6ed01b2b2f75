"""The restart gate's decision on the one node that a user has asked for."""

from dataclasses import replace

import pytest

from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth
from sluice.plan.cluster.restarts.restart_gate import RestartNode, RestartWait, plan_requested_restart
from tests.unit.plan.cluster.node_states import away, kafka, node, partition, quorum

ALL = {0, 1, 2}


def make_nodes(*roles, **health):
    """Nodes with these roles; ``n1=…`` sets the health of node 1."""
    return [
        node(number, stale=False, roles=own, health=health.get(f"n{number}", NodeHealth.READY))
        for number, own in enumerate(roles or ["cb"] * 3)
    ]


def decide(number, nodes, state, vetoes=None):
    return plan_requested_restart(nodes[number], "requested", nodes, state, vetoes or {})


def explain(step):
    assert isinstance(step, RestartWait)
    return "; ".join(step.why)


@pytest.mark.parametrize("number", sorted(ALL))
def test_any_node_of_a_healthy_cluster_restarts_also_the_active_controller(number):
    nodes = make_nodes()
    assert decide(number, nodes, kafka(partition("orders", ALL))) == RestartNode(nodes[number], "requested", [])


def test_only_the_lagging_broker_may_restart_while_a_partition_has_no_spare_replica():
    state = kafka(partition("orders", ALL, {0, 1}))
    assert "too few in-sync replicas: orders-0 (1 of 2)" in explain(decide(0, make_nodes(), state))
    assert isinstance(decide(2, make_nodes(), state), RestartNode)


def test_a_controller_waits_while_another_one_is_behind():
    state = kafka(seen=quorum(behind=frozenset({2})))
    assert "only 1 of 3 controllers would be caught up" in explain(decide(1, make_nodes(), state))


def test_a_working_node_waits_for_a_node_that_is_down():
    nodes = make_nodes("c", "c", "c", "b", "b", n4=NodeHealth.STARTING)
    assert "node-4 isn't ready" in explain(decide(3, nodes, kafka(brokers=4)))


@pytest.mark.parametrize("health", [NodeHealth.STARTING, NodeHealth.STUCK, NodeHealth.READY])
def test_a_broker_that_kafka_has_fenced_restarts_although_another_one_is_stuck(health):
    nodes = make_nodes("c", "c", "c", "b", "b", n3=NodeHealth.STUCK, n4=health)
    assert isinstance(decide(4, nodes, kafka(partition("orders", {3, 4}, {4}))), RestartNode)


def test_an_unready_broker_that_kafka_still_needs_is_protected():
    state = kafka(partition("orders", ALL, {0, 1}))
    assert "too few in-sync replicas" in explain(decide(0, make_nodes(n0=NodeHealth.STARTING), state))


@pytest.mark.parametrize(
    ("fields", "why"),
    [
        ({"recovering": True, "health": NodeHealth.STARTING}, "is recovering its logs"),
        ({"volume_deleting": True}, "would lose its data"),
        ({"lacks": "its Secret is missing"}, "wouldn't start again"),
    ],
)
def test_a_restart_that_would_do_harm_waits(fields, why):
    nodes = make_nodes()
    nodes[0] = replace(nodes[0], **fields)
    assert why in explain(decide(0, nodes, kafka()))


def test_a_veto_delays_a_restart_that_the_gate_allows():
    assert decide(0, make_nodes(), kafka(), {0: "warming up"}) == RestartWait(["warming up"], False, brief=True)


def test_a_single_node_restarts_with_notes_on_what_pauses():
    step = decide(0, make_nodes("cb"), kafka(partition("orders", {0}, min_isr=1), brokers=1, seen=quorum(1)))
    assert isinstance(step, RestartNode)
    writes, controllers = step.notes
    assert "Writes to these partitions pause" in writes
    assert "fewer than three controllers" in controllers


DOWN = NodeHealth.STARTING


@pytest.mark.parametrize(
    ("nodes", "number", "restarts"),
    [
        (make_nodes(), 0, False),
        (make_nodes(n0=DOWN), 0, True),
        (make_nodes("cb"), 0, True),
        (make_nodes("c", "b", "b"), 0, True),
        (make_nodes("c", "b", "b"), 1, False),
        (make_nodes("c", "c", "c", "b"), 3, True),
        (make_nodes("c", "c", "c", "b"), 0, False),
        (make_nodes("c", "c", "c", "b", n3=DOWN), 0, True),
        (make_nodes("c", "c", "c", "b", n1=DOWN, n3=DOWN), 0, False),
    ],
)
def test_while_kafka_is_silent_a_node_restarts_only_if_no_answer_could_forbid_it(nodes, number, restarts):
    assert isinstance(decide(number, nodes, None), RestartNode) is restarts


def test_only_a_wait_that_needs_a_repair_is_blocked():
    nodes = make_nodes()
    assert decide(0, nodes, None).blocked
    assert decide(0, nodes, kafka(partition("orders", ALL, {0, 1}))).blocked
    assert decide(0, make_nodes(n1=DOWN), kafka()).blocked
    assert not decide(0, [replace(nodes[0], recovering=True), *nodes[1:]], kafka()).blocked


def test_a_working_node_waits_for_no_idle_broker_unless_two_were_lost_in_restarts():
    state = kafka(partition(PROBE_TOPIC, {0, 1, 3}, {0, 1}))
    assert isinstance(decide(0, [*make_nodes(), away(3), away(4)], state), RestartNode)
    assert decide(0, [*make_nodes(), away(3, restarting=True), away(4, restarting=True)], state).blocked


def test_the_given_state_of_the_node_replaces_the_one_in_the_list():
    nodes = make_nodes(n0=DOWN)
    assert isinstance(plan_requested_restart(make_nodes()[0], "requested", nodes, kafka()), RestartNode)


@pytest.mark.parametrize(("behind", "restarts"), [(frozenset({2}), True), (frozenset(), False)])
def test_a_dedicated_controller_is_down_only_if_it_has_fallen_behind(behind, restarts):
    nodes = make_nodes("cb", "cb", "c", "b", n3=DOWN)
    assert isinstance(decide(2, nodes, kafka(brokers=2, seen=quorum(behind=behind))), RestartNode) is restarts


def test_a_node_with_an_expired_certificate_restarts_while_kafka_is_silent():
    first, *others = make_nodes()
    assert isinstance(decide(0, [replace(first, certificate_expired=True), *others], None), RestartNode)


@pytest.mark.parametrize(
    ("nodes", "number", "is_noted"),
    [
        (make_nodes("cb", "cb", "b"), 0, True),
        (make_nodes("cb", "cb", "b"), 2, False),
        (make_nodes("cb", "cb", "b", n0=DOWN), 0, False),
    ],
)
def test_the_outage_of_a_small_quorum_is_noted_only_for_a_working_controller(nodes, number, is_noted):
    assert bool(decide(number, nodes, kafka(seen=quorum(2))).notes) is is_noted


@pytest.mark.parametrize(
    ("nodes", "number", "restarts"),
    [
        (make_nodes("cb", "b"), 0, False),
        (make_nodes("cb", "b", n1=DOWN), 0, False),
        (make_nodes("c", "b", "b", n2=DOWN), 1, False),
        (make_nodes("c", "b", n0=DOWN), 1, True),
        (make_nodes("c", "c", "b", "b", n3=DOWN), 0, False),
    ],
)
def test_while_kafka_is_silent_a_broker_waits_for_any_other_broker_but_not_for_controllers(nodes, number, restarts):
    assert isinstance(decide(number, nodes, None), RestartNode) is restarts
