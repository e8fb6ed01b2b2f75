"""Which replicas move where."""

from collections import Counter

from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas.move_selection import PlacedPartition, plan_moves
from tests.unit.plan.replicas.placements import MANY, after, brokers, load, partitions


def test_a_broker_that_goes_leaves_its_place_in_the_order_to_the_one_with_least() -> None:
    found = partitions((3, 0), (1, 3), (0, 1), (2, 0))
    moves = plan_moves(found, brokers(3), MANY)
    assert moves.begin == {found[0].name: (2, 0), found[1].name: (1, 2)}
    assert moves.left == 2


def test_partitions_stay_spread_over_racks() -> None:
    found = partitions((0, 2, 4), (1, 3, 4))
    moves = plan_moves(found, brokers(4, racks="aabbc"), MANY)
    assert moves.begin, "there is no third rack any more: two are as many as there can be"
    moves = plan_moves(found, brokers(6, racks="aabbcc", gone=frozenset({4})), MANY)
    assert set(moves.begin.values()) == {(0, 2, 5), (1, 3, 5)}


def test_replicas_of_a_rack_that_is_gone_as_a_whole_are_made_anew_in_those_that_are_left() -> None:
    found = partitions((0, 2, 4))
    moves = plan_moves(found, brokers(5, 4, racks="aabbc", gone=frozenset({4})), MANY)
    assert moves.begin == {found[0].name: (0, 2, 1)}
    returned = brokers(5, racks="aabbc", returned={4: {found[0].name: (0, 2, 4)}})
    assert plan_moves([PlacedPartition(found[0].name, (0, 2, 1))], returned, MANY).begin == {found[0].name: (0, 2, 4)}


def test_a_rack_with_a_broker_that_may_still_come_back_is_waited_for() -> None:
    found = partitions((0, 2, 4))
    moves = plan_moves(found, brokers(6, 4, 5, racks="aabbcc", gone=frozenset({4})), MANY)
    assert not moves.begin
    assert moves.stuck == [found[0].name]
    assert moves.left == 0


def test_what_is_moved_or_has_no_leader_is_left_alone() -> None:
    moving = PlacedPartition(TopicPartition("a", 0), (3,), moving=True)
    leaderless = PlacedPartition(TopicPartition("b", 0), (3,), free=False)
    moves = plan_moves([moving, leaderless], brokers(3), MANY)
    assert not moves.begin
    assert moves.stuck == [leaderless.name]
    assert moves.left == 1


def test_new_brokers_get_their_share_with_as_few_moves_as_possible() -> None:
    found = partitions(*((n % 3, (n + 1) % 3) for n in range(12)))
    moves = plan_moves(found, brokers(4, new=frozenset({3})), MANY)
    placed = after(found, moves)
    assert len(moves.begin) == moves.left == 24 // 4
    assert all(sum(new != old for new, old in zip(placed[one.name], one.replicas, strict=True)) <= 1 for one in found)
    assert set(load(placed).values()) == {6}
    leaders = Counter(replicas[0] for replicas in placed.values())
    assert leaders == {0: 3, 1: 3, 2: 3, 3: 3}
    assert not moves.filled
    again = plan_moves(
        [PlacedPartition(name, replicas) for name, replicas in placed.items()], brokers(4, new={3}), MANY
    )
    assert not again.begin
    assert again.filled == {3}


def test_a_few_moves_at_a_time_lead_to_the_same_number_of_moves() -> None:
    found = partitions(*((n % 3, (n + 1) % 3) for n in range(12)))
    who = brokers(5, new=frozenset({3, 4}))
    at_once, count = len(plan_moves(found, who, MANY).begin), 0
    while not (moves := plan_moves(found, who, 1)).filled:
        assert len(moves.begin) == 1
        found = [PlacedPartition(name, replicas) for name, replicas in after(found, moves).items()]
        count += 1
    assert count == at_once == 9, "24 replicas on 5 brokers: one of the new ones has 5, the other 4"


def test_new_brokers_wait_until_nothing_has_to_go_away_and_others_moves_are_done() -> None:
    found = [*partitions(*((n % 3,) for n in range(9))), PlacedPartition(TopicPartition("z", 0), (9,))]
    who = brokers(4, new=frozenset({3}))
    assert set(plan_moves(found, who, MANY).begin) == {found[-1].name}
    moving = [PlacedPartition(one.name, one.replicas, moving=True) for one in found[:-1]]
    assert not plan_moves(moving, who, MANY).filled


def test_a_broker_that_returns_gets_back_what_it_had_and_what_others_changed_stays() -> None:
    names = [TopicPartition("orders", number) for number in range(5)]
    before = dict.fromkeys(names, (0, 3, 1))
    found = [
        PlacedPartition(names[0], (0, 2, 1)),
        PlacedPartition(names[1], (0, 3, 1)),  # nobody had taken its place yet
        PlacedPartition(names[2], (0, 1)),  # fewer replicas are wanted now
        PlacedPartition(names[3], (2, 4, 1)),  # somebody has moved the leader since
    ]  # and the last was deleted
    moves = plan_moves(found, brokers(5, returned={3: before}), MANY)
    assert moves.begin == {names[0]: (0, 3, 1), names[3]: (2, 3, 1)}
    assert not moves.restored
    done = [PlacedPartition(name, replicas) for name, replicas in after(found, moves).items()]
    assert plan_moves(done, brokers(5, returned={3: before}), MANY).restored == {3}


def test_brokers_that_return_together_both_get_back_what_they_shared() -> None:
    found = partitions((0, 1, 2))
    before = {found[0].name: (0, 3, 4)}
    who = brokers(5, returned={3: before, 4: before})
    moves = plan_moves(found, who, MANY)
    assert moves.begin == {found[0].name: (0, 3, 2)}
    assert not moves.restored, "what the other had isn't forgotten"
    moves = plan_moves([PlacedPartition(found[0].name, (0, 3, 2))], who, MANY)
    assert moves.begin == before


def test_a_returned_broker_gives_a_new_one_nothing_until_it_has_all_its_replicas_back() -> None:
    found = partitions(*[(0,)] * 5, (1,))
    who = brokers(3, returned={0: {one.name: (0,) for one in found}}, new=frozenset({2}))
    assert plan_moves(found, who, MANY).begin == {found[5].name: (0,)}
    moves = plan_moves(partitions(*[(0,)] * 6), who, MANY)
    assert (moves.restored, list(moves.begin.values())) == ({0}, [(2,), (2,)])


def test_a_replica_is_not_given_back_if_its_partition_has_gained_a_rack_without_it() -> None:
    found = partitions((0, 2))
    moves = plan_moves(found, brokers(3, racks="aab", returned={1: {found[0].name: (0, 1)}}), MANY)
    assert (moves.begin, moves.restored) == ({}, {1})


def test_the_probe_keeps_its_partition_on_a_broker_that_is_down() -> None:
    probe = partitions((3, 0), topic=PROBE_TOPIC)
    assert not plan_moves(probe, brokers(4, 3, gone=frozenset({3})), MANY).begin
    assert plan_moves(probe, brokers(3), MANY).begin


def test_a_leaving_broker_keeps_a_partition_in_a_rack_whose_staying_brokers_are_gone_for_as_long_as_it_works():
    def plan(replicas, *, draining, away=()):
        among = brokers(6, 4, 5, *away, racks="aabbccabc", gone=frozenset({4, 5}), draining=frozenset(draining))
        return plan_moves(partitions(replicas), among, MANY)

    assert list(plan((8, 6, 7), draining={6, 7, 8}).begin.values()) == [(8, 0, 2)]
    assert plan((8, 0, 2), draining={8}).stuck
    assert plan((8, 6, 7), draining={6, 7, 8}, away=(2, 3)).stuck, "nor does it lose a rack that is down for a moment"
    assert list(plan((8, 0), draining={8}).begin.values()) == [(2, 0)], "two replicas need only two racks"
    assert list(plan((8, 0, 2), draining=()).begin.values()) == [(1, 0, 2)]
