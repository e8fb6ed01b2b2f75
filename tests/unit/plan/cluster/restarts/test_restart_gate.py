"""The gate of a rolling restart."""

import dataclasses

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeHealth, NodeState, find_unused_nodes
from sluice.plan.cluster.restarts.evictions import NO_EVICTIONS, plan_budget
from sluice.plan.cluster.restarts.restart_gate import NodesUpToDate, RestartNode, RestartWait, plan_restart
from sluice.plan.kafka_types import (
    QuorumDescription,
    QuorumReplica,
)
from tests.unit.plan.cluster.node_states import away, kafka, node, partition, quorum


def test_nothing_to_do_when_every_node_is_as_the_spec_asks() -> None:
    assert plan_restart([node(0, stale=False)], None) == NodesUpToDate()


def test_a_node_in_which_kafka_never_started_gets_a_new_template_at_once_and_is_otherwise_waited_for() -> None:
    starting = node(2, health=NodeHealth.STARTING)
    pod_blocked = dataclasses.replace(starting, pod_blocked=True)
    state = kafka(seen=quorum(behind=frozenset({1, 2})))
    step = plan_restart([node(0), node(1), pod_blocked], state)
    assert isinstance(step, RestartNode)
    assert step.node == pod_blocked
    for waited_for in (starting, dataclasses.replace(pod_blocked, why_stale=None)):
        assert plan_restart([node(0), node(1), waited_for], state) == RestartWait(
            ["node-2 isn't ready: CrashLoopBackOff"], False
        )


def test_a_node_whose_volume_would_go_with_its_pod_is_left_to_run() -> None:
    nodes = [dataclasses.replace(node(number, roles="b"), volume_deleting=number == 2) for number in range(3)]
    for _ in range(2):
        step = plan_restart(nodes, kafka())
        assert isinstance(step, RestartNode)
        nodes[step.node.id] = dataclasses.replace(step.node, why_stale=None)
    assert {other.id for other in nodes if other.why_stale is None} == {0, 1}
    for seen, health in ((kafka(), NodeHealth.READY), (None, NodeHealth.STUCK)):
        nodes[2] = dataclasses.replace(nodes[2], health=health)
        step = plan_restart(nodes, seen)
        assert isinstance(step, RestartWait)
        assert "PersistentVolumeClaim of node-2 is being deleted" in step.why[0]


def test_the_active_controller_is_last() -> None:
    nodes = [node(0), node(1), node(2)]
    order = []
    while not isinstance(step := plan_restart(nodes, kafka(seen=quorum(leader=0))), NodesUpToDate):
        assert isinstance(step, RestartNode)
        order.append(step.node.id)
        nodes[step.node.id] = dataclasses.replace(step.node, why_stale=None)
    assert order == [1, 2, 0]


def test_for_a_node_that_is_left_alone_for_a_moment_no_other_one_is_restarted() -> None:
    nodes = [node(0), node(1), node(2)]
    assert plan_restart(nodes, kafka(), vetoes={1: "it is warmed up"}) == RestartWait(
        ["it is warmed up"], blocked=False, brief=True
    )
    assert plan_restart(nodes, kafka(), vetoes={2: "it is warmed up"}) == plan_restart(nodes, kafka())


def test_brokers_come_after_controllers() -> None:
    nodes = [node(0, roles="b"), node(1, roles="b"), node(2, roles="c"), node(3, roles="c"), node(4, roles="c")]
    voters = tuple(QuorumReplica(n, "", 0, 0, 0) for n in (2, 3, 4))
    state = KafkaState(frozenset({0, 1}), QuorumDescription(2, 1, 0, voters, ()), ())
    step = plan_restart(nodes, state)
    assert isinstance(step, RestartNode)
    assert step.node.id == 3


def test_a_node_that_starts_is_waited_for() -> None:
    step = plan_restart([node(0), node(1, stale=False, health=NodeHealth.STARTING), node(2)], kafka())
    assert isinstance(step, RestartWait)
    assert not step.blocked


def test_a_node_that_crashes_is_replaced_before_any_that_works() -> None:
    step = plan_restart([node(0), node(1, health=NodeHealth.STUCK), node(2)], kafka())
    assert isinstance(step, RestartNode)
    assert step.node.id == 1


def test_a_revision_whose_first_node_crashes_goes_no_further() -> None:
    nodes = [node(0), node(1, stale=False, health=NodeHealth.STUCK), node(2, health=NodeHealth.STUCK)]
    step = plan_restart(nodes, kafka())
    assert isinstance(step, RestartWait)
    assert step.blocked
    assert "node-1 isn't ready: CrashLoopBackOff" in step.why


def test_a_node_that_gets_back_what_it_ran_before_waits_for_no_other_one() -> None:
    """Its partitions may be below their minimum until it does, and the other one's machine may be gone for good."""
    lost = node(1, stale=False, health=NodeHealth.STUCK)
    step = plan_restart([node(0, health=NodeHealth.STUCK), lost, node(2)], kafka(), back={0})
    assert isinstance(step, RestartNode)
    assert step.node.id == 0


def test_when_no_node_works_new_revisions_are_the_only_help() -> None:
    nodes = [
        node(0, stale=False, health=NodeHealth.STUCK),
        node(1, health=NodeHealth.STUCK),
        node(2, health=NodeHealth.STUCK),
    ]
    step = plan_restart(nodes, None)
    assert isinstance(step, RestartNode)
    assert step.node.id == 1


def test_no_working_node_goes_down_while_kafka_cannot_be_asked() -> None:
    step = plan_restart([node(0), node(1)], None)
    assert isinstance(step, RestartWait)
    assert step.blocked


def test_nodes_whose_certificates_have_ended_are_restarted_though_kafka_cannot_be_asked() -> None:
    """Their pods count as ready, and no connection to them can be made until they have new ones."""
    nodes = [
        dataclasses.replace(node(number), certificate_expired=True, trouble="its certificate ended")
        for number in range(3)
    ]
    for number in range(3):
        step = plan_restart(nodes, None)
        assert isinstance(step, RestartNode)
        assert step.node.id == number
        assert "its certificate ended" in step.why
        # It can't join those that are still cut off: waiting for it would be for ever.
        nodes[number] = node(number, stale=False, health=NodeHealth.STARTING)


def test_a_node_whose_certificate_has_ended_is_spared_while_others_rely_on_it() -> None:
    """Connections from before last."""
    nodes = [dataclasses.replace(node(0), certificate_expired=True), node(1, stale=False), node(2, stale=False)]
    assert isinstance(plan_restart(nodes, kafka(partition("orders", {0, 1, 2}, {0, 1}))), RestartWait)
    gone = KafkaState(frozenset({1, 2}), quorum(leader=1), [partition("orders", {0, 1, 2}, {1, 2})])
    step = plan_restart(nodes, gone)
    assert isinstance(step, RestartNode)
    assert step.node.id == 0


def test_a_controller_that_has_not_fetched_for_longer_than_an_election_takes_to_start_is_no_spare() -> None:
    def seen(caught_up: int) -> QuorumDescription:
        times = (1_000_000, 999_500, caught_up)
        return QuorumDescription(0, 1, 0, tuple(QuorumReplica(n, "", 0, t, t) for n, t in enumerate(times)), ())

    nodes = [node(n) for n in range(3)]
    first = plan_restart(nodes, kafka(seen=seen(998_000)))
    assert isinstance(first, RestartNode)
    assert first.node.id == 1
    later = plan_restart(nodes, kafka(seen=seen(997_999)))
    assert isinstance(later, RestartNode)
    assert later.node.id == 2, "only the one that is behind may go"


def test_a_broker_whose_partition_would_fall_below_its_min_isr_stays_up_and_the_reason_names_it() -> None:
    step = plan_restart(
        [node(n) for n in range(3)], kafka(*(partition(f"t{n}", {0, 1, 2}, {0, 1, 2} - {n}) for n in range(3)))
    )
    assert isinstance(step, RestartWait)
    assert any("t0-0 (1 of 2)" in reason for reason in step.why)


def test_a_broker_that_is_not_in_sync_may_go_when_the_others_may_not() -> None:
    step = plan_restart(
        [node(n) for n in range(3)], kafka(partition("orders", {0, 1, 2}, {0, 1}), seen=quorum(leader=0))
    )
    assert isinstance(step, RestartNode)
    assert step.node.id == 2


def test_partitions_that_can_never_spare_a_replica_do_not_block_but_are_named() -> None:
    step = plan_restart(
        [node(0), node(1, stale=False), node(2, stale=False)], kafka(partition("single", {0}, min_isr=1))
    )
    assert isinstance(step, RestartNode)
    assert "single-0" in step.notes[0]


@pytest.mark.parametrize(("replicas", "min_isr"), [({0, 1}, 2), ({0, 1}, 1), ({0, 1, 2}, 3)])
def test_the_last_in_sync_replica_stays_up_while_others_are_to_come(replicas: set[int], min_isr: int) -> None:
    """A restart would take the partition offline, and an eviction for good its records with a local disk."""
    state = kafka(partition("orders", replicas, {1}, min_isr=min_isr))
    nodes = [node(number, stale=number == 1) for number in range(3)]
    step = plan_restart(nodes, state)
    assert isinstance(step, RestartWait)
    assert "orders-0 (0 of" in step.why[0]
    assert not plan_budget(NO_EVICTIONS, nodes, state).is_open
    whole = kafka(partition("orders", replicas, min_isr=min_isr))
    assert isinstance(plan_restart(nodes, whole), RestartNode), "writes may pause, and nothing is lost"
    assert plan_budget(NO_EVICTIONS, nodes, whole).is_open


def test_a_node_that_nobody_can_copy_from_is_restarted_though_it_has_the_only_copy() -> None:
    """Else the other replica, and the roll, would wait for ever."""
    only = partition("orders", {0, 1}, {1})
    certificate_expired = [
        node(0, stale=False),
        dataclasses.replace(node(1), certificate_expired=True),
        node(2, stale=False),
    ]
    unregistered = [node(number, stale=number == 1) for number in range(3)]
    for nodes, brokers in ((certificate_expired, {0, 1, 2}), (unregistered, {0, 2})):
        step = plan_restart(nodes, KafkaState(frozenset(brokers), quorum(), [only]))
        assert isinstance(step, RestartNode)
        assert step.node.id == 1
        assert any("Only node-1 has all records of these partitions" in note for note in step.notes)


def test_the_active_controller_goes_before_others_if_it_is_what_they_wait_for() -> None:
    """Its replica doesn't catch up by itself, and a restart may help."""
    step = plan_restart([node(n) for n in range(3)], kafka(partition("orders", {0, 1, 2}, {1, 2})))
    assert isinstance(step, RestartNode)
    assert step.node.id == 0


def test_replicas_that_a_reassignment_is_about_to_remove_do_not_count() -> None:
    moving = partition("moving", {0, 1, 2, 3}, min_isr=2, staying={0, 3})
    nodes = [node(0), node(1, stale=False), node(2, stale=False), node(3, stale=False, roles="b")]
    assert isinstance(plan_restart(nodes, kafka(moving, brokers=4)), RestartWait)


def test_moves_that_take_hours_hold_up_neither_restarts_nor_drains() -> None:
    """As many replicas are in sync as without the move, and Kafka removes one only when its successor is."""
    nodes = [node(number, stale=number == 0, roles="b") for number in range(4)]
    for replicas, isr, staying in (
        ({0, 1, 2, 3}, {0, 1, 2}, {0, 1, 3}),
        ({0, 1, 3}, {0, 1}, {0, 3}),
        ({0, 3}, {0}, {3}),
    ):
        state = kafka(partition("orders", replicas, isr, staying=staying, adding={3}), brokers=4)
        assert isinstance(plan_restart(nodes, state), RestartNode)
        assert plan_budget(NO_EVICTIONS, nodes, state).is_open
    behind = kafka(partition("orders", {0, 1, 2, 3}, {0, 1}, staying={0, 1, 3}, adding={3}), brokers=4)
    assert isinstance(plan_restart(nodes, behind), RestartWait)
    grows = kafka(partition("orders", {0, 3}, {0}, adding={3}), brokers=4)
    assert isinstance(plan_restart(nodes, grows), RestartWait), "its second copy is to come"


def test_a_controller_stays_up_while_another_one_lags() -> None:
    step = plan_restart([node(0), node(1), node(2, stale=False)], kafka(seen=quorum(behind=frozenset({2}))))
    assert isinstance(step, RestartWait)
    assert any("2 are needed" in reason for reason in step.why)


def test_a_controller_stays_up_until_one_that_lost_its_disk_votes_again() -> None:
    step = plan_restart([node(0), node(1), node(2, stale=False)], kafka(seen=quorum(2)))
    assert isinstance(step, RestartWait)
    assert any("node-2 is not in the controller quorum yet" in reason for reason in step.why)


def test_a_single_node_is_restarted_though_nothing_stands_in_for_it() -> None:
    step = plan_restart([node(0)], kafka(partition("orders", {0}, min_isr=1), brokers=1, seen=quorum(1)))
    assert isinstance(step, RestartNode)


def test_a_dead_broker_that_is_the_last_of_its_partition_may_be_restarted() -> None:
    state = KafkaState(frozenset({0, 2}), quorum(), [partition("orders", {0, 1, 2}, {1})])
    step = plan_restart([node(0), node(1, health=NodeHealth.STUCK), node(2)], state)
    assert isinstance(step, RestartNode)
    assert step.node.id == 1


def test_a_broker_that_kafka_has_not_registered_again_is_waited_for() -> None:
    state = KafkaState(frozenset({0, 1}), quorum(), [])
    step = plan_restart([node(0), node(1), node(2, stale=False)], state)
    assert isinstance(step, RestartWait)
    assert any("node-2 is not registered" in reason for reason in step.why)


def test_a_broker_that_never_registers_goes_first_since_all_others_wait_for_it() -> None:
    """Its port is open, so that Kubernetes takes it for ready; what is put back may well be such a one."""
    nodes = [*map(node, range(3)), node(3, roles="b"), node(4, roles="b")]
    step = plan_restart(nodes, KafkaState(frozenset({0, 1, 2, 3}), quorum(), []))
    assert isinstance(step, RestartNode)
    assert step.node.id == 4


def test_the_active_controller_goes_first_if_its_broker_never_registers() -> None:
    step = plan_restart([node(n) for n in range(3)], KafkaState(frozenset({1, 2}), quorum(leader=0), []))
    assert isinstance(step, RestartNode)
    assert step.node.id == 0


IDS = st.sets(st.integers(0, 4), min_size=1)


@st.composite
def states(draw: st.DrawFn) -> tuple[list[NodeState], KafkaState]:
    """Five combined nodes in any state, and any partitions."""
    nodes = [
        node(
            n,
            stale=draw(st.booleans()),
            health=draw(st.sampled_from([NodeHealth.READY, NodeHealth.READY, *NodeHealth])),
        )
        for n in range(5)
    ]
    partitions = []
    for number in range(draw(st.integers(0, 4))):
        replicas = draw(IDS)
        isr = draw(st.sets(st.sampled_from(sorted(replicas)), min_size=1))
        partitions.append(partition(f"t{number}", replicas, isr, min_isr=draw(st.integers(1, 3))))
    seen = quorum(5, leader=draw(st.integers(0, 4)), behind=frozenset(draw(st.sets(st.integers(0, 4)))))
    return nodes, KafkaState(frozenset(draw(st.sets(st.integers(0, 4)))), seen, partitions)


@settings(max_examples=400)
@given(states())
def test_whatever_is_observed_no_step_costs_availability(observed: tuple[list[NodeState], KafkaState]) -> None:
    nodes, seen = observed
    step = plan_restart(nodes, seen)
    if isinstance(step, RestartWait):
        assert step.why, "a wait always says why"
    if not isinstance(step, RestartNode):
        return
    down = step.node
    assert down.why_stale is not None, "only what isn't as the spec asks is restarted"
    works = down.health is NodeHealth.READY
    if works:
        assert all(other.health is NodeHealth.READY for other in nodes), "at most one node is down"
    for partition_ in seen.partitions:
        if down.id in partition_.isr & seen.brokers and len(partition_.replicas) > 1:
            remaining = len(partition_.isr - {down.id})
            assert remaining >= 1, "the last in-sync replica of several stays up"
            assert remaining >= min(partition_.min_isr, len(partition_.replicas) - 1)
    caught_up = {v.id for v in seen.quorum.voters if v.last_caught_up_ms or v.id == seen.quorum.leader_id}
    leader_up = next(v for v in seen.quorum.voters if v.id == seen.quorum.leader_id).last_caught_up_ms
    if leader_up:
        assert len(caught_up - {down.id}) >= 3, "a majority of caught-up controllers remains"
    if works and down.id == seen.quorum.leader_id and down.id in seen.brokers:
        behind = any(down.id in part.replicas - part.isr for part in seen.partitions) or not leader_up
        assert behind or not any(o.why_stale for o in nodes if o.id != down.id), "the active controller is last"


@settings(max_examples=100)
@given(st.integers(1, 7), st.integers(0, 6), st.integers(1, 3))
def test_a_roll_of_a_healthy_cluster_always_ends(count: int, active: int, copies: int) -> None:
    nodes = [node(n) for n in range(count)]
    partitions = [
        partition(f"t{n}", {(n + c) % count for c in range(min(copies, count))}, min_isr=min(2, copies))
        for n in range(count)
    ]
    state = KafkaState(frozenset(range(count)), quorum(count, leader=active % count), partitions)
    for _ in range(count):
        step = plan_restart(nodes, state)
        # With two controllers no majority remains, but they have no spare anyway.
        assert isinstance(step, RestartNode), step
        nodes[step.node.id] = dataclasses.replace(step.node, why_stale=None)
    assert plan_restart(nodes, state) == NodesUpToDate()


def test_a_node_is_unused_if_it_neither_serves_nor_votes_and_has_only_the_probes_replicas() -> None:
    state = kafka(
        partition(PROBE_TOPIC, {0, 1, 4}, {0, 1}), partition("single", {5}), brokers=3, seen=quorum(4, leader=3)
    )
    assert find_unused_nodes({2, 3, 4, 5}, state) == {4}


def test_an_idle_broker_holds_up_no_restart_and_gets_its_own_change_first() -> None:
    nodes, state = [node(n) for n in range(3)], kafka(partition(PROBE_TOPIC, {1, 2, 3}, {1, 2}))
    assert isinstance(plan_restart([*nodes, dataclasses.replace(away(3), idle=False)], state), RestartWait)
    assert plan_restart([*nodes, away(3)], state).node.id == 1
    assert plan_restart([*nodes, away(3, why_stale="its image")], state).node.id == 3
    assert plan_restart([*nodes, away(3, why_stale="its image", volume_deleting=True)], state).node.id == 1


@pytest.mark.parametrize(("voters", "step"), [(3, RestartWait), (5, RestartNode)])
def test_an_idle_node_that_votes_is_still_missed_in_the_quorum(voters: int, step: type) -> None:
    last = voters - 1
    nodes = [*(node(n) for n in range(last)), away(last, controller=True)]
    state = kafka(brokers=last, seen=quorum(voters, behind=frozenset({last})))
    assert isinstance(plan_restart(nodes, state), step)
    assert plan_budget(NO_EVICTIONS, nodes, state).is_open is (step is RestartNode)


def test_the_controllers_of_a_removed_pool_count_for_the_quorum() -> None:
    previous = [dataclasses.replace(node(n, stale=False), leaving=True) for n in (1, 2)]
    step = plan_restart([node(0), *previous], kafka(seen=quorum(behind=frozenset({2}))))
    assert "only 1 of 3 controllers" in step.why[0]


def test_a_broken_node_that_still_serves_waits_until_kafka_has_noticed_an_eviction() -> None:
    expired = dataclasses.replace(node(1), certificate_expired=True)
    evicted = dataclasses.replace(node(2, stale=False, health=NodeHealth.STARTING), stopping=True)
    step = plan_restart([node(0, stale=False), expired, evicted], kafka(partition("orders", {0, 1, 2})))
    assert step.why == ["node-2 is stopping, and Kafka hasn't detected that yet"]


def list_order(nodes, state):
    """The ids in the order of their restarts."""
    order = []
    while isinstance(step := plan_restart(nodes, state), RestartNode):
        order.append(step.node.id)
        nodes = [
            node(one.id, stale=False, roles="c" * one.controller + "b" * one.broker) if one == step.node else one
            for one in nodes
        ]
    return order


@pytest.mark.parametrize("health", [NodeHealth.READY, NodeHealth.STUCK])
def test_controllers_go_first_then_brokers_by_their_rank_and_last_those_that_give_their_replicas_away(health):
    changes = [{}, {"leaving": True}, {"drained": True}, {}, {"canary_rank": 1}, {}, {"controller": True}]
    nodes = [dataclasses.replace(node(id_, health=health, roles="b"), **own) for id_, own in enumerate(changes)]
    assert list_order(nodes[::-1], kafka(brokers=7)) == [6, 4, 0, 3, 5, 1, 2]


def test_of_unregistered_brokers_the_active_controller_is_last():
    assert list_order([node(0), node(1), node(2, stale=False)], KafkaState(frozenset({2}), quorum(), [])) == [1, 0]


def test_the_active_controller_goes_before_the_brokers_even_if_it_has_to_wait():
    nodes = [node(0), node(1, stale=False), node(2, stale=False), node(3, roles="b")]
    assert list_order(nodes, kafka(brokers=4)) == [0, 3]
    assert list_order(nodes, kafka(brokers=4, seen=quorum(behind=frozenset({1})))) == []


def test_a_dedicated_controller_is_not_taken_for_an_unregistered_broker():
    nodes = [node(0, roles="b"), *(node(id_, stale=False, roles="c") for id_ in (1, 2)), node(3, roles="c")]
    assert list_order(nodes, KafkaState(frozenset(), quorum(4, leader=1), [])) == [0]


def test_a_working_node_restarts_with_its_own_reason():
    assert plan_restart([node(0)], kafka()) == RestartNode(node(0), node(0).why_stale, [])


def test_each_node_is_checked_once_and_a_lagging_one_also_after_one_that_had_its_turn():
    nodes = [node(0), dataclasses.replace(node(1), volume_deleting=True), node(2, stale=False), node(3, roles="b")]
    state = kafka(partition("orders", {0, 1, 2}, {0, 2}), partition("prices", {0, 2, 3}, {0, 2}), brokers=4)
    assert plan_restart(nodes, state).node.id == 3
    wait = plan_restart([*nodes[:3], node(3, stale=False, roles="b")], state)
    assert (len(wait.why), wait.blocked) == (1, True)


def test_a_wait_for_broken_nodes_has_the_objections_to_each():
    nodes = [dataclasses.replace(node(id_, health=NodeHealth.STUCK), volume_deleting=True) for id_ in (0, 1)]
    assert plan_restart([*nodes, node(2)], kafka()) == RestartWait([one.why_not_restart for one in nodes], blocked=True)


def test_a_broken_node_restarts_although_others_are_unregistered_and_with_notes_on_its_partitions():
    nodes = [node(0, health=NodeHealth.STUCK), node(1, stale=False), node(2, stale=False)]
    step = plan_restart(nodes, kafka(partition("single", {0}), brokers=2))
    assert "single-0" in step.notes[0]


def test_a_broken_node_without_a_known_cause_has_one_in_its_reason():
    step = plan_restart([dataclasses.replace(node(0, health=NodeHealth.STUCK), trouble="")], None)
    assert not step.why.endswith("()")


@pytest.mark.parametrize(("changes", "restarts"), [({}, False), ({"idle": True}, True), ({"leaving": True}, True)])
def test_a_stuck_node_that_is_idle_or_leaving_does_not_discredit_the_new_revision(changes, restarts):
    stuck = dataclasses.replace(node(3, stale=False, health=NodeHealth.STUCK, roles="b"), **changes)
    nodes = [node(0), node(1), node(2, health=NodeHealth.STUCK), stuck]
    assert isinstance(plan_restart(nodes, kafka()), RestartNode) is restarts


def test_beside_a_stuck_node_only_the_broken_nodes_that_are_rolled_back_restart():
    nodes = [node(id_, stale=id_ != 0, health=NodeHealth.STUCK) for id_ in range(3)]
    assert plan_restart(nodes, kafka(), back={2}).node.id == 2


def test_working_nodes_wait_if_any_broken_node_that_cannot_restart_is_in_use():
    idle = away(3, why_stale="its image", volume_deleting=True)
    expired = dataclasses.replace(node(2), certificate_expired=True, volume_deleting=True)
    assert isinstance(plan_restart([node(0), node(1), expired, idle], kafka()), RestartWait)
    current = [node(id_, stale=False) for id_ in range(3)]
    assert plan_restart([*current, idle], kafka()) == RestartWait([idle.why_not_restart], blocked=True)


def test_a_wait_is_blocked_if_any_unready_node_is_stuck():
    unready = [node(1, stale=False, health=NodeHealth.STARTING), node(2, stale=False, health=NodeHealth.STUCK)]
    assert plan_restart([node(0), *unready], kafka()).blocked


@pytest.mark.parametrize(
    ("second", "goes_on"),
    [
        (away(4, restarting=True), False),
        (away(4), True),
        (away(4, restarting=True, leaving=True), True),
        (dataclasses.replace(node(4, stale=False, roles="b"), restarting=True), True),
    ],
    ids=["lost in its restart", "lost before", "leaving", "back"],
)
def test_a_rolling_restart_stops_after_two_nodes_have_not_come_back(second, goes_on):
    nodes = [*map(node, range(3)), away(3, restarting=True), second]
    step = plan_restart(nodes, KafkaState(frozenset({0, 1, 2} if second.idle else {0, 1, 2, 4}), quorum(), []))
    assert isinstance(step, RestartNode) if goes_on else step.blocked
