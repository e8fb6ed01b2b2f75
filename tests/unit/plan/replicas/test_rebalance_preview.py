"""The complete plan of a rebalance, and the advice to run one."""

from dataclasses import replace

import pytest

from sluice.plan.replicas.rebalance_advice import advise_rebalance
from sluice.plan.replicas.rebalance_preview import preview_rebalance
from sluice.plan.replicas.rebalance_types import BrokerLoad, RebalanceAdvice
from tests.support.rebalances import GI, KI, MI, LoadedCluster


def advise(cluster: LoadedCluster) -> RebalanceAdvice | None:
    return advise_rebalance(cluster.observe(), cluster.traffic, cluster.excluded)


@pytest.mark.parametrize("by_traffic", [False, True])
def test_a_preview_has_each_brokers_load_before_and_after(by_traffic: bool) -> None:
    cluster = LoadedCluster(2, capacity={0: 100 * GI, 1: 100 * GI}).add("orders", [(0,)] * 4, 10 * GI, 5 * MI)
    preview = cluster.preview(by_traffic=by_traffic)
    assert preview.before == {
        0: BrokerLoad(
            stored=40 * GI, replicas=4, leaders=4, written=20 * MI, led=20 * MI, disk_used=40 * GI, disk_size=100 * GI
        ),
        1: BrokerLoad(stored=0, replicas=0, leaders=0, written=0, led=0, disk_used=0, disk_size=100 * GI),
    }
    assert preview.after == dict.fromkeys(
        (0, 1),
        BrokerLoad(
            stored=20 * GI, replicas=2, leaders=2, written=10 * MI, led=10 * MI, disk_used=20 * GI, disk_size=100 * GI
        ),
    )
    assert (list(preview.moves.values()), preview.reorders) == ([(1,), (1,)], {})
    assert (preview.copied_bytes, preview.limits) == (20 * GI, [])
    assert preview.seconds == 20 * GI / (50 * MI - 2 * 5 * MI)


def test_leader_changes_take_no_time() -> None:
    preview = LoadedCluster(2).add("orders", [(0, 1)] * 4, rate=MI).preview()
    assert (list(preview.reorders.values()), preview.moves) == ([(1, 0), (1, 0)], {})
    assert (preview.copied_bytes, preview.seconds) == (0, 0)


def test_repairs_of_racks_are_counted() -> None:
    cluster = LoadedCluster(4, {0: "a", 1: "a", 2: "b", 3: "b"}).add("orders", [(0, 1), (2, 3), (0, 2), (1, 3)])
    assert cluster.preview(by_traffic=False).rack_repairs == 2


def test_a_throttle_below_the_traffic_to_all_followers_never_finishes() -> None:
    cluster = LoadedCluster(4, throttle=5 * MI).add("orders", [(0, 1, 2), (1, 2, 0), (2, 0, 1)] * 4, rate=2 * MI)
    preview = cluster.preview()
    assert (preview.seconds, preview.needed_rate) == (None, 6 * MI)

    cluster.throttle = 7 * MI
    assert cluster.preview().seconds is not None


def test_running_moves_count_as_done() -> None:
    cluster = LoadedCluster(2, capacity={0: 100 * GI, 1: 100 * GI}).add("orders", [(0,)] * 4, rate=MI)
    assert cluster.step().begin
    preview = cluster.preview()
    assert not preview.moves
    assert [load.disk_used for load in preview.after.values()] == [2 * GI, 2 * GI]


def test_a_broker_whose_removal_is_refused_is_not_emptied() -> None:
    cluster = LoadedCluster(3, drained=frozenset({2})).add("wide", [(0, 1, 2)]).add("narrow", [(0,), (1,), (2,)])
    state = cluster.observe()
    assert preview_rebalance(state, MI, cluster.options()).moves
    assert not preview_rebalance(replace(state, leaving={2: "broker-2"}), MI, cluster.options()).moves


def test_partitions_that_wait_for_room_are_among_the_limits() -> None:
    cluster = LoadedCluster(3, {0: "a", 1: "a", 2: "b"}, {0: 9 * GI, 1: 9 * GI, 2: GI}).add("orders", [(0, 1)])
    assert cluster.preview().limits[0].startswith("replicas of topic orders can't be moved yet")


@pytest.mark.parametrize("by_traffic", [False, True])
@pytest.mark.parametrize("down", [frozenset(), frozenset({0, 1})])
def test_a_cluster_without_topics_has_an_empty_plan(by_traffic: bool, down: frozenset[int]) -> None:
    cluster = LoadedCluster(2, down=down)
    preview = cluster.preview(by_traffic=by_traffic)
    assert preview.before == preview.after == {0: BrokerLoad(), 1: BrokerLoad()}
    assert advise(cluster) is None


@pytest.mark.parametrize(
    ("cluster", "by_traffic", "word"),
    [
        (LoadedCluster(2).add("hot", [(0,)] * 8, rate=MI).add("cold", [(1,)] * 8), True, "write"),
        (LoadedCluster(2).add("hot", [(0, 1)] * 8, rate=MI), True, "lead"),
        (LoadedCluster(3, {0: "a", 1: "a", 2: "b"}).add("cold", [(0, 1)]), False, "racks"),
        (LoadedCluster(2).add("cold", [(0,)] * 8), False, "disks"),
    ],
)
def test_advice_has_the_kind_of_rebalance_and_ends_with_it(cluster: LoadedCluster, by_traffic: bool, word: str) -> None:
    advice = advise(cluster)
    assert advice is not None
    assert (advice.by_traffic, word in advice.reason) == (by_traffic, True)
    cluster.rebalance(by_traffic=by_traffic)
    assert advise(cluster) is None


@pytest.mark.parametrize(
    "cluster",
    [
        pytest.param(LoadedCluster(2).add("a", [(0,)] * 8, KI, KI), id="little traffic and few bytes"),
        pytest.param(LoadedCluster(2).add("a", [(0,)], 100 * GI, 100 * MI), id="one partition"),
        pytest.param(LoadedCluster(2, excluded=frozenset("a")).add("a", [(0,)] * 8, rate=MI), id="excluded"),
        pytest.param(LoadedCluster(2, capacity={0: 9 * GI, 1: GI}).add("a", [(0,)] * 8, rate=MI), id="no room"),
        pytest.param(LoadedCluster(3, down=frozenset({2})).add("a", [(0,)] * 8, rate=MI), id="broker down"),
        pytest.param(LoadedCluster(3, {0: "a", 1: "b", 2: "b"}).add("a", [(0, 1), (0, 2)] * 8), id="small rack"),
    ],
)
def test_no_advice_where_a_rebalance_would_not_help(cluster: LoadedCluster) -> None:
    assert advise(cluster) is None
