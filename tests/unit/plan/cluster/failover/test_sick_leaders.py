"""A sick leader is told from sick followers, an overload, idle partitions and followers that catch up."""

from collections.abc import Collection, Mapping
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from sluice.plan.cluster.failover.sick_leaders import OffsetSample, Suspect, find_suspects, is_sick
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, PartitionState
from sluice.plan.kafka_types import PartitionDescription, QuorumDescription, TopicDescription, TopicPartition

Layout = Mapping[str, tuple[str, str]]
"""The replicas and the in-sync replicas of partitions such as ``b`` or ``b/1``, as digits. The first replica leads."""
OTHERS: Layout = {"b": ("231", "231"), "c": ("312", "312")}
A, B = TopicPartition("a", 0), TopicPartition("b", 0)
START = datetime(2026, 3, 2, tzinfo=UTC)


def suspects(layout: Layout, serving: str = "123", starting: Collection[int] = (), adding: str = "") -> list[Suspect]:
    """``adding``: the replicas that are being added to the topics whose names start with "a"."""
    by_topic: dict[str, list[PartitionDescription]] = {}
    partitions = []
    for name, (replicas, isr) in layout.items():
        topic, _, number = name.partition("/")
        described = PartitionDescription(
            id=int(number or 0),
            leader=int(replicas[0]) if isr else None,
            leader_epoch=1,
            replicas=tuple(map(int, replicas)),
            isr=tuple(map(int, isr)),
        )
        by_topic.setdefault(topic, []).append(described)
        every, added = frozenset(described.replicas), frozenset(map(int, adding if name.startswith("a") else ""))
        partitions.append(
            PartitionState(
                name=TopicPartition(topic, described.id),
                replicas=every,
                isr=frozenset(described.isr),
                min_isr=2,
                staying=every,
                adding=added & every,
            )
        )
    topics = [TopicDescription(name=name, id=name, partitions=tuple(parts)) for name, parts in by_topic.items()]
    kafka = KafkaState(frozenset(map(int, serving)), QuorumDescription(1, 1, 1, (), ()), partitions)
    return find_suspects(topics, kafka, starting)


def test_a_leader_that_is_alone_beside_working_followers_is_suspected() -> None:
    expected = Suspect(1, [A], {2: [TopicPartition("c", 0)], 3: [B]}, {frozenset({2, 3})}, [A])
    assert suspects({"a": ("123", "1"), **OTHERS}) == [expected]


def test_a_follower_without_another_leader_does_not_hide_a_sick_leader() -> None:
    assert suspects({"a": ("123", "1"), "b": ("23", "23")}) == [
        Suspect(1, [A], {2: [], 3: [B]}, {frozenset({2, 3})}, [A])
    ]


@pytest.mark.parametrize(
    "layout",
    [
        pytest.param({"a": ("1", "1"), **OTHERS}, id="one replica, below its minimum"),
        pytest.param({"a": ("123", "12"), **OTHERS}, id="one follower is in sync"),
        pytest.param({"a": ("13", "1"), "b": ("231", "21"), "c": ("312", "312")}, id="a sick follower"),
        pytest.param({"a": ("123", "1"), "b": ("231", "2"), "c": ("312", "3")}, id="overload"),
        pytest.param({"a": ("123", "1"), "b": ("231", "21"), "c": ("312", "312")}, id="uneven overload"),
        pytest.param({"a": ("123", "1"), "d": ("231", "21"), **OTHERS}, id="in sync only where it is idle"),
        pytest.param({"a": ("12", "1"), "b": ("21", "21")}, id="no other leader"),
    ],
)
def test_other_faults_make_no_suspect(layout: Layout) -> None:
    assert not suspects(layout)


def test_followers_that_are_fenced_starting_or_being_added_do_not_count() -> None:
    layout = {"a": ("13", "1"), **OTHERS}
    assert suspects(layout)
    assert not suspects(layout, serving="12")
    assert not suspects(layout, starting={3})
    assert not suspects(layout, adding="3")


def test_a_fenced_leader_is_not_sick() -> None:
    assert not suspects({"a": ("123", "1"), **OTHERS}, serving="23")


def test_a_fenced_follower_does_not_hide_a_sick_leader() -> None:
    layout = {"a": ("123", "1"), "b": ("431", "431")}
    assert suspects(layout, serving="134") == [Suspect(1, [A], {3: [B]}, {frozenset({3})}, [A])]


def test_two_leaders_can_be_sick_in_a_large_cluster() -> None:
    layout = {"a": ("15", "1"), "b": ("25", "2"), "c": ("35", "35"), "d": ("45", "45")}
    assert [one.broker for one in suspects(layout, serving="12345")] == [1, 2]


def test_the_probe_is_the_first_of_a_bounded_number_of_witnesses() -> None:
    layout = {"a": ("13", "1"), "sluice-probe": ("23", "23")} | {f"b{n}": ("23", "23") for n in range(99)}
    witnesses = suspects(layout)[0].witnesses[3]
    assert (witnesses[0].topic, len(witnesses)) == ("sluice-probe", 50)


SUSPECT = Suspect(1, [A], {2: [B]}, [frozenset({2})], [A])


def sample(second: int, leader: int | None, follower: int | None, witness: int) -> OffsetSample:
    ends = {1: {} if leader is None else {A: leader}, 2: {} if follower is None else {A: follower}}
    return OffsetSample(START + timedelta(seconds=second), {**ends, 3: ends[2]}, {2: {B: witness}})


@pytest.mark.parametrize(
    ("latest", "expected"),
    [
        pytest.param(sample(6, 110, 50, 8), True, id="the follower copies only from the other leader"),
        pytest.param(sample(6, None, 50, 8), True, id="the leader doesn't answer"),
        pytest.param(sample(6, 110, None, 8), False, id="the follower doesn't answer"),
        pytest.param(sample(3, 110, 50, 8), False, id="too soon"),
        pytest.param(sample(40, 110, 50, 7), False, id="the witness is idle"),
        pytest.param(sample(40, 110, 70, 8), False, id="the lag falls"),
        pytest.param(sample(10, None, 70, 8), False, id="the lag may fall"),
        pytest.param(sample(40, None, 70, 8), True, id="the leader stays too slow to answer"),
        pytest.param(sample(6, 150, 70, 8), False, id="a burst"),
        pytest.param(sample(30, 150, 70, 8), True, id="the lag keeps growing"),
    ],
)
def test_samples_decide_whether_a_suspect_is_sick(latest: OffsetSample, expected: bool) -> None:
    assert is_sick(SUSPECT, [sample(0, 100, 50, 7), latest], was_sick=False, has_probe=True) is expected


def test_a_trickle_of_records_is_no_catching_up() -> None:
    samples = [sample(0, 1_000_000, 50, 7), sample(40, 1_000_000, 51, 8)]
    assert is_sick(SUSPECT, samples, was_sick=False, has_probe=True)
    assert is_sick(SUSPECT, samples, was_sick=True, has_probe=True)


def test_each_sampled_follower_of_a_large_cluster_has_sampled_partitions() -> None:
    followers = "2345678"
    layout = {f"a{id_}-{n}": (f"1{id_}", "1") for id_ in followers for n in range(200)}
    layout |= {f"b{id_}": (f"9{id_}", f"9{id_}") for id_ in followers} | {"sluice-probe": ("98", "98")}
    [suspect] = suspects(layout, serving="123456789")
    assert list(suspect.witnesses) == [8, 2, 3, 4]
    assert {int(name.topic[1]) for name in suspect.sampled} == set(suspect.witnesses)
    assert (len(suspect.partitions), len(suspect.sampled)) == (1400, 100)


def test_a_leader_remains_sick_until_a_follower_catches_up() -> None:
    first = sample(0, 100, 50, 7)
    assert is_sick(SUSPECT, [first], was_sick=True, has_probe=True)
    assert not is_sick(SUSPECT, [first, sample(3, 100, 60, 7)], was_sick=True, has_probe=True)


def test_a_follower_whose_other_partitions_are_idle_does_not_hide_a_sick_leader() -> None:
    both = replace(SUSPECT, witnesses={2: [B], 3: [B]}, teams=[frozenset({2, 3})])
    assert is_sick(both, [sample(0, 100, 50, 7), sample(6, 100, 50, 8)], was_sick=False, has_probe=True)


def test_without_the_probe_two_followers_need_no_witness() -> None:
    idle = [sample(0, 100, 50, 7), sample(6, 100, 50, 7)]
    both = replace(SUSPECT, witnesses={2: [B], 3: [B]}, teams=[frozenset({2, 3})])
    assert is_sick(both, idle, was_sick=False, has_probe=False)
    assert not is_sick(both, idle, was_sick=False, has_probe=True)
    assert not is_sick(SUSPECT, idle, was_sick=False, has_probe=False)


def test_a_partition_without_a_leader_says_nothing_about_a_follower():
    [suspect] = suspects({"a": ("13", "1"), "b/0": ("43", ""), "b/1": ("23", "23")})
    assert suspect.witnesses == {3: [TopicPartition("b", 1)]}


def test_a_follower_does_not_lag_where_its_replica_is_being_added():
    layout = {"c": ("13", "1"), "a": ("243", "24"), "b": ("23", "23")}
    assert not suspects(layout, serving="1234")
    assert [one.broker for one in suspects(layout, serving="1234", adding="3")] == [1]


def test_a_partition_of_the_suspect_is_no_witness():
    [suspect] = suspects({"a": ("13", "1"), "idle": ("13", "13"), "b": ("23", "23")})
    assert suspect.witnesses == {3: [B]}


def test_a_leader_is_not_suspected_if_one_of_its_followers_lags_everywhere():
    assert not suspects({"a": ("123", "1"), "b": ("423", "42")}, serving="1234")


def test_kafkas_own_topics_are_sampled_last_and_witnesses_come_from_different_topics():
    witnesses = dict.fromkeys(["__consumer_offsets", "b/0", "b/1", "c/0"], ("23", "23"))
    [suspect] = suspects({"__transaction_state": ("13", "1"), "a": ("13", "1"), **witnesses})
    assert list(map(str, suspect.sampled)) == ["a-0", "__transaction_state-0"]
    assert list(map(str, suspect.witnesses[3])) == ["b-0", "c-0", "b-1", "__consumer_offsets-0"]


@pytest.mark.parametrize(
    ("later", "expected"),
    [
        pytest.param([sample(5, 110, 50, 8)], True, id="five seconds without a record"),
        pytest.param([sample(6, 110, 51, 8)], False, id="a single record"),
        pytest.param([sample(25, 150, 70, 8)], True, id="the lag has grown for 25 seconds"),
        pytest.param([sample(24, 150, 70, 8)], False, id="the lag has grown for 24 seconds"),
        pytest.param([sample(1, 100, 50, 7), sample(2, 100, 50, 7), sample(6, 100, 50, 8)], True, id="the last counts"),
        pytest.param([sample(1, 110, 55, 8), sample(2, 120, 56, 8), sample(30, 120, 99, 8)], False, id="a late start"),
        pytest.param([sample(20, 100, 90, 8), sample(30, None, 95, 8)], False, id="the leader misses one sample"),
        pytest.param([sample(6, 100, 50, 8), sample(9, 100, None, 8)], True, id="the follower misses one sample"),
    ],
)
def test_a_follower_is_judged_by_its_first_and_last_answers(later, expected):
    assert is_sick(SUSPECT, [sample(0, 100, 50, 7), *later], was_sick=False, has_probe=True) is expected


@pytest.mark.parametrize(("copied", "remains_sick"), [(50, True), (51, False)])
def test_a_follower_catches_up_only_if_it_needs_less_than_a_day(copied, remains_sick):
    samples = [sample(0, 150, 0, 7), sample(12 * 3600, 150, copied, 7)]
    assert is_sick(SUSPECT, samples, was_sick=True, has_probe=True) is remains_sick


@pytest.mark.parametrize(
    "changes",
    [{"log_ends": {1: {A: 100}, 2: {B: 50}}}, {"log_ends": {}}, {"watermarks": {2: {}}}, {"watermarks": {}}],
    ids=["other partitions", "no log ends", "no witness answers", "other followers"],
)
def test_offsets_that_cannot_be_compared_make_no_leader_sick(changes):
    samples = [sample(0, 100, 50, 7), replace(sample(6, 100, 50, 8), **changes)]
    assert not is_sick(SUSPECT, samples, was_sick=False, has_probe=True)


@pytest.mark.parametrize("was_sick", [False, True])
@pytest.mark.parametrize(("teams", "expected"), [([{2}, {3}], True), ([{2, 3}], False)])
def test_a_leader_is_sick_if_all_followers_of_one_partition_are_left_behind(teams, expected, was_sick):
    suspect = replace(SUSPECT, witnesses={2: [B], 3: [B]}, teams=list(map(frozenset, teams)))
    latest = replace(sample(6, 100, 50, 8), log_ends={1: {A: 100}, 2: {A: 50}, 3: {A: 90}})
    assert is_sick(suspect, [sample(0, 100, 50, 7), latest], was_sick=was_sick, has_probe=True) is expected


def test_without_the_probe_one_pair_of_followers_is_enough():
    suspect = replace(SUSPECT, witnesses={2: [B], 3: [B]}, teams=[frozenset({2}), frozenset({2, 3})])
    assert is_sick(suspect, [sample(0, 100, 50, 7), sample(6, 100, 50, 7)], was_sick=False, has_probe=False)
