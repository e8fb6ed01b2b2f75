"""A rebalance brings partitions onto as many racks as they can be on."""

from collections import Counter
from itertools import permutations

from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.replicas.disk_limit import DiskSizes
from sluice.plan.replicas.move_selection import plan_moves
from tests.unit.plan.replicas.placements import MANY, after, brokers, load, partitions

EVERY_PLACEMENT = partitions(*permutations(range(6), 3))
"""Even loads, as Kafka makes them without racks."""


def rebalancing(count, *away, **more):
    return brokers(count, *away, new=frozenset(range(count)), is_rebalance=True, **more)


def test_a_rebalance_repairs_every_partition_with_one_move_each_and_keeps_the_loads_even():
    among, found, moved = rebalancing(6, racks="aabbcc"), EVERY_PLACEMENT, Counter()
    assert plan_moves(found, among, 20).left == 72
    while not (moves := plan_moves(found, among, 20)).filled:
        assert 0 < len(moves.begin) <= 20
        moved.update(moves.begin.keys())
        found = [one._replace(replicas=moves.begin.get(one.name, one.replicas)) for one in found]
    assert {among.count_racks(one.replicas) for one in found} == {3}
    assert set(moved.values()) == {1}
    loads, leaders = load(after(found, moves)), Counter(one.replicas[0] for one in found)
    assert max(loads.values()) - min(loads.values()) <= 1
    assert max(leaders.values()) - min(leaders.values()) <= 2


def test_repairs_come_before_balancing_and_the_narrowest_partition_comes_first():
    found = partitions(*[(0, 3, 5)] * 9, (0, 1, 3), (0, 1, 2))
    among = rebalancing(7, racks="aaabbcc")
    (replicas,) = (moves := plan_moves(found, among, 1)).begin.values()
    assert list(moves.begin) == [found[-1].name]
    assert among.count_racks(replicas) == 3
    assert list(plan_moves(found, among, MANY).begin) == [found[-1].name, found[-2].name]


def test_nothing_is_repaired_unasked_or_while_a_broker_has_no_rack_or_in_the_topic_of_the_probe():
    assert not plan_moves(EVERY_PLACEMENT, brokers(6, racks="aabbcc"), MANY).begin
    assert not plan_moves(EVERY_PLACEMENT, rebalancing(6, racks="aabbc"), MANY).begin
    assert not plan_moves(partitions((0, 1), topic=PROBE_TOPIC), rebalancing(3, racks="aab"), MANY).begin


def test_a_rebalance_waits_for_a_rack_that_is_down_unless_it_is_gone():
    found = partitions((0, 1, 2))
    waiting = plan_moves(found, rebalancing(4, 3, racks="aabc"), MANY)
    assert (waiting.begin, waiting.unspread, waiting.filled) == ({}, [found[0].name], frozenset())
    assert plan_moves(found, rebalancing(4, 3, racks="aabc", gone=frozenset({3})), MANY).filled


def test_a_rebalance_waits_for_room_in_the_missing_rack():
    found = partitions((0, 1, 2))
    disks = DiskSizes(
        left={0: 500, 1: 500, 2: 500, 3: 50},
        capacity=dict.fromkeys(range(4), 1000),
        sizes={found[0].name: 100},
        percent=85,
    )
    moves = plan_moves(found, rebalancing(4, racks="aabc", disks=disks), MANY)
    assert (moves.begin, moves.cramped, moves.filled) == ({}, [found[0].name], frozenset())
    assert moves.short.keys() == {3}


def test_a_new_broker_first_takes_replicas_that_gain_a_rack():
    found = partitions(*[(0, 2)] * 3, *[(1, 2)] * 3, *[(0, 1)] * 6)
    moves = plan_moves(found, brokers(4, racks="aabc", new=frozenset({3})), 2)
    assert len(moves.begin) == 2
    assert moves.begin.keys() <= {one.name for one in found[6:]}


def test_the_only_broker_of_a_rack_gets_every_partition_that_lacks_the_rack_and_not_just_its_share():
    found = partitions(*[(0, 1, 2)] * 6, *[(0, 2, 3)] * 6)
    moves = plan_moves(found, brokers(5, racks="aaccb", new=frozenset({4})), MANY)
    assert [brokers(5, racks="aaccb").count_racks(replicas) for replicas in moves.begin.values()] == [3] * 12
    assert not moves.filled


def test_a_broker_that_returns_to_an_empty_rack_also_gets_the_partitions_of_a_removed_neighbour():
    found = partitions((0, 1, 2), (0, 1, 2))
    among = brokers(4, racks="aacb", returned={3: {found[0].name: (0, 3, 2)}})
    moves = plan_moves(found, among, MANY)
    assert [among.count_racks(replicas) for replicas in moves.begin.values()] == [3, 3]
    found = [one._replace(replicas=moves.begin[one.name]) for one in found]
    assert plan_moves(found, among, MANY).restored == {3}


def test_a_returning_rack_waits_for_the_successors_of_a_gone_broker_and_repairs_what_they_leave_narrow():
    found = partitions((0, 1, 2))
    among = brokers(5, 2, racks="aabbc", gone=frozenset({2}), returned={4: {}})
    while not (moves := plan_moves(found, among, MANY)).restored:
        found = [one._replace(replicas=moves.begin[one.name]) for one in found]
    assert among.count_racks(found[0].replicas) == 3


def test_a_new_broker_beside_others_of_its_rack_gets_only_its_share():
    moves = plan_moves(partitions(*[(0, 1, 2)] * 20), brokers(5, racks="aacbb", new=frozenset({4})), MANY)
    assert len(moves.begin) == 12
    assert all(3 not in replicas for replicas in moves.begin.values())


def test_the_first_broker_of_a_rack_is_filled_though_its_disk_has_no_room_for_all_that_lack_the_rack():
    found = partitions((0, 1, 2))
    disks = DiskSizes(
        left={0: 500, 1: 500, 2: 500, 3: 50},
        capacity=dict.fromkeys(range(4), 1000),
        sizes={found[0].name: 100},
        percent=85,
    )
    moves = plan_moves(found, brokers(4, racks="aabc", disks=disks, new=frozenset({3})), MANY)
    assert (moves.begin, moves.cramped, moves.filled) == ({}, [], {3})


def test_filling_a_broker_never_puts_three_of_four_replicas_into_one_rack():
    among = brokers(5, racks="aabba", new=frozenset({4}))
    moves = plan_moves(partitions(*[(0, 1, 2, 3)] * 12), among, MANY)
    assert moves.begin
    assert all({2, 3} <= set(replicas) for replicas in moves.begin.values())
