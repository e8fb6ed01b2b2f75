"""Where replicas go."""

import random
from collections import Counter
from collections.abc import Iterable
from itertools import chain, product

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.plan.kafka_types import Broker, PartitionDescription
from sluice.plan.replicas.replication_factor import place_replicas


def partition(number: int, *replicas: int) -> PartitionDescription:
    return PartitionDescription(id=number, leader=replicas[0], leader_epoch=0, replicas=replicas, isr=replicas)


def brokers(*racks: str | None) -> list[Broker]:
    return [Broker(number, "host", 9092, rack) for number, rack in enumerate(racks)]


def test_replicas_are_added_on_other_racks() -> None:
    placed = place_replicas([partition(0, 0), partition(1, 2)], 2, brokers("a", "a", "b", "b"))
    assert placed[0][1] in (2, 3)
    assert placed[1][1] in (0, 1)


def test_the_rack_with_most_replicas_loses_one() -> None:
    assert place_replicas([partition(0, 0, 1, 2)], 2, brokers("a", "a", "b")) == {0: (0, 2)}


def test_a_replica_on_a_broker_that_is_gone_goes_first() -> None:
    assert place_replicas([partition(0, 0, 1, 9)], 2, brokers("a", "b")) == {0: (0, 1)}
    assert place_replicas([partition(0, 9, 1, 0)], 2, brokers("a", "b")) == {0: (1, 0)}


def test_what_is_right_is_not_touched() -> None:
    assert place_replicas([partition(0, 0, 1), partition(1, 2)], 2, brokers(None, None, None)).keys() == {1}


def test_more_replicas_than_brokers_is_impossible() -> None:
    with pytest.raises(ValueError, match=r"requires at least \d+ brokers"):
        place_replicas([partition(0, 0)], 3, brokers("a", "b"))


@given(st.integers(1, 24), st.integers(1, 4), st.integers(1, 4), st.integers(1, 4))
def test_placements_keep_leaders_spread_over_racks_and_share_the_load(
    count: int, before: int, after: int, racks: int
) -> None:
    nodes = brokers(*(f"rack-{number % racks}" for number in range(8)))
    current = [partition(n, *((n + step) % 8 for step in range(before))) for n in range(count)]
    placed = place_replicas(current, after, nodes)
    load: Counter[int] = Counter()
    for found in current:
        replicas = placed.get(found.id, found.replicas)
        assert len(replicas) == len(set(replicas)) == after
        assert replicas[0] == found.replicas[0]
        kept = set(found.replicas) & set(replicas)
        assert len(kept) == min(before, after)  # nothing moves that needn't
        load.update(replicas)
        if before == 1:
            on_rack = Counter(nodes[replica].rack for replica in replicas)
            assert max(on_rack.values()) - min(on_rack.get(f"rack-{r}", 0) for r in range(racks)) <= 1
    if before == 1 and count >= 8:
        assert max(load.values()) - min(load.values()) <= 2 + after


@given(st.lists(st.integers(0, 2), min_size=1, max_size=12))
def test_replicas_that_go_leave_brokers_as_even_as_their_leaders_allow(leaders: list[int]) -> None:
    current = [partition(n, leader, *({0, 1, 2} - {leader})) for n, leader in enumerate(leaders)]
    placed = place_replicas(current, 2, brokers(None, None, None))
    load = Counter(replica for replicas in placed.values() for replica in replicas)
    share = -(-2 * len(leaders) // 3)
    assert max(load.values()) <= max(share, *(leaders.count(node) for node in range(3)))
    assert all(replicas[0] == leaders[number] for number, replicas in placed.items())


@pytest.mark.parametrize("count", [3, 6])
def test_added_replicas_are_shared_evenly(count: int) -> None:
    placed = place_replicas([partition(number, 0) for number in range(count)], 2, brokers(None, None, None, None))
    assert Counter(added for _, added in placed.values()) == dict.fromkeys([1, 2, 3], count // 3)


def test_equally_loaded_brokers_take_turns_by_the_number_of_the_partition() -> None:
    nodes = brokers(None, None, None, None)
    assert [place_replicas([partition(number, 0)], 2, nodes)[number] for number in (1, 2, 3)] == [
        (0, 1),
        (0, 2),
        (0, 3),
    ]


def test_the_busiest_broker_loses_its_replica_and_of_equal_ones_the_last() -> None:
    nodes = brokers(None, None, None)
    assert place_replicas([partition(0, 0, 1, 2)], 2, nodes) == {0: (0, 1)}
    assert place_replicas([partition(0, 0, 1, 2), partition(1, 1, 0)], 2, nodes) == {0: (0, 2)}


def test_of_several_brokers_that_are_gone_the_last_loses_its_replica() -> None:
    assert place_replicas([partition(0, 7, 8, 9, 0)], 3, brokers("a", "b", "c")) == {0: (7, 8, 0)}


@pytest.mark.parametrize("racks", ["abcde", "aabbc", "aaabb"])
def test_dropping_keeps_the_most_racks_and_no_other_choice_in_a_partition_would_be_more_even(racks: str) -> None:
    chance = random.Random(1)  # noqa: S311 - it has to be repeatable
    for _ in range(100):
        current = [partition(number, *chance.sample(range(5), 3)) for number in range(chance.randint(2, 9))]
        placed = place_replicas(current, 2, brokers(*racks))
        load = Counter(replica for replicas in placed.values() for replica in replicas)
        for before in current:
            leader, kept = placed[before.id]
            [dropped] = set(before.replicas) - {leader, kept}
            is_apart, would_be_apart = (racks[other] != racks[leader] for other in (kept, dropped))
            assert leader == before.replicas[0]
            assert is_apart > would_be_apart or (is_apart == would_be_apart and load[kept] - load[dropped] < 2)


def sum_squared_loads(placements: Iterable[tuple[int, ...]]) -> int:
    """It is smallest if the brokers' numbers of replicas are as even as possible."""
    return sum(count**2 for count in Counter(chain.from_iterable(placements)).values())


@pytest.mark.parametrize("racks", ["abcdef", "aabbcc"])
def test_no_combination_of_other_choices_would_leave_the_brokers_more_even(racks: str) -> None:
    chance = random.Random(2)  # noqa: S311 - it has to be repeatable
    for _ in range(150):
        current = [partition(number, *chance.sample(range(6), 3)) for number in range(7)]
        choices = []
        for leader, *followers in (before.replicas for before in current):
            apart = [follower for follower in followers if racks[follower] != racks[leader]]
            choices.append([(leader, follower) for follower in apart])
        placed = place_replicas(current, 2, brokers(*racks))
        assert all(placed[number] in possible for number, possible in enumerate(choices))
        assert sum_squared_loads(placed.values()) == min(map(sum_squared_loads, product(*choices)))


def test_evening_out_never_copies_data_or_returns_to_a_broker_that_is_gone() -> None:
    chance = random.Random(3)  # noqa: S311 - it has to be repeatable
    for _ in range(150):
        current = [partition(number, *chance.sample(range(6), chance.choice((2, 4, 5)))) for number in range(7)]
        placed = place_replicas(current, 3, brokers(*"aabbc"))
        for before in current:
            old, new = set(before.replicas), set(placed[before.id])
            assert len(placed[before.id]) == len(new) == 3
            assert new > old if len(old) < 3 else new <= old - {5}
