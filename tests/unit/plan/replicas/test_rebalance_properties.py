"""Properties of rebalances on drawn clusters. `LoadedCluster.step` checks racks, room and takers in every step."""

from itertools import product
from statistics import fmean

import pytest

from sluice.plan.replicas.rebalance_advice import advise_rebalance
from tests.support.rebalances import GI, KI, MI, LoadedCluster, draw_cluster, make_seeded_random, peak


@pytest.mark.parametrize("seed", range(8))
def test_the_steps_even_out_the_load_and_add_up_to_the_preview(seed: int) -> None:
    cluster = draw_cluster(seed)
    preview = cluster.preview()
    last = cluster.rebalance(pace=make_seeded_random(seed))
    assert (bool(last.moves.filled), last.limits) == (True, [])
    assert max(peak(cluster.written()), peak(cluster.led()), peak(cluster.stored())) <= 1.07
    assert peak([load.written for load in preview.after.values()]) <= 1.05
    assert cluster.copied == pytest.approx(preview.copied_bytes, rel=0.15)


@pytest.mark.parametrize("seed", range(4))
def test_the_steps_of_a_rebalance_of_disks_add_up_to_the_preview(seed: int) -> None:
    cluster = draw_cluster(seed)
    preview = cluster.preview(by_traffic=False)
    assert cluster.rebalance(by_traffic=False, pace=make_seeded_random(seed)).moves.filled
    assert cluster.copied == pytest.approx(preview.copied_bytes, rel=0.15)


def test_a_preview_moves_several_replicas_of_a_crowded_partition_as_the_steps_do() -> None:
    cluster = LoadedCluster(9).add("old", [(0, 1, 2), (1, 2, 0), (2, 0, 1)] * 20)
    cluster.add("new", [tuple((first + k) % 9 for k in range(3)) for first in range(180)])
    before, preview = dict(cluster.placed), cluster.preview(by_traffic=False)
    cluster.rebalance(by_traffic=False)
    for placed in (preview.moves, cluster.placed):
        copies = [len(set(replicas) - set(before[name])) for name, replicas in placed.items() if name.topic == "old"]
        assert sum(count > 1 for count in copies) >= 10
    assert preview.copied_bytes == pytest.approx(cluster.copied, rel=0.05)


@pytest.mark.parametrize(("seed", "scale"), [*product(range(30), [1, 0.02])])
def test_traffic_that_ends_more_than_a_tenth_above_the_average_is_never_left_unexplained(
    seed: int, scale: float
) -> None:
    cluster = draw_cluster(seed, awkward=True)
    cluster.down, cluster.drained = frozenset(), frozenset()
    cluster.traffic = {name: rate * scale for name, rate in cluster.traffic.items()}
    limits = " ".join(cluster.rebalance().limits)
    for loads, sentence in ((cluster.written(), "still writes"), (cluster.led(), "still leads")):
        is_even = max(loads) - fmean(loads) <= 0.1 * max(fmean(loads), 32 * KI)
        assert is_even or sentence in limits or "limits the balance" in limits


@pytest.mark.parametrize(("seed", "awkward"), [*product(range(4), [False]), *product(range(40), [True])])
def test_a_rebalance_ends_in_spite_of_noise_and_a_second_plan_is_empty(seed: int, awkward: bool) -> None:
    cluster, noise = draw_cluster(seed, awkward=awkward), make_seeded_random(seed)
    cluster.rebalance(noise=noise, pace=noise)
    second = cluster.preview(noise=noise)
    assert (second.moves, second.reorders) == ({}, {})
    assert advise_rebalance(cluster.observe(), cluster.traffic, cluster.excluded) is None


@pytest.mark.parametrize("seed", range(40))
def test_no_broker_ends_busier_than_the_busiest_was_unless_a_hot_partition_is_the_limit(seed: int) -> None:
    cluster = draw_cluster(seed, awkward=True)
    cluster.racks, cluster.down, cluster.drained = {}, frozenset(), frozenset()
    before = cluster.written()
    cluster.rebalance(pace=make_seeded_random(seed))
    assert max(cluster.written()) <= max(*before, 1.05 * max(fmean(before), *cluster.traffic.values())) + 5000


@pytest.mark.parametrize("seed", range(40))
def test_an_advised_rebalance_does_something(seed: int) -> None:
    cluster = draw_cluster(seed, awkward=True)
    for _ in range(3):
        if (advice := advise_rebalance(cluster.observe(), cluster.traffic, cluster.excluded)) is None:
            return
        before = dict(cluster.placed)
        cluster.rebalance(by_traffic=advice.by_traffic)
        assert cluster.placed != before
    raise AssertionError("the advice doesn't end")


def draw_small_cluster(seed: int) -> LoadedCluster:
    """Two brokers with twelve partitions, of which the first broker has the hotter ones."""
    draw, cluster = make_seeded_random(seed), LoadedCluster(2)
    for number in range(12):
        rate = draw.uniform(0.2, 1) * MI * (1 if number % 2 else 3)
        cluster.add("t", [(number % 2,)], int(draw.uniform(0.2, 1.8) * GI), rate)
    return cluster


def find_fewest_bytes(cluster: LoadedCluster, written: float, stored: float) -> int:
    """The fewest bytes that have to move until no broker writes or stores more than given, by trying everything."""
    states = [(0.0, 0, 0)]
    for name, (broker,) in cluster.placed.items():
        rate, size = cluster.traffic[name], cluster.sizes[name]
        on_first = [
            (traffic + rate, used + size, moved + (0 if broker == 0 else size)) for traffic, used, moved in states
        ]
        states = on_first + [(traffic, used, moved + (0 if broker == 1 else size)) for traffic, used, moved in states]
    all_traffic, all_bytes = sum(cluster.traffic.values()), sum(cluster.sizes.values())
    return min(
        moved
        for traffic, used, moved in states
        if max(traffic, all_traffic - traffic) <= written + 1 and max(used, all_bytes - used) <= stored
    )


def test_hardly_more_bytes_move_than_the_best_plan_needs_for_the_same_balance() -> None:
    copied, fewest = [], []
    for seed in range(30):
        cluster = draw_small_cluster(seed)
        cluster.rebalance()
        assert peak(cluster.written()) <= 1.1
        written = max(*cluster.written(), 1.04 * fmean(cluster.written()))
        copied.append(cluster.copied)
        fewest.append(find_fewest_bytes(draw_small_cluster(seed), written, max(cluster.stored())))
    assert sum(copied) <= 1.25 * sum(fewest)
