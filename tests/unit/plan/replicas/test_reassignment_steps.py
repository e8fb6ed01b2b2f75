"""A step of moving replicas when disks are full or producers are busy."""

from dataclasses import replace

import pytest

from sluice.api.reasons import Reason
from sluice.plan.kafka_types import Reassignment, TopicPartition
from sluice.plan.replicas import throttles
from sluice.plan.replicas.move_limits import MOST_AT_ONCE
from sluice.plan.replicas.reassignment_steps import plan_reassignment
from sluice.plan.replicas.rebalance_types import RebalanceOptions
from tests.support.rebalances import GI, KI, MI, LoadedCluster

HOT, COLD = TopicPartition("hot", 0), TopicPartition("cold", 0)


def observe_without_rebalance(cluster, **changes):
    state = cluster.observe()
    return replace(state, brokers=replace(state.brokers, new=frozenset(), is_rebalance=False), **changes)


def begin_moves(cluster, targets):
    """Make these moves look as if an earlier step had begun them."""
    changes = {name: (cluster.placed[name], replicas) for name, replicas in targets.items()}
    cluster.lists = throttles.plan_throttle_lists(changes, (), {})
    cluster.rates = throttles.throttle_rates(cluster.throttle)
    for name, (before, after) in changes.items():
        removing = tuple(set(before) - set(after))
        cluster.moving[name] = Reassignment((*after, *removing), tuple(set(after) - set(before)), removing)


def test_a_move_that_uses_up_the_throttle_is_postponed_for_one_that_can_finish():
    cluster = LoadedCluster(2, drained=frozenset({0}), throttle=MI).add("hot", [(0,)], rate=2 * MI)
    begin_moves(cluster, {HOT: (1,)})
    alone = plan_reassignment(observe_without_rebalance(cluster, traffic=cluster.traffic), MI)
    assert (alone.cancel, alone.postponed, alone.running, len(alone.waits)) == ([], [], 1, 1)

    cluster.add("cold", [(0,)])
    step = plan_reassignment(observe_without_rebalance(cluster, traffic=cluster.traffic), MI)

    assert (step.cancel, step.postponed, step.begin) == ([HOT], [HOT], {COLD: (1,)})


@pytest.mark.parametrize(("latest", "is_outrun"), [({}, True), ({HOT: KI}, False)])
def test_the_latest_measurement_overrules_the_traffic_with_which_a_rebalance_began(latest, is_outrun):
    cluster = LoadedCluster(2, throttle=MI).add("hot", [(0,)], rate=2 * MI)
    begin_moves(cluster, {HOT: (1,)})
    step = plan_reassignment(replace(cluster.observe(), traffic=latest), MI, cluster.options())
    assert bool(step.waits) is is_outrun


def test_running_moves_count_towards_the_most_moves_at_a_time():
    cluster = LoadedCluster(12, drained=frozenset(range(6)))
    for broker in range(6):
        cluster.add(f"topic-{broker}", [(broker,)] * 100, size=0)
    begin_moves(cluster, {TopicPartition("topic-0", number): (6,) for number in range(7)})
    step = plan_reassignment(observe_without_rebalance(cluster), cluster.throttle)
    assert (len(step.begin), step.running, step.rates) == (MOST_AT_ONCE - 7, 7, {})


@pytest.mark.parametrize(
    ("placements", "by_traffic", "are_removed"),
    [([(0,)] * 4, True, False), ([(0,)] * 4, False, True), ([(0,), (1,)], True, True)],
    ids=["by traffic", "by size", "nothing is left"],
)
def test_the_rates_stay_during_restarts_only_for_an_unfinished_rebalance_by_traffic(
    placements, by_traffic, are_removed
):
    cluster = LoadedCluster(2, rates=throttles.throttle_rates(MI)).add("hot", placements, rate=100 * KI)
    step = plan_reassignment(cluster.observe(calm=False), MI, cluster.options(by_traffic=by_traffic))
    assert (step.begin, step.rates, step.remove_rates) == ({}, {}, are_removed)


@pytest.mark.parametrize("sign", ["rates", "move"])
def test_a_rebalance_that_has_begun_also_evens_out_a_slight_imbalance(sign):
    cluster = LoadedCluster(2).add("a", [(0,)] * 108 + [(1,)] * 92, MI, 10 * KI).add("cold", [(0,), (1,)] * 20)
    assert not plan_reassignment(cluster.observe(), cluster.throttle, cluster.options()).begin
    if sign == "rates":
        cluster.rates = throttles.throttle_rates(cluster.throttle)
    else:
        cluster.moving[COLD] = Reassignment((1, 0), (1,), (0,))
    assert plan_reassignment(cluster.observe(), cluster.throttle, cluster.options()).begin


def test_a_rebalance_without_options_evens_out_the_disks():
    cluster = LoadedCluster(2).add("cold", [(0,)] * 4)
    assert len(plan_reassignment(cluster.observe(), cluster.throttle).begin) == 2


def test_remaining_imbalances_are_reported_only_by_the_step_that_ends_a_rebalance():
    cluster = LoadedCluster(3, down=frozenset({2})).add("cold", [(0,), (1,)])
    state = cluster.observe()
    filling = replace(state, brokers=replace(state.brokers, is_rebalance=False))
    last, paused, filled = (
        plan_reassignment(each, MI, RebalanceOptions({})) for each in (state, replace(state, calm=False), filling)
    )
    assert (len(last.limits), paused.limits, filled.limits) == (1, (), ())
    assert filled.moves.filled


def plan_removal(cluster, **changes):
    leaving = {broker: f"broker-{broker}" for broker in cluster.drained}
    return plan_reassignment(observe_without_rebalance(cluster, **{"leaving": leaving} | changes), cluster.throttle)


def make_shrinking_cluster(size):
    """Brokers 0 and 1 stay, with room for 85Gi each. Broker 2 has a partition of this size."""
    cluster = LoadedCluster(3, capacity=dict.fromkeys(range(3), 100 * GI), drained=frozenset({2}))
    return cluster.add("cold", [(2,)], size)


@pytest.mark.parametrize(
    ("wide_topic", "size", "reason", "names_disks"),
    [
        ("__consumer_offsets", GI, Reason.REASSIGNING, False),
        ("__consumer_offsets", 90 * GI, Reason.SCALE_DOWN_REFUSED, True),
        ("orders", 90 * GI, Reason.SCALE_DOWN_REFUSED, False),
    ],
)
def test_internal_topics_lose_no_replicas_for_a_removal_that_full_disks_prevent(wide_topic, size, reason, names_disks):
    step = plan_removal(make_shrinking_cluster(size).add(wide_topic, [(0, 1, 2)], KI))
    assert (step.problem.reason, "85 %" in step.problem.message) == (reason, names_disks)
    assert (step.awaits_internal_topics, step.begin) == (reason is Reason.REASSIGNING, {})


@pytest.mark.parametrize(("size", "is_refused"), [(85 * GI, False), (85 * GI + 1, True)])
def test_a_removal_may_fill_a_disk_exactly_to_its_limit(size, is_refused):
    step = plan_removal(make_shrinking_cluster(size))
    assert (step.problem is not None, list(step.begin)) == (is_refused, [] if is_refused else [COLD])


def test_a_drain_that_removes_no_broker_is_never_refused_and_moves_what_fits():
    cluster = make_shrinking_cluster(90 * GI).add("hot", [(2,)]).add("orders", [(0, 1, 2)], KI)
    step = plan_removal(cluster, leaving={})
    assert (step.problem, list(step.begin)) == (None, [HOT])
