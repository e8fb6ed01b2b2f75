"""The gate's answer on evictions: which pod Kubernetes may take, and when none."""

from dataclasses import replace

import pytest

from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth, PartitionState, all_in_sync
from sluice.plan.cluster.restarts.evictions import (
    NO_EVICTIONS,
    EvictionBudget,
    find_disrupted_pods,
    plan_budget,
    tighten_budget,
)
from sluice.plan.kafka_types import PartitionDescription, TopicDescription
from tests.unit.plan.cluster.node_states import away, kafka, node, partition, quorum

OPEN = EvictionBudget(is_open=True)
NODES = [node(number, stale=False) for number in range(3)]
STARTING = node(3, stale=False, health=NodeHealth.STARTING, roles="b")


def only(*ids: int) -> EvictionBudget:
    return EvictionBudget(unprotected=frozenset(ids))


def test_kubernetes_may_take_a_node_only_when_the_last_one_is_in_sync_again() -> None:
    down = [*NODES[:2], node(2, stale=False, health=NodeHealth.STARTING)]
    behind, caught_up = partition("orders", {0, 1, 2}, {0, 1}), partition("orders", {0, 1, 2})
    assert plan_budget(OPEN, down, None) == NO_EVICTIONS
    assert plan_budget(OPEN, down, kafka(caught_up)) == NO_EVICTIONS
    assert not plan_budget(OPEN, NODES, kafka(behind)).is_open
    assert not plan_budget(OPEN, NODES, kafka(caught_up, seen=quorum(behind=frozenset({2})))).is_open
    assert plan_budget(OPEN, NODES, kafka(caught_up), busy=True) == NO_EVICTIONS
    assert plan_budget(NO_EVICTIONS, NODES, kafka(caught_up)) == OPEN
    # Nothing that could get better is in the way.
    state = kafka(partition("single", {0}), partition("orders", {0, 1, 2}, {0, 1}, min_isr=1))
    assert plan_budget(NO_EVICTIONS, NODES, state) == OPEN


def test_only_the_node_that_is_behind_may_be_evicted_while_others_have_what_it_lacks() -> None:
    """Its machine may be why, and then no other way leads out of it."""
    nodes = [node(number, stale=False) for number in range(5)]

    def budget(*partitions: PartitionState) -> EvictionBudget:
        return plan_budget(NO_EVICTIONS, nodes, kafka(*partitions, brokers=5, seen=quorum(5)))

    orders, prices = partition("orders", {0, 1, 2}, {0, 1}), partition("prices", {2, 3, 4}, {3, 4})
    assert budget(orders) == budget(orders, prices) == only(2)
    assert budget(partition("orders", {0, 1, 2}, {2})) == only(0), "one at a time"
    down = [*nodes[:4], node(4, stale=False, health=NodeHealth.STARTING)]
    assert plan_budget(only(2), down, kafka(orders, brokers=5, seen=quorum(5))) == NO_EVICTIONS


@pytest.mark.parametrize("state", [None, kafka(partition("orders", {0, 1, 3}, {0, 1}))])
def test_a_broken_pod_may_be_evicted_and_one_that_starts_or_recovers_may_not(state) -> None:
    def budget(**changes) -> EvictionBudget:
        return plan_budget(only(3), [*NODES, replace(STARTING, **changes)], state)

    assert budget() == budget(overdue=True, recovering=True) == NO_EVICTIONS
    assert budget(overdue=True) == budget(health=NodeHealth.STUCK) == only(3)


@pytest.mark.parametrize(("behind", "budget"), [(frozenset(), only(2)), (frozenset({1}), NO_EVICTIONS)])
def test_an_unready_node_that_votes_may_be_evicted_only_if_the_quorum_can_spare_it(behind, budget) -> None:
    nodes = [*NODES[:2], node(2, stale=False, health=NodeHealth.STUCK)]
    assert plan_budget(NO_EVICTIONS, nodes, kafka(brokers=2, seen=quorum(behind=behind))) == budget


@pytest.mark.parametrize(
    ("health", "in_sync", "budget"),
    [
        (NodeHealth.STUCK, {0, 1}, only(2, 3)),
        (NodeHealth.STUCK, {0, 2}, only(3)),
        (NodeHealth.STARTING, {0, 1}, NO_EVICTIONS),
    ],
)
def test_a_broken_broker_that_kafka_does_without_is_no_reason_to_keep_a_hung_voter(health, in_sync, budget) -> None:
    nodes = [*NODES[:2], replace(NODES[2], hung=True), replace(STARTING, health=health)]
    state = kafka(partition("orders", {0, 1, 2}, in_sync), brokers=2)
    assert plan_budget(NO_EVICTIONS, nodes, state) == budget
    assert tighten_budget(budget, nodes) == budget


def test_without_a_quorum_the_last_running_controller_may_not_be_evicted() -> None:
    waiting = replace(node(0, stale=False, health=NodeHealth.STARTING), overdue=True)
    without_machine = [node(id_, stale=False, health=NodeHealth.STUCK) for id_ in (1, 2)]
    assert plan_budget(NO_EVICTIONS, [waiting, *without_machine], None).unprotected == {1, 2}
    assert plan_budget(NO_EVICTIONS, [waiting, *NODES[1:]], None) == only(0)


def test_an_idle_broker_is_left_out_of_an_open_budget_until_it_is_back() -> None:
    """Kubernetes would count its pod as the one that may be unavailable."""
    budget = plan_budget(NO_EVICTIONS, [*NODES, away(3)], kafka(partition(PROBE_TOPIC, {1, 2, 3}, {1, 2})))
    assert budget == EvictionBudget(is_open=True, unprotected=frozenset({3}))
    assert tighten_budget(budget, [*NODES, STARTING]) == budget
    assert tighten_budget(budget, [*NODES, replace(STARTING, recovering=True)]) == NO_EVICTIONS
    assert tighten_budget(budget, [*NODES, replace(STARTING, health=NodeHealth.READY)]) == NO_EVICTIONS


@pytest.mark.parametrize("before", [OPEN, NO_EVICTIONS, only(2)])
def test_the_last_answer_holds_while_all_nodes_are_ready_and_kafka_gives_no_other(before) -> None:
    assert plan_budget(before, NODES, None) == tighten_budget(before, NODES) == before


def test_a_pod_is_disrupted_if_it_is_deleted_replaced_or_has_stopped_serving() -> None:
    def pod(ready: str = "True", restarts: int = 0, **metadata) -> dict:
        kafka_container = {"name": "kafka", "restartCount": restarts}
        status = {"conditions": [{"type": "Ready", "status": ready}], "containerStatuses": [kafka_container]}
        return {"metadata": {"name": "a", "uid": "1", **metadata}, "status": status}

    stopping = pod(deletionTimestamp="2026-01-01T00:00:00Z")
    for after in ([], [stopping], [pod(uid="2")], [pod("False")], [pod(restarts=1)]):
        assert find_disrupted_pods([pod()], after) == ["a"]
    assert find_disrupted_pods([pod()], [pod()]) == find_disrupted_pods([stopping], []) == []
    assert find_disrupted_pods([pod("False")], [pod("False", restarts=1)]) == []


def test_a_replica_or_a_controller_that_is_behind_is_noticed_though_all_pods_are_ready() -> None:
    def topics(*isr: int) -> list[TopicDescription]:
        return [
            TopicDescription(
                "orders", "", (PartitionDescription(id=0, leader=0, leader_epoch=0, replicas=(0, 1, 2), isr=isr),)
            )
        ]

    assert all_in_sync(topics(2, 0, 1), quorum())
    assert not all_in_sync(topics(0, 1), quorum())
    assert not all_in_sync(topics(0, 1, 2), quorum(behind=frozenset({2})))


@pytest.mark.parametrize("cause", [{"volume_deleting": True}, {"present_lacks": "its Secret is missing"}])
def test_beside_a_node_that_would_not_come_back_only_a_node_on_a_drained_machine_may_be_evicted(cause) -> None:
    nodes = [replace(NODES[0], **cause), *NODES[1:]]
    assert tighten_budget(OPEN, nodes) == tighten_budget(only(0), nodes) == NO_EVICTIONS
    assert plan_budget(OPEN, nodes, None) == plan_budget(OPEN, nodes, kafka()) == NO_EVICTIONS
    assert plan_budget(OPEN, nodes, kafka(), waiting=nodes) == only(1)
    assert tighten_budget(only(1), nodes) == only(1)
    needs_all_but_the_first = kafka(partition("orders", {0, 1, 2}, {1, 2}))
    assert plan_budget(only(1), nodes, needs_all_but_the_first, waiting=nodes) == NO_EVICTIONS


def test_an_object_that_only_the_next_revision_lacks_stops_no_eviction() -> None:
    nodes = [replace(NODES[0], lacks="its Secret is missing"), *NODES[1:]]
    assert tighten_budget(OPEN, nodes) == plan_budget(NO_EVICTIONS, nodes, kafka()) == OPEN


@pytest.mark.parametrize("state", [None, kafka(partition("orders", {0, 1, 3}, {0, 1}))])
def test_a_crashing_node_keeps_its_pod_while_its_claim_is_being_deleted(state) -> None:
    crashing = replace(STARTING, health=NodeHealth.STUCK, volume_deleting=True)
    assert plan_budget(only(3), [*NODES, crashing], state) == NO_EVICTIONS


def test_hung_brokers_may_be_evicted_and_stay_out_of_the_budget_until_they_are_back() -> None:
    hung = [replace(node(id_, stale=False, roles="b"), hung=True) for id_ in (3, 4)]
    state = kafka(partition("orders", {0, 1, 3}, {0, 1}), partition("prices", {0, 1, 4}, {0, 1}))
    assert plan_budget(NO_EVICTIONS, [*NODES, *hung], state) == only(3, 4)
    assert tighten_budget(only(3, 4), [*NODES, *hung]) == only(3, 4)
    assert tighten_budget(only(3, 4), [*NODES, *(replace(one, hung=False) for one in hung)]) == NO_EVICTIONS


@pytest.mark.parametrize(("behind", "budget"), [(frozenset(), only(2)), (frozenset({1}), NO_EVICTIONS)])
def test_a_hung_broker_that_votes_may_be_evicted_only_if_the_quorum_can_spare_it(behind, budget) -> None:
    nodes = [*NODES[:2], replace(NODES[2], hung=True)]
    assert plan_budget(NO_EVICTIONS, nodes, kafka(brokers=2, seen=quorum(behind=behind))) == budget


STUCK = replace(STARTING, health=NodeHealth.STUCK)
OPEN_BESIDE_3 = EvictionBudget(is_open=True, unprotected=frozenset({3}))


@pytest.mark.parametrize(
    ("budget", "other", "allows_more"),
    [
        (OPEN, NO_EVICTIONS, True),
        (OPEN, only(1), True),
        (only(1), OPEN, True),
        (only(1), only(2), True),
        (OPEN, OPEN, False),
        (only(1), only(1), False),
        (only(1), only(1, 2), False),
        (NO_EVICTIONS, OPEN, False),
    ],
)
def test_a_budget_is_looser_if_it_opens_or_leaves_out_another_node(budget, other, allows_more):
    assert budget.allows_more_than(other) is allows_more


def test_a_budget_without_known_nodes_closes():
    assert tighten_budget(OPEN, []) == NO_EVICTIONS


def test_a_node_that_is_down_remains_left_out_when_another_one_goes_down():
    nodes = [*NODES[:2], replace(NODES[2], health=NodeHealth.STARTING), STUCK]
    assert tighten_budget(OPEN_BESIDE_3, nodes) == tighten_budget(only(1, 3), nodes) == only(3)


def test_a_ready_node_remains_left_out_together_with_one_that_is_down():
    assert tighten_budget(only(1, 3), [*NODES, STUCK]) == only(1, 3)


@pytest.mark.parametrize("cause", [{"volume_deleting": True}, {"present_lacks": "its Secret is missing"}])
def test_an_idle_node_that_would_not_come_back_leaves_the_budget_open(cause):
    nodes = [*NODES, away(3, **cause)]
    assert tighten_budget(OPEN_BESIDE_3, nodes) == plan_budget(OPEN_BESIDE_3, nodes, None) == OPEN_BESIDE_3


def test_while_a_node_is_about_to_go_down_only_unused_nodes_may_be_evicted():
    assert plan_budget(OPEN, NODES, None, busy=True) == NO_EVICTIONS
    assert plan_budget(OPEN, [*NODES, away(3)], kafka(), busy=True) == only(3)


def test_a_budget_of_only_idle_nodes_is_closed():
    assert plan_budget(OPEN, [away(3), away(4)], kafka()) == only(3, 4)


def test_an_idle_node_is_left_out_although_it_is_only_starting_and_protected_once_it_works():
    assert plan_budget(OPEN, [*NODES, replace(STARTING, idle=True)], kafka()) == OPEN_BESIDE_3
    assert plan_budget(OPEN, [*NODES, replace(STARTING, idle=True, health=NodeHealth.READY)], kafka()) == OPEN


def test_a_lagging_node_is_left_out_together_with_the_idle_ones():
    state = kafka(partition("orders", {0, 1, 2}, {0, 1}))
    assert plan_budget(OPEN, [*NODES, away(3)], state) == only(2, 3)


def test_a_drain_gets_no_turn_of_its_own_unless_a_node_is_pinned():
    nodes = [*NODES, node(3, stale=False, roles="b")]
    joining = kafka(brokers=4, seen=quorum(2, behind=frozenset({1})))
    assert plan_budget(NO_EVICTIONS, nodes, joining, waiting=nodes[3:]) == NO_EVICTIONS


def test_a_lagging_node_goes_before_the_node_of_a_drain():
    nodes = [*NODES, node(3, stale=False, roles="b"), replace(node(4, stale=False, roles="b"), volume_deleting=True)]
    state = kafka(partition("orders", {0, 1, 2}, {0, 1}), brokers=5)
    assert plan_budget(NO_EVICTIONS, nodes, state, waiting=[nodes[3]]) == only(2)


def test_of_two_broken_nodes_that_kafka_still_uses_none_may_be_evicted():
    nodes = [*NODES, STUCK, replace(STUCK, id=4)]
    assert plan_budget(NO_EVICTIONS, nodes, kafka(brokers=5)) == NO_EVICTIONS
    assert plan_budget(NO_EVICTIONS, nodes[:4], kafka(brokers=4)) == only(3)
    assert plan_budget(NO_EVICTIONS, [*NODES, STARTING], kafka(brokers=4)) == NO_EVICTIONS


def test_a_node_that_works_again_is_not_broken_although_it_was_overdue():
    assert plan_budget(NO_EVICTIONS, [replace(NODES[0], overdue=True), *NODES[1:], STUCK], None) == only(3)


@pytest.mark.parametrize(
    ("ready", "unready", "are_protected"),
    [(0, 1, False), (1, 1, False), (1, 2, True), (2, 2, True), (3, 2, False), (2, 3, True)],
)
def test_overdue_controllers_are_protected_only_while_they_may_be_waiting_for_each_other(ready, unready, are_protected):
    overdue = [replace(node(id_, health=NodeHealth.STARTING), overdue=True) for id_ in range(unready)]
    working = [node(10 + id_) for id_ in range(ready)]
    brokers = [replace(STARTING, id=20, overdue=True), node(21, roles="b"), node(22, roles="b")]
    budget = plan_budget(NO_EVICTIONS, [*overdue, *working, *brokers], None)
    assert budget == only(20, *(() if are_protected else range(unready)))
