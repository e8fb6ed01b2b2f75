"""Which faults come when: repeated by the seed, and fair to every kind."""

from collections import Counter
from itertools import islice

from harness.chaos.schedule import DENSE, LAST, ROLL, SPARSE, rounds

KINDS = [ROLL, "API server gone", "node lost", "pod killed", "process paused"]


def test_a_seed_gives_the_same_faults_again_and_another_seed_others() -> None:
    first, again, other = (list(islice(rounds(seed, KINDS), 50)) for seed in (7, 7, 8))
    assert first == again
    assert first != other


def test_every_kind_comes_nearly_as_often_as_any_other() -> None:
    drawn = Counter(one.kind for round_ in islice(rounds(1, KINDS), 400) for one in round_ if one.kind != ROLL)
    assert {ROLL, *drawn} == set(KINDS)
    assert max(drawn.values()) <= 1.1 * min(drawn.values())


def test_dense_rounds_have_more_faults_and_are_as_fair() -> None:
    sparse, dense = (
        Counter(one.kind for round_ in islice(rounds(4, KINDS, density), 400) for one in round_ if one.kind != ROLL)
        for density in (SPARSE, DENSE)
    )
    assert dense.total() > 1.5 * sparse.total()
    assert max(dense.values()) <= 1.1 * min(dense.values())


def test_nothing_is_asked_of_an_api_server_that_is_away_but_to_come_back() -> None:
    for round_ in islice(rounds(2, KINDS), 400):
        begins = [one.begins for one in round_]
        assert begins == sorted(begins)
        assert not any(one.kind in LAST for one in round_[:-1])


def test_nothing_is_rolled_unless_that_is_asked_for() -> None:
    assert not any(one.kind == ROLL for round_ in islice(rounds(3, KINDS[1:]), 400) for one in round_)
