"""A rebalance by traffic, step by step."""

from dataclasses import replace

import pytest

from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas.move_limits import LARGE_PER_BROKER
from sluice.plan.replicas.reassignment_steps import find_lasting_shortage, plan_reassignment
from sluice.plan.replicas.rebalance_types import RebalanceOptions
from tests.support.rebalances import GI, KI, MI, THROTTLE, LoadedCluster, make_seeded_random, peak


def one_busy_broker(rate: float = MI) -> LoadedCluster:
    """Four even disks. Broker 0 leads all busy partitions, and broker 3 has no replica of them."""
    quiet = [(3, 0), (1, 3), (2, 3), (1, 2), (3, 0), (1, 3), (2, 3), (2, 1)]
    return LoadedCluster(4).add("busy", [(0, 1), (0, 2)] * 8, rate=rate).add("quiet", quiet * 4)


def test_leaders_change_first_and_then_hot_replicas_are_swapped_for_cold_ones() -> None:
    cluster = one_busy_broker()
    first = cluster.step()
    assert first.reorder
    assert (first.begin, first.rates, first.lists) == ({}, {}, {}), "a new order needs no throttle"

    last = cluster.rebalance()
    assert cluster.written() == [8 * MI] * 4
    assert cluster.led() == [4 * MI] * 4
    assert max(cluster.stored()) - min(cluster.stored()) < 2 * GI
    assert cluster.copied == 16 * GI
    assert (last.moves.filled, last.limits, cluster.rates) == ({0, 1, 2, 3}, [], {})


def test_nothing_is_copied_if_other_leaders_are_enough_and_they_are_not_limited_like_copies() -> None:
    cluster = LoadedCluster(3).add("orders", [(0, 1, 2)] * 900, rate=10 * KI)
    assert len(cluster.step().reorder) > 550
    assert cluster.step().moves.filled
    assert peak(cluster.led()) <= 1.05
    assert cluster.copied == 0


def test_racks_are_repaired_before_anything_else() -> None:
    cluster = one_busy_broker()
    cluster.racks = {0: "a", 1: "a", 2: "b", 3: "b"}
    first = cluster.step()
    assert not first.reorder
    assert {cluster.count_racks(cluster.placed[name]) for name in first.begin} == {1}

    cluster.rebalance()
    assert {cluster.count_racks(replicas) for replicas in cluster.placed.values()} == {2}
    assert peak(cluster.written()) <= 1.05


def test_small_hot_replicas_move_instead_of_large_ones_with_the_same_traffic() -> None:
    cluster = LoadedCluster(2).add("large", [(0,)] * 4, 10 * GI, MI).add("small", [(0,)] * 4, MI, MI)
    cluster.add("cold", [(1,)] * 4, 10 * GI).rebalance()
    assert (cluster.written(), cluster.copied) == ([4 * MI, 4 * MI], 4 * MI)


def test_many_small_cold_replicas_come_back_for_a_large_hot_one() -> None:
    cluster = LoadedCluster(2).add("hot", [(0,)] * 4, 20 * GI, MI).add("cold", [(1,)] * 80)
    cluster.rebalance()
    assert cluster.written() == [2 * MI, 2 * MI]
    assert peak(cluster.stored()) <= 1.03


def test_a_hot_replica_is_swapped_for_a_warm_one_if_it_would_overload_the_taker() -> None:
    cluster = LoadedCluster(2).add("hot", [(0,)] * 2, rate=5 * MI).add("warm", [(1,)] * 2, rate=3 * MI)
    cluster.rebalance()
    assert cluster.written() == [8 * MI, 8 * MI]


def test_a_leadership_is_handed_over_if_the_taker_can_hand_on_its_own() -> None:
    cluster = LoadedCluster(2).add("hot", [(0, 1)] * 2, rate=5 * MI).add("warm", [(1, 0)] * 6, rate=MI)
    cluster.rebalance()
    assert (cluster.led(), cluster.copied) == ([8 * MI, 8 * MI], 0)


def test_an_empty_broker_gets_its_share_of_bytes_and_of_traffic() -> None:
    cluster = (
        LoadedCluster(4).add("hot", [(0, 1), (1, 2), (2, 0)] * 8, MI, MI).add("cold", [(0, 1), (1, 2), (2, 0)] * 20)
    )
    cluster.rebalance()
    assert max(peak(cluster.written()), peak(cluster.led()), peak(cluster.stored())) <= 1.05


def test_larger_disks_get_more_bytes_but_no_more_traffic() -> None:
    cluster = LoadedCluster(2, capacity={0: 200 * GI, 1: 600 * GI})
    cluster.add("hot", [(0,), (1,)] * 10, rate=MI).add("cold", [(0,), (1,)] * 50).rebalance()
    assert cluster.written() == [10 * MI, 10 * MI]
    assert cluster.stored()[1] / cluster.stored()[0] == pytest.approx(3, rel=0.1)


def test_nearly_full_disks_swap_one_replica_at_a_time() -> None:
    cluster = LoadedCluster(2, capacity={0: 25 * GI, 1: 25 * GI}).add("hot", [(0,)] * 20, rate=MI)
    cluster.add("cold", [(1,)] * 20).rebalance()
    assert peak(cluster.written()) <= 1.05


def test_full_disks_get_nothing_and_are_reported_as_the_limit() -> None:
    cluster = LoadedCluster(2, capacity={0: 24 * GI, 1: 24 * GI}).add("hot", [(0,)] * 20, rate=MI)
    last = cluster.add("cold", [(1,)] * 20).rebalance()
    assert cluster.copied == 0
    assert "further moves would fill the other brokers' disks above 85 %" in last.limits[0]


def test_negligible_traffic_moves_nothing() -> None:
    cluster = one_busy_broker(rate=250)
    last = cluster.step()
    assert (cluster.copied, cluster.reordered, last.limits) == (0, 0, [])
    assert last.moves.filled


def test_a_clear_imbalance_with_too_little_traffic_to_begin_moves_nothing_and_is_reported() -> None:
    cluster = one_busy_broker(rate=500)
    last = cluster.step()
    assert (cluster.copied, cluster.reordered, bool(last.moves.filled)) == (0, 0, True)
    cause = "because Sluice starts no changes for a difference of 10Ki per second or less"
    assert last.limits == [
        f"broker 0 still writes 2.00 times as much as the average broker, {cause}",
        f"broker 0 still leads 4.00 times as much traffic as the average broker, {cause}",
    ]


@pytest.mark.parametrize("unit", [KI, MI])
def test_leaders_that_end_more_than_a_tenth_above_the_average_are_reported(unit: int) -> None:
    cluster = LoadedCluster(2).add("orders", [(0, 1)] * 2, rate=28 * unit).add("clicks", [(0, 1)], rate=44 * unit)
    preview, last = cluster.preview(), cluster.rebalance()
    assert peak(cluster.led()) == pytest.approx(1.12)
    assert preview.limits == last.limits
    [limit] = last.limits
    assert limit.startswith("broker 0 still leads 1.12 times as much traffic as the average broker, because its parti")


def test_a_partition_slightly_above_the_average_is_reported_if_its_broker_is_clearly_above_it() -> None:
    cluster = LoadedCluster(2).add("hot", [(0, 1)], rate=109 * MI).add("warm", [(0, 1)], rate=3 * MI)
    [limit] = cluster.add("orders", [(1, 0)] * 4, rate=22 * MI).rebalance().limits
    assert peak(cluster.led()) == pytest.approx(1.12)
    assert limit.startswith("partition hot-0 limits the balance")


@pytest.mark.parametrize("seed", range(10))
def test_no_traffic_goes_to_an_average_broker_that_would_have_to_pass_it_on(seed: int) -> None:
    cluster = one_busy_broker()
    cluster.traffic |= {TopicPartition("busy", number): (1 + number // 4) * MI for number in range(16)}
    cluster.traffic |= {name: 16 * KI for name in cluster.placed if name.topic == "quiet"}
    preview = cluster.preview(noise=make_seeded_random(seed))
    assert peak([load.written for load in preview.after.values()]) <= 1.05
    assert all(3 in replicas for name, replicas in preview.moves.items() if name.topic == "busy")
    assert preview.copied_bytes <= 10 * GI, "five hot replicas go to the idle broker, and cold ones come back"


def test_a_large_replica_is_swapped_instead_of_moving_hundreds_that_are_nearly_empty() -> None:
    cluster = LoadedCluster(2).add("idle", [(0,)] * 4000, KI).add("idle", [(1,)] * 4000, KI)
    cluster.add("large", [(0,)] * 27, 10 * GI, MI).add("large", [(1,)] * 23, 10 * GI, MI)
    cluster.add("small", [(1,)] * 6, GI, MI)
    preview = cluster.preview()
    assert peak([load.stored for load in preview.after.values()]) <= 1.03
    assert len(preview.moves) < 10


def test_little_traffic_that_is_not_negligible_is_evened_out_as_well_as_much() -> None:
    cluster = LoadedCluster(2).add("orders", [(0, 1)] * 80, rate=KI / 2)
    cluster.rebalance()
    assert peak(cluster.led()) <= 1.08


def test_a_slight_imbalance_begins_no_rebalance() -> None:
    cluster = LoadedCluster(2).add("a", [(0,)] * 108 + [(1,)] * 92, MI, 10 * KI).add("b", [(0,), (1,)] * 20)
    assert cluster.step().moves.filled


def test_a_single_hot_partition_moves_nothing_and_is_reported_as_the_limit() -> None:
    cluster = LoadedCluster(4).add("cold", [(0, 1), (1, 2), (2, 3), (3, 0)] * 5, rate=10 * KI)
    last = cluster.add("hot", [(0, 1)], rate=10 * MI).rebalance()
    assert (cluster.copied, cluster.reordered) == (0, 0)
    assert last.limits == [
        "partition hot-0 limits the balance: it receives 10Mi per second, while the average broker writes 5.1Mi per "
        "second, and a partition can't be split. Add partitions to topic hot, or spread its keys more evenly"
    ]


def test_a_small_rack_is_reported_as_the_limit_and_the_other_rack_is_evened_out() -> None:
    cluster = LoadedCluster(3, {0: "a", 1: "b", 2: "b"}).add("orders", [(0, 1)] * 30, rate=MI)
    last = cluster.rebalance()
    assert cluster.written()[0] == 30 * MI
    assert peak(cluster.written()[1:]) < 1.1
    assert len(last.limits) == 2
    assert all("its rack a has to store a share of the replicas on only 1 broker" in limit for limit in last.limits)


def test_an_excluded_topic_stays_and_other_topics_make_up_for_its_load() -> None:
    cluster = LoadedCluster(2, excluded=frozenset({"audit"})).add("audit", [(0,)] * 10, rate=MI)
    cluster.add("orders", [(0,), (1,)] * 5, rate=MI).add("cold", [(1,)] * 10).rebalance()
    assert {replicas for name, replicas in cluster.placed.items() if name.topic == "audit"} == {(0,)}
    assert cluster.written() == [10 * MI, 10 * MI]


@pytest.mark.parametrize("by_traffic", [False, True])
def test_an_excluded_topic_gets_no_further_rack_and_is_reported_as_the_limit(by_traffic: bool) -> None:
    cluster = LoadedCluster(4, {0: "a", 1: "a", 2: "b", 3: "b"}, excluded=frozenset({"audit"}))
    last = cluster.add("audit", [(0, 1), (1, 0)] * 5, rate=MI).rebalance(by_traffic=by_traffic)
    assert last.moves.filled
    assert (cluster.copied, cluster.reordered) == (0, 0)
    assert last.limits[0] == "partitions of the excluded topic audit remain on fewer racks than they could be"
    assert last.limits[-1].endswith("because topic audit is excluded from the rebalance")


@pytest.mark.parametrize("by_traffic", [False, True])
def test_an_excluded_topic_still_leaves_a_drained_broker(by_traffic: bool) -> None:
    cluster = LoadedCluster(3, drained=frozenset({0}), excluded=frozenset({"audit"}))
    cluster.add("audit", [(0, 1)] * 6, rate=MI).rebalance(by_traffic=by_traffic)
    assert set(cluster.placed.values()) == {(2, 1)}


def test_options_change_nothing_about_filling_a_new_broker_outside_of_a_rebalance() -> None:
    state = LoadedCluster(3).add("audit", [(0, 1)] * 9, rate=MI).observe()
    state = replace(state, brokers=replace(state.brokers, new=frozenset({2}), is_rebalance=False))
    step = plan_reassignment(state, MI, RebalanceOptions({}, frozenset({"audit"})))
    assert step.begin
    assert step == plan_reassignment(state, MI)


def test_partitions_on_a_broker_that_is_down_are_left_alone() -> None:
    cluster = one_busy_broker()
    cluster.down = frozenset({1})
    theirs = {name: replicas for name, replicas in cluster.placed.items() if 1 in replicas}
    last = cluster.rebalance()
    assert theirs.items() <= cluster.placed.items()
    assert cluster.copied
    assert last.limits[0].startswith("broker 1 is unavailable")


@pytest.mark.parametrize("topic", ["__consumer_offsets", PROBE_TOPIC])
def test_leaders_that_another_mechanism_places_are_not_changed(topic: str) -> None:
    cluster = LoadedCluster(3).add(topic, [(0, 1, 2)] * 9, rate=MI)
    cluster.rebalance()
    assert cluster.reordered == 0


def test_nothing_begins_and_nothing_ends_while_nodes_restart() -> None:
    for cluster in (one_busy_broker(), one_busy_broker(rate=0)):
        step = plan_reassignment(cluster.observe(calm=False), MI, cluster.options())
        assert (step.begin, step.reorder, step.moves.filled) == ({}, {}, set())


def test_few_large_replicas_move_at_a_time() -> None:
    cluster = LoadedCluster(2).add("hot", [(0,)] * 100, 100 * GI, 10 * KI)
    assert len(cluster.step().begin) == LARGE_PER_BROKER


def test_hot_replicas_move_so_few_at_a_time_that_the_throttle_keeps_up() -> None:
    cluster = LoadedCluster(2, throttle=10 * MI).add("hot", [(0,)] * 100, KI, 2 * MI)
    assert len(cluster.step().begin) == 2


def test_a_move_that_producers_outrun_is_reported() -> None:
    cluster = LoadedCluster(2, throttle=MI).add("hot", [(0,)] * 2, rate=2 * MI)
    [name] = cluster.step().begin
    assert name in (TopicPartition("hot", 0), TopicPartition("hot", 1))
    [wait] = cluster.step().waits
    assert wait.startswith(f"the move of {name} can't finish")


def six_growing_brokers(first_disk: int) -> LoadedCluster:
    """Even replicas on disks of 500Gi, of which the first has grown."""
    cluster = LoadedCluster(6, capacity={**dict.fromkeys(range(6), 500 * GI), 0: first_disk}, grows=True)
    return cluster.add("orders", [tuple((i + k) % 6 for k in range(3)) for i in range(120)], 4 * GI, 500 * KI)


def test_a_broker_whose_volume_has_grown_does_not_receive_more_replicas_for_that() -> None:
    cluster = six_growing_brokers(1000 * GI)
    cluster.rebalance(by_traffic=False)
    assert cluster.copied == 0


def test_a_busy_broker_is_relieved_although_its_volume_has_grown() -> None:
    cluster = six_growing_brokers(750 * GI)
    cluster.add("orders", [(0, 1 + i % 5, 1 + (i + 1) % 5) for i in range(40)], 4 * GI, 500 * KI)
    assert peak(cluster.written()) == pytest.approx(1.25)
    cluster.rebalance()
    assert peak(cluster.written()) <= 1.05


@pytest.mark.parametrize(("staying", "lasts"), [({0, 1, 2}, True), ({0, 1, 2, 4}, False)])
def test_volumes_do_not_grow_for_a_drain_while_a_broker_with_room_is_starting(staying: set[int], lasts: bool) -> None:
    cluster = LoadedCluster(5, capacity=dict.fromkeys(range(4), 500 * GI))
    state = cluster.add("orders", [(i % 4, (i + 1) % 4) for i in range(140)], 5 * GI).observe()
    brokers = replace(
        state.brokers, staying=frozenset(staying), serving=frozenset({0, 1, 2}), new=frozenset(), is_rebalance=False
    )
    step = plan_reassignment(replace(state, brokers=brokers), THROTTLE)
    assert step.moves.short
    assert bool(find_lasting_shortage(step, brokers)) is lasts


@pytest.mark.parametrize("by_traffic", [False, True])
@pytest.mark.parametrize("large", [2000 * GI, 200_000 * GI])
def test_equal_brokers_are_evened_out_beside_a_large_one_that_has_every_partition(large: int, by_traffic: bool) -> None:
    cluster = LoadedCluster(4, capacity={0: large, **dict.fromkeys((1, 2, 3), 500 * GI)})
    cluster.add("orders", [(0, 1, 2)] * 60).rebalance(by_traffic=by_traffic)
    first, *others = cluster.stored()
    assert first == 60 * GI
    assert max(others) - min(others) <= 4 * GI
