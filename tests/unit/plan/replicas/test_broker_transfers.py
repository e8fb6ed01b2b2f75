"""What becomes of brokers and their replicas."""

from datetime import UTC, datetime, timedelta

import pytest

from sluice.api.cluster import NodeStatus
from sluice.api.failover import Failover
from sluice.api.node_requests import DrainState, NodeDrain
from sluice.api.placement import NewBrokers, Rebalance, Transfer
from sluice.plan.replicas.broker_removal_and_transfers import (
    LeavingBroker,
    RemovalStep,
    away_since,
    find_gone_brokers,
    find_removal_problem,
    needs_rebalance,
    next_removal_step,
    plan_transfers,
)
from sluice.plan.replicas.drains import DrainRequests
from tests.unit.plan.replicas.placements import partitions

NOW = datetime(2026, 12, 17, 12, tzinfo=UTC)


def node(number: int, transfer: Transfer | None = None, away: str | None = None) -> NodeStatus:
    return NodeStatus(
        id=number, name=f"demo-b-{number}", pool="b", ready=True, current=True, transfer=transfer, away_since=away
    )


def test_brokers_of_a_new_cluster_have_nothing_to_get() -> None:
    assert plan_transfers([], [0, 1, 2], [], [], None) == {}


def test_a_broker_that_is_added_gets_its_share_unless_the_spec_says_otherwise() -> None:
    assert plan_transfers([node(0)], [0, 1], [], [], None) == {1: Transfer.FILLING}
    assert plan_transfers([node(0), node(1, Transfer.FILLING)], [0, 1], [], [], None) == {1: Transfer.FILLING}
    assert plan_transfers([node(0)], [0, 1], [], [], Rebalance(new_brokers=NewBrokers.LEAVE)) == {}


def test_replicas_are_evened_out_once_for_each_word_until_that_is_done_or_nobody_wants_it() -> None:
    idle, busy = [node(0), node(1)], [node(0, Transfer.BALANCING), node(1, Transfer.BALANCING)]
    assert needs_rebalance(idle, "now", None)
    assert needs_rebalance(busy, "now", "now"), "another operator goes on"
    assert not needs_rebalance(idle, "now", "now"), "it is done"
    assert needs_rebalance(idle, "again", "now")
    assert not needs_rebalance(busy, None, "now"), "the annotation was removed"
    leave = Rebalance(new_brokers=NewBrokers.LEAVE)
    assert plan_transfers(idle, [0, 1], [], [], leave, balance=True) == dict.fromkeys([0, 1], Transfer.BALANCING)
    assert plan_transfers(idle, [0, 1], [], [1], None, balance=True) == {0: Transfer.BALANCING, 1: Transfer.REPLACED}
    assert plan_transfers(busy, [0, 1], [], [], None) == {}


def test_a_broker_that_stays_after_all_gets_a_share_again() -> None:
    drained = [node(0), node(1, Transfer.DRAINING)]
    assert plan_transfers(drained, [0], [1], [], None) == {1: Transfer.DRAINING}
    assert plan_transfers(drained, [0, 1], [], [], None) == {1: Transfer.FILLING}


def test_who_has_a_record_of_previous_replicas_gets_those() -> None:
    assert plan_transfers([node(0), node(1)], [0, 1], [], [1], None) == {1: Transfer.REPLACED}
    assert plan_transfers([node(0), node(1, Transfer.REPLACED)], [0, 1], [], [], None) == {}


def test_absence_is_counted_from_when_it_was_first_seen() -> None:
    first = away_since([node(0), node(1)], [0, 1], {0}, NOW)
    assert first == {1: "2026-12-17T12:00:00Z"}
    later = NOW + timedelta(minutes=59)
    known = [node(0), node(1, away=first[1])]
    assert away_since(known, [0, 1], {0}, later) == first
    assert away_since(known, [0, 1], None, later) == first, "Kafka doesn't answer: nothing is known"
    assert away_since(known, [0, 1], {0, 1}, later) == {}


def test_a_broker_is_gone_when_it_was_missed_for_long_enough_while_others_served() -> None:
    away, hour = {1: "2026-12-17T12:00:00Z"}, timedelta(hours=1)
    patience = Failover().patience
    assert find_gone_brokers(away, NOW - hour, patience, NOW + timedelta(minutes=59)) == frozenset()
    assert find_gone_brokers(away, NOW - hour, patience, NOW + hour) == {1}
    assert find_gone_brokers(away, NOW + hour, patience, NOW + hour) == frozenset(), "all of them start just now"
    assert (
        find_gone_brokers(away, NOW - hour, Failover(replace_after="Never").patience, NOW + 1000 * hour) == frozenset()
    )


@pytest.mark.parametrize(
    ("said", "meant"),
    [("30s", timedelta(seconds=30)), ("45m", timedelta(minutes=45)), ("2d", timedelta(days=2)), ("Never", None)],
)
def test_a_time_has_a_unit(said: str, meant: timedelta | None) -> None:
    assert Failover(replace_after=said).patience == meant


def test_a_broker_goes_step_by_step() -> None:
    holding = LeavingBroker(has_replicas=True, needed=False, stop_requested=False, runs=True, registered=True)
    empty = LeavingBroker(has_replicas=False, needed=False, stop_requested=False, runs=True, registered=True)
    told = LeavingBroker(has_replicas=False, needed=False, stop_requested=True, runs=True, registered=True)
    down = LeavingBroker(has_replicas=False, needed=False, stop_requested=True, runs=False, registered=True)
    forgotten = LeavingBroker(has_replicas=False, needed=False, stop_requested=True, runs=False, registered=False)
    steps = [next_removal_step(one) for one in (holding, empty, told, down, forgotten)]
    assert steps == [RemovalStep.MOVE, RemovalStep.STOP, RemovalStep.WAIT, RemovalStep.UNREGISTER, RemovalStep.DELETE]


def test_a_topic_that_was_made_while_the_broker_stopped_isnt_lost() -> None:
    """Others have its replicas: they are moved. Nobody has: it is started again first."""
    late = LeavingBroker(has_replicas=True, needed=False, stop_requested=True, runs=False, registered=True)
    only = LeavingBroker(has_replicas=True, needed=True, stop_requested=True, runs=False, registered=True)
    assert next_removal_step(late) is RemovalStep.MOVE
    assert next_removal_step(only) is RemovalStep.REVIVE


REFUSED = NodeDrain(state=DrainState.REFUSED)
BEGUN = NodeDrain(state=DrainState.REFUSED, replicas=5)
WAITING = NodeDrain(state=DrainState.WAITING)


@pytest.mark.parametrize(
    ("before", "requested", "transfer"),
    [
        pytest.param({}, WAITING, Transfer.DRAINING, id="accepted"),
        pytest.param({"transfer": Transfer.FILLING}, WAITING, Transfer.FILLING, id="not checked yet"),
        pytest.param({"drain": BEGUN}, BEGUN, None, id="refused after it had begun"),
        pytest.param({"drain": BEGUN}, None, Transfer.FILLING, id="then withdrawn"),
        pytest.param({"drain": REFUSED}, None, None, id="withdrawn before it had begun"),
    ],
)
def test_a_drain_empties_a_broker_and_its_end_fills_the_broker_again(before, requested, transfer):
    drains = DrainRequests(frozenset({1}), {1: requested}) if requested else None
    transfers = plan_transfers([node(0), node(1).model_copy(update=before)], [1, 0, 2], [], [], None, drains=drains)
    assert transfers == {2: Transfer.FILLING} | ({1: transfer} if transfer else {})


def test_a_new_cluster_is_not_rebalanced() -> None:
    assert plan_transfers([], [0, 1], [], [], None, balance=True) == {}


def test_no_broker_is_gone_while_none_serves() -> None:
    assert find_gone_brokers({1: "2026-01-01T00:00:00Z"}, None, timedelta(hours=1), NOW) == frozenset()


def test_a_running_broker_with_a_leaderless_partition_is_only_emptied() -> None:
    broker = LeavingBroker(has_replicas=True, needed=True, stop_requested=False, runs=True, registered=True)
    assert next_removal_step(broker) is RemovalStep.MOVE


def test_a_removal_waits_for_internal_topics_and_is_refused_for_others() -> None:
    internal = partitions((0, 1, 2), topic="__consumer_offsets")
    assert find_removal_problem(internal, 3, ["a"]) is None
    assert find_removal_problem(internal, 2, ["a"]).waiting
    problem = find_removal_problem([*internal, *partitions((0, 1, 2, 3, 4, 5, 6), (0, 1, 2))], 2, ["a"])
    assert (problem.waiting, "7" in problem.message) == (False, True)
