"""Whether the partitions and the controller quorum can do without one node."""

from dataclasses import replace

import pytest

from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, find_unused_nodes, without_idle_probes
from sluice.plan.cluster.restarts.stop_objections import (
    assess_partitions,
    assess_stop,
    list_quorum_objections,
    list_stop_objections,
)
from tests.unit.plan.cluster.node_states import away, kafka, node, partition, quorum

ALL = {0, 1, 2}
NODES = [node(number) for number in range(3)]
AT_MINIMUM = partition("orders", ALL, {0, 1})


@pytest.mark.parametrize(
    ("other", "may_stop", "is_noted"),
    [
        pytest.param(partition("t", {1, 2}, {1}), True, False, id="not its partition"),
        pytest.param(partition("t", ALL), True, False, id="a spare replica"),
        pytest.param(partition("t", {0, 1}), True, True, id="never a spare replica"),
        pytest.param(partition("t", ALL, {1}), True, False, id="it isn't in sync"),
        pytest.param(partition("t", {0, 1, 2, 3}, ALL), True, False, id="just enough remain"),
        pytest.param(partition("t", ALL, {0, 1}, min_isr=3), False, False, id="below the minimum"),
        pytest.param(partition("t", {0, 3}, {0}, staying={3}, adding={3}), True, True, id="its only replica moves"),
        pytest.param(
            partition("t", ALL, {0, 1}, staying={0, 2}, adding={2}), True, True, id="one of two replicas moves"
        ),
    ],
)
def test_each_partition_of_a_broker_is_judged_by_itself(other, may_stop, is_noted):
    verdict = assess_partitions(NODES[0], kafka(other))
    assert (not verdict.against, bool(verdict.notes)) == (may_stop, is_noted)
    assert assess_partitions(NODES[0], kafka(other, AT_MINIMUM)).against


def test_an_unreachable_broker_stops_at_once_only_where_it_is_the_last_in_sync():
    expired = replace(NODES[0], certificate_expired=True)
    assert assess_partitions(expired, kafka(AT_MINIMUM)).against
    assert not assess_partitions(expired, kafka(partition("orders", ALL, {0}))).against


def test_a_fenced_broker_is_checked_for_its_partitions_only_while_it_looks_ready():
    state = KafkaState(frozenset({1, 2}), quorum(), [AT_MINIMUM])
    assert not assess_stop(NODES[0], NODES, state, down=True).against
    assert assess_stop(NODES[0], NODES, state, down=False).against
    assert list_stop_objections(NODES[0], NODES, state)


def test_each_role_is_checked_only_for_a_node_that_has_it():
    broker = node(3, roles="b")
    assert not list_stop_objections(broker, [*NODES, broker], kafka(brokers=4, seen=quorum(behind=frozenset({1, 2}))))
    assert not list_stop_objections(node(0, roles="c"), NODES, kafka(AT_MINIMUM))


def test_the_objections_of_the_quorum_and_of_the_partitions_add_up():
    state = kafka(AT_MINIMUM, brokers=2, seen=quorum(behind=frozenset({2})))
    assert len(list_stop_objections(NODES[0], NODES, state)) == 3


@pytest.mark.parametrize(
    ("stopping", "candidate", "waits"),
    [({1}, 0, True), ({0, 1}, 0, False), ({3}, 0, False), ({1}, 3, False)],
    ids=["both are in use", "it is stopping too", "Kafka has noticed", "Kafka doesn't use it"],
)
def test_a_node_in_use_waits_until_kafka_has_noticed_that_another_one_is_stopping(stopping, candidate, waits):
    nodes = [replace(one, stopping=one.id in stopping) for one in (*NODES, away(3))]
    assert bool(assess_stop(nodes[candidate], nodes, kafka(), down=True).against) is waits


def test_an_unregistered_broker_does_not_wait_for_another_one():
    state = kafka(brokers=1)
    assert [bool(list_stop_objections(one, NODES, state)) for one in NODES] == [True, False, False]


@pytest.mark.parametrize(
    ("fourth", "waits"),
    [
        (node(3), True),
        (node(3, roles="b"), False),
        (replace(node(3), leaving=True), False),
        (away(3, controller=True), False),
    ],
    ids=["joining", "a broker", "leaving", "idle"],
)
def test_voters_wait_only_for_a_controller_that_is_about_to_join(fourth, waits):
    assert bool(list_quorum_objections(NODES[0], [*NODES, fourth], quorum())) is waits
    assert not list_quorum_objections(fourth, [*NODES, fourth], quorum())


def test_a_controller_that_has_left_the_quorum_does_not_make_it_one_of_three():
    assert not list_quorum_objections(NODES[0], [*NODES[:2], replace(NODES[2], leaving=True)], quorum(2))


def test_no_controller_stops_while_the_quorum_has_no_leader():
    [objection] = list_quorum_objections(NODES[0], NODES, quorum(leader=-1))
    assert "leader" in objection


@pytest.mark.parametrize(
    ("moving", "broker", "remaining"),
    [
        pytest.param(partition("t", {0, 1, 2, 3}, ALL, staying={0, 3}, adding={3}), 0, 1, id="the move may finish"),
        pytest.param(partition("t", {0, 1, 2, 3}, ALL, staying={0, 3}, adding={3}), 3, 3, id="it can't finish"),
        pytest.param(partition("t", {0, 1, 2, 3}, ALL, adding={3}), 0, 2, id="the new replica lags"),
    ],
)
def test_the_remaining_replicas_are_the_fewest_before_or_after_a_move(moving, broker, remaining):
    assert moving.remaining(broker) == remaining


@pytest.mark.parametrize(
    ("state", "copies", "is_whole"),
    [
        (partition("t", ALL), 3, True),
        (partition("t", ALL, adding={2}), 3, False),
        (partition("t", ALL, staying={0, 1}), 3, False),
        (partition("t", ALL, staying={0, 2}, adding={2}), 2, False),
    ],
)
def test_a_moving_partition_is_not_whole_and_has_the_larger_replication_factor(state, copies, is_whole):
    assert (state.copies, state.whole) == (copies, is_whole)


def test_a_broker_is_alone_only_where_another_complete_replica_is_out_of_sync():
    alone = partition("alone", {0, 1}, {0})
    others = [
        partition("single", {0}),
        partition("growing", {0, 1}, {0}, adding={1}),
        partition("t", ALL, {1}),
        AT_MINIMUM,
    ]
    assert kafka(alone, *others).list_alone(0) == [alone]


def test_a_replica_in_any_partition_keeps_an_absent_node_in_use():
    assert find_unused_nodes({3, 4, 5}, kafka(partition("a", {0, 3}), partition("b", {0, 4}))) == {5}


def test_only_the_probes_partitions_on_idle_brokers_are_ignored():
    kept = [partition("orders", {0, 3}), partition(PROBE_TOPIC, {0, 1})]
    assert without_idle_probes(kafka(*kept, partition(PROBE_TOPIC, {0, 3})), [*NODES, away(3)]).partitions == kept
