"""Draining brokers are cordoned, except those that new partitions or a move can't do without."""

from collections.abc import Collection

from sluice.plan.cluster.config.needed_brokers import find_needed_brokers
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.replicas.cordons import (
    CORDON,
    IS_DOWN,
    MARKER,
    SET_BY_OTHERS,
    CordonCandidates,
    NeededBrokers,
    ObservedCordons,
    explain_open_brokers,
    read_cordons,
)


def explain(
    racks: str,
    draining: Collection[int],
    *,
    down: Collection[int] = (),
    by_hand: Collection[int] = (),
    keeping: Collection[int] = (),
    spec_racks: str = "abc",
) -> dict[int, str]:
    """``racks`` has a letter for each broker, from id 0; a dash for a broker without a rack."""
    ids = frozenset(range(len(racks)))
    known = {id_: rack for id_, rack in enumerate(racks) if rack != "-"}
    brokers = CordonCandidates(
        frozenset(draining), ids.difference(draining), known, frozenset(spec_racks), frozenset(keeping)
    )
    seen = ObservedCordons(ids.difference(down), frozenset(by_hand))
    return explain_open_brokers(brokers, seen, NeededBrokers(3, "new topics"))


def test_as_many_brokers_are_cordoned_as_new_topics_can_do_without() -> None:
    assert explain("-----", {3, 4}) == {}
    assert explain("-----", {3, 4}, down={0}) == {
        3: "new topics need 3 brokers, and only 2 other brokers are available"
    }


def test_the_only_running_broker_of_a_rack_stays_open_unless_the_spec_gives_the_rack_up() -> None:
    assert explain("abcabc", {4, 5}) == {}
    assert list(explain("abcabc", {4, 5}, down={2})) == [5]
    assert explain("ababcc", {4, 5}, spec_racks="ab") == {}


def test_the_only_running_broker_of_a_rack_stays_open_while_the_rack_of_a_removed_broker_is_unknown() -> None:
    assert list(explain("abbc-", {0, 4}, down={4})) == [4, 0]


def test_a_cordon_is_lifted_for_a_move_that_keeps_a_replica_on_the_broker() -> None:
    assert list(explain("-----", {3, 4}, keeping={0, 1, 4})) == [4]


def test_brokers_that_are_down_or_cordoned_by_hand_are_left_alone_and_do_not_count_as_open() -> None:
    assert explain("-----", {3, 4}, down={3}, by_hand={4}) == {3: IS_DOWN, 4: SET_BY_OTHERS}
    assert list(explain("----", {3}, by_hand={0})) == [3]


def test_the_highest_replication_factor_that_the_cluster_can_provide_counts() -> None:
    assert find_needed_brokers({"default.replication.factor": "1"}, 6, []).number == 3
    assert "offsets.topic" in find_needed_brokers({"offsets.topic.replication.factor": "4"}, 6, []).topics
    assert find_needed_brokers({}, 6, [("wide", 5), ("impossible", 7)]) == (5, "the partitions of Topic wide")


def test_only_a_cordon_with_the_marker_is_sluices() -> None:
    closed, marker = {CORDON: ConfigValue("*", True)}, {MARKER: ConfigValue(None, True)}
    seen = read_cordons({0: {CORDON: ConfigValue("", False)}, 1: closed, 2: closed | marker, 3: marker})
    assert (seen.cordoned, seen.marked, seen.foreign) == ({1, 2}, {2, 3}, {1})
